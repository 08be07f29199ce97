"""The file on the stick: one stream of length-prefixed frames, self-checking and resumable.

Why a stream: it can be written to any folder of any file system without seeking, read by a
courier's phone, and cut anywhere; there is no path, no archive and no database in it, so
nothing can slip, inflate or run.

::

    frame    = length (4, big-endian) | kind (1) | payload | checksum (16)
    checksum = BLAKE2b-256("p2pmed bundle", number (8) | length | kind | payload)[:16]
    file     = HEADER, then any of CREDENTIAL, LANE, LEDGER, BLOCK, FILE, STATE, ORDER,
               then MANIFEST

Rules:

* Nothing of a frame is handed out before its checksum fits; the checksum covers the frame's
  number, so frames cannot be swapped, dropped or repeated unnoticed.
* A torn file gives its good prefix and says ``TORN``; only a file whose manifest, signed by the
  writing device, covers every byte says ``COMPLETE``. The contents prove themselves anyway
  (entries, certificates, credentials), so a good prefix is worth keeping and a good seal is
  not worth trusting.
* The reader keeps one frame at most, and looks at a length before it waits for the bytes.

Not here: files, the order of what is exported, who may open a frame, ingest.
Byte-exact: ``spec/bundle.md``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from enum import Enum
from hashlib import blake2b
from typing import Any, Final, TypeAlias

from p2pmed.errors import DecodeError, LocalProtocolError
from p2pmed.ledger.block_order import Ordering
from p2pmed.ledger.transaction import LogKey, batches
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica.transfer.bundle_encryption import (
    Audience,
    FrameDecryption,
    FrameEncryption,
    is_for_encryption,
)
from p2pmed.replica.transfer.bundle_frames import (
    CHECKSUM_BYTES,
    ENCRYPTED_VERSION,
    KINDS,
    MAGIC,
    NUMBER,
    OF_SNAPSHOTS,
    PREFIX_BYTES,
    SNAPSHOT_VERSION,
    VERSION,
    AuthorLogFrame,
    BlockFrame,
    BundleFrame,
    Counts,
    CredentialFrame,
    FileFrame,
    FrameKind,
    HeaderFrame,
    LedgerFrame,
    ManifestFrame,
    OrderFrame,
    Sealed,
    StateFrame,
    checksum,
)
from p2pmed.values import Value
from p2pmed.wire import cbor, codec, cose
from p2pmed.wire.hashing import HASH_BYTES

__all__ = [
    "BUNDLE_BYTES_MAX",
    "BUNDLE_FRAMES_MAX",
    "ENCRYPTED_VERSION",
    "SNAPSHOT_VERSION",
    "VERSION",
    "AuthorLogFrame",
    "BlockFrame",
    "BundleFault",
    "BundleFrame",
    "BundleReader",
    "BundleStatus",
    "BundleWriter",
    "Counts",
    "CredentialFrame",
    "FileFrame",
    "HeaderFrame",
    "LedgerFrame",
    "ManifestFrame",
    "OrderFrame",
    "SealBytes",
    "StateFrame",
    "bundle_external",
]

PURPOSE: Final = "bundle"

BUNDLE_BYTES_MAX: Final = 16 * 1024**3
"""A 16 GB stick: 30 million transactions."""

BUNDLE_FRAMES_MAX: Final = 4 * 1024**2
"""More frames than these bytes need at 4 KiB each."""

_OF_CONTENT: Final = range(FrameKind.LANE, FrameKind.ORDER + 1)
"""The kinds of frames that may be encrypted."""

SealBytes: TypeAlias = Callable[[bytes], bytes]
"""``seal(payload)``: the writing device's COSE_Sign1 over it, external data as below."""


def bundle_external(network: bytes) -> bytes:
    """The external data of a bundle's seal."""
    return cose.external_data(PURPOSE, network)


