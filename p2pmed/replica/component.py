"""What a component of the node declares: its messages, its timer and its interest in peers.

Rule: the replica knows a component only by this class and by its row in ``components.py``.
``docs/develop/messages.md`` shows how to add one.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, ClassVar

from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.engine import Instant
    from p2pmed.replica.effects import StepEffects
    from p2pmed.replica.events import BlockFinalized, LinkUp


class MessageType(Value):
    """One type of message between nodes, and the terms on which it is received."""

    type: type[Any]
    handler: str = "receive"
    """The name of the component's method that takes ``(turn, peer, message)``."""
    price: int = -1
    """Required: units of the sender's budget (``gossip/admission.py``), taken before it is read.

    Eighty bytes can ask for ten milliseconds of work. Answers are free, since they count only where
    something was asked; so are votes and gossip, which their engines limit.
    """
    since: int = 1
    """The first channel version that has it. A peer with an older one is never sent it.

    A new message must name a version that no release speaks.
    """
    is_frequent: bool = False
    """Whether it comes with every transaction, and so takes the short path."""
    is_retried: bool = False
    """Whether the sender asks again, so that it can be ignored while the archive is unreachable."""
    is_read_only: bool = False
    """Whether its handler only reads, so that a corrupt row can be quarantined halfway through."""


class Component:
    """One job of a node. A subclass overrides what concerns it."""

    messages: ClassVar[tuple[MessageType, ...]] = ()
    """What it receives."""
    is_frequent: ClassVar[bool] = False
    """Whether its deadline moves with every transaction, and so is read after every event."""

    if TYPE_CHECKING:  # a subclass may have a property or a plain attribute

        @property
        def deadline(self) -> Instant | None:
            """When ``on_deadline`` has work; ``None`` for never."""

    else:
        deadline = None

    def on_deadline(self, effects: StepEffects) -> None:
        """Do what is due. Called at every component's deadline, so ask ``effects.due`` first."""

    def on_final(self, effects: StepEffects, final: BlockFinalized) -> None:
        """Hook called after a block of this node's ledger is committed and written to disk."""

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """A channel to a peer has opened."""

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """The channel to a peer has closed."""


def overriding(components: Iterable[Component], hook: str) -> tuple[Component, ...]:
    """Select the node components that implement an optional callback, such as ``on_final``."""
    empty = getattr(Component, hook)
    return tuple(each for each in components if getattr(type(each), hook) is not empty)
