"""A connection whose socket is gone already is closed quietly."""

import asyncio
import socket

from p2pmed.aio.connection import drop_unsent, tune_socket
from p2pmed.aio.loop import run


def test_a_closed_transport_can_be_tuned_and_reset():
    async def main():
        ours, theirs = socket.socketpair()
        with theirs:
            _, writer = await asyncio.open_connection(sock=ours)
            sock = writer.get_extra_info("socket")
            writer.close()
            await writer.wait_closed()
            tune_socket(sock)
            drop_unsent(writer.transport)

    run(main())
