"""The twin judge: a village that syncs by need answers as if it held the whole county.

A village's *twin* is a copy of its first laptop's disk. It is opened without a network, holds all
places, and imports every log of the county. ``twin_story.py`` has the histories.
"""

from __future__ import annotations

import asyncio
import json
import shutil
from collections import Counter
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

import pytest
from county_continuity import GTIN, OF_THE_MOMENT, SIGNED_CODE, differences, names_a_gap
from county_continuity import answers_of as every_answer_of
from county_truth import ms_of
from county_world import Device, Site

from p2pmed import Config, MeshPolicy, open_node
from p2pmed.errors import P2pmedError
from p2pmed.medical import CaughtUp, PatientChanged
from p2pmed.testing.homes import PASSPHRASE

HBA1C = "4548-4"
STAYS_HOME = "audit.search"
"""The note of a search goes only to the home of a patient of another place that it has opened."""
ABOUT_HER = {
    "chart.show": {},
    "visits.inbox": {},
    "prescription.list": {},
    "refer.check": {"orders": [HBA1C]},
    "medicines.check": {"medicine": "Ibuprofen 400 mg"},
}
ABOUT_THE_PLACE = {
    "drugs.patients": {"gtin": GTIN},
    "appointment.list": {},
    "appointment.free": {},
    "messages.due": {},
    "cashier.unpaid": {},
    "gaps.show": {},
    "stock.show": {},
}
MAY_DIFFER = {
    **OF_THE_MOMENT,
    "patient.list.patients[].stranger": "the twin asks no county",
    "link.candidates.waiting": "counts the records that do not open, so strangers too",
    "pathways.deviations.closed": "the same",
    "export.fhir.unreadable.patients": "the same",
    "refer.list.referrals": "has strangers' too; each patient's are compared by themselves",
}
"""Fields of the other reading operations that need not be the twin's, and why."""


@dataclass(eq=False)
class Case:
    """A patient, and what the story knows of her."""

    name: str
    id: str
    card: str
    site: Site
    readers: set[Site] = field(default_factory=set)
    """The villages that may read her now."""
    entries: list[bytes] = field(default_factory=list)
    """All that was written about her, also under names that do not show her."""
    standing: set[str] = field(default_factory=set)
    """Ids of records that each of them must show."""
    prescribed: set[str] = field(default_factory=set)
    """Medicines that she takes, and that speak against ibuprofen."""
    gone: set[str] = field(default_factory=set)
    """Texts that were erased."""
    cut_at: int = 0
    """While her village is cut off: since when the hospital has written what cannot have come."""
    referral: str = ""
    """Her referral to the hospital."""
    end: tuple = ()
    """How her sharing is ended: the device, the operation and its arguments."""


def synced_to(node):
    """The ids of the entries that a device has in logs and as copies."""
    logs = node.desk.logs
    ids = {e.id for log, end in logs.frontier() for e in logs.entries(log, 0, end)}
    if copies := getattr(logs, "copies", None):  # 0.8.0 has none
        ids |= {each.id for each in copies.between(0, copies.log_key.next_seq)}
    return ids


def held_by(node):
    """Those, and the ones in the county's answers about a visitor."""
    answers = node.inner.core.kept_answers.kept.values()
    return synced_to(node) | {name for each in answers for name in each.held}


def _ask_nobody(patch, asking):
    """Whoever holds all needs no county's word for another place's patient."""
    has_county = type(asking).has_county.fget
    patch.setattr(type(asking), "has_county", property(lambda e: e is not asking and has_county(e)))


@asynccontextmanager
async def twin_of(laptop, bundle):
    home = laptop.home.with_name(f"twin of {laptop.name}")
    shutil.copytree(laptop.home, home)
    config = Config(discovery=False, mesh=MeshPolicy(own_part=False, follow=False))
    try:
        async with open_node(
            home, passphrase=PASSPHRASE, config=config, network=False, commands=False
        ) as node:
            twin = Device("twin", laptop.site, home, node)
            if not node.sessions.unlocked:
                await node.sessions.unlock(PASSPHRASE)
            await twin.ask("bundle.import", file=str(bundle))
            await asyncio.sleep(1)
            with pytest.MonkeyPatch.context() as patch:
                _ask_nobody(patch, node.desk.asking)
                yield twin
    finally:
        shutil.rmtree(home)


async def answer_of(device, operation, /, **given):
    try:
        text = json.dumps(await device.ask(operation, **given))
    except P2pmedError as error:
        return {"error": error.code}
    return json.loads(SIGNED_CODE.sub('""', text))


