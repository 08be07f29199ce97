"""Answers about emergencies as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import TableLine, line_for_each, local_iso_time, verdict_lines
from p2pmed.sentences import say, say_code


def key(answer: Mapping[str, Any]) -> list[str]:
    """What a new key opens."""
    note = say(
        "the key opens the records of patients registered from now on; for earlier patients, run "
        "`p2pmed emergency admit`"
    )
    return [*verdict_lines(answer), note]


def holder(answer: Mapping[str, Any]) -> list[str]:
    """Whose code it is."""
    return [say("{0}: {1}", answer["name"], answer["holder"])]


def opened(answer: Mapping[str, Any]) -> list[str]:
    """Until when."""
    return [say("open until {0}", local_iso_time(answer["until"]))]


def seconded(answer: Mapping[str, Any]) -> list[str]:
    """Whether a colleague agreed."""
    name = answer["ask"][:12]
    if answer["seconded"]:
        return opened(answer)
    return [
        say(
            "no colleague has agreed to request {0} yet: try later with `p2pmed emergency take "
            "{0}`",
            name,
        )
    ]


@line_for_each("asked", empty=say("no colleague is asking for approval"))
def request_lines(each: Mapping[str, Any]) -> TableLine:
    """A line for each request."""
    return (
        each["ask"][:12],
        each["name"] or each["person"][:12],
        say("{0} ({1})", each["device"], each["place"]),
        say("patient {0} {1}", each["patient"][:12], each["patient_name"] or "-"),
        say_code(each["reason"]),
        say("until {0}", local_iso_time(each["until"])),
    )


@line_for_each("emergencies", empty=say("no record has been opened in an emergency"))
def listed(each: Mapping[str, Any]) -> TableLine:
    """A line for each emergency."""
    return (
        each["opening"][:12],
        each["patient"][:12],
        local_iso_time(each["opened"]),
        say_code(each["reason"]),
        each["device"],
        say("open") if each["open"] else say_code(each["finding"]) or say("not reviewed"),
    )
