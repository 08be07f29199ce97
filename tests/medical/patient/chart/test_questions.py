"""A program's questions about all patients have the answers that each patient's chart gives."""

import asyncio
import random
from contextlib import suppress
from datetime import date, timedelta
from decimal import Decimal

import pytest
import skipping_time

from p2pmed import Denied, Invalid, NotFound
from p2pmed.medical import (
    Category,
    ClinicVisit,
    LabTest,
    Measurements,
    Observation,
    Quantity,
    VisitDiagnosis,
)
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.patient.chart.index import ChartIndex
from p2pmed.medical.patient.chart.measurements import MEASUREMENTS
from p2pmed.request import Shown, changed_request
from p2pmed.testing import local_network
from tests.medical.patient.test_unreadable import passed_on

DAY_MS = 86_400_000
ILLNESSES = {"Tuberculosis": "A16", "Hypertension": "I10", "Gout": "M10", "Common cold": "J00"}
MEDICINES = {"Warfarin 5 mg": "warfarin", "Metformin 500 mg": "metformin"}
ORDINARY = (Category.DEMOGRAPHICS, Category.GENERAL, Category.LABORATORY)
WORDS = "six other words open this"


def day(node, days=0):
    return date(1970, 1, 1) + timedelta(node.desk.days.this_day() + days)


async def person(node, name="Wang", **visit):
    patient, _ = await node.patients.register(family=name, birth_date="1975-03-04")
    if visit:
        await node.visits.save(patient, ClinicVisit(**visit))
    return patient


def ill(*names, **more):
    return tuple(VisitDiagnosis(each, **more) for each in names)


async def having(node, **asked):
    return {each.patient for each in (await node.charts.find(**asked)).patients}


async def pages(ask, field, *by_place, **asked):
    """Everything, two at a time."""
    found, cursor = [], ""
    while True:
        page = await ask(*by_place, limit=2, cursor=cursor, **asked)
        assert not page.record_incomplete
        assert "no-access" not in page.incomplete_because
        found += getattr(page, field)
        if not page.more:
            return found
        assert len(getattr(page, field)) == 2
        cursor = page.cursor


@pytest.fixture
async def node():
    async with local_network("clinic") as network:
        yield network.nodes[0]


