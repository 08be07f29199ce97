"""Who votes if no ``seats`` is given, and what a node says about it. The clock is simulated."""

from __future__ import annotations

import asyncio
import functools
import inspect
import re
from random import Random

import pytest
import skipping_time

import p2pmed
from p2pmed.kinds.retention import Retention
from p2pmed.mesh.posts import POST
from p2pmed.node.home import options
from p2pmed.node.joining import mesh_settlement, own_vote
from tests.node.joining.test_machines import Network, Store

ENGINES = pytest.mark.parametrize("engine", ["bft", "raft"])
SETTLED_S = 15


def simulated(test):
    @functools.wraps(test)
    def run(**fixtures):
        skipping_time.run(lambda _: test(**fixtures), 0)

    del run.__wrapped__  # pytest would take it for a coroutine
    run.__signature__ = inspect.signature(test)
    return run


class Devices(Network):
    async def open(self, *names, **options):
        given, self.options = self.options, self.options | options
        for name in names:
            await self.start(name, Store)
        self.options = given

    async def kill(self, name):
        """Its peers hear nothing more of it."""
        self.nodes[name].inner.shell.set_online(False)
        await self.stop(name)

    def validators(self, name="a"):
        return "".join(sorted(each.name for each in self.nodes[name].mesh.status().seats))

    async def call(self, name):
        return await asyncio.wait_for(self.nodes[name].machine(Store).add("n"), 60)

    def finding(self, name):
        found = [each for each in self.nodes[name].status().findings if each["check"] == "mesh"]
        assert len(found) <= 1
        return found[0] if found else None


@ENGINES
@simulated
async def test_a_machine_outlives_its_killed_first_device(tmp_path, engine, caplog):
    async with Devices(tmp_path, engine=engine) as net:
        await net.open("a", "b")
        await asyncio.sleep(SETTLED_S)
        assert (net.validators(), net.finding("a")) == ("a", None)
        await net.open("c")
        await asyncio.sleep(SETTLED_S)
        await net.open("d")
        await asyncio.sleep(SETTLED_S)
        assert (net.validators(), net.finding("a"), await net.call("d")) == ("abc", None, 1)
        assert "validator" not in caplog.text
        await net.kill("a")
        assert [await net.call(name) for name in "bcd"] == [2, 3, 4]
        await net.stop("b")  # it must not hand its vote to the dead device
        await net.open("b")
        assert await net.call("b") == 5
        await asyncio.sleep(SETTLED_S)
        finding = net.finding("c")
        assert finding["code"] == "no_spare_validator"
        assert finding["do"] in caplog.text
        await net.nodes["c"].mesh.remove(re.search(r'remove\("(\w+)"', finding["do"])[1])
        await asyncio.sleep(SETTLED_S)
        assert (net.validators("c"), net.finding("c")) == ("bcd", None)


@ENGINES
@pytest.mark.parametrize("ending", ["in turn", "together", "one is killed", "one stays"])
@simulated
async def test_two_passing_scripts_leave_the_server_its_quorum(tmp_path, engine, ending):
    async with Devices(tmp_path, engine=engine) as net:
        await net.open("a", "b", "c")
        await asyncio.sleep(SETTLED_S)
        assert (net.validators(), await net.call("b")) == ("abc", 1)
        if ending == "together":
            await asyncio.gather(net.stop("b"), net.stop("c"))
        elif ending == "one is killed":
            await net.kill("c")
            await net.stop("b")
        else:
            await net.stop("b")
            await asyncio.sleep(SETTLED_S if ending == "one stays" else 0)
            await (net.kill if ending == "one stays" else net.stop)("c")
        assert (await net.call("a"), net.validators()) == (2, "a")
        await net.open("b", "c")
        await asyncio.sleep(SETTLED_S)
        assert net.validators() == "abc"


@ENGINES
@simulated
async def test_scripts_that_close_at_any_moment_leave_the_server_its_quorum(tmp_path, engine):
    """They end around the time at which they are being added."""
    dice = Random(engine)

    async def close(name):
        await asyncio.sleep(mesh_settlement.ARRIVAL_S + dice.uniform(-0.2, 2))
        await net.stop(name)

    async with Devices(tmp_path, engine=engine) as net:
        await net.open("a")
        for count in range(1, 7):
            names = "bcd"[: 2 + count % 2]
            await net.open(*names)
            await asyncio.gather(*map(close, names))
            assert (await net.call("a"), net.validators()) == (count, "a")


