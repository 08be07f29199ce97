"""What people are told that a mesh waits for."""

from __future__ import annotations

from toy_mesh import Mesh, credential, device

from p2pmed.ledger.epochs import epoch_of
from p2pmed.mesh.elections import PERIOD_MS, ballot_due
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.mesh_waits import Wait, next_election, waits_of
from p2pmed.mesh.seats import exclude


def waits(mesh: Mesh, *here: int) -> list[Wait]:
    epoch = epoch_of(mesh.view)
    assert epoch is not None
    present = [device(number) for number in here]
    return list(waits_of(mesh.view, epoch, here=present, time_ms=mesh.now))


def test_it_is_said_how_many_seats_are_missing() -> None:
    """A revoked device in sight is no voice; a mesh that can decide waits for nothing."""
    mesh = Mesh(4, liars=1)
    assert waits(mesh, 1, 2, 3) == []
    assert waits(mesh, 1) == [Wait(what="quorum", count=2)]
    MEMBER_TABLE.put(mesh.view, credential(revoked=True), device(2))
    assert waits(mesh, 1, 2, 3) == [Wait(what="quorum", count=1)]


def test_it_is_said_whom_people_must_decide_about() -> None:
    """The seat is gone at once; whether it comes back is a supervisor's word."""
    mesh = Mesh(3)
    exclude(mesh.view, device(2))
    mesh.turn()
    assert waits(mesh, 1, 3) == [Wait(what="decision", device=device(2))]


def test_it_is_said_who_keeps_the_seats_from_changing() -> None:
    """A revoked device holds its seat while another seat is away without a vote key."""
    mesh = Mesh(5, engine="raft")
    mesh.join(9)
    mesh.publish(1, 2, 4, 5)
    for number in range(2):
        word = {"add": (9,)} if number == 0 else {"remove": (9,)}
        assert mesh.say(1, mesh.change(**word)) == "applied"
        mesh.turn()
    MEMBER_TABLE.put(mesh.view, credential(revoked=True), device(1))
    assert waits(mesh, 2, 4, 5) == [Wait(what="vote_key", device=device(3))]


def test_an_election_has_a_date_and_a_turnout() -> None:
    """Seven more of fifteen must vote when one has; a mesh with room for all has none."""
    mesh = Mesh(13, liars=4)
    epoch = epoch_of(mesh.view)
    assert epoch is not None
    mesh.now = 5 * PERIOD_MS + 1
    assert next_election(mesh.view, epoch, mesh.now) is None
    mesh.join(14, 15)
    assert next_election(mesh.view, epoch, mesh.now) == 6 * PERIOD_MS
    ballot = ballot_due(mesh.view, epoch, device(14), mesh.now)
    assert ballot is not None
    assert mesh.say(14, ballot) == "applied"
    assert waits(mesh, *range(1, 14)) == [Wait(what="ballots", count=7)]
