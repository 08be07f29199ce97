"""Meshes that update, merge, lose a device to each other and close a clinic, under faults.

Two or three villages begin apart, some on the rules of edition 5, often with a county. Their
devices hand out packs and take *tickets*: a spend that two villages can each apply, and that counts
how often it was executed. Each seed draws a ``Story``: programs are updated, a device moves, a
clinic closes and is revoked, and each village merges into the one before it; a follower of the
third is off during both merges. Meanwhile links are cut, the power fails, clocks leap, somebody
forges an import, and one seat of four lies. In the end:

1. nothing is final above a closing seal, and no vote key has a seat in two ledgers;
2. no ledger, the county's included, has applied an entry twice;
3. what a merged ledger applied is applied or in a discrepancy, and what it refused is not applied;
4. every acknowledged ticket is judged and anchored, and no receipt has lost its verdict;
5. no pack that was handed out is on a shelf, and a closed clinic holds none;
6. a ticket that only one device took is that device's, in the merged ledger and at the county;
7. no ledger is ahead, though now and then one device's clock was two years fast or more.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from functools import cache, partial
from random import Random
from typing import Any, Final

from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Refusal, Registry
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.state import Readable, Verdict, View
from p2pmed.ledger.stored_blocks import next_epoch
from p2pmed.ledger.transaction import Entry
from p2pmed.medical import kinds
from p2pmed.medical.supply.drugs.custody import Receive, Ship
from p2pmed.medical.supply.drugs.packs import Commission
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, Pack, PackState
from p2pmed.medical.supply.drugs.unlinkable_dispense import HandOver
from p2pmed.mesh.county import absorbing_ledger
from p2pmed.mesh.discrepancies import open_discrepancies
from p2pmed.mesh.elections import MeshBallot
from p2pmed.mesh.ledger_merge import (
    MeshAdmit,
    MeshClose,
    MeshImport,
    admitted_ledgers,
    awaited_merges,
)
from p2pmed.mesh.membership import is_revoked
from p2pmed.mesh.rule_changes import MeshRules
from p2pmed.mesh.seat_changes import MeshChange, MeshLeave
from p2pmed.mesh.seats import validator_status
from p2pmed.node.admin.merges import admission, is_admitted
from p2pmed.replica import events
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.defect_patches import (
    Defects,
    InjectedDefect,
    Patch,
    patch_around,
    patch_instead,
    patch_to_skip,
    set_to,
    sown,
)
from p2pmed.testing.faulty_devices import ENGINE_LIES
from p2pmed.testing.hearsay import NODE_LIES
from p2pmed.testing.scenario import (
    FAULTS_MIN,
    VIRTUAL_MS_MIN,
    SeedOptions,
    SeedReport,
    report_of,
    state_of,
)
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.supply import READER_KEYS
from p2pmed.testing.workload import EXPIRY_DAY, GTIN
from p2pmed.values import Value, replace
from p2pmed.wire.codec import NonNegativeInt, Wire

WAIT_MS: Final = 120_000
LEAP_MS: Final = 730 * DAY_MS
PACKS_EACH: Final = 4
TICKETS: Final = 20
_TICKET: Final = b"x/ticket/"
_EXECUTED: Final = b"x/executed/"


class TakeTicket(Wire):
    """A spend for trials: each number can be taken once."""

    number: NonNegativeInt


def _ticket(number: int) -> bytes:
    return _TICKET + number.to_bytes(2, "big")


def _check(act: Act[TakeTicket], view: View) -> Checked:
    epoch = epoch_of(view)
    if act.body.number >= TICKETS and epoch and epoch.ledger == act.entry.envelope.ledger:
        return Rejection.MALFORMED  # a refusal that another ledger would not give
    other = view.get(_ticket(act.body.number))
    if other in (None, act.entry.id):
        return None
    return Refusal(reason=Rejection.UNIT_DISPENSED, other=other or b"")


def _apply(act: Act[TakeTicket], view: View) -> None:
    view.put(_ticket(act.body.number), act.entry.id)
    view.put(_EXECUTED + act.entry.id, (view.get(_EXECUTED + act.entry.id) or b"") + b"1")


TAKE: Final = Kind(name="ward.ticket", body=TakeTicket, check=_check, apply=_apply, since=6)


@cache
def programs() -> tuple[Registry, Registry]:
    """The types of a program of edition 5, and those of today's with tickets."""
    old = [
        replace(kind, until=0) if kind.until > 5 else kind for kind in kinds() if kind.since <= 5
    ]
    return Registry(old), Registry([*kinds(), TAKE])


