"""The meter counts what SQLite really writes, and its card makes flushes wait."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

from p2pmed.bench.meter import SD_CARD, Meter, waited

PROGRAM = """
import json, os, sqlite3, time
from p2pmed.bench.meter import SD_CARD, Meter
from p2pmed.medical.runtime.views.store import sqlcipher
meter = Meter(SD_CARD)
meter.install()
start = time.monotonic()
for name, module in (("plain", sqlite3), ("sealed", sqlcipher() or sqlite3)):
    sql = module.connect(name, isolation_level=None)
    sql.execute("PRAGMA journal_mode = OFF")
    sql.execute("CREATE TABLE t AS SELECT zeroblob(200000)")
with open("note", "wb", buffering=0) as file:
    file.write(bytes(77))
    os.fsync(file.fileno())
print(json.dumps([meter.written, time.monotonic() - start]))
"""


def test_both_libraries_and_other_files_are_counted_and_slowed(tmp_path: Path) -> None:
    """The counts are the sizes of files written once, and the card cannot be overtaken."""
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM], cwd=tmp_path, capture_output=True, check=True
    )
    written, seconds = json.loads(done.stdout)
    sizes = {name: (tmp_path / name).stat().st_size for name in ("plain", "sealed")}
    assert written == {**sizes, "other files": 77}
    assert seconds >= sum(sizes.values()) / SD_CARD.bytes_a_second


def test_a_flush_waits_for_all_that_is_queued_of_any_file() -> None:
    """A megabyte of another file costs half a second, unless the card had time for it."""
    meter = Meter(SD_CARD)
    meter.wrote("views", 1_000_000, now=0.0)
    assert meter.flushed("log", now=0.1) == pytest.approx(0.51)
    assert meter.flushed("log", now=0.2) == pytest.approx(0.52)
    meter.wrote("views", 1_000_000, now=1.0)
    assert meter.flushed("log", now=2.0) == pytest.approx(2.01)


def test_waits_that_overlap_count_once_and_only_within_the_click() -> None:
    """Two threads that wait together delay a click once."""
    assert waited([(4, 6), (0, 2), (3, 5), (4, 5), (9, 12)], (1, 10)) == 5
    assert waited([(0, 1), (5, 6)], (2, 4)) == 0
