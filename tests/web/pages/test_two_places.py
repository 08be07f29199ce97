"""What two places tell each other, seen on the pages of both."""

from __future__ import annotations

import io
import re
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from decimal import Decimal
from typing import Any

import aiohttp
import pytest
from served_pages import Clinic

from p2pmed.app.web.server import serve_http
from p2pmed.medical import (
    AllergyIntolerance,
    Demographics,
    MedicationRequest,
    Observation,
    PatientName,
    Quantity,
)
from p2pmed.medical.care.referrals import contents
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.records import RecordRetract
from p2pmed.testing.homes import PASSPHRASE, local_network, until


@asynccontextmanager
async def signed_in(node: Any) -> AsyncIterator[Clinic]:
    """The pages of a running node."""
    jar = aiohttp.CookieJar(unsafe=True)
    async with (
        serve_http(node, 0) as port,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}", cookie_jar=jar) as client,
    ):
        clinic = Clinic(node, client, f"http://127.0.0.1:{port}")
        await clinic.post("/signin", person="keeper", words=PASSPHRASE, to="/find")
        yield clinic


@pytest.mark.lengthy
async def test_the_hospitals_pages_show_what_a_letter_quotes(monkeypatch: Any) -> None:
    """They are on the chart with their source, though no entry of them is here."""
    async with local_network() as network:
        mu = await network.open(network.home("clinic", name="Mu", place="shan/mu"))
        node = await network.open(network.home("hospital", name="County", place="shan/county"))
        await network.in_sight()
        patient, _ = await mu.patients.register(family="Wang", birth_date="1975-03-04")
        await mu.submit(AllergyIntolerance(patient=patient, substance="Penicillin"))
        await mu.visits.record(patient, diagnoses=("Gout",))
        await mu.prescriptions.issue(patient, "Warfarin 5 mg tablet", "1", days=30, because="Due")
        monkeypatch.setattr(contents, "KEYS_MAX", 1)
        sent = await mu.referrals.send(patient, "shan/county", reason="Knee pain")
        await until(node.referrals.all, "the letter")
        await node.referrals.accept(sent.receipt.id)
        async with signed_in(node) as hospital:
            path = await hospital.find("Wang")
            page = await hospital.get(path)
            assert page.count("from the referral letter of shan/mu") == 2
            assert "Warfarin" in page.partition('id="medicines"')[2]
            links = re.findall(r'href="([^"#]*)', page)
            for link in {each for each in links if path.rpartition("/")[2] in each}:
                async with hospital.client.get(link.replace("&amp;", "&")) as opened:
                    assert opened.status in (200, 403), link


async def test_a_patient_is_sent_on_and_the_answer_returns() -> None:
    """The hospital reads the letter with allergy and medicines, and its answer is in the record."""
    async with local_network() as network, AsyncExitStack() as stack:
        nodes = [
            await network.open(network.home("clinic", name="Mu", place="shan/mu")),
            await network.open(network.home("hospital", name="County", place="shan/county")),
        ]
        await network.in_sight()
        village, hospital = [await stack.enter_async_context(signed_in(node)) for node in nodes]
        who = Demographics(
            patient=nodes[0].patients.new_pseudonym(), names=(PatientName(text="Wang Mei"),)
        )
        patient, _ = await nodes[0].patients.register(who)
        for record in (
            AllergyIntolerance(patient=patient, substance="penicillin", reaction="face swelled"),
            MedicationRequest(
                patient=patient, medication="Metformin 500 mg", authored="2026-02-01"
            ),
        ):
            await nodes[0].patients.add(record)
        await nodes[0].prescriptions.issue(
            patient, "Amlodipine 5 mg", "1", days=30, because="unrelated"
        )
        await nodes[0].certificates.sick(patient, nodes[0].desk.days.this_day())
        await nodes[0].visits.arrive(patient, signs=("Bleeds heavily", "Strong headache"))
        await nodes[0].visits.record(patient, temperature="38.5")
        path = await village.find("Wang Mei")
        at = f"/refer?for={path.rpartition('/')[2]}"
        empty = await village.get(at)
        assert "County" in empty
        assert 'value="EMERGENCY" checked' in empty
        assert "Bleeds heavily, Strong headache</textarea>" in empty
        assert (await village.post(at, to="shan/county", question=""))[0] == 400
        form = {"to": "shan/county", "when": "URGENT", "with": ["needed", "results"]}
        _, where, page = await village.post(at, question="Sees worse at dusk. Why?", **form)
        assert where.startswith("/refer/")
        assert "Delivery not confirmed yet" in page or "no answer yet" in page

        await until(lambda: nodes[1].referrals.all(), "the letter")
        listed = await hospital.get("/refer")
        assert "Wang Mei" in listed.partition("Referrals sent to us")[2].partition("Sent by us")[0]
        letter = listed.partition('class="name" href="')[2].partition('"')[0]
        page = (await hospital.get(letter)).partition("<article")[2]
        known = (
            "penicillin: face swelled",
            "Metformin 500 mg",
            "Amlodipine 5 mg",
            "Bleeds heavily, Strong headache",
        )
        said = re.sub(r"<[^>]*>", "", page)
        for told in ("Sees worse at dusk", *known):
            assert told in said
        assert "Sick note" not in page
        assert "38.5" in said.partition("Findings and tests")[0]
        strip = (await hospital.get(letter)).partition('id="allergy"')[2].partition("</div>")[0]
        assert "penicillin" in strip
        assert (await hospital.post(letter, act="answer", answer=" "))[0] == 400
        await hospital.post(letter, act="accept")
        await hospital.post(letter, act="answer", answer="Both retinas are clean.")

        await until(lambda: nodes[0].referrals.all()[0].results, "the answer")
        assert "Both retinas are clean." in await village.get(path)
        await village.post(where, act="close", sure="close")
        assert "No entry" not in await village.get(where)
        assert "We have no open referrals." in await village.get("/refer")


