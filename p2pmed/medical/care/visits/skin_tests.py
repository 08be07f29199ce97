"""A positive skin test as an allergy, which outlasts the order that it stops. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Final

from p2pmed.medical.care.visits.resources import About
from p2pmed.medical.catalogue.rows import SUBSTANCE
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import objects
from p2pmed.medical.record.typed_fields import TERMINOLOGY, Coding, concept, fhir_json, reference
from p2pmed.medical.supply.medicines.ordered import Ordered
from p2pmed.medical.supply.medicines.orders import SkinTest
from p2pmed.sentences import say

WHAT_HAPPENED: Final = say("a positive skin test")


def allergies_of(about: About, products: Iterable[Ordered]) -> list[bytes]:
    """An AllergyIntolerance for each product whose skin test is positive."""
    positive = filter(is_positive, products)
    return [*dict.fromkeys(_allergy(about, each) for each in positive if each.text)]


def is_positive(ordered: Ordered) -> bool:
    """Whether an order's skin test stops it."""
    return ordered.order.skin_test is SkinTest.POSITIVE


def tested_in(members: Mapping[str, Any]) -> str:
    """The product whose positive skin test a record is; empty for any other record."""
    seen = (concept_text(each.get("manifestation")) for each in objects(members.get("reaction")))
    return concept_text(members.get("code")) if WHAT_HAPPENED in seen else ""


def _allergy(about: About, ordered: Ordered) -> bytes:
    codes = ordered.row.ingredients if ordered.row else ()
    coding = {"coding": [{"system": SUBSTANCE, "code": each} for each in codes]} if codes else {}
    return fhir_json(
        resourceType="AllergyIntolerance",
        clinicalStatus=concept(Coding("active", f"{TERMINOLOGY}allergyintolerance-clinical")),
        category=["medication"],
        criticality="high",  # so its relatives are stopped too, and not only asked about
        code={**coding, "text": ordered.product},
        patient=reference(about.patient),
        encounter=about.encounter if about.visit else None,
        recordedDate=about.at,
        reaction=[{"manifestation": [{"text": WHAT_HAPPENED}]}],
    )
