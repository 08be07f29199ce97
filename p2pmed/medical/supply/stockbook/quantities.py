"""Quantities as people write and read them: one number is kept, in the smallest unit.

Rule: doses, vials and packs are never confused. A number alone means the smallest unit; with a word
it means what the word says, and the answer repeats both.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from itertools import chain
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.importing.vocabulary import LANGUAGES, vocabulary
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.medical.supply.medicines import container_of
from p2pmed.medical.supply.products import singular_unit
from p2pmed.medical.supply.stockbook.rules import QUANTITY_MAX, StockItem, Unit
from p2pmed.sentences import join_sentences, say, say_amount, say_as, say_instead

_QUANTITY: Final = re.compile(r"\A(\d+(?:[.,\s\u066c]\d+)*)\s*(\D.*)?\Z", re.DOTALL)
_UNIT: Final = re.compile(r"\A([^=/\d]+)(?:/([^=/\d]+))?(?:=(\d{1,10}))?\Z", re.ASCII | re.DOTALL)
_PACKS: Final = (Unit(one="box", many="boxes", size=1), Unit(one="bottle", many="bottles", size=1))
_MEANS: Final = {
    **dict.fromkeys(
        ("box", "boxes", "盒", "boîte", "boîtes", "boite", "bte", "caja", "cajas", "علبة"), ("box",)
    ),
    **dict.fromkeys(("flacon", "flacons", "frasco", "frascos", "زجاجة"), ("bottle",)),
    **dict.fromkeys(("bottle", "bottles"), ("bottle",)),
    **dict.fromkeys(
        ("blister", "blisters", "板", "plaquette", "plaquettes", "tira", "tiras", "شريط"),
        ("strip",),
    ),
    "瓶": ("bottle", "vial", "ampoule", "piece"),
    "支": ("vial", "ampoule", "piece"),
    "袋": ("bag", "sachet", "piece"),
    **dict.fromkeys(("vial", "vials"), ("ampoule",)),
    **dict.fromkeys(("片", "粒"), ("tablet", "capsule")),
    "毫升": ("ml",),
    **dict.fromkeys(("个", "贴"), ("piece",)),
}
"""The units of a medicine that a word can mean, the likeliest first."""
_OUTER_PACKS: Final = (
    "carton",
    "case",
    "blister",
    "strip",
    "tin",
    "jar",
    "plaquette",
    "板",
    "箱",
    "件",
)
"""Beside the box, what holds several of any medicine."""
_PACKS_AND_SINGLES: Final = re.compile(
    r"(\d+ ?[^\W\d]+?)(?:[ +,，]| and |[零又加])*(\d+ ?[^\W\d]+)"
)
_MEASURE: Final = re.compile(r"\d ?(?:m?[lg]|毫?[升克]|s)\Z", re.IGNORECASE)
_HISSING: Final = ("s", "x", "ch", "sh")


def stock_quantity_text(item: StockItem | None, quantity: int) -> str:
    """``80 doses (8 vials)``; what has no name is counted in pieces."""
    if item is None:
        return say_amount(quantity, "piece" if quantity == 1 else "pieces")
    reported = _many(item.units[0], quantity)
    for unit in sorted(item.units[1:], key=lambda each: -each.size):
        whole, rest = divmod(quantity, unit.size)
        if whole and not rest:
            return say("{0} ({1})", reported, _many(unit, whole))
    return reported


def _many(unit: Unit, quantity: int) -> str:
    return say_amount(quantity, unit.one if abs(quantity) == 1 else unit.many)


def read_quantity(text: str, item: StockItem | None) -> int:
    """Smallest units in ``80``, ``8 vials`` or ``2 boxes 3 tablets``. Raises ``Invalid``."""
    packs, singles = packs_and_singles(text)
    return _in_units(packs, item) + (_in_units(singles, item) if singles else 0)


def packs_and_singles(text: str) -> tuple[str, str]:
    """Split a count such as ``27盒12片``. The second part of any other text is empty."""
    found = _PACKS_AND_SINGLES.fullmatch(text.strip())
    # "3 bottles 100 ml" says what one bottle holds.
    is_sum = found and is_pack_unit(found[1]) and not _MEASURE.search(found[2])
    return (found[1], found[2]) if found and is_sum else (text, "")


def _in_units(text: str, item: StockItem | None) -> int:
    found = _QUANTITY.match(text.strip())
    number = whole_number(found[1], "quantity") if found else None
    if found is None or number is None:
        raise Invalid.of(
            "quantity",
            "a whole number is needed",
            hint="such as 20, or 2 boxes",
            code="not-a-number",
        )
    word = (found[2] or "").strip().casefold()
    size = 1
    if word:
        units = item.units if item else (Unit(one="piece", many="pieces", size=1),)
        if (unit := _meant(word, units, item.name if item else "")) is None:
            raise _unknown_unit(word, units)
        size = unit.size
    if number * size > QUANTITY_MAX:
        raise Invalid.of("quantity", "the number is too large")
    return number * size


def _unknown_unit(word: str, units: Sequence[Unit]) -> Invalid:
    words = join_sentences(" / ", (say_as("unit", each.many) for each in units))
    hint = ""
    if word[-1].isdecimal():  # "8 boxes 50" may also be boxes of 50
        hint = say("write a unit after each number, such as 8 boxes 50 tablets")
    known = say_instead(units_text(units), words)
    return Invalid.of("quantity", "this item is counted in {0}", known, hint=hint)


def _meant(word: str, units: Sequence[Unit], goods: str) -> Unit | None:
    """A piece of medicine also goes by the name of its container, as pages show it."""
    named = {name.casefold(): each for each in units for name in (each.one, each.many)}
    means = (word, *_MEANS.get(word, ()))
    own = ["piece"] if word and container_of(goods) in (singular_unit(word), *means) else []
    # A translated table's units are read as English ones, also a syringe's own 支.
    written = (vocabulary("opening", each).cell("unit", word) for each in LANGUAGES)
    return next(filter(None, map(named.get, chain(means, own, written))), None)


def pack_in(text: str, item: StockItem | None) -> Unit | None:
    """The box or bottle in which a quantity counts, also if its size is not known yet."""
    found = _QUANTITY.match(text.strip())
    word = (found[2] or "").strip().casefold() if found else ""
    if item and (unit := _meant(word, item.units, item.name)):
        return unit if unit is not item.units[0] else None
    return next((each for each in _PACKS if each.one in _MEANS.get(word, ())), None)


def packs_in(text: str, item: StockItem) -> list[Unit]:
    """Those of an item's packs that a quantity such as ``2 boxes 3 vials`` names."""
    named = [pack_in(each, item) for each in packs_and_singles(text)]
    return [each for each in item.units[1:] if each in named]


