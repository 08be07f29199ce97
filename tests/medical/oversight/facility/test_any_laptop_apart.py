"""Any laptop will do, also with gathered calls, cuts, restores and clocks that differ by minutes.

Three admitted laptops work through shuffled episodes, and meet only now and then. A plain model
keeps what really happened. After the last sync each laptop must show the model's shelf, bills and
lists to call, and its *Today* exactly the model's clashes, new results and doubled entries.
"""

import asyncio
import random
from collections import Counter
from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from cut_laptops import MINUTE, clinic_of
from one_clinic import Laptops

from p2pmed.errors import NotFound
from p2pmed.medical import AllergyIntolerance, ClinicVisit, MedicationOrder
from p2pmed.medical.supply.stockbook import shelf_notes
from p2pmed.medical.supply.stockbook.doubts import lots_in_doubt
from tests.medical.oversight.facility.test_any_laptop import answers, differences

COUNTED, IN_LOTS, PACKED = "Zinc 20 mg tablet", "Loratadine 10 mg tablet", "Folic acid 5 mg tablet"
WARFARIN, IBUPROFEN = "Warfarin 5 mg tablet", "Ibuprofen 200 mg tablet"
TWICE = "Paracetamol 500 mg tablet"
GTIN, LOTS, PACKS = "09506000134352", 6, 8


@pytest.fixture
async def clinic(meet, monkeypatch):
    async with clinic_of(meet, monkeypatch) as made:
        yield made


class Model:
    """What really happened, in its true order."""

    def __init__(self):
        self.loose, self.lots = 900, {f"L{at}": 10 for at in range(LOTS)}
        self.doubled = 900
        self.packs = [f"A{at:04}" for at in range(1, PACKS + 1)]
        self.bills, self.calls, self.clashes = {}, {}, Counter()
        self.waiting, self.results, self.twice = [], Counter(), Counter()
        self.copies = {}
        """By patient, the visit that only repeats another laptop's entry."""

    def take_oldest_lot(self, patient):
        lot = self.calls[patient] = min(self.lots)
        del self.lots[lot]


