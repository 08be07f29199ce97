"""An operation as one FHIR Procedure: what was planned, when it was done, what was written of it.

Rule of this file: the plan's own words stay; what the theatre recorded takes the place of what was
only planned: status, time, outcome, complications. An outcome other than *done* is told as it was
written, and the signed steps say how far the operation came. Pure.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.care.surgery.checklist import ITEMS, QUESTIONS, Answer, Phase
from p2pmed.medical.care.surgery.rules import SurgeryChecklist, SurgeryClose, SurgeryEvent
from p2pmed.medical.care.surgery.theatre import Written, signed_close, signed_phase
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.record.typed.fields import record_named
from p2pmed.sentences import say

DONE: Final = "done"
TAKEN: Final = ("code", "subject", "reasonCode", "bodySite", "note", "extension")
"""What an order says that an operation says too."""


def says_died(outcome: str) -> bool:
    """Whether an outcome is the patient's own death; ``fetal-death`` is not."""
    return bool(re.fullmatch(r"(?:patient-)?(?:died(?:-.*)?|dead|death|deceased|fatal)", outcome))


def note_texts(raw: bytes) -> str:
    """What a note of an operation says, from its opened body; empty for what is none."""
    try:
        content = msgspec.json.decode(raw)
    except msgspec.DecodeError:
        return ""
    text = content.get("text") if isinstance(content, dict) else None
    return text if isinstance(text, str) else ""


def is_cancelled(outcome: str) -> bool:
    """Whether an outcome says that the operation was called off."""
    return outcome.startswith(("cancel", "not-done", "postponed"))


def is_still_planned(plan: bytes) -> bool:
    """Whether a surgery's FHIR resource still has the status "preparation"."""
    return _planned(plan).get("status") == "preparation"


def operation_report(
    plan: bytes, written: Sequence[Written], notes: Iterable[tuple[int, str]], surgery: bytes
) -> bytes:
    """Build the FHIR report of an operation from its plan, signed steps and notes.

    ``plan`` is the FHIR resource that was planned, or an earlier report; ``notes`` are what was
    written, each with its time in milliseconds since 1970.
    """
    members, signed = _planned(plan), signed_close(written)
    close = signed.body if signed and isinstance(signed.body, SurgeryClose) else None
    members |= _identifiers(members, surgery, close)
    steps = [each.body for each in written if isinstance(each.body, SurgeryEvent)]
    if times := [each.occurred for each in (*steps, close) if each]:
        members = {name: each for name, each in members.items() if not name.startswith("performed")}
        members["status"] = "in-progress"
        members["performedPeriod"] = {"start": instant_of(min(times))}
    if close is not None:
        members["status"] = _status(close.outcome, written, {each.step for each in steps})
        members["performedPeriod"]["end"] = instant_of(close.occurred)
        if close.outcome != DONE:
            members["outcome"] = {"text": close.outcome}
    if any(each.step == "complication" for each in steps):
        members.setdefault("complication", [{"text": say("noted during the operation")}])
    earlier = members["note"] if isinstance(members.get("note"), list) else []
    reported = [{"time": instant_of(at), "text": text} for at, text in (*notes, *_denied(written))]
    if new := [each for each in reported if each["text"] and each not in earlier]:
        members["note"] = [*earlier, *new]
    return encode_json(members)


def _identifiers(
    members: Mapping[str, Any], surgery: bytes, close: SurgeryClose | None
) -> dict[str, Any]:
    """The report that closes it gets the identifier by which its implants' records name it."""
    if close is None or members.get("status") not in ("preparation", "in-progress"):
        return {}
    return {
        "identifier": [
            *json_objects(members.get("identifier")),
            record_named(surgery)["identifier"],
        ]
    }


def _status(outcome: str, written: Sequence[Written], steps: Container[str]) -> str:
    """The FHIR status of a closed operation."""
    if is_cancelled(outcome):
        return "stopped" if "incision" in steps else "not-done"
    is_through = "closure" in steps or signed_phase(written, Phase.SIGN_OUT) is not None
    return "completed" if outcome == DONE or (is_through and not says_died(outcome)) else "unknown"


def _denied(written: Sequence[Written]) -> Iterator[tuple[int, str]]:
    """Yield a warning for each sign-out item that the team answered with *no*."""
    signed = signed_phase(written, Phase.SIGN_OUT)
    if signed and isinstance(body := signed.body, SurgeryChecklist):
        for item, answer in zip(ITEMS[body.phase], body.answers, strict=False):
            if answer is Answer.NO:
                yield body.occurred, say("CHECK, answered “no”: {0}", say(QUESTIONS[item]))


def _planned(plan: bytes) -> dict[str, Any]:
    try:
        members = parse_json(plan, "plan")
    except InvalidTransaction:
        members = None
    if not isinstance(members, dict):
        members = {}
    if members.get("resourceType") != "Procedure":
        members = {name: members[name] for name in TAKEN if name in members}
        members = {"resourceType": "Procedure", "status": "preparation", **members}
    return members
