"""Bring the record of a patient from another place as the county's answer, and say how old it is.

Two questions bring it. The first names her pseudonym. The second names what her keys give once they
are open here: the names under which her prescriptions and packs stand (``medicine_names.py``).

Until the first is answered, her visit stands under a registration of its own, which the card's
pseudonym and number lead to. It then joins her record, and no list shows it as another patient.
"""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

from p2pmed.aio.write_locks import requesting_once
from p2pmed.errors import REQUEST_ERRORS, NotFound
from p2pmed.functions.argument_types import UncheckedCard
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, NOT_CHECKED, OLD_MS, AsOf
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says
from p2pmed.functions.local import LocalTable
from p2pmed.kinds.shown_things import Thing
from p2pmed.medical.record.access.lookups import category_of
from p2pmed.medical.record.access.medicine_names import (
    LOOK_ROUNDS_MAX,
    entries_under_names,
    naming_keys,
)
from p2pmed.medical.record.access.patient_keys import UnlockedKeys
from p2pmed.medical.record.cards import fallback_number, parse_card
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.links import VISIT as VISIT
from p2pmed.medical.record.links import linked_pseudonyms, links_of
from p2pmed.medical.record.named_things import next_unlinkable_names
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.visitors import VISITOR, visited_places
from p2pmed.values import Redacted, replace
from p2pmed.wire.typed_codes import read_hex

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.node.desk import NodeDesk


AWAITED: Final = LocalTable(b"awaited cards.", erased="patient")
"""By the pseudonym of the visit: the card's pseudonym (16), its id (16) and its issuer (32)."""


class Awaited(Redacted):
    """A visit that is to join the record of a card."""

    visit: bytes
    patient: bytes
    card: bytes
    issuer: bytes


def awaited(node: RecordAccess) -> list[Awaited]:
    """All visits that wait for a card's record."""
    rows = AWAITED.rows(node.desk.disk)
    return [Awaited(visit, raw[:16], raw[16:32], raw[32:]) for visit, raw in rows]


def must_be_known(node: RecordAccess, patient: bytes) -> None:
    """Raise ``NotFound`` unless a pseudonym is registered, or its record is on its way here."""
    if patient_row(node.state(), patient) or node.desk.asking.awaits_records:
        return
    if all(each.patient != patient for each in awaited(node)):
        raise NotFound("no such patient is registered here", code="unknown-patient")


async def _shown(desk: Desk, text: str, pin: str) -> Any:
    """The card's keys; or the card itself, if its record has not come."""
    try:
        return await desk.hand(text, pin)
    except REQUEST_ERRORS as error:
        if error.code != "record_not_here":
            raise
    card = parse_card(text, network=desk.network).card
    return UncheckedCard(
        text=text, pin=pin, patient=card.patient, number=fallback_number(card.card)
    )


ShownCard: TypeAlias = Annotated[Any, Says(form="card", find=_shown)]
"""A ``Card``, or an ``UncheckedCard``."""


def visit_named(node: RecordAccess, text: str) -> bytes | None:
    """The waiting visit of the card that ``text`` names, unless the card's record is open here."""
    for each in awaited(node):
        card = UncheckedCard(
            text="", pin="", patient=each.patient, number=fallback_number(each.card)
        )
        if card.is_named(text) and not node.opener.grants(each.patient):
            return each.visit
    return None


def card_holder(node: RecordAccess, patient: bytes) -> bytes:
    """The pseudonym on the card by which a visit began; any other patient's own."""
    links = (each.row for each in links_of(node.state(), patient) if each.in_force)
    joined = (row.other for row in links if row.reason == VISIT and row.one == patient)
    return next(joined, None) or (AWAITED.get(node.desk.disk, patient) or patient)[:16]


def visits_of(node: RecordAccess, holder: bytes) -> list[bytes]:
    """The visits that have joined a card's record."""
    links = (each.row for each in links_of(node.state(), holder) if each.in_force)
    return [row.one for row in links if row.reason == VISIT and row.other == holder]


