"""Which devices and keys a facility consists of: ask here before wrapping anything to a place.

``clinic.py`` says who a device's clinic is; this finds the clinic of a place, and its keys.
A device that enrolled itself by an invitation is a facility of its own, whoever else took the same
place (``mesh/invited_devices.py``). A pharmacy beside a clinic gets none of the clinic's keys
unless somebody names it (``mesh/pharmacies.py``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.errors import Conflict, Denied
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.registry import Member
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.medical.record.access.clinic import Clinic, clinic_of
from p2pmed.medical.record.consent import patient_grants
from p2pmed.medical.record.emergency import emergency_keys, emergency_of
from p2pmed.medical.record.facilities import facility_keys, facility_of_key
from p2pmed.mesh.colleagues import has_lost_admission, rightful
from p2pmed.mesh.expulsions import is_expelled
from p2pmed.mesh.membership import MEMBER_TABLE, is_distrusted, member, revocation_of
from p2pmed.mesh.pharmacies import is_pharmacy_beside_clinic, pharmacies_beside_clinic
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk

PHARMACIES_MAX: Final = 3
"""Further pharmacies of one place open a prescription by its paper."""


def devices_at(desk: Desk, place: str) -> dict[bytes, Member]:
    """The devices that treat patients as the facility at ``place``.

    Raises ``Conflict`` if several invited ones claim it.
    """
    found = claimants(desk, place)
    clinics = (clinic_of(desk, each) for each in found)
    clinic = next((each for each in clinics if not each.is_apart), None)
    return {key: row for key, row in found.items() if clinic and key in clinic}


def claimants(desk: Desk, place: str, *, besides: bytes = b"") -> dict[bytes, Member]:
    """The carers that are rightly at ``place``, admitted or not, ``besides`` one.

    Raises ``Conflict`` if several invited ones claim it.
    """
    found = {
        device: row
        for device, row in MEMBER_TABLE.scan(desk.state())
        if row.place == place and not row.revoked and not CARE_ROLES.isdisjoint(row.roles)
    }
    found = _without_pharmacies(desk, found)
    found = {
        key: row
        for key, row in found.items()
        if key != besides and not has_lost_admission(desk.state(), key)
    }
    if len(found) < 2:
        return found
    if own := rightful(desk.state(), found, desk.is_invited):
        return {key: found[key] for key in own}
    raise Conflict(
        say("{0} computers have joined under the name {1}", len(found), place),
        hint=(
            "on each extra laptop, run `p2pmed facility join`; block a stranger's laptop with "
            "`p2pmed revoke`"
        ),
    )


def _without_pharmacies(desk: Desk, devices: dict[bytes, Member]) -> dict[bytes, Member]:
    state = desk.state()
    kept = {key: row for key, row in devices.items() if not is_pharmacy_beside_clinic(state, row)}
    # An invited device cannot take an enrolled pharmacy's place by calling itself a clinic there.
    is_claimed = 0 < len(kept) < len(devices) and all(map(desk.is_invited, kept))
    return devices if is_claimed else kept


def pharmacy_keys_at(desk: Desk, place: str) -> list[bytes]:
    """The X25519 keys of the enrolled pharmacies that share ``place`` with a clinic."""
    there = pharmacies_beside_clinic(desk.state(), place)
    found = [row.box_key for key, row in there.items() if not desk.is_invited(key)]
    return found[:PHARMACIES_MAX]


def shared_key(desk: Desk, device: bytes) -> bytes | None:
    """The newest key that the clinic of ``device`` has made for itself, or ``None``."""
    return clinic_of(desk, device).key


def emergency_key(desk: Desk, device: bytes) -> bytes | None:
    """The newest emergency key that the facility of ``device`` has made, or ``None``."""
    rows = reversed(emergency_keys(desk.state(), _place(desk, device)))
    return next((row.public for row in rows if _is_by_colleague(desk, device, row.entry)), None)


def is_emergency_key_old(desk: Desk) -> bool:
    """Whether this clinic has put out or lost a laptop since it made its emergency key."""
    state, clinic = desk.state(), clinic_of(desk)
    rows, key = emergency_keys(state, clinic.place), emergency_key(desk, desk.key)
    made = next((desk.find(row.entry) for row in rows if row.public == key), None)
    if made is None or clinic.is_apart:
        return False
    was_put_out = any(clinic.belonged(each, made.envelope.hlc) for each in clinic.left)
    return was_put_out or _last_theft(desk, clinic) > made.envelope.hlc


def _last_theft(desk: Desk, clinic: Clinic) -> int:
    """When a laptop of a clinic was last revoked as untrusted, by the hybrid clock; else 0."""
    state = desk.state()
    there = (each for each, row in MEMBER_TABLE.scan(state) if row.place == clinic.place)
    stolen = (each for each in there if is_distrusted(state, each) and clinic.had(each))
    revocations = filter(None, (desk.find(revocation_of(state, each)) for each in stolen))
    return max((each.envelope.hlc for each in revocations), default=0)


def newest_key(desk: Desk, key: bytes) -> bytes:
    """The key that has replaced a facility's shared or emergency ``key``; else ``key``."""
    state, name = desk.state(), public_key_id(key)
    if place := facility_of_key(state, name):
        maker = next(row.author for row in facility_keys(state, place) if row.public == key)
        # The maker may have been left out since, and what was the clinic's stays the clinic's.
        ours = clinic_of(desk)
        if ours.key and any(row.public == key for row in ours.key_rows()):
            return ours.key
        return next((row.public for row in clinic_of(desk, maker).key_rows()), key)
    for row in emergency_keys(state, emergency_of(state, name) or ""):
        if row.public == key and (entry := desk.find(row.entry)):
            return emergency_key(desk, entry.author) or key
    return key


def _is_by_colleague(desk: Desk, device: bytes, name: bytes) -> bool:
    if entry := desk.find(name) if name else None:
        return clinic_of(desk, device).wrote(entry)
    return not desk.is_invited(device)  # a snapshot came before the entry


def _place(desk: Desk, device: bytes) -> str:
    return row.place if (row := member(desk.state(), device)) else ""


def refuse_leaver(desk: Desk, patient: bytes = b"") -> None:
    """Raises ``Denied`` on a laptop that was put out; with ``patient``, only about its clinic's.

    It is for what an administrator could not make good later: the clinic would lack its keys.
    """
    state = desk.state()
    if (me := member(state, desk.key)) is None or not is_expelled(state, me):
        return
    rows = patient_grants(state, patient) if patient else ()
    if not patient or any(facility_of_key(state, each.row.grantee) == me.place for each in rows):
        raise Denied(
            "this computer is not one of the clinic's computers",
            hint="do this on one of the clinic's computers",
        )
