"""The vault's own program, which ``child.py`` starts with ``python -m``.

Rule of this file: standard input is a socket to the node, and all there is. It answers questions
until that ends. Nothing is logged, nothing is written; a question that cannot be read ends it.
"""

from __future__ import annotations

import contextlib
import socket
import sys
from typing import Final

import msgspec

from p2pmed.aio.clock import SystemEntropy
from p2pmed.aio.hardening import shield
from p2pmed.medical.record.vault import messages as m
from p2pmed.medical.record.vault.core import VaultCore
from p2pmed.medical.runtime.vault.child import receive, send

_ASKS: Final = msgspec.msgpack.Decoder(m.Ask)


def serve(end: socket.socket, *, memory_locked: bool = False) -> None:
    """Answer until the other end closes, or says what is no question."""
    core = VaultCore(SystemEntropy(), memory_locked=memory_locked)
    with contextlib.suppress(OSError, ValueError, msgspec.MsgspecError):
        while raw := receive(end):
            send(end, core.answer(_ASKS.decode(raw)))


def main() -> int:
    """Serve the socket at standard input; 0 when it closed."""
    done = shield(lock_memory=True)
    with socket.socket(fileno=sys.stdin.fileno()) as end:
        serve(end, memory_locked=done["memory"])
    return 0


if __name__ == "__main__":
    sys.exit(main())
