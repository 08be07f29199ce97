"""Visits that were corrected, repeated, moved and withdrawn equal the final ones entered at once.

One clinic lives through a random history. Its neighbour, with the same patients and stock, saves
only the visits that are left. Claims are made and money is taken on the way. Each clinic
then does what its bills say. Chart, stock, papers, bill, claim, takings and report are compared.
"""

from __future__ import annotations

import random
from contextlib import asynccontextmanager
from datetime import timedelta
from decimal import Decimal

import pytest
from touched_pages import open_touched_pages, sign_past_reports
from toy_scheme import TERMS, Village

from p2pmed.functions.answers import plain
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical import (
    Additive,
    Certainty,
    ClinicVisit,
    Demographics,
    DoseStep,
    LabTest,
    Measurements,
    MedicationOrder,
    PatientName,
    Quantity,
    VisitDiagnosis,
)
from p2pmed.medical.care.prescriptions import open_papers
from p2pmed.medical.care.visits.corrections import visit_correction
from p2pmed.medical.care.visits.orders import stored_orders, unsigned_orders
from p2pmed.medical.care.visits.sheet import own_visits, visit_sheet
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.values import asdict, replace

SALINE, DEXTROSE = "Sodium-chloride 0.9% 500 ml infusion", "Dextrose 5% 500 ml infusion"
TABLETS = ("Amlodipine 5 mg tablet", "Prednisolone 5 mg tablet", "Zinc 20 mg tablet")
VIALS = ("Ceftriaxone 1 g injection", "Ampicillin 500 mg injection")
PRESCRIBED, TAKEN = "Simvastatin 20 mg tablet", "Enalapril 5 mg tablet"
PRICES = TERMS.replace("ceiling,,,100.00,,,family\n", "") + "".join(
    f"item,item{at},{name},1.{at}0,70,{kind}\n"
    for at, (name, kind) in enumerate(
        [*((e, "medicine") for e in (SALINE, *TABLETS[1:], VIALS[0])), ("Malaria test", "test")]
    )
)
STEPS = ("save", "correct", "redate", "repeat", "move", "withdraw", "book", "sign", "settle")
DAYS_AGO = (0, 1, 3, 31)
"""The last is always in a month whose report is signed."""
FIELDS = [each for each in ClinicVisit.__struct_fields__ if each not in ("at", "shown")]


def some(dice, choices, most=2):
    return tuple(dice.sample(choices, dice.randint(0, most)))


def random_orders(dice, day, is_today):
    def tablets(name):
        steps = (DoseStep(dose=Decimal("0.5"), days=dice.randint(1, 3)),) * dice.randint(0, 1)
        return MedicationOrder(
            medicine=name,
            dose=dice.choice((1, 2)),
            times=dice.randint(1, 2),
            days=dice.choice((3, 14, 28)),
            steps=steps,
            amount=dice.choice((None, None, None, 0, 7)),
            lasting=dice.choice((None, True, False)),
            start=dice.choice((None, None, day + timedelta(2))),
            directions=dice.choice(("", "", "before meals")),
        )

    def infusion():
        added = (Additive(medicine=e, dose=1, unit="ampoule") for e in some(dice, VIALS))
        bag, days = dice.choice((SALINE, SALINE, DEXTROSE)), dice.randint(1, 3)
        return MedicationOrder(medicine=bag, dose=500, times=1, days=days, additives=tuple(added))

    orders = [*map(tablets, some(dice, TABLETS)), *(infusion() for _ in range(dice.randint(0, 2)))]
    orders += some(dice, [MedicationOrder(medicine="Paracetamol 500 mg, 10 tablets")], 1)
    if is_today and dice.random() < 0.6:
        days = dice.choice((14, 28))
        orders += [
            MedicationOrder(medicine=PRESCRIBED, dose=1, times=1, days=days, at_pharmacy=True)
        ]
    return tuple(dict.fromkeys(orders))


