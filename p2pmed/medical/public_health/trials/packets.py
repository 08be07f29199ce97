"""Commitments with their sealed contents, a trial's escrow key, and the file that reveals. Pure.

Implements ``spec/trials.md``, clauses 1 to 3.
"""

from __future__ import annotations

from codecs import BOM_UTF8
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Annotated, Final

import msgspec
from nacl import bindings

from p2pmed.engine import Entropy
from p2pmed.errors import Invalid
from p2pmed.identity import sealing
from p2pmed.medical.public_health import shares
from p2pmed.medical.record.decided_entries import DecidedEntry, categorised_contents
from p2pmed.medical.record.envelope import ReaderEnvelope, Secret
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire.codec import ERASABLE, Bytes32, Wire
from p2pmed.wire.hashing import labelled_digest

HOLDERS: Final = 5
THRESHOLD: Final = 3
CONTENT_BYTES_MAX: Final = 30_000
FILE_BYTES_MAX: Final = 64 * 1024 * 1024
_PIECE_BYTES: Final = 256 * 1024

"""Each key seals one content."""

Wrapped = Annotated[bytes, msgspec.Meta(max_length=sealing.KEY_BYTES + sealing.WRAP_BYTES)]
_Hex = Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f]{64}\Z")]
_Long = Annotated[str, msgspec.Meta(min_length=64)]


class Packet(Wire):
    """A content that is committed to in public, and sealed for a few."""

    commitment: Bytes32
    sealed: Annotated[bytes, msgspec.Meta(max_length=36_000, extra=ERASABLE)]
    keys: Annotated[tuple[Wrapped, ...], msgspec.Meta(max_length=3)]


class Item(Redacted):
    """One opened packet, as the revealed file has it."""

    id: _Hex
    """Of its transaction."""
    salt: _Hex
    content: str

    @property
    def commitment(self) -> bytes:
        """What the ledger must have for it."""
        return labelled_digest("trial", bytes.fromhex(self.salt) + self.content.encode())


class Revealed(Redacted):
    """The file."""

    trial: _Hex
    items: tuple[Item, ...]


class _SkimmedItem(Redacted, gc=False):
    """An item whose content is not decoded yet."""

    id: _Long
    salt: _Long
    content: msgspec.Raw

    def read(self) -> Item:
        content = msgspec.json.decode(self.content, type=str)
        return msgspec.convert({"id": self.id, "salt": self.salt, "content": content}, Item)


class _SkimmedFile(Redacted):
    trial: _Hex
    items: tuple[_SkimmedItem, ...]


def salted(content: str, entropy: Entropy) -> Item:
    """A content with a fresh salt, and no id yet. Raises ``Invalid`` if it is too long."""
    if len(content.encode()) > CONTENT_BYTES_MAX:
        raise Invalid(say("a trial's entry has at most {0} bytes", CONTENT_BYTES_MAX))
    return Item("", entropy.token(32).hex(), content)


def packed(decided: DecidedEntry[Item], key: bytes, readers: Iterable[bytes]) -> Packet:
    """Encrypt a trial participant's entry under ``key``, and wrap that key for ``readers``.

    ``readers`` are X25519 keys.
    """
    return _sealed(categorised_contents(decided), key, readers)


def packed_protocol(protocol: str, entropy: Entropy, readers: Iterable[bytes]) -> Packet:
    """Encrypt a clinical trial's protocol document for ``readers`` with a random key.

    It is about no patient.
    """
    return _sealed(salted(protocol, entropy), entropy.token(32), readers)


def _sealed(item: Item, key: bytes, readers: Iterable[bytes]) -> Packet:
    made, plain = item.commitment, bytes.fromhex(item.salt) + item.content.encode()
    keys = tuple(wrapped(each, key, made) for each in readers)
    return Packet(made, ReaderEnvelope(padding=512, associated=made).seal_once(key, plain), keys)


