"""A kept timeline, and the chart made of it, equal those read afresh; so does their audit."""

from __future__ import annotations

import json
import random
from contextlib import nullcontext, suppress

import pytest

from p2pmed.errors import Denied, Locked, P2pmedError
from p2pmed.functions.roles import StaffRole
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.patient.timelines import timeline_cache as keeping
from p2pmed.medical.record import sealed_body
from p2pmed.medical.record.access import opener
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.supply.medicines.chart_loader import known_about
from p2pmed.node import county_questions
from p2pmed.replica.county_sync.questions import kept_answers
from p2pmed.testing.homes import PASSPHRASE, until
from tests.node import test_own_part
from tests.node.test_own_part import allergy, enrolled, treat
from tests.node.test_shown_things import by_drive

county = test_own_part.county

DAY_MS = 86_400_000


def condition(code):
    coding = [{"system": "http://hl7.org/fhir/sid/icd-10", "code": code}]
    said = {"resourceType": "Condition", "subject": {"display": "she"}, "code": {"coding": coding}}
    return json.dumps(said).encode()


def course(day):
    """An antibiotic for one day."""
    said = {"resourceType": "MedicationDispense", "status": "completed"}
    said |= {"subject": {"display": "she"}, "whenHandedOver": str(day)}
    said["medicationCodeableConcept"] = {"text": "Amoxicillin 250 mg"}
    days = {"value": 1, "unit": "d", "system": "http://unitsofmeasure.org", "code": "d"}
    return json.dumps(said | {"daysSupply": days}).encode()


async def registered(node):
    who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(family="Wang"),))
    return (await node.patients.register(who))[0]


async def seen(node, patient):
    """What a check goes by, who was told of its opening, and what was audited."""
    log, told = node.desk.own_log, []
    start = node.desk.logs.next_seq(log)
    with node.desk.watching(told.append):
        try:
            opened = await node.charts._open(patient)
            chart = await node.charts._build(opened)
            day = chart.age, chart.problems, chart.medicines, chart.must_not_have, chart.is_partial
            known = await known_about(node, patient, clinic_today(node), (), opened)
            found = opened.items, opened.said.members, opened.registration, day, known
        except P2pmedError as error:
            found = type(error), error.code
    entries = node.desk.logs.entries(log, start, node.desk.logs.next_seq(log))
    audits = [(e, node.body(e)) for e in entries if e.kind.startswith("audit.")]
    said = [
        (e.kind, e.envelope.subject, e.envelope.actor, body.purpose, getattr(body, "count", 0))
        for e, body in audits
        if body.purpose != "HSYSADMIN"  # the views read in the background
    ]
    return found, set(told), said


async def afresh(node, patient):
    """The same with nothing kept; what is kept stays for the next step."""
    timelines = node.timelines
    kept, timelines.kept = timelines.kept, keeping.KeptTimelines(node)
    timelines.kept.stamp = lambda names: None
    try:
        return await seen(node, patient)
    finally:
        timelines.kept = kept


