"""A return or a correction is a receipt of today, and a closed day stays closed."""

import html
import re
import time

import pytest
from homes import PASSPHRASE
from scanned_boxes import scan_in, trace_code
from served_pages import pages_of

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.answers import plain
from p2pmed.medical.insurance.cashier import formatters
from p2pmed.medical.insurance.cashier.rules import Method
from p2pmed.medical.supply.stockbook.flows import measures, stock_changes

KEPT, BACK = "Ibuprofen 200 mg tablet", "Diosmectite 3 g sachet"


@pytest.fixture
async def shop(opened_at):
    node = await opened_at("a", ("county", "clinic", "pharmacy"), "shan/mu")
    await node.medicines.country("cn")
    await node.medicines.adopt()
    await node.stock.receive(KEPT, "100", lot="B1")
    await node.stock.receive(BACK, "5 boxes", pack=10, lot="S1")
    return node


@pytest.fixture
def next_day(shop, monkeypatch):
    async def go():
        real = time.time_ns
        monkeypatch.setattr(time, "time_ns", lambda: real() + 86_400 * 10**9)
        await shop.clock.confirm(shop.desk.days.this_day())

    return go


async def sell(node, *lines):
    lines = lines or (f"{KEPT}:20:12.50", f"{BACK}:20:19.60")
    return (await node.cashier.sell(lines=lines, currency="CNY")).issued


def takings(node, day=None):
    return {each.method: each.amount for each in node.cashier.day(day).takings if each.amount}


def lying(node):
    return {each.lot: each.quantity for each in node.stock.show().lying}


def closed(node, day):
    """A day's takings, and its figures in the stock's report."""
    changes, _ = stock_changes(node.desk, node.medicines.loose.pending(), day, day)
    figures = {code: measures(each, day, day) for code, each in changes.items()}
    return takings(node, day), {e: (each["used"], each["closing"]) for e, each in figures.items()}


async def test_a_return_on_the_page_is_todays_and_leaves_the_sales_day_alone(shop, next_day):
    sale, day = await sell(shop), shop.desk.days.this_day()
    before = closed(shop, day)
    await next_day()
    async with pages_of(shop, PASSPHRASE) as pages:
        listed = await pages.get(f"/cashier?day={sale.day}")
        assert listed.index("Accept a return") < listed.index("Cancel the receipt")
        at = html.unescape(re.search(r'href="(/cashier\?receipt=\w+)', listed)[1])
        typed = {"act": "return", "receipt": at.partition("=")[2]}
        assert "How many are returned?" in await pages.get(at)
        _, _, page = await pages.post(at, back2="1 box", goods="shelf", **typed)
        assert "Back in the stock" in page
        assert f"Refund on receipt {sale.full_number}" in page
        assert "at most 10 can still" in (await pages.post(at, back2="11", **typed))[2]
        assert "Throw it away:" in (await pages.post(at, back2="5", refund2="1.00", **typed))[2]
    assert (takings(shop), lying(shop)) == ({"cash": -1080}, {"B1": 80, "S1": 40})
    await shop.medicines.book()
    assert closed(shop, day) == before
    await shop.medicines.recall(BACK, "S1", "contamination")
    [lot] = (await shop.drugs.patients(BACK, "S1")).accounts
    assert (lot.sold, lot.returned, lot.discarded, lot.here, lot.missing) == (20, 15, 5, 40, 0)


async def test_recalled_goods_are_thrown_away_and_no_more_is_refunded_than_was_paid(shop):
    sale = await sell(shop)
    await shop.medicines.recall(BACK, "S1", "contamination")
    for lines in (("2:5:19.61",), ("3:1:",), ("2:0:",), ("2:1:", "2:1:"), ("2:x:",)):
        with pytest.raises(Invalid):
            await shop.cashier.take_back(sale.id, lines=lines)
    back = await shop.cashier.take_back(sale.id, lines=(BACK,), restock=True)
    assert (back.issued.total, lying(shop)["S1"]) == (-1960, 30)
    assert "recalled" in back.goods[0]


async def test_a_scanned_pack_comes_back_without_changing_its_day(shop, next_day):
    async with pages_of(shop, PASSPHRASE) as pages:
        await scan_in(pages, "Captopril 25 mg tablet", "8123456", "K1", 2)
    sale = await sell(shop, *(f"{trace_code('8123456', each)}:1:4.00" for each in (1, 2)))
    before = closed(shop, day := shop.desk.days.this_day())
    await next_day()
    await shop.cashier.take_back(sale.id, lines=("1",), restock=True)
    await shop.cashier.take_back(sale.id, lines=("2",))
    assert [each.packs for each in shop.drugs.stock().lots] == [1]
    assert (closed(shop, day), takings(shop)) == (before, {"cash": -800})


