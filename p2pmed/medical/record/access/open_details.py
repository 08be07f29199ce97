"""What a patient's details say that should be closed, and moving that into closed notes."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Collection, Iterator
from typing import Any, Final

from p2pmed.errors import Invalid
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.fhir.secrecy import secrets_in_details
from p2pmed.medical.record.access.opener import parse_record

SHOWN_MAX: Final = 8
CHARS_MAX: Final = 80
SHORT_BYTES: Final = 8_192
"""Longer details are judged in a thread."""
NOTES_MAX: Final = 32
NOTE_TITLE: Final = "Moved from the patient's details"
_NUMBER: Final = re.compile(r"\+?\(?\d[\d ()./-]{2,40}\d")


async def open_secrets(patient: bytes) -> dict[str, Category]:
    """The beginnings of the first few texts of a FHIR Patient that name a secret."""
    members = await parse_record(patient, "Patient")
    if len(patient) > SHORT_BYTES:
        found = await asyncio.to_thread(secrets_in_details, members)
    else:
        found = secrets_in_details(members)
    return {text[:CHARS_MAX]: found[text] for text in list(found)[:SHOWN_MAX]}


def without_secrets(
    raw: bytes, patient: bytes, day: str, leave_open: Collection[str] = ()
) -> tuple[bytes, list[bytes]]:
    """A FHIR Patient without what names a secret, and that as labelled Observations of ``day``.

    An extension, an identifier or the narrative moves as a whole. A telephone keeps its number,
    an address its town, and a contact the rest. A part stays if all its secrets are among
    ``leave_open``. Raises ``Invalid`` if more than ``NOTES_MAX`` would move.
    """
    members = parse_json(raw, "Patient")
    if not (secrets := secrets_in_details(members)):
        return raw, []
    kept, notes, staying = {}, [], {each[:CHARS_MAX] for each in leave_open}
    for name, value in members.items():
        rest = []
        for part in value if isinstance(value, list) else [value]:
            secret = _moving(name, part, secrets, staying)
            if secret:
                notes.append(_note(f"{name}: {', '.join(_texts(part))}", secret, patient, day))
            if len(notes) > NOTES_MAX:
                raise Invalid(
                    "too many of these personal details mention something confidential",
                    hint="remove some of them",
                )
            rest += _remains(name, part) if secret else [part]
        if rest:
            kept[name] = rest if isinstance(value, list) else rest[0]
    return encode_json(kept) if notes else raw, notes


def _moving(name: str, part: Any, whole: dict[str, Category], staying: set[str]) -> Category | None:
    """The narrative is judged with the ``whole`` Patient, whose names it may repeat."""
    named = secrets_in_details({name: [part]})
    if name == "text":
        named = {text: each for text, each in whole.items() if text == "Patient.text"}
    return next((each for text, each in named.items() if text[:CHARS_MAX] not in staying), None)


def _secret(name: str, part: Any) -> Category | None:
    return next(iter(secrets_in_details({name: part}).values()), None)


def _remains(name: str, part: Any) -> list[Any]:
    """What is needed to reach the patient, of a part that names a secret."""
    if name == "telecom" and (number := _NUMBER.search(str(part.get("value", "")))):
        bare = {key: part[key] for key in ("system", "use") if key in part} | {"value": number[0]}
        return [] if _secret(name, bare) else [bare]
    if name == "address" and isinstance(part, dict):
        rest = {k: v for k, v in part.items() if not _secret(name, [{k: v}])}
        return [rest] if rest.keys() - {"use", "type", "period"} else []
    return _rest_of_contact(part) if name == "contact" else []


def _rest_of_contact(contact: Any) -> list[Any]:
    phones = [
        each
        for one in contact.get("telecom", ())
        for each in (_remains("telecom", one) if _secret("telecom", one) else [one])
    ]
    rest = {k: v for k, v in (contact | {"telecom": phones}).items() if v and not _secret(k, v)}
    return [rest] if rest.keys() & {"name", "telecom", "address", "organization"} else []


def _texts(part: Any) -> Iterator[str]:
    if isinstance(part, dict | list):
        for each in part.values() if isinstance(part, dict) else part:
            yield from _texts(each)
    else:
        yield part if isinstance(part, str) else encode_json(part).decode()


def note_text(observation: bytes) -> object:
    """What a note of ``without_secrets`` says."""
    return parse_json(observation, "Observation").get("valueString")


def _note(text: str, secret: Category, patient: bytes, day: str) -> bytes:
    return encode_json(
        {
            "resourceType": "Observation",
            "meta": category_meta(secret),
            "status": "final",
            "code": {"text": NOTE_TITLE},
            "subject": {"reference": f"Patient/{patient.hex()}"},
            "effectiveDateTime": day,
            "valueString": text,
        }
    )
