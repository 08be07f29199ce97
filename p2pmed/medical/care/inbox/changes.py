"""Turns a patient's timeline into the items of the inbox.

Each record has at most one item, which is about its newest version. A correction and a withdrawal
have ids of their own, so they are unseen again even if the first version was seen.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from p2pmed.medical.care.inbox.answers import Change, InboxUrgency
from p2pmed.medical.care.inbox.gravity import gravest, gravity_of
from p2pmed.medical.care.inbox.resources import is_own_item, seen_record
from p2pmed.medical.catalogue import is_lab_test
from p2pmed.medical.fhir.common_elements import is_void, resource_status
from p2pmed.medical.fhir.whole_reports import differ_only_in_being_repeated
from p2pmed.medical.record.access.addenda import Fate
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.patient.timelines import TimelineItem

Members = Mapping[str, Any]

NEVER: Final = 2**62
"""``since_ms`` of a patient who was never registered, seen or referred here."""
RESULTS: Final = frozenset({"DiagnosticReport", "Observation"})


class Found(Redacted, kw_only=True):
    """An item before it is put into words."""

    id: bytes
    change: Change
    gravity: InboxUrgency
    record: bytes
    """The version whose words are shown."""
    before: bytes = b""
    """The version that it corrects."""
    reason: str = ""
    written_ms: int
    covers: tuple[bytes, ...] = ()
    """Other transactions that it stands for, and that are seen with it."""
    seen: bool
    parts: tuple[Found, ...] = ()
    """The items of a whole report's lines; empty for any other item."""
    was_sent: bool = False
    """Whether it is a change to an entry that went along with a referral."""
    fate: Fate | None = None
    """Of an entry that went along with a referral, if no record here has the item's words."""

    @property
    def records(self) -> list[bytes]:
        """The ids of the patient records, current and previous, that this inbox item may quote."""
        return [name for each in (self, *self.parts) for name in (each.record, each.before) if name]


class Versions(Redacted, kw_only=True):
    """A timeline, and what only the ledger knows of its entries."""

    items: Mapping[bytes, TimelineItem]
    """By id, causes first."""
    members: Mapping[bytes, Members]
    """The resources of those that open here."""
    replaces: Mapping[bytes, bytes]
    """By correction, the version before it."""
    refiled: Container[bytes]
    """Corrections that only move a record into another privacy category."""
    written_ms: Callable[[bytes], int]
    own_news: Container[bytes] = ()
    """This clinic's own results that are items, since no form showed them."""


def is_news(members: Members, written_ms: int, *, since_ms: int) -> bool:
    """Whether a record is news to a clinic that has cared for the patient from ``since_ms`` on.

    Earlier records are the history that a newcomer brings, except for the results of tests.
    """
    is_result = members.get("resourceType") == "DiagnosticReport" or is_lab_test(members)
    return written_ms >= since_ms or is_result


def changes_in(
    versions: Versions, *, is_own: Callable[[bytes], bool], seen: Container[str], since_ms: int
) -> Iterator[Found]:
    """The items among the readable records of a timeline; ``is_own`` is asked of an author."""
    replaced = {
        old
        for new, old in versions.replaces.items()
        if new in versions.members
        and (versions.items[old].retracted or not versions.items[new].retracted)
    }
    for name, members in versions.members.items():
        item = versions.items[name]
        if name in replaced or seen_record(members):
            continue
        if item.kind == "Patient" and not item.replaces:
            continue
        if item.superseded and item.kind != "Patient":  # by a version that is closed here
            continue
        if is_own(item.author) and not _is_own_news(versions, item):
            continue
        found = _found(versions, item, seen)
        if is_own(item.author) or is_news(members, found.written_ms, since_ms=since_ms):
            yield found


def _is_own_news(versions: Versions, item: TimelineItem) -> bool:
    is_item = item.id in versions.own_news or is_own_item(versions.members[item.id])
    return is_item and not item.retracted


def _found(versions: Versions, item: TimelineItem, seen: Container[str]) -> Found:
    chain = _chain(versions, item.id)
    same = 1
    while same < len(chain) and _says_the_same(versions, chain[same - 1], chain[same]):
        same += 1
    is_person = item.kind == "Patient"  # one line says nothing of what changed in it
    earlier = [name for name in chain[same:] if name in versions.members and not is_person]
    members, ends = versions.members[item.id], [versions.items[e].withdrawal for e in chain]
    name, record, change = item.id, item.id, Change.NEW
    first = versions.items[chain[same - 1]]
    reason = first.reason or next((end.reason for end in ends[same:] if end), "")
    if item.withdrawal is not None:
        name, change, reason = item.withdrawal.id, Change.WITHDRAWN, item.withdrawal.reason
    elif earlier and _is_taken_back(members):
        record, change, reason = earlier[0], Change.WITHDRAWN, resource_status(members)
    elif len(chain) > same or is_person:
        change = Change.CORRECTED
    gravity = gravity_of(versions.members[record])
    if change is not Change.NEW:
        # Somebody may have acted on the old value, which is no longer an emergency itself.
        old = gravity_of(versions.members[earlier[0]]) if earlier else gravity
        undone = InboxUrgency.ABNORMAL if old.level or gravity.level else InboxUrgency.TREATMENT
        gravity = undone if change is Change.WITHDRAWN else gravest(gravity, undone)
    names = [name] if item.withdrawal else chain[:same]
    return Found(
        id=name,
        change=change,
        gravity=gravity,
        record=record,
        before=_last_seen(earlier, seen) if change is Change.CORRECTED else b"",
        reason=reason.replace("-", " "),
        written_ms=versions.written_ms(names[-1]),
        covers=tuple(e for e in (*chain, *(end.id for end in ends if end)) if e != name),
        seen=any(each.hex() in seen for each in names),
    )


def _last_seen(earlier: Sequence[bytes], seen: Container[str]) -> bytes:
    """The earlier version that somebody may have acted on: the newest seen, else the newest."""
    return next(iter([each for each in earlier if each.hex() in seen] or earlier), b"")


def _says_the_same(versions: Versions, new: bytes, old: bytes) -> bool:
    """Whether a version is no news: it was only refiled, or marked or unmarked as earlier."""
    both = (versions.members.get(each, {}) for each in (new, old))
    return new in versions.refiled or differ_only_in_being_repeated(*both)


def _chain(versions: Versions, record: bytes) -> list[bytes]:
    """A version and those before it, the newest first."""
    chain = {record: None}
    while (record := versions.replaces.get(record, b"")) and record not in chain:
        chain[record] = None
    return list(chain)


def _is_taken_back(members: Members) -> bool:
    is_cancelled = (
        members.get("resourceType") in RESULTS and resource_status(members) == "cancelled"
    )
    return is_void(members) or is_cancelled


def warning_marks(marks: Sequence[TimelineMark]) -> tuple[TimelineMark, ...]:
    """A timeline's marks, without those that an item says already or that say nothing of it."""
    said = (
        TimelineMark.PROVISIONAL,
        TimelineMark.LATE,
        TimelineMark.RETRACTED,
        TimelineMark.SUPERSEDED,
    )
    return tuple(each for each in marks if each not in said)
