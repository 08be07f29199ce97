"""Extracts test results and measurements from any FHIR resource. Pure.

A value may be an Observation, a component of one, or an Observation inside a report. Each comes
out as an Observation that stands alone, with its own code, value, time, status and specimen.
``number_in`` then gives its number, and ``catalogue.lab_result_in`` what it means as a test.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Any, Final, TypeAlias

from p2pmed.medical.fhir.common_elements import quantity_of
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record_status import belongs_in_summary
from p2pmed.medical.fhir.display.specimens import specimen_of
from p2pmed.medical.fhir.display.values import quantity_text
from p2pmed.medical.fhir.json import JsonNumber, decimal_of
from p2pmed.medical.fhir.meals import measured_components
from p2pmed.values import Redacted

Members: TypeAlias = Mapping[str, Any]
OBSERVATION: Final = "Observation"
_TIMES: Final = ("effectiveDateTime", "effectiveInstant", "effectivePeriod")
_SHARED: Final = ("resourceType", "status", "category", "performer", "focus", "issued", "meta")
"""The elements that a component inherits from its Observation."""
IMPOSSIBLE: Final = "urn:p2pmed:impossible-value"
"""An extension of a quantity that is kept as it was given, such as a weight of 3200 kg."""


class ObservedNumber(Redacted, kw_only=True):
    """The value of an observation that is a quantity."""

    value: Decimal
    digits: str
    """As they were written."""
    unit: str
    """Its code, or else its name."""
    comparator: str
    """Such as ``<``, where the value is only a bound."""
    quantity: Members

    @property
    def exact(self) -> Decimal | None:
        """The numeric value, or ``None`` if it has a comparator such as ``<``."""
        return None if self.comparator else self.value

    @property
    def text(self) -> str:
        """The quantity as display text: comparator, digits and unit."""
        return quantity_text(self.quantity)


def observations_in(resource: Members) -> Sequence[Members]:
    """List a resource's Observations, with contained ones and components as separate items."""
    found = [resource] if resource.get("resourceType") == OBSERVATION else []
    if "contained" in resource:
        beside = json_objects(resource["contained"])
        inner = (each for each in beside if each.get("resourceType") == OBSERVATION)
        found += (_contained(each, resource) for each in inner)
    parts = [each for one in found if "component" in one for each in _components(one)]
    return found + parts if parts else found


def number_in(observation: Members) -> ObservedNumber | None:
    """Read an Observation's numeric value and unit; ``None`` if it has no number.

    The observation is one that ``observations_in`` has returned.
    """
    quantity = quantity_of(observation) or {}
    number = quantity.get("value")
    if not isinstance(number, JsonNumber) or (value := decimal_of(number)) is None:
        return None
    return ObservedNumber(
        value=value,
        digits=str(number),
        unit=text_or_empty(quantity.get("code") or quantity.get("unit")),
        comparator=text_or_empty(quantity.get("comparator")),
        quantity=quantity,
    )


def as_part(part: Members, whole: Members) -> dict[str, Any]:
    """Copy a component or contained result, inheriting its parent's time and specimen."""
    found = dict(part)
    if part.keys().isdisjoint(_TIMES):
        found |= {name: whole[name] for name in _TIMES if name in whole}
    if "specimen" in whole and not specimen_of(part) and (name := specimen_of(whole)):
        found["specimen"] = {"display": name}
    return found


def _components(whole: Members) -> list[Members]:
    shared = {name: whole[name] for name in _SHARED if name in whole}
    shared = as_part(shared, whole)
    return [shared | each for each in measured_components(whole)]


def _contained(inner: Members, outer: Members) -> Members:
    """Make a contained Observation stand alone; it is cancelled if its report is."""
    if name := specimen_of({**inner, "contained": outer["contained"]}):
        inner = {**inner, "specimen": {"display": name}}
    found = {e: outer[e] for e in ("status", "issued") if e in outer} | as_part(inner, outer)
    return found if belongs_in_summary(outer) else found | {"status": "cancelled"}
