"""A hand-over is paid once, whichever bill or sale takes the money."""

import pytest
from homes import PASSPHRASE
from served_pages import pages_of
from toy_scheme import Village

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook
from p2pmed.medical.insurance.cashier.unpaid_goods import DispensedToday, EqualGoods

TABLETS, OTHER = "Paracetamol 500 mg tablet", "Amlodipine 5 mg tablet"


async def debts(node):
    return sorted(each.left for each in (await node.cashier.unpaid()).bills)


async def take(node, **how):
    [bill] = (await node.cashier.unpaid()).bills
    return await node.cashier.take(bill.patient, visit=bill.visit, **how)


async def person(node, name="Wang"):
    return (await node.patients.receive(family=name, age="60")).patient


async def priced(node):
    await node.medicines.adopt()
    table = f"name,amount,currency\n{TABLETS},0.10,CNY\n{OTHER},0.50,CNY\n"
    await node.prices.publish(table)
    return node


class House:
    """A clinic, and the pharmacy at its place, which has none of its keys."""

    def __init__(self, clinic, pharmacy, meet):
        self.clinic, self.pharmacy, self._meet = clinic, pharmacy, meet

    async def fill(self, *names):
        self.patient = await person(self.clinic)
        self.visit = (await self.clinic.visits.record(self.patient, note="Cough")).receipt.id
        issue = self.clinic.prescriptions.issue
        self.papers = [
            await issue(self.patient, e, "1", days=10, pharmacy="shan/mu") for e in names
        ]
        await self.debts()
        await self.pharmacy.stock.shop(dispensary=True)
        for each in self.papers:
            await self.pharmacy.prescriptions.give(each.code)
        await self.debts()

    async def debts(self):
        await self._meet(self.clinic, self.pharmacy)
        return await debts(self.clinic), await debts(self.pharmacy)


@pytest.fixture
async def shop(opened_at):
    return await priced(await opened_at("c", ("county", "clinic"), "shan"))


@pytest.fixture
async def house(opened_at, meet):
    county = await priced(await opened_at("county", "county", "shan"))
    clinic = await opened_at("clinic", "clinic", "shan/mu")
    pharmacy = await opened_at("pharmacy", "pharmacy", "shan/mu")
    await meet(county, clinic, pharmacy)
    for each in (clinic, pharmacy):
        await each.medicines.adopt()
    return House(clinic, pharmacy, meet)


@pytest.mark.parametrize(
    ("payee", "refunder"),
    [
        ("clinic", "pharmacy"),
        ("pharmacy", "clinic"),
        pytest.param("clinic", "clinic", marks=pytest.mark.lengthy),
        pytest.param("pharmacy", "pharmacy", marks=pytest.mark.lengthy),
    ],
)
async def test_either_cashier_takes_the_money_and_gives_it_back(house, payee, refunder):
    await house.fill("对乙酰氨基酚 500 mg 片", OTHER)  # the pharmacy calls it by its list's name
    assert await house.debts() == ([600], [600])
    assert (await take(getattr(house, payee))).issued.total == 600
    assert await house.debts() == ([], [])
    for paper, back in zip(house.papers, (-100, -500), strict=True):
        await house.pharmacy.prescriptions.undo(paper.code)
        assert await house.debts() == ([back], [back])
        assert (await take(getattr(house, refunder))).issued.total == back
        assert await house.debts() == ([], [])


async def test_the_rest_of_a_part_payment_is_asked_once(house):
    await house.fill(OTHER)
    await take(house.pharmacy, amount="1.00")
    assert await house.debts() == ([400], [400])
    second = await take(house.clinic, amount="1.00")
    assert await house.debts() == ([300], [])
    await house.clinic.cashier.cancel(second.issued.id, "typing-error")
    assert await house.debts() == ([400], [400])


async def test_what_both_took_while_apart_is_given_back_once(house):
    await house.fill(OTHER)
    await take(house.clinic), await take(house.pharmacy)
    assert await house.debts() == ([-500], [-500])
    await take(house.clinic)
    assert await house.debts() == ([], [])


async def test_a_withdrawn_visit_leaves_the_money_with_the_medicine(house):
    await house.fill(OTHER)
    await take(house.clinic, prices=["Consultation fee:2.00"])
    await house.debts()
    await house.clinic.visits.withdraw(house.visit, reason="wrong-patient")
    assert await house.debts() == ([-200], [])


