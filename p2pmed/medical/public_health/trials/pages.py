"""Trials: ``/trials`` for sponsor, board, holders and auditors, ``/p/HANDLE/trial`` for a site."""

from __future__ import annotations

import re
from functools import partial
from typing import Any

from aiohttp import web

from p2pmed.app.web.pages.uploads import Sent, sent
from p2pmed.errors import Invalid, P2pmedError
from p2pmed.functions.answers import plain
from p2pmed.functions.roles import CARE
from p2pmed.functions.typed_lookups import own_place, parse_clinic_date
from p2pmed.kinds.roles import CARE_ROLES, OVERSEER_ROLES
from p2pmed.medical.care.forms import add_time, answers_of, is_news
from p2pmed.medical.care.forms import shown as answer_shown
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import (
    ButtonResult,
    OperationButton,
    add_storeroom_page,
    button_result,
)
from p2pmed.medical.public_health.trials import formatters
from p2pmed.medical.public_health.trials.rules import What
from p2pmed.medical.public_health.trials.site import SafetyGrade, TrialSite
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.node.roles import has_role
from p2pmed.sentences import say


def add_trials(site: Site) -> None:
    """All pages of trials."""

    async def listed(request: web.Request) -> web.StreamResponse:
        return await _listed(site, request, ButtonResult(), {})

    async def pressed(request: web.Request) -> web.StreamResponse:
        async with sent(request) as form:
            try:
                result = await _pressed(site, form)
            except P2pmedError as error:
                result = ButtonResult(fault=error)
        if isinstance(result.found, bytes):
            headers = {"Content-Disposition": 'attachment; filename="trial.json"'}
            return web.Response(body=result.found, content_type="application/json", headers=headers)
        return await _listed(site, request, result, form.texts if result.fault else {})

    site.add(
        "/trials",
        listed,
        changes=pressed,
        of="trials",
        does={"": "trials.approve", "check": "trials.check"},
        readers="trials.reports",
    )
    buttons = [
        OperationButton("trials.consent", patient="for", day="signed"),
        OperationButton("trials.missing", patient="for"),
        OperationButton("trials.withdraw", patient="for", reason="why", day="left"),
        OperationButton("trials.safety", patient="for", day="began"),
        OperationButton("trials.retract", patient="for", reason="mistake"),
    ]
    add_storeroom_page(
        site,
        "/p/{handle}/trial",
        "trial.html",
        buttons,
        partial(_of_patient, site),
        "trial",
        readers="trials.participants",
    )
    site.add(
        "/p/{handle}/trial/{trial}/{visit}",
        partial(_case_form, site),
        changes=partial(_case_form, site),
        of="trials",
        does="trials.fill",
    )


async def _listed(
    site: Site, request: web.Request, result: ButtonResult, typed: Any
) -> web.StreamResponse:
    node, trials = site.node, []
    for each in (await node.trials.all()).trials:
        is_site = "participants" in each.may and has_role(node.sessions, CARE)
        people = (await node.trials.participants(each.trial)).participants if is_site else ()
        texts = node.trials.protocol(each.trial) if "protocol" in each.may else None
        trials.append((each, formatters.about(plain(each)), people, texts))
    own = own_place(node.desk)
    members = [(key, row) for key, row in MEMBER_TABLE.scan(node.state()) if not row.revoked]
    others = sorted(((e.place, e.name), key, e) for key, e in members if e.place != own)
    return site.show(
        request,
        "trials.html",
        400 if result.fault else 200,
        told=result,
        typed=typed,
        trials=trials,
        reports=[
            (each, formatters.deadline(plain(each))) for each in node.trials.reports().reports
        ],
        devices=[(key, row, not OVERSEER_ROLES.isdisjoint(row.roles)) for _, key, row in others],
        places=sorted({row.place for _, row in members if not CARE_ROLES.isdisjoint(row.roles)}),
        twice=formatters.twice,
        closed_link=formatters.CLOSED_LINK,
    )


def _number(text: str) -> int:
    if not re.fullmatch(r"\d{1,6}", text):
        raise Invalid(say("{0}: not a whole number", text[:20]), code="not-a-number")
    return int(text)


