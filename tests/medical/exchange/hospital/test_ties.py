"""Messages go by the hospital's number, which is tied to a referred patient and can be changed."""

from __future__ import annotations

import json
import random
import re
from itertools import count
from types import SimpleNamespace
from uuid import UUID

import aiohttp
import pytest
from homes import PASSPHRASE
from served_pages import Clinic

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.answers import plain
from p2pmed.functions.local import put_rows
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.exchange.intake import answers, report_moves
from p2pmed.medical.pages.today import incoming
from p2pmed.medical.patient.importing.filed_records import FILED
from p2pmed.medical.patient.importing.journal import JOURNAL
from p2pmed.medical.record.access import lent_records
from p2pmed.medical.record.erasure_rules import ShredReason

SYSTEM = "urn:p2pmed:hl7:source:lab"
ONE_WAY = pytest.mark.parametrize("case", [()], indirect=True, ids=["referral key"])


@pytest.fixture
async def feed(case, tmp_path):
    """``send`` gives a result of a unique value; ``values`` those that stand at the village."""
    intake, serial = case.node.intake, count(101)
    await intake.set_source("lab")

    async def send(number="H77", name="Sai^Kham", born="19680719", placer=""):
        value = next(serial)
        head = (
            f"MSH|^~\\&|||||202603120900||ORU^R01|{value}|P|2.5\rPID|1||{number}||{name}||{born}|M"
        )
        result = f"OBR|1|{placer}|S{value}|P^Panel|||202603120800\rOBX|1|NM|A^Alpha||{value}|U"
        (file := tmp_path / "some.hl7").write_text(f"{head}\r{result}")
        assert (await intake.hl7((file,), source="lab")).complete
        return value

    async def values(patient=case.patient):
        await case.meet()
        items = (await case.mu.inbox.of(patient, limit=1000)).items
        said = (each.text for each in items if each.change != "withdrawn")
        return sorted(int(each) for text in said for each in re.findall(r"Alpha: (\d+)", text))

    async def refer(family="Sai", given="Kham", born="1968-07-19"):
        names, new = (PatientName(family=family, given=(given,)),), case.mu.patients.new_pseudonym()
        who = Demographics(patient=new, names=names, birth_date=born, gender="male")
        patient, _ = await case.mu.patients.register(who)
        await case.mu.referrals.send(patient, "shan", reason="Fever")
        await case.meet()
        return patient

    async def own(number="H77"):
        found = await case.found(f"Patient?identifier={SYSTEM}|{number}")
        ours = [
            e["id"] for e in found if not case.node.referrals.all(patient=bytes.fromhex(e["id"]))
        ]
        every = [one for each in ours for one in await case.found(f"Observation?patient={each}")]
        return sorted(each["valueQuantity"]["value"] for each in every)

    return SimpleNamespace(send=send, values=values, refer=refer, own=own, intake=intake)


async def accept(case, **number):
    (task,) = await case.found(f"Task?_id={case.referral.hex()}")
    said = {"status": "accepted", "for": task["for"] | ({"identifier": number} if number else {})}
    await case.ask("PUT", f"Task/{task['id']}", task | said)


async def test_a_known_patient_s_result_waits_until_the_referral_has_his_number(case, feed):
    history = await feed.send(born="19660101")
    await case.refer()
    await accept(case)
    first = await feed.send(born="19660101")
    found = await feed.intake.waiting()
    assert [each.candidates[0].patient for each in found.waiting] == [case.patient]
    assert [e.numbers for each in found.referrals for e in each.likely] == [(f"{SYSTEM}|H77",)]
    await accept(case, system="https://emr.example/mrn", value="H77")
    second = await feed.send(born="19660101")
    assert (await feed.values(), await feed.own()) == ([first, second], [history])
    assert not (found := await feed.intake.waiting()).of + len(found.referrals)


