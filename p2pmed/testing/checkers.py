"""What must hold at every step of a simulation, said by an oracle that only watches.

The promises, by the name under which a broken one is reported:

======================================  ====================================================
one truth                               no two nodes finalise different blocks at one height
one verdict                             an entry has one height and verdict in a ledger, permanently
monotone height                         a node never says a height final twice, nor goes back
final means durable                     block, state and bodies are flushed before ``Final``
final means certified                   a quorum's certificate, for it or a descendant, is stored
a copy is durable                       a peer's entry is flushed before it is announced as stored
a block has its bodies                  who stores it holds them; in Raft, or a quorum does
nothing acknowledged is lost            what a caller was told is stored is there after any cut
no log has a gap                        each place of a stored log can be read
nothing final is lost                   nor does a restart lose what was said final
one vote                                no honest node signs two things that exclude each other
honest logs do not fork                 a device never signs two entries for one place
bounded                                 no table of a node passes its cap (``bounds.py``)
never halted                            no honest ledger stops
no crash of its own                     no step raises but for the disk's sake
final is true                           header, content, entries, verdicts and state (``truths.py``)
nothing is judged too early             what was refused for want of what is ordered later is
                                        written again, and judged with it
nobody writes in another's name         an entry is signed, and was its author's first
what is written is taken                a device that is up refuses no sound transaction
no honest peer is accused               no device drops a channel for what an honest one said
======================================  ====================================================

and, once faults cease, *progress*: every node ends with equal logs, height, state and verdicts.

A ledger may follow another whose quorum is gone. Then the promises span both: the successor names
the very block that was final at that height, no device that lives in it ever said more final, and
what was ordered keeps its verdict and is not ordered again.

Rule: nothing here is used by a node; an oracle shares no state with what it watches.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence
from typing import Any, Final

import cbor2

from p2pmed.consensus.bft import messages as bft
from p2pmed.consensus.raft import messages as raft
from p2pmed.ledger.author_log import AuthorLogRow
from p2pmed.ledger.block import detach_effects
from p2pmed.ledger.copies import COPY_ROW
from p2pmed.ledger.state import Verdict
from p2pmed.ledger.transaction import Entry
from p2pmed.quorum.certificate import VoteKind
from p2pmed.testing.disk import SimDisk
from p2pmed.testing.network import CONSENSUS_HEAD
from p2pmed.values import MutableStruct, Value, field
from p2pmed.wire import codec
from p2pmed.world import Space

VIOLATIONS_MAX = 64
"""Kept of one run: the first ones tell the story."""


class Violation(Value):
    """A promise that broke."""

    at_ms: int
    promise: str
    detail: str

    def __str__(self) -> str:
        return f"at {self.at_ms} ms: {self.promise}: {self.detail}"


class Oracle(MutableStruct):
    """Collects what nodes say, and compares."""

    violations: list[Violation] = field(default_factory=list)
    acknowledged: dict[str, list[bytes]] = field(default_factory=dict)
    """Ids that a node told its caller were stored, by node."""
    blocks: dict[tuple[bytes, int], tuple[str, bytes]] = field(default_factory=dict)
    """First digest seen final at a height, and who said so."""
    verdicts: dict[tuple[bytes, bytes], tuple[int, Verdict]] = field(default_factory=dict)
    """Ledger and entry -> height and verdict, as first said final."""
    heights: dict[tuple[str, bytes], int] = field(default_factory=dict)
    """By node and ledger."""
    elders: dict[bytes, tuple[bytes, int]] = field(default_factory=dict)
    """Ledger -> the one that it follows, and after which height."""
    homes: dict[str, bytes] = field(default_factory=dict)
    """The ledger in which a node said something final last, or began to live."""
    admitted: set[tuple[bytes, bytes]] = field(default_factory=set)
    """Pairs of ledgers: devices may go from the first to the second."""
    commits: int = 0

    def stored(self, node: str, ids: Sequence[bytes]) -> None:
        """``node`` acknowledged these."""
        self.acknowledged.setdefault(node, []).extend(ids)

    def final(self, at_ms: int, node: str, ledger: bytes, height: int, digest: bytes) -> None:
        """``node`` said that a block is final."""
        known = self.blocks.get((ledger, height))
        if known is None:
            self.blocks[ledger, height] = (node, digest)
            self.commits += 1
        elif known[1] != digest:
            self.report(at_ms, "one truth", f"height {height}: {node} differs from {known[0]}")
        before = self.heights.get((node, ledger), 0)
        if height != before + 1:
            self.report(at_ms, "monotone height", f"{node} said {height} after {before}")
        self.heights[node, ledger], self.homes[node] = height, ledger

    def leapt(self, at_ms: int, node: str, ledger: bytes, height: int) -> None:
        """``node`` took over the state after ``height`` instead of executing what led to it."""
        before = self.heights.get((node, ledger), 0)
        if height <= before:
            self.report(at_ms, "monotone height", f"{node} leapt to {height} from {before}")
        self.heights[node, ledger] = height

    def moved(
        self, at_ms: int, node: str, ledger: bytes, predecessor: tuple[bytes, int], digest: bytes
    ) -> None:
        """``node`` lives in ``ledger``, which follows ``predecessor``, a ledger and a height.

        ``digest`` is that of the block there, by the successor's genesis.
        """
        self.elders[ledger], self.homes[node] = predecessor, ledger
        known = self.blocks.get(predecessor)
        if known is not None and known[1] != digest:
            self.report(
                at_ms, "one truth", f"{node}: a successor of another block {predecessor[1]}"
            )
        said = self.heights.get((node, predecessor[0]), 0)
        if said > predecessor[1]:
            detail = f"{node} said {said}, and its successor begins after {predecessor[1]}"
            self.report(at_ms, "nothing final is lost", detail)

    def follows(self, ledger: bytes, predecessor: bytes) -> bool:
        """Whether ``ledger`` is ``predecessor`` or comes after it."""
        while ledger != predecessor and ledger in self.elders:
            ledger = self.elders[ledger][0]
        hosts = (host for guest, host in self.admitted if guest == predecessor)
        return ledger == predecessor or any(self.follows(ledger, host) for host in hosts)

    def verdict(self, ledger: bytes, entry: bytes) -> tuple[int, Verdict] | None:
        """Height and verdict of an entry in ``ledger``; height 0 if a ledger before ordered it."""
        return self.verdicts.get((ledger, entry)) or self._inherited(ledger, entry)

    def _inherited(self, ledger: bytes, entry: bytes) -> tuple[int, Verdict] | None:
        while ledger in self.elders:
            ledger, last = self.elders[ledger]
            said = self.verdicts.get((ledger, entry))
            if said is not None:
                return (0, said[1]) if said[0] <= last else None
        return None

    def decided(
        self,
        at_ms: int,
        node: str,
        place: tuple[bytes, int],
        entries: Sequence[Entry],
        verdicts: Sequence[Verdict],
    ) -> None:
        """``node`` said what became of ``entries`` at ``place``, a ledger and a height."""
        ledger, height = place
        for entry, verdict in zip(entries, verdicts, strict=True):
            said = (height, verdict)
            if self._inherited(ledger, entry.id) is not None:
                detail = f"{node} orders {entry.id.hex()[:12]} again in a successor"
                self.report(at_ms, "one verdict", detail)
            if self.verdicts.setdefault((ledger, entry.id), said) != said:
                detail = f"{node} differs about {entry.id.hex()[:12]} ({entry.kind})"
                self.report(at_ms, "one verdict", detail)

    def report(self, at_ms: int, promise: str, detail: str) -> None:
        """A promise broke."""
        if len(self.violations) < VIOLATIONS_MAX:
            self.violations.append(Violation(at_ms, promise, detail))


# --- that the entries of a block which an engine has stored cannot be lost with one device ----
# Read from what a flush made durable, with plain CBOR (`bft.md`, 6.1; `raft.md`, 3.4):
#
# * BFT: a validator that stores a block, to vote for it, has stored its entries.
# * Raft: a member with a block in its log has stored its entries, or a quorum has.

_OWN_AT: Final = 40
"""Where an engine's own key begins: after the ledger and the epoch."""
_RAFT_KIND_AT: Final = _OWN_AT + 13


