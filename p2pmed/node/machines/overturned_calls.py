"""Remember what calls were answered, state it to the ledger, and list the calls it overturned.

A village states every answer, because its county will run the calls again. Any other node states
an answer only when its own ledger has run the call again. ``mesh/machines/answers.py`` compares
outcomes, and ``mesh/machines/conflicts.py`` rows.
"""

from __future__ import annotations

import asyncio
import math
import secrets
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import dropwhile, islice
from typing import TYPE_CHECKING, Any, Final, Literal

import msgspec

from p2pmed.errors import REQUEST_ERRORS, CommandFailed, Conflict, DecodeError
from p2pmed.identity import sealing
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.discrepancies import (
    DiscrepancyResolve,
    Ruling,
    discrepancy_id,
    is_discrepancy_decided,
    open_discrepancies,
)
from p2pmed.mesh.ledger_merge import admitted_ledgers
from p2pmed.mesh.machines import answers, conflicts, groups, villages
from p2pmed.mesh.machines.origins import Way
from p2pmed.mesh.machines.results import Outcome, Overturned, RowConflict, RowVersion
from p2pmed.mesh.machines.rows import latest_row_or_marker, time_of, unstamped
from p2pmed.mesh.outcomes import outcome_of
from p2pmed.mesh.own_machine import Rules
from p2pmed.node.joining.mesh_settlement import mesh_place
from p2pmed.values import Value
from p2pmed.wire.hashing import labelled_digest
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.node.joining.settler import Settler
    from p2pmed.node.ports import OperatorPort

FORGET_NOTES_MAX: Final = 256
FORGET_BYTES_MAX: Final = 512 * 1024
"""One step of ``forget_deleted`` ends after so many notes, or so many bytes of their groups."""
STATE_S: Final = 5.0
"""Between a village's statements, so that one covers many groups."""
COUNTY_S: Final = 10.0
"""After a county's refusal, before its calls are given without the county's outcomes."""
_NONCE_BYTES: Final = 24
_TRACE: Final = b"~"
"""Begins the last item of a note if that is no outcome, but its ``conflicts.Trace``."""
_UNKNOWN: Final = Outcome(what="unknown")

Noted = tuple[bytes, tuple[bytes, ...] | None]
"""A group's id and its outcomes, if they are known."""
Outcomes = Mapping[bytes, Sequence[bytes] | None]


