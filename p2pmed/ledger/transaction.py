"""One signed, typed fact: the entry of an author log.

A transaction is a COSE_Sign1 message (``wire/cose.py``) whose payload is the ``Envelope``.
Its author is the signer's device key; its place is ``(incarnation, seq)`` in that author's
log, linked to the entry before by ``prev``. Its id is the hash of what was signed.

An entry may carry a *loose key* beside what is signed: bytes of its body are masked with it, and
when it is destroyed they say nothing any more, while id, signature and place in the log go on to
hold. What is signed has a mark of the key, so that nobody can put another in its place.

The first entry of every log is ``log.open`` (``mesh/membership.py``): it carries the author's
credential chain, so that a log proves by itself who wrote it.

Byte-exact: ``spec/transaction.md``.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Annotated, Any, NamedTuple

import msgspec

from p2pmed.errors import DecodeError, InvalidTransaction
from p2pmed.ledger.enclosed_types import Typed, enclose, unpack
from p2pmed.limits import BATCH_BYTES_MAX, BATCH_ENTRIES_MAX, ENTRY_BYTES_MAX, REFS_MAX
from p2pmed.values import Value, replace
from p2pmed.wire import cbor, codec, cose
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

GENESIS_PREV = bytes(32)
"""``prev`` of a log's first entry."""

PURPOSE = "transaction"
LOOSE_BYTES = 32
MARK_BYTES = 16
PLAIN, LOOSE, TOMBSTONE = 1, 2, 3
"""Versions of the envelope: without and with a loose key, and that of a tombstone."""
LOST = "entry.lost"
"""The type of a tombstone (``tombstones.py``), and its verdict."""
Kind = Annotated[
    str, msgspec.Meta(min_length=3, max_length=64, pattern=r"\A[a-z0-9_]+(\.[a-z0-9_]+)+\Z")
]
"""A type's name: dotted lower case; an embedder's begins with its own domain."""


class LogKey(NamedTuple):
    """Which author log: the device key and one incarnation of the device."""

    author: bytes
    incarnation: bytes

    def to_bytes(self) -> bytes:
        """48 bytes: author (32), incarnation (16)."""
        return self.author + self.incarnation

    @classmethod
    def from_bytes(cls, raw: bytes) -> LogKey:
        """Inverse of ``to_bytes``; the caller has checked the length."""
        return cls(raw[:32], raw[32:48])


_log_key = lru_cache(maxsize=1_024)(LogKey)
"""Entries of one log share its key, which tables then find by identity."""


class Envelope(Wire):
    """What is signed, beside the body: place, time, type and subject."""

    version: Annotated[int, msgspec.Meta(ge=PLAIN, le=TOMBSTONE)]
    """``LOOSE``: the mark of a loose key follows the body."""
    incarnation: Bytes16
    seq: NonNegativeInt
    prev: Bytes32
    ledger: Annotated[bytes, msgspec.Meta(max_length=32)]
    """The ledger this was written for; empty if the author had none."""
    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]
    """Hybrid logical clock: milliseconds << 16 | counter."""
    wall: TimeMs
    """The author's wall clock."""
    clock: Annotated[int, msgspec.Meta(ge=0, le=2)]
    """1: ``hlc`` also numbers the entry (``subject_numbers.py``). Otherwise 0."""
    kind: Kind
    kind_version: Annotated[int, msgspec.Meta(ge=1, le=65_535)]
    actor: Annotated[bytes, msgspec.Meta(max_length=32)]
    """The staff member (32-byte key) on whose word the device signed, or empty."""
    subject: Annotated[bytes, msgspec.Meta(max_length=32)]
    """The patient's pseudonym (16 bytes), or empty."""
    refs: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=REFS_MAX)]
    """Transactions that this one follows from."""
    body: list[Any]
    """The type's own fields: an ``array_like`` Struct of the registered kind."""


class Entry(Value, eq=False):
    """A transaction whose spelling is checked; whether its signature was is up to its holder."""

    id: bytes
    log_key: LogKey
    envelope: Envelope
    raw: bytes
    signature: bytes
    to_be_signed: bytes
    mark: bytes = b""
    """Of its loose key; empty if it never had one."""
    loose: bytes = b""
    """The loose key; empty if it never had one, or if it was destroyed."""
    is_enclosed: bool = False
    """Whether it was signed inside another type (``enclosed_types.py``); ``envelope`` is
    unpacked."""

    @property
    def is_blank(self) -> bool:
        """Whether it had a loose key that is not here."""
        return bool(self.mark) and not self.loose

    def blanked(self) -> Entry:
        """The same entry without its loose key."""
        return replace(self, raw=cose.with_loose(self.raw), loose=b"") if self.loose else self

    def keyed(self, loose: bytes) -> Entry | None:
        """The same entry with its loose key; ``None`` if that is another."""
        if not self.mark or _mark(loose) != self.mark:
            return None
        return replace(self, raw=cose.with_loose(self.raw, loose), loose=loose)

    @property
    def author(self) -> bytes:
        """The device key that signed it."""
        return self.log_key.author

    @property
    def seq(self) -> int:
        """Its place in the author log, from 0."""
        return self.envelope.seq

    @property
    def kind(self) -> str:
        """The name of its type."""
        return self.envelope.kind

    @property
    def is_tombstone(self) -> bool:
        """Whether it stands in for an entry that its author has lost."""
        return self.envelope.version == TOMBSTONE

    @property
    def link(self) -> bytes:
        """What the next entry of its log names as ``prev``: for a tombstone, the lost id."""
        return bytes(self.envelope.body[0]) if self.envelope.version == TOMBSTONE else self.id

    def __repr__(self) -> str:
        return f"<Entry {self.id.hex()[:12]}>"


