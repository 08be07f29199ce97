"""``<machine>.calls.group``: the calls that waited together on one device, as one transaction.

Calls run in their order, and each has its own outcome. A group stops early when its outcomes and
writes have grown large, or when this code is not the version that the ledger has agreed on; the
caller sends the rest again. Under Raft only the leader runs the application's code, and the other
seats apply its effects; under BFT only a seat that cannot run the code applies the proposer's.
Byte-exact: ``spec/machines.md``.
"""

from __future__ import annotations

import zlib
from collections import deque
from collections.abc import Callable, Mapping
from functools import lru_cache, partial
from itertools import takewhile
from operator import itemgetter
from typing import TYPE_CHECKING, Annotated, Any, Final

import msgspec
from zlib_ng import zlib_ng

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.state import Effects, Layer, Readable, View
from p2pmed.mesh.machines import (
    answers,
    brought_rows,
    conflicts,
    leases,
    merge_settlement,
    origins,
    purge,
    rows,
    shadows,
    villages,
)
from p2pmed.mesh.machines.conflicts import Run, Step
from p2pmed.mesh.machines.failures import RAISED, REFUSED
from p2pmed.mesh.machines.history import History
from p2pmed.mesh.machines.rows import DELETES_MAX, KEY_BYTES_MAX, WRITES_MAX, Found, Reads, Writes
from p2pmed.mesh.machines.schema import VERSION_MAX, Schema, can_follow, read_schema
from p2pmed.mesh.machines.values import ENCODER
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.mesh.own_machine import Rules

GROUP_BYTES_MAX: Final = 60 * 1024
LONG_GROUP_BYTES_MAX: Final = 94 * 1024
"""Of a ``LongGroup``: with its envelope it is the largest transaction."""
INFLATED_BYTES_MAX: Final = 160 * 1024
"""Of the calls in a ``DeflatedGroup``."""
GROUP_CALLS_MAX: Final = 1_024
EFFECT_BYTES, LONG_EFFECT_BYTES = 72 * 1024, 112 * 1024
"""Of outcomes and writes; the call that exceeds it is the last of its group that runs."""

ANNOUNCE, LEASE, OFFER = ":schema", ":lease", ":offer"
"""Calls that every machine has; no method can have such a name."""
NEWEST: Final = ":newest"
"""The built-in command that gives each key of a report its newest write (from edition 9)."""
SETTLE, PURGE = ":settle", ":purge"
"""From edition 10: decide a report by its rows' origins, and take old values out of the state."""
PLACE: Final = ":place"
"""From edition 8, last in a village's group: no call, but the village's place."""
RETURNED: Final = answers.RETURNED
KEPT: Final = RETURNED + b"true"
"""The outcome of ``NEWEST`` or ``SETTLE`` if it has decided the report."""
MIGRATED: Final = b"?"
"""The outcome of a call whose key another version of the class used, with other arguments."""
# Outcomes are part of the state: these texts must never be reworded.
_MALFORMED: Final = REFUSED + b"the call is malformed"
KEY_REUSED: Final = REFUSED + b"this key was used for another call"

