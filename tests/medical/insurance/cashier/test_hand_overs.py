"""Sales, filled prescriptions and other hand-overs without a visit: shelf, bill and price."""

from functools import partial

import pytest
from homes import PASSPHRASE
from one_clinic import Laptops
from served_pages import pages_of

from p2pmed.errors import Conflict, Denied, Invalid
from p2pmed.functions.typed_lookups import day_text
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.prescriptions import hand_overs
from p2pmed.medical.care.prescriptions.goods import FilledGoods
from p2pmed.medical.supply.medicines import bill_details
from p2pmed.medical.supply.medicines.gate import Against
from p2pmed.medical.supply.stockbook import (
    MovementArguments,
    MovementEnd,
    MovementEndKind,
    find_goods,
    record,
)

TABLETS, OTHER = "Paracetamol 500 mg tablet", "Amlodipine 5 mg tablet"
GTIN, DEVICE = "09506000134352", "04012345678901"


@pytest.fixture
async def shop(opened_at):
    """A clinic that sets its own prices, with 100 tablets at 0.10."""
    node = await opened_at("c", ("county", "clinic"), "shan")
    await node.medicines.adopt()
    await node.stock.receive(TABLETS, "100", lot="P1", expiry="2090-01", day=today(node) - 60)
    await price(node, TABLETS, "0.10", days_ago=60)
    return node


def today(node):
    return node.desk.days.this_day()


def shelf(node):
    return {each.lot: each.quantity for each in node.stock.show().lying}


async def price(node, name, amount, days_ago):
    since = day_text(today(node) - days_ago)
    await node.prices.publish(f"name,amount,currency,from\n{name},{amount},CNY,{since}\n")


async def debts(node):
    return sorted(each.left for each in (await node.cashier.unpaid()).bills)


async def person(node, name="Wang"):
    return (await node.patients.receive(family=name, age="60")).patient


async def visit(node, name, medicine, days_ago):
    patient, at = await person(node, name), node.desk.days.clock_ms(today(node) - days_ago, 0)
    await node.visits.record(patient, at=at, gives=(f"{medicine}, 10 tablets",))
    return patient


async def fill(node, patient, medicine=TABLETS, **how):
    paper = await node.prescriptions.issue(patient, medicine, "1", days=10, pharmacy="shan")
    await node.prescriptions.give(paper.code, short=True, **how)
    return paper.code


async def test_a_sale_lowers_the_shelf_once_and_takes_no_barred_lot(shop):
    await shop.stock.receive(TABLETS, "100", lot="P2", expiry="2091-01")
    await shop.stock.item("mask", "Mask")
    await shop.stock.receive("mask", "9", lot="M1")
    sell, lines = shop.cashier.sell, (f"{TABLETS}:60:",) * 2
    assert (await sell(lines=lines, already_left=True)).goods == ()
    sold = await sell(lines=(*lines, "mask:2:1.00", "Injection:1:5.00", "Blood glucose:1:3.00"))
    assert shelf(shop) == {"P2": 80, "M1": 7}
    assert "CAREFUL" not in str(sold.goods)
    await shop.medicines.book()
    await shop.cashier.cancel(sold.issued.id, "typing-error")
    assert shelf(shop) == {"P1": 100, "P2": 100, "M1": 9}
    await shop.medicines.recall("对乙酰氨基酚片 0.5g*20片", "P1", "contamination")
    with pytest.raises(Against):
        await sell(lines=lines[:1], lots=("P1",))
    assert "recalled" in (await sell(lines=lines[:1], lots=("P1",), already_left=True)).goods[0]
    assert "recalled" in (await sell(lines=lines[:1])).goods[0]
    assert "not deducted" in (await sell(lines=("Unheardof 5 mg:5:1.00",), currency="CNY")).goods[0]
    for name in (
        "Paracetamol",
        "扑热息痛",
        "Paracetmol 500",
        "对乙酰氨基酚片 0.5g*20片",
    ):
        with pytest.raises(Invalid, match="it could be"):
            await sell(lines=(f"{name}:5:1.00",), currency="CNY")
    assert shelf(shop) == {"P1": 100, "P2": 40, "M1": 9}


