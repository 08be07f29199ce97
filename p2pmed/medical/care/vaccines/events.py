"""Adverse events after a vaccination: reported, investigated, classified.

Rule: everybody at the place sees that a lot is held, and why in one word. Who fell ill and how is
sealed to the place and its county. A serious event holds the lot at that place, not everywhere,
until an overseer has investigated it; a clinic does not judge its own vaccine.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import Family, refuse_named_patient
from p2pmed.kinds.entry_ids import EntryId, UndoneEntryId
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import OVERSEER_ROLES, STAFF
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.care.vaccines.vials import LotText
from p2pmed.medical.record.named_things import PlaceKeys
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.record.traits import HasPublicReason, MedicalTrait, SealedFor
from p2pmed.medical.supply.typed_lots import normalised_lot
from p2pmed.mesh.colleagues import facility_places
from p2pmed.values import replace
from p2pmed.wire.codec import Bytes16, Bytes32, OptionalId, Text, Wire

NAME_BYTES: Final = 16
SYMPTOMS_MAX: Final = 400
VOID: Final = ("entered-in-error", "duplicate")
"""Results by which a county takes a report out of the counts."""
Line = Annotated[str, msgspec.Meta(max_length=SYMPTOMS_MAX)]
Short = Annotated[str, msgspec.Meta(max_length=80)]


class SeriousReaction(StrEnum):
    """Why an adverse event after a vaccination is serious. A high fever alone is not."""

    DEATH = "death"
    DANGER = "danger-to-life"
    HOSPITAL = "hospital"
    DISABILITY = "disability"
    BIRTH_DEFECT = "birth-defect"
    IMPORTANT = "medically-important"


class EventRefusal(RefusalReason):
    """Why an event is not closed."""

    UNKNOWN = "vaccine_event_unknown", "This adverse event is not known here yet."
    OPEN = (
        "vaccine_event_open",
        "A serious event must be investigated before it is classified.",
    )


class Reaction(Wire):
    """What is sealed: all that an investigation asks for first."""

    vaccine: Short
    lot: Short
    diluent: Short
    dose: Short
    vial: Short
    opened: Short
    """When the vial was opened."""
    given: Short
    by: Short
    began: Short
    """The first symptom."""
    symptoms: Line
    person: Short
    """Age and sex; the place knows the name."""
    contact: Short


class VaccineEvent(Wire):
    """``vaccine.event``: somebody fell ill after a vaccination."""

    vaccine: CodeText
    lot: LotText
    day: Day
    serious: Annotated[str, msgspec.Meta(pattern=r"\A[a-z-]{0,32}\Z")]
    """A word of ``SeriousReaction``; empty if it is not."""
    county: Text
    """Who investigates it: the overseer's place."""
    name: Bytes16
    """Random; what is sealed is bound to it."""
    told: PlaceKeys
    sealed: SealedContent


class ErasableEvent(VaccineEvent):
    """``vaccine.event``, version 2: its subject is a name that the patient's keys give."""


class VaccineFinding(Wire):
    """``vaccine.finding``: an event was investigated, or classified."""

    event: EntryId
    classified: bool
    """By a committee; else it was investigated."""
    result: CodeText
    usable: bool
    """Whether the lot may be given again."""


class EventWithdrawal(Wire):
    """``vaccine.withdrawal``: the place that reported an event says that it should not have."""

    event: UndoneEntryId


class _WithdrawnRow(Wire):
    """That an event was withdrawn, and by which transaction."""

    id: Bytes32


class EventRow(Wire):
    """An event, and how far it has come."""

    vaccine: CodeText
    lot: LotText
    place: Text
    by: Bytes32
    day: Day
    serious: Annotated[str, msgspec.Meta(max_length=32)]
    held: bool
    """Whether it keeps the lot from being given at its place."""
    investigated: OptionalId
    found: Annotated[str, msgspec.Meta(max_length=64)]
    classified: Annotated[str, msgspec.Meta(max_length=64)]
    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]
    newest: OptionalId
    """The newest finding, which says whether the lot is held."""


_EVENTS: Final = Table("vaccine_event", EventRow, b"ve")
"""Key: id of the event (32)."""


_WITHDRAWN: Final = Table("vaccine_withdrawn", _WithdrawnRow, b"vW")
"""Key: id of the event (32)."""
_transaction: Final = Family(
    everywhere=True, traits=(EffectOnReads.ADDS, MedicalTrait.CHANGES_LETTERS)
)


def voided_by(view: Readable, event: bytes) -> bytes:
    """The withdrawal or the county's finding after which a report counts for nothing, if any."""
    if withdrawn := _WITHDRAWN.get(view, event):
        return withdrawn.id
    row = _EVENTS.get(view, event)
    return row.newest if row and (row.classified or row.found) in VOID else b""


