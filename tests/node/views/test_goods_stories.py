"""Random stories of packs, the stock book, vials, referrals, claims and EPCIS events."""

from __future__ import annotations

import json
from collections import Counter
from contextlib import suppress
from itertools import groupby
from operator import itemgetter

import pytest
from homes import ask  # noqa: F401 (a fixture)
from stored_policies import issue_policy, publish_product

from p2pmed.errors import INPUT_ERRORS, Denied
from p2pmed.medical.exchange.epcis.service import read_document
from p2pmed.medical.runtime.views import service
from p2pmed.medical.supply.stockbook import stock_history
from p2pmed.medical.supply.stockbook.movement_effects import measured, passed
from p2pmed.medical.supply.stockbook.views import (
    count_entries,
    days_backwards,
    first_days,
    moves_since,
)
from tests.medical.insurance.claims.test_operations_claims import TERMS, VISIT
from tests.node.views.test_read_model import Story, pair  # noqa: F401 (a fixture)

GTIN, WHY = "09506000134352", "checked"
RESULT = b'{"resourceType":"Observation","status":"final","code":{"text":"HbA1c"}}'
FILLED = {
    *("pack", "pack_moved", "stock_move", "vial", "referral", "referral_result"),
    *("policy_member", "policy_claim", "epcis_event", "epcis_term"),
}
"""Tables that have rows in every story."""


class Goods(Story):
    """The hospital is also the county and the insurer; the clinic refers, and gets packs."""

    def __init__(self, pair, seed, ask):  # noqa: F811
        super().__init__(pair, seed)
        self.ask, self.today = ask, pair.node.desk.days.this_day()
        self.lots, self.packs, self.shipments, self.booked = [], [], [], []
        self.vials, self.referrals, self.claims = [], [], []

    @property
    def node(self):
        return self.pair.node

    async def begin(self):
        for _ in range(3):
            await self.register()
        await self.node.vaccines.publish(since=0)
        await self.node.products.publish(f"gtin,name,unit,units\n{GTIN},Zinc 20 mg,tablet,100\n")
        await self.node.stock.item("penta", "Pentavalent", unit="dose", packs=("vial=10",))
        await self.node.stock.receive("penta", "50 vial", lot="L42")
        await self.node.stock.item("net", "Bed net")
        terms = TERMS | {"hospital": self.node.key.hex()}
        self.product = (await publish_product(self.node, terms)).id.hex()
        await self.ask(self.node, "claim.approve", product=self.product)
        for step in (self.commission, self.ship, self.book, self.open_vial, self.refer, self.claim):
            await step()
        await self.answer()

    async def commission(self):
        self.lots.append(lot := next(self.names).upper())
        await self.node.drugs.commission(GTIN, lot, "2090-03", count=3, prefix=f"{lot}X")
        self.packs += [f"{lot}X000{number}" for number in (1, 2, 3)]

    async def ship(self):
        sent = await self.node.drugs.ship(self.pair.clinic.key, GTIN, (self.take(self.packs),))
        self.shipments.append(sent.receipt.id)

    async def receive(self):
        await self.pair.carry()
        await self.pair.clinic.drugs.receive(self.take(self.shipments))

    async def dispense(self):
        patient, some = self.dice.choice(self.patients), self.dice.choice([{}, {"quantity": 20}])
        await self.node.drugs.dispense(GTIN, self.take(self.packs), patient, because=WHY, **some)

    async def recall(self):
        await self.node.drugs.recall(GTIN, self.take(self.lots), "contamination")

    async def book(self):
        day, many = self.today - self.dice.randrange(700), str(self.dice.randint(1, 9))
        if self.booked and self.dice.random() < 0.5:
            patient = self.dice.choice(self.patients)
            moved = await self.node.stock.move("net", many, patient=patient, day=day)
        else:
            moved = await self.node.stock.receive("net", many, day=day)
        self.booked.append(moved.receipt.id)

    async def unbook(self):
        await self.node.stock.undo(self.take(self.booked))

    async def open_vial(self):
        self.vials.append((await self.node.vaccines.open_vial("penta", because=WHY)).vial)

    async def close_vial(self):
        await self.node.vaccines.close_vial(self.take(self.vials), given=3)

    async def refer(self):
        patient = self.dice.choice(self.patients)
        sent = await self.pair.clinic.referrals.send(
            patient, "shan", reason="E11", text="see her", patient_agrees=True
        )
        self.referrals.append(sent.receipt.id)
        await self.pair.carry()

    async def answer(self):
        await self.node.referrals.return_result(self.dice.choice(self.referrals), RESULT)

    async def close_referral(self):
        await self.pair.clinic.referrals.close(self.take(self.referrals))

    async def claim(self):
        patient, term = (
            self.dice.choice(self.patients),
            {"start": "2020-01-01", "end": "2099-01-01"},
        )
        visit = await self.node.patients.add(VISIT.encode(), patient=patient)
        who = patient.hex()
        policy = await issue_policy(self.node, self.product, members=[who], **term)
        of = {"patient": who, "policy": policy.id.hex(), "encounters": [visit.id.hex()]}
        claim = await self.ask(self.node, "claim.submit", **of, lines=["consult:1:1000"])
        self.claims.append(bytes.fromhex(claim["claim"]))

    async def settle(self):
        await self.node.claims.adjudicate(self.take(self.claims))

    async def withdraw(self):
        await self.node.claims.withdraw(self.take(self.claims), "typing-error")

    async def capture(self):
        event = {"type": "ObjectEvent", "action": "OBSERVE", "eventTimeZoneOffset": "+00:00"}
        event |= {"eventTime": "2025-03-04T09:00:00Z", "epcList": [f"urn:x:{next(self.names)}"]}
        event |= {"@context": "https://ref.gs1.org/standards/epcis/epcis-context.jsonld"}
        document = read_document(json.dumps(event).encode(), xml=False)
        writer = self.dice.choice([self.node, self.pair.clinic])
        assert not await writer.epcis.keep(document, proceed=False)

    async def step(self):
        steps = [self.commission, self.book, self.book, self.open_vial, self.refer, self.claim]
        steps += [self.capture, self.erase_patient, self.revoke, self.link, self.power_cut]
        steps += [self.power_cut]
        for known, more in (
            (self.packs, [self.ship, self.dispense]),
            (self.shipments, [self.receive]),
            (self.lots, [self.recall]),
            (self.booked, [self.unbook]),
            (self.vials, [self.close_vial]),
            (self.referrals, [self.answer, self.close_referral]),
            (self.claims, [self.settle, self.withdraw]),
        ):
            steps += more if known else []
        with suppress(*INPUT_ERRORS, Denied):  # recalled, erased or closed meanwhile
            await self.dice.choice(steps)()
        if self.dice.random() < 0.7:
            await self.pair.carry()


