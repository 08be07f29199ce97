"""The first page that each member of staff sees at each kind of facility."""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import GOODS_DEVICE_ROLES
from p2pmed.functions.roles import ADMIN_ROLES, FRONT_DESK_ROLES, PRESCRIBER_ROLES, StaffRole
from p2pmed.identity.roles import Role
from p2pmed.medical.node_types import Node
from p2pmed.mesh.membership import member
from p2pmed.node.roles import own_roles

TREATING: Final = frozenset({Role.CLINIC, Role.HOSPITAL})
OVERSEEING: Final = frozenset({Role.COUNTY, Role.INSURER})
DESKS: Final = (
    ("/ward", {Role.HOSPITAL}, PRESCRIBER_ROLES, "refer"),
    ("/today", TREATING, FRONT_DESK_ROLES, "visits"),
    ("/county", OVERSEEING, ADMIN_ROLES, "claim"),
    ("/dispense", {*TREATING, Role.PHARMACY}, {StaffRole.PHARMACIST}, "prescription"),
    ("/stock", GOODS_DEVICE_ROLES, {StaffRole.STOREKEEPER}, "stock"),
)
"""Each first page: at which devices, for which staff roles, and the function that it needs."""


def desks_of(node: Node) -> list[str]:
    """The first pages of the work that this person does at this device, the likeliest first."""
    own, roles = roles_of(node) or {Role.CLINIC}, own_roles(node.sessions)
    offered = {each.name for each in node.offered()}
    fit = [
        path
        for path, places, staff, function in DESKS
        if not own.isdisjoint(places) and not set(roles).isdisjoint(staff) and function in offered
    ]
    return fit or ["/county" if oversees(node) else "/today" if "visits" in offered else "/mesh"]


def oversees(node: Node) -> bool:
    """Whether claims, recalls and places are followed here."""
    return not roles_of(node).isdisjoint(OVERSEEING)


def roles_of(node: Node) -> frozenset[str]:
    """What kind of facility this device is."""
    own = member(node.state(), node.key)
    return frozenset(own.roles if own else ())
