"""One list says who reads a record and by what, and each of its rows can be ended."""

import json
import re

import pytest
from served_pages import pages_of

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.answers import plain
from p2pmed.functions.columns import local_iso_time
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import Category
from p2pmed.medical.patient.audit.formatters import reads
from p2pmed.medical.record.cards import fallback_number
from p2pmed.medical.record.emergency import Reason

TOWN = "shan/town"


def result(value, **more):
    members = {"resourceType": "Observation", "status": "final", "code": {"text": "Haemoglobin"}}
    return json.dumps(members | {"valueString": value, **more}).encode()


def others(node, patient):
    rows = node.consent.overview(patient).readers
    return [(e.basis, e.place, e.is_ended) for e in rows if not e.is_this_clinic]


@pytest.fixture
async def world(opened_at, meet):
    clinic, hospital = await opened_at("Mu"), await opened_at("Town", "hospital", TOWN)
    await meet(clinic, hospital)
    person = {"family": "Khin", "birth_date": "1985-04-05", "phones": ["555 0101"]}
    return clinic, hospital, (await clinic.registration.receive(**person)).patient


@pytest.mark.promise("privacy.md", "A referral's receiver keeps")
async def test_an_ended_referral_brings_no_new_value_and_still_takes_answers(world, meet):
    clinic, hospital, patient = world
    corrected, withdrawn, unsent = [
        (await clinic.patients.add(result(each), patient=patient)).id
        for each in ("six", "seven", "eight")
    ]
    sent = await clinic.referrals.send(
        patient, TOWN, reason="anaemia", records=[corrected, withdrawn], categories=["medication"]
    )
    referral, there = sent.receipt.id, f"everybody at {TOWN}"
    assert others(clinic, patient) == [("referral", TOWN, False)]
    assert [there in clinic.closing.readers_of(e) for e in (corrected, unsent)] == [True, False]
    assert there in clinic.closing.readers(patient, Category.DEMOGRAPHICS)
    audience = clinic.closing.audience(patient)
    assert (there in audience.open_to, audience.corrections_to) == (False, (there,))
    await meet(clinic, hospital)
    await clinic.consent.withdraw(patient, referral)
    assert others(clinic, patient) == [("referral", TOWN, True)]
    assert there not in clinic.closing.readers(patient, Category.DEMOGRAPHICS)
    assert (await clinic.consent.read_by(patient)).changes[-1].what == "unshared"
    with pytest.raises(Conflict):
        await clinic.consent.withdraw(patient, referral)
    await clinic.patients.amend(corrected, result("nine"), reason="mistake")
    await clinic.patients.retract(withdrawn, reason="mistake")
    await clinic.registration.put_right(patient, phones=["55502029173"])
    assert "55502029173" in str([e.resource for e in await clinic.patients.timeline(patient)])
    await meet(clinic, hospital)
    assert not hospital.opener.grants(patient)
    shown = await hospital.referrals.show(referral)
    text = str(plain(shown)) + str(plain(await hospital.charts.show(patient)))
    assert (shown.name, "nine" in text, "55502029173" in text) == ("Khin", False, False)
    assert "six" not in str(plain(await hospital.charts.show(patient))) + str(shown.records)
    changes = {each.change.value: each for each in shown.changes}
    assert "seven" in changes["withdrawn"].text
    assert "six" in changes["corrected"].before
    assert "stopped sharing the record" in changes["corrected"].text
    subject = {"reference": f"Patient/{patient.hex()}"}
    await hospital.referrals.return_result(referral, result("ten", subject=subject))
    await meet(clinic, hospital)
    assert b"ten" in (await clinic.referrals._results(patient))[0].resource


async def test_a_quoted_entry_that_is_corrected_afterwards_leaves_the_receivers_chart(world, meet):
    clinic, hospital, patient = world
    person = {"family": "Khin", "birth_date": "1985-04-05", "another_person": True}
    twin = (await clinic.registration.receive(**person)).patient

    def illness(name):
        members = {"resourceType": "Condition", "subject": {"reference": f"Patient/{twin.hex()}"}}
        return json.dumps(members | {"code": {"text": name}}).encode()

    entry = await clinic.patients.add(illness("Asthma"), patient=twin)
    await clinic.linking.link(patient, twin, reason="same-person")
    referral = (await clinic.referrals.send(patient, TOWN, reason="cough")).receipt.id
    assert others(clinic, twin) == [("referral", TOWN, False)]
    await meet(clinic, hospital)
    assert "Asthma" in str(plain(await hospital.charts.show(patient)))
    await clinic.consent.withdraw(twin, reader="town")
    await clinic.patients.amend(entry.id, illness("Emphysema"), reason="mistake")
    for _ in range(2):  # the receiver first asks for the quote's name
        await meet(clinic, hospital)
    shown, chart = await hospital.referrals.show(referral), await hospital.charts.show(patient)
    assert [("Asthma" in e.before, e.change.value) for e in shown.changes] == [(True, "corrected")]
    assert "Emphysema" not in str(plain(shown))
    assert not re.search("Asthma|Emphysema", str(plain(chart)))


