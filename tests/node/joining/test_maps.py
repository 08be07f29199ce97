"""Shared maps through real nodes: each call, conflicts, watches, limits and bad input."""

import asyncio
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from typing import Any, TypedDict

import msgspec
import pytest

import p2pmed
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.mesh.maps.brought_keys import pieces_of
from p2pmed.replica import events
from p2pmed.testing import local_network, until


@dataclass
class Unit:
    status: str = "free"
    crew: str = ""
    km: float = 0.0


@dataclass
class NewerUnit(Unit):
    radio: str = "off"


@pytest.fixture
async def network():
    async with local_network("device", "device", "device") as made:
        await made.found_mesh(engine="raft")
        yield made


@pytest.fixture
async def lone():
    async with local_network("device") as made:
        await made.found_mesh()
        yield made.nodes[0]


def boards(network, of=Unit):
    return [node.map("board", of) for node in network.nodes]


async def everywhere(network, *receipts):
    await network.heal()
    for receipt in receipts:
        await until(lambda: all(node.find(receipt.id) for node in network.nodes), "replication")


async def expire(node):
    await node.inner.ask(lambda request: events.Prune(request, {"map.write": 0}, 0, False))


async def take(stream, count):
    async with asyncio.timeout(20):
        return [await anext(stream) for _ in range(count)]


@pytest.mark.promise("maps.md", "Every call works at once")
async def test_a_node_without_a_quorum_writes_and_keeps_it_through_a_restart(network):
    a, b, c = network.nodes
    await network.close(b)
    await network.close(c)
    board = a.map("board", Unit)
    receipt = await board.set("A1", Unit(crew="Li"))
    await board.set("A2", Unit())
    await board.update("A1", status="busy")
    await board.delete("A2")
    assert receipt.level == "stored"
    again = await network.open(await network.close(a))
    assert await again.map("board", Unit).read() == {"A1": Unit("busy", "Li")}
    assert await again.map("other", Unit).get("A1") is None


@pytest.mark.promise("maps.md", "Nodes that meet")
async def test_changes_of_different_fields_are_both_kept_without_a_conflict(network):
    first, second, _ = boards(network)
    await everywhere(network, await first.set("A1", Unit()))
    network.cut(network.nodes[0])
    receipts = await first.set("A1", Unit(status="busy")), await second.update("A1", km=3)
    await everywhere(network, *receipts)
    for board in boards(network):
        assert await board.get("A1") == Unit(status="busy", km=3.0)
        assert await board.conflicts("A1") == []


@pytest.mark.promise("maps.md", "No write that was made apart")
@pytest.mark.parametrize("choice", ["the other value", "the current value", "update"])
async def test_a_conflict_stays_until_a_write_of_its_field_settles_it(network, choice):
    first, second, third = boards(network)
    await everywhere(network, await first.set("A1", Unit()))
    network.cut(network.nodes[0])
    earlier = await first.set("A1", Unit(status="repair", crew="Li"))
    await asyncio.sleep(0.01)
    await everywhere(network, earlier, await second.set("A1", Unit(status="busy")))
    await everywhere(network, await third.set("A1", replace(await third.get("A1"), km=9.0)))
    for board in boards(network):
        assert await board.get("A1") == Unit("busy", "Li", 9.0)
        assert (await board.read()).conflicts == ("A1",)
        (lost,) = await board.conflicts("A1")
        assert (lost.value, lost.fields) == (Unit("repair", "Li", 9.0), ("status",))
        assert (lost.device, lost.deleted) == (network.nodes[0].key, False)
        assert lost.time_ms == earlier.entry.envelope.wall
    chosen = lost.value if choice == "the other value" else await third.get("A1")
    settling = third.update("A1", status="busy") if choice == "update" else third.set("A1", chosen)
    await everywhere(network, await settling)
    for board in boards(network):
        assert (await board.get("A1"), await board.conflicts("A1")) == (chosen, [])


