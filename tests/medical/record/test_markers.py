"""No text of any act reaches somebody who is not meant to read it: ``harness/markers.py``."""

from __future__ import annotations

import base64
import functools
import json
import logging
import socket
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from datetime import timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import aiohttp
import pytest
from carrying import PIN, Phone
from homes import PASSPHRASE
from markers import MARKER, Planter, acts, in_files, is_text, on_pages, over_http
from published import DATA
from running_trial import running_trial
from toy_bank import Bank

from p2pmed.app.staff import device_staff
from p2pmed.app.staff.staff_roles import StaffRole
from p2pmed.app.web.server import serve_http
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.identity import keystore
from p2pmed.identity.persons import PersonKeys
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical import Correction, Demographics, PatientName
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.functions import FOLDERS
from p2pmed.medical.insurance.scheme.openimis import TABLES as OPENIMIS_TABLES
from p2pmed.node.functions import all_functions
from tests.medical.care.messages.test_messages import comes, with_modem
from tests.medical.insurance.arbitration import court

PLACES = {
    "Mu clinic": ("clinic", "shan/mu"),
    "hospital": ("hospital", "shan/county"),
    "north": ("clinic", "shan/north"),
    "pharmacy": ("pharmacy", "shan/market"),
    "insurer": ("insurer", "shan"),
    "county": ("county", "shan"),
}


OPEN = ["demographics", "general", "medication", "laboratory", "imaging", "surgery", "immunization"]
FORM = {
    "resourceType": "Questionnaire",
    "url": "urn:test:form",
    "title": "Talk",
    "status": "active",
    "item": [{"linkId": "words", "text": "What was said", "type": "string"}],
}
EYES = {"system": "http://loinc.org", "code": "32451-7"}
PATHWAY = {
    "resourceType": "PlanDefinition",
    "url": "urn:test:plan",
    "title": "Walk",
    "status": "active",
    "action": [{"id": "eyes", "title": "Eyes", "code": [{"coding": [EYES]}]}],
}
CODES = {
    "resourceType": "CodeSystem",
    "url": "urn:test:codes",
    "status": "active",
    "content": "complete",
    "concept": [{"code": "A1", "display": "Cough"}],
}
EXPECTED = {
    *("visits.record note", "prescription.issue directions", "appointment.book why"),
    *("attach.add title", "forms.fill answers", "consult.ask question", "refer.send text"),
    *("surgery.note text", "patient.add fhir"),
    *("tables.load file", "tables.load given", "tables.publish file"),
}
"""Some that must have been written, or the search would prove little."""
MONEY = ("cashier", "payments", "rebates")
PARTIES = {
    "insurer": ("cashier.pay", "payments."),
    "pharmacy": ("rebates.",),
    "county": ("payments.", "rebates."),
    "erased at county": ("payments.", "rebates.", "feedback.answer"),
}
"""What is written for them: the insurer, its auditor, the parties of a rebate, and the council,
whose slips name no patient and so outlast an erasure."""
CHEAP = {"opslimit": keystore.FAST_OPSLIMIT, "memlimit_bytes": keystore.FAST_MEMLIMIT_BYTES}
WHO = ("patient.register", "patient.correct", "card.enrol", "roster.add")
"""Their files hold names, which are never closed."""


async def at_home(planter: Planter, clinic: Any) -> None:
    """An alarm, a telephone, a modem, a reminder and a message from an unknown number."""
    patient, drive = bytes.fromhex(planter.known["patient"]), planter.drive
    for act, low in (("close", "85"), ("correct", "84")):  # the same within a second counts once
        [alarm, *_] = (await clinic.monitoring.record(patient, oxygen=low)).alarms
        await drive(clinic, f"monitoring.{act}", reading=alarm.reading.record.hex(), value="95")
    await drive(clinic, "monitoring.upload", table="date,pulse\n2026-03-31,72\n")
    await clinic.monitoring.upload(patient, "date,pulse\n2026-03-30,73\n")
    filed = next(e for e in (await clinic.monitoring.show(patient)).readings if e.from_file)
    await drive(clinic, "monitoring.withdraw", reading=filed.record.hex())
    await drive(clinic, "tables.load", kind="meter", given=["device=Omron"], choose=None)
    wrong = await clinic.tables.load("meter", "date,pulse\n2026-03-28,74\n", patient=patient)
    await drive(clinic, "tables.undo", load=wrong.load)
    await clinic.patients._correct(patient, Correction(phone="0005550119"), reason="new-phone")
    await drive(clinic, "messages.agree")
    await clinic.visits.plan(patient, clinic.desk.days.this_day() + 1)
    await drive(clinic, "messages.called")
    with TemporaryDirectory() as folder:
        comes(await with_modem(clinic, Path(folder)), "Hello", sender="0005550777")
        await drive(clinic, "messages.exchange")
        [came] = (await clinic.messages.unsorted()).messages
        await drive(clinic, "messages.sort", message=came.message.hex())
        await drive(clinic, "messages.modem", folder=folder)
        await clinic.messages.modem(off=True)


