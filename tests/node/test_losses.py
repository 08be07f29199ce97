"""Gaps that restores and thefts leave, and what a replacement laptop may do."""

from __future__ import annotations

import html
import json
import re
import shutil
from contextlib import asynccontextmanager
from datetime import timedelta
from itertools import pairwise
from types import SimpleNamespace

import pytest

from p2pmed import open_node
from p2pmed.aio.clock import SystemClock
from p2pmed.app.backup.backup_file import back_up_stopped, restore_home
from p2pmed.app.provisioning.kits import answers, files
from p2pmed.app.provisioning.kits.first_start import open_kit
from p2pmed.app.web.pages.kits import slips_file
from p2pmed.errors import ConfigError, Conflict, Denied, NotFound
from p2pmed.functions.answers import plain
from p2pmed.functions.as_of import NOT_CHECKED, AsOf, NewsGap
from p2pmed.functions.columns import INCOMPLETE, answer_lines
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.editions import release_of
from p2pmed.medical import ClinicVisit, Demographics, MedicationOrder, PatientName
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.record.consent import EPOCHS, patient_grants
from p2pmed.mesh import membership
from p2pmed.mesh.membership import member
from p2pmed.mesh.restore_gaps import RESTORE_GAPS
from p2pmed.mesh.seat_changes import MeshLeave
from p2pmed.mesh.successors import acts_as_device, succession
from p2pmed.node.admin import own_ledger
from p2pmed.node.functions import all_functions
from p2pmed.node.home.enrolled_people import Enrolled, keep_enrolled
from p2pmed.node.home.recovery_words import show_recovery_words, take_over
from p2pmed.node.home.restore_gap import write_gaps
from p2pmed.testing import until
from p2pmed.testing.homes import PASSPHRASE, local_network
from p2pmed.values import Moment, replace
from tests.node.test_kits import NURSE, ask, carry, county, laptop, prepared  # noqa: F401
from tests.node.test_laptops import CLERK
from tests.node.test_own_part import enrolled
from tests.web.pages.test_two_places import signed_in

NONE_KNOWN = {"coding": [{"system": "http://snomed.info/sct", "code": "716186003"}]}
VERIFICATION = "http://terminology.hl7.org/CodeSystem/allergyintolerance-verification"
IN_ERROR = {"coding": [{"system": VERIFICATION, "code": "entered-in-error"}]}
WEIGHT = {"resourceType": "Observation", "status": "final", "code": {"text": "Weight"}}


async def answer(node, patient, code=NONE_KNOWN, **more):
    said = {"resourceType": "AllergyIntolerance", "code": code, **more}
    said["patient"] = {"reference": f"Patient/{patient.hex()}"}
    return await node.patients.add(json.dumps(said).encode(), patient=patient)


async def takes(node, patient, **more):
    said = {"resourceType": "MedicationStatement", "status": "active"} | more
    said |= {"subject": {"reference": f"Patient/{patient.hex()}"}}
    said["medicationCodeableConcept"] = {"text": "Metformin 500 mg"}
    return await node.patients.add(json.dumps(said).encode(), patient=patient)


async def printed(node, operation, **given):
    [act] = (e for each in all_functions() for e in each.acts() if e.operation == operation)
    return "\n".join(act.lines(await ask(node, operation, **given)))


async def dated(node, patient):
    """Whether her chart has a caution, and its gaps."""
    await node.catch_up()
    chart = await node.charts.show(patient)
    assert chart.record_incomplete or not chart.awaited
    assert not (chart.awaited and chart.must_not_have.state == "none")
    return chart.awaited, chart.as_of.gaps


async def summary_says(node, patient):
    """Whether the IPS file denies an allergy, and whether it and the printed code name a gap."""
    made = await node.summaries.make(patient)
    assert not made.faults
    is_named = "may be lost" in made.document
    assert "withheld" not in made.document
    assert made.closed == 0
    named_under = [each.title for each in made.headings if "may be lost" in str(each.lines)]
    assert named_under == ["Allergies and Intolerances", "Medication Summary"] * is_named
    assert is_named == ("may be lost" in str(plain(node.summaries.check(made.code))))
    return ["716186003" in made.document, is_named]


