"""Whether a restored device has fetched what it wrote after its backup.

An insurer's journal is one chain, which a restored device must not continue from its old end.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.ledger.author_log import is_accounts_log
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES

if TYPE_CHECKING:
    from p2pmed.ledger.logs import AuthorLogs
    from p2pmed.ledger.transaction import Entry, LogKey
    from p2pmed.replica.interface import Core

RESTORED: Final = b"restored"
"""Row of ``Space.LOCAL``: this home was restored, and is not known to have caught up since."""
TAKEN_IN: Final = b"database taken in"
"""Row of ``Space.LOCAL``: the incarnation in which a restored seat has read its database."""


def has_caught_up(core: Core) -> bool:
    """Whether this device has held all that a connected one held: a county's, if one is known.

    Once is enough: while people work, two devices seldom hold the same at any given moment.
    """
    members = dict(MEMBER_TABLE.scan(core.overlay.state()))
    has_county = any("county" in row.roles and not row.revoked for row in members.values())
    peers = (members.get(each.peer) for each in core.gossip.peers() if each.was_in_step)
    return any(row and not (has_county and COUNTY_ROLES.isdisjoint(row.roles)) for row in peers)


def accounts_logs(logs: AuthorLogs, device: bytes, *, backwards: bool) -> list[Iterator[Entry]]:
    """The entries of each accounts log of a device; the oldest log comes first."""

    def entries(log_key: LogKey) -> Iterator[Entry]:
        numbers = range(logs.next_seq(log_key))
        return filter(None, (logs.entry(log_key, n) for n in numbers[:: -1 if backwards else 1]))

    author_logs = (log.key for log in logs.of_author(device) if is_accounts_log(log.key))
    firsts = filter(None, (logs.entry(log_key, 0) for log_key in author_logs))
    return [entries(each.log_key) for each in sorted(firsts, key=lambda each: each.envelope.hlc)]