class World:
    """A clinic with a ledger, and a hospital without one that reads by grants."""

    def __init__(self, clinic, hospital, meet, dice):
        self.clinic, self.hospital, self._meet, self._dice = clinic, hospital, meet, dice
        self.patients, self.records, self.grants, self.links = [], [], [], []
        self.ahead_ms = 0

    async def write(self):
        node = self._dice.choice((self.clinic, self.hospital))
        raw = condition(self._dice.choice(("I10", "E11.9", "B20", "Z88.0")))
        patient = self._dice.choice(self.patients)
        self.records.append((patient, (await node.patients.add(raw, patient=patient)).id))

    async def hand_out(self):
        await self.clinic.patients.add(course(clinic_today(self.clinic)), patient=self.patients[0])

    async def visit(self):
        await self.clinic.visits.record(self.patients[0], diagnoses=("Gout",), weight="63")

    async def register(self):
        await registered(self.clinic)

    async def hurry(self):
        """A correction and a record, each read before it is final."""
        for step in (self.amend, self.hand_out):
            await step()
            await seen(self.clinic, self.patients[0])

    async def scribble(self):
        """A program changes the resources that it was handed."""
        for _, members in (await self.clinic.charts._open(self.patients[0])).records:
            members.get("code", members).clear()

    async def amend(self):
        record = self._dice.choice(self.records)[1]
        await self.clinic.patients.amend(record, condition("J45.9"), reason="typing")

    async def retract(self):
        await self.clinic.patients.retract(self._dice.choice(self.records)[1], reason="typing")

    async def link(self):
        if self.links:
            await self.clinic.linking.unlink(self.links.pop(), reason="twins")
        else:
            self.links.append((await self.clinic.linking.link(*self.patients, reason="same")).id)

    async def grant(self):
        patient, end = self._dice.choice(self.patients), self.hospital.desk.now_ms() + DAY_MS // 2
        box = self.hospital.keys.box_public
        self.grants.append((patient, await self.clinic.consent.grant(patient, box, until_ms=end)))
        await self.meet()

    async def revoke(self):
        while self.grants:
            patient, grant = self.grants.pop()
            await self.clinic.consent.revoke(patient, grant.id)
        await self.meet()

    async def expire(self):
        self.ahead_ms += DAY_MS

    async def erase(self):
        patient, record = self._dice.choice(self.records)
        staff = [PersonKeys.generate(self.clinic.desk.entropy) for _ in range(2)]
        reason = ShredReason.PATIENT_WISH
        await self.clinic.erasure.shred(patient, [record], reason=reason, staff=staff)

    async def lock(self):
        self.hospital.sessions.lock()
        assert not self.hospital.timelines.kept
        with pytest.raises(Locked):
            await self.hospital.charts._open(self.patients[0])
        await self.hospital.sessions._unlock_default(PASSPHRASE)

    async def meet(self):
        await self._meet(self.clinic, self.hospital)


STEPS = ("write", "amend", "retract", "link", "grant", "revoke", "expire", "erase", "lock", "meet")
STEPS += ("hand_out", "scribble", "visit", "register", "hurry")


@pytest.mark.lengthy
@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(n, marks=pytest.mark.slow) for n in range(1, 9))]
)
async def test_after_any_steps_the_kept_chart_is_the_one_read_afresh(
    opened_at, meet, monkeypatch, seed
):
    """At the place that writes, at one that reads by grants, and for a pharmacist there."""
    clinic, hospital = await opened_at("clinic"), await opened_at("hospital", "hospital", "shan/h")
    await clinic.found_mesh()
    await clinic.service("staff").add("Min", words=PASSPHRASE, roles=(StaffRole.PHARMACIST,))
    world, now_ms = World(clinic, hospital, meet, dice := random.Random(seed)), hospital.desk.now_ms
    monkeypatch.setattr(hospital.opener, "now_ms", lambda: now_ms() + world.ahead_ms)
    monkeypatch.setattr(hospital.desk, "now_ms", lambda: now_ms() + world.ahead_ms)
    monkeypatch.setattr(clinic.desk, "now_ms", hospital.desk.now_ms)
    await world.meet()
    world.patients = [await registered(clinic), await registered(clinic)]
    for patient in world.patients * 2:
        world.records.append(
            (patient, (await clinic.patients.add(condition("I10"), patient=patient)).id)
        )
    steps = [*STEPS, *STEPS, "write", "grant"]
    dice.shuffle(steps)
    done = set()
    for step in ["hand_out", "grant", "grant", "expire", "expire", "grant", "grant", *steps]:
        with suppress(P2pmedError):  # such as a write without a grant
            await getattr(world, step)()
            done.add(step)
        for node, who in ((clinic, ""), (clinic, "Min"), (hospital, "")):
            async with (
                node.sessions._device_staff.visiting(PASSPHRASE, who) if who else nullcontext()
            ):
                patient = world.patients[0]
                if node is clinic:
                    await final(clinic)
                first = await seen(node, patient)  # of what was kept before the step
                again, fresh = await seen(node, patient), await afresh(node, patient)
                assert (first[0], first[2]) == (fresh[0], fresh[2]), step
                assert first[1] >= fresh[1], step  # keys are unwrapped only the first time
                assert again == fresh, step
    assert done == set(STEPS)


