"""What a phone carries: a day's list to the patients, and visits back to the clinic.

The list is sealed under a PIN and a code on a paper slip: who finds the phone alone can open
nothing, and 50 random bits are too many to try. Each visit is sealed to a key of its list, whose
secret half never leaves the clinic. ``phones/static/seal.js`` does the same on the phone; both
use only what every browser has had for years (PBKDF2, HKDF, AES-GCM, P-256).
"""

from __future__ import annotations

import hashlib
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import DecodeError
from p2pmed.identity.sealing import derive_hkdf
from p2pmed.sentences import say
from p2pmed.values import Redacted, field

ROUNDS: Final = 600_000
"""OWASP's advice of 2023 for PBKDF2 with SHA-256: half a second on a phone."""
SALT: Final = b"p2pmed/1 day's list"
"""Constant: the code is random, and the phone asks for its list by what comes of both."""
CODE_CHARS: Final = 10
LETTERS: Final = "0123456789abcdefghjkmnpqrstvwxyz"
"""Crockford's alphabet: o is 0, i and l are 1, and there is no u."""
NONCE_BYTES: Final = 12
ORDER: Final = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551
"""Of the curve P-256."""

Short = Annotated[str, msgspec.Meta(max_length=256)]
Long = Annotated[str, msgspec.Meta(max_length=10_000)]
Several = Annotated[tuple[Short, ...], msgspec.Meta(max_length=50)]


class CarriedPerson(Redacted, kw_only=True):
    """Somebody on the list: what the round needs, and no more."""

    name: str
    names: tuple[str, ...] = ()
    gender: str = ""
    birth_date: str = ""
    address: str = ""
    phone: str = ""
    why: str = ""
    allergies: tuple[str, ...] = ()
    problems: tuple[str, ...] = ()
    medicines: tuple[str, ...] = ()
    vaccines: tuple[str, ...] = ()
    """That are due."""
    measured: tuple[str, ...] = ()
    danger: tuple[str, ...] = ()
    fields: tuple[str, ...] = ()
    """Measurements to ask for first."""
    usual: dict[str, tuple[float, float]] = field(default_factory=dict)
    """Between these a measurement usually lies: what is not is looked at again at once."""
    signs: dict[str, str] = field(default_factory=dict)
    days: int = 0
    offers: tuple[int, ...] = ()


class CarriedList(Redacted, kw_only=True):
    """What a phone opens with the PIN and the slip's code."""

    token: str
    """In each visit: it comes from somebody who could open the list."""
    key: str
    """To which visits are sealed: P-256, uncompressed, in hex."""
    until_ms: int
    people: tuple[CarriedPerson, ...]
    other: CarriedPerson
    """What is asked about somebody who is on no list."""


class NewPerson(Redacted, kw_only=True, forbid_unknown_fields=True):
    """Somebody whom a phone met first."""

    id: Annotated[str, msgspec.Meta(pattern="^[0-9a-f]{32}$")]
    name: Short
    gender: Short = ""
    age: Short = ""
    phone: Short = ""
    address: Short = ""


class CarriedVisit(Redacted, kw_only=True, forbid_unknown_fields=True):
    """A visit as the phone sealed it, in the words that were typed."""

    token: str
    at_ms: Annotated[int, msgspec.Meta(ge=0, le=2**45)]
    who: Annotated[int, msgspec.Meta(ge=0)] | None = None
    """Place in the list."""
    new: NewPerson | None = None
    numbers: dict[str, Short] = field(default_factory=dict)
    reasons: Several = ()
    diagnoses: Several = ()
    signs: Several = ()
    gives: Several = ()
    vaccines: Annotated[tuple[tuple[Short, Short], ...], msgspec.Meta(max_length=20)] = ()
    """Each with its lot."""
    next: Short = ""
    note: Long = ""


def new_code(entropy: Entropy) -> str:
    """A slip's code: 50 random bits in ten letters and digits."""
    return "".join(LETTERS[byte % len(LETTERS)] for byte in entropy.token(CODE_CHARS))


def typed_code(text: str) -> str:
    """A code as it was meant, however it was typed."""
    plain = "".join(char for char in text.lower() if char.isalnum())
    return plain.translate(str.maketrans("oil", "011"))


def keys_of(pin: str, code: str) -> tuple[bytes, bytes]:
    """The name (16 bytes) by which a phone asks for its list, and the key (32 bytes) that opens it.

    Takes a good part of a second.
    """
    typed = f"{pin}\n{typed_code(code)}".encode()
    both = derive_hkdf(hashlib.pbkdf2_hmac("sha256", typed, SALT, ROUNDS), salt=b"", info=SALT)
    return both[:16], both[32:]


def seal_list(carried: CarriedList, key: bytes, entropy: Entropy) -> bytes:
    """The list as it lies on the phone."""
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    nonce = entropy.token(NONCE_BYTES)
    return nonce + AESGCM(key).encrypt(nonce, msgspec.json.encode(carried, enc_hook=str), None)


def new_secret(entropy: Entropy) -> bytes:
    """The secret half (32 bytes) of a list's key."""
    return (int.from_bytes(entropy.token(40)) % (ORDER - 1) + 1).to_bytes(32)


def public_of(secret: bytes) -> bytes:
    """Its public half (65 bytes)."""
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

    key = ec.derive_private_key(int.from_bytes(secret), ec.SECP256R1())
    return key.public_key().public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)


def open_visit(secret: bytes, visit: bytes, sealed: bytes) -> bytes:
    """What a phone sealed as ``visit`` (16 bytes). Raises ``DecodeError``."""
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives import hpke
    from cryptography.hazmat.primitives.asymmetric import ec

    suite = hpke.Suite(hpke.KEM.P256, hpke.KDF.HKDF_SHA256, hpke.AEAD.AES_256_GCM)
    key = ec.derive_private_key(int.from_bytes(secret), ec.SECP256R1())
    try:
        return suite.decrypt(sealed, key, b"p2pmed/1 visit " + visit)
    except InvalidTag, ValueError:
        raise DecodeError("a visit that does not open: it is damaged") from None


def read_visit(raw: bytes) -> CarriedVisit:
    """A visit that was opened. Raises ``DecodeError``."""
    try:
        visit = msgspec.json.decode(raw, type=CarriedVisit)
    except msgspec.DecodeError as error:
        raise DecodeError(say("a visit that says nothing sensible: {0}", error)) from None
    if (visit.who is None) == (visit.new is None):
        raise DecodeError("a visit that does not say whose it is")
    return visit
