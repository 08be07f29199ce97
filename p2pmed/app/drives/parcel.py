"""A parcel: a file that only some devices can open, with a signed label and any contents.

A bundle hides records, but not who wrote which type of entry when, or about which pseudonym. A
parcel hides that too, and who sent it to whom. It is sealed in pieces, so all that stands before a
tear can be used. Byte-exact: ``spec/parcel.md``.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Annotated, BinaryIO, Final, TypeVar

import msgspec

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import ConfigError, DecodeError, Denied
from p2pmed.identity import sealing
from p2pmed.kinds.registry import Member
from p2pmed.limits import CREDENTIAL_CHAIN_MAX
from p2pmed.node.ports import NodePort
from p2pmed.wire import codec, cose
from p2pmed.wire.codec import Labelled, Wire
from p2pmed.wire.hashing import labelled_digest

MAGIC: Final = b"p2pmed-parcel\x01"
DOMAIN: Final = "parcel"
READERS_MAX: Final = 64
WRAP_BYTES: Final = sealing.WRAP_BYTES + sealing.KEY_BYTES
PIECE_BYTES: Final = 64 * 1024
LABEL_BYTES_MAX: Final = 8 * 1024 * 1024
PROOF_BYTES_MAX: Final = 16 * 1024
"""Of the chain and the signature beside a label."""
ANNEX_MARK: Final = b"\xff" * 4
"""In place of a piece's length: the contents end, and the annex begins. 0.9.0 stops here."""
LabelT = TypeVar("LabelT", bound=Labelled)


class _Signed(Wire):
    chain: Annotated[tuple[bytes, ...], msgspec.Meta(min_length=1, max_length=CREDENTIAL_CHAIN_MAX)]
    label: bytes
    signature: bytes


def _nonce(number: int) -> bytes:
    return number.to_bytes(sealing.NONCE_BYTES)


def _external(node: NodePort, kind: type[Labelled]) -> bytes:
    return cose.external_data(f"parcel {kind.label}", node.network)


class Packer:
    """Seals one parcel for the holders of the X25519 keys ``readers``."""

    def __init__(self, node: NodePort, readers: Sequence[bytes], label: Labelled) -> None:
        assert 0 < len(readers) <= READERS_MAX
        self._key, self._number = node.desk.entropy.token(sealing.KEY_BYTES), 0
        raw = codec.encode(label)
        signature = cose.sign(
            labelled_digest(DOMAIN, raw),
            seed=node.keys.signing_seed,
            signer=node.key,
            external=_external(node, type(label)),
        )
        signed = codec.encode(_Signed(node.inner.core.identity.chain, raw, signature))
        wraps = (
            sealing.wrap(each, self._key, domain=DOMAIN, context=(node.network,))
            for each in readers
        )
        self._head = b"".join((MAGIC, bytes([len(readers)]), *wraps, self._piece(signed)))

    def seal(self, contents: bytes = b"") -> bytes:
        """The next bytes of the file; the first call's begin with the label."""
        head, self._head = self._head, b""
        starts = range(0, len(contents), PIECE_BYTES)
        return head + b"".join(self._piece(contents[at : at + PIECE_BYTES]) for at in starts)

    def annex(self, contents: bytes) -> bytes:
        """The last bytes of the file."""
        return ANNEX_MARK + self.seal(contents)

    def _piece(self, plain: bytes) -> bytes:
        sealed = sealing.seal(self._key, _nonce(self._number), plain, MAGIC)
        self._number += 1
        return len(sealed).to_bytes(4) + sealed


class NotOurs(ConfigError):
    """A parcel that is sealed for other devices."""


def _cut_short() -> ConfigError:
    return ConfigError(
        "this parcel of records is damaged, and nothing was imported",
        hint="copy the file again, or wait: the sender's next parcel will bring the same records",
    )


def is_parcel(path: Path) -> bool:
    """Whether a file begins as a parcel does. Blocks."""
    with suppress(OSError):
        if path.is_file():
            with path.open("rb") as file:
                return file.read(len(MAGIC)) == MAGIC
    return False


def read_wraps(file: BinaryIO) -> list[bytes]:
    """The wrapped keys with which a parcel begins. Raises ``ConfigError``."""
    head = file.read(len(MAGIC) + 1)
    if not MAGIC.startswith(head[:-1]) or (len(head) > len(MAGIC) and head[-1] > READERS_MAX):
        raise ConfigError(
            "this file is not a parcel of records", hint="a bundle is for `p2pmed bundle import`"
        )
    raw = file.read(head[-1] * WRAP_BYTES) if len(head) > len(MAGIC) else None
    if raw is None or len(raw) < head[-1] * WRAP_BYTES:
        raise _cut_short()
    return [raw[at : at + WRAP_BYTES] for at in range(0, len(raw), WRAP_BYTES)]


