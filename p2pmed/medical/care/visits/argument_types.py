"""What the acts of visits ask for: choices, and a day that may be some weeks away."""

from __future__ import annotations

import re
from datetime import date
from decimal import Decimal
from enum import StrEnum
from math import isfinite
from typing import Annotated, Any, Final, TypeAlias, TypedDict

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says
from p2pmed.functions.typed_lookups import parse_clinic_date
from p2pmed.functions.wide_parameters import IntOrDate, TextOrNumber
from p2pmed.medical.record import origins
from p2pmed.sentences import error_sentence, say
from p2pmed.values import replace

_AFTER: Final = re.compile(r"(\d{1,3}) ?(d|days?|w|weeks?|m|months?)?", re.IGNORECASE)
_DAYS: Final = {"d": 1, "w": 7, "m": 28}
LEAVES: Final = "left without being seen"
FINISHED: Final = origins.FINISHED
"""The reason for which a saved visit replaces the patient's arrival."""
NEVER: Final = (date(9999, 1, 1) - date(1970, 1, 1)).days
"""Other programs write the year 9999 for "no date", and the end of its last day overflows."""


class CallResult(StrEnum):
    """The outcome of a telephone call to a patient."""

    COMES = "comes"
    """The patient will come; no call is due before ``until``, if that is given."""
    AGAIN = "again"
    """Call again tomorrow."""
    UNANSWERED = "unanswered"
    """Nobody answered; the call is due again tomorrow."""
    ELSEWHERE = "elsewhere"
    """Treated somewhere else."""
    MOVED = "moved"
    """The patient has moved away; calls about this visit end."""
    UNWILLING = "unwilling"
    """The patient does not want to come; calls about this visit end."""
    WRONG = "wrong"
    """The number is another's."""
    DIED = "died"
    """The patient is reported to have died."""
    LIVES = "lives"
    """Somebody had said otherwise."""


class Ended(StrEnum):
    """The action taken for a patient with a danger sign."""

    SENT = "sent"
    TREATED = "treated"
    MEASURED = "measured"

    @property
    def words(self) -> str:
        """This action as the text that is written into the patient's record."""
        return _ENDED[self]


_ENDED: Final = {
    Ended.SENT: "Sent to hospital",
    Ended.TREATED: "Treated here",
    Ended.MEASURED: "Measured again",
}


class Then(StrEnum):
    """What is to be done after a test result has been read."""

    NOTHING = "nothing"
    """No follow-up is needed."""
    CALL = "call"
    """Telephone the patient, who stays on the call list until a call or visit is recorded."""
    VISIT = "visit"
    """The patient should be seen, and is put on the call list too."""


class After(int):
    """A day that was said as so long after today: of an earlier visit, it is so long after that."""


def _later(desk: Desk, text: str) -> int:
    """``28``, ``4w`` or a date as a day."""
    if match := _AFTER.fullmatch(text.strip()):
        days = int(match[1]) * _DAYS[(match[2] or "d")[0].lower()]
        return desk.days.this_day() + days
    try:
        day = parse_clinic_date(desk.days, text, "date")
        if day >= NEVER:
            raise Invalid(say("{0}: not a date", "date"), code="not-a-date")
        return day
    except INPUT_ERRORS as error:
        raise Invalid(error_sentence(error), hint="write 4w, 28, or 2027-03-31") from None


def coming_day(desk: Desk, given: Any) -> int:
    """A ``ComingDay`` that a program may have given as text, in the clinic's calendar."""
    return _later(desk, given) if isinstance(given, str) else int(given)


def _after(desk: Desk, text: str) -> int:
    day = _later(desk, text)
    return After(day) if _AFTER.fullmatch(text.strip()) else day


COMING_DAY: Final = Says(
    metavar="WHEN", help="such as 4w (in 4 weeks), 28d (in 28 days), or 2027-03-31", find=_later
)
_OR_TEXT: Final = replace(COMING_DAY, takes=lambda given: given if isinstance(given, str) else None)
ComingDay: TypeAlias = Annotated[IntOrDate, _OR_TEXT]
"""A day to come, counted from 1970."""
NextVisit: TypeAlias = Annotated[IntOrDate | None, _OR_TEXT]
"""The same, if there is one."""
AfterVisit: TypeAlias = Annotated[IntOrDate | None, replace(COMING_DAY, find=_after)]
"""The same, where weeks count from a visit that may be an earlier one."""


def _fraction(given: object) -> Decimal | None:
    """Keep a program's 158.67 a number: as a text it could be 158 over 67."""
    if isinstance(given, float | Decimal) and isfinite(given) and given != int(given):
        return Decimal(str(given))
    return None


def numbers_given(numbers: Numbers) -> dict[str, str | Decimal]:
    """The measurements among a call's arguments, without the empty ones."""
    return {name: e if isinstance(e, Decimal) else str(e) for name, e in numbers.items() if e}


class Numbers(TypedDict, total=False):
    """What was measured, as it was typed."""

    upper: Annotated[TextOrNumber, Says(help="blood pressure, mmHg", limit=32, takes=_fraction)]
    lower: Annotated[TextOrNumber, Says(help="blood pressure, mmHg", limit=32, takes=_fraction)]
    pulse: Annotated[TextOrNumber, Says(help="per minute", limit=32)]
    breaths: Annotated[TextOrNumber, Says(help="per minute", limit=32)]
    temperature: Annotated[TextOrNumber, Says(help="°C", limit=32)]
    oxygen: Annotated[TextOrNumber, Says(help="%", limit=32)]
    weight: Annotated[TextOrNumber, Says(help="kg", limit=32)]
    height: Annotated[TextOrNumber, Says(help="cm", limit=32)]
    arm: Annotated[TextOrNumber, Says(help="mid-upper arm circumference, cm", limit=32)]
    sugar: Annotated[TextOrNumber, Says(help="mmol/L, or Lo or Hi as the meter says", limit=32)]
    hba1c: Annotated[TextOrNumber, Says(help="long-term blood sugar (HbA1c), %", limit=32)]
    womb: Annotated[TextOrNumber, Says(help="fundal height in a pregnancy, cm", limit=32)]
    heart: Annotated[TextOrNumber, Says(help="fetal heart rate, per minute", limit=32)]
