"""Answers about operations as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.columns import local_iso_time, verdict_lines
from p2pmed.ledger.state import VerdictStatus
from p2pmed.medical.care.surgery.checklist import QUESTIONS
from p2pmed.sentences import join_sentences, say, say_check, say_code, say_count

RECALLED_IMPLANT: Final = say_check("This implant is recalled: tell the surgeon now.")


def implant_lines(answer: Mapping[str, Any]) -> list[str]:
    """Format the result of recording an implant: the device, warnings and transaction status."""
    return [say(answer["implant"]), *map(say, answer["warnings"]), *verdict_lines(answer)]


def _state(operation: Mapping[str, Any]) -> str:
    if operation["withdrawn"]:
        return say("withdrawn")
    if operation["closed"]:
        return say("closed")
    state = say("closed") if operation["closed_elsewhere"] else say("open")
    at = operation["decided_at"]
    return say("{0} (decided at {1})", state, at) if at else state


def listed(answer: Mapping[str, Any]) -> list[str]:
    """A line for each operation."""
    return [
        say(
            "{0}  patient {1}  {2}  {3}  {4} to check",
            each["surgery"][:16],
            each["patient"][:8],
            say_count(each["entries"], "entry", "entries"),
            _state(each),
            each["odd"],
        )
        for each in answer["operations"]
    ] or [say("no operation is known here")]


def _outcome_lines(outcome: str) -> list[str]:
    return [say("outcome: {0}", say_code(outcome))] if outcome else []


def _number_column(number: int) -> str:
    return f"{number or '':>4}"


def shown(answer: Mapping[str, Any]) -> list[str]:
    """Every entry, and what is odd."""
    lines: list[str] = [say("withdrawn")] if answer["withdrawn"] else []
    lines += [say("corrected: {0}", answer["corrected"])] if answer["corrected"] else []
    lines += _outcome_lines(answer.get("outcome", ""))
    for each in (*answer["entries"], *answer.get("later", ())):
        parts = each["kind"], each["step"], each.get("reason")
        said = join_sentences(" ", map(say_code, filter(None, parts)))
        refused = say("  REFUSED") if each["status"] == VerdictStatus.REFUSED else ""
        if each["status"] == VerdictStatus.ELSEWHERE:
            said = say("{0} (decided at {1})", said, each["by"]["place"] or answer["decided_at"])
        lines.append(
            say(
                "{0}  {1}  {2}{3}",
                _number_column(each["number"]),
                local_iso_time(each["occurred"]),
                said,
                refused,
            )
        )
        words = [say("hidden from this computer")] if each["sealed"] else each["words"].splitlines()
        lines += [say("      {0}", line) for line in words]
        signers = ((say_code(e["role"]), e["name"], e["person"][:16]) for e in each["signers"])
        lines += [say("      {0}", join_sentences(" ", filter(None, one))) for one in signers]
    lines += [say_check("CHECK, missing: {0}", say_code(each)) for each in answer["missing"]]
    lines += [say("late: {0} {1}", each["id"][:16], say(each["why"])) for each in answer["late"]]
    return lines + [
        say_check("CHECK, answered “no”: {0}", say(QUESTIONS.get(each.rpartition(": ")[2], each)))
        for each in answer["answered_no"]
    ]
