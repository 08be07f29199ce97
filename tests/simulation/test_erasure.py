"""Erasing races with replication, cuts, crashes and newcomers: in the end nobody opens it."""

from __future__ import annotations

import base64
import json
from random import Random

import pytest
from repeats import first

from p2pmed.identity.persons import PersonKeys
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.record.drafts import record_drafts
from p2pmed.medical.record.erasure_rules import (
    SHRED_PURPOSE,
    RecordShred,
    ShredReason,
    receipts,
    shred_digest,
    shreds,
)
from p2pmed.medical.record.records import seal_record
from p2pmed.medical.runtime import erasure
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.key_backfill import LooseKeys
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.workload import Workload

SEEDS = 8


def shred(simulation: Simulation, node: SimNode, patient: bytes, records: list[bytes]) -> None:
    """Two people of ``node`` erase a patient, or some records."""
    people = [PersonKeys.generate(node.entropy) for _ in range(2)]
    named = tuple(sorted(records))
    told = shred_digest(patient, node.key, ShredReason.COURT_ORDER, named)
    words = tuple(who.countersign(simulation.network_id, SHRED_PURPOSE, told) for who in people)
    body = RecordShred(reason=ShredReason.COURT_ORDER, records=named, words=words, proof=b"")
    simulation.submit(node, Draft(body=body, subject=patient))


def written(node: SimNode, patient: bytes) -> list[bytes]:
    """Records of ``patient`` that ``node`` holds."""
    assert node.replica is not None
    found = node.replica.logs.about(patient)
    return [entry.id for entry in found if entry.kind == "record.add"]


@pytest.mark.timeout(120)
@pytest.mark.parametrize("seed", first(4, range(SEEDS)))
@pytest.mark.promise("threats.md", "keys that were kept, or left out")
def test_in_any_order_no_replica_opens_what_was_erased(seed: int) -> None:
    """Some patients are erased, of others one record, while links are cut and devices lose power;
    a newcomer joins. After all have met, no loose key of what was erased is anywhere, every device
    has signed for every erasure, and no other record has lost its key.
    """
    dice = Random(seed)
    simulation = Simulation(seed)
    policy = MeshPolicy(auto=bool(seed % 2), size=4)
    nodes = [simulation.add_node(f"clinic-{number}", policy=policy) for number in range(4)]
    workload = Workload(simulation, nodes, dice)
    if seed % 2:
        assert simulation.run_until(lambda: all(node.home for node in nodes), 30_000)
    for node in nodes:
        workload._register(node)
    erased: dict[bytes, list[bytes]] = {}
    for step in range(40):
        workload._record(dice.choice([node for node in nodes if node.up]))
        simulation.run_for(dice.randint(1, 400))
        if dice.random() < 0.2:
            simulation.cut(*([node] for node in dice.sample(nodes, 2)))
        if dice.random() < 0.2:
            simulation.mend()
        if dice.random() < 0.15 and all(node.up for node in nodes):
            simulation.crash(dice.choice(nodes))
        for node in nodes:
            if not node.up and dice.random() < 0.5:
                simulation.start(node)
        if step % 10 == 5:
            who = dice.choice([each for each in workload._patients if each.author.up])
            records = written(who.author, who.pseudonym)[:1] if dice.random() < 0.5 else []
            if who.pseudonym not in erased:
                erased[who.pseudonym] = records
                shred(simulation, who.author, who.pseudonym, records)
    simulation.mend()
    for node in nodes:
        if not node.up:
            simulation.start(node)
    simulation.run_for(5_000)
    nodes.append(simulation.add_node("newcomer"))
    simulation.run_for(20_000)

    assert simulation.oracle.violations == []
    assert erased
    everybody = {node.key for node in nodes}
    for node in nodes:
        assert node.replica is not None
        state = node.replica.overlay.state()
        for each in workload._patients:
            patient = each.pseudonym
            done = shreds(state, patient)
            # Power may have gone before the word was on the disk: then it was never given.
            gone = set(erased.get(patient, [])) if done else set()
            whole = bool(done) and not erased[patient]
            for name in done:
                assert set(receipts(state, name)) == everybody
            for entry in node.replica.logs.about(patient):
                if entry.mark:
                    assert entry.is_blank == (whole or entry.id in gone), (seed, node.name)


