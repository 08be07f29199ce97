"""Parsing a stored record without holding the event loop: a record may have 64 MiB."""

from __future__ import annotations

from typing import Any

from p2pmed.aio.threads import by_size
from p2pmed.medical.fhir.json import parse


async def parsed(raw: bytes, path: str = "record") -> Any:
    """As ``parse``, but a long resource is parsed in a thread."""
    return await by_size(len(raw), parse, raw, path)
