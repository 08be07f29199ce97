"""A rewind brings rows whose calls are deleted, and a county gives no superseded rows."""

import asyncio
from contextlib import suppress

import pytest

import p2pmed
from p2pmed.errors import Conflict, LocalProtocolError
from p2pmed.mesh.machines.brought_rows import row_digest
from p2pmed.node.machines import binding
from p2pmed.replica.events import Prune
from p2pmed.replica.lost_work import deleted_calls
from p2pmed.replica.maintenance.pruner import Pruning
from p2pmed.replica.ordering.block_time import TrustedTime
from tests.harness import skipping_time, split_story
from tests.harness.split_story import Depot, Story

EVERY_RUN = (5, 12)


@pytest.fixture(autouse=True)
def cheap_keys(monkeypatch):
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")


@pytest.mark.parametrize(
    "seed", [e if e in EVERY_RUN else pytest.param(e, marks=pytest.mark.lengthy) for e in range(24)]
)
def test_no_answered_call_is_lost(tmp_path, seed):
    split_story.play(tmp_path, seed)


PLANTED = {
    "does not answer": [(deleted_calls.DeletedCalls, "prepare", lambda *_: None)],
    "lost: ": [(deleted_calls.DeletedCalls, "_machines", lambda *_: [])],
    "superseded rows": [(binding, "is_superseded", lambda _: False)],
    "a message went early": [
        (TrustedTime, "noted_final_ms", lambda *_: 0),
        (Pruning, "_was_written_within", lambda *_: False),
    ],
}


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("verdict", PLANTED)
def test_the_judge_finds_a_planted_fault(tmp_path, monkeypatch, verdict):
    for patch in PLANTED[verdict]:
        monkeypatch.setattr(*patch)

    def play_all():
        for seed in range(24):
            (folder := tmp_path / str(seed)).mkdir()
            split_story.play(folder, seed)

    with pytest.raises(AssertionError, match=verdict):
        play_all()


def play(tmp_path, case):
    async def main(move_wall):
        story = Story(tmp_path, 1, move_wall)
        try:
            await case(story)
        finally:
            await story.stop(*story.nodes)

    skipping_time.run(main, 1)


async def split(story):
    """Both sides' machines; ``b`` has recovered the mesh without ``a``."""
    await story.regroup({"both": ["a", "b"]})
    for key in ("kept", "dropped", "both", "theirs"):
        await story.nodes["b"].machine(Depot).put(key, 1)
    await asyncio.sleep(5)
    await story.regroup({"old": ["a"], "new": ["b"]})
    await story.nodes["b"].mesh.recover()
    return story.nodes["a"].machine(Depot), story.nodes["b"].machine(Depot)


async def meet(story):
    story.nodes["a"].dial(f"127.0.0.1:{story.nodes['b'].port}")
    await asyncio.sleep(5)


def test_only_a_row_that_both_sides_changed_is_reported(tmp_path):
    async def case(story):
        old, new = await split(story)
        await asyncio.gather(*(old.put(f"many/{number}", number) for number in range(1_200)))
        await old.drop("dropped")
        await old.add("both")
        await old.purge()
        await old.add("kept")  # this call is still there, and must not run again
        await new.add("both")
        await new.add("theirs")
        await meet(story)
        with suppress(p2pmed.Unavailable):  # it waits for a snapshot
            await story.nodes["a"].mesh.recover(rewind=True)
        await old.add("kept")
        rows = dict(await new.read())
        assert len(await new.read("many/")) == 1_200
        assert {e: rows.get(e) for e in ("kept", "dropped", "both", "theirs")} == {
            "kept": 3,
            "dropped": None,
            "both": 2,
            "theirs": 2,
        }
        report = await anext(new.overturned())
        assert [(e.key, e.first.value, e.other.value) for e in report.rows] == [("both", 2, 2)]
        assert (report.command, report.first.what) == ("", "unknown")
        assert len(story.nodes["b"].discrepancies()) == 1
        await report.resolve()
        assert not story.nodes["b"].discrepancies()

    play(tmp_path, case)


