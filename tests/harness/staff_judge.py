"""The staff's half of the clinic's judge: a plain model of what each may do on each laptop.

``WholeWorld`` adds its steps and its verdict to those of ``clinic_judge.py``.
"""

import html
import re
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from itertools import count
from typing import NamedTuple
from uuid import uuid4

import aiohttp
from clinic_judge import World
from homes import PASSPHRASE
from terminal import work_as

from p2pmed.app.web.server import serve_http
from p2pmed.errors import Locked
from p2pmed.functions.roles import StaffRole

OWNER, NAMES, MARKER = "Dr Hla", ("Aye", "Mya", "Zaw"), "Zebrapox"
WORDS = "seven quiet river stones"
MAY = {
    "reception": {"registers"},
    "nurse": {"registers", "reads"},
    "prescriber": {"registers", "reads"},
    "pharmacist": set(),
    "storekeeper": set(),
    "administrator": {"manages"},
    "none": set(),
}
CHOICES = ((), ("reception",), ("nurse",), ("pharmacist",), ("nurse", "administrator"))


def rights(roles):
    return set().union(*(MAY[each] for each in roles or MAY))


class Sought(NamedTuple):
    """A marker in a patient's diagnosis."""

    patient: bytes
    family: str
    word: str


@dataclass(eq=False)
class Fact:
    """A decision about a person, or the making of an account."""

    name: str
    kind: str  # roles, brought, removal, return, account
    roles: tuple = ()
    seen: frozenset = frozenset()
    by: str = ""
    """The administrator who changed roles, or removed."""
    lowers: bool = False
    number: int = field(default_factory=count().__next__)

    @property
    def manages(self):
        return self.kind not in ("removal", "account") and "manages" in rights(self.roles)


@dataclass(eq=False)
class Laptop:
    node: object
    name: str
    known: set = field(default_factory=set)
    accounts: dict = field(default_factory=dict)

    def open_decisions(self, name):
        about = [each for each in self.known if each.name == name and each.kind != "account"]
        counting = []
        for each in sorted(about, key=lambda fact: -fact.number):
            if any(each in later.seen for later in counting) or not self._is_silent(each):
                counting.append(each)
        about = counting or about
        return [one for one in about if not any(one in other.seen for other in about)]

    def _is_silent(self, fact):
        """Whoever took its author's management away did not know of it."""
        hers = [each for each in self.known if each.name == fact.by and each is not fact]
        return any(
            fact not in each.seen
            and not (fact.lowers and each.by == fact.name)
            and not any(each.number < e.number < fact.number and e.manages for e in hers)
            for each in hers
            if each.lowers
        )

    def is_removed(self, name):
        return any(each.kind == "removal" for each in self.open_decisions(name))

    def is_on_staff(self, name):
        return bool(self.open_decisions(name)) and not self.is_removed(name)

    def is_unconfirmed(self, name):
        """She came with a laptop, and nobody has answered which roles she should have."""
        found = self.open_decisions(name)
        return all(each.kind == "brought" and each.roles == found[0].roles for each in found)

    def has_ended(self, name):
        returns = (each for each in self.known if each.kind == "return" and each.name == name)
        return self.is_removed(name) or any(self.accounts[name] in each.seen for each in returns)

    def rights(self, name):
        if name == "keeper":
            return rights(())
        if self.has_ended(name):
            return set()
        return set.intersection(*(rights(each.roles) for each in self.open_decisions(name)))

    def administrators(self):
        return [name for name in sorted(self.accounts) if "manages" in self.rights(name)]

    def decide(self, name, kind, roles=(), by=""):
        fact = Fact(name, kind, roles, frozenset(self.known), by)
        fact.lowers = bool(by) and not fact.manages
        fact.lowers &= any(each.manages for each in self.open_decisions(name))
        self.known.add(fact)

    def forget_the_past(self):
        """It joins a clinic, and brings only its present accounts."""
        named = [each for each in self.accounts if each != "keeper"]
        roles = (Fact(e, "brought", self.open_decisions(e)[0].roles) for e in named)
        self.known = {*roles, *(self.accounts[each] for each in named)}

    def set_roles(self, name, roles):
        if is_taken := self.is_on_staff(name):
            self.node.service("staff").role(name, roles=[*map(StaffRole, roles or StaffRole)])
            self.decide(name, "roles", roles, self.node.sessions.name)
        return is_taken

    def dismiss(self, name):
        if is_taken := self.is_on_staff(name):
            self.node.service("staff").remove(name)
            self.decide(name, "removal", by=self.node.sessions.name)
        return is_taken

    async def hire(self, name, roles):
        """Without ``roles``, somebody new is given all, and a colleague none."""
        known = self.node.sessions._device_staff.accounts.stored().standing(name)
        named = roles or (() if known and not known.is_removed else StaffRole)
        await self.node.service("staff").add(
            name, words=WORDS, roles=[*map(StaffRole, named)], given=False
        )
        if not self.is_on_staff(name):
            self.decide(name, "return" if self.is_removed(name) else "roles", roles)
        elif roles and self.is_unconfirmed(name):  # it replaces nothing, so the lesser rights hold
            self.known.add(Fact(name, "roles", roles))
        self.accounts[name] = Fact(name, "account")
        self.known.add(self.accounts[name])

    def end_accounts(self):
        """The last account stays, without any right: nothing else could open the laptop."""
        ended = [name for name in self.accounts if name != "keeper" and self.has_ended(name)]
        if len(ended) == len(self.accounts):
            [stays] = self.node.desk.staff().values()
            ended.remove(stays)
        for name in ended:
            del self.accounts[name]