@pytest.mark.promise("threats.md", "keys that were kept, or left out")
def test_a_peer_that_leaves_the_keys_out_costs_nobody_a_record() -> None:
    """A newcomer who knows one peer only, which gives entries without their loose keys, gets them
    from the next one it meets; what was erased it gets from nobody.
    """
    simulation = Simulation(5)
    clinic, liar = simulation.add_node("clinic"), simulation.add_node("liar")
    workload = Workload(simulation, [clinic], Random(5))
    for _ in range(3):
        workload._register(clinic)
    simulation.run_for(5_000)
    kept, gone = (each.pseudonym for each in workload._patients[:2])
    assert liar.replica is not None
    for patient in (kept, gone):
        for entry in list(liar.replica.logs.about(patient)):
            liar.replica.logs.blank(entry)
    newcomer = simulation.add_node("newcomer")
    simulation.cut([clinic], [liar, newcomer])
    simulation.run_for(5_000)
    assert newcomer.replica is not None
    assert all(entry.is_blank for entry in newcomer.replica.logs.about(kept))
    assert list(newcomer.replica.logs.about(kept))
    shred(simulation, clinic, gone, [])
    simulation.mend()
    simulation.run_for(10_000)
    marked = [entry for entry in newcomer.replica.logs.about(kept) if entry.mark]
    assert marked
    assert not any(entry.is_blank for entry in marked)
    assert all(entry.is_blank for entry in newcomer.replica.logs.about(gone) if entry.mark)


@pytest.mark.promise("threats.md", "keys that were kept, or left out")
def test_a_power_cut_between_word_and_deed_leaves_nothing_open() -> None:
    """The word is on the disk, the power goes before a key is destroyed: at the next start every
    key is gone before anybody could connect, and the receipt follows.
    """
    simulation = Simulation(3)
    clinic = simulation.add_node("clinic")
    workload = Workload(simulation, [clinic], Random(3))
    for _ in range(3):
        workload._register(clinic)
    simulation.run_for(1_000)
    patient = workload._patients[0].pseudonym
    before = len(simulation.replies)
    shred(simulation, clinic, patient, [])
    assert simulation.run_until(lambda: len(simulation.replies) > before, 1_000)
    simulation.crash(clinic)
    simulation.start(clinic)
    assert clinic.replica is not None
    found = [entry for entry in clinic.replica.logs.about(patient) if entry.mark]
    assert found
    assert all(entry.is_blank for entry in found)
    simulation.run_for(1_000)
    [name] = shreds(clinic.replica.overlay.state(), patient)
    assert set(receipts(clinic.replica.overlay.state(), name)) == {clinic.key}


def test_what_was_erased_on_a_word_that_a_block_refuses_comes_back() -> None:
    """Whoever destroyed keys on it asks the others for them; nobody looks at that word again."""
    simulation = Simulation(4)
    policy = MeshPolicy(auto=True, size=3)
    nodes = [simulation.add_node(f"clinic-{number}", policy=policy) for number in range(3)]
    assert simulation.run_until(lambda: all(node.home is not None for node in nodes), 30_000)
    workload = Workload(simulation, nodes, Random(4))
    workload._register(nodes[0])
    assert simulation.run_until_settled(20_000)
    patient, hasty = workload._patients[0].pseudonym, nodes[1]
    assert hasty.replica is not None
    for entry in list(hasty.replica.logs.about(patient)):
        hasty.replica.logs.blank(entry)
    body = RecordShred(reason=ShredReason.COURT_ORDER, records=(), words=(), proof=b"")
    simulation.submit(nodes[0], Draft(body=body, subject=patient))
    assert simulation.run_until_settled(20_000)
    simulation.cut([hasty], [nodes[0], nodes[2]])
    simulation.run_for(10_000)
    simulation.mend()
    simulation.run_for(10_000)
    marked = [entry for entry in hasty.replica.logs.about(patient) if entry.mark]
    assert marked
    assert not any(entry.is_blank for entry in marked)
    assert not hasty.replica.erasures._confirmations


def long_record(simulation, workload, node):
    """A record of about a dozen parts for the first patient; the ids of its parts, then its own."""
    patient = workload._patients[0]
    data = base64.b64encode(node.entropy.token(700_000)).decode()
    scan = {"resourceType": "DocumentReference", "status": "current"}
    scan |= {"subject": {"reference": "Patient/x"}, "content": [{"attachment": {"data": data}}]}
    sealed = seal_record(
        read_resource(json.dumps(scan).encode()),
        ring=patient.ring,
        place=workload._place(node, patient.pseudonym),
        entropy=node.entropy,
    )
    before = {entry.id for entry in node.replica.logs.about(patient.pseudonym)}
    simulation.submit(node, *record_drafts(sealed, patient.pseudonym, ()))
    simulation.run_for(3_000)
    return [e.id for e in node.replica.logs.about(patient.pseudonym) if e.id not in before]


