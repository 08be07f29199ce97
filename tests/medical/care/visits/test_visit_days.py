"""Some days of a lone clinic agree with a plain model of its charts, shelf and bills.

A random history has several events a day, corrections of earlier days, counts and payments, by
Python and by the pages' forms. It crosses midnight, the hourly round and a restart.
"""

from __future__ import annotations

import random
import re
import time
from collections import Counter
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from string import ascii_lowercase

import pytest
from homes import PASSPHRASE
from served_pages import pages_of

from p2pmed import open_node
from p2pmed.medical import ClinicVisit, MedicationOrder
from p2pmed.medical.care.visits import CONSULTATION_FEE_TEXT, pages
from p2pmed.medical.care.visits.corrections import visit_correction
from p2pmed.medical.care.visits.orders.medicine_fields import ROW
from p2pmed.medical.care.visits.sheet import own_visits
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.supply.medicines import patient_facts
from p2pmed.medical.supply.stockbook import current_shelf
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.values import replace
from tests.medical.care.visits.test_sheet import Desk, words

INJECTION, PAIN = "Ampicillin 500 mg injection", "Paracetamol 500 mg tablet"
TONIC = "Zifi 250 mg tablet"
PAIN_TABLETS_A_DAY, PAIN_DAYS = 8, 2
UNIT_PRICE, FEE_PRICE = 100, 500
STEPS = {
    "visit": 2,
    "give": 6,
    "correct": 4,
    "withdraw": 1,
    "pay": 2,
    "count": 2,
    "midnight": 2,
    "round": 1,
    "restart": 0.4,
}


