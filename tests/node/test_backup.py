"""``p2pmed.app.backup.backup_file``, and the silence of a home that was restored."""

from __future__ import annotations

import asyncio
import errno
import os
import shutil
import sqlite3
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing
from pathlib import Path

import pytest

from p2pmed.app.admin.stopped_status import status_at_rest
from p2pmed.app.backup.backup_file import (
    SPARE_SPACE_BYTES,
    back_up_stopped,
    copy_home,
    is_running,
    place_of,
    restore_home,
)
from p2pmed.app.staff.reset_envelope import make_envelope, open_envelope
from p2pmed.app.verify import audit_home
from p2pmed.cli import main
from p2pmed.errors import (
    ConfigError,
    Conflict,
    DiskFull,
    NotFound,
    StorageError,
)
from p2pmed.medical import LogOpen, Recall
from p2pmed.node.home.config import Config
from p2pmed.node.home.setup import request_text
from p2pmed.node.node import Node, open_node
from p2pmed.replica.attachments.neighbours import HELD
from p2pmed.replica.network.attachments import AUTHOR
from p2pmed.storage.home import lock_home
from p2pmed.storage.schema import is_older
from p2pmed.testing.homes import ACCEPTS, PASSPHRASE, LocalNetwork, until
from p2pmed.world import Space

RECALL = Recall(gtin="09506000134352", lot="L1", reason="contamination")


@asynccontextmanager
async def running(home: Path, *peers: Node) -> AsyncIterator[Node]:
    """A node that may be closed before the others."""
    config = Config(
        host="127.0.0.1",
        port=0,
        discovery=False,
        mesh=ACCEPTS,
        peers=tuple(f"127.0.0.1:{peer.port}" for peer in peers),
    )
    async with open_node(home, passphrase=PASSPHRASE, config=config) as node:
        yield node


async def _lived(folder: Path) -> Path:
    async with AsyncExitStack() as stack:
        network = LocalNetwork(folder, stack)
        home = network.home("clinic")
        async with running(home) as node:
            await node.found_mesh(name="alone")
            for _ in range(3):
                await (await node.submit(RECALL)).decided(timeout=10)
    return home


