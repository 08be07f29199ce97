"""A laptop that lacks a class, a command or topics goes on with everything else."""

import asyncio
import shutil
from contextlib import asynccontextmanager, contextmanager, nullcontext

import pytest

import p2pmed
from p2pmed.kinds.registry import Kind, Registry
from p2pmed.ledger.state import EmptyState
from p2pmed.medical import Demographics, PatientName
from p2pmed.mesh import outlines
from p2pmed.mesh.kinds import mesh_kinds
from p2pmed.mesh.machine import rules_name
from p2pmed.node.admin.earlier import lost_rules
from p2pmed.node.home.kinds import built_in_kinds
from p2pmed.node.joining import join
from p2pmed.node.machines import calls
from p2pmed.node.topics import outbox
from p2pmed.replica.ordering import rule_outlines
from p2pmed.replica.ordering.deferred_entries import DeferredEntries
from p2pmed.replica.ordering.local_ledger import OTHER_RULES
from p2pmed.replica.ordering.rule_outlines import RuleOutlines
from p2pmed.replica.ordering.stored_outlines import StoredOutline
from p2pmed.testing import PASSPHRASE, until
from p2pmed.values import replace
from p2pmed.wire.codec import Wire
from tests.node.joining.test_machines import Bed, Network, NotedBed, Store, ward
from tests.node.joining.test_villages import Beds, invite, joined, meet, quick  # noqa: F401


async def registers(node):
    who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text="Wang"),))
    _, receipt = await node.patients.register(who)
    return (await receipt.final(timeout=60)).verdict.applied


def alarms(node):
    return [(each.kind, each.text.rpartition(" ")[2]) for each in node.alarms]


def halted_validators(node):
    return node.inner.core.component(RuleOutlines).halted_validators(node.inner.world.clock.now())


def longer_ward():
    def clear(self) -> None:
        self.rows.clear()

    return ward(clear=p2pmed.command(clear))


async def test_a_clinic_goes_on_when_a_newcomer_or_its_validator_lacks_a_class_and_topics():
    invite("shan", "county", "shan")
    text = invite("shan", "clinic", "shan/mu")
    async with joined("east", text, Beds, topics=True) as east:
        await east.machine(Beds).take("B1", "Li")
        async with joined("west", text, near=[east]) as west:
            await east.machine(Beds).take("B2", "He")
            await east.topic("t").publish(b"")
            assert await registers(west)
            assert alarms(west) == [("machine_missing", "beds")]
    async with joined("east", text) as east, joined("west", text, Beds, near=[east]) as west:
        call = asyncio.ensure_future(west.machine(Beds).take("B3", "Wu"))
        await until(lambda: "is missing" in west.machine(Beds).waiting_for(), "the cause")
        assert (await registers(east), await registers(west)) == (True, True)
        assert call.cancel()
    async with joined("east", text, Beds) as east:
        assert await east.machine(Beds).read(end="B3") == {"B1": "Li", "B2": "He"}


async def test_topics_and_a_class_come_later_though_a_running_laptop_lacks_them():
    invite("shan", "county", "shan")
    text = invite("shan", "clinic", "shan/mu")
    async with joined("east", text) as east, joined("west", text, near=[east]) as west:
        assert await registers(west)
    async with joined("west", text) as west:
        ended = asyncio.ensure_future(west.ended())
        async with joined("east", text, Beds, topics=True, near=[west]) as east:
            await (await east.topic("t").publish(b"")).final()
            assert await east.machine(Beds).take("B1", "Li") == "Li"
            assert await registers(west)
            assert (ended.done(), alarms(west)) == (False, [("machine_missing", "beds")])
    async with joined("west", text) as west:  # it remembers the outline
        assert west.status().halted == ""


async def test_a_halted_laptop_asks_again_until_a_peer_has_learnt_the_rules(monkeypatch):
    monkeypatch.setattr(rule_outlines, "RETRY_MS", 100)
    text = invite("east", "clinic", "shan")
    async with joined("east", text) as east, joined("west", text, near=[east]) as west:
        assert await registers(west)
    with monkeypatch.context() as unknowing:
        unknowing.setattr(rule_outlines, "kinds_for_edition", lambda *_: None)
        unknowing.setattr(rule_outlines, "stored_outline", lambda *_: StoredOutline())
        async with joined("west", text) as west, joined("east", text, Beds, near=[west]):
            await until(lambda: west.status().halted == OTHER_RULES, "the halt")
            unknowing.undo()
            assert await registers(west)


