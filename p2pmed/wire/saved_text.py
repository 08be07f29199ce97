"""Text as editors save it: in the encoding that its byte order mark names, or else in UTF-8.

Rule of this file: pure; every door that reads people's text or JSON asks here. Notepad writes a
byte order mark, and PowerShell UTF-16. What is neither is refused, for bytes that were guessed
would be another name in somebody's record.
"""

from __future__ import annotations

from codecs import BOM_UTF16_BE, BOM_UTF16_LE
from contextlib import suppress

from p2pmed.errors import ConfigError


def marked_encoding(raw: bytes) -> str:
    """The codec for a file that begins with ``raw``; it takes the byte order mark off."""
    return "utf-16" if raw.startswith((BOM_UTF16_LE, BOM_UTF16_BE)) else "utf-8-sig"


def decode_text_file(raw: bytes, what: str) -> str:
    """The text in ``raw``, without its byte order mark. ``ConfigError`` that names ``what``."""
    with suppress(UnicodeDecodeError):
        # UTF-16 without its mark may be valid UTF-8, with a zero beside each letter.
        if "\0" not in (text := raw.decode(marked_encoding(raw))):
            return text
    raise ConfigError(f"{what} is no text in UTF-8 or UTF-16", hint="save it again as UTF-8")


def without_mark(text: str) -> str:
    """A text that a program has decoded itself, as ``Path.read_text`` does, keeps the mark."""
    return text.removeprefix("\ufeff")
