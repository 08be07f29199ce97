"""No English word of ours is visible on the Chinese pages, letters, prints and files of a clinic.

People type Chinese only, so every Latin word is ours. The wordings of old records are switched
off: what is written today must carry its own templates and values.
"""

from __future__ import annotations

import csv
import json
import re
from datetime import timedelta
from html import unescape
from io import BytesIO
from urllib.parse import urljoin
from zipfile import ZipFile

import pytest
from markupsafe import escape
from technical_words import technical_on

from p2pmed.app.web.pages.commands import linked
from p2pmed.app.web.pages.outcomes import outcome_lines
from p2pmed.app.web.pages.task_search import is_patient
from p2pmed.functions.sheet_files import TYPES
from p2pmed.medical.care.visits.measurements.danger_signs import PREGNANT
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.earlier import stored_english
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.patient.roster.lines import REGISTER
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.formulary import as_item
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.starter import antigens
from p2pmed.medical.supply.stockbook.quantities import pack_in, read_quantity
from p2pmed.node.functions import functions
from tests.web.pages.test_every_button import Page, kind_of, stick  # noqa: F401

ALLOWED = {
    "units, which Chinese clinics write so": "mmHg mmol umol mg kg cm ml mL dl dL mcg IU uL min",
    "those of sizes and money": "KiB MiB GiB CNY",
    "abbreviations that they use": "HIV CD HPV HbA eGFR INR ATC PIN ICD GTIN DICOM Wi Fi USB SN PD",
    "blood groups and tests": "AB Rh IgM RPR",
    "those of vaccines, and the code of a series": "MMRV DTP DTaP Hib IPV Td hepb",
    "names of formats and programs": "pmed FHIR CSV DHIS JSON Excel EPCIS GS PDF SMART Health Card",
    "those of protocols": "HL HTTP SHA UTC UTF ASCII GBK",
    "languages by their own names": "English Fran ais Espa ol",
    "this home's own names": "Mu shan mu stick dev",
}
UNSEEN = (
    r'<(script|style|datalist|code|cite)\b.*?</\1>|<span[^>]*class="original">.*?</span>'
    r'|<small[^>]*translate="no">.*?</small>|<select name="encoding">.*?</select>'
)
"""Commands, titles of sources, the folded English original, and the names of a substance in all
languages, and those of encodings.
"""
IN_TAGS = r'(?:placeholder|aria-label|title|alt)="([^"]+)"|<option value="([^"]+)"[^>]*></option>'
"""What people read or hear of a tag, and what a field suggests."""
NO_WORDS = (
    r"\b[A-Z]\d\d[A-Z]{2}(\d\d)?\b"
    r"|\b[0-9a-f]{4,}\b|(?<=[号 ])[0-9A-Z]{8}\b|[\w-]*\.(?:csv|xlsx|parcel)\b"
    r"|FHIR Patient|SYSTEM\|NUMBER|P2P[A-Z]1:.*|RECEIPT[0-9A-F]+|urn:\S+"
    r"|(?<=编码：)[ -~]+(?:许可，Regenstrief)?|(?<=[ ，])SNOMED International"
    r"|(?<=药品 · )Malaria(?= · )"
    r"|(?<=来源：)[ -~]+|\((?:WHO|US Centers)[ -~，]+\)"
)
"""ATC codes, numbers in hex, those of devices, names of files, scanned codes, addresses, the
titles of sources and licences, and a record's words that wait to be coded, which are typed back.
"""
IN_FHIR = ("absent", "event", "request", "flag", "given", "dosage")
COVERED = (
    "收缩压 190",
    "纸质转诊",
    "已更正",
    "后，批号240901",
    "不满18",
    "每天3次，每次2粒",
    "第1剂",
    "法定",
    "头孢曲松",
    "康复治疗：",
    "20瓶",
    "负责人：锁定",
    "按期复查",
    "外单位记录",
    "初诊",
)
"""Danger sign, referral, correction, side effect, warning, dose, vaccine, outbreak, injection,
rehabilitation, infusions in stock, the nameless first user, a letter, an
imported case, and the log.
"""
IN_FORMS = ("体质指数", "禽畜栏")
BOX = "81234560000000011111"
AMOXICILLIN, IBUPROFEN = "阿莫西林胶囊 0.25g", "布洛芬片 0.2g"
SALINE = "氯化钠注射液 0.9% 500ml"
PRESSURE = "苯磺酸氨氯地平片 5mg"
INSULIN = "精蛋白人胰岛素混合注射液(30R) 100IU/ml 3ml"
"""Its English name is too long for the stock book."""
OTHER_FORMS = ("注射用头孢曲松钠 1g", "沙丁胺醇气雾剂 100μg", "蒙脱石散 3g", "咪康唑乳膏 2%")
"""Each is counted in another unit."""
READ_BACK = r"/tables/.*/template\.\w+|/rules\.xlsx"
"""Files that hold codes beside their words; ``test_chinese_tables`` reads them."""
FOR_TECHNICIANS = {
    "the node's own figures, by their keys": "general.status general.metrics storage.report",
    "documents for other programs": "quality.fhir epcis.events",
    "titles of sources": "medicines.rules",
}
"""Answers that are made of codes or citations."""
CHINESE = ClinicLanguage("zh")