def findings(node):
    return [each.code for each in node.findings.now()]


@pytest.fixture
async def network():
    async with local_network() as network:
        yield network


@asynccontextmanager
async def running(home):
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        yield node


async def exchange(network, *nodes):
    for sender, receiver in pairwise(nodes):
        await carry(sender, receiver, network.folder)
        await receiver.catch_up()


# --- gaps ---------------------------------------------------------------------------------------


async def test_a_restore_leaves_a_gap_that_shrinks_and_ends_for_whoever_is_asked(network):
    home, file = network.home("clinic", place="shan/mu"), network.folder / "backup"
    async with running(network.home("hospital", place="shan")) as hospital:
        await hospital.found_mesh()
        async with running(home) as mu:
            await exchange(network, hospital, mu)
            patient, other = (await enrolled(mu)).patient, mu.patients.new_pseudonym()
            await mu.patients.register(Demographics(patient=other, names=(PatientName(text="Lu"),)))
            await mu.consent.grant(patient, hospital.keys.box_public)
            before = (await answer(mu, patient)).entry.envelope.wall
        back_up_stopped(home, file)
        async with running(home) as mu:
            passed_on = (await answer(mu, other, {"text": "Latex"})).entry.envelope.wall
            await exchange(network, mu, hospital)
            lost = (await answer(mu, patient, {"text": "Penicillin"})).entry.envelope.wall
        shutil.rmtree(home)
        restore_home(file, home)
        async with running(home) as mu:
            is_open, [gap] = await dated(mu, patient)
            assert is_open
            assert before < gap.since < passed_on <= lost < gap.until
            await exchange(network, mu, hospital, mu)
            for node in (mu, hospital):
                is_open, [left] = await dated(node, patient)
                assert is_open
                assert (passed_on <= left.since <= lost, left.until) == (True, gap.until)
            assert not (await dated(mu, (await enrolled(mu)).patient))[1], "she came later"

            await mu.patients.add(json.dumps(WEIGHT).encode(), patient=patient)
            await answer(mu, patient, recordedDate="2020-01-01")
            await answer(
                mu, patient, {"coding": [{**NONE_KNOWN["coding"][0], "code": "429625007"}]}
            )
            assert (await dated(mu, patient))[0], "a weight, old papers, and no allergy to food"
            await answer(mu, patient, {"text": "Egg"}, verificationStatus=IN_ERROR)
            await takes(mu, patient)
            assert (await dated(mu, patient))[0], "only about medicines"
            mistaken = await answer(mu, patient)
            assert await dated(mu, patient) == (False, ())
            await mu.patients.retract(mistaken.id, reason="wrong-patient")
            assert (await dated(mu, patient))[0]
            await answer(mu, patient)
            await exchange(network, mu, hospital)
            assert await dated(hospital, patient) == (False, ())

            await answer(mu, other)
            await takes(mu, other, status="stopped")
            await takes(mu, other, effectiveDateTime="2020-01-01")
            assert (await dated(mu, other))[0], "only about allergies"
            async with signed_in(mu) as pages:
                path = f"{await pages.find('Lu')}/allergy"
                assert 'name="same"' in await pages.get(path)
                await pages.post(path, same="1")
                assert 'name="medicines"' in await pages.get(path)
                await pages.post(path, same="1", medicines="1")
                assert 'name="same"' not in await pages.get(path)
            assert not (await dated(mu, other))[0]


@pytest.mark.parametrize("updated_ms", [0, 1_700_000_000_000])
async def test_a_restore_is_not_taken_for_an_update_from_an_early_version(network, updated_ms):
    """Else grants that ended would be listed as void, and any older key file would be a person."""
    home, file = network.home("clinic", place="shan/mu"), network.folder / "backup"
    async with running(home):
        keep_enrolled(home, Enrolled(updated_ms=updated_ms))
    back_up_stopped(home, file)
    restore_home(file, network.folder / "restored")
    async with running(network.folder / "restored") as restored:
        assert restored.sessions._device_staff.people.updated_ms() == updated_ms