def opened(entry: bytes, packet: Packet, keys: Iterable[bytes]) -> Item | None:
    """The content, if one of the keys opens it and it is what was committed to."""
    envelope = ReaderEnvelope(padding=512, associated=packet.commitment)
    for key in keys:
        with suppress(ValueError):
            plain = envelope.open_once(key, packet.sealed) or b""
            item = Item(entry.hex(), plain[:32].hex(), plain[32:].decode())
            if len(plain) >= 32 and item.commitment == packet.commitment:
                return item
    return None


def wrapped(reader: bytes, plain: bytes, context: bytes) -> bytes:
    """A key, a share or a pseudonym for one reader."""
    return ReaderEnvelope("trial", (context,)).wrap(reader, plain)


def unwrapped(some: Iterable[bytes], secrets: Sequence[Secret], context: bytes) -> list[bytes]:
    """Those that are wrapped to one of the ``secrets``."""
    found = (ReaderEnvelope("trial", (context,)).unwrap(each, secrets) for each in some)
    return [each for each in found if each is not None]


def new_escrow(entropy: Entropy) -> tuple[tuple[bytes, ...], list[bytes]]:
    """The commitments to a new key, and each holder's share; the key itself is kept nowhere."""
    value = _clamped(int.from_bytes(entropy.token(32), "little"))
    points, parts = shares.deal(
        value, entropy, threshold=THRESHOLD, count=HOLDERS, is_blinded=False
    )
    return tuple(points), [part.to_bytes(32, "little") for part, _ in parts]


def escrow_key(points: Sequence[bytes]) -> bytes:
    """The X25519 public key. It follows from the commitments, so shares that fit them open it."""
    return bindings.crypto_sign_ed25519_pk_to_curve25519(points[0])


def is_share(share: bytes, number: int, points: Sequence[bytes]) -> bool:
    """Whether it is the share of the holder with this number, from 1."""
    return shares.fits((int.from_bytes(share, "little"), 0), number, points)


def escrow_secret(parts: Mapping[int, bytes]) -> bytes:
    """The X25519 secret, from ``THRESHOLD`` or more true shares by their numbers.

    X25519 takes only clamped numbers, and gives a number and its negative the same key; so a dealer
    gains nothing by sharing one that is not clamped.
    """
    value, _ = shares.join({n: (int.from_bytes(each, "little"), 0) for n, each in parts.items()})
    alike = (sign * value + times * shares.ORDER for sign in (1, -1) for times in range(9))
    return next((each for each in alike if each == _clamped(each)), 0).to_bytes(32, "little")


def _clamped(value: int) -> int:
    return value & (2**254 - 8) | 2**254


def file_of(trial: bytes, items: Iterable[Item]) -> bytes:
    """The file that reveals ``items``."""
    parts = [b'{\n  "trial": "%s",\n  "items": [' % trial.hex().encode()]
    for each in items:  # one call for all would keep the interpreter's lock from the loop
        lines = b"\n" + msgspec.json.format(msgspec.json.encode(each))
        parts.append(b"," * (len(parts) > 1) + lines.replace(b"\n", b"\n    "))
    return b"".join([*parts, b"\n  ]\n}" if len(parts) > 1 else b"]\n}"])


def read_file(raw: bytes) -> Revealed:
    """Inverse of ``file_of``. Raises ``Invalid``."""
    with suppress(msgspec.DecodeError, ValueError, RecursionError):
        if len(raw) <= FILE_BYTES_MAX:
            start = len(BOM_UTF8) if raw.startswith(BOM_UTF8) else 0
            found = msgspec.json.decode(memoryview(raw)[start:], type=_SkimmedFile)
            # A further or a doubled member would pass as checked, though no commitment covers it.
            if _strings_in(raw) == 3 + 6 * len(found.items):
                return Revealed(found.trial, tuple(each.read() for each in found.items))
    raise Invalid("this is not the file that reveals a trial")


def _strings_in(raw: bytes) -> int:
    """Count the names and strings in valid JSON, without building anything of it."""
    quotes, piece = 0, b""
    for at in range(0, len(raw), _PIECE_BYTES):
        begun = b"\\" if piece.endswith(b"\\") else b""
        piece = (begun + raw[at : at + _PIECE_BYTES]).replace(b"\\\\", b"")
        quotes += piece.count(b'"') - piece.count(b'\\"')
    return quotes // 2
