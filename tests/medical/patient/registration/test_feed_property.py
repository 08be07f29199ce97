"""A table that is kept by a feed equals the timelines, whatever happens and wherever it resumes.

Three laptops and a county write, correct, cancel, grant, link, erase and admit, with cuts.
"""

import asyncio
from collections import Counter
from contextlib import aclosing, suppress
from random import Random

import pytest
import skipping_time
from county_world import COUNTY, Site, World

from p2pmed import PersonKeys, medical
from p2pmed.errors import REQUEST_ERRORS
from p2pmed.medical import ClinicVisit, Demographics, Measurements, Observation, PatientName
from p2pmed.medical.patient.chart.chart_builder import WITHDRAWN_MARKS
from p2pmed.medical.patient.chart.service import Charts
from p2pmed.medical.patient.registration.feed.current_records import CurrentRecords
from p2pmed.medical.record.erasure_rules import ShredReason, is_erased
from p2pmed.medical.record.links import linked_pseudonyms, links_of
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.testing import PASSPHRASE, local_network

KINDS = (Demographics, Observation, medical.MedicationRequest, medical.ServiceRequest)
KINDS += (medical.Condition, medical.MedicationStatement)
HOUR_MS = 3_600_000
CURSOR_BYTES = 1_200


def row_of(item):
    if item.kind == "ServiceRequest":
        return item.typed.status == "completed"
    return item.resource, item.marks


class Table:
    """An application that keeps its rows by ``changes``."""

    def __init__(self, device):
        self.device, self.cursor, self.feed, self.node = device, None, None, None
        self.rows, self.persons, self.events = {}, {}, {}

    async def read(self, dice, most):
        """The reader is killed at random, also while it waits, and before it has stored."""
        for _ in range(most):
            if self.node is not self.device.node or dice.random() < 0.2:
                self.node = self.device.node
                self.feed = self.node.patients.changes(*KINDS, cursor=self.cursor, chart=True)
            locking = asyncio.create_task(self.lock(dice)) if dice.random() < 0.05 else None
            try:
                change = await asyncio.wait_for(anext(self.feed), dice.choice([1e-6, 1, 1]))
            except TimeoutError:
                continue
            finally:
                if locking:
                    await locking
            if dice.random() < 0.1:
                self.node = None
            elif self.store(change):
                return

    async def lock(self, dice):
        """The lid is closed at some step of the reading."""
        for _ in range(dice.randrange(8)):
            await asyncio.sleep(0)
        self.device.node.sessions.lock("the machine was asleep")
        assert await self.device.node.sessions._unlock_default(PASSPHRASE)

    async def judge_chart(self, patient):
        """The table's chart is the node's, and what it calls current is what that lists."""
        if not any(e.kind == "Patient" for e in getattr(self.events.get(patient), "records", ())):
            return
        event, chart = self.events[patient], await self.device.node.charts.show(patient)
        for name in ("birth_date", "grams", "problems", "medicines", "must_not_have"):
            kept, true = getattr(event.chart, name), getattr(chart, name)
            assert getattr(kept, "lines", kept) == getattr(true, "lines", true), name
        lines = (*chart.problems.lines, *chart.medicines.lines)
        listed = {record for each in lines for record in each.records}
        for each in (e for e in event.records if e.kind.startswith(("Condition", "Medication"))):
            assert (each.standing.state == "current") == (each.id in listed)

    def store(self, change):
        assert len(change.cursor) < CURSOR_BYTES
        self.cursor = change.cursor
        if isinstance(change, medical.StartOver):
            self.rows.clear()
            self.events.clear()
        elif isinstance(change, medical.PatientChanged):
            self.rows[change.patient] = {each.id: row_of(each) for each in change.records}
            self.persons[change.patient] = change.person
            self.events[change.patient] = change
        return isinstance(change, medical.CaughtUp)

    def judge(self, patient, expected):
        assert self.rows.get(patient, {}) == expected, self.device.name
        assert not expected or self.persons[patient] == linked_pseudonyms(
            self.device.node.state(), patient
        )


class Loop:
    """An application that takes each measurement from ``follow``."""

    def __init__(self, device):
        self.device, self.cursor, self.seen, self.replaced = device, None, Counter(), set()

    async def read(self, dice, most):
        with suppress(TimeoutError):
            for _ in range(most):
                feed = self.device.node.patients.follow(Observation, cursor=self.cursor)
                async with aclosing(feed):
                    for _ in range(dice.randint(1, 3)):
                        self.store(await asyncio.wait_for(anext(feed), 0.3))

    def store(self, seen):
        item, self.cursor = seen.item, seen.cursor
        assert len(seen.cursor) < CURSOR_BYTES
        if not item.retracted:
            assert not (item.superseded and item.id in self.replaced), "after its correction"
            self.seen[item.id] += 1
            self.replaced.add(item.supersedes)

    def judge(self, items, *, may_repeat):
        for item in items:
            if item.kind == "Observation" and self.device.node.desk.is_in_logs(item.id):
                count = self.seen[item.id]
                assert count == 1 or (count and may_repeat), self.device.name


