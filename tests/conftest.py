"""What every test shares: property tests are never judged by the clock, modules are compiled once,
not by each of the hundreds of processes that the tests start, what costs the same again and again
is paid once, homes lie in memory where there is room, and simulators play as many seeds as fit in a
time.

``P2PMED_SEEDS_S`` is that time: seconds of a whole run, whatever the number of its processes.
It decides how many seeds are played, never whether one holds.
``P2PMED_TIMEOUT_S`` replaces every test's limit, for a run that gets only an idle core.
``harness/time_limits.py`` makes a test fail and end when that limit is reached.
"""

from __future__ import annotations

import gc
import os
import re
import secrets
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from functools import lru_cache, wraps
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from hypothesis import settings
from nacl import bindings

from p2pmed.aio.loop import GARBAGE_AFTER
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.medical.record.vault.core import VaultCore
from p2pmed.node import sessions
from p2pmed.node.home import setup
from p2pmed.storage import sqlite

sys.path.append(str(Path(__file__).parent / "harness"))  # test folders are no packages
# Test files import each other. The root comes last, so that an installed wheel is what is tested.
sys.path.append(str(Path(__file__).parents[1]))

# Images for containers often forbid it, and a command then takes four times its time.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False

if sys.platform == "win32":  # Wine takes its code page from it, and commands their language
    os.environ.pop("LC_ALL", None)

# Argon2id is dear on purpose; of the same words and salt it is reckoned once in a process.
bindings.crypto_pwhash_alg = lru_cache(maxsize=10_000)(bindings.crypto_pwhash_alg)
# Nodes that share a process check the same keys and signatures. A failure is never remembered.
for _name in (
    "crypto_sign_open",
    "crypto_core_ed25519_is_valid_point",
    "crypto_scalarmult",
    "crypto_sign_seed_keypair",
):
    setattr(bindings, _name, lru_cache(maxsize=512)(getattr(bindings, _name)))


def _answer_within_bounds(core, ask, answer=VaultCore.answer):
    """Check a request as the vault's process does; most tests have no such process."""
    try:
        msgspec.msgpack.decode(msgspec.msgpack.encode(ask), type=type(ask))
    except msgspec.ValidationError as error:
        pytest.fail(f"a vault's process would refuse {type(ask).__name__}: {error}")
    return answer(core, ask)


VaultCore.answer = _answer_within_bounds

# A session that locks collects all garbage, so that no secret stays in it. Here it takes only the
# young: tests/e2e/test_canaries.py searches the memory of a process of its own.
sessions.gc = SimpleNamespace(collect=lambda: gc.collect(1))
sessions.trim = lambda: None  # the next test would fetch the same memory from the kernel again


def _with_cheap_words(init: Callable[..., None]) -> Callable[..., None]:
    return wraps(init)(lambda *given, **named: init(*given, **{"cost": CHEAP, **named}))


# Colleagues' passphrases are stretched like the first one of a test's home: a fifth of the work.
sessions.Sessions.__init__ = _with_cheap_words(sessions.Sessions.__init__)


class _OneSalt:
    """The system's entropy, except that every salt (16 bytes) is the same."""

    def token(self, size: int) -> bytes:
        return b"salt of the test" if size == 16 else secrets.token_bytes(size)


def _with_one_salt(seal: Callable[..., Any]) -> Callable[..., Any]:
    return lambda *given, entropy, **named: seal(*given, entropy=_OneSalt(), **named)


# So the thousands of new homes share their salt: a quarter of a short test's time. Their files are
# still real ones, which other processes open; tests/identity seals with fresh salts.
setup.seal_keystore = _with_one_salt(setup.seal_keystore)
setup.create_staff = _with_one_salt(setup.create_staff)

gc.set_threshold(GARBAGE_AFTER)  # as in `p2pmed run`

# A home is flushed to the disk thirty times until it runs. Nobody pulls the plug on these.
MEMORY, MEMORY_MIN = Path("/dev/shm"), 4 * 1024**3
if sys.platform == "linux" and "TMPDIR" not in os.environ and MEMORY.is_dir():
    room = os.statvfs(MEMORY)
    if room.f_bavail * room.f_frsize >= MEMORY_MIN and not room.f_flag & os.ST_NOEXEC:
        tempfile.tempdir = os.environ["TMPDIR"] = str(MEMORY)

