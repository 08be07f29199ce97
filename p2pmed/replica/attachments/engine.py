"""The attachments of one node: what it holds, takes, gives, drops and checks.

It conducts ``neighbours.py`` (who holds what), ``file_client.py`` (getting a file),
``file_server.py`` (handing out and checking), ``eviction.py`` (deleting) and ``copies.py`` (who
should hold). Event in, effects out, one deadline; whatever touches files is an effect
(``events.Work``).

Failure table:

================================  ==========================================================
a message is lost                 heads are told again each minute, questions time out
a power cut, a kill               whole files are there; parts are checked and gone on with
a rotten chunk                    found by the scrub, or by its receiver: fetched again
the disk is full                  the file is given up, and no more are taken for others
all holders are away              a reader is told; copies wait
a holder never comes back         after the patience it does not count, and another takes over
a node leaves an author's log out its copy no longer counts, and goes once others hold enough
one member floods the mesh        it displaces its own files (``shares.py``)
two want to drop the same file    see ``eviction.py``
================================  ==========================================================
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import partial
from itertools import filterfalse, islice
from typing import Any, Final

from p2pmed.engine import DeadlineReached, Entropy, Instant, earliest_deadline
from p2pmed.errors import REQUEST_ERRORS, Invalid, NotFound, Unavailable
from p2pmed.replica.attachments import events
from p2pmed.replica.attachments.copies import Copies
from p2pmed.replica.attachments.events import (
    Answer,
    AttachmentEffect,
    AttachmentEvent,
    Blame,
    Grown,
)
from p2pmed.replica.attachments.eviction import Releasing
from p2pmed.replica.attachments.file_client import FETCHES_MAX, Fetching
from p2pmed.replica.attachments.file_server import Giving
from p2pmed.replica.attachments.messages import (
    CHANGES_MAX,
    AttachmentMessage,
    FileBytes,
    Keep,
    RequestBytes,
    RequestKeep,
    RequestShelf,
    ShelfHead,
    ShelfPage,
)
from p2pmed.replica.attachments.name_tables import ByName, names_in, sizes_in
from p2pmed.replica.attachments.placement import AttachmentPolicy
from p2pmed.replica.attachments.routes import Sites
from p2pmed.replica.attachments.shares import SPARE, Wish
from p2pmed.replica.attachments.step import Jobs, Step
from p2pmed.replica.attachments.window import PIECES_MAX
from p2pmed.wire.chunks import stored_bytes
from p2pmed.world import Disk

LOOK_MS: Final = 50
LOOK_FILES: Final = 256
"""Files looked at in one go: some milliseconds."""
LOOK_MAX: Final = 4_096
"""Files that wait to be looked at; for more, all are gone through."""
ANNOUNCE_MS: Final = 250
REPEAT_MS, RELOOK_MS = 60_000, 600_000
"""How often a head is told again, and all files are looked at: somebody may be away for good."""
SPACE_CHECK_MS: Final = 30_000
"""How long somebody who adds a file waits for others to take some over."""
SPACE_REQUESTS_MAX: Final = 64
RELAYS_MAX: Final = FETCHES_MAX - 2
"""No file is relayed while so many are fetched: the rest is for readers here."""


class AttachmentEngine:
    """See the module's docstring.

    ``held`` are the whole files on the disk when it starts, ``wanted`` those that were wanted.
    Their tables are rows of ``scratch``: there is no limit to their number. A peer that ``is_far``
    is told an unchanged head only every ``RELOOK_MS``.
    """

    def __init__(
        self,
        *,
        me: bytes,
        disk: Disk,
        wall_ms: Callable[[], int],
        entropy: Entropy,
        policy: AttachmentPolicy,
        scratch: Disk,
        held: Iterable[tuple[bytes, int]],
        wanted: Iterable[tuple[bytes, Wish]],
        disk_space: int,
        is_far: Callable[[bytes], bool] = lambda _: False,
        sites: Sites,
        reported_of: Callable[[bytes], Collection[bytes] | None] = lambda peer: None,
        gets_plain_of: Callable[[bytes, bytes], bool] = lambda peer, author: False,
        is_behind_line: Callable[[bytes], bool] = lambda peer: False,
    ) -> None:
        self.me, self._is_far = me, is_far
        self.policy = policy
        self.held = sizes_in(scratch, b"s")
        self.held.update(held)
        self.rotten = 0
        """Files found rotten since the start."""
        self.used = sum(stored_bytes(size) for _, size in self.held.pairs())
        """Bytes that whole files take here."""
        self._disk_space = disk_space
        self._jobs = Jobs()
        self.copies = Copies(
            me=me,
            held=self.held,
            wanted=wanted,
            disk=disk,
            scratch=scratch,
            wall_ms=wall_ms,
            policy=policy,
            is_far=is_far,
            sites=sites,
            reported_of=reported_of,
            gets_plain_of=gets_plain_of,
            is_behind_line=is_behind_line,
        )
        self.neighbours, self.wanted = self.copies.neighbours, self.copies.wanted
        self.fetching = Fetching(self.neighbours, self.copies.routes, self._jobs, self._hold)
        self.only_here = names_in(scratch, b"o")
        """Files that should have several copies, and had only this one when last looked at."""
        self._relayed: dict[bytes, list[RequestBytes]] = {}
        """By peer: its requests for pieces that are still on their way here."""
        self.releasing = Releasing(
            me=me, held=self.held, jobs=self._jobs, entropy=entropy, let_go=self._let_go
        )
        self._look: dict[bytes, None] = {}
        """Files to be looked at: does one need a copy here?"""
        self._swept = b""
        self._sweeps = 0
        """How often the end of all files is still to be reached, from the name ``_swept`` on."""
        self._has_passed = False
        """Whether files may be taken once others have moved to the store."""
        self._measures = 0
        """1 while the disk's room is being asked for, 2 if that is due again."""
        self._look_at: Instant | None = None
        self._news: tuple[dict[bytes, None], dict[bytes, None]] = {}, {}
        """Held and gone since the last head."""
        self._announce_at: Instant | None = None
        self._repeat_at = Instant(0)
        self._giving = Giving(self.held, self._jobs, self._rotted)
        self._awaiting_space: dict[int, tuple[int, Instant]] = {}
        """Requests that wait for room: how much, and until when."""
        self._sought = b""
        """The held file after which something to delete is looked for."""

    # --- what is asked ----------------------------------------------------------------------

    def each_needed(self) -> Iterator[tuple[bytes, int]]:
        """The whole files here that are still wanted, with their sizes, in the order of names."""
        return ((file, size) for file, size in self.held.pairs() if file in self.wanted)

    @property
    def room(self) -> int:
        """Bytes that may still be taken."""
        used = 0 if self.policy.cached else self.used
        left = self.policy.cap_bytes - used - self.fetching.reserved
        return max(0, min(left, self._disk_space - self.fetching.reserved))

    @property
    def pressed(self) -> bool:
        """Whether others should take over some of it: under a tenth is free, or somebody waits."""
        if self.policy.cached:
            return False  # a store that fails must cost no copy
        return bool(self._awaiting_space) or self.room < self.policy.cap_bytes // SPARE

    @property
    def deadline(self) -> Instant | None:
        """The earliest of all that is waited for."""
        return earliest_deadline(
            self._look_at,
            self._announce_at,
            self._repeat_at,
            self._giving.deadline,
            self.fetching.deadline,
            self.releasing.deadline,
            min(until for _, until in self._awaiting_space.values())
            if self._awaiting_space
            else None,
        )

    # --- the core ---------------------------------------------------------------------------

    def step(self, event: AttachmentEvent, now: Instant) -> list[AttachmentEffect]:
        """Take one event; return effects, to be carried out in this order."""
        step = Step(now)
        if self.neighbours.started is None:
            self.neighbours.started = now
            self._repeat_at = Instant(now + REPEAT_MS)
            self._look_again(step, None)
        match event:
            case events.Received() | events.Listed() | events.PeerUp() | events.PeerDown():
                self._about_peer(step, event)
            case events.Done():
                self._jobs.done(step, event)
            case DeadlineReached():
                self._on_deadline(step)
            case events.Wanted(file):
                self.copies.want(event)
                self._look_again(step, (file,))
            case events.LeavesOut(node, authors):
                self.copies.leave_out(node, authors)
            case events.Unwanted(file):
                self._unwant(step, file)
            case events.Added(file, size):
                self._hold(step, file, size)
            case events.Moved(lost):
                for file in filter(self.held.__contains__, lost):
                    self._rotted(step, file, self.held[file])
                self._jobs.ask(step, lambda files: files.room(), self._freed)
            case events.Fetch():
                self._fetch(step, event)
            case events.Prefer(file, first):
                self.fetching.prefer(file, first)
            case events.FreeUpSpace(request, size):
                self._free_up_space(step, request, size)
        self._pass_on(step)
        return step.effects

    def _about_peer(
        self, step: Step, event: events.Received | events.Listed | events.PeerUp | events.PeerDown
    ) -> None:
        match event:
            case events.Received(peer, message):
                self._receive_held(step, peer, message)
            case events.Listed():
                self.neighbours.on_list(step, event, self.copies.author_of)
                self._look_again(step, None)
            case events.PeerUp(peer):
                self.neighbours.up(step, peer)
                step.say(peer, self._head([self.held], (), ()))
                self._look_again(step, None)
            case events.PeerDown(peer):
                self.neighbours.down(step, peer)
                self.fetching.peer_gone(step, peer)
                self._relayed.pop(peer, None)

    def _on_deadline(self, step: Step) -> None:
        now = step.now
        if self._announce_at is not None and self._announce_at <= now:
            self._announce_held(step)
        if self._repeat_at <= now:
            self._repeat_at = Instant(now + REPEAT_MS)
            is_relook = now // RELOOK_MS != (now - REPEAT_MS) // RELOOK_MS
            self._announce_held(
                step, everybody=True, far_too=is_relook or self._announce_at is not None
            )
            if self.copies.moved() or is_relook:
                self._look_again(step, None)
        if self._look_at is not None and self._look_at <= now:
            self._look_some(step)
        self._giving.on_deadline(step)
        self.fetching.on_deadline(step)
        self.releasing.on_deadline(step)
        for request in [name for name, (_, until) in self._awaiting_space.items() if until <= now]:
            del self._awaiting_space[request]
            step.effects.append(Answer(request, self._no_space()))

    # --- what is wanted and held --------------------------------------------------------------

    def _unwant(self, step: Step, file: bytes) -> None:
        """Nobody needs it: the one case in which a last copy goes."""
        self.copies.unwant(file)
        self.fetching.stop(step, file, NotFound("this attachment was deleted"))
        self._let_go(step, file)

    def _hold(self, step: Step, file: bytes, size: int) -> None:
        if file not in self.held:
            self.held[file] = size
            self.used += stored_bytes(size)
            self.copies.came(self.me, file)
            self._changed(step, file, held=True)
        self._measure(step)

    def _let_go(self, step: Step, file: bytes) -> None:
        """Delete what there is of a file here."""
        self._lose(step, file)
        self._jobs.ask(step, lambda files: files.drop(file), lambda then, _: self._measure(then))

    def _lose(self, step: Step, file: bytes) -> None:
        self.releasing.forget(file)
        self.only_here.pop(file, None)
        size = self.held.pop(file, None)
        if size is not None:
            self.used -= stored_bytes(size)
            self.copies.came(self.me, file, -1)
            self._changed(step, file, held=False)

    def _measure(self, step: Step) -> None:
        if not self._measures:
            self._jobs.ask(step, lambda files: files.room(), self._measured_once)
        self._measures = min(2, self._measures + 1)

    def _measured_once(self, step: Step, result: Any) -> None:
        is_stale, self._measures = self._measures > 1, 0
        self._measured(step, result)
        if is_stale:
            self._measure(step)

    def _measured(self, step: Step, result: Any) -> None:
        self._disk_space = result if isinstance(result, int) else 0
        for request, (size, _) in list(self._awaiting_space.items()):
            if self.room >= size:
                del self._awaiting_space[request]
                step.effects.append(Answer(request))
        if self.pressed:
            self._look_at = earliest_deadline(self._look_at, Instant(step.now + LOOK_MS))

    def _freed(self, step: Step, result: Any) -> None:
        self._measured(step, result)
        has_passed, self._has_passed = self._has_passed, False
        self._look_again(step, None if has_passed else ())

    # --- telling ------------------------------------------------------------------------------

    def _changed(self, step: Step, file: bytes, *, held: bool) -> None:
        now_held, now_gone = self._news
        if len(news := now_held if held else now_gone) < LOOK_MAX:  # far more than a head tells
            news[file] = None
        (now_gone if held else now_held).pop(file, None)
        self._announce_at = self._announce_at or Instant(step.now + ANNOUNCE_MS)
        self._look_again(step, (file,))
        step.effects.append(Grown(file))

    def _head(
        self, tables: Sequence[ByName[Any]], held: Iterable[bytes], gone: Iterable[bytes]
    ) -> ShelfHead:
        joined = 0
        for table in tables:
            joined ^= table.sum
        return ShelfHead(
            count=sum(map(len, tables)),
            sum=joined.to_bytes(32, "big"),
            room=self.room,
            pressed=self.pressed,
            held=tuple(held),
            gone=tuple(gone),
        )

    def _announce_held(self, step: Step, *, everybody: bool = False, far_too: bool = True) -> None:
        """Tell peers what is held; one that hears of some authors only, if it concerns those."""
        held, gone = (tuple(changes) for changes in self._news)
        self._news, self._announce_at = ({}, {}), None
        if max(len(held), len(gone)) > CHANGES_MAX:
            held = gone = ()  # the sum does not fit then, and they ask
        head, copies = self._head([self.held], held, gone), self.copies
        linked = self.neighbours.linked()
        for peer in linked if far_too else filterfalse(self._is_far, linked):
            if copies.reported_of(peer) is None:
                step.say(peer, head)
                continue
            came, went = ([*copies.for_peer(peer, files)] for files in (held, gone))
            if came or went or everybody:
                step.say(peer, self._head(copies.shown_to(peer), came, went))

    def _receive_held(self, step: Step, peer: bytes, message: AttachmentMessage) -> None:
        match message:
            case ShelfHead():
                if set(message.held).isdisjoint(message.gone):
                    about = self.neighbours.on_head(step, peer, message)
                    self._look_again(step, about)
                    self.fetching.pump(step)
                else:
                    step.effects.append(Blame(peer, "an attachment both held and gone"))
            case RequestShelf(after):
                step.say(peer, self._giving.page(self.copies.listed_to(peer, after)))
            case ShelfPage():
                self._look_again(step, self.neighbours.on_page(step, peer, message))
                self.fetching.pump(step)
            case RequestBytes():
                self._on_request(step, peer, message)
            case FileBytes():
                self.fetching.on_bytes(step, peer, message)
            case RequestKeep():
                self.releasing.on_request(step, peer, message)
            case Keep():
                self.releasing.on_keep(step, peer, message)

    def _on_request(self, step: Step, peer: bytes, request: RequestBytes) -> None:
        """Give a piece, or fetch its file for a peer that has no other way to it."""
        file, fetching = request.file, self.fetching
        if file in fetching:
            fits = file in self.wanted
        else:
            fits = len(fetching) < RELAYS_MAX and self.copies.has_space(file, self.room)
        if fits and fetching.relay(step, file, self.wanted[file].size, request.offset):
            self._relayed[peer] = [*self._relayed.get(peer, ()), request][-PIECES_MAX:]
        else:
            self._giving.on_request(step, peer, request)

    def _pass_on(self, step: Step) -> None:
        """Answer the relayed requests whose piece has come, or never will."""
        waiting, self._relayed = self._relayed, {}
        for peer, requests in waiting.items():
            for request in requests:
                is_coming = request.file in self.fetching
                if is_coming and not self.fetching.has_piece(
                    request.file, request.offset, request.length
                ):
                    self._relayed.setdefault(peer, []).append(request)
                else:
                    self._giving.on_request(step, peer, request, is_written=is_coming)

    # --- copies -------------------------------------------------------------------------------

    def _look_again(self, step: Step, files: Iterable[bytes] | None) -> None:
        """At ``files``; ``None``: at all."""
        if files is not None and len(self._look) < LOOK_MAX:
            self._look.update((file, None) for file in files if file in self.wanted)
        elif self.wanted:
            self._sweeps = 2 if self._swept else 1
        if self._look or self._sweeps or self._sheds:
            self._look_at = earliest_deadline(self._look_at, Instant(step.now + LOOK_MS))

    def _look_some(self, step: Step) -> None:
        """Look at some files; the others wait for the next time."""
        if self._sweeps and len(self._look) < LOOK_FILES:
            files = list(islice(self.wanted.after(self._swept), LOOK_FILES))
            self._look.update(dict.fromkeys(files))
            self._swept = files[-1] if len(files) == LOOK_FILES else b""
            self._sweeps -= not self._swept
        for file in list(self._look)[:LOOK_FILES]:
            del self._look[file]
            if file not in self.held:
                self._consider(step, file)
            elif self.copies.is_only_here(file, step.now):
                self.only_here[file] = None
            else:
                self.only_here.pop(file, None)
        seeks = self._sheds and self._seek_release(step)
        goes_on = self._look or self._sweeps or seeks
        self._look_at = Instant(step.now + LOOK_MS) if goes_on else None

    def _consider(self, step: Step, file: bytes) -> None:
        """Take a copy of ``file`` if this is the node that should."""
        if (
            self._awaiting_space
            or file in self.fetching
            or not self.copies.may_take(file, self.room)
        ):
            if self.policy.cached and self.neighbours.sources(file):
                self._has_passed = True
            return
        if len(self.fetching) >= FETCHES_MAX // 2:  # the other half is for people
            self._look[file] = None
            return
        if self.copies.lacks(file, step.now):
            self.fetching.start(step, file, self.wanted[file].size)

    @property
    def _sheds(self) -> bool:
        """Whether there may be files here that this node would rather not hold."""
        return self.pressed or bool(self.copies.leaves_out)

    def _seek_release(self, step: Step) -> bool:
        """Find held files that this node can do without; whether more are to be looked at."""
        files = list(islice(self.held.after(self._sought), LOOK_FILES))
        for file in files:
            self._sought = file
            if not self.releasing.may_try(file, step.now):
                continue
            enough, others = self.copies.spared(file, self.room, pressed=self.pressed)
            # Of what is missed afterwards no more goes than must: one file at a time.
            if enough and (enough == self.wanted[file].copies or not len(self.releasing)):
                self.releasing.start(step, file, enough, others)
        if len(files) < LOOK_FILES:
            self._sought = b""
            return False  # once around; it is looked at again when something changes
        return True

    # --- people -------------------------------------------------------------------------------

    def _fetch(self, step: Step, event: events.Fetch) -> None:
        if event.file in self.held:
            step.effects.append(Answer(event.request))
            return
        try:
            self.fetching.start(
                step, event.file, event.size, request=event.request, first=event.first
            )
        except REQUEST_ERRORS as error:
            step.effects.append(Answer(event.request, error))

    def _free_up_space(self, step: Step, request: int, size: int) -> None:
        if self.room >= size:
            step.effects.append(Answer(request))
        elif size > self.policy.cap_bytes or len(self._awaiting_space) >= SPACE_REQUESTS_MAX:
            step.effects.append(Answer(request, self._no_space(size)))
        else:
            self._awaiting_space[request] = size, Instant(step.now + SPACE_CHECK_MS)
            self._announce_at = self._announce_at or step.now
            self._measure(step)

    def _no_space(self, size: int = 0) -> Invalid | Unavailable:
        if self.policy.cached and size > self.policy.cap_bytes:
            return Invalid(
                "this attachment is larger than the room for files that wait for the store",
                hint="raise store_mb in p2pmed.toml",
            )
        if self.policy.cached:
            return Unavailable(
                "no room for this attachment: the disk is full of files that wait for the store",
                hint="see `p2pmed doctor`, or raise store_mb in p2pmed.toml",
            )
        mebibyte = 1024 * 1024
        mine = self.copies.shares.used(self.me, self.me) // mebibyte
        return Unavailable(
            f"no room for this attachment: {self.used // mebibyte} MiB of {self.policy.store_mb} "
            f"are taken, {mine} of them by files added here, and too few others hold copies",
            hint="delete files that nobody needs (`p2pmed attach drop`), connect computers with "
            "room, "
            "free the disk, or raise store_mb in p2pmed.toml",
        )

    # --- rot ----------------------------------------------------------------------------------

    def _rotted(self, step: Step, file: bytes, size: int) -> None:
        """It is a part again, whose good chunks are here: fetching it brings the others only."""
        self.rotten += 1
        self._lose(step, file)
        self._jobs.ask(step, lambda files: files.doubt(file), partial(self._doubted, file, size))

    def _doubted(self, file: bytes, size: int, step: Step, result: Any) -> None:
        if file in self.wanted and len(self.fetching) < FETCHES_MAX:
            self.fetching.start(step, file, size)
