"""What a scanner reads off a pack, as the codes of one pack; and dates as packs print them.

Rule: an expiry date whose day is ``00`` is the last day of its month (GS1 General Specifications,
section 3.4). How codes are spelled stands in ``elements.py``; what another keyboard's layout
made of one is turned back by ``keyboards.py``. Where a text could be several codes, all are given,
and somebody is asked.

Years are taken as 20YY: no pack carried a serial before, and a clock that a dead battery set back
must not move an expiry date by a century.
"""

from __future__ import annotations

import re
from calendar import monthrange
from collections.abc import Iterable
from contextlib import suppress
from datetime import date, timedelta
from typing import Final

from p2pmed.errors import Invalid, InvalidTransaction
from p2pmed.functions.calendars import DAY_ZERO, Calendar, typed_date
from p2pmed.functions.desk import Days
from p2pmed.functions.typed_dates import date_parts
from p2pmed.kinds.fields import SET_82, FieldFault, check_gtin
from p2pmed.medical.countries import national_pack, resembles_national_pack
from p2pmed.medical.supply.drugs.elements import (
    EXPIRY,
    EXPIRY_TIME,
    GTIN,
    LOT,
    SERIAL,
    Elements,
    elements_of,
)
from p2pmed.values import Value
from p2pmed.wire.keyboards import ascii_form, retyped

__all__ = [
    "PackCode",
    "alternatives",
    "expiry_day",
    "pack_readings",
    "read_pack_code",
    "typed_expiry",
    "whole_gtin",
]

SCAN_CHARS_MAX: Final = 512
GTIN_LENGTHS: Final = (8, 12, 13, 14)
ALTERNATIVES_REPORTED: Final = 4
FAR_DAYS: Final = 100 * 365

_SIX: Final = re.compile(r"\A(\d\d)(\d\d)(\d\d)\Z", re.ASCII)
_RUN_TOGETHER: Final = re.compile(r"(20[2-9]\d)(0[1-9]|1[0-2])(\d\d)?", re.ASCII)
"""``202812`` and ``20281231``; no other order of digits has a month from 20 to 99."""
_ISO: Final = re.compile(r"\A(\d{4})-(\d\d)(?:-(\d\d))?\Z", re.ASCII)
_GROUPED: Final = str.maketrans("", "", " -")
"""How a GTIN is printed for people: ``9 506000 134352``."""


class PackCode(Value, kw_only=True):
    """The fields of a medicine pack's barcode; a field that it lacks is empty or ``None``."""

    gtin: str
    serial: str = ""
    lot: str = ""
    expiry: int | None = None
    """The last day of use, in days since 1970."""


def whole_gtin(text: str) -> str:
    """A GTIN of 8, 12, 13 or 14 digits, as 14. Raises ``InvalidTransaction``."""
    for meant in retyped(text.strip()):
        for digits in (each.translate(_GROUPED) for each in meant):
            if digits.isascii() and digits.isdecimal():
                check_gtin(digits.rjust(14, "0") if len(digits) in GTIN_LENGTHS else "")
                return digits.rjust(14, "0")
    raise FieldFault.of("gtin", "not 14 digits with a right check digit")


def expiry_day(text: str) -> int:
    """The last day of use, in days since 1970, as a pack prints it: ``2027-03-31``, ``2027-03``
    (to the end of the month), ``270331`` or ``270300``. Raises ``InvalidTransaction``.
    """
    digits = text.strip()
    short, iso = _SIX.match(digits), _ISO.match(digits)
    if short is not None:
        year, month, day = 2_000 + int(short[1]), int(short[2]), int(short[3])
    elif iso is not None:
        year, month, day = int(iso[1]), int(iso[2]), int(iso[3] or 0)
    else:
        year, month, day = 0, 0, 0
    try:
        day = day or monthrange(year, month)[1]
        return (date(year, month, day) - date(1970, 1, 1)).days
    except ValueError:
        raise InvalidTransaction.of(
            "expiry",
            "not a date; write 2027-03-31, 2027-03 for its last day, or 270331 as printed",
            code="not-a-date",
        ) from None


