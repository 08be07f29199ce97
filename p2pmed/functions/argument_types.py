"""What acts of many functions are about, and how people name it: argument types for ``@act``."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Sequence
from typing import Annotated, Any, Final, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says
from p2pmed.functions.typed_lookups import DIGITS_MIN, parse_clinic_date, parse_clinic_time
from p2pmed.functions.wide_parameters import IdOrHex, IntOrDate
from p2pmed.identity.persons import PersonKeys
from p2pmed.limits import RECORD_BYTES_MAX
from p2pmed.values import Redacted
from p2pmed.wire.typed_codes import read_hex

__all__ = [
    "Card",
    "Day",
    "DeviceKey",
    "Facility",
    "Hidden",
    "LeaveEnd",
    "NamedFacility",
    "Patient",
    "PatientRecord",
    "People",
    "ReaderKey",
    "ReasonCode",
    "Record",
    "Resource",
    "Until",
    "When",
    "programs_reason",
    "reason_code",
]

CODE: Final = re.compile(r"[a-z][a-z0-9-]{1,31}")


class UncheckedCard(Redacted, kw_only=True):
    """A visitor's card whose record has not come from the county, as it was shown."""

    text: str
    pin: str
    patient: bytes
    number: str

    def is_named(self, typed: str) -> bool:
        """Whether ``typed`` is the card's number, or the first digits of its pseudonym."""
        digits = read_hex(typed)
        is_begun = len(digits) >= DIGITS_MIN and self.patient.hex().startswith(digits)
        return is_begun or digits == self.number


def _patient(desk: Desk, text: str, card: object = None) -> object:
    if isinstance(card, UncheckedCard) and card.is_named(text):
        return card.patient
    return desk.patient(text)


def _device(desk: Desk, text: str) -> bytes:
    return desk.device(text)


def _day(desk: Desk, text: str) -> int:
    return parse_clinic_date(desk.days, text, "date")


def _reason(desk: Desk, text: str) -> str:
    return reason_code(text)


def programs_reason(text: str) -> str:
    """Turn a reason such as ``wrong price`` into ``wrong-price``; one without spaces stays."""
    return reason_code(text) if " " in text else text


def reason_code(text: str) -> str:
    """``typed 39 for 37`` as the code ``typed-39-for-37``."""
    code = re.sub(r"[^a-z0-9]+", "-", text.casefold()).strip("-")
    if any(unicodedata.category(each) == "Cc" and not each.isspace() for each in text):
        raise Invalid(
            "this text contains hidden characters that cannot be saved", hint="type it again"
        )
    if not CODE.fullmatch(code):
        raise Invalid(
            "the reason must be one to four plain words, such as typing-error",
            hint="start with a letter, and do not name a patient: everybody can read the reason",
        )
    return code


def _reader(desk: Desk, text: str) -> bytes:
    return desk.reader(text)


def _record(desk: Desk, text: str, patient: bytes = b"") -> bytes:
    return desk.record(text, patient)


def _moment(desk: Desk, text: str) -> int:
    return parse_clinic_time(desk.days, text, "at")


def _facility(desk: Desk, text: str) -> str:
    return desk.facility(text)


def _leave_end(desk: Desk, text: str) -> int:
    if text.strip() == "0":
        return 0
    until = parse_clinic_time(desk.days, text, "until", end_of_day=True)
    if until <= desk.now_ms():
        raise Invalid.of(
            "until", "that date is in the past", hint="give a later day, or 0 for no end"
        )
    return until


def _until(desk: Desk, text: str) -> int:
    return parse_clinic_time(desk.days, text, "date", end_of_day=True)


Hidden: TypeAlias = Annotated[bytes, Says(hidden=True)]
"""An argument for programs in Python only."""
Record: TypeAlias = Annotated[
    IdOrHex, Says(help="the record's reference number, or its first digits", find=_record)
]
"""A record, by the transaction that wrote it (32 bytes)."""
PatientRecord: TypeAlias = Annotated[
    IdOrHex,
    Says(
        help="the first digits of the record's number, as shown by `patient timeline`",
        find=_record,
        of="patient",
    ),
]
"""One of the records of the ``patient`` that was named before it."""
ReaderKey: TypeAlias = Annotated[
    IdOrHex, Says(help="a computer's name, or a facility as place:shan/county", find=_reader)
]
"""The X25519 key to which something is opened."""
Resource: Final = Says(
    name="fhir", form="text", limit=RECORD_BYTES_MAX, find=lambda desk, text: text.encode()
)
"""Of an argument that is one FHIR resource: typed, or its bytes."""
When: TypeAlias = Annotated[
    IntOrDate | None,
    Says(name="at", metavar="TIME", help="when it happened; now if empty", find=_moment),
]
"""A moment, in milliseconds since 1970; ``None`` for now."""
Until: TypeAlias = Annotated[IntOrDate, Says(metavar="DATE", find=_until)]
"""The end of a day, or a moment, in milliseconds since 1970."""
LeaveEnd: TypeAlias = Annotated[
    IntOrDate,
    Says(name="until", metavar="DATE", help="when the hospital's access ends", find=_leave_end),
]
"""The same, still to come; 0 for no end."""
Facility: TypeAlias = Annotated[
    str,
    Says(help="the facility: its place, such as shan/county, or a name", limit=256, find=_facility),
]
"""A facility's place."""
NamedFacility: TypeAlias = Annotated[
    str,
    Says(
        help="the facility: its place, such as shan/county, or a name",
        limit=160,
        find=_facility,
        seen_by="members",
    ),
]
"""The same, where every member reads it."""
Card: TypeAlias = Annotated[Any, Says(form="card", help="scan the patient’s card")]
"""The patient's own keys, from the card on the table."""
Patient: TypeAlias = Annotated[
    IdOrHex,
    Says(
        help="the patient's name, card number or reference number", find=_patient, is_patient=True
    ),
]
"""A patient's pseudonym (16 bytes)."""
Customer: TypeAlias = Annotated[
    IdOrHex, Says(help="the patient's name, card number or reference number", find=_patient)
]
"""The same, also of somebody whose registration this device does not hold."""
CardHolder: TypeAlias = Annotated[
    IdOrHex,
    Says(help="the patient's name, card number or reference number", find=_patient, of="card"),
]
"""The same, or that on an ``UncheckedCard``."""
People: TypeAlias = Annotated[
    Sequence[PersonKeys], Says(name="person_files", form="people", items=32)
]
"""People who are here in person, by their key files."""
DeviceKey: TypeAlias = Annotated[
    IdOrHex,
    Says(help="the device's name, short number, or the first digits of its key", find=_device),
]
"""A member's device key (32 bytes)."""
Day: TypeAlias = Annotated[IntOrDate, Says(metavar="DATE", find=_day)]
"""Days since 1970, by the calendar."""
ReasonCode: TypeAlias = Annotated[
    str,
    Says(
        help="a few plain words, using only letters a to z; do not name any patient",
        find=_reason,
        spelt=programs_reason,
        seen_by="members",
    ),
]
"""Why, as a code that everybody may read."""
