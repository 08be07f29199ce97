"""mDNS over real multicast on the loopback interface."""

from __future__ import annotations

import asyncio
import os
import random
import socket
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import ifaddr
import pytest
from zeroconf import IPVersion
from zeroconf._utils import net
from zeroconf.asyncio import AsyncServiceInfo, AsyncZeroconf

from p2pmed.aio import interfaces
from p2pmed.aio import mdns as module
from p2pmed.aio.interfaces import loopback
from p2pmed.aio.mdns import Mdns
from p2pmed.discovery import sightings
from p2pmed.discovery.records import SERVICE_TYPE, hint_addresses, network_tag
from p2pmed.values import replace

TAG = network_tag(os.urandom(32))
"""Of this process: tests that run beside it share the loopback interface."""
WAIT_S = 8.0


def _multicast_works() -> bool:
    """Whether a datagram to the mDNS group comes back on loopback."""
    try:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as receiver:
            receiver.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            receiver.bind(("", 0))
            group = socket.inet_aton("224.0.0.251") + socket.inet_aton("127.0.0.1")
            receiver.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, group)
            receiver.settimeout(0.5)
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
                loopback = socket.inet_aton("127.0.0.1")
                sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, loopback)
                sender.sendto(b"?", ("224.0.0.251", receiver.getsockname()[1]))
            return receiver.recv(1) == b"?"
    except OSError:
        return False


needs_multicast = pytest.mark.skipif(
    not _multicast_works(), reason="this system does not permit multicast on loopback"
)


@asynccontextmanager
async def make(
    port: int, hints: list[str], *, tag: str = TAG, follows: bool = True
) -> AsyncIterator[Mdns]:
    """An announcer on loopback; its hints are addresses."""

    def on_hint(hosts: list[str], other: int, start: bytes) -> None:
        assert start == other.to_bytes(8, "big") or not start
        hints.extend(hint_addresses(hosts, other, loopback=True))

    node = Mdns(
        network_tag=tag,
        port=port,
        start=port.to_bytes(8, "big"),
        on_hint=on_hint,
        rng=random.Random(port),
        announce_ms=(300, 600),
    )
    if follows:
        node.follow(loopback())
    running = asyncio.create_task(node.run())
    try:
        yield node
    finally:
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
        await node.close()


async def until(condition: Callable[[], bool]) -> float:
    began = time.monotonic()
    async with asyncio.timeout(WAIT_S):
        while not condition():
            await asyncio.sleep(0.02)
    return time.monotonic() - began


@needs_multicast
@pytest.mark.promise("near.md", "Peers on one LAN find each other")
async def test_two_nodes_of_one_network_find_each_other_and_no_stranger() -> None:
    """Each gets the other's address as a hint; another network's node and oneself give none."""
    first: list[str] = []
    second: list[str] = []
    foreign: list[str] = []
    async with (
        make(40_001, first) as one,
        make(40_002, second),
        make(40_003, foreign, tag=network_tag(b"\x02" * 32)),
    ):
        took_s = await until(lambda: bool(first and second))
        assert took_s < 2.0
        await until(lambda: one.announcing)
        assert one.status == "announcing on 127.0.0.1"
        await asyncio.sleep(0.7)
        assert set(first) == {"127.0.0.1:40002"}
        assert set(second) == {"127.0.0.1:40001"}
        assert foreign == []
    assert one.status == "stopped"


@needs_multicast
async def test_a_known_announcement_is_a_hint_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """Re-announcements of cached records still arrive: a peer back from an outage is dialled."""
    monkeypatch.setattr(sightings, "HINT_REST_MS", 200)
    hints: list[str] = []
    async with make(40_011, hints), make(40_012, []):
        await until(lambda: len(hints) >= 3)
        assert set(hints) == {"127.0.0.1:40012"}


@needs_multicast
async def test_odd_advertisements_are_no_hints() -> None:
    """Wrong version, wrong tag, a foreign or public address, port 0: ignored; the good is seen."""
    hints: list[str] = []
    azc = AsyncZeroconf(interfaces=["127.0.0.1"], ip_version=IPVersion.V4Only)
    odd = [
        ({"v": "2", "n": TAG}, ["127.0.0.1"], 40_101),
        ({"v": "1", "n": TAG.upper()}, ["127.0.0.1"], 40_102),
        ({"v": "1"}, ["127.0.0.1"], 40_103),
        ({"v": "1", "n": TAG}, ["8.8.8.8", "10.0.0.1", "224.0.0.1"], 40_104),
        ({"v": "1", "n": TAG, **{f"x{n}": "y" for n in range(20)}}, ["127.0.0.1"], 40_105),
        ({"v": "1", "n": TAG, "later": "entry"}, ["127.0.0.1"], 40_106),
    ]
    async with make(40_100, hints):
        for number, (properties, addresses, port) in enumerate(odd):
            info = AsyncServiceInfo(
                SERVICE_TYPE,
                f"odd{number}.{SERVICE_TYPE}",
                port=port,
                parsed_addresses=addresses,
                server=f"odd{number}.local.",
                properties=properties,
            )
            await (await azc.async_register_service(info, cooperating_responders=True))
        await until(lambda: bool(hints))
        await asyncio.sleep(0.5)
        await azc.async_close()
    assert set(hints) == {"127.0.0.1:40106"}


