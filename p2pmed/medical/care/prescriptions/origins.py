"""A prescription's origin: it is in the note aside, since a pharmacy reads the prescription."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.medical.fhir.json import parse
from p2pmed.medical.record.access.noting import notes_aside
from p2pmed.medical.record.origins import NO_ORIGIN, Origin, origin_in

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records


def origin_of(node: Records, patient: bytes, prescription: bytes) -> Origin:
    """Read a prescription's origin; it is empty if none was stored."""
    found = (
        origin_in(parse(e.resource, "record")) for e in notes_aside(node, patient, prescription)
    )
    return next((each for each in found if each != NO_ORIGIN), NO_ORIGIN)
