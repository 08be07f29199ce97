"""What this device may write, and what its place wrote: a page offers nothing that is refused."""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import GOODS
from p2pmed.functions.roles import ADMINISTRATOR, ANYBODY, DESK, PRESCRIBER, StaffRole
from p2pmed.identity.roles import Role
from p2pmed.mesh.membership import MEMBERS, member
from p2pmed.node.access.staff_roles import own_roles
from p2pmed.node.node import Node

TREATING: Final = frozenset({Role.CLINIC, Role.HOSPITAL})
OVERSEEING: Final = frozenset({Role.COUNTY, Role.INSURER})
DESKS: Final = (
    ("/ward", {Role.HOSPITAL}, PRESCRIBER, "refer"),
    ("/today", TREATING, DESK, "visits"),
    ("/county", OVERSEEING, ADMINISTRATOR, "claim"),
    ("/dispense", {*TREATING, Role.PHARMACY}, {StaffRole.PHARMACIST}, "prescription"),
    ("/store", GOODS, {StaffRole.STOREKEEPER}, "drugs"),
)
"""Each first page: at which devices, for which staff roles, and the function that it needs."""


def is_of_here(node: Node, device: bytes) -> bool:
    """Whether ``device`` is this one, or stands in the same place."""
    own, other = (member(node.state(), key) for key in (node.key, device))
    return device == node.key or bool(own and other and own.place and own.place == other.place)


def desks_of(node: Node) -> list[str]:
    """The first pages of the work that this person does at this device, the likeliest first."""
    own, roles = _roles(node) or {Role.CLINIC}, own_roles(node.sessions) or ANYBODY
    offered = {each.name for each in node.offered()}
    fit = [
        path
        for path, places, staff, function in DESKS
        if not own.isdisjoint(places) and not set(roles).isdisjoint(staff) and function in offered
    ]
    return fit or ["/county" if oversees(node) else "/today" if "visits" in offered else "/mesh"]


def oversees(node: Node) -> bool:
    """Whether claims, recalls and places are followed here."""
    return not _roles(node).isdisjoint(OVERSEEING)


def _roles(node: Node) -> frozenset[str]:
    own = member(node.state(), node.key)
    return frozenset(own.roles if own else ())


def may_write(node: Node, kind: str) -> bool:
    """Whether one of this device's roles may write ``kind``."""
    known = node.inner.replica.registry.find(kind, 1)
    own = member(node.state(), node.key)
    return (
        known is not None
        and own is not None
        and (not known.roles or not known.roles.isdisjoint(own.roles))
    )


def members_with(node: Node, *roles: str) -> dict[bytes, str]:
    """The names of the other devices that have one of ``roles``, by their keys."""
    return {
        key: row.name
        for key, row in MEMBERS.scan(node.state())
        if key != node.key and not row.revoked and not set(roles).isdisjoint(row.roles)
    }


def place_named(node: Node, place: str) -> str:
    """A place by the names of its devices, or as it is written."""
    there = [row for _, row in MEMBERS.scan(node.state()) if row.place == place]
    names = [row.name for row in there if not row.revoked] or [row.name for row in there]
    return ", ".join(sorted(names)) or place
