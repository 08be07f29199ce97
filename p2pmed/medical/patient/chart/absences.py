"""What entries that say "none" or "not known" mean for a list of the chart. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from p2pmed.medical.fhir.display.absence import ALL, NOT_KNOWN, WITHHELD, none_of
from p2pmed.medical.fhir.display.record_status import is_no_longer_current
from p2pmed.medical.patient.chart.sources import (
    ChartItem,
    ChartItems,
    FactState,
    SourceRecord,
    item_of,
    listed,
)
from p2pmed.values import replace


def denials_among(absences: Iterable[ChartItem]) -> list[ChartItem]:
    """Return the current entries that say "none", unless a withheld answer may be newer."""
    current = [each for each in absences if not is_no_longer_current(each.resource)]
    withheld = [each for each in current if none_of(each.resource) == WITHHELD]
    denials = (each for each in current if none_of(each.resource) not in NOT_KNOWN)
    return [
        denial
        for denial in denials
        if all(denial.day and each.is_before(denial, if_unsure=False) for each in withheld)
    ]


def with_denials(
    found: ChartItems, absences: Iterable[SourceRecord], types: Collection[str]
) -> ChartItems:
    """Add the entries that say "none" to the chart's list of illnesses or medicines.

    An empty list gets the state ``none``, unless an illness or medicine was recorded after the
    denial, even one that has ended since.
    """
    own = (item_of(*each) for each in absences if each[1].get("resourceType") in types)
    denials = [each for each in denials_among(own) if none_of(each.resource) == ALL]
    if not denials or found.state is FactState.CLOSED:
        return found
    if found.items:
        return replace(found, denials=listed(denials, ()).items)
    valid = [
        denial
        for denial in denials
        if not any(denial.is_before(each, if_unsure=False) for each in found.past)
    ]
    state = FactState.NONE if valid else found.state
    return replace(found, state=state, denials=listed(valid, ()).items)
