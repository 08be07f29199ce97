"""FHIR files out of the ledger: every document as it came in, and whatever came in otherwise.

Rule: what is written is what this device's keys open, and what they do not open is said. Each
file record leads to a skeleton, and that to the resources, which are put back between its pieces:
the very bytes of the import. A document of which anything is missing or closed is left out and
named; what can be read of it goes, with records that came from no file, into one collection
bundle per patient, named by the pseudonym.

A retracted record, and one that a later version took the place of, stays in the document it came
with (the file is a copy, not an opinion), is counted, and is in no collection.
A collection's resources have the statuses that the chart gives them.
A collection's references lead to entries; it also holds the drugs, staff and places that they name.
"""

from __future__ import annotations

import asyncio
import contextlib
import gzip
import os
import time
import unicodedata
from collections import Counter
from collections.abc import (
    AsyncIterator,
    Callable,
    Collection,
    Container,
    Iterator,
    Mapping,
    Sequence,
)
from contextlib import closing, suppress
from dataclasses import dataclass, field
from hashlib import sha256
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeAlias
from uuid import UUID

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import (
    REQUEST_ERRORS,
    Conflict,
    DecodeError,
    Denied,
    Invalid,
    InvalidTransaction,
    NotFound,
    StorageError,
    counted_noun,
)
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.exchange.fhir_files.references import ReferenceTargets, names_of_records
from p2pmed.medical.exchange.fhir_files.sources import ENDINGS
from p2pmed.medical.exchange.resources import directory_of, known_to_ledger
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.labels import KEPT, with_category_label
from p2pmed.medical.fhir.meals import with_fasting_status
from p2pmed.medical.fhir.references import is_everywhere, made_up_url
from p2pmed.medical.fhir.resources import SKELETON_TYPE, join_bundle, read_skeleton
from p2pmed.medical.fhir.rest import served_resources
from p2pmed.medical.fhir.rest.reference_names import Named, by_identifier
from p2pmed.medical.fhir.statuses import restated
from p2pmed.medical.patient.chart import DATED
from p2pmed.medical.patient.importing import FILE_TYPE, FileName, directory, read_file_record
from p2pmed.medical.patient.summaries import skeleton_urls
from p2pmed.medical.record.access.bodies import open_all
from p2pmed.medical.record.access.returned_records import without_withdrawn
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.records import all_record_versions, first_record_version, record_row
from p2pmed.medical.record.subject import led_to
from p2pmed.medical.record.typed.fields import HL7_CODE_SYSTEMS
from p2pmed.medical.record.unlinkable_notes import RECORD_NOTE_TYPE
from p2pmed.sentences import say
from p2pmed.storage.files import disk_error, raising_disk_errors
from p2pmed.system.files import FOLDER_MODE, PartFile, make_private
from p2pmed.system.paths import forbidden_in

if TYPE_CHECKING:
    from p2pmed.ledger.state import Readable
    from p2pmed.medical.exchange.fhir_files.context import ExportsContext
    from p2pmed.medical.patient.timelines import TimelineItem
    from p2pmed.medical.record.access.request import Audited


RECORDS_A_SLICE: Final = 32
"""Opened before other tasks get their turn: some milliseconds."""
PATIENTS_A_COMMIT: Final = 16
RECORDS_A_COMMIT: Final = 512
"""Their bodies stay decoded until all of those patients are read."""
AUDITED_KEPT: Final = 100_000
"""Records that are remembered as audited; a larger export audits the others twice."""
REPORT_S: Final = 0.1

Report = Callable[[dict[str, Any]], None]
Target: TypeAlias = int | str | None
"""What a reference leads to: a resource of its collection by number, a ``fullUrl``, or nothing."""
PATIENT: Final = -1
"""The ``Target`` that is a collection's own Patient."""


