"""A referral ends in sight of both sides, and a page shows what closing does before it does it."""

import asyncio
import re
from datetime import date

import pytest

from p2pmed.medical import Observation, Quantity
from p2pmed.testing.homes import local_network, until
from tests.web.pages.test_two_places import signed_in


def words(page):
    return " ".join(re.sub(r"<[^>]+>", " ", page.partition("<main")[2]).split())


@pytest.fixture
async def places():
    async with local_network() as network:
        mu = await network.open(network.home("clinic", name="Mu", place="shan/mu"))
        node = await network.open(network.home("hospital", name="County", place="shan/county"))
        await network.in_sight()
        async with signed_in(mu) as village, signed_in(node) as hospital:
            yield village, hospital


async def refer(village, hospital, family, urgency):
    mu = village.node
    patient, _ = await mu.patients.register(family=family, birth_date="1975-03-04")
    sent = await mu.referrals.send(patient, "shan/county", reason="Pale", urgency=urgency)
    await until(lambda: hospital.node.referrals._by_id(sent.receipt.id), "the letter")
    return patient, sent.receipt.id


def potassium_of(patient, value):
    found = Quantity(value=value, unit="mmol/L")
    return Observation(patient=patient, code="Potassium", value=found, effective=str(date.today()))


async def closed(node, referral):
    await until(lambda: node.referrals._by_id(referral).row.closed, "the end")


async def test_the_village_is_told_of_each_end_that_it_must_know(places):
    village, hospital = places
    mu, theirs = village.node, hospital.node.referrals
    cases = {"Wang": "emergency", "Gao": "routine", "Liu": "routine", "Zhou": "urgent"}
    sent = {name: await refer(village, hospital, name, e) for name, e in cases.items()}
    _, own = await refer(village, hospital, "Chen", "emergency")
    await mu.referrals.close(own)
    for name, (patient, referral) in sent.items():
        if name in ("Liu", "Zhou"):
            result = potassium_of(patient, 4)
            await theirs.return_result(referral, result)
        await theirs.close(referral, reason="declined" if name == "Gao" else "done")
        await closed(mu, referral)
    told = {e.name: (e.level, e.text.split()[3]) for e in (await mu.visits.today()).ended}
    assert told == {"Wang": ("first", "closed"), "Gao": ("", "declined"), "Zhou": ("", "answered,")}
    today = await village.get("/today")
    assert "without an answer" in today.partition('id="first"')[2].partition("</section>")[0]
    assert "Closed without an answer" in await village.get(await village.find("Wang"))
    for side in places:
        assert "Closed in the last 30 days 5" in words(await side.get("/refer"))
    who = re.search(rf'name="who" value="(\w+)">\s*<[^>]*"{sent["Wang"][1].hex()}"', today)[1]
    await village.post("/today", who=who, seen=sent["Wang"][1].hex())
    assert {each.name for each in (await mu.visits.today()).ended} == {"Gao", "Zhou"}
    assert not (await hospital.node.visits.today()).ended


async def test_an_answer_and_the_end_of_its_referral_are_seen_at_once(places):
    village, hospital = places
    patient, referral = await refer(village, hospital, "Wang", "urgent")
    await hospital.node.referrals.return_result(referral, potassium_of(patient, 4))
    await hospital.node.referrals.close(referral)
    await closed(village.node, referral)
    today = await village.get("/today")
    assert "has answered, and closed the referral" in today
    [(who, seen)] = re.findall(r'name="who" value="(\w+)">\s*<[^>]*"seen" value="(.+?)"', today)
    await village.post("/today", who=who, seen=seen)
    day = await village.node.visits.today()
    assert (day.results, day.ended) == ((), ())


async def test_the_sender_keeps_its_letter_after_the_end(places):
    village, hospital = places
    _, referral = await refer(village, hospital, "Wang", "urgent")
    await hospital.node.referrals.close(referral, reason="declined")
    await closed(village.node, referral)
    ours, theirs = [await each.node.referrals.show(referral) for each in places]
    assert (ours.reason, ours.refusal, theirs.reason) == ("Pale", "", None)
    letter = re.search(r'href="(/refer/\w+)"', await village.get("/refer"))[1]
    assert "Pale" in await village.get(letter)


async def test_closing_asks_first_and_sends_the_typed_answer(places):
    village, hospital = places
    patient, referral = await refer(village, hospital, "Wang", "routine")
    letter = re.search(r'href="(/refer/\w+)"', await hospital.get("/refer"))[1]
    await hospital.post(letter, act="accept")
    result = potassium_of(patient, 7)
    await hospital.node.referrals.return_result(referral, result)
    for act, asks in (("close", True), ("back", False)):
        *_, page = await hospital.post(letter, act=act, answer="Iron for 3 months.")
        assert ("cannot be opened again" in page, ">Iron for 3 months.<" in page) == (asks, True)
        assert not hospital.node.referrals._by_id(referral).row.closed
    *_, page = await hospital.post(letter, act="close", sure="close", answer="Iron for 3 months.")
    assert all(each in words(page) for each in ("Answered and closed", "Potassium", "Iron for"))
    await closed(village.node, referral)
    path = await village.find("Wang")
    inbox = words(await village.get(f"{path}/inbox"))
    assert (inbox.count("Iron for 3 months."), "OTH" in inbox) == (1, False)
    items = (await village.node.inbox.of(patient)).items
    await village.node.visits.seen(items[0].id, also=[each.id for each in items[1:]])
    assert "Read a result" not in await village.get(path)


