"""A replicated key-value store over TCP and SQLite, which compacts its log and replaces a member.

The members run in one process here, but share only the address book.
"""

import argparse
import asyncio
import json
import os
import sqlite3
import struct
import tempfile
import time
from contextlib import closing, suppress
from functools import cache
from pathlib import Path
from typing import Literal

import msgspec
from nacl.exceptions import CryptoError
from nacl.public import Box
from nacl.signing import SigningKey, VerifyKey

from p2pmed.consensus import Member, Ready, public_key

Engine = Literal["raft", "bft"]

COMPACT_EVERY = 100  # BFT needs all members to compact at the same indexes, to the same bytes
FRAME = struct.Struct("!II")  # sender, length
BYTES_MAX = 8 << 20  # of a frame
BOOK: dict[int, tuple[int, bytes]] = {}  # by address: port and public key


def now() -> int:
    """Return the members' clock, in milliseconds."""
    return int(time.monotonic() * 1000)


class Store:
    """One member of the group, with its database and its connections."""

    def __init__(
        self, engine: Engine, folder: str, address: int, secret: bytes, founders: list[bytes]
    ) -> None:
        self.db = sqlite3.connect(Path(folder, f"{address}.db"))
        self.db.executescript(
            """PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL;
            CREATE TABLE IF NOT EXISTS log (key BLOB PRIMARY KEY, value BLOB);
            CREATE TABLE IF NOT EXISTS items (key TEXT PRIMARY KEY, value TEXT);
            CREATE TABLE IF NOT EXISTS applied AS SELECT 0 AS count;"""
        )
        rows = dict(self.db.execute("SELECT key, value FROM log"))
        (applied,) = self.db.execute("SELECT count FROM applied").fetchone()
        self.member = Member(
            engine, founders, secret, stored=rows, now=now(), applied=applied, index=address
        )
        self.address = address
        self.secret = secret
        self.applied = applied
        self.waiting: dict[str, asyncio.Event] = {}  # calls, by the id of their command or read
        self.queues: dict[int, asyncio.Queue[bytes]] = {}
        self.tasks: set[asyncio.Task[None]] = set()
        self.timer: asyncio.TimerHandle | None = None

    async def start(self) -> Store:
        """Listen, on the same port as before a restart, and begin to take part."""
        port = BOOK[self.address][0] if self.address in BOOK else 0
        self.server = await asyncio.start_server(self.accept, "127.0.0.1", port)
        _, port = self.server.sockets[0].getsockname()
        BOOK[self.address] = (port, public_key(self.secret))
        self.carry_out(self.member.tick(now()))
        return self

    async def stop(self) -> None:
        """Close the connections and the database."""
        self.server.close()
        while self.tasks:
            task = self.tasks.pop()
            task.cancel()
            await asyncio.wait([task])
        if self.timer:
            self.timer.cancel()
        self.db.close()

    async def put(self, key: str, value: str) -> None:
        """Store a value, and wait until it is committed.

        Set a timeout: this waits without a quorum, and also if the value arrives in a snapshot.
        """
        name = os.urandom(8).hex()
        command = msgspec.json.encode([name, key, value])
        await self.wait(name, self.member.propose(command, now()))

    async def get(self, key: str) -> str | None:
        """Read a value, with every write that was committed before the call."""
        name = os.urandom(8).hex()
        await self.wait(name, self.member.read(name, now()))
        row = self.db.execute("SELECT value FROM items WHERE key = ?", [key]).fetchone()
        return str(row[0]) if row else None

    async def wait(self, name: str, ready: Ready) -> None:
        """Carry out a step, and wait until the command or read with this name is finished."""
        self.waiting[name] = asyncio.Event()
        try:
            self.carry_out(ready)
            await self.waiting[name].wait()
        finally:
            del self.waiting[name]

    def carry_out(self, ready: Ready) -> None:
        """Do what the member asks for: store and apply, then send, then answer the callers."""
        finished = self.commit(ready)
        for receiver, message in ready.send:
            self.enqueue(receiver, message)
        for name in (*ready.reads, *finished):
            if name in self.waiting:
                self.waiting[name].set()
        if self.timer:
            self.timer.cancel()
        delay_s = (self.member.deadline - now()) / 1000
        self.timer = asyncio.get_running_loop().call_later(delay_s, self.tick)

    def tick(self) -> None:
        """Tell the member that its deadline has come."""
        self.carry_out(self.member.tick(now()))

    def commit(self, ready: Ready) -> list[str]:
        """Write a step to the database, and return the names of the commands that it applied."""
        finished = []
        member = self.member
        del self.member  # if the commit fails, it is ahead of its rows, and must never run again
        with self.db:  # the log's rows and the state go into one commit, before anything is sent
            self.db.executemany("REPLACE INTO log VALUES (?, ?)", ready.store.items())
            gone = [[key] for key, row in ready.store.items() if row is None]
            self.db.executemany("DELETE FROM log WHERE key = ?", gone)
            if ready.snapshot is not None:
                self.db.execute("DELETE FROM items")
                self.db.executemany("INSERT INTO items VALUES (?, ?)", json.loads(ready.snapshot))
            first = ready.index - len(ready.committed) + 1
            for index, command in enumerate(ready.committed, first):
                with suppress(msgspec.DecodeError, UnicodeError):  # under BFT it may be any bytes
                    name, key, value = msgspec.json.decode(command, type=tuple[str, str, str])
                    self.db.execute("REPLACE INTO items VALUES (?, ?)", [key, value])
                    finished.append(name)
                if index % COMPACT_EVERY == 0:
                    items = self.db.execute("SELECT * FROM items ORDER BY key").fetchall()
                    member.compact(index, json.dumps(items).encode())
            if ready.index != self.applied:
                self.applied = ready.index
                self.db.execute("UPDATE applied SET count = ?", [ready.index])
        self.member = member
        return finished

    def enqueue(self, receiver: int, message: bytes) -> None:
        """Queue a message for a peer, without waiting."""
        if receiver not in self.queues:
            self.queues[receiver] = asyncio.Queue(256)
            self.tasks.add(asyncio.create_task(self.send_to(receiver)))
        with suppress(asyncio.QueueFull):  # the member repeats what was lost
            self.queues[receiver].put_nowait(message)

    def box(self, peer: int) -> Box:
        """Make the cipher that only this member and the peer share, which proves the sender."""
        _, peer_key = BOOK[peer]
        theirs = VerifyKey(peer_key).to_curve25519_public_key()
        ours = SigningKey(self.secret).to_curve25519_private_key()
        return Box(ours, theirs)

    async def send_to(self, peer: int) -> None:
        """Send a peer its queued messages, and connect again after a failure."""
        while True:
            message = await self.queues[peer].get()
            with suppress(OSError, KeyError):
                _, writer = await asyncio.open_connection("127.0.0.1", BOOK[peer][0])
                box = self.box(peer)
                with closing(writer):
                    while True:
                        sealed = box.encrypt(self.address.to_bytes(4) + message)
                        writer.write(FRAME.pack(self.address, len(sealed)) + sealed)
                        await writer.drain()
                        message = await self.queues[peer].get()

    def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Start to read from a new connection."""
        task = asyncio.create_task(self.receive_from(reader))
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)
        task.add_done_callback(lambda _: writer.close())

    async def receive_from(self, reader: asyncio.StreamReader) -> None:
        """Hand each authentic message of a connection to the member."""
        box = cache(self.box)
        with suppress(OSError, EOFError, CryptoError):
            while True:
                header = await reader.readexactly(FRAME.size)
                sender, length = FRAME.unpack(header)
                if sender not in BOOK or length > BYTES_MAX:
                    return
                sealed = await reader.readexactly(length)
                opened = box(sender).decrypt(sealed)
                if opened[:4] == sender.to_bytes(4):  # not one of ours, sent back
                    self.carry_out(self.member.receive(sender, opened[4:], now()))


async def main(engine: Engine, folder: str) -> None:
    size = 3 if engine == "raft" else 4
    secrets = [os.urandom(32) for _ in range(size + 1)]
    founders = [public_key(secret) for secret in secrets[:size]]

    async def start(address: int) -> Store:
        store = Store(engine, folder, address, secrets[address], founders)
        return await store.start()

    stores = [await start(address) for address in range(size)]
    await asyncio.gather(*(stores[1].put(f"bed {n % 10}", f"stay {n}") for n in range(250)))
    print("bed 9:", await stores[2].get("bed 9"))

    lost = stores.pop(0)
    await lost.stop()  # permanently
    newcomer = await start(size)
    members = {n: public_key(secrets[n]) for n in range(1, size + 1)}
    for store in stores:  # under BFT, one member alone cannot change the group
        store.carry_out(store.member.change(members, now()))
    print("the newcomer reads bed 8:", await newcomer.get("bed 8"))
    print("members:", sorted(newcomer.member.members), "compacted:", newcomer.member.compacted)
    del BOOK[0]  # whoever finds the lost member's secret is no longer heard

    stopped = stores.pop(0)
    await stopped.stop()  # without the newcomer there would be no quorum now
    await newcomer.put("bed 9", "free")
    restarted = await start(stopped.address)
    print("after a restart, bed 9:", await restarted.get("bed 9"))
    for store in (*stores, newcomer, restarted):
        await store.stop()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("engine", nargs="?", choices=("raft", "bft"), default="raft")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        asyncio.run(main(arguments.engine, directory))