async def test_a_correction_moves_money_and_no_goods(shop):
    sale = await sell(shop)
    await shop.stock.count(BACK, "30")
    await shop.cashier.correct(sale.id, prices=("1:10.00",), method=Method.MOBILE, reference="A1")
    assert (takings(shop), lying(shop)) == ({"mobile": 2960}, {"B1": 80, "S1": 30})
    with pytest.raises(Conflict, match="already has these details"):
        await shop.cashier.correct(sale.id, prices=("1:10.00",), method=Method.MOBILE)
    back = (await shop.cashier.take_back(sale.id, lines=("1:10:",), restock=True)).issued
    assert (back.method, back.total) == ("mobile", -500)
    with pytest.raises(Conflict, match="a refund was made"):
        await shop.cashier.cancel(sale.id, "typing-error")
    await shop.cashier.cancel(back.id, "typing-error")
    assert lying(shop)["B1"] == 80
    went_back, stayed = (await shop.cashier.cancel(sale.id, "typing-error")).goods
    assert ("Back in the stock" in went_back, "was counted after" in stayed) == (True, True)
    assert (takings(shop), lying(shop)) == ({}, {"B1": 100, "S1": 30})


async def test_the_receipt_of_a_bill_has_no_return_and_its_means_can_be_corrected(shop):
    patient = (await shop.patients.receive(family="Li", age="40")).patient
    await shop.visits.record(patient, gives=(f"{KEPT}, 6 tablets",))
    paid = (await shop.cashier.take(patient, prices=(f"{KEPT}:3.00",), currency="CNY")).issued
    with pytest.raises(Conflict, match="not for a sale at the counter"):
        await shop.cashier.take_back(paid.id, lines=("1:1:",))
    await shop.cashier.correct(paid.id, method=Method.BANK)
    assert (takings(shop), (await shop.cashier.bill_of(patient)).left) == ({"bank": 300}, 0)


async def test_the_page_asks_before_it_sells_more_than_the_book_has(shop):
    sale = {"act": "sell", "item0": KEPT, "count0": "200", "currency": "CNY"}
    async with pages_of(shop, PASSPHRASE) as pages:
        assert "has no price yet" in (await pages.post("/cashier", **sale))[2]
        _, _, page = await pages.post("/cashier", price0="9.00", **sale)
        assert ("Is the number right?" in page, 'name="short"' in page) == (True, True)
        assert not takings(shop)
        await pages.post("/cashier", price0="9.00", short="1", **sale)
    assert takings(shop) == {"cash": 900}


async def test_a_printed_receipt_counts_packs_and_misses_no_list_price_on_a_return(shop):
    async with pages_of(shop, PASSPHRASE) as pages:
        await scan_in(pages, KEPT, "8123456", "K1", 1)
    sold = await sell(shop, f"{trace_code('8123456', 1)}:1:9.00", f"{BACK}:20:19.60")
    assert re.search(r" 1.pack ", formatters.bill(plain(sold))[0])
    back = await shop.cashier.take_back(sold.id, lines=("2:10:",))
    assert "list price" not in formatters.bill(plain(back.issued))[0]


async def month_by_day(node):
    days = (await node.cashier.month()).days
    return {each.day: sum(one.amount for one in each.takings) for each in days}


async def test_a_cancellation_on_a_later_day_is_a_receipt_of_today(shop, next_day):
    sale, day = await sell(shop), shop.desk.days.this_day()
    await shop.cashier.correct(sale.id, prices=("1:10.00",), method=Method.MOBILE)
    before = closed(shop, day)
    await next_day()
    await shop.medicines.book()
    cancelled = await shop.cashier.cancel(sale.id, "typing-error")
    assert (closed(shop, day), takings(shop)) == (before, {"mobile": -2960})
    assert lying(shop) == {"B1": 100, "S1": 50}
    first = cancelled.reversals[0]
    assert (first.total, first.cancelled) == (-3210, False)
    assert f"Cancels receipt {sale.full_number}" in "".join(formatters.cancelled(plain(cancelled)))
    assert (await month_by_day(shop))[first.day] == -2960
    assert sum(each.amount for each in (await shop.cashier.month(day)).days[0].takings) == 2960
    checked = shop.cashier.verify(sale.code)
    assert (checked.valid, checked.issued.reversed_on) == (False, first.day)
    for each in (sale, first):
        with pytest.raises(Conflict, match="already been cancelled"):
            await shop.cashier.cancel(each.id, "typing-error")


