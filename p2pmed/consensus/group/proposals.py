"""Undecided proposals: this member's own, cut into batches, and the batches of its peers.

* A proposal leaves at once if none of this member's is undecided. Otherwise it waits until those
  are decided, or until it fills a batch (as in Nagle's algorithm).
* A batch crosses each link once: it is not sent if this member put it into a block, and is not
  put into this member's block once it was sent to all. Only a stalled batch is sent again.
* Under BFT a batch is signed, or a faulty leader could move another member's cursor.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from p2pmed.consensus.group.execution import BatchExecution, next_number
from p2pmed.consensus.group.formats import (
    COMMANDS_MAX,
    IDENTITY_ROW,
    CommandBatch,
    GroupRoster,
    LogPosition,
    MemberIdentity,
    encode,
)
from p2pmed.consensus.group.identity import MemberSigner, run_after
from p2pmed.consensus.group.lines import LONG_BYTES
from p2pmed.consensus.group.output import ReadyBuffer
from p2pmed.consensus.group.rosters import RosterChain
from p2pmed.errors import InvalidTransaction
from p2pmed.values import replace
from p2pmed.wire import cose
from p2pmed.wire.hashing import labelled_digest

BATCH_BYTES_MAX: Final = 62 * 1024
BLOCK_BYTES_MAX: Final = 128 * 1024
BATCHES_IN_FLIGHT: Final = 8
BATCHES_KEPT: Final = 4 * BATCHES_IN_FLIGHT
"""Batches kept for each peer; more than it has in flight, since this member's log may lag."""
REPEAT_TICKS_MAX: Final = 4

_COMMAND_OVERHEAD: Final = 3
_BATCH_OVERHEAD: Final = 160
_MEMBER_BYTES: Final = 44


def _size(batch: CommandBatch) -> int:
    """An upper bound on the size of an encoded batch, in bytes."""
    members = 0 if batch.motion is None else len(batch.motion.pairs)
    commands = sum(map(len, batch.commands)) + _COMMAND_OVERHEAD * len(batch.commands)
    return _BATCH_OVERHEAD + commands + _MEMBER_BYTES * members


