"""One order from entry to the month's stock, for every shipped product and every frequency."""

from __future__ import annotations

import re
from datetime import date, timedelta
from fractions import Fraction
from itertools import cycle, product
from math import ceil
from typing import Any

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st
from typed_lines import order_of, planned

from p2pmed.errors import Invalid, P2pmedError
from p2pmed.functions.answers import plain
from p2pmed.medical import AllergyIntolerance, Demographics, PatientName
from p2pmed.medical.catalogue import shipped_catalogue as catalogue
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.oversight.reports.formatters import cautions
from p2pmed.medical.pages.current_facts import now
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.supply.medicines import MedicineResolver, starter
from p2pmed.medical.supply.medicines.checks import CheckedOrder, check_order_safety
from p2pmed.medical.supply.medicines.dosing.day_total import other_doses
from p2pmed.medical.supply.medicines.earlier.old_records import with_directions
from p2pmed.medical.supply.medicines.entry import order_of_row
from p2pmed.medical.supply.medicines.fhir import dispense_json
from p2pmed.medical.supply.medicines.forms import Route
from p2pmed.medical.supply.medicines.gate import Against
from p2pmed.medical.supply.medicines.order_figures import NO_AMOUNT, for_checks, incomplete, slips
from p2pmed.medical.supply.medicines.order_reader import product_of
from p2pmed.medical.supply.medicines.orders import Frequency
from p2pmed.medical.supply.medicines.patient_facts import PatientMedicine, known_of
from p2pmed.medical.supply.medicines.stored_medication import medicine_order_in
from p2pmed.medical.supply.medicines.wishes import Wish
from p2pmed.medical.supply.stockbook import MovementReason
from p2pmed.sentences import say
from p2pmed.values import replace

ROWS = starter.medicines_by_code()
SYRUP, SALINE = "Paracetamol 120 mg/5 ml suspension", "Sodium-chloride 0.9% 500 ml infusion"
INSULIN, INHALER = "Insulin 100 IU/ml biphasic injection", "Salbutamol 100 mcg inhaler"
CEFTRIAXONE, DEPOT = "Ceftriaxone 1 g injection", "Medroxyprogesterone 150 mg/ml injection"


@pytest.fixture
async def mu(opened_at: Any) -> Any:
    node = await opened_at("Mu")
    await node.medicines.adopt()
    return node


async def person(node: Any, years: int = 60) -> bytes:
    patient, born = node.patients.new_pseudonym(), str(date.today() - timedelta(366 * years))
    names = (PatientName(text="Mo"),)
    await node.patients.register(
        Demographics(patient=patient, names=names, birth_date=born, gender="male")
    )
    return patient


def ago(node: Any, days: int) -> int:
    return node.desk.days.clock_ms(node.desk.days.this_day() - days, 9 * 60)


def entered(row: Any, frequency: Frequency) -> Any:
    """As a page's fields have it, in the unit that the page offers first."""
    typed = {"medicine": row.name, "dose": "2", "unit": product_of(row, "").dose_units[0]}
    typed |= {"frequency": frequency, "days": "" if frequency == "once" else "12"}
    typed |= {"times": "3"} if frequency in ("daily", "as-needed") else {}
    typed |= {"evening": "1"} if frequency == "morning-and-evening" else {}
    return order_of_row(typed | {"lasting": "yes" if frequency == "weekly" else "no"})


@pytest.mark.parametrize("frequency", Frequency)
def test_every_product_has_an_amount_and_comes_back_from_fhir(frequency: Frequency) -> None:
    """Its record reads as the same order; so do a prescription's words."""
    codes = MedicineResolver({}, catalogue())
    for row in ROWS.values():
        one = planned(entered(row, frequency), lambda *_, row=row: row)
        order = one.order
        assert (order.amount > 0, order.unread_dose, order.unread) == (True, "", ()), row.name
        raw = dispense_json(one, bytes(16), codes, at="2027-03-01T09:00:00Z")
        stored = parse_json(raw, "record")
        assert medicine_order_in(stored).order == order, row.name
        earlier = {**stored, "extension": stored["extension"][:-1]}  # without its product
        assert medicine_order_in(earlier, row_of=lambda *_, row=row: row).order == order, row.name
        words = with_directions(Wish(medicine="", days=order.days), order.directions())
        assert replace(order_of(words, order.product), lasting=order.lasting) == order, row.name
        late = chart_of({}, [(b"1", stored)], date(2027, 9, 1), codes=codes).medicines
        assert [each.ran_out for each in late.items] == [True] * order.lasting, row.name


