"""What a consultation has for a teaching case: its text, its files, and the names to take out."""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.threads import in_thread
from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.typed_lookups import clinic_day_at
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.consultations import OLDEST_YEARS, Consultation, attachments_of
from p2pmed.medical.care.teaching.pictures import Box, Cleaned, cleaned
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.attachments import BYTES_MAX, FHIR_TYPE
from p2pmed.medical.patient.chart import spoken_age
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.access.refiled_categories import refilings
from p2pmed.medical.record.attachments import Link, attached_in
from p2pmed.medical.record.keys.case_keys import Attachment
from p2pmed.medical.record.names.anonymiser import Names, of_name, of_person, of_place
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import later_record_versions
from p2pmed.mesh.membership import member
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.care.teaching.context import TeachingContext
    from p2pmed.medical.context import Records

PEOPLE: Final = ("Patient", "RelatedPerson")
NO_FINDINGS: Final = (*PEOPLE, "Media", "DocumentReference", "Coverage", "Claim", "Bundle")


class Material(Redacted, kw_only=True):
    """A consultation, opened."""

    text: str
    """As it was written, with its names."""
    files: tuple[bytes | Link, ...]
    names: Names
    is_confidential: bool


async def material_of(node: TeachingContext, found: Consultation) -> Material:
    """Raises ``Denied`` if the consultation, or who its patient is, is closed to this device."""
    question = await node.consultations.question(found.id)
    answers = await node.consultations.answers(found.id)
    sent = attachments_of(question, answers)
    copies = [await parse_record(each.content) for each in sent if each.type == FHIR_TYPE]
    linked = sorted(node.linking.person(found.patient), key=lambda each: each != found.patient)
    known = [await node.people.details(each) for each in linked]
    people = [*(parse_json(raw, "Patient") for raw in known if raw), *copies]
    people = [each for each in people if each.get("resourceType") in PEOPLE]
    patient = next((each for each in people if each["resourceType"] == "Patient"), None)
    if patient is None:
        raise Denied(
            "this computer does not know the patient's names, so it cannot remove them "
            "from the case",
            hint="make the case at the facility that asked the specialist, or ask the "
            "patient for access",
        )
    people += await node.people.with_guardians(found.patient)
    terms = [term for each in people for term in of_person(each)]
    terms += (each.name for each in node.consultations.specialists(found))
    terms += _of_carers(node, found.row.place, [found.row.author, *(e.author for e in answers)])
    born, requested = text_or_empty(patient.get("birthDate")), node.find(found.id)
    then = clinic_day_at(node.desk.days, requested.envelope.hlc >> 16) if requested else None
    age = spoken_age(born, clinic_today(node) if then is None else DAY_ZERO + timedelta(days=then))
    old = "{} {}".format(*age).replace("about", "years (about)") if age else ""
    if (now := spoken_age(born, clinic_today(node))) and now[0] > OLDEST_YEARS:
        terms.append(born[:4])
    old = f"over {OLDEST_YEARS} years" if age and age[0] > OLDEST_YEARS else old
    who = ", ".join(
        filter(None, (text_or_empty(patient.get("gender")).replace("unknown", ""), old))
    )
    findings = (
        resource_description(e).line() for e in copies if e.get("resourceType") not in NO_FINDINGS
    )
    replies = [each.reply.words for each in answers if not each.withdrawn]
    parts = (who, question.words, "\n".join(findings), *replies)
    is_closed = await node.consultations.is_confidential(found.id, question) or any(
        node.patients._category_of(node.find(later_record_versions(node.state(), each.id)[-1]))
        in (None, *RESTRICTED_CATEGORIES)
        for each in refiled_in(node, found.id)
    )
    return Material(
        text="\n\n".join(filter(None, parts)),
        files=await node.desk.by_size(sum(len(each.content) for each in sent), tuple, _files(sent)),
        names=Names(terms),
        is_confidential=is_closed or any(e.category for e in answers if not e.withdrawn),
    )


def refiled_in(node: Records, consult: bytes) -> list[Entry]:
    """The versions by which records that came with a question were closed or opened since."""
    requested = node.find(consult)
    return refilings(node, requested.envelope.refs if requested else ())


def _of_carers(node: Records, place: str, devices: Sequence[bytes]) -> Iterator[str]:
    """Where it was asked, the devices that wrote, and the staff here."""
    yield from of_place(place)
    yield from (row.name for each in devices if (row := member(node.state(), each)))
    for name in node.desk.staff().values():
        yield from of_name(name)


def _files(sent: Sequence[Attachment]) -> Iterator[bytes | Link]:
    for each in sent:
        if each.type != FHIR_TYPE:
            yield each.content
        else:
            yield from (one.link for one in attached_in(each.content))
            yield from _inside(parse_json(each.content, "record"))


def _inside(members: dict[str, Any]) -> Iterator[bytes]:
    """Files that stand within a Media, a DocumentReference or a DiagnosticReport."""
    content = members.get("content")
    held = [content, *(each.get("attachment") for each in json_objects(content))]
    for each in (*json_objects(held), *json_objects(members.get("presentedForm"))):
        if each.get("data"):
            raw = b""
            with suppress(ValueError):
                raw = b64decode(text_or_empty(each["data"]))
            yield raw


async def picture_of(
    node: TeachingContext, material: Material, number: int, boxes: list[Box]
) -> Cleaned:
    """File ``number``, from 1. Raises ``Invalid``, and ``NotFound`` if it is away."""
    if not 1 <= number <= len(material.files):
        raise NotFound(
            "the case has no picture with that number", hint="see `p2pmed teaching draft`"
        )
    raw = material.files[number - 1]
    if isinstance(raw, Link):
        if raw.size > BYTES_MAX:
            raise Invalid("the file is too large")
        async with node.attachments.open(raw) as reader:
            raw = await reader.read()
    uids = [int.from_bytes(node.desk.entropy.token(16), "big") for _ in range(3)]
    return await in_thread(cleaned, raw, boxes, material.names, uids)