@ONE_WAY
async def test_a_person_gives_the_number_on_the_page_and_what_came_meanwhile_moves(case, feed):
    await case.refer()
    early = await feed.send(name="Xai^Hkam")
    assert incoming(SimpleNamespace(node=case.node)) == ["other"]
    origin, jar = f"http://127.0.0.1:{case.port}", aiohttp.CookieJar(unsafe=True)
    async with aiohttp.ClientSession(origin, cookie_jar=jar) as client:
        clinic = Clinic(case.node, client, origin)
        await clinic.post("/signin", person="keeper", words=PASSPHRASE, to="/find")
        patient = re.findall(r'name="patient" value="([^"]+)"', await clinic.get("/incoming"))[0]
        await clinic.post("/incoming", act="accept", patient=patient, numbers="H77")
        assert (await feed.values(), await feed.own()) == ([early], [])
        assert case.node.referrals._by_id(case.referral).row.accepted
        assert "H77" in await clinic.get("/incoming")
        await clinic.post("/incoming", act="untie", patient=patient)
    assert (await feed.values(), await feed.own()) == ([], [early])


async def test_changing_a_tie_moves_what_was_filed_also_after_a_crash(case, feed, monkeypatch):
    await case.refer()
    other = await feed.refer(born="1968-03-09")
    await feed.intake.tie(case.patient, numbers=("H77",))
    await feed.intake.tie(other, numbers=("H78",))
    his, others = await feed.send(), await feed.send("H78", born="19680309")
    assert (await feed.intake.tie(other, numbers=("H77",))).moved == 2
    assert [await feed.values(), await feed.values(other), await feed.own("H78")] == [
        [],
        [his],
        [others],
    ]
    with monkeypatch.context() as patch:
        patch.setattr(report_moves, "_withdrawn", None)
        with pytest.raises(TypeError):
            await feed.intake.tie(case.patient, numbers=("H77",))
    (lacking,) = (await feed.intake.waiting()).referrals
    assert (lacking.patient.patient, await feed.values(), await feed.values(other)) == (
        other,
        [his],
        [],
    )
    assert [each.patient.patient for each in (await feed.intake.ties()).ties] == [case.patient]


@ONE_WAY
async def test_what_was_filed_under_a_similar_name_waits_as_one_item(case, feed):
    await case.refer()
    sent = [await feed.send(name="Sai^Khamm"), await feed.send(name="Sai^Khamm")]
    namesake = await feed.send("H78", "Sai^Khamm", "19700101")
    assert not feed.intake.count()  # no message was compared with anybody
    await feed.intake._follow()
    assert feed.intake.count() == 2
    items = {each.numbers: each for each in (await feed.intake.waiting()).waiting}
    assert [each[:10] for each in items["H77",].lines[:2]] == [f"Alpha: {each}" for each in sent]
    await feed.intake.answer(items["H78",].id, new=True)
    await case.close()
    assert [each.numbers for each in (await feed.intake.waiting()).waiting] == [("H77",)]
    answered = await feed.intake.answer(items["H77",].id, patient=case.patient)
    assert (answered.taken, answered.waiting) == (2, 0)
    assert (await feed.values(), await feed.own("H78")) == (sent, [namesake])


@ONE_WAY
async def test_an_erased_result_leaves_the_item_that_quotes_it(case, feed):
    await case.refer()
    node, sent = case.node, [await feed.send(name="Sai^Khamm") for _ in range(2)]
    (item,) = (await feed.intake.waiting()).waiting
    own, mark = item.candidates[-1].patient, b'"value":%d' % sent[0]
    (result,) = (e.id for e in await node.timelines.of(own) if mark in (e.resource or b""))
    staff = [PersonKeys.generate(node.inner.world.entropy) for _ in range(2)]
    async with feed.intake._importing:  # nothing reads the lines again meanwhile
        await node.erasure.shred(own, [result], reason=ShredReason.UNLAWFUL, staff=staff)
        assert feed.intake._store.held(item.id) is None
    assert not any(
        str(sent[0]) in e for one in (await feed.intake.waiting()).waiting for e in one.lines
    )


def alpha(value, subject, **more):
    said = {"status": "final", "code": {"text": "Alpha"}, "effectiveDateTime": "2026-03-12"}
    return {"resourceType": "Observation", **said, "subject": subject, "valueInteger": value} | more


def fhir_patient(number="H77", family="Sai", given="Kham", born="1968-07-19"):
    who = {"name": [{"family": family, "given": [given]}], "birthDate": born}
    return {"resourceType": "Patient", "identifier": [{"system": SYSTEM, "value": number}], **who}


