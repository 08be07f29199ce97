"""Answers about forms as lines for people, for a terminal and for a page."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.medical.patient.closing import still_pregnant
from p2pmed.sentences import join_sentences, say


def _form(form: Mapping[str, Any]) -> tuple[str, ...]:
    title = join_sentences(" ", filter(None, (form["title"], form["version"])))
    return title, say("{0} questions", form["questions"]), form["url"]


def listed(answer: Mapping[str, Any]) -> list[str]:
    """Forms that can be filled in."""
    return column_lines([_form(form) for form in answer["forms"]], empty=say("there is no form"))


def loaded(answer: Mapping[str, Any]) -> list[str]:
    """What a file brought, with all that does not work here."""
    lines = []
    for form in answer["forms"]:
        lines += [
            *column_lines([_form(form)], empty=""),
            *(say("  {0}", each) for each in form["lacks"]),
        ]
    if answer.get("others"):
        lines.append(say("left out, as resources of other types: {0}", answer["others"]))
    works = answer["works"]
    return [*lines, *([say("and {0} code systems, value sets or maps", works)] if works else [])]


def shown(answer: Mapping[str, Any]) -> list[str]:
    """A form with its questions."""
    rows = [
        (
            "  " * row["level"] + row["link"],
            say(row["text"]),
            row["unit"] or ("" if row["type"] in ("group", "display") else row["type"]),
            say("needed") if row["needed"] else "",
            join_sentences(", ", map(say, row["choices"])),
        )
        for row in answer["questions"]
    ]
    missing = [say("lacks {0}", each) for each in answer["form"]["lacks"]]
    return [answer["form"]["title"], *column_lines(rows, empty=say("no questions")), *missing]


def filled(answer: Mapping[str, Any]) -> list[str]:
    """What became of the answers."""
    made = [say("  {0} {1}", row["type"], row["id"][:12]) for row in answer["records"]]
    notes = [say("  {0}", each) for each in answer.get("notes", ())]
    return [*verdict_lines(answer), *made, *notes, *still_pregnant(answer)]
