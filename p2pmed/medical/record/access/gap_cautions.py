"""End the caution that a gap puts on a patient's chart, once somebody has asked her again."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import REQUEST_ERRORS, StorageError
from p2pmed.functions.as_of import NewsGap
from p2pmed.functions.receipts import Receipt
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.common_elements import is_void, resource_status
from p2pmed.medical.fhir.display.absence import ALL, TO_MEDICINES, none_of
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.record.access import lookups, visitor_records
from p2pmed.medical.record.access.gap_marks import marks_of, must_be_asked
from p2pmed.medical.record.gap_interview import (
    GAPS_MAX,
    INTERVIEW,
    GapQuestion,
    PatientAsked,
    gaps_asked_about,
)
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.mesh.gap_answers import GAP_ANSWER, GapAsked

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.replica.county_sync.questions.answer_server import NamedGap

_ANSWERS: Final = {
    "AllergyIntolerance": (GapQuestion.ALLERGIES, ("recordedDate",)),
    "MedicationStatement": (GapQuestion.MEDICINES, ("dateAsserted", "effectiveDateTime")),
}
"""By type of resource: what it answers, and the members that date it."""


def unasked_gaps(node: RecordAccess, patient: bytes, *questions: GapQuestion) -> list[NewsGap]:
    """The gaps in a person's record after which she was not asked all of these questions.

    It is empty if the rules cannot note an answer.
    """
    gaps = visitor_records.as_of(node, patient).gaps
    if not gaps or not node.desk.knows(INTERVIEW, 1):
        return []
    requested = gaps_asked_about(node.state(), linked_pseudonyms(node.state(), patient), questions)
    named = _named_gaps(node, patient).items()
    requested += (end for end, gap in named if not must_be_asked(node, patient, gap, questions))
    return [each for each in gaps if (each.place, each.until) not in requested]


def _named_gaps(node: RecordAccess, patient: bytes) -> dict[tuple[str, int], NamedGap]:
    """The gaps whose answers may name a person, by place and end."""
    things = (
        visitor_records.patient_thing(node.desk, e)
        for e in linked_pseudonyms(node.state(), patient)
    )
    found = (gap for thing in things for gap in node.desk.asking.named_gaps(thing))
    return {(gap.period.place, gap.period.until): gap for gap in found}


def _ends(gaps: Iterable[NewsGap]) -> list[tuple[str, int]]:
    return [(each.place, int(each.until)) for each in gaps]


def _in_the_clear(
    node: RecordAccess,
    patient: bytes,
    gaps: Sequence[tuple[str, int]],
    *about: GapQuestion,
    answer: bytes = b"",
) -> list[Draft]:
    if not gaps:
        return []
    body = PatientAsked(tuple(gaps[:GAPS_MAX]), about, answer)
    return [Draft(body=body, subject=patient, refs=lookups.refs(node, patient))]


async def note_asked(node: RecordAccess, patient: bytes, *questions: GapQuestion) -> Receipt | None:
    """Write that a patient was asked these questions, if a gap waits for that."""
    marks = _asked_marks(node, patient, questions)
    waiting = _ends(unasked_gaps(node, patient, *questions))
    if others := [end for end in waiting if end not in marks]:
        drafts = _in_the_clear(node, patient, others + _disguised(marks), *questions)
    else:
        drafts = [Draft(body=marks[end]) for end in waiting]
    return (await node.submit_drafts(drafts))[0] if drafts else None


async def note_beside_record(
    node: RecordAccess, patient: bytes, question: GapQuestion, *, was_asked: bool
) -> None:
    """Record that a patient was asked about a gap, when the same call wrote to her record.

    A note that only named patients got would betray them, so all get one; it may mean nothing.
    """
    marks = _asked_marks(node, patient, [question])
    if was_asked:
        waiting = _ends(unasked_gaps(node, patient, question))
        ends = [end for end in waiting if end not in marks] + _disguised(marks)
    else:
        ends = [(node.desk.entropy.token(16).hex(), 0) for _ in _disguised(marks)]
    if drafts := _in_the_clear(node, patient, ends, question):
        await node.submit_drafts(drafts)


def _asked_marks(
    node: RecordAccess, patient: bytes, questions: Sequence[GapQuestion]
) -> dict[tuple[str, int], GapAsked]:
    """For each gap that names patients, by place and end: the marks that say she was asked."""
    found = {}
    for end, gap in _named_gaps(node, patient).items() if node.desk.knows(GAP_ANSWER, 1) else ():
        if marks := [e for q in questions for e in marks_of(node, patient, gap.id, q).values()]:
            found[end] = GapAsked(gap.id, tuple(marks))
    return found


def _disguised(marks: Mapping[tuple[str, int], GapAsked]) -> list[tuple[str, int]]:
    """The marks in the place of gaps, for a ``patient.asked``."""
    return [(mark.hex(), 0) for each in marks.values() for mark in each.marks]


def _awaiting_record(
    node: RecordAccess, patient: bytes, question: GapQuestion
) -> list[tuple[str, int]]:
    """The gaps for which a recorded answer is noted.

    That note is in the clear, so it is written whether or not a gap's answer names her.
    """
    ends = _ends(unasked_gaps(node, patient, question))
    if (named := _named_gaps(node, patient)) and node.desk.knows(INTERVIEW, 1):
        requested = gaps_asked_about(
            node.state(), linked_pseudonyms(node.state(), patient), [question]
        )
        ends += (end for end in named if end not in requested)
    return sorted({*ends})


async def note_answers(
    node: RecordAccess, patient: bytes, written: Iterable[tuple[Resource, bytes]]
) -> None:
    """Take each new answer among these records, given with their ids, for having asked."""
    for resource, record in written:
        question, dated_by = _ANSWERS.get(resource.type, (None, ()))
        if question is None or not (gaps := _awaiting_record(node, patient, question)):
            continue
        if _is_answer(members := parse_json(resource.raw, "record"), question):
            day = next((str(members[each])[:10] for each in dated_by if each in members), "")
            earlier = _ended_by(gaps, day)
            # The answer is saved. Without this note the caution stays, which is the safe side.
            with suppress(*REQUEST_ERRORS, StorageError):
                if drafts := _in_the_clear(node, patient, earlier, question, answer=record):
                    await node.submit_drafts(drafts)
                    await node.catch_up()


def _ended_by(gaps: Iterable[tuple[str, int]], day: str) -> list[tuple[str, int]]:
    """A reply of that day says nothing of a later gap; one without a day is today's."""
    return [(place, until) for place, until in gaps if day >= local_time(until)[: len(day)]]


def _is_answer(members: Mapping[str, Any], question: GapQuestion) -> bool:
    """Stopping one medicine, or "no food allergy", does not show that she was asked about all."""
    if question is GapQuestion.MEDICINES:
        return resource_status(members) == "active"
    return not is_void(members) and none_of(members) in ("", ALL, TO_MEDICINES)
