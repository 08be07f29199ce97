"""What a peer does not want to hear of is clipped, and nothing is taken for granted."""

from __future__ import annotations

import pytest

from p2pmed.engine import Instant
from p2pmed.gossip.events import LeavesOut, SendMessage
from p2pmed.gossip.frontier import LogTable, PeerFrontier
from p2pmed.gossip.messages import Frontier, mark
from p2pmed.gossip.scopes import NEW_MS, NO_END, REPEAT_MS, Scopes, opened_page
from p2pmed.gossip.sources import REQUEST_NOTHING, SCOPE_MS
from p2pmed.ledger.transaction import LogKey

A, B = LogKey(b"a" * 32, bytes(16)), LogKey(b"b" * 32, bytes(16))
PEER = b"p" * 32
NOW = Instant(0)


def pages(effects: object) -> list[Frontier]:
    assert isinstance(effects, list)
    messages = [each.message for each in effects if isinstance(each, SendMessage)]
    return [message for message in messages if isinstance(message, Frontier)]


def test_what_is_left_out_is_told_clipped_until_it_is_wanted_again() -> None:
    """Here a village leaves out log B, and later wants it after all."""
    wanted = {A: 1, B: REQUEST_NOTHING}
    village = Scopes(LogTable([(A, 7), (B, 1)]), lambda log_key: wanted[log_key])
    village.scoped = True
    table = LogTable([(A, 7), (B, 40)])
    county = Scopes(table, lambda log_key: 0)

    assert village.turn([], NOW) == [LeavesOut(None, frozenset({B.author}))]
    (said,) = pages(village.up(PEER))
    assert [(each.log_key, each.next_seq) for each in said.author_logs] == [(B, 1)]
    (answer,) = pages(county.heard(PEER, said, PeerFrontier(table)))
    assert answer.author_logs == ()
    assert county.view(PEER).digest() == LogTable([(A, 7), (B, 1)]).digest()
    assert list(county.view(PEER).snapshot()) == [7, 1]
    assert B in county.hidden(PEER)

    mirror = PeerFrontier(LogTable([(A, 7), (B, 1)]))
    mirror.put(B, 40)  # told before the county knew
    assert village.heard(PEER, answer, mirror) == []
    assert mirror.get(B) == 1
    assert list(village.left_out(PEER)) == [B]

    wanted[B] = 1
    (again,) = pages(village.turn([PEER], Instant(SCOPE_MS)))
    assert [(each.log_key, each.next_seq) for each in again.author_logs] == [(B, NO_END)]
    county.heard(PEER, again, PeerFrontier(table))
    assert county.view(PEER) is table


def test_a_log_that_was_followed_once_is_left_out_from_where_it_ends() -> None:
    """Else who held some of it would never be found equal again."""
    mine = LogTable([(A, 7), (B, 13)])
    village = Scopes(mine, lambda log_key: REQUEST_NOTHING if log_key == B else 1)
    village.scoped = True
    table = LogTable([(A, 7), (B, 40)])
    county = Scopes(table, lambda log_key: 0)
    village.turn([], NOW)
    (said,) = pages(village.up(PEER))
    (answer,) = pages(county.heard(PEER, said, PeerFrontier(table)))
    assert county.view(PEER).digest() == village.view(PEER).digest()
    mirror = PeerFrontier(mine)
    mirror.put(B, 40)
    village.heard(PEER, answer, mirror)
    assert mirror.get(B) == 13


def test_logs_that_hold_what_was_opened_are_those_told_last_by_who_is_connected() -> None:
    """The list replaces the one before, ends with the channel, and is no page about the teller."""
    scopes = Scopes(LogTable([(A, 7)]), lambda log_key: 0)
    assert scopes.heard(PEER, opened_page({A: 1, B: 1}), PeerFrontier(LogTable([]))) == []
    assert scopes.is_opened(A)
    assert scopes.is_opened(B)
    assert not scopes.hidden(PEER)
    scopes.heard(PEER, opened_page({B: 1}), PeerFrontier(LogTable([])))
    assert not scopes.is_opened(A)
    scopes.down(PEER)
    assert not scopes.is_opened(B)