async def _through(node: Any, rows: Any, frequencies: Any) -> None:
    """Opening stock plus received, less used and lost, is what is on the shelf."""
    period, wishes = f"{date.today():%Y%m}", [*map(entered, rows, frequencies)]
    last_month = node.desk.days.this_day() - date.today().day

    async def balanced(used: dict[str, int]) -> None:
        report = await node.reports.show(period)
        shelf = {each.code: each.stock for each in node.medicines.find().medicines}
        ordered = {each.code: each.stock for each in node.drugs.order().products}
        lines = {each.row.partition(":")[2]: each for each in report.stock}
        for code in (row.code for row in rows):
            e = lines[code]
            left = e.opening + e.received - e.used - e.discarded + e.adjusted
            assert (e.opening, e.received, e.discarded, e.adjusted) == (500, 412, 7, -5)
            assert left == e.closing == shelf[code] == ordered[code] == 900 - used.get(code, 0)
        assert report.not_deducted == ()

    for row in rows:
        await node.stock.receive(row.code, "500", day=last_month)
        await node.stock.receive(row.code, "412")
        await node.stock.move(row.code, "7", "waste", reason=MovementReason.BROKEN)
        await node.stock.count(row.code, "900")
    visits, used = [], {}
    for at in range(0, len(wishes), 8):
        patient, some = await person(node), wishes[at : at + 8]
        visits.append(await node.visits.record(patient, orders=some, happened=True))
        opened = await node.charts._open(patient)
        chart = await node.charts._build(opened)
        letter = now((opened.said[record] for record, _ in opened.records), chart).medications
        for row, wish in zip(rows[at:], some, strict=False):
            order = order_of(wish, product_of(row, ""))
            # An oral liquid that goes home in vials leaves the shelf in whole ones.
            vial = order.product.vial_ml if order.frequency is not Frequency.ONCE else None
            used[row.code] = ceil(order.amount / vial) * vial if vial else order.amount
            [line] = (e.described.line() for e in letter if e.described.what == row.name)
            assert order.schedule()[0] in line
    await balanced(used)
    await node.medicines.book()
    await balanced(used)
    for visit in visits:
        await node.visits.withdraw(visit.receipt.id, reason="typing-error")
    await balanced({})


async def test_every_form_goes_from_the_visit_to_the_report_and_back(mu: Any) -> None:
    rows = [*{row.form: row for row in starter.medicines()}.values()]
    await _through(mu, rows, cycle(Frequency))


@pytest.mark.slow
@pytest.mark.timeout(300)
@pytest.mark.parametrize("country", ["general", "cn"])
@pytest.mark.parametrize("frequency", Frequency)
async def test_every_product_goes_from_the_visit_to_the_report_and_back(
    mu: Any, country: str, frequency: Frequency
) -> None:
    await mu.medicines.country(country)
    await _through(mu, starter.medicines("", country), cycle([frequency]))


WORDS = [
    "片",
    "粒",
    "袋",
    "包",
    "支",
    "瓶",
    "喷",
    "滴",
    "丸",
    "tabs",
    "Sachets",
    "puffs",
    "amp",
    "x",
]


@settings(max_examples=600, deadline=None)
@given(
    row=st.sampled_from([*ROWS.values()]),
    number=st.integers(1, 99),
    before=st.sampled_from(["", " ", "x", "每次", "about ", "1-", "1 or "]),
    after=st.sampled_from(WORDS) | st.text("abcxyz 饭后.,()-", max_size=6),
    gap=st.sampled_from(["", " "]),
    digits=st.sampled_from(["0123456789", "０１２３４５６７８９", "٠١٢٣٤٥٦٧٨٩"]),
)
def test_no_spelling_is_checked_more_leniently_than_the_bare_number(
    row: Any, number: int, before: str, after: str, gap: str, digits: str
) -> None:
    """The checks see at least as much; and what was not read is named."""
    figure = "".join(digits[int(each)] for each in str(number))
    bare, spelt = (
        planned(Wish(medicine=row.name, dose=dose, times=3, days=5), lambda *_: row)
        for dose in (str(number), f"{before}{figure}{gap}{after}")
    )
    seen = [for_checks(e.order, e.text, row, is_new=False, is_direct=True) for e in (bare, spelt)]
    if after.strip(" .,()-") != "c" and "cc" not in after:  # millilitres are another dose
        for name in ("once", "daily", "pieces", "iu_once", "iu_daily"):
            assert (getattr(seen[1], name) or 0) >= (getattr(seen[0], name) or 0), name
    assert spelt.order.dose or incomplete(spelt, is_known=True)[1]


