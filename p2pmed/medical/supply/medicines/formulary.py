"""The list of medicines at a place: its rows, and the one that a name means.

Rule: an overseer's row counts before the place's own, and that before the starter set's. A stock
item or a product that no row stands for is on the list too, by its name. A typed name means a row
only if nothing but the form or a unit is left out: another strength is another medicine.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Container, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.published_loads import in_transactions
from p2pmed.functions.json_tables import sourced_rows
from p2pmed.functions.sheet_tables import Lines, Sheet, read_sheet
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.ledger.state import Readable
from p2pmed.medical.countries import country_at
from p2pmed.medical.record.names.romanisation import initials
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.dosing.quantities import (
    NO_TABLET,
    SWALLOWED_UNITS,
    Strength,
    Unit,
    strength_of,
    unit_for,
    unit_in_medicine_name,
)
from p2pmed.medical.supply.medicines.earlier import old_items
from p2pmed.medical.supply.medicines.earlier.old_items import STOCK_BOOK
from p2pmed.medical.supply.medicines.name_spelling import HAN, lower_unaccented
from p2pmed.medical.supply.medicines.names import (
    medicine_names_of,
    spellings_of,
    substances_named_in,
)
from p2pmed.medical.supply.medicines.rulebook.in_force import safety_rules_at
from p2pmed.medical.supply.medicines.rules import (
    ROWS_MAX,
    Medicine,
    MedicineList,
    Translation,
    joined_to,
    rows_of,
    taken_back,
)
from p2pmed.medical.supply.medicines.starter import LANGUAGES, StarterPart, code_for
from p2pmed.medical.supply.medicines.tables import Substance
from p2pmed.medical.supply.products import gtin_in, products
from p2pmed.medical.supply.shops import facility_of
from p2pmed.medical.supply.stockbook import NAME_CHARS_MAX as ITEM_NAME_CHARS_MAX
from p2pmed.medical.supply.stockbook import (
    StockItem,
    own_place,
    shortened,
    stock_item_of,
    stock_items,
)
from p2pmed.medical.supply.stockbook import Unit as CountedIn
from p2pmed.sentences import say
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.answers import ListedMedicine, MedicinesFound

_FORM: Final = re.compile(
    r"\b(?:tablets?|tabs?|capsules?|caps?|suspension|syrup|sachets?|injection|inhaler|comprimes?"
    r"|comprimidos?|gelules?|capsulas?|اقراص|كبسولات)\b|片|胶囊"
)
_PERCENT_FIRST: Final = re.compile(r"\A\s*([\d.,]+ ?[%％])(\D+)")
NAMES_MAX: Final = 5


def listed(state: Readable, place: str) -> dict[str, Medicine]:
    """The rows that somebody has written or adopted, withdrawn ones too, by code."""
    by = starter.confirmed_by(state, place, StarterPart.MEDICINES)
    written = {each.code: each for each in (*rows_of(state, place), *rows_of(state, ""))}
    names = {lower_unaccented(each.name) for each in written.values()}
    first = starter.medicines(by, country_at(state, place).code) if by is not None else ()
    return {
        each.code: each for each in first if not names or lower_unaccented(each.name) not in names
    } | (written)


def medicines_at(state: Readable, place: str) -> dict[str, Medicine]:
    """The whole list, by code."""
    place = facility_of(place)
    rows = listed(state, place)
    found = rows | _of_items(state, place, rows)
    found |= _with_products(state, found)
    gone = (each for at in (place, "") for each in taken_back(state, at))
    return {each.code: each for each in gone if each.code not in found} | found


def _of_items(state: Readable, place: str, rows: Mapping[str, Medicine]) -> dict[str, Medicine]:
    """Rows for the stock items that have none. One with a listed name gets that row's facts."""
    stocked = {item.item: item for item in stock_items(state)}
    if stocked.keys() <= rows.keys():
        return {}
    tables = safety_rules_at(state, place)
    free = (each for each in rows.values() if not _is_stocked(stocked.get(each.code), each))
    named = {(_bare_name(each.name), each.unit): each for each in free}
    solid = (each for each in rows.values() if each.unit in SWALLOWED_UNITS)
    forms = {name: each.unit.value for each in solid for name in _bare_names(each)}
    found = (
        _of_own_item(item, tables, named, forms)
        for item in stocked.values()
        if item.item not in rows
    )
    return {row.code: row for row in filter(None, found)}