def bundle(kind, *resources):
    """Its entries are ``urn:uuid:…0``, ``…1`` and so on, or at a server if they have an id."""
    entries = [{"fullUrl": at(n)["reference"], "resource": e} for n, e in enumerate(resources)]
    for each in (each for each in entries if "id" in each["resource"]):
        each["fullUrl"] = "https://emr.example/{resourceType}/{id}".format(**each["resource"])
    for each in entries if kind == "transaction" else ():
        each["request"] = {"method": "POST", "url": each["resource"]["resourceType"]}
    return {"resourceType": "Bundle", "type": kind, "entry": entries}


def at(number):
    return {"reference": UUID(int=number + 1, version=4).urn}


async def test_what_fhir_filed_by_number_moves_and_can_still_be_corrected(case, feed):
    await case.refer()
    other = await feed.refer(born="1968-03-09")
    await feed.intake.tie(case.patient, numbers=("H77",))
    by_number, his = {"identifier": {"system": SYSTEM, "value": "H77"}}, {"reference": "Patient/p"}
    report = {"resourceType": "DiagnosticReport", "status": "final", "code": {"text": "Panel"}}
    report |= {"subject": at(0), "result": [at(2)], "effectiveDateTime": "2026-03-12"}

    async def export(value, **more):
        result = alpha(value, his, id="r", **more)
        await case.ask("POST", "", bundle("collection", fhir_patient() | {"id": "p"}, result), 201)

    await case.ask("POST", "Observation", alpha(1, case.subject), 201)
    await case.ask("POST", "Observation", alpha(2, by_number), 201)
    await case.ask("POST", "", bundle("transaction", fhir_patient(), report, alpha(3, at(0))))
    await export(4)
    assert (await feed.intake.tie(other, numbers=("H77",))).moved == 4
    await export(5, status="corrected")
    assert (await feed.values(), await feed.values(other)) == ([1], [2, 3, 5])
    (moved,) = await case.found(f"DiagnosticReport?patient={other.hex()}")
    assert (await case.ask("GET", moved["result"][0]["reference"]))["valueInteger"] == 3
    assert (await feed.intake.tie(other, remove=True)).moved == 4
    await export(6, status="corrected")
    assert await feed.values(other) == []
    assert (await feed.intake.tie(case.patient, numbers=("H77",))).moved == 4
    await case.ask("POST", "Observation", alpha(7, by_number), 201)
    assert await feed.values() == [1, 2, 3, 6, 7]
    await case.close()
    untied = await feed.intake.tie(case.patient, remove=True)
    assert (untied.moved, untied.unreadable) == ((0, 5) if case.is_shared else (5, 0))
    assert await feed.values() == [1]


async def test_fhir_of_0_5_0_moves_if_it_names_the_number_and_else_waits(case, feed):
    await case.refer()
    other = await feed.refer(born="1968-03-09")
    await feed.intake.tie(case.patient, numbers=("H77",))
    by_number, his = {"identifier": {"system": SYSTEM, "value": "H77"}}, {"reference": "Patient/p"}
    export = bundle("collection", fhir_patient() | {"id": "p"}, alpha(2, his, id="r"))
    await case.ask("POST", "Observation", alpha(1, by_number), 201)
    await case.ask("POST", "", export, 201)
    disk, journal = case.node.desk.disk, feed.intake._filing().own.journal
    for name, _ in list(JOURNAL.rows(disk, start := FILED + case.patient)):  # 0.5.0 has neither
        JOURNAL.put(disk, start + name, None)
    for each in case.node.timelines.entries(case.patient):
        put_rows(disk, [(journal.sent_row(case.patient, b"noted", each.id), None)])
    await case.ask("POST", "Observation", alpha(3, case.subject), 201)
    changed = await feed.intake.tie(other, numbers=("H77",))
    assert (changed.moved, changed.waiting) == (1, 1)
    assert not journal.referred("https://emr.example/Patient/p")
    assert (await feed.intake.tie(case.patient, numbers=("H77",))).waiting == 0
    await feed.intake.tie(other, numbers=("H77",))
    (item,) = (await feed.intake.waiting()).waiting
    assert item.lines == ("Alpha: 2",)
    assert [each.patient for each in item.candidates] == [other, case.patient]
    stays = case.is_shared  # either answer is tried once
    answered = await feed.intake.answer(item.id, patient=case.patient if stays else other)
    assert (answered.taken, answered.waiting) == (int(not stays), 0)
    found = [await feed.values(), await feed.values(other)]
    assert found == ([[2, 3], [1]] if stays else [[3], [1, 2]])
    await feed.intake.tie(case.patient, numbers=("H77",))
    assert (await feed.intake.tie(other, numbers=("H77",))).waiting == 0
    assert [await feed.values(), await feed.values(other)] == found
    if not stays:
        export["entry"][1]["resource"] |= {"valueInteger": 4, "status": "corrected"}
        await case.ask("POST", "", export, 201)
        assert await feed.values(other) == [1, 4]


