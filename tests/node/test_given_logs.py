"""A node speaks for what it held of a log before it can have heard of a revocation."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any, cast

from p2pmed.ledger.transaction import LogKey
from p2pmed.replica.membership.log_sources import RUNS_MAX, LogSources

LOG = LogKey(b"a" * 32, b"1" * 16)
REVOCATION = cast("Any", SimpleNamespace(log_key=LogKey(b"c" * 32, b"1" * 16), seq=7))


def test_what_peers_gave_who_know_of_the_revocation_is_theirs() -> None:
    """Counted from the end, up to what came from elsewhere."""
    ends = {b"knows": 8, b"knows too": 9, b"unaware": 7, LOG.author: 8}
    given = LogSources(lambda peer, _: ends.get(peer, 0))
    assert given.held(LOG, 5, REVOCATION) == 5, "held since before this start"
    for seq, source in enumerate((b"knows", b"unaware", b"knows", b"knows too", b"knows too")):
        given.came(LOG, 10 * seq, source)
    assert given.held(LOG, 50, REVOCATION) == 20
    given.came(LOG, 50, LOG.author)
    assert given.held(LOG, 60, REVOCATION) == 60


def test_a_file_that_tells_of_the_revocation_proves_nothing() -> None:
    """Logs stand in it in any order; one that came before the revocation came by LAN does."""
    given = LogSources(lambda peer, _: 0)
    given.came(LOG, 30, None)
    assert given.held(LOG, 60, REVOCATION) == 60
    given.came(REVOCATION.log_key, REVOCATION.seq, None)
    assert given.held(LOG, 60, REVOCATION) == 30


def test_of_many_changes_the_last_are_remembered() -> None:
    """What was given before them counts as held."""
    given = LogSources(lambda peer, _: 8)
    for seq in range(3 * RUNS_MAX):
        given.came(LOG, seq, b"one" if seq % 2 else b"other")
    assert given.held(LOG, 3 * RUNS_MAX, REVOCATION) == 2 * RUNS_MAX
