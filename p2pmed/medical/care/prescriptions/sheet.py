"""A prescription on paper: a signed code that holds all of it, and a number for the telephone.

Rule: the sheet works alone. Whoever scans it reads the prescription without a network, and knows
which device signed it. The code also has the prescription's key, and so opens what the ledger has
of this prescription, and of no other. It is as secret as the words beside it. Pure. Implements
``spec/prescriptions.md``, clauses 15 to 17.
"""

from __future__ import annotations

from typing import Annotated, Final

import msgspec

from p2pmed.errors import DecodeError, Invalid, InvalidTransaction, counted_noun
from p2pmed.medical.care.prescriptions.contents import PrescriptionContent
from p2pmed.medical.care.prescriptions.rows import Terms
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire import base45, codec, cose
from p2pmed.wire.codec import Bytes16, Bytes32, Wire
from p2pmed.wire.typed_codes import read_number, spell_number

PREFIX: Final = "P2PRX:"
CHARS_MAX: Final = 2_000
"""As of a summary's code: what a telephone still reads from paper."""
PAYLOAD_BYTES_MAX: Final = 1_150
CODE_DOMAIN: Final = "prescription"
DIGITS: Final = 8


class Sheet(Wire):
    """What is signed."""

    version: Annotated[int, msgspec.Meta(ge=1, le=1)]
    network: Bytes32
    prescription: Bytes32
    name: Bytes16
    key: Bytes32
    terms: Terms
    prescribed: PrescriptionContent


class Scanned(Redacted, kw_only=True):
    """A sheet whose signature holds."""

    sheet: Sheet
    signer: bytes
    """Device key (32 bytes); who that is, is up to the reader."""


def print_sheet(sheet: Sheet, *, seed: bytes, signer: bytes) -> str:
    """The text of the QR code, signed by the device ``signer`` with its ``seed``."""
    external = cose.external_data(CODE_DOMAIN, sheet.network)
    signed = cose.sign(codec.encode(sheet), seed=seed, signer=signer, external=external)
    return PREFIX + base45.encode(signed)


def fitted(sheet: Sheet) -> Sheet:
    """The sheet with as much as a code holds that can be scanned.

    What was looked for makes room first; then the last lines of what was found and of what could
    not be checked, of which it says how many there are. Raises ``InvalidTransaction`` if the
    prescriber's own words do not fit.
    """
    said = sheet.prescribed
    lines = len(said.accepted) + len(said.unchecked)
    for each in (said, *(_with_lines(said, kept) for kept in range(lines, -1, -1))):
        shorter = msgspec.structs.replace(sheet, prescribed=each)
        over = len(codec.encode(shorter)) - PAYLOAD_BYTES_MAX
        if over <= 0:
            return shorter
    raise InvalidTransaction.of(
        "directions",
        "too long to fit in the prescription's printed code (by {0} bytes)",
        over,
        hint="shorten them; Chinese, Arabic and other non-Latin letters take more room",
    )


def _with_lines(said: PrescriptionContent, kept: int) -> PrescriptionContent:
    """The first lines of what to look at, and how many more there are."""
    accepted, unchecked = said.accepted[:kept], said.unchecked[: max(0, kept - len(said.accepted))]
    if left := len(said.accepted) + len(said.unchecked) - kept:
        things = counted_noun(left, "more thing" if kept else "thing")
        reported = f"{things} to look at: call the clinic, or read it with a connection"
        unchecked = (*unchecked, reported)
    return msgspec.structs.replace(
        said, checked=(), agreed=(), accepted=accepted, unchecked=unchecked
    )


def parse_sheet(text: str, *, network: bytes) -> Scanned:
    """A scanned code. Raises ``DecodeError`` if it is none, or altered, or another network's."""
    normalised = "".join(text.strip(" \r\n\t").splitlines()).upper()
    if len(normalised) > CHARS_MAX or not normalised.startswith(PREFIX):
        raise DecodeError(say("this is not a prescription code: those begin with {0}", PREFIX))
    raw = base45.decode(normalised.removeprefix(PREFIX))
    signed = cose.open_signed(raw, external=cose.external_data(CODE_DOMAIN, network))
    sheet = codec.decode(signed.payload, Sheet)
    if sheet.network != network:
        raise DecodeError("this prescription is from another network")
    if not cose.verify(signed.signer, signed.signature, signed.to_be_signed):
        raise DecodeError("this prescription was altered, or is not signed")
    return Scanned(sheet=sheet, signer=signed.signer)


def number_of(prescription: bytes) -> str:
    """Its number for the telephone: ``3f2a 91c7 K``; the letter finds a slip."""
    return spell_number(prescription.hex()[:DIGITS])


def typed_number(text: str) -> str:
    """The digits of a number as it was typed, with or without its letter.

    Raises ``Invalid`` if the letter belongs to another number.
    """
    if (digits := read_number(text)) is None:
        raise Invalid.of(
            "prescription",
            "one character of the number is wrong",
            hint=say(
                "the printed number has {0} digits and a letter: compare them one by one", DIGITS
            ),
        )
    return digits