class BundleWriter:
    """Makes the file's bytes, piece by piece; the caller writes each piece before the next.

    A full stick costs nothing but the rest: what was written is a good prefix. Raises
    ``LocalProtocolError`` if a frame is too large or the bundle is sealed already.
    With ``encryption``, each frame is encrypted for the ``audience`` that is set at that time.
    ``refuses_older`` says that nothing in the file is for programs that cannot decrypt.
    """

    def __init__(
        self,
        seal: SealBytes,
        *,
        network: bytes,
        author: bytes,
        created_ms: int,
        counts: Counts | None = None,
        snapshot: bool = False,
        encryption: FrameEncryption | None = None,
        refuses_older: bool = False,
    ) -> None:
        self._seal, self._encryption = seal, encryption
        self.audience: Audience | None = frozenset()
        """Who can open the next frames; ``None`` leaves them clear."""
        self._hash = blake2b(digest_size=HASH_BYTES)
        self._sealed = False
        self.frames = 0
        """Frames made so far."""
        self.size = 0
        """Bytes made so far."""
        version = SNAPSHOT_VERSION if snapshot else VERSION
        version = ENCRYPTED_VERSION if refuses_older else version
        self._header = HeaderFrame(MAGIC, version, network, created_ms, author, counts or Counts())

    def header(self) -> bytes:
        """The first piece."""
        if self.frames:
            raise LocalProtocolError("a bundle has one header, and it comes first")
        keys = self._encryption.addressee_frames() if self._encryption else ()
        return b"".join(map(self._frame, (self._header, *keys)))

    def credential(self, chain: Sequence[bytes]) -> bytes:
        """A credential chain."""
        return self._frame(CredentialFrame(tuple(chain)))

    def author_log(self, log_key: LogKey, start: int, entries: Iterable[bytes]) -> Iterable[bytes]:
        """Consecutive entries of one log, as one piece per frame."""
        for batch in batches(entries):
            yield self._content(AuthorLogFrame(log_key.author, log_key.incarnation, start, batch))
            start += len(batch)

    def ledger(self, genesis: bytes) -> bytes:
        """A ledger's founding."""
        return self._content(LedgerFrame(genesis))

    def block(self, ledger: bytes, height: int, block: bytes, certificate: bytes) -> bytes:
        """A block with its certificate."""
        return self._content(BlockFrame(ledger, height, block, certificate))

    def file(self, file: bytes, size: int, offset: int, data: bytes) -> bytes:
        """A piece of an attachment of ``size`` sealed bytes."""
        return self._content(FileFrame(file, size, offset, data))

    def state(self, frame: StateFrame) -> bytes:
        """A part of a ledger's state; only a bundle with a ``snapshot`` has them."""
        return self._content(frame)

    def orders(self, ledger: bytes, orders: Sequence[Ordering]) -> bytes:
        """What the next blocks of a ledger order; likewise."""
        return self._content(OrderFrame(ledger, tuple(orders)))

    def finish(self) -> bytes:
        """The last piece: the manifest."""
        sealed = Sealed(VERSION, self.frames, self.size, self._hash.digest())
        piece = self._frame(ManifestFrame(self._seal(codec.encode(sealed))))
        self._sealed = True
        return piece

    def _content(self, frame: BundleFrame) -> bytes:
        """A frame, encrypted if it has an audience."""
        if NUMBER[type(frame)] in OF_SNAPSHOTS and self._header.version < SNAPSHOT_VERSION:
            raise LocalProtocolError("a bundle says in its header that it has a snapshot")
        if self._encryption is None or self.audience is None:
            return self._frame(frame)
        keys = b"".join(map(self._frame, self._encryption.key_frames(self.audience)))
        plain = bytes([NUMBER[type(frame)]]) + codec.encode(frame)
        return keys + self._frame(self._encryption.encrypt(self.audience, self.frames, plain))

    def _frame(self, frame: BundleFrame) -> bytes:
        if self._sealed:
            raise LocalProtocolError("this bundle is sealed", hint="start another one")
        if not self.frames and not isinstance(frame, HeaderFrame):
            raise LocalProtocolError("a bundle begins with its header")
        kind = NUMBER[type(frame)]
        payload = codec.encode(frame)
        if len(payload) > KINDS[kind][1] or self.frames >= BUNDLE_FRAMES_MAX:
            raise LocalProtocolError(
                f"a {FrameKind(kind).name.lower()} of {len(payload)} bytes does not fit a bundle"
            )
        head = len(payload).to_bytes(4, "big") + bytes([kind])
        piece = b"".join((head, payload, checksum(self.frames, head, payload)))
        if self.size + len(piece) > BUNDLE_BYTES_MAX:
            raise LocalProtocolError("the bundle is full", hint="write the rest to another one")
        self.frames += 1
        self.size += len(piece)
        self._hash.update(piece)
        return piece