async def test_what_is_closed_says_so_and_the_card_opens_it() -> None:
    """Neither its kind nor its value is told; the address of earlier versions takes the card."""
    async with local_network() as network:
        nodes = [
            await network.open(network.home("clinic", name=name, place=f"shan/{name.lower()}"))
            for name in ("Mu", "Tam")
        ]
        await network.in_sight()
        who = Demographics(
            patient=nodes[0].patients.new_pseudonym(), names=(PatientName(text="Wang Mei"),)
        )
        made = await nodes[0].cards.enrol(who, pin="582947")
        await nodes[0].patients.add(
            Observation(
                patient=made.patient,
                code="4548-4",
                value=Quantity(value=Decimal("8.1"), unit="%"),
                effective="2026-03-12",
                category="laboratory",
            )
        )
        known = (Category.DEMOGRAPHICS, Category.GENERAL)
        key = nodes[1].keys.box_public
        granted = await nodes[0].consent.grant(made.patient, key, categories=known)
        await until(lambda: nodes[1].find(granted.id), "the grant")
        async with signed_in(nodes[1]) as clinic:
            path = await clinic.find("Wang Mei")
            page = await clinic.get(path)
            assert "You see only what was sent or shared with you" in page
            assert "Allergies: not known here." in page
            assert "8.1 %" not in page
            assert "12 Mar 2026" not in page
            assert (await clinic.post(path, card=made.card.text, pin="1"))[0] == 400
            _, _, page = await clinic.post(path, card=made.card.text, pin="582947")
            assert "8.1 %" in page
            assert "You see only what was sent or shared with you" not in page


async def test_a_number_alone_opens_no_prescription_at_another_place() -> None:
    """The pharmacy is asked to scan the sheet, and offered nothing to hand out before."""
    async with local_network() as network:
        clinic = await network.open(network.home("clinic", place="shan/mu"))
        pharmacy = await network.open(network.home("pharmacy", place="shan/north"))
        await network.in_sight()
        who = Demographics(
            patient=clinic.patients.new_pseudonym(), names=(PatientName(text="Wang Mei"),)
        )
        patient, _ = await clinic.patients.register(who)
        issued = await clinic.prescriptions.issue(patient, "Paracetamol 500 mg", "1", days=5)
        await until(lambda: pharmacy.find(issued.receipt.id), "the prescription")
        async with signed_in(pharmacy) as counter:
            _, _, page = await counter.post("/dispense", code=issued.number)
            assert "Scan the code on the prescription." in page
            assert "Hand it out" not in page
            assert "How many?" not in page
            _, _, page = await counter.post("/dispense", code=issued.code)
            assert "Hand it out" in page


