"""Illnesses: an acute one is past some weeks after its last record, any other when it is ended."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import date, timedelta
from functools import partial
from typing import Any

from p2pmed.medical.catalogue import (
    PROBLEM_KINDS,
    Certainty,
    ConceptCatalogue,
    Diagnosis,
    diagnosis_in,
    shipped_catalogue,
)
from p2pmed.medical.fhir.display.absence import is_absence
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import is_no_longer_current
from p2pmed.medical.patient.chart.pregnancy_clues import is_pregnancy
from p2pmed.medical.patient.chart.sources import (
    ChartItem,
    ChartItems,
    EndReason,
    SourceRecord,
    could_mean,
    fhir_date_range,
    item_of,
    listed,
)
from p2pmed.values import replace


def problems_of(
    records: Iterable[SourceRecord],
    today: date,
    *,
    closed: bool,
    pregnant: bool = True,
    catalogue: ConceptCatalogue | None = None,
) -> ChartItems:
    """What has no ``days`` in the catalogue, or no date, stays until a record ends it.

    A pregnancy that was written as a diagnosis is past once the patient is not ``pregnant``.
    """
    catalogue = catalogue or shipped_catalogue()
    meant = diagnoses_in(records, catalogue)
    found = [each for each, _ in meant]
    cures = [each for each in found if is_cure(each.resource) and each.day <= str(today)]
    items, past = list[ChartItem](), list[ChartItem]()
    denials = [(e, it) for e, it in meant if it.certainty is Certainty.RULED_OUT and it.codes]
    for item, it in (each for each in meant if each[1].certainty is not Certainty.RULED_OUT):
        ends = [_day_of_cure(e) for e in cures if _is_cured_by(item, e, found, catalogue)]
        ends += (ruled_out := _days_ruled_out(item, it, denials))
        over = partial(replace, item, is_ruled_out=bool(ruled_out))
        if is_no_longer_current(item.resource):
            past.append(item)
        elif passed := _passed_on(item, _days(catalogue, it), today):
            past.append(over(ended_on=min(ends, default=passed), is_assumed=not ends))
        elif ends or (
            not pregnant and item.day <= str(today) and is_pregnancy(item.resource, catalogue)
        ):
            past.append(over(ended=EndReason.RECORD, ended_on=min(ends, default="")))
        else:
            items.append(item)
    return listed(items, past, closed=closed)


def diagnoses_in(
    records: Iterable[SourceRecord], catalogue: ConceptCatalogue
) -> list[tuple[ChartItem, Diagnosis]]:
    """Pair each Condition in ``records``, current or past, with its catalogue diagnosis."""
    conditions = (each for each in records if each[1].get("resourceType") == "Condition")
    found = (item_of(*each) for each in conditions if not is_absence(each[1]))
    return [(each, diagnosis_in(catalogue, each.resource)) for each in found]


def is_cure(members: Mapping[str, Any]) -> bool:
    """Whether a Condition only says that an illness has ended. One that has a beginning of its own
    is another episode, and ends no other.
    """
    is_end = "abatementDateTime" in members and is_no_longer_current(members)
    return is_end and not any(name.startswith("onset") for name in members)


def illness_identity(item: ChartItem, catalogue: ConceptCatalogue) -> tuple[object, ...]:
    """Its row and its site. Words that say more than a name of the row, or that wait to be coded,
    stand for themselves: the wound of a leg does not heal with that of an arm.
    """
    meant = diagnosis_in(catalogue, item.resource)
    is_row = meant.row in catalogue.called(meant.words, PROBLEM_KINDS)
    sites = map(concept_text, json_objects(item.resource.get("bodySite")))
    return (meant.row if is_row else item.name.casefold(), *sites)


def _is_cured_by(
    item: ChartItem, cure: ChartItem, among: Iterable[ChartItem], catalogue: ConceptCatalogue
) -> bool:
    if illness_identity(item, catalogue) != illness_identity(cure, catalogue):
        return False
    ended = replace(cure, day=_day_of_cure(cure))
    return item.is_before(ended, if_unsure=could_mean(cure, item, among))


def _days_ruled_out(
    item: ChartItem, meant: Diagnosis, denials: Iterable[tuple[ChartItem, Diagnosis]]
) -> list[str]:
    """The days of the later records that rule out a suspected illness."""
    if meant.certainty is not Certainty.SUSPECTED:
        return []
    same = (each for each, denied in denials if denied.codes == meant.codes)
    return [each.day for each in same if item.is_before(each, if_unsure=False)]


def _day_of_cure(cure: ChartItem) -> str:
    return text_or_empty(cure.resource["abatementDateTime"])[:10]


def _passed_on(item: ChartItem, days: int, today: date) -> str:
    """The first day on which an acute illness no longer counted; empty if it still does."""
    if not days:
        return ""
    reported = (
        fhir_date_range(text)
        for text in (item.day, text_or_empty(item.resource.get("recordedDate")))
    )
    last = max((each[1] for each in reported if each), default=today)
    return str(last + timedelta(days + 1)) if (today - last).days > days else ""


def _days(catalogue: ConceptCatalogue, illness: Diagnosis) -> int:
    """0 for what may last, by any of its codes of ICD-10."""
    own = illness.row.code if illness.row else ""
    others = (catalogue.by_code(e) for e in illness.codes if e != own and e[0].isalpha())
    return min(row.days if row else 0 for row in (illness.row, *others))
