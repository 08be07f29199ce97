"""What speaks against a prescription, by the example table: found, asked, or not checked."""

from __future__ import annotations

import json
from datetime import date
from fractions import Fraction
from typing import Any

import pytest

from p2pmed.errors import Invalid
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.supply.medicines import patient_facts as knowing
from p2pmed.medical.supply.medicines.checks import Checked, CheckedOrder, check_order_safety
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.in_force import book_of
from p2pmed.medical.supply.medicines.table_file import example, read_table
from p2pmed.medical.supply.medicines.tables import FindingLevel

TODAY = "2027-03-15"
TABLES = book_of([read_table(example()).substances])
WOMAN = {"gender": "female", "birthDate": "1968-05-01"}
YOUNG = {"gender": "female", "birthDate": "2000-05-01"}
CHILD = {"gender": "male", "birthDate": "2026-01-10"}


def allergy(substance: str, reaction: str = "", **more: Any) -> dict[str, Any]:
    seen = (
        [{"manifestation": [{"text": reaction}], **more.pop("seen", book_of([]))}]
        if reaction
        else None
    )
    members = {"code": {"text": substance}, "onsetDateTime": "2019-04-01", "reaction": seen}
    return {"resourceType": "AllergyIntolerance", **members, **more}


def taking(medicine: str, **more: Any) -> dict[str, Any]:
    said = {"medicationCodeableConcept": {"text": medicine}, "status": "active"}
    return {"resourceType": "MedicationStatement", **said, **more}


def weighs(kilograms: str, day: str = "2027-03-01") -> dict[str, Any]:
    return {
        "resourceType": "Observation",
        "status": "final",
        "code": {"coding": [{"system": "http://loinc.org", "code": "29463-7"}]},
        "effectiveDateTime": day,
        "valueQuantity": {"value": kilograms, "code": "kg"},
    }


def known_of(person: Any, records: list[Any], *, today: str, closed: int) -> knowing.PatientFacts:
    sources = [(b"%08d" % at, members) for at, (_, members) in enumerate(records)]
    day = date.fromisoformat(today)
    return knowing.known_of(chart_of(person, sources, day), closed=bool(closed))


def checked(
    medicine: str, *records: dict[str, Any], person: Any = WOMAN, mg: int = 0, closed: int = 0
) -> Checked:
    said = [("", each) for each in records]
    known = known_of(person, said, today=TODAY, closed=closed)
    daily = Fraction(mg * 1_000) if mg else None
    return check_order_safety(CheckedOrder(medicine=medicine, daily=daily), known, TABLES)


def levels(found: Checked) -> list[FindingLevel]:
    return [each.level for each in found.found]


def test_an_allergy_to_the_group_stops_it() -> None:
    """Amoxicillin is a penicillin: what happened, and when, is said."""
    found = checked("Amoxicillin 500 mg", allergy("Penicillin", "face swelled"))
    assert levels(found) == [FindingLevel.STOP]
    assert found.found[0].text == (
        "The patient had face swelled in 2019 from Penicillin. This contains it."
    )
    mild = allergy("amoxicillin", "rash", seen={"severity": "mild"})
    assert levels(checked("Amoxicillin 500 mg", mild)) == [FindingLevel.ASK]


def test_a_related_medicine_is_asked_about() -> None:
    """Cefalexin after penicillin: asked, or stopped after trouble breathing."""
    assert levels(checked("Cefalexin 250 mg", allergy("penicillin", "rash"))) == [FindingLevel.ASK]
    assert levels(checked("Cefalexin 250 mg", allergy("PCN", "rash"))) == [FindingLevel.ASK]
    assert levels(checked("Paracetamol 500 mg", allergy("PCN", "rash"))) == []
    grave = allergy("penicillin", "could not breathe: wheezing")
    assert levels(checked("Cefalexin 250 mg", grave)) == [FindingLevel.STOP]


def test_what_was_refuted_or_is_over_speaks_against_nothing() -> None:
    """A wrong label that somebody has put right does not come back."""
    refuted = allergy("penicillin", verificationStatus={"coding": [{"code": "refuted"}]})
    assert levels(checked("Amoxicillin 500 mg", refuted)) == []


