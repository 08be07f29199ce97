"""A node's home: made whole, used by one, and honest about having gone back in time."""

from __future__ import annotations

import asyncio
import os
import shutil
import sys
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import pytest

from p2pmed.errors import ConfigError, Conflict, StorageError
from p2pmed.storage import mark
from p2pmed.storage.files import replace_file
from p2pmed.storage.home import (
    HomeFile,
    create_home,
    lock_home,
    look_into,
    open_home,
    read_home,
    write_home,
)
from p2pmed.storage.sqlite import open_disk
from p2pmed.wire import cbor
from p2pmed.world import Space

FIRST, SECOND = b"1" * 16, b"2" * 16


@pytest.fixture
def home_path(tmp_path: Path) -> Path:
    path = tmp_path / "clinic-a"
    files = {
        HomeFile.CONFIG: b"[mesh]\n",
        HomeFile.KEYSTORE: b"\x00sealed",
        HomeFile.MANIFEST: b"m",
    }
    create_home(path, files, incarnation=FIRST)
    return path


async def run(path: Path, value: bytes = b"") -> bool:
    """One orderly run of the node; whether it saw itself restored."""
    async with open_home(path) as home:
        home.disk.stage(Space.LOCAL, b"note", value)
        await home.disk.commit()
        return home.restored


async def run_and_crash(path: Path) -> None:
    """A run that does not end in order: nothing is written from the moment of the power cut."""
    async with open_home(path) as home:
        home.disk.stage(Space.LOCAL, b"note", b"crash")
        await home.disk.commit()
        home.disk.abandon("a power cut")


async def test_a_home_remembers(home_path: Path) -> None:
    """Files are kept as given and private; the count rises with each run; rows stay."""
    assert read_home(home_path, HomeFile.KEYSTORE) == b"\x00sealed"
    if sys.platform != "win32":  # which has access lists: tests/system
        assert {f.stat().st_mode & 0o777 for f in home_path.iterdir()} == {0o600}
    if sys.platform != "win32":  # which has access lists: tests/system
        assert home_path.stat().st_mode & 0o777 == 0o700
    counts = []
    for number in range(3):
        async with open_home(home_path) as home:
            assert not home.restored
            assert home.incarnation == FIRST
            assert home.read(HomeFile.MANIFEST) == b"m"
            expected = bytes([number - 1]) if number else None
            assert home.disk.get(Space.LOCAL, b"note") == expected
            home.disk.stage(Space.LOCAL, b"note", bytes([number]))
            await home.disk.commit()
            counts.append(home.count)
    assert counts == [1, 3, 5]
    write_home(home_path, HomeFile.CHAIN, b"credential")
    assert read_home(home_path, HomeFile.CHAIN) == b"credential"


async def test_one_process_at_a_time(home_path: Path) -> None:
    """An open home refuses a second opener and a writer of its files, by process number."""
    async with open_home(home_path):
        with pytest.raises(Conflict, match=f"home in use by process {os.getpid()}"):
            write_home(home_path, HomeFile.CHAIN, b"x")
        with pytest.raises(Conflict, match="home in use"):
            async with open_home(home_path):
                pass
    with lock_home(home_path):
        pass


async def test_a_home_in_use_for_a_moment_is_waited_for(home_path: Path) -> None:
    """Who has patience opens the home as soon as the command inside ends."""
    stack = ExitStack()
    stack.enter_context(lock_home(home_path))
    asyncio.get_running_loop().call_later(0.2, stack.close)
    async with open_home(home_path, patience_s=30) as home:
        assert not home.restored


async def test_what_is_missing_is_said(tmp_path: Path, home_path: Path) -> None:
    """No folder, no file, a folder already there: each is one clear sentence."""
    with pytest.raises(ConfigError, match="no home at"):
        async with open_home(tmp_path / "nowhere"):
            pass
    with pytest.raises(ConfigError, match="not enrolled yet"):
        read_home(home_path, HomeFile.CHAIN)
    with pytest.raises(ConfigError, match="there already"):
        create_home(home_path, {}, incarnation=SECOND)


async def test_a_crash_is_not_a_restore(home_path: Path) -> None:
    """Runs that end without a word do not make a home look restored."""
    for _ in range(3):
        await run_and_crash(home_path)
        assert not await run(home_path)
    async with open_home(home_path) as home:
        assert home.disk.get(Space.LOCAL, b"note") == b""