@dataclass(slots=True, repr=False)
class _PatientRecords:
    """What this device reads of one patient."""

    resources: dict[bytes, bytes] = field(default_factory=dict)
    """Resources by their transaction, in causal order."""
    skeletons: dict[bytes, bytes] = field(default_factory=dict)
    files: list[tuple[bytes, FileName]] = field(default_factory=list)
    changed: set[bytes] = field(default_factory=set)
    """Retracted, or superseded by a later version."""

    def add(self, record: bytes, kind: str, raw: bytes) -> None:
        """Raises ``InvalidTransaction`` for a file record that is rubbish."""
        if kind == FILE_TYPE:
            self.files.append((record, read_file_record(raw)))
        elif kind == SKELETON_TYPE:
            self.skeletons[record] = raw
        elif "/" not in kind:
            self.resources[record] = raw


class Exporter:
    """Writes one node's readable records into a folder. Not for concurrent use."""

    def __init__(
        self,
        node: ExportsContext,
        folder: Path,
        report: Report,
        patient: bytes | None = None,
        without: Collection[Category] = (),
    ) -> None:
        self.files = 0
        self.resources = 0
        self.patients = 0
        self.bytes_out = 0
        self.changed_since = 0
        self.unreadable = {"patients": 0, "records": 0}
        self.left_out: list[dict[str, str]] = []
        self._node = node
        self._folder = folder
        self._patient = patient
        """The only one to export. No document is rebuilt then: it may hold other people."""
        self._without = without
        """The restricted categories that are left out of the one patient's export."""
        self._withheld: set[bytes] = set()
        """Her records in those categories, and the documents that are made of such records."""
        self._documents: list[set[bytes]] = []
        """The records of each of her imported documents."""
        self._statuses: dict[bytes, str] = {}
        """Of the patient in hand: the chart's status of each record whose own is outdated."""
        self._report = report
        self._shared_skeletons: dict[bytes, bytes] = {}
        """For the one patient: of documents about several, which say what her references mean."""
        self._names: set[str] = set()
        self._loose: dict[bytes, list[bytes]] = {}
        """By patient: records in no document of the same patient."""
        self._urls: dict[bytes, str] = {}
        """The ``fullUrl`` that a record came with: of such patients, and of every Patient."""
        self._lent: set[bytes] = set()
        """Records in a document that is kept with another patient, or in the directory."""
        self._named: dict[bytes, dict[bytes, Named]] = {}
        """By patient who has records in no document, and by record: what it is called."""
        self._directories: dict[bytes, ReferenceTargets] = {}
        self._members: dict[str, bytes] = {}
        """By ``Type/id``: the places and staff that the FHIR server offers without a record."""
        self._started = time.monotonic()
        self._reported = 0.0
        self._opened = 0

    @property
    def seconds(self) -> float:
        """Since the exporter was made."""
        return time.monotonic() - self._started

    async def run(self) -> None:
        """Export everything that can be read.

        Raises ``NotFound`` if the folder is not new, empty and writable, ``StorageError`` if
        the disk fails. Cancelled: the files written so far are whole.
        """
        await asyncio.to_thread(open_folder, self._folder)
        await self._node.catch_up()
        with self._node.reader.once() as audited:  # a collection reads its records a second time
            await self._export_all(audited)

    async def _export_all(self, audited: set[Audited]) -> None:
        subjects = self._node.patients.known() if self._patient is None else await self._only()
        self._members = {f"{e.type}/{e.id}": e.raw for e in known_to_ledger(self._node)}
        done = 0
        async for some in self._groups(subjects):
            async with self._node.reader.reading_each(chain(*filter(None, some.values()))):
                for subject, entries in some.items():
                    await self._export(subject, entries)
                    self._report_progress(done, len(subjects))
                    done += 1
            if len(audited) > AUDITED_KEPT:
                audited.clear()
        # Only now is it known what is in no document, also not in one of several patients.
        for subject, records in self._loose.items():
            await self._collect(subject, [record for record in records if record not in self._lent])
        self._report_progress(len(subjects), len(subjects), last=True)

    async def _only(self) -> list[bytes]:
        """The one patient's registrations. The staff and places that she may refer to are read."""
        assert self._patient is not None
        subject = directory_of(self._node)
        entries = await self._entries(subject) if subject else None
        async with self._node.reader.reading(entries or ()):
            history = await self._read(subject, entries) if subject else None
        if subject and history:
            await self._name(subject, history.resources, history.skeletons)
            self._directories[subject] = ReferenceTargets(self._named[subject])
            self._shared_skeletons = history.skeletons
        return list(linked_pseudonyms(self._node.state(), self._patient))

    def _report_progress(self, done: int, of: int, *, last: bool = False) -> None:
        if not last and self.seconds - self._reported < REPORT_S:
            return
        self._reported = self.seconds
        self._report(
            {
                "done": done,
                "of": of,
                "what": "patients",
                "resources": self.resources,
                "seconds": round(self.seconds, 1),
                "resources_per_s": round(self.resources / max(self.seconds, 0.001)),
            }
        )

    # --- reading ------------------------------------------------------------------------------

    async def _groups(
        self, subjects: Sequence[bytes]
    ) -> AsyncIterator[dict[bytes, Sequence[Entry] | None]]:
        """Yield a few patients at a time with their entries: one commit audits them all."""
        some, count = dict[bytes, Sequence[Entry] | None](), 0
        for subject in subjects:
            some[subject] = await self._entries(subject)
            count += len(some[subject] or ())
            if len(some) == PATIENTS_A_COMMIT or count >= RECORDS_A_COMMIT:
                yield some
                some, count = {}, 0
        yield some

    async def _entries(self, subject: bytes) -> Sequence[Entry] | None:
        """Everything about one patient; ``None`` if this device holds no key."""
        await yield_to_loop()
        await self._node.desk.find_parts(subject)
        try:
            self._node.patients._ring(subject)
        except Denied, NotFound:
            return None
        return self._node.patients.about(subject)

    async def _export(self, subject: bytes, entries: Sequence[Entry] | None) -> None:
        history = await self._read(subject, entries)
        if history is None:
            return
        is_directory = directory().raw in history.resources.values()
        self.patients += not is_directory
        placed: set[bytes] = set()
        for record, file in history.files if self._patient is None else ():
            placed |= await self._rebuild(history, record, file)
        self._note_documents(history)
        self._lent |= placed - history.resources.keys()
        elsewhere, raw = placed | history.changed, directory().raw
        self._loose[subject] = [
            record
            for record, resource in history.resources.items()
            if record not in elsewhere and resource != raw
        ]
        await self._note_names(subject, history, is_directory=is_directory)

    def _note_documents(self, history: _PatientRecords) -> None:
        for skeleton in (
            (self._shared_skeletons | history.skeletons).values() if self._without else ()
        ):
            with suppress(InvalidTransaction):
                self._documents.append({*read_skeleton(skeleton).record_ids})

    async def _note_names(
        self, subject: bytes, history: _PatientRecords, *, is_directory: bool
    ) -> None:
        """Keep what a collection's references may need."""
        if self._loose[subject] or is_directory or self._apart_entries(subject):
            await self._name(subject, history.resources, self._shared_skeletons | history.skeletons)
        if is_directory:
            self._directories[subject] = ReferenceTargets(self._named[subject])
        versions = {version.id for version, _ in self._node.people.versions(subject)}
        for skeleton in history.skeletons.values():
            with contextlib.suppress(InvalidTransaction):
                urls = skeleton_urls(skeleton).items()
                is_wanted = subject in self._named
                self._urls |= {e: url for e, url in urls if url and (is_wanted or e in versions)}

    async def _name(
        self, subject: bytes, resources: dict[bytes, bytes], skeletons: dict[bytes, bytes]
    ) -> None:
        named = self._named.setdefault(subject, {})
        firsts = {}
        async for record in self._node.desk.paced(resources, RECORDS_A_SLICE):
            firsts[record] = first_record_version(self._node.state(), record)
        size = sum(map(len, (*resources.values(), *skeletons.values())))
        named |= await self._node.desk.by_size(size, names_of_records, firsts, resources, skeletons)

    async def _collect(self, subject: bytes, records: list[bytes]) -> bool:
        """Write a patient's records that are in no document, and what others did for the patient,
        with the Patient they are about; whether there are any.
        """
        found = await self._apart(subject)
        if not records and not found:
            return False
        versions = [version.id for version, _ in self._node.people.versions(subject)]
        found |= await self._all_labelled(subject, [e for e in records if e not in versions])
        found = await self._as_charted(subject, found)
        who = await self._node.people.known(subject)
        who = who and await self._node.people.with_reported_death(subject, who)
        if not found and (who is None or set(versions).isdisjoint(records)):
            return False
        entries, targets = await self._with_targets(subject, found, who)
        size, url = sum(len(raw) for _, raw in entries), self._url_of(subject)
        contents = await self._node.desk.by_size(
            size, collection, entries, subject, who, url, targets
        )
        contents = _marked_redacted(contents) if self._without else contents
        await self._write(f"{subject.hex()}.json", contents, packed=False)
        self.resources += len(found) + bool(who)
        return True

    async def _as_charted(self, subject: bytes, found: dict[bytes, bytes]) -> dict[bytes, bytes]:
        """A patient's records with today's statuses, and without those that are not to leave."""
        charts = self._node.charts
        opened = await charts._open_for_view(subject)
        is_dated = not DATED.isdisjoint(each.kind for each in opened.items)
        standings = await charts._record_statuses(opened) if is_dated else {}
        self._statuses = {record: each.status for record, each in standings.items() if each.status}
        open_parts = self._withhold(opened.items, found)
        kept = {
            record: self._with_status(record, raw)
            async for record, raw in self._node.desk.paced(found.items(), RECORDS_A_SLICE)
            if record not in self._withheld
        }
        return kept | open_parts

    def _withhold(
        self, items: Sequence[TimelineItem], found: Container[bytes]
    ) -> dict[bytes, bytes]:
        """Note the records that stay behind. Returns what everybody must know of them."""
        restricted = [
            each
            for each in items
            if each.restriction in self._without and each.resource and each.kind != "Patient"
        ]
        self._withheld.update(each.id for each in restricted)
        self._withhold_documents([e.id for e in items if e.kind == "Composition" and e.id in found])
        return {e.id: e.open_part for e in restricted if e.open_part and e.id in found}

    def _withhold_documents(self, compositions: Sequence[bytes]) -> None:
        """A document's narrative repeats its entries, and cannot be cut without changing it."""
        touched = self._withheld.union(*(e for e in self._documents if e & self._withheld))
        for composition in (each for each in compositions if each in touched):
            self._withheld.add(composition)
            self._leave_out(composition.hex()[:16], say("this document has restricted entries"))

    def _with_status(self, record: bytes, resource: bytes) -> bytes:
        return restated(resource, self._statuses[record]) if record in self._statuses else resource

    def _url_of(self, patient: bytes) -> str:
        versions = (version.id for version, _ in self._node.people.versions(patient))
        return next(filter(None, map(self._urls.get, versions)), "")

    async def _all_labelled(self, subject: bytes, records: Sequence[bytes]) -> dict[bytes, bytes]:
        """Those of ``records`` that open here, read under one audit entry."""
        node, found = self._node, {}
        async with node.reader.reading(entries := [*filter(None, map(node.find, records))]):
            async for entry, opened in self._opening(subject, entries):
                if opened:
                    _, raw, category = opened
                    found[entry.id] = await node.desk.by_size(len(raw), _labelled, raw, category)
        return found

    async def _opening(
        self, subject: bytes, entries: Sequence[Entry]
    ) -> AsyncIterator[tuple[Entry, tuple[str, bytes, Category] | None]]:
        """Yield each of a patient's audited entries with what ``open_all`` makes of it."""
        for at in range(0, len(entries), RECORDS_A_SLICE):
            await yield_to_loop()
            some = entries[at : at + RECORDS_A_SLICE]
            opened = await open_all(self._node.opener, subject, some)
            for entry in some:
                yield entry, opened.get(entry.id)

    async def _labelled(self, record: bytes, resource: bytes) -> bytes:
        category = self._node.patients._category_of(self._node.find(record))
        resource = self._with_status(record, resource)
        return await self._node.desk.by_size(len(resource), _labelled, resource, category)

    async def _with_targets(
        self, subject: bytes, found: dict[bytes, bytes], who: bytes | None
    ) -> tuple[list[tuple[str, bytes]], list[dict[str, Target]]]:
        """A collection's entries, with those that they refer to; and where references lead:
        first the Patient's, then each entry's.
        """
        before = self._named.get(subject, {})
        await self._name(subject, {e: raw for e, raw in found.items() if e not in before}, {})
        by_size, named = self._node.desk.by_size, self._named.pop(subject)
        finder = await by_size(
            100 * len(named), ReferenceTargets, named, self._directories.values()
        )
        held = [*found.items()]
        known: dict[str, Target] = {named[e].target: at for at, e in enumerate(found)}
        targets = []
        patient = self._node.people.newest(subject) if who else b"", who or b"{}"
        for record, resource in chain([patient], held):  # it grows by what is referred to
            await self._give_way()
            names = await by_size(len(resource), finder.of, record, resource)
            for name in (each for each in names.values() if each not in known):
                known[name] = await self._target(name, subject, held)
            targets.append({written: known[name] for written, name in names.items()})
        return [(self._urls.get(record, ""), resource) for record, resource in held], targets

    async def _target(self, name: str, subject: bytes, held: list[tuple[bytes, bytes]]) -> Target:
        """Where a reference leads that means none of ``held``; what it needs is added to them."""
        kind, _, digits = name.partition("/")
        if name in self._members:
            held.append((b"", self._members[name]))
            return len(held) - 1
        if kind == "Patient" and len(digits) == 32:
            return await self._address_of(bytes.fromhex(digits), subject)
        record = self._current(bytes.fromhex(digits))
        if (entry := self._node.find(record) if record else None) is None:
            return None
        owner, url = entry.envelope.subject, self._urls.get(record, "")
        if any(record == version.id for version, _ in self._node.people.versions(owner)):
            return await self._address_of(owner, subject)
        return await self._held_or_cited(record, url, owner, subject, held)

    async def _held_or_cited(
        self, record: bytes, url: str, owner: bytes, subject: bytes, held: list[tuple[bytes, bytes]]
    ) -> Target:
        if (at := next((n for n, each in enumerate(held) if each[0] == record), None)) is not None:
            return at
        if owner not in self._directories and is_everywhere(url):
            return url  # it stands in an exported document
        # Another patient's record never comes into this one's file.
        is_allowed = (
            owner == subject or owner in self._directories
        ) and record not in self._withheld
        if not is_allowed or not (resource := await self._open(record)):
            return None
        held.append((record, await self._labelled(record, resource)))
        return len(held) - 1

    def _current(self, record: bytes) -> bytes:
        """The version of a record that holds; empty if none does."""
        state = self._node.state()
        versions = all_record_versions(state, record) if len(record) == 32 else []
        return next((each for each in reversed(versions) if not _is_changed(state, each)), b"")

    async def _address_of(self, patient: bytes, subject: bytes) -> Target:
        if patient == subject:
            return PATIENT
        who = await self._node.people.known(patient) if patient in self._loose else None
        return patient_url(who, patient, self._url_of(patient)) if who else None

    async def _collect_referred(self, subject: bytes) -> None:
        """Of a patient whose keys are not here: what came with a referral, or was written here."""
        entries, before = self._node.patients.about(subject), self.unreadable["records"]
        lent = [entry.id for entry in entries if self._node.opener.lent_records.key(entry)]
        if not await self._collect(subject, lent):
            self.unreadable["patients"] += 1
            self.unreadable["records"] = before  # the patient is counted, with all records

    def _apart_entries(self, subject: bytes) -> list[Entry]:
        known = [
            # A note under the pseudonym is a referral's addendum, and no record.
            *(each for each in self._node.patients.about(subject) if each.kind != RECORD_NOTE_TYPE),
            *self._node.timelines.apart.entries(subject),
        ]
        return [*{e.id: e for e in known if e.kind in self._node.timelines.apart.kinds}.values()]

    async def _apart(self, subject: bytes) -> dict[bytes, bytes]:
        """What others did for the patient: results of referrals, operations, answers, packs."""
        entries = self._apart_entries(subject)
        opened = {each.id: each for each in await self._node.timelines.apart.open(subject, entries)}
        self.unreadable["records"] += sum(entry.id not in opened for entry in entries)
        return {each.id: each.resource for each in without_withdrawn([*opened.values()])}

    async def _read(
        self, subject: bytes, entries: Sequence[Entry] | None
    ) -> _PatientRecords | None:
        """Open what ``_entries`` has found, once that is audited."""
        if entries is None:
            if not is_erased(self._node.state(), subject):
                await self._collect_referred(subject)
            return None
        history, former = _PatientRecords(), self._node.people.former(subject) if entries else ()
        async for entry, opened in self._opening(subject, entries):
            try:
                if opened:
                    history.add(entry.id, *opened[:2])
                elif body := await self._node.reader.must_open(entry):  # raises if it is closed
                    history.add(entry.id, body.type, body.resource)
            except (*REQUEST_ERRORS, DecodeError):
                self.unreadable["records"] += 1
        async for record in self._node.desk.paced(history.resources, RECORDS_A_SLICE):
            if record in former or _is_changed(self._node.state(), record):
                history.changed.add(record)
        return history

    async def _give_way(self) -> None:
        self._opened += 1
        if self._opened % RECORDS_A_SLICE == 0:
            await yield_to_loop()

    # --- writing ------------------------------------------------------------------------------

    async def _rebuild(self, history: _PatientRecords, record: bytes, file: FileName) -> set[bytes]:
        """Write one document as it came in; the records in it, none if it cannot be."""
        name = safe_name(file.name, packed=file.packed, instead=record.hex()[:16])
        skeleton = history.skeletons.get(file.skeleton)
        if skeleton is None:
            self._leave_out(name, "its skeleton cannot be opened with this device's keys")
            return set()
        try:
            ids = read_skeleton(skeleton).record_ids
        except InvalidTransaction:
            self._leave_out(name, "its skeleton is not one that this version reads")
            return set()
        resources = [await self._resource(history, found) for found in ids]
        closed = sum(resource is None for resource in resources)
        if closed:
            many = f"{closed} of its {counted_noun(len(ids), 'record')}"
            self._leave_out(name, f"{many} cannot be opened with this device's keys")
            return set()
        raws = [resource or b"" for resource in resources]
        contents = await self._node.desk.by_size(sum(map(len, raws)), join_bundle, skeleton, raws)
        await self._write(name, contents, packed=file.packed)
        self.resources += len(ids)
        self.changed_since += len(history.changed.intersection(ids))
        return set(ids)

    async def _resource(self, history: _PatientRecords, record: bytes) -> bytes | None:
        """A resource by its transaction, this patient's or another's."""
        return history.resources.get(record) or await self._open(record)

    async def _open(self, record: bytes) -> bytes | None:
        opened = await self._node.patients._opened(self._node.find(record))
        return opened[1] if opened else None

    def _leave_out(self, name: str, why: str) -> None:
        self.left_out.append({"file": name, "why": why})

    async def _write(self, name: str, contents: bytes, *, packed: bool) -> None:
        name = self._free(name)
        write = asyncio.to_thread(write_contents, self._folder, name, contents, packed=packed)
        self.bytes_out += await write
        self.files += 1

    def _free(self, name: str) -> str:
        """``name``, or with a number where two documents had the same."""
        head, dot, ending = name.rpartition("/")[2].partition(".")
        above = name[: len(name) - len(head + dot + ending)]
        for candidate in _numbered(above + head, dot + ending):
            if candidate.casefold() not in self._names:
                self._names.add(candidate.casefold())
                return candidate
        raise StorageError("no name is free")


