"""Lone devices that are mostly switched off: their care, bundles, backups and credentials.

The parts of the scenario ``years``. Care is three small transaction types, one of each sort that a
ledger knows, which count how often each entry was executed.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

from p2pmed.consensus.interface import header_digest
from p2pmed.errors import CorruptRow
from p2pmed.identity.credentials import Validity, credentials_in
from p2pmed.identity.enrolment import make_request, open_request
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.ledger.state import Readable, View
from p2pmed.ledger.transaction import LogKey
from p2pmed.node.home.repair_logs import repair_all
from p2pmed.replica import events
from p2pmed.replica.maintenance.damage import damage_on
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.membership.vote_keys import forget_votes
from p2pmed.replica.replica import MUTED, Replica
from p2pmed.testing.clock import EPOCH_MS
from p2pmed.testing.disk import SimDisk
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.values import Value, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import NonNegativeInt, Wire
from p2pmed.world import Space, World

FLUSHED_MS: Final = 30
"""Time for a device to store and order what it was just given."""
_STEP, _TALLY = b"y/step/", b"y/tally/"


class Note(Wire):
    """A record: it counts as soon as it is stored."""

    item: NonNegativeInt


class Receive(Wire):
    """Custody: every ledger that orders it executes it."""

    item: NonNegativeInt


class Give(Wire):
    """A spend: step ``number`` in the life of an item, which needs the step before it."""

    item: NonNegativeInt
    number: NonNegativeInt


def steps_of(state: Readable, item: int) -> int:
    """How many steps of an item count in ``state``, its receipt included."""
    return len(state.get(_STEP + item.to_bytes(4, "big")) or b"")


def tally(state: Readable, entry_id: bytes) -> int:
    """How often ``state`` has executed an entry of care."""
    return len(state.get(_TALLY + entry_id) or b"")


def _check(act: Act[Any], view: View) -> Checked:
    is_early = steps_of(view, act.body.item) < getattr(act.body, "number", 0)
    return Rejection.MALFORMED if is_early else None


def _apply(act: Act[Any], view: View) -> None:
    view.put(_TALLY + act.entry.id, b"." * (tally(view, act.entry.id) + 1))
    if not isinstance(act.body, Note):
        view.put(
            _STEP + act.body.item.to_bytes(4, "big"), b"." * (1 + steps_of(view, act.body.item))
        )


CARE: Final[tuple[Kind[Any], ...]] = (
    Kind(name="years.note", body=Note, check=_check, apply=_apply, ordered=False),
    Kind(name="years.receive", body=Receive, check=_check, apply=_apply, everywhere=True),
    Kind(name="years.give", body=Give, check=_check, apply=_apply),
)


class Bundle(Value):
    """All that a device held: entries by log and seq, and each ledger's founding and blocks."""

    logs: dict[LogKey, dict[int, bytes]]
    ledgers: dict[bytes, tuple[bytes, list[bytes]]]


class Backup(Value):
    """A device's rows and credentials at one moment, and its entries and blocks for repairs."""

    rows: list[tuple[Space, bytes, bytes]]
    chain: tuple[bytes, ...]
    entries: Bundle
    made_ms: int