Call = tuple[str, bytes, Annotated[bytes, msgspec.Meta(max_length=16 + KEY_BYTES_MAX)]]
"""A command's name, its arguments, and ``Rules.keyed`` or nothing."""
Effect = tuple[bytes, Writes, int, Found, set[bytes]]
"""What a command did: its outcome, its writes, how many rows it left, those that it found, and
the keys that it wrote unread."""
CALLS: Final = msgspec.msgpack.Decoder(
    Annotated[list[Call], msgspec.Meta(max_length=GROUP_CALLS_MAX)]
)
_RowKey = Annotated[bytes, msgspec.Meta(max_length=KEY_BYTES_MAX)]
_RowCount = Annotated[int, msgspec.Meta(ge=0, le=2**62)]
_Quote = tuple[_RowCount, _RowCount]
"""From edition 8, in place of a row that is a part of its call's arguments: start and end."""
_SentWrites = dict[_RowKey, bytes | _Quote | None]
_ShortWrites = Annotated[_SentWrites, msgspec.Meta(max_length=WRITES_MAX)]
_LongWrites = Annotated[_SentWrites, msgspec.Meta(max_length=WRITES_MAX + DELETES_MAX)]
_SentEffect = tuple[bytes, _LongWrites, _RowCount, _RowCount, Reads]
"""The fields of a ``Step``; before edition 9 only the first three."""
_EFFECTS: Final = msgspec.msgpack.Decoder(list[_SentEffect])
_EFFECTS_9: Final = msgspec.msgpack.Decoder(
    list[tuple[bytes, _ShortWrites, _RowCount, _RowCount, dict[bytes, bool]]]
)
_EFFECTS_8: Final = msgspec.msgpack.Decoder(list[tuple[bytes, _ShortWrites, _RowCount]])
_QUOTED_BYTES_MIN: Final = 64
_NO_READS: Final[Reads] = {}
_NAME, _KEY, _OUTCOME = itemgetter(0), itemgetter(2), itemgetter(0)
_Chooser = Callable[[Readable, bytes, bytes, bytes], dict[bytes, bytes] | None]
_OUTCOMES: Final = msgspec.msgpack.Decoder(list[bytes])
UNREADABLE: Final = (ValueError, RecursionError, msgspec.MsgspecError, zlib.error)
_own: Final = deque[tuple[bytes, bytes]](maxlen=1)
"""The calls that this process compressed last, and as they were: it need not inflate these."""


class Group(Wire):
    """The body of a group: the version of the caller's class, and its calls as MessagePack."""

    version: Annotated[int, msgspec.Meta(ge=1, le=VERSION_MAX)]
    calls: Annotated[bytes, msgspec.Meta(max_length=GROUP_BYTES_MAX)]


class LongGroup(Group):
    """A batch of state machine calls in one transaction, in the format with a higher size limit.

    The calls share one signature, disk flush and vote.
    This is version 2 of a group, from edition 9.
    """

    calls: Annotated[bytes, msgspec.Meta(max_length=LONG_GROUP_BYTES_MAX)]


class DeflatedGroup(LongGroup):
    """A batch of state machine calls that fits one transaction only when it is compressed.

    Its block costs the nodes as much as a hundred calls do, so fewer groups are quicker.
    This is version 3 of a group, from edition 10.
    """


def deflate(calls: bytes) -> bytes:
    """Compress calls for a ``DeflatedGroup``, by Huffman codes alone, which is quickest."""
    deflater = zlib_ng.compressobj(1, wbits=-zlib.MAX_WBITS, strategy=zlib.Z_HUFFMAN_ONLY)
    deflated = deflater.compress(calls) + deflater.flush()
    if len(calls) <= INFLATED_BYTES_MAX:
        _own.append((deflated, calls))
    return deflated


@lru_cache(1)  # a group is checked, and then applied
def calls_in(body: Group) -> list[Call]:
    """The calls of a group, in a list that must not be changed. Raises one of ``UNREADABLE``."""
    if not isinstance(body, DeflatedGroup):
        return CALLS.decode(body.calls)
    for deflated, raw in _own.copy():  # a node in another thread may add its own
        if deflated == body.calls:
            return CALLS.decode(raw)
    # Not zlib-ng, which is no quicker here: every release must refuse the same streams.
    inflater = zlib.decompressobj(-zlib.MAX_WBITS)
    raw = inflater.decompress(body.calls, INFLATED_BYTES_MAX + 1)
    if len(raw) > INFLATED_BYTES_MAX or not inflater.eof or inflater.unused_data:
        raise ValueError("calls that are too long, cut off, or followed by other bytes")
    return CALLS.decode(raw)


def check(act: Act[Group], view: View) -> Checked:
    """Only a list that cannot be read refuses the whole group."""
    try:
        calls_in(act.body)
    except UNREADABLE:
        return Rejection.MALFORMED
    return None


def weight(body: Group, state: Readable) -> int:
    """For ``Kind.changes``: two full groups fill a block, whose effects must fit one frame."""
    size = LONG_GROUP_BYTES_MAX if isinstance(body, DeflatedGroup) else len(body.calls)
    return size // (1_400 if isinstance(body, LongGroup) else 900)


