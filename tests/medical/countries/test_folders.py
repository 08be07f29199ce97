"""Every country's folder is whole, and China's does what a village clinic there needs."""

from __future__ import annotations

import csv
import re
from datetime import date, timedelta
from typing import Any

import pytest

from p2pmed.app.web.catalogues import LOCALE
from p2pmed.errors import Conflict, Invalid
from p2pmed.medical import AllergyIntolerance, catalogue
from p2pmed.medical.care.terminology.catalogue_editor import read_rows
from p2pmed.medical.care.vaccines.schedule_service import shipped_schedule
from p2pmed.medical.countries import GENERAL_COUNTRY, countries, file_of, text_of
from p2pmed.medical.oversight.reports.definitions import has_illness, read_lines
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.public_health.outbreaks.thresholds import must_fit
from p2pmed.medical.supply.medicines import formulary, starter
from p2pmed.medical.supply.medicines.dosing.quantities import strength_of, unit_in_medicine_name
from p2pmed.medical.supply.medicines.gate import Against
from p2pmed.medical.supply.medicines.names import OTHER_MEDICINE_CODE as OTHER_MEDICINE
from p2pmed.medical.supply.medicines.order_figures import NO_UNIT
from p2pmed.medical.supply.medicines.starter import StarterPart

WOMAN = "11010519491231002X"
"""The example of GB 11643."""
BOX, NEXT, OTHER = "81234560000000011111", "81234560000000022222", "87654320000000013333"


@pytest.fixture
async def cun(opened_at: Any) -> Any:
    """A clinic in China that has adopted the starter set."""
    node = await opened_at("Cun")
    await node.medicines.country("CN")
    await node.medicines.adopt()
    return node


async def registered(node: Any, **typed: Any) -> bytes:
    return (await node.patients.receive(family="王", given=("建国",), **typed)).patient


@pytest.mark.parametrize("code", countries())
def test_a_folder_is_whole(code: str) -> None:
    """Each name means one row, with its strength; the report counts the schedule's vaccines."""
    rows, substances = starter.medicines("", code), starter.substances("", code)
    for row in rows:
        assert set(row.ingredients) <= {*substances, OTHER_MEDICINE}
        for name in formulary.medicine_names_of(row):
            assert formulary.meant(rows, name) == [row]
            assert strength_of(name) == strength_of(row.strength), name
    vaccines = [each.code for each in shipped_schedule("", code)]
    read_lines(file_of(code, "month.csv"), {"doses": ["td", *vaccines], "infants": vaccines})
    if code != GENERAL_COUNTRY:  # as a county's table is checked
        read_rows(catalogue.shipped_catalogue(), text_of(code, "catalogue.csv"))
        assert all(e["source"] for e in csv.DictReader(text_of(code, "catalogue.csv").splitlines()))


@pytest.mark.parametrize("code", [e for e in countries() if text_of(e, "glossary.csv")])
def test_the_pages_use_a_countrys_terms(code: str) -> None:
    for term in csv.DictReader(text_of(code, "glossary.csv").splitlines()):
        said = (LOCALE / term["language"] / "LC_MESSAGES" / "p2pmed.po").read_text("utf-8")
        found = [word for word in term["avoid"].split(";") if word in said]
        assert not found, f"write {term['use']}"


async def test_a_name_on_the_box_is_its_row(cun: Any) -> None:
    """Given or only recorded, it has the row's unit and substances: 颗粒 are no capsules."""
    codes = cun.medicines.resolver()
    for row in starter.medicines("", "cn"):
        [name] = (each.name for each in row.names if each.language == "zh")
        assert cun.medicines.row_of(name, unit_in_medicine_name(name)) == row, name
        held = set(codes.product(name).substances)
        assert held == set(row.ingredients) or (name, held) == ("消渴丸", {"sulfonylurea"})
    for one, other in (("格列吡嗪", "格列美脲"), ("诺和灵", "甘精胰岛素"), ("消渴丸", "格列喹酮")):
        assert not codes.product(one).stops(codes.product(other))