async def arranged(planter: Planter, clinic: Any, county: Any, meet: Any) -> None:
    """Acts whose precondition no other act makes."""
    patient, days, drive = bytes.fromhex(planter.known["patient"]), clinic.desk.days, planter.drive
    sheet = await clinic.prescriptions.issue(patient, "Zinc 20 mg", "1", days=9, because="needed")
    for act in ("release", "close"):
        await clinic.prescriptions.hold(sheet.number)
        await drive(clinic, f"prescription.{act}", prescription=sheet.number)

    asked = (await clinic.consultations.ask(patient, clinic.desk.reader("hospital"), "Why?")).id
    await drive(clinic, "consult.invite", consultation=asked.hex(), specialist="north")
    # Another question, since an invited specialist reads every answer.
    apart = (await clinic.consultations.ask(patient, clinic.desk.reader("hospital"), "When?")).id
    wrong = await clinic.consultations.reply(apart, "Never.")
    await drive(clinic, "consult.withdraw", answer=wrong.id.hex())
    await drive(clinic, "teaching.consent", consultation=asked.hex())
    await drive(clinic, "teaching.publish", consultation=asked.hex(), reviewed=True)
    lesson = await clinic.teaching.publish(asked, "A rash", reviewed=True)
    await drive(clinic, "teaching.withdraw", case=lesson.receipt.id.hex())
    asked = (await clinic.consultations.ask(patient, clinic.desk.reader("hospital"), "How?")).id
    await clinic.teaching.consent(asked, card=await clinic.cards.open(planter.known["card"]))
    await drive(clinic, "teaching.revoke", consultation=asked.hex())
    await drive(clinic, "traditional.formula")
    await drive(clinic, "traditional.record", ingredients=["Gui Zhi 9 g"], because="It is needed")

    await at_home(planter, clinic)
    if trial := planter.known.get("trial"):
        wrong = await clinic.trials.safety(patient, bytes.fromhex(trial), "not-serious", "An itch")
        await drive(clinic, "trials.retract", entry=wrong.id.hex())
    if slip := planter.known.get("feedback.answer slip"):  # only a correction can be repeated
        await clinic.feedback.answer(slip, text="Rude")
        await drive(clinic, "feedback.answer", correct=True)

    name = PatientName(text="Wang Mei")
    who = Demographics(patient=clinic.patients.new_pseudonym(), names=(name,), birth_date="1968")
    other, _ = await clinic.patients.register(who)
    link = await clinic.linking.link(patient, other, reason="same-card")
    await drive(clinic, "link.undo", link=link.id.hex())

    phone = Phone(clinic, PIN, (await clinic.phones.lend((other,), pin=PIN, by="Ma Aye")).code)
    new = {"id": "ab" * 16, "name": "Wang Mei", "age": "58"}
    visit = await phone.bring(new=new, reasons=["Cough"])
    await clinic.phones.save()
    await drive(clinic, "phone.settle", visit=visit.hex(), patient=other.hex())

    await clinic.visits.record(other, diagnoses=("Measles",))
    await clinic.outbreaks.alert("measles")
    case = (await clinic.outbreaks.cases("measles")).lines[0].case.hex()
    await drive(clinic, "outbreaks.contact", illness="measles", case=case)

    await clinic.appointments.offer(clinic.key, "Bed", days.this_day() + 1, at=(540,), weeks=1)
    booked = await clinic.appointments.book(other, clinic.appointments.free().times[0].slot)
    await meet()
    month, now = county.reports.periods(weekly=False)[0].name, county.desk.now_ms()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(clinic.desk, "now_ms", lambda: now + 2 * DAY_MS)
        patch.setattr(county.desk, "now_ms", lambda: now + 40 * DAY_MS)
        await drive(clinic, "appointment.missed", booking=booked.receipt.id.hex())
        await drive(county, "supervision.seal", period=month, place="shan/mu")

    await drive(county, "tables.publish", kind="meter")
    tables = [(DATA / f"who-growth/{each}anthro.txt").read_text() for each in ("wfl", "wfh")]
    await drive(clinic, "visits.growth", lying=tables[0], standing=tables[1])
    cards = DATA / "smart-health-cards"
    await drive(
        clinic,
        "import.card",
        chunks=[(cards / "example-00-f-qr-code-numeric-value-0.txt").read_text()],
        issuers=[base64.b64encode((cards / "issuer/jwks.json").read_bytes()).decode()],
        same_person=True,
    )


