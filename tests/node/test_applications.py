"""The library runs without medicine, and any application gets the hooks that medicine uses."""

import asyncio
import subprocess
import sys
from contextlib import asynccontextmanager

import pytest

import p2pmed
from p2pmed.functions import Function, act
from p2pmed.node.operations import Arguments, operation_of
from p2pmed.testing import PASSPHRASE, local_network

OPENS = """
import asyncio, sys, p2pmed
from p2pmed.testing import PASSPHRASE, local_network

async def main():
    async with local_network() as network:
        opening = p2pmed.open_node(
            network.home("device"), passphrase=PASSPHRASE, medicine=False,
            config=p2pmed.Config(host="127.0.0.1", port=0, discovery=False),
        )
        async with opening as node:
            await node.found_mesh()
            receipt = await node.topic("news").publish(b"hello")
            await receipt.final(timeout=60)
            node.service("itself").show(receipt.id.hex())
            node.status()

asyncio.run(main())
import p2pmed.app.web.server, p2pmed.app.web.pages.operation_forms
print(*(name for name in sys.modules if name.startswith("p2pmed.medical")))
"""


def test_a_node_and_the_web_frame_load_no_medicine():
    done = subprocess.run([sys.executable, "-c", OPENS], capture_output=True, text=True)
    assert (done.returncode, done.stderr, done.stdout.strip()) == (0, "", "")


ONE_TOPIC = """
import asyncio, sys, p2pmed
from p2pmed.node.home import drive_watch

drive_watch.LOOK_S = 0.01

async def main():
    async with p2pmed.join("home", p2pmed.invite("home"), loopback=True) as node:
        news = node.topic("news")
        await (await news.publish(b"hello")).final(timeout=60)
        assert (await anext(news.subscribe("screen"))).data == b"hello"
        node.status()

drive_watch.mounted_drives = list
asyncio.run(main())
print(*(name for name in sys.modules if name.startswith(("p2pmed.app", "p2pmed.medical"))))
"""


def test_a_node_with_one_topic_loads_nothing_of_the_clinics_program(tmp_path):
    program = [sys.executable, "-c", ONE_TOPIC]
    done = subprocess.run(program, cwd=tmp_path, capture_output=True, text=True)
    assert (done.returncode, done.stderr, done.stdout.strip()) == (0, "", "")


OPENS_ON_DISK = """
import asyncio, sys, p2pmed

async def main():
    async with p2pmed.open_node(sys.argv[1], passphrase=sys.argv[2], network=False) as node:
        assert node.patients.new_pseudonym()

asyncio.run(main())
print(*{"aiohttp", "zeroconf"} & set(sys.modules))
"""


async def test_a_node_without_a_network_loads_no_library_for_one():
    pytest.importorskip("p2pmed.medical")
    async with local_network() as network:
        program = [sys.executable, "-c", OPENS_ON_DISK, network.home("clinic"), PASSPHRASE]
        done = subprocess.run(program, capture_output=True, text=True)
    assert (done.returncode, done.stderr, done.stdout.strip()) == (0, "", "")


async def test_the_library_and_a_facilitys_keys_need_no_medicine():
    pytest.importorskip("p2pmed.medical")
    async with (
        local_network() as network,
        p2pmed.open_node(
            network.home("clinic", place="county/village"),
            passphrase=PASSPHRASE,
            medicine=False,
            config=p2pmed.Config(host="127.0.0.1", port=0, discovery=False),
        ) as node,
    ):
        await node.found_mesh()
        await (await node.topic("news").publish(b"hello")).final(timeout=60)
        desk, own = node.desk, node.desk.reader("clinic 1")
        assert desk.readers_at("county/village") == [own]
        assert desk.reader("place:county/village") == own
        assert desk.readers_at("county/elsewhere") == []
        assert await desk.library.read(lambda rows: rows.execute("SELECT 1").fetchone()) == (1,)


class Board:
    def __init__(self, desk):
        self.desk = desk

    @act()
    def show(self) -> dict[str, int]:
        """Show the board."""
        return {"notes": 0}


class Recorder(p2pmed.Application):
    def __init__(self):
        self.calls, self.is_full, self.working = [], False, asyncio.Event()

    def functions(self):
        return [Function(name="board", help="", service=f"{__name__}:Board", attribute="board")]

    def attach(self, node):
        self.calls.append("attach")

    def tasks(self, node):
        return [self.work]

    async def work(self):
        self.working.set()

    @asynccontextmanager
    async def running(self, node):
        self.calls.append("start")
        yield
        self.calls.append("stop")

    def before_write(self, node, bodies, drafts, local):
        if self.is_full:
            raise p2pmed.ConfigError("the board is full")
        return local

    def after_write(self, node, receipts):
        self.calls += [each.id for each in receipts]

    @asynccontextmanager
    async def operation(self, node, act, notes):
        yield
        notes["asked"] = act.operation

    def closed(self, node):
        self.calls.append("closed")


async def test_an_application_takes_part_in_a_nodes_life():
    application = Recorder()
    async with (
        local_network() as network,
        p2pmed.open_node(
            network.home("device"),
            passphrase=PASSPHRASE,
            medicine=False,
            applications=[application],
            config=p2pmed.Config(host="127.0.0.1", port=0, discovery=False),
        ) as node,
    ):
        await application.working.wait()
        written = await node.topic("news").publish(b"one")
        application.is_full = True
        with pytest.raises(p2pmed.ConfigError, match="full"):
            await node.topic("news").publish(b"two")
        answer = await operation_of(node, "board.show")(node, Arguments({}), print)
        assert answer == {"notes": 0, "asked": "board.show"}
    assert application.calls == ["attach", "start", written.id, "stop", "closed"]


STARTS = """
import asyncio, sys, p2pmed
from p2pmed.medical.care.messages import rows
from p2pmed.node.hosting import services

def built():
    print(*(f"p2pmed.medical.{each}.service" in sys.modules for each in sys.argv[3:]))

async def main():
    services.LOOK_S = 0.01
    config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
    async with p2pmed.open_node(sys.argv[1], passphrase=sys.argv[2], config=config) as node:
        await asyncio.sleep(0.1)
        built()
        rows.ERASED.put(node.desk.disk, b"key", b"number")
        while "messages" not in vars(node):
            await asyncio.sleep(0.01)
        built()

asyncio.run(main())
"""


async def test_a_service_with_a_task_is_built_when_one_of_its_tables_has_a_row():
    pytest.importorskip("p2pmed.medical")
    async with local_network() as network:
        asked = network.home("clinic"), PASSPHRASE, "care.messages", "insurance.scheme"
        program = [sys.executable, "-c", STARTS, *asked]
        done = subprocess.run(program, capture_output=True, text=True, timeout=120)
        assert done.stdout.splitlines() == ["False False", "True False"], done.stderr