def _leap_ms(node: SimNode) -> int:
    """Another for each device: two clocks that show the same wrong day are witnesses."""
    return LEAP_MS + node.number * 30 * DAY_MS


class _Stuck(Exception):
    """The story cannot go on; the violation is reported."""


class Story(Value, kw_only=True):
    """What happens in one seed. Few things each: many at once would hide each other."""

    sizes: tuple[int, ...]
    """Devices by village."""
    lying: int | None
    """The village of four BFT seats, of which one lies."""
    county: bool
    updates: bool
    moves: bool
    closes: bool

    @classmethod
    def drawn(cls, dice: Random) -> Story:
        """A story by chance."""
        sizes = [dice.choice((1, 1, 2, 3)), dice.choice((1, 2, 2))]
        sizes += [1] if dice.random() < 0.2 else []
        action = dice.choice(("", "", "lie", "move", "close"))
        lying = dice.randrange(2) if action == "lie" else None
        if lying is not None:
            sizes[:2] = [4, 1] if lying == 0 else [1, 4]
        elif action:
            sizes[:2] = [dice.choice((1, 1, 2)), dice.choice((2, 2, 3))]
        return cls(
            sizes=tuple(sizes),
            lying=lying,
            county=action == "close" or dice.random() < (0.2 if action else 0.6),
            updates=dice.random() < 0.4,
            moves=action == "move",
            closes=action == "close",
        )


