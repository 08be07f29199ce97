"""A county adopts villages that began networks of their own.

Every signature and sealed record names its network, so such a village cannot change networks and
keep its history. The county comes to it instead: it joins the village's network by an invitation,
with a second home in ``adopted/<name>``, and runs that beside its own. There it is an ordinary
county's office. Its hospital is a further member, because a hospital at the village's own place
would be one facility with the first clinic. The village's keys get no power in the county's
network. What passes between the networks is in ``spec/adoption.md``.

In a mesh without medicine the one home has none either, and follows that mesh's own ledger.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager, suppress
from contextvars import Context
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.aio.threads import in_thread
from p2pmed.discovery.events import Source
from p2pmed.discovery.records import format_address
from p2pmed.errors import ConfigError, Invalid, Locked, P2pmedError
from p2pmed.functions.desk import Adoptee
from p2pmed.functions.hooks import load
from p2pmed.functions.typed_lookups import own_place
from p2pmed.identity.roles import Role
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.node.home.config import Config, read_config
from p2pmed.node.home.kinds import has_medicine
from p2pmed.node.hosting import bundled
from p2pmed.replica.county_sync.anchors.followed_mesh import is_following_county
from p2pmed.replica.maintenance.findings import failure
from p2pmed.sentences import say
from p2pmed.storage.home import HomeFile, read_home
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.node.joining.invitations import Invitation
    from p2pmed.node.ports import OperatorPort

AdoptedNodes: TypeAlias = dict[str, Any]
"""By village, the county's ``Node`` there; ``Meshes.adopted`` gives programs that type."""

FOLDER: Final = "adopted"
"""In a county's home: one home for each adopted village."""
HOSPITAL: Final = ".hospital"
"""After a village's name: the home of the county's hospital there."""
LOOK_S: Final = 1.0
AGAIN_S: Final = 30.0
"""Before a home that failed is opened again."""


def adopted_homes(county: Path) -> list[Path]:
    """The folders of a county's homes in its adopted villages."""
    return sorted(each.parent for each in (county / FOLDER).glob(f"*/{HomeFile.KEYSTORE}"))


