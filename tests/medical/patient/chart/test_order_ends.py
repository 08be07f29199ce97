"""An order ends as a dispensing does, whichever element gives its length."""

from datetime import date, timedelta
from itertools import product

import pytest

from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.supply.medicines.names import MedicineResolver

TODAY = date(2026, 12, 24)
DAILY = {"frequency": 2, "period": 1, "periodUnit": "d"}


def ago(days):
    return str(TODAY - timedelta(days))


def length(days):
    return {"value": days, "code": "d"}


def dosed(*repeats):
    steps = enumerate(repeats, 1)
    return {"dosageInstruction": [{"sequence": n, "timing": {"repeat": e}} for n, e in steps]}


def order(since, course="continuous", name="Warfarin 5 mg", **more):
    return {
        "resourceType": "MedicationRequest",
        "status": "active",
        "intent": "order",
        "authoredOn": ago(since),
        "medicationCodeableConcept": {"text": name},
        "courseOfTherapyType": {"coding": [{"code": course}]},
    } | more


def current(*records):
    chart = chart_of(
        {},
        [(b"%d" % at, each) for at, each in enumerate(records)],
        TODAY,
        codes=MedicineResolver({}, shipped_catalogue()),
    )
    return [(each.name, each.ran_out) for each in chart.medicines.items]


