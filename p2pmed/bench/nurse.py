"""A nurse at a clinic's pages: what a browser sends for each click, and how long that takes."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import Final, NamedTuple

import aiohttp

from p2pmed.bench.meter import Span
from p2pmed.bench.people import Villager
from p2pmed.bench.worker import PASSPHRASE
from p2pmed.errors import P2pmedError

VISIT: Final = {"reason": "Cough", "upper": "128", "lower": "82", "weight": "64", "note": "Rest."}
"""Four records: pressure, weight, a note and the encounter."""
_TOKEN: Final = re.compile(r'name="once" value="(\w+)"')
_PATIENT: Final = re.compile(r"/p/[a-z]+")


class Click(NamedTuple):
    """From sending a request until the page to which it leads has arrived."""

    name: str
    span: Span


class Nurse:
    """One browser; ``pause_s`` pass after each click."""

    def __init__(self, client: aiohttp.ClientSession, pause_s: float) -> None:
        self._client, self._pause_s = client, pause_s
        self._page = self._path = ""
        self.clicks: list[Click] = []

    async def sign_in(self, person: str) -> None:
        """Ends on *Today*."""
        await self._click("sign in", "/signin", {"person": person, "words": PASSPHRASE, "to": "/"})
        await self._click("Today", "/today")

    async def find(self, who: Villager) -> str:
        """Look somebody up by telephone number; the address of their page."""
        await self._click("open a form", "/find")
        await self._click("find", "/find", {"who": who.phone})
        return self._patient()

    async def register(self, who: Villager) -> str:
        """Register somebody, whatever namesakes there are; the address of their page."""
        year, month, day = who.birth.split("-")
        form = {"name": who.family + who.given, "sex": who.gender, "phone": who.phone}
        form |= {"year": year, "month": month, "day": day}
        await self._click("open a form", "/register")
        await self._click("register", "/register", form)
        if self._path == "/register":
            await self._click("register", "/register", form | {"same": "none"})
        return self._patient()

    async def check_in(self, patient: str) -> None:
        """Put the patient on the waiting list."""
        await self._click("open a form", f"{patient}/arrive")
        await self._click("check in", f"{patient}/arrive", {"reason": VISIT["reason"]})

    async def begin_visit(self, patient: str) -> str:
        """Open the form and type, which keeps a draft; the form's token."""
        await self._click("open a form", f"{patient}/visit")
        token = self._token()
        await self._click("keep a draft", f"{patient}/visit", VISIT, {"P2pmed-Draft": "Visit"})
        return token

    async def save_visit(self, patient: str, token: str) -> None:
        """Save the form, which leads to the next page."""
        await self._click("save a visit", f"{patient}/visit", {**VISIT, "once": token})
        if self._path != "/today":  # a number is asked about, as a child's weight is
            await self._click("Today", "/today")

    def _token(self) -> str:
        found = _TOKEN.search(self._page)
        return found[1] if found else ""

    def _patient(self) -> str:
        if not _PATIENT.fullmatch(self._path):
            raise P2pmedError("a page that was measured did not open the patient")
        return self._path

    async def _click(
        self,
        name: str,
        path: str,
        form: Mapping[str, str] | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> None:
        sent = None if form is None else {"once": self._token(), **form}
        start, method = time.monotonic(), "GET" if form is None else "POST"
        async with self._client.request(method, path, data=sent, headers=headers) as answer:
            self._page, self._path = await answer.text(), answer.url.path
        self.clicks.append(Click(name, (start, time.monotonic())))
        if not answer.ok or self._path == "/signin":
            raise P2pmedError(f"a page that was measured failed: {name}, status {answer.status}")
        await asyncio.sleep(self._pause_s)


@asynccontextmanager
async def nurse_at(port: int, person: str, pause_s: float) -> AsyncIterator[Nurse]:
    """A nurse who is signed in at the pages on this port of loopback."""
    address = f"http://127.0.0.1:{port}"
    cookies = aiohttp.CookieJar(unsafe=True)  # the host is an address, not a name
    headers = {"Origin": address}
    async with aiohttp.ClientSession(address, cookie_jar=cookies, headers=headers) as client:
        nurse = Nurse(client, pause_s)
        await nurse.sign_in(person)
        yield nurse
