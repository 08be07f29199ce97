"""Who is signed in, in which browsers: a random cookie each, good while the node is unlocked.

One person has the node at a time, in as many browsers as they sign in with. Whoever else signs in
takes over, and the pages of the last person end; so they do when the node locks by itself, and each
browser that nobody touches for as long. A browser may be handed to patients, who see their own
records by card and PIN, and nothing else until somebody signs in there again. Every change sets a
new cookie value: a browser that keeps a page for its "Back" button then asks the node instead of
showing it.
"""

from __future__ import annotations

import secrets
import time

from aiohttp import web

from p2pmed.node.node import Node
from p2pmed.web.pages.opened_forms import OpenedForms


class _Browser:
    """One that somebody signed in with."""

    def __init__(self, *, for_patients: bool) -> None:
        self.for_patients = for_patients
        self.touched = time.monotonic()


class Visitors:
    """The browsers that have the node's session."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._cookie = f"p2pmed-{node.key.hex()[:12]}"
        """All ports of a host share their cookies: each home has a name of its own."""
        self._browsers: dict[str, _Browser] = {}
        """By the value of their cookie."""
        self._session = 0
        self.opened = OpenedForms(node)

    def knows(self, request: web.Request) -> bool:
        """Whether a request comes from a browser of whoever has the node unlocked."""
        browser = self._open(request)
        return browser is not None and not browser.for_patients

    def serves_patients(self, request: web.Request) -> bool:
        """Whether it comes from a browser that was handed to patients."""
        browser = self._open(request)
        return browser is not None and browser.for_patients

    def _open(self, request: web.Request) -> _Browser | None:
        sessions, browser = self._node.sessions, self._browsers.get(self.name(request))
        if browser is None or not sessions.unlocked or sessions.number != self._session:
            return None
        now = time.monotonic()
        if sessions.idle_s is not None and now - browser.touched > sessions.idle_s:
            return None
        browser.touched = now
        return browser

    def cookie(self, request: web.Request) -> str:
        """What the browser shows, whether or not it is known."""
        return request.cookies.get(self._cookie, "")

    def name(self, request: web.Request) -> str:
        """By which this browser is told from others; empty for one that nobody signed in with."""
        given = self.cookie(request).encode()
        return next(
            (one for one in self._browsers if secrets.compare_digest(one.encode(), given)), ""
        )

    def knew(self, request: web.Request) -> bool:
        """Whether it comes from a staff browser of the last session, which may have locked."""
        browser = self._browsers.get(self.name(request))
        return browser is not None and not browser.for_patients

    async def sign_in(
        self, request: web.Request, answer: web.StreamResponse, person: str, words: str
    ) -> None:
        """Let ``person`` in, by PIN or passphrase. Raises ``Locked``."""
        sessions, words = self._node.sessions, words.strip()
        if sessions.unlocked and person == sessions.status()["staff"]:
            async with sessions.signing(words, person):
                pass  # the right words: the session goes on, in one more browser
        else:
            await sessions.unlock(words, name=person, by_pin=sessions.is_pin(words, person))
        if self._session != sessions.number:
            self._session = sessions.number
            self._browsers.clear()
        self._renew(request, answer, _Browser(for_patients=False))

    def hand_over(self, request: web.Request, answer: web.StreamResponse) -> None:
        """Give the browser to patients."""
        self._renew(request, answer, _Browser(for_patients=True))

    def sign_out(self, request: web.Request, answer: web.StreamResponse) -> None:
        """Lock this browser, and the node unless it is open in another one."""
        self._renew(request, answer, None)
        if not self._browsers:
            self._node.sessions.lock("somebody locked it")

    def _renew(
        self, request: web.Request, answer: web.StreamResponse, browser: _Browser | None
    ) -> None:
        self._browsers.pop(self.name(request), None)
        if browser is None or browser.for_patients:
            self.opened.forget(self.cookie(request))
        value = secrets.token_urlsafe(32)
        if browser is not None:  # a locked one gets a fresh value too, which opens nothing
            self._browsers[value] = browser
        answer.set_cookie(self._cookie, value, path="/", httponly=True, samesite="Strict")
