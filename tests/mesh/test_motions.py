"""One seat that lies cannot choose who votes: f + 1 seats must ask for the same change."""

from __future__ import annotations

from typing import Any

import pytest
from toy_mesh import Mesh, change, credential, device, nodes

from p2pmed.ledger.epochs import epoch_of, next_epoch_of
from p2pmed.mesh.elections import MeshBallot, MeshElect
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.motions import motions, voices_missing
from p2pmed.mesh.seat_changes import MeshLeave

TAKE_ALL = change(remove=(2, 3, 4))


def _voices(mesh: Mesh) -> list[list[int]]:
    epoch = epoch_of(mesh.view)
    assert epoch is not None
    return [[node[0] for node in voices] for voices in motions(mesh.view, epoch).values()]


@pytest.mark.parametrize(("seats", "liars"), [(4, 1), (7, 2), (10, 3)])
def test_a_change_needs_one_seat_more_than_may_lie(seats: int, liars: int) -> None:
    """So many liars say the same, each twice, and nothing changes; one more seat decides."""
    mesh = Mesh(seats, liars=liars)
    mesh.join(20)
    asked = change(add=(20,), liars=liars)
    for author in (*range(1, liars + 1), 1):
        assert mesh.say(author, asked) == "applied"
        assert next_epoch_of(mesh.view) is None
    assert _voices(mesh) == [list(range(1, liars + 1))]
    assert mesh.say(seats, asked) == "applied"
    assert nodes(next_epoch_of(mesh.view)) == [*range(1, seats + 1), 20]


@pytest.mark.parametrize("body", [TAKE_ALL, change(), MeshElect(epoch=0, seats=1, liars=0)])
def test_one_liar_takes_no_seats(body: Any) -> None:
    """Neither those of all others, nor the protection against itself, nor by an election."""
    mesh = Mesh(4, liars=1)
    for author in range(1, 5):
        ballot = MeshBallot(epoch=0, approve=tuple(map(device, range(1, 5))))
        assert mesh.say(author, ballot) == "applied"
    assert mesh.say(1, body) == "applied"
    assert next_epoch_of(mesh.view) is None
    assert mesh.say(2, body) == "applied"
    assert next_epoch_of(mesh.view) is not None


def test_a_seat_has_one_motion_in_one_epoch() -> None:
    """Its newest counts, and nothing that was said for an epoch that is over."""
    mesh = Mesh(5, liars=1)
    assert mesh.say(1, change(remove=(4,), liars=1)) == "applied"
    assert mesh.say(1, change(remove=(5,), liars=1)) == "applied"
    assert mesh.say(2, change(remove=(4,), liars=1)) == "applied"
    assert _voices(mesh) == [[1], [2]]
    assert mesh.say(5, MeshLeave(epoch=0)) == "applied"
    mesh.turn()
    assert _voices(mesh) == []
    assert mesh.say(3, change(1, remove=(4,))) == "applied"
    assert next_epoch_of(mesh.view) is None


def test_who_may_not_vote_has_no_voice_and_is_dismissed_at_one_word() -> None:
    """The seat of a stolen device goes without a second opinion, and its motion with it."""
    mesh = Mesh(5, liars=1)
    assert mesh.say(1, change(remove=(4,), liars=1)) == "applied"
    MEMBER_TABLE.put(mesh.view, credential(revoked=True), device(1))
    assert _voices(mesh) == []
    assert mesh.say(2, change(remove=(1,), liars=1)) == "applied"
    assert nodes(next_epoch_of(mesh.view)) == [2, 3, 4, 5]


def test_a_supervisor_needs_nobody_nor_does_a_mesh_that_withstands_no_liars() -> None:
    """A county's word is enough; so is a seat's where nobody may lie."""
    for mesh, author, role in (
        (Mesh(4, liars=1), 20, "county"),
        (Mesh(4), 1, "clinic"),
        (Mesh(4, engine="raft"), 1, "clinic"),
    ):
        assert mesh.say(author, change(remove=(4,)), role) == "applied"
        assert nodes(next_epoch_of(mesh.view)) == [1, 2, 3]


def test_how_many_are_missing_is_told() -> None:
    """Never less than none."""
    epoch = epoch_of(Mesh(7, liars=2).view)
    assert epoch is not None
    assert [voices_missing(epoch, [device(1)] * count) for count in range(5)] == [3, 2, 1, 0, 0]
