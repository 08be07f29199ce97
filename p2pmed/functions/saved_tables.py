"""A file that holds a table, as text: a workbook, or CSV in a usual encoding; and JSON.

Rule: pure. A code page is used only where the bytes fit no other usual one. A workbook becomes CSV
in which no number or date has two meanings.
"""

from __future__ import annotations

import csv
import json
import re
import zlib
from collections import Counter
from contextlib import suppress
from datetime import datetime, time, timedelta
from decimal import Decimal
from io import BytesIO, StringIO
from typing import Any, Final
from zipfile import BadZipFile, ZipFile

from p2pmed.errors import ConfigError
from p2pmed.extras import Extra
from p2pmed.sentences import say
from p2pmed.wire.saved_text import saved_text

TABLE_BYTES_MAX: Final = 8_000_000
NEXT_SHEET: Final = "=== next sheet ===\n"
"""Stands between the sheets of a workbook."""
UNPACKED_BYTES_MAX: Final = 100_000_000
CELLS_MAX: Final = 2_000_000

_WORKBOOKS: Final = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
_FILLED_CELL: Final = re.compile(
    rb"<(?:\w{1,32}:)?c\s(?:[^<>]{0,200}?\s)?r=[\"']([A-Z]{1,3})(\d{1,7})[\"'][^<>/]{0,200}><[^/]"
)
_CELL_BYTES_MAX: Final = 512
_PIECE_BYTES: Final = 131_072
_SIGNS: Final = "°ºµ±®™€£–—‘’“”«»\u00a0"
_WESTERN: Final = "àáâãäçèéêëíîïñóôõöùúûüœß"
_COMMON_HANZI_END: Final = 0xD7
"""The last lead byte of the common characters of GB 2312."""


def table_text(raw: bytes, what: str) -> str:
    """The table in a file. Raises ``ConfigError`` that names ``what``."""
    if raw.startswith(_WORKBOOKS):
        return _workbook(raw, what)
    with suppress(ConfigError):
        return saved_text(raw, what)
    text = None if raw.startswith(b"%PDF") else _western(raw) or _chinese(raw)
    if text is None:
        raise _unreadable(what)
    return text


def _unreadable(what: str) -> ConfigError:
    return ConfigError(
        say("{0} cannot be read as a table", what), hint="save it as .xlsx, or as CSV in UTF-8"
    )


def _western(raw: bytes) -> str | None:
    """Windows-1252, if all that is not ASCII is a usual sign or an accent in a Latin word."""
    text = raw.decode("cp1252", "replace")
    for word in dict.fromkeys(re.findall(r"[A-Za-z]*[^\x00-\x7f][A-Za-z\x80-\uffff]*", text)):
        others = [char for char in word.lower() if not char.isascii() and char not in _SIGNS]
        is_latin = re.search("[A-Za-z]", word) or len(word) == 1
        if others and not (is_latin and set(others) <= set(_WESTERN)):
            return None
    return text


def _chinese(raw: bytes) -> str | None:
    """GBK, if most characters are common ones: Arabic and Cyrillic bytes give rare ones."""
    try:
        raw.decode("gb2312")
    except UnicodeDecodeError:
        return None
    leads = re.findall(rb"([\x80-\xff]).", raw, re.DOTALL)
    common = sum(lead[0] <= _COMMON_HANZI_END for lead in leads)
    return raw.decode("gbk") if 4 * common >= 3 * len(leads) else None


def _too_wide(what: str) -> ConfigError:
    return ConfigError(
        say("{0}: a sheet spans more than {1} cells", what, CELLS_MAX),
        hint="a stray cell may stand far from the table: copy the table into a new file",
    )


def _must_fit(raw: bytes, what: str) -> None:
    """Measure a workbook first: the reader takes memory for every cell up to the farthest one."""
    with ZipFile(BytesIO(raw)) as packed:
        if sum(each.file_size for each in packed.infolist()) > UNPACKED_BYTES_MAX:
            raise ConfigError(
                say("{0} unpacks to more than {1} bytes", what, UNPACKED_BYTES_MAX),
                hint="save it as .xlsx, or as CSV in UTF-8",
            )
        for each in packed.infolist():
            rows, columns, text = 0, 0, b""
            try:
                with packed.open(each) as part:
                    while piece := part.read(_PIECE_BYTES):
                        text = text[-_CELL_BYTES_MAX:] + piece
                        cells = _FILLED_CELL.findall(text)
                        rows = max([rows, *(int(row) for _, row in cells)])
                        columns = max([columns, *map(_column, dict(cells))])
                        if rows * columns > CELLS_MAX:
                            raise _too_wide(what)
            except (zlib.error, EOFError, RuntimeError, OSError):
                raise _unreadable(what) from None


def _column(letters: bytes) -> int:
    """A is 1, AA is 27."""
    return sum(int((each - ord("A") + 1) * 26**at) for at, each in enumerate(reversed(letters)))


def _workbook(raw: bytes, what: str) -> str:
    if not Extra.SHEETS.is_installed:
        raise Extra.SHEETS.missing()
    from python_calamine import CalamineError, CalamineWorkbook

    sheets = []
    try:
        if raw.startswith(b"PK"):
            _must_fit(raw, what)
        with CalamineWorkbook.from_filelike(BytesIO(raw)) as book:
            for name in book.sheet_names:
                sheet, text = book.get_sheet_by_name(name), StringIO()
                if (sheet.total_height + 1) * (sheet.total_width + 1) > CELLS_MAX:
                    raise _too_wide(what)
                rows = sheet.to_python(skip_empty_area=False)
                writer = csv.writer(text, delimiter="\t", lineterminator="\n")
                writer.writerows(map(_cell, row) for row in rows)
                sheets.append(text.getvalue())
    except (CalamineError, BadZipFile, NotImplementedError, ValueError, OverflowError):
        raise _unreadable(what) from None
    return NEXT_SHEET.join(filter(None, sheets))


def _cell(value: object) -> str:
    if isinstance(value, float):
        text = f"{Decimal(f'{value:.15g}'):f}"
        return f"{text}0" if re.search(r"\.\d{3}$", text) else text  # 1.125 could be 1125
    if isinstance(value, datetime):
        return (value + timedelta(milliseconds=500)).isoformat(" ", "seconds")
    if isinstance(value, time):
        return value.isoformat("seconds")
    return " ".join(str(value).split())


def json_or_sheet(text: str, what: str) -> Any:
    """JSON, or ``{"csv": text}`` for any other text. Raises ``ConfigError``."""
    return read_json(text, what) if text.lstrip().startswith(("{", "[")) else {"csv": text}


def read_json(text: str, what: str) -> Any:
    """JSON in which no key stands twice. Raises ``ConfigError`` that names the line or the key."""

    def once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        twice = [key for key, count in Counter(key for key, _ in pairs).items() if count > 1]
        if twice:
            raise ConfigError(say("{0}: {1} stands twice", what, repr(twice[0][:40])))
        return dict(pairs)

    try:
        return json.loads(text, object_pairs_hook=once)
    except json.JSONDecodeError as error:
        raise ConfigError(
            say("{0}: not JSON at line {1}, column {2}", what, error.lineno, error.colno),
            hint="look for a comma, quote or bracket that is missing or too much",
        ) from None
    except (ValueError, RecursionError):
        raise ConfigError(say("{0}: not JSON", what)) from None