async def test_a_photograph_is_shown_to_a_specialist() -> None:
    """Both reach one place, without where the photograph was taken; the answer comes back."""
    image = pytest.importorskip("PIL.Image")
    async with local_network() as network, AsyncExitStack() as stack:
        nodes = [
            await network.open(network.home("clinic", name="Mu", place="shan/mu")),
            await network.open(network.home("hospital", name="County", place="shan/county")),
        ]
        await network.in_sight()
        village, hospital = [await stack.enter_async_context(signed_in(node)) for node in nodes]
        who = Demographics(
            patient=nodes[0].patients.new_pseudonym(), names=(PatientName(text="Wang Mei"),)
        )
        await nodes[0].patients.register(who)
        at = f"/consult?for={(await village.find('Wang Mei')).rpartition('/')[2]}"
        taken, exif = io.BytesIO(), image.Exif()
        exif[0x010F] = "telephone of Ma Aye"
        image.new("RGB", (3_000, 2_000), "red").save(taken, "JPEG", exif=exif)
        form = aiohttp.FormData({"to": nodes[1].key.hex(), "question": "What is this rash?"})
        form.add_field("photo", taken.getvalue(), filename="a.jpg", content_type="image/jpeg")
        headers = {"Origin": village.origin}
        async with village.client.post(at, data=form, headers=headers) as page:
            assert "What is this rash?" in await page.text()

        await until(lambda: nodes[1].consultations.all(mine=True), "the question")
        listed = (await hospital.get("/consult")).partition('class="name" href="')[2]
        where = listed.partition('"')[0]
        assert "What is this rash?" in await hospital.get(where)
        async with hospital.client.get(f"{where}/0") as photo:
            assert photo.content_type == "image/jpeg"
            assert b"Ma Aye" not in await photo.read()
        assert (await hospital.post(where, act="answer", answer=""))[0] == 400
        await hospital.post(where, act="answer", answer="Measles. Keep the child at home.")

        await until(lambda: nodes[0].consultations.all()[0].replies, "the answer")
        assert "Measles." in await village.get(await village.find("Wang Mei"))


async def test_a_withdrawal_that_the_ledger_refused_strikes_nothing_out() -> None:
    """Only the writer withdraws an allergy; the page then names her reason, not the neighbour's."""
    async with local_network() as network:
        mu = await network.open(network.home("clinic", name="Mu", place="shan/mu"))
        nan = await network.open(network.home("clinic", name="Nan", place="shan/nan"))
        await network.in_sight()
        who = Demographics(patient=mu.patients.new_pseudonym(), names=(PatientName(text="Sun"),))
        patient, _ = await mu.patients.register(who)
        allergy = await mu.submit(AllergyIntolerance(patient=patient, substance="sulfa"))
        await until(lambda: nan.find(allergy.id), "the allergy at Nan")
        attempt = RecordRetract(record=allergy.id, reason="wrong-patient")
        refused = await nan.submit(attempt, patient=patient, refs=[allergy.id])
        await until(lambda: mu.find(refused.id), "the attempt at Mu")
        await mu.catch_up()
        assert mu.receipt(refused.id).verdict.code == "not_the_author"
        await mu.consent.grant(patient, nan.keys.box_public)
        await until(lambda: nan.opener.grants(patient), "the grant at Nan")
        other = AllergyIntolerance(patient=patient, substance="latex")
        amended = await nan.patients.amend(allergy.id, other, reason="mixed-up")
        await until(lambda: mu.find(amended.id), "the amendment at Mu")
        items = {each.id: each for each in await mu.timelines.of(patient)}
        assert (items[amended.id].refusal, items[amended.id].replaces) == ("not_the_author", b"")
        assert items[allergy.id].withdrawal is None
        async with signed_in(mu) as clinic:
            _, _, found = await clinic.post("/find", who="Sun")
            at = re.search(r'href="(/p/[^/"]+)', found)[1]
            page = await clinic.get(at)
            assert "sulfa" in page.partition('class="log ')[2]
            assert not re.search(r"<(s|del)\b", page)
            assert "Withdrawn by" not in page
            await mu.patients.retract(allergy.id, reason="typo")
            page = await clinic.get(at)
            assert "typo" in page
            assert "wrong patient" not in page
