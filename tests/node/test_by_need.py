"""Sync by need between a village and a hospital that is its county (``spec/copies.md``)."""

from __future__ import annotations

import asyncio
import json
from contextlib import asynccontextmanager
from functools import partial

import pytest
import skipping_time

from p2pmed import MeshPolicy, open_node
from p2pmed.app.drives.copies import update_lists
from p2pmed.errors import CredentialError
from p2pmed.kinds import Concerns, EntryReach, Wire, transaction
from p2pmed.ledger.author_log import copy_log_of
from p2pmed.ledger.state import BlockContext, Layer, Verdict
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.referrals import early_answers
from p2pmed.medical.oversight.cases.proof import check_proof, decode_proof
from p2pmed.medical.runtime.proofs.service import prove
from p2pmed.mesh.copies import Taker, applied_before, forget_copy, note_unconnected
from p2pmed.mesh.posts import TOPICS
from p2pmed.mesh.renewals import is_lapsed
from p2pmed.node.home import setup
from p2pmed.replica.county_sync.copies.copy_server import CopyServer
from p2pmed.replica.county_sync.copies.lists import Lists
from p2pmed.replica.county_sync.copies.recipients import Recipients
from p2pmed.replica.membership.renewal import CredentialRenewal
from p2pmed.testing import local_network
from p2pmed.testing.homes import ACCEPTS, PASSPHRASE
from p2pmed.values import replace
from p2pmed.wire import codec
from tests.node.test_sync_times import ask

VILLAGE: MeshPolicy = replace(ACCEPTS, own_part=True)
GTIN = "09506000134352"


async def rest():
    await asyncio.sleep(15)


async def register(node, family):
    return (await node.registration.receive(family=family, birth_date="1970-01-05")).patient


def result(patient, name):
    members = {
        "resourceType": "Observation",
        "status": "final",
        "code": {"text": name},
        "subject": {"reference": f"Patient/{patient.hex()}"},
        "valueQuantity": {"value": 5, "unit": "mmol/L"},
    }
    return json.dumps(members).encode()


def knows_of(node, patient):
    return any(node.desk.logs.about(patient))


@asynccontextmanager
async def referred(kinds=()):
    """The hospital has seen a stranger before the village refers its patient."""
    async with local_network() as network, asyncio.timeout(7_200):
        town = await network.open(network.home("hospital", place="shan/town"), kinds=kinds)
        mu = await network.open(network.home("clinic", place="shan/mu"), kinds=kinds, mesh=VILLAGE)
        for node in (town, mu):
            await node.found_mesh()
        stranger, patient = await register(town, "Stranger"), await register(mu, "Sai")
        await rest()
        sent = await mu.referrals.send(patient, "shan/town", reason="A swollen knee")
        await rest()
        yield town, mu, patient, sent.receipt.id, stranger


@pytest.mark.promise("threats.md", "a village learns")
def test_a_village_gets_its_answer_and_no_stranger():
    async def story(move_wall):
        async with referred() as (town, mu, patient, referral, stranger):
            await town.referrals.return_result(referral, result(patient, "Urea"))
            later = await register(town, "Later")
            await rest()
            assert len((await mu.referrals.show(referral)).answer) == 1
            assert not knows_of(mu, stranger)
            assert not knows_of(mu, later)
            assert mu.desk.left_out(patient) == 0

    skipping_time.run(story, 1)


@pytest.mark.promise("threats.md", "the author vouches")
def test_a_result_that_the_county_leaves_out_shows_with_the_next(monkeypatch):
    async def story(move_wall):
        async with referred() as (town, mu, patient, referral, _):
            with monkeypatch.context() as lying:
                lying.setattr(Lists, "add", lambda *_: None)
                hidden = await town.referrals.return_result(referral, result(patient, "Urea"))
                await rest()
            add = Lists.add
            monkeypatch.setattr(Lists, "add", lambda *a: a[2] == hidden.id or add(*a))
            assert mu.desk.left_out(patient) == 0  # only the county's word vouches for the newest
            await town.referrals.return_result(referral, result(patient, "Sodium"))
            await rest()
            assert mu.find(hidden.id) is None
            assert (await ask(mu, "chart.show", patient=patient.hex()))["missing"] == 1

    skipping_time.run(story, 1)


@asynccontextmanager
async def two_villages():
    """They have just dialled their county, and know nothing of each other."""
    async with local_network() as network, asyncio.timeout(7_200):
        county = await network.open(network.home("county", place="shan"))
        await county.found_mesh()
        homes = (network.home("clinic", place=each) for each in ("shan/mu", "shan/tam"))
        mu, tam = [await network.open(each, mesh=VILLAGE, connect=False) for each in homes]
        for node in (mu, tam):
            await node.found_mesh()
            node.dial(f"127.0.0.1:{county.port}")
        yield mu, tam