class Story:
    """A clinic in which things happen by chance."""

    def __init__(self, node, seed, move_wall):
        self.node, self.dice, self.move_wall = node, random.Random(seed), move_wall
        self.patients, self.visits, self.links, self.dead = [], [], [], set()

    async def save(self, **fields):
        alive = [e for e in self.patients if self.dead.isdisjoint(self.node.linking.person(e))]
        if alive:
            saved = await self.node.visits.save(self.dice.choice(alive), ClinicVisit(**fields))
            self.visits.append(saved.receipt.id)

    async def diagnose(self):
        certainty = self.dice.choice(("diagnosed",) * 3 + ("suspected", "ruled-out"))
        await self.save(
            diagnoses=ill(self.dice.choice([*ILLNESSES]), certainty=certainty),
            measurements=Measurements(pulse=self.dice.randint(60, 90)),
            next_visit=day(self.node, self.dice.randint(1, 40)),
        )

    async def take(self):
        name = self.dice.choice(("takes", "takes", "stopped"))
        with suppress(NotFound):  # she does not take what is to be stopped
            await self.save(complaints=("Cough",), **{name: (self.dice.choice([*MEDICINES]),)})

    async def withdraw(self):
        if self.visits:
            visit = self.visits.pop(self.dice.randrange(len(self.visits)))
            await self.node.visits.withdraw(visit, reason="wrong-patient")

    async def link(self):
        if self.links:
            await self.node.linking.unlink(self.links.pop(), reason="twins")
        else:
            link = await self.node.linking.link(*self.dice.sample(self.patients, 2), reason="same")
            self.links.append(link.id)

    async def wait(self):
        self.move_wall(self.dice.randint(1, 25) * DAY_MS)
        await self.node.clock.confirm(day(self.node))

    async def die(self):
        if not self.dead:
            self.dead.add(patient := self.dice.choice(self.patients))
            await self.node.patients.put_right(patient, died=str(day(self.node)))

    async def step(self):
        steps = {self.diagnose: 8, self.take: 5, self.withdraw: 2, self.link: 2, self.wait: 3}
        [step] = self.dice.choices([*steps, self.die], [*steps.values(), 1])
        await asyncio.sleep(2)
        await step()

    async def compare(self):
        """Returns how many hits there were."""
        node, hits = self.node, 0
        people = {tuple(sorted(node.linking.person(each))) for each in self.patients}
        charts = {each: await node.charts.show(each[0]) for each in people}
        asked = [(name, "problems", {"diagnosis": code}) for name, code in ILLNESSES.items()]
        asked += [(name, "problems", {"diagnosis": name}) for name in ILLNESSES]
        asked += [(name, "medicines", {"medicine": each}) for name, each in MEDICINES.items()]
        for name, listed, question in asked:
            truth = {
                who: {r for e in getattr(chart, listed).lines if name in e.text for r in e.records}
                for who, chart in charts.items()
                if not chart.died
            }
            found = await pages(node.charts.find, "patients", **question)
            told = [(each.person, {e.record for e in each.records}) for each in found]
            assert told == sorted(each for each in truth.items() if each[1]), question
            hits += len(told)
        timelines = {each: await node.patients.timeline(each) for each in self.patients}
        items = [e for some in timelines.values() for e in some if not e.retracted]
        await self.compare_due(items)
        for who in people:
            own = [e for e in items if e.patient in who and b"8867-4" in e.resource]
            last = max(own, key=lambda each: each.recorded_ms, default=None)
            assert (await node.charts.latest(who[0], "pulse")).record == (last and last.id)
        pulses = await pages(node.search.find_records, "records", code="8867-4")
        assert {e.record for e in pulses} == {e.id for e in items if b"8867-4" in e.resource}
        return hits

    async def compare_due(self, items):
        start, end = day(self.node, -20), day(self.node, 20)
        expected = {
            (each.typed.when[:10], each.id)
            for each in items
            if each.kind == "Appointment" and each.standing.state in ("current", "not-begun")
        }
        due = await pages(self.node.visits.due, "patients", start, end)
        assert [(str(each.day), each.record) for each in due] == sorted(
            each for each in expected if str(start) <= each[0] <= str(end)
        )
        overdue = {each.record for each in await pages(self.node.visits.due, "patients")}
        assert overdue == {record for when, record in expected if when <= str(day(self.node))}
        today = await self.node.visits.today()
        assert {each.record for each in today.missed} <= overdue


@pytest.mark.parametrize(
    "seed", [0, 1, *(pytest.param(each, marks=pytest.mark.slow) for each in range(2, 20))]
)
def test_the_answers_are_those_of_all_charts(seed):
    async def play(move_wall):
        async with local_network("clinic") as network:
            story, hits = Story(network.nodes[0], seed, move_wall), 0
            story.patients = [await person(story.node, name) for name in "ABCDE"]
            for _ in range(8):
                for _ in range(5):
                    await story.step()
                hits += await story.compare()
            assert hits

    skipping_time.run(play, 1)


@pytest.mark.lengthy
async def test_the_first_question_finds_everybody(node):
    patients = {await person(node, diagnoses=ill("TB", code="A15.0")) for _ in range(60)}
    found = await node.search.find_records(code="A15.0")
    assert {each.patient for each in found.records} == patients
    assert (found.is_complete, found.more, found.record_incomplete) == (True, False, False)
    assert (await node.charts.find(diagnosis="A15", limit=59)).more
    assert not (await node.charts.find(diagnosis="A15", limit=60)).more


