"""Card and PIN at another clinic, "treat me here today": ``/p/HANDLE/treat``."""

from __future__ import annotations

from collections.abc import Container
from contextlib import suppress
from typing import Final

from aiohttp import web

from p2pmed.app.web.pages.field_labels import ALIKE
from p2pmed.errors import (
    INPUT_ERRORS,
    REQUEST_ERRORS,
    DecodeError,
    Denied,
    Invalid,
    NotFound,
    P2pmedError,
)
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.person import open_patient_for_page
from p2pmed.medical.pages.photos import posted
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.record.access.patient_keys import UnlockedKeys
from p2pmed.medical.record.access.visitor_records import card_holder
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES

PARTS: Final = tuple(
    (each, ALIKE.get(each, each.replace("_", " "))) for each in sorted(RESTRICTED_CATEGORIES)
)
"""What only the patient's tick opens, each with its name."""


async def opened_card(node: Node, card: str, pin: str) -> UnlockedKeys:
    """The hand behind a card's text and PIN."""
    try:
        return await node.cards.open(card, pin=pin)
    except DecodeError:
        raise Invalid(
            "that is not a patient card", hint="scan the square code on your card"
        ) from None


def is_stranger(node: Node, patient: bytes) -> bool:
    """Whether the patient has a card, and no grant or referral lets this device read the record."""
    opener, linked = node.opener, node.linking.person(patient)
    person = (patient, *(each for each in linked if card_holder(node, each) == each))
    reads = any(opener.grants(each) or opener.lent_records.received(each) for each in person)
    return bool(node.cards.known(patient)) and not reads


async def ask_for_card(
    site: Site,
    request: web.Request,
    handle: str = "",
    *,
    card: str = "",
    ticked: Container[str] = (),
    fault: P2pmedError | None = None,
) -> web.StreamResponse:
    """The form. A ``card`` that was just scanned is not asked for again."""
    handle = handle or request.match_info["handle"]
    person = await open_patient_for_page(
        site.node, site.handles.patient(handle), handle, strip=True
    )
    held: set[str] = set()
    with suppress(Denied, NotFound):  # nothing is open yet
        held = {key.category for key in site.node.opener.ring(person.patient)}
    cards, is_unchecked = site.node.cards, False
    with suppress(DecodeError):
        is_unchecked = cards.is_unchecked(cards.scan(card))
    return site.show(
        request,
        "treat.html",
        400 if fault else 200,
        person=person if person.name else None,
        whose=handle,
        card=card,
        is_unchecked=is_unchecked,
        ticked=ticked,
        fault=fault,
        sensitive_parts=[(each, name) for each, name in PARTS if each not in held],
    )


async def card_shown(site: Site, request: web.Request) -> web.StreamResponse:
    """Grant the day's access, and go on to the record."""
    handle, node = request.match_info["handle"], site.node
    patient, form = site.handles.patient(handle), await posted(request, "card")
    card, ticked = form.get("card", ""), [each for each, _ in PARTS if f"part {each}" in form]
    try:
        unlocked_keys = await opened_card(node, card, form.get("pin", ""))
    except REQUEST_ERRORS as error:
        again = card if isinstance(error, Denied) else ""  # after a wrong PIN, no second scan
        return await ask_for_card(site, request, card=again, ticked=form, fault=error)
    whose = (
        unlocked_keys.patient if unlocked_keys.patient in node.linking.person(patient) else patient
    )
    try:
        await node.consent.treat(whose, card=unlocked_keys, categories=ticked)
    except (*INPUT_ERRORS, Denied) as error:
        return await ask_for_card(site, request, ticked=form, fault=error)
    raise web.HTTPSeeOther(f"/p/{handle}")