async def test_a_move_leaves_no_gap_and_the_old_computer_closes_one(network):
    home, file = network.home("clinic", place="shan/mu"), network.folder / "backup"
    async with running(home) as old:
        patient = (await enrolled(old)).patient
        await answer(old, patient)
    back_up_stopped(home, file)
    restore_home(file, network.folder / "moved", moved=True)
    async with running(network.folder / "moved") as moved:
        assert await dated(moved, patient) == (False, ())
        assert await summary_says(moved, patient) == [True, False]
    restore_home(file, network.folder / "restored")
    async with running(network.folder / "restored") as new, running(home) as old:
        assert (await dated(new, patient))[0]
        assert await summary_says(new, patient) == [False, True]
        with pytest.raises(Denied, match="so an allergy may be missing"):
            await ask(new, "card.emergency", patient=patient.hex())
        await enrolled(old)
        await exchange(network, old, new)
        assert await dated(new, patient) == (False, ())


@pytest.mark.parametrize(("role", "count"), [("clinic", 1), ("county", 0)])
async def test_a_restored_office_writes_no_gap_since_it_treats_nobody(network, role, count):
    home, file = network.home(role, place="shan"), network.folder / "backup"
    async with running(home) as node:
        await node.found_mesh()
    back_up_stopped(home, file)
    restore_home(file, network.folder / "restored")
    async with running(network.folder / "restored") as node:
        assert await write_gaps(node)
        assert len(list(RESTORE_GAPS.scan(node.state()))) == count


async def test_a_lone_clinic_says_what_a_restore_may_have_lost_and_no_more(network):
    home, file = network.home("clinic", place="shan/mu"), network.folder / "backup"
    async with running(home) as mu:
        await mu.found_mesh()
        await ask(mu, "medicines.adopt")
        who = {"patient": (patient := (await enrolled(mu)).patient).hex()}
        await answer(mu, patient)
        visit = await ask(mu, "visits.record", diagnoses=["Malaria"], **who)
        order = {"medicine": "Paracetamol 500 mg", "dose": "1", "times": 3, "days": 5, **who}
        sheet = await ask(mu, "prescription.issue", because="needed", **order)
    back_up_stopped(home, file)
    shutil.rmtree(home)
    restore_home(file, home)
    async with running(home) as mu:
        stored = await ask(mu, "visits.read", record=visit["id"])
        assert (stored["closed"], stored["record_incomplete"]) == (False, True)
        given = await printed(mu, "prescription.show", prescription=sheet["code"])
        checked = await printed(mu, "medicines.check", **order)
        assert all("Later records of shan/mu may be lost" in each for each in (given, checked))
        assert "Entries of a lost or restored computer may be missing" in checked
        assert "chart asked" in await printed(mu, "chart.show", **who)
        await ask(mu, "chart.asked", **who)
        assert not (await dated(mu, patient))[0]
        assert "chart asked" not in await printed(mu, "chart.show", **who)
        with pytest.raises(Conflict, match="no open question"):
            await ask(mu, "chart.asked", **who)


@pytest.mark.parametrize(("hours", "has_left"), [(2, False), (2, True), (0, False)])
async def test_an_orderly_reason_of_earlier_rules_keeps_a_real_losss_gap(
    network, monkeypatch, hours, has_left
):
    """Then every reason left a gap, so people gave ``superseded`` for a broken laptop too."""
    async with (
        running(network.home("county", place="shan")) as office,
        running(network.home("clinic", place="shan/mu")) as mu,
        running(network.home("clinic", name="desk", place="shan/mu")) as desk,
    ):
        patient = (await enrolled(mu)).patient
        if has_left:
            await desk.submit(MeshLeave(epoch=0))
        await exchange(network, desk, office)
        now = SystemClock.wall_ms
        monkeypatch.setattr(SystemClock, "wall_ms", lambda clock: now(clock) + hours * 3_600_000)
        with monkeypatch.context() as earlier:
            earlier.setattr(
                membership, "_RETIRED", SimpleNamespace(put=lambda *_: 0, get=lambda *_: None)
            )
            await ask(office, "general.revoke", device="desk", reason="superseded")
            await exchange(network, office, mu)
            assert bool((await dated(mu, patient))[1]) == bool(hours and not has_left)
        await ask(office, "general.revoke", device="desk", reason="affiliation_ended")
        await exchange(network, office, mu)
        assert not (await dated(mu, patient))[1]


