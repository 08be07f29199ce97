"""The envelope in which a function encrypts anything that is not a patient's record.

A function states the domain, the context and the padding of what it sends; it never calls a cipher.
These three decide the stored bytes, so those of a released transaction type must not change.
Implements ``spec/records.md``, clauses 1 to 4.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, Protocol, TypeAlias, TypeVar

from p2pmed.engine import Entropy
from p2pmed.errors import DecodeError, Denied
from p2pmed.identity import sealing
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.values import Redacted
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

Secret: TypeAlias = bytes | sealing.BoxSecret
"""The secret half of an X25519 key, here or in the vault."""
WireT = TypeVar("WireT", bound=Wire)
_ZEROS: Final = bytes(sealing.NONCE_BYTES)


class Addressed(Protocol):
    """Bytes that are wrapped to the key with the id ``grantee``."""

    @property
    def grantee(self) -> bytes: ...
    @property
    def wrapped(self) -> bytes: ...


class ReaderEnvelope(Redacted):
    """Encrypts for readers' public keys (``wrap``), or under a shared key (``seal``).

    What does not open is ``None``, whether it is for somebody else or was altered.
    """

    domain: str = ""
    context: Sequence[bytes | str] = ()
    """With ``domain``, what wrapped bytes are bound to."""
    padding: int = 0
    """Contents grow in steps of so many bytes, so that their length tells little."""
    associated: bytes = b""
    """What sealed bytes are bound to."""

    def wrap(self, reader: bytes, contents: bytes) -> bytes:
        """``contents`` for one X25519 key. Raises ``InvalidTransaction`` if it is unusable."""
        return sealing.wrap(reader, self._pad(contents), domain=self.domain, context=self.context)

    def wrap_for(self, readers: Iterable[bytes], contents: bytes) -> tuple[WrappedKeys, ...]:
        """As ``wrap`` for each reader, addressed by the id of its key."""
        return tuple(
            WrappedKeys(grantee=sealing.public_key_id(each), wrapped=self.wrap(each, contents))
            for each in dict.fromkeys(readers)
        )

    def must_unwrap(self, wrapped: bytes, secret: Secret) -> bytes:
        """Inverse of ``wrap``. Raises ``Denied`` or ``DecodeError``."""
        padded = sealing.unwrap(secret, wrapped, domain=self.domain, context=self.context)
        return sealing.unpad(padded) if self.padding else padded

    def unwrap(self, wrapped: bytes, secrets: Iterable[Secret]) -> bytes | None:
        """Inverse of ``wrap``, by whichever of ``secrets`` fits."""
        for secret in secrets:
            with suppress(Denied, DecodeError):
                return self.must_unwrap(wrapped, secret)
        return None

    def all_for(
        self, sent: Iterable[Addressed], secrets: Mapping[bytes, Secret]
    ) -> Iterator[bytes]:
        """Inverse of ``wrap_for``: each of ``sent`` that opens by ``secrets``, keyed by id."""
        own = (self.unwrap(e.wrapped, [secrets[e.grantee]]) for e in sent if e.grantee in secrets)
        return (each for each in own if each is not None)

    def one_for(self, sent: Iterable[Addressed], secrets: Mapping[bytes, Secret]) -> bytes | None:
        """The first of ``all_for``."""
        return next(self.all_for(sent, secrets), None)

    def seal(self, key: bytes, contents: bytes, entropy: Entropy) -> bytes:
        """A random nonce, then ``contents`` encrypted under ``key``."""
        nonce = entropy.token(sealing.NONCE_BYTES)
        return nonce + sealing.seal(key, nonce, self._pad(contents), self.associated)

    def seal_once(self, key: bytes, contents: bytes) -> bytes:
        """As ``seal`` without a nonce: ``key`` must never encrypt anything else."""
        return sealing.seal(key, _ZEROS, self._pad(contents), self.associated)

    def must_open(self, key: bytes, raw: bytes) -> bytes:
        """Inverse of ``seal``. Raises ``DecodeError``."""
        nonce, sealed = raw[: sealing.NONCE_BYTES], raw[sealing.NONCE_BYTES :]
        padded = sealing.open_sealed(key, nonce, sealed, self.associated)
        return sealing.unpad(padded) if self.padding else padded

    def open_once(self, key: bytes, raw: bytes) -> bytes | None:
        """Inverse of ``seal_once``."""
        with suppress(DecodeError):
            return self.must_open(key, _ZEROS + raw)
        return None

    def open_as(self, key: bytes, raw: bytes, kind: type[WireT]) -> WireT | None:
        """Inverse of ``seal`` for an encoded value of ``kind``."""
        with suppress(DecodeError, TypeError):
            return codec.decode(self.must_open(key, raw), kind)
        return None

    def _pad(self, contents: bytes) -> bytes:
        return sealing.pad(contents, self.padding) if self.padding else contents
