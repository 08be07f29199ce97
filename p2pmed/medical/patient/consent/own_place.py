"""Grants that this place's own devices lack, given without anybody asking.

Rule of this file: nobody reads who could not read, or was not handed the keys, before.

* A patient who was registered here before the facility had a key is granted to the one that the
  staff made at this device (``node.consent.facility.publish``), in the categories that a
  registration wraps to a facility (``record/policy.py``). A facility that once had a grant, and
  lost it, gets none.
* After an admission (``mesh/colleagues.py``) each of the two devices gives the facility every
  patient whom it treats, for as long as its own grant lasts.
* A device that took over the keys of a lost one (``home/recovery_words.py``) reads with those at
  once, and as its successor (``mesh/successors.py``) it needs no grant. Only while nobody has named
  it so, as under rules before edition 10, it gets a grant of its own for each patient. Her own key
  signs that: the lost device kept it alone until there was a card, which then gives the grant.

``node.consent.own_place``.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Container, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import REQUEST_ERRORS, Denied, NotFound, P2pmedError
from p2pmed.functions.upkeep import PAUSE_S, JobWaker
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.closed_places import LASTING
from p2pmed.medical.record.consent import active_grants, patient_grants
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.facilities import FacilityKeyRow, facility_keys
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.patients import GrantRow, patient_row
from p2pmed.mesh.colleagues import JOIN, JOINED_FACILITY_TABLE, is_pooled
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import is_or_succeeds

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.context import Records
    from p2pmed.medical.record.access.patient_keys import UnlockedKeys

AT_ONCE: Final = 64
"""Patients looked at before other tasks get their turn."""
FACILITY_KEY: Final = "facility.key"
REGISTRATION: Final = "patient.register"
GRANT: Final = "access.grant"
_OF_CLINIC: Final = (FACILITY_KEY, JOIN, "credential.revoke")
"""What changes the clinic's key in force; a revocation decides between rivals."""


