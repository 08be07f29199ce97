"""Find deferred entries in the local ledger, and have a validator write ``entry.resume`` for them.

``mesh/late_machine.py`` says which entries wait and when they are due. The first seat in sight
writes, and each later one only if they still wait some seconds later. Naming an entry twice does no
harm: the ledger executes it once.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import REQUEST_ERRORS, CorruptRow
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.enclosed_types import ENCLOSED
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Verdict
from p2pmed.ledger.tombstones import LOST_ROWS, was_lost
from p2pmed.ledger.transaction import Entry
from p2pmed.limits import REFS_MAX
from p2pmed.mesh.colleagues import JOIN
from p2pmed.mesh.copies import copy_verdict, entries_taken_by
from p2pmed.mesh.county import ANCHOR_TYPE, anchored_height, closed_ledgers, is_closed
from p2pmed.mesh.late_joins import AS_A_STRANGER, follows_late_join
from p2pmed.mesh.late_machine import EntryResume
from p2pmed.mesh.ledger_merge import IMPORT, admitted_ledgers
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.outcomes import (
    RESUME_TYPE,
    is_spend,
    keeps_outcomes,
    missing_type,
    outcome_of,
    waits_for_witness,
    witnessed_by,
)
from p2pmed.mesh.postponed_steps import all_postponed, is_step_due, released_by
from p2pmed.mesh.reclaims import RECLAIM_TYPE
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica import events
from p2pmed.replica.component import Component
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.values import Value
from p2pmed.wire import cbor
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds

LOOK_MS: Final = 500
SLICE_MS: Final = 5_000
"""How long each seat leaves it to the one before."""
WAITING_MAX: Final = 65_536
"""Entries kept in mind; more are sought when these are done, or the rules change."""
NAMED_MAX: Final = 8 * REFS_MAX
"""Entries read in one turn."""

_MAY_WAIT: Final = {
    cbor.encode([each.value, b""]): each
    for each in (Rejection.UNKNOWN_TYPE, Rejection.MALFORMED, *AS_A_STRANGER)
}
"""The refusals after which an entry may be executed again, by their stored form."""


class _Waiting(Value):
    hlc: int
    kind: str
    version: int
    ledger: bytes


def resumed_by(
    entries: Collection[Entry], logs: AuthorLogs, home: LocalLedger
) -> tuple[tuple[Entry, Verdict], ...]:
    """The entries that a decided block has executed late, with their second verdicts."""
    state = home.chain.state
    ids = [
        ref
        for each in entries
        if each.kind in (RESUME_TYPE, RECLAIM_TYPE)
        for ref in each.envelope.refs
    ]
    ids += witnessed_by(state, {each.id for each in entries if each.kind in (ANCHOR_TYPE, IMPORT)})
    ids += (
        ref for each in entries if each.kind == ANCHOR_TYPE for ref in released_by(state, each.id)
    )
    pairs = ((logs.find(ref), outcome_of(state, ref)) for ref in dict.fromkeys(ids))
    late = tuple((entry, verdict) for entry, verdict in pairs if entry and verdict)
    return late + tuple(_copies_in(entries, logs, home))


def _copies_in(
    entries: Iterable[Entry], logs: AuthorLogs, home: LocalLedger
) -> Iterator[tuple[Entry, Verdict]]:
    """The copies that the newest block has executed."""
    for name in dict.fromkeys(each.id for entry in entries for each in entries_taken_by(entry)):
        row = copy_verdict(home.chain.state, name)
        if row is not None and row.height == home.chain.height and (copy := logs.find(name)):
            yield copy, row.verdict


class DeferredEntries(Component):
    """The entries that wait in this node's ledger."""

    def __init__(
        self,
        *,
        me: bytes,
        disk: Disk,
        logs: AuthorLogs,
        anchoring: AnchorRounds,
        home: Callable[[], LocalLedger | None],
        links: Collection[bytes],
        write: Callable[[StepEffects, tuple[Draft, ...]], object],
    ) -> None:
        self.deadline: Instant | None = None
        self._me = me
        self._disk = disk
        self._logs = logs
        self._anchoring = anchoring
        self._home = home
        self._links = links
        self._write = write
        self._waiting: dict[bytes, _Waiting] = {}
        self._sought: tuple[bytes, bytes, int] | None = None
        """The ledger, its rules and the number of closed ledgers when the disk was searched."""
        self._is_full = False
        self._named: set[bytes] = set()
        """Postponed entries that this seat has named, until the ledger accepts its word."""

    def count(self) -> Counter[str]:
        """How many entries wait for newer rules, by type."""
        home = self._home()
        rules = kinds_for_edition(self._anchoring.registry, home.chain.rules) if home else None
        if home is None or rules is None:
            return Counter()
        self._seek(home)
        late = keeps_outcomes(rules)
        # If one of a recovered ledger is a spend, it never counts: nothing can be promised for it.
        predecessor = home.founding.genesis.predecessor
        rows = (r for r in self._waiting.values() if not predecessor or r.ledger != predecessor)
        names = (r.kind for r in rows if not late or not rules.find(r.kind, r.version))
        return Counter(each for each in names if each not in ENCLOSED)  # they alarm nobody

    def types_waiting(self, village: bytes) -> list[str] | None:
        """The types of which a village's entries may wait; ``None`` if that is not known."""
        home = self._home()
        rules = kinds_for_edition(self._anchoring.registry, home.chain.rules) if home else None
        if home is None or rules is None:
            return None
        self._seek(home)
        rows = self._waiting.values()
        kinds = {r.kind for r in rows if r.ledger == village or not rules.find(r.kind, r.version)}
        kinds |= {r.kind for _, r in all_postponed(home.chain.state) if r.written_for == village}
        return None if self._is_full else sorted(kinds)

    def hear(self, effects: StepEffects, home: LocalLedger, final: events.BlockFinalized) -> None:
        """Note what a durable block leaves waiting."""
        self._seek(home)
        for entry, verdict in zip(final.entries, final.verdicts, strict=True):
            if (
                entry.kind in (RESUME_TYPE, ANCHOR_TYPE)
                and entry.author == self._me
                and verdict.applied
            ):
                self._named.clear()
            if entry.is_tombstone:
                self._note_lost(home)
            elif missing_type(entry, verdict.code) or (
                verdict.code == Rejection.CARRIED and self._is_late(home, entry)
            ):
                self._note(home, entry)
        self._note_resumed(home, final)
        if (
            self._waiting
            or any(each.kind in (IMPORT, ANCHOR_TYPE) for each in final.entries)
            or any(all_postponed(home.chain.state))
        ):
            self.soon(effects)

    def _note_resumed(self, home: LocalLedger, final: events.BlockFinalized) -> None:
        for entry, _ in final.resumed:
            self._waiting.pop(entry.id, None)
        if any(entry.kind == JOIN for entry, _ in final.resumed):  # more are due after it
            self._sought = None
            self._seek(home)

    def found(self, effects: StepEffects) -> None:
        """Awaited entries have come, of which the ledger may have given some up."""
        if (home := self._home()) is not None and any(home.chain.state.scan(LOST_ROWS)):
            self._note_lost(home)
            self.soon(effects)

    def _note_lost(self, home: LocalLedger) -> None:
        for key, _ in home.chain.state.scan(LOST_ROWS):
            entry = self._logs.find_intact(key.removeprefix(LOST_ROWS)[:32])
            if entry is not None and was_lost(home.chain.state, entry):
                self._note(home, entry)

    def soon(self, effects: StepEffects) -> None:
        """Look before long, after the seats that come first."""
        home = self._home()
        if home is not None and home.seat is not None:
            self.deadline = earliest_deadline(
                self.deadline, Instant(effects.now + self.pause_ms(home))
            )

    def pause_ms(self, home: LocalLedger) -> int:
        """How long this validator leaves an ``entry.resume`` to those in sight that come first."""
        return LOOK_MS + SLICE_MS * sum(
            e in self._links for e in validator_keys(home.epoch)[: home.seat]
        )

    def on_deadline(self, effects: StepEffects) -> None:
        """Name the entries that are due, the oldest first."""
        if not effects.due(self.deadline):
            return
        self.deadline, home = None, self._home()
        rules = kinds_for_edition(self._anchoring.registry, home.chain.rules) if home else None
        if home is None or home.halted or rules is None or not keeps_outcomes(rules):
            return
        self._seek(home)
        known = [n for n, row in self._waiting.items() if rules.find(row.kind, row.version)]
        known.sort(key=lambda name: (self._waiting[name].hlc, name))
        due = [*self._due(home, known), *islice(self._in_turn(home), NAMED_MAX)]
        runs = [tuple(due[at : at + REFS_MAX]) for at in range(0, len(due), REFS_MAX)]
        if runs:
            effects.staged = True
            self.soon(effects)
            with suppress(*REQUEST_ERRORS):  # a log that forked takes nothing more
                self._write(effects, tuple(Draft(body=EntryResume(), refs=run) for run in runs))

    def _due(self, home: LocalLedger, names: list[bytes]) -> Iterator[bytes]:
        """Those that are due now; they are then forgotten, as are those that never will be."""
        machine = self._anchoring.home_machine.under(home.chain.rules)
        assert machine is not None
        state, space = home.chain.state, NAMED_MAX
        for entry in filter(None, map(self._logs.find, names)):
            if self._anchoring.was_anchored_before_resuming(home.ledger, entry):
                self._waiting.pop(entry.id, None)
            elif machine.is_due(entry, state, home.ledger):
                self._waiting.pop(entry.id, None)
                yield entry.id
                if not (space := space - 1):
                    return
            elif not self._may_come(home, entry):
                self._waiting.pop(entry.id, None)

    def _in_turn(self, home: LocalLedger) -> Iterator[bytes]:
        """Postponed entries whose predecessors are executed, or are named before them."""
        state = home.chain.state
        if self._named:
            return
        for _, name in sorted((row.hlc, name) for name, row in all_postponed(state)):
            if is_step_due(state, name, self._named):
                self._named.add(name)
                yield name

    def _may_come(self, home: LocalLedger, entry: Entry) -> bool:
        """Whether this ledger may yet execute the entry, once it knows the type."""
        if outcome_of(home.chain.state, entry.id) is not None:
            return False
        ledger = entry.envelope.ledger
        kind = self._anchoring.registry.find(entry.kind, entry.envelope.kind_version)
        if kind is not None and (kind.local or entry.kind == IMPORT):
            return False
        if not is_spend(kind) or ledger in (b"", home.ledger):
            return True
        state, is_county = home.chain.state, home.ledger in self._anchoring.watches
        return is_county or anchored_height(state, ledger) > 0 or ledger in admitted_ledgers(state)

    def _is_late(self, home: LocalLedger, entry: Entry) -> bool:
        """Whether it was written for a closed ledger, which did not order it any more."""
        ledger = entry.envelope.ledger
        state = home.chain.state
        kind = self._anchoring.registry.find(entry.kind, entry.envelope.kind_version)
        return (
            is_closed(state, ledger)
            and (
                is_spend(kind) or bool(kind and kind.in_turn and waits_for_witness(state, entry.id))
            )
            and self._anchoring.village_blocks.height_of(ledger, entry) is None
        )

    def _note(self, home: LocalLedger, entry: Entry) -> None:
        if len(self._waiting) >= WAITING_MAX:
            self._is_full = True
        elif self._may_come(home, entry):
            announced = entry.envelope
            self._waiting[entry.id] = _Waiting(
                announced.hlc, entry.kind, announced.kind_version, announced.ledger
            )

    def _seek(self, home: LocalLedger) -> None:
        """Search the disk: after a start, a change of the rules, or the end of another ledger."""
        closed = closed_ledgers(home.chain.state)
        now = home.ledger, home.chain.rules, len(closed)
        if self._sought == now and (self._waiting or not self._is_full):
            return
        self._sought, self._waiting, self._is_full = now, {}, False
        self._named.clear()
        # The scrub tells of a rotten row, and the search is made anew after its repair.
        with suppress(CorruptRow):
            for name, verdict in rows_under(self._disk, Space.VERDICT, home.ledger):
                code = _MAY_WAIT.get(verdict)
                entry = self._logs.find(name) if code else None
                if entry and (missing_type(entry, code) or self._missing_a_join(home, entry, code)):
                    self._note(home, entry)
            self._note_lost(home)
        for ledger in closed:
            for entry in self._written_for(home, ledger):
                if self._is_late(home, entry):
                    self._note(home, entry)

    def _missing_a_join(self, home: LocalLedger, entry: Entry, code: str | None) -> bool:
        if code not in AS_A_STRANGER:
            return False
        kind = self._anchoring.registry.find(entry.kind, entry.envelope.kind_version)
        return kind is not None and not kind.ordered and follows_late_join(home.chain.state, entry)

    def _written_for(self, home: LocalLedger, ledger: bytes) -> Iterator[Entry]:
        """Entries that name ``ledger`` and stand behind the last that it ordered of their logs."""
        for log in self._logs:
            start = max(1, self._anchoring.village_blocks.ordered_next(ledger, log.key))
            for entry in self._logs.entries(log.key, start, home.chain.ordered_next(log.key)):
                if entry.envelope.ledger != ledger:
                    break
                yield entry