async def test_her_card_ends_a_consultation_at_another_clinic(world, opened_at, meet):
    clinic, hospital, patient = world
    other, card = await opened_at("Tam", "clinic", "shan/tam"), await clinic.cards.make(patient)
    asked = await clinic.consultations.ask(patient, hospital.keys.box_public, "what is this?")
    await meet(clinic, hospital, other)
    await clinic.consent.share(patient, other.keys.box_public)
    await meet(clinic, hospital, other)
    assert ("consultation", TOWN, False) in others(other, patient)
    with pytest.raises(Denied):
        await other.consent.withdraw(patient, asked.id)
    await other.consent.withdraw(patient, asked.id, card=await other.cards.open(card.text))
    await meet(clinic, hospital, other)
    assert others(clinic, patient) == [("grant", "shan/tam", False)]
    with pytest.raises(Denied, match="closed"):
        await hospital.consultations.question(asked.id)
    async with pages_of(hospital) as pages:
        [address] = re.findall(r'href="(/consult/[^"]+)"', await pages.get("/consult"))
        page = await pages.get(address)
        assert ("what is this?" in page, "You can still send an answer" in page) == (False, True)
        status, _, page = await pages.post(address, act="answer", answer="Stop the drug")
        assert (status, "Stop the drug" in page) == (200, True)


async def test_a_reader_is_named_in_words(world):
    clinic, hospital, patient = world
    await clinic.consent.share(patient, hospital.keys.box_public)
    await clinic.consultations.ask(patient, hospital.keys.box_public, "what is this?")
    for name, error in (("", Invalid), ("Mu", Invalid), ("Tam", NotFound)):
        with pytest.raises(error):
            await clinic.consent.withdraw(patient, reader=name)
    await clinic.consent.withdraw(patient, reader=" TOWN ")
    assert others(clinic, patient) == []


@pytest.mark.promise("privacy.md", "p2pmed patient readers, the patient's own page")
@pytest.mark.promise("privacy.md", "The patient can end any of them")
@pytest.mark.parametrize("is_hers", [False, True])
async def test_both_pages_list_and_end_every_row(world, meet, is_hers):
    clinic, hospital, patient = world
    card = await clinic.cards.make(patient)
    theirs = (await hospital.registration.receive(family="Soe", birth_date="1985-04-05")).patient
    await clinic.referrals.send(patient, TOWN, reason="anaemia")
    await clinic.consultations.ask(patient, hospital.keys.box_public, "what is this?")
    await hospital.consent.share(theirs, clinic.keys.box_public)
    await meet(clinic, hospital)
    await clinic.linking.link(patient, theirs, reason="same-person")
    async with pages_of(clinic) as pages:
        address = "/mine" if is_hers else await pages.find("Khin") + "/readers"
        if is_hers:
            await pages.post("/patients")
            await pages.post("/mine", act="open", card=card.text, pin="")
        page = (await pages.get(address)).partition("The other record</h2>")[0]
        assert all(e in page for e in ("through a referral", "a consultation", "another record"))
        for grant in re.findall(r'name="grant" value="([^"]*)"', page):
            status, _, page = await pages.post(address, act="take-back", grant=grant)
            assert status == 200
        assert others(clinic, patient) == [("referral", TOWN, True)]
        assert "keeps the records that were sent" in page
        changes = (await clinic.consent.read_by(patient)).changes
        ended = [(e.by_card, e.place) for e in changes if e.what == "unshared"]
        assert ended == [(is_hers, TOWN)] * 2
        assert ("You, with your card</bdi></b><br>ended the access of Town" in page) == is_hers
        status, _, page = await pages.post(address, act="end-own")
        assert (status, clinic.opener.grants(patient)) == (200, [])


@pytest.mark.promise("privacy.md", "At the patient's own clinic")
@pytest.mark.parametrize("is_consultation", [False, True])
async def test_her_log_names_who_read_at_the_hospital(world, opened_at, meet, is_consultation):
    clinic, hospital, patient = world
    card, name = await clinic.cards.make(patient), "ဒေါက်တာ Hla"
    await clinic.consent.renew()  # so the note is for the facility's key
    await meet(clinic, hospital)
    if is_consultation:
        case = (await clinic.consultations.ask(patient, hospital.keys.box_public, "why?")).id
    else:
        case = (await clinic.referrals.send(patient, TOWN, reason="anaemia")).receipt.id
    await meet(clinic, hospital)
    await hospital.service("staff").add(name, words="plum kettle river moss", roles=["nurse"])
    with hospital.sessions._serving(
        await hospital.sessions.sign_in("plum kettle river moss", name)
    ):
        await (hospital.consultations if is_consultation else hospital.referrals).show(case)
    await meet(clinic, hospital)
    reads = (await clinic.consent.read_by(patient)).reads
    assert {e.name for e in reads if (e.device, e.purpose) == ("Town", "TREAT")} == {name}
    logs = hospital.desk.logs
    assert not any(
        b"Hla" in e.raw for log, end in logs.frontier() for e in logs.entries(log, 0, end)
    )
    async with pages_of(clinic) as pages:
        await pages.post("/patients")
        page = (await pages.post("/mine", act="open", card=card.text, pin=""))[2]
    assert re.search(rf"(?s){name}, Town</bdi></b><br>to treat you.*?\d:\d\d", page)


