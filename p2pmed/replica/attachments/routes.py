"""Which peers a file is requested from, so that a far line carries it only on demand, and once.

A village pays for its line. It keeps no copies for other places over it, and fetches their files
when somebody opens them. A computer that sees no holder asks a peer to *relay*: to fetch the file,
and pass its chunks on. Implements ``spec/attachments.md``, clauses 5.7, 5.8 and 6.7.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from enum import IntEnum
from typing import Protocol

from p2pmed.replica.attachments.neighbours import Neighbours
from p2pmed.replica.attachments.shares import Wish


class Sites(Protocol):
    """What a node knows of where devices stand."""

    def is_county(self, device: bytes) -> bool:
        """Whether a device is a county's or a hospital's."""

    def is_foreign(self, device: bytes, wish: Wish) -> bool:
        """Whether ``device`` is a village's, and this is an encrypted file of another place."""


class Need(IntEnum):
    """Why a file is fetched; of several reasons the highest counts."""

    COPY = 0
    READER = 1
    RELAY = 2


class Routes:
    """Chooses the peers to request a file from."""

    def __init__(
        self,
        me: bytes,
        neighbours: Neighbours,
        wanted: Mapping[bytes, Wish],
        is_far: Callable[[bytes], bool],
        sites: Sites,
    ) -> None:
        self._me, self._neighbours, self._wanted = me, neighbours, wanted
        self.is_far, self.sites = is_far, sites

    def choices(self, file: bytes, need: Need) -> Iterator[list[bytes]]:
        """Groups of peers, the best first; those of one group can be asked side by side."""
        holders = self._neighbours.sources(file)
        far = list(filter(self.is_far, holders))
        yield [peer for peer in holders if peer not in far]
        if need is not Need.COPY:
            yield from self._on_demand(far, need)
        elif far and not self.sites.is_foreign(self._me, self._wanted[file]):
            yield far

    def _on_demand(self, far_holders: list[bytes], need: Need) -> Iterator[list[bytes]]:
        # A relay asks no neighbour to relay, so no request goes in a circle.
        near = self._near_relays() if need is Need.READER else []
        if counties := self.far_counties():
            # Of several laptops with a line, the one with the lowest key fetches for all.
            yield from ([peer] for peer in near if peer < self._me)
        yield far_holders
        yield from ([peer] for peer in (*counties, *near))

    def _near_relays(self) -> list[bytes]:
        return [peer for peer in self._with_space() if not self.is_far(peer)]

    def far_counties(self) -> list[bytes]:
        """The county's devices that have room, at the other end of this village's line."""
        far = list(filter(self.is_far, self._with_space()))
        if not far or self.sites.is_county(self._me):
            return []
        return list(filter(self.sites.is_county, far))

    def _with_space(self) -> list[bytes]:
        return sorted(peer for peer in self._neighbours.linked() if self._neighbours[peer].room)

    def leads_to_county(self, holders: list[bytes]) -> bool:
        """Whether no county has a village's file yet, and this node is an end of their line."""
        if self.sites.is_county(self._me):
            is_end = any(map(self.is_far, holders))
        else:
            is_end = bool(self.far_counties())
        return is_end and not any(map(self.sites.is_county, holders))
