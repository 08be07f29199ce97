"""Ask a specialist elsewhere, with photographs, and answer: ``/consult``.

Rule: a photograph is made small enough to travel with the question, and loses what the telephone
wrote into it: where and when it was taken, and by which device.
"""

from __future__ import annotations

import io
from base64 import b64encode
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import nullcontext, suppress
from functools import partial
from typing import Final

from aiohttp import web

from p2pmed.aio.threads import in_thread, in_thread_if_large
from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.medical.care.consultations.rules import Question
from p2pmed.medical.care.consultations.service import Answered, Consultation, attachments_of
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.form_page import FormPage, add_form
from p2pmed.medical.pages.person import open_patient_for_page
from p2pmed.medical.pages.pictures import Picture, pictures
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.attachments import FHIR_TYPE, SHORT_BYTES_MAX, opened_photo
from p2pmed.medical.patient.attachments.pages import send_file, xrays_of
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.keys.case_keys import Attachment
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.sentences import say
from p2pmed.values import Redacted

LISTED_MAX: Final = 100
_CLOSED: Final = Question(words="…", attachments=())
"""After the close a specialist sees only their own answers, and can withdraw or add one."""
PHOTOS_MAX: Final = 6
SIDES: Final = (2_000, 1_600, 1_200, 800)
"""Of a photograph, until it is small enough."""


class ListedConsultation(Redacted, kw_only=True):
    """A consultation in a list."""

    consultation: Consultation
    handle: str
    name: str
    by: str
    ours: bool
    waits: bool
    """For any answer here; at a specialist's, for their own."""
    is_outdated: bool
    """Whether a record that came along was corrected or withdrawn since."""


def add_consulting(site: Site) -> None:
    """The list, the question, and one consultation."""
    add_form(site, "/consult", _request_consultation, _sent, of="consult", does="consult.ask")
    add_form(site, "/consult/{consult}", _one, _answer, of="consult", does="consult.reply")
    site.add(
        "/consult/{consult}/{number:[0-9]+}",
        partial(_file, site),
        of="consult",
        readers="consult.show",
    )


async def _answer(page: FormPage) -> None:
    service, typed, found = page.node.consultations, page.typed, _find(page.site, page.request)
    if typed["act"] == "close":
        await service.close(found.id)
    elif typed["act"] == "withdraw":
        await service.withdraw(page.site.handles.patient(typed["wrong"]), typed["instead"])
    elif typed["act"] == "resend":
        sent = await service.resend(found.id)
        raise web.HTTPSeeOther(f"/consult/{page.site.handles.handle(sent.id)}")
    elif typed["act"] == "invite":
        await service.invite(found.id, page.node.desk.reader(typed["to"]))
    elif typed["answer"]:
        photos = await in_thread(_attached, page.photos)
        await service.reply(found.id, typed["answer"], attachments=photos)
    else:
        raise Invalid("the answer is empty", hint="write what you advise")
    page.done()


async def open_questions(site: Site) -> AsyncIterator[ListedConsultation]:
    """Open ones that this place asked or is asked, those with a date first."""
    node = site.node
    waiting = [each for each in node.consultations.all() if node.consultations.is_waiting(each)]
    ours = [each for each in waiting if each.mine or clinic_of(node.desk).is_own(each.row.author)]
    people = await node.visits._people(each.patient for each in ours[:LISTED_MAX])
    for each in ours[:LISTED_MAX]:
        who, answers = people.get(each.patient), filter(None, map(node.find, each.replies))
        yield ListedConsultation(
            consultation=each,
            handle=site.handles.handle(each.id),
            name=who.name if who else "",
            by=node.desk.describe(each.row.author).name or "",
            ours=clinic_of(node.desk).is_own(each.row.author),
            is_outdated=any(node.consultations.outdated(each.id)),
            waits=not any(
                not each.mine or clinic_of(node.desk).is_own(one.author) for one in answers
            ),
        )


def _specialists(node: Node) -> dict[str, tuple[str, str]]:
    """Devices elsewhere that treat: name and place, by their keys."""
    return {
        device.hex(): (row.name, row.place)
        for device, row in MEMBER_TABLE.scan(node.state())
        if not row.revoked
        and not CARE_ROLES.isdisjoint(row.roles)
        and not clinic_of(node.desk).is_own(device)
    }


async def _request_consultation(page: FormPage) -> web.StreamResponse:
    node, handle = page.node, page.request.query.get("for", "")
    if not handle:
        return page.show("consults.html", asked=[each async for each in open_questions(page.site)])
    person = await open_patient_for_page(node, page.site.handles.patient(handle), handle)
    files = [
        (page.site.handles.handle(record), f"{', '.join(titles)} {occurred_day(members)}", record)
        async for record, members in node.desk.paced(person.opened.records)
        if (titles := [each.title or each.shows for each in pictures(members) if each.shows])
    ]
    unrestricted = person.opened.unrestricted
    return page.show(
        "consult.html",
        person=person,
        files=[
            (name, line, record not in unrestricted) for name, line, record in files[-LISTED_MAX:]
        ],
        specialists=_specialists(page.node),
    )


