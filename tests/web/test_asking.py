"""Whoever asks a running node is told the truth when that node dies over it."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from p2pmed.app.admin.control_client import call_running_node
from p2pmed.errors import Closed
from p2pmed.node.control.socket_file import socket_path


async def test_a_node_killed_in_the_middle_of_a_line_has_not_answered(tmp_path: Path) -> None:
    """Half an answer is none, and one clear sentence, not a fault of the JSON."""
    told = []

    async def die(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b'HTTP/1.0 200 OK\r\n\r\n{"progress": {"done": 1}}\n{"result": {"pa')
        await writer.drain()
        writer.close()

    with socket_path(tmp_path) as path:
        server = await asyncio.start_unix_server(die, path=path)
    async with server:
        with pytest.raises(Closed, match="closed before it answered"):
            await call_running_node(tmp_path, "general.status", {}, told.append)
    assert told == [{"done": 1}]
