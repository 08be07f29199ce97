"""A patient's page says what the record says: every value, as it was written."""

from __future__ import annotations

import gzip
import json
import re
from datetime import date, timedelta
from decimal import Decimal
from html import unescape
from typing import Any

import pytest
from published import DATA

from p2pmed.medical import (
    AllergyIntolerance,
    Coding,
    Condition,
    Demographics,
    Observation,
    PatientName,
)
from p2pmed.medical import Quantity as Measured
from p2pmed.medical.exchange.fhir_files.file_import import Importer
from p2pmed.medical.exchange.fhir_files.sources import find_files
from p2pmed.medical.patient.importing.persons import ImportAnswers
from p2pmed.values import replace

RED_DOT = (
    "iVBORw0KGgoAAAANSUhEUgAAAAUAAAAFCAYAAACNbyblAAAAHElEQVQI12P4//8/w38GIAXDIBKE0DHxgljNBAAO9TXL0Y4OHw"
    "AAAABJRU5ErkJggg=="
)


def text_of(page: str) -> str:
    """What a person reads of a page, on one line."""
    return " ".join(unescape(re.sub(r"<[^>]*>", "", page.partition("<main")[2])).split())


async def registered(clinic: Any, name: str, **more: Any) -> bytes:
    who = Demographics(
        patient=clinic.node.patients.new_pseudonym(), names=(PatientName(text=name),), **more
    )
    patient, _ = await clinic.node.patients.register(who)
    return bytes(patient)


@pytest.mark.parametrize("number", [0, 40, 120])
async def test_real_records_are_told_whole(clinic: Any, number: int) -> None:
    """Each measured value, allergy and illness of the file stands on the page, digit for digit."""
    files = sorted(DATA.glob("synthea-r4/patients/*.json.gz"))
    if not files:
        pytest.skip("no synthea-r4 sample data; set P2PMED_DATA")
    bundle = json.loads(gzip.decompress(files[number].read_bytes()), parse_float=str, parse_int=str)
    importer = Importer(clinic.node, lambda progress: None, ImportAnswers())
    await importer.run(find_files([files[number]]).files)
    told = {each["resource"]["resourceType"]: [] for each in bundle["entry"]}
    for each in bundle["entry"]:
        told[each["resource"]["resourceType"]].append(each["resource"])
    name = told["Patient"][0]["name"][0]
    path = await clinic.find(f"{name['given'][0]} {name['family']}")
    page = text_of(await clinic.get(f"{path}?show=all"))
    for one in told["Observation"]:
        for part in (one, *one.get("component", ())):
            if quantity := part.get("valueQuantity"):
                what = part["code"]["text"]
                assert (
                    f"{what}: {quantity['value']} " in page
                    or f"{what} {quantity['value']} " in page
                )
    for one in told["Condition"]:
        assert one["code"]["text"] in page
    strip = unescape(re.sub(r"<[^>]*>", "", (await clinic.get(path)).partition('id="allergy"')[2]))
    for one in told.get("AllergyIntolerance", ()):
        assert one["code"]["text"] in strip.partition("Record a visit")[0]


async def test_a_name_that_is_only_alike_opens_nobody(clinic: Any) -> None:
    """Who is not registered is not taken for who has a like name."""
    await registered(clinic, "王芳", gender="male")
    await registered(clinic, "Daw Khin Khin")
    for typed in ("王秀英", "Wang Xiuying", "Kin Kin"):
        _, where, page = await clinic.post("/find", who=typed)
        assert where == "/find", typed
        assert "No exact match" in page
        assert "<details open>" in page  # to register somebody new
    assert (await clinic.post("/find", who="Wang Fang"))[1] == "/find"  # it may be 王方
    for typed in ("王芳", "王 芳", "khin", "khin daw"):
        assert (await clinic.post("/find", who=typed))[1].startswith("/p/"), typed


