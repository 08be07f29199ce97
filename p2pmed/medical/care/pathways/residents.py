"""The view behind the programmes' lists: each patient's age, illnesses, forms and moves."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from datetime import date
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from p2pmed.aio.threads import in_thread_if_many
from p2pmed.functions.views import OpenedRecord, Row, View
from p2pmed.medical.care.pathways.programmes import (
    Contact,
    Resident,
    contact_in,
    illness_codes,
    move_in,
)
from p2pmed.medical.catalogue import diagnosis_in, shipped_catalogue
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.display.stored_summary import death_of, describe_person
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.closed_places import closed_places, is_at
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.patients import patient_row

if TYPE_CHECKING:
    from p2pmed.medical.care.pathways.context import PathwaysContext
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.chart import OpenedChart

_CONTACT: Final = msgspec.msgpack.Decoder(Contact)


class Stored(NamedTuple):
    """Rows of the view's tables, each beginning with its person."""

    people: tuple[Row, ...]
    illnesses: tuple[Row, ...]
    forms: tuple[Row, ...]
    moves: tuple[Row, ...]


def _rows(record: OpenedRecord) -> Iterator[tuple[Any, ...]]:
    if record.type not in ("Patient", "Condition", "QuestionnaireResponse", "Task", "Immunization"):
        return
    members, here = parse_json(record.raw, "record"), record.ours or record.taken_over
    if record.type == "Patient":
        yield "resident", text_or_empty(members.get("birthDate")), death_of(members), here
    elif here and (move := move_in(members)):
        yield "resident_move", move[0].toordinal(), move[1]
    elif contact := contact_in(members, here=here):
        yield "resident_form", msgspec.msgpack.encode(contact)
    elif record.type == "Condition":
        codes = [each.replace(".", "") for each in diagnosis_in(shipped_catalogue(), members).codes]
        yield "resident_illness", json.dumps(codes), record.raw


RESIDENTS: Final = View(
    name="residents",
    tables={
        "resident": "born TEXT, died TEXT, here INT",
        "resident_move": "day INT, at INT",
        "resident_form": "contact BLOB",
        "resident_illness": "codes TEXT, resource BLOB",
    },
    record=_rows,
    ours_only=True,
)


def stored_rows(node: Records, codes: Collection[str]) -> Stored:
    """Load residents' health data from the database, filtering their illnesses by code prefix.

    Those are the ones whose codes begin with one of ``codes``, and those without any: the view
    knows the starter catalogue, and the county's may code their words.
    """

    def rows(table: str, columns: str, where: str = "1", *values: str) -> tuple[Row, ...]:
        sql = f"""SELECT person, {columns} FROM {table} JOIN registration USING (patient)
            WHERE {where} ORDER BY patient, record"""  # noqa: S608 (only our own names)
        return tuple(node.views.query(RESIDENTS, sql, values))

    has_code = " OR ".join("codes = '[]' OR instr(codes, '\"' || ?)" for _ in codes) or "0"
    return Stored(
        people=rows("resident", "patient, born, died, here"),
        illnesses=rows("resident_illness", "record, resource", has_code, *codes),
        forms=rows("resident_form", "contact"),
        moves=rows("resident_move", "day, at"),
    )


def _by_person(rows: Iterable[Row]) -> dict[bytes, list[Any]]:
    found = defaultdict(list)
    for person, *row in rows:
        found[person].append(row)
    return found


async def people_in(node: PathwaysContext, stored: Stored, day: date) -> dict[bytes, Resident]:
    """Everybody whom this facility has registered or seen, linked registrations as one."""
    catalogue, people = await node.codes.current(), {}
    registrations, illnesses, forms, moves = map(_by_person, stored)
    async for person, rows in node.desk.paced(registrations.items()):
        conditions = [(record, parse_json(raw, "record")) for record, raw in illnesses[person]]
        patient, born, *_ = max(rows, key=lambda row: len(row[1]))
        people[patient] = Resident(
            birth_date=born,
            died=max(row[2] for row in rows),
            codes=illness_codes(conditions, day, catalogue) if conditions else (),
            contacts=tuple(_CONTACT.decode(raw) for (raw,) in forms[person]),
            registered_here=any(row[3] for row in rows),
            moved=tuple((date.fromordinal(on), at) for on, at in moves[person]),
        )
    return people


async def resident_of(
    node: PathwaysContext, patient: bytes, opened: OpenedChart, day: date
) -> Resident:
    """The same of one person, from a record that is already decrypted."""
    state, records = node.state(), opened.records
    closed = cache(partial(closed_places, state))

    @cache
    def is_here(device: bytes) -> bool:
        return clinic_of(node.desk).shares_place(device) or is_at(state, device, closed())

    own = {each.id for each in opened.items if is_here(each.author)}
    registrations = filter(
        None, (patient_row(state, each) for each in linked_pseudonyms(state, patient))
    )
    catalogue = await node.codes.current()
    return Resident(
        birth_date=describe_person(opened.registration)["birth_date"],
        died=opened.died,
        codes=await in_thread_if_many(len(records), illness_codes, records, day, catalogue),
        contacts=tuple(filter(None, (contact_in(e, here=record in own) for record, e in records))),
        registered_here=any(is_here(each.author) for each in registrations),
        moved=tuple(filter(None, (move_in(each) for record, each in records if record in own))),
    )
