"""A group goes from 0.6.0 to this version one member at a time, beside that release's own code."""

import importlib
import subprocess
import sys
from pathlib import Path

import pytest
from member_story import Update
from member_world import World

from p2pmed.consensus import Member

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def earlier(tmp_path_factory):
    """The ``Member`` of 0.6.0, with its own modules."""
    folder = tmp_path_factory.mktemp("release")
    command = ["git", "-C", Path(__file__).parents[3], "archive", "73347b4e", "p2pmed"]
    packed = subprocess.run(command, capture_output=True, check=True).stdout
    subprocess.run(["tar", "-x", "-C", folder], input=packed, check=True)

    def loaded():
        return [name for name in sys.modules if name.partition(".")[0] == "p2pmed"]

    ours = {name: sys.modules.pop(name) for name in loaded()}
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        patch.setattr(sys, "meta_path", list(sys.meta_path))
        member = importlib.import_module("p2pmed.consensus.member")
        sys.modules["p2pmed.consensus.runner"].ENGINES.update(
            raft=importlib.import_module("p2pmed.consensus.raft.engine").RaftEngine,
            bft=importlib.import_module("p2pmed.consensus.bft.engine").BftEngine,
        )
    for name in loaded():
        del sys.modules[name]
    sys.modules.update(ours)
    assert not hasattr(member.Member, "progress")
    return member.Member


@pytest.mark.parametrize("first", range(0, 100, 20))
def test_a_mixed_group_keeps_every_promise(earlier, first):
    for seed in range(first, first + 20):
        assert Update(seed, earlier).play().history, seed


@pytest.mark.parametrize("engine", ["raft", "bft"])
def test_learners_wait_until_the_last_member_is_updated(earlier, engine):
    world = World(engine, 4)
    world[3].make = earlier
    world.start(world[3])
    world.commit(world[0])
    world.run(2_000)
    assert (world[3].member.strangers, world[0].member.progress[3].version) == ([], 1)
    learners = {7: world.join(7).key}
    world.change([world[0], world[1]], world.members, learners=learners)
    world.commit(world[0], 3)
    world.run(5_000)
    assert (world[0].member.learners, world[3].applied) == ({}, 4)
    world[3].make = Member
    world.start(world[3])
    world.settle(until=lambda: world[3].member.learners == learners and world[7].applied == 4)
