"""Answers about duplicates as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import TableLine, column_lines, line_for_each
from p2pmed.sentences import join_sentences, say, say_code, say_count


def proposed(answer: Mapping[str, Any]) -> list[str]:
    """A line for each pair."""
    rows = [
        (row["one"], row["other"], row["score"], join_sentences(", ", map(say_code, row["why"])))
        for row in answer["candidates"]
    ]
    lines = column_lines(rows, empty=say("nobody seems to be registered twice"))
    if answer["waiting"]:
        lines.append(
            say(
                "not compared yet: {0} of others; their clinics run this command too",
                say_count(answer["waiting"], "patient"),
            )
        )
    return lines


@line_for_each("links", empty=say("no records are linked"))
def shown(row: Mapping[str, Any]) -> TableLine:
    """A line for each link."""
    state = say("in force") if row["in_force"] else say("taken back")
    return (
        row["link"][:12],
        row["other"],
        say_code(row["reason"]),
        row["score"],
        row["by"] or "?",
        join_sentences(", ", (state, say("erased"))) if row["erased"] else state,
    )
