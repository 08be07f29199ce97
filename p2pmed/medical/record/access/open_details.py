"""What a patient's details say that should be closed: nothing can close it there."""

from __future__ import annotations

import asyncio
from typing import Final

from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.secrecy import secrets_in_details
from p2pmed.medical.record.access.opening import parsed

SHOWN_MAX: Final = 8
CHARS_MAX: Final = 80
SHORT_BYTES: Final = 8_192
"""Longer details are judged in a thread."""


async def open_secrets(patient: bytes) -> dict[str, Category]:
    """The beginnings of the first few texts of a FHIR Patient that name a secret."""
    members = await parsed(patient, "Patient")
    if len(patient) > SHORT_BYTES:
        found = await asyncio.to_thread(secrets_in_details, members)
    else:
        found = secrets_in_details(members)
    return {text[:CHARS_MAX]: found[text] for text in list(found)[:SHOWN_MAX]}
