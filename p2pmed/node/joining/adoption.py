"""A county adopts villages that began networks of their own.

Every signature and sealed record names its network, so such a village cannot change networks and
keep its history. The county comes to it instead: it joins the village's network by an invitation,
with a second home in ``adopted/<name>``, and runs that beside its own. There it is an ordinary
county. The village's keys get no power in the county's network, and nothing passes from one
network to the other but the county's notices, such as recalls, and which packs both have handed
out. ``spec/adoption.md``.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.aio.threads import in_thread
from p2pmed.errors import ConfigError, Invalid, P2pmedError
from p2pmed.identity.credentials import covers
from p2pmed.identity.roles import Role
from p2pmed.kinds.registry import Member
from p2pmed.kinds.roles import OVERSEERS
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.lane import is_anchor_log
from p2pmed.ledger.transaction import Entry, LaneKey
from p2pmed.mesh.membership import member
from p2pmed.node.core.findings import failure
from p2pmed.node.home.config import Config, read_config
from p2pmed.sentences import say
from p2pmed.storage.home import HomeFile, read_home
from p2pmed.values import replace
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.joining.invitations import Invitation
    from p2pmed.node.node import Node

AdoptedNodes: TypeAlias = "dict[str, Node]"

FOLDER: Final = "adopted"
"""In a county's home: one home for each adopted village."""
REPEATED: Final = b"repeated"
"""Row of ``Space.LOCAL`` in such a home, before the id of a notice that was written again there."""
LOOK_S: Final = 1.0
AGAIN_S: Final = 30.0
"""Before a home that failed is opened again."""


