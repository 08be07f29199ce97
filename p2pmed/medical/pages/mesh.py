"""The neighbours: who is there, what waits, what has to be decided: ``/mesh``."""

from __future__ import annotations

import contextlib
from functools import partial
from typing import Final

from aiohttp import web

from p2pmed.app.health.observations import observed_by
from p2pmed.app.health.places import (
    Link,
    Observed,
    PlaceRow,
    contact_ms,
    judge_place,
    link_by,
    silence,
)
from p2pmed.app.web.pages.rights import may_write
from p2pmed.errors import Invalid
from p2pmed.exports import running_version
from p2pmed.identity.roles import Role
from p2pmed.medical.node_types import Node
from p2pmed.medical.oversight.discrepancies.decisions import sentences
from p2pmed.medical.pages.links import branches
from p2pmed.medical.pages.own_entries import OwnEntries
from p2pmed.medical.pages.site_types import Site
from p2pmed.mesh.discrepancies import Ruling
from p2pmed.mesh.health import last_report
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.seats import validator_keys
from p2pmed.node.admin.merges import merge_choices, merges_of
from p2pmed.node.status.neighbours import connected_devices, entries_to_send
from p2pmed.replica.county_sync.anchors.anchor_tracker import county_heard_ms
from p2pmed.sentences import say
from p2pmed.values import Value, replace

PLACES_MAX: Final = 60
FINAL_S: Final = 5
MOVE_S: Final = 30
REASONS: Final = ("scanned-wrong", "typed-wrong", "two-packs", "looked-into")


class Place(Value, kw_only=True):
    """Another computer of the network."""

    name: str
    place: str
    here: bool
    """Whether it is connected now."""
    suspect: bool
    """It has not answered lately."""
    news_ms: int | None
    """How recent what it wrote is here; ``None``: nothing of it has come."""
    to_send: int
    """Entries that it does not have yet, of a connected one."""
    version: str
    """Of p2pmed, if it is another than here and was told."""


def add_mesh(site: Site) -> None:
    """The page, and the decision about a contradiction."""

    async def shown(request: web.Request) -> web.StreamResponse:
        return _page(site, request)

    async def decided(request: web.Request) -> web.StreamResponse:
        form = await request.post()
        wanted = site.handles.patient(str(form.get("which", "")))
        ruling, reason = str(form.get("ruling", "")), str(form.get("reason", ""))
        if ruling not in tuple(Ruling) or reason not in REASONS:
            raise Invalid("the decision or its reason is missing", hint="choose one of each")
        answer = await site.node.contradictions.resolve(wanted, Ruling(ruling), reason)
        done = answer.receipt.verdict.code == "applied"
        lines = () if done else (say(answer.receipt.meaning),)
        return _page(site, request, done=done, lines=lines)

    async def merging(request: web.Request) -> web.StreamResponse:
        return _merge_page(site, request)

    async def agreed(request: web.Request) -> web.StreamResponse:
        form, mesh = await request.post(), site.node.mesh
        other, step = str(form.get("mesh", "")), form.get("step")
        if step == "move":
            await mesh.move(other, patience_s=MOVE_S)
            return _merge_page(site, request, done=True)
        if step not in ("admit", "admit-devices", "merge"):
            raise Invalid("no action was chosen", hint="choose one")
        if step == "merge":
            answer = await mesh.merge(other)
        else:
            answer = await mesh.admit(other, devices_only=step == "admit-devices")
        with contextlib.suppress(TimeoutError):
            await answer.receipt.decided(timeout=FINAL_S)
        refused = answer.receipt.meaning
        return _merge_page(
            site, request, done=not refused, refused=refused, missing=answer.voices_missing
        )

    site.add(
        "/mesh",
        shown,
        changes=decided,
        does="discrepancies.resolve",
        readers="discrepancies.unresolved",
    )
    site.add("/mesh/merge", merging, changes=agreed, does="mesh.merge", readers="mesh.show")


