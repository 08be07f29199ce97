"""Short questions to the network, for ``p2pmed doctor``: they change nothing and take seconds.

What a probe can tell is said where it is defined, and no more: that this machine hears its own
multicast does not prove that the router passes it on.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import ipaddress
import secrets
import socket
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from zeroconf import IPVersion
from zeroconf.asyncio import AsyncServiceBrowser, AsyncServiceInfo, AsyncZeroconf

from p2pmed.aio.beacon import BeaconSockets
from p2pmed.aio.dialler import FAR_CONNECT_MS, goes_by_proxy
from p2pmed.aio.interfaces import is_on_lan, loopback
from p2pmed.discovery.beacon import beacon_tag, read_beacon, write_beacon
from p2pmed.discovery.diagnosis import Port, Probe
from p2pmed.discovery.nearness import is_near
from p2pmed.discovery.records import SERVICE_TYPE, process_of, read_txt
from p2pmed.discovery.surroundings import Interface
from p2pmed.discovery.web_addresses import read_endpoint
from p2pmed.limits import START_BYTES
from p2pmed.values import Value, replace

GROUP: Final = "224.0.0.251"
"""mDNS's own group (RFC 6762), on a port of our own: no responder is disturbed."""
ECHO_S: Final = 0.5
RESOLVE_MS: Final = 1_000
RECEIVED_MAX: Final = 64
CONNECT_S: Final = 3.5
"""The kernel gives up asking for a machine's address after about three seconds."""
ARP_TABLE: Final = Path("/proc/net/arp")
ARP_COMPLETE: Final = 0x2
ARP_LOOK_S: Final = 0.25
ARP_LOOKS: Final = 26


class AnnouncingNode(Value):
    """One node that announces itself."""

    tag: str
    """Of its network; empty if it speaks another version."""
    addresses: tuple[str, ...]
    port: int
    start: bytes = b""
    """Names its process."""
    by_mdns: bool = False
    by_beacon: bool = False


def port_taken(host: str, port: int) -> str:
    """Why ``port`` cannot be listened on now; empty if it can."""
    try:
        socket.create_server((host, port)).close()
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            return "another program listens on it"
        return (error.strerror or type(error).__name__).partition(" (while")[0].lower()
    return ""


def receives_own_multicast(address: str) -> str:
    """Why what is sent to the group on ``address`` does not come back; empty if it does.

    Blocks for half a second at most.
    """
    token = secrets.token_bytes(16)
    try:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as link:
            link.settimeout(ECHO_S)
            link.bind(("", 0))
            here = socket.inet_aton(address)
            member = socket.inet_aton(GROUP) + here
            link.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, member)
            link.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, here)
            link.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_LOOP, 1)
            link.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, 1)
            link.sendto(token, (GROUP, link.getsockname()[1]))
            while link.recv(64) != token:
                pass
    except TimeoutError:
        return "it did not come back"
    except OSError as error:
        return (error.strerror or type(error).__name__).lower()
    return ""


async def listen_for_nodes(
    interfaces: Sequence[Interface], *, tag: str, port: int, seconds: float
) -> list[AnnouncingNode]:
    """Who announces itself within ``seconds``, on either channel; nobody where both fail.

    A beacon of the network ``tag`` is sent, so that the others answer; it names ``port``.
    """
    found: dict[bytes, AnnouncingNode] = {}

    def note(received: AnnouncingNode) -> None:
        known = found.get(received.start)
        if known is not None:
            received = replace(
                received,
                addresses=tuple(dict.fromkeys([*known.addresses, *received.addresses])),
                by_mdns=known.by_mdns or received.by_mdns,
                by_beacon=known.by_beacon or received.by_beacon,
            )
        if known is not None or len(found) < RECEIVED_MAX:
            found[received.start] = received

    me = secrets.token_bytes(START_BYTES)

    def on_beacon(raw: bytes, host: str, _reply_port: int) -> None:
        theirs = beacon_tag(raw)
        read = read_beacon(raw, theirs) if theirs else None
        if read is not None and read[0] != me:
            note(AnnouncingNode(theirs, (host,), read[1], read[0], by_beacon=True))

    sockets = BeaconSockets(on_beacon)
    sockets.open()
    try:
        sockets.follow(interfaces)
        sockets.send(write_beacon(tag, me, port))
        for received in await _browse([ip for link in interfaces for ip, _ in link.ipv4], seconds):
            note(received)
    finally:
        sockets.close()
    return sorted(found.values(), key=lambda node: (node.addresses, node.port))


