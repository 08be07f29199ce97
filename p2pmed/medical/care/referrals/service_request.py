"""A referral as the members of a FHIR ServiceRequest."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.referrals.rules import Letter
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.record.referrals import PRIORITIES, ReferralRow
from p2pmed.medical.record.typed.fields import ICD_10, coded, patient_reference
from p2pmed.mesh.colleagues import facility_places

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals.service import Referrals


async def service_request(
    referrals: Referrals, desk: Desk, entry: Entry
) -> tuple[bytes, Mapping[str, Any]]:
    """The patient and the members; no patient if ``entry`` is no referral that counts."""
    if (found := referrals._by_id(entry.id)) is None:
        return b"", {}
    row = found.row
    if not row.has_ended(desk.now_ms()):
        letter = await referrals._letter_now(entry.id)
        return found.patient, request_members(found.patient, row, entry, letter)
    # Its letter no longer opens, but both parties must learn that it has ended.
    if entry.is_blank or {row.place, row.to}.isdisjoint(
        facility_places(desk.state(), own_place(desk))
    ):
        return b"", {}
    members = request_members(found.patient, row, entry, None)
    return found.patient, members | ({} if row.closed else {"status": "revoked"})


def request_members(
    patient: bytes, row: ReferralRow, entry: Entry, letter: Letter | None
) -> dict[str, Any]:
    """The members; without a ``letter``, only what the ledger shows to everybody."""
    reason = letter.reason.strip() if letter else ""
    return {
        "status": "completed" if row.closed else "active",
        "intent": "order",
        "priority": PRIORITIES[row.urgency],
        "code": {"text": "Referral"},
        "subject": patient_reference(patient),
        "authoredOn": instant_of(entry.envelope.wall),
        "performer": [{"display": row.to}],
        "reasonCode": [coded(reason, ICD_10, "reason")] if reason else None,
        "note": [{"text": letter.text}] if letter and letter.text else None,
    }
