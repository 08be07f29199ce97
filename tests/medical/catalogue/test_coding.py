"""From words that wait to their codes, and a county's own rows, on real nodes."""

from __future__ import annotations

import json
import threading
from datetime import date

import pytest

from p2pmed.errors import Invalid
from p2pmed.functions.answers import plain
from p2pmed.functions.typed_lookups import day_number_of
from p2pmed.medical import AllergyIntolerance, Correction, Encounter
from p2pmed.medical.care.monitoring.facts import facts_of
from p2pmed.medical.care.terminology.catalogue_editor import SHEET, read_rows
from p2pmed.medical.care.terminology.formatters import rows as row_lines
from p2pmed.medical.care.visits import ChargedVisit, charges_of
from p2pmed.medical.catalogue import ConceptCatalogue, shipped_catalogue
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.insurance.scheme.charge_items import in_product
from p2pmed.medical.insurance.scheme.formatters import decided
from p2pmed.medical.supply.medicines import MEDICINE_LIST_SYSTEM
from tests.medical.oversight.reports.test_counting import MONTH, person, totals, visit

DAY = "2025-03-10"
PRODUCT = """what,code,name,value,percent,kind
product,,,family
currency,,,CNY
lump_sum,,,90.00
place,shan/mu
exclude,E11
item,opd,Consultation,10.00,100,consultation
item,t1,Paracheck,20.00,100,test
item,m1,Paracetamol 500mg tab,0.10,100,medicine
"""


async def waiting(node):
    return {(each.kind, each.words) for each in (await node.reports.uncoded()).lines}


async def signals(node):
    return {(each.illness, each.deaths) for each in (await node.outbreaks.show()).signals}


async def test_words_wait_until_somebody_codes_them(opened_at):
    """Reason, diagnoses and test each reach their row; a positive test confirms the case."""
    node = await opened_at("Mu")
    mei = await person(node)
    await visit(
        node, mei, DAY, "Malaria + anaemia", reasons=("hot body",), tests=("Paracheck: Pf",)
    )
    names = "malaria", "malaria_s", "anaemia", "other", "fever", "positive", "visits"
    assert await totals(node, *names) == (0, 1, 1, 0, 0, 0, 1)  # two proposals
    assert (await node.reports.show(MONTH)).not_counted.uncoded == len(await waiting(node)) == 2
    await node.reports.code("Malaria + anaemia", ("malaria", "Anemia"))
    await node.reports.code("hot body", ("fever",))  # it need not be coded, but may
    assert await totals(node, *names) == (0, 1, 1, 0, 1, 0, 1)
    with pytest.raises(Invalid, match="result"):
        await node.reports.code("Paracheck: Pf", ("malaria-test",))
    await node.reports.code("Paracheck: Pf", ("malaria-test: positive",))
    assert await totals(node, *names) == (1, 0, 1, 0, 1, 1, 1)
    await node.visits.record(mei, reasons=(await node.visits.before(mei)).problems)
    assert await waiting(node) == set()


@pytest.mark.parametrize("keep", [False, True])
async def test_stored_words_that_the_catalogue_has_learnt_can_still_be_coded(opened_at, keep):
    """An earlier release stored them without a code, and listed them."""
    node = await opened_at("Mu")
    mei = await person(node)
    await visit(node, mei, DAY, reasons=("Cough",))
    said = {"code": {"text": "chest infection"}, "recordedDate": DAY, "subject": {"display": "M"}}
    await node.patients.add(json.dumps({"resourceType": "Condition", **said}).encode(), patient=mei)
    assert (await waiting(node), await totals(node, "malaria_s")) == (set(), (0,))
    assert (await node.reports.code("chest infection", ("malaria",), keep=keep)).entries == 1
    assert await totals(node, "malaria_s") == (1,)


