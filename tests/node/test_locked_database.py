"""A node waits for another program that has locked its database, and says so."""

import asyncio
import sqlite3
from contextlib import closing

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
