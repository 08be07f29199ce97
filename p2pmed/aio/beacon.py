"""Send and receive the UDP beacons by which nodes discover each other on a local network.

There is one listening socket per address family, and one sending socket per local IPv4
address.

A send that fails (no route yet, an interface that just went away, a firewall) is one sentence in
``status`` and nothing else: the next beacon tries again. Nothing here raises, and nothing decides:
what is heard goes to ``discovery/beacon.py``, which says when to send.

Broadcasts go out of each interface twice, to its network's own broadcast address and to
255.255.255.255, because some routers drop either; IPv6 has a multicast group on the link.
An IPv4 socket that sends stays open for replies, until the interfaces change.
"""

from __future__ import annotations

import contextlib
import ipaddress
import socket
import struct
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Final

from p2pmed.aio.interfaces import host_text
from p2pmed.discovery.beacon import BEACON_BYTES, GROUP, PORT
from p2pmed.discovery.surroundings import Interface
from p2pmed.system.sockets import SHARE_PORT, watch

READS_MAX: Final = 64
"""Datagrams taken in one turn of the loop; the kernel drops what it cannot keep."""
EVERYBODY: Final = "255.255.255.255"


class BeaconSockets:
    """The UDP sockets that send and receive discovery beacons on every network interface.

    ``on_received(raw, host, reply_port)`` is called in the loop; the port is 0 where no reply is
    due.
    """

    def __init__(self, on_received: Callable[[bytes, str, int], None]) -> None:
        self._on_received = on_received
        self._interfaces: tuple[Interface, ...] = ()
        self._ears: dict[socket.socket, Callable[[], object]] = {}
        self._senders: dict[str, tuple[socket.socket, Callable[[], object]]] = {}
        """By own IPv4 address: its socket, and what stops listening on it."""
        self._joined: set[int] = set()
        self.deaf = ""
        """Why no beacon can be heard; empty if they can."""
        self.mute = ""
        """Why the last beacon did not leave on any interface; empty if it did."""

    def open(self) -> None:
        """Hear from now on."""
        for family in (socket.AF_INET, socket.AF_INET6):
            try:
                ear = _ear(family)
            except OSError as error:
                if family == socket.AF_INET:
                    self.deaf = (error.strerror or type(error).__name__).lower()
                continue
            self._ears[ear] = watch(ear, partial(self._read, ear, is_reply=False))

    def close(self) -> None:
        """Stop listening; harmless when repeated."""
        for ear, stop in self._ears.items():
            stop()
            ear.close()
        self._ears = {}
        self._close_senders()

    def _close_senders(self) -> None:
        for sender, stop in self._senders.values():
            stop()
            sender.close()
        self._senders = {}

    def follow(self, interfaces: Sequence[Interface]) -> None:
        """Send and hear on these from now on."""
        self._interfaces = tuple(interfaces)
        self._close_senders()
        present = {link.index for link in interfaces if link.ipv6}
        for ear in self._ears:
            if ear.family == socket.AF_INET6:
                for index in present - self._joined:
                    with contextlib.suppress(OSError):
                        ear.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, _member(index))
        self._joined = present  # a link that went away has left the group by itself

    def send(self, raw: bytes) -> None:
        """Send one beacon everywhere; never raises, never waits."""
        why, sent = "there is no interface", 0
        for link in self._interfaces:
            for family, source, target in _ways(link):
                try:
                    if family == socket.AF_INET:
                        self._sender(source).sendto(raw, target[:2])
                    else:
                        _send_to_group(target, raw)
                except OSError as error:
                    why = (error.strerror or type(error).__name__).lower()
                else:
                    sent += 1
        self.mute = "" if sent else why

    def reply(self, raw: bytes, host: str, port: int) -> None:
        """Answer a peer's discovery broadcast with a UDP datagram; never raises or blocks."""
        with contextlib.suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as sender:
            sender.setblocking(False)
            sender.sendto(raw, (host, port))

    def _sender(self, source: str) -> socket.socket:
        if source not in self._senders:
            sender = _broadcaster(source)
            stop = watch(sender, partial(self._read, sender, is_reply=True))
            self._senders[source] = sender, stop
        return self._senders[source][0]

    def _read(self, ear: socket.socket, *, is_reply: bool) -> None:
        for _ in range(READS_MAX):
            try:
                raw, name = ear.recvfrom(BEACON_BYTES + 1)
            except OSError:  # nothing more, or an error of an earlier send on some systems
                return
            is_due = ear.family == socket.AF_INET and not is_reply and name[1] != PORT
            self._on_received(raw, host_text(name), name[1] if is_due else 0)


def _ear(family: socket.AddressFamily) -> socket.socket:
    ear = socket.socket(family, socket.SOCK_DGRAM)
    try:
        ear.setblocking(False)
        ear.setsockopt(socket.SOL_SOCKET, SHARE_PORT, 1)  # several nodes on one machine
        if family == socket.AF_INET6:
            ear.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        ear.bind(("", PORT))
    except BaseException:
        ear.close()
        raise
    return ear


def _member(index: int) -> bytes:
    return socket.inet_pton(socket.AF_INET6, GROUP) + struct.pack("@I", index)


def _ways(link: Interface) -> Iterator[tuple[socket.AddressFamily, str, tuple[str, int, int, int]]]:
    """Family, own address and target of each datagram that one beacon is on ``link``."""
    for ip, prefix in link.ipv4:
        network = ipaddress.ip_network(f"{ip}/{prefix}", strict=False)
        if network.num_addresses > 2:
            yield socket.AF_INET, ip, (str(network.broadcast_address), PORT, 0, 0)
        if not network.is_loopback:
            yield socket.AF_INET, ip, (EVERYBODY, PORT, 0, 0)
    if link.ipv6:
        yield socket.AF_INET6, "", (GROUP, PORT, 0, link.index)


def _broadcaster(source: str) -> socket.socket:
    sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    try:
        sender.setblocking(False)
        sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        sender.bind((source, 0))  # also chooses the interface for 255.255.255.255
    except BaseException:
        sender.close()
        raise
    return sender


def _send_to_group(target: tuple[str, int, int, int], raw: bytes) -> None:
    with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as sender:
        sender.setblocking(False)
        sender.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_IF, target[3])
        sender.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 1)
        sender.sendto(raw, target)
