"""A preview shows what each line comes to, and asks where a line can mean two things."""

from datetime import timedelta
from io import BytesIO
from types import SimpleNamespace

import pytest
from served_pages import pages_of
from xlsxwriter import Workbook

from p2pmed.aio.workbooks import table_file
from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.importing.choices import ImportChoices
from p2pmed.functions.saved_tables import HIDDEN
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.insurance.scheme.table_file import SHEET as PRODUCT
from p2pmed.medical.supply.medicines.formulary import without_supplies
from p2pmed.medical.supply.stockbook.monthly_tables import STOCKTAKE
from p2pmed.medical.supply.stockbook.stock_value import stock_value

HEAD, ZINC, YES = "药品名称,规格,单位,数量", "Zinc 20 mg tablet", "/unlisted=yes"
LINES = {
    "感冒灵颗粒,10g*50袋/包,包,4": "4 包 = 200 sachets",
    "感冒灵颗粒,10g*9袋/盒,包,4": "4 包 = 4 sachets",
    "感冒灵颗粒,10g*9袋,袋,4": "4 袋 = 4 sachets",
    "感冒灵颗粒,10g*9袋,包,4": None,
    "卡托普利片,25mg*100片,粒,4": "4 粒 = 4 tablets",
    "卡托普利片,25mg*100片/瓶,件,4": None,
    "卡托普利片,25mg*10片/板,盒,4": None,
    "卡托普利片,25mg*24片,盒,27盒12片": "27盒12片 = 660 tablets",
    "白芍,片,kg,2": "2 kg = 2000 grams",
    "桂枝,,公斤,0.5": "0.5 公斤 = 500 grams",
    "手套,M 100只/盒,盒,2": "2 盒 = 200 只",
}


@pytest.fixture
async def node(opened_at):
    node = await opened_at("County", role="county")
    await node.medicines.country("cn")
    await node.medicines.adopt()
    return node


async def results(node, kind, *lines, choose=(YES,)):
    shown = await node.tables.preview(kind, "\n".join(lines), choose=choose)
    return [" ".join(e.split()) for some in shown.results.values() for e in some]


def shelf(node, at="store"):
    return sorted((e.item, e.quantity) for e in node.stock.show().lying if e.at == at)


async def test_each_line_has_its_result_or_a_question(node):
    assert await results(node, "stock.delivery", HEAD, *LINES) == [*filter(None, LINES.values())]
    lines = "name,Pack size,unit,quantity", *(f"卡托普利片 25mg,{n},box,2" for n in (30, 100))
    found = await results(node, "stock.delivery", *lines, choose=("Pack size=packs",))
    assert found == ["2 box = 60 tablets", "2 box = 200 tablets"]
    for head, line, wanted in (
        ("药品名称,单位,零售价", "桂枝,kg,40.00", "40.00 / 1000 grams"),
        ("药品名称,单价(元/公斤)", "桂枝,40.00", "40.00 / 1000 grams"),
        ("Medicine,规格,单价(元/片)", "卡托普利片,25mg*100片,0.04", "0.04 / 1 tablet"),
        ("Medicine,规格,单价（元/袋）", "感冒灵颗粒,10g*9袋,1.20", "1.20 / 1 sachet"),
    ):
        assert await results(node, "price.publish", f"{head},currency", f"{line},CNY") == [wanted]


async def test_sizes_and_strengths_stay_apart(node):
    lines = "手套,M 100只/盒,盒,1", "手套,L 100只/盒,盒,2", "收货人：张三,,,", "白芍 片,,kg,2"
    lines += "健胃消食片,0.5g*36片,盒,1", "健胃消食片,0.8g*32片,盒,1"
    await node.tables.load("stock.delivery", "\n".join((HEAD, *lines)), choose=(YES,))
    assert dict(shelf(node)) == {
        "健胃消食片 0.5g": 36,
        "健胃消食片 0.8g": 32,
        "手套 L": 200,
        "手套 M": 100,
        "白芍": 2000,
    }
    lines = (
        "阿司匹林肠溶片,100片,瓶,1",
        "阿司匹林肠溶片*100,,瓶,1",
        "阿司匹林,,片,1",
        "阿司匹林肠溶片,,片,1",
    )
    shown = await node.tables.preview("stock.delivery", "\n".join((HEAD, *lines)))
    assert {e.answer for e in shown.choices if e.key.startswith("product:")} == {"new"}


