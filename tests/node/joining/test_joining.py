"""Invitations, topics and state machines on real nodes, which dial each other on loopback."""

from __future__ import annotations

import asyncio
import builtins
import json
import math
import subprocess
import sys
from contextlib import AsyncExitStack, aclosing, suppress
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

import p2pmed
from p2pmed.aio.clock import SystemClock
from p2pmed.cli import main
from p2pmed.medical import Demographics, Encounter, PatientName
from p2pmed.mesh import message_ids
from p2pmed.mesh.own_machine import SLOTS
from p2pmed.mesh.posts import POST
from p2pmed.node.home import options
from p2pmed.node.joining import invitations, join
from p2pmed.storage import home_folders
from p2pmed.testing import PASSPHRASE, local_network, until
from p2pmed.wire import cbor
from p2pmed.wire.hashing import labelled_digest
from p2pmed.world import Space


class Counter(p2pmed.Machine[int]):
    rows_max = 2

    @p2pmed.command
    def add(self, amount: int, *, key: str = "n") -> int:
        self.rows[key] = self.rows.get(key, 0) + amount
        if amount < 0:
            raise p2pmed.CommandFailed("only upwards")
        return self.rows[key] * amount // amount


class Odd(p2pmed.Machine[float | None]):
    @p2pmed.command
    def square(self, number: float | None, text: str = "", data: bytes = b"") -> bytes:
        self.rows["n"] = number and number * number
        return data

    @p2pmed.command
    def groups(self, names: list[str]) -> set[frozenset[str]]:
        return {frozenset([name]) for name in names}

    @p2pmed.command
    def stop(self, cancel: bool) -> None:
        self.rows["stop"] = 1
        raise asyncio.CancelledError if cancel else SystemExit


def joined(folder: Path, text: str, *machines: Any, near: Any = (), **options: Any) -> Any:
    peers = tuple(f"127.0.0.1:{node.port}" for node in near)
    config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False, peers=peers)
    return p2pmed.join(folder, text, *machines, config=config, **options)


async def seated(count: int, *nodes: p2pmed.Node) -> None:
    def have() -> bool:
        return all(len(node.inner.replica.home.epoch.validators) == count for node in nodes)

    await until(have, f"{count} seats", seconds=90)


@pytest.mark.parametrize("engine", ["raft", "bft"])
@pytest.mark.promise("machines.md", "Commands and reads are linearizable")
@pytest.mark.promise("machines.md", "A call returns its result when")
async def test_a_machine_gives_results_and_its_members_change(tmp_path: Path, engine: str) -> None:
    """Concurrent commands each get their own result, a follower reads the newest state, and it
    takes the seat of a member that was removed.
    """
    text, options = p2pmed.invite(tmp_path / "a"), {"engine": engine, "seats": 2}
    async with (
        joined(tmp_path / "a", text, Counter, **options) as a,
        joined(tmp_path / "b", text, Counter, near=[a], **options) as b,
    ):
        await seated(2, a, b)
        async with joined(tmp_path / "c", text, Counter, near=[a, b], **options) as c:
            calls = [node.machine(Counter).add(1) for node in (a, b, c) for _ in range(4)]
            assert sorted(await asyncio.gather(*calls)) == list(range(1, 13))
            assert await a.machine(Counter).add(1) == 13
            assert await c.machine(Counter).read() == await b.machine(Counter).read() == {"n": 13}
            await a.mesh.remove((b.key,))
            await until(lambda: c.status()["seat"] is not None, "c's seat", seconds=90)
            assert await b.machine(Counter).add(1) == 14


