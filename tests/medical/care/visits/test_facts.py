"""What others wrote is read for the day's lists, whatever it is; none of it stops them."""

from __future__ import annotations

import json
import random
from datetime import date

import msgspec
import pytest
from typed_lines import condition_of, observation_of

from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.contacts import message, task
from p2pmed.medical.care.visits.day_lists.agenda import DAYS
from p2pmed.medical.care.visits.day_lists.facts import DayFactKind, facts_of, kept
from p2pmed.medical.care.visits.day_lists.lists import rows_of
from p2pmed.medical.care.visits.known_history import known_of
from p2pmed.medical.care.visits.measurements.danger_signs import Danger, find_danger
from p2pmed.medical.care.visits.measurements.number_checks import read_numbers
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.supply.medicines.checks import Checked
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.fhir import dispense_json
from p2pmed.medical.supply.medicines.forms import MedicineProduct
from p2pmed.medical.supply.medicines.gate import CheckedMedicine
from p2pmed.medical.supply.medicines.names import MedicineResolver
from p2pmed.medical.supply.medicines.ordered_product import only_named
from p2pmed.medical.supply.medicines.orders import MedicineOrder

DAY = "2026-12-24"
ABOUT = fhir.VisitSubject(patient=bytes(16), visit="ab" * 16, at=f"{DAY}T08:50:00+08:00")
JUNK = [None, True, -1, 1e9, "", "%", "2026-13-45", "9999-12-31", [], {}, ["a"], {"coding": [5]}]
TODAY = 20_811


def known_from(resources):
    day = date.fromisoformat(DAY)
    return known_of(chart_of({}, [(b"", each) for each in resources], day), day)


def handed(about, text, days=0):
    """A typed medicine as a visit writes it."""
    clear = Checked(found=(), checked=(), unchecked=())
    judged = CheckedMedicine(
        ordered=only_named(text),
        text=text,
        whole=clear,
        shared=clear,
        order=MedicineOrder(product=MedicineProduct(unit=Unit.PIECE), days=days),
    )
    return dispense_json(
        judged,
        about.patient,
        MedicineResolver({}, shipped_catalogue()),
        at=about.at,
        encounter=about.encounter,
    )


def resources():
    """One of each kind that a visit writes."""
    readings = read_numbers({"upper": "138", "lower": "84", "weight": "724"}, months=600, last={})
    planned = fhir.Next(
        start=ABOUT.at,
        end=ABOUT.at,
        needs=("upper",),
        reasons=tuple(fhir.problems_in(ABOUT.catalogue, ["Fever"])),
    )
    return [
        *(raw for _, raw in fhir.numbers(ABOUT, readings)),
        condition_of(ABOUT, "High blood pressure"),
        condition_of(ABOUT, "Miscarriage"),
        observation_of(ABOUT, "Malaria test: negative"),
        handed(ABOUT, "Metformin, 60 tablets, 2 a day", days=30),
        fhir.danger_flag(ABOUT, Danger(level="first", words=("Very sleepy",))),
        fhir.appointment(ABOUT, planned),
        task(ABOUT, kind="call", result="comes", until=DAY),
        task(ABOUT, kind="seen", result="call", record=bytes(32)),
        fhir.encounter(ABOUT, status="arrived", start=ABOUT.at, reasons=["Fever"]),
        fhir.encounter(ABOUT, status="finished", start=DAY, reasons=["Fever"]),
        fhir.last_period(ABOUT, DAY),
        fhir.sign(ABOUT, "Confused"),
        message(ABOUT, "Before food?"),
        b'{"resourceType": "Patient", "deceasedBoolean": true}',
    ]


def test_every_kind_of_fact_comes_from_a_record():
    """Nothing that lists need is kept beside the records."""
    facts = [f for raw in resources() for f in facts_of(raw, record=bytes(32), told=1, mine=False)]
    assert {fact.what for fact in facts} == set(DayFactKind)
    assert {fact.day for fact in facts if fact.what is not DayFactKind.DIED} == {TODAY}


def test_lists_do_not_say_what_others_must_not_read():
    """Nor anything that was typed; the record says it, and the visit's form."""
    for reason, shown in (
        ("Tuberculosis (A15.0)", "Read it in the record"),
        ("her tuberculosis tablets", "Read it in the record"),
        ("Pregnancy check", "Read it in the record"),
        ("肺结核复诊", "Read it in the record"),
        ("beaten by her husband", "Read it in the record"),
        ("Cough, Fever", "Cough, Fever"),
    ):
        raw = fhir.encounter(ABOUT, status="arrived", start=ABOUT.at, reasons=[reason])
        (fact,) = facts_of(raw, record=bytes(32), told=1, mine=True)
        assert fact.text == reason.partition(" (")[0]
        assert [row.text for row in rows_of([fact], TODAY)] == [shown]


[MEASURED] = find_danger([], read_numbers({"upper": "190"}, months=480, last={}), months=480).words


