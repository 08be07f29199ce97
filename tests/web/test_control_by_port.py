"""A node answers its owner's commands also where a system has no Unix sockets."""

from __future__ import annotations

from pathlib import Path

from aiohttp import ClientSession, web

from p2pmed.app.admin.control_client import call_running_node, is_served
from p2pmed.node.control.control_server import listen_at
from p2pmed.node.control.socket_file import SOCKET


async def test_only_who_reads_the_home_is_answered(tmp_path: Path) -> None:
    """The port is open to every page in this machine's browser, and the key is in the home."""

    async def answer(request: web.Request) -> web.Response:
        return web.Response(text='{"result": {"asked": "' + request.match_info["what"] + '"}}\n')

    app = web.Application()
    app.router.add_post("/v1/{what}", answer)
    async with listen_at(app, tmp_path, by_port=True):
        assert await is_served(tmp_path)
        assert await call_running_node(tmp_path, "status", {}, lambda told: None) == {
            "asked": "status"
        }
        port = (tmp_path / SOCKET).read_text().split()[0]
        async with ClientSession() as session:
            for headers in ({}, {"P2pmed-Key": "0" * 64}):
                url = f"http://127.0.0.1:{port}/v1/status"
                async with session.post(url, headers=headers) as refused:
                    assert refused.status == 403
    assert not await is_served(tmp_path)