@pytest.mark.parametrize(
    ("code", "asked"),
    [
        ({"text": "No Known Allergies"}, True),
        ({"text": "NKDA"}, True),
        ({"coding": [{"code": "160244002"}]}, True),
        ({"coding": [{"code": "no-known-food-allergies"}]}, False),
        ({"coding": [{"code": "no-allergy-info"}]}, False),
    ],
)
def test_no_allergy_is_none(code: dict[str, Any], asked: bool) -> None:
    """Whoever wrote it, and in words too; of food alone it says nothing about medicines."""
    none = {"resourceType": "AllergyIntolerance", "code": code}
    known = known_of(WOMAN, [("", none)], today=TODAY, closed=0)
    assert (known.allergies, known.asked) == ((), asked)


def test_a_reaction_names_the_substance() -> None:
    """Of a group, or where nothing else does."""
    seen = [{"substance": {"text": "Amoxicillin"}, "manifestation": [{"text": "rash"}]}]
    for code in ({}, {"code": {"text": "Antibiotics"}}):
        members = {"resourceType": "AllergyIntolerance", **code, "reaction": seen}
        assert levels(checked("Amoxicillin 500 mg", members)) == [FindingLevel.STOP]


def test_two_medicines_that_do_not_go_together() -> None:
    """Told once, whichever of the two is prescribed, and with what to do instead."""
    for new, old in (("Ibuprofen 400 mg", "Warfarin 5 mg"), ("Warfarin 5 mg", "Ibuprofen 400 mg")):
        found = checked(new, taking(old))
        texts = [each.text for each in found.found if each.level is FindingLevel.STOP]
        assert texts == ["ibuprofen with warfarin can cause bleeding. Give paracetamol."]


def test_the_same_medicine_twice() -> None:
    """Only what is still in the house counts."""
    given = {
        "resourceType": "MedicationDispense",
        "status": "completed",
        "medicationCodeableConcept": {"text": "Metformin 500 mg"},
        "whenHandedOver": "2027-03-01T09:00:00Z",
        "daysSupply": {"value": "30"},
    }
    found = checked("Metformin 500 mg", given)
    assert [each.text for each in found.found] == [
        "Metformin 500 mg is there already for 16 days. Instead of it, or on top?"
    ]
    old = {**given, "whenHandedOver": "2027-01-01T09:00:00Z"}
    assert levels(checked("Metformin 500 mg", old)) == []


def test_a_decimal_point_in_the_wrong_place() -> None:
    """Ten times a child's dose is stopped, a little more than the most is asked about."""
    tenfold = checked("Paracetamol 500 mg", weighs("10"), person=CHILD, mg=6_000)
    assert tenfold.found[0].level is FindingLevel.STOP
    assert tenfold.found[0].text == (
        "6000 mg a day is 10 times the most for 10 kg. Look at the decimal point."
    )
    assert levels(checked("Paracetamol 500 mg", weighs("10"), person=CHILD, mg=700)) == [
        FindingLevel.ASK
    ]
    assert levels(checked("Paracetamol 500 mg", weighs("10"), person=CHILD, mg=600)) == []
    low = checked("Amoxicillin 250 mg", weighs("11"), person=CHILD, mg=200)
    assert "less than half of the least" in low.found[0].text


def test_a_child_is_weighed_first() -> None:
    """At 14 months a weight of four months ago is too old, whatever the medicine is."""
    found = checked("Paracetamol 120 mg", weighs("8.2", "2026-11-10"), person=CHILD, mg=480)
    assert found.found[0].text == "Weigh the child first. Last weight: 8.2 kg, 2026-11-10."
    strange = checked("Newdrug 100 mg", person=CHILD, mg=200)
    assert [each.text for each in strange.found] == ["Weigh the child first."]
    assert checked("Newdrug eye drops", person=CHILD).found == ()
    assert levels(checked("Paracetamol 120 mg", person=CHILD, mg=480)) == [FindingLevel.ASK]


