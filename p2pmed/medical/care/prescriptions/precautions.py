"""What a patient's record has against a prescription, looked up before it is written.

Rule of this file: who prescribes answers for what was found. A finding needs a reason, and a grave
one a second person who may prescribe and signs it; both go along to the pharmacy.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.errors import ConfigError
from p2pmed.identity.persons import Countersignature, Signer
from p2pmed.medical.care.prescriptions.privacy import for_sheet, is_for_prescriber
from p2pmed.medical.care.prescriptions.questions import Against
from p2pmed.medical.clinic_time import today
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.patient.timelines.wording import describe_items
from p2pmed.medical.record.category_keys import Category
from p2pmed.medical.record.policy import SENSITIVE
from p2pmed.medical.record.records import RECORDS
from p2pmed.medical.record.timeline import Mark
from p2pmed.medical.supply.medicines.checks import (
    ASK,
    Checked,
    Finding,
    Order,
    against_allergies,
    check,
    to_ask,
)
from p2pmed.medical.supply.medicines.known import Known, known_of
from p2pmed.medical.supply.medicines.tables import Level, substances
from p2pmed.mesh.qualifications import qualified
from p2pmed.sentences import say
from p2pmed.wire import cbor
from p2pmed.wire.hashing import digest

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

__all__ = [
    "Against",
    "accepted",
    "agreed",
    "allergic_to",
    "given_despite",
    "precautions",
    "speaks_against",
]

GONE: Final = frozenset({Mark.RETRACTED, Mark.SUPERSEDED, Mark.REFUSED, Mark.FORKED, Mark.ERASED})
ALLERGY: Final = "AllergyIntolerance"
PURPOSE: Final = "prescription.accept"


async def precautions(node: Records, patient: bytes, order: Order) -> tuple[Checked, Checked]:
    """What speaks against ``order``, as far as keys here open the record: for the prescriber, and
    for the sheet.
    """
    known, of_open = await _known(node, patient)
    tables = substances(node.state())
    whole = check(order, known, tables)
    return whole, for_sheet(whole, check(order, of_open, tables))


async def speaks_against(
    node: Records, patient: bytes, medicine: str
) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """What must be answered for before ``medicine`` is given: allergies that speak against it or
    cannot be compared with it. And what could not be checked, each with what to ask.
    """
    known = await _known_allergies(node, patient)
    found, uncompared = against_allergies(medicine, known, substances(node.state()))
    found += to_ask(uncompared)
    if not known.asked:
        uncompared = (f"allergies: nobody has asked. {ASK}", *uncompared)
    return tuple(each.text for each in found), uncompared


async def allergic_to(node: Records, patient: bytes, medicine: str) -> tuple[Finding, ...]:
    """The allergies that speak against ``medicine``, or cannot be compared with it."""
    known = await _known_allergies(node, patient)
    found, uncompared = against_allergies(medicine, known, substances(node.state()))
    return (*found, *to_ask(uncompared))


async def given_despite(node: Records, patient: bytes, medicines: Iterable[str]) -> tuple[str, ...]:
    """Which of the ``medicines`` an allergy speaks against or cannot be compared with, and why."""
    (known, _), tables = await _known(node, patient), substances(node.state())
    told = []
    for medicine in dict.fromkeys(medicines):
        found, uncompared = against_allergies(medicine, known, tables)
        told += [f"{medicine} was given. {each.text}" for each in (*found, *to_ask(uncompared))]
    return tuple(told)


async def _known_allergies(node: Records, patient: bytes) -> Known:
    """As far as keys here open them. They are looked up as in a search, which names nobody to other
    members: beside a pack that is handed out, a reading would tell who got it.
    """
    state, names = node.state(), dict.fromkeys((patient, *node.linking.person(patient)))
    entries = [
        entry
        for name in names
        for entry in node.patients.entries(name)
        if (row := RECORDS.get(state, entry.id)) and not (row.retracted or row.superseded_by)
        if node.patients.category_of(entry) is Category.GENERAL
    ]
    async with node.reads.searched(entries):
        opened = [node.patients.open(entry) for entry in entries]
    found = [parse(each[1], ALLERGY) for each in opened if each and each[0] == ALLERGY]
    await node.codes.name(found)
    day, closed = today(node).isoformat(), sum(each is None for each in opened)
    return known_of({}, [("", members) for members in found], today=day, closed=closed)


async def _known(node: Records, patient: bytes) -> tuple[Known, Known]:
    """By all that opens here, and by those records alone that tell no secret."""
    day = today(node).isoformat()
    items = await node.timelines.of(patient, person=True, bundles=True)
    said = await describe_items(node, items, day)
    records = {
        item.id: (said[item.id][0].what, said[item.id][1])
        for item in items
        if item.id in said and not GONE.intersection(item.marks)
    }
    public = [
        record
        for name, record in records.items()
        if node.patients.category_of(node.find(name)) not in SENSITIVE
        and not is_for_prescriber(*record)
    ]
    closed = sum(each.resource is None and Mark.ERASED not in each.marks for each in items)
    person = parse(await node.people.known(patient) or b"{}", "Patient")
    known = known_of(person, list(records.values()), today=day, closed=closed)
    if len(public) == len(records):
        return known, known
    return known, known_of(person, public, today=day, closed=closed)


def accepted(checked: Checked, because: str, second: Sequence[Signer]) -> tuple[str, ...]:
    """What was found, with the reason why it is prescribed all the same.

    Raises ``ConfigError`` with all findings if nobody has given one, or if a second person is
    needed.
    """
    found = [each for each in checked.found if each.level > Level.NOTE]
    told = " ".join(each.text for each in found)
    grave = any(each.level is Level.STOP for each in found)
    if found and not because.strip():
        hint = "prescribe something else, or say why it is right (--because)"
        raise Against(say("CHECK FIRST: {0}", told), hint=hint, grave=grave)
    if grave and not second:
        raise Against(
            say("DO NOT PRESCRIBE IT ALONE: {0}", told),
            grave=True,
            hint="prescribe something else, or let a second person who may prescribe sign too "
            "(--person, in a terminal of this computer)",
        )
    return tuple(f"{each.text} Reason: {because.strip()}"[:200] for each in found)


def agreed(
    node: Records, second: Sequence[Signer], said: Sequence[str]
) -> tuple[Countersignature, ...]:
    """The word of the second person for what was ``said``: patient, medicine, findings, reason.

    Raises ``ConfigError`` if it is prescribed anyway, or by somebody who may not prescribe.
    """
    message = digest("prescription", cbor.encode(list(said)))
    for person in second:
        if person.person == node.sessions.actor:
            raise ConfigError("a second person is needed, and these are your own keys")
        unfit = qualified(node.state(), person.person, "prescribe", node.desk.now_ms())
        if unfit is not None:
            raise ConfigError(say("the second person may not prescribe: {0}", unfit.meaning))
    return tuple(person.countersign(node.network, PURPOSE, message) for person in second)
