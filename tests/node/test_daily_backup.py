"""A backup each day that finds its stick, and never takes the laptop's own disk for one."""

from __future__ import annotations

import os
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from p2pmed.app.backup import backup_file, daily_backup, rotation
from p2pmed.app.backup.backup_file import SUFFIX, copy_home, restore_home
from p2pmed.app.backup.daily_backup import Drive, begin_daily
from p2pmed.app.backup.rotation import KEPT
from p2pmed.app.backup.shared_files import CHECKED_EVERY
from p2pmed.app.provisioning.practice_network import enrol_to_practise
from p2pmed.cli import main
from p2pmed.errors import ConfigError, Conflict, DiskFull, NotFound
from p2pmed.ledger.stubs import StubReason, make_stub
from p2pmed.medical import Demographics, PatientName
from p2pmed.node.home import drive_watch
from p2pmed.node.home.config import Config
from p2pmed.node.home.last_backup import backed_up
from p2pmed.node.home.setup import init_home
from p2pmed.node.node import open_node
from p2pmed.storage.schema import checksum
from p2pmed.system.files import temporary_name
from p2pmed.testing.homes import until
from p2pmed.world import Space
from tests.node.test_province import patient_at

CONFIG = Config(host="127.0.0.1", port=0, discovery=False)
PASSPHRASE = "for these tests only"


@pytest.fixture
async def home(tmp_path: Path) -> Path:
    """A clinic that has run."""
    made = tmp_path / "clinic [1]"
    init_home(made, name="a", roles=["clinic"], place="a", passphrase=PASSPHRASE, cheap=True)
    enrol_to_practise(made, "Shan", PASSPHRASE)
    async with open_node(made, passphrase=PASSPHRASE, network=False):
        pass
    return made


