"""FHIR files into the ledger: sealed off the loop, signed in batches, resumable.

Order of writing, for each document: its patients' registrations, its other resources, and when
all of these are durable, its skeleton and its file record in one commit with the note that it is
complete. Each commit also notes what it wrote (``journal.py``), so that an import that was killed
finds that in already, and goes on.

Work that takes the CPU and no state (reading, splitting, deflating, sealing) runs in a thread
while the submission before it is written; at most ``IN_FLIGHT`` submissions wait for the disk,
and one document is read ahead, in a large import by a second process (``read_apart.py``).
Memory is that of a few documents, however many there are.

What a power cut may leave twice: pieces of one resource of more than ``PARTS_INLINE_MAX`` parts
(4 MiB), which nothing refers to.
"""

from __future__ import annotations

import asyncio
import time
from collections import Counter, deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Protocol

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import P2pmedError, StorageError
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.medical.exchange.fhir_files.import_writer import Counts, Writer
from p2pmed.medical.exchange.fhir_files.read_apart import Documents
from p2pmed.medical.exchange.fhir_files.sources import FoundFile, Reader
from p2pmed.medical.fhir.bundle_slices import refusal_with_hint
from p2pmed.medical.fhir.resources import read_skeleton
from p2pmed.medical.patient.importing import (
    THINGS,
    Document,
    ImportAnswers,
    ImportJournal,
    Memory,
    Persons,
    UnclearIdentity,
    UnknownPatient,
    from_own_system,
    journal_key,
    read_file_record,
)
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.erasure_rules import shreds
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.sentences import say
from p2pmed.values import Value, replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.closing.service import Closing
    from p2pmed.medical.patient.timelines import Timelines
    from p2pmed.medical.supply.medicines.service import Medicines

    class _ImportingContext(Records, Protocol):
        closing: Closing
        medicines: Medicines
        timelines: Timelines


REPORT_S: Final = 0.1
NAMED_MAX: Final = 20
"""Of one file that are named of those left out."""

Report = Callable[[dict[str, Any]], None]


class Refused(Value):
    """A file, or a line of one, that was not taken in, and why."""

    file: str
    """The file's name."""
    why: str
    """Why it was refused."""


@dataclass(slots=True, kw_only=True, repr=False)
class _ReadAhead:
    """A document read ahead."""

    file: FoundFile
    more: bool
    """It is a piece of a file, and another comes."""
    raw: bytes
    key: bytes
    document: Document | None
    """``None`` if the journal says that it is complete."""


class _Waiting(Value):
    """A file of which somebody is not known yet; of its refusal nothing that holds memory."""

    file: FoundFile
    why: str