def _is_stocked(item: StockItem | None, row: Medicine) -> bool:
    return item is not None and old_items.is_counted_in(item, row.unit)


def _of_own_item(
    item: StockItem,
    tables: Mapping[str, Substance],
    named: dict[tuple[str, Unit], Medicine],
    forms: Mapping[str, str],
) -> Medicine | None:
    if (row := old_items.row_of_item(item, tables)) is None:
        return None
    if facts := named.pop((_bare_name(row.name), row.unit), None):
        own = {"code": row.code, "gtins": (*facts.gtins, *row.gtins), "source": row.source}
        fields: dict[str, Any] = msgspec.structs.asdict(facts) | own
        return Medicine(**fields)
    if row.unit is Unit.PIECE and not NO_TABLET.search(f"{row.name} {item.units[0].one}"):
        return msgspec.structs.replace(row, form=forms.get(_bare_name(row.name), ""))
    return row


def _with_products(state: Readable, rows: Mapping[str, Medicine]) -> dict[str, Medicine]:
    """The rows that get the GTIN of a published product, and rows for the other products."""
    coded = {gtin for each in rows.values() for gtin in each.gtins}
    unlisted = [each for each, certain in products(state) if certain and each.gtin not in coded]
    by_name, found = defaultdict[tuple[str, Unit], list[Medicine]](list), dict[str, Medicine]()
    for row in rows.values() if unlisted else ():
        by_name[_bare_name(row.name), row.unit].append(row)
    for product in unlisted:
        gtin, unit = product.gtin, old_items.unit_of_item(product.name, product.unit)
        found |= _with_gtin(by_name.get((_bare_name(product.name), unit), ()), found, gtin) or {
            gtin: Medicine(code=gtin, name=product.name, unit=unit, gtins=(gtin,))
        }
    return found


def _with_gtin(
    same: Sequence[Medicine], changed: Mapping[str, Medicine], gtin: str
) -> dict[str, Medicine]:
    rows = (changed.get(each.code, each) for each in same if len(without_twins(same)) == 1)
    return {row.code: msgspec.structs.replace(row, gtins=(*row.gtins, gtin)) for row in rows}


def stock_code(state: Readable, row: Medicine) -> str:
    """The code under which a product's stock is kept in its own unit.

    It is the row's, unless an earlier version has bound that code to boxes for good.
    """
    if old_items.is_counted_in(stock_item_of(state, row.code), row.unit):
        return row.code
    return code_for(f"{row.code} in {row.unit}")


def code_with_unit(name: str, unit: str) -> str:
    """The code of a new product. Places that work apart never give one code two units."""
    return code_for(name if unit_in_medicine_name(name) == unit else f"{name} {unit}")


def is_supply(row: Medicine | ListedMedicine, tables: Mapping[str, Substance]) -> bool:
    """Whether a row stands for a table's supply that is counted in 片, such as test strips.

    That word also counts tablets, so the item has a row, by which it is priced and recalled.
    """
    if row.source != STOCK_BOOK or row.code != code_with_unit(row.name, "片"):
        return False
    bare = re.sub(r"\d+ ?片\S*", "", row.name)  # the size of its pack is no form
    return not (unit_in_medicine_name(bare) or old_items.is_medicine(bare, "", tables))


def without_supplies(
    found: MedicinesFound, tables: Mapping[str, Substance]
) -> list[ListedMedicine]:
    """The medicines that an order's form offers."""
    return [each for each in found.medicines if not is_supply(each, tables)]


def twins_of(rows: Iterable[Medicine], row: Medicine) -> list[Medicine]:
    """A row, and those that are the same product under a stock item's code or the list's."""
    same = (each for each in rows if (each.name, each.unit) == (row.name, row.unit))
    return [row, *(e for e in same if (e.source == STOCK_BOOK) != (row.source == STOCK_BOOK))]


