"""Boxes of 24 lie beside boxes of 48, and each lot is counted in its own."""

import aiohttp
import pytest
from served_pages import pages_of

from p2pmed.app.web.pages.punctuation import in_chinese
from p2pmed.errors import Invalid
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.care.visits.orders.boxed_totals import with_totals_in_units
from p2pmed.medical.supply.medicines.table_import.descriptions import describe
from p2pmed.medical.supply.medicines.table_import.spare_columns import without_pack
from p2pmed.medical.supply.stockbook import UnfitLot
from p2pmed.medical.supply.stockbook.flows import Change, loose_changes, measures

NAME, CODE = "Zinc 20 mg tablet", "zinc-20-mg-tablet"
ASKED = "packs of several sizes"


def shelf(node):
    return {each.lot: each.amount.replace("\xa0", " ") for each in node.stock.show().lying}


@pytest.fixture
async def node(opened_at):
    node = await opened_at("one", "clinic", "shan/mu")
    await node.medicines.adopt()
    await node.stock.receive(NAME, "10 boxes", pack=24, lot="A", expiry="2090-01")
    await node.stock.receive(NAME, "5 boxes", pack=48, lot="B", expiry="2091-01")
    return node


async def test_a_colleague_knows_each_lots_box(node, opened_at, meet):
    await meet(node, other := await opened_at("other", "clinic", "shan/mu"))
    await node.facility.admit(other.key)
    await meet(node, other)
    assert shelf(other) == {"A": "240 tablets (10 boxes)", "B": "240 tablets (5 boxes)"}
    typed = {"medicine": [NAME] * 3, "quantity": ["1 box", "1盒2片", "7"], "lot": ["A", "B", ""]}
    assert with_totals_in_units(other.desk, other.medicines.row_of, typed)["quantity"] == [
        "24",
        "50",
        "7",
    ]


async def test_a_box_of_no_lot_is_asked_about_while_two_sizes_may_be_given(node):
    with pytest.raises(Invalid, match=ASKED):
        await node.cashier.sell(lines=(f"{NAME}:1 box:1",), currency="USD")
    sale = {"act": "sell", "item0": NAME, "count0": "1 box", "price0": "1", "currency": "USD"}
    async with pages_of(node) as pages:
        assert ASKED in (await pages.post("/cashier", **sale))[2]
        await node.medicines.recall(NAME, "A", "contamination")
        await pages.post("/cashier", **sale)
    assert shelf(node) == {"A": "240 tablets (10 boxes)", "B": "192 tablets (4 boxes)"}


async def test_a_lot_of_two_sizes_is_in_doubt_until_a_stock_take_says_one(node):
    await node.stock.receive(NAME, "1 box", pack=48, lot="A")
    assert shelf(node)["A"] == "288 tablets"
    done = await node.tables.load(
        "stock.stocktake", f"name,规格,quantity,lot\n{NAME},*24,2盒,A", choose=("/far=yes",)
    )
    assert shelf(node)["A"] == "48 tablets (2 boxes)"
    await node.tables.undo(done.load)
    assert shelf(node)["A"] == "288 tablets"
    with pytest.raises(Invalid, match=ASKED):
        await node.stock.move(NAME, "1 box", "ward 2", lot="A")
    with pytest.raises(Invalid, match=ASKED):
        await node.stock.stocktake(f"name,quantity,lot\n{NAME},2 boxes,A")


async def test_a_delivery_that_is_entered_again_has_its_corrected_size(node):
    await node.stock.undo((await node.stock.receive(NAME, "1 box", pack=21, lot="C")).receipt.id)
    await node.stock.receive(NAME, "1 box", pack=12, lot="C")
    assert shelf(node)["C"] == "12 tablets (1 box)"


async def test_what_the_county_sends_is_in_its_boxes(node, opened_at, meet):
    await meet(node, county := await opened_at("c", "county", "shan"))
    await county.medicines.adopt()
    await county.stock.receive(NAME, "9 boxes", pack=10, lot="C")
    await county.stock.move(NAME, "3 boxes", "shan/mu")
    await meet(node, county)
    await node.stock.receive(NAME, "3 boxes", sent=True)
    assert shelf(node)["C"] == "30 tablets (3 boxes)"


async def test_a_village_that_has_typed_no_pack_knows_the_senders(opened_at, meet):
    village = await opened_at("v", "clinic", "shan/mu")
    await meet(village, county := await opened_at("c", "county", "shan"))
    for each in (county, village):
        await each.medicines.adopt()
    syrup = next(e.name for e in county.medicines.rows().values() if "Paracetamol 12" in e.name)
    for name, packs, size, lot in ((NAME, "9 boxes", 10, "C"), (syrup, "2 bottles", 100, "S")):
        await county.stock.receive(name, packs, pack=size, lot=lot)
        await county.stock.move(name, packs, "shan/mu")
        await meet(village, county)
        await village.stock.receive(name, str(int(packs[0]) * size), sent=True)
    await village.stock.receive(NAME, "40", lot="OWN", expiry="2091-01")
    await village.stock.move(NAME, "1 box", "outside", lot="C")
    sale = {"act": "sell", "price0": "1", "currency": "USD"}
    async with pages_of(village) as pages:
        await pages.post("/cashier", item0=NAME, count0="2 boxes", lot0="C", **sale)
        assert (
            "write the unit" in (await pages.post("/cashier", item0=syrup, count0="1", **sale))[2]
        )
    left = {"C": "60 tablets (6 boxes)", "OWN": "40 tablets", "S": "200 ml (2 bottles)"}
    assert shelf(village) == left


