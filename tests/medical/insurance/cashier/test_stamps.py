"""The list of debts is the same with its stamps as without them, and opens only what changed."""

import random
from contextlib import suppress

import pytest
from homes import PASSPHRASE
from one_clinic import Laptops

from p2pmed.errors import Conflict, Denied, Invalid, Locked, NotFound
from p2pmed.functions.typed_lookups import day_text
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import (
    MedicationOrder,
    ShredReason,
    replace,
)
from p2pmed.medical.care.visits import CONSULTATION_FEE_TEXT
from p2pmed.medical.insurance.cashier import bills, prices
from p2pmed.medical.insurance.cashier.rows import PATIENT_STAMPS, SOLD_ITEMS
from p2pmed.medical.insurance.cashier.sale_keys import SaleKeys
from p2pmed.medical.insurance.cashier.sold_items import SoldItems
from p2pmed.medical.insurance.cashier.stamps import BillStamps
from p2pmed.medical.insurance.parties import unwrap_key
from p2pmed.medical.supply.prices import service_code, unit_gtin

TABLETS, GTIN = "Paracetamol 500 mg tablet", "09506000134352"


async def price(node, amount, days_ago):
    since = day_text(node.desk.days.this_day() - days_ago)
    await node.prices.publish(f"name,amount,currency,from\n{TABLETS},{amount},CNY,{since}\n")


async def stocked(node):
    await node.medicines.adopt()
    day = node.desk.days.this_day() - 60
    await node.stock.receive(TABLETS, "5000", lot="P1", expiry="2090-01", day=day)
    await price(node, "0.10", 60)
    return node


@pytest.fixture(autouse=True)
def all_but_one_sale_are_old(monkeypatch):
    monkeypatch.setattr(prices, "_NEAREST", 1)


@pytest.fixture
async def shop(opened_at):
    return await stocked(await opened_at("c", ("county", "clinic"), "shan"))


@pytest.fixture
async def laptops(shop, opened_at, meet):
    """Those of a village, for which ``shop`` lists the prices."""
    clinic = Laptops("one place", opened_at, meet, None, None, None)
    pair = await clinic.open("A"), await clinic.open("B")
    await clinic.admit(*pair)
    await pair[0].medicines.adopt()
    await pair[0].stock.receive(TABLETS, "5000", lot="P1", expiry="2090-01")
    await meet(shop, *pair)
    return pair


async def person(node, name):
    return (await node.patients.receive(family=name, age="60")).patient


async def seen(node, patient, days_ago=0, **more):
    at = node.desk.days.clock_ms(node.desk.days.this_day() - days_ago, 0) if days_ago else None
    gives = f"{TABLETS}, 10 tablets"
    saved = await node.visits.record(patient, at=at, gives=gives, happened=True, **more)
    return saved.receipt.id


async def debts(node):
    """What is left on each open bill; the whole answer is compared with one that keeps nothing."""
    found = await node.cashier.unpaid()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(BillStamps, "_is_settled", lambda *_: False)
        patch.setattr(BillStamps, "renew", lambda *_, **__: None)
        patch.setattr(SaleKeys, "of", lambda _, readers: unwrap_key(readers, node.desk.secrets()))
        patch.setattr(SoldItems, "may_have", lambda _, sales, item: sales)
        patch.setattr(bills, "_has_instalments", lambda _: True)  # every fee is looked up
        plain = await node.cashier.unpaid()
    assert {e.visit: e for e in found.bills} == {e.visit: e for e in plain.bills}
    assert replace(found, bills=()) == replace(plain, bills=())
    return sorted(each.left for each in found.bills)


async def test_only_the_records_of_open_bills_are_opened_also_after_an_unlock(shop, monkeypatch):
    paid, owing = await person(shop, "Wang"), await person(shop, "Li")
    await seen(shop, paid), await seen(shop, owing), await shop.cashier.take(paid)
    assert await debts(shop) == [100]
    shop.sessions.lock()
    with pytest.raises(Locked):
        BillStamps(shop, ())
    await shop.sessions.unlock(PASSPHRASE)
    opened, real = [], shop.scheme.drafts.open
    monkeypatch.setattr(shop.scheme.drafts, "open", lambda who: opened.append(who) or real(who))
    await shop.cashier.unpaid()
    assert opened == [owing]


