"""Who is here already and may be whom somebody is about to register.

It proposes, and whoever registers decides. The view of names says whom to compare, so a
registration opens a few records, however many there are.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

from p2pmed.errors import INPUT_ERRORS, Conflict
from p2pmed.functions.purposes import reads_to, scope
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.resources import without_files
from p2pmed.medical.patient.search.details import audited_details
from p2pmed.medical.patient.search.names import NAMES, copies_of, sharing_most
from p2pmed.medical.record.access.people import entries_of_histories
from p2pmed.medical.record.access.visitor_records import listed_as
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.names.duplicates import CANDIDATE_SCORE_MIN, Compared, likeness_of
from p2pmed.medical.record.names.search_terms import birth_as_written, person_of_resource
from p2pmed.values import Redacted, replace
from p2pmed.world import many_reads

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.patient.search.service import Search

    class NamesakesContext(RecordAccess, Protocol):
        """``Records``, with the service that searches by name."""

        search: Search


OPENED_MAX: Final = 24
"""People who share the most with the new one are opened, and held against that one."""
PATIENCE_S: Final = 2.0
"""For a command on a stopped home, after which nothing goes on."""


class FoundPatient(Redacted, kw_only=True):
    """A patient whom this device may open and who fits what was asked."""

    patient: bytes
    """Pseudonym, 16 bytes."""
    score: int
    """0 to 100; the surest first."""
    demographics: bytes
    """The FHIR Patient as it came in."""
    reasons: tuple[str, ...]
    """What fits, as codes."""


@reads_to("list")
async def namesakes(
    node: NamesakesContext, raw: bytes, *, loosely: bool = False
) -> list[FoundPatient]:
    """People here who may be the FHIR Patient ``raw``, the likeliest first.

    ``loosely`` adds those of the same name whose birth is some years off.
    """
    unread = await node.views.refresh(NAMES, patience_s=PATIENCE_S)
    raw = await node.desk.by_size(len(raw), without_files, raw)
    person = person_of_resource(raw)
    nearest = [*sharing_most(node.views, person)[:OPENED_MAX], *node.opener.beyond_views()]
    with reads_to("select"):
        nearest += await _by_tokens(node, raw) if unread else []
    histories = node.people.lives(nearest)
    found = []
    with reads_to("select"):
        async with node.reader.reading(entries_of_histories(histories)):
            for patient, history in histories.items():
                if not (known := await node.people.whole(history)):
                    continue
                other = await node.desk.by_size(len(known), person_of_resource, known)
                score, why = likeness_of(person, other)
                if score >= CANDIDATE_SCORE_MIN or (
                    loosely and Compared(person).may_be(Compared(other))
                ):
                    found.append(
                        FoundPatient(patient=patient, score=score, demographics=known, reasons=why)
                    )
    return await shown(node, sorted(found, key=lambda one: (-one.score, one.patient)))


async def must_have_own_number(node: NamesakesContext, patient: bytes, raw: bytes) -> None:
    """Raises ``Conflict`` if another person has the number of ``patient``'s new details ``raw``."""
    hers = linked_pseudonyms(node.state(), patient)
    for other in await namesakes(node, raw):
        if "number-shared" in other.reasons and other.patient not in hers:
            hint = "search for the number to see which patient has it"
            raise Conflict(
                "another patient here already has this number", hint=hint, field="identifiers"
            )


@reads_to("list")
async def shown(node: RecordAccess, found: list[FoundPatient]) -> list[FoundPatient]:
    """Audit ``found`` as seen, in one entry, and add the details that have not been opened.

    A visit that has joined its patient's record is left out where she is found too.
    """
    with many_reads(node.desk.disk, len(found)):
        listed = {each.patient: listed_as(node, each.patient) for each in found}
    found = [e for e in found if listed[e.patient] == e.patient or listed[e.patient] not in listed]
    details = {each.patient: each.demographics for each in found}
    copies = copies_of(node, [patient for patient, raw in details.items() if not raw])
    audited = {patient for patient, raw in details.items() if raw and scope().selects}
    others = (each for each in details if each not in copies and each not in audited)
    read = await audited_details(node, copies, others, node.people.whole)
    details = {patient: raw or read.get(patient, b"") for patient, raw in details.items()}
    return [replace(e, demographics=details[e.patient]) for e in found if details[e.patient]]


async def _by_tokens(node: NamesakesContext, raw: bytes) -> list[bytes]:
    """The patients found by name and birth date, for use while many are still unread."""
    name, birth = describe_person(raw)["name"], birth_as_written(raw)
    if not await node.search._has_index():  # a program may mean to begin it for chosen readers
        return []
    try:
        found = await node.search._patients(name=name, birth=birth, beginnings=False)
    except INPUT_ERRORS:  # no name
        return []
    return [each.patient for each in found.patients]
