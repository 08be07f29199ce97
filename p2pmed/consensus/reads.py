"""Serve linearizable reads by the read-index method, without appending to the consensus log.

The engine says, after a quorum confirmed it, up to which height anybody may have been told
*final* before the question (``Read`` and ``ReadAt`` of ``interface.py``). The reader is answered
when the local blocks are durable up to there: the state then includes everything that was final
anywhere when the reader asked.

An answer that names the seal of its epoch, or an engine's tail above it, says nothing of the
epoch that follows. Its validators may be others, who decided already while a quorum of the old
ones, each still without the proof of the seal, answered truly: such a reader asks again, in the
next epoch. Any lower answer stands: whoever decides in the next epoch has the seal proved, so a
quorum of the old one had voted for it, and a question after that names it.
Both nodes and ``Member`` use this module.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum
from typing import Final

from p2pmed.consensus.interface import Read, ReadAt, ReadFailed

READERS_MAX: Final = 1_024


class ReadResult(Enum):
    """The outcome of a linearizable read: confirmed, or failed and safe to retry."""

    CONFIRMED = "confirmed"
    NO_QUORUM = "no quorum"
    EPOCH_OVER = "epoch over"


class ReadBarriers[ReaderT]:
    """Tracks pending linearizable reads until the log has reached their read index.

    Each reader is returned once, with its result.
    ``begun_at(number)``: the height at which an epoch began, or ``None``.
    """

    def __init__(self, begun_at: Callable[[int], int | None]) -> None:
        self._begun_at = begun_at
        self._tokens = 0
        self._requested: dict[int, tuple[ReaderT, int]] = {}
        """By token, the reader and epoch: waiting for the engine."""
        self._waiting: dict[int, tuple[ReaderT, int, int]] = {}
        """By token, the reader, height and epoch: waiting for blocks."""

    @property
    def is_asking(self) -> bool:
        """Whether any read still waits for the consensus engine to give its read index."""
        return bool(self._requested)

    @property
    def is_waiting(self) -> bool:
        """Whether a reader waits for blocks to be durable."""
        return bool(self._waiting)

    @property
    def is_full(self) -> bool:
        """Whether the limit on pending linearizable reads has been reached."""
        return len(self._requested) + len(self._waiting) >= READERS_MAX

    def begin(self, reader: ReaderT, epoch: int) -> Read:
        """Register a linearizable read, and return the ``Read`` event to pass to the engine."""
        assert not self.is_full
        self._tokens += 1
        self._requested[self._tokens] = (reader, epoch)
        return Read(self._tokens)

    def settle(self, answer: ReadAt | ReadFailed, height: int) -> list[tuple[ReaderT, ReadResult]]:
        """Record the engine's read index or failure, and return the reads that are complete.

        ``height`` is that of the last durable block.
        """
        if answer.token not in self._requested:
            return []
        reader, epoch = self._requested.pop(answer.token)
        if isinstance(answer, ReadFailed):
            return [(reader, ReadResult.NO_QUORUM)]
        self._waiting[answer.token] = (reader, answer.height, epoch)
        return self.reached(height)

    def reached(self, height: int) -> list[tuple[ReaderT, ReadResult]]:
        """Finish and return the reads whose read index is now durable, or whose epoch has ended."""
        ended = []
        for token, (reader, wanted, epoch) in list(self._waiting.items()):
            begun = self._begun_at(epoch + 1)
            is_over = begun is not None and wanted >= begun - 1
            if is_over or wanted <= height:
                del self._waiting[token]
                ended.append((reader, ReadResult.EPOCH_OVER if is_over else ReadResult.CONFIRMED))
        return ended

    def give_up(self) -> list[tuple[ReaderT, ReadResult]]:
        """Fail the reads that still await a read index, because the engine has stopped."""
        requested, self._requested = self._requested, {}
        return [(reader, ReadResult.NO_QUORUM) for reader, _ in requested.values()]
