"""Text as editors save it: in UTF-8 or UTF-16, with or without a byte order mark.

Rule of this file: pure; every door that reads people's text or JSON asks here. Notepad writes a
byte order mark, and PowerShell UTF-16. What is neither is refused, for bytes that were guessed
would be another name in somebody's record.
"""

from __future__ import annotations

from codecs import BOM_UTF8, BOM_UTF16_BE, BOM_UTF16_LE
from typing import Final

from p2pmed.errors import ConfigError

MARKS: Final = (
    (BOM_UTF8, "utf-8"),
    (BOM_UTF16_LE, "utf-16-le"),
    (BOM_UTF16_BE, "utf-16-be"),
)
HEAD_BYTES: Final = 64
"""So much tells UTF-16 without its mark: what we read begins with Latin letters and signs."""


def saved_text(raw: bytes, what: str) -> str:
    """The text in ``raw``, without its byte order mark. ``ConfigError`` that names ``what``."""
    mark, encoding = next(
        ((mark, name) for mark, name in MARKS if raw.startswith(mark)), (b"", _unmarked(raw))
    )
    try:
        return raw[len(mark) :].decode(encoding)
    except UnicodeDecodeError:
        raise ConfigError(
            f"{what} is no text in UTF-8 or UTF-16", hint="save it again as UTF-8"
        ) from None


def _unmarked(raw: bytes) -> str:
    """Every second byte of a Latin letter in UTF-16 is zero; no text in UTF-8 has any."""
    head = raw[:HEAD_BYTES]
    for first, encoding in ((1, "utf-16-le"), (0, "utf-16-be")):
        if len(head) > 1 and 2 * head[first::2].count(0) > len(head[first::2]):
            return encoding
    return "utf-8"
