"""Doses, quantities and supplies: exact, counted in what is handed out, asked where unclear."""

from __future__ import annotations

import re
from datetime import date
from fractions import Fraction
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from p2pmed.errors import Invalid
from p2pmed.medical.care.prescriptions.prescription_draft import (
    Wanted,
    dose_of,
    must_be_clear,
    must_be_read,
    terms_of,
)
from p2pmed.medical.care.prescriptions.supplies import Gift, Supply, excess, remaining_supply
from p2pmed.medical.supply.medicines.dosing.quantities import (
    Unit,
    number_text,
    parse_exact_number,
    strength_of,
)
from p2pmed.medical.supply.medicines.earlier.old_orders import part_of
from p2pmed.medical.supply.medicines.order_reader import counted_in
from p2pmed.medical.supply.medicines.wishes import Wish


def day(text: str) -> int:
    return (date.fromisoformat(text) - date(1970, 1, 1)).days


@pytest.mark.parametrize(
    ("medicine", "unit", "dose", "times", "days", "units"),
    [
        ("Amlodipine 5 mg", Unit.TABLET, "4", 2, 14, 112),
        ("Paracetamol 500 mg", Unit.TABLET, "1000 mg", 3, 7, 42),  # not 21,000
        ("Paracetamol 500 mg", Unit.TABLET, "1 g", 3, 7, 42),
        ("Prednisolone 5 mg", Unit.TABLET, "1/2", 1, 7, 4),
        ("Prednisolone 5 mg", Unit.TABLET, "½", 2, 5, 5),
        ("Artemether-lumefantrine 20/120 mg", Unit.TABLET, "2", 2, 3, 12),
        ("Amoxicillin 250 mg", Unit.TABLET, "2", 2, 5, 20),
        ("Amoxicillin 125 mg/5 ml", Unit.ML, "5", 3, 7, 105),
        ("Amoxicillin 125 mg/5 ml", Unit.ML, "125 mg", 3, 7, 105),
        ("Amoxicillin 125 mg/5 ml", Unit.ML, "5 ml", 3, 7, 105),
        ("Metformin 850 mg", Unit.TABLET, "1½ tablets", 2, 10, 30),
        ("Levothyroxine 50 µg", Unit.TABLET, "0.1 mg", 1, 30, 60),
    ],
)
def test_what_a_course_comes_to(
    medicine: str, unit: Unit, dose: str, times: int, days: int, units: int
) -> None:
    """The worked examples: a strength is no quantity, and it is rounded up once."""
    said = wanted(medicine=medicine, unit=unit, dose=dose, times=times, days=days)
    assert terms_of(said, 0).quantity == units


def test_once_a_week_is_not_once_a_day() -> None:
    """Four tablets of methotrexate on one day a week for four weeks are 16, not 112."""
    assert terms_of(wanted(dose="4", times=1, days=28, every=7), 0).quantity == 16


@pytest.mark.parametrize(
    ("medicine", "unit", "dose"),
    [
        ("Diazepam 10 mg/2 ml", Unit.AMPOULE, "10 mg"),  # one ampoule, and not two
        ("Paracetamol 100 mg/ml", Unit.DROP, "100 mg"),
        ("Paracetamol 120 mg in 5 ml", Unit.ML, "120 mg"),  # 5 ml, and not one
        ("Paracetamol 1 000 mg", Unit.TABLET, "1 g"),
        ("Amoxicillin 1 250 mg", Unit.TABLET, "1250 mg"),  # one tablet, and not five
        ("Paracetamol 0 mg", Unit.TABLET, "1 g"),
    ],
)
def test_a_strength_that_does_not_say_it_is_asked_about(
    medicine: str, unit: Unit, dose: str
) -> None:
    """How much is in an ampoule, a drop or a millilitre is not guessed from its name."""
    with pytest.raises(Invalid, match="how many"):
        check_dose(wanted(medicine=medicine, unit=unit, dose=dose))


@pytest.mark.parametrize("text", ["1.000", "2,500", "", "two", "1/0", "-1", "1e3", "1..2", "3 4"])
def test_a_number_that_is_none_or_two_is_asked_about(text: str) -> None:
    """Where a point could mean thousands, nobody guesses."""
    with pytest.raises(Invalid, match="dose"):
        parse_exact_number(text, "dose")


def test_both_readings_of_a_number_are_named() -> None:
    """Whole, as they would be taken."""
    for text, said in (("1.000", "1 or 1000"), ("2,125", "2.125 or 2125")):
        with pytest.raises(Invalid, match=said):
            parse_exact_number(text, "dose")


@pytest.mark.parametrize(
    ("text", "number"),
    [("2,5", "5/2"), ("0.125", "1/8"), ("1½", "3/2"), ("1 1/2", "3/2"), ("¼", "1/4"), ("３", "3")],
)
def test_numbers_as_people_write_them(text: str, number: str) -> None:
    """With a comma, as a fraction, or on a wide keyboard."""
    assert parse_exact_number(text, "dose") == Fraction(number)


