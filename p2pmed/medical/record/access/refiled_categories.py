"""In which category a record, a prescription, a booking or a pack was put after it was written."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

from p2pmed.errors import DecodeError, Denied
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.ended_access import last_access_decline
from p2pmed.medical.record.access.medicine_names import (
    entries_under_names,
    medicine_keys,
    open_category_keys,
    restricted_category_keys,
)
from p2pmed.medical.record.access.opener import REFILED
from p2pmed.medical.record.category_changes import (
    OWN_VIEW,
    REFILE,
    Filing,
    OwnFiling,
    RecordRefile,
    open_filing,
    open_own_filing,
    seal_filing,
)
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.named_things import UnlinkableNameUse, next_unlinkable_names
from p2pmed.medical.record.origins import FINISHED
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import (
    RecordAmend,
    all_record_versions,
    amendments,
    first_record_version,
    later_record_versions,
)
from p2pmed.medical.record.unlinkable_notes import RECORD_NOTE_TYPE
from p2pmed.mesh.membership import member

if TYPE_CHECKING:
    from p2pmed.functions.ports import Ledger
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.access_context import RecordAccess


def refilings(node: RecordAccess, records: Iterable[bytes]) -> list[Entry]:
    """The versions by which these records were closed or opened by hand, the oldest first."""
    later = (each for one in records for each in later_record_versions(node.state(), one)[1:])
    found = (each for each in map(node.find, later) if each and _is_refiling(node, each))
    return sorted(found, key=lambda each: (each.envelope.hlc, each.id))


def _is_refiling(node: RecordAccess, entry: Entry) -> bool:
    body = node.body(entry) if entry.kind == "record.amend" else None
    return isinstance(body, RecordAmend) and body.reason == REFILED


def as_refiled(node: RecordAccess, record: bytes) -> bytes:
    """The version to amend in place of ``record``. Closing or opening a record gives it a new id,
    and a page or a command may still hold the old one.
    """
    while len(later := amendments(node.state(), record)) == 1:
        entry = node.find(later[0])
        if not (entry and _is_refiling(node, entry) and lookups.category_of(node, entry)):
            break
        record = entry.id
    return record


def current_category(node: RecordAccess, record: bytes) -> Category | None:
    """A record's category; that of a newest version, if one is closed. Two devices can each write
    one. A record that was closed with a key that this device lacks counts as closed.
    """
    state = node.state()
    versions = list(filter(None, map(node.find, all_record_versions(state, record))))
    for entry in versions:
        if not amendments(state, entry.id):
            newest = lookups.category_of(node, entry)
            if newest in RESTRICTED_CATEGORIES:
                return newest
            if newest is None and any(_is_refiling(node, each) for each in versions):
                return NARROWEST_CATEGORY
    return lookups.category_of(node, node.find(record))


def writers(node: RecordAccess, record: bytes) -> set[bytes]:
    """The people who wrote a record's versions; closing or opening it does not count."""
    versions = filter(None, map(node.find, all_record_versions(node.state(), record)))
    return {each.envelope.actor for each in versions if not _is_refiling(node, each)}


def written_ms(node: Ledger, record: bytes) -> int:
    """When a record was written; closing or opening it makes it no newer. 0 if it is not here."""
    return _before_amendments(node, record, lambda reason: reason == REFILED)


def finished_ms(node: Ledger, encounter: bytes) -> int:
    """When a visit was saved; correcting it makes it no newer. 0 if it is not here."""
    return _before_amendments(node, encounter, lambda reason: reason != FINISHED)


def original_of(node: Ledger, entry: Entry) -> Entry:
    """The version that first said what a record says: refiling and coding it say nothing new."""
    return _skipping(node, entry.id, lambda reason: reason in (REFILED, "coded")) or entry


def _before_amendments(node: Ledger, record: bytes, skips: Callable[[str], bool]) -> int:
    entry = _skipping(node, record, skips)
    return entry.envelope.hlc >> 16 if entry else 0


