"""A plain model of who reads what in a clinic, and generated histories that are judged by it.

Each step of a history acts on real laptops, and then tells the model. A fact is a marker: a word
in a diagnosis, or the name on a prescription. Afterwards every laptop looks for every marker, by
call, feed and page. The model says for each whether it must, may or must not be found.

Another module extends ``World``: its ``steps`` are the methods that a history draws from, and
``judge`` lists the faults.
"""

from __future__ import annotations

import json
import random
from contextlib import aclosing, suppress
from dataclasses import dataclass, field

from one_clinic import place_of
from served_pages import pages_of

from p2pmed.errors import P2pmedError
from p2pmed.functions.answers import plain
from p2pmed.medical import Category, CaughtUp

FAMILIES = ("Khin", "Moe", "Thida", "Zaw", "Nanda", "Htwe", "Lwin", "Phyu", "Sanda", "Yamin")


@dataclass
class Patient:
    family: str
    id: bytes
    card: str
    registrar: str
    has_said_no: bool = False
    is_back: bool = False
    """She has granted again, for a day and for the ordinary categories."""


@dataclass
class Fact:
    word: str
    patient: Patient
    author: str
    is_prescription: bool = False
    only_at: str = ""
    """The laptop on which a policy keeps it."""
    held_by: set[str] = field(default_factory=set)
    """The laptops that left the clinic with it, or before its author knew of that."""


@dataclass
class Model:
    """Knows no key and no transaction."""

    clinic: list[str]
    outside: dict[str, str]
    """By laptop: waiting, refused, put out or stolen."""
    strict: set[str] = field(default_factory=set)
    """The laptops whose policy keeps HIV entries on the device."""
    patients: list[Patient] = field(default_factory=list)
    facts: list[Fact] = field(default_factory=list)

    def leave(self, laptop, how):
        self.clinic.remove(laptop)
        self.outside[laptop] = how
        for fact in self.facts:
            fact.held_by.add(laptop)

    def reads(self, laptop, fact):
        """True: it must find the marker. False: it must not. None: either is right."""
        patient, state = fact.patient, self.outside.get(laptop)
        if state == "stolen":
            return False
        if state == "put out":
            return self._keeps(laptop, fact)
        if state:
            return laptop == fact.author
        if self.outside.get(patient.registrar) in ("waiting", "refused") or patient.has_said_no:
            return False
        if fact.only_at:
            return None if laptop == fact.only_at and patient.is_back else laptop == fact.only_at
        return True

    def _keeps(self, laptop, fact):
        if laptop not in fact.held_by:
            return False
        is_plain = not (fact.only_at or fact.patient.has_said_no or fact.patient.is_back)
        return True if is_plain and fact.author == laptop else None


