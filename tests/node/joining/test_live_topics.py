"""Live topics: who gets a message, from whom, and what a reader is told that it lost."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Any

import pytest

import p2pmed
from p2pmed.node.lifecycle import live_carrier
from p2pmed.node.topics import live_topic
from p2pmed.replica.network.live_messages import BATCH_START
from p2pmed.testing import LocalNetwork, local_network, until
from p2pmed.transport.proof import VERSIONS
from p2pmed.values import replace
from p2pmed.wire import codec


@pytest.fixture
async def network() -> AsyncIterator[LocalNetwork]:
    async with local_network("device", "device", "device", "device") as made:
        await made.in_sight()
        yield made


def numbers(node: p2pmed.Node) -> p2pmed.LiveTopic[int]:
    return node.topic("numbers", int, live=True)


async def read(stream: AsyncIterator[Any], count: int) -> list[Any]:
    async with asyncio.timeout(30):
        return [await anext(stream) for _ in range(count)]


async def separate(*pairs: tuple[p2pmed.Node, p2pmed.Node]) -> None:
    """Cut single links; ``LocalNetwork.cut`` makes only groups."""
    for pair in pairs:
        for one, other in (pair, pair[::-1]):
            one.inner.shell.cut_off.add(other.key)
            one.inner.shell.links.drop(other.key, "the test network is cut")
    await until(lambda: all(b.key not in a.inner.core.links for a, b in pairs), "the cut")


async def test_members_in_reach_get_each_message_and_nothing_is_stored(
    network: LocalNetwork,
) -> None:
    sender = network.nodes[0]
    await numbers(sender).publish(-1)  # before anybody subscribes
    await asyncio.sleep(0.2)
    ends = [node.inner.core.logs.frontier() for node in network.nodes]
    streams = [numbers(node).subscribe() for node in network.nodes]
    with suppress(TimeoutError):
        await asyncio.wait_for(anext(streams[1]), 0.01)
    await sender.topic("others", int, live=True).publish(-2)
    for number in range(3_000):
        await numbers(sender).publish(number)
    for stream in streams:
        got = await read(stream, 3_000)
        assert [each.value for each in got] == list(range(3_000))
        assert {(e.device, e.sender, e.lost) for e in got} == {
            (sender.key, sender.desk.describe(sender.key).name, 0)
        }
        assert len({each.id for each in got}) == 3_000
        assert abs(got[0].time_ms - time.time() * 1_000) < 60_000
    assert [node.inner.core.logs.frontier() for node in network.nodes] == ends
    waiting = asyncio.ensure_future(anext(streams[0], None))
    await network.close(sender)
    assert await waiting is None
    with pytest.raises(p2pmed.Closed):
        await numbers(sender).publish(1)


@pytest.mark.parametrize("shape", ["line", "diamond"])
async def test_a_message_comes_once_through_neighbours(network: LocalNetwork, shape: str) -> None:
    a, b, c, d = network.nodes
    await separate(*([(a, d), (b, c)] if shape == "diamond" else [(a, c), (a, d), (b, d)]))
    far = numbers(d).subscribe()
    for number in range(20):
        await numbers(a).publish(number)
        (message,) = await read(far, 1)
        assert (message.value, message.device, message.lost) == (number, a.key, 0)


async def test_a_neighbour_cannot_speak_for_another_member(network: LocalNetwork) -> None:
    a, b, c, _ = network.nodes
    stream = numbers(c).subscribe()
    true = a.inner.shell.live.router.new_batch("numbers", [b"1"], 5)
    own = b.inner.shell.live.router.new_batch("numbers", [b"2"], 5)
    changed = [replace(true, data=(b"3",)), replace(true, first=9), replace(true, time_ms=6)]
    for batch in (replace(own, sender=a.key), *changed, true, true):
        raw = codec.encode(batch)
        assert raw.startswith(BATCH_START)
        b.inner.shell.links.send(c.key, raw, control=False, idle=True)
    await numbers(b).publish(4)
    got = [(each.device, each.value, each.lost) for each in await read(stream, 2)]
    assert got == [(a.key, 1, 0), (b.key, 4, 0)]


async def test_a_revoked_device_is_not_heard_through_a_neighbour() -> None:
    async with local_network("authority", "clinic", "clinic", "clinic") as network:
        await network.in_sight()
        authority, lost, relay, reader = network.nodes
        stream = numbers(reader).subscribe()
        await authority.service("itself").revoke(lost.key.hex(), reason="key_compromised")
        await until(lambda: reader.inner.core.trust.is_revoked(lost.key), "the revocation")
        batch = lost.inner.shell.live.router.new_batch("numbers", [b"1"], 5)
        relay.inner.shell.links.send(reader.key, codec.encode(batch), control=False, idle=True)
        await numbers(relay).publish(2)
        assert (await anext(stream)).value == 2


@pytest.mark.parametrize("limit", [("UNREAD_MAX", 5), ("UNREAD_BYTES_MAX", 10)])
async def test_a_slow_reader_loses_the_oldest_and_is_told_how_many(
    network: LocalNetwork, monkeypatch: pytest.MonkeyPatch, limit: tuple[str, int]
) -> None:
    a, b, *_ = network.nodes
    monkeypatch.setattr(live_topic, *limit)
    slow, quick = numbers(b).subscribe(), numbers(b).subscribe()
    for number in range(10, 50):
        await numbers(a).publish(number)
        assert [(each.value, each.lost) for each in await read(quick, 1)] == [(number, 0)]
    got = [(each.value, each.lost) for each in await read(slow, 5)]
    assert got == [(45, 35), (46, 0), (47, 0), (48, 0), (49, 0)]


async def test_what_was_sent_during_a_cut_is_counted_and_never_comes(network: LocalNetwork) -> None:
    a, b, *_ = network.nodes
    early = numbers(b).subscribe()
    await numbers(a).publish(0)
    await read(early, 1)
    network.cut(b)
    for number in (1, 2, 3):
        await numbers(a).publish(number)
    await asyncio.sleep(0.05)
    await network.heal()
    late = numbers(b).subscribe()
    await numbers(a).publish(4)
    got = await read(early, 1) + await read(late, 1)
    assert [(each.value, each.lost) for each in got] == [(4, 3), (4, 0)]


async def test_a_peer_that_reads_nothing_costs_bounded_memory(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(live_carrier, "BACKLOG_BYTES_MAX", 200_000)
    async with local_network("device", "device") as network:
        await network.in_sight()
        a, b = network.nodes
        stream = b.topic("frames", live=True).subscribe()
        frames = a.topic("frames", live=True)
        await frames.publish(b"first")
        await read(stream, 1)
        socket = b.inner.shell.links._links[a.key][0].transport
        socket.pause_reading()
        for number in range(200):
            await frames.publish(bytes([number]) * 65_536)
        assert a.inner.shell.live._backlogs[b.key].size <= 200_000
        socket.resume_reading()
        got = await read(stream, 1)
        while got[-1].data[0] != 199:
            got += await read(stream, 1)
        assert sum(each.lost for each in got) == 200 - len(got) > 0


async def test_a_county_passes_messages_on_only_within_their_village() -> None:
    async with local_network() as network:
        county, *villages = [
            await network.open(network.home(role, place=place), medicine=False)
            for role, place in (
                ("county", "shan"),
                ("device", "shan/mu"),
                ("device", "shan/mu"),
                ("device", "shan/tam"),
            )
        ]
        await network.in_sight()
        mu, also_mu, tam = villages
        await separate((mu, also_mu), (mu, tam), (also_mu, tam))
        at_mu, at_tam = numbers(also_mu).subscribe(), numbers(tam).subscribe()
        await numbers(mu).publish(1)
        assert (await anext(at_mu)).value == 1
        await numbers(county).publish(2)
        assert (await anext(at_tam)).value == 2


async def test_a_peer_of_the_last_release_gets_none_and_stays(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("p2pmed.transport.proof.VERSIONS", VERSIONS[:7])
    async with local_network("device", "device") as network:
        await network.in_sight()
        a, b = network.nodes
        stream = numbers(b).subscribe()
        await numbers(a).publish(1)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(anext(stream), 0.3)
        assert [each.device for each in a.neighbours.now()] == [b.key]


async def test_wrong_uses_are_refused_and_both_spellings_of_a_name_are_one_topic() -> None:
    async with local_network("device") as network:
        (node,) = network.nodes
        with pytest.raises(p2pmed.ConfigError):
            numbers(node).subscribe("screen")
        for wrong in ("text", bytes(65_537)):
            with pytest.raises(p2pmed.InvalidTransaction):
                await node.topic("frames", live=True).publish(wrong)
        for live in (True, False):
            stream = node.topic("cafe\u0301", live=live).subscribe()
            await node.topic("caf\u00e9", live=live).publish(b"open")
            (message,) = await read(stream, 1)
            assert abs(message.time_ms - time.time() * 1_000) < 60_000
