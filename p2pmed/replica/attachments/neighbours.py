"""What other nodes hold, by their own word, also while they are away.

Rule: a peer tells count and sum of the names that it holds, and what changed; where that does not
add up to what is remembered, its list is asked for, page by page. What is remembered lasts
(``Space.LOCAL``), so that a peer that comes back every morning costs a few bytes, and one that
never does is missed after the patience and not after each restart.

A claim is believed for placement, never for deleting a copy (``eviction.py``).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sized
from itertools import islice
from typing import Final

from p2pmed.engine import Instant
from p2pmed.replica.attachments.events import Blame, Listed, Staged
from p2pmed.replica.attachments.messages import RequestShelf, ShelfHead, ShelfPage
from p2pmed.replica.attachments.name_tables import ByName, names_in
from p2pmed.replica.attachments.shares import Shares
from p2pmed.replica.attachments.step import Step
from p2pmed.values import MutableStruct
from p2pmed.world import Disk, Space, rows_under

HELD: Final = b"files.held"
"""Before a device's key and a file's name: it says that it holds it."""
SEEN: Final = b"files.seen"
"""Before a device's key: when it was last connected, by this node's wall clock."""
_HOLDER: Final = b"h"
"""In the scratch rows, before a file's name and a device's key: ``HELD`` the other way round."""
UNKNOWN_MAX: Final = 65_536
"""A peer is believed to hold so many files more than this node knows of."""
REMEMBERED_MAX: Final = 256
"""Nodes whose shelves are remembered; the longest away is forgotten first."""
REQUEST_AGAIN_MS: Final = 5_000
REQUEST_AGAIN_MS_MAX: Final = 600_000
"""Between two lists from a peer whose sums never fit."""
GRACE_MS: Final = 600_000
"""After a start everybody may come back before anybody is missed."""
COMPARED_MAX: Final = 2_048
"""Remembered names that one page is compared with."""
NEVER_REQUESTED: Final = Instant(0)


class Neighbour(MutableStruct):
    """One other node."""

    files: ByName[None]
    linked: bool = False
    seen_ms: int = 0
    room: int = 0
    pressed: bool = False
    leaves_out: frozenset[bytes] = frozenset()
    """Authors whose logs it does not follow, as it last said: their files are not for it."""
    listed: bytes | None = None
    """Up to which name its list was told, while pages are awaited."""
    ask_at: Instant = NEVER_REQUESTED
    """No list is asked for before."""
    wait_ms: int = REQUEST_AGAIN_MS


class Neighbours:
    """All other nodes that ever told what they hold."""

    def __init__(
        self,
        disk: Disk,
        wall_ms: Callable[[], int],
        patience_ms: int,
        shares: Shares,
        *,
        scratch: Disk,
        wanted: Sized,
    ) -> None:
        self._disk, self._wall_ms, self._patience_ms = disk, wall_ms, patience_ms
        self._shares, self._scratch, self._wanted = shares, scratch, wanted
        self._nodes: dict[bytes, Neighbour] = {}
        self.started: Instant | None = None
        """When this node's engine took its first step."""
        for key, raw in disk.scan(Space.LOCAL, SEEN, SEEN + b"\xff" * 33, limit=REMEMBERED_MAX):
            node = key[len(SEEN) :]
            files = names_in(disk, HELD + node)
            self._nodes[node] = Neighbour(files, seen_ms=int.from_bytes(raw, "big"))
            for file in files.found():
                scratch.stage(Space.LOCAL, _HOLDER + file + node, b"")
                shares.came(node, file)

    def __getitem__(self, peer: bytes) -> Neighbour:
        return self._nodes[peer]

    def __len__(self) -> int:
        return len(self._nodes)

    # --- who is there -----------------------------------------------------------------------

    def _remember(self, step: Step, peer: bytes) -> Neighbour:
        while peer not in self._nodes and len(self._nodes) >= REMEMBERED_MAX:
            away = [node for node, each in self._nodes.items() if not each.linked]
            self._forget(step, min(away, key=self._worth))
        return self._nodes.setdefault(peer, Neighbour(names_in(self._disk, HELD + peer)))

    def up(self, step: Step, peer: bytes) -> None:
        """A channel to ``peer`` opened."""
        neighbour = self._remember(step, peer)
        neighbour.linked, neighbour.listed = True, None
        neighbour.leaves_out = frozenset()  # it says so again, if it still does
        neighbour.ask_at, neighbour.wait_ms = step.now, REQUEST_AGAIN_MS
        self._see(step, peer, self._wall_ms())

    def _worth(self, node: bytes) -> tuple[bool, int]:
        """A long list is forgotten last: it would not fit one commit."""
        return len(self._nodes[node].files) > UNKNOWN_MAX, self._nodes[node].seen_ms

    def down(self, step: Step, peer: bytes) -> None:
        """It is gone."""
        if peer in self._nodes:
            self._nodes[peer].linked = False
            self._see(step, peer, self._wall_ms())

    def _see(self, step: Step, peer: bytes, time_ms: int) -> None:
        seen = max(0, time_ms)
        self._nodes[peer].seen_ms = seen
        self._disk.stage(Space.LOCAL, SEEN + peer, seen.to_bytes(8, "big"))
        step.effects.append(Staged())

    def _forget(self, step: Step, node: bytes) -> None:
        self._change(step, node, (), tuple(self._nodes[node].files))
        self._disk.stage(Space.LOCAL, SEEN + node, None)
        del self._nodes[node]

    def counts(self, node: bytes, now: Instant) -> bool:
        """Whether what ``node`` holds counts: it is here, or not away for too long."""
        neighbour = self._nodes[node]
        if neighbour.linked or self.started is None or now - self.started < GRACE_MS:
            return True
        return self._wall_ms() - neighbour.seen_ms < self._patience_ms

    def linked(self) -> list[bytes]:
        """Who is connected."""
        return [node for node, each in self._nodes.items() if each.linked]

    def holders(self, file: bytes, now: Instant) -> list[bytes]:
        """Who holds ``file`` and counts."""
        return [node for node in self.having(file) if self.counts(node, now)]

    def having(self, file: bytes) -> list[bytes]:
        """Who holds ``file``, however long away."""
        return [node for node, _ in rows_under(self._scratch, Space.LOCAL, _HOLDER + file)]

    def sources(self, file: bytes) -> list[bytes]:
        """Who holds ``file`` and can be asked for it."""
        return [node for node in self.having(file) if self._nodes[node].linked]

    # --- what they say ----------------------------------------------------------------------

    def on_head(self, step: Step, peer: bytes, head: ShelfHead) -> list[bytes] | None:
        """The files about which something changed; ``None``: all may be looked at again."""
        neighbour = self._nodes[peer]
        eased = (neighbour.pressed, neighbour.room > 0) != (head.pressed, head.room > 0)
        neighbour.room, neighbour.pressed = head.room, head.pressed
        self._change(step, peer, head.held, head.gone)
        announced = (head.count, int.from_bytes(head.sum, "big"))
        if announced == (len(neighbour.files), neighbour.files.sum):
            neighbour.wait_ms = REQUEST_AGAIN_MS
        elif step.now >= neighbour.ask_at:  # also if a page was lost on its way
            neighbour.listed = b""
            neighbour.ask_at = Instant(step.now + neighbour.wait_ms)
            neighbour.wait_ms = min(2 * neighbour.wait_ms, REQUEST_AGAIN_MS_MAX)
            step.say(peer, RequestShelf(after=b""))
        return None if eased else [*head.held, *head.gone]

    def on_page(self, step: Step, peer: bytes, page: ShelfPage) -> list[bytes]:
        """The files about which something changed, among the names that the page spans."""
        neighbour = self._nodes[peer]
        after, files = neighbour.listed, page.files
        if after is None:
            return []
        if list(files) != sorted(set(files)) or (page.more and not files):
            step.effects.append(Blame(peer, "a list of attachments out of order"))
            return []
        if files and files[0] <= after:
            return []  # the answer to an earlier question
        known = list(islice(neighbour.files.after(after), COMPARED_MAX))
        ends = [*(files[-1:] if page.more else ()), *known[COMPARED_MAX - 1 :]]
        end, announced, remembered = min(ends, default=None), frozenset(files), frozenset(known)
        held = [f for f in files if f not in remembered and (end is None or f <= end)]
        gone = [f for f in known if f not in announced and (end is None or f <= end)]
        self._change(step, peer, held, gone)
        neighbour.listed = None if self._is_full(neighbour) and held else end
        if neighbour.listed is not None:
            neighbour.ask_at = Instant(step.now + neighbour.wait_ms)
            step.say(peer, RequestShelf(after=neighbour.listed))
        return [*held, *gone]

    def on_list(self, step: Step, listed: Listed, author_of: Callable[[bytes], bytes]) -> None:
        """Take a list that came by drive, unless a line or another drive has told of later."""
        neighbour = self._remember(step, listed.holder)
        if neighbour.linked or listed.time_ms < neighbour.seen_ms:
            return
        before = {file for file in neighbour.files if author_of(file) in listed.authors}
        self._change(step, listed.holder, sorted(listed.files), sorted(before - listed.files))
        # A clock that was ahead must not make all later lists look old.
        self._see(step, listed.holder, min(listed.time_ms, self._wall_ms()))

    def _is_full(self, neighbour: Neighbour) -> bool:
        return len(neighbour.files) >= len(self._wanted) + UNKNOWN_MAX

    def _change(
        self, step: Step, node: bytes, held: Iterable[bytes], gone: Iterable[bytes]
    ) -> None:
        neighbour = self._nodes[node]
        files = neighbour.files
        before = files.sum, len(files)
        for file in held:
            if file not in files and not self._is_full(neighbour):
                files[file] = None
                self._shares.came(node, file)
                self._scratch.stage(Space.LOCAL, _HOLDER + file + node, b"")
        for file in gone:
            if file in files:
                del files[file]
                self._shares.came(node, file, -1)
                self._scratch.stage(Space.LOCAL, _HOLDER + file + node, None)
        if before != (files.sum, len(files)):
            step.effects.append(Staged())