async def test_coding_a_secret_closes_its_words(opened_at):
    """Also where the wording is kept; the other illness of the same line stays open."""
    node = await opened_at("Mu")
    mei = await person(node)
    await visit(node, mei, DAY, "RVD", "RVD + gout", note="takes her tablets")
    await visit(node, mei, "2025-03-11", "RVD")
    await node.reports.code("RVD + gout", ("gout", "hiv"))
    await node.reports.code("RVD", ("hiv",), keep=True)
    saved = await node.visits.record(mei, diagnoses=("rvd",))
    assert (saved.closed, await waiting(node)) == (("rvd",), set())
    problems = (await node.charts.read(mei)).problems.items
    assert [e.name for e in problems if not node.closing.is_closed(e.record)] == ["Gout"]
    notes = [e for e in await node.timelines.of(mei) if e.kind == "ClinicalImpression"]
    assert any(node.closing.is_closed(each.id) for each in notes)


async def test_an_allergy_in_words_becomes_one_entry_for_each_substance(opened_at):
    """One that names its substance does not wait."""
    node = await opened_at("Mu")
    mei = await person(node)
    for words in ("Penicillin", "eggs or that white sulfa pill"):
        await node.patients.add(AllergyIntolerance(patient=mei, substance=words, recorded=DAY))
    assert await waiting(node) == {("allergy", words)}
    await node.reports.code(words, ("egg", "Co-trimoxazole"))
    assert await waiting(node) == set()
    assert len((await node.charts.read(mei)).must_not_have.items) == 3


async def test_a_county_and_a_clinic_extend_the_catalogue(opened_at, meet):
    """Older records count by new rows and names; a clinic's name holds there alone."""
    county = await opened_at("Office", "county", "shan")
    mu, north = await opened_at("Mu"), await opened_at("North", "clinic", "shan/north")
    await mu.visits.record(await person(mu), diagnoses=("恙虫病", "rice water"))
    await meet(county, mu)
    await mu.outbreaks.send()
    await county.codes.publish(SHEET.example)
    await meet(county, mu)
    assert (await county.outbreaks.show()).not_counted.uncoded == 2
    assert await signals(mu) == {("scrub-typhus", 0)}
    await mu.reports.code("rice water", ("cholera",), keep=True)
    await meet(county, mu, north)
    assert (await signals(mu), await waiting(mu)) == ({("scrub-typhus", 0), ("cholera", 0)}, set())
    assert north.codes.catalogue().named("打摆子", ["illness"]).code == "B54"
    assert north.codes.catalogue().named("rice water", ["illness"]) is None
    assert row_lines(plain(await mu.codes.rows("rice watter")))[0].startswith("cholera")
    await mu.codes.wording("Rice-water", "cholera", forget=True)
    assert await waiting(mu) == {("diagnosis", "rice water")}
    for old, new in (
        ("A75.3", "T2DM"),
        ("tsutsugamushi", "Cholera"),
        ("ss,,", "ss,A00,"),
        ("28", "x"),
    ):
        with pytest.raises(Invalid, match="line"):
            await county.codes.publish(SHEET.example.replace(old, new))


async def test_an_outcome_counts_only_if_it_was_recorded(opened_at):
    """A birth, and what somebody died of."""
    node = await opened_at("Mu")
    for words in ("Miscarriage", "Postnatal check", "Childbirth"):
        await visit(node, await person(node), DAY, words)
    assert await totals(node, "delivered") == (1,)
    assert (await node.reports.show(MONTH)).not_counted.no_outcome == 1
    bitten, unseen = await person(node), await person(node)
    await node.visits.record(bitten, diagnoses=("Diarrhoea",))
    for patient, cause in ((bitten, "Snake bite"), (unseen, "Measles")):
        await node.patients._correct(patient, Correction(died=str(clinic_today(node))))
        await node.episodes.death(patient, cause)
    assert await signals(node) == {("measles", 1)}
    assert (await node.outbreaks.show()).not_counted.no_cause == 0


async def test_waiting_words_never_silence_a_danger(opened_at):
    """145/95 matters only in a pregnancy, so the visit asks."""
    node = await opened_at("Mu")
    for words, asks in (("G2 at term", True), ("Cough", False)):
        saved = await node.visits.record(
            await person(node), reasons=(words,), upper="145", lower="95"
        )
        assert any("Is she pregnant" in each for each in saved.danger.again) is asks


