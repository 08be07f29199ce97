"""Random machines on two or three sides merge and recover: no answered write is lost in silence.

The ledgers are bare states here, so that hundreds of seeds are cheap. Each group runs on a leader,
and by its effects on a follower. ``tests/node/joining/test_overturned.py`` has the same judge on
real nodes.
"""

import copy
import random
from itertools import count
from types import SimpleNamespace

import msgspec
import pytest

from p2pmed.ledger.epochs import begin
from p2pmed.ledger.state import BlockContext, Effects, EmptyState, Layer
from p2pmed.ledger.transaction import LogKey
from p2pmed.mesh import county, discrepancies, nested_imports
from p2pmed.mesh.machines import answers, conflicts, groups, rows, shadows
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.own_machine import rules_of
from p2pmed.node.machines import overturned_calls
from p2pmed.quorum.certificate import Epoch, Validator
from p2pmed.values import replace
from tests.mesh.random_machines import KEYS, Judge, Random, Side, draw
from tests.mesh.toy_mesh import credential

RULES = rules_of(Random)
NUMBERS = count(1)


def new_id():
    return next(NUMBERS).to_bytes(32, "big")


class Ledger:
    def __init__(self, judge, elder=None, edition=10):
        self.judge, self.edition, self.time_ms = judge, edition, 1_000
        self.line = (new_id(), *(elder.line if elder else ()))
        self.states = Layer(EmptyState()), Layer(EmptyState())
        self.log = list(elder.log) if elder else []
        self.side = copy.deepcopy(elder.side) if elder else Side()
        seat = Validator(node=bytes(32), vote_key=bytes(32))
        for state in self.states:
            state.writes.update(elder.state.writes if elder else {})
            begin(state, Epoch(ledger=self.line[0], number=0, liars=0, validators=(seat,)), "raft")
        if not elder:
            self.order(bytes(32), [(groups.ANNOUNCE, RULES.schema_json, b"")])

    @property
    def state(self):
        return self.states[0]

    def execute(self, sent, imported=()):
        """Returns the outcomes of its commands, by the model."""
        context = BlockContext(
            network=b"",
            ledger=sent.ledger,
            height=1,
            time_ms=self.time_ms,
            provisional=False,
            imported=imported,
        )
        made = Effects()
        for state, effects in zip(self.states, (made, None), strict=True):
            here = replace(context, effects=effects or Effects(given=made.made))
            act = SimpleNamespace(body=sent.body, entry=sent, context=here, edition=self.edition)
            sent.kind.apply(act, state)
        self.log.append((sent, (self.line, *imported)))
        return [self.judge.run(self.side, *each) for each in sent.commands]

    def submit(self, device, kind, body, commands=()):
        envelope = SimpleNamespace(wall=next(NUMBERS))
        sent = SimpleNamespace(id=new_id(), author=device, envelope=envelope, ledger=self.line[0])
        sent.kind, sent.body, sent.commands = kind, body, commands
        sent.log_key = LogKey(device, bytes(16))
        self.judge.times.update((name, envelope.wall) for name, _ in commands)
        self.execute(sent)
        return sent

    def order(self, device, calls, commands=()):
        RULES.callers.add(device)
        body = RULES.group.body(1, msgspec.msgpack.encode(calls))
        sent = self.submit(device, RULES.group, body, commands)
        outcomes = tuple(groups.outcomes_of(self.state, RULES.prefix, device, sent.id))
        raw = RULES.traces.get(sent.id)
        trace = msgspec.msgpack.decode(raw, type=conflicts.Trace) if raw else ((), 0, ())
        sent.first = RULES.first_run.body(sent.id, outcomes, *trace)
        return sent

    def call(self, device, *programs):
        commands = [(f"c{next(NUMBERS)}", steps) for steps in programs]
        calls = [("run", RULES.arguments("run", each, {}), b"") for each in commands]
        return self.order(device, calls, commands)

    def work(self, dice, devices, keys=KEYS):
        return [
            self.call(dice.choice(devices), *(draw(dice, keys) for _ in range(dice.randint(1, 3))))
            for _ in range(dice.randint(0, 4))
        ]

    def take_in(self, guest, between=lambda: None):
        for sent, imported in guest.log:
            self.execute(sent, () if sent.kind.everywhere else imported)
            between()

    def reclaim(self, lost):
        for sent in lost:
            self.execute(sent)
        for sent in lost:
            self.submit(sent.author, RULES.first_run, sent.first)

    def reports(self):
        assert dict(self.states[0].scan(b"")) == dict(self.states[1].scan(b"")), "a follower forks"
        node = SimpleNamespace(final_state=lambda: self.state)
        settles_nothing = SimpleNamespace(takes=lambda _: False, changed_answers=tuple)
        return overturned_calls.OverturnedCalls(node, RULES, settles_nothing)._reported()

    def settle(self, discrepancy):
        self.submit(new_id(), RULES.settled, RULES.settled.body(discrepancy))

    def check(self, resolved=()):
        self.judge.check(self.side, dict(RULES.rows(self.state)), self.reports(), resolved)


