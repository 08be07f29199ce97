"""A day in the village, role by role. People work on the pages; the nodes say what came of it."""

from __future__ import annotations

import io
import json
import math
import re
import socket
import wave
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import timedelta
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pydicom
from person import Person
from stored_policies import issue_policy, publish_product
from village import Village
from window import PASSPHRASE

from p2pmed.app.staff.staff_roles import StaffRole
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.medical import (
    AllergyIntolerance,
    ClaimCondition,
    Demographics,
    PatientName,
    ProductPublish,
)
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.functions import FOLDERS
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.testing.homes import until
from tests.medical.oversight.reports.test_counting import person as registered

GTIN = "09506000134352"
PIN = "582947"
XRAY = Path(pydicom.__file__).parent / "data" / "test_files" / "examples_overlay.dcm"
TEAM = ("Dr Aung", "Ko Min", "Ma Aye")


class Day:
    """The village, whoever sits at the browser, and what the roles hand to each other."""

    def __init__(self, village: Village, person: Person, folder: Path) -> None:
        self.village, self.person, self.folder = village, person, folder
        self.clinic, self.pharmacy, self.insurer, self.county = (each.node for each in village)
        self.mei = b""
        self.card = self.child_s_card = self.prescription = ""

    def day(self, after: int) -> str:
        return (clinic_today(self.clinic) + timedelta(days=after)).isoformat()

    @asynccontextmanager
    async def working_as(
        self, place: Any, name: str, role: StaffRole, first: str
    ) -> AsyncIterator[None]:
        """A person of one role takes the keeper's screen; their first page is called ``first``."""
        await place.node.service("staff").add(name, words=PASSPHRASE, roles=(role,))
        await self.person.sign_in(place.url, first, name)
        yield
        await self.person.sign_in(place.url, "")

    async def record(self, node: Any = None) -> str:
        """All that can be read of Wang Mei."""
        items = await (node or self.clinic).timelines.of(self.mei)
        return b"".join(each.resource or b"" for each in items).decode()


async def before(day: Day) -> None:
    """What happened on earlier days."""
    clinic, days = day.clinic, day.clinic.desk.days
    who = Demographics(
        patient=clinic.patients.new_pseudonym(),
        names=(PatientName(family="Wang", given=("Mei",)), PatientName(text="王梅")),
        birth_date="1968-03-01",
        gender="female",
        phone="0005550119",
    )
    made = await clinic.cards.enrol(who, pin=PIN)
    day.mei, day.card = made.patient, made.card.text
    await clinic.patients.add(AllergyIntolerance(patient=day.mei, substance="penicillin"))
    for month in (3, 2, 1):
        await clinic.visits.record(
            day.mei,
            diagnoses=("High blood pressure",) * (month == 3),
            upper=str(136 + 6 * month),
            lower=str(84 + 3 * month),
            weight=str(71 + month),
            gives=("Amlodipine 5 mg, 30 tablets",),
            at=days.begins_ms(days.this_day() - 28 * month),
            next_visit=days.this_day() - 28 * (month - 1),
        )
    late = Demographics(
        patient=clinic.patients.new_pseudonym(),
        names=(PatientName(text="Amina Yusuf"), PatientName(text="أمينة يوسف")),
        birth_date="1975",
        phone="0005550142",
    )
    await clinic.patients.register(late)
    at, missed = days.begins_ms(days.this_day() - 40), days.this_day() - 12
    await clinic.visits.record(late.patient, diagnoses=("Diabetes",), at=at, next_visit=missed)
    await clinic.patients.add(json.dumps(_ecg(day.day(-28))).encode(), patient=day.mei)
    await clinic.stock.receive("mr", "3 vials", lot="MR1", expiry=day.day(300))
    known = ("penicillin", "amlodipine", "metformin", "paracetamol")
    rows = [{"code": name, "names": [name]} for name in known]
    await day.county.prescriptions.publish({"source": "test", "substances": rows})
    await day.county.products.publish(
        f"gtin,name,unit,units,maker,keeping\n{GTIN},Paracetamol 500 mg,tablet,20,,\n"
    )
    await day.village.in_step()
    await day.county.appointments.offer(
        clinic.key, "Eye clinic", days.this_day() + 3, at=(540, 600), weeks=1
    )
    for name in TEAM:
        await day.county.sessions._device_staff.add(name, f"words of {name}", roles=EVERY_ROLE)
    terms = ProductPublish(
        product="basic",
        version=1,
        insurer=day.insurer.key,
        hospital=day.county.key,
        conditions=(ClaimCondition(reason="too-many", rule=["<=", ["var", "quantity"], 10]),),
        allowed=["min", ["var", "amount"], 1000],
        ceiling=100_000,
        currency="CNY",
        waiting_days=0,
    )
    product = (await publish_product(day.insurer, terms)).id
    await day.village.in_step()
    await day.person.sign_in(day.village.county.url, "")
    await day.person.go("/county", "a contract to sign")
    await day.person.press("[name=product] + button")
    await day.village.in_step()
    start = days.this_day()
    issued = await issue_policy(
        day.insurer, product, members=(day.mei,), start=start, end=start + 300
    )
    assert issued.verdict.applied, issued.meaning
    await day.village.in_step()


