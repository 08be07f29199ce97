"""What is said about a node on a LAN, and how addresses are spelled.

An advertisement is the DNS-SD service ``_p2pmed._tcp.local.`` with a random instance name
per boot and a TXT record of two entries: ``v=1`` and ``n=`` the first 8 bytes of BLAKE2b-256
of the network id, in hex. No name of a clinic, no key, no role, no epoch: LANs are public,
and a node that returns after an epoch must still be found.

Rule: an advertisement is a hint to dial and never anything more; whatever is odd about it
makes it no hint at all. Only private addresses, and those of our own networks, are dialled on a
stranger's word, so that nobody on the Wi-Fi makes a clinic dial the internet.
Byte-exact: ``spec/discovery.md``.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping, Sequence
from typing import Final

from p2pmed.discovery.nearness import is_near
from p2pmed.discovery.surroundings import Interface
from p2pmed.engine import Rng
from p2pmed.errors import ConfigError
from p2pmed.limits import START_BYTES
from p2pmed.wire.hashing import hash_bytes

SERVICE_TYPE: Final = "_p2pmed._tcp.local."
TXT_VERSION: Final = b"1"
TAG_BYTES: Final = 8
INSTANCE_HEX: Final = 32

TXT_ENTRIES_MAX: Final = 16
"""An advertisement with more is not ours; later versions may add a few."""

HINTS_PER_SERVICE_MAX: Final = 8
"""Addresses taken from one advertisement."""

HOST_CHARS_MAX: Final = 253
"""A DNS name (RFC 1035)."""

ZONE_CHARS_MAX: Final = 33
"""An interface's name: 15 characters on Linux, longer elsewhere."""

_ZONE_CHARS: Final = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._")
_HEX: Final = frozenset(b"0123456789abcdef")
_HOST_CHARS: Final = frozenset("abcdefghijklmnopqrstuvwxyz0123456789-.")


def network_tag(network_id: bytes) -> str:
    """16 hex digits that tell one network's nodes from another's, without naming it."""
    return hash_bytes(network_id)[:TAG_BYTES].hex()


def instance_name(start: bytes, rng: Rng) -> str:
    """A fresh name: unique by its length, so that nobody has to probe for conflicts.

    It begins with the id of the process, by which peers know who they are connected to already.
    """
    rest = INSTANCE_HEX - 2 * len(start)
    return start.hex() + f"{rng.randint(0, 16**rest - 1):0{rest}x}"


def process_of(name: str) -> bytes:
    """The process that an instance's name begins with; empty if it is not spelled like ours."""
    label = name.partition(".")[0].lower()
    if len(label) != INSTANCE_HEX or not _HEX.issuperset(label.encode("utf-8", "replace")):
        return b""
    return bytes.fromhex(label[: 2 * START_BYTES])


def write_txt(tag: str) -> dict[str, str]:
    """The TXT entries of an advertisement."""
    return {"v": TXT_VERSION.decode("ascii"), "n": tag}


def read_txt(entries: Mapping[bytes, bytes | None]) -> str | None:
    """The network tag of an advertisement of ours, or ``None``. Unknown entries are ignored."""
    if len(entries) > TXT_ENTRIES_MAX or entries.get(b"v") != TXT_VERSION:
        return None
    tag = entries.get(b"n")
    if tag is None or len(tag) != 2 * TAG_BYTES or not _HEX.issuperset(tag):
        return None
    return tag.decode("ascii")


def hint_addresses(
    hosts: Sequence[str], port: int | None, *, loopback: bool, interfaces: Sequence[Interface] = ()
) -> tuple[str, ...]:
    """The dialable addresses among those that an advertisement claims, in its order.

    With ``loopback`` (several nodes on one machine) only loopback addresses count,
    otherwise those on a network of ``interfaces``, and private ones: a router may pass
    advertisements on to its other subnets. Never raises.
    """
    if port is None or not 1 <= port <= 65_535:
        return ()
    found: dict[str, None] = {}
    for host in hosts[:HINTS_PER_SERVICE_MAX]:
        try:
            address = ipaddress.ip_address(host)
        except ValueError:
            continue
        if address.is_multicast or address.is_unspecified:
            continue
        near = address.is_loopback if loopback else _on_a_lan(address, interfaces)
        if near:
            found[format_address(host, port)] = None
    return tuple(found)


def _on_a_lan(
    address: ipaddress.IPv4Address | ipaddress.IPv6Address, interfaces: Sequence[Interface]
) -> bool:
    if address.is_loopback:
        return False
    is_ours = bool(interfaces) and is_near(str(address), interfaces)
    return is_ours or not (address.is_global or address.is_reserved)


def format_address(host: str, port: int) -> str:
    """``host:port``, an IPv6 host in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def parse_address(text: str, *, default_port: int | None = None) -> tuple[str, int]:
    """Host and port of an address as a person types it: ``10.0.0.7:7420``, ``hospital.lan``,
    ``[fd00::7]:7420``.

    Raises ``ConfigError`` that says what is wrong with it.
    """
    host, port_text = _split(text.strip())
    host, percent, zone = host.partition("%")
    host = host.lower()
    if port_text:
        port = int(port_text) if port_text.isascii() and port_text.isdigit() else 0
    else:
        port = default_port or 0
    if not 1 <= port <= 65_535:
        raise ConfigError(
            f"the address {text!r} has no port between 1 and 65535",
            hint="write it as host:port, for example 192.168.1.5:7420",
        )
    if ":" in host:
        try:
            # Another spelling of one address would be another address to redial.
            return str(ipaddress.IPv6Address(host)) + _zone(percent + zone), port
        except ValueError:
            host = ""
    if percent or not host or len(host) > HOST_CHARS_MAX or not _HOST_CHARS.issuperset(host):
        raise ConfigError(
            f"the address {text!r} names no host",
            hint="write it as host:port; an IPv6 address goes in brackets",
        )
    return host, port


def _zone(text: str) -> str:
    """The interface of a link-local address, ``%eth0``, as it stands; ``ValueError`` if odd."""
    if text and not (1 < len(text) <= ZONE_CHARS_MAX and _ZONE_CHARS.issuperset(text[1:])):
        raise ValueError(text)
    return text


def _split(address: str) -> tuple[str, str]:
    if address.startswith("["):
        host, closed, rest = address[1:].partition("]")
        well_formed = closed and ":" in host and (not rest or rest.startswith(":"))
        return (host if well_formed else ""), rest.removeprefix(":")
    if address.count(":") > 1:
        return address, ""  # a bare IPv6 address
    host, _, port = address.partition(":")
    return host, port
