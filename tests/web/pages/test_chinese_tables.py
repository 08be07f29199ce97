"""A Chinese page hands out templates, rules and orders in Chinese, and they load again."""

from __future__ import annotations

import csv
import re
from datetime import date, timedelta
from io import BytesIO
from zipfile import ZipFile

import pytest
from aiohttp import FormData

from p2pmed.aio.workbooks import table_file
from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.importing.vocabulary import file_name, vocabulary
from p2pmed.functions.sheet_files import file_of
from p2pmed.functions.sheet_tables import from_sheet, with_name
from p2pmed.medical.care.vaccines.table_file import schedule_of
from p2pmed.medical.countries import countries
from p2pmed.medical.insurance.payments.service import read_reason
from p2pmed.medical.oversight.reports.definitions import read_lines
from p2pmed.medical.oversight.reports.dhis2 import read_ids
from p2pmed.medical.oversight.reports.rules import ReportDefine
from p2pmed.medical.oversight.reports.tally import report_rows
from p2pmed.medical.supply.medicines.rulebook.sheet import SHEET as RULES
from p2pmed.medical.supply.medicines.table_file import read_table
from p2pmed.medical.supply.products.table_file import SHEET as PRODUCTS
from p2pmed.medical.supply.stockbook.stock_lookup import find_end
from p2pmed.node.functions import functions
from p2pmed.sentences import say
from tests.web.pages.test_no_english import CHINESE, english_in

SHEETS = {
    act.operation: each.says.sheet
    for function in functions()
    for act in function.acts()
    for each in act.parameters
    if each.says.sheet
}
CODES = {
    "vaccines.schedule": "编码 疫苗产品",
    "stock.publish": "名称",
    "reports.publish": "行编码 疾病或项目编码 分母行",
    "sums.ask": "行编码",
    "reports.files": "名称 编号 类别组合编号",
    "reports.send": "名称 编号 类别组合编号",
    "outbreaks.publish": "监测项编码 疾病或项目编码 来源",
    "codes.publish": "编号 英文名 别名",
}
"""Columns that hold the ledger's codes, titles of sources, or names in other languages."""
COUNTY = pytest.mark.parametrize("clinic", [["clinic", "county"]], indirect=True)


@pytest.mark.parametrize("operation", SHEETS)
def test_a_chinese_template_is_read_as_the_english_one(operation):
    sheet = SHEETS[operation]
    text = sheet.template("csv", "zh", CHINESE.row_label).decode("utf-8-sig")
    head, *lines = csv.reader(text.splitlines())
    assert len({*head}) == len(head)
    codes = CODES.get(operation, "").split()
    cells = (e for line in lines for name, e in zip(head, line, strict=True) if name not in codes)
    assert not english_in("\n".join((*head, *cells)))

    found, words = sheet.find(text), sheet.words("zh")
    assert not found.left_out.columns
    for row, english in zip(found.rows, sheet.examples(), strict=True):
        fixed = [
            name
            for name, cell in english.items()
            if words.example(name, cell) == words.cell(name, cell) != cell
        ]
        assert [row[name] for name in fixed] == [english[name] for name in fixed]
    assert sheet.template("csv", "fr", CHINESE.row_label) == sheet.template("csv")


def test_a_file_with_english_headings_is_read_as_it_always_was():
    found = PRODUCTS.find("gtin,name,unit,units,生产厂家\n09506000134352,商品条码,片,10,某厂\n")
    assert (found.rows[0]["unit"], found.left_out.columns) == ("片", ("生产厂家",))


def test_a_refusal_quotes_a_column_in_chinese_unless_the_file_calls_it_so():
    refusal, words = say("{0} {1}", repr("gtin"), repr("maker")), PRODUCTS.words("zh")
    assert CHINESE.said(words.reworded(refusal, ["maker"])) == "'商品条码' 'maker'"


def test_no_word_of_a_column_has_two_meanings():
    for sheet in SHEETS.values():
        for words in vocabulary(sheet.vocabulary, "zh")._terms.values():
            assert len({*words.values()}) == len(words), words


async def saved(clinic, address):
    async with clinic.client.get(address) as answer:
        return table_file(await answer.read(), "file").text


async def previewed(clinic, operation, text, **fields):
    form = FormData(fields, default_to_multipart=True)
    if text:
        form.add_field("file", text.encode(), filename="table.csv")
    path = operation if "/" in operation else f"/tables/{operation}"
    headers = {"Origin": clinic.origin}
    async with clinic.client.post(path, data=form, headers=headers) as answer:
        page = await answer.text()
    while "<progress" in page:  # the page asks again, as a browser would
        page = await clinic.get(path)
    return page[page.find("<body") :]