@pytest.mark.parametrize("at_zero", [False, True])
async def test_a_false_debt_of_older_rules_is_ended(house, monkeypatch, at_zero):
    await house.fill(OTHER)
    monkeypatch.setattr(ReceiptBook, "can_settle", lambda _: False)
    assert "pharmacy still lists" in (await take(house.clinic)).to_do[0]
    assert await house.debts() == ([], [500])
    if at_zero:
        await take(house.pharmacy, prices=[f"{OTHER}:0"])
    else:
        [bill] = (await house.pharmacy.cashier.unpaid()).bills
        await house.pharmacy.cashier.paid_before(bill.patient, visit=bill.visit)
    assert await house.debts() == ([], [])


async def asked_about(node, *lines):
    with pytest.raises(DispensedToday) as asked:
        await node.cashier.sell(lines=lines)
    return asked.value


async def pay_for(node, line):
    [equal] = (await asked_about(node, line)).equal
    return await node.cashier.sell(lines=[line], pays=equal.hand_overs)


async def test_a_sale_at_the_pharmacy_settles_the_clinics_line(house):
    await house.fill(OTHER)
    sold = await pay_for(house.pharmacy, f"{OTHER}:10")
    assert ("Wang" in sold.to_do[0], await house.debts()) == (True, ([], []))


async def test_paying_a_claims_share_settles_the_pharmacys_line(opened_at, meet):
    village = await Village.of(opened_at, meet)
    [patient], clinic = await village.family(), village.clinic
    pharmacy = await opened_at("pharmacy", "pharmacy", "shan/mu")
    house = House(clinic, pharmacy, meet)
    await village.meet(village.insurer, clinic, pharmacy)
    await village.seen(clinic, patient)
    paper = await clinic.prescriptions.issue(
        patient, "Amlodipine 5 mg", "1 tablet", days=5, pharmacy="shan/mu"
    )
    await house.debts()
    await pharmacy.stock.shop(dispensary=True)
    await pharmacy.prescriptions.give(paper.code)
    assert (await house.debts())[1] == [250]
    await clinic.cashier.pay((await clinic.scheme.claim(patient)).receipt.id)
    assert await house.debts() == ([], [])


async def give(node, name, *medicines):
    patient = await person(node, name)
    for each in medicines:
        await node.medicines.give(patient, each, "1", times=1, days=10)
    return patient


async def test_a_sale_settles_only_the_hand_over_that_it_names(shop):
    sell, wang = shop.cashier.sell, await give(shop, "Wang", TABLETS)
    asked = await asked_about(shop, f"{TABLETS}:10")
    pays = asked.equal[0].hand_overs
    assert (pays[0].hex()[:8] in asked.hint, asked.patients) == (True, [wang])
    assert (await sell(lines=[f"{TABLETS}:10"], new_sale=True)).to_do == ()
    assert (await sell(lines=[f"{OTHER}:10"])).to_do == ()
    assert "still unpaid" in (await sell(lines=[f"{TABLETS}:7"], already_left=True)).to_do[0]
    with pytest.raises(Invalid, match="no item in this sale matches"):
        await sell(lines=[f"{TABLETS}:7"], pays=pays)
    with pytest.raises(Invalid, match="not both"):
        await sell(lines=[f"{TABLETS}:10"], new_sale=True, already_left=True)
    assert await debts(shop) == [100]
    sold = await sell(lines=["对乙酰氨基酚片 0.5g:10:0.90"], currency="CNY", pays=pays[0].hex())
    assert ("now paid on the bill of Wang" in sold.to_do[0], await debts(shop)) == (True, [])
    assert (await sell(lines=[f"{TABLETS}:10"])).to_do == ()
    with pytest.raises(Invalid, match="paid already"):
        await sell(lines=[f"{TABLETS}:10"], pays=pays)
    with pytest.raises(Conflict, match="nothing is left"):
        await shop.cashier.take(wang)
    await shop.cashier.cancel(sold.issued.id, "typing-error")
    assert await debts(shop) == [100]


