"""FHIR copies of the chart's entries that a referral's letter only quotes.

No check can read a letter, so the copies go beside it, in notes under the referral's key. Earlier
versions pass these over. Implements ``spec/care.md``, section 3c.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.ledger.drafts import Draft
from p2pmed.limits import SEALED_PART_BYTES_MAX
from p2pmed.medical.record.access.addenda import (
    LATER_ENTRIES,
    EntryOutcome,
    QuotedEntry,
    case_note,
    case_notes,
    fate_of_quote,
    last_update,
)
from p2pmed.medical.record.keys.category_keys import CategoryKey
from p2pmed.medical.record.links import linked_pseudonyms, links_of
from p2pmed.medical.record.records import all_record_versions
from p2pmed.medical.record.unlinkable_notes import RECORD_NOTE_TYPE
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Bytes32, Wire

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

COPIES_TYPE: Final = "p2pmed/quoted-entries"
NOTE_BYTES_MAX: Final = SEALED_PART_BYTES_MAX - 1_024
"""A note has no parts, and its seal needs room too."""


class EntryCopy(Wire):
    """A quoted entry as its sender read it."""

    record: Bytes32
    registration: Bytes16
    """The pseudonym that it was written under."""
    author: Bytes32
    recorded_ms: int
    resource: bytes


class _Copies(Wire):
    copies: tuple[EntryCopy, ...]


def fits_a_note(copy: EntryCopy) -> bool:
    """Whether ``copy_drafts`` takes it."""
    return len(codec.encode(copy)) <= NOTE_BYTES_MAX


def copy_drafts(
    node: RecordAccess, subject: bytes, key: CategoryKey, copies: Iterable[EntryCopy]
) -> list[Draft]:
    """The notes with ``copies``, under a pseudonym or a quote's name."""
    batches, space = list[list[EntryCopy]](), 0
    for copy in filter(fits_a_note, copies if node.desk.knows(RECORD_NOTE_TYPE, 1) else ()):
        if (size := len(codec.encode(copy))) > space:
            batches.append([])
            space = NOTE_BYTES_MAX
        batches[-1].append(copy)
        space -= size
    return [
        case_note(node, subject, _own_key(key), COPIES_TYPE, _Copies(tuple(each)))
        for each in batches
    ]


def _own_key(key: CategoryKey) -> CategoryKey:
    """The export of 0.9.0 takes a note that the referral's key opens for FHIR, and fails."""
    own = key.derive(salt=b"", info=b"p2pmed/1 quoted entries")[:32]
    return replace(key, key=own, variants=tuple(map(_own_key, key.variants)))


def _is_unlinked(node: RecordAccess, patient: bytes, registration: bytes) -> bool:
    """A link that has not come here yet is no separation."""
    is_undone = any(not each.in_force for each in links_of(node.state(), registration))
    return is_undone and registration not in linked_pseudonyms(node.state(), patient)


def copies_under(
    node: RecordAccess, subject: bytes, key: CategoryKey, sender: str
) -> dict[bytes, EntryCopy]:
    """By record, the newest copy that the place ``sender`` wrote under a referral's ``key``."""
    notes = case_notes(node, subject, _own_key(key), sender, COPIES_TYPE, _Copies)
    return {copy.record: copy for _, note in notes for copy in note.copies}


def later_copies(
    node: RecordAccess, key: CategoryKey, sender: str
) -> dict[bytes, tuple[bytes, EntryCopy]]:
    """By record, the first copy of each entry that has followed the letter, after its note's id."""
    subject, found = LATER_ENTRIES.subject(key), dict[bytes, tuple[bytes, EntryCopy]]()
    for entry, note in case_notes(node, subject, _own_key(key), sender, COPIES_TYPE, _Copies):
        for copy in note.copies:
            found.setdefault(copy.record, (entry.id, copy))
    return found


def referral_copies(
    node: RecordAccess, patient: bytes, key: CategoryKey, sender: str
) -> dict[bytes, EntryCopy]:
    """By record, the copies that went with a referral's letter or have followed it."""
    later = {record: copy for record, (_, copy) in later_copies(node, key, sender).items()}
    return copies_under(node, patient, key, sender) | later


def current_copies(
    node: RecordAccess, patient: bytes, key: CategoryKey, sender: str, readable: Container[bytes]
) -> Iterator[tuple[bytes, list[EntryCopy]]]:
    """Each entry that a referral has copied, with the copies that stand for it now.

    There are none if it was withdrawn or is withheld, if its registration was unlinked, or if the
    entry itself is ``readable``.
    """
    for record, first in referral_copies(node, patient, key, sender).items():
        quote = QuotedEntry(record, b"", False)  # its fate depends on the id alone
        outcome = fate_of_quote(node, quote, key, sender).outcome
        update = last_update(node, quote, key, sender)[1]
        versions, now = update.versions, [first]
        if outcome is EntryOutcome.CORRECTED:  # a sender's older laptop writes no new copy
            later = copies_under(node, quote.subject(key), key, sender)
            now = [later[each] for each in versions if each in later] or now
        same = (e for one in versions or [record] for e in all_record_versions(node.state(), one))
        is_gone = outcome in (EntryOutcome.WITHDRAWN, EntryOutcome.WITHHELD)
        is_gone |= update.outcome is EntryOutcome.AWAITED  # its new value will never come
        is_gone |= _is_unlinked(node, patient, first.registration)
        yield record, [] if is_gone or any(each in readable for each in same) else now
