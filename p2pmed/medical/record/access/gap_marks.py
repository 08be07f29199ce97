"""Name a patient in the answer about a gap so that only her readers can tell.

A mark is a hash of the gap's id and the key of her registration's body. Whoever may read her name
has that key: by a grant, a card or a referral, and also after her keys have changed.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.errors import REQUEST_ERRORS
from p2pmed.medical.record.access.lent_records import record_keys
from p2pmed.medical.record.gap_interview import GapQuestion, gaps_asked_about
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.patients import patient_row
from p2pmed.mesh.gap_answers import asked_marks, mark_of

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.replica.county_sync.questions.answer_server import NamedGap


def _secret(node: RecordAccess, patient: bytes) -> bytes:
    """The key of one registration; empty if it is closed here."""
    row = patient_row(node.state(), patient)
    if row and (entry := node.find(row.entry)):
        with suppress(*REQUEST_ERRORS):
            lent = node.opener.lent_records.key(entry)
            return lent or record_keys(node, patient, [entry.id])[0].key
    return b""


def marks_of(
    node: RecordAccess, patient: bytes, gap: bytes, requested: str = ""
) -> dict[bytes, bytes]:
    """Map a person's open registrations to the marks that say she is named, or was
    ``requested``."""
    return {
        each: mark_of(secret, gap, requested)
        for each in linked_pseudonyms(node.state(), patient)
        if (secret := _secret(node, each))
    }


def must_be_asked(
    node: RecordAccess,
    patient: bytes,
    gap: NamedGap,
    questions: Iterable[GapQuestion] = GapQuestion,
) -> bool:
    """Whether a person is named, or may be, and was not asked all these questions since."""
    own = marks_of(node, patient, gap.id)
    if own.keys() >= {*gap.subjects} and {*gap.marks}.isdisjoint(own.values()):
        return False
    state, period = node.state(), gap.period
    marks, person = {*gap.marks, *asked_marks(state, gap.id)}, linked_pseudonyms(state, patient)
    for question in questions:
        hers = marks_of(node, patient, gap.id, question).values()
        names = {(period.place, period.until), *((mark.hex(), 0) for mark in hers)}
        if marks.isdisjoint(hers) and names.isdisjoint(gaps_asked_about(state, person, [question])):
            return True
    return False
