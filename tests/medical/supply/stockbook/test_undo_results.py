"""Undoing shows its result first, and a later count stands. The day's cash is handed over."""

import re
from datetime import date

import aiohttp
import pytest
from served_pages import clinic as clinic
from situations import form_fields, send, words_of

from p2pmed.functions.roles import StaffRole
from p2pmed.medical.insurance.cashier.rules import Method
from p2pmed.medical.supply.stockbook.doubts import lots_in_doubt
from p2pmed.medical.supply.stockbook.table import stock_table

ZINC, WORDS = "Zinc 20 mg tablet", "seven plain words for tests"


@pytest.fixture
async def node(clinic):
    await clinic.node.medicines.adopt()
    return clinic.node


async def press(clinic, path, page, marker, **typed):
    fields = form_fields(page, marker) | {name: [text] for name, text in typed.items()}
    return (await send(clinic, path, fields))[1]


async def agreed_stock(clinic):
    """The stock, on which the page and the month's report must agree."""
    [row] = (await clinic.node.reports.show(f"{date.today():%Y%m}")).stock
    [line] = stock_table(clinic.node, "en")
    assert (
        row.closing == line.figures.stock == sum(e.quantity for e in clinic.node.stock.show().lying)
    )
    return row.closing


@pytest.mark.parametrize("is_counted", [False, True])
async def test_a_dispensing(node, clinic, is_counted):
    await node.stock.receive(ZINC, "200", lot="Z1")
    await clinic.post("/register", name="Sai Lon", sex="male", years="37")
    [patient] = node.patients.known()
    code = (await node.prescriptions.issue(patient, ZINC, "1", times=1, days=10)).number
    _, _, page = await clinic.post("/dispense", code=code, act="give")
    assert "from 190 tablets to 200 tablets" in words_of(page)
    if is_counted:
        await node.stock.count(ZINC, "190", lot="Z1")
    _, _, page = await clinic.post("/dispense", code=code, act="undo")
    if is_counted:
        assert "the stock will be 190 tablets" in words_of(page)
        assert not lots_in_doubt(node.desk)
        await press(clinic, "/dispense", page, 'name="agreed"', act="undo")
    assert await agreed_stock(clinic) == (190 if is_counted else 200)
    assert len(lots_in_doubt(node.desk)) == is_counted


async def test_a_counted_delivery(node, clinic):
    await node.stock.receive(ZINC, "200", lot="Z1")
    page = await clinic.get("/stock")
    assert "from 200 tablets to 0 tablets" in words_of(page)
    await node.stock.count(ZINC, "200", lot="Z1")
    page = await press(clinic, "/stock", page, 'value="undo"', act="undo")
    assert not node.stock.book().steps[-1].undone
    await press(clinic, "/stock", page, 'name="agreed"', act="undo")
    assert await agreed_stock(clinic) == 200
    assert "Count this stock again" in await clinic.get("/today")
    await node.stock.count(ZINC, "200", lot="Z1")
    assert not lots_in_doubt(node.desk)


async def test_a_counted_import(node, clinic):
    table = f"name,unit,quantity,lot\n{ZINC},tablet,200,Z1\n{ZINC},tablet,50,Z2\n"
    load = (await node.tables.load("stock.opening", table)).load
    await node.stock.count(ZINC, "200", lot="Z1")

    async def undo(**more):
        form = aiohttp.FormData({"undo": load, **more}, default_to_multipart=True)
        headers = {"Origin": clinic.origin}
        async with clinic.client.post("/tables/stock.opening", data=form, headers=headers) as page:
            return words_of(await page.text())

    asked = await undo()
    assert "the stock will be 200 tablets" in asked
    assert "from 50 tablets to 0 tablets" in asked
    assert await agreed_stock(clinic) == 250
    assert "The import is undone" in await undo(agreed="1")
    assert await agreed_stock(clinic) == 200


async def test_a_receipt_and_a_blocked_lot_ask_first(node, clinic):
    await node.stock.receive(ZINC, "200", lot="Z1")
    await node.cashier.sell(lines=(f"{ZINC}:20:80",), currency="KES")
    page = await press(
        clinic, "/cashier", await clinic.get("/cashier"), 'value="cancel"', act="cancel"
    )
    assert re.search("fall by 80.00 KES.*from 180 tablets to 200 tablets", words_of(page))
    assert not node.cashier.day().receipts[0].cancelled
    await press(clinic, "/cashier", page, 'name="agreed"', act="cancel")
    assert await agreed_stock(clinic) == 200
    block = {"act": "recall", "item": ZINC, "reason": "contaminated"}
    assert "It has: Z1" in words_of((await clinic.post("/formulary", lot="Z7", **block))[2])
    _, _, page = await clinic.post("/formulary", lot="z1", **block)
    assert "200 tablets in stock will be blocked" in words_of(page)
    assert not node.stock.show().lying[0].set_aside
    await press(clinic, "/formulary", page, 'name="agreed"', act="recall")
    assert node.stock.show().lying[0].set_aside


async def test_the_day_is_handed_over_by_means_and_person(node, clinic):
    await node.cashier.sell(lines=("Dressing:1:30",), currency="KES", method=Method.MOBILE)
    await node.service("staff").add("Ma Aye", words=WORDS, roles=(StaffRole.PHARMACIST,))
    await clinic.post("/signin", person="Ma Aye", words=WORDS, to="/find")
    sale = {"act": "sell", "item0": "Dressing", "price0": "50", "currency": "KES"}
    assert "Received by: Ma Aye" in words_of((await clinic.post("/sell", **sale))[2])
    sheet = words_of(await clinic.get("/cashier?handover="))
    assert re.search("Total 80.00 KES Cash 50.00 KES .*30.00 KES.*Ma Aye 50.00 KES", sheet)


async def test_a_shortage_asks_for_its_reason(node, clinic):
    await node.stock.receive(ZINC, "200", lot="Z1")
    code = node.medicines.row_of(ZINC).code
    field = f"count {code} Z1"
    status, _, page = await clinic.post("/stock/count", act="count-all", **{field: "195"})
    assert (status, await agreed_stock(clinic)) == (400, 200)
    await press(
        clinic,
        "/stock/count",
        page,
        'value="count-all"',
        act="count-all",
        **{f"why {field}": "stolen"},
    )
    assert node.stock.book().steps[0].reason == "stolen"
    one = {"act": "count", "item": code, "lot": "Z1", "source": "store", "quantity": "190"}
    assert (await clinic.post(f"/stock/item?code={code}", **one))[0] == 400
    assert (await clinic.post(f"/stock/item?code={code}", **one, why="broken"))[0] == 200
    assert await agreed_stock(clinic) == 190


async def test_strips_and_boxes_are_those_of_the_lot(node, clinic):
    line = {"act": "deliver", "item0": ZINC, "quantity0": "2", "counted0": "boxes"}
    for lot, pack in (("Z1", "10x10"), ("Z2", "2 × 14")):
        assert (await clinic.post("/stock/receive", **line, lot0=lot, pack0=pack))[0] == 200
    await node.tables.load(
        "stock.delivery", f"name,pack size,unit,quantity,lot\n{ZINC},5x6,box,4,Z3\n"
    )
    for lot, count, units in (
        ("Z1", "2 strips", 20),
        ("Z2", "2 strips", 28),
        ("Z2", "1 box", 28),
        ("Z3", "2 strips", 12),
    ):
        quote = await node.cashier.quote((f"{ZINC}:{count}:10",), (lot,), "KES", already_left=False)
        assert quote.lines[0].quantity == units
