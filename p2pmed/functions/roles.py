"""Staff roles, and the sets of them that operations and pages declare: ``CARE | ADMINISTRATOR``."""

from __future__ import annotations

from collections.abc import Collection
from enum import StrEnum
from typing import Final, TypeAlias

from p2pmed.sentences import join_sentences, say


class StaffRole(StrEnum):
    """A staff member's role, such as nurse or pharmacist; one person may have several."""

    RECEPTION = "reception"
    """Registers and books patients, and takes payments."""
    NURSE = "nurse"
    """Treats patients, reads their records, and hands out medicines."""
    PRESCRIBER = "prescriber"
    """Does what a nurse does, and prescribes."""
    PHARMACIST = "pharmacist"
    """Hands out medicines, handles goods, and takes payments."""
    STOREKEEPER = "storekeeper"
    """Handles goods."""
    ADMINISTRATOR = "administrator"
    """Manages the node and its staff; also handles goods and payments."""


StaffRoles: TypeAlias = frozenset[StaffRole]

ALL_STAFF: Final = frozenset(StaffRole)
ADMIN_ROLES: Final = frozenset({StaffRole.ADMINISTRATOR})
PRESCRIBER_ROLES: Final = frozenset({StaffRole.PRESCRIBER})
CARE: Final = PRESCRIBER_ROLES | {StaffRole.NURSE}
"""Who treats patients and reads their records."""
FRONT_DESK_ROLES: Final = CARE | {StaffRole.RECEPTION}
"""Who registers and books patients."""
DISPENSING_ROLES: Final = CARE | {StaffRole.PHARMACIST}
"""Who hands medicines to patients."""
BILL_ROLES: Final = FRONT_DESK_ROLES | DISPENSING_ROLES | ADMIN_ROLES
"""Who takes payments and files claims."""
STOCK_ROLES: Final = DISPENSING_ROLES | ADMIN_ROLES | {StaffRole.STOREKEEPER}
"""Who handles goods."""

HeldRoles: TypeAlias = tuple[str, ...]
"""One person's roles: values of ``StaffRole``, or ``NO_ROLE``."""
EVERY_ROLE: Final[HeldRoles] = tuple(StaffRole)
NO_ROLE: Final[HeldRoles] = ("none",)
"""Held by a person who can sign in, and do nothing else."""
_INCLUDED: Final[dict[str, set[StaffRole]]] = {
    StaffRole.NURSE: {StaffRole.RECEPTION, StaffRole.STOREKEEPER},
    StaffRole.PRESCRIBER: set(ALL_STAFF - ADMIN_ROLES - PRESCRIBER_ROLES),
    StaffRole.PHARMACIST: {StaffRole.STOREKEEPER},
    StaffRole.ADMINISTRATOR: {StaffRole.STOREKEEPER},
}
"""For a role, the others that may do nothing which it may not."""


def role_names_text(stored: Collection[str]) -> HeldRoles:
    """Roles from a decision or a laptop's report: versions before 0.10.0 stored all as none."""
    return (*stored,) or EVERY_ROLE


def covered_by(roles: Collection[str]) -> StaffRoles:
    """All roles whose work a person with these roles may do."""
    own = ALL_STAFF.intersection(roles)
    return own.union(*(_INCLUDED.get(each, ()) for each in roles))


def manages(roles: Collection[str]) -> bool:
    """Whether a person with these roles is an administrator."""
    return StaffRole.ADMINISTRATOR in covered_by(roles)


def lesser(one: HeldRoles, other: HeldRoles) -> HeldRoles:
    """The roles that allow only what both allow; ``NO_ROLE`` if they have none in common."""
    common = covered_by(one) & covered_by(other)
    for each in (one, other):
        if covered_by(each) == common:
            return each
    included = {role for each in common for role in _INCLUDED.get(each, ())}
    return tuple(each for each in StaffRole if each in common - included) or NO_ROLE


def roles_text(held: Collection[str]) -> str:
    """A person's roles in a sentence."""
    return say("all") if ALL_STAFF.issubset(held) else join_sentences(", ", held)
