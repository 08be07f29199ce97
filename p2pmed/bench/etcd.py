"""etcd with three members on loopback, where ``etcd`` and its client ``aetcd`` are installed."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack
from pathlib import Path

from p2pmed.bench.load import keep_calling
from p2pmed.bench.peer import NODES, READY_S, free_ports
from p2pmed.system.processes import NO_STREAMS, start_in_loop


async def etcd_rate(folder: Path, seconds: float, in_flight: int) -> float:
    """Puts a second, each flushed by a quorum; one client in this process makes them all."""
    import aetcd

    urls = [f"http://127.0.0.1:{port}" for port in free_ports(2 * NODES)]
    cluster = ",".join(f"{validator}={url}" for validator, url in enumerate(urls[NODES:]))
    async with AsyncExitStack() as stack:
        for validator, (own, peer) in enumerate(zip(urls[:NODES], urls[NODES:], strict=True)):
            words = (
                *("etcd", f"--name={validator}", f"--data-dir={folder}/etcd-{validator}"),
                *(f"--listen-client-urls={own}", f"--advertise-client-urls={own}"),
                *(f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}"),
                f"--initial-cluster={cluster}",
            )
            member = await start_in_loop(words, **NO_STREAMS)
            stack.push_async_callback(member.wait)
            stack.callback(member.kill)
        port, direct = int(urls[0].rpartition(":")[2]), {"grpc.enable_http_proxy": 0}
        client = await stack.enter_async_context(aetcd.Client("127.0.0.1", port, options=direct))
        await asyncio.wait_for(client.channel.channel_ready(), READY_S)
        done = await keep_calling(
            lambda key, value: client.put(key.encode(), value.encode()), seconds, in_flight
        )
    return len(done["times"]) / float(done["seconds"])