@pytest.mark.parametrize(
    ("words", "shown"),
    [
        (("Fever", MEASURED), "Fever, Pressure, upper 190 mmHg"),
        (("Wants to die", "Cannot breathe"), "Cannot breathe, Read it in the record"),
        (("In labour",), "Read it in the record"),
        (("beaten at home",), "Read it in the record"),
    ],
)
def test_lists_show_usual_danger_signs_only(words, shown):
    """Who is seen first stays so, whatever the list leaves unsaid."""
    raw = fhir.danger_flag(ABOUT, Danger(level="first", words=words))
    (row,) = rows_of(facts_of(raw, record=bytes(32), told=1, mine=True), TODAY)
    assert (row.level, row.danger) == ("first", (shown,))


@pytest.mark.promise("privacy.md", "An entry that mentions a sensitive topic")
def test_every_text_of_a_visit_is_closed_by_what_it_says():
    """A medicine by the illness that it names, and the open mark repeats no secret sign."""
    for make in (fhir.note, fhir.sign, observation_of, condition_of, handed, fhir.taken):
        assert read_resource(make(ABOUT, "Tablets: for HIV")).category == "hiv_sti"
    assert read_resource(handed(ABOUT, "Dolutegravir 50 mg")).category == "medication"
    assert read_resource(fhir.secret_reason(ABOUT, "Period late")).category == "reproductive"
    assert b"HIV" not in fhir.danger_flag(ABOUT, Danger(level="first", words=("HIV wasting",)))


@pytest.mark.parametrize(
    ("typed", "said"),
    [
        ("HIV test: positive", "HIV test: positive"),
        ("疟疾：阳性", "疟疾: 阳性"),
        ("Hb=11.2 g/dl", "Hb: 11.2 g/dL"),
        ("Hb 11.2", "Hb: 11.2 g/dL"),
        ("TB not detected", "TB: not detected"),
        ("Widal 1:160", "Widal: 1:160"),
        ("Covid 19", "Covid 19 [no result yet]"),
    ],
)
def test_a_result_is_found_however_it_is_typed(typed, said):
    """A test that has one does not read as if it were still awaited."""
    assert resource_description(parse_json(observation_of(ABOUT, typed), "record")).line() == said


@pytest.mark.parametrize("typed", ["?malaria", "Malaria?", "Suspected TB (A15.0)", "疑似结核"])
def test_what_is_suspected_is_not_confirmed(typed):
    """Others read the code of the diagnosis, and not the nurse's question mark."""
    told = parse_json(condition_of(ABOUT, typed), "record")
    assert resource_description(told).marks == ("provisional",)
    assert (
        resource_description(parse_json(condition_of(ABOUT, "Tuberculosis"), "record")).marks == ()
    )


def test_who_waits_at_a_hospital_does_not_wait_here():
    """Its export calls her by a name of its own; what was measured counts all the same."""
    for raw in resources():
        other = raw.replace(b"Patient/" + b"0" * 32, b"Patient/17")
        facts = facts_of(other, record=bytes(32), told=1, mine=True)
        assert not any(fact.mine for fact in facts if b"Patient/17" in other)
    (weight,) = [raw for raw in resources() if b"29463-7" in raw]
    baby = {**json.loads(weight), "focus": [{"display": "the baby"}]}
    assert facts_of(json.dumps(baby).encode(), record=bytes(32), told=1, mine=True) == []


def test_what_others_measured_is_the_last_value_too():
    """OpenMRS has another code for the same weight; more than 85 is no number to compare with."""
    (ours,) = [json.loads(raw) for raw in resources() if b"29463-7" in raw]
    quantity = {"value": 70, "unit": "kg", "code": "kg"}
    for code, more, value in (("3141-9", {}, 70), ("29463-7", {"comparator": ">"}, None)):
        members = {**ours, "code": {"coding": [{"code": code}]}, "valueQuantity": quantity | more}
        raw = json.dumps(members).encode()
        (fact,) = facts_of(raw, record=bytes(32), told=1, mine=False)
        assert (fact.code, fact.value) == ("weight", value)


def test_a_visit_s_form_says_how_sure_an_illness_is():
    """A proposal is no medicine, what has ended no illness, and "none known" no allergy."""

    def known(**members):
        return known_from([members])

    suspected = {"verificationStatus": {"coding": [{"code": "differential"}]}}
    illness = {"resourceType": "Condition", "code": {"text": "Tuberculosis"}}
    assert known(**illness, **suspected).problems == ("Tuberculosis (differential diagnosis)",)
    assert known(**illness, abatementDateTime="2019").problems == ()
    order = {"resourceType": "MedicationRequest", "status": "active"}
    drug = {"medicationReference": {"reference": "Medication/1", "display": "Insulin"}}
    assert known(**order, **drug, intent="order").medicines == ("Insulin",)
    assert known(**order, **drug, intent="proposal").medicines == ()
    assert known(**order, **drug, intent="plan", reportedBoolean=True).medicines == ("Insulin",)
    assert known(**order, **drug, intent="plan", doNotPerform=True).allergies
    allergy = {"resourceType": "AllergyIntolerance"}
    assert known(**allergy, code={"text": "No Known Allergies"}).allergies == ()
    assert known(**allergy, code={"text": "Penicillin"}).allergies == ("Penicillin",)


