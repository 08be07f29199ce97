"""Disputes: ``/arbitration`` for staff and arbiters, ``/mine/arbitration`` for patients.

Both show the same pages; the patient's are read and signed with the card that is on the table.
"""

from __future__ import annotations

import io
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final
from urllib.parse import quote

from aiohttp import web

from p2pmed.aio.threads import in_thread
from p2pmed.app.web.pages.uploads import BYTES_MAX, parts
from p2pmed.errors import Conflict, Invalid, P2pmedError
from p2pmed.functions.answers import plain
from p2pmed.functions.columns import money_text
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.fhir.display.stored_summary import describe_resource
from p2pmed.medical.insurance.arbitration import formatters, matters
from p2pmed.medical.insurance.arbitration.file import DisputeFile
from p2pmed.medical.insurance.arbitration.rules import CLAIM_SCOPE, OPERATION_SCOPE, Side
from p2pmed.medical.pages.patient_page import cards_on
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import ButtonResult
from p2pmed.medical.patient.attachments import opened_photo
from p2pmed.medical.record.access.patient_keys import UnlockedKeys, opened_by_card
from p2pmed.medical.record.records import record_row
from p2pmed.sentences import say

STAFF, OWN = "/arbitration", "/mine/arbitration"
LISTED_MAX: Final = 100
ENTRIES_MAX: Final = 30
PHOTO_SIDE: Final = 1_600
File = tuple[str, bytes] | None


def add_arbitration(site: Site) -> None:
    """The list, a new complaint, and one dispute, for staff and for patients."""
    pages = _Pages(site)
    for path, shown in (("", pages.listed), ("/new", pages.new), ("/d/{dispute}", pages.one)):
        pressed = partial(pages.pressed, shown)
        site.add(STAFF + path, shown, changes=pressed, of="arbitration", does="arbitration.open")
        site.add_for_patients(OWN + path, shown, changes=pressed)


