"""A village with ``mesh.own_part`` hears nothing of the others, and misses nothing of its own."""

from __future__ import annotations

from itertools import product
from random import Random

import pytest
from msgspec.structs import replace as changed
from test_attachments import attach
from test_scope import NOTE, SEALED, WILLING, held, leave, patient_drafts, write, written

from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.drafts import Draft
from p2pmed.medical import kinds
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.referrals import ReferralSend, Urgency
from p2pmed.medical.supply.drugs.packs import Recall
from p2pmed.mesh.copies import copy_verdict
from p2pmed.mesh.county import Anchor
from p2pmed.mesh.ledger_merge import MeshClose
from p2pmed.mesh.membership import member
from p2pmed.mesh.seat_changes import MeshLeave
from p2pmed.node.admin.merges import admission
from p2pmed.replica import events
from p2pmed.replica.attachments.placement import AttachmentPolicy
from p2pmed.replica.county_sync.anchors.proofs import AnchorProofs, kept_handovers
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.transfer.chains import ChainBlocks
from p2pmed.testing.own_part import Parts, play, replica_of, written_by
from p2pmed.testing.scenario import SeedOptions
from p2pmed.testing.simulation import Simulation
from p2pmed.testing.workload import GTIN
from p2pmed.values import replace
from p2pmed.wire import codec


class Parcel(codec.Wire):
    """Something that is sent to a place."""

    to: str


PARCEL = replace(NOTE, name="test.parcel", body=Parcel, concerns=Concerns(to=lambda body: body.to))


def formed(seats: int = 1, **options) -> Parts:
    """Two villages and a county, with their ledgers."""
    story = Parts(Simulation(1, extra_kinds=[NOTE], **options), seats=seats)
    assert story.form()
    story.simulation.run_for(5_000)
    return story


@pytest.mark.parametrize("twice", [False, True])
def test_anchors_recalls_revocations_and_decisions_come_and_nothing_else(twice: bool) -> None:
    """Also to the device without a road, and both villages get a pack that is dispensed twice."""
    story = formed()
    if twice:
        story.dispense_twice()
    story.recover()
    assert story.simulation.oracle.violations == []
    assert story.is_all_anchored()
    (county,), (near, _) = story.seats, story.villages[0]
    story.simulation.run_for(15_000)
    assert all(peer.in_step for peer in replica_of(near).gossip.peers())
    assert all(peer.in_step and not peer.lacks for peer in replica_of(county).gossip.peers())
    story.simulation.crash(near)
    story.simulation.separate([near])
    story.simulation.start(near)
    assert all(map(replica_of(near).is_anchored, written_by(near)))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_under_faults_what_a_village_calls_anchored_is_so(seed: int) -> None:
    """A county of three seats."""
    assert play(seed, SeedOptions()).violations == ()


@pytest.mark.usefixtures("whole_logs")
def test_a_referral_and_a_grant_bring_the_other_villages_logs() -> None:
    """Not one that is for a third place; a recall comes from anybody."""
    story = formed()
    simulation, (mine, mate), (sender, _) = story.simulation, *story.villages
    patient = b"p" * 16
    refs = (written(simulation, sender, patient_drafts(patient)),)

    def refer(to: str) -> bytes:
        wraps = (WrappedKeys(grantee=bytes(16), wrapped=bytes(256)),)
        body = ReferralSend(to=to, urgency=Urgency.ROUTINE, until=0, wraps=wraps, sealed=SEALED)
        return written(simulation, sender, Draft(body=body, subject=patient, refs=refs))

    elsewhere = refer("shan/c")
    recall = written(simulation, sender, Draft(body=Recall(gtin=GTIN, lot="L", reason="r")))
    simulation.run_for(10_000)
    assert [each.id for each in replica_of(mine).admission.urgent.entries()] == [recall]
    assert held(mine, sender) == 0
    for node in (mine, mate):
        assert member(replica_of(node).overlay.state(), replica_of(sender).me) is not None
    here = refer("shan/a")
    assert simulation.run_until(lambda: held(mate, sender) == held(sender, sender), 120_000)
    assert all(map(replica_of(mine).logs.find, (elsewhere, here)))
    assert not simulation.oracle.violations

    other = b"q" * 16
    refs = (written(simulation, mate, patient_drafts(other)),)
    assert held(sender, mate) == 0
    written(simulation, mate, Draft(body=leave(sender), subject=other, refs=refs))
    assert simulation.run_until(lambda: held(sender, mate) == held(mate, mate), 120_000)


@pytest.mark.usefixtures("whole_logs")
def test_an_entry_that_is_addressed_to_a_village_brings_both_the_others_logs() -> None:
    """It is not urgent and opens no record; the county restarts before it has told them."""
    story = Parts(Simulation(1, extra_kinds=[NOTE, PARCEL]), seats=1)
    assert story.form()
    simulation, (county,), (mine, mate), (sender, _) = (
        story.simulation,
        story.seats,
        *story.villages,
    )
    written(simulation, sender, Draft(body=Parcel("shan/c")))
    simulation.run_for(5_000)
    assert held(mine, sender) == 0
    sent = written(simulation, sender, Draft(body=Parcel("shan/a")))
    assert simulation.run_until(lambda: replica_of(county).logs.find(sent) is not None, 5_000)
    simulation.run_for(300)
    simulation.crash(county)
    simulation.start(county)
    assert simulation.run_until(lambda: replica_of(mate).logs.find(sent) is not None, 120_000)
    assert simulation.run_until(lambda: held(sender, mine) == held(mine, mine), 120_000)


