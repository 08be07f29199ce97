"""What a check-in or a visit stores about its writer, and the results that its form showed. Pure.

An Encounter without this extension is an earlier release's, or a program's without a check-in, and
keeps the rules of that release. Implements ``spec/clinical.md``, "One attendance".
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.values import Redacted
from p2pmed.wire.hashing import labelled_digest

ATTENDANCE: Final = "urn:p2pmed:attendance"
JOINED: Final = {"url": "urn:p2pmed:joined", "valueBoolean": True}
RESULTS_MAX: Final = 64
"""So many results does a visit name; any further one stays new."""


class Attendance(Redacted, kw_only=True):
    """Who saved an Encounter, and what she had before her eyes. A correction keeps it."""

    writer: str
    """From ``writer_name``."""
    results: tuple[str, ...] = ()
    """The ids of the results' records, in hex."""


def writer_name(writer: bytes) -> str:
    """Name a member of staff at one computer, by the computer's key followed by hers."""
    return labelled_digest("visit writer", writer)[:16].hex()


def with_attendance(raw: bytes, attendance: Attendance | None) -> bytes:
    """The Encounter ``raw``, which has no extension yet, with that of ``attendance``."""
    if attendance is None:
        return raw
    parts = [{"url": "writer", "valueId": attendance.writer}]
    parts += ({"url": "shown", "valueId": each} for each in attendance.results[-RESULTS_MAX:])
    return encode_json(
        parse_json(raw, "record") | {"extension": [{"url": ATTENDANCE, "extension": parts}]}
    )


def attendance_in(members: Mapping[str, Any]) -> Attendance | None:
    """Read what an Encounter stores; ``None`` if it has no such extension."""
    ours = (
        each for each in json_objects(members.get("extension")) if each.get("url") == ATTENDANCE
    )
    parts = [part for each in ours for part in json_objects(each.get("extension"))]
    writers, results = (
        tuple(text_or_empty(each.get("valueId")) for each in parts if each.get("url") == name)
        for name in ("writer", "shown")
    )
    return Attendance(writer=writers[0], results=results) if writers else None


def as_joined(raw: bytes) -> bytes:
    """The Encounter ``raw``, marked as a visit that somebody has joined to another laptop's."""
    members = parse_json(raw, "record")
    return encode_json(members | {"extension": [*json_objects(members.get("extension")), JOINED]})


def is_joined(members: Mapping[str, Any]) -> bool:
    """Whether ``as_joined`` wrote this version of an Encounter."""
    return JOINED in json_objects(members.get("extension"))
