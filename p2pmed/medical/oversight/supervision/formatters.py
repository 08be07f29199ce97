"""The supervisor's desk as lines for people; the page shows the same sections."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, TypeAlias

from p2pmed.functions.columns import column_lines, day, device_text, local_iso_time
from p2pmed.medical.patient.audit import PURPOSES
from p2pmed.sentences import say, say_check, say_code

ResultJson: TypeAlias = Mapping[str, Any]
Section: TypeAlias = tuple[str, list[tuple[str, ...]]]


def sections(answer: ResultJson) -> Iterator[Section]:
    """Each heading with its rows, the most urgent first."""
    yield (
        say("Emergencies not reviewed"),
        [
            (
                e["opening"][:8],
                device_text(e["by"]),
                local_iso_time(e["opened"]),
                say("refused") if e["refused"] else say("overdue") if e["overdue"] else "",
            )
            for e in answer["unreviewed"]
        ],
    )
    yield (
        say("Lapsed qualifications"),
        [
            (e["name"] or e["person"][:12], e["role"], say_code(e["standing"]), day(e["until"]))
            for e in answer["lapsed"]
        ],
    )
    yield (
        say("Acts without a qualification"),
        [(e["person"], e["scope"], str(e["acts"])) for e in answer["unqualified"]],
    )
    yield (
        say("Visits written down late"),
        [
            (e["place"], "?" if e["visits"] is None else str(e["visits"]))
            for e in answer["late_visits"]
        ],
    )
    yield (
        say("Readings") if answer["all_readers"] else say("Readings at this device"),
        [
            (
                device_text(e["by"]),
                e["person"] or say("nobody was signed in by name"),
                PURPOSES.get(e["purpose"], e["purpose"]),
                _counts(e),
            )
            for e in answer["readers"]
        ],
    )
    yield (
        say("Seals"),
        [
            (device_text(e["by"]), day(e["at"]), line)
            for e in answer["seals"]
            for line in _seal_status(e)
        ],
    )


def _counts(reader: ResultJson) -> str:
    readings, records = reader["readings"], reader["records"]
    if not reader["unnamed"]:
        return say("times read: {0}; records: {1}", readings, records)
    if records:
        return say("readings: {0}; records: at least {1}", readings, records)
    return say("times read: {0}; records: {1}", readings, say("not known"))


def _seal_status(seal: ResultJson) -> Iterator[str]:
    differs, missing, late = (
        ", ".join(map(device_text, seal[e])) for e in ("differs", "lacking", "late")
    )
    if differs:
        yield say_check("CAREFUL: these logs differ from the seal: {0}", differs)
    if missing:
        yield say("not checked: {0}", missing)
    if late:
        yield say("entries that came after the seal: {0}, from {1}", seal["late_entries"], late)
    if not (differs or missing):
        yield say("{0} entries agree with the seal", seal["entries"])


def audited(answer: ResultJson) -> list[str]:
    """All sections."""
    lines = [f"{answer['first']} - {answer['last']}"]
    for heading, rows in sections(answer):
        lines += ["", heading, *column_lines(rows, empty=say("nothing"))]
    return lines