def test_pregnancy_is_asked_of_those_who_can_be() -> None:
    """Known: stopped; not known: asked; a man, a child or an old woman: not at all."""
    status = {
        "resourceType": "Observation",
        "status": "final",
        "code": {"coding": [{"code": "82810-3"}]},
        "effectiveDateTime": "2027-02-01",
        "valueCodeableConcept": {"coding": [{"code": "77386006"}]},
    }
    assert levels(checked("Valproate 200 mg", status, person=YOUNG)) == [FindingLevel.STOP]
    asked = checked("Valproate 200 mg", person=YOUNG)
    assert "Could the patient be pregnant?" in asked.found[0].text
    assert levels(checked("Valproate 200 mg", person=WOMAN)) == []


def test_kidneys() -> None:
    """Metformin below 30 is stopped; without a value nothing is said."""
    value = {
        "resourceType": "Observation",
        "status": "final",
        "code": {"coding": [{"code": "62238-1"}]},
        "effectiveDateTime": "2027-03-01",
        "valueQuantity": {"value": "28"},
    }
    assert "Kidney value 28 on 2027-03-01" in checked("Metformin 500 mg", value).found[0].text
    assert levels(checked("Metformin 500 mg")) == []
    value["valueQuantity"] = {"value": "30", "comparator": "<"}
    assert "Kidney value <30 on" in checked("Metformin 500 mg", value).found[0].text


@pytest.mark.parametrize(
    ("value", "unit", "grams"), [("154", "lbs", 69_853), ("3400", "gram", 3_400), ("9", "st", None)]
)
def test_a_weight_counts_in_the_unit_of_its_sender(
    value: str, unit: str, grams: int | None
) -> None:
    """An older one in kilograms does not hide it."""
    weight = {**weighs("1"), "valueQuantity": {"value": value, "unit": unit}}
    found = known_of(WOMAN, [("", weight)], today=TODAY, closed=0).weight
    assert (found and round(found.value)) == grams


def test_what_cannot_be_checked_is_said() -> None:
    """Silence would read as "none"."""
    unasked = checked("Amoxicillin 500 mg", closed=3)
    assert unasked.unchecked[0].startswith("allergies: Some records are closed to this place. Ask:")
    assert checked("Amoxicillin 500 mg").unchecked[0].startswith("allergies: nobody has asked. Ask")
    assert "Some records are closed to this place" in unasked.unchecked[1]
    assert "allergies" not in unasked.checked
    none = allergy("x", code={"coding": [{"code": "716186003"}]})
    assert "allergies" in checked("Amoxicillin 500 mg", none).checked
    strange = checked("Amoxicillin 500 mg", taking("Mountain herb tea"))
    assert "interactions with Mountain herb tea: in no table here" in strange.unchecked
    herb = checked("Mountain herb tea")
    assert herb.checked == ()
    assert "in no table here" in herb.unchecked[0]


@pytest.mark.parametrize(
    ("known", "medicine", "same"),
    [
        ("Allergic to Penicillin", "Penicillin V 250 mg", True),
        ("penicillins", "Phenoxymethylpenicillin 250 mg", True),
        ("Pénicilline", "PENICILLIN V", True),
        ("对青霉素过敏", "青霉素V钾片 250 mg", True),
        ("حساسية من البنسلين", "بنسلين 250", True),
        ("sulfa", "Ferrous sulfate 200 mg tablets", False),
        ("Folic acid", "Acetylsalicylic acid 100 mg", False),
        ("Allergic to Penicillin", "Amoxicillin 250 mg", True),
    ],
)
def test_an_allergy_stops_a_medicine_without_any_table(
    known: str, medicine: str, same: bool
) -> None:
    """By its words; where they share none, the allergy is named first of what was not checked."""
    record = known_of(WOMAN, [("", allergy(known))], today=TODAY, closed=0)
    found = check_order_safety(
        CheckedOrder(medicine=medicine, daily=None), record, RuleBook({}, ())
    )
    assert levels(found) == [FindingLevel.STOP if same else FindingLevel.ASK]
    if same:
        assert known in found.found[0].text
    else:
        assert known in found.unchecked[0]
        assert found.unchecked[0].endswith(": ask, and compare")


