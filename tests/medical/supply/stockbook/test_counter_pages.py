"""The storeroom and the counter: each movement has its column, and no page is a dead end."""

import re
from datetime import date

import pytest
from homes import PASSPHRASE
from served_pages import pages_of
from situations import form_fields, send, words_of

from p2pmed.errors import Conflict, Invalid
from p2pmed.medical.supply.stockbook import MovementReason
from p2pmed.medical.supply.stockbook.queries import stock_items

ZINC, SYRUP = "Zinc 20 mg tablet", "Paracetamol 120 mg/5 ml suspension"
GTIN = "09506000134352"


@pytest.fixture
async def node(opened_at):
    node = await opened_at("a", ("county", "clinic", "pharmacy"), "shan/mu")
    await node.medicines.adopt()
    return node


@pytest.fixture
async def pages(node):
    async with pages_of(node, PASSPHRASE) as pages:
        yield pages


async def press(pages, path, act, page="", **typed):
    """Send the page's form that has this button, as a browser without scripts does."""
    fields = form_fields(page or await pages.get(path), f'value="{act}"')
    return await send(pages, path, fields | {k: [v] for k, v in {"act": act, **typed}.items()})


async def scan_in(pages, medicine, size, *serials):
    pack = {"pack": GTIN, "lot": "K1", "expiry": "2090-03", "drug": medicine, "full": str(size)}
    assert (await pages.post("/medicines", act="take", serial=" ".join(serials), **pack))[0] == 200


def stock_of(node, name):
    return sum(each.stock for each in node.drugs.order().products if each.name == name)


async def test_only_a_count_adjusts_and_a_recall_has_the_same_figures(node, opened_at, meet, pages):
    await meet(node, await opened_at("b", "clinic", "shan/lo"))
    await node.stock.receive(ZINC, "500", lot="Z1")
    for to, many in (("shan/lo", "100"), ("supplier", "40"), ("lost", "7")):
        await node.stock.move(ZINC, many, to)
    await node.stock.move(ZINC, "3", "waste", reason=MovementReason.BROKEN)
    await node.stock.count(ZINC, "348")
    [row] = (await node.reports.show(f"{date.today():%Y%m}")).stock
    figures = row.received, row.sent, row.returned, row.lost, row.discarded, row.adjusted
    assert (*figures, row.closing) == (500, 100, 40, 7, 3, -2, 348)
    assert "500,0,3,100,40,7,0,-2,348" in await pages.get("/stock/month.csv")
    [lot] = (await node.drugs.patients(ZINC, "Z1")).accounts
    assert (lot.came, lot.sent, lot.discarded, lot.missing, lot.here) == (500, 140, 3, 9, 348)


async def test_recalled_packs_are_thrown_away_where_today_leads(node, pages):
    await scan_in(pages, ZINC, 30, "A", "B")
    await node.medicines.recall(ZINC, "K1", "contaminated")
    path = f"/stock/item?code={GTIN}"
    assert path in await pages.get("/dispense") + await pages.get("/today")
    status, page = await press(pages, path, "destroy")
    assert (status, "Packs thrown away: 2" in words_of(page)) == (200, True)
    assert not node.drugs.stock().lots


@pytest.mark.parametrize(("name", "count", "size"), [(ZINC, "1 box", 30), (SYRUP, "1 bottle", 100)])
@pytest.mark.parametrize("way", ["scanned", "loaded"])
async def test_what_came_in_packs_is_sold_by_the_pack(node, pages, name, count, size, way):
    if way == "scanned":
        await scan_in(pages, name, size, "A", "B", "C")
    else:
        table = f"name,quantity,unit,lot\n{name},3,pack,K1\n"
        asked = (await node.tables.preview("stock.opening", table)).choices
        key = next(each.key for each in asked if each.key.startswith("pack:"))
        await node.tables.load("stock.opening", table, choose=f"{key}={size}")
    sold = await node.cashier.sell(lines=f"{name}:{count}:5.00", currency="USD")
    assert (sold.issued.lines[0].quantity, stock_of(node, name)) == (size, 2 * size)


async def test_a_prescription_gets_what_the_shelf_has_and_the_rest_stays_owed(node, pages):
    await node.stock.receive(ZINC, "20", lot="Z1")
    patient = (await node.patients.receive(family="Li", age="40")).patient
    paper = await node.prescriptions.issue(
        patient, ZINC, "1", times=1, days=30, because="meant", pharmacy="shan/mu"
    )
    with pytest.raises(Conflict, match="has only 20"):
        await node.prescriptions.give(paper.code)
    page = (await pages.post("/dispense", code=paper.code))[2]
    page = (await press(pages, "/dispense", "give", page))[1]
    assert "Still owed: 10" in words_of(page)
    assert (await press(pages, "/dispense", "give", page))[0] == 400
    assert (await press(pages, "/dispense", "give", page, short="1"))[0] == 200
    assert not (await node.prescriptions.listed()).prescriptions


