"""Attachments in fragments, over real nodes: each at another, any few enough, lost ones mended."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest

from p2pmed import extras
from p2pmed.app.drives.bundle_export import export_bundle, missing_files
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.errors import ConfigError, InvalidTransaction, LocalProtocolError, Unavailable
from p2pmed.medical.patient.attachments.streams import fetch_layout, fitting
from p2pmed.medical.record.attachments import Link, read_link
from p2pmed.node.home.config import Config
from p2pmed.node.node import Node, open_node
from p2pmed.replica.attachments.placement import rank
from p2pmed.testing.homes import PASSPHRASE, LocalNetwork, local_network, until
from p2pmed.wire.fragments import Layout
from p2pmed.wire.hashing import labelled_digest

pytest.importorskip("zfec", reason="the extra `erasure` is not installed")

CONTENT = b"".join(number.to_bytes(8, "big") for number in range(60_000))


async def once(content: bytes) -> AsyncIterator[bytes]:
    yield content


def held(node: Node, link: Link) -> list[int]:
    """The places of the fragments that ``node`` holds."""
    files = link.layout.files
    return [
        at
        for at, file in enumerate(files)
        if file in node.inner.replica.attachment_driver.engine.held
    ]


async def spread_out(here: Node, *others: Node) -> Link:
    """Attach ``here``, as many fragments as nodes, any two enough; wait until each has its own."""
    engine, nodes = here.inner.replica.attachment_driver.engine, 1 + len(others)
    await until(lambda: len(engine.copies.nodes_for(1)) == nodes, "all have room")
    attached = await here.attachments.add(once(CONTENT), spread=(2, nodes))
    await until(lambda: all(held(node, attached.link) for node in others), "fragments spread")
    return attached.link


@asynccontextmanager
async def clinic(network: LocalNetwork) -> AsyncIterator[Node]:
    """One more node, which is gone after the block."""
    peers = tuple(f"127.0.0.1:{node.port}" for node in network.nodes)
    config = Config(host="127.0.0.1", port=0, discovery=False, peers=peers)
    async with open_node(network.home("clinic"), passphrase=PASSPHRASE, config=config) as node:
        network.nodes.append(node)
        yield node
    network.nodes.remove(node)


def lose(node: Node, link: Link, place: int) -> bytes:
    """Its disk has lost this fragment; the name of that."""
    file = link.layout.files[place]
    node.attachments._shelf.drop(file)
    del node.inner.replica.attachment_driver.engine.held[file]
    return file


async def read(node: Node, link: Link) -> bytes:
    async with asyncio.timeout(60), node.attachments.open(link) as reader:
        return await reader.read()


async def test_each_fragment_is_at_another_node_and_any_two_are_enough() -> None:
    """The maker is lost, then another; the two that are left read it; one alone is told why."""
    async with local_network("hospital") as network:
        [last] = network.nodes
        async with clinic(network) as third:
            async with clinic(network) as second, clinic(network) as here:
                link = await spread_out(here, second, third, last)
                places = [held(node, link) for node in (second, third, last)]
                assert sorted(map(len, places)) == [1, 1, 1]
                assert len({place for [place] in places}) == 3
                assert held(here, link) == [0, 1, 2, 3]
                assert here.attachments.outlook(link)["nodes_that_may_be_lost"] == 2
                assert here.attachments.status()["fewer_copies_than_wanted"] == 0
                assert read_link(link.url) == link
            assert len(held(last, link)) == 1
            assert await read(last, link) == CONTENT
            await until(lambda: len(held(last, link)) == 2, "the fetched fragment is stored")
            assert len(held(third, link)) == 1
        lose(last, link, held(last, link)[0])
        with pytest.raises(Unavailable, match="4 parts; 2 are needed to open it, but only 1 are"):
            await read(last, link)


async def test_fragments_of_which_nobody_has_told_yet_are_all_waited_for() -> None:
    """One is here; of the three others the last one comes, and that is enough."""
    files = tuple(bytes([number]) * 32 for number in range(4))
    reach = SimpleNamespace(sources=lambda file: ())
    engine = SimpleNamespace(held={files[1]: None}, neighbours=reach)

    async def fetch(file: bytes) -> None:
        if file == files[0]:
            await asyncio.Event().wait()  # for ever: it must not hold up the reader
        if file == files[2]:
            raise LocalProtocolError("nobody in reach holds it")

    layout = Layout(files=files, needed=2, size=10)
    async with asyncio.timeout(10):
        await fetch_layout(layout, engine, fetch)  # type: ignore[arg-type]


async def test_a_lost_fragment_is_mended_and_all_can_be_deleted() -> None:
    """What nobody holds is made again from the others, under its name; then a word deletes all."""
    async with local_network("clinic", "clinic", "hospital") as network:
        link = await spread_out(*network.nodes)
        here = network.nodes[0]
        engine = here.inner.replica.attachment_driver.engine
        assert await here.attachments.mend(link) == 0
        lost = next(p for p in range(3) if not any(p in held(n, link) for n in network.nodes[1:]))
        file = lose(here, link, lost)
        assert await here.attachments.mend(link) == 1
        await until(lambda: file in engine.held, "made again")
        assert await read(here, link) == CONTENT
        await here.attachments.drop(link)
        await until(lambda: not any(held(node, link) for node in network.nodes), "deleted")


async def test_who_has_no_coder_reads_what_needs_none(monkeypatch: pytest.MonkeyPatch) -> None:
    """The file's own chunks are enough; without one of them the error names the package."""
    async with local_network("clinic") as network:
        [node] = network.nodes
        attached = await node.attachments.add(once(CONTENT), spread=(2, 3))
        monkeypatch.setattr(extras, "find_spec", lambda name: None)
        assert await read(node, attached.link) == CONTENT
        lose(node, attached.link, 0)
        with pytest.raises(ConfigError, match="zfec"):
            await read(node, attached.link)
        with pytest.raises(ConfigError, match="zfec"):
            await node.attachments.add(once(CONTENT), spread=(2, 3))


