"""A patient's record as resources with versions.

Rule of this file: the transaction that first wrote a resource names it, and each that changed it
names a version, so that all nodes of a mesh call both alike. Implements ``spec/fhir-rest.md``,
clauses 1 to 3.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import IntEnum
from typing import TYPE_CHECKING, Final

from p2pmed.medical.fhir.rest.served_resources import as_withdrawn
from p2pmed.medical.fhir.versions import is_withdrawn
from p2pmed.medical.patient.importing import ImportJournal, journal_key
from p2pmed.medical.record.access.returned_records import CORRECTED, following
from p2pmed.medical.record.records import first_record_version
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.timelines import TimelineItem

DELETED: Final = "deleted"
"""The reason of a retraction that a client asked for by DELETE."""
AND_DELETED: Final = "-del"
"""Stands behind another reason for it, in what is left of 32 characters."""
SHOWN_MARKS: Final = (
    TimelineMark.AHEAD,
    TimelineMark.DISPUTED,
    TimelineMark.CONFLICT,
    TimelineMark.CONTESTED,
    TimelineMark.FROM_LEAVER,
    TimelineMark.ELSEWHERE,
    TimelineMark.UNQUALIFIED,
)
"""Marks that a reader must know, as in summaries."""
NEVER: Final = frozenset({TimelineMark.REFUSED, TimelineMark.FORKED})
"""Marks of what does not count."""


def is_deletion(reason: str) -> bool:
    """Whether a client asked for a retraction by DELETE."""
    return reason == DELETED or reason.endswith(AND_DELETED)


class ResourceState(IntEnum):
    """Whether a resource holds."""

    HOLDS = 0
    WITHDRAWN = 1
    """It was entered in error, and says so."""
    DELETED = 2


class Held(Redacted, kw_only=True):
    """A resource of a record, as it is now."""

    type: str
    id: str
    record: bytes
    """The transaction that has what it says."""
    version: str
    updated_ms: int
    raw: bytes
    how: ResourceState = ResourceState.HOLDS
    marks: tuple[str, ...] = ()
    """What a reader must know of it."""
    is_derived: bool = False
    """No record has it, so the index keeps ``raw``."""


def directory_of(node: Records) -> bytes | None:
    """The subject under which this node keeps what is about no patient, if there is one."""
    return ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed)).directory()


def chains(node: Records, items: Iterable[TimelineItem]) -> dict[bytes, list[TimelineItem]]:
    """The versions of each resource that can be read, the first transaction's id before them."""
    state, items = node.state(), list(items)
    kinds = {item.id: item.kind for item in items}
    ended = {
        e.withdrawal.id: e.id for e in items if e.withdrawal and e.withdrawal.reason == CORRECTED
    }
    pairs = following(node, ended, kinds)
    before = {new: old for new, old in pairs if kinds[old] in ("", kinds[new])}
    found: dict[bytes, list[TimelineItem]] = {}
    for item in items:
        if item.resource is not None and "/" not in item.kind and NEVER.isdisjoint(item.marks):
            name = item.id
            while name in before:  # a result that went back corrects by following a withdrawal
                name = before[name]
            found.setdefault(first_record_version(state, name), []).append(item)
    return found


def held(node: Records, patient: bytes, items: Sequence[TimelineItem]) -> list[Held]:
    """The resources of a record; of amendments made apart the last, which is marked."""
    found = []
    for first, versions in chains(node, items).items():
        current = [item for item in versions if not item.retracted and not item.superseded]
        item = max(current or versions, key=lambda each: (each.recorded_ms, each.id))
        if not current and not item.retracted:
            continue  # the version that replaced it is closed here, so it no longer holds
        raw = item.resource or b""
        how, version, updated = ResourceState.HOLDS, item.id, item.recorded_ms
        if not current:
            by = item.withdrawal  # ``None`` while the retraction itself is not here
            entry, reason = by and node.find(by.id), by.reason if by else ""
            says_so = as_withdrawn(b"{}", item.kind) is not None  # the type alone decides
            how = (
                ResourceState.WITHDRAWN
                if says_so and not is_deletion(reason)
                else ResourceState.DELETED
            )
            if entry:
                version, updated = entry.id, entry.envelope.hlc >> 16
        elif b"entered-in-error" in raw and is_withdrawn(raw):
            how = ResourceState.WITHDRAWN
        found.append(
            Held(
                type=item.kind,
                id=first.hex(),
                record=item.id,
                version=version.hex(),
                updated_ms=updated,
                raw=raw,
                how=how,
                marks=marks_of(item, conflict=len(current) > 1),
            )
        )
    return found


def marks_of(item: TimelineItem, *, conflict: bool = False) -> tuple[str, ...]:
    """What a reader must know of a version; ``conflict``: others stand beside it."""
    found = {*item.marks, *([TimelineMark.CONFLICT] if conflict else [])}
    return tuple(mark.value for mark in SHOWN_MARKS if mark in found)


def person(node: Records, patient: bytes, raw: bytes) -> Held:
    """The Patient resource of a record, with all corrections."""
    version = node.people.newest(patient)
    entry = node.find(version)
    return Held(
        type="Patient",
        id=patient.hex(),
        record=version,
        version=version.hex(),
        updated_ms=entry.envelope.hlc >> 16 if entry else 0,
        raw=raw,
    )
