"""A village outlives its only validator, and has as many validators as it asks for."""

import asyncio
from contextlib import AsyncExitStack

from p2pmed.mesh import elections
from p2pmed.mesh.seats import validator_keys
from p2pmed.node.joining.mesh_settlement import WITHDRAWN, Settler
from p2pmed.replica.membership.reconfiguration import VALIDATOR_OFFER
from p2pmed.testing import until
from p2pmed.world import Space
from tests.node.joining.test_machines import Network, Store
from tests.node.joining.test_villages import invite, joined, meet, quick, visit  # noqa: F401


async def test_invited_laptops_recover_into_one_ledger():
    invite("shan", "county", "shan")
    text = invite("shan", "clinic", "shan/mu")
    async with joined("shan") as county, AsyncExitStack() as stack:
        async with joined("east", text) as east:
            west = await stack.enter_async_context(joined("west", text, near=[east]))
            north = await stack.enter_async_context(joined("north", text, near=[east, west]))
            meet(county, east, west, north)
            await (await visit(west))[1].anchored(timeout=90)
            lost, ledger = east.key, east.ledger
        await county.service("itself").revoke(lost, reason="key_compromised")
        await until(lambda: west.ledger == north.ledger != ledger, "one successor", seconds=90)
        for node in (west, north):
            await (await visit(node))[1].anchored(timeout=90)


async def test_offers_beyond_the_seats_start_no_election_and_come_again(tmp_path, monkeypatch):
    """Here four members are a crowd, which would elect three validators."""
    monkeypatch.setattr(elections, "VALIDATORS_DEFAULT", 3)
    validators = Settler._validators
    async with Network(tmp_path, engine="raft", seats=2) as net:
        with monkeypatch.context() as together:  # all have offered before the first is seated
            together.setattr(
                Settler,
                "_validators",
                lambda s, home: None if home.seat is not None else validators(s, home),
            )
            stores = [await net.start(name, Store) for name in "abcd"]
            first = net.nodes["a"]

            def seated():
                return validator_keys(first.inner.core.home.epoch)

            def members():
                home = first.inner.core.home
                return elections.members(home.chain.state, home.epoch)

            await until(lambda: len(members()) == 4, "the offers", seconds=90)
            await asyncio.sleep(2)  # ballots follow a block by a second
            assert (
                elections.turnout(first.state(), first.inner.core.home.epoch, first.desk.now_ms())[
                    0
                ]
                < 2
            )
        await stores[0].add("n")
        await net.seated()
        await until(lambda: len(members()) < 4, "the withdrawals", seconds=90)

        def is_withdrawing(node):
            is_noted = node.desk.disk.get(Space.LOCAL, VALIDATOR_OFFER) == WITHDRAWN
            return is_noted and node.key in members()

        await until(lambda: len({e.status().height for e in net.nodes.values()}) == 1, "one height")
        await until(lambda: not any(map(is_withdrawing, net.nodes.values())), "the last of them")
        gone = []
        for _ in range(2):  # the second free seat needs a device that had withdrawn
            [second] = [e for e in net.nodes.values() if e.key in seated() and e is not first]
            gone.append(second.key)
            await until(lambda e=second: e.inner.core.home.seat is not None, "its own seat")
            # Else it would take this leave for a withdrawal of its own, and offer itself again.
            assert second.desk.disk.get(Space.LOCAL, VALIDATOR_OFFER) != WITHDRAWN
            await second.mesh.leave()
            await until(lambda: len(set(seated()) - set(gone)) == 2, "another", seconds=90)
        assert len(seated()) == 2
