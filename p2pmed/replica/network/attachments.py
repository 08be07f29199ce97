"""Replicate attachments: tell their engine which files are wanted, and carry out its effects.

Rule: a file that an ``attachment.add`` tells of is noted in the commit that stores the entry, so
that none is forgotten; one that an ``attachment.drop`` names is deleted if that word counts. What
came by a block or a snapshot and not as an entry is found by a slow walk over the certified state.
However many files there are, none is forgotten or deleted to make room for another.
A node without files (``None``) says and hears nothing of attachments.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Final

from p2pmed.engine import DeadlineReached, Instant, earliest_deadline
from p2pmed.gossip import events as gossip
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.files import FILE_TABLE, AttachmentAdd, AttachmentDrop
from p2pmed.mesh.programs import PROGRAM
from p2pmed.replica import events
from p2pmed.replica.attachments import events as attached
from p2pmed.replica.attachments.engine import AttachmentEngine
from p2pmed.replica.attachments.messages import (
    AttachmentMessage,
    FileBytes,
    Keep,
    RequestBytes,
    RequestKeep,
    RequestShelf,
    ShelfHead,
    ShelfPage,
)
from p2pmed.replica.attachments.placement import AttachmentPolicy
from p2pmed.replica.attachments.routes import Sites
from p2pmed.replica.attachments.shares import Wish
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import LinkUp
from p2pmed.wire import codec
from p2pmed.wire.codec import NonNegativeInt, Wire
from p2pmed.world import Disk, Space, World, rows_under

WANTED: Final = b"files.want"
"""Before a file's name: an entry told of it."""
AUTHOR: Final = b"files.author"
"""Before a file's name: the device that added it. Homes of version 0.1 lack it."""
DROPPED: Final = b"files.dropped"
"""Before a file's name: an entry drops it, and no start has found it gone yet."""
ADD, DROP = "attachment.add", "attachment.drop"
WALK_MS: Final = 1_000
WALK_PAUSE_MS: Final = 3_600_000
"""The walk takes a second for each 256th of the files, and begins again after an hour."""
WALK_PARTS: Final = 32
"""So many of these parts are read in one step if they are empty: each step wakes the node."""


def is_told(disk: Disk, file: bytes) -> bool:
    """Whether an entry on ``disk`` tells of ``file``, and nobody deleted it since."""
    return disk.get(Space.LOCAL, WANTED + file) is not None


class _Wanted(Wire):
    size: NonNegativeInt
    copies: NonNegativeInt


