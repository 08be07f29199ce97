"""The one shape of every protocol core: event in, effects out, one deadline.

Rules:

* A core is deterministic. Time is handed in; dice and entropy are injected; it does no I/O,
  reads no clock, and never iterates a set or relies on ``hash()`` order.
* Effects are carried out in the order returned: the order is a promise.
* ``Persist(token)`` asks that everything staged so far be durable. The driver groups such
  requests into one flush and answers with ``Persisted(token)``; a send that depends on the
  flush is returned only from that later step. ``Held`` keeps such effects meanwhile.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NewType, Protocol, TypeVar

from p2pmed.values import Value

__all__ = [
    "Deadline",
    "DeadlineReached",
    "Engine",
    "Entropy",
    "Held",
    "Instant",
    "Persist",
    "Persisted",
    "Rng",
    "earliest_deadline",
]

Instant = NewType("Instant", int)
"""Milliseconds on a monotonic clock with no meaning outside the process."""

EventT = TypeVar("EventT", contravariant=True)
EffectT = TypeVar("EffectT", covariant=True)


class Rng(Protocol):
    """Dice: for jitter and choice, never for a key, a nonce or a salt."""

    def randint(self, low: int, high: int) -> int:
        """An integer in ``low..high``, both included."""


class Entropy(Protocol):
    """Secrets: for keys, nonces and salts, never for jitter."""

    def token(self, size: int) -> bytes:
        """``size`` unpredictable bytes."""


class DeadlineReached(Value):
    """The engine's own deadline has come."""


class Persist(Value):
    """Effect: make all that was staged before this effect durable, then say ``Persisted``."""

    token: int


class Persisted(Value):
    """Event: everything staged before the ``Persist`` with this token is on the disk."""

    token: int


class Engine(Protocol[EventT, EffectT]):
    """What every core offers; know one and you know all."""

    @property
    def deadline(self) -> Instant | None:
        """When to come back even if nothing happens; ``None`` is never."""

    def step(self, event: EventT, now: Instant) -> Sequence[EffectT]:
        """Take one event; return effects, to be carried out in this order."""


class Held[HeldT]:
    """Effects that wait for a flush, by token; tokens rise and are used once."""

    def __init__(self) -> None:
        self._last = 0
        self._waiting: dict[int, tuple[HeldT, ...]] = {}

    def __len__(self) -> int:
        return len(self._waiting)

    def hold(self, effects: Sequence[HeldT]) -> int:
        """Keep ``effects``; return the token whose flush sets them free."""
        self._last += 1
        self._waiting[self._last] = tuple(effects)
        return self._last

    def release(self, token: int) -> tuple[HeldT, ...]:
        """Hand out what waited for ``token``; nothing the second time."""
        return self._waiting.pop(token, ())


class Deadline:
    """A core's deadline, worked out once after each of its steps.

    A node asks all its cores after every event, and most events are the business of one.
    """

    def __init__(self, work_out: Callable[[], Instant | None]) -> None:
        self._work_out = work_out
        self._known: Instant | None = None
        self._moved = True

    def move(self) -> None:
        """The core steps: what was known is over."""
        self._moved = True

    def get(self) -> Instant | None:
        """When to come back; ``None`` is never."""
        if self._moved:
            self._moved, self._known = False, self._work_out()
        return self._known


def earliest_deadline(*instants: Instant | None) -> Instant | None:
    """The first of several deadlines, where ``None`` is never."""
    first = None  # a loop, for it runs after every event of every part
    for instant in instants:
        if instant is not None and (first is None or instant < first):
            first = instant
    return first