@COUNTY
async def test_a_template_is_previewed_in_chinese_and_so_is_its_refusal(clinic):
    _, _, page = await clinic.post("/language", language="zh", to="/tables/stock.opening")
    [address] = re.findall(r'href="([^"]+template\.csv[^"]*)"', page)
    assert (await saved(clinic, address.partition("?")[0])).startswith('"item","name"')
    page = await previewed(clinic, "stock.opening", await saved(clinic, address))
    assert ('value="load"' in page, "示例" in page, english_in(page)) == (True, True, set())
    wrong = "商品条码,名称,单位,每盒数量,贮藏条件\n09506000134352,甲,片,10,常温\n"
    page = await previewed(clinic, "product.publish", wrong)
    assert ("表格第2行" in page, "冷藏、怕冻" in page, english_in(page)) == (True, True, set())


@COUNTY
async def test_the_chinese_rules_change_only_what_was_edited(clinic):
    medicines = clinic.node.medicines
    await medicines.country("CN")
    await medicines.adopt()
    _, _, page = await clinic.post("/language", language="zh", to="/rules")
    [address] = re.findall(r'href="(/rules\.xlsx[^"]*)"', page)
    head, *lines = csv.reader((text := await saved(clinic, address)).splitlines(), "excel-tab")
    cited = [RULES.words("zh").heading(each) for each in ("id", "source", "place")]
    cells = {e for line in lines for name, e in zip(head, line, strict=False) if name not in cited}
    assert english_in("\n".join((*head, *cells))) == set()
    assert medicines.rulebook.rules_table()[0] == [*RULES.columns]
    with pytest.raises(Conflict, match="is already in use"):
        await medicines.load_rules(text)

    line = next(e for e in lines if e[0] == "interaction.metronidazole.warfarin")
    [old] = (e for e in medicines.rules("warfarin").rules if e.id == line[0])
    line[head.index("级别")] = "提示"
    await medicines.load_rules(file_of([head, line], "csv").decode("utf-8-sig"))
    [new] = (e for e in medicines.rules("warfarin").rules if e.id == line[0])
    assert new.says == old.says.replace("needs a second person", "a note") != old.says


async def test_a_request_that_fails_is_told_in_chinese(clinic, monkeypatch):
    await clinic.post("/language", language="zh", to="/today")
    monkeypatch.setattr("p2pmed.app.web.pages.operation_forms.tasks", None)
    headers = {"Accept": "text/html", "Origin": clinic.origin}
    headers["Content-Type"] = "application/x-www-form-urlencoded"
    asked = {404: "GET /none", 405: "POST /rules.xlsx", 500: "GET /acts", 413: "POST /register"}
    for status, request in asked.items():
        data = BytesIO(b"name=" + b"0" * 2**20) if status == 413 else None
        async with clinic.client.request(*request.split(), headers=headers, data=data) as answer:
            page = await answer.text()
        assert (answer.status, english_in(page[page.find("<body") :])) == (status, set())


def test_an_illness_or_a_test_is_never_called_after_its_vaccine():
    names = {e["name"] for code in countries() for e in schedule_of(code)["vaccines"]}
    for name in names:
        assert CHINESE.row_label(name, "doses") == CHINESE.gettext(name) != name
        for count in ("cases", "tests"):
            assert CHINESE.row_label(name, count) != CHINESE.gettext(name)
    template = SHEETS["outbreaks.publish"].template_lines("zh", CHINESE.row_label)
    assert ["yellow_fever", "黄热病"] in (line[:2] for line in template)
    lines, _ = read_lines(
        "row,label,count,codes\na,Yellow fever,cases,A95\nb,Yellow fever,doses,yf"
    )
    rows = report_rows(ReportDefine(weekly=False, calendar="gregorian", since=0, lines=lines), {})
    assert [CHINESE.row_label(e.label, e.count) for e in rows if e.row != "other"] == [
        "黄热病",
        "黄热病疫苗",
    ]


def test_a_members_name_becomes_no_formula_in_a_template():
    assert with_name("a,Example", "Example", ["=1+1", "a;=1", 'a,"b', "县医院"]) == "a,县医院"
    assert with_name("a,Example", "Example", [""]) == "a,Example"


def test_a_place_is_named_in_chinese_with_either_colon():
    text = "名称,编号\n数据集,pBOMPrpg1QX\n地点:县/甲,DiszpKrYNg8\n地点：县/乙,DiszpKrYNg9\n"
    assert read_ids(text).places == {"县/甲": "DiszpKrYNg8", "县/乙": "DiszpKrYNg9"}


def test_facts_name_shipped_substances_in_chinese():
    sheet = SHEETS["prescription.facts"]
    text = sheet.template("csv", "zh").decode("utf-8-sig").replace("布洛芬", "二甲双胍")
    table = read_table(from_sheet({"csv": text}, sheet)[0])
    _, amoxicillin, warfarin, metformin = table.substances
    assert (amoxicillin.code, amoxicillin.groups) == ("amoxicillin", ("penicillin",))
    assert (warfarin.together[0].other, metformin.code) == ("metformin", "metformin")


