"""Whose turn it is to update, decided on a toy state without a node."""

from __future__ import annotations

from toy_mesh import PRESENT, Mesh, device

from p2pmed.mesh import programs
from p2pmed.mesh.programs import SLICE_MS, ProgramRuns, ProgramTurn, turn_of, version_of

RULES = {**PRESENT, **{kind.body: kind for kind in programs.KINDS}}
TURN = ProgramTurn(epoch=0)


def test_one_seat_at_a_time_is_updated() -> None:
    """The second waits until the first says what it runs, whichever version that is."""
    mesh = Mesh(4, rules=RULES)
    assert mesh.say(1, TURN) == "applied"
    assert mesh.say(2, TURN) == "turn_taken"
    assert mesh.say(1, TURN) == "applied"
    assert turn_of(mesh.view, mesh.now) == device(1)
    assert mesh.say(2, ProgramRuns(version="0.2.0")) == "applied"
    assert turn_of(mesh.view, mesh.now) == device(1)
    assert mesh.say(1, ProgramRuns(version="0.3.0")) == "applied"
    assert turn_of(mesh.view, mesh.now) == b""
    assert mesh.say(2, TURN) == "applied"
    assert [version_of(mesh.view, device(each)) for each in (1, 2, 3)] == ["0.3.0", "0.2.0", ""]


def test_a_device_that_never_returns_stops_nobody_for_long() -> None:
    """By the ledger's time, not by anybody's clock."""
    mesh = Mesh(4, rules=RULES)
    assert mesh.say(1, TURN) == "applied"
    mesh.now += SLICE_MS - 1
    assert mesh.say(2, TURN) == "turn_taken"
    mesh.now += 1
    assert mesh.say(2, TURN) == "applied"


def test_a_device_without_a_seat_has_no_turn() -> None:
    """Nobody waits for it; and a turn of another epoch is out of date."""
    mesh = Mesh(3, rules=RULES)
    assert mesh.say(9, TURN) == "seat_unknown"
    assert mesh.say(1, ProgramTurn(epoch=1)) == "epoch_stale"
