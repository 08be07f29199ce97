"""Lets the readers of a category open what a hospital wrote under a referral's key.

That key opens the letter and every answer, so it is never passed on. Whoever holds it writes the
keys of single answers into a note, which is encrypted under one of the patient's category keys.
Implements ``spec/care.md``, section 3.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import batched
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import REQUEST_ERRORS, DecodeError, Denied, NotFound
from p2pmed.functions.hooks import Result
from p2pmed.functions.typed_lookups import own_place
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.secrecy import STAY_OPEN
from p2pmed.medical.record.access.addenda import case_note
from p2pmed.medical.record.access.case_texts import category_in
from p2pmed.medical.record.access.medicine_names import open_category_keys
from p2pmed.medical.record.access.returned_records import WITHDRAWAL, with_withdrawals
from p2pmed.medical.record.keys.case_keys import RECORDS_MAX, RecordKey
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.referrals import REFERRAL_TABLE, ResultReturn, results_of
from p2pmed.medical.record.sealed_body import body_key
from p2pmed.medical.record.unlinkable_notes import (
    RECORD_NOTE_TYPE,
    RecordNote,
    key_of_note,
    open_note,
)
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

RESULT_KEYS_TYPE: Final = "p2pmed/result-keys"


class ResultKeys(Wire):
    """The contents of one note: the keys of single answers to a patient's referrals."""

    keys: Annotated[tuple[RecordKey, ...], msgspec.Meta(max_length=RECORDS_MAX)]


def passed_keys(node: RecordAccess, patient: bytes) -> dict[bytes, bytes]:
    """By answer, the keys in the notes that this device's grants open now.

    Only this facility's notes count, and a referring one's. A third would not say so if the
    hospital withdrew an answer later.
    """
    try:
        keys = [each for each in node.opener.ring(patient) if each.key]
    except Denied, NotFound:
        return {}
    state = node.state()
    places = {own_place(node.desk), *(row.place for _, row in REFERRAL_TABLE.scan(state, patient))}
    with skipping_unreachable():
        notes = [each for each in node.desk.about(patient) if each.kind == RECORD_NOTE_TYPE]
    found = dict[bytes, bytes]()
    for note in notes:
        written_at = node.desk.describe(note.author).place
        if any(is_at_facility(state, written_at, each) for each in places):
            found |= {each.record: each.key for each in _keys_in(node, note, keys)}
    return found


def _keys_in(node: RecordAccess, note: Entry, keys: Iterable[CategoryKey]) -> Iterator[RecordKey]:
    body, patient = node.body(note), note.envelope.subject
    if not isinstance(body, RecordNote):
        return
    for key in keys:
        with suppress(DecodeError):  # another key's, or erased
            own = key_of_note(key, patient, body.sealed.key_id)
            opened = open_note(body, own, node.opener.place(patient, note.author))
            if opened.type == RESULT_KEYS_TYPE:
                yield from codec.decode(opened.resource, ResultKeys).keys


def key_by_referral(node: RecordAccess, result: Entry) -> bytes:
    """The key of one answer, if this device or a card at hand holds its referral's; else empty."""
    body = node.body(result)
    if not isinstance(body, ResultReturn) or result.is_blank:
        return b""
    with suppress(*REQUEST_ERRORS, DecodeError):
        if key := node.opener.lent_records.case_key(result.envelope.subject, body.referral):
            return body_key(body.sealed, key)
    return b""


async def open_unshown(node: RecordAccess, result: Entry, key: bytes) -> Result | None:
    """Decrypt an answer for a decision. It is not audited, so nobody may be shown it."""
    body = node.body(result)
    if not key or not isinstance(body, ResultReturn) or result.is_blank:
        return None
    try:
        opened = await node.opener.open_by(body.sealed, result, key)
    except (*REQUEST_ERRORS, DecodeError):
        return None
    return Result(
        id=result.id,
        author=result.author,
        resource=opened.resource,
        kind=opened.type,
        occurred_ms=opened.occurred_ms,
    )


def key_note_drafts(
    node: RecordAccess, patient: bytes, category: Category, results: Iterable[bytes]
) -> list[Draft]:
    """The notes that open these answers to the readers of ``category``, if none does so yet."""
    key = next(open_category_keys(node, patient, category), None)
    if key is None or not node.desk.knows(RECORD_NOTE_TYPE, 1):
        return []
    known = passed_keys(node, patient)
    entries = filter(None, (node.find(each) for each in results if each not in known))
    keys = [RecordKey(each.id, own) for each in entries if (own := key_by_referral(node, each))]
    return [
        case_note(node, patient, key, RESULT_KEYS_TYPE, ResultKeys(some))
        for some in batched(keys, RECORDS_MAX, strict=False)
    ]


async def card_results(
    node: RecordAccess, patient: bytes, categories: Container[Category]
) -> dict[Category, list[bytes]]:
    """By category, the answers that only the card at hand opens here, with their withdrawals."""
    referrals = results_of(node.state(), patient)
    with node.opener.lasting():
        own = {e for e in {*referrals.values()} if node.opener.lent_records.case_key(patient, e)}
    entries = (node.find(name) for name, referral in referrals.items() if referral not in own)
    opened = [
        await open_unshown(node, each, key_by_referral(node, each)) for each in entries if each
    ]
    found = dict[Category, list[bytes]]()
    for result in with_withdrawals(node, [*filter(None, opened)]):
        category = await _category(node, patient, result, referrals)
        if result.kind != WITHDRAWAL and category in categories:
            found.setdefault(category, []).append(result.id)
            found[category] += [result.withdrawal.id] if result.withdrawal else []
    return found


async def _category(
    node: RecordAccess, patient: bytes, result: Result, referrals: Mapping[bytes, bytes]
) -> Category:
    """An answer to a confidential referral is confidential too, which its reader cannot tell."""
    own = await node.desk.by_size(len(result.resource), category_in, result.resource)
    if own in RESTRICTED_CATEGORIES or result.kind in STAY_OPEN:
        return own
    return node.hooks.referral_restriction(patient, referrals[result.id]) or own
