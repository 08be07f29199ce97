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

from collections.abc import Sequence

from p2pmed.ledger.state import Verdict
from p2pmed.ledger.transaction import Entry
from p2pmed.values import Mutable, Value, field

VIOLATIONS_MAX = 64
"""Kept of one run: the first ones tell the story."""


class Violation(Value):
    """A promise that broke."""

    at_ms: int
    promise: str
    detail: str

    def __str__(self) -> str:
        return f"at {self.at_ms} ms: {self.promise}: {self.detail}"


class Oracle(Mutable):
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
        self, at_ms: int, node: str, ledger: bytes, elder: tuple[bytes, int], digest: bytes
    ) -> None:
        """``node`` lives in ``ledger``, which follows ``elder``, a ledger and a height.

        ``digest`` is that of the block there, by the successor's genesis.
        """
        self.elders[ledger], self.homes[node] = elder, ledger
        known = self.blocks.get(elder)
        if known is not None and known[1] != digest:
            self.report(at_ms, "one truth", f"{node}: a successor of another block {elder[1]}")
        said = self.heights.get((node, elder[0]), 0)
        if said > elder[1]:
            detail = f"{node} said {said}, and its successor begins after {elder[1]}"
            self.report(at_ms, "nothing final is lost", detail)

    def follows(self, ledger: bytes, elder: bytes) -> bool:
        """Whether ``ledger`` is ``elder`` or comes after it."""
        while ledger != elder and ledger in self.elders:
            ledger = self.elders[ledger][0]
        hosts = (host for guest, host in self.admitted if guest == elder)
        return ledger == elder or any(self.follows(ledger, host) for host in hosts)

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
