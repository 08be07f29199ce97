"""Two holders of one name: a cloned device key, or two machines with one address.

A name may pass on: a clinic restarts, a router gives an address to another machine. It never
comes back to its former holder while the new one is still there. So a node that sees A, B, A and B
again within minutes sees two holders, whatever their clocks and words say.

Rule: found out, a double is told once and kept apart: it costs its neighbours no more than one
turn of somebody's suspicion (hashicorp/consul#2430: two hosts with one address shook everybody).
"""

from __future__ import annotations

from typing import Final

from p2pmed.engine import Instant

DOUBLE_MS: Final = 10 * 60_000
"""Turns further apart than this are leases and restarts; a double counts as one for so long."""

RETURNS_MAX: Final = 2
"""A holder may come back once: a late packet, or a peer that was asleep, looks like it."""


class _Name:
    """Who holds a name, and who did."""

    __slots__ = ("before", "double_until", "holder", "returns", "turned_at")

    def __init__(self, holder: bytes, now: Instant) -> None:
        self.holder = holder
        self.before = b""
        self.returns = 0
        self.turned_at = now
        self.double_until: Instant | None = None


class Doubles:
    """Watches at most ``names_max`` names; the one that was quiet longest is forgotten first."""

    def __init__(self, names_max: int) -> None:
        self._names_max = names_max
        self._names: dict[bytes, _Name] = {}

    def __len__(self) -> int:
        return len(self._names)

    def seen(self, name: bytes, holder: bytes, now: Instant) -> bool:
        """``holder`` spoke under ``name``; whether it was just found out that two do."""
        known = self._names.pop(name, None) or _Name(holder, now)
        while len(self._names) >= self._names_max:
            del self._names[next(iter(self._names))]
        self._names[name] = known
        if holder == known.holder:
            return False
        is_return = holder == known.before and now - known.turned_at < DOUBLE_MS
        known.returns = known.returns + 1 if is_return else 0
        known.before, known.holder, known.turned_at = known.holder, holder, now
        if known.returns < RETURNS_MAX:
            return False
        was_known = self.is_double(name, now)
        known.double_until = Instant(now + DOUBLE_MS)
        return not was_known

    def is_double(self, name: bytes, now: Instant) -> bool:
        """Whether two holders of ``name`` were seen a short while ago."""
        known = self._names.get(name)
        return known is not None and known.double_until is not None and now < known.double_until