async def feed_of(device):
    """By patient, what a program's table has once it has caught up."""
    table = {}
    async for event in (feed := device.node.patients.changes()):
        if isinstance(event, CaughtUp):
            break
        if isinstance(event, PatientChanged):
            rows = sorted([e.id.hex(), str(e.standing and e.standing.state)] for e in event.records)
            table[event.patient.hex()] = {"rows": rows, "is_erased": event.is_erased}
    await feed.aclose()
    return table


async def answers_of(device, cases, of_place):
    """By patient, or ``None`` for the place; then by operation."""
    found, feed = {}, await feed_of(device)
    referrals = (await device.ask("refer.list"))["referrals"]
    for case in cases:
        found[case] = {
            name: await answer_of(device, name, patient=case.id, **more)
            for name, more in ABOUT_HER.items()
        }
        found[case]["feed"] = feed.get(case.id)
        found[case]["refer.list"] = [each for each in referrals if each["patient"] == case.id]
    if of_place:
        found[None] = {e: await answer_of(device, e, **more) for e, more in of_place.items()}
    return found


def is_incomplete(answers):
    chart = answers["chart.show"]
    return bool(chart.get("missing") or chart.get("awaited"))


def is_marked(answer):
    """Whether an answer says that it may lack what other places have written."""
    lines = (e for each in answer.values() if isinstance(each, list) for e in each)
    if answer.get("error") == "not-held" or any(
        isinstance(e, dict) and is_marked(e) for e in lines
    ):
        return True
    as_of = answer.get("as_of") or {}
    is_old = as_of.get("old") or as_of.get("checked") is False
    is_partial = answer.get("record_incomplete") or answer.get("others_unknown")
    return bool(is_old or is_partial or answer.get("is_whole") is False)


def is_dated_before(answers, moment):
    """Whether her chart says that it is older than that, or that it could not be checked."""
    as_of = answers["chart.show"]["as_of"]
    return not as_of["checked"] or bool(as_of["time"] and ms_of(as_of["time"]) <= moment)


