"""Changes of members that stopped others' clusters for good do not stop a mesh.

Each test is the story of one public report, as far as it can happen here, and names it.
"""

from __future__ import annotations

from changing_mesh import Mesh, both, restore, role

from p2pmed.mesh.seat_changes import MeshJoin, MeshLeave
from p2pmed.mesh.seats import validator_status
from p2pmed.replica import events
from p2pmed.replica.membership.mesh_founding import Propose
from p2pmed.testing.disk import SimDisk
from p2pmed.testing.simulation import SimNode


def goes_on(mesh: Mesh, *nodes: SimNode) -> None:
    """What these write becomes final at all of them."""
    mesh.write(*nodes)
    before = max(node.height for node in nodes)
    mesh.until(lambda: all(node.height > before for node in nodes))


@both
def test_who_alone_knew_of_a_change_may_fall(engine: str) -> None:
    """Of three seats one is away when a fourth is given; who decides that first falls at once.

    etcd#12359: members that had not applied the change yet elected nobody, though a majority of
    the old ones and of the new ones was there.
    """
    mesh = Mesh(3, engine, learners=1)
    new = mesh.learners[0]
    mesh.join(new)
    back = next(node for node in mesh.seated if engine == "bft" or role(node) == "follower")
    mesh.simulation.crash(back)
    first = next(node for node in mesh.seated if node is not back)
    mesh.change(first, add=(new,))
    mesh.until(lambda: any(node.home and mesh.epoch_of(node) for node in mesh.simulation.nodes))
    [knows] = [node for node in mesh.simulation.nodes if node.home and mesh.epoch_of(node)]
    mesh.simulation.crash(knows)
    mesh.simulation.start(back)
    rest = [node for node in mesh.simulation.nodes if node is not knows]
    mesh.reach(1, *rest)
    goes_on(mesh, *rest)
    mesh.simulation.start(knows)
    mesh.finish()


def log_end(node: SimNode) -> int:
    assert node.home is not None
    assert node.home.engine is not None
    return int(node.home.engine.status()["log_last"])


def test_a_leader_that_orders_its_own_leave_and_is_cut_off_leads_once_more() -> None:
    """Nobody else has that block, so nobody else can win: it leads again until the block is final.

    scylladb#10618: a leader that had made itself a non-voter did not vote for itself.
    """
    mesh = Mesh(2, "raft")
    mesh.settle()
    leaver = next(node for node in mesh.seated if role(node) == "leader")
    other = next(node for node in mesh.seated if node is not leaver)
    end = log_end(leaver)
    mesh.say(leaver, MeshLeave(epoch=0))
    mesh.until(lambda: log_end(leaver) > end)
    mesh.simulation.separate([leaver])
    mesh.simulation.run_for(20_000)
    assert role(leaver) != "leader"
    assert log_end(other) == end
    mesh.simulation.separate()
    mesh.reach(1)
    mesh.until(lambda: mesh.votes(other) and not mesh.votes(leaver))
    mesh.finish()


def test_an_emptied_disk_is_a_voter_that_nobody_knew() -> None:
    """The device is the same, its vote key is another, and until that is ordered it says nothing.

    etcd#21271: a member whose disk was emptied came back under its old id.
    """
    mesh = Mesh(3, "raft")
    mesh.write()
    mesh.settle()
    node, others = mesh.seated[1], (mesh.seated[0], mesh.seated[2])
    old = {validator.vote_key for validator in others[0].home.epoch.validators}
    restore(mesh, node, SimDisk())
    mesh.until(lambda: node.home is not None and node.home.seat is not None)
    assert not mesh.votes(node)
    mesh.reach(1)
    mesh.until(lambda: mesh.votes(node))
    assert node.home is not None
    assert node.home.epoch.validators[node.home.seat or 0].vote_key not in old
    mesh.simulation.crash(others[0])  # its voice counts: two of three decide
    goes_on(mesh, node, others[1])
    mesh.simulation.start(others[0])
    mesh.finish()