async def test_a_code_counts_in_whichever_field_it_was_typed(opened_at):
    """A sugar among the tests, and a fit or a suspicion among the reasons."""
    node = await opened_at("Mu")
    for said in ({"tests": ("Glucose: 2.0",)}, {"reasons": ("抽搐", "疑似麻疹")}):
        child = await person(node, str(clinic_today(node).year - 2))
        assert (await node.visits.record(child, **said)).danger.level == "first"
    assert await signals(node) == {("measles", 0)}


async def test_an_item_is_tied_once_and_nothing_leaves_a_claim_unnamed(opened_at, meet):
    """An exclusion goes by the code, whichever name was typed."""
    node, insurer = await opened_at("Mu"), await opened_at("Fund", "insurer", "shan/fund")
    await node.medicines.adopt()
    await insurer.scheme.publish(PRODUCT)
    await meet(node, insurer)
    assert [code for code, _ in (await node.scheme.sign("family")).untied] == ["t1", "m1"]
    await node.scheme.tie("family", "m1", "Paracetamol 500 mg tablet")
    assert (await node.scheme.tie("family", "t1", "Malaria test")).untied == ()
    mei = await person(node)
    await node.scheme.enrol("family", members=(mei,))
    await node.scheme.pay(mei, "90.00", "R-100200")
    tests, gives = (
        ("mRDT: +ve", "Quux: 3", "Hb", "malaria: not done"),
        ("对乙酰氨基酚 500 mg, 10 tablets",),
    )
    await node.visits.record(
        mei, diagnoses=("T2DM",), tests=tests, sugar="6", gives=gives, happened=True
    )
    quote = (await node.scheme.claim(mei)).quote
    assert {each.item for each in quote.lines} == {"opd", "t1", "m1"}
    assert {each.name for each in quote.unclaimed} == {"Quux", "Hb", "Sugar", "malaria"}
    assert (quote.uncoded, quote.insurer_pays) == (1, 0)


async def test_signing_ties_an_exact_name_to_the_code_of_the_list(opened_at, meet):
    """What a later record calls the medicine no longer matters."""
    node, insurer = await opened_at("Mu"), await opened_at("Fund", "insurer", "shan/fund")
    await node.medicines.adopt()
    row = next(iter(node.medicines.rows().values()))
    await insurer.scheme.publish(PRODUCT.replace("Paracetamol 500mg tab", row.name))
    await meet(node, insurer)
    await node.scheme.sign("family")
    [product] = node.scheme.book.products()
    concept = {"coding": [{"system": MEDICINE_LIST_SYSTEM, "code": row.code}], "text": "Renamed"}
    given = {"resourceType": "MedicationDispense", "status": "completed"}
    parts = ((b"1", given | {"medicationCodeableConcept": concept}),)
    care = ChargedVisit(record=b"", first_day=1, last_day=1, emergency=False, parts=parts)
    catalogue = node.codes.catalogue()
    found = in_product(product, charges_of(care, catalogue), lambda _: 0, catalogue)
    assert [each.item for each in found] == ["opd", "m1"]


async def test_a_part_of_a_medicines_name_waits_and_is_not_counted(opened_at, meet):
    """Although the medicine has its substance. A substance with its strength is a product."""
    node = await opened_at("Mu")
    rows = "part,Part,given,mol 500 mg tab\nwhole,Whole,given,paracetamol 500 mg tablet"
    rows += "\nshort,Short,given,paracetamol 500\nweak,Weak,given,paracetamol 100"
    county = await opened_at("County", "county", "shan")
    await county.reports.publish(f"row,label,count,codes\n{rows}", since=day_number_of(DAY))
    await meet(node, county)
    await visit(node, await person(node), DAY, gives=("Paracetamol 500 mg tablet, 10 tablets",))
    report = await node.reports.show(MONTH)
    assert ([each.total for each in report.rows], report.not_counted.uncoded) == ([0, 1, 1, 0], 1)


