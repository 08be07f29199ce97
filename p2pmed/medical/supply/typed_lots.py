"""Reads and compares the lot and serial numbers that people type."""

from __future__ import annotations

import re
import unicodedata
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.kinds.fields import SET_82
from p2pmed.sentences import say
from p2pmed.wire.keyboards import ascii_form

_PUNCTUATION: Final = re.compile(r"[\W_]+")
_NEEDLESS_HYPHEN: Final = re.compile(r"(?<!\d)-|-(?!\d)")


def normalised_lot(lot: str) -> str:
    """Return what all spellings of one lot number have in common.

    Case and spaces never tell lots apart. Punctuation does only between two digits: ``AB-12`` is
    ``ab 12``, but ``1-23`` is not ``12-3``.
    """
    together = "".join(unicodedata.normalize("NFKC", lot).upper().split())
    return _NEEDLESS_HYPHEN.sub("", _PUNCTUATION.sub("-", together)) or together


def recalled_number(lot: str) -> str:
    """Return the number by which a recall finds a lot. A notice may group its digits otherwise."""
    return normalised_lot(lot).replace("-", "") or lot


def typed_lot(text: str) -> str:
    """Read the number of a lot from which goods are taken. Spaces in it do not count."""
    return typed_lot_or_serial("".join(text.split()))


def typed_lot_or_serial(text: str) -> str:
    """A lot or serial as it was typed, without the spaces around it and in ASCII's own digits.

    Raises ``Invalid`` if no code can be so; packs are printed with spaces, which none has.
    """
    code = ascii_form(text).strip()
    together = "".join(code.split())
    if code != together and re.match(SET_82, together):
        raise Invalid(
            say(
                "lot and serial numbers have no spaces: by {0}, did you mean {1}?",
                repr(code),
                repr(together),
            ),
            hint="type it without spaces; use spaces only between different serial numbers",
        )
    if code and not re.match(SET_82, code):
        raise Invalid(
            say(
                "{0} is not a valid lot or serial number: use at most 20 characters (letters "
                "without accents, digits and punctuation)",
                repr(code[:40]),
            ),
            hint="are the keyboard and the scanner set to different languages?",
        )
    return code
