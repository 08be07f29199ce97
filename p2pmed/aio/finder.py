"""Finding the others: what tells of addresses, the book that dials them, and the ground they
stand on.

====================  ==========================================================================
what happens          what follows
====================  ==========================================================================
mDNS or a beacon      a hint: dialled, unless that very process is connected
interfaces changed    channels over lost addresses end; all is announced and dialled at once
the machine slept     every channel ends (the others have given us up); then the same
a peer comes or goes  the beacon's pace
====================  ==========================================================================

Rule: nothing here raises, and a node without any network runs as well. What fails by an error of
ours is started again: a node that stops looking for others is lost for good. The cores decide
(``discovery/``); this carries out.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.beacon import BeaconSockets
from p2pmed.aio.dialler import DIAL_MS_MAX
from p2pmed.aio.driver import Driver
from p2pmed.aio.interfaces import is_on_lan, machine_interfaces, reachable
from p2pmed.aio.links import Links
from p2pmed.aio.loop_yield import sleep_about
from p2pmed.discovery import beacon, events
from p2pmed.discovery.diagnosis import Cause
from p2pmed.discovery.events import Source, Via
from p2pmed.discovery.peerbook import PeerBook
from p2pmed.discovery.records import format_address, hint_addresses, parse_address
from p2pmed.discovery.surroundings import Interface, Looked, Moved, Passed, Surroundings, Woke
from p2pmed.discovery.web_addresses import read_endpoint
from p2pmed.engine import Instant, Rng
from p2pmed.errors import P2pmedError
from p2pmed.limits import HANDSHAKE_MS_MAX, PEER_SILENT_MS
from p2pmed.system.sleep import slept_s
from p2pmed.system.sockets import udp_listeners
from p2pmed.transport.proof import TOO_OLD
from p2pmed.world import Clock

if TYPE_CHECKING:
    from p2pmed.aio.mdns import Mdns

log = logging.getLogger(__name__)

ATTEMPT_S: Final = (DIAL_MS_MAX + HANDSHAKE_MS_MAX) / 1_000 + 1
"""Connecting and the handshake each have their own limit."""
RESTART_S: Final = 2.0
SCOPES_MAX: Final = 8
"""Interfaces on which a link-local address that names none is tried."""
CONTESTED_REST_MS: Final = 60_000
"""Between two alarms of doubled addresses: a stranger can feign them, and must not drown others."""
_USUAL_GOODBYES: Final = ("closing", "duplicate", "replaced", "silent", "the network changed")
_LEVELS: Final = {1: logging.INFO, 5: logging.WARNING}
"""By the number of failed attempts in a row to reach an address that people gave."""
FAILURES_MAX: Final = 256
"""Addresses of which the last failure is remembered, for people."""


class Finder:
    """Finds the nodes of one network for ``links``.

    ``remember(peer, address)`` keeps what led to a peer; ``contested(address)`` tells that two
    machines answer there. With ``announce`` false nobody is told of this node, and only typed
    and remembered addresses are dialled. ``wants(peer)`` says whether the node has a use for a
    channel to ``peer``, or to whoever is at a new address. ``host`` is what the node listens on;
    with ``nearby`` only this machine counts. ``changed`` is called when ``failures`` may have.
    """

    def __init__(
        self,
        *,
        links: Links,
        own_key: bytes,
        tag: str,
        clock: Clock,
        rng: Rng,
        announce: bool,
        host: str,
        nearby: bool,
        wants: Callable[[bytes | None], bool] = lambda peer: True,
        is_awaited: Callable[[bytes | None], bool] = lambda peer: False,
        remember: Callable[[bytes, str], None],
        contested: Callable[[str], None],
        changed: Callable[[], None] = lambda: None,
        task_ended: Callable[[asyncio.Task[None]], None] = lambda task: None,
    ) -> None:
        self._links = links
        self._tag = tag
        self._clock = clock
        self._rng = rng
        self._announce = announce
        self._host = host
        self._nearby = nearby or host.startswith("127.")
        self._remember = remember
        self._contested = contested
        self._task_ended = task_ended
        """Called when a task has ended for good, such as by a cancellation."""
        self._book = PeerBook(own_key=own_key, rng=rng, wants=wants, is_awaited=is_awaited)
        self._dialling: Driver[events.PeerBookEvent, events.PeerBookEffect] = Driver(
            self._book, clock=clock, perform=self._on_book, eased=changed
        )
        self._surroundings = Surroundings(clock.now())
        self._sockets = BeaconSockets(self._on_datagram)
        self._shouting: Driver[beacon.BeaconingEvent, beacon.BeaconingEffect] | None = None
        self._mdns: Mdns | None = None
        self._processes: dict[bytes, bytes] = {}
        """The process id of each connected peer."""
        self._repeated: set[str] = set()
        """The addresses of ``_failures`` whose last two dials failed for the same reason."""
        self._failures: dict[str, str] = {}
        self._typed: dict[str, int] = {}
        """Addresses that people gave, and how often each has failed since it last answered."""
        self._attempts: dict[str, asyncio.Future[str]] = {}
        """Addresses that people ask about."""
        self._quiet_until = self._awake_since = clock.now()
        self._dialled: dict[bytes, str] = {}
        """The address of each connected peer that was dialled."""
        self.online = True
        """Whether anybody is dialled: the operator's cable."""

    # --- life -------------------------------------------------------------------------------

    @asynccontextmanager
    async def run(self, port: int) -> AsyncIterator[None]:
        """Find, and be found at ``port``, until the block ends."""
        tasks = [asyncio.create_task(work) for work in self._work(port)]
        for task in tasks:
            task.add_done_callback(self._task_ended)
        try:
            yield
        finally:
            stopping = asyncio.create_task(self._stop(tasks))
            try:
                await asyncio.shield(stopping)
            finally:  # a cancellation meanwhile must not leave sockets open
                await asyncio.shield(stopping)

    async def _stop(self, tasks: list[asyncio.Task[None]]) -> None:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        if self._mdns is not None:
            await self._mdns.close()
        self._sockets.close()

    def _work(self, port: int) -> list[Coroutine[Any, Any, None]]:
        work = [self._keep(self._dialling.run), self._keep(self._watch)]
        if self._announce and port:
            from p2pmed.aio.mdns import Mdns  # zeroconf is large, and only this needs it

            core = beacon.Beaconing(
                tag=self._tag,
                start=self._links.process,
                port=port,
                rng=self._rng,
                now=self._clock.now(),
            )
            self._shouting = Driver(core, clock=self._clock, perform=self._on_beacon)
            self._sockets.open()
            self._mdns = Mdns(
                network_tag=self._tag,
                port=port,
                start=self._links.process,
                on_hint=self._on_advertised,
                rng=self._rng,
            )
            work += [self._keep(self._shouting.run), self._keep(self._mdns.run)]
        return work

    async def _keep(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Run ``work`` until cancelled, whatever it raises."""
        while True:
            try:
                await work()
            except Exception as error:
                log.error("finding others failed and starts again: %s", type(error).__name__)
                log.debug("where it failed", exc_info=error)
            await asyncio.sleep(RESTART_S)

    async def _watch(self) -> None:
        """Look at the interfaces, as often as the core says."""
        while True:
            found = reachable(self._host, nearby=self._nearby)
            looked = Looked(found, round(slept_s() * 1_000))
            for effect in self._surroundings.step(looked, self._clock.now()):
                match effect:
                    case Woke(away_ms):
                        log.info("away for %d ms", away_ms)
                        self._note_absence(away_ms)
                        self._links.moved(None if away_ms >= PEER_SILENT_MS else ())
                    case Passed(lost):
                        self._links.moved(lost)
                    case Moved(interfaces, lost):
                        log.info("interfaces: %s", ", ".join(i.name for i in interfaces) or "none")
                        self._links.moved(lost)
                        self._sockets.follow(interfaces)
                        self._advertise()
                self._notify_beacon(beacon.Stirred())
                self._dialling.put(events.NetworkMoved())
            await sleep_about(max(0, self._surroundings.deadline - self._clock.now()) / 1_000)

    def _note_absence(self, away_ms: int) -> None:
        if away_ms >= PEER_SILENT_MS:
            self._awake_since = self._clock.now()

    # --- what the node says -----------------------------------------------------------------

    def hint(self, address: str, source: Source, via: Via, peer: bytes | None = None) -> None:
        """Somebody may be at ``host:port``."""
        for each in _spread(address, self.interfaces or machine_interfaces()):
            if source is Source.TYPED:
                self._typed.setdefault(each, 0)
            self._dialling.put(events.Hint(each, source, peer, via, is_far=is_far(each)))

    def seek(self, address: str, peer: bytes, *, may_be_far: bool) -> None:
        """The overlay wants ``peer``: dial it now if it is near, and else when that is cheap."""
        if not is_far(address):
            self._links.dial(address, expected_peer=peer)
        elif may_be_far:
            self._dialling.put(events.Sought(address, peer))

    def connected(self, peer: bytes, address: str | None, start: bytes, far: bool = False) -> None:
        """A channel stands; ``address`` is what was dialled."""
        if address is not None:
            self._dialled[peer] = address
            self._failures.pop(address, None)
            self._came_to(address, "")
            if address in self._typed:
                self._typed[address] = 0
        self._processes[peer] = start
        self._dialling.put(events.Connected(peer, address, start, far))
        self._notify_beacon(beacon.PeersCounted(len(self._links.peers)))

    def disconnected(self, peer: bytes, reason: str = "") -> None:
        """It is gone. Its goodbye is kept for people, unless it is one of every day."""
        self._processes.pop(peer, None)
        address = self._dialled.pop(peer, "")
        if address and reason.startswith("peer: ") and not reason.endswith(_USUAL_GOODBYES):
            self._note_failure(address, reason)
        # A peer for which we are too old would say so again at each call.
        must_rest = self._links.cause_at(address) is Cause.STALLS or reason.endswith(TOO_OLD)
        self._dialling.put(events.Disconnected(peer, must_rest))
        self._notify_beacon(beacon.PeersCounted(len(self._links.peers)))

    def dial_failed(self, address: str, reason: str, peer: bytes | None) -> None:
        """A dial brought no channel."""
        is_again = self._failures.pop(address, None) == reason
        self._repeated.intersection_update(self._failures)
        if is_again:
            self._repeated.add(address)
        is_there = peer is not None and peer in self._links.peers
        self._came_to(address, "" if is_there else reason)
        if not is_there:
            self._note_failure(address, reason)
            if address in self._typed:
                self._typed[address] += 1
                level = _LEVELS.get(self._typed[address], logging.DEBUG)
                log.log(level, "peer at %s is out of reach: %s", address, reason)
        is_cheap = reason == "unreachable" or self._links.cause_at(address) is Cause.NO_LINE
        self._dialling.put(events.DialEnded(address, peer, not is_cheap))

    def _note_failure(self, address: str, reason: str) -> None:
        while len(self._failures) >= FAILURES_MAX:
            del self._failures[next(iter(self._failures))]
        self._failures[address] = reason

    def fails_again(self, reason: str) -> bool:
        """Whether the last two dials of some address have both failed for ``reason``."""
        return any(why == reason and at in self._repeated for at, why in self.failures.items())

    async def attempt(self, address: str) -> str:
        """Dial ``address`` once; why it failed, empty if its node is connected."""
        reported = self._attempts.setdefault(address, asyncio.get_running_loop().create_future())
        try:
            self._links.dial(address)
            async with asyncio.timeout(ATTEMPT_S):
                return await asyncio.shield(reported)
        except TimeoutError:
            return "timeout"
        finally:
            self._attempts.pop(address, None)

    def _came_to(self, address: str, reason: str) -> None:
        reported = self._attempts.get(address)
        if reported is not None and not reported.done():
            reported.set_result(reason)

    def forget(self, address: str) -> None:
        """A person says that nobody is there."""
        self._failures.pop(address, None)
        self._dialling.put(events.Forget(address))

    def set_online(self, online: bool) -> None:
        """The operator's cable."""
        self.online = online
        self._advertise()
        if online:
            self._dialling.put(events.NetworkMoved())
            self._notify_beacon(beacon.Stirred())

    def _advertise(self) -> None:
        if self._mdns is not None:
            self._mdns.follow(self.interfaces if self.online else ())

    @property
    def is_only_node(self) -> bool:
        """Whether it is certain that no other node on this machine listens for beacons."""
        is_listening = self._shouting is not None and not self._sockets.deaf
        return is_listening and udp_listeners(beacon.PORT) == 1

    # --- for people -------------------------------------------------------------------------

    @property
    def interfaces(self) -> tuple[Interface, ...]:
        """Where neighbours may be."""
        return self._surroundings.interfaces

    @property
    def failures(self) -> dict[str, str]:
        """Addresses that are dialled in vain, and why the last dial failed."""
        return {where: why for where, why in self._failures.items() if self._book.misses(where)}

    def listed(self) -> list[events.Listed]:
        """Each typed address, and each other known device once, at its newest address."""
        return self._book.listed()

    @property
    def awake_ms(self) -> int:
        """For how long this node has been dialling since it started, or last slept."""
        return self._clock.now() - self._awake_since

    def found_by(self, peer: bytes) -> str:
        """What led to the channel with ``peer``."""
        return str(self._book.found_by(peer))

    @property
    def status(self) -> str:
        """What discovery is doing, in one sentence."""
        if not self.online:
            return "off the network, by the operator's word"
        if self._mdns is None:
            return "off: addresses are typed or remembered"
        faults = []
        if self._sockets.deaf:
            faults.append(f"beacons cannot be heard: {self._sockets.deaf}")
        elif self._sockets.mute and self.interfaces:
            faults.append(f"beacons do not leave: {self._sockets.mute}")
        return "; ".join([self._mdns.status, *faults])

    # --- hints ------------------------------------------------------------------------------

    def _notify_beacon(self, event: beacon.BeaconingEvent) -> None:
        if self._shouting is not None:
            self._shouting.put(event)

    def _on_datagram(self, raw: bytes, host: str, reply_port: int) -> None:
        if len(raw) == beacon.BEACON_BYTES:
            self._notify_beacon(beacon.BeaconReceived(raw, host, reply_port))

    def _on_beacon(self, effect: beacon.BeaconingEffect) -> None:
        match effect:
            case beacon.SendBeacon(raw) if self.online:
                self._sockets.send(raw)
            case beacon.Sighted(host, port, start):
                self._on_sighted([host], port, start, Via.BEACON)
            case beacon.ReplyToBeacon(raw, host, port, start) if self.online:
                is_neighbour = self._dialable([host], port)
                if is_neighbour and start not in self._processes.values():
                    self._sockets.reply(raw, host, port)

    def _on_advertised(self, hosts: list[str], port: int, start: bytes) -> None:
        self._on_sighted(hosts, port, start, Via.MDNS)

    def _on_sighted(self, hosts: list[str], port: int, start: bytes, via: Via) -> None:
        for address in self._dialable(hosts, port):
            for each in _spread(address, self.interfaces):
                hint = events.Hint(each, Source.DISCOVERED, None, via, start)
                self._dialling.put(hint)

    def _dialable(self, hosts: list[str], port: int) -> tuple[str, ...]:
        return hint_addresses(hosts, port, loopback=self._nearby, interfaces=self.interfaces)

    # --- dials ------------------------------------------------------------------------------

    def _on_book(self, effect: events.PeerBookEffect) -> None:
        match effect:
            case events.DialNow(address) if not self.online:
                self._dialling.put(events.DialEnded(address))
            case events.DialNow(address, expected):
                try:
                    self._links.dial(address, expected_peer=expected)
                except P2pmedError:  # closing, or no address: its place is for somebody else
                    self._dialling.put(events.DialEnded(address))
            case events.Remember(peer, address):
                self._remember(peer, address)
            case events.Contested(address) if self._clock.now() >= self._quiet_until:
                self._quiet_until = Instant(self._clock.now() + CONTESTED_REST_MS)
                self._contested(address)


def is_far(address: str) -> bool:
    """Whether an address is on no LAN of this machine, as far as its spelling tells."""
    try:
        return not is_on_lan(read_endpoint(address).host)
    except P2pmedError:  # its dial will say so
        return False


def _spread(address: str, links: Sequence[Interface]) -> tuple[str, ...]:
    """``address``, or if it is link-local and names no interface, it on each of ``links``."""
    if not address.startswith("[fe") or "%" in address:
        return (address,)
    host, port = parse_address(address)
    names = [link.name for link in links if link.ipv6][:SCOPES_MAX]
    return tuple(format_address(f"{host}%{name}", port) for name in names)
