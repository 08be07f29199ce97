"""A clinic's laptop, of 0.8.0 or later, that takes one of ``Steps`` for each line of JSON."""

import asyncio
import html
import json
import os
import re
import sys
from contextlib import asynccontextmanager, nullcontext
from pathlib import Path

import aiohttp

import p2pmed
from p2pmed.functions.answers import plain
from p2pmed.functions.roles import StaffRole
from p2pmed.medical import Demographics, PatientName
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.node.operations import Arguments, operations

try:
    from p2pmed.app.web.server import serve_http
except ImportError:  # before 0.10.0
    from p2pmed.web.server import serve_http

WORDS = os.environ["P2PMED_PASSPHRASE"]
PAGES = "/staff", "/cashier"
DIAGNOSIS = "HIV infection"


def inner(service, name):
    """An inner member, which has had its underscore since 0.10.0."""
    return getattr(service, f"_{name}", None) or getattr(service, name)


class Steps:
    """Patients are named by their family names."""

    def __init__(self, node, port):
        self.node, self.staff, self.origin = node, node.service("staff"), f"http://127.0.0.1:{port}"

    def as_command(self):
        """Act as whoever is signed in now. Nobody else may sign in within the block."""
        return inner(self.node.sessions, "serving")()

    async def found(self):
        await self.node.found_mesh([self.node.key], name="Mu")

    async def has_edition_12(self):
        return self.node.desk.knows("access.decline", 1)

    async def ends(self):
        """How far each log is here, once this laptop has done its background work."""
        await self.node.catch_up()
        if self.node.sessions.unlocked:
            await self.node.facility.settle()
        return sorted((log.to_bytes().hex(), end) for log, end in self.node.desk.logs.frontier())

    async def unlock(self, name):
        await self.node.sessions.unlock(WORDS, name=name)

    async def hire(self, name, *roles):
        await self.staff.add(name, words=WORDS, roles=roles, given=False)

    async def role(self, name, *roles):
        self.staff.role(name, roles=roles)

    async def remove(self, name):
        self.staff.remove(name)

    async def ask(self):
        await self.node.facility.join("shan/mu")

    async def admit(self, name):
        await self.node.facility.admit(self.node.desk.device(name))

    async def share_key(self):
        await self.node.consent.facility.publish()

    async def treat(self, family):
        about = {"family": family, "birth_date": "1985-04-05", "gender": "female"}
        patient = (await self.node.registration.receive(**about, another_person=True)).patient
        await self.node.visits.record(patient, diagnoses=[DIAGNOSIS])
        dose = {"times": 1, "days": 30, "because": "known"}
        await self.node.prescriptions.issue(patient, "Dolutegravir 50 mg tablet", "1", **dose)

    async def work(self, count):
        """Fill the log, as weeks of work do: notes are read in batches."""
        patients, names = self.node.patients, (PatientName(family="Other"),)
        people = (Demographics(patient=patients.new_pseudonym(), names=names) for _ in range(count))
        await asyncio.gather(*map(patients.register, people))

    async def reads(self, *families):
        """Those whom the search finds, and whose diagnosis and prescription open here."""
        listed, found = str(plain(await self._call("prescription.list"))), []
        for family in families:
            for each in (await inner(self.node.search, "patients")(name=family)).patients:
                items = await self.node.patients.timeline(each.patient)
                if family in listed and any(
                    DIAGNOSIS.encode() in (e.resource or b"") for e in items
                ):
                    found.append(family)
        return found

    async def rights(self, family):
        """By account: its roles, and which calls and pages let it in."""
        with self.as_command():
            [known, *_] = (await inner(self.node.search, "patients")(name=family)).patients
            before, names, found = self.node.sessions.name, await self.roles(), {}
        for name in names:
            await self.unlock(name)
            with self.as_command():
                roles, calls = (await self.roles())[name], await self._calls(known.patient.hex())
            found[name] = [roles, calls, await self._pages(name, family)]
        await self.unlock(before)
        return found

    async def roles(self):
        """All roles are none here, as 0.8.0 lists them."""
        every = {each["name"]: each["roles"] for each in self.staff.list().staff}
        return {name: [] if len(held) == len(StaffRole) else held for name, held in every.items()}

    async def _call(self, name, **values):
        return await operations()[name](self.node, Arguments(values), lambda _: None)

    async def _calls(self, patient):
        calls = {"security.sessions": {}, "patient.timeline": {"patient": patient}}
        calls |= {"drugs.stock": {}, "cashier.unpaid": {}, "prescription.list": {}}
        allowed = []
        for name, values in calls.items():
            try:
                await self._call(name, **values)
            except p2pmed.errors.Denied:
                continue
            allowed.append(name)
        return allowed

    async def _pages(self, name, family):
        async with self._browser(name) as go:
            opened = [each for each in PAGES if (await go(each))[0] == 200]
            return opened + [DIAGNOSIS] * (DIAGNOSIS in (await go("/find", who=family))[1])

    @asynccontextmanager
    async def _browser(self, name):
        jar, head = aiohttp.CookieJar(unsafe=True), {"Origin": self.origin}
        async with aiohttp.ClientSession(self.origin, cookie_jar=jar, headers=head) as client:

            async def go(path, **form):
                method = "POST" if form else "GET"
                async with client.request(method, path, data=form or None) as page:
                    return page.status, await page.text()

            assert (await go("/signin", person=name, words=WORDS, to="/today"))[0] == 200
            yield go

    async def page(self, path, form=None):
        """The status and the markup that whoever is unlocked gets."""
        async with self._browser(name := self.node.sessions.name) as go:
            status, markup = await go(path, **(form or {}))
        await self.unlock(name)
        return status, html.unescape(re.sub(r"\s+", " ", markup))


def enrol(home):
    if not (authority := home.parent / "authority").exists():
        create_network(authority, "Shan", WORDS, cheap=True)
    init_home(home, name=home.name, roles=["clinic"], place="shan/mu", passphrase=WORDS, cheap=True)
    self_enrol(authority, WORDS, home, WORDS)


async def main(home, _, port, *peers):
    mesh = p2pmed.MeshPolicy(auto=False, follow=True)
    config = p2pmed.Config(
        host="127.0.0.1", port=int(port), discovery=False, peers=peers, mesh=mesh
    )
    opening = p2pmed.open_node(home, passphrase=WORDS, config=config)
    async with opening as node, serve_http(node, 0) as pages:
        print(json.dumps(node.port), flush=True)
        while line := (await asyncio.to_thread(sys.stdin.readline)).strip():
            step, *arguments = json.loads(line)
            steps = Steps(node, pages)
            with nullcontext() if step in ("unlock", "rights") else steps.as_command():
                told = await getattr(steps, step)(*arguments)
            print(json.dumps(told), flush=True)


if not Path(sys.argv[1]).exists():
    enrol(Path(sys.argv[1]))
asyncio.run(main(*sys.argv[1:]))