async def disputed(planter: Planter, nodes: Any, meet: Any) -> None:
    """A dispute and a sign of fraud. It comes last, since a first qualification stops others."""
    clinic, _, _, _, insurer, county = nodes.values()
    patient, drive = bytes.fromhex(planter.known["patient"]), planter.drive
    operation = await clinic.surgery.plan(patient, court.OPERATION)
    about = {"surgery": operation.id.hex(), "claim": None, "office": "county", "amount": "0"}
    await drive(clinic, "arbitration.open", **about, card=planter.known["card"])
    dispute = (await clinic.arbitration.overview()).disputes[0].dispute
    await drive(clinic, "arbitration.evidence", dispute=dispute.hex(), records=None)
    person = await county.sessions._device_staff.add("Dr Hla", PASSPHRASE, roles=EVERY_ROLE)
    async with county.sessions._device_staff.visiting(PASSPHRASE, "Dr Hla"):
        await county.arbitration.offer("Dr Hla")
    await county.qualifications.issue(person, role="arbiter", scopes=("arbitrate-surgery",))
    await meet()
    await county.arbitration.seat(dispute, arbiters=(person,))
    async with county.sessions._device_staff.visiting(PASSPHRASE, "Dr Hla"):
        await drive(county, "arbitration.vote", dispute=dispute.hex(), amount="0")
    await meet()
    await drive(clinic, "arbitration.appeal", dispute=dispute.hex())

    await insurer.scheme.publish(court.PRODUCT.replace("basic", "other"))
    await meet()
    await clinic.scheme.sign("other")
    other = (await court.insured(clinic, "Zaw", "other")).patient
    await clinic.visits.record(other, reasons=("Cough",))
    await clinic.scheme.claim(other, items=("pill",))
    await meet()
    await drive(insurer, "fraud.review", sign=(await insurer.fraud.search()).signs[0].sign.hex())


async def insured(planter: Planter, nodes: Any, meet: Any, folder: Path) -> None:
    """A family's policy and claims, under the product of the template."""
    clinic, insurer, drive = nodes["Mu clinic"], nodes["insurer"], planter.drive
    people = [(await clinic.cards.enrol(named_person(clinic, e))).patient for e in ("Aye", "Nu")]
    own = {"patient": people[0].hex(), "product": "basic"}
    await drive(insurer, "scheme.publish")
    await meet()
    await drive(clinic, "scheme.sign", product="basic")
    await clinic.scheme.enrol("basic", members=(people[1],))
    await drive(clinic, "scheme.cancel", patient=people[1].hex(), product="basic")
    await drive(clinic, "scheme.enrol", product="basic", members=[people[0].hex()])
    await drive(clinic, "scheme.join", **own, newcomer=people[1].hex())
    await drive(clinic, "scheme.pay", **own, amount="1", receipt="P1")
    for _ in range(2):
        await clinic.visits.record(people[0], reasons=("Cough",))
    claim = (await clinic.scheme.claim(people[0])).receipt.id.hex()
    await drive(clinic, "scheme.claim", **own, items=["xray"], visit=None)
    await meet()
    policy = insurer.scheme.policies(unpaid=True).policies[0].policy.hex()
    await drive(insurer, "scheme.receive", policy=policy, amount="1", receipt="P2")
    await drive(insurer, "scheme.accept", policy=policy)
    await drive(insurer, "scheme.waive", place="shan/mu")
    await drive(clinic, "scheme.report")
    await drive(insurer, "scheme.cut", claim=claim, line=1, units=0)
    await drive(insurer, "scheme.reverse", claim=claim)
    await drive(insurer, "scheme.reopen", claim=claim)
    await drive(insurer, "scheme.settle")
    await meet()
    await drive(clinic, "scheme.withdraw", claim=claim)
    await drive(clinic, "scheme.renew", **own)
    await drive(clinic, "scheme.leave", **own)
    await drive(insurer, "scheme.end", policy=policy)
    for name in OPENIMIS_TABLES:
        (folder / f"{name}.jsonl").touch()
    await drive(insurer, "scheme.load", folder=str(folder), currency="TZS", places=None)