def _file(form: Sent, name: str) -> bytes:
    return form.files[name].read_bytes() if name in form.files else b""


def _texts(form: Sent) -> dict[str, str]:
    try:
        return {e: _file(form, e).decode("utf-8-sig") for e in ("protocol", "form", "consent")}
    except UnicodeDecodeError:
        raise Invalid("save these files as plain text, in UTF-8") from None


async def _pressed(site: Site, form: Sent) -> ButtonResult:
    trials, typed, found = site.node.trials, form.texts, site.handles.patient
    action, sites = typed.get("act"), tuple(typed.getall("site", ()))
    if action == "check":
        checked = await trials.checked(_file(form, "file"))
        return ButtonResult(found=(checked, formatters.verdict(plain(checked))))
    if action == "register":
        registered = await trials.register(
            title=typed.get("title", ""),
            **_texts(form),
            promised=parse_clinic_date(site.node.desk.days, typed.get("promised", ""), "date"),
            days=tuple(map(_number, re.findall(r"[^\s,;，،]+", typed.get("days", "")))),
            sites=sites,
            board=found(typed.get("board", "")),
            holders=tuple(map(found, typed.getall("holder", ()))),
        )
        return button_result(registered)
    if action == "forward":
        return button_result(await trials.forward(found(typed.get("report", ""))))
    trial = found(typed.get("trial", ""))
    if action == "amend":
        reason = typed.get("reason", "")
        return button_result(await trials.amend(trial, reason, **_texts(form), sites=sites))
    if action == "approve":
        return button_result(await trials.approve(trial, _number(typed.get("version", ""))))
    if action == "reveal":
        await trials.announce(raw := await trials.file(trial))
        return ButtonResult(found=raw)
    if action in ("hold", "release"):
        return button_result(await (trials.hold if action == "hold" else trials.release)(trial))
    return ButtonResult()


async def _of_patient(site: Site, request: web.Request) -> dict[str, Any]:
    node, person, found = site.node, await site.person(request, strip=True), []
    for board in await node.trials.boards():
        here = TrialSite(node, board)
        one, version = await here.of_patient(person.patient), board.in_force
        is_open = board.state(node.desk.days.this_day()) == "enrolling"
        if version and own_place(node.desk) in board.sites and (one or is_open):
            texts = node.trials.protocol(board.id, version=board.number_of(version.id))
            found.append((site.handles.handle(board.id), board.terms.title, texts, one))
    grades = [each.value for each in SafetyGrade]
    notes = {"twice": formatters.twice, "closed_link": formatters.CLOSED_LINK}
    return {"person": person, "trials": found, "grades": grades, **notes}


async def _case_form(site: Site, request: web.Request) -> web.StreamResponse:
    """As the page of any form: whoever saves has seen all that was asked."""
    trials, person = site.node.trials, await site.person(request, strip=True)
    trial = site.handles.patient(request.match_info["trial"])
    visit, fields = _number(request.match_info["visit"]), await request.post()
    here = await trials.site(trial)
    _, one = here.may_fill(person.patient, visit)
    seen, reason = frozenset(map(str, fields.getall("seen", []))), str(fields.get("reason", ""))
    answers = answers_of(fields)
    if another := str(fields.get("another", "")):
        add_time(answers, another)
    filled = await trials.filled(person.patient, trial, answers, seen, visit=visit)
    more = bool(seen) and any(is_news(each, seen) for each in filled.every())
    if seen and not (more or another or filled.faults()) and filled.response()["item"]:
        await trials.commit(person.patient, trial, visit, filled, reason)
        raise web.HTTPSeeOther(f"/p/{person.handle}/trial")
    return site.show(
        request,
        "case-form.html",
        400 if seen and filled.faults() and not more else 200,
        person=person,
        filled=filled,
        seen=seen,
        more=more,
        shown=answer_shown,
        corrects=bool(one.visit(visit, What.FORM)),
        has_withdrawn=one.standing.what == What.WITHDRAWAL,
        is_behind=one.standing.about != here.in_force().id,
        reason=reason,
    )