def without_twins(rows: Collection[Medicine]) -> list[Medicine]:
    """Leave out the rows that only repeat a listed one under a stock item's code."""
    own = {(each.name, each.unit) for each in rows if each.source != STOCK_BOOK}
    return [e for e in rows if e.source != STOCK_BOOK or (e.name, e.unit) not in own]


def offered(rows: Collection[Medicine], in_stock: Container[str]) -> list[Medicine]:
    """The rows to pick from: each product once, and joined ones only while some is left."""
    stocked = [e for e in rows if e.code in in_stock and (joined_to(e) or not e.withdrawn)]
    codes = {each.code for each in stocked}
    twins = {(each.name, each.unit) for each in stocked if each.source == STOCK_BOOK}
    others = (e for e in without_twins(rows) if not (e.withdrawn or (e.name, e.unit) in twins))
    return [*stocked, *(each for each in others if each.code not in codes)]


def as_item(row: Medicine, others: Iterable[str] = ()) -> StockItem:
    """Convert a listed medicine to a stock item, whose short name differs from ``others``."""
    unit = CountedIn(one=row.unit.word(1), many=row.unit.word(2), size=1)
    return StockItem(
        item=row.code, name=shortened(row.name, others), units=(unit,), gtins=row.gtins[:20]
    )


def name_in(row: Medicine, language: str) -> str:
    """A row's name in a language, or its first one."""
    return next((each.name for each in row.names if each.language == language), row.name)


def name_like(row: Medicine, typed: str) -> str:
    """A row's name in the script in which somebody has typed another name of it."""
    return name_in(row, "zh") if HAN.search(typed) else row.name


def strength_in(row: Medicine | None, name: str) -> Strength | None:
    """What one unit holds, by the row or else by the name; ``None`` if neither says it plainly."""
    with suppress(*INPUT_ERRORS):
        return strength_of(row.strength or row.name if row else name)
    return None


def _bare(name: str) -> str:
    """Without its form and spaces; a decimal point stays, and a percentage follows the name."""
    name = _PERCENT_FIRST.sub(r"\2 \1 ", name)
    return _FORM.sub("", lower_unaccented(re.sub(r"(?<=\d)[.,](?=\d)", "p", name))).replace(" ", "")


_initials: Final = lru_cache(maxsize=16_384)(initials)
"""Only for names on the list, which are public: a bill compares each of its lines with all."""
_bare_name: Final = lru_cache(maxsize=8_192)(_bare)
"""For the list's own names, which are public."""


def differs(one: Medicine, other: Medicine) -> bool:
    """Whether two rows are counted in different units, or have different strengths."""
    strengths = {strength_in(each, "") for each in (one, other)} - {None}
    return one.unit is not other.unit or len(strengths) > 1


@lru_cache(maxsize=4_096)
def _bare_names(row: Medicine) -> tuple[str, ...]:
    return tuple(map(_bare_name, spellings_of(row)))


def meant(rows: Iterable[Medicine], text: str) -> list[Medicine]:
    """The rows that a code or a name can mean."""
    rows, bare, whole = list(rows), _bare(text), " ".join(text.casefold().split())
    exact = [row for row in rows if whole in (row.code.casefold(), row.name.casefold())]
    found = exact or [row for row in rows if bare and bare in _bare_names(row)]
    if not found and len(whole) > ITEM_NAME_CHARS_MAX:  # the stock book has shortened it
        code = old_items.code_for(whole)
        found = [row for row in rows if row.code == code]
    if found or not bare[-1:].isdecimal():
        return found
    # "Amoxicillin 125": without the unit of its strength, only if one row alone fits.
    begins = tuple(bare + unit for unit in ("mg", "mcg", "g", "iu"))
    found = [row for row in rows if any(e.startswith(begins) for e in _bare_names(row))]
    return found if len(found) == 1 else []


