"""A member that reads no record cannot tell which visits ordered a prescription."""

import pytest

from p2pmed.aio.clock import SystemClock
from p2pmed.medical import ClinicVisit, Measurements, MedicationOrder, replace
from p2pmed.wire import codec

GIVEN, *ORDERS = (
    MedicationOrder(medicine=name, dose=1, times=times, days=days, at_pharmacy=days > 5)
    for name, times, days in (
        ("Zinc 20 mg tablet", 1, 5),
        ("Amlodipine 5 mg tablet", 1, 30),
        ("Metformin 500 mg tablet", 2, 28),
        ("Omeprazole 20 mg capsule", 1, 30),
    )
)
VISIT = ClinicVisit(
    diagnoses=("Hypertension",),
    measurements=Measurements(pulse=70, weight=65, temperature=37),
)


@pytest.fixture
async def clinic(opened_at, meet):
    desk, doctor = [await opened_at(name, "clinic", "shan/mu") for name in ("Desk", "Doctor")]
    await meet(desk, doctor)
    await desk.consent.renew()
    await desk.medicines.adopt()
    await desk.stock.receive(GIVEN.medicine, "500", lot="A1")
    return desk, doctor


async def patient_of(node, name):
    return (await node.registration.receive(family=name, age="60", gender="male")).patient


async def public(node, work):
    """The result of ``work``, and the type and size of each entry that it wrote."""
    logs, own = node.desk.logs, node.desk.own_log
    start, result = logs.next_seq(own), await work
    entries = (logs.entry(own, at) for at in range(start, logs.next_seq(own)))
    sizes = ((each.kind, len(codec.encode(node.body(each)))) for each in entries)
    # A record is compressed with its random ids, so two equal visits differ in its size too.
    return result, [(kind, 0 if kind.startswith("record.") else size) for kind, size in sizes]


@pytest.mark.parametrize("given", [(), (GIVEN,)], ids=["nothing given", "one given"])
async def test_a_visit_is_saved_corrected_and_moved_alike_with_any_orders(clinic, given):
    node, seen = clinic[0], []
    for count, names in ((0, ("Khin", "Eva")), (1, ("Okafor", "Li")), (3, ("Ravi", "Smith"))):
        wrong, right = [await patient_of(node, each) for each in names]
        visit = replace(VISIT, orders=(*given, *ORDERS[:count]))
        done, saved = await public(node, node.visits.save(wrong, visit))
        visit = (await node.visits.read(done.receipt.id)).visit
        orders = tuple(replace(e, days=14) if e.days == 30 else e for e in visit.orders)
        correction = node.visits.amend(done.receipt.id, replace(visit, note="Rest", orders=orders))
        done, corrected = await public(node, correction)
        _, moved = await public(node, node.visits.move(done.receipt.id, right))
        assert len(await node.visits.to_sign(right)) == count
        seen.append((saved, corrected, moved))
    assert seen == [seen[0]] * 3


@pytest.mark.lengthy
async def test_refills_and_a_changed_dose_fit_the_empty_notes_size(clinic, meet, monkeypatch):
    (desk, doctor), real, days, sizes = clinic, SystemClock.wall_ms, 0, []
    monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: real(clock) + days * 86_400_000)
    patient, first = await patient_of(desk, "Khin"), ORDERS[0]
    refills = [replace(each, is_repeat=True) for each in ORDERS[:2]]
    changed = replace(first, dose=2, replaces=first.medicine)
    for orders in ([], ORDERS[:2], refills, refills, [changed]):
        _, saved = await public(desk, desk.visits.save(patient, replace(VISIT, orders=(*orders,))))
        sizes.append([size for kind, size in saved if kind == "facility.note"])
        await meet(desk, doctor)
        waiting = await doctor.visits.to_sign(patient)
        assert [each.order.medicine for each in waiting] == [each.medicine for each in orders]
        for each in waiting:
            await doctor.visits.sign(each, because="Known")
        await meet(desk, doctor)
        assert await desk.visits.to_sign(patient) == []
        days += 2
    assert sizes[0][0] > 300
    assert sizes == [sizes[0]] * 5
