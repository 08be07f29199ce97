"""What is added to a referral after its letter was signed, and what became of the entries it sent.

An addendum is a ``record.note`` under the referral's key, which earlier versions pass over. The
ledger tells both sides that a record was corrected or withdrawn; addenda bring the keys of the new
versions, and tell of the entries that the letter only quotes. Implements ``spec/care.md``,
section 3c.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from enum import StrEnum
from functools import cached_property
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.pieces import is_erased
from p2pmed.medical.record.keys.case_keys import RECORDS_MAX, RecordKey
from p2pmed.medical.record.keys.category_keys import CategoryKey
from p2pmed.medical.record.named_things import name_of
from p2pmed.medical.record.records import (
    all_record_versions,
    amendments,
    first_record_version,
    record_row,
)
from p2pmed.medical.record.timeline import rival_amendments
from p2pmed.medical.record.unlinkable_notes import (
    RECORD_NOTE_TYPE,
    RecordNote,
    key_of_note,
    open_note,
    seal_text_note,
)
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.mesh.departures import is_beyond_point
from p2pmed.values import Redacted
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, OptionalId, Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

ADDENDUM_TYPE: Final = "p2pmed/addendum"
LINES_CHARS_MAX: Final = 2_048
NO_KEY: Final = bytes(56)
"""In place of a key: the version is a plain correction, but the patient has ended the sharing."""
_FOLLOWED: Final = labelled_digest("followed lists", b"")
"""Among a referral's record keys: the lists of the chart whose new entries follow it."""
_Ids = Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=RECORDS_MAX)]


class EntryOutcome(StrEnum):
    """What became of an entry that went along with a referral."""

    UNCHANGED = "unchanged"
    CORRECTED = "corrected"
    AWAITED = "awaited"
    """It was corrected, and the new version does not open here yet."""
    WITHDRAWN = "withdrawn"
    WITHHELD = "withheld"
    """It was erased, or may now be restricted beyond the referral: no version of it is shown."""


class NewVersion(Wire):
    """The key of a later version of a record that went along, or of a new entry of the chart."""

    key: RecordKey
    replaces: OptionalId
    """That record, if the ledger does not link the two: a dispensing is withdrawn and rewritten."""


class QuoteUpdate(Wire):
    """What the sender now says of an entry that the letter quotes."""

    outcome: EntryOutcome
    versions: _Ids
    """The entries that now stand for it."""
    text: Annotated[str, msgspec.Meta(max_length=LINES_CHARS_MAX)]
    """Their lines, if it was corrected."""


class Addendum(Wire):
    """The contents of one note."""

    keys: Annotated[tuple[NewVersion, ...], msgspec.Meta(max_length=RECORDS_MAX)]
    quote: QuoteUpdate | None
    seen: _Ids
    """From the receiver: the items of its inbox that somebody has read."""


class QuotedEntry(Redacted):
    """An entry that a letter quotes. It is stored among the referral's record keys."""

    record: bytes
    line: bytes
    """The ``letter_line_id`` of its line."""
    was_restricted: bool

    def as_key(self) -> RecordKey:
        """The form in which a referral holds it."""
        packed = self.record + self.line + bytes([self.was_restricted])
        return RecordKey(record=labelled_digest("quoted entry", self.record), key=packed)

    def secret(self, key: CategoryKey) -> bytes:
        """What ``subject`` is made of; the patient's erasure needs it."""
        return key.derive(salt=self.record, info=b"p2pmed/1 quote")[:32]

    def subject(self, key: CategoryKey) -> bytes:
        """The name under which its updates stand.

        Under the pseudonym, one that follows a cancellation would show whose prescription that was.
        """
        return name_of(self.secret(key))


LATER_ENTRIES: Final = QuotedEntry(bytes(32), b"", False)
"""Its name has the copies of the new entries that follow a referral and have no key to send."""


