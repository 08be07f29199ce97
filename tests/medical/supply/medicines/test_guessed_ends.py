"""An order whose end is only a guess never gives *clear*, and asks only where that matters."""

import pytest

from p2pmed.medical.catalogue import shipped_catalogue as catalogue
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks import check_order_safety
from p2pmed.medical.supply.medicines.names import MedicineResolver
from p2pmed.medical.supply.medicines.patient_facts import known_of
from tests.medical.patient.chart.test_order_ends import (
    ERYTHROMYCIN,
    TODAY,
    WEEK,
    ago,
    length,
    order,
    spellings,
    taken,
)
from tests.medical.supply.medicines import guideline_doses

BOOK = starter.substances("", "cn")
MAN = {"resourceType": "Patient", "gender": "male", "birthDate": "1980-01-01"}


def checked(new, *records, mg=20, times=1, **more):
    numbered = [(b"%d" % at, each) for at, each in enumerate(records)]
    chart = chart_of(MAN, numbered, TODAY, codes=MedicineResolver(BOOK, catalogue()))
    wanted = guideline_doses.order(new, "oral", mg, times, **more)
    return check_order_safety(wanted, known_of(chart, closed=False), BOOK)


def result(found, name="interactions"):
    return next(each for each in found.checks if each.name == name)


def asked(found, name="erythromycin"):
    """How a page asks about a medicine: by a question, by a line to check, or not at all."""
    if any(name in each.text.lower() for each in found.found if each.level):
        return "question"
    return "line" if any(name in each.lower() for each in found.to_check) else ""


@pytest.mark.parametrize("status", ["active", "completed", "on-hold", "unknown"])
@pytest.mark.parametrize("course", ["", "acute"])
def test_only_a_last_day_gives_clear(status, course):
    for since in (8, 200):
        told, *guessed = spellings(since, 6)
        expired = {"dispenseRequest": {"validityPeriod": {"end": ago(since - 2)}}}
        for spelled in (told, *guessed, expired):
            record = order(since, course, ERYTHROMYCIN, status=status, **spelled)
            found = checked("paracetamol", record)
            for name in ("interactions", "the same medicine twice"):
                assert (result(found, name).outcome == "clear") is (spelled is told), spelled
                assert (ERYTHROMYCIN in result(found, name).fact) is (spelled is not told)
            assert ("no other medicine" in result(found).fact) is (spelled is told)
            assert not asked(found)


@pytest.mark.parametrize(
    ("since", "course", "paper", "how"),
    [
        (8, "", {}, "question"),
        (8, "acute", {}, "question"),
        (34, "", {}, "question"),
        (35, "", {}, "line"),
        (14, "acute", {}, ""),
        (90, "acute", {"validityPeriod": {"end": ago(-1)}}, "question"),
        (20, "acute", {"expectedSupplyDuration": length(30)}, "question"),
        (400, "", {}, ""),
    ],
)
def test_a_clash_is_a_question_while_the_order_may_run(since, course, paper, how):
    record = order(since, course, ERYTHROMYCIN, dispenseRequest=paper, **taken(WEEK))
    assert asked(checked("simvastatin", record)) == how


def test_a_completed_order_without_a_length_or_a_date_is_named():
    completed = order(3, "", ERYTHROMYCIN, status="completed")
    undated = {name: each for name, each in completed.items() if name != "authoredOn"}
    assert [asked(checked("simvastatin", e)) for e in (completed, undated)] == ["question"] * 2


def test_a_stop_a_cancellation_or_its_dispensing_ends_an_order():
    record = order(20, "acute", ERYTHROMYCIN, id="1", **taken(WEEK))
    stop = order(15, "", ERYTHROMYCIN, resourceType="MedicationStatement", status="stopped")
    given = order(19, "acute", ERYTHROMYCIN, resourceType="MedicationDispense", status="completed")
    given |= {"whenHandedOver": ago(19), "daysSupply": length(7)}
    given |= {"authorizingPrescription": [{"reference": "MedicationRequest/1"}]}
    assert result(checked("simvastatin", record)).outcome == "unknown"
    for records in (
        [record | {"status": "stopped"}],
        [record | {"status": "cancelled"}],
        [record | {"intent": "proposal"}],
        [record, stop | {"dateAsserted": ago(15)}],
        [record, order(15, "", ERYTHROMYCIN, status="stopped")],
        [record, given],
    ):
        assert result(checked("simvastatin", *records)).outcome == "clear", records


def test_last_month_s_amoxicillin_is_named_and_brings_no_question():
    paper = {"validityPeriod": {"end": ago(-150)}}
    record = order(30, "", "Amoxicillin 500 mg", dispenseRequest=paper, **taken(WEEK))
    found = checked("amoxicillin", record, mg=500, times=3)
    assert "Amoxicillin" in result(found, "the same medicine twice").fact
    assert not asked(found, "amoxicillin")


def test_an_order_that_starts_later_is_in_the_checks_now():
    record = order(9, "", ERYTHROMYCIN, **taken(WEEK, event=[ago(-5)]))
    assert result(checked("simvastatin", record)).outcome == "found"


@pytest.mark.parametrize(
    ("name", "since", "outcome"),
    [
        ("Co-codamol 30/500", 1, "unknown"),
        ("Paracetamol 500 mg", 8, "unknown"),
        ("Amoxicillin 500 mg", 1, "clear"),
        ("Amoxicillin 500 mg", 8, "clear"),
    ],
)
def test_a_dose_is_not_clear_beside_what_may_add_to_it(name, since, outcome):
    found = checked("paracetamol", order(since, "", name, **taken(WEEK)), mg=500, times=3)
    assert result(found, "dose").outcome == outcome