class StaffWorld:
    """Laptops as the browser's set-up leaves them, without keeper. One at a time may be cut off."""

    def __init__(self, laptops, meet):
        self._laptops, self._meet = laptops, meet
        self.clinic, self.apart, self.story = [], None, []

    async def begin(self):
        first = await self._new_laptop(OWNER, ())
        made = await first.node.registration.receive(
            family="Khin", given=["Su"], birth_date="1985-04-05", gender="female"
        )
        self.patient = made.patient
        await first.node.visits.record(self.patient, diagnoses=[MARKER])
        self.clinic.append(first)

    async def _new_laptop(self, first, roles, *, has_keeper=False):
        name = f"Laptop{len(self.clinic)}"
        laptop = Laptop(await self._laptops.open(name), name)
        await laptop.hire(first, roles)
        if has_keeper:
            laptop.accounts["keeper"] = None
        else:
            await work_as(laptop.node.sessions, WORDS, name=first)
            laptop.node.service("staff").remove("keeper")
        return laptop

    async def _unlock(self, laptop, name=""):
        for each in [name] if name else sorted(laptop.node.desk.staff().values()):
            if laptop.node.sessions.name != each:
                with suppress(Locked):
                    await work_as(laptop.node.sessions, _words_of(each), name=each)
            if laptop.node.sessions.name == each:
                return

    async def sync(self):
        together = [each for each in self.clinic if each is not self.apart]
        nodes, before = [each.node for each in together], None
        while before != _frontiers(nodes):
            await self._meet(*nodes)
            before = _frontiers(nodes)  # after the meeting, since each one writes new takes
            for each in together:
                if not each.node.sessions.name:
                    await self._unlock(each)
                with suppress(Locked):  # whoever had unlocked it is removed
                    await each.node.facility.settle()
        _tell_each_other(together)
        for each in self.clinic:
            each.end_accounts()

    # --- steps: each does nothing where the model knows nobody who could take it ------------

    async def admit(self, first, roles=(), *, has_keeper=False):
        await self.heal()
        new = await self._new_laptop(first, roles, has_keeper=has_keeper or bool(roles))
        others = [each.node for each in self.clinic]
        await self._unlock(self.clinic[0], OWNER)
        with suppress(Locked):  # the newcomer's only person had been removed
            await self._laptops.admit(others[0], new.node, *others[1:])
        new.forget_the_past()
        self.clinic.append(new)

    async def _manager_at(self, at, *, besides=""):
        laptop = self.clinic[at % len(self.clinic)]
        if not (managers := [each for each in laptop.administrators() if each != besides]):
            return None
        await self._unlock(laptop, managers[0])
        return laptop

    async def add(self, at, name, roles):
        if (laptop := await self._manager_at(at)) and name not in laptop.accounts:
            await laptop.hire(name, roles)

    async def role(self, at, name, roles):
        if laptop := await self._manager_at(at, besides=name):
            laptop.set_roles(name, roles)

    async def remove(self, at, name):
        if laptop := await self._manager_at(at, besides=name):
            laptop.dismiss(name)

    async def cut(self, at):
        await self.heal()
        self.apart = self.clinic[at % len(self.clinic)] if self.clinic[1:] else None

    async def heal(self):
        if self.apart:
            self.apart = None
            await self.sync()

    async def play(self, steps):
        for step, *arguments in steps:
            self.story.append((step, *arguments))
            await getattr(self, step)(*arguments)
            await self.sync()

    async def first_faults(self, steps):
        """Play a generated history, and judge it on the way, at its end, and after its cuts."""
        for part in (steps[:10], steps[10:], [("heal",)]):
            await self.play(part)
            if faults := await self.judge():
                break
        return faults

    async def judge(self):
        sought = Sought(self.patient, "Khin", MARKER)
        faults, found = await _faults_of_people(dict.fromkeys(self.clinic, sought))
        return faults + await _faults_of_staff(self.clinic, OWNER, found, self.apart)


