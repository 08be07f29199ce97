"""Fields of typed FHIR resources: values that check themselves, and their FHIR spelling.

Rule of this file: a check raises ``InvalidTransaction`` that names the field it was given and
never its contents; a number keeps its digits; what is empty is left out. The resources
themselves are in ``resources.py``.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import date, datetime
from decimal import Decimal
from functools import cache, partial, wraps
from typing import (
    TYPE_CHECKING,
    Any,
    Final,
    NoReturn,
    TypeAlias,
    TypeVar,
    cast,
    get_args,
    get_type_hints,
)

import msgspec
from msgspec.structs import force_setattr

from p2pmed.errors import InvalidTransaction
from p2pmed.limits import TEXT_CHARS_MAX
from p2pmed.medical.fhir.display.parts import with_parts
from p2pmed.medical.fhir.resources import occurred_ms
from p2pmed.sentences import say
from p2pmed.values import IS_STORED, Redacted
from p2pmed.wire.text import digits

T = TypeVar("T")

ICD_10: Final = "http://hl7.org/fhir/sid/icd-10"
LOINC: Final = "http://loinc.org"
ATC: Final = "http://www.whocc.no/atc"
CVX: Final = "http://hl7.org/fhir/sid/cvx"
SNOMED_CT: Final = "http://snomed.info/sct"
DOSE_UNITS: Final = "urn:p2pmed:dose-unit"
"""The system of the units of a dose that UCUM lacks, such as a tablet."""
UCUM: Final = "http://unitsofmeasure.org"
VIAL: Final = "urn:p2pmed:vial"
"""Numbers of vials out of which several people are vaccinated."""
HL7_CODE_SYSTEMS: Final = "http://terminology.hl7.org/CodeSystem/"

DIED: Final = "yes"
"""In the place of the date of a death that nobody wrote down."""

NAMES_MAX: Final = 16
"""Names of one person, or parts of one name."""
CODE_CHARS_MAX: Final = 64
"""The longest code of the systems above has 18 characters."""

_CODE: Final = re.compile(r"[^\s\x00-\x1f]+( [^\s\x00-\x1f]+)*")
_PSEUDONYM: Final = re.compile(r"[0-9a-fA-F]{32}")
_BIRTH_DATE: Final = re.compile(r"\d{4}(-\d\d(-\d\d)?)?", re.ASCII)
_ZONED: Final = re.compile(
    r"[^T]*(T\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]((0\d|1[0-3]):[0-5]\d|14:00)))?", re.ASCII
)
"""A date alone, or a time that says where it is."""
_ENCODER: Final = msgspec.json.Encoder(decimal_format="number")

_CODES: Final = {
    ICD_10: re.compile(r"[A-Z][0-9][0-9A-Z](\.[0-9A-Z]{1,8}|[0-9A-Z]{1,4})?[*+†]?", re.IGNORECASE),
    LOINC: re.compile(r"(L[AGLP])?[0-9]{1,7}-[0-9]", re.IGNORECASE),
    ATC: re.compile(r"[A-Z]([0-9]{2}([A-Z]([A-Z]([0-9]{2})?)?)?)?", re.IGNORECASE),
    CVX: re.compile(r"[0-9]{1,3}"),
    SNOMED_CT: re.compile(r"[0-9]{6,18}"),
}
"""How codes of each system look: "fever" is none of them, and is kept as words."""

When: TypeAlias = str | datetime | date
"""A FHIR dateTime as text, an aware ``datetime``, or a ``date``; it is read back as text."""


def stored[T](wanted: type[T], **values: Any) -> T:
    """Make a value of a stored record, without the checks that hold for writers."""
    token = IS_STORED.set(True)
    try:
        return wanted(**values)
    finally:
        IS_STORED.reset(token)


def checks[T](method: Callable[[T], None]) -> Callable[[T], None]:
    """Mark a ``__post_init__`` that ``stored`` leaves out."""
    return wraps(method)(lambda self: None if IS_STORED.get() else method(self))


class Coding(Redacted):
    """A code of a code system, with a text for people."""

    code: str
    system: str
    display: str = ""

    @checks
    def __post_init__(self) -> None:
        check_code(self.code, "Coding.code")
        check_text(self.system, "Coding.system")
        check_text(self.display, "Coding.display", empty=True)


Code: TypeAlias = str | Coding
"""A bare code belongs to the field's usual system; for another, give a ``Coding``. Text that is no
code of that system stays words."""


if TYPE_CHECKING:
    from p2pmed.values import Converted

    Exact: TypeAlias = Converted[int | Decimal, int | float | Decimal]
    Time: TypeAlias = Converted[str, When]
    OptionalTime: TypeAlias = Converted[str | None, When | None]
else:
    Exact, Time, OptionalTime = int | Decimal, When, When | None
NO_TIME: Final[Any] = None


class Quantity(Redacted, kw_only=True):
    """A measured number: exact, with its UCUM unit."""

    value: Exact
    """The number. A float is kept as the decimal that it prints as."""
    unit: str
    """Its UCUM unit."""
    comparator: str = ""
    """``<``, ``<=``, ``>=`` or ``>``, if the real value is beyond ``value``."""

    @checks
    def __post_init__(self) -> None:
        if self.comparator:
            check_one_of(self.comparator, ("<", "<=", ">=", ">"), "Quantity.comparator")
        if isinstance(given := cast("object", self.value), float):
            force_setattr(self, "value", Decimal(repr(given)))
        check_number(self.value, "Quantity.value")
        check_code(self.unit, "Quantity.unit")


class Dosage(Redacted, kw_only=True):
    """One step of an order, or one part of its day; what the record does not say is ``None``."""

    text: str
    dose: Quantity | None
    """At one time; of a range, its lower end."""
    dose_max: Quantity | None
    """Of a range, its upper end."""
    times: int | None
    """In each ``period``; of a range, the fewest."""
    times_max: int | None
    period: Quantity | None
    """With a unit of time, such as ``h``, ``d`` or ``wk``; of a range, the shortest."""
    period_max: Quantity | None
    when: tuple[str, ...]
    """Times of day: FHIR's codes, such as ``MORN``, or hours."""
    weekdays: tuple[str, ...]
    count: int | None
    """Doses in all: 1 for a single dose."""
    duration: Quantity | None
    as_needed: bool
    route: Code
    sequence: int | None
    """Steps with the same number, or none, run together; the others follow each other."""
    unread: tuple[str, ...]
    """The names of its further FHIR elements, such as ``maxDosePerPeriod``."""