@pytest.mark.parametrize("clinic", [["clinic", "county", "hospital", "insurer"]], indirect=True)
@pytest.mark.parametrize("country", ["general", "CN"])
async def test_every_template_that_a_page_hands_out_passes_its_preview(clinic, country):
    await clinic.node.medicines.country(country)
    await clinic.post("/language", language="zh", to="/tables")
    refused = {}
    for operation in SHEETS:
        for query in ("", "?translated=1"):
            text = await saved(clinic, f"/tables/{operation}/template.csv{query}")
            seen = await clinic.node.tables.preview(operation, text)
            if seen.fault or seen.left_out or not seen.ready:
                refused[operation + query] = (
                    seen.fault,
                    [e.question for e in seen.choices if not e.answer],
                )
    assert not refused, str(refused)
    report = await saved(clinic, "/tables/reports.publish/template.csv?translated=1")
    assert ("手足口病" in report) == (country == "CN")


@COUNTY
async def test_a_chinese_file_and_its_sheet_have_chinese_names(clinic):
    names = [operation.replace(".", "-") for operation in SHEETS]
    assert not [each for each in names if file_name(each, "zh").isascii()]
    await clinic.post("/language", language="zh", to="/tables")
    template = await saved(clinic, "/tables/stock.opening/template.csv?translated=1")
    await clinic.node.tables.load("stock.opening", template)
    _, _, page = await clinic.post("/acts/tables.list")
    assert ("期初库存" in page, english_in(page[page.find("<body") :])) == (True, set())
    files = {
        "/tables/stock.opening/template.xlsx": ("stock-opening.xlsx", "Sheet1"),
        "/tables/stock.opening/template.xlsx?translated=1": ("期初库存.xlsx", "期初库存"),
        "/roster/patients.xlsx?translated=1": ("患者名册.xlsx", "患者名册"),
    }
    for address, (name, title) in files.items():
        async with clinic.client.get(address) as answer:
            assert answer.content_disposition.filename == name
            with ZipFile(BytesIO(await answer.read())) as book:
                assert f'<sheet name="{title}"' in book.read("xl/workbook.xml").decode()


async def test_a_register_and_a_meters_file_are_previewed_and_loaded_in_chinese(clinic):
    await clinic.post("/language", language="zh", to="/tables")
    page = await previewed(clinic, "roster.add", "PK\x03\x04")
    assert ("文件 无法作为表格读取" in page, english_in(page.replace("UTF-8", ""))) == (True, set())
    register = "姓名,性别,出生,地址\n王兰,女,1960-02-03,一组\n李勇,男,1990-08-23,二组\n"
    page = await previewed(clinic, "roster.add", register)
    assert ('value="load"' in page, english_in(page)) == (True, set())
    [turn] = re.findall(r'name="turn" value="(\d+)"', page)
    page = await previewed(clinic, "roster.add", None, turn=turn, act="load")
    assert ("姓名=姓名" in page, english_in(page)) == (True, set())

    path, day = await clinic.find("王兰"), date.today() - timedelta(2)
    readings = f"日期,收缩压,舒张压,脉搏\n{day} 08:00,130,80,70\n"
    page = await previewed(clinic, f"/p/{path.split('/')[2]}/meter", readings)
    assert ("70次/分" in page, english_in(page)) == (True, set())


@pytest.mark.parametrize("clinic", [["clinic", "insurer"]], indirect=True)
async def test_a_chinese_reason_is_booked_and_its_order_is_saved_in_chinese(clinic):
    await clinic.post("/language", language="zh", to="/payments")
    form = {"provider": "shan/mu", "amount": "1200.50", "reason": "补助", "currency": "CNY"}
    status, _, page = await clinic.post("/acts/payments.adjust", **form)
    assert status == 200, page
    [payment] = (await clinic.node.payments.pay()).payments
    head, line = csv.reader((await saved(clinic, "/payments/orders.csv?translated=1")).splitlines())
    assert head == ["付款编号", "交易日期", "收款机构", "收款账号", "金额", "币种"]
    assert (line[0], *line[4:]) == (payment.reference, "1200.50", "CNY")
    assert [read_reason(each) for each in (" 5月 补助", "Late fee")] == ["5月 补助", "late-fee"]
    for wrong in ("补助\0", "补" * 81):
        with pytest.raises(Invalid):
            read_reason(wrong)


async def test_chinese_words_mean_what_the_english_ones_do(clinic):
    desk = clinic.node.desk
    ends = {"仓库": "store", "废物": "waste", "丢失": "lost", "外部": "outside"}
    for said, english in (ends | {"病区2": "ward 2", "小组：甲": "team 甲"}).items():
        assert find_end(desk, said, "shan/mu") == find_end(desk, english, "shan/mu")
    status, _, page = await clinic.post(
        "/acts/patient.register", family="王兰", birth_date="不详", gender="female"
    )
    assert status == 200, page
    table, _ = await clinic.node.roster.table()
    assert table[1][:3] == ["王兰", "female", ""]
    for at, (said, code) in enumerate(
        {"焚烧": "burnt", "蒸汽消毒": "steam", "掩埋": "buried"}.items()
    ):
        await clinic.node.waste.seal(f"00{at}", "sharps", "2")
        await clinic.node.waste.treat(said)
        assert code.encode() in b"".join(raw for _, raw in clinic.node.state().scan(b""))