@pytest.mark.parametrize("is_released", [False, True])
async def test_a_new_command_needs_no_since(tmp_path, monkeypatch, is_released):
    """Also in a folder of 0.4.0, which stored no outline. The older class calls on."""
    old, new = ward(), longer_ward()
    async with Network(tmp_path) as net:
        with as_released(monkeypatch) if is_released else nullcontext():
            await (await net.start("a", old)).put("1", "Wang")
        b = await net.start("b", new)
        assert await b.put("2", "Li") == 2
        b = await net.start("b", old)
        await (await net.start("a", new)).clear()
        assert (await b.put("3", "He"), await b.read()) == (1, {"3": Bed("He")})


async def test_a_folder_that_stored_no_outline_goes_on_alone_without_its_classes(monkeypatch):
    """As one of 0.4.0. A command and a machine came later, so their ``since`` must be found."""

    def clear(self) -> None:
        self.rows.clear()

    later = ward(clear=p2pmed.command(since=2)(clear))
    further = type("Log", (p2pmed.Machine,), {"clear": p2pmed.command(since=3)(clear)})
    text = invite("east", "clinic", "shan")
    async with released(monkeypatch, "east", text, later, further, Beds) as east:
        await east.machine(later).put("1", "Wang")
        await east.machine(further).clear()
        first = east.ledger
    async with joined("east", text, Beds) as east:
        assert await registers(east)
        assert await east.machine(Beds).take("B1", "Li") == "Li"
        assert (east.ledger, [each.kind for each in east.alarms]) == (first, ["machine_missing"])
    async with joined("east", text, later, further, Beds) as east:
        assert await east.machine(later).read() == {"1": Bed("Wang")}


async def test_a_leader_without_the_class_hands_over(tmp_path):
    async with Network(tmp_path, engine="raft", seats=2) as net:
        await net.start("a", Store), await net.start("b", Store)
        await net.seated()
        await net.start("a", ward())
        store = net.nodes["b"].machine(Store)
        await net.nodes["a"].topic("t").publish(b"")
        await until(lambda: any(e.status().is_leader for e in net.nodes.values()), "a leader")
        if net.nodes["b"].status().is_leader:
            net.nodes["b"].inner.shell.put(p2pmed.replica.events.Leave(stays=True))
        await until(lambda: net.nodes["a"].status().is_leader, "the leader without the class")
        assert await store.add("n") == 1
        assert net.nodes["b"].status().is_leader


@pytest.mark.parametrize("command", ["other", "read", "__slots__", "床"])
def test_an_outline_counts_only_if_it_gives_the_ledgers_rules(command):
    own, theirs = Registry(mesh_kinds()), Registry([*mesh_kinds(), *Store.kinds()])
    rules, right = rules_name(theirs.rules_hash), outlines.outline_of(theirs)
    wrong = (*right, ("store", command, 1))
    assert outlines.rebuilt(own, rules, [wrong]) is None
    assert outlines.missing_machines(outlines.rebuilt(own, rules, [wrong, right])) == ["store"]


def other_machine():
    return type("Other", (Store,), {})


@pytest.mark.parametrize("unfit", [other_machine, lambda: ward(version=2)])
async def test_under_bft_all_goes_on_beside_a_validator_that_cannot_run_calls(tmp_path, unfit):
    async with Network(tmp_path, engine="bft", seats=2) as net:
        a, _ = await net.start("a", ward()), await net.start("b", ward())
        await net.seated()
        await a.put("1", "Wang")
        await net.start("b", unfit())
        async with asyncio.timeout(30):
            assert [await a.put("2", "Li"), await a.put("3", "He")] == [2, 3]
            await (await net.nodes["a"].topic("t").publish(b"")).final()
        assert not any("not deterministic" in each.text for each in net.nodes["a"].alarms)
        assert await (await net.start("b", ward())).get("3") == Bed("He")


async def test_under_bft_a_call_too_large_to_be_taken_on_trust_waits_alone(tmp_path, monkeypatch):
    monkeypatch.setattr(calls, "PAUSES_S", (600,))

    def fill(self) -> None:
        self.rows.update({str(n): Bed("x" * 15_000) for n in range(12)})

    full = ward(fill=p2pmed.command(fill))
    async with Network(tmp_path, engine="bft", seats=2) as net:
        a, _ = await net.start("a", full), await net.start("b", full)
        await net.seated()
        await a.put("1", "Wang")
        await net.start("b", other_machine())
        call = asyncio.ensure_future(a.fill())
        await until(lambda: "the validator b " in a.waiting_for(), "the cause", seconds=30)
        await (await net.nodes["a"].topic("t").publish(b"")).final(timeout=90)
        written = net.nodes["a"].status()["own_next"]
        await asyncio.sleep(3 * calls.AGAIN_S)
        assert net.nodes["a"].status()["own_next"] == written, "it is not sent again"
        assert "the validator b " in a.waiting_for()
        await net.start("b", full)
        await asyncio.wait_for(call, 30)


