"""Writing and reading the entries of a record that stand under the name of a prescription."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.errors import REQUEST_ERRORS, DecodeError
from p2pmed.functions.hooks import Result
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.labels import with_category_label
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.record.access.medicine_names import (
    medicine_keys,
    open_category_keys,
    restricted_category_keys,
    secret_aside,
)
from p2pmed.medical.record.access.record_category import decide_categories
from p2pmed.medical.record.access.refiled_categories import opening_key
from p2pmed.medical.record.keys.category_keys import CategoryKey
from p2pmed.medical.record.named_things import name_of
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.sealed_body import OpenedBody
from p2pmed.medical.record.unlinkable_notes import (
    RECORD_NOTE_TYPE,
    RecordNote,
    key_of_note,
    open_note,
    seal_note,
)
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


async def note_drafts(
    node: Records, patient: bytes, prescription: bytes, resources: Sequence[Resource]
) -> list[Draft]:
    """``resources`` under the name of a prescription, each as closed as its category.

    Empty under older rules, or if a key is missing here.
    """
    if (about := node.find(prescription)) is None:
        return []
    return await _drafts(node, patient, about.envelope.subject, (prescription,), resources)


async def aside_drafts(
    node: Records, patient: bytes, subject: bytes, note: Resource
) -> list[Draft]:
    """The same for a prescription that is about to be written under the name ``subject``.

    A note aside is no entry of the record: only ``notes_aside`` finds it.
    """
    name = next(_names_aside(node, patient, subject), None)
    return await _drafts(node, patient, name, (), [note]) if name else []


async def _drafts(
    node: Records,
    patient: bytes,
    name: bytes,
    refs: tuple[bytes, ...],
    resources: Sequence[Resource],
) -> list[Draft]:
    if not node.desk.knows(RECORD_NOTE_TYPE, 1):
        return []
    drafts = []
    for each in await decide_categories(node, patient, resources):
        keys, raw = medicine_keys(node, patient), each.raw
        if each.category in RESTRICTED_CATEGORIES:
            keys = open_category_keys(node, patient, each.category)
            raw = encode_json(with_category_label(parse_json(raw, "record"), each.category))
        if (key := next(keys, None)) is None:
            return []
        body = seal_note(replace(each, raw=raw), key, node.opener.place(name), node.desk.entropy)
        drafts.append(Draft(body=body, subject=name, refs=refs))
    return drafts


def notes_aside(node: Records, patient: bytes, prescription: bytes) -> list[Result]:
    """The notes that were written aside of a prescription, as far as they open here."""
    about = node.find(prescription)
    names = _names_aside(node, patient, about.envelope.subject) if about else ()
    notes = (
        each for name in names for each in node.desk.about(name) if each.kind == RECORD_NOTE_TYPE
    )
    return [*filter(None, (read_note(node, patient, each) for each in notes))]


def _names_aside(node: Records, patient: bytes, subject: bytes) -> Iterator[bytes]:
    """Under the prescription's own name, version 0.6 would take the note for a closed entry."""
    for key in medicine_keys(node, patient):
        yield name_of(secret_aside(key, subject))


def read_note(node: Records, patient: bytes, entry: Entry) -> Result | None:
    """What a note says; ``None`` if it is closed here, or was refused."""
    if node.receipt(entry.id).verdict.is_refused:
        return None
    keys = (*medicine_keys(node, patient), *restricted_category_keys(node, patient))
    own = (opening_key(node, patient, entry), *(_derived(node, entry, each) for each in keys))
    if (found := _opened(node, entry, own)) is None:
        return None
    return Result(
        id=entry.id,
        author=entry.author,
        resource=found.resource,
        kind=found.type,
        occurred_ms=found.occurred_ms,
    )


def own_key_of_note(node: Records, entry: Entry, key: CategoryKey) -> bytes:
    """The key of a note, if it was made from the patient's ``key``; else empty."""
    own = _derived(node, entry, key)
    return own if _opened(node, entry, [own]) else b""


def _derived(node: Records, entry: Entry, key: CategoryKey) -> bytes:
    body, name = node.body(entry), entry.envelope.subject
    return key_of_note(key, name, body.sealed.key_id) if isinstance(body, RecordNote) else b""


def _opened(node: Records, entry: Entry, keys: Iterable[bytes | None]) -> OpenedBody | None:
    body, place = node.body(entry), node.opener.place(entry.envelope.subject, entry.author)
    if isinstance(body, RecordNote) and not entry.is_blank:
        for own in filter(None, keys):
            with suppress(*REQUEST_ERRORS, DecodeError):
                return open_note(body, own, place)
    return None
