"""Elections: the mesh's members say by signed ballots who of them shall have a seat.

Theory of operation. More seats than ``VALIDATORS_DEFAULT`` cost each block more than they add, so
that a mesh with more members chooses. The ledger's time is cut into *periods*, and a member has one
ballot in each: its newest counts until the period ends, or the next one where people decide, who do
not write all on one day. ``mesh.elect`` counts them: the most approved are seated, who has a seat
goes before who has none, further ties go by device key, and nothing is decided by less than a
majority of the members. In Raft it moves one seat towards the result; the ballots stand, so that it
may be said again in the next epoch.

Ballots write themselves. At the first block of a period each device of a crowded mesh approves
those who take part: who voted in this period or in the last one. So a ballot is also its author's
sign of life, in the certified chain, where all read the same. A person's ballot stands instead.
Where there is room for everybody, people decide who gets a seat: each one more raises the quorum,
and a device that goes away again would take the mesh with it.

=====================================  ====================================================
who                                    what the elections of a crowded mesh make of it
=====================================  ====================================================
a seat that was away for a period      is approved by nobody; a member that takes part wins it
a seat that lost an election           stays willing, and is a candidate again when it votes
a member without a seat that is gone   counts for no majority, and wins no seat
a mesh that rested for a period        nobody is missed: there was nothing to take part in
=====================================  ====================================================
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import islice
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import Family
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.epochs import engine_of, epoch_of
from p2pmed.ledger.state import Readable, View
from p2pmed.limits import VALIDATORS_MAX
from p2pmed.mesh.ballot_count import approvals, one_step
from p2pmed.mesh.motions import Motion, carries
from p2pmed.mesh.seat_changes import Devices, FaultyCount, check_devices
from p2pmed.mesh.seats import (
    STANDING,
    ValidatorRow,
    epoch_for,
    following_epoch,
    is_barred_from_voting,
    keys_ahead,
    refused_validator,
    seal_with,
    speaks_for_others,
    validator_keys,
)
from p2pmed.quorum.certificate import Epoch
from p2pmed.wire.codec import Bytes32, NonNegativeInt, TimeMs, Wire

VALIDATORS_DEFAULT: Final = 13
"""Seats that an election fills: more cost every block more than they add."""
PERIOD_MS: Final = 30 * 86_400_000
"""How long ballots stand. A clinic that is cut off for weeks, as in the rains, loses nothing by it;
a seat that is gone for good is replaced within two months, while the others are still a quorum."""


class MeshBallot(Wire):
    """``mesh.ballot``: whom the author would have vote; its newest one counts."""

    epoch: NonNegativeInt
    approve: Devices

    def __post_init__(self) -> None:
        check_devices("approve", self.approve)


class MeshElect(Wire):
    """``mesh.elect``: count the ballots and seat who won."""

    epoch: NonNegativeInt
    seats: Annotated[int, msgspec.Meta(ge=1, le=VALIDATORS_MAX)]
    liars: FaultyCount

    @property
    def motion(self) -> Motion:
        """What a seat asks for by it."""
        return Motion(epoch=self.epoch, liars=self.liars, elect=self.seats)


class _Ballot(Wire):
    """The newest ballot of a device."""

    time: TimeMs
    """When it voted first in this period."""
    before: TimeMs
    """When it did in the period in which it had voted before; 0 if there is none."""
    approve: tuple[Bytes32, ...]


_BALLOTS: Final = Table("last_ballot", _Ballot, b"bl")
"""Key: device (32)."""
_transaction: Final = Family(local=True, since=4, traits=(TransactionTrait.AUTOMATIC,))

# --- who takes part -------------------------------------------------------------------------


def period_of(time_ms: int) -> int:
    """The period of a moment of the ledger's time."""
    return max(0, time_ms) // PERIOD_MS


def members(view: Readable, epoch: Epoch) -> list[bytes]:
    """Who has a seat, or has joined and not left, and may vote."""
    joined = [device for device, row in STANDING.scan(view) if row.willing]
    return [
        device
        for device in sorted({*validator_keys(epoch), *joined})
        if not is_barred_from_voting(view, device)
    ]


def _is_member(view: Readable, epoch: Epoch, device: bytes) -> bool:
    row = STANDING.get(view, device)
    willing = epoch.index_of(device) is not None or (row is not None and row.willing)
    return willing and not is_barred_from_voting(view, device)


