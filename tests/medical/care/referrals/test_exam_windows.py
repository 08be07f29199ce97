"""The windows of examinations are the nearest place's, alike on every node."""

from __future__ import annotations

from typing import Any

from p2pmed.medical.care.referrals.exam_windows import ExamWindows, windows_at
from p2pmed.medical.care.referrals.exams import DEFAULT_DAYS, WINDOW_DAYS


def test_the_nearest_table_counts(hamlet: Any) -> None:
    """A county's holds in its villages until one sets its own; elsewhere the default does."""
    hamlet.join("county", "county", place="shan")
    hamlet.join("clinic", "clinic", place="shan/mu")
    assert windows_at(hamlet.view, "shan/mu") == (WINDOW_DAYS, DEFAULT_DAYS)
    hamlet.write("county", ExamWindows(rows=(("4548-4", 60),), others=10))
    assert windows_at(hamlet.view, "shan/mu") == ({"4548-4": 60}, 10)
    hamlet.write("clinic", ExamWindows(rows=(), others=5))
    assert windows_at(hamlet.view, "shan/mu") == ({}, 5)
    assert windows_at(hamlet.view, "shan/tam") == ({"4548-4": 60}, 10)
    assert windows_at(hamlet.view, "elsewhere") == (WINDOW_DAYS, DEFAULT_DAYS)


def test_the_newest_of_one_place_counts_in_any_order(hamlet: Any) -> None:
    """Two tables made apart: the newer by hybrid clock stays, whichever is ordered last."""
    hamlet.join("county", "county", place="shan")
    for days, hlc in ((60, 9), (20, 3)):
        hamlet.write("county", ExamWindows(rows=(), others=days), hlc=hlc)
    assert windows_at(hamlet.view, "shan") == ({}, 60)


def test_codes_stand_once_and_in_order(hamlet: Any) -> None:
    """One spelling for one table; and nobody but who cares or supervises sets one."""
    hamlet.join("county", "county", place="shan")
    hamlet.join("insurer", "insurer", place="shan")
    for rows in ((("4548-4", 1), ("4548-4", 2)), (("718-7", 1), ("4548-4", 2))):
        assert hamlet.write("county", ExamWindows(rows=rows, others=1)).code == "malformed"
    assert hamlet.write("insurer", ExamWindows(rows=(), others=1)).code == "role_missing"
