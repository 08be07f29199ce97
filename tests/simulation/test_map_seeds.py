"""Shared maps in the simulator, judged by the model in ``map_model.py``.

One story is a mesh without medicine: cuts, kills, wrong clocks, expiry, a restore, a laptop that is
off while all expires, a newcomer, a recovery and a theft. The other adds maps to the scenario
``merge``: villages that update, lose a device to each other and merge, under a county.
"""

from contextlib import suppress

import pytest
from map_model import MapModel

from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.kinds.fields import DAY_MS
from p2pmed.mesh.maps import edits, key_state, rows
from p2pmed.mesh.maps.rules import MAP_WRITE
from p2pmed.mesh.outcomes import outcome_of
from p2pmed.node.maps import owners
from p2pmed.replica import events
from p2pmed.replica.membership.mesh_founding import MeshPolicy, Propose
from p2pmed.replica.membership.vote_keys import forget_votes
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.defect_patches import InjectedDefect, Patch, patch_to_skip, set_to, sown
from p2pmed.testing.merges import Merges
from p2pmed.testing.simulation import Simulation
from p2pmed.values import replace

WAIT_MS = 400_000


class Stations:
    """Three validators and a follower, which all write."""

    def __init__(self, seed):
        self.simulation = simulation = Simulation(seed, medicine=False, blocks_behind=8)
        self.dice = seeded_random(seed, "maps")
        self.model = MapModel(simulation, self.dice)
        policy = MeshPolicy(auto=False)
        roles = ("authority", "device"), ("device",), ("device",)
        self.validators = [
            simulation.add_node(f"station{n}", roles=each, place="", policy=policy)
            for n, each in enumerate(roles)
        ]
        first, *others = self.validators
        simulation.run_for(2_000)
        simulation.found(first, others, engine=("bft", "raft")[seed % 2])
        simulation.run_for(1_000)
        for node in others:
            simulation.command(node, lambda request: events.AcceptOffer(request, first.key))
        self.until(lambda: all(node.home for node in self.validators))
        self.refused = set()
        self.follower = self.add_follower("van")

    def add_follower(self, name):
        node = self.simulation.add_node(name, roles=("device",), place=name)
        ledger = self.validators[0].mesh.ledger
        self.until(lambda: node.core.chains.founding(ledger))
        if node.home is None:
            self.simulation.command(node, lambda n: events.FollowLedger(n, ledger, False, True))
        return node

    def until(self, done):
        end = self.simulation.now + WAIT_MS
        while not done():
            assert self.simulation.now < end, "no end of waiting"
            self.simulation.run_for(500)

    def write(self, node):
        if self.model.can_write(node):
            counted = [w for w in self.model.held_by(node) if w not in self.refused]
            self.model.compare(node, counted)
            return self.model.write(node, counted)
        return None

    def live(self, rounds):
        simulation, dice = self.simulation, self.dice
        for _ in range(rounds):
            fate, nodes = dice.random(), simulation.nodes
            if fate < 0.5:
                simulation.cut(*([node] for node in dice.sample(nodes, dice.choice((1, 2)))))
            elif fate < 0.7:
                simulation.crash(dice.choice(nodes))
            else:
                simulation.mend()
            wrong, by_ms = dice.choice(nodes), dice.choice((0, -3 * DAY_MS, 3_600_000))
            simulation.jump_clock(wrong, by_ms)
            for node in dice.choices(nodes, k=5):
                self.write(node)
            simulation.jump_clock(wrong, -by_ms)
            simulation.run_for(dice.choice((20, 300, 2_000)))
            for node in nodes:
                simulation.start(node)

    def settle(self):
        self.simulation.mend()
        self.until(self.simulation.settled)
        for node in self.simulation.nodes:
            self.model.compare(node, [w for w in self.model.writes if w not in self.refused])

    def expire(self):
        self.settle()
        simulation, keep, count = self.simulation, {MAP_WRITE.name: 0}, 0
        for node in simulation.nodes:
            request = simulation.command(node, lambda n: events.Prune(n, keep, 0, dry=False))
            self.until(lambda: request in simulation.replies)
            count += simulation.replies[request].count
        assert count
        simulation.oracle.acknowledged.clear()  # the model, not the oracle, knows what may expire

    def away_while_all_expires(self):
        simulation, van = self.simulation, self.follower
        simulation.cut([van])
        self.write(van)
        simulation.crash(van)
        simulation.nodes.remove(van)
        held_back = self.model.writes.pop()
        self.live(3)
        self.expire()
        self.model.writes.append(held_back)
        simulation.nodes.append(van)
        simulation.start(van)
        self.settle()

    def restore(self):
        simulation, van = self.simulation, self.follower
        backup = van.disk.image()
        self.live(2)
        self.settle()
        simulation.crash(van)
        simulation.cut([van])
        van.disk = backup
        forget_votes(backup)
        backup.commit()
        old = van.identity
        van.identity = replace(old, incarnation=van.entropy.token(16), boot=old.boot + 1)
        simulation.suspects.add(van.key)  # its disk has gone back, which the oracle forbids
        simulation.start(van)
        for _ in range(3):
            self.write(van)
        simulation.mend()
        self.until(lambda: all(self.has_all(node) for node in simulation.nodes))
        simulation.suspects.discard(van.key)
        self.settle()

    def has_all(self, node):
        return len(self.model.held_by(node)) == len(self.model.writes)

    def steal(self):
        """A colleague sees the thief's writes, and changes the same keys, before the revocation."""
        simulation, (first, second, _), van = self.simulation, self.validators, self.follower
        self.settle()
        colleague = self.add_follower("newcomer")
        self.settle()
        simulation.cut([van, colleague])
        stolen = []
        for _ in range(3):
            stolen.append(self.write(van))
            self.until(lambda: self.has_all(colleague))
            self.write(colleague)
            self.until(lambda: self.has_all(van))
        simulation.write(
            first, Revocation(van.key, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, "")
        )
        simulation.run_for(5_000)
        self.refused = set(stolen)
        simulation.crash(van)
        simulation.nodes.remove(van)
        simulation.suspects.add(van.key)
        simulation.mend()
        self.until(lambda: self.has_all(second))
        self.settle()

    def recover(self):
        simulation, (survivor, *lost) = self.simulation, self.validators
        for node in lost:
            simulation.crash(node)
            simulation.nodes.remove(node)
        for node in simulation.nodes * 2:
            self.write(node)
        old = survivor.mesh.ledger
        again = Propose(members=(), engine="raft", liars=None, name="again", successor=True)
        simulation.command(survivor, lambda request: events.FoundMesh(request, again))
        self.until(lambda: survivor.mesh.ledger != old)
        for node in simulation.nodes[1:]:
            simulation.command(node, lambda n: events.FollowLedger(n, survivor.mesh.ledger))
        for node in simulation.nodes * 2:
            self.write(node)
        self.settle()

    def play(self):
        self.live(4)
        self.restore()
        self.away_while_all_expires()
        self.live(2)
        self.steal()
        self.recover()
        return self