class Importer:
    """Takes files into one node. Not for concurrent use."""

    def __init__(
        self,
        node: _ImportingContext,
        report: Report,
        answers: ImportAnswers | None = None,
        memory: Memory | None = None,
    ) -> None:
        self.counts = Counts()
        self.on_question: Callable[[str, bytes, UnclearIdentity], Awaitable[object]] = _pass_over
        """Is given the name and contents of a refused file on which a person can decide."""
        self.refused: list[Refused] = []
        self.left_out: list[Refused] = []
        """Lines and resources of files that were taken in without them."""
        self.misdated: list[Refused] = []
        self.other_patients: dict[bytes, None] = {}
        """The patients whom files were about besides ``ImportAnswers.patient``, if given."""
        self._node = node
        self._report = report
        self._answers = answers or ImportAnswers()
        self._journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))
        self._persons = Persons(node, self._journal, self._answers, memory)
        self._writer = Writer(node, self._journal, self._persons, self.counts)
        self._planner = self._writer.planner
        self._reader = Reader()
        self._documents = Documents(self._answers.server)
        self._in_already: list[FoundFile] = []
        self._unmet: Counter[str] = Counter()
        """By folder: files whose people were not met yet."""
        self._started = time.monotonic()
        self._reported = 0.0
        self._of = 0
        self._done = 0

    @property
    def seconds(self) -> float:
        """Since the importer was made."""
        return time.monotonic() - self._started

    async def run(self, files: Sequence[FoundFile]) -> None:
        """Take in ``files``; those that cannot be are in ``refused``, the others are kept.

        A file whose patient is unknown is tried again once others are in; if all that it has is a
        number which nobody has then either, its resources are about nobody. Raises
        ``StorageError`` if the disk fails. Cancelled: what is durable stays, and running again
        goes on from there.
        """
        note_saved_so_far(
            say("some of its entries"), say("send the same again: nothing is imported twice")
        )
        with closing(self._documents):
            await self._run(files)

    async def take(self, raw: bytes, name: str, *, framed: bool = True) -> None:
        """Take in one document that is in no file. Raises what ``run`` would list as refused.

        Unless ``framed``, only its resources are kept.
        """
        self._planner.keeps_frames = framed
        file, key = FoundFile(Path(name), name), self._key(raw)
        is_known = self._journal.is_complete(key) and not self._journal.has_faults(key)
        self._planner.all_are_in = self._persons.whole = True
        self._persons.look_again()
        document = None if is_known else await in_thread_if_large(len(raw), self._document, raw)
        note_saved_so_far(
            say("some of its entries"), say("send the same again: nothing is imported twice")
        )
        await self._take(_ReadAhead(file=file, more=False, raw=raw, key=key, document=document))

    async def who(self, raw: bytes) -> bytes | None:
        """The known patient whom a FHIR Patient means, if any. Raises ``UnclearIdentity``."""
        document = await in_thread_if_large(len(raw), self._documents.read, raw)
        await self._node.catch_up()
        self._persons.look_again()
        return await self._persons.find(self._key(raw), document, document.persons[0], "")

    async def learn_numbers(self) -> None:
        """Note the numbers of the patients who are new since the last import."""
        await self._persons.numbered(())

    def name_of(self, raw: bytes) -> str:
        """The journal's name for the person whom exactly this FHIR Patient means."""
        return f"{self._key(raw).hex()} 0"

    def _key(self, raw: bytes) -> bytes:
        return self._journal.document(b"own " + raw if self._answers.own else raw)

    def _document(self, raw: bytes) -> Document:
        document = self._documents.read(raw)
        return from_own_system(document) if self._answers.own else document

    async def _run(self, files: Sequence[FoundFile]) -> None:
        self._of = len(files)
        self._unmet.update(file.folder for file in files if file.has_people)
        waiting = await self._pass(sorted(files, key=_import_rank))
        self._persons.whole = True
        known = -1
        while waiting and known != self.counts.patients:
            known = self.counts.patients
            await self._learn({each.file.folder for each in waiting})
            waiting = await self._pass([each.file for each in waiting])
        if waiting:
            self._planner.all_are_in = True
            for each in await self._pass([each.file for each in waiting]):
                self.refused.append(Refused(each.file.name, each.why))
        self._report_progress(last=True)

    async def _learn(self, folders: set[str]) -> None:
        """Find out who is who in files that were in already: others of their export may speak of
        them by names that mean nobody elsewhere.
        """
        self._unmet.clear()
        some = [file for file in self._in_already if file.has_people]
        self._in_already = [file for file in some if file.folder not in folders]
        for file in some:
            if file.folder in folders:
                read = await self._read(file, again=True)
                if read.document is not None:
                    await self._planner.learn_people(read.key, read.document, file.folder)

    async def _pass(self, files: Sequence[FoundFile]) -> list[_Waiting]:
        """One walk; the files whose patients are not known yet."""
        waiting: list[_Waiting] = []
        left = deque(files)
        ahead: tuple[FoundFile, asyncio.Task[_ReadAhead]] | None = None
        try:
            while left or ahead:
                file, reading = ahead or self._start(left.popleft())
                ahead = None
                try:
                    read = await reading
                    if read.more:
                        left.appendleft(replace(file, piece=file.piece + 1))
                    if left:
                        ahead = self._start(left.popleft())
                    await self._take(read)
                except UnknownPatient as error:
                    waiting.append(_Waiting(file, _reference_notes(error)))
                    continue
                except StorageError:
                    raise
                except P2pmedError as error:
                    self.refused.append(Refused(file.name, refusal_with_hint(error)))
                    if isinstance(error, UnclearIdentity) and error.candidates:
                        await self.on_question(file.name, read.raw, error)
                self._done += 1
                self._report_progress()
        finally:
            if ahead:
                ahead[1].cancel()
                await asyncio.gather(ahead[1], return_exceptions=True)
        return waiting

    def _start(self, file: FoundFile) -> tuple[FoundFile, asyncio.Task[_ReadAhead]]:
        return file, asyncio.create_task(self._read(file))

    def _report_progress(self, *, last: bool = False) -> None:
        if not last and self.seconds - self._reported < REPORT_S:
            return
        self._reported = self.seconds
        counts = self.counts
        self._report(
            {
                "done": self._done,
                "of": self._of,
                "what": "files",
                "resources": counts.resources,
                "bytes_per_resource": counts.bytes_stored // max(counts.resources, 1),
                "seconds": round(self.seconds, 1),
                "resources_per_s": round(counts.resources / max(self.seconds, 0.001)),
            }
        )

    # --- reading ----------------------------------------------------------------------------

    async def _read(self, file: FoundFile, *, again: bool = False) -> _ReadAhead:
        contents = await asyncio.to_thread(self._reader.read, file)
        key = await asyncio.to_thread(self._key, contents.raw)
        known = self._journal.is_complete(key) and not self._journal.has_faults(key)
        document = None
        if again or not known:
            document = await asyncio.to_thread(self._document, contents.raw)
            if contents.more or self._done + 2 < self._of:
                self._documents.start_if_large(len(contents.raw))
        return _ReadAhead(
            file=file, more=contents.more, raw=contents.raw, key=key, document=document
        )

    async def _without_erased(self, document: Document, size: int) -> Document | None:
        """The journal is asked a few addresses at a time: a long file must not hold the loop."""
        names = [(name, "") for person in document.persons for name in person.names]
        erased = set()
        for number, each in enumerate(
            [*names, *await in_thread_if_large(size, document.addresses)], 1
        ):
            if number % 128 == 0:
                await yield_to_loop()
            if self._journal.was_erased(*each):
                erased.add(each)
        if not erased:
            return document
        return await in_thread_if_large(size, document.without_erased, lambda *each: each in erased)

    async def _take(self, read: _ReadAhead) -> None:
        file, document = read.file, read.document
        if document is None:
            self.counts.skipped += 1
            self.counts.erased += await was_erased(self._node, self._journal.file_record(read.key))
            self._in_already.append(file)
            # A new order may name what is in it.
            again = await self._read(file, again=True) if file.type in THINGS else None
            if again and again.document:
                known = self._planner.in_directory(again.document)
                self._writer.things.meet(again.document, file.folder, known)
            return
        if not self._answers.new:
            rest = await self._without_erased(document, len(read.raw))
            self.counts.erased += rest is not document
            if rest is None:
                self._unmet[file.folder] -= file.has_people and not read.more
                self.counts.skipped += 1
                return
            document = rest
        settled = self._unmet[file.folder] <= file.has_people
        try:
            plan = await self._planner.plan(read.key, document, file.folder, settled=settled)
        except UnknownPatient as error:
            # Once all patients are in, lines about unknown ones are left out.
            rest = document.without(error.outside, error.told) if self._planner.all_are_in else None
            if rest is None:
                raise
            document = rest
            plan = await self._planner.plan(read.key, document, file.folder)
        self._unmet[file.folder] -= file.has_people and not read.more
        self.left_out += _some(file, plan.document.bundle.faults)
        self.misdated += _some(file, plan.misdated)
        if self._journal.is_complete(read.key) and not plan.places:
            self.counts.skipped += 1
            return
        self.counts.resumed += self._journal.is_begun(read.key)
        await self._writer.write(plan, file)
        if named := self._answers.patient:
            meant = {
                named,
                *linked_pseudonyms(self._node.state(), named),
                self._journal.directory(),
            }
            self.other_patients |= dict.fromkeys(e for e in plan.subjects if e not in meant)
        self.counts.files += file.piece == 0
        self.counts.about_nobody += plan.about_nobody
        self.counts.bytes_in += len(read.raw)


