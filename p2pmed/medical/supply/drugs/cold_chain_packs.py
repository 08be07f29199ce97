"""What the cold chain asks of packs: which were at this place while a refrigerator was too warm."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.coldchain import ColdItem, Stay
from p2pmed.medical.supply.drugs.custody import Ship
from p2pmed.medical.supply.drugs.queries import devices_sharing_shelf, pedigree
from p2pmed.medical.supply.drugs.rows import PackState
from p2pmed.medical.supply.drugs.views import LEAVING, packs_passing
from p2pmed.values import Value


class Step(Value):
    """When a pack moved, by its writer's clock, and where it was from then on."""

    at_ms: int
    here: bool
    coming: bool
    """On its way here."""


NOWHERE: Final = Step(0, here=False, coming=False)
"""What is not in this node's logs was not written here, or long ago."""


def kept_cold(desk: Desk, since_ms: int, until_ms: int, *, shipped: bool = False) -> Iterator[Stay]:
    """When packs were on this shelf between two moments, also those that have left; with
    ``shipped``, when they were on their way here.
    """
    state, shelf = desk.state(), frozenset(devices_sharing_shelf(desk.state(), desk.key))
    steps: dict[bytes, Step] = {}

    def step(entry_id: bytes) -> Step:
        if entry_id not in steps:
            steps[entry_id] = _step(desk, entry_id, shelf)
        return steps[entry_id]

    for pack, row in packs_passing(desk, sorted(shelf), since_ms):
        gtin, serial = pack.gtin, pack.serial
        history = [step(each) for each in pedigree(state, gtin, serial)]
        if row.state is PackState.HELD and row.holder in shelf:
            history[-1] = Step(history[-1].at_ms, here=True, coming=False)
        item, last = ColdItem(gtin=gtin, lot=row.lot, serial=serial), Step(until_ms, False, False)
        for one, following in pairwise([*history, last]):
            since, until = max(one.at_ms, since_ms), min(following.at_ms, until_ms)
            if (one.coming if shipped else one.here) and since <= until:
                yield Stay(item=item, since=since, until=until)


def _step(desk: Desk, entry_id: bytes, shelf: frozenset[bytes]) -> Step:
    entry = desk.find(entry_id)
    if entry is None:
        return NOWHERE
    body = desk.body(entry) if entry.kind == "drug.ship" else None
    return Step(
        entry.envelope.wall,
        here=entry.author in shelf and entry.kind not in LEAVING,
        coming=isinstance(body, Ship) and body.to in shelf,
    )
