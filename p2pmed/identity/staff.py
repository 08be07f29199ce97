"""A staff member's file on one device: the person's keys, and the device's box secret for them.

Rule of this file: nothing in it opens by what is in it. The person's keys are sealed under a
passphrase *and* a random pepper that lies elsewhere on the device, so that a copied file cannot
be guessed at anywhere else; the device's box secrets are wrapped to the person's box key, so that
the device's own keystore never opens a patient's record. Implements
``spec/identity.md``, section 9.

A PIN is short, so its pepper is nowhere on the disk in the open: it lies under the passphrase, and
whoever has opened the file by passphrase may keep it in memory for as long as the machine is on.
A disk that was stolen then gives nobody a PIN to guess at.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Sequence
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import ConfigError, DecodeError, Denied, Locked
from p2pmed.identity import sealing
from p2pmed.identity.key_stretching import CHARS_MAX, USUAL_STRETCH_COST, Cost, spellings, stretch
from p2pmed.identity.persons import PersonKeys
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes16, Bytes32, TimeMs, Wire
from p2pmed.wire.text import digits, is_printable

STAFF_BYTES_MAX: Final = 8 * 1024
NAME_CHARS_MAX: Final = 64
ENVELOPE: Final = "envelope"
WORDS_CHARS_MIN: Final = 8
PIN_CHARS_MIN: Final = 4
BOXES_MAX: Final = 8
"""Box secrets of one device: its own, and those of its lives before (``enrol`` again)."""
PEPPER_BYTES: Final = 32

DOMAIN: Final = "device box"
_SEALED = Annotated[bytes, msgspec.Meta(min_length=40, max_length=1_024)]


class _Way(Wire):
    """The person's keys under some words: argon2id, then the pepper."""

    cost: Cost
    salt: Bytes16
    sealed: _SEALED


class StaffFile(Wire):
    """What the file spells."""

    version: Annotated[int, msgspec.Meta(ge=1, le=1)]
    name: Annotated[str, msgspec.Meta(min_length=1, max_length=NAME_CHARS_MAX)]
    person: Bytes32
    """Ed25519: the name in ``Envelope.actor``."""
    box_key: Bytes32
    created_ms: TimeMs
    anonymous: bool
    """Made with the home, for whoever holds its passphrase: acts name no person."""
    words: _Way
    pin: _Way | None
    boxes: Annotated[bytes, msgspec.Meta(max_length=sealing.WRAP_BYTES + BOXES_MAX * 32)]
    """The device's box secrets, wrapped to ``box_key``."""

    @property
    def is_person(self) -> bool:
        """Whether it is a named person's account: not the default one, nor the recovery paper's."""
        return not self.anonymous and self.name != ENVELOPE


class _Content(Wire):
    keys: Annotated[bytes, msgspec.Meta(max_length=512)]
    pin_pepper: Bytes32


class OpenedStaff(Redacted, kw_only=True):
    """A staff member's file, opened: all of it is secret."""

    keys: PersonKeys
    boxes: tuple[bytes, ...]
    """X25519 secrets of the device; the first is the present one."""
    pin_pepper: bytes


def read_staff(raw: bytes) -> StaffFile:
    """What a file says in clear. Raises ``ConfigError`` if it is no staff member's."""
    try:
        file = codec.decode(raw, StaffFile, limit=STAFF_BYTES_MAX)
    except DecodeError:
        raise ConfigError(
            "this staff member's account file is damaged or missing",
            hint="ask another staff member to add the person again",
        ) from None
    if not is_printable(file.name):
        raise ConfigError("a staff member's name must be one line of text")
    return file


def make_staff(
    name: str,
    passphrase: str,
    *,
    boxes: Sequence[bytes],
    device: bytes,
    pepper: bytes,
    created_ms: int,
    entropy: Entropy,
    cost: Cost = USUAL_STRETCH_COST,
    anonymous: bool = False,
    salt: bytes = b"",
    seed: bytes = b"",
) -> bytes:
    """A new person with new keys, on the ``device`` (32 bytes) whose ``boxes`` these are.

    ``seed`` is that of a signing key that has a qualification already; the box key is always new.
    Takes 0.1 s. Raises ``ConfigError`` for a name or a passphrase that cannot be.
    """
    name = name.strip()
    if not name:
        raise ConfigError.of(
            "name", "enter the staff member's name", hint="the name is used to sign in"
        )
    keys = PersonKeys.generate(entropy)
    keys = PersonKeys(seed or keys.signing_seed, keys.box_secret)
    pin_pepper = entropy.token(PEPPER_BYTES)
    file = StaffFile(
        version=1,
        name=name,
        person=keys.person,
        box_key=keys.box_public,
        created_ms=created_ms,
        anonymous=anonymous,
        words=_under_passphrase(passphrase, keys, pin_pepper, pepper, entropy, cost, salt),
        pin=None,
        boxes=_wrap_boxes(boxes, keys.box_public, keys.person, device),
    )
    raw = codec.encode(file)
    read_staff(raw)
    return raw


def open_staff(
    raw: bytes, passphrase: str, *, device: bytes, pepper: bytes, by_pin: bool = False
) -> OpenedStaff:
    """What is in a file; ``pepper`` is the device's, or for a PIN the one kept in memory.

    Takes 0.1 s. Raises ``Locked`` for other words or another device's pepper, ``ConfigError``
    for a damaged file or one without a PIN.
    """
    file = read_staff(raw)
    way = file.pin if by_pin else file.words
    if way is None:
        raise ConfigError(
            "no PIN is set",
            hint="sign in with your passphrase, then set a PIN with `p2pmed staff pin`",
        )
    # Earlier versions kept a PIN as it was typed.
    encoded = (
        dict.fromkeys((_plain_pin(passphrase), passphrase)) if by_pin else spellings(passphrase)
    )
    plain = _opened(way, encoded, pepper, file.person, by_pin)
    content = codec.decode(plain, _Content)
    keys = PersonKeys.from_secret_bytes(content.keys)
    if (keys.person, keys.box_public) != (file.person, file.box_key):
        raise ConfigError("a staff file whose keys are not those it names")
    return OpenedStaff(
        keys=keys, boxes=_open_boxes(file, keys, device), pin_pepper=content.pin_pepper
    )