def _skipping(node: Ledger, record: bytes, skips: Callable[[str], bool]) -> Entry | None:
    entry = node.find(record)
    while entry is not None and entry.kind == "record.amend":
        body = node.body(entry)
        if not isinstance(body, RecordAmend) or not skips(body.reason):
            break
        if (before := node.find(body.supersedes)) is None:
            break
        entry = before
    return entry


def closed_since(node: RecordAccess, patient: bytes, copy: Entry, since_ms: int) -> list[bool]:
    """For each record that was closed after ``copy``: whether this device still reads it.

    Only records count that the copy's place wrote from ``since_ms`` until the copy was made.
    Nothing is decrypted, so the copy need not be of them.
    """
    state, made, found = node.state(), copy.envelope.hlc, []
    for entry in node.desk.about(patient):
        if entry.envelope.hlc > made and _is_refiling(node, entry):
            first = node.find(first_record_version(state, entry.id))
            is_source = first and since_ms << 16 <= first.envelope.hlc < made
            if first and is_source and _same_place(node, first, copy):
                category = lookups.category_of(
                    node, node.find(later_record_versions(state, entry.id)[-1])
                )
                found += (
                    [category is not None] if category in (None, *RESTRICTED_CATEGORIES) else []
                )
    return found


def _naming_keys(
    node: RecordAccess, patient: bytes
) -> Iterator[tuple[UnlinkableNameUse, CategoryKey]]:
    for key in medicine_keys(node, patient):
        yield from ((UnlinkableNameUse.PRESCRIPTION, key), (UnlinkableNameUse.PACK, key))
    for use in (UnlinkableNameUse.APPOINTMENT, UnlinkableNameUse.TRIAL, UnlinkableNameUse.REACTION):
        yield from ((use, key) for key in open_category_keys(node, patient, use.category))


def key_of_name(
    node: RecordAccess, patient: bytes, name: bytes
) -> tuple[Category, CategoryKey] | None:
    """The usual category of what stands under ``name``, and the key of which that was made."""
    for use, key in _naming_keys(node, patient):
        if any(
            each == name
            for each, _ in entries_under_names(
                node, key, patient, partial(next_unlinkable_names, use)
            )
        ):
            return use.category, key
    return None


def first_of(node: RecordAccess, entry: Entry) -> Entry:
    """The prescription of what was given for it, or the first report of a reaction that was sent
    again; else the entry itself.
    """
    if entry.kind == "vaccine.event" and entry.envelope.subject:
        same = (e for e in node.desk.about(entry.envelope.subject) if _repeats(node, entry, e))
        return min(same, key=lambda each: (each.envelope.hlc, each.id), default=entry)
    named_by = getattr(node.body(entry), "prescription", b"")
    return (node.find(named_by) if named_by else None) or entry


def _repeats(node: RecordAccess, report: Entry, other: Entry) -> bool:
    """Devices that were cut off can give reports about different doses one name."""
    sealed = (getattr(node.body(each), "sealed", None) for each in (report, other))
    doses = {getattr(each, "key_id", None) for each in sealed}
    return len(doses) == 1 and _same_place(node, report, other)


def filing_of(node: RecordAccess, patient: bytes, entry: Entry) -> Filing | None:
    """What the place that wrote it said last; ``None`` if it is filed as it was written."""
    name = entry.envelope.subject
    said = [e for e in node.desk.about(name) if e.kind == REFILE] if name != patient else []
    said += _under_pseudonym(node, patient) if name != patient else []
    first = first_of(node, entry) if said else entry
    for each in sorted(said, key=lambda one: (one.envelope.hlc, one.id), reverse=True):
        body, is_hidden = node.body(each), each.envelope.subject == patient
        counts = (is_hidden or first.id in each.envelope.refs) and _same_place(node, first, each)
        if counts and isinstance(body, RecordRefile) and node.receipt(each.id).verdict.applied:
            for _, key in _naming_keys(node, patient):
                with suppress(DecodeError):
                    return open_filing(body, key, name + first.id if is_hidden else name)
    return None


