"""Reads an allergy or a reaction for the safety checks: its allergen and its severity. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.medical.catalogue import Certainty, ConceptCatalogue, Diagnosis, typed_diagnosis
from p2pmed.medical.fhir.common_elements import resource_codes
from p2pmed.medical.fhir.display.codes import concept_codes, concept_sentence, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.patient.chart.allergies import entry_for, suspects_of, symptoms_of
from p2pmed.medical.patient.chart.sources import ChartItem, ContraindicationReason
from p2pmed.sentences import Sentence
from p2pmed.values import Redacted, replace

GRAVE: Final = ("anaphyl", "angioedema", "swell", "swollen", "breath", "wheez", "collaps", "shock")
"""They can only raise a warning, in records whose writer was not asked how severe it was."""


class Allergy(Redacted, kw_only=True):
    """Something that must not be given."""

    words: tuple[str, ...]
    """Its name as it was written, and its codes."""
    reaction: str
    grave: bool
    """Breath, swelling or collapse."""
    mild: bool
    year: str
    to_medicine: bool
    """Unless the record says that it is to food or surroundings only."""
    is_event: bool = False
    """It is a reported reaction, which unlike an allergy may be closed."""
    concept: Any = None
    """Its FHIR ``code``, which may be unresolved."""
    told: str = ""
    """Where p2pmed has worded it, as a skin test's result: that sentence, to be translated."""


def allergy_in(item: ChartItem, catalogue: ConceptCatalogue) -> Allergy:
    """Convert an allergy or reaction from a chart to the form that the safety checks use.

    ``item`` is one of the chart's ``must_not_have``.
    """
    if item.ground is ContraindicationReason.REACTION:
        return _reaction(item)
    found = _allergy(item.name, item.resource, catalogue)
    reported = concept_sentence(item.resource.get("code"), "")
    if item.ground is ContraindicationReason.FINDING and isinstance(reported, Sentence):
        return replace(found, told=reported)
    # Loose words may be about dust or food: they count only for what they name.
    return (
        replace(found, to_medicine=False) if item.ground is ContraindicationReason.WORDS else found
    )


def allergy_for(diagnosis: Diagnosis, catalogue: ConceptCatalogue) -> Allergy:
    """Convert a diagnosed allergy to the form that the safety checks compare."""
    return _allergy(diagnosis.words, entry_for(diagnosis), catalogue)


def _reaction(item: ChartItem) -> Allergy:
    """A serious reaction bars its suspects as a grave allergy does."""
    suspects = suspects_of(item.resource)
    return Allergy(
        words=(", ".join(suspects) or item.name,),
        reaction=symptoms_of(item.resource),
        is_event=True,
        concept={"text": ", ".join(suspects)},
        grave=True,
        mild=False,
        year=item.day[:4],
        to_medicine=True,
    )


def _allergy(text: str, members: Mapping[str, Any], catalogue: ConceptCatalogue) -> Allergy:
    reactions = json_objects(members.get("reaction"))
    seen = ", ".join(filter(None, (concept_text(each.get("manifestation")) for each in reactions)))
    substances = [each.get("substance") for each in reactions]  # such as one of a group
    exactly = [
        word for each in substances for word in (concept_text(each), *concept_codes(each)) if word
    ]
    severities = {text_or_empty(each.get("severity")) for each in reactions}
    category = members.get("category")
    kinds = set(map(text_or_empty, category)) if isinstance(category, list) else set()
    # The day of writing it down says nothing of when it happened.
    times = (members.get("lastOccurrence"), *(each.get("onset") for each in reactions))
    times += (members.get("onsetDateTime"),)
    grave = "severe" in severities or any(word in seen.casefold() for word in GRAVE)
    grave = grave or not {"T78.2", "T78.3"}.isdisjoint(typed_diagnosis(catalogue, seen).codes)
    is_denied = typed_diagnosis(catalogue, text).certainty is Certainty.RULED_OUT
    return Allergy(
        words=(
            concept_text(members.get("code")) or text,
            *resource_codes(members),
            *exactly,
        ),
        reaction=seen,
        grave=grave or text_or_empty(members.get("criticality")) == "high",
        mild=(severities == {"mild"} or is_denied) and not grave,
        year=next(filter(None, map(text_or_empty, times)), "")[:4],
        to_medicine=not (kinds and kinds <= {"food", "environment"}),
        concept=members.get("code") or next(iter(substances), None),
    )