class WholeWorld(World):
    """The whole judge: staff come and go while laptops are admitted, put out and stolen."""

    steps = (*World.steps, "hire", "hire", "hire", "set_roles", "set_roles", "dismiss")

    async def begin(self, names="ABC", strict=""):
        self.people = {}
        await super().begin(names, strict)
        for name, node in self.nodes.items():
            self.people[name] = Laptop(node, name, accounts={"keeper": None})

    async def sync(self):
        await super().sync()
        _tell_each_other([self.people[each] for each in self.model.clinic if self.people])
        for each in self.people.values():
            each.end_accounts()

    async def admit(self, name=""):
        if is_taken := await super().admit(name):
            self.people[self.model.clinic[-1]].forget_the_past()
        return is_taken

    def _working(self):
        return [e for e in self.people.values() if self.model.outside.get(e.name) != "stolen"]

    def _choice(self, at, name):
        """A laptop, which need not be the clinic's, and a name."""
        return self.people[at] if at else self.pick(self._working()), name or self.pick(NAMES)

    def _roles(self, role):
        return (role,) if role else self.pick(CHOICES)

    async def hire(self, at="", name="", role=""):
        laptop, name = self._choice(at, name)
        if is_taken := name not in laptop.accounts:
            await laptop.hire(name, self._roles(role))
        return is_taken

    async def set_roles(self, at="", name="", role=""):
        laptop, name = self._choice(at, name)
        return laptop.set_roles(name, self._roles(role))

    async def dismiss(self, at="", name=""):
        laptop, name = self._choice(at, name)
        return laptop.dismiss(name)

    async def judge(self):
        faults = await super().judge()
        of_people, found = await _faults_of_people({e: self._sought(e) for e in self._working()})
        clinic = [self.people[each] for each in self.model.clinic]
        return faults + of_people + await _faults_of_staff(clinic, "keeper", found)

    def _sought(self, laptop):
        """A diagnosis that this laptop must read, if there is one."""
        facts = (e for e in self.model.facts if not e.is_prescription and not e.only_at)
        due = (each for each in facts if self.model.reads(laptop.name, each))
        return next((Sought(e.patient.id, e.patient.family, e.word) for e in due), None)


def _frontiers(nodes):
    return [dict(each.desk.logs.frontier()) for each in nodes]


def _tell_each_other(laptops):
    known = set().union(*(each.known for each in laptops))
    for each in laptops:
        each.known = set(known)


async def _faults_of_people(sought_at):
    """Let everybody try every laptop. Returns the faults, and what each could do."""
    faults, found = [], {}
    for laptop, sought in sought_at.items():
        async with serve_http(laptop.node, 0) as port:
            for name in (OWNER, "keeper", *NAMES):
                got = await _tried(laptop.node, port, name, sought)
                due = laptop.rights(name) if name in laptop.accounts else None
                if got is not None and due is not None and sought is None:
                    got |= due & {"reads"}  # there was nothing to read
                if got != due:
                    is_leak = got is not None and (due is None or got - due)
                    what = "leak" if is_leak else "shut out"
                    faults.append(f"{what}: {name} at {laptop.name}: {got}, not {due}")
                if got is not None:
                    found[laptop.name, name] = got
    return faults, found


