"""The supply: packs of one county, villages that are cut off, somebody who copies, and a recall.

A seed's story:

1. villages of up to five devices found their own ledgers, and a hospital the county's. It takes in
   every pack, ``PACKS_EACH`` for each device, and a van brings some of them and the news;
2. every village is alone. Its devices hand packs out, while a device in each of them loses power.
   Somebody sells copies: a pack of one village is handed out, or scanned, in another one too.
   The hospital recalls a lot, of which nobody else hears;
3. the van goes round again, once to collect and once to tell;
4. then each pack is somewhere once, by the county's state. Whatever was spent twice is an open
   contradiction at both devices that spent it; a copy that was scanned is an alert where it was
   seen and where the real one lay; and each patient who got a pack of the recalled lot is on the
   list of the device that gave it.

With ``--nodes 50`` that is 10,000 packs.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from p2pmed.identity.sealing import WRAP_BYTES
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.supply.drugs.alerts import Move, Seen, SeenPack, impossible
from p2pmed.medical.supply.drugs.custody import Receive, Ship
from p2pmed.medical.supply.drugs.packs import Commission, Recall
from p2pmed.medical.supply.drugs.queries import holders_of_lot
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, Pack, PackState
from p2pmed.medical.supply.drugs.unlinkable_dispense import HandOver
from p2pmed.mesh.county import ANCHOR_TYPE
from p2pmed.mesh.discrepancies import open_discrepancies
from p2pmed.mesh.membership import member
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.scenario import SeedOptions, SeedReport, report_of, state_of
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.workload import EXPIRY_DAY, GTIN
from p2pmed.values import Value
from p2pmed.wire.codec import Wire

NODES_DEFAULT: Final = 12
NODES_MIN: Final = 5
VILLAGE_SIZE: Final = 5
"""At most."""
LOTS: Final = 5
RECALLED: Final = "L0"
GIVEN: Final = 12
"""Packs that each device hands out."""
SENT: Final = 20
"""Packs that each device gets; all others stay at the hospital."""
PACKS_EACH: Final = 200
FORM_MS_MAX: Final = 60_000
VISIT_MS_MAX: Final = 60_000
"""In which the van's news must be final in a village."""
ALONE_MS: Final = 1_000
"""Between what a village writes alone."""
READER_KEYS: Final = (WrappedKeys(grantee=bytes(16), wrapped=bytes(WRAP_BYTES + 16)),)
"""Nobody here opens whose a pack is."""


class Copied(Value, kw_only=True):
    """A pack with one number too many."""

    serial: str
    owner: SimNode
    seller: SimNode
    entry: bytes
    """By which it was handed out or scanned."""