def outcomes_of(state: Readable, prefix: bytes, device: bytes, entry: bytes) -> list[bytes] | None:
    """The outcomes of the calls that ran, if ``entry`` is the last group of ``device``.

    Also if only groups that it wrote for other ledgers have run since.
    """
    last, outcomes = last_group(state, prefix, device)
    if last == entry:
        return outcomes
    displaced = (state.get(prefix + b"G/" + device) or b"")[32:]
    return _OUTCOMES.decode(displaced[32:]) if displaced[:32] == entry else None


def _keep_displaced(view: View, prefix: bytes, device: bytes, foreign: bytes) -> None:
    """Keep the outcomes that another ledger's group replaces: their caller may still read them."""
    if last := view.get(prefix + b"g/" + device):
        kept = view.get(prefix + b"G/" + device) or b""
        view.put(prefix + b"G/" + device, foreign + (kept[32:] if kept[:32] == last[:32] else last))


def last_group(state: Readable, prefix: bytes, device: bytes) -> tuple[bytes, list[bytes]]:
    """The id and the outcomes of a device's last group; both empty if it has sent none."""
    row = state.get(prefix + b"g/" + device)
    return (row[:32], _OUTCOMES.decode(row[32:])) if row else (b"", [])


def last_groups(state: Readable, prefix: bytes) -> list[bytes]:
    """The id of each device's last group."""
    return [row[:32] for _, row in state.scan(prefix + b"g/")]


def agreed_schema(state: Readable, prefix: bytes) -> bytes | None:
    """The schema by which the machine runs; ``None`` before its first group."""
    return state.get(prefix + b"s")


def announced(state: Readable, prefix: bytes, device: bytes) -> bytes:
    """The hash of the schema that ``device`` announced last; empty if none."""
    return state.get(prefix + b"s/" + device) or b""


def schema_hash(raw: bytes) -> bytes:
    """What ``announced`` gives for a schema."""
    return labelled_digest("machine schema", raw)


def seats_without(state: Readable, prefix: bytes, raw: bytes) -> list[bytes]:
    """The seats that have not announced this schema."""
    epoch, hashed = epoch_of(state), schema_hash(raw)
    validators = [each.node for each in epoch.validators] if epoch else []
    return [validator for validator in validators if announced(state, prefix, validator) != hashed]


def apply(rules: Rules, act: Act[Group], view: View) -> None:
    """Run the calls of a group, and store their outcomes."""
    if act.context.provisional:
        return  # nobody reads a machine's rows before they are final
    calls, epoch, place = [*calls_in(act.body)], epoch_of(view), None
    is_foreign = epoch is not None and epoch.ledger != act.context.ledger
    if is_foreign and brought_rows.is_covered(view, rules.prefix, act.entry):
        return
    if act.edition >= answers.SINCE:
        stated = calls.pop()[1] if calls and calls[-1][0] == PLACE else b""
        if epoch and epoch.ledger != act.context.ledger:
            place = villages.village_of(act, view, rules.prefix, epoch, stated)
    if place is None:
        _run_compared(rules, act, view, calls, (None, epoch.ledger if epoch else b""))
    else:
        _run_at_county(rules, act, view, calls, place)


def _run_compared(
    rules: Rules, act: Act[Group], view: View, calls: list[Call], table: shadows.Table
) -> bool:
    """Run a group on a table, and report its conflicts if another ledger has answered it.

    Returns whether this code could run every call that was due.
    """
    others, was_lost = list[shadows.Table](), False
    if act.edition >= conflicts.SINCE and table[1]:
        others, was_lost = shadows.for_group(act, view, rules.prefix, table)
    if not others:
        only = _Execution(rules, act, view, calls, table)
        is_whole = only.run()
        only.close_kept(view)
        return is_whole
    layer = Layer(view)
    runs = [_Execution(rules, act, layer, calls, each, is_shadow=True) for each in others]
    runs.append(_Execution(rules, act, layer, calls, table))
    ran = [each.run() for each in runs]
    for each in runs[:-2]:
        passed_on = conflicts.compare(act, view, calls, each.result, runs[-1].result)
        conflicts.note_equal_writes(layer, list(passed_on))
    found = _compared(act, layer, view, calls, runs)
    (conflicts.await_caller if was_lost else conflicts.report_merged)(
        act, view, rules.prefix, found
    )
    runs[-1].close_kept(view)
    return ran[-1]