def named_person(node: Any, name: str) -> Demographics:
    names = (PatientName(text=name),)
    return Demographics(patient=node.patients.new_pseudonym(), names=names, birth_date="1990")


async def paid(planter: Planter, nodes: Any, meet: Any) -> None:
    """A receipt, a payment with its statement and its seal, and a rebate."""
    clinic, _, _, pharmacy, insurer, county = nodes.values()
    drive, today, gtin = planter.drive, clinic.desk.days.this_day(), "09506000134376"
    claim = next(e for e in clinic.scheme.book.newest(9) if e.insurer_pays).claim.hex()
    await drive(clinic, "cashier.pay", claim=claim, amount="0.01", over=True)
    await drive(clinic, "cashier.sell", lines=["Honey:1:2.00"], currency="CNY")
    money = {"provider": "shan/mu", "currency": "CNY"}
    await drive(insurer, "payments.adjust", **money, amount="9.00")
    await drive(insurer, "payments.pay", **money, amount="1.00")
    one, other = [(await insurer.payments.pay("shan/mu", amount="1")).payments[0] for _ in "12"]
    await drive(insurer, "payments.confirm", reference=one.reference)
    await drive(insurer, "payments.fail", reference=other.reference)
    bank = Bank(lines=[(today, -100, "Unknown")])
    await drive(insurer, "payments.reconcile", statement=bank.csv(), currency="CNY")
    line = (await insurer.payments.books()).open[0].line.hex()
    await drive(insurer, "payments.match", line=line, payments=[one.reference])
    await drive(insurer, "payments.unmatch", line=line)
    await drive(insurer, "payments.seal", quarter="2020-Q1", auditors=["county"], currency="CNY")
    await drive(insurer, "payments.share", quarter="2020-Q1", auditor="county")
    await meet()
    await drive(county, "payments.attest", insurer="insurer", quarter="2020-Q1")

    await drive(pharmacy, "rebates.offer", payee="county", start="2020-01-01", end="2099-01-01")
    terms = f"gtin,currency,per_pack\n{gtin},CNY,5\n"
    contract = (
        await pharmacy.rebates.offer(county.key, terms, start=today, end=today + 9)
    ).receipt.id
    await pharmacy.drugs.commission(gtin, "R1", "2099-01", ("R",))
    shipment = (await pharmacy.drugs.ship(county.key, gtin, ("R",))).receipt.id
    await meet()
    await county.drugs.receive(shipment)
    await county.rebates.accept(contract)
    await drive(county, "rebates.claim", contract=contract.hex(), table=f"gtin,serial\n{gtin},R\n")
    await county.rebates.claim(contract, table=f"gtin,serial\n{gtin},R\n")
    await meet()
    while (await pharmacy.rebates.show(contract)).contracts[0].waiting:
        await pharmacy.rebates.answer(contract)
    await drive(pharmacy, "rebates.paid", contract=contract.hex(), amount="0.01")


