"""Standard output that takes every character, whatever the terminal can show.

A terminal in Latin-1 or ASCII has no 王. What it lacks is written as JSON writes it (``\\u738b``):
the command goes on, nothing is lost, and what ``--json`` prints stays JSON.
What would steer a terminal is written so, too (``harmless``).
"""

from __future__ import annotations

import codecs
import io
import os
import re
import sys
from contextlib import suppress
from typing import Final

HANDLER: Final = "p2pmed.escape"
_STEERING: Final = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066\u2067]")
"""Control characters but for tab and line feed, and marks that turn the direction of writing.
The pair that only sets a value apart stays: our own Arabic sentences have it."""
_FURTHER_LINE: Final = re.compile(r"\n(?! {4})(?=.)")


def harmless(line: str, *, document: bool = False) -> str:
    """A line as it is printed: people's text in it moves no cursor and poses as no line of its own.

    Further lines are indented, unless it is a whole ``document``.
    """
    line = _STEERING.sub(lambda found: f"\\u{ord(found[0]):04x}", line.replace("\r\n", "\n"))
    return line if document else _FURTHER_LINE.sub("\n    ", line)


def _escape(error: UnicodeError) -> tuple[str, int]:
    if not isinstance(error, UnicodeEncodeError):
        raise error
    units = error.object[error.start : error.end].encode("utf-16-be", "surrogatepass")
    codes = (units[at : at + 2].hex() for at in range(0, len(units), 2))
    return "".join(f"\\u{code}" for code in codes), error.end


def take_every_character() -> None:
    """Let no character of an answer end the program."""
    codecs.register_error(HANDLER, _escape)
    # Windows would write to files and pipes in its code page, which has few characters.
    utf_8 = sys.platform == "win32" and "PYTHONIOENCODING" not in os.environ
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            with suppress(OSError):  # one that was exchanged beneath Python: it is set all the same
                stream.reconfigure(encoding="utf-8" if utf_8 else None, errors=HANDLER)
