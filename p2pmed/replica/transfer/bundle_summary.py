"""What a bundle holds, for people: a table of contents, made in one pass and bounded memory.

Rule: it counts what the frames claim. Only the seal has been checked; entries, blocks and
credentials prove themselves when they are taken in.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from p2pmed.ledger.copies import COPIES_LOG_KEY
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import AUTHOR_LOGS_MAX
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica.transfer.bundle import (
    AuthorLogFrame,
    BlockFrame,
    BundleFault,
    BundleFrame,
    BundleReader,
    BundleStatus,
    CredentialFrame,
    FileFrame,
    HeaderFrame,
    LedgerFrame,
    StateFrame,
)
from p2pmed.values import MutableStruct, field
from p2pmed.wire import cose

FILES_SHOWN_MAX: Final = 65_536
LEDGERS_SHOWN_MAX: Final = 1_024
"""Ledgers that a summary lists; lanes up to ``AUTHOR_LOGS_MAX``. Totals count the rest too."""


class LogSpan(MutableStruct):
    """What a bundle holds of one author log: the lowest and the next seq, and how many."""

    start: int
    end: int
    entries: int


class LedgerSpan(MutableStruct):
    """What a bundle holds of one ledger: heights and how many blocks."""

    lowest: int
    highest: int
    blocks: int


class StateSpan(MutableStruct):
    """What a bundle holds of one ledger's state."""

    height: int
    """After which block."""
    parts: int = 0
    whole: bool = False


class BundleSummary(MutableStruct):
    """What is in a bundle, for people; nothing inside has been verified but the seal."""

    status: BundleStatus = BundleStatus.READING
    fault: BundleFault | None = None
    header: HeaderFrame | None = None
    frames: int = 0
    size: int = 0
    entries: int = 0
    credentials: int = 0
    foundings: int = 0
    unopened: int = 0
    """Frames that are encrypted for other devices."""
    files: dict[bytes, int] = field(default_factory=dict)
    """Bytes of attachments, tails included, by their names."""
    author_logs: dict[LogKey, LogSpan] = field(default_factory=dict)
    ledgers: dict[bytes, LedgerSpan] = field(default_factory=dict)
    states: dict[bytes, StateSpan] = field(default_factory=dict)


def inspect_bundle(
    chunks: Iterable[bytes],
    *,
    network: bytes | None = None,
    seeds: Sequence[bytes] = (),
    verify: VerifySignature = cose.verify,
) -> BundleSummary:
    """Read a whole bundle for its table of contents; ``network=None`` accepts any."""
    reader = BundleReader(network, seeds=seeds, verify=verify)
    summary = BundleSummary()
    for chunk in chunks:
        for frame in reader.feed(chunk):
            _count(summary, frame)
        if reader.fault:
            break
    summary.status = reader.finish()
    summary.fault, summary.header = reader.fault, reader.header
    summary.frames, summary.size = reader.frames, reader.offset
    summary.unopened = reader.decryption.unopened
    return summary


def _count_entries(summary: BundleSummary, frame: AuthorLogFrame) -> None:
    summary.entries += len(frame.entries)
    end = frame.start + len(frame.entries)
    span = summary.author_logs.get(frame.log_key)
    if span:
        span.start, span.end = min(span.start, frame.start), max(span.end, end)
        span.entries += len(frame.entries)
    elif len(summary.author_logs) < AUTHOR_LOGS_MAX:
        summary.author_logs[frame.log_key] = LogSpan(frame.start, end, len(frame.entries))


def _count(summary: BundleSummary, frame: BundleFrame) -> None:
    if isinstance(frame, CredentialFrame):
        summary.credentials += 1
    elif isinstance(frame, LedgerFrame):
        summary.foundings += 1
    elif isinstance(frame, FileFrame):
        if frame.file in summary.files or len(summary.files) < FILES_SHOWN_MAX:
            summary.files[frame.file] = summary.files.get(frame.file, 0) + len(frame.data)
    elif isinstance(frame, AuthorLogFrame) and frame.log_key != COPIES_LOG_KEY:
        _count_entries(summary, frame)
    elif isinstance(frame, StateFrame):
        if not frame.start and len(summary.states) < LEDGERS_SHOWN_MAX:
            summary.states[frame.ledger] = StateSpan(frame.height)
        if (state := summary.states.get(frame.ledger)) is not None:
            state.parts += 1
            state.whole = not frame.following
    elif isinstance(frame, BlockFrame):
        seen = summary.ledgers.get(frame.ledger)
        if seen:
            seen.lowest = min(seen.lowest, frame.height)
            seen.highest = max(seen.highest, frame.height)
            seen.blocks += 1
        elif len(summary.ledgers) < LEDGERS_SHOWN_MAX:
            summary.ledgers[frame.ledger] = LedgerSpan(frame.height, frame.height, 1)