def block_faults(
    rows: Mapping[bytes, bytes | None],
    own: SimDisk,
    validators: Sequence[SimDisk | None],
    suspects: Container[bytes],
) -> Iterator[str]:
    """What is wrong with the blocks among ``rows``, which ``own`` has just made durable.

    ``validators`` are the disks of the epoch's validators; ``None`` for one that may lie about its
    own.
    """
    for key, value in rows.items():
        is_raft = key.startswith(b"raft/", _OWN_AT)
        if value is None or not (key[_RAFT_KIND_AT] == 3 if is_raft else key[_OWN_AT] == ord("b")):
            continue
        block: Any = cbor2.loads(value)[2] if is_raft else cbor2.loads(value)
        for author, incarnation, seq, _ in (
            cbor2.loads(detach_effects(block[1])[0])[1] if block else ()
        ):
            log_key = author + incarnation
            if author in suspects or holds(own, log_key, seq):
                continue
            holders = sum(disk is None or holds(disk, log_key, seq) for disk in validators)
            if not is_raft or 2 * holders <= len(validators):
                yield f"block {block[0][4]}, of which {holders} seats hold an entry"


def holds(disk: SimDisk, log_key: bytes, seq: int) -> bool:
    """Whether a power cut now would leave this place of a log on ``disk``."""
    row = disk.durable(Space.LANE, log_key)
    return row is not None and codec.decode(row, AuthorLogRow).next_seq > seq


