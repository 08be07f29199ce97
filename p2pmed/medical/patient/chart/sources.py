"""What all facts of a chart share: how sure they are, and the records that they come from."""

from __future__ import annotations

from calendar import monthrange
from collections.abc import Iterable, Mapping
from datetime import date
from enum import StrEnum
from typing import Any, Final, TypeAlias

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.display import describe
from p2pmed.medical.fhir.display.codes import codes_in, concept_text
from p2pmed.medical.fhir.display.parts import plain
from p2pmed.medical.fhir.resources import occurred_day, occurred_ms
from p2pmed.values import Discreet

Source: TypeAlias = tuple[bytes, Mapping[str, Any]]
"""A record's id, empty if it has none yet, and its FHIR resource."""
UNSURE: Final = frozenset({"provisional", "differential", "unconfirmed"})


class State(StrEnum):
    """How much is known of a fact."""

    KNOWN = "known"
    MAYBE = "maybe"
    """Something speaks for it, and nobody has confirmed it."""
    CONFLICT = "conflict"
    """Records contradict each other."""
    NONE = "none"
    UNKNOWN = "unknown"
    CLOSED = "closed"
    """Nothing that opens here says so, and something does not open."""


class Item(Discreet, kw_only=True):
    """What one record says of an allergy, an illness or a medicine."""

    record: bytes
    resource: Mapping[str, Any]
    name: str
    day: str
    """A FHIR date; empty if it does not say."""
    state: State = State.KNOWN
    until: str = ""
    """Of a medicine: the day on which all that was handed out is used up, if that is said."""


class Listed(Discreet, kw_only=True):
    """Items of one kind, the newest first."""

    state: State
    items: tuple[Item, ...]
    """What holds today, or may."""
    past: tuple[Item, ...]
    denials: tuple[Item, ...] = ()
    """Records that say that there is none, of all kinds or of one."""


def item_of(record: bytes, members: Mapping[str, Any]) -> Item:
    """In the record's own words."""
    name = concept_text(members.get("medicationCodeableConcept") or members.get("code"))
    sure = UNSURE.isdisjoint(codes_in(members.get("verificationStatus")))
    return Item(
        record=record,
        resource=members,
        name=name or describe(members).what,
        day=occurred_day(members),
        state=State.KNOWN if sure else State.MAYBE,
    )


def listed(items: Iterable[Item], past: Iterable[Item], *, closed: bool = False) -> Listed:
    """An empty list is unknown, or ``closed``: it does not say that there is none."""
    now, over = (
        tuple(sorted(some, key=lambda each: (each.day, each.record, each.name), reverse=True))
        for some in (items, past)
    )
    state = State.CLOSED if closed else State.UNKNOWN
    if now:
        state = State.KNOWN if any(each.state is State.KNOWN for each in now) else State.MAYBE
    return Listed(state=state, items=now, past=over)


def first_day(text: str) -> date | None:
    """The first day of a FHIR date, which may be a year or a month; ``None`` if it is no date."""
    try:
        return date.fromisoformat((text + "-01-01")[:10])
    except ValueError:
        return None


def days_of(text: str) -> tuple[date, date] | None:
    """The first and the last day that a FHIR date can mean; ``None`` if it is no date."""
    first = first_day(text)
    if first is None:
        return None
    if len(text) == len("2027"):
        return first, first.replace(month=12, day=31)
    if len(text) == len("2027-03"):
        return first, first.replace(day=monthrange(first.year, first.month)[1])
    return first, first


def moment_of(members: Mapping[str, Any]) -> int:
    """By which observations of one day follow each other; 0 if only the day is known."""
    text = plain(members.get("effectiveDateTime")) or plain(members.get("effectiveInstant"))
    try:
        return occurred_ms(text, "time") if "T" in text else 0
    except InvalidTransaction:
        return 0
