"""A county ends in the same state, whichever village's bundle reaches it first."""

from __future__ import annotations

import asyncio
from itertools import permutations

import pytest

from p2pmed.app.drives.bundle_export import export_bundle
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.app.drives.contents import Known
from p2pmed.app.drives.early_entries import WAITING
from p2pmed.ledger import deferrals
from p2pmed.medical import Demographics, PatientName, Recall
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.supply.drugs.alerts import CALLS, CallOutcome
from p2pmed.medical.supply.drugs.custody import Receive
from p2pmed.medical.supply.drugs.queries import holders_of_lot
from p2pmed.medical.supply.drugs.rows import OPENED_PACK_TABLE, PACK_TABLE
from p2pmed.mesh.county import anchored_height
from p2pmed.mesh.discrepancies import open_discrepancies
from p2pmed.mesh.postponed_steps import all_postponed, is_step_due
from p2pmed.replica.transfer.bundle import AuthorLogFrame, BlockFrame
from p2pmed.testing.homes import local_network, until
from tests.medical.patient.erasure.test_erasure import answered, condition, two
from tests.node.test_province import patient_at

GTIN = "09506000134352"


@pytest.fixture(autouse=True)
def _anchors_come_soon(monkeypatch):
    monkeypatch.setattr("p2pmed.replica.county_sync.anchors.rounds.ANCHOR_MS", 50)


async def _village(network, name):
    village = await network.open(network.home("pharmacy", place=f"shan/{name}"), connect=False)
    await village.found_mesh()
    return village


async def _carry(source, target, folder):
    await export_bundle(source, stick := folder / f"{len(list(folder.iterdir()))}")
    await import_bundle(target, stick)


async def _pass_a_pack_along(villages, folder):
    """Each gives ten of its tablets and ships the rest on. The last calls its patient."""
    steps = []
    await villages[0].drugs.commission(GTIN, "L", "2040-03-31", ["A"])
    for here, onward in zip(villages, [*villages[1:], None], strict=True):
        who = Demographics(patient=here.patients.new_pseudonym(), names=(PatientName(text="W"),))
        patient = (await here.patients.register(who))[0]
        given = await here.drugs.dispense(GTIN, "A", patient, quantity=10, full=50, because="asked")
        steps.append(given.receipt)
        if onward is not None:
            await _carry(onward, here, folder)
            steps.append((await here.drugs.ship(onward.key, GTIN, ["A"])).receipt)
            await steps[-1].final()
            await _carry(here, onward, folder)
            await onward.receipt(steps[-1].id).final()
            steps.append(await onward.submit(Receive(shipment=steps[-1].id)))
    steps.append((await villages[-1].drugs.called(GTIN, "L", "A", CallOutcome.STOPPED)).receipt)
    await steps[-1].final()
    return steps


def _is_settled(county):
    state = county.final_state()
    return not any(is_step_due(state, name) for name, _ in all_postponed(state))


async def _bundles(villages, folder, forge, *, own_logs_only=False):
    """By village: its bundle without the other villages' blocks, and perhaps without their logs."""
    bundles = {}
    for number, village in enumerate(villages):

        def is_kept(frame, village=village):
            if isinstance(frame, AuthorLogFrame):
                return not own_logs_only or frame.log_key.author == village.key
            return not isinstance(frame, BlockFrame) or frame.ledger == village.ledger

        await export_bundle(village, whole := folder / f"whole {number}")
        own = folder / f"own {number}"
        bundles[village] = forge(whole, own, lambda all_, keep=is_kept: list(filter(keep, all_)))
    return bundles


async def _county_after(network, bundles, order, *, is_in):
    county = await network.open(network.home("county", place="shan"), connect=False)
    await county.found_mesh()
    for village in order:
        await import_bundle(county, bundles[village])
        await until(lambda v=village: is_in(county, v) and _is_settled(county), "the bundle")
    await until(lambda: all(_is_anchored(county, each) for each in order), "the anchors")
    await until(lambda: not any(all_postponed(county.final_state())), "the steps that waited")
    return county


def _is_anchored(county, village):
    return anchored_height(county.final_state(), village.ledger) >= village.status()["height"]


def _is_ordered(county, village):
    log = village.desk.own_log
    return county.inner.replica.home.chain.ordered_next(log) == village.desk.logs.next_seq(log)