@pytest.mark.promise("machines.md", "A command that raises")
@pytest.mark.promise("machines.md", "Raise p2pmed.CommandFailed")
@pytest.mark.promise("machines.md", "Arguments of the wrong type")
async def test_a_command_that_raises_changes_nothing(tmp_path: Path) -> None:
    """The caller is told why, also for a limit; wrong arguments are not even written."""
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a"), Counter) as node:
        counter = node.machine(Counter)
        with pytest.raises(p2pmed.CommandFailed, match="ZeroDivisionError"):
            await counter.add(0, key="written first")
        assert await counter.read() == {}
        await counter.add(1), await counter.add(1, key="m")
        for arguments, why in (
            ({"amount": -1}, "only upwards"),
            ({"amount": 0}, "add raised ZeroDivisionError, and changed nothing"),
            ({"amount": 1, "key": "third"}, "more than 2 rows"),
            ({"amount": 1, "key": "k" * 129}, "a key of more than 128 bytes"),
        ):
            with pytest.raises(p2pmed.CommandFailed, match=why):
                await counter.add(**arguments)
        written = node.status()["own_next"]
        for amount, key in (("1", "n"), (object(), "n"), (1, "\ud800"), (1, "k" * 20_000)):
            with pytest.raises(p2pmed.InvalidTransaction):
                await counter.add(amount, key=key)
        assert node.status()["own_next"] == written
        assert await counter.read() == {"m": 1, "n": 1}


@pytest.mark.promise("machines.md", "Arguments of the wrong type")
async def test_json_changes_no_value_in_silence(tmp_path: Path) -> None:
    """NaN and infinity do not become None, nor bytes text, nor text bytes; no order is random."""
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a"), Odd) as node:
        odd = node.machine(Odd)
        for arguments in ((math.nan,), (math.inf,), (1, b"abc"), (1, "", "abcd")):
            with pytest.raises(p2pmed.InvalidTransaction):
                await odd.square(*arguments)
        assert await odd.square(2, data=b"abcd") == b"abcd"
        with pytest.raises(p2pmed.CommandFailed):
            await odd.square(1e200)
        with pytest.raises(p2pmed.CommandFailed):
            await odd.groups(["a", "b"])
        assert await odd.read() == {"n": 4}


@pytest.mark.promise("machines.md", "A command that raises")
async def test_a_command_that_exits_stops_no_node(tmp_path: Path) -> None:
    """SystemExit and CancelledError fail the command like any other exception."""
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a"), Odd) as node:
        for cancel, why in ((True, "CancelledError"), (False, "SystemExit")):
            with pytest.raises(p2pmed.CommandFailed, match=why):
                await asyncio.wait_for(node.machine(Odd).stop(cancel), 60)
        assert await node.machine(Odd).read() == {}


@pytest.mark.promise("machines.md", "A command that raises")
async def test_built_in_errors_fail_only_the_command() -> None:
    """All but MemoryError, which counts as the node's own trouble."""

    class Raising(p2pmed.Machine[int]):
        @p2pmed.command
        def fail(self, name: str) -> None:
            self.rows["n"] = 1
            error = getattr(builtins, name)
            raise error.__new__(error)  # some constructors need arguments

    machine = Raising()
    for name in sorted(
        {each for each in dir(builtins) if each.endswith("Error")} - {"MemoryError"}
    ):
        with pytest.raises(p2pmed.CommandFailed, match=getattr(builtins, name).__name__):
            await machine.fail(name)
    assert machine.rows == {}


