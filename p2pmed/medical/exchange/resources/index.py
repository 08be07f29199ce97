"""The search index over the resources that the person who has the node unlocked may read.

Rule of this file: the index is made patient by patient of what can be opened, in the background
while somebody may ask for it, and follows what is written. Whoever asks about a patient waits for
that patient only. Making it is announced as upkeep (``spec/reads.md``, clause 2), or as a search;
what a search finds is opened, and announced, in the name of the requester.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import chain, islice
from typing import TYPE_CHECKING, Final

from p2pmed.medical.exchange.resources.index_table import IndexTable, Looked, in_memory
from p2pmed.medical.exchange.resources.ledgers import known_to_ledger
from p2pmed.medical.exchange.resources.reading import (
    changed_by,
    leave_ends_ms,
    read_record,
    read_some,
)
from p2pmed.medical.exchange.resources.record import Held, directory_of, person
from p2pmed.medical.exchange.resources.sealed_index import SealedIndex
from p2pmed.medical.fhir.display.stored import is_directory
from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.medical.record.access.people import entries_in

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.ports import Records

log = logging.getLogger("p2pmed.node")

PEOPLE_AT_ONCE: Final = 512
RECORDS_AT_ONCE: Final = 512
"""Told of together, when whole records are read."""
ROWS_A_SLICE: Final = 64
WAIT_S: Final = 5.0
"""For everybody's records, before a client is asked to come again."""
LOOK_S: Final = 0.05
REGISTERED: Final = "patient.register"
QUIET: Final = ("audit.", "index.", "match.", "record.part")
"""Kinds of transactions after which every patient's record says what it said before."""