@ONE_WAY
async def test_a_death_that_fhir_told_by_number_moves(case, feed):
    await case.refer()
    await feed.intake.tie(case.patient, numbers=("H77",))
    died = fhir_patient() | {"id": "p", "deceasedBoolean": True}
    await case.ask("POST", "", bundle("collection", died), 201)
    assert [text[:4] for _, text in await case.inbox()] == ["Died"]
    assert (await feed.intake.tie(case.patient, remove=True)).moved == 1
    assert {change for change, _ in await case.inbox()} <= {"withdrawn"}


@ONE_WAY
async def test_a_fhir_bundle_about_several_people_is_divided(case, feed):
    await case.refer()
    doctor = {"resourceType": "Practitioner", "name": [{"text": "Dr Li"}]}
    people = fhir_patient(), fhir_patient("H1", "Moyo", "Su", "2001-01-01")
    results = alpha(1, at(0), performer=[at(2)]), alpha(2, at(1))
    await case.ask("POST", "", bundle("transaction", *people, doctor, *results), 202)
    (waiting,) = (await feed.intake.waiting()).waiting
    assert (waiting.name, waiting.lines) == ("Kham Sai", ("Alpha: 1", "Dr Li"))
    assert [each["valueInteger"] for each in await case.found("Observation")] == [2]
    await feed.intake.answer(waiting.id, patient=case.patient)
    assert await feed.values() == [1]


@ONE_WAY
async def test_an_untied_number_without_a_name_is_named_by_its_next_message(case, feed):
    await case.refer()
    await feed.intake.tie(case.patient, numbers=("H77",))
    await feed.send(name="", born="")
    await feed.intake.tie(case.patient, remove=True)
    assert [e.get("name") for e in await case.found(f"Patient?identifier={SYSTEM}|H77")] == [None]
    await feed.send(name="Moyo^Su")
    (found,) = await case.found(f"Patient?identifier={SYSTEM}|H77")
    assert found["name"][0]["family"] == "Moyo"


@ONE_WAY
async def test_a_mistyped_number_brings_nothing_to_the_village(case, feed):
    with pytest.raises(NotFound):
        await feed.intake.tie(case.patient, numbers=("H1",))
    await case.refer()
    with pytest.raises(Invalid):
        await feed.intake.tie(case.patient, numbers=("000",))
    stranger = {"number": "H1", "name": "Moyo^Tendai", "born": "19990101"}
    first = await feed.send(**stranger)
    await accept(case, system=SYSTEM, value="H1")
    second = await feed.send(**stranger)
    assert await feed.values() == []
    held_back, _ = (await feed.intake.waiting()).waiting
    assert held_back.why.endswith("the details differ: 1")
    await accept(case, system=SYSTEM, value="H77")
    assert (await feed.own("H1"), feed.intake.count()) == ([first, second], 0)
    his, other = await feed.send(), await feed.refer("Moyo", "Su", "2001-01-01")
    with pytest.raises(Conflict):
        await feed.intake.tie(other, numbers=("H77",))
    assert await feed.values() == [his]


@ONE_WAY
async def test_a_tie_says_what_it_held_back_and_a_nameless_report_stays_with_the_named(case, feed):
    await case.refer()
    other = await feed.refer("Moyo", "Su", "2001-01-01")
    await feed.intake.tie(case.patient, numbers=("H77",))
    sent = [await feed.send(), await feed.send(name="", born="")]
    await feed.intake.tie(case.patient, remove=True)
    wrong = await feed.intake.tie(other, numbers=("H77",))
    assert (wrong.moved, wrong.held_back, await feed.values(other)) == (0, 2, [])
    assert answers.tied(plain(wrong))[1].endswith("the details differ: 2")
    right = await feed.intake.tie(case.patient, numbers=("H77",))
    assert (right.moved, right.held_back, await feed.values()) == (2, 0, sent)
    await feed.intake.tie(case.patient, remove=True)
    await feed.intake.tie(other, numbers=("H77",))
    sent.append(await feed.send())
    waiting, filed = (await feed.intake.waiting()).waiting
    assert filed.candidates[0].patient == case.patient
    await feed.intake.answer(waiting.id, patient=other)  # the details were wrong, not the number
    assert (await feed.values(other), feed.intake.count()) == (sent, 0)