def _merge_page(
    site: Site, request: web.Request, *, done: bool = False, refused: str = "", missing: int = 0
) -> web.StreamResponse:
    if (choices := merge_choices(site.node)) is None:
        raise web.HTTPSeeOther("/mesh")
    own, merges = choices
    return site.show(
        request,
        "mesh_merge.html",
        own=own,
        merges=merges,
        done=done,
        refused=say(refused) if refused else "",
        missing=missing,
    )


def _own_entries(site: Site) -> OwnEntries:
    return OwnEntries(site.node)


def _page(
    site: Site, request: web.Request, *, done: bool = False, lines: tuple[str, ...] = ()
) -> web.StreamResponse:
    node = site.node
    status, own = node.status(), member(node.state(), node.key)
    observed = [each for each in observed_by(node) if not each.revoked]
    linked, written = _linked(node, observed), site.shared(_own_entries)
    return site.show(
        request,
        "mesh.html",
        scope=site.node.desk.scope,
        places=_places(node, observed),
        linked=linked,
        branches=branches(linked, node.desk.clock.wall_ms()),
        standing=status,
        copies=written.copies(),
        is_count_cut=written.is_cut(),
        provisional=written.provisional(),
        contradictions=node.contradictions.unresolved().discrepancies,
        sentences=sentences,
        decided=node.contradictions.decided().discrepancies,
        may_decide=may_write(node, "discrepancy.resolve"),
        county=_county(node),
        merges=merges_of(node),
        is_county=own is not None and Role.COUNTY in own.roles,
        done=done,
        lines=lines,
    )


def _places(node: Node, observed: list[Observed]) -> list[Place]:
    """Everybody else, the connected ones first, then by how recent their news is."""
    suspects = {each.device for each in node.neighbours.now() if each.suspect}
    to_send = entries_to_send(node)
    found = [
        Place(
            name=each.name,
            place=each.place,
            here=each.connected,
            suspect=each.device in suspects,
            news_ms=contact_ms(each, node.desk.clock.wall_ms()) or None,
            to_send=to_send.get(each.device, 0),
            version=each.version if each.version != running_version() else "",
        )
        for each in observed
    ]
    found.sort(key=lambda each: (not each.here, -(each.news_ms or 0), each.name))
    return found[:PLACES_MAX]


def _linked(node: Node, observed: list[Observed]) -> list[PlaceRow]:
    """The devices of this mesh, each by itself, and then its county as one."""
    scope, home, now_ms = node.desk.scope, node.desk.local_ledger, node.desk.clock.wall_ms()
    judged = partial(judge_place, now_ms=now_ms, version=running_version())
    near = {*connected_devices(node), *(validator_keys(home.epoch) if home else ())}
    counties = {key for key, row in MEMBER_TABLE.scan(node.state()) if Role.COUNTY in row.roles}
    above = set() if Role.COUNTY in scope.roles else counties
    rows = [
        judged(each.place, [replace(each, is_near=True)])
        for each in observed
        if each.device not in above and (each.device in near or each.place == scope.own_place)
    ]
    if county := [each for each in observed if each.device in above]:
        rows.append(_county_row(node, county, now_ms))
    return rows


def _county_row(node: Node, county: list[Observed], now_ms: int) -> PlaceRow:
    """Only its link and its silence: a village does not watch its county's machines."""
    own = last_report(node.state(), node.key)
    is_connected = any(each.connected for each in county)
    link: Link = "connected" if is_connected else link_by(own)
    anchored_ms = county_heard_ms(node.desk.disk, node.ledger or b"") or 0
    news_ms = max(anchored_ms, node.sync.now().received_ms or 0)
    problems = tuple(silence(news_ms, link, now_ms))
    return PlaceRow(
        place=county[0].place,
        name=county[0].name,
        state=problems[0].level if problems else "ok" if news_ms else "unknown",
        link=link,
        news_ms=news_ms or None,
        problems=problems,
        do="",
        devices=(),
    )


def _county(node: Node) -> int | None:
    """The block of this ledger up to which a county has everything; ``None`` if none has told."""
    rows = node.desk.anchoring.village_progress()
    ledger = node.ledger or b""
    line = {each.hex() for each in (*node.desk.chains.restarted_from(ledger), ledger)}
    return sum(row["executed"] for row in rows if row["ledger"] in line) or None
