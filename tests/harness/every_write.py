"""A pytest plugin that makes each write of each writing operation fail: ``tox -e writes``.

Many operations need a long story before they write, and other tests tell those stories. So a test
runs only if it names an operation that has not failed yet. It runs once to count that
operation's writes, and then once for each write, which fails and ends the test.
"""

from __future__ import annotations

import inspect
import re
from collections import Counter
from contextlib import asynccontextmanager
from functools import cache

import pytest
from _pytest.runner import runtestprotocol
from failing_writes import WHOLE_RUN, WRITES_MAX, failing

from p2pmed.errors import P2pmedError
from p2pmed.node import operations, requests
from p2pmed.node.functions import all_functions
from p2pmed.node.writing.repeats import BY_THE_WAY

AROUND = requests.around_operation
FIRST = "test_failing_writes.py"
"""It drives most operations from their declarations, and fails their writes itself."""
NEEDED = ("test_twenty_one_clinics_that_meet_only_the_county",)
"""Slow tests without which an operation never writes."""
UNREACHED = "mesh.update"
"""It needs processes of two versions. Its one write is its last statement."""
succeeded = set()


@cache
def changing():
    """Each operation that can wait for a write, with a pattern for code that calls it."""
    found = {}
    for function in all_functions():
        for act in (each for each in function.acts() if each.changes):
            if inspect.iscoroutinefunction(getattr(function.load(), act.method)):
                words = act.typed_as.replace(" ", '",? "?')
                calls = f"{function.attribute}.{act.method}(", f'"{act.operation}"'
                found[act.operation] = (
                    act,
                    re.compile("|".join([*map(re.escape, calls), f'"{words}"'])),
                )
    return found


def left():
    """The operations with no failed write yet, but for those that were seen to need none."""
    untried = (act for name, (act, _) in changing().items() if not WHOLE_RUN.failed[name])
    return [act.operation for act in untried if act.writes or act.operation not in succeeded]


def names_one(item):
    """Whether a test, or a helper that it calls, names an operation that is left."""
    helpers = map(item.function.__globals__.get, item.function.__code__.co_names)
    source = "".join(map(inspect.getsource, filter(inspect.isfunction, (item.function, *helpers))))
    for act, pattern in map(changing().get, left()):
        is_its_folder = act.function in item.nodeid
        if pattern.search(source) or (is_its_folder and f".{act.method}(" in source):
            return True
    return False


class Run:
    """One run of a test; ``aim`` is an operation, its call's number, and the write that fails."""

    def __init__(self, aim=None):
        self.aim, self.calls, self.writes = aim, Counter(), {}

    @asynccontextmanager
    async def around(self, node, act, call):
        name = act.operation
        self.calls[name] += 1
        at = name, self.calls[name]
        number = self.aim[2] if self.aim and self.aim[:2] == at else 0
        if not act.changes or "_in_turn" in vars(node._submissions):  # another call is watched
            async with AROUND(node, act, call):
                yield
            return
        answer, is_search = None, act.function == "find"  # its index is its own work
        with failing(node, number, ("audit.",) if is_search else BY_THE_WAY) as writes:
            try:
                async with AROUND(node, act, call):
                    yield
            except P2pmedError as error:
                if not number:
                    raise
                answer = error
        if number and [] in writes:
            WHOLE_RUN.judge(node, name, answer, writes)
            WHOLE_RUN.failed[name] = number
        if number:
            pytest.skip("its write has failed")
        succeeded.add(name)
        if len(writes) > self.writes.get(name, (0, 0))[1]:
            self.writes[name] = at[1], len(writes)

    def play(self, item):
        with pytest.MonkeyPatch.context() as patch:
            for module in (requests, operations):
                patch.setattr(module, "around_operation", self.around)
            runtestprotocol(item, log=False, nextitem=None)
        return self


def pytest_collection_modifyitems(items):
    items.sort(key=lambda item: item.path.name != FIRST)


def pytest_runtest_protocol(item):
    if item.path.name == FIRST:
        return None
    is_long = item.get_closest_marker("slow") or item.get_closest_marker("lengthy")
    if (not is_long or item.name in NEEDED) and names_one(item):
        for name, (call, writes) in Run().play(item).writes.items():
            for number in range(WHOLE_RUN.failed[name] + 1, min(writes, WRITES_MAX) + 1):
                Run((name, call, number)).play(item)
    return True


def pytest_sessionfinish(session):
    failed = +WHOLE_RUN.failed
    print(f"\n{len(failed)} operations, {failed.total()} failed writes")
    missed = [name for name in left() if changing()[name][0].writes and name != UNREACHED]
    faults = {"untrue": WHOLE_RUN.untrue, "unnamed": WHOLE_RUN.unnamed, "never failed": missed}
    for name, found in faults.items():
        print(f"{name}: {found or 'none'}")
    if any(faults.values()):
        session.exitstatus = pytest.ExitCode.TESTS_FAILED