def _numbered(head: str, ending: str) -> Iterator[str]:
    yield head + ending
    for number in range(2, 1_000_000):
        yield f"{head} ({number}){ending}"


def _is_changed(state: Readable, record: bytes) -> bool:
    row = record_row(state, record)
    return row is not None and (row.retracted or bool(row.superseded_by))


def _labelled(resource: bytes, category: Category | None) -> bytes:
    """A resource that others read: what is kept as a secret here says so."""
    if category is None or category not in KEPT:
        return resource
    members = parse_json(resource, "resource")
    made = with_category_label(members, category)
    return resource if made == members else encode_json(made)


# --- collection -------------------------------------------------------------------------------
# A patient's records that came from no file, as one FHIR bundle that can be read by itself. Rule:
# pure. The Patient stands first, and what is about the patient refers to that entry, whatever the
# record called the patient where it came from: so others, and this program, take it in again.


def collection(
    resources: Sequence[tuple[str, bytes]],
    pseudonym: bytes,
    who: bytes | None,
    url: str,
    targets: Sequence[Mapping[str, Target]] = (),
) -> bytes:
    """A bundle of ``resources``, each with its ``fullUrl`` or none, about the FHIR Patient ``who``,
    known elsewhere as ``url``. ``targets`` say where references lead: hers, then each one's.

    Without ``who``, which may be closed here, references to the patient stay as they are.
    """
    address = patient_url(who, pseudonym, url) if who else ""
    first = [(address, who)] if who else []
    # Made-up addresses stay as earlier versions made them, which called the patient by her own id.
    own_id = parse_json(who, "Patient").get("id") if who and not url else ""
    called = f"Patient/{own_id}" if own_id else address
    own = [(name, _about(raw, called)) for name, raw in resources]
    urls = [*_full_urls([*first, *own], pseudonym)]
    places = {**dict(enumerate(urls[len(first) :])), PATIENT: address}
    hers, *theirs = (_urls_of(each, places) for each in targets or [{}] * (1 + len(resources)))
    made = [_led(raw, "", hers) for _, raw in first]
    made += (_led(raw, address, led) for (_, raw), led in zip(resources, theirs, strict=True))
    entries = b",".join(
        b'{"fullUrl":' + msgspec.json.encode(url) + b',"resource":' + resource + b"}"
        for url, resource in zip(urls, made, strict=True)
    )
    return b'{"resourceType":"Bundle","type":"collection","entry":[' + entries + b"]}"