async def _pass_over(name: str, raw: bytes, question: UnclearIdentity) -> None:
    """The file is only listed as refused."""


def _some(file: FoundFile, reported: Sequence[str]) -> list[Refused]:
    more = [f"and {len(reported) - NAMED_MAX} more"] if len(reported) > NAMED_MAX else []
    return [Refused(file.name, why) for why in (*reported[:NAMED_MAX], *more)]


def _import_rank(file: FoundFile) -> int:
    """People come first, then what others refer to."""
    return 0 if file.has_people else 1 if file.type in THINGS else 2


def _reference_notes(error: UnknownPatient) -> str:
    """Which references lead nowhere: for the person who has the file."""
    more = f"; and {len(error.told) - NAMED_MAX} more" if len(error.told) > NAMED_MAX else ""
    return "; ".join(error.told[:NAMED_MAX]) + f"{more}; {error.hint}"


async def was_erased(node: Records, file_record: bytes) -> bool:
    """Whether something was erased of the document that a file record makes complete."""
    entry = node.find(file_record)
    if entry is None or not shreds(node.state()):
        return False
    if entry.is_blank:
        return True
    reported = await node.patients._opened(entry, purpose=Purpose.UPKEEP)
    skeleton = node.find(read_file_record(reported[1]).skeleton) if reported else None
    if skeleton is None or skeleton.is_blank:
        return skeleton is not None
    named = await node.patients._opened(skeleton, purpose=Purpose.UPKEEP)
    records = read_skeleton(named[1]).record_ids if named else ()
    return any((record := node.find(each)) and record.is_blank for each in records)
