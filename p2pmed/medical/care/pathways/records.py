"""Which records say that something has happened, or that it was decided against.

Rule: only what is listed here counts. An order, a proposal, an appointment and a result that is
still awaited are neither.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date
from typing import Any, Final

from p2pmed.medical.care.pathways.comparing import Done
from p2pmed.medical.care.pathways.plan import codings_of
from p2pmed.medical.fhir.reading import status_of

_RESULT: Final = ("preliminary", "final", "amended", "corrected")
HAPPENED: Final[Mapping[str, tuple[str, ...]]] = {
    "Observation": _RESULT,
    "DiagnosticReport": (*_RESULT, "appended"),
    "Procedure": ("completed",),
    "Immunization": ("completed",),
    "MedicationRequest": ("active", "completed"),
    "MedicationDispense": ("completed",),
    "MedicationAdministration": ("in-progress", "completed"),
    "MedicationStatement": ("active", "completed"),
    "Encounter": ("in-progress", "finished"),
    "QuestionnaireResponse": ("completed", "amended"),
    "Task": ("completed",),
}
"""Statuses, by type. Of a medicine, the prescription is what the clinic does."""
NOT_DONE: Final = frozenset({"not-done", "not-taken", "cancelled", "declined"})
_ORDERS: Final = ("order", "original-order", "reflex-order", "filler-order", "instance-order")
_LINKS: Final = ("basedOn", "result", "partOf", "report", "authorizingPrescription", "request")


def done_of(resource: Mapping[str, Any], record: bytes, day: date) -> Done | None:
    """What a record says was done or not done on ``day``; ``None`` if it says neither."""
    kind, status = str(resource.get("resourceType")), status_of(resource)
    if kind not in HAPPENED:
        return None
    is_order = resource.get("intent") in _ORDERS and not resource.get("doNotPerform")
    if kind == "MedicationRequest" and not is_order:
        return None
    if status in NOT_DONE:
        reason: str | None = _reason(resource)
    elif status in HAPPENED[kind] and not resource.get("dataAbsentReason"):
        reason = None
    else:
        return None
    links = {str(each.get("reference")) for name in _LINKS for each in _all(resource, name)}
    links |= {f"{kind}/{name}" for name in (resource.get("id"), record.hex()) if name}
    return Done(
        id=record,
        day=day,
        codes=tuple(codings_of(resource)),
        form=str(resource.get("questionnaire", "")),
        reason=reason,
        kind=kind,
        links=frozenset(links - {"None"}),
    )


def _all(resource: Mapping[str, Any], name: str) -> list[Mapping[str, Any]]:
    found = resource.get(name)
    return [e for e in (found if isinstance(found, list) else [found]) if isinstance(e, Mapping)]


def _reason(resource: Mapping[str, Any]) -> str:
    said = _all(resource, "statusReason") or _all(resource, "reasonCode")
    return str(said[0].get("text", "")) if said else ""
