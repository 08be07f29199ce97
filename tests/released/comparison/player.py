"""Plays cases with whichever p2pmed is importable, and writes down the facts of each.

The arguments are the files of cases and of answers. Steps use only what the last release offers.
The date and all entropy are fixed, so a commit's answers can be kept.
"""

import asyncio
import html
import inspect
import io
import json
import logging
import os
import re
import sys
import traceback
from collections import Counter
from contextlib import AsyncExitStack, chdir, redirect_stdout, suppress
from datetime import date
from decimal import Decimal
from itertools import count, permutations
from pathlib import Path
from tempfile import mkdtemp

import aiohttp
import probes
import skipping_time

import p2pmed
from p2pmed import medical
from p2pmed.app.backup.backup_file import back_up_stopped, restore_home
from p2pmed.app.web.server import serve_http
from p2pmed.functions.answers import plain
from p2pmed.identity.persons import PersonKeys
from p2pmed.testing import PASSPHRASE, homes, local_network

NUMBERS = count(1000)
DOSAGE = "dose unit evening_dose times frequency every days route lasting amount directions steps"
VILLAGE = {
    "county": ("county", "shan"),
    "clinic": ("clinic", "shan/mu"),
    "desk": ("clinic", "shan/mu"),
    "pharmacy": ("pharmacy", "shan/mu"),
    "town": ("pharmacy", "shan/town"),
}


class UnknownFieldError(Exception):
    """A case has a field of a later version."""


def decoded(value):
    """The inverse of ``cases.encoded``."""
    if isinstance(value, list):
        return tuple(map(decoded, value))
    if not isinstance(value, dict):
        return value
    fields = {name: decoded(each) for name, each in value.items() if name != "$"}
    makers = {None: dict, "date": date, "Decimal": Decimal}
    make = makers.get(value.get("$")) or getattr(medical, value["$"])
    if fields.keys() - getattr(make, "__struct_fields__", fields):
        raise UnknownFieldError
    return make(**fields)


def picked(answer, names):
    fields = plain(answer)
    return {name: fields[name] for name in names.split()}


def flat(name, value):
    """One fact for each leaf, so that a correction can name just that one."""
    if not isinstance(value, dict):
        return {name: value}
    return {k: e for key, each in value.items() for k, e in flat(f"{name}.{key}", each).items()}


def _member(service, name):
    """A service's public member of this name, or else its inner one."""
    return getattr(service, name, None) or getattr(service, f"_{name}")


def found_at(value, path):
    """A field of an answer, or of each item of a list. ``#`` counts, and ``a+b`` joins two."""
    if path == ["#"]:
        return len(value)
    if not path or value is None:
        return plain(value)
    if isinstance(value, list | tuple):
        return sorted((found_at(each, path) for each in value), key=repr)
    if "+" in path[0]:
        return " | ".join(str(found_at(value, [each])) for each in path[0].split("+"))
    return found_at(getattr(value, path[0]), path[1:])


def by_name(pairs):
    """A dict in which equal names are numbered."""
    found, seen = {}, Counter()
    for name, value in sorted(pairs, key=repr):
        seen[name] += 1
        found[name if seen[name] == 1 else f"{name} #{seen[name]}"] = value
    return found


def measured(value):
    if isinstance(value, dict) and value.get("value") is not None:
        return f"{value['comparator']}{value['value']:g} {value['unit']}"
    return value


