"""Opening the machine's firewall for a node: whichever of the usual ones is in use.

A node needs its own TCP port, UDP on the same port (beacons), and UDP 5353 (multicast DNS).
"""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Sequence
from typing import Final

MDNS_PORT: Final = 5353
WAIT_S: Final = 20


def open_firewall(port: int) -> tuple[str, list[str]]:
    """Let peers in; which firewall it was (empty: none is in use), and what could not be done."""
    rules = ((port, "tcp"), (port, "udp"), (MDNS_PORT, "udp"))
    if "Status: active" in _said("ufw", "status"):
        commands = [("ufw", "allow", f"{number}/{kind}") for number, kind in rules]
        return "ufw", _failed(commands)
    if _said("firewall-cmd", "--state").strip() == "running":
        commands = [
            ("firewall-cmd", "--permanent", f"--add-port={number}/{kind}") for number, kind in rules
        ]
        return "firewalld", _failed([*commands, ("firewall-cmd", "--reload")])
    return "", []


def _said(program: str, *arguments: str) -> str:
    """What a program prints, in English; empty if it is not there or fails."""
    found = shutil.which(program)
    if found is None:
        return ""
    done = subprocess.run(
        [found, *arguments],
        env={**os.environ, "LC_ALL": "C", "LANGUAGE": "C"},  # Python's gettext asks LANGUAGE first
        capture_output=True,
        text=True,
        errors="replace",
        timeout=WAIT_S,
        check=False,
    )
    return done.stdout if done.returncode == 0 else ""


def _failed(commands: Sequence[tuple[str, ...]]) -> list[str]:
    """The commands that did not work, as one would type them."""
    failed = []
    for words in commands:
        done = subprocess.run(words, capture_output=True, timeout=WAIT_S, check=False)
        if done.returncode:
            failed.append(" ".join(words))
    return failed
