"""What a certificate says, and its signed code.

Rule of this file: pure; a paper shows what was asked for and nothing else. No illness, medicine,
finding or department is in any of them, and nothing that leads to the record: its number is random.
The text is ``P2PC1:`` and a COSE_Sign1 message in base45, as a summary's code is; it names its
network, so that a checker needs this text alone to say which device signed it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from enum import StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import DecodeError, Invalid, NotFound
from p2pmed.functions.typed_dates import read_stamp
from p2pmed.functions.typed_lookups import day_text
from p2pmed.functions.typed_numbers import measured
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import one_line, text_or_empty
from p2pmed.medical.patient.chart import POUND_GRAMS
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire import base45, codec, cose
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.text import nfc_text

PREFIX: Final = "P2PC1:"
CHARS_MAX: Final = 1_600
DOMAIN: Final = "certificate"
BACKDATED_DAYS: Final = 3
SICK_DAYS: Final = 90
"""Longer ones are a slip, or a matter for a doctor's letter."""
FITNESS_DAYS: Final = 90

MOTHER_YEARS_MIN: Final = 8
NEWBORN_GRAMS: Final = (200, 8_000)
"""Beyond these it is a slip of the pen. No clinician has confirmed them."""
GRAMS: Final = {
    **dict.fromkeys(("g", "gr", "gram", "grams", "克", "غ", "غرام"), 1),
    **dict.fromkeys(("kg", "公斤", "千克", "كغ"), 1_000),
    **dict.fromkeys(("lb", "lbs"), float(POUND_GRAMS)),
}

LINE_CHARS: Final = 100
LINES_MAX: Final = 6
DAYS_A_LINE: Final = 5

Line = Annotated[str, msgspec.Meta(min_length=1, max_length=LINE_CHARS)]
Day = Annotated[int, msgspec.Meta(ge=0, le=200_000)]
"""Since 1970-01-01."""


class Paper(StrEnum):
    """Kinds of certificates."""

    SICK_NOTE = "sick-note"
    FITNESS = "fitness"
    VACCINATION = "vaccination"
    BIRTH = "birth"
    DEATH = "death"
    CARD = "vaccination-card"


class Fitness(StrEnum):
    """A certificate's statement of whether somebody is fit for a purpose; it gives no findings."""

    FIT = "fit"
    WITH_LIMITS = "with-limits"
    NOT_FIT = "not-fit"


class Certificate(Wire):
    """What is signed."""

    version: Annotated[int, msgspec.Meta(ge=1, le=1)]
    network: Bytes32
    number: Annotated[bytes, msgspec.Meta(min_length=8, max_length=8)]
    paper: Annotated[str, msgspec.Meta(max_length=32)]
    name: Line
    birth: Annotated[str, msgspec.Meta(max_length=10)]
    seen: Day
    """When the person was examined, or vaccinated."""
    first: Day
    last: Day
    """The last day on which it holds; 0: it has no end."""
    lines: Annotated[tuple[Line, ...], msgspec.Meta(max_length=LINES_MAX)]
    by: Line


class CheckedCertificate(Redacted, kw_only=True):
    """A certificate whose signature holds."""

    certificate: Certificate
    signer: bytes
    """Device key (32 bytes); who that is, is up to the reader."""


Told = dict[str, Any]
"""Fields of a certificate that its kind decides."""


def sick_note(seen: int, first: int, last: int, *, light: bool) -> Told:
    """From which day until which. Raises ``Invalid`` for days that no note may have."""
    if first < seen - BACKDATED_DAYS:
        raise Invalid.of("since", "a sick note can begin at most {0} days ago", BACKDATED_DAYS)
    if last < first:
        raise Invalid.of("until", "the last day is before the first one")
    if last >= first + SICK_DAYS:
        latest = day_text(first + SICK_DAYS - 1)
        raise Invalid.of(
            "until",
            "it must be within 90 days of the first day",
            hint=say("{0} at the latest", latest),
        )
    lines = ["Can do light work" if light else "Cannot work"]
    lines += ["Written later than the first day"] if first < seen else []
    return {"paper": Paper.SICK_NOTE, "first": first, "last": last, "lines": tuple(lines)}