async def test_a_sale_has_the_price_lists_currency(shop):
    assert (await shop.cashier.sell(lines="Dressing:1:15.00")).issued.currency == "CNY"


async def test_a_near_miss_of_stocked_goods_is_asked_about(shop):
    for code, name in (("syringe", "Syringe 5 ml"), ("gloves", "Gloves small")):
        await shop.stock.item(code, name)
        await shop.stock.receive(code, "9", lot=code.upper())
    for name in ("Paracetamoll 500 mg tablet", "Paracetamoll 500mg tab", "Glovs small"):
        with pytest.raises(Invalid, match="it could be") as asked:
            await shop.cashier.sell(lines=f"{name}:1:1.00")
        assert (asked.value.code, asked.value.field) == ("which-item", "lines")
        assert "`already_left=`" in asked.value.hint
    for name in ("Syringe 10 ml", "Gloves large", "Unheardof 500 mg tablet", "Ear syringing"):
        await shop.cashier.sell(lines=f"{name}:1:1.00")
    assert shelf(shop) == {"P1": 100, "SYRINGE": 9, "GLOVES": 9}


async def test_a_pack_is_sold_once_and_billed_without_a_visit(shop):
    await shop.products.publish(f"gtin,name,unit,units\n{GTIN},Zinc 20 mg,tablet,20\n")
    await shop.prices.set(GTIN, "4.00", currency="CNY")
    await shop.drugs.commission(GTIN, "Z1", "2090-03", ("A", "B", "C"))
    line = (f"(01){GTIN}(21)A::",)
    sold = await shop.cashier.sell(lines=line)
    assert sold.issued.total == 400
    with pytest.raises(Conflict):
        await shop.cashier.sell(lines=line)
    await shop.cashier.cancel(sold.issued.id, "typing-error")
    assert (await shop.drugs.dispense(GTIN, "A", await person(shop))).receipt.verdict.applied
    await fill(shop, await person(shop, "Li"), "Zinc 20 mg tablet", scan=(f"(01){GTIN}(21)B",))
    assert await debts(shop) == [200, 400]
    await shop.medicines.recall("Zinc sulfate tablets", "Z1", "contamination")
    with pytest.raises(Against):
        await shop.cashier.sell(lines=(f"(01){GTIN}(21)C::",))


async def test_a_colleague_cancels_a_sale(opened_at, meet):
    clinic = Laptops("one place", opened_at, meet, None, None, None)
    one, other = await clinic.open("A"), await clinic.open("B")
    await clinic.admit(one, other)
    await one.medicines.adopt()
    await one.stock.receive(TABLETS, "100", lot="P1")
    sold = await one.cashier.sell(lines=(f"{TABLETS}:20:2.00",), currency="CNY")
    await meet(one, other)
    assert shelf(other) == {"P1": 80}
    await other.cashier.cancel(sold.issued.id, "typing-error")
    await meet(one, other)
    assert shelf(one) == shelf(other) == {"P1": 100}


@pytest.mark.parametrize("has_visit", [False, True])
async def test_a_filled_prescription_is_paid_once_and_paid_back(shop, has_visit):
    code = await fill(shop, patient := await person(shop))
    assert (await shop.cashier.take(patient)).issued.total == 100
    if has_visit:
        await shop.visits.record(patient, note="Cough")
    assert await debts(shop) == []
    await shop.prescriptions.undo(code)
    assert (await debts(shop), shelf(shop)) == ([-100], {"P1": 100})
    if has_visit:
        async with pages_of(shop, PASSPHRASE) as pages:
            payer = (await pages.find("Wang")).split("/")[2]
            assert 'Overpaid: <bdi dir="ltr" class="whole">1.00 CNY' in await pages.get(
                f"/cashier?payer={payer}"
            )


