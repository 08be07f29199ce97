"""A clinic's computers keep one shelf, through cuts, restores and clocks that differ.

The model is the real shelf: a list of what happened, in the order in which it did.
"""

import random

import pytest
from cut_laptops import CODE, MINUTE, ZINC, clinic_of
from served_pages import pages_of

from p2pmed.errors import Invalid
from p2pmed.medical import ClinicVisit, Demographics, LabTest, MedicationOrder, PatientName
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.record.access.colleague_notes import DISPENSING_BYTES_MIN
from p2pmed.medical.supply.drugs.pack_notes import GivenPack, copy_pack, drop_pack
from p2pmed.medical.supply.stockbook import MovementEndKind
from p2pmed.testing import PASSPHRASE

GTIN = "09506000134352"


@pytest.fixture
async def clinic(meet, monkeypatch):
    async with clinic_of(meet, monkeypatch) as made:
        yield made


def visit(amount, **more):
    orders = (MedicationOrder(medicine=ZINC, amount=amount),) if amount else ()
    instead = () if amount else (LabTest("Hb", "12"),)
    return ClinicVisit(complaints=("Cough",), orders=orders, tests=instead, **more)


async def give(node, amount, **more):
    patient, names = node.patients.new_pseudonym(), (PatientName(text="Li"),)
    await node.patients.register(Demographics(patient=patient, names=names, birth_date="1970"))
    return (await node.visits.save(patient, visit(amount, **more), because="needed")).receipt.id


class Story:
    """Random work, and beside it the model: ``[kind, amount, id]`` in the true order."""

    def __init__(self, clinic, seed):
        self.clinic, self.dice, self.backups = clinic, random.Random(seed), {}
        self.events = [["came", 5_000, None]]

    def shelf(self):
        total = 0
        for kind, amount, _ in self.events:
            total = {"came": total + amount, "given": total - amount, "counted": amount}[kind]
        return total

    async def give(self, at, node, amount):
        self.events.append(["given", amount, await give(node, amount)])

    async def receive(self, at, node, amount):
        done = await node.stock.receive(ZINC, str(amount), lot="A")
        self.events.append(["came", amount, done.receipt.id])

    async def count(self, at, node, amount):
        done = await node.stock.count(
            ZINC, str(there := self.shelf() - amount % 3), lot="A", sure=True
        )
        self.events.append(["counted", there, done.receipt.id])

    async def correct(self, at, node, amount):
        """Each entry is corrected at most once, by any laptop that has it."""
        if not (known := [each for each in self.events if each[2] and node.find(each[2])]):
            return
        kind, _, entry = event = self.dice.choice(known)
        if kind == "given" and amount % 2:
            await node.visits.amend(entry, visit(amount), because="needed")
            event[1:] = amount, None
            return
        if kind == "given":
            await node.visits.withdraw(entry, reason="typing-error")
        else:
            await node.stock.undo(entry)
        self.events.remove(event)

    async def meet(self, at, node, amount):
        await self.clinic.meet(node, self.clinic.nodes[(at + 1) % 3])

    async def night(self, at, node, amount):
        self.clinic.ahead += 24 * 60 * MINUTE
        await node.medicines.book_earlier_days()

    async def restore(self, at, node, amount):
        """Its colleagues have what it wrote, and it books again before it hears from them."""
        if not self.backups:
            self.backups[at] = await self.clinic.back_up(at)
            return
        await self.clinic.meet()
        at, path = self.backups.popitem()
        await self.clinic.restore(at, path)
        await self.clinic.nodes[at].medicines.book()
        await self.clinic.meet()

    async def run(self, steps):
        acts = [self.give] * 3 + [self.count, self.correct, self.meet] * 2
        for act in self.dice.choices([*acts, self.receive, self.night, self.restore], k=steps):
            self.clinic.ahead += 10 * MINUTE
            at = self.dice.randrange(3)
            await act(at, self.clinic.nodes[at], self.dice.randint(1, 60))


