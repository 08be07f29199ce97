"""Who a page is about: the strip with name and allergy that stays in sight, and the record itself.

Rule: a page opens a record once, and everything on it is read from there.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import nullcontext
from typing import Any

from p2pmed.aio.threads import in_thread_if_many
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import DISPENSING_ROLES
from p2pmed.medical.catalogue.suitability import SexAndAge
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display import ResourceDescription
from p2pmed.medical.fhir.display.names import is_former_name, name_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.stored_summary import describe_person, telephones
from p2pmed.medical.fhir.display.values import data_text
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.allergies import DISAGREES, Allergies, allergies
from p2pmed.medical.pages.current_facts import is_listed, repeated_diagnosis
from p2pmed.medical.pages.hidden_parts import HiddenPart, hidden_part
from p2pmed.medical.patient.chart import (
    WITHDRAWN_MARKS,
    Chart,
    ContraindicationReason,
    death_source,
    fhir_date_range,
    other_place,
    spoken_age,
)
from p2pmed.medical.patient.chart.service import OpenedChart
from p2pmed.medical.patient.timelines.answers import TimelineItem
from p2pmed.medical.record.access.refused_work import RefusedWork, refused_of
from p2pmed.medical.record.cards import CardKind, fallback_number
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.node.roles import has_role
from p2pmed.values import Redacted, replace

Said = tuple[ResourceDescription, dict[str, Any]]
"""What a record says in words, and its members."""


class OpenedPatient(Redacted, kw_only=True):
    """A patient whose record a page has opened."""

    patient: bytes
    handle: str
    name: str
    """Empty if who it is is closed to this reader."""
    names: tuple[str, ...]
    """Other names that hold, such as the same in another script."""
    gender: str
    birth_date: str
    age: tuple[int, str] | None
    """How many years, months or days; ``None`` if nobody knows."""
    died: str
    """A FHIR date, ``yes``, or empty."""
    death_recorded_at: str = ""
    """The place that recorded the death, if that is another facility."""
    addresses: tuple[str, ...]
    phones: tuple[str, ...]
    numbers: Mapping[str, str]
    """The first identifier of each system."""
    cards: tuple[str, ...]
    """Numbers of cards that are not lost."""
    linked_phones: tuple[str, ...] = ()
    """The numbers that only a linked registration has."""
    had_card: bool = False
    """Then only custodians can make the next one."""
    is_erased: bool = False
    """The whole record was erased, and no linked registration is left to show."""
    has_closed_correction: bool = False
    """Whether newer details than these are behind the patient's passphrase."""
    refused: RefusedWork | None = None
    """What the county has refused of this clinic's entries about her."""
    hidden: HiddenPart = HiddenPart.NONE
    """What this reader cannot open, whether or not she has such entries."""
    allergies: Allergies
    opened: OpenedChart
    chart: Chart

    @property
    def items(self) -> tuple[TimelineItem, ...]:
        """The whole record, causes first, and what imports note beside it."""
        return self.opened.items

    @property
    def said(self) -> Mapping[bytes, Said]:
        """By record: what it says, for all that is open here."""
        return self.opened.said

    @property
    def who(self) -> SexAndAge:
        """Sex and age, by which diagnoses, tests and medicines are suggested."""
        return SexAndAge(self.gender, self.chart.age.youngest, self.chart.age.oldest)

    async def charts_on(self, node: Node, days: Iterable[str]) -> dict[str, Chart]:
        """Build the patient's chart as it was on each of these ISO dates, except today."""
        spans = {each: fhir_date_range(each) for each in days if each != str(self.chart.day)}
        return {
            each: await node.charts._build(self.opened, day=span[0])
            for each, span in spans.items()
            if span
        }

    def age_on(self, day: str) -> tuple[int, str] | None:
        """The patient's age on an ISO date, or her age today if ``day`` is not a date."""
        days = fhir_date_range(day)
        return spoken_age(self.birth_date, days[0]) if days else self.age

    @property
    def has_closed(self) -> bool:
        """Whether something is closed to this reader."""
        return self.opened.closed

    def records(self) -> Iterator[tuple[TimelineItem, dict[str, Any]]]:
        """Records that hold today, with their members; none is put into words."""
        members = self.opened.said.members
        current = (each for each in self.items if WITHDRAWN_MARKS.isdisjoint(each.marks))
        return ((each, members[each.id]) for each in current if each.id in members)

    def worded(self, item: TimelineItem) -> Said:
        """What a record says, and whether the patient objects."""
        described, members = self.said[item.id]
        if TimelineMark.DISPUTED in item.marks:
            described = replace(described, marks=(*described.marks, DISAGREES))
        return described, members

    def current(self, records: Iterable[tuple[TimelineItem, dict[str, Any]]]) -> Iterator[Said]:
        """Those of ``records`` that the list of what holds today shows, in words.

        Of a diagnosis that each visit repeats, only the last one is given.
        """
        last: dict[object, TimelineItem] = {}
        for item, members in (each for each in records if self.chart.holds(each[1])):
            key = repeated_diagnosis(members) or item.id, TimelineMark.DISPUTED in item.marks
            last.pop(key, None)
            last[key] = item
        for item in last.values():
            if is_listed(self.opened.said.members[item.id], self.chart):
                yield self.worded(item)


