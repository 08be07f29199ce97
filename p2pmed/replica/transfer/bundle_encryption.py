"""Encrypt a bundle's frames, each for the readers that it concerns.

A bundle has a random *master key*. Some devices get that, and open every frame. The others are in
numbered *parties*, and get only their party's key. A frame's *audience* is a set of parties. Each
audience has one frame key, which the bundle gives to these parties, so a log that ten villages need
is stored once.

All of it travels in credential frames, which older programs pass over. So one file can also have
clear frames for them. Byte-exact: ``spec/bundle.md``, section 5.
"""

from __future__ import annotations

import hmac
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import batched
from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.errors import Denied
from p2pmed.identity import sealing
from p2pmed.identity.device_wraps import unwrap_as_device, wrap_for_device
from p2pmed.identity.keys import public_key
from p2pmed.limits import ENTRY_BYTES_MAX
from p2pmed.replica.transfer.bundle_frames import CredentialFrame
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire

DOMAIN: Final = "bundle"
ID_BYTES: Final = 8
"""An addressee is named by so many bytes of its device key."""
ADDRESSEE_BYTES: Final = 100
"""What one addressee adds to a bundle, at most."""
ROWS_A_FRAME: Final = 512
KEYS_MAX: Final = 65_536
"""The most keys, and the most addressees, that a reader remembers of one file."""
MASTER: Final = 0
"""In place of a party's number: the addressee gets the master key."""

# No signed credential begins with one of these bytes.
_ADDRESSEES: Final = b"\x00"
_FRAME_KEY: Final = b"\x01"
_ENCRYPTED: Final = b"\x02"
_NUMBER_BYTES: Final = 3

Audience: TypeAlias = frozenset[int]
"""The parties that can open a frame, beside the holders of the master key."""


class _Addressee(Wire):
    device: Annotated[bytes, msgspec.Meta(min_length=ID_BYTES, max_length=ID_BYTES)]
    party: NonNegativeInt
    wrapped: bytes


class _FrameKey(Wire):
    number: NonNegativeInt
    masked: tuple[tuple[NonNegativeInt, Bytes32], ...]
    """The key for each party of the audience."""


def _derive(key: bytes, purpose: bytes, number: int) -> bytes:
    return hmac.digest(key, purpose + number.to_bytes(8), "sha256")


def _mask(party_key: bytes, number: int, frame_key: bytes) -> bytes:
    return sealing.mask(_derive(party_key, b"mask", number), frame_key)


def _carrying(tag: bytes, raw: bytes) -> CredentialFrame:
    raw = tag + raw
    starts = range(0, len(raw), ENTRY_BYTES_MAX)
    return CredentialFrame(tuple(raw[at : at + ENTRY_BYTES_MAX] for at in starts))


def is_for_encryption(frame: CredentialFrame) -> bool:
    """Whether a credential frame has keys or an encrypted frame, and no credential."""
    return frame.chain[0][:1] in (_ADDRESSEES, _FRAME_KEY, _ENCRYPTED)


