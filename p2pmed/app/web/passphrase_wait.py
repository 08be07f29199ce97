"""A node that starts without its passphrase: it waits until somebody gives it.

After a power cut the machine starts by itself, and nobody may be there. The control socket is
served at once; ``p2pmed unlock`` gives the passphrase, and the node starts. Every other question is
answered with what to do.
"""

from __future__ import annotations

import asyncio
import json
from pathlib import Path
from typing import Any, Final

from aiohttp import web

from p2pmed.app.staff.guesses import Guesses
from p2pmed.errors import Invalid, Locked, P2pmedError
from p2pmed.node.control.control_server import listen_at
from p2pmed.node.home.setup import load_keys
from p2pmed.sentences import say
from p2pmed.system import advice

UNLOCK: Final = "session.unlock"
STARTING: Final = {"locked": True, "staff": None, "locks_in_s": None, "why": "the node starts now"}


async def wait_for_passphrase(home: Path) -> str:
    """The passphrase that opens the home. May be cancelled at any time."""
    found: asyncio.Future[str] = asyncio.get_running_loop().create_future()
    guesses = Guesses()

    async def handle(request: web.Request) -> web.Response:
        if request.match_info["operation"] != UNLOCK:
            text = "this node waits for its passphrase since the machine started"
            hint = say("`p2pmed unlock --home {0}`", advice.quoted(home))
            return _refusal(Locked(text, hint=hint))
        try:
            words = str(json.loads(await request.read()).get("words", ""))
            async with guesses.passphrase(home):
                await asyncio.to_thread(load_keys, home, words)
        except P2pmedError as error:
            return _refusal(error)
        except (ValueError, AttributeError) as error:
            return _refusal(Invalid(str(error)))
        if not found.done():
            found.set_result(words)
        return _line({"result": STARTING})

    app = web.Application()
    app.router.add_post("/v1/{operation}", handle)
    async with listen_at(app, home):
        return await found


def _refusal(error: P2pmedError) -> web.Response:
    return _line({"error": str(error), "hint": error.hint, **error.values()})


def _line(result: dict[str, Any]) -> web.Response:
    return web.Response(
        body=json.dumps(result).encode() + b"\n", content_type="application/x-ndjson"
    )
