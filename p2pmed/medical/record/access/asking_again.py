"""End the caution that a gap puts on a patient's chart, once somebody has asked her again."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.errors import LocalProtocolError, StorageError
from p2pmed.functions.as_of import NewsGap
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.display.no_allergy import ALL, TO_MEDICINES, none_of
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.record.access import lookups, visiting
from p2pmed.medical.record.asked_again import ASKED, GAPS_MAX, PatientAsked, gaps_asked_about
from p2pmed.medical.record.links import person_of

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records


def unasked_gaps(node: Records, patient: bytes) -> list[NewsGap]:
    """The gaps in a person's record that she was not asked about, if the rules can note that."""
    gaps = visiting.as_of(node, patient).gaps
    if not gaps or not node.desk.knows(ASKED, 1):
        return []
    state = node.state()
    asked = [gap for name in person_of(state, patient) for gap in gaps_asked_about(state, name)]
    return [each for each in gaps if (each.place, each.until) not in asked]


async def note_asked(
    node: Records, patient: bytes, gaps: Iterable[NewsGap], answer: bytes = b""
) -> None:
    """Write that the patient was asked about ``gaps``; ``answer`` is the record of her reply."""
    if named := tuple((each.place, int(each.until)) for each in gaps)[:GAPS_MAX]:
        body, refs = PatientAsked(named, answer), lookups.refs(node, patient)
        await node.submit_drafts([Draft(body=body, subject=patient, refs=refs)])


async def note_answers(
    node: Records, patient: bytes, written: Iterable[tuple[Resource, bytes]]
) -> None:
    """Take a new answer about allergies, among these records and their ids, for having asked."""
    for resource, record in written:
        if resource.type != "AllergyIntolerance" or not (gaps := unasked_gaps(node, patient)):
            continue
        members = parse(resource.raw, "record")
        # "No food allergy" says nothing of medicines, and a copy from old papers nothing of now.
        if none_of(members) in ("", ALL, TO_MEDICINES):
            day = str(members.get("recordedDate", ""))[:10]
            later = (each for each in gaps if not day or day >= local_time(each.until)[:10])
            # The answer is saved. Without this note the caution stays, which is the safe side.
            with suppress(LocalProtocolError, StorageError):
                await note_asked(node, patient, later, record)
