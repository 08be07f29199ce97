"""Decode a peer's message, and dispatch it to the component that declared it.

Rule: a message that does not decode drops the channel. One from a peer without a link is ignored.
Any message of a validator shows that it is alive.

A short request beyond the peer's budget waits until the budget has paid for it, so a peer that
fetches piece after piece is slowed down and meets no timeout. Further ones, and long ones, are
ignored: their sender asks again, or asks another.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from typing import Any, Final

from p2pmed.engine import Instant
from p2pmed.errors import CorruptRow, DecodeError, InvariantError, OutOfReach
from p2pmed.gossip.admission import Budgets
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.whole_logs.filters import FilterClient
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.maintenance.scrubber import Scrubbing
from p2pmed.replica.network.messages import ConsensusFrame, table_of
from p2pmed.sentences import say
from p2pmed.wire.codec import Wire

DELAYED_MAX: Final = 8
"""Requests of one peer that wait for its budget. Each kind of transfer has one open at a time."""
DELAYED_BYTES_MAX: Final = 1_024


class Dispatcher:
    """Routes the messages of one node, and knows which of them each peer can be sent."""

    def __init__(
        self,
        basics: NodeBasics,
        components: Mapping[type[Component], Component],
        *,
        filter_client: FilterClient,
        scrubbing: Scrubbing,
    ) -> None:
        self._links, self._ledgers = basics.links, basics.ledgers
        self._filter_client, self._scrubbing = filter_client, scrubbing
        self._table = table_of(components)
        for component in components.values():
            _check_hooks(component)
        self._versions = basics.ledgers.versions
        self._handlers: dict[type[Any], Callable[[StepEffects, bytes, Any], None]] = {
            message.type: getattr(component, message.handler)
            for declaring, component in components.items()
            for message in declaring.messages
        }
        self.budgets = Budgets(self._table.price)
        """What peers may ask beside gossip, which has budgets of its own."""
        self._delayed: dict[bytes, list[tuple[Instant, Wire]]] = {}
        """By connected peer, its requests in order, each with the time when it is paid for."""

    @property
    def deadline(self) -> Instant | None:
        """The time at which the next postponed request from a peer must be handled, if any."""
        return min(queue[0][0] for queue in self._delayed.values()) if self._delayed else None

    def on_deadline(self, effects: StepEffects) -> None:
        """Handle each peer's next delayed request, if it is due."""
        for peer in [each for each, queue in self._delayed.items() if effects.due(queue[0][0])]:
            _, message = self._delayed[peer].pop(0)
            if not self._delayed[peer]:
                del self._delayed[peer]
            effects.cause = peer  # who is blamed if it fails
            self._handle(effects, peer, message)
            effects.cause = None

    def peer_down(self, peer: bytes) -> None:
        """Forget the delayed requests of a peer whose channel has closed."""
        self._delayed.pop(peer, None)

    def can_send(self, peer: bytes, message: type[Wire]) -> bool:
        """Whether the channel to ``peer`` has this type; an unknown type would close it."""
        declared = self._table.declared.get(message)
        if declared is None:
            raise InvariantError(say("no component declares the message {0}", message.__name__))
        return declared.since <= self._versions.get(peer, 1)

    def receive(self, effects: StepEffects, peer: bytes, raw: bytes) -> None:
        """Hand a message of ``peer`` to its component."""
        if peer not in self._links:
            return
        try:
            message = self._table.decode(raw)
        except DecodeError as error:
            effects.drop(peer, str(error))
            return
        declared = self._table.declared[type(message)]
        effects.is_frequent = declared.is_frequent
        is_next = peer not in self._delayed
        if not declared.price or (is_next and self.budgets.admits(peer, message, effects.now)):
            self._handle(effects, peer, message)
        elif len(raw) <= DELAYED_BYTES_MAX and len(self._delayed.get(peer, ())) < DELAYED_MAX:
            due = Instant(effects.now + self.budgets.owes_ms(peer, message, effects.now))
            self._delayed.setdefault(peer, []).append((due, message))

    def _handle(self, effects: StepEffects, peer: bytes, message: Wire) -> None:
        declared = self._table.declared[type(message)]
        if self._filter_client.passes_over(effects, peer, message):
            return
        try:
            self._dispatch(effects, peer, message)
        except OutOfReach:
            if not declared.is_retried:
                raise
        except CorruptRow as rotten:
            if not declared.is_read_only or not self._scrubbing.quarantine(effects, rotten):
                raise

    def _dispatch(self, effects: StepEffects, peer: bytes, message: Wire) -> None:
        if type(message) is not ConsensusFrame:  # the engine notices those itself
            self._ledgers.validators.lives(effects, peer, message)
        self._handlers[type(message)](effects, peer, message)


def _check_hooks(component: Component) -> None:
    """Raise ``InvariantError`` if a timer or a hook of ``component`` could never run."""
    kind = type(component)
    has_timer = "deadline" in vars(component) or kind.deadline is not None
    if has_timer and kind.on_deadline is Component.on_deadline:
        raise InvariantError(say("{0} has a deadline and no on_deadline", kind.__name__))
    for hook in (kind.on_deadline, kind.on_final, kind.peer_up, kind.peer_down):
        if inspect.iscoroutinefunction(hook):
            raise InvariantError(say("{0} must not be async", hook.__qualname__))
