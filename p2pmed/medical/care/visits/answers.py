"""What the acts of visits answer."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date
from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.care.inbox import Headline
from p2pmed.medical.care.visits.measurements.danger_signs import Danger
from p2pmed.medical.care.visits.measurements.number_checks import Question
from p2pmed.medical.care.visits.usual_values import Level
from p2pmed.medical.care.visits.value import ClinicVisit, MedicationOrder
from p2pmed.medical.catalogue.choices import Meaning
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.patient.closing import StillRead
from p2pmed.medical.patient.search import PagedAnswer
from p2pmed.medical.patient.timelines import TimelineItem
from p2pmed.medical.supply.medicines import CheckedMedicine
from p2pmed.values import Moment, Redacted

__all__ = [
    "AllWithheld",
    "Amended",
    "BeforeVisit",
    "ClinicDay",
    "Corrected",
    "DuePatient",
    "DuePatients",
    "GrowthLoaded",
    "Listed",
    "Measured",
    "OrderVerdict",
    "Person",
    "Recorded",
    "StoredVisit",
    "Undone",
    "VisitCheck",
    "VisitEntry",
    "Withheld",
]


class Person(Redacted, kw_only=True):
    """Who somebody is, for a line of a list."""

    patient: bytes
    name: str
    names: tuple[str, ...]
    """Others that hold, such as the same in another script."""
    birth_date: str
    gender: str
    phone: str
    died: str


class Measured(Redacted, kw_only=True):
    """A number as the record has it, with its unit."""

    name: str
    """The measurement's name in arguments."""
    label: str
    text: str
    """The number with its unit."""
    day: str
    record: bytes
    doubted: bool = False
    """Whether a question about it is still unanswered."""


class Withheld(Redacted, kw_only=True):
    """An entry of a visit that is not in the record yet: this device may not write its category."""

    patient: bytes
    day: str
    text: str
    """What the entry says."""


class AllWithheld(PatientsAnswer, Redacted, kw_only=True):
    """Withheld entries, the oldest first."""

    entries: tuple[Withheld, ...]


class Recorded(Written, Redacted, kw_only=True):
    """A visit that was written, and what its author should know."""

    named: ClassVar[str] = "visit"
    measured: tuple[Measured, ...]
    questions: tuple[Question, ...]
    """Numbers to look at again; the rest is saved."""
    danger: Danger
    given: tuple[str, ...]
    """Medicines that were handed out."""
    planned: str
    """The day of the next visit, or empty."""
    again: int
    """After how many days somebody with such a blood pressure comes again, if no next visit was
    planned; else 0.
    """
    short: Mapping[str, str]
    """Medicines that do not last until then: by name, the day after the last dose."""
    packs: tuple[str, ...]
    """Of each pack that was not handed out by the rules, why."""
    allergies: tuple[str, ...]
    """The warnings about medicines that were saved, and allergies that no table could compare."""
    withheld: tuple[Withheld, ...]
    """What waits for the patient's card: ``visits.complete``."""
    died: str
    note: str
    """Who confirmed the limits behind ``questions`` and ``danger``; no finding of this visit."""
    closed: tuple[str, ...] = ()
    """Texts that other places read only if the patient allows it."""
    left_open: tuple[str, ...] = ()
    """Delicate texts that all readers of the record see, because safe treatment needs them."""
    held_because: Mapping[str, tuple[str, ...]] = {}
    """Medicines that were not written, each with what speaks against it."""
    is_grave: bool = False
    """Whether one of ``allergies`` is a finding that stops a medicine, and no mere question."""
    restricted: Category | None = None
    """Where its note and medicines are kept, if its diagnosis is restricted."""
    unchecked: tuple[str, ...] = ()
    """What the gate could not check of those that were given, and what to ask."""
    record_incomplete: bool = False
    """Older records were out of reach, so nothing was checked against them."""
    encounter: str = ""
    """The id of the visit's FHIR Encounter."""
    still_read: tuple[StillRead, ...] = ()
    """Entries that stay open, and speak for a pregnancy whose end was just closed."""
    counts_as: tuple[Meaning, ...] = ()
    """Each reason, diagnosis and test with what it counts as; or what it may, while it waits."""
    held_orders: tuple[MedicationOrder, ...] = ()
    """The orders that were left out; ``visits.amend`` adds one, with the reason for it."""
    to_do: tuple[str, ...] = ()
    """What a person must still do, such as sign a prescription."""
    usually: int = 0
    """As ``again``, for the visit's lasting illnesses or pregnancy."""
    held_needs: tuple[str, ...] = ()
    """What the held orders still need: ``because``, and for a stop ``second`` (``--person``)."""