@dataclass(frozen=True)
class Order:
    """``units`` ampoules at once, tablets of the tonic on so many days, or of the other a day."""

    medicine: str
    units: int

    @property
    def amount(self):
        return self.units * (PAIN_DAYS if self.medicine == PAIN else 1)

    @property
    def fields(self):
        return {
            INJECTION: {"dose": self.units, "unit": "ampoule", "frequency": "once", "route": "im"},
            PAIN: {"dose": 2, "times": self.units // 2, "days": PAIN_DAYS},
            TONIC: {"dose": 1, "times": 1, "days": self.units},
        }[self.medicine] | {"medicine": self.medicine}


@dataclass(eq=False)
class Event:
    """A visit, or a later treatment that ``follows`` one."""

    who: int
    day: int
    orders: list[Order]
    follows: Event | None = None
    record: bytes = b""
    stands: bool = True
    paid: int = 0
    step: int = 0
    handed: list[tuple[Order, int]] = field(default_factory=list)
    """Each order, with the step in which it left the shelf."""

    @property
    def bill(self):
        return self.follows if self.follows and self.follows.stands else self


@dataclass
class Model:
    """What a clerk with a pencil would have."""

    shelf: Counter = field(default_factory=Counter)
    events: list[Event] = field(default_factory=list)
    day: int = 0
    step: int = 0
    counted: Counter = field(default_factory=Counter)
    """The step of each medicine's last count."""

    def of(self, who):
        return [each for each in self.events if each.who == who and each.stands]

    def change(self, event, orders):
        """A count has all that left the shelf before it, however that is corrected later."""
        event.step = event.step or self.step
        new, kept, gone = [*orders], [], []
        for order, step in event.handed:
            (kept if order in new else gone).append((order, step))
            if order in new:
                new.remove(order)
        steps = {order.medicine: step for order, step in gone}
        usual = self.step if event.day == self.day else event.step
        added = [(each, steps.get(each.medicine, usual)) for each in new]
        self.shelf.update(amounts(e for e, step in gone if step > self.counted[e.medicine]))
        self.shelf.subtract(amounts(e for e, step in added if step > self.counted[e.medicine]))
        event.handed = kept + added
        event.orders = orders

    def is_held(self, who, order):
        today = [o for e in self.of(who) if e.day == self.day for o in e.orders] + [order]
        return sum(each.units for each in today if each.medicine == order.medicine == PAIN) > (
            PAIN_TABLETS_A_DAY
        )

    def chart(self, who):
        return sorted((e.day, o.medicine, o.amount) for e in self.of(who) for o in e.orders)

    def lines(self, bill):
        found = amounts(o for e in self.of(bill.who) if e.bill is bill for o in e.orders)
        return found + Counter({CONSULTATION_FEE_TEXT: bill.stands and not bill.follows})

    def balance(self, bill):
        prices = (
            n * (FEE_PRICE if e == CONSULTATION_FEE_TEXT else UNIT_PRICE)
            for e, n in self.lines(bill).items()
        )
        return sum(prices) - bill.paid


def amounts(orders):
    return sum((Counter({each.medicine: each.amount}) for each in orders), Counter())


def as_rows(orders):
    return {name: [str(each.fields.get(name, "")) for each in orders] for name in ROW}


def as_values(orders):
    return tuple(MedicationOrder(**each.fields) for each in orders)


class Days:
    """The clinic, its clock, and the model that each step updates."""

    def __init__(self, home, patch):
        self.home, self.stack, self.model = home, AsyncExitStack(), Model()
        real_ns, morning = time.time_ns, datetime.now().replace(hour=7) + timedelta(1)
        self.ahead_s = int(morning.timestamp() - time.time())
        patch.setattr(time, "time_ns", lambda: real_ns() + self.ahead_s * 10**9)
        patch.setattr(time, "time", lambda: time.time_ns() / 1e9)
        self.patients, self.desks = [], []

    async def restart(self, _=None):
        await self.stack.aclose()
        opening = open_node(self.home, passphrase=PASSPHRASE, network=False)
        self.node = await self.stack.enter_async_context(opening)
        self.pages = await self.stack.enter_async_context(pages_of(self.node))
        await self.sign_in()

    async def sign_in(self):
        await self.pages.post("/signin", person="keeper", words=PASSPHRASE, to="/find")
        self.desks = [Desk(self.pages, e, await self.pages.find(n)) for e, n in self.patients]

    async def stock_up(self):
        await self.restart()
        node, self.first_day = self.node, clinic_today(self.node)
        await node.medicines.adopt()
        await node.medicines.add(TONIC)
        for name in (INJECTION, PAIN, TONIC):
            await node.stock.receive(name, "9000", lot="A")
            self.model.shelf[name] = 9000
        lines = [f"{each}:1:1.00" for each in self.model.shelf]
        await node.cashier.sell(
            lines=(*lines, f"{CONSULTATION_FEE_TEXT}:1:5.00"), currency="KES", already_left=True
        )

    async def admit(self, dice):
        """Two new patients; the bills of the earlier ones are settled."""
        for bill in self.model.events:
            await self._settle(bill)
        self.patients, self.model.events = [], []
        for family in ("".join(dice.choices(ascii_lowercase, k=9)).title() for _ in range(2)):
            found = await self.node.patients.receive(family=family, gender="male", age="40")
            self.patients.append((found.patient, family))
        await self.sign_in()

    def _order(self, dice, who):
        model = self.model
        earlier = (o for e in model.of(who) if e.day < model.day for o in e.orders)
        kinds = [(INJECTION, (1, 1, 2)), (TONIC, (5, 10))]
        kinds += [(PAIN, (4, 6, 6, 8))] * (2 * all(each.medicine != PAIN for each in earlier))
        medicine, units = dice.choice(kinds)
        return Order(medicine, dice.choice(units))

    async def _save(self, dice, who, *, is_later):
        model, desk, order = self.model, self.desks[who], self._order(dice, who)
        last = [each.bill for each in model.of(who) if each.day == model.day][-1:]
        follows = last[0] if last and is_later else None
        is_held = model.is_held(who, order)
        is_typed = is_later or dice.random() < 0.5
        if is_typed:
            form = await desk.open("/give" if is_later else "/visit")
            rows = as_rows([order])
            form |= {name: [*rows[name], *form[name]] for name in ROW if name in form}
            form["allergies"] = ["none"] * (not is_held)
            await desk.save(form, 400 if is_held else 200)
        else:
            saved = await self.node.visits.save(
                desk.patient, ClinicVisit(orders=as_values([order]))
            )
            assert bool(saved.held_because) == is_held, "held"
        if not (is_held and is_typed):  # a form that would save nothing comes back
            record = own_visits(self.node, await self.node.charts._open(desk.patient))[-1].id
            model.events.append(event := Event(who, model.day, [], follows, record))
            model.change(event, [] if is_held else [order])
        await self.node.visits._unfinished.drop(desk.patient)

    async def visit(self, dice):
        await self._save(dice, dice.randrange(2), is_later=False)

    async def give(self, dice):
        await self._save(dice, int(dice.random() < 0.2), is_later=True)

    def _event(self, dice):
        return dice.choice([each for each in self.model.events if each.stands] or [None])

    async def correct(self, dice):
        """The first order becomes the same injection twice, or a course of the tonic."""
        if not (event := self._event(dice)):
            return
        desk, visits = self.desks[event.who], self.node.visits
        orders = dice.choice(([Order(INJECTION, 1)] * 2, [Order(TONIC, dice.randint(2, 9))]))
        orders += event.orders[1:2]
        if dice.random() < 0.5:
            stored = (await visits.read(event.record)).visit
            await visits.amend(event.record, replace(stored, orders=as_values(orders)))
        else:
            links = re.findall(r'href="([^"]*/e/\w+)"', await self.pages.get(desk.at))
            for link in links:
                at = f"{desk.at}/visit/saved?of={link.rpartition('/')[2]}"
                desk.page = await self.pages.get(at)  # a withdrawn visit has no form
                if f'name="corrects" value="{event.record.hex()}"' in desk.page:
                    await desk.save(desk.fields() | as_rows(orders))
                    break
            else:
                return  # it is no longer on the first page of the history
        event.record = (await visits.read(event.record)).record
        self.model.change(event, orders)

    async def withdraw(self, dice):
        if event := self._event(dice):
            await self.node.visits.withdraw(event.record, reason="typing-error")
            self.model.change(event, [])
            event.stands = False

    async def pay(self, dice):
        await self._settle(dice.choice(self.model.events or [None]))

    async def _settle(self, bill):
        if bill and (due := self.model.balance(bill)):
            await self.node.cashier.take(self.patients[bill.who][0], visit=bill.record)
            bill.paid += due

    async def count(self, dice):
        name = dice.choice([*self.model.shelf])
        code, there = self.node.medicines.code_of(name), self.model.shelf[name] - dice.randint(0, 3)
        if dice.random() < 0.3:
            await self.node.stock.count(name, str(there), sure=True)
        else:
            desk, line = self.desks[0], f"count {code} A"
            page = await self.pages.get("/stock/count")
            [shown] = re.findall(f'name="shown {line}" value="(\\d+)"', page)
            form = {"act": "count-all", f"shown {line}": shown, line: str(there)}
            form[f"why {line}"] = "count"
            await desk.send("/stock/count", [*form.items()])
            assert "while you counted" not in words(desk.page)
        self.model.shelf[name], self.model.counted[name] = there, self.model.step

    async def midnight(self, _):
        self.ahead_s += 86_400 - (datetime.fromtimestamp(time.time()).hour - 7) * 3_600
        self.model.day += 1
        await self.sign_in()

    async def round(self, _):
        await self.node.medicines.book_earlier_days()

    async def compare(self):
        node, model = self.node, self.model
        shelf = {each.item: each.quantity for each in node.stock.show().lying}
        assert shelf == model.shelf, "shelf"
        for who, (patient, _) in enumerate(self.patients):
            records = (await node.charts._open(patient)).records
            given = (e for _, e in records if e["resourceType"] == "MedicationDispense")
            assert sorted(map(self._line, given)) == model.chart(who), "chart"

    def _line(self, given):
        day = (datetime.fromisoformat(given["whenHandedOver"]).date() - self.first_day).days
        return day, given["medicationCodeableConcept"]["text"], int(given["quantity"]["value"])

    async def compare_bills(self):
        model, cashier = self.model, self.node.cashier
        for bill in (each for each in model.events if each.stands and each.bill is each):
            found, lines = await cashier.bill_of(self.patients[bill.who][0], bill.record), Counter()
            for each in (each for each in found.lines if not each.is_removed):
                lines[each.name] += each.quantity
            assert (lines, found.left) == (model.lines(bill), model.balance(bill)), "bill"
        listed = {each.visit: each.left for each in (await cashier.unpaid()).bills}
        assert listed == {e.record: due for e in model.events if (due := model.balance(e))}, "list"

    async def live(self, seed, steps):
        dice = random.Random(seed)
        await self.admit(dice)
        for step in dice.choices([*STEPS], [*STEPS.values()], k=steps):
            self.ahead_s += 300
            self.model.step += 1
            print(seed, step)
            await getattr(self, step)(dice)
            await self.compare()
        await self.compare_bills()


@pytest.fixture
async def days(tmp_path, monkeypatch):
    found = Days(tmp_path / "home", monkeypatch)
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    place = {"name": "Mu", "roles": ["clinic"], "place": "shan/mu"}
    init_home(found.home, **place, passphrase=PASSPHRASE, cheap=True)
    self_enrol(tmp_path / "authority", PASSPHRASE, found.home, PASSPHRASE)
    async with found.stack:
        await found.stock_up()
        yield found


@pytest.mark.lengthy
@pytest.mark.parametrize(
    "seed", [0, 1, *(pytest.param(each, marks=pytest.mark.slow) for each in range(2, 40))]
)
async def test_a_history_agrees_with_the_model(days, seed):
    await days.live(seed, 24)


FAULTS = {
    "a return is not counted": ("shelf", current_shelf.Return, "encoded", lambda _: bytes(4)),
    "a correction keeps the old order": (
        "shelf",
        visit_correction.VisitCorrection,
        "_key",
        lambda *_: 0,
    ),
    "orders of a day are not added": ("held|400", patient_facts, "_ordered_today", lambda _: ()),
    "a later treatment has a fee": ("bill", pages, "visit_of_day", lambda *_: b""),
}
"""Each with the comparison that must find it."""


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
async def test_a_planted_fault_is_found(days, monkeypatch, fault):
    where, *planted = FAULTS[fault]
    monkeypatch.setattr(*planted)
    with pytest.raises(AssertionError, match=where):  # noqa: PT012
        for seed in range(8):
            await days.live(seed, 24)