def listed_as(node: RecordAccess, patient: bytes) -> bytes:
    """The one registration under which lists show a person whose visits have joined her record.

    It is her card's, unless this device can read only a visit's.
    """
    if not links_of(node.state(), patient):
        return patient
    holder = card_holder(node, patient)
    visits = visits_of(node, holder)
    if patient not in (holder, *visits) or not visits:
        return patient
    rows = ((each, patient_row(node.state(), each)) for each in (holder, *visits))
    return next((e for e, row in rows if row and category_of(node, node.find(row.entry))), holder)


def patient_thing(desk: NodeDesk, patient: bytes, issuer: bytes = b"") -> Thing:
    """A patient as the county is asked about her; ``issuer`` signed the card that she shows."""
    row = patient_row(desk.state(), patient)
    place = desk.describe(row.author if row else issuer).place or ""
    if desk.scope.held and not desk.asking.is_foreign(place) and not desk.scope.follows(patient):
        place = ""  # even her own place hears of the record only while that is open to it
    elif desk.asking.is_foreign(place) and _is_visit_of_own_patient(desk, patient):
        place = desk.scope.own_place
    return Thing(
        topic="patient",
        subject=patient,
        signer=issuer,
        arguments=(patient,),
        kept_at=place,
        is_record=True,
    )


def _is_visit_of_own_patient(desk: NodeDesk, patient: bytes) -> bool:
    """The county lists such a visit for her village like the rest of her record.

    Asking for it would caution her own clinic for good: no answer that a drive brings is recent.
    """
    state = desk.state()
    links = (each.row for each in links_of(state, patient) if each.in_force)
    holders = (patient_row(state, e.other) for e in links if e.reason == VISIT and e.one == patient)
    is_ours = any(e and not desk.asking.is_foreign(desk.describe(e.author).place) for e in holders)
    return is_ours and desk.syncs_by_need and desk.scope.follows(patient)


def names_thing(node: RecordAccess, record: Thing, *, ahead: bool = False) -> Thing | None:
    """``None`` while none of her keys is open here. ``ahead``: also those that today may use."""
    patient, names = record.subject, list[bytes]()
    for use, key in naming_keys(node, patient):
        own = [
            name
            for name, _ in entries_under_names(
                node, key, patient, partial(next_unlinkable_names, use)
            )
        ]
        names += own + (next_unlinkable_names(use, key, patient, len(own)) if ahead else [])
    return replace(record, topic="names", arguments=tuple(sorted(names))) if names else None


def _from_elsewhere(node: RecordAccess, patient: bytes) -> list[Thing]:
    """The person's registrations that another place keeps."""
    desk, state = node.desk, node.state()
    living = (each for each in linked_pseudonyms(state, patient) if not is_erased(state, each))
    things = (patient_thing(desk, each) for each in living)
    return [each for each in things if desk.asking.is_foreign(each.kept_at)]


async def fetch_record(desk: NodeDesk, thing: Thing, *, force: bool = False) -> None:
    """Ask for the record under one pseudonym, and wait some seconds for it."""
    county_queries = desk.asking
    await county_queries.ask(thing, force=force)
    is_unknown = patient_row(desk.written_state(), thing.subject) is None
    is_old = not county_queries.is_answered_here or (is_unknown and not desk.knows(VISITOR, 1))
    if force and is_old and (is_unknown or county_queries.is_foreign(thing.kept_at)):
        await county_queries.fetch_logs(thing)


