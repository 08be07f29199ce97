"""Usual notations give a schedule. Other words keep the numbers beside them, and give none."""

import pytest

from p2pmed.medical import ClinicVisit, MedicationOrder
from p2pmed.medical.care.visits.orders.medicine_fields import fields_of, orders_in
from p2pmed.medical.care.visits.orders.repeat_orders import repeated
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.entry import order_of_row
from p2pmed.medical.supply.medicines.names import medicine_name, substances_named_in
from p2pmed.medical.supply.medicines.order_reader import read_medicine_order

TABLET = "Paracetamol 500 mg tablet"
IN_14_DAYS = {
    2: ("once a week", "每周一次", "1/week"),
    7: ("alternate days", "隔日一次", "every 2 days", "every second day"),
    14: ("0-0-1", "at night", "每晚一次", "nocte", "od after breakfast", "once", "qhs"),
    28: ("1-0-1", "1+0+1", "每日两次", "早晚各一次", "2/day", "B.D. pc", "deux fois par jour"),
    42: ("1 - 1 - 1", "一天三次", "8 hourly", "cada 8 horas", "thrice daily", "每8小时一次"),
    56: ("1-1-1-1", "q6h prn", "4次/日"),
}
UNREAD = ("twice a week", "每周两次", "2-3 times a day", "q5h", "monthly", "daily every other week")
UNREAD += ("0-0-0", "1/0-0-1", "Monday and Friday", "每周二", "1-1-1", "2-0-1", "before dialysis")


def read(medicine=TABLET, **fields):
    return read_medicine_order(MedicationOrder(medicine=medicine, **fields), lambda *_: None).order


