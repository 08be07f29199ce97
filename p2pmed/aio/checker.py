"""A process that checks signatures for a node under load: ``python -m p2pmed.aio.checker``.

A thread needs the interpreter lock for each signature, and gets it seldom while the event loop is
busy: it works when the loop waits, not beside it. A process takes a whole batch at once.

Standard input is a socket. The process sends ``GREETING``; then each request is a length (4 bytes)
and marshalled checks, and each answer one byte for each check: 1 if it holds. It ends with the
socket. It is given no secret, and its output is never looked at.
"""

from __future__ import annotations

import contextlib
import marshal
import os
import socket
import subprocess
import sys
from collections.abc import Sequence
from typing import Final

from p2pmed.wire import cose

GREETING: Final = b"p2pmed checks signatures\n"
WAIT_S: Final = 10.0
"""For its start, and for an answer."""


class Checker:
    """The node's end. Everything blocks, and raises ``OSError`` if the process is of no use."""

    def __init__(self) -> None:
        if getattr(sys, "frozen", False) or not sys.executable:
            raise OSError("this program has no interpreter to start")
        self._socket, theirs = socket.socketpair()
        self._socket.settimeout(WAIT_S)
        with theirs, contextlib.ExitStack() as unless_ready:
            unless_ready.callback(self._socket.close)
            self._process = subprocess.Popen(  # noqa: S603 (this very interpreter)
                [sys.executable, "-m", __name__],
                stdin=theirs.fileno(),
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env={
                    key: value for key, value in os.environ.items() if not key.startswith("P2PMED_")
                },
                cwd="/",
                start_new_session=True,  # a key pressed in the terminal is not for it
            )
            theirs.close()
            unless_ready.callback(self.close)
            if _read(self._socket, len(GREETING)) != GREETING:
                raise OSError("another program was started")
            unless_ready.pop_all()

    def verify(self, checks: Sequence[tuple[bytes, bytes, bytes]]) -> tuple[bool, ...]:
        """As ``cose.verify`` of each."""
        request = marshal.dumps(tuple(checks))
        self._socket.sendall(len(request).to_bytes(4, "big") + request)
        return tuple(answer == 1 for answer in _read(self._socket, len(checks)))

    def close(self) -> None:
        """End the process, and wait until it is gone."""
        self._socket.close()
        self._process.kill()
        self._process.wait()


def _read(source: socket.socket, size: int) -> bytes:
    parts = []
    while size:
        parts.append(source.recv(size))
        if not parts[-1]:
            raise ConnectionError("the other process has ended")
        size -= len(parts[-1])
    return b"".join(parts)


def main() -> None:
    """Answer requests until the node closes the socket."""
    with socket.socket(fileno=sys.stdin.fileno()) as node, contextlib.suppress(OSError):
        node.sendall(GREETING)
        while True:
            request = _read(node, int.from_bytes(_read(node, 4), "big"))
            checks = marshal.loads(request)  # noqa: S302 (its parent made it)
            node.sendall(bytes(cose.verify(*check) for check in checks))


if __name__ == "__main__":
    main()