@pytest.fixture(scope="module")
def lived_in(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return asyncio.run(_lived(tmp_path_factory.mktemp("backed-up")))


@pytest.fixture
def backup(lived_in: Path, tmp_path: Path) -> Path:
    back_up_stopped(lived_in, tmp_path / "backup")
    return tmp_path / "backup"


# --- the file -------------------------------------------------------------------------------


@pytest.mark.promise("threats.md", "a restored backup, a cloned disk")
async def test_there_and_back(lived_in: Path, backup: Path, tmp_path: Path) -> None:
    """A restored home holds all there was, verifies, and is a new incarnation."""
    restore_home(backup, tmp_path / "again", moved=True)
    assert audit_home(tmp_path / "again").total == 0
    assert {p.name for p in (tmp_path / "again").iterdir()} - {"lock"} == {
        "people.json",
        "p2pmed.toml",
        "keystore",
        "manifest",
        "chain",
        "staff",
        "request.txt",
        "node.db",
    }
    if sys.platform != "win32":  # which has access lists: tests/system
        assert {p.stat().st_mode & 0o777 for p in (tmp_path / "again").rglob("*")} == {0o600, 0o700}
    async with running(tmp_path / "again") as node:
        assert node.status()["muted"]
        assert node.status()["height"] == 4
        [old, new] = sorted(node.inner.replica.logs, key=lambda log_key: log_key.number)
        await until(lambda: new.durable_next == 1, "the new log is open")
        first = node.inner.replica.logs.entry(new.key, 0)
        assert first is not None
        opening = node.body(first)
        assert isinstance(opening, LogOpen)
        assert opening.previous == old.key.incarnation
        assert (opening.previous_seq, opening.previous_head) == (old.next_seq - 1, old.head)


def test_a_restored_home_is_read_before_its_first_start(backup: Path, tmp_path: Path) -> None:
    restore_home(backup, tmp_path / "again")
    status = status_at_rest(tmp_path / "again")
    assert status["height"] == 4
    assert "not backed up since it was restored" in str(status["findings"])


async def test_while_the_node_runs(lived_in: Path, tmp_path: Path) -> None:
    """A copy taken in the middle of writing is one consistent moment."""
    home = tmp_path / "clinic"
    shutil.copytree(lived_in, home)
    async with running(home) as node:
        await node.resume_voting()
        writing = asyncio.create_task(_write(node, 60))
        await asyncio.sleep(0.1)
        for number in range(3):
            await asyncio.to_thread(copy_home, home, tmp_path / f"copy-{number}")
        await writing
    sizes = []
    for number in range(3):
        restore_home(tmp_path / f"copy-{number}", tmp_path / f"home-{number}")
        findings = audit_home(tmp_path / f"home-{number}")
        assert findings.total == 0, findings.found
        sizes.append(findings.counts["entries"])
    assert sizes == sorted(sizes)


async def _write(node: Node, count: int) -> None:
    for _ in range(count):
        await node.submit(RECALL)


def test_is_running(lived_in: Path, tmp_path: Path) -> None:
    """A home is running while some process holds its lock, whatever files lie there."""
    assert not is_running(lived_in)
    with lock_home(lived_in):
        assert is_running(lived_in)
        with pytest.raises(Conflict, match="in use"):
            back_up_stopped(lived_in, tmp_path / "file")
    with pytest.raises(NotFound, match="no home at"):
        is_running(tmp_path / "nowhere")


def test_a_folder_gets_a_dated_file(lived_in: Path, tmp_path: Path) -> None:
    """A backup into a folder is named after the home and the day."""
    path = place_of(lived_in, tmp_path, 1_790_000_000_000)
    assert path == tmp_path / f"{lived_in.name}-2026-09-21-141320.p2pmed-backup"
    assert place_of(lived_in, tmp_path / "file", 0) == tmp_path / "file"


def test_never_over_a_file(lived_in: Path, tmp_path: Path) -> None:
    """An existing file is replaced only if that is asked for; nothing else is left."""
    (tmp_path / "there").write_bytes(b"precious")
    with pytest.raises(ConfigError, match="there already"):
        back_up_stopped(lived_in, tmp_path / "there")
    assert (tmp_path / "there").read_bytes() == b"precious"
    back_up_stopped(lived_in, tmp_path / "there", force=True)
    assert [path.name for path in tmp_path.iterdir()] == ["there"]


def test_no_room(lived_in: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Where there is no room nothing is begun; where it runs out nothing is left."""
    usage = shutil.disk_usage(tmp_path)
    with monkeypatch.context() as patch:
        patch.setattr(shutil, "disk_usage", lambda path: usage._replace(free=1024))
        with pytest.raises(DiskFull, match="MiB of free space"):
            back_up_stopped(lived_in, tmp_path / "out")

    def full(handle: int) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", full)
        with pytest.raises(DiskFull):
            back_up_stopped(lived_in, tmp_path / "out")
    assert list(tmp_path.iterdir()) == []


@pytest.mark.linux("/proc")
def test_the_home_needs_no_room(
    lived_in: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A stopped home on a full disk is backed up to another: no file is made in it."""
    home = shutil.copytree(lived_in, tmp_path / "home", ignore=shutil.ignore_patterns("node.db-*"))
    (home / "backed-up").unlink(missing_ok=True)
    before, write = sorted(home.iterdir()), os.write

    def full_at_home(handle: int, content: bytes) -> int:  # only root can make a disk that is full
        if Path(f"/proc/self/fd/{handle}").resolve().name == ".backed-up.new":
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return write(handle, content)

    monkeypatch.setattr(os, "write", full_at_home)
    back_up_stopped(home, tmp_path / "out")
    assert sorted(home.iterdir()) == before
    restore_home(tmp_path / "out", tmp_path / "again")
    assert audit_home(tmp_path / "again").total == 0


def test_a_home_that_is_not_ready(tmp_path: Path) -> None:
    """A folder without keys, or one that never ran, is refused in one sentence."""
    (tmp_path / "empty").mkdir()
    with pytest.raises(NotFound, match=r"no p2pmed\.toml") as caught:
        back_up_stopped(tmp_path / "empty", tmp_path / "out")
    assert "enrolled" in caught.value.hint


# --- what is no backup ----------------------------------------------------------------------


def test_restore_refuses(lived_in: Path, backup: Path, tmp_path: Path) -> None:
    """No file, another file, another database, or a home that is there already."""
    with pytest.raises(NotFound, match="no backup at"):
        restore_home(tmp_path / "nothing", tmp_path / "home")
    (tmp_path / "text").write_text("hello" * 1_000)
    with pytest.raises(ConfigError, match="not a backup"):
        restore_home(tmp_path / "text", tmp_path / "home")
    with closing(sqlite3.connect(tmp_path / "other")) as other:
        other.execute("CREATE TABLE home_file (name, content)")
        other.commit()
    with pytest.raises(ConfigError, match="not a backup"):
        restore_home(tmp_path / "other", tmp_path / "home")
    with pytest.raises(ConfigError, match="not a backup"):
        restore_home(lived_in / "node.db", tmp_path / "home")
    with pytest.raises(ConfigError, match="there already"):
        restore_home(backup, lived_in)
    assert not (tmp_path / "home").exists()


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE TRIGGER t AFTER DELETE ON kv BEGIN SELECT 1; END",
        "CREATE VIEW v AS SELECT * FROM kv",
        "CREATE TABLE another (x)",
    ],
)
def test_a_hostile_schema(backup: Path, tmp_path: Path, statement: str) -> None:
    """A backup with anything in it that SQLite would run, or that is not ours, is refused."""
    with closing(sqlite3.connect(backup)) as connection:
        connection.execute(statement)
        connection.commit()
    with pytest.raises(ConfigError, match="not a backup"):
        restore_home(backup, tmp_path / "home")


