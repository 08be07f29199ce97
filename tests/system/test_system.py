"""What ``p2pmed.system`` promises, on whichever system runs this; ``tox -e windows`` does too."""

from __future__ import annotations

import asyncio
import ctypes
import errno
import os
import re
import shutil
import socket
import struct
import subprocess
import sys
import threading
import time
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path, PureWindowsPath
from types import SimpleNamespace

import pytest

from p2pmed.aio.loop import run
from p2pmed.app.admin.control_client import is_served
from p2pmed.cli.session import secret_in
from p2pmed.errors import INPUT_ERRORS, ConfigError
from p2pmed.functions.columns import day, minute_text
from p2pmed.medical.exchange.fhir_files.file_export import open_folder, safe_name
from p2pmed.node.control.socket_file import SOCKET
from p2pmed.node.home.config import read_config
from p2pmed.storage.files import make_folder, replace_file
from p2pmed.storage.home import create_home, open_home
from p2pmed.storage.named_files import given_path, uploaded
from p2pmed.storage.new_file import write_new_file
from p2pmed.system import advice, drives, files, launcher, paths, processes, sleep, sockets
from p2pmed.system.child import Child
from p2pmed.system.local_time import local_datetime, utc_at


def test_a_file_is_replaced_while_somebody_reads_it(tmp_path: Path) -> None:
    """Windows refuses that until the reader has closed it. No line end is changed."""
    path = tmp_path / "木 村"
    write_new_file(path, b"old")
    reading = threading.Timer(0.05, path.open("rb").close)
    reading.start()
    replace_file(path, b"new\n\x1a")
    reading.join()
    assert (path.read_bytes(), list(tmp_path.iterdir())) == (b"new\n\x1a", [path])


def test_room_is_taken_and_nothing_is_lost(tmp_path: Path) -> None:
    with closing(files.PartFile(tmp_path / "file")) as file:
        file.write(b"held", 3)
        file.reserve(200_000)
        file.reserve(5)
        assert os.fstat(file.handle).st_size == 200_000
        assert files.read_at(file.handle, 6, 2) == b"\0held\0"


@pytest.mark.parametrize("make", [make_folder, open_folder])
def test_a_home_and_an_export_are_private(tmp_path: Path, make) -> None:
    """Also in a folder that is open to everybody."""
    if sys.platform == "win32":
        files.windows.set_access_list(tmp_path, "D:P(A;OICI;FA;;;WD)")
    else:
        tmp_path.chmod(0o755)
    make(home := tmp_path / "home")
    assert (files.is_private(tmp_path), files.is_private(home)) == (False, True)


RUNS = """
import asyncio, pathlib, sys
from p2pmed.storage.home import open_home
async def main():
    async with open_home(pathlib.Path(sys.argv[1])):
        print(flush=True)
        sys.stdin.read()
asyncio.run(main())
"""


async def test_a_killed_home_is_free_and_no_copy(tmp_path: Path) -> None:
    """A copy of it is one, although it has the same times."""
    create_home(home := tmp_path / "木 村", {}, incarnation=bytes(16))
    words = [sys.executable, "-c", RUNS, home]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as node:
        node.stdout.readline()
        assert files.is_locked(home / "lock")
        node.kill()
        node.stdout.read()
    copy = shutil.copytree(home, tmp_path / "copy")
    async with open_home(home, patience_s=10) as same, open_home(copy) as other:
        assert (same.restored, other.restored) == (False, True)


async def test_the_port_of_a_killed_node_is_told_nothing(tmp_path: Path) -> None:
    """Another program may have it by now, and `unlock` would send it a passphrase."""
    with socket.create_server(("127.0.0.1", 0)) as other:
        (tmp_path / SOCKET).write_text(f"{other.getsockname()[1]} key")
        assert not await is_served(tmp_path)
        with files.locked(tmp_path / SOCKET):
            assert await is_served(tmp_path)


def test_a_child_answers_until_it_hangs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """What it prints is no answer, and it has no passphrase."""
    (tmp_path / "echoing.py").write_text(
        "import os, time\nfrom p2pmed.system.child import serve\nprint('noise', end='')\n"
        "assert 'P2PMED_PASSPHRASE' not in os.environ\n"
        "serve(lambda raw: print('noise', flush=True) or raw[::-1] or time.sleep(600))"
    )
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("P2PMED_PASSPHRASE", "secret")
    with closing(Child("echoing", wait_s=100)) as child:
        for raw in (b"\r\n\x1a", bytes(range(256)) * 4_096):
            assert child.ask(raw) == raw[::-1]
    with pytest.raises(ConnectionError):
        child.ask(b"closed")
    with closing(Child("echoing", wait_s=0.2)) as child, pytest.raises(TimeoutError):
        child.ask(b"")


