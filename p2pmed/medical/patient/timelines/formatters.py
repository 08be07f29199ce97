"""A patient's records as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import (
    column_lines,
    day,
    death,
    device_text,
    fields,
    local_iso_time,
    oddities,
)
from p2pmed.sentences import join_sentences, say, say_as, say_check, say_code, say_count


def timeline(answer: Mapping[str, Any]) -> list[str]:
    """A line for each record, and what is not among them."""
    rows = [
        (
            row["day"] or day(row["date"]),
            say_as("record type", row["type"]),
            say_code(row["level"]),
            row["id"][:12],
            _marked(row),
        )
        for row in answer["records"]
    ]
    closed = [say("hidden from this computer: {0}", answer["closed"])] if answer["closed"] else []
    if answer["absent"]:
        closed.append(
            say_count(
                answer["absent"],
                "transaction was pruned here; others keep it",
                "transactions were pruned here; others keep them",
            )
        )
    closed += missing(answer)
    closed += [
        say("cannot be opened without a missing key: {0}", each[:12])
        for each in answer.get("keyless", ())
    ]
    if answer["awaited"] and not (answer.get("as_of") or {}).get("gaps"):  # a gap says so itself
        closed.append(say("older records are still loading, so this list may be incomplete"))
    dead = [say("this patient {0}", death(answer))] if death(answer) else []
    return [*dead, *column_lines(rows, empty=say("no records")), *closed]


def missing(answer: Mapping[str, Any]) -> list[str]:
    """A warning, if entries are missing or damaged."""
    count = answer.get("missing", 0)
    warning = say_check(
        "CAREFUL: this list is not complete. Entries that are missing, damaged or not "
        "available now: {0}",
        count,
    )
    return [warning] if count else []


def _oddities(row: Mapping[str, Any]) -> str:
    """With the end of a record whose own words say that it goes on."""
    current, end = row.get("standing") or {}, ""
    if current.get("status"):
        end = say("has ended") if current["is_sure"] else say("assumed to be over")
    return join_sentences(", ", filter(None, (end, oddities(row))))


def _marked(row: Mapping[str, Any]) -> str:
    odd = _oddities(row)
    return say("{0} [{1}]", row["text"], odd) if odd else row["text"] or ""


def shown(answer: Mapping[str, Any]) -> list[str]:
    """One record element by element, and its long texts."""
    head = [
        (say("record"), say("{0} {1}", answer["record"][:16], answer["type"])),
        (
            say("written"),
            say("{0} by {1}", local_iso_time(answer["recorded"]), device_text(answer["by"])),
        ),
    ]
    marks = _oddities(answer)
    dead = [(say("patient"), death(answer))] if death(answer) else []
    rows = [
        *head,
        *dead,
        *([(say("important"), marks)] if marks else []),
        *((say_code(name), value) for name, value in answer["details"]),
    ]
    lines = fields(rows)
    for title, text in answer["texts"]:
        lines += ["", say("{0}:", title), *(say("  {0}", line) for line in text.splitlines())]
    return lines