_LAST: WeakKeyDictionary[object, tuple[bytes, int, list[bytes]]] = WeakKeyDictionary()
"""By a node's opener: the patient, the size of the logs, the answer of ``_under_pseudonym``."""


def _under_pseudonym(node: RecordAccess, patient: bytes) -> list[Entry]:
    """The refilings that name the patient. A timeline asks for each of its nameless entries."""
    logs, last = node.desk.logs, _LAST.get(node.opener)
    if last is None or last[:2] != (patient, logs.grown):
        found = [each.id for each in node.desk.about(patient) if each.kind == REFILE]
        last = _LAST[node.opener] = patient, logs.grown, found
    return [*filter(None, map(node.find, last[2]))]


async def file_for_this_place(
    node: RecordAccess, patient: bytes, record: bytes, to: Category
) -> Receipt:
    """Restrict another facility's entry for this facility's pages and papers, or end that.

    Only holders of the restricted key learn which entry is meant. Raises ``Denied`` without one.
    """
    keys = (
        open_category_keys(node, patient, to)
        if to in RESTRICTED_CATEGORIES
        else restricted_category_keys(node, patient)
    )
    if (key := next(keys, None)) is None:
        raise Denied(
            "this computer has no access to that part of the patient's record",
            hint="ask the patient for access",
        )
    filing = OwnFiling(to, first_record_version(node.state(), record))
    body = seal_filing(filing, key, OWN_VIEW + patient, node.desk.entropy)
    draft = Draft(body=body, subject=patient, refs=lookups.refs(node, patient))
    return (await node.submit_drafts([draft]))[0]


def own_filings(
    node: RecordAccess, patient: bytes, records: Iterable[bytes]
) -> Iterator[OwnFiling]:
    """What this facility's refilings among ``records`` say of others' entries, the oldest first."""
    entries = sorted(filter(None, map(node.find, records)), key=lambda e: (e.envelope.hlc, e.id))
    keys = list(restricted_category_keys(node, patient)) if entries else []
    for entry in filter(clinic_of(node.desk).wrote, entries):
        if not isinstance(body := node.body(entry), RecordRefile):
            continue
        for key in keys:
            with suppress(DecodeError):  # it has another key, or is about an own entry
                yield open_own_filing(body, key, patient)


def is_shut(node: RecordAccess, patient: bytes, entry: Entry) -> bool:
    """Whether it was closed to this device; the place that wrote it reads it until her no."""
    if entry.kind == RECORD_NOTE_TYPE:  # how a prescription was stopped repeats its medicine
        about = (
            each
            for each in map(node.find, entry.envelope.refs)
            if each and each.kind != RECORD_NOTE_TYPE
        )
        if any(is_shut(node, patient, each) for each in about):
            return True
    filing = filing_of(node, patient, entry)
    if filing is None or filing.category not in RESTRICTED_CATEGORIES:
        return False
    is_ours = clinic_of(node.desk).wrote(first_of(node, entry)) and not last_access_decline(
        node.desk, patient
    )
    return not is_ours and not any(open_category_keys(node, patient, filing.category))


def is_closed_now(node: RecordAccess, entry: Entry, patients: Collection[bytes]) -> bool:
    """Whether an entry of one of these patients, which this device could read, is closed to it."""
    if entry.envelope.subject not in patients:
        return any(is_shut(node, patient, entry) for patient in patients)
    later = later_record_versions(node.state(), entry.id)[1:]
    return bool(later) and lookups.category_of(node, node.find(later[-1])) is None


def opening_key(node: RecordAccess, patient: bytes, entry: Entry) -> bytes | None:
    """The key of one that was sealed as a secret, and opened to all readers since."""
    filing = filing_of(node, patient, entry)
    return (filing.key or None) if filing else None


def _same_place(node: RecordAccess, one: Entry, other: Entry) -> bool:
    members = (member(node.state(), each.author) for each in (one, other))
    places = {each.place if each else "" for each in members}
    return one.author == other.author or (len(places) == 1 and "" not in places)
