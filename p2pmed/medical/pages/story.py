"""What happened to a patient, visit by visit, as a person reads it.

Rule: every entry is there with every value, as it was recorded. What was corrected stands beside
what took its place; what was withdrawn stays readable, with who withdrew it and why. What is closed
to the reader is no entry: a page says once that there is something, and neither its kind nor its
date.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence, Sized
from functools import cache
from itertools import groupby, pairwise
from typing import Any, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import LIGHT, in_thread_if_many
from p2pmed.functions.receipts import Receipt
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.inbox import seen_record
from p2pmed.medical.care.visits.argument_types import LEAVES
from p2pmed.medical.care.visits.corrections.whole_visit import saved_versions
from p2pmed.medical.care.visits.orders.course_doses import (
    GivenDose,
    dose_numbers,
    first_dose,
    orders_by_record,
)
from p2pmed.medical.catalogue.lookup import concept_wording
from p2pmed.medical.catalogue.medicines import codes_of_system
from p2pmed.medical.catalogue.rows import SUBSTANCE_SYSTEM
from p2pmed.medical.clinic_time import if_timed
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display import ResourceDescription
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.record_status import belongs_in_summary
from p2pmed.medical.fhir.repeats import caching_by_resource
from p2pmed.medical.fhir.resources import has_media, occurred_day
from p2pmed.medical.fhir.types import CATEGORY_OF
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.curves import is_curve
from p2pmed.medical.pages.dose_wording import as_dose
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.pictures import Picture, pictures
from p2pmed.medical.patient.chart import chart_origins, sources
from p2pmed.medical.patient.chart.measurements import repeat_times
from p2pmed.medical.patient.chart.medicines import (
    MEDICATION_FIELD,
    ends_treatment,
    is_medicine_stop,
)
from p2pmed.medical.patient.timelines.answers import TimelineItem
from p2pmed.medical.patient.timelines.changed_details import with_changes
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.origins import is_dose_under_order, resource_origin
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.sentences import say
from p2pmed.storage.staff_files import DEFAULT_NAME
from p2pmed.system.local_time import local_datetime
from p2pmed.values import Redacted, Value, replace

NEVER: Final = frozenset({"refuted", "entered in error", "not done", "did not come"})
"""How a record stands that says what was not so."""
OTHERS: Final = frozenset(
    {
        *("Device", "Location", "Medication", "Organization", "Practitioner", "PractitionerRole"),
        *("MessageHeader", "Provenance"),
    }
)
"""What files bring along to explain their entries: it did not happen to the patient."""
STEPS: Final = frozenset(
    {"added-to", "came-again", "left", "result-added", "settled", "visit-recorded"}
)
"""Why an entry goes on, which is no correction."""
ORDER: Final = {
    kind: place
    for place, kind in enumerate(
        ("Flag", "Observation", "Condition", "ClinicalImpression", "MedicationDispense")
    )
}
"""In which a visit is told; other types follow."""
SHOWN: Final = 40
"""Entries on the first page, which ends with a whole visit; a tap shows all."""
AT_ONCE_MS: Final = 60_000
SETTLED: Final = {"final": 3, "anchored": 4}
"""Marks of how safe an entry is, by its receipt's level; one or two of what is not final yet."""


class Kept(Value, kw_only=True):
    """How safe an entry is."""

    mark: int
    """1: on this disk; 2: on others too; 3: settled; 4: at the county."""
    copies: int
    """Disks that have it, this one included; counted until it is settled."""


class Withdrawn(Redacted, kw_only=True):
    """Why something was taken back, when, and by whom."""

    reason: str
    day_ms: int
    by: str


class Happening(Redacted, kw_only=True):
    """One entry."""

    record: bytes
    is_restricted: bool = False
    type: str
    """Of the FHIR resource."""
    day: str
    """When it happened, as exact as it was written: a FHIR date."""
    recorded_ms: int
    described: ResourceDescription
    never: bool
    """It says what was not so."""
    before: tuple[ResourceDescription, ...]
    """What stood in its place before it was corrected, the last first."""
    reason: str
    """Why it was corrected, as a code."""
    withdrawn: Withdrawn | None
    marks: tuple[TimelineMark, ...]
    refusal: str
    """What the rules say against it, as a sentence."""
    by: str
    """The device, and the person at it where this home knows one; empty if neither is known."""
    kept: Kept
    pictures: tuple[Picture, ...]
    has_curve: bool
    dose: GivenDose | None = None
    """Of a medicine that staff gave with this entry."""
    at_ms: int = 0
    """When a reading was taken, if its row has several of its kind."""

    @property
    def source(self) -> tuple[str, int]:
        """Who wrote it, and on which day it was written if that was late."""
        late = TimelineMark.LATE in self.marks
        return self.by, self.recorded_ms // DAY_MS * DAY_MS if late else 0


