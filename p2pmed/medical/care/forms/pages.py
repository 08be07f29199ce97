"""Forms: ``/forms`` lists and loads them, ``/p/HANDLE/form`` fills them in for a patient.

Rule: *Save* saves, unless an answer is wrong, is doubted, or opens a further question. What the
form works out and advises is shown afterwards. What was typed when the device locked, or came back
unsaved, is kept as a draft.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from hashlib import sha256
from typing import Any, Final
from urllib.parse import quote, unquote

import msgspec
from aiohttp import web
from multidict import MultiDict, MultiMapping

from p2pmed.app.web.pages.drafts import texts_sent
from p2pmed.app.web.pages.form_filler import Typed
from p2pmed.app.web.pages.uploads import sent
from p2pmed.errors import Invalid, NotFound
from p2pmed.medical.care.forms.answer_parser import shown
from p2pmed.medical.care.forms.answered_today import AnsweredToday, answered_today
from p2pmed.medical.care.forms.filled_form import (
    ASKED_IF,
    CHECK_FIRST,
    REQUESTED_MAX,
    Filled,
    FilledItem,
)
from p2pmed.medical.care.forms.questionnaire import Questionnaire
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.site_types import Site
from p2pmed.sentences import say

TIMES_MAX: Final = 100
"""Of a group that repeats."""
MARK_BYTES: Final = 8


def add_forms(site: Site) -> None:
    """All pages of forms."""

    async def listed(request: web.Request) -> web.StreamResponse:
        forms = (await site.node.forms.all()).forms
        return site.show(request, "forms.html", forms=forms, loaded=None)

    async def loaded(request: web.Request) -> web.StreamResponse:
        async with sent(request) as form:
            file = form.files.get("file")
            if file is None:
                raise Invalid("choose a file first")
            found = await site.node.forms.take(file.read_bytes(), file.name)
        forms = (await site.node.forms.all()).forms
        return site.show(request, "forms.html", forms=forms, loaded=found)

    async def chosen(request: web.Request) -> web.StreamResponse:
        forms = (await site.node.forms.all()).forms
        person, unfinished = await site.person(request), site.node.visits._unfinished
        begun = [form.url for form in forms if unfinished.fields(person.patient, _mark(form.url))]
        return site.show(
            request,
            "form-choice.html",
            forms=forms,
            begun=begun,
            person=person,
            quote=_quoted,
        )

    async def shown(request: web.Request) -> web.StreamResponse:
        patient, begun = site.handles.patient(request.match_info["handle"]), _mark(_url(request))
        fields = site.drafts.resume(request, patient, begun)
        typed = MultiDict((name, value) for name in fields for value in fields[name])
        seen = frozenset(fields.get("seen", ()))
        person = await site.person(request)
        earlier = await _earlier(site, person, await site.node.forms.form(_url(request)))
        filled = await _filled(site, request, answers_of(typed) or earlier.answers, seen)
        return await _show(site, request, filled, person=person)

    def draft(request: web.Request) -> bytes:
        return _mark(_url(request))

    site.add("/forms", listed, changes=loaded, of="forms", does="forms.load", readers="forms.list")
    site.add("/p/{handle}/form", chosen, of="forms", readers="forms.fill")
    site.add(
        "/p/{handle}/form/{form}",
        shown,
        changes=partial(_answered, site),
        shared=draft,
        of="forms",
        does="forms.fill",
    )


def _quoted(url: str) -> str:
    """A form's address as a part of a path; twice, because servers undo it once."""
    return quote(quote(url, safe=""), safe="")


def _url(request: web.Request) -> str:
    """The form's."""
    return unquote(request.match_info["form"])


def _mark(url: str) -> bytes:
    """Of a form among those that were begun."""
    return sha256(url.encode()).digest()[:MARK_BYTES]


def _has_answers(typed: Typed) -> bool:
    return any(name.startswith("[") and any(values) for name, values in typed.items())


def begun_forms(site: Site) -> list[tuple[int, bytes, bytes]]:
    """List partly filled forms, oldest first, as (time saved, patient, form's id)."""
    drafts = site.node.visits._unfinished
    marks = {mark for _, mark in drafts.forms(b"") if len(mark) == MARK_BYTES}
    return sorted(
        (kept_ms, patient, mark)
        for mark in marks
        for patient, kept_ms in drafts.all(mark).items()
        if _has_answers(drafts.fields(patient, mark))
    )


def _not_ours() -> Invalid:
    return Invalid("that page is not part of this form", hint="open the form again")


def _path(name: str) -> tuple[list[tuple[str, int]], str]:
    """A field's name (``FilledItem.name``): the groups around it, each with its time, and its
    linkId."""
    try:
        *groups, link = msgspec.json.decode(name, type=list[str | int])
        pairs = list(zip(groups[::2], groups[1::2], strict=True))
        return msgspec.convert(pairs, list[tuple[str, int]]), msgspec.convert(link, str)
    except msgspec.DecodeError, ValueError:
        raise _not_ours() from None


