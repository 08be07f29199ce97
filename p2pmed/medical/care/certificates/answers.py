"""What the acts of certificates answer."""

from __future__ import annotations

from enum import StrEnum
from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.desk import Device
from p2pmed.values import Moment, Redacted

__all__ = ["CertificateStatus", "Issued", "Read"]


class CertificateStatus(StrEnum):
    """What a scanned certificate is worth."""

    GENUINE = "genuine"
    """Signed by a member of this network, and not known to be withdrawn."""
    CHANGED = "changed"
    """The scanned code is altered, damaged or not a certificate."""
    WITHDRAWN = "withdrawn"
    """It was withdrawn after it was issued."""
    UNKNOWN_SIGNER = "unknown-signer"
    """The signing device is unknown here, revoked, or of another network."""


class Issued(Written, Redacted, kw_only=True):
    """A certificate to print."""

    named: ClassVar[str] = "certificate"
    number: str
    """The certificate's number."""
    code: str
    """The text of its QR code."""
    title: str
    lines: tuple[str, ...]
    """Its text, line by line."""


class Read(Redacted, kw_only=True):
    """A certificate that somebody shows."""

    standing: CertificateStatus
    """What the check found."""
    number: str
    """The certificate's number."""
    title: str
    lines: tuple[str, ...]
    """Its text, line by line."""
    ended: bool
    """Whether its last day is over."""
    signer: Device | None
    news: Moment | None
    """As of when withdrawn numbers are known here."""
    elsewhere: bool = False
    """The county has not answered this village, which may not know signer or withdrawal."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""
