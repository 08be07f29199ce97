"""A shelf has one amount, with the dispensings and returns that its book lacks yet."""

from __future__ import annotations

from datetime import timedelta

import pytest

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical import ClinicVisit, MedicationOrder, replace
from p2pmed.medical.record.access.guard import guarding
from p2pmed.medical.supply.medicines.earlier.old_items import is_counted_in
from p2pmed.medical.supply.stockbook import (
    MovementEnd,
    MovementEndKind,
    StockItem,
    Unit,
    balance,
    own_place,
)
from p2pmed.medical.supply.stockbook.current_shelf import BACK, Return
from p2pmed.medical.supply.stockbook.table import stock_table

NAME, CODE = "Zinc 20 mg tablet", "zinc-20-mg-tablet"


def amounts(node):
    """What the list, the medicine's search and the order say."""
    [line] = stock_table(node, "en")
    [found] = node.medicines.find(NAME).medicines
    return {sum(e.quantity for e in node.stock.show().lying), found.stock or 0, line.figures.stock}


def booked(node):
    return balance(
        node.state(), MovementEnd(place=own_place(node.desk), kind=MovementEndKind.STORE), CODE
    )


@pytest.mark.parametrize("received", [100, 18], ids=["some-left", "ran-out"])
@pytest.mark.parametrize("days_ago", [1, 200])
async def test_a_booked_medicine_comes_back_at_once(opened_at, received, days_ago):
    """The request writes no public entry beside the patient's, so the guard lets it pass."""
    node = await opened_at("Mu")
    await node.medicines.adopt()
    day = DAY_ZERO + timedelta(node.desk.days.this_day() - days_ago)
    await node.stock.receive(NAME, str(received), lot="A", day=day)
    patient = (await node.patients.receive(family="Li", age="40")).patient

    def visit(days):
        order = MedicationOrder(medicine=NAME, dose=1, times=1, days=days)
        return ClinicVisit(complaints=("Cough",), orders=(order,), at=day)

    saved = await node.visits.save(patient, visit(18))
    await node.medicines.book_earlier_days()
    with guarding():
        saved = await node.visits.amend(saved.receipt.id, visit(12))
    assert (amounts(node), booked(node)) == ({received - 12}, received - 18)
    await node.medicines.book_earlier_days()
    assert (amounts(node), booked(node)) == ({received - 12}, received - 12)
    with guarding():
        await node.visits.withdraw(saved.receipt.id, reason="typing-error")
    assert amounts(node) == {received}
    assert (await node.stock.count(NAME, str(received - 1))).difference == -1
    await node.medicines.book_earlier_days()
    assert (amounts(node), booked(node)) == ({received - 1}, received - 1)


async def test_a_lot_is_to_be_counted_only_while_it_has_less_than_nothing(opened_at):
    node = await opened_at("Mu")
    await node.medicines.adopt()
    await node.stock.receive(NAME, "5", lot="A")
    patient = (await node.patients.receive(family="Li", age="40")).patient
    given = await node.medicines.give(patient, NAME, "1", times=1, days=8)
    await node.medicines.book()
    assert [(e.quantity, e.to_count) for e in node.stock.show().lying] == [(-3, "negative")]
    await node.medicines.undo(given.receipt.id)
    assert [(e.quantity, e.to_count) for e in node.stock.show().lying] == [(5, "")]


@pytest.mark.parametrize("days_ago", [0, 1])
async def test_a_count_on_the_other_computer_has_a_return_already(opened_at, meet, days_ago):
    one, other = [await opened_at(name, "clinic", "shan/mu") for name in ("one", "other")]
    await meet(one, other)
    await one.facility.admit(other.key)
    await meet(one, other)
    await one.medicines.adopt()
    day = DAY_ZERO + timedelta(one.desk.days.this_day() - days_ago)
    await one.stock.receive(NAME, "100", lot="A", day=day)
    patient = (await one.patients.receive(family="Li", age="40")).patient
    await one.patients._grant(patient, other.consent.own_key())
    order = MedicationOrder(medicine=NAME, dose=1, times=1, days=18)
    visit = ClinicVisit(complaints=("Cough",), orders=(order,), at=day)
    saved = await one.visits.save(patient, visit)
    await one.medicines.book_earlier_days()
    await meet(one, other)
    await other.visits.amend(saved.receipt.id, replace(visit, orders=(replace(order, days=12),)))
    await meet(one, other)
    await one.stock.count(NAME, "88")
    await meet(one, other)
    assert amounts(one) == amounts(other) == {88}
    await other.medicines.book()
    await other.medicines.book_earlier_days()
    await meet(one, other)
    assert (booked(one), amounts(other)) == (88, {88})


async def test_a_return_of_an_earlier_release_counts_once_it_is_booked(opened_at):
    node = await opened_at("Mu")
    await node.medicines.adopt()
    await node.stock.receive(NAME, "100", lot="A")
    patient = (await node.patients.receive(family="Li", age="40")).patient
    given = await node.medicines.give(patient, NAME, "1", times=1, days=8)
    await node.medicines.book()
    await node.medicines.undo(given.receipt.id)
    [(number, raw)] = BACK.rows(node.desk.disk)
    BACK.put(node.desk.disk, number, raw[:4])
    assert amounts(node) == {92}
    await node.medicines.book_earlier_days()
    assert amounts(node) == {100}


def test_a_return_of_an_earlier_release_has_its_day_alone():
    assert Return.decoded((20_000).to_bytes(4, "big")) == Return(20_000, ())


@pytest.mark.parametrize(
    ("unit", "single", "other"),
    [
        (
            "tablet",
            "cap cp tbl nos item Stück 颗 EA",
            "box 盒 strip bottle packet pack carton ml g",
        ),
        ("sachet", "packet pack Beutel 包", "box boxes carton g"),
        ("ampoule", "inj injection bottle flacon", "box caja ml"),
        ("ml", "ml mL mls millilitre 毫升", "bottle piece Flasche"),
    ],
)
def test_a_clinics_own_word_for_one_unit_is_believed(unit, single, other):
    def counts(word):
        units = (Unit(one=word, many=word, size=1),)
        return is_counted_in(StockItem(item="x", name="x", units=units, gtins=()), unit)

    assert [*filter(counts, f"{single} {other}".split())] == single.split()
