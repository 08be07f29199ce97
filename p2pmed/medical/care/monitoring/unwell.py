"""Whether a clinic's recent findings speak against general advice, without a diagnosis. Pure.

The limits and names are model-made, and no clinician has confirmed them.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import date, timedelta
from decimal import Decimal
from typing import Any, Final

from p2pmed.medical.care.monitoring.facts import METER
from p2pmed.medical.care.monitoring.thresholds import THRESHOLDS, Illness
from p2pmed.medical.care.visits.danger import ADULT_MONTHS
from p2pmed.medical.care.visits.facts import SIGN
from p2pmed.medical.care.visits.resources import DANGER, REASON, readings_of
from p2pmed.medical.fhir.display.codes import codes_in, concept_text
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.display.standing import is_of_another, stands_in_summary
from p2pmed.medical.fhir.display.values import choice_text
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
_POTASSIUM: Final = Illness((), ("2823-3", "6298-4"), "potassium,potasio,kaliemie,钾,بوتاسيوم")
_HAEMOGLOBIN: Final = re.compile(
    r"(?:h[aeé]+moglobin[ae]?|hb|hgb|血红蛋白|血色素)(?: test| \(.*\))?", re.IGNORECASE
)
"""The whole name: HbA1c and blood in the urine are other tests."""
_NUMBER: Final = re.compile(r"(?<![\d.,])\d{1,4}(?:[.,]\d{1,6})?")


def is_unwell(records: Sequence[Source], age: Age, today: date, complaints: Illness) -> bool:
    """Whether a danger sign, one of ``complaints`` or a clinic's newest value calls for care."""
    lately, earliest = (str(today - timedelta(days=each)) for each in (SIGN_DAYS, TEST_DAYS))
    newest: dict[str, tuple[str, bool]] = {}
    for _, members in records:
        if members.get("resourceType") not in ("Observation", "Flag", "Encounter"):
            continue
        day = shown_day(members)
        if day < earliest or is_void(members):
            continue
        if day >= lately and _is_warning(members, complaints):
            return True
        if members["resourceType"] == "Observation" and _is_clinics(members):
            for name, is_bad in (
                *_tests(members),
                *(_signs(members, age) if day >= lately else ()),
            ):
                newest[name] = max(newest.get(name, ("", False)), (day, is_bad))
    return any(is_bad for _, is_bad in newest.values())


def _is_clinics(members: Mapping[str, Any]) -> bool:
    """Readings from home have their alarms."""
    is_other = is_from_home(members) or is_of_another(members)
    return stands_in_summary(members) and not is_other


def _is_warning(members: Mapping[str, Any], complaints: Illness) -> bool:
    """A danger sign counts after it was dealt with, too: the patient is not well at once."""
    said = list(objects(members.get("reasonCode")))
    if not {SIGN, REASON}.isdisjoint(own_codes(members)):
        said.append({"text": plain(members.get("valueString"))})
    codings = (e for code in objects([members.get("code")]) for e in objects(code.get("coding")))
    is_danger = any(each.get("system") == DANGER for each in codings)
    return is_danger or any(complaints.is_in({"code": each}) for each in said)


def _signs(members: Mapping[str, Any], age: Age) -> Iterator[tuple[str, bool]]:
    """Each measurement, and whether it would raise an alarm from home."""
    groups = ("all", "adult") if age.may_be(ADULT_MONTHS) else ("all",)
    lines = [each for each in THRESHOLDS if each.of == "one" and each.who in groups]
    for each in readings_of(members):
        if (value := METER.get(each.word, each.value)) is not None:
            yield each.name, any(line.is_crossed(each.name, value) for line in lines)


def _tests(members: Mapping[str, Any]) -> Iterator[tuple[str, bool]]:
    """Potassium and haemoglobin, coded or typed, and whether they are beyond their limit."""
    code, result = members.get("code"), choice_text(members, "value").casefold()
    if not (number := _NUMBER.search(result)):
        return
    value = Decimal(number[0].replace(",", "."))
    if _POTASSIUM.is_in(members):
        yield "potassium", value >= POTASSIUM
    elif "718-7" in codes_in(code) or _HAEMOGLOBIN.fullmatch(concept_text(code)):
        if "mmol" in result:
            value *= Decimal("1.61")
        elif "g/l" in result or value > 25:  # nobody has so many g/dL
            value /= 10
        yield "haemoglobin", value < HAEMOGLOBIN
