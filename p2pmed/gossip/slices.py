"""Entries that came in part: kept when their channel is cut, so that the rest is enough.

An entry of 96 KB takes half a minute at 30 kbit/s; over a line that is cut more often it would
begin endlessly. What is here of it outlives the channel, and anybody may give the rest.

Rule: nothing of it is believed before it is whole and checked like any entry. If two peers gave
parts, neither is blamed for the whole.
"""

from __future__ import annotations

from typing import Final

from p2pmed.gossip.messages import Slice
from p2pmed.ledger.transaction import LogKey
from p2pmed.values import MutableStruct

SLICED_MAX: Final = 16
"""Entries kept in part: 1.5 MB at most. The one untouched for longest makes room."""


class _Begun(MutableStruct):
    size: int
    source: bytes | None
    """Who gave it; ``None`` if several did."""
    data: bytearray


class Slices:
    """By place in a log, what is here of its entry."""

    def __init__(self) -> None:
        self._begun: dict[tuple[LogKey, int], _Begun] = {}

    def __len__(self) -> int:
        return len(self._begun)

    def here(self, log_key: LogKey, seq: int) -> int:
        """How many bytes of an entry are here; 0 if none or all are."""
        begun = self._begun.get((log_key, seq))
        return len(begun.data) if begun else 0

    def add(self, peer: bytes, message: Slice) -> tuple[bytes | None, bytes] | None:
        """Take a slice; the whole entry and who alone gave it, if this was the last.

        A slice that does not continue what is here replaces it if it is a first one, and ends it
        otherwise.
        """
        place = (message.log_key, message.seq)
        begun = self._begun.pop(place, None)
        if message.offset == 0:
            begun = _Begun(message.size, peer, bytearray())
        elif begun is None or (begun.size, len(begun.data)) != (message.size, message.offset):
            return None
        if begun.source != peer:
            begun.source = None
        begun.data += message.data
        if len(begun.data) >= begun.size:
            return begun.source, bytes(begun.data[: begun.size])
        if len(self._begun) >= SLICED_MAX:
            del self._begun[next(iter(self._begun))]
        self._begun[place] = begun
        return None

    def drop(self, log_key: LogKey, next_seq: int) -> None:
        """A log grew: what was begun below its end is here by another way."""
        for place in [p for p in self._begun if p[0] == log_key and p[1] < next_seq]:
            del self._begun[place]