def test_a_file_name_is_never_a_path(backup: Path, tmp_path: Path) -> None:
    """Only the known small files are taken; a name with a path in it is not one of them."""
    with closing(sqlite3.connect(backup)) as connection:
        connection.execute("UPDATE home_file SET name = '../escaped' WHERE name = 'chain'")
        connection.commit()
    with pytest.raises(ConfigError, match="files are missing"):
        restore_home(backup, tmp_path / "home")
    assert not (tmp_path / "escaped").exists()


def test_a_damaged_backup(backup: Path, tmp_path: Path) -> None:
    """A backup that SQLite finds damaged is refused, and no half home is left."""
    raw = bytearray(backup.read_bytes())
    raw[len(raw) // 2 : len(raw) // 2 + 4096] = b"\x5a" * 4096
    backup.write_bytes(bytes(raw))
    with pytest.raises(StorageError, match="damaged") as refused:
        restore_home(backup, tmp_path / "home")
    assert "copy the file from its USB drive again" in refused.value.hint
    assert not (tmp_path / "home").exists()


def _rot_an_entry(database: Path) -> None:
    with closing(sqlite3.connect(database)) as connection, connection:
        connection.execute(
            "UPDATE bulk SET value = zeroblob(length(value)) WHERE rowid ="
            " (SELECT rowid FROM bulk WHERE space = ? ORDER BY key LIMIT 1 OFFSET 1)",
            (int(Space.ENTRY),),
        )


def test_a_damaged_row_is_told_of(
    lived_in: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """SQLite does not notice it; the backup is made and restored, each with a warning."""
    home, file = tmp_path / "clinic", tmp_path / "backup"
    shutil.copytree(lived_in, home)
    assert back_up_stopped(home, tmp_path / "whole")["damaged_rows"] == 0
    _rot_an_entry(home / "node.db")
    for words in (["backup", "--same-disk", "--home", home, file], ["restore", file, home / "2"]):
        assert main([str(word) for word in words]) == 0
        assert "damaged rows in this backup: 1;" in capsys.readouterr().out


async def test_an_entry_that_a_lone_home_lost(lived_in: Path, tmp_path: Path) -> None:
    """Once the node has set the damaged entry aside, the home does not pass for a pruned one."""
    home = tmp_path / "clinic"
    shutil.copytree(lived_in, home)
    _rot_an_entry(home / "node.db")
    assert "beside its peers" in audit_home(home).found[0].do
    async with running(home) as node:
        await until(lambda: "damaged_entries" in str(node.findings.now()), "it is set aside")
    [finding] = audit_home(home).found
    assert "no other device has given back: 1" in finding.what


@pytest.mark.parametrize("was_in_use", [False, True])
async def test_the_format_changes_aloud_and_never_in_a_dry_run(
    backup: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture, was_in_use: bool
) -> None:
    """A restored home has format 1, as that of an earlier release; only for that it is news."""
    home = tmp_path / "again"
    restore_home(backup, home)
    if was_in_use:
        with closing(sqlite3.connect(home / "node.db")) as database:
            database.execute("PRAGMA journal_mode = WAL")
    before = (home / "node.db").read_bytes()
    (tmp_path / "words").write_text(PASSPHRASE)
    dry = ["prune", "--dry-run", "--home", str(home), "--passphrase-file", str(tmp_path / "words")]
    assert await asyncio.to_thread(main, dry) == 1
    assert (home / "node.db").read_bytes() == before
    for _ in range(2):
        async with running(home):
            pass
    assert caplog.text.count("from format 1 to 2") == was_in_use
    assert not is_older(home / "node.db")


def test_a_backup_whose_end_is_missing(backup: Path, tmp_path: Path) -> None:
    """The stick was pulled too early: whoever restores is not sent to look at this disk."""
    raw = backup.read_bytes()
    backup.write_bytes(raw[: len(raw) // 2])
    with pytest.raises(StorageError, match="damaged") as refused:
        restore_home(backup, tmp_path / "home")
    assert "copy the file from its USB drive again" in refused.value.hint


# --- silence --------------------------------------------------------------------------------


def signers(node: Node, height: int) -> set[int]:
    """The seats whose votes certify a block."""
    assert node.inner.replica.home is not None
    stored = node.inner.replica.home.chain.block_at(height)
    assert stored is not None
    if stored.certificate is None:
        return set()
    return {seat for seat in range(20) if stored.certificate.signers >> seat & 1}


@pytest.mark.promise("threats.md", "a restored backup, a cloned disk")
async def test_a_restored_validator_recovers_alone(tmp_path: Path) -> None:
    """While it asks it is silent and says so; with a quorum of others it votes without a word."""
    async with AsyncExitStack() as stack:
        network = LocalNetwork(tmp_path, stack)
        homes = [network.home("clinic") for _ in range(3)]
        one = await network.open(homes[0])
        async with running(homes[1], one) as two:
            async with running(homes[2], one, two) as three:
                network.nodes = [one, two, three]
                await network.found_mesh(one, two, three, engine="bft", liars=0)
                await (await three.submit(RECALL)).decided(timeout=10)
                copy_home(homes[2], tmp_path / "backup")
                await (await three.submit(RECALL)).decided(timeout=10)
                key, seat = three.key, three.status()["seat"]
            restore_home(tmp_path / "backup", tmp_path / "again")
            async with running(tmp_path / "again") as again:
                assert again.key == key
                assert (again.status()["muted"], again.status()["seat"]) == (True, seat)
                assert again.status()["consensus"]["phase"] == "recovering"
                assert again.status()["consensus"]["lacking"] == 2
                with pytest.raises(Conflict, match="restored from a backup"):
                    await again.found_mesh(name="another")
                for peer in (one, two):
                    again.dial(f"127.0.0.1:{peer.port}")
                await until(lambda: not again.status()["muted"], "it recovered")
                for _ in range(12):  # beyond the views in which it holds its tongue
                    await (await again.submit(RECALL)).decided(timeout=10)
            # It is kept: it votes from the start now, and its vote is needed.
            async with running(tmp_path / "again", one, two) as again:
                assert not again.status()["muted"]
                await until(lambda: again.status()["consensus"]["phase"] == "voting", "greeted")
                two.inner.shell.set_online(False)
                before = one.status()["height"]
                receipt = await one.submit(RECALL)
                place = await receipt.decided(timeout=30)
                proven = [signers(one, h) for h in range(before + 1, place.height + 1)]
                assert any(seat in seats for seats in proven)


@pytest.mark.promise("threats.md", "a restored backup, a cloned disk")
async def test_a_restored_validator_without_enough_others_waits_for_people(tmp_path: Path) -> None:
    """No quorum of others is there: no certificate bears its vote until the operator says so."""
    async with AsyncExitStack() as stack:
        network = LocalNetwork(tmp_path, stack)
        homes = [network.home("clinic") for _ in range(2)]
        one = await network.open(homes[0])
        async with running(homes[1], one) as two:
            network.nodes = [one, two]
            await network.found_mesh(one, two, engine="bft", liars=0)
            await (await two.submit(RECALL)).decided(timeout=10)
            copy_home(homes[1], tmp_path / "backup")
        restore_home(tmp_path / "backup", tmp_path / "again")
        async with running(tmp_path / "again") as again:  # a restart does not end the wait
            assert again.status()["muted"]
        async with running(tmp_path / "again", one) as again:
            assert again.status()["muted"]
            await until(lambda: one.key in again.inner.replica.links, "they met")
            receipt = await again.submit(RECALL)
            with pytest.raises(TimeoutError):
                await receipt.decided(timeout=2)
            assert again.status()["consensus"]["lacking"] == 1
            await again.resume_voting()
            assert not again.status()["muted"]
            await receipt.decided(timeout=15)


async def test_what_a_home_may_have_beside(lived_in: Path, tmp_path: Path) -> None:
    """The sealed envelope opens a restored home, too, and its credential can be renewed."""
    home = tmp_path / "clinic"
    shutil.copytree(lived_in, home)
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        words = await make_envelope(node)
    back_up_stopped(home, tmp_path / "kept")
    restore_home(tmp_path / "kept", tmp_path / "again")
    assert open_envelope(tmp_path / "again", words, "quite another one") == "keeper"
    assert request_text(tmp_path / "again") == request_text(home)


# --- attachments ----------------------------------------------------------------------------


async def test_a_picture_that_only_this_device_has(
    lived_in: Path, tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """It comes back whole; another place's file that a peer holds is only counted."""
    home = tmp_path / "clinic"
    shutil.copytree(lived_in, home)
    picture, shared = os.urandom(3_000_000), os.urandom(1_000)
    async with running(home) as node:
        attached = await node.attachments.add(_once(picture))
        elsewhere = await node.attachments.add(_once(shared))
        node.inner.world.disk.stage(Space.LOCAL, HELD + bytes(32) + elsewhere.link.file, b"")
        node.inner.world.disk.stage(Space.LOCAL, AUTHOR + elsewhere.link.file, bytes(32))
        await node.inner.world.disk.commit()
        told = await asyncio.to_thread(copy_home, home, tmp_path / "kept")
    assert (told["attachments"], told["attachments_elsewhere"]) == (1, 1)
    shutil.rmtree(home)
    needed = 2 * (tmp_path / "kept").stat().st_size + SPARE_SPACE_BYTES
    usage = shutil.disk_usage(tmp_path)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(shutil, "disk_usage", lambda path: usage._replace(free=needed - 1))
        with pytest.raises(DiskFull, match="MiB of free space"):
            restore_home(tmp_path / "kept", tmp_path / "again")
        patch.setattr(shutil, "disk_usage", lambda path: usage._replace(free=needed))
        assert restore_home(tmp_path / "kept", tmp_path / "again")["attachments"] == 1
    assert audit_home(tmp_path / "again").total == 0
    assert (tmp_path / "again" / "node.db").stat().st_size < len(picture)
    async with (
        running(tmp_path / "again") as node,
        node.attachments.open(attached.link) as reader,
    ):
        assert await reader.read(0, len(picture)) == picture
        assert node.attachments.status()["held"] == 1


async def _once(content: bytes) -> AsyncIterator[bytes]:
    yield content


# --- what a medium does ---------------------------------------------------------------------


@pytest.mark.linux("resource limits")
def test_a_backup_longer_than_its_file_system_allows(lived_in: Path, tmp_path: Path) -> None:
    """As FAT refuses more than 4 GiB: the advice is about the stick, not about a broken disk."""
    script = (
        "import sys, resource; from pathlib import Path\n"
        "from p2pmed.app.backup.backup_file import copy_home\n"
        "resource.setrlimit(resource.RLIMIT_FSIZE, (50_000, 50_000))\n"
        "copy_home(Path(sys.argv[1]), Path(sys.argv[2]))"
    )
    # Without -B, Python would leave a cut-off compiled module, which breaks every later import.
    command = [sys.executable, "-B", "-c", script, str(lived_in), str(tmp_path / "kept")]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(p for p in sys.path if p)}
    done = subprocess.run(command, capture_output=True, text=True, check=False, env=environment)
    assert "would be larger than its file system allows" in done.stderr
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("refusal", [errno.EINVAL, errno.ENOTSUP])
@pytest.mark.linux("/proc")
def test_a_folder_that_cannot_be_flushed(
    lived_in: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, refusal: int
) -> None:
    """Some shares cannot flush a folder (fsync(2)): the backup stands there, and that is told."""
    flush = os.fsync

    def fsync(handle: int) -> None:
        if os.path.isdir(f"/proc/self/fd/{handle}"):
            raise OSError(refusal, "not for folders")
        flush(handle)

    monkeypatch.setattr(os, "fsync", fsync)
    assert copy_home(lived_in, tmp_path / "kept")["bytes"] > 0
