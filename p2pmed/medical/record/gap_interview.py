"""``patient.asked``: after a gap, somebody has asked the patient about allergies or medicines.

Both together end the caution on her chart. The county dates her record and cannot open it, so the
fact is in the clear; what she answered is an ordinary, encrypted record. It names the gaps that the
asker was shown, so no clock decides. Implements ``spec/questions.md``, clause 7.6.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import OptionalEntryId
from p2pmed.kinds.fields import check_optional_id
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.patients import check_about_patient
from p2pmed.medical.record.records import record_row
from p2pmed.wire.codec import Text, TimeMs, Wire

INTERVIEW: Final = "patient.asked"
GAPS_MAX: Final = 64
"""In one transaction."""


class GapQuestion(StrEnum):
    """What a patient is asked after a gap; the values are part of the protocol."""

    ALLERGIES = "allergies"
    MEDICINES = "medicines"


class PatientAsked(Wire):
    """``patient.asked``: the subject was asked about what these gaps may have lost."""

    gaps: Annotated[
        tuple[tuple[Text, TimeMs], ...], msgspec.Meta(min_length=1, max_length=GAPS_MAX)
    ]
    """Each by its place and its end."""
    about: Annotated[tuple[GapQuestion, ...], msgspec.Meta(min_length=1, max_length=2)]
    answer: OptionalEntryId
    """The record of what she said; empty if she had nothing to add."""

    def __post_init__(self) -> None:
        check_optional_id("answer", self.answer)


_INTERVIEWS: Final = Table("patient_asked", PatientAsked, b"pQ")
"""Key: pseudonym (16) + the transaction's id (32)."""


def gaps_asked_about(
    view: Readable, person: Iterable[bytes], questions: Iterable[GapQuestion] = GapQuestion
) -> list[tuple[str, int]]:
    """The place and end of each gap after which a person, by her pseudonyms, was asked all these.

    An answer that was withdrawn, such as another patient's, does not count.
    """
    question: dict[tuple[str, int], set[GapQuestion]] = {}
    for _, row in (each for patient in person for each in _INTERVIEWS.scan(view, patient)):
        if not ((record := record_row(view, row.answer)) and record.retracted):
            for gap in row.gaps:
                question.setdefault(gap, set()).update(row.about)
    wanted = {*questions}
    return [gap for gap, about in question.items() if wanted <= about]


@transaction(
    INTERVIEW, PatientAsked, check_about_patient, ordered=False, roles=CARE_ROLES, since=10
)
def _record_interview(act: Act[PatientAsked], view: View) -> None:
    """Refused unless the patient is registered."""
    _INTERVIEWS.put(view, act.body, act.entry.envelope.subject, act.entry.id)


KINDS: Final[tuple[Kind[Any], ...]] = (_record_interview,)