def test_a_started_program_gets_its_secret(tmp_path: Path) -> None:
    words = [sys.executable, "-c", "import os; os.write(1, os.read(0, 99))"]
    with (tmp_path / "log").open("wb") as log:
        assert processes.start(words, given="芝麻 öffne", log=log).wait() == 0
    assert (tmp_path / "log").read_text(encoding="utf-8") == "芝麻 öffne"


@pytest.mark.parametrize(
    ("how", "module"),
    [
        (r"subprocess\.(Popen|run|call|check_\w+)\(|subprocess_(exec|shell)\(", processes),
        (r"0o700|os\.fsync\(|os\.replace\(", files),
    ],
)
def test_what_differs_is_done_in_one_place(how: str, module) -> None:
    ours = Path(module.__file__).parents[1].rglob("*.py")
    found = [each for each in ours if re.search(how, each.read_text(encoding="utf-8"))]
    assert found == [Path(module.__file__)]


STARTS = """
import asyncio, os, sys
from p2pmed.system import processes
async def main():
    words = [sys.executable, "-c", "import os; os.write(1, b'.'); os.write(1, os.read(0, 1))"]
    child = processes.{}(words, orphan={!r}, stdout=sys.stdout)
    child = await child if asyncio.iscoroutine(child) else child
    await asyncio.sleep(600)
asyncio.run(main())
"""


@pytest.mark.skipif(sys.platform == "darwin", reason="macOS ends no orphan")
@pytest.mark.parametrize("starter", ["start", "start_in_loop"])
@pytest.mark.parametrize("orphan", ["stopped", "killed", "left"])
def test_a_program_ends_with_its_starter_unless_it_is_left(starter: str, orphan: str) -> None:
    words = [sys.executable, "-c", STARTS.format(starter, orphan)]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as parent:
        assert parent.stdout.read(1) == b"."
        parent.kill()
        parent.wait()
        if orphan == "left":
            assert parent.communicate(b"!")[0] == b"!"
        else:
            assert parent.stdout.read() == b""  # the orphan would keep the pipe open


def test_a_command_is_linked_to_one_version_after_another(tmp_path: Path) -> None:
    command = launcher.command_in(tmp_path)
    command.parent.mkdir()
    command.touch()
    assert launcher.linked(command) is None
    for version in ("1", "2"):
        launcher.link(command, tmp_path / version)
        assert launcher.linked(command) == (tmp_path / version).resolve()


async def test_a_loop_without_readers_hears(monkeypatch: pytest.MonkeyPatch) -> None:
    """And its thread is gone afterwards."""
    loop = asyncio.get_running_loop()
    monkeypatch.setattr(type(loop), "add_reader", asyncio.AbstractEventLoop.add_reader)
    heard, (ours, theirs) = asyncio.Queue[bytes](), socket.socketpair()
    with ours, theirs:
        stop = sockets.watch(ours, lambda: heard.put_nowait(ours.recv(1)))
        theirs.send(b"ab")
        assert [await heard.get(), await heard.get()] == [b"a", b"b"]
        stop()
    assert "p2pmed-socket" not in {each.name for each in threading.enumerate()}


@pytest.mark.parametrize("year", [1904, 1965, 2026, 3500])
def test_any_year_has_a_local_time(year: int) -> None:
    moment = datetime(year, 3, 15, 10, tzinfo=UTC)
    ms = int(moment.timestamp()) * 1_000
    assert local_datetime(moment) == local_datetime(ms) == utc_at(ms) == moment
    assert local_datetime(moment.replace(tzinfo=None)).hour == 10
    assert day(moment.isoformat())[:9] == minute_text(ms)[:9] == f"{year}-03-1"


def test_an_upload_is_on_no_disk() -> None:
    with uploaded("王 CON.pdf", b"record") as path:
        named = given_path(str(path))
        assert (named.name, named.read_bytes(), named.stat().st_size) == (
            "王 CON.pdf",
            b"record",
            6,
        )
        assert (named.is_file(), named.is_dir(), os.path.exists(path)) == (True, False, False)
    with pytest.raises(FileNotFoundError):
        named.read_bytes()


def test_the_machine_tells_how_long_it_slept() -> None:
    assert sleep.slept_s() > -60


@pytest.mark.parametrize(
    ("notices", "now", "stood_by"),
    [
        ({1: True}, 700, False),  # a stall
        ({1: True, 400: True}, 700, False),  # dimmed
        ({1: False, 50: True}, 700, False),
        ({1: False}, 101, False),  # it works in the dark
        ({1: False}, 129, True),  # a service is let run for a moment
        ({1: True, 101: False, 699: True}, 700, True),
        ({}, 700, True),  # Windows has not told
    ],
)
def test_a_pause_is_standby_only_in_the_dark(monkeypatch, notices, now, stood_by) -> None:
    screen = sleep.Screen()
    for at, is_on in notices.items():
        monkeypatch.setattr(sleep, "time", SimpleNamespace(monotonic=lambda at=at: at))
        screen.switched(is_on=is_on)
    monkeypatch.setattr(sleep, "time", SimpleNamespace(monotonic=lambda: now))
    assert screen.stood_by(100) == stood_by


