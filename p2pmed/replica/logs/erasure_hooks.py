"""What the core must know about patients' records, though it imports nothing medical.

These classes are the answers of a node without patients: nothing is erased, and no key belongs to
a facility. ``medical/runtime/erasure.py`` has those of a medical node.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Final

from p2pmed.engine import Instant
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.questions import Topic
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.questions.kept_answers import KeptAnswers
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.key_backfill import KeyBackfill
from p2pmed.replica.logs.local_log import LocalLog
from p2pmed.replica.logs.subject_index import Subjects
from p2pmed.values import Value
from p2pmed.wire.codec import Wire
from p2pmed.world import Disk, Space

MARK: Final = b"erasure mark"
"""Row of ``Space.LOCAL``: a number that changes in each commit that erases something."""


def erasure_mark(disk: Disk) -> int:
    """A number for the erasures so far; a backup with another may hold what is erased now."""
    return int.from_bytes(disk.get(Space.LOCAL, MARK) or b"")


class ErasureContext(Value, kw_only=True):
    """The parts of a replica that erasure works on."""

    disk: Disk
    logs: AuthorLogs
    subjects: Subjects
    own: LocalLog
    registry: Registry
    state: Callable[[], Readable]
    """The provisional one."""
    write: Callable[[StepEffects, tuple[Draft, ...]], list[Entry]]
    """Signs drafts of the node's own."""
    peers: Iterable[bytes] = ()
    """Those that are connected, at any time."""
    answers: KeptAnswers | None = None
    """They hold copies of other places' transactions."""


class Erasures(Component):
    """Sees every entry that is stored, and asks peers for per-record keys that are missing."""

    deadline: Instant | None = None

    def __init__(self, context: ErasureContext) -> None:
        self.key_backfill = KeyBackfill(
            context.disk, context.logs, context.own.key.author, self.covers
        )

    def kept(self, entry: Entry) -> Entry:
        """``entry`` as it is to be stored."""
        return entry

    def covers(self, entry: Entry) -> bool:
        """Whether what ``entry`` says was erased."""
        return False

    def lacks_key(self, entry: Entry) -> bool:
        """Whether ``entry`` is without its key, and no erasure here accounts for that."""
        return self.key_backfill.lacks(entry)

    def coming(self, entries: Sequence[Entry]) -> None:
        """Entries are being stored: note, in the same commit, which of them lack their key."""
        for entry in entries:
            if entry.is_blank and not self.covers(entry):
                self.key_backfill.note(entry)

    def stored(
        self, effects: StepEffects, entries: Sequence[Entry], peers: Iterable[bytes]
    ) -> None:
        """They are durable: ask ``peers`` for the missing keys."""
        if any(entry.is_blank for entry in entries):
            for peer in peers:
                self.key_backfill.met(effects, peer)

    def review(self, effects: StepEffects) -> None:
        """Called after each step, in which blocks may have become final."""

    def resume(self, effects: StepEffects) -> None:
        """Called before anything is served."""


class RecordRules(Value, kw_only=True):
    """Given to a replica by whoever chooses its transaction types."""

    erasures: Callable[[ErasureContext], Erasures] = Erasures
    must_keep: Callable[[Wire | None], bool] = lambda body: False
    """Whether a body is never pruned, because an erasure finds other transactions by it."""
    is_patient: Callable[[Readable, bytes], bool] = lambda state, subject: False
    """Whether a subject is a registered patient, and not the name of something else."""
    facility_of: Callable[[Readable, bytes], str | None] = lambda state, key: None
    """The place of the facility that has this encryption key."""
    facility_key: Callable[[Readable, str], bytes | None] = lambda state, place: None
    """The encryption key that the devices of a place share now."""
    withdrawn: Callable[[Readable, bytes], Iterable[bytes]] = lambda state, first: ()
    """The patients that begin with these bytes and of whom a record was erased, or a card lost."""
    visited: Callable[[Readable, bytes], Collection[str]] = lambda state, patient: ()
    """The places that ask the county for a patient's record, and so need no logs for it."""
    dependants: Callable[[Readable, bytes], Iterable[bytes]] = lambda state, patient: ()
    """The patients with a grant that came from this person's cards or keys."""
    lost_readers: Callable[[Readable, bytes], Iterable[bytes]] = lambda state, patient: ()
    """The readers' keys that revoked devices hold, while a patient's keys await their rotation."""
    names_of: Callable[[Disk, bytes], Iterable[bytes]] = lambda disk, patient: ()
    """The subjects that this device knows to be a shared patient's, such as her prescriptions."""
    named_patient: Callable[[Disk, bytes], bytes] = lambda disk, name: b""
    """The patient who has one of those; or empty."""
    wanted_with: Callable[[Readable, bytes], Iterable[bytes]] = lambda state, name: ()
    """The topics that a wanted name leads to, such as an insured member's families."""
    topic: Callable[[str], Topic | None] = lambda name: None
    """The lookup by which a county answers questions of this name."""
    cursors: tuple[bytes, ...] = ()
    """Prefixes of local rows that say how far a log is indexed; deleted when its gaps close."""
