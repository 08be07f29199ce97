"""The table in a file, as text; a workbook is read by a process with limited memory and time.

The library that reads workbooks takes memory for every cell up to the farthest one, believes the
sizes and repetitions that a file declares, and aborts its process when memory runs out. A file of
a few hundred bytes can ask for gigabytes in any of the formats, so the kernel enforces the bound.

The process answers with the text, or ends with a status of ``_Exit``.
"""

from __future__ import annotations

import csv
import sys
import threading
from collections.abc import Iterator
from contextlib import closing
from enum import IntEnum
from io import BytesIO, StringIO
from typing import Any, Final
from zipfile import ZipFile

from p2pmed.aio.workbook_formats import appearance_of
from p2pmed.errors import ConfigError, Invalid
from p2pmed.extras import OptionalExtra
from p2pmed.functions.saved_tables import (
    HIDDEN,
    MERGED,
    STRUCK,
    TableFile,
    cell_text,
    csv_file,
    joined_sheets,
    unreadable,
)
from p2pmed.sentences import say
from p2pmed.system.child import Child, serve
from p2pmed.system.memory import limit, shield

CELLS_MAX: Final = 2_000_000
UNPACKED_BYTES_MAX: Final = 100_000_000
TEXT_CHARS_MAX: Final = 16_000_000
"""Twice what any act takes. One long text can stand in every cell."""
MEMORY_MB: Final = 512
PROCESSOR_S: Final = 30
WAIT_S: Final = 4 * PROCESSOR_S

_ZIP: Final = b"PK\x03\x04"
_WORKBOOKS: Final = (_ZIP, b"\xd0\xcf\x11\xe0")
_ONE_AT_A_TIME: Final = threading.Lock()


class _Exit(IntEnum):
    UNREADABLE = 1
    """Python's status after any exception, a panic of the library included."""
    TOO_WIDE = 10
    TOO_LONG = 11
    UNPACKS_TOO_LARGE = 12
    EXHAUSTED = 13
    """Memory or time; the process may also have been ended by a signal."""


def table_file(raw: bytes, what: str, encoding: str = "") -> TableFile:
    """The table in a workbook or a CSV file. Blocks; raises ``ConfigError`` that names ``what``."""
    if not raw.startswith(_WORKBOOKS):
        return csv_file(raw, what, encoding)
    # A workbook can exhaust the memory, so only a second interpreter may read it.
    if getattr(sys, "frozen", False) or not sys.executable:
        raise ConfigError("this program cannot read workbooks", hint="save the table as CSV")
    if not OptionalExtra.SHEETS.is_installed:
        raise OptionalExtra.SHEETS.missing()
    try:
        with _ONE_AT_A_TIME, closing(Child(__name__, wait_s=WAIT_S)) as child:
            return TableFile(child.ask(raw).decode())
    except TimeoutError:
        raise _refusal(_Exit.EXHAUSTED, what) from None
    except ConnectionError:
        raise _refusal(child.process.returncode, what) from None
    except OSError:
        raise unreadable(what) from None


def _refusal(status: int, what: str) -> Invalid:
    if status == _Exit.TOO_WIDE:
        said = say("{0}: a sheet spans more than {1} cells", what, CELLS_MAX)
    elif status == _Exit.TOO_LONG:
        said = say("{0} has more than {1} characters", what, TEXT_CHARS_MAX)
    elif status == _Exit.UNPACKS_TOO_LARGE:
        said = say("{0} unpacks to more than {1} bytes", what, UNPACKED_BYTES_MAX)
    elif status == _Exit.EXHAUSTED or status not in range(256):  # the system ended it
        said = say("{0} cannot be read with {1} MB in {2} seconds", what, MEMORY_MB, PROCESSOR_S)
    else:
        return unreadable(what)
    return ConfigError(
        said, hint="a stray cell may stand far from the table: copy the table into a new file"
    )


# --- in the process ---------------------------------------------------------------------------


def _sheets(raw: bytes) -> Iterator[tuple[str, str]]:
    from python_calamine import CalamineWorkbook, SheetVisibleEnum

    if raw.startswith(_ZIP):
        with ZipFile(BytesIO(raw)) as packed:
            if sum(each.file_size for each in packed.infolist()) > UNPACKED_BYTES_MAX:
                sys.exit(_Exit.UNPACKS_TOO_LARGE)
    length = 0
    with CalamineWorkbook.from_filelike(BytesIO(raw)) as book:
        for about in book.sheets_metadata:
            (sheet, merged), text = _sheet(book, about.name), StringIO()
            if (sheet.total_height + 1) * (sheet.total_width + 1) > CELLS_MAX:
                sys.exit(_Exit.TOO_WIDE)
            writer = csv.writer(text, delimiter="\t", lineterminator="\n")
            is_hidden = about.visible != SheetVisibleEnum.Visible
            for cells in _lines(raw, sheet, merged, is_hidden=is_hidden):
                length += writer.writerow(cells)
                if length > TEXT_CHARS_MAX:
                    sys.exit(_Exit.TOO_LONG)
            yield about.name, text.getvalue()


def _sheet(book: Any, name: str) -> tuple[Any, list[Any]]:
    """A sheet and its merged ranges; ``appearance_of`` reads those of an .ods."""
    from python_calamine import MergedCellsNotSupported

    try:
        sheet = book.get_sheet_by_name(name, load_merged_cells=True)
    except MergedCellsNotSupported:
        return book.get_sheet_by_name(name, load_merged_cells=False), []
    return sheet, sheet.merged_cell_ranges or []


def _lines(raw: bytes, sheet: Any, merged: list[Any], *, is_hidden: bool) -> Iterator[list[str]]:
    """A sheet's cells as they are shown, with the marks of ``saved_tables``."""
    rows, shown = sheet.to_python(skip_empty_area=False), appearance_of(raw, sheet.name)
    shown.merged += merged
    repeated = shown.apply(rows)
    for line, row in enumerate(rows):
        cells = [*map(cell_text, row)]
        for at, cell in enumerate(cells) if repeated or shown.struck else ():
            if cell and (line, at) in repeated:
                cells[at] = MERGED + cell
            elif cell and (line, at) in shown.struck:
                cells[at] = STRUCK + cell
        if (is_hidden or line in shown.hidden_lines) and any(cells):
            cells[-1] += HIDDEN
        yield cells


def _answer(raw: bytes) -> bytes:
    try:
        return joined_sheets([each for each in _sheets(raw) if each[1]]).encode()
    except MemoryError:
        sys.exit(_Exit.EXHAUSTED)
    except Exception as error:  # the library refuses 100,000,000 cells itself
        sys.exit(_Exit.TOO_WIDE if "cell limit" in str(error).lower() else _Exit.UNREADABLE)


if __name__ == "__main__":
    shield()  # an abort must leave no core file with patients in it
    limit(memory=MEMORY_MB << 20, seconds=PROCESSOR_S)
    serve(_answer)