def random_visit(dice, day, today):
    """Only today's visits prescribe or stop: both act on the chart as it is now."""
    haemoglobin = Quantity(value=dice.randint(9, 14), unit="g/dL")
    malaria = dice.choice(("positive", "negative", ""))
    illnesses = some(dice, ("Hypertension", "Malaria", "Diarrhoea", "Odd rash"))
    return ClinicVisit(
        complaints=(dice.choice(("Cough", "Fever", "dizzy for a week")),),
        measurements=Measurements(
            **dice.choice(({}, {"systolic": dice.randint(110, 150), "diastolic": 80})),
            temperature=dice.choice((None, 36.8, 38.5, "375")),
            oxygen_saturation=dice.choice((None, 98, dice.randint(8_000, 8_899) / 100)),
            weight=dice.choice((None, 60, 61.5)),
        ),
        diagnoses=tuple(VisitDiagnosis(e, certainty=dice.choice([*Certainty])) for e in illnesses),
        tests=some(dice, [LabTest("Malaria test", malaria), LabTest("Haemoglobin", haemoglobin)]),
        procedures=some(dice, ("Wound dressing", "Ear washed"), 1),
        orders=random_orders(dice, day, day == today),
        stopped=some(dice, [TAKEN], int(day == today)),
        takes=some(dice, ("Ginger tea",), 1),
        note=dice.choice(("", "Looks well.", "Looks tired.")),
        next_visit=dice.choice((None, today + timedelta(7), today + timedelta(28))),
        at=day,
    )


class Clinic:
    """One facility with two insured patients."""

    def __init__(self, node):
        self.node, self.patients = node, []
        self.today = DAY_ZERO + timedelta(node.desk.days.this_day())

    async def stock_up(self):
        await self.node.medicines.adopt()
        for name in (SALINE, DEXTROSE, *TABLETS, *VIALS, "Paracetamol 500 mg tablet"):
            await self.node.stock.receive(name, "90000", lot="L1", day=self.today - timedelta(40))
        await sign_past_reports(self.node)

    async def admit(self, number):
        node, self.patients, since = self.node, [], self.today - timedelta(40)
        for born in ("1960-04-02", "1985-07-09"):
            names = (PatientName(text=f"Wang {number}"),)
            who = {"names": names, "birth_date": born, "gender": "male"}
            patient = node.patients.new_pseudonym()
            await node.patients.register(Demographics(patient=patient, **who))
            await node.visits.save(patient, ClinicVisit(takes=(TAKEN,), at=since))
            self.patients.append(patient)
        await node.scheme.enrol("basic", members=tuple(self.patients), date=since)
        await node.scheme.pay(
            self.patients[0], "100.00", f"{node.key.hex()[:4]}{number}", date=since
        )

    async def save(self, who, visit):
        return (await self.node.visits.save(self.patients[who], visit, happened=True)).receipt.id

    async def sign(self):
        for patient in self.patients:
            opened = await self.node.charts._open(patient)
            for each in unsigned_orders.waiting(self.node, patient, opened)[0]:
                await each.order(self.node).issue(patient, "reviewed", (), extended=False)
            await unsigned_orders.keep(self.node, patient)

    async def settle(self, patient, visit, *, claims=True):
        """Do what a visit's bill says; a line without a price costs 0.20 a unit."""
        node = self.node
        bill = await node.cashier.bill_of(patient, visit)
        if bill.claim_differs:
            await node.scheme.withdraw(bill.claim)
        if claims and not bill.is_withdrawn and (bill.claim_differs or not bill.claim):
            await node.scheme.claim(patient, visit=visit)
        bill = await node.cashier.bill_of(patient, visit)
        prices = tuple(f"{e.item}:{e.unpaid_units / 5:.2f}" for e in bill.lines if e.due is None)
        if bill.left or prices:
            await node.cashier.take(patient, visit=visit, prices=prices)

    async def settle_all(self):
        """The claims that ``scheme show`` marks are those whose bills say so."""
        cashier, marked = self.node.cashier, await self.node.scheme.review()
        bills = (await cashier.unpaid()).bills
        assert {*marked.undone, *marked.changed} == {e.claim for e in bills if e.claim_differs}
        for each in bills:
            await self.settle(each.patient, each.visit)
        for patient in self.patients:
            for each in own_visits(self.node, await self.node.charts._open(patient)):
                await self.settle(patient, each.id)
        assert not (await cashier.unpaid()).bills

    async def seen(self):
        """All that is compared, by its name."""
        node, found = self.node, {}
        await self.sign()
        await self.settle_all()
        found["takings"] = sum(each.amount for each in node.cashier.day().takings)
        found["stock"] = {e.code: e.stock for e in node.medicines.find().medicines if e.stock}
        await node.medicines.book()
        for who, patient in enumerate(self.patients):
            found |= {(who, *name): each for name, each in (await self._of(patient)).items()}
        for month in {f"{self.today - timedelta(each):%Y%m}" for each in DAYS_AGO}:
            report = plain(await node.reports.show(month))
            found["report", month] = [report[e] for e in ("rows", "stock", "not_deducted")]
        return found

    async def _of(self, patient):
        node = self.node
        opened, before = await node.charts._open(patient), await node.visits.before(patient)
        chart = plain(await node.charts.show(patient))
        papers = await open_papers(node, patient, lambda _: True)
        found = {
            ("chart",): bare({name: chart[name] for name in ("problems", "medicines", "grams")}),
            ("day",): bare([plain(before.measured), before.danger, before.lasts]),
            ("prescriptions",): [
                (e.medicine, e.amount, e.directions) for p in papers for e in p.lines
            ],
        }
        for visit in own_visits(node, opened):
            sheet, stored = visit_sheet(node, opened, visit.id), await node.visits.read(visit.id)
            found["sheet", sheet.day] = bare(plain(sheet))
            found["orders", sheet.day] = products(stored.visit)
            found["value", sheet.day] = bare(plain(stored.visit))
            bill = await node.cashier.bill_of(patient, visit.id, opened)
            claim = node.scheme.show(bill.claim)
            found["claim", sheet.day] = claim.first_day, bare(plain(claim.lines))
            found["bill", sheet.day] = bare(plain(replace(bill, receipts=(), claim=None)))
        return found


