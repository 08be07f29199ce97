"""A backlog names the logs that a reader has not finished, and looks at no others."""

from __future__ import annotations

from p2pmed.bench.load import NETWORK, signed_entries
from p2pmed.ledger.backlog import Backlog
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.storage.memory import MemoryDisk


def test_only_unfinished_logs_are_named_and_looked_at() -> None:
    """In the order of their keys; a finished log comes back when it grows, also by a leap."""
    logs, written = AuthorLogs(MemoryDisk(), NETWORK), [signed_entries(2) for _ in range(20)]
    reached, looks = {entries[0].log_key: 0 for entries in written}, []
    for entries in written[:10]:
        logs.append(entries[0])
    backlog = Backlog(logs, lambda log_key: looks.append(log_key) or reached[log_key])
    for entries in written[10:]:
        logs.append(entries[0])
    assert [log.key for log in backlog.author_logs()] == sorted(reached)
    reached.update(dict.fromkeys(reached, 1))
    assert backlog.author_logs() == []

    looks.clear()
    logs.append(written[3][1])
    logs.leap(written[15][0].log_key, 9, bytes(32))
    grown = sorted([written[3][0].log_key, written[15][0].log_key])
    assert [log.key for log in backlog.author_logs()] == looks == grown