async def test_allergies_have_three_states(clinic: Any) -> None:
    """Not asked; asked, none known; allergic. A "none" of medicines alone is no "none" of all."""
    patient = await registered(clinic, "Zaw Zaw")
    path = await clinic.find("Zaw Zaw")
    assert "Allergies: not asked yet" in await clinic.get(path)

    drugs = Coding("409137002", "http://snomed.info/sct", "No known drug allergy")
    await clinic.node.patients.add(AllergyIntolerance(patient=patient, substance=drugs))
    page = await clinic.get(path)
    assert "No known medicine allergy" in page
    assert "Allergies: not asked yet" in page

    status, where, page = await clinic.post(f"{path}/allergy", none="1")
    assert (status, where) == (200, path)
    assert "No allergy known" in page
    assert "not asked yet" not in page

    assert (await clinic.post(f"{path}/allergy", to=""))[0] == 400
    own = {"to": "<b>penicillin</b>", "offered": "<b>penicillin</b>", "code": ""}
    _, _, page = await clinic.post(f"{path}/allergy", reaction="swelled", **own)
    assert "Allergic to <bdi>&lt;b&gt;penicillin&lt;/b&gt;</bdi>: <bdi>swelled</bdi>" in page
    assert "Which is right?" not in page
    assert "asked on" not in page

    old = {"patient": await registered(clinic, "Nu Nu"), "recorded": "2025-03-01"}
    await clinic.node.patients.add(AllergyIntolerance(substance="penicillin", **old))
    _, _, page = await clinic.post(f"{await clinic.find('Nu Nu')}/allergy", none="1")
    assert "Which is right? Another entry says that there is no allergy" in text_of("<main" + page)


async def test_none_is_no_substance(clinic: Any) -> None:
    """Who types it is asked for the button that says so."""
    await registered(clinic, "Zaw Zaw", birth_date=str(date.today().year - 34))
    path = await clinic.find("Zaw Zaw")
    for typed in ("none", "No known  allergies.", "无", "لا يوجد", "-"):
        status, _, page = await clinic.post(f"{path}/allergy", to=typed)
        assert (status, "choose “No allergy known”" in page) == (400, True), typed
    page = await clinic.get(path)
    assert "Allergies: not asked yet" in page
    assert f"about {34 - (date.today().month < 7)} years" in page  # only the year is known


async def test_what_was_handed_out_is_taken_until_it_is_used_up(clinic: Any) -> None:
    """By the days that it lasts; for ninety where nobody knows. The day stands beside it."""
    patient, today = await registered(clinic, "Amina"), date.today()

    async def handed(drug: str, ago: int, lasts: int | None) -> None:
        supply = {"value": lasts, "code": "d", "system": "http://unitsofmeasure.org"}
        given = {
            "resourceType": "MedicationDispense",
            "status": "completed",
            "medicationCodeableConcept": {"text": drug},
            "whenHandedOver": (today - timedelta(days=ago)).isoformat(),
        } | ({"daysSupply": supply} if lasts else {})
        await clinic.node.patients.add(json.dumps(given).encode(), patient=patient)

    await handed("Metformin", 40, 60)
    await handed("Aspirin", 40, 30)  # a month's supply may be a lasting treatment
    await handed("Amoxicillin", 40, 7)
    await handed("Folate", 40, 14)
    await handed("Folate", 40, 30)  # one after the other
    await handed("Iron", 80, None)
    await handed("Zinc", 100, None)
    await clinic.node.visits.record(patient, gives=("Amlodipine 5 mg, 30 tablets, 1 a day",))
    page = await clinic.get(await clinic.find("Amina"))
    taken = text_of("<main" + page.partition('id="medicines"')[2].partition("</section>")[0])
    for drug in ("Metformin", "Folate", "Iron", "Amlodipine 5 mg, 30 tablets, 1 a day"):
        assert re.search(rf"{drug}[^;]*? handed out on \d", taken), drug
    assert re.search(
        r"Aspirin handed out on [^:]+ The supply ran out on [^:]+: does .* still take it\?", taken
    )
    assert "Amoxicillin" not in taken
    assert "Zinc" not in taken