class Facility:
    """A node. Its public methods are the steps of cases; each returns its facts."""

    def __init__(self, network, stack, move_wall):
        self._network, self._stack, self._move_wall = network, stack, move_wall
        self._devices, self._answers = {}, {}
        self._others, self._shelf, self._client = {}, Counter(), None

    async def _open(self, home):
        opening = p2pmed.open_node(home, passphrase=PASSPHRASE, network=False)
        return await self._stack.enter_async_context(opening)

    async def open(self, role, stock=()):
        self.home = self._network.home(role, place="shan" if role == "county" else "shan/mu")
        self.node = await self._open(self.home)
        await self.node.medicines.adopt()
        for name in stock:
            await self.node.stock.receive(name, "900000", lot="L1", day=date(2026, 9, 1))

    async def restore(self):
        await self._stack.aclose()
        back_up_stopped(self.home, backup := self.home.with_suffix(".backup"))
        restore_home(backup, restored := self.home.with_suffix(".restored"))
        self.node = await self._open(restored)

    async def call(self, operation, *given):
        service, method = operation.split(".")
        await _member(getattr(self.node, service), method)(*given)

    # --- care -----------------------------------------------------------------------------------

    async def register(self, born, gender):
        self.patient, self.visits = self.node.patients.new_pseudonym(), []
        self.name = "Wang " + "".join("bdfgklmnst"[int(e)] + "a" for e in str(next(NUMBERS)))
        who = {"names": (medical.PatientName(text=self.name),), "birth_date": born}
        await self.node.patients.register(
            medical.Demographics(patient=self.patient, gender=gender, **who)
        )
        await self.used()

    def _saved(self, saved):
        self.visits.append(saved.receipt.id)
        facts = {"held": len(saved.held_orders), "stopped": sorted(saved.held_because)}
        facts |= {"questions": len(saved.questions), "danger": plain(saved.danger)["level"]}
        return facts | {"restricted": sorted(saved.closed)}

    async def save(self, visit, happened=False):
        return self._saved(await self.node.visits.save(self.patient, visit, happened=happened))

    async def record(self, fields):
        return self._saved(await self.node.visits.record(self.patient, **fields))

    async def amend(self, visit):
        return self._saved(await self.node.visits.amend(self.visits.pop(), visit, happened=True))

    async def withdraw(self):
        await self.node.visits.withdraw(self.visits.pop(), reason="typing-error")

    async def give(self, fields):
        given = await self.node.medicines.give(self.patient, **fields)
        return picked(given.check, "medicine quantity directions")

    async def prescribe(self, fields):
        return picked(await self.node.prescriptions.issue(self.patient, **fields), "quantity")

    async def add(self, resource):
        text = json.dumps(resource).replace("Patient/", f"Patient/{self.patient.hex()}")
        await self.node.patients.add(text.encode(), patient=self.patient)

    async def load_form(self, form):
        (file := Path(mkdtemp(dir=self._network.folder), "form.json")).write_text(json.dumps(form))
        await self.node.forms.load(str(file))

    async def vaccinate(self, vaccine, day):
        await self.node.vaccines.elsewhere(self.patient, vaccine, day)

    # --- what people then see -------------------------------------------------------------------

    async def read(self):
        visit = (await self.node.visits.read(self.visits[-1])).visit
        tests = [(e["name"], measured(e["result"])) for e in plain(visit.tests)]
        return picked(visit, "complaints procedures takes stopped note next_visit") | {
            "order": by_name((each.medicine, picked(each, DOSAGE)) for each in visit.orders),
            "tests": sorted(f"{name} = {result}" for name, result in tests),
            "diagnoses": sorted(each.text for each in visit.diagnoses),
            "measured": {n: measured(e) for n, e in plain(visit.measurements).items() if e},
        }

    async def chart(self):
        chart = plain(await self.node.charts.show(self.patient))
        facts = {name: chart[name]["state"] for name in ("death", "pregnancy")}
        for name in ("must_not_have", "problems", "medicines"):
            lines = [
                f"{e['text']} ({e['state']}, until {e['until']}{', ran out' * e['ran_out']})"
                for e in chart[name]["lines"]
            ]
            facts[name] = sorted(lines) or chart[name]["state"]
        return facts | {"grams": chart["grams"]}

    async def check(self, medicine, dose="1", times=2):
        found = await self.node.medicines.check(self.patient, medicine, dose, times=times, days=3)
        outcomes = {each["name"]: each["outcome"] for each in plain(found.checks)}
        return outcomes | {"warns": bool(found.against), "grave": found.grave}

    async def bill(self):
        bill = await self.node.cashier.bill_of(self.patient)
        return sorted(f"{e.name}: {e.quantity} ({e.amount}) costs {e.due}" for e in bill.lines)

    async def used(self):
        """What has left the shelf since the patient came."""
        before, self._shelf = self._shelf, Counter()
        for each in self.node.stock.show().lying:
            self._shelf[each.item] += each.quantity
        before.subtract(self._shelf)
        return sorted(f"{name}: {many}" for name, many in before.items() if many)

    async def vaccines(self):
        card, due = await self.node.vaccines.show(self.patient), await self.node.vaccines.due()
        lines = [f"{each.vaccine} {each.dose} {each.stand}" for each in card.lines]
        return {"card": lines, "missing": [each.missing for each in due.people]}

    async def _post(self, path, form):
        if self._client is None:
            port = await self._stack.enter_async_context(serve_http(self.node, 0))
            origin = f"http://127.0.0.1:{port}"
            how = {"cookie_jar": aiohttp.CookieJar(unsafe=True), "headers": {"Origin": origin}}
            self._client = aiohttp.ClientSession(origin, **how)
            self._stack.push_async_callback(self._client.close)
            await self._post("/signin", {"person": "keeper", "words": PASSPHRASE, "to": "/find"})
        async with self._client.post(path, data=form, raise_for_status=True) as page:
            return page.url.path, html.unescape(await page.text())

    async def letter(self, words):
        """Which of these words a referral on paper has, with the form's own choices."""
        path, page = await self._post("/find", {"who": self.name})
        handle = (re.match(r"/p/(\w+)", path) or re.search(r'href="/p/(\w+)', page))[1]
        form = {"to": "/paper", "name": "County hospital", "question": "Please advise"}
        _, page = await self._post(f"/refer?for={handle}", form | {"with": ["needed", "results"]})
        letter = page.partition("<article")[2].partition("</article>")[0]
        assert self.name in letter
        return {each: each in letter for each in words}

    async def page(self, path, pattern):
        """What a pattern finds in a page's text. ``HANDLE`` in the path is the patient's."""
        at, found = await self._post("/find", {"who": self.name})
        handle = (re.match(r"/p/(\w+)", at) or re.search(r'href="/p/(\w+)', found))[1]
        async with self._client.get(path.replace("HANDLE", handle), raise_for_status=True) as page:
            text = html.unescape(re.sub("<[^>]*>", " ", await page.text()))
        return re.findall(pattern, " ".join(text.split()))

    # --- tables ---------------------------------------------------------------------------------

    async def preview(self, kind, table, choose):
        return {"ready": (await self.node.tables.preview(kind, table, choose=choose)).ready}

    async def load(self, kind, table, choose):
        await self.node.tables.load(kind, table, choose=choose)

    async def price(self, name):
        return self.node.prices.check(name, "1", currency="CNY").listed

    async def shelf(self):
        return {e.lot: picked(e, "item amount expiry") for e in self.node.stock.show().lying}

    # --- who reads what -------------------------------------------------------------------------

    async def meet(self, *devices):
        """Add devices, each given as its role and place, and let all exchange their entries."""
        for role, place in map(str.split, devices):
            self._others[f"{role} {place}"] = await self._open(
                self._network.home(role, place=place)
            )
        file = self._network.folder / "carried.bundle"
        for other in self._others.values():
            for sender, receiver in permutations((other, self.node)):
                await sender.service("bundles").export(file, force=True)
                await receiver.service("bundles").take_in(file)
                await receiver.catch_up()

    async def grant(self, device, categories):
        reader = self._others[device].keys.box_public
        chosen = tuple(medical.Category[each] for each in categories)
        await self.node.consent.grant(self.patient, reader, categories=chosen)

    async def refer(self, place, categories):
        chosen = tuple(medical.Category[each] for each in categories)
        await self.node.referrals.send(self.patient, place, reason="Back pain", categories=chosen)

    async def ship(self, device, gtin, serials):
        await self.node.drugs.ship(self._others[device].key, gtin, serials)

    async def name_records(self):
        """Make ``@records`` the ids of the patient's clinical records."""
        items = await self.node.patients.timeline(self.patient)
        self._answers["records"] = tuple(each.id for each in items if each.kind != "Patient")

    async def name_entries(self):
        """Like ``name_records``, with her prescriptions too."""
        items = await self.node.timelines.of(self.patient)
        self._answers["records"] = tuple(each.id for each in items if each.kind != "Patient")

    async def return_result(self, resource):
        text = json.dumps(resource).replace("Patient/", f"Patient/{self.patient.hex()}")
        await self.node.referrals.return_result(self._answers["send"].receipt.id, text.encode())

    async def readers(self, words):
        await self.meet()
        facts = {}
        for name, node in self._others.items():
            try:
                items = await node.patients.timeline(self.patient)
            except p2pmed.P2pmedError:
                items = ()
            text = b"".join(each.resource or b"" for each in items).decode()
            facts[name] = [each for each in words if each in text]
        return facts

    async def settle(self):
        """Let all devices of ``meet`` exchange their entries, and share the keys that are due."""
        for _ in range(2):
            await self.meet()
            for node in (self.node, *self._others.values()):
                await node.facility.settle()

    async def idle(self):
        """Give the background work of all devices some time."""
        await asyncio.sleep(20)

    async def turn_keys(self):
        """Let each device of ``meet`` end the grants and change the keys that are due."""
        for node in (self.node, *self._others.values()):
            await node.consent.turning.run()

    async def end_grants(self, device, named):
        """Revoke each grant to a device of ``meet``, or else to this one."""
        keys = self._others.get(device, self.node).opener.secrets()
        for each in self.node.consent.readers(self.patient):
            # A grant ends those that came from it, and their ids decide which is listed first.
            in_force = {reader.grant for reader in self.node.consent.readers(self.patient)}
            if each.grantee in keys and each.grant in in_force:
                await self.node.consent.withdraw(self.patient, each.grant, **named)

    async def renew_for(self, *devices):
        keys = self.node.key, *(self._others[each].key for each in devices)
        await self.node.consent.renew(devices=keys)

    async def revoke(self, device, by):
        await self._revoke(by, self._others[device].key)
        del self._others[device]

    async def distrust(self, device, by):
        """Like ``revoke``, for a device that stays in reach."""
        await self._revoke(by, self._others[device].key)

    async def _revoke(self, by, device, keep=()):
        """Releases before 0.11.0 keep nobody without being told so."""
        revoke = self._others[by].service("itself").revoke
        stays = {"keep": keep} if keep else {}
        if not keep and "keep_none" in inspect.signature(revoke).parameters:
            stays = {"keep_none": True}
        await revoke(device, **stays)

    async def lose_first(self, heir, by, is_kept=False):
        """The first laptop is revoked, and the case goes on at another."""
        await self._revoke(by, lost := self.node.key, (self._others[heir].key,) if is_kept else ())
        self.node, self._answers["lost"] = self._others.pop(heir), lost

    async def succeed(self, by):
        """This laptop is named as the successor of the lost one."""
        await self._others[by].service("itself").replace(self._answers["lost"], self.node.key)

    async def views(self, words):
        """Which of these words each device finds in the record, the search and prescriptions."""
        await self.settle()
        facts = {}
        for name, node in {"first": self.node, **self._others}.items():
            texts = dict.fromkeys(("record", "search", "prescriptions"), "")
            with suppress(p2pmed.P2pmedError):
                items = await node.patients.timeline(self.patient)
                texts["record"] = b"".join(each.resource or b"" for each in items).decode()
            with suppress(p2pmed.P2pmedError):
                texts["search"] = str(plain(await node.search.find_people(name=self.name)))
            with suppress(p2pmed.P2pmedError):
                texts["prescriptions"] = str(plain(await node.prescriptions.listed()))
            facts[name] = {where: [e for e in words if e in text] for where, text in texts.items()}
        return facts

    # --- records as typed values ------------------------------------------------------------------

    async def _last(self, kind):
        items = await self.node.patients.timeline(self.patient)
        return [each for each in items if each.kind == kind and not each.superseded][-1]

    async def retype(self, kind, changes):
        """Correct the last record of a kind by its typed value. The facts are the new version's."""
        item = await self._last(kind)
        only_read = {e: () for e in ("modifiers", "remarks") if getattr(item.typed, e)}
        value = medical.replace(item.typed, **only_read | changes)
        if kind == "Patient":
            await _member(self.node.patients, "correct")(self.patient, value)
        else:
            await self.node.patients.amend(item.id, value, reason="typing-error")
        item = await self._last(kind)
        fields = {k: e for k, e in plain(item.typed).items() if k not in ("patient", "remarks")}
        flags = json.loads(item.resource).get("interpretation", ())
        return fields | {"flags": [e.get("text") or e["coding"][0]["code"] for e in flags]}

    async def recast(self, kind, new_kind, fields):
        """Correct the last record of a kind by a value of another class."""
        value = getattr(medical, new_kind)(patient=self.patient, **fields)
        await self.node.patients.amend((await self._last(kind)).id, value, reason="typing-error")

    async def text_comes(self, words):
        """A patient's text message reaches this laptop's modem."""
        spool = Path(mkdtemp(dir=self._network.folder))
        for name in ("inbox", "outbox", "sent", "error"):
            (spool / name).mkdir()
        (file := spool / "inbox/IN20000101_000000_00_+15550100_00.txt").write_text(words, "utf-16")
        os.utime(file, (1, 1))
        await self.node.messages.modem(str(spool))
        await self.node.messages.exchange()

    async def retract(self, kind):
        await self.node.patients.retract((await self._last(kind)).id, reason="typing-error")

    # --- any operation, at any device of a village ------------------------------------------------

    async def village(self, stock):
        """Begin at the clinic of a running village, which is set up for the family's first case."""
        if not self._devices:
            await self._set_up_village(stock)
        self._answers.clear()
        self.node = self._devices["clinic"]

    async def _set_up_village(self, stock):
        for name, (role, place) in VILLAGE.items():
            self._devices[name] = await self._network.open(self._network.home(role, place=place))
            self._move_wall(1_000)  # the laptop that began first is the clinic
        await self._network.found_mesh(engine="raft")
        for node in self._devices.values():
            await node.medicines.adopt()
        await self.at("clinic")
        await self.node.consent.renew(devices=(self.node.key, self._devices["desk"].key))
        await self.at("pharmacy")
        await self.node.stock.shop(dispensary=True)
        for device in ("clinic", "pharmacy", "town"):
            await self.at(device)
            for name in stock:
                await self.node.stock.receive(name, "9000", lot="L1", day=date(2026, 9, 1))
        for name, price in stock.items():
            await self._devices["county"].prices.set(name, price, currency="CNY")
        await self.at("clinic")

    async def at(self, device):
        """Go on at this device, once all have exchanged their entries."""
        nodes = self._network.nodes
        for _ in range(20):  # the loop's clock jumps only when nothing is left to do
            await asyncio.sleep(0.25)
            if all(e.desk.logs.frontier() == nodes[0].desk.logs.frontier() for e in nodes):
                break
        for node in nodes:
            await node.catch_up()
        self.node = self._devices[device]

    async def insured(self, terms):
        """Like ``village``, for a clinic that has signed an insurer's terms."""
        if not self._devices:
            for role in ("insurer", "clinic"):
                home = self._network.home(role, place="shan/mu")
                self._devices[role] = await self._network.open(home)
            await self._devices["insurer"].scheme.publish(terms)
            await self.at("clinic")
            await self.node.medicines.adopt()
            await self.node.scheme.sign("basic")
        await self.at("clinic")

    async def with_county(self, stock):
        """Like ``village``, for one clinic and its county."""
        if not self._devices:
            for name in ("county", "clinic"):
                role, place = VILLAGE[name]
                self.node = await self._network.open(self._network.home(role, place=place))
                self._devices[name] = self.node
                await self.node.medicines.adopt()
            for name, price in stock.items():
                await self.node.stock.receive(name, "9000", lot="L1", day=date(2026, 9, 1))
                await self._devices["county"].prices.set(name, price, currency="CNY")
        await self.at("clinic")

    async def region(self, places):
        """Like ``village``, for two clinics that are linked only to their county."""
        if not self._devices:
            for name, (role, place) in places.items():
                mesh = medical.replace(homes.ACCEPTS, own_part=role == "clinic")
                home = self._network.home(role, place=place)
                node = await self._network.open(home, mesh=mesh, connect=False)
                await node.found_mesh()
                await node.medicines.adopt()
                if (county := self._devices.setdefault("county", node)) is not node:
                    node.dial(f"127.0.0.1:{county.port}")
                self._devices[name] = node
            await self.idle()
        await self.at("clinic")

    async def at_county(self, *step):
        await self.at("county")
        await self.do(*step[1:])
        await self.at("clinic")

    async def switch(self, device):
        """Change places with a device of ``meet``, which has not seen what came since."""
        self.node, self._others[device] = self._others[device], self.node

    async def about(self, device, operation):
        """Call an operation with the key of a device of ``meet``, and let its effects spread."""
        await self.do(operation, (self._others[device].key,), {}, "")
        await self.settle()

    async def remember_visit(self):
        self._answers["remembered"] = self.visits[-1]

    async def alias(self, name, value):
        self._answers[name] = self._resolved(value)

    async def alias_key(self):
        """Make ``@key`` the key to which others grant this facility."""
        self._answers["key"] = self.node.consent.own_key()

    async def turn_to(self, patient):
        self.patient = self._resolved(patient)

    async def show_card(self):
        """Give the patient her first card, and make ``@card`` her keys."""
        card = await self.node.cards.first(self.patient)
        self._answers["card"] = await self.node.cards.open(card.text)

    async def name_staff(self):
        """Make ``@staff`` the keys of two people."""
        self._answers["staff"] = [PersonKeys.generate(self.node.desk.entropy) for _ in range(2)]

    async def name_device(self, device):
        """Make ``@device`` a device of ``meet``."""
        self._answers["device"] = self._others[device]

    async def operate(self, implant, lot):
        plan = medical.Procedure(patient=self.patient, code="Repair", performed=str(date.today()))
        planned = await self.node.surgery.plan(self.patient, plan)
        return len((await self.node.surgery.implant(planned.id, name=implant, lot=lot)).warnings)

    async def later(self, hours):
        self._move_wall(hours * 3_600_000)

    def _resolved(self, value):
        """``@issue.number`` is that field of the last answer of ``issue``."""
        if isinstance(value, tuple):
            return tuple(map(self._resolved, value))
        if not (isinstance(value, str) and value.startswith("@")):
            return value
        visit = self.visits[-1] if self.visits else None
        found = self._answers | self._devices | {"patient": self.patient, "visit": visit}
        for name in value[1:].split("."):
            if name.isdigit():
                found = found[int(name)]
            else:
                found = found[name] if isinstance(found, dict) else getattr(found, name)
        return found

    async def _in_own_words(self, parameters, named):
        """Add the arguments that a sale or a fill needs, and that the cases leave out."""
        if {"box_empty", "short"} <= parameters.keys():
            return named | {"short": True}
        named = {
            k: e for k, e in named.items() if k not in ("with_packs", "sure") or k in parameters
        }
        if "new_sale" not in parameters:
            return named
        if named.pop("from_stock", False):
            return named | {"new_sale": True, "short": True}
        name, count = [*named["lines"][0].split(":"), ""][:2]
        bills = (await self.node.cashier.unpaid(since=self.node.desk.days.this_day())).bills
        lines = (e for bill in bills for e in bill.lines if e.is_hand_over and e.unpaid_units)
        equal = [e.record for e in lines if e.name in (name, "") and str(e.quantity) == count]
        return named | {"already_left": True, "pays": equal if len(equal) == 1 else ()}

    async def do(self, operation, given, named, fields):
        """Call an operation. The facts are these ``fields`` of its answer."""
        service, name = operation.split(".")
        try:
            method = _member(getattr(self.node, service), name)
            named = await self._in_own_words(inspect.signature(method).parameters, named)
            inspect.signature(method).bind(*given, **named)
        except AttributeError, TypeError:
            raise UnknownFieldError from None
        answer = method(*self._resolved(given), **{k: self._resolved(e) for k, e in named.items()})
        self._answers[name] = answer = await answer if inspect.isawaitable(answer) else answer
        return {operation: {path: found_at(answer, path.split(".")) for path in fields.split()}}

    async def attempt(self, operation, *rest):
        """Like ``do``, but the case goes on after a refusal."""
        try:
            return await self.do(operation, *rest) | {"outcome": "done"}
        except p2pmed.P2pmedError as error:
            return {"outcome": error.code}

    async def correct(self, changes, first_order=None):
        """Save the value that ``visits.read`` last gave, with these changes, as the manual does."""
        visit = medical.replace((stored := self._answers["read"]).visit, **changes)
        if first_order:
            first = medical.replace(visit.orders[0], **first_order)
            visit = medical.replace(visit, orders=(first, *visit.orders[1:]))
        amended = await self.node.visits.amend(stored.record, visit)
        return self._saved(amended) | {"removed": len(amended.removed)}

    async def remeasure(self, numbers):
        """Correct the first measurement that ``visits.before`` last gave."""
        measurement = self._answers["before"].measured[0]
        await self.node.visits._amend_measurement(measurement.record, **numbers)

    async def _unpaid(self):
        """The open bills that have come since ``clean_slate``."""
        bills = (await self.node.cashier.unpaid()).bills
        known = self._answers[self.node.key]
        return [each for each in bills if each.left and (each.visit, each.left) not in known]

    async def clean_slate(self, devices):
        """Leave the debts of earlier cases out of ``owed`` and ``pay_all``."""
        await self.at("clinic")
        for device in devices:
            bills = (await (node := self._devices[device]).cashier.unpaid()).bills
            self._answers[node.key] = {(each.visit, each.left) for each in bills}

    async def owed(self):
        return sum(each.left for each in await self._unpaid())

    async def pay_all(self):
        """Take what this device lists as unpaid. The fact is all that ``pay_all`` has taken."""
        for each in await self._unpaid():
            taken = await self.node.cashier.take(each.patient, visit=each.visit)
            self._answers["taken"] = self._answers.get("taken", 0) + taken.issued.total
        return self._answers.get("taken", 0)

    async def charged(self, price):
        """What the visit's bill asks for, and whether the cashier gets to see this unit price."""
        bill = await self.node.cashier.bill_of(self.patient)
        is_listed = any(e.due == Decimal(price) * 100 * e.quantity for e in bill.lines)
        return {"left": bill.left, "shows": is_listed or price in " ".join(bill.to_do)}

    async def restart_count(self):
        await self.used()

    async def program(self, source):
        """What a program of the manual prints, without the ids."""
        folder, printed = mkdtemp(dir=self._network.folder), io.StringIO()
        try:
            with chdir(folder), redirect_stdout(printed):
                exec(source, scope := {"__name__": __name__})
                await asyncio.wait_for(scope["main"](), 300)
        except ImportError, AttributeError, TypeError:
            raise UnknownFieldError from None
        return re.sub(r"\b[0-9a-f]{12,}\b", "ID", printed.getvalue()).splitlines()


