"""Prescriptions in a patient's record: found by the patient's own keys, told as FHIR.

Rule of this file: what a pharmacy gave stands in the record of whoever has the keys, though the
pharmacy has none of them. Each reading is announced as any other.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Container, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING, Final, Protocol

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import INPUT_ERRORS, Denied
from p2pmed.functions.hooks import Result, TimelineSource
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.prescriptions.contents import key_of, names_of
from p2pmed.medical.care.prescriptions.fhir import (
    DISPENSE,
    MARKS_NOTE,
    REQUEST,
    NotedOrder,
    dispense_json,
    noted_in,
    request_json,
)
from p2pmed.medical.care.prescriptions.goods import bill_of_supply
from p2pmed.medical.care.prescriptions.origins import origin_of
from p2pmed.medical.care.prescriptions.prescription_answer import dispensed_of
from p2pmed.medical.care.prescriptions.prescription_lookup import (
    FoundPrescription,
    opened,
    void_tag,
    written_at,
)
from p2pmed.medical.care.prescriptions.privacy import secret_in
from p2pmed.medical.care.prescriptions.rows import GIVEN, PRESCRIPTIONS, VOIDED
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.ended_access import last_access_decline, revoking, under_no
from p2pmed.medical.record.access.medicine_names import (
    entries_under_names,
    medicine_keys,
    restricted_category_keys,
)
from p2pmed.medical.record.access.recall_contacts import closed_sheets
from p2pmed.medical.record.access.refiled_categories import is_shut, opening_key
from p2pmed.medical.record.access.unlinkable_records import notes_aside, own_key_of_note, read_note
from p2pmed.medical.record.keys.category_keys import CategoryKey
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.links import links_of
from p2pmed.medical.record.origins import with_origin
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.medical.record.unlinkable_notes import RECORD_NOTE_TYPE
from p2pmed.medical.supply.medicines import marks_in
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.prescriptions.context import PrescriptionsContext
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.closing.service import Closing

    class _WithClosing(Records, Protocol):
        closing: Closing


PRESCRIBED: Final = "prescription.issue"
GAVE: Final = "prescription.give"
SHOWN: Final = frozenset({PRESCRIBED, GAVE, RECORD_NOTE_TYPE})


def _entries(node: Records, patient: bytes) -> Iterator[tuple[bytes, Entry]]:
    """All that was written about the patient's prescriptions, each with the prescription's key."""
    for medicines in medicine_keys(node, patient):
        for name, entries in entries_under_names(node, medicines, patient, names_of):
            if entries:
                key = key_of(medicines, name)
                yield from ((key, entry) for entry in entries)


def prescriptions_of(node: Records, patient: bytes) -> list[FoundPrescription]:
    """The patient's prescriptions that the ledger here has, as far as keys here open them."""
    found = []
    for key, entry in _entries(node, patient):
        if entry.kind == PRESCRIBED and (one := _opened(node, patient, entry.id, key)) is not None:
            is_closed = is_shut(node, patient, entry)
            found.append(replace(one, key=None, prescribed=None) if is_closed else one)
    return found


def valid_sheet_keys(node: Records, patient: bytes) -> list[bytes | None]:
    """The key of each of a patient's unexpired prescriptions; ``None`` for a closed one."""
    today = node.desk.days.this_day()
    return [each.key for each in prescriptions_of(node, patient) if each.terms.until >= today]


def prescribed_here(node: _WithClosing, patient: bytes) -> Iterator[tuple[int, int, str, str]]:
    """Day, moment, medicine and visit of what was prescribed here, and not cancelled that day.

    The visit is its Encounter's id, or empty. A restricted medicine has no name. The caller audits
    what it shows.
    """
    for found in prescriptions_of(node, patient):
        day, entry = found.terms.written, node.find(found.id)
        is_void = any(end.cancelled and end.day <= day for _, end in found.facts.ended)
        if entry and clinic_of(node.desk).is_own(found.by) and not is_void:
            said = None if node.closing.is_closed(found.id, patient) else found.prescribed
            visit = origin_of(node, patient, found.id).event
            yield day, entry.envelope.wall, said.medicine if said else "", visit