async def test_a_pharmacy_bills_and_calls_a_customer_by_the_sheet_alone(shop, opened_at, meet):
    village = await opened_at("mu", "clinic", "shan/mu")
    await meet(shop, village)
    how = {"days": 10, "pharmacy": "shan"}
    paper = await village.prescriptions.issue(await person(village), TABLETS, "1", **how)
    async with pages_of(shop, PASSPHRASE) as pages:
        await shop.prescriptions.give(paper.code, 3)
        _, _, page = await pages.post("/dispense", code=paper.code, act="give")
        link = page.partition('href="/cashier?supply=')[2].partition('"')[0]
        assert "1.00" in await pages.get(f"/cashier?supply={link}")
        [bill] = (await shop.cashier.unpaid()).bills
        assert (bill.patient_name, bill.left) == ("Wang", 100)
        await shop.cashier.take(bill.patient, visit=bill.visit)
        assert await debts(shop) == []
        await shop.medicines.recall(TABLETS, "P1", "contamination")
        assert [each.name for each in (await shop.drugs.patients(TABLETS, "P1")).patients] == [
            "Wang"
        ]
        assert (await shop.drugs.called(TABLETS, "P1", "", "stopped")).reached == 1
        await meet(shop, village)
        await shop.prescriptions.undo(paper.code)
        assert await debts(shop) == [-70]


async def test_a_customers_medicines_share_a_bill_and_no_namesakes(shop, opened_at, meet):
    await price(shop, OTHER, "0.50", days_ago=60)
    mu, tam = [await opened_at(each, "clinic", f"shan/{each}") for each in ("mu", "tam")]
    wang, li, namesake = await person(mu), await person(mu, "Li"), await person(tam)
    orders = (mu, wang, TABLETS), (mu, li, TABLETS), (tam, namesake, OTHER), (mu, wang, OTHER)
    codes = []
    for clinic, patient, name in orders:
        await meet(shop, clinic)
        paper = await clinic.prescriptions.issue(patient, name, "1", days=10, pharmacy="shan")
        await meet(shop, clinic)
        await shop.prescriptions.give(paper.code, short=True)
        codes.append(paper.code)
    assert await debts(shop) == [100, 500, 600]
    [bill] = (each for each in (await shop.cashier.unpaid()).bills if each.left == 600)
    assert (await shop.cashier.take(bill.patient, visit=bill.visit)).issued.total == 600
    assert await debts(shop) == [100, 500]
    await shop.prescriptions.undo(codes[0])
    assert await debts(shop) == [-100, 100, 500]


async def test_a_medicine_that_is_fetched_after_paying_is_all_that_is_owed(shop, opened_at, meet):
    await price(shop, OTHER, "0.50", days_ago=60)
    await meet(shop, village := await opened_at("mu", "clinic", "shan/mu"))
    wang, _ = await village.patients.register(family="Wang", birth_date="1960-03-12")
    how = {"days": 10, "pharmacy": "shan"}
    for name, due in ((TABLETS, 100), (OTHER, 500)):
        paper = await village.prescriptions.issue(wang, name, "1", **how)
        await shop.prescriptions.give(paper.code, short=True)
        [bill] = (await shop.cashier.unpaid()).bills
        assert (await shop.cashier.take(bill.patient, visit=bill.visit)).issued.total == due
    assert [each.paid for each in (await shop.cashier.bill_of(bill.patient)).lines] == [100, 500]
    assert await debts(shop) == []


async def test_free_goods_and_earlier_hand_overs_make_no_debt(shop, monkeypatch):
    await fill(shop, await person(shop), OTHER)
    monkeypatch.setattr(FilledGoods, "lines", lambda _: ())  # as version 0.7 wrote them
    monkeypatch.setattr(bill_details, "new_bill", lambda *_: b"")
    await fill(shop, await person(shop, "Li"))
    await shop.medicines.give(await person(shop, "Zhao"), TABLETS, "1", times=1, days=3)
    assert await debts(shop) == []


async def test_a_bill_keeps_the_price_of_its_day_or_takes_the_first(shop):
    await visit(shop, "Wang", TABLETS, 20)
    await visit(shop, "Li", OTHER, 20)
    await price(shop, OTHER, "0.30", days_ago=10)
    for name in (TABLETS, OTHER):
        await price(shop, name, "0.50", days_ago=0)
    assert await debts(shop) == [100, 300]
    await price(shop, TABLETS, "0.12", days_ago=60)  # a correction
    assert await debts(shop) == [120, 300]


