"""The clinic's own certificate authority, and what it certifies: X.509 for browsers on its LAN.

The authority is trusted for names that end in ``.local`` and for private addresses only: whoever
steals its key can imitate no bank. Browsers refuse anything else that it signs.
"""

from __future__ import annotations

import ipaddress
import secrets
import ssl
from collections.abc import Sequence
from datetime import timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Final

from p2pmed.system.local_time import utc_at
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
    from cryptography.x509 import Certificate, ExtensionType, GeneralName

AUTHORITY_DAYS: Final = 3_650
SERVER_DAYS: Final = 397
"""Apple allows 825."""
EARLIER: Final = timedelta(days=2)
"""Clocks of a village differ."""
PRIVATE: Final = (
    *("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"),
    *("169.254.0.0/16", "100.64.0.0/10", "127.0.0.0/8"),
)
NAME_BYTES_MAX: Final = 64
"""Of a common name in UTF-8, as ``cryptography`` counts it."""


class Authority(Redacted):
    """Its certificate (DER), which phones trust, and its secret key (PKCS #8)."""

    certificate: bytes
    key: bytes


def is_private(address: str) -> bool:
    """Whether the authority may certify an address. One other makes a whole certificate void."""
    return any(ipaddress.ip_address(address) in ipaddress.ip_network(each) for each in PRIVATE)


def make_authority(name: str, now_ms: int) -> Authority:
    """A new authority; people see ``name`` when they install its certificate."""
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.serialization import Encoding

    key = ec.generate_private_key(ec.SECP256R1())
    names = [x509.DNSName("local"), x509.DNSName("localhost")]
    nets = [x509.IPAddress(ipaddress.ip_network(each)) for each in PRIVATE]
    usage = x509.KeyUsage(False, False, False, False, False, True, True, False, False)
    extensions: list[tuple[ExtensionType, bool]] = [
        (x509.BasicConstraints(ca=True, path_length=0), True),
        (x509.NameConstraints([*names, *nets], None), True),
        (usage, True),
        (x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False),
    ]
    unsigned = _begun(name, name, key, AUTHORITY_DAYS, now_ms, extensions)
    certificate = unsigned.sign(key, hashes.SHA256())
    return Authority(certificate.public_bytes(Encoding.DER), _encoded(key))


def certify(
    authority: Authority, hosts: Sequence[str], now_ms: int
) -> tuple[Certificate, EllipticCurvePrivateKey]:
    """A certificate for ``hosts``, names and addresses, with its new key."""
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.serialization import load_der_private_key
    from cryptography.x509.oid import ExtendedKeyUsageOID

    issuer = x509.load_der_x509_certificate(authority.certificate)
    signer = load_der_private_key(authority.key, None)
    assert isinstance(signer, ec.EllipticCurvePrivateKey)  # ``make_authority`` made it
    key = ec.generate_private_key(ec.SECP256R1())
    extensions: list[tuple[ExtensionType, bool]] = [
        (x509.BasicConstraints(ca=False, path_length=None), True),
        (x509.SubjectAlternativeName([_host(each) for each in hosts]), False),
        (x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), False),
        (x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), False),
    ]
    by = str(issuer.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)[0].value)
    unsigned = _begun(hosts[0], by, key, SERVER_DAYS, now_ms, extensions)
    return unsigned.sign(signer, hashes.SHA256()), key


def install(
    context: ssl.SSLContext, certificate: Certificate, key: EllipticCurvePrivateKey
) -> None:
    """Let ``context`` show ``certificate`` to whoever connects from now on. Blocking, brief."""
    from cryptography.hazmat.primitives.serialization import Encoding

    install_chain(context, [certificate.public_bytes(Encoding.DER)], _encoded(key))


def install_chain(context: ssl.SSLContext, chain: Sequence[bytes], key: bytes) -> None:
    """``install`` for a certificate and its issuers, in DER, and a key in PKCS #8."""
    from cryptography.hazmat.primitives import serialization as s

    # ``ssl`` reads files only, so the key goes through one, under a password that is used once.
    password = secrets.token_bytes(32).hex().encode()
    sealed = s.load_der_private_key(key, None).private_bytes(
        s.Encoding.PEM, s.PrivateFormat.PKCS8, s.BestAvailableEncryption(password)
    )
    with TemporaryDirectory() as folder:
        file = Path(folder, "pages.pem")
        file.write_bytes("".join(map(ssl.DER_cert_to_PEM_cert, chain)).encode() + sealed)
        context.load_cert_chain(file, password=password)


def _begun(
    subject: str,
    issuer: str,
    key: EllipticCurvePrivateKey,
    days: int,
    now_ms: int,
    extensions: Sequence[tuple[ExtensionType, bool]],
) -> x509.CertificateBuilder:
    from cryptography import x509

    def named(text: str) -> x509.Name:
        short = text.encode()[:NAME_BYTES_MAX].decode(errors="ignore")
        return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, short)])

    now = utc_at(now_ms)
    made = x509.CertificateBuilder().subject_name(named(subject)).issuer_name(named(issuer))
    made = made.public_key(key.public_key()).serial_number(x509.random_serial_number())
    made = made.not_valid_before(now - EARLIER).not_valid_after(now + timedelta(days=days))
    for extension, critical in extensions:
        made = made.add_extension(extension, critical)
    return made


def _host(text: str) -> GeneralName:
    from cryptography import x509

    try:
        return x509.IPAddress(ipaddress.ip_address(text))
    except ValueError:
        return x509.DNSName(text)


def _encoded(key: EllipticCurvePrivateKey) -> bytes:
    from cryptography.hazmat.primitives import serialization as s

    return key.private_bytes(s.Encoding.DER, s.PrivateFormat.PKCS8, s.NoEncryption())
