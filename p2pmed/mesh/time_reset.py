"""``time.set``: takes a ledger's time back after a wrong clock pushed it ahead.

Verdicts stay as they are. The seats' clock readings are replaced, and the next block's time follows
the clocks again (``spec/block.md``, section 6).
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.execution import set_time_back
from p2pmed.ledger.state import View
from p2pmed.mesh.agreements import is_agreed
from p2pmed.mesh.seats import epoch_for, speaks_for_others
from p2pmed.quorum.certificate import Epoch
from p2pmed.wire.codec import Wire

TIME_SET: Final = "time.set"
EARLIEST_ZONE_MS: Final = 14 * 3_600_000
"""A day begins so long before it does in UTC, at most."""


class TimeSet(Wire):
    """``time.set``: today is this day, though the ledger says that it is later."""

    day: Annotated[int, msgspec.Meta(ge=1, le=100_000)]
    """Days since 1970."""


def _check(act: Act[TimeSet], view: View) -> Checked:
    epoch = epoch_for(act, view)
    if isinstance(epoch, Rejection):
        return epoch
    return None if speaks_for_others(act, epoch) else Rejection.ROLE_MISSING


@transaction(TIME_SET, TimeSet, _check, local=True, since=7, traits=(TransactionTrait.UPKEEP,))
def set_time(act: Act[TimeSet], view: View) -> None:
    """By a seat or a supervisor, else `role_missing`; also by one whose credential has expired by
    the ledger's time. Takes effect when one seat more than may be faulty has named the same day, or
    a supervisor.
    """
    epoch, begins = epoch_for(act, view), act.body.day * DAY_MS - EARLIEST_ZONE_MS
    assert isinstance(epoch, Epoch)  # checked just now
    if begins < act.context.time_ms and is_agreed(act, view, epoch):
        set_time_back(view, epoch, begins)


KINDS: Final[tuple[Kind[Any], ...]] = (set_time,)