async def test_without_a_list_the_first_price_that_was_charged_stays(shop):
    await visit(shop, "Wang", OTHER, 3)
    for amount in ("2.00", "9.00"):
        await shop.cashier.sell(lines=(f"{OTHER}:10:{amount}",), currency="CNY")
    await visit(shop, "Li", OTHER, 0)
    assert await debts(shop) == [200, 900]


async def test_an_old_debt_is_listed_until_it_is_settled_and_then_not_opened(shop, monkeypatch):
    patient, opened, real = await visit(shop, "Wang", TABLETS, 50), [], shop.scheme.drafts.open
    assert await debts(shop) == [100]
    assert (await shop.cashier.unpaid(since=today(shop) - 30)).bills == ()
    paid = await shop.cashier.take(patient)
    assert await debts(shop) == []
    monkeypatch.setattr(shop.scheme.drafts, "open", lambda who: opened.append(who) or real(who))
    assert (await debts(shop), opened) == ([], [])
    await shop.cashier.cancel(paid.issued.id, "typing-error")
    assert await debts(shop) == [100]


@pytest.mark.parametrize(("answer", "due"), [("highest", 500), ("lowest", 200), ("skip", 300)])
async def test_a_person_chooses_among_several_makers_prices(shop, answer, due):
    table = "name,amount,currency\n" + "".join(f"{OTHER},0.{e}0,CNY\n" for e in (3, 5, 2))
    await shop.tables.load("price.publish", table, choose=(f"/repeats={answer}",))
    assert (await shop.cashier.sell(lines=(f"{OTHER}:10:",))).issued.total == due


async def test_a_syrup_is_handed_over_in_whole_bottles(shop):
    syrup = next(
        e.name for e in shop.medicines.rows().values() if e.name.startswith("Paracetamol 12")
    )
    await shop.stock.receive(syrup, "5 bottles", pack=100, lot="S1")
    await shop.medicines.give(await person(shop), syrup, "5 ml", times=3, days=3)
    assert shelf(shop)["S1"] == 400
    await person(shop, "Li")
    async with pages_of(shop, PASSPHRASE) as pages:
        at = f"{await pages.find('Li')}/give"
        order = {"medicine": syrup, "dose": "5", "unit": "ml", "times": "3", "days": "3"}
        _, _, page = await pages.post(at, act="check", **order)
        seen = page.partition('name="seen" value="')[2].partition('"')[0]
        await pages.post(at, act="save", seen=seen, **order)
    assert shelf(shop)["S1"] == 300
    async with pages_of(shop, PASSPHRASE) as pages:
        how = {"times": 3, "days": 3, "pharmacy": "shan"}
        paper = await shop.prescriptions.issue(await person(shop, "Ma"), syrup, "5 ml", **how)
        assert "whole bottles" in (await pages.post("/dispense", code=paper.code, act="give"))[2]
        sale = {"act": "sell", "item0": syrup, "price0": "8", "currency": "CNY"}
        assert "write the unit" in (await pages.post("/cashier", count0="1", **sale))[2]
        await pages.post("/cashier", count0="1瓶", new_sale="1", **sale)
    assert shelf(shop)["S1"] == 100
    assert len((await shop.search.find_records(drug="对乙酰氨基酚")).records) >= 2


async def test_a_donated_lot_makes_no_debt(shop):
    goods, store = find_goods(shop.desk, TABLETS, "G1"), MovementEnd("shan", MovementEndKind.STORE)
    gift = {
        "source": MovementEnd("shan", MovementEndKind.OUTSIDE),
        "target": store,
        "gift": bytes(range(32)),
    }
    await record(shop.desk, MovementArguments(goods=goods, quantity=50, **gift))
    await fill(shop, await person(shop), lot="G1")
    assert (await debts(shop), shelf(shop)["G1"]) == ([], 40)
    await visit(shop, "Li", TABLETS, 0)  # the bought lot expires first, and has 90 left
    await shop.visits.record(await person(shop, "Ma"), gives=(f"{TABLETS}, 95 tablets",))
    assert await debts(shop) == [100, 900]
    assert (await shop.cashier.sell(lines=(f"{TABLETS}:5:",))).issued.total == 0


