"""Answers about patients as lines for people."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from p2pmed.functions.columns import column_lines, death, sex, verdict_lines
from p2pmed.functions.incomplete import Incomplete
from p2pmed.medical.patient.closing import still_pregnant
from p2pmed.medical.patient.search import alike
from p2pmed.sentences import join_sentences, say, say_check, say_code


def registered(answer: Mapping[str, Any]) -> list[str]:
    """Who was registered, and who may be the same person."""
    born = [say("born {0}", answer["birth_date"])] if answer["birth_date"] else []
    return [say("patient {0}", answer["patient"]), *born, *_remarks(answer), *verdict_lines(answer)]


def compared(answer: Mapping[str, Any]) -> list[str]:
    """Who may be the same person."""
    return alike(answer)


def _remarks(answer: Mapping[str, Any]) -> list[str]:
    moved = [say("moved into a confidential note: {0}", each) for each in answer.get("closed", ())]
    return [*(alike(answer) if "alike" in answer else ()), *moved]


def corrected(answer: Mapping[str, Any]) -> list[str]:
    """Who the patient is now."""
    said = (answer["name"], answer["birth_date"], sex(answer), death(answer))
    now = say("now: {0}", join_sentences("  ", filter(None, said)))
    return [now, *_remarks(answer), *verdict_lines(answer)]


def _why_unread(row: Mapping[str, Any]) -> str:
    return say("(erased)") if row["erased"] else say("(closed)")


def listed(answer: Mapping[str, Any]) -> list[str]:
    """A line for each patient, and one for all strangers."""
    everybody = answer["patients"]
    rows = [
        (
            row["patient"],
            row["name"] if row["readable"] else _why_unread(row),
            row["birth_date"],
            sex(row),
            row["catchment"],
            death(row),
        )
        for row in everybody
        if not row.get("stranger")
    ]
    shown = rows if any(row[-1] for row in rows) else [row[:-1] for row in rows]
    is_waiting = Incomplete.RECORDS_AWAITED in answer["incomplete_because"]
    lines = _patient_lines(shown, is_waiting=is_waiting)
    if strangers := len(everybody) - len(rows):
        lines.append(
            say(
                "records from other facilities that cannot be opened here (`--json` lists them): "
                "{0}",
                strangers,
            )
        )
    if answer.get("more"):
        lines.append(say("there are more: add `--after {0}`", everybody[-1]["patient"]))
    return lines


def _patient_lines(rows: Sequence[Sequence[Any]], *, is_waiting: bool) -> list[str]:
    if is_waiting:
        return column_lines(rows, empty=say("the clinic's records have not arrived yet"))
    return column_lines(rows, empty=say("no patient is known here"))


def added(answer: Mapping[str, Any]) -> list[str]:
    """Under whose keys it is kept, or whom it was sent back to."""
    kept = say("saved in the category {0}", say_code(answer["category"]))
    if answer["referral"]:
        kept = say(
            "sent back with referral {0}: the referring facility can read it too",
            answer["referral"][:16],
        )
    return [*verdict_lines(answer), kept, *still_pregnant(answer)]


def amended(answer: Mapping[str, Any]) -> list[str]:
    """What became of it, and of other versions."""
    if not answer["rivals"]:
        return [*verdict_lines(answer), *still_pregnant(answer)]
    others = join_sentences(", ", (rival[:12] for rival in answer["rivals"]))
    return [
        *verdict_lines(answer),
        say_check(
            "CHECK: that record was corrected before, by {0}, and there are two versions now",
            others,
        ),
        say(
            "withdraw the wrong one: `p2pmed patient retract`; next time correct the newest version"
        ),
        *still_pregnant(answer),
    ]
