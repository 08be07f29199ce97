"""Decide whether a lot is recalled, by its substances and its number.

Loose goods, packs and devices are recalled by three types of transaction. Each place may call a
product otherwise, so a recall's code or GTIN only says which substances are meant. The number alone
is never enough: many makers number their lots by the date.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.ledger.state import Layer, Readable
from p2pmed.medical.supply.drugs import LOT_TABLE, lot_key, recalled_lots
from p2pmed.medical.supply.equipment import has_device_recalls, recalls_of_make
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.names import (
    OTHER_MEDICINE_CODE,
    medicine_names_of,
    substances_named_in,
)
from p2pmed.medical.supply.medicines.rulebook.in_force import safety_rules_at
from p2pmed.medical.supply.medicines.rules import (
    Medicine,
    joined_to,
    loose_recalls,
    rows_of,
    written_row,
)
from p2pmed.medical.supply.medicines.shared_answers import recalled_product_at
from p2pmed.medical.supply.medicines.table_import.descriptions import describe, spellings_in
from p2pmed.medical.supply.medicines.tables import Substance
from p2pmed.medical.supply.products import product_of
from p2pmed.medical.supply.shops import facility_of
from p2pmed.medical.supply.stockbook import lot_number, stock_item_of, stock_items
from p2pmed.medical.supply.typed_lots import recalled_number
from p2pmed.sentences import say
from p2pmed.values import Value, replace

GTIN_DIGITS: Final = 14


class LotRecall(Value):
    """A recall that is in force."""

    code: str
    """A medicine's or stock item's code, or a GTIN."""
    lot: str
    entry: bytes
    """The id of its transaction."""


class _Identity(Value):
    """What a code stands for."""

    codes: frozenset[str]
    """The code itself, the GTINs of its packs, and the code to which it was joined."""
    substances: frozenset[str]
    """Empty if they are not known."""
    name: str


class Recalls:
    """The recalls that hold at a place. Make one for each request: it keeps what it has read."""

    def __init__(self, desk: Desk, place: str = "") -> None:
        self._desk, self._state = desk, desk.state()
        self._place = facility_of(place) or own_place(desk)
        self._identities: dict[str, _Identity] = {}

    @property
    def has_any(self) -> bool:
        """Whether anything is recalled."""
        return bool(self._by_number) or has_device_recalls(self._state)

    @property
    def entries(self) -> frozenset[bytes]:
        """The ids of all recalls of lots, loose or in packs."""
        return frozenset(each.entry for some in self._by_number.values() for each in some)

    def of(self, code: str, lot: str) -> list[bytes]:
        """The ids of the recalls that stop a lot of a medicine, a pack's GTIN, or an implant's."""
        same = (e for e in self._numbered(lot) if self.is_same_lot((code, lot), (e.code, e.lot)))
        gtins = filter(_is_gtin, sorted(self._codes_of_item(code)))
        of_make = (e for gtin in gtins for e in recalls_of_make(self._state, gtin, lot_number(lot)))
        return [*(each.entry for each in same), *of_make]

    def doubted(self, code: str, lot: str) -> list[str]:
        """The other codes under which this number is recalled, unless they are other substances."""

        def is_other(recalled: str) -> bool:
            own, its = (self._identity(each).substances for each in (code, recalled))
            return bool(own and its) and own.isdisjoint(its)

        return [e.code for e in self._numbered(lot) if e.code != code and not is_other(e.code)]

    def is_named(self, code: str, lot: str) -> bool:
        """Whether a recall of loose goods names exactly this code and this lot."""
        return not _is_gtin(code) and any(each.code == code for each in self._numbered(lot))

    def name_of(self, code: str) -> str:
        """What a recalled code is called, also if this place has no row for it."""
        return self._identity(code).name or code

    def substances_of(self, code: str) -> frozenset[str]:
        """Empty if they are not known."""
        return self._identity(code).substances

    def is_same_medicine(self, one: str, other: str) -> bool:
        """Whether two codes stand for one product, or are known to hold the same substances."""
        if one == other:
            return True
        own, its = self._identity(one), self._identity(other)
        is_alike = bool(own.substances) and own.substances == its.substances
        return is_alike or not own.codes.isdisjoint(its.codes)

    def is_same_lot(self, one: tuple[str, str], other: tuple[str, str]) -> bool:
        """Whether two pairs of code and lot are one lot, whatever each calls the medicine."""
        # A scanner has read both: there a number that is only spelled alike is a question.
        if one[0] == other[0] and _is_gtin(one[0]) and stock_item_of(self._state, one[0]) is None:
            return one[1] == other[1]
        return _number(one[1]) == _number(other[1]) and self.is_same_medicine(one[0], other[0])

    def pack_lots(self) -> list[tuple[str, str]]:
        """GTIN and number of each lot of packs that is recalled, under whatever name."""
        known = _pack_lots(self._state) if self.has_any else ()
        return [each for each in known if self.of(*each)]

    def packs_of_lot(self, code: str, lot: str) -> list[tuple[str, str]]:
        """GTIN and number of each lot of packs that is the same lot as this one."""
        return [each for each in _pack_lots(self._state) if self.is_same_lot((code, lot), each)]

    def marked(self) -> Readable:
        """The state, in which each lot of packs is recalled that is so under another name.

        The ledger's rules know only recalls by GTIN, and what is asked about packs reads its rows.
        """
        layer = Layer(self._state)
        for gtin, lot in self.pack_lots():
            row = LOT_TABLE.get(self._state, key := lot_key(gtin, lot))
            if row is not None and not row.recalled:
                LOT_TABLE.put(layer, replace(row, recall=self.of(gtin, lot)[0], official=True), key)
        return layer if layer.writes else self._state

    def _numbered(self, lot: str) -> list[LotRecall]:
        return self._by_number.get(_number(lot), []) if lot else []

    @cached_property
    def _by_number(self) -> dict[str, list[LotRecall]]:
        packed = ((*_parted(key), row.recall) for key, row in recalled_lots(self._desk))
        found = defaultdict(list)
        for code, lot, entry in (*loose_recalls(self._state, self._place), *packed):
            found[_number(lot)].append(LotRecall(code, lot, entry))
        return dict(found)

    def _codes_of_item(self, code: str) -> set[str]:
        item = stock_item_of(self._state, code)
        return {code, *(item.gtins if item else ())}

    def _identity(self, code: str) -> _Identity:
        if code not in self._identities:
            self._identities[code] = _identity_of(self._state, self._place, code)
        return self._identities[code]


def is_recalled(desk: Desk, code: str, lot: str, place: str = "") -> bool:
    """Whether a lot of a medicine, of packs or of implants is recalled here, or at ``place``."""
    return bool(Recalls(desk, place).of(code, lot))


def doubt_text(lot: str, recalled: str, other: str) -> str:
    """Asks whether a medicine with a recalled lot's number is the recalled one."""
    return say(
        "Lot {0} of {1} is recalled, and {2} has that lot number. If it is that medicine, "
        "stop the lot or join them.",
        lot,
        recalled,
        other,
    )


