"""What the machine says of its interfaces, and how their addresses are spelled."""

from __future__ import annotations

import socket

import ifaddr

from p2pmed.aio.interfaces import host_text, loopback, machine_addresses, reachable, routed_ipv6


def test_a_node_announces_only_where_it_listens() -> None:
    """On one address, on all, on this machine: what cannot be dialled is not told to anybody."""
    assert reachable("127.0.0.1", nearby=False) == loopback()
    assert reachable("0.0.0.0", nearby=True) == loopback()
    assert reachable("192.0.2.99", nearby=False) == ()
    for address in machine_addresses():
        (link,) = reachable(address, nearby=False)
        assert link.addresses == (address,)


def test_hosts_are_spelled_with_the_interface_they_need() -> None:
    """A link-local address is none without its interface; all others stand alone."""
    index, name = socket.if_nameindex()[0]
    assert host_text(("fe80::1", 7420, 0, index)) == f"fe80::1%{name}"
    assert host_text(("fe80::1%whatever", 7420, 0, index)) == f"fe80::1%{name}"
    assert host_text(("::1", 7420, 0, 0)) == "::1"
    assert host_text(("10.0.0.7", 7420)) == "10.0.0.7"
    assert host_text(None) == ""


def test_a_global_ipv6_address_is_told_only_by_a_node_that_takes_callers_there(monkeypatch) -> None:
    hosts = ("2a0f:fff0:2::2", "fd00::2", "fe80::2")
    ips = [*(ifaddr.IP((each, 0, 0), 64, "wan") for each in hosts), ifaddr.IP("10.0.0.2", 8, "wan")]
    monkeypatch.setattr(ifaddr, "get_adapters", lambda: [ifaddr.Adapter("wan", "wan", ips)])
    told = routed_ipv6
    assert told("0.0.0.0", is_public=True) == told("::", is_public=False) == hosts[:2]
    assert told("0.0.0.0", is_public=False) == hosts[1:2]
    assert told(hosts[0], is_public=False) == hosts[:1]
    assert told("10.0.0.2", is_public=True) == ()