async def public(node):
    await node.epcis.index.catch_up()
    return [*(each for each in node.views.declared() if each.is_public), node.epcis.index._view]


def rows_of(views, every):
    """EPCIS events are numbered as they come, so that number is left out."""
    return {
        table: sorted(
            (row[:1] + row[2:] if table == "epcis_event" else row for row in rows), key=repr
        )
        for view in every
        for table in view.tables
        for rows in [views.query(view, f"SELECT * FROM {table}")]
    }


def must_agree_with_the_book(desk, day):
    """What the view and the balances say, against a reading of the whole book."""
    before, first, later = Counter(), {}, Counter()
    for _, row in stock_history(desk.state(), "shan"):
        for move in () if row.undone else row.moves:
            came, went = passed(move, "shan")
            first.setdefault(move.item, row.day)
            before[move.item, move.lot] += move.quantity * (came - went) * (row.day < day)
            for change, measure in measured(move, "shan") if row.day >= day else ():
                later[row.day, move.item, move.lot, measure, change > 0] += change
    sums = [(*key[:3], change, key[3]) for key, change in sorted(later.items())]
    assert moves_since(desk, "shan", day) == (before, sums)
    entries = [(row.day, name) for name, row in stock_history(desk.state(), "shan", day)]
    by_day = [[name for _, name in some] for _, some in groupby(entries, itemgetter(0))]
    assert [*days_backwards(desk, "shan", day)] == by_day[::-1]
    assert count_entries(desk, "shan", day) == len(entries)
    assert first_days(desk, "shan", shelved=False) == first


@pytest.mark.lengthy
@pytest.mark.parametrize("pair", [("county", "insurer")], indirect=True)
@pytest.mark.parametrize(
    "seed", [3, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(4, 15))]
)
async def test_after_any_story_public_views_equal_those_built_from_nothing(pair, seed, ask):  # noqa: F811
    """With erasures, revocations, links and power cuts in between; odd seeds have a ledger."""
    story = Goods(pair, seed, ask)
    if seed % 2:
        await pair.node.found_mesh()
    await story.begin()
    for number in range(1, 61):
        await story.step()
        every = await public(node := pair.node)
        await node.views.refresh(*story.dice.sample(every, story.dice.randint(0, len(every))))
        if number % 20 == 0:
            kept, fresh = rows_of(node.views, every), service.Views(node)
            fresh._path = lambda name: None
            assert kept == rows_of(fresh, every)
            fresh.close()
            assert {table for table, rows in kept.items() if rows} >= FILLED
            must_agree_with_the_book(node.desk, story.today - story.dice.randrange(700))
