"""A county's pharmacist saves, edits, loads and confirms the rules, and her villages go by them."""

import csv
import re
from datetime import date, timedelta
from io import StringIO

import pytest
from python_calamine import CalamineWorkbook

from p2pmed.errors import Conflict, Invalid
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.vaccines.engine import Shot, schedule_progress
from p2pmed.medical.care.vaccines.table_file import read_schedule, schedule_of
from p2pmed.medical.countries import GENERAL_COUNTRY
from p2pmed.medical.supply.medicines.rulebook.in_force import law_at

KIND = "medicines.load-rules"


@pytest.fixture
async def places(opened_at):
    """A county that has adopted nothing, and a village with the starter set."""
    county, village = await opened_at("County", "county", "shan"), await opened_at("Mu")
    await village.medicines.adopt()
    return county, village


async def registered(node, days, gender="male", **visit):
    patient, born = node.patients.new_pseudonym(), str(date.today() - timedelta(days))
    names = (PatientName(text="Mo"),)
    await node.patients.register(
        Demographics(patient=patient, names=names, birth_date=born, gender=gender)
    )
    if visit:
        await node.visits.record(patient, sure=True, **visit)
    return patient


async def test_a_workbook_is_saved_edited_previewed_loaded_and_taken_back(places, meet, tmp_path):
    """Only the edited lines are written, and a deleted line stays in force."""
    county, village = places
    await county.medicines.save_rules(tmp_path / "rules.xlsx")
    head, *lines = (
        CalamineWorkbook.from_path(tmp_path / "rules.xlsx")
        .get_sheet_by_index(0, load_merged_cells=False)
        .to_python()
    )
    rows = {line[0]: dict(zip(head, line, strict=True)) for line in lines}
    rows["dose.gliclazide.144m"]["most_day"] = "3200"
    rows["pregnancy.warfarin"]["withdrawn"] = "yes"
    del rows["weekly.methotrexate"]
    csv.writer(text := StringIO()).writerows([head, *(each.values() for each in rows.values())])
    before = village.medicines.tables.rules
    preview = await county.tables.preview(KIND, text.getvalue())
    assert preview.fault == ""
    lost, loosened = preview.summary.told
    assert "warfarin is removed: during a pregnancy" in lost
    assert re.search("gliclazide becomes less strict.*320 mg.*3200 mg", loosened)
    load = await county.tables.load(KIND, text.getvalue())
    await meet(county, village)
    after = village.medicines.tables.rules
    differing = {name for name in before if before[name] != after.get(name)}
    assert differing == {"dose.gliclazide.144m", "pregnancy.warfarin"}
    with pytest.raises(Conflict, match="is already in use"):
        await county.medicines.load_rules(
            "id,kind,of,withdrawn\npregnancy.warfarin,pregnancy,warfarin,yes"
        )
    await county.tables.undo(load.load)
    await meet(county, village)
    assert village.medicines.tables.rules == before


@pytest.mark.parametrize("knows_rules", [True, False])
async def test_a_second_table_of_facts_keeps_the_rules_of_the_first(
    places, meet, monkeypatch, knows_rules
):
    """And those that ship; also in a mesh whose rules lack ``medicine.rules``."""
    county, village = places
    if not knows_rules:
        monkeypatch.setattr(
            type(county.desk), "knows", lambda _, kind, __: kind != "medicine.rules"
        )
    for other in ("paracetamol", "zinc"):
        text = f"code;with;level;effect;source\nwarfarin;{other};ask;bleeding;Letter on {other}\n"
        told = await county.prescriptions.publish({"csv": text})
        assert "lost" not in {each.change for each in told.changes}
    await meet(county, village)
    rules = village.medicines.tables.rules
    assert {"pregnancy.warfarin", "interaction.warfarin.zinc"} < rules.keys()
    first = rules["interaction.paracetamol.warfarin"]
    assert (first.source == "Letter on paracetamol") is knows_rules