def fitness(seen: int, purpose: str, result: Fitness, limits: str = "") -> Told:
    """For one purpose, as it was asked. Raises ``Invalid`` if there is none."""
    if not purpose.strip():
        raise Invalid(
            "enter what the person is fit for", hint="such as school, or work in a kitchen"
        )
    if limits.strip() and result is not Fitness.WITH_LIMITS:
        raise Invalid(
            "you entered limits on what the person can do, so the result cannot be "
            "“fit” or “not fit”",
            hint="choose “Fit, with limits”, or clear the limits",
        )
    if not limits.strip() and result is Fitness.WITH_LIMITS:
        raise Invalid(
            "the limits are missing", hint="under Limits, enter what the person cannot do"
        )
    found = {
        Fitness.FIT: "Fit",
        Fitness.WITH_LIMITS: f"Fit, but not for: {limits.strip()}",
        Fitness.NOT_FIT: "Not fit",
    }[result]
    lines = (_line(f"For: {purpose}"), _line(found))
    return {"paper": Paper.FITNESS, "first": seen, "last": seen + FITNESS_DAYS, "lines": lines}


def vaccination(immunization: Mapping[str, Any], day: int, number: int | None = None) -> Told:
    """One vaccination, by its FHIR Immunization. Raises ``Invalid`` if it was not given.

    ``number``: which dose it is by now, in the place of what the record says; 0 prints none.
    """
    if resource_status(immunization) != "completed" or not day:
        raise Invalid("that vaccination has no date, or was not given")
    maker, place = (immunization.get(name) for name in ("manufacturer", "location"))
    stated = (immunization.get("protocolApplied") or [{}])[0].get("doseNumberPositiveInt", "")
    said = {
        "Vaccine": concept_text(immunization.get("vaccineCode")),
        "Maker": text_or_empty(maker.get("display")) if isinstance(maker, dict) else "",
        "Lot": text_or_empty(immunization.get("lotNumber")),
        "Dose": str(stated if number is None else number or ""),
        "Place": text_or_empty(place.get("display")) if isinstance(place, dict) else "",
    }
    lines = tuple(_line(f"{what}: {text}") for what, text in said.items() if text)
    return {"paper": Paper.VACCINATION, "first": day, "last": 0, "lines": lines}


def vaccination_card(doses: Iterable[tuple[str, str]], day: int) -> Told:
    """All vaccinations, each with its days; raises ``NotFound`` if there is none.

    What a card has no room for stays in the record, and the card says so.
    """
    days: dict[str, list[str]] = {}
    for name, when in sorted(doses, key=lambda dose: dose[1]):
        days.setdefault(name, []).append(when)
    if not days:
        raise NotFound("this record has no vaccination with a date")
    lines, more = [""], 0
    parts = [
        (name, ", ".join(whens[at : at + DAYS_A_LINE]))
        for name, whens in days.items()
        for at in range(0, len(whens), DAYS_A_LINE)
    ]
    for name, when in parts:
        reported = f"{_line(name, LINE_CHARS - 2 - len(when))}: {when}"
        joined = f"{lines[-1]}; {reported}" if lines[-1] else reported
        if len(joined) <= LINE_CHARS:
            lines[-1] = joined
        elif len(lines) < LINES_MAX - 1:
            lines.append(reported)
        else:
            more += 1
    lines += [f"and {more} more in the record"] if more else []
    return {"paper": Paper.CARD, "first": day, "last": 0, "lines": tuple(lines)}


def check_birth(mother_born: str, day: int, *, hour: str, weight: str) -> None:
    """Raises ``Invalid`` for a day, an hour or a weight that no birth has."""
    if mother_born and int(day_text(day)[:4]) - int(mother_born[:4]) < MOTHER_YEARS_MIN:
        raise Invalid.of(
            "day",
            "on that date the mother was not born yet, or was still a small child",
            hint="compare the two dates",
        )
    clock = read_stamp(re.sub(r"(?<=\d)[.h](?=\d\d)", ":", hour.strip()))
    if hour.strip() and (clock is None or clock.date or clock.second >= 86_400):
        raise Invalid.of(
            "hour", "that is not a time of day", hint="such as 04:30", code="not-a-date"
        )
    if weight.strip() and not NEWBORN_GRAMS[0] <= newborn_grams(weight) <= NEWBORN_GRAMS[1]:
        raise Invalid.of(
            "weight", "that is not a possible weight for a newborn", hint="such as 3100 g"
        )