def followed_lists_key(lists: Iterable[str]) -> RecordKey:
    """The form in which a referral holds the names of the lists that its sender keeps current."""
    return RecordKey(record=_FOLLOWED, key=" ".join(lists).encode().ljust(len(NO_KEY)))


def is_followed_in(keys: Mapping[bytes, bytes]) -> bool:
    """Whether a referral's record keys say that new entries follow it."""
    return _FOLLOWED in keys


class Fate(Redacted, kw_only=True):
    """An entry that went along, as it stands now."""

    record: bytes
    outcome: EntryOutcome
    versions: tuple[bytes, ...] = ()
    """Those that stand, and that the referral has brought."""
    cause: bytes = b""
    """A transaction that stands for the change."""
    line: bytes = b""
    """Of a quoted entry: the ``letter_line_id`` of its line in the letter."""
    text: str = ""
    """Of a quoted entry that was corrected: its new line."""
    standing_for: tuple[bytes, ...] = ()
    """Of a quoted entry: those that its sender has last named in its place."""


def seen_subject(key: CategoryKey) -> bytes:
    """The name under which a referral's receiver notes what it has read. No sender fetches it."""
    return key.derive(salt=b"", info=b"p2pmed/1 seen")[:16]


def letter_line_id(line: str) -> bytes:
    """What identifies a line of a letter."""
    return labelled_digest("quoted line", line.encode())[:23]


def with_fates(text: str, fates: Iterable[Fate]) -> str:
    """A letter's text, with the new lines of quoted entries in place of those that have changed."""
    changed = (each for each in fates if each.outcome is not EntryOutcome.UNCHANGED)
    if not (new := {each.line: each.text for each in changed}):
        return text
    lines = (new.get(letter_line_id(each), each) for each in text.split("\n"))
    return "\n".join(filter(None, lines))


def quotes_in(keys: Mapping[bytes, bytes]) -> list[QuotedEntry]:
    """The quoted entries among a referral's record keys."""
    packed = (
        key for name, key in keys.items() if name == labelled_digest("quoted entry", key[:32])
    )
    return [QuotedEntry(each[:32], each[32:55], bool(each[55])) for each in packed]


def addendum_draft(
    node: RecordAccess, subject: bytes, key: CategoryKey, addendum: Addendum
) -> Draft:
    """An addendum under a pseudonym or a quote's name. It refers to nothing, so ties nothing."""
    return case_note(node, subject, key, ADDENDUM_TYPE, addendum)


def case_note(
    node: RecordAccess, subject: bytes, key: CategoryKey, kind: str, content: Wire
) -> Draft:
    """A note of the type ``kind`` under a referral's ``key``."""
    place, raw = node.opener.place(subject), codec.encode(content)
    body = seal_text_note(raw, kind, key.for_writing, place, node.desk.entropy)
    return Draft(body=body, subject=subject)


def addenda_of(
    node: RecordAccess, subject: bytes, key: CategoryKey, place: str
) -> Iterator[tuple[Entry, Addendum]]:
    """The addenda that one party's facility wrote under a referral's ``key``, the oldest first."""
    return case_notes(node, subject, key, place, ADDENDUM_TYPE, Addendum)


def case_notes[W: Wire](
    node: RecordAccess, subject: bytes, key: CategoryKey, place: str, kind: str, content: type[W]
) -> Iterator[tuple[Entry, W]]:
    """As ``addenda_of``, for the notes of the type ``kind``."""
    with skipping_unreachable():
        notes = [each for each in node.desk.about(subject) if each.kind == RECORD_NOTE_TYPE]
    for entry in sorted(notes, key=lambda each: (each.envelope.hlc, each.id)):
        body, written_at = node.body(entry), node.desk.describe(entry.author).place
        if not isinstance(body, RecordNote) or not is_at_facility(node.state(), written_at, place):
            continue
        for each in (key, *key.variants):
            with suppress(DecodeError):  # another referral's, or erased
                own = key_of_note(each, subject, body.sealed.key_id)
                opened = open_note(body, own, node.opener.place(subject, entry.author))
                if opened.type == kind and node.desk.verdict_of(entry).applied:
                    yield entry, codec.decode(opened.resource, content)


