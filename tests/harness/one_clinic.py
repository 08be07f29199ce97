"""Laptops that are enrolled in each way, and the steps that make them one clinic."""

from __future__ import annotations

from contextlib import AsyncExitStack, asynccontextmanager

from homes import PASSPHRASE

import p2pmed
from p2pmed.ledger.author_log import is_copy_log
from p2pmed.node.home.config import Config, MeshPolicy
from p2pmed.node.joining.invitations import newcomer_home, read_invitation
from p2pmed.node.node import open_node

WAYS = ("one place", "own places", "invited")
"""Pairing gives a village's laptops one place; ``init`` gives any; kits and ``join`` invite."""


class Laptops:
    """Opens laptops of one village, and carries their entries to each other."""

    def __init__(self, way, opened_at, meet, authority, folder, stack):
        self._way, self._opened_at, self._meet = way, opened_at, meet
        self._authority, self._folder, self._stack = authority, folder, stack

    async def open(self, name, village="shan/mu", folder=""):
        if self._way != "invited":
            place = village if self._way == "one place" else f"{village}-{name.lower()}"
            return await self._opened_at(name, "clinic", place)
        text = p2pmed.invite(self._authority, role="clinic", place=village, passphrase=PASSPHRASE)
        config, home = Config(mesh=MeshPolicy(own_part=True)), self._folder / (folder or name)
        newcomer_home(home, read_invitation(text), name, PASSPHRASE, config=config)
        opening = open_node(home, passphrase=PASSPHRASE, network=False)
        return await self._stack.enter_async_context(opening)

    async def sync(self, *nodes):
        """Let them meet, and do their background work, until that writes nothing more."""
        while True:
            before = list(map(_written, nodes))  # a background task may write during the meeting
            await self._meet(*nodes)
            for each in nodes:
                await each.facility.settle()
                await each.consent.turning.run()
            if before == list(map(_written, nodes)):
                return

    async def admit(self, host, newcomer, *others):
        await self.sync(host, newcomer, *others)
        await newcomer.facility.join(place_of(host))
        await self.sync(host, newcomer, *others)
        await host.facility.admit(newcomer.key)
        await self.sync(host, newcomer, *others)


def _written(node):
    """How long a node's own logs are, but for that of its copies, which each meeting lengthens."""
    ends = node.desk.logs.frontier()
    return {log: end for log, end in ends if log.author == node.key and not is_copy_log(log)}


@asynccontextmanager
async def laptops_of(way, opened_at, meet, authority, folder):
    async with AsyncExitStack() as stack:
        yield Laptops(way, opened_at, meet, authority, folder, stack)


def place_of(node):
    return node.desk.describe(node.key).place
