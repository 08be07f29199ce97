"""People in lists: who is found, and who may be the same as somebody to be registered."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display.names import is_former_name, name_text
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.display.stored_summary import describe_person, telephones
from p2pmed.medical.fhir.display.values import data_text
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import without_files
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.chart import spoken_age
from p2pmed.medical.record.cards import fallback_number
from p2pmed.values import Redacted


class Row(Redacted, kw_only=True):
    """A person in a list."""

    handle: str
    name: str
    """Empty if who it is is closed to this reader."""
    names: tuple[str, ...]
    gender: str
    age: tuple[int, str] | None
    born: str
    died: str
    address: str
    phone: str
    card: str
    """Number of a card that is not lost."""
    has_closed_correction: bool = False
    """Whether newer details than these are behind the patient's passphrase."""


async def people_rows(site: Site, patients: Iterable[tuple[bytes, bytes | None]]) -> list[Row]:
    """A row for each person, whatever several registrations say; with the FHIR Patient of each."""
    rows: dict[frozenset[bytes], Row] = {}
    for patient, raw in patients:
        person = frozenset(site.node.linking.person(patient))
        if person not in rows:
            brief = await in_thread_if_large(len(raw), without_files, raw) if raw else b"{}"
            rows[person] = await _row(site, patient, brief)
    return list(rows.values())


async def _row(site: Site, patient: bytes, raw: bytes) -> Row:
    node, day, members = site.node, clinic_today(site.node).isoformat(), parse_json(raw, "Patient")
    who = describe_person(raw, day)
    names = [name_text(n) for n in json_objects(members.get("name")) if not is_former_name(n, day)]
    cards = [card for card, row in node.cards.known(patient).items() if not row.revoked]
    is_linked = len(node.linking.person(patient)) > 1
    return Row(
        handle=site.handles.handle(patient),
        name=who["name"],
        names=tuple(dict.fromkeys(name for name in names if name and name != who["name"])),
        gender=who["gender"],
        age=spoken_age(who["birth_date"], date.fromisoformat(day)),
        born=who["birth_date"],
        died=who["died"] or (await node.people.died(patient, unnamed=True) if is_linked else ""),
        address=data_text(members.get("address")),
        phone=next(telephones(members), ""),
        card=fallback_number(cards[0]) if cards else "",
        has_closed_correction=node.people.has_closed_correction(patient),
    )