SHARED_CATEGORIES: Final = (Category.DEMOGRAPHICS, Category.MEDICATION)
"""What a prescription shows of a record."""


async def patient_of(node: PrescriptionsContext, found: FoundPrescription) -> bytes | None:
    """Whose prescription it is, if that record opens here.

    Nothing in the ledger leads from one to the other: only the patient's key for medicines shows
    whose it is.
    """
    async for patient in _candidates(node, found):
        if any(key_of(each, found.name) == found.key for each in medicine_keys(node, patient)):
            return patient
        if _has(node, patient, {found.id}):  # it is sealed as a secret
            return patient
    return None


async def patient_and_medicine(
    node: PrescriptionsContext, prescription: bytes
) -> tuple[bytes | None, str]:
    """Whose a prescription is, and its medicine if a list may name that."""
    found = opened(node.desk, prescription)
    if found.prescribed is None or (patient := await patient_of(node, found)) is None:
        return None, ""
    if not node.desk.reads_records() or node.closing.is_closed(prescription, patient):
        return patient, ""
    await audit(node, [found])
    return patient, found.prescribed.medicine


async def audit(node: PrescriptionsContext, shown: Iterable[FoundPrescription]) -> None:
    """Audit that these prescriptions are shown, for the patients whose keys are here."""
    if node.reader.viewer() is not None and (lines := await audit_lines(node, shown)):
        await node.reader.reading(lines=lines)


async def audit_lines(
    node: PrescriptionsContext, shown: Iterable[FoundPrescription], unopened: Iterable[bytes] = ()
) -> list[tuple[bytes, Category]]:
    """Patient and categories that showing these prescriptions tells of.

    The ids ``unopened`` are looked for in every record: their sheets' keys are not here.
    """
    readable = [each async for each in node.desk.paced(shown, 20) if each.prescribed is not None]
    owners, corrected = list[bytes](), list[FoundPrescription]()
    async for found in node.desk.paced(readable, 10):
        assert found.prescribed is not None
        called = await node.search._called(found.prescribed.patient)
        owners += (own := [each for each in called if _has(node, each, {found.id})])
        corrected += [] if own else [found]
    wanted, anybodys = {e.id for e in corrected if clinic_of(node.desk).is_own(e.by)}, set(unopened)
    if wanted or anybodys:
        # The sheet has the name of its day; the view of names has today's.
        async for patient in node.desk.paced(
            [key for key, _ in PATIENT_TABLE.scan(node.state())], 50
        ):
            sought = wanted | anybodys if len(node.people.versions(patient)) > 1 else anybodys
            if sought and _has(node, patient, sought):
                owners.append(patient)
    return [(patient, each) for patient in owners for each in SHARED_CATEGORIES]


def _has(node: Records, patient: bytes, prescriptions: Container[bytes]) -> bool:
    return any(entry.id in prescriptions for _, entry in _entries(node, patient))


def sheet_entries(node: Records, patient: bytes) -> list[bytes]:
    """The ids of what this place wrote about a patient's prescriptions, the oldest first."""
    own = (e for _, e in _entries(node, patient) if clinic_of(node.desk).is_own(e.author))
    return [each.id for each in sorted(own, key=lambda each: each.envelope.hlc)]


def revoked_sheets(node: Records) -> set[bytes]:
    """Hook: the entries of the prescriptions that a patient's no keeps from new colleagues."""
    return revoked(node)


def revoked(node: Records) -> set[bytes]:
    """This place's prescriptions for patients who have ended its access; they still open.

    One is left out if a later grant gives the keys of its categories.
    """
    found, ended = set[bytes](), dict.fromkeys(revoking(node.desk))
    declined = dict.fromkeys(under_no(node.desk))
    for patient in ended | declined:
        found.update(closed_sheets(node, patient), _under_revoked_keys(node, patient))
    # A no lists the sheets of all her registrations, and a link may have been undone since.
    links = (link.row for each in declined for link in links_of(node.state(), each))
    covered = dict.fromkeys((*declined, *(end for row in links for end in (row.one, row.other))))
    for patient in (each for each in covered if each not in ended):
        names = {each.name for each in prescriptions_of(node, patient) if each.prescribed}
        found -= {entry.id for name in names for entry in node.desk.about(name)}
    return found