def one_of(
    rows: Sequence[Medicine], unit: Unit | None, in_stock: Callable[[], Collection[str]]
) -> Medicine | None:
    """Choose among the medicines that a name fits: by ``unit``, else the only one in stock.

    Stock of the same name that is counted in boxes is chosen too, so that its lots are checked.
    """
    alike = {Unit.PIECE, *(SWALLOWED_UNITS if unit in SWALLOWED_UNITS else ())}
    found = [e for e in rows if unit in (None, e.unit)] or [e for e in rows if e.unit in alike]
    names = {each.name.casefold() for each in found if each.unit is not Unit.PIECE}
    boxed = [each for each in rows if each.unit is Unit.PIECE and each.name.casefold() in names]
    if len(found) > 1 or boxed:
        codes = in_stock()
        stocked = [e for e in found if e.code in codes] or [e for e in boxed if e.code in codes]
        found = stocked or found
    found = _the_listed(found)
    return found[0] if len(found) == 1 else None


def _the_listed(rows: list[Medicine]) -> list[Medicine]:
    """Another place's own item, or a joined one, does not make a listed name ambiguous."""
    return [e for e in rows if e.source != STOCK_BOOK and not joined_to(e)] or rows


class MedicineIndex:
    """An index for looking up many names in a medicine list quickly.

    It is a faster form of ``meant``.
    """

    def __init__(self, rows: Iterable[Medicine]) -> None:
        self._rows = list(rows)
        self._by_name = defaultdict[str, set[int]](set)
        for at, row in enumerate(self._rows):
            for name in (row.code.casefold(), row.name.casefold(), *map(_bare, spellings_of(row))):
                self._by_name[name].add(at)

    def meant(self, text: str) -> list[Medicine]:
        """The rows that a code or a name can mean."""
        bare, whole = _bare(text), " ".join(text.casefold().split())
        names = bare, whole, old_items.code_for(whole)
        places = sorted({at for name in names for at in self._by_name.get(name, ())})
        found = meant((self._rows[at] for at in places), text)
        return found or (meant(self._rows, text) if bare[-1:].isdecimal() else [])


def _other_names(row: Medicine, tables: Mapping[str, Substance]) -> tuple[str, ...]:
    """The everyday and brand names of its only substance."""
    alone = tables.get(row.ingredients[0]) if len(row.ingredients) == 1 else None
    return alone.names if alone else ()


def also_called(row: Medicine, language: str, tables: Mapping[str, Substance]) -> str:
    """For a row that is shown in Chinese characters, their initials and its other such names."""
    shown = name_in(row, language)
    others = (each for each in _other_names(row, tables) if _initials(each) and each not in shown)
    return " ".join((_initials(shown), *others)) if _initials(shown) else ""


def fitting(
    rows: Iterable[Medicine], text: str, tables: Mapping[str, Substance] | None = None
) -> list[Medicine]:
    """The rows in whose names, ingredients or bar codes each word of ``text`` stands."""
    wanted = lower_unaccented(text).split()

    def words(row: Medicine) -> str:
        names = (*medicine_names_of(row), *_other_names(row, tables or {}))
        return lower_unaccented(
            " ".join((*names, *map(_initials, names), *row.ingredients, *row.gtins))
        )

    return [row for row in rows if not wanted or all(word in words(row) for word in wanted)]


def spelled_out(rows: Iterable[Medicine], text: str) -> str:
    """The name of which ``text`` is all the pinyin initials, if there is only one; else itself."""
    names = (name for row in rows for name in medicine_names_of(row) if not name.isascii())
    found = {name for name in names if text in _initials(name).split()} if text.isascii() else ()
    return next(iter(found)) if len(found) == 1 else text


def unlisted(
    rows: Iterable[Medicine], text: str, tables: Mapping[str, Substance] | None = None
) -> Invalid:
    """The error for a text that names no row, with the rows that it fits."""
    typed = lower_unaccented(text)
    names = (
        next(
            (e for e in medicine_names_of(row) if typed in f"{lower_unaccented(e)} {_initials(e)}"),
            row.name,
        )
        for row in fitting(rows, text, tables)[:NAMES_MAX]
    )
    if like := ", ".join(names):
        return Invalid(say("{0}: it could be {1}", text, like), hint="pick it from the list")
    return Invalid.of("medicine", "which one?", hint="pick it from the list")