async def test_another_country_is_unconfirmed_again(opened_at: Any) -> None:
    node = await opened_at("Mu")
    await node.medicines.adopt()
    for part in StarterPart:
        await node.medicines.confirm(part, "Dr Hla")
    assert not node.medicines.find("nifedipine").medicines
    with pytest.raises(Invalid) as refused:
        await node.medicines.country("atlantis")
    assert refused.value.field == "country"
    await node.medicines.country("cn")
    assert set(node.medicines.starter().unconfirmed) == set(StarterPart) - {StarterPart.COLD}
    assert node.medicines.find("nifedipine").medicines


async def test_the_resident_id_gives_birth_date_and_sex(cun: Any) -> None:
    """Also that of 15 digits. A mistyped one, or somebody else's, is refused and not repeated."""
    for number, born in (("110105 19491231 002x", None), ("110105491231002", "1949")):
        typed = {"family": "王", "identifiers": (number,), "birth_date": born}
        who = cun.patients._typed(None, typed, clock_behind=False)
        assert (who.birth_date, who.gender) == ("1949-12-31", "female")
        assert who.identifiers[0].value == WOMAN
    for wrong in (
        {"identifiers": ("110105194912310021",)},
        {"identifiers": (WOMAN[:-2],)},
        {"identifiers": ("110105201008081",)},  # cut off, it reads as born in 1920
        {"identifiers": (WOMAN,), "gender": "male"},
        {"identifiers": (WOMAN,), "birth_date": "1949-12-30"},
        {"identifiers": (WOMAN,), "age": "30"},
    ):
        with pytest.raises(Invalid) as refused:
            await registered(cun, **wrong)
        assert refused.value.field == "identifiers"
        assert "110105" not in refused.value.with_hint
    estimated = await registered(cun, birth_date="1950")
    known = await cun.patients.put_right(estimated, identifiers=(WOMAN,))
    assert (known.birth_date, known.gender) == ("1949-12-31", "female")


async def test_pinyin_initials_find_people_and_medicines(cun: Any) -> None:
    await cun.search.begin()
    patient = await registered(cun)
    zeng = (await cun.patients.receive(family="曾", given=("梅",))).patient
    hu = (await cun.patients.receive(family="胡", given=("长治",))).patient
    asked = {"wjg": [patient], "WJ": [patient], "zm": [zeng], "wgj": [], "hcz": [hu], "hzz": [hu]}
    for typed, found in asked.items():
        assert [e.patient for e in (await cun.search._patients(name=typed)).patients] == found
    for typed in ("aldp", "络活喜"):
        assert "amlodipine-5-mg-tablet" in [e.code for e in cun.medicines.find(typed).medicines]


async def test_brands_and_mixtures_meet_allergies(cun: Any) -> None:
    patient = await registered(cun, age="40")
    await cun.patients.add(AllergyIntolerance(patient=patient, substance="芬必得、扑热息痛"))
    for medicine in ("布洛芬片 0.2g", "感冒灵颗粒"):
        checked = await cun.medicines.check(patient, medicine, "1", times=1, days=1)
        assert "This contains it" in checked.against[0]
    added = await cun.medicines.check(patient, "硝苯地平片 10mg", "5", times=3, days=1)
    outcomes = {each.name: each.outcome for each in added.checks}
    assert (outcomes["allergies"], outcomes["dose"]) == ("clear", "found")
    assert (await cun.medicines.check(patient, "地高辛片 0.25mg", "3", times=1, days=1)).against
    assert cun.medicines.ingredients("罗红霉素") == ("roxithromycin",)


async def test_a_slow_release_brand_stays_beside_the_plain_tablet(cun):
    patient = await registered(cun, age="60")
    for days_ago, medicine in ((2, "拜新同 30mg"), (1, "心痛定 10mg")):
        at = cun.desk.now_ms() - days_ago * 86_400_000
        await cun.visits.record(patient, reasons=("Cough",), takes=(medicine,), at=at)
    assert len((await cun.charts.read(patient)).medicines.items) == 2
    await cun.patients.add(AllergyIntolerance(patient=patient, substance="硝苯地平"))
    checked = await cun.medicines.check(patient, "拜新同", "1", times=1, days=1)
    assert "This contains it" in checked.against[0]
    succinate = cun.medicines.resolver().product("琥珀酸美托洛尔缓释片 47.5mg")
    assert succinate.substances == ("metoprolol",)


