"""Reads and checks the details and records that a program hands in."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from p2pmed.aio.threads import by_size
from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.resources import Resource, read_resource
from p2pmed.medical.patient.importing.subjects import Sure, check_days
from p2pmed.medical.patient.registration.typed_person import Typed
from p2pmed.medical.record.typed import Demographics
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


class Details(Typed, Sure, total=False):
    """A new patient's details, and what the user has confirmed about them."""


async def new_person(node: Records, demographics: Demographics | bytes, sure: Sure) -> Resource:
    """Read and check the details for a registration. Raises ``InvalidTransaction``."""
    resource = await read_record(demographics)
    await check_days(node, resource, sure)
    if resource.type != "Patient":
        raise InvalidTransaction(
            say("a patient is registered by a Patient, not a {0}", resource.type)
        )
    return resource


async def read_record(record: Any) -> Resource:
    return await by_size(len(record) if isinstance(record, bytes) else 0, _resource, record)


def _resource(record: Any) -> Resource:
    if isinstance(record, bytes):
        return read_resource(record)
    if not hasattr(record, "to_fhir"):
        raise InvalidTransaction(
            say(
                "expected FHIR JSON as bytes, or a typed Encounter, say: not a {0}",
                type(record).__name__,
            )
        )
    return read_resource(record.to_fhir())