async def test_only_a_loss_leaves_a_gap_however_soon_it_is_reported(network):
    async with (
        running(network.home("county", place="shan")) as office,
        running(network.home("clinic", place="shan/mu")) as mu,
        running(network.home("clinic", name="desk", place="shan/mu")) as desk,
    ):
        patient = (await enrolled(mu)).patient
        await answer(mu, patient)
        await exchange(network, desk, office)
        assert (await ask(office, "general.revoke", device="desk", reason="superseded"))[
            "is_orderly"
        ]
        await exchange(network, office, mu)
        assert await dated(mu, patient) == (False, ())
        assert "may be" not in await printed(office, "supervision.show")
        await ask(office, "general.revoke", device="desk", reason="key_compromised")
        await exchange(network, office, mu)
        assert (await dated(mu, patient))[0]
        for node in (office, mu):
            assert "records of shan/mu may be lost" in await printed(node, "supervision.show")
        assert not office.desk.asking.losses_under("shan", office.desk.now_ms() + 1_000).gaps
        assert not office.desk.asking.losses_under("shan/tam", 0).gaps


async def test_a_device_that_revokes_itself_leaves_no_gap(network):
    """Its revocation stands behind all that it wrote."""
    async with (
        running(network.home("clinic", place="shan/mu")) as mu,
        running(network.home("clinic", name="desk", place="shan/mu")) as desk,
    ):
        patient = (await enrolled(mu)).patient
        await ask(desk, "general.revoke", device="desk", reason="key_compromised")
        await exchange(network, desk, mu)
        assert member(mu.state(), desk.key).revoked
        assert await dated(mu, patient) == (False, ())


# --- replacements -------------------------------------------------------------------------------


async def test_a_kits_laptop_waits_for_its_records_and_then_is_the_lost_one(
    county,  # noqa: F811
    laptop,  # noqa: F811
    tmp_path,
    monkeypatch,
):
    monkeypatch.setattr(own_ledger, "LOOK_S", 0.05)
    [slip] = await prepared(county, "village\nMu\n")
    old = await laptop(slip)
    made, words = await enrolled(old), show_recovery_words(old.sessions.folder, NURSE)
    patient, reader = made.patient, county.keys.box_public
    grant = await old.consent.grant(patient, reader)
    await answer(old, patient, {"text": "Penicillin"})
    await carry(old, county, tmp_path)
    told = await ask(county, "kits.list")
    assert told["kits"][0]["state"] == "in-use"
    replaced = await county.kits.replace_laptop("Mu", tmp_path / "drive", CLERK)
    [spare] = replaced.slips
    newest = release_of(county.inner.core.registry.edition)
    assert (slip.least_version, spare.least_version) == ("0.9.0", newest)
    assert newest in slips_file([spare])
    assert len(list(answers.too_new([("Mu", slip.least_version), ("Tam", "9.0.0")]))) == 1

    new = await laptop(spare, "new", words=words)
    scanned = await ask(new, "card.scan", card=made.card.text)
    assert (scanned["elsewhere"], scanned["as_of"]["checked"]) == (True, False)
    assert (await ask(new, "patient.list"))["record_incomplete"]
    assert "CAREFUL" in await printed(new, "stock.show")
    with pytest.raises(NotFound, match="have not arrived yet"):
        await ask(new, "chart.show", patient="Mei")
    with pytest.raises(Denied, match="have not arrived yet"):
        new.patients._ring(patient)
    said = await printed(new, "card.scan", card=made.card.text), await printed(new, "patient.list")
    assert all("have not arrived yet" in each for each in said)
    assert not re.search("another place|no patient is known|good +no", "".join(said))
    again = (await enrolled(new)).patient
    assert (await ask(new, "chart.show", patient=again.hex()))["record_incomplete"]
    await answer(new, again)
    assert await summary_says(new, again) == [False, True]
    with pytest.raises(Denied, match="the county has not sent all of it"):
        await ask(new, "card.emergency", patient=again.hex())
    assert "records_awaited" in findings(new)

    await carry(county, new, tmp_path)
    await until(lambda: not new.desk.asking.awaits_records, "its records", seconds=30)
    await new.catch_up()
    assert not {"records_awaited", "not_successor"} & {*findings(new)}
    assert (await ask(new, "card.scan", card=made.card.text))["good"]
    assert (await new.charts.show(again)).earlier_namesakes == (patient,)
    await new.linking.apart(again)
    assert await summary_says(new, again) == [True, False]
    assert "Penicillin" not in str(await ask(new, "visits.inbox", patient=patient.hex()))
    count = len(patient_grants(new.state(), patient))
    await new.consent.turning.run()
    ended = await new.consent.revoke(patient, grant.id)
    assert (
        EPOCHS.get(new.state(), patient).recipients.count(public_key_id(old.keys.box_public)) == 0
    )
    given = await new.consent.grant(patient, reader)
    assert len(patient_grants(new.state(), patient)) == count + 1, "it needs no grant of its own"
    listed = (await ask(new, "patient.readers", patient=patient.hex()))["readers"]
    assert new.key.hex() in [each["device"] for each in listed]

    finder = await laptop(spare, "finder", again=True)
    for node in (new, finder):
        await carry(node, county, tmp_path)
    await county.catch_up()
    assert [county.receipt(e.id).verdict.code for e in (ended, given)] == ["applied"] * 2
    pairs = (new.key, old.key), (old.key, new.key), (finder.key, old.key)
    assert [acts_as_device(county.state(), *each) for each in pairs] == [True, False, False]
    await carry(county, old, tmp_path)
    await old.catch_up()
    with pytest.raises(Denied, match="has been blocked"):
        old.patients._ring(patient)