# Memory has to be cleared for the room that each open home keeps for a full disk. No test of these
# folders fills one.
BALLAST_BYTES, SMALL_BALLAST_BYTES = sqlite.BALLAST_BYTES, 64 * 1024
NEVER_FULL = tuple(f"tests/{each}/" for each in ("medical", "node", "web"))

settings.register_profile("p2pmed", deadline=None)
settings.load_profile("p2pmed")

SEEDS_S = float(os.environ.get("P2PMED_SEEDS_S", "20"))
PROCESSES = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))


MISSING_TOOL = re.compile(
    r"not installed|pip install|npm install|needs Node\.js|chromium|could not import"
    r"|comes with schemathesis|packages iproute2"
)
"""Reasons for a skip that ``.ci/run`` must prevent, by installing the tool."""


def _fail_for_a_missing_tool(report: pytest.TestReport | pytest.CollectReport) -> None:
    """Under CI a skip must not hide that a tool was never installed."""
    if os.environ.get("CI") and report.skipped and isinstance(report.longrepr, tuple):
        reason = report.longrepr[2]
        if MISSING_TOOL.search(reason):
            report.outcome, report.longrepr = "failed", f"under CI nothing is missing: {reason}"


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    report = yield
    _fail_for_a_missing_tool(report)
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report():
    report = yield
    _fail_for_a_missing_tool(report)
    return report


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.import_plugin("time_limits")
    # ``.ci/run`` compiles others' packages when they are imported: their spelling is no fault.
    for warning in ("invalid (octal )?escape sequence:", ":SyntaxWarning"):
        config.addinivalue_line("filterwarnings", f"ignore:{warning}:.*site-packages")


def pytest_runtest_setup(item: pytest.Item) -> None:
    if sys.platform != "linux" and (mark := item.get_closest_marker("linux")):
        pytest.skip(f"Linux only: {mark.args[0]}")
    is_small = item.nodeid.startswith(NEVER_FULL)
    sqlite.BALLAST_BYTES = SMALL_BALLAST_BYTES if is_small else BALLAST_BYTES


def _share_templates() -> None:
    """Only where a test has loaded the pages: they need an extra."""
    if site := sys.modules.get("p2pmed.app.web.pages.site"):
        from shared_templates import SharingEnvironment

        site.Environment = SharingEnvironment


def pytest_collection_finish() -> None:
    """Leave the thousands of tests themselves out of each collection of garbage from here on."""
    _share_templates()
    gc.collect()
    gc.freeze()


@pytest.fixture(scope="module", autouse=True)
def _freeze_what_stays() -> Iterator[None]:
    """Likewise what each file of tests leaves behind: loaded modules, caches and reports."""
    yield
    gc.collect()
    gc.freeze()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Begin with the browser's days: at the end, one process would wait minutes for the other."""
    items.sort(key=lambda item: item.path.name != "test_days.py")
    if limit := os.environ.get("P2PMED_TIMEOUT_S"):
        for item in items:
            item.add_marker(pytest.mark.timeout(float(limit)), append=False)


@pytest.fixture
def seeds_that_fit() -> Callable[..., Iterator[int]]:
    """The seeds of one of several tests that share ``share`` of the time of all simulators.

    Part 3 of 10 plays 3, 13, 23 and so on: all below ``floor``, and then what fits in its time.
    """

    def seeds(part: int, parts: int, *, floor: int, share: float) -> Iterator[int]:
        ends = time.monotonic() + SEEDS_S * share * PROCESSES / parts
        for seed in count(part, parts):
            if seed >= floor and time.monotonic() >= ends:
                return
            yield seed

    return seeds


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Say how many seeds of the simulators were played, also by other processes of the run."""
    played: Counter[str] = Counter()
    for report in terminalreporter.getreports("passed"):
        played.update({name: n for name, n in report.user_properties if name.endswith(" seeds")})
    if played:
        told = ", ".join(f"{number} {name}" for name, number in sorted(played.items()))
        terminalreporter.write_line(f"simulated without a broken promise: {told}")


@pytest.fixture
def whole_logs(monkeypatch):
    """Counties list no copies, so villages fetch whole logs, as they do before edition 12."""
    monkeypatch.setattr("p2pmed.replica.county_sync.copies.copy_server.CopyServer.can_serve", False)
