"""``/couriers``: make a parcel, take one in, and see what is on the road.

A phone fetches and hands in a parcel without TLS, at a random address. What it hands in only waits
in memory until somebody who is signed in takes it.
"""

from __future__ import annotations

from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from aiohttp import web

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives.parcel import MAGIC
from p2pmed.app.web.pages.uploads import BYTES_MAX, parts, sent
from p2pmed.errors import INPUT_ERRORS, NotFound
from p2pmed.medical.exchange.couriers.answers import TakenParcels
from p2pmed.medical.exchange.couriers.service import (
    IN_A_FOLDER_MAX,
    SUFFIX,
    Couriers,
    takes_parcels,
)
from p2pmed.medical.pages.offers import OFFERED_MS, Offers, ended, square_for
from p2pmed.medical.pages.site_types import Site
from p2pmed.mesh.membership import MEMBER_TABLE

HAND_IN: Final = "/hand-in/"


class _Pages:
    def __init__(self, site: Site) -> None:
        self._site, self._offers = site, site.shared(Offers)
        self._door = "", 0
        """The address at which a phone may hand in, and when it was first shown."""
        self._uploaded: list[bytes] = []

    @property
    def _couriers(self) -> Couriers:
        found: Couriers = self._site.node.services.built_in_named("couriers")
        return found

    def _open_door(self) -> str:
        name, since_ms = self._door
        return name if abs(self._site.node.desk.clock.wall_ms() - since_ms) <= OFFERED_MS else ""

    async def shown(self, request: web.Request, **more: Any) -> web.StreamResponse:
        site, node = self._site, self._site.node
        door = self._open_door() or node.desk.entropy.token(12).hex()
        self._door = door, node.desk.clock.wall_ms()
        here = node.desk.describe(node.key).place
        places = {row.place for _, row in MEMBER_TABLE.scan(node.state()) if takes_parcels(row)}
        roads = self._couriers.road().places
        places |= {road.place for road in roads if road.awaits_answer}
        words: dict[str, Any] = {
            "made": None,
            "taken": None,
            "to": request.query.get("to", ""),
            "places": sorted(places - {here, ""}),
            "roads": roads,
            "door": square_for(site, HAND_IN + door),
            "handed": len(self._uploaded),
        }
        words |= more
        return site.show(request, "couriers.html", **words)

    async def changed(self, request: web.Request) -> web.StreamResponse:
        async with sent(request) as form:
            if "to" in form.texts:
                return await self._packed(request, form.texts["to"])
            file = form.files.get("parcel")
            taken = await (self._couriers.take(file) if file else self._take_uploaded())
        back = next((each.sender for each in taken.parcels), "")
        return await self.shown(request, taken=taken, to=back)

    async def _packed(self, request: web.Request, to: str) -> web.StreamResponse:
        with TemporaryDirectory(prefix="p2pmed-") as folder:
            made = await self._couriers.pack_at_most(to, Path(folder), size=BYTES_MAX)
            content = await in_thread(Path(made.file).read_bytes)
        at = self._offers.offer(content, made.number + SUFFIX)
        return await self.shown(request, made=made, at=at, square=square_for(self._site, at))

    async def _take_uploaded(self) -> TakenParcels:
        passed, self._uploaded = self._uploaded, []
        if not passed:
            raise NotFound(
                "no parcel file was received", hint="choose the parcel's file, or use the code"
            )
        with TemporaryDirectory(prefix="p2pmed-") as folder:
            for number, content in enumerate(passed, 1):
                await in_thread(Path(folder, f"{number}{SUFFIX}").write_bytes, content)
            return await self._couriers.take(Path(folder))

    async def hand_in(self, request: web.Request) -> web.StreamResponse:
        if request.match_info["name"] != self._open_door():
            raise ended()
        came = None
        if request.method == "POST" and request.content_type.startswith("multipart/"):
            space = BYTES_MAX - sum(map(len, self._uploaded))
            try:
                files = [raw async for _, _, raw in parts(request, space, claims=False)]
            except (*INPUT_ERRORS, ValueError):
                files = []
            parcels = [raw for raw in files if raw.startswith(MAGIC)]
            came = 0 < len(parcels) <= IN_A_FOLDER_MAX - len(self._uploaded)
            self._uploaded += parcels if came else ()
        return self._site.show(request, "hand-in.html", staff="", for_patients=False, came=came)


def add_couriers(site: Site) -> None:
    """The staff's page, and the one for a phone."""
    pages = _Pages(site)
    site.add(
        "/couriers",
        pages.shown,
        changes=pages.changed,
        of="courier",
        does="courier.pack",
        readers="courier.road",
    )
    site.add_unencrypted(HAND_IN + "{name}", pages.hand_in, takes_forms=True)
