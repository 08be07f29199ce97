"""A file that holds a table, as text: CSV in a usual encoding, or JSON.

Rule: pure. The detector may be wrong about a short file, so whoever asks it shows the person
``read_as`` or ``loaded_as``. ``aio/workbooks.py`` takes any file of a table, workbooks included.
"""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Sequence
from datetime import datetime, time, timedelta
from decimal import Decimal
from itertools import islice
from typing import Any, Final

from p2pmed.errors import Invalid
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire.saved_text import without_mark

TABLE_BYTES_MAX: Final = 8_000_000
NEXT_SHEET: Final = "=== next sheet ===\n"
"""Stands between the sheets of a workbook."""
HIDDEN: Final = "\u2009\u200a"
"""Ends the last cell of a workbook's hidden line. It is white space, which readers strip."""
STRUCK: Final = "\u2008\u2007"
"""Likewise, begins a cell that is struck out, wholly or in part."""
MERGED: Final = "\u2006\u2005"
"""Likewise, begins a cell that repeats a merged cell of the line above."""
_SHEET_NAME: Final = "=== sheet: "
"""Begins a last line with the sheet's name, if there are several: lines keep their numbers."""

_DETECTED: Final = {
    "ascii": "ASCII",
    "utf-8": "UTF-8",
    "utf-8-sig": "UTF-8",
    "utf-16": "UTF-16",
    "utf-16-le": "UTF-16LE",
    "utf-16-be": "UTF-16BE",
    "gb18030": "GBK",
    "cp1252": "Windows-1252",
}
"""The detector's codecs, as people know them. With more, it takes a short French table for
Russian."""
ENCODINGS: Final = (
    *dict.fromkeys(_DETECTED.values()),
    *(f"Windows-{page}" for page in (1250, 1251, 1253, 1254, 1255, 1256, 1257, 1258)),
    *("Big5", "Shift_JIS", "EUC-KR", "cp874", "cp850", "Macintosh"),
)
"""Those that a page offers. A command or call may name any that Python knows."""
_XML: Final = re.compile(rb"""<\?xml(?:[^>]{1,60}encoding *= *["']([\w.-]{1,40}))?""")
_BEYOND_ASCII: Final = re.compile(r"[A-Za-z]{0,12}[^\0-\x7f][^\0-@\s|]{0,20}")
_SAMPLE_WORDS: Final = 8


class TableFile(Redacted):
    """The text of a table's file."""

    text: str
    encoding: str = ""
    """Empty for a workbook."""


def csv_file(raw: bytes, what: str, encoding: str = "") -> TableFile:
    """Decode a file of text, by the ``encoding`` that a person names, or else by the detector's.

    Raises ``Invalid`` that names ``what``.
    """
    if not encoding and (xml := _XML.match(raw)):  # a bank's statement names its own
        encoding = (xml[1] or b"UTF-8").decode()
    encoding = encoding or _detected(raw, what)
    try:
        # GB 18030 contains GBK, and the rare characters of names that it lacks.
        text = raw.decode("gb18030" if encoding.upper() in ("GBK", "GB2312") else encoding)
    except LookupError:
        hint = say("one of {0}", ", ".join(ENCODINGS))
        raise Invalid(say("{0}: no such choice", "encoding"), hint=hint) from None
    except ValueError as error:
        line = raw.count(b"\n", 0, getattr(error, "start", 0)) + 1
        raise Invalid(
            say("{0} is not in the encoding {1}: see line {2}", what, encoding, line),
            hint="name another encoding, or save it as .xlsx",
        ) from None
    return TableFile(without_mark(text), encoding)


def _detected(raw: bytes, what: str) -> str:
    import chardet

    found = chardet.detect(
        raw,
        max_bytes=TABLE_BYTES_MAX,
        compat_names=False,
        include_encodings=_DETECTED,
        no_match_encoding=None,
    )
    if found["encoding"] is None and found["confidence"]:  # a PDF or a picture
        raise unreadable(what)
    if found["encoding"] is None:
        raise Invalid(
            say("{0} is damaged, or its encoding is not recognised", what),
            hint="name another encoding, or save it as .xlsx",
        )
    return _DETECTED[found["encoding"]]


def read_as(file: TableFile) -> str:
    """Name a file's encoding, with words that show whether it is right; empty if all is ASCII."""
    if not file.encoding or file.text.isascii():
        return ""
    words = dict.fromkeys(each[0] for each in islice(_BEYOND_ASCII.finditer(file.text), 100))
    return say("read as {0}: {1}", file.encoding, ", ".join([*words][:_SAMPLE_WORDS]))


def loaded_as(file: TableFile, option: str = "") -> str:
    """``read_as`` for an answer that had no preview, with the remedy.

    ``option`` names another encoding; a form without a preview has none.
    """
    if not (said := read_as(file)):
        return ""
    if option:
        return say(
            "{0} (if letters look wrong, take back what was saved, and name another encoding "
            "with {1})",
            said,
            option,
        )
    return say(
        "{0} (if letters look wrong, take back what was saved, and send the file as .xlsx)", said
    )


def unreadable(what: str) -> Invalid:
    """The refusal of a file that holds no table."""
    return Invalid(
        say("{0} cannot be read as a table", what), hint="save it as .xlsx, or as CSV in UTF-8"
    )


def joined_sheets(sheets: Sequence[tuple[str, str]]) -> str:
    """One text of a workbook's sheets, each given by its name and its text."""
    if len(sheets) == 1:
        return sheets[0][1]
    return NEXT_SHEET.join(f"{text}{_SHEET_NAME}{cell_text(name)}\n" for name, text in sheets)


def split_sheets(text: str) -> list[tuple[str, str]]:
    """The name and the text of each sheet. A file's only table has no name."""
    parts = (each.rpartition(f"\n{_SHEET_NAME}") for each in text.split(NEXT_SHEET))
    return [(last.strip(), f"{body}\n") if mark else ("", last) for body, mark, last in parts]


def cell_text(value: object) -> str:
    """A cell of a workbook, written so that no number or date has two meanings."""
    if isinstance(value, float):
        text = f"{Decimal(f'{value:.15g}'):f}"
        return f"{text}0" if re.search(r"\.\d{3}$", text) else text  # 1.125 could be 1125
    if isinstance(value, datetime):
        return (value + timedelta(milliseconds=500)).isoformat(" ", "seconds")
    if isinstance(value, time):
        return value.isoformat("seconds")
    return " ".join(str(value).split())


def json_or_sheet(text: str, what: str) -> Any:
    """JSON, or ``{"csv": text}`` for any other text. Raises ``Invalid``."""
    return read_json(text, what) if text.lstrip().startswith(("{", "[")) else {"csv": text}


def read_json(text: str, what: str) -> Any:
    """JSON in which no key stands twice. Raises ``Invalid`` that names the line or the key."""

    def once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        twice = [key for key, count in Counter(key for key, _ in pairs).items() if count > 1]
        if twice:
            raise Invalid(say("{0}: {1} stands twice", what, repr(twice[0][:40])))
        return dict(pairs)

    try:
        return json.loads(text, object_pairs_hook=once)
    except json.JSONDecodeError as error:
        raise Invalid(
            say("{0}: not JSON at line {1}, column {2}", what, error.lineno, error.colno),
            hint="look for a comma, quote or bracket that is missing or too much",
        ) from None
    except ValueError, RecursionError:
        raise Invalid(say("{0}: not JSON", what)) from None