@pytest.mark.promise("maps.md", "A change beats a deletion")
async def test_a_change_beats_a_later_deletion_and_brings_the_whole_value_back(network):
    first, second, _ = boards(network)
    await everywhere(network, await first.set("A1", Unit(crew="Li")))
    network.cut(network.nodes[0])
    await everywhere(network, await first.update("A1", km=2), await second.delete("A1"))
    for board in boards(network):
        assert await board.get("A1") == Unit(crew="Li", km=2.0)
        assert [(lost.deleted, lost.value) for lost in await board.conflicts("A1")] == [
            (True, None)
        ]


@pytest.mark.promise("maps.md", "A write that has seen")
async def test_a_write_that_has_seen_another_beats_it_with_a_slow_clock(network, monkeypatch):
    first, second, _ = boards(network)
    earlier = await first.set("A1", Unit(status="busy"))
    await everywhere(network, earlier)
    clock = type(network.nodes[1].inner.world.clock)
    monkeypatch.setattr(clock, "wall_ms", lambda _: earlier.entry.envelope.wall - 60_000)
    later = await second.set("A1", Unit())
    monkeypatch.undo()
    await everywhere(network, later)
    assert later.entry.envelope.wall < earlier.entry.envelope.wall
    assert (await first.get("A1"), await first.conflicts("A1")) == (Unit(), [])


async def test_an_older_class_keeps_a_new_field_and_a_default_is_no_change(network):
    old, _, _ = boards(network)
    _, new, newer = boards(network, NewerUnit)
    await everywhere(network, await old.set("A1", Unit()))
    network.cut(network.nodes[1])
    switched_on = await new.update("A1", radio="on")
    await asyncio.sleep(0.01)
    await everywhere(network, switched_on, await newer.set("A1", NewerUnit(crew="Li")))
    await everywhere(network, await old.set("A1", Unit(status="busy", crew="Li")))
    assert await newer.get("A1") == NewerUnit("busy", "Li", 0.0, "on")
    assert await newer.conflicts("A1") == []


class Van(msgspec.Struct, tag=True):
    seats: int


class Bike(msgspec.Struct, tag=True):
    gears: int


async def test_variants_of_a_union_and_plain_values_conflict_as_a_whole(network):
    vehicles = boards(network, Van | Bike)
    counts = [node.map("counts", int) for node in network.nodes]
    network.cut(network.nodes[0])
    receipts = [await vehicles[0].set("v", Van(3)), await counts[0].set("n", 1)]
    await asyncio.sleep(0.01)
    receipts += [await vehicles[1].set("v", Bike(7)), await counts[1].set("n", 2)]
    await everywhere(network, *receipts)
    assert (await vehicles[2].get("v"), await counts[2].get("n")) == (Bike(7), 2)
    assert [(lost.value, lost.fields) for lost in await vehicles[2].conflicts("v")] == [
        (Van(3), ())
    ]
    await counts[2].set("n", 2)
    assert await counts[2].conflicts("n") == []


async def test_large_values_that_merge_beyond_one_row_and_one_write_can_be_read(network):
    maps = boards(network, dict[str, str])
    await everywhere(network, await maps[0].set("k", {}))
    network.cut(*network.nodes)
    receipts = [await each.set("k", {str(n): "x" * 16_000}) for n, each in enumerate(maps)]
    await everywhere(network, *receipts)
    await receipts[-1].final(timeout=30)
    assert await maps[2].get("k") == dict.fromkeys("012", "x" * 16_000)
    await (await maps[2].set("k", {"0": "y"})).final(timeout=30)
    assert await maps[2].get("k") == {"0": "y"}
    assert not list(network.nodes[2].final_state().scan(b"MN"))


async def test_writes_that_wait_together_share_a_transaction_and_keep_their_order(lone):
    board = lone.map("board", Unit)
    await board.set("A1", Unit())
    receipts = await asyncio.gather(
        board.set("A1", Unit(status="busy")),
        board.set("A1", Unit()),
        board.update("A1", km=4),
        board.delete("A2"),
        board.set("A2", Unit(crew="Li")),
    )
    assert len({receipt.id for receipt in receipts}) == 1
    assert await board.read() == {"A1": Unit(km=4.0), "A2": Unit(crew="Li")}