async def play(facility, steps, move_wall):
    """The facts of each step, up to the first that is refused."""
    answers = []
    for verb, *given in steps:
        move_wall(1_000)  # no two entries of one instant, whose order would follow their ids
        try:
            answers.append(flat(verb, await getattr(facility, verb)(*decoded(given))))
        except UnknownFieldError:
            break
        except p2pmed.P2pmedError as error:
            return [*answers, {"refused": verb, "code": error.code, "words": str(error)}]
        except Exception as error:  # reported with its case, so that the others are still played
            words = "".join(traceback.format_exception(error, limit=-2))
            return [*answers, {"refused": verb, "code": "crash", "words": words}]
    return answers


async def main(move_wall):
    asked, answers = json.loads(Path(sys.argv[1]).read_text()), {}
    assert str(date.today()) == asked["today"]
    assert Path(p2pmed.__file__).is_relative_to(asked["source"])
    async with local_network() as network, AsyncExitStack() as stack:
        await (shared := Facility(network, stack, move_wall)).open("clinic", asked["stock"])
        for name, steps in asked["cases"].items():
            async with AsyncExitStack() as own:
                facility = Facility(network, own, move_wall) if steps[0][0] == "open" else shared
                answers[name] = await play(facility, steps, move_wall)
    found = {"answers": answers, "lines": probes.lines_run(asked["source"])}
    Path(sys.argv[2]).write_text(json.dumps(found))


def run():
    logging.disable(logging.WARNING)
    skipping_time.run(main, 0)
