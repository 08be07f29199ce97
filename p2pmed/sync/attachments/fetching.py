"""Getting files from peers: piece by piece, each chunk checked before it is written.

Rules:

* The tail comes first; it proves itself by the file's name, and every chunk by the tail.
* One piece is under way from each peer. Its length follows the line: what takes over a second
  is halved, down to 4 KiB, so that a record that is written meanwhile hardly waits.
* Chunks come from all who hold the file at once, those that a reader waits for first.
* After a cut, a kill or a lost line the part is checked and gone on with. A peer is asked for the
  next chunk when the last is written, so at most one from each is sent again.

Failure table: a sender of what does not fit its hash is not asked for that file again in this
fetch; a silent one is left alone for a while; where nobody is left, the caller is told.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

from p2pmed.engine import Instant, earliest
from p2pmed.errors import LocalProtocolError
from p2pmed.sync.attachments.events import Answer, Blame, Grown
from p2pmed.sync.attachments.messages import AskBytes, FileBytes
from p2pmed.sync.attachments.neighbours import Neighbours
from p2pmed.sync.attachments.step import Jobs, Step
from p2pmed.values import Mutable, field
from p2pmed.wire.chunks import (
    CHUNK_BYTES,
    chunk_count,
    chunk_hash,
    is_tail,
    span,
    split_tail,
    stored_bytes,
)
from p2pmed.wire.hashing import HASH_BYTES

FETCHES_MAX: Final = 8
PIECE_BYTES: Final = (4 * 1024, CHUNK_BYTES)
FIRST_PIECE_BYTES: Final = 16 * 1024
SLOW_MS, FAST_MS = 1_000, 250
"""An answer that takes longer halves the next piece; a quicker one doubles it."""
TIMEOUT_MS: Final = 20_000
"""Four kilobytes behind a full queue of records on a bad line."""
TIRED_MS_MIN: Final = 1_000
TIRED_MS_MAX: Final = 300_000
NOBODY_MS: Final = 5_000
"""How long somebody who holds the file may be gone before who waits is told."""
TAIL: Final = -1


class _Ask(Mutable):
    """A chunk, or the tail, that comes from one peer in pieces."""

    file: bytes
    index: int
    offset: int
    length: int
    at: Instant
    buffer: bytearray = field(default_factory=bytearray)


class _Fetch(Mutable):
    """One file on its way."""

    file: bytes
    size: int
    since: Instant
    """When somebody was last there to ask."""
    requests: list[int] = field(default_factory=list)
    """Who waits for it here; empty for a copy that others want."""
    first: int = 0
    """The chunk that a reader waits for."""
    leaves: list[bytes] = field(default_factory=list)
    missing: dict[int, None] = field(default_factory=dict)
    """Chunks that are neither here nor asked for."""
    refused: dict[bytes, None] = field(default_factory=dict)
    """Peers that gave what does not fit."""
    open: bool = False
    writing: int = 0

    def next_index(self) -> int:
        """The missing chunk that serves a reader best."""
        for index in range(self.first, min(self.first + 64, len(self.leaves))):
            if index in self.missing:
                return index
        return next(iter(self.missing))


class Fetching:
    """All files on their way to this node. ``whole(step, file, size)`` is told of each."""

    def __init__(
        self, neighbours: Neighbours, jobs: Jobs, whole: Callable[[Step, bytes, int], None]
    ) -> None:
        self._neighbours, self._jobs, self._whole = neighbours, jobs, whole
        self._fetches: dict[bytes, _Fetch] = {}
        self._asks: dict[bytes, _Ask] = {}
        """By peer."""
        self._piece: dict[bytes, int] = {}
        self._tired: dict[bytes, Instant] = {}
        """Peers that did not answer, and until when they are left alone."""
        self._rest_ms: dict[bytes, int] = {}
        """How long that was; doubled until the peer answers."""

    def __contains__(self, file: bytes) -> bool:
        return file in self._fetches

    def __len__(self) -> int:
        return len(self._fetches)

    @property
    def reserved(self) -> int:
        """Bytes of room that these files take."""
        return sum(stored_bytes(fetch.size) for fetch in self._fetches.values())

    @property
    def deadline(self) -> Instant | None:
        """When an answer is overdue, a peer may be asked again, or waiting ends."""
        if not self._asks and not self._fetches:
            return None
        overdue = [Instant(ask.at + TIMEOUT_MS) for ask in self._asks.values()]
        rested = self._tired.values() if self._fetches else ()
        alone = [Instant(fetch.since + NOBODY_MS) for fetch in self._fetches.values()]
        return earliest(*overdue, *rested, *alone)

    def progress(self, file: bytes) -> tuple[int, int] | None:
        """Chunks that are here, and all; ``None`` if the file is not on its way."""
        fetch = self._fetches.get(file)
        if fetch is None:
            return None
        total = chunk_count(fetch.size)
        under_way = sum(1 for ask in self._asks.values() if ask.file == file and ask.index != TAIL)
        return (total - len(fetch.missing) - under_way if fetch.leaves else 0), total

    # --- beginning and ending -----------------------------------------------------------------

    def start(
        self, step: Step, file: bytes, size: int, *, request: int | None = None, first: int = 0
    ) -> None:
        """Fetch a file, or let one more wait for it. Raises ``LocalProtocolError``: too many."""
        fetch = self._fetches.get(file)
        if fetch is None:
            if len(self._fetches) >= FETCHES_MAX:
                raise LocalProtocolError(f"{FETCHES_MAX} attachments are being fetched already")
            fetch = self._fetches[file] = _Fetch(file=file, size=size, since=step.now)
            self._begin(step, fetch)
        if request is not None:
            fetch.requests.append(request)
            fetch.first = first

    def prefer(self, file: bytes, first: int) -> None:
        """Ask for chunk ``first`` and what follows it before others."""
        if file in self._fetches:
            self._fetches[file].first = first

    def _begin(self, step: Step, fetch: _Fetch) -> None:
        file, size = fetch.file, fetch.size
        self._jobs.ask(step, lambda files: files.begin(file, size), partial(self._begun, fetch))

    def _begun(self, fetch: _Fetch, step: Step, result: Any) -> None:
        if self._failed(step, fetch, result):
            return
        tail, missing = result
        fetch.leaves = split_tail(tail)
        fetch.missing = dict.fromkeys(missing if tail else (TAIL,))
        fetch.open = True
        step.effects.append(Grown(fetch.file))
        self._end_or_go_on(step, fetch)

    def _failed(self, step: Step, fetch: _Fetch, result: Any) -> bool:
        """Whether the disk failed, or nobody wants the file any more."""
        if self._fetches.get(fetch.file) is not fetch:
            return True
        if isinstance(result, Exception):
            self.stop(step, fetch.file, result)
            return True
        return False

    def stop(self, step: Step, file: bytes, error: Exception | None) -> None:
        """Give a file up, or say that it is whole; what is here of it stays for the next time."""
        fetch = self._fetches.pop(file, None)
        if fetch is None:
            return
        for peer in [peer for peer, ask in self._asks.items() if ask.file == file]:
            del self._asks[peer]
        step.effects += [Answer(request, error) for request in fetch.requests]
        step.effects.append(Grown(file))

    def _end_or_go_on(self, step: Step, fetch: _Fetch) -> None:
        under_way = any(ask.file == fetch.file for ask in self._asks.values())
        if fetch.missing or fetch.writing or under_way:
            self.pump(step)
            return
        fetch.open = False
        file = fetch.file
        self._jobs.ask(step, lambda files: files.finish(file), partial(self._finished, fetch))

    def _finished(self, fetch: _Fetch, step: Step, result: Any) -> None:
        if not self._failed(step, fetch, result):
            self._whole(step, fetch.file, fetch.size)
            self.stop(step, fetch.file, None)

    # --- asking -------------------------------------------------------------------------------

    def pump(self, step: Step) -> None:
        """Ask every peer that has something for us and nothing to do."""
        for fetch in sorted(self._fetches.values(), key=lambda each: not each.requests):
            if not fetch.open:
                fetch.since = step.now
                continue
            sources = self._sources(fetch)
            if sources:
                fetch.since = step.now
            for peer in sources:
                if not fetch.missing:
                    break
                if peer not in self._asks and peer not in self._tired:
                    self._ask(step, fetch, peer)

    def _sources(self, fetch: _Fetch) -> list[bytes]:
        holders = self._neighbours.sources(fetch.file)
        return [peer for peer in holders if peer not in fetch.refused]

    def _ask(self, step: Step, fetch: _Fetch, peer: bytes) -> None:
        index = fetch.next_index() if fetch.leaves else TAIL
        del fetch.missing[index]
        if index == TAIL:
            offset, length = fetch.size, HASH_BYTES * chunk_count(fetch.size)
        else:
            offset, length = span(fetch.size, index)
        self._asks[peer] = _Ask(fetch.file, index, offset, length, step.now)
        self._ask_piece(step, peer)

    def _ask_piece(self, step: Step, peer: bytes) -> None:
        ask = self._asks[peer]
        ask.at = step.now
        done = len(ask.buffer)
        length = min(self._piece.get(peer, FIRST_PIECE_BYTES), ask.length - done)
        step.say(peer, AskBytes(file=ask.file, offset=ask.offset + done, length=length))

    # --- what comes ---------------------------------------------------------------------------

    def on_bytes(self, step: Step, peer: bytes, answer: FileBytes) -> None:
        """A piece came; one that nobody waits for any more is forgotten."""
        ask = self._asks.get(peer)
        if ask is None or (ask.file, ask.offset + len(ask.buffer)) != (answer.file, answer.offset):
            return
        fetch = self._fetches[ask.file]
        if len(answer.data) > ask.length - len(ask.buffer):
            step.effects.append(Blame(peer, "more of an attachment than was asked for"))
            return
        if not answer.data:
            self._refuse(step, fetch, peer)
            return
        self._rest_ms.pop(peer, None)
        self._measure(peer, step.now - ask.at)
        ask.buffer += answer.data
        if len(ask.buffer) < ask.length:
            self._ask_piece(step, peer)
        else:
            self._check(step, fetch, peer, ask)

    def _measure(self, peer: bytes, took_ms: int) -> None:
        piece, (least, most) = self._piece.get(peer, FIRST_PIECE_BYTES), PIECE_BYTES
        if took_ms > SLOW_MS:
            self._piece[peer] = max(least, piece // 2)
        elif took_ms < FAST_MS:
            self._piece[peer] = min(most, piece * 2)

    def _check(self, step: Step, fetch: _Fetch, peer: bytes, ask: _Ask) -> None:
        content = bytes(ask.buffer)
        if ask.index == TAIL:
            good = is_tail(fetch.file, fetch.size, content)
        else:
            good = chunk_hash(content) == fetch.leaves[ask.index]
        if not good:
            self._refuse(step, fetch, peer)
            return
        ask.at = step.now
        fetch.writing += 1
        file, offset = fetch.file, ask.offset
        self._jobs.ask(
            step,
            lambda files: files.write(file, offset, content),
            partial(self._written, fetch, peer, ask),
        )

    def _written(self, fetch: _Fetch, peer: bytes, ask: _Ask, step: Step, result: Any) -> None:
        """Only now ``peer`` is asked for more: what a kill can lose of it is one chunk."""
        if self._failed(step, fetch, result):
            return
        fetch.writing -= 1
        fetch.missing.pop(ask.index, None)  # given back meanwhile: the disk is slow
        if self._asks.get(peer) is ask:
            del self._asks[peer]
        if ask.index == TAIL:
            fetch.open = False
            self._begin(step, fetch)  # it tells which chunks an earlier try left here
            return
        step.effects.append(Grown(fetch.file))
        self._end_or_go_on(step, fetch)

    def _refuse(self, step: Step, fetch: _Fetch, peer: bytes) -> None:
        """``peer`` does not have the file, or not as it was."""
        fetch.refused[peer] = None
        self._give_back(peer)
        self.pump(step)

    def _give_back(self, peer: bytes) -> None:
        ask = self._asks.pop(peer, None)
        if ask is not None:
            self._fetches[ask.file].missing[ask.index] = None

    # --- time ---------------------------------------------------------------------------------

    def peer_gone(self, step: Step, peer: bytes) -> None:
        """What it was asked for is asked of others."""
        self._give_back(peer)
        for table in (self._tired, self._rest_ms, self._piece):
            table.pop(peer, None)
        self.pump(step)

    def on_deadline(self, step: Step) -> None:
        """Go on without who does not answer; end what nobody can give."""
        for peer in [peer for peer, ask in self._asks.items() if step.now - ask.at >= TIMEOUT_MS]:
            self._give_back(peer)
            rest = min(2 * self._rest_ms.get(peer, TIRED_MS_MIN), TIRED_MS_MAX)
            self._rest_ms[peer], self._tired[peer] = rest, Instant(step.now + rest)
            self._piece[peer] = PIECE_BYTES[0]
        for peer in [peer for peer, until in self._tired.items() if until <= step.now]:
            del self._tired[peer]
        self.pump(step)
        self._end_lonely(step, [*self._fetches.values()])

    def _end_lonely(self, step: Step, fetches: Sequence[_Fetch]) -> None:
        for fetch in fetches:
            if step.now - fetch.since >= NOBODY_MS:
                error = LocalProtocolError(
                    "nobody in reach can give this attachment whole",
                    hint="it is fetched when who holds it is connected: `p2pmed attach status`",
                )
                self.stop(step, fetch.file, error)
