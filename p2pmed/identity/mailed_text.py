"""An armoured text found in whatever it was sent in.

Rule of this file: pure, and it only takes away. A mail quotes, wraps, greets and signs; a
messenger puts the text in quotation marks or marks it up as HTML; some write it in small letters.
The text itself has capitals, digits, hyphens, a colon and a full stop, so all else between its
label and its full stop is the mail's. Whether something was changed is told by its signatures.
"""

from __future__ import annotations

import re
from typing import Final

from p2pmed.values import Value

SOFT_BREAK: Final = re.compile(r"=\r?\n")
"""A line that a mail program broke (RFC 2045, section 6.7)."""
QUOTED_BYTE: Final = re.compile(r"=([0-9A-Fa-f]{2})")
"""A character that a mail program spelled by its number: a full stop at the head of a line."""
QUOTED: Final = re.compile(r"^(?:[ \t]*\w{0,12}>)+", re.MULTILINE)
"""Some mail programs put the initials of the quoted person before each line."""
TAG: Final = re.compile(r"</?[A-Za-z][^<>]{0,1000}>")
DASHES: Final = re.compile(r"[\u2010-\u2015\u2212]")
"""Editors put these where a hyphen was."""
OTHERS: Final = re.compile(r"[^A-Z0-9:.\-]")
LABEL: Final = re.compile(r"P2PMED-([A-Z]+)-(\d{1,3}):")


class Mailed(Value, kw_only=True):
    """An armoured text without what it was sent in."""

    label: str
    """Such as ``P2PMED-REQUEST-1``."""
    body: str
    """What stands between the colon and the full stop."""
    whole: bool
    """Whether there was a full stop."""


def find_armoured(text: str, kind: str) -> Mailed | None:
    """The first armoured text of ``kind`` in ``text``, such as ``REQUEST``: a mail may quote the
    request that it answers. Else the first of any kind, or ``None``.
    """
    mailed = QUOTED_BYTE.sub(lambda found: chr(int(found[1], 16)), SOFT_BREAK.sub("", text))
    from html import unescape  # its table takes half a megabyte

    plain = QUOTED.sub("", TAG.sub("", unescape(mailed)))
    compact = OTHERS.sub("", DASHES.sub("-", plain).upper())
    labels = list(LABEL.finditer(compact))
    if not labels:
        return None
    found = next((label for label in labels if label[1] == kind), labels[0])
    body, end, _ = compact[found.end() :].partition(".")
    return Mailed(label=found[0][:-1], body=re.sub(r"[:\-]", "", body), whole=bool(end))