async def test_under_bft_a_call_on_which_the_validators_disagree_waits_alone(tmp_path, monkeypatch):
    monkeypatch.setattr(calls, "PAUSES_S", (600,))

    def with_limit(most):
        def limit(self) -> int:
            return most

        return ward(limit=p2pmed.command(limit))

    async with Network(tmp_path, engine="bft", seats=2) as net:
        a, b = await net.start("a", with_limit(1)), await net.start("b", with_limit(2))
        await net.seated()
        await a.put("1", "Wang")
        call = asyncio.ensure_future(a.limit())
        await until(lambda: "not deterministic" in a.waiting_for(), "the cause", seconds=30)
        await (await net.nodes["a"].topic("t").publish(b"")).final(timeout=60)
        assert await b.put("2", "Li") == 2
        assert "not deterministic" in a.waiting_for()
        await net.start("b", with_limit(1))
        assert await asyncio.wait_for(call, 30) == 1


async def test_an_older_class_cannot_write_back_a_row_without_its_newer_fields(tmp_path):
    def with_row(row):
        def replace(self, key: str, beds: list[row]) -> None:
            self.rows[key] = beds[0]

        return ward(row, replace=p2pmed.command(replace))

    async with Network(tmp_path) as net:
        new = await net.start("a", with_row(NotedBed))
        await new.replace("1", [NotedBed("Wang", "fasting")])
        old = await net.start("b", with_row(Bed))
        with pytest.raises(p2pmed.ConfigError, match=r"replace.*`beds\.note`"):
            await old.replace("1", [await old.get("1")])
        assert (await old.put("2", "Li"), await new.get("1")) == (2, NotedBed("Wang", "fasting"))


async def test_publish_names_the_validator_without_topics(monkeypatch):
    monkeypatch.setattr(outbox, "RULES_S", 0)
    text = invite("east", "clinic", "shan")
    async with joined("east", text) as east:
        assert await registers(east)
        async with joined("west", text, near=[east], topics=True) as west:
            assert await registers(west)
            with pytest.raises(p2pmed.Conflict, match=r"topics=True.* east"):
                await west.topic("t").publish(b"")


def test_rules_with_topics_are_rebuilt_by_a_program_without_them():
    own = Registry(kind for kind in mesh_kinds() if not kind.name.startswith("topic."))
    theirs = Registry([*own, *outlines.TOPICS])
    assert outlines.rebuilt(own, rules_name(theirs.rules_hash), [()]).find("topic.post", 1)


def uncalled():
    return type("Log", (Beds,), {})


@contextmanager
def as_released(monkeypatch):
    """Nodes store as little of their rules as those of 0.4.0."""
    monkeypatch.setattr(outlines, "GUESSED_EDITIONS", (Registry(mesh_kinds()).edition,))
    with monkeypatch.context() as patch:
        patch.setattr(rule_outlines, "store_outline", lambda *_: None)
        patch.setattr(RuleOutlines, "_note_released", lambda *_: None)
        yield


@asynccontextmanager
async def released(monkeypatch, folder, text, *machines, **more):
    with as_released(monkeypatch):
        async with joined(folder, text, *machines, **more) as node:
            yield node


async def test_a_lone_released_folder_goes_on_without_a_class_that_left_no_trace(monkeypatch):
    """In a successor, which a newcomer can join, and to which the classes can return."""
    monkeypatch.setattr(outlines, "GUESSES_MAX", 2)
    text, log = invite("east", "clinic", "shan"), uncalled()
    async with released(monkeypatch, "east", text, Beds, log, Store) as east:
        await east.machine(Beds).take("B1", "Li")
        await east.machine(Store).add("n")
        first = east.ledger
    async with p2pmed.open_node("east", passphrase=PASSPHRASE, network=False) as east:
        assert east.ledger == first, "a command that only looks changes nothing"
    async with joined("east", text, Beds, topics=True) as east:
        assert await registers(east)
        assert await east.machine(Beds).take("B1", "He") == "Li"
        await (await east.topic("t").publish(b"")).final()
        assert [each.kind for each in east.alarms] == ["machine_missing"]
        async with joined("west", text, Beds, topics=True, near=[east]) as west:
            assert await west.machine(Beds).take("B1", "Wu") == "Li"
            assert west.ledger == east.ledger != first
    async with joined("east", text, Beds, log, Store) as east:
        assert await east.machine(Store).add("n") == 2