def english_in(page):
    page = re.sub(r'<span class="whole">([^<]*)</span>', r"\1", page)
    page = "\n".join([page, *(next(filter(None, each)) for each in re.findall(IN_TAGS, page))])
    text = unescape(re.sub(r"<[^>]*>", " ", re.sub(UNSEEN, " ", page, flags=re.DOTALL)))
    text = re.sub(NO_WORDS, "", text, flags=re.ASCII)
    known = {*" ".join(ALLOWED.values()).split()}
    lines = (line.strip() for line in re.split(r"\n| {2,}", text))
    return {line for line in lines if {*re.findall("[A-Za-z]{2,}", line)} - known}


def answer_in_chinese(act, answer):
    """The lines of an operation's answer, as its page has them."""
    return "\n".join(
        escape(linked(CHINESE.said(line), CHINESE.told)) for line in outcome_lines(act, answer)[1]
    )


def text_of(kind, raw):
    """A page's body, or the cells of a spreadsheet; empty for another file."""
    if kind == TYPES["xlsx"]:
        with ZipFile(BytesIO(raw)) as book:
            return book.read("xl/sharedStrings.xml").decode()
    text = raw.decode("utf-8-sig") if kind in ("text/html", TYPES["csv"]) else ""
    return text[max(text.find("<body"), 0) :]


def value_of(page, name):
    return re.findall(rf'name="{name}"[^>]*?(?:><option)? value="([^"]+)"', page)[0]


