"""Tell two clinics at one place apart, from the ledger's state alone.

Rules call this module directly; pages and services call it through ``access/clinic.py``.
Only a village clinic's laptops need an admission to act for each other. The devices of a pharmacy,
hospital, county or insurer belong together by their place.
Implements ``spec/facilities.md``, section 10.
"""

from __future__ import annotations

from typing import Final

from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.registry import Member
from p2pmed.kinds.roles import Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.facilities import KEY_HOLDER_TABLE, facility_keys
from p2pmed.mesh.colleagues import is_refused, sponsors
from p2pmed.mesh.membership import MEMBER_TABLE, is_revoked, member, needs_admission_since
from p2pmed.wire.codec import Wire

_LARGER_FACILITIES: Final = role_texts(Role.HOSPITAL, Role.COUNTY, Role.INSURER)


class ShelfKeeper(Wire):
    """Marks that a laptop has booked goods on the shelf of a place."""


SHELF_KEEPERS: Final = Table("stock_keeper", ShelfKeeper, b"kK")
"""Key: device (32) + the place whose shelf it has booked on."""


def is_clinic_laptop(who: Member | None) -> bool:
    """Whether a device is a village clinic's, and not also a hospital's, county's or insurer's."""
    if who is None or not who.place:
        return False
    return Role.CLINIC.value in who.roles and _LARGER_FACILITIES.isdisjoint(who.roles)


def are_kept_apart(view: Readable, device: bytes, other: bytes) -> bool:
    """Whether two laptops at the same place count as separate clinics.

    They do if no admission, shared key or succession has ever joined them. Laptops that shared the
    place before edition 14 are not separate until one is refused. Nor is a laptop separate from an
    earlier clinic whose laptops are all revoked: it replaces them.
    """
    if device == other:
        return False
    since = {each: needs_admission_since(view, each) for each in (device, other)}
    if not any(since.values()) or not _are_laptops_of_one_place(view, device, other):
        return False
    if not set(sponsors(view, device)).isdisjoint(sponsors(view, other)):
        return False
    earlier, later = sorted(since, key=lambda each: (since[each], each))
    first_clinic = laptops_with(view, earlier)
    if later in first_clinic:
        return False
    return is_refused(view, later) or not all(is_revoked(view, each) for each in first_clinic)


def _are_laptops_of_one_place(view: Readable, device: bytes, other: bytes) -> bool:
    one = member(view, device)
    two = member(view, other)
    if one is None or two is None:
        return False
    return one.place == two.place and is_clinic_laptop(one) and is_clinic_laptop(two)


def laptops_with(view: Readable, device: bytes) -> frozenset[bytes]:
    """A device, and all that an admission, a shared key or a succession has ever joined to it."""
    who = member(view, device)
    if who is None:
        return frozenset({device})
    by_key_id = {
        public_key_id(row.box_key): key
        for key, row in MEMBER_TABLE.scan(view)
        if row.place == who.place
    }
    groups = [set(sponsors(view, each)) for each in by_key_id.values()]
    for key in facility_keys(view, who.place):
        given = KEY_HOLDER_TABLE.get(view, key.entry)
        holders = given.holders if given else ()
        groups.append({by_key_id[each] for each in holders if each in by_key_id})
    found = {device}
    while joined := [each for each in groups if each & found and not each <= found]:
        found.update(*joined)
    return frozenset(found)