class Adoptions:
    """The homes of one county node in its adopted villages; ``opener`` opens one like the node."""

    def __init__(
        self, node: Node, passphrase: str, opener: Callable[..., AbstractAsyncContextManager[Node]]
    ) -> None:
        self.nodes: AdoptedNodes = {}
        """Those that run, by name."""
        self.around: Callable[[Node], AbstractAsyncContextManager[object]] | None = None
        """A block that each enters once this is set, for a program that serves their pages."""
        self._node = node
        self._folder = node.sessions.folder / FOLDER
        self._passphrase = passphrase
        self._opener = opener
        self._tasks: asyncio.TaskGroup | None = None
        self._opened: dict[str, asyncio.Future[P2pmedError | None]] = {}
        self._adopting = asyncio.Lock()
        self._notices: list[Entry] = []
        self._read: dict[LaneKey, int] = {}
        self._height: tuple[bytes, int] = b"", -1

    async def adopt(self, text: str, name: str, port: int) -> Path:
        """Make the home for the village of an invitation, and run it if the node is running."""
        from p2pmed.node.joining.folders import delete

        async with self._adopting:
            home, is_new = await in_thread(self._make, text, name, port)
            if self._tasks is not None and home.name not in self.nodes:
                error = await asyncio.shield(self._start(home.name, once=is_new))
                if error is not None:
                    if is_new:
                        await in_thread(delete, home)
                    raise error
        return home

    def all_running(self) -> list[Node]:
        """The county's node and those in its villages; none unless it has some, and all run."""
        is_whole = self.nodes and len(self.nodes) == len(self._opened)
        return [self._node, *self.nodes.values()] if is_whole else []

    def _make(self, text: str, name: str, port: int) -> tuple[Path, bool]:
        from p2pmed.node.joining.invitations import newcomer_home, read_invitation
        from p2pmed.node.laptops.issuing import own_credential

        invited, own = read_invitation(text), own_credential(self._folder.parent)
        if Role.COUNTY not in own.roles:
            raise Invalid("only a county adopts a village")
        if invited.issuer.network_id == own.network:
            raise Invalid("this village is in the county's network already")
        if Role.COUNTY not in invited.credential.delegate:
            raise Invalid(
                "this invitation is not for a county",
                hint="at the village's first device: p2pmed invite FOLDER --role county",
            )
        for home in self._homes():
            if own_credential(home).network == invited.issuer.network_id:
                return home, False
        home = self._folder / self._free_name(name, invited)
        county = self._node.inner.shell.config
        config = self._reaching(Config(port=port, calendar=county.calendar))
        newcomer_home(home, invited, own.name, self._passphrase, config=config)
        return home, True

    def _reaching(self, config: Config) -> Config:
        """These settings, listening and looking for peers no further than the county's node."""
        own = self._node.inner.shell.config
        return replace(config, host=own.host, discovery=own.discovery, loopback=own.loopback)

    def _free_name(self, wanted: str, invited: Invitation) -> str:
        first = invited.issuer.manifest.name.removeprefix("network of ")
        name = re.sub(r"[\W_]+", "-", wanted or first)[:24].strip("-").lower()
        is_taken = not name or (self._folder / name) in self._homes()
        return f"{name}-{invited.issuer.network_id.hex()[:8]}".lstrip("-") if is_taken else name

    def _homes(self) -> list[Path]:
        return sorted(each.parent for each in self._folder.glob(f"*/{HomeFile.KEYSTORE}"))

    # --- running them -----------------------------------------------------------------------

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Run every adopted village's home within the block; they are open when it begins."""
        keeping = asyncio.create_task(self._keep(started := asyncio.Event()))
        try:
            await started.wait()
            await asyncio.gather(*map(asyncio.shield, self._opened.values()))
            yield
        finally:
            self._tasks = None
            keeping.cancel()
            await asyncio.gather(keeping, return_exceptions=True)

    async def _keep(self, started: asyncio.Event) -> None:
        async with asyncio.TaskGroup() as self._tasks:
            try:
                for home in self._homes():
                    self._start(home.name)
            finally:
                started.set()
            await asyncio.Event().wait()

    def _start(self, name: str, *, once: bool = False) -> asyncio.Future[P2pmedError | None]:
        """Its result is the error with which the home's first opening failed, if it did."""
        if name not in self._opened:
            assert self._tasks is not None
            self._opened[name] = asyncio.get_running_loop().create_future()
            self._tasks.create_task(self._run(name, self._opened[name], once=once))
        return self._opened[name]

    async def _run(
        self, name: str, opened: asyncio.Future[P2pmedError | None], *, once: bool
    ) -> None:
        """A home that fails must stop neither the county nor another village."""
        while True:
            try:
                await self._live(name, opened)
            except Exception as error:
                why = error if isinstance(error, P2pmedError) else ConfigError(type(error).__name__)
                what = say("the home in {0} does not run", f"{FOLDER}/{name}")
                self._node.findings.report(
                    f"{FOLDER} {name}", failure("villages", "adopted_stopped", what, why)
                )
                if not opened.done():
                    opened.set_result(why)
                    if once:
                        del self._opened[name]
                        return
            await asyncio.sleep(AGAIN_S)

    async def _live(self, name: str, opened: asyncio.Future[P2pmedError | None]) -> None:
        home = self._folder / name
        config = self._reaching(read_config(read_home(home, HomeFile.CONFIG)))
        opening = self._opener(home, passphrase=self._passphrase, config=config)
        async with opening as node, AsyncExitStack() as stack:
            self.nodes[name] = node
            self._node.findings.report(f"{FOLDER} {name}", None)
            if not opened.done():
                opened.set_result(None)
            stack.callback(self.nodes.pop, name)
            done, is_served = 0, False
            while True:
                node.inner.refuse_if_stopped()
                if self.around is not None and not is_served:
                    await stack.enter_async_context(self.around(node))
                    is_served = True
                self._collect()
                for entry in self._notices[done:] if node.ledger else ():
                    await self._repeat(entry, node)
                    done += 1
                await asyncio.sleep(LOOK_S)

    # --- the county's notices ---------------------------------------------------------------

    async def _repeat(self, entry: Entry, village: Node) -> None:
        row, body = REPEATED + entry.id, self._node.body(entry)
        if body is not None and village.desk.disk.get(Space.LOCAL, row) is None:
            with village.sessions.unattended():
                await village.submit_drafts([Draft(body=body)], local=lambda ids: [(row, b"")])

    def _collect(self) -> None:
        """Note the notices that the county's ledger has applied since the last look."""
        replica = self._node.inner.replica
        home, found = replica.home, list[Entry]()
        if home is None or self._height == (home.ledger, home.chain.height):
            return
        self._height = home.ledger, home.chain.height
        for lane, _ in replica.logs.frontier():
            start, end = self._read.get(lane, 0), home.chain.ordered_next(lane)
            if start == end or is_anchor_log(lane):
                continue
            self._read[lane], author = end, member(home.chain.state, lane.author)
            kinds = self._binding(author) if author else ()
            for entry in replica.logs.of_kinds(lane, start, end, kinds) if kinds else ():
                verdict = home.chain.verdict_of(entry)
                found += [entry] if verdict and verdict.applied else []
        self._notices += sorted(found, key=lambda entry: entry.envelope.hlc)

    def _binding(self, author: Member) -> list[str]:
        """The notices that hold in the whole county if ``author`` writes them."""
        node, roles = self._node, author.roles
        is_above = covers(author.place, node.desk.describe(node.key).place or "")
        names = [name for each in node.applications for name in each.notices(is_above=is_above)]
        if not OVERSEERS.isdisjoint(roles):
            return names
        kinds = (each for each in node.inner.replica.registry if each.name in names)
        return [each.name for each in kinds if each.everywhere and not each.roles.isdisjoint(roles)]