async def test_a_released_validator_with_other_laptops_is_told_to_recover(monkeypatch):
    """They may have the class, and would be cut off until they are updated."""
    monkeypatch.setattr(join, "OUTLINE_S", 0)
    text, log = invite("east", "clinic", "shan"), uncalled()
    async with released(monkeypatch, "east", text, log) as east:
        assert await registers(east)
        async with joined("west", text, log, near=[east]) as west:
            assert await registers(west)
        assert await registers(east)
    async with joined("east", text) as east:
        assert "`p2pmed mesh recover`" in east.status().halted
        assert (await east.mesh.recover()).founded
        async with joined("west", text, near=[east]) as west:
            assert await registers(west)
            assert west.ledger == east.ledger


@pytest.mark.lengthy
@pytest.mark.parametrize(("engine", "seats"), [("bft", 1), ("raft", 3)])
async def test_released_laptops_go_on_by_themselves_once_all_lack_the_class(
    tmp_path, monkeypatch, engine, seats
):
    """One of them was off for the last block. Nobody leaves before the last one is updated."""
    monkeypatch.setattr(join, "OUTLINE_S", 0)
    monkeypatch.setattr(lost_rules, "LOOK_S", 0.05)
    monkeypatch.setattr(rule_outlines, "RETRY_MS", 200)
    async with Network(tmp_path, engine=engine, seats=seats) as net:
        with as_released(monkeypatch):
            stores = [await net.start(name, Store, uncalled()) for name in "abc"]
            await net.seated()
            assert [await each.add("n") for each in stores] == [1, 2, 3]
            first = net.nodes["a"].ledger
            await net.stop("a" if seats > 1 else "b")
            assert await stores[2].add("n") == 4
            for name in "abc":
                await net.stop(name)
        for name in "ab":
            store = await net.start(name, Store)
        await until(lambda: store.waiting_for().endswith("this version: c"), "the cause")
        assert not any(each.status().has_quorum for each in net.nodes.values())
        await asyncio.sleep(10 * lost_rules.LOOK_S)
        assert {each.ledger for each in net.nodes.values()} == {first}
        await net.start("c", Store)
        await until(lambda: first not in {e.ledger for e in net.nodes.values()}, "the successor")
        assert [await each.machine(Store).add("n") for each in net.nodes.values()] == [5, 6, 7]
        await net.seated()


@pytest.mark.lengthy
@pytest.mark.parametrize(("engine", "seats"), [("bft", 1), ("raft", 3)])
async def test_a_released_laptop_follows_without_a_vote_until_it_learns_the_rules(
    tmp_path, monkeypatch, engine, seats
):
    """The others give no outline, as 0.4.0, and one of them calls the class for the first time."""
    log = uncalled()
    async with Network(tmp_path, engine=engine, seats=seats) as net:
        with as_released(monkeypatch):
            stores = [await net.start(name, Store, log) for name in "abc"]
            await net.seated()
            assert [await each.add("n") for each in stores] == [1, 2, 3]
        monkeypatch.setattr(rule_outlines, "RETRY_MS", 200)
        with monkeypatch.context() as unanswered:
            unanswered.setattr(RuleOutlines, "_send_request", lambda *_, **__: None)
            store, c = await net.start("c", Store), net.nodes["c"]
            async with asyncio.timeout(60):
                assert await store.add("n") == 4
                assert await net.nodes["a"].machine(log).take("B1", "Li") == "Li"
                assert (await store.add("n"), await store.get("n")) == (5, 5)
            assert (c.status().halted, c.inner.core.home.engine) == ("", None)
            assert "rules_assumed" in {each.code for each in c.findings.now()}
        await until(lambda: alarms(c) == [("machine_missing", "log")], "the outline")
        await until(lambda: (c.inner.core.home.engine is not None) == (seats > 1), "its vote")
        assert "rules_assumed" not in {each.code for each in c.findings.now()}
        await net.stop("b")
        assert await store.add("n") == 6


