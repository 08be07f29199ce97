"""Reads and checks the details and records that a program hands in."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import Denied, InvalidTransaction, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import CARE, StaffRoles
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.resources import Resource, read_resource
from p2pmed.medical.fhir.statuses import as_written, may_end, with_status
from p2pmed.medical.patient.importing import Sure, check_days
from p2pmed.medical.patient.registration.typed_person import Typed
from p2pmed.medical.record.access.returned_records import RESULT_RETURN_TYPE
from p2pmed.medical.record.operations import PLANNED
from p2pmed.medical.record.records import record_row
from p2pmed.medical.record.typed.corrections import corrected, is_correctable
from p2pmed.medical.record.typed.record_types import is_own_value, require_declaration
from p2pmed.medical.record.typed.resources import Demographics
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.registration.context import RegistrationContext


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


def roles_for_record(arguments: Mapping[str, Any]) -> StaffRoles | None:
    """A nurse may write an application's record, as she may a form: neither can be an order."""
    return CARE if is_own_value(arguments.get("record")) else None


async def read_record(record: Any) -> Resource:
    return await in_thread_if_large(
        len(record) if isinstance(record, bytes) else 0, _resource, record
    )


def subject_of(node: Records, record: bytes) -> bytes:
    """Whose a record is that can be corrected or withdrawn. Raises ``NotFound``."""
    row = record_row(node.state(), record)
    if row is not None:
        return row.subject
    entry = node.find(record)
    if entry is None or not (
        entry.kind in (RESULT_RETURN_TYPE, PLANNED) or node.people.is_about(entry)
    ):
        raise NotFound("no such record is known here")
    return entry.envelope.subject


async def read_correction(node: RegistrationContext, target: bytes, record: Any) -> Resource:
    """The new version of ``target``: a typed value's changes in the stored FHIR, or all of FHIR."""
    if is_own_value(record):
        record = await _own_correction(node, target, record)
    elif is_correctable(record):
        with reads_to("select"):
            stored = await node.patients._opened(node.find(target))
        if stored:
            kind, raw, _ = stored
            given = with_status(raw, kind, await _status_given(node, target, raw))
            record = await in_thread_if_large(len(raw), corrected, given, record)
            if given is not raw:  # the chart's status is not written down
                record = as_written(record, given, raw)
    return await read_record(record)


async def _own_correction(node: RegistrationContext, target: bytes, value: Any) -> bytes:
    """The stored record with the fields that a value of an application's type changes."""
    declared = require_declaration(type(value))
    patient = subject_of(node, target)
    with reads_to("select"):
        stored = await node.patients._opened(node.find(target))
    if stored is None:  # the value alone would drop the fields that its class lacks
        raise Denied("this computer has no access to that part of the patient's record")
    return declared.corrected(stored[1], value, patient)


async def _status_given(node: RegistrationContext, target: bytes, raw: bytes) -> str:
    """The status with which readers get a record in place of its own; empty if they do not."""
    if not may_end(json_members_of(raw)):
        return ""
    with reads_to("select"):
        opened = await node.charts._open(subject_of(node, target))
    status = (await node.charts._record_statuses(opened)).get(target)
    return status.status if status else ""


@contextmanager
def naming_arguments() -> Iterator[None]:
    """Let an error name the argument, where the caller gave details and no ``Demographics``."""
    try:
        yield
    except InvalidTransaction as error:
        error.field = error.field.removeprefix("Demographics.")
        raise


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
