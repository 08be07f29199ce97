"""Whose cards are believed: public keys from a JWKS or from X.509 certificates, held offline.

A key counts for what its certificate allows, in the time its certificate holds. There is no
chain building and no fetching: the operator gives the signers' keys themselves, as the EU's
and the SMART trust lists publish them.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import json
from collections.abc import Iterable
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire.saved_text import decode_text_file

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.types import PublicKeyTypes

ISSUER_BYTES_MAX: Final = 256 * 1024
KEYS_MAX: Final = 1_024
DER_SEQUENCE: Final = b"\x30"
"""How a certificate in DER begins, and no PEM file."""
_USES: Final = {
    "1.3.6.1.4.1.1847.2021.1.1": "t",
    "1.3.6.1.4.1.1847.2021.1.2": "v",
    "1.3.6.1.4.1.1847.2021.1.3": "r",
    "1.3.6.1.4.1.0.1847.2021.1.1": "t",
    "1.3.6.1.4.1.0.1847.2021.1.2": "v",
    "1.3.6.1.4.1.0.1847.2021.1.3": "r",
}
"""Extended key usages of EU document signers (eHealth Network, DCC volume 1): test,
vaccination, recovery; with the arc that some countries wrote by mistake."""


class IssuerKey(Redacted, kw_only=True):
    """One signer's public key, and what it may sign."""

    name: str
    """For people: whose key this is."""
    kid: bytes
    public: PublicKeyTypes
    issuer: str = ""
    """The address of the only issuer that it signs for; empty if that is not known."""
    uses: frozenset[str] = frozenset()
    """``t``, ``v``, ``r``; empty: everything."""
    until_ms: int | None = None


class Issuers:
    """The keys that are believed, by key id; several may share one (ids are eight bytes)."""

    def __init__(self, keys: Iterable[IssuerKey]) -> None:
        self._keys: dict[bytes, list[IssuerKey]] = {}
        for count, key in enumerate(keys, 1):
            if count > KEYS_MAX:
                raise Invalid(say("more than {0} issuers' keys", KEYS_MAX))
            self._keys.setdefault(key.kid, []).append(key)

    def of(self, kid: bytes) -> list[IssuerKey]:
        """Every key of this id; empty if none is believed."""
        return self._keys.get(kid, [])


def unpadded(text: str) -> bytes:
    """Base64url without padding (RFC 7515, section 2). Raises ``ValueError``."""
    if not text.isascii() or any(c in text for c in "+/="):
        raise ValueError("not base64url without padding")
    return base64.b64decode(text + "=" * (-len(text) % 4), altchars=b"-_", validate=True)


def read_jwks(raw: bytes, *, name: str = "", issuer: str = "") -> list[IssuerKey]:
    """The P-256 keys of a JWKS (RFC 7517), as the SMART Health Card ``issuer`` publishes it.

    Keys for other purposes stand beside them, and are passed over (RFC 7517, section 5). One whose
    ``kid`` is not its thumbprint (RFC 7638) is refused, as the framework demands. Raises
    ``ConfigError`` naming the key by its place.
    """
    if len(raw) > ISSUER_BYTES_MAX:
        raise Invalid(
            say("a key file of {0} bytes where {1} are allowed", len(raw), ISSUER_BYTES_MAX)
        )
    try:
        keys = json.loads(decode_text_file(raw, "the key set"))["keys"]
        if not isinstance(keys, list):
            raise TypeError
    except ValueError, KeyError, TypeError, RecursionError:
        raise Invalid("not a JSON Web Key Set", hint='expected {"keys": [...]}') from None
    signing = [(place, key) for place, key in enumerate(keys) if _signs_cards(key)]
    if keys and not signing:
        raise Invalid(
            "no key of this set signs SMART Health Cards", hint="these are EC keys on P-256"
        )
    return [_jwk(key, place, name, issuer) for place, key in signing]


def _signs_cards(key: Any) -> bool:
    """What the framework tells keys by: ``kty``, ``use`` and ``alg``."""
    if not isinstance(key, dict):
        return False
    wanted = (("kty", "EC"), ("crv", "P-256"), ("use", "sig"), ("alg", "ES256"))
    return all(key.get(member, value) == value for member, value in wanted)


def _jwk(key: Any, place: int, name: str, issuer: str) -> IssuerKey:
    from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1, EllipticCurvePublicNumbers

    try:
        encoded = {part: key[part] for part in ("crv", "kty", "x", "y")}
        thumbprint = hashlib.sha256(
            json.dumps(encoded, separators=(",", ":"), sort_keys=True).encode()
        ).digest()
        if unpadded(key["kid"]) != thumbprint:
            raise Invalid(say("keys[{0}].kid: not the thumbprint of the key", place))
        x, y = (int.from_bytes(unpadded(key[part]), "big") for part in "xy")
        public = EllipticCurvePublicNumbers(x, y, SECP256R1()).public_key()
    except KeyError, TypeError, ValueError, AttributeError, binascii.Error:
        raise Invalid(say("keys[{0}]: not a usable public key", place)) from None
    return IssuerKey(name=name, kid=thumbprint, public=public, issuer=issuer)


def read_certificate(raw: bytes) -> IssuerKey:
    """The first certificate of ``read_certificates``. Raises ``Invalid``."""
    return read_certificates(raw)[0]


def read_certificates(raw: bytes) -> list[IssuerKey]:
    """Document signers' X.509 certificates: one in DER, or all in a PEM file, whatever text stands
    between them. Raises ``ConfigError``.

    The key id is the first eight bytes of the SHA-256 of the DER form, as the EU defines it.
    """
    from cryptography import x509

    if len(raw) > ISSUER_BYTES_MAX:
        raise Invalid(
            say("a certificate of {0} bytes where {1} are allowed", len(raw), ISSUER_BYTES_MAX)
        )
    try:
        if raw.startswith(DER_SEQUENCE):
            return [_certified(x509.load_der_x509_certificate(raw))]
        pem = decode_text_file(raw, "the certificate").encode()
        return [_certified(each) for each in x509.load_pem_x509_certificates(pem)]
    except (*INPUT_ERRORS, ValueError, TypeError):
        raise Invalid("not an X.509 certificate with a usable key") from None


def _certified(certificate: Any) -> IssuerKey:
    from cryptography.hazmat.primitives.serialization import Encoding

    return IssuerKey(
        name=certificate.subject.rfc4514_string(),
        kid=hashlib.sha256(certificate.public_bytes(Encoding.DER)).digest()[:8],
        public=certificate.public_key(),
        uses=_uses(certificate),
        until_ms=_milliseconds(certificate.not_valid_after_utc),
    )


def _uses(certificate: Any) -> frozenset[str]:
    from cryptography import x509

    try:
        extension = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage)
    except x509.ExtensionNotFound:
        return frozenset()
    named = (usage.dotted_string for usage in extension.value)
    return frozenset(_USES[oid] for oid in named if oid in _USES)


def _milliseconds(moment: datetime) -> int:
    return int(moment.astimezone(UTC).timestamp()) * 1000
