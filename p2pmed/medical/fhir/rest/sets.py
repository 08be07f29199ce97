"""Bundles that answer: resources go in as the bytes that they are."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, Final

import msgspec

REDACTED: Final = {
    "system": "http://terminology.hl7.org/CodeSystem/v3-ObservationValue",
    "code": "REDACTED",
}


def entry(raw: bytes, url: str = "", mode: str = "", **more: Any) -> dict[str, Any]:
    """An entry of a Bundle; ``mode`` says why it is in a search's answer."""
    result: dict[str, Any] = {"fullUrl": url} if url else {}
    if raw:
        result["resource"] = msgspec.Raw(raw)
    if mode:
        result["search"] = {"mode": mode}
    return {**result, **more}


def withheld() -> bytes:
    """An OperationOutcome: some records are closed to the reader, whatever a search finds."""
    return msgspec.json.encode(
        {
            "resourceType": "OperationOutcome",
            "issue": [
                {
                    "severity": "information",
                    "code": "suppressed",
                    "details": {"text": "Some of the records are closed to this reader."},
                }
            ],
        }
    )


def written(
    kind: str,
    entries: Iterable[dict[str, Any]],
    *,
    total: int | None = None,
    links: Sequence[tuple[str, str]] = (),
    redacted: bool = False,
) -> bytes:
    """A Bundle of the type ``kind``."""
    bundle: dict[str, Any] = {"resourceType": "Bundle"}
    if redacted:
        bundle["meta"] = {"security": [REDACTED]}
    bundle["type"] = kind
    if total is not None:
        bundle["total"] = total
    if links:
        bundle["link"] = [{"relation": relation, "url": url} for relation, url in links]
    if listed := list(entries):
        bundle["entry"] = listed
    return msgspec.json.encode(bundle)
