"""A stored topic's own ``keep_days``."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import pytest

import p2pmed
from p2pmed.testing import local_network, until
from tests.node.joining.test_joining import days, joined  # noqa: F401

DAYS = {"short": 1, "usual": None, "long": 30}


async def publish_each(node: p2pmed.Node) -> dict[str, bytes]:
    """One message of each topic, the longest kept first. A device's last entry always stays."""
    topics = {name: node.topic(name, keep_days=DAYS[name]) for name in reversed(DAYS)}
    receipts = {name: await topic.publish(name.encode()) for name, topic in topics.items()}
    await (await node.topic("last").publish(b"")).final()
    return {name: receipt.id for name, receipt in receipts.items()}


async def left_of(node: p2pmed.Node, ids: dict[str, bytes]) -> set[str]:
    await node.prune()
    return {name for name, each in ids.items() if node.find(each)}


async def test_each_member_keeps_a_message_for_its_topics_days(tmp_path: Path, days: Any) -> None:  # noqa: F811
    text = p2pmed.invite(tmp_path / "a")
    async with (
        joined(tmp_path / "a", text, keep_days=3) as a,
        joined(tmp_path / "b", text, near=[a], keep_days=3) as b,
    ):
        ids = await publish_each(a)
        await until(lambda: a.status().height == b.status().height, "the blocks")
        for left in ({"short", "usual", "long"}, {"usual", "long"}, {"usual", "long"}, {"long"}):
            assert await left_of(a, ids) == await left_of(b, ids) == left
            days()
        async with joined(tmp_path / "c", text, near=[a], keep_days=3) as newcomer:
            message = await asyncio.wait_for(anext(newcomer.topic("long").subscribe("screen")), 60)
            assert message.id == ids["long"]


async def test_only_the_reader_of_an_expired_topic_is_told(tmp_path: Path, days: Any) -> None:  # noqa: F811
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a"), keep_days=3) as node:

        async def next_of(name: str, **own: int) -> bytes:
            stream = node.topic(name, **own).subscribe("screen")
            try:
                return (await asyncio.wait_for(anext(stream), 0.5)).data
            except TimeoutError:
                return b""
            finally:
                await stream.aclose()

        assert [await next_of(name) for name in DAYS] == [b""] * 3
        await node.topic("short", keep_days=1).publish(b"first")
        ids = await publish_each(node)
        days()
        assert await left_of(node, ids) == {"usual", "long"}
        with pytest.raises(p2pmed.Compacted):
            await next_of("short")  # this reader does not even name the days
        assert await next_of("usual") == b"usual"
        for left in ({"usual", "long"}, {"long"}):
            days()
            assert await left_of(node, ids) == left
        assert await next_of("long", keep_days=30) == b"long"


async def test_a_medical_node_groups_such_messages_and_refuses_wrong_days() -> None:
    async with local_network("clinic", topics=True) as network:
        await network.found_mesh()
        (node,) = network.nodes
        topics = [node.topic("news", int, keep_days=each) for each in (2, 2, 2, None)]
        sent = await asyncio.gather(*(each.publish(at) for at, each in enumerate(topics)))
        assert len({each.entry.id for each in sent}) == 2
        assert (await node.receipt(sent[2].id).final()).verdict.applied
        stream = topics[0].subscribe("screen")
        assert [(await anext(stream)).id for _ in sent] == [each.id for each in sent]
        for wrong in ({"keep_days": 0}, {"keep_days": 1.5}, {"keep_days": 1, "live": True}):
            with pytest.raises(p2pmed.ConfigError):
                node.topic("news", **wrong)