async def test_a_power_cut_between_file_and_database(home_path: Path) -> None:
    """The file one ahead of the database, in the state that says so, is a cut, not a restore."""
    await run(home_path)
    version, count, incarnation, phase, inode = cbor.decode((home_path / "boot").read_bytes())
    stepping = cbor.encode([version, count + 1, incarnation, 1, inode])
    replace_file(home_path / "boot", stepping)
    assert not await run(home_path)
    # The same lead in the settled state can only be an older database.
    version, count, incarnation, phase, inode = cbor.decode((home_path / "boot").read_bytes())
    assert phase == 0
    replace_file(home_path / "boot", cbor.encode([version, count + 1, incarnation, 0, inode]))
    assert await run(home_path)


def put_back(copy: Path, path: Path) -> None:
    """Restore a database in place, so that only its contents tell."""
    path.write_bytes(copy.read_bytes())


@pytest.mark.promise("threats.md", "a restored backup, a cloned disk")
async def test_an_older_database_is_noticed(home_path: Path, tmp_path: Path) -> None:
    """A backup of the database from any earlier moment, even of this very run, is noticed."""
    await run(home_path, b"1")
    shutil.copy(home_path / "node.db", tmp_path / "after-1")
    async with open_home(home_path) as home:
        await home.disk.check()
        shutil.copytree(home_path, tmp_path / "during-2")
    shutil.copy(home_path / "node.db", tmp_path / "after-2")
    put_back(tmp_path / "during-2" / "node.db", home_path / "node.db")
    assert await run(home_path)


@pytest.mark.parametrize("runs_since", [1, 2])
async def test_a_backup_of_earlier_runs(home_path: Path, tmp_path: Path, runs_since: int) -> None:
    """One run old or two: the count does not agree, and it stays so until adopted."""
    await run(home_path)
    shutil.copy(home_path / "node.db", tmp_path / "copy")
    for _ in range(runs_since):
        await run(home_path)
    put_back(tmp_path / "copy", home_path / "node.db")
    assert await run(home_path)
    assert await run(home_path), "forgotten without a new incarnation"
    async with open_home(home_path) as home:
        assert home.restored
        assert home.incarnation == FIRST
        await home.adopt(SECOND)
        assert not home.restored
    async with open_home(home_path) as home:
        assert not home.restored
        assert home.incarnation == SECOND


@pytest.mark.promise("threats.md", "a restored backup, a cloned disk")
async def test_an_older_boot_file_is_noticed(home_path: Path) -> None:
    """The database ahead of the file: the file is from a backup."""
    await run(home_path)
    old = (home_path / "boot").read_bytes()
    await run(home_path)
    replace_file(home_path / "boot", old)
    assert await run(home_path)


@pytest.mark.parametrize("content", [None, b"", b"nonsense", b"\x85\x01\x02"])
async def test_no_boot_file(home_path: Path, content: bytes | None) -> None:
    """Missing or unreadable: nobody knows what was signed last, so it counts as restored."""
    await run(home_path)
    (home_path / "boot").unlink()
    if content is not None:
        (home_path / "boot").write_bytes(content)
    assert await run(home_path)
    async with open_home(home_path) as home:
        await home.adopt(SECOND)
    assert not await run(home_path)


@pytest.mark.promise("threats.md", "a restored backup, a cloned disk")
async def test_a_lost_database_is_noticed(home_path: Path) -> None:
    """The database gone, the file there: the node has forgotten what it voted."""
    await run(home_path)
    (home_path / "node.db").unlink()
    assert await run(home_path)


@pytest.mark.promise("threats.md", "a restored backup, a cloned disk")
async def test_a_copied_folder_is_noticed(home_path: Path, tmp_path: Path) -> None:
    """File and database agree, but this is not the file it was: a clone or a restored folder."""
    await run(home_path)
    shutil.copytree(home_path, tmp_path / "clone")
    assert await run(tmp_path / "clone")
    assert not await run(home_path)


def cp(kept: Path, path: Path) -> None:
    """``cp kept/* home/``: written into the files that are there."""
    for file in kept.iterdir():
        (path / file.name).write_bytes(file.read_bytes())


