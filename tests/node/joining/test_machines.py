"""State machines whose classes change, and their watches, leases and keys, on real nodes."""

import asyncio
import base64
import dataclasses
import enum
import itertools
import shutil
import sqlite3
from collections import Counter
from contextlib import AsyncExitStack, aclosing, closing
from random import Random
from types import SimpleNamespace

import msgspec
import pytest
import skipping_time

import p2pmed
from p2pmed.ledger import parts
from p2pmed.ledger.epochs import begin
from p2pmed.ledger.packed import log
from p2pmed.ledger.state import BlockContext, Effects, EmptyState, Layer
from p2pmed.mesh.machines import groups, history
from p2pmed.mesh.machines.schema import conflict
from p2pmed.mesh.own_machine import rules_of
from p2pmed.node.admin import meshes
from p2pmed.node.machines import binding
from p2pmed.quorum.certificate import Epoch, Validator
from p2pmed.storage.row_repair import damaged_rows
from p2pmed.testing import until
from p2pmed.world import Space


@dataclasses.dataclass
class Bed:
    who: str


@dataclasses.dataclass
class NotedBed:
    who: str
    note: str = ""


def ward(row=Bed, version=1, **methods):
    """A class of the name ``Ward``, as one release of an application has it."""

    class Ward(p2pmed.Machine[row], version=version):
        @p2pmed.command
        def put(self, key: str, who: str) -> int:
            self.rows[key] = row(who)
            return len(self.rows)

        vars().update(methods)

    return Ward


def put_with_note(self, key: str, who: str, note: str = "") -> int:
    self.rows[key] = NotedBed(who, note)
    return len(self.rows)


def noted_ward():
    return ward(NotedBed, put=p2pmed.command(put_with_note))


class Store(p2pmed.Machine[int]):
    @p2pmed.command
    def add(self, key: str, amount: int = 1) -> int:
        self.rows[key] = self.rows.get(key, 0) + amount
        return self.rows[key]

    @p2pmed.command
    def take(self, key: str) -> int:
        return self.rows.pop(key)

    @p2pmed.command
    def holds(self, name: str, token: int) -> bool:
        return self.leases.get(name) == token

    @p2pmed.command
    def pad(self, length: int) -> tuple[int, str]:
        self.rows["pads"] = self.rows.get("pads", 0) + 1
        return self.rows["pads"], "x" * length


class Network(AsyncExitStack):
    """Programs that can be restarted one by one, each with a class of its own."""

    def __init__(self, folder, **options):
        super().__init__()
        self.folder, self.options, self.text = folder, options, p2pmed.invite(folder / "a")
        self.nodes, self._stacks = {}, {}

    async def start(self, name, machine, *more):
        await self.stop(name)
        stack = self._stacks[name] = await self.enter_async_context(AsyncExitStack())
        peers = tuple(f"127.0.0.1:{node.port}" for node in self.nodes.values())
        config = p2pmed.Config(host="127.0.0.1", port=0, discovery=False, peers=peers)
        given = self.folder / name, self.text, machine, *more
        opening = p2pmed.join(*given, config=config, **self.options)
        self.nodes[name] = await stack.enter_async_context(opening)
        return self.nodes[name].machine(machine)

    async def seated(self):
        def counts():
            return {len(node.inner.replica.home.epoch.validators) for node in self.nodes.values()}

        await until(lambda: counts() == {self.options["seats"]}, "the seats", seconds=90)

    async def stop(self, name):
        if self.nodes.pop(name, None):
            await self._stacks.pop(name).aclose()


