"""A node waits for another program that has locked its database, and says so."""

import asyncio
import sqlite3
from contextlib import ExitStack, closing, suppress

import p2pmed
from p2pmed.storage import sqlite
from p2pmed.testing import until
from tests.node.joining.test_joining import Counter, joined


def codes(node):
    return [each.code for each in node.findings.now()]


async def test_a_call_waits_for_the_lock_and_the_node_goes_on(tmp_path, monkeypatch):
    monkeypatch.setattr(sqlite, "LOCK_NAMED_S", 0.3)
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a"), Counter) as node:
        counter = node.machine(Counter)
        assert await counter.add(1) == 1
        with closing(sqlite3.connect(tmp_path / "a" / "node.db", isolation_level=None)) as other:
            other.execute("BEGIN IMMEDIATE")
            call = asyncio.ensure_future(counter.add(1))
            await until(lambda: "database_locked" in codes(node), "the finding")
            assert not call.done()
            other.execute("ROLLBACK")
            assert await call == 2
        assert "database_locked" not in codes(node)


async def test_a_node_that_is_locked_out_can_be_closed(tmp_path, monkeypatch):
    monkeypatch.setattr(sqlite, "LOCK_NAMED_S", 0.3)

    async def close_while_locked(stack):
        async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a"), Counter) as node:
            await node.machine(Counter).add(1)
            other = sqlite3.connect(tmp_path / "a" / "node.db", isolation_level=None)
            stack.enter_context(closing(other)).execute("BEGIN IMMEDIATE")
            with suppress(TimeoutError):
                await asyncio.wait_for(node.machine(Counter).add(1), 0.5)

    with ExitStack() as stack:
        await asyncio.wait_for(close_while_locked(stack), 60)
    async with joined(tmp_path / "a", None, Counter) as node:
        assert await node.machine(Counter).add(1) == 2