class Merges:
    """One seed of the scenario."""

    def __init__(self, seed: int) -> None:
        self.simulation = Simulation(seed, extra_kinds=[TAKE])
        self._dice = seeded_random(seed, "merges")
        self.story = story = Story.drawn(self._dice)
        self.villages = [
            [self._add(f"{name}{n}") for n in range(size)]
            for name, size in zip("abc", story.sizes, strict=False)
        ]
        self.counties = [self._add("county", ("county", "hospital"))] if story.county else []
        self._faulty_node = None if story.lying is None else self.villages[story.lying][-1]
        self.clinics = [
            n for village in self.villages for n in village if n is not self._faulty_node
        ]
        """The honest devices that are still open."""
        self.ledgers: list[bytes] = []
        self._closed: list[bytes] = []
        self._packs: dict[str, list[str]] = {}
        self._dispensed: list[tuple[SimNode, Entry, str]] = []
        self._taken: list[tuple[SimNode, Entry, int]] = []
        self._said: dict[bytes, Verdict] = {}
        """By ticket: the verdict that its receipt has shown."""

    def _add(self, name: str, roles: tuple[str, ...] = ("clinic",)) -> SimNode:
        place = name if "county" in roles else f"county/{name}"
        roles += ("manufacturer",) if name == "a0" else ()
        policy = MeshPolicy(follow=False)
        return self.simulation.add_node(name, roles=roles, place=place, policy=policy)

    def play(self) -> None:
        """All of it, until something breaks."""
        story, (first, second, *others) = self.story, self.villages
        try:
            self._form()
            self._deliver()
            self._leap((self.counties or self.clinics)[-1])
            self._live(3)
            if story.updates:
                self._update()
            if story.moves:
                self._move(second.pop(), second, first)
            if story.closes:
                self._close(second.pop(), second)
            absent = [self._follow_and_switch_off(third) for third in others]
            for third in others:
                self._merge(third, second)
            self._merge(second, first)
            for node in absent:
                self._come_back(node, first)
            self._calm(self._has_ended)
            self._add_newcomer()
            # A rest, in which later seats take their turn to resume, and nothing may change.
            self.simulation.run_for(max(0, VIRTUAL_MS_MIN - self.simulation.now))
            self._calm(self._has_ended)
        except _Stuck:
            if self.ledgers and self.clinics[0].up:
                self._check_validators()
            return
        self._check()

    # --- the story --------------------------------------------------------------------------

    def _form(self) -> None:
        simulation = self.simulation
        meshes = [mesh for mesh in (*self.villages, self.counties) if mesh]
        simulation.separate(*meshes)
        for mesh in meshes:
            for node in mesh if self.story.updates and self._dice.random() < 0.6 else ():
                self._install(node, programs()[0])
        simulation.run_for(2_000)
        for mesh in meshes:
            engine = "bft" if self._faulty_node in mesh else self._dice.choice(("bft", "raft"))
            simulation.found(mesh[0], mesh[1:], engine=engine)
        simulation.run_for(1_000)
        for first, *others in meshes:
            for node in others:
                simulation.command(node, partial(events.AcceptOffer, proposer=first.key))
        self._until(lambda: all(node.home for node in simulation.nodes), "no mesh formed")
        self.ledgers = [village[0].mesh.ledger for village in self.villages]

    def _install(self, node: SimNode, program: Registry) -> None:
        self.simulation.crash(node)
        node.registry = program
        self.simulation.start(node)

    def _update(self) -> None:
        nodes = self.simulation.nodes
        for node in self._dice.sample(nodes, len(nodes)):
            self._install(node, programs()[1])
            self._live(self._dice.choice((0, 1)))
        if self.story.lying is not None:  # it may never say that it is ready: then people decide
            self._calm(self._is_at_rest)
            node = self.villages[self.story.lying][0]
            rules = node.core.machine.rules_hash
            self._write(node, MeshRules(epoch=node.mesh.epoch.number, rules=rules))
        self._calm(lambda: all(self._is_updated(node) for node in self._honest(nodes)))

    def _deliver(self) -> None:
        self._calm(self.simulation.settled)
        maker = self.clinics[0]
        sent = []
        for node in self.clinics:
            serials = self._packs[node.name] = [f"{node.name}-{n}" for n in range(PACKS_EACH)]
            made = Commission(
                gtin=GTIN, lot="L", expiry=EXPIRY_DAY, serials=tuple(serials), maker=maker.key
            )
            self._write(maker, made)
            sent += [] if node is maker else [(node, self._ship(maker, node, serials))]
        self._calm(self.simulation.settled)
        for node, shipment in sent:
            self._write(node, Receive(shipment=shipment.id))
        self._calm(self.simulation.settled)

    def _ship(self, node: SimNode, to: SimNode, serials: list[str]) -> Entry:
        units = tuple(Pack(gtin=GTIN, serial=serial) for serial in serials)
        return self._write(node, Ship(units=units, to=to.key))

    def _leap(self, node: SimNode) -> None:
        """Let a device order some blocks with a clock that is far ahead."""
        self.simulation.jump_clock(node, LEAP_MS)
        self._work(self.clinics[0])
        self._write(node, MeshBallot(epoch=node.mesh.epoch.number, approve=()))
        self.simulation.run_for(2_000)
        self.simulation.jump_clock(node, -LEAP_MS)

    def _live(self, rounds: int) -> None:
        """Work, with faults."""
        simulation, dice = self.simulation, self._dice
        for _ in range(rounds):
            fate, node = dice.random(), dice.choice(simulation.nodes)
            if fate < 0.25:
                simulation.separate(*self.villages)
            elif fate < 0.4:
                simulation.cut(dice.sample(simulation.nodes, dice.randint(1, 2)))
            elif fate < 0.6:
                simulation.crash(node)
            else:
                simulation.mend()
                simulation.separate()
            wrong = dice.choice(simulation.nodes) if dice.random() < 0.2 else None
            if wrong is not None:
                simulation.jump_clock(wrong, _leap_ms(wrong))
            self._lie()
            for node in dice.choices(self.clinics, k=3):
                self._work(node)
            simulation.run_for(dice.choice((50, 400, 1_500, 3_000, 12_000)))
            if wrong is not None:
                simulation.jump_clock(wrong, -_leap_ms(wrong))
            for node in simulation.nodes:
                if not node.up and dice.random() < 0.5:
                    simulation.start(node)
            self._read_receipts()

    def _lie(self) -> None:
        """Let the faulty seat change its lie, and try to close its mesh or admit one alone."""
        node, lies = self._faulty_node, (*ENGINE_LIES, *NODE_LIES)
        if node is None:
            return
        faulty, lie = self.simulation.liar_of(node), self._dice.choice(lies)
        for each in lies:
            faulty.off(each)
        faulty.on(lie, self._dice, len(self.simulation.nodes))
        self.simulation.struck(lie)
        if node.home is not None and self._is_updated(node) and self._dice.random() < 0.3:
            nowhere = self._dice.randbytes(32)
            alone = MeshClose(into=nowhere), MeshAdmit(ledger=nowhere, closes=True, predecessors=())
            if node.core.registry is not programs()[0]:
                self.simulation.submit(node, Draft(body=self._dice.choice(alone)))

    def _honest(self, nodes: list[SimNode]) -> list[SimNode]:
        return [node for node in nodes if node is not self._faulty_node]

    def _work(self, node: SimNode) -> None:
        if node.replica is None:
            return
        if self._packs[node.name] and self._dice.random() < 0.3:
            serial = self._packs[node.name].pop()
            body = HandOver(gtin=GTIN, serial=serial, told=READER_KEYS, note=None)
            self._dispensed.append((node, self._write(node, body, node.entropy.token(16)), serial))
        elif node.replica.registry.find(TAKE.name, 1) is not None:
            number = self._dice.randrange(TICKETS + TICKETS // 4)
            self._taken.append((node, self._write(node, TakeTicket(number)), number))

    def _admit(self, host: list[SimNode], guest: list[SimNode], *, closes: bool) -> bytes:
        self._calm(self._is_at_rest)
        ledger, target = guest[0].mesh.ledger, host[0].mesh.ledger
        for node in self._voices(host):
            self._write(node, admission(node.core, ledger, closes=closes))
        self._calm(
            lambda: all(
                ledger in admitted_ledgers(host[0].mesh.chain.state)
                and is_admitted(node.core, node.mesh, target, closes=closes)
                for node in self._honest(guest)
            )
        )
        return target

    def _voices(self, mesh: list[SimNode]) -> list[SimNode]:
        validators = [node for node in self._honest(mesh) if node.mesh.seat is not None]
        return self._dice.sample(validators, mesh[0].mesh.epoch.liars + 1)

    def _move(self, node: SimNode, old: list[SimNode], new: list[SimNode]) -> None:
        target = self._admit(new, [*old, node], closes=False)
        self._write(node, MeshLeave(epoch=node.mesh.epoch.number))
        self._calm(lambda: node.mesh.seat is None)
        request = self.simulation.command(node, lambda n: events.MoveToLedger(n, target))
        self._until(lambda: request in self.simulation.replies, "the move did not begin")
        self.simulation.oracle.admitted.add((node.mesh.ledger, target))
        self._live(3)
        new.append(node)
        self._calm(lambda: node.mesh.ledger == target and self._is_at_rest())

    def _close(self, node: SimNode, mesh: list[SimNode]) -> None:
        """A clinic hands over its stock and goes; it is revoked before the county knows of that."""
        simulation, heir = self.simulation, mesh[0]
        self._calm(self._is_at_rest)
        simulation.separate([*mesh, node])
        for _ in range(3):
            self._work(node)
        left = self._packs.pop(node.name)
        shipment = self._ship(node, heir, left) if left else None
        leave = self._write(node, MeshLeave(epoch=node.mesh.epoch.number))
        self._until(
            lambda: heir.mesh.chain.verdict_of(leave) is not None and node.mesh.seat is None,
            "the clinic did not leave",
        )
        if shipment is not None:
            self._write(heir, Receive(shipment=shipment.id))
            self._packs[heir.name] += left
        self._read_receipts()
        simulation.crash(node)
        simulation.nodes.remove(node)
        self.clinics.remove(node)
        self._closed.append(node.key)
        reason = RevocationReason.AFFILIATION_ENDED
        self._write(self.counties[0], Revocation(node.key, EVERY_SERIAL, reason, ""))
        simulation.run_for(self._dice.choice((50, 1_000)))
        self._live(3)

    def _follow_and_switch_off(self, mesh: list[SimNode]) -> SimNode:
        """A new device follows a mesh, and is switched off before its last work is final."""
        simulation, ledger = self.simulation, mesh[0].mesh.ledger
        node = self._add("absent")
        self._packs[node.name] = []
        self._calm(lambda: node.core.chains.founding(ledger) is not None)
        simulation.command(node, lambda request: events.FollowLedger(request, ledger))
        self._calm(lambda: node.home is not None and self._is_at_rest())
        self._work(node)
        self._calm(self._is_at_rest)
        simulation.separate([node])
        self._work(node)
        simulation.crash(node)
        simulation.nodes.remove(node)
        return node

    def _come_back(self, node: SimNode, mesh: list[SimNode]) -> None:
        target = mesh[0].mesh.ledger
        self.simulation.nodes.append(node)
        self.simulation.start(node)
        self.clinics.append(node)
        self._live(2)
        mesh.append(node)
        self._calm(lambda: node.mesh.ledger == target and self._is_at_rest())

    def _merge(self, guest: list[SimNode], host: list[SimNode]) -> None:
        target = self._admit(host, guest, closes=True)
        self.simulation.oracle.admitted.add((guest[0].mesh.ledger, target))
        self._forge(self._dice.choice(self._honest(guest)), target)
        requested = [
            (node, self._write(node, MeshClose(into=target))) for node in self._voices(guest)
        ]
        self._live(4)
        while self.report().struck < FAULTS_MIN:
            self._live(1)
        host += guest
        guest.clear()

        def has_merged() -> bool:
            is_there = all(node.mesh.ledger == target for node in self._honest(host))
            return is_there and self._is_at_rest()

        self._calm(lambda: has_merged() or any(self._met_a_change(*each) for each in requested))
        if not has_merged():  # people ask again after that refusal
            for node in [node for node, request in requested if self._met_a_change(node, request)]:
                self._write(node, MeshClose(into=target))
            self._calm(has_merged)

    def _met_a_change(self, node: SimNode, request: Entry) -> bool:
        """Whether a request to merge was refused because a seat changed in the same block."""
        home = node.mesh
        if home.ledger != request.envelope.ledger or absorbing_ledger(home.epoch):
            return False
        verdict = home.chain.verdict_of(request)
        return verdict is not None and verdict.code == "change_pending" and self._is_at_rest()

    def _forge(self, node: SimNode, target: bytes) -> None:
        """Claim that the mesh has applied nothing."""
        ledger, height = node.mesh.ledger, node.mesh.chain.height
        count = sum(len(b.entries) for b in node.core.village_blocks.blocks(ledger, 0, height))
        if height <= 256:
            self._write(
                node, MeshImport.of(target, ledger, 0, height, [Verdict(code="no")] * count)
            )

    def _add_newcomer(self) -> None:
        mesh = self.villages[0]
        home = mesh[0].mesh
        node = self._dice.choice([each for each in self._honest(mesh) if each.mesh.seat is None])
        change = MeshChange(epoch=home.epoch.number, add=(node.key,), remove=(), liars=0)
        if self._faulty_node in mesh[:4] and self.story.lying == 0:
            change = replace(change, liars=home.epoch.liars)
        for voice in self._voices(mesh):
            self._write(voice, change)
        self._calm(lambda: node.mesh.engine is not None)
        self._work(node)

    # --- waiting ----------------------------------------------------------------------------

    def _write(self, node: SimNode, body: Wire, subject: bytes = b"") -> Entry:
        follows = node.core.registry.of(body).follows(body, node.core.overlay.state())
        refs = tuple(dict.fromkeys(filter(None, follows)))
        request = self.simulation.submit(node, Draft(body=body, subject=subject, refs=refs))
        self._until(lambda: request in self.simulation.replies, "an entry was not stored")
        return self.simulation.replies[request].entries[-1]

    def _calm(self, done: Callable[[], bool]) -> None:
        """End all faults, and wait for ``done``."""
        simulation = self.simulation
        simulation.mend()
        simulation.separate()
        for node in simulation.nodes:
            if not node.up:
                simulation.start(node)
        end = simulation.now + WAIT_MS
        while not done():
            self._require(simulation.now < end, "no end of waiting")
            simulation.run_for(500)

    def _until(self, done: Callable[[], bool], otherwise: str) -> None:
        self._require(self.simulation.run_until(done, WAIT_MS), otherwise)

    def _require(self, holds: bool, otherwise: str) -> None:
        if not holds:
            self.simulation.violated("progress", f"{otherwise}: {state_of(self.simulation)}")
        if self.simulation.broken:
            raise _Stuck

    def _is_updated(self, node: SimNode) -> bool:
        return node.mesh.chain.rules == node.core.machine.rules_hash

    def _is_at_rest(self) -> bool:
        moving = any(node.core.ledgers.migration.move for node in self.clinics)
        return not moving and self.simulation.settled()

    def _has_ended(self) -> bool:
        state = self.villages[0][0].mesh.chain.state
        if awaited_merges(state) or not self._is_at_rest():
            return False
        if not all(validator_status(state, node.key) for node in self.clinics):
            return False
        written = [(n, e) for n, e, _ in (*self._taken, *self._dispensed) if n in self.clinics]
        anchored = not self.counties or all(n.core.is_anchored(e) for n, e in written)
        return anchored and all(self._verdict(n, e) for n, e in written)

    # --- what must hold ---------------------------------------------------------------------

    def _verdict(self, node: SimNode, entry: Entry) -> Verdict | None:
        """What the author's receipt says, once that is more than that the entry waits."""
        height = node.mesh.chain.height_of(entry)
        place = node.core.ledgers.migration.final_place(entry, height)
        waits = place is None or place[2].code in (Rejection.UNKNOWN_TYPE, Rejection.CARRIED)
        return None if place is None or waits else place[2]

    def _read_receipts(self) -> None:
        for node, entry, _ in self._taken:
            durable = node.up and not node.flushing
            verdict, said = (
                self._verdict(node, entry) if durable else None,
                self._said.get(entry.id),
            )
            if verdict is not None and said is not None and verdict != said:
                self.simulation.violated(
                    "no receipt falls", f"{node.name}: {said.code}, {verdict.code}"
                )
            if verdict is not None:
                self._said[entry.id] = verdict

    def _check(self) -> None:
        self._read_receipts()
        self._check_validators()
        states = [n.mesh.chain.state for n in (self.villages[0][0], *self.counties)]
        gone = {serial for node, entry, serial in self._dispensed}
        takers = Counter(number for _, _, number in self._taken if number < TICKETS)
        for state in states:
            if any(len(times) > 1 for _, times in state.scan(_EXECUTED)):
                self.simulation.violated("nothing is applied twice", "a ticket")
            if sum(row.state is PackState.DISPENSED for _, row in PACK_TABLE.scan(state)) != len(
                gone
            ):
                self.simulation.violated(
                    "no pack is back on the shelf", f"{len(gone)} were handed out"
                )
            for key in self._closed:
                held = (r for _, r in PACK_TABLE.scan(state) if r.state is not PackState.DISPENSED)
                if not is_revoked(state, key) or any(row.holder == key for row in held):
                    self.simulation.violated(
                        "no pack is back on the shelf", "a closed clinic holds one"
                    )
            for _, entry, number in self._taken:
                if takers[number] == 1 and state.get(_ticket(number)) != entry.id:
                    self.simulation.violated("as if one mesh had done it", f"ticket {number}")
        self._check_imports(states[0])
        for node in self._honest(self.simulation.nodes):
            self.simulation.check_bounds(node)
            if node.mesh.chain.time_ms > node.clock.wall_ms() + DAY_MS:
                self.simulation.violated("one wrong clock moves no ledger", node.name)

    def _check_imports(self, merged: Readable) -> None:
        disputed = {name for row in open_discrepancies(merged) for name in (row.first, row.second)}
        for _, entry, number in self._taken:
            first = self.simulation.oracle.verdicts.get((entry.envelope.ledger, entry.id))
            applied = merged.get(_EXECUTED + entry.id) is not None
            if first is None or first[1].code == Rejection.UNKNOWN_TYPE:
                continue
            if applied != first[1].applied and (applied or entry.id not in disputed):
                self.simulation.violated(
                    "a merge changes no meaning", f"ticket {number}: {first[1].code}"
                )

    def _check_validators(self) -> None:
        chains, seen = self.clinics[0].core.chains, dict[bytes, bytes]()
        for ledger in self.ledgers:
            founding = chains.founding(ledger)
            if founding is None:
                continue
            seals = list(chains.seals(ledger, chains.height(ledger)))
            for epoch in (founding.genesis.epoch(), *filter(None, map(next_epoch, seals))):
                for validator in () if absorbing_ledger(epoch) else epoch.validators:
                    if seen.setdefault(validator.vote_key, ledger) != ledger:
                        self.simulation.violated(
                            "one ledger for each vote key", validator.node.hex()[:12]
                        )
            closed = absorbing_ledger(chains.epoch(ledger))
            end = seals[-1].block.header.height if closed else None
            if end is not None and (ledger, end + 1) in self.simulation.oracle.blocks:
                self.simulation.violated("nothing is final above a seal", ledger.hex()[:12])

    def report(self) -> SeedReport:
        """What happened so far."""
        notes = {"tickets": len(self._taken), "packs handed out": len(self._dispensed)}
        return report_of(self.simulation, "merge", notes=notes)


_LATE: Final = "p2pmed.mesh.late_machine:LateMachine"


DEFECTS: Final = Defects(found_within=7)


@DEFECTS.add(
    "refusals imported",
    "what a ledger refused stays refused when it is imported",
    "spec/merging.md",
    "a merge changes no meaning",
)
@patch_around(_LATE, "_execute_spend")
def _as_applied(real: Any, self: Any, entry: Any, first: Any, *rest: Any) -> Any:
    return real(self, entry, Verdict(code="applied"), *rest)


@DEFECTS.add(
    "resumed twice",
    "a waiting entry is executed once",
    "spec/merging.md",
    "nothing is applied twice",
)
@patch_around(_LATE, "_execute_waiting")
def _twice(real: Any, *given: Any) -> Any:
    return (real(*given), real(*given))[0]


@DEFECTS.add(
    "old vote keys",
    "a device that arrives gives up the vote keys that it published",
    "spec/merging.md",
    "one ledger for each vote key",
)
@patch_instead("p2pmed.replica.membership.migration:Migration", "_renew_keys")
def _keeps_keys(self: Any, effects: Any, home: Any, move: Any) -> Any:
    return self._keep(effects, replace(move, keyed=True))


def _not_for(name: str) -> Callable[[Any], Any]:
    return lambda original: (
        lambda self, entry, *rest: entry.kind != name and original(self, entry, *rest)
    )


DEFECTS.add(
    "nothing resumed",
    "an entry that waits is executed when the ledger can",
    "spec/merging.md",
    "progress",
    patch_to_skip("p2pmed.replica.ordering.deferred_entries:DeferredEntries", "_note"),
)
DEFECTS.add(
    "packs not imported",
    "all spends of a merged ledger are imported",
    "spec/merging.md",
    "no pack is back on the shelf",
    Patch(_LATE, "_is_to_import", _not_for("drug.dispense")),
)
DEFECTS.add(
    "last shipment lost",
    "what a revoked clinic shipped in good time counts where the revocation came first",
    "spec/merging.md",
    "no pack is back on the shelf",
    patch_to_skip("p2pmed.mesh.outcomes", "note_cut_off"),
)
DEFECTS.add(
    "any clock is believed",
    "a leap of the clock needs a second witness",
    "spec/merging.md",
    "one wrong clock moves no ledger",
    set_to("p2pmed.replica.ordering.block_time:TrustedTime", "leap_ms", 0),
)
DEFECTS.add(
    "tickets not imported",
    "a spend of any type is imported",
    "spec/merging.md",
    "as if one mesh had done it",
    Patch(_LATE, "_is_to_import", _not_for(TAKE.name)),
)
DEFECTS.add(
    "closed ledger awaited",
    "a device that missed several merges moves to the ledger that is open now",
    "spec/merging.md",
    "progress",
    Patch("p2pmed.replica.membership.migration", "open_ledger", lambda _: lambda _, each: each),
    found_within=10,
)


def play(seed: int, options: SeedOptions) -> SeedReport:
    """The scenario ``merge``."""
    with sown(DEFECTS[options.planted] if options.planted else InjectedDefect()):
        merges = Merges(seed)
        merges.play()
    return merges.report()