def _ecg(when: str) -> dict[str, Any]:
    beats = (math.exp(-((each % 80 - 30) ** 2) / 4) for each in range(400))
    origin = {"value": 0, "unit": "mV", "code": "mV", "system": "http://unitsofmeasure.org"}
    data = " ".join(f"{each:.2f}" for each in beats)
    return {
        "resourceType": "Observation",
        "status": "final",
        "code": {"text": "ECG"},
        "effectiveDateTime": when,
        "valueSampledData": {"origin": origin, "period": 10, "dimensions": 1, "data": data},
    }


def _sound(path: Path) -> str:
    written = io.BytesIO()
    with wave.open(written, "wb") as sound:
        sound.setparams((1, 1, 8_000, 0, "NONE", ""))
        sound.writeframes(bytes(128 + each % 40 for each in range(8_000)))
    path.write_bytes(written.getvalue())
    return str(path)


async def _prescribe(me: Person, name: str, **order: str) -> None:
    """In the visit's form; it is signed on the sheet."""
    row = ".medicine:has([name=medicine][autofocus])"
    for field, text in order.items():
        await me.fill(f"{row} [name={field}]", text)
    await me.press(".save .go")
    await me.press("[value=sign]", name)


async def nurse_at_the_door(day: Day) -> None:
    """Calls patients who are late, finds people, and registers a child with a danger sign."""
    me = day.person
    await me.sign_in(day.village.clinic.url, "today, in the morning")
    await me.send("form:has([name=call]) .go", call="comes")
    await me.go("/find", "find")
    await me.find("王", "found by one sign")
    await me.find("Wa", "found by two letters")
    await me.go("/register", "register")
    await me.send("main .go", "is it one of these", name="Wang Mei", year="1968")
    await me.go("/register")
    born = clinic_today(day.clinic) - timedelta(days=300)
    parts = {"year": str(born.year), "month": str(born.month), "day": str(born.day)}
    await me.send("main .go", "a new patient", name="Zaw Zaw", sex="male", **parts)
    child = await me.path()
    await me.press("[href$='/allergy']", "allergy")
    await me.press("[name=none]")
    await me.press("[href$='/who']", "who it is")
    await me.send("[action$='/card'] .go", "a new card", pin="739258")
    day.child_s_card = await me.printed_code()
    assert await me.find(day.child_s_card) == child
    await me.go(f"{child}/arrive", "has come")
    await me.tap("[name=sign]")
    await me.send(".save .go", "today, somebody waits", reason="Fever")
    (waiting,) = (await day.clinic.visits.today()).waiting
    assert (waiting.name, waiting.level) == ("Zaw Zaw", "first")
    await me.go(f"{child}/visit", "visit of a child")
    await me.send(".save .go", "a number is asked about", done="treated", temperature="385")
    await me.press(".check .go")
    await me.tap("[name^=meant]")
    await me.press(".save .go")
    assert [each.text for each in (await day.clinic.visits.before(waiting.patient)).measured] == [
        "38.5 °C"
    ]
    await me.go(child)
    await me.press(".log .said a[href*='/e/']")
    await me.go(f"{await me.path()}/move", "move a visit")
    await me.go("/no-such-page", "no such page", 404)