@given(
    st.fractions(min_value=0, max_value=1_000, max_denominator=4)
    | st.decimals(0, 1_000, places=3).map(Fraction)
)
def test_a_number_that_is_shown_can_be_typed_again(number: Fraction) -> None:
    """What a label says is read back as the same dose."""
    text = number_text(number)
    if not re.fullmatch(r"[1-9]\d{0,2}\.\d{3}", text):  # which is asked about
        assert parse_exact_number(text, "dose") == number


@pytest.mark.parametrize("dose", ["440 mg", "40 mg/kg", "0", "1/3"])
def test_a_dose_that_nobody_can_take_is_asked_about(dose: str) -> None:
    """1.76 tablets are no dose, and neither is one for each kilogram."""
    with pytest.raises(Invalid, match="dose"):
        check_dose(wanted(dose=dose))


def test_a_mixed_medicine_has_no_single_strength() -> None:
    """So milligrams of it are not turned into tablets."""
    for name in ("Co-trimoxazole 400 mg/80 mg", "Amoxicillin 500 mg + clavulanic acid 125 mg"):
        assert strength_of(name) is None


def test_what_is_owed_is_due_at_once() -> None:
    """21 prescribed and 14 given leave 7: no more, and no later day."""
    of = Supply(quantity=21, supplies=1, days=7)
    after = remaining_supply(of, [Gift(100, 14)], 100)
    assert (after.given, after.left, after.due) == (14, 7, None)
    assert excess(of, [Gift(100, 14), Gift(100, 10)]) == 1
    assert excess(of, [Gift(100, 14), Gift(100, 7)]) is None


def test_the_next_supply_is_due_a_week_before_the_last_runs_out() -> None:
    """30 days' supply of 2026-12-23 runs out on 2027-01-22: the next is due from 2027-01-15."""
    of = Supply(quantity=30, supplies=4, days=30)
    first = [Gift(day("2026-12-23"), 30)]
    early = remaining_supply(of, first, day("2027-01-14"))
    assert (early.left, early.rest, early.due) == (0, 90, day("2027-01-15"))
    assert remaining_supply(of, first, day("2027-01-15")).left == 30
    late = [*first, Gift(day("2027-02-10"), 30)]  # who comes late does not get two at once then
    assert remaining_supply(of, late, day("2027-02-20")).due == day("2027-03-05")


@given(
    st.builds(
        Supply,
        quantity=st.integers(1, 100),
        supplies=st.integers(1, 12),
        days=st.integers(0, 90),
    ),
    st.lists(st.tuples(st.integers(0, 400), st.integers(1, 100)), max_size=20),
)
def test_whoever_gives_what_is_left_never_gives_too_much(
    of: Supply, asked: list[tuple[int, int]]
) -> None:
    """However people come and go: the sum never passes what was prescribed."""
    gifts: list[Gift] = []
    for on, wanted in sorted(asked):
        may = min(wanted, remaining_supply(of, gifts, on).left)
        gifts += [Gift(on, may)] if may else []
    assert excess(of, gifts) is None
    assert sum(gift.quantity for gift in gifts) <= of.quantity * of.supplies


def wanted(unit: Unit = Unit.TABLET, **more: Any) -> Wanted:
    terms = {"repeats": 0, "controlled": False, "pharmacy": ""}
    terms = {name: more.pop(name, usual) for name, usual in terms.items()}
    wish = Wish(**{"medicine": "Amoxicillin 250 mg", "dose": "2", "times": 3, "days": 7, **more})
    order = counted_in(part_of(wish).order, unit, None)
    return Wanted(order=order, medicine=wish.medicine, fixed=False, phone="", **terms)


def check_dose(given: Wanted) -> None:
    must_be_read(given.order)
    must_be_clear(given.order)


def test_terms_of_a_prescription() -> None:
    """Quantity from the dose; 90 days, with repeats 180, of a controlled medicine 28."""
    plain = terms_of(wanted(), 1_000)
    assert (plain.quantity, plain.supplies, plain.until) == (42, 1, 1_090)
    repeated = terms_of(wanted(repeats=3), 1_000)
    assert (repeated.supplies, repeated.until) == (4, 1_180)
    assert terms_of(wanted(controlled=True), 1_000).until == 1_028


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ({"quantity": 14}, "makes 42\u00a0tablets, not 14"),  # the dose was changed
        ({"days": 0}, "what is the total amount"),
        ({"controlled": True, "days": 31}, "1 to 30 days"),
        ({"controlled": True, "repeats": 1}, "a new prescription each time"),
        ({"days": 0, "quantity": 30, "repeats": 1}, "how many days does one supply"),
    ],
)
def test_what_does_not_fit_together_is_asked_about(change: dict[str, Any], said: str) -> None:
    """Before anything is written."""
    with pytest.raises(Invalid, match=said):
        terms_of(wanted(**change), 1_000)


def test_a_dose_or_words() -> None:
    """One of them says how it is taken."""
    assert dose_of(wanted(dose="", directions="as needed").order) is None
    check_dose(wanted(dose="", directions="as needed"))
    for change in ({"dose": ""}, {"times": 0}):
        with pytest.raises(Invalid):
            check_dose(wanted(**change))
