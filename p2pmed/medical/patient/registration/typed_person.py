"""Who somebody is, as it is typed at a desk: parts of a name, a date in the village's calendar."""

from __future__ import annotations

from datetime import timedelta
from typing import Annotated, Final, TypedDict

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.functions.calendars import DAY_ZERO, age_date, lived_date
from p2pmed.functions.desk import Days, Desk
from p2pmed.functions.function import Says
from p2pmed.functions.wide_parameters import OneOrMore, TextOrDate
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.person import Correction
from p2pmed.medical.record.typed.fields import DIED
from p2pmed.medical.record.typed.resources import Demographics, Identifier, PatientName
from p2pmed.values import replace

UNKNOWN: Final = "unknown"
NOT_KNOWN: Final = (UNKNOWN, "不详")
DEATHS: Final = {
    **dict.fromkeys(NOT_KNOWN, DIED),
    DIED: DIED,
    "是": DIED,
    "no": "",
    "否": "",
    "": "",
}
"""What may be typed instead of a date."""
NUMBERS_MAX: Final = 8


class Typed(TypedDict, total=False):
    """What somebody typed of a person; ``None`` or nothing where it was left out."""

    family: Annotated[str | None, Says(seen_by="readers", help="family name, or the only name")]
    given: Annotated[OneOrMore[str], Says(seen_by="readers", help="given name", items=8)]
    birth_date: Annotated[
        TextOrDate | None,
        Says(
            metavar="YYYY-MM-DD", help="such as 1985-03-12, 1985-03 or 1985; or unknown", limit=32
        ),
    ]
    age: Annotated[
        str | None,
        Says(help="if the birth date is not known: 35 for years, or 8m for months", limit=32),
    ]
    gender: Annotated[
        str | None,
        Says(help="the patient's sex", choices={gender: gender for gender in Demographics.GENDERS}),
    ]
    phones: Annotated[
        OneOrMore[str],
        Says(
            metavar="NUMBER",
            seen_by="readers",
            help="these replace all those recorded earlier",
            items=NUMBERS_MAX,
        ),
    ]
    died: Annotated[
        TextOrDate | None,
        Says(
            metavar="YYYY-MM-DD",
            help=(
                "date of death: 2026-03-12, 2026-03, 2026 or unknown; enter no if the person is "
                "alive"
            ),
            limit=32,
        ),
    ]
    address: Annotated[str | None, Says(help="where the patient lives", seen_by="readers")]
    identifiers: Annotated[
        OneOrMore[str],
        Says(
            metavar="NUMBER",
            seen_by="readers",
            help="such as an identity card's number; write SYSTEM|NUMBER to say who issued it",
            items=NUMBERS_MAX,
        ),
    ]


def with_identity[Told: (Demographics, Correction)](
    who: Told, desk: Desk, known: bytes = b"{}"
) -> Told:
    """With the country's identity number checked, and the birth date and sex that it holds.

    ``known`` is the FHIR Patient that is corrected. Raises ``ConfigError``.
    """
    kind, before = country_of(desk).identity, parse_json(known, "Patient")
    for at, each in enumerate(who.identifiers):
        if kind and each.value and kind.is_meant(each.value, each.system):
            born = (
                text_or_empty(before.get("birthDate")) if who.birth_date is None else who.birth_date
            )
            holder = kind.read(each.value, DAY_ZERO + timedelta(days=desk.days.this_day()))
            holder = holder.agreed(born, who.gender or text_or_empty(before.get("gender")))
            numbers = list(who.identifiers)
            numbers[at] = Identifier(holder.number, kind.system)
            said = {"birth_date": holder.birth_date, "gender": holder.gender or UNKNOWN}
            return replace(who, identifiers=tuple(numbers), **said)
    return who


def has_identity(change: Correction, desk: Desk) -> bool:
    """Whether it sets the country's identity number. A family may share other numbers."""
    kind = country_of(desk).identity
    return kind is not None and any(e.value and e.system == kind.system for e in change.identifiers)


def demographics(typed: Typed, patient: bytes, days: Days, *, ahead: bool) -> Demographics:
    """Who ``patient`` is. Raises ``Invalid`` without a name, or for what is no date.

    ``ahead``: a date is right that lies ahead, and the machine's clock is wrong.
    """
    family, given = (typed.get("family") or "").strip(), _given(typed)
    if not family and not given:
        raise Invalid(
            "a patient needs a name",
            hint="give --family, --given or both, or a FHIR Patient file",
            field="family",
        )
    return Demographics(
        patient=patient,
        names=(PatientName(family=family, given=given),),
        gender=typed.get("gender") or UNKNOWN,
        birth_date=_birth_date(typed, days, ahead=ahead) or "",
        phones=tuple(filter(None, typed.get("phones", ()))),
        died=_death(typed, days, ahead=ahead) or "",
        address=typed.get("address") or "",
        identifiers=_identifiers(typed),
    )


def correction(typed: Typed, days: Days, *, ahead: bool, renamed: bool) -> Correction:
    """What is to be changed. Raises as ``demographics``."""
    family, given, phones = typed.get("family"), _given(typed), tuple(typed.get("phones", ()))
    return Correction(
        family=None if family is None else family.strip(),
        given=given or None,
        renamed=renamed,
        birth_date=_birth_date(typed, days, ahead=ahead),
        gender=typed.get("gender"),
        phone=phones[0] if len(phones) == 1 else None,
        phones=phones if len(phones) > 1 else None,
        died=_death(typed, days, ahead=ahead),
        address=typed.get("address"),
        identifiers=_identifiers(typed),
    )


def _given(typed: Typed) -> tuple[str, ...]:
    """Given names; a blank one, as an empty field of a form sends it, is none."""
    return tuple(name for text in typed.get("given", ()) if (name := text.strip()))


def _birth_date(typed: Typed, days: Days, *, ahead: bool) -> str | None:
    """As a FHIR date, empty for one that nobody knows; ``None`` if neither it nor an ``age`` was
    given.
    """
    text, age = typed.get("birth_date"), typed.get("age")
    if age and text:
        raise Invalid("birth date and age: enter one of them, not both")
    today = DAY_ZERO + timedelta(days=days.this_day())
    try:
        if age:
            days.must_be_sure()
            return age_date(age, today)
        if text is None or text.strip().casefold() in NOT_KNOWN:
            return text and ""
        return lived_date(text, days.calendar, today, "birth date", ahead=ahead)
    except INPUT_ERRORS as error:
        error.field = error.field or ("age" if age else "birth_date")
        raise


def _death(typed: Typed, days: Days, *, ahead: bool) -> str | None:
    """The date of death; ``None`` if none was given."""
    text = typed.get("died")
    if text is None:
        return None
    if text.strip().lower() in DEATHS:
        return DEATHS[text.strip().lower()]
    today = DAY_ZERO + timedelta(days=days.this_day())
    return lived_date(text, days.calendar, today, "date of death", ahead=ahead)


def _identifiers(typed: Typed) -> tuple[Identifier, ...]:
    """Numbers as FHIR's searches write them: ``SYSTEM|NUMBER``, or the number alone."""
    found = []
    for text in typed.get("identifiers", ()):
        system, _, value = text.rpartition("|")
        found.append(Identifier(value.strip(), system.strip()))
    return tuple(found)
