"""Run the library's tests in a copy of the tree from which ``p2pmed/medical`` is deleted.

A test that itself imports medicine, for sample transactions, is skipped and counted. If the library
imports it, the test fails. Arguments replace the list of tests.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

ROOT = Path(__file__).parents[1]
TESTS = """
    aio consensus discovery gossip identity ledger quorum storage sync transport wire
    node/test_applications.py node/joining
    examples/test_join_programs.py::test_who_is_near
    examples/test_join_programs.py::test_a_topic
    examples/test_join_programs.py::test_a_state_machine
""".split()  # noqa: SIM905
ABOVE = ("tests/", "p2pmed/bench/", "p2pmed/testing/")


def is_own_import(error: BaseException | None) -> bool:
    """Whether a test or its helper, and not the library, asked for the deleted package."""
    while error is not None:
        if isinstance(error, ModuleNotFoundError) and error.name == "p2pmed.medical":
            files = [each.filename for each in traceback.extract_tb(error.__traceback__)]
            last = [each for each in files if each.startswith(str(ROOT))][-1]
            return Path(last).relative_to(ROOT).as_posix().startswith(ABOVE)
        error = error.__cause__
    return False


def skipping(report: Any, call: Any) -> Any:
    if report.failed and call.excinfo and is_own_import(call.excinfo.value):
        report.outcome, report.longrepr = "skipped", (report.fspath, 0, "it uses medicine itself")
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Generator[None, Any, Any]:
    report = yield
    return skipping(report, report.call)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(call: Any) -> Generator[None, Any, Any]:
    return skipping((yield), call)


def main() -> int:
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder).resolve() / "p2pmed"
        shutil.copytree(ROOT, copy, ignore=shutil.ignore_patterns(".*", "__pycache__"))
        shutil.rmtree(copy / "p2pmed" / "medical")
        tests = sys.argv[1:] or [f"tests/{each}" for each in TESTS]
        command = [sys.executable, "-m", "pytest", "-q", "-p", "tools.without_medicine", *tests]
        environment = os.environ | {"PYTHONPATH": str(copy)}
        return subprocess.run(command, cwd=copy, env=environment, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
