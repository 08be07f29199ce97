"""Who is signed in, in which browsers: a random cookie each, good while that person is there.

Several people work at once, each in as many browsers as they sign in with. A browser's sign-in ends
when it is locked, when nobody touches it for as long as the node waits, after twelve hours, and
when its person is signed out. A browser may be handed to patients, who see their own records by
card and PIN, and nothing else until somebody signs in there again. Every change sets a new cookie
value: a browser that keeps a page for its "Back" button then asks the node instead of showing it.

For a day the disk remembers whose a cookie was, by its digest, unless the browser was locked by
hand or handed over. That allows one thing: leaving a sealed draft of a form that comes late.
"""

from __future__ import annotations

import secrets
import time
from hashlib import sha256
from typing import Final

from aiohttp import web

from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.security_log import SecurityEvent
from p2pmed.node.node import Node
from p2pmed.node.sessions import SignedIn
from p2pmed.world import Space, rows_under

UNATTENDED: Final = "P2pmed-Unattended"
"""The header of a request that a page makes by itself."""
BROWSERS: Final = b"browser."
"""Rows of ``Space.LOCAL``: the digest of a cookie -> when it signed in (8), and who (32)."""
KEPT_MS: Final = 86_400_000
LONGEST_S: Final = 12 * 3_600
"""After it a browser signs in again, however busy it is."""
FRESH_S: Final = 600
"""For so long after signing in, a browser may change who can get in."""


class _Browser:
    """One that somebody signed in with."""

    def __init__(self, who: SignedIn, *, for_patients: bool) -> None:
        self.who = who
        self.changes = who.changes
        self.for_patients = for_patients
        self.since = self.touched = time.monotonic()


class Visitors:
    """The browsers in which somebody is signed in."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._cookie = f"p2pmed-{node.key.hex()[:12]}"
        """All ports of a host share their cookies: each home has a name of its own."""
        self._browsers: dict[bytes, _Browser] = {}
        """By the digest of their cookie."""

    def knows(self, request: web.Request) -> bool:
        """Whether a request comes from the browser of a member of staff who is signed in."""
        browser = self._open(request)
        return browser is not None and not browser.for_patients

    def serves_patients(self, request: web.Request) -> bool:
        """Whether it comes from a browser that was handed to patients."""
        browser = self._open(request)
        return browser is not None and browser.for_patients

    def who(self, request: web.Request) -> SignedIn | None:
        """Who signed in with this browser, or handed it to patients."""
        return browser.who if (browser := self._open(request)) else None

    def touch(self, request: web.Request) -> None:
        """Somebody uses this browser, which postpones its lock. A page's own timer does not."""
        if (browser := self._open(request)) and UNATTENDED not in request.headers:
            browser.touched = browser.who.touched = time.monotonic()

    def _open(self, request: web.Request) -> _Browser | None:
        browser = self._browsers.get(self._key(request))
        return browser if browser and self._holds(browser) else None

    def _holds(self, browser: _Browser) -> bool:
        sessions = self._node.sessions
        is_idle = (
            sessions._idle_s is not None and time.monotonic() - browser.touched > sessions._idle_s
        )
        is_old = time.monotonic() - browser.since > LONGEST_S
        is_current = browser.changes == browser.who.changes and not is_old
        return sessions._is_here(browser.who) and is_current and not is_idle

    def _key(self, request: web.Request) -> bytes:
        return _digest(request.cookies.get(self._cookie_of(request), ""))

    def _cookie_of(self, request: web.Request) -> str:
        """With the prefix, no unencrypted page of the same host can set it."""
        return f"__Host-{self._cookie}" if request.secure else self._cookie

    def is_fresh(self, request: web.Request) -> bool:
        """Whether a PIN or passphrase was typed in this browser a short while ago."""
        browser = self._open(request)
        return browser is not None and time.monotonic() - browser.since < FRESH_S

    def name(self, request: web.Request) -> str:
        """By which this browser is told from others; empty for one that nobody signed in with."""
        return key.hex() if (key := self._key(request)) in self._browsers else ""

    def last_person(self, request: web.Request) -> bytes:
        """The key of the member of staff whose browser it is or lately was; else empty."""
        if (browser := self._open(request)) and not browser.for_patients:
            return browser.who.begun.person
        raw = self._node.desk.disk.get(Space.LOCAL, BROWSERS + self._key(request))
        if raw is None or self._is_old(raw):
            return b""
        return (
            raw[8:] if any(each.person == raw[8:] for each in self._node.sessions._staff()) else b""
        )

    def _is_old(self, raw: bytes) -> bool:
        return abs(self._node.desk.clock.wall_ms() - int.from_bytes(raw[:8], "big")) >= KEPT_MS

    async def sign_in(
        self, request: web.Request, answer: web.StreamResponse, person: str, text: str
    ) -> None:
        """Let ``person`` in, by PIN or passphrase. Raises ``Locked``."""
        who = await self._node.sessions.sign_in(text.strip(), person)
        key = self._renew(request, answer, _Browser(who, for_patients=False))
        desk = self._node.desk
        for old, raw in list(rows_under(desk.disk, Space.LOCAL, BROWSERS)):
            if self._is_old(raw):
                desk.disk.stage(Space.LOCAL, BROWSERS + old, None)
        row = desk.clock.wall_ms().to_bytes(8, "big") + who.begun.person
        desk.disk.stage(Space.LOCAL, BROWSERS + key, row)
        await desk.flush()

    def hand_over(self, request: web.Request, answer: web.StreamResponse) -> None:
        """Give the browser to patients."""
        if who := self.who(request):
            staff_of(self._node.sessions).note(SecurityEvent.HANDED_OVER, who=who.begun.name)
            self._renew(request, answer, _Browser(who, for_patients=True))

    def sign_out(self, request: web.Request, answer: web.StreamResponse) -> None:
        """Lock this browser, and sign its person out unless they work in another one."""
        self._renew(request, answer, None)

    def _renew(
        self, request: web.Request, answer: web.StreamResponse, browser: _Browser | None
    ) -> bytes:
        before = self._browsers.pop(self._key(request), None)
        self._node.desk.disk.stage(Space.LOCAL, BROWSERS + self._key(request), None)
        self._browsers = {key: one for key, one in self._browsers.items() if self._holds(one)}
        value = secrets.token_urlsafe(32)
        if browser is not None:  # a locked one gets a fresh value too, which opens nothing
            self._browsers[_digest(value)] = browser
        if before and all(one.who is not before.who for one in self._browsers.values()):
            heir = browser.who if browser else None
            self._node.sessions.sign_out(before.who, "somebody locked it", heir=heir)
        answer.set_cookie(
            self._cookie_of(request), value, path="/", httponly=True, samesite="Strict"
        )
        return _digest(value)


def _digest(cookie: str) -> bytes:
    return sha256(cookie.encode(errors="replace")).digest()[:16]