class FirstAnswers:
    """The outcomes that one machine's callers on this node were given, by group."""

    def __init__(self, node: OperatorPort, rules: Rules) -> None:
        self._node, self._rules = node, rules
        rules.callers.add(node.key)
        self._unstated = b"calls.answered." + rules.prefix
        self._stated = b"calls.stated." + rules.prefix
        place, is_county = mesh_place(node.inner.core, node.inner.core.identity.chain)
        self.village = "" if is_county or not node.has_medicine else place
        """The place under which a county keeps this node's calls; empty if none does."""
        self._is_dirty, self._state_at = False, 0.0
        self._looked: object = None
        self._first_runs: set[tuple[bytes, bytes]] = set()
        """The ledgers and groups for which a ``FirstRun`` is under way."""
        self.awaited = b""
        """The id of the group that is under way."""

    def note(self, group: bytes, outcomes: Sequence[bytes]) -> None:
        """Remember a group's outcomes; they are durable with the next commit."""
        noted = answers.shortened(outcomes)
        if trace := self._rules.traces.get(group):
            noted += (_TRACE + trace,)
        raw = msgspec.msgpack.encode(noted)
        self._node.desk.disk.stage(Space.LOCAL, self._unstated + group, raw)
        self._is_dirty, self._looked = True, None
        self._node.inner.changes.announce()

    def sent(self, group: bytes) -> None:
        """The next group is stored, and its commit has made the earlier notes durable."""
        self.awaited, self._is_dirty = group, False

    async def state_due(self) -> None:
        """Make the notes durable, and write the statements that are due."""
        node, kind = self._node, self._rules.answered
        home, now = node.inner.core.home, asyncio.get_running_loop().time()
        is_time = bool(self.village) and node.inner.changes.is_past(self._state_at)
        seen = home and (home.ledger, home.chain.height, is_time)
        if self._is_dirty:
            self._is_dirty = False
            await node.desk.flush()
        if home is None or home.halted or seen == self._looked or not node.desk.knows(kind.name, 1):
            return
        await self._state_first_runs(home.ledger)
        while due := _fitting(self._run_again(), 1) or (is_time and _fitting(self._final())):
            self._state_at = now + STATE_S
            await self._state(due)
        self._looked = seen

    async def _state(self, due: Mapping[bytes, tuple[bytes, ...] | None]) -> None:
        """Write one statement, and mark its notes as stated in the same commit."""
        draft = Draft(body=self._rules.answered.body(tuple(due.items())), refs=tuple(due))
        rows: list[tuple[bytes, bytes | None]] = [(self._unstated + id_, None) for id_ in due]
        rows += [(self._stated + id_, self._note_of(id_) or b"") for id_ in due]
        await self._node.submit_drafts([draft], local=lambda _: rows)

    def _note_of(self, group: bytes) -> bytes | None:
        """A group's note, stated or not; empty if its outcomes were never known."""
        disk = self._node.desk.disk
        unstated = disk.get(Space.LOCAL, self._unstated + group)
        return unstated or disk.get(Space.LOCAL, self._stated + group)

    async def _state_first_runs(self, ledger: bytes) -> None:
        """Tell the ledger what the groups that a recovery had lost did the first time."""
        node, rules = self._node, self._rules
        awaited = conflicts.awaited_groups(node.final_state(), rules.prefix, node.key)
        self._first_runs &= {(ledger, group) for group in awaited}
        # In their order: a later write takes over the report of an earlier one.
        for group in sorted(awaited, key=lambda id_: e.seq if (e := node.find(id_)) else 0):
            note = self._note_of(group)
            if (ledger, group) not in self._first_runs and (note or group != self.awaited):
                outcomes, trace = _read_note(note)
                await node.submit(rules.first_run.body(group, outcomes, *trace))
                self._first_runs.add((ledger, group))

    def _final(self) -> Iterator[Noted]:
        """The groups that a county will run again."""
        node, state = self._node, self._node.final_state()
        home = node.inner.core.home
        assert home is not None
        for group, raw in rows_under(node.desk.disk, Space.LOCAL, self._unstated):
            verdict = home.chain.verdict_of(entry) if (entry := node.find(group)) else None
            if verdict and (verdict.applied or outcome_of(state, group)):
                yield group, _read_note(raw)[0]

    def _run_again(self) -> Iterator[Noted]:
        """The groups that this node's own ledger has run again."""
        node, disk, state = self._node, self._node.desk.disk, self._node.final_state()
        for group in answers.reruns_of(state, self._rules.prefix, node.key):
            if (noted := disk.get(Space.LOCAL, self._unstated + group)) is not None:
                yield group, _read_note(noted)[0]
            elif group != self.awaited and disk.get(Space.LOCAL, self._stated + group) is None:
                # A merge also brings calls of earlier releases, which noted nothing.
                entry = node.find(group)
                if entry and entry.envelope.ledger not in admitted_ledgers(state):
                    yield group, None

    def note_last(self) -> None:
        """After a start: note the last group, whose note a crash may have lost."""
        node, disk = self._node, self._node.desk.disk
        group, outcomes = groups.last_group(node.final_state(), self._rules.prefix, node.key)
        entry, rows = node.find(group) if group else None, (self._unstated, self._stated)
        is_new = all(disk.get(Space.LOCAL, each + group) is None for each in rows)
        if entry and is_new and entry.envelope.ledger == node.ledger:
            self.note(group, outcomes)

    def forget_deleted(self) -> Iterator[None]:
        """Delete, in small steps, the stored return values of pruned state machine calls."""
        desk, count, size = self._node.desk, 0, 0
        for prefix in (self._unstated, self._stated):
            for group, _ in rows_under(desk.disk, Space.LOCAL, prefix):
                if entry := self._node.find(group):
                    size += len(entry.raw)
                elif not ((place := desk.logs.place(group)) and desk.gaps.awaits(*place)):
                    desk.disk.stage(Space.LOCAL, prefix + group, None)
                    self._is_dirty = True
                count += 1
                if count >= FORGET_NOTES_MAX or size >= FORGET_BYTES_MAX:
                    yield
                    count = size = 0