@pytest.mark.parametrize(("code", "to_read"), [("timing", False), ("to-read", True)])
def test_a_readings_note_stays_what_it_was_taken_for(code, to_read):
    """Whatever its words would be taken for today."""
    reading = {
        "resourceType": "Observation",
        "status": "final",
        "code": {"coding": [{"system": "http://loinc.org", "code": "8867-4"}]},
        "method": {"text": "Measured at home"},
        "performer": [{"reference": "Patient/1"}],
        "effectiveDateTime": DAY,
        "valueQuantity": {"value": 80, "code": "/min"},
        "extension": [{"url": "urn:p2pmed:monitoring:note", "valueCode": code}],
        "note": [{"authorReference": {}, "text": "fasting" if to_read else "en ayunas"}],
    }
    [taken] = facts_of(
        b"", parse_json(json.dumps(reading).encode(), "record"), written_ms=1, mine=True
    )
    assert taken.origin.to_read is to_read


async def test_the_list_is_worked_through_on_its_page(clinic):
    """*Today* leads to it while something waits."""
    await clinic.node.visits.record(await person(clinic.node), tests=("Hb: 95",))
    assert "Haemoglobin: 95 g/L" in await clinic.get("/to-be-coded")
    assert "/to-be-coded" in await clinic.get("/today")
    form = {"act": "code", "kind": "test", "text": "Haemoglobin: 95"}
    assert (await clinic.post("/to-be-coded", **form, rows="gout"))[0] == 400
    assert (
        "Nothing needs a diagnosis code"
        in (await clinic.post("/to-be-coded", **form, rows="Hb: 95 g/L"))[2]
    )


@pytest.mark.parametrize("line", ["creatinine,test,,,mg/dL,us", "k,test,6298-4,Bedside K,,us"])
def test_no_row_takes_a_test_from_the_medicine_checks(line):
    """By another unit, or by a second row with its code."""
    with pytest.raises(Invalid, match="cannot be"):
        read_rows(shipped_catalogue(), f"id,kind,code,en,units,source\n{line}\n")


async def test_coming_to_give_birth_is_no_birth(opened_at):
    """She may be sent on, or home, and is then still pregnant."""
    node = await opened_at("Mu")
    mei, month = await person(node), str(clinic_today(node))[:7]
    for said, state, births in (
        ({"diagnoses": ("Pregnancy",)}, "known", 0),
        ({"reasons": ("Delivery",)}, "known", 0),
        ({"reasons": ("Delivery",), "diagnoses": ("Delivery",)}, "none", 1),
    ):
        await node.visits.record(mei, **said)
        assert (await node.charts.read(mei)).pregnancy.state == state
        rows = (await node.reports.show(month)).rows
        assert [each.total for each in rows if each.row == "delivered"] == [births]


async def test_a_second_cause_of_death_replaces_the_first(opened_at):
    """The case stays. To rule out one illness says nothing against another."""
    node = await opened_at("Mu")
    mei = await person(node)
    await node.visits.record(mei, diagnoses=("Measles, confirmed",))
    await node.patients._correct(mei, Correction(died=str(clinic_today(node))))
    for cause, deaths in (("Measles", 1), ("Gout, ruled out", 1), ("Stroke", 0), ("Measles", 1)):
        await node.episodes.death(mei, cause)
        assert await signals(node) == {("measles", deaths)}


async def test_a_notifiable_row_gives_its_own_signal(opened_at):
    """Under a wider threshold, after its code is corrected, and by a test for its category."""
    node, head = await opened_at("Mu"), "id,kind,code,en,notify,results,about,source\n"
    await node.codes.publish(f"{head}orf,illness,J18.8,Orf,yes,,,us")
    await node.visits.record(await person(node), diagnoses=("Orf",))
    assert await signals(node) == {("orf", 0)}
    await node.codes.publish(f"{head}orf,illness,B08.0,Orf,yes,,,us")
    assert await signals(node) == {("orf", 0)}
    assert not (await node.outbreaks.cases("pneumonia")).lines
    await node.codes.publish(f"{head}pox,test,,Pox PCR,,negative positive,B08,us")
    await node.visits.record(await person(node), tests=("Pox PCR: positive",))
    assert await signals(node) == {("orf", 0), ("pox", 0)}


