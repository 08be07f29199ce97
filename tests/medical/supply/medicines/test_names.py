"""Product codes: what gets one, and that the chart and the gate go by it."""

from __future__ import annotations

from datetime import date

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from p2pmed.errors import Invalid
from p2pmed.medical.catalogue import shipped_catalogue as catalogue
from p2pmed.medical.catalogue.medicines import PRODUCT, codes_of_system
from p2pmed.medical.catalogue.rows import SUBSTANCE_SYSTEM
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks import CheckedOrder, check_order_safety
from p2pmed.medical.supply.medicines.names import MedicineResolver, medicine_names_of
from p2pmed.medical.supply.medicines.patient_facts import known_of
from tests.medical.oversight.reports.test_counting import person

CODES, DAY = MedicineResolver(starter.substances(), catalogue()), date(2027, 3, 15)


def outcomes(medicine, *records):
    sources = [(b"%d" % at, each) for at, each in enumerate(records)]
    chart = chart_of({"gender": "male", "birthDate": "1970"}, sources, DAY, codes=CODES)
    known = known_of(chart, closed=False)
    found = check_order_safety(
        CheckedOrder(medicine=medicine, daily=None), known, starter.substances()
    )
    return {each.name: each.outcome for each in found.checks}


def taking(words):
    said = {"medicationCodeableConcept": {"text": words}, "status": "active"}
    return {"resourceType": "MedicationStatement", **said}


def test_every_listed_medicine_has_one_code_of_its_own_in_every_language():
    """And an allergy to one of its substances bars it."""
    rows = starter.medicines()
    for row in rows:
        products = [CODES.product(name) for name in medicine_names_of(row)]
        assert len({each.code for each in products}) == 1, row.name
        assert {each.substances for each in products} == {row.ingredients}
        assert all(CODES.allergen({"text": row.ingredients[0]}).bars(e) for e in products)
    assert len({CODES.product(row.name).code for row in rows}) == len(rows)


@settings(max_examples=100, deadline=None)
@given(st.text("qxz好ж", min_size=1, max_size=6), st.sampled_from(["{}", "Zinc {}", "Zinc + {}"]))
@example("q", "Zinc 20 mg, 3 {}")
def test_unknown_words_have_no_substances_and_clear_nothing(word, line):
    """Neither as the medicine nor beside it."""
    words = line.format(word)
    assert CODES.product(words).concept(words) == {"text": words}
    assert "clear" not in outcomes(words).values()
    assert outcomes("Metformin", taking(words))["interactions"] == "unknown"


def test_a_result_that_is_dated_ahead_hides_no_other():
    """A slip of the year would stand as the newest until then."""

    def egfr(value, day):
        said = {"effectiveDateTime": day, "valueQuantity": {"value": value, "unit": "mL/min"}}
        return {"resourceType": "Observation", "code": {"text": "eGFR"}, **said}

    ahead = egfr("90", "2028-03-01")
    assert outcomes("Metformin", egfr("20", "2027-03-01"), ahead)["kidneys"] == "found"
    assert outcomes("Metformin", ahead)["kidneys"] == "unknown"
    assert (
        outcomes("Metformin", egfr("20", "2027-01-01"), egfr("90", str(DAY)))["kidneys"] == "clear"
    )


@pytest.mark.parametrize("keep", [False, True])
async def test_a_coded_brand_is_checked_and_barred_as_its_substance(opened_at, keep):
    """Until then it waits, and the gate says so."""
    node = await opened_at("Mu")
    await node.medicines.adopt()
    mei = await person(node)
    await node.visits.record(mei, takes=("Orfarin 5 mg", "氨氯地平 5mg"))
    said = [e.resource for e in await node.timelines.of(mei) if e.kind == "MedicationStatement"]
    stored = [
        codes_of_system(parse_json(e, "")["medicationCodeableConcept"], PRODUCT) for e in said
    ]
    assert stored == [(), ("amlodipine|5mg|",)]
    before = await node.medicines.check(mei, "Ibuprofen 200 mg tablet")
    assert ("bleeding" in str(before.against), "Orfarin" in str(before.unchecked)) == (False, True)
    await node.reports.code("Orfarin", ("warfarin",), keep=keep)
    assert "bleeding" in str((await node.medicines.check(mei, "Ibuprofen 200 mg tablet")).against)
    assert (await node.episodes.stop(mei, "Orfarin")).ended == ("Orfarin 5 mg",)


async def test_a_prescription_is_coded_by_the_list_or_waits(opened_at):
    """Its words are sealed as a pharmacy of any version reads them, so coding keeps the name."""
    node = await opened_at("Mu")
    await node.medicines.adopt()
    await node.medicines.add("Amlodac 5 mg tablet", ingredients=("amlodipine",))
    mei = await person(node)
    for medicine in ("Amlodac 5 mg tablet", "Orfarin 5 mg"):
        await node.prescriptions.issue(mei, medicine, "1", days=5, because="as before")
    assert [each.words for each in (await node.reports.uncoded()).lines] == ["Orfarin"]
    with pytest.raises(Invalid):
        await node.reports.code("Orfarin", ("warfarin",))
    await node.reports.code("Orfarin", ("warfarin",), keep=True)
    taken = (await node.charts.read(mei)).medicines.items
    assert {each.product.substances for each in taken} == {("amlodipine",), ("warfarin",)}
    assert not (await node.reports.uncoded()).lines