def _compared(
    act: Act[Group], layer: Layer, view: View, calls: list[Call], runs: list[_Execution]
) -> list[conflicts.Comparison]:
    """Compare the last two runs, and then store in ``view`` what all have written to ``layer``."""
    found = list(conflicts.compare(act, view, calls, runs[-2].result, runs[-1].result))
    for key, raw in layer.writes.items():
        if raw is not None:
            view.put(key, raw)
        elif view.get(key) is not None:
            view.delete(key)
    return found


def _run_at_county(
    rules: Rules, act: Act[Group], view: View, calls: list[Call], place: str
) -> None:
    """A ledger's first group announces its schema; if another comes first, calls were missed."""
    prefix, tables = rules.prefix, villages.tables_for(act, view, rules.prefix, place)
    villages.note_group(view, prefix, tables[0], act.entry.id)
    is_first, ledger = bool(calls) and calls[0][0] == ANNOUNCE, villages.line_of(act, view)[0]

    def can_run(table: str) -> bool:
        has_begun = is_first or History(view, villages.table_prefix(prefix, table)).exists
        return has_begun and not villages.is_out_of_step(view, prefix, table)

    runnable, done = list(takewhile(can_run, tables)), 0
    if len(runnable) == 1:
        done = _run_compared(rules, act, view, calls, (tables[0], ledger))
    elif runnable:  # the ledger's own copy, then the table that the place's ledgers share
        layer, runs = Layer(view), []
        for table in runnable:
            runs.append(_Execution(rules, act, layer, calls, (table, ledger)))
            if not runs[-1].run():
                break
            done += 1
        found = _compared(act, layer, view, calls, [runs[0], runs[-1]])
        if act.edition >= conflicts.SINCE:
            conflicts.report_unmerged(act, view, prefix, found)
        runs[0].close_kept(view)
    villages.note_missed(act, view, prefix, tables[done:])


def failed_again(state: Readable, prefix: bytes) -> int:
    """How many calls of other ledgers failed here, or could not run, after a merge or recovery."""
    return int.from_bytes(state.get(prefix + b"f") or b"", "big")


def has_commands(calls: list[Call]) -> bool:
    """Whether a group has any of the application's own calls."""
    return any(not name.startswith(":") for name, _, _ in calls)


def of_commands(calls: list[Call], outcomes: list[bytes]) -> list[bytes]:
    """Outcomes to compare between two runs: those of leases and announcements are left empty."""
    pairs = zip(calls, outcomes, strict=False)
    if answers.CODE_MARK not in b"".join(outcomes) and ":" not in "".join(map(_NAME, calls)):
        return outcomes[: len(calls)]
    return [b"" if call[0][:1] == ":" else answers.without_code(each) for call, each in pairs]


def _read_effects(raw: bytes | None, edition: int) -> list[_SentEffect] | None:
    """Unreadable ones count as none: under BFT a proposer may send anything."""
    try:
        if raw and edition < conflicts.SINCE:
            return [(*each, 0, {}) for each in _EFFECTS_8.decode(raw)]
        decoder: msgspec.msgpack.Decoder[Any] = _EFFECTS_9 if edition < origins.SINCE else _EFFECTS
        return decoder.decode(raw) if raw else None
    except UNREADABLE:
        return None


def _unquoted(sent: _SentEffect, arguments: bytes) -> Step:
    """The step that an effect states; it takes the effect's map of writes over."""
    writes: dict[bytes, Any] = sent[1]
    for key, raw in writes.items():
        if type(raw) is tuple:
            writes[key] = arguments[raw[0] : raw[1]]
    return Step(sent[0], writes, sent[2], sent[3], sent[4])