def answers_of(fields: MultiMapping[Any]) -> dict[str, Any]:
    """What a page sent, by linkId. Raises ``ConfigError`` for what no page of a form sends."""
    answers, space = dict[str, Any](), REQUESTED_MAX
    names = [name for name in dict.fromkeys(fields) if name.startswith("[")]
    if len(names) > REQUESTED_MAX:
        raise Invalid(
            say(
                "a form can have at most {0} questions and groups, including repeats", REQUESTED_MAX
            )
        )
    for name in names:
        (groups, link), here = _path(name), answers
        for group, number in groups:
            if not 0 <= number < TIMES_MAX:
                raise Invalid(
                    say("a group of questions can be repeated at most {0} times", TIMES_MAX)
                )
            times = here.setdefault(group, [])
            space -= max(0, number + 1 - len(times))
            times += [{} for _ in range(number + 1 - len(times))]
            if space < 0 or not isinstance(here := times[number], dict):
                raise _not_ours()
        unit = str(fields.get(f"unit {name}", ""))
        texts = (str(each).strip() for each in fields.getall(name))
        here[link] = [f"{text} {unit}".strip() for text in texts if text]
    return answers


async def _filled(
    site: Site, request: web.Request, answers: dict[str, Any], seen: frozenset[str]
) -> Filled:
    patient = site.handles.patient(request.match_info["handle"])
    form = await site.node.forms.form(_url(request))
    return await site.node.forms.filled(form, answers, patient, seen=seen, measured=True)


async def _earlier(site: Site, person: OpenedPatient, form: Questionnaire) -> AnsweredToday:
    """What today's forms of other programmes have asked, if this form is a programme's too."""
    node, others = site.node, list[Questionnaire]()
    urls = [each.form for each in await node.pathways.programmes()]
    for url in urls if form.url in urls else ():
        with suppress(NotFound):
            others.append(await node.forms.form(url))
    unrestricted = person.opened.unrestricted
    responses = (
        members
        for record, members in person.opened.records
        if others and members.get("resourceType") == "QuestionnaireResponse"
        if record in unrestricted
    )
    return answered_today(form, others, responses, clinic_today(node).isoformat())


async def _show(
    site: Site,
    request: web.Request,
    filled: Filled,
    *,
    seen: frozenset[str] = frozenset(),
    more: bool = False,
    fault: Invalid | None = None,
    person: OpenedPatient | None = None,
) -> web.StreamResponse:
    """The form; faults are told of fields that were ``seen``. ``more``: there is something new."""
    status = 400 if seen and not more else 200
    person = person or await site.person(request)
    if request.method == "POST" and _has_answers(typed := await texts_sent(request)):
        await site.drafts.keep(request, typed, site.node.sessions.person, _mark(_url(request)))
    filled.shorten_lists()
    return site.show(
        request,
        "form.html",
        status,
        person=person,
        filled=filled,
        seen=seen,
        more=more,
        refused=fault,
        earlier=await _earlier(site, person, filled.form),
        shown=shown,
    )


async def _answered(site: Site, request: web.Request) -> web.StreamResponse:
    fields = await request.post()
    answers, seen = answers_of(fields), frozenset(map(str, fields.getall("seen", [])))
    if another := str(fields.get("another", "")):
        add_time(answers, another)
        return await _show(site, request, await _filled(site, request, answers, seen))
    filled = await _filled(site, request, answers, seen)
    news = [each for each in filled.every() if is_news(each, seen)]
    more = [each for each in news if _is_to_answer(each)]
    if more or filled.faults() or not filled.response()["item"]:
        return await _show(site, request, filled, seen=seen, more=bool(more))
    handle = request.match_info["handle"]
    patient = site.handles.patient(handle)
    try:
        kept = await site.node.forms.keep(filled, patient)
    except Invalid as error:
        return await _show(site, request, filled, seen=seen, fault=error)
    await site.node.visits._unfinished.drop(patient, _mark(_url(request)))
    results = [each for each in news if each.is_calculated or _is_notice(each)]
    if not (results or kept.still_read):
        raise web.HTTPSeeOther(f"/p/{handle}")
    person = await site.person(request)
    return site.show(
        request,
        "form-saved.html",
        person=person,
        title=filled.form.called,
        results=results,
        shown=shown,
        still_read=kept.still_read,
        handle_of=site.handles.handle,
        due=await site.node.pathways.due_for(patient, person.opened),
    )


def _is_notice(requested: FilledItem) -> bool:
    """Whether it is a text that the form shows for certain answers only."""
    item = requested.item
    return item.type == "display" and bool(item.enable_when or item.all(ASKED_IF))


def _is_to_answer(requested: FilledItem) -> bool:
    """Whether it is a question for a person, or a notice that doubts an answer."""
    is_question = requested.item.is_question and not (
        requested.is_calculated or requested.item.read_only
    )
    return is_question or bool(requested.item.says(CHECK_FIRST))


def is_news(requested: FilledItem, seen: frozenset[str]) -> bool:
    """Whether whoever saves has not seen it yet."""
    visible = requested.is_asked and not requested.is_hidden and requested.item.type != "group"
    has_news = not requested.is_calculated or bool(requested.answers or requested.unknown)
    return visible and requested.mark not in seen and has_news


def add_time(answers: dict[str, Any], name: str) -> None:
    """One more time of the group that repeats and has this name. Raises ``ConfigError``."""
    (groups, link), here = _path(name), answers
    try:
        for group, number in groups:
            here = here[group][number]
        here.setdefault(link, []).append({})
    except LookupError, TypeError, AttributeError:
        raise _not_ours() from None
