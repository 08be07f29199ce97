"""The processor time of a live message to three subscribers, on p2pmed or on zenoh.

``python -m p2pmed.bench.live p2pmed|zenoh FOLDER SECONDS`` holds all four nodes in one process, on
loopback, and prints microseconds for each message. zenoh neither signs nor encrypts.
"""

from __future__ import annotations

import asyncio
import json
import os
import queue
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path
from typing import Any, Final

import p2pmed
from p2pmed.bench.peer import free_ports

SUBSCRIBERS: Final = 3
MESSAGE_BYTES: Final = 500
LOADS: Final = {"single": 1, "burst": 1_000}
"""For each figure, how many messages are published before waiting for the subscribers."""
SETTLE_S: Final = 2.0
"""Seconds allowed for connecting and subscribing, which are not measured."""
ARRIVAL_S: Final = 30.0

Exchange = Callable[[list[bytes]], Awaitable[None]]
"""Publishes messages, and returns when each subscriber has all of them."""


async def _measure(exchange: Exchange, seconds: float) -> dict[str, float]:
    await asyncio.sleep(SETTLE_S)
    figures = {}
    for name, count in LOADS.items():
        messages = [os.urandom(MESSAGE_BYTES) for _ in range(count)]
        async with asyncio.timeout(seconds + ARRIVAL_S):
            await exchange(messages)
            sent, began, end = 0, time.process_time(), time.monotonic() + seconds
            while not sent or time.monotonic() < end:
                await exchange(messages)
                sent += count
            figures[name] = (time.process_time() - began) / sent * 1e6
    return figures


async def _ours(folder: Path, seconds: float) -> dict[str, float]:
    invitation = p2pmed.invite(folder / "0")
    async with AsyncExitStack() as stack:
        nodes: list[p2pmed.Node] = []
        for number in range(1 + SUBSCRIBERS):
            peers = [f"127.0.0.1:{each.port}" for each in nodes]
            joining = p2pmed.join(folder / str(number), invitation, peers=peers, loopback=True)
            nodes.append(await stack.enter_async_context(joining))
        sender, *others = (each.topic("news", live=True) for each in nodes)
        streams = [each.subscribe() for each in others]

        async def exchange(messages: list[bytes]) -> None:
            for message in messages:
                await sender.publish(message)
            for stream in streams:
                for _ in messages:
                    await anext(stream)

        return await _measure(exchange, seconds)


async def _zenoh(seconds: float) -> dict[str, float]:
    import zenoh

    address = f"tcp/127.0.0.1:{free_ports(1)[0]}"
    arrived: queue.SimpleQueue[bytes] = queue.SimpleQueue()

    def session(side: str) -> Any:
        scouting = {"multicast": {"enabled": False}, "gossip": {"enabled": False}}
        config = {"mode": "peer", "scouting": scouting, "listen": {"endpoints": []}}
        config[side] = {"endpoints": [address]}
        return zenoh.open(zenoh.Config.from_json5(json.dumps(config)))

    with ExitStack() as stack:
        first = stack.enter_context(session("listen"))
        sender = first.declare_publisher("news", congestion_control=zenoh.CongestionControl.BLOCK)
        for _ in range(SUBSCRIBERS):
            other = stack.enter_context(session("connect"))
            stack.enter_context(
                other.declare_subscriber("news", lambda got: arrived.put(got.payload.to_bytes()))
            )

        async def exchange(messages: list[bytes]) -> None:
            for message in messages:
                sender.put(message)
            for _ in range(SUBSCRIBERS * len(messages)):
                arrived.get(timeout=ARRIVAL_S)  # zenoh has threads of its own

        return await _measure(exchange, seconds)


if __name__ == "__main__":
    library, place, load_s = sys.argv[1], Path(sys.argv[2]), float(sys.argv[3])
    work = _zenoh(load_s) if library == "zenoh" else _ours(place, load_s)
    print(json.dumps(asyncio.run(work)))