async def _sent(page: FormPage) -> None:
    to, question = page.typed["to"], page.typed["question"]
    known = _specialists(page.node)
    if to not in known or not question:
        raise Invalid("the specialist or the question is missing", hint="both are needed")
    photos = await in_thread(_attached, page.photos)
    patient = page.site.handles.patient(page.request.query.get("for", ""))
    reader = page.node.desk.reader
    ticked = (name[5:] for name in page.typed if name.startswith("with "))
    requested = await page.node.consultations.ask(
        patient,
        reader(to),
        question,
        also=tuple(reader(each) for each in known if f"also {each}" in page.typed),
        attachments=photos,
        records=tuple(map(page.site.handles.patient, ticked)),
    )
    raise web.HTTPSeeOther(f"/consult/{page.site.handles.handle(requested.id)}")


def _attached(files: list[bytes]) -> tuple[Attachment, ...]:
    """Photographs as they travel. Blocking. Raises ``Invalid``."""
    if len(files) > PHOTOS_MAX:
        raise Invalid(say("at most {0} photographs can be attached", PHOTOS_MAX))
    return tuple(
        Attachment(name=f"photo-{number}.jpg", type="image/jpeg", content=_small(raw))
        for number, raw in enumerate(files, 1)
    )


def _small(raw: bytes) -> bytes:
    photo = opened_photo(raw).convert("RGB")
    for side in SIDES:
        photo.thumbnail((side, side))
        written = io.BytesIO()
        photo.save(written, format="JPEG", quality=75)
        if written.tell() <= SHORT_BYTES_MAX:
            return written.getvalue()
    raise Invalid(
        "a photograph is too large to send", hint="take another photograph of a smaller area"
    )


def _find(site: Site, request: web.Request) -> Consultation:
    """The one that the address names. Raises ``UnknownHandle``."""
    wanted = site.handles.patient(request.match_info["consult"])
    for each in site.node.consultations.all():
        if each.id == wanted:
            return each
    raise web.HTTPNotFound


async def _one(page: FormPage) -> web.StreamResponse:
    node, found = page.node, _find(page.site, page.request)
    is_over, answers = node.consultations.is_over_here(found), list[Answered]()
    try:
        with suppress(Denied) if is_over else nullcontext():  # this place has not answered yet
            answers = await node.consultations.answers(found.id)
        question = _CLOSED if is_over else await node.consultations.question(found.id)
    except (Denied, NotFound) as error:
        return page.site.show(
            page.request, "sorry.html", 403, title=error.sentence, hint=error.hint
        )
    handle = page.site.handles.handle(found.patient)
    files = attachments_of(question, answers)
    shown = [] if is_over else await _pictures(files)
    return page.show(
        "consultation.html",
        person=await open_patient_for_page(node, found.patient, handle, strip=True),
        consultation=found,
        is_over=is_over,
        question=question.words,
        answers=[
            (node.desk.describe(e.author).name, e, clinic_of(node.desk).is_own(e.author))
            for e in answers
        ],
        pictures=list(enumerate(shown)),
        xrays=await xrays_of(node, shown),
        asked=node.consultations.specialists(found),
        outdated=node.consultations.warnings(found.id),
        specialists=_specialists(node),
        copies=[
            resource_description(await parse_record(e.content)).line()
            for e in files
            if e.type == FHIR_TYPE
        ],
        by=node.desk.describe(found.row.author).name,
        is_ours=clinic_of(node.desk).is_own(found.row.author),
        words=page.typed["answer"],
    )


async def _file(site: Site, request: web.Request) -> web.StreamResponse:
    """A picture that came along."""
    found = _find(site, request)
    question = await site.node.consultations.question(found.id)
    answers = await site.node.consultations.answers(found.id)
    files = attachments_of(question, answers)
    number, shown = int(request.match_info["number"]), await _pictures(files)
    if number >= len(shown):
        raise web.HTTPNotFound
    return await send_file(site, request, shown[number])


async def _pictures(files: Sequence[Attachment]) -> list[Picture]:
    """Photographs and X-rays, also those of records that came along."""
    return await in_thread_if_large(
        sum(len(each.content) for each in files), list, _pictures_in(files)
    )


def _pictures_in(files: Sequence[Attachment]) -> Iterator[Picture]:
    for each in files:
        if each.type == FHIR_TYPE:
            found = list(pictures(parse_json(each.content, "record")))
        else:
            inside = b64encode(each.content).decode()
            found = [Picture(type=each.type, title=each.name, link=None, inside=inside)]
        yield from (one for one in found if one.shows in ("image", "x-ray"))
