"""The two ends of an anchor: what the county imports, and what a village learns from it.

``VillageBlocks`` reads certified village blocks with their bodies for the county's machine.
``AnchorWatch`` follows county ledgers that this node carries, and remembers how far each
author log is ordered there and how far each village ledger was executed there.

A transaction is *anchored* when a certified county block orders it and, if it was written to be
spent in a village's ledger, an anchor of the county covers the village block that decided it.
One whose type the county did not know, or that its village never ordered, is anchored when the
county has resumed it.

A village that does not carry the county's blocks gets its anchors with proofs
(``proofs.py``). An applied anchor says that the county has ordered all that the covered
blocks order, so there the anchor alone decides.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import Final

from p2pmed.consensus.interface import header_digest
from p2pmed.errors import CorruptRow, DecodeError
from p2pmed.gossip.messages import LogRange
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.author_log import is_copy_log, rows_of
from p2pmed.ledger.block import BlockBody, Tip, decode_block_body
from p2pmed.ledger.block_order import bodies_of, first_seq, is_ordered
from p2pmed.ledger.gaps import left_of
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.ledger.history import holding
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Readable
from p2pmed.ledger.stored_blocks import StoredBlock, newest_time_ms
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX
from p2pmed.mesh.copies import entries_taken_by
from p2pmed.mesh.county import ANCHOR_TYPE, BLOCKS_PER_ANCHOR_MAX, Anchor
from p2pmed.mesh.failed_spends import failed_in
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.outcomes import RESUME_TYPE, keeps_outcomes
from p2pmed.mesh.rule_changes import MeshRules
from p2pmed.mesh.seats import validator_keys
from p2pmed.quorum.certificate import Epoch
from p2pmed.replica.transfer.chains import LedgerChains
from p2pmed.values import Value
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.world import Disk, Space, rows_under

_HEIGHT: Final = b"watch height"
_LOG_KEY: Final = b"watch lane"
_VILLAGE: Final = b"watch village"
_PROVEN: Final = b"watch proven"
TIPS_READ: Final = 64
COUNTY_ROLES: Final = frozenset({"county", "hospital"})


def is_county(
    founding: FoundingProof, roles_of: Callable[[tuple[bytes, ...]], tuple[str, ...]]
) -> bool:
    """Whether every founder speaks with a county's or hospital's credential."""
    return all(COUNTY_ROLES.intersection(roles_of(chain)) for chain in founding.chains)


class _Block(Value):
    height: int
    time_ms: int
    digest: bytes
    entries: list[Entry]
    tips: list[tuple[LogKey, int]]
    verdict_root: bytes
    next_epoch: Epoch | None


def index_tips(disk: Disk, stored: StoredBlock) -> None:
    """Stage where the tips of a block end."""
    header = stored.block.header
    body = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
    for tip in body.tips:
        key = header.ledger + tip.log_key.to_bytes() + tip.seq.to_bytes(8, "big")
        disk.stage(Space.TIP, key, header.height.to_bytes(8, "big"))


def _rules_requested(entry: Entry, ledger: bytes, epoch: int) -> bytes:
    """The rules that ``entry`` asks this ledger to take after that epoch; else empty."""
    if entry.kind != "mesh.rules" or entry.envelope.ledger != ledger:
        return b""
    try:
        requested = codec.convert(entry.envelope.body, MeshRules)
    except DecodeError:
        return b""
    return requested.rules if requested.epoch == epoch else b""


class VillageBlocks:
    """Blocks of carried ledgers, as far as their bodies are here (``late_machine.History``)."""

    def __init__(self, disk: Disk, logs: AuthorLogs, chains: LedgerChains) -> None:
        self._disk = disk
        self._logs = logs
        self._chains = chains
        self._editions: dict[bytes, tuple[int, list[tuple[int, bytes]]]] = {}
        """By ledger: the answer of ``editions``, and the epoch in which it was found."""
        self._failed = (b"", 0), frozenset[bytes]()
        """The block that ``has_failed`` read last, by ledger and height, and its answer."""

    def blocks(self, ledger: bytes, start: int, height: int) -> Iterator[_Block]:
        """Blocks ``start < h <= height`` in order; stops where a body is not here."""
        for at in range(start + 1, height + 1):
            block = self._block(ledger, at)
            if block is None:
                return
            yield block

    def _block(self, ledger: bytes, height: int) -> _Block | None:
        stored = self._chains.block_at(ledger, height)
        if stored is None or self._chains.founding(ledger) is None:  # that may have been damaged
            return None
        body = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
        inherited = partial(self._inherited, ledger)
        entries = bodies_of(self._disk, self._logs, ledger, body, lost=True, inherited=inherited)
        if entries is None:
            return None
        return _Block(
            height=height,
            time_ms=body.summary.time,
            digest=header_digest(stored.block.header),
            entries=entries,
            tips=[(tip.log_key, tip.seq) for tip in body.tips],
            verdict_root=body.summary.verdicts,
            next_epoch=body.next_epoch,
        )

    def _inherited(self, ledger: bytes, tip: Tip) -> int:
        """Where a restarted ledger goes on in a log that it orders for the first time."""
        ends = self._chains.restarted_from(ledger).items()
        ordered = (self._ordered(predecessor, tip.log_key, height) for predecessor, height in ends)
        return max((seq for seq in ordered if seq <= tip.seq), default=0)

    def body(self, ledger: bytes, height: int) -> BlockBody | None:
        """Summary and tips of a block, without reading its entries; ``None`` if it is not here."""
        stored = self._chains.block_at(ledger, height)
        return (
            decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
            if stored
            else None
        )

    def find(self, entry_id: bytes) -> Entry | None:
        """An entry whose body is here, also in the other branch of a forked log."""
        entry, place = self._logs.find(entry_id), self._logs.place(entry_id)
        if entry is not None or place is None:
            return entry
        branch = self._logs.branch(place[0], place[1], place[1], entry_id)
        return branch[0] if branch else None

    def place(self, entry_id: bytes) -> tuple[LogKey, int] | None:
        """The log and seq of an entry, also of one whose body is not here."""
        return self._logs.place(entry_id)

    def height(self, ledger: bytes) -> int:
        """The height of the last block of ``ledger`` that is here."""
        return self._chains.height(ledger)

    def line(self, ledger: bytes) -> tuple[bytes, ...]:
        """A ledger and those that it succeeds, the oldest last."""
        found = [ledger]
        while (founding := self._chains.founding(found[-1])) and founding.genesis.predecessor:
            found.append(founding.genesis.predecessor)
        return tuple(found)

    def first_verdict(self, home: bytes, entry_id: bytes) -> str:
        """Why a decided block of the home ledger refused an entry; empty if none did."""
        raw = self._disk.get(Space.VERDICT, home + entry_id)
        return "" if raw is None else str(cbor.decode(raw)[0])

    def has_failed(self, rules: Registry, entry_id: bytes) -> bool:
        """Whether the ledger that an entry was written for refused it for an error in its rules."""
        entry = self.find(entry_id)
        if entry is None or not (height := self.height_of(ledger := entry.envelope.ledger, entry)):
            return False
        if self._failed[0] != (ledger, height) and (block := self._block(ledger, height)):
            self._failed = (
                (ledger, height),
                failed_in(rules, ledger, block.entries, block.verdict_root),
            )
        return entry_id in self._failed[1]

    def epoch_at(self, ledger: bytes, height: int) -> Epoch:
        """The seats that certified a block which is here."""
        epochs = self._chains.epochs(ledger)
        assert epochs is not None
        return epochs.at(height)

    def ordered_below(self, ledger: bytes, entry_id: bytes, height: int) -> bool:
        """Whether ``ledger`` ordered an entry in a block below ``height``."""
        place = self._logs.place(entry_id)
        if place is not None and place[1] < self._ordered(ledger, place[0], height - 1):
            return True
        # A village that syncs by need executes it where it orders the take that names it.
        for log in (each.key for each in self._logs if is_copy_log(each.key)):
            takes = self._logs.entries(log, 0, self._ordered(ledger, log, height - 1))
            if any(each.id == entry_id for take in takes for each in entries_taken_by(take)):
                return True
        return False

    def is_ordered(self, entry_id: bytes, state: Readable) -> bool:
        """Whether the home ledger, in this state, has ordered an entry with its log."""
        return is_ordered(self._disk, self._logs, entry_id, state)

    def ordered_next(self, ledger: bytes, log_key: LogKey) -> int:
        """The first seq of a log that ``ledger`` has not ordered, as far as known here."""
        return self._ordered(ledger, log_key, None)

    def editions(self, ledger: bytes) -> list[tuple[int, bytes]]:
        """The rules that a carried ledger has had, each with the first height that it judged.

        Its verdicts are not known here, so a ``mesh.rules`` in a seal is believed.
        """
        founding, epoch = self._chains.founding(ledger), self._chains.epoch(ledger)
        if founding is None or epoch is None:
            return []
        number, known = self._editions.get(ledger, (-1, []))
        if number == epoch.number:
            return known
        found, whole = [(0, founding.genesis.rules)], True
        for seal in self._chains.seals(ledger, self._chains.height(ledger)):
            header = seal.block.header
            for tip in decode_block_body(seal.block.content, limit=BLOCK_CONTENT_BYTES_MAX).tips:
                epochs = self._chains.epochs(ledger)
                is_validator = epochs is not None and tip.author in validator_keys(
                    epochs.at(header.height)
                )
                whole &= not is_validator or self._logs.next_seq(tip.log_key) > tip.seq
                start = first_seq(self._disk, ledger, tip)
                entries = self._logs.undropped(tip.log_key, start, tip.seq + 1)
                requested = (_rules_requested(entry, ledger, header.epoch) for entry in entries)
                found += [(header.height + 1, rules) for rules in requested if rules]
        if whole:
            self._editions[ledger] = epoch.number, found
        return found

    def written(self, ledger: bytes, log_key: LogKey, kind: str) -> Iterator[tuple[Entry, int]]:
        """A log's entries of one type that ``ledger`` has ordered, each with its height."""
        log, name = self._logs.author_log(log_key), kind.encode("ascii")
        if log is None:
            return
        for seq, raw in enumerate(rows_of(self._disk, log, 0, log.durable_next)):
            entry = self._logs.entry(log_key, seq) if raw is not None and name in raw else None
            if entry is not None and entry.kind == kind and (at := self.height_of(ledger, entry)):
                yield entry, at

    def lacking(self, ledger: bytes, height: int) -> list[LogRange]:
        """The entries that a block orders and that are not here, one by one; none if it is not."""
        stored = self._chains.block_at(ledger, height)
        if stored is None:
            return []
        return [
            LogRange(author=tip.author, incarnation=tip.incarnation, start=seq, end=seq + 1)
            for tip in decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX).tips
            for seq in range(first_seq(self._disk, ledger, tip), tip.seq + 1)
            if not self._logs.read(tip.log_key, seq, seq + 1, bytes_max=1)
        ]

    def height_of(self, ledger: bytes, entry: Entry) -> int | None:
        """The height at which a carried ledger orders ``entry`` itself, as far as known here."""
        start = ledger + entry.log_key.to_bytes() + entry.seq.to_bytes(8, "big")
        end = ledger + entry.log_key.to_bytes() + b"\xff" * 9
        rows = self._disk.scan(Space.TIP, start, end, limit=1)
        if not rows:
            return None
        height = int.from_bytes(rows[0][1], "big")
        log = self._logs.author_log(entry.log_key)
        if log is None or not log.frozen:
            return height
        block = self._block(ledger, height)  # another branch may stand there
        return height if block and any(each.id == entry.id for each in block.entries) else None

    def before(self, device: bytes, entry: Entry) -> list[tuple[LogKey, int]]:
        """How far carried ledgers ordered the logs of ``device`` up to ``entry``.

        Where one has not ordered that yet, all that it did order came before.
        """
        return [
            (log.key, self._ordered(ledger, log.key, self.height_of(ledger, entry)))
            for log in self._logs.of_author(device)
            for ledger, _ in self._chains.heads()
        ]

    def _ordered(self, ledger: bytes, log_key: LogKey, height: int | None) -> int:
        """The first seq of a log that blocks up to ``height`` do not order; ``None``: any."""
        start = ledger + log_key.to_bytes()
        end = start + b"\xff" * 9
        while rows := self._disk.scan(Space.TIP, start, end, limit=TIPS_READ, reverse=True):
            for key, at in rows:
                if height is None or int.from_bytes(at, "big") <= height:
                    return int.from_bytes(key[-8:], "big") + 1
            end = rows[-1][0]
        return 0

    def lacks(
        self, ledger: bytes, entry: Entry, of: Callable[[LogKey], bool] | None = None
    ) -> bool:
        """Whether not all is here that ``ledger`` ordered up to ``entry``, or not even that block.

        Of what it ordered before, the last ``BLOCKS_PER_ANCHOR_MAX`` blocks tell.
        With ``of``, only those logs count.
        """
        end = self.height_of(ledger, entry)
        if end is None:
            return True
        for height in range(end, max(0, end - BLOCKS_PER_ANCHOR_MAX), -1):
            if holding(self._disk, Space.BLOCK, ledger + height.to_bytes(8, "big")):
                break  # it is anchored, and so is all below it
            stored = self._chains.block_at(ledger, height)
            if stored is None:
                continue
            body = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
            short = (
                tip.log_key for tip in body.tips if self._logs.next_seq(tip.log_key) <= tip.seq
            )
            if any(of is None or of(log_key) for log_key in short):
                return True
        return False

    def index(self, ledger: bytes, height: int) -> None:
        """Stage where the tips of a carried block end, for the questions above."""
        stored = self._chains.block_at(ledger, height)
        if stored is not None:
            index_tips(self._disk, stored)