async def test_a_backup_without_a_passphrase_is_not_called_safe(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Anybody can open it, and the command says so."""
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a")):
        words = ["backup", "--home", str(tmp_path / "a"), str(tmp_path / "copy")]
        assert await asyncio.to_thread(main, words) == 0
    assert "whoever has the backup has its keys" in capsys.readouterr().out


async def test_a_machine_can_be_added_and_left_out(tmp_path: Path) -> None:
    """A network that began without it takes it in; after that a program without it goes on."""
    home = tmp_path / "a"
    text = p2pmed.invite(home)
    async with joined(home, text) as node:
        await (await node.topic("t").publish(b"")).final()
        with pytest.raises(p2pmed.ConfigError, match="opened without the class"):
            node.machine(Counter)
    async with joined(home, text, Counter) as node:
        assert await node.machine(Counter).add(2) == 2
    async with joined(home, text) as node:
        await (await node.topic("t").publish(b"")).final()
    for machines, engine, why in (
        ([Counter], "raft", "is bft"),
        ([int], None, "no state machine"),
    ):
        with pytest.raises(p2pmed.ConfigError, match=why):
            async with joined(home, text, *machines, engine=engine):
                pass


async def test_a_command_can_be_added_to_a_running_network(tmp_path: Path) -> None:
    """The rows stay, and the ledger takes the newer rules by itself."""

    def clear(self: Counter) -> None:
        self.rows.clear()

    newer: Any = type("Counter", (Counter,), {"clear": p2pmed.command(since=2)(clear)})
    text = p2pmed.invite(tmp_path / "a")
    async with joined(tmp_path / "a", text, Counter) as node:
        await node.machine(Counter).add(1)
    async with joined(tmp_path / "a", text, newer) as node:
        assert await node.machine(newer).add(1) == 2
        await node.machine(newer).clear()
        assert await node.machine(newer).read() == {}


@pytest.fixture
def days(monkeypatch: pytest.MonkeyPatch) -> Any:
    """Lets a day pass on the nodes' clocks."""
    passed, wall_ms = [0], SystemClock.wall_ms
    monkeypatch.setattr(SystemClock, "wall_ms", lambda self: wall_ms(self) + passed[0])

    def next_day() -> None:
        passed[0] += 25 * 3_600_000

    return next_day


@pytest.mark.parametrize("engine", [pytest.param("raft", marks=pytest.mark.slow), "bft"])
@pytest.mark.promise("topics.md", "It reaches members")
@pytest.mark.promise("topics.md", "One sender's messages")
async def test_old_messages_and_commands_expire_on_every_node(
    tmp_path: Path, days: Any, engine: str
) -> None:
    """The only seat deletes them too. A newcomer and a member that was away still get the rows,
    and the newer messages in order; the reader that missed some is warned.
    """
    text, options = p2pmed.invite(tmp_path / "a"), {"engine": engine, "keep_days": 1}
    async with joined(tmp_path / "a", text, Counter, **options) as a:
        news = a.topic("news")
        await news.publish(b"seen")
        await news.publish(b"not finished")
        async with joined(tmp_path / "away", text, Counter, near=[a], **options) as away:
            async with aclosing(away.topic("news").subscribe("screen")) as messages:
                await anext(messages), await anext(messages)
            await away.machine(Counter).add(1)
        old = [await news.publish(b"old") for _ in range(3)]
        await a.machine(Counter).add(1)
        assert (await a.prune())[0] == 0
        days()
        fresh = [b"%d" % number for number in range(300)]
        await (await asyncio.gather(*map(news.publish, fresh)))[-1].final()
        assert (await a.prune())[0] == 7
        assert [a.find(each.id) for each in old] == [None] * 3
        for name, total in (("new", 3), ("away", 4)):
            async with joined(tmp_path / name, text, Counter, near=[a], **options) as node:
                got, call = [], asyncio.ensure_future(node.machine(Counter).add(1))
                warnings = 0
                while len(got) < len(fresh):
                    async with aclosing(node.topic("news").subscribe("screen")) as messages:
                        try:
                            while len(got) < len(fresh):
                                data = (await anext(messages)).data
                                got += [data] if data != b"not finished" else []
                        except p2pmed.Compacted:
                            warnings += 1
                assert (got, warnings) == (fresh, name == "away")
                assert await call == total
                await until(lambda: not node.desk.gaps.holes, "nothing awaited")
        assert not a.desk.gaps.holes
    for name in ("a", "new"):
        words = ["verify", "--home", str(tmp_path / name), "--machine", f"{__name__}:Counter"]
        assert await asyncio.to_thread(main, words) == 0


@pytest.mark.slow
@pytest.mark.parametrize(("engine", "seats"), [("raft", 3), ("bft", 4)])
async def test_a_seat_that_was_away_beyond_expiry_votes_again(
    tmp_path: Path, days: Any, engine: str, seats: int
) -> None:
    """What it missed is on no node any more, and then the quorum needs it."""
    text, options = p2pmed.invite(tmp_path / "0"), {"engine": engine, "seats": seats}
    nodes: list[p2pmed.Node] = []
    async with AsyncExitStack() as everything:
        lives = [await everything.enter_async_context(AsyncExitStack()) for _ in range(seats)]

        async def start(number: int) -> None:
            node = joined(tmp_path / str(number), text, Counter, near=nodes, keep_days=1, **options)
            nodes.append(await lives[number].enter_async_context(node))

        async def stop(number: int) -> None:
            await lives[number].aclose()
            del nodes[number]

        for number in range(seats):
            await start(number)
        await seated(seats, *nodes)
        await stop(seats - 1)
        for _ in range(3):
            await nodes[0].machine(Counter).add(1)
        days()
        for node in nodes:
            assert await node.machine(Counter).read() == {"n": 3}
            assert (await node.prune())[0] == 2
        await start(seats - 1)
        await stop(1)
        assert await asyncio.wait_for(nodes[-1].machine(Counter).add(1), 90) == 4


async def test_the_database_is_bounded_and_expiry_makes_room(tmp_path: Path, days: Any) -> None:
    """Also concurrent writes stop at ``max_mb``. A day later a short run deletes what is due."""
    home = tmp_path / "a"
    text, options = p2pmed.invite(home), {"max_mb": 1, "keep_days": 1}
    for _ in range(3):
        async with joined(home, text, Counter, **options) as node:
            calls = [node.topic("t").publish(bytes(60_000)) for _ in range(40)]
            done = await asyncio.gather(*calls, return_exceptions=True)
            written = [each for each in done if not isinstance(each, p2pmed.DiskFull)]
            assert 8 <= len(written) <= 16
            await written[-1].final()
            calls = [node.machine(Counter).add(1, key="n" * 16_000) for _ in range(20)]
            done = await asyncio.gather(*calls, return_exceptions=True)
            refused = [each for each in done if isinstance(each, p2pmed.DiskFull)]
            assert refused  # not always the last: its group is smaller, and may fit
            assert "limit of 1 MB" in str(refused[0])
        days()
    assert (home / "node.db").stat().st_size < 1_200_000
    async with joined(home, text, Counter, **options) as node:
        await until(lambda: node.find(written[0].id) is None, "the pass at the start")


def test_on_a_medical_node_old_messages_stay_on_their_keepers() -> None:
    """Its logs also hold records, which other ledgers can fetch only from a log without gaps."""
    kept = options.retention(p2pmed.Config().retention, [POST], 30, medicine=True)
    assert (kept.keepers, kept.expiry_days) == (2, None)


async def test_doctor_warns_of_a_database_at_its_bound(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Only the running program knows its ``max_mb``, so ``doctor`` asks it."""
    home = tmp_path / "a"

    async def warns() -> bool:
        await asyncio.to_thread(main, ["doctor", "--home", str(home)])
        return "limit of 1 MB" in capsys.readouterr().out

    async with joined(home, p2pmed.invite(home), max_mb=1) as node:
        assert not await warns()
        with suppress(p2pmed.DiskFull):
            for _ in range(40):
                await (await node.topic("t").publish(bytes(60_000))).final()
        assert await warns()


@pytest.mark.promise("topics.md", "A named reader gets each message")
@pytest.mark.promise("topics.md", "Its cursor moves")
async def test_a_reader_resumes_after_a_restart(tmp_path: Path) -> None:
    """It gets again only the message that it had not finished, and nothing of other topics."""
    text = p2pmed.invite(tmp_path / "a")
    async with joined(tmp_path / "a", text) as a:
        for topic, data in (("news", b"1"), ("other", b"x"), ("news", b"2"), ("news", b"3")):
            await a.topic(topic).publish(data)
        with pytest.raises(p2pmed.InvalidTransaction):
            await a.topic("news").publish(bytes(65_537))
        for expected in ([b"1", b"2"], [b"2", b"3"]):
            async with joined(tmp_path / "b", text, near=[a]) as b:
                messages = b.topic("news").subscribe("screen")
                for data in expected:
                    got = await anext(messages)
                    assert (got.sender, got.data) == ("a", data)
                await messages.aclose()
        live = a.topic("news").subscribe()
        await a.topic("news").publish(bytes(65_536))
        assert (await anext(live)).data == bytes(65_536)
        await live.aclose()


@pytest.mark.promise("topics.md", "Its cursor moves")
@pytest.mark.promise("topics.md", "One sender's messages come in order")
@pytest.mark.promise("topics.md", "A named reader gets")
async def test_messages_that_wait_together_share_a_transaction(tmp_path: Path) -> None:
    """Each has its own id, and a reader resumes inside a group, also after 0.3.0 passed over it."""
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a")) as a:
        news, sent, got = a.topic("news"), [b"%d" % number for number in range(300)], []
        await news.publish(b"read by 0.3.0")
        receipts = await asyncio.gather(*map(news.publish, sent))
        assert len({each.entry.id for each in receipts}) == 2
        assert len({each.id for each in receipts}) == len(sent)
        for each in (receipts[0], receipts[7], receipts[-1]):
            assert (a.receipt(each.id).id, a.find(each.id).id) == (each.id, each.entry.id)
        assert a.find(bytes(32)) is None
        with patch.object(message_ids, "message_id", side_effect=AssertionError("read again")):
            assert a.find(b"u" * 32) is None
        with a.inner.news.reading(None) as unread:
            row = b"topic." + labelled_digest("topic reader", cbor.encode(["news", "screen"]))
            a.desk.disk.stage(Space.LOCAL, row, unread.cursor())
        for count in (3, 298):
            async with aclosing(news.subscribe("screen")) as messages:
                got += [await anext(messages) for _ in range(count)]
        assert [each.data for each in got] == sent[:3] + sent[2:]
        assert {each.id for each in got} == {each.id for each in receipts}
        large = await asyncio.gather(*(news.publish(bytes(256)) for _ in range(256)))
        assert (await large[-1].final()).verdict.applied


async def test_a_bad_invitation_is_named_and_changes_nothing(tmp_path: Path) -> None:
    """No text, a damaged one, one of another network, and one whose members are away."""
    text, other = p2pmed.invite(tmp_path / "a"), p2pmed.invite(tmp_path / "other")
    assert p2pmed.invite(tmp_path / "a") == text
    before = sorted(tmp_path.rglob("*"))
    flipped = text[:20] + "AB"[text[20] == "A"] + text[21:]
    for folder, given, why in (
        ("b", "hello", "not an invitation"),
        ("b", None, "needs an invitation"),
        ("b", text[:-9], "damaged"),
        ("b", flipped, "damaged"),
        ("a", other, "another network"),
        ("b", f" {text[:70]}\n{text[70:]}\n", "no member"),
    ):
        with pytest.raises(p2pmed.ConfigError, match=why):
            async with joined(tmp_path / folder, given, patience_s=0):
                pass
        assert sorted(tmp_path.rglob("*")) == before


async def test_a_closed_invitation_keeps_members_and_refuses_newcomers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The newcomer is told so and leaves no folder; a new invitation lets it in."""
    monkeypatch.setattr(join, "REFUSED_S", 0)
    text = p2pmed.invite(tmp_path / "a")
    async with joined(tmp_path / "a", text) as a:
        async with joined(tmp_path / "b", text, near=[a]) as b:
            await (await b.topic("t").publish(b"")).final()
        assert await asyncio.to_thread(main, ["invite", str(tmp_path / "a"), "--close"]) == 0
        with pytest.raises(p2pmed.CredentialError, match="closed"):
            async with joined(tmp_path / "c", text, near=[a]):
                pass
        assert not (tmp_path / "c").exists()
        for name, given in (("b", text), ("c", p2pmed.invite(tmp_path / "a"))):
            async with joined(tmp_path / name, given, near=[a]) as node:
                assert (await (await node.topic("t").publish(b"")).final()).verdict.applied
        assert (await (await a.close_invitation()).final()).verdict.applied


async def test_a_power_cut_in_a_first_join_spoils_nothing(tmp_path: Path) -> None:
    """Neither half a home nor a home that nobody admitted is in the way."""
    text = p2pmed.invite(tmp_path / "a")
    invitations.newcomer_home(tmp_path / "b", invitations.read_invitation(text), "", None)
    (tmp_path / "b" / "node.db").write_bytes(b"torn")
    (tmp_path / "c" / home_folders.SITE / "home").mkdir(parents=True)
    (tmp_path / "c" / "chain").write_bytes(b"moved before the cut")
    async with joined(tmp_path / "a", text) as a:
        for name in "bc":
            async with joined(tmp_path / name, text, near=[a]) as node:
                assert (await node.neighbours.first()).name == "a"
            assert not (tmp_path / name / home_folders.SITE).exists()


async def test_a_home_is_made_inside_its_folder(tmp_path: Path) -> None:
    """So the folder can be a mount point, and its parent read-only; a failure leaves it vacant."""
    volume = tmp_path / "read-only" / "volume"
    (volume / "lost+found").mkdir(parents=True)
    text = p2pmed.invite(tmp_path / "a")
    before = volume.stat().st_ino, volume.parent.stat().st_mtime_ns
    with pytest.raises(p2pmed.ConfigError, match="no member"):
        await joined(volume, text, patience_s=0).__aenter__()
    assert [each.name for each in volume.iterdir()] == ["lost+found"]
    async with joined(tmp_path / "a", text) as a, joined(volume, text, near=[a]) as b:
        assert b.ledger == a.ledger
    assert (volume.stat().st_ino, volume.parent.stat().st_mtime_ns) == before


WITHOUT_MEDICINE = """
import asyncio, sys, p2pmed
from p2pmed.cli import main

async def run(home):
    config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
    async with p2pmed.join(home, p2pmed.invite(home), config=config) as node:
        await (await node.topic("news").publish(b"1")).final()
        for words in (["status"], ["mesh", "status"], ["backup", "--same-disk", "copy"]):
            assert await asyncio.to_thread(main, [*words, "--home", home, "--json"]) == 0
asyncio.run(run("a"))
assert main(["verify", "--home", "a"]) == 0
print([name for name in sys.modules if name.startswith("p2pmed.medical")])
"""


def test_a_node_without_medicine_loads_none_and_answers_commands(tmp_path: Path) -> None:
    """Commands reach it inside its program, and its backup is restored without medicine too."""
    done = subprocess.run(
        [sys.executable, "-c", WITHOUT_MEDICINE], cwd=tmp_path, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    lines = done.stdout.splitlines()
    assert json.loads(lines[0])["running"] is True
    assert lines[-1] == "[]"
    assert main(["restore", str(tmp_path / "copy"), str(tmp_path / "b")]) == 0
    assert {"no-medicine", "no-passphrase"} <= {each.name for each in (tmp_path / "b").iterdir()}


async def test_verify_executes_a_machine_again(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """It needs the class for that, and says so."""
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a"), Counter) as node:
        await node.machine(Counter).add(1)
    words = ["verify", "--home", str(tmp_path / "a")]
    assert await asyncio.to_thread(main, [*words, "--machine", f"{__name__}:Counter"]) == 0
    assert await asyncio.to_thread(main, words) == 1
    assert "it lacks counter" in capsys.readouterr().out


async def test_a_program_serves_the_pages_from_its_own_application() -> None:
    """The node's routes keep their guards, and the program's are left alone."""

    async def own(request: web.Request) -> web.Response:
        return web.Response(text="mine")

    async with local_network("clinic") as network:
        app = web.Application()
        app.router.add_get("/mine", own)
        p2pmed.mount(app, network.nodes[0])
        async with TestClient(TestServer(app)) as client:
            for path in ("/", "/v1/openapi.json", "/fhir/metadata"):
                answer = await client.get(path)
                assert answer.status == 200, path
                assert "Content-Security-Policy" in answer.headers
                assert (await client.get(path, headers={"Host": "other.example"})).status == 421
            assert (await client.post("/v1/general.status")).status == 401
            answer = await client.get("/mine", headers={"Host": "other.example"})
            assert await answer.text() == "mine"
            assert "Content-Security-Policy" not in answer.headers


async def test_a_home_keeps_its_choice_of_medicine() -> None:
    """A medical home would erase no records without it."""
    async with local_network() as network:
        for first in (True, False):
            home, options = network.home("device"), {"passphrase": PASSPHRASE, "network": False}
            for medicine in (first, None):
                async with p2pmed.open_node(home, medicine=medicine, **options) as node:
                    assert node.has_medicine is first
            with pytest.raises(p2pmed.ConfigError, match="first run"):
                async with p2pmed.open_node(home, medicine=not first, **options):
                    pass


async def test_typed_records_are_followed_from_a_cursor() -> None:
    """A visit that is closed at first comes once it is granted, also to a reader that resumed."""
    async with local_network("clinic") as network:
        (ours,) = network.nodes
        theirs = await network.open(network.home("clinic", place="county/other"))
        await network.in_sight()
        reader = (await theirs.neighbours.first()).box_key
        patients = []
        for readers in ([], [reader]):
            who = Demographics(
                patient=theirs.patients.new_pseudonym(), names=(PatientName(text="Wang"),)
            )
            patients.append((await theirs.patients.register(who, readers=readers))[0])
            await theirs.submit(
                Encounter(patient=patients[-1], period_start="2026-03-01T09:30:00Z")
            )
        visits = ours.patients.follow(Encounter)
        first = await anext(visits)
        await visits.aclose()
        assert (first.typed.patient, first.closed) == (patients[1], 2)
        visits = ours.patients.follow(Encounter, cursor=first.cursor)
        second = asyncio.ensure_future(anext(visits))
        await theirs.consent.grant(patients[0], reader)
        assert (await second).typed.patient == patients[0]
        await visits.aclose()
        with pytest.raises(p2pmed.Invalid, match="no clinical fact"):
            ours.patients.follow(int)


@pytest.mark.parametrize("option", [{"keep_days": "3"}, {"max_mb": None}, {"seats": "3"}])
async def test_a_bound_that_is_no_number_is_named(tmp_path: Path, option: Any) -> None:
    """As when it comes from an environment variable."""
    with pytest.raises(p2pmed.ConfigError, match=f"{next(iter(option))} is a number"):
        await p2pmed.join(tmp_path / "a", p2pmed.invite(tmp_path / "a"), **option).__aenter__()


@pytest.mark.promise("machines.md", "Each call runs at most once")
async def test_callers_are_served_in_order(tmp_path: Path) -> None:
    """With more callers than slots, none gets a second answer before all have had their first."""
    callers = SLOTS + 20
    async with joined(tmp_path / "mu", p2pmed.invite(tmp_path / "mu"), Counter) as node:
        counter = node.machine(Counter)

        async def twice() -> tuple[int, int]:
            return await counter.add(1), await counter.add(1)

        answers = await asyncio.gather(*(twice() for _ in range(callers)))
    assert sorted(first for first, _ in answers) == list(range(1, callers + 1))


@pytest.mark.promise("topics.md", "A named reader gets")
@pytest.mark.promise("topics.md", "One sender's messages come in order")
async def test_each_reader_of_each_topic_gets_all_in_order_whatever_their_sizes(tmp_path):
    sent = [b"3" * 40_000, b"2" * 40_000, b"1" * 65_536, b"9", b"0"]
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a")) as node:
        await asyncio.gather(*(node.topic(name).publish(data) for name in "xy" for data in sent))
        for name, reader in (("y", "screen"), ("y", "printer"), ("x", "printer")):
            async with (
                asyncio.timeout(20),
                aclosing(node.topic(name).subscribe(reader)) as messages,
            ):
                for data in sent:
                    assert (await anext(messages)).data == data


@pytest.mark.promise("topics.md", "It reaches members that were off")
async def test_no_message_expires_before_its_days_are_over(tmp_path, days):
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a"), keep_days=3) as node:
        news = node.topic("news")
        sent = [
            await news.publish(b"alone"),
            *await asyncio.gather(*map(news.publish, (b"1", b"2"))),
        ]
        await sent[-1].final()
        for is_kept in (True, True, False):
            days()
            await (await news.publish(b"newer")).final()
            await node.prune()
            assert [node.find(each.entry.id) is not None for each in sent] == [is_kept] * 3


@pytest.mark.promise("machines.md", "Each call runs at most once")
async def test_calls_whose_arguments_overflow_a_group_keep_their_order(tmp_path):
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a"), Odd) as node:
        odd = node.machine(Odd)
        async with aclosing(odd.watch()) as changes:
            await asyncio.gather(*(odd.square(n, "x" * 15_000) for n in range(1, 15)))
            for number in range(1, 15):
                assert (await anext(changes)).value == number * number