class Choice(Value):
    """A row as a field offers it."""

    row: Medicine
    unit: Unit
    shown: str
    also: str

    @property
    def ingredients(self) -> tuple[str, ...]:
        """The codes of its substances."""
        return self.row.ingredients


def choices_at(state: Readable, place: str, language: str) -> list[Choice]:
    """The rows that are not withdrawn, by their names in a language."""
    tables, rows = safety_rules_at(state, place), without_twins(medicines_at(state, place).values())
    found = (
        Choice(row, row.unit, name_in(row, language), also_called(row, language, tables))
        for row in rows
        if not row.withdrawn
    )
    return sorted(found, key=lambda each: each.shown.casefold())


# --- files -----------------------------------------------------------------------------------

_NAMES: Final = tuple(f"name_{language}" for language in LANGUAGES)
COLUMNS: Final = (
    *("name", "code", "ingredients", "strength", "form", "unit", "gtins", *_NAMES),
    *("withdrawn", "confirmed_by"),
)


def _of_lines(lines: Lines) -> dict[str, Any]:
    return {"medicines": [row for _, row in lines]}


def read_list(
    desk: Desk, table: Mapping[str, Any]
) -> tuple[list[MedicineList], IgnoredContent | None]:
    """The rows of a file, and what was left out. Raises ``Invalid`` that names the row."""
    return read_sheet(table, SHEET, lambda rows: _read(desk, rows))


def _read(desk: Desk, table: Mapping[str, Any]) -> list[MedicineList]:
    tables = safety_rules_at(desk.state(), own_place(desk))
    rows = tuple(
        row_for(
            row.text("name"),
            tables,
            code=row.text("code"),
            ingredients=row.texts("ingredients"),
            strength=row.text("strength"),
            form=row.text("form"),
            unit=row.text("unit"),
            gtins=row.texts("gtins"),
            names={name[-2:]: row.text(name) for name in _NAMES},
            withdrawn=row.flag("withdrawn"),
            **source,
        )
        for row, source in sourced_rows(table, "medicines", COLUMNS)
    )
    whole = MedicineList(medicines=rows)
    if not rows or whole.fault:  # refused as one list, since two rows may be its cause
        return [validated_body(lambda: whole)]
    return in_transactions(MedicineList, rows, ROWS_MAX)


def row_for(
    name: str,
    tables: Mapping[str, Substance],
    *,
    code: str = "",
    ingredients: Sequence[str] = (),
    strength: str = "",
    unit: str = "",
    gtins: Sequence[str] = (),
    names: Mapping[str, str] | None = None,
    **more: Any,
) -> Medicine:
    """A row; what is not said is read from its name. Raises ``Invalid`` if the two differ."""
    name, word = " ".join(name.split()), unit.strip().casefold().removesuffix("s")
    if word and word not in tuple(Unit):
        raise Invalid(say("{0}: its unit must be one of {1}", name, ", ".join(Unit)))
    said, named = strength_of(strength), strength_of(name)
    if said and named and said != named:
        raise Invalid(say("{0}: the strength in its name differs from {1}", name, strength))
    codes = [] if ingredients else [each.code for each in substances_named_in(name, tables)]
    for text in ingredients:
        codes += [each.code for each in substances_named_in(text, tables)] or [code_for(text)]
    return Medicine(
        code=code or code_for(name),
        name=name,
        unit=unit_for(name, "", Unit(word) if word else None),
        ingredients=tuple(dict.fromkeys(codes)),
        strength=strength,
        gtins=tuple(gtin_in(each, name) for each in gtins),
        names=tuple(Translation(*pair) for pair in (names or {}).items() if pair[1]),
        **more,
    )


SHEET: Final = Sheet(
    vocabulary="medicines",
    columns=COLUMNS,
    needed=("name",),
    example="name,ingredients,strength,form,unit,name_fr,source\n"
    "Quinine 300 mg tablet,quinine,300 mg,tablet,tablet,Quinine 300 mg comprimé,our list\n",
    loaded_by="medicines.publish",
    table=_of_lines,
    lists=("ingredients", "gtins"),
    flags=("withdrawn",),
)
