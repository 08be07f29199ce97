"""Give a facility the restricted categories that only the registering device got.

Up to version 0.6 that was the default. The facility's policy decides which categories are shared.
A patient who ended a grant of the facility is left out. ``node.consent.restricted_keys``.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress
from functools import cache
from itertools import islice
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.typed_lookups import own_place
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.patient.consent.answers import UnsharedKeys
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.parties import shared_key
from p2pmed.medical.record.consent import patient_grants
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.facilities import facility_keys
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES, Audience
from p2pmed.mesh.successors import acts_as_device
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

AT_ONCE: Final = 64
SAMPLE: Final = 16
"""Patients at whom the reminder looks. Those of an earlier version all lack the keys."""


class RestrictedKeys:
    """Finds and gives the restricted keys that a facility's other devices lack."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._none_at: object = None
        """The facility's key and policy when the reminder last found nothing."""

    def may_be_unshared(self) -> bool:
        """Whether *Today* should remind of sharing; it is quick, and looks at a sample."""
        stamp = shared_key(self._node.desk, self._node.key), self._categories(is_asked=False)
        if stamp == self._none_at or stamp[0] is None or len(self._readers()) < 2:
            return False
        rows = PATIENT_TABLE.scan(state := self._node.state())
        own = (
            patient for patient, row in rows if acts_as_device(state, self._node.key, row.author)
        )
        if any(self._missing_categories(each, stamp[1]) for each in islice(own, SAMPLE)):
            return True
        self._none_at = stamp
        return False

    async def preview(self, *, is_asked: bool = True) -> UnsharedKeys:
        """What ``share`` would do."""
        categories = self._categories(is_asked=is_asked)
        return UnsharedKeys(
            patients=len([each async for each in self._unshared(categories)]),
            devices=tuple(map(self._node.desk.describe, self._readers())),
            categories=categories,
            kept_by_policy=tuple(sorted(RESTRICTED_CATEGORIES.difference(categories))),
        )

    async def share(self, *, is_asked: bool = True) -> UnsharedKeys:
        """Grant the restricted categories' keys. After an interruption the next call resumes.

        Unless an administrator ``is_asked``, a policy that a laptop brought along holds too.
        """
        node, done = self._node, await self.preview(is_asked=is_asked)
        if done.patients and shared_key(node.desk, node.key) is None:
            return replace(
                done,
                patients=(await node.consent.spread(await node.consent.facility.renew())).patients,
            )
        # The reminder's sample comes last, so that it still shows after a cut.
        waiting = [each async for each in self._unshared(done.categories)][::-1]
        for at in range(0, len(waiting), AT_ONCE):
            if at:
                note_saved_so_far(
                    say("the access keys of some patients' records"),
                    say("share the keys again, for the remaining patients"),
                )
            some, key = waiting[at : at + AT_ONCE], self._key()
            drafts = [node.consent.grant_draft(who, key, categories=what) for who, what in some]
            await node.submit_drafts(drafts)
            await node.desk.give_way()
        return done

    def _key(self) -> bytes:
        key = lookups.own_key(self._node)
        if key == self._node.keys.box_public:
            raise Denied(
                "this computer has not received the facility's shared key",
                hint=(
                    "run this on a computer that has the key; if all of those are lost, block "
                    "(revoke) them first"
                ),
            )
        return key

    async def _unshared(
        self, categories: Sequence[Category]
    ) -> AsyncIterator[tuple[bytes, set[Category]]]:
        async for patient in self._node.desk.paced(list(self._registered_here()), 16):
            if missing := self._missing_categories(patient, categories):
                yield patient, missing

    def _registered_here(self) -> Iterator[bytes]:
        is_ours = cache(clinic_of(self._node.desk).had)
        return (key for key, row in PATIENT_TABLE.scan(self._node.state()) if is_ours(row.author))

    def _missing_categories(self, patient: bytes, categories: Sequence[Category]) -> set[Category]:
        """Those of ``categories`` that this device has, and its facility lacks."""
        opener, state = self._node.opener, self._node.state()
        if is_erased(state, patient):
            return set()
        shared = {
            public_key_id(row.public) for row in facility_keys(state, own_place(self._node.desk))
        }
        if any(e.row.revoked and e.row.grantee in shared for e in patient_grants(state, patient)):
            return set()
        held = {True: set[Category](), False: set[Category]()}
        with suppress(Denied, NotFound), opener.lasting():
            for grant in (each for each in opener.grants(patient) if not each.row.until):
                held[grant.row.grantee in shared] |= opener.categories_of(patient, grant)
        return held[False].intersection(categories) - held[True]

    def _categories(self, *, is_asked: bool) -> tuple[Category, ...]:
        policies = self._node.consent.facility.policies
        unasked = policies.shared_unasked()
        if not is_asked:
            return tuple(sorted(RESTRICTED_CATEGORIES.intersection(unasked)))
        given = (each for each, to in policies.of_clinic().items() if Audience.FACILITY in to)
        return tuple(
            sorted(each for each in given if each in RESTRICTED_CATEGORIES or each not in unasked)
        )

    def _readers(self) -> list[bytes]:
        return list(self._node.consent.facility.staff())
