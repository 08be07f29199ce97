"""The commands that the manual offers a newcomer, and terminals in which tests type them."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from p2pmed.cli.table import read_names

ROOT = Path(__file__).parents[2]
PAGES = (
    "README.md",
    "examples/README.md",
    *sorted(page.relative_to(ROOT).as_posix() for page in ROOT.glob("docs/start/*.md")),
)
WAIT_S = 240
"""The usual limit of a wait. It is generous, because other tests share the machine."""

FENCED = re.compile(r"(?ms)^ *```(\w*)\n(.*?)^ *```$")
PROMPTED = re.compile(r"(?m)^ *(\w*)\$ (.*)\n(?: *([^$\n]+)$)?")
"""The machine before the prompt, the command, and the first line that is shown below it."""
INLINE_COMMAND = re.compile(r"[A-Z_0-9]+=\S.* |[a-z~./][\w~./-]* ")
"""Code in a sentence is a command if it begins with a program or a variable, and goes on."""
PROGRAM = re.compile(r"(p2pmed|python3?|py|pip|make|sh|sudo|uvicorn) ")
"""What tells a command from output, in a block that has neither prompts nor a shell's language."""
PASSPHRASES = {"practice makes perfect"}
"""They only look like commands."""


class Step(NamedTuple):
    """A command in a fenced block."""

    command: str
    machine: str = ""
    shown: str = ""
    """A part of what it prints."""


def steps_in(text: str) -> list[Step]:
    """The commands in the fenced blocks of a page's text, in order."""
    steps = []
    for language, block in FENCED.findall(text):
        lines = [line.strip() for line in block.splitlines() if line.strip()]
        if language == "console":
            for machine, command, shown in PROMPTED.findall(block):
                steps.append(Step(command, machine, shown.strip()))
        elif language in ("sh", "bash", "shell"):
            steps += map(Step, lines)
        elif language not in ("python", "py"):
            steps += (Step(line) for line in lines if PROGRAM.match(line))
    return steps


def commands_in(text: str) -> set[str]:
    """All commands of a page's text. A sentence may leave out ``p2pmed``, as in ``mesh follow``."""
    commands = {step.command for step in steps_in(text)}
    subcommands = read_names()
    for code in re.findall(r"`([^`\n]+)`", FENCED.sub("", text)):
        if code in PASSPHRASES or not INLINE_COMMAND.match(code):
            continue
        is_subcommand = code.split()[0] in subcommands
        commands.add(f"p2pmed {code}" if is_subcommand else code)
    return commands


def text_of(page: str) -> str:
    """The text of a page, by its path in the repository."""
    return (ROOT / page).read_text(encoding="utf-8")


def waiting_for(what: Callable[[], str], pause_s: float, limit_s: float = WAIT_S) -> Iterator[None]:
    """Yield again and again, with pauses; fail with ``what()`` when the time is up."""
    deadline = time.monotonic() + limit_s
    while time.monotonic() < deadline:
        yield
        time.sleep(pause_s)
    raise AssertionError(f"after {limit_s} s: {what()}")


class Process:
    """A command that was typed, with all that it has printed."""

    def __init__(self, command: str, child: subprocess.Popen[bytes], log: Path) -> None:
        self.command = command
        self.child = child
        self.log = log

    def __str__(self) -> str:
        return f"$ {self.command}\n{self.printed}"

    @property
    def printed(self) -> str:
        """Its output and its errors so far."""
        return self.log.read_text(encoding="utf-8", errors="replace")

    def wait(self, limit_s: float = WAIT_S) -> int:
        """Wait for its end, and return its status. A traceback is a failure at any status."""
        for _ in waiting_for(lambda: f"it has not ended:\n{self}", 0.02, limit_s):
            if self.child.poll() is not None:
                break
        assert "Traceback" not in self.printed, str(self)
        return self.child.returncode

    def wait_for(self, pattern: str) -> str:
        """Wait until it prints something that matches, and return that."""
        for _ in waiting_for(lambda: f"{pattern!r} was not printed:\n{self}", 0.1):
            has_ended = self.child.poll() is not None
            if found := re.search(pattern, self.printed):
                break
            assert not has_ended, f"it ended before it printed {pattern!r}:\n{self}"
        return found[0]

    def interrupt(self) -> None:
        """Press Ctrl-C: it must have run until now, and must end without a failure."""
        assert self.child.poll() is None, f"it has ended by itself:\n{self}"
        os.killpg(self.child.pid, signal.SIGINT)
        assert self.wait() in (0, 128 + signal.SIGINT, -signal.SIGINT), str(self)

    def kill(self) -> None:
        """End it and all that it has started at once, as a power cut would."""
        with suppress(ProcessLookupError):
            os.killpg(self.child.pid, signal.SIGKILL)
        self.child.wait()


FETCH = """
import sys, urllib.request as request
browser = request.build_opener(request.ProxyHandler({}), request.HTTPCookieProcessor)
page = request.Request(sys.argv[1], headers={"Accept": "text/html"})
print(browser.open(page, timeout=120).read().decode())
"""


class Terminal:
    """A shell on one machine. It keeps what ``export`` sets, and notes each command."""

    def __init__(
        self,
        prefix: Sequence[str],
        folder: Path,
        environment: dict[str, str],
        logs: Path,
        history: list[Process],
    ) -> None:
        self.prefix = prefix
        self.folder = folder
        self.environment = environment
        self.logs = logs
        self.history = history

    def start(self, command: str) -> Process:
        """Type a command, and leave it running."""
        log = self.logs / f"{len(self.history)}.txt"
        # A test run in the background ignores Ctrl-C, and its children would inherit that.
        shell = ["env", "--default-signal=INT", "bash", "-euc", command]
        with log.open("wb") as output:
            child = subprocess.Popen(
                [*self.prefix, *shell],
                cwd=self.folder,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        self.history.append(Process(command, child, log))
        return self.history[-1]

    def run(self, command: str, limit_s: float = WAIT_S) -> str:
        """Type a command that must succeed, and return what it printed."""
        process = self.start(command)
        assert process.wait(limit_s) == 0, str(process)
        return process.printed

    def export(self, command: str) -> None:
        """Type an ``export`` command, whose variable the later commands get."""
        name = command.removeprefix("export ").partition("=")[0]
        self.environment[name] = self.run(f'{command}\nprintf %s "${name}"')

    def ask_until(self, command: str, wanted: str) -> str:
        """Type a command each second until it prints ``wanted``, which another node must send."""
        for _ in waiting_for(lambda: f"{wanted!r} was not printed:\n{process}", 1):
            process = self.start(command)
            if process.wait() == 0 and wanted in process.printed:
                break
        return process.printed

    def open_page(self, address: str) -> str:
        """Fetch a page as a browser on this machine would."""
        command = [*self.prefix, sys.executable, "-c", FETCH, address]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        assert "<html" in done.stdout, done.stdout
        return done.stdout
