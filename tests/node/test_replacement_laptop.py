"""A village's only laptop is stolen, and replaced by the steps of ``operate/lost-devices.md``."""

from __future__ import annotations

import asyncio

import pytest

from p2pmed import open_node
from p2pmed.errors import Invalid
from p2pmed.gossip.wants import Wants
from p2pmed.mesh.membership import is_distrusted
from p2pmed.node.admin import own_ledger
from p2pmed.node.home.config import Config
from p2pmed.node.home.recovery_words import show_recovery_words, take_over
from p2pmed.replica.county_sync.copies import copy_client
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing import until
from p2pmed.testing.homes import PASSPHRASE
from tests.node import test_own_part
from tests.node.test_county_model import ask
from tests.node.test_nothing_but_the_answer import findings
from tests.node.test_own_part import GTIN, enrolled
from tests.node.test_shown_things import prescribed

county = test_own_part.county


async def new_laptop(county, place, words=""):
    """A new home with the settings that ``init`` gives it; nobody founds or follows anything."""
    home = county.network.home("clinic", name="new", place=place)
    if words:
        await asyncio.to_thread(take_over, home, words, PASSPHRASE)
    peers = (f"127.0.0.1:{county.office.port}",) if county.by == "line" else ()
    mesh = MeshPolicy(own_part=True)
    config = Config(host="127.0.0.1", port=0, discovery=False, mesh=mesh, peers=peers)
    return await county.stack.enter_async_context(
        open_node(home, passphrase=PASSPHRASE, config=config)
    )


async def give(node, serial, patient):
    pack = {"gtin": GTIN, "serial": serial, "drug": "Zinc 20 mg", "because": "more"}
    return await ask(node, "drugs.dispense", patient=patient.hex(), **pack)


async def test_the_new_laptop_continues_the_places_ledger_and_stock(county, monkeypatch):
    """It gives no pack a second time. A new device of another place follows nothing."""
    monkeypatch.setattr(own_ledger, "LOOK_S", 0.05)
    monkeypatch.setattr(own_ledger, "CATCH_UP_S", 1)
    [mu], office = await county.villages("mu"), county.office
    words = await asyncio.to_thread(show_recovery_words, mu.sessions.folder, PASSPHRASE)
    who = {"family": "Aung", "given": ["Hla"]}
    patient, stolen = (
        bytes.fromhex((await ask(mu, "patient.register", **who))["patient"]),
        mu.ledger,
    )
    await mu.drugs.commission(GTIN, "L1", "2090-03", ("A", "B", "C"))
    last = mu.find(bytes.fromhex((await give(mu, "A", patient))["id"]))
    await mu.receipt(last.id).final(timeout=30)
    await county.comes([mu], [], lambda: office.is_anchored(last))
    await county.stacks["shan/mu"].aclose()

    await ask(office, "general.revoke", device="mu", reason="key_compromised", wait_s=30)
    new, stranger = await new_laptop(county, "shan/mu", words), await new_laptop(county, "shan/loi")
    await county.comes([new, stranger], [new, stranger], lambda: new.ledger not in (None, stolen))
    assert new.desk.chains.founding(new.ledger).genesis.predecessor == stolen
    assert [new.drugs.verify(GTIN, e).status for e in "ABC"] == ["dispensed", "held", "held"]
    assert [each["packs"] for each in (await ask(new, "drugs.stock"))["lots"]] == [2]
    assert "Aung" in (await ask(new, "patient.list"))["patients"][0]["name"]
    assert not (await ask(new, "drugs.stock"))["judged_elsewhere"]
    again = new.receipt(bytes.fromhex((await give(new, "A", patient))["id"]))
    assert again.verdict.code == "unit_dispensed"
    await until(lambda: new.inner.core.home.chain.height_of(again.entry), "its block")
    assert again.verdict.code == "unit_dispensed"  # by drive it is not final yet
    given = new.receipt(bytes.fromhex((await give(new, "B", patient))["id"]))
    assert given.verdict.applied
    assert county.by == "line" or ("successor_unseen" in findings(new) and not given.final_place)
    await until(lambda: new.inner.core.home.chain.height_of(given.entry), "the block")
    await county.comes([new], [], lambda: office.is_anchored(given.entry))
    await county.comes([], [new], lambda: given.final_place)
    assert "successor_unseen" not in findings(new)
    assert office.drugs.verify(GTIN, "B").status == "dispensed"
    assert office.inner.core.ledgers.succession.present_ledgers()["shan/mu"] == new.ledger
    assert stranger.ledger is None


@pytest.mark.parametrize("county", ["line"], indirect=True)
async def test_a_pack_stays_given_whose_block_was_stolen_with_the_laptop(county, monkeypatch):
    """The county has the dispensing, and not the block that ordered it."""
    monkeypatch.setattr(own_ledger, "LOOK_S", 0.05)
    monkeypatch.setattr(own_ledger, "CATCH_UP_S", 1)
    [mu], office = await county.villages("mu"), county.office
    patient, stolen = (await enrolled(mu)).patient, mu.ledger
    await (await mu.drugs.commission(GTIN, "L1", "2090-03", ("A", "B"))).receipt.anchored(
        timeout=30
    )
    with monkeypatch.context() as cut:
        cut.setattr(office.inner.core.ledgers, "hear", lambda turn, news: None)
        given = bytes.fromhex((await give(mu, "A", patient))["id"])
        await until(lambda: office.find(given), "the dispensing")
        await county.stacks["shan/mu"].aclose()
        await ask(office, "general.revoke", device="mu", reason="key_compromised", wait_s=30)
    assert office.drugs.verify(GTIN, "A").status == "held"

    new = await new_laptop(county, "shan/mu")
    await until(lambda: new.ledger not in (None, stolen), "the successor", seconds=30)
    for node in (new, office):
        await until(lambda n=node: n.drugs.verify(GTIN, "A").status == "dispensed", "the pack")
    assert [each["packs"] for each in (await ask(new, "drugs.stock"))["lots"]] == [1]


