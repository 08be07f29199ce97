"""What day it is in the clinic: the machine's time zone is the village's.

Rule: days that people type, read on a pack or sign a policy for begin and end at the village's
midnight. What the ledger itself compares are moments, in milliseconds since 1970 (UTC).
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date, datetime, timedelta
from typing import TYPE_CHECKING, Final, Protocol

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import DAY_ZERO, Calendar
from p2pmed.kinds.fields import DAY_MS
from p2pmed.sentences import error_text, say
from p2pmed.system.local_time import local_datetime, local_day

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.functions.ports import Ledger
    from p2pmed.world import Clock

    class _CalendarSettings(Protocol):
        @property
        def calendar(self) -> Calendar: ...

    class _ClockDesk(Desk, Protocol):
        @property
        def clock(self) -> Clock: ...
        @property
        def settings(self) -> _CalendarSettings: ...
        def is_ledger_ahead(self) -> bool: ...

    class _ClockLedger(Ledger, Protocol):
        @property
        def desk(self) -> _ClockDesk: ...


_FIRST_MIDNIGHT: Final = datetime.combine(DAY_ZERO, datetime.min.time())


def clinic_today(node: Ledger) -> date:
    """The clinic's day now: by the machine's clock or the ledger's, whichever is later."""
    return local_day(max(0, node.desk.now_ms()))


def doubts_of_today(node: _ClockLedger) -> Iterator[str]:
    """A sentence if the clock has leapt, or the ledger or most neighbours say another day."""
    theirs = node.desk.neighbours_ms()
    if theirs is None and (since := node.desk.unconfirmed_since_ms()) is not None:
        yield say(
            "This machine says that today is {0}, and was last in use on {1}. If the date is "
            "right, confirm it: p2pmed clock confirm DATE",
            clinic_today(node).isoformat(),
            local_day(max(0, since)).isoformat(),
        )
    if theirs is None and node.desk.is_ledger_ahead():
        yield say(
            "This machine says that today is {0}, its records say {1}. If the machine is right, "
            "confirm it: p2pmed clock confirm DATE",
            local_day(node.desk.clock.wall_ms()).isoformat(),
            clinic_today(node).isoformat(),
        )
    if theirs is None or abs(theirs - node.desk.now_ms()) <= DAY_MS:
        return  # a clock that is behind does no harm while the ledger knows the day
    ours, other = clinic_today(node), local_day(max(0, theirs))
    yield error_text(
        say("This machine says that today is {0}, its neighbours say {1}.", ours, other)
    )


class ClinicDays:
    """``functions/desk.py``, ``Days``, by the machine's clock and zone."""

    def __init__(self, node: _ClockLedger) -> None:
        self._node = node

    @property
    def calendar(self) -> Calendar:
        """As the settings say."""
        return self._node.desk.settings.calendar

    def this_day(self) -> int:
        """The day now."""
        return (clinic_today(self._node) - DAY_ZERO).days

    def must_be_sure(self) -> None:
        """Raises ``Invalid`` while today's date is in doubt."""
        if doubt := next(doubts_of_today(self._node), ""):
            raise Invalid(doubt, hint="correct the date and time on whichever computer is wrong")

    def begins_ms(self, day: int) -> int:
        """When a day begins."""
        return self.clock_ms(day, 0)

    def clock_ms(self, day: int, minute: int) -> int:
        """When the clocks show it, also on a day on which they are changed."""
        return int(
            local_datetime(_FIRST_MIDNIGHT + timedelta(day, minute * 60)).timestamp() * 1_000
        )

    def begun(self, moment_ms: int) -> int:
        """Which day begins then."""
        here = (local_day(moment_ms) - DAY_ZERO).days
        is_ours = self.begins_ms(here) == moment_ms
        return here if is_ours else (moment_ms + DAY_MS // 2) // DAY_MS
