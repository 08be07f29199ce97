"""Starting other programs, becoming one, and being told to stop.

Every program that p2pmed starts is started here. ``options`` are those of ``subprocess.Popen``.
"""

from __future__ import annotations

import ctypes
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import IO, TYPE_CHECKING, Any, Final, Literal, NoReturn, TypeAlias

if TYPE_CHECKING:
    from asyncio.subprocess import Process

if sys.platform == "win32":
    from p2pmed.system import windows

CommandLine: TypeAlias = Sequence[str | os.PathLike[str]]
Orphan: TypeAlias = Literal["stopped", "killed", "left"]
"""What becomes of a program when this process dies; on Linux, when the starting thread ends.

Windows kills for either of the first two, and macOS leaves all.
"""
NO_STREAMS: Final[dict[str, Any]] = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.DEVNULL)
"""For a program whose own children may live on: they would keep a pipe open."""
PR_SET_PDEATHSIG: Final = 1
STOPS: Final = (signal.SIGINT, getattr(signal, "SIGBREAK", signal.SIGTERM))
PASSPHRASE_ON_INPUT: Final = ("--passphrase-file", "-" if sys.platform == "win32" else "/dev/fd/0")
"""Versions before 0.4.0, to which Linux may go back, do not know ``-``."""


def start(
    command_line: CommandLine,
    *,
    given: str | None = None,
    log: IO[bytes] | None = None,
    orphan: Orphan = "stopped",
    apart: bool = False,
    **options: Any,
) -> subprocess.Popen[bytes]:
    """Start a program; it reads ``given`` on standard input. Raises ``OSError``.

    One that is ``apart`` has no terminal, so Ctrl-C does not reach it.
    """
    pipe = None if given is None else _filled_pipe(given)
    streams: dict[str, Any] = {"stdin": pipe, "stdout": log or sys.__stdout__, "stderr": log}
    try:
        child = subprocess.Popen(command_line, **_options(orphan, apart=apart) | streams | options)
    finally:
        if pipe is not None:
            os.close(pipe)
    _tie(child.pid, orphan)
    return child


async def start_in_loop(
    command_line: CommandLine, *, orphan: Orphan = "stopped", **options: Any
) -> Process:
    """Start a program whose output and end the running loop awaits. Raises ``OSError``."""
    import asyncio

    how: dict[str, Any] = _options(orphan) | {"stdout": subprocess.PIPE} | options
    child = await asyncio.create_subprocess_exec(*command_line, **how)
    _tie(child.pid, orphan)
    return child


def run(
    command_line: CommandLine,
    given: str = "",
    wait_s: float | None = 60,
    variables: dict[str, str] | None = None,
    **options: Any,
) -> subprocess.CompletedProcess[str]:
    """Run a program without our ``PYTHON*`` variables. One that is missing has failed."""
    ours = {name: each for name, each in os.environ.items() if not name.startswith("PYTHON")}
    try:
        return subprocess.run(
            command_line,
            env=ours | (variables or {}),
            input=given,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=wait_s,
            check=False,
            **_options("left") | options,
        )
    except FileNotFoundError as error:
        return subprocess.CompletedProcess(command_line, 1, "", str(error))


def run_each(commands: Sequence[Sequence[str]]) -> list[str]:
    """Run the system's own commands; those that failed, as one would type them."""
    how = _options("left") | NO_STREAMS

    def fails(words: Sequence[str]) -> bool:
        try:
            return subprocess.call(words, timeout=60, **how) != 0
        except subprocess.TimeoutExpired:
            return True

    return [" ".join(each) for each in commands if fails(each)]


def become(words: Sequence[str], *, given: str | None = None) -> NoReturn:
    """Go on as another program. Windows cannot replace a process, so this one waits for it."""
    if sys.platform == "win32":
        for number in STOPS:
            signal.signal(number, lambda *_: None)  # the console tells the child too
        sys.exit(start(words, given=given).wait())
    if given is not None:
        os.dup2(_filled_pipe(given), 0)
    os.execv(words[0], list(words))  # noqa: S606 (no shell is wanted)


def pass_on(child: subprocess.Popen[bytes], number: int) -> None:
    """Tell a child the signal that this process got; a Windows console has told it already."""
    if sys.platform != "win32":
        child.send_signal(number)


def _filled_pipe(text: str) -> int:
    reading, writing = os.pipe()
    os.write(writing, text.encode())
    os.close(writing)
    return reading


def _options(orphan: Orphan, *, apart: bool = False) -> dict[str, Any]:
    """This system's arguments of ``Popen``."""
    options: dict[str, Any] = {}
    if sys.platform != "win32":
        request = None if orphan == "left" else die_with_parent(at_once=orphan == "killed")
        options = {"start_new_session": apart, "preexec_fn": request}
    elif apart or not windows.KERNEL.GetConsoleCP():  # without our console it would open one
        options = {"creationflags": subprocess.CREATE_NO_WINDOW}
    return options


def die_with_parent(*, at_once: bool = False) -> Callable[[], None] | None:
    """What a child does before it begins, so that it is ended when this process dies (Linux)."""
    if sys.platform != "linux":
        return None
    libc = ctypes.CDLL(None)  # loaded here: between fork and exec little is allowed

    def ask() -> None:
        libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL if at_once else signal.SIGTERM, 0, 0, 0)

    return ask


def _tie(pid: int, orphan: Orphan) -> None:
    """The same on Windows, once the child has begun. A browser that it opens lives on."""
    if sys.platform == "win32" and orphan != "left":
        with suppress(OSError):  # it has ended already
            windows.put_in_job(pid, windows.JOB_KILL_ON_CLOSE | windows.JOB_SILENT_BREAKAWAY)


def on_stop(stop: Callable[[], object]) -> None:
    """Call ``stop`` in the running loop at Ctrl-C and at SIGTERM; on Windows, at Ctrl-Break."""
    import asyncio

    loop = asyncio.get_running_loop()
    for number in STOPS:
        if sys.platform == "win32":
            signal.signal(number, lambda *_: loop.is_closed() or loop.call_soon_threadsafe(stop))
        else:
            loop.add_signal_handler(number, stop)


def has_keyboard() -> bool:
    """Whether reading the terminal on standard input gets an answer: not in its background."""
    if sys.platform == "win32":
        return windows.is_console(sys.stdin.fileno())
    try:
        return os.tcgetpgrp(sys.stdin.fileno()) == os.getpgrp()
    except OSError:  # a terminal that controls nothing
        return True


def notify_supervisor(*lines: str) -> None:
    """Send ``READY=1`` and such to systemd, if that started this process: sd_notify(3)."""
    if sys.platform == "linux" and (address := os.environ.get("NOTIFY_SOCKET")):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sending:
            sending.sendto("\n".join(lines).encode(), address.replace("@", "\0", 1))
