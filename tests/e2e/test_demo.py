"""The demonstration, as a user runs it: real processes, counted from their stores.

``tests/docs/test_newcomer.py`` runs ``make demo`` itself, in every run of CI.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from published import DATA

from p2pmed.cli.demo.village import village_in

SECONDS = 280


def demo(*arguments: str, folder: Path, days_ahead: int = 0) -> tuple[int, dict[str, Any]]:
    """Run ``p2pmed demo --json``; its exit status and its last line."""
    command = [sys.executable, "-m", "p2pmed", "demo", "--json", "--folder", str(folder)]
    done = subprocess.run(
        [*with_clock_ahead(days_ahead), *command, *arguments],
        capture_output=True,
        text=True,
        timeout=SECONDS,
        check=False,
    )
    assert done.stdout, done.stderr
    return done.returncode, json.loads(done.stdout.strip().splitlines()[-1])


def with_clock_ahead(days: int) -> list[str]:
    """The words before a command that move its date, as ``make test-ahead`` does."""
    if not days:
        return []
    if not shutil.which("faketime"):
        pytest.skip("faketime is not installed")
    sleep_fix = Path(__file__).parents[1] / "harness" / "moved_clock"
    settings = ["NO_FAKE_STAT=1", "FAKETIME_FORCE_MONOTONIC_FIX=0", f"PYTHONPATH={sleep_fix}"]
    return ["env", *settings, "faketime", "-m", "--exclude-monotonic", "-f", f"+{days}d"]


def check(status: int, report: dict[str, Any]) -> None:
    """Everything written is anchored, nothing is lost, nobody disagrees."""
    assert report["ok"], report
    assert status == 0
    assert report["lost"] == report["diverged"] == 0
    assert report["records_submitted"] > 0
    for level in ("records_stored", "records_final", "records_anchored"):
        assert report[level] == report["records_submitted"], level
    assert report["processes"] == 6
    assert report["kills"] == 1
    assert report["discrepancies"] >= 1
    assert report["mesh_height"] > 0
    assert report["county_height"] > 0


@pytest.mark.lengthy
@pytest.mark.timeout(SECONDS + 10)
def test_a_made_up_village_day_reaches_the_county_in_another_year(tmp_path: Path) -> None:
    """Through a kill, a cut and a file on a USB drive, every record is anchored."""
    check(*demo("--patients", "9", folder=tmp_path / "demo", days_ahead=548))


@pytest.mark.lengthy
@pytest.mark.timeout(SECONDS + 10)
def test_a_failed_step_is_named_and_no_record_is_called_lost(tmp_path: Path) -> None:
    """The morning's records are safe at the clinic, although no county ever gets them."""
    records = tmp_path / "records"
    records.mkdir()
    (records / "cut.json").write_text('{"resourceType": "Bun', encoding="utf-8")
    status, report = demo("--records", str(records), folder=tmp_path / "demo")
    assert (status, report["ok"]) == (1, False)
    assert "care is recorded" in report["failure"]
    assert "cut.json" in report["failure"]
    assert report["records_submitted"] > 0
    assert (report["records_stored"], report["lost"]) == (0, 0)


@pytest.mark.timeout(SECONDS + 10)
@pytest.mark.slow
def test_real_patients_reach_the_county(tmp_path: Path) -> None:
    """Six Synthea patients, FHIR R4 as downloaded, are anchored to the last resource."""
    records = DATA / "synthea-r4"
    if not records.is_dir():
        pytest.skip(f"no Synthea records in {records}")
    status, report = demo("--records", str(records), "--patients", "6", folder=tmp_path / "demo")
    check(status, report)
    assert report["patients"] == 6 + len(village_in("general").waiting)  # and those of the morning


def test_a_folder_without_records_is_refused_in_one_sentence(tmp_path: Path) -> None:
    """No process is started for a mistyped folder; the status is not 0."""
    done = subprocess.run(
        [sys.executable, "-m", "p2pmed", "demo", "--records", str(tmp_path / "nowhere")],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == 1
    assert "no folder" in done.stderr
    assert "Traceback" not in done.stderr


@pytest.mark.lengthy
@pytest.mark.timeout(SECONDS)
@pytest.mark.parametrize(
    ("number", "through"),
    [
        (signal.SIGINT, []),
        pytest.param(signal.SIGTERM, [], marks=pytest.mark.slow),
        pytest.param(signal.SIGHUP, [], marks=pytest.mark.slow),
        pytest.param(signal.SIGKILL, [], marks=pytest.mark.slow),
        (signal.SIGKILL, ["sh", "-c", '"$@"; true', "make"]),
    ],
)
def test_a_demonstration_that_is_ended_leaves_nothing(
    tmp_path: Path, number: int, through: list[str]
) -> None:
    """No node, no key process and no folder, whether itself is ended or whoever started it."""
    environment = {**os.environ, "TMPDIR": str(tmp_path)}
    command = [*through, sys.executable, "-m", "p2pmed", "demo", "--json", "--patients", "1"]
    playing = subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL)
    _until(lambda: len(list(tmp_path.glob("*/*/control"))) == 5)  # the county comes later
    (folder,) = tmp_path.iterdir()
    assert _processes_of(folder)
    playing.send_signal(number)
    playing.wait(60)
    _until(lambda: not _processes_of(folder))
    _until(lambda: not folder.exists())


def _until(reached: Callable[[], bool]) -> None:
    for _ in range(2_000):
        if reached():
            return
        time.sleep(0.1)
    pytest.fail("it did not come to that")


def _processes_of(folder: Path) -> list[str]:
    """Command lines that name the folder, and those of the vaults that belong to them."""
    found = {}
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            line = (process / "cmdline").read_bytes().replace(b"\0", b" ").decode()
            parent = (process / "stat").read_text().rpartition(")")[2].split()[1]
            found[process.name] = line, parent
    nodes = {number for number, (line, _) in found.items() if f"--home {folder}" in line}
    return [line for number, (line, parent) in found.items() if number in nodes or parent in nodes]
