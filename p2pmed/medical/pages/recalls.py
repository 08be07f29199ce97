"""Page warnings about recalled implants, and recalled lots that this facility dispensed."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from p2pmed.app.web.pages.seen_notices import unseen
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.node_types import Node
from p2pmed.medical.patient.timelines.answers import TimelineItem
from p2pmed.medical.supply.drugs import devices_among, is_recalled, is_sale
from p2pmed.medical.supply.drugs.queries import devices_sharing_shelf, holders_of_lot
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls, doubt_text
from p2pmed.medical.supply.medicines.rules import pack_name
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook import LotOnShelf, lot_number, stock_balances_at
from p2pmed.medical.supply.stockbook.current_shelf import shelves_now
from p2pmed.medical.supply.stockbook.queries import lot_expiry_day
from p2pmed.medical.supply.stockbook.rules import SHELF_END_KINDS, MovementEndKind
from p2pmed.medical.supply.stockbook.usable import sealed_packs
from p2pmed.values import Value

SOLD_DAYS: Final = 30
"""So long after a recall a first page says that some of the lot was sold."""


class RecalledHere(Value, kw_only=True):
    """A recalled lot."""

    gtin: str
    lot: str
    name: str
    """Of the medicine; empty if nobody has published it."""
    given: int
    """How often this place handed a patient a pack of it, or a part of one."""
    reached: int
    """Of those, how many patients were called and reached."""


async def recalled_implants(node: Node, items: Iterable[TimelineItem]) -> list[str]:
    """The recalled devices in a patient's timeline, in words."""
    return [each.words for each in await devices_among(items) if is_recalled(node.desk, each)]


async def recalled_for(
    node: Node, patient: bytes, items: Sequence[TimelineItem]
) -> dict[str, Sequence[str]]:
    """Describe the recalled medicines and implants that a patient has received.

    The result has the keys ``medicines`` and ``implants``.
    """
    medicines = node.drugs.recalled_from(patient, devices=await devices_among(items, past=True))
    return {"medicines": medicines, "implants": await recalled_implants(node, items)}


def recall_doubts(node: Node) -> list[str]:
    """A question for each lot whose number is recalled under another medicine's name.

    A lot that is used up counts too, until it has expired: its patients would have to be called.
    """
    recalls, state, today = Recalls(node.desk), node.state(), node.desk.days.this_day()
    held = stock_balances_at(state, store_place(node.desk)) if recalls.has_any else ()
    lots = dict.fromkeys((each.item, each.lot) for each in held)
    doubts = [(*e, code) for e in lots for code in recalls.doubted(*e) if not recalls.of(*e)]
    rows = node.medicines.rows() if doubts else {}
    return [
        doubt_text(lot, recalls.name_of(code), rows[item].name)
        for item, lot, code in doubts
        if item in rows and not 0 < lot_expiry_day(state, item, lot) < today
    ]


def recalled_here(node: Node) -> tuple[RecalledHere, ...]:
    """Those of which this place gave something."""
    state, found = node.state(), []
    shelf = devices_sharing_shelf(state, node.key)
    for gtin, lot in Recalls(node.desk).pack_lots():
        ours = [each for each in holders_of_lot(state, gtin, lot) if each.holder in shelf]
        found.append(
            RecalledHere(
                gtin=gtin,
                lot=lot,
                name=pack_name(state, own_place(node.desk), gtin),
                given=sum(not is_sale(node.desk, by) for e in ours for _, by in e.dispensed),
                reached=sum(each.reached for each in ours),
            )
        )
    return tuple(each for each in found if each.given)


def recalled_to_call(node: Node) -> list[RecalledHere]:
    """The recalled lots of which a patient of this place has not been reached."""
    return [each for each in recalled_here(node) if each.reached < each.given]


def recalled_on_shelf(node: Node) -> list[tuple[str, str, str]]:
    """Name, lot, and stock code or GTIN of the recalled goods that still lie here."""
    recalls, place = Recalls(node.desk), store_place(node.desk)
    if not recalls.has_any:
        return []
    lots = [each for each in shelves_now(node.desk, place) if each.end.kind in SHELF_END_KINDS]
    lying = (each for each in lots if each.quantity > 0 and recalls.of(each.item, each.lot))
    found = [(recalls.name_of(each.item), each.lot, each.item) for each in lying]
    named = {each[:2] for each in found}
    packs = (each for each in _recalled_packs(node, recalls, lots) if each[:2] not in named)
    return [*dict.fromkeys((*found, *packs))]


def _recalled_packs(
    node: Node, recalls: Recalls, lots: list[LotOnShelf]
) -> Iterator[tuple[str, str, str]]:
    for each in sealed_packs(node.desk, lots):
        if each.is_barred and not each.is_coming and recalls.of(each.gtin, each.lot):
            yield pack_name(node.state(), own_place(node.desk), each.gtin), each.lot, each.gtin


async def recalled_and_sold(node: Node) -> list[tuple[str, str, str, str]]:
    """Name, lot and code of each newly recalled lot that went to buyers without a name.

    The last value is the mark that ends its notice, since there is no call to tick off.
    """
    desk, recalls, found = node.desk, Recalls(node.desk), list[tuple[str, str, str, str]]()
    since = desk.days.begins_ms(desk.days.this_day() - SOLD_DAYS)
    entries = filter(None, map(node.find, sorted(recalls.entries)))
    marks = {
        e.id: unseen(desk.disk, "sold", e.id.hex()) for e in entries if e.envelope.wall > since
    }
    for recall, (code, lot) in _lots_by_recall(node, recalls) if any(marks.values()) else ():
        accounts = await node.drugs.lot_accounts(code, lot) if marks.get(recall) else ()
        if any(each.sold or each.perhaps_sold_on for each in accounts):
            found.append((recalls.name_of(code), lot, code, marks[recall]))
    return found


def _lots_by_recall(node: Node, recalls: Recalls) -> Iterable[tuple[bytes, tuple[str, str]]]:
    place = store_place(node.desk)
    here = ((each.item, lot_number(each.lot)) for each in stock_balances_at(node.state(), place))
    lots = (*recalls.pack_lots(), *here)
    return {min(ids): each for each in lots if (ids := recalls.of(*each))}.items()


def holders_of_recalled(node: Node) -> dict[bytes, Counter[tuple[str, str]]]:
    """By recall, the loose units that this area's books still have, by place and item."""
    recalls, found = Recalls(node.desk), defaultdict[bytes, Counter[tuple[str, str]]](Counter)
    for each in stock_balances_at(node.state(), own_place(node.desk), below=True):
        if each.end.kind in (*SHELF_END_KINDS, MovementEndKind.WAY):
            for recall in recalls.of(each.item, each.lot):
                found[recall][each.end.place, each.item] += each.quantity
    return found