class OwnPlace:
    """``node.consent.own_place``."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._upkeep = JobWaker(node, *_OF_CLINIC, REGISTRATION, GRANT)
        self._running = asyncio.Lock()
        self._counted_under: object = None
        """The facility's keys and admissions when all patients were last counted."""
        self._maybe_awaited: dict[bytes, None] = {}
        """The patients who were awaited at the last count, or have been heard of since."""
        self._fresh: dict[bytes, None] | None = None
        """Patients to look at; ``None``: all, as after a start."""

    def heard(self, entries: Iterable[Entry]) -> None:
        """Entries were stored."""
        found = [each for each in entries if each.kind in (*_OF_CLINIC, REGISTRATION, GRANT)]
        if not found:
            return
        self._upkeep.heard(found)
        if self._counted_under is not None:
            subjects = (each.envelope.subject for each in found if each.author != self._node.key)
            self._maybe_awaited.update(dict.fromkeys(filter(None, subjects)))
        if any(entry.kind in _OF_CLINIC for entry in found):
            self._fresh = None
        elif self._fresh is not None:
            self._fresh.update(dict.fromkeys(each.envelope.subject for each in found))

    def without_facility(self, patients: Iterable[bytes] | None = None) -> list[bytes]:
        """Those of ``patients`` (or of all) whom this place registered, and whose keys its facility
        was never given.
        """
        state = self._node.state()
        shared = {public_key_id(row.public) for row in self._keys()}
        if not shared:
            return []
        place, found = self._node.consent.facility.place, []
        for patient in lookups.known(self._node) if patients is None else patients:
            row = patient_row(state, patient)
            author = member(state, row.author) if row else None
            if author is None or author.place != place:
                continue
            if shared.isdisjoint(grant.row.grantee for grant in patient_grants(state, patient)):
                found.append(patient)
        return found

    def inherited(self, patients: Iterable[bytes] | None = None) -> list[bytes]:
        """Those of ``patients`` (or of all) whom this device reads by the keys of a lost one only.

        Raises ``Locked``.
        """
        own, former = public_key_id(self._node.keys.box_public), self.unsucceeded()
        if not former:
            return []
        found = []
        for patient in lookups.known(self._node) if patients is None else patients:
            rows = [grant.row for grant in patient_grants(self._node.state(), patient)]
            current = {row.grantee for row in rows if not row.revoked}
            if not former.isdisjoint(current) and own not in {row.grantee for row in rows}:
                found.append(patient)
        return found

    def unsucceeded(self) -> set[bytes]:
        """The ids of the keys that this device took over from devices that it does not succeed."""
        state, own = self._node.state(), public_key_id(self._node.keys.box_public)
        me, former = member(state, self._node.key), self._node.sessions._boxes().keys() - {own}
        return {key for key in former if not (me and is_or_succeeds(state, me, key))}

    def hand(self, patient: bytes) -> UnlockedKeys | None:
        """The patient's own key, if a lost device alone kept it, and this one has taken over."""
        if len(self._node.sessions._boxes()) < 2:
            return None
        try:
            return self._node.hooks.alone(patient)
        except REQUEST_ERRORS:
            return None

    async def run(self) -> int:
        """Give the missing keys; to how many patients' records. Raises ``Locked``.

        May be cancelled: what was given stays, and the rest is given the next time.
        """
        if len(self._node.sessions._boxes()) < 2 and not self._keys():
            return 0
        async with self._running:  # two runs would give each grant twice
            waiting = lookups.known(self._node) if self._fresh is None else list(self._fresh)
            self._fresh, done = {}, 0
            try:
                for at in range(0, len(waiting), AT_ONCE):
                    done += await self._give(waiting[at : at + AT_ONCE])
                    await yield_to_loop()
            except BaseException:
                self._fresh = None
                raise
        return done

    async def count_awaited(self, colleagues: Iterable[bytes] | None = None) -> int:
        """Count the patients whose keys a colleague, or one of these, has yet to share."""
        return sum([each async for each in self._node.desk.paced(self._check_awaited(colleagues))])

    def awaits_any(self) -> bool:
        """Whether a colleague has yet to share any patient's keys."""
        return any(self._check_awaited(None))

    def _check_awaited(self, colleagues: Iterable[bytes] | None) -> Iterator[bool]:
        """Yield, for each patient who is not known to be shared, whether her keys are awaited."""
        node, keys = self._node, self._keys()
        stamp = keys, list(JOINED_FACILITY_TABLE.scan(node.state()))
        if stamp != self._counted_under:
            self._counted_under = stamp
            self._maybe_awaited = dict.fromkeys(lookups.known(node))
        if not self._maybe_awaited:
            return
        holders = node.consent.facility.holders()
        theirs = self._pooled_keys(holders)
        wanted = theirs if colleagues is None else self._pooled_keys(colleagues)
        shared = {public_key_id(row.public) for row in keys}
        for patient in list(self._maybe_awaited):
            if self._is_unshared(patient, theirs, shared):
                yield self._is_unshared(patient, wanted, shared)
                continue
            # A registration that waits for another entry is not in the state yet.
            if stamp == self._counted_under and patient_row(node.state(), patient):
                self._maybe_awaited.pop(patient, None)
            yield False

    def _pooled_keys(self, devices: Iterable[bytes]) -> set[bytes]:
        """The key ids of those other devices that share their patients with the facility."""
        state = self._node.state()
        rows = filter(None, (member(state, each) for each in devices if each != self._node.key))
        keys = ((row.place, public_key_id(row.box_key)) for row in rows)
        return {key for place, key in keys if is_pooled(state, place, key)}

    def _is_unshared(self, patient: bytes, own: Container[bytes], shared: Container[bytes]) -> bool:
        """Whether a grant to one of the keys ``own`` outlasts all that the facility ever had."""
        state = self._node.state()
        ends = [
            _end(each.row) for each in patient_grants(state, patient) if each.row.grantee in shared
        ]
        if math.inf in ends or is_erased(state, patient):
            return False
        rows = (each.row for each in active_grants(state, patient, self._node.desk.now_ms()))
        treating = (row for row in rows if row.grantee in own and row.purpose in LASTING)
        return any(_end(row) > max(ends, default=0) for row in treating)

    def _to_share(self, patients: Sequence[bytes]) -> list[bytes]:
        shared = {public_key_id(row.public) for row in self._keys()}
        if not (shared and self._node.consent.facility.is_pooled()):
            return self.without_facility(patients)
        own = self._node.opener.secrets().keys() - shared
        return [each for each in patients if self._is_unshared(each, own, shared)]

    async def keep(self, *, pause_s: float = PAUSE_S) -> None:
        """Whenever patients or a facility's key came; runs until the node closes."""
        async for _ in self._upkeep.turns(pause_s):
            try:
                await self.run()
            except P2pmedError:  # locked, or a full disk: the next news is another chance
                self._upkeep.stir()

    async def _give(self, patients: Sequence[bytes]) -> int:
        own, everything = self._node.keys.box_public, tuple(Category)
        wanted = {(patient, own): everything for patient in self.inherited(patients)}
        if alone := self._to_share(patients):
            scope, key = self._node.consent.facility.policies.shared_unasked(), self._keys()[-1]
            wanted |= {(patient, key.public): scope for patient in alone}
        drafts = []
        for (patient, reader), scope in wanted.items():
            unlocked_keys = self.hand(patient)
            if unlocked_keys is None and reader == own:
                continue  # the patient's card gives it
            with contextlib.suppress(
                Denied, NotFound
            ):  # closed here: another device of the place gives it
                grant = self._node.consent.grant_draft
                drafts.append(grant(patient, reader, categories=scope, by=unlocked_keys))
        if drafts:
            await self._node.submit_drafts(drafts)
        return len({draft.subject for draft in drafts})

    def _keys(self) -> Sequence[FacilityKeyRow]:
        """The facility's keys, if this device made the newest or has it by an admission.

        Any device of the place may make one, and the staff here have not agreed to that one.
        """
        state = self._node.state()
        me, clinic = member(state, self._node.key), clinic_of(self._node.desk)
        found = facility_keys(state, me.place) if me and me.place and not me.revoked else []
        newest = next((row for row in found if row.public == clinic.key), None)
        if newest is None:
            return ()
        is_agreed = self._node.consent.facility.is_pooled() and newest.author in clinic
        is_ours = newest.author == self._node.key or is_agreed
        return [*(row for row in found if row is not newest), newest] if is_ours else ()


def _end(row: GrantRow) -> float:
    return row.until or math.inf