async def test_pages_follow_the_keys_and_pass_over_deleted_ones(lone):
    numbers = lone.map("numbers", int)
    await asyncio.gather(*(numbers.set(f"{side}/{n:04}", n) for side in "ab" for n in range(700)))
    await (await asyncio.gather(*(numbers.delete(f"a/{n:04}") for n in range(3, 690))))[-1].final()
    await numbers.set("a/0500", -1)  # not final yet, perhaps
    page = await numbers.read("a/", limit=4)
    assert (list(page.values()), page.next_key) == ([0, 1, 2, -1], "a/0690")
    page = await numbers.read("a/", limit=10, start=page.next_key)
    assert (list(page.values()), page.next_key) == ([*range(690, 700)], None)
    assert list(await numbers.read(start="a/0699", end="b/0002")) == ["a/0699", "b/0000", "b/0001"]
    assert len(await numbers.read()) == 714


@pytest.mark.promise("maps.md", "A watch misses no key")
@pytest.mark.parametrize("has_expired", [False, True])
async def test_a_watch_resumes_from_each_cursor_also_after_expiry(lone, has_expired):
    board = lone.map("board", Unit)
    await board.set("A0", Unit())
    await board.set("A1", Unit())
    page = await board.read()
    await board.update("A1", status="busy")
    await board.delete("A2")
    await board.set("B1", Unit())
    await (await lone.map("other").set("A3", 1)).final()
    if has_expired:
        await expire(lone)
    first, second = await take(board.watch("A", after=page.cursor), 2)
    assert (first.key, first.value, first.deleted) == ("A1", Unit("busy"), False)
    assert (second.key, second.value, second.deleted) == ("A2", None, True)
    assert "A2" in [each.key for each in await take(board.watch("A", after=first.cursor), 2)]
    from_the_start = await take(board.watch(after=b""), 4)
    assert [each.key for each in from_the_start] == ["A0", "A1", "A2", "B1"]
    resumed, from_now = board.watch("A", after=second.cursor), board.watch()
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(anext(resumed), 0.05)
    await board.set("A4", Unit())
    assert [(await take(each, 1))[0].key for each in (resumed, from_now)] == ["A4", "A4"]


async def test_a_watch_ends_with_its_node_and_refuses_a_foreign_cursor(network):
    a, b, _ = network.nodes
    network.cut(a)
    await a.map("board").set("A1", 1)
    cursor = (await a.map("board").read()).cursor
    with pytest.raises(p2pmed.Compacted):
        await anext(b.map("board").watch(after=cursor))
    with pytest.raises(p2pmed.Invalid):
        b.map("board").watch(after=b"\x01\x02")
    waiting = asyncio.create_task(anext(b.map("board").watch(), "ended"))
    await network.close(b)
    assert await waiting == "ended"


@pytest.mark.promise("maps.md", "A revoked device")
async def test_a_revoked_devices_write_is_taken_back_and_watches_hear_of_it(tmp_path, monkeypatch):
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    invitation = p2pmed.invite(tmp_path / "first")

    def joined(name, *near):
        config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
        peers = [f"127.0.0.1:{node.port}" for node in near]
        return p2pmed.join(tmp_path / name, invitation, config=config, peers=peers)

    async with AsyncExitStack() as stack:
        async with joined("first") as first:
            honest = await stack.enter_async_context(joined("honest", first))
            stolen = await stack.enter_async_context(joined("stolen", first, honest))
            await (await stolen.map("board", Unit).set("A1", Unit(crew="Li"))).final(timeout=30)
        board = honest.map("board", Unit)
        watch = board.watch(after=b"")
        assert (await take(watch, 1))[0].value == Unit(crew="Li")
        await stolen.map("board", Unit).update("A1", status="sold")
        (seen,) = await take(watch, 1)
        assert seen.value == Unit("sold", "Li")
        await board.update("A1", km=5)
        await take(watch, 1)
        async with joined("first") as first:
            reason = RevocationReason.KEY_COMPROMISED
            await (await first.submit(Revocation(stolen.key, EVERY_SERIAL, reason, ""))).final()
            first.dial(f"127.0.0.1:{honest.port}")
            for stream in (watch, None):
                change = (await take(stream or board.watch(after=seen.cursor), 1))[0]
                while change.value.status == "sold":
                    (change,) = await take(stream, 1)
                assert change.value == Unit("free", "Li", 5.0)


