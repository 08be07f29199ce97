"""``node.clock``: confirm today's date, and take back a ledger that a wrong clock pushed ahead."""

from __future__ import annotations

from datetime import date, timedelta
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.errors import ConfigError, Conflict
from p2pmed.functions.argument_types import Day
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ALL_STAFF
from p2pmed.mesh.agreements import agreeing
from p2pmed.mesh.membership import member
from p2pmed.mesh.motions import voices_missing
from p2pmed.mesh.seats import supervises
from p2pmed.mesh.time_reset import TimeSet
from p2pmed.replica.events import ConfirmClock
from p2pmed.replica.ordering.block_time import HOUR_MS, REST_MS
from p2pmed.sentences import say
from p2pmed.system.local_time import local_datetime
from p2pmed.values import Value

if TYPE_CHECKING:
    from collections.abc import Mapping

    from p2pmed.node.ports import OperatorPort

__all__ = ["ClockStatus", "Clocks"]

LEAD_MS: Final = HOUR_MS
"""A ledger that is less ahead of the clock is simply waited for."""
FINAL_S: Final = 10


class ClockStatus(Value, kw_only=True):
    """What the machine's clock and the ledger say, and whether either needs a person."""

    today: str
    """By the machine's clock, as ``2026-03-01``."""
    unconfirmed_since: str | None
    """The last day that was believed, if the clock has leapt since and nobody confirmed it."""
    stops_care: bool
    """The leap is so long that visits, doses and dispensing ask for the date first."""
    ledger_ahead: str | None
    """The ledger's day, if that is later than the clock's."""
    voices_missing: int = 0
    """So many more seats must confirm the date before the ledger goes back."""


def _lines(answer: Mapping[str, Any]) -> list[str]:
    lines = [say("this machine says that today is {0}", answer["today"])]
    if answer["unconfirmed_since"]:
        lines.append(say("it was last in use on {0}", answer["unconfirmed_since"]))
    if answer["ledger_ahead"]:
        lines.append(say("the records are ahead, at {0}", answer["ledger_ahead"]))
    if answer["voices_missing"]:
        lines.append(say("seats that must still confirm it: {0}", answer["voices_missing"]))
    elif answer["unconfirmed_since"] or answer["ledger_ahead"]:
        lines.append(say("look at a calendar, then: p2pmed clock confirm DATE"))
    return lines


def _day_of(moment_ms: int) -> date:
    return local_datetime(max(0, moment_ms)).date()


class Clocks:
    """``node.clock``: lets a person confirm the date after the machine's clock has jumped."""

    def __init__(self, node: OperatorPort) -> None:
        self._node = node

    @act(ALL_STAFF, words=_lines)
    def show(self) -> ClockStatus:
        """Show this computer's date, and whether somebody must confirm it."""
        return self._status()

    def _status(self, missing: int = 0) -> ClockStatus:
        core, now = self._node.inner.core, self._node.desk.clock.wall_ms()
        time, home = core.ledgers.time, core.home
        ledger_ms, leap = home.chain.time_ms if home else 0, time.leap_ms
        is_ahead = ledger_ms > now + LEAD_MS and _day_of(ledger_ms) > _day_of(now)
        return ClockStatus(
            today=_day_of(now).isoformat(),
            unconfirmed_since=_day_of(time.accepted_ms).isoformat() if leap else None,
            stops_care=leap > REST_MS,
            ledger_ahead=_day_of(ledger_ms).isoformat() if is_ahead else None,
            voices_missing=missing,
        )

    @act(ALL_STAFF, example="2026-03-01", words=_lines, does="Save")
    async def confirm(
        self,
        today: Annotated[Day, Says(help="check a calendar: this computer's clock may be wrong")],
    ) -> ClockStatus:
        """Confirm today's date, even if a wrong clock has given records future dates.

        Raises ``ConfigError`` if the machine's clock shows another day: set that first.
        """
        node, typed, before = self._node, DAY_ZERO + timedelta(days=today), self._status()
        if typed.isoformat() != before.today:
            raise ConfigError(
                say(
                    "this computer says that today is {0}, not {1}", before.today, typed.isoformat()
                ),
                hint="set this computer's date and time, then confirm again",
            )
        if typed < (made := _day_of(node.inner.core.trust.created_ms)):
            raise ConfigError(
                say("that cannot be today: this network was made on {0}", made.isoformat()),
                hint="set this computer's date and time, then confirm again",
            )
        await node.inner.ask(ConfirmClock)
        home = node.inner.core.home
        if home is None or not before.ledger_ahead:
            return self._status()
        body, own = TimeSet(today), member(home.chain.state, node.key)
        voices = {*agreeing(home.chain.state, home.epoch, body), node.key}
        missing = 0 if own and supervises(own) else voices_missing(home.epoch, voices)
        for _ in range(1 if missing else 2):  # the block after the decision has the new time
            receipt = await node.submit(body)
            try:
                verdict = (await receipt.decided(timeout=FINAL_S)).verdict
            except TimeoutError:
                break
            if not verdict.applied:
                raise Conflict(say(node.meaning(verdict.code)), code="refused")
            if not self._status().ledger_ahead:
                break
        return self._status(missing)
