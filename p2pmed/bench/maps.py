"""How fast keys that were written offline reach a second node, on p2pmed or on PouchDB.

``python -m p2pmed.bench.maps p2pmed|PouchDB FOLDER KEYS`` holds both nodes in one process, on
loopback, and prints keys a second. Each side stores on disk; PouchDB neither signs nor encrypts.
"""

import asyncio
import json
import os
import sys
import time
from itertools import chain
from pathlib import Path
from typing import Final

import p2pmed
from p2pmed.errors import ConfigError
from p2pmed.mesh.maps.rows import MAP_PREFIXES
from p2pmed.mesh.maps.rules import MAP_WRITE
from p2pmed.replica.events import Prune
from p2pmed.system.processes import start_in_loop
from p2pmed.world import Space, rows_under

VALUE_BYTES: Final = 500
FIELDS: Final = 5
SIZE_KEYS: Final = 100
SCRIPT: Final = Path(__file__).with_name("pouchdb.js")
POUCHDB_PACKAGES: Final = "pouchdb-node@9 express-pouchdb@4"
_CONFIG: Final = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)


def _value() -> dict[str, str]:
    return {f"field{n}": os.urandom(VALUE_BYTES // FIELDS // 2).hex() for n in range(FIELDS)}


async def _keys_a_second(folder: Path, count: int, *, together: bool) -> float:
    """Measure how many keys a second reach a validator from a follower that wrote them offline."""
    invitation = p2pmed.invite(folder / "first")
    async with p2pmed.join(folder / "first", invitation, config=_CONFIG) as receiver:
        near = [f"127.0.0.1:{receiver.port}"]
        async with p2pmed.join(folder / "second", invitation, config=_CONFIG, peers=near) as writer:
            await (await writer.map("warm-up").set("key", 1)).final()
    async with p2pmed.join(folder / "second", config=_CONFIG) as writer:
        board = writer.map("board", dict[str, str])
        keys = [f"key{number:06}" for number in range(count)]
        writes = (board.set(key, _value()) for key in keys)
        receipts = await asyncio.gather(*writes) if together else [await each for each in writes]
        async with p2pmed.join(folder / "first", config=_CONFIG) as receiver:
            began = time.perf_counter()
            receiver.dial(f"127.0.0.1:{writer.port}")
            await receipts[-1].replicated(1)
            arrived = await receiver.map("board", dict[str, str]).get(keys[-1])
            seconds = time.perf_counter() - began
            assert arrived == await board.get(keys[-1])
            assert len(await receiver.map("board").read()) == count
    return count / seconds


async def _sizes(folder: Path, rounds: int, keys: int) -> tuple[int, int]:
    """Measure the bytes that remain after ``rounds`` writes of each key have expired.

    Returns the growth of the map's rows, and the growth of the whole database.
    """
    async with p2pmed.join(folder, p2pmed.invite(folder), config=_CONFIG) as node:
        await (await node.map("warm-up").set("key", 1)).final()
        before = _stored_bytes(node)
        board = node.map("board", dict[str, str])
        receipts = await asyncio.gather(*(board.set(str(key), _value()) for key in range(keys)))
        for number in range(1, rounds):
            name = f"field{number % FIELDS}"
            changes = (board.update(str(key), **{name: _value()[name]}) for key in range(keys))
            receipts = await asyncio.gather(*changes)
            await receipts[-1].final()
        # A log's last transaction never expires, so it must not be one of this map.
        await (await node.map("warm-up").set("key", 2)).final()
        await node.inner.ask(lambda request: Prune(request, {MAP_WRITE.name: 0}, 0, dry=False))
        after = _stored_bytes(node)
    return after[0] - before[0], after[1] - before[1]


def _stored_bytes(node: p2pmed.Node) -> tuple[int, int]:
    """Return the size in bytes of the maps' rows, and of all rows of the database."""
    rows = (row for space in Space for row in rows_under(node.desk.disk, space, b""))
    of_maps = (row for prefix in MAP_PREFIXES for row in node.final_state().scan(prefix))
    return sum(map(len, chain(*of_maps))), sum(map(len, chain(*rows)))


async def _ours(folder: Path, count: int) -> dict[str, float]:
    """Measure p2pmed's shared map, and return four figures.

    ``growth`` is a map's size after many writes of each key, divided by its size after one.
    ``left`` is the bytes that each expired write leaves outside the map. ``together`` and
    ``singly`` are keys synced a second, for keys written concurrently and one at a time.
    """
    rounds = count // 10
    once, _ = await _sizes(folder / "once", 1, SIZE_KEYS)
    often, _ = await _sizes(folder / "often", rounds, SIZE_KEYS)
    of_map, in_all = await _sizes(folder / "one key", rounds, 1)
    return {
        "growth": often / once,
        "left": (in_all - of_map) / rounds,
        "together": await _keys_a_second(folder / "together", count, together=True),
        "singly": await _keys_a_second(folder / "singly", count, together=False),
    }


async def _pouchdb(folder: Path, count: int) -> dict[str, float]:
    arguments = map(str, (SCRIPT, folder, count, VALUE_BYTES, FIELDS))
    node = await start_in_loop(["node", *arguments])
    printed, _ = await node.communicate()
    if node.returncode:
        hint = f"run `npm install {POUCHDB_PACKAGES}`, and name its node_modules in NODE_PATH"
        raise ConfigError("PouchDB did not run", hint=hint)
    figures: dict[str, float] = json.loads(printed)
    return figures


if __name__ == "__main__":
    library, place, keys_text = sys.argv[1:]
    measure = _pouchdb if library == "PouchDB" else _ours
    print(json.dumps(asyncio.run(measure(Path(place), int(keys_text)))))
