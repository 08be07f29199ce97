"""What ``join`` and ``open_node`` share, and the reads, files and figures that programs ask for."""

import asyncio
import inspect
import json
import random
from contextlib import AsyncExitStack
from typing import Any, get_type_hints

import msgspec
import pytest

import p2pmed
from p2pmed.aio.clock import SystemClock
from p2pmed.aio.connection import Connection
from p2pmed.mesh.files import FILE_TABLE
from p2pmed.mesh.own_machine import Rules
from p2pmed.node.home import options
from p2pmed.node.home.config import read_config
from p2pmed.node.status.mesh_status import mesh_status
from p2pmed.node.topics import files
from p2pmed.replica.ordering import reach
from p2pmed.testing import until
from p2pmed.testing.homes import PASSPHRASE
from p2pmed.values import asdict
from tests.node.joining.test_machines import Network, NotedBed, Store, ward
from tests.node.joining.test_villages import invite, joined, quick  # noqa: F401


def test_join_and_open_node_have_the_same_options_and_defaults():
    join, opened = (
        {name: each.default for name, each in inspect.signature(function).parameters.items()}
        for function in (p2pmed.join, p2pmed.open_node)
    )
    assert options.NetworkOptions.__annotations__.keys() == set(options.Options.__struct_fields__)
    opened |= asdict(options.Options())
    join |= {name: opened[name] for name in options.HostingOptions.__annotations__}
    enrolling = {"folder", "invitation", "name", "admission", "recovery_words"}
    assert join.keys() - opened.keys() == {*enrolling, "hosting"}
    assert opened.keys() - join.keys() == {"home", "network", "medicine", "options"}
    differing = {name for name in join.keys() & opened if join[name] != opened[name]}
    assert differing == {"machines", "patience_s"}  # given by place; for a member, or a folder


async def test_new_folders_get_the_defaults_of_init_and_topics_come_later(tmp_path):
    invite("shan", "county", "shan")
    text = invite("shan", "clinic", "shan/mu")
    async with joined("east", text) as east:
        ledger = east.ledger
    async with joined("east", text, Store, topics=True) as east:
        place = await (await east.topic("t").publish(b"")).final()
        await east.machine(Store).add("n")
        assert (east.ledger, place.verdict.code) == (ledger, "applied")
    async with joined("east", text, Store) as east:
        assert (await (await east.topic("t").publish(b"")).final()).verdict.applied
    county, village = (
        read_config((tmp_path / e / "p2pmed.toml").read_text()) for e in ("shan", "east")
    )
    assert (county.port, county.mesh.own_part, village.mesh.own_part) == (7420, False, True)


async def test_one_key_a_range_and_pages(tmp_path):
    async with Network(tmp_path) as net:
        store = await net.start("a", Store)
        await asyncio.gather(*map(store.add, ("A", "B3", "B30", "B4", "床", "C")))
    quiet = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
    async with p2pmed.open_node(tmp_path / "a", machines=[Store], config=quiet) as node:
        store = node.machine(Store)
        assert (await store.get("B3"), await store.get("B")) == (1, None)
        assert list(await store.read(start="B3", end="B4")) == ["B3", "B30"]
        first = await store.read("B", limit=2)
        second = await store.read("B", start=first.next_key, limit=2)
        assert (list(first), list(second), second.next_key) == (["B3", "B30"], ["B4"], None)
        status = node.status()
        assert status.keys() == p2pmed.Status.__annotations__.keys() - {"places"}  # a county's
        assert (status.height, status.has_quorum, status.is_leader) == (
            status["height"],
            True,
            True,
        )


async def test_a_command_scans_by_prefix():
    class Rooms(p2pmed.Machine[int]):
        @p2pmed.command
        def clear(self, prefix: str) -> list[str]:
            self.rows[prefix + "new"] = 0
            return [key for key, _ in self.scan(prefix) if self.rows.pop(key) is not None]

    rooms = Rooms()
    rooms.rows = {"a/1": 1, "b/1": 2}
    assert (await rooms.clear("a/"), rooms.rows) == (["a/1", "a/new"], {"b/1": 2})


async def test_a_file_of_several_parts_reaches_another_node(tmp_path, monkeypatch):
    monkeypatch.setattr(files, "PART_BYTES", files.BLOCK_BYTES)
    content = random.Random(1).randbytes(2 * files.BLOCK_BYTES + 70_000)
    (tmp_path / "film").write_bytes(content)
    async with Network(tmp_path) as net:
        await net.start("a", Store), await net.start("b", Store)
        a, b = net.nodes["a"].files, net.nodes["b"].files
        name = await a.put(tmp_path / "film")
        assert (name.count(":"), await b.get(name)) == (3, content)
        assert await b.get(await a.put(b"")) == b""
        for wrong in (b.get("film"), b.delete(name)):
            with pytest.raises(p2pmed.Invalid):
                await wrong
        await a.delete(name)
        await until(lambda: not any(n.desk.files.held for n in net.nodes.values()), "deletion")


