"""Tell a pharmacy from the clinic whose place it shares.

Pairing gives all laptops of a village one place. What is encrypted to that place is meant for the
clinic, so a device that is only a pharmacy gets prescriptions and payments, and no other key.
"""

from __future__ import annotations

from typing import Final

from p2pmed.kinds.registry import Member
from p2pmed.kinds.roles import CARE_ROLES, Role, role_texts
from p2pmed.ledger.state import Readable
from p2pmed.mesh.membership import MEMBER_TABLE, has_left_in_order

_CLINICS: Final = role_texts(Role.CLINIC, Role.HOSPITAL)


def is_only_pharmacy(who: Member) -> bool:
    """Whether a device hands out medicines, and is neither a clinic's nor a hospital's."""
    return CARE_ROLES.intersection(who.roles) == {Role.PHARMACY.value}


def pharmacies_beside_clinic(view: Readable, place: str) -> dict[bytes, Member]:
    """The working devices at ``place`` that are only a pharmacy; none unless a clinic is there."""
    there = {key: row for key, row in MEMBER_TABLE.scan(view) if row.place == place}
    # A clinic whose only laptop was stolen is still there: its keys must not go to the pharmacy.
    clinics = (key for key, row in there.items() if _CLINICS.intersection(row.roles))
    if all(has_left_in_order(view, key) for key in clinics):
        return {}
    return {key: row for key, row in there.items() if is_only_pharmacy(row) and not row.revoked}


def is_pharmacy_beside_clinic(view: Readable, who: Member | None) -> bool:
    """Whether a device is only a pharmacy, and has the same place as a clinic or hospital."""
    return bool(who and is_only_pharmacy(who) and pharmacies_beside_clinic(view, who.place))