LONG = [pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 30)]


@pytest.mark.parametrize("seed", [0, 1, *LONG])
async def test_every_laptop_ends_with_the_real_shelf(clinic, seed):
    await clinic.begin(3, A=5_000)
    story = Story(clinic, seed)
    for _ in range(3):
        await story.run(10)
        await clinic.meet()
        assert clinic.shelves() == {story.shelf()}
    await clinic.book()
    assert clinic.shelves() == clinic.books() == {story.shelf()}
    assert clinic.books(MovementEndKind.PATIENT) == {
        sum(e[1] for e in story.events if e[0] == "given")
    }
    logs = dict(clinic.nodes[0].desk.logs.frontier())
    await clinic.book()
    assert dict(clinic.nodes[0].desk.logs.frontier()) == logs, "they go on settling"


async def test_a_colleague_takes_the_next_lot_and_no_note_tells_who_got_some(clinic):
    one, two = await clinic.begin(2, OLD=30, NEW=500)
    await give(one, 30)
    await give(one, 0)
    await give(one, 0, note=random.Random(0).randbytes(300).hex())
    await clinic.meet()
    await give(two, 30)
    await clinic.meet()
    assert {e.lot: e.quantity for e in one.stock.show().lying if e.quantity} == {"NEW": 470}
    assert clinic.books() == {530}
    notes = one.desk.logs.of_kinds(one.desk.own_log, 0, 999, ("facility.note",))
    # Every member sees that the second visit's entries are too short for a medicine.
    full, _, empty = (one.desk.body(each).sealed for each in notes)
    assert len(full) == len(empty)
    assert CODE.encode() not in full


async def test_a_restore_regains_later_dispensings_and_deducts_none_twice(clinic):
    await clinic.begin(2, A=100)
    await give(clinic.nodes[0], 10)
    backup = await clinic.back_up(0)
    await clinic.nodes[0].medicines.book()
    await give(clinic.nodes[0], 5)
    await clinic.meet()
    await clinic.restore(0, backup)
    await clinic.nodes[0].medicines.book()
    await clinic.meet()
    assert clinic.shelves() == {85}
    await clinic.book()
    assert clinic.shelves() == clinic.books() == {85}


async def test_only_work_that_was_done_apart_near_a_count_asks_for_another(clinic):
    one, slow = await clinic.begin(2, A=100)

    async def after(*steps):
        for each in steps:
            await each
        await clinic.meet()
        return [
            *{(e.quantity, e.to_count) for node in (one, slow) for e in node.stock.show().lying}
        ]

    assert await after(one.stock.count(ZINC, "90"), clinic.meet(), give(slow, 5)) == [(85, "")]
    assert await after(give(one, 5), clinic.meet(), slow.stock.count(ZINC, "79")) == [(79, "")]
    assert await after(one.stock.count(ZINC, "78"), give(slow, 5)) == [(78, "late")]
    assert await after(one.stock.count(ZINC, "73")) == [(73, "")]


async def test_today_asks_to_count_a_lot_that_two_laptops_emptied_apart(clinic):
    one, two = await clinic.begin(2, OLD=30, NEW=500)
    async with pages_of(two, PASSPHRASE) as site:
        for node in (one, two):
            await give(node, 30)
        assert ZINC not in await site.get("/today")
        await clinic.meet()
        assert ZINC in await site.get("/today")
        await one.stock.count(ZINC, "0", lot="OLD")
        await clinic.meet()
        assert ZINC not in await site.get("/today")