@pytest.mark.promise("maps.md", "Expiry takes no current value")
async def test_expiry_keeps_values_conflicts_and_deletions_for_a_node_that_was_away(network):
    first, second, _ = boards(network)
    await everywhere(network, await first.set("gone", Unit()), await first.set("A1", Unit()))
    a = network.nodes[0]
    network.cut(a)
    await everywhere(network, await first.update("A1", km=1), await second.update("A1", km=2))
    deletion = await first.delete("gone")
    await (await first.set("last", Unit())).final(timeout=30)
    await expire(a)
    assert a.find(deletion.id) is None
    board = (await network.open(await network.close(a))).map("board", Unit)
    assert list(await board.read()) == ["A1", "last"]
    assert len(await board.conflicts("A1")) == 1


async def test_at_max_mb_a_write_is_refused_and_reads_go_on(tmp_path):
    invitation = p2pmed.invite(tmp_path / "a")
    async with p2pmed.join(tmp_path / "a", invitation, max_mb=1, loopback=True) as node:
        notes = node.map("notes", str)
        with pytest.raises(p2pmed.DiskFull):  # noqa: PT012
            for number in range(200):
                await notes.set(str(number), "x" * 16_000)
        assert await notes.get("0") == "x" * 16_000
        assert await notes.get(str(number)) is None


@dataclass
class Strict:
    count: int
    tags: list[str] = field(default_factory=list)


def _containing_itself() -> list[Any]:
    loop: list[Any] = []
    loop.append(loop)
    return loop


async def test_what_cannot_be_stored_is_refused_and_nothing_is_written(lone):
    typed, plain = lone.map("typed", Strict), lone.map("plain")
    await typed.set("k", Strict(1))
    await plain.set("n", 1)
    cursor = (await typed.read()).cursor
    for call in (
        lambda: typed.set("k", "text"),
        lambda: typed.set("k", Strict("many")),
        lambda: typed.set("k", Strict(1, ["x" * 17_000])),
        lambda: typed.set("k" * 129, Strict(1)),
        lambda: typed.set("\ud800", Strict(1)),
        lambda: typed.get(7),
        lambda: typed.read("\ud800"),
        lambda: typed.update("k", count="many"),
        lambda: typed.update("k", cuont=2),
        lambda: typed.update("k", tags=["x" * 17_000]),
        lambda: plain.set("k", float("nan")),
        lambda: plain.set("k", _containing_itself()),
        lambda: plain.set("k", "\ud800"),
        lambda: plain.set("k", object()),
        lambda: plain.set("k", None),
        lambda: plain.update("n", count=1),
    ):
        with pytest.raises(p2pmed.Invalid):
            await call()
    with pytest.raises(p2pmed.Invalid):
        typed.watch(after="abcd")
    with pytest.raises(p2pmed.Invalid) as raised:
        await typed.set("k", Strict("a secret"))
    assert ("count" in raised.value.hint, "secret" in raised.value.hint) == (True, False)
    with pytest.raises(p2pmed.NotFound):
        await typed.update("absent", count=1)
    for arguments in (("",), ("x" * 129,), ("m", asyncio.Lock)):
        with pytest.raises(p2pmed.ConfigError):
            lone.map(*arguments)
    with pytest.raises(p2pmed.ConfigError):
        lone.map("typed", place="elsewhere")
    assert (await typed.read()).cursor == cursor


class Depot(msgspec.Struct, tag=True, rename="camel", omit_defaults=True):
    first_unit: Unit = msgspec.field(default_factory=Unit)
    spare_units: dict[int, list[Unit]] = {}


