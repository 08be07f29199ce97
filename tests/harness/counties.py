"""A county in one process against a real PostgreSQL server: seats, gateways and villages."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from p2pmed.errors import INPUT_ERRORS
from p2pmed.node.home.config import Config, write_config
from p2pmed.node.home.setup import load_keys
from p2pmed.node.node import Node, open_node
from p2pmed.node.operations import Arguments, operation_of
from p2pmed.testing.homes import ACCEPTS, PASSPHRASE, LocalNetwork, local_network

psycopg = pytest.importorskip("psycopg", reason="psycopg: pip install 'p2pmed[postgres]'")

from p2pmed.county.database import Database, DatabaseError  # noqa: E402
from p2pmed.county.gateway import open_gateway  # noqa: E402
from p2pmed.county.local_server import LocalServer, programs  # noqa: E402
from p2pmed.county.queries import VIEWS  # noqa: E402
from p2pmed.county.server import serve_gateway  # noqa: E402

GTIN = "09506000134352"
WAIT_S = 60


def need_postgres() -> None:
    try:
        programs()
    except INPUT_ERRORS as error:
        pytest.skip(f"{error}: {error.hint}")


def new_database(server: LocalServer) -> str:
    name = f"county_{secrets.token_hex(4)}"
    with psycopg.connect(server.url(), autocommit=True) as sql:
        sql.execute(f"CREATE DATABASE {name}")
    return name


async def ask(node: Node, operation: str, /, **values: Any) -> dict[str, Any]:
    return await operation_of(node, operation)(node, Arguments(values), lambda progress: None)


async def eventually(question, what: str) -> Any:
    """The first answer that is true; a database that fails has not answered yet."""
    end = asyncio.get_running_loop().time() + WAIT_S
    while True:
        with contextlib.suppress(DatabaseError):
            answer = question()
            if answer := await answer if asyncio.iscoroutine(answer) else answer:
                return answer
        assert asyncio.get_running_loop().time() < end, f"still not: {what}"
        await asyncio.sleep(0.05)


async def all_views(database: Database) -> dict[str, list[tuple]]:
    return {
        view: await database.rows(f"SELECT * FROM county.{view} ORDER BY {order}")
        for view, order in VIEWS.items()
    }


def ids_of(node: Node) -> set[bytes]:
    logs = node.inner.replica.logs
    return {entry.id for log_key, end in logs.frontier() for entry in logs.entries(log_key, 0, end)}


class County:
    def __init__(self, network: LocalNetwork, url: str, database: Database) -> None:
        self.network, self.url, self.database = network, url, database
        self.stacks: dict[Any, AsyncExitStack] = {}
        self.homes: dict[Any, Path] = {}
        self.pages: dict[Any, str] = {}

    def _settle(self, home: Path, peers, **settings) -> None:
        addresses = tuple(f"127.0.0.1:{port}" for port in peers)
        settings = {"port": 0, "mesh": ACCEPTS, "web": 0} | settings
        config = Config(host="127.0.0.1", discovery=False, peers=addresses, **settings)
        (home / "p2pmed.toml").write_text(write_config(config))

    async def open(self, home: Path, peers=(), **settings) -> Node:
        self._settle(home, peers, **settings)
        stack = AsyncExitStack()
        node = await stack.enter_async_context(open_node(home, passphrase=PASSPHRASE))
        self.stacks[node], self.homes[node] = stack, home
        return node

    async def seat(self, *others: Node, found: bool = True, **settings) -> Node:
        home = self.network.home("county", place="county")
        settings = {"database": self.url} | settings
        node = await self.open(home, [each.port for each in others], **settings)
        if found:
            await node.found_mesh(name="County")
        return node

    async def gateway(self, *seats: Node, role: str = "county"):
        home = self.network.home(role, place="county")
        self._settle(home, [each.port for each in seats], database=self.url)
        stack = AsyncExitStack()
        gateway = await stack.enter_async_context(open_gateway(home, load_keys(home, PASSPHRASE)))
        self.stacks[gateway], self.homes[gateway] = stack, home
        port = await stack.enter_async_context(serve_gateway(gateway, 0))
        self.pages[gateway] = f"http://127.0.0.1:{port}"
        return gateway

    async def village(self, *gateways, name: str = "Mu", peers=(), **settings) -> Node:
        home = self.network.home("pharmacy", name=name, place=f"county/{name.lower()}")
        node = await self.open(home, [*peers, *(each.links.port for each in gateways)], **settings)
        await node.found_mesh(name=name)
        return node

    async def close(self, part) -> None:
        await self.stacks.pop(part).aclose()

    async def close_village(self, village: Node, seat: Node) -> None:
        """Close it once the seat has its blocks, which travel later than its anchored records."""
        ledger, height = village.ledger.hex(), village.status()["height"]
        await eventually(lambda: seat.status()["ledgers"].get(ledger, 0) >= height, "its blocks")
        await self.close(village)

    async def ids(self) -> set[bytes]:
        return {row[0] for row in await self.database.rows("SELECT id FROM county.transactions")}

    async def caught_up(self, *seats: Node) -> None:
        """Until the seats have nothing more to write or order, and the database has all of it."""

        async def is_equal() -> bool:
            [row] = await self.database.rows(
                """SELECT transactions, blocks, views_height,
                (SELECT coalesce(sum(anchored), 0) FROM county.villages) FROM county.progress"""
            )
            return all(self._is_at_rest(seat) and row == _progress(seat) for seat in seats)

        await eventually(is_equal, "the database equal to the seat")

    def _is_at_rest(self, seat: Node) -> bool:
        """A seat records in the ledger, a second later, that a village has come or gone."""
        core = seat.inner.replica
        closed = {e.key for e in self.homes if isinstance(e, Node)}
        closed -= {e.key for e in self.stacks if isinstance(e, Node)}
        has_news = core.device_news.deadline is not None or not closed.isdisjoint(core.links)
        is_due = any(each["due"] for each in core.anchoring.village_progress())
        return not (has_news or is_due or seat.status()["pending"])


def _progress(seat: Node) -> tuple[int, ...]:
    """The seat's counts, as ``county.progress`` and ``county.villages`` give them."""
    status, villages = seat.status(), seat.inner.replica.anchoring.village_progress()
    heights = sum(status["ledgers"].values()), status["height"]
    return status["entries"], *heights, sum(each["executed"] for each in villages)


async def packs(village: Node, prefix: str, count: int = 1):
    """Take packs in; the receipt of the last."""
    values = {"gtin": GTIN, "lot": "L1", "expiry": "2040-03-31", "prefix": prefix, "count": count}
    await ask(village, "drugs.commission", **values)
    logs, own = village.inner.replica.logs, village.inner.replica.local_log.key
    return village.receipt(logs.entry(own, logs.next_seq(own) - 1).id)


@asynccontextmanager
async def county_on(url: str) -> AsyncIterator[County]:
    async with local_network() as network, Database(url) as database:
        county = County(network, url, database)
        try:
            yield county
        finally:
            for part in reversed(list(county.stacks)):
                await county.close(part)