def _identity_of(state: Readable, place: str, code: str) -> _Identity:
    row = written_row(state, place, code) or starter.medicines_by_code().get(code)
    item = stock_item_of(state, code)
    own = (*row.gtins, joined_to(row) or code) if row else ()
    codes = {code, *own, *(item.gtins if item else ())}
    row = row or _row_of_packs(state, place, code)
    # All patent medicines have "other medicine" in them, which makes no two of them the same.
    name, substances = (
        (row.name, frozenset(row.ingredients) - {OTHER_MEDICINE_CODE})
        if row
        else recalled_product_at(state, place, code)
    )
    name = name or _name_of(state, code)
    substances = substances or _substances_in(name, safety_rules_at(state, place))
    return _Identity(
        frozenset(codes if substances else codes | _stems(row, name)), substances, name
    )


def _substances_in(name: str, tables: Mapping[str, Substance]) -> frozenset[str]:
    """By their exact names, or else as a table may spell them: Gentamycin."""
    exact = frozenset(each.code for each in substances_named_in(name, tables))
    return exact or describe(name, spellings_in(tables)).substances


def _stems(row: Medicine | None, name: str) -> set[str]:
    """A medicine of unknown substances goes by its name, without salt, strength, form and pack."""
    described = (describe(each, {}) for each in (medicine_names_of(row) if row else (name,)))
    return {f"?{key}" for each in described if each.form or each.has_strength for key in each.keys}


def _row_of_packs(state: Readable, place: str, gtin: str) -> Medicine | None:
    rows = (each for at in ("", place) for each in rows_of(state, at))
    return next((each for each in rows if gtin in each.gtins), None) if _is_gtin(gtin) else None


def _name_of(state: Readable, code: str) -> str:
    """A recall may come without the row that it names. Its code was made from the name."""
    if not _is_gtin(code):
        named = stock_item_of(state, code)
        return named.name if named else code.replace("-", " ")
    coded = (each for each in stock_items(state) if code in (each.item, *each.gtins))
    known = product_of(state, code) or next(coded, None)
    return known.name if known else ""


def _pack_lots(state: Readable) -> Iterator[tuple[str, str]]:
    return (_parted(key) for key, _ in LOT_TABLE.scan(state))


def _parted(key: bytes) -> tuple[str, str]:
    return key[:GTIN_DIGITS].decode("ascii"), key[GTIN_DIGITS:].decode("ascii")


def _number(lot: str) -> str:
    return recalled_number(lot_number(lot))


def _is_gtin(code: str) -> bool:
    return len(code) == GTIN_DIGITS and code.isascii() and code.isdecimal()
