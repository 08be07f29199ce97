"""A program that stops its event loop without closing its node ends, and loses nothing."""

from __future__ import annotations

import asyncio
import os
import sys
from pathlib import Path

import pytest

from p2pmed import open_node
from p2pmed.aio.threads import OnLoop, in_thread
from p2pmed.medical import Demographics, PatientName
from p2pmed.node.home.config import Config
from p2pmed.node.node import Node
from p2pmed.testing.homes import PASSPHRASE, local_network

STATUS = {"end": 0, "exit": 3, "exception": 1, "closed loop": 0}


@pytest.mark.parametrize(
    "ending", ["end", *(pytest.param(each, marks=pytest.mark.slow) for each in [*STATUS][1:])]
)
async def test_the_program_ends_and_keeps_what_was_acknowledged(ending: str) -> None:
    """Also while writes are under way, and a thread waits for the loop."""
    async with local_network() as network:
        home = network.home("clinic")
        paths = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
        program = await asyncio.create_subprocess_exec(
            sys.executable, __file__, str(home), ending, env=paths, stdout=asyncio.subprocess.PIPE
        )
        try:
            told, _ = await asyncio.wait_for(program.communicate(), 60)
        finally:
            if program.returncode is None:
                program.kill()
                await program.wait()
        assert program.returncode == STATUS[ending]
        acknowledged = [bytes.fromhex(each) for each in told.decode().split()]
        assert len(acknowledged) >= 5
        async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
            assert all(map(node.find, acknowledged))


async def _work(node: Node) -> list[asyncio.Task[None]]:
    enough, proxy = asyncio.Semaphore(0), OnLoop(node)

    async def register() -> None:
        while True:
            who = Demographics(
                patient=node.patients.new_pseudonym(), names=(PatientName(family="Aye"),)
            )
            _, receipt = await node.patients.register(who)
            sys.stdout.write(f"{receipt.id.hex()}\n")
            enough.release()

    def read() -> None:
        while proxy.key:
            pass

    tasks = [asyncio.create_task(register()), asyncio.create_task(in_thread(read))]
    for _ in range(5):
        await enough.acquire()
    return tasks


if __name__ == "__main__":
    loop, config = asyncio.new_event_loop(), Config(host="127.0.0.1", port=0, discovery=False)
    opening = open_node(Path(sys.argv[1]), passphrase=PASSPHRASE, config=config)
    working = loop.run_until_complete(_work(loop.run_until_complete(opening.__aenter__())))
    match sys.argv[2]:
        case "exit":
            sys.exit(3)
        case "exception":
            raise ValueError
        case "closed loop":
            loop.close()