async def test_a_count_asks_which_column_was_counted(node):
    for book, count in (("库存数量", "盘点数量"), ("Quantity", "Counted")):
        text = f"name,unit,{book},{count}\n卡托普利片 25mg,片,100,90\n"
        with pytest.raises(Invalid, match="which column"):
            await node.tables.load("stock.stocktake", text)
        await node.tables.load("stock.stocktake", text, choose=(f"quantity/column={count}",))
        assert [amount for _, amount in shelf(node)] == [90]
    text = "name,unit,quantity,单价,包装数量\n卡托普利片 25mg,片,80,3,100\n"
    assert (await node.tables.preview("stock.stocktake", text)).ready
    head, line = STOCKTAKE.filled_at(node.desk).template_lines("", None)
    line[head.index("quantity")] = "70"
    await node.tables.load("stock.stocktake", f"{','.join(head)}\n{','.join(line)}\n")
    assert [amount for _, amount in shelf(node)] == [70]
    await node.tables.load("price.publish", "name,amount,currency\n卡托普利片 25mg,0.04,CNY\n")
    amounts = (line[0], 70), ("gauze", 1)
    lines = [
        SimpleNamespace(code=e, gtins=(), lots=(), figures=SimpleNamespace(stock=n))
        for e, n in amounts
    ]
    assert stock_value(node.desk, lines, ()) == ({"CNY": 280}, 1)


async def test_sent_goods_are_received_once(opened_at, meet):
    county, mu = await opened_at("County", "county", "shan"), await opened_at("Mu")
    for each in (county, mu):
        await each.medicines.adopt()
    await meet(county, mu)
    place = mu.desk.describe(mu.key).place

    async def send(lot):
        await county.stock.receive(ZINC, "100", lot=lot, expiry="2039-06-15")
        await county.stock.move(ZINC, "100", place, lot=lot)
        await meet(county, mu)

    async def load(lot, **more):
        text = f"name,unit,quantity,lot,expiry\n{ZINC},tablet,100,{lot},2039-06\n"
        await mu.stock.delivery(text, **more)

    await send("A")
    await load("a")
    await send("B")
    await mu.stock.receive(ZINC, "100", lot="B", sent=True)
    for lot in "aB":
        with pytest.raises(Conflict, match="all of this is in the stock book already"):
            await load(lot)
    await load("C", day=clinic_today(mu) - timedelta(1))
    for _ in range(2):  # the second is a further shipment
        await send("C")
        await mu.stock.receive(ZINC, "100", lot="C", sent=True)
    assert ([e for _, e in shelf(mu)], shelf(mu, "on its way here")) == ([100, 100, 200], [])
    await load("B", again=True)
    assert [e for _, e in shelf(mu)] == [100, 200, 200]


@pytest.mark.parametrize(
    ("is_known", "said", "booked"),
    [
        (True, {"lot": "A"}, 10),
        (True, {}, 10),
        (True, {"lot": "A", "evidence": "N1"}, 10),
        (False, {"lot": "A"}, 10),
        (True, {"lot": "A", "again": True}, 20),
        (True, {"lot": "A", "evidence": "N2"}, 20),
        (True, {"lot": "B"}, 20),
        (False, {}, 20),  # nothing ties it to that note, which may be a wholesaler's
    ],
)
async def test_sent_goods_are_not_received_after_their_note(
    opened_at, meet, is_known, said, booked
):
    county, mu = await opened_at("County", "county", "shan"), await opened_at("Mu")
    await county.stock.item("gloves", "Gloves")
    await county.stock.receive("gloves", "10", lot="A")
    await meet(county, mu)
    await county.stock.move("gloves", "10", "shan/mu")
    if is_known:
        await meet(county, mu)
    note = await mu.stock.delivery("item,quantity,lot\ngloves,10,A\n", evidence="N1")
    came = await mu.stock.receive("gloves", "10", sent=True, **said)
    assert sum(amount for _, amount in shelf(mu)) == booked
    is_told = "already received with a delivery note" in "".join(came.warnings)
    assert is_told == (booked == 10)
    if is_told:
        assert (came.lot, came.receipt.id) == ("A", note.receipt.id)


@pytest.mark.parametrize(("again", "lot", "awaited"), [(False, "A", 0), (True, "", 1)])
async def test_further_goods_do_not_take_a_shipments_lot(opened_at, meet, again, lot, awaited):
    county, mu = await opened_at("County", "county", "shan"), await opened_at("Mu")
    await county.stock.item("gloves", "Gloves")
    await county.stock.receive("gloves", "10", lot="A")
    await meet(county, mu)
    await county.stock.move("gloves", "10", "shan/mu")
    await meet(county, mu)
    await mu.stock.delivery("item,quantity\ngloves,10\n", again=again)
    assert [each.lot for each in mu.stock.show().lying if each.at == "store"] == [lot]
    assert len(shelf(mu, "on its way here")) == awaited