class Story:
    """Each step is a method that takes the laptop at which it happens, and a patient."""

    def __init__(self, world, dice):
        self.world, self.dice = world, dice
        self.devices = [*world.laptops, world.county]
        self.patients, self.interrupted, self.done = [], set(), set()
        self.visits, self.sheets, self.referrals, self.grants = [], [], [], []
        readers = self.devices[1:]
        self.tables, self.loops = [*map(Table, readers)], [*map(Loop, readers)]

    def weighed(self):
        certainty = self.dice.choice(["suspected", "ruled-out"])
        return ClinicVisit(
            measurements=Measurements(weight=self.dice.randint(600, 640) / 10),
            diagnoses=(medical.VisitDiagnosis("Anaemia", certainty=certainty),),
            takes=(f"Warfarin {self.dice.choice([3, 5])} mg",),
        )

    def any_of(self, some):
        return some.pop(self.dice.randrange(len(some)))

    async def register(self, node, _):
        name = PatientName(text=f"Wang {len(self.patients)}")
        who = Demographics(
            patient=node.patients.new_pseudonym(), names=(name,), birth_date="1975-03-04"
        )
        self.patients.append((await node.patients.register(who))[0])

    async def visit(self, node, patient):
        self.visits.append((await node.visits.save(patient, self.weighed())).receipt.id)

    async def visit_elsewhere(self, _, patient):
        await self.visit(self.dice.choice(self.devices[2:]).node, patient)

    async def amend(self, node, _):
        if self.visits:
            await node.visits.amend(self.any_of(self.visits), self.weighed())

    async def retract(self, node, patient):
        for item in await node.patients.timeline(patient):
            if item.kind == "Observation" and self.dice.random() < 0.4:
                await node.patients.retract(item.id, reason="typing-error")

    async def put_right(self, node, patient):
        await node.patients.put_right(patient, birth_date=f"19{self.dice.randint(50, 70)}-03-04")

    async def prescribe(self, node, patient):
        issued = await node.prescriptions.issue(patient, "Zinc 20 mg tablet", "1", times=1, days=3)
        self.sheets.append((node.key, issued.number))

    async def cancel(self, node, _):
        if self.sheets:
            key, number = self.any_of(self.sheets)
            node = next(each.node for each in self.devices if each.node.key == key)
            await node.prescriptions.cancel(number, "wrong-medicine")

    async def refer(self, node, patient):
        sent = await node.referrals.send(
            patient, self.devices[2].place, reason="Anaemia", patient_agrees=True
        )
        self.referrals.append((patient, sent.receipt.id))

    async def close(self, node, _):
        if self.referrals:
            patient, referral = self.any_of(self.referrals)
            self.interrupted.add(patient)
            await node.referrals.close(referral)

    async def grant(self, node, patient):
        reader = self.dice.choice(self.devices[2:]).node.box_key
        until = self.dice.choice([0, 0, node.desk.now_ms() + HOUR_MS])
        self.interrupted |= {patient} if until else set()
        receipt = await node.consent.grant(patient, reader, until_ms=until)
        self.grants.append((patient, receipt.id))

    async def revoke(self, node, _):
        if self.grants:
            patient, grant = self.any_of(self.grants)
            self.interrupted.add(patient)
            await node.consent.revoke(patient, grant)

    async def link(self, node, patient):
        if links := [each for each in links_of(node.state(), patient) if each.in_force]:
            await node.linking.unlink(links[0].id, reason="mistake")
        else:
            others = [each for each in self.patients if each != patient]
            await node.linking.link(patient, self.dice.choice(others), reason="same")

    async def erase(self, node, patient):
        items = await node.patients.timeline(patient)
        some = [e.id for e in items if e.kind == "Observation"][: self.dice.randrange(2)]
        await node.erasure.shred(patient, some, reason=ShredReason.UNLAWFUL, staff=self.staff)

    async def cut(self, *_):
        device = self.dice.choice(self.devices)
        await self.world.plug(device, is_online=not device.is_online)

    async def restart(self, *_):
        if (device := self.dice.choice(self.devices)).is_online:
            await self.world.stop(device)
            await self.world.start(device)

    async def begin(self):
        """A backlog in which two laptops correct each other, and that a grant opens later."""
        east, west = (each.node for each in self.devices[:2])
        await self.world.qualify(self.devices[1])
        self.staff = [PersonKeys.generate(east.desk.entropy) for _ in range(2)]
        for each in self.staff:
            who = {"person": each.person.hex(), "role": "doctor", "scopes": ["erase"]}
            await self.world.county.ask("qual.issue", **who)
        await self.world.rest()
        for one, other in ((east, west), (west, east), (east, west)):
            await self.register(one, None)
            for step in (self.visit, self.prescribe):
                await step(one, self.patients[-1])
            await self.world.rest(1)
            await self.amend(other, None)
        await self.refer(east, self.patients[1])
        # So the county has a cursor behind records that are closed to it.
        await east.consent.grant(self.patients[2], self.world.county.node.box_key)
        await self.visit(west, self.patients[2])
        await self.judge()
        await east.consent.grant(self.patients[0], self.world.county.node.box_key)

    async def play_briefly(self):
        await self.begin()
        for step in (self.cancel, self.close, self.link, self.erase):
            await step(self.devices[0].node, self.patients[2])
        await self.judge()

    async def play(self, rounds=2):
        often = [self.visit, self.amend, self.grant] * 3
        steps = [
            *(self.register, self.visit_elsewhere, self.retract, self.put_right, self.prescribe),
            *(self.cancel, self.refer, self.close, self.revoke, self.link, self.erase),
            *(self.cut, self.restart, *often),
        ]
        await self.begin()
        for _ in range(rounds):
            for step in self.dice.sample(steps, len(steps)):
                await self.take(step)
                reader = self.dice.choice([*self.tables, *self.loops])
                await reader.read(self.dice, self.dice.randrange(6))
            for device in self.devices:
                await self.world.plug(device, is_online=True)
            await self.judge()
            await self.world.wait(2)  # grants run out
        await self.judge()
        await self.admit()
        await self.judge()
        assert {self.erase, self.cancel, self.link, self.grant} <= self.done, (
            "a step was always refused"
        )

    async def admit(self):
        """A new laptop reads for a while, and is then admitted."""
        host = self.devices[0]
        await self.world.start(new := self.world.enrol(host.site))
        await self.world.rest(5)
        await self.register(new.node, None)
        await self.visit(new.node, self.patients[-1])
        for readers, reader in ((self.tables, Table(new)), (self.loops, Loop(new))):
            await reader.read(self.dice, 20)
            readers.append(reader)
        await host.node.facility.admit(new.node.key)
        await self.world.until(lambda: new.node.opener.grants(self.patients[1]), "its keys")

    async def take(self, step):
        node = self.dice.choice(self.devices[:2]).node
        try:
            await step(node, self.dice.choice(self.patients or [b""]))
            self.done.add(step)
            print(step.__name__)
        except REQUEST_ERRORS as error:
            print(step.__name__, error)  # a laptop that is cut off may not know the patient
        await asyncio.sleep(self.dice.choice([0, 0.3]))

    async def judge(self):
        await self.world.rest(8)
        for table, loop in zip(self.tables, self.loops, strict=True):
            node = table.device.node
            truth = {each: await standing(node, each) for each in self.patients}
            await loop.read(self.dice, 200)
            await table.read(self.dice, 3)
            table.node = None  # a running feed says only once that it has caught up
            await table.read(self.dice, 200)
            for patient, items in truth.items():
                loop.judge(items, may_repeat=patient in self.interrupted)
                table.judge(patient, await rows_of(table.device, patient, items))
                await table.judge_chart(patient)


