"""What a new state of a ledger is made of, and the proof that it is whole; wherever it comes from.

A node that is far behind does not execute the past. Blocks come as they always do
(``replica/transfer/chains.py``, or a stick), and vouch for all that is gathered here:

==============  =============================================================================
what            counts when
==============  =============================================================================
an *ordering*   its ids and verdicts give the two roots of the block at its height
a part          it has the hash that the outline names
the outline     each part ends before the next begins, and the sum of all is the root in the
                block at its height
==============  =============================================================================

Rule: nothing that is executed, shown or voted on changes before the last of these holds. Parts are
kept under their hash until then, so that a cut, a restart, or another giver costs only what changed
since; parts that this node's old state has are not wanted at all.

A ledger may follow others, whose quorum was lost: its *line* are these, the oldest first, each with
the last height that counts. Their orderings are laid as well: logs begin there. Their states are
not needed, for the last one's has all that is left of them.

Byte-exact: ``spec/snapshot.md``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import pairwise
from typing import Final

from p2pmed.errors import CredentialError, DecodeError
from p2pmed.ledger import lthash
from p2pmed.ledger.author_log import entry_row_key
from p2pmed.ledger.block import BlockBody, decode_block_body
from p2pmed.ledger.block_order import Ordering, check_ordering, first_seq
from p2pmed.ledger.execution import TIP_ROWS
from p2pmed.ledger.inheritance import bequeath
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.parts import Part, PartRef, Read, Row, open_part, pack, read_part
from p2pmed.ledger.stored_blocks import StoredBlock
from p2pmed.ledger.transaction import LOST, LogKey
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX
from p2pmed.wire import cbor, codec
from p2pmed.wire.hashing import hash_bytes
from p2pmed.world import Disk, Space

PARTS_MAX: Final = 65_536
"""Of one state: four gigabytes."""
SUM_BYTES: Final = 2_048
"""Of a part's share of the sum, which stands before it on the disk."""
_ORDERED: Final = b"ordered"
"""Row of ``Space.LOCAL``, before a ledger's id: the height up to which orderings were taken."""

BlockAt = Callable[[bytes, int], StoredBlock | None]
Line = Sequence[tuple[bytes, int]]
"""Ledgers that follow each other, and the last height of each that counts; of the last one any."""


class Forked(Exception):
    """A log that is here is not the one that the ledger ordered."""


