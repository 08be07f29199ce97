"""Answers about qualifications as lines for people."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.sentences import join_sentences, say, say_check, say_code


def stopped(answer: Mapping[str, Any]) -> list[str]:
    """Whose work the network's first qualification stops; nothing if it stops nobody's."""
    rows = [
        (
            each["name"] or "?",
            each["person"][:12],
            each["place"] or "-",
            join_sentences(", ", map(say_code, each["scopes"])) or say("nothing yet"),
        )
        for each in answer["stops"]
    ]
    if not rows:
        return []
    return [
        say("This is the network's first qualification: from now on every act needs one."),
        say_check(
            "Until these have theirs, what they dispense or claim is refused, emergencies do not "
            "open, and their records are marked:"
        ),
        *column_lines(rows, empty=""),
    ]


def issued(answer: Mapping[str, Any]) -> list[str]:
    """What became of it, and whose work it stops."""
    return [*verdict_lines(answer), *stopped(answer), *_elsewhere(answer)]


def listed(answer: Mapping[str, Any]) -> list[str]:
    """A line for each qualification."""
    rows = [
        (
            row["qualification"][:12],
            row["name"] or row["person"][:12],
            say_code(row["role"]),
            join_sentences(", ", map(say_code, row["scopes"])),
            row["place"] or say("everywhere"),
            row["until"][:10],
            say_code(row["standing"]),
        )
        for row in answer["qualifications"]
    ]
    lines = column_lines(rows, empty=say("none was issued: nobody is asked for one"))
    return [*lines, *_elsewhere(answer)]


def _elsewhere(answer: Mapping[str, Any]) -> Iterator[str]:
    for row in answer["elsewhere"]:
        who, why = row["name"] or row["person"][:12] or "?", say_code(row["reason"])
        if row["until"] is None:
            yield say("{0}: a qualification was REVOKED in {1} ({2})", who, row["place"], why)
        else:
            result = who, row["place"], row["until"][:10], why
            yield say("{0}: a qualification is SUSPENDED in {1} until {2} ({3})", *result)