@pytest.mark.parametrize(
    ("medicine", "dose", "more", "quantity", "directions"),
    [
        (INHALER, "2 puffs", {"times": 4, "days": 30}, "2 pieces", "2 puffs 4 times a day"),
        (INHALER, "2", {"frequency": "as-needed"}, "1 piece", "2 puffs as needed"),
        ("Clotrimazole 1% cream", "thin", {"times": 2}, "1 piece", "thin twice a day"),
        (SALINE, "250ml", {"times": 1, "days": 3}, "3 pieces", "250 ml once a day"),
        (SALINE, "1 L", {"frequency": "once"}, "2 pieces", "1000 ml, once only"),
        (CEFTRIAXONE, "1支", {"times": 1, "days": 1}, "1 ampoule", "1 ampoule, once only"),
        (
            "Gentamicin 40 mg/ml injection",
            "120 mg",
            {"times": 1, "days": 3, "route": Route.IM},
            "6 ampoules",
            "120 mg once a day, into a muscle",
        ),
        (
            DEPOT,
            "1",
            {"frequency": "every-three-months"},
            "1 ampoule",
            "1 ampoule once on one day in 90: NOT every day",
        ),
        (
            INSULIN,
            "24 IU",
            {"evening": "12", "days": 30, "lasting": True},
            "2 ampoules",
            "24 IU in the morning; 12 IU in the evening, until it is stopped",
        ),
    ],
)
def test_what_an_order_comes_to(
    medicine: str, dose: str, more: Any, quantity: str, directions: str
) -> None:
    """Whole inhalers and vials; what a dose leaves in an ampoule or a bag is thrown away."""
    row = ROWS[starter.code_for(medicine)]
    one = planned(Wish(medicine=medicine, dose=dose, **more), lambda *_: row)
    assert (one.unit.many(one.order.amount, " "), one.order.directions()) == (quantity, directions)
    assert not incomplete(one, is_known=True)[0]


def test_the_checks_get_the_largest_dose_and_the_days_total() -> None:
    """Also in international units, and for each substance of a combination."""

    def seen(name: str, **fields: Any) -> Any:
        row = ROWS[starter.code_for(name)]
        order = order_of(Wish(medicine=name, **fields), product_of(row, name))
        return for_checks(order, name, row, is_new=False, is_direct=True)

    insulin = seen(INSULIN, dose="10 IU", evening="16")
    assert (insulin.iu_once, insulin.iu_daily, insulin.route) == (16, 26, "sc")
    mixed = seen("Co-trimoxazole 400/80 mg tablet", dose="2", times=2)
    assert (mixed.parts_once, mixed.parts_daily) == ((800_000, 160_000), (1_600_000, 320_000))
    assert seen("Gentamicin 40 mg/ml injection", dose="½", times=2).daily == Fraction(80_000)
    assert seen(SYRUP, dose="5", frequency="prn").daily is None


async def test_the_doses_of_a_day_add_up(mu: Any) -> None:
    """Single ones with each other, and with a course at home; yesterday's do not."""
    child, other = await person(mu, 2), await person(mu, 2)
    for each in (child, other):
        await mu.visits.record(each, weight="12", sure=True)
    await mu.medicines.give(child, SYRUP, "7.5", times=4, days=1, at=ago(mu, 1))
    for _ in range(4):
        await mu.medicines.give(child, SYRUP, "7.5", frequency=Frequency.ONCE)
    await mu.medicines.give(other, SYRUP, "7.5", times=4, days=3)
    for each in (child, other):
        checked = await mu.medicines.check(each, SYRUP, "7.5", frequency=Frequency.ONCE)
        assert "900 mg" in " ".join(checked.against)