async def busy_day(clinic, post, folder):
    """Returns the patients' pages."""
    node = clinic.node
    await node.found_mesh(name="木村")
    await node.medicines.country("CN")
    await node.medicines.adopt()
    day = clinic_today(node)

    async def register(name, **born):
        return (await post("/register", name=name, same="none", **born))[0]

    man = await register("何大山", sex="male", years="60")
    [first] = node.patients.known()
    await post(f"{man}/allergy", to="青霉素", reaction="皮疹")
    await post(f"{man}/arrive", reason="Cough", sign="Bleeds heavily")
    await post(f"{man}/visit", pulse="700", sugar="180", upper="190", lower="115", reason="胸痛")
    await post(f"/refer?for={man[3:]}", to="/paper", name="县医院", question="胸痛两小时",
               when="EMERGENCY", **{"with": "needed"})  # fmt: skip
    await post(f"/refer?for={man[3:]}", to="/paper", name="县医院", question="请复查",
               **{"with": "results"})  # fmt: skip
    await post(f"{man}/visit", pulse="70", diagnosis="高血压", note="已好转", done="sent")
    order = {"dose": "2", "times": "3", "days": "3"}
    for medicine in (AMOXICILLIN, IBUPROFEN, "没听过的药"):
        await post(f"{man}/give", medicine=medicine, act="check", **order)
    await post(f"{man}/give", medicine=IBUPROFEN, act="check", **order | {"dose": "20"})
    _, page = await post(f"{man}/give", medicine=AMOXICILLIN, act="check", **order)
    await post(f"{man}/give", medicine=AMOXICILLIN, act="happened", because="已经服用",
               seen=value_of(page, "seen"), **order)  # fmt: skip
    for medicine, because, status in (
        (AMOXICILLIN, "", 400),
        (AMOXICILLIN, "皮试阴性", 400),
        (IBUPROFEN, "复诊", 200),
    ):
        form = order | {"medicine": medicine, "because": because}
        _, page = await post(f"{man}/prescribe", act="check", **form)
        await post(f"{man}/prescribe", status, act="save", seen=value_of(page, "seen"), **form)
    [issued] = node.prescriptions.unfinished(patient=first).prescriptions
    await post(f"{man}/prescribe", act="sheet", number=issued.number)
    for act, status in (("", 200), ("give", 200), ("give", 400)):
        await post("/dispense", status, code=issued.number, act=act, empty="on")
    await post(f"{man}/certificate", until=day.isoformat())
    await post(f"{man}/readings", pressure="190/120")
    await post(f"{man}/operate", what="阑尾切除术")

    woman = await register("欧阳秀珍", sex="female", years="30")
    await post("/medicines", act="take", pack=BOX, lot="240901", expiry="2099-05", drug=AMOXICILLIN)
    await post(f"{woman}/allergy", none="1")
    await post(f"{woman}/visit", reason="Fever", diagnosis="布病", test="Malaria test: negative",
               pack=BOX, temperature="39", weight="55")  # fmt: skip
    await post(f"{woman}/reaction", what="皮疹", medicine=AMOXICILLIN, lot="240901",
               serious="hospital", act="report", **{"for": woman[3:]})  # fmt: skip
    await post(f"{woman}/give", medicine=AMOXICILLIN, act="check", **order)
    await post(f"{woman}/who", name="欧阳秀贞", sex="female", born="1996")
    entries = re.findall(rf'href="({woman}/e/\w+)"><bdi><b>体[重温]', await clinic.get(woman))
    await post(entries[0], name="temperature", value="38.5")
    await post(entries[1], entered="error", reason="typing-error")

    period = str(day - timedelta(weeks=33))
    mother = await register("马小花", sex="female", years="28")
    await post(f"{mother}/visit", sign=PREGNANT, test="HIV test: negative", diagnosis="疑似霍乱",
               upper="165", lower="112", last_period=period)  # fmt: skip
    await post(f"{mother}/visit", pulse="80", next_day=str(day + timedelta(days=7)))
    await post(f"{mother}/arrive", reason="复诊")
    await node.visits.record(first, ruled_out=("Measles",), suspected=("Pneumonia",))

    child = await register("何小满", sex="female", year=str(day.year - 1), month="1", day="5")
    await post(f"{child}/visit", diagnosis="手足口病", breaths="62", weight="9", sign="Very sleepy")
    await post(f"{child}/give", medicine="诺氟沙星胶囊 0.1g", act="check", **order)
    vaccine = value_of(await clinic.get(f"{child}/vaccines"), "vaccine")
    await post(f"{child}/vaccines", act="give", vaccine=vaccine, lot="2401")
    _, page = await post(f"{child}/vaccines", 400, act="give", vaccine=vaccine)
    await post(f"{child}/vaccines", act="give", vaccine=vaccine, because="第一针漏液")
    await post(f"{child}/vaccines", act="ill", record=value_of(page, "record"), symptoms="抽搐",
               serious="hospital")  # fmt: skip
    await post(f"{child}/vaccines", act="paper")

    await post(
        "/formulary", act="receive", item=IBUPROFEN, quantity="100", lot="1", expiry="2099-01"
    )
    await post("/supplies", act="count", item=IBUPROFEN, lot="1", quantity="90", why="count")
    await post("/supplies", act="name", name="手套", unit="副")
    await post("/supplies", act="receive", item="手套", quantity="9", lot="01", expiry="2099-01")
    await post("/supplies", act="used", item="手套", quantity="12")
    await post("/cold", act="read", sensor="t1", now="25")
    _, page = await post("/equipment", act="register", name="制氧机", type="other")
    await post("/equipment", act="fault", number=value_of(page, "number"), note="不出气")
    for medicine in OTHER_FORMS:
        await post(
            "/formulary", act="receive", item=medicine, quantity="14", lot="2", expiry="2099-01"
        )
        await node.medicines.give(first, medicine, "2", times=3, days=4, quantity=1, happened=True)
    await post("/formulary", act="receive", item=SALINE, quantity="21", lot="4", expiry="2099-01")
    await node.medicines.give(first, SALINE, "500 ml", frequency="once", happened=True)
    await post("/formulary", act="receive", item=INSULIN, quantity="5", lot="3", expiry="2099-01")
    await node.medicines.give(first, PRESSURE, "1", times=1, days=30, lasting=True, happened=True)
    await node.episodes.stop(first, PRESSURE)
    await node.outcomes.begin(first, node.desk.days.this_day() + 30, of="膝关节疼痛")
    await bottles_and_letters(node, post, first, man, folder)
    return [man, woman, mother, child, "/programmes", f"{man}/inbox?all=1", "/prices", "/gifts"]