async def test_a_count_far_from_the_book_is_shown_first(node, pages):
    for lot, many in (("A", "2000"), ("B", "300"), ("C", "50")):
        await node.stock.receive(ZINC, many, lot=lot)
    name = f"count {node.medicines.row_of(ZINC).code} "
    typed = {f"{name}A": "20000", f"{name}B": "290", f"{name}C": "50", f"why {name}B": "lost"}
    page = (await press(pages, "/stock/count", "count-all", **typed))[1]
    assert (stock_of(node, ZINC), "the stock book has 2000" in words_of(page)) == (2340, True)
    assert "agree with the stock book: 1" in words_of(page)
    assert "--sure" not in page
    await press(pages, "/stock/count", "count-all", page, **{f"sure {name}A": "20000"})
    assert stock_of(node, ZINC) == 20340
    path = f"/stock/item?code={name.split()[1]}"
    page = (await press(pages, path, "count", quantity="3", why="count"))[1]
    assert stock_of(node, ZINC) == 20340
    await press(pages, path, "count", page)
    assert stock_of(node, ZINC) == 343


async def test_a_stopped_lot_can_be_released(node, pages):
    await node.stock.receive(ZINC, "20", lot="Z1")
    path = f"/stock/item?code={node.medicines.row_of(ZINC).code}"
    page = (await press(pages, path, "recall", reason="too-weak"))[1]
    assert (stock_of(node, ZINC), "Lot Z1 is blocked" in words_of(page)) == (0, True)
    await press(pages, path, "lift", page)
    assert stock_of(node, ZINC) == 20


async def test_serials_beside_a_whole_code_are_all_taken_in(node):
    code = f"(01){GTIN}(17)900331(10)K1(21)A"
    assert (await node.drugs.commission(code, serials=("B", "A", "C"))).packs == 3


async def test_an_opening_file_names_the_quantity_that_has_changed(node):
    await node.stock.opening(f"name,unit,quantity,lot\n{ZINC},tablet,70,C")
    with pytest.raises(Conflict, match=r"loaded with 70.*says 75"):
        await node.stock.opening(f"name,unit,quantity,lot\n{ZINC},tablet,75,C")


async def test_a_sale_shows_its_total_first_and_the_day_lists_its_goods(node, pages):
    await node.stock.receive(ZINC, "20", lot="Z1")
    await node.prices.set(ZINC, "6", currency="KES")
    lines = {"item0": ZINC, "count0": "10", "item1": "Dressing", "price1": "15", "currency": "KES"}
    page = (await press(pages, "/sell", "total", **lines))[1]
    assert "6.00 KES 60.00 KES" in words_of(page)
    assert ("Total 75.00 KES" in words_of(page), "lot Z1" in words_of(page)) == (True, True)
    assert "has only 20" in words_of((await press(pages, "/sell", "total", page, count0="30"))[1])
    assert (stock_of(node, ZINC), node.cashier.day().receipts) == (20, ())
    assert "Accept a return" in (await press(pages, "/sell", "sell", page))[1]
    listed = words_of(await pages.get("/cashier"))
    assert re.search(rf"75.00 KES {ZINC} × 10 ; Dressing .{{0,30}}\d:\d\d", listed), listed


async def test_a_sale_takes_the_form_that_it_names(node):
    capsules = ZINC.replace("tablet", "capsule")
    await node.stock.receive(ZINC, "20", lot="Z1")
    with pytest.raises(Invalid, match=f"the list has {ZINC}"):
        await node.cashier.sell(lines=f"{capsules}:5:1.00", currency="USD")
    await node.cashier.sell(lines="Zinc 20 mg:2:1.00", currency="USD")
    await node.medicines.add(capsules)
    await node.stock.receive(capsules, "20", lot="C1")
    await node.cashier.sell(lines="zinc 20mg caps:5:1.00", currency="USD")
    assert (stock_of(node, ZINC), stock_of(node, capsules)) == (18, 15)


@pytest.mark.parametrize(("form", "is_other"), [("capsule", True), ("tablet", False), ("", False)])
async def test_a_prescription_names_the_other_form_that_is_in_stock(node, pages, form, is_other):
    await node.stock.receive(ZINC, "20", lot="Z1")
    patient = (await node.patients.receive(family="Li", age="40")).patient
    paper = await node.prescriptions.issue(
        patient, f"Zinc 20 mg {form}", "1", times=1, days=5, because="meant", pharmacy="shan/mu"
    )
    note = f"but the stock has {ZINC}"
    assert (note in words_of((await pages.post("/dispense", code=paper.code))[2])) == is_other
    given = await node.prescriptions.give(paper.code)
    assert (note in " ".join(given.warnings), stock_of(node, ZINC)) == (is_other, 15)


