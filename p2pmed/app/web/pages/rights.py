"""What this device may write: a page offers nothing that is refused."""

from __future__ import annotations

from p2pmed.mesh.colleagues import has_role_for
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.node.node import Node


def may_write(node: Node, kind: str) -> bool:
    """Whether one of this device's roles may write ``kind``."""
    return has_role_for(node.state(), node.key, node.inner.core.registry.find(kind, 1))


def members_with(node: Node, *roles: str) -> dict[bytes, str]:
    """The names of the other devices that have one of ``roles``, by their keys."""
    return {
        key: row.name
        for key, row in MEMBER_TABLE.scan(node.state())
        if key != node.key and not row.revoked and not set(roles).isdisjoint(row.roles)
    }


def place_named(node: Node, place: str) -> str:
    """A place by the names of its clinics and pharmacies, or as it is written."""
    there = {key: row for key, row in MEMBER_TABLE.scan(node.state()) if row.place == place}
    working = [key for key, row in there.items() if not row.revoked]
    # An insurer often has the county's place, and neither treats patients nor keeps goods.
    caring = [key for key in working if {*there[key].roles} != {"insurer"}]
    return ", ".join(sorted({*map(node.desk.clinic_name, caring or working or there)})) or place
