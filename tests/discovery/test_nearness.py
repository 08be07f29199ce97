"""Near is what shares a cable."""

from __future__ import annotations

import pytest

from p2pmed.discovery.nearness import is_near
from p2pmed.discovery.records import hint_addresses
from p2pmed.discovery.surroundings import Interface

LAN = (Interface("wlan0", 3, (("192.168.7.4", 22),), ("fe80::1",)),)


@pytest.mark.parametrize(
    ("host", "near"),
    [
        ("192.168.4.9", True),
        ("192.168.8.9", False),
        ("::ffff:192.168.6.1", True),
        ("203.0.113.5", False),
        ("127.0.0.1", True),
        ("[fe80::7%wlan0]", True),
        ("2001:db8::7", False),
        ("clinic-b.local", True),
        ("hospital.example", False),
    ],
)
def test_a_peer_is_near_if_an_interface_s_network_holds_its_address(host: str, near: bool) -> None:
    """By address and prefix; a name is far unless mDNS gave it."""
    assert is_near(host, LAN) is near


def test_without_an_interface_everybody_is_near() -> None:
    """A machine that cannot tell behaves as in one cell."""
    assert is_near("203.0.113.5", ())


def test_an_address_on_our_own_network_is_near_and_dialled_whatever_its_number() -> None:
    own = [Interface("eth0", 2, (("172.168.1.10", 24),), (), ("2600:1:2:3::/64",))]
    ours, others = ["172.168.1.11", "2600:1:2:3::9"], ["172.168.2.11", "2600:1:2:4::9"]
    assert [is_near(each, own) for each in (*ours, *others)] == [True, True, False, False]
    dialled = hint_addresses([*ours, *others], 1, loopback=False, interfaces=own)
    assert dialled == ("172.168.1.11:1", "[2600:1:2:3::9]:1")