def test_a_stall_is_no_sleep_on_a_machine_without_modern_standby() -> None:
    may = sys.platform == "win32" and sleep.windows.may_stand_by()
    assert may or not sleep.stood_by(time.monotonic() - 3_600)


@pytest.mark.skipif(sys.platform != "win32", reason="Windows' notices")
def test_a_notice_about_the_screen_is_understood() -> None:
    """No test can switch the screen off, so the notice is sent from here."""
    told, windows = [], sleep.windows
    routine, _ = windows.watch_screen(lambda is_on: told.append(is_on))
    call = ctypes.WINFUNCTYPE(ctypes.c_uint32, ctypes.c_void_p, ctypes.c_uint32, ctypes.c_char_p)
    for state in (0, 1, 2):
        call(routine)(None, 0x8013, windows.CONSOLE_DISPLAY_STATE + struct.pack("<II", 4, state))
    assert told[-3:] == [False, True, True]


@pytest.mark.promise("threats.md", "a power cut, or a kill")
def test_macos_flushes_the_drive_too(monkeypatch: pytest.MonkeyPatch) -> None:
    """With a stand-in for its ``fcntl``: only a file system that cannot gets a plain flush."""
    calls, faults = [], [errno.EIO, errno.ENOTSUP, 0]

    def fcntl(handle: int, command: str) -> None:
        calls.append(command)
        if fault := faults.pop():
            raise OSError(fault, "refused")

    monkeypatch.setattr(files, "sys", SimpleNamespace(platform="darwin"))
    monkeypatch.setattr(files, "fcntl", SimpleNamespace(fcntl=fcntl, F_FULLFSYNC="full"), False)
    monkeypatch.setattr(os, "fsync", lambda handle: calls.append("plain"))
    files.flush(0)
    files.flush(0)
    with pytest.raises(OSError, match="refused"):
        files.flush(0)
    assert calls == ["full", "full", "plain", "full"]


@pytest.mark.skipif(sys.platform != "win32", reason="Windows' event loop")
def test_a_server_outlives_a_client_that_left_early(monkeypatch: pytest.MonkeyPatch) -> None:
    accept = asyncio.IocpProactor.accept

    def fail_once(*_: object) -> None:
        monkeypatch.setattr(asyncio.IocpProactor, "accept", accept)
        raise OSError(22, "The specified network name is no longer available", None, 64)

    async def visit() -> bytes:
        async with await asyncio.start_server(lambda _, e: e.close(), "127.0.0.1", 0) as server:
            reader, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
            with closing(writer):
                return await reader.read()

    monkeypatch.setattr(asyncio.IocpProactor, "accept", fail_once)
    assert run(visit()) == b""


@pytest.mark.parametrize("typed", ["F", "f:", "f:\\", "F:/"])
def test_a_drive_is_called_by_its_letter(typed: str) -> None:
    mounts = map(PureWindowsPath, ("E:/", "F:/"))
    assert [drives.label(each) for each in mounts if drives.is_called(each, typed)] == ["F:"]


def test_advice_can_be_typed(tmp_path: Path) -> None:
    subprocess.run(f"mkdir {advice.quoted('木 A&B #1')}", shell=True, cwd=tmp_path, check=True)
    assert os.listdir(tmp_path) == ["木 A&B #1"]


def test_a_backslash_before_the_closing_quote() -> None:
    typed = ['F:\\my backups"', 'E:"', 'cut of 2"', 'C: "x"']
    assert list(map(paths.as_typed, typed)) == ["F:\\my backups\\", "E:\\", *typed[2:]]


@pytest.mark.skipif(sys.platform != "win32", reason="Windows' names and code pages")
@pytest.mark.parametrize("name", [r"..\up.json", "C:/top.json", "a:hidden.json", "Aux.json"])
def test_an_exported_record_stays_in_its_folder(name: str) -> None:
    assert safe_name(name, packed=False, instead="ours") == "ours.json"


@pytest.mark.skipif(sys.platform != "win32", reason="Windows' names and code pages")
def test_what_windows_users_type(tmp_path: Path) -> None:
    with pytest.raises(INPUT_ERRORS, match="cannot contain :"):
        write_new_file(tmp_path / "backup 10:30", b"")
    raw = "芝麻 é".encode("oem", "ignore")
    (tmp_path / "words").write_bytes(raw + b"\r\n")
    assert secret_in(tmp_path / "words") == raw.decode("oem")


@pytest.mark.parametrize("left", [bytes(400), bytes(401), b"port = 7420\n" + bytes(300)])
def test_settings_that_a_power_cut_filled_with_zeros(left: bytes) -> None:
    """Notepad does not flush, and the file's length may reach the disk before its contents."""
    with pytest.raises(ConfigError) as refused:
        read_config(left)
    assert refused.value.code == "damaged"
    assert read_config("port = 1\n".encode("utf-16")).port == 1
