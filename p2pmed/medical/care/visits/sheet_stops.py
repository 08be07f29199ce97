"""What a sheet must no longer direct, by the chart of the day on which it is printed. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from datetime import date
from enum import StrEnum

from p2pmed.medical.care.visits.orders.course_doses import first_dose
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.patient.chart import (
    ChartItems,
    EndReason,
    FactState,
    fills_order,
    is_refill_late,
    is_single_dose,
)


class Stop(StrEnum):
    """Why the directions of a medicine are no longer printed."""

    STOPPED = "stopped"
    ALLERGY = "allergy"
    CHANGED = "changed"
    """The patient still takes it, by a newer order."""


def stops_by_record(medicines: ChartItems) -> dict[bytes, Stop]:
    """The orders and supplies that ended before their time."""
    goes_on = {each.name for each in medicines.items}
    ended = (each for each in (*medicines.past, *medicines.replaced) if each.ended)
    return {
        each.record: Stop.CHANGED
        if each.name in goes_on
        else Stop.ALLERGY
        if each.ended is EndReason.ALLERGY
        else Stop.STOPPED
        for each in ended
    }


def stops_by_prescription(
    medicines: ChartItems, orders: Mapping[bytes, bytes]
) -> dict[bytes, Stop]:
    """The prescriptions whose supplies ended before their time; ``orders`` is by supply.

    A stop or a new dose names what the patient holds, and not the prescription that it filled.
    """
    stops, over = stops_by_record(medicines), (*medicines.past, *medicines.replaced)
    goes_on = {orders.get(each.record) for each in medicines.items if fills_order(each.resource)}
    fills = (e.record for e in over if e.ended and fills_order(e.resource) and e.record in orders)
    return {orders[each]: stops[each] for each in fills if orders[each] not in goes_on}


def no_longer_taken(
    medicines: ChartItems, stopped: Iterable[str], may_print: Callable[[bytes], bool]
) -> dict[str, Stop]:
    """By name, a visit's own ``stopped`` medicines, and all that an allergy has ended.

    The patient may have those at home from any visit.
    """
    found = dict.fromkeys(stopped, Stop.STOPPED)
    barred = (each for each in medicines.past if each.ended is EndReason.ALLERGY)
    found |= {each.name: Stop.ALLERGY for each in barred if may_print(each.record)}
    goes_on = {each.name for each in medicines.items}
    return {name: why for name, why in found.items() if name not in goes_on}


def still_taken(medicines: ChartItems, day: date, may_print: Callable[[bytes], bool]) -> list[str]:
    """The names of the treatments that surely go on at home, but for those that tell a secret."""
    sure = (e for e in medicines.items if e.state is FactState.KNOWN and not is_refill_late(e, day))
    at_home = (e for e in sure if not (is_single_dose(e.resource) or first_dose(e)))
    return sorted(
        {e.name for e in at_home if may_print(e.record) and not hinted_restriction(e.name)}
    )