async def standing(node, patient):
    items = await node.patients.timeline(patient) if node.patients.is_known(patient) else ()
    return [
        each
        for each in items
        if isinstance(each.typed, KINDS) and WITHDRAWN_MARKS.isdisjoint(each.marks)
    ]


async def rows_of(device, patient, items):
    node, rows = device.node, {each.id: row_of(each) for each in items}
    for item in (each for each in items if each.kind == "Patient"):
        rows[item.id] = await node.people.known(patient), item.marks
    for name, row in REFERRAL_TABLE.scan(node.state(), patient):
        if device.place in (row.place, row.to) and not is_erased(node.state(), patient):
            rows[name] = bool(row.closed)
    return rows


def check(seed, story, monkeypatch):
    async def play(move_wall):
        async with local_network() as network:
            world = World(dice := Random(seed), network, monkeypatch, move_wall)
            world.office = Site(COUNTY, 1)
            world.villages = [
                Site(f"{COUNTY}/{name}", count, own_part=seed % 2 == 1)
                for name, count in (("mu", 2), ("tam", 1))
            ]
            try:
                await world.begin()
                await story(Story(world, dice))
            finally:
                await world.close()

    skipping_time.run(play, seed)


@pytest.mark.lengthy
def test_a_table_equals_the_timelines_after_a_short_story(monkeypatch):
    check(1, Story.play_briefly, monkeypatch)


async def _no_standings(self, *_, **__):
    return {}


async def _nobody_concerned(self, kind, subject, entry):
    return []


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("owner", "name", "fault", "judge"),
    [
        (Charts, "_record_statuses", _no_standings, "judge_chart"),
        (CurrentRecords, "concerned", _nobody_concerned, "judge"),
    ],
)
def test_a_planted_fault_is_found(owner, name, fault, judge, monkeypatch):
    monkeypatch.setattr(owner, name, fault)
    with pytest.raises(AssertionError) as found:
        check(1, Story.play_briefly, monkeypatch)
    assert found.traceback[-1].name == judge


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("seed", range(1, 7))
def test_a_table_equals_the_timelines(seed, monkeypatch):
    check(seed, Story.play, monkeypatch)
