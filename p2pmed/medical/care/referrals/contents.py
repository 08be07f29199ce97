"""Choose the entries that go along with a referral, and find the restricted ones that stay."""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.medical.care.referrals.chart_part import ChartPart
from p2pmed.medical.care.visits import day_sent_on, recent_doses
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.sections import section_of
from p2pmed.medical.fhir.resources import has_media, occurred_day
from p2pmed.medical.fhir.types import CATEGORY_OF
from p2pmed.medical.patient.chart import Chart, OpenedChart, chart_origins
from p2pmed.medical.patient.timelines import describe_together
from p2pmed.sentences import say
from p2pmed.values import Redacted

KEYS_MAX: Final = 100
"""Entries with a key: a letter has room for 128, and also says who the patient is."""


PART_OF_SECTION: Final = {
    "allergies": ChartPart.ALLERGIES,
    "not_to_be_given": ChartPart.ALLERGIES,
    "medications": ChartPart.MEDICINES,
    "problems": ChartPart.ILLNESSES,
    "alerts": ChartPart.ILLNESSES,
}


class Contents(Redacted, kw_only=True):
    """The entries of one referral, the most needed first."""

    records: tuple[bytes, ...]
    overflow: tuple[bytes, ...]
    """Those for whose keys the letter has no room. It quotes them."""
    charted: frozenset[bytes]
    """The chart's entries, which the receiver's checks need even where they are quoted."""
    withheld: tuple[bytes, ...]
    """The restricted ones that would have gone along."""
    open_parts: tuple[bytes, ...]
    """What everybody must know of those, as FHIR."""


def choose_contents(
    opened: OpenedChart,
    chart: Chart,
    named: Sequence[bytes] = (),
    leave_out: Container[ChartPart | None] = (),
) -> Contents:
    """Add the current chart and the entries of named visits to the ``named`` entries."""
    parts, items = current_entries(opened, chart), {each.id: each for each in opened.items}
    wanted = dict.fromkeys((*parts, *_of_visits(opened, named)))
    due = [each for each in wanted if parts.get(each) not in leave_out]
    withheld = dict.fromkeys(e for e in due if items[e].is_restricted and e not in named)
    added = [each for each in due if each not in withheld]
    repeats, space = _repeats(chart).difference(named), max(KEYS_MAX, len(named))
    needed = _by_need(opened, parts, named, [each for each in added if each not in repeats])
    return Contents(
        records=tuple(dict.fromkeys((*needed, *added)))[:space],
        overflow=needed[space:],
        charted=frozenset(parts),
        withheld=tuple(withheld),
        open_parts=tuple(filter(None, (items[each].open_part for each in withheld))),
    )


def _by_need(
    opened: OpenedChart, current: Iterable[bytes], named: Sequence[bytes], added: Sequence[bytes]
) -> tuple[bytes, ...]:
    """Order entries by their need of a key: a file cannot be quoted, and a quote has no proof."""
    quotable = {each.id for each in opened.items if not has_media(each.resource)}
    files, going = (each for each in named if each not in quotable), {*named, *added}
    return tuple(dict.fromkeys((*files, *(e for e in current if e in going), *named, *added)))


def current_entries(opened: OpenedChart, chart: Chart) -> dict[bytes, ChartPart]:
    """The entries that a receiver needs, restricted ones too, the most needed first.

    "No known allergy" is not among them if another entry, which may not go along, overrules it.
    """
    barred, items = chart.must_not_have, {each.id: each for each in opened.items}
    denials = {each.record for each in barred.overruled}
    found = {each.record: ChartPart.ALLERGIES for each in reversed(barred.items)}
    for record, members in opened.records:
        is_apart = record in denials or has_media(items[record].resource)
        if not is_apart and (part := _part_of(record, members, chart)):
            found.setdefault(record, part)
    for record in recent_doses(chart):
        found.setdefault(record, ChartPart.MEDICINES)
    return {at: part for part in ChartPart for at in found if found[at] is part and at in items}


def _part_of(record: bytes, members: Mapping[str, Any], chart: Chart) -> ChartPart | None:
    kind = members.get("resourceType")
    if kind == "Flag" and day_sent_on(members) == str(chart.day):
        return ChartPart.ILLNESSES  # sending her has ended the flag, but not the danger
    is_of_pregnancy = chart.pregnancy.alarms and record in chart.pregnancy.records
    if is_of_pregnancy and kind in ("Observation", "Condition"):
        return ChartPart.ILLNESSES
    return PART_OF_SECTION.get(section_of(dict(members))) if chart.holds(members) else None


def _repeats(chart: Chart) -> set[bytes]:
    """The older entries of an illness that many visits repeat. They go only if there is room."""
    newest = {(each.name, each.state): each.record for each in reversed(chart.problems.items)}
    first = {*newest.values(), *(each.record for each in chart.must_not_have.items)}
    return {each.record for each in chart.problems.items} - first


def _of_visits(opened: OpenedChart, named: Collection[bytes]) -> Iterator[bytes]:
    """What the named visits have today, without their files and bills."""
    items = {each.id: each for each in opened.items}
    encounters = [each for each in named if each in items and items[each].kind == "Encounter"]
    if not encounters:
        return
    origins = chart_origins(opened)
    visits = {origins.event.get(each, each) for each in encounters}
    for record, _ in opened.records:
        item = items[record]
        is_aside = has_media(item.resource) or CATEGORY_OF.get(item.kind) is Category.INSURANCE
        if not is_aside and visits & {origins.visit.get(record), origins.event.get(record)}:
            yield record


def omitted_names(
    opened: OpenedChart, chart: Chart, withheld: Iterable[bytes], whole: Container[Category] = ()
) -> dict[str, bytes]:
    """By name, the newest of the ``withheld`` entries outside the categories shared ``whole``."""
    listed = *chart.must_not_have.items, *chart.medicines.items, *chart.problems.items
    shared = {each.id for each in opened.items if each.restriction in whole}
    behind, names = {*withheld} - shared, {each.record: each.name for each in listed}
    found = dict[str, bytes]()
    for record in (each for each in dict.fromkeys((*names, *withheld)) if each in behind):
        found.setdefault(names.get(record) or opened.said[record][0].what, record)
    return found


async def skimmed_lines(raws: Sequence[bytes]) -> tuple[str, ...]:
    """Each record as a doctor skims it: the day and what it says."""
    found = await in_thread_if_large(sum(map(len, raws)), describe_together, raws)
    return tuple(
        reported.sentence(before=occurred_day(members)) or say("no words")
        for reported, members in found
    )
