"""What a waiting message says, ranked as the inbox would rank it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

from p2pmed.errors import P2pmedError
from p2pmed.medical.care.inbox import InboxUrgency, ranked, reported_first
from p2pmed.medical.catalogue import ConceptCatalogue
from p2pmed.medical.exchange.intake.message_import import part_in
from p2pmed.medical.exchange.intake.store import Message, Source
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.display.record import resource_description
from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.patient.importing import read_document
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.supply.medicines import RuleBook

LINES_MAX: Final = 6
HIDDEN: Final = "***"
"""Stands for a restricted entry."""


def contents(
    message: Message,
    source: Source,
    rules: RuleBook,
    catalogue: ConceptCatalogue,
    filed: Sequence[bytes] = (),
) -> tuple[InboxUrgency, tuple[str, ...]]:
    """The gravity of a message, and a line for each of its gravest entries.

    ``filed`` are further resources that are ranked with them.
    """
    with suppress(P2pmedError, ValueError):
        every = [*_resources(message, source), *_entries(_bundle(filed))]
        births = {
            text_or_empty(e.get("birthDate")) for e, _ in every if e["resourceType"] == "Patient"
        }
        born = births.pop() if len(births) == 1 else ""
        found = [
            (ranked(members, rules, catalogue, born), members, category)
            for members, category in every
            if members["resourceType"] != "Patient"
        ]
        found.sort(key=lambda each: each[0].rank)
        lines = [_line(members, category) for _, members, category in found[:LINES_MAX]]
        more = ["…"] * (len(found) > LINES_MAX)
        return found[0][0] if found else InboxUrgency.OTHER, (*lines, *more)
    return InboxUrgency.UNCOMPARED, ()


def _resources(message: Message, source: Source) -> Iterator[tuple[dict[str, Any], Category]]:
    """Each entry, with the category that its whole message gives it."""
    raw = message.raw
    if message.format == "hl7":
        part = part_in(raw, source)
        raw = part.bundle(bytes(16))
        yield part.person(), Category.GENERAL
    yield from _entries(raw)


def _bundle(resources: Sequence[bytes]) -> bytes:
    entries = [{"resource": json_members_of(each)} for each in resources]
    whole = {"resourceType": "Bundle", "type": "collection", "entry": entries}
    return encode_json(whole) if entries else b""


def _entries(raw: bytes) -> Iterator[tuple[dict[str, Any], Category]]:
    for entry in read_document(raw, partly=True).bundle.entries if raw else ():
        yield dict(json_members_of(entry.resource.raw)), entry.resource.category


def _line(members: dict[str, Any], category: Category) -> str:
    with suppress(P2pmedError):
        if category not in RESTRICTED_CATEGORIES:
            return str(reported_first(members, resource_description(members).line()))
    return HIDDEN