def open_folds(page):
    return re.findall(r"<details open[^>]*><summary>([^<]*)", page)


@pytest.mark.parametrize("unit", ["Box of 100", "Pack of 100", "Box of 100 tablets"])
async def test_an_opening_stock_keeps_the_box_in_its_unit(node, unit):
    table = f"Item description,Unit of issue,Batch No,Balance\n{ZINC},{unit},Z1,3"
    await node.tables.load("stock.opening", table)
    await node.stock.move(ZINC, "1 box", "supplier")
    assert [each.quantity for each in node.stock.show().lying] == [200]


async def test_a_refused_form_comes_back_with_all_folds_around_it_open(node, pages):
    await node.stock.receive(ZINC, "50", lot="Z1")
    path = f"/stock/item?code={node.stock.show().lying[0].code}"
    status, page = await press(pages, path, "return", quantity="1 crate")
    assert (status, open_folds(page)) == (400, ["Issue or count stock", "Return to the supplier"])


async def test_each_scanned_box_is_named_and_the_form_waits_for_the_next(pages):
    first = {"drug": ZINC, "full": "30"}
    for count, more in enumerate((first, {}), 1):
        scan = f"(01){GTIN}(17)600900(10)K7(21)S{count}"
        _, _, page = await pages.post("/medicines", act="take", pack=scan, **more)
        said = f"{ZINC}, lot K7: 1 pack Packs of this lot in stock: {count}"
        assert "".join(said.split()) in "".join(words_of(page).split())
        assert open_folds(page) == ["Receive packs"]
        assert '<input name="pack" autofocus value=""' in page


async def test_the_card_says_who_borrowed_goods_and_lists_todays_sales(node, pages):
    await node.stock.receive(ZINC, "500", lot="Z1")
    path = f"/stock/item?code={node.stock.show().lying[0].code}"
    loan = {"quantity": "50", "to": "Mto dispensary"}
    status, page = await press(pages, path, "move", kind="", **loan)
    assert (status, "choose “A facility that does not use p2pmed”" in page) == (400, True)
    assert (await press(pages, path, "move", kind="outside", quantity="5", to="waste"))[0] == 400
    assert (await press(pages, path, "move", kind="outside", **loan))[0] == 200
    sale = (await node.cashier.sell(lines=f"{ZINC}:20:2.00", currency="CNY")).issued
    await node.cashier.take_back(sale.id, lines="1:5:", restock=True)
    card = " ".join(words_of(await pages.get(path)).partition("Stock in and out")[2].split())
    moves = re.findall(r"(\d+) tablets ?, lot Z1 (\w+) → (\w+)", card)
    assert sorted(moves) == [
        ("20", "store", "patients"),
        ("5", "patients", "store"),
        ("50", "store", "Mto"),
    ]
    assert "500,15,0,50,0,0,0,0,435" in await pages.get("/stock/month.csv")


@pytest.mark.parametrize("expiry", ["2020-01", "soon"])
async def test_a_first_delivery_that_is_refused_for_its_date_saves_nothing(node, pages, expiry):
    line = {"item0": ZINC, "quantity0": "2", "counted0": "boxes", "pack0": "100", "lot0": "Z1"}
    status, _, page = await pages.post("/stock/receive", act="deliver", expiry0=expiry, **line)
    assert (status, "part of this was saved" in page, [*stock_items(node.state())]) == (
        400,
        False,
        [],
    )


async def test_a_join_carries_stock_over_and_adjusts_nothing(node):
    await node.stock.item("z-box", "Zincfant", unit="box")
    await node.stock.receive("z-box", "3", lot="A")
    await node.stock.join("z-box", ZINC, pack=20)
    rows = (await node.reports.show(f"{date.today():%Y%m}")).stock
    figures = {(e.received, e.carried, e.adjusted, e.closing) for e in rows}
    assert figures == {(3, -3, 0, 0), (0, 60, 0, 60)}


async def test_a_success_says_what_the_button_has_done(node, pages):
    await node.stock.receive(ZINC, "500", lot="Z1")
    goods = {"item": ZINC, "lot": "Z1", "quantity": "5"}
    for act, said in (("waste", "written off as waste"), ("return", "return to the supplier is")):
        assert said in (await pages.post("/supplies", act=act, reason="broken", **goods))[2]
