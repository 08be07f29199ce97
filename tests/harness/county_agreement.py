"""A laptop is lost with work that the county has not had: village and county must then agree.

Once all have met, the county counts each entry that the village counts, or the village names its
patient with a remedy. The story follows that remedy, after which nothing may be left.
"""

from __future__ import annotations

import asyncio
import re
import traceback
from random import Random

import pytest
import skipping_time
from county_story import GTIN, SLACK_MS, Story
from county_world import COUNTY, Site, Stalled
from twin_story import TwinWorld

from p2pmed.errors import P2pmedError
from p2pmed.functions.columns import moment_text
from p2pmed.ledger.author_log import is_side_log
from p2pmed.medical.record.access.refused_work import refused_work
from p2pmed.testing import local_network
from tests.web.pages.test_two_places import signed_in

TWISTS = ("none", "revoked by 0.8.0", "a thief in reach", "a thief with a slow clock")
MISSING = "no verdict"


class LossStory(Story):
    def __init__(self, world, seed, patch):
        super().__init__(world, seed)
        self.patch, self.twist = patch, TWISTS[seed % len(TWISTS)]
        [self.site] = world.villages

    async def play(self, only=""):
        world, site = self.world, self.site
        lost, stays = self.dice.sample(site.devices, 2)
        self.told += [self.twist, f"{lost.name} is lost"]
        await self.qualify_both()
        [serial] = await self.stocked(site)
        if site.by_line:
            await world.spoil_line(site, "is dead")
        honest = await self.unsent_work(lost, stays, serial)
        since, made_up = await self.thiefs_work(lost)
        await self.steal(lost)
        await self.revoke_it(lost, stays, **since)
        referral = await self.refer(stays, honest)
        await world.settle()
        if self.twist == "revoked by 0.8.0":
            await self.must_be_named(stays, honest, referral)
            await self.revoke_it(lost, stays)
        await self.must_agree(stays, but=made_up)
        listed = str(await world.county.ask("refer.list"))
        self.truth.require(honest.name in listed, honest.name, world.county, "lacks her referral")
        state = (await stays.ask("refer.show", referral=referral))["delivery"]
        self.truth.require(state == "received", honest.name, stays, f"has the delivery {state}")
        if made_up:
            await self.must_be_named(stays, made_up)
            is_known = world.county.node.find(bytes.fromhex(made_up.entry))
            is_counted = is_known and self.at_county(is_known) == "applied"
            self.truth.require(not is_counted, made_up.name, world.county, "counts a thief's work")
            await self.revoke_it(lost, stays, since="never")  # it was the nurse after all
            await self.must_agree(stays, but=None)

    async def qualify_both(self):
        await self.world.qualify(self.site.devices[1])
        await self.world.spread()

    async def unsent_work(self, lost, stays, serial):
        """The laptop that stays gets all of it, and builds on it."""
        world = self.world
        patient = await self.register(lost)
        await self.allergy(lost, patient)
        order = {"medicine": "Amlodipine 5 mg", "dose": "1", "times": 1, "days": 20}
        order |= {"patient": patient.id, "because": "needed"}
        code = (await world.do(lost, "prescription.issue", **order))["code"]
        pack = {"gtin": GTIN, "serial": serial, "drug": "Zinc 20 mg", "because": "needed"}
        await world.rest()
        await world.do(lost, "drugs.dispense", patient=patient.id, **pack)
        await world.rest()
        await world.do(stays, "visits.record", patient=patient.id, reasons=["cough"])
        await world.do(stays, "prescription.cancel", prescription=code, reason="not-needed")
        await world.rest()
        return patient

    async def thiefs_work(self, lost):
        if "thief" not in self.twist:
            return {}, None
        await self.world.wait(1)
        since = moment_text(self.truth.now)
        await self.world.wait(1)
        lost.error_ms = -90 * 60_000 * ("slow" in self.twist)
        patient = await self.register(lost)
        rows = lost.node.desk.about(bytes.fromhex(patient.id))
        patient.entry = next(each for each in rows if each.kind == "patient.register").id.hex()
        await self.world.rest()
        return {"since": since}, patient

    async def revoke_it(self, lost, stays, **more):
        world = self.world
        with pytest.MonkeyPatch.context() as patch:
            if self.twist == "revoked by 0.8.0" and lost.name not in self.revoked:
                patch.setattr("p2pmed.app.admin.devices.note_loss", _nothing)
            await world.do(
                world.county, "general.revoke", device=lost.key, keep=[stays.key], **more
            )
        if lost.name not in self.revoked:
            self.site.bad_line = ""
            await world.promote(stays)
        self.revoked.add(lost.name)
        await world.settle()

    async def refer(self, sender, patient):
        letter = {"patient": patient.id, "reason": "E11", "categories": ["general"]}
        return (await self.world.do(sender, "refer.send", to=COUNTY, **letter))["id"]

    # --- the judge ------------------------------------------------------------------------------

    def at_county(self, entry):
        verdict = self.world.county.node.inner.core.ledgers.final_verdict(entry)
        return verdict.code if verdict else MISSING

    async def hear_verdicts(self, laptop):
        """Any new entry makes a village ask for them."""
        await self.register(laptop)
        await asyncio.sleep(12)
        await self.world.settle()

    async def must_agree(self, laptop, but):
        await self.hear_verdicts(laptop)
        node, core = laptop.node, laptop.node.inner.core
        own = (e for e in core.logs if node.desk.describe(e.key.author).place == laptop.place)
        logs = [each for each in own if not is_side_log(each.key)]
        for entry in (e for log in logs for e in core.logs.entries(log.key, 0, log.next_seq)):
            is_thiefs = but and (
                entry.envelope.subject.hex() == but.id
                or (entry.author != node.key and entry.envelope.hlc >= self.first(but))
            )
            kind = core.registry.find(entry.kind, entry.envelope.kind_version)
            if node.receipt(entry.id).verdict_here.applied and not (is_thiefs or kind.local):
                there = self.at_county(entry)
                is_same = there in ("applied", "carried") or entry.id == self.last(node)
                self.truth.require(is_same, entry.kind, laptop, f"counts, at the county: {there}")
        named = await self.named_at(laptop)
        self.truth.require(set(named) <= {but and but.id}, "notice", laptop, f"stands: {named}")
        for device in (laptop, self.world.county):
            open_ones = device.node.contradictions.unresolved().discrepancies
            self.truth.require(not open_ones, "discrepancy", device, f"stands: {open_ones}")

    def first(self, patient):
        """When a thief began, by the hybrid clock: he searches before he registers."""
        node = self.site.first.node
        return node.find(bytes.fromhex(patient.entry)).envelope.hlc - (60_000 << 16)

    def last(self, node):
        """It may be on its way."""
        own = node.inner.core.own_log
        return node.desk.logs.id_at(own, node.desk.logs.next_seq(own) - 1)

    async def named_at(self, laptop):
        return {each.patient.hex(): each.remedy for each in refused_work(laptop.node)}

    async def must_be_named(self, laptop, patient, referral=""):
        await self.hear_verdicts(laptop)
        remedy = (await self.named_at(laptop)).get(patient.id, "")
        self.truth.require("revoke" in remedy, patient.name, laptop, f"has the remedy {remedy!r}")
        timeline = await laptop.ask("patient.timeline", patient=patient.id)
        is_marked = "refused by the county" in str(timeline)
        self.truth.require(is_marked, patient.name, laptop, "has an unmarked timeline")
        if referral:
            shown = await laptop.ask("refer.show", referral=referral)
            self.truth.require(shown["delivery"] == "refused", patient.name, laptop, "looks sent")
            await self.must_be_on_pages(laptop, patient)

    async def must_be_on_pages(self, laptop, patient):
        async with signed_in(laptop.node) as pages:
            today = await pages.get("/")
            links = re.findall(f'data-refused><a href="(.+?)"><bdi>[^<]*{patient.name}<', today)
            shown = [today, *[await pages.get(each) for each in (*links, "/refer")]]
        self.truth.require("Today names" not in today, "Today", laptop, "points to itself")
        told = [each for each in shown if re.search("county has refused|Refused by the c", each)]
        self.truth.require(len(told) == 3, patient.name, laptop, f"is on {len(told)} of 3 pages")


async def _nothing(*given):
    pass


def faults_of(seed: int) -> list[str]:
    """What the judge finds in one seed's history; if anything, the history comes first."""

    async def play(move_wall):
        async with local_network() as network:
            world = TwinWorld(dice := Random(seed), network, patch, move_wall)
            world.is_apart = False
            world.villages = [Site(f"{COUNTY}/mu", 2, dice.random() < 0.5, dice.random() < 0.8)]
            story = LossStory(world, seed, patch)
            try:
                await world.begin()
                await story.play()
            except (Stalled, P2pmedError) as error:
                steps = (each.name for each in traceback.extract_tb(error.__traceback__)[1:7])
                world.truth.faults.append(f"it stops in {'/'.join(steps)}: {error!r}")
            finally:
                await world.close()
        faults = world.truth.faults
        return faults and [f"seed {seed}: {world}", str(story.told), *faults]

    with pytest.MonkeyPatch.context() as patch:
        return skipping_time.run(play, seed, slack_ms=SLACK_MS)