async def test_a_sales_key_is_kept_only_while_its_secret_is_here(shop, monkeypatch):
    await seen(shop, patient := await person(shop, "Wang"))
    await shop.cashier.take(patient)
    book, kept = shop.cashier._receipts, shop.cashier._sale_keys._keys
    [(_, row)] = book.between(0, 2**62)
    assert [*kept.values()] == [book.key_of(row)] != [b""]
    with monkeypatch.context() as patch:
        patch.setattr(shop.opener, "business_secrets", dict)
        assert book.key_of(row) == b""
    shop.sessions.lock()
    assert not kept
    with pytest.raises(Locked):
        book.key_of(row)


async def test_a_fee_that_is_paid_in_part_is_still_the_usual_one(shop):
    first, second = await person(shop, "Wang"), await person(shop, "Li")
    (
        await seen(shop, first),
        await shop.cashier.take(first, prices=(f"{CONSULTATION_FEE_TEXT}:5.00",)),
    )
    await seen(shop, second), await shop.cashier.take(second, amount="3.00")
    assert await debts(shop) == [300]


async def test_a_search_for_a_price_opens_only_the_old_sales_that_have_the_item(shop, monkeypatch):
    sales = []
    for line in ("Dressing:1:3.00", "Dressing:1:4.00", "Soap:1:1.00", "Comb:1:2.00"):
        sold = await shop.cashier.sell(lines=(line,), currency="CNY", already_left=True)
        sales.append(sold.issued.id)
    opened, real = [], prices.SalePrices._open
    monkeypatch.setattr(prices.SalePrices, "_open", lambda at, e: opened.append(e) or real(at, e))

    def proposed(item):
        opened.clear()
        return prices.SalePrices(shop, shop.cashier._receipts).amount(item, 2, "CNY")

    assert (proposed("Splint"), len(opened)) == (None, 4)
    assert (proposed("Splint"), opened) == (None, sales[3:])
    assert (proposed("Dressing"), opened) == (800, [sales[3], sales[1]])
    await shop.cashier.cancel(sales[1], "typing-error")
    assert proposed("Dressing") == 600
    rows = [row for _, row in SOLD_ITEMS.rows(shop.desk.disk)]
    assert len({row[at : at + 8] for row in rows for at in range(0, 64, 8)}) == 3 * 8
    SOLD_ITEMS.put(shop.desk.disk, sales[2], bytes(64))  # as under another key
    assert proposed("Soap") == 200


async def test_a_stamp_goes_with_an_erasure(shop):
    await seen(shop, patient := await person(shop, "Wang"))
    await shop.cashier.take(patient)
    assert await debts(shop) == []
    assert PATIENT_STAMPS.get(shop.desk.disk, patient)
    staff = [PersonKeys.generate(shop.desk.entropy) for _ in range(2)]
    await shop.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=staff)
    assert PATIENT_STAMPS.get(shop.desk.disk, patient) is None
    assert not shop.cashier._sale_keys._keys


async def test_a_paid_pack_that_never_left_the_counter_is_paid_back(shop):
    await shop.products.publish(f"gtin,name,unit,units\n{GTIN},{TABLETS},tablet,20\n")
    await shop.drugs.commission(GTIN, "Z1", "2090-03", ("A",))
    await shop.drugs.dispense(GTIN, "A", patient := await person(shop, "Wang"))
    await shop.cashier.take(patient)
    assert await debts(shop) == []
    await shop.drugs.take_back(GTIN, "A", "wrong-pack", on_counter=True)
    assert await debts(shop) == [-200]


