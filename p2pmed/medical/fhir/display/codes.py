"""The words of a coded concept: its own, those of its codings, or what this program knows of codes.

Rule of this file: whoever recorded a concept chose the words, so these come first; a code that
nobody put into words is shown with the name of its system, never bare: ``207`` alone says nothing.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import cache
from importlib.resources import files
from itertools import chain
from typing import Any, Final

from p2pmed.medical.fhir.display.parts import join_parts, member_text, text_or_empty
from p2pmed.sentences import say_as

__all__ = ["DOCUMENTS", "VISITS", "codings_of", "concept_codes", "concept_sentence", "concept_text"]

SYSTEMS: Final = {
    "http://hl7.org/fhir/sid/cvx": "CVX",
    "http://hl7.org/fhir/sid/icd-10": "ICD-10",
    "http://hl7.org/fhir/sid/icd-10-cm": "ICD-10-CM",
    "http://hl7.org/fhir/sid/icd-9-cm": "ICD-9-CM",
    "http://hl7.org/fhir/sid/icd-11": "ICD-11",
    "http://id.who.int/icd/release/11/mms": "ICD-11",
    "http://hl7.org/fhir/sid/ndc": "NDC",
    "http://loinc.org": "LOINC",
    "http://snomed.info/sct": "SNOMED CT",
    "http://unitsofmeasure.org": "UCUM",
    "http://www.nlm.nih.gov/research/umls/rxnorm": "RxNorm",
    "http://www.whocc.no/atc": "ATC",
    "https://ec.europa.eu/health/documents/community-register/html/": "EU medicine number",
}
"""Names of code systems by their URIs (HL7, external code systems)."""
TRANSLATED_SYSTEMS: Final = (
    *("http://terminology.hl7.org/CodeSystem/", "http://hl7.org/fhir/"),
    "http://fhir.openmrs.org/",
)
"""Where code systems are whose codes in small letters are words, such as ``in-progress``."""

VISITS: Final = {
    "AMB": "Visit",
    "EMER": "Emergency",
    "HH": "Visit at home",
    "IMP": "Stay in hospital",
    "VR": "Visit by telephone or video",
}
"""Kinds of visits (HL7 v3-ActCode, to which FHIR binds ``Encounter.class``)."""
CAUSE_OF_DEATH: Final = "79378-6"
"""LOINC: the code of an Observation, and the category of a Condition."""
DOCUMENTS: Final = {"34109-9": "Document", "11524-6": "ECG"}
"""The LOINC codes that ``attach add`` writes or proposes; it gives them no words."""


def concept_text(concept: Any) -> str:
    """The words of a CodeableConcept, a Coding, or a list of these; empty if there are none."""
    if isinstance(concept, list):
        return ", ".join(filter(None, map(concept_text, concept)))
    if not isinstance(concept, dict):
        return concept if type(concept) is str else ""
    if text := text_or_empty(concept.get("text")):
        return text
    codings = codings_of(concept)
    chosen = sorted(codings, key=lambda coding: coding.get("userSelected") is not True)
    spoken = (text_or_empty(coding.get("display")) for coding in chosen)
    known = (
        _known().get((text_or_empty(coding.get("system")), text_or_empty(coding.get("code"))), "")
        for coding in chosen
    )
    return next(filter(None, chain(spoken, known, map(_bare, chosen))), "")


def concept_sentence(concept: Any, kind: str = "") -> str:
    """The same for pages: the sentence that we wrote, else a name of this ``kind``."""
    if isinstance(concept, list):
        return join_parts(", ", (concept_sentence(each, kind) for each in concept))
    text = (member_text(concept, "text") if isinstance(concept, dict) else "") or concept_text(
        concept
    )
    return say_as(kind, text) if kind and text and type(text) is str else text


def codings_of(concept: Any) -> list[dict[str, Any]]:
    """The codings of a CodeableConcept, or the Coding itself."""
    if not isinstance(concept, dict):
        return []
    codings = concept.get("coding")
    if isinstance(codings, list):
        return [coding for coding in codings if isinstance(coding, dict)]
    return [concept] if "code" in concept or "display" in concept else []


def concept_codes(concept: Any) -> Iterator[str]:
    """The codes of a concept, in order."""
    codings = concept.get("coding") if isinstance(concept, dict) else None
    for coding in codings if isinstance(codings, list) else (concept,):
        if isinstance(coding, dict) and type(code := coding.get("code")) is str and code:
            yield code


def _bare(coding: Mapping[str, Any]) -> str:
    """A code that nobody put into words, and whose it is."""
    code, system = text_or_empty(coding.get("code")), text_or_empty(coding.get("system"))
    if system.startswith(TRANSLATED_SYSTEMS) and code.islower() and code.replace("-", "").isalpha():
        return code.replace("-", " ")
    name = SYSTEMS.get(system) or system.rstrip("/").rpartition("/")[2].rpartition(":")[2]
    return f"{code} ({name})" if code and name else code


@cache
def _known() -> dict[tuple[str, str], str]:
    """``codes.txt`` beside this file: by system and code, the words."""
    found, system = dict[tuple[str, str], str](), ""
    text = files("p2pmed.medical.fhir.display").joinpath("codes.txt").read_text("utf-8")
    for line in text.splitlines():
        if line.startswith("= "):
            system = line[2:].strip()
        elif line and not line.startswith("#"):
            code, _, words = line.partition(" ")
            found[system, code] = words
    found |= {("http://loinc.org", code): words for code, words in DOCUMENTS.items()}
    return found | {
        (f"{TRANSLATED_SYSTEMS[0]}v3-ActCode", code): words for code, words in VISITS.items()
    }