class Villages(Merges):
    """Each device also writes a map, at every turn of its work."""

    def __init__(self, seed):
        super().__init__(seed)
        self.model = MapModel(self.simulation, seeded_random(seed, "maps"))

    def _add(self, name, roles=("clinic",)):
        if "county" in roles:
            return super()._add(name, roles)
        roles += ("manufacturer",) if name == "a0" else ()
        place, policy = f"county/{name[0]}", MeshPolicy(follow=False)
        return self.simulation.add_node(name, roles=roles, place=place, policy=policy)

    def _work(self, node):
        super()._work(node)
        if self.model.can_write(node):
            read = owners.mesh_parts(node.core, node.core.overlay.state()).owners
            counted = [w for w in self._executed_at(node) if w.owner in read]
            self.model.compare(node, counted)
            self.model.write(node, counted)

    def _executed_at(self, node):
        held = self.model.held_by(node)
        return [w for w in held if (verdict := self._verdict_at(node, w.entry)) and verdict.applied]

    def _verdict_at(self, node, entry):
        late = outcome_of(node.core.overlay.state(), entry.id)
        return late or node.mesh.chain.verdict_of(entry) or node.core.overlay.verdict_of(entry)

    def _check(self):
        super()._check()
        closed = [w for w in self.model.writes if w.entry.author in self._closed]
        for node in self.clinics + self.counties:
            refused = set(closed) - set(self._executed_at(node))
            counted = [w for w in self.model.writes if w not in refused]
            self.model.compare(node, counted, "county/a" if node in self.counties else None)

    def play(self):
        super().play()
        return self


def violations(story, seed, *patches):
    with sown(InjectedDefect(patches=patches)):
        world = story(seed)
        with suppress(AssertionError if patches else ()):
            world.play()
    return world, [str(each) for each in world.simulation.oracle.violations]


@pytest.mark.parametrize(
    ("story", "seed"),
    [
        *((story, seed) for story in (Stations, Villages) for seed in range(2)),
        (Villages, 17),  # a mesh merges on, after another has merged into it
        *(
            pytest.param(story, seed, marks=pytest.mark.lengthy)
            for story in (Stations, Villages)
            for seed in range(2, 30)
            if (story, seed) != (Villages, 17)
        ),
    ],
)
def test_every_node_shows_what_the_model_says(story, seed):
    world, found = violations(story, seed)
    assert found == []
    assert world.model.comparisons > 10


def _by_time(real):
    def merged(registers, cleared):
        register = real(registers, cleared)
        register.versions = sorted(register.versions, key=lambda each: each.time_ms)[-1:]
        return register

    return merged


def _forgetting_deletions(real):
    def write_key(view, table, key, state):
        real(view, table, key, state)
        if not state.value():
            view.delete(b"MK" + table + key.encode())

    return write_key


def _whole_values(real):
    return lambda key, old, changes, known: replace(real(key, old, changes, known), scope=1)


FAULTS = {
    "the last writer wins": (Stations, Patch(key_state, "_merged_register", _by_time)),
    "no mark of a deletion": (Stations, Patch(rows, "write_key", _forgetting_deletions)),
    "fields do not merge": (Stations, Patch(edits, "_partial_write", _whole_values)),
    "a write has seen nothing": (Stations, patch_to_skip(edits, "_seen", ())),
    "the writer picks the winner": (Stations, set_to(key_state, "_rank", lambda v: v.writer)),
    "a merge leaves maps behind": (Villages, patch_to_skip(owners, "_goes_on_in", False)),
    "the county misses a merge": (Villages, patch_to_skip(owners, "closed_ledgers", [])),
    "the county misses guests": (Villages, patch_to_skip(rows, "note_guest")),
}


@pytest.mark.lengthy
@pytest.mark.parametrize("fault", FAULTS)
def test_the_model_finds_a_planted_fault(fault):
    story, patch = FAULTS[fault]
    seed = 0 if story is Stations else 6 if "county misses a merge" in fault else 1
    assert any("a map" in each for each in violations(story, seed, patch)[1])