def begun(judge, dice, keys, edition):
    """A side that has worked alone. Some have lost calls to a recovery; most callers return."""
    ledger, devices = Ledger(judge, edition=edition), [new_id() for _ in range(3)]
    ledger.work(dice, devices, keys)
    if dice.random() < 0.6:
        return ledger, devices
    successor = Ledger(judge, ledger, edition)
    lost = ledger.work(dice, devices[1:], keys)
    for device in dice.sample(devices[1:], dice.choice((1, 2, 2))):
        successor.work(dice, devices[:1], keys)
        successor.reclaim([sent for sent in lost if sent.author == device])
    return successor, devices


def play(seed, edition=10):
    dice, judge, resolved = random.Random(seed), Judge(), []
    sides = [
        begun(judge, dice, dice.sample(KEYS, dice.choice((2, 3, 6))), edition)
        for _ in range(dice.choice((2, 3)))
    ]
    while len(sides) > 1:
        (guest, _), (host, devices) = sides.pop(dice.randrange(len(sides))), dice.choice(sides)
        for call in guest.reports():
            if dice.random() < 0.3:
                guest.settle(call.discrepancy)
                resolved.append(call)
        host.take_in(guest, lambda: dice.random() < 0.1 and host.work(dice, devices))
        host.work(dice, devices)
    host.check(resolved)
    assert not {call.discrepancy for call in host.reports()} & {c.discrepancy for c in resolved}
    for call in host.reports():
        host.settle(call.discrepancy)
    assert not discrepancies.open_discrepancies(host.state)
    assert not any(host.state.scan(RULES.prefix + b"C/")), "a settled report leaves no rows"


def play_two_sides(seed):
    """One merge, or one recovery with a single lost device: every first run can be rebuilt."""
    dice, judge, devices = random.Random(seed), Judge(), [new_id()]
    guest, is_recovery = Ledger(judge), seed % 2
    guest.work(dice, devices, "ab")
    host = Ledger(judge, guest if is_recovery else None)
    host.work(dice, [new_id()], "ab")
    lost = guest.work(dice, devices, "ab")
    host.reclaim(lost) if is_recovery else host.take_in(guest)
    host.check()
    judge.check_latest(host.reports())


def test_a_key_is_reported_with_each_sides_last_write():
    for seed in range(60):
        play_two_sides(seed)


@pytest.mark.parametrize(
    "seeds",
    [[*range(100), 864, 1_161, 1_278], pytest.param(range(100, 1_500), marks=pytest.mark.slow)],
)
def test_each_answered_write_is_kept_replaced_knowingly_or_reported(seeds):
    for seed in seeds:
        try:
            play(seed)
        except AssertionError as error:
            raise AssertionError(f"seed {seed}") from error


def play_two_ways(seed):
    """The youngest ledger reaches the oldest directly, and then again through the middle one."""
    dice, judge, devices = random.Random(seed), Judge(), [new_id(), new_id()]
    oldest, middle, youngest = (Ledger(judge) for _ in range(3))
    for each in oldest, youngest:
        each.work(dice, [new_id()], "abc")
    middle.work(dice, devices, "abc")
    before = SimpleNamespace(log=list(middle.log))
    middle.take_in(youngest)
    later = middle.work(dice, devices, "abc")
    oldest.take_in(youngest)
    oldest.take_in(before)
    context = SimpleNamespace(line=(), imported=(middle.line,))
    for state in oldest.states:
        nested_imports.note_nested(state, context, youngest.line[0], 1, 1)
    for sent in later:
        oldest.execute(sent, (middle.line,))
    return oldest


def test_a_ledger_that_comes_two_ways_gives_no_wrong_first_run():
    for seed in range(40):
        host = play_two_ways(seed)
        for call in host.reports():
            first = host.judge.runs[call.arguments["name"]][0]
            told = call.first.value if call.first.what == "returned" else call.first.what
            assert told in (first.outcome, "unknown"), "a wrong value"
            for row in call.rows:
                assert row.first is None or row.first.value == first.left(row.key), "a wrong value"