async def test_a_name_includes_the_kinds_of_an_illness_and_a_code_only_what_is_below_it(node):
    names = "Diabetes", "Type 1 diabetes", "Gestational diabetes", "Falciparum malaria", "Odd legs"
    second, first, _, malaria, odd = [await person(node, diagnoses=ill(each)) for each in names]
    for asked, patients in (
        ("diabetes", {first, second}),
        ("糖尿病", {first, second}),
        ("type 2 diabetes", {second}),
        ("e11", {second}),
        ("E11.2", set()),
        (("E10", "B50.9"), {first, malaria}),
        ("Malaria", {malaria}),
        ("odd  LEGS", {odd}),
    ):
        assert await having(node, diagnosis=asked) == patients, asked
    found = await node.charts.find(diagnosis="diabetes")
    assert "Type 1 diabetes" in found.counts_as
    assert found.has_uncoded
    assert not (await node.charts.find(medicine="warfarin")).has_uncoded
    assert (await node.charts.find(diagnosis="Diabtes")).counts_as == ()


async def test_a_medicine_is_found_by_its_substance_however_it_was_given(node):
    told = await person(node, takes=("Paracetamol 500 mg",))
    ordered, mixed = await person(node), await person(node, takes=("Rifampicin + isoniazid",))
    issued = await node.prescriptions.issue(ordered, "Paracetamol 500 mg", "1", times=2, days=5)
    for name in ("paracetamol", "对乙酰氨基酚", "Paracetamol 125 mg"):
        assert await having(node, medicine=name) == {told, ordered}
    for name in ("isoniazid", "Isoniazid + rifampicin"):
        assert await having(node, medicine=name) == {mixed}
    uncoded = await person(node, takes=("Insulin NPH",))
    assert await having(node, medicine="insulin") == {uncoded}
    await node.prescriptions.cancel(issued.number, "wrong-medicine")
    assert await having(node, medicine="paracetamol") == {told}


async def test_records_have_their_standing_and_what_was_never_so_is_left_out(node):
    cold = ill("Common cold")
    past = await person(node, diagnoses=cold, at=day(node, -90))
    now = await person(node, diagnoses=cold, next_visit=day(node, 5))
    await person(node, diagnoses=ill("Common cold", certainty="ruled-out"))
    cleared = await person(node, diagnoses=ill("Common cold?"), at=day(node, -2))
    denial = ClinicVisit(diagnoses=ill("Common cold", certainty="ruled-out"))
    await node.visits.save(cleared, denial)
    found = (await node.search.find_records(code="J00")).records
    assert {e.patient: e.standing.state for e in found if e.type == "Condition"} == {
        past: "assumed-over",
        now: "current",
    }
    assert "Appointment" not in [each.type for each in found]
    assert await having(node, diagnosis="J00") == {now}


async def test_a_question_that_cannot_be_answered_is_refused(node):
    for asked in (
        {},
        {"diagnosis": " "},
        {"diagnosis": "I10", "medicine": "warfarin"},
        {"diagnosis": "I10", "cursor": "no cursor"},
        {"diagnosis": "I10", "limit": 0},
    ):
        with pytest.raises(Invalid):
            await node.charts.find(**asked)
    with pytest.raises(Invalid):
        await node.visits.due(day(node, 1), day(node))
    with pytest.raises(Invalid):
        await node.charts.latest(await person(node), " ")
    with pytest.raises(NotFound):
        await node.charts.latest(bytes(16), "weight")


async def test_who_is_due_has_a_name_and_is_so_many_days_late(node):
    late = await person(
        node, "Li", complaints=("Cough",), at=day(node, -9), next_visit=day(node, -2)
    )
    soon = await person(node, "Ma", complaints=("Cough",), next_visit=day(node, 3))
    due = (await node.visits.due(end=day(node, 3))).patients
    assert [(e.patient, e.name, e.late) for e in due] == [(late, "Li", 2), (soon, "Ma", 0)]
    assert [e.patient for e in (await node.visits.due(day(node, 3), day(node, 3))).patients] == [
        soon
    ]