def _marked_redacted(bundle: bytes) -> bytes:
    """Tell a collection's receiver that categories are left out, whether or not she has any."""
    label = {"system": f"{HL7_CODE_SYSTEMS}v3-ObservationValue", "code": "REDACTED"}
    meta = b'"meta":' + msgspec.json.encode({"security": [label]})
    return bundle.replace(b'"type":"collection"', meta + b',"type":"collection"', 1)


def _urls_of(targets: Mapping[str, Target], places: Mapping[int, str]) -> dict[str, str | None]:
    return {written: places[to] if isinstance(to, int) else to for written, to in targets.items()}


def patient_url(who: bytes, pseudonym: bytes, url: str) -> str:
    """The ``fullUrl`` of a collection's Patient, who came in as ``url``."""
    if not url and not parse_json(who, "Patient").get("id"):
        return f"urn:uuid:{UUID(bytes=pseudonym)}"
    return next(_full_urls([(url, who)], pseudonym))


def _about(resource: bytes, address: str) -> bytes:
    members = parse_json(resource, "resource")
    led = led_to(members, address) if address else members
    return resource if led == members else encode_json(led)


def _led(resource: bytes, patient: str, urls: Mapping[str, str | None]) -> bytes:
    """A reference to nothing exported, as to a withdrawn result, becomes an identifier."""
    members = parse_json(resource, "resource")
    made = with_fasting_status(led_to(members, patient) if patient else members)
    resource = resource if made == members else encode_json(made)
    escaped = {e: msgspec.json.encode(url)[1:-1].decode() for e, url in urls.items() if url}
    resource = served_resources.led_to(resource, escaped)
    gone = {written for written, url in urls.items() if url is None}
    return by_identifier(resource, gone) if gone else resource


