"""What a device wrote before it was revoked stays valid, in whatever order logs arrive."""

from __future__ import annotations

from itertools import permutations

import pytest
from msgspec.structs import replace

from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.ledger.transaction import open_entry, sign_entry
from p2pmed.medical.record.patients import patient_row
from p2pmed.mesh.membership import member
from p2pmed.replica.events import Draft, ImportEntries
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.workload import Workload


class Story:
    """A laptop is stolen in a village without a mesh, where nothing was ever ordered.

    All hold the first patient that it registered, only a neighbour the second. The thief writes the
    third when all have heard of the revocation.
    """

    def __init__(self, seed: int) -> None:
        self.simulation = simulation = Simulation(seed)
        alone = MeshPolicy(auto=False)
        self.county = simulation.add_node("office", roles=("county",), place="county", policy=alone)
        self.stolen, self.near = (simulation.add_node(n, policy=alone) for n in ("mu", "tam"))
        self._work = Workload(simulation, [self.stolen], seeded_random(seed, "workload"))
        simulation.run_for(3_000)
        first = self.register()
        simulation.cut([self.stolen, self.near], [self.county])
        second = self.register()
        simulation.cut([self.near, self.county], [self.stolen])
        self.before = [first, second]
        self.revoke()
        self.after = self.register()

    def register(self) -> bytes:
        self._work._register(self.stolen)
        self.simulation.run_for(1_500)
        return self._work._patients[-1].pseudonym

    def revoke(self) -> None:
        reason = RevocationReason.KEY_COMPROMISED
        body = Revocation(subject=self.stolen.key, serial=EVERY_SERIAL, reason=reason, text="")
        self.simulation.submit(self.county, Draft(body=body))
        self.simulation.run_for(5_000)

    def logs(self) -> list[tuple[bytes, ...]]:
        """Every log as its author has it."""
        found = []
        for node in (self.county, self.stolen, self.near):
            assert node.replica is not None
            log, own = node.replica.logs, node.replica.local_log.key
            found.append(tuple(log.read(own, 0, log.next_seq(own), bytes_max=1 << 30)))
        return found

    def told(self, *logs: tuple[bytes, ...]) -> SimNode:
        """A node that hears of nothing but these, one after the other."""
        name = f"reader-{len(self.simulation.nodes)}"
        reader = self.simulation.add_node(name, policy=MeshPolicy(auto=True, size=4))
        self.simulation.cut([reader])
        for log in logs:
            self.simulation.command(reader, lambda request, log=log: ImportEntries(request, log))
            self.simulation.run_for(500)
            known(reader, self.after)  # somebody looks meanwhile
        return reader

    def mesh(self, *logs: tuple[bytes, ...]) -> list[SimNode]:
        """Clinics that found a mesh when they have these logs."""
        mesh = [self.told(*logs) for _ in range(4)]
        self.simulation.cut(mesh)
        assert self.simulation.run_until(lambda: all(node.home for node in mesh), 60_000)
        self.simulation.run_for(10_000)
        return mesh


def known(node: SimNode, patient: bytes) -> bool:
    assert node.replica is not None
    return patient_row(node.replica.overlay.state(), patient) is not None


def doubted(node: SimNode, story: Story) -> list[bool]:
    """Which registrations of the stolen laptop a thief may have written, as ``node`` sees it."""
    assert node.replica is not None
    logs = node.replica.logs
    ended = node.replica.anchoring.revocation_cutoffs
    patients = [*story.before, story.after]
    found = [e for who in patients for e in logs.about(who) if e.kind == "patient.register"]
    return [ended.is_doubtful(entry) for entry in found]


@pytest.mark.parametrize("seed", range(4))
def test_the_order_of_arrival_changes_nothing(seed: int) -> None:
    """All that somebody held stays, and what a thief adds does not count, whose keys are smaller
    or greater.
    """
    story = Story(seed)
    for logs in permutations(story.logs()):
        reader = story.told(*logs)
        assert [known(reader, patient) for patient in story.before] == [True, True]
        assert not known(reader, story.after)
        assert reader.replica is not None
        assert reader.replica.trust.is_revoked(story.stolen.key)
        assert doubted(reader, story) == [False, True, True]


@pytest.mark.parametrize("seed", range(4))
def test_a_mesh_that_is_founded_later_decides_the_same(seed: int) -> None:
    """Its first blocks order the revocation after what was held, and before what the thief adds."""
    story = Story(seed)
    for node in story.mesh(*story.logs()):
        assert node.home is not None
        state = node.home.chain.state
        patients = [*story.before, story.after]
        assert [patient_row(state, each) is not None for each in patients] == [True, True, False]


class ByStick(Story):
    """The neighbour hears of the theft from a file."""

    def revoke(self) -> None:
        self.simulation.cut([self.county], [self.near], [self.stolen])
        super().revoke()
        self.bring(self.near, 0)

    def bring(self, node: SimNode, *logs: int) -> None:
        for log in logs:
            raws = self.logs()[log]
            self.simulation.command(node, lambda request, raws=raws: ImportEntries(request, raws))
            self.simulation.run_for(500)


@pytest.mark.promise("threats.md", "a stolen device, also one")
def test_a_neighbour_keeps_what_it_held_when_a_stick_tells_of_the_theft() -> None:
    """The patient whom it alone knew stays known, there and at the office to which sticks go."""
    story = ByStick(0)
    assert all(known(story.near, patient) for patient in story.before)
    story.bring(story.county, 2, 1)
    patients = [*story.before, story.after]
    assert [known(story.county, patient) for patient in patients] == [True, True, False]


@pytest.mark.parametrize("seed", [0, 4])
def test_a_device_that_joins_later_speaks_for_no_thief(seed: int) -> None:
    """It gets the thief's last entry before the revocation, from those who heard of that before."""
    story = Story(seed)
    simulation, near = story.simulation, story.near
    stick = story.logs()[1]
    simulation.command(near, lambda request: ImportEntries(request, stick))
    fresh = simulation.add_node("fresh", policy=MeshPolicy(auto=False))
    simulation.cut([fresh, near, story.county], [story.stolen])
    simulation.run_for(10_000)
    for node in (fresh, near, story.county):
        patients = [*story.before, story.after]
        assert [known(node, patient) for patient in patients] == [True, True, False]


@pytest.mark.parametrize("seed", range(2))
def test_a_fork_does_not_hold_up_the_revocation(seed: int) -> None:
    """A thief signs other entries in place of those that are known."""
    story = Story(seed)
    office, stolen, near = story.logs()
    for node in story.mesh(stolen, (fork(story, stolen, 2),), near, office):
        assert node.replica is not None
        assert node.home is not None
        log_key = node.replica.logs.author_log(story.stolen.replica.local_log.key)  # type: ignore[union-attr]
        assert log_key is not None
        assert log_key.frozen
        revoked = member(node.home.chain.state, story.stolen.key)
        assert revoked is not None
        assert revoked.revoked


def fork(story: Story, log: tuple[bytes, ...], seq: int) -> bytes:
    """Another entry in the place of one in the stolen laptop's log."""
    keys, network = story.stolen.identity.keys, story.simulation.network_id
    real = open_entry(log[seq], network=network)
    envelope = replace(real.envelope, wall=real.envelope.wall + 1)
    return sign_entry(
        envelope, seed=keys.signing_seed, author=real.author, network=network, loose=real.loose
    ).raw
