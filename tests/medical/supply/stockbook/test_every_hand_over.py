"""Each unit that a patient got has left one shelf and stands on one bill, and a recall lists her.

This widens ``test_one_product.py`` from the goods to the ways in which they reach a patient. Each
way has a product of its own, so that a fault names its way. The clinic has two laptops.
"""

import html
import json
import re
import time
from collections import Counter
from contextlib import AsyncExitStack, suppress
from fractions import Fraction
from random import Random

import pytest
from homes import PASSPHRASE
from one_clinic import Laptops, place_of
from scanned_boxes import scan_in
from served_pages import pages_of
from touched_pages import open_touched_pages, sign_past_reports

from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.vaccines import dose_stock, vial_service
from p2pmed.medical.care.vaccines import service as vaccines
from p2pmed.medical.insurance.cashier.counter import BelongsInRecord
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook
from p2pmed.medical.insurance.cashier.rules import Method
from p2pmed.medical.insurance.cashier.service import Cashier
from p2pmed.medical.supply.drugs.queries import left_in
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, Pack, PackState, pack_key
from p2pmed.medical.supply.medicines.gate import Against
from p2pmed.medical.supply.stockbook import current_shelf
from p2pmed.medical.supply.stockbook.flows import measures, stock_changes
from p2pmed.medical.supply.stockbook.movement_entry import MoreThanBooked
from p2pmed.medical.supply.stockbook.service import Stockbook

WAYS = {
    "old visit": "Gliclazide 80 mg tablet",
    "no visit": "Amlodipine 5 mg tablet",
    "course": "Benzylpenicillin 480 mg injection",
    "single dose": "Captopril 25 mg tablet",
    "sale": "Paracetamol 500 mg tablet",
    "own prescription": "Indapamide 2.5 mg tablet",
    "prescription elsewhere": "Simvastatin 20 mg tablet",
    "claim": "Metformin 500 mg tablet",
    "item on a bill": "Ibuprofen 200 mg tablet",
    "boxes in a visit": "Nitrendipine 10 mg tablet",
    "boxes on a prescription": "Enalapril 10 mg tablet",
    "sale of boxes": "Loratadine 10 mg tablet",
    "sale with a return": "Omeprazole 20 mg capsule",
    "sale after a count": "Aspirin 100 mg tablet",
    "loose implant": "Mesh",
    "pack in a visit": "Folic acid 1 mg",
    "part of a pack": "Zinc 10 mg",
    "prescribed pack": "Thiamine 25 mg tablet",
    "pack elsewhere": "Riboflavin 2 mg",
    "packed implant": "Screw",
}
GTINS = {way: f"0950600013{at}00{(2 - 3 * at) % 10}" for at, way in enumerate([*WAYS][-6:])}
PACKED = [way for way in WAYS if "pack" in way]
BOXED = {way: f"812345{at}" for at, way in enumerate(e for e in WAYS if "boxes" in e)}
"""These are taken in by China's trace codes, and then picked by name."""
LOTS = {way: f"L{at}" for at, way in enumerate(WAYS)}
CLINIC, PHARMACY, STOCKED, PACK = "shan/mu", "shan/town", 500, 100
PRODUCT = """what,code,name,value,percent,kind
product,,,rural
currency,,,CNY
lump_sum,,,80.00
place,shan/mu
item,m1,盐酸二甲双胍片 0.5g*100片,{0:.2f},60,medicine
"""


def giver_of(way):
    return PHARMACY if way.endswith("elsewhere") else CLINIC


def size_of(way):
    return 1 if "implant" in way else PACK


def scan_of(way):
    return f"(01){GTINS[way]}(21)A"


def taken_from_packs(node, way):
    state = node.desk.state()
    packs = [Pack(gtin=GTINS[way], serial=each) for each in "AB"]
    held = (
        e
        for e in packs
        if PACK_TABLE.get(state, pack_key(e.gtin, e.serial)).state is PackState.HELD
    )
    return 2 * size_of(way) - sum(left_in(state, each) for each in held)


def closed_figures(node, day):
    changes, _ = stock_changes(node.desk, node.medicines.loose.pending(), day, day)
    return node.cashier.day(day).takings, {e: measures(changes[e], day, day) for e in changes}