def _full_urls(entries: Sequence[tuple[str, bytes]], pseudonym: bytes) -> Iterator[str]:
    """FHIR wants a different ``fullUrl`` for each entry. One that is made up is the same in every
    export, so that a receiver knows the entry again.
    """
    seen = Counter[str]()
    for url, resource in entries:
        seen[url] += 1
        if url and seen[url] == 1:  # two documents may have called two things the same
            yield url
            continue
        members = parse_json(resource, "resource")
        own = members.get("id")
        name = f"{members.get('resourceType')}/{own}" if own else sha256(resource).hexdigest()
        seen[name] += 1
        yield made_up_url(sha256(pseudonym + f"{name} {seen[name]}".encode()).hexdigest())


# --- files ------------------------------------------------------------------------------------
# FHIR files on the disk: written where nothing is overwritten. `sources` finds and reads them.
# Rule: whatever the operating system says no to becomes one sentence. Files in clear are private to
# their owner (0600, folders 0700), and a name from a record never leaves the export folder.

PLAIN: Final = ".json"
PACKED: Final = ".json.gz"
NAME_BYTES_MAX: Final = 200
"""A file's name with what is added to it stays below the 255 that file systems allow."""
GZIP_LEVEL: Final = 6


def open_folder(folder: Path) -> None:
    """Make the folder for an export, or take one that is there and empty.

    Raises ``ConfigError`` if it has files, is no folder, or forbids writing.
    """
    if forbidden := forbidden_in(folder.name):
        raise Invalid(say("{0}: a file's name cannot contain {1}", folder, forbidden))
    try:
        if not folder.is_dir():
            folder.mkdir(mode=FOLDER_MODE)
            with suppress(OSError):  # most sticks keep no permissions
                make_private(folder)
        if any(folder.iterdir()):
            raise Conflict(say("{0} is not empty", folder), hint="name a new folder")
        probe = folder / ".p2pmed"
        probe.touch(mode=0o600)
        probe.unlink()
    except FileExistsError:
        raise Invalid(say("{0} is a file", folder), hint="name a new folder") from None
    except FileNotFoundError:
        raise NotFound(say("no folder {0}", folder.parent)) from None
    except OSError as error:
        raise disk_error(error, folder) from error


