"""Links across places: a visitor whose card could not be checked, and the keys that a link shares.

Such a visitor is registered for the visit, and this device notes whose card she showed; it stores
nothing of the card's secret. Once the county's answer has the card, the two records are linked
without anybody asking, and her own clinic gets the keys of the visit.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError, Denied, Invalid, NotFound
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.visitor_records import Awaited, awaited
from p2pmed.medical.record.cards import SignedCard, card_row, parse_card
from p2pmed.medical.record.consent import active_grants
from p2pmed.medical.record.delegation import DELEGATIONS
from p2pmed.medical.record.keys.category_keys import EVERY_CATEGORY
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.patients import patient_keys, patient_row
from p2pmed.medical.record.policy import ORDINARY
from p2pmed.mesh.membership import member
from p2pmed.sentences import error_sentence, join_sentences, say, say_as
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.record.access.patient_keys import UnlockedKeys

REPORTED_MS: Final = 60 * DAY_MS
"""For so long a visit with a lost card is named."""
SHARED: Final = ORDINARY
"""What a link opens; the sensitive categories still take the patient's own word."""


class Opening(Redacted):
    """What opens a visitor's record on the day of her visit. It is never stored."""

    card: str
    pin: str
    categories: tuple[Category, ...]
    shown_ms: int


def read_card(node: Records, text: str) -> SignedCard:
    """Raises ``Invalid`` if it is no card of this network."""
    try:
        return parse_card(text, network=node.network)
    except DecodeError as error:
        raise Invalid(error_sentence(error), hint="scan the card again") from None


def is_genuine(node: Records, waiting: Awaited) -> bool | None:
    """Whether the card is its patient's and still valid; ``None`` while that is not known."""
    state = node.state()
    row = card_row(state, waiting.card)
    if row is None or (issue := node.find(row.entry)) is None:
        return None
    is_same = (row.patient, issue.author) == (waiting.patient, waiting.issuer)
    return is_same and not row.revoked


def checked_holder(node: Records, visit: bytes) -> bytes:
    """Whose card a waiting visit began with, if that has proved genuine; else empty."""
    good = (each for each in awaited(node) if each.visit == visit and is_genuine(node, each))
    return next((each.patient for each in good), b"")


def is_settled(node: Records, waiting: Awaited) -> bool:
    """Whether a visit with a lost card needs nobody's attention any more: it is linked, or old."""
    row = patient_row(node.state(), waiting.visit)
    entry = node.find(row.entry) if row else None
    is_old = entry is None or entry.envelope.wall + REPORTED_MS < node.desk.clock.wall_ms()
    return is_old or len(linked_pseudonyms(node.state(), waiting.visit)) > 1


def report_lost_cards(node: Records) -> None:
    """Tell the staff of visits that join no record, because the card had been reported lost."""
    lost = [each.visit.hex()[:8] for each in awaited(node) if is_genuine(node, each) is False]
    numbers = join_sentences(", ", [say_as("number", each) for each in lost[:5]])
    says = say("a visitor showed a card that was reported lost: patient {0}", numbers)
    do = say(
        "her own clinic cannot see this visit: find out who she is, then use `p2pmed link join`"
    )
    node.desk.report("visitor_card_lost", says if lost else "", do)


async def open_to_card(node: Records, visit: bytes, holder: bytes) -> None:
    """Let the card of ``holder`` open the registration ``visit`` too, wherever she shows it."""
    state = node.state()
    keys = patient_keys(state, holder)[-1:]
    known = {row.sign_key for _, row in DELEGATIONS.scan(state, visit)}
    for key in (each for each in keys if each.sign_key not in known):
        with suppress(
            Denied, NotFound
        ):  # it has a card of its own, or another device keeps its key
            by = node.hooks.alone(visit)
            await node.consent.delegate(
                visit, key.patient_key, key.sign_key, by=by, categories=[*Category], until_ms=0
            )


def sharing(
    node: Records, one: bytes, other: bytes, card: UnlockedKeys | None, *, holder: bytes = b""
) -> Iterator[Draft]:
    """The grants by which the places of two linked registrations read each other's.

    This place gives what it registered. Another place's record takes the patient's ``card``.
    The device that registered ``holder``, whose card was shown, gets the sensitive categories too:
    it would read them if they had been written under that card.
    """
    desk, state = node.desk, node.state()
    rows = {name: row for name in (one, other) if (row := patient_row(state, name))}
    homes = {name: desk.describe(row.author).place or "" for name, row in rows.items()}
    for name, partner in ((one, other), (other, one)):
        by = card if card is not None and card.patient == name else None
        if homes[name] == homes[partner] or not (by or clinic_of(desk).has_place(homes[name])):
            continue
        lasting = {each.row.grantee for each in active_grants(state, name) if not each.row.until}
        keys = desk.readers_at(homes[partner])
        given = dict.fromkeys(keys if lasting.isdisjoint(map(public_key_id, keys)) else (), SHARED)
        device = member(state, rows[partner].author) if partner == holder else None
        if device is not None and not device.revoked:
            given[device.box_key] = tuple(EVERY_CATEGORY)
        for key, categories in given.items():
            with suppress(Denied, NotFound):  # it is closed to this device too
                yield node.consent.grant_draft(name, key, categories=categories, by=by)
