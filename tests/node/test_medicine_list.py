"""A check finds each prescription, or says that the list of medicines is awaited or closed."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager

import pytest
import skipping_time

from p2pmed.app.drives.exchange import exchange
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.prescriptions import formatters
from p2pmed.medical.record.access.wanted_names import WantedNames
from p2pmed.medical.record.named_things import NAMES_AT_ONCE
from p2pmed.medical.supply.medicines.checks.findings import CLOSED_MEDICINES
from p2pmed.medical.supply.medicines.gate import Against
from p2pmed.node.county_questions import SHOWING_MS
from p2pmed.node.desk import NodeDesk
from p2pmed.testing import local_network
from tests.node.test_by_need import GTIN, VILLAGE, register, rest, result
from tests.node.test_sync_times import ask

SHARED = ["demographics", "general", "medication"]
WARFARIN, IBUPROFEN = "Warfarin 5 mg", "Ibuprofen 400 mg"


@asynccontextmanager
async def county(*, has_line=True):
    async with local_network() as network, asyncio.timeout(7_200):
        town = await network.open(network.home("hospital", place="shan/town"))
        homes = (network.home("clinic", place=each) for each in ("shan/mu", "shan/tam"))
        mu, tam = [await network.open(each, mesh=VILLAGE, connect=False) for each in homes]
        for node in (town, mu, tam):
            await node.found_mesh()
            await ask(node, "medicines.adopt")
        for node in (mu, tam) if has_line else (tam,):
            node.dial(f"127.0.0.1:{town.port}")

        async def carry():
            (drive := network.folder / "drive").mkdir(exist_ok=True)
            for node in () if has_line else (mu, town, mu):
                await asyncio.sleep(5)
                await exchange(node, drive)
            await rest()

        patient = await register(mu, "Sai")
        card = (await mu.cards.make(patient)).text
        await carry()
        yield town, mu, tam, patient, card, carry


async def prescribe(node, patient, medicine=WARFARIN, **more):
    order = {"medicine": medicine, "dose": "1", "times": 1, "days": 30, "because": "needed"}
    return await ask(node, "prescription.issue", patient=patient.hex(), **order, **more)


async def interactions(node, patient):
    """The outcome; with its reason if that is unknown."""
    answer = await ask(node, "medicines.check", patient=patient.hex(), medicine=IBUPROFEN)
    found = next(each for each in answer["checks"] if each["name"] == "interactions")
    return found["fact"] if found["outcome"] == "unknown" else found["outcome"]


async def new_keys(node, patient, card, reader):
    hers = {"patient": patient.hex(), "card": card}
    grant = await ask(node, "patient.grant", reader=reader.key.hex(), **hers)
    await ask(node, "patient.revoke", grant=grant["id"], **hers)


def test_new_keys_from_elsewhere_are_awaited_and_no_damage():
    async def story(move_wall):
        async with county(has_line=False) as (town, mu, _, patient, card, carry):
            await mu.referrals.send(patient, "shan/town", reason="A knee", categories=SHARED)
            await carry()
            await ask(town, "patient.treat", patient=patient.hex(), card=card)
            await carry()
            assert await interactions(mu, patient) == "clear"
            await new_keys(town, patient, card, town)
            await prescribe(town, patient)
            await carry()
            assert await interactions(mu, patient) == (
                "Newer records of other places may not have arrived. "
                "Ask what else the patient takes."
            )
            chart = await mu.charts.show(patient)
            assert (chart.awaited, chart.missing, chart.has_closed_medicines) == (True, 0, False)
            assert chart.as_of.time
            zinc = {"medicine": "Zinc 20 mg", "dose": "1", "times": 1, "days": 5}
            assert await ask(mu, "prescription.issue", patient=patient.hex(), **zinc)
            await carry()
            assert await interactions(mu, patient) == "found"
            assert not (await mu.charts.show(patient)).awaited

    skipping_time.run(story, 1)


def test_a_village_on_the_line_asks_for_names_that_it_has_not_wanted(monkeypatch):
    async def story(move_wall):
        async with county() as (town, mu, _, patient, card, carry):
            monkeypatch.setattr(WantedNames, "_write", lambda *_, **__: asyncio.sleep(0))
            await ask(town, "patient.treat", patient=patient.hex(), card=card)
            await prescribe(town, patient)
            await carry()
            assert await interactions(mu, patient) == "found"
            assert not (await mu.charts.show(patient)).awaited

    skipping_time.run(story, 1)


def test_a_place_that_only_prescribes_can_use_more_names_than_were_wanted():
    async def story(move_wall):
        async with county(has_line=False) as (town, mu, _, patient, _card, carry):
            await ask(mu, "patient.grant", patient=patient.hex(), reader="place:shan/town")
            assert await interactions(mu, patient) == "clear"
            await carry()
            assert await interactions(mu, patient) == "clear"
            for number in range(NAMES_AT_ONCE):
                await prescribe(town, patient, f"Herb{number} 5 mg")
            await prescribe(town, patient)
            await carry()
            chart = await mu.charts.show(patient)
            assert chart.awaited
            assert chart.as_of.time
            await carry()
            assert await interactions(mu, patient) == "found"
            assert not (await mu.charts.show(patient)).awaited

    skipping_time.run(story, 1)


def test_an_offline_village_is_not_cautioned_by_its_own_work():
    async def story(move_wall):
        async with county(has_line=False) as (town, mu, _, patient, _card, carry):
            assert await interactions(mu, patient) == "clear"
            send = {"reason": "A knee", "categories": SHARED}
            first = await mu.referrals.send(patient, "shan/town", **send)
            assert await interactions(mu, patient) == "clear"
            await carry()
            await ask(town, "refer.accept", referral=first.receipt.id.hex())
            await carry()
            await ask(mu, "refer.close", referral=first.receipt.id.hex())  # it makes new keys
            await mu.referrals.send(patient, "shan/town", **send)
            for _ in range(2):
                assert await interactions(mu, patient) == "clear"
                await carry()

    skipping_time.run(story, 1)


@pytest.mark.parametrize("medicine", ["", WARFARIN])
def test_a_referral_of_others_closes_the_list_whatever_was_prescribed(medicine):
    async def story(move_wall):
        async with county() as (town, mu, tam, patient, _, carry):
            await mu.consent.share(patient, tam.keys.box_public)
            await carry()
            assert await interactions(tam, patient) == "clear"
            await mu.referrals.send(patient, "shan/town", reason="A knee")
            await carry()
            if medicine:
                await prescribe(town, patient, medicine)
            await asyncio.sleep(70)
            assert await interactions(mu, patient) == ("found" if medicine else "clear")
            assert await interactions(tam, patient) == CLOSED_MEDICINES
            chart = await tam.charts.show(patient)
            assert (chart.medicines.state, chart.closed, chart.awaited) == ("closed", False, False)

    skipping_time.run(story, 1)


def test_a_reader_without_her_medicines_learns_nothing_of_a_restricted_one():
    async def story(move_wall):
        async with county() as (town, mu, _, patient, _card, carry):
            await mu.referrals.send(patient, "shan/town", reason="A knee")
            await carry()
            assert await interactions(town, patient) == CLOSED_MEDICINES
            await mu.visits.record(patient, diagnoses=["HIV infection"])
            await carry()
            before = await town.charts.show(patient), await interactions(town, patient)
            assert (await prescribe(mu, patient, "Dolutegravir 50 mg"))["closed"]
            await carry()
            chart = await town.charts.show(patient)
            assert (chart.medicines, chart.closed) == (before[0].medicines, before[0].closed)
            assert await interactions(town, patient) == before[1]

    skipping_time.run(story, 1)


def test_an_ended_grant_is_closed_and_no_damage():
    async def story(move_wall):
        async with county() as (_, mu, tam, patient, card, carry):
            grant = await mu.consent.grant(patient, tam.keys.box_public)
            await carry()
            await mu.consent.revoke(patient, grant.id)
            await carry()
            await mu.visits.record(patient, diagnoses=["Gout"])
            late = await mu.patients.add(result(patient, "Urea"), patient=patient)
            await ask(
                mu,
                "erase.records",
                records=[late.id.hex()],
                reason="patient-wish",
                for_good=True,
                card=card,
            )
            await carry()
            assert tam.desk.left_out(patient)
            assert tam.timelines.missing(patient) == 0
            assert await interactions(tam, patient) != "clear"

    skipping_time.run(story, 1)


async def medicines_of(node, patient):
    return [each.text.split()[0] for each in (await node.charts.show(patient)).medicines.lines]


@pytest.mark.parametrize(("prescriber", "has_line"), [("tam", True), ("town", False)])
def test_a_prescription_by_card_alone_reaches_her_clinic_and_so_does_its_end(prescriber, has_line):
    async def story(move_wall):
        async with county(has_line=has_line) as (town, mu, tam, patient, card, carry):
            there, third = (tam, town) if prescriber == "tam" else (town, tam)
            issued = await prescribe(there, patient, card=card)
            await carry()
            assert await interactions(mu, patient) == "found"
            assert third is town or not third.find(bytes.fromhex(issued["id"]))
            assert not (await mu.charts.show(patient)).awaited
            await ask(there, "prescription.cancel", prescription=issued["code"], reason="error")
            await carry()
            assert await medicines_of(mu, patient) == []

    skipping_time.run(story, 1)


def test_a_pack_by_card_alone_reaches_her_clinic():
    async def story(move_wall):
        async with county() as (town, mu, _, patient, card, carry):
            pack = {"gtin": GTIN, "lot": "L1"}
            await ask(town, "drugs.commission", expiry="2090-03", serials=["A1"], **pack)
            hers = {"patient": patient.hex(), "card": card, "drug": WARFARIN}
            await ask(town, "drugs.dispense", gtin=GTIN, serial="A1", **hers)
            await carry()
            assert await interactions(mu, patient) == "found"

    skipping_time.run(story, 1)


def test_her_card_finds_her_medicines_where_a_grant_has_ended():
    async def story(move_wall):
        async with county() as (_, mu, tam, patient, card, carry):
            grant = await mu.consent.grant(patient, tam.keys.box_public)
            await carry()
            await mu.consent.revoke(patient, grant.id)
            await carry()
            await prescribe(mu, patient)
            await carry()
            order = {"medicine": IBUPROFEN, "dose": "1", "times": 1, "days": 5}
            with pytest.raises(Against, match="with warfarin"):
                await ask(tam, "prescription.issue", patient=patient.hex(), card=card, **order)

    skipping_time.run(story, 1)


def test_a_check_has_the_date_of_a_silent_place_that_may_treat_her():
    async def story(move_wall):
        async with county() as (_, mu, tam, patient, _card, carry):
            only_ours = await register(mu, "Own")
            await mu.consent.share(patient, tam.keys.box_public)
            await carry()
            asked = {"medicine": IBUPROFEN, "patient": patient.hex()}
            assert (await ask(mu, "medicines.check", **asked))["as_of"]["time"] is None
            tam.inner.shell.set_online(False)
            await prescribe(tam, patient)
            written = tam.desk.now_ms()
            await asyncio.sleep(90)
            as_of = (await ask(mu, "medicines.check", **asked))["as_of"]
            assert ([each["place"] for each in as_of["news"]], as_of["old"]) == (
                ["shan/tam"],
                False,
            )
            chart = await mu.charts.show(patient)
            assert chart.as_of.time <= written
            assert not chart.awaited
            assert (await mu.charts.show(only_ours)).as_of.time is None
            tam.inner.shell.set_online(True)
            await asyncio.sleep(90)
            assert (await mu.charts.show(patient)).as_of.time is None
            assert await interactions(mu, patient) == "found"

    skipping_time.run(story, 1)


@pytest.mark.lengthy
def test_many_prescriptions_take_one_further_round_of_a_drive():
    async def story(move_wall):
        async with county(has_line=False) as (town, mu, _, patient, card, carry):
            await ask(town, "patient.treat", patient=patient.hex(), card=card)
            await carry()
            for number in range(51):
                await prescribe(town, patient, f"Herb{number} 5 mg")
            for is_awaited in (True, False):
                await carry()
                assert (await mu.charts.show(patient)).awaited is is_awaited
            listed = await ask(mu, "prescription.list", patient=patient.hex())
            assert len(listed["prescriptions"]) == 51

    skipping_time.run(story, 1)


def test_an_end_that_is_listed_before_the_citation_goes_home_too(monkeypatch):
    async def story(move_wall):
        async with county() as (_, mu, tam, patient, card, carry):
            cited = []
            with monkeypatch.context() as late:
                late.setattr(NodeDesk, "cite", lambda _, *e: asyncio.sleep(0, cited.append(e)))
                issued = await prescribe(tam, patient, card=card)
            await ask(tam, "prescription.cancel", prescription=issued["code"], reason="error")
            await carry()
            for each in cited:
                await tam.desk.cite(*each)
            await carry()
            assert mu.find(bytes.fromhex(issued["id"]))
            assert await medicines_of(mu, patient) == []

    skipping_time.run(story, 1)


@pytest.mark.parametrize("has_line", [True, False])
def test_a_visited_village_lists_what_a_referral_prescribed_or_says_that_it_cannot(has_line):
    async def story(move_wall):
        async with county() as (town, mu, tam, patient, card, carry):
            await mu.referrals.send(patient, "shan/town", reason="A knee")
            await carry()
            await prescribe(town, patient)
            await carry()
            await ask(tam, "patient.treat", patient=patient.hex(), card=card)
            without = await ask(tam, "prescription.list", patient=patient.hex())
            assert without["prescriptions"] == []
            assert CLOSED_MEDICINES in formatters.listed(without)
            await asyncio.sleep(1)
            hand = await tam.cards.open(card)
            tam.inner.shell.set_online(has_line)
            for node, shown in ((tam, hand), (mu, None)):
                found = await node.prescriptions.listed(patient=patient, card=shown)
                is_known = has_line or node is mu
                assert [each.medicine for each in found.prescriptions] == [WARFARIN] * is_known
                assert (found.record_incomplete, found.has_closed_medicines) == (
                    not is_known,
                    False,
                )

    skipping_time.run(story, 1)


@pytest.mark.parametrize(("shared", "outcome"), [([], "unknown"), (SHARED, "found")])
def test_no_check_is_clear_beside_a_medicine_that_a_letter_only_quotes(
    shared, outcome, monkeypatch
):
    """A letter of 0.9.0 has no copies of its entries for the receiver's chart."""
    monkeypatch.setattr("p2pmed.medical.care.referrals.service.copy_drafts", lambda *_: [])

    async def story(move_wall):
        async with county() as (town, mu, _, patient, _, carry):
            await prescribe(mu, patient)
            await mu.referrals.send(patient, "shan/town", reason="A knee", categories=shared)
            await carry()
            for medicine, name in (
                (IBUPROFEN, "interactions"),
                (WARFARIN, "the same medicine twice"),
            ):
                answer = await ask(
                    town, "medicines.check", patient=patient.hex(), medicine=medicine
                )
                assert [e["outcome"] for e in answer["checks"] if e["name"] == name] == [outcome]

    skipping_time.run(story, 1)


