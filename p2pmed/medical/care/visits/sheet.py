"""The sheet on which a visit ends, read from the record: it is the same after a restart."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from datetime import timedelta
from functools import cache
from typing import TYPE_CHECKING, Any

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.typed_lookups import day_number_of
from p2pmed.medical.care.prescriptions import PaperLine, line_of
from p2pmed.medical.care.visits.charges import Charge, ChargeKind, charges_of_parts
from p2pmed.medical.care.visits.corrections.whole_visit import saved_versions
from p2pmed.medical.care.visits.measurements.number_checks import MeasuredValue
from p2pmed.medical.care.visits.resources import readings_of
from p2pmed.medical.care.visits.typed_texts import is_suspected
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.catalogue import Diagnosis
from p2pmed.medical.clinic_time import clinic_today, clock_time, if_timed
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.codes import concept_sentence, concept_text
from p2pmed.medical.fhir.display.parts import join_parts, json_objects, member_text, text_or_empty
from p2pmed.medical.fhir.display.record_status import belongs_in_summary, is_empty
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import (
    MEDICATION_FIELD,
    WITHDRAWN_MARKS,
    ChartItem,
    FactState,
    Pregnancy,
    SourceRecord,
    chart_origins,
    diagnoses_in,
    is_medicine_stop,
    resource_moment_ms,
)
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.origins import VISIT_ID_PATTERN, origin_event_in
from p2pmed.medical.supply.medicines import (
    is_dispense_done,
    is_from_its_order,
    medicine_order_in,
    stored_infusions,
)
from p2pmed.sentences import first_term, say, say_as
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.patient.chart import OpenedChart
    from p2pmed.medical.patient.timelines import TimelineItem


class Given(Redacted, kw_only=True):
    """A medicine that was handed out in the visit."""

    line: PaperLine
    record: bytes
    """By which the bill finds its charge."""


class SheetEvent(Redacted, kw_only=True):
    """The visit itself, or a later treatment that is on its sheet."""

    record: bytes
    encounter: str
    at_ms: int


class VisitSheet(Redacted, kw_only=True):
    """What a visit of this facility has recorded."""

    record: bytes
    encounter: str
    day: str
    diagnoses: tuple[str, ...]
    """Or else its reasons. Restricted ones are left out: paper lies about."""
    measured: tuple[tuple[str, str], ...]
    """Labels and values."""
    given: tuple[Given, ...]
    stopped: tuple[str, ...]
    at_home: tuple[PaperLine, ...] = ()
    """Treatments that were ordered with the amount 0."""
    charges: tuple[Charge, ...] = ()
    """All but the fee; ``given`` has the directions of the medicines among them."""
    formulas: tuple[tuple[str, str], ...] = ()
    """Each traditional formula's name, and how it is prepared."""
    events: tuple[SheetEvent, ...] = ()
    """The visit and its later treatments, the oldest first; each is corrected by itself."""
    kept_at_home: tuple[bytes, ...] = ()
    """The records of ``at_home``."""
    doses: tuple[tuple[bytes, int, str, str], ...] = ()
    """The record, time, medicine and amount of each dose whose goods its order has taken."""
    has_diagnosis: bool = True
    """If not, ``diagnoses`` has the reasons."""


def own_visits(node: VisitsContext, opened: OpenedChart) -> list[TimelineItem]:
    """The finished visits that were recorded at this facility and stand, the oldest first."""
    members, is_ours = opened.said.members, cache(clinic_of(node.desk).shares_place)
    found = (
        each
        for each in opened.items
        if each.kind == "Encounter"
        and each.id in opened.said
        and WITHDRAWN_MARKS.isdisjoint(each.marks)
        if resource_status(members[each.id]) == "finished"
        if VISIT_ID_PATTERN.fullmatch(text_or_empty(members[each.id].get("id")))
        if is_ours(each.author)
    )
    newest = {members[each.id]["id"]: each for each in found}  # two devices may have corrected it
    return sorted(newest.values(), key=lambda each: saved_versions(opened, each)[-1].recorded_ms)


