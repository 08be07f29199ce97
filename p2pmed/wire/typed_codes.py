"""Codes that we print for people, as they come back: typed from paper, or read out by telephone.

Rule of this file: only what the code's own signs can mean. Spaces, hyphens, full stops and line
ends are no part of a code; letter case is free; a sign that the alphabet does not have stands for
the one that looks like it. Base32 (RFC 4648) has no 0, 1 and 8; hexadecimal numbers have no O, I
and L. Pure.
"""

from __future__ import annotations

import re
from base64 import b32decode, b32encode
from collections.abc import Iterator
from itertools import product
from typing import Final

from p2pmed.wire.keyboards import ascii_form

GROUP: Final = 4
ONES_MAX: Final = 8
"""Ones in a code of which every reading is tried."""
CHECK_LETTERS: Final = "GHJKMNPQRSTUVWXYZ"
"""Those that are no digits and look like none; as many as the remainder that they stand for."""

_AS_DIGIT: Final = str.maketrans("OIL", "011")
_ONE_FORM: Final = str.maketrans("OILB", "0118")
_RFC: Final = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
_CLEAR: Final = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
"""Crockford's alphabet: O is 0, I and L are 1, and there is no U."""
_TO_CROCKFORD: Final = str.maketrans(_RFC, _CLEAR)
_READ: Final = str.maketrans(_CLEAR + "OIL", _RFC + "ABB")


def _signs(text: str) -> str:
    """Letters and digits of a code, without what stands between them."""
    return "".join(filter(str.isalnum, ascii_form(text).upper()))


def read_base32(text: str) -> Iterator[str]:
    """Every code in groups of four that ``text`` can mean: a 1 is an I or an L."""
    plain = _signs(text).replace("0", "O").replace("8", "B")
    first, *others = plain.split("1")
    choices = product("IL", repeat=len(others)) if len(others) <= ONES_MAX else ()
    for chosen in choices:
        whole = first + "".join(one + part for one, part in zip(chosen, others, strict=True))
        yield "-".join(whole[at : at + GROUP] for at in range(0, len(whole), GROUP))


def encode_crockford(raw: bytes) -> str:
    """Bytes, a multiple of five, in groups of four signs that do not look alike."""
    text = b32encode(raw).decode("ascii").translate(_TO_CROCKFORD)
    return "-".join(text[at : at + GROUP] for at in range(0, len(text), GROUP))


def read_crockford(text: str) -> bytes:
    """The bytes that ``encode_crockford`` has spelled so; empty if it spells none."""
    try:
        return b32decode("".join(filter(str.isascii, _signs(text))).translate(_READ))
    except ValueError:
        return b""


def is_same_code(one: str, other: str) -> bool:
    """Whether two spellings of base32 codes look the same to a reader."""
    return _signs(one).translate(_ONE_FORM) == _signs(other).translate(_ONE_FORM)


def read_digits(text: str) -> str:
    """A number of decimal digits, such as a card's."""
    return _signs(text).translate(_AS_DIGIT)


def read_hex(text: str) -> str:
    """The digits of a transaction, a patient or a key, in small letters."""
    return _signs(text).translate(_AS_DIGIT).lower()


def spell_number(digits: str) -> str:
    """Hex digits for paper and the telephone: ``3f2a 91c7 K``. The letter finds a slip."""
    groups = (digits[at : at + GROUP] for at in range(0, len(digits), GROUP))
    return " ".join((*groups, CHECK_LETTERS[int(digits, 16) % len(CHECK_LETTERS)]))


def read_number(text: str) -> str | None:
    """The digits of a number as it was typed, with or without the letter of ``spell_number``.

    ``None`` if the letter belongs to another number.
    """
    found = re.fullmatch(rf"(.*)([{CHECK_LETTERS}])\W*", text.strip(), re.IGNORECASE | re.DOTALL)
    if found is None:
        return read_hex(text)
    digits = read_hex(found[1])
    is_whole = re.fullmatch("(?:[0-9a-f]{8})+", digits)
    return digits if is_whole and spell_number(digits)[-1] == found[2].upper() else None
