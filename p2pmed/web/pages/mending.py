"""Put right an entry that this place wrote: correct its number, or say that it was an error.

Rule: what stood there stays readable. An entry that was corrected is taken back with all its
versions: without the last alone, the one before it would hold again. A visit is taken back with
all that it recorded.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final

from p2pmed.errors import ConfigError
from p2pmed.medical.care.visits.answers import Corrected
from p2pmed.medical.care.visits.resources import readings_of
from p2pmed.medical.care.visits.service import local_time
from p2pmed.medical.care.visits.usual import Measurement, usual
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import GONE
from p2pmed.medical.patient.disputes.service import Dispute
from p2pmed.medical.patient.timelines.service import TimelineItem
from p2pmed.node.node import Node
from p2pmed.web.pages.person import Person
from p2pmed.web.pages.rights import is_of_here, may_write

REASONS: Final = ("wrong-patient", "written-twice", "never-happened", "typing-error")
"""Why something should not have been written; the template has the words."""
WRITTEN: Final = frozenset({"record.add", "record.amend"})
VISIT_ID: Final = re.compile(r"[0-9a-f]{32}")
"""As a visit is named here. An imported one may share its id with another."""


def may_mend(node: Node, person: Person, item: TimelineItem) -> bool:
    """Whether ``item`` stands, and all its versions were written here."""
    if item.kind == "Patient" or GONE.intersection(item.marks):
        return False
    entries = [node.find(record) for record in _versions(person, item)]
    return may_write(node, "record.retract") and all(
        entry is not None and entry.kind in WRITTEN and is_of_here(node, entry.author)
        for entry in entries
    )


def numbers_of(members: Mapping[str, Any]) -> list[Measurement]:
    """What a visit measured and this entry holds: each can be typed again."""
    held = {each.name for each in readings_of(members)} if "code" in members else set[str]()
    is_measured = members.get("resourceType") == "Observation"
    return [each for each in usual().measurements if is_measured and each.name in held]


async def correct(node: Node, item: TimelineItem, form: Mapping[str, str]) -> Corrected:
    """Put another number in the place of one. Raises ``ConfigError``."""
    name, value = form.get("name", ""), form.get("value", "").strip()
    if not value or name not in {each.name for each in usual().measurements}:
        raise ConfigError("no number was typed", hint="type the right one")
    numbers: Any = {name: value}
    return await node.visits.correct(item.id, sure="sure" in form, **numbers)


async def take_back(node: Node, person: Person, item: TimelineItem, reason: str) -> None:
    """Say that ``item`` should not have been written, nor the parts of a visit. Raises
    ``ConfigError``.
    """
    if reason not in REASONS:
        raise ConfigError("why was it an error?", hint="choose a reason")
    records = [each.id for each in (*parts_of_visit(node, person, item), item)]
    receipt = await node.patients.take_back_all(item.patient, records, reason=reason)
    if not receipt.verdict.applied:
        raise ConfigError(receipt.meaning)


async def objections_to(node: Node, item: TimelineItem) -> list[Dispute]:
    """What the patient said against ``item``, answered or not."""
    found = await node.disputes.of(item.patient) if item.disputes else []
    return [each for each in found if each.record == item.id]


async def answer_objections(node: Node, item: TimelineItem, words: str) -> None:
    """Answer in words what is open of them. Raises ``ConfigError``."""
    for each in await objections_to(node, item):
        if each.is_open:
            receipt = await node.disputes.answer(each.id, words)
            if not receipt.verdict.applied:
                raise ConfigError(receipt.meaning)


def parts_of_visit(node: Node, person: Person, item: TimelineItem) -> list[TimelineItem]:
    """What the visit ``item`` recorded, as far as it can be taken back here."""
    visit = _visit_named(person, item.id)
    if item.kind != "Encounter" or not VISIT_ID.fullmatch(visit):
        return []
    planned = _next_date(node, person, item)
    return [
        each
        for each, _ in person.standing()
        if each.kind != "Encounter"
        and each.patient == item.patient
        and (
            (first := _versions(person, each)[-1]) == planned
            or _visit_named(person, first) == visit
        )
        and may_mend(node, person, each)
    ]


def left_of_visit(node: Node, person: Person, item: TimelineItem) -> list[TimelineItem]:
    """What stays when the visit ``item`` is taken back, and is or may be of it: a pack that was
    handed out, a prescription, a colleague's entry.
    """
    if item.kind != "Encounter":
        return []
    visit, day = _visit_named(person, item.id), occurred_day(person.said[item.id][1])
    going = {item.id, *(each.id for each in parts_of_visit(node, person, item))}
    others = {_visit_named(person, each.id) for each in person.items if each.kind == "Encounter"}
    others -= {visit, ""}
    return [
        each
        for each, (_, members) in person.standing()
        if each.id not in going
        and each.kind != "Patient"
        and (named := _visit_named(person, each.id)) not in others
        and (
            (visit and named == visit)
            or (day and occurred_day(members) == day)
            or local_time(each.recorded_ms)[:10] == local_time(item.recorded_ms)[:10]
        )
    ]


def _visit_named(person: Person, record: bytes) -> str:
    """The id of the visit that a record is, or belongs to; empty if there is none."""
    members = person.said[record][1] if record in person.said else {}
    if members.get("resourceType") == "Encounter":
        return str(members.get("id", ""))
    named = members.get("encounter") or members.get("context")
    return str(named.get("reference", "")).rpartition("/")[2] if isinstance(named, dict) else ""


def _next_date(node: Node, person: Person, visit: TimelineItem) -> bytes:
    """The appointment that was saved with ``visit``, or empty. It names no visit: it is the last
    one since its author's previous visit, and was made at the time of this one.
    """
    period = person.said[visit.id][1].get("period", {})
    written = [
        (entry.envelope.hlc, each.id, each.kind)
        for each in person.items
        if each.kind in ("Appointment", "Encounter")
        and each.author == visit.author
        and (entry := node.find(each.id)) is not None
    ]
    order = [(record, kind) for _, record, kind in sorted(written)]
    before = order[: order.index((visit.id, visit.kind))] if (visit.id, visit.kind) in order else []
    if not before or before[-1][1] != "Appointment" or before[-1][0] not in person.said:
        return b""
    made = person.said[before[-1][0]][1].get("created")
    return before[-1][0] if made == (period.get("end") or period.get("start")) else b""


def _versions(person: Person, item: TimelineItem) -> list[bytes]:
    """The entry and what it took the place of, the newest first."""
    before = {each.id: each.supersedes for each in person.items}
    found = [item.id]
    while (earlier := before.get(found[-1])) and earlier not in found:
        found.append(earlier)
    return found