def test_a_replay_that_is_trusted_despite_its_gap_is_noticed(monkeypatch):
    monkeypatch.setattr(conflicts, "has_gap", lambda *_: False)
    with pytest.raises(AssertionError, match="a wrong value"):
        test_a_ledger_that_comes_two_ways_gives_no_wrong_first_run()


@pytest.mark.parametrize(
    ("inner", "imports", "has_gap"),
    [
        (b"a", [(3, 0), (5, 3), (4, 5), (5, 9)], False),
        (b"a", [(3, 0), (5, 4), (7, 5)], True),
        (b"b", [(3, 3)], False),
    ],
)
def test_only_blocks_that_came_another_way_make_a_gap(inner, imports, has_gap):
    state, context = Layer(EmptyState()), SimpleNamespace(line=(), imported=((b"b" * 32,),))
    for height, done in imports:
        nested_imports.note_nested(state, context, inner * 32, height, done)
    assert nested_imports.has_gap(state, context) == has_gap


def blind(key, seen, other, first, now, by_first_run, real=conflicts._written_row):
    return real(key, other, other, first, now, by_first_run)


def always(*arguments, real=conflicts._written_row):
    return replace(real(*arguments), differs=True)


def outer_only(act, view, prefix, table, real=shadows.for_group):
    context = replace(act.context, imported=act.context.imported[:1])
    return real(SimpleNamespace(context=context), view, prefix, table)


def by_call_only(report, _, real=conflicts._fingerprint):
    return real(replace(report, now=b""), [])


PLANTED = {
    "a replaced row is not compared": (conflicts, "_written_row", blind),
    "a row that is read is not compared": (conflicts, "READ_ROWS_MAX", 0),
    "a deletion is forgotten": (rows, "note_deleted", lambda *_: None),
    "a recovery's shadow is trusted": (rows, "checksum_of", lambda _: 0),
    "a recovery's shadow begins empty": (shadows, "_COPIED", ()),
    "a second merge forgets the first": (shadows, "for_group", outer_only),
    "an old resolution hides a new conflict": (conflicts, "_fingerprint", by_call_only),
    "equal rows are reported": (conflicts, "_written_row", always),
    "a side's next write is not compared": (conflicts, "_continued", lambda *given: given[2]),
    "rows have no time": (overturned_calls, "time_of", lambda _: None),
}


@pytest.mark.parametrize("fault", ["edition 8", *PLANTED])
def test_the_judge_finds_a_planted_fault(fault, monkeypatch):
    if fault in PLANTED:
        monkeypatch.setattr(*PLANTED[fault])
    edition = 9 if fault in PLANTED else 8
    with pytest.raises(AssertionError, match=r"in silence|without a cause|a wrong"):
        any(play(seed, edition) or (edition == 9 and play_two_sides(seed)) for seed in range(150))


def two_sides(ours, theirs):
    judge = Judge()
    host, guest = Ledger(judge), Ledger(judge)
    for ledger, programs in (guest, theirs), (host, ours):
        for step, key in programs:
            ledger.call(new_id(), [(step, key, key)])
    host.take_in(guest)
    return host, guest


def test_a_counter_adds_up_and_a_later_deletion_is_not_undone_in_silence():
    host, _ = two_sides([("add", "a"), ("set", "b"), ("delete", "b")], [("add", "a"), ("set", "b")])
    (counter,), (undone,) = (call.rows for call in host.reports())
    assert (counter.first.value, counter.other.value, counter.now.value) == (1, 1, 2)
    assert (undone.other.exists, undone.now.exists) == (False, True)
    assert undone.other.time_ms > undone.first.time_ms


def values(host):
    rows = (row for call in host.reports() for row in call.rows)
    return [(row.first and row.first.value, row.other.value, row.now.value) for row in rows]


def lost_and_reclaimed(ours, theirs):
    old, device = Ledger(Judge()), new_id()
    host = Ledger(old.judge, old)
    lost = [old.call(device, [(step, key, key)]) for step, key in theirs]
    for step, key in ours:
        host.call(new_id(), [(step, key, key)])
    host.reclaim(lost)
    return host, old


