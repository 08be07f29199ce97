"""Derive the keys that a fresh secret makes of exposed ones (``record/keys/fresh_secrets.py``)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError, Denied, InvalidTransaction
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.keys.fresh_secrets import (
    FRESH,
    FRESH_PURPOSE,
    AccessSecret,
    secret_entries,
)
from p2pmed.medical.record.keys.keyring import CategoryKey, KeyRing
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.record.vault.face import KeptBox, KeptTogether

DERIVED: Final = b"\xff" * 6
"""A derived key's id begins so. It sorts last, and so is current only for its secret's maker."""
OPENED_MAX: Final = 1_024


class FreshSecret(Redacted, kw_only=True):
    """One secret, with all transactions that hand it out."""

    body: AccessSecret
    """Of the first of them."""
    wraps: Mapping[bytes, bytes]
    """By the id of each key that it was given to."""
    is_own: bool
    """Whether this device made it. It writes under no other: their makers may have left."""


def fresh_secrets(
    node: RecordAccess, patient: bytes, *, for_cases: bool = False
) -> list[FreshSecret]:
    """A patient's secrets, the oldest first.

    A mesh under older rules has no rows of them, and must still read its hospital's answers.
    """
    entries: list[Entry] = [*filter(None, map(node.find, secret_entries(node.state(), patient)))]
    if for_cases and not node.desk.knows(FRESH, 1):
        entries = [each for each in node.desk.about(patient) if each.kind == FRESH]
    found: dict[bytes, FreshSecret] = {}
    for entry in sorted(entries, key=lambda each: (each.envelope.hlc, each.id)):
        if isinstance(body := node.body(entry), AccessSecret):
            is_own = body.is_new and entry.author == node.key
            known = found.get(body.name) or FreshSecret(body=body, wraps={}, is_own=is_own)
            more = {each.grantee: each.wrapped for each in body.wraps}
            found[body.name] = replace(known, wraps={**more, **known.wraps})
    return [*found.values()]


class FreshKeys:
    """``node.opener.fresh_keys``, for one session."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self._opened: dict[bytes, CategoryKey] = {}
        """By wrap."""

    def open(self, patient: bytes, secret: FreshSecret) -> CategoryKey | None:
        """The secret itself, if this device, a card or an emergency opens it."""
        opener = self._node.opener
        boxes: dict[bytes, KeptBox | KeptTogether] = {**opener.secrets(patient)}
        boxes.update(opener.glass.keys(patient))
        if len(self._opened) > OPENED_MAX:
            self._opened.clear()
        for grantee in boxes.keys() & secret.wraps.keys():
            wrapped = secret.wraps[grantee]
            with suppress(Denied, DecodeError):
                if wrapped not in self._opened:
                    ring = opener.open_ring(boxes[grantee], wrapped, patient, FRESH_PURPOSE)
                    self._opened[wrapped] = ring.find(secret.body.name)
                return self._opened[wrapped]
        return None

    def with_derived(self, ring: KeyRing) -> KeyRing:
        """A patient's ring, with the keys that her secrets make of its open ones."""
        secrets = fresh_secrets(self._node, ring.patient) if len(ring) else []
        for key in [e for e in ring if secrets and e.key and not e.key_id.startswith(DERIVED)]:
            covering = [each for each in secrets if key.epoch in each.body.epochs]
            with suppress(InvalidTransaction):  # too many keys take nothing from the others
                derived = self._derived(ring.patient, key, covering)
                ring = ring.joined(KeyRing(ring.patient, derived))
        return ring

    def of_case(self, patient: bytes, key: CategoryKey) -> CategoryKey:
        """The key of a referral or consultation, with its ``variants``."""
        every = fresh_secrets(self._node, patient, for_cases=True)
        covering = [each for each in every if key.key_id in each.body.cases]
        return replace(key, variants=(*self._derived(patient, key, covering),)) if covering else key

    def _derived(
        self, patient: bytes, key: CategoryKey, secrets: Sequence[FreshSecret]
    ) -> Iterator[CategoryKey]:
        newest = next((each for each in reversed(secrets) if each.is_own), None)
        for each in secrets:
            if secret := self.open(patient, each):
                yield replace(derived_key(patient, key, secret), is_preferred=each is newest)


def derived_key(patient: bytes, key: CategoryKey, secret: CategoryKey) -> CategoryKey:
    """The key that takes both ``key`` and ``secret`` to know. It has the same passphrase."""
    salt = secret.derive(salt=key.key_id, info=b"p2pmed/1 fresh secret")[:32]
    made = key.derive(salt=salt, info=b"p2pmed/1 fresh key")
    raw, key_id = made[:32], (DERIVED + made[32:])[:16]
    return replace(
        key,
        key_id=key_id,
        key=key.keeper.take_key(raw) if key.keeper else raw,
        sealed=key.lock.seal(raw, patient, key_id) if key.lock else b"",
    )