def test_an_insurer_follows_only_a_village_that_it_meets() -> None:
    """Through the county it hears of all of them."""
    story = formed()
    simulation, village = story.simulation, story.villages[1]
    insurer = simulation.add_node(
        "insurer", roles=("insurer",), place="shan/town", policy=MeshPolicy(auto=False)
    )
    for device in story.devices:
        simulation.network.keep_apart(insurer.number, device.number, apart=True)
    assert simulation.run_until(
        lambda: bool(insurer.up and replica_of(insurer).chains.founding(village[0].home.ledger)),
        60_000,
    )
    assert insurer.home is None
    simulation.network.keep_apart(insurer.number, village[0].number, apart=False)
    assert simulation.run_until(lambda: insurer.home is not None, 120_000)
    assert insurer.home.ledger == village[0].home.ledger


@pytest.mark.promise("README.md", "anchored")
def test_a_type_that_the_county_lacks_is_not_called_anchored() -> None:
    """What stands behind it in the log is."""
    story = Parts(Simulation(1, extra_kinds=[NOTE]), seats=1)
    simulation, (county,), (mine, _) = story.simulation, story.seats, story.villages[0]
    simulation.run_for(1_000)
    simulation.crash(county)
    county.registry = Registry(kinds())
    simulation.start(county)
    assert story.form()
    write(simulation, mine, 1)
    written(simulation, mine, patient_drafts(b"p" * 16))
    simulation.run_for(10_000)
    assert [*map(replica_of(mine).is_anchored, written_by(mine)[-2:])] == [False, True]


def test_proofs_follow_the_county_into_its_next_epoch() -> None:
    """The handover comes with the first proof that needs it, also from a neighbour."""
    story = formed(seats=2)
    simulation, (county, leaving), (_, mate) = story.simulation, story.seats, story.villages[0]
    story.write(leaving, MeshLeave(epoch=0))
    assert simulation.run_until(lambda: county.home.epoch.number == 1, 30_000)
    written(simulation, mate, patient_drafts(b"p" * 16))
    assert simulation.run_until(lambda: replica_of(mate).is_anchored(written_by(mate)[-1]), 30_000)
    assert len(kept_handovers(mate.disk, county.home.ledger)) == 1
    assert not simulation.oracle.violations


def test_an_old_anchor_in_the_countys_log_holds_up_no_recall() -> None:
    """Version 0.2.0 wrote them there, and the blocks that they name never come."""
    story = formed()
    simulation, (county,), (mine, _), (other, _) = story.simulation, story.seats, *story.villages
    story.write(county, Anchor(other.home.ledger, 0, 1, bytes(32), ()))
    recall = written(simulation, county, Draft(body=Recall(gtin=GTIN, lot="L", reason="r")))
    simulation.run_for(5_000)
    assert copy_verdict(mine.home.chain.state, recall).verdict.applied


@pytest.mark.lengthy
def test_two_such_villages_merge_and_all_of_both_is_anchored() -> None:
    """They meet on one network; what the guest dispensed before counts by its old ledger."""
    story = formed()
    simulation, (host, guest) = story.simulation, story.villages
    source, target = guest[0].home.ledger, host[0].home.ledger
    story.dispense_twice()
    for one, other in product(host, guest):
        simulation.network.keep_apart(one.number, other.number, apart=False)
    simulation.run_for(15_000)
    for node in host:
        story.write(node, admission(replica_of(node), source, closes=True))
    simulation.run_for(15_000)
    simulation.oracle.admitted.add((source, target))
    for node in guest:
        story.write(node, MeshClose(into=target))
    assert simulation.run_until(lambda: all(n.home.ledger == target for n in guest), 60_000)
    written(simulation, guest[1], patient_drafts(b"p" * 16))
    simulation.run_for(20_000)
    assert all(replica_of(n).is_anchored(each) for n in story.devices for each in written_by(n))
    assert not simulation.oracle.violations


@pytest.mark.usefixtures("whole_logs")
def test_a_manufacturers_log_comes_to_every_village() -> None:
    """Its packs could not be received without it."""
    story = formed()
    simulation, (_, mate) = story.simulation, story.villages[0]
    maker = simulation.add_node("maker", roles=("manufacturer",), place="city", policy=WILLING)
    for node in story.devices:
        simulation.network.keep_apart(maker.number, node.number, apart=True)
    write(simulation, maker, 3)
    assert simulation.run_until(lambda: held(mate, maker) == 4, 60_000)


