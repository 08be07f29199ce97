"""``node.laptops``: a county enrols laptops over the LAN, by short codes.

The issuing key is open only while the window is. Nothing is written before a laptop confirms the
second code.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

from p2pmed.aio import pairing_sockets as sockets
from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.aio.interfaces import reachable
from p2pmed.aio.threads import in_thread
from p2pmed.app.provisioning.laptops import villages
from p2pmed.app.staff.device_port import staff_of
from p2pmed.discovery.records import format_address
from p2pmed.engine import Instant
from p2pmed.errors import ConfigError, CredentialError, NotFound, P2pmedError, RemoteProtocolError
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.credentials import Role
from p2pmed.identity.enrolment import Request
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.mesh.membership import MEMBER_TABLE, is_revoked, is_withdrawn, member_of
from p2pmed.node.home.setup import issue_answer
from p2pmed.node.joining import issuing_keys
from p2pmed.node.joining.mesh_settlement import Village, own_village
from p2pmed.sentences import say
from p2pmed.system.files import flush_folder
from p2pmed.system.local_time import utc_at
from p2pmed.transport.pairing_protocol import BEGUN_MAX, WRONG_MAX, Exchange, Grant, Stage, Window
from p2pmed.values import Value

if TYPE_CHECKING:
    from aiohttp import web

    from p2pmed.node.ports import OperatorPort

LOOK_S: Final = 0.5

Clerk: TypeAlias = Annotated[
    str,
    Says(name="words", form="secret", file="clerk-file", help="the passphrase for adding laptops"),
]


class Asking(Value, kw_only=True):
    """The laptop that asks. Its own words, until the first code was typed."""

    name: str
    """The name that the laptop gives itself."""
    roles: tuple[str, ...]
    """The roles that it asks for."""
    code: str
    """To be typed at the laptop; empty until its own code was typed here."""
    device: str = ""
    """Its key, in hex."""
    is_namesake: bool = False
    """Whether a known computer has the same name: lists would not tell them apart."""


class Enrolling(Value, kw_only=True):
    """Whether laptops are being added, and how far that is."""

    is_open: bool
    """Whether laptops can ask now."""
    minutes: int = 0
    """Until it closes by itself."""
    addresses: tuple[str, ...] = ()
    """To be typed at a laptop that does not find this one."""
    asking: Asking | None = None
    added: tuple[str, ...] = ()
    """Since it was last opened: each laptop's name and village."""
    villages: tuple[str, ...] = ()
    """Those that have a mesh already."""
    warning: str = ""
    """What the operator should know."""


def _lines(answer: Mapping[str, Any]) -> list[str]:
    lines = [say("added: {0}", each) for each in answer["added"]]
    lines += filter(None, [answer["warning"]])
    applicant = answer["asking"]
    if not answer["is_open"]:
        return [*lines, say("not accepting laptops: `p2pmed laptops open` lets them ask to join")]
    if applicant is None:
        where = ", ".join(answer["addresses"])
        return [*lines, say("accepting laptops for {0} minutes at {1}", answer["minutes"], where)]
    if applicant["code"]:
        return [*lines, say("type this code at {0}: {1}", applicant["name"], applicant["code"])]
    who = f"{applicant['name']} ({', '.join(applicant['roles'])})"
    if applicant["is_namesake"]:
        lines.append(say("another computer has this name already"))
    return [*lines, say("{0} asks to join: `p2pmed laptops accept CODE VILLAGE`", who)]


class Renewed(Value, kw_only=True):
    """A computer's new credential."""

    until: str
    """The day on which it ends, as ``2036-03-01``."""


def _renewed_lines(answer: Mapping[str, Any]) -> list[str]:
    return [
        say("renewed until {0}", answer["until"]),
        say("take the USB drive out and lock it away, then restart this computer"),
    ]


def _now() -> Instant:
    return SystemClock().now()


async def open_issuing_key(node: OperatorPort, passphrase: str) -> CredentialIssuer:
    """Raises ``Locked``, ``ConfigError`` without a key, and ``CredentialError`` if revoked."""
    async with staff_of(node.sessions).guesses.passphrase(issuing_keys.FILE):
        issuer = await in_thread(issuing_keys.open_key, node.sessions.folder, passphrase)
    assert issuer.credential is not None
    if is_withdrawn(node.state(), issuer.key, member_of(issuer.credential)):
        raise CredentialError("the key for adding laptops was revoked")
    return issuer


