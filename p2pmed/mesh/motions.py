"""Motions: changes of the seats that people ask for, kept until enough seats ask for the same.

An epoch that tolerates ``f`` faulty seats must not let one of them choose who votes next: with one
word it could take all other seats. So what a seat asks for is its *motion*, and is done at the word
of the seat number ``f + 1``, for one of so many is honest. In Raft, and in a mesh that withstands
nobody, that is the first.

Rules:

* a seat has one motion, its newest, and it counts in the epoch for which it was said;
* a supervisor's word is enough, since it could revoke every device as well;
* what follows from the ledger itself is done at the first word (``seat_changes.dismissal``,
  ``elections.election_due``): who says it has chosen nothing.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Any, Final

from p2pmed.kinds.registry import Act
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.seats import is_barred_from_voting, supervises, validator_keys
from p2pmed.quorum.certificate import Epoch
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire


class Motion(Wire):
    """What a seat asks for: seats given and taken, or the ballots counted for so many seats."""

    epoch: NonNegativeInt
    liars: NonNegativeInt
    add: tuple[Bytes32, ...] = ()
    remove: tuple[Bytes32, ...] = ()
    elect: NonNegativeInt = 0


_MOTIONS: Final = Table("motion", Motion, b"mo")
"""Key: device (32)."""


def motions(view: Readable, epoch: Epoch) -> dict[Motion, list[bytes]]:
    """Each motion of this epoch, and the seats whose it is, in the order of the seats."""
    found: dict[Motion, list[bytes]] = {}
    for device in validator_keys(epoch):
        said = _MOTIONS.get(view, device)
        if (
            said is not None
            and said.epoch == epoch.number
            and not is_barred_from_voting(view, device)
        ):
            found.setdefault(said, []).append(device)
    return found


def voices_missing(epoch: Epoch, voices: Collection[bytes]) -> int:
    """How many more seats must ask for what ``voices`` ask for."""
    return max(0, epoch.liars + 1 - len(voices))


def carries(act: Act[Any], view: View, epoch: Epoch, said: Motion) -> bool:
    """Whether ``said`` is to be done now; else it is kept as its author's motion."""
    if supervises(act.member):
        return True
    _MOTIONS.put(view, said, act.entry.author)
    return not voices_missing(epoch, motions(view, epoch).get(said, ()))