def test_growth_shows_where_it_is_wanted() -> None:
    """The digest for a peer follows the table, but for what it left out."""
    table = LogTable([(A, 1), (B, 1)])
    scopes = Scopes(table, lambda log_key: 0)
    out = Frontier(0, (mark(B, 1),), False, bytes(32))
    scopes.heard(PEER, out, PeerFrontier(table))
    for log_key in (A, B):
        table.grow(log_key, 9)
        scopes.grew(log_key, NOW, new=False)
    assert scopes.view(PEER).digest() == LogTable([(A, 9), (B, 1)]).digest()
    assert scopes.deadline() is None


def test_a_log_that_is_new_is_judged_soon() -> None:
    """Else a whole backlog would be pushed before peers hear that it is not wanted."""
    table = LogTable([(A, 1)])
    scopes = Scopes(table, lambda log_key: REQUEST_NOTHING if log_key == B else 1)
    scopes.scoped = True
    scopes.turn([PEER], NOW)
    table.grow(B, 1)
    scopes.grew(B, NOW, new=True)
    assert scopes.deadline() == NEW_MS
    assert pages(scopes.turn([PEER], Instant(NEW_MS)))


@pytest.mark.promise("threats.md", "claims, lists and pages")
def test_pages_without_end_fill_no_table_of_a_peer_s_scope(monkeypatch: pytest.MonkeyPatch) -> None:
    """Of logs left out, shown or opened; invented ones use up no room for those left out."""
    monkeypatch.setattr("p2pmed.gossip.scopes.LEFT_OUT_MAX", 3)
    monkeypatch.setattr("p2pmed.gossip.scopes.AUTHOR_LOGS_MAX", 4)
    author_logs = [LogKey(bytes([number]) * 32, bytes(16)) for number in range(12)]
    known = author_logs[6:]
    table = LogTable([(log_key, 9) for log_key in known])
    scopes, mirror = Scopes(table, lambda log_key: 0), PeerFrontier(table)
    for log_key in author_logs:
        scopes.heard(PEER, Frontier(0, (mark(log_key, 1),), False, bytes(32)), mirror)
        scopes.heard(PEER, opened_page({log_key: 1}), mirror)
        scopes.show(PEER, [log_key], mirror)
    assert list(scopes.hidden(PEER)) == known[:3]
    assert scopes.views[PEER].shown == dict.fromkeys(author_logs[:4])
    assert list(scopes.opened[PEER]) == author_logs[-1:]


@pytest.mark.parametrize("confirmed", [0, 1, 2])
def test_changes_are_repeated_until_each_page_is_confirmed(confirmed):
    wanted, table = {A: 1, B: REQUEST_NOTHING}, LogTable([(A, 7), (B, 1)])
    village, county = Scopes(table, wanted.get), Scopes(table, lambda log_key: 0)
    village.scoped = True

    def deliver(sent):
        for page in sent:
            village.heard(
                PEER, *pages(county.heard(PEER, page, PeerFrontier(table))), PeerFrontier(table)
            )

    first = pages(village.turn([PEER], NOW))
    wanted.update({A: REQUEST_NOTHING, B: 1})
    deliver([*first, *pages(village.turn([PEER], Instant(SCOPE_MS)))][:confirmed])
    assert not village.turn([PEER], Instant(REPEAT_MS))
    deliver(again := pages(village.turn([PEER], Instant(SCOPE_MS + REPEAT_MS))))
    assert (bool(again), county.hidden(PEER)) == (confirmed < 2, {A: 7})
    assert not any(village.turn([PEER], Instant(n * REPEAT_MS)) for n in range(2, 6))