async def test_a_brand_carries_its_form_and_no_other_is_assumed(cun):
    patient, codes = await registered(cun, age="40"), cun.medicines.resolver()
    for name, dose, much in (
        ("美林", "5", "45 ml"),
        ("芬必得", "1", "9 capsules"),
        ("泰诺林", "1", ""),
        ("扶他林 25mg", "1", ""),
        ("泰诺林", "5毫升", "45 ml"),
        ("再林", "1", "9 pieces"),  # nothing says that it has several forms
        ("再林", "5", ""),
    ):
        checked = await cun.medicines.check(patient, name, dose, times=3, days=3)
        assert checked.quantity.split() == much.split()
        assert (NO_UNIT in checked.unchecked) is not bool(much)
    assert codes.product("芬必得 0.3g").code == codes.product("布洛芬缓释胶囊 0.3g").code
    for brand in countries()["cn"].brands:
        [substance] = codes.product(brand).substances
        assert codes.allergen({"text": brand}).substances == (substance,)
        assert codes.product(brand).code != f"{substance}||"
    with pytest.raises(Invalid) as asked:
        await cun.prescriptions.issue(patient, "泰诺林", "1", times=3, days=3)
    assert asked.value.field == "unit"


async def test_a_chinese_warning_has_no_english(cun: Any) -> None:
    """Substances, what they can cause and what to do; the original keeps them."""
    patient = await registered(cun, age="40")
    await cun.medicines.give(patient, "甲硝唑片 0.2g", "1", times=3, days=5, because="asked")
    await cun.medicines.give(patient, "氯吡格雷片 75mg", "1", times=1, days=30, because="asked")
    for medicine, dose in (("藿香正气水", "1支"), ("奥美拉唑肠溶胶囊 20mg", "1")):
        [warning] = (await cun.medicines.check(patient, medicine, dose, times=1, days=1)).against
        said, _, original = ClinicLanguage("zh").warning(warning).partition("<span")
        assert not re.search("[A-Za-z]", said)
        assert "can cause" in original


async def test_a_baby_is_due_by_the_national_schedule(cun: Any) -> None:
    baby = await registered(cun, birth_date=str(date.today() - timedelta(70)))
    lines = (await cun.vaccines.show(baby)).lines
    assert {e.vaccine for e in lines if e.stand in ("due", "late")} == {
        "hepb",
        "bcg",
        "ipv",
        "dtap",
    }
    assert (await cun.vaccines.give(baby, "百白破疫苗")).dose == 1


async def test_either_kind_counts_and_oral_polio_waits(cun: Any) -> None:
    child = await registered(cun, birth_date=str(date.today() - timedelta(700)))

    async def stands() -> dict[str, str]:
        return {each.vaccine: each.stand for each in (await cun.vaccines.show(child)).lines}

    before = await stands()
    assert (before["je-l"], before["ipv"], "je-i" in before) == ("late", "late", False)
    assert before["opv"] not in ("due", "late", "possible")
    with pytest.raises(Conflict, match="after the last dose"):
        await cun.vaccines.give(child, "opv")
    await cun.vaccines.give(child, "乙脑灭活疫苗")
    assert {"je-i", "je-l"} & set(await stands()) == {"je-i"}


async def test_one_case_of_a_notifiable_illness_signals(cun: Any) -> None:
    await cun.visits.record(await registered(cun, age="40"), diagnoses=("布病",))
    assert "brucellosis" in [each.illness for each in (await cun.outbreaks.show()).signals]


@pytest.mark.parametrize(
    ("diagnosis", "illness"),
    [
        ("细菌性痢疾", "dysentery"),
        ("流行性脑脊髓膜炎", "meningococcal-meningitis"),
        ("疟疾", "malaria"),
    ],
)
async def test_no_outbreak_threshold_hides_a_case_to_report(
    cun: Any, diagnosis: str, illness: str
) -> None:
    await cun.visits.record(await registered(cun, age="40"), diagnoses=(diagnosis,))
    [signal] = (await cun.outbreaks.to_report()).signals
    assert [each.id for each in cun.outbreaks.notified(signal.illness)[1]] == [illness]
    await cun.outbreaks.note_reported(signal)
    assert (await cun.outbreaks.to_report()).signals == ()


