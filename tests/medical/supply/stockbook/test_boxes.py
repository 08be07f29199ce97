"""Scanned boxes and loose goods are one shelf."""

import re

import pytest
from homes import PASSPHRASE
from scanned_boxes import scan_in, trace_code
from served_pages import pages_of

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.answers import plain
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.supply.drugs.alerts import CallOutcome
from p2pmed.medical.supply.stockbook import MovementReason
from p2pmed.medical.supply.stockbook.flows import measures, stock_changes
from p2pmed.medical.supply.stockbook.formatters import stocked
from p2pmed.medical.supply.stockbook.table import stock_table

NAME, PRODUCT = "Captopril 25 mg tablet", "8123456"


@pytest.fixture
async def clinic(opened_at):
    node = await opened_at("a", ("county", "clinic", "pharmacy"), "shan/mu")
    await node.medicines.country("cn")
    await node.medicines.adopt()
    async with pages_of(node, PASSPHRASE) as pages:
        yield pages


def words_of(page):
    return " ".join(re.sub("<[^>]*>|[\u2066-\u2069]", "", page).split())


def on_shelf(node):
    """By lot, the loose tablets and the sealed boxes."""
    loose = {each.lot: each.quantity for each in node.stock.show().lying}
    packs = {each.lot: each.packs for each in node.drugs.stock().lots}
    return {lot: (loose.get(lot, 0), packs.get(lot, 0)) for lot in {*loose, *packs}}


async def give(node, units, family="Zhou", **how):
    patient = (await node.patients.receive(family=family, age="50")).patient
    return patient, await node.medicines.give(patient, NAME, quantity=units, happened=True, **how)


async def sell(node, units):
    line = f"{NAME}:{units}:1.00"
    return await node.cashier.sell(lines=(line,), currency="CNY")


async def test_a_box_that_is_given_by_name_lowers_the_shelf_and_keeps_its_number(clinic):
    node = clinic.node
    await scan_in(clinic, NAME, PRODUCT, "K1", 3)
    _, given = await give(node, 60)
    assert on_shelf(node) == {"K1": (40, 2)}
    await sell(node, 140)
    await node.medicines.book()
    assert on_shelf(node) == {"K1": (0, 1)}
    [lot], [line] = node.drugs.stock().lots, stock_table(node, "en")
    assert (len(lot.serials), lot.unscanned) == (3, 2)
    assert (line.figures.stock, line.to_count) == (100, False)
    today = node.desk.days.this_day()
    changes, _ = stock_changes(node.desk, (), today, today)
    figures = [measures(each, today, today) for each in changes.values()]
    assert [(each["used"], each["closing"]) for each in figures] == [(200, 0), (0, 1)]
    await node.medicines.undo(given.receipt.id)
    assert on_shelf(node) == {"K1": (60, 1)}


@pytest.mark.parametrize("size", [100, 0])
async def test_recalled_boxes_are_not_sold_by_name_unless_good_ones_lie_beside(clinic, size):
    node = clinic.node
    await scan_in(clinic, NAME, PRODUCT, "K1", 1, size=size, expiry="2080-01")
    await node.medicines.recall(NAME, "K1", "contamination")
    with pytest.raises(Conflict, match="recalled"):
        await sell(node, 10)
    await scan_in(clinic, NAME, PRODUCT, "K2", 1, size=size, first=2)
    await sell(node, 10)
    assert on_shelf(node) == {"K1": (0, 1), "K2": (90, 0) if size else (0, 1)}


async def test_expired_boxes_are_not_sold_by_name(clinic):
    await scan_in(clinic, NAME, PRODUCT, "K1", 1, expiry="2020-01")
    with pytest.raises(Conflict, match="expired on 2020-01-31"):
        await sell(clinic.node, 10)


async def test_a_program_is_only_warned_of_boxes_that_expire_during_the_treatment(clinic):
    node, ends = clinic.node, "Lot {} ends before the treatment does"
    soon = day_text(node.desk.days.this_day() + 3)
    await scan_in(clinic, NAME, PRODUCT, "K1", 1, expiry=soon)
    await node.stock.receive(NAME, "50", lot="L1", expiry=soon)
    patient = (await node.patients.receive(family="Zhou", age="50", gender="male")).patient
    with pytest.raises(Conflict, match=ends.format("L1")):
        await node.medicines.give(patient, NAME, "1", times=1, days=30, lot="L1")
    with pytest.raises(Conflict, match=ends.format("K1")):
        await node.medicines.give(patient, NAME, "1", times=1, days=30)


