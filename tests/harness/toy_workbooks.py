"""The smallest workbooks of three formats, with whatever cells a test puts in."""

from __future__ import annotations

import struct
from collections.abc import Iterable
from io import BytesIO
from zipfile import ZIP_STORED, ZipFile, ZipInfo

_END, _FREE, _OF_FAT = 0xFFFFFFFE, 0xFFFFFFFF, 0xFFFFFFFD


def zipped(files: dict[str, str | bytes], method: int = ZIP_STORED) -> bytes:
    packed = BytesIO()
    with ZipFile(packed, "w") as archive:
        for name, text in files.items():
            archive.writestr(ZipInfo(name), text, method)
    return packed.getvalue()


def xlsx(rows: str, method: int = ZIP_STORED) -> bytes:
    """``rows`` are the XML inside ``sheetData``."""
    main = "http://schemas.openxmlformats.org/spreadsheetml/2006/main"
    links = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
    package = "http://schemas.openxmlformats.org/package/2006"
    kind = "application/vnd.openxmlformats-officedocument.spreadsheetml"
    link = f'<Relationships xmlns="{package}/relationships"><Relationship Id="a" Type="{links}/'
    files: dict[str, str | bytes] = {
        "[Content_Types].xml": f'<Types xmlns="{package}/content-types"><Override '
        f'PartName="/xl/workbook.xml" ContentType="{kind}.sheet.main+xml"/></Types>',
        "_rels/.rels": f'{link}officeDocument" Target="xl/workbook.xml"/></Relationships>',
        "xl/workbook.xml": f'<workbook xmlns="{main}" xmlns:r="{links}"><sheets>'
        '<sheet name="a" sheetId="1" r:id="a"/></sheets></workbook>',
        "xl/_rels/workbook.xml.rels": f'{link}worksheet" Target="a.xml"/></Relationships>',
        "xl/a.xml": f'<worksheet xmlns="{main}"><sheetData>{rows}</sheetData></worksheet>',
    }
    return zipped(files, method)


def ods(cells: str, times: int = 1) -> bytes:
    """One row with the XML ``cells``, which the file says is repeated."""
    row = f'<table:table-row table:number-rows-repeated="{times}">{cells}</table:table-row>'
    table = f'<table:table table:name="a">{row}</table:table>'
    return zipped(
        {
            "mimetype": "application/vnd.oasis.opendocument.spreadsheet",
            "META-INF/manifest.xml": "<manifest:manifest/>",
            "content.xml": f"<office:spreadsheet>{table}</office:spreadsheet>",
        }
    )


def ods_cell(text: str, times: int = 1) -> str:
    told = f'office:value-type="string" table:number-columns-repeated="{times}"'
    return f"<table:table-cell {told}><text:p>{text}</text:p></table:table-cell>"


def xls(cells: Iterable[tuple[int, int]]) -> bytes:
    """BIFF8 with a 7 in each (row, column), in a compound file of at most 7 MB."""

    def record(kind: int, layout: str = "", *values: object) -> bytes:
        return struct.pack(f"<HH{layout}", kind, struct.calcsize(f"<{layout}"), *values)

    def begun(part: int) -> bytes:
        return record(0x0809, "HH12x", 0x0600, part)

    def book(sheet_at: int) -> bytes:
        return begun(0x05) + record(0x0085, "I2xBB1s", sheet_at, 1, 0, b"a") + record(0x000A)

    numbers = b"".join(record(0x0203, "HH2xd", row, column, 7) for row, column in cells)
    return _compound(book(len(book(0))) + begun(0x10) + numbers + record(0x000A))


def _compound(stream: bytes) -> bytes:
    """The header; then the stream's sectors, the directory's, and those of the allocation table."""

    def entry(name: str, kind: int, child: int, start: int, size: int) -> bytes:
        told = 2 * len(name) + 2, kind, _FREE, _FREE, child, start, size
        return struct.pack("<64sHBxIII36xIQ", name.encode("utf-16-le"), *told)

    def words(values: list[int], count: int) -> bytes:
        return struct.pack(f"<{count}I", *values, *[_FREE] * (count - len(values)))

    used = max(8, -(-len(stream) // 512))  # a shorter stream would have to lie elsewhere
    fats = used // 127 + 1
    head = bytes.fromhex("d0cf11e0a1b11ae1") + struct.pack(
        "<16x5H10x2I4x5I", 0x3E, 3, 0xFFFE, 9, 6, fats, used, 4_096, _END, 0, _END, 0
    )
    names = entry("Root Entry", 5, 1, _END, 0) + entry("Workbook", 2, _FREE, 0, used * 512)
    return b"".join(
        (
            head + words([used + 1 + at for at in range(fats)], 109),
            stream.ljust(used * 512, b"\0") + names.ljust(512, b"\0"),
            words([*range(1, used), _END, _END, *[_OF_FAT] * fats], fats * 128),
        )
    )
