"""A village with ``mesh.own_part`` gets single entries of an insurer's accounts log."""

from __future__ import annotations

import pytest
from msgspec.structs import replace as changed

from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.ledger.author_log import accounts_log_of
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.state import Layer
from p2pmed.medical.insurance.scheme.rules import SETTLEMENT_TABLE, SchemeExtract, SchemeSettle
from p2pmed.mesh.membership import is_revoked
from p2pmed.replica import events
from p2pmed.replica.county_sync.whole_logs.extracts import Extracts
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.own_part import Parts, replica_of, written_by
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.wire import codec

ALONE = MeshPolicy(auto=False, follow=False)


def insured() -> Parts:
    story = Parts(Simulation(1), seats=1, insurers=1)
    assert story.form()
    for family in (0, 1, 3):
        story.settle(family)
    story.simulation.run_for(8_000)
    return story


def revocation(node: SimNode) -> Revocation:
    return Revocation(node.key, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, "")


def decided(node: SimNode) -> list[tuple[str, ...]]:
    return sorted(row.body.to for _, row in SETTLEMENT_TABLE.scan(node.home.chain.state))


@pytest.mark.lengthy
def test_a_place_gets_its_familys_decisions_also_earlier_ones_and_of_a_revoked_insurer() -> None:
    """The village is away when the insurer is revoked; what that writes afterwards never comes."""
    story = insured()
    simulation, (insurer,) = story.simulation, story.insurers
    authority = simulation.add_node("ministry", roles=("authority",), place="", policy=ALONE)
    for node in story.devices:
        simulation.network.keep_apart(node.number, authority.number, apart=True)
    (near, mate), (other, _) = story.villages
    assert decided(near) == decided(mate) == [("shan/a",)]
    simulation.crash(other)
    both = ("shan/b", "shan/a")
    story.write(insurer, SchemeSettle(bytes(16), bytes(32), 1, b"", b"", b"", to=both))
    simulation.run_for(3_000)
    story.write(authority, revocation(insurer))
    simulation.run_for(3_000)
    story.settle(1)
    simulation.run_for(3_000)
    simulation.start(other)
    simulation.run_for(20_000)
    assert decided(other) == [("shan/a",), ("shan/b",), both]
    assert decided(mate) == [("shan/a",), both]
    assert all(is_revoked(node.home.chain.state, insurer.key) for node in story.devices)
    assert simulation.oracle.violations == []


def test_what_an_insurer_decided_before_it_gave_up_its_key_counts(story: Parts) -> None:
    """The two stand in different logs, and reach the county together."""
    simulation, (county,) = story.simulation, story.seats
    insurer = simulation.add_node("leaving", roles=("insurer",), place="shan/town", policy=ALONE)
    simulation.separate([insurer])
    before = len(decided(county))
    for turn in range(60):
        story.write(insurer, SchemeSettle(b"f" * 16, bytes(32), turn, b"", b"", b""))
    story.write(insurer, revocation(insurer))
    simulation.run_for(500)
    logs = replica_of(insurer).logs
    raws = [e.raw for log in logs for e in logs.entries(log.key, 0, log.next_seq)]
    simulation.command(county, lambda request: events.ImportEntries(request, tuple(raws)))
    simulation.run_for(3_000)
    assert is_revoked(county.home.chain.state, insurer.key)
    assert len(decided(county)) == before + 60


@pytest.fixture(scope="module")
def story() -> Parts:
    return insured()


@pytest.mark.parametrize(
    ("what", "code"),
    [
        ("nothing", "applied"),
        ("signature", "malformed"),
        ("type", "malformed"),
        ("place", "not_the_party"),
    ],
)
def test_an_extract_counts_only_as_the_insurer_signed_it(story, what: str, code: str) -> None:
    """And only from a device of its place."""
    (near, _), _ = story.villages
    replica, (insurer,) = replica_of(near), story.insurers
    [body] = [replica.registry.body(e) for e in written_by(near) if e.kind == "scheme.extract"]
    opening = replica_of(insurer).logs.entry(accounts_log_of(replica_of(insurer).local_log.key), 0)
    forged: SchemeExtract = {
        "nothing": body,
        "signature": changed(body, entry=body.entry[:-1] + bytes([body.entry[-1] ^ 1])),
        "type": changed(body, entry=opening.raw),
        "place": changed(body, place="shan/b"),
    }[what]
    [entry] = replica.admission.sign((Draft(body=forged),))
    assert replica.overlay.try_out(entry, Layer(replica.overlay.state())).code == code


def test_a_county_device_that_gives_a_forged_entry_is_dropped(story: Parts) -> None:
    """Nothing of it is written."""
    (near, _), _ = story.villages
    replica, before = replica_of(near), written_by(near)
    [body] = [replica.registry.body(e) for e in before if e.kind == "scheme.extract"]
    forged = changed(body, number=1, entry=body.entry[:-1] + bytes([body.entry[-1] ^ 1]))
    frame = events.Frame(story.seats[0].key, codec.encode(Extracts((forged,))))
    effects = replica.step(frame, story.simulation.agenda.now)
    assert any(isinstance(each, events.DropLink) for each in effects)
    assert written_by(near) == before
