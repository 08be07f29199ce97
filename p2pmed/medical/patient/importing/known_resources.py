"""What is in a patient's record already, and what a resource of a file does to it.

Rule: a resource is known by its server, type and id; one without an id by what it says. What is in
already adds nothing; a newer version takes the older one's place, and one that was entered in error
takes it out; an older version never wins. What does not hold is kept beside the records
(``FORMER_TYPE``), so that its document comes back whole, and is shown nowhere.

The journal has a row for each resource that this device imported. What came otherwise, by an older
program, another device, a card or a person, is read from the ledger when a file first speaks of the
patient. A correction that a person made here has no row, since it is no version of a file's
resource; but a resource that says just the same, as in this node's own export, is in already.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import InvalidTransaction
from p2pmed.functions.local import put_rows
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.bundles import links_of
from p2pmed.medical.fhir.json import canonical_json
from p2pmed.medical.fhir.labels import as_written
from p2pmed.medical.fhir.references import is_everywhere, is_uuid, parse_fhir_reference
from p2pmed.medical.fhir.resources import (
    SKELETON_TYPE,
    Bundle,
    Resource,
    read_skeleton,
    reread_resource,
)
from p2pmed.medical.fhir.statuses import before_restating
from p2pmed.medical.fhir.versions import is_partial, is_withdrawn, order, speak_of_one
from p2pmed.medical.patient.importing.documents import ENTRY_BYTES
from p2pmed.medical.patient.importing.journal import Imported, ImportJournal
from p2pmed.medical.patient.summaries import entry_url
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.refiled_categories import as_refiled
from p2pmed.medical.record.access.returned_records import returned_entry
from p2pmed.medical.record.public_reasons import IMPORTED as IMPORTED
from p2pmed.medical.record.records import RecordAmend, record_row
from p2pmed.medical.record.subject import led_to
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.mesh.membership import member
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

FORMER_TYPE: Final = "p2pmed/former"
"""Type of the record of a version that does not hold; a slash is in no FHIR type."""
_MEMBERS: Final = msgspec.json.Decoder(dict[str, Any], float_hook=lambda text: f"decimal {text}")
"""Reads decimals as they were written: 4.00 is more than 4.0, and a hospital may put that right."""
KINDS: Final = ("patient.register", "record.add", "record.amend")


class Item(Redacted, kw_only=True):
    """A resource of a file, with the patient it is about."""

    patient: bytes
    resource: Resource
    url: str
    server: str
    """Up to its last slash, or empty."""

    @property
    def name(self) -> str:
        """What a server calls it, without the server; empty if it has no name."""
        if self.resource.id:
            return f"{self.resource.type}/{self.resource.id}"
        return self.url if is_everywhere(self.url) else ""


class Step(Redacted, kw_only=True):
    """What is to be done with a resource of a file."""

    record: bytes = b""
    """It is in already: this transaction holds it."""
    like: int = -1
    """It is what another resource of the document is: this one."""
    supersedes: bytes = b""
    """It takes this record's place."""
    retracts: bytes = b""
    """It takes this record out."""
    former: bool = False
    """It does not hold, and is kept beside the records."""
    moved: tuple[bytes, bytes] | None = None
    """Its server had it in the record of this other patient: pseudonym and transaction."""
    place: bytes = b""
    """The row that says whose it is; empty if its name means nothing elsewhere."""
    row: bytes = b""
    """Its row of the journal."""
    content: bytes = b""
    server: bytes = b""
    copy_of: bytes = b""
    """It is another version of this record, and is kept as closed as that."""

    def imported(self, record: bytes) -> Imported:
        """For the journal, when ``record`` is written."""
        return Imported(record=record, content=self.content, server=self.server, former=self.former)


class _Versions:
    """The versions in one row of the journal."""

    def __init__(self, versions: Sequence[Imported]) -> None:
        self.count = len(versions)
        self.standing = next((one for one in reversed(versions) if not one.former), None)
        self._by_content: dict[bytes, list[bytes]] = {}
        for one in versions:
            self._by_content.setdefault(one.content, []).append(one.record)

    def take(self, content: bytes, taken: set[bytes]) -> bytes:
        """The newest record with this content that is not in ``taken``, to which it is added."""
        equal = self._by_content.get(content, [])
        while equal:
            if (record := equal.pop()) not in taken:
                taken.add(record)
                return record
        return b""


