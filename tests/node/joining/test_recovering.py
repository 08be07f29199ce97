"""`mesh recover` ends in one ledger, on a stopped folder too, and two successors are reported."""

import asyncio
import json
import shutil

from p2pmed.app.backup.backup_file import back_up_stopped, restore_home
from p2pmed.cli import main, session
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.node.admin import meshes
from p2pmed.node.home.config import Config, write_config
from p2pmed.testing import until
from tests.node.joining.test_machines import Network, Store
from tests.node.joining.test_villages import quick  # noqa: F401


def splits(node):
    return [each.says for each in node.findings.now() if each.code == "mesh_split"]


async def recover_stopped(folder, *near):
    peers = tuple(f"127.0.0.1:{each.port}" for each in near)
    config = Config(host="127.0.0.1", port=0, discovery=False, peers=peers)
    (folder / "p2pmed.toml").write_text(write_config(config))
    assert await asyncio.to_thread(main, ["mesh", "recover", "--home", str(folder), "--json"]) == 0


async def without_validator(net):
    """The followers b and c, stopped; their validator is lost."""
    stores = [await net.start(name, Store) for name in "abc"]
    assert [await each.add("n") for each in stores] == [1, 2, 3]
    assert [await each.get("n") for each in stores] == [3, 3, 3]
    await until(lambda: len({e.status().height for e in net.nodes.values()}) == 1, "one height")
    for name in "abc":
        await net.stop(name)


async def test_a_stopped_folder_follows_a_running_successor(tmp_path, monkeypatch, capsys):
    """The command lacks the application's classes, and the successor keeps them all the same."""
    async with Network(tmp_path) as net:
        await without_validator(net)
        with monkeypatch.context() as alone:
            alone.setattr(session, "PEERS_S", 0)
            await recover_stopped(tmp_path / "b")
        assert json.loads(capsys.readouterr().out)["founded"]
        b = await net.start("b", Store)
        core = net.nodes["b"].inner.core
        assert kinds_for_edition(core.registry, core.home.founding.genesis.rules).find(
            "store.add", 1
        )
        assert await b.add("n") == 4

        async def with_a_peer(node, *given, recover=meshes.recover, **more):
            assert node.inner.core.links, "it began before it had found anybody"
            await until(lambda: len(node.status().ledgers) > 1, "the successor")
            return await recover(node, *given, **more)

        monkeypatch.setattr(meshes, "recover", with_a_peer)
        await recover_stopped(tmp_path / "c", net.nodes["b"])
        assert not json.loads(capsys.readouterr().out)["founded"]
        assert await (await net.start("c", Store)).add("n") == 5


async def test_two_successors_are_reported_and_one_can_give_way(tmp_path):
    async with Network(tmp_path) as net:
        await without_validator(net)
        for name, amount in ("b", 10), ("c", 100):
            await net.stop("b")
            store = await net.start(name, Store)
            assert (await net.nodes[name].mesh.recover()).founded
            assert await store.add("n", amount) == 3 + amount
        b, nodes = await net.start("b", Store), net.nodes.values()
        await until(lambda: all(map(splits, nodes)), "the split")
        assert splits(net.nodes["c"]) == ["the mesh was recovered twice, and also goes on at: b"]
        assert not (await net.nodes["c"].mesh.recover(rewind=True)).founded
        call = await asyncio.wait_for(anext(store.overturned()), 60)
        assert (call.first.value, call.now.value, await b.get("n")) == (103, 113, 113)
        await until(lambda: not any(map(splits, nodes)), "its end")


async def restore(net, name):
    await net.stop(name)
    back_up_stopped(home := net.folder / name, file := net.folder / "backup")
    shutil.rmtree(home)
    restore_home(file, home)


async def test_a_restored_follower_is_not_told_to_wait_for_its_vote(tmp_path, capsys):
    async with Network(tmp_path) as net:
        for name in "ab":
            await (await net.start(name, Store)).add("n")
        await restore(net, "b")
        await asyncio.to_thread(main, ["status", "--home", str(tmp_path / "b"), "--json"])
        stopped = json.loads(capsys.readouterr().out)
        assert await (await net.start("b", Store)).add("n") == 3
        for status in (stopped, net.nodes["b"].status()):
            assert status["muted"]
            assert "not_voting" not in [each["code"] for each in status["findings"]]
