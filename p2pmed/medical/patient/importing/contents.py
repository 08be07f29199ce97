"""Which records a referred patient's reports and documents have, and which they let go.

A report (DiagnosticReport, or an Observation with members) stands for all its results. A document
(Composition) stands only for the entries that came with it, since it also quotes earlier ones.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, Final, TypeAlias

import msgspec

from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.patient.importing.journal import (
    ID_BYTES,
    JOURNAL,
    PREFIX,
    ImportJournal,
    ImportJournalRow,
)
from p2pmed.values import Value
from p2pmed.world import Disk

DOCUMENT: Final = "Composition"
_LISTS: Final = {"DiagnosticReport": "result", "Observation": "hasMember"}

Part: TypeAlias = tuple[bytes, ...]
"""A record's first transaction, or journal rows that lead to it once it is written."""


class Contents(Value):
    """The parts of one report or document."""

    is_document: bool = False
    has: tuple[Part, ...] = ()
    own: tuple[Part, ...] = ()
    """Those that are withdrawn when it lets them go."""


def parts_named(kind: str, members: Mapping[str, Any]) -> Iterator[str]:
    """The references to a resource's parts; empty for a part that has only an identifier."""
    listed = members.get("entry" if kind == DOCUMENT else _LISTS.get(kind, ""))
    yield from (text_or_empty(each.get("reference")) for each in json_objects(listed))
    for section in json_objects(members.get("section")) if kind == DOCUMENT else ():
        yield from parts_named(kind, section)


class Containers:
    """The journal's rows of one patient's reports and documents, by their first transactions."""

    def __init__(self, disk: Disk, journal: ImportJournal, patient: bytes) -> None:
        self._disk, self._journal, self._patient = disk, journal, patient
        self._start = journal.sent_row(patient, b"has")

    def of(self, first: bytes) -> Contents:
        """What one has now."""
        value = self._journal.sent(self._start + first) if first else b""
        return _read(value) if value else Contents()

    def row(self, first: bytes, record: bytes, contents: Contents) -> ImportJournalRow:
        """The row that is stored with its version ``record``."""
        return self._start + first, record + msgspec.msgpack.encode(contents)

    def gone_row(self, first: bytes) -> bytes:
        """The key of the row which says that a record was deleted, or let go."""
        return self._journal.sent_row(self._patient, b"gone", first)

    def is_gone(self, first: bytes) -> bool:
        """Whether that row exists."""
        return bool(self._journal.sent(self.gone_row(first)))

    def first(self, part: Part) -> bytes:
        """A part's first transaction; empty if it was not written yet."""
        found = (each if len(each) == ID_BYTES else self._journal.sent(each) for each in part)
        return next(filter(None, found), b"")

    def firsts(self, parts: Sequence[Part]) -> set[bytes]:
        """The same for several."""
        return set(filter(None, map(self.first, parts)))

    def let_go(self, changed: Mapping[bytes, Contents], spared: Collection[bytes]) -> list[bytes]:
        """The records that nothing stands for once these containers have their new contents.

        A document that quotes a result does not keep it when its report lets it go.
        """
        lost: dict[bytes, bool] = {}
        for first, now in changed.items():
            old = self.of(first)
            lost |= dict.fromkeys(self.firsts(old.own) - self.firsts(now.has), old.is_document)
        if not lost:
            return []
        rows = JOURNAL.rows(self._disk, self._start.removeprefix(PREFIX))
        every = {first: _read(value) for first, value in rows if not self.is_gone(first)}
        every |= changed
        holders: dict[bytes, list[bytes]] = {}
        for first, contents in every.items():
            for part in self.firsts(contents.has):
                holders.setdefault(part, []).append(first)
        gone: set[bytes] = set()

        def is_free(part: bytes) -> bool:
            others = (every[each] for each in holders.get(part, ()) if each not in gone)
            return part not in spared and not any(lost[part] or not e.is_document for e in others)

        while free := [each for each in lost if each not in gone and is_free(each)]:
            gone.update(free)
            for each in (each for each in free if each in every):
                lost = dict.fromkeys(self.firsts(every[each].own), lost[each]) | lost
        return sorted(each for each in gone if not self.is_gone(each))


def _read(value: bytes) -> Contents:
    return msgspec.msgpack.decode(value[ID_BYTES:], type=Contents)
