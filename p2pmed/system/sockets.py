"""Waiting for a socket on any event loop: Windows' default loop has no ``add_reader``."""

from __future__ import annotations

import asyncio
import select
import socket
import struct
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

NO_LINGER: Final = struct.pack("HH" if sys.platform == "win32" else "ii", 1, 0)
"""For ``SO_LINGER``: the kernel forgets a closed connection at once."""
SHARE_PORT: Final[int] = getattr(
    socket, "SO_REUSEPORT" if sys.platform == "darwin" else "SO_REUSEADDR"
)
"""The option with which several processes hear broadcasts on one UDP port."""
_MIN_RTT: Final = struct.Struct("148xi")
"""``tcpi_min_rtt`` of Linux's ``struct tcp_info``, in microseconds; -1 before the first."""


def zone_name(index: int, name: str = "") -> str:
    """An interface as it stands after the ``%`` of an IPv6 address; Windows takes only numbers."""
    return str(index) if sys.platform == "win32" else name or socket.if_indextoname(index)


def limit_segments(line: socket.socket, size: int) -> bool:
    """Limit TCP segments both ways, before ``line`` connects; whether the system allows that."""
    try:
        line.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, size)
    except OSError, AttributeError:  # Windows and macOS
        return False
    return True


def round_trip_ms(line: Any) -> int:
    """A TCP connection's shortest round trip, by the kernel; 0 where that does not tell it."""
    if sys.platform == "linux":
        with suppress(OSError, AttributeError, ValueError, struct.error):
            info = line.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _MIN_RTT.size)
            return int(max(0, _MIN_RTT.unpack(info)[0]) // 1_000)
    return 0


def udp_listeners(port: int) -> int | None:
    """Count this machine's IPv4 sockets bound to a UDP port; ``None`` without Linux's ``/proc``."""
    try:
        rows = Path("/proc/net/udp").read_text(encoding="ascii").splitlines()[1:]
    except OSError:
        return None
    return sum(row.split()[1].endswith(f":{port:04X}") for row in rows)


def watch(watched: socket.socket, on_readable: Callable[[], None]) -> Callable[[], object]:
    """Call ``on_readable`` in the loop whenever there is something to read or accept.

    Returns what ends that; call it once, before the socket is closed.
    """
    loop = asyncio.get_running_loop()
    try:
        loop.add_reader(watched.fileno(), on_readable)
    except NotImplementedError:
        return _Watcher(watched, on_readable).stop
    return lambda: loop.remove_reader(watched.fileno())


if sys.platform == "win32":

    class Proactor(asyncio.IocpProactor):
        """Python's own closes a server when a client leaves too early (python/cpython#93821)."""

        def accept(self, listener: socket.socket) -> asyncio.Future[Any]:
            return asyncio.ensure_future(self._next(listener))

        async def _next(self, listener: socket.socket) -> Any:
            while listener.fileno() >= 0:
                with suppress(OSError):
                    return await super().accept(listener)
                await asyncio.sleep(0.05)
            raise ConnectionAbortedError


class _Watcher:
    """A thread that waits in ``select``, then until the loop has read, and so on."""

    def __init__(self, watched: socket.socket, on_readable: Callable[[], None]) -> None:
        self._watched, self._on_readable = watched, on_readable
        self._loop = asyncio.get_running_loop()
        self._ours, self._theirs = socket.socketpair()  # a byte: go on; closed: stop
        self._thread = threading.Thread(target=self._wait, name="p2pmed-socket", daemon=True)
        self._thread.start()

    def _wait(self) -> None:
        with self._theirs as reported, suppress(RuntimeError):  # the loop was closed first
            while reported not in select.select([self._watched, reported], [], [])[0]:
                self._loop.call_soon_threadsafe(self._read)
                reported.recv(1)

    def _read(self) -> None:
        try:
            if self._thread.is_alive():
                self._on_readable()
        finally:
            if self._thread.is_alive():
                self._ours.send(b".")

    def stop(self) -> None:
        self._ours.close()
        self._thread.join()
