"""Answers about appointments as lines for people, for a terminal and for a page."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.columns import (
    TableLine,
    column_lines,
    line_for_each,
    local_iso_time,
    verdict_lines,
)
from p2pmed.sentences import say, say_check, say_code, say_count
from p2pmed.wire.typed_codes import spell_number

SENTENCES: Final = {
    "withdrawn": "The hospital withdrew this time. Tell the patient, and choose the next one.",
    "shared": (
        "Another patient is booked for the same time. Tell the patient that there will be a wait."
    ),
    "was cancelled": "This appointment was cancelled.",
    "was withdrawn": "The hospital withdrew this time.",
    "other day": "This appointment is on another day.",
    "taken": "Another patient is booked for this time.",
    "no telephone": "No telephone number is recorded: agree how to contact the patient.",
    "same day": "The patient has another appointment on that day.",
    "same service": "The patient has the same appointment within a month.",
    "open": (
        "Other facilities that can read this record will see this appointment. Tell the patient."
    ),
}
"""What a person has to know; the pages translate it."""


def lasts(minutes: int) -> str:
    """How long a time is, in words."""
    for unit, size in (("day", 24 * 60), ("hour", 60)):
        if minutes % size == 0:
            return say_count(minutes // size, unit)
    return say_count(minutes, "minute")


def _time(time: Mapping[str, Any]) -> str:
    return say(
        "{0}, {1}: {2}, {3}",
        local_iso_time(time["start"]),
        lasts(time["minutes"]),
        time["service"],
        time["place"],
    )


def offered(answer: Mapping[str, Any]) -> list[str]:
    """How many times, and from when until when."""
    span = say(
        "{0} times, from {1} to {2}",
        answer["times"],
        local_iso_time(answer["first"]),
        local_iso_time(answer["last"]),
    )
    return [span, *verdict_lines(answer)]


def free(answer: Mapping[str, Any]) -> list[str]:
    """Each time with its number."""
    rows = [(each["number"], _time(each)) for each in answer["times"]]
    kept = answer["kept"]
    more = (
        [say("and {0} reserved for patients whose appointment was withdrawn", kept)] if kept else []
    )
    return [
        *column_lines(
            rows, empty=say("no appointments are available: ask the hospital to reserve some")
        ),
        *more,
    ]


@line_for_each("visits", empty=say("no appointment"))
def visits(each: Mapping[str, Any]) -> TableLine:
    """Who comes, first of all who must be told something."""
    return (
        each["booking"][:8],
        local_iso_time(each["time"]["start"]),
        each["time"]["service"],
        each["name"] or say("hidden from this computer"),
        each["birth_date"],
        each["phone"],
        each["clinic"],
        say("stand-by") if each["standby"] else say_code(each["state"]),
        say(each["tell"]),
    )


def booked(answer: Mapping[str, Any]) -> list[str]:
    """When and where, and what to look at."""
    bring = answer["time"]["bring"]
    return [
        _time(answer["time"]),
        *([say("bring: {0}", bring)] if bring else []),
        *(say_check("CHECK: {0}", say(each)) for each in answer["check"]),
        say("print its slip: `p2pmed appointment slip {0}`", answer["id"][:8]),
        *verdict_lines(answer),
    ]


def printed(answer: Mapping[str, Any]) -> list[str]:
    """The slip, where there is no printer: the words, and the text of the code."""
    bring = answer["time"]["bring"]
    return [
        _time(answer["time"]),
        *([say("bring: {0}", bring)] if bring else []),
        say("number {0}, booked by {1}", spell_number(answer["booking"][:8]), answer["clinic"]),
        "",
        answer["code"],
    ]


def received(answer: Mapping[str, Any]) -> list[str]:
    """Whether the time is theirs; nobody is sent home."""
    lines = [_time(answer["time"])]
    if answer["standby"]:
        lines.append(
            say("{0} Ask the patient to wait: they will be seen today.", say(answer["standby"]))
        )
    if not answer["known"]:
        lines.append(
            say("the booking has not reached this computer yet, but the patient's slip is enough")
        )
    return [*lines, *verdict_lines(answer)]


def counted(answer: Mapping[str, Any]) -> list[str]:
    """A line for each state."""
    return column_lines(
        [(count, say_code(state)) for state, count in answer["counts"].items()], empty=""
    )
