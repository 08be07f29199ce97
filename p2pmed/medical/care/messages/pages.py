"""The pages of messages: ``/messages``, and ``/p/HANDLE/messages`` for a patient's consent."""

from __future__ import annotations

from collections.abc import Sequence

from aiohttp import web

from p2pmed.app.web.pages.edits import SHOWN, as_shown, merged, shown_in
from p2pmed.medical.care.messages.answers import MessageConsent
from p2pmed.medical.care.messages.formatters import OCCASIONS, WHY
from p2pmed.medical.care.messages.texts import Occasion, Tongue, text_for
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.today import parse_form_choice
from p2pmed.node.roles import require


def add_messages(site: Site) -> None:
    """Both pages, and their forms."""
    messages, handles = site.node.messages, site.handles

    async def listed(request: web.Request) -> web.StreamResponse:
        await messages.receive()
        return site.show(
            request,
            "messages.html",
            unsorted=(await messages.unsorted()).messages if site.node.desk.reads_records() else (),
            due=await messages.due(),
            modem=messages.status(),
            to_call_now=() if site.node.desk.reads_records() else await messages.to_call_now(),
            handle=handles.handle,
            occasions=OCCASIONS,
            whys=WHY,
        )

    async def decided(request: web.Request) -> web.StreamResponse:
        typed = {name: str(value).strip() for name, value in (await request.post()).items()}
        patient = handles.patient(typed["patient"]) if typed.get("patient") else None
        if "message" in typed:
            require(site.node.sessions, "messages.sort")  # before anybody is looked up
            if patient is None and "drop" not in typed:
                patient = await site.node.desk.patient(typed.get("who", ""))
            await messages.sort(typed["message"], patient=patient, drop="drop" in typed)
        elif patient is not None:
            await messages.called(patient, parse_form_choice(Occasion, typed.get("occasion", "")))
        else:
            await messages.exchange()
        raise web.HTTPSeeOther("/messages")

    async def shown(
        request: web.Request, status: int = 200, clashes: Sequence[tuple[str, str]] = ()
    ) -> web.StreamResponse:
        patient = handles.patient(request.match_info["handle"])
        consent, day = await messages.show(patient), clinic_today(site.node).isoformat()
        chosen = consent.language if consent.number else Tongue(site.language(request))
        return site.show(
            request,
            "message-consent.html",
            status,
            was_shown=as_shown(_fields(consent)),
            clashes=clashes,
            person=await site.person(request, strip=True),
            consent=consent,
            chosen=chosen,
            example=text_for(Occasion.VISIT, chosen, sender="", day=day),
            numbers=await messages.numbers(patient),
            modem=messages.status(),
        )

    async def changed(request: web.Request) -> web.StreamResponse:
        typed = {name: str(value) for name, value in (await request.post()).items()}
        patient = handles.patient(request.match_info["handle"])
        if "stop" in typed:
            await messages.stop(patient)
        else:
            typed, clashes = _merged(typed, _fields(await messages.show(patient)))
            if clashes:
                return await shown(request, 409, clashes)
            language = parse_form_choice(Tongue, typed.get("tongue", ""))
            await messages.agree(patient, language, number=typed.get("number", ""))
        raise web.HTTPSeeOther(request.path)

    site.add("/messages", listed, changes=decided, of="messages", does="messages.called")
    site.add("/p/{handle}/messages", shown, changes=changed, of="messages", does="messages.agree")


def _fields(consent: MessageConsent) -> dict[str, str]:
    return {"number": consent.number, "tongue": str(consent.language) if consent.number else ""}


def _merged(
    typed: dict[str, str], now: dict[str, str]
) -> tuple[dict[str, str], list[tuple[str, str]]]:
    before = shown_in(typed.get(SHOWN))
    found, clashes = merged(before, {name: typed.get(name, "") for name in now}, now)
    if before and before.get("number") and not now["number"]:
        clashes = ["number"]  # she has withdrawn her consent meanwhile
    return found, [("", now[name]) for name in clashes]