async def test_a_preview_asks_about_hidden_lines(node):
    lines = HEAD, "卡托普利片,25mg,片,5", "卡托普利片,25mg,片,70", "血糖试纸,50片/盒,盒,2"
    with Workbook(file := BytesIO(), {"in_memory": True}) as book:
        sheet = book.add_worksheet()
        for at, line in enumerate(lines, 1):
            sheet.write_row(at, 0, line.split(","))
        sheet.set_row(3, options={"hidden": True})
    text = table_file(file.getvalue(), "note").text
    shown = await node.tables.preview("stock.delivery", text, choose=(YES,))
    assert [each.key for each in shown.choices if not each.answer] == ["/hidden"]
    for answer, amount in ((("/hidden=skip", YES), 5), (("/hidden=keep",), 75)):
        done = await node.tables.load("stock.delivery", text, choose=answer)
        assert sorted(many for _, many in shelf(node)) == [amount, 100]
        assert ["tablet" in e.amount for e in node.stock.show(item="血糖试纸").lying] == [False]
        offered = str(
            [
                each.shown
                for each in without_supplies(
                    node.medicines.find(language="zh"), node.medicines.tables
                )
            ]
        )
        assert ("血糖试纸" in offered, "卡托普利" in offered) == (False, True)
        await node.tables.undo(done.load)


async def test_a_direct_load_refuses_hidden_lines_and_names_the_way_to_answer(node):
    text = f"name,amount,currency\nAmlodipine 5 mg tablet,1.00,CNY{HIDDEN}\n"
    with pytest.raises(Invalid, match="from line 2 on") as refused:
        await node.prices.publish(text)
    assert "tables load" in refused.value.command_hint


async def test_a_blank_line_of_a_count_is_not_counted(node):
    for lot in "AB":
        await node.stock.receive("卡托普利片 25mg", "100", lot=lot)
    text = "药品名称,批号,单位,实盘数量\n卡托普利片 25mg,A,片,90\n卡托普利片 25mg,B,片,\n"
    assert (await node.tables.preview("stock.stocktake", text)).ready
    await node.tables.load("stock.stocktake", text)
    assert [amount for _, amount in shelf(node)] == [90, 100]


@pytest.mark.parametrize(("unit", "pack", "came"), [("box", 10, "10"), ("tablet", 1, "9")])
async def test_an_order_counts_the_use_before_a_join(opened_at, unit, pack, came):
    node = await opened_at("Mu")
    await node.medicines.adopt()
    await node.stock.item("old", "Old zinc", unit=unit)
    last = clinic_today(node).replace(day=1) - timedelta(1)
    await node.stock.receive("old", came, day=last - timedelta(29))
    patient = (await node.patients.receive(family="Li", age="40")).patient
    await node.stock.move("old", "9", patient=patient, day=last)
    await node.stock.join("old", ZINC, pack=pack)
    await node.stock.receive(ZINC, "1")
    needs = [(e.name, e.monthly) for e in node.drugs.order().products if e.order]
    report = await node.reports.show(f"{clinic_today(node):%Y%m}")
    assert (needs, [e.monthly for e in report.stock if e.order]) == ([(ZINC, 9 * pack)], [9 * pack])


async def test_a_page_asks_nothing_about_a_usual_price_list(node):
    for head, more in (("", ""), (",币种", ",USD")):
        text = f"序号,药品名称,规格,单位,零售价{head}\n1,卡托普利片,25mg*100片,瓶,3.50{more}\n"
        shown = await node.tables.preview("price.publish", text, on_page=True)
        assert (shown.ready, shown.summary.told) == (True, ())
        assert (more[1:] or "CNY") in shown.summary.rows[1]
    assert "CAREFUL" not in str((await node.tables.load("price.publish", text, on_page=True)).told)


async def test_a_liquid_is_counted_in_its_vials(node):
    await node.tables.load("stock.delivery", f"{HEAD}\n藿香正气水,10ml*10支,盒,10", choose=(YES,))
    head, line = STOCKTAKE.filled_at(node.desk).template_lines("", None)
    line[head.index("quantity")] = "8盒8支"
    shown = await results(node, "stock.stocktake", ",".join(head), ",".join(line), choose=())
    assert shown == ["8盒8支 = 880 ml"]
    await node.tables.load("stock.stocktake", f"{','.join(head)}\n{','.join(line)}\n")
    await node.stock.move("藿香正气水", "2支", "lost")
    assert [amount for _, amount in shelf(node)] == [860]
    await node.stock.item("syrup", "Syrup 120 mg/5 ml", unit="ml")
    with pytest.raises(Invalid, match="counted in"):
        await node.stock.count("syrup", "2支")


