"""Which files are a facility's own, and fetching those that only its other laptops hold."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS, CredentialError, DecodeError, DiskFull
from p2pmed.identity.credentials import open_credential
from p2pmed.kinds.registry import Member
from p2pmed.ledger.author_log import AuthorLogRow, entry_row_key
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import open_entry
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.mesh.membership import LogOpen, member, member_of
from p2pmed.mesh.programs import PROGRAM
from p2pmed.replica.attachments.events import Fetch, FreeUpSpace
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.events import AboutFiles
from p2pmed.wire import codec
from p2pmed.wire.chunks import stored_bytes
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

FETCH_S: Final = 600
"""After so long a backup is made without the rest, and names it."""


class Colleagues:
    """Decides from a home's stored data which devices share a facility with ``own``."""

    def __init__(
        self, disk: Disk, state: Readable, network: bytes, own: bytes, *, has_medicine: bool
    ) -> None:
        self._disk, self._state, self._network = disk, state, network
        self._own, self._has_medicine = own, has_medicine

    def has(self, device: bytes) -> bool:
        """A county and its hospital count as one facility, and so does a mesh without medicine."""
        this, other = self._member(self._own), self._member(device)
        if this is None or other is None:
            return device == self._own
        is_county, is_other_county = (not COUNTY_ROLES.isdisjoint(e.roles) for e in (this, other))
        if is_county or is_other_county:
            return is_county and is_other_county
        # A laptop that a first device invited has a place below that one's.
        outer, inner = sorted((this.place, other.place), key=len)
        if not self._has_medicine or inner == outer or inner.startswith(f"{outer}/"):
            return True
        return is_at_facility(self._state, this.place, other.place)

    def _member(self, device: bytes) -> Member | None:
        return (member(self._state, device) or self._by_own_log(device)) if device else None

    def _by_own_log(self, device: bytes) -> Member | None:
        """A device that no block names yet. Its credential was checked when its log was stored."""
        for _, raw in rows_under(self._disk, Space.LANE, device):
            with suppress(DecodeError, CredentialError):
                place = entry_row_key(codec.decode(raw, AuthorLogRow).number, 0)
                first = open_entry(self._disk.get(Space.ENTRY, place) or b"", network=self._network)
                own = codec.convert(first.envelope.body, LogOpen).chain[-1]
                return member_of(open_credential(own, network_id=self._network))
        return None


async def fetch_colleagues_files(
    node: NodePort, is_saved: Callable[[bytes], bool] = lambda file: False
) -> None:
    """Before a backup: fetch the facility's files that a connected colleague has, as space allows.

    Nothing is fetched from the county, whose line may be dear, nor what ``is_saved`` already.
    """
    if node.inner.core.is_placing or node.inner.shell.config.store:
        return
    engine, disk = node.desk.files, node.desk.disk
    state, has_medicine = node.final_state(), node.has_medicine
    is_own = cache(Colleagues(disk, state, node.network, node.key, has_medicine=has_medicine).has)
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