async def test_closing_a_record_shows_whose_it_is_and_what_follows(clinic):
    node = clinic.node
    patient, _ = await node.patients.register(family="Wang", birth_date="1975-03-04")
    sent = {"patient": patient.hex(), "own": "on"}
    *_, page = await clinic.post("/acts/patient.revoke", **sent)
    assert re.search(r"Wang.*No computer of this clinic", words(page))
    assert node.opener.grants(patient)
    await clinic.post(
        "/acts/patient.revoke", **sent, agreed=re.search(r'agreed" value="([^"]*)', page)[1]
    )
    assert not node.opener.grants(patient)


async def test_a_value_that_was_corrected_twice_is_listed_in_its_order(clinic):
    node = clinic.node
    patient, _ = await node.patients.register(family="Wang", birth_date="1975-03-04")
    record = (await node.visits.record(patient, sugar="9.1")).measured[0].record
    for value in ("6.1", "7.7"):
        record = (await node.visits._amend_measurement(record, sugar=value)).receipt.id
    history = words(await clinic.get(await clinic.find("Wang"))).partition("Visits and records")[2]
    assert re.findall(r"(\d\.\d) mmol", history)[:3] == ["9.1", "6.1", "7.7"]


@pytest.mark.parametrize("end", ["her no", "erasure"])
async def test_the_hospital_keeps_its_own_entries_until_the_patient_ends_that(places, end):
    village, hospital = places
    mu, theirs = village.node, hospital.node.referrals
    patient, referral = await refer(village, hospital, "Wang", "routine")
    letter = re.search(r'href="(/refer/\w+)"', await hospital.get("/refer"))[1]
    await theirs.return_result(referral, potassium_of(patient, 7))
    await theirs.close(referral, reason="done")
    await closed(mu, referral)
    await mu.visits.record(patient, note="A later secret")
    page = words(await hospital.get(letter))
    assert ("Potassium" in page, "later secret" in page) == (True, False)
    if end == "erasure":
        card = (await mu.cards.make(patient)).text
        async with mu.cards.present(card) as hand:
            await mu.erasure.erase_patient(patient, reason="patient-wish", for_good=True, by=hand)
    else:
        await hospital.node.consent.withdraw(patient, own=True)
    async with asyncio.timeout(20):
        while "Potassium" in await hospital.get(letter):
            await asyncio.sleep(0.2)


async def test_the_hospital_is_told_when_the_sender_ends_a_referral(places):
    village, hospital = places
    mu, node = village.node, hospital.node
    patient, referral = await refer(village, hospital, "Wang", "emergency")
    _, routine = await refer(village, hospital, "Gao", "routine")
    assert "Wang" in await hospital.get("/today")
    for each in (referral, routine):
        await mu.referrals.close(each, reason="cancelled")
        await closed(node, each)
    today = await hospital.get("/today")
    first = today.partition('id="first"')[2].partition("</section>")[0]
    assert re.search(
        r"Emergency referral closed Name hidden.* its referral of", words("<main" + first)
    )
    assert "Referrals closed by the sender 1" in words(today)
    assert not re.search("Wang|Gao|Pale|1975", words(today))
    told = [(e.record, e.name, e.text, e.level) for e in (await node.visits.today()).cancelled]
    assert told == [(referral, "", "shan/mu", "first"), (routine, "", "shan/mu", "")]
    assert "Pale" not in await hospital.get(re.search(r'href="(/refer/\w+)"', first)[1])
    [(who, seen)] = re.findall(r'name="who" value="(\w+)">\s*<[^>]*"seen" value="(.+?)"', first)
    await hospital.post("/today", who=who, seen=seen)
    assert [each.record for each in (await node.visits.today()).cancelled] == [routine]
    assert not node.referrals.all(patient=patient)[0].results  # seeing it is no answer
    assert not (await mu.visits.today()).cancelled


@pytest.mark.parametrize(("reason", "notices"), [("done", 0), ("cancelled", 1)])
async def test_the_ordinary_end_of_an_answered_referral_is_no_news(places, reason, notices):
    village, hospital = places
    patient, referral = await refer(village, hospital, "Wang", "emergency")
    await hospital.node.referrals.accept(referral)
    await hospital.node.referrals.return_result(referral, potassium_of(patient, 4))
    await village.node.referrals.close(referral, reason=reason)
    await closed(hospital.node, referral)
    assert len((await hospital.node.visits.today()).cancelled) == notices
