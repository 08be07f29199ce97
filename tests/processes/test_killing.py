"""``kill -9`` of the nodes of a running mesh, in turn, hundreds of times: nothing is lost.

What a kill waits for is counted in answers and blocks, not in seconds: everybody writes, the mesh
decides a block that it had not decided at the last kill, and the victim dies while it is asked to
write. Then its database is copied as the kill left it, and what it had acknowledged is looked for
in the copy: peers could bring it back later, and hide a loss.

``P2PMED_KILLS`` is the number of kills, shared by the engines. They come in rounds, each with a
mesh of its own that is judged at its end. With ``P2PMED_PARTS`` (``tests/harness/parts.py``) an
ended run goes on after its last whole round.
"""

from __future__ import annotations

import asyncio
import os
import shutil
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

import pytest
from frequent_checkpoints import checkpoint_pages
from histories import prefix_faults
from parts import Parts

from p2pmed.storage.sqlite import open_disk
from p2pmed.testing.census import take_census
from p2pmed.testing.namespaces import Loopback
from p2pmed.testing.processes import NotKnown, NotRequested, RealMesh, RealNode, real_mesh, until
from p2pmed.world import Space

APPLICATION = Path(__file__).with_name("application")
NODES = {"raft": 3, "bft": 4}
KILLS = int(os.environ.get("P2PMED_KILLS", "4")) // len(NODES)
ROUND = 25
"""Kills of one mesh: a founding costs as much as five."""
WRITES = 3
"""Of each other node around a kill."""
MOMENT_S = 0.1
"""The longest from an answer to the kill: a block is decided in it, at any pace of the machine."""
SETTLE_S = 600


@dataclass(slots=True)
class Client:
    """Writes at one node, whatever happens to it."""

    node: RealNode
    acknowledged: list[bytes] = field(default_factory=list)
    looked_for: int = 0
    """How many of them were found on the disk of the killed node."""

    async def write(self) -> bool:
        """Whether one more write was acknowledged."""
        fields = {"key": self.node.name, "old": "", "new": str(len(self.acknowledged))}
        try:
            told = await self.node.ask("general.submit", 60, kind="register.set", fields=fields)
        except NotRequested, NotKnown:
            return False
        self.acknowledged.append(bytes.fromhex(told["id"]))
        return True

    async def write_until_killed(self) -> None:
        while await self.write():
            pass

    async def write_some(self) -> None:
        for _ in range(WRITES):
            await self.write()

    async def lost(self, folder: Path) -> int:
        """What the killed node's disk lacks of what was acknowledged since its last kill."""
        fresh = self.acknowledged[self.looked_for :]
        self.looked_for = len(self.acknowledged)
        folder.mkdir()
        for name in ("node.db", "node.db-wal"):
            if (self.node.home / name).exists():
                shutil.copyfile(self.node.home / name, folder / name)
        missing = await lacks(folder, fresh)
        shutil.rmtree(folder)
        return missing


async def lacks(home: Path, wanted: Sequence[bytes]) -> int:
    """How many of the ``wanted`` entries are not in a stopped node's database."""
    async with open_disk(home / "node.db", create=False) as disk:
        places = [disk.get(Space.ENTRY_ID, name) for name in wanted]
        return sum(not place or disk.get(Space.ENTRY, place) is None for place in places)


async def kill(victim: Client, others: Sequence[Client], dice: Random) -> None:
    """Kill the victim while everybody writes."""
    async with asyncio.TaskGroup() as group:
        for client in others:
            group.create_task(client.write_some())
        assert await victim.write(), victim.node.last_output()
        group.create_task(victim.write_until_killed())
        await asyncio.sleep(dice.uniform(0, MOMENT_S))
        assert not victim.node.has_died(), victim.node.last_output()
        await victim.node.kill()


async def kill_in_turn(mesh: RealMesh, clients: Sequence[Client], kills: int, dice: Random) -> int:
    """Kill one node after the other; how many acknowledged writes their disks lacked."""
    lost = height = 0
    for number in range(kills):
        victim = clients[number % len(clients)]
        others = [client for client in clients if client is not victim]

        async def goes_on(node: RealNode = victim.node, before: int = height) -> bool:
            nonlocal height
            height = (await mesh.status(node)).get("height", 0)
            return height > before

        await others[0].write()
        await until(goes_on, f"{victim.node.name} decides a block after {height}")
        await kill(victim, others, dice)
        lost += await victim.lost(victim.node.home / "left")
        await victim.node.start()
    return lost


async def judge(mesh: RealMesh, clients: Sequence[Client]) -> dict[str, int]:
    """End all processes and count what their homes hold."""
    await mesh.settle(SETTLE_S)
    await mesh.close()
    assert await checkpoint_pages(mesh.nodes[0].home), "no checkpoint"
    wanted = [name for client in clients for name in client.acknowledged]
    census = await take_census({node.name: node.home for node in mesh.nodes}, mesh.network)
    return {
        "acknowledged": len(wanted),
        "blocks": census.height(mesh.ledger),
        "lacking": sum([await lacks(node.home, wanted) for node in mesh.nodes]),
        "diverged": census.diverged,
        "faults": len(prefix_faults(census, mesh.ledger)),
    }


async def play(engine: str, kills: int, folder: Path, dice: Random) -> dict[str, int]:
    """Found a mesh, kill its nodes so often, and count what came of it."""
    environment = {"PYTHONPATH": str(APPLICATION), "ALWAYS_IN_A_CHECKPOINT": "1"}
    hosts = Loopback(NODES[engine])
    async with real_mesh(folder, hosts, engine, environment=environment, forked=True) as mesh:
        clients = [Client(node) for node in mesh.nodes]
        lost = await kill_in_turn(mesh, clients, kills, dice)
        found = await judge(mesh, clients)
    return {"kills": kills, "lost": lost, **found}


@pytest.mark.timeout(0 if KILLS > ROUND else 240)  # each wait has its own end
@pytest.mark.parametrize("engine", sorted(NODES))
async def test_kills_in_a_running_mesh_lose_nothing(engine: str, tmp_path: Path) -> None:
    """What was acknowledged is on the killed disk, then on every disk, and all agree on blocks."""
    if not sys.platform.startswith("linux"):
        pytest.skip("only Linux has more than one loopback address")
    parts = Parts(f"kills of {engine}")
    while (missing := KILLS - parts.total["kills"]) > 0:
        folder = tmp_path / str(parts.count)
        folder.mkdir()
        dice = Random(f"{engine}/{parts.count}")
        print(parts.add(**await play(engine, min(missing, ROUND), folder, dice)), flush=True)
        shutil.rmtree(folder)
    faults = ("lost", "lacking", "diverged", "faults")
    assert [parts.total[fault] for fault in faults] == [0] * len(faults)