async def test_a_bills_receipt_that_is_cancelled_later_opens_the_bill(shop, next_day):
    patient, day = (await shop.patients.receive(family="Li", age="40")).patient, shop.desk.days
    await shop.visits.record(patient, gives=(f"{KEPT}, 6 tablets",))
    paid = (await shop.cashier.take(patient, prices=(f"{KEPT}:30.00",), currency="CNY")).issued
    day = day.this_day()
    await next_day()
    async with pages_of(shop, PASSPHRASE) as pages:
        at = f"/cashier?day={paid.day}"
        receipt = re.search(r'name="receipt" value="(\w+)', await pages.get(at))[1]
        page = (await pages.post(at, act="cancel", receipt=receipt))[2]
        assert f"Cancels receipt {paid.full_number}" in page
        assert "cancelled on" in await pages.get(at)
        assert "Cancel the receipt" not in await pages.get("/cashier")
    await shop.cashier.take(patient, prices=(f"{KEPT}:3.00",), currency="CNY")
    assert (takings(shop, day), takings(shop)) == ({"cash": 3000}, {"cash": -2700})
    assert (await shop.cashier.unpaid()).bills == ()


async def test_two_laptops_that_cancel_apart_take_the_money_out_once(
    shop, opened_at, meet, next_day
):
    other = await opened_at("b", "clinic", "shan/mu")
    await meet(shop, other)
    await shop.facility.admit(other.key)
    await meet(shop, other)
    sale, day = await sell(shop, "Dressing:1:15.00"), shop.desk.days.this_day()
    await meet(shop, other)
    await next_day()
    await other.clock.confirm(other.desk.days.this_day())
    for each in (shop, other):
        await each.cashier.cancel(sale.id, "typing-error")
    await meet(shop, other)
    for each in (shop, other):
        assert (takings(each, day), takings(each)) == ({"cash": 1500}, {"cash": -1500})
        assert [*(await month_by_day(each)).values()][-1] == -1500


@pytest.mark.parametrize("first_is_late", [True, False])
async def test_two_laptops_that_cancel_apart_put_the_goods_back_once(
    shop, opened_at, meet, next_day, first_is_late
):
    other = await opened_at("b", "clinic", "shan/mu")
    await meet(shop, other)
    await shop.facility.admit(other.key)
    await meet(shop, other)
    sale = await sell(shop, f"{KEPT}:10:5.00")
    await meet(shop, other)
    if not first_is_late:
        await shop.cashier.cancel(sale.id, "typing-error")
    await next_day()
    await other.clock.confirm(other.desk.days.this_day())
    for each in (shop, other) if first_is_late else (other,):
        await each.cashier.cancel(sale.id, "typing-error")
    for _ in ("before the book is settled", "after"):
        await meet(shop, other)
        for each in (shop, other):
            await each.medicines.loose.refresh()
            assert lying(each)["B1"] == 100
        for each in (shop, other):
            await each.medicines.book()


async def test_a_sale_pays_an_earlier_hand_over_at_its_price_and_is_not_asked(shop, next_day):
    await shop.prices.set(KEPT, "0.20", currency="CNY")
    patient = (await shop.patients.receive(family="Li", age="60")).patient
    given = await shop.medicines.give(patient, KEPT, "1", times=1, days=10)
    await next_day()
    await shop.prices.set(KEPT, "0.30", currency="CNY")
    assert (await sell(shop, f"{KEPT}:10")).total == 300
    paid = await shop.cashier.sell(lines=f"{KEPT}:10", pays=given.receipt.id)
    assert (paid.issued.total, lying(shop)["B1"]) == (200, 80)
    assert (await shop.cashier.unpaid()).bills == ()


async def test_a_sale_from_an_empty_shelf_asks(shop):
    await sell(shop, f"{KEPT}:100:1.00")
    for _ in range(2):
        with pytest.raises(Conflict, match="the stock book has only"):
            await sell(shop, f"{KEPT}:5:1.00")
        await shop.medicines.book()