def test_a_village_is_not_told_of_the_others_attachments() -> None:
    """Its own have their copies, one of them at the county."""
    story = formed(attachments=AttachmentPolicy(store_mb=4))
    simulation, (county,), (mine, _), (other, _) = story.simulation, story.seats, *story.villages
    ours, theirs = (attach(simulation, node, Random(node.number)) for node in (mine, other))
    assert simulation.run_until(lambda: {ours, theirs} <= county.files.whole.keys(), 60_000)
    simulation.run_for(70_000)
    assert list(replica_of(mine).attachment_driver.engine.neighbours[county.key].files) == [ours]


def test_a_far_line_carries_no_encrypted_file_of_another_place() -> None:
    """The village's own go to the county, and a program's plain file is copied as it asks."""
    story = formed(attachments=AttachmentPolicy(store_mb=4))
    simulation, (county,), (mine, mate) = story.simulation, story.seats, story.villages[0]
    for village, _ in story.villages:
        replica_of(village).gossip.note_far(county.key)
        replica_of(county).gossip.note_far(village.key)
    scan, plain = (attach(simulation, county, Random(1), size) for size in (8_192, 8_000))
    own = attach(simulation, mate, Random(2), 8_192)
    simulation.run_for(20_000)
    assert county.files.whole.keys() == {scan, plain, own}
    assert mine.files.whole.keys() == {plain, own}


FORGERIES = {
    "anchor": lambda p: changed(p, entry=p.entry[:-70] + b"\x01" + p.entry[-69:]),
    "verdict": lambda p: changed(p, placed=changed(p.placed, code="anchor_stale")),
    "summary": lambda p: changed(
        p, block=changed(p.block, summary=changed(p.block.summary, entries=bytes(32)))
    ),
    "certificate": lambda p: changed(
        p, block=changed(p.block, certificate=changed(p.block.certificate, signatures=(bytes(64),)))
    ),
    "epoch": lambda p: changed(p, block=changed(p.block, header=changed(p.block.header, epoch=1))),
}


@pytest.fixture(scope="module")
def withheld() -> Parts:
    """Both villages have written, and the county has kept the proofs to itself."""
    story = formed()
    replica_of(story.seats[0]).anchor_proof_server._answer = lambda ask: None
    for village in story.villages:
        write(story.simulation, village[0], 1)
    story.simulation.run_for(5_000)
    return story


@pytest.mark.parametrize("what", [*FORGERIES, "another village's", "nothing"])
def test_a_proof_that_does_not_hold_drops_its_sender(withheld: Parts, what: str) -> None:
    """The genuine one counts, from whomever."""
    (county,), (mine, mate), (other, _) = withheld.seats, *withheld.villages
    of = other if what == "another village's" else mine
    *_, proof = replica_of(county).anchor_proof_server.proofs(county.home.ledger, of.home.ledger)
    proof = FORGERIES.get(what, lambda same: same)(proof)
    answer = AnchorProofs(county.home.ledger, mine.home.ledger, (), (proof,))
    frame = events.Frame(mate.key, codec.encode(answer))
    effects = replica_of(mine).step(frame, withheld.simulation.agenda.now)
    dropped = any(isinstance(each, events.DropLink) for each in effects)
    assert dropped == (what != "nothing")
    assert replica_of(mine).is_anchored(written_by(mine)[-1]) == (what == "nothing")


def test_a_proof_that_comes_before_its_block_is_announced_with_the_block(monkeypatch):
    """A receipt asks again only when it is told to, so ``anchored()`` waited for ever."""
    story = Parts(simulation := Simulation(1, extra_kinds=[NOTE]), seats=1)
    (near, mate), _ = story.villages
    simulation.run_for(5_000)
    simulation.found(story.seats[0], [])
    simulation.found(near, [])
    simulation.run_for(15_000)
    simulation.command(mate, lambda request: events.FollowLedger(request, near.home.ledger))
    simulation.run_for(1_000)
    first = written(simulation, mate, patient_drafts(b"p" * 16))
    assert simulation.run_until(lambda: mate.home.chain.height_of(written_by(mate)[-1]), 60_000)
    simulation.run_for(5_000)
    with monkeypatch.context() as patch:
        follower, hear = replica_of(mate), replica_of(mate).ledgers.hear

        def without_blocks(turn, event):
            if not isinstance(getattr(event, "message", None), ChainBlocks):
                hear(turn, event)

        patch.setattr(follower.ledgers, "hear", without_blocks)
        written(simulation, near, patient_drafts(b"q" * 16))
        simulation.run_for(5_000)
    assert replica_of(near).is_anchored(written_by(near)[-1])
    assert not follower.is_anchored(follower.logs.find(first))
    mate.notices.clear()
    assert simulation.run_until(lambda: follower.is_anchored(follower.logs.find(first)), 120_000)
    simulation.run_for(1_000)
    assert any(isinstance(each, events.AnchorsMoved) for each in mate.notices)


@pytest.mark.lengthy
def test_an_anchor_that_an_entry_overtook_is_soon_written_again():
    """In this seed a commissioning is ordered between planning and deciding, at all three seats."""
    assert not play(810010, SeedOptions()).violations