@pytest.mark.parametrize(("amount", "words"), [(n, e) for n in IN_14_DAYS for e in IN_14_DAYS[n]])
def test_a_notation_counts_only_if_no_further_word_follows(amount, words):
    for times in (0, max(amount // 14, 1)):
        order = read(dose=1, days=14, times=times, frequency=words)
        assert (order.amount, order.unread) == (amount, ())
        order = read(dose=1, days=14, times=times, frequency=f"{words} xyz")
        assert (order.amount, order.frequency, order.times) == (0, None, times)


@pytest.mark.parametrize(
    ("words", "amount"), [("2/day", 42), ("每日两次", 42), ("3/day", 0), ("every 2 days", 0)]
)
def test_an_evening_dose_fits_only_two_doses_on_each_day(words, amount):
    assert read(dose=2, evening_dose=1, days=14, frequency=words).amount == amount


@pytest.mark.parametrize("words", UNREAD)
def test_words_that_may_change_the_numbers_give_no_amount(words):
    order = read(dose=1, times=2, days=14, frequency=words)
    assert (order.amount, order.frequency, order.times) == (0, None, 2)


@pytest.mark.parametrize(
    ("words", "times"),
    [
        ("every night at bedtime", 1),
        ("every morning, before breakfast", 1),
        ("at noon with lunch", 1),
        ("le soir au coucher", 1),
        ("每天早上 早餐前", 1),
        ("every morning before breakfast and at bedtime", 2),
        ("早中晚睡前", 4),
    ],
)
def test_two_words_for_one_time_of_day_do_not_say_how_many_doses(words, times):
    amounts = (read(dose=1, days=10, frequency=words, times=e).amount for e in (0, times, 5))
    assert [*amounts] == [0, 10 * times, 0]


@pytest.mark.parametrize(
    ("fields", "amount"),
    [
        ({"dose": 1, "frequency": "with dinner and at bedtime"}, 20),
        ({"dose": 1, "frequency": "早、中、晚、睡前"}, 40),
        ({"dose": 1, "frequency": "每晚睡前"}, 10),
        ({"dose": 1, "frequency": "once daily in the morning before breakfast"}, 10),
        ({"dose": 1, "frequency": "qd 5"}, 0),
        ({"dose": 1, "frequency": "daily 7"}, 0),
        ({"dose": 1, "frequency": "3"}, 30),
        ({"frequency": "2-0-1"}, 30),
        ({"frequency": "早1晚2"}, 30),
        ({"frequency": "2-1-0"}, 30),
        ({"frequency": "2-1-1"}, 40),
        ({"frequency": "早2中1晚1"}, 40),
        ({"dose": "1-½-1-2"}, 45),
        ({"dose": "1000-500-500", "unit": "mg"}, 40),
        ({"dose": "2-1-1", "times": 2}, 0),
        ({"dose": "4-3-2-1"}, 0),
        ({"dose": "3-2-1", "times": 3}, 60),
        ({"medicine": f"{TABLET} 2-1-1"}, 40),
        ({"medicine": "Cough syrup", "frequency": "2-1-1"}, 0),
        ({"medicine": "Insulin glargine 300 IU/3 ml injection", "dose": "20 IU", "times": 2}, 2),
        ({"medicine": "Novolin 30R 300 IU/3 ml injection", "dose": "12 IU", "times": 1}, 1),
        ({"medicine": "Zorbex 10 IU/2 ml injection", "dose": "5 IU", "times": 1}, 10),
        ({"medicine": "Lantus SoloStar", "dose": 1, "times": 1}, 0),
        ({"medicine": f"{TABLET}, 20 tablets", "dose": 1, "frequency": "prn"}, 20),
        ({"dose": "½-0-½"}, 10),
        ({"dose": "1000 mg", "frequency": "1-0-1"}, 40),
        ({"dose": 1, "frequency": "after meals"}, 0),
        ({"dose": 1, "frequency": "after meals", "times": 3}, 30),
        ({"dose": 1, "frequency": "daily", "every": 2}, 5),
        ({"dose": 1, "frequency": "Mondays", "every": 7}, 2),
        ({"dose": 1, "times": 2, "unit": "each"}, 20),
        ({"medicine": f"{TABLET} 1-0-1"}, 20),
        ({"medicine": "Paracetamol 500 mg 4-4-4"}, 120),
        ({"medicine": f"{TABLET} 1-0-1 on Mondays"}, 0),
        ({"dose": 1, "times": 1, "route": "po weekly"}, 0),
        ({"dose": 1, "times": 1, "route": "NG tube"}, 10),
        ({"medicine": "Timolol 0.5%", "dose": 1, "times": 1}, 0),
        ({"medicine": "Seretide 50/250", "dose": 1, "times": 1}, 0),
        ({"medicine": "Zorbex 80/12.5 mg", "dose": 1, "times": 1}, 10),
        ({"medicine": "Cough syrup", "frequency": "1-0-1"}, 0),
        ({"medicine": "Telmisartan 40 mg", "dose": 1, "times": 1}, 10),
        ({"medicine": "Telmisartan 40 mg", "dose": "20 mg", "times": 1}, 5),
        ({"medicine": "Telmisartan 40 mg", "dose": 40, "times": 1}, 0),
        ({"medicine": "Zorbex 100 mcg", "dose": 2, "times": 1, "route": "inh"}, 0),
        ({"medicine": "Zorbex", "dose": 2, "times": 1, "route": "s.c."}, 0),
    ],
)
def test_the_amount_for_ten_days(fields, amount):
    assert read(days=10, **fields).amount == amount


def test_the_time_of_day_and_the_route_reach_the_label():
    order = read(dose=1, frequency="0-0-1", route="PO", directions="with water")
    assert order.directions() == "1 tablet once a day, by mouth, 0-0-1, with water"
    assert read(dose=1, frequency="qn").directions() == "1 tablet once a day, qn"


def test_an_amount_below_one_dose_in_millilitres_counts_pieces():
    units = (read("Zorbex", dose=200, unit="ml", amount=e).product.unit for e in (4, 400))
    assert [*units] == ["piece", "ml"]


async def test_numbers_beside_unread_words_come_back_and_never_become_a_schedule(opened_at):
    node = await opened_at("Mu")
    patient = (await node.patients.receive(family="Li", age="40")).patient
    order = MedicationOrder(medicine=TABLET, dose=1, times=2, days=14, frequency="twice a week")
    saved = await node.visits.save(patient, ClinicVisit(orders=(order,)), because="As written")
    back = (await node.visits.read(saved.receipt.id)).visit
    assert (back.orders[0].times, back.orders[0].days) == (2, 14)
    first, again = (read_medicine_order(e, lambda *_: None).order for e in (order, *back.orders))
    assert first == again
    assert not (await node.visits.amend(saved.receipt.id, back)).removed


def test_a_page_still_asks_about_once_only_for_several_days():
    row = order_of_row({"medicine": TABLET, "dose": "1", "frequency": "once", "days": "3"})
    assert read_medicine_order(row, lambda *_: None).order.unread == ("once only",)


async def test_unequal_doses_are_checked_read_back_and_repeated(opened_at):
    node = await opened_at("Mu")
    patient = (await node.patients.receive(family="Li", age="40")).patient
    order = MedicationOrder(medicine=TABLET, frequency="2-1-1", days=10)
    saved = await node.visits.save(patient, ClinicVisit(orders=(order,)))
    back, row_of = (await node.visits.read(saved.receipt.id)).visit.orders, node.medicines.row_of
    same = repeated(await node.charts.read(patient), TABLET)
    for each in (order, same, *back, *orders_in(fields_of(back, row_of), row_of)):
        again = read_medicine_order(each, row_of).order
        assert (again.amount, again.at_once(), again.a_day()) == (40, 1_000_000, 2_000_000)
        assert again.directions() == (
            "2 tablets in the morning; 1 tablet at noon; 1 tablet in the evening"
        )


@pytest.mark.parametrize(
    "name",
    ["碳酸钙D3片", "Vitamin B12 tablet", "Omega 3 capsule", "654-2片", "阿莫西林胶囊 0.25g*24粒"],
)
def test_a_name_gives_no_amount_beside_a_dose(name):
    for days in (30, 0):
        found = read_medicine_order(
            MedicationOrder(medicine=name, dose=1, times=1, days=days), lambda *_: None
        )
        assert (found.product, found.order.amount, found.unread_words) == (name, days, ())


def test_a_part_of_a_name_is_no_substance():
    tables = starter.substances("", "cn")
    for name in (
        "葡萄糖酸钙片",
        "葡萄糖酸钙口服液",
        "盐酸氨基葡萄糖胶囊",
        "维生素B1片",
        "维生素B60",
    ):
        assert not substances_named_in(name, tables), name
    assert {e.code for e in substances_named_in("维生素B6葡萄糖注射液", tables)} == {
        "dextrose",
        "pyridoxine",
    }
    names = ("维生素B1片", "维生素B1 10mg", "Vitamin B12 tablet", "Zinc x10 tablets")
    assert [*map(medicine_name, names)] == ["维生素B1", "维生素B1", "Vitamin B12", "Zinc x"]
