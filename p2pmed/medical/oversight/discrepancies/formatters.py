"""Contradictions as lines for people, for a terminal and for a page."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, device_text, minute_text
from p2pmed.sentences import say, say_code


def listed(answer: Mapping[str, Any]) -> list[str]:
    """Each with its two sides."""
    lines = [line for row in answer["discrepancies"] for line in _row_lines(row)]
    hint = say("whoever looked into it decides: `p2pmed resolve`, at a hospital or county")
    return [*lines, hint] if lines else [say("no contradictions")]


def _row_lines(row: Mapping[str, Any]) -> list[str]:
    by_county = say(", told by the county") if row["told_by"] == "county" else ""
    facts = [
        (
            say("  {0}", say_code(side)),
            minute_text(fact["wall"]),
            fact["kind"],
            say("by {0}", device_text(fact["by"])),
            fact["id"][:12],
        )
        for side, fact in zip(("first", "second"), row["facts"], strict=True)
    ]
    head = say("{0}  {1} ({2}{3})", row["id"][:12], say(row["meaning"]), row["reason"], by_county)
    means = [
        say("  {0}: {1}", say_code(name.partition("_")[0]), say(text))
        for name, text in row["means"].items()
    ]
    if row["ruling"]:
        by = say(" by {0}", device_text(row["decided"])) if row["decided"] else ""
        means = [say("  decided{0}: {1}", by, say(row["means"][row["ruling"]]))]
    return [
        head,
        *(say("  {0}", each) for each in row["about"]),
        *column_lines(facts, empty=""),
        *means,
    ]
