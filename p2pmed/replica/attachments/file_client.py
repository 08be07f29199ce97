"""Getting files from peers: piece by piece, each chunk checked before it is written.

Rules:

* The tail comes first; it proves itself by the file's name, and every chunk by the tail.
* A few pieces are under way from each peer, as many bytes as fill its line (``window.py``).
* Chunks come from all of the best holders at once (``routes.py``), a reader's chunks first.
* After a cut, a kill or a lost line the part is checked and gone on with. Only unwritten chunks
  are sent again: one from each peer on a LAN, and up to four on a slow line.

Failure table: a sender of what does not fit its hash is not asked for that file again in this
fetch; a silent one is left alone for a while; where nobody is left, the caller is told.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from itertools import filterfalse
from typing import Any, Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import Unavailable
from p2pmed.limits import FAR_BULK_MS
from p2pmed.replica.attachments.events import Answer, Blame, Grown
from p2pmed.replica.attachments.messages import FileBytes, RequestBytes
from p2pmed.replica.attachments.neighbours import Neighbours
from p2pmed.replica.attachments.routes import Need, Routes
from p2pmed.replica.attachments.step import Jobs, Step
from p2pmed.replica.attachments.window import (
    FIRST_WINDOW_BYTES,
    PIECE_BYTES_MIN,
    PIECES_MAX,
    WINDOW_BYTES_MAX,
    Window,
)
from p2pmed.sentences import say
from p2pmed.values import MutableStruct, Value, field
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
TIMEOUT_MS: Final = 20_000
"""For a near holder's next answer, which may wait behind a full queue of records."""
TIRED_MS_MIN: Final = 1_000
TIRED_MS_MAX: Final = 300_000
NOBODY_MS: Final = 5_000
"""How long somebody who holds the file may be gone before who waits is told."""
NOBODY: Final = say("nobody in reach can give this attachment whole")
TAIL: Final = -1


class _ChunkRequest(MutableStruct, eq=False):
    """A chunk, or the tail, that comes from one peer in pieces."""

    file: bytes
    index: int
    offset: int
    length: int
    buffer: bytearray
    gaps: list[tuple[int, int]]
    """Offsets and lengths that are still to be requested."""
    is_relayed: bool
    """Whether the peer has to fetch it first."""
    received: int = 0


class _Piece(Value):
    """A request that is not answered yet."""

    ask: _ChunkRequest
    length: int
    at: Instant
    requested: int
    """Bytes that were on request from the peer then, with these."""


class _Source(MutableStruct):
    """What is under way from one peer."""

    active_at: Instant
    """Its last answer, or the first request after a pause."""
    window: Window = field(default_factory=Window)
    asks: list[_ChunkRequest] = field(default_factory=list)
    """Until they are written."""
    pieces: dict[tuple[bytes, int], _Piece] = field(default_factory=dict)
    """By file and offset."""

    @property
    def requested(self) -> int:
        return sum(piece.length for piece in self.pieces.values())

    @property
    def is_full(self) -> bool:
        free = self.window.bytes - self.requested
        return len(self.pieces) >= PIECES_MAX or free < PIECE_BYTES_MIN

    @property
    def takes_chunk(self) -> bool:
        fits = self.requested + self.window.piece(CHUNK_BYTES) <= WINDOW_BYTES_MAX
        return fits and not self.is_full and len(self.asks) < self.window.chunks


class _Fetch(MutableStruct):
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
    no_relays: dict[bytes, None] = field(default_factory=dict)
    """Peers that do not hold it, and could not get it."""
    unwritten: set[int] = field(default_factory=set)
    need: Need = Need.COPY
    open: bool = False

    def next_index(self) -> int:
        """The missing chunk that serves a reader best."""
        for index in range(self.first, min(self.first + 64, len(self.leaves))):
            if index in self.missing:
                return index
        return next(iter(self.missing))


