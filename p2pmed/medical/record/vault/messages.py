"""What a node asks of a vault, and what a vault answers.

Rule of this file: no answer holds a secret of the device, of a person, of a facility or of a
patient's category; what leaves is public halves, handles, wraps to others, and keys of single
records. Every field has a bound, for the two halves may run in two processes.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.identity.joint import HOLDERS_MAX
from p2pmed.identity.key_stretching import CHARS_MAX, Cost
from p2pmed.identity.staff import STAFF_BYTES_MAX
from p2pmed.medical.record.keys.category_keys import HANDLE_BYTES, Category, KeptRow
from p2pmed.medical.record.keys.category_locks import LOCKED_BYTES
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, Text, TimeMs, Wire

FRAME_BYTES_MAX: Final = 1024 * 1024
MANY_MAX: Final = 256

Handle = Annotated[bytes, msgspec.Meta(min_length=HANDLE_BYTES, max_length=HANDLE_BYTES)]
Words = Annotated[str, msgspec.Meta(max_length=CHARS_MAX)]
File = Annotated[bytes, msgspec.Meta(max_length=STAFF_BYTES_MAX)]
Long = Annotated[bytes, msgspec.Meta(max_length=64 * 1024)]
KeyRows = Annotated[tuple[KeptRow, ...], msgspec.Meta(max_length=MANY_MAX)]
Keys = Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=MANY_MAX)]
Names = Annotated[tuple[Bytes16, ...], msgspec.Meta(max_length=MANY_MAX)]


class Begin(Wire, tag=1):
    """Open a staff member's file: the first thing asked, and all that is asked while closed."""

    file: File
    words: Words
    device: Bytes32
    pepper: Bytes32
    by_pin: bool


class OpenKeys(Wire, tag=2):
    """A patient's keys, wrapped to the box named ``box``."""

    box: Bytes16
    wrapped: Long
    network: Bytes32
    patient: Bytes16
    purpose: Text


class MakeKeys(Wire, tag=3):
    """New keys; ``locks`` are empty or as many as ``categories``."""

    patient: Bytes16
    categories: Annotated[tuple[Category, ...], msgspec.Meta(max_length=len(Category))]
    epoch: NonNegativeInt
    locks: Annotated[tuple[Long, ...], msgspec.Meta(max_length=len(Category))]


class OpenLocked(Wire, tag=4):
    """A key under the patient's passphrase, by the lock's secret."""

    patient: Bytes16
    key_id: Bytes16
    locked: Annotated[bytes, msgspec.Meta(min_length=LOCKED_BYTES, max_length=LOCKED_BYTES)]
    secret: Bytes32


class WrapKeys(Wire, tag=5):
    """Keys as one ciphertext for the holder of ``key``."""

    rows: KeyRows
    key: Bytes32
    network: Bytes32
    patient: Bytes16
    purpose: Text


class Derive(Wire, tag=6):
    """64 bytes for each use of one key: those of single records, say."""

    handle: Handle
    uses: Annotated[tuple[tuple[Long, Long], ...], msgspec.Meta(max_length=MANY_MAX)]
    """Salt and info of each."""


class Mac(Wire, tag=7):
    """HMAC-SHA256 of each message under one key."""

    handle: Handle
    messages: Annotated[tuple[Long, ...], msgspec.Meta(max_length=MANY_MAX)]


class Unwrap(Wire, tag=8):
    """What is wrapped to a box and is no key of the kinds that stay in the vault."""

    box: Bytes16
    wrapped: Long
    domain: Text
    context: Long
    """CBOR of the list that the wrap is bound to."""


class OpenFacility(Wire, tag=9):
    """A facility's box secrets, wrapped to the device; they stay here."""

    box: Bytes16
    wrapped: Long
    network: Bytes32
    place: Text
    epoch: NonNegativeInt


class MakeFacility(Wire, tag=10):
    """A new secret of a facility, wrapped with those named ``older`` to each of ``devices``."""

    older: Names
    devices: Keys
    network: Bytes32
    place: Text
    epoch: NonNegativeInt


class Lend(Wire, tag=11):
    """Box secrets of a card that lies on the table."""

    secrets: Keys


class TakeBack(Wire, tag=12):
    """The card is gone."""

    boxes: Names


class Sign(Wire, tag=13):
    """The person's countersignature."""

    network: Bytes32
    purpose: Text
    digest: Bytes32