@pytest.mark.parametrize(
    ("system", "code", "needs"),
    [
        ("http://hl7.org/fhir/sid/icd-10", "I10", True),
        ("http://hl7.org/fhir/sid/icd-10-cm", "K86.1", False),
        ("http://hl7.org/fhir/sid/icpc-2", "K86", True),
        ("http://hl7.org/fhir/sid/icd-10", "O10.0", False),
        ("urn:local", "OSTEO", False),
        ("", "OSTEO", False),
    ],
)
def test_an_illness_is_planned_for_by_its_own_code_list(system, code, needs):
    """An inflamed pancreas is no high blood pressure."""
    coding = {"code": code} | ({"system": system} if system else {})
    known = known_from([{"resourceType": "Condition", "code": {"coding": [coding]}}])
    assert bool(known.planned_for) is needs


def test_a_damaged_record_is_passed_over():
    """A hospital's program writes what it likes."""
    dice, whole = random.Random(17), resources()

    def damaged(value):
        if dice.random() < 0.1:
            return dice.choice(JUNK)
        if isinstance(value, dict):
            return {name: damaged(each) for name, each in value.items()}
        return [damaged(each) for each in value] if isinstance(value, list) else value

    for at in range(2_000):
        members = damaged(json.loads(dice.choice(whole)))
        raw = json.dumps(members if isinstance(members, dict) else {}).encode()
        facts = kept(facts_of(raw, record=bytes(32), told=at, mine=at % 2 == 0))
        assert isinstance(list(rows_of(facts, TODAY)), list)
        days = DAYS.summary({"day_fact": [(msgspec.msgpack.encode(each),) for each in facts]})
        assert not list(days) or facts
        assert known_from([parse_json(raw, "record")])


def supply(day, tablets, *, packs="", a_day=1, prescription="7c"):
    """Tablets handed out on a prescription."""
    return {
        "resourceType": "MedicationDispense",
        "status": "completed",
        "medicationCodeableConcept": {"text": f"Amlodipine 5 mg{packs}"},
        "authorizingPrescription": [{"identifier": {"value": prescription}}],
        "daysSupply": {"value": tablets // a_day, "code": "d"},
        "dosageInstruction": [{"text": f"{a_day} a day"}],
        "whenHandedOver": f"{day}T09:00:00+08:00",
    }


ORDER = {
    "resourceType": "MedicationRequest",
    "status": "active",
    "identifier": [{"value": "7c"}],
    "medicationCodeableConcept": {"text": "Amlodipine 5 mg"},
    "authoredOn": DAY,
}


@pytest.mark.parametrize(
    ("supplies", "until"),
    [
        ([supply(DAY, 14), supply(DAY, 16)], "2027-01-23"),
        (
            [supply("2026-12-14", 14, packs=", A1"), supply(DAY, 16, packs=", A2")],
            "2027-01-13",
        ),
        ([supply("2026-10-01", 14), supply(DAY, 16)], "2027-01-09"),
        ([supply(DAY, 14), supply("2026-12-25", 16, a_day=2)], "2027-01-02"),
    ],
    ids=["owed and fetched", "packs", "used up long ago", "another dose"],
)
def test_part_supplies_of_a_medicine_last_one_after_the_other(supplies, until):
    """What is left of one is taken before the next is begun."""
    lasts = known_from([*reversed(supplies), ORDER]).lasts
    assert set(lasts.values()) == {until}


def test_an_order_not_to_give_a_medicine_is_no_medicine():
    """It stands with the allergies, in its own words."""
    known = known_from([ORDER | {"doNotPerform": True}])
    assert (known.medicines, known.allergies) == ((), ("Amlodipine 5 mg [not to be given]",))


def test_a_number_in_another_unit_is_not_read_as_ours():
    """160 pounds are no 160 kg; what is corrected is written with our unit."""
    ((_, raw),) = fhir.numbers(ABOUT, read_numbers({"weight": "72"}, months=600, last={}))
    members = parse_json(raw, "record")
    assert [each.name for each in fhir.readings_of(members)] == ["weight"]
    members["valueQuantity"]["code"] = "[lb_av]"
    assert fhir.readings_of(members) == []


@pytest.mark.parametrize(("result", "count"), [("1+", 0), ("2+", 1), ("3+ or more", 1)])
def test_protein_on_the_antenatal_form_is_a_sign_of_that_day(result, count):
    """It counts beside the pressure that the visit measures."""
    said = {"code": {"coding": [{"code": "20454-5"}]}, "valueString": result}
    raw = json.dumps({"resourceType": "Observation", "effectiveDateTime": DAY, **said}).encode()
    found = facts_of(raw, record=b"", told=0, mine=True)
    assert [each.text for each in found] == [f"Protein {result[:2]} in the urine"] * count
