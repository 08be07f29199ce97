"""Calls that run again in a merge, after a recovery or at a county, and who is told."""

import asyncio
import math
import random
from contextlib import AsyncExitStack

import msgspec
import pytest

import p2pmed
from p2pmed.mesh.machines import answers
from p2pmed.node.joining import settler
from p2pmed.node.machines import overturned_calls, upkeep
from p2pmed.testing import until
from tests.mesh.random_machines import Judge, Random, Side, draw
from tests.node.joining.test_machines import Network, Store
from tests.node.joining.test_villages import Beds, invite, joined, meet, quick  # noqa: F401


@pytest.fixture
def unsettled(monkeypatch):
    """Every report stays open, so that the test can read it."""
    monkeypatch.setattr(settler.Settler, "_step", lambda *_: None)


async def rows_become(machine, rows):
    async with asyncio.timeout(60):
        while await machine.read(local=True) != rows:
            await asyncio.sleep(0.05)


def outcomes(call):
    return call.command, call.arguments, call.first.value, call.now.value


def row_values(call):
    return [(row.key, row.first.value, row.other.value, row.now.value) for row in call.rows]


def decided(node):
    rows = node.final_state().scan(b"x/beds/d/")
    return [node.find(entry) for _, entry in rows]


async def test_one_statement_covers_many_calls_and_the_village_hears_each_that_differs(monkeypatch):
    """Until the county tells its outcomes they are unknown; then the calls come again."""
    monkeypatch.setattr(overturned_calls, "COUNTY_S", 0)
    invite("shan", "county", "shan")
    mu = invite("shan", "clinic", "shan/mu")
    async with joined("shan", None, Beds) as county:
        async with joined("east", mu, Beds) as east:
            await east.machine(Beds).take("B1", "Wang")
            answer = await east.machine(Beds).take.with_receipt("B3", "Wang")
            meet(east, county)
            await answer.receipt.anchored(timeout=90)
        async with joined("west", mu, Beds) as west:
            beds, first = west.machine(Beds), west.call_queues[Beds].answers
            first._state_at = math.inf
            for bed in ("B1", "B2", "B3"):
                await beds.take(bed, "Li")
            first._state_at, calls = 0, beds.overturned()
            with monkeypatch.context() as patch:
                patch.setattr(upkeep, "notify_villages", lambda *_: asyncio.sleep(0))
                meet(west, county)
                assert (await anext(calls)).now.what == "unknown"
            known = (call async for call in calls if call.now.what != "unknown")
            told = [await anext(known), await anext(known)]
            assert sorted(outcomes(call)[1]["bed"] for call in told) == ["B1", "B3"]
            assert {outcomes(call)[2:] for call in told} == {("Li", "Wang")}
            assert len(west.discrepancies()) == 1


def test_a_statement_takes_as_many_groups_as_fit():
    noted = [(bytes([n]), (b"=" * 20_000,)) for n in range(3)]
    assert list(overturned_calls._fitting(noted)) == [b"\0", b"\1"]
    assert (
        len(overturned_calls._fitting((bytes([n]), None) for n in range(99))) == answers.GROUPS_MAX
    )