async def nurse_with_a_patient(day: Day) -> None:
    """A follow-up visit, with pictures, papers, and letters to others."""
    me = day.person
    at = await me.find(day.card, "patient")
    await me.press("[href$='/visit']", "visit")
    await me.tap("[name=give]")
    await me.send(".save .go", "the visit's sheet", upper="138", lower="84")
    await me.go(f"{at}/end", "what has ended")
    await me.go(at)
    await me.press(".log a.button", "ECG")
    await me.go(f"{at}/file", "add a file")
    await me.send("main .go", "X-ray", file=str(XRAY), title="Belly")
    await me.browser.run("document.images[0].scrollIntoView(); return document.images[0].decode()")
    await me.go(f"{at}/file")
    await me.send("main .go", "sound", file=_sound(day.folder / "heart.wav"), title="Heart")
    played = "const sound = document.querySelector('audio'); sound.muted = true;"
    assert await me.browser.run(f"{played} return sound.play().then(() => sound.duration)") == 1
    await me.go(f"{at}/then", "what was known then")
    await me.go(f"{at}/form", "forms of a patient")
    await me.press("a[href$=antenatal]", "a form")
    await me.go("/programmes", "programmes")
    await me.go("/forms", "forms")
    await me.go(f"{at}/certificate", "certificates")
    await me.send("main .go", "sick note", until=day.day(3))
    code = await me.printed_code()
    await me.go("/certificate", "check a certificate")
    await me.send("main .go", "a certificate is genuine", code=code)
    assert await me.browser.count(".done") == 1
    await me.go(f"{at}/prescribe", "prescribe")
    order = {"dose": "1", "times": "1", "days": "5"}
    await _prescribe(me, "prescription", medicine="Metformin 500 mg", **order)
    day.prescription = await me.printed_code()
    await me.go(f"{at}/prescribe")
    await me.press("[value=sheet]", "a prescription, printed again")
    await me.go(f"{at}/give", "give from the list")
    await me.fill("[name=medicine][autofocus]", "Amoxicillin 250 mg")
    await me.press(".save .go", "the gate stops it", 400)
    await me.go(at)
    await me.press("[href^='/refer?for']", "refer")
    await me.send("main .go", "referral, sent", to="shan", question="Sees worse at dusk. Why?")
    await me.go(at)
    await me.press("[href^='/consult?for']", "ask a specialist")
    await me.send("main .go", "question, sent", to=day.county.key.hex(), question="Another dose?")
    await me.go(f"{at}/book", "book")
    await me.tap("[name=slot]")
    await me.send("main .go", "appointment slip", why="Eyes")
    assert await me.printed_code()
    await me.go(f"{at}/claim", "claim")
    await me.send("main .go", "claimed", item0="Long visit", price0="15")
    record = await day.record()
    for written in ("138", "application/dicom", "audio/", "Metformin 500 mg"):
        assert written in record, written


async def vaccinator(day: Day) -> None:
    """Opens a vial, gives a dose, prints the card, and ends the session."""
    me = day.person
    await me.go("/vaccines", "vaccinations, at once")
    await until(day.clinic.vaccines.is_read, "the children are read", seconds=600)
    await me.go("/vaccines", "vaccinations")
    await me.press("[name=item]", "a vial is open")
    at = await me.find(day.child_s_card)
    await me.press("[href$='/vaccines']", "vaccinate")
    await me.press("form:has([name=vaccine][value=mr]) .go", "vaccinated")
    await me.press("[value=paper]", "vaccination card")
    assert await me.printed_code()
    await me.go(f"{at}/vaccines")
    await me.go("/vaccines?late=1", "late for a vaccine")
    await me.press("[value=evening]", "the evening of a session")
    assert (await day.clinic.vaccines.day()).protected == {"Measles-rubella": 1}


