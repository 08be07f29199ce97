"""Moves records that came by FHIR to another patient.

Each is written for its new patient and withdrawn from the old one in one commit.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final, TypeAlias
from uuid import UUID

from p2pmed.functions.local import put_rows
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.fhir.labels import with_category_label
from p2pmed.medical.fhir.references import is_everywhere
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.fhir.rest.parameters import resource_types
from p2pmed.medical.fhir.rest.served_resources import led_to, references
from p2pmed.medical.fhir.subject import subjects_of
from p2pmed.medical.fhir.whole_reports import entry_name
from p2pmed.medical.patient.importing import (
    Imported,
    ImportJournal,
    ImportJournalRow,
    WayBack,
    Withdrawals,
    own_name,
)
from p2pmed.medical.patient.importing.filed_records import (
    FiledRecord,
    filed_records,
    filed_rows,
    numbered_person,
    subject_numbers,
)
from p2pmed.medical.patient.timelines import AMENDED, TimelineItem
from p2pmed.medical.record.access.refiled_categories import as_refiled, current_category
from p2pmed.medical.record.access.returned_records import returned_entry
from p2pmed.medical.record.records import all_record_versions, record_row
from p2pmed.medical.record.retractions import retraction
from p2pmed.medical.record.subject import led_to as about
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext

MISFILED: Final = say("entered in error").replace(" ", "-")
_Import: TypeAlias = tuple[bytes, Imported]
"""A resource's row in the import's journal, and its version there."""


class FiledResource(Redacted, kw_only=True):
    """The current version of an imported FHIR record that was matched by patient number."""

    filed: FiledRecord
    record: bytes
    filed_ms: int
    raw: bytes
    """The resource with the label of its category; empty if it no longer opens here."""

    @property
    def names(self) -> list[str]:
        """The references by which other resources may point to this record."""
        filed, stored = self.filed, json_members_of(self.raw or b"{}").get("id")
        ids = filter(None, (filed.id, stored, filed.first.hex()))
        return [*filter(None, [filed.url]), *(f"{filed.type}/{each}" for each in ids)]


class FhirMover:
    """Moves records imported by FHIR to another patient, when a patient number is reassigned."""

    def __init__(self, node: IntakeContext, journal: ImportJournal) -> None:
        self._node, self._journal, self._way_back = node, journal, WayBack(node)

    async def standing(self, patient: bytes) -> list[FiledResource]:
        """Read the imported FHIR records matched to a patient by her number, the oldest first.

        Withdrawn records are left out.
        """
        return await self._read(
            patient, (e for e in filed_records(self._node, patient) if e.person)
        )

    async def unnoted(self, patient: bytes) -> list[FiledResource]:
        """List a patient's records that may be imports but have no patient-matching metadata.

        They are current records, and may have been matched by patient number.
        A record's ``person`` is empty unless its own subject is a number.
        """
        node, way_back = self._node, self._way_back
        noted = {each.first for each in filed_records(node, patient)}
        own = {
            each.id
            async for each in node.desk.paced(node.timelines.entries(patient))
            if each.author == node.key
            and each.kind != AMENDED
            and not (each.id in noted or way_back.is_noted(patient, each.id))
        }
        with reads_to("select"):
            items = await node.timelines.held_items(patient, only=own) if own else []
        notes = [self._note(patient, e) async for e in node.desk.paced(items, 16) if e.id in own]
        found = await self._read(patient, filter(None, notes))
        return [each for each in found if not entry_name(json_members_of(each.raw or b"{}"))]

    def _note(self, patient: bytes, item: TimelineItem) -> FiledRecord | None:
        """Describe a record that came by the way back, or that has a sender's name for her."""
        raw, kinds = item.resource or b"{}", [item.kind] if item.resource else resource_types()
        members = json_members_of(raw)
        subjects = [e.reference for e in subjects_of(members) if e.type in ("", "Patient")]
        kind = next((e for e in kinds if self._way_back.written(patient, e, item.id)), "")
        if not kind and (not subjects or patient in map(own_name, subjects)):
            return None
        is_imported = any(each.startswith("urn:uuid:") for each in subjects)
        numbers = subject_numbers(raw)
        return FiledRecord(
            first=item.id,
            type=kind or item.kind,
            id=text_or_empty(members.get("id")) if is_imported else "",
            is_imported=is_imported,
            person=numbered_person(numbers) if numbers else b"",
        )

    def keep_notes(self, patient: bytes, records: Iterable[FiledResource]) -> None:
        """Record how imported FHIR records were matched to a patient; the caller commits."""
        put_rows(
            self._node.desk.disk, filed_rows(self._node, ((patient, e.filed) for e in records))
        )

    async def _read(self, patient: bytes, notes: Iterable[FiledRecord]) -> list[FiledResource]:
        newest = {
            self._newest(patient, e): e
            for e in notes
            if not self._way_back.is_gone(patient, e.first)
        }
        with reads_to("select"):
            items = (
                await self._node.timelines.held_items(patient, only=set(newest)) if newest else []
            )
        return [
            FiledResource(
                filed=newest[each.id],
                record=each.id,
                filed_ms=each.recorded_ms,
                raw=self._labelled(each.id, each.resource) if each.resource else b"",
            )
            for each in items
            if each.id in newest and not (each.withdrawal or each.retracted)
        ]

    def _newest(self, patient: bytes, filed: FiledRecord) -> bytes:
        node, written = self._node, self._way_back.written(patient, filed.type, filed.first)
        record = as_refiled(node, written.newest if written else filed.first)
        return (
            record
            if returned_entry(node, record)
            else all_record_versions(node.state(), record)[-1]
        )

    def _labelled(self, record: bytes, raw: bytes) -> bytes:
        category = current_category(self._node, record)
        return encode_json(with_category_label(json_members_of(raw), category)) if category else raw

    def forget_names(self, patient: bytes, notes: Iterable[FiledRecord]) -> None:
        """Unlink the sending system's FHIR Patient references from a local patient.

        The change is only staged.
        """
        names = [name for each in notes for name in each.names]
        put_rows(self._node.desk.disk, [*self._journal.no_longer_leads(names, patient)])

    async def move(self, source: bytes, moves: Sequence[tuple[FiledResource, bytes]]) -> None:
        """Move imported FHIR records from ``source``, each to the patient paired with it.

        A report is moved after its results.
        A record is only withdrawn if it no longer opens here, or its sender has filed it there too.
        """
        led: dict[bytes, dict[str, str]] = {}
        imports = self._imports(source) if moves else {}
        for one, to in _parts_first(moves):
            leaving, sent = self._leaving(source, one), imports.get(one.record)
            if sent:
                leaving = replace(leaving, rows=(*leaving.rows, (sent[0], None)))
                sent = self._journal.row_at(sent[0], to), sent[1]
            if not one.raw or (sent and not one.filed.url and self._has(sent)):
                await self._node.submit_drafts(list(leaving.drafts), local=partial(_rows, leaving))
                continue
            record = await self._write(one, to, leaving, led.setdefault(to, {}), sent)
            led[to] |= dict.fromkeys(one.names, f"{one.filed.type}/{record.hex()}")

    def _imports(self, patient: bytes) -> dict[bytes, _Import]:
        """Map each imported record to the row by which its server's next export finds it."""
        rows = self._journal.records(patient)
        return {e.record: (row, e) for row, some in rows for e in some if any(e.server)}

    def _has(self, sent: _Import) -> bool:
        row, version = sent
        return any(each.server == version.server for each in self._journal.versions(row))

    def _leaving(self, source: bytes, one: FiledResource) -> Withdrawals:
        node, state, journal = self._node, self._node.state(), self._journal
        rows = ((each, record_row(state, each)) for each in all_record_versions(state, one.record))
        versions = [each for each, row in rows if row and not row.retracted] or [one.record]
        places = [
            e
            for e in map(journal.place, (one.filed.url, *one.filed.names))
            if journal.whose(e) == source
        ]
        return Withdrawals(
            drafts=tuple(retraction(node, each, source, reason=MISFILED) for each in versions),
            rows=(self._way_back.gone_row(source, one.filed.first), *((e, None) for e in places)),
        )

    async def _write(
        self,
        one: FiledResource,
        to: bytes,
        leaving: Withdrawals,
        led: dict[str, str],
        sent: _Import | None,
    ) -> bytes:
        """Write a record as its sender would have, so that a later correction finds it.

        The row under which an import has ``sent`` it goes along, since 0.5.0 kept no address.
        """
        filed, journal = one.filed, self._journal
        whose = f"urn:uuid:{UUID(bytes=to)}" if filed.is_imported else f"Patient/{to.hex()}"
        members = about(json_members_of(led_to(one.raw, led)), whose)
        members.pop("id", None)
        raw = encode_json(members | ({"id": filed.id} if filed.id else {}))
        resource = await self._node.desk.by_size(len(raw), read_resource, raw)
        address = filed.url if filed.is_imported and is_everywhere(filed.url) else ""
        by_id = filed.is_imported and not address
        said = await self._way_back.said(to, resource, address, by_id=by_id)

        def noted(record: bytes) -> list[ImportJournalRow]:
            version = [(sent[0], replace(sent[1], record=record).pack())] if sent else []
            names = journal.added((*journal.leads(filed.names, to), *version)).items()
            return [*filed_rows(self._node, [(to, replace(filed, first=record))]), *names]

        return (await self._way_back.write(resource, said, None, leaving=leaving, noted=noted)).id


def _rows(leaving: Withdrawals, _: Sequence[bytes]) -> list[ImportJournalRow]:
    return [*leaving.rows]


def _parts_first(moves: Sequence[tuple[FiledResource, bytes]]) -> list[tuple[FiledResource, bytes]]:
    """Order records so that each follows those that it refers to, unless they form a circle."""
    places = {name: at for at, (one, _) in enumerate(moves) for name in one.names}
    order: dict[int, None] = {}
    seen, stack = set[int](), [(at, False) for at in reversed(range(len(moves)))]
    while stack:
        at, is_ready = stack.pop()
        if is_ready:
            order[at] = None
        elif at not in seen:
            seen.add(at)
            named = references(moves[at][0].raw or b"{}")
            stack += [(at, True), *((places[e], False) for e in named if e in places)]
    return [moves[at] for at in order]