async def test_a_merge_yields_the_one_call_whose_answer_changed():
    """Both laptops hear of it, with both outcomes; the call beside it stands, and is not named."""
    invite("shan", "county", "shan")
    text = invite("shan", "clinic", "shan/mu")
    async with joined("east", text, Beds) as east, joined("west", text, Beds) as west:
        await east.machine(Beds).take("B3", "Wang")
        beds = west.machine(Beds)
        taken = asyncio.gather(beds.take("B4", "He"), beds.once("k").take.with_receipt("B3", "Li"))
        _, answer = await taken
        assert answer.value == "Li"
        meet(west, east)
        for node in (west, east):
            calls = node.machine(Beds).overturned()
            call = await anext(calls)
            assert outcomes(call) == ("take", {"bed": "B3", "who": "Li"}, "Li", "Wang")
            assert (call.key, call.device, call.transaction) == ("k", west.key, answer.receipt.id)
            assert [each["reason"] for each in node.discrepancies()] == ["call_overturned"]
            (shown,) = node.service("contradictions").unresolved().discrepancies
            assert "first answer may no longer hold" in shown.meaning
            assert [fact.kind for fact in shown.facts] == ["beds.calls.group"] * 2
            assert row_values(call) == [("B3", "Li", "Wang", "Wang")]
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(anext(calls), 0.1)
        assert msgspec.json.decode(msgspec.json.encode(call))["key"] == "k"
        await call.resolve(), await call.resolve()
        await until(lambda: not (east.discrepancies() or west.discrepancies()), "the resolution")


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 12))]
)
async def test_random_machines_on_three_laptops_lose_no_write_in_silence(seed, unsettled):
    """The youngest is off during the second merge, so nothing rests on a caller's word."""
    dice, judge, sides = random.Random(seed), Judge(), [Side() for _ in range(3)]
    invite("shan", "county", "shan")
    text, engine = invite("shan", "clinic", "shan/mu"), ("raft", "bft")[seed % 2]
    async with AsyncExitStack() as stack, AsyncExitStack() as youngest:
        a, b, c = nodes = [
            await each.enter_async_context(joined(name, text, Random, engine=engine, seats=1))
            for name, each in zip("abc", (stack, stack, youngest), strict=True)
        ]
        for name in map(str, range(24)):
            at, steps = dice.randrange(3), draw(dice)
            judge.run(sides[at], name, steps)
            await asyncio.gather(nodes[at].machine(Random).run(name, steps), return_exceptions=True)
        for guest, host, at in (c, b, 2), (b, a, 1):
            meet(guest, host)
            await until(lambda: guest.ledger == host.ledger, "the merge", seconds=90)
            await youngest.aclose()
            for name in sides[at].calls:
                judge.run(sides[at - 1], name)
        rows = await b.machine(Random).read()
        await a.machine(Random).read()
        queue = a.call_queues[Random]
        reports = overturned_calls.OverturnedCalls(a, queue.rules, queue.settler).news()
        assert reports
        judge.check(sides[0], rows, reports)


@pytest.mark.slow
async def test_a_call_that_waited_through_one_merge_is_compared_in_the_next(unsettled):
    """It was written for a ledger that had closed, and answered by the one that took that in."""
    invite("shan", "county", "shan")
    text, setter = invite("shan", "clinic", "shan/mu"), [("set", "a", "a")]
    async with AsyncExitStack() as stack:
        a, b, c = [await stack.enter_async_context(joined(e, text, Random, seats=1)) for e in "abc"]
        await a.machine(Random).run("oldest", setter)
        async with joined("bag", text, Random, seats=1, near=[c]) as bag:
            await bag.machine(Random).run("", [])
        meet(c, b)
        await until(lambda: c.ledger == b.ledger, "the first merge", seconds=60)
        async with joined("bag", text, Random, seats=1) as bag:
            answer = asyncio.ensure_future(bag.machine(Random).run.with_receipt("late", setter))
            meet(bag, b)
            assert (await answer).receipt.entry.envelope.ledger != b.ledger
        meet(b, a)
        call = await asyncio.wait_for(anext(a.machine(Random).overturned()), 60)
        assert row_values(call) == [("a", "late", "oldest", "late")]


@pytest.mark.slow
async def test_a_laptop_moves_on_to_the_successor_of_the_ledger_that_took_its_own_in():
    """It was off during the merge, and during the recovery that followed."""
    invite("shan", "county", "shan")
    text, add = invite("shan", "clinic", "shan/mu"), [("add", "a", "a")]

    def laptop(name, seats, *near):
        return joined(name, text, Random, seats=seats, engine="raft", near=near)

    async with laptop("a", 2) as a, AsyncExitStack() as lost:
        b = await lost.enter_async_context(laptop("b", 2, a))
        await until(lambda: len(a.mesh.status().seats) == 2, "the seats", seconds=60)
        c = await lost.enter_async_context(laptop("c", 1))
        async with laptop("bag", 1, c) as bag:
            await bag.machine(Random).run("before", add)
        meet(c, a, b)
        await until(lambda: c.ledger == a.ledger, "the merge", seconds=25)
        await c.machine(Random).run("merged", add)
        await a.machine(Random).read()
        await lost.aclose()
        await until(lambda: not a.status().peers, "the loss of the quorum")
        assert (await a.mesh.recover()).founded
        async with laptop("bag", 1) as bag:
            call = asyncio.ensure_future(bag.machine(Random).run("waiting", add))
            meet(bag, a)
            await asyncio.wait_for(call, 25)
            assert (bag.ledger, await bag.machine(Random).read()) == (a.ledger, {"na": 3})
            await until(lambda: bag.inner.replica.ledgers.migration.move is None, "the move's end")