class Model:
    """A county, a clinic, a shop beside it and a pharmacy, and what each patient got."""

    def __init__(self, dice, county, laptops, pharmacy, shop, sync):
        self.dice, self.county, self.laptops, self.pharmacy = dice, county, laptops, pharmacy
        self.sync = lambda: sync(county, *laptops, pharmacy, shop)
        self.today, self.pages, self.prices = county.desk.days.this_day(), {}, {}
        self.units, self.costs, self.patients = Counter(), Counter(), {}
        self.shop, self.wrong = shop, set()

    async def open_shop(self):
        for node in (self.county, self.laptops[0], self.pharmacy):
            await node.medicines.country("cn")
            await node.medicines.adopt()
        rows = (
            f"{gtin},{WAYS[e]},{'device' if 'implant' in e else 'tablet'},{size_of(e)}"
            for e, gtin in GTINS.items()
        )
        await self.county.products.publish("\n".join(("gtin,name,unit,units", *rows)))
        await self.set_prices(days_ago=60)
        for node in (self.laptops[0], self.pharmacy):
            for way, name in WAYS.items():
                if way in BOXED and node in self.pages:
                    await scan_in(self.pages[node], name, BOXED[way], LOTS[way], STOCKED // PACK)
                elif way not in PACKED:
                    await node.stock.receive(name, str(STOCKED), lot=LOTS[way], day=self.today - 60)
                elif place_of(node) == giver_of(way):
                    await node.drugs.commission(GTINS[way], LOTS[way], "2090-03", ("A", "B"))
        await self.sync()

    async def set_prices(self, days_ago):
        self.prices = {way: self.dice.randrange(301, 2000, 2) for way in WAYS}
        since = day_text(self.today - days_ago)
        rows = (
            f"{GTINS.get(e, WAYS[e])},{fen / 100:.2f},CNY,{'' if e in GTINS else PACK},{since}"
            for e, fen in self.prices.items()
        )
        await self.county.prices.publish("\n".join(("gtin,amount,currency,per_units,from", *rows)))
        await self.sync()

    async def hand_over(self, way):
        node, days = self.dice.choice(self.laptops), self.dice.randint(3, 7)
        if not way.startswith("sale"):
            received = await node.patients.receive(family=way.title(), age="60")
            self.patients[way] = received.patient
        give = getattr(self, way.replace(" ", "_"))
        units = await give(node, self.patients.get(way), WAYS[way], days)
        place = giver_of(way)
        self.units[place, way] += units
        self.costs[place, way] += int(
            Fraction(self.prices[way], size_of(way)) * units + Fraction(1, 2)
        )

    # Each way returns how many units the patient got.

    async def old_visit(self, node, patient, name, days):
        at = node.desk.days.clock_ms(self.today - 40, 600)
        await node.visits.record(patient, at=at, gives=(f"{name}, {days} tablets",))
        return days

    async def no_visit(self, node, patient, name, days):
        await node.medicines.give(patient, name, "1", times=1, days=days, happened=True)
        return days

    async def in_visit(self, node, patient, name, dose, **how):
        visit = await node.visits.record(patient, note="Cough")
        await node.medicines.give(
            patient, name, dose, encounter=visit.encounter, happened=True, **how
        )

    async def course(self, node, patient, name, days):
        """The nurse records the afternoon's injection with the tick at that medicine."""
        await self.in_visit(node, patient, name, "1 ampoule", times=2, days=days, route="im")
        pages = self.pages[node]
        page = await pages.get(f"{await pages.find('Course')}/give")
        before = len(await node.timelines.of(patient))
        form = next(each for each in page.split("<form ") if 'name="give"' in each)
        fields = re.findall(r'name="(\w+)" value="([^"]*)"', form)
        kept = {"give", *re.findall(r'type="hidden" name="(\w+)"', form)}
        typed = {name: html.unescape(value) for name, value in fields if name in kept}
        action = html.unescape(re.search(r'action="([^"]*)"', form)[1])
        _, _, page = await pages.post(action, **typed | {"act": "save", "happened": "1"})
        assert len(await node.timelines.of(patient)) > before, re.findall('role="alert".*', page)
        return 2 * days

    async def single_dose(self, node, patient, name, days):
        await self.in_visit(node, patient, name, "1", frequency="once")
        return 1

    async def sale(self, node, _, name, days):
        sale = {"act": "sell", "item0": name, "count0": str(days)}
        _, _, page = await self.pages[node].post("/cashier", **sale)
        assert "Received by" in page or "recalled" in page, re.findall('role="alert".*|<h1.*', page)
        return days

    async def boxes_in_a_visit(self, node, patient, name, days):
        await self.in_visit(node, patient, name, "1", times=1, days=days)
        return days

    async def boxes_on_a_prescription(self, *given):
        return await self.own_prescription(*given)

    async def sale_of_boxes(self, *sold):
        return await self.sale(*sold)

    async def sale_with_a_return(self, node, _, name, days):
        """Two come back, perhaps at the other laptop."""
        sale = (await node.cashier.sell(lines=(f"{name}:{days + 2}:",), new_sale=True)).issued
        price = Fraction(self.prices["sale with a return"], PACK)
        refund = sale.total - int(price * days + Fraction(1, 2))
        await self.sync()
        other = self.dice.choice(self.laptops)
        await other.cashier.take_back(sale.id, lines=(f"1:2:{refund / 100:.2f}",), restock=True)
        return days

    async def return_next_day(self, monkeypatch):
        """One of a recalled lot comes back. The sale's day keeps its money and its goods."""
        node, real = self.laptops[0], time.time_ns
        before, lying = closed_figures(node, self.today), node.stock.show().lying
        sales = (e for e in node.cashier.day().receipts if e.lines[0].name == WAYS["sale"])
        sale = next(sales)
        monkeypatch.setattr(time, "time_ns", lambda: real() + 86_400 * 10**9)
        await node.clock.confirm(node.desk.days.this_day())
        await node.cashier.take_back(sale.id, lines=("1:1:0.02",), restock=True)
        if closed_figures(node, self.today) != before:
            self.wrong.add("closed day: a return")
        if [each.amount for each in node.cashier.day().takings] != [-2]:
            self.wrong.add("drawer: a return")
        if [e.quantity for e in node.stock.show().lying] != [e.quantity for e in lying]:
            self.wrong.add("stock: a recalled return")

    async def sale_after_a_count(self, node, _, name, days):
        """It was paid by phone, which the cashier notices after the evening's count."""
        sale = (await node.cashier.sell(lines=(f"{name}:{days}:",), new_sale=True)).issued
        await node.stock.count(name, str(STOCKED - days))
        await node.cashier.correct(sale.id, method=Method.MOBILE)
        return days

    async def vaccinate_apart(self):
        """Each laptop gives a dose of one vial and a single one, and ends the session by itself."""
        first = self.laptops[0]
        await first.stock.item("bcg", "BCG", unit="dose", packs=("vial=10",))
        await first.stock.item("hepb", "Hepatitis B", unit="dose")
        for item in ("bcg", "hepb"):
            await first.stock.receive(item, "50", lot=item.upper())
        await first.vaccines.open_vial("bcg")
        await self.sync()
        for at, node in enumerate(self.laptops):
            child = (await node.patients.receive(family=f"Child {at}", age="1")).patient
            await node.vaccines.give(child, "bcg", happened=True)
            await node.vaccines.give(child, "hepb", lot="HEPB", happened=True)
            await node.vaccines.evening()
        await self.sync()
        await self.dice.choice(self.laptops).vaccines.evening()

    async def trade_in_the_shop(self):
        """A shop beside the clinic buys the clinic's lots, sells some, and counts its own shelf."""
        shop, name = self.shop, WAYS["sale"]
        await shop.stock.shop()
        await self.sync()
        await shop.stock.receive(name, "48", lot=LOTS["sale"])
        await shop.cashier.sell(lines=(f"{name}:8:0.10",), currency="CNY", new_sale=True)
        if [each.quantity for each in shop.stock.show().lying] != [40]:
            self.wrong.add("stock: the shop's")
        await shop.stock.count(name, "39")
        await self.sync()
        if [each.amount for each in shop.cashier.day().takings] != [10]:
            self.wrong.add("drawer: the shop's")

    async def own_prescription(self, node, patient, name, days):
        paper = await node.prescriptions.issue(patient, name, "1", days=days, pharmacy=CLINIC)
        try:
            await node.prescriptions.give(paper.code)
        except MoreThanBooked:
            self.wrong.add("stock: a prescription is refused")
            await node.prescriptions.give(paper.code, short=True)
        return days

    async def prescription_elsewhere(self, node, patient, name, days):
        paper = await node.prescriptions.issue(patient, name, "1", days=days, pharmacy=PHARMACY)
        await self.sync()
        await self.pharmacy.prescriptions.give(paper.code)
        return days

    async def claim(self, node, patient, name, days):
        await self.county.tables.load("scheme.publish", PRODUCT.format(self.prices["claim"] / 100))
        await self.sync()
        await node.scheme.sign("rural")
        await node.scheme.enrol("rural", members=(patient,))
        await node.scheme.pay(patient, "80.00", "R1")
        await self.in_visit(node, patient, name, "1", times=2, days=days)
        await node.scheme.claim(patient, items=(f"m1={2 * days}",))
        return 2 * days

    async def item_on_a_bill(self, node, patient, name, days):
        await node.visits.record(patient, note="Cough")
        with pytest.raises(BelongsInRecord) as refused:
            await node.cashier.take(patient, sold=(f"{name}:{days}:",))
        goods = refused.value.goods
        await node.medicines.give(patient, goods.item, quantity=goods.quantity, happened=True)
        await node.cashier.take(patient)
        return days

    async def loose_implant(self, node, patient, name, _):
        plan = {"resourceType": "Procedure", "status": "preparation", "code": {"text": "Repair"}}
        plan["subject"] = {"reference": f"Patient/{patient.hex()}"}
        surgery = await node.surgery.plan(patient, json.dumps(plan).encode())
        scan = f"(01){GTINS['loose implant']}(10){LOTS['loose implant'].lower()}"  # as typed
        await node.surgery.implant(surgery.id, scan, name=name)
        return 1

    async def pack_in_a_visit(self, node, patient, name, _):
        await node.visits.record(patient, gives=(name,), packs=(scan_of("pack in a visit"),))
        return PACK

    async def part_of_a_pack(self, node, patient, _, days):
        await node.drugs.dispense(scan_of("part of a pack"), None, patient, quantity=days)
        return days

    async def prescribed_pack(self, node, patient, name, days):
        paper = await node.prescriptions.issue(patient, name, "1", days=days, pharmacy=CLINIC)
        await node.prescriptions.give(paper.code, scan=(scan_of("prescribed pack"),))
        return days

    async def pack_elsewhere(self, node, patient, *_):
        """She shows no card, so only the pharmacy knows that she has it."""
        await self.sync()
        await self.pharmacy.drugs.dispense(scan_of("pack elsewhere"), None, patient)
        return PACK

    async def packed_implant(self, node, patient, *_):
        await node.drugs.dispense(scan_of("packed implant"), None, patient)
        return 1

    async def recall(self):
        await self.sync()
        for way, name in WAYS.items():
            recall = (self.county.drugs if way in GTINS else self.county.medicines).recall
            await recall(GTINS.get(way, name), LOTS[way], "contamination")
        await self.sync()
        for way in ("sale", "sale of boxes"):
            await self.sale(self.laptops[0], None, WAYS[way], 1)  # which must be refused

    async def faults(self, node):
        place, billed = place_of(node), Counter()
        for line in (e for bill in (await node.cashier.unpaid()).bills for e in bill.lines):
            billed[line.name] += line.insurer + line.left
        for line in (e for receipt in node.cashier.day().receipts for e in receipt.lines):
            billed[line.name] += line.paid
        lying = Counter({each.lot: each.quantity for each in node.stock.show().lying})
        lying.update({each.lot: each.packs * PACK for each in node.drugs.stock().lots})
        if place == CLINIC and (lying["BCG"], lying["HEPB"]) != (40, 48):
            yield "stock: vaccines"
        taken = {way: STOCKED - lying[LOTS[way]] for way in WAYS if way not in PACKED}
        taken |= {way: taken_from_packs(node, way) for way in PACKED if giver_of(way) == place}
        for way, name in WAYS.items():
            if taken.get(way, 0) != self.units[place, way]:
                yield f"stock: {way}"
            if billed.pop(name, 0) != self.costs[place, way]:
                yield f"bill: {way}"
        if +billed:
            yield "bill: another item"
        due = (await node.messages.due()).people
        calls = [((e.lot or e.pack_lot).upper(), e.patient) for e in due]
        if place == PHARMACY:
            lot = GTINS["pack elsewhere"], LOTS["pack elsewhere"]
            calls = [(lot[1], each.patient) for each in (await node.drugs.patients(*lot)).patients]
        for way, who in self.patients.items():
            if calls.count((LOTS[way], who)) != ((way == "pack elsewhere") == (place == PHARMACY)):
                yield f"call: {way}"


async def faults_of(seed, opened_at, meet, monkeypatch):
    dice, clinic = Random(seed), Laptops("one place", opened_at, meet, None, None, None)
    county = await opened_at("c", ("county", "insurer"), "shan")
    laptops = [await clinic.open(name) for name in "AB"]
    await clinic.admit(*laptops)
    others = [await opened_at(e[-2:], "pharmacy", e) for e in (PHARMACY, CLINIC)]
    model = Model(dice, county, laptops, *others, meet)
    async with AsyncExitStack() as stack:
        for node in laptops:
            model.pages[node] = await stack.enter_async_context(pages_of(node, PASSPHRASE))
        await model.open_shop()
        await sign_past_reports(laptops[0])
        first, *others = WAYS
        await model.hand_over(first)
        await model.set_prices(days_ago=0)
        for way in dice.sample(others, len(others)):
            await model.hand_over(way)
        await model.vaccinate_apart()
        await model.trade_in_the_shop()
        for node in dice.sample(laptops, dice.randint(0, 2)):  # as after midnight
            await node.medicines.book()
        await model.recall()
    found = {each for node in (*laptops, model.pharmacy) async for each in model.faults(node)}
    await open_touched_pages(laptops[0], briefly=seed == 1)
    await model.return_next_day(monkeypatch)
    return found | model.wrong


@pytest.mark.parametrize(
    "seed", [1, *(pytest.param(e, marks=pytest.mark.slow) for e in range(2, 9))]
)
async def test_shelves_bills_and_calls_equal_the_models(opened_at, meet, monkeypatch, seed):
    found = await faults_of(seed, opened_at, meet, monkeypatch)
    assert not found, str(sorted(found))


async def cancel_and_sell(cashier, receipt, *, lines=("1:0:0",), method=Method.CASH, restock=False):
    """A return or a correction as version 0.8.0 had them."""
    [sold], (_, back, refund) = cashier.receipt(receipt).lines, lines[0].split(":")
    await cashier.cancel(receipt, "typing-error")
    kept = f"{sold.name}:{sold.quantity - int(back)}:{sold.paid / 100 - float(refund):.2f}"
    with suppress(Against):  # its lot is recalled
        await cashier.sell(lines=(kept,), method=method)


@pytest.mark.slow
async def test_the_model_finds_the_faults_of_version_0_8(opened_at, meet, monkeypatch):
    monkeypatch.setattr(current_shelf, "boxed_lots", lambda *_: {})
    monkeypatch.setattr(Cashier, "take_back", cancel_and_sell)
    monkeypatch.setattr(ReceiptBook, "is_of_earlier_day", lambda *_: False)
    monkeypatch.setattr(Cashier, "correct", cancel_and_sell)
    answer = Stockbook.shop  # a shop shared the clinic's shelf, as a dispensary does
    monkeypatch.setattr(Stockbook, "shop", lambda stock: answer(stock, dispensary=True))
    for module in (dose_stock, vaccines, vial_service):
        monkeypatch.setattr(module, "deducts_each_dose", lambda _: False)
    assert await faults_of(2, opened_at, meet, monkeypatch) >= {
        "stock: boxes in a visit",
        "call: boxes in a visit",
        "closed day: a return",
        "stock: sale after a count",
        "stock: vaccines",
        "stock: the shop's",
    }
