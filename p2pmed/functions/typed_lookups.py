"""What people type, found and checked: a thing by its first digits, a date.

Rule: one thing or none. What names several is refused with how many; nothing is guessed.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from datetime import date, timedelta
from string import hexdigits
from typing import Any, Final

import msgspec

from p2pmed.errors import Invalid, InvalidTransaction, NotFound
from p2pmed.functions.calendars import DAY_ZERO, occurred_ms, typed_date
from p2pmed.functions.columns import moment_text
from p2pmed.functions.desk import Days, Desk
from p2pmed.identity.keys import unknown_device
from p2pmed.kinds.fields import DAY_MS, check_body
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.sentences import error_sentence, say
from p2pmed.wire.codec import Wire
from p2pmed.wire.typed_codes import read_hex, read_number

__all__ = [
    "DIGITS_MIN",
    "day_number_of",
    "day_text",
    "find_by_id_prefix",
    "find_row",
    "moment_text",
    "parse_clinic_date",
    "parse_clinic_time",
    "several",
    "validated_body",
]

DIGITS_MIN: Final = 4
"""Of an id or key, so that a slip does not name another by luck."""

PLACE_NOT_HERE: Final = "place-not-here"
"""The code of a name that the county lists as a place, whose devices have not come here."""
_SPELLED: Final = re.compile("[0-9a-f]{8}[a-z]")
_SPELLED_CHARS: Final = 9


def find_by_id_prefix(
    found: Iterable[bytes], text: str, what: str, hint: str, field: str = ""
) -> bytes:
    """The one of ``found`` whose hex digits begin with ``text``, which may have a check letter.

    Raises ``Invalid`` or ``NotFound``.
    """
    wanted, wrong = read_number(text), say("{0}: one character of the number is wrong", what)
    if wanted is None and _SPELLED.fullmatch(read_hex(text)):
        raise Invalid(wrong, hint=hint, field=field)
    wanted = wanted or ""
    if len(wanted) < DIGITS_MIN or not set(wanted) <= set("0123456789abcdef"):
        raise Invalid(
            say("{0}: at least {1} digits of its number are needed", what, DIGITS_MIN),
            hint=hint,
            field=field,
        )
    matching = [item for item in found if item.hex().startswith(wanted)]
    if not matching and len(wanted) == _SPELLED_CHARS:  # its letter was typed as a hex digit
        raise Invalid(wrong, hint=hint, field=field)
    if len(matching) != 1:
        template = f"{{0}} {several(what)} have a number that begins with {{1}}"
        said = say(template, len(matching), wanted[:64])
        kind, code = (Invalid, "ambiguous") if matching else (NotFound, "")
        raise kind(said, hint=hint, code=code, field=field)
    return matching[0]


def several(noun: str) -> str:
    """``card`` as ``cards``, ``entry`` as ``entries``."""
    return f"{noun[:-1]}ies" if noun.endswith("y") else f"{noun}s"


HOURS: Final = 24
MINUTES: Final = 60


def find_row(
    state: Readable, table: Table[Any], text: str, what: str, hint: str, field: str = ""
) -> bytes:
    """The key of the one row of ``table`` that begins with these digits.

    Raises ``Invalid`` or ``NotFound``.
    """
    digits = text.strip()[: len(text.strip()) & ~1]
    start = bytes.fromhex(digits) if set(digits) <= set(hexdigits) else b""
    return find_by_id_prefix((start + key for key, _ in table.scan(state, start)), text, what, hint)


def find_by_digits(
    table: Table[Any], what: str, hint: str, *, after: int = 0
) -> Callable[[Desk, str], bytes]:
    """For ``Says.find``: the id of a row, which follows the first ``after`` bytes of its key."""

    def find(desk: Desk, text: str) -> bytes:
        if not after:
            return find_row(desk.state(), table, text, what, hint)
        return find_by_id_prefix(
            (key[after:] for key, _ in table.scan(desk.state())), text, what, hint
        )

    return find


def parse_clinic_date(days: Days, text: str, name: str) -> int:
    """A date such as 2027-03-31, in the clinic's calendar, as days since 1970. ``Invalid``.

    A time is refused: its day depends on the reader's time zone.
    """
    found = typed_date(text, days.calendar, DAY_ZERO + timedelta(days=days.this_day()), name)
    if len(found) != len("2027-03-31"):
        raise Invalid(
            say("{0}: not a complete date", name), hint="write it as 2027-03-31", code="not-a-date"
        )
    return (date.fromisoformat(found) - DAY_ZERO).days


def parse_clinic_time(days: Days, text: str, name: str, *, end_of_day: bool = False) -> int:
    """A date in the clinic's calendar, or a time, in milliseconds since 1970.

    A day begins and ends at the clinic's midnight, and a time without a zone is that of its clocks;
    without a date it is today's. Raises ``Invalid``.
    """
    from p2pmed.functions.typed_dates import read_stamp

    stamp = read_stamp(text.strip())
    if stamp is not None and stamp.zone_s is None and stamp.second < HOURS * MINUTES * 60:
        day = parse_clinic_date(days, stamp.date, name) if stamp.date else days.this_day()
        return days.clock_ms(day, stamp.second // 60) + stamp.second % 60 * 1_000
    found = typed_date(text, days.calendar, DAY_ZERO + timedelta(days=days.this_day()), name)
    if found:
        day = (date.fromisoformat((found + "-01-01")[:10]) - DAY_ZERO).days
        return days.begins_ms(day + 1) - 1 if end_of_day else days.begins_ms(day)
    try:
        return occurred_ms(text, name)
    except InvalidTransaction:
        raise Invalid(
            say("{0}: not a date", name),
            hint="write 2027-03-31, 2027-03-31 08:00, or 08:00 for today",
            code="not-a-date",
        ) from None


def clinic_day_at(days: Days, moment_ms: int) -> int:
    """The clinic's day at a moment."""
    day = moment_ms // DAY_MS + 1
    while days.begins_ms(day) > moment_ms:
        day -= 1
    return day


def day_number_of(text: str) -> int | None:
    """Days since 1970 of an ISO date, or of a time as it is written; else ``None``."""
    try:
        return (date.fromisoformat(text[:10]) - DAY_ZERO).days
    except ValueError:
        return None


def day_text(day: int) -> str:
    """Days since 1970 as a date."""
    return (DAY_ZERO + timedelta(days=min(day, 2_900_000))).isoformat()


def validated_body[T: Wire](body: Callable[[], T]) -> T:
    """A body that others will accept. Raises ``InvalidTransaction`` that names the field."""
    made = body()
    try:
        check_body(made)
    except msgspec.ValidationError as error:
        raise InvalidTransaction(error_sentence(error)) from None
    return made


def deciding_place(desk: Desk, entry: Entry) -> str:
    """Name the facility that wrote a transaction, or its device if the facility is unknown.

    It is for a transaction that this ledger only relays, and that facility's ledger decides.
    """
    author = desk.describe(entry.author)
    return author.place or author.name or unknown_device(entry.author)


def own_place(desk: Desk) -> str:
    """The place of this device's facility; empty if there is none."""
    return desk.describe(desk.key).place or ""
