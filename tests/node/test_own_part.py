"""Villages that hold their own part, as new homes do, at every seam: by a line and by a drive."""

from __future__ import annotations

import json
from contextlib import AsyncExitStack
from pathlib import Path

import pytest

from p2pmed import open_node
from p2pmed.app.drives import exchange
from p2pmed.errors import NotFound, Unavailable
from p2pmed.ledger.author_log import copy_log_of, is_accounts_log, is_anchor_log
from p2pmed.ledger.drafts import Draft
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.insurance.scheme.rules import SETTLEMENT_TABLE
from p2pmed.medical.public_health.outbreaks.rules import steps
from p2pmed.medical.record.erasure_rules import ShredReason, is_erased
from p2pmed.medical.supply.drugs.packs import Dispense
from p2pmed.mesh.membership import member
from p2pmed.node import county_questions
from p2pmed.node.home.config import Config, read_config
from p2pmed.node.operations import Arguments, operation_of
from p2pmed.replica.county_sync.questions.answer_server import Answering
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing import local_network, until
from p2pmed.testing.homes import PASSPHRASE
from tests.medical.insurance.test_own_part import PRODUCT, claimed
from tests.web.pages.test_two_places import signed_in

GTIN = "09506000134352"


class County:
    """A county's office, and places that reach only it: by a line, or by one drive."""

    def __init__(self, network, stack, by):
        self.network, self.stack, self.by = network, stack, by
        self.office, self.stacks = None, {}
        self.drive = network.folder / "drive"
        self.drive.mkdir()

    async def open(self, role, place, *, found=True, dials=None, own_part=True, name=""):
        dials = dials or (self.office if self.by == "line" else None)
        config = Config(
            host="127.0.0.1",
            port=0,
            discovery=False,
            mesh=MeshPolicy(follow=False, own_part=own_part),
            peers=(f"127.0.0.1:{dials.port}",) if dials else (),
        )
        home = self.network.home(role, name=name or place.rpartition("/")[2], place=place)
        opening = open_node(home, passphrase=PASSPHRASE, config=config)
        self.stacks[place] = await self.stack.enter_async_context(AsyncExitStack())
        node = await self.stacks[place].enter_async_context(opening)
        if found:
            await node.found_mesh()
        return node

    async def villages(self, *names):
        nodes = [await self.open("clinic", f"shan/{name}") for name in names]
        await self.comes(nodes, nodes, lambda: all(node.desk.scope.held for node in nodes))
        return nodes

    async def comes(self, senders, receivers, done):
        """After one round of the drive, or by itself."""
        for node in (*senders, self.office, *receivers) if self.by == "drive" else ():
            told = await exchange.exchange(node, self.drive)
            assert all(row["whole"] for row in told["imported"]), told
        await until(done, "what was sent", seconds=30)


@pytest.fixture(params=["line", "drive"])
async def county(request, monkeypatch):
    monkeypatch.setattr(exchange, "QUIET_S", 0.1)
    async with local_network() as network, AsyncExitStack() as stack:
        county = County(network, stack, request.param)
        county.office = await county.open("county", "shan")
        await county.comes([], [], lambda: True)
        yield county


async def enrolled(node):
    who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text="Mei"),))
    return await node.cards.enrol(who)


async def allergy(node, patient):
    said = {"resourceType": "AllergyIntolerance", "code": {"text": "Penicillin"}}
    raw = json.dumps(said | {"patient": {"reference": f"Patient/{patient.hex()}"}})
    return await node.patients.add(raw.encode(), patient=patient)


async def treat(county, node, made):
    """A visitor shows the card, and again once the record has come."""
    await node.cards.fetched(made.card.text)
    await county.comes([node], [node], lambda: not node.timelines.is_awaited(made.patient))
    await node.consent.treat(made.patient, card=await node.cards.open(made.card.text))
    await county.comes([node], [node], lambda: not node.timelines.is_awaited(made.patient))


def silence(monkeypatch):
    """The county answers no more, and what it has answered was at an earlier showing."""
    monkeypatch.setattr(Answering, "answer", lambda answering, question: None)
    monkeypatch.setattr(county_questions, "SHOWING_MS", 0)


def knows(node, other):
    return bool(
        node.desk.logs.of_author(other.key) or member(node.inner.core.overlay.state(), other.key)
    )