async def storekeeper(day: Day) -> None:
    """Takes in packs and goods, gives a pack, reads the refrigerator, and seals waste."""
    me = day.person
    await me.go("/stock/receive", "a delivery")
    packs = {"pack": GTIN, "lot": "M22", "expiry": "2099-05", "serial": "A1 A2 A3"}
    await me.send("[value=take]", "packs taken in", **packs)
    await me.find(day.card)
    await me.press("[href^='/medicines?for']", "give medicine")
    await me.send("[value=check]", "a good pack", pack=f"(01){GTIN}(17)990531(10)M22(21)A1")
    await me.press("[value=give]", "handed out")
    assert "Paracetamol 500 mg" in await day.record()
    await me.go("/medicines", "a pack is checked")
    await me.go("/cold", "refrigerators")
    await me.send("[value=read]", "a temperature", sensor="Fridge 1", now="4,5")
    await me.go("/starter", "the starter set")
    await me.go("/stock?all=1", "the stock, and the list of medicines")
    await me.press("[href='/stock/receive']")
    await me.send("[value=name]", name="Bed net")
    await me.send("[value=deliver]", "goods came", item0="Bed net", quantity0="50 pieces")
    async with me.browser.next_page():
        await me.browser.ask("POST", "/refresh")
    await me.look("the same form again")
    await me.go("/stock/count", "a count")
    await me.go("/stock/item?code=bed-net", "one item")
    await me.find(day.card)
    await me.press("[href^='/medicines?for']")
    await me.press("[href^='/supplies?for']", "supplies for a patient")
    await me.go("/gifts", "gifts")
    await me.send("[value=pledge]", "a gift", giver="Rotary", item="Bed net", quantity="100")
    await me.go("/equipment", "equipment")
    await me.send("[value=register]", "a device", name="Refrigerator", litres="60")
    if "supply.waste" in FOLDERS:
        await me.go("/waste", "waste")
        await me.send("[value=seal]", "a bag", kind="sharps", number="0010", weight="2.1")
    if "public_health.reserves" in FOLDERS:
        await me.go("/reserves", "days left")
    await me.go("/tables", "tables")
    await me.press("[href='/tables/stock.opening']", "a table's template")
    for page in ("staff", "me", "functions", "backups", "updates"):
        await me.go(f"/{page}", page)
    await me.find("visits before", "a task is found")
    await me.press("[href='/acts/visits.before']", "a form of an act")
    await me.send("main .go", "its answer", patient=day.mei.hex())
    await me.go("/mesh", "neighbours")
    await me.go("/mesh/merge", "merging meshes")


async def pharmacist(day: Day) -> None:
    """Fills the prescription from the code on its sheet."""
    me = day.person
    await day.village.in_step()
    await me.sign_in(day.village.pharmacy.url, "the pharmacy's counter")
    await me.send("form:has(#code) .go", "a prescription is read", code=day.prescription)
    await me.press("[value=give]", "a prescription is filled")
    await me.go("/medicines", "the pharmacy's medicines")
    await day.village.in_step()
    assert "MedicationDispense" in await day.record()


async def doctor(day: Day) -> None:
    """Answers letter and question, receives the patient, and operates."""
    me = day.person
    usual = (Category.DEMOGRAPHICS, Category.GENERAL, Category.MEDICATION, Category.SURGERY)
    await day.clinic.consent.grant(day.mei, day.county.keys.box_public, categories=usual)
    await day.village.in_step()
    me.url = day.village.county.url
    await me.go("/today", "today, at the hospital")
    await me.go("/refer", "referrals")
    await me.press(".rows .name", "referral, came")
    await me.send("[value=answer]", "referral, answered", answer="Both retinas are clean.")
    await me.go("/consult", "questions")
    await me.press(".rows .name", "question, came")
    await me.send("[value=answer]", "question, answered", answer="Keep the dose.")
    await me.go("/appointments", "appointments")
    at = await me.find(day.card, "a patient with closed entries")
    await me.press("[href$='/treat']", "treat me here today")
    await me.go(f"{at}/visit")
    await me.fill("[name='test HIV test']", "negative")
    await me.send(".save .go", "a result waits for the card", upper="134", lower="82")
    await me.go("/today", "today, a result waits")
    await me.press("[href$='/complete']", "save with the card")
    await me.send("main .go", card=day.card, pin=PIN)
    await me.go(f"{at}/operate", "plan an operation")
    await me.send("main .go", "checklist", what="Cataract, left eye")
    await me.browser.run("document.querySelectorAll('[value=yes]').forEach((yes) => yes.click())")
    signed = {}
    signing = (await me.browser.ask("GET", "/source")).partition('value="sign"')[0]
    for number in re.findall(r'name="name(\d)"', signing):
        name = TEAM[int(number) - 1]
        signed |= {f"name{number}": name, f"words{number}": f"words of {name}"}
    await me.send("[value=sign]", "checklist, signed", **signed)
    await me.go("/theatre", "operations")
    await day.village.in_step()
    record = await day.record()
    for written in ("Both retinas", "Keep the dose.", "HIV test", "Cataract"):
        assert written in record, written


