"""What a patient must not be given, as the strip at the top of every page says it.

Rule: three states: allergic to something; none known, and when that was asked; not asked yet. What
is denied afterwards is shown as an allergy, with the question which is right. Words
that carry no code are shown as they were written. The chart says what is on the list. Pure.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable
from typing import Final

from p2pmed.medical.fhir.display import ResourceDescription, resource_description
from p2pmed.medical.fhir.display.absence import ALL, none_of
from p2pmed.medical.patient.chart import ChartItem, ChartItems, ContraindicationReason
from p2pmed.medical.patient.chart.allergies import (
    ALLERGIES,
    RESTRICTED,
    reaction_texts,
    valid_denials,
)
from p2pmed.values import Redacted, replace

DISAGREES: Final = "The patient disagrees"
"""Beside what the patient disputes, until somebody answers; the templates translate it."""


class Allergy(Redacted, kw_only=True):
    """One entry."""

    text: str
    """What was recorded, with reaction and marks."""
    what: str
    more: tuple[str, ...]
    """The same as sentences: the substance, and what was said of it."""
    day: str
    """When, as a FHIR date; empty if it does not say."""
    is_allergy: bool = True
    """``False`` for what is not borne, such as milk, without being an allergy."""
    of: str = ""
    """Of a "none": of which kind; empty for all."""
    ground: ContraindicationReason = ContraindicationReason.ENTRY
    is_restricted: bool = False
    """Whether it comes from a restricted record that is no allergy entry, and is not printed."""

    @property
    def names_itself(self) -> bool:
        """Whether its own words say what it is: "Allergy to nut"."""
        says_so = any(word in self.text.casefold() for word in ("allerg", "intoleran"))
        return says_so or self.ground is not ContraindicationReason.ENTRY

    @property
    def for_others(self) -> Allergy:
        """This allergy as shown to staff who may not read restricted records."""
        if not self.is_restricted:
            return self
        return replace(self, text=RESTRICTED, what=RESTRICTED, more=(), day="")


class Allergies(Redacted, kw_only=True):
    """What is known."""

    to: tuple[Allergy, ...] = ()
    over: tuple[Allergy, ...] = ()
    """Said to be over, or not active."""
    none: tuple[Allergy, ...] = ()
    """That there is none, the newest first."""
    doubted: tuple[str, ...] = ()
    """The days of the entries whose free words may contradict ``none``, the newest first."""

    @property
    def is_asked(self) -> bool:
        """Whether anybody has recorded an answer that is about all allergies."""
        return any(e.ground in ALLERGIES for e in self.to) or any(not e.of for e in self.none)


def allergies(
    found: ChartItems,
    worded: Callable[[ChartItem], ResourceDescription],
    restricted: Container[bytes] = (),
) -> Allergies:
    """Format a patient's allergies and other barred medicines as lines for a page.

    They are a chart's ``must_not_have``; ``worded`` describes the record of each item.
    """

    def lines(items: Iterable[ChartItem]) -> tuple[Allergy, ...]:
        return tuple(
            Allergy(
                text=(said := _said(each, worded(each))).line(),
                what=said.about or said.what if said.value else said.sentence(),
                more=(replace(said, what="", about="").sentence(),) * bool(said.value),
                day=each.day,
                is_allergy=each.resource.get("type") != "intolerance",
                of="" if (none := none_of(each.resource)) == ALL else none,
                ground=each.ground or ContraindicationReason.ENTRY,
                is_restricted=each.ground is not ContraindicationReason.ENTRY
                and each.record in restricted,
            )
            for each in items
        )

    merged: dict[object, Allergy] = {}
    for item in reversed(found.items):
        for line in lines([item]):  # one line for a substance, with all that was said of it
            key = item.name.casefold(), line.is_allergy, line.ground, line.is_restricted
            first = merged.setdefault(key, line)
            if (more := line.text.removeprefix(item.name)).casefold() not in first.text.casefold():
                text, both = f"{first.text}; {more.lstrip(': ')}", (*first.more, *line.more)
                is_wider = first.text in line.text
                merged[key] = (
                    replace(line, day=first.day)
                    if is_wider
                    else replace(first, text=text, more=both)
                )
    return Allergies(
        to=tuple(merged.values()),
        over=lines(reversed(found.past)),
        none=lines(_not_outdated(found)),
        doubted=tuple(each.day for each in found.doubts),
    )


def _not_outdated(found: ChartItems) -> list[ChartItem]:
    """The denials that no allergy has followed: a new allergy is news, and no contradiction."""
    allergic = [each for each in found.items if each.ground in ALLERGIES and each.day]
    denials = valid_denials(found)
    return [e for e in denials if not any(e.is_before(new, if_unsure=True) for new in allergic)]


def _said(item: ChartItem, record: ResourceDescription) -> ResourceDescription:
    """Describe an item for the allergy strip; of a finding, only the allergy is shown."""
    if item.ground is ContraindicationReason.REACTION:
        said = reaction_texts(item)
        return ResourceDescription(what=str(said), about=said, marks=record.marks)
    if item.ground is ContraindicationReason.ORDER:
        return ResourceDescription(what=record.what, about=record.about, marks=record.marks)
    if item.ground is ContraindicationReason.ENTRY:
        return record
    own = resource_description(item.resource)
    return replace(own, marks=(*own.marks, *(e for e in record.marks if e == DISAGREES)))
