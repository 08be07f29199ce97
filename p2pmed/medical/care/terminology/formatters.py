"""Answers about codes as lines for people, for a terminal and for a page."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import TableLine, column_lines, line_for_each
from p2pmed.sentences import join_sentences, say, say_as, say_instead, say_key


def loaded(answer: Mapping[str, Any]) -> list[str]:
    """What a file brought."""
    rows = [
        (
            row["outcome"],
            row["type"],
            _called(row),
            say("{0} codes", f"{row['concepts']:,}") if row["concepts"] else "",
        )
        for row in answer["works"]
    ]
    left = answer["left"]
    more = [say("{0} resources of other types were left out", f"{left:,}")] if left else []
    return [*column_lines(rows, empty=say("the file contained nothing to load")), *more]


def _called(row: Mapping[str, Any]) -> str:
    return f"{row['name']} {row['version']}".strip()


@line_for_each("works", empty=say("nothing is loaded: `p2pmed codes load FILE`"))
def shelf(row: Mapping[str, Any]) -> TableLine:
    """Works in the library."""
    return (
        row["type"],
        _called(row),
        say("{0} codes", f"{row['concepts']:,}") if row["concepts"] else "",
        row["content"] if row["content"] not in ("", "complete") else "",
        row["url"],
    )


def found(answer: Mapping[str, Any]) -> list[str]:
    """Codes that words found."""
    rows = [
        (
            row["code"],
            row["display"] + (say(" ({0})", row["name"]) if row["name"] else ""),
            row["source"],
        )
        for row in answer["codes"]
    ]
    head = [say("nothing matches all these words; similar entries:")] if answer["corrected"] else []
    return [*head, *column_lines(rows, empty=say("no code has that name"))]


def _mark(row: Mapping[str, Any]) -> str:
    return say("retired") if row["inactive"] else say("a group") if row["abstract"] else ""


def looked_up(answer: Mapping[str, Any]) -> list[str]:
    """A concept."""
    source = f"{answer['source']} {answer['version']}".strip()
    head = say("{0}  {1}  (name by {2})", answer["code"], answer["display"], source)
    rows = [
        *((row["language"] or row["use"], row["value"]) for row in answer["names"]),
        *((row["name"], row["display"] or row["value"]) for row in answer["facts"]),
        *((say("above"), say("{0} {1}", row["code"], row["display"])) for row in answer["above"]),
        *((say("below"), say("{0} {1}", row["code"], row["display"])) for row in answer["below"]),
    ]
    more = [line for line in (answer["definition"], _mark(answer)) if line]
    return [head, *more, *(column_lines(rows, empty="") if rows else [])]


def expanded(answer: Mapping[str, Any]) -> list[str]:
    """Members of a value set."""
    rows = [(row["code"], row["display"], _mark(row), row["system"]) for row in answer["codes"]]
    shown = len(rows) + answer["offset"]
    more = (
        [say("{0} of {1}", f"{shown:,}", f"{answer['total']:,}")] if shown < answer["total"] else []
    )
    return [*column_lines(rows, empty=say("no codes")), *more]


def validated(answer: Mapping[str, Any]) -> list[str]:
    """Whether a code is one."""
    return [answer["message"] or say("yes: {0}", answer["display"])]


@line_for_each("matches", empty=say("no map has it"))
def translated(row: Mapping[str, Any]) -> TableLine:
    """What a code may become."""
    return (row["equivalence"], row["code"], row["display"], row["system"], row["comment"])


def _facts(row: Mapping[str, Any]) -> str:
    """By their columns' names; on a translated page, in words."""
    facts = {
        "days": say("lasts {0} days", row["days"]),
        "notify": say("notifiable"),
        "secret": say("confidential: {0}", say_as("code", row["secret"])),
        "confirmed_by": say("confirmed by {0}", row["confirmed_by"]),
    }
    held = {name: words for name, words in facts.items() if row[name]}
    return say_instead(" ".join(f"{n}={row[n]}" for n in held), join_sentences(", ", held.values()))


def rows(answer: Mapping[str, Any]) -> list[str]:
    """A line for each row, and then where they are from."""
    found = answer["rows"]
    lines = [(say_key(e["id"]), e["kind"], e["code"], e["en"], _facts(e)) for e in found]
    credits = dict.fromkeys(
        join_sentences(
            "; ", (say_as("title", e[name]) for name in ("source", "licence") if e[name])
        )
        for e in found
    )
    if not all(each["confirmed_by"] for each in found):
        credits[say("An entry that no clinician has signed is unconfirmed.")] = None
    return [*column_lines(lines, empty=say("the catalogue has no such entry")), *credits]