async def test_a_treatment_outlives_its_supply_until_it_is_stopped(mu: Any) -> None:
    """It is compared, summarised and overdue; a course is none of these."""
    taking, cured = await person(mu), await person(mu)
    await mu.medicines.give(taking, "Warfarin 5 mg", "1", times=1, days=28, at=ago(mu, 40))
    at = ago(mu, 40)
    await mu.medicines.give(cured, "Warfarin 5 mg", "1", times=1, days=28, at=at, course=True)
    [line] = (await mu.charts.show(taking)).medicines.lines
    assert (line.ran_out, (await mu.charts.show(cured)).medicines.lines) == (True, ())
    assert (await mu.medicines.check(taking, "Ibuprofen 400 mg", "1", times=3)).against
    assert not (await mu.medicines.check(cured, "Ibuprofen 400 mg", "1", times=3)).against
    [missed] = (await mu.visits.today()).missed
    assert (missed.patient, missed.late, "arfarin" in missed.text) == (taking, 12, False)
    await mu.episodes.stop(taking, "Warfarin 5 mg")
    assert (await mu.charts.show(taking)).medicines.lines == ()
    assert not (await mu.visits.today()).missed


async def test_an_early_refill_puts_off_the_day_on_which_a_patient_is_overdue(mu: Any) -> None:
    patient = await person(mu)
    for days in (50, 45):
        await mu.medicines.give(patient, "Amlodipine 5 mg", "1", times=1, days=30, at=ago(mu, days))
    assert not (await mu.visits.today()).missed


async def test_a_supply_without_days_makes_a_patient_overdue_in_the_end(mu: Any) -> None:
    lost, recent = await person(mu), await person(mu)
    for patient, days in ((lost, 148), (recent, 60)):
        await mu.medicines.give(patient, "Amlodipine 5 mg", quantity=30, at=ago(mu, days))
    assert [each.patient for each in (await mu.visits.today()).missed] == [lost]


async def test_a_single_injection_is_not_prescribed_as_once_a_day(mu: Any) -> None:
    more = {"frequency": Frequency.ONCE, "route": Route.IM}
    issued = await mu.prescriptions.issue(await person(mu), CEFTRIAXONE, "1", **more)
    shown = await mu.prescriptions.look_up(issued.number)
    assert (shown.dose, shown.directions) == ("", "1 ampoule, once only, into a muscle")
    assert issued.quantity == "1\u00a0ampoule"


async def test_a_prescription_carries_the_order_to_the_pharmacy_and_its_stock(mu: Any) -> None:
    patient = await person(mu)
    for name in (INSULIN, INHALER):
        await mu.stock.receive(name, "10")
    for name, dose, more in (
        (INSULIN, "24 IU", {"evening": "12", "lasting": True}),
        (INHALER, "2 puffs", {"times": 4}),
    ):
        issued = await mu.prescriptions.issue(
            patient, name, dose, days=30, pharmacy="shan/mu", **more
        )
        await mu.prescriptions.give(issued.number)
        assert mu.medicines.find(name).medicines[0].stock == 8
    items = (await mu.charts.read(patient)).medicines.items
    order = medicine_order_in(next(each.resource for each in items if each.name == INSULIN)).order
    assert (order.dose.words(), order.evening.words(), order.lasting) == ("24 IU", "12 IU", True)


async def test_goods_come_in_packs_and_leave_in_units(mu: Any) -> None:
    """A size that nobody has said is asked for, and one that was said is remembered."""
    with pytest.raises(Invalid, match="how many units are in one") as refused:
        await mu.stock.receive(SYRUP, "20 bottles")
    assert "often 100" in refused.value.hint
    await mu.stock.receive("Zinc 20 mg", "10盒", pack=24)
    assert not (await mu.stock.receive("Zinc 20 mg", "1 box")).warnings
    await mu.stock.receive("Zinc 20 mg", "6片")
    assert mu.medicines.find("Zinc").medicines[0].stock == 270
    await mu.medicines.add("Quinine 123 mg tablet")
    with pytest.raises(Invalid, match="how many units are in one"):
        await mu.stock.receive("Quinine 123 mg tablet", "2 boxes")


