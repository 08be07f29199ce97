"""Finds the later entries about a surgical operation, other than its numbered steps. Pure.

A *sequel* is a later version, a withdrawal, a dispute or its answer, or an implant's record.
``surgery show``, a case's export and its verification all take them from here.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.surgery.report import note_texts
from p2pmed.medical.fhir.display.stored_summary import describe_resource
from p2pmed.medical.record.disputes import DisputeAnswer, RecordDispute, read_words
from p2pmed.medical.record.records import RecordAdd, RecordAmend, RecordRetract
from p2pmed.medical.record.referrals import ResultReturn
from p2pmed.wire.codec import Wire

SEQUEL_BODIES: Final = (
    *(RecordAdd, RecordAmend, RecordRetract),
    *(RecordDispute, DisputeAnswer, ResultReturn),
)


def sequels_of(
    surgery: bytes, entries: Iterable[tuple[Entry, Wire]], contents: Mapping[bytes, bytes]
) -> set[bytes]:
    """The ids of the entries that name an operation, or one of its sequels.

    An implant's record and a referral's withdrawal do so only in their ``contents``.
    """
    waiting = {e.id: (e, body) for e, body in entries if isinstance(body, SEQUEL_BODIES)}
    found = [surgery]
    for known in found:  # it grows meanwhile
        for name, (entry, body) in list(waiting.items()):
            if known in _named_by(entry, body) or known.hex().encode() in contents.get(name, b""):
                found.append(name)
                del waiting[name]
    return {*found[1:]}


def _named_by(entry: Entry, body: Wire) -> tuple[bytes, ...]:
    return entry.envelope.refs if isinstance(body, ResultReturn) else (target_of(body),)


def target_of(body: Wire) -> bytes:
    """The entry that a sequel replaces, withdraws, disputes or answers; else empty."""
    match body:
        case RecordAmend():
            return body.supersedes
        case RecordRetract() | RecordDispute():
            return body.record
        case DisputeAnswer():
            return body.dispute
    return b""


def words_of(body: Wire, content: bytes) -> str:
    """Return the text to show for the decrypted content of an operation's step or sequel."""
    if isinstance(body, RecordDispute | DisputeAnswer):
        return read_words(content)
    return note_texts(content) or describe_resource(content)