async def test_an_emergency_opens_after_a_no_and_is_a_row_that_ends(opened_at):
    clinic = await opened_at("Mu")
    staff = [PersonKeys.generate(clinic.desk.entropy) for _ in range(2)]
    await clinic.emergency.publish({each.person: each.box_public for each in staff})
    person = {"family": "Khin", "birth_date": "1985-04-05", "another_person": True}
    patient, twin = [(await clinic.registration.receive(**person)).patient for _ in range(2)]
    await clinic.visits.record(twin, diagnoses=["HIV infection"])
    await clinic.linking.link(patient, twin, reason="same-person")
    await clinic.consent.withdraw(patient, own=True)
    await clinic.emergency.open(twin, staff, reason=Reason.UNCONSCIOUS)
    assert "HIV infection" in str(plain(await clinic.charts.show(twin)))
    rows = clinic.consent.overview(twin).readers
    assert [(each.basis, bool(each.until)) for each in rows] == [("emergency", e) for e in (0, 1)]
    await clinic.consent.withdraw(twin, rows[-1].grant)
    assert not clinic.opener.grants(twin)
    assert [each.until for each in clinic.consent.overview(twin).readers] == [None]


async def test_a_no_closes_what_the_hospital_prescribed_under_a_referral(world, meet):
    clinic, hospital, patient = world
    for reason, name in (("cough", "Amlodipine 5 mg"), ("HIV infection", "Dolutegravir 50 mg")):
        await clinic.referrals.send(patient, TOWN, reason=reason)
        await meet(clinic, hospital)
        await hospital.prescriptions.issue(patient, name, "1", times=1, days=30, because="known")

    async def shown():
        for _ in range(2):  # the clinic first asks for the names
            await meet(clinic, hospital)
        return {
            *re.findall("Amlodipine|Dolutegravir", str(plain(await clinic.charts.show(patient))))
        }

    assert await shown() == {"Amlodipine", "Dolutegravir"}
    await clinic.consent.withdraw(patient, own=True)
    await clinic.consent.allow(patient)
    assert await shown() == {"Amlodipine"}


async def test_a_listed_name_goes_with_a_no_and_with_the_card_that_opened_it(world):
    clinic, _, patient = world
    card = await clinic.cards.open((await clinic.cards.make(patient)).text)

    async def names():
        await clinic.visits.today()
        return [e.name for _ in range(2) for e in (await clinic.visits._people([patient])).values()]

    assert await names() == ["Khin", "Khin"]
    await clinic.consent.withdraw(patient, own=True)
    assert await names() == []
    with clinic.opener.lent(patient, card.secrets):
        assert await names() == ["Khin", "Khin"]
    assert await names() == []


async def test_a_guardian_lifts_a_no_for_what_she_names_and_can_be_ended(world):
    clinic, _, patient = world
    mother = (await clinic.registration.receive(family="Soe", birth_date="1960-01-02")).patient
    own, hers = [
        await clinic.cards.open((await clinic.cards.make(e)).text) for e in (patient, mother)
    ]
    await clinic.consent.make_guardian(card=own, guardian_card=hers)
    await clinic.medicines.adopt()
    for illness, item in (("Gout", "Ibuprofen 400 mg tablet"), ("Depression", "Fluoxetine 20 mg")):
        await clinic.stockbook.receive(item, "100", lot="L1")
        await clinic.visits.record(patient, diagnoses=[illness])
        await clinic.medicines.give(patient, item, "1", times=1, days=3, because="known")
    await clinic.prescriptions.issue(patient, "Sertraline 50 mg", "1", times=1, days=9, because="x")
    book = clinic.appointments
    await book.offer(clinic.key, "Ward", clinic.desk.days.this_day() + 7, at=(540, 600), weeks=1)
    for why in ("Depression", "Gout"):
        await book.book(patient, book.free().times[0].slot, why=why)
    await clinic.consent.withdraw(patient, own=True)
    await clinic.consent.allow(patient, card=hers)
    assert [each.why for each in book.booked().visits] == ["", "Gout"]
    calls = clinic.charts.show(patient), clinic.prescriptions.listed(), clinic.cashier.unpaid()
    shown = str(plain([await each for each in (*calls, clinic.timelines.by_date(patient))]))
    assert set(re.findall("Gout|Ibuprofen|Depression|Fluoxetine|Sertraline", shown)) == {
        "Gout",
        "Ibuprofen",
    }
    [row] = (each for each in clinic.consent.overview(patient).readers if each.basis == "guardian")
    await clinic.consent.withdraw(patient, row.grant, card=own)
    assert clinic.consent.overview(patient).readers == ()


