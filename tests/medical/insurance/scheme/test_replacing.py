"""A claim after a correction, a later version of its product, or a donation."""

import re

import pytest
from homes import PASSPHRASE
from served_pages import pages_of
from toy_scheme import TERMS, Village

from p2pmed.errors import Conflict
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.supply.stockbook import (
    MovementArguments,
    MovementEnd,
    MovementEndKind,
    find_goods,
    record,
)
from p2pmed.values import replace

GIVES = {"gives": ("Amlodipine 5 mg, 30 tablets",), "happened": True}


@pytest.mark.parametrize("is_settled", [False, True])
async def test_one_button_replaces_a_claim(opened, meet, is_settled):
    village = await Village.of(opened, meet, TERMS.replace("0.50,100", "0.50,80"))
    clinic, insurer, [patient] = village.clinic, village.insurer, await village.family()
    await village.seen(clinic, patient, **GIVES)
    old = (await clinic.scheme.claim(patient, items=("xray",))).receipt.id
    assert (await clinic.cashier.take(patient)).issued.total == 600
    if is_settled:
        await village.meet()
        await insurer.scheme.settle()
        await village.meet()
    stored = await clinic.visits.read((await clinic.cashier.bill_of(patient)).visit)
    orders = tuple(replace(each, amount=10) for each in stored.visit.orders)
    await clinic.visits.amend(stored.record, replace(stored.visit, orders=orders), happened=True)
    async with pages_of(clinic, PASSPHRASE) as pages:
        path, label = re.search(
            r'(/insurance/claim/\w+)">(.*?)</a>', await pages.get("/insurance")
        ).groups()
        assert (await clinic.cashier.bill_of(patient)).patient_name in label
        assert "open><summary>Replace the claim" in await pages.get(path)
        await pages.post(path, act="claim")
    bill = await clinic.cashier.bill_of(patient)
    new = clinic.scheme.show(bill.claim)
    assert {e.item: e.units for e in new.lines} == {"consult": 1, "amlo5": 10, "xray": 1}
    assert (new.insurer_pays, new.status, bill.claim_differs) == (2600, "certain", False)
    assert (await clinic.cashier.take(patient)).issued.total == -200
    assert (clinic.cashier.open_bills(), (await clinic.scheme.review()).changed) == ([], ())
    with pytest.raises(Conflict):
        await clinic.scheme.claim(patient, replaces=old)
    await village.meet()
    if is_settled:
        with pytest.raises(Conflict, match="must be carried out first"):
            await insurer.scheme.cut(new.claim, 2, 0, "Too many")
    await insurer.scheme.settle(claims=(new.claim,))
    await village.meet()
    assert [clinic.scheme.show(each).insurer_pays for each in (old, new.claim)] == [0, 2600]
    assert clinic.scheme.show(new.claim).checked


async def test_a_lower_version_leaves_earlier_care_unless_it_is_dated_back(opened, meet):
    village = await Village.of(opened, meet)
    clinic, people = village.clinic, await village.family(3)
    for each in people[:2]:
        await village.seen(clinic, each, 1, **GIVES)
    await village.publish(
        lower := TERMS.replace("0.50", "0.20").replace("15.00", "14.00") + "version,,,2\n"
    )
    await village.seen(clinic, people[2], **GIVES)

    async def costs(patient):
        billed = (await clinic.cashier.bill_of(patient)).lines[0].due
        return billed, (await clinic.scheme.claim(patient)).quote.lines[1].insurer

    assert [await costs(each) for each in people[::2]] == [(1500, 1500), (600, 600)]
    await village.publish(f"{lower[:-2]}3\nvalid_from,,,{day_text(village.today - 5)}\n")
    assert await costs(people[1]) == (600, 600)


@pytest.mark.parametrize(("donated", "claimed"), [(10, [1, 20]), (30, [1])])
async def test_donated_units_are_not_claimed(opened, meet, donated, claimed):
    name = "Amlodipine 5 mg tablet"
    village = await Village.of(opened, meet, TERMS.replace("Amlodipine 5 mg", name))
    clinic, [patient] = village.clinic, await village.family()
    await clinic.medicines.adopt()
    await clinic.stock.receive(name, "50", lot="B1", expiry="2091-01")
    ends = {
        "source": MovementEnd("shan/mu", MovementEndKind.OUTSIDE),
        "target": MovementEnd("shan/mu", MovementEndKind.STORE),
    }
    goods = find_goods(clinic.desk, name, "G1", "2090-01")
    await record(
        clinic.desk, MovementArguments(goods=goods, quantity=donated, gift=bytes(range(32)), **ends)
    )
    await village.seen(clinic, patient, gives=(f"{name}, 30 tablets",), happened=True)
    assert (await clinic.cashier.bill_of(patient)).lines[0].due == 50 * (30 - donated)
    quote = (await clinic.scheme.claim(patient, sure=False)).quote
    assert ([each.units for each in quote.lines], quote.unclaimed) == (claimed, ())
    assert (await clinic.cashier.take(patient)).issued.total == 300


@pytest.mark.parametrize("price", ["0.90", "0.20"])
async def test_a_date_that_was_left_in_the_sheet_dates_no_price_back(opened, meet, price):
    village = await Village.of(opened, meet, terms := f"{TERMS}valid_from,,,2020-01-01\n")
    clinic, [patient] = village.clinic, await village.family()
    await village.seen(clinic, patient, 1, **GIVES)
    await village.publish(terms.replace("0.50", price) + "version,,,2\n")
    assert (await clinic.cashier.bill_of(patient)).lines[0].due == 1500
    assert (await clinic.scheme.claim(patient)).quote.lines[1].insurer == 1500
