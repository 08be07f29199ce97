"""Asking a running node over its control socket: the side of whoever asks.

Most commands only ask, so this module loads nothing but asyncio: a command then starts ten times
sooner than a node. It speaks HTTP/1.0, so that the answer ends with the connection and needs no
client library. ``node/control/control_server.py`` serves the socket and says what the lines of the
answer are.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import sys
from collections.abc import AsyncGenerator, Callable
from pathlib import Path
from typing import Any, Final

from p2pmed.errors import Closed, ConfigError, LocalProtocolError, P2pmedError, class_of
from p2pmed.node.control.program_mark import program_mark
from p2pmed.node.control.socket_file import KEY_HEADER, SOCKET, socket_path
from p2pmed.sentences import from_parts, say

LINE_BYTES_MAX: Final = 64 * 1024 * 1024
CONNECT_S_MAX: Final = 2.0


async def _connect(home: Path) -> tuple[asyncio.StreamReader, asyncio.StreamWriter, str]:
    """A connection to the node, and the key to show there. Raises ``OSError``.

    On a system without Unix sockets the file in their place names a port on loopback and that key.
    """
    if (home / SOCKET).is_file():
        from p2pmed.system.files import is_locked

        if not is_locked(home / SOCKET):  # its node was killed: the port may be anybody's by now
            raise ConnectionRefusedError
        port, key = (home / SOCKET).read_text(encoding="ascii").split()
        opened = await asyncio.open_connection("127.0.0.1", int(port), limit=LINE_BYTES_MAX)
        return *opened, key
    if sys.platform == "win32":
        raise FileNotFoundError(home / SOCKET)
    with socket_path(home) as path:
        return *await asyncio.open_unix_connection(path, limit=LINE_BYTES_MAX), ""


async def is_served(home: Path) -> bool:
    """Whether a process listens; a node that was killed leaves its socket and no listener."""
    try:
        _, writer, _ = await _connect(home)
    except FileNotFoundError, ConnectionRefusedError:
        return False
    except OSError:
        return True  # somebody is there and too busy; asking will say more
    writer.close()
    with contextlib.suppress(OSError):
        await writer.wait_closed()
    return True


async def runs_another_program(home: Path) -> bool:
    """Whether the node that runs in ``home`` was started before the program was changed."""
    if not await is_served(home):
        return False
    try:
        answer = await call_running_node(home, "program", {}, lambda progress: None)
    except P2pmedError:  # an older one knows no such question
        return True
    return bool(answer["program"] != program_mark())


async def serving(home: Path) -> dict[str, Any]:
    """The running node's port of the pages (``web``) and the bound it has met (``full_at_mb``).

    Empty if it cannot say: it is older, or still waits for its passphrase.
    """
    try:
        return await call_running_node(home, "serving", {}, lambda progress: None)
    except P2pmedError:
        return {}


async def call_running_node(
    home: Path,
    operation: str,
    values: dict[str, Any],
    report: Callable[[dict[str, Any]], None],
) -> dict[str, Any]:
    """Ask the node that runs in ``home``. Raises the error that the node answers with."""
    try:
        async with contextlib.aclosing(_lines(home, operation, values)) as lines:
            async for line in lines:
                if "progress" in line:
                    report(line["progress"])
                elif "result" in line:
                    said = {each: each for each in map(from_parts, line.get("sentences", ()))}
                    return dict((_said(line["result"], said) if said else line["result"]) or {})
                else:
                    patients = [bytes.fromhex(each) for each in line.get("patients", ())]
                    parts = line.get("parts") or (line["error"], line.get("hint", ""))
                    message, hint = map(from_parts, parts)
                    error = class_of(line.get("class", ""))(message, hint=hint, patients=patients)
                    error.code, error.field = line.get("code", "failed"), line.get("field", "")
                    error.written = tuple(map(bytes.fromhex, line.get("written", ())))
                    raise error
    except OSError as cause:
        raise ConfigError(
            "a process uses this home but does not answer",
            hint="wait a moment; if it stays so, look at that process's log",
        ) from cause
    raise Closed("the running node closed before it answered")


def _said(answer: Any, sentences: dict[str, str]) -> Any:
    """An answer with its sentences in the place of their English."""
    if isinstance(answer, dict):
        return {name: _said(each, sentences) for name, each in answer.items()}
    if isinstance(answer, list):
        return [_said(each, sentences) for each in answer]
    return sentences.get(answer, answer)


async def _lines(home: Path, operation: str, values: dict[str, Any]) -> AsyncGenerator[Any]:
    """The lines of the answer, as they come."""
    async with asyncio.timeout(CONNECT_S_MAX):
        reader, writer, key = await _connect(home)
    body = json.dumps(values).encode()
    head = (
        f"POST /v1/{operation} HTTP/1.0\r\nHost: node\r\n{KEY_HEADER}: {key}\r\n"
        f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n"
    )
    try:
        writer.write(head.encode() + body)
        await writer.drain()
        status = (await reader.readline()).split()
        if status and status[1:2] != [b"200"]:
            raise LocalProtocolError(
                say("the running node refused the question ({0})", repr(status[1:2]))
            )
        while (await reader.readline()).strip():
            pass  # the rest of the head says nothing that we ask
        while (line := await reader.readline()).endswith(b"\n"):  # half a line: it was killed
            yield json.loads(line)
    finally:
        writer.close()
        with contextlib.suppress(OSError):
            await writer.wait_closed()
