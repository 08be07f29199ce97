"""Which result is the latest, what words name an allergy, and what a stored medicine says."""

from __future__ import annotations

from datetime import date

import pytest

from p2pmed.medical.catalogue.proposals import allergies_named
from p2pmed.medical.fhir.display.references import Filed, References
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.supply.medicines.stored_medication import medicine_order_in

TODAY = date(2026, 12, 20)


def chart(*resources):
    records = [
        (b"%d" % at, parse_json(encode_json(each), "record")) for at, each in enumerate(resources)
    ]
    return chart_of({}, records, TODAY)


def result(said, at="2026-12-19", name="Potassium", **more):
    told = {"resourceType": "Observation", "status": "final", "code": {"text": name}}
    return told | {"valueString": said, **({"effectiveDateTime": at} if at else {}), **more}


def at(time):
    return f"2026-12-19T{time}:00+08:00"


TUBE = {"specimen": {"display": "Tube 4"}}


@pytest.mark.parametrize(
    ("results", "value", "clears"),
    [
        ([result("6.8", at("08:00")), result("4.1", at("14:00"))], 4.1, True),
        ([result("6.8", at("08:00")), result("4.1", at("08:30"))], 6.8, True),
        ([result("6.8"), result("4.1", at("14:00"))], 6.8, True),
        ([result("6.8", "2026-12-01"), result("4.1", **TUBE)], 6.8, True),
        ([result("4.1", "2026-12-01"), result("6.8", **TUBE)], 6.8, False),
        ([result("6.8", "2026-12-01", **TUBE), result("4.1", **TUBE)], 4.1, False),
        ([result("6.8"), result("4.1", "2027-01-01")], 6.8, True),
        ([result("4.1"), result("9", "2026-12-20", specimen={"display": "尿液"})], 4.1, True),
        ([result("4.1", "2024-01-01")], 4.1, False),
    ],
)
def test_only_a_sure_and_later_result_ends_a_worse_one(results, value, clears):
    for order in (results, results[::-1]):
        found = chart(*order).results.latest["potassium"]
        assert (float(found.value), found.clears) == (value, clears)


def test_of_two_haemoglobins_of_a_day_the_lower_counts():
    both = (result(f"{each} g/dL", name="Haemoglobin") for each in (6, 12))
    assert chart(*both).results.latest["haemoglobin"].value == 6


def test_a_cancelled_report_holds_no_result():
    report = {"resourceType": "DiagnosticReport", "contained": [result("6.8")]}
    found = [chart(report | {"status": e}).results.latest for e in ("final", "cancelled")]
    assert [[*each] for each in found] == [["potassium"], []]


def test_a_listed_result_has_the_time_and_the_specimen_of_its_report():
    urine = {"resourceType": "Specimen", "id": "s", "type": {"coding": [{"code": "122575003"}]}}
    report = {
        "resourceType": "DiagnosticReport",
        "effectiveDateTime": "2026-12-18",
        "specimen": [{"reference": "Specimen/s"}],
        "result": [{"reference": "Observation/o"}],
    }
    every = result("9", at="", id="o"), urine, report
    filed = [Filed(record=b"%d" % n, members=e, document=b"d") for n, e in enumerate(every)]
    named = References(filed).named(filed[0])
    assert (named["effectiveDateTime"], chart(named).results.latest) == ("2026-12-18", {})


def test_neither_time_nor_a_cure_ends_the_allergy_of_an_anaphylaxis_or_a_reason():
    over = {"onsetDateTime": "2020-01-01", "abatementDateTime": "2020-01-03"}
    shock = {"resourceType": "Condition", "code": {"text": "Anaphylaxis"}, **over}
    came = {"resourceType": "Encounter", "status": "finished", "period": {"start": "2021-01-01"}}
    found = chart(shock, came | {"reasonCode": [{"text": "ceftriaxone allergy"}]}).must_not_have
    assert [each.name for each in found.items] == ["ceftriaxone allergy", "Anaphylaxis"]


def test_the_skin_tests_of_the_day_are_known_with_either_result():
    tests = (result("negative", day, "青霉素皮试") for day in ("2026-12-20", "2026-12-01"))
    found = chart(*tests, result("negative", "2026-12-20", "Malaria test"))
    assert (found.skin_tests, found.must_not_have.items) == (["Penicillin skin test: negative"], ())


@pytest.mark.parametrize(
    ("words", "clauses"),
    [
        ("diabetes, allergic to ibuprofen", ["allergic to ibuprofen"]),
        *((e, [e]) for e in ("头孢过敏", "青霉素过敏性休克", "anaphylaxis after amoxicillin")),
        *((e, []) for e in ("no known drug allergies", "pas d'allergie", "否认药物过敏史")),
        *((e, []) for e in ("allergic conjunctivitis", "过敏性结膜炎", "allergy ruled out")),
    ],
)
def test_words_name_an_allergy_unless_they_deny_it(words, clauses):
    assert allergies_named(words) == clauses


@pytest.mark.parametrize(
    ("text", "recorded", "product", "count", "amount"),
    [
        ("Gui Zhi", {"value": 63, "unit": "grams"}, "Gui Zhi", 63, "63 grams"),
        ("Zinc 20 mg", {"value": 2, "unit": "boxes"}, "Zinc 20 mg", 2, "2 boxes"),
        ("Zinc 20 mg, 10 tablets", None, "Zinc 20 mg", 10, "10 tablets"),
        ("Zinc 20 mg, 2 tablets twice a day, 5 days", None, "Zinc 20 mg", 20, "20 tablets"),
        ("Zinc 20 mg, 1 tablet at night", None, "Zinc 20 mg, at night", None, ""),
        ("Zinc 20 mg", None, "Zinc 20 mg", None, ""),
    ],
)
def test_a_stored_amount_is_in_the_records_own_unit_or_unknown(
    text, recorded, product, count, amount
):
    given = {"resourceType": "MedicationDispense", "medicationCodeableConcept": {"text": text}}
    found = medicine_order_in(
        parse_json(encode_json(given | ({"quantity": recorded} if recorded else {})), "record")
    )
    said = found.amount.replace("\u00a0", " ")
    assert (found.product, found.quantity, said) == (product, count, amount)


def test_a_number_in_the_unit_of_an_egfr_may_be_one():
    found = (chart(result(f"12 {e}", name="Clearance X")).results for e in ("mL/min", "mg/L"))
    assert [[one.test for one in each.unread] for each in found] == [["egfr"], []]