async def test_the_sender_sees_what_did_not_arrive(opened_at, meet):
    county, mu = await opened_at("County", "county", "shan"), await opened_at("Mu")
    await county.stock.item("gloves", "Gloves")
    await county.stock.receive("gloves", "10")
    await meet(county, mu)
    await county.stock.move("gloves", "10", "shan/mu")
    await meet(county, mu)
    goods = {"item": "gloves", "lot": "-", "source": "on its way here"}
    async with pages_of(mu) as site:
        for act, quantity, shown in (("came", "9", "10"), ("missing", "1", "1")):
            await site.post("/stock/receive", act=act, quantity=quantity, shown=shown, **goods)
    assert (shelf(mu), shelf(mu, "on its way here")) == ([("Gloves", 9)], [])
    await meet(county, mu)
    async with pages_of(county) as site:
        page = await site.get("/stock/item?code=gloves")
    assert ("did not arrive" in page, '<option value="shan/mu"' in page) == (True, True)


async def test_a_translated_count_sheet_loads_whatever_its_items_are_counted_in(node):
    lines = "一次性使用无菌注射器,5ml,支,200", "血糖试纸,50片/盒,盒,2", "棉签,,袋,9", "口罩,,个,9"
    note = "\n".join((HEAD, *lines, "纱布,,卷,9", "卡托普利片,25mg,片,9"))
    await node.tables.load("stock.delivery", note, choose=(YES,), on_page=True)
    head, *rows = STOCKTAKE.filled_at(node.desk).template_lines("zh", None)
    for each in rows:
        each[STOCKTAKE.head.index("quantity")] = "7"
    await node.tables.load(
        "stock.stocktake",
        "\n".join(map(",".join, (head, *rows))),
        on_page=True,
        choose=("/far=yes",),
    )
    assert [amount for _, amount in shelf(node)] == [7] * 6


def test_only_an_invented_value_is_called_the_templates_example():
    text = "what,code,name,value\ncurrency,,,CNY\nlump_sum,,,100.00\n"
    assert PRODUCT.mapped(text, ImportChoices())[1].told[-1].endswith("example: line 3")


async def test_a_note_keeps_a_percentage_and_tells_a_tonic_from_a_disinfectant(node):
    lines = "某某补脑液,10ml*10支,盒,5", "喷昔洛韦乳膏,3%,支,50", "洗手液,500ml*2瓶,盒,1"
    before = {*node.medicines.rows()}
    text = "\n".join((f"{HEAD},税率", *(f"{each},13%" for each in lines)))
    await node.tables.load("stock.delivery", text, choose=(YES,))
    new = {e.name: e.unit.value for code, e in node.medicines.rows().items() if code not in before}
    assert new == {"某某补脑液 10ml": "ml", "喷昔洛韦乳膏 3%": "piece"}


@pytest.mark.parametrize("act", ["came", "missing"])
async def test_a_page_that_was_open_before_the_note_receives_nothing_again(opened_at, meet, act):
    county, mu = await opened_at("County", "county", "shan"), await opened_at("Mu")
    await county.stock.item("gloves", "Gloves")
    await county.stock.receive("gloves", "10")
    await meet(county, mu)
    await county.stock.move("gloves", "10", "shan/mu")
    await meet(county, mu)
    form = {"item": "gloves", "lot": "-", "source": "on its way here", "shown": "10"}
    async with pages_of(mu) as site:
        assert (await site.get("/stock/receive")).count('name="shown" value="10"') == 2
        await mu.stock.delivery("item,quantity\ngloves,10\n")
        _, _, page = await site.post("/stock/receive", act=act, quantity="10", **form)
        assert "while you had this page open" in page
        assert (shelf(mu), shelf(mu, "on its way here")) == ([("Gloves", 10)], [])
        await mu.stock.receive("gloves", "5", sent=True)  # before its sender's entry
        assert "The goods have arrived" not in await site.get("/stock/receive")


async def test_a_page_counts_a_new_supply_in_a_box_of_100_singly(node):
    await node.stock.item("masks", "Masks", unit="box")
    for line, choose in (
        ("Examination gloves,Box of 100,3,A", (YES,)),
        ("Examination gloves,Box of 200,2,B", ()),
        ("Masks,Box of 50,4,C", ("unit/sizes=yes",)),  # its book counts boxes
    ):
        text = f"name,unit,quantity,lot\n{line}\n"
        await node.tables.load("stock.delivery", text, choose=choose, on_page=True)
    assert [amount for _, amount in shelf(node)] == [300, 400, 4]


async def test_a_line_has_no_result_until_somebody_says_what_it_counts(node):
    lines = "药品名称,规格,数量", "卡托普利片,25mg*100片,3"
    assert await results(node, "stock.delivery", *lines, choose=()) == []
    shown = await node.tables.preview("stock.delivery", "\n".join(lines), choose=("/counts=packs",))
    assert shown.results
    assert (shown.labels["/counts=packs"], shown.labels.get("packs")) == ("Whole packs", None)