def spellings(since, days):
    yield dosed({"boundsPeriod": {"start": ago(since), "end": ago(since - days + 1)}})
    yield dosed({"boundsDuration": length(days)})
    yield dosed({"boundsDuration": {"value": days * 24, "unit": "hours"}})
    yield dosed({"boundsRange": {"low": length(1), "high": length(days)}})
    yield dosed({"count": days * 2, **DAILY})
    yield dosed({"boundsDuration": length(1)}, {"boundsDuration": length(days - 1)})
    yield dosed({"duration": days, "durationUnit": "d", **DAILY})
    two = {
        "timing": {"repeat": DAILY},
        "doseAndRate": [{"doseQuantity": {"value": 2, "unit": "片"}}],
    }
    paper = {
        "quantity": {"value": days * 4, "unit": "片"},
        "validityPeriod": {"end": ago(since - 2)},
    }
    yield {"dosageInstruction": [two], "dispenseRequest": paper}
    half = {"expectedSupplyDuration": length(days // 2), "numberOfRepeatsAllowed": 1}
    yield {"dispenseRequest": half}


@pytest.mark.parametrize("course", ["continuous", "acute", ""])
def test_an_order_is_on_the_chart_as_long_as_its_dispensing_would_be(course):
    for days, over in product((4, 14, 28), (-1, 0, 60, 400)):
        since = days + over
        given = order(since, course, resourceType="MedicationDispense", status="completed")
        given |= {"whenHandedOver": ago(since), "daysSupply": length(days)}
        for spelled in spellings(since, days):
            assert current(order(since, course, **spelled)) == current(given), (spelled, over)


@pytest.mark.parametrize("status", ["active", "completed"])
def test_a_lasting_order_stays_until_it_is_stopped_or_replaced(status):
    month = dosed({"boundsDuration": length(28)})
    old = order(200, id="1", status=status, **month)
    assert current(old) == [("Warfarin 5 mg", True)]
    assert current(old, order(100, status="cancelled")) == current(old)
    assert current(old, order(100, status="stopped")) == []
    assert current(old, order(10, **month)) == [("Warfarin 5 mg", False)]
    assert current(old, order(99, name="Warfarin 3 mg", **month)) == [("Warfarin 3 mg", True)]
    other = order(9, name="Apixaban 5 mg", priorPrescription={"reference": "MedicationRequest/1"})
    assert current(old, other) == [("Apixaban 5 mg", False)]
    later = dosed({"boundsPeriod": {"start": ago(-14)}})
    for not_yet in (later, {"intent": "proposal"}, {"status": "on-hold"}):
        assert ("Warfarin 5 mg", True) in current(old, other | not_yet)
    assert ("Warfarin 5 mg", True) in current(old, order(9, intent="proposal"))


def test_an_order_without_an_end_goes_on():
    taper = dosed({"boundsDuration": length(5)}, DAILY)
    assert current(order(200, **taper), order(9, status="stopped")) == [("Warfarin 5 mg", False)]


def test_completing_or_holding_an_order_is_no_stop():
    def after(days, name="Warfarin 5 mg", status="completed", **more):
        week = dosed({"boundsDuration": length(7)})
        return [e for _, e in current(order(days, "", name, status=status, **week, **more))]

    assert (after(5), after(40), after(400)) == ([False], [True], [])
    assert (after(5, "Amoxicillin 500 mg"), after(7, "Amoxicillin 500 mg")) == ([False], [])
    assert after(5, status="on-hold") == [False]
    assert after(400, "Amoxicillin 500 mg", courseOfTherapyType={"text": "长期"}) == [True]


def test_three_doses_on_mondays_take_three_weeks():
    mondays = dosed({"count": 3, "dayOfWeek": ["mon"]})
    assert [current(order(since, **mondays))[0][1] for since in (20, 22)] == [False, True]


ERYTHROMYCIN = "Erythromycin 250 mg"
WEEK = {"duration": 7, "durationUnit": "d", **DAILY}


def taken(*repeats, **timing):
    return {"dosageInstruction": [{"timing": {"repeat": e, **timing}} for e in repeats]}


def last_day_on_chart(**more):
    """Counted from the day of writing; ``None`` if the order has no end."""
    record = order(0, "acute", ERYTHROMYCIN, **more)
    for days in range(40):
        day = TODAY + timedelta(days)
        if not chart_of({}, [(b"1", record)], day).medicines.items:
            return days - 1
    return None


def in_the(*times):
    return taken(*({"boundsDuration": length(7), **each} for each in times))


def amounts(dose, quantity):
    dosage = {"timing": {"repeat": DAILY}, "doseAndRate": [{"doseQuantity": {"value": 1, **dose}}]}
    return {
        "dosageInstruction": [dosage],
        "dispenseRequest": {"quantity": {"value": 4, **quantity}},
    }


MORNING, EVENING = {"when": ["MORN"]}, {"when": ["EVE"]}


@pytest.mark.parametrize(
    ("spelled", "last"),
    [
        (taken(WEEK), 6),
        (taken(WEEK, event=[f"{ago(-7)}T12:00:00Z"]), 13),
        (taken(WEEK, event=[ago(30)]), 6),
        (taken(WEEK, event=[ago(0), ago(-21)]), 27),
        (taken(WEEK) | {"dispenseRequest": {"validityPeriod": {"start": ago(-5)}}}, 11),
        (taken(WEEK) | {"dispenseRequest": {"numberOfRepeatsAllowed": 1}}, 13),
        (taken(WEEK) | {"dispenseRequest": {"expectedSupplyDuration": length(30)}}, 6),
        (taken(WEEK | {"durationMax": 10}), 9),
        (in_the(MORNING, MORNING, MORNING), 20),
        (in_the(MORNING, EVENING), 6),
        (in_the(MORNING, EVENING, MORNING, EVENING), 13),
        (in_the({"when": ["MORN", "EVE"]}, MORNING), 13),
        (in_the({"when": ["MORN", "AC"]}, {"when": ["EVE", "AC"]}), 6),
        (in_the({"when": ["CM"]}, {"timeOfDay": ["08:00:00"]}), 13),
        (in_the({"timeOfDay": ["08:00:00"]}, {"timeOfDay": ["20:00:00"]}), 6),
        (in_the({"when": ["PC"]}, EVENING), 13),
        (amounts({"unit": "tablet"}, {"unit": "tablets"}), 1),
        (amounts({}, {}), None),
        (amounts({"code": "1"}, {"code": "1"}), None),
        (taken({"duration": 72, "durationUnit": "h"}, code={"text": "every 3 days"}), None),
        (taken({"duration": 7, "durationUnit": "d"}), None),
        (taken({"duration": 7, "durationUnit": "d"}, code={"text": "Twice daily"}), 6),
    ],
)
def test_a_guessed_end_is_the_latest_that_fits(spelled, last):
    assert last_day_on_chart(**spelled) == last


def test_a_statement_ends_with_the_last_day_that_it_names():
    def stated(last):
        period = {"start": ago(20), "end": ago(last)}
        dosage = [{"timing": {"repeat": {"boundsDuration": length(5)}}}]
        more = {"effectivePeriod": period, "dosage": dosage}
        return order(20, "", ERYTHROMYCIN, resourceType="MedicationStatement", **more)

    assert (current(stated(0)), current(stated(1))) == ([(ERYTHROMYCIN, False)], [])


def test_a_step_that_starts_later_does_not_replace_the_one_that_runs():
    def step(written, starts, name):
        return order(written, name=name, **taken(WEEK, event=[ago(starts)]))

    now, later = step(3, 3, "Warfarin 5 mg"), step(1, -4, "Warfarin 3 mg")
    assert {name for name, _ in current(now, later)} == {"Warfarin 5 mg", "Warfarin 3 mg"}
    assert current(step(9, 9, "Warfarin 5 mg"), step(9, 2, "Warfarin 3 mg")) == [
        ("Warfarin 3 mg", False)
    ]


def test_an_order_that_openmrs_calls_stopped_has_only_expired():
    expired = order(40, "", status="stopped", **taken(WEEK, code={"text": "Twice daily"}))
    assert current(expired) == [("Warfarin 5 mg", True)]
    assert current(expired | {"authoredOn": ago(3)}) == []
    assert current(expired | {"statusReason": {"text": "Bleeding"}}) == []
    assert current(expired | taken(WEEK)) == []
    assert current(expired, order(20, status="stopped")) == []


def test_the_days_of_our_own_prescription_do_not_pass_while_it_waits_to_be_filled():
    def own(last):
        more = {"identifier": [{"system": "urn:p2pmed:prescription", "value": "1"}], **taken(WEEK)}
        paper = {"validityPeriod": {"end": ago(last)}}
        return order(20, "acute", ERYTHROMYCIN, dispenseRequest=paper, **more)

    assert (current(own(0)), current(own(1))) == ([(ERYTHROMYCIN, False)], [])


@pytest.mark.parametrize("fill", [{}, {"expectedSupplyDuration": length(28)}])
def test_refills_do_not_multiply_a_year_of_doses(fill):
    daily = taken({"count": 365, "frequency": 1, "period": 1, "periodUnit": "d"})
    request = {"dispenseRequest": {"numberOfRepeatsAllowed": 12, **fill}}
    for since, is_current in ((300, True), (400, False)):
        record = order(since, "acute", ERYTHROMYCIN, **daily, **request)
        assert bool(chart_of({}, [(b"1", record)], TODAY).medicines.items) is is_current