def _plain_pin(pin: str) -> str:
    """Digits are the same in full width and in every script."""
    return digits(pin) if len(digits(pin)) == len(pin) else pin


def _opened(way: _Way, encoded: Iterable[str], pepper: bytes, person: bytes, by_pin: bool) -> bytes:
    """What the first of the spellings that fits opens. Raises ``Locked``."""
    for words in encoded:
        key = _key(words, way, pepper, _label(by_pin, person))
        with contextlib.suppress(DecodeError):
            return sealing.open_sealed(key, way.sealed[:24], way.sealed[24:], person)
    raise Locked("wrong PIN" if by_pin else "wrong passphrase")


def with_passphrase(
    raw: bytes, passphrase: str, opened: OpenedStaff, *, pepper: bytes, entropy: Entropy, cost: Cost
) -> bytes:
    """The file under another passphrase; the PIN stays. Raises ``ConfigError``."""
    file = read_staff(raw)
    way = _under_passphrase(passphrase, opened.keys, opened.pin_pepper, pepper, entropy, cost)
    return codec.encode(msgspec.structs.replace(file, words=way))


def with_pin(raw: bytes, pin: str, opened: OpenedStaff, *, entropy: Entropy, cost: Cost) -> bytes:
    """The file with a PIN beside the passphrase. Raises ``ConfigError`` for too short a one."""
    pin = _plain_pin(pin)
    if not PIN_CHARS_MIN <= len(pin) <= CHARS_MAX:
        raise ConfigError(
            say("a PIN must have at least {0} characters, and must not be very long", PIN_CHARS_MIN)
        )
    file, salt = read_staff(raw), entropy.token(16)
    way = _way(pin, opened.keys, opened.pin_pepper, salt, opened.pin_pepper, True, entropy, cost)
    return codec.encode(msgspec.structs.replace(file, pin=way))


def without_pin(raw: bytes) -> bytes:
    """The file with its passphrase only."""
    return codec.encode(msgspec.structs.replace(read_staff(raw), pin=None))


def with_boxes(raw: bytes, boxes: Sequence[bytes], device: bytes) -> bytes:
    """The file with the device's box secrets wrapped again: only the person's key is needed."""
    file = read_staff(raw)
    wrapped = _wrap_boxes(boxes, file.box_key, file.person, device)
    return codec.encode(msgspec.structs.replace(file, boxes=wrapped))


def _under_passphrase(
    passphrase: str,
    keys: PersonKeys,
    pin_pepper: bytes,
    pepper: bytes,
    entropy: Entropy,
    cost: Cost,
    salt: bytes = b"",
) -> _Way:
    if len(passphrase) < WORDS_CHARS_MIN:
        raise ConfigError(
            say("a passphrase must have at least {0} characters", WORDS_CHARS_MIN),
            hint="six random words are easy to remember and hard to guess",
        )
    return _way(
        passphrase, keys, pin_pepper, salt or entropy.token(16), pepper, False, entropy, cost
    )


def _way(
    passphrase: str,
    keys: PersonKeys,
    pin_pepper: bytes,
    salt: bytes,
    pepper: bytes,
    by_pin: bool,
    entropy: Entropy,
    cost: Cost,
) -> _Way:
    way = _Way(cost=cost, salt=salt, sealed=bytes(40))
    key = _key(passphrase, way, pepper, _label(by_pin, keys.person))
    nonce = entropy.token(24)
    content = codec.encode(_Content(keys.to_secret_bytes(), pin_pepper))
    sealed = nonce + sealing.seal(key, nonce, content, keys.person)
    return msgspec.structs.replace(way, sealed=sealed)


def _label(by_pin: bool, person: bytes) -> bytes:
    return cbor.encode([sealing.PROTOCOL, "staff", "pin" if by_pin else "words", person])


def _key(passphrase: str, way: _Way, pepper: bytes, label: bytes) -> bytes:
    stretched = stretch(passphrase, salt=way.salt, cost=way.cost)
    return sealing.derive_hkdf(stretched, salt=pepper, info=label)[:32]


def _wrap_boxes(boxes: Sequence[bytes], box_key: bytes, person: bytes, device: bytes) -> bytes:
    if not 1 <= len(boxes) <= BOXES_MAX:
        raise ConfigError(say("{0} box secrets where 1 to {1} can be", len(boxes), BOXES_MAX))
    context = (device, person)
    return sealing.wrap(box_key, b"".join(boxes), domain=DOMAIN, context=context)


def _open_boxes(file: StaffFile, keys: PersonKeys, device: bytes) -> tuple[bytes, ...]:
    try:
        context = (device, file.person)
        joined = sealing.unwrap(keys.box_secret, file.boxes, domain=DOMAIN, context=context)
    except Denied, DecodeError:
        raise ConfigError(
            "that person's account belongs to another computer",
            hint="ask a staff member of this computer to add the person",
        ) from None
    boxes = tuple(joined[at : at + 32] for at in range(0, len(joined), 32))
    if not boxes or any(len(box) != 32 for box in boxes):
        raise ConfigError("a staff file that holds no box secrets")
    return boxes
