"""Real processes are killed while they fetch an attachment, and while they add one."""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from p2pmed.node.home.config import Config, write_config
from p2pmed.node.node import Node
from p2pmed.replica.attachments.messages import RequestBytes
from p2pmed.replica.attachments.step import Step
from p2pmed.storage.shelf import Shelf
from p2pmed.testing.files import made_file
from p2pmed.testing.homes import PASSPHRASE, local_network, until
from p2pmed.wire.chunks import CHUNK_BYTES
from p2pmed.wire.fragments import has_coder

SIZE = 50_000_000
ADDS = Path(__file__).with_name("attach_script.py")


async def film() -> AsyncIterator[bytes]:
    for number in range(SIZE // 1_000_000):
        yield number.to_bytes(8, "big") * 125_000


def count_given(node: Node) -> list[int]:
    """Bytes that ``node`` is asked for, summed up in one cell."""
    engine = node.inner.replica.attachment_driver.engine
    assert engine is not None
    giving, given = engine._giving, [0]
    on_request = giving.on_request

    def counted(step: Step, peer: bytes, ask: RequestBytes) -> None:
        given[0] += ask.length
        on_request(step, peer, ask)

    giving.on_request = counted  # type: ignore[method-assign]
    return given


@contextmanager
def running(home: Path) -> Iterator[subprocess.Popen[bytes]]:
    command = [sys.executable, "-m", "p2pmed", "run", "--home", str(home), "--json"]
    environment = {**os.environ, "P2PMED_PASSPHRASE": PASSPHRASE}
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, env=environment) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.lengthy
async def test_a_killed_fetch_goes_on_where_it_was() -> None:
    """Equal bytes at the end, and of each giver at most one chunk was given twice."""
    async with local_network("clinic", "hospital") as network:
        here, there = network.nodes
        await network.in_sight()
        attached = await here.attachments.add(film(), type="video/mp4")
        file = attached.link.file
        await until(
            lambda: file in there.inner.replica.attachment_driver.engine.held, "a copy", seconds=60
        )
        given = [count_given(here), count_given(there)]
        home = network.home("clinic")
        peers = tuple(f"127.0.0.1:{node.port}" for node in network.nodes)
        config = Config(host="127.0.0.1", port=0, discovery=False, peers=peers)
        (home / "p2pmed.toml").write_text(write_config(config))
        whole = home / "files" / file.hex()
        with running(home) as process:
            await until(lambda: sum(map(sum, given)) > SIZE // 2, "half of it", seconds=60)
            process.kill()
        assert not whole.exists()
        with running(home):
            await until(whole.exists, "all of it", seconds=60)
        first = network.folder / "01-clinic" / "files" / file.hex()
        assert whole.read_bytes() == first.read_bytes()
        size = whole.stat().st_size
        assert size <= sum(map(sum, given)) <= size + len(given) * CHUNK_BYTES


def take_in(folder: Path, content: bytes) -> bytes:
    """Put a file into a home as one that came from another node; its name."""
    name, whole = made_file(content)
    shelf = Shelf(folder)
    shelf.begin(name, len(content))
    shelf.write(name, 0, whole)
    shelf.finish(name)
    return name


@pytest.mark.parametrize("spread", [(), ("2", "3")], ids=["whole", "fragments"])
@pytest.mark.parametrize("moment", ["before", "after"])
@pytest.mark.promise("attachments.md", "What node.attachments.add returned")
async def test_who_is_killed_while_adding_keeps_only_what_an_entry_names(
    moment: str, spread: tuple[str, ...]
) -> None:
    """The next start deletes what no entry tells of, and nothing that came from others."""
    if spread and not has_coder():
        pytest.skip("the extra `erasure` is not installed")
    async with local_network() as network:
        home = network.home("clinic")
        others = take_in(home / "files", b"of another, whose entry has not come yet")
        command = [sys.executable, str(ADDS), str(home), moment, *spread]
        killed = await asyncio.to_thread(subprocess.run, command, check=False)
        assert killed.returncode == (9 if sys.platform == "win32" else -9)
        made = (3 if spread else 1) if moment == "after" else 0
        node = await network.open(home)
        engine = node.inner.replica.attachment_driver.engine
        assert engine is not None
        assert len(engine.wanted) == made
        assert set(engine.held) == {others, *engine.wanted}
        names = {path.name for path in (home / "files").iterdir()}
        assert names == {file.hex() for file in engine.held}