async def test_the_latest_value_is_the_newest_that_was_measured(node):
    patient = await person(node, measurements=Measurements(weight=71.5, systolic=130, diastolic=85))
    earlier = ClinicVisit(
        at=day(node, -9),
        measurements=Measurements(weight=60),
        tests=(
            LabTest("Haemoglobin", Quantity(value=9.1, unit="g/dL")),
            LabTest("Malaria test", "negative"),
        ),
    )
    await node.visits.save(patient, earlier)
    await node.visits.save(patient, ClinicVisit(tests=(LabTest("Haemoglobin"),)))
    for kind in ("weight", "29463-7", "3141-9"):
        found = await node.charts.latest(patient, kind)
        assert (found.value, found.unit, found.day) == (Decimal("71.5"), "kg", str(day(node)))
    assert (await node.charts.latest(patient, "diastolic")).value == 85
    for kind in ("Haemoglobin", "718-7", "血红蛋白"):
        found = await node.charts.latest(patient, kind)
        assert (found.value, found.day) == (Decimal("9.1"), str(day(node, -9)))
    found = await node.charts.latest(patient, "malaria test")
    assert (found.state, found.value, found.text.lower()) == ("known", None, "negative")
    none = await node.charts.latest(patient, "pulse")
    assert (none.state, none.record, none.closed) == ("unknown", None, False)
    other = Observation(
        patient=patient,
        code="Lipase",
        effective=str(day(node)),
        value=Quantity(value=40, unit="U/L"),
        category="laboratory",
    )
    await node.patients.add(other)
    assert (await node.charts.latest(patient, "lipase")).value == 40


def test_each_measurement_of_a_visit_can_be_asked_for():
    assert {each.field: each.code for each in usual_clinic_values().measurements} == MEASUREMENTS


async def test_a_receptionist_learns_who_is_due_and_no_diagnosis(node):
    patient = await person(node, diagnoses=ill("Gout"), next_visit=day(node, 3))
    await node.service("staff").add("Li", words=WORDS, roles=["reception"])
    async with node.request(by=await node.sessions.sign_in(WORDS, "Li")):
        assert len((await node.visits.due(end=day(node, 7))).patients) == 1
        for ask in (
            lambda: node.charts.find(diagnosis="Gout"),
            lambda: node.charts.latest(patient, "weight"),
            lambda: node.search.find_records(code="M10"),
        ):
            with pytest.raises(Denied):
                await ask()


async def test_a_restricted_hit_changes_nothing_for_who_may_not_read_it():
    async with local_network("clinic", "hospital") as network:
        clinic, hospital = network.nodes
        await network.in_sight()
        patient = await person(clinic, diagnoses=ill("Gout"))
        await clinic.consent.grant(patient, hospital.key, categories=ORDINARY)

        async def answers():
            await passed_on(clinic, hospital)
            return [
                (found, found.record_incomplete)
                for found in (
                    await hospital.charts.find(diagnosis=("Gout", "HIV"), limit=1),
                    await hospital.search.find_records(code="B24"),
                )
            ]

        before = await answers()
        assert [each.patient for each in before[0][0].patients] == [patient]
        assert "no-access" in before[0][0].incomplete_because
        await clinic.visits.save(patient, ClinicVisit(diagnoses=ill("HIV")))
        assert await answers() == before
        own = await clinic.charts.find(diagnosis="HIV")
        assert own.patients[0].records[0].restricted
        assert "no-access" not in own.incomplete_because


async def test_an_application_for_other_staff_gets_no_restricted_hit(node):
    ordinary = await person(node, diagnoses=ill("Gout"))
    await person(node, diagnoses=ill("HIV"))
    index = await ChartIndex.opened(node)
    async with node.request():
        with changed_request(shown=Shown.ORDINARY):
            page = await index.page({"diagnosis #gout", "diagnosis #hiv"}, 1, "", by_person=True)
    assert ([each.patient for [each] in page.groups], page.cursor) == ([ordinary], "")