def products(visit):
    return sorted((each.medicine, *(e.medicine for e in each.additives)) for each in visit.orders)


IDS = {"record", "records", "encounter", "patient", "visit", "answered", "names", "kept_at_home"}


def bare(value):
    """Without ids, and without the order in which entries were written."""
    if isinstance(value, dict):
        return {name: bare(each) for name, each in sorted(value.items()) if name not in IDS}
    return sorted(map(bare, value), key=repr) if isinstance(value, list | tuple) else value


async def live(dice, clinic, steps):
    """A random history; returns the visits that are left, by patient and day."""
    node, today, visits, records = clinic.node, clinic.today, {}, {}
    places = [(who, today - timedelta(ago)) for who in (0, 1) for ago in DAYS_AGO]
    for _ in range(steps):
        free = [each for each in places if each not in visits]
        at, new = dice.choice([*visits] or [None]), dice.choice(free or [None])
        weights = (1, 5, 1, 1, 1, 1, 1, 1, 3)
        [step] = dice.choices(STEPS, weights)
        if at is None or (step == "save" and new):
            visits[new] = random_visit(dice, new[1], today)
            records[new] = await clinic.save(new[0], visits[new])
        elif step == "correct":
            other = asdict(random_visit(dice, at[1], today))
            changes = {name: other[name] for name in FIELDS if dice.random() < 0.4}
            stored = (await node.visits.read(records[at])).visit
            if dice.random() < 0.5:  # one order is changed, and the others are as they were read
                changes.pop("orders", None)
                stored, visits[at] = longer(dice, stored, visits[at])
            visits[at] = replace(visits[at], **changes)
            typed = dice.choice((replace(stored, **changes), visits[at]))
            records[at] = (await node.visits.amend(records[at], typed, happened=True)).receipt.id
        elif step == "redate" and new and new[0] == at[0] and today not in (at[1], new[1]):
            stored = replace((await node.visits.read(records[at])).visit, at=new[1])
            records[new] = (await node.visits.amend(records.pop(at), stored)).receipt.id
            visits[new] = replace(visits.pop(at), at=new[1])
        elif step == "repeat" and new:
            stored = (await node.visits.read(records[at])).visit
            visits[new], again = (repeated(e, new[1]) for e in (visits[at], stored))
            records[new] = await clinic.save(new[0], again)
        elif step == "move" and (new := (1 - at[0], at[1])) not in visits:
            moved = await node.visits.move(records.pop(at), clinic.patients[new[0]])
            visits[new] = visits.pop(at)
            opened = await node.charts._open(moved.moved_to)
            days = {visit_sheet(node, opened, e.id).day: e.id for e in own_visits(node, opened)}
            records[new] = days[str(new[1])]
            if moved.rewrite:  # a person writes its cancelled prescriptions again
                records[new] = (await node.visits.amend(records[new], visits[new])).receipt.id
        elif step == "withdraw":
            await node.visits.withdraw(records.pop(at), reason="typing-error")
            del visits[at]
        elif step == "book":
            await node.medicines.book()
        elif step == "sign":
            await clinic.sign()
        elif step == "settle":
            await clinic.settle(clinic.patients[at[0]], records[at], claims=dice.random() < 0.7)
    return visits


