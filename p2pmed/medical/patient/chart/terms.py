"""The terms under which the index of charts files a record, and those that a question means. Pure.

A record and a question that have one term in common match.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from enum import StrEnum
from typing import Any, Final, NamedTuple

from p2pmed.medical.catalogue import (
    PROBLEM_KINDS,
    Certainty,
    ConceptCatalogue,
    ConceptRow,
    Diagnosis,
    diagnosis_in,
    typed_diagnosis,
)
from p2pmed.medical.catalogue.diagnoses import reasons_in
from p2pmed.medical.catalogue.medicines import MedicineCodes, ProductCode
from p2pmed.medical.fhir.display.absence import is_absence
from p2pmed.medical.fhir.display.codes import codings_of
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.observations import observations_in
from p2pmed.medical.patient.chart.measurements import measured_codes
from p2pmed.wire.text import capitals

_ICD_10: Final = re.compile(r"[A-Z][0-9][0-9A-Z](\.?[0-9A-Z]{1,4})?")
_CATEGORY: Final = len("A15")
_DRUG_MEMBERS: Final = ("medicationCodeableConcept", "vaccineCode")
UNCODED: Final = "?"
"""The term of what nobody has coded yet."""
PREGNANCY: Final = frozenset({"#pregnancy", "Z33"})
"""The values by which a chart's pregnancy is found, whichever records tell of it."""


class Topic(StrEnum):
    """The part of the index in which a term stands."""

    DIAGNOSIS = "diagnosis"
    """The chart's current problems."""
    MEDICINE = "medicine"
    """The chart's current medicines."""
    CODE = "code"
    """The diagnoses, procedures and tests of all records, past ones too."""
    DRUG = "drug"
    """Their medicines and vaccines."""
    DUE = "due"
    """This facility's open appointments."""
    NEWEST = "newest"
    """The values in each person's newest record of each application type."""
    GAP = "gap"
    """Why the rows of a patient may not be all."""

    def terms(self, values: Iterable[str]) -> set[str]:
        """The terms of this topic for some values."""
        return {f"{self} {each}" for each in values if each}


class Question(NamedTuple):
    """What was asked for."""

    values: set[str]
    counts_as: tuple[str, ...]
    """What it was taken to mean; nothing if only the same words or code will match."""


def code_value(code: str) -> str:
    """A code as it is compared: in capitals, and one of ICD-10 without its dot."""
    code = capitals(code.strip())
    return code.replace(".", "") if _ICD_10.fullmatch(code) else code


def _with_wider(codes: Iterable[str]) -> Iterator[str]:
    """An ICD-10 code is also found by each code above it."""
    for code in map(code_value, codes):
        shortest = _CATEGORY if _ICD_10.fullmatch(code) else len(code)
        yield from (code[:length] for length in range(shortest, len(code) + 1))


def _text_of(text: str) -> str:
    return f'"{" ".join(text.casefold().split())}' if text.strip() else ""


def _codes(concepts: Any) -> Iterator[str]:
    for concept in json_objects(concepts if isinstance(concepts, list) else [concepts]):
        yield from (text_or_empty(each.get("code")) for each in codings_of(concept))


def of_diagnosis(diagnosis: Diagnosis) -> set[str]:
    """The values by which an illness is found."""
    row = f"#{diagnosis.row.id}" if diagnosis.row else UNCODED * diagnosis.waits
    return {*_with_wider(diagnosis.codes), row, _text_of(diagnosis.words)}


def asked_diagnosis(catalogue: ConceptCatalogue, text: str) -> Question:
    """A code means itself and those below it; a name means its row, and the kinds of that."""
    meant = typed_diagnosis(catalogue, text)
    if not meant.words:
        return Question({*map(code_value, meant.codes)}, meant.codes)
    rows = [meant.row, *_kinds_of(catalogue, meant.row, text)] if meant.row else []
    values = {e for row in rows for e in (f"#{row.id}", *map(code_value, (row.code, *row.also)))}
    return Question({*values, _text_of(text), code_value(text)}, tuple(row.name() for row in rows))


def _kinds_of(catalogue: ConceptCatalogue, wide: ConceptRow, name: str) -> Iterator[ConceptRow]:
    """The rows of the same chapter whose names have ``name`` in them, as Falciparum malaria."""
    within = re.compile(rf"(?i)(?<![a-z-]){re.escape(name.strip())}(?![a-z-])")
    for row in catalogue.of(*PROBLEM_KINDS) if wide.code else ():
        is_near = row is not wide and row.code[:1] == wide.code[:1]
        if is_near and any(map(within.search, row.every_name)):
            yield row


def of_medicine(members: Mapping[str, Any], product: ProductCode) -> set[str]:
    """The values by which a medicine is found: its codes, and its substances, alone and together.

    Until it is coded, those that its words mention.
    """
    codes = (code for name in _DRUG_MEMBERS for code in _codes(members.get(name)))
    substances = *product.substances, *product.suspects, _together(product) or UNCODED
    return {*map(code_value, (*codes, *substances)), _text_of(product.name)}


def _together(product: ProductCode) -> str:
    return "+".join(sorted(product.substances))


def asked_medicine(codes: MedicineCodes, text: str) -> Question:
    """A medicine's name means its substances in any strength and form."""
    product = codes.medicine({"text": text})
    if not product.substances:
        return Question({code_value(text), _text_of(product.name)}, ())
    return Question({code_value(text), code_value(_together(product))}, (_together(product),))


def of_record(
    members: Mapping[str, Any], catalogue: ConceptCatalogue, codes: MedicineCodes
) -> set[str]:
    """The terms of a record, whatever its standing; none of a diagnosis that it rules out."""
    if is_absence(members):
        return set()
    meant = reasons_in(catalogue, members)
    if members.get("resourceType") == "Condition":
        meant = [diagnosis_in(catalogue, members)]
        if meant[0].certainty is Certainty.RULED_OUT:
            return set()
    found = [*_codes(members.get("code")), *_codes(members.get("reasonCode"))]
    found += (code for each in meant for code in each.codes)
    found += (code for each in observations_in(members) for code in measured_codes(each))
    drugs = [members[name] for name in _DRUG_MEMBERS if name in members]
    values = (value for each in drugs for value in of_medicine(members, codes.medicine(each)))
    return Topic.CODE.terms(_with_wider(found)) | Topic.DRUG.terms(values)