async def test_a_county_hears_of_a_replaced_write_and_of_the_villages_resolution(unsettled):
    """It reports two laptops that have not met; their merge finds the same conflict."""
    invite("shan", "county", "shan")
    text, setter = invite("shan", "clinic", "shan/mu"), [("set", "a", "a")]
    async with joined("shan", None, Random) as county:
        for name in ("east", "west"):
            async with joined(name, text, Random) as node:
                answer = await node.machine(Random).run.with_receipt(name, setter)
                meet(node, county)
                await answer.receipt.anchored(timeout=90)
        there = await anext(county.machine(Random).overturned())
        assert row_values(there) == [("a", "west", "east", "west")]
        async with joined("east", text, Random) as east, joined("west", text, Random) as west:
            meet(west, east, county)
            call = await anext(east.machine(Random).overturned())
            assert call == there
            await call.resolve()
            await until(lambda: east.ledger == west.ledger, "the merge", seconds=60)
            await (await west.machine(Random).run.with_receipt("", [])).receipt.anchored(timeout=90)
            assert not any(node.discrepancies() for node in (east, west, county))


@pytest.mark.parametrize("is_county_first", [False, True])
async def test_a_county_gets_the_newest_write_that_its_village_has_kept(is_county_first):
    """If it hears of both laptops before they meet, it accepts or reports what it has made."""
    invite("shan", "county", "shan")
    text, setter = invite("shan", "clinic", "shan/mu"), [("set", "a", "a")]
    async with joined("shan", None, Random) as county:
        for name, value in ("east", ""), ("west", "older"), ("east", "newer"):
            async with joined(name, text, Random) as node:
                answer = await node.machine(Random).run.with_receipt(value, setter * bool(value))
                if is_county_first and value:
                    meet(node, county)
                    await answer.receipt.anchored(timeout=90)
        async with joined("east", text, Random) as east, joined("west", text, Random) as west:
            meet(west, east)
            await until(lambda: east.ledger == west.ledger, "the merge", seconds=60)
            await rows_become(west.machine(Random), {"a": "newer"})
            meet(east, county)
            await (await east.machine(Random).run.with_receipt("", [])).receipt.anchored(timeout=90)
            await rows_become(county.machine(Random, place="shan/mu"), {"a": "newer"})
            await until(lambda: not (county.discrepancies() or east.discrepancies()), "the ends")


async def test_a_county_keeps_villages_apart_and_reports_what_it_decides_otherwise():
    """Two villages may each give B3 away; two laptops of one village that never met may not."""
    invite("shan", "county", "shan")
    mu, tam = (invite("shan", "clinic", f"shan/{name}") for name in ("mu", "tam"))
    async with joined("shan", None, Beds) as county:
        for name, text, who in (("east", mu, "Wang"), ("tam", tam, "Li")):
            async with joined(name, text, Beds) as node:
                answer = await node.machine(Beds).take.with_receipt("B3", who)
                meet(node, county)
                await answer.receipt.anchored(timeout=90)
        places = county.machine(Beds).places()
        rows = {place: await county.machine(Beds, place=place).read() for place in places}
        assert rows == {"shan/mu": {"B3": "Wang"}, "shan/tam": {"B3": "Li"}}
        assert (await county.machine(Beds).read(), county.discrepancies()) == ({}, [])
        with pytest.raises(p2pmed.NotFound, match="shan/lo"):
            await county.machine(Beds, place="shan/lo").read()
        with pytest.raises(p2pmed.LocalProtocolError, match="only reads"):
            await county.machine(Beds, place="shan/mu").take("B1", "He")
        async with joined("west", mu, Beds) as west:
            assert await west.machine(Beds).once("k").take("B3", "Zhao") == "Zhao"
            meet(west, county)
            call = await anext(county.machine(Beds).overturned())
            assert outcomes(call) == ("take", {"bed": "B3", "who": "Zhao"}, "Zhao", "Wang")
            told = await anext(west.machine(Beds).overturned())
            assert (told.discrepancy, outcomes(told)) == (call.discrepancy, outcomes(call))
            assert await west.machine(Beds).once("k").take("B3", "Zhao") == "Wang"
            await until(lambda: len(decided(county)) == 1, "the county's outcomes")
            assert b"Wang" not in decided(county)[0].raw, "every village holds the county's log"


