"""A Raft leader hands over when it is asked to, and when it is closed."""

import pytest

import p2pmed
from p2pmed.testing import until
from tests.node.joining.test_machines import Network, Store


def leaders(net):
    return [name for name, node in net.nodes.items() if node.inner.replica.home.leads]


def term(node):
    return node.inner.replica.home.engine.status()["term"]


async def test_the_lead_goes_to_the_named_validator_and_on_when_that_closes(tmp_path):
    async with Network(tmp_path, engine="raft", seats=3) as net:
        stores = {name: await net.start(name, Store) for name in "abc"}
        await net.seated()
        for store in stores.values():
            await store.add("n")
        (first,) = leaders(net)
        second, third = (name for name in "abc" if name != first)
        for asker, name in ((second, third), (first, first)):  # neither asker leads
            assert await net.nodes[asker].mesh.hand_over(net.nodes[name].key)
            assert leaders(net) == [name]
        with pytest.raises(p2pmed.NotFound):
            await net.nodes[first].mesh.hand_over(bytes(32))
        assert await net.nodes[first].mesh.hand_over(net.nodes[second].key)
        assert (leaders(net), await stores[first].add("n")) == ([second], 4)
        closing, before = net.nodes[second].inner.replica.home, term(net.nodes[second])
        await net.stop(second)
        assert closing.engine.status()["term"] == before + 1, "it heard of the election itself"
        await until(lambda: leaders(net), "a leader")
        assert await stores[third].add("n") == 5
