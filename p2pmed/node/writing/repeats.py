"""A request that is repeated books once: forms, ``Idempotency-Key`` over HTTP, and ``--once``.

The note that a request has booked is committed together with each of its transactions, so no power
cut comes between the two. The answer is added afterwards, sealed; a cut, or an erasure, can leave
the note without it. A request that booked nothing leaves no note and may be tried again.

Rows of ``Space.LOCAL``: ``once.`` + name (16) + variant (0 or 16) -> when (8), the digest of the
request (16) and the id of its last transaction (32); ``answer.`` + the same -> the sealed answer.
Of a program's block also: ``once-ids.`` + name + a number (4) -> the ids of one submission, and
``once-open.`` + name while the block has booked and not ended.
Names and digests are keyed by the device's secret.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Sequence
from hashlib import blake2b
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Conflict, DecodeError, Denied, P2pmedError, StorageError
from p2pmed.identity.sealing import derive_hkdf, open_sealed, seal, wrap
from p2pmed.request import changed_request, current_request
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.functions.hooks import Erased
    from p2pmed.ledger.drafts import Draft, LocalRows
    from p2pmed.node.ports import NodePort

NOTES: Final = b"once."
ANSWERS: Final = b"answer."
WRITTEN: Final = b"once-ids."
UNFINISHED: Final = b"once-open."
ID_BYTES: Final = 32
KEPT_MS: Final = 7 * 86_400_000
SWEEP_MS: Final = 3_600_000
DOMAIN: Final = "answer to a request"
NONCE_BYTES: Final = 24
BY_THE_WAY: Final = ("audit.", "index.", "match.")
"""Kinds that reading and searching write, which book nothing."""


class Before(Redacted, kw_only=True):
    """What an earlier request of the same name did."""

    is_same: bool
    """Whether it had the same contents."""
    last: bytes
    """The id of its last transaction; empty if it wrote none."""


class Repeated(Conflict):
    """A request under this key has booked something already."""

    code = "repeated"

    def __init__(self, message: str, *, last: bytes = b"") -> None:
        super().__init__(message)
        self.written = (last,) if last else ()


class UnfinishedRequest(Repeated):
    """A request under this ``once_key`` has written a part, and then failed or was refused."""

    code = "unfinished"

    def __init__(self, written: Sequence[bytes]) -> None:
        super().__init__(say("this was begun before, and did not finish"))
        self.written = tuple(written)
        self.hint = say("check what was saved, and enter only what is missing")


class Attempt:
    """One request while it is served."""

    def __init__(self, node: NodePort, key: bytes, digest: bytes) -> None:
        self.node, self.key, self.digest = node, key, digest
        self.ends: list[bytes] = []
        """Keys of rows that are deleted with the first booking, such as a draft's."""
        self.is_over = False
        self.subjects: dict[bytes, None] = {}
        """Whom or what it wrote about, and whose records it opened."""
        self.submissions: int | None = None
        """How many it has made; ``None`` unless ``Repeats.to_the_end`` follows it."""

    def concerns(self, subject: bytes) -> None:
        """Note a subject, if the calling task works for this request."""
        if subject and current_request().attempt is self:
            self.subjects[subject] = None

    def note(self, last: bytes) -> tuple[bytes, bytes]:
        """The row that says that it has booked."""
        now = self.node.desk.clock.wall_ms().to_bytes(8, "big")
        return NOTES + self.key, now + self.digest + last

    def rows(self, ids: Sequence[bytes]) -> list[tuple[bytes, bytes]]:
        """The rows that are committed with one more submission."""
        rows = [self.note(ids[-1] if ids else b"")]
        if self.submissions is not None:
            self.submissions += 1
            name = WRITTEN + self.key + self.submissions.to_bytes(4, "big")
            rows += ((name, b"".join(ids)), (UNFINISHED + self.key, b"1"))
        return rows

    @property
    def has_booked(self) -> bool:
        """Whether it wrote a transaction."""
        return self.node.desk.disk.get(Space.LOCAL, NOTES + self.key) is not None


