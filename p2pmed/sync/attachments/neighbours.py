"""What other nodes hold, by their own word, also while they are away.

Rule: a peer tells count and sum of the names that it holds, and what changed; where that does not
add up to what is remembered, its list is asked for, page by page. What is remembered lasts
(``Space.LOCAL``), so that a peer that comes back every morning costs a few bytes, and one that
never does is missed after the patience and not after each restart.

A claim is believed for placement, never for deleting a copy (``releasing.py``).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Final

from p2pmed.engine import Instant
from p2pmed.sync.attachments.events import Blame, Staged
from p2pmed.sync.attachments.messages import AskShelf, ShelfHead, ShelfPage
from p2pmed.sync.attachments.shares import Shares
from p2pmed.sync.attachments.step import Step
from p2pmed.values import Mutable, field
from p2pmed.world import Disk, Space

HELD: Final = b"files.held"
"""Before a device's key and a file's name: it says that it holds it."""
SEEN: Final = b"files.seen"
"""Before a device's key: when it was last connected, by this node's wall clock."""
FILES_MAX: Final = 65_536
"""Files that a node knows: twenty a day for nine years."""
REMEMBERED_MAX: Final = 256
"""Nodes whose shelves are remembered; the longest away is forgotten first."""
ASK_AGAIN_MS: Final = 5_000
ASK_AGAIN_MS_MAX: Final = 600_000
"""Between two lists from a peer whose sums never fit."""
GRACE_MS: Final = 600_000
"""After a start everybody may come back before anybody is missed."""
READ_ROWS: Final = 4_096
NEVER_ASKED: Final = Instant(0)


class Neighbour(Mutable):
    """One other node."""

    files: dict[bytes, None] = field(default_factory=dict)
    sum: int = 0
    """Exclusive or of the names in ``files``."""
    linked: bool = False
    seen_ms: int = 0
    room: int = 0
    pressed: bool = False
    leaves_out: frozenset[bytes] = frozenset()
    """Authors whose logs it does not follow, as it last said: their files are not for it."""
    fresh: dict[bytes, None] | None = None
    """A list that is being told, page by page."""
    ask_at: Instant = NEVER_ASKED
    """No list is asked for before."""
    wait_ms: int = ASK_AGAIN_MS


class Neighbours:
    """All other nodes that ever told what they hold."""

    def __init__(
        self, disk: Disk, wall_ms: Callable[[], int], patience_ms: int, shares: Shares
    ) -> None:
        self._disk, self._wall_ms, self._patience_ms = disk, wall_ms, patience_ms
        self._shares = shares
        self._nodes: dict[bytes, Neighbour] = {}
        self.started: Instant | None = None
        """When this node's engine took its first step."""
        for key, raw in disk.scan(Space.LOCAL, SEEN, SEEN + b"\xff" * 33, limit=REMEMBERED_MAX):
            self._nodes[key[len(SEEN) :]] = Neighbour(seen_ms=int.from_bytes(raw, "big"))
        for node, neighbour in self._nodes.items():
            for file in self._read(node):
                neighbour.files[file] = None
                neighbour.sum ^= int.from_bytes(file, "big")
                shares.came(node, file)

    def __getitem__(self, peer: bytes) -> Neighbour:
        return self._nodes[peer]

    def __len__(self) -> int:
        return len(self._nodes)

    def _read(self, node: bytes) -> Iterator[bytes]:
        prefix = HELD + node
        start, end = prefix, prefix + b"\xff" * 33
        while rows := self._disk.scan(Space.LOCAL, start, end, limit=READ_ROWS):
            yield from (key[len(prefix) :] for key, _ in rows)
            start = rows[-1][0] + b"\x00"

    # --- who is there -----------------------------------------------------------------------

    def up(self, step: Step, peer: bytes) -> None:
        """A channel to ``peer`` opened."""
        while peer not in self._nodes and len(self._nodes) >= REMEMBERED_MAX:
            away = [node for node, each in self._nodes.items() if not each.linked]
            self._forget(step, min(away, key=lambda node: self._nodes[node].seen_ms))
        neighbour = self._nodes.setdefault(peer, Neighbour())
        neighbour.linked, neighbour.fresh = True, None
        neighbour.leaves_out = frozenset()  # it says so again, if it still does
        neighbour.ask_at, neighbour.wait_ms = step.now, ASK_AGAIN_MS
        self._see(step, peer)

    def down(self, step: Step, peer: bytes) -> None:
        """It is gone."""
        if peer in self._nodes:
            self._nodes[peer].linked = False
            self._see(step, peer)

    def _see(self, step: Step, peer: bytes) -> None:
        seen = max(0, self._wall_ms())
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
        return [
            node
            for node, each in self._nodes.items()
            if file in each.files and self.counts(node, now)
        ]

    def having(self, file: bytes) -> list[bytes]:
        """Who holds ``file``, however long away."""
        return [node for node, each in self._nodes.items() if file in each.files]

    def sources(self, file: bytes) -> list[bytes]:
        """Who holds ``file`` and can be asked for it."""
        return [node for node, each in self._nodes.items() if each.linked and file in each.files]

    # --- what they say ----------------------------------------------------------------------

    def on_head(self, step: Step, peer: bytes, head: ShelfHead) -> list[bytes] | None:
        """The files about which something changed; ``None``: all may be looked at again."""
        neighbour = self._nodes[peer]
        eased = (neighbour.pressed, neighbour.room > 0) != (head.pressed, head.room > 0)
        neighbour.room, neighbour.pressed = head.room, head.pressed
        self._change(step, peer, head.held, head.gone)
        if neighbour.fresh is not None:
            if len(neighbour.fresh) < FILES_MAX:
                neighbour.fresh.update(dict.fromkeys(head.held))
            for file in head.gone:
                neighbour.fresh.pop(file, None)
        told = (head.count, int.from_bytes(head.sum, "big"))
        if told == (len(neighbour.files), neighbour.sum):
            neighbour.wait_ms = ASK_AGAIN_MS
        elif step.now >= neighbour.ask_at:  # also if a page was lost on its way
            neighbour.fresh = {}
            neighbour.ask_at = Instant(step.now + neighbour.wait_ms)
            neighbour.wait_ms = min(2 * neighbour.wait_ms, ASK_AGAIN_MS_MAX)
            step.say(peer, AskShelf(after=b""))
        return None if eased else [*head.held, *head.gone]

    def on_page(self, step: Step, peer: bytes, page: ShelfPage) -> list[bytes]:
        """The files about which something changed, once the list is whole."""
        neighbour = self._nodes[peer]
        if neighbour.fresh is None:
            return []
        if list(page.files) != sorted(set(page.files)) or (page.more and not page.files):
            step.effects.append(Blame(peer, "a list of attachments out of order"))
            return []
        neighbour.fresh.update(dict.fromkeys(page.files))
        if page.more and len(neighbour.fresh) < FILES_MAX:
            neighbour.ask_at = Instant(step.now + neighbour.wait_ms)
            step.say(peer, AskShelf(after=page.files[-1]))
            return []
        fresh, neighbour.fresh = neighbour.fresh, None
        held = tuple(file for file in fresh if file not in neighbour.files)
        gone = tuple(file for file in neighbour.files if file not in fresh)
        self._change(step, peer, held, gone)
        return [*held, *gone]

    def _change(
        self, step: Step, node: bytes, held: Iterable[bytes], gone: Iterable[bytes]
    ) -> None:
        neighbour = self._nodes[node]
        before = neighbour.sum, len(neighbour.files)
        for file in held:
            if file not in neighbour.files and len(neighbour.files) < FILES_MAX:
                neighbour.files[file] = None
                neighbour.sum ^= int.from_bytes(file, "big")
                self._shares.came(node, file)
                self._disk.stage(Space.LOCAL, HELD + node + file, b"")
        for file in gone:
            if file in neighbour.files:
                del neighbour.files[file]
                neighbour.sum ^= int.from_bytes(file, "big")
                self._shares.came(node, file, -1)
                self._disk.stage(Space.LOCAL, HELD + node + file, None)
        if before != (neighbour.sum, len(neighbour.files)):
            step.effects.append(Staged())