async def test_a_page_asks_before_more_is_returned_than_there_is(node):
    path, back = f"/stock/item?code={CODE}", {"act": "return", "item": CODE}
    async with pages_of(node) as pages:
        assert "to the supplier" in (await pages.post(path, lot="B", quantity="5 boxes", **back))[2]
        assert "number right?" in (await pages.post(path, lot="A", quantity="50 boxes", **back))[2]
        await pages.post(path, lot="A", quantity="50 boxes", happened="1", **back)
    assert shelf(node) == {"A": "-960 tablets (-40 boxes)"}


async def test_an_opening_stock_is_no_delivery(node):
    await node.stock.opening(f"name,unit,quantity,lot\n{NAME},tablet,70,C")
    day = node.desk.days.this_day()
    changes = [each for *_, each in loose_changes(node.desk, own_place(node.desk), (), day)]
    earlier = Change(day=day - 1, quantity=5, measure="received")
    for some, figures in ((changes, [70, 480, None, 0]), ([earlier, *changes], [5, 480, 70, 0])):
        found = measures(some, day, day)
        assert [*map(found.get, ("opening", "received", "carried", "adjusted"))] == figures


@pytest.mark.parametrize(
    ("name", "pack", "counts"),
    [
        ("云南白药膏 6.5cm*10cm", "*5贴", [5]),
        ("止痛膏 7×10厘米", "×4贴×2袋", [4, 2]),
        ("纱布块 6cm*8cm*2cm", "", []),
        ("Needle 0.7*25mm", "*100支", [100]),
        ("Bandage 10 cm x 4 m", " x 12", [12]),
        ("Plaster 7cmx10cm", "x5", [5]),
        ("Zinc 20 mg", " x 10 x 3", [10, 3]),
    ],
)
def test_dimensions_belong_to_the_name_and_count_nothing(name, pack, counts):
    assert [count for count, _ in describe(name + pack, {}).counts] == counts
    assert without_pack(name + pack) == name


def test_an_escaped_quotation_mark_is_no_semicolon():
    assert in_chinese("叫 &#39;x&#39; 的; 好") == "叫 &#39;x&#39; 的；好"


def test_a_chinese_name_gets_chinese_quotation_marks():
    assert in_chinese("叫 &#39;药 0.5g&#39; 的") == "叫“药 0.5g”的"
    assert in_chinese(kept := "Li&#39;s 药 or Wu&#39;s") == kept


async def test_a_prescription_names_its_lot_and_is_filled_in_boxes(node):
    patient = (await node.patients.receive(family="Li", age="60")).patient
    code = (await node.prescriptions.issue(patient, NAME, "1", days=60, pharmacy="shan/mu")).code
    give = {"act": "give", "code": code, "quantity": "1 box"}
    async with pages_of(node) as pages:
        assert "<b>lot A</b>" in (await pages.post("/dispense", code=code))[2]
        assert "or the lot: A, B" in (await pages.post("/dispense", **give))[2]
        order = {"medicine": NAME, "dose": "1", "times": "1", "days": "5", "quantity": "1 box"}
        assert (
            "do you mean? Type" in (await pages.post(f"{await pages.find('Li')}/visit", **order))[2]
        )
        await pages.post("/dispense", lot="B", **give)
        assert shelf(node)["B"] == "192 tablets (4 boxes)"
        card = await pages.get(f"/stock/item?code={CODE}")
        assert "<bdi>48" in card.partition("Stock in and out")[2].partition("total for that day")[0]
        for lot in "AB":
            await node.medicines.recall(NAME, lot, "contamination")
        assert "Take the medicine from" not in (await pages.post("/dispense", code=code))[2]


async def test_a_count_names_its_lot_and_an_unread_one_saves_nothing(node):
    await node.cashier.sell(lines=(f"{NAME}:2:1",), currency="USD")
    counts = {f"count {CODE} A": "9 boxes 22", f"count {CODE} B": "4 boxes"}
    counts[f"why count {CODE} B"] = "count"
    async with pages_of(node) as pages:
        page = (await pages.post("/stock/count", act="count-all", **counts))[2]
        await node.cashier.sell(lines=(f"{NAME}:2:1",), currency="USD")
        await node.medicines.recall(NAME, "A", "contamination")
        with pytest.raises(UnfitLot) as refused:
            await node.stock.move(NAME, "1", "ward 2", lot="A")
        assert not refused.value.written
        assert "total for that day" not in await pages.get(f"/stock/item?code={CODE}")
    shown = "lot B, store", "a unit after each number", "the rest failed"
    assert [each in page for each in shown] == [True, True, False]


async def test_a_stock_take_in_boxes_counts_each_lot_in_its_own(node):
    table = f"name,quantity,lot\n{NAME},2 boxes,A\n{NAME},2 boxes,B"
    assert not (await node.stock.stocktake(table, sure=True)).warnings
    assert shelf(node) == {"A": "48 tablets (2 boxes)", "B": "96 tablets (2 boxes)"}
    await node.tables.load("stock.stocktake", table.replace("2 boxes", "3 boxes"))
    assert shelf(node) == {"A": "72 tablets (3 boxes)", "B": "144 tablets (3 boxes)"}


async def test_a_preview_offers_a_packs_size_in_words(node):
    form = aiohttp.FormData()
    form.add_field("file", f"Item,Pack,Unit,Quantity\n{NAME},14,box,5".encode(), filename="n.csv")
    async with pages_of(node) as pages:
        path, headers = "/tables/stock.delivery", {"Origin": pages.origin}
        async with pages.client.post(path, data=form, headers=headers) as sent:
            assert 'value="packs">Pack size' in await sent.text()
