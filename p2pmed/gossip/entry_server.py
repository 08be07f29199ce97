"""Answers to those who lack entries: part by part, from the disk, oldest first.

``Want`` opens an answer and gets its first part; each ``More`` gets the next. So whoever asks
decides how much is on its way: on a thin line a few parts of one entry or two, and a cut costs
one of them. What is remembered is where the last answer to each peer ended, and nothing else.

Rule: one question, one message back. An entry longer than what was asked for comes in slices, or
it would never get through a line that is cut before it ends.
"""

from __future__ import annotations

from typing import Final

from p2pmed.errors import OutOfReach
from p2pmed.gossip.events import LogStore
from p2pmed.gossip.messages import Entries, LogRange, More, Part, Resume, Slice, Want
from p2pmed.limits import BATCH_BYTES_MAX, BATCH_ENTRIES_MAX
from p2pmed.values import MutableStruct

SLICED_BYTES_MIN: Final = 4 * 1024
"""Shorter entries travel whole: a second at 30 kbit/s."""

Answer = Entries | Part | Slice


class _Place(MutableStruct):
    """Where the answer to a peer's last question goes on."""

    request: int
    ranges: tuple[LogRange, ...]
    seq: int
    """The next in range ``at``."""
    offset: int
    """Bytes of that entry that the peer has."""
    at: int = 0
    part: int = 0


class Serving:
    """The answers of one node."""

    def __init__(self, store: LogStore) -> None:
        self._store = store
        self._places: dict[bytes, _Place] = {}

    def forget(self, peer: bytes) -> None:
        """The channel is gone, or an answer in it: what follows would not connect."""
        self._places.pop(peer, None)

    def answer(self, peer: bytes, message: Want | Resume | More) -> Answer:
        """The first part of an answer, with which an earlier one to this peer ends, or the next.

        The next is empty if that answer was forgotten.
        """
        if isinstance(message, More):
            place = self._places.get(peer)
            if place is None or (place.request, place.part) != (message.request, message.part):
                return Part(message.request, message.part, (), ())
        else:
            offset = message.offset if isinstance(message, Resume) else 0
            place = _Place(message.request, message.ranges, message.ranges[0].start, offset)
            self._places[peer] = place
        return self._next(place, min(message.bytes_max, BATCH_BYTES_MAX))

    def _next(self, place: _Place, space: int) -> Answer:
        counts: list[int] = []
        entries: list[bytes] = []
        at, seq = place.at, place.seq
        while True:
            found = self._read(place.ranges[at], seq, BATCH_ENTRIES_MAX - len(entries), space)
            if found and (place.offset or len(found[0]) > max(space, SLICED_BYTES_MIN)):
                if not entries:
                    place.at, place.seq = at, seq
                    return self._slice(place, found[0], space)
                break
            if entries and found and len(found[0]) > space:
                break
            counts.append(len(found))
            entries += found
            space -= sum(map(len, found))
            place.at, place.seq = at, seq + len(found)
            at += 1
            is_full = space <= 0 or len(entries) == BATCH_ENTRIES_MAX
            if is_full or at == len(place.ranges) or self._has_next(place):
                break
            seq = place.ranges[at].start
        place.part += 1
        if place.part == 1:
            return Entries(place.request, tuple(counts), tuple(entries))
        return Part(place.request, place.part - 1, tuple(counts), tuple(entries))

    def _read(self, each: LogRange, seq: int, places: int, space: int) -> list[bytes]:
        end = min(each.end, seq + places, self._store.next_seq(each.log_key))
        try:
            return self._store.read(each.log_key, seq, end, bytes_max=space) if seq < end else []
        except OutOfReach:  # it is asked for again, and holds up no other log
            return []

    def _has_next(self, place: _Place) -> bool:
        """Whether the range that was read last goes on here."""
        each = place.ranges[place.at]
        return place.seq < min(each.end, self._store.next_seq(each.log_key))

    def _slice(self, place: _Place, raw: bytes, space: int) -> Slice:
        each = place.ranges[place.at]
        offset = place.offset if place.offset < len(raw) else 0
        data = raw[offset : offset + space]
        answer = Slice(
            request=place.request,
            part=place.part,
            author=each.author,
            incarnation=each.incarnation,
            seq=place.seq,
            size=len(raw),
            offset=offset,
            data=data,
        )
        place.part += 1
        place.offset = offset + len(data)
        if place.offset == len(raw):
            place.seq, place.offset = place.seq + 1, 0
        return answer
