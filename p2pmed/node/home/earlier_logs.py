"""What a home that went back in time has again: its device's logs before the present one.

Rule: counted, not guessed. A backup remembers a log up to some entry, peers give back what they
hold beyond it, and a block may name entries that nobody holds any more. What was on no other disk
and in no block has left no trace to be counted. Pure.
"""

from __future__ import annotations

from collections.abc import Callable

from p2pmed.ledger.author_log import accounts_log_of
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh.membership import device_incarnations


def former_logs(
    state: Readable,
    own: LogKey,
    here: Callable[[LogKey], int | None],
    ordered: Callable[[LogKey], int],
) -> dict[str, int]:
    """Entries ``remembered`` when a new log began, ``regained`` since, and known to be ``missing``.

    All zero for a home that never went back in time. ``own`` is the present log; ``here`` says how
    many entries of a log are on the disk, ``ordered`` how many the home ledger names.
    """
    counts = {"remembered": 0, "regained": 0, "missing": 0}
    for row in device_incarnations(state, own.author).values():
        log_key = LogKey(own.author, row.previous)
        count = here(log_key) if row.previous and log_key != own else None
        if count is None:
            continue
        remembered = row.previous_seq + 1
        counts["remembered"] += remembered
        counts["regained"] += max(0, count - remembered)
        counts["missing"] += max(0, ordered(log_key) - count)
        accounts = accounts_log_of(log_key)
        counts["missing"] += max(0, ordered(accounts) - (here(accounts) or 0))
    return counts
