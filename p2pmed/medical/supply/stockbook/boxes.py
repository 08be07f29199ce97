"""Scanned boxes as part of a medicine's shelf.

What is given by name is booked like loose goods, so a lot's loose balance falls below zero. Readers
then regard as many of its boxes as opened as make up for that. Which ones they are is not stored:
the ledger of packs keeps each serial number until a scan says where it went.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, TypeAlias

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.stockbook.queries import Box, LotOnShelf
from p2pmed.values import Value, replace

if TYPE_CHECKING:
    from p2pmed.medical.supply.drugs import PackHolding

BoxedLots: TypeAlias = Mapping[tuple[str, str], Sequence[Box]]
"""By a medicine's code and a lot, in the order in which they are opened."""


class BoxedProduct(Value):
    """What a GTIN is on the list of medicines."""

    code: str
    units: int
    """In a full box; 0 if nobody has said that in the unit of the stock."""
    is_countable: bool
    """Whether what is in it is counted in the unit of the stock."""


def boxed_products(desk: Desk, place: str, gtins: Iterable[str]) -> dict[str, BoxedProduct]:
    """Find the listed medicine of each GTIN. Implants and unnamed products are left out."""
    # An idle node loads this module, and needs no list of medicines.
    from p2pmed.medical.supply.drugs import is_device
    from p2pmed.medical.supply.medicines import is_counted_in, is_word_of, units_in_pack
    from p2pmed.medical.supply.medicines.formulary import medicines_at
    from p2pmed.medical.supply.products import product_of
    from p2pmed.medical.supply.stockbook.queries import stock_item_of

    state, found, wanted = desk.state(), dict[str, BoxedProduct](), {*gtins}
    rows = medicines_at(state, place).values() if wanted else ()
    for row in sorted((e for e in rows if e.gtins), key=lambda each: each.withdrawn):
        for gtin in (e for e in row.gtins if e in wanted and not is_device(state, e)):
            product = product_of(state, gtin)
            is_alike = product is None or is_word_of(product.unit or row.unit, row.unit)
            is_countable = is_alike and is_counted_in(stock_item_of(state, row.code), row.unit)
            units = units_in_pack(desk, gtin, place) if is_countable else 0
            found.setdefault(gtin, BoxedProduct(row.code, units, is_countable))
    return found


def boxed_lots(desk: Desk, place: str, item: str = "") -> BoxedLots:
    """The boxes that the ledger of packs has at a place; of one medicine, or all."""
    from p2pmed.medical.supply.drugs import gtins_at, packs_at

    if not (gtins := gtins_at(desk, place)):
        return {}
    known = boxed_products(desk, place, gtins)
    products = {gtin: each for gtin, each in known.items() if item in ("", each.code)}
    found = defaultdict[tuple[str, str], list[Box]](list)
    for pack in packs_at(desk, place, products) if products else ():
        if not pack.is_coming:
            found[products[pack.gtin].code, pack.lot].append(_box(pack, products[pack.gtin]))
    return {goods: sorted(boxes, key=_opened_first) for goods, boxes in found.items()}


def _box(pack: PackHolding, product: BoxedProduct) -> Box:
    units = pack.opened.left if pack.opened and product.units else product.units
    return Box(pack.gtin, pack.serial, units, pack.expiry, pack.is_barred, pack.last)


def _opened_first(box: Box) -> tuple[bool, bool, int, str]:
    return not box.units, box.is_barred, box.units, box.serial


def to_open(contents: Iterable[int], missing: int) -> int:
    """How many boxes with these contents it takes to make up for so many units."""
    count = 0
    for units in contents:
        if missing <= 0 or not units:
            break
        count, missing = count + 1, missing - units
    return count


def with_boxes(shelf: LotOnShelf, boxes: Sequence[Box]) -> LotOnShelf:
    """Add a lot's boxes to its loose balance. The rest of an opened one lies loose."""
    count = to_open((each.units for each in boxes), -shelf.quantity)
    return replace(
        shelf,
        quantity=shelf.quantity + sum(each.units for each in boxes[:count]),
        expiry=shelf.expiry or min(each.expiry for each in boxes),
        boxes=tuple(boxes[count:]),
        opened=tuple(boxes[:count]),
    )
