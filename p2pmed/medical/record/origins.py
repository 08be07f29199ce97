"""What an entry follows from, as its writer stored it inside the sealed FHIR resource. Pure.

An entry names its visit in FHIR's own element, if it has one: ``encounter``, ``context`` or
``implicated``. All else stands in one extension, which earlier releases ignore.
``patient/chart/origins.py`` resolves these names over a whole record.
Implements ``spec/clinical.md``, "Origins".
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.findings import WARNED
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.record.typed.fields import RECORD_SYSTEM
from p2pmed.values import Redacted

ORIGIN: Final = "urn:p2pmed:origin"
DOSE: Final = "urn:p2pmed:dose-of-order"
"""Marks one dose under the order that its origin names."""
FINISHED: Final = "visit-recorded"
"""The reason of the amendment by which a check-in becomes a visit."""
VISIT_ID_PATTERN: Final = re.compile(r"[0-9a-f]{32}")
"""The FHIR id of an Encounter of ours. An imported one may share its id with another."""
_RECORD_ID: Final = re.compile(r"[0-9a-f]{64}")


class EntryOrigin(Redacted, kw_only=True):
    """What one entry follows from; a field is empty if it does not apply."""

    event: str = ""
    """The id of the Encounter with which it was recorded. An operation has an id of its own,
    and so has a prescription of no visit."""
    follows: str = ""
    """The id of the visit whose sheet and bill it joins, without being a part of it."""
    order: bytes = b""
    """The first record of the order that it repeats, replaces, or is a dose of."""
    corrects: bytes = b""
    """Of a medicine that a correction wrote again: its first record, which others may name."""
    operation: bytes = b""
    """Of an implant: the record of its operation."""
    referral: bytes = b""
    """The referral that it answers."""
    first_diagnosed: str = ""
    """Of a referred patient's diagnosis: the day on which another facility made it, in ISO form."""
    first_diagnosis: bytes = b""
    """That facility's record."""
    first_certainty: str = ""
    """How sure that facility was: a ``Certainty``."""


NO_ORIGIN: Final = EntryOrigin()


def resource_origin(members: Mapping[str, Any]) -> EntryOrigin:
    """Read the origin that a FHIR resource states."""
    stored = _stored(members)
    return EntryOrigin(
        event=origin_event_in(members),
        follows=stored.get("follows", ""),
        order=_record(stored.get("order", "")),
        corrects=_record(stored.get("corrects", "")),
        operation=_named(members.get("derivedFrom")),
        referral=_record(stored.get("referral", "")) or _named(members.get("basedOn")),
        first_diagnosed=stored.get("first-diagnosed", ""),
        first_diagnosis=_record(stored.get("first-diagnosis", "")),
        first_certainty=stored.get("first-certainty", ""),
    )


def origin_event_in(members: Mapping[str, Any]) -> str:
    """``EntryOrigin.event`` alone, for readers of every record. An Encounter names itself."""
    if members.get("resourceType") == "Encounter":
        return text_or_empty(members.get("id"))
    named = members.get("encounter") or members.get("context")
    if "implicated" in members and concept_text(members.get("code")) == WARNED:
        named = next(iter(json_objects(members.get("implicated"))), None)
    if isinstance(named, dict):
        return text_or_empty(named.get("reference")).rpartition("/")[2]
    return _stored(members).get("event", "")


def warned_medicine(members: Mapping[str, Any]) -> bytes:
    """The record of the medicine that a warning is about; empty if it names none."""
    return _named(members.get("implicated"))


def is_dose_under_order(members: Mapping[str, Any]) -> bool:
    """Whether a resource is one dose under an order, and no treatment of its own."""
    return "extension" in members and any(
        e.get("url") == DOSE for e in json_objects(members["extension"])
    )


def original_order_id(record: bytes, members: Mapping[str, Any]) -> bytes:
    """The id by which later orders name a medicine: a correction does not change it."""
    return resource_origin(members).corrects or record


def with_origin(raw: bytes, origin: EntryOrigin) -> bytes:
    """The FHIR resource ``raw`` with ``origin`` in place of the extension that it has, if any."""
    said = {"event": origin.event, "follows": origin.follows}
    said |= {"order": origin.order.hex(), "referral": origin.referral.hex()}
    said |= {"corrects": origin.corrects.hex(), "first-diagnosis": origin.first_diagnosis.hex()}
    said |= {"first-diagnosed": origin.first_diagnosed, "first-certainty": origin.first_certainty}
    # Not ``valueString``: that is searched for secrets, and hex digits can spell an illness's code.
    parts = [{"url": name, "valueId": text} for name, text in said.items() if text]
    if not parts and ORIGIN.encode() not in raw:
        return raw
    members = parse_json(raw, "record")
    others = [each for each in json_objects(members.get("extension")) if each.get("url") != ORIGIN]
    members["extension"] = [*others, *([{"url": ORIGIN, "extension": parts}] if parts else [])]
    if not members["extension"]:
        del members["extension"]
    return encode_json(members)


def _stored(members: Mapping[str, Any]) -> dict[str, str]:
    if "extension" not in members:
        return {}
    ours = (each for each in json_objects(members["extension"]) if each.get("url") == ORIGIN)
    parts = (part for each in ours for part in json_objects(each.get("extension")))
    return {text_or_empty(each.get("url")): text_or_empty(each.get("valueId")) for each in parts}


def _named(references: Any) -> bytes:
    """The first entry of the record that these FHIR references name by its transaction's id."""
    names = json_objects([each.get("identifier") for each in json_objects(references)])
    ours = (
        text_or_empty(each.get("value")) for each in names if each.get("system") == RECORD_SYSTEM
    )
    return _record(next(ours, ""))


def _record(text: str) -> bytes:
    return bytes.fromhex(text) if _RECORD_ID.fullmatch(text) else b""
