"""What this device may write, and what its place wrote: a page offers nothing that is refused."""

from __future__ import annotations

from typing import Final

from p2pmed.identity.roles import Role
from p2pmed.mesh.membership import MEMBERS, member
from p2pmed.node.node import Node

TREATING: Final = frozenset({Role.CLINIC, Role.HOSPITAL})
OVERSEEING: Final = frozenset({Role.COUNTY, Role.INSURER})


def is_of_here(node: Node, device: bytes) -> bool:
    """Whether ``device`` is this one, or stands in the same place."""
    own, other = (member(node.state(), key) for key in (node.key, device))
    return device == node.key or bool(own and other and own.place and own.place == other.place)


def desk_of(node: Node) -> str:
    """The page on which the work of this device's roles begins."""
    own = _roles(node)
    if own and own.isdisjoint(TREATING):
        if Role.PHARMACY in own:
            return "/dispense"
        if oversees(node):
            return "/county"
    return "/today"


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


def place_named(node: Node, place: str) -> str:
    """A place by the names of its devices, or as it is written."""
    names = [row.name for _, row in MEMBERS.scan(node.state()) if row.place == place]
    return ", ".join(sorted(names)) or place