class Adoptions:
    """The homes of one county node in its adopted villages; ``opener`` opens one like the node."""

    def __init__(
        self,
        node: OperatorPort,
        passphrase: str,
        opener: Callable[..., AbstractAsyncContextManager[OperatorPort]],
    ) -> None:
        self.nodes: AdoptedNodes = {}
        """Those that run, by name."""
        self.facilities: dict[str, dict[str, Adoptee]] = {}
        """Of each village, running or not: its facilities by their places in the county."""
        self.around: Callable[[Any], AbstractAsyncContextManager[int]] | None = None
        """A block that each enters once this is set, which serves its pages on a port."""
        self.pages: dict[str, int] = {}
        self._node = node
        self._folder = node.sessions.folder / FOLDER
        self.passphrase = passphrase
        """Starts the county's node, and so each of these homes."""
        self._opener = opener
        self._tasks: asyncio.TaskGroup | None = None
        self._opened: dict[str, asyncio.Future[P2pmedError | None]] = {}
        self._adopting = asyncio.Lock()

    async def adopt(self, text: str, name: str, port: int) -> Path:
        """Make the homes for the village of an invitation, and run them if the node is running."""
        from p2pmed.storage.home_folders import delete

        async with self._adopting:
            made = await in_thread(self._make, text, name, port)
            for at, (home, is_new) in enumerate(made):
                if self._tasks is None or home.name in self.nodes:
                    continue
                if error := await asyncio.shield(self._start(home.name, once=is_new)):
                    for each in (each for each, is_new in made[at:] if is_new):
                        await in_thread(delete, each)
                    raise error
        return made[0][0]

    def offices(self) -> AdoptedNodes:
        """The running homes that are a village's county."""
        return {name: each for name, each in self.nodes.items() if not name.endswith(HOSPITAL)}

    def with_medicine(self) -> AdoptedNodes:
        """The running homes in villages that have patients."""
        return {name: each for name, each in self.nodes.items() if each.has_medicine}

    def medical_offices(self) -> AdoptedNodes:
        """Those of them that are a village's county."""
        return {name: each for name, each in self.offices().items() if each.has_medicine}

    def _make(self, text: str, name: str, port: int) -> list[tuple[Path, bool]]:
        from p2pmed.node.joining.invitations import newcomer_home, read_invitation
        from p2pmed.node.joining.issuing_keys import own_credential
        from p2pmed.node.joining.mesh_settlement import ANYBODY

        invited, own = read_invitation(text), own_credential(self._folder.parent)
        if Role.COUNTY not in own.roles:
            raise Invalid("only a county adopts a village")
        load(bundled.MUST_ALLOW_ADOPTION)(self._folder.parent, self.passphrase)
        if invited.issuer.network_id == own.network:
            raise Invalid("this village is in the county's network already")
        if Role.COUNTY not in invited.credential.delegate:
            raise Invalid(
                "this invitation is not for a county",
                hint="at the village's first device: p2pmed invite FOLDER --role county",
            )
        known = (e for e in self.homes() if own_credential(e).network == invited.issuer.network_id)
        office = next(known, self._folder / self._free_name(name, invited)).with_suffix("")
        homes = {Role.COUNTY: office, Role.HOSPITAL: office.with_suffix(HOSPITAL)}
        config = self._reaching(Config(port=port, calendar=self._node.desk.settings.calendar))
        made = []
        if is_following_county(invited.credential.roles):
            if is_new := office not in self.homes():
                newcomer_home(office, invited, own.name, self.passphrase, config=config)
            return [(office, is_new)]
        for role in (each for each in homes if each in own.roles):
            made.append((home := homes[role], is_new := home not in self.homes()))
            if is_new:
                newcomer_home(home, invited, own.name, self.passphrase, config=config, role=role)
            if invited.founder == ANYBODY:
                invited = replace(invited, founder=own_credential(office).subject)
            config = replace(config, port=0)
        return made

    def _reaching(self, config: Config) -> Config:
        """These settings, listening and looking for peers no further than the county's node."""
        own = self._node.inner.shell.config
        config = replace(config, mesh=replace(config.mesh, quiet_ms=own.mesh.quiet_ms))
        return replace(config, host=own.host, discovery=own.discovery, loopback=own.loopback)

    def _free_name(self, wanted: str, invited: Invitation) -> str:
        first = invited.issuer.manifest.name.removeprefix("network of ")
        name = re.sub(r"[\W_]+", "-", wanted or first)[:24].strip("-").lower()
        is_taken = not name or (self._folder / name) in self.homes()
        return f"{name}-{invited.issuer.network_id.hex()[:8]}".lstrip("-") if is_taken else name

    def homes(self) -> list[Path]:
        """The folder of each, running or not."""
        return adopted_homes(self._folder.parent)

    # --- the county's passphrase and people -------------------------------------------------

    async def make_spares(self) -> None:
        """Before the county's passphrase changes: keep spare keys of each home that it opens."""
        for home in self.homes():
            with suppress(Locked):
                await in_thread(self._spare(home).make, self.passphrase)

    async def follow(self, passphrase: str) -> None:
        """Give each home the county's new passphrase; what a crash leaves, the next start does."""
        self.passphrase = passphrase
        for home in self.homes():
            await in_thread(self._spare(home).set_passphrase, passphrase)

    def _spare(self, home: Path) -> Any:
        return load(bundled.SPARE_KEYS)(home, self._node.keys.signing_seed)

    @asynccontextmanager
    async def _open(self, home: Path, config: Config) -> AsyncIterator[OperatorPort]:
        spare, county = self._spare(home), self._node.sessions
        opening = partial(self._opener, home, passphrase=self.passphrase, config=config)
        async with AsyncExitStack() as stack:
            await in_thread(spare.make, self.passphrase)
            try:
                node = await stack.enter_async_context(opening())
            except Locked:
                await in_thread(spare.set_passphrase, self.passphrase)
                node = await stack.enter_async_context(opening())
            share = load(bundled.SHARE_STAFF)
            stack.enter_context(share(node.sessions, county, spare, lambda: self.passphrase))
            yield node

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
                for home in self.homes():
                    self._start(home.name)
            finally:
                started.set()
            await asyncio.Event().wait()

    def _start(self, name: str, *, once: bool = False) -> asyncio.Future[P2pmedError | None]:
        """Its result is the error with which the home's first opening failed, if it did."""
        if name not in self._opened:
            assert self._tasks is not None
            self._opened[name] = asyncio.get_running_loop().create_future()
            running = self._run(name, self._opened[name], once=once)
            self._tasks.create_task(running, context=Context())  # not as the user who adopts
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
                self._list(name, {})
            await asyncio.sleep(AGAIN_S)

    async def _live(self, name: str, opened: asyncio.Future[P2pmedError | None]) -> None:
        home = self._folder / name
        config = self._reaching(read_config(read_home(home, HomeFile.CONFIG)))
        async with self._open(home, config) as node, AsyncExitStack() as stack:
            self.nodes[name] = node
            self._node.inner.changes.announce()
            self._node.findings.report(f"{FOLDER} {name}", None)
            stack.callback(self.nodes.pop, name)
            stack.callback(self.pages.pop, name, None)
            was_open = node.sessions.unlocked
            while True:
                node.inner.refuse_if_stopped()
                if node.has_medicine:
                    if self.around is not None and name not in self.pages:
                        self.pages[name] = await stack.enter_async_context(self.around(node))
                    was_open = await self._attend(name, node, config, was_open=was_open)
                if not opened.done():
                    opened.set_result(None)
                await asyncio.sleep(LOOK_S)

    async def _attend(
        self, name: str, node: OperatorPort, config: Config, *, was_open: bool
    ) -> bool:
        """List an office's facilities, or lead a hospital to its office; as ``_follow_lock``."""
        if (office := self.nodes.get(name.removesuffix(HOSPITAL))) is node:
            self._list(name, self._facilities(name, node))
            return await self._follow_lock(node, was_open=was_open)
        if office and office.key not in node.inner.core.links:
            host = config.host if config.host.strip("0.:") else "127.0.0.1"
            node.inner.shell.hint(format_address(host, office.port), Source.TYPED)
        return was_open

    async def _follow_lock(self, office: OperatorPort, *, was_open: bool) -> bool:
        """Keep an office unlocked while the county is, whose totals need the village's reports."""
        if is_open := self._node.sessions.unlocked:
            if not was_open and not office.sessions.unlocked:
                await office.sessions._unlock_default(self.passphrase)
            office.sessions.touch()
        elif was_open:
            office.sessions.lock()
        return is_open

    def _list(self, name: str, found: dict[str, Adoptee]) -> None:
        """A village of which nothing is known stays listed, so that totals say it is missing."""
        if not name.endswith(HOSPITAL) and has_medicine(self._folder / name):
            self.facilities[name] = found or {self._place(name): Adoptee()}

    def _place(self, name: str, below: str = "") -> str:
        return "/".join(filter(None, (own_place(self._node.desk), FOLDER, name, below)))

    def _facilities(self, name: str, home: OperatorPort) -> dict[str, Adoptee]:
        """The members of a village, by place, but for the county's own homes."""
        own, found = member(home.state(), home.key), {}
        for key, row in sorted(
            MEMBER_TABLE.scan(home.state()), key=lambda each: not each[1].revoked
        ):
            if own and row.issuer != own.issuer and not CARE_ROLES.isdisjoint(row.roles):
                place = self._place(name, row.place.removeprefix(own.place).strip("/"))
                treats = not row.revoked and bool({Role.CLINIC, Role.HOSPITAL} & {*row.roles})
                found[place] = Adoptee(home.desk, row.place, b"" if row.revoked else key, treats)
        return found
