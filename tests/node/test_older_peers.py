"""A node talks to this release and the one before, and names the computers that are older."""

from __future__ import annotations

import pytest

from p2pmed.aio import links
from p2pmed.discovery.diagnosis import Probe, diagnose
from p2pmed.medical import Recall
from p2pmed.mesh.outdated_meshes import LISTS, CountyOutdated, OutdatedMesh
from p2pmed.node.status import old_programs
from p2pmed.testing.homes import local_network, until
from p2pmed.transport.proof import OLDEST_SERVED, TOO_OLD, VERSIONS

RECALL = Recall(gtin="09506000134352", lot="L", reason="mould")


def findings(node):
    return {each.code: each for each in node.findings.now()}


def offer(monkeypatch, newest):
    """All nodes of this process speak no channel version after ``newest`` from now on."""
    monkeypatch.setattr("p2pmed.transport.proof.VERSIONS", VERSIONS[:newest])


async def redial(caller, called):
    """End their link, and return why the next dial fails."""
    caller.inner.shell.links.drop(called.key, "the network changed")
    await called.inner.changes.until(lambda: not called.inner.core.links, 10)
    return await caller.inner.shell.finder.attempt(f"127.0.0.1:{called.port}")


async def test_the_release_before_is_served(monkeypatch):
    offer(monkeypatch, OLDEST_SERVED)
    async with local_network("clinic", "pharmacy") as network:
        await network.in_sight()
        await (await network.nodes[0].submit(RECALL)).replicated(1)
        assert not [code for node in network.nodes for code in findings(node) if "too_old" in code]


@pytest.mark.parametrize("newest", [1, OLDEST_SERVED - 1])
async def test_an_older_peer_is_named_until_it_is_updated(monkeypatch, newest):
    async with local_network("clinic", "pharmacy") as network:
        await network.in_sight()
        one, other = network.nodes
        offer(monkeypatch, newest)
        why = await redial(one, other)
        assert why == TOO_OLD
        assert diagnose(Probe(address="", handshake=why)).do == "update it, and keep its home"
        for node, old in ((one, other), (other, one)):
            found = findings(node)
            assert node.desk.describe(old.key).name in found["peer_too_old"].says
            assert "update it, and keep its home" in found["peer_too_old"].do
            assert "refused_by_peers" not in found
            assert not node.inner.core.links
        monkeypatch.undo()
        assert await redial(one, other) == ""
        await (await one.submit(RECALL)).replicated(1)
        assert "peer_too_old" not in {*findings(one), *findings(other)}


async def test_a_far_caller_that_is_too_old_waits_for_its_goodbye_and_then_shows_it(monkeypatch):
    """Told at once, it would pay for a handshake each second. The caller stands for an old one."""
    async with local_network("clinic", "pharmacy") as network:
        await network.in_sight()
        old, new = network.nodes
        served, established = new.inner.shell.links, links.Links._on_established

        def is_newer_there(self, connection, event):
            with monkeypatch.context() as patch:
                patch.setattr(links, "OLDEST_SERVED", VERSIONS[-1] + (self is served))
                established(self, connection, event)

        monkeypatch.setattr(links.Links, "_on_established", is_newer_there)
        monkeypatch.setattr(links, "is_on_lan", lambda host: False)
        monkeypatch.setattr(links, "TOO_OLD_HELD_S", 1.0)
        monkeypatch.setattr(served, "dial", lambda *_, **__: None)
        assert await redial(old, new) == ""
        receipt = await old.submit(RECALL)
        assert (new.key in old.inner.core.links, "peer_too_old" in findings(new)) == (True, True)
        # The finding is there at once; the address book hears of the goodbye in its next step.
        peers = old.service("nearby").peers
        await until(lambda: peers().trying, "an address that is dialled in vain")
        assert {each["why"] for each in peers().trying} == {f"peer: {TOO_OLD}"}
        assert "keep its home" in findings(old)["program_too_old"].do
        assert not new.inner.core.links
        assert new.inner.core.logs.find(receipt.id) is None


async def test_a_county_empties_the_list_for_which_the_release_before_waits(monkeypatch):
    monkeypatch.setattr(old_programs, "LOOK_S", 0.05)
    async with local_network("county") as network:
        (county,) = network.nodes
        await network.found_mesh()
        await county.submit(CountyOutdated((OutdatedMesh(bytes(32), "shan/tam"),)))

        def is_empty():
            row = LISTS.get(county.state(), county.key)
            return row is not None and not row.meshes

        await county.inner.changes.until(is_empty, 10)
        assert is_empty()