async def test_what_was_wrong_stays_readable(clinic: Any) -> None:
    """Corrected, withdrawn and refuted entries are there, marked, and in no chart."""
    patient = await registered(clinic, "Tenzin")
    node = clinic.node

    def weight(value: str, day: str) -> Observation:
        measured = Measured(value=Decimal(value), unit="kg")
        return Observation(patient=patient, code="29463-7", value=measured, effective=day)

    await node.patients.add(weight("72.40", "2026-01-10"))
    wrong = await node.patients.add(weight("27.9", "2026-02-10"))
    await node.patients.amend(wrong.id, weight("72.9", "2026-02-10"), reason="digits-swapped")
    other = await node.patients.add(Condition(patient=patient, code="Leprosy"))
    await node.patients.retract(other.id, reason="wrong-patient")
    await node.patients.add(Condition(patient=patient, code="Measles", certainty="refuted"))

    page = await clinic.get(await clinic.find("Tenzin"))
    text = text_of(page)
    assert "27.9 kg Body Weight: 72.9 kg" in text
    assert "digits swapped" in text
    assert "wrong patient" in text
    for gone in ("Leprosy", "Measles"):
        assert re.search(rf"<del><bdi><b>{gone}", page)
        assert text.count(gone) == 1  # on the timeline, and among no problems
    table = page.partition("<tbody>")[2].partition("</tbody>")[0]
    assert re.findall(r'"num">([^<]*)<', table) == ["72.9", "72.40"]


async def test_an_entry_is_put_right_later(clinic: Any) -> None:
    """From its own page: a number typed again, and all versions of it taken back."""
    patient = await registered(clinic, "Tenzin")
    await clinic.node.visits.record(patient, weight="72", gives=("Iron",))
    path = await clinic.find("Tenzin")

    async def entry_of(what: str) -> str:
        page = (await clinic.get(path)).partition('id="log"')[2]
        (found,) = re.findall(rf'href="([^"]*/e/[^"]*)">(?:<ins>)?<bdi><b>(?:{what})', page)
        return str(found)

    first = await entry_of("Body Weight|Weight")
    assert (await clinic.post(first, name="weight", value=""))[0] == 400
    _, where, page = await clinic.post(first, name="weight", value="74", sure="1")
    assert where == path
    assert "74 kg" in text_of(page)
    assert "Is this entry wrong?" not in await clinic.get(first)  # another version took its place
    _, where, page = await clinic.post(
        await entry_of("Body Weight|Weight"), name="weight", value="740"
    )
    assert "Check first" in page
    asked = re.search(r'action="(/p/[^"]*)".*?name="value" value="([^"]*)"', page, re.DOTALL)
    assert asked
    at, offered = asked.groups()
    _, where, page = await clinic.post(at, name="weight", value=offered, sure="1")
    assert f"{offered} kg" in text_of(page)
    second = await entry_of("Body Weight|Weight")
    assert (await clinic.post(second, act="error", reason="because"))[0] == 400
    _, where, page = await clinic.post(second, act="error", reason="wrong-patient")
    assert where == path
    assert "wrong patient" in text_of(page)
    _, _, page = await clinic.post(await entry_of("Iron"), act="error", reason="written-twice")
    assert 'id="medicines"' not in page
    people = await clinic.node.timelines.of(patient)
    assert all(each.retracted for each in people if each.kind == "Observation")