class Day(Redacted, kw_only=True):
    """One visit, or what happened on a day outside of visits."""

    day: str
    """A FHIR date: when it happened, or was written down where an entry does not say."""
    visit: Happening | None
    entries: tuple[Happening, ...]
    is_later: bool = False
    """Whether ``visit`` is a later treatment, which follows a visit."""

    @property
    def source(self) -> tuple[str, int] | None:
        """That of the visit, or what all entries have in common; ``None`` if they differ."""
        found = {each.source for each in ((self.visit,) if self.visit else self.entries)}
        return found.pop() if len(found) == 1 else None


async def history(
    node: Node, person: OpenedPatient, items: list[TimelineItem], most: int | None = None
) -> list[Day]:
    """``items`` visit by visit, and the rest day by day; other tasks run meanwhile.

    It ends with the visit in which there are ``most`` entries.
    """
    visits = await in_thread_if_many(
        len(person.items) // LIGHT, lambda: chart_origins(person.opened).event
    )
    groups = {each.id: [each] for each in items}
    for each in items:
        if (visit := visits.get(each.id, each.id)) != each.id and visit in groups:
            groups[visit] += groups.pop(each.id)
    chosen: list[TimelineItem] = []
    for group in groups.values():
        if most is None or len(chosen) < most:
            chosen += group[:most]
    await yield_to_loop()
    with caching_by_resource():  # each refill has the same order
        happened = [each async for each in node.desk.paced(_happenings(node, person, chosen), 200)]
    rows = groupby(happened, lambda each: visits.get(each.record) or _day_of(each))
    return [_row(person, key, list(some)) for key, some in rows]


def left_after(days: Iterable[Day], items: Sized) -> int:
    """How many of ``items`` a history that was cut short does not show."""
    return len(items) - sum(len(each.entries) + bool(each.visit) for each in days)


def _row(person: OpenedPatient, key: bytes | str, some: list[Happening]) -> Day:
    visit = next((each for each in some if each.record == key), None)
    parts = [each for each in some if each is not visit]
    if visit is not None:
        parts.reverse()  # in the order of writing
        parts.sort(key=lambda each: (ORDER.get(each.type, len(ORDER)), each.recorded_ms))
        parts = [*_with_changes_of_dose(person, parts)]
    times = repeat_times([person.said[each.record][1] for each in parts])
    parts = [replace(e, at_ms=at) if at else e for e, at in zip(parts, times, strict=True)]
    is_later = visit is not None and bool(resource_origin(person.said[visit.record][1]).follows)
    day = _day_of(visit or some[0])
    return Day(day=day, visit=visit, entries=tuple(parts), is_later=is_later)


def _with_changes_of_dose(person: OpenedPatient, parts: Sequence[Happening]) -> Iterator[Happening]:
    """A visit changes a dose by stopping the medicine, and giving it again."""
    members = {each.record: person.said[each.record][1] for each in parts if not each.withdrawn}
    given = {
        _medicine(e) for e in members.values() if MEDICATION_FIELD in e and not ends_treatment(e)
    }
    for each in parts:
        if is_medicine_stop(own := members.get(each.record, {})) and _medicine(own) in given:
            marks = ("dose changed" if e == "stopped" else e for e in each.described.marks)
            yield replace(each, described=replace(each.described, marks=(*marks,)))
        else:
            yield each


def _medicine(members: Mapping[str, Any]) -> Hashable:
    named = members.get(MEDICATION_FIELD)
    return frozenset(codes_of_system(named, SUBSTANCE_SYSTEM)) or concept_wording(named)


def _day_of(each: Happening) -> str:
    return each.day or local_datetime(each.recorded_ms).date().isoformat()


def story_entries(person: OpenedPatient) -> list[TimelineItem]:
    """Entries that are open here, the newest first; what was corrected is told with what took its
    place.
    """
    replaced = {item.replaces for item in person.items if item.id in person.said}
    found = [
        item
        for item in person.items
        if item.id in person.said
        and (item.id not in replaced or TimelineMark.CONFLICT in item.marks)
        if item.id not in person.opened.quoted
        if not _only_marks_as_seen(person.said[item.id][1])
    ]
    found.reverse()  # what happened at one moment stays in its order, the last first
    return sorted(found, key=lambda item: -moment_of(item))


