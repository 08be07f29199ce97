"""Reading one visit decrypts no other, and gives what the whole record says of it."""

import json
from datetime import timedelta

import pytest

from p2pmed.errors import NotFound
from p2pmed.medical import ClinicVisit, Measurements, MedicationOrder
from p2pmed.medical.care.visits.day_lists.agenda import DAYS
from p2pmed.medical.care.visits.own_records import open_visit
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.values import replace

ZINC = MedicationOrder(medicine="Zinc 20 mg tablet", dose=1, times=1, days=3)


@pytest.fixture
async def seen(opened_at):
    """A node, a patient, and her four visits."""
    node, visits = await opened_at("Mu", ("clinic", "authority")), []
    patient = (await node.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    for ago in (30, 20, 10, 0):
        day, pulse = clinic_today(node) - timedelta(ago), Measurements(pulse=70 + ago)
        visit = ClinicVisit(
            at=day, measurements=pulse, orders=(ZINC,), next_visit=day + timedelta(5)
        )
        visits.append((await node.visits.save(patient, visit)).receipt.id)
    return node, patient, visits


async def assert_read_as_in_the_whole(node, patient, visits):
    for _ in ("before the view has the newest entries", "and afterwards"):
        for each in visits:
            whole = node.visits._stored(await node.charts._open(patient), each)
            assert await node.visits.read(each) == whole
        await node.views.refresh(DAYS)


async def test_a_visit_reads_the_same_after_each_change(seen):
    node, patient, visits = seen
    await assert_read_as_in_the_whole(*seen)
    changed = replace((await node.visits.read(visits[1])).visit, complaints=("Cough",), orders=())
    visits.append((await node.visits.amend(visits[1], changed)).receipt.id)
    await assert_read_as_in_the_whole(*seen)
    later = await node.visits.save(patient, ClinicVisit(note="Better"), follows=visits[3])
    visits.append(later.receipt.id)
    await node.visits.withdraw(gone := visits.pop(0), reason="never-happened")
    await assert_read_as_in_the_whole(*seen)
    with pytest.raises(NotFound):
        await node.visits.read(gone)


async def test_other_visits_are_opened_only_for_a_plan_that_names_none(seen):
    node, patient, visits = seen

    async def count(*kinds):
        await node.views.refresh(DAYS)
        opened = [each.kind for each in (await open_visit(node, DAYS, patient, visits[1])).items]
        return [*map(opened.count, kinds)]

    assert await count("Encounter", "Observation", "MedicationDispense") == [1, 1, 1]
    who = {"actor": {"reference": f"Patient/{patient.hex()}"}, "status": "accepted"}
    plan = {"resourceType": "Appointment", "status": "proposed", "participant": [who]}
    await node.patients.add(json.dumps(plan).encode(), patient=patient)
    assert await count("Encounter", "Observation") == [4, 1]