def test_a_prescription_comes_from_a_village_that_was_unknown_at_the_grant():
    async def story(move_wall):
        async with two_villages() as (mu, tam):
            patient = await register(mu, "Sai")
            await rest()
            await mu.consent.share(patient, tam.keys.box_public)
            await rest()
            await tam.prescriptions.issue(patient, "Zinc 20 mg", "1", days=10)
            await rest()
            [line] = (await mu.charts.show(patient)).medicines.lines
            assert line.text.startswith("Zinc")

    skipping_time.run(story, 1)


def test_a_box_that_another_village_has_opened_does_not_arrive_as_full():
    async def story(move_wall):
        async with two_villages() as (mu, tam):
            await rest()
            await mu.consent.share(patient := await register(mu, "Sai"), tam.keys.box_public)
            await rest()
            await mu.drugs.commission(GTIN, "K1", "2090-01-31", ["A"])
            await mu.drugs.dispense(GTIN, "A", patient, quantity=30, full=100, drug="Zinc 20 mg")
            sent = await mu.drugs.ship(tam.key, GTIN, ["A"])
            await rest()
            await tam.drugs.receive(sent.receipt.id)
            assert [each.left for each in tam.drugs.stock().lots] == [70]

    skipping_time.run(story, 1)


def test_a_recall_and_an_answer_overtake_what_else_is_listed():
    async def story(move_wall):
        async with referred() as (town, mu, patient, referral, _):
            mu.inner.shell.set_online(False)
            for number in range(3):
                await town.drugs.commission(GTIN, f"L{number}", "2090-03", (f"A{number}",))
                await town.drugs.ship(mu.key, GTIN, (f"A{number}",))
            answer = await town.referrals.return_result(referral, result(patient, "Urea"))
            recall = (await town.drugs.recall(GTIN, "L1", "mould")).receipt
            await rest()
            before = mu.desk.logs.copies.log_key.next_seq
            mu.inner.shell.set_online(True)
            await asyncio.sleep(120)
            came = [each.id for each in mu.desk.logs.copies.between(before, 2**20)]
            assert len(came) >= 5
            assert {*came[:2]} == {answer.id, recall.id}

    skipping_time.run(story, 1)


@pytest.mark.usefixtures("whole_logs")
def test_with_whole_logs_an_answer_comes_ahead_of_the_hospitals_log(monkeypatch):
    monkeypatch.setattr(early_answers, "BACKLOG_MIN", 1)

    async def story(move_wall):
        async with referred() as (town, mu, patient, referral, _):
            monkeypatch.setattr("p2pmed.gossip.wants.Wants.answer", lambda *_: [])
            mu.inner.shell.set_online(False)
            answer = await town.referrals.return_result(referral, result(patient, "Urea"))
            await rest()
            mu.inner.shell.set_online(True)
            await asyncio.sleep(120)
            assert not mu.desk.logs.has(answer.id)
            assert len((await mu.referrals.show(referral)).answer) == 1

    skipping_time.run(story, 1)


def test_a_village_changes_over_and_keeps_what_it_holds(monkeypatch):
    async def story(move_wall):
        can_serve = CopyServer.can_serve
        monkeypatch.setattr(CopyServer, "can_serve", False)
        async with referred() as (town, mu, patient, referral, stranger):
            await town.referrals.return_result(referral, result(patient, "Urea"))
            await rest()
            assert knows_of(mu, stranger)
            monkeypatch.setattr(CopyServer, "can_serve", can_serve)
            for is_online in (False, True):  # as at the county's restart
                town.inner.shell.set_online(is_online)
                await asyncio.sleep(60)
            later = await register(town, "Later")
            await town.referrals.return_result(referral, result(patient, "Sodium"))
            await rest()
            assert (knows_of(mu, stranger), knows_of(mu, later)) == (True, False)
            assert len((await mu.referrals.show(referral)).answer) == 2
            assert mu.desk.left_out(patient) == 0

    skipping_time.run(story, 1)


