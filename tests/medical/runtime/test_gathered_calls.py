"""Calls that are gathered on one node give the result of some order of them.

The model is the node itself: the same calls, one after the other, for new patients and a new shelf.
"""

import asyncio
import json
from datetime import date, timedelta
from itertools import count, permutations
from random import Random
from types import SimpleNamespace

import pytest

from p2pmed import P2pmedError
from p2pmed.aio.write_locks import without_write_lock
from p2pmed.functions.receipts import Receipt
from p2pmed.medical import ClinicVisit, Demographics, MedicationOrder, PatientName
from p2pmed.medical.care.prescriptions import service as prescription_service
from p2pmed.medical.pages.today import Saved
from p2pmed.medical.record.access import visitor_records
from p2pmed.medical.runtime.views import service as views_service
from p2pmed.medical.runtime.views.log_follower import Follower
from p2pmed.node.sessions import SignedIn
from p2pmed.request import changed_request
from p2pmed.testing import until

NUMBERS = count(100)


async def registered(node, days_old=15_000):
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(text="Wang"),),
        birth_date=str(date.today() - timedelta(days_old)),
        gender="male",
    )
    return (await node.patients.register(who))[0]


def visit(medicine, days=10):
    order = MedicationOrder(medicine=medicine, dose=1, times=1, days=days)
    return ClinicVisit(complaints=("Cough",), orders=(order,))


class Scene:
    """Three patients, a visit, a prescription, and two lots of a medicine that only they use."""

    async def set_up(self, node):
        self.node, self.item = node, f"Loratadine 1.{next(NUMBERS)}1 mg tablet"
        self.patients = [await registered(node, age) for age in (15_000, 16_000, 300)]
        self.one, self.other, self.child = self.patients
        await node.medicines.add(self.item, unit="tablet")
        for lot, many, expiry in (("A", "10", "2045-01"), ("B", "500", "2046-01")):
            await node.stock.receive(self.item, many, lot=lot, expiry=expiry)
        self.visit = (await node.visits.save(self.one, visit("Zinc 20 mg tablet"))).receipt.id
        issued = await node.prescriptions.issue(
            self.other, "Iron 60 mg tablet", "1", times=1, days=5
        )
        self.prescription = issued.receipt.id.hex()
        return self

    async def outcome(self, name):
        try:
            answer = await CALLS[name](self.node, self)
        except P2pmedError as error:
            return error.code
        receipt = getattr(answer, "receipt", None)
        return receipt and receipt.verdict.code, len(getattr(answer, "held", ()))

    async def facts(self):
        node = self.node
        charts = [await node.charts.show(each) for each in self.patients]
        return (
            [
                sorted(e.text.replace(self.item, "") for e in each.medicines.lines)
                for each in charts
            ],
            [len(await node.patients.timeline(each)) for each in self.patients],
            self.shelf(),
        )

    def shelf(self):
        return {each.lot: each.quantity for each in self.node.stock.show(item=self.item).lying}


def giving(medicine, dose="1", times=1):
    return lambda node, s: node.medicines.give(s.one, medicine, dose, times=times, days=5)


CALLS = {
    "warfarin": giving("Warfarin 5 mg tablet"),
    "ibuprofen": giving("Ibuprofen 200 mg tablet"),
    "paracetamol": giving("Paracetamol 500 mg tablet", "2", 4),
    "aspirin": lambda node, s: node.visits.save(s.one, visit("Aspirin 100 mg tablet")),
    "prescribe": lambda node, s: node.prescriptions.issue(
        s.one, "Ibuprofen 400 mg tablet", "1", times=2, days=3
    ),
    "fill": lambda node, s: node.prescriptions.give(s.prescription, short=True),
    "cancel": lambda node, s: node.prescriptions.cancel(s.prescription, "typing-error"),
    "visit": lambda node, s: node.visits.save(s.one, visit(s.item)),
    "another": lambda node, s: node.visits.save(s.other, visit(s.item)),
    "give": lambda node, s: node.medicines.give(s.other, s.item, "1", times=1, days=10),
    "count": lambda node, s: node.stock.count(s.item, "400", lot="B", sure=True),
    "waste": lambda node, s: node.stock.move(s.item, "10", "waste", lot="A", reason="broken"),
    "book": lambda node, s: node.medicines.book(),
    "amend": lambda node, s: node.visits.amend(s.visit, visit(s.item)),
    "withdraw": lambda node, s: node.visits.withdraw(s.visit, reason="typing-error"),
    "move": lambda node, s: node.visits.move(s.visit, s.other),
    "measles": lambda node, s: node.vaccines.give(s.child, "mr", lot="M1"),
    "arrive": lambda node, s: node.visits.arrive(s.child),
}
CLASHES = (
    *(
        "warfarin ibuprofen",
        "warfarin aspirin",
        "warfarin prescribe",
        "visit another",
        "visit give",
    ),
    *("amend withdraw", "amend another", "fill cancel"),
    *(f"{e} {e}" for e in ("paracetamol", "measles", "count", "fill", "withdraw", "arrive")),
)