class SentRecords:
    """The keys that one referral has brought, with its letter and since."""

    def __init__(
        self, node: RecordAccess, first: Mapping[bytes, bytes], later: Iterable[NewVersion]
    ) -> None:
        self._node, reported = node, list(later)
        added = [each for each in reported if each.key.key != NO_KEY]
        self.first = first
        """By record, the keys that came with the letter."""
        self.keys = {each.key.record: each.key.key for each in added} | dict(first)
        self.told = {*self.keys, *(each.key.record for each in reported)}
        """Those, and the versions of which the sender has told without their keys."""
        self.replaced = {each.key.record: each.replaces for each in reported if each.replaces}
        """By rewritten record, the one that went along."""
        self.followed = first.get(_FOLLOWED, b"").decode(errors="replace").split()
        """The lists of the chart whose new entries follow. A letter of 0.10.0 names none."""

    @cached_property
    def added(self) -> list[bytes]:
        """The new entries that have followed the letter, each by the version that went first."""
        if not self.followed:
            return []
        state, found = self._node.state(), list[bytes]()
        known = {first_record_version(state, each) for each in (*self.first, *self.replaced)}
        for record in self.keys:
            if (origin := first_record_version(state, record)) not in known:
                known.add(origin)
                found += [] if self._is_details(record) else [record]
        return found

    def key(self, record: bytes) -> bytes:
        """The key of a record; empty if it was not sent, or is withheld now."""
        key = self.keys.get(record, b"")
        if not key or self._is_details(record):
            return key  # a patient's details are put together from all versions
        return b"" if _is_withheld(self._node, self.versions(record), self.told) else key

    def versions(self, record: bytes) -> list[bytes]:
        """All versions of a record, the rewritten ones too."""
        state = self._node.state()
        own = all_record_versions(state, record)
        if not self.replaced:
            return own
        sent = next((self.replaced[each] for each in own if each in self.replaced), record)
        first = first_record_version(state, sent)
        rewritten = (
            new for new, old in self.replaced.items() if first_record_version(state, old) == first
        )
        return [
            *dict.fromkeys(e for one in (sent, *rewritten) for e in all_record_versions(state, one))
        ]

    def fates(self) -> dict[bytes, Fate]:
        """By record that came with the letter or since, what became of it; without her details."""
        state, sent = self._node.state(), (*self.first, *self.added)
        records = (e for e in sent if record_row(state, e) and not self._is_details(e))
        return {e: _fate(self._node, e, self.versions(e), self.keys, self.told) for e in records}

    def standing(self, records: Iterable[bytes]) -> list[bytes]:
        """The versions that are shown now in place of ``records``, which came with the letter."""
        fates = self.fates()
        now = (e for one in records for e in (fates[one].versions if one in fates else [one]))
        return [each for each in dict.fromkeys(now) if each in self.keys]

    def awaited(self, records: Iterable[bytes]) -> list[bytes]:
        """The newest versions of ``records`` whose keys the sender has not passed on yet."""
        fates = self.fates()
        waiting = (e for e in records if e in fates and fates[e].outcome is EntryOutcome.AWAITED)
        newest = (e for one in waiting for e in valid_versions(self._node, self.versions(one)))
        return [each for each in newest if each not in self.keys]

    def later_details(self) -> list[bytes]:
        """The corrections of the patient's details that followed the letter."""
        return [each for each in self.keys if each not in self.first and self._is_details(each)]

    def _is_details(self, record: bytes) -> bool:
        entry = self._node.find(record)
        return entry is not None and self._node.people.is_about(entry)


