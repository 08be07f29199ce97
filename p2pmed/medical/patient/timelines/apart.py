"""Care that is recorded beside the record, as part of it: each opened under keys of its own.

Rule of this file: whoever reads a patient's record also reads what was found at the hospital, done
in the theatre, answered by a specialist and handed out at the counter, as far as keys here open it.
Each service opens its own and announces the reading; what they give is FHIR.
"""

from __future__ import annotations

import contextlib
from base64 import b64encode
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError, Denied, LocalProtocolError
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.appointments.in_records import BOOKED, booked_entries, booked_notes
from p2pmed.medical.care.consultations.rules import Reply
from p2pmed.medical.care.prescriptions.in_records import (
    GAVE,
    PRESCRIBED,
    prescribed_entries,
    prescribed_notes,
)
from p2pmed.medical.desk import Desk
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.record.access.referred import Result
from p2pmed.medical.record.typed_fields import LOINC, fhir_json, reference
from p2pmed.medical.supply.drugs import dispensed
from p2pmed.mesh.membership import member

if TYPE_CHECKING:
    from p2pmed.medical.care.consultations.service import Answered
    from p2pmed.medical.ports import Clinic, Records

__all__ = ["NAMED_APART", "OPENED_APART", "consult_note", "entries_apart", "opened_apart"]


RETURNED: Final = "result.return"
ANSWERED: Final = "consult.reply"
OPERATED: Final = "surgery.plan"
NAMED_APART: Final = frozenset({*dispensed.HANDED, PRESCRIBED, GAVE, BOOKED})
"""Types whose envelopes name nobody: the patient's keys find them."""
OPENED_APART: Final = frozenset({RETURNED, ANSWERED, OPERATED, *NAMED_APART})
"""Types whose entries are opened here, and not by the keys of the record."""


def entries_apart(node: Records, patient: bytes) -> list[Entry]:
    """What was prescribed, handed out and booked for a patient, as far as this device may know."""
    return [
        *dispensed.entries_of(node, patient),
        *prescribed_entries(node, patient),
        *booked_entries(node, patient),
    ]


async def opened_apart(node: Clinic, patient: bytes, entries: Sequence[Entry]) -> list[Result]:
    """What ``entries`` of these types say of ``patient``, as far as this device may read them."""
    of_type: dict[str, list[Entry]] = {}
    for entry in entries:
        of_type.setdefault(entry.kind, []).append(entry)
    found: list[Result] = []
    if RETURNED in of_type:
        found += await node.referrals.results(patient)
    if ANSWERED in of_type:
        found += await _answers(node, patient)
    if OPERATED in of_type:
        found += await node.surgery.reports(patient, of_type[OPERATED])
    if given := [entry for kind in dispensed.HANDED for entry in of_type.get(kind, ())]:
        found += await dispensed.notes_of(node, patient, given)
    prescribed = [*of_type.get(PRESCRIBED, ()), *of_type.get(GAVE, ())]
    if prescribed:
        found += await prescribed_notes(node, patient, prescribed)
    if BOOKED in of_type:
        found += await booked_notes(node, patient, of_type[BOOKED])
    return found


async def _answers(node: Clinic, patient: bytes) -> list[Result]:
    """Every specialist's answer about ``patient`` that this device may read."""
    found = []
    for consult in node.consultations.all(patient=patient):
        if consult.replies:
            with contextlib.suppress(Denied, DecodeError, LocalProtocolError):
                answers = await node.consultations.answers(consult.id)
                found += [_note(node.desk, patient, each) for each in answers]
    return found


def _note(desk: Desk, patient: bytes, answer: Answered) -> Result:
    entry, who = desk.find(answer.id), member(desk.state(), answer.author)
    at = entry.envelope.hlc >> 16 if entry else 0
    return Result(
        id=answer.id,
        author=answer.author,
        resource=consult_note(patient, answer.reply, at_ms=at, author=who.name if who else ""),
        kind="DocumentReference",
        occurred_ms=at,
    )


CONSULT_NOTE: Final = "11488-4"
"""LOINC, *Consult note*."""


def consult_note(patient: bytes, reply: Reply, *, at_ms: int, author: str) -> bytes:
    """``reply`` in full; of its attachments the names and types, which ``consult show`` fetches."""
    words = b64encode(reply.words.encode()).decode()
    return fhir_json(
        resourceType="DocumentReference",
        status="current",
        type={
            "coding": [{"system": LOINC, "code": CONSULT_NOTE, "display": "Consult note"}],
            "text": "Specialist's answer",
        },
        subject=reference(patient),
        date=instant_of(at_ms),
        author=[{"display": author}] if author else None,
        description=reply.words,
        content=[
            {"attachment": {"contentType": "text/plain; charset=utf-8", "data": words}},
            *(
                {"attachment": {"contentType": each.type, "title": each.name}}
                for each in reply.attachments
            ),
        ],
    )