def _assert_alike(counties, steps):
    """A spend keeps the verdict ``carried`` when its anchor executes it."""
    first = counties[0].final_state()
    assert len(list(CALLS.scan(first))) == 1
    for county in counties:
        assert {county.receipt(each.id).verdict.code for each in steps} <= {"applied", "carried"}
        assert {county.receipt(each.id).level for each in steps} == {"anchored"}
        assert not open_discrepancies(county.final_state())
        for table in (PACK_TABLE, OPENED_PACK_TABLE, CALLS):
            assert dict(table.scan(county.final_state())) == dict(table.scan(first))


async def test_an_opened_pack_passes_through_three_villages(tmp_path, forge):
    """In all six orders. A bundle has the logs of earlier villages, and not their blocks."""
    async with local_network() as network:
        villages = [await _village(network, name) for name in ("mu", "tam", "li")]
        steps = await _pass_a_pack_along(villages, tmp_path)
        bundles = await _bundles(villages, tmp_path, forge)
        counties = await asyncio.gather(
            *(
                _county_after(network, bundles, e, is_in=_is_anchored)
                for e in permutations(villages)
            )
        )
        units, opened = (
            dict(each.scan(counties[0].final_state())) for each in (PACK_TABLE, OPENED_PACK_TABLE)
        )
        assert [row.holder for row in units.values()] == [villages[2].key]
        assert [row.left for row in opened.values()] == [20]
        _assert_alike(counties, steps)


async def test_a_predecessor_comes_after_the_county_has_stopped_waiting(
    tmp_path, forge, monkeypatch
):
    """The receipt is ordered without its shipment, and counts when that comes."""
    for limit in ("LOOK_MS", "WAIT_MS", "AWAY_MS"):
        monkeypatch.setattr(deferrals, limit, 50)
    async with local_network() as network:
        villages = [await _village(network, name) for name in ("mu", "tam")]
        steps = await _pass_a_pack_along(villages, tmp_path)
        bundles = await _bundles(villages, tmp_path, forge, own_logs_only=True)
        counties = await asyncio.gather(
            *(_county_after(network, bundles, e, is_in=_is_ordered) for e in permutations(villages))
        )
        assert [row.left for _, row in OPENED_PACK_TABLE.scan(counties[1].final_state())] == [30]
        _assert_alike(counties, steps)


async def _give(village, serial, **how):
    patient = await patient_at(village)
    given = await village.drugs.dispense(GTIN, serial, patient, because="asked", **how)
    await given.receipt.decided()


async def _seen_in_any_order(network, villages, folder, forge):
    """Stock by village, the lot's recall list, and the reasons of the discrepancies."""
    bundles, seen = await _bundles(villages, folder, forge), []
    runs = (_county_after(network, bundles, e, is_in=_is_anchored) for e in permutations(villages))
    for county in await asyncio.gather(*runs):
        stock = [county.drugs.stock(holder=each.key).lots for each in villages]
        found = {each.id: each.reason for each in county.contradictions.unresolved().discrepancies}
        seen.append((stock, holders_of_lot(county.state(), GTIN, "L"), found))
    stock, reach, found = seen[0]
    assert seen == [seen[0]] * len(seen)
    given = sorted(serial for each in reach for serial, _ in each.dispensed)
    return [lot.serials for lots in stock for lot in lots], given, sorted(found.values())


@pytest.mark.promise("threats.md", "a pack handed out twice")
async def test_three_villages_take_in_and_give_the_same_pack(tmp_path, forge):
    """Each also has a pack of its own from that lot. Two give the shared one whole."""
    async with local_network() as network:
        villages = [await _village(network, name) for name in ("mu", "tam", "li")]
        for each, own in zip(villages, "BCD", strict=True):
            await each.drugs.commission(GTIN, "L", "2040-03-31", ["A", own])
            await _give(each, "A", **({"quantity": 10, "full": 50} if own == "D" else {}))
        assert await _seen_in_any_order(network, villages, tmp_path, forge) == (
            [("B",), ("C",), ("A", "D")],
            ["A"] * 3,
            ["unit_dispensed", *["unit_exists"] * 3],
        )


@pytest.mark.parametrize(
    ("place", "given", "reason"), [("mu", 2, "unit_dispensed"), ("tam", 1, "unit_not_held")]
)
@pytest.mark.promise("threats.md", "a pack handed out twice")
async def test_two_ledgers_give_one_pack(tmp_path, forge, place, given, reason):
    """The second shares the first one's shelf, or has scanned a pack that it never received."""
    async with local_network() as network:
        villages = [await _village(network, name) for name in ("mu", place)]
        await villages[0].drugs.commission(GTIN, "L", "2040-03-31", ["A"])
        await _carry(*villages, tmp_path)
        for each in villages:
            await _give(each, "A")
        seen = await _seen_in_any_order(network, villages, tmp_path, forge)
        assert seen == ([], ["A"] * given, [reason])


