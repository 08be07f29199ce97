"""Releases travel as signed, or not at all; seats take turns; each device tells its version."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack
from pathlib import Path, PureWindowsPath
from unittest.mock import patch

import pytest

import p2pmed
from p2pmed.app.updates import release_archive, service, update_slots
from p2pmed.app.updates.release_archive import pack, packed_release, read_packed, unpack
from p2pmed.app.updates.service import PACKAGES, RELEASE
from p2pmed.app.updates.update_slots import keep_announcing, take_update_slot
from p2pmed.errors import Conflict, CredentialError, DecodeError, NotFound
from p2pmed.identity.release import Release, ReleaseSigned, sign_release
from p2pmed.mesh.programs import ProgramRelease, turn_of, version_of
from p2pmed.mesh.retirements import VotersRow
from p2pmed.node.admin.mesh_formatters import status
from p2pmed.node.home.setup import load_issuer
from p2pmed.node.node import Node
from p2pmed.node.status.mesh_status import mesh_status
from p2pmed.storage.files import replace_file
from p2pmed.testing.homes import PASSPHRASE, LocalNetwork, local_network, until
from p2pmed.wire import codec

WHEELS = {"p2pmed-9.1.0-py3-none-any.whl": b"a program" * 9_000, "pip-26.0-py3-none-any.whl": b"p"}


@pytest.fixture(autouse=True)
def release(monkeypatch: pytest.MonkeyPatch) -> None:
    """This checkout passes for a release."""
    monkeypatch.setattr(p2pmed, "__version__", "0.2.0")


def make_stick(folder: Path, version: str = "9.1.0") -> Path:
    (folder / PACKAGES).mkdir(parents=True)
    for name, content in WHEELS.items():
        (folder / PACKAGES / name.replace("9.1.0", version)).write_bytes(content)
    return folder


def sign(network: LocalNetwork, stick: Path) -> Release:
    issuer = load_issuer(network.folder / "authority", PASSPHRASE)
    release = sign_release(packed_release(stick / PACKAGES, issuer.network_id), issuer)
    replace_file(stick / RELEASE, codec.encode(release))
    return release.says


# --- packed files -----------------------------------------------------------------------------


def test_what_was_packed_is_unpacked(tmp_path: Path) -> None:
    """Every file with its bytes, whatever the length of the blocks."""
    packages = make_stick(tmp_path / "stick") / PACKAGES
    says = packed_release(packages, bytes(32))
    assert says.version == "9.1.0"
    whole = b"".join(pack(packages))
    assert len(whole) == says.size
    for step in (1_000, len(whole)):
        blocks = (whole[at : at + step] for at in range(0, len(whole), step))
        unpack(blocks, says, tmp_path / f"by-{step}")
        found = {path.name: path.read_bytes() for path in (tmp_path / f"by-{step}").iterdir()}
        assert found == WHEELS


@pytest.mark.promise("threats.md", "a program that is forged")
def test_nothing_is_left_of_other_files(tmp_path: Path) -> None:
    """Half a copy, a changed byte, more than was signed, and names that lead elsewhere."""
    packages = make_stick(tmp_path / "stick") / PACKAGES
    says = packed_release(packages, bytes(32))
    whole = b"".join(pack(packages))
    listed = codec.encode([["../../p2pmed-9.1.0-py3-none-any.whl", 1]])
    for wrong in (
        b"",
        whole[:-1],
        whole[:50_000] + b"x" + whole[50_001:],
        whole + b"x",
        b"\xff" * 100,
        len(listed).to_bytes(4, "big") + listed + b"x",
    ):
        with pytest.raises(DecodeError):
            unpack(iter([wrong]), says, tmp_path / "out")
        assert not (tmp_path / "out").exists()
    assert sorted(path.name for path in tmp_path.iterdir()) == ["stick"]


def test_packages_have_one_order_on_every_system(tmp_path: Path) -> None:
    """Windows sorts paths without regard to capitals, and signs the same files."""

    class Folder:
        def glob(self, pattern: str) -> list[PureWindowsPath]:
            return [PureWindowsPath(f"{name}-1-py3-none-any.whl") for name in ("aiohttp", "PyYAML")]

    assert [path.name[:6] for path in release_archive.wheels_in(Folder())] == ["PyYAML", "aiohtt"]


# --- from device to device ----------------------------------------------------------------------


@pytest.mark.promise("threats.md", "a program that is forged")
async def test_a_release_reaches_a_neighbour(tmp_path: Path) -> None:
    """One offers what the authority signed; the other has the same files. Neither takes a stick
    whose packages were changed, nor a version that is older than its own.
    """
    async with local_network("clinic", "pharmacy") as network:
        giver, taker = network.nodes
        await network.found_mesh()
        stick = make_stick(tmp_path / "stick")
        with pytest.raises(NotFound, match="no signed release"):
            await giver.updates.offer(stick)
        says = sign(network, stick)
        old = make_stick(tmp_path / "old", "0.0.1")
        sign(network, old)
        await giver.updates.offer(old)
        offered = await giver.updates.offer(stick)
        assert (await offered.receipt.final(timeout=20)).verdict.code == "applied"
        await until(lambda: taker.updates.see().offers, "the offer at the other")
        assert [each.version for each in taker.updates.see().offers] == ["9.1.0"]
        for own in ("9.1.0", "9.1.1", "10.0.0"):
            with patch("p2pmed.__version__", own):
                assert taker.updates.see().offers == (), own

        path = tmp_path / "packed"
        release = await taker.updates.fetch("", path, report=lambda done, total: None)
        assert release.says == says
        unpack(read_packed(path), release.says, tmp_path / "unpacked")
        assert len(list((tmp_path / "unpacked").iterdir())) == len(WHEELS)

        (stick / PACKAGES / "pip-26.0-py3-none-any.whl").write_bytes(b"q")
        with pytest.raises(CredentialError, match="not those that the authority signed"):
            await taker.updates.signed_in(stick)


@pytest.mark.promise("threats.md", "a program that is forged")
async def test_a_retired_root_offers_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What it had signed is no longer offered, and so does not stand before a later release."""
    async with local_network("clinic") as network:
        (node,) = network.nodes
        stick = make_stick(tmp_path / "stick")
        sign(network, stick)
        await node.updates.offer(stick)
        assert len(node.updates.see().offers) == 1
        others = VotersRow(number=1, voters=(bytes(32),), pages=())
        monkeypatch.setattr(service, "roots_now", lambda *asked: others)
        assert node.updates.see().offers == ()
        with pytest.raises(NotFound, match="nobody offers"):
            await node.updates.fetch("", tmp_path / "packed", report=lambda done, total: None)


