"""Cards that others signed (SMART, EU), read offline and taken into a patient's record.

Two steps on purpose: without a patient the card is read and shown, nothing is kept; a person
compares it with its holder, then names the patient. What is kept is what the card says, and the
card itself, so that its issuer's signature can be checked again.
"""

from __future__ import annotations

import base64
import binascii
import json
from collections.abc import Iterable, Mapping, Sequence
from itertools import zip_longest
from typing import TYPE_CHECKING, Final

from p2pmed.errors import CredentialError, DecodeError, Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.exchange.health_cards import (
    ForeignCard,
    Issuers,
    read_card,
    read_certificates,
    read_jwks,
)
from p2pmed.medical.exchange.health_cards.card import card_texts
from p2pmed.medical.exchange.health_cards.issuers import DER_SEQUENCE, ISSUER_BYTES_MAX, IssuerKey
from p2pmed.medical.fhir.display.stored_summary import describe_person, describe_resource
from p2pmed.medical.fhir.json import canonical_json
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.record.subject import differences, subject_of
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

_MEDIA: Final = {
    "smart-health-card": "application/smart-health-card",
    "eu-dcc": "application/vnd.eu.dcc",
}


class TakenCard(NotedAnswer, Redacted, kw_only=True):
    """What a card says, and what was kept of it."""

    format: str
    """The card's format."""
    issuer: str
    """Who issued it."""
    signer: str
    """Who signed it."""
    issuer_known: bool
    """Whether the issuer is known here."""
    expired: bool
    """Whether the card has expired."""
    holder: Mapping[str, str]
    """Whose card it is: ``name``, ``birth_date``, ``gender`` and ``died``; each may be empty."""
    records: tuple[str, ...]
    """What it says, a line for each resource."""
    patient: bytes | None
    kept: tuple[bytes, ...]
    """The ids of the records that were written."""


def check_card(
    desk: Desk,
    chunks: Sequence[str],
    issuers: Sequence[str],
    names: Sequence[str],
    revoked: Iterable[str],
) -> ForeignCard:
    """A card, if one of the ``issuers`` (key files in base64) signed it. Raises ``Invalid``."""
    keys: list[IssuerKey] = []
    for text, name in zip_longest(issuers, names[: len(issuers)], fillvalue=""):
        keys += _issuer_keys(text, name)
    try:
        return read_card(chunks, Issuers(keys), at_ms=desk.now_ms(), revoked=list(revoked))
    except (CredentialError, DecodeError) as error:
        raise Invalid(say("card refused: {0}", error), hint=error.hint) from None


async def keep_card(
    node: Records, card: ForeignCard, chunks: Sequence[str], patient: bytes | None, *, same: bool
) -> TakenCard:
    """What the card says; of a ``patient``, whose record takes in what is new.

    ``same``: a person compared where names or birth dates differ.
    """
    kept: list[bytes] = []
    if patient is not None:
        if not same:
            await _check_holder(node, patient, card)
        known = {
            canonical_json(item.resource)
            for item in await node.patients.timeline(patient)
            if item.resource is not None and not item.retracted
        }
        new = [each for each in card.resources if canonical_json(each) not in known]
        if new or not card.resources:  # one that is kept already may come as a file, or as its code
            new.insert(0, _document(card, chunks))  # what proves the rest is never what a cut loses
        note_saved_so_far(
            say("some of its entries"), say("send the same again: nothing is imported twice")
        )
        kept += [
            (await node.patients.add(resource, patient=patient, same_person=True)).id
            for resource in new
        ]
    return TakenCard(
        format=card.format,
        issuer=card.issuer,
        signer=card.signer,
        issuer_known=card.issuer_known,
        expired=card.expired,
        holder=describe_person(card.patient, clinic_today(node).isoformat()),
        records=tuple(map(_line, card.resources)),
        patient=patient,
        kept=tuple(kept),
    )


def _line(resource: bytes) -> str:
    """What a record says, and of which day."""
    return " ".join(filter(None, (occurred_day(json.loads(resource)), describe_resource(resource))))


def _issuer_keys(text: str, name: str) -> Sequence[IssuerKey]:
    try:
        raw = base64.b64decode(text, validate=True)
    except ValueError, binascii.Error:
        raise Invalid.of("issuers", "key files in base64 are needed") from None
    if len(raw) > ISSUER_BYTES_MAX:
        raise Invalid.of("issuers", "a key file of more than {0} bytes", ISSUER_BYTES_MAX)
    issuer, _, file = name.rpartition("=")
    is_set = b"-----BEGIN" not in raw and not raw.startswith(DER_SEQUENCE)
    return read_jwks(raw, name=file, issuer=issuer) if is_set else read_certificates(raw)


async def _check_holder(node: Records, pseudonym: bytes, card: ForeignCard) -> None:
    """Refuse a card that names another person, or no birth date where the record has one."""
    known = await node.people.details(pseudonym) or b"{}"
    holder = subject_of(card.patient)
    assert holder is not None  # a Patient is its own subject
    found = differences(replace(holder, path="card"), known)
    born = [json.loads(each).get("birthDate") for each in (known, card.patient)]
    if found or (None in born and any(born)):
        what = "name" if found == ("card.name",) else "birth date"
        raise (Invalid if node.patients.is_known(pseudonym) else NotFound)(
            say("the card's {0} is not that of the patient's record", what),
            hint="compare the card with its holder; if it is the same, say so (--same-person)",
        )


def _document(card: ForeignCard, chunks: Sequence[str]) -> bytes:
    """The card as it was scanned: what a court or another clinic checks again."""
    text = "\n".join(one for chunk in chunks for one in card_texts(chunk))
    attachment = {
        "contentType": _MEDIA[card.format],
        "data": base64.b64encode(text.encode()).decode(),
    }
    document = {
        "resourceType": "DocumentReference",
        "status": "current",
        "description": f"card signed by {card.issuer}"[:256],
        "content": [{"attachment": attachment}],
    }
    return json.dumps(document, ensure_ascii=False, separators=(",", ":")).encode()
