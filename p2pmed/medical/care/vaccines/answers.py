"""What the acts of vaccines answer."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.medical.care.vaccines.engine import Verdict
from p2pmed.values import Redacted, Value

__all__ = [
    "AdverseEvent",
    "AdverseEvents",
    "DueList",
    "DueVaccine",
    "Evening",
    "GivenDose",
    "Needed",
    "OpenVial",
    "OpenVials",
    "OpenedVial",
    "Published",
    "Reported",
    "Stand",
    "TakenOut",
    "TeamLine",
    "ToVaccinate",
    "TwiceGiven",
    "Vaccinated",
    "VaccineCard",
    "VaccineDay",
    "VaccineLine",
    "VaccineUse",
    "Village",
]


class Stand(StrEnum):
    """How somebody stands with a vaccine today."""

    COMPLETE = "complete"
    AHEAD = "ahead"
    """The next dose is not possible yet."""
    POSSIBLE = "possible"
    """It may be given, and is due later."""
    DUE = "due"
    LATE = "late"
    OVER = "over"
    """It is no longer given at this age."""
    BARRED = "barred"
    """The chart speaks against it today: a pregnancy, an allergy, a reaction."""


class GivenDose(Redacted, kw_only=True):
    """A dose of the record."""

    record: bytes
    day: str
    name: str
    """The vaccine's name."""
    lot: str
    verdict: Verdict | None
    """``None``: it was not given, or cannot be judged."""
    number: int | None
    """Which dose of the course it is."""
    site: str
    """Where on the body it was given."""
    by: str
    """Who gave it."""
    place: str
    source: str
    """How the dose is known."""
    not_given: str
    """Why it was not given, if it was not."""
    note: str


class VaccineLine(Redacted, kw_only=True):
    """One vaccine of a card."""

    vaccine: str
    """The vaccine's code in the schedule."""
    name: str
    """The vaccine's name."""
    stand: Stand
    """How the next dose stands today."""
    dose: int | None
    """The next one."""
    earliest: str
    """The first day for the next dose."""
    due: str
    """The day on which it is due."""
    late: str
    """The day from which it is late."""
    doses: tuple[GivenDose, ...]
    product: str = ""
    """What to give next, where that is not the line's usual vaccine: Td for older people."""


class VaccineCard(NotedAnswer, Redacted, kw_only=True):
    """All vaccinations of a person, and what is next."""

    patient: bytes
    name: str
    """The patient's name."""
    birth_date: str
    lines: tuple[VaccineLine, ...]
    others: tuple[GivenDose, ...]
    """Doses that are in no line of the schedule."""
    missing: str
    """What has to be known before a schedule can be followed; else empty."""
    against: tuple[str, ...] = ()
    """Why lines are barred."""
    unchecked: tuple[str, ...] = ()
    """What cannot be checked of the vaccines that are possible today."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word the patient's record is, and of which date."""


class Vaccinated(Written, Redacted, kw_only=True):
    """A dose that was recorded."""

    named: ClassVar[str] = "record"
    name: str
    """The vaccine's name."""
    dose: int | None
    """Which dose of the course it is."""
    verdict: Verdict | None
    """Whether it counts in the schedule."""
    lot: str
    following: str
    """From which day the next dose of this vaccine is due; empty if there is none."""
    doubts: tuple[str, ...]
    """Warnings about this dose."""
    left: int | None
    """Doses left in the vial."""
    not_given: str = ""
    """Why it was not given; empty if it was."""
    dose_verdict: Verdict | None = None
    """The same as ``verdict``, which in JSON is the ledger's."""
    unchecked: tuple[str, ...] = ()
    """What could not be checked, and what to ask."""


class DueVaccine(Value, kw_only=True):
    """What can be given at the next visit."""

    vaccine: str
    """The vaccine's code in the schedule."""
    name: str
    """The vaccine's name."""
    dose: int
    """Which dose of the course it is."""
    stand: Stand
    """How that dose stands."""


class ToVaccinate(Redacted, kw_only=True):
    """Somebody who should be vaccinated."""

    patient: bytes
    name: str
    """The patient's name."""
    birth_date: str
    phone: str
    address: str
    """Where the person lives."""
    village: str
    missing: int
    """Doses that are late."""
    vaccines: tuple[DueVaccine, ...]
    has_history: bool = True
    """Whether any dose is recorded, given or not. If none is, ask for the card."""


class Village(Value, kw_only=True):
    """How many children of a village are late, and how many are followed."""

    village: str
    late: int
    """How many children are late."""
    followed: int
    """How many children are followed."""


class DueList(PatientsAnswer, Redacted, kw_only=True):
    """Whom to vaccinate, and where they live."""

    day: str
    people: tuple[ToVaccinate, ...]
    villages: tuple[Village, ...]
    more: int = 0
    """People who are not listed."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """A dose that another place gave after this date may be missing."""


class Published(Written, kw_only=True):
    """A schedule that was published."""

    vaccines: int
    """How many vaccines it has."""
    since: str
    """The day from which it holds."""
    unconfirmed: int
    """For which nobody answers."""
    left_out: IgnoredContent | None = None
    dropped: tuple[str, ...] = ()
    """The starter set's vaccines whose codes it lacks: nobody is called for them any more."""


