"""Tell the attachments' engine which devices are a county's, and which a village's."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.kinds.registry import Member
from p2pmed.mesh.files import may_be_encrypted
from p2pmed.mesh.membership import member
from p2pmed.node.core.anchors.tracking import COUNTY_ROLES
from p2pmed.sync.attachments.routes import Sites
from p2pmed.sync.attachments.shares import Wish

if TYPE_CHECKING:
    from p2pmed.node.core.replica import Replica


class MemberSites(Sites):
    """Answers by the devices' credentials."""

    def __init__(self, node: Replica) -> None:
        self._node = node
        self._has_patients = bool(node.registry.opening)

    def _member(self, device: bytes) -> Member | None:
        node = self._node
        chain = node.identity.chain if device == node.me else node.links.get(device)
        if chain:
            return node.moves.placed(device, node.trust.opener(chain, device))
        if not device or node.is_placing:
            return None
        return node.moves.placed(device, member(node.overlay.state(), device))

    def is_county(self, device: bytes) -> bool:
        """Whether a device is a county's or a hospital's."""
        known = self._member(device)
        return known is not None and not COUNTY_ROLES.isdisjoint(known.roles)

    def is_foreign(self, device: bytes, wish: Wish) -> bool:
        """Whether ``device`` is a village's, and this is an encrypted file of another place."""
        if not self._may_be_encrypted(wish) or self.is_county(device):
            return False
        own, author = self._member(device), self._member(wish.author)
        return own is None or author is None or own.place != author.place

    def _may_be_encrypted(self, wish: Wish) -> bool:
        """``node.files`` are for every member, and are copied as their program asks."""
        return may_be_encrypted(wish.size) and self._has_patients
