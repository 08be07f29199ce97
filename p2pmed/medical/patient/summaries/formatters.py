"""Summaries as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.columns import death, sex
from p2pmed.sentences import join_sentences, say, say_code, say_count

WITHOUT_CLOSED: Final = say("Confidential entries, if there are any, are not in this copy.")
"""In every such copy, so that it tells nothing."""
LEFT_OUT: Final = say(
    "Tell the patient: this medicine or allergy is confidential, so it is not in the copy"
)


def summary(answer: Mapping[str, Any]) -> list[str]:
    """Who it is, heading by heading, and what is not in it."""
    person = answer["person"]
    said = (person["name"], person["birth_date"], sex(person), death(person))
    lines = [join_sentences(" ", filter(None, said))]
    for heading in answer["headings"]:
        lines += [
            say(heading["title"]),
            *(say("  {0}", line) for line in shown(heading) or [say("nothing here")]),
        ]
    lines += notes(answer)
    lines += (say("{0}: {1}", LEFT_OUT, name) for name in answer.get("withheld", ()))
    return [*lines, *(say("not as IPS demands: {0}", fault) for fault in answer["faults"])]


def shown(heading: Mapping[str, Any]) -> list[str]:
    """What stands beneath a heading."""
    more = [say("and {0} older ones", heading["left_out"])] if heading["left_out"] else []
    return [*heading["lines"], *more]


def notes(answer: Mapping[str, Any]) -> list[str]:
    """List a patient summary's warnings: that records were omitted, or that it is demo data."""
    closed = answer["closed"]
    result = say_count(
        closed,
        "record is closed to this device and not in it.",
        "records are closed to this device and not in it.",
    )
    practice = [say("PRACTICE: all patients here are made up.")] * bool(answer.get("is_practice"))
    return (
        practice + [result] * bool(closed) + [WITHOUT_CLOSED] * bool(answer.get("without_closed"))
    )


def code(answer: Mapping[str, Any]) -> list[str]:
    """What a checked code says."""
    head = join_sentences(" ", filter(None, (answer["name"], answer["birth_date"], sex(answer))))
    lines = [say("{0}, as of {1}", head, answer["as_of"])]
    for name in ("allergies", "medications", "problems", "immunizations"):
        lines += [
            say_code(name),
            *(say("  {0}", line) for line in answer[name] or [say("nothing here")]),
        ]
    if answer["left_out"]:
        lines.append(
            say_count(
                answer["left_out"],
                "more line is in the whole summary only",
                "more lines are in the whole summary only",
            )
        )
    return lines
