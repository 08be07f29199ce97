"""Which files are a facility's own, and fetching those that only its other laptops hold."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from functools import cache, partial
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS, DiskFull
from p2pmed.ledger.state import Readable
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.mesh.membership import member
from p2pmed.mesh.programs import PROGRAM
from p2pmed.replica.attachments.events import Fetch, FreeUpSpace
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.events import AboutFiles
from p2pmed.wire.chunks import stored_bytes
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

FETCH_S: Final = 600
"""After so long a backup is made without the rest, and names it."""


def is_colleague(state: Readable, own: bytes, device: bytes, *, has_medicine: bool) -> bool:
    """Whether a device belongs to the facility of the device ``own``.

    A county and its hospital count as one, and so does a mesh without medicine.
    """
    this, other = member(state, own), member(state, device)
    if this is None or other is None:
        return device == own
    is_county, is_other_county = (not COUNTY_ROLES.isdisjoint(e.roles) for e in (this, other))
    if is_county or is_other_county:
        return is_county and is_other_county
    if not has_medicine or this.place == other.place:
        return True
    return is_at_facility(state, this.place, other.place)


async def fetch_colleagues_files(
    node: NodePort, is_saved: Callable[[bytes], bool] = lambda file: False
) -> None:
    """Before a backup: fetch the facility's files that a connected colleague has, as space allows.

    Nothing is fetched from the county, whose line may be dear, nor what ``is_saved`` already.
    """
    if node.inner.core.is_placing or node.inner.shell.config.store:
        return
    engine, disk = node.desk.files, node.desk.disk
    is_own = cache(
        partial(is_colleague, node.final_state(), node.key, has_medicine=node.has_medicine)
    )
    near = set(filter(is_own, node.inner.core.links))
    absent = [
        (file, wish.size)
        for file, wish in (engine.wanted.pairs() if near else ())
        if file not in engine.held and is_own(wish.author)
    ]
    with suppress(TimeoutError):
        async with asyncio.timeout(FETCH_S):
            for file, size in absent:
                is_update = disk.get(Space.LOCAL, PROGRAM + file) is not None
                if not (is_update or near.isdisjoint(engine.neighbours.having(file))):
                    await _fetch(node, file, size, is_saved)


async def _fetch(node: NodePort, file: bytes, size: int, is_saved: Callable[[bytes], bool]) -> None:
    if await asyncio.to_thread(is_saved, file):
        return
    with suppress(*REQUEST_ERRORS, DiskFull):  # the backup counts what it lacks
        await node.inner.ask(lambda ask: AboutFiles(FreeUpSpace(ask, stored_bytes(size))))
        await node.inner.ask(lambda ask: AboutFiles(Fetch(ask, file, size)))