@pytest.mark.parametrize("meet", [two_sides, lost_and_reclaimed])
@pytest.mark.parametrize(
    ("ours", "theirs", "expected"),
    [
        ("add", "add " * 40, [(40, 1, 41)]),
        ("same", "set delete", [(None, "same", None)]),
        ("same", "same list", [(1, "same", 1)]),
        ("same", "set same", []),
    ],
    ids=["a counter", "written twice", "equal at first", "equal at last"],
)
def test_a_sides_writes_of_a_key_give_one_report(meet, ours, theirs, expected):
    host, _ = meet(*([(step, "a") for step in side.split()] for side in (ours, theirs)))
    assert values(host) == expected
    assert len(discrepancies.open_discrepancies(host.state)) == len(expected)
    for call in host.reports():
        assert call.rows[0].first.time_ms == host.judge.times[host.side.calls[-1]]


def test_an_equal_write_that_came_through_another_ledger_hides_no_overwrite():
    middle, _ = two_sides([], [("same", "a"), ("same", "a")])
    middle.call(new_id(), [("delete", "a", "a")])
    host = Ledger(middle.judge)
    host.call(new_id(), [("same", "a", "a")])
    host.take_in(middle)
    assert values(host) == [(None, "same", None)]


def test_of_a_key_that_a_call_only_listed_only_the_existence_counts():
    host, _ = two_sides([("set", "a"), ("set", "b")], [("claim", "b"), ("list", "c")])
    assert [[row.key for row in call.rows] for call in host.reports()] == [["b"], ["a", "c"]]


def test_a_member_cannot_settle_another_kind_of_discrepancy():
    host = Ledger(Judge())
    ids = [(new_id(), new_id()) for _ in range(2)]
    host.settle(discrepancies.discrepancy_id(*ids[0]))
    for pair in ids:
        host.settle(discrepancies.record_discrepancy(host.state, "unit_dispensed", *pair, 0))
    assert len(discrepancies.open_discrepancies(host.state)) == 2


def test_a_countys_report_that_was_settled_early_closes_when_its_outcomes_come():
    host, name = Ledger(Judge()), new_id()
    host.settle(name)
    assert not discrepancies.is_discrepancy_decided(host.state, name)
    host.submit(new_id(), RULES.decided, answers.Decided(name, name, b""))
    assert discrepancies.is_discrepancy_decided(host.state, name)


def test_a_revoked_devices_lost_call_is_reported_without_its_word():
    old, device = Ledger(Judge()), new_id()
    successor = Ledger(old.judge, old)
    lost = old.call(device, [("set", "a", "a")], [("set", "b", "b")])
    successor.call(new_id(), [("set", "b", "b")])
    for state in successor.states:
        MEMBER_TABLE.put(state, credential(revoked=True), device)
    successor.execute(lost)
    assert [row.key for call in successor.reports() for row in call.rows] == ["b"]


def test_a_shadow_and_old_deletions_are_not_kept_for_ever(monkeypatch):
    monkeypatch.setattr(rows, "DELETED_MAX", 2)
    host, guest = two_sides([(step, key) for key in "aabc" for step in ("set", "delete")], [])
    assert [key[-1:] for key, _ in host.state.scan(RULES.prefix + rows.DELETED)] == [b"b", b"c"]

    def has_shadow_after(ms):
        host.time_ms += ms
        host.call(new_id(), [])
        return any(host.state.scan(RULES.prefix + b"v/"))

    assert has_shadow_after(0)
    assert has_shadow_after(shadows.KEPT_MS + 1), "more of its blocks may come"
    county._CLOSED.put(host.state, county._Closed(host.line[0]), guest.line[0])
    assert has_shadow_after(-1)
    assert not has_shadow_after(1)
    host = Ledger(host.judge, host)
    host.call(new_id(), [("set", "a", "a")])
    host = Ledger(host.judge, host)
    assert [has_shadow_after(ms) for ms in (0, 0, shadows.KEPT_MS + 1)] == [True, True, False]


@pytest.mark.parametrize("late_groups", [1, 3])
def test_a_caller_finds_its_outcomes_though_its_older_calls_are_merged_in_after_it(late_groups):
    host, device = Ledger(Judge()), new_id()
    for _ in range(2):
        guest = Ledger(host.judge)
        for _ in range(late_groups):
            guest.call(device, [("set", "a", "a")])
        sent = host.call(device, [("set", "b", "b")])
        first = groups.outcomes_of(host.state, RULES.prefix, device, sent.id)
        host.take_in(guest)
        assert first
        assert groups.outcomes_of(host.state, RULES.prefix, device, sent.id) == first
