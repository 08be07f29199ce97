"""A referral as a FHIR Task and its ServiceRequests, derived when the patient is indexed.

The Task and the request for the question have the referral's id. The request for an ordered test
differs from it in the last byte. Implements ``spec/fhir-rest.md``, clauses 28 to 30.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, Protocol

from p2pmed.errors import REQUEST_ERRORS, DecodeError
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.care.referrals import ORDERS_MAX, REFERRALS_VIEW, Letter, request_members
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.exchange.resources.feed import PROGRESS
from p2pmed.medical.exchange.resources.record import Held, ResourceState
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.returned_records import returned_entry
from p2pmed.medical.record.referrals import PRIORITIES, REFERRAL_TABLE
from p2pmed.medical.record.typed.fields import (
    HL7_CODE_SYSTEMS,
    LOINC,
    patient_reference,
    without_empty,
)
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.care.referrals import Referral, Referrals
    from p2pmed.medical.context import Records

    class _ReferralsContext(Records, Protocol):
        referrals: Referrals


REFERRAL: Final = "urn:p2pmed:referral"
ANSWERED: Final = ("statusReason", "businessStatus", "note", "output")
"""What the receiver may write into a Task, beside its status."""
ENDS: Final = ("completed", "rejected", "failed", "cancelled")
REDACTED: Final = {
    "security": [{"system": HL7_CODE_SYSTEMS + "v3-ObservationValue", "code": "REDACTED"}]
}
NAMELESS: Final = encode_json({"resourceType": "Patient", "meta": REDACTED})
"""Stands for a patient whose details closed with the referral: its Task and results name one."""


def place_id(place: str) -> str:
    """The id of a place's Organization and Location."""
    return labelled_digest("p2pmed place", place.encode()).hex()


def request_id(referral: bytes, number: int) -> bytes:
    """The id of a ServiceRequest: 0 is the question, and the ordered tests follow."""
    return referral[:-1] + bytes([referral[-1] ^ number])


def referral_behind(node: Records, request: bytes) -> Entry | None:
    """The referral that may have a ServiceRequest of this id."""
    sql = "SELECT id FROM referral WHERE id BETWEEN ? AND ?"
    rows = node.views.query(REFERRALS_VIEW, sql, (request[:-1] + b"\0", request[:-1] + b"\xff"))
    return next((node.find(each) for (each,) in rows if each[-1] ^ request[-1] <= ORDERS_MAX), None)


def note_progress(node: Records, referral: Referral, status: str) -> None:
    """Keep how far the receiver has come: the ledger knows only that it has accepted."""
    PROGRESS.put(node.desk.disk, referral.patient + referral.id, status.encode())
    node.views.read_again(referral.patient)


def has_ended_here(node: Records, patient: bytes) -> bool:
    """Whether the patient was referred to this place, and no such referral is open."""
    rows = [row for _, row in REFERRAL_TABLE.scan(node.state(), patient)]
    came = any(clinic_of(node.desk).has_place(row.to) for row in rows)
    return came and not node.opener.lent_records.received(patient)


def answer_task(referral: Referral, task: Mapping[str, Any], now: str) -> bytes:
    """What goes back to the village when the receiver changes a Task."""
    said = {name: task[name] for name in ("status", *ANSWERED) if name in task}
    focus = {"reference": f"ServiceRequest/{referral.id.hex()}"}
    title = "Referral completed" if task["status"] == "completed" else "Referral"
    head = {"resourceType": "Task", "intent": "order", "code": {"text": title}, "focus": focus}
    return encode_json(
        {**head, **said, "for": patient_reference(referral.patient), "lastModified": now}
    )