async def test_only_what_was_given_after_a_recall_contradicts_it(tmp_path, forge):
    async with local_network("regulator") as network:
        regulator, village = network.nodes[0], await _village(network, "mu")
        await regulator.found_mesh()
        await village.drugs.commission(GTIN, "L", "2040-03-31", ["A", "B", "C"])
        await _give(village, "A")
        await (await regulator.submit(Recall(gtin=GTIN, lot="L", reason="mould"))).final()
        await _give(village, "B")
        seen = await _seen_in_any_order(network, [regulator, village], tmp_path, forge)
        assert seen == ([("C",)], ["A", "B"], ["lot_recalled"])


async def _three_parts(village, folder):
    """A patient, and bundles that each hold what came since the one before."""
    patient, known, files = await patient_at(village), Known({}, {}), []
    for serial in "ABC":
        await village.drugs.commission(GTIN, "L", "2040-03-31", [serial])
        await village.drugs.dispense(GTIN, serial, patient, because="asked")
        await (await village.patients.add(condition("I10"), patient=patient)).final()
        held = Known(dict(village.desk.logs.frontier()), dict(village.desk.chains.heads()))
        await export_bundle(village, file := folder / serial, known=known)
        known, files = held, [*files, file]
    return patient, files


async def test_later_bundles_wait_for_the_first(tmp_path):
    async with local_network("county", place="shan") as network:
        county, village = network.nodes[0], await _village(network, "mu")
        await county.found_mesh()
        _, files = await _three_parts(village, tmp_path)
        for file in reversed(files):
            await import_bundle(county, file)
            waits = "bundle_waits" in [each.code for each in county.findings.now()]
            assert waits == (file != files[0])
        await until(
            lambda: all(county.drugs.verify(GTIN, e).status == "dispensed" for e in "ABC"), "all"
        )


async def test_an_erasure_reaches_entries_that_wait(tmp_path):
    async with local_network("clinic", place="shan/mu") as network:
        clinic, village = network.nodes[0], await _village(network, "mu")
        patient = await patient_at(clinic)
        await clinic.consent.grant(patient, village.keys.box_public)
        await _carry(clinic, village, tmp_path)
        known = Known(dict(village.desk.logs.frontier()), {})
        await village.patients.add(condition("I10"), patient=patient)
        await export_bundle(village, file := tmp_path / "later", known=known)
        await import_bundle(clinic, file)
        assert list(WAITING.rows(clinic.desk.disk, patient))
        await clinic.erasure.shred(patient, reason=ShredReason.UNLAWFUL, staff=two(clinic))
        await answered(clinic, patient)
        assert not list(WAITING.rows(clinic.desk.disk, patient))


async def test_a_pack_that_is_shipped_just_after_a_restart_is_still_open(tmp_path, monkeypatch):
    """The part was given for the old ledger, and counts in the new one only once reclaimed."""
    monkeypatch.setattr("p2pmed.replica.membership.restart.LISTEN_MS", 600_000)
    async with local_network() as network:
        tam, home = await _village(network, "tam"), network.home("pharmacy", place="shan/mu")
        async with local_network() as before:
            await (mu := await before.open(home)).found_mesh()
        (home / "boot").unlink()  # as after a restore
        mu = await network.open(home, connect=False)
        await _carry(tam, mu, tmp_path)
        await mu.drugs.commission(GTIN, "L", "2040-03-31", ["A"])
        who = Demographics(patient=mu.patients.new_pseudonym(), names=(PatientName(text="W"),))
        patient = (await mu.patients.register(who))[0]
        await mu.drugs.dispense(GTIN, "A", patient, quantity=10, full=50, because="asked")
        await mu.resume_voting()
        await (await mu.drugs.ship(tam.key, GTIN, ["A"])).receipt.final()
        assert [row.left for _, row in OPENED_PACK_TABLE.scan(mu.final_state())] == [40]


@pytest.mark.promise("threats.md", "a pack handed out twice")
async def test_serials_copied_from_two_deliveries_contradict_both(tmp_path, forge):
    """A refusal names only one of them."""
    async with local_network() as network:
        mu, tam = villages = [await _village(network, name) for name in ("mu", "tam")]
        for node, serials in ((mu, "A"), (mu, "B"), (tam, "AB")):
            await node.drugs.commission(GTIN, "L", "2040-03-31", list(serials))
        *_, reasons = await _seen_in_any_order(network, villages, tmp_path, forge)
        assert reasons == ["unit_exists"] * 2
