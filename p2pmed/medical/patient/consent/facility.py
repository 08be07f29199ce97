"""This facility's shared key and its policy: published, renewed when staff leave.

Rule of this file: the key is wrapped to the devices named, and to no other; a device that is left
out of a renewal gets no newer epoch, and ``due`` names the patients whose own keys should turn too.
Implements ``spec/records.md``, clauses 26.5 to 26.7. ``node.consent.facility``.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.typed_lookups import own_place
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.roles import STAFF
from p2pmed.ledger.author_log import is_side_log
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import LogKey
from p2pmed.medical.patient.consent.policies import SharingPolicies
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.exposed_keys import exposed_keys
from p2pmed.medical.record.clinic_custody import CUSTODY
from p2pmed.medical.record.consent import EPOCHS, active_grants
from p2pmed.medical.record.facilities import (
    KEY_HOLDER_TABLE,
    FacilityKey,
    FacilityKeyRow,
    FacilityPolicy,
    facility_keys,
    holds_key,
)
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import Audience, Policy
from p2pmed.mesh.colleagues import (
    FACILITY_REQUEST,
    FacilityAsk,
    are_one_facility,
    has_admission,
    has_lost_admission,
    is_refused,
)
from p2pmed.mesh.expulsions import expulsions_of
from p2pmed.mesh.membership import MEMBER_TABLE, device_incarnations, member
from p2pmed.mesh.pharmacies import is_pharmacy_beside_clinic, pharmacies_beside_clinic
from p2pmed.mesh.successors import with_predecessors

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.context import Records

_AS_HOLDER: Final = (
    *("facility.key", "facility.policy"),
    *("access.grant", "access.revoke", "access.rotate"),
)
_LEFT_OUT_MAX: Final = 8


class Facility:
    """``node.consent.facility``."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self.policies = SharingPolicies(node.desk)

    @property
    def place(self) -> str:
        """The place of this device's credential. Raises ``Conflict`` if it has none."""
        me = member(self._node.state(), self._node.key)
        if me is None or not me.place:
            raise Conflict(
                "this computer belongs to no facility",
                hint="it must be set up for a village or a county",
            )
        return me.place

    def staff(self) -> dict[bytes, bytes]:
        """The working devices of this clinic, and their X25519 keys."""
        assert self.place  # or it says why
        return {key: row.box_key for key, row in clinic_of(self._node.desk).devices.items()}

    def usual_holders(self) -> list[bytes]:
        """The devices that get the facility's key if none are named.

        Those are the clinic's, and those that a person enrolled for its place, unless they were
        refused, left out or put out. A pharmacy beside the clinic is not among them.
        """
        desk, state, clinic = self._node.desk, self._node.state(), clinic_of(self._node.desk)
        pharmacies = pharmacies_beside_clinic(state, self.place).keys() - {desk.key}
        there = (each for each in self.at_place() if each not in pharmacies)
        return [
            each
            for each in there
            if each in clinic
            or (
                not (is_refused(state, each) or clinic.had(each))
                and are_one_facility(state, desk.key, each, desk.is_invited)
            )
        ]

    def unadmitted_keys(self) -> list[bytes]:
        """The X25519 keys of the ``usual_holders`` that are not this clinic's yet."""
        if not own_place(self._node.desk):
            return []
        staff, there = self.staff(), self.at_place()
        return [there[each] for each in self.usual_holders() if each not in staff]

    def holders(self) -> list[bytes]:
        """The working devices that share the facility's newest key with this one, if it has it."""
        clinic = clinic_of(self._node.desk)
        return list(clinic.devices) if self.place and clinic.has_key else []

    def is_named(self, pharmacy: bytes) -> bool:
        """Whether a pharmacy got the facility's newest key because somebody named it."""
        entry, line = self._newest(), with_predecessors(self._node.state(), pharmacy)
        marks = {mark for each in line for mark in self._openings(each)}
        # Every key refers to its own maker's log, which names nobody.
        return bool(entry and entry.author not in line and marks.intersection(entry.envelope.refs))

    def _openings(self, device: bytes) -> list[bytes]:
        """Side logs come last: no other village gets them, and it would refuse what names one."""
        logs = device_incarnations(self._node.state(), device)
        return [
            logs[e].opened_by for e in sorted(logs, key=lambda e: is_side_log(LogKey(device, e)))
        ]

    def _newest(self) -> Entry | None:
        rows = facility_keys(self._node.state(), self.place)
        return self._node.find(rows[-1].entry) if rows else None

    def at_place(self) -> dict[bytes, bytes]:
        """The working staff devices of this place, admitted or not, and their X25519 keys."""
        place = self.place
        return {
            device: row.box_key
            for device, row in MEMBER_TABLE.scan(self._node.state())
            if row.place == place and not row.revoked and not STAFF.isdisjoint(row.roles)
            if not has_lost_admission(self._node.state(), device)
        }

    async def publish(self, devices: Iterable[bytes] | None = None) -> Receipt:
        """Make a new epoch of the facility's key for ``devices`` (device keys).

        ``None`` means the ``usual_holders``. Raises ``NotFound`` if
        one of them is no member of this place, ``Denied`` if the facility has a key that this
        device was not given. A laptop that waits for admission asks for that, and makes no key.
        """
        if self._would_admit_itself():
            return await self._node.submit(FacilityAsk(self.place))
        pharmacies = pharmacies_beside_clinic(self._node.state(), self.place)
        chosen = self.usual_holders() if devices is None else list(devices)
        named = [e for e in chosen if e in pharmacies or is_refused(self._node.state(), e)]
        return await self._publish(chosen, named=named)

    def _would_admit_itself(self) -> bool:
        desk, state = self._node.desk, self._node.state()
        if facility_keys(state, self.place) or is_refused(state, desk.key):
            return False
        return desk.knows(FACILITY_REQUEST, 1) and clinic_of(desk).is_apart

    async def republish(self, devices: Sequence[bytes]) -> Receipt:
        """Renew the facility's key for some of its holders, without naming a pharmacy afresh."""
        return await self._publish(devices, named=self._named_among(devices))

    async def renew(self) -> Receipt:
        """Renew the facility's key for the devices that are the clinic now, and add nobody."""
        self._must_hold_key()
        devices = list(dict.fromkeys((self._node.key, *self._receivers())))
        draft = self._draft(devices, named=self._named_among(devices))
        return (await self._node.submit_drafts([draft]))[-1]

    def key_with(self, newcomer: bytes) -> Draft:
        """Draft a new key for its holders and one more device, which may be of another place."""
        self._must_hold_key()
        devices = list(dict.fromkeys((self._node.key, *self._receivers(), newcomer)))
        return self._draft(devices, named=[*self._named_among(devices), newcomer])

    def key_without(self, device: bytes) -> list[Draft]:
        """Draft a new key without a device, if the present one was given to it.

        A clinic that has none gets its first, since the rules take any device of a place without a
        key for its clinic.
        """
        self._must_hold_key()
        receivers = self._receivers()
        is_open = device in self.at_place() and not facility_keys(self._node.state(), self.place)
        if device not in receivers and not is_open:
            return []
        others = [each for each in dict.fromkeys((self._node.key, *receivers)) if each != device]
        return [self._draft(others, named=self._named_among(others))]

    async def merge_keys(self) -> None:
        """Replace two keys that were made apart by one for the holders of both.

        A device that either maker left out stays out. The maker of the key in force does it.
        """
        state = self._node.state()
        rows = facility_keys(state, self.place)
        newest = [row for row in rows if row.epoch == rows[-1].epoch]
        tied = (
            [self._given(row) for row in newest if row.author in self.staff()] if newest[1:] else []
        )
        if len(tied) < 2 or rows[-1].author != self._node.key:
            return
        before = set().union(*(self._given(e) for e in rows if e.epoch == rows[-1].epoch - 1))
        left_out = before - set.intersection(*tied)
        devices = sorted(set.union(*tied) - left_out | {self._node.key})
        await self._node.submit_drafts([self._draft(devices, named=self._named_among(devices))])
        await self._node.catch_up()

    async def share_keys_made_apart(self) -> None:
        """Renew the key if colleagues lack one that this device made, as while it was their rival.

        A new key comes with all that its maker holds.
        """
        rows = facility_keys(self._node.state(), self.place)
        last = next((row for row in reversed(rows) if row.author == self._node.key), None)
        if last is None or clinic_of(self._node.desk).rivals:
            return
        # Its next key came from a laptop that it had left out: only a rival goes on so.
        later = [row for row in rows if row.epoch > last.epoch]
        before = (row for row in rows if row.epoch < last.epoch)
        left_out = set[bytes]().union(*map(self._given, before)) - self._given(last)
        if later and later[0].author in left_out.intersection(self.holders()):
            await self.renew()
            await self._node.catch_up()

    def is_pooled(self) -> bool:
        """Whether this device joined its clinic by an admission, or admitted one that did."""
        return has_admission(self._node.state(), self._node.key)

    def may_manage(self) -> bool:
        """Whether this device may renew the facility's key, and so admit others."""
        try:
            self._must_hold_key()
        except Denied:
            return False
        return True

    def _receivers(self) -> list[bytes]:
        """The holders of the newest key, with admitted devices that are yet to join."""
        clinic = clinic_of(self._node.desk)
        newest = next(clinic.key_rows(), None) if clinic.has_key else None
        # Whom a stolen laptop or a stranger gave the key is not carried into the next one.
        given = sorted(self._given(newest)) if newest and newest.author in clinic else []
        coming = (each for each in given if each not in self.at_place())
        return list(dict.fromkeys((*self.holders(), *coming)))

    def _given(self, row: FacilityKeyRow) -> set[bytes]:
        """The working devices that a key was given to, wherever they are."""
        state = self._node.state()
        boxes = given.holders if (given := KEY_HOLDER_TABLE.get(state, row.entry)) else ()
        found = (
            k
            for k, e in MEMBER_TABLE.scan(state)
            if public_key_id(e.box_key) in boxes and not e.revoked
        )
        return {each for each in found if not has_lost_admission(state, each)}

    def _named_among(self, devices: Sequence[bytes]) -> list[bytes]:
        pharmacies = pharmacies_beside_clinic(self._node.state(), self.place)
        return [each for each in devices if each in pharmacies and self.is_named(each)]

    async def _publish(self, devices: Sequence[bytes], *, named: Sequence[bytes]) -> Receipt:
        staff = self.at_place()
        self._must_hold_key()
        chosen = list(dict.fromkeys(devices))
        if not chosen or any(device not in staff for device in chosen):
            is_unknown = any(member(self._node.state(), each) is None for each in chosen)
            raise (NotFound if is_unknown else Invalid)(
                "a computer that does not belong to this facility, or no computer"
            )
        state, clinic = self._node.state(), clinic_of(self._node.desk)
        others = filter(None, (member(state, each) for each in chosen if each not in clinic))
        if any(expulsions_of(state, each) for each in others):
            raise Denied(
                "that computer was removed from this clinic",
                hint="to rejoin, run `p2pmed facility join` on that computer, then admit it",
            )
        return (await self._node.submit_drafts([self._draft(chosen, named=named)]))[-1]

    def _draft(self, chosen: Sequence[bytes], *, named: Sequence[bytes]) -> Draft:
        state, place = self._node.state(), self.place
        rows = facility_keys(state, place)
        epoch = rows[-1].epoch + 1 if rows else 0
        held = self._node.opener.secrets()
        older = [
            public_key_id(row.public) for row in reversed(rows) if public_key_id(row.public) in held
        ]
        public, wraps = self._node.sessions._vault.make_facility(
            older,
            [who.box_key for device in sorted(chosen) if (who := member(state, device))],
            network=self._node.network,
            place=place,
            epoch=epoch,
        )
        body = FacilityKey(epoch=epoch, public=public, wraps=wraps)
        newest, own = lookups.facility_refs(self._node), lookups.log_ref(self._node)
        marks = (self._openings(each)[0] for each in named)
        refs = dict.fromkeys(filter(None, (own, *newest, *marks, *self._last_of_left_out(chosen))))
        return Draft(body=body, refs=tuple(refs))

    def _last_of_left_out(self, chosen: Sequence[bytes]) -> list[bytes]:
        """The last keys that each other device of the place handed out as a holder.

        Without these references an order could put the new key first, and refuse them.
        """
        desk = self._node.desk
        found: list[Entry] = []
        for log, end in desk.logs.frontier():
            if log.author not in chosen and desk.describe(log.author).place == self.place:
                its = reversed(list(desk.logs.of_kinds(log, 0, end, _AS_HOLDER)))
                found += islice((e for e in its if not desk.verdict_of(e).is_refused), 1)
        found.sort(key=lambda each: -each.envelope.hlc)
        return [each.id for each in found[:_LEFT_OUT_MAX]]

    def _must_hold_key(self) -> None:
        self._must_have_right()
        if clinic_of(self._node.desk).is_apart:
            raise Denied(
                "this computer is not one of the clinic's computers",
                hint="do this on one of the clinic's computers",
            )

    def _must_have_right(self) -> None:
        me = member(state := self._node.state(), self._node.key)
        # The clinic would encrypt every new patient to a key that the pharmacy made.
        if is_pharmacy_beside_clinic(state, me) and self._node.key not in self.holders():
            raise Denied(
                "a pharmacy cannot manage access to the clinic's records",
                hint="do this on one of the clinic's computers",
            )
        if me is not None and not holds_key(state, me):
            raise Denied(
                "this computer has not received the facility's shared key",
                hint=(
                    "run this on a computer that has the key; if all of those are lost, block "
                    "(revoke) them first"
                ),
            )

    def due(self) -> list[bytes]:
        """Patients whose newest keys were never wrapped to the facility's newest key.

        ``node.consent.own_place.run`` gives the facility those it never had; a new epoch
        (``node.consent.rotate``) keeps the newest keys from staff who left.
        """
        state = self._node.state()
        clinic = clinic_of(self._node.desk)
        newest = public_key_id(clinic.key) if clinic.key else b""
        older = {public_key_id(row.public) for row in facility_keys(state, self.place)} - {newest}
        found = self._node.consent.own_place.without_facility()
        for patient in lookups.known(self._node):
            grantees = {grant.row.grantee for grant in active_grants(state, patient)}
            epoch = EPOCHS.get(state, patient)
            if grantees & older and newest not in (epoch.recipients if epoch else ()):
                found.append(patient)
        return found

    def policy(self) -> Policy:
        """What a registration here wraps to whom, by category."""
        return self.policies.here()

    def custodian_key(self) -> bytes:
        """The X25519 key that keeps the key of a patient without a card: the clinic's.

        That opens all categories, so it is this device's if a policy keeps one from the clinic; and
        under older rules, by which a clinic cannot replace it when a laptop leaves.
        """
        desk, own, policy = self._node.desk, lookups.own_key(self._node), self.policy()
        is_shared = all(Audience.FACILITY in policy[each] for each in Category)
        is_safe = desk.knows(CUSTODY, 1) and public_key_id(own) not in exposed_keys(desk)
        return own if is_shared and is_safe else self._node.keys.box_public

    async def set_policy(self, rows: Mapping[Category, Iterable[Audience]]) -> Receipt:
        """Publish this facility's policy; categories not named keep the default."""
        normalised: Any = tuple(
            (category, tuple(dict.fromkeys(rows[category])))
            for category in Category
            if category in rows
        )
        assert self.place  # or it says why
        self._must_have_right()  # a laptop that waits may have a policy of its own
        draft = Draft(body=FacilityPolicy(rows=normalised), refs=lookups.facility_refs(self._node))
        return (await self._node.submit_drafts([draft]))[-1]