def cp_a(kept: Path, path: Path) -> None:
    """``cp -a kept/. home/``: the same, and the times set back."""
    for file in kept.iterdir():
        (path / file.name).write_bytes(file.read_bytes())
        shutil.copystat(file, path / file.name)


def rsync_inplace(kept: Path, path: Path) -> None:
    """``rsync -a --inplace --delete kept/ home/``: what has the same size and time is passed by."""
    for gone in {file.name for file in path.iterdir()} - {file.name for file in kept.iterdir()}:
        (path / gone).unlink()
    for file in kept.iterdir():
        there, wanted = path / file.name, file.stat()
        found = there.stat() if there.exists() else None
        if found and (found.st_size, found.st_mtime_ns) == (wanted.st_size, wanted.st_mtime_ns):
            continue
        there.write_bytes(file.read_bytes())
        shutil.copystat(file, there)


def rm_and_cp_a(kept: Path, path: Path) -> None:
    """``rm -r home; cp -a kept home``: the file system gives the same inode numbers again."""
    shutil.rmtree(path)
    shutil.copytree(kept, path)


WAYS = [cp, cp_a, rsync_inplace, rm_and_cp_a]


@pytest.mark.parametrize("put_back", WAYS)
@pytest.mark.parametrize("runs_since", [1, 3])
@pytest.mark.promise("threats.md", "a restored backup, a cloned disk")
async def test_a_kept_copy_put_back_is_noticed(
    home_path: Path, tmp_path: Path, put_back: Callable[[Path, Path], None], runs_since: int
) -> None:
    """File and database agree, and are older than what was signed since."""
    await run(home_path)
    shutil.copytree(home_path, tmp_path / "kept")
    if sys.platform == "win32":
        # NTFS counts each reuse in a file's ID. Wine shows the bare inode, and the time of the last
        # write as that of creation; so a second name keeps the inode from being given again.
        os.link(next(home_path.glob("mark-*")), tmp_path / "held")
    for _ in range(runs_since):
        assert not await run(home_path)
    put_back(tmp_path / "kept", home_path)
    assert await run(home_path)


@pytest.mark.parametrize("put_back", WAYS)
@pytest.mark.promise("threats.md", "a restored backup, a cloned disk")
async def test_a_copy_from_within_a_run_that_was_cut_off(
    home_path: Path, tmp_path: Path, put_back: Callable[[Path, Path], None]
) -> None:
    """Copied while the node ran, put back after a power cut: the counts and the mark agree."""
    if sys.platform == "win32" and put_back is not rm_and_cp_a:
        pytest.skip("on Windows only peers notice it: docs/reference/systems.md")
    async with open_home(home_path) as home:
        shutil.copytree(home_path, tmp_path / "kept")
        for file in (tmp_path / "kept").glob("node.db*"):  # last written an hour before
            os.utime(file, ns=(0, file.stat().st_mtime_ns - 3600 * 10**9))
        home.disk.stage(Space.LOCAL, b"note", b"signed since")
        await home.disk.commit()
        home.disk.abandon("a power cut")
    put_back(tmp_path / "kept", home_path)
    assert await run(home_path)


@pytest.mark.parametrize("generations", [True, False])
async def test_ordinary_days_are_no_copy(
    home_path: Path, monkeypatch: pytest.MonkeyPatch, generations: bool
) -> None:
    """Neither a moved folder, nor a cut between any two steps, nor a file too many is a copy."""
    if not generations:  # as on tmpfs, overlay and FUSE
        monkeypatch.setattr("p2pmed.system.files._GET_GENERATION", 0)
    await run(home_path)
    home_path = home_path.rename(home_path.with_name("moved"))
    assert not await run(home_path)
    await run_and_crash(home_path)
    count = cbor.decode((home_path / "boot").read_bytes())[1]
    (home_path / f"mark-{count + 1}").touch()  # cut off as the next run began
    assert not await run(home_path)
    assert len(list(home_path.glob("mark-*"))) == 1