async def test_a_course_ends_with_the_days_though_nothing_is_written(opened_at, monkeypatch):
    clinic = await opened_at("clinic")
    patient, now_ms = await registered(clinic), clinic.desk.now_ms
    await clinic.patients.add(course(clinic_today(clinic)), patient=patient)
    assert (await known_about(clinic, patient, clinic_today(clinic), ()))[0].taken
    kept = clinic.timelines.kept.get([patient])
    monkeypatch.setattr(clinic.desk, "now_ms", lambda: now_ms() + 100 * DAY_MS)
    assert not (await known_about(clinic, patient, clinic_today(clinic), ()))[0].taken
    assert kept
    assert clinic.timelines.kept.get([patient]) is kept


async def test_a_program_that_changes_its_chart_changes_no_later_check(opened_at):
    clinic = await opened_at("clinic")
    await allergy(clinic, patient := await registered(clinic))
    (await clinic.charts.read(patient)).must_not_have.items[0].resource["code"]["text"] = "Nuts"
    known, _ = await known_about(clinic, patient, clinic_today(clinic), ())
    assert [each.words for each in known.allergies] == [("Penicillin",)]


@by_drive
async def test_a_visitors_kept_chart_follows_the_countys_answers(county, monkeypatch):
    """One that brings an allergy, one that grows old, and one that the village drops."""
    mu, tam = await county.villages("mu", "tam")
    made = await enrolled(tam)
    await county.comes([tam], [], lambda: county.office.find(made.receipt.id))
    await treat(county, mu, made)

    async def chart():
        first = await seen(mu, made.patient)  # of what was kept before
        assert first[0] == (await afresh(mu, made.patient))[0]
        return await mu.charts.read(made.patient)

    assert not (await chart()).must_not_have.items
    assert mu.timelines.kept
    written = await allergy(tam, made.patient)
    await county.comes([tam], [], lambda: county.office.find(written.id))
    await county.comes([mu], [mu], lambda: mu.find(written.id))
    found = await chart()
    assert ([e.record for e in found.must_not_have.items], found.is_partial) == (
        [written.id],
        False,
    )
    monkeypatch.setattr(county_questions, "OLD_MS", -1)
    assert (await chart()).is_partial
    assert mu.timelines.kept
    monkeypatch.setattr(kept_answers, "KEPT_MAX", 0)
    mu.inner.core.kept_answers._prune(mu.desk.now_ms())
    assert (await seen(mu, made.patient))[0] == (await afresh(mu, made.patient))[0]


async def final(node):
    """Wait until no block can come between two readings that are compared."""
    for log_key in node.desk.logs:
        await node.receipt(node.desk.logs.id_at(log_key.key, log_key.next_seq - 1)).decided(
            timeout=20
        )


@pytest.fixture
async def reader(opened_at, meet):
    """A clinic, a hospital that has read the chart of its patient, the patient and the grant."""
    clinic, hospital = await opened_at("clinic"), await opened_at("hospital", "hospital", "shan/h")
    await meet(clinic, hospital)
    patient = await registered(clinic)
    grant = await clinic.consent.grant(patient, hospital.keys.box_public)
    for _ in range(10):
        await clinic.patients.add(condition("I10"), patient=patient)
    await meet(clinic, hospital)
    for _ in range(2):  # the first audit entry opens a log, in which it is cited for the clinic
        await hospital.charts.read(patient)
    assert len(hospital.timelines.kept) == 1
    return clinic, hospital, patient, grant


@pytest.fixture
def decrypted(monkeypatch):
    """The type of each body that is decrypted from now on."""
    types, real = [], sealed_body.open_bodies

    def counted(bodies):
        types.extend(each.type for each in real(bodies))
        return real(bodies)

    for module in (sealed_body, opener):
        monkeypatch.setattr(module, "open_bodies", counted)
    return types


async def test_a_second_reading_decrypts_no_record_and_is_audited(reader, decrypted):
    """Only the registration is opened again."""
    _, hospital, patient, _ = reader
    chart = await hospital.charts.read(patient)
    assert set(decrypted) == {"Patient"}
    assert chart is await hospital.charts.read(patient)
    assert [each.count for each in hospital.audit.by(hospital.key)] == [11] * 4