async def with_referrals(
    node: _ReferralsContext, patient: bytes, found: Sequence[Held]
) -> list[Held]:
    """A patient's resources with the referrals from and to this place, and without the receiver's
    changes of their Tasks, which stand in the Tasks themselves.
    """
    if not any(True for _ in REFERRAL_TABLE.scan(node.state(), patient)):
        return list(found)
    here, result = own_place(node.desk), list(found)
    tasks = [e for e in found if e.type == "Task" and returned_entry(node, e.record)]

    def written(each: Held) -> int:
        return sent.envelope.hlc if (sent := node.find(each.record)) else 0

    for referral in node.referrals.all(patient=patient):
        entry = node.find(referral.id)
        if entry is None or entry.is_blank or here not in (referral.row.place, referral.row.to):
            continue
        focus = f'"focus":{{"reference":"ServiceRequest/{referral.id.hex()}"}}'.encode()
        answers = [each for each in tasks if focus in each.raw and each.record in referral.results]
        result = [each for each in result if each not in answers]
        last = max((e for e in answers if e.how is ResourceState.HOLDS), key=written, default=None)
        letter = None
        with suppress(*REQUEST_ERRORS, DecodeError):
            letter = await node.referrals._letter_now(referral.id)
        along = [e for e in found if letter and {e.record, bytes.fromhex(e.id)} & {*letter.records}]
        answer = parse_json(last.raw, "Task") if last else {}
        progress = PROGRESS.get(node.desk.disk, patient + referral.id)
        if progress and answer.get("status") not in (*ENDS, "on-hold"):
            answer = {**answer, "status": progress.decode()}
        result += _resources(referral, entry, letter, answer, along)
    return result


def _resources(
    referral: Referral,
    entry: Entry,
    letter: Letter | None,
    answer: Mapping[str, Any],
    along: Sequence[Held],
) -> Iterator[Held]:
    row, status = referral.row, _status(referral, answer)
    sender, receiver = (
        {"reference": f"Organization/{place_id(each)}", "display": each} if each else None
        for each in (row.place, row.to)
    )
    number = {"system": REFERRAL, "value": referral.id.hex()}
    shared = {"requester": sender, "meta": None if letter else REDACTED}
    question = request_members(referral.patient, row, entry, letter) | shared
    question |= {"performer": [receiver], "requisition": number}
    if status in ENDS:
        question["status"] = "completed" if status == "completed" else "revoked"
    orders = letter.orders if letter else ()
    requests = [question, *({**question, "code": _test(code), "note": None} for code in orders)]
    ids = [request_id(referral.id, n).hex() for n in range(len(requests))]
    for name, members in zip(ids, requests, strict=True):
        yield _held(referral, "ServiceRequest", name, members)
    task = {
        **shared,
        "identifier": [number],
        "basedOn": [{"reference": f"ServiceRequest/{name}"} for name in ids],
        "status": status,
        "intent": "order",
        "priority": PRIORITIES[row.urgency],
        "code": {"text": "Referral"},
        "description": letter.reason.strip() if letter else None,
        "focus": {"reference": f"ServiceRequest/{ids[0]}"},
        "for": patient_reference(referral.patient),
        "authoredOn": instant_of(entry.envelope.wall),
        "owner": receiver,
        "input": [
            {"type": {"text": each.type}, "valueReference": {"reference": f"{each.type}/{each.id}"}}
            for each in along
        ],
        **{name: answer.get(name) for name in ANSWERED},
    }
    yield _held(referral, "Task", ids[0], task)


def _test(code: str) -> dict[str, Any]:
    row = shipped_catalogue().by_code(code)
    is_loinc = re.fullmatch(r"\d{1,7}-\d", code)
    coding = [{"system": LOINC, "code": code}] if is_loinc else None
    return without_empty(coding=coding, text=row.name() if row else code.strip())


def _status(referral: Referral, answer: Mapping[str, Any]) -> str:
    row = referral.row
    if answer.get("status") in ENDS:
        return str(answer["status"])
    if row.closed:
        return "completed" if row.accepted or referral.results else "cancelled"
    return str(answer.get("status") or ("accepted" if row.accepted else "requested"))


def _held(referral: Referral, kind: str, name: str, members: Mapping[str, Any]) -> Held:
    raw = encode_json({"resourceType": kind, **without_empty(**members)})
    version = labelled_digest("p2pmed version", referral.id + raw).hex()
    return Held(
        type=kind,
        id=name,
        record=referral.id,
        version=version,
        updated_ms=0,
        raw=raw,
        is_derived=True,
    )