@simulated
async def test_the_next_run_of_a_killed_script_gives_its_vote_back(tmp_path):
    async with Devices(tmp_path) as net:
        await net.open("a", "b", "c")
        await asyncio.sleep(SETTLED_S)
        for name in "bc":
            await net.kill(name)
        await net.open("b")
        assert (await net.call("b"), net.validators()) == (1, "abc")
        await net.stop("b")
        assert (await net.call("a"), net.validators()) == (2, "a")


@pytest.mark.parametrize("sign", ["ended", "time"])
@simulated
async def test_stations_that_closed_in_order_go_on_without_the_first(tmp_path, sign, monkeypatch):
    async with Devices(tmp_path) as net:
        await net.open("a", "b", "c")
        waits = [asyncio.create_task(e.ended()) for e in net.nodes.values() if sign == "ended"]
        if sign == "time":
            monkeypatch.setattr(own_vote, "STAYING_S", SETTLED_S)
        await asyncio.sleep(SETTLED_S)
        for name in "cba":
            await net.stop(name)
        await asyncio.gather(*waits)
        await net.open("b", "c")
        assert await net.call("c") == 1


@simulated
async def test_three_laptops_of_which_only_one_is_ever_on(tmp_path, caplog):
    async with Devices(tmp_path) as net:
        await net.open("a")
        for name in "bc":
            await net.open(name)
            await asyncio.sleep(SETTLED_S)
            await net.stop(name)
        assert (await net.call("a"), net.validators()) == (1, "a")
        finding = net.finding("a")
        assert (finding["code"], "vote=False" in finding["do"]) == ("no_spare_validator", True)
        assert finding["says"] in caplog.text
        await net.stop("a")
        await net.open("b")
        await asyncio.sleep(SETTLED_S)
        finding = net.finding("b")
        assert (finding["code"], "mesh.recover()" in finding["do"]) == ("mesh_waits", True)
        assert finding["do"] in caplog.text
        await net.nodes["b"].mesh.recover()
        assert await net.call("b") >= 1


@simulated
async def test_a_device_without_a_vote_gets_none_and_gives_up_one_that_it_has(tmp_path):
    async with Devices(tmp_path) as net:
        await net.open("a", "b")
        await net.open("c", vote=False)
        await asyncio.sleep(SETTLED_S)
        assert (net.validators(), await net.call("c")) == ("a", 1)
        await net.open("d")
        await asyncio.sleep(SETTLED_S)
        assert net.validators() == "abd"
        await net.open("a", vote=False)
        await net.open("c")
        await asyncio.sleep(SETTLED_S)
        assert (net.validators(), await net.call("a")) == ("bcd", 2)


@pytest.mark.parametrize("case", ["seats=1", "no machine", "founded earlier", "left"])
@simulated
async def test_other_networks_keep_their_one_validator(tmp_path, case, monkeypatch):
    if case == "founded earlier":
        monkeypatch.setattr(mesh_settlement, "DEFAULT_SINCE", 1_000)
    if case == "no machine":
        join = p2pmed.join
        monkeypatch.setattr(p2pmed, "join", lambda *given, **named: join(*given[:2], **named))
        monkeypatch.setattr(p2pmed.Node, "machine", lambda *_: None)
    async with Devices(tmp_path) as net:
        await net.open("a", seats=1 if case == "seats=1" else None)
        await net.open("a", "b", "c")  # the folder remembers its number
        await asyncio.sleep(SETTLED_S)
        for name in "bc" if case == "left" else "":
            await net.nodes[name].mesh.leave()
            await asyncio.sleep(SETTLED_S)
        assert net.validators() == "a"
        assert (net.finding("a") is None) == (case == "no machine")


def test_as_many_validators_keep_old_calls_as_there_are():
    kept = options.retention(Retention(), [POST], 30, medicine=True)
    assert [kept.keepers_among(count) for count in (1, 2, 3)] == [1, 2, 2]
    assert Retention().keepers_among(1) == 2  # a settings file's number stands


@simulated
async def test_a_revoked_device_is_no_longer_listed_as_a_learner(tmp_path):
    async with Devices(tmp_path) as net:
        await net.open("a", "b", "c")
        await asyncio.sleep(SETTLED_S)
        first, lost = net.nodes["a"], net.nodes["c"]
        await net.kill("c")
        await first.mesh.remove(lost.key)
        await asyncio.sleep(SETTLED_S)
        assert "c" in [each.name for each in first.mesh.status().learners]
        await first.devices.revoke(lost.key)
        await asyncio.sleep(SETTLED_S)
        assert "c" not in [each.name for each in first.mesh.status().learners]