@both
def test_all_who_join_at_once_get_a_seat(engine: str) -> None:
    """Three newcomers consent at one moment, and each is given a seat by another device.

    raftify#36: followers that joined at the same time locked the cluster.
    """
    mesh = Mesh(3, engine, learners=3)
    mesh.settle()
    for node in mesh.learners:
        assert node.home is not None
        chain = node.home.chain
        mesh.say(node, MeshJoin(height=chain.height, digest=chain.head_digest))
    mesh.settle()
    home = mesh.seated[0].home
    assert home is not None
    assert {validator_status(home.chain.state, node.key) for node in mesh.learners} == {"willing"}
    for number in range(1, 4):
        waiting = [node for node in mesh.learners if not mesh.votes(node)]
        for by, new in zip(mesh.seated, waiting, strict=False):
            mesh.change(by, add=(new,))
        mesh.reach(number)
        mesh.settle()
    mesh.until(lambda: all(mesh.votes(node) for node in mesh.simulation.nodes))
    mesh.finish()


def test_two_of_five_that_are_gone_for_good_are_replaced() -> None:
    """Where none may lie three are a quorum: they take both seats, and give them to others.

    ipc#951: two of five validators away stopped the chain, and with it every change of them.
    """
    mesh = Mesh(5, "raft", learners=2)
    for node in mesh.learners:
        mesh.join(node)
    gone = [node for node in mesh.seated if role(node) == "follower"][:2]
    rest = [node for node in mesh.simulation.nodes if node not in gone]
    by = next(node for node in mesh.seated if node not in gone)
    for node in gone:
        mesh.simulation.crash(node)
    steps = [{"remove": (node,)} for node in gone] + [{"add": (node,)} for node in mesh.learners]
    for number, step in enumerate(steps, start=1):
        mesh.change(by, **step)
        mesh.reach(number, *rest)
    mesh.until(lambda: all(mesh.votes(node) for node in rest))
    goes_on(mesh, *rest)
    for node in gone:
        mesh.simulation.start(node)
    mesh.finish()


def test_three_of_five_go_on_without_the_others_where_one_may_lie() -> None:
    """Nothing is final any more, nor any change of seats; a successor by people's word is the way
    out, and a device without a seat comes along.

    ipc#951: there was none.
    """
    mesh = Mesh(5, "bft", learners=1)
    mesh.write()
    mesh.settle()
    first, *others = left = mesh.seated[:3]
    height, simulation = first.height, mesh.simulation
    for node in mesh.seated[3:]:
        simulation.crash(node)
    mesh.change(first, remove=tuple(mesh.seated[3:]))
    simulation.run_for(20_000)
    assert (first.height, mesh.epoch_of(first)) == (height, 0)
    word = Propose(
        members=tuple(node.key for node in others),
        engine="bft",
        liars=None,
        name="again",
        patience_ms=30_000,
        successor=True,
    )
    simulation.command(first, lambda request: events.FoundMesh(request, word))
    simulation.run_for(2_000)
    for node in others:
        simulation.command(node, lambda request: events.AcceptOffer(request, first.key))
    rest = (*left, *mesh.learners)
    mesh.until(lambda: all(n.home and n.home.founding.genesis.predecessor for n in rest))
    goes_on(mesh, *rest)


@both
def test_who_was_replaced_is_not_counted_when_the_next_one_falls(engine: str) -> None:
    """One of three is gone and another has its seat; then a second falls, and two go on.

    postgresql-operator#571 and #573: after a unit was replaced, the next failure was the end.
    """
    mesh = Mesh(3, engine, learners=1)
    new = mesh.learners[0]
    mesh.join(new)
    first, second, gone = mesh.seated
    mesh.simulation.crash(gone)
    mesh.change(first, remove=(gone,))
    mesh.reach(1, first, second, new)
    mesh.change(first, add=(new,))
    mesh.reach(2, first, second, new)
    mesh.until(lambda: mesh.votes(new))
    mesh.simulation.crash(second)
    goes_on(mesh, first, new)
    for node in (gone, second):
        mesh.simulation.start(node)
    mesh.finish()


@both
def test_no_device_counts_twice(engine: str) -> None:
    """A second seat for one device is refused, also when it is its own word.

    PySyncObj#131: a node listed itself among its peers, and counted its own voice twice.
    """
    mesh = Mesh(3, engine)
    mesh.settle()
    first = mesh.seated[0]
    mesh.change(first, add=(first,))
    mesh.settle()
    assert mesh.verdicts("mesh.change") == ["seat_taken"]
    assert first.home is not None
    assert len(first.home.epoch.validators) == 3
    mesh.finish()