class _Pages:
    def __init__(self, site: Site) -> None:
        self.site, self.node, self.service = site, site.node, site.node.arbitration
        self.named = site.handles.patient

    def card(self, request: web.Request) -> UnlockedKeys | None:
        if not request.path.startswith(OWN):
            return None
        unlocked_keys = self.site.shared(cards_on).hand(self.site.visitors.name(request))
        if unlocked_keys is None:
            raise web.HTTPSeeOther("/mine")
        return unlocked_keys

    def page(
        self, request: web.Request, template: str, result: ButtonResult, **more: Any
    ) -> web.Response:
        return self.site.show(
            request,
            template,
            400 if result.fault else 200,
            told=result,
            typed=result.found or {},
            base=OWN if self.card(request) else STAFF,
            handle=lambda name: self.site.handles.handle(bytes.fromhex(name)),
            words=formatters,
            money=money_text,
            **more,
        )

    async def listed(
        self,
        request: web.Request,
        result: ButtonResult = ButtonResult(),  # noqa: B008
    ) -> web.StreamResponse:
        node, card = self.node, self.card(request)
        disputes = (await self.service.overview(card=card)).disputes
        claims, operations = [], []
        if card:
            with opened_by_card(node, card.patient, card):
                claims = node.scheme.book.of_patient(card.patient)
            plans = filter(None, map(node.find, node.surgery.all(card.patient)))
            operations = [
                (e.id.hex(), e.envelope.hlc >> 16, node.desk.describe(e.author)) for e in plans
            ]
        arbiters = () if card else self.service.arbiters().arbiters
        return self.page(
            request,
            "arbitration.html",
            result,
            disputes=plain(disputes[:LISTED_MAX]),
            more=max(0, len(disputes) - LISTED_MAX),
            claims=claims,
            day_ms=node.desk.days.begins_ms,
            operations=operations,
            arbiters=arbiters,
            scopes={CLAIM_SCOPE: say("claims"), OPERATION_SCOPE: say("operations")},
            is_office=node.key in self.service.offices(),
            has_offered=any(each.person == node.sessions.person for each in arbiters),
            stops=lambda person: node.qualifications.stops(person, (CLAIM_SCOPE,)).stops,
        )

    async def new(
        self,
        request: web.Request,
        result: ButtonResult = ButtonResult(),  # noqa: B008
    ) -> web.StreamResponse:
        node, card, claim = self.node, self.card(request), None
        if "claim" in request.query:
            claim = matters.read_claim(node, self.named(request.query["claim"]), card)
            if claim is None:
                raise Invalid("this computer has no access to this claim")
        elif not card or "surgery" not in request.query:
            raise web.HTTPSeeOther(OWN if card else STAFF)
        claim = node.scheme.veiled(claim) if claim and not card else claim
        is_shown = claim and (card or not claim.closed or node.desk.reads_records())
        facts = list(matters.claim_facts(claim, node.desk.days.this_day())) if is_shown else []
        offices = self.service.offices()
        return self.page(
            request, "arbitration-new.html", result, claim=claim, facts=facts, offices=offices
        )

    async def one(
        self,
        request: web.Request,
        result: ButtonResult = ButtonResult(),  # noqa: B008
    ) -> web.StreamResponse:
        name, card = self.named(request.match_info["dispute"]), self.card(request)
        if "file" in request.query:
            called, raw = self.service.attached(name, self.named(request.query["file"]), card)
            kept = {"Content-Disposition": f"attachment; filename*=UTF-8''{quote(called, safe='')}"}
            return web.Response(body=raw, content_type="application/octet-stream", headers=kept)
        found = await self.service.show(name, card=card)
        wants_entries = "evidence" in found.may and "entries" in request.query
        return self.page(
            request,
            "arbitration-one.html",
            result,
            it=plain(found),
            found=found,
            arbiters=self.service.arbiters(name).arbiters if "seat" in found.may else (),
            entries=await self._entries(name, card) if wants_entries else None,
        )

    async def _entries(
        self, dispute: bytes, card: UnlockedKeys | None
    ) -> list[tuple[str, int, str]]:
        """The newest entries of the patient's record that can be handed in."""
        node, file = self.node, DisputeFile(self.node, dispute, card)
        operation = file.complaint.operation if file.complaint else b""
        patient = matters.patient_of(node, file.matter.claim, operation, card)
        if not patient or not (card or node.desk.reads_records()):
            return []
        with opened_by_card(node, patient, card):
            return [
                (
                    each.id.hex(),
                    each.occurred_ms or each.recorded_ms,
                    describe_resource(each.resource),
                )
                for each in reversed(await node.timelines.held_items(patient))
                if each.resource and each.kind != "Patient" and record_row(node.state(), each.id)
                if not (each.retracted or each.superseded)
                if card or not each.is_restricted
            ][:ENTRIES_MAX]

    async def pressed(self, shown: Any, request: web.Request) -> web.StreamResponse:
        form: dict[str, str] = {}
        try:
            form, file = await _posted(request)
            receipt = await self._do(request, form, file)
            if not receipt.verdict.applied:
                raise Conflict(say(receipt.meaning), code="refused")
        except P2pmedError as error:
            page: web.StreamResponse = await shown(request, ButtonResult(fault=error, found=form))
            return page
        if form["act"] == "open":
            base = OWN if self.card(request) else STAFF
            raise web.HTTPSeeOther(f"{base}/d/{self.site.handles.handle(receipt.id)}")
        raise web.HTTPSeeOther(request.path)

    async def _do(self, request: web.Request, form: Mapping[str, str], file: File) -> Any:
        service, card, action = self.service, self.card(request), form.get("act", "")
        said, amount = form.get("words", ""), form.get("amount", "")
        ticked = tuple(self.named(each[5:]) for each in form if each.startswith("tick "))
        if action == "open":
            about = {
                e: self.named(request.query[e]) for e in ("claim", "surgery") if e in request.query
            }
            return await service.open(
                **about,
                office=self.node.desk.device(form.get("office", "")),
                words=said,
                amount=amount or "0",
                currency=form.get("currency", ""),
                against=Side.PROVIDER if form.get("against") == Side.PROVIDER else None,
                file=file,
                card=card,
            )
        if action == "offer" and not card:
            return await service.offer(form.get("name", ""))
        if action in (CLAIM_SCOPE, OPERATION_SCOPE) and not card:
            person, place = self.named(form.get("person", "")), own_place(self.node.desk)
            issuing = self.node.qualifications.issue(
                person, role="arbiter", scopes=(action,), place=place
            )
            return (await issuing).receipt
        name = self.named(request.match_info.get("dispute", ""))
        match action:
            case "evidence":
                only = "arbiters_only" in form
                return await service.evidence(
                    name, words=said, file=file, records=ticked, arbiters_only=only, card=card
                )
            case "appeal":
                return await service.appeal(name, words=said, card=card)
            case "accept" | "withdraw" | "paid":
                return await getattr(service, action)(name, card=card)
            case "seat" if not card:
                return await service.seat(name, arbiters=ticked)
            case "close" if not card:
                return await service.close(name)
            case "uphold" | "reject" if not card:
                is_rejected, review = action == "reject", "review" in form
                granted = "" if is_rejected else amount
                return await service.vote(
                    name, reasons=said, amount=granted, reject=is_rejected, review=review
                )
        raise Invalid("enter what was done", hint="press one of the buttons")


async def _posted(request: web.Request) -> tuple[dict[str, str], File]:
    """A form and its file. A photograph is made smaller, and loses its place and time."""
    if not request.content_type.startswith("multipart/"):
        return {name: str(each).strip() for name, each in (await request.post()).items()}, None
    form, file = {}, None
    async for field, called, raw in parts(request, BYTES_MAX):
        if field != "file":
            form[field] = raw.decode("utf-8", "replace").strip()
        elif raw:
            file = called, raw
    if file:
        with suppress(P2pmedError):
            file = "photo.jpg", await in_thread(_smaller, file[1])
    return form, file


def _smaller(raw: bytes) -> bytes:
    picture, made = opened_photo(raw), io.BytesIO()
    picture.thumbnail((PHOTO_SIDE, PHOTO_SIDE))
    picture.save(made, "JPEG", quality=80)
    return made.getvalue()
