"""Answers of searches as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, death, sex
from p2pmed.functions.incomplete import Incomplete
from p2pmed.sentences import join_sentences, say, say_check, say_code


def outdated(row: Mapping[str, Any]) -> str:
    """A mark beside details that were corrected where this reader cannot see it; else empty."""
    return (
        say("newer details are locked with the patient’s passphrase")
        if row["has_closed_correction"]
        else ""
    )


def alike(answer: Mapping[str, Any]) -> list[str]:
    """Who is here already and may be the one to be registered; nothing if nobody is."""
    rows = [
        (
            row["patient"][:8],
            row["name"],
            row["birth_date"],
            sex(row),
            join_sentences(
                ", ",
                filter(None, (death(row), *(say(why.replace("-", " ")) for why in row["why"]))),
            ),
        )
        for row in answer.get("alike", ())
    ]
    return (
        [
            say_check("CHECK: similar patients are registered here already:"),
            *column_lines(rows, empty=""),
        ]
        if rows
        else []
    )


def people(answer: Mapping[str, Any]) -> list[str]:
    """A line for each patient, and whether there may be more."""
    rows = [
        (
            row["patient"],
            row["score"],
            row["name"],
            row["birth_date"],
            sex(row),
            join_sentences(
                ", ", filter(None, (death(row), outdated(row), *map(say_code, row["why"])))
            ),
        )
        for row in answer["patients"]
    ]
    more = [say("there are more: type more letters, or add a birth date")] if answer["more"] else []
    if answer["unread"]:
        more.append(say("patients are still loading, so some may be missing: search again"))
    hidden = answer["closed"]
    closed = [say("{0} possible matches are hidden from this computer", hidden)] if hidden else []
    note = [say(answer["note"])] if answer["note"] else []
    return [*column_lines(rows, empty=say("no patient was found")), *more, *closed, *note]


def page_lines(answer: Mapping[str, Any]) -> list[str]:
    """What a ``PagedAnswer`` leaves out."""
    more = [say("there are more: add --cursor {0}", answer["cursor"])] * answer["more"]
    closed = say("this computer has no access to some patients' records, so they were not searched")
    return [*more, closed] if Incomplete.NO_ACCESS in answer["incomplete_because"] else more


def status_mark(row: Mapping[str, Any]) -> str:
    """A mark for a ``RecordFound`` that does not surely hold today; else empty."""
    marks = {
        "ended": say("ended"),
        "assumed-over": say("assumed to be over"),
        "not-begun": say("not begun"),
    }
    return marks.get(row["standing"]["state"], "" if row["standing"]["is_sure"] else say("perhaps"))


def records(answer: Mapping[str, Any]) -> list[str]:
    """A line for each record."""
    rows = [
        (row["patient"], row["record"][:12], row["day"], row["text"], status_mark(row))
        for row in answer["records"]
    ]
    none = say("this computer cannot open any record with that code")
    return column_lines(rows, empty=none) + page_lines(answer)
