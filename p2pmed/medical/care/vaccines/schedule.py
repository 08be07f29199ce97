"""Vaccination schedules that an authority publishes: what is given, at which age, how far apart.

Rule: no number of a schedule stands in code, because countries differ in most of them. A schedule
is data in the ledger, by whoever answers for it. Of a vaccine, the newest row that holds on a day
counts.

A span is months and days. A year is twelve months, a week is seven days; zero says nothing.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.published_tables import PublishedTable
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.kinds.tables import NewestWinsRow, put_newest
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.traits import MedicalTrait
from p2pmed.wire.codec import Wire

Word = Annotated[str, msgspec.Meta(min_length=1, max_length=80)]
Line = Annotated[str, msgspec.Meta(max_length=160)]


class Span(Wire):
    """An age or an interval."""

    months: Annotated[int, msgspec.Meta(ge=0, le=1_800)] = 0
    days: Annotated[int, msgspec.Meta(ge=0, le=3_660)] = 0

    def __bool__(self) -> bool:
        return bool(self.months or self.days)


class DoseRule(Wire):
    """One dose of a series."""

    min_age: Span
    due_age: Span
    late_age: Span
    """From which age on it is late; nothing: four weeks after it was due."""
    max_age: Span
    """At this age it is no longer given."""
    min_interval: Span
    """After the dose before it, which counts here even if it was not valid."""
    due_interval: Span
    skip_age: Span
    """From this age on the next dose of the table takes its place."""
    optional: bool
    """It counts if it was given, and nobody is called for it."""
    grace_days: Annotated[int, msgspec.Meta(ge=0, le=100)]
    """So much too early a dose still counts. No appointment is earlier for it."""


class Course(Wire):
    """The doses for everybody whose first one is given at ``from_age`` or later."""

    from_age: Span
    products: Annotated[tuple[Word, ...], msgspec.Meta(max_length=20)]
    """If every dose so far was one of these; none: any."""
    doses: Annotated[tuple[DoseRule, ...], msgspec.Meta(min_length=1, max_length=12)]


class Vaccine(Wire):
    """One line of a vaccination card."""

    code: CodeText
    name: Word
    products: Annotated[tuple[Word, ...], msgspec.Meta(min_length=1, max_length=60)]
    """What counts for it: CVX codes and names, in small letters. The first is the usual one."""
    live: bool
    """An injected live vaccine: on the same day as another one, or 28 days apart."""
    zero_age: Span
    """A dose from this age on that is too early is an extra one against an outbreak: "dose 0"."""
    open_hours: Annotated[int, msgspec.Meta(ge=0, le=24 * 60)]
    """How long an open vial is kept; a day or less: never longer than the session."""
    girls: bool
    """Only girls are called for it."""
    courses: Annotated[tuple[Course, ...], msgspec.Meta(max_length=8)]
    """None: nobody is called for it, as for one that is given in an outbreak only."""
    source: Line
    confirmed_by: Line
    """Who answers for the row in this country; empty if nobody does."""


class VaccineSchedule(Wire):
    """``vaccine.schedule``: these rows hold from a day on."""

    since: Day
    vaccines: Annotated[tuple[Vaccine, ...], msgspec.Meta(min_length=1, max_length=60)]

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        codes = [each.code for each in self.vaccines]
        return "vaccines: one stands there twice" if len(set(codes)) < len(codes) else ""


class _Row(NewestWinsRow):
    since: Day
    place: Annotated[int, msgspec.Meta(ge=0, le=60)]
    """Its line on the card."""
    vaccine: Vaccine


_VACCINES: Final = PublishedTable("vaccine", _Row, b"va")
"""Key: day from which it holds (4) + code of the vaccine."""


def schedule_on(view: Readable, day: int) -> tuple[Vaccine, ...]:
    """What is given on ``day``, in the order of the card."""
    found: dict[str, _Row] = {}
    for _, row in _VACCINES.scan(view):  # by day
        if row.since <= day:
            found[row.vaccine.code] = row
    rows = sorted(found.values(), key=lambda row: (row.place, row.vaccine.code))
    return tuple(row.vaccine for row in rows)


def _check(act: Act[VaccineSchedule], view: View) -> Rejection | None:
    return Rejection.MALFORMED if act.entry.envelope.subject or act.body.fault else None


@transaction(
    "vaccine.schedule",
    VaccineSchedule,
    _check,
    ordered=False,
    roles=OVERSEER_ROLES,
    since=5,
    traits=(EffectOnReads.ADDS, MedicalTrait.CHANGES_LETTERS),
)
def _schedule(act: Act[VaccineSchedule], view: View) -> None:
    """Refused if a vaccine stands twice in it; it names no patient."""
    entry, since = act.entry, act.body.since
    for place, vaccine in enumerate(act.body.vaccines):
        key = (since.to_bytes(4, "big"), vaccine.code.encode("ascii"))
        row = _Row(hlc=entry.envelope.hlc, id=entry.id, since=since, place=place, vaccine=vaccine)
        put_newest(_VACCINES, view, row, *key)


KINDS: Final[tuple[Kind[Any], ...]] = (_schedule,)
