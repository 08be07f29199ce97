"""Documents as a program sends them."""

from __future__ import annotations

from typing import Any

CONTEXT = "https://ref.gs1.org/standards/epcis/epcis-context.jsonld"
EPC = "urn:epc:id:sgtin:0614141.107346."


def event(number: int, **more: Any) -> dict[str, Any]:
    """A shipment of one pack, a minute after the one before."""
    return {
        "type": "ObjectEvent",
        "eventTime": f"2026-03-01T10:{number:02}:00.000+06:30",
        "eventTimeZoneOffset": "+06:30",
        "epcList": [f"{EPC}{number}"],
        "action": "OBSERVE",
        "bizStep": "shipping",
        "readPoint": {"id": "urn:epc:id:sgln:0614141.07346.1234"},
        **more,
    }


def document(*events: Any, **context: str) -> dict[str, Any]:
    """Events as a program sends them."""
    return {
        "@context": [CONTEXT, context] if context else CONTEXT,
        "type": "EPCISDocument",
        "schemaVersion": "2.0",
        "creationDate": "2026-03-01T10:00:00Z",
        "epcisBody": {"eventList": list(events)},
    }
