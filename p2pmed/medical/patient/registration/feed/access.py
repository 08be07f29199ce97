"""Tells which of a patient's records were open at a place in the logs, for ``follow``.

A record is due when the reader has passed both the record and something that opens it. That follows
from the reader's place alone, so its cursor needs no list of the closed records.
"""

from __future__ import annotations

from collections.abc import Callable, Container
from functools import cached_property
from typing import TYPE_CHECKING

from p2pmed.ledger.transaction import Entry
from p2pmed.medical.patient.registration.feed.stream import KEY_BYTES, own_places, shared_key
from p2pmed.medical.patient.timelines import RECORDS, TimelineItem
from p2pmed.medical.record.access.guests import kept_keys, past_days
from p2pmed.medical.record.consent import patient_grants as all_grants
from p2pmed.medical.record.keys.keyring import Category, KeyRing
from p2pmed.medical.record.records import reseals
from p2pmed.medical.record.referrals import REFERRAL_TABLE

if TYPE_CHECKING:
    from p2pmed.medical.patient.registration.context import RegistrationContext


class PassedAccess:
    """The part of this device's access to a patient that a reader has passed.

    ``is_passed`` takes a transaction's id. ``new_keys`` are this device's keys that do not count.
    """

    def __init__(
        self,
        node: RegistrationContext,
        patient: bytes,
        is_passed: Callable[[bytes], bool],
        new_keys: Container[bytes],
    ) -> None:
        self._node, self._patient, self._is_passed = node, patient, is_passed
        self._new_keys = new_keys
        grants, referrals = node.opener.grants(patient), node.opener.lent_records.received(patient)
        self.openers = {*(each.row.entry for each in grants), *referrals}
        """The grants and referrals in force, passed or not."""
        self.has_any = bool(self.openers or past_days(node, patient) or node.opener.hand(patient))
        self._grants = [
            each
            for each in grants
            if is_passed(each.row.entry) and each.row.grantee[:KEY_BYTES] not in new_keys
        ]
        self._referrals = set(filter(self._opens_case, referrals))
        self.is_whole = (len(self._grants), len(self._referrals)) == (len(grants), len(referrals))

    def _opens_case(self, referral: bytes) -> bool:
        """Whether a referral was passed, and has a key for this device that counts."""
        keys = self._keys_of(referral)
        return self._is_passed(referral) and any(key not in self._new_keys for key in keys)

    def _keys_of(self, referral: bytes) -> list[bytes]:
        """The short ids of the keys by which this device opens a referral."""
        node = self._node
        entry = node.find(referral) if referral else None
        wraps = getattr(node.body(entry), "wraps", ()) if entry else ()
        own, usable = node.opener.secrets(), node.opener.case_secrets()
        names = (each.grantee for each in wraps if each.grantee in usable)
        return [name[:KEY_BYTES] if name in own else shared_key(node) for name in names]

    def _awaits_new_key(self, entry: Entry, referral: bytes) -> bool:
        """Whether an entry with keys of its own opens only by a key that does not count yet."""
        if entry.kind == "scheme.claim":
            return entry.author != self._node.key and shared_key(self._node) in self._new_keys
        keys = self._keys_of(referral)
        return bool(keys) and all(key in self._new_keys for key in keys)

    @cached_property
    def _ring(self) -> KeyRing:
        return self._node.opener.ring_of(self._patient, self._grants)

    @cached_property
    def _of_guest(self) -> Container[bytes]:
        days = past_days(self._node, self._patient)
        return kept_keys(self._node, self._patient, days) if days else ()

    @cached_property
    def was_wider(self) -> bool:
        """Whether a grant or referral has ended, under which the reader may have got more."""
        node, state = self._node, self._node.state()
        own, places = node.opener.secrets(), own_places(node)
        every = [e.row.entry for e in all_grants(state, self._patient) if e.row.grantee in own]
        every += (
            name for name, row in REFERRAL_TABLE.scan(state, self._patient) if row.to in places
        )
        return any(map(self._is_passed, set(every) - self.openers))

    def opens(self, entry: Entry, item: TimelineItem | None = None) -> bool:
        """Whether it covers a record that is readable now. Only ``RECORDS`` need no ``item``."""
        if entry.kind in RECORDS:
            return self._opens_record(entry)
        is_referral = entry.kind == "referral.send"
        referral = entry.id if is_referral else getattr(self._node.body(entry), "referral", b"")
        if self._new_keys and self._awaits_new_key(entry, referral):
            return False
        if is_referral or self.is_whole or self._opens_case(referral):
            return True
        return item is not None and any(key.category is _category(item) for key in self._ring)

    def _opens_record(self, entry: Entry) -> bool:
        node = self._node
        is_resealed = not all(map(self._is_passed, reseals(node.state(), entry.id)))
        if self.is_whole and not is_resealed:
            return True
        if self._referrals.intersection(node.opener.lent_records.came_with(entry)):
            return True
        if is_resealed:  # the later seal does not count yet
            return self._ring.category_of(node.opener.bodies.of(entry).sealed.key_id) is not None
        return node.opener.category_of(entry, self._ring) is not None or entry.id in self._of_guest


def _category(item: TimelineItem) -> Category:
    """The category whose key leads to an entry that has a key of its own."""
    if item.kind == "Claim":
        return Category.INSURANCE
    is_medicine = item.kind.startswith("Medication")
    return item.restriction or (Category.MEDICATION if is_medicine else Category.GENERAL)
