"""A step that fails ends a life of the node, not the node: the next life begins from the disk.

A handler that raises what nobody foresaw leaves its parts half changed, and no part can say which.
So nothing in memory is kept: what the step staged is taken back, what earlier steps staged is made
durable, and a new replica reads the disk, as it does after a power cut. That way is simulated with
every seed; a way of its own for "half an error" would not be. Callers whose transactions are on the
disk are answered by the last words of the old replica; all channels begin again.

======================================  =====================================================
what failed                             what follows
======================================  =====================================================
the disk, or a row of it                the node stops: nothing here can mend a store
a dropped row, which is out of reach    a new life after a pause; nobody is blamed
a peer's message, at once or later      a new life; the peer is kept out, longer each time; the
                                        same bytes are never handled again, whoever sends them
a deadline (a seed that a peer laid?)   a new life, ``UNBLAMED_MAX`` times in ``UNBLAMED_MS``
a command, or anything of our own       the node stops
the beginning of the new life           the node stops
======================================  =====================================================

Rule: what is logged names types and places in the code, never what the message or the error said.
The simulator has no second lives: there each such failure is a violation, to be mended.
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from p2pmed.engine import DeadlineReached, Instant, Persisted
from p2pmed.errors import PLACES, OutOfReach, StorageError, traceback_places
from p2pmed.replica.attachments.events import Done
from p2pmed.replica.events import (
    AboutFiles,
    Frame,
    NodeEffect,
    NodeEvent,
    Notify,
    Reply,
    SignaturesChecked,
    Submits,
)
from p2pmed.replica.replica import Replica
from p2pmed.wire.hashing import hash_bytes
from p2pmed.world import Clock

log = logging.getLogger("p2pmed.node")

UNBLAMED_MAX: Final = 3
UNBLAMED_MS: Final = 600_000
"""New lives without a peer to blame: beyond that a supervisor, or a person, has to look."""
FATAL_MAX: Final = 1_024
"""Messages that are remembered by their hash and not handled again."""
SPINNING_MS: Final = 5_000
"""A deadline that is due for so long without a pause is logged."""


class Journal(Protocol):
    """A disk that can take back what a step staged."""

    def mark(self) -> None:
        """A step begins."""

    def undo(self) -> None:
        """It failed."""

    async def commit(self) -> object:
        """Make durable what is staged."""


@dataclass(slots=True)
class Ended(Exception):
    """A step failed; nothing of it is staged any more."""

    event: NodeEvent | None
    error: Exception


class RestartableCore:
    """The core that the shell drives: the replica of today. ``renew`` makes the next one.

    ``vain(peer)`` is told of each message after which there was nothing to do.
    """

    def __init__(
        self,
        first: Replica,
        *,
        disk: Journal,
        clock: Clock,
        renew: Callable[[Replica], Replica],
        vain: Callable[[bytes], None] = lambda peer: None,
    ) -> None:
        self.replica = first
        self.number = 1
        """Answers to what an earlier life asked are for nobody."""
        self._disk = disk
        self._clock = clock
        self._renew = renew
        self._vain = vain
        self._fatal: deque[bytes] = deque(maxlen=FATAL_MAX)
        self._unblamed: deque[Instant] = deque(maxlen=UNBLAMED_MAX)
        self._due_since: Instant | None = None

    @property
    def deadline(self) -> Instant | None:
        """The replica's."""
        return self.replica.deadline

    def authenticate(self, device: bytes, chain: tuple[bytes, ...]) -> None:
        """Whether a device may have a channel. Raises ``CredentialError``."""
        self.replica.authenticate(device, chain)

    def wants(self, peer: bytes | None) -> bool:
        """Whether a channel to ``peer``, or to somebody new, is of use."""
        return self.replica.gossip.overlay.wants(peer)

    def votes_with(self, peer: bytes | None) -> bool:
        """Whether this node and ``peer`` are both validators of its ledger."""
        return self.replica.gossip.overlay.votes_with(peer)

    def step(self, event: NodeEvent, now: Instant) -> Sequence[NodeEffect]:
        """The replica's step. Raises ``Ended``."""
        if self._fatal and isinstance(event, Frame) and hash_bytes(event.message) in self._fatal:
            return ()
        self._disk.mark()
        try:
            effects = self.replica.step(event, now)
        except Exception as error:  # as in ``guard``
            raise self._ended(event, error) from error
        if not effects and isinstance(event, Frame):
            self._vain(event.peer)
        elif isinstance(event, DeadlineReached):
            self._log_overdue(now)
        return effects

    def _log_overdue(self, now: Instant) -> None:
        deadline = self.replica.deadline
        if deadline is None or deadline > now:
            self._due_since = None
        elif self._due_since is None:
            self._due_since = now
        elif now - self._due_since >= SPINNING_MS:
            self._due_since = Instant(now + 100 * SPINNING_MS)  # not again at once
            log.warning("a deadline stays due: %s", ", ".join(self.replica.due_components(now)))

    def guard(self, work: Callable[[Replica], Sequence[NodeEffect]]) -> Sequence[NodeEffect]:
        """Let the replica do ``work``, all or nothing. Raises ``Ended``."""
        self._disk.mark()
        try:
            return work(self.replica)
        except Exception as error:  # whatever it was: ``begin_anew`` decides who pays for it
            raise self._ended(None, error) from error

    def _ended(self, event: NodeEvent | None, error: Exception) -> Ended:
        if isinstance(error, OutOfReach) or not isinstance(error, StorageError):
            self._disk.undo()
        return Ended(event, error)

    async def begin_anew(self, ended: Ended) -> tuple[bytes | None, list[NodeEffect]]:
        """The next life: whose fault it was, and the last words of the old one.

        Raises what ended the old life, if the node has to stop over it.
        """
        former, now = self.replica, self._clock.now()
        blamed = None if isinstance(ended.error, OutOfReach) else former.turn.cause
        if not self._may_go_on(ended, blamed, now):
            raise ended.error
        log.error(
            "a step failed and the node begins again: %s at %s, after %s from %s",
            type(ended.error).__name__,
            traceback_places(ended.error, 9 if isinstance(ended.error, OutOfReach) else PLACES),
            type(ended.event).__name__,
            f"{blamed.hex()[:12]}, whose channels are refused for a while" if blamed else "nobody",
        )
        if isinstance(ended.event, Frame) and ended.event.peer == blamed:
            self._fatal.append(hash_bytes(ended.event.message))
        await self._disk.commit()
        words = self._final_effects(former, now)
        self.replica = self._renew(former)
        self.replica.flushes.last = former.flushes.last  # some may still be reported
        self.replica.trust.faults = former.trust.faults
        if blamed is not None:
            self.replica.trust.faults.found(blamed, now)
        self.number += 1
        return blamed, words

    def _may_go_on(self, ended: Ended, blamed: bytes | None, now: Instant) -> bool:
        if isinstance(ended.error, StorageError):
            return isinstance(ended.error, OutOfReach)
        if blamed is not None:
            return True
        if not isinstance(ended.event, DeadlineReached):
            return False
        is_often = len(self._unblamed) == UNBLAMED_MAX and now - self._unblamed[0] < UNBLAMED_MS
        self._unblamed.append(now)
        return not is_often

    def _final_effects(self, former: Replica, now: Instant) -> list[NodeEffect]:
        """What the old replica says of what just became durable; nothing that it does counts."""
        self._disk.mark()
        try:
            said = former.step(Persisted(former.flushes.last), now)
        except Exception as error:  # half changed, it may fail again; callers are told otherwise
            log.warning("no last words: %s at %s", type(error).__name__, traceback_places(error))
            said = []
        self._disk.undo()
        return [effect for effect in said if isinstance(effect, Reply | Notify)]


def is_answer(event: NodeEvent) -> bool:
    """Whether it answers what one life asked, and says nothing to the next."""
    return isinstance(event, SignaturesChecked) or (
        isinstance(event, AboutFiles) and isinstance(event.event, Done)
    )


def requests(waiting: Sequence[NodeEvent]) -> set[int]:
    """The callers' requests among events that wait."""
    requested = [event.event if isinstance(event, AboutFiles) else event for event in waiting]
    requested += [each for event in waiting if isinstance(event, Submits) for each in event.each]
    return {event.request for event in requested if hasattr(event, "request")}
