"""How far the logs of revoked devices count, where no ledger has ordered it yet.

A revocation ends what a device may write. What it wrote before stays valid, in whatever order logs
arrive: all that somebody held who heard of the revocation (``mesh/held_logs.py``). So a log waits
for a revocation of its author behind the last entry that was held, and the revocation waits for the
entries before. A thief can neither add to the log nor, by a fork, hold up the revocation.

An insurer's accounts log waits for its older ones. If a restored insurer gave its journal a second
branch, the earlier branch counts wherever neither is final, whatever the logs' keys are.

Rule: this is an order of taking entries, and nobody's verdict. Where nothing else is left to take,
nothing waits. Only a revocation by somebody who may revoke the device makes a log wait.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from p2pmed.errors import DecodeError
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason, may_revoke
from p2pmed.identity.roles import Role
from p2pmed.kinds.registry import Member
from p2pmed.ledger.author_log import (
    AuthorLog,
    accounts_log_of,
    first_entry,
    is_accounts_log,
    is_copy_log,
    rows_of,
)
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import REFS_MAX
from p2pmed.mesh.copies import entries_taken_by
from p2pmed.mesh.held_logs import LogHeld
from p2pmed.mesh.membership import revocation_facts
from p2pmed.replica.membership.log_sources import LogSources
from p2pmed.wire import codec
from p2pmed.world import Disk, Space

REVOKE: Final = "credential.revoke"
HELD: Final = "log.held"
ENTRIES_MAX: Final = 1_024
"""Of one author; a county revokes some devices a year."""
_ROW: Final = b"log end "
"""Row of ``Space.LOCAL``, before author, incarnation and seq (8): there stands such an entry."""
_SOUGHT: Final = b"log ends sought"
"""Row of ``Space.LOCAL``: entries that came before there were such rows have one."""
_PAGE: Final = 512

Reached = Callable[[LogKey], int]


class RevocationCutoffs:
    """``opened_by`` tells who opened a log; ``ordered`` how far other ledgers ordered a device's
    logs before an entry.
    """

    def __init__(
        self,
        disk: Disk,
        network: bytes,
        logs: AuthorLogs,
        opened_by: Callable[[Entry], Member | None],
        ordered: Callable[[bytes, Entry], Sequence[tuple[LogKey, int]]],
        holds: Callable[[bytes, LogKey], int],
    ) -> None:
        self._disk = disk
        self._network = network
        self._logs = logs
        self._opened_by = opened_by
        self._ordered = ordered
        self.given = LogSources(holds)
        self._found: dict[bytes, list[Entry]] = {}
        """By author."""
        self._places: dict[bytes, tuple[LogKey, int]] = {}
        """By id: where each is executed, which for a copy is at its take."""
        self._executed_in: dict[LogKey, list[Entry]] = {}
        self._revocations: dict[bytes, list[Entry]] = {}
        """By the device that they speak of."""
        self._accounts: dict[bytes, dict[LogKey, int]] = {}
        """By author: its accounts logs, and the hybrid time at which each was opened."""
        self.some = False
        """Whether any log may wait."""
        self._load()
        for author_log in logs:
            if is_accounts_log(author_log.key) and (
                opening := first_entry(disk, author_log.key, network)
            ):
                self._note_accounts(opening)

    def _load(self) -> None:
        if self._disk.get(Space.LOCAL, _SOUGHT) is None:
            names = [kind.encode("ascii") for kind in (REVOKE, HELD)]
            for author_log in self._logs:
                for seq, raw in enumerate(rows_of(self._disk, author_log, 0, author_log.next_seq)):
                    if raw is not None and any(name in raw for name in names):
                        self.note(filter(None, [self._logs.entry(author_log.key, seq)]))
            self._disk.stage(Space.LOCAL, _SOUGHT, b"")
            return
        start = _ROW
        while rows := self._disk.scan(Space.LOCAL, start, _ROW + b"\xff" * 57, limit=_PAGE):
            for key, _ in rows:
                place = key[len(_ROW) :]
                seq = int.from_bytes(place[-8:], "big")
                for entry in self._logs.entries(LogKey.from_bytes(place[:-8]), seq, seq + 1):
                    self._remember(entry)
            start = rows[-1][0] + b"\x00"

    def note(self, entries: Iterable[Entry]) -> bool:
        """Stage where those stand that say how logs end.

        Whether others may have been taken too early or too late: it is a revocation, of a
        device that was revoked, or of an accounts log that has a successor.
        """
        noted = False
        for entry in entries:
            noted |= self.some and entry.author in self._revocations
            noted |= is_accounts_log(entry.log_key) and self._note_accounts(entry)
            if entry.kind in (REVOKE, HELD) and self._remember(entry):
                log_key, seq = self._logs.position(entry.id) or (entry.log_key, entry.seq)
                key = _ROW + log_key.to_bytes() + seq.to_bytes(8, "big")
                self._disk.stage(Space.LOCAL, key, b"")
                noted = True
        return noted

    def _note_accounts(self, entry: Entry) -> bool:
        """Note when an accounts log was opened; whether its author has opened a later one."""
        opened = self._accounts.setdefault(entry.author, {})
        if entry.seq == 0:
            opened[entry.log_key] = entry.envelope.hlc
        self.some |= len(opened) > 1
        return entry.log_key in opened and opened[entry.log_key] < max(opened.values())

    def _remember(self, entry: Entry) -> bool:
        found = self._found.setdefault(entry.author, [])
        if len(found) >= ENTRIES_MAX or any(each.id == entry.id for each in found):
            return False
        found.append(entry)
        self._places[entry.id] = log_key, _ = self._logs.executed_at(entry)
        self._executed_in.setdefault(log_key, []).append(entry)
        if (body := _read(entry, Revocation)) is not None and body.subject != entry.author:
            self._revocations.setdefault(body.subject, []).append(entry)
            self.some = True
        elif body is not None and (known := self._member(entry.log_key)) is not None:
            self.some |= Role.INSURER in known.roles  # its accounts log goes first
        return True

    # --- in which order entries are taken -----------------------------------------------------

    def limit(self, log_key: LogKey, reached: Reached, reachable: Reached) -> int | None:
        """See ``ledger/overlay.py``."""
        opened = self._accounts.get(log_key.author, {})
        for older in (key for key, hlc in opened.items() if hlc < opened.get(log_key, 0)):
            # Not for what waits for a revocation: that may wait for this log.
            end, free = self._revocation_limit(older, reached, reachable), reachable(older)
            if reached(older) < (free if end is None else min(end, free)):
                return reached(log_key)
        return self._revocation_limit(log_key, reached, reachable)

    def _revocation_limit(
        self, log_key: LogKey, reached: Reached, reachable: Reached
    ) -> int | None:
        waiting = [
            self._end(log_key, revocation)
            for revocation in self._revocations.get(log_key.author, ())
            for log, seq in [self._places[revocation.id]]
            if reached(log) <= seq and self._counts(revocation, log_key)
        ]
        waiting += [
            seq
            for entry in self._executed_in.get(log_key, ())
            if (seq := self._places[entry.id][1]) >= reached(log_key)
            and self._is_early(entry, reached, reachable)
        ]
        waiting.append(self._early_take(log_key, reached, reachable))
        return min((seq for seq in waiting if seq is not None), default=None)

    def _early_take(self, log_key: LogKey, reached: Reached, reachable: Reached) -> int | None:
        """The first take of a log that names a revocation which must still wait.

        Each laptop that meets the county takes it, and it counts at whichever take comes first.
        """
        start, end = reached(log_key), self._logs.next_seq(log_key)
        if start >= end or not is_copy_log(log_key):  # every reading of the state asks
            return None
        every = (each for found in self._revocations.values() for each in found)
        early = {each.id for each in every if self._is_early(each, reached, reachable)}
        takes = self._logs.entries(log_key, start, end) if early else ()
        return next(
            (e.seq for e in takes if any(one.id in early for one in entries_taken_by(e))), None
        )

    def _is_early(self, revocation: Entry, reached: Reached, reachable: Reached) -> bool:
        """Whether entries are still to be taken that came before."""
        body = _read(revocation, Revocation)
        if body is None:
            return False
        if body.subject == revocation.author:
            own = accounts_log_of(revocation.log_key)
            waits = self._logs.entry(own, reached(own)) if reached(own) < reachable(own) else None
            return waits is not None and waits.envelope.hlc < revocation.envelope.hlc
        for log in self._logs.of_author(body.subject):
            if self._counts(revocation, log.key):
                end, free = self._end(log.key, revocation), reachable(log.key)
                if reached(log.key) < (free if end is None else min(end, free)):
                    return True
        return False

    def _counts(self, revocation: Entry, log_key: LogKey) -> bool:
        """Whether its author may revoke the credential with which a log was opened."""
        body, author, subject = (
            _read(revocation, Revocation),
            self._member(revocation.log_key),
            self._member(log_key),
        )
        if body is None or author is None or subject is None:
            return False
        return body.serial in (EVERY_SERIAL, subject.serial) and may_revoke(
            revocation_facts(revocation.author, author), revocation_facts(log_key.author, subject)
        )

    def _member(self, log_key: LogKey) -> Member | None:
        opening = first_entry(self._disk, log_key, self._network) or self._logs.copies.opening(
            log_key
        )
        return self._opened_by(opening) if opening is not None else None

    def _end(
        self, log_key: LogKey, revocation: Entry, requested: frozenset[bytes] = frozenset()
    ) -> int | None:
        """The first entry of a log that nobody held; ``None`` if nobody told."""
        ends = [seq for key, seq in self._ordered(log_key.author, revocation) if key == log_key]
        held = list(self._held(log_key.author, revocation, requested | {revocation.id}))
        places = [self._logs.place(ref) for each in held for ref in each.envelope.refs]
        ends += [place[1] + 1 for place in places if place is not None and place[0] == log_key]
        return max(ends, default=0) if held or any(ends) else None

    def _held(
        self, device: bytes, revocation: Entry, requested: frozenset[bytes]
    ) -> Iterator[Entry]:
        """What those say that held a device's logs when they heard of its revocation."""
        own = self._statement_before(revocation, device)
        for author, found in self._found.items():
            for entry in found if author != device else ():
                body = _read(entry, LogHeld)
                if body is None or body.device != device:
                    continue
                is_about = entry is own or body.revocation == revocation.id
                if is_about and not self._is_late(entry, requested):
                    yield entry

    def said_before(self, entry: Entry) -> Entry | None:
        """If an entry is a revocation: its author's ``log.held`` about that device."""
        body = _read(entry, Revocation)
        return self._statement_before(entry, body.subject) if body else None

    def _statement_before(self, revocation: Entry, device: bytes) -> Entry | None:
        """Find the ``log.held`` in which a revocation's author said what it held of ``device``.

        It need not be the previous entry: revocations that are written together follow all theirs.
        """
        own = LogHeld(device=device, revocation=b"")
        in_log = (
            e for e in self._found.get(revocation.author, ()) if e.log_key == revocation.log_key
        )
        earlier = (e for e in in_log if e.seq < revocation.seq and _read(e, LogHeld) == own)
        return max(earlier, key=lambda each: each.seq, default=None)

    def _is_late(self, entry: Entry, requested: frozenset[bytes]) -> bool:
        """Whether its author was revoked itself before: two laptops may be stolen together."""
        for revocation in self._revocations.get(entry.author, ()):
            if revocation.id not in requested and self._counts(revocation, entry.log_key):
                end = self._end(entry.log_key, revocation, requested)
                if end is not None and entry.seq >= end:
                    return True
        return False

    def first_of(self, revocation: Entry) -> Entry:
        """The first time that a revocation's author revoked that device; it may repeat it."""
        body = _read(revocation, Revocation)
        every = self._revocations.get(body.subject, ()) if body else ()
        same = (each for each in every if each.author == revocation.author)
        return min((revocation, *same), key=lambda each: each.envelope.hlc)

    def revoked_by(self, entries: Iterable[Entry]) -> Iterator[tuple[Entry, bytes]]:
        """Those of ``entries`` that revoke a device of which something is here, and the device."""
        if not self.some:
            return
        for entry in entries:
            body = _read(entry, Revocation)
            if body is not None and any(
                self._counts(entry, log.key) for log in self._logs.of_author(body.subject)
            ):
                yield entry, body.subject

    # --- what a thief may have written --------------------------------------------------------

    def is_doubtful(self, entry: Entry) -> bool:
        """Whether whoever reported the entry's device stolen did not hold the entry.

        It counts if others held it before they heard: honest work and a thief's look alike there.
        """
        return entry.log_key.author in self._revocations and any(
            _is_theft(revocation)
            and self._counts(revocation, entry.log_key)
            and self._is_beyond(entry, revocation)
            for revocation in self._revocations[entry.author]
        )

    def _is_beyond(self, entry: Entry, revocation: Entry) -> bool:
        """Whether the statement that goes before a revocation ends before ``entry``."""
        end = self._held_by_author(entry.log_key, revocation)
        return end is not None and entry.seq >= end

    def _held_by_author(self, log_key: LogKey, revocation: Entry) -> int | None:
        if (said := self._statement_before(revocation, log_key.author)) is None:
            return None
        places = [self._logs.place(ref) for ref in said.envelope.refs]
        return max((place[1] + 1 for place in places if place and place[0] == log_key), default=0)

    def held_by_revoker(self, log_key: LogKey) -> int:
        """How many entries of a log each of its device's revokers is known to have held."""
        revocations = self._revocations.get(log_key.author, ())
        return min((self._held_by_author(log_key, each) or 0 for each in revocations), default=0)

    # --- what this node says itself -----------------------------------------------------------

    def statement(self, device: bytes, revocation: Entry | None = None) -> LogHeld | None:
        """What to say of a device that is revoked; ``None`` if others have said as much."""
        if revocation is not None and all(
            (self._end(log.key, revocation) or 0) >= self._held_here(log, revocation)
            for log in self._logs.of_author(device)
            if self._counts(revocation, log.key)
        ):
            return None
        return LogHeld(device=device, revocation=revocation.id if revocation else b"")

    def last_held(self, device: bytes, revocation: Entry | None = None) -> tuple[bytes, ...]:
        """The last entry held of each log of a device, the newest logs first."""
        logs = self._logs.of_author(device)
        logs.sort(key=lambda log: -log.number)
        ends = [(log.key, self._held_here(log, revocation)) for log in logs]
        heads = (self._logs.id_at(key, end - 1) for key, end in ends if end)
        return tuple(head for head in heads if head is not None)[:REFS_MAX]

    def _held_here(self, log: AuthorLog, revocation: Entry | None) -> int:
        """How much of a log this node held before it heard of a revocation; ``None``: its own."""
        end = log.durable_next
        return end if revocation is None else self.given.held(log.key, end, revocation)


def _is_theft(revocation: Entry) -> bool:
    body = _read(revocation, Revocation)
    return body is not None and body.reason is RevocationReason.KEY_COMPROMISED


def _read[BodyT: (Revocation, LogHeld)](entry: Entry, body: type[BodyT]) -> BodyT | None:
    """The body of ``entry``, if it is of this type."""
    if entry.kind != (REVOKE if body is Revocation else HELD):
        return None
    try:
        return codec.convert(entry.envelope.body, body)
    except DecodeError:  # it will be refused
        return None