async def test_a_validator_that_assumes_the_rules_is_no_part_of_a_quorum(tmp_path, monkeypatch):
    monkeypatch.setattr(RuleOutlines, "_send_request", lambda *_, **__: None)
    log = uncalled()
    async with Network(tmp_path, engine="raft", seats=3) as net:
        with as_released(monkeypatch):
            stores = [await net.start(name, Store, log) for name in "abc"]
            await net.seated()
            assert [await each.add("n") for each in stores] == [1, 2, 3]
        await net.stop("b")
        store = await net.start("c", Store)
        await until(lambda: "validator c is halted" in store.waiting_for(), "the cause")
        assert (await net.nodes["c"].mesh.recover()).founded
        assert await store.add("n") == 4


@pytest.mark.slow
async def test_five_released_validators_all_follow_the_successor(tmp_path, monkeypatch):
    """The four that did not found it would be a quorum, if they could vote."""
    monkeypatch.setattr(join, "OUTLINE_S", 0)
    monkeypatch.setattr(rule_outlines, "RETRY_MS", 200)
    async with Network(tmp_path, engine="raft", seats=5) as net:
        with as_released(monkeypatch):
            stores = [await net.start(name, Store, uncalled()) for name in "abcde"]
            await net.seated()
            assert [await each.add("n") for each in stores] == [1, 2, 3, 4, 5]
        first = net.nodes["a"].ledger
        for name in "abcde":
            await net.stop(name)
        for name in "abcde":
            await net.start(name, Store)
        nodes = net.nodes.values()
        await until(lambda: all(e.ledger != first for e in nodes), "the successor", seconds=60)
        assert len({each.ledger for each in nodes}) == 1
        assert await net.nodes["e"].machine(Store).add("n") == 6


@pytest.mark.parametrize("has_topics", [False, True])
def test_assumed_rules_are_those_of_edition_7_with_the_programs_topics(has_topics):
    kinds = [*built_in_kinds(medicine=True), *(outlines.TOPICS if has_topics else ())]
    assumed = outlines.assumed(Registry([*kinds, *Store.kinds()]), EmptyState())
    assert (assumed.edition, outlines.outline_of(assumed)) == (7, ())
    assert bool(assumed.find("topic.post", 1)) == has_topics


class Note(Wire):
    text: str


NOTE = Kind(name="app.note", body=Note, check=lambda *_: None, apply=lambda *_: None)


async def test_a_type_that_was_just_added_can_be_written_at_once():
    text = invite("east", "clinic", "shan")
    async with joined("east", text) as east:
        assert await registers(east)
    async with joined("east", text, kinds=[NOTE]) as east:
        receipt = await east.submit(Note("the first call"))
        assert (await receipt.final(timeout=60)).verdict.applied


async def test_rules_that_may_be_newer_are_not_left(monkeypatch):
    """Those that a later program has brought, and those of an application with its own types."""
    text = invite("east", "clinic", "shan")
    newer = [replace(NOTE, version=2)]
    async with (
        joined("east", text, kinds=newer) as east,
        joined("follower", text, kinds=newer, near=[east]) as follower,
    ):
        assert await registers(follower)
    monkeypatch.setattr(join, "OUTLINE_S", 0)
    async with joined("follower", text, kinds=[NOTE]) as follower:
        assert follower.status().halted == OTHER_RULES, "nor are they assumed"
    async with joined("east", text, kinds=[NOTE]) as east:
        assert east.status().halted == OTHER_RULES
        with pytest.raises(p2pmed.Unavailable, match="halted"):
            await east.mesh.recover()
    text = invite("west", "clinic", "shan")
    async with released(monkeypatch, "west", text, uncalled(), kinds=[NOTE]) as west:
        assert await registers(west)
    async with joined("west", text, kinds=[NOTE]) as west:
        assert "`p2pmed mesh recover`" in west.status().halted


async def test_a_validator_without_a_type_names_it_and_a_person_may_go_on(monkeypatch, caplog):
    monkeypatch.setattr(join, "OUTLINE_S", 0)
    text = invite("east", "clinic", "shan")
    async with joined("east", text, Beds, kinds=[NOTE]) as east:
        await east.machine(Beds).take("B1", "Li")
        async with joined("west", text, Beds, kinds=[NOTE], near=[east]) as west:
            assert await registers(west)
        assert await registers(east)
    async with joined("east", text, Beds) as east:
        assert "types app.note: pass" in east.status().halted
        assert any("types app.note" in each.says for each in east.findings.now())
        async with joined("west", text, Beds, kinds=[NOTE], near=[east]) as west:
            beds = west.machine(Beds)
            await until(lambda: "validator east is halted" in beds.waiting_for(), "the cause")
            assert caplog.text.count("the ledger is halted: this program lacks") == 1
            late = await west.submit(Note("not final yet"))
            assert (await east.mesh.recover()).founded
            await until(lambda: west.ledger == east.ledger, "the successor")
            assert (await beds.take("B1", "He"), beds.waiting_for()) == ("Li", "")
            assert (await late.decided(timeout=60)).verdict.code == "unknown_type"
            assert not east.inner.core.component(DeferredEntries).count()


