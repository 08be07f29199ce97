"""What a stock item means that was not made from a row of the list. Pure.

Up to 0.6.0 a stock list named its own items, in any unit; ``stock item`` still does. Their units
and codes cannot change, so this is the one place that guesses from their words. ``stock join``
moves such stock to a listed product.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from p2pmed.medical.supply.medicines.dosing.quantities import (
    NO_TABLET,
    SWALLOWED_UNITS,
    Unit,
    in_symbols,
    unit_for,
    unit_in_medicine_name,
)
from p2pmed.medical.supply.medicines.forms import BOXED, DoseUnit
from p2pmed.medical.supply.medicines.names import substances_named_in
from p2pmed.medical.supply.medicines.order_reader import is_word_for
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.tables import Substance
from p2pmed.medical.supply.products import singular_unit
from p2pmed.medical.supply.stockbook.quantities import is_outer_pack as is_outer_pack
from p2pmed.medical.supply.stockbook.quantities import is_pack_unit
from p2pmed.medical.supply.stockbook.rules import StockItem
from p2pmed.wire.hashing import labelled_digest

STOCK_BOOK: Final = "the stock book"
"""The source of a row that only stands for such an item."""
CODE_CHARS_MAX: Final = 64
_HAS_STRENGTH: Final = re.compile(r"\d ?(?:mg|mcg|[µμu]g|iu|毫克)(?![a-z])", re.IGNORECASE)
_TAKEN_AS: Final = ("tab", "cap", "pill", "sachet", "ampoule", "vial", "dose", "suppositor", "片")
"""How units begin in which only medicines are counted."""
_MEASURES: Final = (DoseUnit.ML, DoseUnit.GRAM, DoseUnit.MG, DoseUnit.DROP, DoseUnit.PUFF)
_CONTAINERS: Final = (DoseUnit.SACHET, DoseUnit.AMPOULE, DoseUnit.PIECE)


def code_for(name: str) -> str:
    """The code of an item that a list only names: its words, and a hash where they lose some."""
    plain = name.casefold()
    text = "-".join(re.findall("[a-z0-9]+", plain))
    if text == plain.replace(" ", "-") and len(text) <= CODE_CHARS_MAX:
        return text
    return f"{text[:40]}-{labelled_digest('stock', plain.encode()).hex()[:6]}".lstrip("-")


def is_medicine(name: str, unit: str, tables: Mapping[str, Substance]) -> bool:
    """Whether an item's name or unit shows that it is a medicine, and not gloves or the like."""
    is_taken = unit.casefold().startswith(_TAKEN_AS) or _HAS_STRENGTH.search(name)
    return bool(is_taken or substances_named_in(name, tables))


def row_of_item(item: StockItem, tables: Mapping[str, Substance]) -> Medicine | None:
    """The row that stands for an item; ``None`` if it is no medicine."""
    one = item.units[0].one
    if not is_medicine(item.name, one, tables):
        return None
    # One piece of an injection is an ampoule, so a dose would take a whole box.
    is_boxed = is_outer_pack(one) and NO_TABLET.search(item.name)
    return Medicine(
        code=item.item,
        name=item.name,
        unit=unit_of_item(item.name, one),
        form=BOXED if is_boxed else "",
        gtins=item.gtins,
        source=STOCK_BOOK,
    )


def unit_of_item(name: str, counted: str) -> Unit:
    """A piece of what is a tablet by its name is a tablet; a box or a bottle is a piece."""
    word = singular_unit(counted.casefold())
    is_spelled_otherwise = (
        word not in tuple(Unit) and unit_in_medicine_name(counted) in SWALLOWED_UNITS
    )
    if word in ("", Unit.PIECE) or (is_spelled_otherwise and not is_pack_unit(counted)):
        by_name = unit_for(name, "", None)
        is_solid = by_name is not Unit.ML and (
            unit_in_medicine_name(name) or _HAS_STRENGTH.search(name)
        )
        return by_name if is_solid or not word else Unit.PIECE
    return Unit(word) if word in tuple(Unit) else Unit.PIECE


def is_counted_in(item: StockItem | None, unit: str) -> bool:
    """Whether the stock book counts an item in the ``unit`` in which a medicine is handed out.

    Anything can be a piece.
    """
    return item is None or unit == DoseUnit.PIECE or is_word_of(item.units[0].one, unit)


def is_word_of(word: str, unit: str) -> bool:
    """Whether a clinic's own word counts single units of a medicine.

    A word for a tablet, sachet or ampoule is believed, unless it is known to name a measure or a
    pack of several. Millilitres and grams must be named.
    """
    if word == unit:
        return True
    word = singular_unit(word.casefold().removesuffix("."))
    symbol = (
        "ml" if word.startswith(("millilit", "mililit")) else in_symbols(f"1{word}")[1:].strip()
    )
    if is_word_for(symbol, DoseUnit(unit)):
        return True
    if unit in _MEASURES or any(is_word_for(symbol, each) for each in _MEASURES):
        return False
    return not _holds_several(word, is_swallowed=unit in (DoseUnit.TABLET, DoseUnit.CAPSULE))


def _holds_several(text: str, *, is_swallowed: bool) -> bool:
    """A pack or a bottle is one sachet or ampoule, but never one tablet."""
    if is_outer_pack(text):
        return True
    words = [*map(singular_unit, re.findall(r"[^\W\d]+", text))]
    is_container = any(is_word_for(text, each) for each in _CONTAINERS) or "packet" in words
    return is_swallowed and (is_container or is_pack_unit(text))