def safe_name(name: str, *, packed: bool, instead: str) -> str:
    """``name`` if it can only mean a file below the folder it is put in, else ``instead``.

    Names come from records, and records may come from others.
    """
    ending = PACKED if packed else PLAIN
    parts = name.split("/")
    fine = all(map(_is_safe, parts)) and name.lower().endswith(ENDINGS)
    return name if fine and len(parts) <= 32 else instead + ending


def _is_safe(part: str) -> bool:
    printable = not any(unicodedata.category(char)[0] == "C" for char in part)
    inside = part not in ("", ".", "..") and not forbidden_in(part)
    return printable and inside and len(part.encode()) <= NAME_BYTES_MAX


def write_contents(folder: Path, name: str, contents: bytes, *, packed: bool) -> int:
    """Write a new private file, packed if asked; bytes on the disk.

    Raises ``Invalid``, ``DiskFull`` or ``StorageError``; a file that is there is kept.
    """
    path = folder / name
    raw = gzip.compress(contents, GZIP_LEVEL, mtime=0) if packed else contents
    with raising_disk_errors(path):
        path.parent.mkdir(mode=FOLDER_MODE, parents=True, exist_ok=True)
        with closing(PartFile(path, os.O_CREAT | os.O_EXCL)) as file:
            file.write(raw)
    return len(raw)
