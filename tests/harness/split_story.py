"""A mesh without medicine splits, is recovered, and is joined again, while entries are deleted.

A seed draws the sides, the work, and where days pass, programs restart, calls are purged and a
county's drive goes round. Whole nodes run on real sockets and databases, in skipping time.

The judge: each answered call's effect is in the end state, or is reported; no message goes before
its time; a county gives no superseded rows; and every node answers again.
"""

from __future__ import annotations

import asyncio
import random
import time
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass, field
from datetime import date
from pathlib import Path

import p2pmed
from p2pmed.app.drives.exchange import exchange
from p2pmed.errors import LocalProtocolError, NotFound, Unavailable
from p2pmed.testing import PASSPHRASE, until
from tests.harness import skipping_time

KEEP_DAYS = 3
HOUR_MS = 3_600_000
PATIENCE_S = 150


class Depot(p2pmed.Machine[int]):
    @p2pmed.command
    def put(self, key: str, value: int) -> None:
        self.rows[key] = value

    @p2pmed.command
    def drop(self, key: str) -> None:
        self.rows.pop(key, None)

    @p2pmed.command
    def add(self, key: str) -> None:
        self.rows[key] = self.rows.get(key, 0) + 1


@dataclass
class Answered:
    """What the programs were told has happened."""

    last: dict[str, dict[str, tuple[int, int | None]]] = field(default_factory=dict)
    """By key and side: the number of the step that last wrote it, and its value."""
    counts: dict[str, int] = field(default_factory=dict)
    once: list[tuple[str, str]] = field(default_factory=list)
    map_keys: dict[str, int] = field(default_factory=dict)
    messages: list[tuple[bytes, float]] = field(default_factory=list)
    """Each with the time of its writing."""


