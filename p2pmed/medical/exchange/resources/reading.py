"""A patient's record taken into the index: all of it, or what was written since.

Rule of this file: what is read here is announced as upkeep; nobody sees it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Container, Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.aio.threads import by_size
from p2pmed.errors import Denied
from p2pmed.medical.exchange.resources.index_table import IndexTable, Looked
from p2pmed.medical.exchange.resources.record import Held, directory_of, held, person
from p2pmed.medical.fhir.display.stored import is_directory
from p2pmed.medical.fhir.resources import SKELETON_TYPE
from p2pmed.medical.fhir.rest.given import references
from p2pmed.medical.fhir.rest.leading import Leading, Named
from p2pmed.medical.fhir.subject import subjects_of
from p2pmed.medical.patient.timelines.wording import ALONE, came_with
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.keyring import Category
from p2pmed.medical.record.records import RecordRetract, all_versions, first_version

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.patient.timelines.service import TimelineItem
    from p2pmed.medical.ports import Records

ROWS_A_SLICE: Final = 64
CHANGES: Final = frozenset({"record.add", "record.amend", "record.retract"})
"""Kinds that change one resource."""


def changed_by(node: Records, entry: Entry) -> bytes | None:
    """The first version of the one resource that an entry changes; ``None`` if it may change more:
    who the patient is, who may read, what is disputed.
    """
    if entry.kind not in CHANGES:
        return None
    body = node.body(entry)
    record = body.record if isinstance(body, RecordRetract) else entry.id
    return None if node.people.is_about(node.find(record)) else first_version(node.state(), record)


async def read_record(
    node: Records, table: IndexTable, patient: bytes, *, announced: bool = False
) -> None:
    """Take in everything of a patient that can be opened; ``announced``: the caller told of it."""
    table.drop(patient)
    items = await node.timelines.of(
        patient, bundles=True, purpose=None if announced else Purpose.UPKEEP
    )
    versions = {version.id for version, _ in node.people.versions(patient)}
    opened = {item.id: item for item in items}
    who = node.people.put_together(
        patient, lambda entry: opened[entry.id].resource if entry.id in opened else None
    )
    own = ""
    if who and not is_directory(who):
        own = f"Patient/{patient.hex()}"
        table.add(patient, person(node, patient, who))
    found = [each for each in held(node, patient, items) if each.record not in versions]
    await _add(
        table, patient, own, found, _named(node, table, patient, own, items, found, versions)
    )
    looked = Looked(
        whole=True, lacking=_lacks(node, patient), until_ms=leave_ends_ms(node, patient)
    )
    table.look(patient, looked)


async def read_some(
    node: Records, table: IndexTable, patient: bytes, changed: Iterable[bytes]
) -> None:
    """Take in resources that were written since, by their first versions."""
    records = [record for first in changed for record in all_versions(node.state(), first)]
    items = await node.timelines.of(
        patient, bundles=True, purpose=Purpose.UPKEEP, only=frozenset(records)
    )
    if any(item.kind == SKELETON_TYPE for item in items):  # it says what others were called
        await read_record(node, table, patient)
        return
    for first in changed:
        table.drop_one(patient, first.hex())
    found = held(node, patient, items)
    name = patient.hex()
    own = f"Patient/{name}" if table.row("Patient", name) else ""
    await _add(table, patient, own, found, _named(node, table, patient, own, items, found, ()))


async def _add(
    table: IndexTable, patient: bytes, own: str, found: Sequence[Held], named: Sequence[Named]
) -> None:
    leading = Leading(named, partial(table.called_elsewhere, patient))
    for number, one in enumerate(named):
        table.name(patient, leading.names(number), one.target)
    for number, each in enumerate(found):
        if number % ROWS_A_SLICE == ROWS_A_SLICE - 1:
            await asyncio.sleep(0)
        subjects = subjects_of(msgspec.json.decode(each.raw)) if own else []
        called = {one.reference: own for one in subjects[:1] if one.type in ("", "Patient")}
        led = leading.led(number, await by_size(len(each.raw), references, each.raw), called)
        table.add(patient, each, {**led, **{name: own for name in called if not name}})


def _lacks(node: Records, patient: bytes) -> bool:
    """Whether a category's key is missing here, whatever is in the records."""
    try:
        ring = node.patients.ring(patient)
    except Denied:
        return True
    return not {key.category for key in ring if key.key}.issuperset(Category)


def leave_ends_ms(node: Records, patient: bytes) -> int:
    """When the first permission to read a patient ends; 0: none does."""
    grants = node.opener.grants(patient)
    return min(filter(None, (grant.row.until for grant in grants)), default=0)


def _named(
    node: Records,
    table: IndexTable,
    patient: bytes,
    own: str,
    items: Sequence[TimelineItem],
    found: Sequence[Held],
    versions: Container[bytes],
) -> list[Named]:
    """What the resources of a record are called, and what came with them: ``found`` first."""
    origins, raws = came_with(items), {item.id: item.resource for item in items}
    beside = directory_of(node) or b""  # staff and places, which came with the record
    named, seen = [], set()
    for each in found:
        first = bytes.fromhex(each.id)
        origin = origins.get(each.record) or origins.get(first, ALONE)
        named.append(_called(f"{each.type}/{each.id}", each.raw, origin.url, origin.document))
        seen |= {each.record, first}
    for record, origin in origins.items():
        target = own if record in versions else ""
        if record not in seen and (
            target := target
            or table.called_here(patient, record)
            or table.called_here(beside, record)
        ):
            named.append(_called(target, raws.get(record), origin.url, origin.document))
    return named


def _called(target: str, raw: bytes | None, url: str, document: bytes) -> Named:
    name = msgspec.json.decode(raw).get("id", "") if raw else ""
    return Named(
        target=target,
        type=target.partition("/")[0],
        id=name if isinstance(name, str) else "",
        url=url,
        document=document,
    )