async def insurer(day: Day) -> None:
    """Settles the claim as its contract says."""
    me = day.person
    await me.sign_in(day.village.insurer.url, "the insurer's desk")
    await me.press("[name=claim] + button", "a claim is settled")
    await day.village.in_step()
    (claim,) = day.clinic.claims.cover(day.mei).claims
    assert (claim.adjudicated, claim.allowed) == (True, 1000)


async def insured_family(day: Day) -> None:
    """A family is insured, seen and claimed for, and the claim is settled; no code is copied."""
    me, clinic = day.person, day.clinic
    place = clinic.desk.describe(clinic.key).place
    await day.insurer.scheme.publish(
        "what,code,name,value,percent,kind,per\nproduct,,,family\ncurrency,,,CNY\n"
        f"per_adult,,,50.00\nper_child,,,20.00\nplace,{place}\nceiling,,,500.00,,,family\n"
        "item,consult,Consultation,15.00,80,consultation\nitem,zinc,Zinc 20 mg,0.20,100\n"
        "item,dress,Dressing,4.00,50\n"
    )
    cards = []
    for name, born in (("Sai Tun", "1991-02-03"), ("Nang Mo", "2021-06-07")):
        names = (PatientName(text=name),)
        who = Demographics(patient=clinic.patients.new_pseudonym(), names=names, birth_date=born)
        cards.append(await clinic.cards.enrol(who, pin=PIN))
    await day.village.in_step()
    await me.sign_in(day.village.clinic.url, "")
    await me.go("/insurance", "a product to sign")
    await me.press("[href^='/insurance/product/']", "a product's terms")
    await me.press("[value=sign]")
    at = await me.find("Sai Tun")
    await me.press("[href$='/insurance'][href^='/p/']", "insure a family")
    await me.send("[value=enrol]", "a premium is due", other_card=cards[1].card.text)
    await me.send("[value=pay]", "insured", amount="70", receipt="R-1")
    await clinic.visits.record(
        cards[0].patient, reasons=("Cough",), gives=("Zinc 20 mg, 10 tablets",), sure=True
    )
    await me.go(f"{at}/insurance")
    await me.send("[name=calculate]", "a claim makes itself", more="Dressing")
    await me.press("[value=claim]", "claimed from the visit")
    await day.village.in_step()
    await me.sign_in(day.village.insurer.url, "")
    await me.press("main [href='/insurance']", "claims to settle")
    await me.press("[href^='/insurance/claim/']", "a claim at the insurer")
    await me.press("[value=settle]", "a settled claim")
    await day.village.in_step()
    (claim,) = clinic.scheme.cover(cards[0].patient).claims
    assert (claim.status, claim.insurer_pays, claim.patient_pays) == ("settled", 1600, 500)
    await me.go("/payments", "what the insurer owes")
    await me.press("[value=pay].go", "a payment is ordered")
    await me.press("[value=confirm]")
    await me.press("[href='/payments/bank']", "the insurer's books")
    await day.village.in_step()
    await me.sign_in(day.village.clinic.url, "")
    await me.go("/rebates", "rebates")
    await me.go("/cashier?unpaid=", "who has not paid")
    await me.go("/cashier", "the cashier")
    await me.press("[href^='/cashier?claim=']", "the patient's share")
    await me.press("[value=pay]", "a receipt")
    assert [each.total for each in clinic.cashier.receipts(claim.claim)] == [500]
    await me.go("/prices", "prices")
    assert "confirmed" in {each.state for each in (await clinic.payments.owed()).payments}
    await me.go("/find")
    await me.press("[action='/patients'] button")
    await me.send("[value=open]", "my insurance", card=cards[0].card.text, pin=PIN)
    assert await me.browser.count("#insured ~ details") == 1
    await me.press("[value=done]")
    await me.sign_in(day.village.clinic.url, "")