class FrameEncryption:
    """The writer's keys of one bundle. ``parties`` has the devices of each, ``MASTER``'s first."""

    def __init__(self, master: bytes, network: bytes, parties: Sequence[Collection[bytes]]) -> None:
        self._master, self._network, self._parties = master, network, parties
        self._numbers: dict[Audience, int] = {}

    def addressee_frames(self) -> Iterator[CredentialFrame]:
        """The frames that give each device its key."""
        for rows in batched(self._addressees(), ROWS_A_FRAME, strict=False):
            yield _carrying(_ADDRESSEES, codec.encode(rows))

    def _addressees(self) -> Iterator[_Addressee]:
        for party, devices in enumerate(self._parties):
            key = self._master if party == MASTER else _derive(self._master, b"party", party)
            for device in devices:
                wrapped = wrap_for_device(device, key, DOMAIN, self._network)
                yield _Addressee(device[:ID_BYTES], party, wrapped)

    def key_frames(self, audience: Audience) -> Iterator[CredentialFrame]:
        """The frames that must stand before an audience's first frame; later there are none."""
        if audience in self._numbers:
            return
        number = self._numbers[audience] = len(self._numbers)
        key = _derive(self._master, b"frames", number)
        for parties in batched(sorted(audience), ROWS_A_FRAME, strict=False):
            keys = ((each, _derive(self._master, b"party", each)) for each in parties)
            masked = tuple((party, _mask(party_key, number, key)) for party, party_key in keys)
            yield _carrying(_FRAME_KEY, codec.encode(_FrameKey(number, masked)))

    def encrypt(self, audience: Audience, position: int, plain: bytes) -> CredentialFrame:
        """A frame's kind and payload, encrypted for its ``position`` in the file."""
        number = self._numbers[audience]
        key = _derive(self._master, b"frames", number)
        sealed = sealing.seal(key, position.to_bytes(sealing.NONCE_BYTES), plain, self._network)
        return _carrying(_ENCRYPTED, number.to_bytes(_NUMBER_BYTES) + sealed)


class FrameDecryption:
    """A reader's keys of one bundle, which it gets by the signing ``seeds`` that it has."""

    def __init__(self, seeds: Sequence[bytes] = ()) -> None:
        self._seeds = {public_key(seed)[:ID_BYTES]: seed for seed in seeds}
        self._party_keys: dict[int, bytes] = {}
        self._frame_keys: dict[int, bytes] = {}
        self._masters: set[bytes] = set()
        self.is_encrypted = False
        """Whether the file names addressees."""
        self.unopened = 0
        """How many frames were for other devices."""

    @property
    def is_for_others(self) -> bool:
        """Whether the file has encrypted frames, and no key for this reader."""
        return self.unopened > 0 and not self._party_keys

    def opens_all_for(self, device: bytes) -> bool:
        """Whether the holder of this device key can read every frame."""
        return not self.is_encrypted or device[:ID_BYTES] in self._masters

    def take(self, frame: CredentialFrame, position: int, network: bytes) -> bytes | None:
        """The kind and payload that a frame hides, if it is for this reader. ``DecodeError``."""
        raw = b"".join(frame.chain)
        tag, rest = raw[:1], raw[1:]
        if tag == _ENCRYPTED:
            return self._decrypt(rest, position, network)
        if tag == _FRAME_KEY:
            self._take_frame_key(codec.decode(rest, _FrameKey))
        else:
            self.is_encrypted = True
            for each in codec.decode(rest, tuple[_Addressee, ...]):
                self._take_addressee(each, network)
        return None

    def _take_addressee(self, row: _Addressee, network: bytes) -> None:
        if row.party == MASTER and len(self._masters) < KEYS_MAX:
            self._masters.add(row.device)
        if (seed := self._seeds.get(row.device)) and len(self._party_keys) < KEYS_MAX:
            with suppress(Denied):  # another device's key begins with the same bytes
                self._party_keys[row.party] = unwrap_as_device(seed, row.wrapped, DOMAIN, network)

    def _take_frame_key(self, row: _FrameKey) -> None:
        for party, masked in row.masked:
            if party in self._party_keys and len(self._frame_keys) < KEYS_MAX:
                self._frame_keys[row.number] = _mask(self._party_keys[party], row.number, masked)

    def _decrypt(self, raw: bytes, position: int, network: bytes) -> bytes | None:
        number, sealed = int.from_bytes(raw[:_NUMBER_BYTES]), raw[_NUMBER_BYTES:]
        master = self._party_keys.get(MASTER)
        key = _derive(master, b"frames", number) if master else self._frame_keys.get(number)
        if key is None:
            self.unopened += 1
            return None
        return sealing.open_sealed(key, position.to_bytes(sealing.NONCE_BYTES), sealed, network)
