"""Elections as ledgers of the first three editions of the rules hold them.

A ballot counts in its epoch only, ties go by device key, a revoked device keeps the seat that it
has, and who loses one has to join again. Nothing is written by itself. What holds since is
``elections.py``.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.state import Readable, View
from p2pmed.limits import VALIDATORS_MAX
from p2pmed.mesh.counting import approvals
from p2pmed.mesh.elections import (
    EARLY_BALLOTS,
    ELECTS_SINCE,
    EarlyBallot,
    MeshBallot,
    MeshElect,
    check_elect,
    elected,
    members,
    outcome,
)
from p2pmed.mesh.elections import KINDS as PRESENT
from p2pmed.mesh.seats import epoch_for, is_quarantined, nodes_of, refused_seat, seal_with
from p2pmed.quorum.certificate import Epoch
from p2pmed.values import replace


def tally(view: Readable, epoch: Epoch, seats: int, time_ms: int = 0) -> list[bytes] | None:
    """Who wins ``seats`` seats, most approved first, ties by device key.

    ``None``: less than a majority of the members has written a ballot in this epoch.
    """
    scanned = EARLY_BALLOTS.scan(view, epoch.number.to_bytes(8, "big"))
    ballots = {device: ballot.approve for device, ballot in scanned}
    counts = approvals(members(view, epoch, barred=is_quarantined), ballots)
    if counts is None:
        return None
    seated = nodes_of(epoch)
    able = [d for d in counts if d in seated or refused_seat(view, d) is None]
    return sorted(able, key=lambda device: (-counts[device], device))[:seats]


_outcome: Final = partial(outcome, count=tally, most=VALIDATORS_MAX)


def _check_ballot(act: Act[MeshBallot], view: View) -> Checked:
    epoch = epoch_for(act, view, act.body.epoch)
    if isinstance(epoch, Rejection):
        return epoch
    return (
        None
        if act.entry.author in members(view, epoch, barred=is_quarantined)
        else Rejection.SEAT_UNKNOWN
    )


def _apply_ballot(act: Act[MeshBallot], view: View) -> None:
    number = act.body.epoch.to_bytes(8, "big")
    EARLY_BALLOTS.put(view, EarlyBallot(approve=act.body.approve), number, act.entry.author)


def _apply_elect(act: Act[MeshElect], view: View) -> None:
    following, epoch = elected(act, view, _outcome), epoch_of(view)
    assert isinstance(following, Epoch)  # checked just now
    assert epoch is not None
    number = epoch.number.to_bytes(8, "big")
    for device, _ in list(EARLY_BALLOTS.scan(view, number)):
        EARLY_BALLOTS.delete(view, number, device)
    seal_with(view, epoch, following)


_RULES: Final = (
    (_check_ballot, _apply_ballot),
    (partial(check_elect, judge=_outcome), _apply_elect),
)
KINDS: Final[tuple[Kind[Any], ...]] = tuple(
    replace(kind, check=check, apply=apply, since=1, until=ELECTS_SINCE)
    for kind, (check, apply) in zip(PRESENT, _RULES, strict=True)
)