async def test_a_kits_replacement_has_names_and_stock(county, laptop, tmp_path):  # noqa: F811
    [slip] = await prepared(county, "village\nMu\n")
    old = await laptop(slip)
    made, words = await enrolled(old), show_recovery_words(old.sessions.folder, NURSE)
    await old.stock.receive(zinc := "Zinc 20 mg tablet", "100", lot="Z1", expiry="2099-01")
    visit = ClinicVisit(complaints=("Cough",), orders=(MedicationOrder(medicine=zinc, amount=10),))
    await old.visits.save(made.patient, visit, because="needed")
    await old.facility.settle()
    await carry(old, county, tmp_path)
    await ask(county, "kits.list")
    [spare] = (await county.kits.replace_laptop("Mu", tmp_path / "drive", CLERK)).slips
    new = await laptop(spare, "new", words=words, person="Ko Hla")
    await carry(county, new, tmp_path)
    author = made.receipt.entry.envelope.actor
    await until(
        lambda: new.sessions._device_staff.names().get(author) == "Ma Aye", "her name", seconds=20
    )
    await until(lambda: [e.quantity for e in new.stock.show().lying] == [90], "the day's stock")


async def test_who_is_registered_during_the_wait_is_compared_once_the_records_have_come(network):
    homes = [network.home("clinic", name=name, place="shan/mu") for name in ("old", "new")]
    take_over(homes[1], show_recovery_words(homes[0], PASSPHRASE), PASSPHRASE)

    async def registered(node, name, born, allergy=NONE_KNOWN):
        patient, names = node.patients.new_pseudonym(), (PatientName(text=name),)
        await node.patients.register(Demographics(patient=patient, names=names, birth_date=born))
        await answer(node, patient, allergy)
        return patient

    async def checked(patient):
        order = {"medicine": "Amoxicillin 500 mg", "dose": "1", "times": 3, "days": 5}
        return await printed(new, "medicines.check", patient=patient.hex(), **order)

    sai, hla, zaw = ("Lao Sai", "1980-03-12"), ("Nang Hla", "1955-07-01"), ("Zaw Min", "2001-11-30")
    async with running(homes[0]) as old, running(homes[1]) as new:
        earlier = await registered(old, *sai, {"text": "Penicillin"})
        namesake = await registered(old, *hla)
        again, other = await registered(new, *sai), await registered(new, *hla)
        first, twin = await registered(new, *zaw), await registered(new, *zaw)
        await exchange(network, old, new)
        await ask(new, "medicines.adopt")
        later = await registered(new, *hla)
        charts = [await new.charts.show(each) for each in (again, other, first, twin, later)]
        assert [each.earlier_namesakes for each in charts] == [(earlier,), (namesake,), (), (), ()]
        assert [each.must_not_have.state for each in charts] == ["unknown"] * 2 + ["none"] * 3
        assert "may have an earlier record" in await checked(again)
        assert "earlier record" not in await checked(first)
        assert await summary_says(new, again) == [False, True]
        with pytest.raises(Denied, match="so an allergy may be missing"):
            await ask(new, "card.emergency", patient=again.hex())
        with new.reader.by_patient():
            assert not (await new.charts._open(again)).earlier_namesakes, "they are other people's"
        advice = f"link join {again.hex()[:8]} {earlier.hex()[:8]}"
        assert advice in await printed(new, "chart.show", patient=again.hex())

        async with signed_in(new) as pages:
            found = re.findall(r'href="(/p/[\w-]+)"', (await pages.post("/find", who=sai[0]))[2])
            shown = "".join([await pages.get(path) for path in {*found}])
            [form] = re.findall(r'href="(/acts/link.join\?[^"]+)"', shown)
            form = await pages.get(html.unescape(form))
            chosen = dict(re.findall(r'name="(\w+ chosen)" value="([^"]+)" checked', form))
            await pages.post("/acts/link.join", reason="same-person", **chosen)
        [link] = new.linking.links(again)
        assert "Penicillin" in await checked(again)
        assert "earlier record" not in await checked(again)
        await new.linking.unlink(link.id, reason="mistake")
        assert not (await new.charts.show(again)).earlier_namesakes, "somebody has decided"

        await ask(new, "link.apart", patient=other.hex())
        with pytest.raises(Conflict, match="no earlier record is suggested"):
            await new.linking.apart(other)
    async with running(homes[1]) as new:
        assert (await new.charts.show(other)).must_not_have.state == "none"