@pytest.fixture
def stick(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder that the system takes for a mounted stick."""
    mounted = tmp_path / "media" / "mu" / "STICK"
    mounted.mkdir(parents=True)
    is_mount = os.path.ismount
    monkeypatch.setattr(os.path, "ismount", lambda path: path == mounted or is_mount(path))
    for module in (daily_backup, drive_watch):
        monkeypatch.setattr(module, "mounted_drives", lambda: [mounted])
    monkeypatch.setattr(daily_backup, "share_a_disk", lambda one, other: one != mounted)
    return mounted


@pytest.fixture
def day(home: Path, stick: Path, monkeypatch: pytest.MonkeyPatch):
    """Let a day pass and run the routine; the names on the stick, the oldest first."""
    now = [rotation._now_ms()]
    monkeypatch.setattr(rotation, "_now_ms", lambda: now[0])

    def passed(days: int = 1) -> list[str]:
        now[0] += days * 86_400_000
        rotation.renew(drive := Drive(home, stick))
        return [each.name.rpartition("-n")[2].removesuffix(SUFFIX) for each in drive.backups()]

    return passed


def sql(file: Path, statement: str, *values: object) -> None:
    with closing(sqlite3.connect(file)) as connection, connection:
        connection.execute(statement, values)


def numbered(stick: Path, number: int) -> Path:
    [file] = stick.glob(f"*-n{number}{SUFFIX}")
    return file


def test_the_newest_few_stay_whatever_the_clock_says(home: Path, stick: Path, day) -> None:
    """One of 0.3.0, without a counter, goes first; other files are left alone."""
    old = Path(begin_daily(home, stick)["file"])
    old.rename(str(old).replace("-daily-20", "-daily-21").replace("-n1.", "."))
    (mine := old.with_stem(f"{old.stem} keep")).touch()
    assert day(9_000)[1:] == ["1"]
    assert day(0)[1:] == ["1"], "not due"
    assert day(-9_000)[1:] == ["1", "2"]
    assert day() == ["1", "2", "3"]
    assert day() == ["2", "3", "4"]
    assert mine.exists()
    assert (backed_up(home) or "").startswith("20")
    restore_home(numbered(stick, 4), home.parent / "restored")


def test_damaged_backups_do_not_push_the_last_whole_one_out(home: Path, stick: Path, day) -> None:
    """However many days the damage lasts, and though the last with a good name has rotted."""
    day(), day()
    sql(numbered(stick, 2), "UPDATE bulk SET sum = sum + 1")
    sql(home / "node.db", "UPDATE bulk SET sum = sum + 1")
    for _ in range(KEPT + 1):
        left = day()
    assert left == ["1", "4-damaged", "5-damaged", "6-damaged"]


def test_a_backup_that_lacks_an_entry_is_not_whole(home: Path, day) -> None:
    """The stub of a damaged entry has a right checksum; that of a pruned one is no loss."""
    key, replace = bytes(12), "INSERT OR REPLACE INTO bulk VALUES (2, ?, ?, ?)"
    for why, name in ((StubReason.PRUNED, "1"), (StubReason.AWAITED, "2-damaged")):
        stub = make_stub(bytes(32), why)
        sql(home / "node.db", replace, key, stub, checksum(Space.ENTRY, key, stub))
        assert day()[-1] == name
    sql(home / "node.db", "DELETE FROM bulk WHERE space = 2 AND key = ?", key)
    assert day()[-1] == "3-damaged"


def test_a_spoilt_newest_backup_is_replaced_at_once(stick: Path, day) -> None:
    day(), day()
    os.truncate(numbered(stick, 2), 5_000)
    assert day(0) == ["1", "3"]


def test_a_full_stick_never_gives_up_its_last_whole_backup(stick: Path, day, monkeypatch) -> None:
    """With room for two it rotates two; with room for one it keeps that, and fails."""

    def refuse(folder: Path, size: int) -> None:
        if len(list(folder.iterdir())) >= room:
            raise DiskFull("no room")

    day(), day(), day()
    monkeypatch.setattr(backup_file, "_refuse_if_short", refuse)
    room = 2
    assert day() == ["3", "4"]
    os.truncate(numbered(stick, 4), 5_000)
    room = 1
    with pytest.raises(DiskFull):
        day()
    assert list(stick.iterdir()) == [numbered(stick, 3)]


def test_nothing_is_deleted_before_the_new_backup_is_there(home: Path, stick: Path, day) -> None:
    day(), day(), day()
    (home / "p2pmed.toml").unlink()
    with pytest.raises(NotFound):
        day()
    assert len(list(stick.iterdir())) == KEPT


async def test_a_running_node_does_it_and_tells_of_failures(
    home: Path, stick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only to a stick that has had one; whoever plugs it in need not do anything else."""
    monkeypatch.setattr(drive_watch, "LOOK_S", 0.05)
    monkeypatch.setattr(daily_backup, "RETRY_S", 0)
    async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        await node.service("drives").look()
        assert not list(stick.iterdir())
        with pytest.raises(ConfigError, match="OTHER") as unknown:
            await node.service("drives").add("OTHER")
        assert (unknown.value.field, unknown.value.hint) == ("drive", "name one of these: STICK")
        assert (await node.service("drives").add())["renewed"]
        (key := stick / "p2pmed-authority-01234567").mkdir()
        tomorrow = rotation._now_ms() + 86_400_000
        monkeypatch.setattr(rotation, "_now_ms", lambda: tomorrow)
        await until(node.findings.now, "a finding", seconds=60)
        [found] = node.findings.now()
        assert (found.code, "STICK failed" in found.says) == ("backup_failed", True)
        key.rmdir()
        await until(lambda: not node.findings.now(), "its end", seconds=60)
    assert len(list(stick.iterdir())) == 2


async def test_a_drive_that_comes_later_gets_its_backup_unasked(home, stick, monkeypatch) -> None:
    """Nobody has used the service since the start. Its failure is forgotten when it is pulled."""
    begin_daily(home, stick)
    tomorrow, plugged, looks = rotation._now_ms() + 86_400_000, [], []
    monkeypatch.setattr(rotation, "_now_ms", lambda: tomorrow)
    monkeypatch.setattr(drive_watch, "LOOK_S", 0.01)
    monkeypatch.setattr(daily_backup, "mounted_drives", plugged.copy)
    monkeypatch.setattr(drive_watch, "mounted_drives", lambda: looks.append(0) or plugged.copy())
    async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        await until(lambda: len(looks) > 1, "looks without a drive", seconds=60)
        plugged.append(stick)
        await until(lambda: len(Drive(home, stick).backups()) == 2, "the backup", seconds=60)
        await until(lambda: node.service("drives")._seen, "its end", seconds=60)
        plugged.clear()
        await until(lambda: not node.service("drives")._seen, "forgetting", seconds=60)


async def test_the_failure_of_a_drive_that_no_look_met_is_forgotten(home, stick, monkeypatch):
    def full(*_):
        raise DiskFull("no room")

    monkeypatch.setattr(drive_watch, "LOOK_S", 0.01)
    monkeypatch.setattr(drive_watch, "mounted_drives", list)
    monkeypatch.setattr(daily_backup, "begin_daily", full)
    async with open_node(home, passphrase=PASSPHRASE, config=CONFIG) as node:
        with pytest.raises(DiskFull):
            await node.service("drives").add()
        assert [each.code for each in node.findings.now()] == ["backup_failed"]
        monkeypatch.setattr(daily_backup, "mounted_drives", list)
        await until(lambda: not node.findings.now(), "its end", seconds=60)


async def test_a_restore_from_an_older_backup_loses_nothing_of_a_newer(home, stick) -> None:
    """The restored home, under another name, takes the entries before the file is rotated away."""
    older = Path(begin_daily(home, stick)["file"])
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        patient, name = node.patients.new_pseudonym(), PatientName(family="Hla", given=("Aung",))
        await node.patients.register(Demographics(patient=patient, names=(name,)))
        written = [entry.id for entry in node.desk.logs.about(patient)]
    begin_daily(home, stick)
    shutil.rmtree(home)
    restore_home(older, again := home.with_name("again"))
    async with open_node(again, passphrase=PASSPHRASE, config=CONFIG) as node:
        assert written
        assert not any(map(node.find, written))
        await node.service("drives").look()
        assert all(map(node.find, written))
    assert numbered(stick, 3).name.startswith("again-")


def test_the_laptops_own_disk_is_refused(home: Path, tmp_path: Path) -> None:
    """Also by a path where a stick usually is: the folder of one that is not plugged in."""
    with pytest.raises(ConfigError, match="same disk"):
        begin_daily(home, tmp_path)
    with pytest.raises(NotFound, match="no folder"):
        begin_daily(home, tmp_path / "nothing")


def test_the_stick_with_the_root_key_is_refused(home: Path, stick: Path) -> None:
    """It would stay plugged into a machine that listens."""
    (stick / "p2pmed-authority-01234567").mkdir()
    (stick / "backups").mkdir()
    for folder in (stick, stick / "backups"):
        with pytest.raises(Conflict, match="has the network's key"):
            begin_daily(home, folder)


def test_no_renewal_is_promised_for_a_stick_that_is_not_looked_for(
    home: Path, stick: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """One that is mounted at an unusual place gets this backup and no other."""
    command = ["backup", "--home", str(home), "--force", "--daily", str(stick)]
    assert main(command) == 0
    assert "renewed each day" in capsys.readouterr().out
    monkeypatch.setattr(daily_backup, "mounted_drives", list)
    assert main(command) == 0
    assert "is not renewed" in capsys.readouterr().out


async def test_a_restored_laptop_reads_its_old_bundle_before_it_replaces_it(
    home, stick, tmp_path, monkeypatch
) -> None:
    monkeypatch.setattr("p2pmed.app.drives.exchange.QUIET_S", 0.01)
    copy_home(home, tmp_path / "backup")
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        patient = await patient_at(node)
        await node.service("drives").exchange()
    restore_home(tmp_path / "backup", tmp_path / "new")
    async with open_node(tmp_path / "new", passphrase=PASSPHRASE, network=False) as node:
        assert node.findings.facts().restored
        assert (await node.service("drives").exchange())["imported"]
        assert b"Wang" in await node.people.details(patient)
        assert not (await node.service("drives").exchange())["imported"]


async def test_a_full_or_locked_drive_is_named(home, stick, monkeypatch) -> None:
    monkeypatch.setattr("p2pmed.app.backup.backup_file.SPARE_SPACE_BYTES", 2**60)
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        with pytest.raises(DiskFull):
            await node.service("drives").add()
        assert "backup_failed" in [each.code for each in node.findings.now()]
        monkeypatch.setattr(os, "access", lambda path, mode: path != stick)
        with pytest.raises(ConfigError, match="STICK cannot be written"):
            await node.service("drives").add("STICK")


def test_backups_by_hand_rotate_like_the_daily_ones(home, stick) -> None:
    for _ in range(KEPT + 2):
        begin_daily(home, stick)
    assert [each.number for each in Drive(home, stick).backups()] == [3, 4, 5]


def test_the_next_backup_removes_one_that_was_cut_off(stick: Path, day) -> None:
    """Another laptop's stays: on a shared drive it may be writing just now."""
    day()
    own = temporary_name(numbered(stick, 1))
    others = stick / f".clinic-AAAA-AAAA-daily-2026-01-01-000000-n1{SUFFIX}.new"
    for file in (own, own.with_name(f"{own.name}-journal"), others):
        file.write_bytes(b"half")
    day()
    assert [*stick.glob(".*")] == [others]


# --- attachments, which the daily backups share -------------------------------------------------


async def change_files(home: Path, *, put: bytes = b"", delete: str = "") -> str:
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        return await node.files.put(put) if put else await node.files.delete(delete) or ""


async def test_a_file_is_copied_once_and_leaves_with_the_last_backup_that_needs_it(
    home: Path, stick: Path, day, tmp_path: Path
) -> None:
    kept, erased = os.urandom(300_000), os.urandom(300_000)
    name, erased_name = await change_files(home, put=kept), await change_files(home, put=erased)

    def stored() -> dict[str, int]:
        return {each.name: each.stat().st_ino for each in stick.glob("*-files/*/*")}

    day()
    first = stored()
    assert len(first) == 2
    await change_files(home, delete=erased_name)
    for _ in range(KEPT - 1):
        day()
        assert stored() == first
    day()
    assert len(stored()) == 1
    newest = daily_backup.backups_in(stick)[0]
    assert kept[:64] not in newest.read_bytes()
    assert restore_home(newest, tmp_path / "new")["attachments"] == 1
    async with open_node(tmp_path / "new", passphrase=PASSPHRASE, network=False) as node:
        assert await node.files.get(name) == kept
    alone = shutil.copy(newest, tmp_path)
    assert not backup_file.is_whole(Path(alone))
    assert restore_home(Path(alone), tmp_path / "without")["attachments_lost"] == 1


async def test_a_shared_file_that_rots_on_the_drive_is_copied_again(
    home: Path, stick: Path, day
) -> None:
    await change_files(home, put=os.urandom(3_000))
    day()
    (file,) = stick.glob("*-files/*/*")
    sound = file.read_bytes()
    file.write_bytes(bytes(len(sound)))
    for _ in range(CHECKED_EVERY):
        day()
    assert file.read_bytes() == sound
