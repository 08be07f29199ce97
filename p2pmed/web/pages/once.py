"""A form that is sent again is recorded once: after a reload, "Back" or a double tap.

Rule: every page gives its forms a token of its own. The same token with the same contents is the
same form; if it wrote something the first time, it is not served again. What only reads, such as a
search, and what was refused may be sent as often as anybody likes.
"""

from __future__ import annotations

import asyncio
import hashlib
import re
import secrets
from collections.abc import Awaitable, Callable, Mapping
from contextvars import ContextVar
from typing import Any, Final

from aiohttp import web

from p2pmed.medical.exchange.resources.index import QUIET
from p2pmed.node.node import Node

FIELD: Final = "once"
KEPT_MAX: Final = 10_000
"""Forms that are remembered, the newest ones."""
LETTERS, LENGTH = "jqxz", 20
"""Of a token, which so never spells a word or a number. It need not be secret."""
_FORM: Final = re.compile(r'<form\b[^>]*\bmethod="post"[^>]*>')


class SentBefore(Exception):
    """The form was recorded already; ``led_to`` is the address that came next, if any."""

    def __init__(self, led_to: str) -> None:
        super().__init__()
        self.led_to = led_to


def with_tokens(page: str) -> str:
    """The page, with a new token in its forms."""
    token = "".join(secrets.choice(LETTERS) for _ in range(LENGTH))
    return _FORM.sub(rf'\g<0><input type="hidden" name="{FIELD}" value="{token}">', page)


class Once:
    """The forms that were recorded since the node was started."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._sent: dict[bytes, asyncio.Future[str | None]] = {}
        """By the digest of a form, where it led; ``None`` if it wrote nothing."""

    async def serve(
        self, request: web.Request, page: Callable[[web.Request], Awaitable[web.StreamResponse]]
    ) -> web.StreamResponse:
        """What ``page`` answers. Raises ``SentBefore`` before it has done anything."""
        if request.method != "POST":
            return await page(request)
        sending = _Sending(self._sent, request.path_qs)
        outer = _SENDING.set(sending)
        before, led_to = self._ends(), None
        try:
            if not request.content_type.startswith("multipart/") and FIELD in await request.post():
                await claim(await request.read())
            answer = await page(request)
            led_to = "" if answer.status < web.HTTPBadRequest.status_code else None
        except web.HTTPSeeOther as onward:
            led_to = str(onward.location)
            raise
        except asyncio.CancelledError:  # the browser gave up, and will try again
            led_to = ""
            raise
        finally:
            _SENDING.reset(outer)
            sending.end(led_to if self._has_written(before) else None)
        return answer

    def _ends(self) -> dict[Any, int]:
        own = self._node.key
        return {key: end for key, end in self._node.desk.logs.frontier() if key.author == own}

    def _has_written(self, before: Mapping[Any, int]) -> bool:
        return any(
            not entry.kind.startswith(QUIET)
            for key, end in self._ends().items()
            for entry in self._node.desk.logs.entries(key, before.get(key, 0), end)
        )


class _Sending:
    """One request, from when its contents are known until it is answered."""

    def __init__(self, sent: dict[bytes, asyncio.Future[str | None]], address: str) -> None:
        self._sent, self._address, self._key = sent, address, b""

    async def begin(self, contents: bytes) -> None:
        key = hashlib.sha256(self._address.encode() + b"\0" + contents).digest()
        while (first := self._sent.get(key)) is not None:
            if (led_to := await asyncio.shield(first)) is not None:
                raise SentBefore(led_to)
        self._key, self._sent[key] = key, asyncio.get_running_loop().create_future()

    def end(self, led_to: str | None) -> None:
        if not self._key:
            return
        self._sent[self._key].set_result(led_to)
        if led_to is None:
            del self._sent[self._key]
        elif len(self._sent) > KEPT_MAX:
            del self._sent[next(key for key, each in self._sent.items() if each.done())]


_SENDING: Final[ContextVar[_Sending | None]] = ContextVar("sending", default=None)


async def claim(contents: bytes) -> None:
    """Say what the form that is being served holds, or its digest. Raises ``SentBefore``."""
    if (sending := _SENDING.get()) is not None:
        await sending.begin(contents)