async def test_a_late_answer_to_an_ended_consultation_reaches_today(world, meet):
    clinic, hospital, patient = world
    asked = await clinic.consultations.ask(patient, hospital.keys.box_public, "what is this?")
    await meet(clinic, hospital)
    await clinic.consent.withdraw(patient, asked.id)
    await meet(clinic, hospital)
    await hospital.consultations.reply(asked.id, "Stop the drug")
    with pytest.raises(Denied, match="closed"):
        await hospital.consultations.question(asked.id)
    await meet(clinic, hospital)
    [row] = (await clinic.visits.today()).results
    assert (row.name, "Stop the drug" in row.text) == ("Khin", True)


async def test_a_facility_has_one_name_and_an_ordinary_grant_is_said_briefly(world, meet):
    clinic, hospital, patient = world
    await clinic.consent.share(patient, hospital.keys.box_public)
    await clinic.consent.share(patient, hospital.keys.box_public, categories=["general"])
    await clinic.referrals.send(patient, TOWN, reason="anaemia")
    await meet(clinic, hospital)
    async with pages_of(clinic) as pages:
        page = await pages.get(await pages.find("Khin") + "/readers")
    rows = re.findall(r"<b><bdi>Town</bdi></b><br>([^<]*)", page)
    assert sorted(each.partition(":")[0].strip() for each in rows) == [
        "only",
        "the whole record except confidential entries",
        "through a referral",
    ]
    assert ("visits and illnesses" in page, "everything else" in page) == (True, False)


async def test_both_pages_name_a_guardian(world):
    clinic, _, patient = world
    mother = (await clinic.registration.receive(family="Soe", birth_date="1960-01-02")).patient
    cards = [await clinic.cards.make(each) for each in (patient, mother)]
    own, hers = [await clinic.cards.open(each.text) for each in cards]
    await clinic.consent.make_guardian(card=own, guardian_card=hers)
    named = f"Guardian: Soe (card {fallback_number(hers.card)})"
    async with pages_of(clinic) as pages:
        assert named in await pages.get(await pages.find("Khin") + "/readers")
        await pages.post("/patients")
        page = (await pages.post("/mine", act="open", card=cards[0].text, pin=""))[2]
        assert named in page
        [grant] = re.findall(r'name="grant" value="([^"]*)"', page)
        page = (await pages.post("/mine", act="take-back", grant=grant))[2]
        assert "ended the access of a guardian" in page
    lines = reads(plain(await clinic.consent.read_by(patient)))
    assert any(e.endswith("the patient herself ended the access of a guardian") for e in lines)


async def test_allow_reads_a_birth_date_as_register_does_and_asks_for_her_card(world):
    clinic, _, patient = world
    await clinic.consent.withdraw(patient, own=True)
    with pytest.raises(Invalid) as wrong:
        await clinic.consent.allow(name="Khin", birth_date="1985-14-05")
    assert wrong.value.field == "birth_date"
    await clinic.consent.allow(name="Khin", birth_date="1985-04-05", until_ms=0)
    other = (await clinic.registration.receive(family="Soe", birth_date="1960-01-02")).patient
    await clinic.cards.make(other)
    await clinic.consent.withdraw(other, own=True)
    with pytest.raises(Denied, match="only her card can give access again"):
        await clinic.consent.allow(name="Soe", birth_date="1960-01-02")


def test_a_row_of_the_log_gives_the_first_and_the_last_time():
    def line(*minutes):
        one = dict.fromkeys(("patient", "device", "person", "name", "purpose"), "x")
        one |= {"records": 1, "categories": None}
        return reads({"reads": [one | {"time": f"2027-01-05T21:{e}:00Z"} for e in minutes]})[0]

    first, last = (local_iso_time(f"2027-01-05T21:{each}:00Z") for each in (16, 28))
    assert line(16, 16).startswith(f"{first} ")
    assert line(16, 20, 28).startswith(f"{first}–{last[-5:]} ")


async def test_the_page_of_a_lone_laptop_lists_it(clinic):
    """It has a grant of its own, and none for a whole clinic."""
    await clinic.node.patients.register(family="Htun", birth_date="1980-01-01")
    assert "<small>this clinic</small>" in await clinic.get(f"{await clinic.find('Htun')}/readers")
