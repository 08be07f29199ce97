"""A patient's record taken into the index: all of it, or what was written since.

``node.views`` calls ``read_person`` and ``read_patient``, and has announced the records as upkeep.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Container, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol, TypeAlias

import msgspec

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import INPUT_ERRORS
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.exchange.resources.feed import restated_ms, stamped
from p2pmed.medical.exchange.resources.index_table import IndexTable
from p2pmed.medical.exchange.resources.record import (
    Held,
    ResourceState,
    chains,
    directory_of,
    held,
    person,
)
from p2pmed.medical.exchange.resources.referrals import (
    NAMELESS,
    has_ended_here,
    place_id,
    with_referrals,
)
from p2pmed.medical.fhir.display.stored_summary import is_directory
from p2pmed.medical.fhir.references import is_uuid, reference_spellings
from p2pmed.medical.fhir.resources import SKELETON_TYPE
from p2pmed.medical.fhir.rest.reference_names import VISIT, Leading, Named
from p2pmed.medical.fhir.rest.served_resources import as_withdrawn, references
from p2pmed.medical.fhir.statuses import may_end
from p2pmed.medical.fhir.subject import subjects_of
from p2pmed.medical.patient.importing import remember, with_numbers
from p2pmed.medical.patient.timelines import ALONE, came_with
from p2pmed.medical.record.access.lookups import lacks_key
from p2pmed.medical.record.access.returned_records import WITHDRAWAL, returned_entry
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.records import all_record_versions, first_record_version
from p2pmed.mesh.membership import MEMBER_TABLE, device_incarnations
from p2pmed.values import replace
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals import Referrals
    from p2pmed.medical.context import Records
    from p2pmed.medical.exchange.resources.index import Index
    from p2pmed.medical.patient.chart import Charts
    from p2pmed.medical.patient.timelines import TimelineItem, Timelines

    class _ReadingContext(Records, Protocol):
        charts: Charts
        referrals: Referrals
        resources: Index
        timelines: Timelines


Pause: TypeAlias = Callable[[], Awaitable[None]]

ROWS_A_SLICE: Final = 8


async def read_person(node: _ReadingContext, patient: bytes, queued: object, pause: Pause) -> None:
    """Take in who a patient is, unless the whole record was read."""
    table = node.resources.table
    if table.looked(patient) is not None:
        return
    raw = await node.people.brief(node.people.versions(patient))
    if table.looked(patient) is None:  # the whole record may have been read meanwhile
        table.drop(patient)
        for each in stamped(node, patient, _person(node, patient, raw), is_all=False):
            table.add(patient, each)
        table.look(patient, whole=False, lacking=raw is None)


def _person(node: Records, patient: bytes, raw: bytes | None) -> list[Held]:
    """The Patient, if there is one to serve."""
    if raw is None and has_ended_here(node, patient):
        stub = person(node, patient, with_numbers(node, patient, NAMELESS))
        version = labelled_digest("p2pmed version", patient + stub.raw).hex()
        return [replace(stub, version=version, is_derived=True)]
    if not raw or is_directory(raw):
        return []
    if node.opener.lent_records.received(patient):
        remember(node, patient, raw)
    return [person(node, patient, with_numbers(node, patient, raw))]


async def read_patient(
    node: _ReadingContext, patient: bytes, queued: Collection[bytes] | None, pause: Pause
) -> None:
    """Take in the records of a patient that are ``queued``; ``None``: all."""
    # What a forked log has beside the others was not announced.
    purpose = Purpose.UPKEEP if any(log_key.frozen for log_key in node.desk.logs) else None
    if queued is None or not await _read_some(node, patient, queued, pause, purpose):
        await read_record(node, patient, pause, purpose if queued is None else Purpose.UPKEEP)


async def read_record(
    node: _ReadingContext, patient: bytes, pause: Pause, purpose: Purpose | None, beyond: int = 0
) -> None:
    """Take in all of a patient that can be opened; without ``purpose`` it was announced."""
    items = await node.timelines.held_items(patient, bundles=True, purpose=purpose)
    details = await node.people.assembled(patient, {e.id: e.resource for e in items}, brief=True)
    versions = {version.id for version, _ in node.people.versions(patient)}
    found = [each for each in held(node, patient, items) if each.record not in versions]
    found = await with_referrals(node, patient, found)
    await pause()
    table, who = node.resources.table, _person(node, patient, details)
    table.drop(patient)
    found, own = stamped(node, patient, [*who, *found], is_all=True), ""
    if who:
        own = f"Patient/{patient.hex()}"
        table.add(patient, found.pop(0))
    await _name_corrected(node, table, patient, items)
    named = await _named(node, table, patient, own, items, found, versions)
    await _add(table, patient, own, found, named, pause)
    table.look(patient, whole=True, lacking=lacks_key(node, patient), beyond=beyond)


async def read_statuses(
    node: _ReadingContext,
    patient: bytes,
    queued: object,
    pause: Pause,
    *,
    is_announced: bool = True,
) -> int | None:
    """Give a patient's indexed resources the chart's statuses; the day on which one may change."""
    if not node.resources.table.open_ended(patient):
        return None
    opened = await node.charts._open_for_view(patient, is_announced=is_announced)
    standings = await node.charts._record_statuses(opened)
    until = await node.charts._next_change(opened, standings)
    await pause()
    table = node.resources.table
    rows = [each for each in table.open_ended(patient) if each.record in standings]
    statuses = {each.version: standings[each.record].status for each in rows}
    moments = restated_ms(node, patient, statuses)
    for row in rows:
        status, moment = statuses[row.version], moments.get(row.version, 0)
        if status != row.status or moment > row.updated_ms:
            table.restate(row, opened.said.members[row.record], status, moment)
    return (until - DAY_ZERO).days if until else None


async def _read_some(
    node: _ReadingContext,
    patient: bytes,
    records: Collection[bytes],
    pause: Pause,
    purpose: Purpose | None,
) -> bool:
    """Take in resources that were written since; ``False`` if all must be read again."""
    state = node.state()
    only = frozenset(each for record in records for each in all_record_versions(state, record))
    purpose = purpose if only <= frozenset(records) else Purpose.UPKEEP
    items = await node.timelines.held_items(patient, bundles=True, purpose=purpose, only=only)
    await pause()
    table = node.resources.table
    if any(item.kind in (SKELETON_TYPE, WITHDRAWAL) for item in items):  # it speaks of others
        return False
    found = stamped(node, patient, held(node, patient, items), is_all=False)
    for each in (each for each in found if each.type == "Encounter"):
        visit = _visit(await _called(f"Encounter/{each.id}", each.raw, "", b""))
        if visit and table.is_referred_to(patient, visit):  # its parts came before it
            return False
    for record in records:
        table.drop_one(patient, first_record_version(state, record).hex())
    name = patient.hex()
    own = f"Patient/{name}" if table.row("Patient", name) else ""
    named = await _named(node, table, patient, own, items, found, ())
    await _add(table, patient, own, found, named, pause)
    return True


async def _add(
    table: IndexTable,
    patient: bytes,
    own: str,
    found: Sequence[Held],
    named: Sequence[Named],
    pause: Pause,
) -> None:
    leading = Leading(named, partial(table.called_elsewhere, patient))
    for number, one in enumerate(named):
        table.name(patient, filter(None, (*leading.names(number), _visit(one))), one.target)
    for number, each in enumerate(found):
        if number % ROWS_A_SLICE == ROWS_A_SLICE - 1:
            await pause()
        raw = each.raw
        if each.how is ResourceState.WITHDRAWN:  # it is found by the status that it is served with
            withdrawn = await in_thread_if_large(len(raw), as_withdrawn, raw, each.type)
            raw = withdrawn or raw
        members = await in_thread_if_large(len(raw), msgspec.json.decode, raw)
        subjects = subjects_of(members) if own else []
        called = {one.reference: own for one in subjects[:1] if one.type in ("", "Patient")}
        led = leading.led(
            number, await in_thread_if_large(len(each.raw), references, each.raw), called
        )
        led = {**led, **{name: own for name in called if not name}}
        status = "" if each.how is ResourceState.HOLDS and may_end(members) else None
        table.add(patient, each, led, await table.terms_of(members, led), status)


def _visit(named: Named) -> str:
    """What the parts of a visit call its Encounter, whose own id is 16 random bytes."""
    return name if VISIT.fullmatch(name := f"{named.type}/{named.id}") else ""


async def _name_corrected(
    node: Records, table: IndexTable, patient: bytes, items: Sequence[TimelineItem]
) -> None:
    """Let a report still find a result that went back, and was corrected under another UUID."""
    for first, versions in chains(node, items).items():
        for item in (
            versions[:-1] if len(versions) > 1 and returned_entry(node, versions[-1].id) else ()
        ):
            named = await _called(f"{item.kind}/{first.hex()}", item.resource, "", b"")
            if is_uuid(named.id):
                table.name(patient, reference_spellings(f"urn:uuid:{named.id}"), named.target)


async def _named(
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
    async for each in node.desk.paced(found):
        first = bytes.fromhex(each.id)
        origin = origins.get(each.record) or origins.get(first, ALONE)
        named.append(await _called(f"{each.type}/{each.id}", each.raw, origin.url, origin.document))
        seen |= {each.record, first}
    async for record, origin in node.desk.paced(origins.items()):
        target = own if record in versions else ""
        if record not in seen and (
            target := target
            or table.called_here(patient, record)
            or table.called_here(beside, record)
        ):
            named.append(await _called(target, raws.get(record), origin.url, origin.document))
    return named


async def _called(target: str, raw: bytes | None, url: str, document: bytes) -> Named:
    name = (
        (await in_thread_if_large(len(raw), msgspec.json.decode, raw)).get("id", "") if raw else ""
    )
    return Named(
        target=target,
        type=target.partition("/")[0],
        id=name if isinstance(name, str) else "",
        url=url,
        document=document,
    )


# --- organizations, locations and practitioners that the ledger and the home know of ----------
# Rule of this file: nothing here is a patient's, and nothing is written over FHIR: a place is where
# a member's credential says, a practitioner who may unlock this device. Implements
# `spec/fhir-rest.md`, clause 23.

PLACE: Final = "urn:p2pmed:place"
PERSON: Final = "urn:p2pmed:person"


def known_to_ledger(node: Records) -> Iterator[Held]:
    """One resource of each place, as an organization and as a location, and of each person."""
    state = node.state()
    since: dict[str, int] = {}
    for key, member in MEMBER_TABLE.scan(state):
        opened = min((each.time for each in device_incarnations(state, key).values()), default=0)
        steps = member.place.split("/") if member.place else []
        for length in range(1, len(steps) + 1):
            place = "/".join(steps[:length])
            since[place] = min(since.get(place, opened), opened)
    since = dict.fromkeys(node.desk.listed_places(), 0) | since
    for place, time_ms in since.items():
        name, above = place_id(place), place.rpartition("/")[0]
        organization: dict[str, Any] = {
            "resourceType": "Organization",
            "identifier": [{"system": PLACE, "value": place}],
            "active": True,
            "name": place,
        }
        if above:
            organization["partOf"] = {"reference": f"Organization/{place_id(above)}"}
        location = {
            "resourceType": "Location",
            "identifier": [{"system": PLACE, "value": place}],
            "status": "active",
            "name": place,
            "managingOrganization": {"reference": f"Organization/{name}"},
        }
        yield _held("Organization", name, organization, time_ms)
        yield _held("Location", name, location, time_ms)
    try:
        staff = node.sessions._staff()
    except INPUT_ERRORS:  # a node without a home
        return
    for file in staff:
        practitioner = {
            "resourceType": "Practitioner",
            "identifier": [{"system": PERSON, "value": file.person.hex()}],
            "active": True,
            "name": [{"text": file.name}],
        }
        yield _held("Practitioner", file.person.hex(), practitioner, file.created_ms)


def _held(kind: str, name: str, members: dict[str, Any], time_ms: int) -> Held:
    raw = msgspec.json.encode(members)
    version = labelled_digest("p2pmed version", raw)
    return Held(type=kind, id=name, record=b"", version=version.hex(), updated_ms=time_ms, raw=raw)