class Story:
    """Each episode gets two laptops, and whether they are cut off from each other in it."""

    def __init__(self, clinic, seed):
        self.clinic, self.dice, self.model = clinic, random.Random(seed), Model()
        self.names, self.faults = {}, []

    async def begin(self):
        for at in range(3):
            await self.clinic.open(at)
        first, *others = self.clinic.nodes.values()
        for each in others:
            await Laptops("", None, self.clinic.meet, None, None, None).admit(first, each)
        await first.medicines.adopt()
        await first.stock.receive(COUNTED, "900", lot="A", expiry="2090-01")
        await first.stock.receive(TWICE, "900", lot="B", expiry="2090-01")
        for year, lot in enumerate(self.model.lots, 2090):
            await first.stock.receive(IN_LOTS, "10", lot=lot, expiry=f"{year}-01")
        await first.drugs.commission(GTIN, "P", "2099-12-31", count=PACKS, prefix="A")
        await Laptops("", None, self.clinic.meet, None, None, None).sync(first, *others)

    async def register(self, node, name=""):
        name = name or "".join(self.dice.choices("bdfgklmnprstaeiou", k=9)).title()
        born = f"{1950 + sum(name.encode()) % 40}-03-{1 + ord(name[0]) % 28:02}"
        made = await node.registration.receive(
            family=name, birth_date=born, gender="male", another_person=True
        )
        self.names[made.patient] = name
        return made.patient

    async def known_to(self, one, other):
        patient = await self.register(one)
        await self.clinic.meet(one, other)
        return patient

    async def later(self, one, other, is_cut):
        """Ten minutes pass, which is more than any two clocks differ."""
        if not is_cut:
            await self.clinic.meet(one, other)
        self.clinic.ahead += 10 * MINUTE

    async def give(self, node, patient, medicine, days=10, pack=""):
        """Returns the visit, or nothing if the check held the medicine."""
        order = MedicationOrder(medicine=medicine, dose=1, times=1, days=days, pack=pack)
        saved = await node.visits.save(patient, ClinicVisit(complaints=("Pain",), orders=(order,)))
        given = [] if saved.held_orders else [1 if pack else days]
        self.model.bills[patient, saved.receipt.id] = given
        self.model.loose -= days if medicine == COUNTED else 0
        return given and saved.receipt.id

    async def give_pack(self, node, patient):
        self.model.calls[patient], serial = "P", self.model.packs.pop(0)
        return await self.give(node, patient, PACKED, pack=f"(01){GTIN}(10)P(21){serial}")

    async def change_lots(self, one, other, is_cut):
        """Cut off, neither can know the lot: ``test_one_shelf.py`` has what *Today* then says."""
        for node in (one, other) if not is_cut else (one,):
            await self.clinic.meet()
            self.model.take_oldest_lot(patient := await self.register(node))
            await self.give(node, patient, IN_LOTS)

    async def count(self, one, other, is_cut):
        await self.give(one, await self.register(one), COUNTED, self.dice.randint(2, 14))
        await self.later(one, other, is_cut)
        self.model.loose -= self.dice.randrange(3)
        await other.stock.count(COUNTED, str(self.model.loose), sure=True)
        await self.compare_counted()

    async def compare_counted(self):
        """At once, since the next count would hide a fault."""
        await self.clinic.meet()
        for node in self.clinic.nodes.values():
            [lot] = node.stock.show(item=COUNTED).lying
            self.faults += differences(self.model.loose, lot.quantity, "loose")

    async def press_left(self, desk, doctor, is_cut):
        await desk.visits.arrive(patient := await self.register(desk), pulse="70")
        await self.later(desk, doctor, is_cut=False)
        await self.give(doctor, patient, COUNTED)
        await self.later(desk, doctor, is_cut)
        if patient in [each.patient for each in (await desk.visits.today()).waiting]:
            await desk.visits.leave(patient)

    async def clash(self, one, other, is_cut):
        patient = await self.known_to(one, other)
        allergy = AllergyIntolerance(patient=patient, substance="Ibuprofen")
        ways = [lambda e: e.patients.add(allergy), lambda e: self.give(e, patient, WARFARIN)]
        against = self.dice.choice(ways)
        first, second = self.dice.sample([against, lambda e: self.give(e, patient, IBUPROFEN)], 2)
        await first(one)
        if not is_cut:
            await self.clinic.meet(one, other)
        await second(other)
        self.model.clashes[self.names[patient]] += is_cut
        self.model.twice[self.names[patient]] += is_cut and against is ways[1]  # two fees

    async def result_at_the_door(self, desk, doctor, is_cut):
        """Cut off, the doctor's laptop lacks the whole check-in. It is on her bill all the same."""
        patient = await self.known_to(desk, doctor)
        await desk.visits.arrive(patient, tests=["Malaria test: positive"])
        await self.later(desk, doctor, is_cut)
        visit = await self.give(doctor, patient, COUNTED)
        self.model.bills[patient, visit].insert(0, 1)
        self.model.results[self.names[patient]] += 1

    async def enter_twice(self, doctor, dispensary, is_cut):
        """Cut off, the pharmacist enters her sheet again. Else he really gives more."""
        patient = await self.known_to(doctor, dispensary)
        await self.give(doctor, patient, TWICE)
        await self.later(doctor, dispensary, is_cut)
        copy = await self.give(dispensary, patient, TWICE)
        self.model.doubled -= 20 if copy else 10
        self.model.twice[self.names[patient]] += is_cut
        if is_cut:
            self.model.copies[patient] = copy

    async def register_twice(self, one, other, is_cut):
        """Connected, the second desk sees the first, and says that this is another man."""
        name = self.names[await self.register(one)]
        if not is_cut:
            await self.clinic.meet(one, other)
        await self.register(other, name)
        self.model.clashes[name] += is_cut

    async def withdraw_pack(self, one, other, is_cut):
        """Cut off, its giver books the pack meanwhile. Else the next patient gets it."""
        await self.clinic.meet()
        serial, patient = self.model.packs[0], await self.register(one)
        visit = await self.give_pack(one, patient)
        await self.later(one, other, is_cut=False)
        if is_cut or self.dice.randrange(2):
            await one.medicines.book()
        await self.later(one, other, is_cut)
        await other.visits.withdraw(visit, reason="typing-error")
        del self.model.calls[patient], self.model.bills[patient, visit]
        self.model.packs.insert(PACKS if is_cut else 0, serial)
        await self.give_pack(other, await self.register(other))

    async def gather(self, node, *_):
        await self.clinic.meet()
        patient, *two = [await self.register(node) for _ in range(3)]
        self.model.loose -= 5
        done = await asyncio.gather(
            *(self.give(node, patient, each) for each in (WARFARIN, IBUPROFEN)),
            *(self.give(node, each, IN_LOTS) for each in two),
            *(node.stock.count(COUNTED, str(self.model.loose), sure=True) for _ in range(2)),
        )
        if all(done[:2]):
            self.faults.append("gathered: both medicines passed")
        for _, each in sorted(zip((node.find(e).seq for e in done[2:4]), two, strict=True)):
            self.model.take_oldest_lot(each)

    async def restore(self, node, other, _):
        """What it wrote after its backup has reached one colleague."""
        at = [*self.clinic.nodes.values()].index(node)
        backup = await self.clinic.back_up(at)
        node = self.clinic.nodes[at]
        await self.give(node, await self.register(node), COUNTED)
        await self.give_pack(node, await self.register(node))
        await self.clinic.meet(node, other)
        await self.clinic.restore(at, backup)
        await self.clinic.meet(self.clinic.nodes[at], other)
        await self.compare_counted()

    async def night(self, node, *_):
        self.clinic.ahead += 24 * 60 * MINUTE
        await node.medicines.book_earlier_days()

    async def run(self, names):
        await self.begin()
        episodes = [(e, cut) for e in names for cut in ((True,) if e in ONCE else (True, False))]
        for name, is_cut in self.dice.sample(episodes, len(episodes)):
            self.clinic.ahead += 10 * MINUTE
            await getattr(self, name)(*self.dice.sample([*self.clinic.nodes.values()], 2), is_cut)
        await self.clinic.meet()
        for lot in sorted({*self.model.calls.values()} - {"P"}):
            await self.clinic.nodes[0].medicines.recall(IN_LOTS, lot, "contamination")
        await self.clinic.meet()
        await self.compare()
        await self.answer_clashes()
        await self.answer_twice()
        await self.clinic.book()
        await self.compare()
        return sorted({*self.faults})

    async def answer_clashes(self):
        node = self.dice.choice(self.clinic.nodes)
        for each in (await node.visits.today()).clashes:
            await node.visits.seen(each.record)
        self.model.clashes = Counter()

    async def answer_twice(self):
        """Two laptops answer, and do not know of each other's answer."""
        model = self.model
        for node in self.dice.sample([*self.clinic.nodes.values()], 2):
            for each in (await node.visits.today()).twice:
                is_copy = each.patient in model.copies
                await (node.visits.once if is_copy else node.visits.twice)(each.record)
        model.doubled += 10 * len(model.copies)  # and both visits have the one bill
        model.twice = Counter()

    async def compare(self):
        self.model.packs.sort()
        self.model.clashes, self.model.twice = +self.model.clashes, +self.model.twice
        for node in self.clinic.nodes.values():
            for name, found in (await self.shown_by(node)).items():
                wrong = differences(getattr(self.model, name), found)
                self.faults += (f"{name}: {each}" for each in wrong)
        if len({str(lots_in_doubt(each.desk)) for each in self.clinic.nodes.values()}) > 1:
            self.faults.append("doubts: the laptops ask for different counts")

    async def shown_by(self, node):
        day = await node.visits.today()
        lots = {each.lot: each.quantity for each in node.stock.show().lying if each.quantity}
        packs = sorted(serial for lot in node.hooks.lots_of_packs() for serial in lot.serials)
        calls = {
            each.patient: lot
            for lot in sorted({*self.model.calls.values()})
            for each in (await node.drugs.patients(GTIN if lot == "P" else IN_LOTS, lot)).patients
        }
        return {
            "loose": lots.pop("A"),
            "doubled": lots.pop("B"),
            "lots": lots,
            "packs": packs,
            "calls": calls,
            "bills": {each: await billed(node, *each) for each in self.model.bills},
            "clashes": Counter(self.names[each.patient] for each in (*day.clashes, *day.apart)),
            "results": Counter(self.names[each.patient] for each in day.results),
            "twice": Counter(self.names[each.patient] for each in day.twice),
            "waiting": [*day.waiting, *day.open],
        }


