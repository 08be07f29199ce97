"""What lay beside a thermometer, and how much of the time that its maker allows it has been warm.

Rule: warm minutes are noted for each pack, and for each lot at a place. They add up wherever a pack
goes; a lot brings those of the places where it lay before, and where deliveries met on a shelf, the
worst of them counts.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from importlib import import_module
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.supply import coldchain
from p2pmed.medical.supply.coldchain.answers import Warmed
from p2pmed.medical.supply.coldchain.heat import Used, Warm, used
from p2pmed.medical.supply.coldchain.limits import Phase
from p2pmed.medical.supply.coldchain.rows import (
    STAYS,
    ColdItem,
    HoldStatus,
    Stage,
    Stay,
    known_holds,
    warm_times,
)
from p2pmed.medical.supply.products import Band, product_of, products

WARM_TOO_LONG: Final = "warm-too-long"
"""Why something is held that was warm for longer than its maker allows."""
FOREVER: Final = 2**62


def lay_beside(
    desk: Desk, phase: Phase, since: int, until: int, beside: Sequence[str]
) -> Iterator[Stay]:
    """What lay beside a thermometer, and when. Of a shipment: what was on its way here, or what
    somebody names of the things that are here now, since a supplier writes nothing into this book.
    """
    shipped, now = phase is Phase.SHIPMENT, desk.now_ms()
    for folder in coldchain.KEEPERS:
        kept = import_module(f"p2pmed.medical.supply.{folder}").kept_cold
        found = dict.fromkeys(kept(desk, since, until, shipped=shipped))
        if shipped and beside:
            found |= {Stay(each.item, since, until): None for each in kept(desk, now, now)}
        for stay in found:
            item = stay.item
            if not beside or {item.gtin, item.lot, item.gtin.lstrip("0")} & {*beside}:
                yield stay


def cold_lots(desk: Desk) -> list[tuple[str, str]]:
    """List name and number of each lot that may have been in a refrigerator in the last week."""
    now, found = desk.now_ms(), set[tuple[str, str]]()
    for item in (each.item for each in lay_beside(desk, Phase.STORE, now - 7 * DAY_MS, now, ())):
        product = product_of(desk.state(), item.gtin)
        if product is None or product.keeping:
            found.add((product.name if product else item.gtin, item.lot))
    return sorted(found)


def all_bands(desk: Desk) -> list[Band]:
    """Those of every product's table of stability."""
    return [band for each, _ in products(desk.state()) for band in each.stability or ()]


def warm_and_there(
    desk: Desk, phase: Phase, warm: tuple[Warm, ...], beside: Sequence[str]
) -> tuple[tuple[Warm, ...], tuple[Stay, ...], bool]:
    """When it was so warm that somebody's table counts it, what was there then, and whether there
    is such a table at all.
    """
    tables = {each.gtin: each.stability for each, _ in products(desk.state()) if each.stability}
    if not warm:
        return (), (), bool(tables)
    found = dict[ColdItem, Stay]()
    for stay in lay_beside(desk, phase, warm[0].since, warm[-1].until, beside):
        before = found.get(stay.item, stay)
        since, until = min(before.since, stay.since), max(before.until, stay.until)
        if stay.item.gtin in tables:
            found[stay.item] = Stay(item=stay.item, since=since, until=until)
    return warm, tuple(found.values()), True


def used_of(desk: Desk, item: ColdItem, place: str) -> Used | None:
    """How much of its maker's table a pack has used, or a lot at a place; ``None`` if nobody has
    published one, or none of it was ever noted.
    """
    state, product = desk.state(), product_of(desk.state(), item.gtin)
    start = f"{item.gtin}{'p' + item.serial if item.serial else 'l' + item.lot}\0".encode()
    if product is None or not product.stability or next(STAYS.scan(state, start), None) is None:
        return None
    ways: Iterable[tuple[Stage, ...]] = [(Stage(place, 0, FOREVER),)]
    if not item.serial:
        ways = import_module("p2pmed.medical.supply.stockbook").ways_of(desk, item, place)
    return max((_used(desk, item, way, product.stability) for way in ways), key=_worse)


def _used(desk: Desk, item: ColdItem, way: Iterable[Stage], bands: Sequence[Band]) -> Used:
    stages = (warm_times(desk.state(), item, at.place, at.since, at.until) for at in way)
    return used([warm for times in stages for warm in times], bands)


def _worse(one: Used) -> tuple[bool, float]:
    return one.beyond, float(one.share)


def spent(desk: Desk, stays: Iterable[Stay], place: str) -> tuple[ColdItem, ...]:
    """What was warm for longer than its maker allows, and is to be held for it."""
    found = []
    for item, until in {stay.item: stay.until for stay in stays}.items():
        now = used_of(desk, item, place)
        if now is not None and now.beyond and not _is_known(desk, item, place, until):
            found.append(item)
    return tuple(found)


def _is_known(desk: Desk, item: ColdItem, place: str, until: int) -> bool:
    """Whether it is held for that, or was checked since."""
    for _, row in known_holds(desk.state(), item, place):
        decision = desk.find(row.decided) if row.standing is not HoldStatus.OPEN else None
        checked = decision is not None and decision.envelope.hlc >> 16 >= until
        if row.reason == WARM_TOO_LONG and (row.standing is HoldStatus.OPEN or checked):
            return True
    return False


def warmed(desk: Desk, items: Iterable[ColdItem], place: str) -> tuple[Warmed, ...]:
    """How much each lot has used, the most first; packs of one lot that are alike are together."""
    serials = dict[tuple[str, str, int, bool], list[str]]()
    for item in dict.fromkeys(items):
        now = used_of(desk, item, place)
        if now is not None and (now.percent or now.beyond):
            key = item.gtin, item.lot, now.percent, now.beyond
            serials.setdefault(key, []).extend([item.serial] * bool(item.serial))
    found = [
        Warmed(
            gtin=gtin,
            name=product.name if (product := product_of(desk.state(), gtin)) else "",
            lot=lot,
            serials=tuple(packs),
            percent=percent,
            beyond=beyond,
        )
        for (gtin, lot, percent, beyond), packs in serials.items()
    ]
    return tuple(sorted(found, key=lambda each: (-each.beyond, -each.percent, each.lot)))


def here(desk: Desk, place: str) -> tuple[Warmed, ...]:
    """The same of all that is at this place now."""
    if next(STAYS.scan(desk.state()), None) is None:
        return ()
    now = desk.now_ms()
    return warmed(desk, (each.item for each in lay_beside(desk, Phase.STORE, now, now, ())), place)
