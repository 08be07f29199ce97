"""How many strangers may come, whatever their addresses."""

from __future__ import annotations

import asyncio

import pytest

from p2pmed.aio.gate import AcceptGate
from p2pmed.limits import (
    HALF_OPEN_PER_ADDRESS_MAX,
    KNOCKS_MAX,
    KNOCKS_OF_ALL_MAX,
    KNOCKS_OF_ALL_PER_S,
)


@pytest.mark.promise("threats.md", "floods of connections")
async def test_a_flood_from_thousands_of_addresses_has_one_budget() -> None:
    """Each address is within its own; together they are taken in as fast as handshakes are made."""
    gate = AcceptGate()
    taken = sum(gate.admits(f"10.0.{n >> 8}.{n & 255}") for n in range(10_000))
    assert KNOCKS_OF_ALL_MAX <= taken <= KNOCKS_OF_ALL_MAX + 2 * KNOCKS_OF_ALL_PER_S
    assert gate.cut == 10_000 - taken


@pytest.mark.promise("threats.md", "floods of connections")
async def test_one_address_cannot_use_up_the_budget_of_all() -> None:
    """Whoever knocks too often is refused before it counts for the others."""
    gate = AcceptGate()
    for _ in range(10 * KNOCKS_OF_ALL_MAX):
        gate.admits("10.0.0.1")
    others = sum(gate.admits(f"10.0.1.{n}") for n in range(KNOCKS_OF_ALL_MAX - 2 * KNOCKS_MAX))
    assert others == KNOCKS_OF_ALL_MAX - 2 * KNOCKS_MAX


class Line(asyncio.Transport):
    """A connection from a reverse proxy on this machine."""

    def __init__(self) -> None:
        super().__init__({"peername": ("127.0.0.1", 1)})
        self.is_cut = False

    def is_closing(self) -> bool:
        return self.is_cut

    def abort(self) -> None:
        self.is_cut = True


@pytest.mark.parametrize(("callers", "kept"), [(20, 20), (1, HALF_OPEN_PER_ADDRESS_MAX)])
@pytest.mark.promise("threats.md", "floods of connections")
async def test_behind_a_proxy_each_caller_has_its_own_limit(callers: int, kept: int) -> None:
    """Twenty villages shake hands at once; one that opens twenty connections keeps its share."""
    gate, lines = AcceptGate(), [Line() for _ in range(20)]
    for number, line in enumerate(lines):
        gate.enter(line)
        gate.enter(line, f"198.51.100.{number % callers}")
        gate.enter(line)  # the listener may come to it after the request
    assert sum(not each.is_cut for each in lines) == len(gate) == kept
    gate.close()


class Caller:
    """What the gate needs of a transport."""

    def __init__(self, host: str) -> None:
        self.host, self.is_cut = host, False

    def get_extra_info(self, name: str) -> tuple[str, int]:
        return self.host, 1

    def is_closing(self) -> bool:
        return self.is_cut

    def abort(self) -> None:
        self.is_cut = True


@pytest.mark.parametrize(
    ("flood", "is_known"),
    [("10.0.0.{few}", False), ("2001:db8::{many:x}", False), ("10.0.{few}.{many}", True)],
)
async def test_strangers_do_not_push_out_a_slow_handshake(flood: str, is_known: bool) -> None:
    """From a few addresses or one IPv6 network; from any, if a member has called from there."""
    gate, before, village = AcceptGate(), Caller("198.51.100.7"), Caller("198.51.100.7")
    if is_known:
        gate.enter(before)
        gate.welcome(before)
    gate.enter(village)
    for number in range(250):
        gate.enter(Caller(flood.format(few=number % 9, many=number)))
    assert not village.is_cut
    assert len(gate) <= 32
    gate.close()