class Laptops:
    """``node.laptops``: enrol laptops over the LAN; each calls ``p2pmed.pair``."""

    def __init__(self, node: OperatorPort) -> None:
        self._node = node
        self._window: Window | None = None
        self._issuer: CredentialIssuer | None = None
        self._village = ""
        """Of the laptop whose code was accepted last."""
        self._added: list[str] = []
        self._names: dict[bytes, str] = {}
        """Of the laptops that were added, which the ledger may not know yet."""
        self._warning = ""
        self._watching: set[asyncio.Task[None]] = set()

    @property
    def has_key(self) -> bool:
        """Whether this device can add laptops."""
        return bool(issuing_keys.public_half(self._node.sessions.folder))

    @act(ADMIN_ROLES, example="--clerk-file secret.txt", words=_lines, does="Start")
    async def open(self, passphrase: Clerk) -> Enrolling:
        """Let laptops on this network ask to be enrolled, for 15 minutes.

        Raises ``Locked`` for another passphrase than the issuing key's.
        """
        node = self._node
        if not node.inner.shell.links.is_started:
            raise NotFound("no node runs in that home", hint="start one with `p2pmed run`")
        issuer = await open_issuing_key(node, passphrase)
        if self._open_window() is None:
            self.close()
            self._issuer, self._window = issuer, Window(issuer.manifest_raw, _now())
            self._added, self._warning = [], ""
            node.inner.shell.links.pairing = self._serve
            with node.sessions.unattended():  # a task takes the context in which it was made
                task = asyncio.create_task(self._watch(self._window))
            self._watching.add(task)
            task.add_done_callback(self._watching.discard)
        return self.show()

    @act(ALL_STAFF, words=_lines)
    def show(self) -> Enrolling:
        """Which laptop asks to be enrolled, and which were added."""
        window, config = self._open_window(), self._node.desk.settings
        if window is None:
            return Enrolling(is_open=False, added=tuple(self._added), warning=self._warning)
        exchange, applicant = window.current(_now()), None
        if exchange and exchange.request and exchange.stage is not Stage.COMMITTED:
            request = exchange.request
            applicant = Asking(
                name=request.name,
                roles=request.roles,
                code=exchange.code,
                device=request.device_key.hex(),
                is_namesake=self._is_namesake(request),
            )
        links = reachable(config.host, nearby=config.loopback)
        return Enrolling(
            is_open=True,
            minutes=-((_now() - window.ends) // 60_000),
            addresses=tuple(
                format_address(ip, self._node.port) for link in links for ip, _ in link.ipv4
            ),
            asking=applicant,
            added=tuple(self._added),
            villages=tuple(each.name for each in self._villages()),
            warning=self._warning,
        )

    @act(ADMIN_ROLES, example="493817 Mu", words=_lines, does="Sign")
    def accept(
        self,
        code: Annotated[str, Says(help="as the laptop shows it", limit=64)],
        village: Annotated[str, Says(help="its laptops share one mesh", limit=256)],
    ) -> Enrolling:
        """Type the code of the laptop that asks; the answer has the code to type there.

        Raises ``CredentialError`` for a wrong code; the third closes the window.
        """
        window = self._open_window()
        exchange = window.current(_now()) if window else None
        if exchange is None or exchange.request is None or exchange.stage is not Stage.COMPARING:
            raise NotFound("no laptop is waiting to be added")
        if not set(exchange.request.roles) <= set(issuing_keys.ROLES):
            exchange.end()
            raise ConfigError(
                "only clinics and pharmacies can be added with a code",
                hint="others need the authority: `p2pmed network answer`",
            )
        name = villages.place_name(village)
        known = {each.name.casefold(): each.name for each in self._villages()}
        if name.casefold() not in known and not self.is_county:
            raise ConfigError(say("this clinic can add laptops only to {0}", *known.values()))
        try:
            exchange.accept(code)
        finally:
            self._open_window()
        self._village = known.get(name.casefold(), name)
        return self.show()

    @act(ADMIN_ROLES, words=_lines, does="Stop")
    def refuse(self) -> Enrolling:
        """Send away the laptop that asks, so that the next one has its turn."""
        if self._window and self._window.exchange:
            self._window.exchange.end()
        return self.show()

    @act(ADMIN_ROLES, words=_lines, does="Stop")
    def close(self) -> Enrolling:
        """Stop accepting laptops, and lock the issuing key."""
        window, self._window, self._issuer = self._window, None, None
        self._node.inner.shell.links.pairing = None
        if window and window.exchange:
            window.exchange.end()
        return self.show()

    @act(ADMIN_ROLES, example="--wait 10", does="Withdraw")
    async def revoke(self) -> Receipt:
        """Revoke the issuing key; laptops that have written in a ledger stay members."""
        home = self._node.sessions.folder
        if not (key := issuing_keys.public_half(home)):
            raise issuing_keys.no_key()
        self.close()
        receipt = await self._node.submit(
            Revocation(key, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, "")
        )
        (home / issuing_keys.FILE).unlink()
        flush_folder(home)
        return receipt

    @act(ADMIN_ROLES, example="--clerk-file secret.txt", words=_renewed_lines, does="Sign")
    async def renew(self, passphrase: Clerk) -> Renewed:
        """Renew this computer's credential with the stick that has the network's key.

        It counts from the next start. Raises ``Locked`` for another passphrase than the stick's.
        """
        node = self._node
        async with staff_of(node.sessions).guesses.passphrase(issuing_keys.FILE):
            own = await in_thread(
                issuing_keys.renew_own, node.sessions.folder, node.keys, passphrase
            )
        return Renewed(until=utc_at(own.not_after // 1_000 * 1_000).date().isoformat())

    async def keep(self) -> None:
        """Background task: close the window with the node."""
        try:
            await asyncio.Event().wait()
        finally:
            self.close()
            await asyncio.gather(*self._watching, return_exceptions=True)

    def _open_window(self) -> Window | None:
        """The window; one that has reached a limit is closed first."""
        window = self._window
        if window is not None and not window.is_open(_now()):
            if window.wrong >= WRONG_MAX or window.begun >= BEGUN_MAX:
                self._warning = say(
                    "stopped accepting laptops, because three wrong codes were typed "
                    "or 20 laptops asked to join"
                )
            self.close()
        return self._window

    async def _watch(self, window: Window) -> None:
        """Announce the window while it is open."""
        config, announcing = self._node.desk.settings, []
        if config.discovery:
            work = sockets.announce(config.host, self._node.port, nearby=config.loopback)
            announcing.append(asyncio.create_task(work))
        try:
            while self._open_window() is window:  # noqa: ASYNC110 (a core has no events)
                await asyncio.sleep(LOOK_S)
        finally:
            for task in announcing:
                task.cancel()
            await asyncio.gather(*announcing, return_exceptions=True)

    async def _serve(self, request: web.Request, admit: Callable[[], None]) -> web.StreamResponse:
        """One laptop's connection; the accept gate counts it until it has revealed its value."""
        assert self._window is not None
        exchange = Exchange(self._window, SystemEntropy())
        socket = await sockets.accepted(request)
        hanging_up = asyncio.create_task(_hang_up(socket, exchange))
        try:
            with suppress(ConnectionError, RemoteProtocolError):
                while exchange.stage is not Stage.OVER:
                    frame = await sockets.next_frame(socket)
                    replies = exchange.receive(frame, _now(), SystemClock().wall_ms())
                    if exchange.stage is Stage.COMPARING:
                        admit()
                    elif exchange.stage is Stage.CONFIRMED:
                        replies = self._granted(exchange)
                    for reply in replies:
                        await socket.send_bytes(reply)
        finally:
            exchange.end()
            hanging_up.cancel()
            await socket.close()
        return socket

    def _granted(self, exchange: Exchange) -> list[bytes]:
        assert exchange.request is not None
        try:
            return [exchange.grant(self._issue(exchange.request))]
        except P2pmedError as error:
            self._warning = error.with_hint
            exchange.end()
            return []

    def _issue(self, request: Request) -> Grant:
        assert self._issuer is not None
        home, place = self._node.sessions.folder, self._place()
        if self.is_county:
            place = f"{place}/{self._village}".removeprefix("/")
        answer = issue_answer(self._issuer, home, request, place=place)
        village = next((each for each in self._villages() if each.name == self._village), None)
        if village is None:
            village = Village(self._village, request.device_key)
            villages.note_village(home, village)
        self._added.append(f"{request.name} ({village.name})")
        self._names[request.device_key] = request.name
        return Grant(answer, village.name, village.founder)

    def _is_namesake(self, request: Request) -> bool:
        state = self._node.state()
        names = {key: row.name for key, row in MEMBER_TABLE.scan(state)} | self._names
        return any(
            key != request.device_key and not is_revoked(state, key)
            for key, name in names.items()
            if name.casefold() == request.name.casefold()
        )

    def _villages(self) -> list[Village]:
        if self.is_county:
            return villages.known_villages(self._node, self._place())
        own = own_village(self._node.sessions.folder)
        return [own or Village(self._place().rpartition("/")[2] or "mesh", self._node.key)]

    def _place(self) -> str:
        return issuing_keys.own_credential(self._node.sessions.folder).place

    @property
    def is_county(self) -> bool:
        """Whether it can begin villages; a clinic that began alone adds laptops to its own."""
        roles = issuing_keys.own_credential(self._node.sessions.folder).roles
        return Role.COUNTY in roles or set(roles).isdisjoint(issuing_keys.ROLES)


async def _hang_up(socket: web.WebSocketResponse, exchange: Exchange) -> None:
    """Close the connection of an exchange that was ended from outside, or took too long."""
    while exchange.stage is not Stage.OVER and _now() < exchange.ends:  # noqa: ASYNC110 (a core has no events)
        await asyncio.sleep(LOOK_S)
    await socket.close()
