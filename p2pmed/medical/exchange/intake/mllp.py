"""Listens for MLLP: messages between the bytes 0B and 1C, each answered before the next is read.

It uses plain sockets: asyncio's streams discard what is unread as soon as one write fails.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from contextlib import asynccontextmanager, suppress
from ipaddress import ip_address
from typing import Final, TypeAlias

from p2pmed.errors import P2pmedError
from p2pmed.medical.exchange.hl7 import MESSAGE_BYTES_MAX

START: Final = b"\x0b"
END: Final = b"\x1c"
BLANK: Final = b"\0\t\n\r "
CONNECTIONS_MAX: Final = 16
"""Of one port. The oldest is closed for a new one: senders that restart leave theirs open."""
STALL_S: Final = 60.0
"""For the next bytes of a message that has begun, and for its answer to be taken."""
CLOSING_S: Final = 2.0
"""For the frames that have arrived when a port is closed."""
Take: TypeAlias = Callable[[bytes], Awaitable[list[bytes]]]
"""A handler that takes a message (cut just beyond the size limit) and returns the replies."""
_Connections: TypeAlias = dict[asyncio.Task[None], socket.socket]


@asynccontextmanager
async def listening(
    host: str, port: int, allowed: Collection[str], take: Take
) -> AsyncIterator[None]:
    """Serve this machine and the ``allowed`` addresses while the block runs. Raises ``OSError``."""
    family = socket.AF_INET6 if ip_address(host).version == 6 else socket.AF_INET
    connections: _Connections = {}
    with socket.create_server((host, port), family=family) as server:
        server.setblocking(False)
        accepting = asyncio.create_task(_accept(server, allowed, take, connections))
        try:
            yield
        finally:
            accepting.cancel()
            await asyncio.wait([accepting])
            await _close(dict(connections), CLOSING_S)


async def _accept(
    server: socket.socket, allowed: Collection[str], take: Take, connections: _Connections
) -> None:
    while True:
        try:
            line, address = await asyncio.get_running_loop().sock_accept(server)
        except OSError:  # such as too many open files, which may pass
            await asyncio.sleep(1)
            continue
        peer = ip_address(address[0])
        if not peer.is_loopback and str(peer) not in allowed:
            line.close()
            continue
        connections[task := asyncio.create_task(_serve(line, take))] = line
        task.add_done_callback(lambda done: connections.pop(done).close())
        if len(connections) > CONNECTIONS_MAX:
            oldest = next(iter(connections))
            await _close({oldest: connections[oldest]}, STALL_S)


async def _close(connections: _Connections, within_s: float) -> None:
    """End connections, after the frames that have arrived on them are taken."""
    if not connections:
        return
    for line in connections.values():
        with suppress(OSError):
            line.shutdown(socket.SHUT_RDWR)
    try:
        await asyncio.wait(connections, timeout=within_s)
    finally:
        for task in connections:
            task.cancel()
        await asyncio.wait(connections)


async def _serve(line: socket.socket, take: Take) -> None:
    is_heard = True
    with suppress(OSError, P2pmedError):  # without an answer, the sender tries again
        async for message in _frames(line):
            for answer in await take(message):
                is_heard = is_heard and await _send(line, answer)


async def _send(line: socket.socket, answer: bytes) -> bool:
    """Send one frame; false if the sender has hung up, or reads no answers."""
    try:
        line.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        async with asyncio.timeout(STALL_S):
            await asyncio.get_running_loop().sock_sendall(line, START + answer + END + b"\r")
    except OSError:
        return False
    return True


async def _frames(line: socket.socket) -> AsyncIterator[bytes]:
    """Yield a connection's MLLP frames; none unless its first non-blank byte begins one.

    A web page can make a browser post to this port, but cannot choose those bytes.

    Later bytes outside a frame are passed over, and so is a frame that another one interrupts.
    """
    message: bytearray | None = None
    has_begun = False
    while True:
        async with asyncio.timeout(None if message is None else STALL_S):
            if not (chunk := await asyncio.get_running_loop().sock_recv(line, 1 << 16)):
                return
        if not has_begun and (first := chunk.lstrip(BLANK)[:1]):
            if first != START:
                return
            has_begun = True
        *ended, rest = chunk.split(END)
        for number, piece in enumerate((*ended, rest)):
            _, start, inside = piece.rpartition(START)
            message = bytearray() if start else message
            if message is not None:
                message += inside[: MESSAGE_BYTES_MAX + 1 - len(message)]
                if number < len(ended):
                    yield bytes(message)
                    message = None