def visit_of_day(node: VisitsContext, opened: OpenedChart, day: str = "") -> bytes:
    """The Encounter that this facility saved last for a day, or today; empty if there is none."""
    visits, members, day = (
        own_visits(node, opened),
        opened.said.members,
        day or str(clinic_today(node)),
    )
    return next((e.id for e in reversed(visits) if occurred_day(members[e.id]) == day), b"")


def last_visit(node: VisitsContext, opened: OpenedChart) -> VisitSheet | None:
    """The visit that this facility has recorded last."""
    return visit_sheet(node, opened)


def visit_sheet(
    node: VisitsContext, opened: OpenedChart, record: bytes = b"", *, with_closed: bool = False
) -> VisitSheet | None:
    """Build the summary sheet of this facility's visit ``record``, by default the last visit.

    ``record`` may be any version of the visit, or of a later treatment that follows it.
    ``with_closed`` is for the screen: it names restricted diagnoses too.
    """
    visit_of, visits = chart_origins(opened).visit, [each.id for each in own_visits(node, opened)]
    record = record or next(reversed(visits), b"")
    if (record := visit_of.get(record, record)) not in visits:
        return None
    visit = opened.said.members[record]
    parts = [each for each in opened.records if visit_of.get(each[0]) == record]
    is_open = _named_on(opened, with_closed=with_closed).__contains__
    public = diagnoses_in((each for each in parts if is_open(each[0])), node.codes.catalogue())
    reasons = (say_as("complaint", concept_text(e)) for e in json_objects(visit.get("reasonCode")))
    resources = [members for _, members in parts]
    restricted = {at for at, _ in parts if not is_open(at)}
    charges = tuple(charges_of_parts(parts, node.codes.catalogue(), restricted))
    by_record = dict(parts)
    given = [(e.record, by_record[e.record]) for e in charges if e.kind is ChargeKind.MEDICINE]
    given = [given[at] for order in stored_infusions([e for _, e in given]) for at in order]
    at_home = _at_home(parts)
    return VisitSheet(
        record=record,
        encounter=text_or_empty(visit.get("id")),
        day=occurred_day(visit),
        diagnoses=_each_once(_diagnoses(public)) or _each_once(reasons),
        has_diagnosis=any(_diagnoses(public)),
        measured=tuple(_measured([members for at, members in parts if is_open(at)])),
        given=tuple(Given(line=line_of_given(node, e), record=at) for at, e in given),
        at_home=tuple(line_of_given(node, by_record[at]) for at in at_home),
        kept_at_home=at_home,
        doses=tuple(_doses(parts)),
        events=tuple(_events(opened, (e for e in visits if visit_of[e] == record))),
        charges=tuple(_once_each(charges, parts)),
        formulas=tuple(_formulas([members for at, members in parts if is_open(at)])),
        stopped=tuple(
            dict.fromkeys(
                concept_text(e[MEDICATION_FIELD]) for e in resources if is_medicine_stop(e)
            )
        ),
    )


def _named_on(opened: OpenedChart, *, with_closed: bool) -> Container[bytes]:
    return opened.said if with_closed else opened.unrestricted


def _at_home(parts: Iterable[SourceRecord]) -> tuple[bytes, ...]:
    return tuple(record for record, e in parts if is_dispense_done(e) and is_empty(e))


def _once_each(charges: Iterable[Charge], parts: Iterable[SourceRecord]) -> Iterator[Charge]:
    """A test's result that stands among the measurements is not printed again."""
    measured = {record for record, members in parts if any(_measured([members]))}
    return (replace(e, result="") if e.record in measured else e for e in charges)


def _doses(parts: Iterable[SourceRecord]) -> Iterator[tuple[bytes, int, str, str]]:
    doses = (each for each in parts if is_from_its_order(each[1]))
    for record, each in sorted(doses, key=lambda each: resource_moment_ms(each[1])):
        given = medicine_order_in(each)
        yield record, if_timed(resource_moment_ms(each)), given.product, given.order.dose_words


def _events(opened: OpenedChart, records: Iterable[bytes]) -> Iterator[SheetEvent]:
    for record in records:
        members = opened.said.members[record]
        period = next(iter(json_objects([members.get("period")])), {})
        at_ms = resource_moment_ms({"effectiveDateTime": period.get("end") or period.get("start")})
        yield SheetEvent(record=record, encounter=origin_event_in(members), at_ms=at_ms)