def _read_note(raw: bytes | None) -> tuple[tuple[bytes, ...] | None, conflicts.Trace]:
    """A group's outcomes and trace, as far as they are known."""
    noted = msgspec.msgpack.decode(raw, type=tuple[bytes, ...]) if raw else None
    if noted and noted[-1].startswith(_TRACE):
        return noted[:-1], msgspec.msgpack.decode(noted[-1][1:], type=conflicts.Trace)
    return noted, ((), 0, ())


def _fitting(
    noted: Iterable[Noted], most: int = answers.GROUPS_MAX
) -> dict[bytes, tuple[bytes, ...] | None]:
    """As many of the first groups as fit one transaction."""
    taken, space = dict[bytes, tuple[bytes, ...] | None](), answers.OUTCOMES_BYTES_MAX
    for group, outcomes in islice(noted, most):
        space -= sum(len(each) + 3 for each in outcomes or ())
        if space < 0 and taken:
            break
        taken[group] = outcomes
    return taken


class Dispute(Value):
    """A refused statement whose discrepancy is open."""

    discrepancy: bytes
    group: bytes
    """The first of its groups that got other outcomes."""
    statement: Entry
    said: answers.Answered
    is_local: bool
    """Whether this node's ledger refused it, and not a county's elsewhere."""


def disputes(
    node: OperatorPort, rules: Rules, known: Container[bytes] = (), *, with_resolved: bool = False
) -> Iterator[Dispute]:
    """Those of a machine, except the ones whose discrepancy is ``known``."""
    state = node.final_state()
    rows = [(each.first, each.second, each.reason) for each in open_discrepancies(state)]
    for first, second, reason in dict.fromkeys((*rows, *node.desk.told_by_county())):
        name = discrepancy_id(first, second)
        if reason != answers.CallRefusal.CALL_OVERTURNED or name in known:
            continue
        statement = node.find(second)
        if not statement or statement.kind != rules.answered.name:
            continue
        if is_discrepancy_decided(state, name) and not with_resolved:
            continue
        if isinstance(said := node.body(statement), answers.Answered):
            yield Dispute(name, first, statement, said, (first, second, reason) in rows)


async def notify_villages(node: OperatorPort, rules: Rules) -> None:
    """As a county's validator, write the outcomes with which it has refused statements."""
    home, state = node.inner.core.home, node.final_state()
    if home is None or home.seat is None or not villages.is_county(state, home.epoch):
        return
    for each in list(disputes(node, rules)):
        if each.is_local and not answers.decided_by(node.state(), rules.prefix, each.discrepancy):
            found = dict(answers.disagreeing(state, rules.prefix, each.statement.author, each.said))
            reported = dict.fromkeys(found) | _fitting(
                (id_, tuple(got)) for id_, got in found.items()
            )
            nonce, plain = secrets.token_bytes(_NONCE_BYTES), msgspec.msgpack.encode(reported)
            sealed = nonce + sealing.seal(_key(each), nonce, plain, each.discrepancy)
            await node.submit(rules.decided.body(each.discrepancy, each.statement.id, sealed))


def _key(dispute: Dispute) -> bytes:
    """Every village holds a county's log, but only the caller's holds the statement."""
    return labelled_digest(
        "outcomes key", dispute.statement.signature + dispute.statement.to_be_signed
    )


def _second_outcomes(node: OperatorPort, rules: Rules, dispute: Dispute) -> Outcomes | None:
    """Of the groups that got other outcomes; ``None`` until the county has told them."""
    if dispute.is_local:
        state, device = node.final_state(), dispute.statement.author
        return dict(answers.disagreeing(state, rules.prefix, device, dispute.said))
    by = answers.decided_by(node.state(), rules.prefix, dispute.discrepancy)
    body = node.body(entry) if by and (entry := node.find(by)) else None
    if isinstance(body, answers.Decided):
        nonce, sealed = body.sealed[:_NONCE_BYTES], body.sealed[_NONCE_BYTES:]
        with suppress(DecodeError, msgspec.DecodeError):
            plain = sealing.open_sealed(_key(dispute), nonce, sealed, dispute.discrepancy)
            return msgspec.msgpack.decode(plain, type=Outcomes)
    return None


