"""``log.held``: how far a node held the logs of a device when the device was revoked.

A revocation ends what a device may write, and nothing that it wrote before. In an order that is
still to come, or without a ledger, these statements say what was before: all that somebody held.

Rule: it has no effect on the state. Its ``refs`` are the statement, and put it, and the revocation
behind it in the same log, after what they name. They stand apart from the revocation, since an
entry is refused that refers to something which is never ordered, and a thief can fork a log.
"""

from __future__ import annotations

from typing import Any, Final

from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import OptionalEntryId
from p2pmed.kinds.fields import check_optional_id
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import View
from p2pmed.wire.codec import Bytes32, Wire


class LogHeld(Wire):
    """``log.held``: ``refs`` are the last entry held of each log of ``device``."""

    device: Bytes32
    revocation: OptionalEntryId
    """Id of the revocation that was heard; empty: this log's next one of the device."""

    def __post_init__(self) -> None:
        check_optional_id("revocation", self.revocation)


def _check(act: Act[LogHeld], view: View) -> None:
    return None


@transaction(
    "log.held",
    LogHeld,
    _check,
    everywhere=True,
    since=5,
    concerns=Concerns(reach=EntryReach.INVOLVED, is_awaited=True),
    traits=(TransactionTrait.AUTOMATIC,),
)
def _held(act: Act[LogHeld], view: View) -> None:
    """Refused by the general reasons only."""


KINDS: Final[tuple[Kind[Any], ...]] = (_held,)
