"""What the gate takes from a chart: allergies, medicines, weight, age, pregnancy.

Rule: what is not there is not known, and never "none". Words that carry no code are kept as they
were written. Pure.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from datetime import date
from fractions import Fraction
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import codes_in, concept_text
from p2pmed.medical.fhir.display.no_allergy import ALL, TO_MEDICINES, none_of
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.standing import is_of_another, stands_in_summary
from p2pmed.medical.fhir.json import decimal_of
from p2pmed.medical.fhir.reading import own_codes, quantity_of
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import ALLERGY, Age, Chart, Ended, Item, Source, State
from p2pmed.medical.patient.chart.allergies import REACTION, suspects_of
from p2pmed.medical.patient.chart.medicines import dose_text
from p2pmed.medical.supply.medicines.alike import plainly
from p2pmed.values import Discreet

GRAVE: Final = ("anaphyl", "angioedema", "swell", "swollen", "breath", "wheez", "collaps", "shock")
FILTRATION: Final = frozenset(
    {
        *("33914-3", "48642-3", "48643-1", "50044-7", "62238-1"),
        *("69405-9", "70969-1", "77147-7", "88293-6", "88294-4", "98979-8"),
    }
)
"""LOINC: glomerular filtration rate."""
_FOODS: Final = re.compile(
    r"\b(?:(?:pea|ground)?nut|egg|milk|fish|shellfish|shrimp|prawn|seafood|wheat|soya?|mango|pollen"
    r"|dust|mite|cat|dog|bee|sting|arachide|oeuf|lait|poisson|cacahuete|mani|huevo|leche|pescado"
    r"|marisco|polen)s?\b|花生|鸡蛋|牛奶|海鲜|虾|花粉|尘螨"
)
_FILLERS: Final = re.compile(r"\b(?:allergy|allergic|to|and)\b|对|过敏")
CHILD_MONTHS: Final = 144
"""Under twelve years a dose needs a weight."""
BELOW: Final = Fraction(999, 1_000)
"""What is less than a limit is not the limit."""


class Allergy(Discreet, kw_only=True):
    """Something that must not be given."""

    words: tuple[str, ...]
    """Its name as it was written, and its codes."""
    reaction: str
    grave: bool
    """Breath, swelling or collapse."""
    mild: bool
    year: str
    to_medicine: bool
    """Unless the record says that it is to food or surroundings only."""
    is_event: bool = False
    """It is a reported reaction, which unlike an allergy may be closed."""


class Taken(Discreet, kw_only=True):
    """A medicine that the patient has, or was prescribed."""

    words: tuple[str, ...]
    days: int | None
    """How long what is in the house still lasts; ``None`` if nobody knows."""
    never: bool = False
    """It is an order *not* to give it."""
    line: str = ""
    """Its name and dose as they were written."""
    is_beside: bool = False
    """It is being given in the same step."""
    daily: Fraction | None = None
    """Micrograms a day, of one that is being given."""


class Measured(Discreet, kw_only=True):
    """A number, and when it was measured."""

    value: Fraction
    day: str


class Known(Discreet, kw_only=True):
    """All of it."""

    allergies: tuple[Allergy, ...] = ()
    asked: bool = False
    """Whether anybody has recorded an answer about allergies."""
    taken: tuple[Taken, ...] = ()
    months: int | None = None
    """Age; of a year or month of birth, the youngest that somebody can be."""
    age: Age = Age()
    weight: Measured | None = None
    """In grams; a doubted one only of a child who has no other, and is weighed again."""
    weigh_again: bool = False
    filtration: Measured | None = None
    filtration_from: tuple[bytes, ...] = ()
    """Its record."""
    pregnant: bool | None = None
    likely_pregnant: bool = False
    """Whether a record speaks for it."""
    weeks: int | None = None
    """Of the pregnancy."""
    died: bool = False
    closed: bool = False
    missing: bool = False
    """Entries of the record are damaged on this device."""
    """Whether some records do not open here."""


def known_of(
    chart: Chart, records: Iterable[Source], today: date, *, closed: bool, missing: bool = False
) -> Known:
    """What ``chart`` says for the gate; of its ``records`` only the kidneys' value is read here."""
    barred = chart.must_not_have
    allergies, taken = list[Allergy](), list[Taken]()
    # Nobody has recorded yet that these were stopped, so they may still be taken.
    unsure = (each for each in chart.medicines.past if each.ended is Ended.ALLERGY)
    for item in sorted(
        (*barred.items, *chart.medicines.items, *unsure), key=lambda each: each.record
    ):
        kind = item.resource.get("resourceType")
        if kind == ALLERGY:
            allergies.append(_allergy(item.name, item.resource))
        elif kind == REACTION:
            allergies.append(_reaction(item))
        else:
            taken.append(_taken(item, today))
    answers = (each.resource for each in (*barred.items, *barred.past, *barred.denials))
    asked = any(
        each.get("resourceType") == ALLERGY and none_of(each) in ("", ALL, TO_MEDICINES)
        for each in answers
    )
    age, weight, state = chart.age, chart.weight, chart.pregnancy.state
    usable = weight.state is State.KNOWN or (age.is_known and age.may_be(0, CHILD_MONTHS))
    filtration, source = _newest_filtration(records)
    return Known(
        allergies=tuple(allergies),
        asked=asked,
        taken=_each_once(taken),
        months=age.youngest if age.is_known else None,
        age=age,
        weight=Measured(value=weight.grams, day=weight.day) if weight.grams and usable else None,
        weigh_again=weight.again,
        filtration=filtration,
        filtration_from=source,
        pregnant={State.KNOWN: True, State.NONE: False}.get(state),
        likely_pregnant=chart.pregnancy.is_likely,
        weeks=chart.pregnancy.weeks,
        died=chart.death is State.KNOWN,
        closed=closed,
        missing=missing,
    )


