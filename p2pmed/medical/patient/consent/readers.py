"""Who can read what now, and under which grant: the patient's first question.

Rule of this file: the ledger says who was given keys; which categories they open is sealed
(``medical/record/scopes.py``). A device that does not hold the patient's consent key
answers with names, and says that it cannot say more.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, Final, TypeAlias

from p2pmed.errors import DecodeError, Denied, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.access.ended_access import declined_anywhere
from p2pmed.medical.record.consent import AccessGrant, Grant, active_grants, grant_row
from p2pmed.medical.record.delegation import AccessDelegate
from p2pmed.medical.record.facilities import facility_of_key
from p2pmed.medical.record.keys.keyring import Category, KeyRing
from p2pmed.medical.record.patients import SOURCES, GrantRow, PatientRegister
from p2pmed.medical.record.scopes import key_of_reader_note, open_reader_note
from p2pmed.values import Redacted

ALL: Final = tuple(Category)
_GrantedCategories: TypeAlias = tuple[Mapping[bytes, tuple[str, ...]], bool]
"""A transaction's categories by reader's key, and whether a mere reader has passed them on."""


class Reader(Redacted, kw_only=True):
    """Somebody who may read now, and under which grant."""

    grant: bytes
    grantee: bytes
    """``public_key_id`` of the reader's key."""
    key: bytes
    """X25519 public key; empty if only who manages the consent could say."""
    facility: str
    """The place whose key it is, or empty: one device, person or card."""
    purpose: str
    since_ms: int
    until_ms: int
    """0: open."""
    categories: tuple[Category, ...] | None
    """``None`` if this device does not manage the patient's consent."""
    under: bytes
    """The delegation by which it was given, or empty."""
    proven: bool
    """Given with the patient's card, or a delegate's."""
    author: bytes
    """The device that wrote it."""


class Readers:
    """Answers for ``node.consent``."""

    def __init__(self, desk: Desk, ring: Callable[[bytes], KeyRing]) -> None:
        self._desk = desk
        self._ring = ring

    def at(self, patient: bytes, category: Category | None, at_ms: int | None) -> list[Reader]:
        """Who can read now (or at ``at_ms``), and under which grant.

        With ``category``, only those who can read it, and those of whom this device cannot say.
        """
        state = self._desk.state()
        found = active_grants(state, patient, self._desk.now_ms() if at_ms is None else at_ms)
        declined = declined_anywhere(self._desk, patient)
        found = [each for each in found if each not in declined]
        scopes = self.scopes(patient, found)
        rows = [self._reader(grant, scopes.get(grant.id)) for grant in found]
        if category is None:
            return rows
        return [row for row in rows if row.categories is None or category in row.categories]

    def _reader(self, grant: Grant, scope: tuple[bytes, tuple[Category, ...]] | None) -> Reader:
        row = grant.row
        key = scope[0] if scope else row.grantee_key
        return Reader(
            grant=grant.id,
            grantee=row.grantee,
            key=key,
            facility=facility_of_key(self._desk.state(), row.grantee) or "",
            purpose=row.purpose,
            since_ms=row.since,
            until_ms=row.until,
            categories=scope[1] if scope else None,
            under=row.under,
            proven=row.proven,
            author=row.author,
        )

    def scopes(
        self, patient: bytes, found: Iterable[Grant]
    ) -> dict[bytes, tuple[bytes, tuple[Category, ...]]]:
        """Reader's key and categories of each grant that this device can tell of."""
        try:
            ring = self._ring(patient)
        except Denied, NotFound:
            return {}
        found, state = list(found), self._desk.state()
        reported: dict[bytes, _GrantedCategories] = {}
        scopes: dict[bytes, tuple[bytes, tuple[Category, ...]] | None] = {}

        def scope_of(name: bytes, row: GrantRow | None) -> tuple[Category, ...]:
            if name not in scopes and row is not None:
                if row.entry not in reported:
                    reported[row.entry] = self._granted_categories(row.entry, ring)
                scopes[name], (by_key, is_passed_on) = None, reported[row.entry]
                for key in (each for each in by_key if public_key_id(each) == row.grantee):
                    # Its author could name any category: it passes on only what it was given.
                    most = of_sources(name) - {Category.CONSENT} if is_passed_on else set(ALL)
                    given = (each for each in ALL if each.value in by_key[key])
                    scopes[name] = key, tuple(each for each in given if each in most)
            return scope[1] if (scope := scopes.get(name)) else ()

        def of_sources(name: bytes) -> set[Category]:
            sources = row.sources if (row := SOURCES.get(state, patient, name)) else ()
            return {e for each in sources for e in scope_of(each, grant_row(state, patient, each))}

        for grant in found:
            scope_of(grant.id, grant.row)
        return {each.id: scope for each in found if (scope := scopes[each.id]) and scope[1]}

    def _granted_categories(self, name: bytes, ring: KeyRing) -> _GrantedCategories:
        entry = self._desk.find(name)
        body: Any = self._desk.body(entry) if entry else None
        if not isinstance(body, PatientRegister | AccessGrant | AccessDelegate):
            return {}, False
        key_id, network = key_of_reader_note(body.told), self._desk.network
        with suppress(Denied, NotFound, DecodeError):
            key = ring.find(key_id) if key_id else None
            if key is not None and any(each.category is Category.CONSENT for each in ring):
                by_key = open_reader_note(body.told, key=key, network=network, patient=ring.patient)
                return by_key, key.category is not Category.CONSENT
        return {}, False