@pytest.mark.parametrize(("restock", "counted"), [(True, ""), (False, ""), (True, "80")])
async def test_a_return_that_is_cancelled_later_moves_its_goods_today(
    shop, next_day, restock, counted
):
    sale, day = await sell(shop, f"{KEPT}:20:12.00"), shop.desk.days.this_day()
    back = (await shop.cashier.take_back(sale.id, lines=("1:5:",), restock=restock)).issued
    if counted:
        await shop.stock.count(KEPT, counted, lot="B1")
    await shop.medicines.book()
    before, code = closed(shop, day), shop.medicines.code_of(KEPT)
    await next_day()
    await shop.cashier.cancel(back.id, "typing-error")
    assert (closed(shop, day), lying(shop)["B1"]) == (before, 80)
    assert closed(shop, day + 1)[1][code] == (0 if counted else 5, 80)
    await sell(shop, f"{KEPT}:5:3.00")  # and that was no hand-over that this sale could pay


async def sell_two_lots(shop, *more):
    """Sell 35 tablets of lot A1 and 25 of B1 in one line."""
    await shop.stock.receive(KEPT, "35", lot="A1", expiry="2089-01")
    await shop.stock.receive(KEPT, "10", lot="B1", expiry="2090-01")
    sale = await sell(shop, f"{KEPT}:60:6.00", *more)
    assert "A1" not in lying(shop)
    return sale


async def test_a_part_of_a_line_with_two_lots_needs_its_lot(shop, next_day):
    sale = await sell_two_lots(shop)
    for lots in ((), ("S1",)):
        with pytest.raises(
            Invalid, match=r"which lot is being returned\? The buyer has: A1, B1"
        ) as asked:
            await shop.cashier.take_back(sale.id, lines="1:30:", lots=lots, restock=True)
        assert (asked.value.field, "--lot" in asked.value.command_hint) == ("lots", True)
    with pytest.raises(Conflict, match="only 25 of lot B1"):
        await shop.cashier.take_back(sale.id, lines="1:30:", lots="B1", restock=True)
    assert (takings(shop), lying(shop)) == ({"cash": 600}, {"B1": 85, "S1": 50})
    await shop.cashier.take_back(sale.id, lines="1:30:", lots="a1", restock=True)
    assert lying(shop) == {"A1": 30, "B1": 85, "S1": 50}
    await next_day()
    await shop.medicines.book()
    with pytest.raises(Conflict, match="only 5 of lot A1"):
        await shop.cashier.take_back(sale.id, lines="1:6:", lots="A1")
    await shop.medicines.recall(KEPT, "A1", "contamination")
    await shop.cashier.take_back(sale.id, lines="1:30:", restock=True)  # all that is left
    assert lying(shop) == {"A1": 30, "B1": 110, "S1": 50}


async def test_a_cancelled_return_and_another_line_leave_a_lines_lots_alone(shop):
    sale = await sell_two_lots(shop, f"{KEPT}:20:2.00")
    back = await shop.cashier.take_back(sale.id, lines="1:35:", lots="A1")
    await shop.cashier.cancel(back.issued.id, "typing-error")
    await shop.cashier.take_back(sale.id, lines=("1:20:", "2:20:"), lots="A1", restock=True)
    await shop.cashier.take_back(sale.id, lines="1:40:", restock=True)
    assert lying(shop) == {"A1": 35, "B1": 110, "S1": 50}


async def test_the_form_asks_for_the_lot_only_while_the_buyer_has_several(shop):
    sale = await sell_two_lots(shop, f"{BACK}:20:19.60")
    async with pages_of(shop, PASSPHRASE) as pages:
        listed = await pages.get(f"/cashier?day={sale.day}")
        at = html.unescape(re.search(r'href="(/cashier\?receipt=\w+)', listed)[1])
        typed = {"act": "return", "receipt": at.partition("=")[2], "goods": "shelf"}
        assert re.findall(r'name="(from\d)"', await pages.get(at)) == ["from1"]
        status, _, page = await pages.post(at, back1="35", **typed)
        assert (status, "hich lot is being returned?" in page, "--lot" in page) == (
            400,
            True,
            False,
        )
        await pages.post(at, back1="35", from1="A1", back2="10", **typed)
        assert 'name="from1"' not in await pages.get(at)
        await pages.post(at, back1="5", **typed)
    assert lying(shop) == {"A1": 35, "B1": 90, "S1": 40}
