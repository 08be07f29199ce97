"""What a replacement laptop still waits for: the lost one's records, and its rights.

Until the records have come, it knows no card or patient, and must not call them false or unknown.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.errors import Locked
from p2pmed.identity.sealing import public_key_id
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.successors import SUCCEED, awaiting_successor, succession_refs
from p2pmed.node.home.recovery_words import taken_over
from p2pmed.node.joining.mesh_settlement import own_replacement
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.maintenance.findings import NodeFinding
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort


class AwaitedRecords:
    """Tracks whether a replacement laptop still waits for the lost one's records.

    A home is a replacement by its kit, or by the recovery words that were entered.
    """

    def __init__(self, node: NodePort) -> None:
        self._node = node
        self._has_kit = bool(own_replacement(node.sessions.folder).ledger)
        self._lost_keys = taken_over(node.sessions.folder)
        self._is_over = not (self._has_kit or self._lost_keys)

    @property
    def is_waiting(self) -> bool:
        """Whether the lost laptop's records have yet to come."""
        self._is_over = self._is_over or self._have_come()
        return not self._is_over

    @property
    def is_loss_unrecorded(self) -> bool:
        """Whether it has the recovery words of a laptop that is unknown here, or not revoked.

        Only the revocation leaves the gap that says what may be missing.
        """
        if not self._lost_keys or succession_refs(self._node.state(), self._node.key):
            return False
        members = MEMBER_TABLE.scan(self._node.state())
        ended = (row for key, row in members if row.revoked or key == self._node.key)
        return not {public_key_id(row.box_key) for row in ended}.issuperset(self._lost_keys)

    def _have_come(self) -> bool:
        core = self._node.inner.core
        if core.component(SyncTimes).received_ms:
            return True
        if self._has_kit:  # it continues the village's ledger once it has executed all of it
            if core.home is None or core.ledgers.succession.is_orphaned(core.home.ledger):
                return False
            # A county lists the revocation first, and the succession after it.
            return not core.by_need.is_on or bool(succession_refs(core.overlay.state(), core.me))
        members = MEMBER_TABLE.scan(core.overlay.state())
        return any(public_key_id(row.box_key) in self._lost_keys for _, row in members)


def replacement_findings(node: NodePort) -> Iterator[NodeFinding]:
    """Warn a replacement laptop that its records have not come, or that it is no successor yet."""
    if node.desk.asking.awaits_records:
        says = say("this laptop replaces a lost one, whose records have not arrived yet")
        do = say("connect to the county, or carry a drive there and back; meanwhile ask patients")
        yield NodeFinding("county", "records_awaited", "warn", says, do)
    elif old := unrevoked_predecessor(node):
        says = say("this laptop has the recovery words of another, which is not revoked yet")
        do = say(
            "if that one is lost, ask the county to run `p2pmed revoke {0} --reason "
            "key_compromised`, and then `p2pmed replace {0} {1}`",
            old.hex()[:8],
            node.key.hex()[:8],
        )
        yield NodeFinding("county", "not_successor", "warn", says, do)
    elif old := _without_successor(node):
        says = say("this laptop reads a lost one's records, but cannot yet do all that it could")
        do = say(
            "ask whoever revoked the old one to run `p2pmed replace {0} {1}`",
            old.hex()[:8],
            node.key.hex()[:8],
        )
        yield NodeFinding("county", "not_successor", "warn", says, do)


def unrevoked_predecessor(node: NodePort) -> bytes:
    """A device of this place whose recovery words were entered here, and which still counts."""
    boxes = taken_over(node.sessions.folder)
    own = member(node.state(), node.key) if boxes else None
    rows = MEMBER_TABLE.scan(node.state()) if own else ()
    theirs = ((key, e) for key, e in rows if key != node.key and public_key_id(e.box_key) in boxes)
    return next((key for key, e in theirs if own and e.place == own.place and not e.revoked), b"")


def _without_successor(node: NodePort) -> bytes:
    """A revoked device of this place whose recovery words were entered here; or empty."""
    with suppress(Locked):
        if len(boxes := node.sessions._boxes()) > 1 and node.desk.knows(SUCCEED, 1):
            return awaiting_successor(node.state(), node.key, boxes)
    return b""
