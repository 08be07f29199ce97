"""What all facts of a chart share: how sure they are, and the records that they come from."""

from __future__ import annotations

from calendar import monthrange
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date
from enum import StrEnum
from typing import Any, Final, TypeAlias

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.catalogue.medicines import ProductCode
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.display.absence import names_nothing
from p2pmed.medical.fhir.display.codes import concept_codes, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.resources import occurred_day, occurred_ms
from p2pmed.medical.patient.chart.writing_order import is_written_before
from p2pmed.values import Redacted

SourceRecord: TypeAlias = tuple[bytes, Mapping[str, Any]]
"""A record's id, empty if it has none yet, and its FHIR resource."""
UNSURE: Final = frozenset({"provisional", "differential", "unconfirmed"})
ENDS: Final = "urn:p2pmed:ends"
"""The system of the tags by which a cure or a stop names the records that its writer had."""
_TIMED: Final = (
    *("effectiveDateTime", "effectiveInstant", "onsetDateTime", "whenHandedOver", "authoredOn"),
    "recordedDate",
)


class FactState(StrEnum):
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


class EndReason(StrEnum):
    """What ended an illness or a medicine."""

    RECORD = "record"
    """A later record says that it is cured or stopped, or that the pregnancy is over."""
    ALLERGY = "allergy"
    """It was found later that the patient must not have it; nobody has recorded the stop yet."""


class ContraindicationReason(StrEnum):
    """The reason why a patient must not be given something."""

    ENTRY = "entry"
    """An entry in the list of allergies."""
    FINDING = "finding"
    """An allergy that is written as a diagnosis or a visit's reason, or a positive skin test."""
    WORDS = "words"
    """Words that name an allergy, and that nobody has coded yet."""
    REACTION = "reaction"
    ORDER = "order"
    """An order not to give it."""


