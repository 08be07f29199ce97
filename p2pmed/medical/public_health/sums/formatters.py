"""The answers of ``node.sums`` as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeAlias

from p2pmed.functions.columns import column_lines, verdict_lines
from p2pmed.functions.table_files import left_out_lines
from p2pmed.medical.oversight.reports import uncounted_lines
from p2pmed.sentences import say, say_check

ResultJson: TypeAlias = Mapping[str, Any]


def listed(answer: ResultJson) -> list[str]:
    """A line for each question."""
    rows = [(e["id"][:8], e["period"], e["purpose"], e["note"]) for e in answer["sums"]]
    clinics = say("Clinics that take part: {0}", answer["clinics"])
    return [clinics, *column_lines(rows, empty=say("Nothing."))]


def remarks(answer: ResultJson) -> list[str]:
    """The regression, and who is in the total."""
    lines: list[str] = []
    if line := answer["regression"]:
        slope, intercept = (
            "?" if line[each] is None else f"{line[each]:.4g}" for each in ("slope", "intercept")
        )
        people = f"  (n = {line['people']})" if line["people"] else ""
        lines.append(f"{line['y']} = {intercept} + {slope} × {line['x']}{people}")
    if answer["incomplete"]:
        lines.append(
            say_check("CAREFUL: clinics with records not counted: {0}", answer["incomplete"])
        )
    if answer["gave"]:
        lines.append(say("Counted: {0}", ", ".join(answer["gave"])))
    if answer["missing"]:
        lines.append(say("Not counted: {0}", ", ".join(answer["missing"])))
    return lines


def shown(answer: ResultJson) -> list[str]:
    """A question with its totals."""
    rows = [(each["label"], each["counts"], each["total"]) for each in answer["cells"]]
    head = f"{answer['period']}  {answer['office']}  {answer['purpose']}"
    return [head, answer["note"], *column_lines(rows, empty=say("Nothing.")), *remarks(answer)]


def question_receipt(answer: ResultJson) -> list[str]:
    """The receipt, and how many are asked."""
    clinics = say("Clinics that take part: {0}", answer["clinics"])
    return [*left_out_lines(answer), *verdict_lines(answer), clinics]


def given(answer: ResultJson) -> list[str]:
    """The receipt, and what was not counted."""
    return [*verdict_lines(answer), *uncounted_lines(answer["not_counted"])]
