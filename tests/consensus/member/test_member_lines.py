"""What a BFT member holds back from a line, by the echoes in its peer's heartbeats."""

from p2pmed.consensus.group import lines
from p2pmed.consensus.group.formats import Echo

LONG, OTHER = b"a" * 30_000, b"b" * 30_000


def echo(table, now, sent_at, held_ms=0):
    table.now = now
    table.note_echo(1, Echo(now, (sent_at, held_ms)))


def admitted(table, *messages):
    return [table.admits(1, each) for each in messages]


def test_a_quick_line_gets_all_but_repeats_of_long_messages_under_way():
    table = lines.LineTable(0)
    assert admitted(table, LONG, LONG) == [True, True], "a peer without echoes"
    echo(table, 500, 400)
    assert admitted(table, LONG, OTHER, LONG, b"vote", b"vote") == [True, True, False, True, True]
    echo(table, 1_000, 500)
    assert admitted(table, LONG) == [False], "that heartbeat may have left before it"
    echo(table, 1_100, 1_000)
    assert admitted(table, LONG) == [True]
    table.now += lines.SILENT_MS + 1
    assert admitted(table, OTHER, b"vote") == [False, True]
    table.forget([1])
    assert admitted(table, OTHER) == [True]


def test_a_long_round_trip_makes_a_line_thin_for_a_while_but_an_old_echo_does_not():
    table = lines.LineTable(100)
    echo(table, 9_000, 200, held_ms=8_700)
    echo(table, 9_000, 50)  # of an earlier run
    assert not table.is_thin(1)
    echo(table, 9_000, 200)
    assert admitted(table, LONG, OTHER, b"vote", b"vote") == [True, False, True, False]
    votes = admitted(table, *(b"%d" % each for each in range(100)))
    assert sum(votes) == lines.UNDER_WAY_MAX - 2
    table.now += 250
    assert table.echo_for(1) == Echo(9_250, (9_000, 250))
    table.now = 9_000 + lines.THIN_MS
    assert not table.is_thin(1)