class Gathering:
    """One state on its way. ``own`` reads that of the line's first ledger after ``executed``."""

    def __init__(
        self,
        *,
        disk: Disk,
        logs: AuthorLogs,
        line: Line,
        block_at: BlockAt,
        own: Read,
        executed: int,
    ) -> None:
        self.ledger = line[-1][0]
        self.height = 0
        """Of the state that is gathered; 0 until somebody told of one."""
        self.outline: list[PartRef] = []
        self.following: bytes | None = b""
        """Where the outline goes on; ``None`` when it is whole."""
        self.lacking: dict[bytes, PartRef] = {}
        """Parts that are told of and not here, by hash."""
        self._disk = disk
        self._logs = logs
        self.line = tuple(line)
        self._line = list(line)
        self._block_at = block_at
        self._own = own
        self._ordered = max(executed, self._noted(line[0][0]) or 0)
        self._pass_on()

    # --- the outline and its parts ----------------------------------------------------------

    def begin(self, height: int) -> None:
        """Forget what was told; the parts of the state after ``height`` follow."""
        self.height, self.following = height, b""
        self.outline, self.lacking = [], {}

    def tell(self, parts: Sequence[PartRef], following: bytes) -> None:
        """The next parts, and where those after them begin. Raises ``DecodeError``."""
        if len(self.outline) + len(parts) > PARTS_MAX:
            raise DecodeError(f"a state of more than {PARTS_MAX} parts")
        starts = [part.start for part in (*self.outline[-1:], *parts)]
        if following:
            starts.append(following)
        if any(one >= other for one, other in pairwise(starts)):
            raise DecodeError("parts of a state that are not in order")
        for part in parts:
            self.outline.append(part)
            if self._disk.get(Space.PART, part.hash) is None and not self._is_own(part):
                self.lacking[part.hash] = part
        self.following = following or None

    def _is_own(self, part: PartRef) -> bool:
        """Whether this node's old state has the part; it is then kept like one that came."""
        raw = pack(read_part(self._own, part.start)[0])
        if hash_bytes(raw) != part.hash:
            return False
        self._keep(part, raw)
        return True

    def _keep(self, part: PartRef, raw: bytes) -> None:
        _, total = open_part(raw, part)
        self._disk.stage(Space.PART, part.hash, lthash.to_bytes(total) + raw)

    def keep(self, name: bytes, raw: bytes) -> None:
        """Take the part with this hash, if it lacks. Raises ``DecodeError``."""
        part = self.lacking.get(name)
        if part is not None:
            self._keep(part, raw)
            del self.lacking[name]

    @property
    def is_missing_any(self) -> bool:
        """Whether parts that are told of are not here, or the block that vouches for them."""
        return bool(self.lacking) or self._block_at(self.ledger, self.height) is None

    # --- orderings --------------------------------------------------------------------------

    @property
    def awaited(self) -> tuple[bytes, int] | None:
        """The ledger, and the height above which its orderings lack; ``None`` if none do."""
        ledger, end = self._line[0]
        if len(self._line) == 1 and self._ordered >= self.height:
            return None
        assert len(self._line) == 1 or self._ordered < end  # else it was passed on
        return ledger, self._ordered

    def lay(self, ledger: bytes, orderings: Sequence[Ordering]) -> bool:
        """Note what the next blocks of ``ledger`` order; others are passed over.

        ``False`` if a block, or the beginning of a log, has to come first, by other ways.
        Raises ``CredentialError`` if one does not hold, and ``Forked``.
        """
        for ordering in orderings:
            if self.awaited != (ledger, ordering.height - 1):
                continue
            stored = self._block_at(ledger, ordering.height)
            if stored is None or not self._lay(ledger, ordering, _body(stored)):
                return False
            self._ordered = ordering.height
            self._note(ledger, ordering.height)
            self._pass_on()
        return True

    def _noted(self, ledger: bytes) -> int | None:
        raw = self._disk.get(Space.LOCAL, _ORDERED + ledger)
        return None if raw is None else int.from_bytes(raw, "big")

    def _note(self, ledger: bytes, height: int) -> None:
        self._disk.stage(Space.LOCAL, _ORDERED + ledger, height.to_bytes(8, "big"))

    def _pass_on(self) -> None:
        """Where a ledger of the line ends, its heir begins with what it had ordered."""
        while len(self._line) > 1 and self._ordered >= self._line[0][1]:
            predecessor, end = self._line.pop(0)
            heir = self._line[0][0]
            if self._noted(heir) is None:
                bequeath(self._disk, predecessor, end, heir)
                self._note(heir, 0)
            self._ordered = self._noted(heir) or 0

    def _lay(self, ledger: bytes, ordering: Ordering, body: BlockBody) -> bool:
        """Note what a block orders, with stubs for what is not here.

        ``False`` if one of its logs has not begun here. Raises ``Forked``.
        """
        if any(self._logs.author_log(tip.log_key) is None for tip in body.tips):
            return False
        starts = [first_seq(self._disk, ledger, tip) for tip in body.tips]
        if not all(
            self._connects(tip.log_key, seq) for tip, seq in zip(body.tips, starts, strict=True)
        ):
            raise Forked
        missing = False
        placed = list(check_ordering(ordering, body, starts))
        lost = {each.index: each.other for each in ordering.refused if each.code == LOST}
        for index, (tip, seq, ordered) in enumerate(placed):
            log, entry_id = self._logs.author_log(tip.log_key), lost.get(index) or ordered
            assert log is not None
            if seq < log.next_seq:
                if self._logs.id_at(tip.log_key, seq) != entry_id:
                    raise Forked
                missing = missing or self._logs.entry(tip.log_key, seq) is None
                continue
            missing = True
            self._logs.stage_stub(entry_row_key(log.number, seq), entry_id)
        height = ordering.height.to_bytes(8, "big")
        for tip in body.tips:
            key = ledger + tip.log_key.to_bytes() + tip.seq.to_bytes(8, "big")
            self._disk.stage(Space.TIP, key, height)
        if missing:
            self._disk.stage(Space.ORDER, ledger + height, codec.encode(ordering))
        for each, name in ((each, ordering.names()[each.index]) for each in ordering.refused):
            verdict = cbor.encode([each.code, each.other])
            self._disk.stage(Space.VERDICT, ledger + name, verdict)
        return True

    def _connects(self, log_key: LogKey, start: int) -> bool:
        """Whether the log that is here goes on to ``start`` as its ledger ordered it.

        Of a forked log the ledger may have ordered a branch that stands beside the log.
        """
        log = self._logs.author_log(log_key)
        assert log is not None  # looked at before
        if not log.frozen or start < log.next_seq:
            return True  # in the second case the names are compared
        key = TIP_ROWS + log_key.to_bytes()
        rows, _ = self._own(key, 1)
        if not rows or rows[0][0] != key or int.from_bytes(rows[0][1][:8], "big") != start:
            return True  # stubs that were laid before lead there
        last = rows[0][1][8:]
        return (log.next_seq, log.head) == (start, last)

    # --- the end ----------------------------------------------------------------------------

    def proven(self) -> lthash.StateHash | None:
        """The sum of the state, once everything is here and holds; else ``None``.

        Raises ``CredentialError`` if the outline is of another state than the block says.
        """
        if not self.height or self.following is not None or self.lacking or self.awaited:
            return None
        stored = self._block_at(self.ledger, self.height)
        if stored is None:
            return None
        total = lthash.EMPTY
        for part in self.outline:
            raw = self._disk.get(Space.PART, part.hash)
            assert raw is not None  # it is not lacking
            total = lthash.add(total, lthash.from_bytes(raw[:SUM_BYTES]))
        if not self._is_certified(total, _body(stored)):
            raise CredentialError("a state whose sum is not the one in its block")
        if not self._is_apart():
            raise CredentialError("a state whose parts reach into each other")
        return total

    def _is_certified(self, total: lthash.StateHash, body: BlockBody) -> bool:
        return lthash.state_root(total) == body.summary.state

    def _is_apart(self) -> bool:
        """Whether each part ends before the next begins: else that one would delete rows of it."""
        for part, following in pairwise(self.outline):
            raw = self._disk.get(Space.PART, part.hash)
            assert raw is not None  # it is not lacking
            rows = codec.decode(raw[SUM_BYTES:], Part).rows
            if rows and rows[-1][0] >= following.start:
                return False
        return True

    def forget(self) -> None:
        """The node goes the ordinary way; parts that are here serve another attempt."""
        for ledger, _ in self.line:
            forget_orderings(self._disk, ledger)


def forget_orderings(disk: Disk, ledger: bytes) -> None:
    """Stage that orderings are to be taken from the beginning, or from what is executed."""
    disk.stage(Space.LOCAL, _ORDERED + ledger, None)


def kept_rows(disk: Disk, outline: Sequence[PartRef]) -> Iterator[tuple[bytes, list[Row]]]:
    """Where each part begins, and its rows."""
    for part in outline:
        raw = disk.get(Space.PART, part.hash)
        assert raw is not None
        yield part.start, open_part(raw[SUM_BYTES:], part)[0]


def _body(stored: StoredBlock) -> BlockBody:
    return decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
