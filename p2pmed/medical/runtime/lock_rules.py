"""Chooses the turn of a medical operation that changes something (``docs/develop/turns.md``).

Its subject is the patient, with all her registrations, and its resource is the shelf.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext, suppress
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Denied, Locked, NotFound
from p2pmed.medical.record.access import visitor_records
from p2pmed.medical.record.links import linked_pseudonyms

if TYPE_CHECKING:
    from p2pmed.functions.function import DeclaredOperation
    from p2pmed.medical.context import Records
    from p2pmed.node.desk import NodeDesk

SHELF: Final = "shelf"
"""The one resource that visits of different patients have in common."""
LONG_FILE: Final = 4_096
"""Characters of a table or document, about 60 lines, from which its load holds nobody up."""


def turn_of(
    node: Records,
    operation: DeclaredOperation,
    method: str,
    given: Mapping[str, Any],
    *,
    shared: bool,
) -> AbstractAsyncContextManager[None]:
    """Return the context in which a call of ``method`` runs, which is or counts as
    ``operation``."""
    desk = node.desk
    name, patient = f"{operation.function}.{method}", _patient_of(desk, given)
    has_path = any(each.is_path and given.get(each.argument) for each in operation.parameters)
    if has_path:
        return nullcontext()
    if _has_long_file(operation, given):
        return desk.turns.long_work((name, given.get("kind"), patient))
    if not (patient and isinstance(patient, bytes)):  # a table of goods has an empty one
        return desk.turns.turn()
    return _patients_lock(node, patient, shared=shared)


@asynccontextmanager
async def _patients_lock(node: Records, patient: bytes, *, shared: bool) -> AsyncIterator[None]:
    desk = node.desk

    async def person() -> bytes:
        await desk.catch_up()
        return linked_pseudonyms(desk.state(), patient)[0]

    # In the turn, a wait for the county would hold up this patient's other calls.
    if desk.asking.has_county and desk.has_peers and not desk.turns.is_nested:
        await desk.catch_up()
        with suppress(Locked, Denied, NotFound):  # the operation says so, if it needs her keys
            await visitor_records.refresh(node, patient)
    async with desk.turns.turn(person, shared=shared, resource=SHELF):
        yield


def _patient_of(desk: NodeDesk, given: Mapping[str, Any]) -> object:
    """The patient that a call names, or else the one whose record it changes."""
    record = given.get("record") or given.get("visit") or given.get("target")
    if given.get("patient") or not isinstance(record, bytes):
        return given.get("patient")
    return entry.envelope.subject if (entry := desk.find(record)) else None


def _has_long_file(operation: DeclaredOperation, given: Mapping[str, Any]) -> bool:
    names = (e.argument for e in operation.parameters if e.says.form in ("table", "json", "text"))
    files = map(given.get, (*names, "raw"))
    return any(_is_long(each) for each in files)


def _is_long(file: object) -> bool:
    """Whether a file's text or JSON is long. A typed value, such as a visit, never is."""
    size, ahead = 0, [file]
    while ahead and size <= LONG_FILE:
        match ahead.pop():
            case str() | bytes() as text:
                size += len(text)
            case dict() as members:
                ahead += members.values()
            case list() | tuple() as items:
                ahead += items
    return size > LONG_FILE
