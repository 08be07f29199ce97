"""The verdict that a village's ledger gave a transaction, worked out from its certified blocks.

Blocks travel without their verdicts. So what that ledger ordered about the one subject is executed
again, in its order and at its times. Implements ``spec/prescriptions.md``, clause 18.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from operator import itemgetter
from typing import Final

from p2pmed.ledger.author_log import is_copy_log
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import BlockContext, Verdict, View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.copies import entries_taken_by
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.county_sync.anchors.anchor_tracker import VillageBlocks

CLOCK_SLACK_MS: Final = 86_400_000
"""A take follows what it names; its author's clock may be so far behind."""


def verdict_in(
    basics: NodeBasics,
    villages: VillageBlocks,
    ledger: bytes,
    wanted: Entry,
    first: bytes,
    view: View,
) -> Verdict | None:
    """``view`` is the state as the entry ``first`` left it. ``None`` while something lacks here."""
    if (home := basics.ledgers.home) is not None and home.ledger == ledger:
        return home.chain.verdict_of(wanted)
    line = basics.chains.restarted_from(ledger)
    written = {e.id: e for e in basics.logs.about(wanted.envelope.subject) if e.id != first}
    takes = _takes_of(basics.logs, villages, (*line, ledger), written)
    carriers = [wanted, *(take for take in takes if wanted.id in _executed_by(take))]
    ordered = [(at, e) for e in carriers if (at := villages.height_of(ledger, e)) is not None]
    if not ordered or any(basics.chains.height(name) < last for name, last in line.items()):
        return None
    end, carrier = min(ordered, key=itemgetter(0))
    if villages.lacks(ledger, carrier, None):
        return None
    for name, height in _heights(villages, line | {ledger: end}, [*written.values(), *takes]):
        if (block := next(villages.blocks(name, height - 1, height), None)) is None:
            return None
        context = BlockContext(
            network=basics.network,
            ledger=name,
            height=height,
            time_ms=block.time_ms,
            provisional=False,
        )
        for entry_id in chain.from_iterable(map(_executed_by, block.entries)):
            if (entry := written.pop(entry_id, None)) is not None:  # once, however it comes
                verdict = basics.ledgers.machine.apply(entry, view, context)
                if entry_id == wanted.id:
                    return verdict
    return None


def _executed_by(entry: Entry) -> list[bytes]:
    """The ids of what a ledger executes where it orders an entry: itself, and a take's copies."""
    return [entry.id, *(each.id for each in entries_taken_by(entry))]


def _takes_of(
    logs: AuthorLogs,
    villages: VillageBlocks,
    ledgers: Sequence[bytes],
    entries: Mapping[bytes, Entry],
) -> list[Entry]:
    """The takes that name some of these entries, in the logs that these ledgers order."""
    since = min((each.envelope.wall for each in entries.values()), default=0) - CLOCK_SLACK_MS
    found = []
    for log in (each for each in logs if is_copy_log(each.key)):
        if not any(villages.ordered_next(name, log.key) for name in ledgers):
            continue
        for take in (logs.entry(log.key, seq) for seq in reversed(range(log.next_seq))):
            if take is None or take.envelope.wall < since:
                break
            if any(each.id in entries for each in entries_taken_by(take)):
                found.append(take)
    return found


def _heights(
    villages: VillageBlocks, ends: Mapping[bytes, int], entries: Sequence[Entry]
) -> Iterator[tuple[bytes, int]]:
    """Ledger and height of each block up to ``ends`` that orders one of these entries."""
    for name, last in ends.items():
        heights = sorted({villages.height_of(name, each) or 0 for each in entries})
        yield from ((name, height) for height in heights if 0 < height <= last)
