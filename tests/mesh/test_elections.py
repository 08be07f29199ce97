"""A mesh with more members than seats elects by itself, on a toy state without a node."""

from __future__ import annotations

from itertools import islice

from toy_mesh import Mesh, credential, device, nodes

from p2pmed.ledger.epochs import epoch_of
from p2pmed.mesh.elections import (
    PERIOD_MS,
    MeshBallot,
    MeshElect,
    ballot_due,
    election_due,
    is_crowded,
    is_held_up,
    turnout,
)
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.seat_changes import dismissal
from p2pmed.mesh.seats import keys_ahead, validator_status
from p2pmed.quorum.certificate import Epoch

EVERYBODY = tuple(range(1, 16))
SEATED = list(range(1, 14))


class Crowd(Mesh):
    """Thirteen seats and two more members."""

    def __init__(self, engine: str = "bft") -> None:
        super().__init__(13, engine=engine, liars=4 if engine == "bft" else 0)
        self.join(14, 15)

    @property
    def epoch(self) -> Epoch:
        epoch = epoch_of(self.view)
        assert epoch is not None
        return epoch

    def vote(self, period: int, *numbers: int, after_ms: int = 0) -> None:
        """In this period these devices write the ballots that are due."""
        self.now = period * PERIOD_MS + after_ms
        for number in numbers:
            body = ballot_due(self.view, self.epoch, device(number), self.now)
            assert body is not None
            assert self.say(number, body) == "applied"

    def elect(self) -> list[int] | None:
        """Who has a seat after the count that is due; ``None`` if none is."""
        body = election_due(self.view, self.epoch, self.now)
        if body is None:
            return None
        assert self.say(self.epoch.validators[0].node[0], body) == "applied"
        return nodes(self.turn())

    def without(self, *gone: int) -> list[int]:
        return [number for number in EVERYBODY if number not in gone]


def test_who_was_away_for_a_period_is_replaced_when_a_majority_has_said_so() -> None:
    """Two seats are gone for good: the members that waited get them, and withstand as much."""
    mesh = Crowd()
    mesh.vote(5, *EVERYBODY)
    assert mesh.elect() is None
    present = mesh.without(2, 4)
    mesh.vote(6, *present)
    assert mesh.elect() is None, "they voted in the last period, and may be back"
    mesh.vote(7, *present[:7])
    assert turnout(mesh.view, mesh.epoch, mesh.now) == (7, 15)
    assert mesh.elect() is None, "7 of 15 have voted"
    mesh.vote(7, *present[7:])
    assert mesh.elect() == present
    assert mesh.epoch.liars == 4
    assert mesh.elect() is None, "once is enough"


def test_a_seat_goes_only_to_who_has_shown_itself_in_this_period() -> None:
    """A member that waited and is gone, too, would take the place of one that may be back first."""
    mesh = Crowd()
    mesh.vote(5, *EVERYBODY)
    mesh.vote(6, *mesh.without(2))
    mesh.vote(7, *mesh.without(2, 14, 15))
    assert mesh.elect() is None
    mesh.vote(7, 14)
    assert mesh.elect() == mesh.without(2, 15)


def test_a_seat_that_was_here_is_waited_for_when_it_has_no_vote_key() -> None:
    """Two changes in its absence are no month: nobody gets its seat, nor another one, for now."""
    mesh = Crowd()
    mesh.vote(5, *EVERYBODY)
    mesh.vote(6, *mesh.without(2))
    mesh.publish(*mesh.without(3))
    for change in ({"remove": (13,)}, {"add": (13,)}):
        assert mesh.say(1, mesh.change(**change), "county") == "applied"
        mesh.turn()
        mesh.join(13)
    assert not keys_ahead(mesh.view, device(3))
    mesh.vote(7, *mesh.without(2, 3))
    assert mesh.elect() is None
    assert is_held_up(mesh.view, mesh.epoch, mesh.now)
    mesh.publish(3)
    assert not is_held_up(mesh.view, mesh.epoch, mesh.now)
    assert mesh.elect() == mesh.without(2, 15)


def test_a_device_that_is_revoked_after_it_was_elected_loses_its_seat_next() -> None:
    """The count is done, the epoch not yet begun: it sits there, and the others take the seat."""
    mesh = Crowd()
    mesh.vote(5, *EVERYBODY)
    for period in (6, 7):
        mesh.vote(period, *mesh.without(2))
    body = election_due(mesh.view, mesh.epoch, mesh.now)
    assert mesh.say(1, body) == "applied"
    MEMBER_TABLE.put(mesh.view, credential(revoked=True), device(14))
    assert nodes(mesh.turn()) == mesh.without(2, 15)
    assert mesh.say(1, dismissal(mesh.view, mesh.epoch)) == "applied"
    assert nodes(mesh.turn()) == mesh.without(2, 14, 15)
    mesh.publish(*mesh.without(2, 14))
    assert mesh.elect() == mesh.without(2, 14)


