"""The first start with another program: it must run the node, or the one before runs it again.

The home's file ``update`` says which version is tried, and how far that has come. The program
that ran before reads it when it starts, starts the other one as its child, and waits until the node
runs. If the child ends or is silent for too long, the old program runs the node itself.

===================================  ===========================================================
power is cut                         what the next start does
===================================  ===========================================================
before the file is written           runs the old program
while the new one is tried           tries it again
when the node ran (``RUNS``)         starts the new program at once
after the link was changed           the same, and deletes the file
===================================  ===========================================================
"""

from __future__ import annotations

import signal
import time
from collections.abc import Sequence
from enum import StrEnum
from pathlib import Path
from types import FrameType
from typing import Final

from p2pmed.errors import DecodeError
from p2pmed.exports import running_version
from p2pmed.storage.files import read_file, replace_file
from p2pmed.system.files import remove
from p2pmed.system.processes import PASSPHRASE_ON_INPUT, STOPS, pass_on, start
from p2pmed.wire import codec
from p2pmed.wire.codec import Text, Wire

FILE: Final = "update"
TRIAL_S_MAX: Final = 300.0
"""A node starts within seconds; one whose database changes its format may need minutes."""
POLL_S: Final = 0.2


class TrialStatus(StrEnum):
    """How far a trial has come."""

    TRIED = "tried"
    RUNS = "runs"
    """A node ran with it."""
    FAILED = "failed"


class Trial(Wire):
    """What the home's file holds."""

    version: Text
    standing: TrialStatus


def read_trial(home: Path) -> Trial | None:
    """The trial of a home, if there is one."""
    try:
        raw = read_file(home / FILE)
        return codec.decode(raw, Trial) if raw else None
    except DecodeError:  # of a later program, perhaps; the one that is installed runs
        return None


def begin_trial(home: Path, version: str) -> None:
    """From its next start on, the node of ``home`` is run by ``version``; durable on return."""
    replace_file(home / FILE, codec.encode(Trial(version, TrialStatus.TRIED)))


def note(home: Path, status: TrialStatus, *, version: str = "") -> None:
    """Say how the trial of ``version`` ended, if it is the one that is tried; by default, ours."""
    version = version or running_version()
    if read_trial(home) == Trial(version, TrialStatus.TRIED):
        replace_file(home / FILE, codec.encode(Trial(version, status)))


def end_trial(home: Path) -> None:
    """Forget it: the program that is installed runs the node."""
    remove(home / FILE)


def run_trial(home: Path, program: Path, words: Sequence[str], passphrase: str) -> int | None:
    """Run the node of ``home`` by another ``program`` until it ends; its exit status.

    ``None`` if the node did not start, and nobody stopped it: the caller then runs it.
    """
    tried = read_trial(home)
    assert tried is not None
    child = start([str(program), "run", *words, *PASSPHRASE_ON_INPUT], given=passphrase)
    reported: list[int] = []

    def forward(number: int, frame: FrameType | None) -> None:
        reported.append(number)
        pass_on(child, number)

    before = {number: signal.signal(number, forward) for number in STOPS}
    try:
        end = time.monotonic() + TRIAL_S_MAX
        while child.poll() is None and read_trial(home) == tried and time.monotonic() < end:
            time.sleep(POLL_S)
        if reported or read_trial(home) != tried:
            return child.wait()
        child.kill()
        child.wait()
        note(home, TrialStatus.FAILED, version=tried.version)
        return None
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