def test_a_link_by_her_card_that_is_undone_leaves_no_caution_at_home():
    async def story(move_wall):
        async with county() as (_, mu, tam, patient, card, carry):
            other, hand = await register(tam, "Sai"), await tam.cards.open(card)
            link = await tam.linking.link(other, patient, reason="same-card", card=hand)
            await carry()
            await tam.linking.undo(other, link.id.hex(), reason="mistake")
            await carry()
            assert await interactions(mu, patient) == "clear"
            assert not (await mu.charts.show(patient)).has_closed_medicines
            assert (await tam.charts.show(patient)).has_closed_medicines

    skipping_time.run(story, 1)


def test_a_visit_by_an_unchecked_card_cautions_her_own_clinic_for_one_round(tmp_path):
    """Neither village has a line. The round that brings the visit shows which names to want."""

    async def story(move_wall):
        async with county(has_line=False) as (town, mu, tam, patient, card, carry):
            tam.inner.shell.set_online(False)
            await ask(tam, "patient.treat", patient=patient.hex(), card=card)
            await prescribe(tam, patient)
            for node in (tam, town, tam, town):
                await exchange(node, tmp_path)
                await rest()
            for is_awaited in (True, False):
                await carry()
                await asyncio.sleep(2 * SHOWING_MS / 1000)  # a real drive's answer is never recent
                chart = await mu.charts.show(patient)
                assert (chart.awaited, chart.as_of.old) == (is_awaited, False)
            assert [each.text[:8] for each in chart.medicines.lines] == ["Warfarin"]
            move_wall(2 * DAY_MS)
            mu.dial(f"127.0.0.1:{town.port}")
            await rest()
            dated = (await mu.charts.show(patient)).as_of
            assert dated.old
            assert [each.place for each in dated.news] == ["shan/tam"]

    skipping_time.run(story, 1)
