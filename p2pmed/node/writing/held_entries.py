"""Transactions that count on this device at once, and enter its log later, in no order.

Every member sees the order and the time of a log. A transaction that names nobody, written beside
one with a pseudonym, is that patient's for all to see. So it waits until its day is over, or until
another transaction depends on it. Meanwhile ``node.state()`` has it applied.

Rows of ``Space.LOCAL``: ``held.`` + a random id. Each is the transaction, signed with a key that
was thrown away: no node accepts it, and it is no second branch of this device's log.
A copy of what a colleague holds back has the id's first bytes and that device's key in its place.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from itertools import filterfalse
from typing import TYPE_CHECKING, Final

from p2pmed.aio.write_locks import WorkLock
from p2pmed.functions.held_rows import NUMBER_BYTES, PREFIX
from p2pmed.functions.references import references
from p2pmed.identity.credentials import open_credential
from p2pmed.kinds.fields import check_types
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.state import Layer, Readable, Verdict
from p2pmed.ledger.transaction import PLAIN, Entry, Envelope, open_entry, sign_entry
from p2pmed.mesh.membership import MEMBER_TABLE, is_revoked, member, member_of
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

HELD_MAX: Final = 128
"""So many hide each other well; more would slow every look at the state."""
_EVIDENCE: Final = (bytes(32),)
"""Stands for the references of a transaction that is written only to be refused."""


class _Watched:
    """A state that notes whether one of some rows was asked for."""

    def __init__(self, state: Readable, keys: Iterable[bytes]) -> None:
        self._state = state
        self._keys = frozenset(keys)
        self.is_touched = False

    def get(self, key: bytes) -> bytes | None:
        self.is_touched |= key in self._keys
        return self._state.get(key)

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        self.is_touched |= any(key.startswith(prefix) for key in self._keys)
        return self._state.scan(prefix)


def _is_evidence(entry: Entry) -> bool:
    return entry.envelope.refs == _EVIDENCE


def _is_same(one: Wire | None, other: Wire) -> bool:
    """Each device encrypts ``told`` anew for its copy."""
    fields = (each for each in other.__struct_fields__ if each != "told")
    return type(one) is type(other) and all(getattr(one, e) == getattr(other, e) for e in fields)


class HeldBack:
    """``desk.held_back``: what waits outside this device's log."""

    def __init__(self, node: NodePort) -> None:
        self._node = node
        self.writing = WorkLock()
        """Nothing enters the log from here while somebody holds it."""
        self._is_used: bool | None = None
        self._entries: dict[bytes, Entry] = {}
        self._applied: tuple[Layer, tuple[int, int], Layer] | None = None

    def entries(self) -> list[Entry]:
        """What waits, in the order of the random ids.

        Those without a subject come first: they give back what another may spend. Evidence
        comes last, after what it contradicts.
        """
        if self._is_used is False:
            return []
        rows = rows_under(self._node.desk.disk, Space.LOCAL, PREFIX)
        known = {each.raw: each for each in self._entries.values()}
        self._entries = {name: known.get(raw) or self._opened(raw) for name, raw in rows}
        self._is_used = bool(self._is_used or self._entries)
        waiting = self._entries.values()
        return sorted(waiting, key=lambda each: (_is_evidence(each), bool(each.envelope.subject)))

    def find(self, entry_id: bytes) -> Entry | None:
        """A waiting transaction, by the id that the state knows it by."""
        return next((each for each in self.entries() if each.id == entry_id), None)

    def over(self, state: Layer) -> Readable:
        """``state`` with all that waits applied."""
        if self._is_used is False:
            return state
        desk = self._node.desk
        stamp = desk.logs.grown, len(state.writes)
        if not (self._applied and self._applied[0] is state and self._applied[1] == stamp):
            entries = self.entries()
            layer = Layer(state) if entries else state
            for entry in entries:
                if not _is_evidence(entry) and not self._is_overtaken(entry, state):
                    desk.try_out(entry, layer)
            self._applied = state, stamp, layer
        return self._applied[2]

    def _is_overtaken(self, entry: Entry, written: Readable) -> bool:
        """Whether the log has it or has gone past it, as when a backup brings it back."""
        node, said, body = self._node, entry.envelope, self._node.body(entry)
        assert body is not None  # this device made it
        if _is_evidence(entry):
            if node.desk.try_out(
                self._following(body, said.subject, written), Layer(written)
            ).applied:
                return True
        elif said.refs and not set(said.refs) <= set(node.desk.follows(body)(body, written)):
            return True
        others = node.desk.logs.about(said.subject) if said.subject else ()
        return any(_is_same(node.body(each), body) for each in others)

    def row(self, body: Wire, subject: bytes, refs: tuple[bytes, ...] = ()) -> tuple[bytes, bytes]:
        """The row that holds a transaction back; store it with what it must not stand beside.

        It lapses when it no longer follows directly on ``refs``.
        """
        self._is_used = True
        entry = self._unsigned(body, subject, refs)
        return PREFIX + entry.id, entry.raw

    async def hold(self, body: Wire, subject: bytes, *, instead_of: Iterable[Entry] = ()) -> None:
        """Hold a transaction back that is stored with no other."""
        check_types(body)
        for row in (*map(self.dropped, instead_of), self.row(body, subject)):
            self._node.desk.disk.stage(Space.LOCAL, *row)
        await self._node.desk.flush()
        self._applied = None

    def copy(
        self, number: bytes, source: Entry, body: Wire, subject: bytes, refs: tuple[bytes, ...]
    ) -> None:
        """Hold back what the author of ``source`` does, unless it is here or in the log.

        It counts at once. That author writes it, unless it is needed here first.
        """
        desk, entry = self._node.desk, self._unsigned(body, subject, refs, source.envelope)
        is_here = any(rows_under(desk.disk, Space.LOCAL, PREFIX + number))
        if not (is_here or self._is_overtaken(entry, desk.written_state())):
            desk.disk.stage(Space.LOCAL, PREFIX + number + source.author, entry.raw)
            self._is_used, self._applied = True, None

    def forget(self, number: bytes) -> None:
        """End a waiting transaction that a colleague has ended."""
        disk, self._applied = self._node.desk.disk, None
        for rest, _ in [*rows_under(disk, Space.LOCAL, PREFIX + number)]:
            disk.stage(Space.LOCAL, PREFIX + number + rest, None)

    def forget_written(self) -> None:
        """End the waiting transactions that a colleague has written."""
        desk = self._node.desk
        for entry in filterfalse(_is_evidence, self.entries()):
            if self._is_overtaken(entry, desk.written_state()):
                desk.disk.stage(Space.LOCAL, *self.dropped(entry))

    def own(self) -> list[Entry]:
        """What this device has to write: its own, and that of a revoked colleague."""
        node, entries = self._node, self.entries()
        givers = ((each.id, name[NUMBER_BYTES:]) for name, each in self._entries.items())
        copies = (e for e in givers if len(e[1]) == len(node.key) and e[1] != node.key)
        others = {name for name, giver in copies if not is_revoked(node.desk.so_far, giver)}
        return [each for each in entries if each.id not in others]

    def evidence(self, body: Wire, subject: bytes) -> tuple[bytes, bytes]:
        """As ``row``, for a transaction that the ledger refuses; it lapses if that changes."""
        return self.row(body, subject, _EVIDENCE)

    def dropped(self, entry: Entry) -> tuple[bytes, None]:
        """The row that ends a waiting transaction; store it with a transaction of the log."""
        # One that was overwritten has a new id, in its old row.
        names = (name for name, each in self._entries.items() if each.id == entry.id)
        return PREFIX + next(names, entry.id), None

    def among(self, rows: Iterable[tuple[bytes, bytes | None]]) -> list[Entry]:
        """The transactions in ``rows``, which are not stored yet."""
        return [self._opened(raw) for key, raw in rows if raw and key.startswith(PREFIX)]

    def verdict(self, body: Wire, subject: bytes, *, after: Iterable[Entry] = ()) -> Verdict:
        """What the ledger would say to a transaction now; nothing is written."""
        layer = Layer(self._node.state())
        for entry in filterfalse(_is_evidence, after):
            self._node.desk.try_out(entry, layer)
        return self._node.desk.try_out(self._following(body, subject, layer), layer)

    def rehearse(self, body: Wire, layer: Layer) -> Verdict:
        """Execute a transaction without a subject on ``layer``, even as this device's first."""
        node = self._node
        if member(layer, node.key) is None:
            own = open_credential(node.inner.core.identity.chain[-1], network_id=node.network)
            MEMBER_TABLE.put(layer, member_of(own), node.key)
        return node.desk.try_out(self._unsigned(body, b""), layer)

    def _following(self, body: Wire, subject: bytes, state: Readable) -> Entry:
        refs = tuple(dict.fromkeys(filter(None, self._node.desk.follows(body)(body, state))))
        return self._unsigned(body, subject, refs)

    async def make_way(self, body: Wire, subject: bytes) -> None:
        """Write what waits, as far as the verdict on a new transaction rests on it."""
        if not self.entries():
            return
        check_types(body)
        await self._node.catch_up()
        needed = self._needed_by(self._unsigned(body, subject), self.entries())
        gives_back = any(not e.envelope.subject for e in self.entries() if e.id in needed)
        await self.release(lambda entry: gives_back, needed)

    def _needed_by(self, new: Entry, waiting: list[Entry]) -> set[bytes]:
        """The ids of those waiting transactions on which the verdict on ``new`` rests."""
        desk, state = self._node.desk, self._node.desk.written_state()

        def rests_on(entries: Iterable[Entry]) -> bool:
            layer = Layer(state)
            for entry in filterfalse(_is_evidence, entries):
                desk.try_out(entry, layer)
            watched = _Watched(layer, layer.writes)
            desk.try_out(new, Layer(watched))
            return watched.is_touched

        return {e.id for e in waiting if rests_on([e])} if waiting and rests_on(waiting) else set()

    def _due(self, is_due: Callable[[Entry], bool], needed: Iterable[bytes]) -> list[Entry]:
        own, waiting, due = self.own(), self.entries(), {*needed}
        returns = [each for each in waiting if not each.envelope.subject and each not in own]
        for each in filter(is_due, own):
            # It may spend what a colleague has given back, and has not written yet.
            due |= {each.id, *self._needed_by(each, returns)}
        return [each for each in waiting if each.id in due]

    async def release(
        self, is_due: Callable[[Entry], bool] = lambda _: True, needed: Iterable[bytes] = ()
    ) -> int:
        """Write what waits and is due into the log; how many.

        Of a colleague's, it writes only those whose ids are ``needed``.
        """
        node = self._node
        async with self.writing:
            due = self._due(is_due, needed)
            for entry in due:
                body, subject = node.body(entry), entry.envelope.subject
                assert body is not None  # this device made it
                await node.catch_up()
                if self._is_overtaken(entry, node.desk.written_state()):
                    node.desk.disk.stage(Space.LOCAL, *self.dropped(entry))
                    await node.desk.flush()
                    continue
                follows = node.desk.follows(body)(body, node.desk.written_state())
                refs = await references(node, body, subject, filter(node.find, follows))
                draft = Draft(body=body, subject=subject, refs=refs, actor=entry.envelope.actor)
                gone = [self.dropped(entry)]
                with node.sessions.unattended():  # it is not what the request at hand came for
                    await node.submit_drafts([draft], local=lambda _, gone=gone: gone)  # type: ignore[misc]
            return len(due)

    async def free_up_space(self) -> None:
        """Write all that waits, if that is ``HELD_MAX``."""
        if len(self.own()) >= HELD_MAX:
            await self.release()

    def _unsigned(
        self, body: Wire, subject: bytes, refs: tuple[bytes, ...] = (), like: Envelope | None = None
    ) -> Entry:
        node, desk = self._node, self._node.desk
        kind, now = desk.kind_of(body), like.wall if like else desk.clock.wall_ms()
        envelope = Envelope(
            version=PLAIN,
            incarnation=desk.own_log.incarnation,
            seq=max(1, desk.logs.next_seq(desk.own_log)),
            prev=desk.entropy.token(32),
            ledger=b"",
            hlc=now << 16,
            wall=now,
            clock=0,
            kind=kind.name,
            kind_version=kind.version,
            actor=like.actor if like else node.sessions._actor,
            subject=subject,
            refs=refs,
            body=codec.plain(body),
        )
        seed = desk.entropy.token(32)
        return sign_entry(envelope, seed=seed, author=node.key, network=node.network)

    def _opened(self, raw: bytes) -> Entry:
        return open_entry(raw, network=self._node.network)
