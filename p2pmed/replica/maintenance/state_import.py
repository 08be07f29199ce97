"""Import a ledger's snapshot from a file: gather its parts, verify it, and install it.

States: none; *gathering*, from the first part of a state that is of use here until the last of its
orderings; then ``snapshots.py`` puts it in place. While it is gathered, blocks of the home ledger
are carried and not executed, as while a state comes from peers, of whom none is asked meanwhile.

A state is of use if it is that of the home ledger, or of one that follows it, and higher than what
is executed here. Who has executed something, and lacks few blocks, executes them if it can, and
takes a state only if it is *needed*: the file did not bring what these blocks order.

What is synced: each batch of parts and orderings before the next one is read (``app/drives/``).
So a power cut, or a kill, costs what is read again and not what is kept.

Failure table: a part that does not go on where the last one ended is passed over, and the file is
read again; one that cannot be, or a sum that is not the certified one, ends the attempt with the
reason; a file that ends early, or whose reader is gone for ``SILENT_MS``, leaves the node to its
blocks, and its parts on the disk for another try.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant
from p2pmed.errors import (
    REQUEST_ERRORS,
    CredentialError,
    DecodeError,
    LocalProtocolError,
    P2pmedError,
)
from p2pmed.ledger.parts import PartRef
from p2pmed.replica import events
from p2pmed.replica.component import Component
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.ordering.ledgers import Ledgers
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.replica.transfer.bundle import StateFrame
from p2pmed.replica.transfer.state_parts import Forked, Gathering, Line
from p2pmed.sentences import say
from p2pmed.wire.hashing import hash_bytes

if TYPE_CHECKING:
    from p2pmed.replica.maintenance.snapshots import Snapshots

SILENT_MS: Final = 60_000


class StateImport(Component):
    """Imports one file at a time."""

    def __init__(self, ledgers: Ledgers, snapshots: Snapshots) -> None:
        self.gathered: Gathering | None = None
        self.deadline: Instant | None = None
        """When a reader that is silent is taken for gone."""
        self.height = 0
        """Of the last state from a file that was put in place."""
        self._left_out = (b"", 0)
        """Ledger and height of a state that was not taken, for blocks may do."""
        self._snapshots = snapshots
        self._chains = ledgers.chains
        self._ledgers = ledgers

    @property
    def is_needed(self) -> bool:
        """Whether a state was left out, and blocks did not lead to it."""
        home, (ledger, height) = self._ledgers.home, self._left_out
        if home is None or not height:
            return False
        return home.ledger != ledger or home.chain.height < height

    def touch(self, effects: StepEffects) -> None:
        """Something else of the file came."""
        if self.gathered is not None:
            self.deadline = Instant(effects.now + SILENT_MS)

    def on_deadline(self, effects: StepEffects) -> None:
        """Whoever read the file is gone."""
        if effects.due(self.deadline):
            self._leave(effects)

    def take(self, effects: StepEffects, command: events.ImportState) -> None:
        """Parts and orderings, or the word that no more come.

        Answered with how many of them have to come again, after others of the same file.
        """
        waiting = 0
        error: P2pmedError | None = None
        try:
            for frame in command.frames:
                if isinstance(frame, StateFrame):
                    waiting += not self._take_part(effects, frame, needed=command.needed)
                elif self.gathered is not None:
                    waiting += not self.gathered.lay(frame.ledger, frame.orders)
            self._prove(effects)
        except Forked:
            error = LocalProtocolError("a log that is here is not the one that the ledger ordered")
        except (*REQUEST_ERRORS, DecodeError, CredentialError) as fault:
            error = fault
        if error is not None or not command.frames:
            self._leave(effects)
        self.touch(effects)
        self._reply(effects, command.request, waiting, error)

    @staticmethod
    def _reply(effects: StepEffects, request: int, count: int, error: P2pmedError | None) -> None:
        reply = events.Reply(request, count=count, error=error)
        effects.when_durable(lambda later: later.effects.append(reply))

    def _take_part(self, effects: StepEffects, frame: StateFrame, *, needed: bool) -> bool:
        """Whether the part goes on where the last one ended, or is not wanted at all."""
        if not frame.start:
            self._begin(effects, frame, needed=needed)
        state = self.gathered
        if state is None or state.ledger != frame.ledger or state.following is None:
            return True
        if (state.height, state.following) != (frame.height, frame.start):
            return False
        part = PartRef(start=frame.start, hash=hash_bytes(frame.part))
        state.tell((part,), frame.following)
        state.keep(part.hash, frame.part)
        return True

    def _begin(self, effects: StepEffects, frame: StateFrame, *, needed: bool) -> None:
        """Gather the state whose first part this is, if it is of use."""
        home = self._ledgers.home
        if self.gathered is None and home is not None and not home.halted:
            line = self._line(home, frame)
            if line and (needed or self._is_far(home, line, frame.height)):
                self.gathered = self._snapshots.gather(effects, home, line)
                self._left_out = b"", 0
            elif line:
                self._left_out = frame.ledger, frame.height
        if self.gathered is not None and self.gathered.ledger == frame.ledger:
            self.gathered.begin(frame.height)

    def _line(self, home: LocalLedger, frame: StateFrame) -> Line:
        """From the home to the ledger of the state; empty if it is of no use here."""
        founding = self._chains.founding(frame.ledger)
        if founding is None:
            return ()
        line = [(frame.ledger, 0)]
        elders = self._ledgers.succession.elders(founding)
        while line[-1][0] != home.ledger and (predecessor := next(elders, None)) is not None:
            line.append(predecessor)
        ledger, end = line[-1]
        top = frame.height - 1 if ledger == frame.ledger else end
        return line[::-1] if ledger == home.ledger and home.chain.height <= top else ()

    def _is_far(self, home: LocalLedger, line: Line, height: int) -> bool:
        behind = height + sum(end for _, end in line) - home.chain.height
        return home.chain.height == 0 or behind >= self._snapshots.blocks_behind

    def _prove(self, effects: StepEffects) -> None:
        """Put the state in place if all of it is here. Raises ``CredentialError``."""
        state, home = self.gathered, self._ledgers.home
        total = state.proven() if state is not None else None
        if state is None or total is None or home is None:
            return
        if state.ledger not in dict(self._ledgers.succession.line(home)):
            raise LocalProtocolError(
                "the state is that of a ledger which follows this node's own",
                hint=say("`p2pmed mesh follow {0}`, and import again", state.ledger.hex()[:12]),
            )
        self.gathered = self.deadline = None
        self.height = state.height
        self._snapshots.put(effects, state, total)

    def _leave(self, effects: StepEffects) -> None:
        """Go on with blocks, as far as what they order is here."""
        if self.gathered is not None:
            self.gathered.forget()
            self.gathered = None
            self._snapshots.resume(effects)
        self.deadline = None