class CountyOutcomes:
    """What a county made of calls with a key, where the village's ledger remembers otherwise."""

    def __init__(self, node: OperatorPort, rules: Rules) -> None:
        self._node, self._rules = node, rules
        self._read: set[bytes] = set()
        self._by_key: dict[tuple[bytes, bytes], bytes] = {}

    def outcome(self, key: bytes, first: bytes) -> bytes:
        """The outcome that holds now for a key whose call got ``first`` in the village."""
        node, rules = self._node, self._rules
        for each in list(disputes(node, rules, self._read, with_resolved=True)):
            second = {} if each.is_local else _second_outcomes(node, rules, each)
            if second is None:
                continue
            self._read.add(each.discrepancy)
            for id_, said in each.said.groups:
                group = node.find(id_) if second.get(id_) else None
                if group and isinstance(sent := node.body(group), groups.Group):
                    calls = groups.calls_in(sent)
                    for call, old, new in zip(calls, said or (), second[id_] or (), strict=False):
                        if call[2] and not new.startswith(answers.HASHED):
                            self._by_key[call[2][16:], old] = new
        return self._by_key.get((key, answers.without_code(first)), first)


class OverturnedCalls:
    """One reader of a machine's overturned calls."""

    def __init__(self, node: OperatorPort, rules: Rules, settler: Settler) -> None:
        self._node, self._rules, self._settler = node, rules, settler
        self._complete: set[bytes] = set()
        self._patience: dict[bytes, float] = {}
        """By discrepancy: until when the county's outcomes are waited for."""
        self._looked: tuple[bytes, int] | None = None

    def news(self) -> list[Overturned]:
        """The calls not given yet; also those given as unknown whose outcome has come since."""
        home = self._node.inner.core.home
        at = (home.ledger, home.chain.height) if home else None
        if at == self._looked and not any(self._node.desk.told_by_county()):
            return []  # a merge may leave thousands of discrepancies, too many to read in vain
        self._looked = at
        found, now = self._reported(), asyncio.get_running_loop().time()
        is_past = self._node.inner.changes.is_past
        for each in disputes(self._node, self._rules, self._complete):
            if (second := _second_outcomes(self._node, self._rules, each)) is not None:
                self._complete.add(each.discrepancy)
                found += self._calls(each, second)
            elif is_past(self._patience.setdefault(each.discrepancy, now + COUNTY_S)):
                self._patience[each.discrepancy] = math.inf
                ids = [group for group, _ in each.said.groups]
                found += self._calls(each, dict.fromkeys(dropwhile(each.group.__ne__, ids)))
        return found

    def _reported(self) -> list[Overturned]:
        """The new calls that have a report of their own, each caller's in their order."""
        rules, state = self._rules, self._node.final_state()
        names = (each.id for each in open_discrepancies(state) if each.id not in self._complete)
        stored = ((name, conflicts.find_report(state, rules.prefix, name)) for name in names)
        reports = {e: found for e, found in stored if found and not self._settler.takes(e)}
        reports |= (e for e in self._settler.changed_answers() if e[0] not in self._complete)
        self._complete.update(reports)
        ordered = sorted(reports, key=lambda e: (reports[e][0].time_ms, reports[e][0].position))
        return [_overturned(rules, state, name, *reports[name]) for name in ordered]

    async def resolve(self, discrepancy: bytes) -> None:
        """Mark a state machine call's conflict report as resolved, and wait until that is final.

        Under older rules, only roles that decide discrepancies can do so.
        """
        node, kind = self._node, self._rules.settled
        node.inner.refuse_if_stopped()
        is_kept = any(name == discrepancy for name, _ in self._settler.changed_answers())
        if is_discrepancy_decided(node.final_state(), discrepancy) and not is_kept:
            return
        body = DiscrepancyResolve(discrepancy, Ruling.SECOND_STANDS, "resolved-by-program")
        is_known = node.desk.knows(kind.name, kind.version)
        receipt = await node.submit(kind.body(discrepancy) if is_known else body)
        verdict = (await receipt.decided()).verdict
        if not (verdict.applied or is_discrepancy_decided(node.final_state(), discrepancy)):
            hint = "" if is_known else "update this program"
            raise Conflict(node.meaning(verdict.code) or verdict.code, hint=hint)

    def _calls(self, dispute: Dispute, second: Outcomes) -> Iterator[Overturned]:
        node, rules = self._node, self._rules
        for id_, first in dispute.said.groups:
            group = node.find(id_) if id_ in second else None
            if group is None or not isinstance(sent := node.body(group), groups.Group):
                continue
            again = second[id_]
            differing = answers.differing(first or (), again or ())
            for at, (command, arguments, key) in enumerate(groups.calls_in(sent)):
                if command in rules.commands and (at in differing or None in (first, again)):
                    yield Overturned(
                        discrepancy=dispute.discrepancy,
                        transaction=group.id,
                        device=group.author,
                        command=command,
                        arguments=_arguments(rules, command, arguments),
                        key=key[16:].decode(errors="replace"),
                        first=_outcome(rules, command, first, at),
                        now=_outcome(rules, command, again, at),
                    )


