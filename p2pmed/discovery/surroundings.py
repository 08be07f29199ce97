"""What the machine is attached to, looked at often and followed calmly.

A clinic's laptop is carried from Wi-Fi to cable, closed and opened, and its router reboots. The
shell looks each second; this core says what that means:

* two equal looks make a change: an address that flickers is not followed (damping);
* links that are gone take their channels with them, at once and not after 15 s of silence (but
  for one that came and went between two looks);
* a look that comes far too late, or a machine that says it slept, means that everybody else has
  moved on: all is tried again at once.

Rule: the order of interfaces and addresses is nobody's promise, so they are compared sorted.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, TypeAlias

from p2pmed.engine import Instant
from p2pmed.values import Value

LOOK_MS: Final = 1_000
LOOK_AGAIN_MS: Final = 300
"""After a look that differs: is it still so?"""
ASLEEP_MS: Final = 5_000
"""A look this much too late: the process was stopped, or the machine asleep."""


class Interface(Value, order=True):
    """One interface with a link, and the addresses on it that a neighbour could dial."""

    name: str
    index: int
    ipv4: tuple[tuple[str, int], ...] = ()
    """Address and length of the network's prefix."""
    ipv6: tuple[str, ...] = ()
    """Link-local addresses, without their scope."""
    networks6: tuple[str, ...] = ()
    """The networks of its other IPv6 addresses, such as ``2001:db8::/64``."""
    is_line: bool = False
    """Whether it is point-to-point, as a VPN's or a modem's is."""
    is_inner_bridge: bool = False
    """Whether it is a bridge without a network card, as containers and virtual machines have."""

    @property
    def addresses(self) -> tuple[str, ...]:
        """All of them, IPv4 first; IPv6 with its scope."""
        return (*(ip for ip, _ in self.ipv4), *(f"{ip}%{self.name}" for ip in self.ipv6))


class Looked(Value):
    """The interfaces that are there now, and for how long this machine ever slept."""

    interfaces: tuple[Interface, ...]
    slept_ms: int


class Moved(Value):
    """The interfaces are these from now on; ``lost`` are addresses that are no longer ours."""

    interfaces: tuple[Interface, ...]
    lost: tuple[str, ...]


class Woke(Value):
    """For ``away_ms`` this node did nothing at all."""

    away_ms: int


class Passed(Value):
    """These addresses were there for a moment only, and whoever came over them is cut off."""

    lost: tuple[str, ...]


SurroundingsEffect: TypeAlias = Moved | Passed | Woke


class Surroundings:
    """The core; one per node. The first look is a change if anything is there."""

    def __init__(self, now: Instant) -> None:
        self.interfaces: tuple[Interface, ...] = ()
        self._candidate: tuple[Interface, ...] | None = None
        self._seen: tuple[str, ...] = ()
        """Addresses at the last look."""
        self._slept_ms: int | None = None
        self._next_at = now

    @property
    def deadline(self) -> Instant:
        """When to look next."""
        return self._next_at

    def step(self, event: Looked, now: Instant) -> Sequence[SurroundingsEffect]:
        """Take one look; return what it means, in this order."""
        effects: list[SurroundingsEffect] = []
        first = self._slept_ms is None
        slept_ms = event.slept_ms - (event.slept_ms if self._slept_ms is None else self._slept_ms)
        away_ms = max(0, now - self._next_at) + slept_ms
        self._slept_ms = event.slept_ms
        if away_ms >= ASLEEP_MS and not first:
            effects.append(Woke(away_ms))
        found = tuple(sorted(event.interfaces))
        pause = LOOK_MS
        held, known = _addresses(found), _addresses(self.interfaces)
        passed = tuple(a for a in self._seen if a not in held and a not in known)
        self._seen = held
        if passed:
            effects.append(Passed(passed))
        if found == self.interfaces:
            self._candidate = None
        elif first or found == self._candidate:
            effects.append(self._move(found))
        else:
            self._candidate = found
            pause = LOOK_AGAIN_MS
        self._next_at = Instant(now + pause)
        return effects

    def _move(self, found: tuple[Interface, ...]) -> Moved:
        held = _addresses(found)
        lost = tuple(a for a in _addresses(self.interfaces) if a not in held)
        self.interfaces, self._candidate = found, None
        return Moved(found, lost)


def _addresses(links: Sequence[Interface]) -> tuple[str, ...]:
    return tuple(address for link in links for address in link.addresses)
