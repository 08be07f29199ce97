"""The machine's interfaces, as the operating system tells them; read-only and cheap.

An interface counts if it has a link and an address. Whether there is a link only Linux says
(``carrier``); elsewhere an address that is there counts as one that works.
"""

from __future__ import annotations

import contextlib
import ipaddress
from collections.abc import Iterable
from pathlib import Path
from typing import Any, Final

import ifaddr

from p2pmed.discovery.nearness import is_near
from p2pmed.discovery.surroundings import Interface
from p2pmed.system.sockets import zone_name
from p2pmed.values import replace

CLASS: Final = Path("/sys/class/net")
IFF_POINTOPOINT: Final = 0x10
INTERFACES_MAX: Final = 32
"""A clinic has two; a machine with hundreds of containers must not shout on each."""
EVERYWHERE: Final = ("0.0.0.0", "::", "")  # noqa: S104 (compared, not bound)


def machine_interfaces() -> tuple[Interface, ...]:
    """Where neighbours may be, loopback left out; sorted. Never raises."""
    found: list[Interface] = []
    with contextlib.suppress(OSError):
        found += filter(None, map(_interface_of, ifaddr.get_adapters()))
    return tuple(sorted(outer_first(found)[:INTERFACES_MAX]))


def outer_first(interfaces: Iterable[Interface]) -> list[Interface]:
    """Sort them so that a limit drops a machine's own bridges before its cable or Wi-Fi."""
    return sorted(interfaces, key=lambda link: (link.is_inner_bridge, link))


def _addresses_of(
    adapter: ifaddr.Adapter,
) -> list[ipaddress.IPv4Interface | ipaddress.IPv6Interface]:
    hosts = ((ip.ip if isinstance(ip.ip, str) else ip.ip[0], ip) for ip in adapter.ips)
    own = [
        ipaddress.ip_interface(f"{host.partition('%')[0]}/{ip.network_prefix}")
        for host, ip in hosts
    ]
    return [each for each in own if not each.ip.is_loopback]


def _interface_of(adapter: ifaddr.Adapter) -> Interface | None:
    own = _addresses_of(adapter)
    if not own or not _has_link(adapter.name) or _is_port(adapter.name):
        return None
    index, six = adapter.index or 0, [each for each in own if each.version == 6]
    return Interface(
        zone_name(index, adapter.name),
        index,
        tuple(sorted((str(each.ip), each.network.prefixlen) for each in own if each not in six)),
        tuple(sorted(str(each.ip) for each in six if each.ip.is_link_local)),
        tuple(sorted({str(each.network) for each in six if not each.ip.is_link_local})),
        _is_point_to_point(adapter.name),
        _is_inner_bridge(adapter.name),
    )


def is_on_lan(host: str) -> bool:
    """Whether ``host`` is on a network of this machine that is no VPN and no modem's line."""
    return is_near(host, [*loopback(), *(e for e in machine_interfaces() if not e.is_line)])


def loopback() -> tuple[Interface, ...]:
    """Several nodes on one machine, nobody else."""
    return (Interface("lo", 0, (("127.0.0.1", 8),)),)


def machine_addresses() -> tuple[str, ...]:
    """The IPv4 addresses of this machine that a LAN peer could dial, sorted."""
    return tuple(sorted(ip for link in machine_interfaces() for ip, _ in link.ipv4))


def _own_addresses() -> list[ipaddress.IPv4Address | ipaddress.IPv6Address]:
    with contextlib.suppress(OSError):
        linked = (each for each in ifaddr.get_adapters() if _has_link(each.name))
        return [each.ip for adapter in linked for each in _addresses_of(adapter)]
    return []


def routed_ipv6(host: str, *, is_public: bool) -> tuple[str, ...]:
    """The IPv6 addresses at which callers from other networks reach a node on ``host``, sorted.

    Global ones count if the node ``is_public``, or was told to listen on IPv6.
    """
    routed = (each for each in _own_addresses() if each.version == 6 and not each.is_link_local)
    takes_all = is_public or ":" in host
    served = (str(each) for each in routed if takes_all or not each.is_global)
    return tuple(sorted(each for each in served if host in (*EVERYWHERE, each)))


def _is_port(name: str) -> bool:
    """Whether it belongs to a bridge, which is where its neighbours are met (containers, say)."""
    return (CLASS / name / "brport").exists()


def _is_inner_bridge(name: str) -> bool:
    try:
        ports = [port.name for port in (CLASS / name / "brif").iterdir()]
    except OSError:  # no bridge, or not Linux
        return False
    return not any((CLASS / port / "device").exists() for port in ports)


def _is_point_to_point(name: str) -> bool:
    try:
        return bool(int((CLASS / name / "flags").read_text(), 16) & IFF_POINTOPOINT)
    except OSError, ValueError:  # not Linux
        return False


def _has_link(name: str) -> bool:
    try:
        return (CLASS / name / "carrier").read_text().strip() != "0"
    except OSError:  # not Linux, or the interface is going down at this moment
        return not (CLASS / name).exists()


def host_text(name: Any) -> str:
    """The host of a socket's name, an IPv6 link-local one with the interface it is on."""
    if not isinstance(name, tuple) or not name:
        return ""
    host = str(name[0]).partition("%")[0]
    if len(name) == 4 and name[3]:
        with contextlib.suppress(OSError):
            return f"{host}%{zone_name(name[3])}"
    return host


def reachable(host: str, *, nearby: bool) -> tuple[Interface, ...]:
    """Where a node that listens on ``host`` can be reached; ``nearby``: on this machine only."""
    if nearby or host.startswith("127."):
        return loopback()
    links = machine_interfaces()
    if host in EVERYWHERE:
        return links
    found = []
    for link in links:
        ipv4 = tuple(row for row in link.ipv4 if row[0] == host)
        ipv6 = tuple(ip for ip in link.ipv6 if host.partition("%")[0] == ip)
        if ipv4 or ipv6:
            found.append(replace(link, ipv4=ipv4, ipv6=ipv6))
    return tuple(found)