class LoneDevices(Simulation):
    """A simulation in which no two devices ever connect.

    The checks for one mesh do not apply, since disks go back in time. It checks instead that no
    ledger halts and that no height is signed twice. Devices in ``unsafe`` were restored as by
    0.3.0: they sign twice, and the halts that follow must end by themselves.
    """

    def __init__(self, seed: int) -> None:
        super().__init__(seed, extra_kinds=CARE, medicine=False)
        self._corrupt_disks: list[SimDisk] = []
        self.unsafe: set[bytes] = set()
        self._signed: dict[tuple[bytes, int], bytes] = {}

    @property
    def blocks(self) -> int:
        """How many blocks have become final, in all ledgers."""
        return len(self._signed)

    def rot(self, node: SimNode, space: Space, key: bytes) -> None:
        """Damage a row on a stopped device."""
        self.struck("rotten row")
        node.disk.rot(space, key)
        self._corrupt_disks.append(node.disk)

    def _honest(self, node: SimNode) -> bool:
        return False

    def has_power(self, number: int) -> bool:
        """To the network every device is off."""
        return False

    def _note(self, node: SimNode, notice: events.Notice) -> None:
        if isinstance(notice, events.Halted) and not self.unsafe:
            self.violated("never halted", f"{node.name}: {notice.reason}")
        if isinstance(notice, events.BlockFinalized):
            with node.disk.sound():
                stored = node.disk.durable_block(notice.ledger, notice.height)
            digest = header_digest(stored.block.header) if stored else b""
            is_other = self._signed.setdefault((notice.ledger, notice.height), digest) != digest
            if is_other and node.key not in self.unsafe:
                self.violated("no height is signed twice", f"{node.name}: {notice.height}")

    # --- a device's life --------------------------------------------------------------------

    def add_device(self, name: str, role: str, place: str, days: int) -> SimNode:
        """Enrol a device for ``days``, let it found its ledger, and switch it off."""
        validity = Validity(EPOCH_MS - DAY_MS, EPOCH_MS + days * DAY_MS)
        policy = MeshPolicy(auto=False, follow=False)
        node = self.add_node(name, roles=(role,), place=place, policy=policy, validity=validity)
        self.run_for(FLUSHED_MS)
        self.found(node, [node], name=name)
        self.run_for(2 * FLUSHED_MS)
        self.switch_off(node)
        return node

    def switch_on(self, node: SimNode) -> Replica | None:
        """Start a device as the real shell does, and let it settle; ``None`` if it failed."""
        if not node.up and (node.disk in self._corrupt_disks or damage_on(node.disk, 0).rows):
            self._corrupt_disks = [each for each in self._corrupt_disks if each is not node.disk]
            for _ in repair_all(node.disk, node.identity.network, node.clock.wall_ms()):
                node.disk.commit()
        muted = node.disk.get(Space.META, MUTED) is not None
        node.identity = replace(node.identity, muted=muted)
        self.start(node)
        self.run_for(FLUSHED_MS)
        return node.replica

    def switch_off(self, node: SimNode) -> None:
        """Cut the power; what is not flushed may be lost."""
        if node.up:
            self._power_off(node)

    def flush(self, node: SimNode) -> None:
        """Commit what was staged beside the core."""
        self.run_until(lambda: not node.flushing, FLUSHED_MS)
        node.disk.commit()

    def world_of(self, node: SimNode) -> World:
        """The clock and disk that a device's findings are made from."""
        return World(clock=node.clock, rng=node.rng, entropy=node.entropy, disk=node.disk)

    def enrol_again(self, node: SimNode, days: int) -> None:
        """Answer a stopped device's request again, with the network's key."""
        own, now = credentials_in(node.identity.chain)[-1], EPOCH_MS + self.now
        request = make_request(node.identity.keys, name=own.name, roles=own.roles, place=own.place)
        validity = Validity(now - DAY_MS, now + days * DAY_MS)
        answer = self._issuer.issue(open_request(request), validity=validity, entropy=self._entropy)
        self._begin_log(node, tuple(answer.chain))

    def _begin_log(self, node: SimNode, chain: tuple[bytes, ...]) -> None:
        old = node.identity
        node.identity = replace(
            old, chain=chain, incarnation=node.entropy.token(16), boot=old.boot + 1
        )

    # --- backups ----------------------------------------------------------------------------

    def back_up(self, node: SimNode) -> Backup:
        """What is durable on a running device."""
        with node.disk.sound():
            rows = [(space, *row) for space in Space for row in node.disk.durable_scan(space, b"")]
            entries = self.export(node)
        return Backup(rows, node.identity.chain, entries, node.clock.wall_ms())

    def restore(self, node: SimNode, backup: Backup, *, as_released: bool = False) -> None:
        """Give a stopped device a new disk. ``as_released``: as 0.3.0, after ``mesh resume``."""
        node.disk = SimDisk()
        for space, key, value in backup.rows:
            node.disk.stage(space, key, value)
        if as_released:
            self.unsafe.add(node.key)
        else:
            forget_votes(node.disk)
        node.disk.commit()
        self._begin_log(node, backup.chain)

    # --- bundles ----------------------------------------------------------------------------

    def export(self, node: SimNode) -> Bundle:
        """A bundle of all that a running device can read."""
        replica = node.core
        logs = {
            log_key: dict(_readable(replica, log_key, end))
            for log_key, end in replica.logs.frontier()
        }
        for log_key, entries in logs.items():  # above every seq, so that no import skips them
            entries.update(enumerate(replica.logs.carried_beside(log_key), 2**62))
        ledgers = {}
        for ledger, _ in replica.chains.heads():
            if (founding := replica.chains.founding(ledger)) is not None:
                blocks = [raw for _, raw in node.disk.durable_scan(Space.BLOCK, ledger)]
                ledgers[ledger] = codec.encode(founding), blocks
        return Bundle(logs, ledgers)

    def take_in(self, node: SimNode, bundle: Bundle, *, whole: bool = False) -> None:
        """Import a bundle, entries first. Unless ``whole``, most of what is here is skipped."""
        if (replica := node.replica) is None:
            return
        raws = tuple(
            raw
            for log_key, entries in bundle.logs.items()
            for seq, raw in entries.items()
            if whole
            or seq >= replica.logs.next_seq(log_key)
            or log_key in replica.snapshots.gaps.holes
        )
        if raws:
            self.command(node, lambda request: events.ImportEntries(request, raws))
            self.run_for(FLUSHED_MS)
        for ledger, (founding, blocks) in bundle.ledgers.items():
            known = 0 if whole else min(replica.chains.height(ledger), len(blocks))
            is_new = replica.chains.founding(ledger) is None
            if is_new or known < len(blocks) or self.unsafe:
                given = ledger, founding if is_new else b"", tuple(blocks[max(0, known - 1) :])
                self.command(node, lambda request: events.ImportChain(request, *given))  # noqa: B023
        self.run_for(FLUSHED_MS)


def _readable(replica: Replica, log_key: LogKey, end: int) -> Iterator[tuple[int, bytes]]:
    seq = 0
    while seq < end:
        raws: list[bytes] = []
        with suppress(CorruptRow):
            raws = replica.logs.read(log_key, seq, end, bytes_max=1 << 30)
        yield from enumerate(raws, seq)
        seq += len(raws) or 1
