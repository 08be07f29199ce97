"""Whether a file fits the patient to whose record it is put: every door asks here.

Rule of this file: what speaks for somebody else, or for another day, is a question to whoever
files it, never a guess; ``Sure`` is the answer to it.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Annotated, Final, Protocol, TypedDict

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import Invalid, InvalidTransaction
from p2pmed.functions.function import Says
from p2pmed.functions.program_arguments import check_names
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.references import reference_spellings
from p2pmed.medical.fhir.subject import patient_identifiers
from p2pmed.medical.patient.importing.journal import ImportJournal, journal_key
from p2pmed.medical.record.access.dates import check_dates
from p2pmed.medical.record.past_dates import AFTER_BIRTH, SKEW_MS, dates_in
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.medical.record.subject import Subject, differences, subject_of
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.fhir.resources import BundleEntry, Resource
    from p2pmed.medical.patient.linking import Linking

    class _SubjectsContext(Records, Protocol):
        linking: Linking


HINT: Final = "compare it with the patient; if it is the same person, say so (--same-person)"
DIGITS_MIN: Final = 4
"""Of a pseudonym: as many as commands take."""
COMPARED: Final = ("identifier", "name", "birthDate")


class Sure(TypedDict, total=False):
    """What somebody has looked at, where a file seems to be wrong."""

    same_person: Annotated[
        bool,
        Says(
            help=(
                "I have checked that this is the right patient, though the file has a different "
                "name"
            )
        ),
    ]
    """It is about this patient, though it names somebody otherwise."""
    clock_behind: Annotated[
        bool, Says(help="the date is right, and this computer's clock is wrong")
    ]
    """Its dates are right, and the machine's clock is not."""


async def check_days(
    node: Records, resource: Resource, sure: Sure, path: str = "", patient: bytes = b""
) -> None:
    """Refuse an event in the future, or before the birth. Raises ``InvalidTransaction``."""
    check_names("this method", sure, [*Sure.__annotations__])
    if not sure.get("clock_behind"):
        dates = await in_thread_if_large(len(resource.raw), dates_in, resource.raw, path)
        is_born = resource.type in AFTER_BIRTH and not sure.get("same_person")
        try:
            await check_dates(node, dates, patient if is_born else b"", skew_ms=SKEW_MS)
        except Invalid as error:
            raise InvalidTransaction(error.sentence, hint=error.hint) from None


async def check_record(
    node: _SubjectsContext, patient: bytes, resource: Resource, sure: Sure, *, amends: bool = False
) -> None:
    """Refuse a resource that says it is about another than ``patient``, or of a day to come.

    What is about no person at all is refused in any case. A Patient that ``amends`` one may say
    anything of that person. Raises ``InvalidTransaction`` that names the place in the resource.
    """
    await check_days(node, resource, sure, patient=patient)
    is_person = amends and resource.type == "Patient"
    subject = (
        None if is_person else await in_thread_if_large(len(resource.raw), subject_of, resource.raw)
    )
    await _check(node, patient, [subject] if subject else [], sure)


async def check_entries(
    node: _SubjectsContext, patient: bytes, entries: Iterable[BundleEntry], sure: Sure
) -> None:
    """The same for a whole bundle: its Patients, and what refers to somebody who is not in it."""
    found: list[Subject] = []
    inside: set[str] = set()
    for number, entry in enumerate(entries, 1):
        if number % 64 == 0:
            await yield_to_loop()
        await check_days(node, entry.resource, sure, entry.path, patient)
        subject = await in_thread_if_large(len(entry.resource.raw), subject_of, entry.resource.raw)
        if subject is not None:
            path = ".".join(filter(None, (entry.path, subject.path)))
            found.append(replace(subject, path=path))
        if entry.resource.type == "Patient":
            inside |= {entry.full_url or "", f"Patient/{entry.resource.id}"}
    found = [subject for subject in found if subject.reference not in inside - {""}]
    await _check(node, patient, found, sure)


async def _check(
    node: _SubjectsContext, patient: bytes, subjects: Iterable[Subject], sure: Sure
) -> None:
    known: bytes | None = None
    for number, subject in enumerate(subjects, 1):
        if number % 64 == 0:
            await yield_to_loop()
        if subject.type != "Patient":
            raise InvalidTransaction(
                say("{0}: it is about a {1}, not about a patient", subject.path, subject.type),
                hint="`p2pmed import fhir` keeps it outside the patients' records",
            )
        if sure.get("same_person"):
            continue
        if other := _other(node, patient, subject.reference):
            raise _somebody_else(f"{subject.path}.reference", other)
        if any(subject.person.get(member) for member in COMPARED):
            known = known or await node.people.details(patient)
            if known and (found := differences(subject, known)):
                raise InvalidTransaction(
                    say(
                        "{0}: not as this patient's record has it, so it may be about "
                        "somebody else",
                        ", ".join(found),
                    ),
                    hint=HINT,
                )
            if other := await _numbered(node, patient, subject, known or b"{}"):
                raise _somebody_else(f"{subject.path}.identifier".removeprefix("."), other)


def _somebody_else(path: str, other: bytes) -> InvalidTransaction:
    return InvalidTransaction(
        say("{0}: it is about another patient who is registered here, {1}", path, other.hex()[:12]),
        hint=HINT,
    )


async def _numbered(
    node: _SubjectsContext, patient: bytes, subject: Subject, known: bytes
) -> bytes | None:
    """Another patient of this device who has a number of the subject, which ``patient`` has not."""
    numbers = patient_identifiers(subject.person)
    if not numbers or set(numbers) & set(patient_identifiers(parse_json(known, "Patient"))):
        return None
    journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))
    from p2pmed.medical.patient.importing.persons import ImportAnswers, Persons

    people = await Persons(node, journal, ImportAnswers()).numbered(numbers)
    return (
        None if not people or {patient, *node.linking.person(patient)} & set(people) else people[0]
    )


def _other(node: _SubjectsContext, patient: bytes, reference: str) -> bytes | None:
    """Another patient of this device whom ``reference`` means: by pseudonym, or by an import."""
    if not reference:
        return None
    person = node.linking.person(patient)
    name = reference.partition("/_history/")[0].rpartition("/")[2]
    if len(name) >= DIGITS_MIN and set(name) <= set("0123456789abcdef"):
        start = bytes.fromhex(name[: len(name) // 2 * 2])
        known = [start + rest for rest, _ in PATIENT_TABLE.scan(node.state(), start)]
        meant = [found for found in known if found.hex().startswith(name)]
        if meant:
            return None if set(meant) & {patient, *person} else meant[0]
    journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))
    people = [one for name in reference_spellings(reference) for one in journal.referred(name)]
    return None if not people or set(people) & {patient, *person} else people[0]