async def test_a_visitors_record_comes_whole_or_says_that_it_has_not(county):
    """With what a third place wrote. Her own clinic hears of the visit; a fourth stays out."""
    mu, tam, li, lo = await county.villages("mu", "tam", "li", "lo")
    neighbour, made, _ = await enrolled(tam), await enrolled(tam), await enrolled(lo)
    await county.comes([tam], [], lambda: county.office.find(made.receipt.id))
    if county.by == "drive":
        with pytest.raises(Unavailable) as absent:
            await li.cards.open(made.card.text)
        assert absent.value.code == "record_not_here"
        assert li.timelines.is_awaited(made.patient)
        async with signed_in(li) as pages:
            page = (await pages.post("/find", who=made.card.text))[2]
            assert 'role="alert"' in page
            assert "<details open>" in page
    await treat(county, li, made)
    written = await allergy(li, made.patient)
    await county.comes([li], [tam], lambda: tam.find(written.id))
    if county.by == "drive":  # what stands under her names takes a further round
        assert (await tam.charts.show(made.patient)).awaited
        await county.comes([tam], [tam], lambda: not tam.timelines.is_awaited(made.patient))
    assert not (await tam.charts.show(made.patient)).awaited

    await treat(county, mu, made)
    chart = await mu.charts.show(made.patient)
    assert [each.records for each in chart.must_not_have.lines] == [(written.id,)]
    assert not chart.awaited
    assert not any(mu.desk.logs.of_author(each.key) for each in (tam, li, lo))
    assert not knows(mu, lo)
    assert [mu.cards.read(e.card.text).elsewhere for e in (made, neighbour)] == [False, True]


async def test_a_referral_reaches_a_hospital_that_was_never_heard_of_and_is_answered(county):
    """The county's list names it. A place that does not exist is refused."""
    [mu], hospital = (
        await county.villages("mu"),
        await county.open("hospital", "shan/h", found=False),
    )
    await county.comes([hospital], [], lambda: county.office.desk.logs.of_author(hospital.key))
    await county.comes([], [mu], lambda: "shan/h" in mu.desk.listed_places())
    assert not knows(mu, hospital)
    made = await enrolled(mu)
    sent = await mu.referrals.send(made.patient, mu.desk.facility("h"), reason="fracture")
    await county.comes([mu], [hospital], lambda: hospital.referrals._by_id(sent.receipt.id))
    assert (await hospital.referrals._letter(sent.receipt.id)).reason == "fracture"
    await hospital.referrals.accept(sent.receipt.id)
    await county.comes([hospital], [mu], lambda: mu.referrals._by_id(sent.receipt.id).row.accepted)
    with pytest.raises(NotFound, match="no clinic"):
        await mu.referrals.send(made.patient, "shan/nowhere", reason="fracture")


async def test_packs_come_from_a_depot_with_their_earlier_holders_and_are_recalled(county):
    """A warning of a village that it does not know comes too, and the county's refusal."""
    mu, tam, lo = await county.villages("mu", "tam", "lo")
    depot = await county.open("hospital", "shan/depot", found=False)
    await tam.drugs.commission(GTIN, "L1", "2090-03", ("A", "B"))
    await county.comes([depot], [], lambda: knows(county.office, depot))
    await county.comes([], [tam], lambda: "shan/depot" in tam.desk.places())
    await tam.mesh.fetch("shan/depot")
    await county.comes([tam], [tam], lambda: knows(tam, depot))
    first = await tam.drugs.ship(depot.key, GTIN, ("A", "B"))
    await county.comes([tam], [depot], lambda: depot.find(first.receipt.id) and knows(depot, mu))
    await depot.drugs.receive(first.receipt.id)
    second = await depot.drugs.ship(mu.key, GTIN, ("A",))
    await county.comes([depot], [mu], lambda: mu.find(second.receipt.id) and knows(mu, tam))
    await until(lambda: mu.find(first.receipt.id), "the pack's past")
    await (await mu.drugs.receive(second.receipt.id)).receipt.final(timeout=30)

    assert [mu.drugs.verify(GTIN, each).record_incomplete for each in "AB"] == [False, True]

    await lo.outbreaks.alert("measles", village="shan/lo", warn=True)
    recall = await county.office.drugs.recall(GTIN, "L1", "mould")
    await county.comes([lo], [mu], lambda: any(steps(mu.state())) and mu.find(recall.receipt.id))
    assert not mu.desk.logs.of_author(lo.key)