async def test_a_patient_whose_record_closes_is_not_billed_again_as_a_customer(shop, monkeypatch):
    await fill(shop, patient := await person(shop))
    supply = (await shop.cashier.bill_of(patient)).visit
    monkeypatch.setattr(hand_overs, "medicine_keys", lambda *_: ())
    assert await debts(shop) == []
    with pytest.raises(Denied):
        await shop.cashier.bill_of_supply(supply)


async def test_a_price_of_the_afternoon_leaves_the_mornings_bills(shop):
    for name, amount in (("Wang", "0.20"), ("Li", "0.30"), ("Ma", "0.40")):
        await visit(shop, name, TABLETS, 0)
        await visit(shop, f"{name}o", OTHER, 0)
        await shop.prices.set(TABLETS, amount)
        await shop.cashier.sell(lines=(f"{OTHER}:10:{amount}",), currency="CNY", new_sale=True)
    assert await debts(shop) == [20, 20, 30, 100, 200, 300]


async def packs(shop, serials, lot="Z1"):
    await shop.drugs.commission(GTIN, lot, "2090-03", tuple(serials))
    return [f"(01){GTIN}(21){each}" for each in serials]


@pytest.fixture
async def packed(shop):
    await shop.products.publish(f"gtin,name,unit,units\n{GTIN},{TABLETS},tablet,20\n")
    return shop


async def test_a_pack_costs_what_its_contents_do(packed):
    scans = await packs(packed, "AB")
    await packed.drugs.dispense(GTIN, "A", await person(packed))
    sold = await packed.cashier.sell(lines=(f"{scans[1]}::",))
    assert (await debts(packed), sold.issued.total) == ([200], 200)
    await packed.drugs.recall(GTIN, "Z1", "contamination")
    [call] = (await packed.messages.due()).people
    assert (call.pack_lot, call.product) == ("Z1", TABLETS)


async def test_twenty_packs_fill_a_prescription_and_come_back(packed):
    scans = await packs(packed, "ABCDEFGHJK") + await packs(packed, "LMNPRTUVWX", "Y2")
    how = {"times": 4, "days": 100, "pharmacy": "shan", "because": "It is right"}
    paper = await packed.prescriptions.issue(await person(packed), TABLETS, "1", **how)
    gave = await packed.prescriptions.give(paper.code, scan=scans)
    assert hand_overs.fill_of(packed.desk, gave.receipt.id).goods.lots == ("Z1", "Y2")
    assert (await debts(packed), packed.drugs.stock().lots) == ([4000], ())
    await packed.prescriptions.undo(paper.code)
    assert [each.packs for each in packed.drugs.stock().lots] == [10, 10]


@pytest.mark.parametrize("has_card", [False, True])
async def test_packs_for_a_closed_record_share_one_bill(packed, opened_at, meet, has_card):
    village, scans = await opened_at("mu", "clinic", "shan/mu"), await packs(packed, "ABC")
    patient, other = village.patients.new_pseudonym(), await person(village, "Li")
    made = await village.cards.enrol(
        Demographics(patient=patient, names=(PatientName(text="Wang"),)), cost=CHEAP
    )
    await meet(packed, village)
    card = await packed.cards.open(made.card.text) if has_card else None
    for scan, count in zip(scans, (0, 5), strict=False):
        await packed.drugs.dispense(scan, None, patient, quantity=count, card=card, because="More")
    await packed.drugs.dispense(scans[2], None, other, quantity=1)
    await packed.products.publish(f"gtin,name,unit,units\n{DEVICE},Splint,device,1\n")
    await packed.prices.set(DEVICE, "7.00", currency="CNY")
    await packed.drugs.commission(DEVICE, "D1", "2090-03", ("A",))
    await packed.drugs.dispense(DEVICE, "A", patient, card=card)
    await packed.medicines.book()
    assert await debts(packed) == [10, 950]
    assert (await packed.cashier.take(patient)).issued.total == 950
    async with village.cards.present(made.card.text) as hand:
        await village.consent.grant(patient, packed.consent.own_key(), by=hand)
    await meet(packed, village)
    assert (await debts(packed), await debts(village)) == ([10], [])