def _under_revoked_keys(node: Records, patient: bytes) -> Iterator[bytes]:
    ring = node.opener.revoked_ring(patient)
    for key in (each for each in ring if each.category is Category.MEDICATION and each.key):
        written = (
            e for _, entries in entries_under_names(node, key, patient, names_of) for e in entries
        )
        yield from (each.id for each in written if clinic_of(node.desk).is_own(each.author))


async def _candidates(node: PrescriptionsContext, found: FoundPrescription) -> AsyncIterator[bytes]:
    """People with the name on the sheet; then everybody, if it was prescribed at this place, which
    may have no search index or may have corrected the name since.
    """
    assert found.prescribed is not None
    name, is_own = found.prescribed.patient, clinic_of(node.desk).is_own(found.by)
    with suppress(*INPUT_ERRORS, Denied):
        # Indexing would write a pseudonym beside what is given; the view of names has the new ones.
        named_so = await node.search._patients(name=name, beginnings=not is_own, indexing=False)
        for person in named_so.patients:
            yield person.patient
    if is_own:
        for patient in [key for key, _ in PATIENT_TABLE.scan(node.state())]:
            yield patient
            await yield_to_loop()


def _opened(
    node: Records, patient: bytes, prescription: bytes, key: bytes
) -> FoundPrescription | None:
    """``None`` if it was refused, or is not here yet. One that names a secret opens by the key of
    that, or at a place that was told its own key, unless she has said no to that.
    """
    try:
        found = opened(node.desk, prescription, key)
        if found.prescribed is not None:
            return found
        keys = (key_of(each, found.name) for each in restricted_category_keys(node, patient))
        entry = node.find(prescription)
        reported = opening_key(node, patient, entry) if entry else None
        first = () if reported is None and last_access_decline(node.desk, patient) else (reported,)
        tried = (opened(node.desk, prescription, each) for each in (*first, *keys))
        return next((each for each in tried if each.prescribed is not None), found)
    except INPUT_ERRORS:
        return None


def prescribed_entries(node: Records, patient: bytes) -> list[Entry]:
    """What was prescribed for a patient, what was given of it, and how it was stopped."""
    found = [entry for _, entry in _entries(node, patient) if entry.kind in SHOWN]
    return [entry for entry in found if not _never_counted(node, entry)]


def _never_counted(node: Records, entry: Entry) -> bool:
    """Whether a prescription was refused for its prescriber, and nothing was given on it."""
    if entry.kind != PRESCRIBED or PRESCRIPTIONS.get(node.state(), entry.id) is not None:
        return False
    is_refused = node.desk.receipt(entry.id).verdict.code.startswith("qualification")
    return is_refused and not any(GIVEN.scan(node.state(), entry.id))


async def prescribed_notes(node: Records, patient: bytes, entries: Sequence[Entry]) -> list[Result]:
    """What the record says of ``entries``, told to the patient before it is read."""
    await node.reader.reading(entries, about=patient)
    keys, beside = dict[bytes, bytes](), dict[bytes, list[Entry]]()
    for key, entry in _entries(node, patient):
        keys[entry.id] = key
        for about in entry.envelope.refs if entry.kind == RECORD_NOTE_TYPE else ():
            beside.setdefault(about, []).append(entry)
    notes = (_note(node, patient, e, keys.get(e.id, b""), beside.get(e.id, ())) for e in entries)
    return [note async for note in node.desk.paced(notes, 25) if note is not None]


