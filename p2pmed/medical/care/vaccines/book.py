"""The view of vaccinations: who was born when, and each dose that stands.

Lists come from the view. One person's card is read from the record itself, and audited so.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import date, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Denied, NotFound
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.vaccines.doses import Child, Dose, dose_of
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.stored_summary import describe_person, is_directory
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import without_files
from p2pmed.medical.patient.chart import fhir_date_range
from p2pmed.medical.record.access.bodies import open_all
from p2pmed.medical.record.access.refiled_categories import written_ms
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.names.search_terms import birth_as_written
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import first_record_version, record_row
from p2pmed.medical.record.timeline import rival_amendments
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

RECORDS: Final = frozenset({"record.add", "record.amend"})
NEW_DOSE_DAYS: Final = 60
"""A dose that is written down later than that is history. No vial is open for half as long."""
AT_ONCE: Final = 16
"""People put together before other tasks get their turn."""
_DOSE: Final = msgspec.msgpack.Decoder(Dose)


def _rows(record: OpenedRecord) -> Iterator[Row]:
    reported = record.written_ms
    if record.type == "Patient":
        yield "vaccine_person", birth_as_written(record.raw) or None, without_files(record.raw)
    elif dose := dose_of(record.raw, record=record.id, by_device=record.author, told=reported):
        first = DAY_ZERO + timedelta(
            days=reported // DAY_MS - NEW_DOSE_DAYS - 2
        )  # in any time zone
        is_new = dose.day is not None and dose.day >= first
        normalised: Any = replace(dose, products=sorted(dose.products))  # equal in every process
        yield "vaccine_dose", reported, is_new, msgspec.msgpack.encode(normalised)


DOSES: Final = View(
    name="doses",
    tables={
        "vaccine_person": "birth TEXT, resource BLOB",
        "vaccine_dose": "written_ms INT, is_new INT, dose BLOB",
    },
    indexes=("vaccine_person (birth)", "vaccine_dose (is_new, written_ms)"),
    record=_rows,
    categories=(
        Category.IMMUNIZATION,
        *sorted(RESTRICTED_CATEGORIES),
    ),  # a dose may be closed by hand
)


class VaccineBook:
    """For ``node.vaccines``. People who were never registered or seen here are on no list."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._known: dict[bytes, tuple[object, Child]] = {}
        """By person: the rows that a ``Child`` was made of, and that child."""

    def forget(self) -> None:
        """Drop what is in memory: the session is over, or something was erased."""
        self._known.clear()

    async def born_since(self, day: date) -> Sequence[Child]:
        """Everybody of this place who was born then or later, and whose name may be read here."""
        born = (
            "vaccine_person",
            "birth >= substr(?1, 1, 4) AND birth >= substr(?1, 1, length(birth))",
        )
        return await self._those(*born, day.isoformat())

    async def _sent_back(self, patient: bytes) -> list[Dose]:
        """The doses under a referral's key; a card may open more of them than the view has."""
        results = []
        with suppress(Denied, NotFound), reads_to("select"):
            results = await self._node.hooks.results(patient)
        doses = (
            dose_of(e.resource, record=e.id, by_device=e.author, told=written_ms(self._node, e.id))
            for e in results
            if e.kind == "Immunization"
        )
        return [*filter(None, doses)]

    async def vaccinated_since(self, since_ms: int) -> Sequence[Child]:
        """This place's patients for whom a dose was recorded since then; of the last weeks, without
        old doses that were copied or imported.
        """
        is_recent = since_ms >= self._node.desk.now_ms() - NEW_DOSE_DAYS * DAY_MS
        which = "is_new = 1" if is_recent else "is_new IN (0, 1)"
        return await self._those("vaccine_dose", f"{which} AND written_ms >= ?", since_ms)

    async def _those(self, table: str, where: str, value: object) -> Sequence[Child]:
        views, day = self._node.views, clinic_today(self._node)
        await views.refresh(DOSES)
        sql = f"""SELECT DISTINCT person FROM {table} CROSS JOIN registration USING (patient)
            WHERE ours AND {where}"""
        people = sorted(person for (person,) in views.query(DOSES, sql, (value,)))
        found = list[Child | None]()
        for at in range(0, len(people), AT_ONCE):
            if at:
                await yield_to_loop()
            some = people[at : at + AT_ONCE]
            who = self._by_person(some, "resource", "vaccine_person", "record")
            doses = self._by_person(some, "dose", "vaccine_dose", "written_ms, record")
            found += (self._stored(each, who[each], doses[each], day) for each in some)
        return [child.seen_on(day) for child in found if child]

    def _by_person(
        self, people: Sequence[bytes], column: str, table: str, order: str
    ) -> dict[bytes, list[Row]]:
        """Pseudonym and ``column`` of the rows under all registrations of each person."""
        sql = f"""SELECT person, patient, {column} FROM registration
            CROSS JOIN {table} USING (patient)
            WHERE person IN ({", ".join("?" * len(people))}) ORDER BY patient, {order}"""
        found: dict[bytes, list[Row]] = {each: [] for each in people}
        for row in self._node.views.query(DOSES, sql, people):
            found[row[0]].append(row[1:])
        return found

    def _stored(self, person: bytes, who: list[Row], doses: list[Row], day: date) -> Child | None:
        """A person with the doses of all registrations, under the first that opens here."""
        if not who:
            return None
        rows, held = (who, doses, day), self._known.get(person)
        if held is None or held[0] != rows:
            child = self._child(who[0][0], who[0][1], tuple(_DOSE.decode(raw) for _, raw in doses))
            deaths = (describe_person(raw)["died"] for _, raw in who)  # under any registration
            held = self._known[person] = rows, replace(child, died=next(filter(None, deaths), ""))
        return held[1]

    @reads_to("show")
    async def child(self, patient: bytes) -> Child | None:
        """One person, whose record somebody here looks at; ``None`` if who it is is closed here."""
        node = self._node
        await node.catch_up()
        for name in linked_pseudonyms(node.state(), patient):
            await node.desk.find_parts(name)
        doses, history = await self._doses_of(patient), node.people.versions(patient)
        async with node.reader.reading([*(entry for _, entry in history), *doses]):
            raw = await node.people.brief(history)
            if raw is None or is_directory(raw):
                return None
            given = [*await self._read(doses)]
        for name in linked_pseudonyms(node.state(), patient):
            if returned := await self._sent_back(name):
                given = sorted((*given, *returned), key=lambda each: each.told)
        return self._child(patient, raw, tuple(given)).seen_on(clinic_today(node))

    async def _doses_of(self, patient: bytes) -> list[Entry]:
        """Records of doses that stand, under all registrations of the person."""
        opener, found = self._node.opener, []
        for name in linked_pseudonyms(self._node.state(), patient):
            try:
                ring = opener.ring(name)
            except Denied, NotFound:
                continue
            async for entry in self._node.desk.paced(self._node.desk.about(name)):
                if entry.kind not in RECORDS or entry.is_blank:
                    continue
                state = self._node.state()
                row = record_row(state, entry.id)
                stands = (
                    row is not None and not row.retracted and not rival_amendments(state, entry.id)
                )
                category = opener.category_of(entry, ring) if stands else None
                if category in RESTRICTED_CATEGORIES:  # it may be a dose that was closed by hand
                    first = self._node.find(first_record_version(state, entry.id))
                    category = opener.category_of(first, ring) if first else None
                if category is Category.IMMUNIZATION:
                    found.append(entry)
        return found

    async def _read(self, entries: Sequence[Entry]) -> tuple[Dose, ...]:
        """What records of doses say."""
        found = list[Dose | None]()
        for name in dict.fromkeys(entry.envelope.subject for entry in entries):
            own = [entry for entry in entries if entry.envelope.subject == name]
            opened = await open_all(self._node.opener, name, own)
            for entry in own:
                if entry.id in opened:
                    raw, reported = opened[entry.id][1], entry.envelope.hlc >> 16
                    read = partial(dose_of, record=entry.id, by_device=entry.author, told=reported)
                    found.append(await self._node.desk.by_size(len(raw), read, raw))
        return tuple(filter(None, found))

    def _child(self, patient: bytes, raw: bytes, doses: tuple[Dose, ...]) -> Child:
        members, who = (
            parse_json(raw, "Patient"),
            describe_person(raw, clinic_today(self._node).isoformat()),
        )
        address = next(iter(json_objects(members.get("address"))), {})
        phones = [
            text_or_empty(each.get("value"))
            for each in json_objects(members.get("telecom"))
            if each.get("system") == "phone"
        ]
        row = patient_row(self._node.state(), patient)
        text = text_or_empty(address.get("text")) or ", ".join(
            map(text_or_empty, address.get("line") or ())
        )
        born = fhir_date_range(who["birth_date"])
        return Child(
            patient=patient,
            name=who["name"],
            birth_date=who["birth_date"] if born else "",
            born=(born[0], max(born[0], min(born[1], clinic_today(self._node)))) if born else None,
            gender=who["gender"],
            phone=", ".join(filter(None, phones)),
            address=text,
            village=text_or_empty(address.get("city")) or (row.catchment if row else "") or text,
            died=who["died"],
            doses=doses,
        )


def born_within(years: int, day: date) -> date:
    """The earliest birth date of somebody who is at most that old on ``day``."""
    return date(max(1, day.year - years), day.month, 1)
