"""Whether a clinic's recent findings speak against general advice, without a diagnosis. Pure.

The limits are model-made, and no clinician has confirmed them.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from datetime import date, timedelta
from decimal import Decimal
from typing import Any, Final

from p2pmed.medical.care.monitoring.facts import METER
from p2pmed.medical.care.monitoring.thresholds import THRESHOLDS, Illness
from p2pmed.medical.care.visits.danger import ADULT_MONTHS
from p2pmed.medical.care.visits.facts import SIGN
from p2pmed.medical.care.visits.resources import DANGER, readings_of
from p2pmed.medical.catalogue import Catalogue, diagnosis_in, is_test, reasons_in, result_in
from p2pmed.medical.fhir.display.parts import objects
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.display.standing import is_of_another, stands_in_summary
from p2pmed.medical.fhir.reading import is_void, own_codes
from p2pmed.medical.fhir.resources import shown_day
from p2pmed.medical.patient.chart import Age, Source

SIGN_DAYS: Final = 14
"""For how long a danger sign, a complaint or a measurement counts."""
TEST_DAYS: Final = 90
POTASSIUM: Final = Decimal("5.5")
"""In mmol/L: from here on, more fruit can harm."""
HAEMOGLOBIN: Final = 8
"""In g/dL: under it, effort can harm."""


def is_unwell(
    records: Sequence[Source], age: Age, today: date, complaints: Illness, catalogue: Catalogue
) -> bool:
    """Whether a danger sign, one of ``complaints`` or a clinic's newest value calls for care."""
    lately, earliest = (str(today - timedelta(days=each)) for each in (SIGN_DAYS, TEST_DAYS))
    newest: dict[str, tuple[str, bool]] = {}
    for _, members in records:
        if members.get("resourceType") not in ("Observation", "Flag", "Encounter"):
            continue
        day = shown_day(members)
        if day < earliest or is_void(members):
            continue
        if day >= lately and _is_warning(members, complaints, catalogue):
            return True
        if members["resourceType"] == "Observation" and _is_clinics(members):
            for name, is_bad in (
                *_tests(members, catalogue),
                *(_signs(members, age) if day >= lately else ()),
            ):
                newest[name] = max(newest.get(name, ("", False)), (day, is_bad))
    return any(is_bad for _, is_bad in newest.values())


def _is_clinics(members: Mapping[str, Any]) -> bool:
    """Readings from home have their alarms."""
    is_other = is_from_home(members) or is_of_another(members)
    return stands_in_summary(members) and not is_other


def _is_warning(members: Mapping[str, Any], complaints: Illness, catalogue: Catalogue) -> bool:
    """A danger sign counts after it was dealt with, too: the patient is not well at once."""
    said = reasons_in(catalogue, members)
    is_unread = any(each.waits for each in said)
    if SIGN in own_codes(members):
        said.append(diagnosis_in(catalogue, {"code": {"text": members.get("valueString")}}))
    codings = (e for code in objects([members.get("code")]) for e in objects(code.get("coding")))
    is_danger = any(each.get("system") == DANGER for each in codings)
    return is_danger or is_unread or any(complaints.has(each.codes) for each in said)


def _signs(members: Mapping[str, Any], age: Age) -> Iterator[tuple[str, bool]]:
    """Each measurement, and whether it would raise an alarm from home."""
    groups = ("all", "adult") if age.may_be(ADULT_MONTHS) else ("all",)
    lines = [each for each in THRESHOLDS if each.of == "one" and each.who in groups]
    for each in readings_of(members):
        if (value := METER.get(each.word, each.value)) is not None:
            yield each.name, any(line.is_crossed(each.name, value) for line in lines)


def _tests(members: Mapping[str, Any], catalogue: Catalogue) -> Iterator[tuple[str, bool]]:
    """Potassium and haemoglobin, and whether they are beyond their limit; what waits may be."""
    test = result_in(catalogue, members)
    name = test.row.id if test.row else test.words
    if name == "potassium" and test.value is not None:
        yield name, test.value >= POTASSIUM or ">" in test.comparator
    elif name == "haemoglobin" and test.value is not None:
        yield name, test.value < HAEMOGLOBIN or "<" in test.comparator
    elif test.waits and (test.row or is_test(members)):
        yield name, True
