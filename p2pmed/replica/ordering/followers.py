"""The devices that follow a ledger without a vote: which rules they know, and when they were heard.

Rule: a follower announces its rules by ``mesh.ready``, as a validator does. The ledger refuses that
for lack of a seat, in every edition; so the validators read it from the follower's log.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.membership import member
from p2pmed.mesh.rule_changes import READY
from p2pmed.mesh.seats import is_barred_from_voting, validator_keys
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.world import Space, World

LATELY_MS: Final = 7 * DAY_MS
"""New rules wait for a follower that was connected, or has written, within this time."""
SEARCHED: Final = 1_024
"""Entries at the end of a log among which an announcement counts."""
LAST_SEEN_PREFIX: Final = b"heard."
"""Before a device's key in ``Space.LOCAL``: when it was last connected, by this node's clock."""
_NOTE_MS: Final = DAY_MS // 24


class Followers:
    """Reads the logs; it stores only when a peer was connected."""

    def __init__(self, world: World, logs: AuthorLogs, links: Collection[bytes]) -> None:
        self._disk, self._clock = world.disk, world.clock
        self._logs, self._links = logs, links

    def note(self, device: bytes) -> None:
        """Remember that a device is connected. The row is written with the next commit."""
        if abs((now := self._clock.wall_ms()) - self._connected_ms(device)) > _NOTE_MS:
            self._disk.stage(Space.LOCAL, LAST_SEEN_PREFIX + device, now.to_bytes(8, "big"))

    def _connected_ms(self, device: bytes) -> int:
        return int.from_bytes(self._disk.get(Space.LOCAL, LAST_SEEN_PREFIX + device) or b"", "big")

    def announcement(self, device: bytes) -> Entry | None:
        """A device's newest ``mesh.ready``."""
        found = (
            entry
            for author_log in self._logs.of_author(device)
            for entry in self._logs.of_kinds(
                author_log.key,
                max(0, author_log.next_seq - SEARCHED),
                author_log.next_seq,
                (READY,),
            )
        )
        return max(found, key=lambda entry: entry.envelope.hlc, default=None)

    def rules_of(self, device: bytes) -> tuple[bytes, ...]:
        """The rules that a device has announced, newest first."""
        body = entry.envelope.body if (entry := self.announcement(device)) else []
        return tuple(body[0]) if body and isinstance(body[0], list | tuple) else ()

    def of(self, home: LocalLedger) -> dict[bytes, bool]:
        """The ledger's followers, each with whether it was heard lately.

        A device follows the ledger that its newest entry was written for. One that has written for
        none may only be reading this one.
        """
        newest: dict[bytes, Entry] = {}
        for author_log in self._logs:
            if (
                entry := self._logs.entry(author_log.key, author_log.next_seq - 1)
                if author_log.next_seq
                else None
            ):
                known = newest.setdefault(entry.author, entry)
                newest[entry.author] = max(known, entry, key=lambda each: each.envelope.hlc)
        state, since, found = home.chain.state, self._clock.wall_ms() - LATELY_MS, {}
        for device in sorted(newest.keys() - {*validator_keys(home.epoch)}):
            last, row = newest[device].envelope, member(state, device)
            if row is None or row.revoked or is_barred_from_voting(state, device):
                continue
            if last.ledger == home.ledger or not (last.ledger or "county" in row.roles):
                heard_ms = max(last.wall, self._connected_ms(device))
                found[device] = device in self._links or heard_ms > since
        return found