async def billed(node, patient, visit):
    """The amounts of a bill's tests and medicines."""
    try:
        lines = (await node.cashier.bill_of(patient, visit)).lines
    except NotFound:
        return None
    return sorted(each.quantity for each in lines if each.kind != "fee")


ONCE = ("gather", "restore", "night")
EPISODES = (
    *ONCE,
    *("change_lots", "count", "press_left", "clash", "register_twice", "withdraw_pack"),
    *("result_at_the_door", "enter_twice"),
)


@pytest.mark.lengthy
@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(e, marks=pytest.mark.slow) for e in range(2, 20))]
)
async def test_every_laptop_ends_with_the_models_answers(clinic, seed):
    found = await Story(clinic, seed).run(EPISODES)
    assert not found, "\n".join(found)


@pytest.mark.lengthy
@pytest.mark.timeout(300)
async def test_they_then_agree_in_every_reading(clinic, ask):
    """Without a restore: for its first minutes, only a restored laptop says what it may lack."""
    story = Story(clinic, 1)
    assert not await story.run(each for each in EPISODES if each != "restore")
    week = SimpleNamespace(hospital=clinic.nodes[0], patients=[*story.names][::6])
    first, *others = [await answers(ask, each, week) for each in clinic.nodes.values()]
    found = sorted({line for each in others for line in differences(first, each)})
    assert not found, "\n".join(found)