# --- what one device must never sign twice, read from what it sends: for both engines ---------
# The watch stands at the network's edge and shares no code with the cores but the spelling of their
# messages. It remembers across power cuts, which is the point: a vote that a node forgot is a vote
# that it can cast again.
#
# * BFT: one digest per view and kind; never both *nullify* and *finalize* in one view.
# * Raft: one vote per term; a candidate's question is a vote for itself.

_LEDGER_AT: Final = len(CONSENSUS_HEAD) + 2
_EPOCH_AT: Final = _LEDGER_AT + 32
_LENGTHS: Final = {0x18: 1, 0x19: 2, 0x1A: 4, 0x1B: 8, 0x58: 1, 0x59: 2, 0x5A: 4}
"""Bytes after the head of a longer number or byte string (RFC 8949, 3)."""
_BFT_VOTES: Final = (b"\x85\x02", b"\x82\x07")
"""Heads of one vote, and of several."""
_RAFT_REQUESTS: Final = b"\x86\x03"
_RAFT_VOTE: Final = b"\x84\x04"


class VoteWatch:
    """Every vote of one simulation."""

    def __init__(self) -> None:
        self._said: dict[tuple[bytes, str, int, int], bytes] = {}
        """Ledger, voter, view or term, kind -> digest or candidate."""
        self._last: dict[str, bytes] = {}
        self.cast: dict[str, int] = {}
        """Voter -> its BFT votes for blocks. A seat that is stuck also nullifies, and repeats."""

    def saw(self, voter: str, target: str, engine: str, frame: bytes) -> str:
        """``voter`` sent ``frame``, a consensus frame, to ``target``; what is wrong, or ""."""
        if engine == "bft":
            if self._last.get(voter) == frame:
                return ""  # one vote goes to everybody
            self._last[voter] = frame
        at = _EPOCH_AT + 1 + _LENGTHS.get(frame[_EPOCH_AT], 0)
        ledger = frame[_LEDGER_AT:at]  # and epoch: views and terms begin again in each
        body = frame[at + 1 + _LENGTHS.get(frame[at], 0) :]
        if engine == "bft":
            return self._bft(ledger, voter, body) if body.startswith(_BFT_VOTES) else ""
        return self._raft(ledger, voter, target, body)

    def _bft(self, ledger: bytes, voter: str, body: bytes) -> str:
        message = bft.decode_message(body)
        votes = message.votes if isinstance(message, bft.Votes) else (message,)
        faults = [self._voted(ledger, voter, v) for v in votes if isinstance(v, bft.Vote)]
        return next(filter(None, faults), "")

    def _voted(self, ledger: bytes, voter: str, vote: bft.Vote) -> str:
        is_new = (ledger, voter, vote.view, vote.kind) not in self._said
        if is_new and vote.kind != VoteKind.NULLIFY:
            self.cast[voter] = self.cast.get(voter, 0) + 1
        fault = self._say(ledger, voter, vote.view, vote.kind, vote.digest)
        opposite = {VoteKind.NULLIFY: VoteKind.FINALIZE, VoteKind.FINALIZE: VoteKind.NULLIFY}
        other = opposite.get(VoteKind(vote.kind))
        if other is not None and (ledger, voter, vote.view, int(other)) in self._said:
            return f"{voter} nullified and finalized view {vote.view}"
        return fault

    def _raft(self, ledger: bytes, voter: str, target: str, body: bytes) -> str:
        if not body.startswith((_RAFT_REQUESTS, _RAFT_VOTE)):
            return ""
        message = raft.decode(body)
        if isinstance(message, raft.RequestVote):
            return self._say(ledger, voter, message.term, 0, voter.encode())
        if isinstance(message, raft.Vote) and message.granted:
            return self._say(ledger, voter, message.term, 0, target.encode())
        return ""

    def _say(self, ledger: bytes, voter: str, view: int, kind: int, what: bytes) -> str:
        if self._said.setdefault((ledger, voter, view, kind), what) == what:
            return ""
        return f"{voter} signed two statements of kind {kind} in {view}"


def is_durable(disk: SimDisk, entry: Entry) -> bool:
    """Whether a disk has flushed an entry, in its log or as a copy."""
    as_copy = disk.durable(Space.LOCAL, COPY_ROW + entry.id)
    return as_copy is not None or holds(disk, entry.log_key.to_bytes(), entry.seq)
