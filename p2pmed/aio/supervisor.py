"""Telling a supervisor that this process is ready: systemd's protocol, a datagram to a socket."""

from __future__ import annotations

import os
import socket
import sys


def tell_supervisor(*lines: str) -> None:
    """Send ``READY=1`` and such; without effect where nobody supervises. sd_notify(3)."""
    address = os.environ.get("NOTIFY_SOCKET", "")
    if not address or sys.platform == "win32":
        return
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sending:
        sending.sendto("\n".join(lines).encode(), address.replace("@", "\0", 1))
