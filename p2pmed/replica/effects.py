"""One step of a node: where its parts put their effects, and what waits for the flush.

Everything staged during a turn is made durable by one ``Persist`` at its end; what depends on
that is put in ``when_durable`` and runs in the turn that the matching ``Persisted`` begins, on
account of the same peer.
What only ``with_next_commit`` waits for asks for no commit, unless none comes in time.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from p2pmed.engine import Instant, Persist
from p2pmed.gossip.events import Grew
from p2pmed.ledger.transaction import LogKey
from p2pmed.replica.events import DropLink, NodeEffect, Notice, Notify, SendFrame
from p2pmed.wire import cbor, codec

COMMIT_WAIT_MS: Final = 25
"""Entries wait so long for the commit of the vote on them: a slow leader needs it to check and
execute them, and it is an eighth of the time in which a BFT view expects a message and a flush."""


class StepEffects:
    """Collects the effects of one step, in order."""

    def __init__(
        self, now: Instant, can_send: Callable[[bytes, type[Any]], bool] = lambda peer, kind: True
    ) -> None:
        self.now = now
        self.can_send = can_send
        """Whether the channel to a peer has a type of message."""
        self.effects: list[NodeEffect] = []
        self.after: list[Callable[[StepEffects], None]] = []
        self.cause: bytes | None = None
        """The peer whose message, or whose channel, this step is about."""
        self.staged = False
        self.work = False
        """Something changed that consensus may act on."""
        self.is_frequent = False
        """Whether its event is of those that come with every transaction."""
        self.grown: list[Grew] = []
        """What is durable since the last turn, for gossip to tell at the end of this one."""
        self.parts: set[tuple[LogKey, int]] = set()
        """Which entries of ``grown`` are parts of long records."""
        self._encoded: dict[int, tuple[Any, bytes]] = {}
        """Messages by identity with their bytes: one that goes to all is spelled once."""

    def due(self, deadline: Instant | None) -> bool:
        """Whether a deadline has come."""
        return deadline is not None and deadline <= self.now

    def send(self, peer: bytes, message: Any, *, control: bool, idle: bool = False) -> None:
        """Queue a typed message; an ``idle`` one waits until nothing else is to be sent.

        Nothing is sent to a peer that is too old for it: who needs an answer asks ``can_send``.
        """
        if not self.can_send(peer, type(message)):
            return
        known = self._encoded.get(id(message))
        if known is None:
            known = message, cbor.encode_trusted(codec.plain(message))
            self._encoded[id(message)] = known
        self.effects.append(SendFrame(peer, known[1], control, idle))

    def drop(self, peer: bytes, reason: str) -> None:
        """Close a channel on the peer's fault."""
        self.effects.append(DropLink(peer, reason))

    def notify(self, notice: Notice) -> None:
        """Tell the embedding application."""
        self.effects.append(Notify(notice))

    def when_durable(self, then: Callable[[StepEffects], None]) -> None:
        """Run ``then`` once everything staged so far in this turn is on the disk."""
        self.staged = True
        self.after.append(then)

    def with_next_commit(self, then: Callable[[StepEffects], None]) -> None:
        """As ``when_durable``, but the commit may wait ``COMMIT_WAIT_MS`` for more to write."""
        self.after.append(then)


class Flushes:
    """What waits for the disk, by token; tokens rise, and a flush covers all that came first.

    So a driver tells only the last token of a commit, and what shares it shares a turn.
    """

    def __init__(self) -> None:
        self.last = 0
        """The token asked for last."""
        self.deadline: Instant | None = None
        """When to ask for the commit that was put off."""
        self._after: dict[int, tuple[bytes | None, list[Callable[[StepEffects], None]]]] = {}
        """What is done then, and whose message it began with."""

    def __len__(self) -> int:
        return len(self._after)

    def ask(self, effects: StepEffects) -> None:
        """Ask for one flush of all that ``effects`` staged, if it did."""
        urgent = effects.staged or (self.deadline is not None and self.deadline <= effects.now)
        if not urgent and not effects.after:
            return
        self.last += 1
        self._after[self.last] = effects.cause, effects.after
        if urgent:
            self.deadline = None
            effects.effects.append(Persist(self.last))
        elif self.deadline is None:
            self.deadline = Instant(effects.now + COMMIT_WAIT_MS)

    def done(self, effects: StepEffects, token: int) -> None:
        """Do what waited for this flush and for any before it."""
        while self._after and (first := next(iter(self._after))) <= token:
            effects.cause, after = self._after.pop(first)
            for then in after:
                then(effects)
