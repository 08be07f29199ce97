"""Sets of roles that several families ask for; the roles themselves are ``identity``'s."""

from __future__ import annotations

from typing import Final

from p2pmed.identity.credentials import Role

__all__ = ["CARE_ROLES", "OVERSEER_ROLES", "STAFF", "SUPERVISOR_ROLES", "Role", "role_texts"]


def role_texts(*named: Role) -> frozenset[str]:
    """Roles as the plain text that a ``Kind`` and a ``Member`` hold."""
    return frozenset(role.value for role in named)


SUPERVISOR_ROLES: Final = role_texts(Role.AUTHORITY, Role.COUNTY)
"""Who may withdraw power within their place."""
OVERSEER_ROLES: Final = role_texts(Role.AUTHORITY, Role.COUNTY, Role.REGULATOR)
"""Who may speak about other people's goods and quarrels."""
CARE_ROLES: Final = role_texts(Role.CLINIC, Role.HOSPITAL, Role.PHARMACY)
"""Who treats, hands out drugs and claims."""
STAFF: Final = CARE_ROLES | role_texts(Role.PRACTITIONER, Role.DEVICE)
"""Whose devices may hold a facility's key: an office at the same place treats nobody."""
