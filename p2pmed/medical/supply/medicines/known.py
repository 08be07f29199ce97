"""What a prescriber must know of a record: allergies, medicines, weight, age, pregnancy.

Rule: what is not there is not known, and never "none". Words that carry no code are kept as they
were written. Pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import date
from fractions import Fraction
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import codes_in, concept_text
from p2pmed.medical.fhir.display.no_allergy import ALL, TO_MEDICINES, none_of
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.standing import is_of_another, stands_in_summary
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import ALLERGY, Age, Item, State, chart_of
from p2pmed.values import Discreet

GRAVE: Final = ("anaphyl", "angioedema", "swell", "swollen", "breath", "wheez", "collaps", "shock")
FILTRATION: Final = frozenset(
    {
        *("33914-3", "48642-3", "48643-1", "50044-7", "62238-1"),
        *("69405-9", "70969-1", "77147-7", "88293-6", "88294-4", "98979-8"),
    }
)
"""LOINC: glomerular filtration rate."""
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


class Taken(Discreet, kw_only=True):
    """A medicine that the patient has, or was prescribed."""

    words: tuple[str, ...]
    days: int | None
    """How long what is in the house still lasts; ``None`` if nobody knows."""
    never: bool = False
    """It is an order *not* to give it."""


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
    bears: bool = True
    """Whether the patient could be pregnant, for all that is known."""
    pregnant: bool | None = None
    weeks: int | None = None
    """Of the pregnancy."""
    closed: int = 0
    """Records that this device may not read."""


def known_of(
    person: Mapping[str, Any],
    records: Iterable[tuple[str, Mapping[str, Any]]],
    *,
    today: str,
    closed: int,
) -> Known:
    """What ``records`` say (words for each, and its members) of ``person``, a FHIR Patient."""
    records = list(records)
    filtration: Measured | None = None
    for _, members in records:
        kind = plain(members.get("resourceType"))
        if kind == "Observation" and stands_in_summary(members) and not is_of_another(members):
            value, day = _filtration(members), occurred_day(members)
            if value is not None and (filtration is None or filtration.day <= day):
                filtration = Measured(value=value, day=day)
    now, told = date.fromisoformat(today), {b"%08d" % at: each for at, each in enumerate(records)}
    chart = chart_of(person, [(record, members) for record, (_, members) in told.items()], now)
    barred = chart.must_not_have
    allergies, taken = list[Allergy](), list[Taken]()
    for item in sorted((*barred.items, *chart.medicines.items), key=lambda each: each.record):
        if item.resource.get("resourceType") == ALLERGY:
            allergies.append(_allergy(*told[item.record]))
        else:
            taken.append(_taken(told[item.record][0], item, now))
    answers = (each.resource for each in (*barred.items, *barred.past, *barred.denials))
    asked = any(
        each.get("resourceType") == ALLERGY and none_of(each) in ("", ALL, TO_MEDICINES)
        for each in answers
    )
    age, weight, state = chart.age, chart.weight, chart.pregnancy.state
    usable = weight.state is State.KNOWN or (age.is_known and age.may_be(0, CHILD_MONTHS))
    return Known(
        allergies=tuple(allergies),
        asked=asked,
        taken=_each_once(taken),
        months=age.youngest if age.is_known else None,
        age=age,
        weight=Measured(value=weight.grams, day=weight.day) if weight.grams and usable else None,
        weigh_again=weight.again,
        filtration=filtration,
        bears=state is not State.NONE,
        pregnant={State.KNOWN: True, State.NONE: False}.get(state),
        weeks=chart.pregnancy.weeks,
        closed=closed,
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
    grave = "severe" in severities or any(word in seen.casefold() for word in GRAVE)
    return Allergy(
        words=(
            concept_text(members.get("code")) or words,
            *codes_in(members.get("code")),
            *exactly,
        ),
        reaction=seen,
        grave=grave or plain(members.get("criticality")) == "high",
        mild=severities == {"mild"} and not grave,
        year=occurred_day(members)[:4],
        to_medicine=not kinds or not kinds <= {"food", "environment"},
    )


def _taken(words: str, item: Item, today: date) -> Taken:
    concept = item.resource.get("medicationCodeableConcept")
    left = (date.fromisoformat(item.until) - today).days if item.until else 0
    return Taken(
        words=tuple(filter(None, (concept_text(concept) or words, *codes_in(concept)))),
        days=left if left > 0 else None,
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
    number = value.get("value") if isinstance(value, dict) else None
    try:
        return Fraction(str(number)) if number is not None else None
    except ValueError:
        return None


def _filtration(members: Mapping[str, Any]) -> Fraction | None:
    quantity = members.get("valueQuantity")
    if not isinstance(quantity, dict) or FILTRATION.isdisjoint(codes_in(members.get("code"))):
        return None
    value = _quantity(quantity)
    return value * BELOW if value is not None and quantity.get("comparator") == "<" else value
