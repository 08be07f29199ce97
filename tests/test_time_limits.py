"""A test whose time runs out fails and ends, wherever the alarm lands (``harness/time_limits.py``).

Each test here starts pytest on a file of tests that would otherwise hang, or pass.
"""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

needs_alarm = pytest.mark.skipif(not hasattr(signal, "SIGALRM"), reason="Windows has no SIGALRM")

HEAD = """
import asyncio, contextlib, signal, threading, time
import pytest, time_limits

time_limits.GRACE_MIN_S = 0.3
time_limits.GRACE_PERIODS = 100  # a busy machine must not make the process exit
limited = pytest.mark.timeout(0.2)

def block():
    time.sleep(600)

async def block_in_task():
    block()

async def wait_beside_a_blocked_task():
    task = asyncio.create_task(block_in_task())
    await asyncio.Event().wait()

@pytest.fixture
def hanging_teardown():
    yield
    block()
"""
INTERRUPTED = """
@limited
async def test_own_task():
    block()

@limited
async def test_idle_loop():
    await asyncio.Event().wait()

@limited
async def test_background_task():
    await wait_beside_a_blocked_task()

@limited
async def test_callback():
    asyncio.get_running_loop().call_soon(block)
    await asyncio.Event().wait()

@limited
def test_own_loop():
    asyncio.run(wait_beside_a_blocked_task())

@limited
def test_swallows_and_returns():
    with contextlib.suppress(BaseException):
        block()

@limited
async def test_swallows_and_waits():
    with contextlib.suppress(BaseException):
        await asyncio.Event().wait()
    await asyncio.Event().wait()

@limited
@pytest.mark.xfail
def test_expected_to_fail():
    block()

@limited
def test_teardown_after_the_alarm(hanging_teardown):
    block()

@limited
def test_teardown_after_a_failure(hanging_teardown):
    assert False

@limited
def test_leaves_a_thread():
    threading.Thread(target=block).start()
    block()
"""
DEAF = """
time_limits.GRACE_PERIODS = 6

@limited
def test_deaf():
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGALRM})
    block()
"""
FAILS_AND_HANGS = """
@pytest.mark.timeout(1)
def test_fails(hanging_teardown):
    assert False
"""
NEXT = """
async def test_next():
    await asyncio.sleep(0)
"""


def failed_run(folder: Path, tests: str, *options: str) -> str:
    """Run ``tests`` and one that passes, and return the output of that run, which must fail."""
    (folder / "test_sample.py").write_text(HEAD + tests + NEXT)
    (folder / "pytest.ini").write_text("[pytest]\nasyncio_mode = auto\n")
    variables = {name: value for name, value in os.environ.items() if "PYTEST" not in name}
    variables["PYTHONPATH"] = str(Path(__file__).parent / "harness")
    variables["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    plugins = ["-p", "timeout", "-p", "asyncio", "-p", "time_limits"]
    run = subprocess.run(
        [sys.executable, "-m", "pytest", "-rA", "--tb=native", *plugins, *options],
        cwd=folder,
        env=variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=90,
        check=False,
    )
    assert run.returncode == 1, run.stdout
    return run.stdout


def named(outcome: str, output: str) -> set[str]:
    return set(re.findall(rf"^{outcome} test_sample.py::(\w+)", output, re.MULTILINE))


def test_this_run_has_the_plugin(pytestconfig: pytest.Config) -> None:
    assert pytestconfig.pluginmanager.has_plugin("time_limits")


@needs_alarm
@pytest.mark.parametrize("options", [(), ("-p", "xdist", "-n", "1")], ids=["alone", "xdist"])
def test_each_test_fails_and_the_run_goes_on(tmp_path: Path, options: tuple[str, ...]) -> None:
    output = failed_run(tmp_path, INTERRUPTED, *options)
    late = set(re.findall(r"def (test_\w+)", INTERRUPTED))
    # On a busy machine the time can run out during the setup, which pytest calls an error.
    assert named("(?:FAILED|ERROR)", output) == late
    assert named("PASSED", output) >= {"test_next"}
    assert "crashed" not in output


@needs_alarm
def test_a_worker_that_no_alarm_reaches_is_replaced(tmp_path: Path) -> None:
    output = failed_run(tmp_path, DEAF, "-p", "xdist", "-n", "1")
    assert named("FAILED", output) == {"test_deaf"}
    assert named("PASSED", output) == {"test_next"}
    assert "in test_deaf" in output, "its stack is printed"


def test_without_signals_a_teardown_that_hangs_ends_the_run(tmp_path: Path) -> None:
    """This is the method that pytest-timeout uses on Windows."""
    output = failed_run(tmp_path, FAILS_AND_HANGS, "--timeout-method=thread")
    assert "in hanging_teardown" in output
