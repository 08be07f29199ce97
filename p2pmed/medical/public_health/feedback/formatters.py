"""Answers about feedback as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.sentences import say


def printed(answer: Mapping[str, Any]) -> list[str]:
    """The box, and a code in each line."""
    return [*verdict_lines(answer), *answer["codes"]]


def rate(box: Mapping[str, Any]) -> str:
    """How many answered."""
    if not box["answers"]:
        return say("Nothing is published: that needs ten answers, and the box back at the council.")
    drawn, percent = ("?" if box[name] is None else box[name] for name in ("drawn", "percent"))
    return say("{0} of {1} answered ({2} %)", box["answers"], drawn, percent)


def listed(answer: Mapping[str, Any]) -> list[str]:
    """Each box with its response rate, its doubts and its ticks."""
    lines = []
    for box in answer["boxes"]:
        lines += [f"{box['box'][:8]}  {box['place']}  {box['day']}", rate(box), *box["doubts"]]
        if box["unpublished"]:
            lines.append(say("Answers that are not published: {0}", box["unpublished"]))
        rows = [(say(e["question"]), e["yes"], e["partly"], e["no"]) for e in box["questions"]]
        if rows:
            lines += column_lines([("", say("Yes"), say("Partly"), say("No")), *rows], empty="")
    return lines or [say("nothing")]