def test_a_village_proves_an_entry_that_it_has_as_a_copy():
    async def story(move_wall):
        async with referred() as (town, mu, patient, referral, _):
            answer = await town.referrals.return_result(referral, result(patient, "Urea"))
            await rest()
            raw = await prove(mu, mu.find(answer.id))
            proven = check_proof(raw, network=mu.network).record
            assert (proven.entry.id, proven.author.subject) == (answer.id, town.key)
            assert (proven.ledger, proven.verdict) == (mu.ledger, "carried")
            never_taken = town.find(town.desk.logs.id_at(answer.entry.log_key, 0))
            other = replace(decode_proof(raw), entry=never_taken.raw)
            with pytest.raises(CredentialError, match="does not take"):
                check_proof(codec.encode(other))

    skipping_time.run(story, 1)


def test_an_erasure_follows_a_single_entry_that_was_cited():
    async def story(move_wall):
        async with referred() as (town, mu, patient, *_):
            who = Demographics(
                patient=town.patients.new_pseudonym(), names=(PatientName(family="Cited"),)
            )
            made = await town.cards.enrol(who)
            cited = await town.patients.add(result(made.patient, "Urea"), patient=made.patient)
            await town.desk.cite([patient], [cited.id])
            await rest()
            assert not mu.find(cited.id).is_blank
            async with town.cards.present(made.card.text) as card:
                wish = {"reason": "patient-wish", "for_good": True, "by": card}
                await town.erasure.erase_patient(made.patient, **wish)
            await rest()
            assert mu.find(cited.id).is_blank

    skipping_time.run(story, 1)


class WardNote(Wire):
    bed: int


@transaction("ward.note", WardNote, ordered=False, concerns=Concerns(reach=EntryReach.LOCAL))
def note_bed(act, view):
    """Never refused."""


def test_a_local_entry_about_a_shared_patient_goes_only_where_it_is_cited():
    async def story(move_wall):
        async with referred([note_bed]) as (town, mu, patient, _, stranger):
            note = await town.submit(WardNote(bed=4), patient=patient)
            await rest()
            assert mu.find(note.id) is None
            await town.desk.cite([stranger], [note.id])
            await rest()
            # As when the entry reaches the county after its citation.
            list(town.inner.core.component(CopyServer)._recipients.consider(note.entry))
            await register(town, "Next")
            await rest()
            assert mu.find(note.id) is None
            await town.desk.cite([patient], [note.id])
            await rest()
            assert mu.find(note.id).kind == "ward.note"

    skipping_time.run(story, 1)


def test_a_grant_waits_for_a_laptop_that_has_never_called():
    async def story(move_wall):
        async with local_network() as network, asyncio.timeout(7_200):
            town = await network.open(network.home("hospital", place="shan/town"))
            mu = await network.open(network.home("clinic", place="shan/mu"), mesh=VILLAGE)
            home = network.home("clinic", place="shan/tam")
            async with open_node(home, passphrase=PASSPHRASE, network=False) as unheard:
                key = unheard.box_key
            for node in (town, mu):
                await node.found_mesh()
            await rest()
            await town.consent.grant(patient := await register(town, "Sai"), key)
            await rest()
            lists = Lists(town.desk.disk)
            assert lists.unplaced()
            tam = await network.open(home, mesh=VILLAGE)
            await tam.found_mesh()
            await asyncio.sleep(120)
            assert (knows_of(tam, patient), knows_of(mu, patient)) == (True, False)
            assert lists.unplaced() == []

    skipping_time.run(story, 1)


def test_a_drive_that_comes_during_a_pass_over_the_logs_does_not_wait_in_vain(monkeypatch):
    async def story(move_wall):
        async with referred() as (town, *_):
            monkeypatch.setattr("p2pmed.replica.county_sync.copies.copy_server.STEPS_AT_ONCE", 1)
            monkeypatch.setattr(Recipients, "consider_placed", lambda _: iter([None] * 200))
            earlier = asyncio.create_task(update_lists(town))
            await asyncio.sleep(0.05)
            assert not earlier.done()
            async with asyncio.timeout(2):  # of simulated time; other work would begin a pass later
                assert await update_lists(town)
            assert await earlier

    skipping_time.run(story, 1)


def test_a_message_that_came_as_a_copy_is_found_by_its_id():
    async def story(move_wall):
        async with local_network() as network, asyncio.timeout(7_200):
            county = await network.open(network.home("county", place="shan"), kinds=TOPICS)
            home = network.home("clinic", place="shan/mu")
            mu = await network.open(home, kinds=TOPICS, mesh=VILLAGE)
            for node in (county, mu):
                await node.found_mesh()
            await asyncio.sleep(60)
            sent = await asyncio.gather(*map(county.topic("news").publish, (b"a", b"b", b"c")))
            await rest()
            last = sent[-1]
            assert last.id != last.entry.id
            assert last.entry.id in mu.desk.logs.copies
            assert mu.find(last.id).id == last.entry.id

    skipping_time.run(story, 1)