async def open_patient_for_page(
    node: Node, patient: bytes, handle: str, *, strip: bool = False, known_ms: int | None = None
) -> OpenedPatient:
    """Open the record of ``patient``. The reading is announced, as every reading is.

    For a page that shows the ``strip`` alone, the audit names only the records that it shows.
    ``known_ms``: the entries as this device had them then, under the name that is known now.
    """
    day, (opened, chart) = (
        clinic_today(node).isoformat(),
        await _opened(node, patient, strip, known_ms),
    )
    known = opened.registration
    who, demographics = describe_person(known, day), parse_json(known, "Patient")
    holding = [
        name_text(name)
        for name in json_objects(demographics.get("name"))
        if not is_former_name(name, day)
    ]
    birth_date = text_or_empty(demographics.get("birthDate"))
    death = await death_source(node, patient, opened.items) if opened.died else None
    person = OpenedPatient(
        patient=patient,
        handle=handle,
        name=who["name"],
        names=tuple(dict.fromkeys(name for name in holding if name and name != who["name"])),
        gender=who["gender"],
        birth_date=birth_date,
        age=spoken_age(birth_date, clinic_today(node)),
        died=opened.died,
        hidden=hidden_part(node, patient),
        death_recorded_at=other_place(node, death),
        addresses=tuple(filter(None, map(data_text, json_objects(demographics.get("address"))))),
        phones=tuple(telephones(demographics)),
        numbers={
            text_or_empty(each.get("system")): text_or_empty(each.get("value"))
            for each in reversed([*json_objects(demographics.get("identifier"))])
        },
        cards=tuple(
            fallback_number(card)
            for card, row in node.cards.known(patient).items()
            if not row.revoked and row.kind == CardKind.PATIENT
        ),
        had_card=bool(node.cards.known(patient)),
        is_erased=opened.erased and not (who["name"] or opened.said),
        has_closed_correction=node.people.has_closed_correction(patient),
        refused=refused_of(node, patient),
        allergies=Allergies(),
        opened=opened,
        chart=chart,
    )
    barred, phones = await _allergies(node, person), await _linked_phones(node, person)
    return replace(person, allergies=barred, linked_phones=phones)


async def _linked_phones(node: Node, person: OpenedPatient) -> tuple[str, ...]:
    others = sorted({each.patient for each in person.items} - {person.patient})
    details = [await node.people.details(each) for each in others]
    numbers = (each for raw in details if raw for each in telephones(parse_json(raw, "Patient")))
    return tuple(each for each in dict.fromkeys(numbers) if each not in person.phones)


async def _allergies(node: Node, person: OpenedPatient) -> Allergies:
    """Build a patient's allergy strip, marking the items from restricted records."""
    barred, on_list = person.chart.must_not_have, _on_list(person.chart)
    items = {each.id: each for each in person.items if each.id in on_list}
    others = (
        items[each.record]
        for each in barred.items
        if each.ground is not ContraindicationReason.ENTRY
    )
    restricted = await node.timelines.closed_among(others)
    found = await in_thread_if_many(
        len(items), allergies, barred, lambda e: person.worded(items[e.record])[0], restricted
    )
    if node.reader.is_by_patient() or node.desk.reads_records():
        return found
    return replace(found, to=tuple(dict.fromkeys(each.for_others for each in found.to)))


def _on_list(chart: Chart) -> set[bytes]:
    barred = chart.must_not_have
    return {each.record for each in (*barred.items, *barred.past, *barred.denials)}


async def _opened(
    node: Node, patient: bytes, strip: bool, known_ms: int | None
) -> tuple[OpenedChart, Chart]:
    """The audit names all of the record only for a page, and a role, that shows it."""
    is_whole = not strip and (
        node.reader.is_by_patient() or has_role(node.sessions, DISPENSING_ROLES)
    )
    with nullcontext() if is_whole else reads_to("select"):
        items = await node.timelines.held_items(
            patient, known_ms=known_ms, person=True, bundles=True
        )
        opened = await node.charts._open(patient, items, is_whole=known_ms is None)
    chart = await node.charts._build(opened)
    if not is_whole:
        on_list = _on_list(chart)
        shown = [node.find(e.id) for e in items if e.id in on_list or e.kind == "Patient"]
        shown += [entry for _, entry in node.people.versions(patient)]
        async with node.reader.reading({each.id: each for each in shown if each}.values()):
            await node.reader.reading(lines=[] if strip else [(patient, Category.GENERAL)])
    return opened, chart
