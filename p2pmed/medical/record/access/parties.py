"""Which devices and keys a facility consists of: ask here before wrapping anything to a place.

Devices that a person enrolled at one place are one facility. A device that enrolled itself by an
invitation is a facility of its own, whoever else took the same place (``mesh/invited.py``),
until a clinic admits it (``mesh/colleagues.py``).
A replacement is of its predecessor's facility. A pharmacy beside a clinic gets none of the clinic's
keys unless somebody names it (``mesh/pharmacies.py``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.errors import LocalProtocolError
from p2pmed.identity.sealing import box_id
from p2pmed.kinds.registry import Member
from p2pmed.kinds.roles import CARERS
from p2pmed.medical.record.emergency import emergency_keys, emergency_of
from p2pmed.medical.record.facilities import (
    FacilityKey,
    facility_keys,
    facility_of,
    is_left_out_pharmacy,
    policy_entry,
    policy_of,
)
from p2pmed.medical.record.policy import Policy
from p2pmed.mesh.colleagues import are_one_facility, is_at, is_dropped, rightful
from p2pmed.mesh.membership import MEMBERS, member
from p2pmed.mesh.pharmacies import (
    is_pharmacy_beside_clinic,
    pharmacies_beside_clinic,
)
from p2pmed.mesh.successors import is_or_succeeds
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk

PHARMACIES_MAX: Final = 3
"""Further pharmacies of one place open a prescription by its paper."""


def are_colleagues(desk: Desk, device: bytes, other: bytes) -> bool:
    """Whether two devices are of one facility."""
    if device == other:
        return True
    one, two = (member(desk.state(), each) for each in (device, other))
    if not (one and two and one.place and one.place == two.place):
        return False
    return are_one_facility(desk.state(), device, other, desk.is_invited)


def is_own_place(desk: Desk, stored: str | None) -> bool:
    """Whether a stored place is this facility's, or that of a laptop which has joined it."""
    place = _place(desk, desk.key)
    return stored == place or is_at(desk.state(), place, stored)


def devices_at(desk: Desk, place: str, *, besides: bytes = b"") -> dict[bytes, Member]:
    """The devices that treat patients as the facility at ``place``, ``besides`` one.

    Raises ``LocalProtocolError`` if several invited ones claim it.
    """
    found = {
        device: row
        for device, row in MEMBERS.scan(desk.state())
        if row.place == place and not row.revoked and not CARERS.isdisjoint(row.roles)
    }
    found = _without_pharmacies(desk, found)
    found = {
        key: row
        for key, row in found.items()
        if key != besides and not is_dropped(desk.state(), key)
    }
    if len(found) < 2:
        return found
    if own := rightful(desk.state(), found, desk.is_invited):
        return {key: found[key] for key in own}
    raise LocalProtocolError(
        say("{0} devices have joined under the name {1}", len(found), place),
        hint="on each further laptop: `p2pmed facility join`; a stranger's: `p2pmed revoke`",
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


def key_holders(desk: Desk, place: str) -> list[bytes]:
    """The working devices at ``place`` that have its newest facility key."""
    state, rows = desk.state(), facility_keys(desk.state(), place)
    entry = desk.find(rows[-1].entry) if rows else None
    body = desk.body(entry) if entry else None
    if not isinstance(body, FacilityKey):
        return []
    return [
        device
        for device, who in MEMBERS.scan(state)
        if who.place == place and not who.revoked and not is_dropped(state, device)
        if any(is_or_succeeds(state, who, each.grantee) for each in body.wraps)
    ]


def shared_key(desk: Desk, device: bytes) -> bytes | None:
    """The newest key that the facility of ``device`` has made for itself, or ``None``."""
    if is_left_out_pharmacy(desk.state(), member(desk.state(), device)):
        return None
    return _newest_by_colleague(desk, device)


def _newest_by_colleague(desk: Desk, device: bytes) -> bytes | None:
    rows = reversed(facility_keys(desk.state(), _place(desk, device)))
    return next((row.public for row in rows if are_colleagues(desk, device, row.author)), None)


def emergency_key(desk: Desk, device: bytes) -> bytes | None:
    """The newest emergency key that the facility of ``device`` has made, or ``None``."""
    rows = reversed(emergency_keys(desk.state(), _place(desk, device)))
    return next((row.public for row in rows if _is_by_colleague(desk, device, row.entry)), None)


def newest_key(desk: Desk, key: bytes) -> bytes:
    """The key that has replaced a facility's shared or emergency ``key``; else ``key``."""
    state, name = desk.state(), box_id(key)
    if place := facility_of(state, name):
        maker = next(row.author for row in facility_keys(state, place) if row.public == key)
        return _newest_by_colleague(desk, maker) or key
    for row in emergency_keys(state, emergency_of(state, name) or ""):
        if row.public == key and (entry := desk.find(row.entry)):
            return emergency_key(desk, entry.author) or key
    return key


def own_policy(desk: Desk) -> Policy:
    """To whom a registration here wraps each category: the facility's policy, or the default."""
    place = _place(desk, desk.key)
    is_ours = _is_by_colleague(desk, desk.key, policy_entry(desk.state(), place))
    return policy_of(desk.state(), place if is_ours else "")


def _is_by_colleague(desk: Desk, device: bytes, name: bytes) -> bool:
    if entry := desk.find(name) if name else None:
        return are_colleagues(desk, device, entry.author)
    return not desk.is_invited(device)  # a snapshot came before the entry


def _place(desk: Desk, device: bytes) -> str:
    return row.place if (row := member(desk.state(), device)) else ""
