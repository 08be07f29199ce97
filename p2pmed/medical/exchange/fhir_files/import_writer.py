"""The writing half of an import: a planned document into the ledger, in signed batches.

The order is such that a kill may come after any write. All categories are decided first, and a
stored entry is restricted before the record that restricts it. Then come what is withdrawn, the
registrations with their secret details, the other resources, and last each patient's current
medicines together. Their findings need the stored chart, so a row says that they are owed
(``follow_ups.py``). When all is durable, the skeleton and the file record go in one commit with the
note that the document is complete.
Sealing runs in a thread while the submission before it is written; at most
``IN_FLIGHT`` submissions wait for the disk.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import batched, chain
from typing import TYPE_CHECKING, Any, Final, Protocol

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Denied, NotFound
from p2pmed.ledger.drafts import Draft, LocalRows
from p2pmed.medical.exchange.fhir_files.left_follow_ups import finish_follow_ups
from p2pmed.medical.exchange.fhir_files.sources import FoundFile
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.patient.importing import (
    IMPORTED,
    ImportJournal,
    ImportJournalRow,
    Persons,
    Plan,
    Planner,
    Things,
    following_up,
)
from p2pmed.medical.patient.importing.file_record import FileName, file_record
from p2pmed.medical.record.access.record_category import record_sealer, with_chosen_category
from p2pmed.medical.record.access.returned_records import (
    CORRECTED,
    referral_for_return,
    result_drafts,
    returned_entry,
    sealed_result,
)
from p2pmed.medical.record.arriving_resources import ArrivingResource
from p2pmed.medical.record.drafts import record_drafts
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import RecordDraft
from p2pmed.medical.record.retractions import amendment, retraction, sealed_ahead
from p2pmed.medical.supply.medicines.imported_orders import may_be_current
from p2pmed.values import MutableStruct

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.closing.service import Closing
    from p2pmed.medical.patient.timelines import Timelines
    from p2pmed.medical.supply.medicines.service import Medicines

    class _WritingContext(Records, Protocol):
        closing: Closing
        medicines: Medicines
        timelines: Timelines


BATCH_MAX: Final = 240
"""Transactions of one submission; ``Node.submit_drafts`` takes a few more."""
BATCH_BYTES_MAX: Final = 4 * 1024 * 1024
"""Resources sealed in one go."""
PARTS_INLINE_MAX: Final = 64
"""A record of more parts is written part by part, before its submission."""
PATIENT_DRAFTS: Final = 6
"""What a registration counts for in a batch: it is several transactions."""
TOGETHER_MAX: Final = 200
"""Current medicines of one patient that are written in one submission, however full it is."""
PART_BYTES: Final = 56 * 1024
"""Sealed, a resource is hardly ever longer; so much of it surely fits a part of 64 KiB."""
IN_FLIGHT: Final = 2
SEALING_BYTES: Final = 2_048
"""What sealing any record costs, as bytes of a long one."""

Notes = dict[bytes, list[bytes]]
"""By patient, the details that name a secret."""
Sealing = tuple[Resource, Callable[[Resource], RecordDraft]]


class Counts(MutableStruct):
    """What an import did."""

    files: int = 0
    patients: int = 0
    resources: int = 0
    """What was written."""
    known: int = 0
    """What was in already."""
    newer: int = 0
    """What took an older version's place."""
    withdrawn: int = 0
    """Records taken out, for they were entered in error or deleted where they are from."""
    about_nobody: int = 0
    """Resources that name no patient who is known: they are in no timeline."""
    records: int = 0
    bytes_in: int = 0
    bytes_stored: int = 0
    skipped: int = 0
    erased: int = 0
    """Files of which something was erased here, and stays so."""
    resumed: int = 0
    closed: int = 0
    """Patients written whose details name a secret: all who read their records see it."""
    still_pregnant: int = 0
    """Open entries that speak for a pregnancy which the import ended in a closed category."""
    warned: int = 0
    """Medicines and vaccines that got a warning, which is on the day's list."""