async def test_a_patient_is_listed_for_each_lot_that_her_box_may_be_of(clinic):
    node = clinic.node
    await scan_in(clinic, NAME, PRODUCT, "K1", 1, expiry="2080-01")
    await scan_in(clinic, NAME, PRODUCT, "K2", 2, first=2)
    first, _ = await give(node, 100)
    await node.medicines.book()
    second, _ = await give(node, 100, "Sun")
    third, _ = await give(node, 10, "Li", lot="k2")
    for lot, patients in (("K1", {first, second}), ("K2", {first, second, third})):
        await node.medicines.recall(NAME, lot, "contamination")
        assert {e.patient for e in (await node.drugs.patients(NAME, lot)).patients} == patients
    assert on_shelf(node) == {"K1": (0, 0), "K2": (90, 0)}


async def test_each_way_to_count_leaves_what_was_counted(clinic):
    node, code = clinic.node, clinic.node.medicines.row_of(NAME).code
    await scan_in(clinic, NAME, PRODUCT, "K1", 4)
    await give(node, 160)
    for count in (
        node.stock.stocktake(f"name,lot,quantity\n{NAME},K1,9\n"),
        node.stock.count(NAME, "9"),
    ):
        with pytest.raises(Conflict, match=r"^Lot K1 is in stock both loose"):
            await count
    assert "240 tablets" in words_of(await clinic.get("/stock/count"))
    await clinic.post(
        "/stock/count",
        **{"act": "count-all", f"count {code} K1": "235", f"why count {code} K1": "count"},
    )
    assert on_shelf(node) == {"K1": (35, 2)}
    assert (await node.stock.count(NAME, "30", with_packs=False)).difference == -5
    loaded = await node.stock.stocktake(f"name,lot,quantity\n{NAME},K1,220\n", with_packs=True)
    assert [each.difference for each in loaded.differences] == [-10]
    await node.medicines.book()
    assert on_shelf(node) == {"K1": (20, 2)}
    counted = await node.drugs.stocktake([trace_code(PRODUCT, each) for each in (1, 2, 4)])
    assert len(counted.missing) == 1
    assert on_shelf(node) == {"K1": (20, 2)}
    for each in (1, 2, 4):
        await node.drugs.destroy(trace_code(PRODUCT, each), "expired")
    assert on_shelf(node) == {}


async def test_the_rest_of_an_opened_box_stays_when_only_the_sealed_ones_are_scanned(clinic):
    node = clinic.node
    await scan_in(clinic, NAME, PRODUCT, "K1", 3)
    await give(node, 60)
    await node.drugs.stocktake([trace_code(PRODUCT, each) for each in (2, 3)])
    assert on_shelf(node) == {"K1": (40, 2)}


async def test_boxes_of_a_scanned_lot_are_counted_at_their_own_size(clinic):
    node, code = clinic.node, clinic.node.medicines.row_of(NAME).code
    await node.stock.receive(NAME, "2 boxes", lot="L1", pack=100)
    await scan_in(clinic, NAME, PRODUCT, "K1", 2, size=20)
    await clinic.post(
        "/stock/count",
        **{"act": "count-all", f"count {code} K1": "2 boxes", f"why count {code} K1": "count"},
    )
    assert on_shelf(node) == {"K1": (0, 2), "L1": (200, 0)}


async def test_a_box_that_is_sold_by_name_is_refused_while_it_has_two_sizes(clinic):
    node = clinic.node
    await node.stock.receive(NAME, "2 boxes", lot="L1", expiry="2090-03", pack=100)
    await scan_in(clinic, NAME, PRODUCT, "K1", 6, size=20, expiry="2080-01")
    with pytest.raises(Invalid, match="packs of several sizes"):
        await sell(node, "1 box")
    assert on_shelf(node) == {"K1": (0, 6), "L1": (200, 0)}


async def test_the_lot_of_boxes_that_expires_first_is_proposed(clinic):
    await scan_in(clinic, NAME, PRODUCT, "K1", 1)
    await scan_in(clinic, NAME, PRODUCT, "K2", 1, first=2, expiry="2080-01")
    with pytest.raises(Invalid, match="which one") as asked:
        await clinic.node.stock.move(NAME, "10", to="ward 2")
    assert asked.value.hint == "use K2 first"


@pytest.mark.parametrize(("answer", "left"), [("one", (0, 2)), ("two", (200, 2))])
async def test_a_delivery_that_was_typed_and_scanned_is_asked_about(clinic, answer, left):
    node, asks = clinic.node, "too high by 200 tablets"
    await node.stock.receive(NAME, "200", lot="K1")
    assert asks in words_of(await scan_in(clinic, NAME, PRODUCT, "K1", 2))
    for _ in range(2):
        code = node.medicines.row_of(NAME).code
        _, _, page = await clinic.post("/stock", act=answer, item=code, lot="K1")
        assert asks not in words_of(page)
    assert on_shelf(node) == {"K1": left}
    await scan_in(clinic, NAME, PRODUCT, "K2", 2, first=3)
    assert "200 tablets too many" in words_of(
        (await node.stock.receive(NAME, "200", lot="K2")).warnings[0]
    )