def _note(
    node: Records, patient: bytes, entry: Entry, key: bytes, beside: Sequence[Entry]
) -> Result | None:
    """``beside`` are the notes about ``entry``."""
    if entry.kind == RECORD_NOTE_TYPE:
        note = read_note(node, patient, entry)
        if note is None or note.kind == MARKS_NOTE or _is_undone(node, patient, entry, note, key):
            return None
        return note
    body, wall = node.body(entry), entry.envelope.wall
    found = _opened(node, patient, getattr(body, "prescription", entry.id), key)
    if found is None or found.prescribed is None:
        return None
    secret = None if found.key == key else _sealed_as(node, patient, found)
    kind, day = REQUEST, node.desk.days.this_day()
    noted = noted_order(node, patient, found.id, found.terms.days)
    if entry.kind == PRESCRIBED:
        marks = _marks(node, patient, found.id, beside)
        resource = request_json(
            found, patient, noted, day=day, wall=wall, secret=secret, marks=marks
        )
        resource = with_origin(resource, origin_of(node, patient, entry.id))
    else:
        kind, row = DISPENSE, dict(found.facts.written).get(entry.id)
        dispensed = dispensed_of(node.desk, entry.id, found.key)
        if row is None or dispensed is None:
            return None
        assert found.key is not None  # it has opened
        bill = bill_of_supply(found.key, entry.id)
        resource = dispense_json(
            found,
            patient,
            row,
            dispensed,
            noted,
            wall=wall,
            secret=secret,
            bill=bill,
            before=_given_before(node, found, entry.id),
        )
    return Result(id=entry.id, author=entry.author, resource=resource, kind=kind, occurred_ms=wall)


def _given_before(node: Records, found: FoundPrescription, given: bytes) -> int:
    own = written_at(node.desk, given), given
    return sum(row.quantity for e, row in found.facts.given if (written_at(node.desk, e), e) < own)


def noted_order(node: Records, patient: bytes, prescription: bytes, days: int) -> NotedOrder | None:
    """The order in the note beside a prescription; ``None`` if only its label is known here."""
    notes = (
        parse_json(each.resource, "record") for each in notes_aside(node, patient, prescription)
    )
    return next(filter(None, (noted_in(each, days) for each in notes)), None)


def _marks(
    node: Records, patient: bytes, prescription: bytes, beside: Sequence[Entry]
) -> list[str]:
    """Earlier releases wrote them ``beside`` the prescription, under its own name."""
    earlier = filter(None, (read_note(node, patient, each) for each in beside))
    notes = (*earlier, *notes_aside(node, patient, prescription))
    return [mark for each in notes for mark in marks_in(parse_json(each.resource, "record"))]


def _is_undone(node: Records, patient: bytes, entry: Entry, note: Result, key: bytes) -> bool:
    """Whether a note is part of a visit that was undone, which voided its prescription."""
    if "context" not in parse_json(note.resource, "record"):
        return False
    found = (_opened(node, patient, each, key) for each in entry.envelope.refs)
    return any(any(VOIDED.scan(node.state(), void_tag(e.key))) for e in found if e and e.key)


def _sealed_as(node: Records, patient: bytes, found: FoundPrescription) -> Category:
    """Of one that the key for medicines does not open: its words need not say why."""
    assert found.prescribed is not None
    keys = (
        e for e in restricted_category_keys(node, patient) if key_of(e, found.name) == found.key
    )
    return next((each.category for each in keys), secret_in(found.prescribed) or NARROWEST_CATEGORY)


def _own_key(node: Records, entry: Entry, key: CategoryKey) -> bytes:
    if entry.kind == RECORD_NOTE_TYPE:
        return own_key_of_note(node, entry, key)
    with suppress(*INPUT_ERRORS):
        return opened(node.desk, entry.id, key_of(key, entry.envelope.subject)).key or b""
    return b""


def _changed_by(node: Records, entry: Entry) -> list[bytes]:
    """Each step of a prescription names it. A note aside is written right after it."""
    if entry.kind == RECORD_NOTE_TYPE:
        before = islice(node.desk.logs.before(entry), 1)
        return [each.id for each in before if each.kind == PRESCRIBED]
    body = node.body(entry) if entry.kind.startswith("prescription.") else None
    return [name] if (name := getattr(body, "prescription", b"")) else []


TIMELINE: Final = TimelineSource(
    kinds=SHOWN,
    open=prescribed_notes,
    find=prescribed_entries,
    own_key=_own_key,
    changed_by=_changed_by,
)
