"""Scrub the database: find corrupt rows before anybody needs them, and repair them.

Rule: a rotten entry is put in quarantine as a stub (``ledger/stubs.py``) under the id that the next
entry of its log names, or the log's tip; whatever fills it again must have that id and its author's
signature. A block is asked for again, and must be the one that the next block names. So a bit that
flips costs a question to a peer, and not the node.

All rows are read once after each start, a few at a time, and then once a day or so. An entry whose
row is missing counts as rotten: its key is. Whoever asks for a rotten one meanwhile is answered
later. Each is noted for the findings (``damage.py``).

Failure table:

==========================================  ==================================================
no peer has the entry                       its stub stays, and is told of as missing
nor any backup, and it is our own           its log goes on (``ledger/tombstones.py``)
no ledger here ordered it                   its log is ordered up to it, until it is back
the next entry is rotten too                the next one first, this one in the next round
an old block is asked for, and rotten       it is told of and not given; the node goes on
another row                                 it is told of, and repaired when the node starts next
                                            (``home/repair.py``); whoever reads it stops
==========================================  ==================================================
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Final

from p2pmed.engine import Instant
from p2pmed.errors import CorruptRow, CredentialError, DecodeError
from p2pmed.ledger.author_log import AuthorLog, entry_row_key
from p2pmed.ledger.history import holding, near_rows
from p2pmed.ledger.spans import places_in
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, StoredBlock
from p2pmed.ledger.stubs import StubReason, make_stub, stub_id, stub_why
from p2pmed.ledger.tombstones import tombstone_for
from p2pmed.ledger.transaction import LogKey, sign_entry
from p2pmed.replica import events
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.anchors.anchor_tracker import VillageBlocks
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import LinkUp
from p2pmed.replica.maintenance.damage import (
    SIGNED,
    TRIED,
    forget_repaired,
    note_damage,
    open_notes,
    sound_row,
    wanted_rows,
)
from p2pmed.replica.maintenance.snapshots import Snapshots
from p2pmed.replica.transfer.chains import ChainRequest
from p2pmed.wire import codec
from p2pmed.world import BULKY_SPACES, Disk, Space, is_bulky, rows_under

SWEPT: Final = (Space.BLOCK, Space.HISTORY, *(each for each in Space if each not in BULKY_SPACES))
"""Read after the entries, in this order."""
BLOCKS: Final = 16
"""Read, or asked of a new peer, in one go: they may be long."""
AWAITED_MAX: Final = 1_024
"""Rotten blocks that are asked for at once; a later round finds the others."""
ENTRIES: Final = 256
"""Read in one go: two milliseconds."""
ENTRY_BYTES: Final = 4_096
"""An entry counts once more for each so many of its bytes, so a go reads about a megabyte."""
FIRST_MS: Final = 100
LATER_MS: Final = 10_000
"""Between two goes, in the first round and later: a million entries in seven minutes, then in
eleven hours."""
ROUND_MS: Final = 60_000
SOON_MS: Final = 2_000
"""Between two rounds; soon, if one left something to the next."""


class Scrubbing(Component):
    """Reads all rows in rounds; if not ``active``, it finds only what peers ask for."""

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        *,
        active: bool,
        anchoring: AnchorRounds,
        snapshots: Snapshots,
        village_blocks: VillageBlocks,
    ) -> None:
        self._me, self._logs, self._chains = basics.me, basics.logs, basics.chains
        self._links, self._ledgers = basics.links, basics.ledgers
        self._anchoring, self._snapshots = anchoring, snapshots
        self._village_blocks = village_blocks
        self._disk = disk
        self._near = near_rows(disk)
        """What a seat has dropped is checked where it lies."""
        self._author_logs: list[AuthorLog] = []
        """Logs that this round has not read yet; the first from ``_seq`` on."""
        self._seq = 0
        self._parts: list[Space] = []
        """The spaces that this round has not read yet; the first from ``_key`` on."""
        self._key = b""
        self._awaited = self._wanted_blocks()
        """Damaged blocks that wait for a copy."""
        self._pace_ms = FIRST_MS
        self._left = False
        """Whether something rotten waits for the next round."""
        self.deadline: Instant | None = Instant(0) if active else None
        """When to read on."""
        self.found = 0
        """Rotten entries since the start."""

    def on_deadline(self, effects: StepEffects) -> None:
        """Read some entries, or rows of a ledger."""
        if not effects.due(self.deadline):
            return
        if not self._author_logs and not self._parts:
            self._author_logs, self._seq = list(self._logs), 0
            self._parts, self._key = list(SWEPT), b""
            effects.staged |= forget_repaired(self._disk, self._ledgers.time.wall_ms())
            self._awaited = self._wanted_blocks()
            for key in list(self._awaited)[-BLOCKS:]:
                self._set_aside(effects, CorruptRow(Space.BLOCK.name, key))
        while not self._author_logs and self._parts:
            self._sweep(effects)
            if self._key:  # a whole page; the ends of spaces are short
                break
        left = ENTRIES
        while self._author_logs and left > 0:
            author_log = self._author_logs[0]
            if self._seq < author_log.durable_next:
                left -= 1 + self._look(effects, author_log, self._seq) // ENTRY_BYTES
                self._seq += 1
            if self._seq >= author_log.durable_next:
                self._author_logs.pop(0)
                self._seq = 0
        pause_ms = self._pace_ms
        if not self._author_logs and not self._parts:
            pause_ms = SOON_MS if self._left else ROUND_MS
            self._pace_ms = FIRST_MS if self._left else LATER_MS
            self._left = False
        self.deadline = Instant(effects.now + pause_ms)

    def _wanted_blocks(self) -> dict[bytes, None]:
        return {key: None for space, key in wanted_rows(self._disk) if space is Space.BLOCK}

    def _sweep(self, effects: StepEffects) -> None:
        """Read a page of a space."""
        space, start, end = self._parts[0], self._key, b"\xff" * 512
        is_long = space is Space.BLOCK or (space is Space.STATE and is_bulky(space, start))
        limit = BLOCKS if is_long else ENTRIES
        try:
            rows = self._near.scan(space, start, end, limit=limit)
        except CorruptRow as rotten:
            self.quarantine(effects, rotten)
            self._key = rotten.key + b"\x00"
            return
        self._key = rows[-1][0] + b"\x00" if len(rows) == limit else b""
        if not self._key:
            self._parts.pop(0)

    def _look(self, effects: StepEffects, author_log: AuthorLog, seq: int) -> int:
        """Check one entry, and return how many bytes were read."""
        place = entry_row_key(author_log.number, seq)
        try:
            raw = self._near.get(Space.ENTRY, place)
            if raw is None and holding(self._near, Space.ENTRY, place):
                return 0
        except CorruptRow as rotten:
            if rotten.space == Space.HISTORY.name:  # the sweep tells of it
                return 0
            raw = None
        if raw is None:
            self.quarantine(effects, CorruptRow(Space.ENTRY.name, place))
            return 0
        snapshots = self._snapshots
        start, end = snapshots.gaps.holes.get(author_log.key, (0, 0))
        if stub_id(raw) and stub_why(raw) is StubReason.AWAITED and not start <= seq < end:
            snapshots.gaps.open_hole(
                author_log.key, seq, seq + 1
            )  # it lacks, and nobody asks for it
            effects.when_durable(snapshots.backfill.fill)
        return len(raw)

    def quarantine(self, effects: StepEffects, corrupt: CorruptRow) -> bool:
        """Ask for a rotten entry again; ``False`` if it is a row that nothing goes on without."""
        if corrupt.space != Space.ENTRY.name:
            return self._set_aside(effects, corrupt)
        number, seq = int.from_bytes(corrupt.key[:4], "big"), int.from_bytes(corrupt.key[4:], "big")
        author_log = next((each for each in self._logs if each.number == number), None)
        if (
            author_log is None or seq >= author_log.next_seq
        ):  # its key is rotten; its place is found empty
            self._disk.stage(Space.ENTRY, corrupt.key, None)
            effects.staged = True
            return True
        effects.staged |= note_damage(self._disk, Space.ENTRY, corrupt.key)
        name = self._name(author_log, seq)
        if name is None:
            self._left = True
            return True
        self.found += 1
        effects.notify(events.Alarm("rotten_entry", (name,), "it is fetched from a peer"))
        self._disk.stage(Space.ENTRY, corrupt.key, make_stub(name, StubReason.AWAITED))
        self._snapshots.gaps.open_hole(author_log.key, seq, seq + 1)
        effects.staged = True
        effects.when_durable(self._snapshots.backfill.fill)
        return True

    def _set_aside(self, effects: StepEffects, corrupt: CorruptRow) -> bool:
        """A row that is no entry: tell of it, and ask for it if it is a block."""
        then = "it is made again when the node starts next"
        is_block = corrupt.space == Space.BLOCK.name
        if is_block and len(self._awaited) >= AWAITED_MAX:
            return True
        if is_block:
            then = "it is fetched from a peer"
            self._awaited[corrupt.key] = None
            for peer in self._links:
                self._send_request(effects, peer, corrupt.key)
        effects.staged |= note_damage(self._disk, Space[corrupt.space], corrupt.key)
        effects.notify(events.Alarm("rotten_row", (), f"{corrupt.space}: {then}"))
        return is_block  # whoever needs an old block has other peers

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """Ask a new peer for rotten blocks: after a start they are found before any link is up."""
        for key in list(self._awaited)[-BLOCKS:]:
            self._send_request(effects, up.peer, key)

    def _send_request(self, effects: StepEffects, peer: bytes, key: bytes) -> None:
        ledger, height = key[:32], int.from_bytes(key[32:], "big")
        effects.send(peer, ChainRequest(ledger=ledger, height=height - 1), control=False)

    def take_blocks(self, effects: StepEffects, ledger: bytes, blocks: Sequence[bytes]) -> None:
        """Put blocks back that rotted; what does not hold is for ``Chains`` to blame.

        The highest first, which vouches for the one below it; also those that nobody has read yet.
        """
        if not self._awaited:
            return
        for raw in reversed(blocks):
            try:
                stored = codec.decode(raw, StoredBlock, limit=STORED_BYTES_MAX)
                key = ledger + stored.block.header.height.to_bytes(8, "big")
                is_lost = sound_row(self._disk, Space.BLOCK, key) is None
                if is_lost and self._chains.put_back(ledger, stored):
                    self._awaited.pop(key, None)
                    self._village_blocks.index(ledger, stored.block.header.height)
                    self._anchoring.moved(ledger, effects.now)
                    effects.staged = effects.work = True
            except CorruptRow:
                continue
            except DecodeError, CredentialError:
                return

    def give_up(self, rows: Collection[tuple[Space, bytes]]) -> None:
        """Stage that no backup has ``rows``. An entry of this device's own gets a tombstone."""
        now = self._ledgers.time.wall_ms().to_bytes(8)
        own = {author_log.number: author_log.key for author_log in self._logs.of_author(self._me)}
        for space, key, note in open_notes(self._disk):
            if space not in SIGNED or (space, key) not in rows or note not in (b"", TRIED):
                continue
            author_log = own.get(int.from_bytes(key[:4])) if space is Space.ENTRY else None
            if author_log and int.from_bytes(key[4:]):  # a log is nothing without its first entry
                with suppress(CorruptRow):  # the next attempt finds that repaired
                    self._sign_tombstone(author_log, key)
                    note_damage(self._disk, space, key, now)
            elif not self._links:
                note_damage(self._disk, space, key, TRIED)

    def _sign_tombstone(self, log_key: LogKey, place: bytes) -> None:
        logs, identity, seq = self._logs, self._ledgers.identity, int.from_bytes(place[4:])
        prev, lost = (logs.id_at(log_key, each) or b"" for each in (seq - 1, seq))
        index = rows_under(self._disk, Space.SUBJECT, b"")
        subject = next((key[:16] for key, _ in index if place in places_in(key)), b"")
        envelope = tombstone_for(log_key, seq, prev=prev, lost=lost, subject=subject)
        seed, network = identity.keys.signing_seed, identity.network
        logs.keep_branch(sign_entry(envelope, seed=seed, author=log_key.author, network=network))

    def _name(self, author_log: AuthorLog, seq: int) -> bytes | None:
        """The id of the entry at ``seq``, by who follows it."""
        if seq + 1 >= author_log.next_seq:
            return author_log.head
        try:
            after = self._logs.entry(author_log.key, seq + 1)
        except CorruptRow:
            return None
        if after is not None:
            return after.envelope.prev
        with suppress(CorruptRow):  # the next one is awaited too, and may never come
            place, index = (
                entry_row_key(author_log.number, seq),
                rows_under(self._disk, Space.ENTRY_ID, b""),
            )
            return next((name for name, at in index if at == place), None)
        return None