@pytest.mark.parametrize("engine", ["raft", "bft"])
@pytest.mark.promise("machines.md", "Each call runs at most once")
async def test_a_new_field_and_argument_survive_a_rolling_update(tmp_path, engine):
    """Old and new seats decide together; a call that needs the new class waits, and says why."""
    old, new = ward(), noted_ward()
    async with Network(tmp_path, engine=engine, seats=2) as net:
        a, b = await net.start("a", old), await net.start("b", old)
        await net.seated()
        assert await a.put("1", "Wang") == 1
        a = await net.start("a", new)
        assert await a.put("2", "Li") == 2
        noting = asyncio.gather(a.put("4", "Zhao", note="fasting"), a.put("5", "He"))
        assert await b.put("3", "Chen") == 3
        await until(lambda: "update b" in a.waiting_for(), "the cause")
        assert await a.read("2") == {"2": NotedBed("Li")}
        b = await net.start("b", new)
        assert await noting == [4, 5], "the later call waited behind it"
        c = await net.start("c", new)
        assert await c.read("4") == {"4": NotedBed("Zhao", "fasting")}
        d = await net.start("d", old)
        assert (await d.put("6", "Wu"), await d.get("4")) == (6, Bed("Zhao"))
        assert await c.get("4") == NotedBed("Zhao", "fasting")
        found = net.nodes["d"].findings.now
        await until(lambda: any("`rows.note` is missing" in e.says for e in found()), "a finding")


async def test_an_impossible_change_is_refused_and_a_version_migrates(tmp_path):
    """The refusal names the change and writes nothing; ``migrate_row`` then converts the rows."""
    renamed = dataclasses.make_dataclass("Bed", [("patient", str)])
    convert = staticmethod(lambda row, version: {"patient": row["who"]})
    async with Network(tmp_path) as net:
        await (await net.start("a", ward())).put("1", "Wang")
        written = net.nodes["a"].status()["own_next"]
        for machine, why in (
            (ward(renamed), r"Ward does not fit its network: `rows\.who` is missing"),
            (ward(renamed, 2), "a stored row cannot be read.*patient"),
        ):
            with pytest.raises(p2pmed.ConfigError, match=why):
                await (await net.start("a", machine)).read()
        a = await net.start("a", ward(renamed, 2, migrate_row=convert))
        assert net.nodes["a"].status()["own_next"] <= written + 1  # its announcement
        await a.put("2", "Li")
        assert await a.read() == {"1": renamed("Wang"), "2": renamed("Li")}
        older = ward()
        with pytest.raises(p2pmed.ConfigError, match="version 1, and the network 2"):
            await (await net.start("a", older)).put("3", "He")
        assert "version 1, and the network 2" in net.nodes["a"].machine(older).waiting_for()
        await (await net.nodes["a"].topic("notes").publish(b"goes on")).final()


def _takes(annotation):
    def put(self, key: str, who: annotation) -> int: ...

    return rules_of(ward(put=p2pmed.command(put))).schema


@pytest.mark.parametrize(
    ("old", "new", "why"),
    [
        (int, int | None, ""),
        (list[Bed], list[NotedBed], ""),
        (enum.StrEnum("Kind", "a"), enum.StrEnum("Kind", "a b"), ""),
        (enum.StrEnum("Kind", "a b"), enum.StrEnum("Kind", "a"), "`put().who` no longer takes 'b'"),
        (int, str, "`put().who` no longer takes int"),
        (dict[str, NotedBed], dict[str, Bed], "`put().who.note` is missing"),
        (tuple[int], tuple[int, int], "`put().who.1` is new and has no default"),
    ],
)
def test_types_may_grow_and_not_shrink(old, new, why):
    """Every old value must still be one of the new type."""
    assert conflict(_takes(old), _takes(new)) == why


async def test_under_raft_the_leaders_result_stands(tmp_path, caplog):
    """A command that is not deterministic stops neither the seats nor a follower, which says so."""
    runs = itertools.count()

    def put(self, key: str, who: str) -> int:
        self.rows[key] = Bed(str(next(runs)))
        return len(self.rows)

    fickle = ward(put=p2pmed.command(put))
    async with Network(tmp_path, engine="raft", seats=2) as net:
        a, b = await net.start("a", fickle), await net.start("b", fickle)
        await net.seated()
        c = await net.start("c", fickle)
        assert [await each.put(str(n), "") for n, each in enumerate((a, b, c, c))] == [1, 2, 3, 4]
        assert await a.read() == await b.read() == await c.read()
        await until(lambda: "gives another result here" in caplog.text, "a log entry")
        assert await (await net.start("d", ward())).read() == await a.read()