def read_signed(raw: bytes) -> _Signed:
    """A parcel's first piece, which anybody can have sealed. Raises ``DecodeError``."""
    if not _is_flat(raw):  # millions of tiny values would take seconds, and a gigabyte
        raise DecodeError("the parcel of records has no digital signature")
    signed = codec.decode(raw, _Signed, limit=LABEL_BYTES_MAX)
    if len(raw) - len(signed.label) > PROOF_BYTES_MAX:
        raise DecodeError("the parcel's digital signature is damaged")
    return signed


def _is_flat(raw: bytes) -> bool:
    """Whether CBOR begins as ``_Signed`` does: a few byte strings, and nothing else."""
    if len(raw) < 2 or raw[0] != 0x83 or not 0 < (links := raw[1] - 0x80) <= CREDENTIAL_CHAIN_MAX:
        return False
    at = 2
    for _ in range(links + 2):
        if at >= len(raw) or not 0 <= (size := raw[at] - 0x40) <= 26:
            return False
        width = 0 if size < 24 else 2 ** (size - 24)
        at += 1 + width + (int.from_bytes(raw[at + 1 : at + 1 + width]) if width else size)
    return True


def _secrets(node: NodePort) -> Iterator[sealing.BoxSecret]:
    """The device's; then its facility's, since a county may list only that key of a place."""
    own = sealing.public_key_id(node.keys.box_public)
    yield node.sessions._boxes()[own]
    yield from (secret for name, secret in node.desk.secrets().items() if name != own)


def _key_among(node: NodePort, wraps: Sequence[bytes]) -> bytes:
    for secret in _secrets(node):
        for each in wraps:
            with suppress(Denied, DecodeError):
                return sealing.unwrap(secret, each, domain=DOMAIN, context=(node.network,))
    raise NotOurs(
        "this parcel of records is meant for other computers",
        hint="give the file back; if it is meant for this facility, try it on a "
        "computer that the sender knows",
    )


class Parcel:
    """A parcel that this device has opened; its contents read as a file that ends at a tear.

    Raises ``ConfigError``, or ``Locked``.
    """

    def __init__(self, node: NodePort, file: BinaryIO) -> None:
        self._node, self._file, self._number = node, file, 0
        self._key = _key_among(node, read_wraps(file))
        self._label = self._piece(LABEL_BYTES_MAX)
        self._start = file.tell()
        if not self._label:
            raise _cut_short()

    async def label(self, kind: type[LabelT]) -> tuple[LabelT, bytes, Member]:
        """The label, and the key and credential of the device that signed it.

        Raises ``ConfigError``, and ``CredentialError`` for a device that is revoked.
        """
        trust = self._node.inner.core.trust
        try:
            signed = read_signed(self._label)
            by = cose.open_signed(signed.signature, external=_external(self._node, kind))
            is_signed = cose.verify(by.signer, by.signature, by.to_be_signed)
            if not is_signed or by.payload != labelled_digest(DOMAIN, signed.label):
                raise DecodeError("a signature that does not hold")
            trust.authenticate(by.signer, signed.chain)  # a stranger's label is never decoded
            read = partial(codec.decode, signed.label, kind, limit=LABEL_BYTES_MAX)
            label = await in_thread_if_large(len(signed.label), read)
        except DecodeError:
            raise ConfigError("this parcel is of another kind, or was altered") from None
        sender = trust.opener(signed.chain, by.signer)
        assert sender is not None  # it was authenticated
        return label, by.signer, sender

    def read(self, size: int, /) -> bytes:
        """The next piece, whatever ``size``; empty at the end, and from a fault on."""
        return self._piece(PIECE_BYTES)

    def annex(self) -> bytes | None:
        """What follows the contents, up to a fault; ``None`` if nothing does. Blocks."""
        self.seek(0)
        while len(size := self._file.read(4)) == 4 and size != ANNEX_MARK:
            self._file.seek(int.from_bytes(size), os.SEEK_CUR)
            self._number += 1
        pieces = iter(partial(self._piece, PIECE_BYTES), b"")
        return b"".join(pieces) if size == ANNEX_MARK else None

    def seek(self, offset: int, /) -> int:
        """Go back to the beginning of the contents."""
        assert offset == 0
        self._number = 1
        return self._file.seek(self._start)

    def _piece(self, limit: int) -> bytes:
        size = int.from_bytes(self._file.read(4))
        if size > limit + sealing.TAG_BYTES:
            return b""
        sealed, self._number = self._file.read(size), self._number + 1
        try:
            return sealing.open_sealed(self._key, _nonce(self._number - 1), sealed, MAGIC)
        except DecodeError:
            return b""