async def test_fragments_travel_by_stick(tmp_path: Path) -> None:
    """As other files do: a node that was never connected reads them."""
    async with local_network() as network:
        here = await network.open(network.home("clinic"))
        there = await network.open(network.home("hospital"), connect=False)
        attached = await here.attachments.add(once(CONTENT), spread=(2, 3))
        told = await export_bundle(here, tmp_path / "stick", files=missing_files(here))
        assert told["attachments"] == 3
        assert (await import_bundle(there, tmp_path / "stick"))["attachments_new"] == 3
        assert await read(there, attached.link) == CONTENT


def test_fragments_of_many_files_burden_all_nodes_alike() -> None:
    """Of twenty nodes six have a turn, others for each file; of four, two have two."""
    nodes = [bytes([number]) * 32 for number in range(20)]
    names = [labelled_digest("name", number.to_bytes(4, "big")) for number in range(400)]

    def turns(lot: int, nodes: list[bytes]) -> list[bytes]:
        fits = fitting(nodes, bytes([lot]) * 32)
        found = [next(name for name in names if fits(place, name)) for place in range(6)]
        return [rank(name, nodes)[0] for name in found]

    assert all(len(set(turns(lot, nodes))) == 6 for lot in range(40))
    assert {node for lot in range(40) for node in turns(lot, nodes)} == set(nodes)
    assert sorted(Counter(turns(0, nodes[:4])).values()) == [1, 1, 2, 2]


async def test_wrong_spreads_store_nothing(tmp_path: Path) -> None:
    """More needed than made, one needed, too many, and copies besides: one clear sentence."""
    async with local_network("clinic") as network:
        [node] = network.nodes
        for spread in ((6, 4), (4, 4), (1, 3), (4, 17)):
            with pytest.raises(InvalidTransaction, match=f"any {spread[0]} of {spread[1]}"):
                await node.attachments.add(once(CONTENT), spread=spread)
        with pytest.raises(InvalidTransaction, match="no copies"):
            await node.attachments.add(once(CONTENT), spread=(2, 3), copies=2)
        assert not list((network.folder / "01-clinic" / "files").iterdir())