async def test_one_case_of_each_illness_is_notified_in_its_class(cun: Any) -> None:
    rows, known = cun.outbreaks.watched(), cun.codes.catalogue().rows
    must_fit(("", each) for each in rows)
    single = [
        e for e in rows if (e.count, e.rule, e.number, e.level) == ("cases", "cases", 1, "warn")
    ]
    for group in countries()["cn"].notifiable.classes:
        for illness in group.illnesses:
            fired = (
                e for e in single if has_illness(e.codes, [known[illness].code.replace(".", "")])
            )
            told = {row.id for each in fired for row in cun.outbreaks.notified(each.illness)[1]}
            assert told & set(group.illnesses), illness


def test_each_class_names_notifiable_rows_once():
    for code, country in countries().items():
        classes = country.notifiable.classes if country.notifiable else ()
        named = [illness for each in classes for illness in each.illnesses]
        assert len(named) == len(
            {e for e in named if catalogue.shipped_catalogue(code).rows[e].notify}
        )


async def test_a_trace_code_from_receiving_to_recall(cun: Any, opened_at: Any, meet: Any) -> None:
    patient = await registered(cun, age="40", phones=("13800000000",))
    await cun.medicines.add("布洛芬片 0.2g", gtins=(BOX,))  # by mistake
    await cun.medicines.add("阿莫西林胶囊 0.25g", gtins=(BOX,))
    for more in ({"serials": (OTHER,)}, {"count": 5}):
        with pytest.raises(Invalid):
            await cun.drugs.commission(BOX, "240301", "2090年03月", **more)
    assert (await cun.drugs.commission(BOX, "240301", "2090年03月", (NEXT,))).packs == 2
    assert (await cun.drugs.scan(f"]C0{BOX}")).unseen == ("lot", "expiry")
    checked = await cun.drugs.scan("81234 56000 00000 11111", lot="240301", expiry="2090-03")
    assert (checked.verified, checked.name) == (True, "Amoxicillin 250 mg capsule")
    allergic = await registered(cun, age="70", another_person=True)
    await cun.patients.add(AllergyIntolerance(patient=allergic, substance="青霉素"))
    with pytest.raises(Against):
        await cun.drugs.dispense(BOX, None, allergic)
    assert (await cun.drugs.dispense(BOX, None, patient, because="asked")).receipt.verdict.applied
    assert (await cun.drugs.scan(BOX)).status == "dispensed"
    county = await opened_at("county", "county", "shan")
    await meet(cun, county)
    await county.drugs.recall(BOX[:7] + "0" * 13, "240301", "contamination")
    await meet(cun, county)
    assert (await cun.drugs.scan(NEXT)).recalled
    for named in (NEXT, "阿莫西林胶囊 0.25g"):
        [got] = (await cun.drugs.patients(named, "240301")).patients
        assert (got.serial, got.phone) == (BOX, "13800000000")


async def test_prices_and_recalls_without_a_bar_code(cun: Any, opened_at: Any, meet: Any) -> None:
    name, county = "二甲双胍片 0.5g", await opened_at("county", "county", "shan")
    await county.medicines.country("cn")
    await county.medicines.adopt()
    await county.prices.publish(f"gtin,amount,currency\n{name},0.20,CNY\n")
    await meet(cun, county)
    fair, dear = (cun.prices.check(name, amount, quantity=30) for amount in ("0.15", "0.25"))
    assert (fair.good, fair.part, fair.unit, dear.good) == (True, 450, "tablet", False)
    other = cun.prices.check("二甲双胍片 0.25g", "9")
    assert (other.listed, other.currency) == (None, "CNY")
    assert (await cun.cashier.sell(lines=(f"{name}:30:", "换药:1:6.5"))).issued.total == 1_250
    patient = await registered(cun, age="40")
    await cun.stock.receive(name, "100", lot="Z9", expiry="2090-03")
    await cun.medicines.give(patient, name, "1", times=1, days=5, because="asked")
    await cun.medicines.recall(name, "Z9", "contamination")
    assert [each.patient for each in (await cun.drugs.patients(name, "Z9")).patients] == [patient]
    assert not (await cun.drugs.patients(name, "Z8")).patients


