"""Who may be on a list of the day: worked out from the records as they come, on this disk only.

Rule of this file: everything here can be thrown away and worked out again. What it holds of a
patient is sealed under a key of this device that opens with its session; in clear stands a
pseudonym and the day from which on it is worth a look. A cursor for each log is staged with the
rows it speaks of.

Rows of ``Space.LOCAL``, after ``day.``:

====  ============================  ===========================================================
key   nothing                       the key, wrapped to this device (``day_key.py``)
log   author log (48)               the first seq not read (8)
who   patient (16)                  the day (4), then the sealed facts (``facts.py``)
due   day (4) + patient (16)        nothing
end   time (8) + patient (16)       nothing: a leave to read ends then, and all is read again
chk   nothing                       nothing: rows of versions without ``end`` were looked through
not   patient (16)                  nothing: some of it is closed; 1: never here, so not read
dos   first byte of patients (1)    sealed: which of them were vaccinated (``vaccinated.py``)
gone  number of a certificate (8)   the device that withdrew it
====  ============================  ===========================================================
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import Locked
from p2pmed.functions.hooks import Erased
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.visits.day_key import PREFIX, DayKey
from p2pmed.medical.care.visits.facts import Fact, What, facts_of, kept
from p2pmed.medical.care.visits.lists import Row, expected_for, listed_from, rows_of
from p2pmed.medical.care.visits.unfinished import FORMS, NOBODY, WITHHELD
from p2pmed.medical.care.visits.vaccinated import Vaccinated
from p2pmed.medical.record.access.bodies import open_all
from p2pmed.medical.record.consent import Purpose, grants
from p2pmed.medical.record.keyring import Category
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.records import RecordAmend, RecordRetract, record_row
from p2pmed.mesh.membership import member
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

CURSOR: Final = PREFIX + b"log"
WHO: Final = PREFIX + b"who"
DUE: Final = PREFIX + b"due"
ENDS: Final = PREFIX + b"end"
CHECKED: Final = PREFIX + b"chk"
CLOSED: Final = PREFIX + b"not"
STRANGER: Final = b"\x01"
GONE: Final = PREFIX + b"gone"
WITHDRAWN: Final = "certificate-"
"""How the reason begins for which a certificate is taken back; its number follows."""
NEVER: Final = 2**32 - 1

RECORDS: Final = frozenset({"record.add", "record.amend"})
TAKEN_BACK: Final = frozenset({"record.retract", "record.shred", "shred.receipt"})
OPENING: Final = ("patient.", "access.", "facility.", "emergency.")
"""Kinds after which something may be read that was closed."""
CLOSING: Final = frozenset({"access.revoke", "emergency.close"})
"""Kinds after which something may be closed that was read."""
SLICE: Final = 256
AT_ONCE: Final = 8
"""Patients read before other tasks get their turn."""
SOON: Final = 2_048
"""So many entries are read while somebody waits; more, beside other work."""
PATIENCE_S: Final = 0.1
SOON_DAYS: Final = 10
"""Who misses a day is on a list by then."""
YEAR_MS: Final = 400 * 86_400_000
"""What is older is on no list."""


class Agenda:
    """For ``node.visits``."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._key = DayKey(node)
        self._vaccinated = Vaccinated(node, self._key)
        self._reading: asyncio.Task[None] | None = None
        self._rows: dict[bytes, tuple[bytes, int, tuple[Row, ...]]] = {}
        """By patient: the sealed row and the day that they were worked out from."""
        self.changed: dict[bytes, None] = {}
        """Patients of whom something came that is no record: who they are, or who may read."""

    def forget(self) -> None:
        """The session is over: nothing of it stays open."""
        self._key.forget()
        self._vaccinated.forget()
        self._rows.clear()
        if self._reading is not None:
            self._reading.cancel()
            self._reading = None

    def forget_rows(self) -> None:
        """Something is erased: no text that was worked out stays in memory."""
        self._rows.clear()

    # --- reading what came ------------------------------------------------------------------

    async def refresh(self) -> int:
        """Read what the logs got since last time; how many entries are left, if it takes long.

        May be cancelled: the reading goes on by itself.
        """
        self._node.sessions.must_be_open()
        await self._node.catch_up()
        if not await self._is_read():  # by a reading that began before the newest entries came
            return self._left()
        self._reading = asyncio.create_task(self._read_all())
        return 0 if await self._is_read() else self._left()

    async def _is_read(self) -> bool:
        """Wait for the reading that is under way, if there is one; whether it has ended."""
        reading = self._reading
        if reading is None:
            return True
        patience = self._node.sessions.patience(PATIENCE_S)
        await asyncio.wait([reading], timeout=None if self._left() <= SOON else patience)
        if not reading.done():
            return False
        self._reading = None
        if reading.cancelled():
            raise Locked("the session ended meanwhile", hint="unlock again: `p2pmed unlock`")
        reading.result()
        return True

    def _left(self) -> int:
        disk = self._node.desk.disk
        return sum(
            lane.durable_next - _number(disk.get(Space.LOCAL, CURSOR + lane.key.to_bytes()))
            for lane in self._node.desk.logs
        )

    async def _read_all(self) -> None:
        node, disk = self._node, self._node.desk.disk
        self._key.open()
        with node.sessions.unattended():  # nobody asked to read these
            await self._read_ended()
            for lane in list(node.desk.logs):
                name = CURSOR + lane.key.to_bytes()
                at, end = _number(disk.get(Space.LOCAL, name)), lane.durable_next
                while at < end:
                    until = min(end, at + SLICE)
                    await self._take(list(node.desk.logs.entries(lane.key, at, until)))
                    at = until
                    disk.stage(Space.LOCAL, name, at.to_bytes(8, "big"))
                    await self._pause()
        await node.desk.flush()

    async def _read_ended(self) -> None:
        """Read again those whose facts were read under a leave that has ended by now."""
        disk, opener = self._node.desk.disk, self._node.opener
        if disk.get(Space.LOCAL, CHECKED) is None:
            for number, patient in enumerate(
                [who for who, _ in rows_under(disk, Space.LOCAL, WHO)]
            ):
                given = grants(self._node.state(), patient)
                if any(each.row.revoked or each.row.until for each in given):
                    disk.stage(Space.LOCAL, ENDS + bytes(8) + patient, b"")
                if number % SLICE == 0:
                    await asyncio.sleep(0)
            disk.stage(Space.LOCAL, CHECKED, b"")
        now = opener.now_ms()
        names = (name for name, _ in rows_under(disk, Space.LOCAL, ENDS))
        ended = takewhile(lambda name: _number(name[:8]) <= now, names)
        due = [name for name in ended if opener.hand(name[8:]) is None]
        for at in range(0, len(due), SLICE):
            some = due[at : at + SLICE]
            await self._read({}, {name[8:]: None for name in some})
            for name in some:
                disk.stage(Space.LOCAL, ENDS + name, None)

    def _note_end(self, patient: bytes) -> None:
        """Note when the leave ends under which a patient is read now; a card's, when it is gone."""
        opener = self._node.opener
        ends = [grant.row.until for grant in opener.grants(patient) if grant.row.until]
        if opener.hand(patient) is not None:
            ends.append(0)
        if ends:
            name = ENDS + min(ends).to_bytes(8, "big") + patient
            self._node.desk.disk.stage(Space.LOCAL, name, b"")

    async def _pause(self) -> None:
        await (self._node.sessions.give_way() if self._left() > SOON else asyncio.sleep(0))

    async def _take(self, entries: Sequence[Entry]) -> None:
        """Note what some entries of one log say."""
        disk, records = self._node.desk.disk, dict[bytes, list[Entry]]()
        whole: dict[bytes, None] = {}
        oldest = self._node.desk.now_ms() - YEAR_MS
        for entry in entries:
            patient = entry.envelope.subject
            if entry.kind in RECORDS and not entry.is_blank and entry.envelope.hlc >> 16 > oldest:
                ours = self.is_ours(entry.author)
                if ours and disk.get(Space.LOCAL, CLOSED + patient) == STRANGER:
                    whole[patient] = None
                elif ours or self.is_known(patient):
                    records.setdefault(patient, []).append(entry)
                else:
                    disk.stage(Space.LOCAL, CLOSED + patient, STRANGER)
            elif entry.kind in TAKEN_BACK:
                whole[patient] = self.changed[patient] = None
                self._note_withdrawn(entry)
            elif entry.kind.startswith(OPENING):
                self.changed[patient] = None
                closes = entry.kind in CLOSING and disk.get(Space.LOCAL, WHO + patient)
                if closes or disk.get(Space.LOCAL, CLOSED + patient) == b"":
                    whole[patient] = None
        await self._read(records, whole)

    async def know(self, patient: bytes) -> None:
        """Read the record of somebody who was never here, and is here now."""
        if self._node.desk.disk.get(Space.LOCAL, CLOSED + patient) == STRANGER:
            await self._read({}, {patient: None})
            await self._node.desk.flush()

    def is_ours(self, author: bytes) -> bool:
        """Whether a device is of this place."""
        state = self._node.state()
        own, other = member(state, self._node.key), member(state, author)
        at_home = own is not None and other is not None and own.place == other.place != ""
        return author == self._node.key or at_home

    def is_known(self, patient: bytes) -> bool:
        """Whether somebody was registered or seen here: of others nothing is read."""
        if self._node.desk.disk.get(Space.LOCAL, WHO + patient) is not None:
            return True
        row = patient_row(self._node.state(), patient)
        return row is not None and self.is_ours(row.author)

    async def _read(self, records: dict[bytes, list[Entry]], whole: Mapping[bytes, None]) -> None:
        """Note what ``records`` say, by patient; of patients in ``whole``, read every record."""
        for patient in whole:
            about = self._node.desk.logs.about(patient)
            records[patient] = [e for e in about if e.kind in RECORDS and not e.is_blank]
        if not records:
            return
        every = [entry for several in records.values() for entry in several]
        async with self._node.reads.announced(every, purpose=Purpose.UPKEEP):
            patients = list(records)
            for at in range(0, len(patients), AT_ONCE):
                if at:
                    await self._pause()
                some = patients[at : at + AT_ONCE]
                known = self.facts([patient for patient in some if patient not in whole])
                for patient in some:
                    if patient in whole:
                        self._node.desk.disk.stage(Space.LOCAL, CLOSED + patient, None)
                        self._vaccinated.drop(patient)
                    self._keep(patient, self._noted(known.get(patient, ()), records[patient]))

    def _note_withdrawn(self, entry: Entry) -> None:
        body = self._node.body(entry)
        if isinstance(body, RecordRetract) and body.reason.startswith(WITHDRAWN):
            with contextlib.suppress(ValueError):
                number = bytes.fromhex(body.reason.removeprefix(WITHDRAWN).partition("-")[0])
                self._node.desk.disk.stage(Space.LOCAL, GONE + number, entry.author)

    def withdrawn(self, number: bytes) -> bytes | None:
        """The device that withdrew the certificate of this number, or ``None``."""
        return self._node.desk.disk.get(Space.LOCAL, GONE + number)

    def _noted(self, facts: Sequence[Fact], entries: Sequence[Entry]) -> tuple[Fact, ...]:
        """``facts`` of a patient with those that ``entries`` add, and without what they replace."""
        again = {entry.id for entry in entries}  # a reading may have been cut off
        state, found = self._node.state(), [fact for fact in facts if fact.record not in again]
        read: dict[bytes, tuple[str, bytes, Category]] = {}
        if entries:
            read = open_all(self._node.opener, entries[0].envelope.subject, entries)
        for entry in entries:
            body = self._node.body(entry) if entry.kind == "record.amend" else None
            if isinstance(body, RecordAmend):
                found = [fact for fact in found if fact.record != body.supersedes]
            row = record_row(state, entry.id)
            if row is not None and (row.retracted or row.superseded_by):
                continue
            opened = read.get(entry.id)
            if opened is None or row is None:
                closed = CLOSED + entry.envelope.subject
                self._node.desk.disk.stage(Space.LOCAL, closed, b"")
                continue
            if opened[0] == "Patient":
                self.changed[entry.envelope.subject] = None
                found = [fact for fact in found if fact.what is not What.DIED]
            told, mine = entry.envelope.hlc >> 16, self.is_ours(row.author)
            if opened[0] == "Immunization":
                self._vaccinated.note(entry.envelope.subject, opened[1], told)
            found += facts_of(opened[1], record=entry.id, told=told, mine=mine)
        return kept(found, self._node.desk.days.this_day())

    # --- what is known ----------------------------------------------------------------------

    async def vaccinated_since(self, since_ms: int) -> list[bytes]:
        """The patients with a dose recorded since then; waits until all is read."""
        while await self.refresh():
            if self._reading is not None:
                await asyncio.wait([self._reading])
        return self._vaccinated.since(since_ms)

    def facts(self, patients: Iterable[bytes]) -> dict[bytes, tuple[Fact, ...]]:
        """What matters of some patients, by patient; nothing of those of whom nothing does."""
        disk = self._node.desk.disk
        raws = {each: disk.get(Space.LOCAL, WHO + each) for each in patients}
        return dict(self._opened({each: raw[4:] for each, raw in raws.items() if raw}))

    def rows(self, today: int) -> dict[bytes, tuple[Row, ...]]:
        """Where patients stand today, by patient."""
        disk, found = self._node.desk.disk, dict[bytes, tuple[Row, ...]]()
        news: dict[bytes, bytes] = {}
        until = today.to_bytes(4, "big")
        for name, _ in rows_under(disk, Space.LOCAL, DUE):
            if name[:4] > until:
                break
            raw = disk.get(Space.LOCAL, WHO + name[4:]) or b""
            held = self._rows.get(name[4:])
            if held is not None and held[:2] == (raw, today):
                found[name[4:]] = held[2]
            elif raw:
                news[name[4:]] = raw
        for patient, facts in self._opened({each: raw[4:] for each, raw in news.items()}):
            rows = tuple(rows_of(facts, today))
            self._rows[patient] = (news[patient], today, rows)
            found[patient] = rows
        return found

    def expected(self, day: int) -> dict[bytes, str]:
        """Who is to come on a day, and why."""
        found = []
        for name, _ in rows_under(self._node.desk.disk, Space.LOCAL, DUE):
            if int.from_bytes(name[:4], "big") > day + SOON_DAYS:
                break
            found.append(name[4:])
        why = {patient: expected_for(facts, day) for patient, facts in self.facts(found).items()}
        return {patient: text for patient, text in why.items() if text is not None}

    def _keep(self, patient: bytes, facts: tuple[Fact, ...]) -> None:
        disk, today = self._node.desk.disk, self._node.desk.days.this_day()
        before = disk.get(Space.LOCAL, WHO + patient)
        if before is not None:
            disk.stage(Space.LOCAL, DUE + before[:4] + patient, None)
        if not facts:
            disk.stage(Space.LOCAL, WHO + patient, None)
            return
        self._note_end(patient)
        due = listed_from(facts, today)
        day = (NEVER if due is None else due).to_bytes(4, "big")
        sealed = self._key.sealed(patient, msgspec.msgpack.encode(facts))  # some thirty lines
        disk.stage(Space.LOCAL, WHO + patient, day + sealed)
        if due is not None:
            disk.stage(Space.LOCAL, DUE + day + patient, b"")

    def _opened(self, sealed: Mapping[bytes, bytes]) -> Iterator[tuple[bytes, tuple[Fact, ...]]]:
        for patient, raw in self._key.opened(sealed):
            yield patient, msgspec.msgpack.decode(raw, type=tuple[Fact, ...])


def _number(raw: bytes | None) -> int:
    return int.from_bytes(raw or b"", "big")


def forget_day(disk: Disk, patient: bytes, *, wholly: bool) -> None:
    """Drop what is known of ``patient``, of whom something was erased, and unfinished forms; what
    is left of the record is read again. What waits for the card goes only if the patient is
    erased ``wholly``.
    """
    raw = disk.get(Space.LOCAL, WHO + patient)
    if raw is not None:
        disk.stage(Space.LOCAL, DUE + raw[:4] + patient, None)
        disk.stage(Space.LOCAL, WHO + patient, None)
    for rest, _ in list(rows_under(disk, Space.LOCAL, FORMS + patient)):
        if wholly or not rest.startswith(WITHHELD):
            disk.stage(Space.LOCAL, FORMS + patient + rest, None)
    for rest, _ in list(rows_under(disk, Space.LOCAL, FORMS + NOBODY)):  # any may name the patient
        disk.stage(Space.LOCAL, FORMS + NOBODY + rest, None)


def erase(erased: Erased) -> None:
    """Delete the day's rows and unfinished forms of an erased patient."""
    if erased.losing_keys:
        forget_day(erased.disk, erased.patient, wholly=erased.wholly)