async def test_a_sale_names_several_that_fit_and_a_page_ends_the_right_one(shop):
    for name, *medicines in (("Wang", TABLETS), ("Li", TABLETS), ("Ma", TABLETS, OTHER)):
        await give(shop, name, *medicines)
    equal = (await asked_about(shop, *(lines := [f"{TABLETS}:10", f"{OTHER}:10"]))).equal
    assert [each.line for each in equal] == [1, 1, 1, 2]
    of_ma = [each.hand_overs[0] for each in equal if each.patient == equal[-1].patient]
    await shop.cashier.sell(lines=lines, pays=of_ma)
    [told] = (await shop.cashier.sell(lines=[f"{TABLETS}:10"], already_left=True)).to_do
    assert [each in told for each in ("Wang", "Li", "Ma")] == [True, True, False]
    assert await debts(shop) == [100, 100]
    async with pages_of(shop, PASSPHRASE) as pages:
        payer = (await pages.find("Li")).split("/")[2]
        page = await pages.get(at := f"/cashier?payer={payer}")
        bill = page.partition('name="bill" value="')[2].partition('"')[0]
        assert 'value="paid-before"' in page
        await pages.post(at, act="paid-before", patient=payer, bill=bill)
    assert [each.patient_name for each in (await shop.cashier.unpaid()).bills] == ["Wang"]


async def test_paying_before_ends_only_the_named_medicine(shop):
    wang = await give(shop, "Wang", TABLETS, OTHER, "Zinc 20 mg tablet")
    await shop.prices.set("Zinc 20 mg tablet", "0.20")
    with pytest.raises(NotFound, match="unpaid"):
        await shop.cashier.paid_before(wang, items=[OTHER, OTHER])
    await shop.cashier.paid_before(wang, items=OTHER.lower())
    assert await debts(shop) == [300]
    async with pages_of(shop, PASSPHRASE) as pages:
        payer = (await pages.find("Wang")).split("/")[2]
        page = await pages.get(at := f"/cashier?payer={payer}")
        bill, item = (page.rpartition(f'name="{e}" value="')[2] for e in ("bill", "item"))
        assert "Zinc" in item
        fields = {"bill": bill.partition('"')[0], "item": item.partition('"')[0]}
        await pages.post(at, act="paid-before", patient=payer, **fields)
    assert await debts(shop) == [100]


@pytest.mark.parametrize("others", [(), (OTHER,)])
async def test_a_sold_hand_over_that_is_undone_is_given_back(shop, others):
    wang = await give(shop, "Wang", *others)
    given = await shop.medicines.give(wang, TABLETS, "1", times=1, days=10)
    await pay_for(shop, f"{TABLETS}:10")
    await shop.medicines.undo(given.receipt.id)
    assert await debts(shop) == [500 * len(others) - 100]
    await take(shop)
    assert await debts(shop) == []


async def test_paying_before_waives_no_fee_and_sets_no_price(shop):
    zinc = "Zinc 20 mg tablet"
    await shop.prices.set("Consultation fee", "2.00", currency="CNY")
    await shop.cashier.sell(lines=[f"{zinc}:10:3.00"], currency="CNY")
    await shop.visits.record(wang := await give(shop, "Wang", zinc), note="Cough")
    await shop.cashier.paid_before(wang)
    await give(shop, "Li", zinc)
    assert await debts(shop) == [200, 300]


async def test_a_sale_settles_a_restricted_medicine_and_names_nobody(shop):
    secret = "Sertraline 50 mg tablet"
    await shop.medicines.add(secret, ingredients=("sertraline",))
    await shop.prices.set(secret, "0.50", currency="CNY")
    given = await shop.medicines.give(await person(shop, "Wang"), secret, "1", times=1, days=10)
    assert await debts(shop) == [500]
    asked = await asked_about(shop, f"{secret}:10")
    assert (asked.equal, asked.patients) == ((EqualGoods(line=1),), [])
    [told] = (await shop.cashier.sell(lines=[f"{secret}:10"], pays=given.receipt.id)).to_do
    assert ("Wang" in told, await debts(shop)) == (False, [])


@pytest.mark.parametrize("payee", ["clinic", "pharmacy"])
async def test_a_laptop_that_waits_for_admission_does_not_bill_twice(house, opened_at, meet, payee):
    """The pharmacy tells its hand-overs only to the clinic's first laptop."""
    waiting = await opened_at("waiting", "clinic", "shan/mu")
    await meet(house.clinic, house.pharmacy, waiting)
    await waiting.medicines.adopt()
    house.clinic = waiting
    await house.fill(OTHER)
    assert await house.debts() == ([500], [500])
    await take(getattr(house, payee))
    assert await house.debts() == ([], [])