_running: Final[dict[bytes, tuple[bytes, asyncio.Event]]] = {}
"""By their keys, which differ from device to device."""


def noting(node: NodePort, drafts: Sequence[Draft], local: LocalRows | None) -> LocalRows | None:
    """``local``, with the note of the request for which ``drafts`` are submitted."""
    attempt = current_request().attempt
    if attempt is None or attempt.is_over or attempt.node is not node or not books(node, drafts):
        return local
    for each in drafts:
        attempt.concerns(each.subject)
    return lambda ids: [
        *(local(ids) if local else ()),
        *attempt.rows(ids),
        *((key, None) for key in attempt.ends),
    ]


def books(node: NodePort, drafts: Sequence[Draft]) -> bool:
    """Whether a submission is what somebody asked for, and not upkeep or the trace of a reading."""
    is_attended = not node.has_medicine or node.sessions._is_attended
    return is_attended and not all(_is_by_the_way(node, each) for each in drafts)


def beside_the_request() -> contextlib.AbstractContextManager[object]:
    """What a ``with`` block saves is not the request's own booking, and so ends no draft.

    The block runs again if the request is repeated.
    """
    return changed_request(attempt=None)


def note_change(node: NodePort) -> None:
    """Count the request as booked, though it has changed something without a transaction."""
    attempt = current_request().attempt
    if attempt and attempt.node is node and not (attempt.is_over or attempt.has_booked):
        for row in attempt.rows(()):
            node.desk.disk.stage(Space.LOCAL, *row)


def _is_by_the_way(node: NodePort, draft: Draft) -> bool:
    if callable(draft.body):
        return False
    return node.inner.core.registry.of(draft.body).name.startswith(BY_THE_WAY)


def erase(erased: Erased) -> None:
    """Delete all kept answers, any of which may tell of the erased patient; the notes stay."""
    if erased.losing_keys:
        for key, _ in list(rows_under(erased.disk, Space.LOCAL, ANSWERS)):
            erased.disk.stage(Space.LOCAL, ANSWERS + key, None)


