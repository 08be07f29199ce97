"""A prescription's origin: a note beside it, as a pharmacy reads the prescription itself."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.medical.care.prescriptions.fhir import MARKS_NOTE
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.record.access.noting import note_drafts, notes_aside
from p2pmed.medical.record.origins import NO_ORIGIN, Origin, origin_in, with_origin
from p2pmed.medical.record.typed_fields import fhir_json, reference

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records


async def keep_origin(node: Records, patient: bytes, prescription: bytes, origin: Origin) -> None:
    """Write the note with a prescription's origin, if it has one."""
    if origin == NO_ORIGIN:
        return
    raw = fhir_json(resourceType=MARKS_NOTE, code={"text": "Origin"}, subject=reference(patient))
    note = read_resource(with_origin(raw, origin))
    if drafts := await note_drafts(node, patient, prescription, [note], aside=True):
        await node.submit_drafts(drafts)


def origin_of(node: Records, patient: bytes, prescription: bytes) -> Origin:
    """Read a prescription's origin; it is empty if none was stored."""
    found = (
        origin_in(parse(e.resource, "record")) for e in notes_aside(node, patient, prescription)
    )
    return next((each for each in found if each != NO_ORIGIN), NO_ORIGIN)