def is_outer_pack(text: str) -> bool:
    """Whether a unit such as ``box`` holds several of any medicine, unlike a bottle."""
    words = map(singular_unit, re.findall(r"[^\W\d]+", text.casefold()))
    return any(word in _OUTER_PACKS or _MEANS.get(word) == ("box",) for word in words)


def is_pack_unit(text: str) -> bool:
    """Whether a unit such as ``Box of 10`` names a pack of several tablets or millilitres."""
    words = map(singular_unit, re.findall(r"[^\W\d]+", text.casefold()))
    return any(word in ("pack", *_OUTER_PACKS) or pack_in(f"1 {word}", None) for word in words)


def units_text(units: Iterable[Unit]) -> str:
    """``doses, vials of 10``."""
    return ", ".join(
        each.many if each.size == 1 else f"{each.many} of {each.size}" for each in units
    )


def read_unit(text: str) -> Unit:
    """``dose``, ``vial=10`` or ``foot/feet=3``. Raises ``Invalid``."""
    found = _UNIT.match(re.sub(r"\d", lambda digit: str(int(digit[0])), text.strip()))
    if found is None or found[3] == "0":
        raise Invalid.of(
            "unit", "{0} is not a unit", repr(text[:40]), hint="write dose, vial=10, or foot/feet=3"
        )
    one = found[1].strip()
    return Unit(one=one, many=(found[2] or "").strip() or plural(one), size=int(found[3] or 1))


def plural(unit: str) -> str:
    """``boxes`` of ``box``. A word of another script stays as it is."""
    if singular_unit(unit) != unit or not unit[-1:].isascii():
        return unit
    return unit + ("es" if unit.endswith(_HISSING) else "s")


def in_unit(quantity: int, unit: str) -> str:
    """So much of a product, in the unit that was published for it; else in packs."""
    one = singular_unit(unit) or "pack"
    return say_amount(quantity, one if quantity == 1 or one == "ml" else plural(one))