@needs_multicast
async def test_an_interface_that_failed_is_tried_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """The package only logs it: the node says that nobody is told, and announces itself later."""
    monkeypatch.setattr(module, "RETRY_S", 0.2)
    join, full = net.add_multicast_member, [True]
    monkeypatch.setattr(net, "add_multicast_member", lambda *which: not full and join(*which))
    hints: list[str] = []
    async with make(40_021, hints) as node:
        await until(lambda: node.status == "no multicast on 127.0.0.1: the system refuses it")
        assert not node.announcing
        full.clear()
        async with make(40_022, []):
            await until(lambda: node.announcing and bool(hints))
        assert node.status == "announcing on 127.0.0.1"


@needs_multicast
async def test_an_interface_that_was_replaced_is_joined_again() -> None:
    """Its successor has the same address, and is in no multicast group."""
    async with make(40_031, []) as node:
        await until(lambda: node.announcing)
        before = _listening(node)
        net.drop_multicast_member(before, "127.0.0.1")
        node.follow([replace(link, index=link.index + 1) for link in loopback()])
        await until(lambda: node.announcing and _listening(node) is not before)
        assert not net.add_multicast_member(_listening(node), "127.0.0.1"), "it is joined already"


def _listening(node: Mdns) -> socket.socket:
    assert node._zeroconf is not None
    transport = node._zeroconf.zeroconf.engine._listen_transport
    assert transport is not None
    return transport.sock


async def test_without_multicast_there_is_a_status_and_no_exception(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A machine that cannot multicast gets a sentence, and discovery comes up once it can."""

    class Failing:
        def __init__(self, **_: object) -> None:
            raise OSError(19, "No such device")

    working = module.AsyncZeroconf
    monkeypatch.setattr(module, "AsyncZeroconf", Failing)
    monkeypatch.setattr(module, "RETRY_S", 0.2)
    async with make(40_200, []) as node:
        await until(lambda: node.status != "starting")
        assert node.status == "no multicast on 127.0.0.1: no such device"
        assert not node.announcing
        if _multicast_works():
            monkeypatch.setattr(module, "AsyncZeroconf", working)
            await until(lambda: node.announcing)
            assert node.status == "announcing on 127.0.0.1"
    assert node.status == "stopped"


@needs_multicast
async def test_a_link_that_comes_up_later_is_followed() -> None:
    """Started without an interface, a node announces on the one it is told of."""
    async with make(40_301, [], follows=False) as node:
        node.follow(())
        assert not node.announcing
        node.follow(loopback())
        await until(lambda: node.announcing)
        node.follow(())
        await until(lambda: not node.announcing)
        assert node.status == "no network address; waiting for a link"


@needs_multicast
async def test_names_without_records_cost_few_questions() -> None:
    """Whoever makes up instances by the hundred has a bounded number of them asked for."""
    async with make(40_401, []) as node:
        await until(lambda: node.announcing)
        for number in range(10 * module.RESOLVING_MAX):
            node._on_pointer(f"{number:016x}{'0' * 16}.{SERVICE_TYPE}")
        assert len(node._resolving) == module.RESOLVING_MAX


@needs_multicast
async def test_an_interface_with_two_addresses_announces_both() -> None:
    hints: list[str] = []
    (own,) = loopback()
    async with make(7001, [], follows=False) as first, make(7002, hints):
        first.follow([replace(own, ipv4=(("127.0.0.1", 8), ("127.0.0.2", 8)))])
        await until(lambda: {"127.0.0.1:7001", "127.0.0.2:7001"} <= set(hints))
        assert "no multicast" not in first.status


def test_a_machines_own_bridges_come_after_its_wifi(tmp_path, monkeypatch) -> None:
    names = [*(f"br-{number:02}" for number in range(40)), "wlan0", "xbridge"]
    for name in names[:40]:
        (tmp_path / name / "brif" / "veth0").mkdir(parents=True)
    for folder in ("xbridge/brif/eth0", "eth0/device"):
        (tmp_path / folder).mkdir(parents=True)
    adapters = [
        ifaddr.Adapter(name, name, [ifaddr.IP(f"10.0.{at}.1", 24, name)], at + 1)
        for at, name in enumerate(names)
    ]
    monkeypatch.setattr(interfaces, "CLASS", tmp_path)
    monkeypatch.setattr(interfaces, "_has_link", lambda name: True)
    monkeypatch.setattr(ifaddr, "get_adapters", lambda: adapters)
    joined = interfaces.outer_first(interfaces.machine_interfaces())[: module.JOINED_MAX]
    assert [link.ipv4[0][0] for link in joined[:2]] == ["10.0.40.1", "10.0.41.1"]