async def test_under_bft_seats_that_disagree_say_so_and_go_on_when_mended(tmp_path):
    """Two seats decide nothing while their code differs."""

    def put(self, key: str, who: str) -> int:
        return -1

    async with Network(tmp_path, engine="bft", seats=2) as net:
        a = await net.start("a", ward())
        await net.start("b", ward(put=p2pmed.command(put)))
        await net.seated()
        call = asyncio.ensure_future(a.put("1", "Wang"))
        alarms = [node.alarms for node in net.nodes.values()]
        await until(lambda: any("ward." in x.text for each in alarms for x in each), "an alarm")
        await net.start("b", ward())
        assert await call == 1


@pytest.mark.promise("machines.md", "Each call runs at most once")
@pytest.mark.promise("machines.md", "Calls that wait together")
@pytest.mark.promise("machines.md", "Raise p2pmed.CommandFailed")
async def test_calls_that_wait_together_share_a_transaction(tmp_path, caplog):
    """Each keeps its place, its result and its failure, also where results overflow a group."""
    async with Network(tmp_path, engine="raft") as net:
        store = await net.start("a", Store)
        await store.add("n")
        before = net.nodes["a"].status()["own_next"]
        calls = [store.take("none") if n == 7 else store.add("n") for n in range(300)]
        results = await asyncio.gather(*calls, return_exceptions=True)
        assert net.nodes["a"].status()["own_next"] == before + 1
        failure = results.pop(7)
        assert results == list(range(2, 301))
        assert isinstance(failure.__cause__, KeyError)
        assert "return self.rows.pop(key)" in caplog.text
        assert "none" not in caplog.text
        assert [e.name for e in caplog.records if "Traceback" in e.message] == ["p2pmed.node"]
        pads = await asyncio.gather(*(store.pad(15_000) for _ in range(30)))
        assert [number for number, _ in pads] == list(range(1, 31))
        for _ in range(2):  # groups grow again
            answers = await asyncio.gather(*(store.add.with_receipt("n") for _ in range(100)))
        assert len({each.receipt.id for each in answers}) == 1


@pytest.mark.parametrize("engine", ["raft", "bft"])
async def test_a_long_group_runs_whole_on_every_seat(tmp_path, engine):
    """Its 90 kB of writes are more than a short group may have."""
    machine, who = ward(), "x" * 900
    async with Network(tmp_path, engine=engine, seats=2) as net:
        a, b = [await net.start(name, machine) for name in "ab"]
        await net.seated()
        await b.put("first", who)
        answers = await asyncio.gather(*(b.put.with_receipt(str(n), who) for n in range(100)))
        assert [each.value for each in answers] == list(range(2, 102))
        sent = Counter((e.receipt.id, e.receipt.entry.envelope.kind_version) for e in answers)
        assert [(version, calls) for (_, version), calls in sent.items()] == [(2, 100)]
        assert len(await a.read()) == 101


class Notes(p2pmed.Machine[str]):
    @p2pmed.command
    def put(self, key: str, text: str, copies: int = 1) -> int:
        self.rows.update({f"{key}/{copy}": text for copy in range(copies)})
        return len(self.rows)


async def groups_of(notes, texts, copies=1):
    """Make the calls together; the version of each of their groups, and its calls that ran."""
    before = len(await notes.read())
    calls = (notes.put.with_receipt(f"{before}/{n}", text, copies) for n, text in enumerate(texts))
    answers = await asyncio.gather(*calls)
    assert [e.value for e in answers] == [before + copies * (n + 1) for n in range(len(texts))]
    sent = Counter((e.receipt.id, e.receipt.entry.envelope.kind_version) for e in answers)
    return [(version, calls) for (_, version), calls in sent.items()]


@pytest.mark.parametrize("engine", ["raft", "bft"])
async def test_more_calls_than_a_long_group_holds_are_deflated(tmp_path, engine):
    """Those that compress too little wait for the next group, as do those that write too much."""
    dice = Random(1)
    digits = [dice.randbytes(500).hex() for _ in range(150)]
    letters = [base64.b64encode(dice.randbytes(750)).decode() for _ in range(150)]
    async with Network(tmp_path, engine=engine, seats=2) as net:
        a, b = [await net.start(name, Notes) for name in "ab"]
        await net.seated()
        await b.put("first", "")
        assert await groups_of(b, digits) == [(3, 150)]
        (version, first), rest = await groups_of(b, letters)
        assert (version, rest) == (3, (1, 150 - first))
        assert (await groups_of(a, digits, copies=2))[0] == (3, 109)
        assert list((await a.read("1/")).values()).count(digits[77]) == 1
        assert await a.read() == await b.read()