class Repeats:
    """The requests of the last week that booked something."""

    def __init__(self, node: NodePort) -> None:
        self._node = node
        self._secret = derive_hkdf(node.keys.signing_seed, salt=b"", info=b"p2pmed requests")[:32]
        self._swept_ms = 0

    def digest(self, *parts: bytes) -> bytes:
        """16 bytes that stand for ``parts`` on this device, and tell nothing of them."""
        found = blake2b(key=self._secret, digest_size=16)
        for part in parts:
            found.update(len(part).to_bytes(8, "big"))
            found.update(part)
        return found.digest()

    def running(self, key: bytes) -> tuple[bytes, asyncio.Event] | None:
        """The digest and the end of the request that is being served under ``key``."""
        return _running.get(key)

    def before(self, key: bytes, digest: bytes) -> Before | None:
        """What was booked under ``key``, if anything was."""
        self._sweep()
        raw = self._node.desk.disk.get(Space.LOCAL, NOTES + key)
        return None if raw is None else Before(is_same=raw[8:24] == digest, last=raw[24:])

    def any_under(self, name: bytes) -> bool:
        """Whether anything was booked under a key that begins with ``name``."""
        return next(rows_under(self._node.desk.disk, Space.LOCAL, NOTES + name), None) is not None

    @contextlib.asynccontextmanager
    async def attempt(self, key: bytes, digest: bytes) -> AsyncIterator[Attempt]:
        """Note under ``key`` what the block books. Ask ``running`` and ``before`` first."""
        attempt, ended = Attempt(self._node, key, digest), asyncio.Event()
        _running[key] = digest, ended
        try:
            with changed_request(attempt=attempt):
                yield attempt
        finally:
            attempt.is_over = True
            del _running[key]
            ended.set()

    @contextlib.asynccontextmanager
    async def first(self, key: bytes, digest: bytes) -> AsyncIterator[Attempt]:
        """``attempt``, after one that is being served under ``key``.

        Raises ``Repeated``, or ``Conflict`` if the earlier one had another ``digest``.
        """
        while running := self.running(key):
            await running[1].wait()
        if before := self.before(key, digest):
            if not before.is_same:
                raise Conflict(
                    "nothing was saved: somebody else has used this key for another request",
                    hint="give each request a random key",
                    code="key-reused",
                )
            saved, has_refused = self._written(key)
            if has_refused or self._node.desk.disk.get(Space.LOCAL, UNFINISHED + key):
                raise UnfinishedRequest(saved)
            raise Repeated(
                say("this was done before, as {0}", (before.last or key).hex()), last=before.last
            )
        async with self.attempt(key, digest) as attempt:
            yield attempt

    @contextlib.asynccontextmanager
    async def to_the_end(self, attempt: Attempt) -> AsyncIterator[None]:
        """Record whether the block finishes. An error that leaves it names all that was saved."""
        attempt.submissions, desk = 0, self._node.desk
        try:
            yield
        except P2pmedError as error:
            is_readable = not (desk.is_stopped or isinstance(error, StorageError))
            saved = self._written(attempt.key)[0] if is_readable else ()
            if set(saved) - set(error.written):
                raise error.after_saving(saved, error.sentence, error.command_hint) from error
            raise
        if attempt.submissions:
            desk.disk.stage(Space.LOCAL, UNFINISHED + attempt.key, None)
        await desk.flush()

    def _written(self, key: bytes) -> tuple[tuple[bytes, ...], bool]:
        """The ids that count of those written under ``key``, and whether the rules refuse any."""
        desk = self._node.desk
        raw = b"".join(ids for _, ids in rows_under(desk.disk, Space.LOCAL, WRITTEN + key))
        ids = (raw[at : at + ID_BYTES] for at in range(0, len(raw), ID_BYTES))
        entries = [*filter(None, map(desk.find, ids))]
        saved = tuple(each.id for each in entries if not desk.verdict_of(each).is_refused)
        return saved, len(saved) < len(entries)

    def keep_answer(self, attempt: Attempt, answer: bytes) -> None:
        """Durable with the next write. What was answered while unlocked opens only then."""
        node, key = self._node, attempt.key
        if not attempt.has_booked:
            node.desk.disk.stage(Space.LOCAL, *attempt.note(b""))
        if node.sessions.unlocked:
            context = (node.network, key)
            sealed = b"u" + wrap(node.keys.box_public, answer, domain=DOMAIN, context=context)
        else:
            nonce = node.desk.entropy.token(NONCE_BYTES)
            sealed = b"l" + nonce + seal(self._secret, nonce, answer, key)
        node.desk.disk.stage(Space.LOCAL, ANSWERS + key, sealed)

    def answer(self, key: bytes) -> bytes | None:
        """The answer that was kept under ``key``. Raises ``Locked``."""
        raw = self._node.desk.disk.get(Space.LOCAL, ANSWERS + key)
        if raw is None:
            return None
        if raw.startswith(b"l"):
            return open_sealed(self._secret, raw[1 : NONCE_BYTES + 1], raw[NONCE_BYTES + 1 :], key)
        for box in self._node.sessions._boxes().values():
            with contextlib.suppress(Denied, DecodeError):
                return box.unwrap(raw[1:], domain=DOMAIN, context=(self._node.network, key))
        return None

    def _sweep(self) -> None:
        disk, now = self._node.desk.disk, self._node.desk.clock.wall_ms()
        if abs(now - self._swept_ms) < SWEEP_MS:
            return
        self._swept_ms = now
        for key, raw in list(rows_under(disk, Space.LOCAL, NOTES)):
            if now - int.from_bytes(raw[:8], "big") > KEPT_MS:
                disk.stage(Space.LOCAL, NOTES + key, None)
                disk.stage(Space.LOCAL, ANSWERS + key, None)
                disk.stage(Space.LOCAL, UNFINISHED + key, None)
                for number, _ in list(rows_under(disk, Space.LOCAL, WRITTEN + key)):
                    disk.stage(Space.LOCAL, WRITTEN + key + number, None)
