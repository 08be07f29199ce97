"""The specimen of a result: its name, and whether it is blood. Pure.

The codes are of HL7's table 0487 and of SNOMED CT; the words are model-made. A name that is in
neither list or in both, such as that of a tube, is ``UNCLEAR``, and is never taken for either.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import StrEnum
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_codes, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty

_BLOOD: Final = re.compile(
    r"\b(?:bld[acv]?|ser|plas|wb|119297000|119361006|119364003|122552005|122554006|122555007"
    r"|258580003|blood|s[eé]rum|plasma|sang|sangre|suero)\b|血|\b(?:ال)?دم\b|مصل|بلازما",
    re.IGNORECASE,
)
_OTHER: Final = re.compile(
    r"\b(?:ur[ct]?|csf|stl|spt|sal|amn|plr|prt|snv|bldco|122575003|258450006|119334006|119339001"
    r"|119342007|119373006|122556008|122571007|418564007|urine?s?|urinary|orina|lcr|fluid|liquide"
    r"|l[ií]quido|(?:cerebro)?spinal|pleural|ascit\w+|peritoneal|synovial|amniotic|dialysate|drain"
    r"|cord|stool|fa?eces|selles|heces|sputum|saliva|sweat)\b"
    r"|尿|脑脊液|[胸腹羊]水|积液|引流|透析液|脐|粪|大便|痰|唾液|بول|سائل|براز",
    re.IGNORECASE,
)

_CORD_BLOOD: Final = re.compile(r"cord blood|blood\W+cord|脐带?血", re.IGNORECASE)


class SpecimenKind(StrEnum):
    """The kind of specimen of a result, as far as the safety checks distinguish them."""

    UNSAID = "unsaid"
    """No specimen is named, so it is the usual one of its test."""
    BLOOD = "blood"
    OTHER = "other"
    UNCLEAR = "unclear"


def specimen_kind(name: str) -> SpecimenKind:
    """Classify a specimen as blood, not blood, unclear or unstated, by its name or code.

    A name that suggests both blood and another specimen is unclear.
    The blood of a cord is not the patient's.
    """
    if not name:
        return SpecimenKind.UNSAID
    is_blood = bool(_BLOOD.search(name)) and not _CORD_BLOOD.search(name)
    if is_blood == bool(_OTHER.search(name)):
        return SpecimenKind.UNCLEAR
    return SpecimenKind.BLOOD if is_blood else SpecimenKind.OTHER


def specimen_name(specimen: Mapping[str, Any]) -> str:
    """Return a FHIR Specimen's type as text, adding its code if the text alone is unclear."""
    words = str(concept_text(specimen.get("type")))
    codes = (
        e for e in concept_codes(specimen.get("type")) if specimen_kind(e) != SpecimenKind.UNCLEAR
    )
    if specimen_kind(words) is SpecimenKind.UNCLEAR and (code := next(codes, "")):
        return f"{words} ({code})"
    return words


def specimen_of(members: Mapping[str, Any]) -> str:
    """The name of the specimen of an Observation or a report; empty if it names none.

    One that cannot be looked up is ``?``, and is never taken for the usual one.
    Of a report with different kinds of specimen, nothing says which result has which.
    """
    if not (given := members.get("specimen")):
        return ""
    within = {f"#{text_or_empty(e.get('id'))}": e for e in json_objects(members.get("contained"))}
    names = [
        specimen_name(within.get(text_or_empty(each.get("reference")), {}))
        or text_or_empty(each.get("display"))
        for each in json_objects(given if isinstance(given, list) else [given])
    ]
    return "?" if len({*map(specimen_kind, names)}) > 1 else next(iter(names), "") or "?"