def _newest_filtration(records: Iterable[Source]) -> tuple[Measured | None, tuple[bytes, ...]]:
    """With its record; of two on one day, the lower."""
    found = [
        (occurred_day(members), -value, record)
        for record, members in records
        if (value := _filtration(members)) is not None
        if stands_in_summary(members) and not is_of_another(members)
    ]
    if not found:
        return None, ()
    day, lower, record = max(found)
    return Measured(value=-lower, day=day), (record,)


def _reaction(item: Item) -> Allergy:
    """A serious reaction bars its suspects as a grave allergy does."""
    suspects = suspects_of(item.resource)
    return Allergy(
        words=(", ".join(suspects) or item.name,),
        reaction=concept_text(item.resource.get("event")).partition(" (after ")[0],
        is_event=True,
        grave=True,
        mild=False,
        year=item.day[:4],
        to_medicine=True,
    )


def _allergy(words: str, members: Mapping[str, Any]) -> Allergy:
    reactions = objects(members.get("reaction"))
    seen = ", ".join(filter(None, (concept_text(each.get("manifestation")) for each in reactions)))
    substances = [each.get("substance") for each in reactions]  # such as one of a group
    exactly = [
        word for each in substances for word in (concept_text(each), *codes_in(each)) if word
    ]
    severities = {plain(each.get("severity")) for each in reactions}
    category = members.get("category")
    kinds = set(map(plain, category)) if isinstance(category, list) else set()
    # The day of writing it down says nothing of when it happened.
    times = (members.get("lastOccurrence"), *(each.get("onset") for each in reactions))
    times += (members.get("onsetDateTime"),)
    grave = "severe" in severities or any(word in seen.casefold() for word in GRAVE)
    return Allergy(
        words=(
            concept_text(members.get("code")) or words,
            *own_codes(members),
            *exactly,
        ),
        reaction=seen,
        grave=grave or plain(members.get("criticality")) == "high",
        mild=severities == {"mild"} and not grave,
        year=next(filter(None, map(plain, times)), "")[:4],
        to_medicine=not kinds <= {"food", "environment"} if kinds else not _is_food(words),
    )


def _is_food(words: str) -> bool:
    """Whether an allergy without a category names usual foods or surroundings, and nothing else."""
    rest = _FOODS.sub("", plainly(words))
    return rest != plainly(words) and not _FILLERS.sub("", rest).strip()


def _taken(item: Item, today: date) -> Taken:
    concept = item.resource.get("medicationCodeableConcept")
    left = (date.fromisoformat(item.until) - today).days if item.until else 0
    return Taken(
        words=tuple(filter(None, (concept_text(concept) or item.name, *codes_in(concept)))),
        days=left if left > 0 else None,
        line=", ".join(filter(None, (concept_text(concept), dose_text(item.resource)))),
        never=item.resource.get("doNotPerform") is True,
    )


def _each_once(taken: Iterable[Taken]) -> tuple[Taken, ...]:
    """What was prescribed and then given is one medicine: how long it lasts is the better word."""
    found: dict[tuple[str, bool], Taken] = {}
    for each in taken:
        name = (each.words[0].casefold(), each.never)
        if name not in found or (each.days or 0) > (found[name].days or 0):
            found[name] = each
    return tuple(found.values())


def _quantity(value: Any) -> Fraction | None:
    """The number of a FHIR Quantity, with all its digits."""
    number = decimal_of(value.get("value")) if isinstance(value, dict) else None
    return None if number is None else Fraction(number)


def _filtration(members: Mapping[str, Any]) -> Fraction | None:
    quantity = quantity_of(members)
    if not isinstance(quantity, dict) or FILTRATION.isdisjoint(own_codes(members)):
        return None
    value = _quantity(quantity)
    return value * BELOW if value is not None and quantity.get("comparator") == "<" else value
