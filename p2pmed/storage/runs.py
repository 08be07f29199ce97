"""Runs: rows that were sorted together and lie together in the file, and how runs are merged.

A run's number says what it holds: sixteen times the last fold in it, plus how often its rows were
merged. So the numbers alone say which merge is due, and one that was cut off goes on where it was.

Rule: a merge *moves* rows, a slice in a transaction. A key never stands in two runs, the merge
needs no free room, and the pages that a slice empties are the ones that it fills.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Sequence
from typing import Final

LEVELS: Final = 16
FAN_IN: Final = 8
"""So many runs become one. Fewer would write each row more often; more would slow each scan."""


class OutOfOrder(Exception):
    """A run has a row that its key does not find: the key is rotten."""


def next_run(runs: Collection[int]) -> int:
    """The number for the rows of the next fold."""
    return (max(runs, default=0) // LEVELS + 1) * LEVELS


def merge_due(runs: Collection[int], passed: Collection[int] = ()) -> tuple[int, list[int]] | None:
    """The smallest merge that is due, but for those ``passed``: the new run and the old ones."""
    newest = max(runs, default=0) // LEVELS
    due: dict[int, list[int]] = {}
    for run in sorted(runs, key=lambda run: (run % LEVELS, run)):
        fold, level = divmod(run, LEVELS)
        span = FAN_IN ** (level + 1)
        last = -(-fold // span) * span
        if last <= newest and (into := last * LEVELS + level + 1) not in passed:
            due.setdefault(into, []).append(run)
    return next(iter(due.items()), None)


def move_rows(connection: sqlite3.Connection, into: int, sources: Sequence[int], rows: int) -> bool:
    """Move the lowest ``rows`` rows of ``sources``, in a transaction; whether those are empty now.

    Raises ``OutOfOrder`` or ``sqlite3.Error``; the caller rolls back.
    """
    lowest = " UNION ALL ".join(
        f"SELECT run, space, key, value, sum FROM runs WHERE run = {run}"  # noqa: S608 (numbers)
        for run in sources
    )
    connection.execute("CREATE TEMP TABLE IF NOT EXISTS moving (run, space, key, value, sum)")
    taken = connection.execute(f"INSERT INTO moving {lowest} ORDER BY 2, 3 LIMIT {rows}").rowcount
    deleted = connection.execute(
        "DELETE FROM runs WHERE (run, space, key) IN (SELECT +run, +space, +key FROM moving)"
    ).rowcount
    if deleted != taken:
        raise OutOfOrder
    connection.execute(
        "INSERT OR REPLACE INTO runs SELECT ?, space, key, value, sum FROM moving", (into,)
    )
    connection.execute("DELETE FROM moving")
    return taken < rows