def _wanted_validators(epoch: Epoch) -> int:
    """Seats that a mesh fills by itself: those that people gave it, if they are more."""
    return max(VALIDATORS_DEFAULT, len(epoch.validators))


def is_crowded(view: Readable, epoch: Epoch) -> bool:
    """Whether there are more members than seats, so that they elect."""
    return len(members(view, epoch)) > _wanted_validators(epoch)


def _voted(view: Readable, device: bytes, period: int, *, by_ms: int = PERIOD_MS) -> bool:
    """Whether a device voted in a period, within ``by_ms`` of its beginning."""
    row = _BALLOTS.get(view, device)
    times = () if row is None else (row.time, row.before)
    return any(period_of(at) == period and at % PERIOD_MS < by_ms for at in times)


def _taking_part(view: Readable, epoch: Epoch, period: int) -> list[bytes]:
    """Members that voted in this period or in the last one; all, if nobody can be missed.

    Who is away is missed only after an election for which the others left at least half a period.
    """
    everybody, validators, last = members(view, epoch), validator_keys(epoch), period - 1
    early = sum(_voted(view, device, last, by_ms=PERIOD_MS // 2) for device in validators)
    if 2 * early <= len(validators) or not is_crowded(view, epoch):
        return everybody
    return [d for d in everybody if _voted(view, d, last) or _voted(view, d, period)]


def _stays(epoch: Epoch, device: bytes, here: Sequence[bytes]) -> bool:
    """Whether a seat is waited for, should it have no vote key: it was here not long ago."""
    return epoch.index_of(device) is not None and device in here


def _electors(view: Readable, epoch: Epoch, period: int) -> list[bytes]:
    """Those of whom a majority has to vote: who has a seat, or takes part."""
    here = _taking_part(view, epoch, period)
    return [d for d in members(view, epoch) if d in here or epoch.index_of(d) is not None]


def turnout(view: Readable, epoch: Epoch, time_ms: int) -> tuple[int, int]:
    """How many have voted in this period, and how many could."""
    period = period_of(time_ms)
    electors = _electors(view, epoch, period)
    return sum(_voted(view, device, period) for device in electors), len(electors)


# --- what is written by itself --------------------------------------------------------------


def ballot_due(view: Readable, epoch: Epoch, device: bytes, time_ms: int) -> MeshBallot | None:
    """The ballot that ``device`` owes the mesh, if it has none in this period."""
    period = period_of(time_ms)
    if _voted(view, device, period) or not _is_member(view, epoch, device):
        return None
    if not is_crowded(view, epoch):
        return None
    here = _taking_part(view, epoch, period)
    able = [d for d in members(view, epoch) if keys_ahead(view, d) or _stays(epoch, d, here)]
    able.sort(key=lambda each: (each not in here, epoch.index_of(each) is None, each))
    return MeshBallot(epoch=epoch.number, approve=tuple(sorted(able[: _wanted_validators(epoch)])))


def _foreseen(
    view: Readable, epoch: Epoch, time_ms: int
) -> tuple[MeshElect | None, Epoch | Rejection | None]:
    """The count that a crowded mesh asks for, if enough have voted, and what it would bring."""
    validators = _wanted_validators(epoch)
    winners = tally(view, epoch, validators, time_ms) if is_crowded(view, epoch) else None
    if winners is None:
        return None, None
    most, before = (len(winners) - 1) // 3, (len(epoch.validators) - 1) // 3
    faulty_count = most if epoch.liars == before else min(epoch.liars, most)
    if engine_of(view) == "raft":
        faulty_count = 0
    body = MeshElect(epoch=epoch.number, seats=validators, liars=faulty_count)
    return body, outcome(view, epoch, body, time_ms, count=lambda *_: winners)


def election_due(view: Readable, epoch: Epoch, time_ms: int) -> MeshElect | None:
    """The count that is to be asked for, if it would change the seats."""
    body, following = _foreseen(view, epoch, time_ms)
    return body if isinstance(following, Epoch) else None


def is_held_up(view: Readable, epoch: Epoch, time_ms: int) -> bool:
    """Whether an election waits for a seat that takes part and has no vote key."""
    return _foreseen(view, epoch, time_ms)[1] is Rejection.VOTE_KEY_MISSING


# --- how it is counted ----------------------------------------------------------------------


def tally(view: Readable, epoch: Epoch, validator_count: int, time_ms: int) -> list[bytes] | None:
    """Who wins ``validator_count`` seats, most approved first.

    ``None``: less than a majority of the members has a ballot that counts.
    """
    period, crowded = period_of(time_ms), is_crowded(view, epoch)
    oldest = period if crowded else period - 1
    ballots = {
        device: ballot.approve
        for device, ballot in _BALLOTS.scan(view)
        if period_of(ballot.time) >= oldest
    }
    counts = approvals(_electors(view, epoch, period), ballots)
    if counts is None:
        return None
    validators, here = validator_keys(epoch), _taking_part(view, epoch, period)

    def may_win(device: bytes) -> bool:
        if device in validators:
            return _stays(epoch, device, here) or bool(keys_ahead(view, device))
        shown = device in ballots or not crowded  # else who is gone would get a seat
        return shown and bool(keys_ahead(view, device)) and refused_validator(view, device) is None

    ranked = sorted(counts, key=lambda each: (-counts[each], each not in validators, each))
    return list(islice(filter(may_win, ranked), validator_count))


Tally = Callable[[Readable, Epoch, int, int], list[bytes] | None]


def outcome(
    view: Readable,
    epoch: Epoch,
    body: MeshElect,
    time_ms: int,
    *,
    count: Tally = tally,
) -> Epoch | Rejection:
    """The next epoch, as the ballots have it."""
    winners = count(view, epoch, body.seats, time_ms)
    if winners is None:
        return Rejection.BALLOTS_TOO_FEW
    if engine_of(view) == "raft":
        if body.liars:
            return Rejection.SEATS_ONE_AT_A_TIME
        winners = one_step(validator_keys(epoch), winners, most=VALIDATORS_DEFAULT)
    if sorted(winners) == sorted(validator_keys(epoch)) and body.liars == epoch.liars:
        return Rejection.SEATS_IMPOSSIBLE
    return following_epoch(view, epoch, winners, body.liars)


# --- rules ----------------------------------------------------------------------------------


def _check_ballot(act: Act[MeshBallot], view: View) -> Checked:
    epoch = epoch_for(act, view)
    if isinstance(epoch, Rejection):
        return epoch
    return None if _is_member(view, epoch, act.entry.author) else Rejection.SEAT_UNKNOWN


@_transaction("mesh.ballot", MeshBallot, _check_ballot)
def _ballot(act: Act[MeshBallot], view: View) -> None:
    """Refused `seat_unknown` unless the author has a seat or joined. Its newest ballot counts until
    the period of 30 days ends, or the next one in a mesh with room for all.
    """
    device, now = act.entry.author, max(0, act.context.time_ms)
    old = _BALLOTS.get(view, device) or _Ballot(time=0, before=0, approve=())
    time, before = now, old.time
    if period_of(old.time) == period_of(now):
        time, before = old.time, old.before
    _BALLOTS.put(view, _Ballot(time=time, before=before, approve=act.body.approve), device)


def _elected(act: Act[MeshElect], view: View) -> Epoch | Rejection:
    """The epoch that follows if the count is asked for."""
    epoch = epoch_for(act, view, act.body.epoch)
    if isinstance(epoch, Rejection):
        return epoch
    if not speaks_for_others(act, epoch):
        return Rejection.ROLE_MISSING
    return outcome(view, epoch, act.body, act.context.time_ms)


def _check_elect(act: Act[MeshElect], view: View) -> Checked:
    """Whether the count may be asked for, and changes anything."""
    following = _elected(act, view)
    return following if isinstance(following, Rejection) else None


@_transaction("mesh.elect", MeshElect, _check_elect)
def _elect(act: Act[MeshElect], view: View) -> None:
    """Ends the epoch, as a change does, or at one word where an election is due; in Raft it moves
    one seat towards the result. Refused like a change, and `ballots_too_few` unless more than half
    of the members voted. Who loses its seat stays willing.
    """
    following, epoch = _elected(act, view), epoch_of(view)
    assert isinstance(following, Epoch)  # checked just now
    assert epoch is not None
    due = act.body == election_due(view, epoch, act.context.time_ms)
    if not due and not carries(act, view, epoch, act.body.motion):
        return
    seal_with(view, epoch, following)
    for device in validator_keys(epoch):
        if following.index_of(device) is None and not is_barred_from_voting(view, device):
            STANDING.put(view, ValidatorRow(willing=True, quarantined=False), device)


KINDS: Final[tuple[Kind[Any], ...]] = (_ballot, _elect)