async def planted(nodes: Any, ask: Any, meet: Any, folder: Path) -> tuple[Planter, Any]:
    """A patient whom a neighbour may read, files that no act makes, and then every act."""
    clinic, hospital, _, _, insurer, county = nodes.values()
    folder.mkdir()
    await ask(county, "vaccines.schedule", confirmed_by="Shan health office")
    await meet()
    made = await ask(clinic, "card.enrol", family="Htun", birth_date="2001-03-12", gender="female")
    patient = made["patient"]
    grant = await ask(clinic, "patient.grant", patient=patient, reader="north", categories=OPEN)
    known = {"patient": patient, "mother": patient, "card": made["printed"]["text"]}
    known |= {"specialist": "hospital", "refer.send to": "shan/county", "any device": list(nodes)}
    gtin = "09506000134369"  # one that the examples neither recall nor destroy
    await ask(
        clinic, "drugs.commission", gtin=gtin, lot="K1", expiry="2099-12-31", count=9, prefix="K"
    )
    known |= {"drugs.dispense gtin": gtin, "drugs.dispense serial": "K0001"}
    await ask(clinic, "stock.item", code="mr", name="Measles", unit="dose", packs=["vial=10"])
    await ask(clinic, "stock.receive", item="mr", quantity="3 vial", lot="L7")
    recall = {"gtin": gtin, "lot": "K2", "reason": "mould"}
    known |= {"general.submit fields": recall, "token.create staff": "keeper"}
    known |= {"card.enrol family": "Win", "card.enrol age": "30y", "phone.lend pin": "47110815"}
    known["phone.lend patients"] = [patient]
    known |= {f"certificate.{each} sure": True for each in ("fit", "born", "died")}
    known |= {"period": f"{clinic_today(clinic).replace(day=1) - timedelta(days=1):%Y-%m}"}
    known |= {"form": "Talk", "pathway": "Walk", "step": "eyes", "work": CODES["url"]}
    for name, content in (("forms", FORM), ("pathways", PATHWAY), ("codes", CODES)):
        (folder / name).write_text(json.dumps(content))
        known[f"{name}.load file"] = str(folder / name)
    if "public_health.trials" in FOLDERS:
        trial = (await ask(clinic, "trials.list"))["trials"][0]["trial"]
        await ask(clinic, "trials.consent", patient=patient, trial=trial, version=1, by="patient")
        known |= {"trial": trial, "trials.fill visit": 1, "trials.missing visit": 2}
    if "public_health.feedback" in FOLDERS:
        box = await ask(county, "feedback.print", place="shan/north", count=50)
        known["feedback.answer slip"] = box["codes"][0]
        await ask(clinic, "feedback.collect")
    people = [str(folder / f"{number}.keys") for number in range(5)]
    for file in people:
        keys = PersonKeys.generate(clinic.desk.entropy).to_secret_bytes()
        Path(file).write_bytes(
            keystore.seal_keystore(keys, PASSPHRASE, entropy=clinic.desk.entropy, **CHEAP)
        )
    planter = Planter(folder, known, people)
    await meet()
    await arranged(planter, clinic, county, meet)
    planter.postpone(
        *(
            e.operation
            for f, e in acts(writing=True)
            if f.name in ("arbitration", "fraud", "scheme", "courier", *MONEY)
        )
    )
    await planter.plant([clinic, hospital, insurer, county], meet)
    await meet()
    await disputed(planter, nodes, meet)
    await insured(planter, nodes, meet, folder)
    await meet()
    await paid(planter, nodes, meet)
    await meet()
    (stick := folder / "stick").mkdir()
    await planter.drive(clinic, "courier.pack", to="shan/county", file=str(stick))
    await planter.drive(hospital, "courier.take", file=str(stick))
    return planter, grant


@asynccontextmanager
async def signed_in(node: Any, person: str) -> AsyncIterator[tuple[aiohttp.ClientSession, str]]:
    jar = aiohttp.CookieJar(unsafe=True)
    async with serve_http(node, 0) as port:
        origin = f"http://127.0.0.1:{port}"
        async with aiohttp.ClientSession(origin, cookie_jar=jar) as client:
            form = {"person": person, "words": PASSPHRASE, "to": "/find"}
            async with client.post("/signin", data=form, headers={"Origin": origin}) as page:
                assert page.status == 200
            yield client, origin


async def shown_at(node: Any, planter: Planter, person: str = "keeper") -> dict[str, str]:
    """All that a node shows to a person: by its acts, its pages and its interfaces."""
    patient = planter.known["patient"]
    async with signed_in(node, person) as (client, origin):
        made = node.tokens.create(
            f"look {len(node.tokens.list().tokens)}", staff=person, may=("*",)
        )
        form, headers = {"who": patient[:12]}, {"Origin": origin}
        async with client.post("/find", data=form, headers=headers) as page:
            first = [page.url.path, "/", "/today", "/find"]
        shown = await on_pages(client, first) | await over_http(client, made.secret, patient)
        with node.tokens.using(made.token):
            return shown | await planter.read_all(node)


def leaks(planter: Planter, texts: Mapping[str, str], *may: str) -> dict[str, str]:
    """Arguments whose marker stands in ``texts``, with one place where; not those that are declared
    as seen by ``may``.
    """
    found = {}
    for where, text in texts.items():
        for marker in set(map(str.lower, MARKER.findall(text))):
            act, each = planter.markers[marker]
            is_name = act.operation in WHO and each.name in ("fhir", "table")
            if ("readers" if is_name else each.says.seen_by) not in (*may, "members"):
                found[f"{act.operation} {each.name}"] = where
    return found


def test_a_province_is_told_no_words() -> None:
    """Its acts are not driven: they take only files of their own making, and an address."""
    its = (act for each in all_functions() if each.name == "province" for act in each.acts())
    texts = [(a.name, e.name) for a in its for e in a.parameters if is_text(e) and not e.is_path]
    assert texts == [("join", "address")]