class TwinJudge:
    def __init__(self, world):
        self.world, self.truth = world, world.truth
        self.forbidden: dict[Site, dict[bytes, str]] = {each: {} for each in world.villages}
        """By village and entry: the name of the stranger whom it is about."""
        self.kept: dict[Site, set[str]] = {each: set() for each in world.villages}
        """By village: the strangers whose entries came in whole logs. Their erasures must come."""
        self._of_place = {each: dict(ABOUT_THE_PLACE) for each in world.villages}
        self.things: dict[Site, dict[str, str]] = {each: {} for each in world.villages}
        """By village: arguments for the reading operations, named as in ``county_continuity``."""

    def ask_also(self, site, operation, **given):
        self._of_place[site][operation] = given

    def allow_whole_logs(self, site):
        """What a village has got so far stays there."""
        held = {name for laptop in site.devices for name in held_by(laptop.node)}
        self.kept[site] |= {self.forbidden[site].pop(e) for e in held & self.forbidden[site].keys()}

    def holds_no_stranger(self, site):
        erasures = {(name, "record.shred") for name in self.kept[site]}
        for laptop in site.devices:
            node, forbidden = laptop.node, self.forbidden[site]
            found = {(forbidden[e], node.find(e).kind) for e in held_by(node) & forbidden.keys()}
            found -= erasures
            self.truth.require(not found, "disk", laptop, f"has entries of strangers: {found}")

    async def compare(self, site, cases, *, is_calm=True, every_reading=False):
        """When all is calm the answers are equal. Else they may differ if the chart says why."""
        cases = [each for each in cases if site in each.readers]
        if is_calm:
            self._has_all_entries(site, cases)
            await self._send_questions(site, cases)
            await self._hear_the_time(site)
        of_place = self._of_place[site] if is_calm else {}
        bundle = self.world.network.folder / "everything.bundle"
        await self.world.county.ask("bundle.export", file=str(bundle), same_disk=True)
        async with twin_of(site.first, bundle) as twin:
            right = await answers_of(twin, cases, of_place)
            if every_reading:
                await self._compare_every_reading(twin, site.first, cases)
        bundle.unlink()
        for laptop in site.devices:
            given = await answers_of(laptop, cases, of_place)
            # A drive takes only the questions of the laptop that it is plugged into.
            may_wait = not is_calm or not (site.by_line or laptop is site.first)
            for case, answers in given.items():
                if case:
                    self._knows_her_medicines(laptop, case, answers)
                    self._names_only_real_gaps(laptop, case, answers)
                if case and may_wait and self._says_so(case, answers):
                    self.truth.judged += 1
                    continue
                found = [f"{at}: {how}" for at, how in differences(right[case], answers)]
                thing = case.name if case else "the place"
                when = "at rest" if is_calm else f"and says {answers['chart.show'].get('as_of')}"
                self.truth.require(not found, thing, laptop, f"differs {when}: {found[:12]}")
                if case and is_calm:
                    self._has_the_facts(laptop, case, answers)
        self.holds_no_stranger(site)

    async def _compare_every_reading(self, twin, laptop, cases):
        """Each operation that changes nothing answers as the twin, or is marked."""
        patients = {each.name: each.id for each in cases}
        things = {"referral": e.referral for e in cases if e.referral} | self.things[laptop.site]
        right, given = [await every_answer_of(each, things, patients) for each in (twin, laptop)]
        for listed in (right["patient.list", ""], given["patient.list", ""]):
            listed["patients"] = [each for each in listed["patients"] if each["readable"]]
        for (operation, label), answer in given.items():
            found = differences(right[operation, label], answer, operation)
            wrong = [f"{at}: {how}" for at, how in found if not at.startswith((*MAY_DIFFER,))]
            is_right = not wrong or is_marked(answer)
            self.truth.require(is_right, label or "the place", laptop, f"differs: {wrong[:3]}")

    def _has_all_entries(self, site, cases):
        """Before anybody reads: a chart that asks the county would hide what a list has lost."""
        county = self.world.county.node
        for laptop in site.devices:
            here = synced_to(laptop.node)
            for case in cases:
                kinds = (county.find(each).kind for each in case.entries if each not in here)
                lacking = [each for each in kinds if each != STAYS_HOME]
                self.truth.require(not lacking, case.name, laptop, f"was not sent {lacking}")

    async def _hear_the_time(self, site):
        """A laptop without the line learns only every 40 s how far its village has synced."""
        for node in (each.node for each in site.devices[1:] if site.by_line):
            gaps, asking = list(node.inner.core.device_news.gaps([site.place])), node.desk.asking
            await self.world.until(
                lambda g=gaps, a=asking: not any(map(a.awaits_sync, g)), "the county's time"
            )

    async def _send_questions(self, site, cases):
        """Without a line, another place's patient is dated only after the drive's round."""
        foreign = [each for each in cases if each.site is not site and not site.by_line]
        for case in foreign:
            await answer_of(site.first, "chart.show", patient=case.id)
        if foreign:
            await self.world.spread(site)

    def _says_so(self, case, answers):
        if "error" in answers["chart.show"]:
            return False
        cut = case.cut_at
        return is_incomplete(answers) or (cut and is_dated_before(answers, cut))

    def _knows_her_medicines(self, laptop, case, answers):
        """The twin has the laptop's keys, so only the story knows what both would miss."""
        chart, checks = answers["chart.show"], answers["medicines.check"].get("checks", ())
        is_clear = any(e["name"] == "interactions" and e["outcome"] == "clear" for e in checks)
        says_so = is_incomplete(answers) or chart.get("has_closed_medicines")
        for medicine in case.prescribed:
            is_silent = is_clear or not (says_so or medicine in str(chart.get("medicines")))
            self.truth.require(not is_silent, case.name, laptop, f"misses {medicine} silently")

    def _names_only_real_gaps(self, laptop, case, answers):
        """A gap excuses a caution, so the history must have a restore or a loss at its place."""
        gaps = (answers["chart.show"].get("as_of") or {}).get("gaps", ())
        false = [each for each in gaps if each["place"] not in self.world.places_with_gap]
        self.truth.require(not false, case.name, laptop, f"names a gap without a cause: {false}")

    def _has_the_facts(self, laptop, case, answers):
        """What the twin might have inherited from the laptop is judged by the story."""
        rows = Counter(name for name, _ in (answers["feed"] or {}).get("rows", ()))
        wrong = [each[:8] for each in case.standing if rows[each] != 1]
        self.truth.require(not wrong, case.name, laptop, f"has not exactly once: {wrong}")
        shown = [each for each in case.gone if each in str(answers)]
        self.truth.require(not shown, case.name, laptop, f"shows what was erased: {shown}")
        # A restore or a loss leaves a gap until a person answers; ``county_gaps.py`` judges those.
        chart = answers["chart.show"]
        is_alarm = chart.get("missing") if names_a_gap(chart) else is_incomplete(answers)
        self.truth.require(not is_alarm, case.name, laptop, "raises a false alarm")
