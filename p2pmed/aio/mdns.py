"""mDNS: saying that we are here, and hearing who else is. Hints only.

What the package does by itself is not enough, as measured: a browser asks at 0, 1, 5 and 14 s
and then no more, so nodes that started without a link never met; a node that lost power
stays in caches for twenty minutes; interfaces are a snapshot of the start. Hence:

* we announce again every 15 to 30 s with jitter, and every announcement heard, new or known,
  is a hint under the rules of ``discovery/sightings.py``, before anything is asked of it. This
  departs from RFC 6762, section 8.3, which forbids periodic announcements: other programs on the
  network read some hundred bytes more a minute for each node;
* the interfaces are those that ``follow`` was last told. The package only logs one that it could
  not use, so we look which ones it has, and try again while one is missing;
* liveness is nobody's business here.

Questions and answers travel over IPv4; the answers also hold IPv6 link-local addresses, by which
machines meet that were given addresses of different networks.

Rule: a node works without multicast. Nothing raises out of this module; ``status`` says in
one sentence what is going on. mDNS is unauthenticated by design: a hint of our network's
tag is believed exactly as far as ``on_hint`` believes it.
Byte-exact: ``spec/discovery.md``.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import logging
import time
from collections.abc import Callable, Sequence
from typing import Final

from zeroconf import DNSPointer, IPVersion, RecordUpdate, RecordUpdateListener, Zeroconf  # type: ignore[attr-defined]  # DNSPointer is not in __all__
from zeroconf.asyncio import AsyncServiceBrowser, AsyncServiceInfo, AsyncZeroconf

from p2pmed.aio.interfaces import outer_first
from p2pmed.discovery.records import SERVICE_TYPE, instance_name, process_of, read_txt, write_txt
from p2pmed.discovery.sightings import Seen, Sightings
from p2pmed.discovery.surroundings import Interface
from p2pmed.engine import Instant, Rng

__all__ = ["Mdns"]

log = logging.getLogger(__name__)

RETRY_S: Final = 5.0
"""After multicast failed."""
ANNOUNCE_MS_MIN: Final = 15_000
ANNOUNCE_MS_MAX: Final = 30_000
JOINED_MAX: Final = 16
"""Interfaces. Linux lets a socket join on 20, and new ones are joined before old ones are left."""
RESOLVE_MS: Final = 3_000
RESOLVING_MAX: Final = 32
"""Questions under way for services whose records did not all come at once."""

assert ANNOUNCE_MS_MIN < ANNOUNCE_MS_MAX


class Mdns:
    """Announces one node and reports others of its network.

    ``start`` (8 bytes) names this process. ``on_hint(hosts, port, start)`` is called in the event
    loop with what another node says of itself. With port 0 it only listens.
    """

    def __init__(
        self,
        *,
        network_tag: str,
        port: int,
        start: bytes,
        on_hint: Callable[[list[str], int, bytes], None],
        rng: Rng,
        announce_ms: tuple[int, int] = (ANNOUNCE_MS_MIN, ANNOUNCE_MS_MAX),
    ) -> None:
        self._tag = network_tag
        self._port = port
        self._on_hint = on_hint
        self._rng = rng
        self._announce_ms = announce_ms
        self._name = f"{instance_name(start, rng)}.{SERVICE_TYPE}"
        self._zeroconf: AsyncZeroconf | None = None
        self._browser: AsyncServiceBrowser | None = None
        self._listener: _Listener | None = None
        self._wanted: tuple[Interface, ...] = ()
        self._published: tuple[Interface, ...] = ()
        """Whose addresses were last announced."""
        self._current: tuple[Interface, ...] = ()
        """Of the wanted ones, those that work."""
        self._moved = asyncio.Event()
        self._sightings = Sightings(_now())
        self._resolving: dict[str, asyncio.Task[None]] = {}
        self._status = "starting"

    @property
    def status(self) -> str:
        """What mDNS is doing, in one sentence for a person."""
        return self._status

    @property
    def announcing(self) -> bool:
        """Whether an announcement is out."""
        return bool(self._current)

    # --- life -------------------------------------------------------------------------------

    def follow(self, interfaces: Sequence[Interface]) -> None:
        """Announce and listen on these from now on; returns at once."""
        self._wanted = tuple(outer_first(link for link in interfaces if link.ipv4)[:JOINED_MAX])
        self._moved.set()

    async def run(self) -> None:
        """Announce and listen until cancelled; then ``close``. Never raises.

        Without a network or multicast it keeps trying. ``status`` tells how it goes.
        """
        wait_s = self._next_announcement_s()
        while True:
            began = time.monotonic()
            with contextlib.suppress(TimeoutError):
                is_calm = self._wanted == self._current
                async with asyncio.timeout(wait_s if is_calm else min(wait_s, RETRY_S)):
                    await self._moved.wait()
            wait_s -= time.monotonic() - began
            self._moved.clear()
            if self._wanted != self._current:
                await self._follow(self._wanted)
            if wait_s <= 0:
                wait_s = self._next_announcement_s()
                await self._announce_again()

    def _next_announcement_s(self) -> float:
        return self._rng.randint(*self._announce_ms) / 1000

    async def close(self) -> None:
        """Say goodbye and stop, once ``run`` has ended; about half a second."""
        await self._silence()
        self._status = "stopped"

    # --- addresses --------------------------------------------------------------------------

    async def _follow(self, interfaces: tuple[Interface, ...]) -> None:
        """Announce on ``interfaces`` from now on."""
        if not interfaces:
            self._status = "no network address; waiting for a link"
            await self._silence()
            return
        where = ", ".join(_ipv4(interfaces))
        if _replaced(self._published, interfaces):
            await self._silence()  # what was joined on the old interface is gone with it
        try:
            if self._zeroconf is None:
                await self._open(interfaces)
            else:
                await self._move(interfaces)
            self._current = self._working(interfaces)
        except Exception as error:  # whatever multicast throws, the node lives without it
            log.info("no multicast: %s", type(error).__name__)
            await self._silence()
            self._status = f"no multicast on {where}: {_why(error)}"
        else:
            self._status = self._announced()

    def _working(self, interfaces: tuple[Interface, ...]) -> tuple[Interface, ...]:
        """Those on which the package does send. Raises ``OSError`` if there are none."""
        assert self._zeroconf is not None
        senders = {sender.sock_name[0] for sender in self._zeroconf.zeroconf.engine.senders}
        working = tuple(link for link in interfaces if senders.issuperset(_sources([link])))
        if not working:
            raise OSError(errno.ENETUNREACH, "the system refuses it")
        return working

    def _announced(self) -> str:
        failing = [link for link in self._wanted if link not in self._current]
        but = f"; no multicast on {', '.join(_ipv4(failing))}" if failing else ""
        return f"announcing on {', '.join(_ipv4(self._current))}{but}"

    async def _open(self, interfaces: tuple[Interface, ...]) -> None:
        self._zeroconf = AsyncZeroconf(interfaces=_sources(interfaces), ip_version=IPVersion.V4Only)
        await self._zeroconf.zeroconf.async_wait_for_start()
        self._listener = _Listener(self._on_pointer)
        self._zeroconf.zeroconf.add_listener(self._listener, None)
        self._browser = AsyncServiceBrowser(
            self._zeroconf.zeroconf, SERVICE_TYPE, handlers=[_ignore]
        )
        # No probing: the name is unique by its 128 random bits, and probing costs a second.
        if self._port:
            info = self._info(interfaces)
            await (await self._zeroconf.async_register_service(info, cooperating_responders=True))
        self._published = interfaces

    async def _move(self, interfaces: tuple[Interface, ...]) -> None:
        assert self._zeroconf is not None
        await self._zeroconf.async_update_interfaces(interfaces=_sources(interfaces))
        if interfaces != self._published and self._port:
            await (await self._zeroconf.async_update_service(self._info(interfaces)))
        self._published = interfaces

    async def _announce_again(self) -> None:
        if self._zeroconf is None or not self._current or not self._port:
            return
        try:
            await (await self._zeroconf.async_update_service(self._info(self._published)))
        except Exception as error:
            self._status = f"cannot announce: {_why(error)}"
            log.info("cannot announce: %s", type(error).__name__)
        else:
            self._status = self._announced()

    async def _silence(self) -> None:
        """Say goodbye and close everything that was opened; the next look opens it afresh.

        If cancelled, what is not closed yet is still known, and a second call closes it.
        """
        for task in list(self._resolving.values()):
            task.cancel()
        self._resolving.clear()
        self._published = self._current = ()
        if self._zeroconf is None:
            return
        if self._listener is not None:
            self._zeroconf.zeroconf.remove_listener(self._listener)
            self._listener = None
        with contextlib.suppress(Exception):
            if self._browser is not None:
                await self._browser.async_cancel()
                self._browser = None
        with contextlib.suppress(Exception):
            await self._zeroconf.async_close()
            for each in self._zeroconf.zeroconf.engine.senders:
                each.transport.abort()  # Windows' loop never closes one that was still sending
        self._zeroconf = None

    def _info(self, interfaces: tuple[Interface, ...]) -> AsyncServiceInfo:
        return AsyncServiceInfo(
            SERVICE_TYPE,
            self._name,
            port=self._port,
            parsed_addresses=[*_ipv4(interfaces), *(ip for link in interfaces for ip in link.ipv6)],
            server=f"{self._name.partition('.')[0]}.local.",
            properties=write_txt(self._tag),
        )

    # --- hints ------------------------------------------------------------------------------

    def _on_pointer(self, name: str) -> None:
        """Somebody said that the instance ``name`` is there."""
        if self._zeroconf is None or name.lower() == self._name or name in self._resolving:
            return
        process = process_of(name) or name.encode("utf-8", "replace")
        if self._sightings.see(process, _now()) is Seen.NOTHING:
            return
        info = AsyncServiceInfo(SERVICE_TYPE, name)
        if info.load_from_cache(self._zeroconf.zeroconf):
            self._hint(info)
        elif len(self._resolving) < RESOLVING_MAX:
            task = asyncio.get_running_loop().create_task(
                self._resolve(info, self._zeroconf.zeroconf)
            )
            self._resolving[name] = task
            task.add_done_callback(lambda _: self._resolving.pop(name, None))

    async def _resolve(self, info: AsyncServiceInfo, zeroconf: Zeroconf) -> None:
        with contextlib.suppress(Exception):
            if await info.async_request(zeroconf, RESOLVE_MS):
                self._hint(info)

    def _hint(self, info: AsyncServiceInfo) -> None:
        if read_txt(info.properties) != self._tag:
            return
        hosts = info.parsed_addresses(IPVersion.All)  # IPv4 first
        self._on_hint(hosts, info.port or 0, process_of(info.name))


class _Listener(RecordUpdateListener):
    """Every pointer of our type, refreshed ones too, once the records with it are cached."""

    def __init__(self, on_pointer: Callable[[str], None]) -> None:
        self._on_pointer = on_pointer
        self._names: dict[str, None] = {}

    def async_update_records(self, zc: Zeroconf, now: float, records: list[RecordUpdate]) -> None:
        for update in records:
            record = update.new
            if (
                isinstance(record, DNSPointer)
                and record.name.lower() == SERVICE_TYPE
                and not record.is_expired(now)
                and len(self._names) < RESOLVING_MAX
            ):
                self._names[record.alias] = None

    def async_update_records_complete(self) -> None:
        names, self._names = list(self._names), {}
        for name in names:
            # A name a peer made up must not break the package's own dispatch.
            try:
                self._on_pointer(name)
            except Exception as error:
                log.info("an advertisement was ignored: %s", type(error).__name__)


def _ipv4(interfaces: Sequence[Interface]) -> list[str]:
    return [ip for link in interfaces for ip, _ in link.ipv4]


def _sources(interfaces: Sequence[Interface]) -> list[str]:
    """One address of each to send from: the system joins a group once for each interface.

    All addresses are announced. One that a machine gave itself is the last choice.
    """
    return [min(_ipv4([link]), key=lambda ip: ip.startswith("169.254.")) for link in interfaces]


def _replaced(before: Sequence[Interface], now: Sequence[Interface]) -> bool:
    """Whether an address is on another interface than it was."""
    places = {ip: link.index for link in before for ip in _ipv4([link])}
    return any(places.get(ip, link.index) != link.index for link in now for ip in _ipv4([link]))


def _now() -> Instant:
    return Instant(time.monotonic_ns() // 1_000_000)


def _ignore(*_: object, **__: object) -> None:
    """The browser asks; the listener hears the answers."""


def _why(error: Exception) -> str:
    if isinstance(error, OSError) and error.strerror:
        return error.strerror.lower()
    return type(error).__name__