async def test_the_report_names_what_did_not_leave_the_stock(mu: Any) -> None:
    """And orders nothing after one day."""
    patient = await person(mu)
    await mu.stock.receive(CEFTRIAXONE, "20")
    await mu.medicines.give(patient, CEFTRIAXONE, "1", times=1, days=6)
    await mu.medicines.give(patient, "Zinc 20 mg", "1", times=1, days=10)
    await mu.medicines.give(patient, "Grandmother's tea")
    report = await mu.reports.show(f"{date.today():%Y%m}")
    assert [(e.used, e.monthly, e.order) for e in report.stock] == [(6, None, None)]
    assert [(e.name, e.times) for e in report.not_deducted] == [("Zinc 20 mg tablet", 1), ("", 1)]


async def test_report_and_register_read_a_measured_fever_and_a_ticked_follow_up(mu: Any) -> None:
    patient, period = await person(mu), f"{date.today():%Y%m}"
    await mu.visits.record(patient, diagnoses=("Hypertension",), at=ago(mu, 70))
    await mu.visits.record(patient, reasons=("Hypertension",), temperature="39.4")
    await mu.visits.record(await person(mu), reasons=("Cough",), temperature="37.4")
    rows = {each.row: each.total for each in (await mu.reports.show(period)).rows}
    lines = (await mu.reports.register(period)).lines
    assert rows["fever"] == 1
    assert {(e.diagnoses, e.attendance) for e in lines} == {("Hypertension", "repeat"), ("", "new")}


def test_a_refusal_keeps_all_its_findings() -> None:
    assert Against(say("CHECK FIRST: {0}", "one"), hint="", grave=False).findings == "one"
    assert Against(say("{0} {1}", "one", "two"), hint="", grave=False).findings == "one two"


async def test_an_incomplete_field_hides_no_finding(
    clinic: Any,
) -> None:
    node = clinic.node
    await node.medicines.adopt()
    _, path, _ = await clinic.post("/register", name="Mo", years="30", gender="male")
    path, [patient] = re.match(r"/p/[^/]+", path)[0], node.patients.known()
    await node.patients.add(AllergyIntolerance(patient=patient, substance="penicillin"))
    for fields in ({"times": "bd"}, {"times": "?"}, {"days": "a week"}, {"next_day": "x"}):
        _, _, page = await clinic.post(
            f"{path}/visit/check", medicine="Amoxicillin 250 mg", **fields
        )
        assert "Do not give" in page
    _, _, page = await clinic.post(f"{path}/visit", medicine="Zinc 20 mg", dose="1", days="a week")
    assert "“a week” was not understood" in page
    assert (await node.charts.read(patient)).medicines.items == ()


async def test_an_additive_runs_with_its_infusion(mu: Any) -> None:
    bag = order_of_row({"medicine": SALINE, "dose": "250", "times": "1", "days": "3"})
    added = order_of_row({"medicine": CEFTRIAXONE, "dose": "2 g", "route": "additive"}, SALINE)
    _, judged = await mu.medicines.judge(await person(mu), [bag, added])
    assert (judged.order.amount, judged.order.route) == (6, Route.IV)
    assert judged.order.directions().endswith(f"once a day, into a vein, added to {SALINE}")


@pytest.mark.parametrize(("ml", "because"), [("3000", ""), ("9000", "in shock")])
async def test_an_additive_waits_while_its_infusion_is_held(mu: Any, ml: str, because: str) -> None:
    """For a reason, or for a second person."""
    bag = order_of_row({"medicine": SALINE, "dose": ml, "unit": "ml", "times": "1", "days": "3"})
    added = order_of_row({"medicine": CEFTRIAXONE, "dose": "2 g", "route": "additive"}, SALINE)
    patient = await person(mu)
    saved = await mu.visits.record(patient, orders=[bag, added], because=because)
    assert "waits for its infusion" in str(saved.held_because[CEFTRIAXONE])
    assert not (await mu.charts.read(patient)).medicines.items


async def test_an_additive_is_compared_with_an_infusion_that_has_no_order(mu: Any) -> None:
    patient, once = await person(mu), Frequency.ONCE
    checked = await mu.medicines.check(patient, CEFTRIAXONE, "1 g", frequency=once, added_to=SALINE)
    assert "no other medicine" not in str([each.fact for each in checked.checks])
    assert f"{SALINE} is not recorded" in str(checked.unchecked)


