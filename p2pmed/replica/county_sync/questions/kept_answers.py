"""A village's open questions, and the county's last answer to each.

They are rows of this device alone (``Space.LOCAL``), and no ledger executes them. An answer about
a patient is laid over the node's state, so that every function reads a visitor as it reads the
village's own patients. Any other answer is read only by the check that asked.

Rule: what the village holds about the same subject and the county did not, such as its own visit of
today, is applied on top of the county's rows.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from itertools import islice, takewhile
from typing import TYPE_CHECKING, Final

from p2pmed.errors import CorruptRow, DecodeError
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.revisions import add_revision
from p2pmed.ledger.state import Layer, Readable, Verdict
from p2pmed.ledger.transaction import Entry, open_entry
from p2pmed.mesh.copies import forget_copy
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.questions import question_of
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.county_sync.questions import signed_answers
from p2pmed.replica.county_sync.questions.signed_answers import (
    Content,
    Judged,
    Question,
    Statement,
    question_id,
)
from p2pmed.replica.logs.subject_index import Subjects
from p2pmed.values import MutableStruct, field, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.replica.logs.erasure_hooks import Erasures

OPEN_MS: Final = 30 * DAY_MS
"""How long a question stays open, and its answer is kept: a drive goes there and back in it."""
KEPT_MAX: Final = 4_096
"""Questions with their answers. Beyond it the oldest go, those about treated visitors last."""
_QUESTION_PREFIX: Final = b"question."
_ANSWER: Final = b"answer."
_ENTRY: Final = b"answer entry."
_WRITTEN: Final = b"written on answer."
"""Rows of ``Space.LOCAL``, before a slot (16); the last two also before a transaction's id."""


class RememberedQuestion(Wire):
    """A question as the village remembers it."""

    topic: str
    arguments: tuple[bytes, ...]
    subject: bytes
    is_record: bool
    """Whether its answer is laid over the node's state."""
    time: TimeMs
    """When the thing was last shown."""
    is_lasting: bool
    """Whether the village has written about the subject, so that its reports need the answer."""


class _Stored(Wire):
    statement: Statement
    content: bytes


class Kept(MutableStruct, eq=False):
    """One question, and the last answer in its slot."""

    slot: bytes
    asked: RememberedQuestion
    statement: Statement | None = None
    content: Content = field(default_factory=lambda: Content((), (), ()))
    held: dict[bytes, bytes] = field(default_factory=dict)
    """The subject of each transaction that is stored with the answer, by id."""
    lacking: int = 0
    """Transactions that the answer names, and that have not come."""
    written: list[bytes] = field(default_factory=list)
    """This device's transactions about the thing that only the county can judge."""

    @property
    def is_answered(self) -> bool:
        """Whether the answer is to the question as it stands now, and has come in full."""
        wanted = question_id(self.asked.topic, self.asked.arguments)
        return bool(self.statement and self.statement.question == wanted and not self.lacking)

    @property
    def has_found_nothing(self) -> bool:
        """Whether the county lacked the thing, whose writer may reach it only later."""
        own = (row for row in self.content.rows if not row.is_general)
        is_empty = not self.content.entries and all(row.value is None for row in own)
        return bool(self.asked.subject) and is_empty


def slot_of(thing: Thing) -> bytes:
    """Where a thing's question is kept (16 bytes); a later one about its subject replaces it."""
    topic, arguments = question_of(thing)
    named = (thing.subject,) if thing.topic and thing.subject else arguments
    return labelled_digest("slot", question_id(topic, named))[:16]


class Rows:
    """Rows by key, which can also be scanned; ``None`` hides a row."""

    def __init__(self, rows: Mapping[bytes, bytes | None]) -> None:
        self.rows = rows

    @cached_property
    def keys(self) -> list[bytes]:
        """In order."""
        return sorted(self.rows)


class Over:
    """A state with an answer's rows on top of it, and ``spare`` ones where it has none."""

    def __init__(self, below: Readable, top: Rows, spare: Mapping[bytes, bytes | None]) -> None:
        self._below, self._top, self._spare = below, top, spare

    def get(self, key: bytes) -> bytes | None:
        """The value under ``key``."""
        if key in self._top.rows:
            return self._top.rows[key]
        value = self._below.get(key)
        return self._spare.get(key) if value is None else value

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        """All rows under ``prefix``, in key order; the spare ones are not listed."""
        keys = self._top.keys
        after = (keys[at] for at in range(bisect_left(keys, prefix), len(keys)))
        own = {key: self._top.rows[key] for key in takewhile(lambda e: e.startswith(prefix), after)}
        if not own:
            return self._below.scan(prefix)
        merged = sorted({**dict(self._below.scan(prefix)), **own}.items())
        return ((key, value) for key, value in merged if value is not None)


