"""Maps equivalent measurement codes to one, and finds a patient's latest readings. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date
from typing import Any, Final

from p2pmed.medical.fhir.common_elements import quantity_of, resource_codes, resource_status
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.display.specimens import SpecimenKind, specimen_kind, specimen_of
from p2pmed.medical.fhir.observations import IMPOSSIBLE
from p2pmed.medical.fhir.resources import shown_day
from p2pmed.medical.fhir.whole_reports import has_unread_fields
from p2pmed.medical.patient.chart.sources import SourceRecord, fhir_date_start, resource_moment_ms

WEIGHT: Final = "29463-7"
MEASUREMENTS: Final = {
    "systolic": "8480-6",
    "diastolic": "8462-4",
    "pulse": "8867-4",
    "respiratory_rate": "9279-1",
    "temperature": "8310-5",
    "oxygen_saturation": "59408-5",
    "weight": WEIGHT,
    "height": "8302-2",
    "arm_circumference": "56072-2",
    "glucose": "14743-9",
    "hba1c": "4548-4",
    "fundal_height": "11881-0",
    "fetal_heart_rate": "55283-6",
}
"""The LOINC code of each field of a visit's ``Measurements``."""
SAME: Final = {
    **dict.fromkeys(("3141-9", "3142-7", "8335-2"), WEIGHT),
    **dict.fromkeys(("3137-7", "8306-3", "8308-9"), "8302-2"),
    **dict.fromkeys(("8328-7", "8331-1", "8332-9", "8333-7"), "8310-5"),
    "2708-6": "59408-5",
    "41653-7": "14743-9",
}
"""Codes of LOINC that others use for what is measured here: by how, or in which unit."""


def is_impossible(observation: Mapping[str, Any]) -> bool:
    """Whether an Observation's writer has marked its value as one that nobody can have."""
    marks = json_objects((quantity_of(observation) or {}).get("extension"))
    return any(each.get("url") == IMPOSSIBLE for each in marks)


def measured_codes(observation: Mapping[str, Any]) -> Iterator[str]:
    """Yield the standard codes of what a FHIR Observation measures, such as creatinine.

    There are none if its specimen is known not to be blood.
    A result with uninterpreted fields has none either.
    """
    if has_unread_fields(observation):
        return iter(())
    if "specimen" in observation and specimen_kind(specimen_of(observation)) is SpecimenKind.OTHER:
        return iter(())
    return iter({SAME.get(each, each): None for each in resource_codes(observation)})


def latest_of(observations: Iterable[SourceRecord], today: date) -> dict[str, list[SourceRecord]]:
    """Map each code to its clinic readings from the last day that has any, oldest first.

    Readings from home have their own alarms, and take the place of none.
    """
    found = dict[str, tuple[date, list[SourceRecord]]]()
    for each in observations:
        day = fhir_date_start(shown_day(each[1]))
        if day is None or day > today or is_from_home(each[1]):
            continue
        for code in measured_codes(each[1]):
            if code not in found or found[code][0] < day:
                found[code] = day, [each]
            elif found[code][0] == day:
                found[code][1].append(each)
    return {code: sorted(some, key=_order) for code, (_, some) in found.items()}


def repeat_times(resources: Sequence[Mapping[str, Any]]) -> list[int]:
    """For each resource, its time if it is one of several readings of a kind on a day; else 0."""
    kinds = [
        (shown_day(each), next(resource_codes(each), concept_text(each.get("code"))))
        if each.get("resourceType") == "Observation"
        else None
        for each in resources
    ]
    counts = Counter(filter(None, kinds))
    pairs = zip(resources, kinds, strict=True)
    return [resource_moment_ms(each) if kind and counts[kind] > 1 else 0 for each, kind in pairs]


def _order(reading: SourceRecord) -> tuple[int, bool]:
    """Of two readings with one time the doubted one is last, so that no other takes its place."""
    return resource_moment_ms(reading[1]), resource_status(reading[1]) == "preliminary"
