"""Whether a peer is near: on a network segment that this machine is on.

Rule: it follows from addresses alone, so it needs no setting and no measuring. A wrong answer costs
speed or traffic and never a delivery: both ways of spreading reach everybody.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Sequence

from p2pmed.discovery.surroundings import Interface


def _is_near6(address: ipaddress.IPv6Address, interfaces: Sequence[Interface]) -> bool:
    networks = (ipaddress.ip_network(each) for link in interfaces for each in link.networks6)
    return address.is_link_local or address.is_loopback or any(address in e for e in networks)


def is_near(host: str, interfaces: Sequence[Interface]) -> bool:
    """Whether ``host`` shares a segment with one of ``interfaces``; without any, all are near."""
    if not interfaces:
        return True
    try:
        address = ipaddress.ip_address(host.strip("[]").partition("%")[0])
    except ValueError:
        return host == "localhost" or host.endswith(".local")
    if isinstance(address, ipaddress.IPv6Address):
        mapped = address.ipv4_mapped
        if mapped is None:
            return _is_near6(address, interfaces)
        address = mapped
    return address.is_loopback or any(
        address in ipaddress.ip_network(f"{own}/{bits}", strict=False)
        for interface in interfaces
        for own, bits in interface.ipv4
    )
