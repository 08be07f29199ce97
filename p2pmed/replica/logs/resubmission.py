"""What was refused for having come too early is written again by the device that wrote it.

A verdict never changes in its ledger. An entry that was ordered before something it refers to (its
log travelled alone, or the rest came after an hour, ``ledger/deferrals.py``) is refused
``reference_missing``, and stays so when that arrives. Then its author signs the same body again, at
the end of his log; the copy refers to the first one, so that readers show one of the two, and who
erases one erases both.

* Only mergeable types: they are true whenever they are told. What can be spent once a person writes
  again, who knows whether it was meanwhile done otherwise.
* Names of entries that were themselves written again are put right, in references and bodies.
* Never a copy of a copy: it refers to nothing that comes later. It is judged like any entry, and
  may be refused for what it says.

States of an entry: *early*, in memory, found again in the verdicts after a start or a snapshot;
*written*: a row names its copy, durable with it. Failure table: a device that is gone repairs
nothing, and its facility writes again by hand; a log that forked takes nothing more.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import REQUEST_ERRORS
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.execution import REFERENCE_MISSING
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import Entry
from p2pmed.limits import REFS_MAX
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import BlockFinalized as SaidFinal
from p2pmed.wire import cbor, codec
from p2pmed.world import Disk, Space

if TYPE_CHECKING:
    from p2pmed.replica.ordering.local_ledger import LocalLedger

EARLY_MAX: Final = 1_024
"""Entries that wait for what they refer to, looked at after each block; more are found after the
next start."""
WRITTEN_MAX: Final = 64
"""At one go: signing them holds up everything else."""
_ROW: Final = b"again"
"""Row of ``Space.LOCAL``, before the id of an entry: that of its copy; of a copy nothing."""
_PAGE: Final = 512
_PART: Final = "record.part"
"""Read through the record that names it, whatever its verdict."""


class Resubmission:
    """One device's entries that came too early in its home ledger."""

    def __init__(
        self,
        me: bytes,
        disk: Disk,
        logs: AuthorLogs,
        registry: Registry,
        write: Callable[[StepEffects, tuple[Draft, ...]], Sequence[Entry]],
    ) -> None:
        self._me = me
        self._disk = disk
        self._logs = logs
        self._registry = registry
        self._write = write
        self._ledger = b""
        self._received = 0
        self._early: dict[bytes, Entry] = {}

    def hear(self, effects: StepEffects, home: LocalLedger, final: SaidFinal) -> None:
        """A block is durable: something may have come too early, or what it lacks may be here."""
        if self._ledger != home.ledger:
            self._ledger, self._early = home.ledger, {}
            self._recall(home)
        elif final.height > self._received + 1:  # a snapshot brought the verdicts in between
            self._recall(home)
        self._received = final.height
        for entry, verdict in zip(final.entries, final.verdicts, strict=True):
            if not verdict.applied:
                self._consider(home, entry, verdict.code, final.height)
        whole = [each for each in self._early.values() if self._has_come(home, each)]
        for entry in whole[:WRITTEN_MAX]:
            del self._early[entry.id]
            with suppress(*REQUEST_ERRORS):  # a log that forked takes nothing more
                self._write_again(effects, entry)

    def _recall(self, home: LocalLedger) -> None:
        """After a start or a snapshot: what was refused before."""
        start, end = home.ledger, home.ledger + b"\xff" * 33
        while rows := self._disk.scan(Space.VERDICT, start, end, limit=_PAGE):
            for key, raw in rows:
                name = key[len(home.ledger) :]
                place = self._logs.place(name)
                entry = self._logs.find(name) if place and place[0].author == self._me else None
                if entry is not None:
                    height = home.chain.height_of(entry) or 0
                    self._consider(home, entry, cbor.decode(raw)[0], height)
            start = rows[-1][0] + b"\x00"

    def _consider(self, home: LocalLedger, entry: Entry, code: str, height: int) -> None:
        if entry.author != self._me or len(self._early) >= EARLY_MAX or entry.kind == _PART:
            return
        kind = self._registry.find(entry.kind, entry.envelope.kind_version)
        if kind is None or kind.ordered or kind.local or self._copy(entry.id) is not None:
            return
        refs = entry.envelope.refs
        early = code == REFERENCE_MISSING and any(
            (at := self._height(home, ref)) is None or at > height for ref in refs
        )
        if early or any(ref in self._early or self._copy(ref) for ref in refs):
            self._early[entry.id] = entry

    def _height(self, home: LocalLedger, name: bytes) -> int | None:
        """Where the home ledger orders an entry; 0 if only its name is left here."""
        place = self._logs.place(name)
        if place is None or place[1] >= home.chain.ordered_next(place[0]):
            return None
        entry = self._logs.find(name)
        return 0 if entry is None else home.chain.height_of(entry)

    def _has_come(self, home: LocalLedger, entry: Entry) -> bool:
        return all(self._height(home, ref) is not None for ref in entry.envelope.refs)

    def _copy(self, name: bytes) -> bytes | None:
        return self._disk.get(Space.LOCAL, _ROW + name)

    def _write_again(self, effects: StepEffects, entry: Entry) -> None:
        body, envelope = self._registry.body(entry), entry.envelope
        if body is None or entry.is_blank:
            return  # erased meanwhile
        refs = tuple(self._renamed(list(envelope.refs)))
        draft = Draft(
            body=codec.convert(self._renamed(codec.plain(body)), type(body)),
            subject=envelope.subject,
            refs=(entry.id, *refs)[:REFS_MAX] if len(refs) < REFS_MAX else refs,
            actor=envelope.actor,
        )
        copy = self._write(effects, (draft,))[-1]
        self._disk.stage(Space.LOCAL, _ROW + entry.id, copy.id)
        self._disk.stage(Space.LOCAL, _ROW + copy.id, b"")
        effects.staged = True

    def _renamed(self, value: Any) -> Any:
        """``value`` with the names of copies in the place of those that were written again."""
        if isinstance(value, list | tuple):
            return [self._renamed(each) for each in value]
        if isinstance(value, dict):
            return {key: self._renamed(each) for key, each in value.items()}
        return (self._copy(value) or value) if type(value) is bytes and len(value) == 32 else value