def _only_marks_as_seen(members: Mapping[str, Any]) -> bool:
    """The inbox tells what was seen; a history would have a line for each result."""
    return bool(seen_record(members)) and concept_text(members.get("code")) == "Read a result"


def last_visit(person: OpenedPatient, items: Iterable[TimelineItem]) -> bytes:
    """The first of ``items`` that is a finished visit, and no later treatment; empty if none is."""
    for each in items:
        if each.kind == "Encounter" and not (each.retracted or each.refusal):
            members = person.said[each.id][1]
            if resource_status(members) == "finished" and not resource_origin(members).follows:
                return each.id
    return b""


def moment_of(item: TimelineItem) -> int:
    """When it happened, or was written down.

    What was written at once keeps the order of writing, since a record's own time may be rounded.
    """
    if item.occurred_ms is None or 0 <= item.recorded_ms - item.occurred_ms < AT_ONCE_MS:
        return item.recorded_ms
    return item.occurred_ms


def is_aside(item: TimelineItem) -> bool:
    """Whether it is a bill, or the address of a clinic, a colleague or a relative: read last."""
    is_other = item.kind in OTHERS or item.kind == "RelatedPerson"
    return is_other or CATEGORY_OF.get(item.kind) is Category.INSURANCE


def story(node: Node, person: OpenedPatient, chosen: Iterable[TimelineItem]) -> list[Happening]:
    """The ``chosen`` entries, with all that a reader should know of each."""
    return list(_happenings(node, person, chosen))


def _happenings(
    node: Node, person: OpenedPatient, chosen: Iterable[TimelineItem]
) -> Iterator[Happening]:
    items = {item.id: item for item in person.items}
    staff = _staff(node)
    numbers = cache(lambda: dose_numbers(person.chart))
    orders = orders_by_record(person.chart)
    for item in chosen:
        one = _happening(node, person, items, item, staff)
        if is_dose_under_order(members := person.said[item.id][1]):
            # Its own words have its number in the course.
            at_ms = if_timed(sources.resource_moment_ms(members))
            dose = GivenDose(day=one.day, at_ms=at_ms, number=1, total=1)
            one = _numbered(replace(one, dose=dose), numbers().get(item.id))
        elif item.id in orders:
            one = replace(one, dose=first_dose(orders[item.id]))
        yield one


def _numbered(dose: Happening, place: tuple[int, int] | None) -> Happening:
    """A dose has no number if it or its order is withdrawn."""
    found = as_dose(dose.described.found, say("dose {0} of {1}", *place) if place else "")
    return replace(dose, described=replace(dose.described, found=found))


def _happening(
    node: Node,
    person: OpenedPatient,
    items: Mapping[bytes, TimelineItem],
    item: TimelineItem,
    staff: Mapping[bytes, str],
) -> Happening:
    members = person.said[item.id][1]
    receipt = node.receipt(item.id)
    written = _as_first_saved(node, person, item) or receipt.entry
    authors = (_author(node, each, staff) for each in (*_correctors(node, items, item), written))
    described, before = _versions(person, items, item)
    reason = item.reason if item.replaces else ""
    if reason in STEPS:
        before, reason = () if all(_says(described, each) for each in before) else before, ""
    files = placed(node, members) if has_media(item.resource) else ()
    safety = kept(receipt, is_settled=item.final and not node.is_anchored(receipt.entry))
    return Happening(
        record=item.id,
        is_restricted=item.is_restricted,
        type=item.kind,
        day=occurred_day(members),
        recorded_ms=item.recorded_ms,
        described=_in_clinic_words(described, receipt.entry.kind, members),
        never=not belongs_in_summary(members) and bool(NEVER.intersection(described.marks)),
        before=before,
        reason=reason.replace("-", " "),
        withdrawn=_withdrawn(node, item, staff),
        marks=item.marks,
        refusal=node.meaning(item.refusal) if item.refusal else "",
        by="; ".join(filter(None, dict.fromkeys(authors))),
        kept=_with_files(safety, files),
        pictures=files,
        has_curve=has_media(item.resource) and is_curve(members),
    )


def _author(node: Node, entry: Entry, staff: Mapping[bytes, str]) -> str:
    names = staff.get(entry.envelope.actor), node.desk.describe(entry.author).name
    return ", ".join(filter(None, names))