def sign_entry(
    envelope: Envelope, *, seed: bytes, author: bytes, network: bytes, loose: bytes = b""
) -> Entry:
    """Sign ``envelope`` as device ``author``; the result is what ``open_entry`` gives back.

    ``loose`` is the key (``LOOSE_BYTES``) that parts of the body are masked with, or empty.
    Raises ``InvalidTransaction`` or ``DecodeError`` if a reader would refuse it.
    """
    outer = enclose(envelope.kind, envelope.kind_version, envelope.body)
    fields = codec.plain(_retyped(envelope, outer) if outer else envelope)[1:]
    version = TOMBSTONE if envelope.version == TOMBSTONE else PLAIN
    encoded = [LOOSE, *fields, _mark(loose)] if loose else [version, *fields]
    payload = cbor.encode_new(encoded)
    # Built in Python it was checked by nobody, and a tuple in it would be a list to others:
    # what is executed here is what they will read.
    checked, mark = _read(cbor.decode_own(payload))
    signed = cose.sign_message(
        payload,
        seed=seed,
        signer=author,
        external=cose.external_data(PURPOSE, network),
        loose=loose,
    )
    if len(signed.raw) > ENTRY_BYTES_MAX:
        raise InvalidTransaction(
            f"a transaction of {len(signed.raw)} bytes where {ENTRY_BYTES_MAX} are allowed"
        )
    return _entry(signed, checked, mark)


def open_entry(raw: bytes, *, network: bytes, stored: bool = False) -> Entry:
    """Take a transaction apart without checking its signature.

    Raises ``DecodeError`` if any byte is not where the one spelling puts it. The payload's
    spelling of an entry that is ``stored`` in this node's logs was checked when it came.
    """
    external = cose.external_data(PURPOSE, network)
    signed = cose.open_signed(raw, external=external, may_be_loose=True)
    envelope, mark = _read(cbor.decode(signed.payload, again=stored))
    return _entry(signed, envelope, mark)


def _mark(loose: bytes) -> bytes:
    """What is signed of a loose key: 128 bits, for a key that nobody could choose afterwards."""
    return labelled_digest("p2pmed loose", loose)[:MARK_BYTES]


def _read(value: Any) -> tuple[Envelope, bytes]:
    """The envelope and the mark that a payload spells. Raises ``DecodeError``."""
    mark: Any = b""
    if type(value) is list and value and value[0] == LOOSE:
        mark = value.pop()
        if type(mark) is not bytes or len(mark) != MARK_BYTES:
            raise DecodeError("Envelope: a mark that is none")
    envelope = codec.convert(value, Envelope)
    _check_lengths(envelope)
    return envelope, mark


def _check_lengths(envelope: Envelope) -> None:
    """What the types of ``Envelope`` cannot say. Raises ``DecodeError``."""
    if len(envelope.ledger) not in (0, 32) or len(envelope.actor) not in (0, 32):
        raise DecodeError("Envelope: a ledger or actor that is neither empty nor 32 bytes")
    if len(envelope.subject) not in (0, 16):
        raise DecodeError("Envelope: a subject that is neither empty nor 16 bytes")
    if (envelope.seq == 0) != (envelope.prev == GENESIS_PREV):
        raise DecodeError("Envelope: only a log's first entry has no predecessor")
    if envelope.version == TOMBSTONE:
        ids = [type(each) is bytes and len(each) == 32 for each in envelope.body]
        if ids != [True] or envelope.kind != LOST or envelope.refs or not envelope.seq:
            raise DecodeError("Envelope: a tombstone that does not name one lost entry")


def _entry(signed: cose.Signed, envelope: Envelope, mark: bytes) -> Entry:
    loose = b"" if signed.loose == cose.BLANK else signed.loose
    if bool(signed.loose) != bool(mark) or (loose and _mark(loose) != mark):
        raise DecodeError("a loose key that is not the one that was signed for")
    log_key = _log_key(signed.signer, envelope.incarnation)
    entry = Entry(
        signed.id, log_key, envelope, signed.raw, signed.signature, signed.to_be_signed, mark, loose
    )
    inner = unpack(envelope.kind, envelope.kind_version, envelope.body)
    return replace(entry, envelope=_retyped(envelope, inner), is_enclosed=True) if inner else entry


def _retyped(envelope: Envelope, typed: Typed) -> Envelope:
    kind, version, body = typed
    return msgspec.structs.replace(envelope, kind=kind, kind_version=version, body=body)


def batches(raws: Iterable[bytes]) -> Iterator[tuple[bytes, ...]]:
    """Entries in their order, as many together as one message or frame may hold."""
    batch, size = list[bytes](), 0
    for raw in raws:
        if batch and (len(batch) == BATCH_ENTRIES_MAX or size + len(raw) > BATCH_BYTES_MAX):
            yield tuple(batch)
            batch, size = [], 0
        batch.append(raw)
        size += len(raw)
    if batch:
        yield tuple(batch)
