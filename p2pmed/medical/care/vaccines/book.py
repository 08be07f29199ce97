"""Vaccinated people of this place, kept in memory while the session is open.

Rule of this file: nothing of it is on the disk. A question reads the doses of those it is about
(small children, and patients with a recent dose), and afterwards only changed records: nothing is
opened of the many adults. Patients that were never registered or seen here are left out.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from datetime import date
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Denied
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.vaccines.doses import Child, Dose, dose_of
from p2pmed.medical.care.visits import NEW_DOSE_DAYS
from p2pmed.medical.clinic_time import today
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.display.stored import describe_person, is_directory
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.patient.chart import days_of
from p2pmed.medical.record.access.bodies import open_all
from p2pmed.medical.record.access.people import Life, entries_in
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.keyring import Category
from p2pmed.medical.record.links import person_of
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.records import record_row
from p2pmed.medical.record.shredding import shreds

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

RECORDS: Final = frozenset({"record.add", "record.amend"})
TELLING: Final = ("record.", "patient.", "access.", "facility.", "shred.", "emergency.")
"""Kinds after which a record says more or less, or opens."""
LINKING: Final = frozenset({"patient.link", "patient.unlink"})
LOOKED_BACK: Final = 5_000
"""Entries of each device of this place in which visitors are looked for."""
READ_TOGETHER: Final = 16
"""Patients whose readings are announced in one go."""
PAGE: Final = 256
AT_ONCE: Final = 8
"""Patients read before other tasks get their turn."""


class VaccineBook:
    """For ``node.vaccines``."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._reading = asyncio.Lock()
        self.forget()

    def forget(self) -> None:
        """The session is over."""
        self._known: dict[bytes, Child | None] = {}
        """Who was read, and has not changed since; ``None`` where who it is is closed here."""
        self._linked: dict[bytes, tuple[bytes, ...]] = {}
        """Of those who are registered several times, all registrations."""
        self._ends: dict[bytes, int] = {}
        """Of those who were read under a leave that ends, when it does."""
        self._followed: dict[Any, int] = {}
        """By author log, the first seq not looked at."""
        self._visitors: set[bytes] = set()
        """Of whom somebody here wrote a record, though they are registered elsewhere."""

    async def born_since(self, day: date) -> Sequence[Child]:
        """Everybody of this place who was born then or later, and whose name may be read here."""
        self._node.sessions.must_be_open()
        found = await self._node.search.born_since(day)
        return await self._those(found, of_all=False)

    async def vaccinated_since(self, since_ms: int) -> Sequence[Child]:
        """This place's patients who got a dose since then; may include others."""
        logs, agenda = self._node.desk.logs, self._node.visits.agenda
        if since_ms >= self._node.desk.now_ms() - NEW_DOSE_DAYS * DAY_MS:
            return await self._those(await agenda.vaccinated_since(since_ms), of_all=True)
        await self._node.catch_up()  # long ago: every patient with a new record
        found: dict[bytes, None] = {}
        for lane in list(logs):
            ours = agenda.is_ours(lane.key.author)
            for entry in _newest(logs, lane.key, lane.durable_next):
                if entry.envelope.hlc >> 16 < since_ms:
                    break
                if entry.kind in RECORDS and (ours or agenda.is_known(entry.envelope.subject)):
                    found[entry.envelope.subject] = None
        return await self._those(found, of_all=True)

    async def _those(self, patients: Iterable[bytes], *, of_all: bool) -> Sequence[Child]:
        """These people, each once; ``of_all``: also whom nobody registered or saw here."""
        await self._node.catch_up()
        async with self._reading:
            self._follow()
            state = self._node.state()
            wanted = dict[bytes, None]()
            async for each in _in_turns(patients):
                if each in self._known or of_all or self._is_ours(each):
                    wanted |= dict.fromkeys(self._linked.get(each) or person_of(state, each))
        while missing := [each for each in wanted if each not in self._known]:
            for at in range(0, len(missing), READ_TOGETHER):
                await self._know(missing[at : at + READ_TOGETHER])
                if len(missing) > READ_TOGETHER:
                    await self._node.sessions.give_way()
        known, day = self._known.get, today(self._node)
        return [
            child.seen_on(day) for each in wanted if (child := known(each)) and self._is_one(each)
        ]

    async def _know(self, patients: Sequence[bytes]) -> None:
        """Read a few; whoever asks about one child need not wait for all the others."""
        async with self._reading:
            some = [each for each in patients if each not in self._known]
            found = await self._taken(some)
            for each in some:
                self._known[each] = found.get(each)
                if ends := [g.row.until for g in self._node.opener.grants(each) if g.row.until]:
                    self._ends[each] = min(ends)
                if len(group := person_of(self._node.state(), each)) > 1:
                    self._linked[each] = group

    def _is_one(self, patient: bytes) -> bool:
        """Whether this is the first registration of the person, of those that open here."""
        others = self._linked.get(patient, ())
        return not any(each < patient and self._known.get(each) for each in others)

    async def child(self, patient: bytes) -> Child | None:
        """One person, whose record somebody here looks at; ``None`` if who it is is closed here."""
        await self._node.catch_up()
        found = (await self._opened([patient], Purpose.TREATMENT)).get(patient)
        return found.seen_on(today(self._node)) if found else None

    def forget_erased(self) -> None:
        """Something is erased: nothing stays in memory of whom it may be."""
        state = self._node.state()
        for patient in self._known:
            if any(shreds(state, each) for each in self._linked.get(patient, (patient,))):
                self._known[patient], self._ends[patient] = None, 0

    def _follow(self) -> None:
        """Forget of whom something came since last time, or whose leave has ended: they are read
        again when asked for.
        """
        now = self._node.opener.now_ms()
        for patient in [each for each, end in self._ends.items() if end <= now]:
            del self._ends[patient]
            self._known.pop(patient, None)
        logs, agenda, first = self._node.desk.logs, self._node.visits.agenda, not self._followed
        for lane in list(logs):
            end, ours = lane.durable_next, agenda.is_ours(lane.key.author)
            at = self._followed.get(lane.key, max(0, end - LOOKED_BACK))
            self._followed[lane.key] = end
            for entry in logs.entries(lane.key, at, end) if ours or not first else ():
                subject = entry.envelope.subject
                if ours and entry.kind in RECORDS:
                    self._visitors.add(subject)
                if not entry.kind.startswith(TELLING):
                    continue
                if not subject or entry.kind in LINKING:  # a facility's key, say, opens many
                    self._known.clear()
                    self._linked.clear()
                for each in self._linked.get(subject, (subject,)):
                    self._known.pop(each, None)

    def _is_ours(self, patient: bytes) -> bool:
        return patient in self._visitors or self._node.visits.agenda.is_known(patient)

    async def _taken(self, patients: Sequence[bytes]) -> dict[bytes, Child]:
        with self._node.sessions.unattended():  # nobody asked to read these
            purpose = Purpose.UPKEEP if len(patients) <= AT_ONCE else None
            return await self._opened(patients, purpose)

    async def _opened(
        self, patients: Sequence[bytes], purpose: Purpose | None
    ) -> dict[bytes, Child]:
        """Those whose name may be read here; no ``purpose``: a search."""
        node, state, found = self._node, self._node.state(), dict[bytes, Child]()
        lives, doses = dict[bytes, Life](), dict[bytes, list[Entry]]()
        async for patient in _in_turns(patients):
            if patient_row(state, patient) is not None:
                lives[patient] = node.people.versions(patient)
                doses[patient] = self._doses_of(state, patient)
        every = [*entries_in(lives), *(entry for several in doses.values() for entry in several)]
        reads = node.reads
        told = reads.announced(every, purpose=purpose) if purpose else reads.searched(every)
        async with told:
            async for patient in _in_turns(lives):
                raw = node.people.read(lives[patient])
                if raw is not None and not is_directory(raw):
                    found[patient] = self._child(patient, raw, self._read(doses[patient]))
        return found

    def _doses_of(self, state: Readable, patient: bytes) -> list[Entry]:
        """Records of doses that stand, under all registrations of the person."""
        opener, found = self._node.opener, []
        for name in person_of(state, patient):
            try:
                ring = opener.ring(name)
            except Denied:
                continue
            for entry in self._node.desk.logs.about(name):
                if entry.kind not in RECORDS or entry.is_blank:
                    continue
                row = record_row(state, entry.id)
                stands = row is not None and not row.retracted and not row.superseded_by
                if stands and opener.category_of(entry, ring) is Category.IMMUNIZATION:
                    found.append(entry)
        return found

    def _read(self, entries: Sequence[Entry]) -> tuple[Dose, ...]:
        """What records of doses say."""
        found = list[Dose | None]()
        for name in dict.fromkeys(entry.envelope.subject for entry in entries):
            own = [entry for entry in entries if entry.envelope.subject == name]
            opened = open_all(self._node.opener, name, own)
            for entry in own:
                if entry.id in opened:
                    raw, told = opened[entry.id][1], entry.envelope.hlc >> 16
                    found.append(dose_of(raw, record=entry.id, by_device=entry.author, told=told))
        return tuple(filter(None, found))

    def _child(self, patient: bytes, raw: bytes, doses: tuple[Dose, ...]) -> Child:
        members, who = (
            parse(raw, "Patient"),
            describe_person(raw, today(self._node).isoformat()),
        )
        address = next(iter(objects(members.get("address"))), {})
        phones = [
            plain(each.get("value"))
            for each in objects(members.get("telecom"))
            if each.get("system") == "phone"
        ]
        row = patient_row(self._node.state(), patient)
        text = plain(address.get("text")) or ", ".join(map(plain, address.get("line") or ()))
        born = days_of(who["birth_date"])
        return Child(
            patient=patient,
            name=who["name"],
            birth_date=who["birth_date"] if born else "",
            born=(born[0], max(born[0], min(born[1], today(self._node)))) if born else None,
            gender=who["gender"],
            phone=", ".join(filter(None, phones)),
            address=text,
            village=plain(address.get("city")) or (row.catchment if row else "") or text,
            died=who["died"],
            doses=doses,
        )


def born_within(years: int, day: date) -> date:
    """The earliest birth date of somebody who is at most that old on ``day``."""
    return date(max(1, day.year - years), day.month, 1)


def _newest(logs: Any, lane: Any, end: int) -> Iterator[Entry]:
    """The entries of an author log, the newest first."""
    for last in range(end, 0, -PAGE):
        yield from reversed(list(logs.entries(lane, max(0, last - PAGE), last)))


async def _in_turns(patients: Iterable[bytes]) -> AsyncIterator[bytes]:
    """Each of them, with other tasks in between."""
    for number, patient in enumerate(patients, 1):
        yield patient
        if number % AT_ONCE == 0:
            await asyncio.sleep(0)
