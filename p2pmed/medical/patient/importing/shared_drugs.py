"""Drugs and devices that an import filed under nobody, because several patients' records name them.

A hospital's export has each drug once, as a ``Medication`` that is about no patient; this node
keeps it in its directory (``spec/fhir-files.md``, clause 7). Rule of this file: a record gets the
name of the very thing that came with it, as the import noted; two hospitals each have a
``Medication/1``.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.patient.importing.journal import ImportJournal, journal_key
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.records import record_row

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.access_context import RecordAccess

POINTERS: Final = ("medicationReference", "device")


async def with_shared_drugs(
    node: RecordAccess, records: Mapping[bytes, dict[str, Any]]
) -> dict[bytes, dict[str, Any]]:
    """The members of ``records``, each reference to a drug in this node's directory with its name
    beside it.
    """
    if not records:
        return {}
    journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))
    wanted: dict[bytes, Entry] = {}
    for record, members in records.items():
        entry = node.find(record) if not set(POINTERS).isdisjoint(members) else None
        thing = entry and journal.named_thing(entry.envelope.subject, record)
        if thing and (newest := _newest(node, thing)):
            wanted[record] = newest
    things = {entry.id: entry for entry in wanted.values()}
    opened = await node.reader.read(things.values())
    names = {
        id_: resource_description(await parse_record(body.resource)).what
        for id_, body in opened.items()
    }
    made = dict(records)
    for record, entry in wanted.items():
        if name := names.get(entry.id):
            made[record] = _called(records[record], name)
    return made


def _newest(node: RecordAccess, thing: bytes) -> Entry | None:
    """The version that stands; none if it was taken back."""
    row = record_row(node.state(), thing)
    while row is not None and row.superseded_by:
        thing = row.superseded_by
        row = record_row(node.state(), thing)
    return None if row is None or row.retracted else node.find(thing)


def _called(members: dict[str, Any], name: str) -> dict[str, Any]:
    pointers = {each: members[each] for each in POINTERS if isinstance(members.get(each), dict)}
    return {**members, **{each: {"display": name, **old} for each, old in pointers.items()}}