async def _tried(node, port, name, sought):
    """What a person can do by page, call or feed; ``None`` if she cannot sign in."""
    async with _browser(port) as go:
        if (await go("/signin", person=name, words=_words_of(name), to="/me"))[0] != 200:
            return None
        # A program in her name has her roles. Python's own calls have none.
        token = node.tokens.create(uuid4().hex, staff=name, may=("*",)).secret
        can = {
            "manages": "Add a colleague" in (await go("/staff"))[1],
            "registers": (await go("/v1/patient.register", token, family=""))[0] != 403,
        }
        if sought:
            answers = (
                await go("/find", who=sought.family),
                await go("/v1/patient.timeline", token, patient=sought.patient.hex()),
                await go("/fhir/_history?_since=2020-01-01T00:00:00Z&_count=500", token),
            )
            ways = [sought.word in text for _, text in answers]
            can |= {"reads": any(ways), f"reads only by {ways}": len({*ways}) > 1}
    return {right for right, has in can.items() if has}


async def _faults_of_staff(clinic, owner, found, apart=None):
    """The first laptop's Staff must say what people found on the others."""
    first, *others = clinic
    async with serve_http(first.node, 0) as port, _browser(port) as go:
        _, page = await go("/signin", person=owner, words=_words_of(owner), to="/staff")
    faults = []
    for laptop in others:
        shown, is_behind = _shown_of(page, laptop.name)
        real = {name: got for (at, name), got in found.items() if at == laptop.name}
        if apart not in (first, laptop):
            if is_behind or shown != real:
                faults.append(f"Staff: {laptop.name} applies {real}, not {shown}")
        elif not is_behind and any(each.kind != "account" for each in first.known - laptop.known):
            faults.append(f"Staff: {laptop.name} has not heard, and is not named")
    return faults


TITLES = {"Reception": "reception", "Nurse": "nurse", "Doctor": "prescriber"}
TITLES |= {"Administrator": "administrator"}


def _shown_of(page, laptop):
    """The rights that Staff shows for a laptop's accounts, and whether it calls it behind."""
    part = re.search(rf"(?s)<h3><bdi>{laptop}</bdi>.*?</section>", page)
    text, shown = html.unescape(part[0]) if part else "", {}
    for name, words in re.findall(r"(?s)<li><bdi>(.*?)</bdi>(.*?)</li>", text):
        roles = [role for title, role in TITLES.items() if title in words] or ["none"]
        shown[name] = rights(() if "May do everything" in words else roles)
    return shown, "has not received" in text


def _words_of(name):
    return PASSPHRASE if name == "keeper" else WORDS


@asynccontextmanager
async def _browser(port):
    origin, jar = f"http://127.0.0.1:{port}", aiohttp.CookieJar(unsafe=True)
    async with aiohttp.ClientSession(origin, cookie_jar=jar) as client:

        async def go(path, token="", **form):
            method = "POST" if form else "GET"
            head = {"Authorization": f"Bearer {token}"} if token else {"Origin": origin}
            body = {"json" if token else "data": form or None}
            async with client.request(method, path, headers=head, **body) as page:
                return page.status, await page.text()

        yield go


def staff_history(dice, length):
    """Steps for ``StaffWorld.play``. Few names, so that decisions meet."""

    def step():
        at, name, roles = dice.randrange(6), dice.choice(NAMES), dice.choice(CHOICES)
        kinds = [("add", at, name, roles), ("role", at, name, roles), ("remove", at, name)]
        return dice.choices([*kinds, ("cut", at), ("heal",)], (5, 5, 2, 2, 1))[0]

    steps = [step() for _ in range(length)]
    for at in (2, dice.randrange(3, length)):
        steps.insert(at, ("admit", dice.choice(NAMES), dice.choice(CHOICES[:3])))
    return steps
