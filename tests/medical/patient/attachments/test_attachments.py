"""Attachments through the facade: added, spread, read, closed with their record."""

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from p2pmed.app.drives.bundle_export import export_bundle, missing_files
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.app.drives.contents import read_known
from p2pmed.errors import (
    Denied,
    InvalidTransaction,
    LocalProtocolError,
    NotFound,
    Unavailable,
)
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.node.node import Node
from p2pmed.testing.homes import local_network, until
from p2pmed.wire.chunks import CHUNK_BYTES, chunk_hash


def picture(size: int) -> bytes:
    """Bytes that repeat nowhere near."""
    return b"".join(number.to_bytes(8, "big") for number in range(size // 8 + 1))[:size]


async def new_patient(node: Node) -> bytes:
    name = PatientName(family="Wang", given=("Fang",))
    person = Demographics(
        patient=node.patients.new_pseudonym(), names=(name,), birth_date="1980", gender="female"
    )
    return (await node.patients.register(person))[0]


@pytest.mark.promise("privacy.md", "Nobody without a grant")
@pytest.mark.promise("privacy.md", "The county stores a copy")
@pytest.mark.promise("threats.md", "a copy of every disk")
async def test_an_attachment_travels_and_opens_with_its_record(tmp_path: Path) -> None:
    """Three nodes hold its bytes; only who may read the record reads them; ranges are exact."""
    content = picture(300_000)
    (tmp_path / "wound.jpg").write_bytes(content)
    async with local_network("clinic", "clinic", "hospital") as network:
        here, there, _ = network.nodes
        patient = await new_patient(here)
        told: list[tuple[int, int]] = []
        attached, receipt = await here.attachments.attach(
            patient, tmp_path / "wound.jpg", report=lambda done, total: told.append((done, total))
        )
        assert told[-1] == (300_000, 300_000)
        file = attached.link.file
        await until(
            lambda: all(
                file in node.inner.replica.attachment_driver.engine.held for node in network.nodes
            ),
            "three copies",
        )
        await until(lambda: there.find(receipt.id) is not None, "the record")
        with pytest.raises(Denied):
            there.patients._ring(patient)
        assert await there.attachments.of(patient) == []

        await here.patients._grant(patient, there.keys.box_public)
        await until(lambda: bool(there.opener.grants(patient)), "the grant")
        [(record, found)] = await there.attachments.of(patient)
        assert (record, found.link, found.type) == (receipt.id, attached.link, "image/jpeg")
        async with there.attachments.open(found.link) as reader:
            assert b"".join([piece async for piece in reader]) == content
            assert await reader.read(65_490, 100) == content[65_490:65_590]
            assert await reader.read(299_990) == content[299_990:]
            assert await reader.read(300_000, 5) == b""
        for folder in network.folder.glob("*/files"):
            for path in folder.iterdir():
                assert content[:64] not in path.read_bytes()
        await until(
            lambda: here.attachments.status()["fewer_copies_than_wanted"] == 0, "all told of it"
        )

        await here.attachments.drop(attached.link)
        await until(
            lambda: (
                not any(node.inner.replica.attachment_driver.engine.held for node in network.nodes)
            ),
            "deleted from every computer",
        )
        await until(
            lambda: not any(list(folder.iterdir()) for folder in network.folder.glob("*/files")),
            "deleted from every disk",
        )


async def test_wrong_sources_store_nothing(tmp_path: Path) -> None:
    """An empty file, none, a folder, and a stream that breaks off: one clear sentence, no rest."""
    (tmp_path / "empty").touch()

    async def broken() -> AsyncIterator[bytes]:
        yield picture(2_000_000)
        raise LocalProtocolError("the camera is gone")

    async with local_network("clinic") as network:
        [node] = network.nodes
        for source, error, words in (
            (tmp_path / "empty", InvalidTransaction, "the file empty is empty"),
            (tmp_path / "none", NotFound, "no file"),
            (tmp_path, NotFound, "no file"),
            (broken(), LocalProtocolError, "camera"),
        ):
            with pytest.raises(error, match=words):
                await node.attachments.add(source)
        assert not list((network.folder / "01-clinic" / "files").iterdir())
        assert node.attachments.status()["known"] == 0


async def test_who_reads_what_nobody_has_is_told(tmp_path: Path) -> None:
    """The only holder is away: the reader hears it, and does not wait for ever."""
    async with local_network("clinic") as network:
        [node] = network.nodes
        attached = await node.attachments.add(_once(picture(100_000)))
        node.inner.replica.attachment_driver.engine.held.clear()
        (path,) = (network.folder / "01-clinic" / "files").iterdir()
        path.unlink()
        async with asyncio.timeout(60), node.attachments.open(attached.link) as reader:
            with pytest.raises(Unavailable, match="nobody in reach"):
                await reader.read()


async def _once(content: bytes) -> AsyncIterator[bytes]:
    yield content


async def test_who_erases_a_record_deletes_its_attachments() -> None:
    """The secret went with the record; the ciphertext goes too, from every disk."""
    async with local_network("clinic") as network:
        [node] = network.nodes
        patient = await new_patient(node)
        _, receipt = await node.attachments.attach(patient, _once(picture(10_000)))
        _, other = await node.attachments.attach(patient, _once(picture(20_000)))
        staff = [PersonKeys.generate(node.inner.world.entropy) for _ in range(2)]
        reason = ShredReason.WRONG_PATIENT
        await node.erasure.shred(patient, [receipt.id], reason=reason, staff=staff)
        held = node.inner.replica.attachment_driver.engine.held
        await until(lambda: len(held) == 1, "one is deleted")
        assert [record for record, _ in await node.attachments.of(patient)] == [other.id]


async def test_attachments_travel_by_stick(tmp_path: Path) -> None:
    """When asked; a bundle torn anywhere leaves a part, which the next one goes on with."""
    async with local_network() as network:
        here = await network.open(network.home("clinic"))
        there = await network.open(network.home("hospital"), connect=False)
        content = picture(1_000_000)
        attached = await here.attachments.add(_once(content))
        plain = await export_bundle(here, tmp_path / "plain")
        assert plain["attachments"] == 0
        told = await export_bundle(here, tmp_path / "all", files=missing_files(here))
        assert told["attachments"] == 1
        raw = (tmp_path / "all").read_bytes()
        (tmp_path / "torn").write_bytes(raw[: len(raw) * 2 // 3])
        assert (await import_bundle(there, tmp_path / "torn"))["attachments_new"] == 0
        [part] = (network.folder / "02-hospital" / "files").iterdir()
        assert part.suffix == ".part"
        assert (await import_bundle(there, tmp_path / "all"))["attachments_new"] == 1
        async with there.attachments.open(attached.link) as reader:
            assert await reader.read() == content
        known = await asyncio.to_thread(read_known, tmp_path / "all", here.network)
        again = await export_bundle(
            here, tmp_path / "rest", known=known, files=missing_files(here, known)
        )
        assert again["attachments"] == 0


@pytest.mark.skipif(sys.platform == "win32", reason="Windows cannot flush a folder")
@pytest.mark.promise("attachments.md", "What node.attachments.add returned")
@pytest.mark.promise("threats.md", "a power cut, or a kill")
async def test_an_added_file_is_flushed_whole_and_then_its_folder(opened_at, tmp_path, monkeypatch):
    """A killed process loses no unflushed bytes, so the tests that kill cannot tell."""
    node, flushed = await opened_at("mu"), []
    (source := tmp_path / "wound.jpg").write_bytes(picture(1_000))
    monkeypatch.setattr("p2pmed.system.files.flush", lambda file: flushed.append(os.fstat(file)))
    submit, written = type(node).submit_drafts, []

    async def slowly(*arguments, **options):
        await asyncio.sleep(0.1)
        written.extend(await submit(*arguments, **options))
        return written

    monkeypatch.setattr(type(node), "submit_drafts", slowly)
    path = tmp_path / "mu" / "files" / (await node.attachments.add(source)).link.file.hex()
    assert [node.body(each.entry).file.hex() for each in written] == [path.name]
    inodes = [each.st_ino for each in flushed]
    at = inodes.index(path.stat().st_ino)
    assert flushed[at].st_size == path.stat().st_size
    assert path.parent.stat().st_ino in inodes[at:]


@pytest.mark.promise("privacy.md", "Nobody without a grant")
@pytest.mark.promise("privacy.md", "The county stores a copy")
async def test_equal_files_get_different_secrets(opened_at):
    node = await opened_at("mu")
    one, other = [await node.attachments.add(_once(b"the same")) for _ in range(2)]
    assert one.link.secret != other.link.secret


@pytest.mark.promise("attachments.md", "Every byte that is read")
async def test_a_rotten_copy_is_not_taken_from_a_bundle(opened_at, tmp_path, monkeypatch):
    monkeypatch.setattr("p2pmed.storage.shelf.Shelf.check", lambda *_: True)  # no scrub
    here, there = await opened_at("mu"), await opened_at("li")
    name = (await here.attachments.add(_once(picture(100_000)))).link.file.hex()
    sound = (path := tmp_path / "mu" / "files" / name).read_bytes()
    rotten = bytes(16) + sound[16:]
    fitting_tail = rotten.replace(chunk_hash(sound[:CHUNK_BYTES]), chunk_hash(rotten[:CHUNK_BYTES]))
    for number, raw in enumerate((rotten, fitting_tail, sound)):
        path.write_bytes(raw)
        bundle = tmp_path / f"{number}.bundle"
        assert (await export_bundle(here, bundle, files=missing_files(here)))["attachments"] == 1
        assert (await import_bundle(there, bundle))["attachments_new"] == (raw is sound)