@given(
    head=st.sampled_from(["", ", 10 tablets", " 2 tabs tds", ", 20 tablets, 5 days"]),
    rest=st.sampled_from(["morning noon and night", "then 6 more", "4-3-2", "q4h", "每日三次"])
    | st.from_regex(r"[fjkvwz]{2,6}", fullmatch=True),
    gap=st.sampled_from([" ", ", "]),
)
def test_directions_that_are_not_read_are_a_question(head: str, rest: str, gap: str) -> None:
    """Whatever they say. Words before the first figure may be part of the name."""
    assume(head or not re.fullmatch("[fjkvwz]+", rest))
    whole, part = (
        planned(Wish(medicine=f"Paracetamol 500 mg{head}{more}"), lambda *_: None)
        for more in ("", gap + rest)
    )
    assert incomplete(whole, is_known=True)[0] == []
    assert "was not understood" in incomplete(part, is_known=True)[0][-1].text


FREE_DIRECTIONS = (
    "1 tablet at night for 30 days",
    "1 tablet twice a day after meals, 30 days",
    "1 tablet 2 times a day, 4 weeks",
    "30 tablets, for blood clots",
    "10 tablets, as needed",
    "1 tablet, single dose",
    "half a tablet on Mondays",
    "每次1片 每日1次 30天",
    "1 comprimé 3 fois par jour, 3 jours",
)


async def test_directions_that_are_not_read_are_recorded_with_a_reason(mu: Any) -> None:
    for directions in FREE_DIRECTIONS:
        line, patient = f"Warfarin 5 mg, {directions}", await person(mu)
        assert (await mu.visits.record(patient, gives=(line,))).held_orders, line
        visit = await mu.visits.record(patient, gives=(line,), because="As written")
        assert not visit.held_orders, line
        assert {f"dose: “{line}” was not understood", NO_AMOUNT} <= {*visit.unchecked}
        [taken] = (await mu.charts.show(patient)).medicines.lines
        assert line in taken.text
        later = await mu.medicines.check(patient, "Ibuprofen 200 mg", "2", times=3, days=5)
        assert "bleeding" in str(later.against), line
    limit = "Paracetamol 500 mg, 2 tablets as needed, max 8 tablets a day"
    assert not (await mu.visits.record(await person(mu), gives=(limit,))).is_grave
    assert (await mu.visits.record(patient, gives=("Ibuprofen 200 mg, after meals 2",))).held_orders


@pytest.mark.parametrize(("times", "words"), [(1, "once"), (4, "4 times")])
def test_the_limit_of_a_dose_as_needed_counts_times(times: int, words: str) -> None:
    wish = Wish(medicine="Paracetamol 500 mg", dose="1/2", frequency="as-needed", times=times)
    said = planned(wish, lambda *_: None).order.directions()
    assert said.endswith(f"as needed, at most {words} a day")
    for stored in (said, f"½ tablet as needed, at most {times} a day"):
        assert with_directions(Wish(medicine=""), stored).times == times


def test_a_dose_without_its_unit_gives_no_amount_of_insulin() -> None:
    wish = Wish(medicine=INSULIN, dose="24", evening="12", days=30)
    one = planned(wish, lambda *_: ROWS[starter.code_for(INSULIN)])
    assert (one.order.amount, one.order.evening) == (0, None)
    unit, evening = (each.text for each in incomplete(one, is_known=True)[0])
    assert ("needs a unit" in unit, "12 (?) in the evening" in evening) == (True, True)


@pytest.mark.parametrize("route", [Route.ORAL, Route.IV])
def test_a_route_that_the_form_cannot_have_is_a_question(route: Route) -> None:
    for row in ROWS.values():
        order = order_of(Wish(medicine=row.name, route=route), product_of(row, ""))
        is_needled = row.form in ("injection", "infusion", "soluble injection")
        if route is Route.IV and (row.form, row.ingredients) != ("injection", ("insulin",)):
            assert bool(slips(order)) is not is_needled, row.name
        elif route is Route.ORAL and (is_needled or row.unit in ("tablet", "ml")):
            assert bool(slips(order)) is is_needled, row.name


async def test_a_tablet_is_not_prescribed_into_a_vein(mu: Any) -> None:
    with pytest.raises(P2pmedError, match="not given into a vein"):
        await mu.prescriptions.issue(
            await person(mu), "Zinc 20 mg tablet", "1", days=5, route=Route.IV
        )


