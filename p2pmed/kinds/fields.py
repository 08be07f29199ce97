"""Field types shared by the families, and the check of a body before it is signed.

Identifiers of goods are GS1's (General Specifications, sections 3.2, 7.9 and 7.11): GTIN as 14
digits with its check digit; lot and serial as at most 20 characters of the GS1 set 82.
Money is integers of the currency's minor unit, dates are days since 1970-01-01, UTC.

A rule that a type annotation cannot say stands in ``__post_init__`` and raises ``FieldFault``,
which is an ``InvalidTransaction`` when a body is built, and a decoding error when it is read.
Faults name the field, never its contents.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from typing import Annotated, Final

import msgspec

from p2pmed.errors import DecodeError, InvalidTransaction
from p2pmed.sentences import say
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.wire.faults import in_words

DAY_MS: Final = 86_400_000

SET_82 = r"\A[!\"%&'()*+,\-./0-9:;<=>?A-Z_a-z]{1,20}\Z"
"""What a lot and a serial may be (section 7.11)."""

Gtin = Annotated[str, msgspec.Meta(pattern=r"\A[0-9]{14}\Z")]
Serial = Annotated[str, msgspec.Meta(pattern=SET_82)]
Lot = Annotated[str, msgspec.Meta(pattern=SET_82)]
CodeText = Annotated[str, msgspec.Meta(pattern=r"\A[A-Za-z0-9][A-Za-z0-9_.:-]{0,63}\Z")]
"""An entry of some code list: a reason, an item, a scope."""
Currency = Annotated[str, msgspec.Meta(pattern=r"\A[A-Z]{3}\Z")]
"""ISO 4217."""
Amount = Annotated[int, msgspec.Meta(ge=0, le=2**53, title="minor units")]
"""Minor units of a currency; a hundred of them still fit 64 bits."""
Day = Annotated[int, msgspec.Meta(ge=0, le=10**6)]
"""Days since 1970-01-01, UTC."""
Pseudonym = Annotated[bytes, msgspec.Meta(min_length=16, max_length=16)]
"""A patient, as ``Envelope.subject`` names one."""


class FieldFault(InvalidTransaction, ValueError):
    """A field breaks a rule of its type; the message names the field."""


def gtin_check_digit(first_13: str) -> str:
    """The last digit of a GTIN-14 (GS1 General Specifications, section 7.9.1)."""
    weighted = sum(int(digit) * (3, 1)[place % 2] for place, digit in enumerate(first_13))
    return str(-weighted % 10)


@lru_cache(maxsize=256)  # the packs of a shipment share a few
def check_gtin(gtin: str) -> None:
    """Raises ``FieldFault`` unless ``gtin`` is 14 digits of which the last checks the others."""
    digits = len(gtin) == 14 and gtin.isascii() and gtin.isdigit()
    if not digits or gtin_check_digit(gtin[:13]) != gtin[13]:
        raise FieldFault.of("gtin", "not 14 digits with a right check digit")


def check_optional_id(field: str, value: bytes) -> None:
    """Raises ``FieldFault`` unless ``value`` is empty or 32 bytes."""
    if len(value) not in (0, 32):
        raise FieldFault(say("{0}: neither empty nor 32 bytes", field))


def period_fault(since: int, until: int) -> str:
    """``Wire.fault`` of leave that is over before it begins; an ``until`` of 0 is open."""
    return "until: not later than since" if until and until <= since else ""


def duplicate_fault(field: str, names: Iterable[object]) -> str:
    """``Wire.fault`` of a field in which somebody or something stands twice: which would count?"""
    found = list(names)
    return f"{field}: one of them stands there twice" if len(set(found)) < len(found) else ""


def check_fields(body: Wire) -> None:
    """Raises ``InvalidTransaction`` if fields of ``body`` cannot be beside each other."""
    if body.fault:
        raise InvalidTransaction(say("{0}.{1}", type(body).__name__, body.fault))


def check_types(body: Wire) -> None:
    """Raises ``InvalidTransaction`` if readers of ``body`` would refuse a field.

    A Struct built in Python is not checked by msgspec; this reads it as a stranger would. Whether
    its text can be spelled is seen when it is signed.
    """
    try:
        codec.convert(codec.plain(body), type(body))
    except (DecodeError, TypeError) as error:
        raise InvalidTransaction(in_words(str(error), type(body))) from None
    except RecursionError:
        raise InvalidTransaction("a value contains itself, or is nested too deeply") from None
    check_fields(body)  # it may count on each of them


def check_body(body: Wire) -> None:
    """``check_types`` for what is not signed at once: its text is looked at, too."""
    check_types(body)
    codec.encode(body)
