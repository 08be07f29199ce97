"""Two villages load the same goods apart, in any spelling and pack, and agree with a plain model.

The model knows each medicine as a number of units by lot, and its price as a fraction.
"""

from collections import Counter
from fractions import Fraction
from random import Random

import pytest

from p2pmed.errors import ConfigError

GOODS = {
    # The list's name: one dose, the price of a pack and its size, and spellings with a pack of {0}.
    "Metformin 500 mg tablet": (
        "1",
        (350, 100),
        ("盐酸二甲双胍片,0.5g*{0}片,瓶", "METFORMINE ARROW,500 mg comprimé B/{0},boîte"),
    ),
    "Gentamicin 40 mg/ml injection": (
        "80 mg",
        (600, 10),
        (
            "硫酸庆大霉素注射液,2ml:80mg*{0}支,盒",
            "Gentamicin sulfate inj,80 mg/2 ml x {0} amps,box",
        ),
    ),
    "Indapamide 2.5 mg tablet": (
        "1",
        (500, 30),
        ("Indapamide 2.5 mg tablet,{0} tablets,box", "吲达帕胺片(寿比山),2.5mg*{0}片,盒"),
    ),
}
METFORMIN, GENTAMICIN, INDAPAMIDE = GOODS
BOXED = "Garamax inj 80 mg"
"""Gentamicin, as a direct call of an earlier version has named it: a brand, counted in boxes."""


async def load(node, kind, text):
    """As a pharmacist who says yes to whatever is asked."""
    chosen = []
    for _ in range(5):
        shown = await node.tables.preview(kind, text, choose=tuple(chosen))
        chosen += (f"{e.key}=yes" for e in shown.choices if not e.answer and "yes" in e.options)
        if shown.ready:
            break
    await node.tables.load(kind, text, choose=tuple(chosen))


class Village:
    """A node, and what the model says of it. Each lot's number is its medicine's first letter."""

    def __init__(self, node, dice):
        self.node, self.dice, self.units, self.given = node, dice, Counter(), []

    async def stock(self, kind):
        lines = ["name,规格,unit,quantity,lot"]
        for name, (_, _, spellings) in GOODS.items():
            size, packs = self.dice.choice((7, 10, 28, 100)), self.dice.randint(5, 9)
            lines.append(f"{self.dice.choice(spellings).format(size)},{packs},{name[0]}1")
            self.units[f"{name[0]}1"] += size * packs
        await load(self.node, kind, "\n".join(lines))
        self.box = size

    async def give(self, name, lot):
        node, times, days = self.node, self.dice.randint(1, 2), self.dice.randint(3, 7)
        patient = (await node.patients.receive(family=f"P{len(self.given)}", age="40")).patient
        visit = await node.visits.record(patient, note="Cough")
        [code] = {each.code for each in node.stock.show().lying if each.lot == lot}
        how = {"times": times, "days": days, "lot": lot, "encounter": visit.encounter}
        await node.medicines.give(patient, code, GOODS[name][0], happened=True, **how)
        self.units[lot] -= times * days
        self.given.append((patient, name, lot, times * days))

    async def faults(self, recalled):
        node = self.node
        lying = {each.lot: each for each in node.stock.show().lying}
        if {lot: each.quantity for lot, each in lying.items()} != self.units:
            yield "stock"
        bills = {each.patient: each for each in (await node.cashier.unpaid()).bills}
        for patient, name, _, units in self.given:
            [due] = [each.due for each in bills[patient].lines if each.kind == "medicine"]
            if due != int(Fraction(*GOODS[name][1]) * units + Fraction(1, 2)):
                yield f"bill of {name}"
        if {lot for lot, each in lying.items() if each.set_aside} != recalled.keys() & lying.keys():
            yield "recalled lots"
        for lot, name in recalled.items():
            listed = {each.patient for each in (await node.drugs.patients(name, lot)).patients}
            if listed != {patient for patient, _, got, _ in self.given if got == lot}:
                yield "whom to call"


@pytest.mark.parametrize("seed", [1, 2])
async def test_stock_bills_sums_and_calls_equal_the_models(opened_at, meet, seed):
    dice, county, faults = Random(seed), await opened_at("c", "county", "shan"), set()
    villages = [Village(await opened_at(e, "clinic", f"shan/{e}"), dice) for e in ("mu", "tam")]
    for node in (county, *(each.node for each in villages)):
        await node.medicines.country("cn")
        await node.medicines.adopt()

    async def compare(recalled):
        for each in villages:
            await each.node.medicines.book()
        for each in (*dice.sample(villages, 2), *dice.sample(villages, 2)):
            await meet(county, each.node)
        for each in villages:
            faults.update([fault async for fault in each.faults(recalled)])
        sums, expected = Counter(), Counter()
        for each in county.stock.show("shan").lying:
            sums[each.code] += each.quantity * (each.lot != "G9" or bool(recalled))
        for lot, units in sum((each.units for each in villages), Counter()).items():
            expected[lot[0]] += units * (lot != "G9" or bool(recalled))
        faults.update(
            ["the county's sum"] * (sorted((+sums).values()) != sorted(expected.values()))
        )

    prices = (
        f"{dice.choice(e[2]).format(e[1][1])},{e[1][0] / 100:.2f},CNY" for e in GOODS.values()
    )
    await load(county, "price.publish", "\n".join(("name,规格,单位,amount,currency", *prices)))
    for each in villages:
        await each.stock("stock.opening")
        for name in GOODS:
            await each.give(name, f"{name[0]}1")
    mu, tam = villages
    await mu.node.stock.opening(f"name,unit,quantity,lot\n{BOXED},box,5,G9\n")
    mu.units["G9"] = 5
    await compare({})
    for each in villages:  # in its own boxes, whatever the other one buys
        try:
            await each.node.stock.receive(INDAPAMIDE, "2 boxes", lot="I1")
            each.units["I1"] += 2 * each.box
        except ConfigError:
            faults.add("its own pack")
    await tam.stock("stock.delivery")
    await mu.node.stock.join(BOXED, GENTAMICIN, pack=10)
    mu.units["G9"] = 50
    await mu.give(GENTAMICIN, "G9")
    recalled = {"M1": METFORMIN, "G9": GENTAMICIN}
    for lot, name in recalled.items():
        await county.medicines.recall(name, lot, "contamination")
    await compare(recalled)
    assert not faults, sorted(faults)