async def test_a_price_that_ends_a_free_medicine_makes_a_debt(shop):
    await price(shop, "0", 10)
    await seen(shop, await person(shop, "Wang"), 2)
    assert await debts(shop) == []
    await price(shop, "0.20", 10)
    assert await debts(shop) == [200]


@pytest.mark.parametrize("by_list", [True, False])
async def test_the_first_price_of_a_free_vaccine_makes_a_debt(shop, by_list):
    patient = (await shop.patients.receive(family="Wang", age="1")).patient
    await shop.vaccines.give(patient, "penta", lot="V1", happened=True, because="late")
    await seen(shop, patient), await shop.cashier.take(patient)
    assert await debts(shop) == []
    if by_list:
        code = unit_gtin(service_code("Pentavalent"))
        await shop.prices.publish(f"gtin,amount,currency\n{code},3.00,CNY\n")
    else:
        await shop.cashier.sell(lines=("Pentavalent:1:3.00",), currency="CNY", already_left=True)
    assert await debts(shop) == [300]


@pytest.mark.parametrize("has_the_visit", [True, False])
async def test_a_colleagues_late_receipt_opens_a_settled_bill(laptops, meet, has_the_visit):
    one, other = laptops
    patient = await person(one, "Wang")
    await meet(one, other)
    await seen(one, patient)
    if has_the_visit:
        await meet(one, other)
        await other.cashier.take(patient)
    else:
        await other.cashier.ahead(patient, "1.00")
    await one.cashier.take(patient)
    assert await debts(one) == []
    await meet(one, other)
    assert await debts(one) == await debts(other) == [-100]


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", range(3))
async def test_stamps_change_no_answer_whatever_two_laptops_do(shop, laptops, meet, seed):
    dice, visits, receipts, answers = random.Random(seed), [], [], set()
    patients = [await person(laptops[0], name) for name in ("Wang", "Li", "Zhao")]
    await meet(*laptops)

    async def visit(node):
        patient, days_ago = dice.choice(patients), dice.choice((0, 0, 3, 40))
        visits.append(await seen(node, patient, days_ago, tests=("Malaria test: negative",)))

    async def sell(node):
        line = f"Malaria test:1:{dice.randrange(1, 9)}.00"
        sold = await node.cashier.sell(lines=(line,), currency="CNY", already_left=True)
        receipts.append(sold.issued.id)

    async def pay(node):
        for bill in (await node.cashier.unpaid()).bills:
            part = dice.choice(("", "", "", "0.40"))
            paid = await node.cashier.take(bill.patient, visit=bill.visit, amount=part)
            receipts.append(paid.issued.id)

    async def correct(node):
        stored = await node.visits.read(dice.choice(visits))
        orders = tuple(
            MedicationOrder(medicine=TABLETS, dose=1, times=1, days=dice.randrange(2, 20))
            for e in stored.visit.orders
        )
        await node.visits.amend(stored.record, replace(stored.visit, orders=orders), happened=True)

    async def reprice(node):
        await shop.prices.set(TABLETS, "0.13", currency="CNY", mistake=dice.random() < 0.5)
        await meet(shop, node)

    steps = [
        *(visit, correct, pay, pay, pay) * 2,
        *[lambda _: meet(*laptops)] * 3,
        lambda node: node.cashier.cancel(dice.choice(receipts), "typing-error"),
        lambda node: node.cashier.ahead(dice.choice(patients), "1.00"),
        lambda node: node.visits.withdraw(dice.choice(visits), reason="typing-error"),
        lambda node: node.visits.move(dice.choice(visits), dice.choice(patients)),
        lambda node: node.linking.link(*dice.sample(patients, 2), reason="same-person"),
        *(reprice, sell, sell),
    ]
    await visit(laptops[0]), await pay(laptops[0]), await meet(*laptops)
    for step in dice.sample(steps, len(steps)):
        with suppress(Conflict, Denied, Invalid, NotFound):  # such as a visit that is withdrawn
            await step(dice.choice(laptops))
        answers |= {tuple(await debts(each)) for each in laptops}
    assert len(answers) > 2