async def test_a_recall_accounts_for_the_whole_lot(clinic):
    node = clinic.node
    await scan_in(clinic, NAME, PRODUCT, "K1", 4)
    await node.stock.receive(NAME, "50", lot="K1")
    await give(node, 30)
    await sell(node, 48)
    await node.medicines.book()
    await sell(node, 2)
    line = f"{trace_code(PRODUCT, 4)}:1:4.00"
    await node.cashier.sell(lines=(line,), currency="CNY")
    await node.drugs.destroy(trace_code(PRODUCT, 3), "broken")
    await node.stock.move(NAME, "5", "waste", reason=MovementReason.BROKEN)
    await node.stock.count(NAME, "164", with_packs=True)
    await scan_in(clinic, NAME, PRODUCT, "K2", 1, first=5, expiry="2091-01")
    for lot in ("K1", "K2"):
        await node.medicines.recall(NAME, lot, "contamination")
    [got], today = (await node.drugs.patients(NAME, "K1")).accounts, node.cashier.day().day
    figures = got.came, got.here, got.to_patients, got.sold, got.discarded, got.missing
    assert (got.unit, figures) == ("tablet", (450, 164, 30, 150, 105, 1))
    assert [(each.day, each.quantity) for each in got.sold_on] == [(today, 150)]
    [other] = (await node.drugs.patients(NAME, "K2")).accounts
    assert (other.here, other.sold, other.perhaps_sold_on) == (100, 0, (today,))
    _, _, page = await clinic.post("/medicines", act="calls", pack=NAME, lot="K1")
    assert "Sold on" in words_of(page)
    notice = r'(?s)Customers whose names.*?name="mark" value="(\w+)"'
    marks = re.findall(notice, await clinic.get("/today"))
    assert len(marks) == 2
    for mark in marks:
        await clinic.post("/seen", mark=mark, to="/today")
    assert "Customers whose names" not in await clinic.get("/today")


async def test_orders_and_the_month_agree_with_the_shelf_when_boxes_are_destroyed(clinic):
    node, today = clinic.node, clinic.node.desk.days.this_day()
    await node.stock.receive(NAME, "210", lot="L1")
    await scan_in(clinic, NAME, PRODUCT, "K1", 3)
    await give(node, 40, lot="K1")
    assert [(e.stock, e.unit) for e in node.drugs.order().products] == [(470, "tablet")]
    shown = stocked(plain(node.stock.show(item=NAME, lot="K1")))
    assert [re.findall(r"\d+.tablets|in scanned packs", each) for each in shown] == [
        ["60\xa0tablets"],
        ["200\xa0tablets", "in scanned packs"],
    ]
    await node.stock.count(NAME, "260", lot="K1", with_packs=True)
    await node.stock.move(NAME, "60", "waste", lot="K1", reason=MovementReason.BROKEN)
    for each in (2, 3):
        await node.drugs.destroy(trace_code(PRODUCT, each), "broken")
    assert [each.stock for each in node.drugs.order().products] == [210]
    changes, _ = stock_changes(node.desk, node.medicines.loose.pending(), today, today)
    figures = [measures(each, today, today) for each in changes.values()]
    assert [(e["discarded"], e["adjusted"]) for e in figures] == [(60, 100), (2, -1)]


async def test_a_recall_of_boxes_and_loose_goods_is_one_list_of_calls(clinic):
    node = clinic.node
    await scan_in(clinic, NAME, PRODUCT, "K1", 3)
    await give(node, 30)
    patient = (await node.patients.receive(family="Sun", age="50", gender="male")).patient
    await node.drugs.dispense(trace_code(PRODUCT, 3), None, patient)
    await node.medicines.recall(NAME, "K1", "contamination")
    today = words_of(await clinic.get("/today"))
    assert (today.count("Whom to call"), today.count("lot K1")) == (1, 1)
    [serial] = (e.serial for e in (await node.drugs.patients(NAME, "K1")).patients if e.serial)
    called = await node.drugs.called(NAME, "K1", serial, CallOutcome.STOPPED)
    assert (called.reached, called.patients) == (1, 2)


async def test_stock_asks_for_calls_only_while_somebody_is_not_reached(clinic):
    node = clinic.node
    await scan_in(clinic, NAME, PRODUCT, "K1", 1)
    patient = (await node.patients.receive(family="Sun", age="50", gender="male")).patient
    await node.drugs.dispense(trace_code(PRODUCT, 1), None, patient)
    await node.medicines.recall(NAME, "K1", "contamination")
    assert "Whom to call" in await clinic.get("/stock")
    [got] = (await node.drugs.patients(NAME, "K1")).patients
    await node.drugs.called(NAME, "K1", got.serial, CallOutcome.STOPPED)
    assert "Whom to call" not in await clinic.get("/stock")