@pytest.mark.parametrize("county", ["drive"], indirect=True)
async def test_a_colleague_with_later_blocks_follows_and_brings_a_hand_over(county, monkeypatch):
    """It was off while the replacement continued the ledger from the county's last block."""
    monkeypatch.setattr(own_ledger, "LOOK_S", 0.05)
    monkeypatch.setattr(own_ledger, "CATCH_UP_S", 1)
    [mu], office = await county.villages("mu"), county.office
    words = await asyncio.to_thread(show_recovery_words, mu.sessions.folder, PASSPHRASE)
    patient, stolen = (await enrolled(mu)).patient, mu.ledger
    made = (await mu.drugs.commission(GTIN, "L1", "2090-03", ("A", "B"))).receipt
    await made.final(timeout=30)
    await county.comes([mu], [], lambda: office.is_anchored(made.entry))
    home = county.network.home("clinic", name="back room", place="shan/mu")

    def back_room(peer):
        config = Config(
            host="127.0.0.1", port=0, discovery=False, peers=(f"127.0.0.1:{peer.port}",)
        )
        return open_node(home, passphrase=PASSPHRASE, config=config)

    async with back_room(mu) as colleague:
        given = mu.find(bytes.fromhex((await give(mu, "A", patient))["id"]))
        await until(lambda: colleague.ledger and colleague.final_place(given), "its block")
    await county.stacks["shan/mu"].aclose()
    await ask(office, "general.revoke", device="mu", reason="key_compromised", wait_s=30)
    new = await new_laptop(county, "shan/mu", words)
    await county.comes([new], [new], lambda: new.ledger not in (None, stolen))

    async with back_room(new) as colleague:
        await until(lambda: colleague.ledger == new.ledger, "the successor", seconds=60)
        await until(lambda: new.inner.core.home.chain.height_of(given), "the hand-over")
    assert [new.drugs.verify(GTIN, e, "L1", "2090-03").verified for e in "AB"] == [False, True]
    assert new.drugs.stock().perhaps_given == ("A",)
    assert [each.patient for each in (await new.drugs.patients(GTIN, "L1")).patients] == [patient]
    assert "may have been handed out" in str((await give(new, "A", patient))["unchecked"])
    assert new.drugs.stock().perhaps_given == ()


async def test_the_stolen_laptops_prescription_is_filled_with_a_warning(county, monkeypatch):
    """At its place and at another one."""
    monkeypatch.setattr(own_ledger, "LOOK_S", 0.05)
    monkeypatch.setattr(own_ledger, "CATCH_UP_S", 1)
    (mu, loi), office = await county.villages("mu", "loi"), county.office
    words = await asyncio.to_thread(show_recovery_words, mu.sessions.folder, PASSPHRASE)
    sheet, stolen = await prescribed(mu, (await enrolled(mu)).patient), mu.ledger
    first = await mu.prescriptions.give(sheet.code, 9, because="x")
    await first.receipt.final(timeout=30)
    await county.comes([mu], [], lambda: office.is_anchored(first.receipt.entry))
    await county.stacks["shan/mu"].aclose()
    revoked = await ask(office, "general.revoke", device="mu", reason="key_compromised", wait_s=30)
    new = await new_laptop(county, "shan/mu", words)
    await county.comes([new], [new, loi], lambda: new.ledger not in (None, stolen))
    await until(lambda: loi.find(bytes.fromhex(revoked["id"])), "the revocation")
    if county.by == "drive":
        with pytest.raises(Invalid) as unanswered:
            await ask(loi, "prescription.show", prescription=sheet.code)
        assert unanswered.value.code == "not-checked"
        await county.comes([loi], [loi], lambda: True)
    for node in (loi, new):
        shown = await ask(node, "prescription.show", prescription=sheet.code)
        assert (shown["left"], shown["offered"], shown["why_not"]) == (6, 6, "")
        assert "revoked" in shown["caution"]
    rest = await ask(new, "prescription.give", prescription=sheet.code, box_empty=True, because="x")
    assert rest["verdict"] == "applied"
    assert (await ask(new, "prescription.show", prescription=sheet.code))["state"] == "filled"


@pytest.mark.parametrize("county", ["line"], indirect=True)
async def test_a_revocation_that_comes_before_the_lost_log_does_not_end_it(county, monkeypatch):
    """A new laptop that founds its ledger at once takes the county's list ahead of any log."""
    monkeypatch.setattr(copy_client, "AGAIN_MS", 100)
    [mu], office = await county.villages("mu"), county.office
    registration = [await enrolled(mu) for _ in range(4)][-1].receipt
    await until(lambda: office.is_anchored(registration.entry), "her anchor", seconds=30)
    await county.stacks["shan/mu"].aclose()
    await office.service("itself").revoke(mu.key)

    def ask_slowly(wants, peer, ranges, now):
        wants._sources[peer].rest_until = now + 200
        return send(wants, peer, ranges, now)

    send = Wants._send
    monkeypatch.setattr(Wants, "_send", ask_slowly)
    monkeypatch.setattr("p2pmed.gossip.wants.WANT_ENTRIES_MAX", 1)
    new = await county.open("clinic", "shan/mu", name="new")
    chain = new.inner.core.home.chain

    def has_all():
        return chain.height_of(registration.entry) and is_distrusted(chain.state, mu.key)

    await until(has_all, "her registration and the revocation", seconds=60)
    assert chain.verdict_of(registration.entry).applied