@pytest.mark.parametrize("line", ["R50.9,Mystery fever,yes", "B05.9,Harmless rash,"])
def test_rows_of_one_code_are_notified_alike(line):
    """Signals go by the code, so the other row's cases would raise them."""
    with pytest.raises(Invalid, match="code cannot be"):
        read_rows(shipped_catalogue(), f"id,kind,code,en,notify,source\nx,illness,{line},us\n")


async def test_a_claim_is_marked_while_an_exclusion_cannot_be_judged(opened_at, meet):
    """It is settled as released versions did, unless the clinic codes it and claims again."""
    node, insurer = await opened_at("Mu"), await opened_at("Fund", "insurer", "shan/fund")
    await insurer.scheme.publish(PRODUCT)
    await meet(node, insurer)
    await node.scheme.sign("family")
    claims = []
    for number, words in enumerate(("Gout", "odd knee", "sugar trouble")):
        mei = await person(node)
        await node.scheme.enrol("family", members=(mei,))
        await node.scheme.pay(mei, "90.00", f"R-10020{number}")
        await node.visits.record(mei, diagnoses=(words,))
        claims.append((await node.scheme.claim(mei)).receipt.id)
    await meet(node, insurer)
    assert [insurer.scheme.show(e).status for e in claims] == ["certain", "uncertain", "uncertain"]
    await node.reports.code("sugar trouble", ("T2DM",))
    await node.scheme.withdraw(claims[2])
    assert (await node.scheme.claim(mei)).quote.certain
    await meet(node, insurer)
    done = await insurer.scheme.settle()
    assert (done.owed, done.waiting, done.uncoded) == ({"CNY": 2000}, 0, (claims[1],))
    assert claims[1].hex()[:12] in decided(plain(done))[-1]


@pytest.mark.parametrize("words", ["Syphilis", "lues", "Gout"])
async def test_prescriptions_are_restricted_with_their_visit(opened_at, words):
    """Written before or after it is saved, and also if its diagnosis is coded later."""
    node = await opened_at("Mu")
    mei = await person(node)
    await visit(node, mei, DAY, "Gonorrhoea")
    await node.prescriptions.issue(mei, "Zinc 20 mg tablet", "1", days=5)
    await node.visits.record(mei, diagnoses=(words,))
    issued = await node.prescriptions.issue(
        mei, "Doxycycline 100 mg tablet", "1", days=14, because="Not pregnant"
    )
    assert issued.closed is (words == "Syphilis")
    if words == "lues":
        await node.reports.code(words, ("syphilis",))
    orders = [e for e in await node.timelines.of(mei) if e.kind == "MedicationRequest"]
    assert [node.closing.is_closed(e.id, mei) for e in orders] == [words != "Gout"] * 2
    assert [b'"security"' in e.resource for e in orders] == [words != "Gout"] * 2


async def test_a_long_catalogue_is_built_off_the_loop(opened_at, meet, monkeypatch):
    """Whichever reader is the first to need its new rows."""
    county, mu = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    mei, threads, extended = await person(mu), set(), ConceptCatalogue.extended

    def noted(*arguments):
        if arguments[0] is shipped_catalogue():
            threads.add(threading.current_thread())
        return extended(*arguments)

    head = "id,kind,en,source\n"
    await county.codes.publish(head + "".join(f"r{n},illness,Ill {n},us\n" for n in range(400)))
    for number, read in enumerate(
        (mu.outbreaks.show, mu.reports.uncoded, lambda: mu.visits.record(mei, note="well"))
    ):
        await county.codes.publish(f"{head}new{number},illness,New {number},us")
        with monkeypatch.context() as patch:
            patch.setattr(ConceptCatalogue, "extended", noted)
            await meet(county, mu)
            await read()
            assert f"new{number}" in mu.codes.catalogue().rows
    assert threading.current_thread() not in threads