class PatientName(Redacted, kw_only=True):
    """A person's name; a name without parts goes into ``text``."""

    family: str = ""
    given: tuple[str, ...] = ()
    text: str = ""

    @checks
    def __post_init__(self) -> None:
        check_text(self.family, "PatientName.family", empty=True)
        check_text(self.text, "PatientName.text", empty=True)
        take_one_text(self, "given")
        check_several(self.given, "PatientName.given")
        for index, given in enumerate(self.given):
            check_text(given, f"PatientName.given[{index}]")
        if not (self.family.strip() or self.given or self.text.strip()):
            refuse("PatientName", "empty")


class Identifier(Redacted):
    """A person's identifier, such as a national id number; ``system`` is the issuer's URI."""

    value: str
    system: str = ""

    @checks
    def __post_init__(self) -> None:
        check_text(self.value, "Identifier.value", empty=True)
        check_text(self.system, "Identifier.system", empty=True)


class Resource(Redacted, kw_only=True):
    """A FHIR resource about a patient; each field is checked by its annotation when it is made.

    ==================================  ====================================================
    ``Annotated[Code, ICD_10]``         a code of that system, another ``Coding``, or words
    ``Annotated[str, STATUSES]``        one of several
    ``When``                            a time
    ``str``                             text; empty only if it may be left out
    ==================================  ====================================================
    """

    patient: bytes
    modifiers: tuple[str, ...] = ()
    """Read from a record: what changes its meaning, such as ``doNotPerform=true``."""
    remarks: tuple[tuple[str, str], ...] = ()
    """Read from a record: the element and text of notes and reasons that no other field holds."""

    @checks
    def __post_init__(self) -> None:
        check_writable(self)
        take_patient(self)
        for field in _field_encodings(type(self)):
            self.spelled(field)

    def spelled(self, field: str) -> Any:
        """Convert a field to its FHIR JSON form; ``None`` if it is left out."""
        check_writable(self)
        spelling = _field_encodings(type(self))[field]
        return spelling(getattr(self, field), f"{type(self).__name__}.{field}")

    def listed(self, field: str) -> list[Any]:
        """A field as a FHIR list, for elements that may repeat."""
        return [] if getattr(self, field) is None else [self.spelled(field)]


