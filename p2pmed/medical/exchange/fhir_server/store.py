"""Resources read and written: what an id means, and what a node does for it.

Rule of this file: what is given out was announced first, in the name of the requester; what is
closed to them is as if it were not there. Every change is a transaction in the patient's record.
Implements ``spec/fhir-rest.md``, clauses 1 to 8.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Denied, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.limits import SEALED_PART_BYTES_MAX
from p2pmed.medical.exchange.resources import (
    ResourceIndexRow,
    ResourceState,
    chains,
    marks_of,
    referral_behind,
)
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.medical.fhir.rest.parameters import parameters, resource_types
from p2pmed.medical.fhir.rest.reference_names import VISIT, by_identifier, is_own, without_names
from p2pmed.medical.fhir.rest.served_resources import (
    Version,
    as_withdrawn,
    given,
    is_restated,
    references,
    status_tag,
)
from p2pmed.medical.fhir.rest.tables import Limit
from p2pmed.medical.fhir.statuses import as_written, with_status
from p2pmed.medical.patient.importing import with_numbers
from p2pmed.medical.record.access.people import entries_of_histories
from p2pmed.medical.record.access.refiled_categories import current_category, filing_of
from p2pmed.medical.record.access.returned_records import RESULT_RETURN_TYPE, returned_entry
from p2pmed.medical.record.records import all_record_versions, record_row
from p2pmed.mesh.successors import acts_as_device
from p2pmed.request import changed_request, current_request
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.exchange.fhir_server.requests import FhirRequest
    from p2pmed.medical.node_types import Node


PATIENT: Final = "Patient"
DERIVED: Final = (PATIENT, "ServiceRequest", "Task")
ROWS_A_SLICE: Final = 64


class Given(Redacted, kw_only=True):
    """A version of a resource, to be given out."""

    type: str
    id: str
    version: str
    updated_ms: int
    raw: bytes
    """The resource; empty for a version that says that it is deleted."""
    is_echo: bool = False
    """It is what the client has just sent: the stored version no longer opens here."""


class Store:
    """Finds and reads single resources and their versions."""

    def __init__(self, node: Node) -> None:
        self.index: Final = node.resources
        self._node = node

    # --- finding ------------------------------------------------------------------------------

    def owner(self, kind: str, name: str) -> bytes | None:
        """Whose record a resource is in, or ``None`` if there is none of that id."""
        try:
            key = bytes.fromhex(name)
        except ValueError:
            return None
        if kind == PATIENT:
            return key if len(key) == 16 and self._node.patients.is_known(key) else None
        entry = self._node.find(key) if len(key) == 32 else None
        if entry is None and kind == "ServiceRequest" and len(key) == 32:
            entry = referral_behind(self._node, key)
        return entry.envelope.subject or None if entry else None

    async def row(self, kind: str, name: str) -> ResourceIndexRow:
        """Where a resource is kept. Raises ``RestError`` if there is none, or it is gone."""
        patient = self.owner(kind, name)
        if patient and not is_given(patient, kind):
            raise RestError(404, f"{kind}: there is none of this id that you may read")
        await self.index.whole([patient] if patient else [])
        found = self.index.table.row(kind, name)
        if found is None:
            if patient and kind != PATIENT and self._was_erased(patient, name):
                raise RestError(410, f"{kind}: this was erased")
            raise RestError(404, f"{kind}: there is none of this id that you may read")
        return found

    async def rows(self, names: Iterable[tuple[str, str]]) -> list[ResourceIndexRow]:
        """Where resources are now that were found before, by type and id: what was written since
        counts, and what is gone is left out.
        """
        names, paced = list(names), self._node.desk.paced
        owners = {self.owner(*name): None async for name in paced(names)}
        await self.index.follow(filter(None, owners))
        return [row async for name in paced(names) if (row := self.index.table.row(*name))]

    def size(self, row: ResourceIndexRow) -> int:
        """About how many bytes a resource has, without opening it."""
        if row.type != PATIENT:
            return row.size
        bodies = (self._node.body(entry) for _, entry in self._node.people.versions(row.patient))
        sealed = (each for body in bodies if (each := getattr(body, "sealed", None)))
        return row.size + SEALED_PART_BYTES_MAX * max((len(e.parts) for e in sealed), default=0)

    def _was_erased(self, patient: bytes, name: str) -> bool:
        """Whether a record was erased that the requester could read: nobody else is told."""
        entry = self._node.find(bytes.fromhex(name))
        if entry is None or not entry.is_blank:
            return False
        try:
            return bool(len(self._node.patients._ring(patient)))
        except Denied, NotFound:
            return False

    # --- reading ------------------------------------------------------------------------------

    async def read(self, kind: str, name: str) -> Given:
        """The version that holds. Raises ``RestError``."""
        row = await self.row(kind, name)
        if row.how is ResourceState.DELETED:
            raise RestError(410, f"{kind}: this was deleted")
        found = await self.open([row])
        if not found:  # a permission ended in between
            raise RestError(404, f"{kind}: there is none of this id that you may read")
        return found[0]

    async def _restated(self, rows: Sequence[ResourceIndexRow]) -> Sequence[ResourceIndexRow]:
        """The rows with today's statuses, without those that have gone meanwhile."""
        if not (patients := {row.patient: None for row in rows if row.status is not None}):
            return rows
        await self.index.whole(patients, restated=True)
        table = self.index.table
        now = (row if row.status is None else table.row(row.type, row.id) for row in rows)
        return [*filter(None, now)]

    async def without_status(self, row: ResourceIndexRow, changed: bytes, served: bytes) -> bytes:
        """A client's ``changed`` copy of what was ``served``, without the status of the chart."""
        if not is_restated(changed) or not (stored := await self.open([replace(row, status=None)])):
            return changed
        return await self._node.desk.by_size(
            len(changed), as_written, changed, served, stored[0].raw
        )

    async def open(self, rows: Sequence[ResourceIndexRow], *, found: bool = True) -> list[Given]:
        """What is in ``rows``, as far as it can be opened now and was not deleted.

        What was ``found`` among several patients is announced as a search is, which names none of
        them to other members; else each patient is told of the reading.
        """
        rows = await self._restated(
            [
                row
                for row in rows
                if is_given(row.patient, row.type) and row.how is not ResourceState.DELETED
            ]
        )
        patients = list(dict.fromkeys(row.patient for row in rows if row.patient))
        histories = self._node.people.lives(row.patient for row in rows if row.type == PATIENT)
        derived = await self._derived(rows)
        kept = (row for row in rows if row.version not in derived)
        entries = [entry for row in kept if (entry := self._node.find(row.record))]
        reader = self._node.reader
        is_list = found and len(patients) > 1
        apart = {
            entry.id: entry for entry in entries if entry.kind in self._node.timelines.apart.kinds
        }
        results = {
            result.id: result.resource
            for patient in patients if apart
            for result in await self._node.timelines.apart.open(patient, list(apart.values()))
        }  # fmt: skip
        opened = []
        with reads_to("list" if is_list else "show"):
            async with reader.reading(
                [*entries_of_histories(histories), *(e for e in entries if e.id not in apart)]
            ):
                for number, row in enumerate(rows, 1):
                    if number % ROWS_A_SLICE == 0:
                        await yield_to_loop()  # a long life must not hold the loop
                    raw: bytes | None
                    if row.version in derived:
                        raw = derived[row.version]
                    elif row.type == PATIENT:
                        raw = await self._node.people.whole(histories[row.patient])
                        raw = raw and with_numbers(self._node, row.patient, raw)
                    elif not row.patient:
                        known = self.index.known.get((row.type, row.id))
                        raw = known.raw if known else None
                    else:
                        raw = results.get(row.record) or await self._opened(row.record)
                    if raw is not None:
                        opened.append(await self._given(row, raw))
        return opened

    async def _derived(self, rows: Sequence[ResourceIndexRow]) -> dict[str, bytes]:
        """By version, what the index derived from referrals; their letters are audited as read."""
        table, some = self.index.table, [row for row in rows if row.type in DERIVED]
        found = [(row, raw) for row in some if (raw := table.derived(row))]
        for referral in dict.fromkeys(row.record for row, _ in found if row.type != PATIENT):
            with suppress(
                Denied, NotFound
            ):  # it has ended, and the index has nothing of the letter
                await self._node.referrals._letter(referral)
        table = self.index.table
        return {row.version: raw for row, raw in found if table.derived(row)}

    def is_derived(self, row: ResourceIndexRow) -> bool:
        """Whether no record has a resource, as with a referral's Task."""
        return row.type in DERIVED and self.index.table.derived(row) is not None

    def _closed(self, row: ResourceIndexRow, names: Iterable[str]) -> set[str]:
        """Those references that lead to something of the same record which does not open here."""
        found = set()
        for name in (each for each in names if is_own(each) or VISIT.fullmatch(each)):
            kind, _, to = name.partition("/")
            if kind != PATIENT and not self.index.table.row(kind, to):
                found |= {name} if len(to) == 32 or self.owner(kind, to) == row.patient else set()
        return found if found and (self.index.table.looked(row.patient) or (0,))[0] else set()

    async def _opened(self, record: bytes) -> bytes | None:
        opened = await self._node.reader.open(self._node.find(record))
        return opened.resource if opened else None

    async def _given(self, row: ResourceIndexRow, raw: bytes) -> Given:
        by_size, led = self._node.desk.by_size, self.index.table.led(row.type, row.id)
        if row.how is ResourceState.WITHDRAWN:
            withdrawn = await by_size(len(raw), as_withdrawn, raw, row.type)
            raw = withdrawn or raw
        raw = await by_size(len(raw), with_status, raw, row.type, row.status or "")
        written = await by_size(len(raw), references, raw) if row.type != PATIENT else []
        if closed := self._closed(row, (each for each in written if each not in led)):
            raw = await by_size(len(raw), by_identifier, raw, closed)
        version = Version(
            type=row.type,
            id=row.id,
            version=row.version,
            updated_ms=row.updated_ms,
            marks=(*row.marks, *status_tag(row.status)),
            category=self._category(row),
        )
        return Given(
            type=row.type,
            id=row.id,
            version=row.version,
            updated_ms=row.updated_ms,
            raw=await by_size(len(raw), given, await self._as_sent(row, raw), version, led),
        )

    def _category(self, row: ResourceIndexRow) -> Category | None:
        """Under which keys a resource is kept now; the system that gets it must learn a secret."""
        entry = self._node.find(row.record) if row.patient and row.type != PATIENT else None
        if entry is None or self.is_derived(row):
            return None
        if entry.envelope.subject == row.patient:
            return current_category(self._node, row.record)
        filing = filing_of(self._node, row.patient, entry)
        return filing.category if filing else None

    async def _as_sent(self, row: ResourceIndexRow, raw: bytes) -> bytes:
        """Without the names that this node added; elsewhere nothing else says what is meant."""
        bare = await self._node.desk.by_size(len(raw), without_names, raw)
        kept = record_row(self._node.state(), row.record) if bare is not raw else None
        return (
            bare
            if kept and acts_as_device(self._node.state(), self._node.key, kept.author)
            else raw
        )

    async def history(self, kind: str, name: str) -> list[Given]:
        """All versions of a resource, the newest first. Raises ``RestError``."""
        row = await self.row(kind, name)
        if not row.patient or self.is_derived(row):
            return await self.open([row])
        if kind == PATIENT:
            return await self._persons(row)
        records = all_record_versions(self._node.state(), bytes.fromhex(name))
        if returned_entry(self._node, row.record):  # its versions are other results
            records += [
                e.id for e in self._node.desk.about(row.patient) if e.kind == RESULT_RETURN_TYPE
            ]
        items = await self._node.timelines.held_items(row.patient, only=records)
        versions = chains(self._node, items).get(bytes.fromhex(name), [])
        result = [
            (item.id.hex(), item.recorded_ms, item.resource or b"", marks_of(item))
            for item in versions
        ]
        if row.version not in [version for version, *_ in result]:  # it was taken back
            last: bytes | None = None
            if row.how is ResourceState.WITHDRAWN:
                last = await self._node.desk.by_size(
                    len(result[-1][2]), as_withdrawn, result[-1][2], kind
                )
            result.append((row.version, row.updated_ms, last or b"", ()))
        led, found = self.index.table.led(kind, name), []
        category = self._category(row)
        for record, written, raw, marks in sorted(result, key=lambda each: each[1], reverse=True):
            updated, marks = (
                (row.stored_ms, row.marks) if record == row.version else (written, marks)
            )
            version = Version(
                type=kind,
                id=name,
                version=record,
                updated_ms=updated,
                marks=marks,
                category=category,
            )
            raw = await self._as_sent(row, raw) if raw else b""
            raw = await self._node.desk.by_size(len(raw), given, raw, version, led) if raw else b""
            found.append(Given(type=kind, id=name, version=record, updated_ms=updated, raw=raw))
        return found

    async def audit_history(self, kind: str, name: str) -> None:
        """Audit a reading of what ``history`` gave, without decrypting the records again."""
        node, row = self._node, await self.row(kind, name)
        if kind == PATIENT:
            entries = [entry for _, entry in node.people.versions(row.patient)]
        else:
            records = all_record_versions(node.state(), bytes.fromhex(name)) if row.patient else ()
            entries = list(filter(None, map(node.find, records)))
        is_apart = self.is_derived(row) or returned_entry(node, row.record)
        if not entries or is_apart or any(e.kind in node.timelines.apart.kinds for e in entries):
            await self.history(kind, name)  # what has a key of its own is audited as it opens
            return
        async with node.reader.reading(entries):
            return

    async def _persons(self, row: ResourceIndexRow) -> list[Given]:
        """A Patient after its registration and after each correction, the newest first."""
        history = self._node.people.versions(row.patient)
        name, found = row.id, []
        async with self._node.reader.reading(entry for _, entry in history):
            for end, (each, entry) in enumerate(history, 1):
                raw, updated = (
                    await self._node.people.as_written(history[:end]),
                    entry.envelope.hlc >> 16,
                )
                if raw is not None:
                    version = each.id.hex()
                    if version == row.version:
                        raw, updated = with_numbers(self._node, row.patient, raw), row.updated_ms
                    result = Version(type=PATIENT, id=name, version=version, updated_ms=updated)
                    found.append(
                        Given(
                            type=PATIENT,
                            id=name,
                            version=version,
                            updated_ms=updated,
                            raw=await self._node.desk.by_size(
                                len(raw), given, raw, result, self.index.table.led(PATIENT, name)
                            ),
                        )
                    )
        return found[::-1]


