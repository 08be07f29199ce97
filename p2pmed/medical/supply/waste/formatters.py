"""Answers about waste as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.columns import column_lines, local_iso_time, verdict_lines
from p2pmed.medical.supply.waste.ways import Missing
from p2pmed.sentences import join_sentences, say, say_check, say_count

SHOWN: Final = tuple(Missing)
"""Fixed texts in this function's answers, for ``tools/messages.py`` to collect."""


def sealed(answer: Mapping[str, Any]) -> list[str]:
    """What was sealed, and until when it can wait."""
    lines = [say("bag {0}, {1}: {2}", answer["number"], answer["weight"], say(answer["colour"]))]
    lines += (
        [say("to be treated by {0}", local_iso_time(answer["until"]))] if answer["until"] else []
    )
    if answer["twice"]:
        lines.append(
            say_check("ANOTHER BAG HAS THIS NUMBER: put a new one on this bag, and seal it again")
        )
    return [*lines, *verdict_lines(answer)]


def handed_over(answer: Mapping[str, Any]) -> list[str]:
    """How many bags, and what is still open."""
    lines = [say("{0}, {1}, {2}", _bags(answer["bags"]), answer["weight"], say(answer["to"]))]
    lines += (
        [say("not here yet: {0}", join_sentences(", ", answer["left"]))] if answer["left"] else []
    )
    lines += [say_check("NOT FINISHED: {0}", say(each)) for each in answer["missing"]]
    return [*lines, say("number {0}", answer["hand_over"][:8]), *verdict_lines(answer)]


def listed(answer: Mapping[str, Any]) -> list[str]:
    """Open bags, then hand-overs that lack a signature."""
    rows = [
        (
            each["number"],
            each["waste"],
            each["weight"],
            each["holder"],
            say(each["state"]),
            join_sentences("; ", map(say, each["missing"])),
        )
        for each in answer["bags"]
    ]
    trips = [
        say(
            "{0}: {1}, {2}, for {3}, unsigned",
            each["id"][:8],
            _bags(each["bags"]),
            each["weight"],
            each["to"],
        )
        for each in answer["trips"]
    ]
    finding = [say(answer["finding"])] if answer["finding"] else []
    return [*column_lines(rows, empty=say("all bags have been disposed of")), *trips, *finding]


def _bags(count: int) -> str:
    return say_count(count, "bag")