@ONE_WAY
async def test_a_nameless_message_goes_by_its_number_or_waits_with_the_true_reason(case, feed):
    await case.refer()
    await accept(case, system=SYSTEM, value="H77")
    sent = [await feed.send(name="", born=""), await feed.send("H77^^^H", name="", born="")]
    (waiting,) = (await feed.intake.waiting()).waiting
    assert waiting.why == "PID-5: no name, and the number is tied in another system"
    assert [each.patient for each in waiting.candidates] == [case.patient]
    await feed.intake.answer(waiting.id, patient=case.patient)
    sent.append(await feed.send("H77^^^H", name="", born=""))
    assert (await feed.values(), feed.intake.count()) == (sent, 0)


@ONE_WAY
async def test_a_tie_is_made_by_the_task_s_id_and_lapses_with_the_way_back(case, feed, monkeypatch):
    await case.refer()
    sent = [await feed.send(name="Xai^Hkam", placer=case.referral.hex()), await feed.send()]
    await case.close()
    with monkeypatch.context() as patch:
        patch.setattr(lent_records, "LATE_DAYS", -1)
        await feed.send()
    await case.refer()
    sent.append(await feed.send())
    assert (await feed.values(), feed.intake.count()) == (sent, 0)


@ONE_WAY
async def test_what_0_5_0_filed_moves_with_its_patient_s_last_number(case, feed, monkeypatch):
    await case.refer()
    other = await feed.refer(born="1968-03-09")
    await feed.intake.tie(other, numbers=("H77",))
    result = {
        "resourceType": "Observation",
        "id": "a",
        "status": "final",
        "code": {"text": "Alpha"},
    }
    result |= {"valueString": "7", "subject": {"reference": f"urn:uuid:{UUID(bytes=other)}"}}
    entry = {"fullUrl": "https://lab.hl7.invalid/Observation/a", "resource": result}
    raw = json.dumps({"resourceType": "Bundle", "type": "collection", "entry": [entry]}).encode()
    await feed.intake._filing().own.importer(is_own=True).take(raw, "lab.json", framed=False)
    for owner, former in ((case.patient, other), (other, case.patient)):
        await feed.intake.tie(owner, numbers=("H77",))
        assert (await feed.values(owner), await feed.values(former)) == ([7], [])


@pytest.mark.lengthy
@ONE_WAY
@pytest.mark.parametrize("days", [10, pytest.param(365, marks=pytest.mark.slow)])
async def test_a_feed_with_namesakes_and_estimated_births_is_routed_rightly(case, feed, days):
    """A clerk answers each question rightly, a day late."""
    dice = random.Random(5)
    names = [("Sai", "Kham"), ("Lung", "Aik"), ("Kyaw", "Min")]
    people = {
        f"H{n}": (*dice.choice(names), 1960 + dice.randrange(12)) for n in range(10, 14 + days // 2)
    }
    referred, due = dict[str, bytes](), dict[str, list[int]]()
    for day in range(days + 1):
        for each in (await feed.intake.waiting()).waiting:
            known = referred.get(each.numbers[0])
            await feed.intake.answer(each.id, patient=known, new=not known)
        for number in dice.sample(sorted(people), 3 * (day < days)):
            family, given, year = people[number]
            if number not in referred and dice.random() < 0.2:
                referred[number] = await feed.refer(family, given, f"{year + dice.randint(-3, 3)}")
                if dice.random() < 0.5:
                    await feed.intake.tie(referred[number], numbers=(number,))
            value = await feed.send(number, f"{family}^{given}", f"{year}0505")
            due.setdefault(number if number in referred else "", []).append(value)
    assert len(referred) > 2
    assert not feed.intake.count()
    assert {e: await feed.values(referred[e]) for e in referred} == {e: due[e] for e in referred}