async def test_a_sugar_waits_for_its_unit(opened_at):
    """3,5 is low in mmol/L and high in g/L. A county whose meters all agree can say so."""
    node = await opened_at("Mu")
    saved = await node.visits.record(await person(node), tests=("Glycémie: 3,5",))
    assert "blood-sugar: 3.5 g/L" in [each.pick for each in saved.counts_as[0].options]
    assert await waiting(node) == {("test", "Blood sugar: 3,5")}
    await node.codes.publish("id,kind,range,source\nblood-sugar,test,0.5-33.3,us")
    assert await waiting(node) == set()


async def test_results_under_an_unknown_code_wait_together(opened_at):
    """Each keeps its value. A county's row for the code ends the wait too; a weight is no test."""
    node = await opened_at("Mu")
    mei = await person(node)
    for code, name, value, unit in (
        ("32713-0", "K art", 4, "mmol/L"),
        ("32713-0", "K art", 6.8, "mmol/L"),
        ("2601-3", "Mg", 1, "mmol/L"),
        ("2075-0", "Cl", 100, "mmol/L"),
        ("29463-7", "Weight", 60, "kg"),
    ):
        result = {
            "resourceType": "Observation",
            "status": "final",
            "code": {"coding": [{"system": "http://loinc.org", "code": code, "display": name}]},
            "effectiveDateTime": str(clinic_today(node)),
            "valueQuantity": {"value": value, "unit": unit},
        }
        await node.patients.add(json.dumps(result).encode(), patient=mei)
    assert await waiting(node) == {("test", "K art"), ("test", "Mg"), ("test", "Cl")}
    assert (await node.reports.code("K art", ("potassium",))).entries == 2
    await node.codes.publish("id,kind,code,en,units,source\nmg,test,2601-3,Magnesium,mmol/L,us")
    assert await waiting(node) == {("test", "Cl")}
    await node.reports.code("Cl", ("other-test",))
    assert await waiting(node) == set()
    await node.medicines.adopt()
    assert "Potassium 6.8" in str((await node.medicines.screen(mei, "Enalapril 5 mg")).against)


async def test_a_medicine_counts_by_its_substance_or_waits(opened_at):
    """In the report, which says how many might count, and in the advice."""
    node = await opened_at("Mu")
    for name in ("硫酸亚铁片", "Ferrous sulfate 200 mg, 30 tablets", "FeFol", "Iron-free tonic"):
        await visit(node, await person(node), DAY, "Pregnancy", gives=(name,))
    assert await totals(node, "anc_iron") == (2,)
    assert await waiting(node) == {("medicine", "FeFol"), ("medicine", "Iron-free tonic")}
    await node.reports.code("Iron-free tonic", ("other-medicine",))
    assert (await node.reports.show(MONTH)).not_counted.uncoded == 1
    await node.reports.code("FeFol", ("iron",), keep=True)
    assert (await totals(node, "anc_iron"), await waiting(node)) == ((3,), set())
    await node.codes.wording("FeFol", "medicine.iron", forget=True)
    assert await waiting(node) == {("medicine", "FeFol")}
    mei = await person(node)
    await node.visits.record(mei, takes=("Wosulin",))
    assert "Ask your" in (await node.monitoring.advice(mei)).lines[0].text
    await node.reports.code("Wosulin", ("insulin",))
    assert any("too low" in each.text for each in (await node.monitoring.advice(mei)).lines)


async def test_a_programs_wrong_date_is_kept_and_marked(opened_at, caplog):
    """``node.submit`` has no way to say that the clock or the birth date is what is wrong."""
    node = await opened_at("Mu")
    mei = await person(node)
    for day in ("1901-01-01", "2999-01-01", str(date.today())):
        await node.submit(Encounter(patient=mei, period_start=day))
    visits = [e for e in await node.timelines.of(mei) if e.kind == "Encounter"]
    doubts = [{"before the birth", "dated ahead"}.intersection(e.marks) for e in visits]
    assert doubts == [{"before the birth"}, {"dated ahead"}, set()]
    assert [e.id.hex()[:16] in caplog.text for e in visits[1:]] == [True, False]