def copy_unless(is_lost, copy=shelf_notes._copy):
    return lambda desk, entry, note: is_lost(desk, entry) or copy(desk, entry, note)


PLANTED = {
    "two shelves": (
        "supply.stockbook.shelf_notes._copy",
        copy_unless(lambda desk, entry: entry.author != desk.key),
        "change_lots",
        {"lots", "calls"},
    ),
    "a count is a difference": (
        "supply.stockbook.counts._excess",
        lambda *_: {},
        "count",
        {"loose"},
    ),
    "left undoes a visit": (
        "patient.timelines.service.with_finished_visits",
        lambda items: items,
        "press_left",
        {"bills"},
    ),
    "nothing is checked": (
        "care.visits.corrections.clashes.unseen_pairs",
        lambda *_: [],
        "clash register_twice",
        {"clashes"},
    ),
    "a check-in stays apart": (
        "patient.chart.origins.Origins.check_ins",
        {},
        "result_at_the_door",
        {"bills"},
    ),
    "no result is new": (
        "care.inbox.unshown.unshown",
        lambda *_: [],
        "result_at_the_door",
        {"results"},
    ),
    "nothing is doubled": (
        "care.visits.corrections.clashes.doubled_rows",
        lambda *_: [],
        "enter_twice",
        {"twice"},
    ),
    "no turns": (
        "runtime.desk.turn_of",
        lambda *_, **__: nullcontext(),
        "gather",
        {"gathered or lots"},  # the order of the tasks decides which
    ),
    "a restore forgets": (
        "supply.stockbook.shelf_notes._copy",
        copy_unless(lambda desk, entry: entry.author == desk.key),
        "restore",
        {"loose", "packs"},
    ),
}
"""Faults of earlier releases: where each is planted, the
episodes that meet it, and what must then be wrong."""


@pytest.mark.lengthy
@pytest.mark.parametrize("fault", PLANTED)
async def test_the_judge_finds_a_planted_fault(clinic, monkeypatch, fault):
    where, planted, episodes, wrong = PLANTED[fault]
    monkeypatch.setattr(f"p2pmed.medical.{where}", planted)
    found = await Story(clinic, 0).run(episodes.split())
    names = {each.partition(":")[0] for each in found}
    assert all(names & {*each.split(" or ")} for each in wrong), names
