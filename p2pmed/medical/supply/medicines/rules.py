"""Transactions of the list of medicines: its rows, recalled lots, and the adopted starter set.

Rule: what an overseer writes holds everywhere, and what a clinic writes holds at that clinic alone.
Of each, the newest counts, so every order gives the same state.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import AWAITED
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.fields import CodeText, Gtin, Lot, duplicate_fault
from p2pmed.kinds.published_tables import WITHDRAWN, PublishedTable, oversees
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member, always_urgent
from p2pmed.kinds.roles import OVERSEER_ROLES, STAFF
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.countries.adoption import ADOPTED, Adopted, AdoptedRow
from p2pmed.medical.countries.adoption import adopted as adopted
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.products import product_of
from p2pmed.medical.supply.typed_lots import recalled_number
from p2pmed.mesh.colleagues import facility_places
from p2pmed.wire.codec import Wire

ROWS_MAX: Final = 200
"""In one transaction."""

JOINED: Final = "joined to "
"""Begins the source of a row that was withdrawn by a join; the other product's code follows."""
NAME_CHARS_MAX: Final = 80
Name = Annotated[str, msgspec.Meta(min_length=2, max_length=NAME_CHARS_MAX)]
Short = Annotated[str, msgspec.Meta(max_length=40)]
Line = Annotated[str, msgspec.Meta(max_length=160)]


class Translation(Wire):
    """A medicine's name in one language."""

    language: CodeText
    name: Name


class Medicine(Wire, kw_only=True):
    """One row of the list."""

    code: CodeText
    """Also its code in the stock book."""
    name: Name
    """What records and prescriptions call it."""
    unit: Unit
    """What is counted."""
    ingredients: Annotated[tuple[CodeText, ...], msgspec.Meta(max_length=8)] = ()
    """Codes of substances, as in ``medicine.facts``."""
    strength: Short = ""
    """``250 mg`` or ``125 mg/5 ml``."""
    form: Short = ""
    names: Annotated[tuple[Translation, ...], msgspec.Meta(max_length=8)] = ()
    gtins: Annotated[tuple[Gtin, ...], msgspec.Meta(max_length=20)] = ()
    withdrawn: bool = False
    """It is no longer offered; records that name it keep their meaning."""
    source: Line = ""
    confirmed_by: Line = ""


class MedicineList(Wire):
    """``medicine.list``: these rows hold from now on."""

    medicines: Annotated[tuple[Medicine, ...], msgspec.Meta(min_length=1, max_length=ROWS_MAX)]

    @property
    def fault(self) -> str:
        """A code that stands twice."""
        return duplicate_fault("medicines", [each.code for each in self.medicines])


class MedicineRecall(Wire):
    """``medicine.recall``: a lot of loose goods must not be given, or may be again."""

    medicine: CodeText
    lot: Lot
    reason: CodeText
    lifted: bool


class StarterAdopt(Wire):
    """``starter.adopt``: the author's place uses these parts where nobody has published others."""

    parts: Annotated[tuple[Adopted, ...], msgspec.Meta(min_length=1, max_length=8)]

    @property
    def fault(self) -> str:
        """A part that stands twice."""
        return duplicate_fault("parts", [each.part for each in self.parts])


class _ListRow(NewestWinsRow):
    medicine: Medicine


class _RecallRow(NewestWinsRow):
    lifted: bool


def _is_own(member: Member, key: bytes) -> bool:
    place = key.partition(b"\0")[0]
    is_staff = not STAFF.isdisjoint(member.roles)
    return is_staff and place == member.place.encode() if place else oversees(member)


_LIST: Final = PublishedTable("medicine", _ListRow, b"ml", _is_own)
"""Key: place 00 code; the place is empty for an overseer's."""
RECALLS: Final = Table("medicine_recall", _RecallRow, b"mq")
"""Key: place 00 code 00 lot; the place as above."""
_transaction: Final = Family(ordered=False, roles=OVERSEER_ROLES | STAFF, since=6)


def taken_back(state: Readable, place: str) -> Iterator[Medicine]:
    """Rows that only a withdrawn table had: stock and records may still name their codes."""
    start = f"{place}\0".encode()
    for code in dict.fromkeys(key[:-32] for key, _ in WITHDRAWN.scan(state, _LIST.key(start))):
        if (row := _LIST.written.get(state, start, code)) and not _LIST.get(state, start, code):
            yield msgspec.structs.replace(row.medicine, withdrawn=True)


