"""Reads the date, status, codes and value of a FHIR resource, whatever its members hold.

Functions ask here, so that each spelling that FHIR allows is known in one place.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.versions import WITHDRAWN


def resource_time(members: Mapping[str, Any]) -> str:
    """When it was measured or given, as written; for any other date see ``occurred_day``."""
    period = members.get("effectivePeriod")
    start = period.get("start") if isinstance(period, dict) else None
    return text_or_empty(
        members.get("effectiveDateTime") or members.get("effectiveInstant") or start
    )


def resource_status(members: Mapping[str, Any]) -> str:
    """Its status; that it was entered in error also where another element says so."""
    if "verificationStatus" in members and WITHDRAWN in concept_codes(
        members["verificationStatus"]
    ):
        return WITHDRAWN
    return text_or_empty(members.get("status"))


def is_void(members: Mapping[str, Any]) -> bool:
    """Whether it says that it was entered in error."""
    return resource_status(members) == WITHDRAWN


def resource_codes(members: Mapping[str, Any]) -> Iterator[str]:
    """The codes of what a resource, or a component of one, is about."""
    return concept_codes(members.get("code"))


def quantity_of(members: Mapping[str, Any]) -> dict[str, Any] | None:
    """The value of an Observation, or of a component, if it is a quantity."""
    quantity = members.get("valueQuantity")
    return quantity if isinstance(quantity, dict) else None
