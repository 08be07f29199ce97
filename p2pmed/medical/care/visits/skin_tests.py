"""A positive skin test as an allergy, which outlasts the order that it stops. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from p2pmed.medical.care.visits.resources import About
from p2pmed.medical.catalogue.rows import SUBSTANCE
from p2pmed.medical.record.typed_fields import TERMINOLOGY, Coding, concept, fhir_json, reference
from p2pmed.medical.supply.medicines.ordered import Ordered
from p2pmed.medical.supply.medicines.orders import SkinTest
from p2pmed.sentences import say

WHAT_HAPPENED: Final = say("a positive skin test")


def allergies_of(about: About, products: Iterable[Ordered]) -> list[bytes]:
    """An AllergyIntolerance for each product whose skin test is positive."""
    positive = (each for each in products if each.order.skin_test is SkinTest.POSITIVE)
    return [*dict.fromkeys(_allergy(about, each) for each in positive if each.text)]


def _allergy(about: About, ordered: Ordered) -> bytes:
    codes = ordered.row.ingredients if ordered.row else ()
    coding = {"coding": [{"system": SUBSTANCE, "code": each} for each in codes]} if codes else {}
    return fhir_json(
        resourceType="AllergyIntolerance",
        clinicalStatus=concept(Coding("active", f"{TERMINOLOGY}allergyintolerance-clinical")),
        category=["medication"],
        code={**coding, "text": ordered.product},
        patient=reference(about.patient),
        encounter=about.encounter if about.visit else None,
        recordedDate=about.at,
        reaction=[{"manifestation": [{"text": WHAT_HAPPENED}]}],
    )
