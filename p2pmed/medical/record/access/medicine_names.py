"""What stands in a record under other names than the patient's: packs, prescriptions, appointments.

Rule of this file: such a name is made from one of the patient's keys and a number, counted up from
0. Whoever has that key finds all of them; nobody else can tell whose they are. What
names a secret has such a name too, and is sealed by the key of the secret's category.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator
from contextlib import nullcontext
from functools import partial
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.errors import Denied, NotFound
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.ended_access import last_access_decline
from p2pmed.medical.record.decided_entries import cannot_restrict
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.named_things import (
    UnlinkableNameUse,
    name_of,
    next_unlinkable_names,
    secrets_for,
)
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.world import many_reads

if TYPE_CHECKING:
    from contextlib import AbstractContextManager

    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.record.access.patient_keys import UnlockedKeys
    from p2pmed.node.ports import DeskPort

LOOK_ROUNDS_MAX: Final = 64
"""More than a thousand names under one key."""

Names: TypeAlias = Callable[[CategoryKey, bytes, int], list[bytes]]
"""From a key, the patient and a round: the next names."""


def with_card(node: RecordAccess, card: UnlockedKeys | None) -> AbstractContextManager[None]:
    """While the block runs, the record is open whose card lies on the table."""
    return node.opener.lent(card.patient, card.secrets) if card is not None else nullcontext()


def open_category_keys(
    node: RecordAccess, patient: bytes, category: Category
) -> Iterator[CategoryKey]:
    """The patient's keys of one category that are open here, the current one first."""
    try:
        ring = node.opener.ring(patient)
        current = ring.current(category)
    except Denied, NotFound:
        return
    yield current
    for key in ring:
        if key.category is category and key.key and key.key_id != current.key_id:
            yield key


def medicine_keys(node: RecordAccess, patient: bytes) -> Iterator[CategoryKey]:
    """As ``open_category_keys``, for medicines; then the keys of the patient's referrals.

    A hospital that was given no key prescribes and hands out under that of the open referral, which
    the sender and the patient hold too.
    """
    own, lent = (
        list(open_category_keys(node, patient, Category.MEDICATION)),
        node.opener.lent_records,
    )
    yield from own
    answering = None if own else lent.answering(patient)
    current = answering[1].for_writing if answering else None
    if current:
        yield current
    if own or current:
        others = _keys_since_no if last_access_decline(node.desk, patient) else case_keys
        keys = others(node, patient)
        yield from (key for key in keys if not current or key.key_id != current.key_id)


def case_keys(node: RecordAccess, patient: bytes) -> Iterator[CategoryKey]:
    """The keys of the patient's referrals to which this device, or the card here, is a party."""
    for referral, _ in REFERRAL_TABLE.scan(node.state(), patient):
        if key := node.opener.lent_records.case_key(patient, referral):
            yield from (key, *key.variants)


def _keys_since_no(node: RecordAccess, patient: bytes) -> Iterator[CategoryKey]:
    """As ``case_keys``: of a later referral to this place, or if her later grants cover one."""
    lent = node.opener.lent_records
    for referral, _ in REFERRAL_TABLE.scan(node.state(), patient):
        if key := lent.case_key(patient, referral):
            needed = (Category.MEDICATION, node.hooks.referral_restriction(patient, referral))
            is_granted = all(
                any(open_category_keys(node, patient, each)) for each in needed if each
            )
            if is_granted or referral in lent.received(patient):
                yield from (key, *key.variants)


def restricted_category_keys(node: RecordAccess, patient: bytes) -> Iterator[CategoryKey]:
    """As ``open_category_keys``, for all categories of secrets."""
    for category in sorted(RESTRICTED_CATEGORIES):
        yield from open_category_keys(node, patient, category)


def sealing_key(
    node: RecordAccess, patient: bytes, secret: Category | None, *, needed: bool
) -> CategoryKey | None:
    """The current key of a ``secret``; ``None`` without one, or if it is closed here.

    Raises ``Denied`` in that case if the key is ``needed``.
    """
    key = next(open_category_keys(node, patient, secret), None) if secret else None
    if key is None and needed:
        raise cannot_restrict()
    return key


def entries_under_names(
    node: DeskPort, key: CategoryKey, patient: bytes, names: Names, taken: Container[bytes] = ()
) -> Iterator[tuple[bytes, list[Entry]]]:
    """Every name under ``key``, and what was written under it, until a round was not used."""
    first, held = 0, node.desk.held_back.entries()
    for _ in range(LOOK_ROUNDS_MAX):
        some = names(key, patient, first)
        first += len(some)
        with many_reads(node.desk.disk, len(some)):
            found = [
                (name, [*node.desk.about(name), *(e for e in held if e.envelope.subject == name)])
                for name in some
            ]
        yield from found
        if not any(entries or name in taken for name, entries in found):
            return


def naming_keys(
    node: RecordAccess, patient: bytes
) -> Iterator[tuple[UnlinkableNameUse, CategoryKey]]:
    """Each use of names, with each of the patient's open keys that gives them."""
    for use in UnlinkableNameUse:
        cases = case_keys(node, patient) if use.category is Category.MEDICATION else ()
        closed = (
            restricted_category_keys(node, patient) if use is UnlinkableNameUse.TRIAL else ()
        )  # its title is public
        yield from (
            (use, key)
            for key in (*open_category_keys(node, patient, use.category), *cases, *closed)
        )


def medicine_names(node: RecordAccess, patient: bytes) -> Iterator[bytes]:
    """The names of a person's prescriptions and packs, with a round of the next unused ones."""
    for registration in linked_pseudonyms(node.state(), patient):
        for use, key in naming_keys(node, registration):
            if use in (UnlinkableNameUse.PRESCRIPTION, UnlinkableNameUse.PACK):
                names = partial(next_unlinkable_names, use)
                yield from (name for name, _ in entries_under_names(node, key, registration, names))


def secrets_used(node: RecordAccess, patient: bytes) -> Iterator[bytes]:
    """Of each name under which something was written about the patient, what it was made of."""
    for use, key in naming_keys(node, patient):
        for number, (name, entries) in enumerate(
            entries_under_names(node, key, patient, partial(next_unlinkable_names, use))
        ):
            if entries:
                yield secrets_for(use, key, patient, number)[0]
            if entries and use is UnlinkableNameUse.PRESCRIPTION:
                secrets = (secret_aside(each, name) for each in medicine_keys(node, patient))
                yield from (each for each in secrets if any(node.desk.about(name_of(each))))
    yield from node.opener.lent_records.quote_secrets(patient)


def secret_aside(key: CategoryKey, name: bytes) -> bytes:
    """What the name of the notes aside of the prescription ``name`` is made of."""
    return key.derive(salt=name, info=b"p2pmed/1 note aside")[:32]


def free_name(
    node: DeskPort, key: CategoryKey, patient: bytes, names: Names, taken: Container[bytes] = ()
) -> bytes:
    """The first name under ``key`` that nobody is known to have used, and that is not ``taken``."""
    every = entries_under_names(node, key, patient, names, taken)
    return next(name for name, entries in every if not entries and name not in taken)