async def test_pictures_and_curves_are_shown(clinic: Any) -> None:
    """A picture inside a record, and an ECG with its scale; what could run is only kept."""
    patient = await registered(clinic, "Amina")

    def media(kind: str, data: str) -> bytes:
        content = {"contentType": kind, "data": data, "title": "Chest"}
        return json.dumps(
            {"resourceType": "Media", "status": "completed", "content": content,
             "subject": {"display": "Amina"}, "createdDateTime": "2026-01-02"}
        ).encode()  # fmt: skip

    sampled = {
        "origin": {"value": 0, "unit": "mV", "code": "mV", "system": "http://unitsofmeasure.org"},
        "period": 100, "dimensions": 1, "data": "0 0.5 1 E 0 0",
    }  # fmt: skip
    ecg = {"resourceType": "Observation", "status": "final", "code": {"text": "ECG"},
           "valueSampledData": sampled, "effectiveDateTime": "2026-01-03"}  # fmt: skip
    for raw in (
        media("image/png", RED_DOT),
        media("image/svg+xml", "PHN2Zy8+"),
        media("application/pdf", "JVBERi0="),
        json.dumps(ecg).encode(),
    ):
        await clinic.node.patients.add(raw, patient=patient)
    path = await clinic.find("Amina")
    entries = list(dict.fromkeys(re.findall(rf'"({path}/e/[^"/]+)"', await clinic.get(path))))
    pages = [await clinic.get(entry) for entry in entries]
    (curve,) = [page for page in pages if "<polyline" in page]
    assert "One square is 0.2 s and 0.5 mV" in curve
    assert re.findall(r'points="([^"]*)"', curve) == [
        "0.0,46.0 5.0,36.0 10.0,26.0",
        "20.0,46.0 25.0,46.0",
    ]
    (picture,) = re.findall(r'<img src="([^"]*)"', "".join(pages))
    async with clinic.client.get(picture) as answer:
        assert answer.content_type == "image/png"
        assert (await answer.read()).startswith(b"\x89PNG")
    names = set()
    for kept in re.findall(r'<a class="button" href="([^"]*/0)"', "".join(pages)):
        async with clinic.client.get(kept) as answer:
            assert answer.content_type == "application/octet-stream"
            names.add(answer.headers["Content-Disposition"])
    assert names == {'attachment; filename="file"', 'attachment; filename="file.pdf"'}


async def test_an_allergy_is_one_substance_and_stands_once(clinic: Any) -> None:
    """Other words need a choice; another name of it adds nothing, and a reaction is kept."""
    await registered(clinic, "Zaw Zaw", birth_date="1990")
    at, [patient] = f"{await clinic.find('Zaw Zaw')}/allergy", clinic.node.patients.known()
    assert 'name="code" value="penicillin"' in (await clinic.post(at, to="penicilin"))[2]
    await clinic.post(at, to="penicilin", offered="penicilin", code="penicillin")
    await clinic.post(at, to="青霉素")
    await clinic.post(at, to="penicillin, egg")
    barred = (await clinic.node.charts.read(patient)).must_not_have.items
    assert sorted(each.name for each in barred) == ["Egg", "Penicillin"]
    assert not (await clinic.node.medicines.check(patient, "Cefalexin")).grave
    await clinic.post(at, to="青霉素", reaction="喘不上气", severe="1")
    assert (await clinic.node.medicines.check(patient, "Cefalexin")).grave
    strip = await clinic.get(at)
    assert (strip.count("<bdi>Penicillin"), "喘不上气" in strip) == (1, True)


async def test_an_entry_says_when_it_is_settled_and_when_it_is_at_the_county(clinic, monkeypatch):
    patient = await registered(clinic, "Amina")
    path = await clinic.find("Amina")
    path = re.search(r'href="([^"]+/e/\w+)"', await clinic.get(path))[1]
    assert "Saved here" in text_of(await clinic.get(path))
    await clinic.node.found_mesh()
    note = b'{"resourceType":"Observation","status":"final","code":{"text":"Cough"}}'
    await (await clinic.node.patients.add(note, patient=patient)).final()
    assert "Saved and final" in text_of(await clinic.get(path))
    monkeypatch.setattr(clinic.node, "is_anchored", lambda entry: True)
    page = text_of(await clinic.get(path))
    assert ("Received by the county" in page, "and final" in page) == (True, False)


async def test_a_corrected_visit_strikes_out_only_what_changed(clinic: Any) -> None:
    node = clinic.node
    await node.consent.facility.publish()
    patient = await registered(clinic, "Zaw Zaw")
    await node.visits.arrive(patient, reasons=("Cough",))
    record = (await node.visits.record(patient, reasons=("Cough",), note="One")).receipt.id
    for change in ({"note": "Two"}, {"note": "Three"}, {"complaints": ("Fever",)}):
        visit = replace((await node.visits.read(record)).visit, **change)
        record = (await node.visits.amend(record, visit)).receipt.id
    path = await clinic.find("Zaw Zaw")
    assert (await clinic.get(path)).count("<del><bdi><b>Cough") == 1
    for form in ("arrive", "allergy", "who", "end"):
        named = re.findall("Who will read this: <bdi>(.*?)<", await clinic.get(f"{path}/{form}"))
        assert {*named} == {"the staff of the facility at shan/mu"}, form
