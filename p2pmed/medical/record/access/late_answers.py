"""Answers to this clinic's referrals and questions that come after a patient's no to it.

Another facility addresses them to the clinic, so the no does not close them: nobody else may act on
a dangerous result. Implements ``spec/facilities.md``, section 6.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.ended_access import has_said_no, last_access_decline
from p2pmed.medical.record.access.medicine_names import open_category_keys
from p2pmed.medical.record.keys.keyring import Category

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.access_context import RecordAccess

_CASE_FIELDS: Final = {"result.return": "referral", "consult.reply": "consult"}
"""By an answer's type, the field that names what it answers."""


def is_late_answer(node: RecordAccess, entry: Entry) -> bool:
    """Whether ``entry`` answers this facility, and was written or arrived after her no.

    Only the laptop that recorded the no knows what had not arrived by then.
    """
    field = _CASE_FIELDS.get(entry.kind)
    if field is None or (no := last_access_decline(node.desk, entry.envelope.subject)) is None:
        return False
    case, clinic = node.find(getattr(node.body(entry), field, b"")), clinic_of(node.desk)
    requester, answerer = (
        each is not None and (each.author == node.key or clinic.shares_place(each.author))
        for each in (case, entry)
    )
    if answerer or not requester:
        return False
    if entry.envelope.hlc > no.hlc:
        return True
    return no.author == node.key and node.arrivals.came_ms(entry) > no.hlc >> 16


def is_closed_by_no(node: RecordAccess, patient: bytes) -> bool:
    """Whether her no keeps this clinic from her ordinary entries, so that it can add none."""
    return has_said_no(node.desk, patient) and not any(
        open_category_keys(node, patient, Category.GENERAL)
    )


def late_answers(node: RecordAccess, patient: bytes) -> list[Entry]:
    """All of one registration's."""
    if last_access_decline(node.desk, patient) is None:
        return []
    with skipping_unreachable():
        return [each for each in node.desk.about(patient) if is_late_answer(node, each)]