class Index:
    """Resources by their values, for one node. ``node.resources``."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._changing = asyncio.Lock()
        self.begins: Final = lru_cache(4_096)(self._begins)
        self.table = IndexTable(self.begins, in_memory())
        self.forget()
        node.sessions.at_lock.append(self.forget)
        node.erasure.at_erasure.append(self._erase)

    def forget(self) -> None:
        """Drop the index from memory: the next session may be another person's."""
        self.table.close()
        self.table = IndexTable(self.begins, in_memory())
        self._place = SealedIndex(self._node)
        self.known: dict[tuple[str, str], Held] = {}
        """What is known of members and staff, by type and id."""
        self._filling: asyncio.Task[None] | None = None
        self._is_whole_wanted = False
        self._is_new = True
        self._has_erased = False
        self._changed: dict[bytes, dict[bytes, None]] = {}
        """By patient: resources that were written since they were looked at."""

    def _erase(self) -> None:
        self._place.delete()
        self._has_erased = True

    def _begins(self, day: int) -> int:
        try:
            return self._node.desk.days.begins_ms(day)
        except (OverflowError, ValueError):  # a year that no clock has
            return day * 86_400_000

    def is_lacking(self, patients: Iterable[bytes] | None) -> bool:
        """Whether a key to a record is missing: of ``patients``, or of anybody who was read."""
        lacking = self.table.lacking
        return bool(lacking if patients is None else lacking.intersection(patients))

    # --- following the ledger -----------------------------------------------------------------

    async def whole(self, patients: Iterable[bytes]) -> None:
        """Read all records of ``patients`` that can be opened. May be cancelled at any time."""
        async with self._changing:
            await self._hear()
            for patient in filter(None, (directory_of(self._node), *patients)):
                await self._take(patient)
            self._save()

    async def _take(self, patient: bytes, *, announced: bool = False) -> None:
        """Read what is missing of one record."""
        looked, changed = self.table.looked.get(patient), self._changed.get(patient)
        if looked is None or not looked.whole:
            if not self._node.patients.is_known(patient):
                self.table.forget(patient)
                self._changed.pop(patient, None)
                return
            await read_record(self._node, self.table, patient, announced=announced)
        elif changed:
            await read_some(self._node, self.table, patient, changed)
        self._changed.pop(patient, None)

    async def follow(self, patients: Iterable[bytes]) -> None:
        """Read again what was written about ``patients`` since it was read."""
        async with self._changing:
            await self._hear()
        known = self.table.looked
        await self.whole([each for each in patients if each in self._changed or each not in known])

    async def people(self) -> None:
        """Have the details of all patients. Raises ``RestError`` if that takes long; it goes on
        meanwhile, so that the client can ask again.
        """
        await self._soon(lambda: self.table.unknown)

    async def everybody(self) -> None:
        """The same for all records of all patients."""
        self._is_whole_wanted = True
        await self._soon(lambda: self.table.unread or self._changed)

    async def filled(self) -> None:
        """Have all records of all patients, however long it takes."""
        self._is_whole_wanted = True
        if filling := await self._fill(lambda: self.table.unread or self._changed):
            await asyncio.shield(filling)

    async def _soon(self, missing: Callable[[], object]) -> None:
        filling = await self._fill(missing)
        until = time.monotonic() + WAIT_S
        while filling and missing() and time.monotonic() < until:
            await asyncio.wait({filling}, timeout=LOOK_S)
            if filling.done():
                filling.result()
                return
        if filling is None or not missing():
            return
        read, known = len(self.table.looked), len(self._node.patients.known())
        raise RestError(
            503,
            f"search: {read} of {known} patients were looked at until now",
            hint="ask again in a minute; a search for one patient (patient=ID) need not wait, and "
            "with the header `Prefer: handling=lenient` you get what is found in these",
        )

    async def _fill(self, missing: Callable[[], object]) -> asyncio.Task[None] | None:
        """The task that reads what is ``missing``, if anything is."""
        async with self._changing:
            await self._hear()
        if missing() and (self._filling is None or self._filling.done()):
            self._filling = asyncio.create_task(self._read_all())
            # The client may be gone before it fails.
            self._filling.add_done_callback(_told)
        return self._filling if missing() else None

    async def _read_all(self) -> None:
        """Read who everybody is, then, if it is wanted, all records."""
        session = self._node.sessions.number
        with self._node.sessions.unattended():  # nobody asked to read these
            while session == self._node.sessions.number:
                async with self._changing:
                    if some := list(islice(self.table.unknown, PEOPLE_AT_ONCE)):
                        await self._read_people(some)
                    elif self._is_whole_wanted and (self.table.unread or self._changed):
                        await self._read_records()
                    else:
                        return
                    self._save()

    async def _read_people(self, patients: Sequence[bytes]) -> None:
        lives = self._node.people.lives(patients)
        async with self._node.reads.searched(entries_in(lives)):
            for number, (patient, life) in enumerate(lives.items()):
                if number % ROWS_A_SLICE == 0:
                    await asyncio.sleep(0)
                raw = self._node.people.read(life)
                if raw and not is_directory(raw):
                    self.table.add(patient, person(self._node, patient, raw))
                looked = Looked(
                    whole=False, lacking=raw is None, until_ms=leave_ends_ms(self._node, patient)
                )
                self.table.look(patient, looked)

    async def _read_records(self) -> None:
        """Read some of the records that were not read, or changed: many are told of together."""
        patients: list[bytes] = []
        entries: list[Entry] = []
        # What others refer to comes first.
        first = directory_of(self._node)
        for patient in chain([first] if first else (), self.table.unread, self._changed):
            patients.append(patient)
            entries += self._records(patient)
            if len(entries) >= RECORDS_AT_ONCE:
                break
        # What a forked log has beside the others is looked for patient by patient.
        is_plain = not any(lane.frozen for lane in self._node.desk.logs)
        async with self._node.reads.searched(entries if is_plain else ()):
            for patient in patients:
                await self._take(patient, announced=is_plain)

    def _records(self, patient: bytes) -> Iterator[Entry]:
        known = self.table.looked.get(patient)
        return iter(()) if known and known.whole else self._node.timelines.entries(patient)

    def _save(self) -> None:
        self.table.save(heard=not self._changed)

    async def _hear(self) -> None:
        """Drop what was changed since; it is read again when a search needs it."""
        self._node.sessions.must_be_open()
        await self._node.catch_up()
        is_about_members = self._is_new
        while self._is_new:
            await self._open()
        is_about_members |= self._follow()
        for patient in self.table.ended(self._node.opener.now_ms()):
            self.table.drop(patient)
        if is_about_members:
            self.table.drop(b"")
            self.known = {(each.type, each.id): each for each in known_to_ledger(self._node)}
            for each in self.known.values():
                self.table.add(b"", each)
        if self._has_erased or self.table.is_untidy:
            await self.table.purge()
        if self._has_erased:
            self._save()
            self._place.keep_key()
            self._has_erased = False

    async def _open(self) -> None:
        """Begin with what was read in earlier sessions of the same person."""
        session = self._node.sessions.number
        found = await self._place.open()
        if session != self._node.sessions.number:  # it is another person's
            found.close()
            self._node.sessions.must_be_open()
            return
        self.table.close()
        self.table = IndexTable(self.begins, found)
        if not self.table.heard:
            self.table.heard.update(self._node.desk.logs.frontier())
        for patient in self._node.patients.known():
            self.table.hear_of(patient)
        self._is_new = False

    def _follow(self) -> bool:
        """Drop patients whose records changed since; whether something was about no patient."""
        logs, heard = self._node.desk.logs, self.table.heard
        is_about_members = False
        for lane in logs:
            # What is not on the disk yet counts too: a permission may end with it. It comes again.
            start = heard.get(lane.key, 0)
            for entry in logs.entries(lane.key, start, lane.next_seq):
                patient = entry.envelope.subject
                is_about_members |= not patient
                if entry.kind == REGISTERED:
                    self.table.hear_of(patient)
                if patient not in self.table.looked or entry.kind.startswith(QUIET):
                    continue
                first = changed_by(self._node, entry)
                if first is None:
                    self.table.drop(patient)
                elif self.table.looked[patient].whole:
                    self._changed.setdefault(patient, {})[first] = None
            heard[lane.key] = lane.durable_next
        return is_about_members


def _told(task: asyncio.Task[None]) -> None:
    """Log that a task failed: requests that wait get the error, and the next begin it again."""
    if not task.cancelled() and (error := task.exception()):
        log.info("the index is not whole: %s", type(error).__name__)
