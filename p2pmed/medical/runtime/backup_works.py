"""What a clinic loaded, in a backup: forms, pathways and value sets whole, the rest by name.

Code systems and maps may be larger than all records, and come in packages that others have too.
Blocking.
"""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Final

import msgspec

from p2pmed.errors import StorageError
from p2pmed.medical.care.terminology import Resource, TerminologyRow, loaded_terminologies, put
from p2pmed.medical.care.terminology.rows import SCHEMA_VERSION
from p2pmed.medical.runtime.library import FILE, open_library
from p2pmed.storage.schema import read_only_uri
from p2pmed.values import Value

WHOLE: Final = ("Questionnaire", "PlanDefinition", "ValueSet")
"""Types that are one row of the library each; the first are the last to be left out."""
OF_PROGRAMS: Final = {
    "subscription": "programs' FHIR and EPCIS subscriptions",
    "epcis_query": "programs' named EPCIS queries",
}
"""By table. They are not restored: a copy of a home must not start calling other systems."""
LETTERS_MAX: Final = 32 * 1024 * 1024


class Packed(Value):
    """The library as a backup holds it."""

    whole: tuple[TerminologyRow, ...] = ()
    again: tuple[str, ...] = ()
    """Packages, or single works, that must be loaded again."""


def pack_works(home: Path) -> str:
    """As JSON. A library that cannot be read is named, and stops no backup of the records."""
    whole, again, space = list[TerminologyRow](), dict[str, None](), LETTERS_MAX
    found, of_programs = _read(home / FILE) if (home / FILE).exists() else ([], [])
    again |= dict.fromkeys([FILE] if found is None else of_programs)
    for work in sorted(found or (), key=_rank):
        if work.type in WHOLE and len(work.body) <= space:
            whole.append(work)
            space -= len(work.body)
        else:
            again[work.package or work.called] = None
    return msgspec.json.encode(Packed(tuple(whole), tuple(again))).decode()


def unpack_works(home: Path, text: str) -> Packed:
    """Give a restored ``home`` its library. Raises ``StorageError``."""
    try:
        packed = msgspec.json.decode(text, type=Packed)
    except msgspec.DecodeError as error:
        raise StorageError("the database is damaged") from error

    def write(rows: sqlite3.Connection) -> None:
        for work in packed.whole:
            head = Resource(
                resource_type=work.type,
                url=work.url,
                version=work.version,
                name=work.name,
                title=work.title,
            )
            put(rows, head, work.body.encode(), package=work.package, now_ms=work.loaded)

    if packed.whole:
        open_library(home).write_blocking(write)
    return packed


def _rank(work: TerminologyRow) -> tuple[int, int]:
    return WHOLE.index(work.type) if work.type in WHOLE else len(WHOLE), work.id


def _read(path: Path) -> tuple[list[TerminologyRow] | None, list[str]]:
    """The works, or ``None`` if they cannot be read; and what programs have left beside them."""
    try:
        with closing(sqlite3.connect(read_only_uri(path.absolute()), uri=True)) as rows:
            version = rows.execute("PRAGMA user_version").fetchone()[0]
            if version != SCHEMA_VERSION:
                return None if version else [], []
            tables = {name for (name,) in rows.execute("SELECT name FROM sqlite_schema")}
            return list(loaded_terminologies(rows)), [
                what
                for name, what in OF_PROGRAMS.items()
                if name in tables and rows.execute(f"SELECT 1 FROM {name}").fetchone()  # noqa: S608
            ]
    except sqlite3.Error:
        return None, []