async def test_what_a_passphrase_opens_is_found_only_while_it_is_open(node):
    patient = await person(node)
    await node.consent.lock(patient, category=Category.MENTAL_HEALTH, words=WORDS)
    depression = VisitDiagnosis("Depression")
    await node.visits.save(patient, ClinicVisit(diagnoses=(depression, *ill("Gout"))))
    for name in ("Depression", "Gout"):
        [found] = (await node.charts.find(diagnosis=name)).patients
        assert len(found.records) == 1
    node.opener.forget_passphrases(node.sessions.person)
    found = await node.charts.find(diagnosis="Depression")
    assert (found.patients, found.incomplete_because) == ((), ("no-access",))
    assert await having(node, diagnosis="Gout") == {patient}


async def test_the_patient_can_see_that_a_question_showed_her_record():
    async with local_network("clinic", "hospital") as network:
        clinic, hospital = network.nodes
        await network.in_sight()
        shown, other = [await person(clinic, diagnoses=ill(each)) for each in ("Gout", "Asthma")]
        for each in (shown, other):
            await clinic.consent.grant(each, hospital.key, categories=ORDINARY)
        await passed_on(clinic, hospital)
        assert await having(hospital, diagnosis="Gout") == {shown}
        await passed_on(hospital, clinic)
        for patient, purposes in ((shown, {"TREAT", "HSYSADMIN"}), (other, {"HSYSADMIN"})):
            events = await clinic.audit.all_of(patient)
            assert {each.purpose for each in events if each.author == hospital.key} == purposes


async def test_who_is_pregnant_is_what_the_charts_say(opened_at):
    node, women = await opened_at("Desk", "clinic", "shan/mu"), {}
    period = day(node, -30 * 7)
    for name, fields in {
        "Devi": {"pregnancy_status": True},
        "Rai": {"diagnoses": (VisitDiagnosis("Antenatal care", "Z34.0"),)},
        "Lama": {"diagnoses": (VisitDiagnosis("Pre-eclampsia", "O14.9"),)},
        "Gurung": {"pregnancy_status": True},
    }.items():
        women[name], _ = await node.patients.register(family=name, gender="female")
        visit = ClinicVisit(last_period=period, at=day(node, -1), **fields)
        await node.visits.save(women[name], visit)
    await node.visits.save(women["Gurung"], ClinicVisit(diagnoses=ill("Miscarriage")))
    unsure, _ = await node.patients.register(family="Sato", gender="female")
    await node.visits.save(unsure, ClinicVisit(diagnoses=ill("Suspected pregnancy")))

    async def found(text="pregnancy"):
        patients = (await node.charts.find(diagnosis=text)).patients
        return {e.name: (e.weeks, e.due, e.records[0].standing.is_sure) for e in patients}

    sure = dict.fromkeys(("Devi", "Rai", "Lama"), (30, str(period + timedelta(280)), True))
    assert await found() == await found("怀孕") == sure | {"Sato": (None, "", False)}
    assert await found("O14") == {"Lama": (None, "", True)}


def test_a_pregnancy_leaves_the_answer_when_its_time_has_passed():
    async def story(move_wall):
        async with local_network("clinic") as network:
            [node] = network.nodes
            patient, _ = await node.patients.register(family="Devi", gender="female")
            visit = ClinicVisit(last_period=day(node, -43 * 7), pregnancy_status=True)
            await node.visits.save(patient, visit, happened=True)
            for weeks, wait in (([43], 7), ([44], 42), ([], 0)):
                found = await node.charts.find(diagnosis="pregnancy")
                assert [each.weeks for each in found.patients] == weeks
                move_wall(wait * DAY_MS)
                await node.clock.confirm(day(node))

    skipping_time.run(story, 1)


async def test_an_impossible_value_is_not_sure(opened_at):
    node = await opened_at("Desk", "clinic", "shan/mu")
    patient = await person(node)
    visit = ClinicVisit(measurements=Measurements(temperature=101, pulse=80))
    await node.visits.save(patient, visit, happened=True)
    items = [e for e in await node.patients.timeline(patient) if e.kind == "Observation"]
    assert {b"8310-5" in e.resource: e.standing.is_sure for e in items} == {
        True: False,
        False: True,
    }
