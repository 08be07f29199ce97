"""``pair``: a new laptop asks a county on the LAN for its credential.

Rule: a laptop tries again by itself only before it has revealed its random value. After that each
new try would be one more guess for a relay, so a person must ask for it.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path
from typing import Final

from p2pmed.aio import pairing_sockets as sockets
from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.aio.threads import in_thread
from p2pmed.discovery.records import format_address, parse_address
from p2pmed.errors import ConfigError, Conflict, CredentialError, RemoteProtocolError
from p2pmed.identity.credentials import Credential
from p2pmed.identity.enrolment import request_bytes
from p2pmed.identity.manifest import open_manifest
from p2pmed.limits import HANDSHAKE_MS_MAX
from p2pmed.node.home.config import DEFAULT_PORT, read_config
from p2pmed.node.home.setup import load_keys, request_text
from p2pmed.node.joining.issuing_keys import enrol_as_granted
from p2pmed.node.joining.mesh_settlement import Village, belong
from p2pmed.sentences import say
from p2pmed.storage.home import HomeFile, read_home
from p2pmed.transport.pairing_protocol import Newcomer, Reason, Stage

AGAIN_S: Final = 1.0
GRANT_S: Final = 30.0
CLOCKS_APART_MS_MAX: Final = 3_600_000


class Pairing:
    """A laptop's enrolment at a county, waiting for both sides to confirm their codes."""

    def __init__(
        self, home: Path, passphrase: str, core: Newcomer, socket: sockets.Socket, peer: str
    ) -> None:
        assert core.offer is not None
        self._home, self._passphrase, self._peer = home, passphrase, peer
        self._core, self._socket = core, socket
        self.code = core.code
        """Six digits to show; the county's clerk types them."""
        self.network = open_manifest(core.offer.manifest)[0].name
        """The name that the other side claims; only the second code proves it."""
        self._reading = asyncio.create_task(self._read())

    @property
    def is_over(self) -> bool:
        """Whether it has ended: done, refused, too late, or after three wrong codes."""
        return self._core.stage is Stage.OVER or self._reading.done()

    async def confirm(self, code: str) -> Credential:
        """Type the code that the county shows, and enrol the home.

        Raises ``CredentialError`` for a wrong code, which may be typed again twice, and
        ``ConfigError`` if the county has ended the exchange. The home is then unchanged.
        """
        if self.is_over or self._core.stage is not Stage.COMPARING:
            raise ended()
        frame = self._core.confirm(code)
        with suppress(ConnectionError):
            await self._socket.send_bytes(frame)
        await asyncio.wait([self._reading], timeout=GRANT_S)
        if (grant := self._core.grant) is None:
            self._reading.cancel()
            raise ended()

        def write() -> Credential:
            belong(self._home, Village(grant.village, grant.founder), peer=self._peer)
            return enrol_as_granted(self._home, grant.answer, self._passphrase)

        return await in_thread(write)

    async def _read(self) -> None:
        """Wait for the one message that is still to come; reading also answers pings."""
        with suppress(ConnectionError, RemoteProtocolError):
            self._core.receive(await sockets.next_frame(self._socket))


def ended() -> Conflict:
    """Why a code comes too late."""
    return Conflict(
        "adding this laptop has timed out or was stopped, and nothing was changed", hint="ask again"
    )


@asynccontextmanager
async def pair(
    folder: str | Path, passphrase: str, *, address: str = "", patience_s: float = 300
) -> AsyncIterator[Pairing]:
    """Ask a county on the LAN to enrol the new home in ``folder``, which ``init_home`` made.

    Show ``code``, and pass the county's code to ``confirm`` within the block. The county is found
    by mDNS, or at ``address``; ``patience_s`` is how long to wait for it and for this laptop's
    turn. Raises ``ConfigError`` and ``Locked``.
    """
    home = Path(folder)
    if (home / HomeFile.CHAIN).exists():
        raise Conflict(say("{0} has already been added", home))
    peer = format_address(*parse_address(address, default_port=DEFAULT_PORT)) if address else ""
    await in_thread(load_keys, home, passphrase)
    request = request_bytes(request_text(home))
    async with AsyncExitStack() as stack:
        core, socket = await _wait_for_offer(stack, home, request, peer, patience_s)
        assert core.offer is not None
        if abs(core.offer.time_ms - SystemClock().wall_ms()) > CLOCKS_APART_MS_MAX:
            raise ConfigError(
                "the two computers' clocks are more than an hour apart",
                hint="correct the date, time and time zone on whichever computer is wrong",
            )
        pairing = Pairing(home, passphrase, core, socket, peer)
        try:
            yield pairing
        finally:
            pairing._reading.cancel()
            await asyncio.gather(pairing._reading, return_exceptions=True)


async def _wait_for_offer(
    stack: AsyncExitStack, home: Path, request: bytes, peer: str, patience_s: float
) -> tuple[Newcomer, sockets.Socket]:
    """Find the county, and wait until it makes an offer."""
    config, now = read_config(read_home(home, HomeFile.CONFIG)), asyncio.get_running_loop().time
    until = now() + patience_s
    async with AsyncExitStack() as looking:
        found: dict[bytes, tuple[str, ...]] = {b"": (peer,)}
        if not peer:
            browsing = sockets.issuers(config.host, nearby=config.loopback)
            found = await looking.enter_async_context(browsing)
            await asyncio.sleep(AGAIN_S)
        while True:
            met = await _first(stack, [each for one in found.values() for each in one], request)
            if isinstance(met, tuple):
                return met
            if now() >= until:
                break
            await asyncio.sleep(AGAIN_S)
    if met is Reason.BUSY:
        raise Conflict("the county's computer is busy with another laptop", hint="ask again")
    raise ConfigError(
        "no county computer on this Wi-Fi or cable network is adding laptops now",
        hint="start adding laptops on the county's computer, or type the address that it shows",
    )


async def _first(
    stack: AsyncExitStack, addresses: Iterable[str], request: bytes
) -> tuple[Newcomer, sockets.Socket] | Reason:
    """The first of ``addresses`` that makes an offer; its connection goes onto ``stack``."""
    for address in addresses:
        core = Newcomer(request, SystemEntropy())
        async with AsyncExitStack() as trying:
            try:
                socket = await trying.enter_async_context(sockets.dialled(address))
                async with asyncio.timeout(HANDSHAKE_MS_MAX / 1_000):
                    await socket.send_bytes(core.hello)
                    while core.stage in (Stage.GREETING, Stage.COMMITTED):
                        for frame in core.receive(await sockets.next_frame(socket)):
                            await socket.send_bytes(frame)
                if core.offer is not None:
                    open_manifest(core.offer.manifest)
                    stack.push_async_exit(trying.pop_all())
                    return core, socket
            except OSError, RemoteProtocolError, CredentialError:
                if core.offer is not None:
                    raise ended() from None
        if core.refusal is Reason.BUSY:
            return Reason.BUSY
    return Reason.CLOSED
