"""What the patient takes along: when and where, and a signed code that the hospital's desk accepts.

Rule: a slip names neither the person nor an illness, and works alone: the desk checks it without a
network, also for a booking that its computer has not heard of.
"""

from __future__ import annotations

from typing import Annotated, Final

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.medical.care.appointments.rows import Minutes
from p2pmed.sentences import say
from p2pmed.values import Value
from p2pmed.wire import base45, codec, cose
from p2pmed.wire.codec import Bytes32, Text, TimeMs, Wire

PREFIX: Final = "P2PA1:"
CHARS_MAX: Final = 1_600
DOMAIN: Final = "appointment"


class Slip(Wire):
    """What is signed."""

    version: Annotated[int, msgspec.Meta(ge=1, le=1)]
    slot: Bytes32
    booking: Bytes32
    place: Text
    service: Text
    start: TimeMs
    minutes: Minutes
    bring: Text


class CheckedSlip(Value, kw_only=True):
    """A slip whose signature holds."""

    slip: Slip
    signer: bytes
    """Device key (32 bytes); who that is, is up to the reader."""


def print_slip(slip: Slip, *, network: bytes, seed: bytes, signer: bytes) -> str:
    """The text of its QR code, signed by the device ``signer`` with its ``seed``."""
    external = cose.external_data(DOMAIN, network)
    return PREFIX + base45.encode(
        cose.sign(codec.encode(slip), seed=seed, signer=signer, external=external)
    )


def parse_slip(text: str, *, network: bytes) -> CheckedSlip:
    """A scanned code. Raises ``DecodeError`` if it is none, altered, or another network's."""
    spelled = "".join(text.strip(" \r\n\t").splitlines()).upper()
    if len(spelled) > CHARS_MAX or not spelled.startswith(PREFIX):
        raise DecodeError(say("not the code of an appointment, which begins with {0}", PREFIX))
    external = cose.external_data(DOMAIN, network)
    signed = cose.open_signed(base45.decode(spelled.removeprefix(PREFIX)), external=external)
    if not cose.verify(signed.signer, signed.signature, signed.to_be_signed):
        raise DecodeError("an appointment that was changed, or is another network's")
    return CheckedSlip(slip=codec.decode(signed.payload, Slip), signer=signed.signer)