def _correctors(node: Node, items: Mapping[bytes, TimelineItem], item: TimelineItem) -> list[Entry]:
    """The earlier corrections of a patient's details, which its one line shows too."""
    found, earlier = list[Entry](), items.get(item.replaces) if item.kind == "Patient" else None
    while earlier and earlier.replaces and (entry := node.find(earlier.id)):
        found.insert(0, entry)
        earlier = items.get(earlier.replaces)
    return found


def _in_clinic_words(
    described: ResourceDescription, kind: str, members: Mapping[str, Any]
) -> ResourceDescription:
    """FHIR calls a filled prescription completed, and a check-in that was given up cancelled."""
    if kind == "prescription.issue":
        words = {"completed": "handed out"}
    elif members.get("hospitalization") == {"dischargeDisposition": {"text": LEAVES}}:
        words = {"cancelled": say("left without being seen")}
    else:
        return described
    return replace(described, marks=tuple(words.get(each, each) for each in described.marks))


def _as_first_saved(node: Node, person: OpenedPatient, item: TimelineItem) -> Entry | None:
    """A visit stays its first writer's; what a colleague adds to it has her own name."""
    is_corrected = item.kind == "Encounter" and item.replaces
    versions = saved_versions(person.opened, item) if is_corrected else []
    return node.find(versions[-1].id) if versions else None


def placed(node: Node, members: Mapping[str, Any]) -> tuple[Picture, ...]:
    """A record's files, each with where it is."""
    return tuple(
        replace(each, where=node.attachments.whereabouts(each.link)) if each.link else each
        for each in pictures(members)
    )


def _with_files(entry: Kept, files: tuple[Picture, ...]) -> Kept:
    """An entry is no safer than its files, which travel apart from it."""
    where = {each.where for each in files}
    if where & {"missing", "only here"}:
        return Kept(mark=1, copies=1)
    if where & {"copied", "unknown"}:
        return replace(entry, mark=min(entry.mark, SETTLED["final"]))
    return entry


def _says(described: ResourceDescription, earlier: ResourceDescription) -> bool:
    """Whether all that it said ``earlier`` still stands there."""
    return earlier.what in described.what and earlier.value in described.value


def _versions(
    person: OpenedPatient, items: Mapping[bytes, TimelineItem], item: TimelineItem
) -> tuple[ResourceDescription, tuple[ResourceDescription, ...]]:
    """Describe an entry, and its earlier versions that are open here."""
    seen, found = {item.id}, [person.said[item.id]]
    earlier = items.get(item.replaces)
    while earlier is not None and earlier.id not in seen:
        seen.add(earlier.id)
        if earlier.id in person.said:
            found.append(person.said[earlier.id])
        earlier = items.get(earlier.replaces)
    are_details = item.kind == "Patient" and len(found) > 1
    now, *before = with_changes(found) if are_details else [each for each, _ in found]
    # A visit gets a version at each step and correction, mostly with the same words.
    changed = (
        old for new, old in pairwise([now, *before]) if _title_and_text(old) != _title_and_text(new)
    )
    return now, tuple(changed)


def _title_and_text(described: ResourceDescription) -> tuple[str, str]:
    return described.what, described.value


def _withdrawn(node: Node, item: TimelineItem, staff: Mapping[bytes, str]) -> Withdrawn | None:
    if item.withdrawal is None or (entry := node.find(item.withdrawal.id)) is None:
        return None
    by = staff.get(entry.envelope.actor) or node.desk.describe(entry.author).name or ""
    reason = item.withdrawal.reason.replace("-", " ")
    return Withdrawn(reason=reason, day_ms=entry.envelope.hlc >> 16, by=by)


def _staff(node: Node) -> dict[bytes, str]:
    """The names of the clinic's staff, by the key with which they sign."""
    clinics = {each.person: each.name for each in node.sessions._device_staff.clinic_accounts()}
    former = {
        key: name
        for key, name in node.sessions._device_staff.former_names().items()
        if name != DEFAULT_NAME
    }
    return former | clinics | {e.person: e.name for e in node.sessions._staff() if not e.anonymous}


def kept(receipt: Receipt, *, is_settled: bool = False) -> Kept:
    """How safe a transaction is now. If the caller knows that it ``is_settled``, and not at the
    county yet, its block is not looked up.
    """
    mark, copies = SETTLED.get("final" if is_settled else receipt.level, 0), receipt.copies
    return Kept(mark=mark or 1 + bool(copies), copies=copies + 1)
