"""Answers about side effects as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.sentences import join_sentences, say, say_as, say_check

SEVERAL = say("If these are several medicines, report each by itself to give its lot.")
NO_LOT = say("This lot may be a telephone number or a name, so the county does not get it.")
NOT_LISTED = say("No table knows this medicine. If it is misspelled, withdraw and report again.")
WITH_DOSE = say("Report it with the vaccine's dose too: that tells the county and holds the lot.")
CLOSED = say("This report is closed. Record an allergy too, so that other places are warned.")
DEATH = say("Record the death in the patient's details.")


def same_event(day: str) -> str:
    """Asks about a report of a nearby day."""
    return say("If the report of {0} is about the same event, withdraw one: both count.", day)


def kept(answer: Mapping[str, Any]) -> list[str]:
    """What was written, and what it lacks."""
    named = join_sentences(", ", filter(None, (say_as("entry", answer["medicine"]), answer["lot"])))
    return [*verdict_lines(answer), *filter(None, [named]), *answer["lacks"]]


def remarks(answer: Mapping[str, Any]) -> list[str]:
    """What the counts lack, and what they are not."""
    lines = [say("No counts have come from {0}", each) for each in answer["silent"]]
    lines += [
        say("No counts have come from {0} for two months: later side effects are not known.", each)
        for each in answer["stale"]
    ]
    if answer["closed"]:
        lines.append(say_check("Records that do not open here: {0}", answer["closed"]))
    return [*lines, say("These are suspicions, and no rates: a count proves no cause.")]


def counted(answer: Mapping[str, Any]) -> list[str]:
    """A line for each medicine and lot."""
    head = say("Medicine"), say("Lot"), say("Reports"), say("Serious"), say("not known"), ""
    rows = [
        (
            *(each["medicine"] or "?", each["lot"] or "?"),
            *(each["reports"], each["serious"], each["unjudged"], ", ".join(each["places"])),
        )
        for each in answer["counts"]
    ]
    return [*column_lines([head, *rows] if rows else [], empty=say("nothing")), *remarks(answer)]
