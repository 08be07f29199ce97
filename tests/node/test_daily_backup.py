"""A backup each day that finds its stick, and never takes the laptop's own disk for one."""

from __future__ import annotations

import os
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from p2pmed.cli import main
from p2pmed.errors import ConfigError
from p2pmed.ledger.stubs import Why, make_stub
from p2pmed.node.home import daily_backup
from p2pmed.node.home.backup import SUFFIX, backed_up, restore_home
from p2pmed.node.home.config import Config
from p2pmed.node.home.daily_backup import KEPT, daily_file, daily_name, renew
from p2pmed.node.home.practice import enrol_to_practise
from p2pmed.node.home.setup import init_home
from p2pmed.node.node import open_node
from p2pmed.storage.schema import checksum
from p2pmed.testing.homes import until
from p2pmed.world import Space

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
    monkeypatch.setattr(daily_backup, "sticks", lambda: [mounted])
    monkeypatch.setattr(daily_backup, "share_a_disk", lambda one, other: one != mounted)
    return mounted


def test_a_stick_is_found_again_each_day(home: Path, stick: Path) -> None:
    """Only one that had a backup before; it keeps the newest few, and they can be restored."""
    assert renew(home, due_s=0) == []
    first = daily_file(home, stick)
    first.touch()
    assert renew(home) == []  # not due yet
    others = [stick / first.name.replace("-daily-2", f"-daily-1{day}") for day in range(4)]
    for old in others:
        old.touch()
        os.utime(old, (1, 1))
    first.unlink()
    (made,) = renew(home)
    left = sorted(stick.iterdir())
    assert len(left) == KEPT
    assert made == left[-1]
    assert (backed_up(home) or "").startswith("20")
    restore_home(made, home.parent / "restored")


def test_damaged_backups_do_not_push_the_last_whole_one_out(home: Path, stick: Path) -> None:
    """However many days the damage lasts."""
    with closing(sqlite3.connect(home / "node.db")) as connection, connection:
        connection.execute("UPDATE bulk SET sum = sum + 1")
    today = daily_file(home, stick)
    names = [today.stem.replace("-daily-2", f"-daily-1{day}") for day in range(5)]
    whole = [today.with_stem(name) for name in names[:2]]
    damaged = [today.with_stem(f"{name}-damaged") for name in names[2:]]
    for old in whole + damaged:
        old.touch()
    (made,) = renew(home, due_s=0)
    assert made.stem.endswith("-damaged")
    assert sorted(stick.iterdir()) == [whole[1], *damaged[1:], made]


def test_a_backup_that_awaits_an_entry_is_not_whole(home: Path, stick: Path) -> None:
    """The stub of a damaged entry has a right checksum; that of a pruned one is no loss."""
    daily_file(home, stick).touch()
    for why, is_whole in ((Why.PRUNED, True), (Why.AWAITED, False)):
        key, stub = bytes([255]) * 12, make_stub(bytes(32), why)
        with closing(sqlite3.connect(home / "node.db")) as connection, connection:
            connection.execute("DELETE FROM bulk WHERE key = ?", (key,))
            connection.execute(
                "INSERT INTO bulk (space, key, value, sum) VALUES (?, ?, ?, ?)",
                (int(Space.ENTRY), key, stub, checksum(Space.ENTRY, key, stub)),
            )
        (made,) = renew(home, due_s=0)
        assert made.stem.endswith("-damaged") is not is_whole


def test_backups_from_a_wrong_clock_push_no_later_one_out(home: Path, stick: Path) -> None:
    """Nor do they make every look due; they are the first to go."""
    ahead = [stick / f"{daily_name(home)}2135-01-0{day}-080000{SUFFIX}" for day in (1, 2)]
    for file in ahead:
        file.touch()
        os.utime(file, (2**32 - 1, 2**32 - 1))
    made = renew(home)
    assert renew(home) == []
    for _ in range(KEPT - 1):
        made += renew(home, due_s=0)
    assert sorted(stick.iterdir()) == made


async def test_a_running_node_does_it(
    home: Path, stick: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Whoever plugs the stick in need not do anything else."""
    monkeypatch.setattr(daily_backup, "LOOK_S", 0.05)
    old = daily_file(home, stick).with_name(
        daily_file(home, stick).name.replace("daily-2", "daily-1")
    )
    old.touch()
    os.utime(old, (1, 1))
    config = Config(host="127.0.0.1", port=0, discovery=False)
    async with open_node(home, passphrase=PASSPHRASE, config=config) as node:
        await until(lambda: node.status()["backed_up"], "a backup", seconds=60)
    assert len(list(stick.iterdir())) == 2


def test_the_laptops_own_disk_is_refused(home: Path, tmp_path: Path) -> None:
    """Also by a path where a stick usually is: the folder of one that is not plugged in."""
    with pytest.raises(ConfigError, match="same disk"):
        daily_file(home, tmp_path)
    with pytest.raises(ConfigError, match="no folder"):
        daily_file(home, tmp_path / "nothing")


def test_the_stick_with_the_root_key_is_refused(home: Path, stick: Path) -> None:
    """It would stay plugged into a machine that listens."""
    (stick / "p2pmed-authority-01234567").mkdir()
    (stick / "backups").mkdir()
    for folder in (stick, stick / "backups"):
        with pytest.raises(ConfigError, match="has the network's key"):
            daily_file(home, folder)


def test_no_renewal_is_promised_for_a_stick_that_is_not_looked_for(
    home: Path, stick: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """One that is mounted at an unusual place gets this backup and no other."""
    command = ["backup", "--home", str(home), "--force", "--daily", str(stick)]
    assert main(command) == 0
    assert "renews it each day" in capsys.readouterr().out
    monkeypatch.setattr(daily_backup, "sticks", list)
    assert main(command) == 0
    assert "is not renewed" in capsys.readouterr().out