@pytest.mark.promise("threats.md", "a program that is forged")
async def test_what_no_root_signed_is_refused_everywhere(tmp_path: Path) -> None:
    """Also as a transaction that a changed program writes past our own check."""
    async with local_network("clinic") as network, local_network() as strangers:
        (node,) = network.nodes
        stick = make_stick(tmp_path / "stick")
        issuer = load_issuer(strangers.folder / "authority", PASSPHRASE)
        says = packed_release(stick / PACKAGES, node.network)
        forged: ReleaseSigned = sign_release(says, issuer)
        replace_file(stick / RELEASE, codec.encode(forged))
        with pytest.raises(CredentialError, match="not signed by a root"):
            await node.updates.offer(stick)
        body = ProgramRelease(
            manifest=node.inner.replica.identity.manifest_raw, release=forged, link="p2pmed:file:"
        )
        assert (await node.submit(body)).verdict.code == "issuer_not_above"
        assert node.updates.see().offers == ()


async def test_a_seat_that_went_back_behind_its_ledgers_rules_needs_no_turn(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with local_network("clinic") as network:
        await network.found_mesh()
        monkeypatch.setattr(update_slots, "kinds_for_edition", lambda registry, rules: None)
        assert not await take_update_slot(network.nodes[0], 20)


async def test_seats_wait_for_each_other(monkeypatch: pytest.MonkeyPatch) -> None:
    """A turn lasts until the device starts again, and tells its version. All know all versions."""
    monkeypatch.setattr(update_slots, "LOOK_S", 0.1)
    async with local_network("clinic", "clinic", "clinic") as network, AsyncExitStack() as stack:

        def started(node: Node) -> None:
            telling = asyncio.ensure_future(keep_announcing(node))
            stack.callback(telling.cancel)

        first, second, _ = network.nodes
        await network.found_mesh()
        started(second)
        assert await take_update_slot(first, 20)
        with pytest.raises(Conflict, match="clinic 1 is being updated"):
            await take_update_slot(second, 0.5)
        waiting = asyncio.ensure_future(take_update_slot(second, 20))
        await asyncio.sleep(0.2)
        assert not waiting.done()
        started(first)
        assert await waiting
        await until(lambda: version_of(first.state(), second.key), "the second one's version")
        await asyncio.sleep(0.5)
        home = second.inner.replica.home
        assert home is not None
        assert turn_of(second.state(), home.chain.time_ms) == second.key
        assert "  p2pmed 0.2.0: clinic 2, " in "\n".join(status(mesh_status(second)))