async def test_a_second_laptop_gets_no_seat_until_there_is_a_third(tmp_path):
    async with Network(tmp_path, engine="raft", seats=3) as net:
        a, b = await net.start("a", Store), await net.start("b", Store)
        await b.add("n")
        await asyncio.sleep(1.5)  # three looks of each for a free seat
        await net.stop("b")
        assert await asyncio.wait_for(a.add("n"), 30) == 2
        await net.start("b", Store), await net.start("c", Store)
        await net.seated()
        leader = lambda: [name for name, node in net.nodes.items() if node.status().is_leader]  # noqa: E731
        await until(leader, "a leader")
        (full,) = leader()
        with pytest.MonkeyPatch.context() as patch:
            disk = net.nodes[full].inner.world.disk
            patch.setattr(disk._ballast, "hold", lambda: False)
            disk.low = True
            healthy = next(node for name, node in net.nodes.items() if name != full)
            assert await healthy.machine(Store).add("n") == 3
            assert "disk is full" in net.nodes[full].machine(Store).waiting_for()
            assert leader() != [full]
            core = net.nodes[full].inner.core
            core.snapshots.blocks_behind, home = 1, core.home
            await asyncio.sleep(2)  # pings tell it that it is behind
            assert (core.snapshots.joining, core.home) == (None, home), "no room for a snapshot"
        for name in [name for name, node in net.nodes.items() if node is not healthy]:
            await net.stop(name)
        waiting = asyncio.ensure_future(healthy.machine(Store).add("n"))
        await until(lambda: "p2pmed_has_quorum 0.0" in healthy.metrics(), "the metric")
        await until(lambda: "p2pmed_waiting_calls 1.0" in healthy.metrics(), "the metric")
        waiting.cancel()


async def test_a_follower_of_one_validator_has_a_quorum_while_it_is_served(tmp_path, monkeypatch):
    async with Network(tmp_path, seats=2) as net:
        await net.start("a", Store), await net.start("b", Store)
        await net.seated()
        unknown = net.nodes.pop("b")
        store, node = await net.start("f", Store), net.nodes["f"]
        net.nodes["b"] = unknown
        await store.add("n")
        assert (node.status().peers, node.status().has_quorum) == (1, True)
        assert "unreachable" not in store.waiting_for()
        assert "mesh_waits" not in [each.code for each in node.findings.now()]
        await net.stop("b")
        monkeypatch.setattr(reach, "STALLED_MS", 0)
        call = asyncio.ensure_future(store.add("n"))
        await until(lambda: not node.status().has_quorum, "the loss of the quorum")
        call.cancel()


async def test_a_node_that_is_cut_off_loses_its_quorum_before_its_links(tmp_path, monkeypatch):
    """Its mesh's status has a typed attribute for each key, and is still a plain dictionary."""
    async with Network(tmp_path, seats=2) as net:
        store, _ = await net.start("a", Store), await net.start("b", Store)
        await net.seated()
        node, status = net.nodes["a"], net.nodes["a"].mesh.status()
        assert {seat.name for seat in status.seats} == {seat["name"] for seat in status["seats"]}
        assert json.loads(json.dumps(status)) == status
        for each in status, *status.seats, *status.programs:
            msgspec.convert({key: getattr(each, key) for key in hints(each)}, typed(each))
        with monkeypatch.context() as cut:
            cut.setattr(Connection, "hold", lambda *_, **__: True)
            await until(lambda: not node.status().has_quorum, "the loss of the quorum")
            assert node.status().peers == 1
            assert sum(seat.here for seat in node.mesh.status().seats) == 1
            assert "unreachable: b" in store.waiting_for()
        await until(lambda: node.status().has_quorum, "the quorum")
        with monkeypatch.context() as homeless:
            homeless.setattr(node.inner.core.ledgers, "home", None)
            empty = mesh_status(node)
        assert not any(getattr(empty, key) for key in hints(empty).keys() - {"programs"})


def hints(answer):
    found = get_type_hints(type(answer))
    del found["_if_absent"]
    assert answer.keys() <= found.keys()
    return found


def typed(answer):
    """The annotations of an answer, for msgspec; nested answers count as any value."""
    plain = {key: Any if "p2pmed" in str(hint) else hint for key, hint in hints(answer).items()}
    return msgspec.defstruct("Answer", plain.items())