async def bottles_and_letters(node, post, patient, page, folder):
    """An infusion is prescribed, priced and pledged; a letter and a case come from elsewhere."""
    issued = await node.prescriptions.issue(patient, SALINE, "500 ml", days=3, because="复诊")
    for act in ("", "give"):
        await post("/dispense", code=issued.number, act=act, empty="on")
    await node.vaccines.elsewhere(patient, "hepb", node.desk.days.this_day() - 90)
    await node.visits.record(
        patient, upper="150", lower="92", next_visit=node.desk.days.this_day() + 9
    )
    await post("/prices", act="set", medicine=SALINE, amount="4.50", currency="CNY")
    await node.supplies.pledge("红十字会", (f"{SALINE}=40",))
    await post(f"{page}/inbox", act="paper", hospital="县医院", answer="继续服药。\n按期复查。")
    case = {
        "resourceType": "Condition",
        "code": {"text": "麻疹"},
        "recordedDate": str(clinic_today(node)),
    }
    case["subject"] = {"reference": "urn:uuid:1"}
    person = {"resourceType": "Patient", "name": [{"text": "孙小虎"}]}
    entries = [{"fullUrl": "urn:uuid:1", "resource": person}, {"resource": case}]
    bundle = {"resourceType": "Bundle", "type": "collection", "entry": entries}
    (file := folder / "export.json").write_text(json.dumps(bundle))
    await node.imports.fhir((file,))


async def every_form(clinic, post):
    """Fills in each form that ships, with all that can be ticked; returns the pages of both."""
    forms, others = clinic.node.forms, {*clinic.node.patients.known()}
    page, _ = await post("/register", name="赵桂兰", same="none", sex="female", years="70")
    [patient] = {*clinic.node.patients.known()} - others
    for url in (each.url for each in (await forms.all()).forms):
        form, answers = await forms.form(url), {}
        for asked in [*(await forms.filled(form, {}, patient)).every()]:
            item, keys = asked.item, [each.key for each in asked.offer.options]
            if item.is_question and not item.read_only:
                usual = {"boolean": "是", "date": str(clinic_today(clinic.node))}.get(
                    item.type, "无"
                )
                number = max(item.says("minValue") or 1, min(item.says("maxValue") or 1, 100))
                usual = str(number) if item.type in ("integer", "decimal") else usual
                answers[item.link_id] = (keys[1:] if item.repeats else keys[:1]) or usual
        await forms.fill(patient, url, answers)
    return [
        page,
        f"{page}/end",
        f"{page}?show=all",
        *re.findall(rf'href="({page}/form/[^"]+)"', await clinic.get(f"{page}/form")),
    ]


def readings(patients):
    """Each operation that only looks and needs at most a patient, with what its form is sent."""
    for act in (act for function in functions() if function.is_served for act in function.acts()):
        needed = [each for each in act.parameters if each.needed]
        if act.operation in " ".join(FOR_TECHNICIANS.values()).split():
            continue
        if patients and not act.changes and len(needed) < 2 and all(map(is_patient, needed)):
            asked = [{needed[0].name: each} for each in patients] if needed else [{}]
            yield from ((act, each) for each in asked)


@pytest.mark.parametrize(
    "forms",
    [False, pytest.param(True, marks=[pytest.mark.slow, pytest.mark.timeout(600)])],
    ids=["day", "forms"],
)
async def test_a_busy_clinics_pages_are_all_chinese(clinic, monkeypatch, tmp_path, forms):
    for kind in IN_FHIR:
        monkeypatch.setitem(stored_english._sentence_patterns(), kind, [])
    left, seen, links, unseen = {}, set(), [], {*COVERED, *IN_FORMS * forms}

    def look(at, page):
        unseen.difference_update([each for each in unseen if each in page])
        for line in (*english_in(page[max(page.find("<body"), 0) :]), *technical_on(at, page)):
            left.setdefault(line, kind_of(at))
        # In a pharmacy, 件 is a carton.
        for found in re.finditer(r"\d\s?件", page):
            left.setdefault(page[max(found.start() - 80, 0) : found.end()], kind_of(at))
        links.extend(urljoin(at, each) for each in Page(page).links)

    async def post(path, expected=200, **form):
        status, at, page = await clinic.post(path, **form)
        assert status == expected, (kind_of(path), form)
        look(at, page)
        return at, page

    await clinic.post("/language", language="zh", to="/today")
    pages = await busy_day(clinic, post, tmp_path)
    patients = [each.hex() for each in clinic.node.patients.known()] * forms
    links += ["/", *pages, "/reports", "/reports/register"]
    look("/rules", await clinic.get("/rules?q=enema&unsourced=1"))
    links += ["/tables/roster.add", f"/reports?period={clinic_today(clinic.node):%Y%m}"]
    links += await every_form(clinic, post) if forms else []
    for act, asked in readings(patients):
        look(f"/acts/{act.operation}", (await clinic.post(f"/acts/{act.operation}", **asked))[2])
    while links:
        at = links.pop().partition("#")[0]
        key = (
            at
            if re.match(
                r"/p/\w+(/e/\w+|/form/.*|/end|\?show=all)?$|/programmes|/reports.*period=\d{6}(&as=.*)?$",
                at,
            )
            else kind_of(at)
        )
        if key not in seen and not re.match(f"/acts/|{READ_BACK}", at):
            seen.add(key)
            async with clinic.client.get(at) as answer:
                assert answer.status < 500, key
                look(at, text_of(answer.content_type, await answer.read()))
    assert not left, "\n".join(f"{at}: {line[:200]}" for line, at in left.items())
    assert (unseen, len(seen) > 80) == (set(), True)