async def pregnancy_at(
    node: VisitsContext, opened: OpenedChart, sheet: VisitSheet
) -> Pregnancy | None:
    """Return the pregnancy that a visit concerned, with its gestational age on that day.

    One that rests on a restricted record is left out, as a restricted diagnosis is.
    """
    if (day := day_number_of(sheet.day)) is None:
        return None
    found = (await node.charts._build(opened, day=DAY_ZERO + timedelta(day))).pregnancy
    if found.state is not FactState.KNOWN or found.weeks is None:
        return None
    visit_of = chart_origins(opened).visit
    is_its_matter = any(visit_of.get(each, each) == sheet.record for each in found.records)
    return found if is_its_matter and opened.unrestricted.issuperset(found.records) else None


def _each_once(names: Iterable[str]) -> tuple[str, ...]:
    """An illness that is suspected and then diagnosed is named as diagnosed."""
    found: dict[str, str] = {}
    for name in names:
        key = name.casefold().strip(" ?？")
        if key not in found or found[key].endswith(("?", "？")):
            found[key] = name
    return tuple(found.values())


def _diagnoses(diagnoses: Sequence[tuple[ChartItem, Diagnosis]]) -> Iterator[str]:
    for item, _ in diagnoses:
        if belongs_in_summary(item.resource):
            name = concept_sentence(item.resource.get("code"), "complaint")
            says_doubt = name.endswith(("?", "？")) or is_suspected(name)
            yield name if item.state is FactState.KNOWN or says_doubt else say("{0}?", name)


def _by_label(texts: Mapping[str, str]) -> dict[str, str]:
    if texts.keys() == {"upper", "lower"}:
        return {"Blood pressure": f"{texts['upper'].split()[0]}/{texts['lower']}"}
    return {usual_clinic_values().measurement(name).label: text for name, text in texts.items()}


def _as_printed(readings: Sequence[MeasuredValue], status: str) -> dict[str, str]:
    pending = say("no result yet") if status == "registered" else ""
    texts = {each.name: pending or each.text for each in readings}
    found = _by_label(texts)
    if status == "preliminary":
        return {e: say("{0}?", text) for e, text in found.items() if "weight" not in texts}
    return found


def _measured(resources: Sequence[Mapping[str, Any]]) -> Iterator[tuple[str, str]]:
    """Both numbers of a pressure as one. A number that is still in question has a question mark;
    such a weight is left out, since it may be twice the true one and others dose by it.
    Repeated readings have their times.
    """
    taken = [(members, some) for members in resources if (some := readings_of(members))]
    firsts = [readings[0].name for _, readings in taken]
    for members, readings in sorted(taken, key=lambda each: resource_moment_ms(each[0])):
        time = clock_time(resource_moment_ms(members)) if firsts.count(readings[0].name) > 1 else ""
        beside = join_parts(", ", (readings[0].meal.words if readings[0].meal else "", time))
        for label, text in _as_printed(readings, resource_status(members)).items():
            yield label, say("{0} ({1})", text, beside) if beside else text


def line_of_given(node: VisitsContext, members: Mapping[str, Any]) -> PaperLine:
    """A medicine that was given, as papers print it."""
    stored = medicine_order_in(members, row_of=node.medicines.row_of)
    item = stored.name if stored.is_in_words else stored.product
    line = line_of(node, item, stored.order, stored.amount)
    if stored.is_in_words:  # they say all that is known
        line = replace(
            line, medicine=read_stored_sentence(stored.name, "entered"), directions="", days=0
        )
    elif formula := first_term(stored.directions, "formula"):
        daily = first_term(stored.directions, "amount")
        said = say("{0} a day", daily) if daily else stored.directions
        line = replace(line, directions=said, route="", formula=str(formula))
        line = replace(line, is_daily=True, days=stored.order.days) if daily else line
    return line


def _formulas(resources: Sequence[Mapping[str, Any]]) -> Iterator[tuple[str, str]]:
    plans = (each for each in resources if each.get("resourceType") == "CarePlan")
    for name, said in (
        (text_or_empty(e.get("title")), member_text(e, "description")) for e in plans
    ):
        if said:  # an earlier version's is one text, with the amounts
            yield name, str(first_term(said, "preparation")) if first_term(said, "amount") else said