@pytest.fixture
async def settled(opened_at):
    """A clinic with a ledger that has read a patient's three final records."""
    clinic = await opened_at("clinic")
    await clinic.found_mesh()
    patient = await registered(clinic)
    records = [await clinic.patients.add(condition("I10"), patient=patient) for _ in range(3)]
    await final(clinic)
    await clinic.timelines.of(patient)
    return clinic, patient, records


async def test_after_a_visit_only_its_records_are_decrypted(settled, decrypted):
    """Both while it is provisional, and once it is final."""
    clinic, patient, _ = settled
    await clinic.visits.record(patient, weight="63")
    decrypted.clear()  # of the views, which a visit reads
    await clinic.timelines.of(patient)
    await registered(clinic)
    await final(clinic)
    items = await clinic.timelines.of(patient)
    assert set(decrypted) == {"Patient", "Encounter", "Observation"}
    assert [(e.kind, e.final) for e in items[1:4]] == [("Condition", True)] * 3
    assert {(e.kind, e.final) for e in items[4:]} == {("Encounter", True), ("Observation", True)}


async def test_a_watcher_can_refuse_what_is_kept_of_earlier_visits(settled):
    clinic, patient, _ = settled
    await clinic.patients.add(condition("E11.9"), patient=patient)

    def refuse(_):
        raise Denied("not now")

    clinic.opener.watchers.append(refuse)
    assert not any(each.resource for each in await clinic.timelines.of(patient))


async def test_nothing_read_beside_a_provisional_entry_counts_as_settled(settled, monkeypatch):
    """The entry may be a correction, and its verdict may still change."""
    clinic, patient, _ = settled
    assert len(clinic.timelines.kept.get([patient]).settled) == 3
    clinic.timelines.kept.forget()
    marks = clinic.desk.order_marks
    monkeypatch.setattr(clinic.desk, "order_marks", lambda: (marks()[0], None, False))
    await clinic.timelines.of(patient)
    assert not clinic.timelines.kept.get([patient]).settled


async def test_a_watcher_can_refuse_what_is_kept(reader):
    """As it can a record that is decrypted."""
    _, hospital, patient, _ = reader

    def refuse(_):
        raise Denied("not now")

    hospital.opener.watchers.append(refuse)
    assert not any(each.resource for each in await hospital.timelines.of(patient))


async def test_a_revocation_empties_the_memory_before_anybody_reads(reader, meet):
    """The plaintext does not wait for the next click."""
    clinic, hospital, patient, grant = reader
    await clinic.consent.revoke(patient, grant.id)
    await meet(clinic, hospital)
    await until(lambda: not hospital.timelines.kept, "nothing is kept")


async def test_few_timelines_are_kept_and_no_long_one(opened_at, monkeypatch):
    """The memory is bounded by people, by bytes and by time."""
    clinic = await opened_at("clinic")
    patients, kept = [await registered(clinic) for _ in range(3)], clinic.timelines.kept
    monkeypatch.setattr(keeping, "PEOPLE_MAX", 2)
    for patient in patients:
        await clinic.timelines.of(patient)
    assert [bool(kept.get([each])) for each in patients] == [False, True, True]
    size = kept.get(patients[-1:]).size
    monkeypatch.setattr(keeping, "BYTES_MAX", size)
    monkeypatch.setattr(keeping, "KEPT_S", 0.01)
    await clinic.timelines.of(patients[0])
    assert len(kept) == 1
    await until(lambda: not kept, "the time is over")
    monkeypatch.setattr(keeping, "BYTES_MAX", size - 1)
    await clinic.timelines.of(patients[0])
    assert not kept


async def test_reading_one_patient_does_not_keep_another_longer(opened_at):
    clinic = await opened_at("clinic")
    first, second = await registered(clinic), await registered(clinic)
    await clinic.timelines.of(first)
    clinic.timelines.kept.get([first]).used_at -= keeping.KEPT_S
    await clinic.timelines.of(second)
    assert [bool(clinic.timelines.kept.get([each])) for each in (first, second)] == [False, True]
