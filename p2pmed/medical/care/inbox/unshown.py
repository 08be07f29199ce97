"""Find the clinic's own test results that no visit's form has shown. Pure.

Rule: a result is new if somebody else saved a visit for its patient and day, and no form of the day
showed it. Only visits that store an ``Attendance``, or have a check-in that does, ask for this.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from p2pmed.functions.views import OpenedRecord, Row
from p2pmed.medical.care.inbox.gravity import gravity_of
from p2pmed.medical.catalogue import is_lab_test
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.record.attendance import attendance_in, writer_name
from p2pmed.medical.record.origins import resource_origin

TABLES: Final = {
    "inbox_result": "name TEXT, original TEXT, day TEXT, writer TEXT, written_ms INT, rank INT",
    "inbox_visit": "day TEXT, kind TEXT, writer TEXT, shown TEXT, begun_ms INT",
}


class OwnResult(NamedTuple):
    """A row of ``inbox_result``."""

    name: str
    original: str
    day: str
    writer: str
    written_ms: int
    rank: int


class OwnVisit(NamedTuple):
    """A row of ``inbox_visit``."""

    day: str
    kind: str
    """``consultation``, ``later``, ``left`` or ``waiting``; ``plain`` without an ``Attendance``."""
    writer: str
    shown: str
    begun_ms: int


def is_result(members: Mapping[str, Any]) -> bool:
    """Whether a resource is a test that has its result."""
    return is_lab_test(members) and resource_status(members) in (
        "final",
        "amended",
        "corrected",
        "preliminary",
    )


def view_rows(record: OpenedRecord) -> Iterator[Row]:
    """Yield the index row of one of this clinic's results, check-ins or visits."""
    if not record.ours or (record.type != "Encounter" and b'"laboratory"' not in record.raw):
        return
    members, writer = json_members_of(record.raw), writer_name(record.writer)
    day, status = occurred_day(members), resource_status(members)
    if record.type != "Encounter":
        if is_result(members):
            names = record.id.hex(), record.original.hex()
            yield "inbox_result", *names, day, writer, record.written_ms, gravity_of(members).rank
        return
    begun = record.finished_ms or record.written_ms
    if attendance := attendance_in(members):
        finished = "later" if resource_origin(members).follows else "consultation"
        kind = {"finished": finished, "cancelled": "left"}.get(status, "waiting")
        yield "inbox_visit", day, kind, attendance.writer, " ".join(attendance.results), begun
    elif status == "finished":
        yield "inbox_visit", day, "plain", writer, "", begun


def unshown(results: Sequence[Row], visits: Sequence[Row], seen: Container[str]) -> list[OwnResult]:
    """One person's results that need *Seen*, or have had it."""
    days = dict[str, list[OwnVisit]]()
    for visit in map(OwnVisit._make, visits):
        days.setdefault(visit.day, []).append(visit)
    return [
        each
        for each in map(OwnResult._make, results)
        if each.original == each.name or each.original not in seen  # it was only coded since
        if _is_unshown(each, days.get(each.day, ()))
    ]


def _is_unshown(result: OwnResult, visits: Sequence[OwnVisit]) -> bool:
    if any(result.name in each.shown or result.original in each.shown for each in visits):
        return False
    return any(each.writer != result.writer for each in _responsible(visits))


def _responsible(visits: Sequence[OwnVisit]) -> list[OwnVisit]:
    """Of a day's Encounters, those whose writers should know every result."""
    if consultations := [each for each in visits if each.kind == "consultation"]:
        return consultations
    came = [each.begun_ms for each in visits if each.kind in ("waiting", "left")]
    # A program's visit lacked its check-in.
    apart = [e for e in visits if e.kind == "plain" and came and min(came) < e.begun_ms]
    return apart or [each for each in visits if each.kind in ("later", "left")]