def test_doses_add_up_in_international_units_and_across_combinations() -> None:
    """Two insulins of one strength are no refill of each other."""

    def more(new: str, dose: str, old: str, old_dose: str) -> Any:
        orders = []
        for name, much in ((new, dose), (old, old_dose)):
            row = ROWS[starter.code_for(name)]
            order = order_of(Wish(medicine=name, dose=much, times=2, days=9), product_of(row, ""))
            orders.append((order, row))
        (order, row), (before, its) = orders
        taken = PatientMedicine(
            words=(old,), days=5, goes_on=True, daily=before.intake(its.ingredients)
        )
        seen = for_checks(order, new, row, is_new=False, is_direct=True)
        return [much for _, much in other_doses(seen, [taken])]

    assert more(INSULIN, "10 IU", "Insulin 100 IU/ml soluble injection", "8 IU") == [16_000]
    assert more(INSULIN, "10 IU", INSULIN, "8 IU") == []
    both = "Rifampicin + Isoniazid 150/75 mg tablet"
    assert more("Isoniazid 100 mg tablet", "1", both, "2") == [300_000]


async def test_single_doses_in_international_units_add_up(mu: Any) -> None:
    child, name = await person(mu, 2), "Vitamin A 200000 IU capsule"
    await mu.visits.record(child, weight="12", sure=True)
    await mu.medicines.give(child, name, "1", frequency=Frequency.ONCE)
    checked = await mu.medicines.check(child, name, "1", frequency=Frequency.ONCE)
    assert "comes to 400000 units a day" in " ".join(checked.against)


def test_no_supply_ends_in_clear_unless_somebody_called_it_a_course() -> None:
    """Of every product: it stays on the chart, or the checks name what they assume."""
    codes, book, day = MedicineResolver({}, catalogue()), starter.substances(), date(2027, 3, 20)
    new = CheckedOrder(medicine="Mebendazole 500 mg", daily=None)
    for row, days, lasting in product(starter.medicines(), (3, 14), (None, False)):
        wish = replace(entered(row, Frequency.DAILY), days=days, lasting=lasting)
        one = planned(wish, lambda *_, row=row: row)
        raw = dispense_json(one, bytes(16), codes, at="2027-03-01T09:00:00Z")
        records = [(b"1", parse_json(raw, "record"))]
        known = known_of(chart_of({}, records, day, codes=codes), closed=False)
        [found] = (
            e for e in check_order_safety(new, known, book).checks if e.name == "interactions"
        )
        is_alone = (found.outcome, found.fact) == ("clear", "no other medicine is recorded")
        assert is_alone is (lasting is False) or row.ingredients == ("mebendazole",), row.name


@pytest.mark.parametrize(
    ("name", "days", "stays"),
    [
        ("Phenobarbital 30 mg tablet", 14, True),
        ("Aspirin 100 mg tablet", 14, True),
        ("Levetiracetam 500 mg", 14, True),
        ("Zinc 20 mg tablet", 14, False),
        ("Aspirin 100 mg tablet", 5, False),
    ],
)
async def test_a_supply_of_which_nobody_said_how_it_ends(
    mu: Any, name: str, days: int, stays: bool
) -> None:
    """The chart asks about it, or else the check does."""
    patient = await person(mu)
    await mu.medicines.give(patient, name, "1", times=1, days=days, at=ago(mu, 15))
    lines = (await mu.charts.show(patient)).medicines.lines
    assert [each.ran_out for each in lines] == [True] * stays
    checked = await mu.medicines.check(patient, "Warfarin 5 mg", "1", times=1)
    facts = " ".join((*(each.fact for each in checked.checks), *checked.unchecked))
    assert (f"nobody said whether {name}" in facts) is not stays


async def test_a_visit_without_a_refill_leaves_a_patient_overdue(mu: Any) -> None:
    patient, name = await person(mu), "Amlodipine 5 mg"
    await mu.medicines.give(patient, name, "1", times=1, days=30, at=ago(mu, 40))
    await mu.visits.record(patient, reasons=("Cough",), at=ago(mu, 2))
    assert [each.late for each in (await mu.visits.today()).missed] == [10]
    await mu.medicines.give(patient, name, "1", times=1, days=30)
    assert not (await mu.visits.today()).missed


