"""What patients got without lowering the stock is one fact for shelf, report and order."""

import json
from datetime import date

import pytest

from p2pmed.functions.answers import plain
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical import Demographics, MedicationOrder, PatientName
from p2pmed.medical.supply.drugs.shelf_formatters import order_list
from p2pmed.medical.supply.stockbook.flows import Change, recent_need

ZINC = "Zinc 20 mg tablet"


@pytest.fixture
async def mu(opened_at):
    """A clinic that has used zinc for more than three months."""
    node = await opened_at("Mu")
    await node.medicines.adopt()
    today = node.desk.days.this_day()
    await node.stock.receive(ZINC, "500", day=today - 120)
    await node.stock.move(ZINC, "90", "ward 1", day=today - 110)
    return node


async def person(node):
    patient, names = node.patients.new_pseudonym(), (PatientName(text="Mo"),)
    await node.patients.register(
        Demographics(patient=patient, names=names, birth_date="1970-01-01", gender="male")
    )
    return patient


async def figures(node):
    """The order is asked first: it must not depend on somebody's having opened the report."""
    [line] = (each for each in node.drugs.order().products if each.name == ZINC)
    report = await node.reports.show(f"{date.today():%Y%m}")
    named = [(each.name, each.times) for each in report.not_deducted]
    return line.monthly is None, line.not_deducted, report.stock[0].monthly is None, named


KNOWN, UNKNOWN = (False, False, False, []), (True, True, True, [(ZINC, 1)])


async def test_a_hand_out_without_an_amount_makes_the_need_unknown_until_it_is_undone(mu):
    assert await figures(mu) == KNOWN
    given = await mu.medicines.give(await person(mu), ZINC, happened=True)
    assert await figures(mu) == UNKNOWN
    assert "not deducted from the stock" in order_list(plain(mu.drugs.order()))[-1]
    await mu.medicines.undo(given.receipt.id)
    assert await figures(mu) == KNOWN


async def test_so_does_one_in_a_visit(mu):
    await mu.visits.record(await person(mu), orders=[MedicationOrder(medicine=ZINC)], happened=True)
    assert await figures(mu) == UNKNOWN


async def test_so_does_a_record_from_elsewhere_once_the_book_is_written(mu):
    patient = await person(mu)
    dispense = {"resourceType": "MedicationDispense", "status": "completed"}
    dispense |= {"medicationCodeableConcept": {"text": ZINC}, "whenHandedOver": str(date.today())}
    dispense |= {"subject": {"reference": f"Patient/{patient.hex()}"}}
    await mu.patients.add(json.dumps(dispense).encode(), patient=patient)
    await mu.medicines.book()
    assert await figures(mu) == UNKNOWN


async def test_a_supply_on_a_prescription_is_named_until_it_is_undone(mu):
    patient, name = await person(mu), "Enalapril 5 mg tablet"
    issued = await mu.prescriptions.issue(patient, name, "1", days=10, pharmacy="shan/mu")
    await mu.prescriptions.give(issued.number, short=True)
    assert await figures(mu) == (*KNOWN[:3], [(name, 1)])
    assert order_list(plain(mu.drugs.order()))[-1].endswith(name)  # although none ever came
    await mu.stock.receive(name, "10")
    [line] = (each for each in mu.drugs.order().products if each.name == name)
    assert line.not_deducted
    await mu.prescriptions.undo(issued.number)
    assert not any(each.not_deducted for each in mu.drugs.order().products)


@pytest.mark.parametrize(("month", "monthly"), [(None, 40), (1, 60), (2, 90), (3, None), (4, None)])
def test_the_need_is_judged_by_the_full_months_after_the_last_such_hand_out(month, monthly):
    def day(month, of_month=1):
        return (date(2027, month, of_month) - DAY_ZERO).days

    changes = [
        Change(day=day(1), quantity=500, measure="received"),
        Change(day=day(2, 9), quantity=-25, measure="used"),
        Change(day=day(3, 9), quantity=-93, measure="used"),
    ]
    use, _ = recent_need(changes, day(1), day(4) - 1, month and day(month, 20))
    assert (use and round(use, -1)) == monthly
