"""One restricted illness through a year, whose name nobody types a second time.

Whoever lacks its category finds neither the illness, nor its medicine, nor what was noted of it.
"""

import time
from io import BytesIO

import pytest
from pypdf import PdfReader
from served_pages import pages_of
from toy_scheme import TERMS, Village

from p2pmed.medical import Category, MedicationOrder
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference

ORDINARY = (Category.DEMOGRAPHICS, Category.GENERAL, Category.MEDICATION, Category.LABORATORY)
PIN = "482913"
WARFARIN = MedicationOrder(medicine="Warfarin 5 mg")
NOTED = "zqnoted"
"""Stands in each note, result and answer about the illness. No list of words knows it."""


def days_ago(days):
    return int(time.time() - days * 86_400) * 1000


def found(kind, text, patient, **more):
    status = {"status": "final"} if kind == "Observation" else {}
    about = {"code": {"text": text}, "subject": patient_reference(patient)}
    return fhir_json(resourceType=kind, **status, **about, **more)


async def record_at(node, patient):
    items = await node.patients.timeline(patient)
    return b" ".join(each.resource or b"" for each in items).decode()


async def same(node, medicine, **more):
    """Tick *Same* beside a medicine, in a browser without scripts."""
    [patient] = node.patients.known()
    taken = (await node.charts.read(patient)).medicines.items
    name = next(each.name for each in taken if medicine in each.name)
    async with pages_of(node) as site:
        path = await site.find("Khin")
        _, ended, text = await site.post(f"{path}/visit", give=name, allergies="none", **more)
    assert ended.endswith("/slip"), text


async def papers(node, patient):
    """What a laptop that has the key makes for others to carry, by name."""
    made = await node.takehome.seal(patient)
    pdf = PdfReader(BytesIO(made.document), password=made.code)
    summary = await node.summaries.make(patient)
    return {
        "take-home copy": " ".join(page.extract_text() for page in pdf.pages),
        "summary": summary.document,
        "summary's code": str(node.summaries.check(summary.code).medications),
    }


async def own_print(node, card):
    """The parts of her own page that a printer is given."""
    async with pages_of(node) as site:
        await site.post("/patients", hand="over")
        _, _, page = await site.post("/mine", act="open", card=card, pin=PIN)
    return page.rpartition('<div class="sheet"')[2]


@pytest.mark.parametrize(
    ("illness", "medicine", "close"),
    [("Leprosy", "Clofazimine", ["Leprosy"]), ("HIV infection", "Dolutegravir", [])],
)
@pytest.mark.promise("privacy.md", "If a diagnosis is confidential")
@pytest.mark.promise("privacy.md", "By default only the registering clinic")
@pytest.mark.promise("threats.md", "a refill or a hospital's answer")
async def test_a_reader_without_the_category_finds_nothing_of_it(
    opened, meet, illness, medicine, close
):
    village = await Village.of(opened, meet, TERMS)
    desk, hospital, insurer = village.clinic, village.hospital, village.insurer
    doctor = await opened("Mu doctor", "clinic", "shan/mu")
    visited, neighbour = [await opened(each, "clinic", f"shan/{each}") for each in ("tam", "north")]
    everybody = (desk, doctor, hospital, insurer, visited, neighbour)
    await meet(*everybody)
    await desk.consent.renew()
    made = await desk.cards.register(
        family="Khin", given=["Su"], birth_date="1985-04-05", gender="female", pin=PIN
    )
    patient, card, supply = made.patient, made.printed.text, f"{medicine} 50 mg, 30 tablets"
    await desk.consent.grant(patient, neighbour.box_key, categories=ORDINARY)
    await desk.scheme.enrol("basic", members=(patient,), date=village.today - 360)
    await desk.scheme.pay(patient, "100.00", "R1", date=village.today - 360)

    await desk.visits.record(
        patient, diagnoses=["Asthma"], gives=["Salbutamol 2 mg, 30 tablets"], at=days_ago(355)
    )
    first = {"diagnoses": [illness], "tests": [f"Skin smear: {NOTED}"], "note": NOTED}
    await desk.visits.record(patient, **first, gives=[supply], close=close, at=days_ago(350))
    for days in (290, 230, 170, 110, 50):  # the two laptops take turns, and type only the medicine
        await meet(desk, doctor)
        node = doctor if days % 20 else desk
        await node.visits.record(patient, gives=[supply], note=NOTED, at=days_ago(days))
    await meet(desk, doctor)

    [diagnosis] = [e for e in await desk.timelines.of(patient) if illness.encode() in e.resource]
    sent = await desk.referrals.send(
        patient, "shan/county", reason="Please review", records=[diagnosis.id]
    )
    await meet(*everybody)
    await hospital.referrals.accept(sent.receipt.id)
    for raw in (
        found("Condition", f"{NOTED} neuritis", patient),
        found("Observation", "Biopsy", patient, valueString=NOTED),
        found("Observation", "Haemoglobin", patient, valueString="12 g/dL"),
    ):
        await hospital.patients.add(raw, patient=patient)
    await hospital.visits.record(
        patient, reasons=[f"{NOTED} review"], gives=[supply], takes=[f"{NOTED} 5 mg"]
    )
    await meet(*everybody)
    await desk.referrals.enter_paper_answer(patient, f"{NOTED}: go on")

    hand = await visited.cards.open(card, pin=PIN)
    await visited.consent.treat(patient, card=hand)  # she does not open the category there
    await visited.visits.record(patient, reasons=["Cough"], weight="51")
    await meet(*everybody)

    await same(doctor, medicine, note=NOTED)
    await doctor.prescriptions.issue(patient, f"{medicine} 50 mg", "1", days=30, because="travels")
    claim = (await doctor.scheme.claim(patient)).receipt.id
    await meet(*everybody)

    told = {f"{name} at the desk": text for name, text in (await papers(desk, patient)).items()}
    told |= await papers(doctor, patient) | {"her own print": await own_print(desk, card)}
    told |= {"visited": await record_at(visited, patient)}
    told |= {"neighbour": await record_at(neighbour, patient)}
    told["claim"] = str(insurer.scheme.show(claim).lines)
    secrets = [each.casefold() for each in (illness, medicine, NOTED)]
    assert [(at, e) for at, text in told.items() for e in secrets if e in text.casefold()] == []

    assert all("Asthma" in told[each] for each in ("summary", "her own print", "neighbour"))
    assert "Haemoglobin" in told["take-home copy"]
    for node in (desk, doctor):  # the whole clinic can treat her
        assert (await record_at(node, patient)).count(f"{NOTED} neuritis") == 1
        assert node.visits.withheld().entries == ()
        assert (await node.referrals._letter(sent.receipt.id)).reason == "Please review"
    [check] = await neighbour.medicines.judge(patient, neighbour.medicines.read([WARFARIN])[0])
    assert any("closed" in each for each in check.whole.unchecked)