class KeptAnswers:
    """``core.kept_answers``."""

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        *,
        subjects: Subjects,
        erasures: Callable[[], Erasures],
        has_sharing_ended: Callable[[bytes], bool],
    ) -> None:
        self._network, self._logs, self._ledgers = basics.network, basics.logs, basics.ledgers
        self._subjects, self._erasures = subjects, erasures
        self._has_sharing_ended = has_sharing_ended
        self._disk = disk
        self.kept: dict[bytes, Kept] = {}
        self._judged: dict[bytes, tuple[Judged, Kept]] = {}
        """By id: the verdict of each transaction that an answer names."""
        self._about: dict[bytes, dict[bytes, None]] = {}
        self._records: dict[bytes, list[Kept]] = {}
        """By subject: the answers that are laid over the state."""
        self._spare: dict[bytes, bytes | None] = {}
        self._rows: dict[bytes, dict[bytes, bytes | None]] = {}
        """By slot: a record's rows, with what the county had not seen applied."""
        self._top: Rows | None = None
        self._seen: dict[object, int] = {}
        self._mark = 0
        for slot, raw in rows_under(disk, Space.LOCAL, _QUESTION_PREFIX):
            with suppress(DecodeError, CorruptRow):  # it is asked again
                self._load(slot, raw)
        self._index()

    def _load(self, slot: bytes, raw: bytes) -> None:
        kept = Kept(slot, codec.decode(raw, RememberedQuestion))
        if stored := self._disk.get(Space.LOCAL, _ANSWER + slot):
            found = codec.decode(stored, _Stored, limit=signed_answers.ANSWER_BYTES_MAX)
            kept.statement, kept.content = found.statement, _content(found.content)
        entries = rows_under(self._disk, Space.LOCAL, _ENTRY + slot)
        kept.held = {key[:32]: key[32:] for key, _ in entries}
        kept.lacking = self._count_missing(kept)
        kept.written = [name for name, _ in rows_under(self._disk, Space.LOCAL, _WRITTEN + slot)]
        self.kept[slot] = kept

    def _count_missing(self, kept: Kept) -> int:
        named = (each.id for each in kept.content.entries if each.id not in kept.held)
        return sum(not self._logs.has(name) for name in named)

    def _index(self) -> None:
        """Make again all that is derived from the kept answers, the newest counting last."""
        self._judged, self._about, self._records, self._spare, self._top = {}, {}, {}, {}, None
        for kept in sorted(
            self.kept.values(), key=lambda e: e.statement.time if e.statement else 0
        ):
            for each in kept.content.entries:
                if each.id in kept.held or each.id not in self._judged:
                    self._judged[each.id] = each, kept
            for name, subject in kept.held.items():
                self._about.setdefault(subject, {})[name] = None
            for subject in kept.content.subjects if kept.asked.is_record or kept.written else ():
                self._records.setdefault(subject, []).append(kept)
            general = (row for row in kept.content.rows if row.is_general)
            self._spare |= {
                r.key: r.value for r in general if r.key.startswith(MEMBER_TABLE.prefix)
            }

    # --- asking -----------------------------------------------------------------------------

    def note(self, thing: Thing, now_ms: int) -> Kept:
        """Remember that a thing was shown; durable with the next commit."""
        slot, (topic, arguments) = slot_of(thing), question_of(thing)
        before = self.kept.get(slot)
        is_lasting = before is not None and before.asked.is_lasting
        requested = RememberedQuestion(
            topic, arguments, thing.subject, thing.is_record, now_ms, is_lasting
        )
        kept = self.kept[slot] = before or Kept(slot, requested)
        self._remember(kept, requested)
        if before is None:
            self._prune(now_ms)
        return kept

    def _remember(self, kept: Kept, requested: RememberedQuestion) -> None:
        kept.asked = requested
        self._disk.stage(Space.LOCAL, _QUESTION_PREFIX + kept.slot, codec.encode(requested))

    def keep_for_good(self, subject: bytes) -> None:
        """The village writes about a visitor: keep her record; durable with the next commit."""
        for kept in self._records.get(subject, ()):
            self._remember(kept, replace(kept.asked, is_lasting=True))

    def note_written(self, kept: Kept, entry_id: bytes) -> None:
        """Apply a transaction on top of this answer until the county has it; durable with the next
        commit.
        """
        kept.written.append(entry_id)
        self._disk.stage(Space.LOCAL, _WRITTEN + kept.slot + entry_id, b"")
        self._rows.pop(kept.slot, None)
        self._index()

    def _prune(self, now_ms: int) -> None:
        oldest = sorted(self.kept.values(), key=lambda e: (e.asked.is_lasting, e.asked.time))
        over = [e for e in oldest if not e.asked.is_lasting and e.asked.time + OPEN_MS < now_ms]
        if gone := {*over, *oldest[: max(0, len(oldest) - KEPT_MAX)]}:
            for kept in (each for each in oldest if each in gone):
                self._drop_entries(kept, list(kept.held))
                for prefix in (_QUESTION_PREFIX, _ANSWER):
                    self._disk.stage(Space.LOCAL, prefix + kept.slot, None)
                for name in kept.written:
                    self._disk.stage(Space.LOCAL, _WRITTEN + kept.slot + name, None)
                del self.kept[kept.slot]
                self._rows.pop(kept.slot, None)
            self._index()
            self._logs.note_changed()

    def question(self, kept: Kept, now_ms: int) -> Question:
        """The question to send now."""
        logs, requested = self._logs, kept.asked
        local = [*logs.about(requested.subject)] if requested.subject else []
        named = (each.id for each in kept.content.entries if logs.has(each.id))
        held = dict.fromkeys((*kept.held, *(each.id for each in local), *named))
        for keyless in filter(self._erasures().key_backfill.lacks, local):
            held.pop(keyless.id, None)  # so that it comes again, with its key
        has = b"".join(
            name[: signed_answers.SHORT_ID_BYTES] for name in islice(held, signed_answers.HAS_MAX)
        )
        known = kept.statement.content if kept.statement else b""
        return Question(requested.topic, requested.arguments, now_ms, known, has)

    def open_questions(self, now_ms: int) -> list[Kept]:
        """Those that a drive takes along: the unanswered, the unknown, and recent visitors."""
        has_ended = self._has_sharing_ended
        return [
            kept
            for kept in self.kept.values()
            if now_ms < kept.asked.time + OPEN_MS
            and (
                (kept.asked.is_record and not has_ended(kept.asked.subject))
                or kept.written
                or (kept.has_found_nothing and not kept.asked.is_record)
                or not (kept.is_answered and kept.statement)
                or kept.statement.asked < kept.asked.time
            )
        ]

    # --- taking an answer -------------------------------------------------------------------

    def asking(self, question: bytes) -> Kept | None:
        """The slot whose question has this id."""
        found = (
            e
            for e in self.kept.values()
            if question_id(e.asked.topic, e.asked.arguments) == question
        )
        return next(found, None)

    def take(self, kept: Kept, statement: Statement, raw: bytes, entries: Iterable[bytes]) -> bool:
        """Store an answer whose signature holds; whether it is newer. Raises ``DecodeError``."""
        before = kept.statement
        if before and not _is_newer(statement, before):
            return False
        if not raw and not (before and before.content == statement.content):
            return False  # it leaves out what an answer in between has replaced
        raw = raw or codec.encode(kept.content)
        if signed_answers.content_id(raw) != statement.content:
            raise DecodeError("an answer with other rows than were signed")
        content, network = _content(raw), self._network
        named = {each.id: each for each in content.entries}
        came = [open_entry(each, network=network) for each in entries]
        came = [e for e in came if e.id in named and e.is_blank == named[e.id].is_erased]
        is_same = before is not None and before.content == statement.content and not came
        kept.statement, kept.content = statement, content
        self._disk.stage(Space.LOCAL, _ANSWER + kept.slot, codec.encode(_Stored(statement, raw)))
        if not is_same:
            self._drop_entries(kept, [name for name in kept.held if name not in named])
            for entry in came:
                self._store(kept, self._erasures().kept(entry))
                self._erasures().key_backfill.put_back(entry.id, entry.loose)
            self._rows.pop(kept.slot, None)
            self._index()
            self.blank(each.id for each in content.entries if each.is_erased)
            self._logs.note_changed()
        kept.lacking = self._count_missing(kept)
        return True

    def _store(self, kept: Kept, entry: Entry) -> None:
        kept.held[entry.id] = subject = entry.envelope.subject
        self._disk.stage(Space.LOCAL, _ENTRY + kept.slot + entry.id + subject, entry.raw)
        self._logs.note_revised(entry)

    def _drop_entries(self, kept: Kept, names: list[bytes]) -> None:
        if kept.asked.is_record and kept.asked.subject in map(kept.held.get, names):
            add_revision(self._disk, "", kept.asked.subject)
        for name in names:
            self._disk.stage(Space.LOCAL, _ENTRY + kept.slot + name + kept.held.pop(name), None)

    def blank(self, erased: Iterable[bytes]) -> bool:
        """Destroy the per-record keys of these transactions in all answers; whether any had one."""
        found = False
        for name in (each for each in erased if each in self._judged):
            for kept in (each for each in self.kept.values() if name in each.held):
                if (entry := self._read(kept, name)) is not None and entry.loose:
                    self._store(kept, entry.blanked())
                    found = True
        if found:
            self._disk.scrub()
        return found

    # --- reading ----------------------------------------------------------------------------

    def _read(self, kept: Kept, name: bytes) -> Entry | None:
        with suppress(CorruptRow):
            if raw := self._disk.get(Space.LOCAL, _ENTRY + kept.slot + name + kept.held[name]):
                return open_entry(raw, network=self._network)
        self._drop_entries(kept, [name])  # the next answer brings it again
        kept.lacking += 1
        return None

    def find(self, entry_id: bytes) -> Entry | None:
        """A transaction that came with an answer."""
        _, kept = self._judged.get(entry_id, (None, None))
        return self._read(kept, entry_id) if kept and entry_id in kept.held else None

    def is_asked_about(self, subject: bytes) -> bool:
        """Whether this device has asked for a subject's record, and still keeps that question."""
        return any(each.asked.subject == subject for each in self.kept.values())

    def beginning_with(self, digits: str) -> list[bytes]:
        """The ids of transactions that came with an answer, by their first hex digits."""
        return [e for some in self._about.values() for e in some if e.hex().startswith(digits)]

    def about(self, subject: bytes) -> list[Entry]:
        """A subject's transactions that came with an answer, and are in no log here."""
        names = (each for each in self._about.get(subject, ()) if not self._logs.has(each))
        return list(filter(None, map(self.find, list(names))))

    def verdict(self, entry_id: bytes) -> tuple[bytes, int, Verdict] | None:
        """The county's ledger, the height there (0: none yet) and the verdict of a transaction."""
        judged, kept = self._judged.get(entry_id, (None, None))
        if judged is None or kept is None or kept.statement is None:
            return None
        return kept.statement.ledger, judged.height, Verdict(code=judged.code, other=judged.other)

    def over(self, state: Readable) -> Readable:
        """The node's state with the visitors' rows."""
        if not self._records and not self._spare:
            return state
        self._forget_outdated()
        if self._top is None:
            records = {kept.slot: kept for some in self._records.values() for kept in some}
            rows: dict[bytes, bytes | None] = {}
            for kept in sorted(
                records.values(), key=lambda e: e.statement.time if e.statement else 0
            ):
                if kept.slot not in self._rows:
                    self._rows[kept.slot] = self.rows_of(kept, state, is_recent=None)
                rows |= self._rows[kept.slot]
            self._top = Rows(rows)
        return Over(state, self._top, self._spare)

    def _forget_outdated(self) -> None:
        """Work a record's rows out again once a log has a new transaction about it."""
        logs = self._logs
        if not self._rows:
            self._seen = {log.key: log.next_seq for log in logs.readable()}
        for log in (*logs.grown_since(self._mark), logs.copies.log_key):
            for entry in logs.undropped(log.key, self._seen.get(log.key, 0), log.next_seq):
                for kept in self._records.get(entry.envelope.subject, ()):
                    self._rows.pop(kept.slot, None)
                    self._top = None
            self._seen[log.key] = log.next_seq
        self._mark = logs.grown

    def rows_of(
        self, kept: Kept, state: Readable, *, is_recent: bool | None
    ) -> dict[bytes, bytes | None]:
        """An answer's rows, after the transactions about the thing that the county lacked.

        Where ``is_recent`` is ``None``, general rows are left out.
        """
        content = kept.content
        rows = {
            row.key: row.value
            for row in content.rows
            if not row.is_general
            or (is_recent is not None and (is_recent or state.get(row.key) is None))
        }
        named = {each.id for each in content.entries}
        local = [
            *(
                e
                for subject in content.subjects
                for e in self._subjects.about(subject, strict=False)
            ),
            *filter(None, map(self._logs.find_intact, kept.written)),
        ]
        unseen = {each.id: each for each in local if each.id not in named}
        for entry in sorted(unseen.values(), key=lambda e: e.envelope.hlc):
            layer = Layer(Over(state, Rows(rows), self._spare))
            if self._apply_again(entry, layer).applied:
                own = (entry.id, entry.envelope.subject)
                for key, value in layer.writes.items():
                    if key in rows or (state.get(key) is None and any(e in key for e in own)):
                        rows[key] = value
        return rows

    def _apply_again(self, entry: Entry, layer: Layer) -> Verdict:
        if entry.id in self._logs.copies:  # it was applied to the rows that an answer hides
            forget_copy(layer, entry.id)
        return self._ledgers.overlay.try_out(entry, layer)


def _content(raw: bytes) -> Content:
    return codec.decode(raw, Content, limit=signed_answers.ANSWER_BYTES_MAX)


def _is_newer(statement: Statement, before: Statement) -> bool:
    if statement.asked > before.asked or statement.time > before.time:
        return True
    # A program may put two questions about one subject within a millisecond.
    is_at_once = (statement.asked, statement.time) == (before.asked, before.time)
    return is_at_once and statement.question != before.question
