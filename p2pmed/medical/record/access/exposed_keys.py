"""The one list of keys that somebody holds who has left: revoked, put out or left out, anywhere.

Whoever wraps a key, or writes under one, asks ``exposed_keys`` first.
Implements ``spec/facilities.md``, section 7.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from functools import cached_property
from typing import TYPE_CHECKING

from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.registry import Member
from p2pmed.medical.record.access.clinic import Clinic, clinic_of
from p2pmed.medical.record.consent import EPOCHS, patient_grants
from p2pmed.medical.record.facilities import (
    facility_keys,
    facility_of_key,
    keys_of_left_out_pharmacies,
)
from p2pmed.medical.record.keys.key_custody import Holding
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.keys.lost_keys import LostKeys, lost_keys
from p2pmed.medical.record.patients import CLINIC_MADE, PatientKeyRow, patient_keys
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.pharmacies import is_only_pharmacy
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk


def exposed_keys(desk: Desk) -> ExposedKeys:
    """The exposed keys that this device knows of. Do not keep them across an ``await``."""
    return ExposedKeys(desk)


class ExposedKeys:
    """``key_id in exposed`` says whether a device that has left holds that key.

    A place is looked at only when one of its keys is asked for, since every write asks.
    """

    def __init__(self, desk: Desk) -> None:
        self._desk, self._state = desk, desk.state()
        self._me = member(self._state, desk.key)
        self._by_place: dict[str, frozenset[bytes]] = {}

    def __contains__(self, key_id: object) -> bool:
        assert isinstance(key_id, bytes)
        return key_id in self.lost.dead or key_id in self.lost.exposed or self.has_left(key_id)

    @cached_property
    def lost(self) -> LostKeys:
        """The keys of revoked devices, and of a pharmacy from which this clinic took them."""
        lost = lost_keys(self._state)
        taken = keys_of_left_out_pharmacies(self._state, self._me.place if self._me else "")
        return replace(lost, exposed=lost.exposed | taken) if taken else lost

    def opens_case(self, grantees: Collection[bytes]) -> bool:
        """Whether a device that has left may hold a case's key, which was wrapped to these ids.

        An admission hands on all that its clinic can open, in entries that the other party does not
        follow. So a wrap to one laptop is exposed once any laptop has left that clinic, unless the
        clinic's own key got a wrap too: then that key says whether the leaving came first.
        """
        if any(each in self for each in grantees):
            return True
        with_shared_key = {facility_of_key(self._state, each) for each in grantees}
        places = {self.place_of(each) for each in grantees} - with_shared_key - {""}
        shared_keys = (
            row.public for at in sorted(places) for row in facility_keys(self._state, at)
        )
        return any(public_key_id(each) in self for each in shared_keys)

    def has_left(self, key_id: bytes) -> bool:
        """Whether a working laptop holds the key that its clinic has put out or left out."""
        if self._me and key_id == public_key_id(self._me.box_key):
            return False
        return key_id in self.left_at(self.place_of(key_id))

    def all_left(self) -> frozenset[bytes]:
        """All keys for which ``has_left`` holds."""
        places = {row.place for row in self._devices.values()}
        return frozenset(key for place in places for key in self.left_at(place))

    def left_at(self, place: str) -> frozenset[bytes]:
        """The ids of the keys that a place's former laptops hold: their own, and the clinic's."""
        if place not in self._by_place:
            rows = facility_keys(self._state, place) if place else []
            clinic = self._clinic_at(place) if rows[1:] else None
            self._by_place[place] = clinic.keys_with_former() if clinic else frozenset()
        return self._by_place[place]

    def place_of(self, key_id: bytes) -> str:
        """The place of a facility's or a device's key; empty for any other key."""
        if place := facility_of_key(self._state, key_id):
            return place
        return row.place if (row := self._devices.get(key_id)) else ""

    def safe_keys_at(self, place: str) -> list[bytes]:
        """The X25519 keys by which those who stay at a place read: its own, or its laptops'."""
        clinic = self._clinic_at(place)
        if clinic and clinic.key and public_key_id(clinic.key) not in self:
            return [clinic.key]
        return self.safe(row.box_key for row in (clinic.devices.values() if clinic else ()))

    def safe(self, keys: Iterable[bytes]) -> list[bytes]:
        """Those of some X25519 keys that are not exposed, each once."""
        return [each for each in dict.fromkeys(keys) if public_key_id(each) not in self]

    def has_newest_keys(self, patient: bytes, *, only_left: bool = False) -> bool:
        """Whether a device that has left could read what is written about a patient next."""
        newest = EPOCHS.get(self._state, patient)
        epoch, given = (newest.epoch, newest.recipients) if newest else (0, ())
        holders = {
            *given,
            *(e.row.grantee for e in patient_grants(self._state, patient) if e.row.epoch >= epoch),
        }
        if any(map(self.has_left if only_left else self.__contains__, holders)):
            return True
        own = patient_keys(self._state, patient)
        return self.holds_patient_key(own, given) if newest else self.holds_patient_key(own[:1])

    def holds_patient_key(
        self, rows: Iterable[PatientKeyRow], among: Iterable[bytes] | None = None
    ) -> bool:
        """Whether one of a patient's own keys, or one ``among`` these ids, is exposed.

        That is so if its only custodian's is. Each generation comes with the earlier ones.
        """
        ids = None if among is None else {*among}
        requested = (row for row in rows if ids is None or public_key_id(row.patient_key) in ids)
        custodians = filter(None, (sole_custodian(self._desk, row) for row in requested))
        return any(public_key_id(each) in self for each in custodians)

    def patient_key(self, patient: bytes) -> bytes:
        """A patient's present X25519 key; empty while it is exposed."""
        rows = patient_keys(self._state, patient)[-1:]
        return rows[0].patient_key if rows and not self.holds_patient_key(rows) else b""

    def has_missed_keys(self, patient: bytes) -> bool:
        """Whether some of a record's keys may not have gone to the patient's present key."""
        is_replaced = any(CLINIC_MADE.scan(self._state, patient))
        return is_replaced or self.holds_patient_key(patient_keys(self._state, patient))

    def without_left(self, wanted: Mapping[bytes, set[Category]]) -> dict[bytes, set[Category]]:
        """The readers of new keys, less those for which ``has_left`` holds."""
        found = dict[bytes, set[Category]]()
        for key, scope in wanted.items():
            if not self.has_left(public_key_id(key)):
                found.setdefault(key, set()).update(scope)
            elif place := facility_of_key(
                self._state, public_key_id(key)
            ):  # those who stay read on
                for each in self.safe_keys_at(place):
                    found.setdefault(each, set()).update(scope)
        return found

    @cached_property
    def _devices(self) -> dict[bytes, Member]:
        return {public_key_id(row.box_key): row for _, row in MEMBER_TABLE.scan(self._state)}

    def _clinic_at(self, place: str) -> Clinic | None:
        """A laptop that has left knows of no leavers there. Others write to both of two rivals."""
        own = clinic_of(self._desk)
        if own.place == place and (own.has_key or own.held_key()):
            return own
        rows = MEMBER_TABLE.scan(self._state)
        working = (e for e, row in rows if row.place == place and _may_be_clinic(row))
        clinics = (clinic_of(self._desk, each) for each in working)
        found = next((each for each in clinics if not each.is_apart), None)
        return None if found is None or found.rivals else found


def _may_be_clinic(who: Member) -> bool:
    return not (who.revoked or is_only_pharmacy(who))


def sole_custodian(desk: Desk, key: PatientKeyRow) -> bytes:
    """The X25519 key that alone opens a generation of a patient's own key; else empty."""
    entry = desk.find(key.entry)
    holding = getattr(desk.body(entry), "holding", None) if entry else None
    is_alone = isinstance(holding, Holding) and holding.threshold == 1 and holding.shares
    return holding.shares[0].key if holding and is_alone else b""
