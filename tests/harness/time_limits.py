"""A pytest plugin that makes a test whose time has run out fail and end.

pytest-timeout raises one exception in whatever code is running. If that is a background task or a
callback, asyncio swallows the exception, and the test goes on without any limit. pytest-timeout
also stops its timer when a test fails, so the teardown that follows has no limit either.

With this plugin:

1. When the time is up, the task of an asynchronous test is cancelled, so its traceback shows where
   it waited. All other code gets an exception that asyncio does not swallow.
2. That exception is raised again after each grace period.
3. The test fails, even if it catches all of this.
4. The teardown of a failed test gets a new limit.
5. If the test still does not end, the process prints its stacks and exits. xdist then reports the
   failure and starts another worker; without xdist the run ends there.

Windows has no ``SIGALRM``. There pytest-timeout ends the process at once, and 4 is all this adds.
"""

from __future__ import annotations

import asyncio
import faulthandler
import inspect
import os
import signal
import sys
import threading
import traceback
from collections.abc import Callable, Generator
from types import FrameType
from typing import Any

import pytest
from pytest_timeout import Settings, is_debugging

GRACE_MIN_S = 10.0
"""The least time that a test gets to clean up. A long limit gives it a quarter of that limit."""
GRACE_PERIODS = 4
"""After this many, the process exits."""

SETTINGS = pytest.StashKey[Settings]()
UNREPORTED = pytest.StashKey[str]()
"""The message of an alarm that no report of this test has shown yet."""
HAS_TIMED_OUT = pytest.StashKey[bool]()
"""Of a test, and of the whole run."""
STDERR = pytest.StashKey[int]()


class TimeRanOut(pytest.fail.Exception, SystemExit):
    """A test's failure. It is a ``SystemExit`` because that leaves an event loop from any task."""


def pytest_configure(config: pytest.Config) -> None:
    config.stash[STDERR] = os.dup(2)  # while a test runs, descriptor 2 is captured


@pytest.hookimpl(wrapper=True)
def pytest_timeout_set_timer(item: pytest.Item, settings: Settings) -> Generator[None, Any, Any]:
    result = yield
    item.stash[SETTINGS] = settings
    grace_s = max(GRACE_MIN_S, settings.timeout / 4)
    if settings.method == "signal" and threading.current_thread() is threading.main_thread():
        signal.signal(signal.SIGALRM, _alarm_handler(item, signal.getsignal(signal.SIGALRM)))
        signal.setitimer(signal.ITIMER_REAL, settings.timeout, grace_s)
    if settings.disable_debugger_detection or not is_debugging():
        _exit_after(settings.timeout + GRACE_PERIODS * grace_s, item.config)
    return result


@pytest.hookimpl(wrapper=True)
def pytest_timeout_cancel_timer() -> Generator[None, Any, Any]:
    faulthandler.cancel_dump_traceback_later()
    return (yield)


def _exit_after(seconds: float, config: pytest.Config) -> None:
    """faulthandler's thread needs no interpreter lock, so it also ends a call that hangs in C."""
    faulthandler.dump_traceback_later(seconds, exit=True, file=config.stash[STDERR])


def _alarm_handler(item: pytest.Item, original: Any) -> Callable[[int, FrameType | None], None]:
    def on_alarm(number: int, frame: FrameType | None) -> None:
        __tracebackhide__ = True
        try:
            original(number, frame)
        except pytest.fail.Exception as failure:
            message = str(failure)
        else:
            return  # a debugger is attached
        is_first = HAS_TIMED_OUT not in item.stash
        item.stash[HAS_TIMED_OUT] = True
        item.config.stash[HAS_TIMED_OUT] = True
        item.stash[UNREPORTED] = message
        if is_first and (task := _waiting_task(item)):
            task.get_loop().call_soon_threadsafe(task.cancel, message)
        elif _is_in_test(frame):
            raise TimeRanOut(message)

    return on_alarm


def _waiting_task(item: pytest.Item) -> asyncio.Task[Any] | None:
    """The task of an asynchronous test, unless it is the one that the alarm interrupted."""
    try:
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
    except RuntimeError:  # no event loop is running
        return None
    code = getattr(inspect.unwrap(getattr(item, "function", None)), "__code__", None)
    for task in tasks:
        if code is not None and getattr(task.get_coro(), "cr_code", None) is code:
            return task
    return None


def _is_in_test(frame: FrameType | None) -> bool:
    """Whether a setup, call or teardown is running. Between them, an exception ends pytest."""
    phase = pytest.CallInfo.from_call.__code__
    return any(caller.f_code is phase for caller, _ in traceback.walk_stack(frame))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, pytest.TestReport]:
    report: pytest.TestReport = yield
    if message := item.stash.get(UNREPORTED, ""):
        del item.stash[UNREPORTED]
        if report.failed:
            report.sections.append(("time limit", message))  # the test may have raised another
        else:
            report.outcome = "failed"
            report.longrepr = message
            vars(report).pop("wasxfail", None)
    return report


@pytest.hookimpl(wrapper=True)
def pytest_exception_interact(node: pytest.Item | pytest.Collector) -> Generator[None, Any, Any]:
    result = yield
    settings = node.stash.get(SETTINGS, None)
    if settings is not None and not settings.func_only:
        for_teardown = settings._replace(timeout=max(settings.timeout, GRACE_MIN_S))
        node.config.hook.pytest_timeout_set_timer(item=node, settings=for_teardown)
    return result


@pytest.hookimpl(trylast=True)
def pytest_unconfigure(config: pytest.Config) -> None:
    if HAS_TIMED_OUT in config.stash:
        # An interrupted test may have left a thread, for which Python would wait at its exit.
        sys.stdout.flush()
        _exit_after(GRACE_MIN_S, config)
    else:
        os.close(config.stash[STDERR])
