"""A Raft validator knows whether its engine has forgotten votes, without asking the disk again."""

from p2pmed.consensus.interface import Record
from p2pmed.consensus.raft.rows import lost_key
from p2pmed.testing import Simulation


def test_the_disk_is_read_again_only_when_the_engine_notes_a_loss(monkeypatch):
    simulation = Simulation(1)
    node = simulation.add_node("one")
    simulation.found(node, [node], engine="raft")
    assert simulation.run_until(lambda: node.home, 10_000)
    home = node.mesh
    assert not home.has_forgotten
    home.store_records([Record(b"another", b"\x01")])
    with monkeypatch.context() as patch:
        patch.setattr(type(node.disk), "get", None)
        assert not home.has_forgotten
    home.store_records([Record(lost_key(home.epoch.number), b"\x01")])
    assert home.has_forgotten
    assert home.has_forgotten, "it is not forgotten by asking"
