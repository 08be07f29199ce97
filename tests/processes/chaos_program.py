"""One program of ``test_chaos.py``. It calls only public names, and prints all that it does."""

import asyncio
import dataclasses
import itertools
import json
import random
import secrets
import sys
import time
from contextlib import suppress

import p2pmed
from p2pmed.ledger.packed import log as write_log

GIVEN = json.loads(sys.argv[1])
PATIENCE_S = 3
WRONG_S = [0]
"""How far this program's wall clock is off."""
time.time = lambda true=time.time: true() + WRONG_S[0]
time.time_ns = lambda true=time.time_ns: true() + WRONG_S[0] * 10**9
FIELDS = [("value", str), ("token", int), *([("note", str, "")] if GIVEN["updated"] else [])]
Item = dataclasses.make_dataclass("Item", FIELDS)

# A checkpoint is nearly always under way, so every fault meets one.
write_log.LOG_WEIGHT_MIN, write_log.LOG_TO_PAGES, write_log.PACE = 16_384, 0, 1


class Log(p2pmed.Machine[Item]):
    @p2pmed.command
    def append(self, value: str, token: int = 0) -> int:
        if token and self.leases.get("pen") != token:
            raise p2pmed.CommandFailed("not the holder")
        place = len(self.rows) or 1
        self.rows[f"item/{place:08}"] = Item(value, token)
        self.rows["last"] = Item(value, place)
        return place


def tell(what, **more):
    """All hosts share the monotonic clock."""
    print(json.dumps({"what": what, "at": time.monotonic(), **more}), flush=True)


async def append(log, token=0):
    value, began = secrets.token_hex(8), time.monotonic()
    tell("called", value=value)
    for attempt in itertools.count(1):  # a fixed patience below a slow host's latency never ends
        with suppress(TimeoutError):  # then again, with the same key
            try:
                async with asyncio.timeout(PATIENCE_S * attempt):
                    place = await log.once(value).append(value, token)
            except p2pmed.DiskFull:
                await asyncio.sleep(1)
                continue
            except p2pmed.CommandFailed:
                return tell("refused", value=value, token=token)
            return tell("appended", value=value, place=place, began=began)
    return None


async def read(log, *, local=False):
    began = time.monotonic()
    with suppress(TimeoutError, p2pmed.DiskFull):
        async with asyncio.timeout(PATIENCE_S):
            rows = await log.read("last", local=local)
        tell("local" if local else "read", place=rows["last"].token if rows else 0, began=began)


async def hold(log):
    with suppress(p2pmed.LeaseLost, p2pmed.DiskFull):
        async with log.lease("pen", 3) as lease:
            began = time.monotonic()
            try:
                await append(log, lease.token)
            finally:
                tell("held", token=lease.token, began=began)


async def report(log):
    async for call in log.overturned():
        tell(
            "overturned", value=call.arguments["value"], first=call.first.value, now=call.now.value
        )


async def repeat(step):
    while True:
        await step()
        await asyncio.sleep(random.uniform(0.1, 0.6))


async def main():
    lines = asyncio.StreamReader()
    loop = asyncio.get_running_loop()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    joining = p2pmed.join(GIVEN["folder"], GIVEN["invitation"], Log, **GIVEN["options"])
    async with joining as node, asyncio.TaskGroup() as group:
        log = node.machine(Log)
        tell("open", key=node.key.hex())

        async def seats():
            tell(
                "seats",
                count=len(node.mesh.status()["seats"]),
                ledger=node.ledger.hex(),
                leads=node.status().is_leader,
            )

        steps = [append, append, read, hold, lambda log: read(log, local=True), lambda _: seats()]
        work = [group.create_task(repeat(lambda step=step: step(log))) for step in steps]
        reporting = group.create_task(report(log))
        while words := (await lines.readline()).decode().split():
            if words[0] == "remove":
                await node.mesh.remove((bytes.fromhex(words[1]),))
            elif words[0] == "clock":
                WRONG_S[0] = int(words[1])
            elif words[0] == "rest":
                for task in work:
                    task.cancel()
                await asyncio.wait(work)
                await log.append(secrets.token_hex(8))  # after all that it has sent
            else:
                tell("log", items=[[i.value, i.token] for i in (await log.read("item/")).values()])
            tell(f"done {words[0]}")
        for task in (*work, reporting):
            task.cancel()


asyncio.run(main())