@pytest.mark.promise("README.md", "anchored")
async def test_anchors_and_the_countys_refusal_come_without_its_blocks(county):
    """Two villages hand out the same pack."""
    mu, tam = await county.villages("mu", "tam")
    for node in (tam, mu):
        await node.drugs.commission(GTIN, "L1", "2090-03", ("A",))
        draft = Draft(body=Dispense(gtin=GTIN, serial="A"), subject=bytes(range(16)))
        [given] = await node.submit_drafts([draft])
        await given.final(timeout=30)
        entry, office = node.find(given.id), county.office
        await county.comes([node], [], lambda: office.is_anchored(entry))
    await county.comes([], [mu], lambda: mu.is_anchored(entry))
    assert any(entry.id in each[:2] for each in mu.inner.replica.anchoring.county_alarms())
    assert mu.desk.chains.height(office.ledger) == 0
    assert not any(is_anchor_log(log.key) for log in mu.desk.logs)


@pytest.mark.usefixtures("whole_logs")
async def test_an_erasure_and_a_lost_card_reach_a_village_that_holds_them_by_chance(
    county, monkeypatch
):
    """It got the whole log for another patient, whose referral is long closed."""
    # A log that takes over a second to come stays named until the county's next round.
    monkeypatch.setattr("p2pmed.replica.county_sync.whole_logs.shared_logs.RETELL_MS", 3_000)
    mu, tam = await county.villages("mu", "tam")
    made, other, lost = [await enrolled(tam) for _ in range(3)]
    await county.comes([], [tam], lambda: "shan/mu" in tam.desk.places())
    sent = await tam.referrals.send(other.patient, "shan/mu", reason="cough")
    await county.comes([tam], [mu], lambda: mu.find(sent.receipt.id) and mu.find(made.receipt.id))
    await tam.referrals.close(sent.receipt.id)
    await county.comes([tam], [mu], lambda: mu.referrals._by_id(sent.receipt.id).row.closed)
    mu.inner.replica.admission.urgent._known.clear()  # as after 256 newer ones
    mu.inner.replica.admission.urgent.came += 1
    log_key = mu.find(made.receipt.id).log_key
    await county.comes([mu], [], lambda: not mu.desk.scope.holds(log_key))
    await tam.cards.report_lost(lost.patient, lost.card.card, reason="lost")
    end = tam.desk.logs.next_seq(log_key)
    await county.comes([tam], [mu], lambda: mu.desk.logs.next_seq(log_key) >= end)
    assert mu.cards.scan(lost.card.text).revoked
    await county.comes([mu], [], lambda: not mu.desk.scope.holds(log_key))
    hand = await tam.cards.open(made.card.text)
    await tam.erasure.shred(made.patient, reason=ShredReason.PATIENT_WISH, by=hand)
    await county.comes([tam], [mu], lambda: is_erased(mu.state(), made.patient))


async def test_a_sheet_of_an_unknown_village_is_filled_and_its_prescriber_hears(county):
    """The county's list vouches for its signer."""
    mu, tam = await county.villages("mu", "tam")
    made = await enrolled(tam)
    sheet = await tam.prescriptions.issue(made.patient, "Paracetamol 500 mg", "1", times=3, days=5)
    await county.comes([tam], [mu], lambda: "shan/tam" in mu.desk.places())
    assert not knows(mu, tam)
    given = await mu.prescriptions.give(sheet.code, box_empty=True)
    await county.comes([mu], [tam], lambda: tam.find(given.receipt.id))


@pytest.mark.parametrize("county", ["line"], indirect=True)
async def test_a_command_takes_the_card_first_and_warns_of_an_incomplete_record(
    county, monkeypatch
):
    """Whatever operation opened it."""
    mu, tam = await county.villages("mu", "tam")
    made = await enrolled(tam)
    await made.receipt.anchored(timeout=30)

    async def ask(name, **given):
        arguments = Arguments({"patient": made.patient.hex(), **given})
        return await operation_of(mu, name)(mu, arguments, lambda told: None)

    await ask("patient.treat", card=made.card.text)
    assert "record_incomplete" not in await ask("vaccines.show")
    silence(monkeypatch)
    assert (await ask("vaccines.show"))["record_incomplete"]
    assert (await ask("refer.check", order=["4548-4"]))["absent"]


