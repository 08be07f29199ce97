"""A kit's file: an invitation for one laptop and its settings, sealed under a code on paper.

The code is 120 random bits, so it needs no slow key derivation. A kit holds no device key and no
key that opens a record: the laptop makes those. Byte-exact: ``spec/invitations.md``, section 4.
"""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import Path
from typing import Final, Literal

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import ConfigError, DecodeError, Invalid, Locked
from p2pmed.identity.credentials import Name, Place
from p2pmed.identity.keys import short_id
from p2pmed.identity.roots import SignedRootStatement
from p2pmed.identity.sealing import KEY_BYTES, NONCE_BYTES, derive_hkdf, open_sealed, seal
from p2pmed.sentences import say
from p2pmed.storage.named_files import read_named_file
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes16, Bytes32, Text, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest
from p2pmed.wire.typed_codes import read_crockford

SUFFIX: Final = ".p2pmed-kit"
USED: Final = ".p2pmed-kit-used"
"""In place of ``SUFFIX``: an empty file that a laptop leaves beside the kit that it has used."""
CODE_BYTES: Final = 15
BYTES_MAX: Final = 1024 * 1024
MAGIC: Final = "p2pmed-kit-1"
_LATER_MAGIC: Final = re.compile(rb"[\x80-\x97]\x6cp2pmed-kit-[2-9]")
"""An array that begins with a later format's name."""
STEM_BYTES_MAX: Final = 120


class Label(Wire):
    """What anybody can read of a kit."""

    key: Bytes32
    """The invitation's public key, by which the kit is revoked."""
    name: Name
    """The laptop's."""
    language: Text
    """Of its pages; empty for the browser's own."""

    @property
    def file_name(self) -> str:
        """A name that every file system takes, and that no other kit has."""
        stem = re.sub(r'[<>:"/|?*\\. ]+', "-", self.name).strip("-").encode()[:STEM_BYTES_MAX]
        return f"{stem.decode(errors='ignore')}-{short_id(self.key)[:4]}{SUFFIX}".lstrip("-")


class Contents(Wire):
    """What the code opens."""

    issuer: bytes
    """The invitation's secret, as ``Issuer.to_secret_bytes`` gives it."""
    retired: tuple[SignedRootStatement, ...]
    person: Bytes32
    """The first person's signing seed: the county has issued her qualification to its key."""
    place: Place
    country: Text
    calendar: Text
    address: Text
    """The county's, if the village has a line."""
    made_ms: TimeMs
    use_by_ms: TimeMs
    proxy: Text = ""
    """An HTTP proxy on the way to ``address``."""
    ca_certificate: str = ""
    """The county's own certificate authority, for an ``https://`` address."""
    ledger: bytes = b""
    """The village's ledger to continue, if the kit replaces a lost laptop."""
    lost_keys: tuple[Bytes16, ...] = ()
    """The box ids of the place's revoked devices, to recognise their recovery words."""


class Kit(Wire):
    """A kit's file."""

    magic: Literal["p2pmed-kit-1"]
    label: Label
    nonce: bytes
    sealed: bytes
    checksum: Bytes32
    """Tells a damaged file from a wrong code."""

    def open(self, code: bytes) -> Contents | None:
        """``None`` if it is another kit's code. Raises ``ConfigError`` if it is too new."""
        key, label = _key(code, self.label), codec.encode(self.label)
        try:
            raw = open_sealed(key, self.nonce, self.sealed, label)
        except DecodeError:
            return None
        try:
            return _decode_contents(raw)
        except DecodeError:  # the code is right, so the county sealed this
            raise _too_new(self.label.file_name) from None


def _too_new(name: str) -> ConfigError:
    return ConfigError(
        say("{0} needs a newer version of p2pmed", name),
        hint="update this computer first: the kit's paper slip says which version is needed",
        code="too-new",
    )


def seal_kit(label: Label, contents: Contents, code: bytes, entropy: Entropy) -> Kit:
    """The kit that only ``code`` opens."""
    nonce = entropy.token(NONCE_BYTES)
    sealed = seal(_key(code, label), nonce, codec.encode(contents), codec.encode(label))
    return Kit(MAGIC, label, nonce, sealed, _checksum(label, nonce, sealed))


def _decode_contents(raw: bytes) -> Contents:
    try:
        return msgspec.convert(cbor.decode(raw, limit=BYTES_MAX), Contents, builtin_types=(bytes,))
    except msgspec.ValidationError:
        raise DecodeError("a kit's contents") from None


def _key(code: bytes, label: Label) -> bytes:
    return derive_hkdf(code, salt=label.key, info=b"p2pmed/1 kit")[:KEY_BYTES]


def _checksum(label: Label, nonce: bytes, sealed: bytes) -> bytes:
    return labelled_digest("kit", codec.encode(label) + nonce + sealed)


def read_kit(file: Path) -> Kit:
    """Raises ``ConfigError`` for a file that is damaged, too new or no kit, and ``OSError``."""
    raw = read_named_file(file, BYTES_MAX, "kit")
    if _LATER_MAGIC.match(raw):
        raise _too_new(file.name)
    with suppress(DecodeError):
        kit = codec.decode(raw, Kit, limit=BYTES_MAX)
        if kit.checksum == _checksum(kit.label, kit.nonce, kit.sealed):
            return kit
    raise ConfigError(
        say("{0} is damaged, or is not a set-up kit", file.name),
        hint="ask the county for a new copy: the code stays the same",
        code="damaged",
    )


def kits_in(place: Path) -> list[Path]:
    """The file itself, or the kits in a folder; macOS writes hidden twins, which are none."""
    return [place] if place.is_file() else sorted(place.glob(f"[!.]*{SUFFIX}"))


def read_code(typed: str) -> bytes:
    """A slip's code, however it is typed. Raises ``Invalid``."""
    if len(code := read_crockford(typed)) != CODE_BYTES:
        raise Invalid(
            "a kit's code has six groups of four letters and digits",
            hint="compare the code with the kit's paper slip",
        )
    return code


def wrong_code() -> Locked:
    """Why no kit opens."""
    return Locked(
        "this code does not match any kit here",
        hint=(
            "compare the code with the paper slip, and check that the slip and the kit are for "
            "the same village"
        ),
    )
