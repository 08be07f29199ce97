"""Operations: the plan, the WHO's checklist that a team signs, steps and notes: ``/theatre``.

Rule: no item is answered beforehand, and everybody signs with their own PIN or passphrase: a list
that one person ticks for all proves nothing. The session stays whose it is.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import AsyncExitStack
from typing import Any, Final

from aiohttp import web

from p2pmed.errors import Invalid, Locked
from p2pmed.identity.persons import Signer
from p2pmed.ledger.state import VerdictStatus
from p2pmed.medical.care.surgery.checklist import ITEMS, QUESTIONS, ROLES, STEPS, Phase, TeamRole
from p2pmed.medical.care.surgery.rules import SurgeryChecklist
from p2pmed.medical.care.surgery.service import Operation
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.person import open_patient_for_page
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference
from p2pmed.sentences import say
from p2pmed.storage.staff_files import ENVELOPE

LISTED_MAX: Final = 100
USUAL_STEPS: Final = ("incision", "count", "complication", "closure")


def add_theatre(site: Site) -> None:
    """The list, the plan, and one operation."""

    async def listed(request: web.Request) -> web.StreamResponse:
        surgery = site.node.surgery
        waiting = [await surgery.view(name) for name in surgery.waiting()[:LISTED_MAX]]
        people = await site.node.visits._people(each.patient for each in waiting)
        return site.show(
            request,
            "theatre.html",
            operations=[
                (
                    site.handles.handle(each.id),
                    people.get(each.patient),
                    _phase(each),
                    _elsewhere(site, each),
                )
                for each in waiting
            ],
        )

    site.add("/theatre", listed, of="surgery", readers="surgery.list")
    add_form(site, "/p/{handle}/operate", _planning, _plan, of="surgery", does="surgery.plan")
    add_form(site, "/theatre/{surgery}", _one, _press, of="surgery", does="surgery.event")


async def _press(page: FormPage) -> None:
    page.done(lines=await _write(page.site, page.named("surgery"), page.typed) or [])


async def _planning(page: FormPage) -> web.StreamResponse:
    return page.show("operate.html", person=await page.site.person(page.request, strip=True))


def _phase(seen: Operation) -> Phase | None:
    """The phase that comes next; ``None`` if all were signed."""
    done = {
        each.body.phase
        for each in seen.written
        if each.status is VerdictStatus.APPLIED and isinstance(each.body, SurgeryChecklist)
    }
    return next((phase for phase in Phase if phase not in done), None)


def _elsewhere(site: Site, seen: Operation) -> str:
    """The other place that signs the operation in its own ledger; nothing is signed here then."""
    return "" if clinic_of(site.node.desk).has_place(seen.decided_at) else seen.decided_at


async def _plan(page: FormPage) -> None:
    if not (what := page.typed["what"]):
        raise Invalid("enter the planned operation", hint="in words, such as appendectomy")
    patient = page.named()
    procedure = fhir_json(
        resourceType="Procedure",
        status="preparation",
        code={"text": what},
        subject=patient_reference(patient),
    )
    planned = await page.node.surgery.plan(patient, procedure)
    raise web.HTTPSeeOther(f"/theatre/{page.site.handles.handle(planned.id)}")


async def _write(site: Site, surgery: bytes, form: Mapping[str, str]) -> list[str]:
    """What was pressed; why the ledger refuses it, if it does."""
    theatre, action = site.node.surgery, form.get("act", "")
    if action == "note":
        written: Any = await theatre.note(surgery, form.get("text", ""))
    elif action == "implant":
        scan, name, lot = (form.get(each, "") for each in ("scan", "implant", "lot"))
        is_in = form.get("is_in") == f"{scan}/{lot}"  # the tick holds for one label
        implanted = await theatre.implant(surgery, scan, name=name, lot=lot, happened=is_in)
        return list(implanted.warnings)
    elif action in STEPS:
        written = await theatre.event(surgery, action)
    elif action in ("sign", "close"):
        outcome = form.get("outcome") or "done"
        phase = _phase(await theatre.view(surgery)) if action == "sign" else None
        roles = ROLES[phase] if phase else (TeamRole.SURGEON,)
        async with AsyncExitStack() as stack:
            people = [(await _signer(site, stack, form, role), role) for role in roles]
            if phase is None:
                signed = await theatre.finish(surgery, outcome=outcome, people=people)
            else:
                no, skip = (
                    tuple(item for item in ITEMS[phase] if _answer(form, item) == answer)
                    for answer in ("no", "skip")
                )
                signed = await theatre.record_phase(surgery, phase, no=no, skip=skip, people=people)
        written = signed.receipt
    else:
        raise Invalid("enter what was done", hint="press one of the buttons")
    return [] if written.verdict.applied else [say(written.meaning)]


def _answer(form: Mapping[str, str], item: str) -> str:
    answer = form.get(item, "")
    if answer not in ("yes", "no", "skip"):
        raise Invalid(
            say("{0}: not answered", QUESTIONS[item]), hint="answer every question on the checklist"
        )
    return answer


def _team(site: Site, seen: Operation) -> dict[str, str]:
    """Who signed an earlier phase, as the form names them: they are chosen already."""
    known = {file.person: file.name for file in site.node.sessions._staff()}
    return {
        f"name{signed.role.value}": known.get(signed.word.signer, "")
        for each in seen.written
        if isinstance(each.body, SurgeryChecklist)
        for signed in each.body.signers
    }


async def _signer(
    site: Site, stack: AsyncExitStack, form: Mapping[str, str], role: TeamRole
) -> Signer:
    name, words = form.get(f"name{role.value}", ""), form.get(f"words{role.value}", "")
    if not name or not words:
        raise Invalid(
            say("the {0} has not signed", role.name.lower()), hint="choose a name, and type the PIN"
        )
    try:
        return await stack.enter_async_context(
            site.node.sessions._device_staff.signing(words, name)
        )
    except Locked as error:
        raise Invalid(say("{0}: wrong PIN or passphrase", name), hint=error.hint) from error


async def _one(page: FormPage) -> web.StreamResponse:
    node, name = page.node, page.named("surgery")
    seen, record = await node.surgery.view(name), await node.surgery.show(name)
    handle, phase = page.site.handles.handle(seen.patient), _phase(seen)
    return page.show(
        "operation.html",
        person=await open_patient_for_page(node, seen.patient, handle, strip=True),
        record=record,
        out_of_order=seen.told.out_of_order,
        entry_page=f"/p/{handle}/e/{page.site.handles.handle(name)}",
        elsewhere=_elsewhere(page.site, seen),
        phase=phase,
        items=ITEMS[phase] if phase else (),
        questions=QUESTIONS,
        roles=ROLES[phase] if phase else (TeamRole.SURGEON,),
        closers=(TeamRole.SURGEON,),
        steps=USUAL_STEPS,
        signers=[e.name for e in node.sessions._staff() if not e.anonymous and e.name != ENVELOPE],
        typed=_team(page.site, seen) | page.typed,
        lines=[],
    )
