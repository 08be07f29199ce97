"""What people do in the test county: episodes in an order, and with actors, that a seed draws.

Between two episodes, and within them, lines fail, machines restart and drives are slow.
"""

from __future__ import annotations

import asyncio
import json
import traceback
from contextlib import suppress
from dataclasses import dataclass
from datetime import date, timedelta
from itertools import count
from random import Random

import pytest
import skipping_time
from county_gaps import Gaps
from county_losses import Losses
from county_truth import DAY_MS, Right, Rights
from county_world import BAD_LINES, CLERK, Device, Site, Stalled, World
from raw_copy import RawCopy
from theatre_story import SCOPE_OF_ROLE, TEAM, Theatre

from p2pmed.errors import Denied, Invalid, NotFound, P2pmedError
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.node.home.recovery_words import read_words
from p2pmed.testing import local_network

GTIN, EXPIRY = "09506000134352", "2090-03-31"
STAFF_WORDS = "plum kettle river moss"
RESTRICTED = "Depression"
EPISODES = 3
SLACK_MS = 40


@dataclass
class Patient:
    name: str
    id: str
    card: str
    site: Site
    rights: Rights


class Story:
    def __init__(self, world: World, seed: int):
        self.world, self.truth, self.seed, self.dice = world, world.truth, seed, Random(seed)
        self.numbers, self.revoked, self.told = count(), set(), []
        self.shipment = ""
        """The latest."""

    def episodes(self, only=""):
        """Each has dice of its own, so that a change to one leaves the others as they were."""
        every = [
            *(self.a_pack_travels, self.a_recall, self.a_sheet, self.a_suspension, self.a_theft),
            *(self.a_laptop_is_away, self.a_days_visit, self.grants_are_passed_on),
            self.an_operation,
        ]
        drawn = Random(f"{self.seed}/episodes").sample(every, EPISODES)
        drawn += [self.a_bad_line] * (self.seed % 5 == 1)
        losses = Losses(self)
        if self.seed % 5 == 4:
            every = [losses.an_old_backup, losses.a_replacement, losses.a_retirement]
            drawn += Random(f"{self.seed}/losses").sample([*every, losses.a_grant_runs_out], 2)
        owners = self, losses, Gaps(self)
        named = [getattr(e, each) for each in only.split() for e in owners if hasattr(e, each)]
        assert len(named) == len(only.split())
        for episode in named or drawn:
            self.dice = Random(f"{self.seed}/{episode.__name__}")
            self.told.append(episode.__name__)
            yield episode

    async def play(self, only=""):
        """It ends with the first episode that has a fault."""
        for episode in self.episodes(only):
            await episode()
            if self.truth.faults:
                return
            await self.mishap()
        await self.calm()

    # --- choosing -------------------------------------------------------------------------------

    def happens(self, what, chance):
        """Whether this seed has a variation; it moves no other dice."""
        if is_drawn := Random(f"{self.seed}/{what}").random() < chance:
            self.told.append(what)
        return is_drawn

    def village(self, *but):
        return self.dice.choice([each for each in self.world.villages if each not in but])

    def on_the_line(self, *but):
        """A village with a line, if there is one beside these."""
        return self.dice.choice(
            [e for e in self.world.villages if e.by_line and e not in but] or [self.village(*but)]
        )

    def laptop(self, site):
        return self.dice.choice([each for each in site.devices if each.is_up])

    # --- machines -------------------------------------------------------------------------------

    async def mishap(self):
        world, dice = self.world, self.dice
        device = dice.choice([*world.laptops, *world.office.devices])
        what = dice.choice(["restart", "restore", "lost drive", "clock", "", ""])
        self.told.append(f"{what} {device.name}" if what else "-")
        if what == "restart":
            await world.stop(device)
            await world.start(device)
        elif what == "restore":
            await world.restore(device)
            await world.spread(*[device.site] * (device.site is not world.office))
        elif what == "lost drive" and not device.site.by_line:
            await world.carry(device.site, 20, is_lost=True)
        elif what == "clock" and device.site is not world.office:
            await self.wrong_clock(device)
        await world.rest()

    async def wrong_clock(self, device):
        """For one morning it is days or months wrong."""
        sign = -1 if self.happens("clocks are behind", 0.3) else 1
        device.error_ms = sign * self.dice.choice([4, 60]) * DAY_MS
        who = {"family": "Sai", "given": ["Hom"], "birth_date": "1970-01-05"}
        await self.world.do(device, "patient.register", another_person=True, **who)
        await self.world.spread(device.site)
        device.error_ms = 0

    async def cut_off(self, device):
        """Nothing that it writes from now on reaches another device by itself."""
        await self.world.plug(device, is_online=False)
        await self.world.wait(2)

    async def reconnect(self, device):
        await self.world.plug(device, is_online=True)
        await self.world.spread(device.site)

    async def asked(self, device, judge, thing, operation, /, **given):
        """A village without a line asks, sends its drive, and asks again; both are judged."""
        has_drive = not device.site.by_line and device is device.site.first
        try:
            judge(thing, device, answer := await device.ask(operation, **given))
        except Invalid as error:  # a sheet whose signer is unknown here: that claims nothing
            if error.code != "not-checked" or not has_drive:
                raise
        if has_drive:
            await self.world.carry(device.site)
            judge(thing, device, answer := await device.ask(operation, **given))
            self.truth.require(self.truth.claims(answer), thing, device, "got no answer")
        return answer

    def all_connected(self, *sites):
        """Whether these places' laptops are on the line, and none of them was lost."""
        devices = [each for each in self.world.every if each.site in sites]
        return all(self.world.is_connected(e) and e.name not in self.revoked for e in devices)

    # --- packs ----------------------------------------------------------------------------------

    async def stocked(self, site, number=1):
        """New packs of a lot of their own, which the village has received."""
        world, lot = self.world, f"L{next(self.numbers)}"
        serials = [f"{lot}S{each}" for each in range(number)]
        county, packs = world.office.first, {"gtin": GTIN, "serials": serials}
        made = await world.do(county, "drugs.commission", lot=lot, expiry=EXPIRY, **packs)
        sent = await world.do(county, "drugs.ship", to=site.first.key, **packs)
        await world.spread(site)
        self.shipment = sent["id"]
        got = await world.do(site.first, "drugs.receive", shipment=sent["id"])
        for each in serials:
            self.truth.happened(each, "held shan", county, made["id"])
            self.truth.happened(each, "in_transit shan", county, sent["id"])
            self.truth.happened(each, f"held {site.place}", site.first, got["id"], home=site.place)
        await world.spread(site)
        return serials

    async def hand_out(self, site, serial):
        pack = {"gtin": GTIN, "serial": serial, "drug": "Zinc 20 mg", "because": "needed"}
        patient = (await self.register(site.first)).id
        told = await self.world.do(site.first, "drugs.dispense", patient=patient, **pack)
        self.truth.happened(serial, f"dispensed {site.place}", site.first, told["id"])
        return patient

    async def check_pack(self, device, serial):
        pack = {"gtin": GTIN, "serial": serial, "lot": serial.partition("S")[0], "expiry": EXPIRY}
        return await self.asked(device, self.truth.pack, serial, "drugs.verify", **pack)

    async def a_pack_travels(self):
        """It is handed out while its village is cut off, or its drive is on the road."""
        world, holder = self.world, self.village()
        hours = self.dice.choice([3, 30, 80])
        asker = self.laptop(self.on_the_line(holder))
        [serial] = await self.stocked(holder)
        answer = await self.check_pack(asker, serial)
        if self.all_connected(holder, asker.site):
            self.truth.must_be_current(serial, asker, answer)
        if holder.by_line:
            await self.cut_off(holder.first)
        else:
            await world.plug_drive(holder.first, holder)
            await world.wait(2)
        await self.hand_out(holder, serial)
        await world.wait(hours)
        if not holder.by_line:
            await world.plug_drive(world.county, holder)
        for device in (asker, world.county):
            await self.check_pack(device, serial)
        await self.reconnect(holder.first)
        await world.wait(2)
        for site in world.villages:
            await self.check_pack(site.first, serial)

    async def a_recall(self):
        """Of three validators one misses it, and is the first to run after a power cut."""
        world, holder = self.world, self.village()
        asker = self.on_the_line(holder).first
        [serial], validators = await self.stocked(holder), world.office.devices
        lot = {"gtin": GTIN, "lot": serial.partition("S")[0]}
        unsent = f"{serial}X"  # the county's own: no village's news dates it
        made = await world.do(
            world.county, "drugs.commission", serials=[unsent], expiry=EXPIRY, **lot
        )
        self.truth.happened(unsent, "held shan", world.county, made["id"])
        await world.rest()
        behind = validators[asker.site.validator] if validators[1:] and asker.site.by_line else None
        if behind:
            await world.stop(asker)
            await world.stop(behind)
            await world.rest(5)
        told = await world.do(world.county, "drugs.recall", reason="contamination", **lot)
        for each in (serial, unsent):
            self.truth.happened(each, "recalled", world.county, told["id"])
        await world.wait(2)
        if behind:
            others = [each for each in world.every if each.node]
            for device in others:
                await world.plug(device, is_online=False)
            await world.start(behind)
            await world.start(asker)
            await world.rest()
            await self.check_pack(asker, unsent)
            for device in others:
                await world.plug(device, is_online=True)
            await world.rest(8)
        await self.check_pack(asker, serial)

    # --- prescriptions --------------------------------------------------------------------------

    async def prescribe(self, site):
        order = {"medicine": "Paracetamol 500 mg", "dose": "1", "times": 3, "days": 20}
        order |= {"patient": (await self.register(site.first)).id, "because": "needed"}
        sheet = await self.world.do(site.first, "prescription.issue", **order)
        self.truth.happened(sheet["id"], "issued", site.first, sheet["id"])
        return sheet

    async def check_sheet(self, device, sheet):
        judge, code = self.truth.prescription, sheet["code"]
        return await self.asked(device, judge, sheet["id"], "prescription.show", prescription=code)

    async def a_sheet(self):
        """Another village fills it, or its prescriber cancels it while she is cut off."""
        world, home = self.world, self.village()
        sheet, till = await self.prescribe(home), self.on_the_line(home).first
        await world.spread(home)
        await world.wait(2)
        await self.check_sheet(self.village(home, till.site).first, sheet)
        shown, code = await self.check_sheet(till, sheet), {"prescription": sheet["code"]}
        if world.is_connected(home.first) and world.is_connected(till):
            self.truth.require(shown["offered"] == 60, "sheet", till, "offers only a part")
        if world.is_connected(till) and shown["offered"] and self.dice.random() < 0.6:
            code |= {"box_empty": True, "because": "needed"}
            told = await world.do(till, "prescription.give", quantity=1, short=True, **code)
            self.truth.happened(sheet["id"], "one", till, told["id"])
            await world.wait(2)
            await self.check_sheet(self.village(home, till.site).first, sheet)
            return
        await self.cut_off(home.first)
        told = await world.do(home.first, "prescription.cancel", reason="typing-error", **code)
        self.truth.happened(sheet["id"], "cancelled", home.first, told["id"])
        await world.wait(3)
        await self.check_sheet(till, sheet)
        await self.reconnect(home.first)

    async def a_suspension(self):
        """A village that has not heard of it prescribes, and hands out a pack."""
        world = self.world
        home = self.village(*(e for e in world.villages[1:] if not e.first.qualification))
        if not (qualification := home.first.qualification):
            return
        [serial] = await self.stocked(home)
        await self.cut_off(home.first)
        who = {"qualification": qualification}
        await world.do(
            world.office.first, "qual.suspend", until="2090-01-01", reason="inquiry", **who
        )
        await world.wait(2)
        sheet = await self.prescribe(home)
        self.truth.happened(sheet["id"], "unqualified", home.first, sheet["id"])
        await self.hand_out(home, serial)
        await world.wait(1)
        await self.reconnect(home.first)
        for device in home.devices[1:]:  # else their silence dates the answer
            await self.register(device)
        await world.spread(home)
        await world.wait(2)
        asker = self.on_the_line(home).first
        await self.check_sheet(asker, sheet)
        await self.check_pack(asker, serial)
        await world.do(world.office.first, "qual.lift", reason="cleared", **who)
        await world.spread()

    # --- patients -------------------------------------------------------------------------------

    async def register(self, device):
        name, born = f"Htun{next(self.numbers)}", date.fromtimestamp(self.truth.now / 1000)
        who = {"family": name, "given": ["Mei"], "birth_date": str(born - timedelta(90))}
        made = await self.world.do(device, "card.enrol", another_person=True, **who)
        self.truth.happened(name, "registered", device, made["id"])
        rights = Rights(self.truth, self.revoked)
        return Patient(name, made["patient"], made["printed"]["text"], device.site, rights)

    async def record(self, device, patient, what, resource_type, text, note=""):
        who = {"reference": f"Patient/{patient.id}"}
        said = {"resourceType": resource_type, "code": {"text": text}}
        said |= {"note": [{"text": note}]} if note else {}
        said["patient" if what == "allergy" else "subject"] = who
        raw, pseudonym = json.dumps(said).encode(), bytes.fromhex(patient.id)
        entry = (await device.node.patients.add(raw, patient=pseudonym)).id.hex()
        self.world.written.append((device, entry))
        self.truth.happened(patient.name, what, device, entry)
        return entry

    async def allergy(self, device, patient, note=""):
        text = f"Substance{next(self.numbers)}"
        return text, await self.record(device, patient, "allergy", "AllergyIntolerance", text, note)

    async def scan(self, device, patient):
        """She shows her card; without a line, again once the drive has brought her record."""
        scanned = await device.ask("card.scan", card=patient.card)
        if not device.site.by_line:
            await self.world.carry(device.site)
            scanned = await device.ask("card.scan", card=patient.card)
        self.truth.card(patient.name, device, scanned)

    async def visit(self, device, patient, guardian=None):
        """Her card opens her record for a day, or her guardian's does."""
        for each in filter(None, (patient, guardian)):
            await self.scan(device, each)
        card = {"patient": patient.id, "card": (guardian or patient).card}
        grant = (await self.world.do(device, "patient.treat", **card))["id"]
        holders = frozenset(each.name for each in device.site.devices)
        right = Right(holders, frozenset({"card"}), self.truth.now + DAY_MS, opens_restricted=False)
        patient.rights.grants[grant] = right
        if not device.site.by_line:
            await self.world.carry(device.site)
        return grant

    async def check_chart(self, device, patient):
        chart = await device.ask("chart.show", patient=patient.id)
        self.truth.allergies(patient.name, device, chart)
        if not chart["closed"]:
            doses = await device.ask("vaccines.show", patient=patient.id)
            self.truth.due(patient.name, device, doses)
        return chart

    async def a_laptop_is_away(self):
        """It records an allergy, while the village's other laptops stay in touch."""
        world, home = self.world, self.village()
        away, visited = home.devices[-1], self.village(home).first
        patient = await self.register(self.laptop(home))
        await world.spread(home)
        if self.dice.random() < 0.5:
            await self.wrong_clock(away)
        await self.cut_off(away)
        await self.allergy(away, patient)
        dose = {"vaccine": "penta", "on": str(date.fromtimestamp(self.truth.now / 1000 - 86_400))}
        told = await world.do(away, "vaccines.elsewhere", patient=patient.id, **dose)
        self.truth.happened(patient.name, "penta", away, told["id"])
        await world.wait(self.dice.choice([5, 30, 120]))
        if away is not home.first:
            await self.register(home.first)
            await world.spread(home)
            await self.check_chart(home.first, patient)
        await self.visit(visited, patient)
        await self.check_chart(visited, patient)
        await self.reconnect(away)
        await world.wait(2)
        chart = await self.check_chart(visited, patient)
        if self.all_connected(home, visited.site):
            self.truth.must_be_current(patient.name, visited, chart)

    async def a_bad_line(self):
        """The hospital records an allergy, and the village's link is no proof that it has come."""
        world, home, hospital = self.world, self.on_the_line(), self.world.office.first
        how = self.dice.choice([*BAD_LINES])
        self.told.append(f"its line {how}")
        patient = await self.register(home.first)
        await self.grant(home.first, patient, hospital)
        await world.wait(1)
        for device in home.devices:
            self.truth.is_undated(patient.name, device, await self.check_chart(device, patient))
        await world.spoil_line(home, how)
        await world.wait(1)
        await self.allergy(hospital, patient, note=self.dice.randbytes(1_000).hex())
        _, sent = await self.allergy(home.first, patient, note=self.dice.randbytes(1_000).hex())
        cut = self.truth.now
        await world.wait(self.dice.choice([5, 80]))
        van = await world.bring_visitor(home) if how == "is dead" else None
        await world.rest(70)
        for device in home.devices:
            await self.check_chart(device, patient)
        if hospital.node.find(bytes.fromhex(sent)) is None:
            self.truth.has_no_news(home, hospital, await hospital.ask("general.status"), cut)
            self.truth.knows_of_bad_line(home.first, await home.first.ask("general.status"))
        if van:
            await world.stop(van)
            world.every.remove(van)
        await world.spoil_line(home, "")
        await world.rest(45)
        for device in home.devices:
            self.truth.is_undated(patient.name, device, await self.check_chart(device, patient))

    # --- rights ---------------------------------------------------------------------------------

    async def with_secret(self, site):
        patient = await self.register(site.first)
        await self.record(site.first, patient, "secret", "Condition", RESTRICTED)
        await self.world.spread(site)
        return patient

    async def shown_at(self, device, patient):
        shown = ""
        for operation in ("chart.show", "patient.timeline"):
            with suppress(Denied, NotFound):
                shown += str(await device.ask(operation, patient=patient.id))
        return shown

    async def check_rights(self, patient, *devices, earlier=""):
        """Her clinic, which has heard all, writes; then each device shows and decrypts.

        Returns what it wrote. ``earlier`` is such a text, which is first looked for without a line.
        """
        world, writer = self.world, patient.site.first
        await world.spread(patient.site, *(each.site for each in devices))
        await world.rest(4)
        for device in (each for each in devices if world.is_connected(each)):
            patient.rights.listed(device, patient.name in str(await device.ask("patient.list")))
            if earlier:
                await world.plug(device, is_online=False)
                patient.rights.kept(device, earlier in await self.shown_at(device, patient))
                await world.plug(device, is_online=True)
        text, entry = await self.allergy(writer, patient)
        await world.spread(patient.site)
        await world.wait(1)
        await world.spread(*(each.site for each in devices if each.is_up))
        logs = writer.node.desk.logs
        copy = RawCopy(
            (e for log, end in logs.frontier() for e in logs.entries(log, 0, end)),
            writer.node.network,
        )
        for device in devices:
            loot = copy.plunder([read_words(device.words)])
            patient.rights.decrypted(device, loot.opens(bytes.fromhex(entry)))
            if device.is_up:
                patient.rights.shown(device, await self.shown_at(device, patient), text, RESTRICTED)
        return text

    async def a_days_visit(self):
        """The day runs out, she takes it back, or the card that was shown is blocked."""
        world, home = self.world, self.village()
        visited, end = self.village(home), self.dice.choice(["runs out", "taken back", "blocked"])
        patient, visited = await self.with_secret(home), visited.first
        guardian = await self.guardian_of(patient) if self.happens("a guardian", 0.4) else None
        grant = await self.visit(visited, patient, guardian)
        earlier = await self.check_rights(patient, visited)
        await self.read_by_name(home.first, patient)
        self.told.append(end)
        if end == "runs out":
            await world.wait(25)
        elif end == "taken back":
            await self.take_back(patient, grant)
        else:
            await self.block_card(guardian or patient)
            patient.rights.ended.add("card")
        await self.check_rights(patient, visited, earlier=earlier)

    async def guardian_of(self, patient):
        guardian = await self.register(clinic := patient.site.first)
        cards = {"card": patient.card, "guardian_card": guardian.card}
        await self.world.do(clinic, "patient.delegate", **cards)
        await self.world.spread(patient.site)
        return guardian

    async def block_card(self, patient):
        clinic, who = patient.site.first, {"patient": patient.id}
        [card] = (e for e in (await clinic.ask("card.list", **who))["cards"] if not e["family"])
        told = await self.world.do(clinic, "card.revoke", id=card["card"], **who)
        self.truth.happened(patient.name, "lost", clinic, told["id"])

    async def read_by_name(self, device, patient):
        """A nurse opens her chart, and the patient's log names that nurse."""
        name, sessions = f"Nora{next(self.numbers)}", device.node.sessions
        sessions._cost = CHEAP
        await device.ask("staff.add", name=name, words=STAFF_WORDS, roles=["nurse"], given=False)
        with sessions._serving(await sessions.sign_in(STAFF_WORDS, name)):
            await device.ask("patient.timeline", patient=patient.id)
        log = await device.ask("patient.reads", patient=patient.id)
        self.truth.require(name in str(log["reads"]), "log", device, "does not name who read")

    async def take_back(self, patient, grant):
        await self.world.do(patient.site.first, "patient.revoke", patient=patient.id, grant=grant)
        patient.rights.ended.add(grant)

    async def grant(self, giver, patient, reader, **more):
        """To a whole place where its laptops share a key, else to the one device."""
        world, is_shared = (
            self.world,
            reader.site.count > 1 and reader.site is not self.world.office,
        )
        await self.introduce(giver, reader)
        if is_shared:  # the county lists a facility's key within a minute
            await world.until(lambda: len(giver.node.desk.readers_at(reader.place)) == 1, "its key")
        to = f"place:{reader.place}" if is_shared else reader.key
        told = await world.do(giver, "patient.grant", patient=patient.id, reader=to, **more)
        grant = told["id"]
        holders = frozenset(e.name for e in (reader.site.devices if is_shared else [reader]))
        patient.rights.grants[grant] = Right(holders, frozenset(patient.rights.of(giver.name)))
        await world.spread(giver.site)
        await world.spread(reader.site)
        return grant

    async def introduce(self, giver: Device, reader: Device):
        """A village that holds only its own part learns of a device by that one's bundle."""
        if reader.site is not self.world.office:
            file = self.world.network.folder / f"{next(self.numbers)}.bundle"
            await reader.ask("bundle.export", file=str(file), same_disk=True)
            await giver.ask("bundle.import", file=str(file))
            await self.world.rest()

    async def grants_are_passed_on(self):
        """Twice; then one of the three is taken back."""
        world, home, ended = self.world, self.village(), self.dice.choice([0, 0, 1, 2])
        patient = await self.with_secret(home)
        readers = [each.first for each in world.villages if each is not home]
        readers.insert(self.dice.randrange(3), world.office.first)
        grants = [
            await self.grant(giver, patient, reader)
            for giver, reader in zip([home.first, *readers], readers, strict=False)
        ]
        await self.check_rights(patient, *readers)
        await self.take_back(patient, grants[ended])
        await self.check_rights(patient, *readers)

    async def an_operation(self):
        """One place operates on another's patient, whose clinic holds it and does not judge it."""
        world, home = self.world, self.village()
        surgeon = self.village(home).first
        for role, person in TEAM.items():
            await Theatre(world.county.node).issue(person, SCOPE_OF_ROLE[role])
        patient = await self.register(home.first)
        await self.grant(home.first, patient, surgeon)
        theatre = Theatre(surgeon.node, bytes.fromhex(patient.id))
        await theatre.operate()
        for site in (surgeon.site, home):
            await world.spread(site)
        for device in (surgeon, home.first):
            shown = await device.ask("surgery.show", surgery=theatre.surgery.hex())
            self.truth.operation(device, shown)

    # --- theft ----------------------------------------------------------------------------------

    async def a_theft(self):
        """A laptop that has news of its own, and reads another village's patient, is stolen."""
        world, site = self.world, self.village(*(e for e in self.world.villages if e.count > 3))
        stolen, other = site.devices[-1], self.village(site)
        is_first = len(site.devices) > 1 and self.happens("the validator is stolen", 0.4)
        stolen = site.first if is_first else stolen
        given, kept = await self.stocked(site, 2)
        await self.hand_out(site, given)
        own, foreign = await self.register(stolen), await self.with_secret(other)
        await self.grant(other.first, foreign, stolen)
        is_twice = len(site.devices) == 1 and self.happens("its replacement is stolen too", 0.3)
        stays_home = await self.with_secret(site) if is_twice else None
        is_mislaid = stolen is site.first and self.happens("its last drive is mislaid", 0.3)
        [late] = await self.stocked(site) if is_mislaid else [""]
        await self.cut_off(stolen)
        taker = await self.hand_out(site, late) if late else None
        if late:
            await world.plug_drive(stolen, site, "mislaid")
        await self.allergy(stolen, own)
        await self.steal(stolen)
        if is_first:
            await world.promote(site.first)
        await world.wait(self.dice.choice([5, 30, 960]))
        await self.revoke(stolen)
        await self.visit(other.first, own)
        await self.check_chart(other.first, own)
        if not site.devices:
            await world.replace(stolen)
        elif is_first:
            await world.settle()
        await self.check_chart(site.first, own)
        for serial, status in ((given, "dispensed"), (kept, "held")):
            answer = await self.check_pack(site.first, serial)
            self.truth.require(answer["status"] == status, serial, site.first, "lost its stock")
        await self.check_rights(own, stolen)
        await self.check_chart(other.first, own)
        await self.check_rights(foreign, stolen, *site.devices[: site.count > 1])
        if late:
            await self.a_drive_turns_up(site, late, taker)
        if stays_home:
            await self.a_second_theft(site, stays_home, given)

    async def steal(self, stolen):
        await self.world.stop(stolen)
        stolen.site.devices.remove(stolen)
        self.lose_work_of(stolen)

    def lose_work_of(self, device):
        """All that no running computer has."""
        world, rest = self.world, [each.node for each in self.world.every if each.node]

        def is_elsewhere(entry):
            return any(each.find(bytes.fromhex(entry)) for each in rest)

        self.truth.stolen(device.name, is_elsewhere)
        world.written = [(by, e) for by, e in world.written if by is not device or is_elsewhere(e)]

    async def a_drive_turns_up(self, site, serial, patient):
        """It has a hand-over that the stolen laptop wrote before the theft."""
        await self.world.plug_drive(self.world.county, site, "mislaid")
        await self.world.settle()
        for device in (site.first, self.world.county):
            answer = await self.check_pack(device, serial)
            self.truth.require(not answer["verified"], serial, device, "verifies a given pack")
        listed = await site.first.ask("drugs.patients", gtin=GTIN, lot=serial.partition("S")[0])
        self.truth.require(patient in str(listed), serial, site.first, "would not call its patient")

    async def a_second_theft(self, site, patient, given):
        """The third laptop reads a patient whose card only the first has seen."""
        await self.world.spread(site)
        await self.steal(stolen := site.first)
        await self.revoke(stolen)
        await self.world.replace(stolen)
        is_open = RESTRICTED in await self.shown_at(site.first, patient)
        self.truth.require(is_open, patient.name, site.first, "cannot read its own patient")
        await self.check_pack(site.first, given)
        await self.register(site.first)

    async def revoke(self, stolen):
        world, county = self.world, self.world.office.first
        if stolen.site.origin == "kit":
            folder = world.network.folder / "kits"
            stolen.site.kit = await county.node.kits.replace_laptop(stolen.site.name, folder, CLERK)
        else:
            await world.do(
                county,
                "general.revoke",
                device=stolen.key,
                reason="key_compromised",
                keep_none=True,
            )
        self.revoked.add(stolen.name)
        await world.spread()

    # --- the end --------------------------------------------------------------------------------

    async def calm(self):
        world = self.world
        for _ in range(2):
            await world.spread()
        await asyncio.sleep(12)
        for device, entry in world.written:
            if device.name not in self.revoked:
                own = await device.ask("general.show", id=entry)
                self.truth.agreement(device, own, await world.county.ask("general.show", id=entry))
        pages = [await each.ask("general.status") for each in world.office.devices]
        for device, page in zip(world.office.devices, pages, strict=True):
            links = {row["place"]: row["link"] for row in page["places"]}
            for site in world.villages:
                is_right = (links[site.place] == "connected") == site.by_line
                self.truth.require(
                    is_right, "page", device, f"calls {site.name} {links[site.place]}"
                )


def faults_of(seed: int, only: str = "") -> list[str]:
    """What the judges find in one seed's county; if anything, its shape and story come first.

    ``only`` names episodes that are played in place of the seed's three.
    """

    async def play(move_wall):
        async with local_network() as network:
            story = Story(world := World(Random(seed), network, patch, move_wall), seed)
            try:
                await world.begin()
                await story.play(only)
            except (Stalled, P2pmedError) as error:
                steps = (each.name for each in traceback.extract_tb(error.__traceback__)[1:7])
                world.truth.faults.append(f"it stops in {'/'.join(steps)}: {error!r}")
            finally:
                await world.close()
        assert world.truth.judged or world.truth.faults
        return world.truth.faults and [
            f"seed {seed}: {world}",
            str(story.told),
            *world.truth.faults,
        ]

    with pytest.MonkeyPatch.context() as patch:
        return skipping_time.run(play, seed, slack_ms=SLACK_MS)