async def test_the_county_confirms_for_its_villages_and_a_village_cannot(places, meet):
    """A substance's caveat goes once all its rules are confirmed."""
    county, village = places
    patient, names = await registered(village, 15_000), ("dose.zinc.144m",)
    with pytest.raises(Invalid, match="only a health authority"):
        await village.medicines.confirm_rules("Dr Hla", rules=names)
    with pytest.raises(Conflict, match="has changed since"):
        await county.medicines.confirm_rules("Dr Hla", rules=(f"{names[0]}@00000000",))
    for some in (names, tuple(each.id for each in county.medicines.rules("zinc").rules)):
        await county.medicines.confirm_rules("Dr Hla", rules=some)
        await meet(county, village)
        told = await village.medicines.check(patient, "Zinc 20 mg", "1", times=1)
        assert bool(told.caveats) is (some == names)
    assert not village.medicines.rules("zinc", unconfirmed=True).rules


@pytest.mark.parametrize("clinic", [["clinic", "county"]], indirect=True)
async def test_the_page_confirms_the_ticked_rule_as_it_was_shown(clinic):
    """In the reader's language; and it offers the workbook."""
    assert "每日不超过" in await clinic.get("/rules?q=gliclazide", **{"Accept-Language": "zh"})
    page = await clinic.get("/rules?q=gliclazide")
    assert "no more than 320 mg in a day" in re.sub("<[^>]+>", "", page)
    assert ("British National Formulary" in page, "no source" in page) == (True, True)
    seal = re.search(r'name="rule.dose.gliclazide.144m" value="(\w+)"', page)[1]
    await clinic.post("/rules", act="confirm", by="Dr Hla", **{"rule.dose.gliclazide.144m": seal})
    confirmed = [e.id for e in clinic.node.medicines.rules().rules if e.confirmed_by]
    assert confirmed == ["dose.gliclazide.144m"]
    async with clinic.client.get("/rules.xlsx") as answer:
        assert (await answer.read())[:2] == b"PK"


async def test_the_starter_page_leads_to_the_limits_as_they_apply(clinic):
    """A limit below a milligram is not rounded to 0, and limits on results are shown."""
    await clinic.post("/starter/country", act="country", country="cn")
    await clinic.node.medicines.adopt()
    assert 'href="/rules"' in await clinic.get("/starter")
    pages = [await clinic.get(f"/rules?q={name}") for name in ("digoxin", "aminoglycoside")]
    doses, results = (re.sub("<[^>]+>", "", page) for page in pages)
    limits = [float(each) for each in re.findall(r"no more than ([\d.]+) m", doses)]
    assert min(limits) > 0
    assert "Creatinine &gt; 130 umol/L" in results


async def test_a_child_s_dose_without_a_rule_asks_on_the_page_and_in_a_call(clinic):
    node = clinic.node
    await node.medicines.adopt()
    child = await registered(node, 1_100, weight="14")
    told = await node.medicines.check(child, "Bisoprolol 5 mg", "1", times=1)
    assert "No rule gives the dose" in told.against[0]
    form = {"medicine": "Bisoprolol 5 mg", "dose": "1", "times": "1", "days": "3"}
    _, _, page = await clinic.post(f"{await clinic.find('Mo')}/give", act="give", **form)
    assert re.search(r'(?s)role="alert".*no rule for the dose', page)


async def test_a_grave_result_is_a_danger_sign_that_names_no_confidential_test(places):
    """By the county's limit, once it has one."""
    _, village = places
    for test, words in (
        ("Haemoglobin: 3.8 g/dL", ("Haemoglobin 3.8 g/dL",)),
        ("Haemoglobin: 11 g/dL", ()),
        ("CD4 count: 40", ("A test result is grave",)),
    ):
        patient = await registered(village, 900 + len(test))
        assert (await village.visits.record(patient, tests=(test,))).danger.words == words