async def test_the_shortest_dispensings_are_as_long_as_any_entry_that_gets_a_note(clinic):
    """Else a note beside short entries would show a medicine."""
    [node] = await clinic.begin(1, A=100)
    await node.medicines.add("Zz", unit="tablet")
    await node.stock.receive("Zz", "9")
    await node.drugs.commission(GTIN, "P", "2099-12-31", ("1",))
    patient = node.find(await give(node, 0)).envelope.subject
    await node.medicines.give(patient, "Zz", "1", times=1, days=1, because="x")
    await node.visits.record(patient, packs=(f"(01){GTIN}(10)P(21)1",), because="x")
    given = [e.id for e in await node.timelines.of(patient) if e.kind == "MedicationDispense"]
    loose, packed = (len(node.body(node.find(each)).sealed.data) for each in given)
    assert min(loose, packed) >= DISPENSING_BYTES_MIN


async def test_a_laptop_that_comes_at_noon_gets_the_mornings_goods_and_no_caution(
    clinic, monkeypatch
):
    [one] = await clinic.begin(1, A=100)
    await one.drugs.commission(GTIN, "P", "2099-12-31", ("1", "2"))
    patient = one.find(await give(one, 10)).envelope.subject
    await one.visits.record(patient, packs=(f"(01){GTIN}(10)P(21)1",), because="x")
    await clinic.open(1)
    await clinic.meet()
    two = clinic.nodes[1]
    monkeypatch.setattr(two.desk, "peers_with", lambda *_: [one.key])
    await one.consent.renew()
    await clinic.meet()
    assert (clinic.shelves(), two.stock.show().behind) == ({90}, False)
    assert [each.serials for each in two.hooks.lots_of_packs()] == [("2",)]
    assert await two.medicines.loose.book() + await two.desk.held_back.release() == 0


async def test_a_drop_that_is_read_before_its_pack_keeps_it_on_the_shelf(clinic):
    [node] = await clinic.begin(1, A=100)
    await node.drugs.commission(GTIN, "P", "2099-12-31", ("1",))
    await clinic.open(1)
    await clinic.meet()
    note = clinic.nodes[1].desk.logs.entry(clinic.nodes[1].desk.own_log, 0)
    assert not drop_pack(node.desk, note, bytes(12))
    for number, waiting in ((bytes(12), 0), (b"1" * 12, 1)):
        copy_pack(node.desk, note, GivenPack(number, GTIN, "1", bytes(16), None), bytes(16))
        assert len(node.desk.held_back.entries()) == waiting


async def test_a_stock_take_that_is_loaded_later_keeps_what_happened_since(clinic):
    [node] = await clinic.begin(1, A=100)
    await give(node, 10)
    when = local_time(node.desk.now_ms() + MINUTE)
    clinic.ahead += 60 * MINUTE
    await give(node, 20)
    clinic.ahead += 24 * 60 * MINUTE
    await node.stock.receive(ZINC, "50", lot="A")
    text = f"name,unit,quantity,lot\n{ZINC},tablet,88,A\n"
    with pytest.raises(Invalid, match="future"):
        await node.stock.stocktake(text, counted="2099-01-01")
    done = await node.tables.load("stock.stocktake", text, given=(f"counted={when}",))
    assert [each["difference"] for each in done.answer["differences"]] == [-2]
    assert clinic.shelves() == clinic.books() == {118}
    await node.stock.count(ZINC, "117")
    await node.stock.stocktake(text.replace("88", "80"), counted=when)
    assert clinic.shelves() == clinic.books() == {117}


async def test_older_rules_get_no_notes_and_their_books_keep_their_amounts(clinic, monkeypatch):
    one, two = await clinic.begin(2, A=100)
    knows, newer = type(one.desk).knows, {("facility.note", 1), ("stock.count", 2)}
    with monkeypatch.context() as older:
        older.setattr(type(one.desk), "knows", lambda e, *k: k not in newer and knows(e, *k))
        await give(one, 20)
        await clinic.meet()
        assert (await two.stock.count(ZINC, "80")).behind
        await two.stock.move(ZINC, "3", "lost", day=two.desk.days.this_day() - 1)
        await clinic.meet()
    await clinic.book()
    assert clinic.shelves() == clinic.books() == {77}
    assert [each.to_count for each in two.stock.show().lying] == ["late"]