def valid_versions(node: RecordAccess, versions: Iterable[bytes]) -> list[bytes]:
    """Those that nobody has corrected or withdrawn. Corrections made apart all stand."""
    state = node.state()
    rows = ((each, record_row(state, each)) for each in versions)
    return [e for e, row in rows if not (row and row.retracted) and not rival_amendments(state, e)]


def _is_withheld(node: RecordAccess, versions: Sequence[bytes], sent: Container[bytes]) -> bool:
    """Whether a record was erased, or a newest version that was not sent has another key.

    The receiver cannot tell a restricted category's key from a renewed one, and assumes the worse.
    """
    entries = [*filter(None, map(node.find, versions))]
    if any(is_erased(node.desk, each) for each in entries):
        return True
    unsent = [e for e in entries if e.id not in sent and not amendments(node.state(), e.id)]
    known = {_key_id(node, each) for each in entries if unsent and each.id in sent}
    return bool(known) and any(_key_id(node, each) not in known for each in unsent)


def _key_id(node: RecordAccess, entry: Entry) -> bytes:
    sealed = getattr(node.body(entry), "sealed", None)
    return getattr(sealed, "key_id", b"")


def _fate(
    node: RecordAccess,
    record: bytes,
    versions: Sequence[bytes],
    sent: Container[bytes],
    reported: Container[bytes],
) -> Fate:
    if _is_withheld(node, versions, reported):
        return Fate(record=record, outcome=EntryOutcome.WITHHELD, cause=versions[-1])
    current = valid_versions(node, versions)
    here = tuple(each for each in current if each in sent and (each == record or node.find(each)))
    if missing := [each for each in current if each not in here]:
        return Fate(record=record, outcome=EntryOutcome.AWAITED, versions=here, cause=missing[-1])
    if here == (record,):
        return Fate(record=record, outcome=EntryOutcome.UNCHANGED, versions=here)
    outcome = EntryOutcome.CORRECTED if here else EntryOutcome.WITHDRAWN
    return Fate(record=record, outcome=outcome, versions=here, cause=(here or versions)[-1])


def last_update(
    node: RecordAccess, quote: QuotedEntry, key: CategoryKey, sender: str
) -> tuple[bytes, QuoteUpdate]:
    """What the sender last said of a quoted entry, and the first note that said so."""
    found = b"", QuoteUpdate(EntryOutcome.UNCHANGED, (quote.record,), "")
    state = node.state()
    for entry, addendum in addenda_of(node, quote.subject(key), key, sender):
        # A laptop that has left strikes nothing out: the change that it tells of waits.
        if addendum.quote and addendum.quote != found[1] and not is_beyond_point(state, entry):
            found = entry.id, addendum.quote
    return found


def fate_of_quote(node: RecordAccess, quote: QuotedEntry, key: CategoryKey, sender: str) -> Fate:
    """What became of a quoted entry: by the sender's word, unless the ledger here knows more."""
    cause, update = last_update(node, quote, key, sender)
    outcome, reported = update.outcome, [quote.record, *update.versions]
    versions = [
        *dict.fromkeys(e for one in reported for e in all_record_versions(node.state(), one))
    ]
    unreported = [each for each in valid_versions(node, versions) if each not in reported]
    if outcome is EntryOutcome.WITHHELD:
        return Fate(record=quote.record, outcome=outcome, cause=cause, line=quote.line)
    if _is_withheld(node, versions, reported):
        outcome, cause = EntryOutcome.WITHHELD, versions[-1]
    elif unreported:
        outcome, cause = EntryOutcome.AWAITED, unreported[-1]
    elif update.versions and not valid_versions(node, update.versions):
        outcome, cause = EntryOutcome.WITHDRAWN, versions[-1]
    text = update.text if outcome is EntryOutcome.CORRECTED else ""
    return Fate(
        record=quote.record,
        outcome=outcome,
        cause=cause,
        line=quote.line,
        text=text,
        standing_for=update.versions,
    )