@pytest.fixture
def only_here(monkeypatch: Any) -> None:
    """Whatever an act makes of a marker, it reaches no other machine."""
    resolve = socket.getaddrinfo

    def guarded(host: Any, *more: Any, **named: Any) -> Any:
        assert host in ("127.0.0.1", "localhost")
        return resolve(host, *more, **named)

    monkeypatch.setattr(socket, "getaddrinfo", guarded)
    cached = functools.cache(device_staff.open_person)  # it is slow
    monkeypatch.setattr(device_staff, "open_person", cached)


@pytest.mark.slow
@pytest.mark.skipif(not DATA.is_dir(), reason="no sample files; set P2PMED_DATA")
@pytest.mark.timeout(1_800)
@pytest.mark.usefixtures("only_here")
async def test_no_marker_reaches_who_is_not_meant_to_read_it(
    opened_at: Any, meet: Any, ask: Any, tmp_path: Path, caplog: Any
) -> None:
    """Every text names a secret, so a neighbour with an ordinary grant reads only what is declared
    open; a pharmacy, an insurer and the county what is declared public. So does the neighbour after
    a revocation, and the clinic itself after an erasure. Reception is shown no record.
    """
    caplog.set_level(logging.DEBUG, "p2pmed")
    nodes = {name: await opened_at(name, *where) for name, where in PLACES.items()}
    clinic, _, north, _, _, county = nodes.values()
    await running_trial(opened_at, meet, clinic)
    await meet(*nodes.values())
    planter, grant = await planted(nodes, ask, lambda: meet(*nodes.values()), tmp_path / "files")
    patient, card = planter.known["patient"], planter.known["card"]
    names = {marker: f"{a.operation} {each.name}" for marker, (a, each) in planter.markers.items()}
    for marker, why in planter.wordless.items():
        print("takes no words:", names[marker], "-", why)
    undriven = {
        act.operation: ([each.name for each in left], planter.refusals.get(act.operation))
        for _, act in acts(writing=True)
        if (left := planter.left(act))
    }
    print(f"of {len(names)} texts, {len(planter.written)} were written")
    print(f"{len(planter.wordless)} take no words")
    for each in undriven.items():
        print("not driven:", *each)
    print("a pseudonym beside a nameless entry:", planter.beside)
    found = {}

    async def look(what: str, node: Any, *may: str, person: str = "keeper") -> None:
        found[what] = leaks(planter, await shown_at(node, planter, person), *may)
        for name in [each for each in found[what] if each.startswith(PARTIES.get(what, ()))]:
            del found[what][name]
        print(what, found[what])

    for name in ("pharmacy", "insurer"):
        await look(name, nodes[name])
    assert found["insurer"].pop("fraud.review words")  # its own
    for name in ("scheme.cut reason", "scheme.reverse reason"):
        found["insurer"].pop(name, None)  # its own too
    await look("county", county, "county")
    await look("north", north, "readers")
    for name in nodes:
        may = ("here",) if nodes[name] is clinic else ()
        found[f"home of {name}"] = leaks(planter, in_files(tmp_path / name), *may)
        print("home of", name, found[f"home of {name}"])
    parcels = in_files(tmp_path / "files" / "stick")
    found["courier"] = {name: "a marker" for name, text in parcels.items() if MARKER.search(text)}
    await clinic.service("staff").add("Ma Aye", words=PASSPHRASE, roles=(StaffRole.RECEPTION,))
    await look("reception", clinic, "readers", "here", person="Ma Aye")
    await ask(clinic, "patient.revoke", patient=patient, grant=grant["id"])
    await meet(*nodes.values())
    await look("revoked", north)
    await clinic.sessions.unlock(PASSPHRASE, name="keeper")
    reason = {"reason": "patient-wish", "for_good": True}
    await ask(clinic, "erase.patient", patient=patient, card=card, **reason)
    await meet(*nodes.values())
    for name in ("Mu clinic", "hospital", "north", "county"):
        await look(f"erased at {name}", nodes[name], "here" if nodes[name] is clinic else "members")
    found["erased at Mu clinic"] = {
        name: where  # who was registered by a marker is somebody else
        for name, where in found["erased at Mu clinic"].items()
        if not name.startswith(("patient.register", "card.enrol", "episodes.birth", "roster.add"))
    }
    assert not MARKER.search(caplog.text)
    assert {what: each for what, each in found.items() if each} == {}
    assert undriven == {}
    assert parcels
    assert planter.beside == {}
    assert {names[marker] for marker in planter.written} >= EXPECTED
