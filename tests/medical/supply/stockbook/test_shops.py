"""A shop at a clinic's place has its own shelf and drawer; a dispensary shares the clinic's."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from homes import PASSPHRASE
from scanned_boxes import scan_in
from served_pages import pages_of

from p2pmed.errors import Conflict, Denied
from p2pmed.medical.oversight.closure.holdings import medical_holdings
from p2pmed.medical.supply.shops import shop_of
from p2pmed.medical.supply.stockbook import MovementEnd, MovementEndKind, StockMove, StockMovement
from p2pmed.mesh.membership import MEMBER_TABLE

NAME, QUESTION = "Paracetamol 500 mg tablet", "or a shop of its own?"


@pytest.fixture
async def village(opened_at, meet):
    """The clinic has 240 tablets, and has sold 10 of them for 1.00."""
    clinic, shop = await opened_at("clinic"), await opened_at("shop", "pharmacy", "shan/mu")
    await clinic.medicines.country("cn")
    await clinic.medicines.adopt()
    await meet(clinic, shop)
    await clinic.stock.receive(NAME, "240", lot="A1")
    await sell(clinic, 10, "1.00")
    await clinic.medicines.book()
    await meet(clinic, shop)
    return SimpleNamespace(clinic=clinic, shop=shop, sync=lambda: meet(clinic, shop))


async def sell(node, count, price):
    lines = (f"{NAME}:{count}:{price}",)
    return (await node.cashier.sell(lines=lines, currency="CNY")).issued


def lying(node):
    return sum(each.quantity for each in node.stock.show().lying if each.at == "store")


async def takings(node):
    day, month = node.cashier.day(), await node.cashier.month()
    assert day.takings == month.takings
    assert not day.closed
    return sum(each.amount for each in day.takings)


async def test_a_shop_has_its_own_shelf_and_drawer(village):
    clinic, shop = village.clinic, village.shop
    members, keys = [*MEMBER_TABLE.scan(shop.state())], {*shop.desk.secrets()}
    await shop.stock.shop()
    await shop.stock.receive(NAME, "48", lot="A1")
    sale = await sell(shop, 8, "2.00")
    await shop.cashier.take_back(sale.id, lines=("1:2:0.50",), restock=True)
    await sell(clinic, 30, "4.00")
    await village.sync()
    assert (lying(clinic), lying(shop), shop.stock.show().behind) == (200, 42, False)
    assert (await takings(clinic), await takings(shop)) == (500, 150)
    assert [(await medical_holdings(e, e.key))["lots"] for e in (clinic, shop)] == [1, 1]
    await shop.stock.count(NAME, "41")
    await shop.stock.least(NAME, "100")
    await clinic.medicines.book()
    await village.sync()
    assert (lying(clinic), lying(shop)) == (200, 41)
    assert [len(each.stock.show().low) for each in (clinic, shop)] == [0, 1]
    await clinic.medicines.recall(NAME, "A1", "contamination")
    await village.sync()
    assert [each.set_aside for each in shop.stock.show().lying] == ["recalled"]
    [account] = await shop.drugs.lot_accounts(shop.stock.show().lying[0].code, "A1")
    assert (account.came, account.here, account.sold, account.missing) == (48, 41, 8, 1)
    assert ([*MEMBER_TABLE.scan(shop.state())], {*shop.desk.secrets()}) == (members, keys)


async def test_a_sale_of_goods_that_are_still_on_their_way_says_that_the_stock_stays(village):
    clinic, shop = village.clinic, village.shop

    async def notes():
        sold = await shop.cashier.sell(lines=(f"{NAME}:1:0.10",), currency="CNY")
        return sold.goods

    await shop.stock.shop()
    await village.sync()
    assert await notes() == ()  # it may never keep a book
    await clinic.stock.move(NAME, "48", "shop")
    await village.sync()
    [note] = await notes()
    assert "not deducted from the stock, because it is listed as on its way here" in note
    await shop.stock.receive(NAME, "48", sent=True)
    assert "CAREFUL" not in str(await notes())
    assert lying(shop) == 47


async def test_a_shared_shelf_is_parted_by_counts_or_by_sending_goods(village):
    clinic, shop = village.clinic, village.shop
    await shop.stock.shop(dispensary=True)
    earlier = await sell(shop, 5, "0.50")
    assert lying(shop) == 225
    await shop.stock.shop()
    await shop.stock.count(NAME, "20", lot="A1")
    await shop.medicines.book()
    await village.sync()
    await clinic.stock.count(NAME, "205")
    await clinic.stock.move(NAME, "10", "shop")
    await clinic.stock.move(NAME, "5", "shan/mu/(shop)")
    await village.sync()
    assert [e.quantity for e in shop.stock.show().lying if e.at != "store"] == [15]
    await shop.stock.receive(NAME, "15", sent=True)
    await village.sync()
    assert (lying(clinic), lying(shop)) == (190, 35)
    await shop.cashier.take_back(earlier.id, lines=("1:2:",), restock=True)
    assert lying(shop) == 37
    assert earlier.id in [each.id for each in shop.cashier.day().receipts]
    with pytest.raises(Conflict, match="stock of its own"):
        await shop.stock.shop(dispensary=True)
    with pytest.raises(Conflict, match="not a pharmacy"):
        await clinic.stock.shop()


async def test_the_first_page_asks_once_and_a_dispensary_shares(village):
    async with pages_of(village.shop, PASSPHRASE) as pages:
        assert QUESTION in await pages.get("/dispense")
        assert QUESTION in await pages.get("/stock")
        await pages.post("/stock", act="dispensary")
        assert QUESTION not in await pages.get("/dispense")
    await sell(village.shop, 5, "0.50")
    await village.shop.medicines.book()
    await village.sync()
    assert (lying(village.clinic), await takings(village.clinic)) == (225, 150)


async def test_a_new_pharmacy_uses_no_shelf_before_it_has_answered(village):
    clinic, shop = village.clinic, village.shop
    patient = (await clinic.patients.receive(family="Sun", age="60")).patient
    paper = await clinic.prescriptions.issue(patient, NAME, "1", times=2, days=3)
    await village.sync()
    for first in (
        lambda: sell(shop, 5, "0.50"),
        lambda: shop.stock.receive(NAME, "48", lot="B1"),
        lambda: shop.stock.count(NAME, "20", sure=True),
        lambda: shop.prescriptions.give(paper.code, box_empty=True),
    ):
        with pytest.raises(Conflict, match=QUESTION[:-1]) as caught:
            await first()
        assert caught.value.code == "shop-or-dispensary"
    await shop.medicines.book()
    await village.sync()
    assert (lying(clinic), await takings(clinic)) == (230, 100)


async def test_a_pharmacy_that_shared_the_shelf_unasked_goes_on(village, monkeypatch):
    with monkeypatch.context() as earlier:  # as 0.9.0 did
        earlier.setattr("p2pmed.medical.supply.shops.must_have_answered", lambda *_: None)
        await sell(village.shop, 5, "0.50")
    await sell(village.shop, 5, "0.50")
    await village.shop.medicines.book()
    await village.sync()
    assert (lying(village.clinic), await takings(village.clinic)) == (220, 200)


async def test_a_shops_scanned_boxes_are_not_the_clinics(village):
    clinic, shop = village.clinic, village.shop
    async with pages_of(shop, PASSPHRASE) as pages:
        await pages.post("/stock", act="shop")
        await scan_in(pages, NAME, "8123450", "B1", 2)
        await sell(shop, 30, "3.00")
        assert "170" in await pages.get("/stock/count")
    await shop.medicines.book()
    await village.sync()
    code = clinic.stock.show().lying[0].code
    loose = clinic.medicines.loose
    assert {lot: e[0] for lot, e in loose.lying(loose.store)[code].items()} == {"A1": 230}


async def test_a_shop_fills_the_clinics_prescription_from_its_own_shelf(village):
    clinic, shop = village.clinic, village.shop
    await shop.stock.shop()
    await shop.stock.receive(NAME, "48", lot="A1")
    patient = (await clinic.patients.receive(family="Sun", age="60")).patient
    paper = await clinic.prescriptions.issue(patient, NAME, "1", times=2, days=3)
    await village.sync()
    await shop.prescriptions.give(paper.code, box_empty=True)
    for _ in range(2):
        assert (lying(clinic), lying(shop)) == (230, 42)
        await shop.medicines.book()
        await village.sync()
    await shop.prescriptions.undo(paper.code)
    assert lying(shop) == 48


def test_only_its_own_place_writes_for_a_shop(hamlet):
    hamlet.join("shop", "pharmacy", place="shan/mu")
    hamlet.join("north", "clinic", place="shan/north")
    ends = (
        MovementEnd(shop_of("shan/mu"), kind)
        for kind in (MovementEndKind.OUTSIDE, MovementEndKind.STORE)
    )
    body = StockMove(
        1, (StockMovement("gloves", "", 1, *ends, "received", b"", 0, ""),), (), first=False
    )
    codes = [hamlet.write(each, body).code for each in ("shop", "north")]
    assert codes == ["applied", "not_the_party"]


async def test_a_gift_comes_to_and_leaves_the_shelf_of_whoever_handles_it(village):
    clinic, shop = village.clinic, village.shop
    await shop.stock.shop()
    gift = (await clinic.supplies.pledge("Rotary", (f"{NAME}=100",))).receipt.id
    await clinic.supplies.accept(gift, reason="it is needed")
    asked = await clinic.supplies.request(gift, NAME, "30", "ward 2")
    await village.sync()
    await shop.stock.receive(NAME, "8", lot="B1")
    await shop.supplies.receive(gift, NAME, "100", lot="G1")
    await shop.supplies.approve(asked.id)
    await shop.supplies.hand_out(gift, NAME, "30", "ward 2")
    with pytest.raises(Conflict, match="are approved for that place"):
        await shop.supplies.hand_out(gift, NAME, "1", "ward 2")
    await village.sync()
    assert (lying(clinic), lying(shop)) == (230, 78)
    [row] = clinic.supplies.gifts().gifts
    amounts = (row.items[0].received, row.items[0].in_store)
    assert (row.state, *(each.split()[0] for each in amounts)) == ("received", "100", "70")
    [account] = await shop.drugs.lot_accounts(row.items[0].code, "G1")
    assert (account.came, account.here, account.sent, account.missing) == (100, 70, 30, 0)


async def test_a_shops_days_left_and_needs_are_its_own(village):
    clinic, shop = village.clinic, village.shop
    await shop.stock.shop()
    await shop.stock.receive(NAME, "48", lot="A1")
    await clinic.reserves.need(NAME, daily="23")
    await village.sync()
    await shop.reserves.need(NAME, daily="24")
    await village.sync()
    for node in (clinic, shop):
        lines = [(e.place, e.usable, e.days_left) for e in node.reserves.show().at_hand]
        assert lines == [("shan/mu/(shop)", 48, 2), ("shan/mu", 230, 10)]


async def test_a_shop_does_not_carry_out_the_clinics_transfer(village, opened_at, meet):
    clinic, shop = village.clinic, village.shop
    county = await opened_at("county", "county", "shan")
    north = await opened_at("north", "clinic", "shan/north")
    await shop.stock.shop()
    await meet(clinic, shop, county, north)
    order = await county.reserves.sign(NAME, "50", "shan/mu", "shan/north")
    await meet(clinic, shop, county)
    with pytest.raises(Denied, match="only shan/mu") as raised:
        await shop.reserves.send(order.id)
    assert "use the clinic's" in raised.value.hint
    await clinic.reserves.send(order.id)
    assert (lying(clinic), lying(shop)) == (180, 0)


async def test_the_use_of_vaccines_has_a_shops_line(village):
    shop = village.shop
    await shop.stock.shop()
    await shop.stock.item("bcg", "BCG", unit="dose", packs=("vial=10",))
    await shop.stock.receive("bcg", "20", lot="L1")
    await shop.stock.move("bcg", "10", "team A")
    await village.sync()
    lines = village.clinic.vaccines.use().lines
    assert [each.team for each in lines] == ["shan/mu/(shop)"]