def test_who_lost_its_seat_by_absence_is_a_candidate_again_when_it_votes() -> None:
    """It need not join anew; until it is back the majority does without it."""
    mesh = Crowd()
    mesh.vote(5, *EVERYBODY)
    present = mesh.without(2, 4)
    for period in (6, 7):
        mesh.vote(period, *present)
    assert mesh.elect() == present
    assert validator_status(mesh.view, device(2)) == "willing"
    assert turnout(mesh.view, mesh.epoch, mesh.now) == (13, 13)
    mesh.vote(7, 2)
    assert turnout(mesh.view, mesh.epoch, mesh.now) == (14, 14)
    mesh.vote(8, *mesh.without(4, 15))
    mesh.publish(*mesh.without(4))
    assert mesh.elect() is None
    mesh.vote(9, *mesh.without(4, 15))
    assert mesh.elect() == mesh.without(4, 15)


def test_nobody_is_missed_after_months_of_rest() -> None:
    """Nothing was decided for three periods: the first ballots afterwards replace nobody."""
    mesh = Crowd()
    mesh.vote(5, *EVERYBODY)
    mesh.vote(9, *mesh.without(2, 4))
    assert mesh.elect() is None


def test_nobody_is_missed_who_had_no_time_to_vote() -> None:
    """The last period's election began in its last hour: a night away costs no seat."""
    mesh = Crowd()
    mesh.vote(5, *mesh.without(2, 4), after_ms=PERIOD_MS - 3_600_000)
    mesh.vote(6, *mesh.without(2, 4))
    assert mesh.elect() is None
    mesh.vote(7, *mesh.without(2, 4))
    assert mesh.elect() == mesh.without(2, 4)


def test_a_ballot_that_a_person_wrote_stands() -> None:
    """The device writes no other in this period; a majority of people decides as it likes."""
    mesh = Crowd()
    wish = tuple(device(number) for number in mesh.without(1, 3))
    mesh.now = 5 * PERIOD_MS
    for number in EVERYBODY[:8]:
        assert mesh.say(number, MeshBallot(epoch=0, approve=wish)) == "applied"
        assert ballot_due(mesh.view, mesh.epoch, device(number), mesh.now) is None
    mesh.vote(5, *EVERYBODY[8:])
    assert mesh.elect() == mesh.without(1, 3)


def test_raft_goes_on_one_seat_at_a_time_with_the_same_ballots() -> None:
    """Never more than thirteen seats, and the end is what was elected."""
    mesh = Crowd("raft")
    mesh.vote(5, *EVERYBODY)
    present = mesh.without(2, 4)
    mesh.publish(*EVERYBODY)
    for period in (6, 7):
        mesh.vote(period, *present)
    steps = list(islice(iter(mesh.elect, None), 9))
    assert [len(step) for step in steps if step] == [12, 13, 12, 13]
    assert steps[-1] == present


def test_a_revoked_device_wins_no_seat_though_it_has_one() -> None:
    """Everybody approved it before it was stolen."""
    mesh = Crowd()
    mesh.vote(5, *EVERYBODY)
    MEMBER_TABLE.put(mesh.view, credential(revoked=True), device(3))
    assert mesh.elect() == mesh.without(3, 15)


def test_where_there_is_room_for_everybody_people_decide() -> None:
    """Four seats and two that joined: nobody votes by itself, and nobody is seated."""
    mesh = Mesh(4)
    mesh.join(5, 6)
    epoch = epoch_of(mesh.view)
    assert epoch is not None
    assert not is_crowded(mesh.view, epoch)
    assert ballot_due(mesh.view, epoch, device(1), PERIOD_MS) is None
    for number in range(1, 7):
        assert mesh.say(number, MeshBallot(epoch=0, approve=(device(5),))) == "applied"
    assert election_due(mesh.view, epoch, mesh.now) is None


def test_in_a_small_mesh_ballots_last_through_the_next_period() -> None:
    """People write them on different days: none is lost overnight, and none counts for ever."""
    for later, verdict in ((1, "applied"), (2, "ballots_too_few")):
        mesh = Mesh(4)
        mesh.now = 5 * PERIOD_MS + PERIOD_MS - 1
        for number in (1, 2):
            mesh.say(number, MeshBallot(epoch=0, approve=(device(1), device(2), device(3))))
        mesh.now += later * PERIOD_MS
        mesh.say(3, MeshBallot(epoch=0, approve=(device(1), device(2), device(3))))
        assert mesh.say(1, MeshElect(epoch=0, seats=3, liars=0)) == verdict