@pytest.fixture
async def node(opened_at):
    node = await opened_at("Mu")
    await node.found_mesh()  # so that filling a prescription waits for finality
    await node.medicines.adopt()
    return node


async def is_as_in_turn(node, names):
    scene = await Scene().set_up(node)
    gathered = await asyncio.gather(*map(scene.outcome, names)), await scene.facts()
    for order in permutations(range(len(names))):
        scene = await Scene().set_up(node)
        outcomes = {at: await scene.outcome(names[at]) for at in order}
        if gathered == ([outcomes[at] for at in sorted(order)], await scene.facts()):
            return True
    return False


@pytest.mark.lengthy
async def test_calls_that_clash_give_the_result_of_some_order(node):
    assert [each for each in CLASHES if not await is_as_in_turn(node, each.split())] == []


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", range(4))
async def test_so_do_any_three_calls(node, seed):
    dice = Random(seed)
    drawn = [dice.choices([*CALLS], k=3) for _ in range(15)]
    assert [each for each in drawn if not await is_as_in_turn(node, each)] == []


@pytest.mark.lengthy
async def test_each_call_succeeds_alone(node):
    outcomes = {name: await (await Scene().set_up(node)).outcome(name) for name in CALLS}
    assert {name: e for name, e in outcomes.items() if e not in (("applied", 0), (None, 0))} == {}


async def test_all_calls_at_once_end_also_if_some_are_cancelled(node):
    dice = Random(0)
    for _ in range(3):
        scene = await Scene().set_up(node)
        tasks = [asyncio.create_task(scene.outcome(e)) for e in dice.sample([*CALLS], len(CALLS))]
        for task in dice.sample(tasks, 6):
            await node.desk.give_way()
            task.cancel()
        await asyncio.wait(tasks)
        assert not any(each.exception() for each in tasks if not each.cancelled())


async def test_visits_of_different_patients_do_not_wait_for_each_others_flush(node, monkeypatch):
    scene, disk, may_flush = await Scene().set_up(node), node.desk.disk, asyncio.Event()
    commit = disk._commit_staged

    async def slow_commit():
        await may_flush.wait()
        return await commit()

    monkeypatch.setattr(type(disk), "commits_at_once", False)
    monkeypatch.setattr(disk, "_commit_staged", slow_commit)
    visits = asyncio.gather(scene.outcome("visit"), scene.outcome("another"))
    try:
        await until(lambda: scene.shelf()["B"] == 490, "both are staged")
        assert not visits.done()
    finally:
        may_flush.set()
        await visits


async def test_a_call_that_waits_for_finality_holds_nobody_up(node, monkeypatch):
    """Its lot is emptied meanwhile, so it takes the next one."""
    scene = await Scene().set_up(node)
    issued = await node.prescriptions.issue(scene.other, scene.item, "1", times=1, days=10)
    final, is_waiting, may_end = Receipt.decided, asyncio.Event(), asyncio.Event()

    async def late(receipt):
        is_waiting.set()
        await may_end.wait()
        return await final(receipt)

    monkeypatch.setattr(Receipt, "decided", late)
    monkeypatch.setattr(prescription_service, "WAIT_S", 600)
    filling = asyncio.create_task(node.prescriptions.give(issued.receipt.id.hex()))
    await is_waiting.wait()
    await scene.outcome("waste")
    may_end.set()
    await filling
    assert scene.shelf()["B"] == 490


async def test_one_patients_calls_stay_apart_while_each_reading_waits_for_the_county(
    node, monkeypatch
):
    async def refresh(*_):
        async with without_write_lock():
            await node.desk.give_way()

    monkeypatch.setattr(visitor_records, "refresh", refresh)
    for names in ("warfarin prescribe", "amend amend", "amend withdraw", "visit another"):
        assert await is_as_in_turn(node, names.split()), names


async def test_a_table_of_goods_asks_the_county_about_nobody(node, monkeypatch):
    await registered(node)
    monkeypatch.setattr(type(node.desk), "has_peers", True)
    monkeypatch.setattr(type(node.desk.asking), "has_county", True)
    monkeypatch.setattr(visitor_records, "refresh", lambda *_: pytest.fail("it asked"))
    note = "item,quantity,unit,lot,expiry\nZinc 20 mg tablet,40,tablets,Z1,2099-01-31\n"
    await node.tables.load("stock.delivery", note, patient=b"")
    assert len(node.tables.loads().loads) == 1


async def test_a_call_waits_for_the_county_before_its_patients_turn(node, monkeypatch):
    """The county never answers. The first call still waits when the second has given up."""
    scene, asking, waits = await Scene().set_up(node), type(node.desk.asking), []

    async def ask(_, thing, force=False):
        if thing.topic == "patient":
            waits.append(gives_up := asyncio.Event())
            async with without_write_lock():
                await gives_up.wait()

    monkeypatch.setattr(type(node.desk), "has_peers", True)
    monkeypatch.setattr(asking, "has_county", True)
    monkeypatch.setattr(asking, "ask", ask)
    monkeypatch.setattr(asking, "is_awaited", lambda *_: bool(waits))
    monkeypatch.setattr(
        visitor_records,
        "_from_elsewhere",
        lambda e, who: [visitor_records.patient_thing(e.desk, who)],
    )
    first, second = (asyncio.create_task(scene.outcome(e)) for e in ("warfarin", "ibuprofen"))
    await until(lambda: len(waits) == 2, "both have asked")
    waits[1].set()
    await until(second.done, "the second call")
    waits[0].set()
    assert second.result() == ("applied", 0) != await first