class World:
    """Real laptops beside the model. A step returns whether it could be taken."""

    steps = (
        *("write", "write", "register", "admit", "admit", "refuse", "renew", "put_out"),
        *("steal", "say_no", "grant_again", "write_cut_off", "usurp"),
    )

    def __init__(self, laptops, county, seed):
        self.laptops, self.county, self.dice = laptops, county, random.Random(seed)
        self.nodes, self.log = {}, []

    async def begin(self, names="ABC", strict=""):
        for name in names:
            self.nodes[name] = await self.laptops.open(name)
        self.model = Model([names[0]], dict.fromkeys(names[1:], "waiting"), {*strict})
        for name in strict:
            await self.nodes[name].consent.hand_out(category=Category.HIV_STI, audiences=["device"])
        await self.sync()
        self.place = place_of(self.nodes[names[0]])
        for name in names[1:]:
            await self.nodes[name].facility.join(self.place)
        await self.sync()

    async def sync(self):
        await self.laptops.sync(self.county, *self.nodes.values())

    async def take(self, step, *arguments):
        if await getattr(self, step)(*arguments):
            self.log.append((step, *arguments))
            await self.sync()

    async def wander(self, count):
        if not self.model.patients:
            await self.take("register")
        while len(self.log) < count:
            await self.take(self.dice.choice(self.steps))

    async def generated_faults(self, seed):
        """Judge one generated history. In every fourth, a newcomer has a stricter policy."""
        self.dice.seed(seed)
        await self.begin("ABCD", strict="C" if seed % 4 == 3 else "")
        for name in self.model.strict:
            await self.take("register", name)
            await self.take("admit", name)
        for count in (6, 12):  # at its end, many a history has only one laptop left
            await self.wander(count)
            if faults := await self.judge():
                break
        return faults

    def pick(self, among):
        among = list(among)
        return self.dice.choice(among) if among else None

    def outsider(self, *states):
        return self.pick(name for name, state in self.model.outside.items() if state in states)

    def treated(self):
        """The clinic's patients who have not said no."""
        away = [name for name, e in self.model.outside.items() if e in ("waiting", "refused")]
        return [e for e in self.model.patients if e.registrar not in away and not e.has_said_no]

    async def register(self, at=""):
        model = self.model
        if len(model.patients) == len(FAMILIES):
            return False
        at = at or self.pick([*model.clinic, self.outsider("waiting") or model.clinic[0]])
        node, family = self.nodes[at], FAMILIES[len(model.patients)]
        person = {"given": ["Su"], "birth_date": "1985-04-05", "gender": "female"}
        made = await node.registration.receive(family=family, another_person=True, **person)
        card = (await node.cards.make(made.patient)).text
        model.patients.append(patient := Patient(family, made.patient, card, at))
        await self._record(at, patient)
        if at in model.strict:
            await node.visits.record(patient.id, diagnoses=[word := f"HIV infection of {family}"])
            model.facts.append(Fact(word, patient, at, only_at=at))
        elif not model.strict:  # such a policy keeps all earlier prescriptions back
            await node.prescriptions.issue(patient.id, "Amlodipine 5 mg", "1", times=1, days=30)
            model.facts.append(Fact(family, patient, at, is_prescription=True))
        return True

    async def _record(self, at, patient):
        word = f"Cough of kind {len(self.model.facts) + 100}"
        await self.nodes[at].visits.record(patient.id, diagnoses=[word])
        self.model.facts.append(Fact(word, patient, at))

    async def write(self, at=""):
        if patient := self.pick(self.treated()):
            await self._record(at or self.pick(self.model.clinic), patient)
        return bool(patient)

    async def admit(self, name=""):
        if not (name := name or self.outsider("waiting")):
            return False
        await self.nodes[self.pick(self.model.clinic)].facility.admit(self.nodes[name].key)
        del self.model.outside[name]
        self.model.clinic.append(name)
        return True

    async def refuse(self, name=""):
        if name := name or self.outsider("waiting"):
            await self.nodes[self.pick(self.model.clinic)].facility.refuse(self.nodes[name].key)
            self.model.outside[name] = "refused"
        return bool(name)

    async def renew(self):
        """The page's button adds nobody; the command would admit those who wait."""
        node = self.nodes[self.pick(self.model.clinic)]
        if self.outsider("waiting"):
            async with pages_of(node) as pages:
                assert (await pages.post("/acts/patient.facility", press=""))[0] == 200
        else:
            await node.consent.renew()
        return True

    async def usurp(self):
        """A laptop that is not the clinic tries to make itself that."""
        name = self.outsider("waiting", "refused", "put out")
        if name and place_of(node := self.nodes[name]) == self.place:
            for attempt in (node.consent.renew, lambda: node.facility.put_out(self._first().key)):
                with suppress(P2pmedError):
                    await attempt()
        return bool(name)

    def _first(self):
        return self.nodes[self.model.clinic[0]]

    def _two(self, at="", name=""):
        if len(self.model.clinic) < 2:
            return None
        return (at, name) if at else self.dice.sample(self.model.clinic, 2)

    async def put_out(self, at="", name=""):
        if pair := self._two(at, name):
            await self.nodes[pair[0]].facility.put_out(self.nodes[pair[1]].key)
            self.model.leave(pair[1], "put out")
        return bool(pair)

    async def write_cut_off(self):
        """One laptop registers a patient while another puts it out, unknown to it."""
        if not (pair := self._two()) or not await self.register(pair[1]):
            return False
        if self.dice.random() < 0.5:
            return await self.put_out(*pair)
        await self.say_no(pair[0], [e for e in self.treated() if e is not self.model.patients[-1]])
        return True

    async def steal(self, name=""):
        if len(self.model.clinic) < 2:
            return False
        self.model.leave(name := name or self.pick(self.model.clinic), "stolen")
        itself, stolen = self.county.service("itself"), self.nodes[name].key
        staying = tuple(self.nodes[e].key for e in self.model.clinic)
        await itself.revoke(stolen, keep=staying, keep_none=not staying)
        return True

    async def say_no(self, at="", among=None):
        if not (patient := self.pick(self.treated() if among is None else among)):
            return False
        node = self.nodes[at or self.pick(self.model.clinic)]
        await node.consent.withdraw(patient.id, node.opener.grants(patient.id)[0].id, own=True)
        patient.has_said_no = True
        return True

    async def grant_again(self):
        if patient := self.pick(each for each in self.model.patients if each.has_said_no):
            node = self.nodes[self.pick(self.model.clinic)]
            await node.consent.treat(patient.id, card=await node.cards.open(patient.card))
            patient.has_said_no, patient.is_back = False, True
        return bool(patient)

    async def judge(self):
        """Each leak, each rightful reader who is shut out, and each wrong list of computers."""
        faults = []
        for name, node in self.nodes.items():
            for way, (records, sheets) in (await self._texts(node)).items():
                for fact in self.model.facts:
                    text = sheets if fact.is_prescription else records
                    expected = self.model.reads(name, fact)
                    if text is not None and expected not in (None, fact.word in text):
                        fault = "is shut out of" if expected else "reads"
                        faults.append(f"{name} {fault} {fact.word} by {way}")
        for name in self.model.clinic:
            shown = sorted(each.name for each in (await self.nodes[name].facility.show()).devices)
            if shown != sorted(self.model.clinic):
                faults.append(f"{name} lists {shown}")
        return faults

    async def _texts(self, node):
        """By way of asking: all records as text, and all prescriptions."""
        records = []
        for patient in self.model.patients:
            with suppress(P2pmedError):
                records += [each.resource for each in await node.patients.timeline(patient.id)]
        sheets = json.dumps(plain(await node.prescriptions.listed()), default=str)
        return {
            "call": (str(records), sheets),
            "feed": (await _feed(node), None),
            "page": await self._pages(node),
        }

    async def _pages(self, node):
        async with pages_of(node) as pages:
            charts = [(await pages.post("/find", who=e.family))[2] for e in self.model.patients]
            return "".join(charts), (await pages.post("/acts/prescription.list", press=""))[2]


async def _feed(node):
    found = []
    async with aclosing(node.patients.changes()) as events:
        async for event in events:
            if isinstance(event, CaughtUp):
                break
            found += [each.resource for each in getattr(event, "records", ())]
    return str(found)