async def county_officer(day: Day) -> None:
    """Recalls a lot and decides a contradiction; the clinic calls those who have a pack."""
    me = day.person
    me.url = day.village.county.url
    await me.go("/laptops", "adding laptops, without a key")
    await me.go("/kits", "kits, without a key")
    await me.go("/renew", "renewing the credential")
    await me.go("/county", "the county's desk")
    await me.send("#recall button", "a lot is recalled", pack=GTIN, lot="M22", reason="too-weak")
    await day.county.drugs.commission(GTIN, "P90", "2099-05", ("B1",))
    for _ in range(2):  # by mistake, or one of the two packs is a copy
        await (await day.county.drugs.dispense(GTIN, "B1", day.mei)).receipt.decided(timeout=30)
    await until(day.county.discrepancies, "the contradiction")
    await me.go("/mesh", "a contradiction")
    decision = {"ruling": "first_stands", "reason": "looked-into"}
    await me.send("form:has([name=ruling]) .go", "it is decided", **decision)
    await until(lambda: not day.county.discrepancies(), "the decision")
    await day.village.in_step()
    me.url = day.village.clinic.url
    await me.go("/today", "today, with a recall and results")
    await me.press("[value=calls]", "whom to call")
    await me.send("[value=called]", reason="stopped")
    assert (await day.clinic.drugs.patients(GTIN, "M22")).reached == 1


async def patient(day: Day) -> None:
    """Reads her record, checks her pack, and leaves a question, which the nurse answers."""
    me = day.person
    await me.press("[action='/patients'] button", "the patient's card")
    await me.send("[value=open]", "my record", card=day.card, pin=PIN)
    assert await me.printed_code()
    await me.send("[value=pack]", "my pack", pack=f"(01){GTIN}(17)990531(10)M22(21)A1")
    await me.send("form:has([name=all]) .go", "some parts are opened", place="shan/north", days="7")
    (north,) = (x for x in day.clinic.consent.readers(day.mei) if x.proven and x.until_ms)
    assert Category.MEDICATION in north.categories
    assert Category.HIV_STI not in north.categories
    await me.send("[value=ask] ~ button", words="May I take them before food?")
    await me.press("[value=done]")
    await me.sign_in(day.village.clinic.url, "today, a patient asks")
    await me.send("form:has([name=question]) .go", answer="Yes, with water.")
    assert "Yes, with water." in await day.record()


async def health_worker(day: Day) -> None:
    """Takes a list along, and brings a visit back."""
    me, browser = day.person, day.person.browser
    await me.go("/phones", "phones")
    await me.send("[name=find]", who="Amina Yusuf")
    await me.tap("[name=patient]:not(:checked)")
    await me.send("[action='/phones'] .go", "the slip of a phone", by="Ma Aye", pin="271828")
    code = await browser.text(".sheet .big")
    await me.go("/day/", "phone, locked")
    await me.fill("[name=pin]", "271828")
    await me.fill("[name=code]", code)
    await me.tap("#open .go")
    await browser.find("#people:not([hidden]) #rows button")
    await me.look("phone, the list")
    await me.tap("#rows button")
    await me.fill("#note", "Drinks well again")
    await me.look("phone, a visit")
    await me.tap("#visit .go")
    await browser.find("[data-say=saved]:not([hidden])")
    await me.tap("#hand-in")
    await browser.find("[data-say=back]:not([hidden])")
    await me.look("phone, handed in")
    await me.go("/phones", "a visit came back")
    await me.press("[action='/phones/came'] .go", "it is in the record")
    assert not day.clinic.phones.count()


async def volunteer(day: Day) -> None:
    """Lets a program read one record, and phones open the pages."""
    me = day.person
    asked = {
        "response_type": "code",
        "client_id": "growth charts",
        "scope": "patient/*.read",
        "redirect_uri": f"{me.url}/today",
        "state": "1",
        "aud": f"{me.url}/fhir",
        "code_challenge": "a" * 43,
        "code_challenge_method": "S256",
    }
    await me.go(f"/smart/authorize?{urlencode(asked)}")
    await me.send("[role=search] .go", "a program asks", who="0005550119")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    await day.clinic.pages.share(port=port)
    await me.go("/phones", "the sheet for phones")
    me.url = f"http://127.0.0.1:{port}"
    await me.go("/", "trust the clinic")