def events_in(view: Readable) -> Iterator[tuple[bytes, EventRow]]:
    """All events that the ledger knows."""
    yield from _EVENTS.scan(view)


def held_by_event(view: Readable, vaccine: str, lot: str, place: str) -> EventRow | None:
    """The event for which a lot is held at a place, however its number was spelt."""
    for _, row in events_in(view):
        same = (row.vaccine, normalised_lot(row.lot), row.place) == (
            vaccine,
            normalised_lot(lot),
            place,
        )
        if row.held and same:
            return row
    return None


def _county(body: VaccineEvent) -> str:
    return body.county


def _is_serious(body: VaccineEvent) -> bool:
    """The county learns of it before a backlog has come through."""
    return bool(body.serious)


@_transaction(
    "vaccine.event",
    VaccineEvent,
    refuse_named_patient,
    urgent=_is_serious,
    concerns=Concerns(reach=EntryReach.INVOLVED, to=_county),
    roles=STAFF | OVERSEER_ROLES,
    since=5,
    title="report of a reaction to a vaccine",
    traits=(SealedFor.ADMITTED,),
)
def _event_kind(act: Act[VaccineEvent], view: View) -> None:
    """It names no patient. A serious one holds the lot at its place."""
    body = act.body
    row = EventRow(
        vaccine=body.vaccine,
        lot=body.lot,
        place=act.member.place,
        by=act.entry.author,
        day=body.day,
        serious=body.serious,
        held=bool(body.serious and body.lot),
        investigated=b"",
        found="",
        classified="",
        hlc=0,
        newest=b"",
    )
    _EVENTS.put(view, row, act.entry.id)


def _event(body: VaccineFinding, state: Readable) -> Iterator[bytes]:
    """What it is about, and what was found before."""
    yield body.event
    row = _EVENTS.get(state, body.event)
    if row is not None and row.investigated:
        yield row.investigated


def _check_finding(act: Act[VaccineFinding], view: View) -> Checked:
    row = _EVENTS.get(view, act.body.event)
    if row is None:
        return EventRefusal.UNKNOWN
    if act.body.classified and row.serious and not row.investigated:
        return EventRefusal.OPEN
    return None


@_transaction(
    "vaccine.finding",
    VaccineFinding,
    _check_finding,
    follows=_event,
    roles=OVERSEER_ROLES,
    refusals=EventRefusal,
    since=5,
    title="finding on a reaction to a vaccine",
    traits=(HasPublicReason("result"),),
)
def _finding(act: Act[VaccineFinding], view: View) -> None:
    """Refused `vaccine_event_unknown`, and `vaccine_event_open` where a serious event is classified
    before it was investigated.
    """
    body, row = act.body, _EVENTS.get(view, act.body.event)
    assert row is not None  # the check has read it
    if body.classified:
        changed = msgspec.structs.replace(row, classified=body.result)
    else:
        changed = msgspec.structs.replace(row, investigated=act.entry.id, found=body.result)
    written = act.entry.envelope.hlc, act.entry.id
    if (row.hlc, row.newest) < written:  # in whatever order two offices' findings come
        held = bool(row.serious and row.lot) and not body.usable
        changed = msgspec.structs.replace(changed, held=held, hlc=written[0], newest=written[1])
    _EVENTS.put(view, changed, body.event)


def _check_withdrawal(act: Act[EventWithdrawal], view: View) -> Checked:
    row = _EVENTS.get(view, act.body.event)
    if row is None:
        return EventRefusal.UNKNOWN
    if act.entry.envelope.subject:
        return Rejection.MALFORMED
    return None if row.place in facility_places(view, act.member.place) else Rejection.NOT_THE_PARTY


@_transaction(
    "vaccine.withdrawal",
    EventWithdrawal,
    _check_withdrawal,
    follows=lambda body, _: (body.event,),
    roles=STAFF | OVERSEER_ROLES,
    refusals=EventRefusal,
    since=6,
)
def _withdrawal(act: Act[EventWithdrawal], view: View) -> None:
    """Refused `vaccine_event_unknown`, and `not_the_party` from another place than the event's. A
    lot that is held stays held.
    """
    before = _WITHDRAWN.get(view, act.body.event)
    first = min(act.entry.id, before.id) if before else act.entry.id
    _WITHDRAWN.put(view, _WithdrawnRow(first), act.body.event)


def _check_erasable(act: Act[VaccineEvent], view: View) -> Checked:
    return None if len(act.entry.envelope.subject) == NAME_BYTES else Rejection.MALFORMED


KINDS: Final[tuple[Kind[Any], ...]] = (
    _event_kind,
    replace(
        _event_kind,
        version=2,
        body=ErasableEvent,
        check=_check_erasable,
        since=6,
        rules="As version 1, with a name as its subject, so that it is erased with its patient.",
    ),
    _withdrawal,
    _finding,
)
