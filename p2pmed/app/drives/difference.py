"""Choose what a bundle carries: what its readers lack, as far as the drive has room.

Rule: when the room is too small, each reader gets an equal share of it, and each share continues
what that reader holds. So every round brings each of them forward, whatever the others lack.
Readers that missed the last round come last, and get little.

A range begins one position early, so that its reader sees whether their histories have forked.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Final

from p2pmed.app.drives.copies import copies_behind
from p2pmed.app.drives.holdings import Holdings, Spans, end_of, is_held, is_ledger
from p2pmed.ledger.author_log import is_copy_log
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BATCH_BYTES_MAX, BATCH_ENTRIES_MAX
from p2pmed.values import MutableStruct, Value, field
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

FRAME_BYTES: Final = 100
"""What a frame adds to its contents, about."""
ROUNDS_MIN: Final = 16
"""A reader's share is taken in at least so many pieces."""
ABSENT_PARTS: Final = 4
"""Absent readers together get one in so many parts of the room."""


class Want(Value):
    """What one reader holds, and is to get."""

    held: Holdings
    series: Sequence[bytes]
    """The most important first."""
    up_to: Mapping[bytes, int] = field(default_factory=dict)
    """The ledgers and logs of which it gets only so many blocks or entries."""
    is_absent: bool = False


class Difference(MutableStruct):
    """What is to be written."""

    spans: Spans = field(default_factory=Spans)
    size: int = 0
    """In bytes, nearly."""
    fits: bool = True


async def difference(
    node: OperatorPort, wants: Sequence[Want], space: int, most: int
) -> Difference:
    """What the readers lack, in about ``space`` bytes; their first pieces may fill ``most``."""
    found = Difference()
    await _interleave(node, [each for each in wants if not each.is_absent], found, space, most)
    left = min(space, found.size + space // ABSENT_PARTS)
    first = min(most, found.size + most // 2)
    await _interleave(node, [each for each in wants if each.is_absent], found, left, first)
    return found


def founding_size(node: OperatorPort, ledger: bytes) -> int:
    """The bytes that a ledger's founding takes in a bundle."""
    return len(codec.encode(node.inner.core.chains.founding(ledger))) + FRAME_BYTES


async def _interleave(
    node: OperatorPort, wants: Sequence[Want], found: Difference, space: int, most: int
) -> None:
    page = max(1, min(BATCH_BYTES_MAX, (space - found.size) // (ROUNDS_MIN * max(1, len(wants)))))
    pieces = [_missing_pieces(node, want, found.spans, page) for want in wants]
    rounds, served = [(0, reader) for reader in range(len(wants))], set[int]()
    while rounds:
        taken, reader = heappop(rounds)
        if (piece := next(pieces[reader], None)) is None:
            continue
        series, start, end, size = piece
        if found.size + size > (space if reader in served else most):
            found.fits = False
            continue
        found.spans.add(series, start, end)
        found.size += size
        if end > max(start, wants[reader].held.get(series, 0)):
            served.add(reader)
        heappush(rounds, (taken + size, reader))
        await node.desk.give_way()


def _missing_pieces(
    node: OperatorPort, want: Want, chosen: Spans, page: int
) -> Iterator[tuple[bytes, int, int, int]]:
    """Series, start, end and size of each piece that one reader lacks and that is not chosen."""
    core = node.inner.core
    ends = {each: end_of(node, each) for each in want.series if is_held(node, each)}
    for series in _in_order(ends, core.watches):
        held, end = want.held.get(series, 0), min(ends[series], want.up_to.get(series, 2**53))
        start = max(0, held - 1) if held < end else end
        if is_ledger(series) and series not in want.held and series not in chosen.of:
            yield series, 0, 0, founding_size(node, series)
        while (start := chosen.reach(series, start)) < end:
            count, size = _measure(node, series, start, end, page)
            if is_ledger(series) and series not in chosen.of:  # blocks go with their founding
                size += founding_size(node, series)
            yield series, start, start + count, size + FRAME_BYTES
            start += count
        if is_ledger(series) or series in chosen.of:
            continue
        if beside := core.logs.carried_beside(LogKey.from_bytes(series)):
            yield series, end, end, sum(len(raw) + FRAME_BYTES for raw in beside)


def _in_order(series: Iterable[bytes], counties: Mapping[bytes, object]) -> list[bytes]:
    """Blocks after the entries that they order, and a county's after those that it anchors.

    Copy logs follow the other logs: they only name records that are stored elsewhere too.
    """

    def rank(each: bytes) -> tuple[bool, bool]:
        if is_ledger(each):
            return True, each in counties
        return False, is_copy_log(LogKey.from_bytes(each))

    return sorted(series, key=rank)


def _measure(node: OperatorPort, series: bytes, start: int, end: int, page: int) -> tuple[int, int]:
    """The count and bytes of about a ``page`` of entries, or of blocks up to a certificate."""
    core = node.inner.core
    if not is_ledger(series):
        stop = min(end, start + BATCH_ENTRIES_MAX)
        log_key = LogKey.from_bytes(series)
        # Each take is a page, since the copies that it names go with it.
        raws = core.logs.read(log_key, start, stop, bytes_max=1 if is_copy_log(log_key) else page)
        copies = copies_behind(core.logs, log_key, start, start + len(raws))
        return len(raws) or 1, sum(map(len, (*raws, *copies)))
    height, size = start, 0
    while stored := core.chains.block_at(series, height + 1):
        height, size = height + 1, size + len(codec.encode(stored)) + FRAME_BYTES
        if stored.certificate is not None:
            break
    return max(1, height - start), size