class BundleStatus(Enum):
    """What became of a file."""

    READING = "reading"
    COMPLETE = "complete"
    """Sealed by its writer, every byte covered."""
    TORN = "torn"
    """It ends early; all frames before are good."""
    DAMAGED = "damaged"
    """A frame does not fit its checksum, its type or its seal; all before it are good."""
    REFUSED = "refused"
    """Not a bundle, of an unknown version, or of another network."""


class BundleFault(Value):
    """Why reading stopped, and where."""

    frame: int
    """Number of the frame, from 0."""
    offset: int
    """Of its first byte in the file."""
    reason: str


class BundleReader:
    """Takes the file's bytes in pieces of any size; gives frames whose checksum fits.

    ``network`` is ours; ``None`` accepts any (to inspect). After a fault, further bytes are
    ignored: ``status`` and ``fault`` say what became of the file. Raises nothing.
    It decrypts the frames for which one of the signing ``seeds`` is an addressee.
    """

    def __init__(
        self,
        network: bytes | None,
        *,
        seeds: Sequence[bytes] = (),
        verify: VerifySignature = cose.verify,
    ) -> None:
        self.decryption = FrameDecryption(seeds)
        self._network = network
        self._verify = verify
        self._buffer = bytearray()
        self._wanted = PREFIX_BYTES
        self._hash = blake2b(digest_size=HASH_BYTES)
        self.header: HeaderFrame | None = None
        self.status = BundleStatus.READING
        self.fault: BundleFault | None = None
        self.frames = 0
        """Good frames so far."""
        self.offset = 0
        """Bytes of the good frames so far."""

    def feed(self, chunk: bytes) -> list[BundleFrame]:
        """The frames that ``chunk`` completes, in the order of the file."""
        found: list[BundleFrame] = []
        at = 0
        while at < len(chunk) and self.fault is None:
            if self.status is BundleStatus.COMPLETE:
                self._stop(BundleStatus.DAMAGED, "bytes follow the manifest")
                break
            piece = chunk[at : at + self._wanted - len(self._buffer)]
            self._buffer += piece
            at += len(piece)
            if len(self._buffer) < self._wanted:
                break
            if self._wanted == PREFIX_BYTES:
                self._begin()
            elif (frame := self._end()) is not None:
                found.append(frame)
        return found

    def finish(self) -> BundleStatus:
        """No more bytes come; what became of the file."""
        if self.status is BundleStatus.READING:
            self._stop(BundleStatus.TORN, "the file ends before its manifest")
        return self.status

    def _begin(self) -> None:
        """A frame's length and kind are here: whether to wait for the rest."""
        size, kind = int.from_bytes(self._buffer[:4], "big"), self._buffer[4]
        whole = PREFIX_BYTES + size + CHECKSUM_BYTES
        if self.frames == 0 and kind != FrameKind.HEADER:
            self._stop(BundleStatus.REFUSED, "not a p2pmed bundle")
        elif self.frames and kind == FrameKind.HEADER:
            self._stop(BundleStatus.DAMAGED, "a second header")
        elif size == 0 and kind == 0:
            self._stop(BundleStatus.TORN, "zeros, as a stick leaves that was pulled too early")
        elif not self._knows(kind) or size > KINDS[kind][1]:
            self._stop(BundleStatus.DAMAGED, f"a frame of kind {kind} and {size} bytes")
        elif self.frames >= BUNDLE_FRAMES_MAX or self.offset + whole > BUNDLE_BYTES_MAX:
            self._stop(BundleStatus.DAMAGED, "larger than any bundle")
        else:
            self._wanted = whole

    def _knows(self, kind: int) -> bool:
        """Whether a frame of this kind may stand in a bundle of this version."""
        old = self.header is None or self.header.version < SNAPSHOT_VERSION
        return kind in KINDS and not (old and kind in OF_SNAPSHOTS)

    def _end(self) -> BundleFrame | None:
        """All of a frame is here: take it, or stop."""
        raw = bytes(self._buffer)
        head, payload = raw[:PREFIX_BYTES], raw[PREFIX_BYTES:-CHECKSUM_BYTES]
        if checksum(self.frames, head, payload) != raw[-CHECKSUM_BYTES:]:
            self._stop(BundleStatus.DAMAGED, "a frame whose checksum does not fit")
            return None
        try:
            frame = self._decode(head[4], payload)
        except DecodeError as error:
            self._stop(BundleStatus.DAMAGED, str(error))
            return None
        if self.fault is not None:
            return None
        self._hash.update(raw)
        self.frames += 1
        self.offset += len(raw)
        self._buffer.clear()
        self._wanted = PREFIX_BYTES
        return frame

    def _decode(self, kind: int, payload: bytes) -> BundleFrame | None:
        """The frame's value, unless it ends the reading or is not for us. ``DecodeError``."""
        value = cbor.decode(payload)
        if kind == FrameKind.HEADER and (reason := self._refusal(value)):
            self._stop(BundleStatus.REFUSED, reason)
            return None
        frame: BundleFrame = codec.convert(value, KINDS[kind][0])
        if isinstance(frame, HeaderFrame):
            self.header = frame
        elif isinstance(frame, ManifestFrame):
            self._check_seal(frame)
            self.status = BundleStatus.COMPLETE
        elif isinstance(frame, CredentialFrame) and is_for_encryption(frame):
            return self._decrypt(frame)
        return frame

    def _decrypt(self, outer: CredentialFrame) -> BundleFrame | None:
        """The frame inside, if there is one and it is for us. Raises ``DecodeError``."""
        assert self.header is not None  # _begin lets no other frame come first
        plain = self.decryption.take(outer, self.frames, self.header.network)
        if plain is None:
            return None
        if not plain or plain[0] not in _OF_CONTENT or not self._knows(plain[0]):
            raise DecodeError("an encrypted frame of an unknown kind")
        frame: BundleFrame = codec.convert(cbor.decode(plain[1:]), KINDS[plain[0]][0])
        return frame

    def _refusal(self, value: Any) -> str:
        """Why a header is not for us; the start of its array is the same in all versions."""
        if not isinstance(value, list) or len(value) < 3 or value[0] != MAGIC:
            return "not a p2pmed bundle"
        if value[1] not in (VERSION, SNAPSHOT_VERSION, ENCRYPTED_VERSION):
            return "a bundle of another version; a newer p2pmed may read it"
        if self._network is not None and value[2] != self._network:
            return "a bundle of another network"
        return ""

    def _check_seal(self, frame: ManifestFrame) -> None:
        """Raises ``DecodeError`` unless the header's author signed just these bytes."""
        assert self.header is not None  # _begin lets no other frame come first
        external = bundle_external(self.header.network)
        signed = cose.open_signed(frame.seal, external=external)
        expected = Sealed(VERSION, self.frames, self.offset, self._hash.digest())
        if signed.payload != codec.encode(expected) or signed.signer != self.header.author:
            raise DecodeError("the manifest is not about this file")
        if not self._verify(signed.signer, signed.signature, signed.to_be_signed):
            raise DecodeError("the manifest's signature is false")

    def _stop(self, status: BundleStatus, reason: str) -> None:
        self.status = status
        self.fault = BundleFault(self.frames, self.offset, reason)
        self._buffer.clear()