class Story:
    def __init__(self, folder: Path, seed: int, move_wall) -> None:
        self.folder, self.dice, self.move_wall = folder, random.Random(seed), move_wall
        self.invitation = p2pmed.invite(folder / "a")
        self.nodes: dict[str, p2pmed.Node] = {}
        self.stacks: dict[str, AsyncExitStack] = {}
        self.sides = {"both": ["a", "b", "c"]}
        self.answered, self.step = Answered(), 0
        self.has_county = seed % 2 == 0
        self.seats = 3 if seed >= 18 else 1
        self.rests = seed in (3, 8, 11)
        self.deletes = self.dice.choice([["purge"], ["days"], ["purge", "days"], []])
        self.told: list[str] = []

    # --- programs -------------------------------------------------------------------------------

    async def start(self, name: str, near: list[str]) -> None:
        await self.stop(name)
        peers = tuple(f"127.0.0.1:{self.nodes[each].port}" for each in near if each in self.nodes)
        config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False, peers=peers)
        invitation, more = self.invitation, {"seats": self.seats}
        if name == "county":
            invitation, more = None, {"passphrase": PASSPHRASE}
        opening = p2pmed.join(
            self.folder / name, invitation, Depot, config=config, keep_days=KEEP_DAYS, **more
        )
        self.stacks[name] = AsyncExitStack()
        self.nodes[name] = await self.stacks[name].enter_async_context(opening)

    async def stop(self, *names: str) -> None:
        for name in names:
            if self.nodes.pop(name, None):
                await self.stacks.pop(name).aclose()

    async def regroup(self, sides: dict[str, list[str]]) -> None:
        """Restart all on new ports, so that each meets only its side."""
        await self.stop("a", "b", "c")
        self.sides = sides
        for names in sides.values():
            for name in names:
                await self.start(name, names)

    async def adopt(self) -> None:
        p2pmed.invite(self.folder / "county", role="county", place="shan", passphrase=PASSPHRASE)
        await self.start("county", [])
        await self.nodes["county"].mesh.adopt(p2pmed.invite(self.folder / "a", role="county"))

    @property
    def office(self) -> p2pmed.Node:
        return self.nodes["county"].mesh.adopted["a"]

    # --- steps ----------------------------------------------------------------------------------

    async def work(self, steps: int) -> None:
        kinds = ["put"] * 3 + ["drop", "add", "add", "once", "publish", "map", "restart"]
        kinds += self.deletes
        kinds += ["drive"] if self.has_county and "both" in self.sides else []
        for _ in range(steps):
            side = self.dice.choice(sorted(self.sides))
            await self.do(self.dice.choice(kinds), self.dice.choice(self.sides[side]), side)

    async def do(self, kind: str, name: str, side: str) -> None:
        self.step += 1
        self.told.append(f"{name}: {kind}")
        await asyncio.sleep(0.05)  # so that writes have different times
        await asyncio.wait_for(getattr(self, f"_{kind}")(name, side), 4 * PATIENCE_S)

    def _note(self, key: str, side: str, value: int | None) -> None:
        writes = self.answered.last.setdefault(key, {})
        if side == "both":
            writes.clear()
        writes.pop("both", None)
        writes[side] = self.step, value

    async def _put(self, name: str, side: str) -> None:
        key = f"row/{self.dice.randrange(8)}"
        await self.nodes[name].machine(Depot).put(key, self.step)
        self._note(key, side, self.step)

    async def _drop(self, name: str, side: str) -> None:
        depot = self.nodes[name].machine(Depot)
        if keys := sorted(await depot.read("row/")):
            await depot.drop(key := self.dice.choice(keys))
            self._note(key, side, None)

    def _count(self, key: str) -> None:
        self.answered.counts[key] = self.answered.counts.get(key, 0) + 1

    async def _add(self, name: str, side: str) -> None:
        key = self.dice.choice([f"count/{side}", "count/shared"])
        await self.nodes[name].machine(Depot).add(key)
        self._count(key)

    async def _once(self, name: str, side: str) -> None:
        key = f"count/once/{self.step}"
        await self.nodes[name].machine(Depot).once(key).add(key)
        self._count(key)
        self.answered.once.append((name, key))

    async def _publish(self, name: str, side: str) -> None:
        receipt = await self.nodes[name].topic("orders", int).publish(self.step)
        await receipt.final()
        self.answered.messages.append((receipt.id, time.time()))

    async def _map(self, name: str, side: str) -> None:
        receipt = await self.nodes[name].map("vans", int).set(f"van/{self.step}", self.step)
        await receipt.final()
        self.answered.map_keys[f"van/{self.step}"] = self.step

    async def _restart(self, name: str, side: str) -> None:
        await self.start(name, self.sides[side])

    async def _purge(self, name: str, side: str) -> None:
        await self.nodes[name].machine(Depot).purge()
        await asyncio.sleep(self.dice.choice([0, 10]))

    async def _days(self, name: str, side: str) -> None:
        for _ in range(self.dice.randrange(1, KEEP_DAYS + 2)):
            self.move_wall(25 * HOUR_MS)
            for node in self.nodes.values():
                await node.service("clock").confirm(date.fromtimestamp(time.time()))
        for each in self.sides[side]:
            with suppress(p2pmed.Conflict):  # a pass is under way
                await self.nodes[each].prune()

    async def _drive(self, name: str, side: str) -> None:
        (drive := self.folder / "drive").mkdir(exist_ok=True)
        for each in (name, "county", name):
            await exchange(self.nodes[each], drive)

    async def rest(self) -> None:
        """All are off for weeks. The first publishes before anybody confirms the date."""
        await self.stop("a", "b", "c")
        self.move_wall(20 * 24 * HOUR_MS)
        await self.start("a", [])
        await self.do("publish", "a", "both")
        await self.do("put", "a", "both")  # a log's last entry never expires
        await self.nodes["a"].service("clock").confirm(date.fromtimestamp(time.time()))
        await self.nodes["a"].prune()
        await self.regroup(self.sides)
        await self._confirm_all()
        await self.judge_messages()

    async def _confirm_all(self) -> None:
        homes = [*self.nodes.values(), *([self.office] if self.has_county else [])]
        for node in homes:
            await node.service("clock").confirm(date.fromtimestamp(time.time()))

    # --- the story ------------------------------------------------------------------------------

    async def play(self) -> None:
        await self.regroup(self.sides)
        for name in "abc":
            await asyncio.wait_for(self.nodes[name].machine(Depot).read(), PATIENCE_S)
        if self.has_county:
            await self.adopt()
        await self.work(self.dice.randrange(8))
        if self.rests:
            await self.rest()
        await self.level()
        splits = [(["a"], ["b", "c"]), (["a", "c"], ["b"])]
        old, new = self.dice.choice(splits if self.seats == 1 else splits[1:])
        await self.regroup({"old": old, "new": new})
        await self.do("put", "a", "old")
        if self.has_county:
            await self.do("drive", "a", "old")
        for name in new:
            await self.nodes[name].mesh.recover()
        await self.work(self.dice.randrange(4, 20))
        if self.has_county:
            await self.do("put", "b", "new")
            await self.do("drive", "b", "new")
            await self.judge_county(may_refuse=True)
        await self.rewind(old, new)
        await self.judge()

    async def level(self) -> None:
        nodes = [self.nodes[name] for name in "abc"]
        await asyncio.sleep(10 * self.seats)
        await until(lambda: len({e.status().height for e in nodes}) == 1, "one height", seconds=99)

    async def rewind(self, old: list[str], new: list[str]) -> None:
        """The old side's devices come one by one, or together, and may restart on the way."""
        await self.stop(*old)
        for name in self.dice.sample(old, len(old)):
            self.told.append(f"{name}: rewind")
            await self.start(name, ["a", "b", "c"])
            await asyncio.sleep(5)
            with suppress(Unavailable):  # it waits for a snapshot
                await self.nodes[name].mesh.recover(rewind=True)
            if self.dice.random() < 0.3:
                await asyncio.sleep(self.dice.random())
                await self.start(name, ["a", "b", "c"])
            await asyncio.sleep(self.dice.choice([0, 60]))
        self.sides = {"both": ["a", "b", "c"]}

    # --- the judge ------------------------------------------------------------------------------

    async def judge(self) -> None:
        for name in "abc":
            depot = self.nodes[name].machine(Depot)
            try:
                await asyncio.wait_for(depot.put("end", 0), PATIENCE_S)
            except TimeoutError:
                raise AssertionError(f"{name} does not answer: {depot.waiting_for()}") from None
        for name, key in self.answered.once:
            await self.nodes[name].machine(Depot).once(key).add(key)
        await asyncio.sleep(40)  # reports are settled
        await self.judge_rows()
        await self.judge_messages()
        if self.has_county:
            with suppress(Unavailable):
                await self.office.mesh.recover(rewind=True)
            for _ in range(2):
                await self.do("drive", "b", "both")
            await self.judge_county(may_refuse=False)

    async def reported_keys(self) -> set[str]:
        keys, reports = set(), self.nodes["b"].machine(Depot).overturned()
        with suppress(TimeoutError):
            while call := await asyncio.wait_for(anext(reports), 5):
                keys.update(row.key for row in call.rows)
        return keys

    async def judge_rows(self) -> None:
        rows, *others = [dict(await self.nodes[each].machine(Depot).read()) for each in "abc"]
        assert others == [rows, rows], "the nodes differ"
        for name in "abc":
            vans = dict(await self.nodes[name].map("vans", int).read())
            assert vans == self.answered.map_keys, "lost: a map's key"
        reported = await self.reported_keys()
        for key, writes in self.answered.last.items():
            _, newest = max(writes.values())
            is_contested = len(writes) > 1
            if is_contested and newest is None and "purge" in self.deletes:
                # A purge forgets a deletion, so it may count as made before the other side's write.
                newest = rows.get(key) if rows.get(key) == min(writes.values())[1] else None
            assert rows.get(key) == newest or (is_contested and key in reported), f"lost: {key}"
        for key, count in self.answered.counts.items():
            is_contested = key == "count/shared"
            assert rows.get(key) == count or (is_contested and key in reported), f"lost: {key}"
        contested = {key for key, writes in self.answered.last.items() if len(writes) > 1}
        assert reported <= {*contested, "count/shared"}, "a needless report"

    async def judge_messages(self) -> None:
        await asyncio.sleep(10)
        young = time.time() - KEEP_DAYS * 86_400
        for name in "abc":
            for message, written in self.answered.messages:
                assert written < young or self.nodes[name].find(message), "a message went early"

    async def judge_county(self, *, may_refuse: bool) -> None:
        try:
            rows = dict(await self.office.machine(Depot).read())
        except LocalProtocolError, NotFound:
            assert may_refuse, "the county does not follow"
            codes = {each.code for each in self.nodes["county"].findings.now()}
            assert "mesh_split" in codes, "the county does not show why it refuses"
        else:
            assert rows == dict(await self.nodes["b"].machine(Depot).read()), "superseded rows"


def play(folder: Path, seed: int) -> None:
    """Raises ``AssertionError``, with the steps as a note, if the judge finds a fault."""

    async def main(move_wall) -> None:
        story = Story(folder, seed, move_wall)
        try:
            await story.play()
        except Exception as error:
            error.add_note(f"seed {seed}: " + ", ".join(story.told))
            raise
        finally:
            await story.stop(*story.nodes)

    skipping_time.run(main, seed)
