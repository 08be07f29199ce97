"""A result belongs to its order; one call records an allergy; registering names look-alikes."""

from datetime import UTC, datetime, timedelta

import pytest

from p2pmed.errors import Conflict, Denied, Invalid
from p2pmed.functions.roles import StaffRole
from p2pmed.medical import ClinicVisit, Coding, LabTest, Observation, Quantity
from p2pmed.medical.care.visits.pending_tests import pending_tests
from p2pmed.medical.record.access.first_start import FIRST_START
from p2pmed.testing import local_clinic, local_network

WORDS = "six plain words open this home"


async def signed_in(node, name, role):
    await node.service("staff").add(name, words=WORDS + name, roles=[role])
    return await node.sessions.sign_in(WORDS + name, name)


async def adult(node, name):
    return (await node.patients.register(family=name, birth_date="1975-03-04"))[0]


def result(patient, code="2823-3", name="Potassium", days_ago=0):
    return Observation(
        patient=patient,
        category="laboratory",
        code=Coding(code, "http://loinc.org", name),
        value=Quantity(value=4.1, unit="mmol/L"),
        effective=(datetime.now(UTC) - timedelta(days_ago)).isoformat(timespec="seconds"),
    )


@pytest.mark.lengthy
async def test_a_result_is_new_to_whoever_ordered_it_by_every_call():
    async with local_clinic() as laptops:
        east, west = laptops.east, laptops.west
        doctor = await signed_in(east, "Ma", "prescriber")
        colleague = await signed_in(west, "Lin", "prescriber")
        names = "added", "completed", "amended", "visited", "own", "history", "other"
        patients, visits = {name: await adult(east, name) for name in names}, {}
        async with east.request(by=doctor):
            for name, patient in patients.items():
                visit = ClinicVisit(tests=(LabTest("Potassium"),))
                visits[name] = (await east.visits.save(patient, visit)).receipt.id
            await east.patients.add(result(patients["own"]))
        await laptops.settle()
        async with west.request(by=colleague):
            await west.patients.add(result(patients["added"]))
            await west.visits.add_result(visits["completed"], "4.1 mmol/L")
            [order] = pending_tests(await west.charts._open(patients["amended"]))
            await west.patients.amend(order, result(patients["amended"]), reason="added-to")
            done = ClinicVisit(tests=(LabTest("potassium", "4.1 mmol/L"),))
            await west.visits.save(patients["visited"], done)
            await west.patients.add(result(patients["history"], days_ago=30))
            await west.patients.add(result(patients["other"], "2951-2", "Sodium"))
        await laptops.settle()

        async def new():
            listed = {each.patient: each for each in (await east.visits.today()).results}
            return {name: listed[each] for name, each in patients.items() if each in listed}

        async with east.request(by=doctor):
            found = await new()
            assert list(found) == ["added", "completed", "amended", "visited"]
            waiting = [n for n, e in patients.items() if pending_tests(await east.charts._open(e))]
            assert waiting == ["history", "other"]
            for name in ("added", "completed"):
                await east.visits.seen(found[name].record)
            assert list(await new()) == ["amended", "visited"]
            # As if they had been stored before the update.
            FIRST_START.put(east.desk.disk, b"", east.desk.now_ms().to_bytes(8))
            assert await new() == {}


async def test_one_call_completes_one_pending_test():
    async with local_network("clinic") as network:
        [node] = network.nodes
        patient = await adult(node, "Rai")
        visit = ClinicVisit(tests=(LabTest("Potassium"), LabTest("Urine ketones")))
        record = (await node.visits.save(patient, visit)).receipt.id
        with pytest.raises(Invalid, match="several tests"):
            await node.visits.add_result(record, "4.1 mmol/L")
        with pytest.raises(Invalid, match="no result was entered"):
            await node.visits.add_result(record, " ", test="Potassium")
        await node.visits.add_result(record, "4.1 mmol/L", test="potassium")
        [order] = pending_tests(await node.charts._open(patient))
        await node.visits.add_result(order, "negative")
        tests = (await node.visits.read(record)).visit.tests
        assert {e.text for e in tests} == {"Potassium: 4.1 mmol/L", "Urine ketones: negative"}
        for again in order, record:
            with pytest.raises(Conflict, match="already has a result"):
                await node.visits.add_result(again, "positive")


async def test_a_nurse_records_an_allergy_and_a_receptionist_does_not():
    async with local_network("clinic") as network:
        [node] = network.nodes
        patient = await adult(node, "Rai")
        nurse = await signed_in(node, "Nu", "nurse")
        receptionist = await signed_in(node, "Re", StaffRole.RECEPTION)
        with pytest.raises(Denied):
            async with node.request(by=receptionist):
                await node.medicines.add_allergy(patient, "Penicillin")
        async with node.request(by=nurse):
            assert await node.medicines.add_allergy(patient, "Penicillin", reaction="rash")
            assert await node.medicines.add_allergy(patient, "penicillin") is None
            assert await node.medicines.add_allergy(patient, "Jackfruit seeds", severe=True)
        barred = (await node.charts.read(patient)).must_not_have.items
        assert {e.resource["code"]["text"] for e in barred} == {"Penicillin", "Jackfruit seeds"}


async def test_registering_names_who_looks_alike_and_refuses_nobody():
    async with local_network("clinic") as network:
        [node] = network.nodes
        who = {"family": "Wang", "given": "Mei", "birth_date": "1985-03-12"}
        first, _ = registered = await node.patients.register(**who)
        assert registered.alike == ()
        second, receipt = registered = await node.patients.register(**who)
        assert [each.patient for each in registered.alike] == [first]
        assert second != first
        assert receipt.verdict.applied
        assert (await node.patients.register(**who, another_person=True)).alike == ()
        assert (await node.patients.register(family="Okoro", birth_date="1950-01-01")).alike == ()


async def test_an_allergy_after_the_mornings_none_is_no_conflict():
    async with local_network("clinic") as network:
        [node] = network.nodes
        patient = await adult(node, "Wang")
        for step, state in (("none", "none"), ("allergy", "known"), ("none", "conflict")):
            await node.medicines.add_allergy(patient, "Penicillin" if step == "allergy" else "none")
            assert (await node.charts.show(patient)).must_not_have.state == state