async def test_a_lease_counts_elapsed_time_whatever_the_clock_does(tmp_path, monkeypatch):
    """It outlasts a leap ahead while it is renewed, and ends although block time stands still."""
    ahead, wall_ms = [0], SystemClock.wall_ms
    monkeypatch.setattr(SystemClock, "wall_ms", lambda self: wall_ms(self) + ahead[0])
    async with Network(tmp_path) as net:
        store = await net.start("a", Store)
        async with store.lease("pen", 600) as lease:
            ahead[0] = 3 * 3_600_000
            await store.add("n")
            assert await store.holds("pen", lease.token)
        ahead[0] = 0
        held = AsyncExitStack()
        holder = await net.start("b", Store)
        taking = asyncio.ensure_future(held.enter_async_context(holder.lease("pen", 3)))
        first = await taking
        await net.stop("b")
        async with asyncio.timeout(30), store.lease("pen", 60) as lease:
            assert lease.token > first.token


async def test_a_call_that_sets_a_new_field_waits_until_the_validators_can_store_it(tmp_path):
    def isolate(self, key: str, who: str) -> int:
        self.rows[key] = NotedBed(who, "isolation")
        return len(self.rows)

    new = ward(NotedBed, put=p2pmed.command(isolate))
    async with Network(tmp_path) as net:
        await (await net.start("a", ward())).put("1", "Wang")
        b = await net.start("b", new)
        call = asyncio.ensure_future(b.put("2", "Li"))
        await until(lambda: "update a" in b.waiting_for(), "the cause")
        await net.start("a", new)
        net.nodes["b"].dial(f"127.0.0.1:{net.nodes['a'].port}")
        assert (await call, await b.get("2")) == (2, NotedBed("Li", "isolation"))


def isolating():
    def put(self, key: str, who: str) -> int:
        self.rows[key] = NotedBed(who, "isolation" if "1" in self.rows else NotedBed(who).note)
        return len(self.rows)

    return ward(NotedBed, put=p2pmed.command(put))


async def test_a_new_field_that_depends_on_the_call_before_waits_too(tmp_path):
    async with Network(tmp_path) as net:
        await (await net.start("a", ward())).put("0", "Wang")
        b = await net.start("b", isolating())
        plain, noted = (asyncio.ensure_future(b.put(key, "Li")) for key in "12")
        assert await plain == 2
        await until(lambda: "update a" in b.waiting_for(), "the cause")
        assert noted.cancel()


async def test_a_new_field_that_only_the_real_run_sets_is_reported(tmp_path, monkeypatch):
    """As if another node's call had come between the trial and the run."""
    async with Network(tmp_path) as net:
        await (await net.start("a", ward())).put("1", "Wang")
        b = await net.start("b", isolating())
        monkeypatch.setattr(Rules, "trial", lambda *_: None)
        with pytest.raises(p2pmed.LocalProtocolError, match="new field is lost"):
            await b.put("2", "Li")


async def test_a_caller_names_the_validator_that_went_back_to_an_older_class(tmp_path):
    async with Network(tmp_path) as net:
        await (await net.start("a", ward(NotedBed))).put("1", "Wang")
        await net.start("a", ward())
        b = await net.start("b", ward(NotedBed))
        call = asyncio.ensure_future(b.put("2", "Li"))
        await until(lambda: "newest class (validators: a)" in b.waiting_for(), "the cause")
        assert call.cancel()


async def test_equal_files_stay_until_each_is_deleted_and_pages_start_at_none(tmp_path):
    async with Network(tmp_path) as net:
        assert await (await net.start("a", Store)).read(start=None, limit=2) == {}
        files = net.nodes["a"].files
        one, other = await files.put(b"same"), await files.put(b"same")
        await files.delete(one)
        assert await files.get(other) == b"same"
        await files.delete(other)
        await files.delete(await files.put(b"same"))
        assert [row.dropped for _, row in FILE_TABLE.scan(net.nodes["a"].state())] == [True]


async def test_two_counties_that_start_together_share_the_usual_port(tmp_path):
    """Both found it free before either listened, and one failed."""

    async def open_county(name):
        p2pmed.invite(tmp_path / name, role="county", place=name, passphrase=PASSPHRASE)
        opening = p2pmed.join(tmp_path / name, passphrase=PASSPHRASE, loopback=True)
        async with opening as node:
            await both.wait()
            return node.port

    both = asyncio.Barrier(2)
    assert len({*await asyncio.gather(open_county("shan"), open_county("kayin"))}) == 2