def test_an_allergy_that_no_table_knows_is_not_called_checked() -> None:
    """Though the medicine is in the table; one to food is left out."""
    found = checked("Amoxicillin 500 mg", allergy("Mountain herb"))
    assert found.unchecked[0] == "Allergic to Mountain herb: ask, and compare"
    assert "allergies" not in found.checked
    food = checked("Amoxicillin 500 mg", allergy("Peanut", category=["food"]))
    assert "allergies" in food.checked
    assert not any("Peanut" in each for each in food.unchecked)


def test_an_order_not_to_give_it_stops_it() -> None:
    """Also where no table knows the medicine."""
    never = taking("Mountain herb", resourceType="MedicationRequest", doNotPerform=True)
    assert levels(checked("Mountain herb tea", never)) == [FindingLevel.STOP]


def test_the_example_claims_no_authority() -> None:
    """It says in every row who made it, and that nobody has confirmed it."""
    assert all("made by a model" in each.source for each in TABLES.values())
    assert not any(each.confirmed_by for each in TABLES.values())
    assert any("confirmed by nobody" in each for each in checked("Amoxicillin").caveats)


@pytest.mark.parametrize(
    ("change", "fault"),
    [
        ({"most_mg_kg_dya": 90}, "nothing is called 'most_mg_kg_dya'"),
        ({"most_mg_day": "a lot"}, "most_mg_day is no number"),
        ({"most_mg_day": -1}, "most_mg_day is no number"),
    ],
)
def test_a_slip_in_a_table_is_named(change: dict[str, Any], fault: str) -> None:
    """A limit that is spelled wrong is not left out."""
    table = json.loads(json.dumps(example()))
    table["substances"][1]["doses"][0] |= change
    with pytest.raises(Invalid, match=fault):
        read_table(table)


def test_the_same_medicine_is_found_without_any_table() -> None:
    """And once, though it was prescribed and given."""
    order = taking("Metformin 500 mg", resourceType="MedicationRequest")
    given = {**order, "resourceType": "MedicationDispense", "status": "completed"}
    given |= {"whenHandedOver": "2027-03-01", "daysSupply": {"value": "30"}}
    known = known_of(WOMAN, [("", order), ("", given)], today=TODAY, closed=0)
    found = check_order_safety(
        CheckedOrder(medicine="metformin 850 mg", daily=None), known, book_of([])
    )
    assert [each.text for each in found.found] == [
        "Metformin 500 mg is there already for 16 days. Instead of it, or on top?"
    ]


def test_a_word_inside_another_by_chance_stops_nothing():
    """Nystatin is no statin; simvastatin is one, and phenoxymethylpenicillin is a penicillin."""
    assert FindingLevel.STOP not in levels(checked("Nystatin drops", allergy("Allergy to statins")))
    for statin in ("Simvastatin 20 mg", "Atorvastatin 20 mg"):
        assert levels(checked(statin, allergy("Allergy to statins"))) == [FindingLevel.STOP]
    assert FindingLevel.STOP not in levels(checked("Atropine sulfate", allergy("Sulfa")))
    assert levels(checked("Phenoxymethylpenicillin 250 mg", allergy("Penicillin"))) == [
        FindingLevel.STOP
    ]


def test_a_baby_s_weight_gives_no_dose_to_its_mother() -> None:
    """It stands in her record, as its focus says."""
    weight = {"code": {"coding": [{"code": "29463-7"}]}, "effectiveDateTime": TODAY}
    weight |= {"resourceType": "Observation", "valueQuantity": {"value": "3.2", "unit": "kg"}}
    assert known_of(WOMAN, [("", weight)], today=TODAY, closed=0).weight is not None
    weight["focus"] = [{"display": "the baby"}]
    assert known_of(WOMAN, [("", weight)], today=TODAY, closed=0).weight is None


