"""The one rule that says whether a patient's list of medicines is whole (``spec/copies.md``).

Nothing under her pseudonym says that a prescription exists: it stands under a name that one of her
keys gives (``medicine_names.py``). The clear state shows those keys: her epochs, her fresh secrets
and her referrals. The list is *closed* if the reader lacks one, and *awaited* until the county has
answered the first unused name of each. Neither depends on what was prescribed under a key that the
reader lacks, so neither tells that a restricted medicine exists.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING

from p2pmed.kinds.shown_things import Thing
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access import visitor_records
from p2pmed.medical.record.access.fresh_keys import derived_key, fresh_secrets
from p2pmed.medical.record.access.medicine_names import (
    entries_under_names,
    naming_keys,
    open_category_keys,
)
from p2pmed.medical.record.consent import EPOCH_KEY_TABLE, AccessRevoke
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.keys.fresh_secrets import FRESH
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.named_things import next_unlinkable_names
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess


def is_list_closed(node: RecordAccess, patient: bytes) -> bool:
    """Whether a person's medicines may stand under a key that this reader lacks."""
    return any(_is_missing_key(node, each) for each in _registrations(node, patient))


def is_list_awaited(node: RecordAccess, patient: bytes) -> bool:
    """Whether another place may have used names of this village's patient that have not come.

    Of another place's patient the county is asked at each reading, and its answer is the date.
    """
    return any(
        not (
            (names := visitor_records.names_thing(node, each))
            and node.desk.asking.is_checked(names)
        )
        for each in _unanswered(node, patient)
    )


async def request_medicine_list(node: RecordAccess, patient: bytes) -> None:
    """Ask for the awaited names, if the county is on the line. Offline, nobody waits."""
    if node.desk.syncs_by_need and node.desk.scope.counties():
        for record in list(_unanswered(node, patient)):
            await visitor_records.fetch_names(node, record)


def _registrations(node: RecordAccess, patient: bytes) -> Iterator[bytes]:
    state = node.state()
    return (each for each in linked_pseudonyms(state, patient) if not is_erased(state, each))


def _is_missing_key(node: RecordAccess, patient: bytes) -> bool:
    state, opener = node.state(), node.opener
    held = {key.epoch for key in open_category_keys(node, patient, Category.MEDICATION)}
    others = (name for name, row in EPOCH_KEY_TABLE.scan(state, patient) if row.epoch not in held)
    if not held or any(_has_made_keys(node, each) for each in others):
        return True
    if not all(opener.fresh_keys.open(patient, each) for each in fresh_secrets(node, patient)):
        return True
    # Nothing shows which categories a referral shares, so any receiver may have used its key.
    referrals = REFERRAL_TABLE.scan(state, patient)
    return not all(opener.lent_records.case_key(patient, name) for name, _ in referrals)


def _has_made_keys(node: RecordAccess, entry_id: bytes) -> bool:
    """A reader that ends its own grant begins an epoch without keys, in which nobody can write."""
    body = node.body(entry) if (entry := node.find(entry_id)) else None
    return not isinstance(body, AccessRevoke) or bool(body.wraps)


def _unanswered(node: RecordAccess, patient: bytes) -> Iterator[Thing]:
    """A person's registrations here whose wants do not cover all that others may have written."""
    desk = node.desk
    for each in _registrations(node, patient) if desk.syncs_by_need else ():
        if _is_treated_elsewhere(node, each):
            record = visitor_records.patient_thing(desk, each)
            if not desk.asking.is_foreign(record.kept_at) and _has_unanswered_name(node, each):
                yield replace(record, kept_at="")


def _is_treated_elsewhere(node: RecordAccess, patient: bytes) -> bool:
    """Whether her keys may have reached another place.

    It can prescribe without writing anything under her pseudonym, so no news from it proves
    nothing.
    """
    desk = node.desk
    if not any(desk.scope.shared_patients(patient)):
        return False
    if any(desk.logs.copies.about(patient)) or _has_answered_name(node, patient):
        return True
    return all(_is_at_county(node, e.id) for e in desk.about(patient) if _opens_record(node, e))


def _has_answered_name(node: RecordAccess, patient: bytes) -> bool:
    """Names are wanted once she is shared, so an answer shows that the county has heard of that."""
    keys = naming_keys(node, patient)
    firsts = (next_unlinkable_names(use, key, patient, 0)[0] for use, key in keys)
    return any(map(node.desk.wants.is_answered, firsts))


def _opens_record(node: RecordAccess, entry: Entry) -> bool:
    kind = node.desk.kind(entry.kind, entry.envelope.kind_version)
    return kind is not None and bool(kind.concerns.opens)


def _has_unanswered_name(node: RecordAccess, patient: bytes) -> bool:
    keys = [
        (use, key)
        for use, key in naming_keys(node, patient)
        if key.category not in RESTRICTED_CATEGORIES
    ]
    unanswered = set[bytes]()
    for use, key in keys:
        # Others count on from the names that the county knows as used.
        names = entries_under_names(node, key, patient, partial(next_unlinkable_names, use))
        first = next((name for name, entries in names if _are_unsent(node, entries)), b"")
        if not node.desk.wants.is_answered(first):
            unanswered.add(key.key_id)
    return bool(unanswered and unanswered - {*_unsent_keys(node, patient, [e for _, e in keys])})


def _unsent_keys(node: RecordAccess, patient: bytes, keys: list[CategoryKey]) -> Iterator[bytes]:
    """The ids of the keys that were made here since the last news: no other place had them then."""
    state, opener = node.state(), node.opener
    epochs = list(EPOCH_KEY_TABLE.scan(state, patient))
    sent = {row.epoch for name, row in epochs if _is_at_county(node, name)}
    unsent = {row.epoch for _, row in epochs} - sent - {0}
    yield from (key.key_id for key in keys if key.epoch in unsent)
    for name, _ in REFERRAL_TABLE.scan(state, patient):
        if not _is_at_county(node, name) and (case := opener.lent_records.case_key(patient, name)):
            yield from (each.key_id for each in (case, *case.variants))
    yield from _unsent_derived(node, patient, keys)


def _unsent_derived(node: RecordAccess, patient: bytes, keys: list[CategoryKey]) -> Iterator[bytes]:
    secrets, opener = fresh_secrets(node, patient), node.opener
    secret_entries_here = (
        (e for e in node.desk.about(patient) if e.kind == FRESH) if secrets else ()
    )
    reported = {
        getattr(node.body(e), "name", b"") for e in secret_entries_here if _is_at_county(node, e.id)
    }
    for each in secrets:
        if each.body.name not in reported and (secret := opener.fresh_keys.open(patient, each)):
            yield from (derived_key(patient, key, secret).key_id for key in keys)


def _are_unsent(node: RecordAccess, entries: Iterable[Entry]) -> bool:
    return not any(_is_at_county(node, each.id) for each in entries)


def _is_at_county(node: RecordAccess, entry_id: bytes) -> bool:
    """One that waits outside the log is not."""
    return node.find(entry_id) is not None and node.receipt(entry_id).level == "anchored"
