"""The author logs that a reader has not read to their ends, found without looking at the others.

Rule: a log is left out only while ``reached`` is at its end. So a loop over the backlog does what a
loop over all logs would do, in the same order, as long as ``reached`` never goes back. A reader
that goes back makes a new backlog.
"""

from __future__ import annotations

from collections.abc import Callable

from p2pmed.ledger.logs import AuthorLog, AuthorLogs
from p2pmed.ledger.transaction import LogKey


class Backlog:
    """The backlog of one reader. ``reached(lane)`` is the first seq that it still has to read."""

    def __init__(
        self, logs: AuthorLogs, reached: Callable[[LogKey], int], *, with_copies: bool = False
    ) -> None:
        self._copies = [logs.copies.log_key] if with_copies else []
        self._logs = logs
        self._reached = reached
        self._open: list[AuthorLog] = list(logs)
        self._mark = logs.grown

    def author_logs(self) -> list[AuthorLog]:
        """The logs that go on beyond ``reached``, flushed or not, in the order of their keys."""
        found = self._open
        if self._mark != self._logs.grown:
            merged = {
                author_log.key: author_log
                for author_log in (*found, *self._logs.grown_since(self._mark))
            }
            found, self._mark = [merged[key] for key in sorted(merged)], self._logs.grown
        self._open = [
            author_log
            for author_log in found
            if self._reached(author_log.key) < author_log.next_seq
        ]
        unread = (each for each in self._copies if self._reached(each.key) < each.next_seq)
        return [*self._open, *unread] if self._copies else self._open