@pytest.mark.lengthy
@pytest.mark.parametrize("anchored_before", [(), ("east",), ("west", "east")])
async def test_a_county_ends_with_the_rows_of_a_village_that_has_merged(anchored_before):
    invite("shan", "county", "shan")
    text = invite("shan", "clinic", "shan/mu")
    receipts = {}
    for name, who in (("east", "Wang"), ("west", "Li")):
        async with joined(name, text, Beds) as node:
            await node.machine(Beds).take(name, who)
            receipts[name] = (await node.machine(Beds).take.with_receipt("B3", who)).receipt.id
    for name in anchored_before:
        async with joined(name, text, Beds) as node, joined("shan", None, Beds) as county:
            meet(node, county)
            await county.machine(Beds).read()
            await node.receipt(receipts[name]).anchored(timeout=90)
            if name == "west":  # or it would carry this ledger to the other laptop
                assert await county.machine(Beds, place="shan/mu").get("B3") == "Li"
    async with joined("east", text, Beds) as east, joined("west", text, Beds) as west:
        meet(west, east)
        await anext(west.machine(Beds).overturned())
        await until(lambda: east.ledger == west.ledger, "the merge", seconds=60)
        last = await west.machine(Beds).take.with_receipt("B5", "Zhou")
        async with joined("shan", None, Beds) as county:
            meet(west, county)
            await last.receipt.anchored(timeout=90)
            rows = await county.machine(Beds, place="shan/mu").read()
            assert rows == await west.machine(Beds).read()
            assert rows == {"east": "Wang", "west": "Li", "B3": "Wang", "B5": "Zhou"}
            told = {each["first"] for each in county.discrepancies()}
            assert receipts["west"].hex() in told
            assert "west" in anchored_before or len(told) == 1


async def test_a_recovery_without_an_answered_call_reports_it_when_its_caller_returns(tmp_path):
    async with Network(tmp_path) as net:
        a, b = await net.start("a", Store), await net.start("b", Store)
        await b.add("n")
        await net.stop("b")
        assert await a.add("n", 10) == 11
        await net.stop("a")
        b = await net.start("b", Store)
        await net.nodes["b"].mesh.recover()
        assert await b.add("n") == 2
        a = await net.start("a", Store)
        found = net.nodes["a"].findings.now
        await until(
            lambda: "mesh_split" in [each.code for each in found()], "the split", seconds=40
        )
        await net.nodes["a"].mesh.recover(rewind=True)
        call = await anext(a.overturned())
        assert outcomes(call) == ("add", {"key": "n", "amount": 10}, 11, 12)
        assert row_values(call) == [("n", 11, 2, 12)]
        (finding,) = (each for each in found() if each.code == "discrepancies")
        assert "overturned()" in finding.do
        await call.resolve()
        assert not net.nodes["a"].discrepancies()