class AttachmentDriver(Component):
    """Drives the attachments' engine.

    ``final()`` is the certified state, if there is a ledger; ``provisional()`` what counts now.
    """

    messages = (
        # All names of files are sorted; or some are noted on the disk.
        MessageType(RequestShelf, price=256),
        MessageType(ShelfHead, price=128),
        MessageType(RequestKeep, price=16),
        # Few bytes of files are read for one peer at a time.
        *(MessageType(each, price=0) for each in (ShelfPage, RequestBytes, FileBytes, Keep)),
    )

    def __init__(
        self,
        *,
        me: bytes,
        world: World,
        registry: Registry,
        policy: AttachmentPolicy,
        files: attached.Files | None,
        final: Callable[[], Readable | None],
        provisional: Callable[[], Readable],
        is_far: Callable[[bytes], bool],
        sites: Sites,
        reported_of: Callable[[bytes], Collection[bytes] | None],
        gets_plain_of: Callable[[bytes, bytes], bool],
        is_behind_line: Callable[[bytes], bool],
    ) -> None:
        self._me, self._disk, self._registry = me, world.disk, registry
        self._final, self._provisional = final, provisional
        self._walked, self._step_ms = 0, WALK_MS
        self._walk_at: Instant | None = None
        self.engine: AttachmentEngine | None = None
        if files is None:
            return
        self.engine = AttachmentEngine(
            me=me,
            disk=world.disk,
            wall_ms=world.clock.wall_ms,
            entropy=world.entropy,
            policy=policy,
            scratch=files.scratch(),
            held=files.each_held(),
            wanted=self._read(),
            disk_space=files.room(),
            is_far=is_far,
            sites=sites,
            reported_of=reported_of,
            gets_plain_of=gets_plain_of,
            is_behind_line=is_behind_line,
        )
        self._walk_at = Instant(world.clock.now() + WALK_MS)

    def _read(self) -> Iterator[tuple[bytes, Wish]]:
        """What was wanted when the node was stopped."""
        for file, raw in rows_under(self._disk, Space.LOCAL, WANTED):
            row = codec.decode(raw, _Wanted)
            author = self._disk.get(Space.LOCAL, AUTHOR + file) or b""
            yield file, Wish(row.size, row.copies, author)

    @property
    def deadline(self) -> Instant | None:
        """The engine's, or the next step of the walk."""
        return earliest_deadline(self.engine.deadline, self._walk_at) if self.engine else None

    def receive(self, effects: StepEffects, peer: bytes, message: AttachmentMessage) -> None:
        """Give the engine a peer's message."""
        self.run(effects, attached.Received(peer, message))

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """Tell the engine."""
        self.run(effects, attached.PeerUp(up.peer))

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Tell the engine."""
        self.run(effects, attached.PeerDown(peer))

    def on_deadline(self, effects: StepEffects) -> None:
        """Let the engine act on time."""
        if self.engine is None:
            return
        if effects.due(self._walk_at):
            self._walk(effects)
        if effects.due(self.engine.deadline):
            self.run(effects, DeadlineReached())

    def run(self, effects: StepEffects, event: attached.AttachmentEvent) -> None:
        """Step the engine, and carry out what it asks, in order."""
        if self.engine is None:
            return
        for effect in self.engine.step(event, effects.now):
            match effect:
                case attached.Say(peer, message):
                    effects.send(peer, message, control=False, idle=True)
                case attached.Work():
                    effects.effects.append(events.FileWork(effect))
                case attached.Staged():
                    effects.staged = True
                case attached.Grown(file):
                    effects.notify(events.FileGrown(file))
                case attached.Answer(request, error):
                    effects.effects.append(events.Reply(request, error=error))
                case attached.Blame(peer, reason):
                    effects.drop(peer, reason)

    # --- which files are wanted ---------------------------------------------------------------

    def note(self, effects: StepEffects, entries: Sequence[Entry]) -> None:
        """Entries are being stored in this turn's commit: note the files that they tell of."""
        if self.engine is None:
            return
        for entry in entries:
            if entry.kind not in (ADD, DROP):
                continue
            body = self._registry.body(entry)
            if isinstance(body, AttachmentAdd):
                self._want(effects, body.file, Wish(body.size, body.copies, entry.author))
            elif isinstance(body, AttachmentDrop):
                self._drop_later(effects, body.file)

    def leaves_out(self, effects: StepEffects, announced: gossip.LeavesOut) -> None:
        """A peer, or this node, follows the logs of some authors no further."""
        self.run(effects, attached.LeavesOut(announced.peer or self._me, announced.authors))

    def _want(self, effects: StepEffects, file: bytes, wish: Wish) -> None:
        assert self.engine is not None
        known = self.engine.wanted.get(file)
        author = known.author if known and known.author else wish.author
        row = _Wanted(size=wish.size, copies=wish.copies)
        self._disk.stage(Space.LOCAL, WANTED + file, codec.encode(row))
        self._disk.stage(Space.LOCAL, AUTHOR + file, author)
        event = attached.Wanted(file, wish.size, wish.copies, author)
        effects.when_durable(lambda later: self.run(later, event))

    def _drop_later(self, effects: StepEffects, file: bytes) -> None:
        self._disk.stage(Space.LOCAL, DROPPED + file, b"")

        def then(later: StepEffects) -> None:
            self._delete_if_dropped(later, file)

        effects.when_durable(then)

    def start(self, effects: StepEffects) -> None:
        """Finish the deletions that a stop or a power cut interrupted."""
        if self.engine is None:
            return
        for file, _ in list(rows_under(self._disk, Space.LOCAL, DROPPED)):
            is_here = file in self.engine.held or file in self.engine.wanted
            if not (is_here and self._delete_if_dropped(effects, file)):
                self._disk.stage(Space.LOCAL, DROPPED + file, None)
                effects.staged = True

    def _delete_if_dropped(self, effects: StepEffects, file: bytes) -> bool:
        rows = [row for _, row in FILE_TABLE.scan(self._provisional(), file)]
        is_dropped = bool(rows) and all(row.dropped for row in rows)  # by all who added it
        if is_dropped:
            self._unwant(effects, file)
        return is_dropped

    def _unwant(self, effects: StepEffects, file: bytes) -> None:
        self._disk.stage(Space.LOCAL, WANTED + file, None)
        self._disk.stage(Space.LOCAL, AUTHOR + file, None)
        self._disk.stage(Space.LOCAL, PROGRAM + file, None)
        effects.staged = True
        self.run(effects, attached.Unwanted(file))

    def look_up(self, effects: StepEffects, files: Iterable[bytes]) -> None:
        """Want those of these files that only the certified state tells of, as after a snapshot."""
        if self.engine is not None and (state := self._final()) is not None:
            for file in files:
                self._compare(effects, state, file)

    def walk_again(self, effects: StepEffects) -> None:
        """A snapshot has replaced the state: go through all of its files without pauses."""
        if self.engine is not None:
            self._walked, self._walk_at, self._step_ms = 0, effects.now, 1

    def _walk(self, effects: StepEffects) -> None:
        """Walk on, up to the first part that has a file."""
        state, wait_ms = self._final(), 0
        for _ in range(WALK_PARTS):
            first = bytes([self._walked])
            self._walked = (self._walked + 1) % 256
            wait_ms += self._step_ms if self._walked else WALK_PAUSE_MS
            self._step_ms = self._step_ms if self._walked else WALK_MS
            self._walk_at = Instant(effects.now + wait_ms)
            if state is None or self._compare(effects, state, first) or not self._walked:
                return

    def _compare(self, effects: StepEffects, state: Readable, first: bytes) -> bool:
        """Compare the files whose names begin so with what is wanted; whether there are any."""
        assert self.engine is not None
        announced: dict[bytes, Wish] = {}
        for key, row in FILE_TABLE.scan(state, first):
            file, author = (first + key)[:32], (first + key)[32:]
            before = announced.get(file, Wish(row.size, 0, author))
            if not row.dropped:
                before = Wish(before.size, max(before.copies, row.copies), before.author)
            announced[file] = before
        for file, wish in announced.items():
            known = self.engine.wanted.get(file)
            if wish.copies and (known is None or not known.author):
                self._want(effects, file, wish)
                effects.staged = True
            elif not wish.copies and (known is not None or file in self.engine.held):
                self._unwant(effects, file)  # perhaps power was cut before it was deleted
        return bool(announced)
