"""What leaves a leader for one follower: entries, heartbeats, or the floor.

One encoding serves every follower that stands at the same place: appends of one step are
kept by place until the step ends.

Rule: a block enters a log only where its bodies are, or when a quorum holds them. Otherwise the
loss of the leader could leave a committed block that nobody can execute. So a block that is not
spread yet travels as an ``Offer``, and waits for a follower that does not know that message.
"""

from __future__ import annotations

from itertools import takewhile

from p2pmed.consensus.raft import messages
from p2pmed.consensus.raft.log import Slot
from p2pmed.consensus.raft.messages import Append, Floor, Offer
from p2pmed.consensus.raft.progress import Pace, Progress
from p2pmed.consensus.raft.replica import Replica
from p2pmed.limits import BATCH_BYTES_MAX, BATCH_ENTRIES_MAX


class Sending:
    """A leader's voice to its followers."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self._encoded: dict[tuple[int, bool, bool], tuple[bytes, int, int]] = {}
        self._spread: dict[int, None] = {}
        """Indexes above the commit index whose bodies a quorum was seen to hold."""
        self.offered = 0
        """Index of the last entry that left as an ``Offer``."""

    def clear(self) -> None:
        """The step ends: commit and decided height may differ in the next."""
        self._encoded.clear()
        if self._spread:
            self._spread = {index: None for index in self._spread if index > self._replica.commit}

    def _is_spread(self, slot: Slot) -> bool:
        """Whether a follower may take ``slot`` without looking for its bodies."""
        r = self._replica
        if r.bodies is None or slot.block is None or slot.index <= r.commit:
            return True
        if slot.index not in self._spread and r.bodies.is_spread(slot.block):
            self._spread[slot.index] = None
        return slot.index in self._spread

    def appends(self, validator_index: int, progress: Progress) -> None:
        """Send what the follower lacks, as far as its pace allows."""
        r = self._replica
        while progress.next <= r.log.last_index and progress.may_send:
            if progress.next <= r.log.floor.index:
                self.floor(validator_index, progress)
                return
            slot = r.log.slot(progress.next)
            if r.bodies is not None and slot is not None and not self._is_spread(slot):
                if not r.bodies.takes_offers(validator_index):
                    return
                self.offered = slot.index
            raw, last_index, size = self._append(progress.next, full=True, idle=False)
            r.desk.send(validator_index, raw)
            progress.sent(last_index, size)

    def heartbeat(self, validator_index: int, progress: Progress, *, idle: bool) -> None:
        """Say that the leader lives, and find out where the follower stands."""
        r = self._replica
        if progress.pace is Pace.FLOOR or progress.next <= r.log.floor.index:
            self.floor(validator_index, progress)
            return
        raw, _, _ = self._append(progress.next, full=False, idle=idle)
        r.desk.send(validator_index, raw)

    def floor(self, seat: int, progress: Progress) -> None:
        """Say where our log begins."""
        r = self._replica
        progress.needs_floor()
        floor = r.log.floor
        r.send(
            seat,
            Floor(
                mesh=r.mesh,
                term=r.term,
                index=floor.index,
                index_term=floor.term,
                height=floor.height,
                digest=floor.digest,
                decided=r.finality.height,
            ),
        )

    def _append(self, start: int, *, full: bool, idle: bool) -> tuple[bytes, int, int]:
        key = (start, full, idle)
        known = self._encoded.get(key)
        if known is not None:
            return known
        r = self._replica
        slots = r.log.entries(start, BATCH_ENTRIES_MAX, BATCH_BYTES_MAX) if full else []
        spread = list(takewhile(self._is_spread, slots))
        kind = Offer if slots and not spread else Append
        slots = spread or slots[:1]
        prev_term = r.log.term_at(start - 1)
        assert prev_term is not None
        raw = messages.encode(
            kind(
                mesh=r.mesh,
                term=r.term,
                prev_index=start - 1,
                prev_term=prev_term,
                commit=r.commit,
                decided=r.finality.height,
                idle=idle,
                entries=tuple(slot.raw for slot in slots),
            )
        )
        self._encoded[key] = (raw, start - 1 + len(slots), len(raw))
        return self._encoded[key]
