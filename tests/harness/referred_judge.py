"""The judge of referrals: a hospital answers about a referred patient as about its own.

Each scenario is played at two hospitals. One has registered the woman, and to the other a village
has referred her without sharing a category. Both are then asked every reading operation.
"""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, field
from typing import Any

from county_continuity import answers_of, differences, reading_acts

from p2pmed.errors import P2pmedError
from p2pmed.functions.json_values import to_json
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import ClinicVisit, LabTest, Procedure, TeamRole
from p2pmed.medical.clinic_time import clinic_today
from tests.node.test_sync_times import ask

BY_PRIVACY = {
    "chart.show.has_closed_medicines": "the hospital has what was sent, and no restricted medicine",
    "chart.show.medicines.state": "so an empty list is closed, and not unknown",
    "medicines.check.check": "so it cannot call the list of medicines whole",
    "medicines.check.unchecked": "the same",
    "scheme.cover": "a referral opens her insurance only if she has a policy",
    "scheme.quote": "the same",
    "card.list.cards[].family": "only her own clinic holds the family's keys",
    "pathways.deviations.closed": "counts the patients whose record is open only in part",
    "patient.unshared.patients": "counts the patients whose keys the hospital holds",
    "patient.audience.": "says who holds her keys",
    "patient.readers.readers": "lists her clinic and the referral",
    "patient.reads.": "her audit has the referral, and the readings of its letter",
    "supervision.show.readers": "counts those readings",
    "export.fhir.patients": "counts the registrations that the hospital's own keys open",
}
"""The fields in which the two hospitals must differ, and why."""
BY_ORIGIN = {
    "refer.list.referrals": "only one of them was referred",
    "export.fhir.bytes_out": "the export has the referral",
    "export.fhir.seconds": "is how long it took",
    "patient.timeline.records[].author": "the village has registered her",
    "patient.summary.document": "names that author; the answer's other fields are compared",
    "card.list.cards[].number": "is random",
    "facility.show.short_id": "is the computer's",
}
"""The same, where they are simply two hospitals."""
AFTER_A_DEATH = {
    "patient.timeline.records": "an entry records it, since her details are the village's",
    "chart.show.death.records": "names that entry",
    "patient.summary.headings": "lists that entry among her results",
    "export.fhir.resources": "counts that entry",
}
"""The same, once she has died."""
_OF_ONE_RUN = re.compile(
    r"\b[0-9a-f]{8}[0-9a-f-]*\b|P2P\w+:[^\"]*|(?<=[T ])\d\d:\d\d[\d:.]*|\b1\d{12}\b"
)
"""Ids, signed codes and times of day."""


@dataclass
class Stay:
    """A woman at a hospital. ``home`` is the computer that registered her."""

    hospital: Any
    home: Any
    meet: Any
    patient: bytes = b""
    card: Any = None
    things: dict[str, str] = field(default_factory=dict)
    """What the scenarios have made, as arguments for the reading operations."""

    @property
    def name(self):
        return self.hospital.desk.describe(self.hospital.key).name

    @property
    def place(self):
        return self.hospital.desk.describe(self.hospital.key).place

    async def begin(self):
        made = await self.home.cards.register(
            family="Farah", birth_date="1962-05-04", gender="female"
        )
        self.patient, self.card = made.patient, await self.home.cards.open(made.printed.text)
        if self.home is not self.hospital:
            await self.sync()
            sent = await self.home.referrals.send(self.patient, self.place, reason="Unwell")
            await self.sync()
            await self.hospital.referrals.accept(sent.receipt.id)

    async def sync(self):
        await self.meet(self.home, self.hospital)

    async def ask(self, operation, **given):
        return to_json(await ask(self.hospital, operation, **given))

    async def entry_with(self, node, words):
        rows = (await node.timelines.by_date(self.patient)).records
        return next(each.id for each in rows if words in each.text)


async def checks_in(stay):
    await stay.hospital.visits.arrive(stay.patient, oxygen="84")