class Named(TypedDict, total=False):
    name: str


@pytest.mark.parametrize(
    ("of", "good", "bad"),
    [
        (Unit, {"status": "out"}, {"stauts": "out"}),
        (Unit, Unit("out"), Strict(1)),
        (Depot, Depot(Unit("out")), Depot({"stauts": "out"})),
        (Depot, {"spareUnits": {}}, Depot(spare_units={1: [Strict(1)]})),
        (Named, {"name": "Li"}, {"nmae": "Li"}),
    ],
)
async def test_a_value_that_would_lose_a_field_is_refused(lone, of, good, bad):
    board, topic = lone.map("board", of), lone.topic("news", of)
    await board.set("A1", good)
    await topic.publish(good)
    before = await board.get("A1")
    for call in (lambda: board.set("A1", bad), lambda: topic.publish(bad)):
        with pytest.raises(p2pmed.Invalid):
            await call()
    assert await board.get("A1") == before


async def test_an_update_that_would_lose_an_inner_field_is_refused(lone):
    depots = lone.map("depots", Depot)
    await depots.set("V1", Depot())
    await depots.update("V1", first_unit={"status": "out"})
    with pytest.raises(p2pmed.Invalid):
        await depots.update("V1", first_unit={"stauts": "free"})
    assert await depots.get("V1") == Depot(Unit("out"))


@pytest.mark.promise("maps.md", "Once the device knows that it is revoked")
async def test_a_device_that_knows_of_its_revocation_writes_nothing(tmp_path, monkeypatch):
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    invitation = p2pmed.invite(tmp_path / "first")
    async with (
        p2pmed.join(tmp_path / "first", invitation, loopback=True) as first,
        p2pmed.join(tmp_path / "lost", invitation, loopback=True) as lost,
    ):
        lost.dial(f"127.0.0.1:{first.port}")
        board = lost.map("board")
        await (await board.set("A1", 1)).final(timeout=30)
        await first.submit(Revocation(lost.key, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, ""))
        await until(lambda: lost.inner.core.trust.is_revoked(lost.key), "the revocation")
        for call in (lambda: board.set("A1", 2), lambda: lost.topic("news").publish(b"")):
            with pytest.raises(p2pmed.Denied) as raised:
                await call()
            assert raised.value.code == "revoked"
        assert await board.get("A1") == 1


async def test_a_value_of_another_type_is_an_error_that_names_no_value(lone):
    await lone.map("typed").set("Wang", "a secret")
    with pytest.raises(p2pmed.InvalidTransaction) as raised:
        await lone.map("typed", Strict).get("Wang")
    assert raised.value.code == "wrong-type"
    assert "Wang" not in repr(raised.value)
    await lone.map("typed", Strict).set("Wang", Strict(2))
    assert await lone.map("typed").get("Wang") == {"count": 2, "tags": []}


async def test_keys_have_one_spelling_and_values_keep_theirs(lone):
    apart, composed = "Nguye\u0302\u0303n", "Nguy\u1ec5n"
    names = lone.map(apart, dict[str, str])
    await names.set(apart, {apart: "a"})
    await names.set(apart, {apart: apart, composed: "c"})
    assert await names.get(apart) == {apart: apart, composed: "c"}
    await names.set(composed, {composed: "c"})
    assert await lone.map(composed).read(apart) == {composed: {composed: "c"}}


async def test_keys_cannot_be_brought_into_a_ledger_that_was_never_recovered(lone):
    board = lone.map("board", Unit)
    await (await board.set("A1", Unit("out"))).final()
    own_log = lone.inner.core.own_log
    (piece,) = pieces_of(lone.final_state(), {own_log: range(100)})
    decided = await (await lone.submit(piece)).decided()
    assert decided.verdict.code == "malformed"


async def test_a_map_refuses_another_event_loop(lone):
    board = lone.map("board", Unit)
    with pytest.raises(p2pmed.LocalProtocolError):
        await asyncio.to_thread(asyncio.run, board.get("A1"))
