"""An operation as one FHIR Procedure: what was planned, when it was done, what was written of it.

Rule of this file: the plan's own words stay; what the theatre recorded takes the place of what was
only planned: status, time, outcome. An outcome other than *done* is told as it was written, and
no FHIR status is guessed from it. Pure.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Any, Final

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.care.surgery.rules import SurgeryClose
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.fhir.json import parse, spelled

DONE: Final = "done"
TAKEN: Final = ("code", "subject", "reasonCode", "bodySite", "note")
"""What an order says that an operation says too."""


def says_died(outcome: str) -> bool:
    """Whether an outcome is the patient's own death; ``fetal-death`` is not."""
    return bool(re.fullmatch(r"(?:patient-)?(?:died(?:-.*)?|dead|death|deceased|fatal)", outcome))


def note_words(raw: bytes) -> str:
    """What a note of an operation says, from its opened body; empty for what is none."""
    try:
        content = msgspec.json.decode(raw)
    except msgspec.DecodeError:
        return ""
    text = content.get("text") if isinstance(content, dict) else None
    return text if isinstance(text, str) else ""


def operation_report(
    plan: bytes,
    *,
    steps: Sequence[int],
    notes: Iterable[tuple[int, str]],
    close: SurgeryClose | None,
) -> bytes:
    """``plan`` is the FHIR resource that was planned; ``steps`` are when something was done,
    ``notes`` what was written and when, all in milliseconds since 1970.
    """
    members = _planned(plan)
    if steps or close is not None:
        members = {name: each for name, each in members.items() if not name.startswith("performed")}
        members["status"] = "in-progress"
        started = min([*steps, *([close.occurred] if close else [])])
        members["performedPeriod"] = {"start": instant_of(started)}
    if close is not None:
        members["status"] = "completed" if close.outcome == DONE else "unknown"
        members["performedPeriod"]["end"] = instant_of(max(close.occurred, started))
        if close.outcome != DONE:
            members["outcome"] = {"text": close.outcome}
    written = [{"time": instant_of(at), "text": text} for at, text in notes if text]
    if written:
        earlier = members.get("note")
        members["note"] = [*(earlier if isinstance(earlier, list) else []), *written]
    return spelled(members)


def _planned(plan: bytes) -> dict[str, Any]:
    try:
        members = parse(plan, "plan")
    except InvalidTransaction:
        members = None
    if not isinstance(members, dict):
        members = {}
    if members.get("resourceType") != "Procedure":
        members = {name: members[name] for name in TAKEN if name in members}
        members = {"resourceType": "Procedure", "status": "preparation", **members}
    return members