class Fetching:
    """All files on their way to this node. ``whole(step, file, size)`` is told of each."""

    def __init__(
        self,
        neighbours: Neighbours,
        routes: Routes,
        jobs: Jobs,
        whole: Callable[[Step, bytes, int], None],
    ) -> None:
        self._neighbours, self._routes, self._jobs, self._whole = neighbours, routes, jobs, whole
        self._fetches: dict[bytes, _Fetch] = {}
        self._sources: dict[bytes, _Source] = {}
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
        if not self._fetches:
            return None
        overdue = self._overdue_at().values()
        rested = self._tired.values()
        alone = [Instant(fetch.since + NOBODY_MS) for fetch in self._fetches.values()]
        return earliest_deadline(*overdue, *rested, *alone)

    def progress(self, file: bytes) -> tuple[int, int] | None:
        """Chunks that are here, and all; ``None`` if the file is not on its way."""
        fetch = self._fetches.get(file)
        if fetch is None:
            return None
        total = chunk_count(fetch.size)
        return (total - len(fetch.unwritten) if fetch.leaves else 0), total

    def has_piece(self, file: bytes, offset: int, length: int) -> bool:
        """Whether these bytes of a file that is on its way are checked and written."""
        fetch = self._fetches[file]
        if not fetch.open or not fetch.leaves:
            return False
        ends = {offset // CHUNK_BYTES, (offset + length - 1) // CHUNK_BYTES}
        return offset >= fetch.size or fetch.unwritten.isdisjoint(ends)

    def _overdue_at(self) -> dict[bytes, Instant]:
        """When each peer that owes an answer counts as silent."""
        found = {}
        for peer, source in self._sources.items():
            if source.pieces:
                is_slow = self._routes.is_far(peer) or any(e.is_relayed for e in source.asks)
                found[peer] = Instant(source.active_at + (FAR_BULK_MS if is_slow else TIMEOUT_MS))
        return found

    # --- beginning and ending -----------------------------------------------------------------

    def start(
        self, step: Step, file: bytes, size: int, *, request: int | None = None, first: int = 0
    ) -> None:
        """Fetch a file, or let one more wait for it. Raises ``Unavailable``: too many."""
        fetch = self._fetches.get(file)
        if fetch is None:
            if len(self._fetches) >= FETCHES_MAX:
                raise Unavailable(f"{FETCHES_MAX} attachments are being fetched already")
            fetch = self._fetches[file] = _Fetch(file=file, size=size, since=step.now)
            self._begin(step, fetch)
        if request is not None:
            fetch.requests.append(request)
            fetch.first, fetch.need = first, max(fetch.need, Need.READER)

    def relay(self, step: Step, file: bytes, size: int, offset: int) -> bool:
        """Fetch a file for a peer that waits at ``offset``; whether there is a way to it."""
        fetch = self._fetches.get(file) or _Fetch(file=file, size=size, since=step.now)
        if not self._best(fetch, Need.RELAY):
            if fetch.requests:  # a neighbour may have a way for the reader here
                fetch.need = Need.READER
            return False
        self.start(step, file, size)
        fetch = self._fetches[file]
        fetch.need = Need.RELAY
        if offset < size and not fetch.requests:
            fetch.first = offset // CHUNK_BYTES
        return True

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
        fetch.unwritten, fetch.open = set(fetch.missing), True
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
        if file not in self._fetches:
            return
        for peer in self._sources:
            self._give_back(peer, file)
        fetch = self._fetches.pop(file)
        step.effects += [Answer(request, error) for request in fetch.requests]
        step.effects.append(Grown(file))

    def _end_or_go_on(self, step: Step, fetch: _Fetch) -> None:
        self.pump(step)
        if fetch.unwritten:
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
        """Fill the window of every peer that has something for us."""
        for peer in self._sources:
            self._request_pieces(step, peer)
        for fetch in sorted(self._fetches.values(), key=lambda each: each.need is Need.COPY):
            peers = self._best(fetch, fetch.need) if fetch.open else []
            if peers or not fetch.open:
                fetch.since = step.now
            for peer in filterfalse(self._tired.__contains__, peers):
                source = self._sources.setdefault(peer, _Source(step.now))
                while fetch.missing and source.takes_chunk:
                    self._send_request(step, fetch, peer)

    def _best(self, fetch: _Fetch, need: Need) -> list[bytes]:
        """The best peers that may still give the file; silent ones only if there is no other."""
        silent: list[bytes] = []
        for group in self._routes.choices(fetch.file, need):
            peers = [peer for peer in group if self._may_give(fetch, peer)]
            if any(peer not in self._tired for peer in peers):
                return peers
            silent += peers
        return silent

    def _may_give(self, fetch: _Fetch, peer: bytes) -> bool:
        if peer in fetch.refused:
            return False
        return peer not in fetch.no_relays or fetch.file in self._neighbours[peer].files

    def _send_request(self, step: Step, fetch: _Fetch, peer: bytes) -> None:
        index = fetch.next_index() if fetch.leaves else TAIL
        del fetch.missing[index]
        if index == TAIL:
            offset, length = fetch.size, HASH_BYTES * chunk_count(fetch.size)
        else:
            offset, length = span(fetch.size, index)
        is_relayed = fetch.file not in self._neighbours[peer].files
        gaps = [(offset, length)]
        request = _ChunkRequest(
            fetch.file, index, offset, length, bytearray(length), gaps, is_relayed
        )
        self._sources[peer].asks.append(request)
        self._request_pieces(step, peer)

    def _request_pieces(self, step: Step, peer: bytes) -> None:
        source = self._sources[peer]
        if not source.pieces:
            source.active_at = step.now
        for request in source.asks:
            while request.gaps and not source.is_full:
                offset, left = request.gaps.pop()
                length = source.window.piece(min(left, CHUNK_BYTES))
                if length < left:
                    request.gaps.append((offset + length, left - length))
                piece = _Piece(request, length, step.now, source.requested + length)
                source.pieces[request.file, offset] = piece
                step.say(peer, RequestBytes(file=request.file, offset=offset, length=length))

    # --- what comes ---------------------------------------------------------------------------

    def on_bytes(self, step: Step, peer: bytes, answer: FileBytes) -> None:
        """A piece came; one that nobody waits for any more is forgotten."""
        source, key = self._sources.get(peer), (answer.file, answer.offset)
        if source is None or key not in source.pieces:
            return
        piece, fetch = source.pieces[key], self._fetches[answer.file]
        request, start = piece.ask, answer.offset - piece.ask.offset
        if start + len(answer.data) > request.length:
            step.effects.append(Blame(peer, "more of an attachment than was asked for"))
            return
        if not answer.data:
            (fetch.no_relays if request.is_relayed else fetch.refused)[peer] = None
            self._give_back(peer, request.file)
            self.pump(step)
            return
        del source.pieces[key]
        self._rest_ms.pop(peer, None)
        source.active_at = step.now
        source.window.answered(step.now, step.now - piece.at, piece.requested)
        # The late answer to a request that was given up may have another length.
        data = answer.data[: piece.length]
        if len(data) < piece.length:
            request.gaps.append((answer.offset + len(data), piece.length - len(data)))
        request.buffer[start : start + len(data)] = data
        request.received += len(data)
        if request.received == request.length:
            self._check(step, fetch, peer, request)
        self.pump(step)

    def _check(self, step: Step, fetch: _Fetch, peer: bytes, request: _ChunkRequest) -> None:
        content = bytes(request.buffer)
        if request.index == TAIL:
            good = is_tail(fetch.file, fetch.size, content)
        else:
            good = chunk_hash(content) == fetch.leaves[request.index]
        if not good:
            fetch.refused[peer] = fetch.missing[request.index] = None
            self._give_back(peer, request.file)
            return
        file, offset = fetch.file, request.offset
        self._jobs.ask(
            step,
            lambda files: files.write(file, offset, content),
            partial(self._written, fetch, peer, request),
        )

    def _written(
        self, fetch: _Fetch, peer: bytes, request: _ChunkRequest, step: Step, result: Any
    ) -> None:
        if self._failed(step, fetch, result):
            return
        fetch.unwritten.discard(request.index)
        if peer in self._sources and request in self._sources[peer].asks:
            self._sources[peer].asks.remove(request)
        if request.index == TAIL:
            fetch.open = False
            self._begin(step, fetch)  # it tells which chunks an earlier try left here
            return
        step.effects.append(Grown(fetch.file))
        self._end_or_go_on(step, fetch)

    def _give_back(self, peer: bytes, file: bytes | None = None) -> None:
        """Expect no more of ``file``, or of any file, from ``peer``."""
        source = self._sources[peer]
        for request in [each for each in source.asks if file in (None, each.file)]:
            source.asks.remove(request)
            if request.received < request.length:  # else it is being written
                self._fetches[request.file].missing[request.index] = None
        source.pieces = {key: e for key, e in source.pieces.items() if e.ask in source.asks}

    # --- time ---------------------------------------------------------------------------------

    def peer_gone(self, step: Step, peer: bytes) -> None:
        """What it was asked for is asked of others."""
        if peer in self._sources:
            self._give_back(peer)
        for table in (self._tired, self._rest_ms, self._sources):
            table.pop(peer, None)
        self.pump(step)

    def on_deadline(self, step: Step) -> None:
        """Go on without who does not answer; end what nobody can give."""
        for peer in [peer for peer, at in self._overdue_at().items() if at <= step.now]:
            for request in self._sources[peer].asks:
                self._fetches[request.file].no_relays[peer] = None
            self._give_back(peer)
            rest = min(2 * self._rest_ms.get(peer, TIRED_MS_MIN), TIRED_MS_MAX)
            self._rest_ms[peer], self._tired[peer] = rest, Instant(step.now + rest)
            window = self._sources[peer].window
            window.bytes = min(window.bytes, FIRST_WINDOW_BYTES)
        for peer in [peer for peer, until in self._tired.items() if until <= step.now]:
            del self._tired[peer]
        self.pump(step)
        self._end_lonely(step, [*self._fetches.values()])

    def _end_lonely(self, step: Step, fetches: Sequence[_Fetch]) -> None:
        for fetch in fetches:
            if step.now - fetch.since >= NOBODY_MS:
                error = Unavailable(
                    NOBODY,
                    hint=say("connect a computer that has it; if none has, attach it again"),
                )
                self.stop(step, fetch.file, error)