async def is_treated(stay):
    visit = ClinicVisit(diagnoses=("Pneumonia",), tests=(LabTest("Hb", "9.5 g/dL"),))
    await stay.hospital.visits.save(stay.patient, visit)
    await stay.hospital.medicines.give(
        stay.patient, "Zinc 20 mg tablet", "1", times=1, days=10, happened=True
    )
    stay.things["record"] = (await stay.entry_with(stay.hospital, "Pneumonia")).hex()


async def has_words_that_need_a_code(stay):
    await stay.hospital.visits.save(stay.patient, ClinicVisit(diagnoses=("Lowland shivers",)))


async def is_vaccinated(stay):
    await stay.hospital.vaccines.give(stay.patient, "Td", lot="L1")


async def has_an_alarm(stay):
    await stay.hospital.monitoring.record(stay.patient, sugar="2.5")


async def has_an_entry_withdrawn(stay):
    await stay.hospital.visits.save(stay.patient, ClinicVisit(diagnoses=("Measles",)))
    entry = await stay.entry_with(stay.hospital, "Measles")
    await stay.hospital.patients.retract(entry, reason="typing-error")


async def disputes_an_entry(stay):
    await stay.hospital.visits.save(stay.patient, ClinicVisit(diagnoses=("Gallstones",)))
    await stay.sync()
    entry = await stay.entry_with(stay.home, "Gallstones")
    await stay.home.disputes.object_to(entry.hex(), words="I never had stones", card=stay.card)


async def dies_in_an_operation(stay):
    surgery, surgeon = stay.hospital.surgery, PersonKeys.generate(stay.hospital.desk.entropy)
    plan = Procedure(
        patient=stay.patient, code="80146002", performed="2026-01-02", status="preparation"
    )
    operation = (await surgery.plan(stay.patient, plan)).id
    await surgery.event(operation, "incision")
    await surgery.finish(operation, outcome="died", people=[(surgeon, TeamRole.SURGEON)])
    stay.things["surgery"] = operation.hex()


SCENARIOS = (
    is_treated,
    has_words_that_need_a_code,
    is_vaccinated,
    has_an_entry_withdrawn,
    disputes_an_entry,
    has_an_alarm,
    checks_in,
    dies_in_an_operation,
)


def _comparable(value):
    """Lists are sorted, since many are in the order of random ids."""
    if isinstance(value, dict):
        return {name: _comparable(each) for name, each in value.items()}
    if isinstance(value, list):
        return sorted(map(_comparable, value), key=json.dumps)
    return value


async def _answers(stay):
    await stay.sync()
    month = clinic_today(stay.hospital).isoformat()[:7]
    things = stay.things | {
        f"{act.operation}.period": month
        for act, _ in reading_acts()
        if any(each.name == "period" for each in act.parameters)
    }
    answers = await answers_of(stay, things, {"her": stay.patient.hex()})
    text = json.dumps({operation: answer for (operation, _), answer in answers.items()})
    for own in (stay.place, stay.name):
        text = text.replace(own, "hospital")
    return _comparable(json.loads(_OF_ONE_RUN.sub("0", text)))


async def _refusals(stay, scenarios):
    found = {}
    for scenario in scenarios:
        try:
            await scenario(stay)
        except P2pmedError as error:
            found[scenario.__name__] = error.code
    return found


async def faults(own: Stay, referred: Stay, scenarios) -> list[str]:
    """Play the scenarios at both hospitals, and list the differences that nothing excuses."""
    assert await _refusals(own, scenarios) == {}
    refused = await _refusals(referred, scenarios)
    found = [f"{name} is refused: {code}" for name, code in refused.items()]
    expected, answers = await _answers(own), await _answers(referred)
    may_differ = BY_PRIVACY | BY_ORIGIN
    may_differ |= AFTER_A_DEATH if dies_in_an_operation in scenarios else {}
    for operation, answer in answers.items():
        for path, how in differences(expected[operation], answer, operation):
            if not path.startswith(tuple(may_differ)):
                found.append(f"{path}: {how}")
    return found