def _quoted(
    writes: Writes, arguments: bytes, *, is_deflated: bool
) -> tuple[Mapping[bytes, bytes | _Quote | None], int]:
    """Writes as they are sent, and what they count towards their group's size.

    A row that stands in the call's arguments is named by its place; in a deflated group the first
    of these counts as 8 bytes.
    """
    quotes: _SentWrites | None = None
    size = 0
    for key, raw in writes.items():
        length = len(raw) if raw else 0
        if raw and length >= _QUOTED_BYTES_MIN:
            at = arguments.find(raw[:16])  # a short text is quicker to find
            if at >= 0 and not arguments.startswith(raw, at):
                at = arguments.find(raw, at)
            if at >= 0:
                place, length = (at, at + length), length if quotes or not is_deflated else 8
                quotes = quotes or {**writes}
                quotes[key] = place
        size += len(key) + 8 + length
    return quotes or writes, size


def _if_readable(execute: Callable[[bytes], bytes], arguments: bytes) -> bytes:
    try:
        return execute(arguments)
    except UNREADABLE:
        return _MALFORMED


class _Execution:
    """One run of a group on one table."""

    def __init__(
        self,
        rules: Rules,
        act: Act[Group],
        view: View,
        calls: list[Call],
        table: shadows.Table,
        *,
        is_shadow: bool = False,
    ) -> None:
        self._context, self._view, self._own_prefix = act, view, rules.prefix
        self._agreed = agreed_schema(view, rules.prefix)
        self._calls, self._is_shadow, (village, ledger) = calls, is_shadow, table
        epoch, written_for = epoch_of(view), act.context.ledger
        self._is_foreign = epoch is not None and epoch.ledger != written_for
        self._village = village
        self._rules = rules = rules if self._village is None else rules.at(self._village)
        self._prefix, self._history = rules.prefix, History(view, rules.prefix)
        if epoch:
            self._history.enter(ledger, written_for, act.context.time_ms)
        self._effects, self._name = act.context.effects or Effects(), act.entry.id
        if village is not None:  # a county may run one group on several tables
            self._name = labelled_digest("table effects", act.entry.id + village.encode())
        self._executor = rules.executor(act, view)
        self._given = _read_effects(self._effects.given.get(self._name), act.edition)
        self._next_given = iter(self._given or ())
        self._made: list[tuple[bytes, object, int, int, Reads]] = []
        self._quotes = act.edition >= answers.SINCE
        is_timed = act.edition >= conflicts.SINCE
        self._stamp = rows.stamped(None, act.entry.envelope.wall) if is_timed else b""
        self._steps: dict[int, Step] = {}
        self.result = Run(self._prefix, [], self._steps)
        self._size = 0
        self._size_max = LONG_EFFECT_BYTES if isinstance(act.body, LongGroup) else EFFECT_BYTES
        self._is_deflated = isinstance(act.body, DeflatedGroup)
        self._can_follow = True
        """False once the county lacks a village's types, or a report that the village decides."""
        self._kept: list[bytes] = []

    def run(self) -> bool:
        """Returns whether this code could run every call that was due."""
        entry, calls = self._context.entry, self._calls
        outcomes = self._outcomes()
        due = len(calls if self._size < self._size_max else outcomes)  # the rest was sent again
        is_whole = len(outcomes) == due and self._can_follow
        self.result.outcomes.extend(outcomes)
        if self._stamp and self._village is None and entry.author in self._rules.callers:
            trace = conflicts.trace_of(self._steps, len(outcomes), self._history.revision)
            self._rules.note_trace(entry.id, trace)
        if self._is_foreign and not self._is_shadow and (is_whole or self._village is None):
            failed = due - sum(each.startswith(RETURNED) for each in outcomes)
            failed += failed_again(self._view, self._prefix)
            self._view.put(self._prefix + b"f", failed.to_bytes(8, "big"))
            if self._context.edition >= answers.SINCE and has_commands(calls):
                again = of_commands(calls, outcomes)
                names = [name for name, _, _ in calls[: len(outcomes)]]
                prefix = self._own_prefix
                answers.keep_rerun(self._view, prefix, entry.author, entry.id, again, names)
        self._history.save(
            self._view, self._stamp, keeps_new=self._context.edition >= origins.SINCE
        )
        if self._is_foreign and self._stamp and self._village is None:
            _keep_displaced(self._view, self._prefix, entry.author, entry.id)
        row = entry.id + msgspec.msgpack.encode(outcomes)
        self._view.put(self._prefix + b"g/" + entry.author, row)
        if self._given is None:
            made = self._made if self._stamp else [each[:3] for each in self._made]
            self._effects.made[self._name] = msgspec.msgpack.encode(made)
        return is_whole

    def close_kept(self, view: View) -> None:
        """Close the merge conflict reports that this batch of state machine calls has resolved.

        Call it once no table needs the reports any more.
        """
        for name in self._kept:
            conflicts.close_kept(view, self._own_prefix, name, self._context.entry.id)

    def _outcomes(self) -> list[bytes]:
        """Run the calls, by the shortest way that their group allows."""
        names = set(map(_NAME, self._calls))
        is_plain = names <= self._rules.commands.keys() and not any(map(_KEY, self._calls))
        if is_plain and self._agreed == self._rules.schema_json:
            if self._only_follows():
                return self._follow_leader()
            if self._only_leads():
                return self._lead()
        return self._run_each()

    def _run_each(self) -> list[bytes]:
        outcomes = []
        for place, call in enumerate(self._calls):
            outcome = self._outcome(place, *call) if self._size < self._size_max else None
            if outcome is None:
                break
            outcomes.append(outcome)
            self._size += len(outcome) + 8
        return outcomes

    def _only_follows(self) -> bool:
        """Whether a Raft leader's effects are all that counts, so that no call reads the rows."""
        if not (self._given and self._effects.is_binding):
            return False
        is_watched = self._rules.is_watched(self._context.entry.author)
        return not is_watched and RAISED not in {each[0][:1] for each in self._given}

    def _only_leads(self) -> bool:
        """Whether this code runs every command of its own ledger's group, as a proposer does."""
        is_first = self._given is None and not self._effects.omits and not self._is_foreign
        return is_first and self._quotes and self._context.body.version == self._rules.version

    def _lead(self) -> list[bytes]:
        """As ``_run_each``, but the number of rows and the history are stored once."""
        view, store, stamp = self._view, self._rules.store, self._stamp
        execute, steps, made = self._executor, self._steps, self._made
        count, size, written = None, self._size, list[Writes]()
        for place, (name, arguments, _) in enumerate(self._calls):
            if size >= self._size_max:
                break
            outcome, writes, left, found, _ = execute(name, arguments, place, None, count)
            sent, sent_size = _quoted(writes, arguments, is_deflated=self._is_deflated)
            if writes:
                store.write_rows(view, writes, stamp)
                written.append(writes)
                count = left
            checksum = rows.checksum_of(found)
            steps[place] = Step(outcome, writes, left, checksum, _NO_READS)
            made.append((outcome, sent, left, checksum, _NO_READS))
            size += len(outcome) + 8 + sent_size
        self._size = size
        if count is not None:
            self._note_written(written)
            store.write(view, {}, count)
        return [*map(_OUTCOME, made)]

    def _follow_leader(self) -> list[bytes]:
        """As ``_run_each``, but each row is stored once: the leader has kept the limit of size."""
        pairs = zip(self._calls, self._next_given, strict=False)
        steps = [_unquoted(sent, call[1]) for call, sent in pairs]
        self._steps.update(enumerate(steps))
        if len(steps) < len(self._calls):  # the size tells whether the rest was due
            for step, call in zip(steps, self._calls, strict=False):
                size = _quoted(step.writes, call[1], is_deflated=self._is_deflated)[1]
                self._size += len(step.outcome) + 8 + size
        if written := [step.writes for step in steps if step.writes]:
            self._note_written(written)
            count = next(step.count for step in reversed(steps) if step.writes)
            newest = {key: raw for writes in written for key, raw in writes.items()}
            self._rules.store.write(self._view, newest, count, self._stamp)
        return [step.outcome for step in steps]

    def _note_written(self, written: list[Writes]) -> None:
        """Put what some commands wrote into the history, and record their deletions."""
        self._history.add_all(written)
        for writes in written if self._stamp else ():
            if None in writes.values():
                for key in [key for key, raw in writes.items() if raw is None]:
                    rows.note_deleted(self._view, self._prefix, key, self._stamp)

    def _outcome(self, place: int, name: str, arguments: bytes, key: bytes) -> bytes | None:
        """``None`` if the call cannot run now."""
        if name[:1] == ":" and (built_in := self._built_in(name)) is not None:
            return built_in(arguments)
        if not key:
            return self._command(place, name, arguments)
        call, key = [key[:8], key[8:16], self._context.body.version.to_bytes(2)], key[16:]
        if (before := self._view.get(self._prefix + b"k/" + key)) is not None:
            *first, remembered = _OUTCOMES.decode(before)
            if first[0] == call[0] or first[1] == call[1]:
                return remembered
            return KEY_REUSED if first[2] == call[2] else MIGRATED
        if (outcome := self._command(place, name, arguments)) is not None:
            order, start = self._prefix + b"q", self._prefix + b"k/"
            rows.enqueue_key(self._view, order, start, key, rows.ONCE_KEYS_MAX)
            self._view.put(self._prefix + b"k/" + key, msgspec.msgpack.encode([*call, outcome]))
        return outcome

    def _built_in(self, name: str) -> Callable[[bytes], bytes] | None:
        """What executes a call that every machine has, if these rules know it."""
        known: dict[str, tuple[int, Callable[[bytes], bytes]]] = {
            OFFER: (0, lambda _: RETURNED),  # only other ledgers read it
            ANNOUNCE: (0, partial(_if_readable, self._announce)),
            LEASE: (0, partial(_if_readable, self._lease)),
            NEWEST: (conflicts.SINCE, partial(self._decide, conflicts.newest_writes)),
            SETTLE: (origins.SINCE, partial(self._decide, merge_settlement.settled_writes)),
            PURGE: (origins.SINCE, self._purge),
        }
        return known[name][1] if name in known and known[name][0] <= self._context.edition else None

    def _purge(self, arguments: bytes) -> bytes:
        if not self._is_foreign:  # another ledger's purge says nothing of what is kept here
            time_ms = self._context.context.time_ms
            purge.purge(self._view, self._prefix, self._history, arguments, time_ms)
        return RETURNED

    def _decide(self, choose: _Chooser, discrepancy: bytes) -> bytes:
        """Decide a report by the writes that ``choose`` gives for it."""
        view, found = self._view, None
        if len(discrepancy) == len(self._context.entry.id):
            found = choose(view, self._own_prefix, self._prefix, discrepancy)
            if self._village and conflicts.is_missing(view, self._own_prefix, discrepancy):
                self._can_follow = False
        if found is None:
            return RETURNED + b"false"
        self._restore(found)
        self._kept.append(discrepancy)
        return KEPT

    def _restore(self, found: dict[bytes, bytes]) -> None:
        """Write stamped rows; each keeps its time, so it does not look new."""
        view, store = self._view, self._rules.store
        writes: Writes = {key: rows.unstamped(raw) or None for key, raw in found.items()}
        count = store.count(view) + sum(raw is not None for raw in writes.values())
        count -= sum(view.get(store.start + key) is not None for key in writes)
        if writes:
            self._note_written([writes])
            self._size += _quoted(writes, b"", is_deflated=False)[1]
        for key, raw in writes.items():
            stamp = found[key].removesuffix(raw or b"")
            store.write(view, {key: raw}, count, stamp)
            if raw is None:
                view.put(self._prefix + rows.DELETED + key, stamp)

    def _command(self, place: int, name: str, arguments: bytes) -> bytes | None:
        if (step := self._step(place, name, arguments)) is None:
            return None
        self._steps[place], writes = step, step.writes
        quoted, size = _quoted(writes, arguments, is_deflated=self._is_deflated)
        if writes:
            self._note_written([writes])
            self._size += size
            self._rules.store.write(self._view, writes, step.count, self._stamp)
        if self._given is None:
            sent = quoted if self._quotes else writes
            self._made.append((step.outcome, sent, step.count, step.checksum, step.reads))
        return step.outcome

    def _step(self, place: int, name: str, arguments: bytes) -> Step | None:
        """What a command does: by this node's code, or by the proposer's word."""
        sent = next(self._next_given, None)
        given = None if sent is None else _unquoted(sent, arguments)
        rules, act = self._rules, self._context
        is_other_class = self._agreed != rules.schema_json
        if given is None and self._effects.omits:
            return None
        is_fit = not is_other_class and act.body.version == rules.version and name in rules.commands
        if is_fit and self._given is None:  # the proposer's usual case, without further checks
            return self._traced(self._executor(name, arguments, place, None, None))
        if self._given is not None and self._effects.is_binding:
            if given and self._may_have_gone_wrong(given) and self._can_run(name):
                self._execute(place, name, arguments)  # only to tell the caller what went wrong
            return given
        own = self._execute(place, name, arguments) if self._can_run(name) else None
        is_unfit = own is None or (is_other_class and own.outcome.startswith(RAISED))
        return given if given and is_unfit and self._is_agreed(name) else own

    def _may_have_gone_wrong(self, given: Step) -> bool:
        """Whether a leader's effect may hide an exception, a dropped field or a change in place."""
        is_other_class = self._agreed != self._rules.schema_json
        is_watched = self._rules.is_watched(self._context.entry.author)
        return is_other_class or is_watched or given.outcome.startswith(RAISED)

    def _is_agreed(self, name: str) -> bool:
        """Whether the class that the ledger has agreed on can run this command."""
        agreed = read_schema(self._agreed) if self._agreed else None
        return bool(
            agreed and agreed.version == self._context.body.version and name in agreed.commands
        )

    def _can_run(self, name: str) -> bool:
        rules, agreed = self._rules, self._agreed
        if agreed is None or self._context.body.version != rules.version:
            return False
        if agreed == rules.schema_json:
            return name in rules.commands
        return rules.extends(agreed) and name in read_schema(agreed).commands

    def _execute(self, place: int, name: str, arguments: bytes) -> Step:
        assert self._agreed is not None
        older = None if self._agreed == self._rules.schema_json else read_schema(self._agreed)
        return self._traced(self._executor(name, arguments, place, older, None))

    def _traced(self, effect: Effect) -> Step:
        outcome, writes, count, found, unread = effect
        reads: Reads = {}
        if self._is_foreign:
            reads = rows.keys_of(found, unread if self._context.edition >= origins.SINCE else ())
        return Step(outcome, writes, count, rows.checksum_of(found), reads)

    def _announce(self, raw: bytes) -> bytes:
        """Note the caller's schema. It is agreed if it is the first, or if every seat has it."""
        if ENCODER.encode(msgspec.json.decode(raw, type=Schema)) != raw:
            return _MALFORMED
        if self._is_foreign and self._context.edition >= answers.SINCE:
            answers.note_schema(self._view, self._own_prefix, raw)
        if self._village is not None and self._agreed is not None:
            self._can_follow &= can_follow(self._agreed, raw)
            return RETURNED  # a county runs its villages' calls by its own class
        view, prefix = self._view, self._own_prefix
        view.put(prefix + b"s/" + self._context.entry.author, schema_hash(raw))
        if self._agreed is None or not seats_without(view, prefix, raw):
            self._agreed = raw
            view.put(prefix + b"s", raw)
        return RETURNED

    def _lease(self, raw: bytes) -> bytes:
        entry = self._context.entry
        answer = leases.grant(
            self._view,
            self._prefix,
            msgspec.msgpack.decode(raw, type=leases.Request),
            device=entry.author,
            time_ms=self._context.context.time_ms,
            called_ms=entry.envelope.wall,
            is_foreign=self._is_foreign,
            is_timed=self._context.edition >= answers.SINCE,
            new_token=lambda: self._history.add({}),
        )
        return RETURNED + ENCODER.encode(answer)
