"""``facility.note``: a padded text that only the computers of its author's facility can read.

It carries what a clinic's computers must share and other members must not learn. Its topic is
encrypted too. Implements ``spec/stock.md``, clause 6a.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Annotated, Any, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import DecodeError
from p2pmed.identity.sealing import KEY_BYTES
from p2pmed.kinds.concerns import CONCERNS_LOCAL
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.fields import CodeText
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.ledger.transaction import LogKey
from p2pmed.medical.record.envelope import ReaderEnvelope, Secret
from p2pmed.medical.record.named_things import READERS_MAX, PlaceKeys
from p2pmed.medical.record.traits import SealedFor
from p2pmed.wire import codec
from p2pmed.wire.codec import NonNegativeInt, Wire

FACILITY_NOTE_TYPE: Final = "facility.note"
SEALED_BYTES_MAX: Final = 32 * 1024
TEXTS_MAX: Final = 4
_Bytes = Annotated[bytes, msgspec.Meta(max_length=SEALED_BYTES_MAX)]


class FacilityNote(Wire):
    """``facility.note``: texts under a key of its own."""

    told: PlaceKeys
    """That key, for the facility's key, or for each of its devices while it has none."""
    sealed: _Bytes


class NoteText(Wire):
    """One text of a note. A reader passes over the topics of others."""

    topic: CodeText
    text: _Bytes


class _Contents(Wire):
    texts: Annotated[tuple[NoteText, ...], msgspec.Meta(max_length=TEXTS_MAX)]


class _Span(Wire):
    start: NonNegativeInt
    stop: NonNegativeInt


_SPANS: Final = Table("facility_notes", _Span, b"kF")
"""Key: place 00 author (32) incarnation. One row for a log, however many notes it has."""


def _envelopes(
    network: bytes, author: bytes, padding: int = 1
) -> tuple[ReaderEnvelope, ReaderEnvelope]:
    """For the key and for the text. Another device cannot pass a copy off as its own."""
    return ReaderEnvelope("facility note", (network, author)), ReaderEnvelope(padding=padding)


def sealed_note(
    texts: Sequence[NoteText],
    readers: Sequence[bytes],
    *,
    network: bytes,
    author: bytes,
    entropy: Entropy,
    size: int,
) -> FacilityNote:
    """Encrypt a note for these X25519 keys, padded to a multiple of ``size`` bytes."""
    key, (outer, inner) = entropy.token(KEY_BYTES), _envelopes(network, author, size)
    reported = outer.wrap_for(readers[:READERS_MAX], key)
    return FacilityNote(reported, inner.seal_once(key, codec.encode(_Contents(tuple(texts)))))


def opened_note(
    note: FacilityNote, secrets: Mapping[bytes, Secret], *, network: bytes, author: bytes
) -> tuple[NoteText, ...]:
    """Decrypt a note; nothing if it is for other keys, or damaged."""
    outer, inner = _envelopes(network, author)
    key = outer.one_for(note.told, secrets) or b""
    if len(key) == KEY_BYTES and (raw := inner.open_once(key, note.sealed)):
        with suppress(DecodeError):
            return codec.decode(raw, _Contents).texts
    return ()


def logs_with_notes(state: Readable, place: str) -> Iterator[tuple[LogKey, range]]:
    """Yield each log that has notes for a facility, with the positions among which they are."""
    for key, row in _SPANS.scan(state, f"{place}\0".encode()):
        yield LogKey(key[:32], key[32:]), range(row.start, row.stop)


def _check(act: Act[FacilityNote], view: View) -> Checked:
    return Rejection.MALFORMED if act.entry.envelope.subject else None


@transaction(
    FACILITY_NOTE_TYPE,
    FacilityNote,
    _check,
    ordered=False,
    prunable=True,
    since=11,
    concerns=CONCERNS_LOCAL,
    traits=(SealedFor.NAMED, TransactionTrait.AUTOMATIC),
)
def _note(act: Act[FacilityNote], view: View) -> None:
    """Refused `malformed` if it names a subject. It speaks to its author's place."""
    entry = act.entry
    key = f"{act.member.place}\0".encode() + entry.author + entry.log_key.incarnation
    known = _SPANS.get(view, key) or _Span(entry.seq, 0)
    _SPANS.put(view, _Span(min(known.start, entry.seq), max(known.stop, entry.seq + 1)), key)


KINDS: Final[tuple[Kind[Any], ...]] = (_note,)