def test_a_deflated_group_must_be_one_whole_stream_within_the_limit():
    def checked(raw):
        groups._own.clear()  # as another node sees it
        return groups.check(SimpleNamespace(body=groups.DeflatedGroup(1, raw)), None)

    def of_size(size):
        return groups.deflate(msgspec.msgpack.encode([("put", bytes(size - 13), b"")]))

    most = groups.INFLATED_BYTES_MAX
    assert checked(of_size(most)) is None
    for raw in (of_size(most + 1), of_size(most)[:-1], of_size(most) + b"\0", b"\xff", b""):
        assert checked(raw) == "malformed"


async def test_a_wait_without_a_known_cause_is_logged_late(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(binding, "COMPLAIN_S", 0.01)
    async with Network(tmp_path, engine="raft") as net:
        notes = await net.start("a", Notes)
        await notes.put("first", "")
        await asyncio.sleep(0.05)
        caplog.clear()
        logged = []
        monkeypatch.setattr(notes._caller, "waiting_for", lambda: logged.append(caplog.text) or "")
        async with notes._caller.queue.turn:
            call = asyncio.create_task(notes.put("second", ""))
            await until(lambda: len(logged) > binding.PATIENT_LOOKS, "the looks")
        assert await call == 2
    told = [binding.NO_CAUSE in text for text in logged]
    assert told.index(True) == binding.PATIENT_LOOKS


@pytest.mark.promise("machines.md", "Calls that wait together")
async def test_callers_that_call_again_at_once_join_those_that_waited(tmp_path):
    async with Network(tmp_path, engine="raft") as net:
        store = await net.start("a", Store)
        await store.add("n")

        async def twice():
            await store.add("n")
            return await store.add.with_receipt("n")

        early = asyncio.create_task(twice())
        for _ in range(3):  # until its first group is under way
            await asyncio.sleep(0)
        late = await store.add.with_receipt("n")
        assert (await early).receipt.id == late.receipt.id


@pytest.mark.promise("machines.md", "Raise p2pmed.CommandFailed")
async def test_a_raft_follower_learns_why_its_call_failed(tmp_path):
    """Each node has a class of its own, since one class would share what it raised."""
    async with Network(tmp_path, engine="raft", seats=2) as net:
        stores = [await net.start(name, type("Store", (Store,), {})) for name in "ab"]
        await net.seated()
        for store in stores:  # one of them follows
            with pytest.raises(p2pmed.CommandFailed) as failure:
                await store.take("none")
            assert isinstance(failure.value.__cause__, KeyError)


@pytest.mark.promise("machines.md", "Each call runs at most once")
async def test_a_key_makes_a_call_run_once(tmp_path):
    """Also after a restart, and from another node; with other arguments it is refused."""
    async with Network(tmp_path) as net:
        a = await net.start("a", Store)
        assert await asyncio.gather(a.once("k").add("n"), a.once("k").add("n")) == [1, 1]
        a, b = await net.start("a", Store), await net.start("b", Store)
        assert [await a.add("n"), await b.once("k").add("n")] == [2, 1]
        with pytest.raises(p2pmed.CommandFailed, match="another call"):
            await b.once("k").add("n", 5)
        assert await b.read() == {"n": 2}


async def test_a_key_outlives_a_change_of_its_commands_types(tmp_path):
    """A new field is no other call, but another value is; after a migration the caller is told."""

    def admitting(row, version=1):
        def admit(self, bed: row, room: str = "1") -> row:
            return bed

        return ward(version=version, admit=p2pmed.command(admit))

    async with Network(tmp_path) as net:
        await (await net.start("a", admitting(Bed))).once("k").admit(Bed("Wang"))
        a = await net.start("a", admitting(NotedBed))
        await a.admit(NotedBed("Li", "fasting"))
        assert await a.once("k").admit(NotedBed("Wang")) == NotedBed("Wang")
        for other in ([NotedBed("Wang"), "9"], [NotedBed("Li")], [NotedBed("Wang", "fasting")]):
            with pytest.raises(p2pmed.CommandFailed, match="another call"):
                await a.once("k").admit(*other)
        with pytest.raises(p2pmed.LocalProtocolError, match="was run before the migration"):
            await (await net.start("a", admitting(int, 2))).once("k").admit(1)


async def test_a_recovery_ends_the_wait_for_a_lost_seats_update(tmp_path, monkeypatch):
    """The successor's only seat has the new class."""
    monkeypatch.setattr(meshes, "LISTEN_S", 0)
    async with Network(tmp_path, engine="raft", seats=2) as net:
        await (await net.start("a", ward())).put("1", "Wang")
        await net.start("b", ward())
        await net.seated()
        a = await net.start("a", noted_ward())
        await a.put("2", "Li")
        await net.stop("b")
        await until(lambda: not net.nodes["a"].neighbours.now(), "the loss")
        await net.nodes["a"].mesh.recover()
        assert await a.put("3", "Zhao", "fasting") == 3


async def token_of(store):
    async with store.lease("printer", 60) as lease:
        return lease.token


@pytest.mark.parametrize("engine", ["raft", pytest.param("bft", marks=pytest.mark.slow)])
async def test_a_recovery_that_lacks_blocks_and_the_return_of_the_lost(
    tmp_path, engine, monkeypatch
):
    """The waiting call runs, tokens rise, a watch is told; those who return wait, then rewind."""
    monkeypatch.setattr(meshes, "LISTEN_S", 0)
    async with Network(tmp_path, engine=engine, seats=3) as net:
        a, _, c = [await net.start(name, Store) for name in "abc"]
        await net.seated()
        await c.add("n")
        kept = (await c.read()).revision
        await net.stop("c")
        await asyncio.gather(*(a.add("n", 10) for _ in range(5)))
        token, lost = await token_of(a), (await a.read()).revision
        await net.stop("a"), await net.stop("b")
        c = await net.start("c", Store)
        waiting = asyncio.ensure_future(c.add("n"))
        await net.nodes["c"].mesh.recover()
        assert await waiting == 2
        assert await token_of(c) > token
        assert (await anext(c.watch(after=kept))).value == 2
        with pytest.raises(p2pmed.Compacted, match="lost"):
            await anext(c.watch(after=lost))
        a, b = await net.start("a", Store), await net.start("b", Store)
        await until(lambda: "goes on at c" in a.waiting_for(), "the cause", seconds=90)
        assert "mesh_split" in [each.code for each in net.nodes["a"].findings.now()]
        waiting = asyncio.ensure_future(a.add("n"))
        with pytest.raises(p2pmed.Conflict, match="without blocks"):
            await net.nodes["a"].mesh.recover()
        await net.nodes["a"].mesh.recover(rewind=True)
        assert await waiting == 53
        await net.nodes["b"].mesh.recover(rewind=True)
        await net.seated()
        assert (await b.add("n"), await c.read()) == (54, {"n": 54})


def test_a_merge_ends_the_watches_of_both_ledgers():
    """Each counted revisions of its own."""
    changes = history.History({}, b"")
    changes.enter(b"east", b"east", 5)
    seen = changes.add({})
    changes.enter(b"east", b"west", 6)
    assert changes.revision == 6_000
    with pytest.raises(p2pmed.Compacted):
        changes.after(seen, b"east")


async def test_a_watch_gives_every_change_after_a_revision(tmp_path, monkeypatch):
    """Past ones and new ones alike, until they are too old."""
    monkeypatch.setattr(history, "CHUNKS_MAX", 5)
    async with Network(tmp_path) as net:
        store = await net.start("a", Store)
        await store.add("bed/1")
        rows = await store.read()
        await asyncio.gather(store.add("bed/1"), store.add("other"), store.take("bed/1"))
        async with aclosing(store.watch("bed/", after=rows.revision)) as changes:
            seen = [await anext(changes), await anext(changes)]
            seen.append((await asyncio.gather(anext(changes), store.add("bed/2")))[0])
        assert [(c.key, c.value, c.deleted, c.revision - rows.revision) for c in seen] == [
            ("bed/1", 2, False, 1),
            ("bed/1", None, True, 3),
            ("bed/2", 1, False, 4),
        ]
        for _ in range(5):
            await store.add("other")
        with pytest.raises(p2pmed.Compacted):
            await anext(store.watch(after=rows.revision))


async def test_a_lease_has_one_holder_and_ends_without_a_quorum(tmp_path):
    """Tokens rise, a command sees the current one, and a local read still answers."""
    async with Network(tmp_path, engine="raft", seats=2) as net:
        a, b = await net.start("a", Store), await net.start("b", Store)
        await net.seated()
        steps = []

        async def work(store):
            async with store.lease("printer", 60) as lease:
                steps.append(lease.token)
                assert await store.holds("printer", lease.token)
                steps.append(lease.token)

        await asyncio.gather(work(a), work(b), work(a))
        assert steps == sorted(steps)
        assert len(set(steps)) == 3
        assert not await a.holds("printer", steps[-1])
        await a.add("n")
        with pytest.raises(p2pmed.LeaseLost):  # noqa: PT012
            async with a.lease("printer", 2):
                await net.stop("b")
                await asyncio.Event().wait()
        rows = await a.read(local=True)
        assert (rows, rows.may_be_stale) == ({"n": 1}, True)
        with pytest.raises(TimeoutError) as late:
            await asyncio.wait_for(a.add("n"), 0.01)
        assert (
            "2 of 2 validators, and these are unreachable: b" in late.value.__cause__.__notes__[0]
        )


async def test_a_lease_too_short_for_the_network_says_so(tmp_path, monkeypatch, caplog):
    async with Network(tmp_path, engine="raft") as net:
        lease = (await net.start("a", Store)).lease("printer", 60)
        with monkeypatch.context() as slow:
            slow.setattr("p2pmed.node.machines.binding.LEASE_USED", 0.4)

            async def work():
                async with lease as held:
                    return held.token

            working = asyncio.create_task(work())
            await until(lambda: "give it more seconds" in caplog.text, "the warning")
        assert await working


async def test_a_moved_folder_says_how_to_go_on(tmp_path):
    """Its seat does not vote until the program says that the original is gone."""
    async with Network(tmp_path, engine="raft") as net:
        await (await net.start("a", Store)).add("n")
        await net.stop("a")
        shutil.copytree(tmp_path / "a", tmp_path / "moved")
        store = await net.start("moved", Store)
        call = asyncio.ensure_future(store.add("n"))
        assert "node.mesh.resume()" in store.waiting_for()
        await net.nodes["moved"].mesh.resume()
        assert await call == 2


async def test_a_rotten_page_or_piece_of_the_log_is_made_again(tmp_path):
    """One has a value that is not what was written, the other a key that no longer says *long*."""
    async with Network(tmp_path) as net:
        store = await net.start("a", Store)
        for number in range(20):
            await store.add(str(number))
        await net.stop("a")
        with closing(sqlite3.connect(tmp_path / "a" / "node.db")) as db, db:
            select = "SELECT key FROM bulk WHERE space = ? ORDER BY key"
            (piece,), *_, (page,) = db.execute(select, (Space.STATE,))
            db.execute("UPDATE bulk SET value = x'00' WHERE key = ?", (page,))
            db.execute("UPDATE bulk SET key = ? WHERE key = ?", (piece[:32] + b"???", piece))
        store = await net.start("a", Store)
        assert await store.read() == {str(number): 1 for number in range(20)}
        await net.stop("a")
        with closing(sqlite3.connect(tmp_path / "a" / "node.db")) as db:
            assert not damaged_rows(db)


@pytest.mark.promise("machines.md", "A command that raises")
async def test_commands_run_without_a_node():
    """On the object's own rows, with a node's checks."""
    store = Store()
    store.rows, store.leases = {"n": 4}, {"printer": 7}
    assert [await store.once("k").add("n"), await store.once("k").add("n")] == [5, 5]
    assert await store.holds("printer", 7)
    with pytest.raises(p2pmed.InvalidTransaction):
        await store.add("n", "1")
    with pytest.raises(p2pmed.CommandFailed, match="KeyError"):
        await store.take("m")
    assert store.rows == await store.read() == {"n": 5}


@pytest.mark.parametrize(("engine", "seats"), [("raft", 1), ("raft", 2), ("bft", 2)])
def test_a_followers_calls_and_watches_do_not_wait_for_pings(tmp_path, engine, seats):
    """The clock is simulated, so only timers take time."""

    async def waits(_):
        async with Network(tmp_path, engine=engine, seats=seats) as net:
            validator, *_ = [await net.start(name, Store) for name in "ab"[:seats]]
            await net.seated()
            follower, now = await net.start("follower", Store), asyncio.get_running_loop().time
            rows = await follower.read()
            await asyncio.sleep(10)
            ends = [now()]
            async with aclosing(follower.watch(after=rows.revision)) as changes:
                for count, caller in enumerate([validator, follower] * 10, 1):
                    assert await caller.add("n") == count
                    await anext(changes)
                    ends.append(now())
            return [end - start for start, end in itertools.pairwise(ends)]

    found = skipping_time.run(waits, 0)
    assert max(found) < 0.1
    assert sum(found) > 0.08, "announcements are paced"


def test_a_snapshot_beyond_the_givers_budget_comes_without_a_timeout(tmp_path, monkeypatch):
    """A part for each row is as many requests as 60 MB of rows need. The clock is simulated."""
    monkeypatch.setattr(parts, "ROWS_A_PART", 1)
    monkeypatch.setattr(log, "PIECE_BYTES", 50)

    async def time_to_join(_):
        async with Network(tmp_path, engine="raft", seats=1) as net:
            store, now = await net.start("a", Store), asyncio.get_running_loop().time
            for _ in range(20):
                await store.pad(3_000)
            began = now()
            assert await (await net.start("b", Store)).read() == {"pads": 20}
            return now() - began

    assert 2 < skipping_time.run(time_to_join, 0) < 20


@pytest.mark.promise("machines.md", "A call returns its result")
@pytest.mark.promise("machines.md", "Commands and reads are linearizable")
@pytest.mark.promise("topics.md", "A message is on the sender's disk")
def test_without_a_quorum_neither_seat_nor_follower_answers_a_read_or_a_call(tmp_path):
    async def cut_off(_):
        async with Network(tmp_path, engine="raft", seats=2) as net:
            seat, _ = await net.start("a", Store), await net.start("b", Store)
            await net.seated()
            follower = await net.start("c", Store)
            assert await follower.add("n") == 1
            await net.stop("b")
            for work in (
                seat.read,
                follower.read,
                lambda: seat.get("n"),
                lambda: seat.add("n"),
                lambda: follower.add("n"),
            ):
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(work(), 10)
            for name in "ac":  # a message needs none
                await asyncio.wait_for(net.nodes[name].topic("news").publish(b"1"), 10)

    skipping_time.run(cut_off, 0)


@pytest.mark.promise("machines.md", "A call returns its result when")
async def test_a_caller_that_gives_up_leaves_the_others_their_own_results(tmp_path):
    """The first call is cancelled before its group leaves, and the third after that."""
    async with Network(tmp_path, engine="raft") as net:
        store = await net.start("a", Store)
        await store.add("other")
        calls = [asyncio.create_task(store.add("n")) for _ in range(5)]
        await asyncio.sleep(0)
        assert calls[0].cancel()
        await asyncio.sleep(0)
        assert calls[2].cancel()
        assert [await calls[at] for at in (1, 3, 4)] == [1, 3, 4]
        assert await store.get("n") == 4


def test_only_a_long_row_that_stands_in_the_arguments_is_sent_as_its_place():
    long, other = b"x" * 499 + b"y", b"z" * 500
    writes = {b"long": long, b"short": b"x", b"other": other, b"deleted": None}
    assert groups._quoted(writes, b"xxx" + long, is_deflated=False) == (
        writes | {b"long": (3, 503)},
        1_054,
    )


class Desks(p2pmed.Machine[list[str]]):
    @p2pmed.command
    def enter(self, desk: str, who: str) -> None:
        self.rows["touched"] = [who]
        self.rows.setdefault(desk, []).append(who)

    @p2pmed.command
    def open_or_enter(self, desk: str, who: str) -> None:
        if desk in self.rows:
            self.rows[desk].append(who)
        else:
            self.rows[desk] = [who]


@pytest.mark.parametrize("engine", ["raft", "bft"])
async def test_every_caller_hears_of_a_change_in_place(tmp_path, engine, monkeypatch):
    async with Network(tmp_path, engine=engine, seats=2) as net:
        machines = [await net.start(name, Desks) for name in "ab"]
        await net.seated()
        for at, desks in enumerate(machines):
            with pytest.raises(p2pmed.CommandFailed, match="changed a row in place"):
                await desks.enter("lab", "Li")
            assert await desks.get("touched") is None
            first, second = await asyncio.gather(
                desks.open_or_enter(f"both {at}", "Ma"),
                desks.open_or_enter(f"both {at}", "Li"),
                return_exceptions=True,
            )
            assert (first, second.code) == (None, "not-assigned")
            for _ in range(2):  # a repeat gets the first outcome, whatever it would do now
                await desks.once(f"key {at}").open_or_enter(f"once {at}", "Ma")
        # As if another node's call came between the trial and the real run.
        monkeypatch.setattr(type(rules_of(Desks)), "trial", lambda *_: None)
        for desks in machines:
            with pytest.raises(p2pmed.LocalProtocolError, match="was run, but"):
                await desks.open_or_enter("both 0", "Li")


async def test_a_backlog_is_answered_in_order_while_its_next_group_travels(tmp_path, monkeypatch):
    monkeypatch.setattr(groups, "GROUP_CALLS_MAX", 201)
    async with Network(tmp_path, engine="raft") as net:
        store, answered, before_groups = await net.start("a", Store), [], []
        await store.add("other")
        queue = store._caller.queue
        order = queue.order

        def noting(body, size):
            before_groups.append(len(answered))
            return order(body, size)

        async def call(number):
            try:
                answered.append(await (store.take("none") if number == 350 else store.add("n")))
            except p2pmed.CommandFailed as error:
                answered.append(type(error.__cause__))

        monkeypatch.setattr(queue, "order", noting)
        await asyncio.gather(*map(call, range(500)))
    assert answered == [*range(1, 351), KeyError, *range(351, 500)]
    assert before_groups == [0, 0, 400], "only a group with room waits for the callers before it"


@pytest.mark.parametrize("length", [40, 700])
def test_short_ways_stop_a_group_where_the_general_one_does(length, monkeypatch):
    """Only the longer rows fill the group, since their second copy counts whole."""

    class Copies(p2pmed.Machine[str]):
        @p2pmed.command
        def put(self, key: str, value: str) -> None:
            self.rows[key] = self.rows[key + "+"] = value
            self.rows.pop(str(int(key) - 3), None)

    rules, seat = rules_of(Copies), Validator(node=bytes(32), vote_key=bytes(32))
    calls = [("put", rules.arguments("put", (str(n), "x" * length), {}), b"") for n in range(200)]
    body = rules.deflated_group.body(1, groups.deflate(msgspec.msgpack.encode(calls)))
    entry = SimpleNamespace(id=bytes(32), author=bytes(32), envelope=SimpleNamespace(wall=1))

    def run(effects):
        state, ledger = Layer(EmptyState()), b"l" * 32
        begin(state, Epoch(ledger=ledger, number=0, liars=0, validators=(seat,)), "raft")
        state.put(rules.prefix + b"s", rules.schema_json)
        context = BlockContext(
            network=b"", ledger=ledger, height=1, time_ms=1, provisional=False, effects=effects
        )
        act = SimpleNamespace(body=body, entry=entry, context=context, edition=10)
        is_whole = groups._Execution(rules, act, state, calls, (None, ledger)).run()
        return is_whole, state.writes, len(groups.last_group(state, rules.prefix, bytes(32))[1])

    led = run(short := Effects())
    assert led == run(Effects(given=short.made))
    assert (led[0], led[2]) == (True, 200 if length == 40 else 152)
    monkeypatch.setattr(groups._Execution, "_outcomes", groups._Execution._run_each)
    assert led == run(general := Effects())
    assert short.made == general.made


@pytest.mark.parametrize(
    "bed", [{"who": "Li", "noet": "by the door"}, NotedBed("Li", "by the door")]
)
async def test_an_argument_that_would_lose_a_field_is_refused(tmp_path, bed):
    def place(self, key: str, bed: Bed) -> None:
        self.rows[key] = bed

    async with Network(tmp_path) as net:
        machine = await net.start("a", ward(place=p2pmed.command(place)))
        await machine.place("1", {"who": "Wang"})
        with pytest.raises(p2pmed.Invalid):
            await machine.place("1", bed)
        assert await machine.get("1") == Bed("Wang")