async def test_typed_words_stay_although_a_button_has_them(clinic):
    _, at, _ = await clinic.post("/register", name="何大山", same="none")
    await clinic.post(f"{at}/visit", reason="Back", diagnosis="Open", test="Count")
    _, _, page = await clinic.post("/language", language="zh", to=at)
    assert {"Back", "Open", "Count"} <= {*re.findall(r"<b>(\w+)</b>", page)}


async def test_an_allergy_to_a_vaccine_is_picked_by_its_chinese_name(clinic):
    _, at, _ = await clinic.post("/register", name="何大山", same="none")
    await clinic.post("/language", language="zh", to=at)
    [name] = re.findall(r'<option value="(破伤风[^"]*)"', await clinic.get(f"{at}/allergy"))
    await clinic.post(f"{at}/allergy", to=name)
    [patient] = clinic.node.patients.known()
    judged = await clinic.node.medicines.screen(patient, "Tetanus vaccine")
    assert [each.is_compared for each in judged.whole.found if each.is_allergy] == [True]
    for code in antigens():
        _, after, _ = await clinic.post(f"{at}/allergy", to=ClinicLanguage("zh").medicine(code))
        assert after == at, code


async def test_a_file_is_translated_only_if_its_address_says_so(clinic):
    """Programs get the released columns, and the importer reads the translated list back."""
    _, at, _ = await clinic.post("/register", name="何大山", same="none", sex="male", years="60")
    await clinic.post(f"{at}/visit", reason="Cough", diagnosis="Pneumonia", temperature="38.4")
    await clinic.post("/language", language="zh", to=at)

    async def lines(address):
        async with clinic.client.get(address) as answer:
            return [*csv.reader((await answer.read()).decode("utf-8-sig").splitlines())]

    month = f"period={clinic_today(clinic.node):%Y%m}&as=csv"
    assert (await lines(f"/reports/register?{month}"))[0][:3] == ["number", "day", "name"]
    visit = dict(zip(*await lines(f"/reports/register?{month}&translated=1"), strict=False))
    assert [visit[each] for each in ("姓名", "年龄", "性别", "°C", "诊断")] == [
        *("何大山", "60", "男", "38.4", "肺炎")
    ]
    coded, said = [await lines(f"/reports/file?{month}{e}") for e in ("", "&translated=1")]
    assert [each[3:] for each in said[1:]] == [each[3:] for each in coded[1:]]
    assert ["5 – <20岁, 女", "0"] in [each[2:] for each in said]
    head, line = await lines("/roster/patients.csv?translated=1")
    assert [REGISTER.named(each)[1] for each in head] == (await lines("/roster/patients.csv"))[0]
    assert (line[1], any(map(str.isascii, head))) == ("男", False)


@pytest.mark.parametrize(
    ("medicine", "english", "chinese"),
    [
        ("Sodium chloride 0.9% 500 ml infusion", "bottle", "瓶"),
        ("Salbutamol 100 mcg inhaler", "inhaler", "瓶"),
        ("Clotrimazole 1% cream", "tube", "支"),
        ("Gloves", "piece", "个"),
    ],
)
def test_a_piece_is_shown_and_typed_as_its_container(medicine, english, chinese):
    said = [
        ClinicLanguage(code).amount(Unit.PIECE.many(count), medicine).replace("\u00a0", " ")
        for code, count in (("en", 1), ("en", 2), ("zh", 2))
    ]
    assert said == [f"1 {english}", f"2 {english}s", f"2{chinese}"]
    item = as_item(Medicine(code="x", name=medicine, unit=Unit.PIECE, source="x"))
    assert (read_quantity(said[1], item), pack_in(said[1], item)) == (2, None)
