"""A bad line between two real programs: slow, far, and cut again and again.

A TCP proxy on loopback, for machines whose kernel has no ``netem``. Both ways carry so many bytes a
second, shared by all connections; what left arrives a delay later; every so often all connections
are reset, and what was on its way is lost.

Rule: it hoards nothing. Its buffers are a few hundred milliseconds of the line, so that a sender
feels it as it would feel a modem with a short queue.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

from p2pmed.discovery.records import parse_address
from p2pmed.values import MutableStruct

PIECE_BYTES: Final = 256
KERNEL_BYTES: Final = 4_096
"""What the system may keep of what the proxy has not read; it doubles the figure."""


class _Way(MutableStruct):
    """One direction: when the line is free, and what it has carried."""

    free_at: float = 0.0
    carried: int = 0


class ThinLine:
    """A running proxy; made by ``thin_line``."""

    def __init__(self, target: str, bytes_per_s: int, delay_ms: int) -> None:
        self.address = ""
        """Dial this instead of the target."""
        self.connections = 0
        self.cuts = 0
        self.there, self.back = _Way(), _Way()
        self._target = parse_address(target)
        self._rate = bytes_per_s
        self._delay_s = delay_ms / 1_000
        self._open: set[asyncio.WriteTransport] = set()
        self._tasks: set[asyncio.Task[None] | None] = set()

    def cut(self) -> None:
        """Reset every connection; new ones are taken at once."""
        self.cuts += 1
        for transport in list(self._open):
            transport.abort()

    async def close(self) -> None:
        """Cut it for good."""
        self.cut()
        await asyncio.gather(*(task for task in self._tasks if task), return_exceptions=True)

    async def carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve one connection until an end or a cut closes it."""
        self.connections += 1
        self._tasks.add(asyncio.current_task())
        self._open.add(writer.transport)
        with contextlib.suppress(OSError):
            await asyncio.sleep(2 * self._delay_s)  # TCP's own way there and back
            sock = _socket()
            await asyncio.get_running_loop().sock_connect(sock, self._target)
            far_reader, far_writer = await asyncio.open_connection(sock=sock, limit=PIECE_BYTES)
            both = {writer.transport, far_writer.transport}
            self._open |= both
            await asyncio.gather(
                self._pump(self.there, reader, far_writer),
                self._pump(self.back, far_reader, writer),
                return_exceptions=True,
            )
            self._open -= both
            for transport in both:
                transport.abort()

    async def _pump(
        self, way: _Way, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        loop = asyncio.get_running_loop()
        pipe: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()
        arriving = asyncio.create_task(_arrive(pipe, writer))
        with contextlib.suppress(OSError):
            while piece := await reader.read(PIECE_BYTES):
                way.free_at = max(way.free_at, loop.time()) + len(piece) / self._rate
                await asyncio.sleep(way.free_at - loop.time())
                way.carried += len(piece)
                pipe.put_nowait((loop.time() + self._delay_s, piece))
        pipe.put_nowait((loop.time() + self._delay_s, b""))
        await arriving


async def _arrive(pipe: asyncio.Queue[tuple[float, bytes]], writer: asyncio.StreamWriter) -> None:
    """Hand on what has been under way for long enough; an empty piece is the end."""
    while True:
        at, piece = await pipe.get()
        await asyncio.sleep(at - asyncio.get_running_loop().time())
        if not piece or writer.is_closing():
            writer.close()
            return
        writer.write(piece)


@asynccontextmanager
async def thin_line(
    target: str, *, bytes_per_s: int, delay_ms: int, cut_every_s: float = 0
) -> AsyncIterator[ThinLine]:
    """A bad line to ``target`` (``host:port``); ``delay_ms`` is one way. Leaving cuts it."""
    line = ThinLine(target, bytes_per_s, delay_ms)

    async def cutting() -> None:
        while True:
            await asyncio.sleep(cut_every_s)
            line.cut()

    listening = _socket()
    listening.bind(("127.0.0.1", 0))
    server = await asyncio.start_server(line.carry, sock=listening, limit=PIECE_BYTES)
    line.address = f"127.0.0.1:{listening.getsockname()[1]}"
    cutter = asyncio.create_task(cutting()) if cut_every_s else None
    try:
        yield line
    finally:
        if cutter is not None:
            cutter.cancel()
        server.close()
        await line.close()


def _socket() -> socket.socket:
    """One whose receive buffer is small from the beginning, as TCP's window demands."""
    sock = socket.socket()
    sock.setblocking(False)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, KERNEL_BYTES)
    return sock