@cache
def _field_encodings(resource: type[Resource]) -> Mapping[str, Callable[[Any, str], Any]]:
    """How each field is checked and written, where its annotation says it."""
    found: dict[str, Callable[[Any, str], Any]] = {}
    hints = get_type_hints(resource, include_extras=True)
    for field in msgspec.structs.fields(resource):
        hint = hints[field.name]
        match getattr(hint, "__metadata__", ()):
            case (str() as system,):
                found[field.name] = partial(_coded, system)
            case (tuple() as allowed,):
                found[field.name] = partial(_chosen, allowed)
            case _ if datetime in get_args(hint):
                found[field.name] = fhir_time
            case _ if hint is str:
                found[field.name] = partial(_text, field.default == "")
        if field.name in found and field.default is None:
            found[field.name] = partial(_unless_none, found[field.name])
    return found


def _unless_none(spelling: Callable[[Any, str], Any], value: Any, name: str) -> Any:
    return None if value is None else spelling(value, name)


def _coded(system: str, value: Code, name: str) -> dict[str, Any]:
    return coded(value, system, name)


def _chosen(allowed: Sequence[str], value: str, name: str) -> str:
    check_one_of(value, allowed, name)
    return value


def _text(empty: bool, value: str, name: str) -> str:
    check_text(value, name, empty=empty)
    return value


def refuse(field: str, why: str, *, hint: str = "") -> NoReturn:
    """Raise ``InvalidTransaction`` about ``field``."""
    raise InvalidTransaction(say("{0}: {1}", field, why), hint=hint, field=field)


def check_writable(value: object) -> None:
    """A value that was read may hold what ``to_fhir`` would drop."""
    for field in ("modifiers", "order", "remarks"):
        if getattr(value, field, ()):
            refuse(f"{type(value).__name__}.{field}", "it is only read: write the record as FHIR")


def check_patient(value: bytes, field: str) -> None:
    """A pseudonym is 16 bytes."""
    if not isinstance(value, bytes) or len(value) != 16:
        refuse(field, "expected a pseudonym of 16 bytes")


def take_patient(value: msgspec.Struct) -> None:
    """Validate a new record object's ``patient`` field, converting a hex id to bytes."""
    patient: Any = getattr(value, "patient", b"")
    if isinstance(patient, str) and _PSEUDONYM.fullmatch(patient):
        msgspec.structs.force_setattr(value, "patient", patient := bytes.fromhex(patient))
    check_patient(patient, f"{type(value).__name__}.patient")


def take_one_text(value: msgspec.Struct, field: str) -> None:
    """Wrap a single string in a tuple, in a record's ``field`` that expects several strings."""
    if isinstance(text := getattr(value, field), str):
        msgspec.structs.force_setattr(value, field, (text,) if text else ())


def check_several(value: Sequence[Any], field: str, *, of: type = object, hint: str = "") -> None:
    """At most ``NAMES_MAX`` values ``of`` one type in a tuple; ``hint`` says how to write them."""
    if not isinstance(value, tuple) or len(value) > NAMES_MAX:
        refuse(field, f"expected a tuple of at most {NAMES_MAX}", hint=hint)
    if not all(isinstance(each, of) for each in value):
        refuse(field, f"expected a {of.__name__}", hint=hint)


def check_text(value: str, field: str, *, empty: bool = False) -> None:
    """Text within its limit; not blank unless ``empty`` is allowed."""
    if not isinstance(value, str) or len(value) > TEXT_CHARS_MAX:
        refuse(field, say("expected text of at most {0} characters", TEXT_CHARS_MAX))
    if not empty and not value.strip():
        refuse(field, "empty")
    if any(char in "\x00" or "\ud800" <= char <= "\udfff" for char in value):
        refuse(field, "a character that no text holds")


def check_phone(value: str, field: str) -> None:
    """A telephone number, in the digits of any script; an extension or a word may follow it.

    FHIR R4 keeps notes about a number's use beside it, in ``ContactPoint.value``.
    """
    check_text(value, field)
    if not digits(value):
        refuse(
            field,
            say("a telephone number has digits"),
            hint=say(
                "a note stands beside the number, as in 0911 234 567 (neighbour's); without a "
                "number it belongs in the address"
            ),
        )


def check_code(value: str, field: str) -> None:
    """A FHIR code: no space at its ends, none doubled."""
    if not isinstance(value, str) or len(value) > CODE_CHARS_MAX or not _CODE.fullmatch(value):
        refuse(field, f"expected a code of at most {CODE_CHARS_MAX} characters")


def check_one_of(value: str, allowed: Sequence[str], field: str) -> None:
    """One of a closed set."""
    if value not in allowed:
        refuse(field, f"expected one of {', '.join(allowed)}")


