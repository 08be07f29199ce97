"""A sealed body: what a transaction carries of a patient, readable with one key only.

Rule of this file: nothing in clear tells the category, the FHIR type, a name or a diagnosis.
In clear stand a suite number, two random names (of the key, of the body's place), a salted
commitment and ciphertext of a rounded length. Implements ``spec/records.md``,
clauses 5 to 9.

The key of one body is derived from the category key, the body's random place *and* the
commitment, so that a repeated nonce (a machine restored from a snapshot) still gives two
different contents two different keys. The associated data binds network, patient, author and
key: the body opens nowhere else. The transaction's id is not bound: it is not known before
signing.

A body too long for one transaction is cut into ``record.part`` transactions, which its author
signs first and the record then names in order.
"""

from __future__ import annotations

import zlib
from collections.abc import Sequence
from functools import cache, lru_cache
from typing import Annotated, Any, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import DecodeError, Denied, InvalidTransaction
from p2pmed.identity import sealing
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.limits import RECORD_BYTES_MAX, SEALED_PART_BYTES_MAX
from p2pmed.medical.fhir.dictionary import FHIR_1
from p2pmed.medical.record.keys.keyring import CategoryKey
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import ERASABLE, Bytes16, Bytes32, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

CONTENT_VERSION: Final = 1
RAW, DEFLATED, FHIR_DEFLATED = 0, 1, 2
"""How a content's bytes are spelled; new ones are written as the first or the last."""
DEFLATE_LEVEL: Final = 6
HEAD_BYTES: Final = 6
"""Of a zlib stream that names its dictionary: all before what is deflated (RFC 1950, 2.2)."""
NAMES_DICTIONARY: Final = 0x20
"""A bit of its second byte."""
CONTENT_BYTES_MAX: Final = RECORD_BYTES_MAX + 1024
"""The content with its head: salt, type, time."""
PAD_BYTES: Final = 64
PARTS_MAX: Final = 2 + (RECORD_BYTES_MAX + RECORD_BYTES_MAX // 8) // SEALED_PART_BYTES_MAX
"""The longest content, padded by an eighth at most; 1,154 ids fit one transaction."""

_INFO = b"p2pmed/1 record"
_OF_16_BYTES: Final = b"\x50"
_DICTIONARIES: Final = {DEFLATED: b"", FHIR_DEFLATED: FHIR_1}


class SealedContent(Wire):
    """A sealed body: inline in ``data``, or cut into the transactions ``parts`` names."""

    suite: Annotated[int, msgspec.Meta(ge=sealing.SUITE, le=sealing.SUITE)]
    key_id: Bytes16
    """Random name of the category key; it does not show the category."""
    nonce: Bytes16
    """Random place of this body; with the commitment it gives key and nonce."""
    commitment: Bytes32
    """BLAKE2b-256 of salt and content: to be proved later, not to be guessed."""
    data: Annotated[bytes, msgspec.Meta(max_length=SEALED_PART_BYTES_MAX, extra=ERASABLE)]
    parts: Annotated[tuple[EntryId, ...], msgspec.Meta(max_length=PARTS_MAX)]

    @property
    def whole(self) -> bool:
        """Whether it is either inline or in parts, and not both or neither."""
        return bool(self.data) != bool(self.parts)


class Part(Wire):
    """``record.part``: a piece of a sealed body that is too long for one transaction."""

    index: Annotated[int, msgspec.Meta(ge=0, lt=PARTS_MAX)]
    total: Annotated[int, msgspec.Meta(ge=2, le=PARTS_MAX)]
    data: Annotated[
        bytes, msgspec.Meta(min_length=1, max_length=SEALED_PART_BYTES_MAX, extra=ERASABLE)
    ]


class Content(Wire):
    """What is sealed: the bytes that came in, and what a timeline needs of them."""

    version: Annotated[int, msgspec.Meta(ge=CONTENT_VERSION, le=CONTENT_VERSION)]
    type: Annotated[str, msgspec.Meta(min_length=1, max_length=64)]
    encoding: Annotated[int, msgspec.Meta(ge=RAW, le=FHIR_DEFLATED)]
    salt: Bytes32
    occurred: TimeMs | None
    data: bytes


class SealBinding(Redacted, kw_only=True):
    """What a sealed body is bound to: it opens nowhere else."""

    network: bytes
    patient: bytes
    """Pseudonym, 16 bytes."""
    author: bytes
    """Device key of the transaction that carries the body, 32 bytes."""


class OpenedBody(Redacted, kw_only=True):
    """An opened body: the resource's original bytes, its type, and when it happened."""

    resource: bytes
    type: str
    """The FHIR resource type, or a name of our own with a slash in it."""
    occurred_ms: int | None
    """Milliseconds since 1970, or ``None`` if the resource does not say."""
    salt: bytes
    """With the resource it proves the commitment, without any key."""


class SealedDraft(Redacted, kw_only=True):
    """A sealed body before signing: sign ``parts`` first, then name their ids."""

    parts: tuple[Part, ...]
    """Empty if the body fits one transaction."""
    inline: SealedContent

    def named(self, part_ids: Sequence[bytes] = ()) -> SealedContent:
        """The body to sign, naming its parts' transaction ids in order.

        Raises ``InvalidTransaction`` unless there is one id for each part.
        """
        if len(part_ids) != len(self.parts):
            raise InvalidTransaction(say("{0} ids for {1} parts", len(part_ids), len(self.parts)))
        return msgspec.structs.replace(self.inline, parts=tuple(part_ids))


def commitment(salt: bytes, resource: bytes) -> bytes:
    """What a record tells of its content to those who cannot read it."""
    return labelled_digest("p2pmed record", salt + resource)


def seal_body(
    resource: bytes,
    *,
    kind: str,
    key: CategoryKey,
    place: SealBinding,
    entropy: Entropy,
    occurred_ms: int | None = None,
    salt: bytes = b"",
    least_bytes: int = 0,
) -> SealedDraft:
    """Seal the original bytes of a resource of type ``kind`` under ``key`` for ``place``.

    ``salt`` (32 bytes) is given where the commitment of an earlier sealing must come again.
    A shorter content is padded to ``least_bytes``.
    Raises ``InvalidTransaction`` if it is longer than ``RECORD_BYTES_MAX``.
    """
    if len(resource) > RECORD_BYTES_MAX:
        raise InvalidTransaction(
            say("a resource of {0} bytes where {1} are allowed", len(resource), RECORD_BYTES_MAX),
            hint="store large binaries as attachments",
        )
    salt, nonce = salt or entropy.token(32), entropy.token(16)
    committed = commitment(salt, resource)
    deflated = _deflate(resource)
    shorter = len(deflated) + PAD_BYTES <= len(resource)
    content = codec.encode(
        Content(
            version=CONTENT_VERSION,
            type=kind,
            encoding=FHIR_DEFLATED if shorter else RAW,
            salt=salt,
            occurred=occurred_ms,
            data=deflated if shorter else resource,
        )
    )
    derived = key.derive(salt=nonce, info=_INFO + committed)
    sealed = sealing.seal(
        derived[:32],
        derived[32:56],
        sealing.pad(content, PAD_BYTES).ljust(least_bytes, b"\0"),
        _associated(place, key.key_id, nonce),
    )
    pieces = _cut(sealed)
    return SealedDraft(
        parts=pieces,
        inline=SealedContent(
            suite=sealing.SUITE,
            key_id=key.key_id,
            nonce=nonce,
            commitment=committed,
            data=b"" if pieces else sealed,
            parts=(),
        ),
    )


def open_body(
    sealed: SealedContent, *, key: CategoryKey, place: SealBinding, parts: Sequence[Part] = ()
) -> OpenedBody:
    """Open ``sealed``, whose parts are given in the order in which it names them.

    Raises ``Denied`` if ``key`` is not the one it was sealed under, and ``DecodeError`` if
    anything was altered, left out, exchanged or moved, or inflates beyond its limit.
    """
    return open_body_with(sealed, key=body_key(sealed, key), place=place, parts=parts)


def body_key(sealed: SealedContent, key: CategoryKey) -> bytes:
    """Key (32 bytes) and nonce (24) of this one body: they open nothing else.

    Raises ``Denied`` if ``key`` is not the one it was sealed under.
    """
    return body_keys([sealed], key.named(sealed.key_id))[0]


def body_keys(several: Sequence[SealedContent], key: CategoryKey) -> list[bytes]:
    """``body_key`` of each, by one question to whoever keeps ``key``. Raises as that does."""
    for sealed in several:
        sealing.check_suite(sealed.suite)
        if key.key_id != sealed.key_id:
            raise Denied(
                "sealed under another key", hint="ask for a grant of that category and epoch"
            )
    uses = [(sealed.nonce, _INFO + sealed.commitment) for sealed in several]
    return [derived[:56] for derived in key.derive_all(uses)]


def open_body_with(
    sealed: SealedContent, *, key: bytes, place: SealBinding, parts: Sequence[Part] = ()
) -> OpenedBody:
    """As ``open_body``, by the body's own ``body_key``. Raises ``DecodeError``."""
    return open_bodies([(sealed, key, place, parts)])[0]


def open_bodies(
    bodies: Sequence[tuple[SealedContent, bytes, SealBinding, Sequence[Part]]],
) -> list[OpenedBody]:
    """``open_body_with`` of each. Raises ``DecodeError`` if any does not open.

    Each step is done for all before the next: its code then stays in the processor's caches.
    """
    bound = [_associated(place, sealed.key_id, sealed.nonce) for sealed, _, place, _ in bodies]
    padded = [
        sealing.open_sealed(key[:32], key[32:56], _joined(sealed, parts), associated)
        for (sealed, key, _, parts), associated in zip(bodies, bound, strict=True)
    ]
    contents = [codec.decode(sealing.unpad(e), Content, limit=CONTENT_BYTES_MAX) for e in padded]
    resources = [
        e.data if e.encoding == RAW else inflate(e.data, _DICTIONARIES[e.encoding])
        for e in contents
    ]
    opened = []
    for (sealed, *_), content, raw in zip(bodies, contents, resources, strict=True):
        if commitment(content.salt, raw) != sealed.commitment:
            raise DecodeError("a sealed body that is not what its record commits to")
        kind, occurred = content.type, content.occurred
        opened.append(OpenedBody(resource=raw, type=kind, occurred_ms=occurred, salt=content.salt))
    return opened


def _deflate(resource: bytes) -> bytes:
    """One zlib stream that leaves out what every FHIR resource says."""
    stream = _with_dictionary().copy()
    deflated: bytes = stream.compress(resource) + stream.flush()
    return deflated


@cache
def _with_dictionary() -> Any:
    """A stream that has read the dictionary: zlib hashes the whole of it there, each time."""
    return zlib.compressobj(DEFLATE_LEVEL, zdict=FHIR_1)


def inflate(data: bytes, dictionary: bytes = b"") -> bytes:
    """One zlib stream, at most ``RECORD_BYTES_MAX`` long when inflated, and nothing behind it."""
    is_named = bool(data[1:2] and data[1] & NAMES_DICTIONARY)
    try:
        if is_named:  # read as raw deflate: zlib would hash the whole dictionary each time
            _check_head(data[:HEAD_BYTES], dictionary)
        stream = (
            zlib.decompressobj(-zlib.MAX_WBITS, dictionary) if is_named else zlib.decompressobj()
        )
        inflated = stream.decompress(data[HEAD_BYTES * is_named :], RECORD_BYTES_MAX + 1)
    except zlib.error:
        raise DecodeError("a sealed body that does not inflate") from None
    if len(inflated) > RECORD_BYTES_MAX:
        raise DecodeError("a sealed body that inflates beyond its limit")
    checksum = zlib.adler32(inflated).to_bytes(4) if is_named else b""
    if not stream.eof or stream.unused_data != checksum:
        raise DecodeError("a sealed body that is not one whole stream")
    return inflated


@lru_cache(maxsize=8)
def _check_head(head: bytes, dictionary: bytes) -> None:
    """Raises ``zlib.error`` unless ``head`` begins a stream with this dictionary."""
    zlib.decompressobj(zdict=dictionary).decompress(head)


def _associated(place: SealBinding, key_id: bytes, nonce: bytes) -> bytes:
    """The CBOR of protocol, "record", suite, the three of ``place``, ``key_id`` and ``nonce``."""
    head = _head(place.network, place.patient, place.author)
    return b"".join((head, _OF_16_BYTES, key_id, _OF_16_BYTES, nonce))


@lru_cache(maxsize=8)
def _head(*place: bytes) -> bytes:
    return cbor.encode_trusted([sealing.PROTOCOL, "record", sealing.SUITE, *place, b"", b""])[:-2]


def _cut(sealed: bytes) -> tuple[Part, ...]:
    if len(sealed) <= SEALED_PART_BYTES_MAX:
        return ()
    starts = range(0, len(sealed), SEALED_PART_BYTES_MAX)
    return tuple(
        Part(index=index, total=len(starts), data=sealed[start : start + SEALED_PART_BYTES_MAX])
        for index, start in enumerate(starts)
    )


def _joined(sealed: SealedContent, parts: Sequence[Part]) -> bytes:
    if sealed.data and not (sealed.parts or parts):
        return sealed.data
    if not sealed.whole:
        raise DecodeError("a sealed body that is neither inline nor in parts")
    total = len(sealed.parts)
    if [(part.index, part.total) for part in parts] != [(i, total) for i in range(total)]:
        raise DecodeError("parts that are not those the sealed body names")
    return b"".join(part.data for part in parts)