# --- programs that a person allowed to read one patient, and nobody else ----------------------
# Rule of this file: a search looks at that patient's record and at what is about nobody, whatever
# it names, so that its count tells nothing of others (`limit`). What is given out is checked once
# more (`is_given`): an include, a page or the address of another record gives nothing. Of the
# directory, where imports keep whatever names no patient, only who treats and with what is given.

OPERATIONS: Final = frozenset({"$everything", "$summary", "$lastn"})
"""Those that are about one patient."""
KINDS: Final = frozenset((kind,) for kind in resource_types())
REFERRED: Final = (
    *("HealthcareService", "Location", "Medication"),
    *("Organization", "Practitioner", "PractitionerRole"),
)
"""Types to which the resources of a patient refer, and that are about nobody."""


def limit() -> Limit | None:
    """What the program that asks now may read; ``None``: all that its person may."""
    found: Limit | None = current_request().limit
    return found


def is_given(patient: bytes, kind: str) -> bool:
    """Whether a resource of this type in the record of ``patient`` (empty: of nobody) may be given
    out to the requester.
    """
    found = limit()
    return found is None or found.has(patient, kind)


@contextmanager
def reading_only(patient: bytes, directory: bytes | None) -> Iterator[None]:
    """While the block runs, nothing of another patient is given out; empty: no limit."""
    only = Limit(patient=patient, directory=directory or b"", types=REFERRED) if patient else None
    with changed_request(limit=only):
        yield


def confined(call: FhirRequest, patient: bytes) -> FhirRequest:
    """The request as it may be answered about ``patient``. Raises ``RestError``."""
    name, path = patient.hex(), call.path
    searches = call.method in ("GET", "HEAD") or path[-1:] == ("_search",)
    called = next((step for step in path if step.startswith("$")), "")
    other = path[:1] == ("Patient",) and len(path) > 1 and path[1] not in (name, "_search")
    if not searches or path[:1] not in KINDS or (called and called not in OPERATIONS) or other:
        raise RestError(403, "this program may read one patient, and nothing else")
    if len(path) == 1 or path[-1] in ("_search", "$lastn"):
        for own in ("_id",) if path[0] == "Patient" else ("patient", "subject"):
            if own in parameters(path[0]):
                return replace(call, pairs=(*call.pairs, (own, name)))
    return call