class _Reached(Value):
    """The last believed anchor of one village."""

    height: int
    start: int
    author: bytes

    def continues(self, start: int, author: bytes) -> bool:
        """Whether an anchor of ``author`` that begins at ``start`` comes after this one."""
        if author == self.author:
            return start >= self.start
        return start >= self.height


class _Proven(Wire):
    """The highest anchor of one village that came with a proof."""

    height: NonNegativeInt
    head: Bytes32
    waiting: tuple[str, ...] | None
    """Types that the county could not execute yet; ``None``: any."""


def county_heard_ms(disk: Disk, village: bytes) -> int | None:
    """How recent the news from any county is; ``None`` if nothing has come from one.

    That is the time of its newest block here or, for a village that gets no county blocks, of the
    village's own block that a county is proven to have anchored.
    """
    times = []
    with suppress(CorruptRow):
        for key, _ in rows_under(disk, Space.LOCAL, _HEIGHT):
            times.append(newest_time_ms(disk, key))
        for key, raw in rows_under(disk, Space.LOCAL, _PROVEN):
            if key.endswith(village):
                times.append(newest_time_ms(disk, village, codec.decode(raw, _Proven).height))
    return max(times, default=0) or None


class AnchorWatch:
    """What this node knows of one county ledger that it carries.

    The ledger is not executed here, so verdicts are not known: an anchor is believed if a
    county's or hospital's device wrote it, it goes on where the one before ended, and the
    village's block that it names is the one that is here. A writer waits for the verdict on its
    anchor before it writes the next: one that begins again where its last began says that
    the last was refused, and one that begins beyond what is known here says that another was not.

    Rows of ``Space.LOCAL``: ``watch height`` + ledger -> height; ``watch lane`` + ledger + log ->
    next seq (8), last id; ``watch village`` + ledger + village -> height (8),
    where that anchor began (8), its author (32); ``watch proven`` + ledger + village ->
    ``_Proven``.
    """

    def __init__(
        self,
        *,
        ledger: bytes,
        disk: Disk,
        logs: AuthorLogs,
        chains: LedgerChains,
        villages: VillageBlocks,
        registry: Registry,
        speaks: Callable[[LogKey], bool],
    ) -> None:
        self.ledger = ledger
        self._disk = disk
        self._logs = logs
        self._chains = chains
        self._registry = registry
        self._speaks = speaks
        self._blocks = villages
        self._resumed: dict[bytes, None] | None = None
        """Entries that the county resumed; sought when somebody first asks."""
        self._early: dict[tuple[bytes, int], int] = {}
        """By village and county height: up to where the village was anchored below that."""
        self.height = 0
        """County blocks taken in."""
        self._ordered: dict[LogKey, tuple[int, bytes]] = {}
        self._villages: dict[bytes, _Reached] = {}
        self._proven: dict[bytes, _Proven] = {}
        self._load()

    def _load(self) -> None:
        raw = self._disk.get(Space.LOCAL, _HEIGHT + self.ledger)
        self.height = int.from_bytes(raw or b"", "big")
        for key, value in self._rows(_LOG_KEY + self.ledger):
            self._ordered[LogKey.from_bytes(key)] = (int.from_bytes(value[:8], "big"), value[8:])
        for key, value in self._rows(_PROVEN + self.ledger):
            self._proven[key] = codec.decode(value, _Proven)
        for key, value in self._rows(_VILLAGE + self.ledger):
            height, start = value[:8], value[8:16]
            self._villages[key] = _Reached(
                int.from_bytes(height, "big"), int.from_bytes(start, "big"), value[16:]
            )

    def _rows(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        start = prefix
        while True:
            rows = self._disk.scan(Space.LOCAL, start, prefix + b"\xff" * 49, limit=512)
            for key, value in rows:
                yield key[len(prefix) :], value
            if len(rows) < 512:
                return
            start = rows[-1][0] + b"\x00"

    def advance(self) -> list[Anchor]:
        """Take in further county blocks, as far as the county's own entries are here."""
        anchors: list[Anchor] = []
        while (stored := self._chains.block_at(self.ledger, self.height + 1)) is not None:
            body = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
            news: list[Entry] = []
            for tip in body.tips:
                if self._logs.next_seq(tip.log_key) and not self._speaks(tip.log_key):
                    continue  # a village's log: no anchor is in it, and it need not be here
                start, _ = self._ordered.get(tip.log_key, (0, b""))
                entries = left_of(self._disk, self._logs, tip.log_key, start, tip.seq, tip.id)
                if entries is None:
                    return anchors
                news += [entry for entry in entries if entry.kind in (ANCHOR_TYPE, RESUME_TYPE)]
            for tip in body.tips:
                self._ordered[tip.log_key] = (tip.seq + 1, tip.id)
                row = (tip.seq + 1).to_bytes(8, "big") + tip.id
                self._disk.stage(Space.LOCAL, _LOG_KEY + self.ledger + tip.log_key.to_bytes(), row)
            if self._resumed is not None:
                self._resumed |= {
                    r: None for e in news if e.kind == RESUME_TYPE for r in e.envelope.refs
                }
            anchors += [anchor for entry in news if (anchor := self._believed(entry)) is not None]
            self.height += 1
            height = self.height.to_bytes(8, "big")
            self._disk.stage(Space.LOCAL, _HEIGHT + self.ledger, height)
        return anchors

    def _believed(self, entry: Entry) -> Anchor | None:
        """The anchor in ``entry``, noted; ``None`` if it is none that the county can have meant."""
        anchor = self._registry.body(entry)
        if not isinstance(anchor, Anchor) or not self._speaks(entry.log_key):
            return None
        if entry.envelope.ledger not in (b"", self.ledger):
            return None  # written before a restore: this ledger only carries it
        known = self._villages.get(anchor.ledger, _Reached(0, 0, b""))
        if anchor.height <= anchor.start or not known.continues(anchor.start, entry.author):
            return None
        stored = self._chains.block_at(anchor.ledger, anchor.height)
        if stored is not None and header_digest(stored.block.header) != anchor.head:
            return None
        self._villages[anchor.ledger] = _Reached(anchor.height, anchor.start, entry.author)
        row = anchor.height.to_bytes(8, "big") + anchor.start.to_bytes(8, "big") + entry.author
        self._disk.stage(Space.LOCAL, _VILLAGE + self.ledger + anchor.ledger, row)
        return anchor

    def note_proven(self, anchor: Anchor, waiting: tuple[str, ...] | None) -> None:
        """Keep an anchor that the county is proven to have applied, if it is the highest."""
        known = self._proven.get(anchor.ledger)
        if known is None or known.height <= anchor.height:
            row = self._proven[anchor.ledger] = _Proven(anchor.height, anchor.head, waiting)
            self._disk.stage(Space.LOCAL, _PROVEN + self.ledger + anchor.ledger, codec.encode(row))

    def awaited_height(self, ledger: bytes) -> int:
        """The height that a village's highest proven anchor names, whether or not it is here."""
        proven = self._proven.get(ledger)
        return proven.height if proven else 0

    def proven_height(self, ledger: bytes) -> int:
        """The height of a village's highest proven anchor, if its block is the one that is here."""
        proven = self._proven.get(ledger)
        stored = self._chains.block_at(ledger, proven.height) if proven else None
        is_ours = proven and stored and header_digest(stored.block.header) == proven.head
        return proven.height if proven and is_ours else 0

    def covers(self, entry: Entry, *, whatever_type: bool = False) -> bool:
        """Whether a proven anchor says that the county has ordered ``entry`` and knew its type."""
        log = self._logs.author_log(entry.log_key)
        if log is not None and log.forked_at is not None and entry.seq >= log.forked_at:
            return False  # the county may have ordered the other branch
        return any(
            (whatever_type or (proven.waiting is not None and entry.kind not in proven.waiting))
            and 0 < (self._blocks.height_of(ledger, entry) or 0) <= self.proven_height(ledger)
            for ledger, proven in self._proven.items()
        )

    def covers_resuming(self, entry: Entry) -> bool:
        """Whether a proven anchor covers a county's ``entry.resume`` that names ``entry``."""
        return any(
            entry.id in each.envelope.refs and self.covers(each, whatever_type=True)
            for log in self._logs
            if self._speaks(log.key)
            for each in self._logs.of_kinds(log.key, 0, log.next_seq, (RESUME_TYPE,))
        )

    def orders(self, entry: Entry) -> bool:
        """Whether the county has ordered ``entry`` itself."""
        next_seq, last = self._ordered.get(entry.log_key, (0, b""))
        if entry.seq >= next_seq:
            return False
        log = self._logs.author_log(entry.log_key)
        if log is None or not log.frozen:
            return True
        branch = self._logs.branch(entry.log_key, entry.seq, next_seq - 1, last)
        return branch is not None and branch[0].id == entry.id

    def knew(self, entry: Entry) -> bool:
        """Whether the county's rules had the entry's type when it ordered it."""
        editions = self._blocks.editions(self.ledger)
        if self._has_type(editions[0][1], entry):
            return True
        height = self._blocks.height_of(self.ledger, entry) or 0
        return self._has_type([rules for at, rules in editions if at <= height][-1], entry)

    def _has_type(self, rules: bytes, entry: Entry) -> bool:
        """Rules that this program does not know are taken to be newer than its own."""
        known = kinds_for_edition(self._registry, rules)
        return known is None or known.find(entry.kind, entry.envelope.kind_version) is not None

    def has_resumed(self, entry: Entry) -> bool:
        """Whether the county has executed the entry by ``entry.resume``."""
        if self._resumed is None:
            found = (each for each, at in self._written(RESUME_TYPE) if at <= self.height)
            self._resumed = {ref: None for each in found for ref in each.envelope.refs}
        return entry.id in self._resumed

    def anchored_before_resuming(self, entry: Entry) -> bool:
        """Whether an anchor executed a spend whose type the county had learnt only meanwhile.

        Editions before 6 did that, and kept no note of it.
        """
        editions = self._blocks.editions(self.ledger)
        begin = next((at for at, rules in editions if self._has_type(rules, entry)), None)
        known = ((at, kinds_for_edition(self._registry, rules)) for at, rules in editions)
        end = next((at for at, rules in known if rules is None or keeps_outcomes(rules)), None)
        village = entry.envelope.ledger
        height = self._blocks.height_of(village, entry)
        if begin is None or begin == end or height is None:
            return False
        last = self.village_height(village) if end is None else self._anchored_below(village, end)
        return self._anchored_below(village, begin) < height <= last

    def _anchored_below(self, village: bytes, height: int) -> int:
        if (village, height) not in self._early:
            bodies = (self._registry.body(e) for e, at in self._written(ANCHOR_TYPE) if at < height)
            reached = [a.height for a in bodies if isinstance(a, Anchor) and a.ledger == village]
            self._early[village, height] = max(reached, default=0)
        return self._early[village, height]

    def _written(self, kind: str) -> Iterator[tuple[Entry, int]]:
        for log in self._logs:
            if self._speaks(log.key):
                yield from self._blocks.written(self.ledger, log.key, kind)

    def village_height(self, ledger: bytes) -> int:
        """Height up to which the county has executed a village's ledger."""
        known = self._villages.get(ledger)
        return max(known.height if known else 0, self.proven_height(ledger))