def keyed(node, ids):
    return sum(bool(node.replica.logs.find(name).loose) for name in ids)


@pytest.mark.parametrize("wholly", [False, True], ids=["record", "patient"])
@pytest.mark.parametrize("cut", [False, True], ids=["", "power cut"])
def test_a_long_record_is_erased_in_steps_and_the_receipt_waits(monkeypatch, wholly, cut):
    """A second long record is untouched unless the patient is erased."""
    monkeypatch.setattr(erasure, "AT_ONCE", 3)
    simulation = Simulation(6)
    clinic = simulation.add_node("clinic")
    workload = Workload(simulation, [clinic], Random(6))
    workload._register(clinic)
    simulation.run_for(1_000)
    patient = workload._patients[0].pseudonym
    gone, other = (long_record(simulation, workload, clinic) for _ in range(2))
    before = keyed(clinic, other)
    assert len(gone) > 9
    shred(simulation, clinic, patient, [] if wholly else gone[-1:])
    assert simulation.run_until(lambda: not keyed(clinic, gone[:1]), 1_000)
    [name] = shreds(clinic.replica.overlay.state(), patient)
    assert keyed(clinic, gone)
    if cut:
        assert simulation.run_until(lambda: keyed(clinic, gone) < 5, 1_000)
        simulation.crash(clinic)
        simulation.start(clinic)
        assert not keyed(clinic, gone)
    assert simulation.run_until(lambda: receipts(clinic.replica.overlay.state(), name), 5_000)
    assert not keyed(clinic, gone)
    assert keyed(clinic, other) == (0 if wholly else before)
    [receipt] = receipts(clinic.replica.overlay.state(), name).values()
    assert receipt.erased == sum(each.is_blank for each in clinic.replica.logs.about(patient))


@pytest.mark.parametrize("cut", [False, True], ids=["", "power cut"])
def test_the_parts_of_a_long_record_come_back_after_a_refused_erasure(monkeypatch, cut):
    """Also if the power goes while the node notes which keys it lacks."""
    monkeypatch.setattr(erasure, "AT_ONCE", 2)
    simulation = Simulation(4)
    policy = MeshPolicy(auto=True, size=3)
    nodes = [simulation.add_node(f"clinic-{number}", policy=policy) for number in range(3)]
    assert simulation.run_until(lambda: all(node.home is not None for node in nodes), 30_000)
    workload = Workload(simulation, nodes, Random(4))
    workload._register(nodes[0])
    assert simulation.run_until_settled(20_000)
    patient, hasty = workload._patients[0].pseudonym, nodes[1]
    record = long_record(simulation, workload, nodes[0])
    for entry in list(hasty.replica.logs.about(patient)):
        hasty.replica.logs.blank(entry)
    body = RecordShred(reason=ShredReason.COURT_ORDER, records=(), words=(), proof=b"")
    simulation.submit(nodes[0], Draft(body=body, subject=patient))
    repairing, third = hasty.replica.erasures.key_backfill, hasty.replica.logs.find(record[2])
    assert simulation.run_until(lambda: repairing.lacks(third), 20_000)
    if cut:
        simulation.crash(hasty)
        simulation.start(hasty)
    simulation.cut([hasty], [nodes[0], nodes[2]])
    simulation.run_for(10_000)
    simulation.mend()
    simulation.run_for(10_000)
    assert keyed(hasty, record) == len(record[:-1])


@pytest.mark.parametrize("is_whole", [False, True])
@pytest.mark.promise("threats.md", "keys that were kept, or left out")
def test_a_key_that_a_peer_kept_is_not_taken_back(is_whole: bool) -> None:
    """Not in an answer about other keys, and not with the entry of an erased patient."""
    simulation = Simulation(5)
    clinic = simulation.add_node("clinic")
    workload = Workload(simulation, [clinic], Random(5))
    workload._register(clinic)
    simulation.run_for(1_000)
    workload._record(clinic)
    simulation.run_for(1_000)
    patient, logs = workload._patients[0].pseudonym, clinic.replica.logs
    (name,) = written(clinic, patient)
    kept = logs.find(name)
    shred(simulation, clinic, patient, [] if is_whole else [name])
    simulation.run_for(2_000)
    erasures, peer = clinic.replica.erasures, bytes(32)
    erasures.key_backfill._requested[peer] = b""
    erasures.key_backfill.take(
        StepEffects(simulation.agenda.now), peer, LooseKeys(keys=((name, kept.loose),))
    )
    assert logs.find(name).is_blank
    assert not is_whole or erasures.kept(kept).is_blank