class Supply:
    """One seed of the story."""

    def __init__(self, seed: int, *, nodes: int = 0, packs: int = PACKS_EACH) -> None:
        self.simulation = Simulation(seed)
        self._dice = seeded_random(seed, "supply")
        self._packs = packs
        clinics = max(nodes or NODES_DEFAULT, NODES_MIN) - 1  # and the hospital
        count = max(2, -(-clinics // VILLAGE_SIZE))
        starts = [number * clinics // count for number in range(count + 1)]
        self.villages = [self._village(range(*ends)) for ends in pairwise(starts)]
        self.clinics = [node for village in self.villages for node in village]
        self.simulation.separate(*self.villages)
        self.hospital: SimNode
        self._given: dict[str, tuple[SimNode, bytes]] = {}
        """By serial, who handed the real pack out, and the entry."""
        self._sold: list[Copied] = []
        self._scanned: list[Copied] = []

    def _village(self, numbers: Sequence[int]) -> list[SimNode]:
        policy = MeshPolicy(auto=True, size=len(numbers), engine="raft")
        return [
            self.simulation.add_node(f"clinic-{n}", policy=policy, place=f"county/{n}")
            for n in numbers
        ]

    # --- the story --------------------------------------------------------------------------

    def play(self) -> None:
        """All of it, until something breaks."""
        parts = (self.form, self.deliver, self.live_apart, self.travel, self.travel, self.check)
        for part in parts:
            part()
            if self.simulation.broken:
                return

    def form(self) -> None:
        """Each village founds its ledger, and the hospital the county's."""
        simulation = self.simulation
        if not simulation.run_until(lambda: all(each.home for each in self.clinics), FORM_MS_MAX):
            self.simulation.violated("progress", "no mesh formed")
            return
        self.hospital = simulation.add_node(
            "hospital",
            roles=("county", "hospital"),
            policy=MeshPolicy(follow=False),
            place="county",
        )
        simulation.separate(*self.villages, [self.hospital])
        simulation.run_for(ALONE_MS)
        simulation.found(self.hospital, [], engine="raft", name="county")
        if not simulation.run_until(lambda: self.hospital.home is not None, FORM_MS_MAX):
            self.simulation.violated("progress", "no county")

    def deliver(self) -> None:
        """Every pack is taken in once, and comes to the device that will have it."""
        self.travel()
        sent = {}
        for number, node in enumerate([*self.clinics, self.hospital]):
            serials = tuple(f"{number}-{pack}" for pack in range(self._packs))
            made = Commission(
                gtin=GTIN,
                lot=f"L{number % LOTS}",
                expiry=EXPIRY_DAY,
                serials=serials,
                maker=self.hospital.key,
            )
            self._write(self.hospital, made)
            units = tuple(Pack(gtin=GTIN, serial=serial) for serial in serials[:SENT])
            if node is not self.hospital:
                sent[node.name] = self._write(self.hospital, Ship(units=units, to=node.key))
        self.travel()
        for node in self.clinics:
            self._write(node, Receive(shipment=sent[node.name]))
        self.travel()

    def live_apart(self) -> None:
        """Packs are handed out, copies sold and scanned, and a lot is recalled far away."""
        simulation, dice = self.simulation, self._dice
        simulation.separate(*self.villages, [self.hospital])
        self._write(self.hospital, Recall(gtin=GTIN, lot=RECALLED, reason="mould"))
        for number, node in enumerate(self.clinics):
            village = next(each for each in self.villages if node in each)
            dark = dice.choice([each for each in village if each is not node])
            simulation.crash(dark)
            for pack in dice.sample(range(SENT), GIVEN):
                serial = f"{number}-{pack}"
                self._given[serial] = node, self._dispense(node, serial)
            self._copy(number)
            simulation.run_for(ALONE_MS)
            simulation.start(dark)
        simulation.run_for(FORM_MS_MAX // 2)

    def _copy(self, number: int) -> None:
        """Copies of this device's packs turn up in another village: one is sold, one only seen."""
        owner = self.clinics[number]
        others = [each for village in self.villages if owner not in village for each in village]
        seller, scanner = self._dice.choice(others), self._dice.choice(others)
        known = [serial for serial, (node, _) in self._given.items() if node is owner]
        serial = self._dice.choice(known)
        entry = self._dispense(seller, serial)
        self._sold.append(Copied(serial=serial, owner=owner, seller=seller, entry=entry))
        kept = next(
            serial for pack in range(SENT) if (serial := f"{number}-{pack}") not in self._given
        )
        seen = self._write(scanner, SeenPack(gtin=GTIN, serial=kept))
        self._scanned.append(Copied(serial=kept, owner=owner, seller=scanner, entry=seen))

    def _dispense(self, node: SimNode, serial: str) -> bytes:
        """As staff do who do not look at the screen."""
        body = HandOver(gtin=GTIN, serial=serial, told=READER_KEYS, note=None)
        return self._write(node, body, node.entropy.token(16))

    def travel(self) -> None:
        """The van goes from village to village, with the news of all that it saw before."""
        for village in self.villages:
            others = [each for each in self.villages if each is not village]
            self.simulation.separate([*village, self.hospital], *others)
            here = [*village, self.hospital]
            end = self.simulation.now + VISIT_MS_MAX
            while not self._are_even(here):
                if self.simulation.now > end:
                    self.simulation.violated(
                        "progress", f"no news in a minute: {state_of(self.simulation)}"
                    )
                    return
                self.simulation.run_for(ALONE_MS)

    def _are_even(self, here: Sequence[SimNode]) -> bool:
        """Whether all of them hold the same logs, and know that the county counts what is in them.

        Its anchors come last, and call for no others.
        """
        replicas = [node.replica for node in here if node.replica is not None]
        frontiers = [list(replica.logs.frontier()) for replica in replicas]
        if len(replicas) < len(here) or any(each != frontiers[0] for each in frontiers):
            return False
        entries = [
            entry
            for log_key, next_seq in frontiers[0]
            for entry in replicas[0].logs.entries(log_key, 0, next_seq)
            if entry.kind != ANCHOR_TYPE
        ]
        return all(replica.is_anchored(entry) for replica in replicas for entry in entries)

    @property
    def _total(self) -> int:
        """Packs of the clinics, and as many for the hospital itself."""
        return self._packs * (len(self.clinics) + 1)

    # --- what must hold ---------------------------------------------------------------------

    def check(self) -> None:
        """See the module's docstring, point 4."""
        self.simulation.check_everywhere()
        rows = [row for _, row in PACK_TABLE.scan(self.hospital.mesh.chain.state)]
        gone = sum(row.state is PackState.DISPENSED for row in rows)
        if (len(rows), gone) != (self._total, len(self._given)):
            self.simulation.violated(
                "each pack is somewhere once", f"{len(rows)} packs, {gone} given"
            )
        for copied in self._sold:
            for node in (copied.owner, copied.seller, self.hospital):
                if copied.entry not in set(_contradictions(node)):
                    self.simulation.violated(
                        "nothing is spent twice unseen", f"{node.name}: {copied.serial}"
                    )
        for copied in self._scanned:
            for node in (copied.owner, copied.seller, self.hospital):
                if copied.entry not in {each.id for each in _alerts(node)}:
                    self.simulation.violated(
                        "a copy alerts both places", f"{node.name}: {copied.serial}"
                    )
        for node in self.clinics:
            own = {serial for serial, (giver, _) in self._given.items() if giver is node}
            if self.clinics.index(node) % LOTS == 0 and own - set(_to_call(node)):
                self.simulation.violated("a recall finds the patients", node.name)

    def _write(self, node: SimNode, body: Wire, subject: bytes = b"") -> bytes:
        """The entry's id, once it is stored; it names what it follows, as ``Node.submit`` does."""
        follows = node.core.registry.of(body).follows(body, node.mesh.chain.state)
        refs = tuple(dict.fromkeys(filter(None, follows)))
        request = self.simulation.submit(node, Draft(body=body, subject=subject, refs=refs))
        self.simulation.run_until(lambda: request in self.simulation.replies, ALONE_MS)
        return self.simulation.replies[request].entries[-1].id

    def report(self) -> SeedReport:
        """What happened so far."""
        return report_of(
            self.simulation,
            "supply",
            notes={
                "packs": self._total,
                "packs handed out": len(self._given),
                "copies handed out": len(self._sold),
                "copies scanned": len(self._scanned),
            },
        )


def _contradictions(node: SimNode) -> Iterator[bytes]:
    """Entries that the node shows beside what they contradict."""
    for row in open_discrepancies(node.mesh.chain.state):
        yield from (row.first, row.second)
    for first, second, _ in node.core.anchoring.county_alarms():
        yield from (first, second)


def _alerts(node: SimNode) -> Iterator[Seen]:
    """Packs that were scanned where they cannot be, as the node shows them."""
    state, replica = node.mesh.chain.state, node.core

    def moved(step: bytes) -> Move | None:
        entry = replica.logs.find(step)
        by = member(state, entry.author) if entry is not None else None
        return Move(at=entry.envelope.wall, place=by.place) if entry and by else None

    return impossible(state, moved)


def _to_call(node: SimNode) -> Iterator[str]:
    """Serials of the recalled lot that the node knows to be with patients of its own."""
    for reach in holders_of_lot(node.mesh.chain.state, GTIN, RECALLED):
        yield from (serial for serial, _ in reach.dispensed)


def play(seed: int, options: SeedOptions) -> SeedReport:
    """The scenario ``supply``."""
    supply = Supply(seed, nodes=options.nodes)
    supply.play()
    return supply.report()