def newborn_grams(weight: str) -> float:
    """0 if it cannot be read; a bare number is kilograms where it is small."""
    meanings, rest = measured(weight.casefold())
    unit, more = rest, 0.0
    if ounces := re.fullmatch(r"(lbs?) ?(\d{1,2}) ?oz", rest):
        unit, more = ounces[1], int(ounces[2]) * GRAMS["lb"] / 16
    grams = (
        round(float(each) * GRAMS.get(unit or ("kg" if each < 10 else "g"), 0) + more, 0)
        for each in meanings
    )
    return next((each for each in grams if NEWBORN_GRAMS[0] <= each <= NEWBORN_GRAMS[1]), 0)


def birth(
    mother: str, child: str, day: int, *, sex: str, at: str, place: str, more: Mapping[str, str]
) -> Told:
    """A notification for the registrar, who makes the certificate; ``at`` is the hour.

    It says nothing of the father, or of anybody's health. Raises ``Invalid`` without a place.
    """
    if not place.strip():
        raise Invalid.of("place", "where was the child born?")
    when = f"Born on {day_text(day)}" + (f" at {at}" if at else "")
    said = {"Mother": mother, "Sex": sex, "Place": place, **more}
    lines = (when, *(f"{what}: {text}" for what, text in said.items() if text.strip()))
    return {
        "paper": Paper.BIRTH,
        "name": _line(child or f"Child of {mother}"),
        "birth": day_text(day),
        "first": day,
        "last": 0,
        "lines": tuple(map(_line, lines))[:LINES_MAX],
    }


def death(day: int, *, sex: str, card: str, place: str, reported: str) -> Told:
    """A notification of a death, without its cause. Raises ``Invalid`` without a place."""
    if not place.strip():
        raise Invalid.of("place", "where did the person die?")
    said = {"Sex": sex, "Card": card, "Place": place, "Reported by": reported}
    lines = (
        f"Died on {day_text(day)}",
        *(f"{what}: {text}" for what, text in said.items() if text),
    )
    return {"paper": Paper.DEATH, "first": day, "last": 0, "lines": tuple(map(_line, lines))}


def _line(text: str, chars: int = LINE_CHARS) -> str:
    """As much as fits, with a mark where it was cut."""
    whole = nfc_text(one_line(text))
    return whole if len(whole) <= chars else f"{whole[: chars - 1]}…"


def print_certificate(certificate: Certificate, *, seed: bytes, signer: bytes) -> str:
    """The text of its QR code, signed by the device ``signer`` with its ``seed``."""
    external = cose.external_data(DOMAIN, certificate.network)
    signed = cose.sign(codec.encode(certificate), seed=seed, signer=signer, external=external)
    return PREFIX + base45.encode(signed)


def parse_certificate(text: str) -> CheckedCertificate:
    """A scanned code. Raises ``DecodeError`` if it is none, or was changed."""
    normalised = "".join(text.strip(" \r\n\t").splitlines()).upper()
    if len(normalised) > CHARS_MAX or not normalised.startswith(PREFIX):
        raise DecodeError(say("this is not a certificate code: those begin with {0}", PREFIX))
    raw = base45.decode(normalised.removeprefix(PREFIX))
    # The network stands in what is signed: it is read first, and believed after the check.
    certificate = codec.decode(cose.open_signed(raw, external=b"").payload, Certificate)
    external = cose.external_data(DOMAIN, certificate.network)
    signed = cose.open_signed(raw, external=external)
    if not cose.verify(signed.signer, signed.signature, signed.to_be_signed):
        raise DecodeError("this certificate was altered, or is not signed")
    return CheckedCertificate(certificate=certificate, signer=signed.signer)
