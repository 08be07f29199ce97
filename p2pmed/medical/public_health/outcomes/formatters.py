"""Answers about outcomes as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import TableLine, line_for_each, verdict_lines
from p2pmed.sentences import join_sentences, say, say_check

DIED = say("An operation ended in death, but the details have none: find out before you call.")
UNCONFIRMED = say("No clinician has confirmed these questions and times.")


def rate(row: Mapping[str, Any]) -> str:
    """The response rate."""
    percent = "?" if row["percent"] is None else row["percent"]
    return say("{0} of {1} answered ({2} %)", row["answered"], row["expected"], percent)


def results(row: Mapping[str, Any]) -> list[str]:
    """What was answered, and why others have not."""
    lines = (
        (row["pain_of"], say("Mean pain: {0}, of {1} answers", row["pain"], row["pain_of"])),
        (row["better"][1], say("Pain fell by 2 or more: {0} of {1}", *row["better"])),
        (row["works"][1], say("Can do their usual work: {0} of {1}", *row["works"])),
        (row["regrets"][1], say("Regret the treatment: {0} of {1}", *row["regrets"])),
        (row["due"], say("Can still be asked: {0}", row["due"])),
        (row["died"], say("Died before they answered: {0}", row["died"])),
        (row["closed"], say_check("Records that do not open here: {0}", row["closed"])),
    )
    return [line for is_said, line in lines if is_said]


def table(answer: Mapping[str, Any]) -> list[str]:
    """Each row with its response rate first."""
    lines = []
    for row in answer["rows"]:
        lines.append(
            join_sentences(", ", (row["place"], say(row["kind"]), say(row["time"]), rate(row)))
        )
        lines += [join_sentences("", ("  ", each)) for each in results(row)]
    if answer["closed"]:
        lines.append(say_check("Records that do not open here: {0}", answer["closed"]))
    return [*lines, UNCONFIRMED] if lines else [say("nothing")]


@line_for_each("courses", empty=say("nothing"))
def courses(e: Mapping[str, Any]) -> TableLine:
    """A line for each."""
    return (
        e["course"][:8],
        e["name"],
        e["phone"],
        say(e["title"]),
        e["day"],
        say(e["due"]),
        e["until"],
        say(e["doubt"]),
    )


def kept(answer: Mapping[str, Any]) -> list[str]:
    """For which time an answer counts."""
    between = say("This day lies between two times of asking, so the answer is not counted.")
    return [*verdict_lines(answer), say(answer["counts"]) if answer["counts"] else between]