async def test_letter_and_summary_ask_whether_it_is_still_taken(clinic: Any) -> None:
    """Of the treatment that ran out, and of no other."""
    node = clinic.node
    await node.medicines.adopt()
    _, path, _ = await clinic.post("/register", name="Mo", years="60", gender="male")
    who, [patient] = re.match(r"/p/([^/?]+)", path)[1], node.patients.known()
    for name, days in (("Warfarin 5 mg", 28), ("Amlodipine 5 mg", 60)):
        await node.medicines.give(patient, name, "1", times=1, days=days, at=ago(node, 40))
    form = {"to": "/paper", "name": "County", "with": "needed", "question": "Please see"}
    letter = (await clinic.post(f"/refer?for={who}", **form))[2].partition("<article")[2]
    summary = await node.summaries.assemble(patient)
    for lines in (letter.split("<li>"), [e for each in summary.headings for e in each.lines]):
        [asked] = (each for each in lines if "still take" in each)
        assert ("Warfarin" in asked, "Amlodipine" in asked) == (True, False)


async def test_the_chart_says_an_evening_dose_once(mu: Any) -> None:
    patient = await person(mu)
    await mu.medicines.give(patient, "Losartan 50 mg tablet", "1", evening="1/2", days=30)
    [line] = (await mu.charts.show(patient)).medicines.lines
    assert line.text.count("evening") == 1


async def test_the_list_says_what_the_book_lacks(mu: Any) -> None:
    await mu.stock.receive("Enalapril 5 mg", "10")
    await mu.medicines.give(await person(mu), "Enalapril 5 mg", "1", times=1, days=30)
    [row], period = mu.medicines.find("Enalapril").medicines, f"{date.today():%Y%m}"
    [line] = (report := await mu.reports.show(period)).stock
    assert (row.stock, row.short, line.used, line.closing, line.order) == (0, 20, 30, None, None)
    assert "Count: Enalapril 5 mg" in " ".join(cautions(plain(report)))
    await mu.stock.count("Enalapril 5 mg", "4")
    [line] = (await mu.reports.show(period)).stock
    assert (line.adjusted, line.closing) == (24, 4)


async def test_a_late_entry_is_named_in_a_month_before_the_stock_book(mu: Any) -> None:
    await mu.stock.receive("Zinc 20 mg", "100")
    await mu.medicines.give(await person(mu), "Zinc 20 mg", "1", times=1, days=10, at=ago(mu, 35))
    report = await mu.reports.show(f"{date.today() - timedelta(35):%Y%m}")
    assert [(e.name, e.times) for e in report.not_deducted] == [("Zinc 20 mg tablet", 1)]


async def test_an_additive_by_command_runs_with_its_infusion_and_is_undone_with_it(mu):
    """For the days that the infusion has left. A second bag of that name may go."""
    patient = await person(mu)
    await mu.stock.receive(CEFTRIAXONE, "20")
    bag = await mu.medicines.give(patient, SALINE, "250", times=2, days=3, at=ago(mu, 1))
    added = await mu.medicines.give(patient, CEFTRIAXONE, "1 g", added_to=SALINE)
    assert added.check.directions.startswith("1 gram twice a day")
    assert mu.medicines.find(CEFTRIAXONE).medicines[0].stock == 16
    twice = await mu.medicines.give(patient, SALINE, "250", times=1, days=1, happened=True)
    await mu.medicines.undo(twice.receipt.id)
    await mu.medicines.undo(added.receipt.id)  # it came later, and its bag stays
    assert [each.name for each in (await mu.charts.read(patient)).medicines.items] == [SALINE]
    await mu.medicines.give(patient, CEFTRIAXONE, "1 g", added_to=SALINE)
    await mu.medicines.undo(bag.receipt.id)
    assert (await mu.charts.show(patient)).medicines.lines == ()
    assert mu.medicines.find(CEFTRIAXONE).medicines[0].stock == 20


@pytest.mark.parametrize(("lasting", "days"), [(True, 10), (False, 30)])
def test_a_lasting_treatment_s_supply_ends_with_its_tablets(lasting: bool, days: int) -> None:
    wish = Wish(medicine="", dose="1", times=1, days=30, quantity=10, lasting=lasting)
    assert order_of(wish, product_of(None, "Amlodipine 5 mg tablet")).supply_days == days