def _overturned(
    rules: Rules,
    state: Readable,
    name: bytes,
    report: conflicts.Report,
    rows: list[conflicts.ReportedRow],
) -> Overturned:
    command, arguments, key = report.call
    first = None if report.first is None else list(filter(None, [report.first]))
    return Overturned(
        discrepancy=name,
        transaction=report.group,
        device=report.device,
        command=command,
        arguments=_arguments(rules, command, arguments),
        key=key[16:].decode(errors="replace"),
        first=_outcome(rules, command, first, 0),
        now=_outcome(rules, command, list(filter(None, [report.now])), 0),
        rows=tuple(
            RowConflict(
                key=row.key.decode(errors="replace"),
                first=None if row.first is None else _version(rules, row.first),
                other=_version(rules, row.other),
                now=_version(rules, row.now),
                current=_version(rules, latest_row_or_marker(state, report.table, row.key)),
                origin=_origin(row),
            )
            for row in sorted(rows, key=lambda row: row.key)
        ),
    )


def _origin(row: conflicts.ReportedRow) -> Literal["computed", "replaced", "read", "unknown"]:
    way = row.origin and row.origin.way
    if row.is_computed:
        return "computed"
    return "replaced" if way is Way.REPLACED else "read" if way is Way.LOOKED_AT else "unknown"


def _version(rules: Rules, stored: bytes) -> RowVersion:
    if not unstamped(stored):
        return RowVersion(exists=False, time_ms=time_of(stored))
    return RowVersion(exists=True, value=rules.store.readable(stored), time_ms=time_of(stored))


def _arguments(rules: Rules, name: str, raw: bytes) -> dict[str, Any]:
    """By name; as plain JSON if an earlier version of the class sent them."""
    if (command := rules.commands.get(name)) is None:  # only the other nodes' class has it
        return {str(at): value for at, value in enumerate(msgspec.json.decode(raw))}
    try:
        values = command.values(raw)
    except ValueError, LookupError:
        values = tuple(msgspec.json.decode(raw))
    return dict(zip(command.signature.parameters, values, strict=False))


def _outcome(rules: Rules, name: str, outcomes: Sequence[bytes] | None, at: int) -> Outcome:
    if outcomes is not None and at >= len(outcomes):
        return Outcome(what="not run")
    if outcomes is None or outcomes[at].startswith(answers.HASHED):
        return _UNKNOWN
    try:
        return Outcome(what="returned", value=rules.value_of(name, outcomes[at]))
    except CommandFailed as error:
        return Outcome(what="failed", reason=str(error))
    except (*REQUEST_ERRORS, LookupError):
        return _UNKNOWN