def test_an_allergy_to_one_of_a_group_is_asked_about_for_the_others() -> None:
    """Ampicillin after amoxicillin: both are penicillins, and no row names the pair."""
    assert levels(checked("Ampicillin 250 mg", allergy("amoxicillin", "rash"))) == [
        FindingLevel.ASK
    ]
    grave = allergy("amoxicillin", "could not breathe")
    assert levels(checked("Ampicillin 250 mg", grave)) == [FindingLevel.STOP]


def test_an_order_not_to_give_it_holds_for_its_other_names() -> None:
    """And for all of a group that it names."""
    for name in ("Oral amoxicillin", "J01CA04", "Penicillin"):
        never = taking(name, resourceType="MedicationRequest", doNotPerform=True)
        assert levels(checked("Amoxicilina 250 mg", never)) == [FindingLevel.STOP]
        assert levels(checked("Metformin 500 mg", never)) == []


def test_an_old_weight_does_not_hide_a_slip_of_the_decimal_point() -> None:
    """The child is weighed first, and ten times the dose is stopped all the same."""
    old = weighs("8", "2026-11-10")
    found = checked("Paracetamol 120 mg", old, person=CHILD, mg=4_800)
    assert levels(found) == [FindingLevel.STOP, FindingLevel.ASK]
    assert "10 times the most" in found.found[0].text


def test_what_was_handed_out_counts_though_nobody_said_how_long_it_lasts() -> None:
    """For three months: warfarin given yesterday is in the house."""
    given = taking("Warfarin 5 mg", resourceType="MedicationDispense", status="completed")
    recent = {**given, "whenHandedOver": "2027-03-14T09:00:00Z"}
    assert FindingLevel.STOP in levels(checked("Ibuprofen 400 mg", recent))
    assert levels(checked("Ibuprofen 400 mg", {**given, "whenHandedOver": "2026-03-14"})) == []


def test_who_was_not_pregnant_may_be_by_now() -> None:
    """An answer of last autumn silences nothing; that of last week does."""
    status = {
        "resourceType": "Observation",
        "status": "final",
        "code": {"coding": [{"code": "82810-3"}]},
        "valueCodeableConcept": {"coding": [{"code": "no"}, {"code": "60001007"}]},
    }
    old = checked("Valproate 200 mg", {**status, "effectiveDateTime": "2026-10-01"}, person=YOUNG)
    assert "Could the patient be pregnant?" in old.found[0].text
    now = checked("Valproate 200 mg", {**status, "effectiveDateTime": "2027-03-10"}, person=YOUNG)
    assert levels(now) == []


def test_a_pregnancy_that_a_visit_recorded_stops_a_medicine() -> None:
    """By its code, as by a status."""
    coded = {"coding": [{"code": "Z34.9"}]}
    found = {"resourceType": "Condition", "code": coded, "recordedDate": "2027-02-01"}
    assert levels(checked("Valproate 200 mg", found, person=YOUNG)) == [FindingLevel.STOP]


def test_a_doubted_weight_raises_no_limit() -> None:
    """The confirmed one counts, and the child is weighed again."""
    pounds = weighs("18", TODAY) | {"status": "preliminary"}
    found = checked("Paracetamol 500 mg", weighs("8"), pounds, person=CHILD, mg=1_500)
    assert levels(found) == [FindingLevel.STOP, FindingLevel.ASK]


def test_a_dose_is_not_called_checked_without_age_and_weight() -> None:
    """A limit for children by the kilogram cannot be applied; the limit for a day still is."""
    for person in ({"gender": "male"}, CHILD):
        found = checked("Paracetamol 500 mg", person=person, mg=8_000)
        assert "dose" not in found.checked
        assert any(line.startswith("dose: ") for line in found.unchecked)
        assert FindingLevel.STOP in levels(found)


def test_an_allergy_that_cannot_be_compared_asks() -> None:
    """No table knows the herb, so the prescriber compares it before anything is written."""
    assert levels(checked("Amoxicillin 500 mg", allergy("Mountain herb"))) == [FindingLevel.ASK]