class AddStaff(Wire, tag=14):
    """A new person's file on this device."""

    name: Text
    words: Words
    pepper: Bytes32
    created_ms: TimeMs
    cost: Cost


class NewPassphrase(Wire, tag=15):
    """The open person's file under another passphrase."""

    words: Words
    pepper: Bytes32
    cost: Cost


class NewPin(Wire, tag=16):
    """The open person's file with another PIN."""

    pin: Words
    cost: Cost


class TakeKey(Wire, tag=18):
    """A patient's key that came from elsewhere."""

    key: Bytes32


class OwnShare(Wire):
    """A share of an emergency key, wrapped to a box in the vault."""

    box: Bytes16
    point: Annotated[int, msgspec.Meta(ge=1, le=HOLDERS_MAX)]
    wrapped: Annotated[bytes, msgspec.Meta(max_length=256)]


class OpenTogether(Wire, tag=19):
    """A patient's keys, wrapped to an emergency key: opened with shares that are here, and with
    what others gave for this wrap.
    """

    public: Bytes32
    shares: Annotated[tuple[OwnShare, ...], msgspec.Meta(max_length=HOLDERS_MAX)]
    given: Annotated[
        tuple[tuple[NonNegativeInt, Bytes32], ...], msgspec.Meta(max_length=HOLDERS_MAX)
    ]
    """Points and partials."""
    wrapped: Long
    network: Bytes32
    patient: Bytes16
    purpose: Text


class GivePartials(Wire, tag=20):
    """What a share gives for some wraps, by their ephemeral keys."""

    public: Bytes32
    share: OwnShare
    network: Bytes32
    ephemerals: Keys


class DropKeys(Wire, tag=21):
    """Keys that are not to be kept: a patient was erased, or leave has ended."""

    handles: Annotated[tuple[Handle, ...], msgspec.Meta(max_length=MANY_MAX)]


class ForgetPerson(Wire, tag=22):
    """Whoever opened the vault has left: their own keys go, the device's stay for colleagues."""


class Agree(Wire, tag=23):
    """A key that only a box here and the holder of ``other`` can derive, for one ``purpose``."""

    box: Bytes16
    other: Bytes32
    purpose: Long


class SealKey(Wire, tag=24):
    """A key sealed under a box here, for ``MacSealed`` in this session or a later one."""

    box: Bytes16
    handle: Handle


class MacSealed(Wire, tag=25):
    """HMAC-SHA256 under a key that ``SealKey`` gave. Nothing else takes it: it opens no record."""

    box: Bytes16
    sealed: Long
    message: Long


class SharedSecrets(Wire, tag=26):
    """Ask for the X25519 secrets of single wraps to a box, by their ephemeral keys."""

    box: Bytes16
    ephemerals: Keys


class Begun(Wire, tag=32):
    """Whose session it is."""

    person: Bytes32
    name: Text
    anonymous: bool
    boxes: Keys
    """Public halves of the device's box secrets."""
    pin_pepper: Annotated[bytes, msgspec.Meta(max_length=32)]
    """Empty unless it was opened by passphrase."""
    person_box: Bytes32
    """Public half of the person's own box secret."""
    memory_locked: bool = False
    """Whether nothing that the vault holds can be written to swap."""


class Rows(Wire, tag=33):
    """Keys, as handles."""

    rows: KeyRows


class Data(Wire, tag=34):
    """Bytes."""

    data: bytes


class Many(Wire, tag=35):
    """Several byte strings."""

    items: tuple[bytes, ...]


class Failed(Wire, tag=36):
    """Why not: the name of an error, and its sentence."""

    error: Text
    text: Text
    hint: Text
    parts: Text = ""
    """The sentence's template and values, by which it is translated."""


VaultRequest: TypeAlias = (
    Begin
    | OpenKeys
    | MakeKeys
    | OpenLocked
    | WrapKeys
    | Derive
    | Mac
    | Unwrap
    | OpenFacility
    | MakeFacility
    | Lend
    | TakeBack
    | Sign
    | AddStaff
    | NewPassphrase
    | NewPin
    | TakeKey
    | OpenTogether
    | GivePartials
    | DropKeys
    | ForgetPerson
    | Agree
    | SharedSecrets
    | SealKey
    | MacSealed
)
Answer: TypeAlias = Begun | Rows | Data | Many | Failed
