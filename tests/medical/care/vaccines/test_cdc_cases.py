"""The engine against test cases of the CDC, by rules of the United States (``cdc.json``).

244 of 254 agree in all: each dose's verdict, whether the series is complete, and the number, first
possible day and due day of the next dose. The others are named here with the reason.
"""

from __future__ import annotations

import json
from datetime import date
from pathlib import Path
from typing import Any, Final

import pytest
from published import DATA

from p2pmed.medical.care.vaccines.engine import Shot, VaccineProgress, Verdict, schedule_progress
from p2pmed.medical.care.vaccines.table_file import read_schedule

CASES = DATA / "vaccine-cases" / "cases.jsonl"
OTHERS: Final = {
    "both may be given on one day, and today is not over: the CDC names the day after it": (
        *("2013-0530", "2013-0539"),
    ),
    "a schedule here has no table of pairs, in which MMR and MMRV stand 28 days apart, not 24": (
        "2013-0556",
    ),
    "born before 1957 means immune in the United States": ("2015-0024",),
    "after a fractional dose of injected polio, six doses are wanted there": (
        *("2024-0049", "2024-0050", "2024-0052", "2024-0053", "2024-0054"),
    ),
    "bivalent oral polio, which most countries give, does not count there": ("2024-0071",),
}
GROUPS: Final = {
    "MMR": ("measles", "mumps", "rubella"),
    "VAR": ("varicella",),
    "ROTA": ("rota",),
    "POL": ("polio",),
}
VACCINES = read_schedule(
    json.loads(Path(__file__).with_name("cdc.json").read_text("utf-8")), since=0
).vaccines


@pytest.mark.skipif(not CASES.exists(), reason="the CDC's cases are not here: set P2PMED_DATA")
def test_244_of_254_cases() -> None:
    """All but those that are named above, and each of these does differ."""
    cases = [json.loads(line) for line in CASES.read_text("utf-8").splitlines()]
    differing = {case["id"] for case in cases if not agrees(case)}
    assert differing == {each for several in OTHERS.values() for each in several}
    assert len(cases) - len(differing) == 244


def agrees(case: dict[str, Any]) -> bool:
    today = date.fromisoformat(case["assessed"])
    shots = [
        Shot(
            day=date.fromisoformat(dose["date"]),
            products=frozenset({dose["cvx"]}),
            record=bytes([number]),
        )
        for number, dose in enumerate(case["doses"])
    ]
    every = schedule_progress(VACCINES, date.fromisoformat(case["birth"]), shots, today)
    found = [each for each in every if each.vaccine.code in GROUPS[case["group"]]]
    verdicts = {number: worth(found, bytes([number])) for number in range(len(shots))}
    told = all(
        verdicts[number] in ("", dose["status"]) for number, dose in enumerate(case["doses"])
    )
    wanted = (case["series"], case["next_dose"], case["earliest"], case["recommended"])
    return told and following(found, today) == wanted


def worth(found: list[VaccineProgress], record: bytes) -> str:
    """What a dose is worth for all that it holds; empty if it is none of these vaccines."""
    judged = {each.verdict for one in found for each in one.judged if each.shot.record == record}
    if judged <= {Verdict.EXTRA}:
        return "Extraneous" if judged else ""
    return "Valid" if judged <= {Verdict.VALID, Verdict.EXTRA} else "Not Valid"


def following(found: list[VaccineProgress], today: date) -> tuple[str | None, ...]:
    """The next dose of a group, as the cases tell it."""
    ahead = [each.next for each in found if each.next]
    if not ahead:
        return "Complete", None, None, None
    if all(each.is_over(today) for each in ahead):
        return "Aged out", None, None, None
    earliest = max(each.earliest for each in ahead)
    due = max(earliest, min(each.due for each in ahead))
    return "Not complete", str(min(each.dose for each in ahead)), str(earliest), str(due)