class TakenOut(Written, kw_only=True):
    """Vials that left the cold chain on purpose."""

    name: str
    """The vaccine's name."""
    lot: str
    team: str
    """The team that took them."""
    until: str
    """Until when they may stay out."""


class OpenVial(Value, kw_only=True):
    """A vial out of which doses are given."""

    vial: str
    """Its number: the first digits of the entry that opened it."""
    item: str
    """The item's code in the stock book."""
    name: str
    """The vaccine's name."""
    lot: str
    doses: int
    """How many doses it held."""
    left: int
    """How many doses are left."""
    opened: str
    """When it was opened."""
    until: str
    """The last moment at which a dose may be taken out of it, by the clinic's clock."""
    over: bool
    """Whether that has passed."""
    team: str
    """The team that has it."""
    mine: bool
    """Whether this device opened it."""


class OpenVials(Value, kw_only=True):
    """All that are open at this place."""

    vials: tuple[OpenVial, ...]


class OpenedVial(Written, kw_only=True):
    """A vial that was opened: write its number on it."""

    vial: str
    """The number to write on it."""
    name: str
    """The vaccine's name."""
    lot: str
    doses: int
    """How many doses it holds."""
    until: str
    """Until when it may be used."""
    doubts: tuple[str, ...]
    """The warnings that were overridden to open it."""


class TeamLine(Value, kw_only=True):
    """One vaccine of one team on one day; vials, and then doses."""

    team: str
    """The team's name."""
    name: str
    """The vaccine's name."""
    size: int
    """Doses in a vial."""
    out: int
    """Vials taken out."""
    opened: int
    """Vials opened."""
    back: int
    """Vials brought back."""
    broken: int
    """Vials broken."""
    missing: int
    """Vials that nobody has written down."""
    given: int
    """Doses given."""
    wasted: int
    """Doses wasted."""
    left: int
    """Doses left."""
    wastage: int
    """In percent of the doses used."""


class TwiceGiven(Redacted, kw_only=True):
    """Somebody who got a vaccine twice within two weeks."""

    patient: bytes
    name: str
    """The patient's name."""
    phone: str
    vaccine: str
    """The vaccine's name."""
    days: tuple[str, ...]
    """The days of the two doses."""
    givers: tuple[str, ...]
    """Place and person, as each record says it."""


class VaccineDay(PatientsAnswer, Redacted, kw_only=True):
    """A day's vaccine, team by team, with sums, and who got a dose twice."""

    day: str
    teams: tuple[TeamLine, ...]
    """Vials and doses for each team and vaccine."""
    sums: tuple[TeamLine, ...]
    """The totals of all teams, for each vaccine."""
    twice: tuple[TwiceGiven, ...]
    protected: Mapping[str, int]
    """Doses that count, by vaccine: one for each person who got it that day."""


class Evening(Value, kw_only=True):
    """What was counted in the evening."""

    thrown: tuple[str, ...]
    """Vials that are thrown away, with the doses in them."""
    kept: tuple[str, ...]
    """Open vials that go back to the refrigerator."""
    sealed: tuple[str, ...]
    """What comes back unopened, by the book: count it."""
    outside: tuple[str, ...] = ()
    """What the team keeps outside the cold chain, and until when."""


class Needed(Value, kw_only=True):
    """How much vaccine a plan needs."""

    name: str
    """The vaccine's name."""
    doses: int
    """How many doses are needed."""
    amount: str
    """In vials."""
    wastage: int
    """In percent."""
    smaller: bool
    """Most of each vial would be thrown away: ask for smaller ones."""


class AdverseEvent(Redacted, kw_only=True):
    """Somebody who fell ill after a vaccination."""

    event: bytes
    day: str
    place: str
    vaccine: str
    """The vaccine's name."""
    lot: str
    serious: str
    """Why; empty if it is not."""
    held: bool
    """Whether the lot is held at that place for it."""
    found: str
    """What an investigation found."""
    classified: str
    """How it was classified; empty if not yet."""
    details: tuple[str, ...]
    """For the place and its county only."""
    first: bytes = b""
    """The first report about the same dose; it may be this one."""
    number: int = 1
    """Among the reports about that dose."""
    withdrawn: bool = False
    """Its place or the county has said that it should not count."""


class AdverseEvents(PatientsAnswer, Redacted, kw_only=True):
    """The newest first."""

    events: tuple[AdverseEvent, ...]


class Reported(Written, kw_only=True):
    """An event that was reported."""

    named: ClassVar[str] = "event"
    held: str
    """The lot that nobody gives here until it was investigated; else empty."""
    county: str
    """Who is told; empty if no office is known that oversees this place."""


class VaccineUse(Value, kw_only=True):
    """Vaccine opened, given and wasted at each place; ``team`` is the place."""

    since: str
    """The first day."""
    until: str
    """The last day."""
    lines: tuple[TeamLine, ...]
    """Vials and doses in the period for each facility and vaccine; ``team`` is the facility."""
    sums: tuple[TeamLine, ...]
    """The totals of all facilities, for each vaccine."""