async def fetch_ward(desk: NodeDesk, card: UnlockedKeys | UncheckedCard, text: str) -> None:
    """Ask for a patient whose pseudonym begins with ``text``, if the card is her guardian's."""
    digits = read_hex(text)
    if isinstance(card, UnlockedKeys) and re.fullmatch("[0-9a-f]{4,32}", digits):
        arguments = card.secrets.sign_key, bytes.fromhex(digits[: len(digits) // 2 * 2])
        thing = Thing(topic="wards", subject=card.patient, arguments=arguments, is_record=True)
        await desk.asking.ask(thing)


async def refresh(node: RecordAccess, patient: bytes) -> None:
    """Ask for all that other places have of a person, unless that was done in the last minute."""
    if not node.desk.asking.has_county:
        return
    # A call has waited for these answers before its turn, and must not wait again in it.
    has_waited = node.desk.turns.holds_lock_of(linked_pseudonyms(node.state(), patient)[0])
    for thing in (each for each in _from_elsewhere(node, patient) if may_ask(node, each.subject)):
        both = thing, replace(thing, topic="names")
        is_awaited = has_waited and any(map(node.desk.asking.is_awaited, both))
        # Keys that a card or a grant opens during a call make it a new question.
        keys = frozenset(key.key_id for _, key in naming_keys(node, thing.subject))
        with requesting_once((thing.subject, keys)) as is_new:
            if is_new and not is_awaited:
                await _fetch_with_names(node, thing)
    if not has_waited:
        await node.desk.asking.request_news(_other_readers(node, patient))


def _other_readers(node: RecordAccess, patient: bytes) -> list[str]:
    """The other places at which this village's own patient may be treated now."""
    desk = node.desk
    records = (patient, *visits_of(node, patient)) if desk.syncs_by_need else ()
    places = {place for each in records for place in desk.scope.readers(each)[0]}
    others = sorted(filter(desk.asking.is_foreign, places))
    is_ours = others and not desk.asking.is_foreign(patient_thing(desk, patient).kept_at)
    return others if is_ours else []


def may_ask(node: RecordAccess, patient: bytes) -> bool:
    """Once sharing has ended, only the patient herself or an emergency fetches more.

    A place that she has visited by card has her record only from such answers, and learns by them
    that its own keys no longer count.
    """
    is_opened = node.reader.is_by_patient() or node.opener.glass.row(patient) is not None
    is_opened = is_opened or bool(node.opener.hand(patient))
    is_visited = node.desk.scope.own_place in visited_places(node.state(), patient)
    if is_visited and any(naming_keys(node, patient)):
        return True
    return is_opened or not node.desk.scope.has_sharing_ended(patient)


async def _fetch_with_names(node: RecordAccess, thing: Thing) -> None:
    await fetch_record(node.desk, thing)
    await fetch_names(node, thing)


async def fetch_names(node: RecordAccess, thing: Thing) -> None:
    """Ask for what stands under the names that the open keys of a record give."""
    for _ in range(LOOK_ROUNDS_MAX):  # names that were used lead to further ones
        names = names_thing(node, thing)
        if names is None or node.desk.asking.is_checked(names):
            break
        if not await node.desk.asking.ask(names_thing(node, thing, ahead=True) or names):
            break


def as_of(node: RecordAccess, patient: bytes) -> AsOf:
    """Whose word a person's record is here, and of which date."""
    requesting, dated = node.desk.asking, _as_of_others(node, patient)
    if dated.source == "own" and not dated.place:
        dated = requesting.with_silent(dated, _other_readers(node, patient))
    if requesting.has_lost:
        dated = requesting.with_own_gaps(dated, patient_thing(node.desk, patient))
    return requesting.with_absent(dated)


def awaits_news(node: RecordAccess, patient: bytes) -> bool:
    """Whether another place's news of a person is old or has not come, gaps apart.

    Waiting helps then. It does not close a gap, so work goes on by what is recorded.
    """
    dated = _as_of_others(node, patient)
    if not (dated.is_set_by_gap and dated.recent):
        return not dated.is_current
    starts, now = {(e.place, e.since) for e in dated.gaps}, node.desk.now_ms()
    return any(now - e.time > OLD_MS for e in dated.news if (e.place, e.time) not in starts)


def _as_of_others(node: RecordAccess, patient: bytes) -> AsOf:
    county_queries = node.desk.asking
    if not county_queries.has_county:
        is_county = node.ledger in node.desk.counties
        return (
            county_queries.as_of(patient_thing(node.desk, patient)) if is_county else AS_OF_OWN_VIEW
        )
    if AWAITED.get(node.desk.disk, patient):
        return NOT_CHECKED
    found = county_queries.as_of_own()
    # A linked registration that was never open here shows as closed, and waiting would not help.
    dated = (
        each
        for each in _from_elsewhere(node, patient)
        if each.subject == patient
        or may_ask(node, each.subject)
        or node.desk.scope.was_ever_open(each.subject)
    )
    for number, thing in enumerate(dated):
        found = (
            found.with_other(county_queries.as_of(thing)) if number else county_queries.as_of(thing)
        )
        if (names := names_thing(node, thing)) and not (
            more := county_queries.as_of(names)
        ).is_current:
            found = replace(found, old=True) if more.checked else found.with_other(more)
    return found