class Known:
    """Compares the resources of one import with those that are here."""

    def __init__(self, node: Records, journal: ImportJournal) -> None:
        self._node = node
        self._journal = journal
        self._learned: set[bytes] = set()
        self._corrections: dict[tuple[bytes, bytes], list[bytes]] = {}
        """The records that people corrected here, by the row and content that they would have."""

    # --- learning -----------------------------------------------------------------------------

    def begin(self, patient: bytes) -> None:
        """``patient`` is registered by this import: there is nothing else to be learned."""
        self._learned.add(patient)

    async def learn(self, patient: bytes) -> None:
        """Read what is in the record of ``patient`` and in no row of the journal."""
        if patient in self._learned:
            return
        self._learned.add(patient)
        held = {each.record for _, some in self._journal.records(patient) for each in some}
        entries = [
            entry
            for entry in self._node.patients.about(patient)
            if entry.kind in KINDS and entry.id not in held and not entry.is_blank
        ]
        with reads_to("select"):
            async with self._node.reader.reading(entries):
                opened = {e.id: found for e in entries if (found := await self._opened(e.id))}
        for entry in filter(self._is_correction, entries):
            if found := opened.pop(entry.id, None):
                await self._note_correction(patient, entry.id, found[0], found[1])
        await self._add_to_journal(patient, opened)

    async def _add_to_journal(
        self, patient: bytes, opened: Mapping[bytes, tuple[str, bytes, int | None]]
    ) -> None:
        places = self._places(opened)
        for record, (kind, raw, _) in opened.items():
            if "/" in kind and kind != FORMER_TYPE:
                row, packed = self.frame(patient, record)
            else:
                url, server = places.get(record, ("", ""))
                resource = await self._node.desk.by_size(len(raw), reread_resource, raw)
                item = Item(patient=patient, resource=resource, url=url, server=server)
                step = self._named(item)
                step = replace(step, former=kind == FORMER_TYPE)
                row, packed = step.row, step.imported(record).pack()
                if step.place and not step.former:
                    put_rows(self._node.desk.disk, [(step.place, patient)])
            put_rows(self._node.desk.disk, self._journal.added([(row, packed)]).items())

    def frame(self, patient: bytes, record: bytes) -> tuple[bytes, bytes]:
        """What is added to the journal for a skeleton or a file record: there is nothing in it."""
        found = Imported(record=record, content=bytes(16), server=bytes(8))
        return self._journal.resource(patient, f"frame {record.hex()}"), found.pack()

    def _is_correction(self, entry: Entry) -> bool:
        """Whether an entry is an amendment that no import wrote."""
        if entry.kind != "record.amend":
            return False
        body = self._node.body(entry)
        return not (isinstance(body, RecordAmend) and body.reason == IMPORTED)

    async def _note_correction(self, patient: bytes, record: bytes, kind: str, raw: bytes) -> None:
        if "/" in kind or kind == "Patient":  # the plan compares a Patient with all her details
            return
        resource = await self._node.desk.by_size(len(raw), reread_resource, raw)
        step = self._named(Item(patient=patient, resource=resource, url="", server=""))
        self._corrections.setdefault((step.row, step.content), []).append(record)

    def _take_equal(self, step: Step, versions: _Versions, taken: set[bytes]) -> bytes:
        """An imported or corrected record that says the same, and is not in ``taken`` yet."""
        if record := versions.take(step.content, taken):
            return record
        for record in reversed(self._corrections.get((step.row, step.content), ())):
            if record not in taken:
                taken.add(record)
                return record
        return b""

    @staticmethod
    def _places(
        opened: Mapping[bytes, tuple[str, bytes, int | None]],
    ) -> dict[bytes, tuple[str, str]]:
        """Address and server of each record whose document is in the same patient's record."""
        places: dict[bytes, tuple[str, str]] = {}
        for kind, raw, _ in opened.values():
            if kind != SKELETON_TYPE:
                continue
            try:
                skeleton = read_skeleton(raw)
                records = [opened.get(record) for record in skeleton.record_ids]
                links = links_of(skeleton.pieces, [one and one[1] for one in records])
            except InvalidTransaction:  # another version's
                continue
            for index, record in enumerate(skeleton.record_ids):
                places.setdefault(record, (links.url(index), links.server(index)))
        return places

    def held(self, item: Item) -> bytes:
        """The record that says just what a resource says, or empty."""
        step = self._named(item)
        same = (one for one in self._of_one_server(step) if one.content == step.content)
        return next((one.record for one in same), b"")

    # --- deciding -----------------------------------------------------------------------------

    def _named(self, item: Item) -> Step:
        content = self._journal.content(_said(item.resource))
        row = self._journal.resource(item.patient, item.name or f"says {content.hex()}")
        name = f"{item.server}{item.name}" if item.resource.type != "Patient" else ""
        place = self._journal.place(name) if is_everywhere(name) else b""
        server = self._journal.server(item.server)
        return Step(row=row, content=content, server=server, place=place)

    async def steps(self, items: Sequence[Item], bundle: Bundle) -> list[Step]:
        """What is to be done with each of a document's resources, in their order."""
        steps: list[Step] = []
        for at in range(0, len(items), 128):
            steps += map(self._named, items[at : at + 128])
            await yield_to_loop()
        desk = self._node.desk
        await desk.by_size(len(items) * ENTRY_BYTES, self._settle_within, items, steps, bundle)
        if bundle.type == "document":
            own = self._in_summaries({item.patient for item in items})
            steps = [
                replace(step, record=own.get(item.url, b""))
                for item, step in zip(items, steps, strict=True)
            ]
        taken: set[bytes] = set()
        rows: dict[tuple[bytes, bytes], _Versions] = {}
        waiting: list[tuple[int, Imported]] = []
        moved: list[tuple[int, Imported]] = []
        for index, step in enumerate(steps):
            if index % 128 == 127:
                await yield_to_loop()
            if step.like >= 0 or step.record:
                continue
            key = step.row, step.server
            versions = rows.get(key) or _Versions(self._of_one_server(step))
            if versions.count > 1:  # equal resources without an id share a row: it is read once
                rows[key] = versions
            if equal := self._take_equal(step, versions, taken):
                steps[index] = replace(step, record=equal)
                continue
            if there := None if step.former else self._elsewhere(items[index], step):
                moved.append((index, there))
            if versions.standing and items[index].name and not step.former:
                waiting.append((index, versions.standing))
            elif versions.standing and items[index].name:
                steps[index] = replace(step, copy_of=versions.standing.record)
        read = [one.record for _, one in (*waiting, *moved)]
        entries = [entry async for record in desk.paced(read) if (entry := self._node.find(record))]
        with reads_to("select"):
            async with self._node.reader.reading(entries):
                async for index, one in desk.paced(waiting, 32):
                    steps[index] = await self._compared(items[index], steps[index], one)
                async for index, one in desk.paced(moved, 32):
                    steps[index] = await self._moved(items[index], steps[index], one)
        return steps

    def _in_summaries(self, patients: Iterable[bytes]) -> dict[str, bytes]:
        """Records by what a summary of this network calls them: it has them already."""
        return {
            entry_url(patient, entry.id): entry.id
            for patient in patients
            for entry in self._node.patients.about(patient)
            if entry.kind in KINDS
        }

    def _of_one_server(self, step: Step) -> list[Imported]:
        """Versions that may be of the same resource: of its server, or of unknown origin."""
        unknown = bytes(8)
        return [
            one
            for one in self._journal.versions(step.row)
            if unknown in (one.server, step.server) or one.server == step.server
        ]

    def _settle_within(self, items: Sequence[Item], steps: list[Step], bundle: Bundle) -> None:
        """Of several versions of a resource in one document the newest holds; a history has it
        first, and may say that the resource was deleted since.
        """
        gone = {_local(deleted.name)[0]: deleted.index for deleted in bundle.deleted}
        first: dict[tuple[bytes, bytes], int] = {}
        for index, (item, step) in enumerate(zip(items, steps, strict=True)):
            entry = bundle.entries[index]
            if entry.history and gone.get(item.name, entry.index) < entry.index:
                step = steps[index] = replace(step, former=True)
            key = (step.row, step.server)
            other = first.setdefault(key, index)
            if other == index or not item.name:
                continue
            if steps[other].content == step.content:
                steps[index] = replace(step, like=other)
                continue
            newer = order(item.resource.raw, items[other].resource.raw)
            if newer > 0:
                steps[other], first[key] = replace(steps[other], former=True), index
            elif newer < 0 or entry.history:
                steps[index] = replace(step, former=True)

    async def _compared(self, item: Item, step: Step, known: Imported) -> Step:
        """What a resource does whose last version here says something else."""
        opened = await self._opened(known.record)
        if opened is None:  # of a referred patient, ``WayBack`` decides
            return step
        new, old = item.resource.raw, opened[1]
        aside = partial(self._node.desk.by_size, len(new) + len(old))
        if await aside(lambda: canonical_json(new) == canonical_json(old)):
            return replace(step, record=known.record)
        one = step.server != bytes(8) and known.server == step.server
        if (
            not one
            and not is_uuid(item.resource.id or "")
            and not await aside(speak_of_one, new, old)
        ):
            return step
        step = replace(step, copy_of=known.record)
        if await aside(lambda: order(new, old) < 0 or is_partial(new)):
            return replace(step, former=True)
        if item.resource.type == "Patient":  # all who may read it may correct it
            return replace(step, supersedes=known.record)
        if not self._may_change(known.record):
            return step
        if await aside(is_withdrawn, new):
            row = record_row(self._node.state(), known.record)
            out = row is not None and row.retracted
            return replace(step, former=True, retracts=b"" if out else known.record)
        return replace(step, supersedes=as_refiled(self._node, known.record))

    async def _opened(self, record: bytes) -> tuple[str, bytes, int | None] | None:
        body = await self._node.reader.open(self._node.find(record))
        return (body.type, body.resource, body.occurred_ms) if body else None

    async def _result(self, record: bytes) -> bytes:
        """What went back with a referral, unless it was withdrawn."""
        if (entry := returned_entry(self._node, record)) is None:
            return b""
        with reads_to("select"):
            opened = await self._node.patients._opened(entry)
        return opened[1] if opened else b""

    def _elsewhere(self, item: Item, step: Step) -> Imported | None:
        """The last version of a resource that another patient's record has."""
        other = self._journal.whose(step.place) if step.place else None
        if other is None or other == item.patient:
            return None
        row = self._journal.resource(other, item.name)
        held = self._of_one_server(Step(row=row, server=step.server))
        return next((one for one in reversed(held) if not one.former), None)

    async def _moved(self, item: Item, step: Step, known: Imported) -> Step:
        """What a resource does that its server had filed under somebody else: the newer word on
        whose it is holds.
        """
        entry, opened = self._node.find(known.record), await self._opened(known.record)
        new, old = item.resource.raw, opened[1] if opened else await self._result(known.record)
        newer = await self._node.desk.by_size(len(new) + len(old), order, new, old) if old else 0
        step = replace(step, copy_of=step.copy_of or known.record)
        if entry is None or newer == 0 or not self._may_change(known.record):
            return step
        if newer < 0:
            return replace(step, former=True, supersedes=b"", retracts=b"")
        return replace(step, moved=(entry.envelope.subject, known.record))

    def deleted(self, name: str, patients: Sequence[bytes]) -> list[tuple[bytes, bytes]]:
        """Patient and record of what a server calls ``name``, and says that it is deleted; it is
        looked for among ``patients`` first.
        """
        local, base = _local(name)
        tag = self._journal.server(base)
        rows = [self._journal.resource(patient, local) for patient in patients]
        if not any(map(self._journal.versions, rows)):
            rows = list(self._journal.everywhere(local)) if base else []
        found = []
        for row in rows:
            versions = self._of_one_server(Step(row=row, server=tag))
            current = [one.record for one in versions if not one.former]
            state_row = record_row(self._node.state(), current[-1]) if current else None
            if state_row and not state_row.retracted and self._may_change(current[-1]):
                found.append((state_row.subject, current[-1]))
        return found

    def _may_change(self, record: bytes) -> bool:
        """Whether this device may amend a record: its own, or one of its facility."""
        if result := returned_entry(self._node, record):
            return clinic_of(self._node.desk).shares_place(result.author)
        state = self._node.state()
        row, me = record_row(state, record), member(state, self._node.key)
        if row is None or me is None:
            return False
        return row.author == self._node.key or is_at_facility(
            self._node.state(), me.place, row.place
        )


def _said(resource: Resource) -> bytes:
    """What a resource says of the patient in whose record it is, whatever it calls that patient: an
    export leads it to its own Patient.
    """
    if resource.type == "Patient":
        return resource.raw
    members = before_restating(_MEMBERS.decode(resource.raw))
    members = as_written(members) if "meta" in members else members
    return msgspec.json.encode(led_to(members, "Patient"), order="sorted")


def _local(name: str) -> tuple[str, str]:
    """What a server calls a resource, and the server."""
    pointer = parse_fhir_reference(name)
    return (f"{pointer.type}/{pointer.id}", pointer.base) if pointer else (name, "")