async def test_a_restored_released_folder_goes_on_without_a_class(monkeypatch):
    text = invite("east", "clinic", "shan")
    async with released(monkeypatch, "east", text, Beds, uncalled()) as east:
        await east.machine(Beds).take("B1", "Li")
    shutil.copytree("east", "copy")
    async with joined("copy", text, Beds) as copy:
        assert (await registers(copy), await copy.machine(Beds).take("B1", "He")) == (True, "Li")


async def test_a_released_folder_keeps_its_ledger_when_classes_and_commands_are_added(monkeypatch):
    """Neither its uncalled classes nor the new ones have left a trace."""
    text, log = invite("east", "clinic", "shan"), uncalled()
    async with released(monkeypatch, "east", text, Beds, log, ward()) as east:
        await east.machine(Beds).take("B1", "Li")
        first = east.ledger
    async with joined("east", text, Beds, log, longer_ward(), Store) as east:
        assert (await east.machine(Store).add("n"), east.ledger, alarms(east)) == (1, first, [])


async def test_halted_validators_are_no_quorum_that_forbids_a_recovery(monkeypatch):
    monkeypatch.setattr(join, "OUTLINE_S", 0)
    text, log = invite("east", "clinic", "shan"), uncalled()
    async with released(monkeypatch, "east", text, log) as east:
        assert await registers(east)
        async with joined("west", text, log, near=[east]) as west:
            assert await registers(west)
            await (await west.mesh.join()).receipt.final()
            await east.mesh.add([west.key])
            await until(lambda: len(west.inner.core.home.epoch.validators) == 2, "two validators")
    monkeypatch.setattr(RuleOutlines, "leaves_by_itself", lambda _: False)  # as four under BFT
    async with joined("east", text) as east, joined("west", text, near=[east]) as west:
        await until(lambda: len(halted_validators(east)) == 2, "both halts")
        assert (await east.mesh.recover()).founded
        await until(lambda: west.ledger == east.ledger, "the successor")
        assert await registers(west)


@pytest.mark.parametrize("engine", ["bft", "raft"])
async def test_a_row_that_effects_quote_from_the_arguments_arrives_whole(tmp_path, engine):
    def keep(self, key: str, bed: Bed, note: str) -> None:
        self.rows[key] = bed

    kept, long = ward(keep=p2pmed.command(keep)), Bed("Wang " * 40)
    async with Network(tmp_path, engine=engine, seats=2) as net:
        a, _ = await net.start("a", kept), await net.start("b", kept)
        await net.seated()
        await a.put("1", "Li")
        if engine == "bft":
            await net.start("b", other_machine())
        async with asyncio.timeout(30):
            await a.keep("2", long, "")
            assert await (await net.start("b", kept)).get("2") == long


async def test_an_unanswered_call_of_the_dropped_class_does_not_hold_up_the_successor(monkeypatch):
    text, log = invite("east", "clinic", "shan"), uncalled()
    async with released(monkeypatch, "east", text, Beds, log) as east:
        await east.machine(Beds).take("B1", "Li")
        east.inner.core.home.retire("as if it had no quorum")
        await east.submit(east.call_queues[log].rules.group.body(1, b"\x90"))
    async with joined("east", text, Beds) as east:
        assert await east.machine(Beds).take("B1", "He") == "Li"


async def test_a_released_folder_keeps_an_unordered_entry_of_a_type_that_it_lacks(monkeypatch):
    monkeypatch.setattr(join, "OUTLINE_S", 0)
    text = invite("east", "clinic", "shan")
    async with released(monkeypatch, "east", text, kinds=[NOTE]) as east:
        assert await registers(east)
        east.inner.core.home.retire("as if it were killed before the block")
        await east.submit(Note("kept"))
    async with joined("east", text) as east:
        assert "`p2pmed mesh recover`" in east.status().halted