class VisitEntry(Redacted, kw_only=True):
    """A record, and what it says."""

    record: bytes
    text: str
    """What the record says."""


class Amended(Recorded, kw_only=True):
    """The result of correcting a saved clinic visit: what was added, changed and removed.

    Only new or changed measurements and medicines are listed.
    """

    removed: tuple[VisitEntry, ...] = ()
    """The entries that were withdrawn or replaced."""


class StoredVisit(NotedAnswer, Redacted, kw_only=True):
    """A saved visit, read back from the patient's record."""

    record: bytes
    """The newest version of its Encounter, which ``visits.amend`` takes."""
    encounter: str
    """The FHIR id of its Encounter, which no correction changes."""
    patient: bytes
    visit: ClinicVisit
    others: tuple[VisitEntry, ...]
    """Its parts that the value has no field for, such as a formula. A correction keeps them,
    but for ``other_versions``."""
    closed: bool
    """Whether records are closed to this device; parts among them are missing, and are kept."""
    is_changed_apart: bool = False
    """Two devices changed it without knowing of each other, so it has the orders of both."""
    other_versions: tuple[VisitEntry, ...] = ()
    """Of ``others``, the second versions of a measurement or note that two devices corrected
    apart. A correction withdraws them."""
    records: tuple[TimelineItem, ...] = ()
    """Of ``others``, the records of an application's own types; ``patients.amend`` corrects one."""


class OrderVerdict(Redacted, kw_only=True):
    """What the safety checks say of one order; an infusion has one verdict for all its parts."""

    order: MedicationOrder
    parts: tuple[CheckedMedicine, ...] = ()
    """One for each product, the bag first; none for an unchanged order or an unnamed pack."""
    is_unchanged: bool = False
    """In a correction: it is in the record already."""

    @property
    def against(self) -> tuple[str, ...]:
        """The medication safety warnings that a prescriber must give a reason to override."""
        return tuple(dict.fromkeys(text for each in self.parts for text in each.against))

    @property
    def grave(self) -> bool:
        """Whether that takes a second person."""
        return any(each.grave for each in self.parts)


class VisitCheck(Redacted, kw_only=True):
    """The medication warnings, suspected typos and danger signs of an unsaved clinic visit."""

    orders: tuple[OrderVerdict, ...]
    questions: tuple[Question, ...]
    """The questions about measurements and dates that look mistyped."""
    danger: Danger
    next_visit: str = ""
    """The ISO date that its lasting illnesses, pregnancy and supplies call for; else empty."""


class Undone(Written, Redacted, kw_only=True):
    """A visit that was withdrawn, or moved to another patient."""

    parts: tuple[VisitEntry, ...]
    """What went with it."""
    stays: tuple[VisitEntry, ...]
    """What is or may be of it, and still stands, such as another place's entry."""
    closed: bool
    """Whether records are closed to this device; parts among them stay."""
    withheld: tuple[Withheld, ...]
    """What still waits for the card of the patient whose visit it was."""
    moved_to: bytes = b""
    """The pseudonym of the patient who has it now; empty if it was withdrawn."""
    danger: Danger | None = None
    """What its numbers mean for that patient."""
    against: tuple[str, ...] = ()
    """What speaks against its medicines for that patient."""
    rewrite: tuple[VisitEntry, ...] = ()
    """Its prescriptions, which are cancelled and must be written again for that patient."""
    to_do: tuple[str, ...] = ()
    """What a person must still do, such as give money back."""


class GrowthLoaded(NotedAnswer, Redacted, kw_only=True):
    """The growth tables that this device has now."""

    rows: int
    """How many rows the tables have."""


class Corrected(Written, Redacted, kw_only=True):
    """A number that was put right; what was there before stays readable."""

    measured: tuple[Measured, ...]
    questions: tuple[Question, ...]
    danger: Danger
    note: str