async def _browse(addresses: list[str], seconds: float) -> list[AnnouncingNode]:
    """Who is told of by mDNS."""
    names: dict[str, None] = {}

    def note(zeroconf: object, service_type: str, name: str, state_change: object) -> None:
        if len(names) < RECEIVED_MAX:
            names[name] = None

    received: list[AnnouncingNode] = []
    began = asyncio.get_running_loop().time()
    with contextlib.suppress(Exception):  # whatever multicast throws, nobody was heard
        quiet = AsyncZeroconf(interfaces=addresses, ip_version=IPVersion.V4Only)
        try:
            browser = AsyncServiceBrowser(quiet.zeroconf, SERVICE_TYPE, handlers=[note])
            await asyncio.sleep(seconds)
            await browser.async_cancel()
            for name in names:
                info = AsyncServiceInfo(SERVICE_TYPE, name)
                if await info.async_request(quiet.zeroconf, RESOLVE_MS):
                    hosts = tuple(sorted(info.parsed_addresses(IPVersion.V4Only)))
                    tag = read_txt(info.properties) or ""
                    start = process_of(name) or name.encode()
                    received.append(AnnouncingNode(tag, hosts, info.port or 0, start, by_mdns=True))
        finally:
            await quiet.async_close()
    await asyncio.sleep(began + seconds - asyncio.get_running_loop().time())  # the beacons' time
    return received


async def probe_address(
    address: str, interfaces: Sequence[Interface], *, has_proxy: bool = False
) -> Probe:
    """What can be told of ``host:port`` from here; some ten seconds if nobody answers.

    Raises ``ConfigError`` for what is no address.
    """
    endpoint = read_endpoint(address)
    if has_proxy and goes_by_proxy(endpoint):
        return Probe(address=address, by_proxy=True)
    host, port = endpoint.host, endpoint.port
    try:
        reported = await asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except OSError:
        return Probe(address=address, resolved=False)
    family, *_, name = reported[0]
    ip = ipaddress.ip_address(str(name[0]).partition("%")[0])
    probe = Probe(
        address=address,
        ours=str(ip) in {a.partition("%")[0] for link in interfaces for a in link.addresses},
        on_our_lan=ip.is_link_local or is_near(str(ip), [*loopback(), *interfaces]),
        is_line=not is_on_lan(str(ip)) and (bool(endpoint.scheme) or ip.is_global),
    )
    return await _knock(probe, family, name, str(ip))


async def _knock(probe: Probe, family: int, name: tuple[Any, ...], ip: str) -> Probe:
    """The probe, with what came of one TCP connection."""
    with socket.socket(family, socket.SOCK_STREAM) as caller:
        caller.setblocking(False)
        try:
            async with asyncio.timeout(FAR_CONNECT_MS / 1_000 if probe.is_line else CONNECT_S):
                await asyncio.get_running_loop().sock_connect(caller, name)
        except TimeoutError:
            return replace(probe, port=Port.SILENT, answers_lan=await _answers(ip))
        except ConnectionRefusedError:
            return replace(probe, port=Port.REFUSED)
        except OSError as error:
            routed = error.errno != errno.ENETUNREACH
            answers = await _answers(ip) if routed else None
            return replace(probe, port=Port.SILENT, routed=routed, answers_lan=answers)
    return probe


async def _answers(host: str) -> bool | None:
    """Whether the machine ``host`` answers on the LAN; ``None`` where the kernel won't say.

    Its address may be known from its own questions while ours never reach it. The kernel doubts
    such knowledge after five seconds without an answer, and drops it after three more.
    """
    if ":" in host or not ARP_TABLE.exists():
        return None
    for _ in range(ARP_LOOKS):
        rows = [line.split() for line in ARP_TABLE.read_text().splitlines()[1:]]
        if not any(row[0] == host and int(row[2], 16) & ARP_COMPLETE for row in rows):
            return False
        await asyncio.sleep(ARP_LOOK_S)
    return True
