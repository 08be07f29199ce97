"""Sealed files that a phone fetches without TLS, so that it meets no certificate.

The file is sealed already, its address is random, and both end after a quarter of an hour.
"""

from __future__ import annotations

from typing import Final

from aiohttp import web
from markupsafe import Markup

from p2pmed.app.web.pages.square_codes import draw_square_code
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.record.access.ended_access import has_access_ended

AT: Final = "/r/"
OFFERED_MS: Final = 15 * 60_000
OFFERS_MAX: Final = 32
OFFERED_BYTES_MAX: Final = 128 * 1024 * 1024


def ended() -> web.HTTPNotFound:
    """The answer at an address that is over."""
    return web.HTTPNotFound(text="This address has ended. Ask the clinic for a new one.")


def square_for(site: Site, path: str) -> Markup:
    """The code that leads a phone to ``path``; empty unless the pages are shared."""
    shared = next(iter(site.node.pages.show().addresses), "")
    return draw_square_code(shared.replace("https", "http", 1) + path) if shared else Markup()


def secure_square_for(site: Site, path: str) -> Markup:
    """The same under the clinic's own certificate; empty without a valid one."""
    own = site.node.pages.show().own_address
    return draw_square_code(own + path) if own else Markup()


class Offers:
    """Files in memory, one set for a site (``site.shared``); an erasure ends them all."""

    def __init__(self, site: Site) -> None:
        self._desk = site.node.desk
        self._files: dict[str, tuple[int, bytes, str, bytes]] = {}
        site.node.erasure.at_erasure.append(self._files.clear)
        site.add_unencrypted(AT + "{name}", self._fetch)

    def offer(self, content: bytes, called: str, *, patient: bytes = b"") -> str:
        """The path of a file that is saved as ``called``; it ends with access to ``patient``."""
        name = f"{self._desk.entropy.token(12).hex()}.{called.rpartition('.')[2]}"
        self._files[name] = self._desk.clock.wall_ms(), content, called, patient
        self._prune()
        return AT + name

    async def _fetch(self, request: web.Request) -> web.StreamResponse:
        """For anybody who has the path; a phone's browser and its viewer may each ask."""
        self._prune()
        if (found := self._files.get(request.match_info["name"])) is None or has_access_ended(
            self._desk, found[3]
        ):
            raise ended()
        _, content, called, _ = found
        kind = "application/pdf" if called.endswith(".pdf") else "application/octet-stream"
        named = {"Content-Disposition": f'attachment; filename="{called}"'}
        return web.Response(body=content, content_type=kind, headers=named)

    def _prune(self) -> None:
        now, size = self._desk.clock.wall_ms(), 0
        for number, (name, (made_ms, content, *_)) in enumerate(list(self._files.items())[::-1]):
            size += len(content)
            if number >= OFFERS_MAX or size > OFFERED_BYTES_MAX or abs(now - made_ms) > OFFERED_MS:
                del self._files[name]