async def clinic_pharmacist(day: Day) -> None:
    """Records no visits, and so gets the form's medicines alone."""
    me = day.person
    async with day.working_as(day.village.clinic, "Ko Lay", StaffRole.PHARMACIST, ""):
        at = await me.find(day.card, "")
        await me.go(f"{at}/give", "a pharmacist gives a medicine")


async def receptionist(day: Day) -> None:
    """Finds a patient, and is shown no record."""
    async with day.working_as(day.village.clinic, "Daw Nu", StaffRole.RECEPTION, "reception"):
        await day.person.find("0005550119", "a patient at reception")
        assert "Amlodipine" not in await day.person.browser.text("body")


async def storekeeper_with_a_shipment(day: Day) -> None:
    """Begins at the store: sends a pack on, traces it, and compares a price."""
    me = day.person
    async with day.working_as(day.village.clinic, "U Ba", StaffRole.STOREKEEPER, "the store"):
        assert await me.path() == "/stock"
        await me.press("[href='/store']", "packs to send")
        await me.tap(f"[name='pack {GTIN} A2']")
        await me.send("[value=send] ~ .go", "packs are sent", to=day.pharmacy.key.hex())
        await me.send("[value=trace] ~ button", "a pack is traced", scan=GTIN, serial="A2")
        assert "North pharmacy" in await me.browser.text("#found")
        price = {"scan": GTIN, "amount": "12.50", "currency": "CNY"}
        await me.send("[value=price]", "a price is compared", **price)
        await me.send("[value=paid]", "a price is noted", **price, serial="A3")
        await me.go("/acts")
        await me.send("[role=search] button", "acts are looked for", look="drugs.ship")
        await me.go("/acts/drugs.ship", "a form with a place to pick")
        await me.fill("[name=serials]", "A3")
        await me.go("/drafts")
        await until(lambda: day.clinic.visits._unfinished.forms(b"draft"), "the draft")
        await me.go("/drafts", "unfinished forms")
        await me.press(".rows .name", "a draft is back")
        await me.press("[name=drop]")
    assert [each.serials for each in day.clinic.drugs.stock().leaving] == [("A2",)]
    assert day.clinic.prices.chain(GTIN, "A3").links[0].amount == 1250


async def doctor_with_a_referred_patient(day: Day) -> None:
    """Treats and prescribes without any grant, and opens the record in an emergency."""
    me = day.person
    await day.village.in_step()
    async with day.working_as(day.village.county, "Dr Hla", StaffRole.PRESCRIBER, "the hospital"):
        assert await me.path() == "/ward"
        await me.press("[href^='/refer/']")
        await me.press("[value=accept]", "referral, accepted")
        referral = await me.path()
        await me.press("[href^='/couriers?']", "parcels")
        await me.press("main .go", "a file to carry")
        await me.go("/couriers", "a parcel on the road")
        await me.go(referral)
        await me.press("[href$='/visit']")
        await me.send(".save .go", upper="131", lower="81")
        await me.go("/ward", "the hospital, with a patient")
        await me.press("[href^='/refer/']")
        await me.press("[href$='/prescribe']")
        order = {"medicine": "Zinc 20 mg", "dose": "1", "times": "1", "days": "3"}
        await _prescribe(me, "", **order)
        assert await me.printed_code()
        await me.go("/ward")
        await me.press("[href^='/refer/']")
        await me.press("[href$='/emergency']", "an emergency")
        await me.send("main .go", "an emergency is asked for", reason="unconscious")
        asked = await me.path()
        await day.village.in_step()
        me.url = day.village.clinic.url
        await me.go("/today", "today, a colleague asks")
        await me.press("[href='/emergencies']", "emergencies")
        await me.press("[name=agree]")
        await day.village.in_step()
        me.url = day.village.county.url
        await me.go(asked, "a colleague has agreed")
        await me.press("main .go")
        assert "Amlodipine" in await me.browser.text("main")
        await me.go(asked, "an emergency is open")
        await me.press("[value=close]")
    await me.go("/emergencies", "an emergency to review")
    await me.press("[name=finding]")
    await day.village.in_step()
    assert [each.finding for each in day.county.emergency.overview().emergencies] == ["justified"]
    assert "131" in await day.record()
    chart = await day.clinic.timelines.of(day.mei)
    assert day.county.key in {each.author for each in chart if each.kind == "MedicationRequest"}
    me.url = day.village.clinic.url