async def test_a_question_in_her_turn_is_asked_once_and_holds_nobody_up(node, monkeypatch):
    """As when a card opens keys only during the call."""
    scene, waits = await Scene().set_up(node), []

    async def fetch(*_):
        waits.append(answer := asyncio.Event())
        async with without_write_lock():
            await answer.wait()

    monkeypatch.setattr(type(node.desk.asking), "has_county", True)
    monkeypatch.setattr(visitor_records, "_fetch_with_names", fetch)
    monkeypatch.setattr(
        visitor_records,
        "_from_elsewhere",
        lambda e, who: [visitor_records.patient_thing(e.desk, who)],
    )
    first, second = (asyncio.create_task(scene.outcome(e)) for e in ("warfarin", "ibuprofen"))
    await until(lambda: len(waits) == 2, "both have asked")
    for answer, call in ((waits[1], second), (waits[0], first)):
        answer.set()
        await until(call.done, "the call")
    assert second.result() == ("applied", 0) != first.result()


async def test_a_long_load_holds_nobody_up_and_a_short_one_takes_a_turn(node):
    def load(lines):
        rows = (f"Zinc 20 mg tablet,tablet,5,LOT{lines}-{at}\n" for at in range(lines))
        table = "name,unit,quantity,lot\n" + "".join(rows)
        return asyncio.create_task(node.tables.load("stock.delivery", table))

    short, long = load(1), load(130)
    async with node.desk.turns.turn():
        await long
        assert not short.done()
    await short


async def test_a_call_that_is_given_a_files_path_takes_no_turn(node, tmp_path):
    (scan := tmp_path / "scan.txt").write_text("A letter")
    attaching = asyncio.create_task(node.attachments.attach_file(await registered(node), scan))
    async with node.desk.turns.turn(), asyncio.timeout(30):
        assert (await attaching).receipt.verdict.applied


@pytest.fixture
def followed(monkeypatch):
    """The entries that the views have looked at."""
    entries, take = [], Follower._take
    monkeypatch.setattr(Follower, "_take", lambda *both: (entries.append(both[1]), take(*both)))
    monkeypatch.setattr(views_service, "BUSY_ENTRIES", 8)
    return entries


async def test_an_import_leaves_no_work_to_the_next_visit(node, followed, tmp_path, monkeypatch):
    monkeypatch.setattr(views_service, "LOOK_S", 3_600)
    patient = await registered(node)
    await node.visits.save(patient, ClinicVisit(complaints=("Cough",)))
    people = (
        {"resourceType": "Patient", "id": f"p{n}", "name": [{"family": name}]}
        for n, name in enumerate(("Adu", "Banda", "Cruz", "Diop", "Eze", "Fofana"))
    )
    (tmp_path / "all.ndjson").write_text("\n".join(map(json.dumps, people)))
    assert (await node.imports.fhir(tmp_path / "all.ndjson")).patients == 6
    followed.clear()
    await node.visits.save(patient, ClinicVisit(complaints=("Fever",)))
    assert len(followed) <= views_service.BUSY_ENTRIES


async def test_the_views_follow_a_burst_of_entries_once_it_has_ended(node, followed, monkeypatch):
    monkeypatch.setattr(views_service, "LOOK_S", 0.01)
    await node.visits.save(await registered(node), ClinicVisit(complaints=("Cough",)))
    receipts = [await node.stock.item(f"item-{n}", f"Item {n}") for n in range(12)]
    keeping = asyncio.create_task(node.views.keep())  # as a running node does
    try:
        await until(lambda: receipts[-1].receipt.id in {each.id for each in followed}, "followed")
    finally:
        keeping.cancel()


async def test_a_request_hears_only_of_its_own_readings(node):
    scene = await Scene().set_up(node)

    async def heard(patient):
        with node.desk.watching((found := set()).add):
            await node.desk.give_way()
            await node.patients.timeline(patient)
            await node.desk.give_way()
        return found

    assert await asyncio.gather(*map(heard, scene.patients)) == [{e} for e in scene.patients]


async def test_only_whoever_saved_a_visit_is_told_of_it(node):
    saved, doctor, nurse = Saved(SimpleNamespace(node=node)), *(SignedIn(None, None) for _ in "12")
    with changed_request(served=doctor):
        saved.keep(b"Wang", SimpleNamespace(receipt=SimpleNamespace(id=b"visit")))
    for who, told in ((nurse, b""), (doctor, b"Wang"), (doctor, b"")):
        with changed_request(served=who):
            assert saved.news() == told
