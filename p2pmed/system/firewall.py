"""Opening the machine's firewall for a node: whichever of the usual ones is in use.

A node needs its own TCP port, UDP 7420 (beacons, whatever its port), and UDP 5353 (mDNS).
"""

from __future__ import annotations

import sys
from typing import Final

from p2pmed.system.processes import run, run_each

BEACON_PORT: Final = 7420
MDNS_PORT: Final = 5353


def open_firewall(port: int) -> tuple[str, list[str]]:
    """Let peers in; which firewall it was (empty: none is in use), and what could not be done."""
    if sys.platform == "win32":
        run_each(missing_rules(port))
        left = [" ".join(words) for words in missing_rules(port)]
        return "" if left else "Windows Firewall", left
    rules = ((port, "tcp"), (BEACON_PORT, "udp"), (MDNS_PORT, "udp"))
    if "Status: active" in _said("ufw", "status"):
        commands = [("ufw", "allow", f"{number}/{kind}") for number, kind in rules]
        return "ufw", run_each(commands)
    if _said("firewall-cmd", "--state").strip() == "running":
        commands = [
            ("firewall-cmd", "--permanent", f"--add-port={number}/{kind}") for number, kind in rules
        ]
        return "firewalld", run_each([*commands, ("firewall-cmd", "--reload")])
    return "", []


def missing_rules(port: int) -> list[tuple[str, ...]]:
    """The commands that Windows' firewall still needs from an administrator; none elsewhere.

    The rules hold for every profile, because Windows takes a new Wi-Fi for a public one.
    """
    missing: list[tuple[str, ...]] = []
    if sys.platform == "win32" and port:
        netsh = ("netsh", "advfirewall", "firewall")
        for kind, ports in (("TCP", f"{port}"), ("UDP", f"{BEACON_PORT},{MDNS_PORT}")):
            # All else that netsh prints is translated.
            name = f"p2pmed-{kind}-{ports.partition(',')[0]}"
            if name not in _said(*netsh, "show", "rule", f"name={name}"):
                rule = f"name={name} dir=in action=allow protocol={kind} localport={ports}"
                missing.append((*netsh, "add", "rule", *rule.split()))
    return missing


def _said(*text: str) -> str:
    """What a program prints, in English; empty if it is not there or fails."""
    done = run(text, variables={"LC_ALL": "C", "LANGUAGE": "C"})  # gettext asks LANGUAGE first
    return done.stdout if done.returncode == 0 else ""
