"""Logs and ledgers as numbered series: how far a device holds them, and what a bundle has of them.

A log is named by its 48-byte key and counts entries. A ledger is named by its 32-byte id and counts
blocks, so block ``h`` has the position ``h - 1``. A count of 0 stands for a ledger's founding.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Mapping
from contextlib import suppress
from typing import Final, TypeAlias

from p2pmed.errors import DecodeError
from p2pmed.ledger.copies import COPIES_LOG_KEY
from p2pmed.ledger.genesis import FoundingProof, ledger_id
from p2pmed.ledger.transaction import LogKey
from p2pmed.node.ports import NodePort
from p2pmed.replica.transfer.bundle import AuthorLogFrame, BlockFrame, BundleFrame, LedgerFrame
from p2pmed.wire import codec

Holdings: TypeAlias = Mapping[bytes, int]
"""By series: how many entries or blocks are there without a gap."""
LEDGER_BYTES: Final = 32


def is_ledger(series: bytes) -> bool:
    """Whether a series is a ledger; otherwise it is a log."""
    return len(series) == LEDGER_BYTES


def end_of(node: NodePort, series: bytes) -> int:
    """The position at which a series goes on at ``node``."""
    core = node.inner.core
    if is_ledger(series):
        return core.chains.height(series)
    return core.logs.next_seq(LogKey.from_bytes(series))


def is_held(node: NodePort, series: bytes) -> bool:
    """Whether ``node`` has a log's first entry, or a ledger's founding."""
    if is_ledger(series):
        return node.inner.core.chains.founding(series) is not None
    return end_of(node, series) > 0


def all_held(node: NodePort) -> list[bytes]:
    """Every series of which ``node`` has anything."""
    core = node.inner.core
    logs = (log_key.to_bytes() for log_key, end in core.logs.frontier() if end)
    return [*logs, *(ledger for ledger, _ in core.chains.heads())]


class Spans:
    """For each series, sorted ranges of positions that neither touch nor overlap."""

    def __init__(self) -> None:
        self.of: dict[bytes, list[tuple[int, int]]] = {}

    def add(self, series: bytes, start: int, end: int) -> None:
        """Add the positions from ``start`` up to ``end``; none only names the series."""
        apart = []
        for low, high in self.of.get(series, ()):
            if low <= end and start <= high:
                start, end = min(start, low), max(end, high)
            else:
                apart.append((low, high))
        insort(apart, (start, end))
        self.of[series] = apart

    def reach(self, series: bytes, start: int) -> int:
        """How far a holder of all positions below ``start`` gets with these."""
        return next((high for low, high in self.of.get(series, ()) if low <= start < high), start)

    def after(self, held: Holdings) -> dict[bytes, int]:
        """What a holder of ``held`` has once it has taken these."""
        return {**held, **{each: self.reach(each, held.get(each, 0)) for each in self.of}}


def span_of(frame: BundleFrame) -> tuple[bytes, int, int] | None:
    """The series and positions that a frame claims; ``None`` for any other frame."""
    if isinstance(frame, AuthorLogFrame) and frame.log_key != COPIES_LOG_KEY:
        return frame.log_key.to_bytes(), frame.start, frame.start + len(frame.entries)
    if isinstance(frame, BlockFrame):
        return frame.ledger, max(0, frame.height - 1), frame.height
    if isinstance(frame, LedgerFrame):
        with suppress(DecodeError):  # its importer reports that
            return ledger_id(codec.decode(frame.genesis, FoundingProof).genesis), 0, 0
    return None
