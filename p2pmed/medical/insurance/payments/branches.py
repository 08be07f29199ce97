"""Finds out whether a restored insurer continued its journal from an old entry.

The journal then has two branches, of which each ledger keeps the one that it got first. A restored
device writes into a new log, so a branch begins with the first journal entry of a log.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice, takewhile
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.local import LocalTable
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.insurance.payments.rules import JournalEntry
from p2pmed.values import Value

COMPARED: Final = LocalTable(b"orders compared", erased="never")
"""Somebody at a successor has asked the bank for the lost computer's orders."""
WARN_DAYS: Final = 90
"""Long enough for a bank statement to show a payment whose order was discarded."""


class _Post(Value):
    after: bytes
    counts: bool
    wall: int


def _posts(desk: Desk, log: Iterable[Entry]) -> Iterator[_Post]:
    for entry in log:
        if entry.kind == "payments.post" and isinstance(body := desk.body(entry), JournalEntry):
            yield _Post(body.after, desk.receipt(entry.id).verdict.applied, entry.envelope.wall)


def has_parted(desk: Desk) -> bool:
    """Whether this device keeps a later branch in place of the earlier one, which others have."""
    refused = set[bytes]()
    for earlier, later in zip(
        desk.own_accounts(backwards=True)[:-1], desk.own_accounts()[1:], strict=True
    ):
        refused.update(e.after for e in takewhile(lambda e: not e.counts, _posts(desk, earlier)))
        if refused and any(e.counts and e.after in refused for e in islice(_posts(desk, later), 1)):
            return True
    return False


def was_discarded(desk: Desk) -> bool:
    """Whether a branch that this device began lately was refused, with the payments in it."""
    since = desk.now_ms() - WARN_DAYS * DAY_MS
    firsts = (each for log in desk.own_accounts()[1:] for each in islice(_posts(desk, log), 1))
    return any(not each.counts and each.wall > since for each in firsts)