class Listed(Person, kw_only=True):
    """Somebody on a list of the day."""

    record: bytes
    """What puts them there."""
    day: str
    since: Moment | None
    """When they came."""
    text: str
    """Why; of a referral, the other facility."""
    level: str
    """How soon the patient should be seen."""
    danger: tuple[str, ...]
    """The danger signs that are open."""
    late: int
    """Days since the planned one."""
    home: bool
    """Nobody reaches them by telephone: somebody goes there."""
    more: int
    """Further unseen items of the same person."""
    headlines: tuple[Headline, ...] = ()
    """Under new results, the gravest unseen items; ``record`` and ``text`` are the first one's."""
    taken_by: str = ""
    """Of somebody who waits, the member of staff who has called them in."""
    other: bytes | None = None
    """Of somebody who may be registered twice, the other registration."""


class DuePatient(Person, kw_only=True):
    """Somebody with an appointment that is neither kept nor moved."""

    record: bytes
    """The Appointment."""
    day: date
    """The planned day."""
    late: int
    """Days since then; 0 until it has passed."""


class DuePatients(PagedAnswer, Redacted, kw_only=True):
    """The open appointments of some days, the earliest first."""

    patients: tuple[DuePatient, ...]


class ClinicDay(PatientsAnswer, Redacted, kw_only=True):
    """The lists of the clinic's day."""

    day: str
    waiting: tuple[Listed, ...]
    """Patients who have arrived and wait to be seen."""
    open: tuple[Listed, ...]
    """Who came on an earlier day, and nobody wrote how the visit ended."""
    missed: tuple[Listed, ...]
    """Patients who are overdue for a visit, and women who are 41 or more weeks pregnant."""
    results: tuple[Listed, ...]
    """Patients with unseen items in their inbox, the gravest first."""
    calls: tuple[Listed, ...]
    """To be called about a result that somebody read."""
    asked: tuple[Listed, ...]
    """Questions that patients left."""
    confirm: tuple[Listed, ...]
    """Of whom somebody said on the telephone that they have died."""
    came: tuple[Listed, ...]
    """Referrals to this place that nobody has accepted."""
    sent: tuple[Listed, ...]
    """Referrals from here that nobody has answered."""
    counts: Mapping[str, int]
    """How many there are on each list, of which only the first are shown."""
    unread: int
    """Patients whose records are still being read: the lists may lack something."""
    apart: tuple[Listed, ...] = ()
    """Visits that two devices changed without knowing of each other: an order may stand twice.
    Correcting or withdrawing the visit ends that."""
    clashes: tuple[Listed, ...] = ()
    """Medicines and registrations that clash with what another device wrote meanwhile. Marking the
    ``record`` as seen settles one, and so does linking the registrations."""
    twice: tuple[Listed, ...] = ()
    """Medicines and fees that two devices entered while they were apart. Answer with
    ``visits.once`` or ``visits.twice``, and the ``record``."""
    ended: tuple[Listed, ...] = ()
    """Referrals from here that their receiver has closed: urgent, declined or unanswered ones.
    Marking the ``record`` as seen takes one off; a routine one also goes after 30 days."""
    cancelled: tuple[Listed, ...] = ()
    """Referrals to here that their sender has cancelled, or closed without an answer. The name is
    empty unless the record is still open here; ``day`` is the letter's, and ``since`` the end.
    Marking the ``record`` as seen takes one off; a routine one that nobody had accepted also goes
    after 30 days."""


class BeforeVisit(Person, NotedAnswer, kw_only=True):
    """What a nurse should know before a visit begins."""

    months: int | None
    """Age; of a year or month of birth, the middle."""
    measured: tuple[Measured, ...]
    allergies: tuple[str, ...]
    problems: tuple[str, ...]
    """The patient's illnesses."""
    planned_for: tuple[str, ...]
    """Those of the problems for which people come again and again."""
    medicines: tuple[str, ...]
    """Taken, ordered, or given in the last months."""
    lasts: Mapping[str, str]
    """By medicine, the day after the last dose of what was given, where its words say so."""
    arrived: str
    """Why the patient came today, if somebody wrote that."""
    waiting: bool
    """Whether the patient has checked in."""
    danger: tuple[str, ...]
    """The danger signs that are open."""
    planned: str
    """The day of the next visit that is planned already."""
    days: int
    """After how many days the next visit usually is; 0: when needed."""
    offers: tuple[int, ...]
    """Days until other next visits that are usual."""
    weeks: int | None
    """Of a pregnancy, if the last period is known."""
    fields: tuple[str, ...]
    """Measurements to ask for first."""
    pregnant: bool
    """Whether a record speaks for it; after a birth its signs are still asked about."""
    signs: Mapping[str, Level]
    """Danger signs to ask about."""
    note: str