def typed_expiry(text: str, days: Days) -> int:
    """``expiry_day`` of what a person typed: also ``03/2027`` or ``31 MAR 2027``, as packs print
    it, and a date of the clinic's own calendar.

    Six digits are read as a code has them, year first. People write the day first; where that
    would be an earlier day, ``Invalid`` asks which is meant, and so it does of a year that lies
    further ahead than any drug lasts.
    """
    typed = ascii_form(text).strip()
    if run := _RUN_TOGETHER.fullmatch(typed):
        typed = "-".join(filter(None, run.groups()))
    today, parts = days.this_day(), date_parts(typed, "expiry") or ()
    calendar = Calendar.GREGORIAN if re.search("[A-Za-z\u0621-\u064a]", typed) else days.calendar
    if len(parts) > 1:
        typed = "-".join(f"{part:02}" for part in parts)
    own = typed_date(typed, calendar, DAY_ZERO + timedelta(today)) if _ISO.match(typed) else ""
    last = expiry_day(own or typed)
    if last > today + FAR_DAYS:
        raise Invalid.of(
            "expiry",
            "is {0} a date in a different calendar?",
            typed,
            hint=(
                "write it in the clinic's calendar, or ask an administrator to change the "
                "calendar setting"
            ),
        )
    if _SIX.match(typed) and typed[4:] != "00":
        with suppress(InvalidTransaction):
            other = expiry_day(typed[4:] + typed[2:4] + typed[:2])
            if other < last:
                both = [(date(1970, 1, 1) + timedelta(day)).isoformat() for day in (other, last)]
                raise Invalid.of(
                    "expiry",
                    "does {0} mean {1} or {2}?",
                    typed,
                    both[0],
                    both[1],
                    hint="type the date that the pack shows",
                )
    return last


def read_pack_code(text: str) -> PackCode:
    """Parse a scanned pack barcode.

    Raises ``InvalidTransaction`` if it is invalid or ambiguous; ``pack_readings`` lists all
    readings.

    >>> read_pack_code("(01)09506000134352(17)270300(10)L1(21)A0001").serial
    'A0001'
    """
    found = pack_readings(text)
    if len(found) > 1:
        raise InvalidTransaction.of(
            "scan",
            "the code can be read in more than one way; it could be {0}",
            alternatives(found),
            hint="type the code with its brackets, or ask a technician to set the "
            "scanner to send GS1 separators",
        )
    return found[0]


def pack_readings(text: str) -> tuple[PackCode, ...]:
    """Every pack that the text of a scanner could mean: one, unless the scanner leaves separators
    out or types by another keyboard. Raises ``InvalidTransaction`` if it is no code of a pack.
    """
    scan = text.strip(" \r\n\t")
    if len(scan) > SCAN_CHARS_MAX:
        raise InvalidTransaction.of(
            "scan", "longer than {0} characters", SCAN_CHARS_MAX, code="too-long"
        )
    faults: list[InvalidTransaction] = []
    for meant in retyped(scan):
        for gtin, serial in filter(None, map(national_pack, meant)):
            return (PackCode(gtin=gtin, serial=serial),)
        found = dict.fromkeys(code for each in meant for code in _codes(each, faults))
        if found:
            return tuple(found)
    if resembles_national_pack(scan):
        raise InvalidTransaction.of("scan", "a digit is missing, or there is one too many")
    if is_hibcc(scan):
        raise InvalidTransaction.of(
            "scan",
            "this kind of label (HIBCC) cannot be read here",
            hint="leave the code out, and type the serial number (--serial)",
        )
    raise faults[0]


def is_hibcc(scan: str) -> bool:
    """Whether a scan begins as a HIBCC label does, which devices and supplies often have."""
    return re.match(r"(\]..)?\*?\+[A-Z][A-Z0-9]{3}", scan.strip()) is not None


def _codes(scan: str, faults: list[InvalidTransaction]) -> Iterable[PackCode]:
    try:
        readings = elements_of(scan)
    except InvalidTransaction as error:
        faults.append(error)
        return
    for elements in readings:
        try:
            yield _code(elements)
        except InvalidTransaction as error:
            faults.append(error)


def _code(elements: Elements) -> PackCode:
    found: dict[str, str] = {}
    for name, value in elements:
        if found.setdefault(name, value) != value:
            raise InvalidTransaction.of("scan", "the code has two different values for ({0})", name)
    if GTIN not in found:
        raise InvalidTransaction.of(
            "scan", "the code has no product number, which begins with (01)"
        )
    for name in (LOT, SERIAL):
        if name in found and not re.match(SET_82, found[name]):
            raise InvalidTransaction.of("scan", "the part after ({0}) is not valid", name)
    expiry = found.get(EXPIRY, found.get(EXPIRY_TIME, "")[:6])
    return PackCode(
        gtin=whole_gtin(found[GTIN]),
        serial=found.get(SERIAL, ""),
        lot=found.get(LOT, ""),
        expiry=expiry_day(expiry) if expiry else None,
    )


def alternatives(codes: Iterable[PackCode]) -> str:
    """Codes as a person compares them with the print: "lot L1 and serial A0001, or ..."."""
    reported = [
        " and ".join(
            f"{name} {value}" for name in ("lot", "serial") if (value := getattr(code, name))
        )
        for code in codes
    ]
    return ", or ".join(dict.fromkeys(reported[:ALTERNATIVES_REPORTED]))
