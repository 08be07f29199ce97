"""The accept gate: how often strangers may come, how many may be half-way in, and for how long.

aiohttp alone keeps a thousand connections open that never send a request (measured); here a
connection counts from ``accept`` until its peer is authenticated, at most ``HALF_OPEN_MAX``
of them, ``HALF_OPEN_PER_ADDRESS_MAX`` from one address, each for ``HANDSHAKE_MS_MAX``.

When it is full a connection of the address that has most goes, the oldest first; a caller from
whose address a member came before goes last. So a flood does not push out a slow line's handshake.
An IPv6 network of 64 bits counts as one address, since one machine can use all of it.
Behind a reverse proxy, a connection counts under its caller's address from its request on.

A peer that is thrown out and comes back at once would cost a handshake each time, so each address
has a budget of connections (``KNOCKS_MAX``), and all together have one: ``admits`` is asked before
anything is made for a connection.
"""

from __future__ import annotations

import asyncio
import ipaddress
from collections import Counter

from p2pmed.engine import Instant
from p2pmed.gossip.admission import Budgets
from p2pmed.limits import (
    ADDRESSES_REMEMBERED_MAX,
    HALF_OPEN_MAX,
    HALF_OPEN_PER_ADDRESS_MAX,
    HANDSHAKE_MS_MAX,
    KNOCKS_MAX,
    KNOCKS_OF_ALL_MAX,
    KNOCKS_OF_ALL_PER_S,
    KNOCKS_PER_S,
)
from p2pmed.values import MutableStruct


class _Visitor(MutableStruct):
    address: str
    timer: asyncio.TimerHandle


class AcceptGate:
    """Counts half-open connections and cuts those in excess or too slow."""

    def __init__(self) -> None:
        self._visitors: dict[asyncio.Transport, _Visitor] = {}
        self._knocks = Budgets(int, per_s=KNOCKS_PER_S, burst=KNOCKS_MAX)
        self._all = Budgets(int, per_s=KNOCKS_OF_ALL_PER_S, burst=KNOCKS_OF_ALL_MAX)
        self._members: dict[str, None] = {}
        """Addresses from which a peer was authenticated, the latest last."""
        self.cut = 0
        """Connections cut so far, for the metrics."""

    def __len__(self) -> int:
        self._sweep()
        return len(self._visitors)

    def admits(self, host: str) -> bool:
        """Whether one more connection from ``host`` may be taken now."""
        now = Instant(int(asyncio.get_running_loop().time() * 1_000))
        if self._knocks.admits(_group(host), 1, now) and self._all.admits("", 1, now):
            return True
        self.cut += 1
        return False

    def enter(self, transport: asyncio.Transport, caller: str = "") -> None:
        """Track a connection that awaits its handshake, closing the oldest if over a limit.

        A connection is counted only once.
        ``caller`` is the address that a reverse proxy names, under which it counts from now on.
        """
        self._sweep()
        address, known = _group(caller or _address_of(transport)), self._visitors.get(transport)
        if known is not None and (not caller or address == known.address):
            return
        same = [t for t, visitor in self._visitors.items() if visitor.address == address]
        if len(same) >= HALF_OPEN_PER_ADDRESS_MAX:
            self._cut(same[0])
        elif known is None and len(self._visitors) >= HALF_OPEN_MAX:
            self._cut(self._least_wanted())
        if known is not None:
            known.address = address
            return
        timer = asyncio.get_running_loop().call_later(HANDSHAKE_MS_MAX / 1000, self._cut, transport)
        self._visitors[transport] = _Visitor(address, timer)

    def _least_wanted(self) -> asyncio.Transport:
        counts = Counter(each.address for each in self._visitors.values())

        def rank(transport: asyncio.Transport) -> tuple[bool, int]:
            address = self._visitors[transport].address
            return address in self._members and counts[address] == 1, -counts[address]

        return min(self._visitors, key=rank)

    def welcome(self, transport: asyncio.Transport | None) -> None:
        """The connection's peer is a member: remember its address, and count it no longer."""
        if transport is not None and (visitor := self._visitors.get(transport)):
            self._members.pop(visitor.address, None)
            self._members[visitor.address] = None
            if len(self._members) > ADDRESSES_REMEMBERED_MAX:
                del self._members[next(iter(self._members))]
        self.leave(transport)

    def leave(self, transport: asyncio.Transport | None) -> None:
        """The connection is authenticated or over: it counts no longer."""
        visitor = self._visitors.pop(transport, None) if transport is not None else None
        if visitor is not None:
            visitor.timer.cancel()

    def close(self) -> None:
        """Cut everybody who is half-way in."""
        for transport in list(self._visitors):
            self._cut(transport)

    def _cut(self, transport: asyncio.Transport) -> None:
        self.leave(transport)
        self.cut += 1
        transport.abort()

    def _sweep(self) -> None:
        for transport in [t for t in self._visitors if t.is_closing()]:
            self.leave(transport)


def _group(host: str) -> str:
    """What counts as one caller: its address or, from the IPv6 internet, its network."""
    if host[:1] not in ("2", "3") or ":" not in host:  # that internet is 2000::/3
        return host
    return str(ipaddress.ip_network(f"{host.partition('%')[0]}/64", strict=False))


def _address_of(transport: asyncio.Transport) -> str:
    name = transport.get_extra_info("peername")
    return str(name[0]) if isinstance(name, tuple) and name else ""
