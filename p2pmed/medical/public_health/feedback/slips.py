"""A slip's code, its questions, and an answer as it is sealed for the council. Pure.

Rule: every sealed answer has the same length and names no reader, so a bag of blanks looks like a
bag of answers. Implements ``spec/feedback.md``, clauses 1 and 3.
"""

from __future__ import annotations

from base64 import b32decode, b32encode
from collections.abc import Iterable, Iterator
from contextlib import suppress
from enum import IntEnum
from itertools import islice
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import DecodeError, Invalid
from p2pmed.identity import sealing
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.sentences import say
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest
from p2pmed.wire.typed_codes import read_base32

QUESTIONS: Final = {
    "respect": say("Were you treated with respect?"),
    "explained": say("Did you understand what you were told?"),
    "waiting": say("Were you seen soon enough?"),
    "medicines": say("Did you get the medicines that you needed?"),
    "harm": say("Did a medicine make you feel ill?"),
}
SECRET_BYTES: Final = 10
TEXT_BYTES_MAX: Final = 900
SLOT_BYTES: Final = 960
SEALED_BYTES: Final = SLOT_BYTES + sealing.WRAP_BYTES
_DOMAIN: Final = "feedback"
_SPELLINGS_MAX: Final = 256

Secret = Annotated[bytes, msgspec.Meta(min_length=SECRET_BYTES, max_length=SECRET_BYTES)]


class Tick(IntEnum):
    """A patient's answer to one question on a feedback slip."""

    BLANK = 0
    """The question was left unanswered."""
    YES = 1
    """The patient answered yes."""
    PARTLY = 2
    """The patient agreed in part."""
    NO = 3
    """The patient answered no."""


class Slip(Wire):
    """A slip that was filled in."""

    secret: Secret
    ticks: Annotated[
        tuple[Tick, ...], msgspec.Meta(min_length=len(QUESTIONS), max_length=len(QUESTIONS))
    ]
    text: Annotated[str, msgspec.Meta(max_length=TEXT_BYTES_MAX)]


def code_of(secret: bytes) -> str:
    """As it is printed: four groups of four signs."""
    signs = b32encode(secret).decode()
    return "-".join(signs[at : at + 4] for at in range(0, len(signs), 4))


def secrets_in(code: str) -> Iterator[bytes]:
    """What a typed code can mean."""
    for each in islice(read_base32(code[:64]), _SPELLINGS_MAX):
        with suppress(ValueError):
            if len(secret := b32decode(each.replace("-", "").replace(" ", ""))) == SECRET_BYTES:
                yield secret


def mark_of(council: bytes, secret: bytes) -> bytes:
    """What the ledger has of a slip. No other council can claim it by copying this."""
    return labelled_digest("feedback slip", council + secret)


def sealed(slip: Slip, reader: bytes) -> bytes:
    """An answer for the holder of an X25519 key. Raises ``Invalid`` if its text is too long."""
    if len(slip.text.encode()) > TEXT_BYTES_MAX:
        raise Invalid.of(
            "text", "it is too long", hint="shorten it, or post the slip", code="too-long"
        )
    return ReaderEnvelope(_DOMAIN, padding=SLOT_BYTES).wrap(reader, codec.encode(slip))


def blank(entropy: Entropy) -> bytes:
    """What fills an empty place of a bag: sealed to a key that nobody keeps."""
    nobody = sealing.box_public(entropy.token(sealing.KEY_BYTES))
    return ReaderEnvelope(_DOMAIN).wrap(nobody, bytes(SLOT_BYTES))


def opened(slots: Iterable[bytes], secrets: Iterable[sealing.BoxSecret]) -> list[Slip]:
    """Those answers that are sealed to one of the ``secrets``."""
    found, keys = [], list(secrets)
    for slot in slots:
        if raw := ReaderEnvelope(_DOMAIN, padding=SLOT_BYTES).unwrap(slot, keys):
            with suppress(DecodeError):
                found.append(codec.decode(raw, Slip))
    return found