async def test_the_counter_reads_boxes_and_labels(shop):
    await shop.stock.receive(TABLETS, "1 box", pack=24, lot="P1", expiry="2090-01")
    lines = f"{TABLETS}:1盒:", "paracetamol 0.5g tabs:2 boxes 3 tablets:", "对乙酰氨基酚片 0.5g:5:"
    assert (await shop.cashier.sell(lines=lines)).issued.total == 800
    assert shelf(shop) == {"P1": 44}


async def test_another_item_on_a_bill_leaves_the_shelf_with_its_receipt(packed):
    await packed.stock.item("mask", "Mask")
    await packed.stock.receive("mask", "9", lot="M1")
    await packed.visits.record(patient := await person(packed), note="Cough")
    take = partial(packed.cashier.take, patient, currency="CNY")
    for each in (f"{TABLETS}:10:", *await packs(packed, "A")):
        with pytest.raises(Conflict, match="record first"):
            await take(sold=[each])
    paid = await take(sold=["mask:2:1.00", "Dressing:1:5.00"])
    assert (paid.issued.total, shelf(packed)) == (600, {"P1": 100, "M1": 7})
    await packed.cashier.cancel(paid.issued.id, "typing-error")
    assert shelf(packed) == {"P1": 100, "M1": 9}


async def test_a_colleague_undoes_todays_scanned_pack(opened_at, meet):
    clinic = Laptops("one place", opened_at, meet, None, None, None)
    one, other = await clinic.open("A"), await clinic.open("B")
    await clinic.admit(one, other)
    saved = await one.visits.record(
        await person(one), gives=(TABLETS,), packs=await packs(one, "A")
    )
    await meet(one, other)
    await other.visits.withdraw(saved.receipt.id, reason="wrong-patient")
    await meet(one, other)
    await one.medicines.book()
    assert [e.packs for node in (one, other) for e in node.drugs.stock().lots] == [1, 1]


async def test_a_bill_without_prices_has_the_lists_currency(shop):
    assert (await shop.cashier.bill_of(await visit(shop, "Li", OTHER, 0))).currency == "CNY"


async def test_open_bills_without_a_fee_take_the_first_one(shop):
    people = [
        await visit(shop, name, TABLETS, ago) for name, ago in (("Li", 1), ("Ma", 0), ("Wu", 0))
    ]
    await shop.cashier.take(people[-1], prices=("Consultation fee:10",))
    assert await debts(shop) == [1100] * 2
    await visit(shop, "He", TABLETS, 3)  # it is entered late, when the fee is known
    assert await debts(shop) == [1100] * 3


async def test_the_counter_shows_what_it_owes_and_whom_to_call(shop, opened_at, meet):
    village = await opened_at("mu", "clinic", "shan/mu")
    await meet(shop, village)
    paper = await village.prescriptions.issue(await person(village), TABLETS, "1", days=10)
    await meet(shop, village)
    assert (await shop.prescriptions.listed()).prescriptions == ()
    await shop.prescriptions.give(paper.code, 3, box_empty=True)
    [owed] = (await shop.prescriptions.listed()).prescriptions
    assert (owed.patient, owed.left) == ("Wang", "7\u00a0tablets")
    async with pages_of(shop, PASSPHRASE) as pages:
        await shop.stock.receive(OTHER, "10", lot="A1")
        await shop.medicines.recall(OTHER, "A1", "contamination")
        assert "Whom to call" not in await pages.get("/dispense")
        await shop.medicines.recall(TABLETS, "P1", "contamination")
        for _ in range(2):
            assert 'value="calls">Whom to call' in await pages.get("/dispense")
        await shop.drugs.called(TABLETS, "P1", "", "stopped")
        assert "Whom to call" not in await pages.get("/dispense")
        # The recall is named before anybody fetches the tablets.
        _, _, page = await pages.post("/dispense", code=owed.number)
        assert "DO NOT GIVE IT" in page