class ChartItem(Redacted, kw_only=True):
    """What one record says of an allergy, an illness or a medicine."""

    record: bytes
    resource: Mapping[str, Any]
    name: str
    day: str
    """A FHIR date; empty if it does not say."""
    state: FactState = FactState.KNOWN
    until: str = ""
    """Of a medicine: the day on which all that was handed out is used up, if that is said."""
    covers: tuple[date, date] | None = None
    """Of a supply: its own first day, and the day after its last. A refill follows the last one."""
    ran_out: bool = False
    """Of a medicine: its supply is used up, and nobody has stopped the treatment."""
    guessed_end: str = ""
    """Of a past order whose last day nobody has told: the latest day on which it may end."""
    ended: EndReason | None = None
    """Of what is past: what ended it, if it was neither time nor the record itself."""
    ended_on: str = ""
    """Of what is past: the day of the record that ended it, or on which an illness passed."""
    is_ended_by_leaver: bool = False
    """Only a laptop that has left says that it is over, so it still holds."""
    is_assumed: bool = False
    """Of a past illness: only time has ended it."""
    is_ruled_out: bool = False
    """Of a past illness: it was only suspected, and a later record denies it."""
    product: ProductCode = ProductCode(base="")
    """Of a medicine: its codes."""
    ground: ContraindicationReason | None = None
    """Why the item must not be given; ``None`` in a chart's other lists.

    For a finding or words, ``resource`` is the entry that they amount to, and ``record`` is theirs.
    """

    @property
    def is_supply(self) -> bool:
        """Whether this medicine item comes from a dispensing (MedicationDispense)."""
        return self.resource.get("resourceType") == "MedicationDispense"

    @property
    def is_order(self) -> bool:
        """Whether this medicine item comes from a prescription (MedicationRequest)."""
        return self.resource.get("resourceType") == "MedicationRequest"

    def is_before(self, end: ChartItem, *, if_unsure: bool) -> bool:
        """Whether a record is of an earlier time than ``end``; true for an undated one.

        Of equal times the order in one laptop's log decides, and else ``if_unsure``.
        """
        own, other = (resource_moment_ms(each.resource) // 1_000 for each in (self, end))
        is_timed = own and other and end.day == occurred_day(end.resource)
        if is_timed and own != other:
            return own < other
        if not is_timed and self.day != end.day:
            return self.day < end.day
        # A day and a moment of it are not equal, and an end that names its records means no other.
        named = named_by(end)
        is_meant = not named or self.record.hex() in named
        is_earlier = is_written_before(self.record, end.record) if own == other else None
        return if_unsure if is_earlier is None or not is_meant else is_earlier


class ChartItems(Redacted, kw_only=True):
    """Items of one kind, the newest first."""

    state: FactState
    items: tuple[ChartItem, ...]
    """What holds today, or may."""
    past: tuple[ChartItem, ...]
    replaced: tuple[ChartItem, ...] = ()
    """Of medicines: supplies that another dose followed. Each has ``ended`` if it was cut short."""
    restated: tuple[ChartItem, ...] = ()
    """Of medicines: statements that only repeat the current order on which they are based."""
    outdated: tuple[ChartItem, ...] = ()
    """Of medicines: all records that another dose followed, each with its ``ended_on``."""
    denials: tuple[ChartItem, ...] = ()
    """Records that say that there is none, of all kinds or of one."""
    doubts: tuple[ChartItem, ...] = ()
    """Records whose free words may contradict the ``denials``; no list could hold them."""

    def sources(self) -> Iterator[SourceRecord]:
        """Yield the record id and FHIR resource of each current and past item in this section."""
        yield from ((each.record, each.resource) for each in (*self.items, *self.past))

    @property
    def overruled(self) -> tuple[ChartItem, ...]:
        """The "no known allergy" records that other entries contradict or put in doubt.

        They would mislead if they were shown or sent alone.
        """
        return self.denials if self.items or self.doubts else ()


def item_of(record: bytes, members: Mapping[str, Any]) -> ChartItem:
    """In the record's own words."""
    name = concept_text(members.get("medicationCodeableConcept") or members.get("code"))
    if members.get("resourceType") == "AllergyIntolerance" and names_nothing(members.get("code")):
        name = ""  # its reaction may name the substance
    status = members.get("verificationStatus")
    sure = status is None or UNSURE.isdisjoint(concept_codes(status))
    return ChartItem(
        record=record,
        resource=members,
        name=name or resource_description(members).what,
        day=occurred_day(members),
        state=FactState.KNOWN if sure else FactState.MAYBE,
    )


def could_mean(end: ChartItem, item: ChartItem, among: Iterable[ChartItem]) -> bool:
    """Whether a cure or a stop may mean ``item``, where their times do not tell which came first.

    One that names none of the records ``among``, such as an imported one, may mean any.
    """
    named = named_by(end)
    return item.record.hex() in named or not any(each.record.hex() in named for each in among)


def named_by(end: ChartItem) -> list[str]:
    """The records for which a cure or a stop was written; none if another program wrote it."""
    tags = [
        tag
        for meta in json_objects([end.resource.get("meta")])
        for tag in json_objects(meta.get("tag"))
    ]
    return [text_or_empty(tag.get("code")) for tag in tags if tag.get("system") == ENDS]


def listed(
    items: Iterable[ChartItem], past: Iterable[ChartItem], *, closed: bool = False
) -> ChartItems:
    """An empty list is unknown, or ``closed``: it does not say that there is none."""
    now, over = (_newest_first([*some]) for some in (items, past))
    state = FactState.CLOSED if closed else FactState.UNKNOWN
    if now:
        state = (
            FactState.KNOWN
            if any(each.state is FactState.KNOWN for each in now)
            else FactState.MAYBE
        )
    return ChartItems(state=state, items=now, past=over)


def _newest_first(items: Sequence[ChartItem]) -> tuple[ChartItem, ...]:
    days = Counter(each.day for each in items)

    def order(item: ChartItem) -> tuple[str, int, bytes, str]:
        moment = resource_moment_ms(item.resource) if days[item.day] > 1 else 0
        return item.day, moment, item.record, item.name

    return tuple(sorted(items, key=order, reverse=True))


def fhir_date_start(text: str) -> date | None:
    """The first day of a FHIR date, which may be a year or a month; ``None`` if it is no date."""
    try:
        return date.fromisoformat((text + "-01-01")[:10])
    except ValueError:
        return None


def fhir_date_range(text: str) -> tuple[date, date] | None:
    """The first and the last day that a FHIR date can mean; ``None`` if it is no date."""
    first = fhir_date_start(text)
    if first is None:
        return None
    if len(text) == len("2027"):
        return first, first.replace(month=12, day=31)
    if len(text) == len("2027-03"):
        return first, first.replace(day=monthrange(first.year, first.month)[1])
    return first, first


def resource_moment_ms(members: Mapping[str, Any]) -> int:
    """By which records of one day follow each other; 0 if only the day is known."""
    text = next(
        filter(None, (text_or_empty(members[name]) for name in _TIMED if name in members)), ""
    )
    try:
        return occurred_ms(text, "time") if "T" in text else 0
    except InvalidTransaction:
        return 0