async def nurse_with_words_that_wait(day: Day) -> None:
    """Says what a diagnosis counts as."""
    me = day.person
    me.url = day.village.clinic.url
    node = day.clinic
    patient = await registered(node)
    await node.visits.record(
        patient, diagnoses=("gout of a toe",), tests=("Glycémie: 3,5",), takes=("iron tonic",)
    )
    await me.go("/to-be-coded", "words that wait")
    await me.tap("[name=rows][value=gout]")
    await me.press("form:has(:checked[name=rows]) [value=code]", "one is coded")
    assert "gout of a toe" not in await me.browser.text("main")


async def nurse_at_the_month_s_end(day: Day) -> None:
    """Signs the last month, which the county then has."""
    me = day.person
    me.url = day.village.clinic.url
    (day.folder / "register.csv").write_text("name,sex,born\nNang Kham,f,1971\n,f,1972\n")
    await me.go("/roster", "patients from a spreadsheet")
    await me.browser.type("[name=file]", str(day.folder / "register.csv"))
    await me.press("#file button", "the spreadsheet's preview")
    if "public_health.outbreaks" in FOLDERS:
        await me.go("/outbreaks", "alerts, the curve and the villages")
        await me.press("[href^='/outbreaks/people']", "cases and contacts")
    for name in ("feedback", "outcomes", "reactions", "trials"):
        if f"public_health.{name}" in FOLDERS:
            await me.go(f"/{name}", name)
    await me.go("/reports", "the month's report")
    await me.press("[value=sign]", "the report is signed")
    await me.press("[href^='/reports/register']", "the register")
    await day.village.in_step()
    me.url = day.village.county.url
    await me.go("/totals", "the county's totals")
    assert day.clinic.desk.clinic_name() in await me.browser.text("#totals")
    if "public_health.quality" in FOLDERS:
        await me.go("/quality", "indicators")
    if "oversight.supervision" in FOLDERS:
        await me.go("/supervision", "the supervisor's desk")
    if "insurance.arbitration" in FOLDERS:
        await me.go("/arbitration", "disputes")
    if "insurance.payments" in FOLDERS:
        await me.go("/payments/quarters", "sealed quarters")
    if "insurance.fraud" in FOLDERS:
        await me.go("/fraud", "the auditor's reports")
    if "public_health.sums" in FOLDERS:
        await me.go("/sums", "sums without names")
    me.url = day.village.clinic.url


async def nurse_for_care_at_home(day: Day) -> None:
    """Takes readings and a consent, deals with an alarm, and sends the record home."""
    me = day.person
    if "care.monitoring" not in FOLDERS:
        return
    at = await me.find(day.card)
    await me.press("[href$='/readings']")
    await me.send("#typed .go", "readings from home", pressure="185/100")
    await me.go("/monitoring", "alarms from home")
    await me.press("[name=done][value=called]")
    assert not (await day.clinic.monitoring.alarms()).alarms
    if "care.messages" in FOLDERS:
        await me.go(f"{at}/messages")
        await me.press("main .go", "consent to messages")
        await me.go("/messages", "reminders")
    if "care.takehome" in FOLDERS:
        await me.go(f"{at}/takehome", "a copy for the phone")
        await me.press("main .go", "the copy's code")


async def keeper_who_looks_things_over(day: Day) -> None:
    """Reads what the hospital wrote, the clinical rules, and who signed in."""
    me = day.person
    await me.sign_in(day.village.clinic.url, "")
    await me.go(f"{await me.find(day.card)}/inbox", "from other facilities")
    await me.go("/incoming", "incoming")
    await me.go("/rules", "clinical rules")
    await me.go("/security", "security")
    await me.go("/envelope", "the sealed envelope")
    await me.go("/today")


ROLES = (
    *(before, nurse_at_the_door, nurse_with_a_patient, vaccinator, storekeeper, pharmacist),
    *(storekeeper_with_a_shipment, doctor_with_a_referred_patient, nurse_at_the_month_s_end),
    *(nurse_with_words_that_wait, nurse_for_care_at_home, keeper_who_looks_things_over),
    *(doctor, insurer, county_officer, patient, health_worker, receptionist, volunteer),
    clinic_pharmacist,
    insured_family,
)
