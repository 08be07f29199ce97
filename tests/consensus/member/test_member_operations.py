"""Learners, progress, thin lines, versions of messages, and a quorum that is lost for good."""

import pytest
from member_world import BrokenPromise, World

from p2pmed import ConfigError, LocalProtocolError
from p2pmed.consensus.group import formats, slices


@pytest.fixture(params=["raft", "bft"])
def engine(request):
    return request.param


def group(engine, size=None, **options):
    world = World(engine, size or 3 + (engine == "bft"), **options)
    world.commit(world[0])
    world.settle()
    return world


def teach(world, *processes):
    learners = {each.address: each.key for each in processes}
    world.change(world.current, world.members, learners=learners)
    world.settle(until=lambda: all(each.member.learners == learners for each in world.current))


def test_a_learner_that_never_starts_stops_nothing_though_it_is_promoted(engine):
    world = group(engine, 1)
    teach(world, late := world.create(1))
    world.change([world[0]], both := world.members | {1: late.key})
    world.run(20_000)
    world.commit(world[0], 3)
    progress = world[0].member.progress
    assert (progress[0].index, progress[1].index) == (4, None)
    assert progress[1].is_learner
    assert not progress[1].is_active
    world.start(late)
    world.settle(until=lambda: world.members == both)
    assert (late.applied, late.member.learners) == (4, {})


def test_a_learner_gets_snapshots_and_commands_until_it_is_removed(engine):
    world = group(engine, every=4, padding=200_000)
    world.commit(world[0], 12)
    for each in world.current:
        world.start(each)
    teach(world, learner := world.join(7))
    world.commit(world[1], 3)
    assert world.run(5_000, lambda: learner.member.compacted == 16)
    assert (learner.snapshots, learner.member.is_voting) == (1, False)
    world.run(1_000)
    seen = world[1].member.progress[7]
    assert (seen.index, seen.is_caught_up) == (16, True)
    teach(world)
    world.commit(world[0])
    world.run(3_000)
    assert (learner.applied, 7 in world[1].member.progress) == (16, False)


def test_a_peer_that_is_heard_and_gets_nothing_is_not_caught_up(engine):
    world = group(engine)
    teach(world, learner := world.join(7))
    world.run(2_000)
    world.is_cut = lambda sender, receiver, message: receiver is learner
    world.commit(world[0])
    world.run(3_000)
    world.change(world.current, world.members | {7: learner.key})
    world.run(3_000)
    seen = world[0].member.progress[7]
    assert (seen.is_active, seen.is_caught_up, seen.is_learner, seen.index) == (
        True,
        False,
        True,
        1,
    )


def test_a_learner_knows_the_leader_and_refuses_what_only_members_can_do(engine):
    world = group(engine)
    teach(world, learner := world.join(7))
    world.run(3_000)
    assert learner.member.leader == world[0].member.leader is not None
    for request in (learner.member.propose, learner.member.read):
        with pytest.raises(LocalProtocolError) as caught:
            request(b"", world.now)
        assert caught.value.code == "learner"
    heir = (learner.member.leader + 1) % 3
    world.call(learner, "hand_over", heir)
    world.run(2_000)
    assert engine == "bft" or learner.member.leader == world.leader.address == heir


def test_a_learner_has_an_address_and_a_key_of_its_own():
    world = group("raft")
    for learners in ({0: bytes(32)}, {5: world[1].key}, {2**32: bytes(32)}, {5: b"short"}):
        with pytest.raises(ConfigError):
            world[0].member.change(world.members, world.now, learners=learners)


@pytest.mark.parametrize("loss", [0, 0.05])
@pytest.mark.parametrize("every", [0, 6], ids=["blocks", "snapshot"])
def test_600_kb_cross_64_kbit_in_little_more_than_their_time(engine, every, loss):
    """They need 75 s. The group goes on meanwhile, and replaces its snapshot."""
    world = group(engine, delay=(30, 30), every=every, padding=600_000)
    world.stop(away := next(each for each in world.current if each is not world.leader))
    for _ in range(20):
        world.propose(world.current[0], 0 if every else 30_000)
        world.run(300)
    for each in world.current:
        world.start(each)
    world.run(4_000)
    away.kbit, world.loss, began = 64, loss, world.now
    world.start(away, keeps_state=True)
    world.run(20_000)
    world.commit(next(each for each in world.current if each is not away), 6)
    assert world.run(300_000, lambda: away.applied >= 18)
    assert world.now - began < (190_000 if loss else 130_000)


