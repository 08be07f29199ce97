"""Encrypt and decrypt a surgery's plan and notes, like any other record of the patient.

Their category is decided as for every record. A hospital that lacks its key, and to which the
patient was referred, seals them with the referral's key, as it does its other records.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import Denied, NotFound
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.surgery.rules import SurgeryNote, SurgeryPlan
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.record.access.case_texts import Islands, sealed_drafts
from p2pmed.medical.record.access.lookups import category_of, refs
from p2pmed.medical.record.access.medicine_names import open_category_keys
from p2pmed.medical.record.access.pieces import must_be_whole
from p2pmed.medical.record.access.record_category import (
    carried_category,
    decide_categories,
    decide_entry_category,
    must_be_decided,
    record_sealer,
    with_category,
    with_chosen_category,
)
from p2pmed.medical.record.access.refiled_categories import current_category
from p2pmed.medical.record.access.returned_records import referral_for_return, sealed_result
from p2pmed.medical.record.keys.keyring import CategoryKey
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.referrals import REFERRAL_PURPOSE, REFERRAL_TABLE
from p2pmed.medical.record.sealed_body import OpenedBody, SealedContent, body_key
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

NOTE_TYPE: Final = "p2pmed/surgery-note"


async def decided_plan(node: Records, patient: bytes, plan: Resource) -> Resource:
    """Give a surgery plan the privacy category "surgery", unless it needs a stricter one."""
    [decided] = await decide_categories(node, patient, [plan])
    return (
        decided
        if decided.category in RESTRICTED_CATEGORIES
        else with_chosen_category(decided, Category.SURGERY)
    )


async def decided_note(
    node: Records, patient: bytes, plan: bytes, text: str, raw: bytes
) -> Resource:
    """Assign a surgery note's privacy category from its text, or else from its ``plan``."""
    decided = await decide_entry_category(node, patient, text, typed=hinted_restriction)
    secret = decided.category or current_category(node, plan)
    category = (
        secret if secret is not None and secret in RESTRICTED_CATEGORIES else Category.SURGERY
    )
    note = Resource(
        raw=raw, type=NOTE_TYPE, id=None, category=category, occurred_ms=None, patient=None
    )
    return with_chosen_category(note, category)


async def text_drafts(
    node: Records,
    patient: bytes,
    text: Resource,
    make: Callable[[SealedContent], Wire],
    *,
    about: bytes = b"",
    actor: bytes = b"",
) -> list[Draft]:
    """Encrypt a categorized surgery plan or note, and build its draft transactions.

    Raises ``Denied`` if there is neither a key nor a referral.
    """
    must_be_decided(text, always=True)  # the fallback below would pass for a decision
    # An operation does not wait for a card: without that key it is filed as surgery.
    has_key = any(open_category_keys(node, patient, text.category))
    category = text.category if has_key else Category.SURGERY
    if referral := referral_for_return(node, patient, category):
        sealed = await sealed_result(node, patient, referral, text)
    else:
        is_told = category in RESTRICTED_CATEGORIES  # by its key
        raw = text.raw if is_told else await in_thread_if_large(len(text.raw), with_category, text)
        filed = with_chosen_category(replace(text, raw=raw), category)
        sealed = (
            await in_thread_if_large(len(text.raw), record_sealer(node, patient), filed)
        ).sealed
    named = refs(node, patient, about, referral)
    return sealed_drafts(sealed, make, patient=patient, refs=named, actor=actor)


def _referral_of(node: Records, entry: Entry) -> bytes:
    """The referral whose key sealed a text; empty if one of the patient's keys did."""
    patient, state = entry.envelope.subject, node.state()
    return next(
        (ref for ref in entry.envelope.refs if REFERRAL_TABLE.get(state, patient, ref)), b""
    )


def opens_here(node: Records, entry: Entry) -> bool:
    """Whether an entry is a surgery plan or note that this device may decrypt now."""
    with suppress(Denied, NotFound):
        if isinstance(body := node.body(entry), SurgeryPlan | SurgeryNote):
            return bool(_key(node, entry, body.sealed))
    return False


def _key(node: Records, entry: Entry, sealed: SealedContent) -> CategoryKey:
    """The key that opens a text now. Raises ``Denied``."""
    patient, lent = entry.envelope.subject, node.opener.lent_records
    if not (referral := _referral_of(node, entry)):
        key = node.opener.ring(patient).find(sealed.key_id)
        if category_of(node, entry) is not None:  # else it was restricted later
            return key
    elif (found := lent.case_key(patient, referral)) and not node.opener.is_beyond_card(patient):
        return found
    raise Denied("this computer has no access to that part of the patient's record")


async def restriction_of(node: Records, entry: Entry, opened: OpenedBody) -> Category | None:
    """Return the restricted privacy category of a surgery plan or note, if it has one."""
    if (category := category_of(node, entry)) in RESTRICTED_CATEGORIES:
        return category
    return await in_thread_if_large(len(opened.resource), carried_category, opened.resource)


async def _is_withheld(node: Records, entry: Entry, opened: OpenedBody) -> bool:
    """Whether a patient's no closes a referral's text, or a restriction does to a colleague."""
    patient, referral = entry.envelope.subject, _referral_of(node, entry)
    if not referral or (row := REFERRAL_TABLE.get(node.state(), patient, referral)) is None:
        return False
    secret = await restriction_of(node, entry, opened)
    island, sent = Islands(node, REFERRAL_PURPOSE), node.find(referral)
    if sent and island.is_declined(sent) and island.lacks_key(patient, secret or Category.SURGERY):
        return True
    return island.withholds(entry, row.author, secret)


async def open_texts(
    node: Records, patient: bytes, entries: Iterable[Entry]
) -> dict[bytes, OpenedBody]:
    """Decrypt a patient's surgery plans and notes, and log the access.

    Returns them by id. Raises as ``Opener.read``.
    """
    bodies = ((entry, node.body(entry)) for entry in entries)
    texts = [(e, body.sealed) for e, body in bodies if isinstance(body, SurgeryPlan | SurgeryNote)]
    by_referral: dict[bytes, list[Entry]] = {}
    for entry, sealed in texts:
        _key(node, entry, sealed)  # what cannot be opened is not audited
        by_referral.setdefault(_referral_of(node, entry), []).append(entry)
    for referral, some in by_referral.items():
        await node.reader.reading(some, about=patient, under=referral)
    opened = {
        entry.id: await node.opener.open_by(
            sealed, entry, body_key(sealed, _key(node, entry, sealed))
        )
        for entry, sealed in texts
    }
    for entry, _ in texts:
        if await _is_withheld(node, entry, opened[entry.id]):
            raise Denied("this computer has no access to that part of the patient's record")
    for entry, sealed in texts:  # the right may have ended while a long one was decrypted
        must_be_whole(node.find(entry.id) or entry)
        _key(node, entry, sealed)
    return opened