def rows_of(state: Readable, place: str) -> Iterator[Medicine]:
    """The rows that a place has written; of the empty place, those of overseers."""
    places = reversed(
        facility_places(state, place)
    )  # the clinic's row replaces one that a laptop brought
    rows = (row.medicine for at in places for _, row in _LIST.scan(state, f"{at}\0".encode()))
    return iter({each.code: each for each in rows}.values())


def pack_name(state: Readable, place: str, gtin: str) -> str:
    """What a GTIN was published as, or else the row of the list that has it; empty if neither."""
    if product := product_of(state, gtin):
        return product.name
    rows = (row for at in ("", place) for row in rows_of(state, at))
    return next((row.name for row in rows if gtin in row.gtins), "")


def written_row(state: Readable, place: str, code: str) -> Medicine | None:
    """The row that an overseer, or else this place, has written under a code."""
    rows = (
        _LIST.get(state, f"{by}\0{code}".encode()) for by in ("", *facility_places(state, place))
    )
    return next((row.medicine for row in rows if row), None)


def place_with_row(state: Readable, code: str) -> str:
    """A facility that has written a row under a code; empty if none has."""
    places = (
        key.partition(b"\0")[0] for key, row in _LIST.scan(state) if row.medicine.code == code
    )
    return next(filter(None, places), b"").decode()


def joined_to(row: Medicine) -> str:
    """The code of the product to which ``stock.join`` has moved a row's stock; else empty."""
    is_joined = row.withdrawn and row.source.startswith(JOINED)
    return row.source.removeprefix(JOINED) if is_joined else ""


def loose_recalls(state: Readable, place: str) -> Iterator[tuple[str, str, bytes]]:
    """Code, lot and id of each recall by an overseer or this place that is not lifted.

    The lot ``ab12`` is ``AB-12``.
    """
    newest = dict[tuple[str, str, str], tuple[_RecallRow, str]]()
    for by in dict.fromkeys(("", place)):
        rows = sorted(_recalls_by(state, by), key=lambda e: (e[1].hlc, e[1].id))
        for key, row in rows:
            code, _, lot = key.decode().partition("\0")
            newest[by, code, recalled_number(lot)] = row, lot
    return ((code, lot, row.id) for (_, code, _), (row, lot) in newest.items() if not row.lifted)


def _recalls_by(state: Readable, place: str) -> Iterator[tuple[bytes, _RecallRow]]:
    for each in facility_places(state, place):
        yield from RECALLS.scan(state, f"{each}\0".encode())


def _scope(act: Act[Any]) -> str:
    return "" if not OVERSEER_ROLES.isdisjoint(act.member.roles) else act.member.place


def _check(act: Act[Any], view: View) -> Checked:
    if act.entry.envelope.subject or act.body.fault:
        return Rejection.MALFORMED
    # Without a place, a clinic's rows would stand where those of overseers do.
    is_placed = act.member.place or not OVERSEER_ROLES.isdisjoint(act.member.roles)
    return None if is_placed else Rejection.NOT_THE_PARTY


@_transaction("medicine.list", MedicineList, _check, title="change of the list of medicines")
def _list(act: Act[MedicineList], view: View) -> None:
    """Refused if a code stands twice in it, or it names a patient. An overseer's rows hold
    everywhere, those of others at their own place.
    """
    for each in act.body.medicines:
        row = _ListRow(hlc=act.entry.envelope.hlc, id=act.entry.id, medicine=each)
        put_newest(_LIST, view, row, f"{_scope(act)}\0{each.code}".encode())


@_transaction(
    "medicine.recall",
    MedicineRecall,
    _check,
    urgent=always_urgent,
    concerns=AWAITED,
    title="recall of a medicine",
    traits=(TransactionTrait.PROVINCE_WIDE,),
)
def _recall(act: Act[MedicineRecall], view: View) -> None:
    """It names no patient. An overseer's holds everywhere, that of others at their own place; each
    lifts only its own.
    """
    body = act.body
    row = _RecallRow(hlc=act.entry.envelope.hlc, id=act.entry.id, lifted=body.lifted)
    put_newest(RECALLS, view, row, f"{_scope(act)}\0{body.medicine}\0{body.lot}".encode())


@_transaction("starter.adopt", StarterAdopt, _check, traits=(TransactionTrait.UPKEEP,))
def _adopt(act: Act[StarterAdopt], view: View) -> None:
    """Refused if a part stands twice in it; it speaks of the author's place."""
    for each in act.body.parts:
        row = AdoptedRow(hlc=act.entry.envelope.hlc, id=act.entry.id, adopted=each)
        put_newest(ADOPTED, view, row, f"{act.member.place}\0{each.part}".encode())


KINDS: Final[tuple[Kind[Any], ...]] = (_list, _recall, _adopt)