def fetch_from_one_giver_with_losses():
    """With several givers, another would take over from the one whose slice was lost."""
    world = group("raft", 1, delay=(30, 30), every=2, padding=600_000)
    world.commit(world[0], 3)
    world.start(world[0])  # which empties its spare blocks
    teach(world, learner := world.join(7))
    world.loss, learner.kbit = 0.05, 256
    world.settle(120_000, lambda: learner.snapshots)


def test_a_lost_slice_is_asked_for_again(monkeypatch):
    fetch_from_one_giver_with_losses()
    real = slices.SliceFetcher._send_request
    never_again = lambda self, sender, pull, now: pull.tries or real(self, sender, pull, now)  # noqa: E731
    monkeypatch.setattr(slices.SliceFetcher, "_send_request", never_again)
    with pytest.raises(BrokenPromise, match="progress"):
        fetch_from_one_giver_with_losses()


def test_bft_votes_and_reads_over_64_kbit_at_the_default_heartbeat():
    """One of four is away, so no block is decided without the member behind the thin line."""
    world = group("bft", delay=(30, 30))
    world.run(2_000)
    world.stop(world[3])
    world[2].kbit, began = 64, world.now
    for each in world[0], world[1]:
        for _ in range(4):
            world.propose(each, 30_000)
    world.run(5_000)
    world.read(world[2])
    world.settle(300_000)
    assert (len(world.history), world[2].applied) == (9, 9)
    assert world.now - began > 30_000, "the commands have crossed the line"


def test_the_first_heartbeat_of_the_last_release_is_read_and_a_later_format_is_not(engine):
    world = group(engine)
    world.run(1_000)
    world.records = True
    world.run(1_000)
    assert {message[0] for _, _, message in world.sent} <= {0x84, 0x85}
    head = b"M" + world.sent[0][2][1:9]
    world.stop(world[2])
    for _ in range(6):
        world.call(
            world[0], "receive", 2, head + formats.encode(formats.Heartbeat(0, 1, False, ()))
        )
        world.sent.clear()
        world.run(500)
    assert {message[0] for _, _, message in world.sent} <= {0x84, 0x85}
    assert (world[0].member.progress[2].is_active, world[0].member.strangers) == (True, [])
    world.call(world[0], "receive", 2, b"\x87" + head[1:] + b"of version 3")
    assert world[0].member.strangers == [2]


def test_a_roster_without_learners_has_the_bytes_of_0_6_0():
    roster = formats.GroupRoster.of(1, ((5, bytes(32)),), ())
    assert formats.encode(roster) == b"\x92\x01\x91\x92\x05\xc4\x20" + bytes(32)


@pytest.mark.parametrize("every", [0, 1, 3])
def test_a_survivor_goes_on_and_the_old_group_is_a_stranger(engine, every):
    world = group(engine, every=every)
    world.commit(world[0], 6)
    world.settle()
    old = world.founders, world[0], dict(world[0].disk)
    world.recover(survivor := world[2])
    world.commit(survivor)
    teach(world, newcomer := world.join(1))
    world.change([survivor], both := world.members | {1: newcomer.key})
    world.settle(until=lambda: world.members == both)
    assert (newcomer.applied, newcomer.snapshots) == (8, bool(every))
    returned = old[1].make(engine, old[0], old[1].secret, stored=old[2], now=world.now)
    for _, message in returned.tick(world.now).send:
        world.call(survivor, "receive", 0, message)
    assert 0 in survivor.member.strangers


def test_a_command_that_the_lost_leader_has_answered_survives_on_its_follower():
    """The follower has it in its log, and never heard that it was decided."""
    world = group("raft")
    leader = world.leader
    survivor = next(each for each in world.current if each is not leader)
    world.is_cut = lambda sender, to, message: sender is leader and b"command" not in message
    world.commit(leader)
    world.run(20)
    world.start(survivor)
    assert (leader.applied, survivor.applied) == (2, 1)
    world.recover(survivor)
    assert survivor.applied == 2


@pytest.mark.parametrize(("engine", "heartbeat_ms"), [("raft", 100), ("bft", 1_000)])
def test_a_member_reads_and_proposes_over_64_kbit(engine, heartbeat_ms):
    world = group(engine, 5, delay=(30, 30), heartbeat_ms=heartbeat_ms)
    world[2].kbit = 64
    for _ in range(5):
        world.read(world[2])
        world.propose(world[2])
        world.settle(20_000)