async def test_a_merge_keeps_the_newest_writes_and_reports_none_of_them():
    invite("shan", "county", "shan")
    text = invite("shan", "clinic", "shan/mu")
    async with joined("east", text, Random) as east, joined("west", text, Random) as west:
        ours, theirs = east.machine(Random), west.machine(Random)
        await ours.run("east", [("set", "b", "b"), ("set", "c", "c")])
        for key in "abc":
            await theirs.run("west", [("set", key, key)])
        await ours.run("east", [("set", "a", "a"), ("delete", "c", "c")])
        reported = [asyncio.ensure_future(anext(each.overturned())) for each in (ours, theirs)]
        meet(west, east)
        for each in ours, theirs:
            await rows_become(each, {"a": "east", "b": "west"})
        await until(lambda: not (east.discrepancies() or west.discrepancies()), "the settling")
        assert [each.cancel() for each in reported] == [True, True]


async def test_a_changed_answer_is_reported_although_its_row_gets_the_newest_write():
    """Also after a restart, until any node resolves it. A plain counter's report stays open."""
    invite("shan", "county", "shan")
    text, steps = invite("shan", "clinic", "shan/mu"), [("set", "a", "a"), ("count", "a", "a")]
    async with joined("east", text, Random) as east:
        async with joined("west", text, Random) as west:
            ours, theirs = east.machine(Random), west.machine(Random)
            await ours.run("east", [("count", "b", "b")])
            await theirs.run("older", steps), await theirs.run("west", [("count", "b", "b")])
            await ours.run("newer", steps)
            meet(west, east)
            await rows_become(theirs, {"a": "newer", "na": 2, "nb": 2})
        async with joined("west", text, Random, near=[east]) as west:
            for node in east, west:
                stream = node.machine(Random).overturned()
                calls = [await anext(stream), await anext(stream)]
                told = [(e.arguments["name"], e.first.value, e.now.value) for e in calls]
                assert told == [("older", 1, 2), ("west", 1, 2)]
            assert calls[0].rows[0].current.value == "newer"
            await calls[0].resolve(), await ours.read()
            assert (await anext(ours.overturned())).arguments["name"] == "west"


def test_outcomes_compare_alike_whether_or_not_they_were_shortened():
    first = [b"=" + bytes([n]) * 16_000 for n in range(4)]
    short = answers.shortened(first)
    assert sum(map(len, short)) < 200
    assert answers.differing(short, [*first[:2], b"=1"]) == [2, 3]


async def test_a_call_is_anchored_by_a_county_that_never_had_the_class():
    invite("shan", "county", "shan")
    mu = invite("shan", "clinic", "shan/mu")
    async with joined("east", mu, Beds) as east, joined("shan") as county:
        answer = await east.machine(Beds).take.with_receipt("B1", "Wang")
        meet(east, county)
        await answer.receipt.anchored(timeout=25)


async def test_a_node_that_is_ahead_of_a_recovery_is_told_the_call_that_works(tmp_path):
    async with Network(tmp_path) as net:
        _, b, c = [await net.start(name, Store) for name in "abc"]
        await c.add("n")
        await net.stop("c")
        await b.add("n")
        await net.stop("a"), await net.stop("b")
        await net.start("c", Store)
        await net.nodes["c"].mesh.recover()
        b = await net.start("b", Store)
        await until(lambda: "recovered without" in b.waiting_for(), "the cause", seconds=40)
        assert "recover(rewind=True)" in b.waiting_for()
        await net.nodes["b"].mesh.recover(rewind=True)
        assert await b.get("n") == 2


async def test_a_merge_adds_up_a_counter_and_leaves_a_claim_to_a_person():
    invite("shan", "county", "shan")
    text = invite("shan", "clinic", "shan/mu")
    async with joined("east", text, Random) as east, joined("west", text, Random) as west:
        ours, theirs = east.machine(Random), west.machine(Random)
        await ours.run("east", [("set", "b", "b")])
        for step in (
            ("add", "a", "a"),
            ("set", "a", "a"),
            ("extend", "a", "a"),
            ("claim", "b", "b"),
        ):
            await theirs.run("west", [step])
        await ours.run("east", [("add", "a", "a"), ("set", "a", "a")])
        meet(west, east)
        call = await anext(ours.overturned())
        assert call.arguments["steps"] == [("claim", "b", "b")]
        await rows_become(ours, {"a": "east", "b": "east", "na": 2})
        await until(lambda: len(east.discrepancies()) == 1, "the settling")
