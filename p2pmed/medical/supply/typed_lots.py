"""Reads a lot or serial number that somebody has typed."""

from __future__ import annotations

import re

from p2pmed.errors import Invalid
from p2pmed.kinds.fields import SET_82
from p2pmed.sentences import say
from p2pmed.wire.keyboards import ascii_form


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