async def test_a_kits_laptop_without_the_recovery_words_stops_waiting_too(
    county,  # noqa: F811
    laptop,  # noqa: F811
    tmp_path,
    monkeypatch,
):
    monkeypatch.setattr(own_ledger, "LOOK_S", 0.05)
    [slip] = await prepared(county, "village\nMu\n")
    await enrolled(old := await laptop(slip))
    await carry(old, county, tmp_path)
    [spare] = (await county.kits.replace_laptop("Mu", tmp_path / "drive", CLERK)).slips
    new = await laptop(spare, "new")
    assert "records_awaited" in findings(new)
    await carry(county, new, tmp_path)
    await until(lambda: not new.desk.asking.awaits_records, "its records", seconds=30)
    assert "records_awaited" not in findings(new)


async def test_a_named_successor_gets_other_clinics_patients_and_its_facilitys_key(network):
    """Both keys had changed after the theft, before anybody knew of a replacement."""
    homes = [network.home("clinic", name=name, place="shan/mu") for name in ("Mu", "desk", "new")]
    take_over(homes[2], show_recovery_words(homes[0], PASSPHRASE), PASSPHRASE)
    async with (
        running(network.home("county", place="shan")) as office,
        running(network.home("clinic", name="Tam", place="shan/tam")) as tam,
        running(homes[0]) as old,
        running(homes[1]) as desk,
        running(homes[2]) as new,
    ):
        assert "records_awaited" in findings(new)
        theirs = (await enrolled(tam)).patient
        await tam.consent.grant(theirs, old.keys.box_public)
        await exchange(network, old, desk)
        await old.consent.facility.publish()
        await exchange(network, old, desk)
        await exchange(network, tam, desk, office)
        with pytest.raises(Conflict, match="not revoked"):
            await ask(office, "general.replace", old="Mu", new="desk")
        await ask(office, "general.revoke", device="Mu")
        for node in (tam, desk):
            await exchange(network, office, node)
            await node.consent.turning.run()
        ours = (await enrolled(desk)).patient
        await exchange(network, tam, desk, new, office)
        assert "not_successor" in findings(new)
        with pytest.raises(Conflict, match="not an active device"):
            await ask(office, "general.replace", old="Mu", new="Tam")
        by_itself = succession(old.key, member(new.state(), old.key), new.key, is_kit=False)
        assert (await new.submit(by_itself)).verdict.code == "issuer_not_above"
        assert (await ask(office, "general.replace", old="Mu", new="new"))["verdict"] == "applied"

        for node in (tam, desk):
            await exchange(network, office, node)
            await node.consent.turning.run()
            assert await node.consent.turning.run() == 0
        await answer(tam, theirs, {"text": "Latex"})
        await answer(desk, ours, {"text": "Latex"})
        await exchange(network, tam, desk, new)
        assert "not_successor" not in findings(new)
        for patient in (theirs, ours):
            assert "Latex" in (await new.charts.show(patient)).must_not_have.lines[0].text
        assert public_key_id(old.keys.box_public) not in EPOCHS.get(tam.state(), theirs).recipients