def test_a_maps_expired_writes_merge_and_reach_a_watch(tmp_path):
    async def case(story):
        await split(story)
        old, new = (story.nodes[name].map("vans", int) for name in "ab")
        for side, key in (old, "own"), (old, "both"), (new, "both"):
            await (await side.set(key, 1 if side is old else 2)).final()
            await asyncio.sleep(1)
        await story.nodes["a"].machine(Depot).add("kept")
        await story.nodes["a"].inner.ask(lambda request: Prune(request, {"map.write": 0}, 0, False))
        watch = new.watch()
        await meet(story)
        await story.nodes["a"].mesh.recover(rewind=True)
        await story.nodes["a"].machine(Depot).add("kept")
        assert dict(await old.read()) == dict(await new.read()) == {"own": 1, "both": 2}
        changes = {(each := await anext(watch)).key: each.has_conflict for _ in range(2)}
        assert changes == {"own": False, "both": True}

    play(tmp_path, case)


@pytest.mark.promise("threats.md", "a member that claims to rewind")
def test_a_mesh_that_was_never_recovered_takes_no_brought_rows(tmp_path):
    async def case(story):
        await story.regroup({"both": ["a"]})
        node = story.nodes["a"]
        await node.machine(Depot).put("kept", 1)
        rows = ((b"forged", b"7", row_digest(b"")),)
        body = node.desk.kind("depot.calls.brought", 1).body(node.ledger, 1, (), (), rows, True)
        with pytest.raises(p2pmed.P2pmedError) as raised:
            await (await node.submit(body)).final()
        assert raised.value.code == "refused"
        assert await node.machine(Depot).get("forged") is None

    play(tmp_path, case)


def test_a_rewind_that_cannot_bring_the_rows_deletes_nothing(tmp_path, monkeypatch):
    monkeypatch.setattr(deleted_calls, "TOMBSTONES_MAX", 1)

    async def case(story):
        old, _ = await split(story)
        for number in range(3):
            await old.put(f"own/{number}", number)
        await old.purge()
        await meet(story)
        with pytest.raises(Conflict):
            await story.nodes["a"].mesh.recover(rewind=True)
        await story.start("a", [])
        assert len(await story.nodes["a"].machine(Depot).read("own/")) == 3

    play(tmp_path, case)


def test_a_county_on_a_line_refuses_superseded_rows_until_it_follows(tmp_path):
    async def case(story):
        await story.regroup({"both": ["a"]})
        await story.adopt()
        old, new = await split(story)
        story.office.dial(f"127.0.0.1:{story.nodes['a'].port}")
        await old.put("kept", 40)
        await asyncio.sleep(10)
        assert await story.office.machine(Depot).get("kept") == 40
        await story.stop("a")
        await new.put("kept", 0)
        story.office.dial(f"127.0.0.1:{story.nodes['b'].port}")
        await asyncio.sleep(10)
        with pytest.raises(LocalProtocolError):
            await story.office.machine(Depot).get("kept")
        assert (await story.office.machine(Depot).read(local=True))["kept"] == 40
        assert "mesh_split" in [each.code for each in story.nodes["county"].findings.now()]
        await story.office.mesh.recover(rewind=True)
        await asyncio.sleep(10)
        assert await story.office.machine(Depot).get("kept") == 0
        assert "mesh_split" not in [each.code for each in story.nodes["county"].findings.now()]

    play(tmp_path, case)


def test_a_file_comes_with_the_snapshot_on_a_drive(tmp_path):
    async def case(story):
        await story.regroup({"both": ["a"]})
        await story.adopt()
        await asyncio.sleep(300)  # the county's first walk over the files has ended
        depot = story.nodes["a"]
        await depot.machine(Depot).put("before", 1)
        name = await depot.files.put(b"a scanned form")
        await depot.machine(Depot).put(name, 1)
        await depot.machine(Depot).purge()
        await story.do("drive", "a", "both")
        assert await story.office.files.get(name) == b"a scanned form"

    play(tmp_path, case)
