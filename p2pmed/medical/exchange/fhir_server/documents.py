"""Documents and collections that are posted whole: they are taken apart as a file would be.

Implements ``spec/fhir-rest.md``, clauses 31 and 32.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.exchange.fhir_server.requests import Answer, FhirRequest, json_answer
from p2pmed.medical.exchange.intake import FHIR_DOOR
from p2pmed.medical.fhir.bundle_slices import split_bundle
from p2pmed.medical.fhir.rest.changes import BUNDLE_VALUES_MAX, check_size
from p2pmed.medical.fhir.rest.outcomes import RestError, outcome
from p2pmed.medical.fhir.rest.served_resources import led_to, references
from p2pmed.medical.patient.importing import ImportAnswers, UnclearIdentity, UnknownPatient
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

WHOLE: Final = ("document", "collection", "message")
OWN: Final = ImportAnswers(own=True)
"""A program with a token is this facility's own system."""


class _Head(Value):
    resourceType: str = ""  # noqa: N815 (FHIR's own name)
    type: str = ""


def is_document(raw: bytes) -> bool:
    """Whether this is a Bundle that is kept, and not carried out."""
    try:
        head = msgspec.json.decode(raw, type=_Head)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return False
    return head.resourceType == "Bundle" and head.type in WHOLE


def types_in(raw: bytes) -> list[str]:
    """The types of a document's resources. Raises ``InvalidTransaction`` if one is invalid."""
    check_size(raw, BUNDLE_VALUES_MAX)
    if not (entries := split_bundle(raw).entries):
        raise InvalidTransaction.of("entry", "the bundle holds no resource")
    return list(dict.fromkeys(each.resource.type for each in entries))


async def take_document(node: Node, call: FhirRequest) -> Answer:
    """Write a document's resources: 201, or 200 if all were known, or 202 if it waits."""

    def relative(raw: bytes) -> bytes:
        own = (name for name in references(raw) if name.startswith(call.base))
        return led_to(raw, {name: name.removeprefix(call.base) for name in own})

    raw = await node.desk.by_size(len(call.body), relative, call.body)
    try:
        counts = await node.intake.take(raw, FHIR_DOOR, OWN)
    except UnclearIdentity as question:
        return await waits(node, raw, question)
    except UnknownPatient as error:
        hint = "put the Patient into the Bundle, or refer to one of this server"
        raise RestError(422, f"Bundle: {error}", hint=hint) from None
    text = f"written: {counts.resources}; withdrawn: {counts.withdrawn}"
    result = outcome(text, severity="information", code="informational")
    return json_answer(msgspec.json.encode(result), status=201 if counts.resources else 200)


async def waits(node: Node, raw: bytes, question: UnclearIdentity, status: int = 202) -> Answer:
    """Keep a request until a person has said who its patient is, and tell the client so."""
    if not question.candidates:
        raise question
    if not await node.intake.hold(OWN, FHIR_DOOR, raw, question):
        raise RestError(503, "too many messages wait for a person", code="throttled")
    severity = "warning" if status == 202 else "error"
    text, hint = f"{question}; it waits for a person", "see `p2pmed import waiting`"
    result = outcome(text, severity=severity, code="duplicate", hint=hint)
    return json_answer(msgspec.json.encode(result), status=status)
