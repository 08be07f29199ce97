"""What a record says of a dose: given, or not given and why.

Rule: pure; a dose is read from any FHIR Immunization, whoever wrote it. One without a whole date
cannot be judged, and is shown only.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import date, timedelta
from enum import StrEnum
from itertools import pairwise
from typing import Any, Final

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.care.vaccines.engine import Shot, accepts, later
from p2pmed.medical.care.vaccines.schedule import Span, Vaccine
from p2pmed.medical.fhir.common_elements import is_void, resource_status
from p2pmed.medical.fhir.display.codes import codings_of, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.record.typed.fields import CVX, VIAL
from p2pmed.medical.supply.medicines import booking_of
from p2pmed.values import Redacted, replace

TD: Final = frozenset({"09", "113", "138", "139", "td"})
"""Tetanus with a reduced dose of diphtheria, and without pertussis: a booster."""
TD_FROM_MONTHS: Final = 48
"""Before that it is no dose of the series. No clinician has confirmed it."""
CVX_DIGITS: Final = 3
TWICE_DAYS: Final = 14
"""Two doses of a vaccine so near to each other were given by people who did not know."""


class NotVaccinated(StrEnum):
    """Why a dose that was due was not given."""

    ILL = "ill"
    REFUSED = "refused"
    NO_STOCK = "no-stock"
    ABSENT = "absent"
    MOVED = "moved"
    """The family lives elsewhere: nobody here looks for the child."""


class VaccineSite(StrEnum):
    """The site on the body where a dose is given."""

    LEFT_THIGH = "left-thigh"
    RIGHT_THIGH = "right-thigh"
    LEFT_ARM = "left-arm"
    RIGHT_ARM = "right-arm"
    MOUTH = "mouth"


class Dose(Redacted, kw_only=True):
    """One Immunization of a record."""

    record: bytes
    by_device: bytes
    """Who wrote it."""
    told: int
    """When it was written, in milliseconds since 1970."""
    day: date | None
    products: frozenset[str]
    name: str
    lot: str
    number: int | None
    series: str
    site: str
    by: str
    place: str
    vial: str
    source: str
    not_given: str
    note: str
    is_weak: bool = False
    """It was given, and does not count: too little of it, or it had been warm."""
    is_ahead: bool = False
    """Its day has not come: it does not count until somebody puts the day right."""
    booking: bytes = b""
    """The number under which its first version left the shelf, if it was written with one."""


class Child(Redacted, kw_only=True):
    """A person with all doses that the record has."""

    patient: bytes
    name: str
    birth_date: str
    """As it was registered: a day, a month, a year, or empty."""
    born: tuple[date, date] | None
    """The first and the last day that it can mean; ``None``: no schedule can be followed."""
    gender: str
    phone: str
    address: str
    village: str
    died: str
    doses: tuple[Dose, ...]

    @property
    def births(self) -> tuple[date, date] | None:
        """``born``, but not after the first dose."""
        if self.born is None or self.born[0] == self.born[1]:
            return self.born
        first, last = self.born
        return first, min([last, *(d.day for d in self.doses if d.day and d.day >= first)])

    @property
    def birth(self) -> date | None:
        """The day from which doses are due: the middle, where only a month or a year is known."""
        days = self.births
        return None if days is None else days[0] + (days[1] - days[0]) // 2

    @property
    def shots(self) -> list[Shot]:
        """For the engine."""
        return [
            Shot(day=each.day, products=each.products, record=each.record)
            for each in given_in(self.doses)
            if each.day is not None and not each.is_weak and not each.is_ahead
            if not self.is_too_young_for(each.products, each.day)
        ]

    def is_too_young_for(self, products: frozenset[str], day: date) -> bool:
        """Whether a dose is Td for a small child, who still needs the full vaccine."""
        if self.birth is None or TD.isdisjoint(products):
            return False
        return day < later(self.birth, Span(months=TD_FROM_MONTHS))

    def seen_on(self, today: date) -> Child:
        """The same, with the doses marked whose day has begun nowhere."""
        last = today + timedelta(days=1)
        if all(each.day is None or each.day <= last for each in self.doses):
            return self
        doses = (replace(each, is_ahead=(each.day or last) > last) for each in self.doses)
        return replace(self, doses=tuple(doses))

    @property
    def has_moved(self) -> bool:
        """Whether the newest word about the child is that the family lives elsewhere."""
        newest = max(self.doses, key=lambda each: each.told, default=None)
        return newest is not None and newest.not_given == NotVaccinated.MOVED


def given_in(doses: Iterable[Dose]) -> list[Dose]:
    """Those that were given."""
    return [each for each in doses if not each.not_given]


def dose_of(raw: bytes, *, record: bytes, by_device: bytes, told: int) -> Dose | None:
    """The dose of a FHIR Immunization; ``None`` of what is none."""
    try:
        members = parse_json(raw, "record")
    except InvalidTransaction:  # taken in by the rules of another day
        return None
    if members.get("resourceType") != "Immunization" or is_void(members):
        return None
    concept = members.get("vaccineCode")
    text = concept_text(concept)
    numbers = [
        each for each in json_objects(members.get("identifier")) if each.get("system") == VIAL
    ]
    applied = next(iter(json_objects(members.get("protocolApplied"))), {})
    number = applied.get("doseNumberPositiveInt")
    performer = next(iter(json_objects(members.get("performer"))), {})
    not_done = resource_status(members) == "not-done"
    return Dose(
        record=record,
        by_device=by_device,
        told=told,
        day=_day(occurred_day(members)),
        products=frozenset(each.casefold() for each in (*_codes(concept), text) if each),
        name=text,
        lot=text_or_empty(members.get("lotNumber")),
        number=int(str(number)) if number is not None else None,
        series=text_or_empty(applied.get("series")),
        site=_text(members.get("site")),
        by=text_or_empty(_member(performer, "actor").get("display")),
        place=text_or_empty(_member(members, "location").get("display")),
        vial=text_or_empty(numbers[0].get("value")) if numbers else "",
        source=_text(members.get("reportOrigin")),
        not_given=(_text(members.get("statusReason")) or "no reason") if not_done else "",
        note=" ".join(
            text_or_empty(each.get("text")) for each in json_objects(members.get("note"))
        ),
        is_weak=members.get("isSubpotent") is True,
        booking=booking_of(members),
    )


def _codes(concept: Any) -> Iterator[str]:
    """Codes of a vaccine. CVX has small numbers, and so have others, for something else."""
    for coding in codings_of(concept):
        code, system = text_or_empty(coding.get("code")), text_or_empty(coding.get("system"))
        if system in ("", CVX) or not (code.isdecimal() and len(code) <= CVX_DIGITS):
            yield code


def twice(vaccines: Sequence[Vaccine], doses: Iterable[Dose]) -> list[tuple[Vaccine, Dose, Dose]]:
    """Doses of one vaccine that were given within two weeks, the earlier one first."""
    found = []
    ordered = sorted(
        (each for each in given_in(doses) if each.day), key=lambda each: (each.day, each.told)
    )
    for vaccine in vaccines:
        own = [each for each in ordered if accepts(vaccine, each.products)]
        for first, second in pairwise(own):
            assert first.day is not None
            assert second.day is not None
            if second.day - first.day < timedelta(days=TWICE_DAYS):
                found.append((vaccine, first, second))
    return found


def _day(text: str) -> date | None:
    try:
        return date.fromisoformat(text)
    except ValueError:
        return None


def _member(members: Any, name: str) -> dict[str, Any]:
    value = members.get(name)
    return value if isinstance(value, dict) else {}


def _text(concept: Any) -> str:
    return concept_text(concept) if isinstance(concept, dict) else ""