@asynccontextmanager
async def prescribed_while_expired(monkeypatch, move_wall, *, is_village_away):
    """The county has the prescription, and then renews the hospital."""
    async with local_network() as network, asyncio.timeout(7_200):
        county = await network.open(network.home("county", place="shan"))
        with monkeypatch.context() as brief:
            brief.setattr(setup, "answer_request", partial(setup.answer_request, days=1))
            home = network.home("hospital", place="shan/town")
        with monkeypatch.context() as late:
            late.setattr(CredentialRenewal, "renew", lambda *_: None)
            town = await network.open(home)
            mu = await network.open(network.home("clinic", place="shan/mu"), mesh=VILLAGE)
            for node in (county, mu):
                await node.found_mesh()
            patient = await register(mu, "Sai")
            await asyncio.sleep(60)
            await town.follow(county.ledger)
            await mu.consent.share(patient, town.keys.box_public)
            await rest()
            town.inner.shell.set_online(False)
            move_wall(30 * 3_600_000)
            issued = await town.prescriptions.issue(patient, "Zinc 20 mg", "1", days=10)
            entry = issued.receipt.entry
            town.inner.shell.set_online(True)
            await asyncio.sleep(120)
            assert entry.id in mu.desk.logs.copies
            assert mu.receipt(entry.id).verdict.code == "author_expired"
        town.inner.shell.set_online(False)
        mu.inner.shell.set_online(not is_village_away)
        await rest()
        town.inner.shell.set_online(True)
        await asyncio.sleep(120)
        assert county.receipt(entry.id).verdict.applied
        yield town, mu, patient, entry


def test_a_prescription_of_an_expired_hospital_counts_once_that_is_renewed(monkeypatch):
    async def story(move_wall):
        scene = prescribed_while_expired(monkeypatch, move_wall, is_village_away=False)
        async with scene as (_, mu, patient, entry):
            assert mu.receipt(entry.id).verdict.applied
            assert mu.desk.verdict_of(entry).applied
            assert not is_lapsed(mu.desk.state(), entry.id)
            [line] = (await mu.charts.show(patient)).medicines.lines
            assert line.text.startswith("Zinc")

    skipping_time.run(story, 1)


def come_with_log(village, entry, view, context):
    assert not applied_before(view, entry, context)


def take_again(village, entry, view, context):
    forget_copy(view, entry.id)
    note_unconnected(view, entry, context)
    logs, applies = village.desk.logs, lambda *_, **__: Verdict(code="applied")
    taker = Taker(
        rules=village.inner.core.registry,
        execute=applies,
        find=logs.find,
        is_ordered=lambda *_: True,
    )
    copy_log = copy_log_of(village.desk.own_log)
    for take in logs.entries(copy_log, 1, logs.next_seq(copy_log)):
        taker.take(take, view, context)


@pytest.mark.parametrize("judge", [come_with_log, take_again])
def test_an_expired_copy_that_is_judged_again_stops_waiting_for_the_renewal(monkeypatch, judge):
    """Resuming it as well would apply it twice."""

    async def story(move_wall):
        scene = prescribed_while_expired(monkeypatch, move_wall, is_village_away=True)
        async with scene as (_, mu, _, entry):
            view = Layer(mu.desk.state())
            context = BlockContext(
                network=mu.desk.network, ledger=mu.ledger, height=1, time_ms=0, provisional=False
            )
            assert is_lapsed(view, entry.id)
            judge(mu, entry, view, context)
            assert not is_lapsed(view, entry.id)

    skipping_time.run(story, 1)


def test_a_step_that_arrives_with_the_renewal_waits_for_its_prescription(monkeypatch):
    async def story(move_wall):
        scene = prescribed_while_expired(monkeypatch, move_wall, is_village_away=True)
        async with scene as (town, mu, _, entry):
            await town.prescriptions.give(entry.id.hex())
            await rest()
            with monkeypatch.context() as slow:  # as in a village whose blocks take a while
                slow.setattr(CredentialRenewal, "_resume", lambda *_: None)
                mu.inner.shell.set_online(True)
                await asyncio.sleep(120)
            mu.inner.core.component(CredentialRenewal).deadline = 0
            await register(mu, "Next")
            await asyncio.sleep(120)
            steps = [*town.desk.logs.about(entry.envelope.subject)]
            assert steps[-1].kind == "prescription.give"
            assert {mu.receipt(each.id).verdict.code for each in steps} == {"applied"}

    skipping_time.run(story, 1)