@pytest.mark.linux("POSIX permissions")
async def test_a_look_at_a_home_after_a_power_cut_is_no_copy(home_path: Path) -> None:
    """Root's SQLite sets the owner of the log that it opens, and with it the time of its change."""
    async with open_home(home_path) as home:
        home.disk.stage(Space.LOCAL, b"note", b"crash")
        await home.disk.commit()
        home.disk.abandon("a power cut")
        log = home_path / "node.db-wal"
        kept = log.read_bytes()
    log.write_bytes(kept)
    if os.geteuid() == 0:
        os.utime(log, ns=(0, log.stat().st_mtime_ns - 3600 * 10**9))
    with look_into(home_path) as (_, _, restored):
        assert not restored
    assert not await run(home_path)


def test_a_home_whose_first_node_is_starting(home_path: Path) -> None:
    """The database is there and has no tables yet: nothing is in it, and nothing is wrong."""
    (home_path / "node.db").touch()
    with look_into(home_path) as (disk, incarnation, restored):
        assert disk.get(Space.META, b"home") is None
        assert (incarnation, restored) == (FIRST, False)


@pytest.mark.linux("POSIX permissions")
async def test_permissions_and_links_are_no_copy(home_path: Path, tmp_path: Path) -> None:
    """``chmod -R`` and a backup by hard links change the times of a file, and not which it is."""
    if not fs_has_generations(tmp_path):
        pytest.skip("this file system does not tell a new file from an old one by generations")
    await run(home_path)
    for file in home_path.iterdir():
        file.chmod(0o640)
        os.link(file, tmp_path / file.name)
    assert not await run(home_path)


def fs_has_generations(folder: Path) -> bool:
    return bool(mark.make_mark(folder, 0, running=False).file)


async def test_a_home_of_the_released_version(home_path: Path, tmp_path: Path) -> None:
    """It has no mark, and opens as it was left; a copy made then is noticed later, too."""
    await run(home_path)
    async with open_disk(home_path / "node.db", create=False) as disk:
        disk.stage(Space.META, b"storage.mark", None)
        await disk.commit()
    for file in home_path.glob("mark-*"):
        file.unlink()
    shutil.copytree(home_path, tmp_path / "kept")
    assert not await run(home_path)
    assert not await run(home_path)
    cp(tmp_path / "kept", home_path)
    assert await run(home_path)


@pytest.mark.promise("threats.md", "a restored backup, a cloned disk")
async def test_another_homes_database_is_noticed(home_path: Path, tmp_path: Path) -> None:
    """The counts agree by chance, the incarnations do not."""
    create_home(tmp_path / "other", {}, incarnation=SECOND)
    await run(home_path)
    await run(tmp_path / "other")
    put_back(tmp_path / "other" / "node.db", home_path / "node.db")
    assert await run(home_path)


async def test_a_newer_boot_record_is_refused(home_path: Path) -> None:
    """A home that a newer program ran is not run by an older one."""
    replace_file(home_path / "boot", cbor.encode([2, 0, FIRST, 0, 0]))
    with pytest.raises(StorageError, match="boot record 2"):
        await run(home_path)


async def test_an_error_in_the_run_still_counts(home_path: Path) -> None:
    """A run that ends by an exception is closed like any other."""
    with pytest.raises(ZeroDivisionError):
        async with open_home(home_path):
            raise ZeroDivisionError
    async with open_home(home_path) as home:
        assert not home.restored
        assert home.count == 3


async def test_a_home_does_not_show_its_files(home_path: Path) -> None:
    """``repr`` has the place and the run, no contents."""
    async with open_home(home_path) as home:
        assert repr(home) == f"<Home {home_path}, run 1>"


@pytest.mark.parametrize("name", ["node.db", "boot"])
@pytest.mark.promise("threats.md", "a restored backup, a cloned disk")
async def test_counters_that_differ_by_one_are_noticed_without_the_marks(
    home_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    """The marks notice most copies first, which would hide a fault in comparing the counters."""
    monkeypatch.setattr(mark.Traces, "report_copy", lambda *_: False)
    await run(home_path)
    shutil.copy(home_path / name, older := home_path.with_name("older"))
    await run_and_crash(home_path)  # counts once, where an orderly run counts twice
    if name == "node.db":
        (home_path / "node.db-wal").unlink(missing_ok=True)  # it would bring the new count back
    put_back(older, home_path / name)
    assert await run(home_path)