class Writer:
    """Writes the documents of one import."""

    def __init__(
        self, node: _WritingContext, journal: ImportJournal, persons: Persons, counts: Counts
    ) -> None:
        self.planner = Planner(node, journal, persons, self.count)
        self.things = Things(journal)
        self._node, self._journal = node, journal
        self._counts = counts
        self._flight: deque[asyncio.Task[list[Receipt]]] = deque()

    async def write(self, plan: Plan, file: FoundFile) -> None:
        """Write all that ``plan`` says; cancelled, what is durable stays."""
        try:
            await self._write(plan, file)
        finally:
            for task in self._flight:
                task.cancel()
            await asyncio.gather(*self._flight, return_exceptions=True)
            self._flight.clear()

    async def _write(self, plan: Plan, file: FoundFile) -> None:
        await yield_to_loop()  # planning ended with passes over the whole document
        plan.ids.update((i, step.record) for i, step in enumerate(plan.steps) if step.record)
        await self._must_have_role(plan)
        self._counts.warned += await finish_follow_ups(self._node, plan.rings)
        notes = await self._split_secrets(plan)
        await self._decide(plan)
        left = plan.places
        self._counts.resources += len(left)
        self._counts.known += len(plan.resources) - len(left)
        with following_up(self._node.desk, await self._followed(plan), is_file=True):
            await self._retract(plan)
            await self._announce_deaths(plan)
            await self._write_resources(plan, notes)
            await self._close_pregnancies(plan, left)
            await self._review_medicines(plan, left)
            await self._node.hooks.follow_readings(record for _, record in _gone(plan))
        await self._finish(plan, file)  # last: a document that is noted as complete is skipped

    async def _followed(self, plan: Plan) -> dict[bytes, list[bytes]]:
        """The patients for whom writing is not all, each with the records that give way."""
        found, now_ms = dict[bytes, list[bytes]](), self._node.desk.now_ms()
        async for at in self._node.desk.paced(plan.places):
            resource = plan.resources[at]
            if resource.category in RESTRICTED_CATEGORIES or may_be_current(resource, now_ms):
                found[plan.subjects[at]] = []
        for patient, record in _gone(plan):
            found.setdefault(patient, []).append(record)
        found.pop(self._journal.directory() or b"", None)
        return found

    async def _write_resources(self, plan: Plan, notes: Notes) -> None:
        resources = plan.resources
        for places in _batches(await self._groups(plan), resources):
            seal = [i for i in places if i not in plan.new and not self._goes_back(plan, i)]
            jobs = [self._job(plan, resources[i], plan.subjects[i]) for i in seal]
            size = sum(len(job[0].raw) + SEALING_BYTES for job in jobs)
            sealed = await self._node.desk.by_size(size, _seal_all, jobs)
            await self._submit_resources(plan, places, dict(zip(seal, sealed, strict=True)), notes)
        await self._settle()
        for index, step in enumerate(plan.steps):
            if step.like >= 0:
                plan.ids[index] = plan.ids[step.like]

    async def _groups(self, plan: Plan) -> list[Sequence[int]]:
        """The places in the order of writing; no kill comes between those of one group.

        A patient's current medicines are last, with the sender's warnings: they are judged once,
        against each other and against all else that the file says.
        """
        first, last = list[Sequence[int]](), dict[bytes, list[int]]()
        now_ms = self._node.desk.now_ms()
        async for at in self._node.desk.paced(plan.places):
            resource = plan.resources[at]
            is_judged = resource.type == "DetectedIssue" or may_be_current(resource, now_ms)
            if is_judged and len(resource.raw) < PART_BYTES:
                last.setdefault(plan.subjects[at], []).append(at)
            else:
                first.append((at,))
        together = (batched(each, TOGETHER_MAX, strict=False) for each in last.values())
        return [*first, *chain.from_iterable(together)]

    async def _close_pregnancies(self, plan: Plan, new: Sequence[int]) -> None:
        """``_decide`` has restricted what it could; this counts what stays open."""
        secrets: dict[bytes, list[Resource]] = {}
        for index in (
            each for each in new if plan.resources[each].category in RESTRICTED_CATEGORIES
        ):
            secrets.setdefault(plan.subjects[index], []).append(plan.resources[index])
        for patient, written in secrets.items():
            stay = await self._node.closing.close_pregnancies(patient, written, only_recent=True)
            self._counts.still_pregnant += len(stay)

    async def _review_medicines(self, plan: Plan, new: Sequence[int]) -> None:
        """Let the safety checks see each patient's new medicines, once her record is whole."""
        places, medicines = dict[bytes, list[int]](), dict[bytes, list[Resource]]()
        async for at in self._node.desk.paced(new):
            places.setdefault(plan.subjects[at], []).append(at)
            if (resource := plan.resources[at]).type.startswith(("Medication", "Immunization")):
                medicines.setdefault(plan.subjects[at], []).append(resource)
        medicines.pop(self._journal.directory() or b"", None)
        async for patient, resources in self._node.desk.paced(medicines.items(), 16):
            records = {plan.ids[at] for at in places[patient]}
            warned = await self._node.medicines.review_arrived(patient, resources, records)
            self._counts.warned += warned

    async def _split_secrets(self, plan: Plan) -> Notes:
        """Take what names a secret out of the new Patients, into notes.

        A known patient's are written now, before her details lose it; a new one's are returned.
        """
        details, notes = self._node.patients._secret_details, Notes()
        people = [i for i in plan.places if i in plan.people]
        async for at in self._node.desk.paced(people, 16):
            if (patient := plan.subjects[at]) not in plan.frameless:
                plan.resources[at], some = await details.split(plan.resources[at], patient)
                notes.setdefault(patient, []).extend(some)
        for patient in notes.keys() - {plan.subjects[index] for index in plan.new}:
            self._counts.closed += bool(await details.write_notes(patient, notes.pop(patient)))
        return notes

    async def _decide(self, plan: Plan) -> None:
        """Give each resource its final category, before anything is written in the open."""
        new = {plan.subjects[index] for index in plan.new}
        entries, found = plan.document.bundle.entries, dict[bytes, list[ArrivingResource]]()
        async for at in self._node.desk.paced(plan.places):
            patient, resource = plan.subjects[at], plan.resources[at]
            arriving = ArrivingResource(
                place=at,
                # Of a new patient, the file is all the context that there is.
                resource=with_chosen_category(resource, resource.category)
                if patient in new
                else resource,
                url=entries[at].full_url or "",
                supersedes=plan.steps[at].supersedes,
            )
            found.setdefault(patient, []).append(arriving)
        async for patient, some in self._node.desk.paced(found.items(), 16):
            if patient in new:
                filed = await self._node.closing.with_pregnancy_ends(patient, some, is_new=True)
            else:
                filed = await self._node.closing.with_record(patient, some)
                with suppress(Denied, NotFound):  # without keys, its results go back by referral
                    plan.rings[patient] = self._node.opener.ring(patient)  # they may have changed
            for each, resource in zip(some, filed, strict=True):
                plan.resources[each.place] = resource

    async def _must_have_role(self, plan: Plan) -> None:
        """Raise ``Denied`` if the file ends or changes an order that its importer may not."""
        records: dict[bytes, list[bytes]] = {}
        for patient, record in _gone(plan):
            records.setdefault(patient, []).append(record)
        async for patient in self._node.desk.paced(list(records), 16):
            await self._node.patients._must_have_role(patient, records[patient])

    async def _retract(self, plan: Plan) -> None:
        """Take out what was entered in error, or deleted, where it is from."""
        drafts = [
            retraction(self._node, record, patient, reason=IMPORTED)
            for patient, record in plan.withdrawn
        ]
        drafts += (draft for each in plan.along for draft in each.drafts)
        rows = [row for each in plan.along for row in each.rows]
        for at in range(0, len(drafts), BATCH_MAX):
            local = (lambda _: rows) if rows and at + BATCH_MAX >= len(drafts) else None
            self.count(await self._node.submit_drafts(drafts[at : at + BATCH_MAX], local=local))
        self._counts.withdrawn += len(drafts)

    async def _announce_deaths(self, plan: Plan) -> None:
        """Tell the village of deaths that stand only in Patients which change nobody's details."""
        async for index in self._node.desk.paced(plan.people, 16):
            if index in plan.new or plan.steps[index].supersedes:
                continue
            raw = plan.resources[index].raw
            if receipt := await self.planner.way_back.announce_death(plan.subjects[index], raw):
                self.count([receipt])
                self._counts.resources += 1

    def _goes_back(self, plan: Plan, index: int) -> bool:
        """Whether a resource is sealed under a referral's key, or replaces one that is."""
        subject, category = plan.subjects[index], plan.resources[index].category
        lacks_key = subject in plan.frameless and referral_for_return(self._node, subject, category)
        return bool(lacks_key or returned_entry(self._node, plan.steps[index].supersedes))

    async def _result(self, plan: Plan, index: int, before: int) -> list[Draft]:
        node, patient, resource = self._node, plan.subjects[index], plan.resources[index]
        if old := plan.steps[index].supersedes:
            self._counts.newer += 1
            new = await sealed_ahead(node, old, resource, patient)
            return amendment(
                node, old, resource, patient, reason=CORRECTED, before=before, sealed=new
            )
        referral = node.opener.lent_records.way_back(patient)
        ahead = await sealed_result(node, patient, referral, resource)
        return result_drafts(node, patient, referral, resource, before=before, ahead=ahead)

    def _job(self, plan: Plan, resource: Resource, subject: bytes) -> Sealing:
        return resource, record_sealer(self._node, subject, plan.rings[subject])

    async def _submit_resources(
        self, plan: Plan, places: Sequence[int], sealed: dict[int, RecordDraft], notes: Notes
    ) -> None:
        drafts: list[Draft] = []
        ends: dict[int, int] = {}
        for index in places:
            subject, refs = plan.subjects[index], plan.refs[plan.subjects[index]]
            if index in plan.new:
                resource, ring = plan.resources[index], plan.rings[subject]
                ahead = await self._node.patients._sealed_person(resource, subject, ring)
                drafts += self._node.patients._registration(
                    resource, subject, ring=ring, before=len(drafts), ahead=ahead
                )
                await yield_to_loop()  # each takes a millisecond or two
            elif index not in sealed:
                drafts += await self._result(plan, index, len(drafts))
            else:
                before, supersedes = len(drafts), plan.steps[index].supersedes
                if supersedes:
                    status = self._node.consent.standing(subject) if index in plan.people else ()
                    refs = self._node.consent.refs(subject, supersedes, *status)
                    self._counts.newer += 1
                drafts += await self._record(
                    sealed[index], subject, refs, before=before, supersedes=supersedes
                )
            ends[index] = len(drafts) - 1
            if index in plan.new and notes.get(subject):
                self._counts.closed += 1
                drafts += self._node.patients._secret_details.first_notes(
                    subject, notes[subject], plan.rings[subject], before=len(drafts)
                )

        def local(ids: Sequence[bytes]) -> list[ImportJournalRow]:
            done = {index: ids[end] for index, end in ends.items()}
            plan.ids.update(done)
            return self.planner.written(plan, done)

        await self._submit(drafts, local)
        self._counts.patients += sum(index in plan.new for index in places)

    async def _record(
        self,
        sealed: RecordDraft,
        subject: bytes,
        refs: tuple[bytes, ...],
        *,
        before: int,
        supersedes: bytes = b"",
    ) -> list[Draft]:
        """Drafts of one record; the many parts of a very long one are written at once."""
        if len(sealed.parts) <= PARTS_INLINE_MAX:
            return record_drafts(
                sealed, subject, refs, before=before, supersedes=supersedes, reason=IMPORTED
            )
        part_ids: list[bytes] = []
        for start in range(0, len(sealed.parts), PARTS_INLINE_MAX):
            parts = sealed.parts[start : start + PARTS_INLINE_MAX]
            drafts = [Draft(body=part, subject=subject, refs=refs) for part in parts]
            receipts = await self._node.submit_drafts(drafts)
            self.count(receipts)
            part_ids += [receipt.id for receipt in receipts]
        whole = (
            sealed.amended(supersedes, IMPORTED, part_ids) if supersedes else sealed.added(part_ids)
        )
        return [Draft(body=whole, subject=subject, refs=refs)]

    async def _finish(self, plan: Plan, file: FoundFile) -> None:
        """The skeleton, the file record, and the note that the document is complete."""
        home, refs = plan.home, plan.refs[plan.home]
        if plan.frameless:  # an export cannot put this document together again
            await self.planner.remember_people(plan)
            if plan.people:
                await self._node.desk.flush()
            return
        ids = [plan.ids[index] for index in range(len(plan.ids))]
        build = partial(plan.document.bundle.skeleton, ids)
        jobs = [self._job(plan, await asyncio.to_thread(build), home)]
        skeleton = (await asyncio.to_thread(_seal_all, jobs))[0]
        drafts = await self._record(skeleton, home, refs, before=0)
        names = len(drafts)

        def name(made: Sequence[bytes]) -> Any:
            named = FileName(name=file.name, packed=file.packed, skeleton=made[names - 1])
            resource, seal = self._job(plan, file_record(named), home)
            return seal(resource).added()

        await self.planner.remember_people(plan)
        self.things.meet(plan.document, file.folder, plan.ids.items())
        named = self.things.rows(plan, file.folder)

        def local(made: Sequence[bytes]) -> list[ImportJournalRow]:
            return [*self.planner.complete(plan, made[names - 1 :]), *named]

        await self._submit([*drafts, Draft(body=name, subject=home, refs=refs)], local)
        await self._settle()

    async def _submit(self, drafts: list[Draft], local: LocalRows) -> None:
        """Hand a submission to the node; waits only while too many are on their way."""
        while len(self._flight) >= IN_FLIGHT:
            await self._land()
        task = asyncio.create_task(self._node.submit_drafts(drafts, local=local))
        self._flight.append(task)

    async def _settle(self) -> None:
        """Wait until all that was submitted is durable."""
        while self._flight:
            await self._land()

    async def _land(self) -> None:
        self.count(await self._flight.popleft())
        await self._node.views.keep_up()  # the import waits for its entries, and not the next visit

    def count(self, receipts: Sequence[Receipt]) -> None:
        """Add what was written to the counts."""
        self._counts.records += len(receipts)
        self._counts.bytes_stored += sum(len(receipt.entry.raw) for receipt in receipts)


def _gone(plan: Plan) -> list[tuple[bytes, bytes]]:
    """Patient and id of the records that a document withdraws or replaces."""
    replaced = ((plan.subjects[i], e.supersedes) for i, e in enumerate(plan.steps) if e.supersedes)
    return [*plan.withdrawn, *replaced]


def _batches(groups: Iterable[Sequence[int]], resources: Sequence[Resource]) -> Iterator[list[int]]:
    """Places of resources that are sealed and submitted together."""
    batch: list[int] = []
    drafts = size = 0
    for group in groups:
        length = sum(len(resources[place].raw) for place in group)
        needs = 1 + len(group) + length // PART_BYTES
        if batch and (drafts + needs > BATCH_MAX or size + length > BATCH_BYTES_MAX):
            yield batch
            batch, drafts, size = [], 0, 0
        batch += group
        least = PATIENT_DRAFTS if resources[group[0]].type == "Patient" else 1
        drafts += needs if needs > 2 else least
        size += length
    if batch:
        yield batch


def _seal_all(jobs: Sequence[Sealing]) -> list[RecordDraft]:
    """Runs in a thread: touches nothing but its arguments."""
    return [seal(resource) for resource, seal in jobs]
