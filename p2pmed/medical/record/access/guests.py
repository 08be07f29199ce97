"""What a facility keeps of a patient whom it treated for one day: what it wrote, and of whom.

Rule: it is what the day's keys open, outside the sensitive categories, and only what was written
before the day ended. So the visit stays in this facility's reports and outbreak counts.
A grant that was taken back keeps nothing; one that ended with a lost card keeps the same.
Implements ``spec/card.md``, clause 24.2.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import inf
from typing import TYPE_CHECKING

from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.ended_access import declined_grants, lost_with_card
from p2pmed.medical.record.consent import Grant, Purpose, active_grants, patient_grants
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.sealed_body import body_key
from p2pmed.mesh.membership import member

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess


def past_days(node: RecordAccess, patient: bytes) -> list[Grant]:
    """The day's grants that the patient or a guardian gave this device, and that have run out;
    and its grants that ended with a lost card.
    """
    lapsed = lost_with_card(node.desk, patient, patient_grants(node.state(), patient))
    over = [
        each
        for each in active_grants(node.state(), patient, inherited=node.opener.inherited)
        if each.row.since and each.row.since + DAY_MS == each.row.until <= node.opener.now_ms()
        if each.row.purpose == Purpose.TREATMENT and (each.row.proven or each.row.under)
        if each.row.grantee in node.opener.secrets()
    ]
    declined = declined_grants(node.desk, patient) if over else ()
    own = [each for each in lapsed if each.row.grantee in node.opener.secrets()]
    return own + [each for each in over if each not in declined]


def kept_keys(node: RecordAccess, patient: bytes, days: Sequence[Grant]) -> Mapping[bytes, bytes]:
    """By record, the key of each body that stays open after ``days``."""
    opener, state, found = node.opener, node.state(), {}
    me, end = member(state, node.key), max(each.row.until or inf for each in days)

    def is_ours(entry: Entry) -> bool:
        author = member(state, entry.author)
        return entry.author == node.key or bool(me and author and me.place == author.place != "")

    with opener.lasting():
        ring = opener.ring_of(patient, days)
    for entry in node.desk.about(patient):
        if entry.envelope.hlc >> 16 < end and (is_ours(entry) or node.people.is_about(entry)):
            category = opener.category_of(entry, ring)
            if category is not None and category not in RESTRICTED_CATEGORIES:
                sealed = opener.bodies.of(entry).sealed
                if ring.category_of(sealed.key_id) and (key := ring.find(sealed.key_id)).key:
                    found[entry.id] = body_key(sealed, key)
    return found