async def test_the_report_and_the_register_say_what_a_village_doctor_typed(cun: Any) -> None:
    mother = await registered(cun, age="28", gender="female")
    period = cun.desk.days.this_day() - 100
    tests = ("血红蛋白: 100 g/L", "血红蛋白: 95 g/L", "血红蛋白: 9.8 g/dL")
    await cun.visits.record(mother, reasons=("产前检查",), last_period=period, tests=tests)
    await cun.medicines.give(mother, "琥珀酸亚铁片", "1", times=1, days=30, happened=True)
    child = (await cun.patients.receive(family="李", age="14个月")).patient
    await cun.visits.record(child, reasons=("儿童体检",))
    month = cun.reports.periods(weekly=False)[0].name
    report, register = await cun.reports.show(month), await cun.reports.register(month)
    assert [each.total for each in report.rows if each.row == "anc_iron"] == [1]
    lines = {each.patient: each for each in register.lines}
    assert (report.not_counted.uncoded, lines[child].months) == (0, 14)
    listed = (each.partition(" (")[0] for each in lines[mother].tests.split(", "))  # with its time
    assert sorted(listed) == sorted(tests)


async def test_pinyin_finds_a_person_on_the_page(clinic: Any) -> None:
    await clinic.node.patients.receive(family="张秀英", age="60")
    await registered(clinic.node)
    asked = {
        "王建国": "wjg wangjianguo wang_jian_guo wangjg wang",
        "张秀英": "zxy ZhangXiuying zhangxiu xiuying",
    }
    for name, typed in ((name, each) for name in asked for each in asked[name].split()):
        _, _, page = await clinic.post("/find", who=typed.replace("_", " "))
        assert (name in page, "Nobody here" in page) == (True, False), typed


async def test_a_doctor_s_usual_words_reach_the_letter_and_the_reports(clinic: Any) -> None:
    node = clinic.node
    await node.medicines.country("cn")
    await node.medicines.adopt()
    await node.stock.receive("莫匹罗星软膏 2%", "10")
    patient = await registered(node, age="64")
    usual = ("高血压2级", "左手皮肤裂伤", "急性阑尾炎？", "流行性感冒", "老毛病")
    await node.visits.record(patient, diagnoses=usual, tests=("甲流抗原 阳性",), note="麦氏点压痛")
    await node.visits.record(patient, reasons=("老毛病",))
    await node.visits.record(patient, diagnoses=("抑郁症",), note="常常哭泣")
    await clinic.post("/to-be-coded", text="老毛病", kind="diagnosis", rows="asthma")
    assert not [each.words for each in (await node.reports.uncoded()).lines]
    handle, form = (await clinic.find("王建国"))[3:], {"to": "/paper", "name": "县医院"}
    for ticked in ("needed", "notes"):
        sent = await clinic.post(
            f"/refer?for={handle}", question="请会诊", **form | {"with": ticked}
        )
        counts = [sent[2].count(each) for each in ("麦氏点压痛", "请会诊", "哭泣", "born about")]
        assert counts == [ticked == "notes", 1, 0, 1]
    month = node.reports.periods(weekly=False)[0].name
    assert "？?" not in await clinic.get(f"/reports/register?period={month}")
    page = await clinic.get(f"/reports?period={month}", **{"Accept-Language": "zh"})
    assert "支" in re.search("莫匹罗星软膏[^<]*", page)[0]


async def test_a_changed_report_and_a_history_read_in_chinese(clinic: Any) -> None:
    node, chinese = clinic.node, {"Accept-Language": "zh"}
    await node.medicines.country("cn")
    await node.medicines.adopt()
    patient, then = await registered(node, age="64"), node.reports.period()[0].last
    await node.reports.sign()
    await node.stock.receive("莫匹罗星软膏 2%", "10", day=then)
    changed = (await clinic.get("/reports", **chinese)).partition('id="changed"')[2]
    assert ("莫匹罗星" in changed, "upirocin" in changed) == (True, False)
    await node.traditional.record(patient, diagnoses=("麻疹",), illnesses=("麻疹", "冠心病？"))
    month = node.reports.periods(weekly=False)[0].name
    assert not (await node.reports.show(month)).not_counted.proposed
    wrong = await node.visits.record(patient, reasons=("咳嗽",))
    await node.visits.withdraw(wrong.receipt.id, reason="never-happened")
    page = await clinic.get(path := await clinic.find("王建国"), **chinese)
    assert ("never happened" in page, bool(re.search("冠心病[^？]", page))) == (False, False)
    assert "Send the letter" not in await clinic.get(f"/refer?for={path[3:]}")
