"""Each dose and each vial's rest leaves the shelf once, on however many laptops a session ends."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from one_clinic import Laptops

from p2pmed.medical.care.vaccines import dose_stock, service, vial_service
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.record.access.colleague_notes import DISPENSING_BYTES_MIN
from p2pmed.medical.record.facility_notes import FACILITY_NOTE_TYPE
from p2pmed.medical.record.typed.resources import Immunization
from p2pmed.medical.supply.stockbook import shelves, stock_history
from p2pmed.values import replace


@pytest.fixture
async def clinic(opened_at, meet):
    """Two laptops with 50 doses each of BCG, which is thrown away, penta, which keeps, and HPV."""
    laptops = Laptops("one place", opened_at, meet, None, None, None)
    desk, doctor = [await laptops.open(name) for name in "AB"]
    county = await opened_at("county", "county", "shan")
    await county.vaccines.publish(since=0)
    await laptops.admit(desk, doctor, county)
    for code, size in (("bcg", 10), ("penta", 10), ("hpv", 1)):
        await desk.stock.item(code, code, unit="dose", packs=(f"vial={size}",))
        await desk.stock.receive(code, "50", lot="L1", day=desk.desk.days.this_day() - 9)
    return SimpleNamespace(desk=desk, doctor=doctor, sync=lambda: meet(desk, doctor))


async def child_of(node):
    return (await node.patients.receive(family="Su", age="1", another_person=True)).patient


async def give(node, *codes, **how):
    child = await child_of(node)
    given = [await node.vaccines.give(child, code, happened=True, **how) for code in codes]
    return given[0].receipt.id


def lying(node):
    found = node.stock.show().lying
    return {f"{e.code} {e.at}".removesuffix(" store"): e.quantity for e in found if e.quantity}


def booked(node):
    found = shelves(node.state(), "shan/mu")
    return {f"{e.item} team {e.end.name}".removesuffix(" team "): e.quantity for e in found}


async def day_of(node):
    return {
        e.name: (e.given, e.wasted, e.left, e.missing) for e in (await node.vaccines.day()).sums
    }


@pytest.mark.lengthy
@pytest.mark.parametrize("team", ["", "A"])
async def test_a_session_that_ends_on_two_laptops_counts_once(clinic, team):
    desk, doctor = both = clinic.desk, clinic.doctor
    for code in ("bcg", "penta"):
        if team:
            await desk.stock.move(code, "3 vials", "team A")
        await desk.vaccines.open_vial(code, team=team)
    await give(desk, "bcg", "penta")
    await clinic.sync()
    for node in both:
        await give(node, "bcg", "penta")
        await give(node, "hpv", lot="L1")
        await node.vaccines.evening(team=team)
    right = {"bcg": 40, "penta": 47, "hpv": 48}
    day = {"bcg": (3, 7, 0, 0), "penta": (3, 0, 7, 0), "hpv": (2, 0, 0, 0)}
    for _ in range(2):
        await clinic.sync()
        assert [lying(each) for each in both] == [right, right]
        assert await day_of(doctor) == day
        await doctor.vaccines.evening(team=team)
    report = await desk.reports.show(period=f"{clinic_today(desk):%Y%m}")
    used = {e.name.split()[0]: (e.used, e.discarded, e.closing) for e in report.stock}
    assert used == {"bcg": (3, 7, 40), "penta": (3, 0, 47), "hpv": (2, 0, 48)}
    for _ in range(2):  # both correct the book at night, and then see that the other did so too
        for node in both:
            await node.medicines.book()
        await clinic.sync()
        assert lying(desk) == right
    assert booked(desk) == right
    assert await day_of(desk) == day
    assert not any(row.patient for _, row in stock_history(desk.state(), "shan/mu"))


async def test_doses_leave_the_shelf_at_once_and_the_book_later(clinic):
    desk, doctor, yesterday = clinic.desk, clinic.doctor, clinic.desk.desk.days.this_day() - 1
    await clinic.sync()
    await give(doctor, "hpv", lot="l1", on=yesterday)
    await give(doctor, "hpv")
    await give(doctor, "hpv", on=yesterday)
    await give(doctor, "hpv", lot="another")
    await give(doctor, "hpv", lot="L1", on=yesterday - 20)  # before the lot came
    await doctor.vaccines.elsewhere(await child_of(doctor), "hpv", yesterday + 1, lot="L1")
    await clinic.sync()
    assert (lying(desk)["hpv"], booked(desk)["hpv"]) == (48, 50)
    for node in (desk, doctor):
        await node.vaccines.evening()
    await clinic.sync()
    assert (lying(desk)["hpv"], booked(desk)["hpv"]) == (48, 48)


async def test_a_dose_is_written_as_a_medicine_is(clinic):
    """Its note comes first, and its record is long enough to be any dispensing."""
    desk = clinic.desk
    dose = desk.find(await give(desk, "penta"))
    last = [
        *desk.desk.logs.of_kinds(
            dose.log_key, dose.seq - 1, dose.seq + 9, (FACILITY_NOTE_TYPE, dose.kind)
        )
    ]
    assert [each.kind for each in last] == [FACILITY_NOTE_TYPE, dose.kind]
    assert len(desk.body(dose).sealed.data) >= DISPENSING_BYTES_MIN


async def test_a_count_has_the_doses_and_the_rest_before_it(clinic):
    desk, doctor = clinic.desk, clinic.doctor
    await desk.vaccines.open_vial("bcg")
    await clinic.sync()
    dose = await give(doctor, "hpv", "bcg")
    await desk.vaccines.evening()
    await desk.stock.count("hpv", "49")
    await desk.stock.count("bcg", "40")
    await doctor.vaccines.evening()
    await clinic.sync()
    await doctor.vaccines.correct(dose, lot="L1")
    for node in (doctor, desk, doctor):
        assert lying(node) == {"bcg": 40, "penta": 50, "hpv": 49}
        await node.medicines.book()
        await clinic.sync()
    assert booked(desk) == lying(desk)


async def test_the_stock_follows_a_dose_that_is_put_right(clinic):
    desk = clinic.desk
    await desk.stock.receive("hpv", "5", lot="L2")
    vial = await desk.vaccines.open_vial("bcg")
    doses = [await give(desk, "bcg"), await give(desk, "hpv", lot="L1")]
    await desk.vaccines.close_vial(vial.vial, given=3)
    await desk.vaccines.undo(doses[0])
    await desk.vaccines.correct(doses[1], lot="L2")
    assert {e.lot: e.quantity for e in desk.stock.show(item="hpv").lying} == {"L1": 50, "L2": 4}
    assert (lying(desk)["bcg"], (await day_of(desk))["bcg"]) == (40, (2, 8, 0, 0))


async def test_a_programs_plain_records_count_when_the_session_ends(clinic):
    desk, doctor = clinic.desk, clinic.doctor
    await desk.patients.retract(await give(desk, "penta", lot="L1"), reason="typing-error")
    coding, day = desk.vaccines.product("hpv").coding, clinic_today(desk).isoformat()
    made = Immunization(patient=await child_of(desk), vaccine=coding, occurred=day, lot="L1")
    await desk.patients.add(made)
    dose = await give(desk, "hpv", lot="L1")
    made = replace(made, patient=desk.find(dose).envelope.subject, site="left-arm")
    await desk.patients.amend(dose, made, reason="typing-error")
    await clinic.sync()
    for node in (desk, doctor):
        await node.vaccines.evening()
    await clinic.sync()
    assert lying(desk) == lying(doctor) == {"bcg": 50, "penta": 50, "hpv": 48}


async def test_doses_that_older_rules_have_booked_stay_booked_once(clinic, monkeypatch):
    desk = clinic.desk
    with monkeypatch.context() as older:
        for module in (dose_stock, service, vial_service):
            older.setattr(module, "deducts_each_dose", lambda _: False)
        await desk.vaccines.open_vial("penta")
        doses = [await give(desk, "penta"), await give(desk, "hpv", lot="L1")]
        await desk.vaccines.evening()
        await give(desk, "penta")
    await desk.vaccines.evening()
    assert lying(desk) == {"bcg": 50, "penta": 48, "hpv": 49}
    for dose in doses:
        await desk.vaccines.undo(dose)
    await desk.vaccines.evening()
    assert lying(desk) == {"bcg": 50, "penta": 49, "hpv": 50}


async def test_a_session_that_ends_before_a_colleagues_note_is_read_leaves_her_dose_alone(clinic):
    desk, doctor = clinic.desk, clinic.doctor
    await clinic.sync()
    await give(doctor, "hpv", lot="L1")
    await clinic.sync()
    await desk.vaccines.evening()
    for _ in range(2):
        assert (lying(desk)["hpv"], lying(doctor)["hpv"]) == (49, 49)
        await doctor.medicines.book()
        await clinic.sync()
    assert booked(desk)["hpv"] == 49