@pytest.mark.lengthy
async def test_a_patient_who_moves_is_followed_at_her_new_clinic_and_insured(county):
    """Her later entries come too. The insurer's decision comes without its accounts log."""
    mu, tam = await county.villages("mu", "tam")
    made = await enrolled(tam)
    await county.comes([tam], [], lambda: county.office.find(made.receipt.id))
    await treat(county, mu, made)
    written = await allergy(tam, made.patient)
    await county.comes([tam], [], lambda: county.office.find(written.id))
    await mu.cards.fetched(made.card.text)
    await county.comes([tam, mu], [mu], lambda: mu.find(written.id))
    assert not mu.timelines.is_awaited(made.patient)

    insurer = await county.open("insurer", "shan/town")
    await insurer.scheme.publish(PRODUCT)
    await county.comes([insurer], [mu], lambda: knows(mu, insurer))
    await until(lambda: mu.scheme.products().products, "the product")
    _, claim = await claimed(mu, "Wang")
    await county.comes([mu], [insurer], insurer.scheme.book.waiting)
    await insurer.scheme.settle()
    await county.comes(
        [insurer], [], lambda: any(SETTLEMENT_TABLE.scan(county.office.final_state()))
    )
    await county.comes([], [mu], lambda: any(SETTLEMENT_TABLE.scan(mu.state())))
    assert mu.scheme.show(claim).checked
    assert not any(is_accounts_log(log.key) for log in mu.desk.logs)


@pytest.mark.parametrize("county", ["drive"], indirect=True)
async def test_a_damaged_list_of_parts_is_named_and_brings_nothing(county):
    """The next exchange at the county mends it."""
    [mu] = await county.villages("mu")
    recall = await county.office.drugs.recall(GTIN, "L1", "mould")
    told = await exchange.exchange(county.office, county.drive)
    parts = Path(told["file"]).with_suffix(".parts")
    raw = parts.read_bytes()
    middle = len(raw) // 2
    parts.write_bytes(raw[:middle] + bytes([raw[middle] ^ 1]) + raw[middle + 1 :])
    told = await exchange.exchange(mu, county.drive)
    assert [row["whole"] for row in told["imported"]] == [False]
    assert mu.find(recall.receipt.id) is None
    await county.comes([], [mu], lambda: mu.find(recall.receipt.id))


@pytest.mark.parametrize("county", ["line"], indirect=True)
async def test_a_laptop_without_a_line_and_a_pharmacy_of_another_place_take_part(county):
    """The one learns from its neighbour that a record is whole; the other's log is ordered."""
    mu, tam = await county.villages("mu", "tam")
    laptop = await county.open("clinic", "shan/mu", found=False, dials=mu)
    pharmacy = await county.open("pharmacy", "shan/mu-pharmacy", found=False, dials=mu)
    for node in (laptop, pharmacy):
        chains, scope = node.desk.chains, node.desk.scope
        await until(lambda: chains.founding(mu.ledger) and scope.held, "both ledgers")
        await node.follow(mu.ledger)
    await (await enrolled(pharmacy)).receipt.final(timeout=30)
    made = await enrolled(tam)
    await made.receipt.anchored(timeout=30)
    await treat(county, laptop, made)

    assert mu.mesh.hold("all").now == "own"
    settings = mu.sessions.folder / "p2pmed.toml"
    assert not read_config(settings.read_bytes()).mesh.own_part
    async with signed_in(mu) as pages:
        assert "/acts/mesh.hold" in await pages.get("/mesh")
        await pages.post("/acts/mesh.hold", what="own")
    assert read_config(settings.read_bytes()).mesh.own_part


@pytest.mark.parametrize("county", ["drive"], indirect=True)
async def test_all_that_a_drive_brings_is_in_force_when_it_may_go(county):
    """Also behind a shipment to a third village, which names an entry that never comes here."""

    async def ask(node, operation, **given):
        return await operation_of(node, operation)(node, Arguments(given), lambda told: None)

    mu, nam = await county.villages("mu", "nam")
    office, pack = county.office, {"gtin": GTIN, "serials": ["S1"]}
    await ask(office, "drugs.commission", lot="L1", expiry="2090-03-31", **pack)
    await ask(office, "drugs.ship", to=nam.key.hex(), **pack)
    told = await ask(office, "qual.issue", person=mu.key.hex(), role="doctor", scopes=["any"])
    await county.comes([mu], [mu], lambda: True)
    assert (await ask(mu, "general.show", id=told["id"]))["level"] in ("final", "anchored")


@pytest.mark.parametrize("county", ["line"], indirect=True)
async def test_a_countys_copy_log_goes_to_no_village_that_gets_whole_logs(county):
    """A village on 0.8.0 would warn that its entries wait for newer rules."""
    office = county.office
    await office.desk.cite([bytes(16)], [office.desk.logs.id_at(office.desk.own_log, 0)])
    side = copy_log_of(office.desk.own_log)
    assert office.desk.logs.next_seq(side) == 2
    told = set(office.inner.core.filter_server.of_counties())
    assert office.desk.own_log in told
    assert side not in told