def longer(dice, *visits):
    """The same visits, in each of which one medicine is given for a day more."""
    name = dice.choice((*TABLETS, PRESCRIBED))

    def changed(order):
        is_it = order.medicine == name and order.amount is None
        return replace(order, days=order.days + 1) if is_it else order

    return [replace(each, orders=tuple(map(changed, each.orders))) for each in visits]


def repeated(visit, day):
    orders = (replace(each, start=None) for each in visit.orders if not each.at_pharmacy)
    return ClinicVisit(complaints=("Cough",), orders=tuple(orders), at=day)


async def differences(opened, meet, seeds, steps=14):
    """What differs after the first seed that makes a difference."""
    village = await Village.of(opened, meet, PRICES)
    lived, at_once = Clinic(village.clinic), Clinic(village.hospital)
    for each in (lived, at_once):
        await each.stock_up()
    for seed in seeds:
        for each in (lived, at_once):
            await each.admit(seed)
        visits = await live(random.Random(seed), lived, steps)
        for who, day in sorted(visits):
            await at_once.save(who, visits[who, day])
        one, other = await lived.seen(), await at_once.seen()
        other |= {(who, "orders", str(day)): products(each) for (who, day), each in visits.items()}
        if one != other:
            names = (name for name in {*one, *other} if one.get(name) != other.get(name))
            return {(seed, name): (one.get(name), other.get(name)) for name in names}
    await open_touched_pages(lived.node, briefly=0 in seeds)
    return {}


@pytest.mark.parametrize(
    "seeds",
    [
        range(3),
        *(pytest.param(range(at, at + 6), marks=pytest.mark.slow) for at in range(3, 63, 6)),
    ],
    ids=str,
)
async def test_any_history_equals_its_final_visits_entered_at_once(opened, meet, seeds):
    assert await differences(opened, meet, seeds) == {}


@asynccontextmanager
async def returning_nothing(node, records):
    yield []


FAULTS = {
    "stock stays out": ("stock", visit_correction, "returning", returning_nothing),
    "old entries stand": ("sheet", RecordBatch, "withdraw", lambda *_, **__: None),
    "a dose is not compared": (
        "bill",
        visit_correction.VisitCorrection,
        "_key",
        lambda _, e: e.medicine,
    ),
    "additives stand alone": (
        "orders",
        stored_orders,
        "stored_infusions",
        lambda e: zip(range(len(e))),
    ),
}
"""Each with the comparison that must find it."""


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
async def test_a_planted_fault_is_found(opened, meet, monkeypatch, fault):
    where, *planted = FAULTS[fault]
    monkeypatch.setattr(*planted)
    assert where in str([*await differences(opened, meet, range(6))])