def test_a_notice_of_old_news_does_not_hide_that_records_are_awaited():
    notice = AsOf(time=Moment(1_800_000_000_000), old=True)
    for dated, is_said in ((notice, True), (replace(notice, place="shan/mu"), False)):
        answer = {"as_of": plain(dated), "record_incomplete": True}
        assert (INCOMPLETE in answer_lines(answer, lambda answer: [])) == is_said


async def test_a_newer_versions_kit_says_so(county, tmp_path, monkeypatch):  # noqa: F811
    seal = files.seal
    with monkeypatch.context() as later:

        def with_more(key, nonce, raw, label):
            return seal(key, nonce, files.cbor.encode([*files.cbor.decode(raw), 1]), label)

        later.setattr(files, "seal", with_more)
        later.setattr("p2pmed.app.provisioning.kits.service._least_version", lambda *given: "")
        [slip] = await prepared(county, "village\nMu\n")
    [file] = files.kits_in(tmp_path / "drive")
    for content in (file.read_bytes(), file.read_bytes().replace(b"kit-1", b"kit-2")):
        file.write_bytes(content)
        with pytest.raises(ConfigError, match="needs a newer version"):
            open_kit([file], slip.code)


async def test_a_gap_changes_no_count_or_state(network):
    home, file = network.home("clinic", place="shan/mu"), network.folder / "backup"

    async def facts(node):
        lists = [(await node.vaccines.due(late=late)).people for late in (False, True)]
        return lists, (await node.vaccines.show(child)).lines, (await node.charts.show(child)).death

    async with running(home) as mu:
        await mu.medicines.adopt()
        child, born = mu.patients.new_pseudonym(), str(clinic_today(mu) - timedelta(300))
        names = (PatientName(text="Lu"),)
        await mu.patients.register(Demographics(patient=child, names=names, birth_date=born))
        await answer(mu, child)
        before = await facts(mu)
        assert before[0][0][0].missing
    back_up_stopped(home, file)
    shutil.rmtree(home)
    restore_home(file, home)
    async with running(home) as mu:
        assert await facts(mu) == before
        assert (await dated(mu, child))[0]
        assert (await mu.vaccines.due()).as_of.is_set_by_gap
        card = await printed(mu, "vaccines.show", patient=child.hex())
        assert "CAREFUL: the record is not complete; ask for the paper card" in card


def test_a_gap_does_not_move_the_oldest_date_forward():
    gap = NewsGap(place="shan/mu", since=1_000, until=2_000)
    is_open = AsOf(time=1_000, place="shan/mu", old=True, gaps=(gap,), own_gap=True)
    for time in (500, 1_500):
        both = AsOf(time=time).with_other(is_open)
        assert (both.time, both.is_set_by_gap) == (min(time, 1_000), True)


def test_an_unchecked_answer_keeps_the_open_gap_of_another():
    gap = NewsGap(place="shan/mu", since=1_000, until=2_000)
    notice, is_open = AsOf(gaps=(gap,)), AsOf(time=1_000, place="shan/mu", old=True, gaps=(gap,))
    for both in (NOT_CHECKED.with_other(is_open), is_open.with_other(NOT_CHECKED)):
        assert (both.checked, both.old, both.gaps) == (False, True, (gap,))
    assert not NOT_CHECKED.with_other(notice).old
