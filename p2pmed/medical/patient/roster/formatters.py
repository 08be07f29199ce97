"""The answers of ``node.roster`` as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.functions.columns import column_lines
from p2pmed.functions.table_files import left_out_lines
from p2pmed.medical.patient.roster.lines import REGISTER
from p2pmed.sentences import join_sentences, say, say_check, say_code, say_instead

SAMPLE = 5
"""Lines without a fault that are shown, to see how the columns were read."""


def summary(answer: Mapping[str, Any]) -> list[str]:
    """How many lines fared how, and what was not read."""
    counts = answer["counts"]
    sentences = {
        "new": say("to be registered: {0}", counts.get("new")),
        "registered": say("registered: {0}", counts.get("registered")),
        "known": say("here already: {0}", counts.get("known")),
        "alike": say_check(
            "CAREFUL: not registered, because a similar patient exists: {0}", counts.get("alike")
        ),
        "refused": say_check("CAREFUL: lines refused: {0}", counts.get("refused")),
    }
    left = {"left_out": {"lines": answer["left_out"], "columns": answer["unread"]}}
    return [*(text for state, text in sentences.items() if state in counts), *left_out_lines(left)]


def _column(field: str, column: str) -> str:
    return join_sentences(
        "=", (say_instead(field, say_code(REGISTER.labels.get(field, field))), column)
    )


def _death(died: str) -> str:
    return died and (say("has died") if died == "yes" else say("died {0}", died))


def read(answer: Mapping[str, Any]) -> list[str]:
    """The columns, the first lines and all that need a look, and the summary."""
    names = "line", "state", "name", "birth_date", "gender"
    shown = [e for at, e in enumerate(answer["lines"]) if at < SAMPLE or e["why"] or e["died"]]
    taken = join_sentences(", ", (_column(*each) for each in answer["columns"].items()))
    rows = [
        (*(each[name] for name in names), each["why"] or _death(each["died"])) for each in shown
    ]
    return [taken, *column_lines(rows, empty=""), *summary(answer)]