class ProposalPool:
    """The pool of proposed command batches that wait to be included in a block."""

    def __init__(
        self,
        identity: MemberIdentity,
        signer: MemberSigner,
        rosters: RosterChain,
        out: ReadyBuffer,
        is_thin: Callable[[int], bool],
    ) -> None:
        self._is_thin = is_thin
        self._identity, self._signer, self._rosters, self._out = identity, signer, rosters, out
        self._queue: deque[bytes | GroupRoster] = deque()
        """This member's proposals that are in no batch yet."""
        self._queued_bytes = 0
        self.undecided = 0
        """The number of this member's proposals in the queue or in batches."""
        self._own: dict[int, CommandBatch] = {}
        self._batches = {identity.key: self._own}
        """Pending batches by author and number, of each author's latest run only."""
        self._numbered = 0
        self._sent = 0
        """This member's batches below this number were sent, or put into a block here."""
        self._spread: set[int] = set()
        """This member's batches that every peer was sent, and will put into its next block."""
        self._receivers: tuple[int, ...] = ()
        self._stalled_ticks = 0
        out.store[IDENTITY_ROW] = encode(identity)

    def add(self, proposal: bytes | GroupRoster) -> bool:
        """Queue a proposal, and return whether a new batch was formed.

        Raises ``InvalidTransaction`` if too many proposals are undecided.
        """
        if self.undecided >= COMMANDS_MAX:
            raise InvalidTransaction(f"{COMMANDS_MAX} proposals are undecided", code="busy")
        self.undecided += 1
        self._queue.append(proposal)
        if isinstance(proposal, bytes):
            self._queued_bytes += len(proposal) + _COMMAND_OVERHEAD
        return self._cut()

    def _cut(self) -> bool:
        before = self._numbered
        while self._queue and (
            not self._own
            or (self._queued_bytes >= BATCH_BYTES_MAX and len(self._own) < BATCHES_IN_FLIGHT)
        ):
            commands, motion, space = list[bytes](), None, BATCH_BYTES_MAX
            while self._queue and isinstance(command := self._queue[0], bytes):
                if (size := len(command) + _COMMAND_OVERHEAD) > space:
                    break
                space -= size
                commands.append(command)
                self._queue.popleft()
            if self._queue and isinstance(first := self._queue[0], GroupRoster):
                motion = first
                self._queue.popleft()
            self._queued_bytes -= BATCH_BYTES_MAX - space
            self._number(tuple(commands), motion)
        return self._numbered > before

    def _number(self, commands: tuple[bytes, ...], motion: GroupRoster | None) -> None:
        key, run = self._identity.key, self._identity.run
        batch = CommandBatch(key, run, self._numbered, commands, motion, b"")
        if self._rosters.is_bft:
            batch = replace(batch, signature=self._signer.sign(self._statement(batch)))
        self._own[batch.number] = batch
        self._numbered += 1

    def _statement(self, batch: CommandBatch) -> bytes:
        unsigned = replace(batch, signature=b"")
        return labelled_digest("consensus batch", self._rosters.group + encode(unsigned))

    def is_authentic(self, batch: CommandBatch) -> bool:
        """Whether a batch really comes from the author that it names."""
        return (
            not self._rosters.is_bft
            or self._batches.get(batch.author, {}).get(batch.number) == batch
            or (
                len(batch.signature) == 64
                and cose.verify(batch.author, batch.signature, self._statement(batch))
            )
        )

    def receive(self, batch: CommandBatch, position: LogPosition) -> bool:
        """Store a peer's batch if it can soon enter a block, and return whether it was stored."""
        first = next_number(position.cursors.get(batch.author), batch.run)
        kept = self._batches.setdefault(batch.author, {})
        run = next((each.run for each in kept.values()), batch.run)
        if (
            first is None
            or kept is self._own
            or not first <= batch.number < first + BATCHES_KEPT
            or batch.run < run
            or (batch.run == run and batch.number in kept)
            or _size(batch) > BLOCK_BYTES_MAX // 2
            or not self.is_authentic(batch)
        ):
            return False
        if batch.run > run:
            kept.clear()
        kept[batch.number] = batch
        return True

    def decided(self, position: LogPosition) -> None:
        """Drop committed or obsolete batches, and form new ones from the queued proposals."""
        cursor = position.cursors.get(self._identity.key)
        if cursor is not None and cursor[0] > self._identity.run:
            self._begin_run_after(cursor[0])
        for author, kept in list(self._batches.items()):
            if kept is not self._own and author not in self._rosters.members.values():
                del self._batches[author]
            for number, batch in list(kept.items()):
                first = next_number(position.cursors.get(author), batch.run)
                if first is None or number < first:
                    del kept[number]
                    if kept is self._own:
                        self.undecided -= len(batch.commands) + (batch.motion is not None)
                        self._spread.discard(number)
                        self._stalled_ticks = 0
        self._cut()

    def _begin_run_after(self, run: int) -> None:
        """Renumber this member's batches, when the log has a later run than the stored rows."""
        self._identity = replace(self._identity, run=run_after(run, self._identity.run))
        self._out.store[IDENTITY_ROW] = encode(self._identity)
        batches, self._numbered = list(self._own.values()), 0
        self._own.clear()
        self.send_again()
        for batch in batches:
            self._number(batch.commands, batch.motion)

    def next_batches(
        self, cursors: dict[bytes, tuple[int, int]], epoch: int
    ) -> Iterator[CommandBatch]:
        """Yield each member's waiting batch that is next in that member's sequence."""
        for author in (each.node for each in self._rosters.epochs[epoch].validators):
            for any_batch in (kept := self._batches.get(author, {})).values():
                number = next_number(cursors.get(author), any_batch.run)
                if number in kept:
                    yield kept[number]
                break

    def fill(self, execution: BatchExecution, parent: LogPosition) -> None:
        """Fill a new block with waiting batches, taking one from each author in turn."""
        space, count = self._block_capacity(), -1
        while count < len(execution.batches):
            count = len(execution.batches)
            batches = deque(self.next_batches(execution.cursors, parent.epoch))
            batches.rotate(parent.height)
            for batch in batches:
                is_own = batch.author == self._identity.key
                if (is_own and batch.number in self._spread) or (size := _size(batch)) > space:
                    continue
                if execution.apply(batch):
                    space -= size
                    if is_own and batch.number == self._sent:
                        self._sent += 1

    def _block_capacity(self) -> int:
        """A voter behind a thin line gets blocks of one full batch."""
        is_thin = self._rosters.is_bft and any(map(self._is_thin, self._rosters.members))
        return BLOCK_BYTES_MAX // 2 if is_thin else BLOCK_BYTES_MAX

    def _takers(self, receivers: tuple[int, ...], batch: CommandBatch) -> Sequence[int]:
        """Who gets a batch: a long one is not repeated over a thin line, which blocks need."""
        if not self._rosters.is_bft or self._stalled_ticks < 2 or _size(batch) <= LONG_BYTES:
            return receivers
        return [each for each in receivers if not self._is_thin(each)]

    def send(self, receivers: tuple[int, ...]) -> None:
        """Send this member's proposed commands to the ``receivers`` that have not got them yet."""
        if receivers != self._receivers:
            self._receivers = receivers
            if not self._rosters.is_bft:
                self.send_again()
        if receivers:
            for number, batch in self._own.items():
                if number >= self._sent:
                    self._out.offer(self._takers(receivers, batch), encode(batch))
                    if self._rosters.is_bft and self._stalled_ticks < 2:
                        self._spread.add(number)
            self._sent = self._numbered

    def send_again(self) -> None:
        """Mark all of this member's batches as unsent."""
        self._sent = next(iter(self._own), self._numbered)
        self._spread.clear()

    def tick(self) -> None:
        """Resend this member's batches if none was decided for an interval; then back off."""
        self._stalled_ticks = ticks = self._stalled_ticks + 1 if self._own else 0
        if ticks == 2 or (ticks and ticks % REPEAT_TICKS_MAX == 0):
            self.send_again()