def still_taken(first, later, status="active"):
    records = [
        (b"1", taking(first) | {"effectiveDateTime": "2027-01-01"}),
        (b"2", taking(later) | {"effectiveDateTime": "2027-02-01", "status": status}),
    ]
    return first in [e.name for e in chart_of({}, records, DAY, codes=CODES).medicines.items]


@pytest.mark.parametrize(
    ("first", "later"),
    [
        ("Flucloxacillin 500 mg", "Cloxacillin 250 mg"),
        ("Ampiclox 500 mg", "Ampicillin 250 mg"),
        ("Artemether 40 mg", "Coartem 20/120 mg"),
        ("Morphine 30 mg tablet, 1 twice a day, slow release", "Morphine 10 mg tablet"),
        ("Hydrocortisone 1%", "Hydrocortisone 10 mg"),
        ("Insulin glargine 10 units", "Insulin lispro 4 units"),
    ],
)
def test_another_medicine_replaces_nothing(first, later):
    """Though it shares a row of the safety tables, or the beginning of the line."""
    assert still_taken(first, later)


@pytest.mark.parametrize(
    ("first", "later", "status"),
    [
        ("Lactulose 15 ml", "Lactulose", "stopped"),
        ("Cough syrup 100 ml", "Cough syrup", "stopped"),
        ("Lactulose 15 ml", "Lactulose 30 ml", "active"),
        ("Amlodipine 5 mg, 1 in the morning, 2 boxes", "氨氯地平", "stopped"),
        ("Artemether + Lumefantrine 20/120 mg", "Coartem", "stopped"),
        ("Flucloxacillin 500 mg", "Flucloxacillin 250 mg", "active"),
    ],
)
def test_a_stop_or_a_new_dose_ends_a_record_without_codes(first, later, status):
    """As another program or an earlier version wrote them."""
    assert not still_taken(first, later, status)


@pytest.mark.parametrize("name", ["Flucloxacillin", "氟氯西林", "Ampiclox"])
def test_a_medicine_that_shares_a_row_keeps_its_warnings(name):
    """It has a code of its own, and is a penicillin."""
    allergy = {"resourceType": "AllergyIntolerance", "code": {"text": "Penicillin"}}
    assert CODES.product(name).substances in [("flucloxacillin",), ("ampiclox",)]
    assert CODES.allergen(allergy["code"]).bars(CODES.product(name))
    assert outcomes(name, allergy)["allergies"] == "found"


async def test_stopping_one_entry_ends_no_brand_beside_it(opened_at):
    """The brand may be the slow-release form, which goes on."""
    node = await opened_at("Mu")
    mei = await person(node)
    await node.visits.record(mei, takes=("MST 10 mg", "Morphine 10 mg"))
    await node.reports.code("MST", ("morphine",))
    assert (await node.episodes.stop(mei, "Morphine 10 mg")).ended == ("Morphine 10 mg",)


@pytest.mark.parametrize("how", ["coded", "kept", "listed"])
async def test_what_has_ended_stays_ended_when_its_words_get_a_code(opened_at, how):
    """The stop and the cure were written while the words still waited."""
    node = await opened_at("Mu")
    mei, illness = await person(node), "sugar and pressure"
    await node.visits.record(mei, takes=("Orfarin 5 mg",), diagnoses=(illness,))
    await node.episodes.stop(mei, "Orfarin")
    await node.episodes.cure(mei, illness)
    await node.reports.code(illness, ("E11", "I10"))
    if how == "listed":
        await node.medicines.add("Orfarin 5 mg tablet", ingredients=("warfarin",))
    else:
        await node.reports.code("Orfarin", ("warfarin",), keep=how == "kept")
    chart = await node.charts.read(mei)
    assert [each.name for each in (*chart.medicines.items, *chart.problems.items)] == []
    assert [each.product.substances for each in chart.medicines.past] == [("warfarin",)]


def test_a_coded_dose_still_replaces_the_uncoded_one_before_it():
    """Coding leaves out what another place handed out."""
    old = taking("Orfarin 5 mg") | {"effectiveDateTime": "2027-01-01"}
    new = taking("Orfarin 3 mg") | {"effectiveDateTime": "2027-02-01"}
    new["medicationCodeableConcept"]["coding"] = [{"system": SUBSTANCE_SYSTEM, "code": "warfarin"}]
    chart = chart_of({}, [(b"1", old), (b"2", new)], DAY, codes=CODES)
    assert [each.name for each in chart.medicines.items] == ["Orfarin 3 mg"]
