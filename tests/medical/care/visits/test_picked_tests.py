"""Picking a suggested test never changes the value that was typed. The lines are model-made."""

from decimal import Decimal

import pytest

from p2pmed.medical.care.visits.findings import read_test, result_in_name
from p2pmed.medical.care.visits.lab_fields import entered_tests, with_results_apart
from p2pmed.medical.care.visits.value import LabTest
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.catalogue.choices import meaning_of


def saved(name, result, pick):
    """Send the row as the form does, and again if the form comes back with its value apart."""
    catalogue = shipped_catalogue()
    form = {"test": [name], "result": [result], f"as test {LabTest(name, result).text}": [pick]}
    [test] = entered_tests(catalogue, with_results_apart(catalogue, form) or form)
    assert result_in_name(catalogue, test) is None
    return read_test(catalogue, test)


@pytest.mark.parametrize(
    ("name", "result", "row", "value"),
    [
        ("K 7.2", "", "potassium", "7.2"),
        ("K7.2", "", "potassium", "7.2"),
        ("K", "7.2", "potassium", "7.2"),
        ("K+ 7.2", "", "potassium", "7.2"),
        ("Kalium 7,2", "", "potassium", "7.2"),
        ("Potassium repeat 7.2 mmol/L", "", "potassium", "7.2"),
        ("Potassium repeat: 7.2", "", "potassium", "7.2"),
        ("复查血钾 7.2 mmol/L", "", "potassium", "7.2"),
        ("Hb repeat 4.1 g/dL", "", "haemoglobin", "4.1"),
        ("Hb repeat <4.1 g/dL", "", "haemoglobin", "4.1"),
        ("Na again 118", "", "sodium", "118"),
    ],
)
def test_each_pick_keeps_the_typed_value(name, result, row, value):
    assert saved(name, result, row).value == Decimal(value)
    for option in meaning_of(shipped_catalogue(), "test", LabTest(name, result).text).options:
        assert value in saved(name, result, option.pick).said.replace(",", "."), option.pick


@pytest.mark.parametrize("name", ["CA 125", "Sputum 2", "Potassium repeat", "Potassium: fasting"])
def test_a_pending_test_stays_pending_and_whole(name):
    test = saved(name, "", "other-test")
    assert (test.words, test.said) == (name, "")


def test_a_program_may_give_the_row_behind_the_whole_line():
    test = read_test(shipped_catalogue(), LabTest("Hb repeat 4.1 g/dL (#haemoglobin)"))
    assert (test.words, test.value) == ("Hb repeat", Decimal("4.1"))


@pytest.mark.parametrize(("bound", "meant"), [(">=", ">="), ("≥", ">="), ("> ", ">"), ("＜", "<")])
def test_an_offered_unit_keeps_the_bound(bound, meant):
    options = meaning_of(shipped_catalogue(), "test", f"Haemoglobin: {bound}95 units").options
    numbers = [each.pick for each in options if "95" in each.pick]
    assert numbers
    assert all(f"{meant}95" in each for each in numbers)