async def test_a_live_vaccine_is_stopped_by_an_immune_deficiency(places):
    """The injected polio vaccine is not."""
    _, village = places
    baby = await registered(village, 110, diagnoses=("Combined immunodeficiency (D81.9)",))
    for live in ("bcg", "opv", "rota"):
        with pytest.raises(Conflict, match="not safe with it"):
            await village.vaccines.give(baby, live, lot="L1")
    await village.vaccines.give(baby, "ipv", lot="L1")


async def test_a_county_gives_a_notifiable_illness_its_class_and_deadline(places, meet):
    """The law's own classes stay, and lend their names."""
    county, village = places
    await village.medicines.country("cn")
    await county.medicines.load_rules("kind,of,with,hours,source\nnotify,Ebola,甲类,2,Notice 7")
    await meet(county, village)
    law = law_at(village.state(), "shan/mu")
    assert (law.class_of("ebola").names["en"], law.class_of("ebola").hours) == ("Class A", 2)
    assert [law.class_of(each).hours for each in ("chikungunya", "sfts", "cholera")] == [24, 24, 2]


async def test_one_load_adds_a_notifiable_illness_and_one_undo_takes_it_back(places, meet):
    """One that the catalogue lacks, in Chinese too, and one that it did not call notifiable."""
    county, village = places
    lines = ("Scrub typhus (A75.3)", "布鲁氏菌病（A23）", "asthma")
    text = "kind,of,with,hours,source\n" + "".join(f"notify,{e},B,24,Notice 7\n" for e in lines)
    load = await county.tables.load(KIND, text)
    await meet(county, village)
    rows, law = (await village.codes.current()).rows, law_at(village.state(), "shan/mu")
    for name in ("scrub-typhus", "a23", "asthma"):
        assert (rows[name].notify, law.class_of(name).hours) == (True, 24)
    await county.tables.undo(load.load)
    await meet(county, village)
    rows = (await village.codes.current()).rows
    assert ("scrub-typhus" in rows, rows["asthma"].notify) == (False, False)


async def test_a_file_with_few_columns_keeps_the_other_cells_through_its_preview(places):
    """The page and ``tables load`` rewrite a file before the operation reads it."""
    county, _ = places
    await county.tables.load(KIND, "id,kind,of,most_day\ndose.gliclazide.144m,dose,gliclazide,240")
    [rule] = county.medicines.rules("dose.gliclazide.144m").rules
    assert re.search("160 mg.*240 mg", rule.says)


def standing(schedule, code, product, born, *ages):
    shots = [
        Shot(day=born + timedelta(age), products=frozenset([product]), record=b"%d" % age)
        for age in ages
    ]
    found = schedule_progress(schedule, born, shots, shots[-1].day + timedelta(1))
    return next(each for each in found if each.vaccine.code == code)


def test_the_general_schedule_has_the_who_s_intervals():
    """Its decision tables: Polio, row 24; DTP, row 37; HPV, row 12."""
    schedule, born = read_schedule(schedule_of(GENERAL_COUNTRY), since=0).vaccines, date(2010, 1, 1)
    assert standing(schedule, "ipv", "ipv", born, 120).next.due == date(2010, 9, 1)
    late = standing(schedule, "penta", "penta", born, 1_800, 1_830, 2_020)
    assert late.next.earliest == born + timedelta(2_020 + 366)
    assert not standing(schedule, "hpv", "hpv", born, 5_400).next.is_over(date(2026, 1, 1))


async def test_further_doses_of_injected_polio_stand_for_china_s_oral_ones(places):
    """The third for the first, and after four none is needed."""
    _, village = places
    await village.medicines.country("cn")
    schedule, born = village.vaccines.shipped, date(2025, 1, 1)
    ages = (63, 93, 124, 552)
    oral = [standing(schedule, "opv", "五联疫苗", born, *ages[:count]) for count in (2, 3, 4)]
    assert [each.next and each.next.dose for each in oral] == [1, 2, None]
