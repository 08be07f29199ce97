"""Flag contraindicated medicines on the list of patients who are overdue for a refill.

A list cannot open each record. The view ``DAYS`` therefore keeps the few resources that can bar a
medicine, and the chart is made of those.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from functools import cache
from itertools import chain
from typing import TYPE_CHECKING, Any, Final

from p2pmed.functions.views import OpenedRecord, View
from p2pmed.medical.care.visits.day_lists.lists import DayListRow
from p2pmed.medical.care.visits.day_lists.patient_rows import rows_about
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.patient.chart import (
    BARRING,
    FactState,
    bars,
    bearing_on_bars,
    chart_of,
    has_own_allergies,
    product_of,
)
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext

TABLES: Final = {"day_barring": "is_uncoded INT, resource BLOB"}
_BULKY: Final = frozenset({"text", "note", "presentedForm", "participant", "serviceProvider"})
_KEPT: Final = "SELECT patient, record, resource, is_uncoded FROM day_barring WHERE patient IN ({})"


def view_rows(record: OpenedRecord) -> Iterator[tuple[object, ...]]:
    """Yield an index row for a record that may contraindicate a medicine."""
    if record.type in BARRING:
        members = parse_json(record.raw, "record")
        if (bearing := bearing_on_bars(members)) is not FactState.NONE:
            kept = {name: each for name, each in members.items() if name not in _BULKY}
            yield "day_barring", bearing is FactState.MAYBE, encode_json(kept)


def _linked(
    node: VisitsContext, rows: Sequence[tuple[bytes, DayListRow]]
) -> dict[bytes, Sequence[bytes]]:
    """By patient whose medicine has run out, all her registrations."""
    return {patient: node.linking.person(patient) for patient, row in rows if row.ran_out}


def _barring(
    node: VisitsContext, view: View, patients: Collection[bytes], *, with_uncoded: bool
) -> dict[bytes, list[tuple[bytes, Any]]]:
    """By patient, the id and members of each record that may bar a medicine."""
    found: dict[bytes, list[tuple[bytes, Any]]] = {each: [] for each in patients}
    for patient, record, raw, is_uncoded in rows_about(node.views, view, _KEPT, patients):
        if with_uncoded or not is_uncoded:
            found[patient].append((record, parse_json(raw, "record")))
    return found


def with_warnings(
    node: VisitsContext, view: View, rows: Sequence[tuple[bytes, DayListRow]]
) -> list[tuple[bytes, DayListRow]]:
    """Add a warning to each overdue-refill row whose medicine is contraindicated.

    The patient stays listed, because she may need another medicine.
    """
    if not (names := _linked(node, rows)):
        return [*rows]
    catalogue, resolver = node.codes.catalogue(), cache(node.medicines.resolver)
    every = {*chain.from_iterable(names.values())}
    barring = _barring(node, view, every, with_uncoded=has_own_allergies(catalogue))

    def is_barred(patient: bytes, row: DayListRow) -> bool:
        records = [each for name in names[patient] for each in barring[name]]
        chart = chart_of({}, records, clinic_today(node), catalogue=catalogue) if records else None
        return any(
            bars(product_of(item, resolver()), resolver().with_groups(medicine))
            for item in (chart.must_not_have.items if chart else ())
            for medicine in row.ran_out
        )

    text = say("A medicine that has run out must not be given again: read the chart")
    return [
        (patient, replace(row, text=text) if row.ran_out and is_barred(patient, row) else row)
        for patient, row in rows
    ]