async def test_a_sale_from_two_lots_says_their_amounts_and_the_month_has_one_line(clinic):
    await clinic.node.stock.receive(NAME, "30", lot="A", expiry="2080-01")
    await scan_in(clinic, NAME, PRODUCT, "K1", 3)
    await clinic.node.prices.set(NAME, "0.10", currency="CNY")
    page = words_of((await clinic.post("/cashier", act="sell", item0=NAME, count0="50"))[2])
    assert re.findall(r"(\d+) tablets, lot (A|K1)", page) == [("30", "A"), ("20", "K1")]
    lines = (await clinic.get("/stock/month.csv")).splitlines()[1:]
    assert lines == [f'"{NAME} (tablet)",0,330,50,0,0,0,0,0,0,280']


@pytest.mark.parametrize("is_booked", [False, True])
async def test_a_box_that_a_visit_gave_by_name_does_not_leave_again_by_a_scan(clinic, is_booked):
    node = clinic.node
    await scan_in(clinic, NAME, PRODUCT, "K1", 4)
    zhou, li = [(await node.patients.receive(family=e, age="60")).patient for e in ("Zhou", "Li")]
    await node.visits.record(zhou, gives=(f"{NAME}, 100 tablets",))
    if is_booked:
        await node.medicines.book()
    with pytest.raises(Conflict, match="today without a scan"):
        await node.drugs.dispense(trace_code(PRODUCT, 1), None, zhou, because="its box")
    assert on_shelf(node) == {"K1": (0, 3)}
    await node.drugs.dispense(trace_code(PRODUCT, 2), None, li)
    at = f"/medicines?for={(await clinic.find('Zhou')).split('/')[2]}"
    typed = {"act": "happened", "pack": trace_code(PRODUCT, 3), "drug": NAME, "because": "travels"}
    seen = await node.drugs.scan(typed["pack"])
    typed |= {"lot": seen.lot, "expiry": seen.expiry}
    assert (
        "This is a second pack, not the one already recorded" in (await clinic.post(at, **typed))[2]
    )
    await clinic.post(at, again="1", **typed)
    assert on_shelf(node) == {"K1": (0, 1)}


async def test_a_medicine_has_one_row_in_the_report_and_a_sale_is_nobody_to_call(clinic):
    node = clinic.node
    await node.stock.receive(NAME, "90", lot="L1")
    await scan_in(clinic, NAME, PRODUCT, "K1", 4)
    await give(node, 30, lot="K1")
    sale = (await node.cashier.sell(lines=f"{NAME}:50:5.00", lots="L1", currency="CNY")).issued
    await node.cashier.take_back(sale.id, lines="1:25:")
    await node.cashier.sell(lines=f"{trace_code(PRODUCT, 4)}::9.00", currency="CNY")
    await node.stock.count(NAME, "264", lot="K1", with_packs=True)
    [row] = (await node.reports.show(day_text(node.desk.days.this_day())[:7])).stock
    assert (row.received, row.used, row.discarded) == (490, 155, 25)
    assert (row.adjusted, row.closing) == (-6, 304)
    await node.medicines.recall(NAME, "K1", "contamination")
    assert [each.name for each in (await node.drugs.patients(NAME, "K1")).patients] == ["Zhou"]
    today = await clinic.get("/today")
    assert ("Whom to call" in today, "put up a notice" in today) == (True, True)


async def test_a_count_beside_packs_of_unknown_size_stores_no_guess(clinic):
    node, name, gtin = clinic.node, "Zorbalin 10 mg tablet", "09506000134352"
    await node.medicines.add(name, gtins=[gtin])
    await node.stock.receive(name, "4 boxes", lot="C1", expiry="2080-06", pack=10)
    await node.drugs.commission(gtin, "C1", "2080-06", count=3, prefix="A")
    for with_packs, code in ((None, "loose-and-packs"), (True, "pack-size-unknown")):
        with pytest.raises(Conflict) as refused:
            await node.stock.count(name, "70", lot="C1", with_packs=with_packs)
        assert (refused.value.code, on_shelf(node)) == (code, {"C1": (40, 3)})
    await node.stock.count(name, "38", lot="C1", with_packs=False)
    assert on_shelf(node) == {"C1": (38, 3)}
    field = re.search(r'name="(count [^"]+ C1)"', await clinic.get("/stock/count"))[1]
    typed = {field: "70", f"shown {field}": "38"}
    page = (await clinic.post("/stock/count", act="count-all", **typed))[2]
    assert "The pack size of lot" in page
    assert on_shelf(node) == {"C1": (38, 3)}
