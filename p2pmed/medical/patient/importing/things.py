"""Drugs and devices of an export, which is about several patients and has each of them once.

They are about no patient, and kept in the node's directory. Rule of this file: what an order calls
``Medication/1`` is that of its own document or of the files beside it, never another hospital's;
which record it is, is noted with the order (``fhir.m``), while both are known to come together.
What has an address at a server with a name may also come later.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.medical.fhir.references import is_everywhere, parse_fhir_reference
from p2pmed.medical.patient.importing.journal import ImportJournal, ImportJournalRow
from p2pmed.medical.patient.importing.shared_drugs import POINTERS

if TYPE_CHECKING:
    from p2pmed.medical.patient.importing.documents import Document
    from p2pmed.medical.patient.importing.plan import Plan

THINGS: Final = frozenset({"Medication", "Device"})


class Things:
    """Those of one import."""

    def __init__(self, journal: ImportJournal) -> None:
        self._journal = journal
        self._met: dict[tuple[str, str], bytes] = {}
        """By folder and name: the record; empty if several are called so."""

    def meet(self, document: Document, folder: str, records: Iterable[tuple[int, bytes]]) -> None:
        """What stands at some places of ``document`` is in these records."""
        for index, record in records:
            if document.bundle.entries[index].resource.type in THINGS:
                for name in document.links.names(index):
                    same = self._met.setdefault((folder, name), record) == record
                    self._met[folder, name] = record if same else b""

    def rows(self, plan: Plan, folder: str) -> list[ImportJournalRow]:
        """Which things the records of a document name that are not in the same patient's record."""
        resources = plan.document.resources
        found = [
            row
            for index, record in plan.ids.items()
            if index < len(resources) and resources[index].type in THINGS
            for name in plan.document.links.names(index)
            if is_everywhere(name)
            for row in self._journal.thing_came(name, record)
        ]
        for index, resource in enumerate(resources):
            if not resource.type.startswith(tuple(THINGS)) or resource.type in THINGS:
                continue
            order = msgspec.json.decode(resource.raw)
            for pointer in map(order.get, POINTERS):
                name = pointer.get("reference", "") if isinstance(pointer, dict) else ""
                if not name or name[0] == "#" or "display" in pointer:
                    continue
                led = plan.document.links.find(name, index)
                if isinstance(led, str):
                    thing = self._met.get((folder, led), b"") or self._known(led)
                    if not thing and is_everywhere(led):
                        patient = plan.subjects[index]
                        found.append(self._journal.is_missing_thing(patient, plan.ids[index], led))
                else:
                    thing = b"" if plan.subjects[led] == plan.subjects[index] else plan.ids[led]
                if thing:
                    patient = plan.subjects[index]
                    found.append(self._journal.names_thing(patient, plan.ids[index], thing))
        return found

    def _known(self, name: str) -> bytes:
        """What came before from a server that has a name."""
        pointer, directory = parse_fhir_reference(name), self._journal.directory()
        if pointer is None or directory is None or not (pointer.base and is_everywhere(name)):
            return b""
        row = self._journal.resource(directory, f"{pointer.type}/{pointer.id}")
        server = self._journal.server(pointer.base)
        same = [one.record for one in self._journal.versions(row) if one.server == server]
        return same[-1] if same else b""