def check_number(value: int | Decimal, field: str) -> None:
    """An exact, finite number; an integer of 64 bits."""
    whole = type(value) is int and abs(value) < 2**63
    if not whole and not (isinstance(value, Decimal) and value.is_finite()):
        refuse(field, 'expected an integer or a finite Decimal, such as Decimal("37.5")')


def check_birth_date(value: str, field: str) -> None:
    """A FHIR date: year, year and month, or full."""
    if not isinstance(value, str) or not _BIRTH_DATE.fullmatch(value):
        refuse(field, "not a FHIR date", hint='write it as text: "1985-03-12", "1985-03" or "1985"')
    occurred_ms(value, field)


def check_died(died: str, birth_date: str, field: str) -> None:
    """A date as ``check_birth_date`` has it, not before the birth; ``DIED`` or empty."""
    if died in ("", DIED):
        return
    check_birth_date(died, field)
    if died < birth_date[: len(died)]:
        refuse(field, "before the date of birth")


def deceased(died: str) -> dict[str, Any]:
    """The ``deceased[x]`` member of a Patient."""
    return without_empty(
        deceasedDateTime=died if died != DIED else "", deceasedBoolean=died == DIED or ""
    )


def fhir_time(value: When, field: str) -> str:
    """A time as FHIR text."""
    if isinstance(value, datetime):
        if value.tzinfo is None:
            refuse(field, "a datetime without its time zone")
        value = value.isoformat(timespec="milliseconds")
    elif isinstance(value, date):
        value = value.isoformat()
    if not isinstance(value, str):
        refuse(field, "expected a FHIR dateTime or a datetime")
    if _ZONED.fullmatch(value) is None:
        refuse(field, "not a FHIR date; a time has seconds and its zone: 2027-03-01T09:30:00+08:00")
    occurred_ms(value, field)
    return value


def check_period(start: str, end: str | None, of: str) -> None:
    """``end`` is not before ``start``; without a time it lasts to the end of its day or month."""
    if end is None:
        return
    field = f"{of}.period_end"
    if "T" in end:
        before = occurred_ms(end, field) < occurred_ms(start, field)
    else:
        before = end < start[: len(end)]
    if before:
        refuse(field, "before period_start")


def numbered(identifier: Identifier) -> dict[str, Any]:
    """A FHIR Identifier."""
    return without_empty(system=identifier.system, value=identifier.value)


def telephones(numbers: Iterable[str]) -> list[dict[str, str]]:
    """FHIR ContactPoints."""
    return [{"system": "phone", "value": number} for number in numbers]


def codeable_concept(coding: Coding) -> dict[str, Any]:
    """A FHIR CodeableConcept."""
    return {
        "coding": [without_empty(system=coding.system, code=coding.code, display=coding.display)]
    }


def coded(code: Code, system: str, field: str) -> dict[str, Any]:
    """A FHIR CodeableConcept; a bare code belongs to ``system``, and words to none."""
    if isinstance(code, Coding):
        return codeable_concept(code)
    if isinstance(code, str) and not _CODES[system].fullmatch(code):
        check_text(code, field)
        if code != code.strip():
            refuse(field, "white space at its ends")
        return {"text": code}
    check_code(code, field)
    return codeable_concept(Coding(code, system))


def measured(quantity: Quantity) -> dict[str, Any]:
    """A FHIR Quantity in UCUM."""
    unit, beyond = quantity.unit, without_empty(comparator=quantity.comparator)
    return {"value": quantity.value, **beyond, "unit": unit, "system": UCUM, "code": unit}


def value_member(value: Quantity | Coding | str) -> dict[str, Any]:
    """The ``value[x]`` member of an Observation."""
    if isinstance(value, Quantity):
        return {"valueQuantity": measured(value)}
    if isinstance(value, Coding):
        return {"valueCodeableConcept": codeable_concept(value)}
    return {"valueString": value}


RECORD_SYSTEM: Final = "urn:p2pmed:record"


def record_named(record: bytes) -> dict[str, Any]:
    """A FHIR reference to another entry of the record, by its transaction's id."""
    return {"identifier": {"system": RECORD_SYSTEM, "value": record.hex()}}


def patient_reference(patient: bytes) -> dict[str, str]:
    """A FHIR Reference to a pseudonym."""
    return {"reference": f"Patient/{patient.hex()}"}


def without_empty(**members: Any) -> dict[str, Any]:
    """Without what is empty: FHIR knows no empty value."""
    return {key: value for key, value in members.items() if value not in (None, "", [], ())}


def fhir_json(**members: Any) -> bytes:
    """One resource as JSON, numbers as they were given, and our sentences with their parts."""
    return _ENCODER.encode(with_parts(without_empty(**members)))
