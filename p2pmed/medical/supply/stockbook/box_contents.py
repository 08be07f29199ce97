"""Read what one box of a delivery holds, as typed: ``24``, ``100 ml`` or ``10 ml x 10``."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from p2pmed.errors import Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.medical.supply.medicines import Medicine
from p2pmed.medical.supply.medicines import Unit as MedicineUnit
from p2pmed.medical.supply.stockbook.lot_packs import pack_entries
from p2pmed.medical.supply.stockbook.own_packs import own_size, stock_item_at, with_packs
from p2pmed.medical.supply.stockbook.published_norms import submit_stock_body
from p2pmed.medical.supply.stockbook.rules import Unit
from p2pmed.sentences import say

VIALS_MAX: Final = 24
"""Up to this, a number in a box of a liquid may count vials as well as millilitres."""
_ML: Final = r"(?P<ml>[1-9][0-9]{0,3}) ?(?:ml|毫升)"
_COUNT: Final = r"(?P<count>[1-9][0-9]{0,2})[^\W\dx]*"
_WRITTEN: Final = (rf"{_ML}(?: ?[*x×] ?{_COUNT})?", rf"{_COUNT} ?[*x×] ?{_ML}")

_STRIPS: Final = re.compile(r"(\d{1,3}) ?[xX×*] ?(\d{1,3})")


class UnitsInBox(NamedTuple):
    """The units in a box; and the millilitres in each of its vials, if it has several."""

    units: int
    vial: int = 0
    strip: int = 0
    """The tablets in each of its strips, if it was written as ``10x10``."""


def _with_volume(text: str) -> UnitsInBox | None:
    for pattern in _WRITTEN:
        if found := re.fullmatch(pattern, text.strip(), re.IGNORECASE):
            ml, count = int(found["ml"]), int(found["count"] or 1)
            return UnitsInBox(ml * count, ml if count > 1 else 0)
    return None


def _in_strips(text: str, row: Medicine | None) -> UnitsInBox | None:
    if not (found := _STRIPS.fullmatch(text.strip())) or not has_strips(row):
        return None
    count, size = int(found[1]), int(found[2])
    return UnitsInBox(count * size, strip=size if min(count, size) > 1 else 0)


def has_strips(row: Medicine | None) -> bool:
    """Whether ``3x10`` of a medicine means three strips of ten, as suppliers write it."""
    return row is not None and row.unit in (MedicineUnit.TABLET, MedicineUnit.CAPSULE)


async def name_strips(desk: Desk, code: str, lot: str, contents: UnitsInBox) -> None:
    """Let a lot that came in boxes of strips be counted and sold by the strip too."""
    item = stock_item_at(desk, code)
    if item is None or not contents.strip:
        return
    packs = Unit("strip", "strips", contents.strip), Unit("box", "boxes", contents.units)
    for body in pack_entries(desk, {(code, lot): packs[:1]}, is_count=True):
        await submit_stock_body(desk, body)
    if contents.strip != own_size(desk, code, "strip"):
        await submit_stock_body(desk, with_packs(item, packs))


def read_box(desk: Desk, text: str, row: Medicine | None, *, is_box: bool) -> UnitsInBox:
    """``is_box`` says that it is no bottle. Raises ``Invalid`` for what can mean two things."""
    liquid = row.code if row and row.unit is MedicineUnit.ML else ""
    if liquid and (written := _with_volume(text)):
        return written
    if in_strips := _in_strips(text, row):
        return in_strips
    if (size := whole_number(text or "0", "pack")) is None:
        raise Invalid(say("{0}: not a whole number", "pack"), code="not-a-number")
    if liquid and is_box and 0 < size <= VIALS_MAX and size != own_size(desk, liquid, "box"):
        hint = say("write {0} ml, or the size of a vial too, such as 10 ml x {0}", size)
        raise Invalid(
            say("does that number mean millilitres in a box, or the number of vials?"), hint=hint
        )
    return UnitsInBox(size)


async def name_vials(desk: Desk, code: str, contents: UnitsInBox) -> None:
    """Let a liquid that came in boxes of vials be counted and sold by the vial too."""
    item = stock_item_at(desk, code)
    if item and contents.vial not in (0, own_size(desk, code, "vial")):
        packs = Unit("vial", "vials", contents.vial), Unit("box", "boxes", contents.units)
        await submit_stock_body(desk, with_packs(item, packs))
