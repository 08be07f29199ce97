"""Count the doses that are given here under a course, and make the entry for the next one.

Rule: a dose names its order, and takes goods only once the order's own are used up. The safety
checks judge it as its whole course, so that it counts once.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from datetime import date, timedelta
from fractions import Fraction
from itertools import chain, filterfalse
from math import ceil
from typing import TYPE_CHECKING

from p2pmed.errors import InvalidArgument
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.purposes import reads_to
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.catalogue.medicines import codes_of_system
from p2pmed.medical.clinic_time import if_timed, local_time
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import (
    MEDICATION_FIELD,
    Chart,
    ChartItem,
    EndReason,
    SourceRecord,
    fhir_date_start,
    fills_order,
    is_single_dose,
    resource_moment_ms,
)
from p2pmed.medical.record.origins import (
    is_dose_under_order,
    origin_event_in,
    original_order_id,
    resource_origin,
)
from p2pmed.medical.supply.medicines import (
    INSULIN,
    LOT,
    MEDICINE_LIST_SYSTEM,
    Dose,
    FindingLevel,
    Frequency,
    MedicationOrder,
    MedicineOrder,
    ProductOrder,
    Route,
    additive_of,
    as_entered,
    given_in,
    is_dispense_done,
    is_free_text,
    is_repeatable,
    is_unedited,
    marks_in,
    marks_of,
    medicine_order_in,
    stored_infusions,
)
from p2pmed.medical.supply.stockbook import why_lot_unfit
from p2pmed.sentences import error_text, say, say_as
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.care.visits.patient_context import PatientContext
    from p2pmed.medical.patient.chart import OpenedChart


class Progress(Redacted, kw_only=True):
    """How far a course has come on one day."""

    parts: tuple[ChartItem, ...]
    """Its medicine, or an infusion's bag and additives."""
    day: date
    given: tuple[str, ...]
    """The ISO day of each dose, the oldest first."""
    total: int
    marks: tuple[str, ...]
    """Of the warnings that were answered with its doses."""
    moments: tuple[int, ...]
    """When each dose was given, in milliseconds; 0 if only its day is known."""

    @property
    def order(self) -> MedicineOrder:
        """The order of the course's first medicine."""
        return _order(self.parts[0])

    @property
    def is_open(self) -> bool:
        """Whether a dose is left."""
        return len(self.given) < self.total

    @property
    def is_overdue(self) -> bool:
        """Whether the course's last day has passed."""
        return self.day >= _end(self.parts[0])

    @property
    def is_given_here(self) -> bool:
        """Whether staff inject or nebulise the course."""
        return is_given_by_staff(self.order)

    @property
    def due(self) -> date | None:
        """The day on which staff should give the next dose; ``None`` if none is planned."""
        has_ended = not self.is_open or any(each.ended for each in self.parts)
        if has_ended or not self.is_given_here or self.order.frequency is Frequency.AS_NEEDED:
            return None
        if (last := fhir_date_start(max(self.given, default=""))) is None:
            return _begins(self.parts[0])
        phase = _phase(self.parts[0], last)
        if last == self.day and self.given.count(str(last)) < phase.times:
            return last
        return last + timedelta(phase.every)


class GivenDose(Redacted, kw_only=True):
    """One dose that staff have given."""

    day: str
    at_ms: int
    """0 if only its day is known."""
    number: int
    total: int
    """The doses of its order; 0 if that does not say."""


def is_given_by_staff(order: MedicineOrder) -> bool:
    """Whether an order is injected or nebulised. Patients inject their daily insulin themselves."""
    if order.product.form is INSULIN:
        return order.frequency is Frequency.ONCE
    return order.likely_route in (Route.IM, Route.IV, Route.SC) or order.product.form.is_single_use


def dose_count(order: MedicineOrder) -> int:
    """How many doses an order has; 0 if it does not say."""
    return sum(each.times * ceil(each.days / each.every) for each in order.phases)


def first_dose(item: ChartItem) -> GivenDose | None:
    """The dose that staff gave with an order; ``None`` if it was only handed out or prescribed."""
    if not is_dispense_done(item.resource) or not is_free_text(item.resource):
        return None
    order = _order(item)
    if not (order.frequency and is_given_by_staff(order) and _began_at_once(item)):
        return None
    at_ms = if_timed(resource_moment_ms(item.resource))
    return GivenDose(day=item.day, at_ms=at_ms, number=1, total=dose_count(order))


def last_dose(chart: Chart, item: ChartItem) -> GivenDose | None:
    """The newest dose of an order that began with ``first_dose``."""
    if first_dose(item) is None:
        return None
    course = _progress([item], _doses_by_order(chart.records), chart.day)
    day, at_ms = course.given[-1], if_timed(max(course.moments))
    at_ms = at_ms if at_ms and local_time(at_ms).startswith(day) else 0
    return GivenDose(day=day, at_ms=at_ms, number=len(course.given), total=course.total)


def orders_by_record(chart: Chart) -> dict[bytes, ChartItem]:
    """A chart's current and past medicines."""
    return {each.record: each for each in _every_order(chart)}


def doses_given(chart: Chart, since: str = "") -> list[SourceRecord]:
    """The doses that staff have given from the ISO day ``since`` on, the oldest first."""
    found = {e.record: e.resource for e in _every_order(chart) if e.day >= since and first_dose(e)}
    later = chain(*_doses_by_order(chart.records).values())
    found |= {record: members for record, members in later if occurred_day(members) >= since}
    return sorted(found.items(), key=_time_of)


def recent_doses(chart: Chart) -> list[bytes]:
    """The records of the doses since yesterday, and of each current medicine's last dose."""
    found = [record for record, _ in doses_given(chart, str(chart.day - timedelta(1)))]
    doses = _doses_by_order(chart.records)
    courses = (doses.get(original_order_id(e.record, e.resource)) for e in chart.medicines.items)
    return [*found, *(max(each, key=_time_of)[0] for each in courses if each)]


def _time_of(dose: SourceRecord) -> tuple[str, int]:
    return occurred_day(dose[1]), resource_moment_ms(dose[1])


def courses_of(chart: Chart) -> list[Progress]:
    """The courses that run on the chart's day, the oldest first.

    One that an allergy has ended is among them, so that the check can say why its dose is stopped.
    """
    items = [e for e in (*chart.medicines.items, *chart.medicines.past) if _runs(e, chart.day)]
    items.sort(key=lambda each: (each.day, resource_moment_ms(each.resource), each.record))
    doses, events = _doses_by_order(chart.records if items else ()), defaultdict(list)
    for each in items:
        events[_saved_with(each)].append(each)
    found = (_progress(e, doses, chart.day) for some in events.values() for e in _orders(some))
    return sorted(filter(_may_go_on, found), key=lambda each: (not each.is_open, each.is_overdue))


def _doses_by_order(records: Sequence[SourceRecord]) -> dict[bytes, list[SourceRecord]]:
    found = defaultdict[bytes, list[SourceRecord]](list)
    for record, members in records:
        if is_dose_under_order(members) and given_in(members):
            found[resource_origin(members).order].append((record, members))
    return found


def _saved_with(item: ChartItem) -> str:
    return origin_event_in(item.resource) or text_or_empty(item.resource.get("whenHandedOver"))


def _orders(items: Sequence[ChartItem]) -> Iterator[list[ChartItem]]:
    """An additive with a schedule of its own is counted by itself."""
    for group in stored_infusions([each.resource for each in items]):
        by_schedule = defaultdict[tuple[int, ...], list[ChartItem]](list)
        for each in (items[at] for at in group):
            order = _order(each)
            by_schedule[order.times, order.every, order.days].append(each)
        with_bag, *others = by_schedule.values()
        yield with_bag
        yield from ([each] for each in chain(*others))


def _order(item: ChartItem) -> MedicineOrder:
    return medicine_order_in(item.resource, item.name).order


def _first(item: ChartItem) -> date:
    return fhir_date_start(max(item.day, _order(item).start)) or date.max


def _end(item: ChartItem) -> date:
    return item.covers[1] if item.covers else date.min


def _runs(item: ChartItem, day: date) -> bool:
    members = item.resource
    if _end(item) < day or item.ended is EndReason.RECORD or is_single_dose(members):
        return False
    stored = medicine_order_in(members, item.name)
    is_timed = stored.order.frequency is not None
    if not (is_timed and all(each.doses for each in stored.order.phases)) or day < _first(item):
        return False
    is_ours = is_unedited(members, stored.order) if stored.is_coded else is_free_text(members)
    return is_ours or is_repeatable(members, stored)


def _may_go_on(course: Progress) -> bool:
    """Begun in the evening, or after a missed dose, a course ends on the day after its last."""
    is_late = course.is_open and (course.order.times > 1 or bool(course.given[1:]))
    return is_late or not course.is_overdue


def _progress(
    parts: Sequence[ChartItem], doses: dict[bytes, list[SourceRecord]], day: date
) -> Progress:
    own = [doses.get(original_order_id(each.record, each.resource), []) for each in parts]
    given = [members for _, members in max(own, key=len)]
    if _began_at_once(parts[0]):
        given.append(parts[0].resource)
    return Progress(
        parts=tuple(parts),
        day=day,
        given=tuple(sorted(map(occurred_day, given))),
        moments=tuple(map(resource_moment_ms, given)),
        total=dose_count(_order(parts[0])),
        marks=tuple(mark for _, members in chain(*own) for mark in marks_in(members)),
    )


def _began_at_once(item: ChartItem) -> bool:
    """An order that is given here stands for its first dose; a pharmacy or a refill gives none."""
    members = item.resource
    if _order(item).frequency is Frequency.AS_NEEDED:
        return False
    return is_free_text(members) and not fills_order(members) and str(_begins(item)) == item.day


def _begins(item: ChartItem) -> date:
    return item.covers[0] if item.covers and resource_origin(item.resource).order else _first(item)


def due_under(courses: Sequence[Progress], name: str) -> list[Progress]:
    """What one tick at a medicine gives: each bag of that name, and what else runs in it."""
    running = [each for each in courses if each.is_open and each.is_given_here]
    if not (own := [each for each in running if _has(each, name)]):
        return []
    first, *same = (e for e in own if _saved_with(e.parts[0]) == _saved_with(own[0].parts[0]))
    beside = [first, *same, *(each for each in running if each.order.added_to == name)]
    return [*filterfalse(_too_soon, beside)] or [first, *same]


def _every_order(chart: Chart) -> Iterator[ChartItem]:
    return chain(chart.medicines.items, chart.medicines.past, chart.medicines.replaced)


def ended_early(chart: Chart, day: str) -> list[Progress]:
    """Each product of the courses that were to be given here on an ISO day, and ended early."""
    items = [e for e in _every_order(chart) if e.ended and e.day <= day <= str(_end(e))]
    doses = _doses_by_order(chart.records if items else ())
    found = (_progress([e], doses, chart.day) for e in items if not fills_order(e.resource))
    return [each for each in found if each.is_open and each.is_given_here]


def dose_numbers(chart: Chart) -> dict[bytes, tuple[int, int]]:
    """By the record of each dose, its number and how many doses its course has."""
    doses, found = _doses_by_order(chart.records), dict[bytes, tuple[int, int]]()
    for item in _every_order(chart) if doses else ():
        if own := doses.get(original_order_id(item.record, item.resource)):
            course = _progress([item], doses, chart.day)
            own.sort(key=_time_of)
            numbered = enumerate(own, len(course.given) - len(own) + 1)
            found |= {record: (number, course.total) for number, (record, _) in numbered}
    return found


def _has(course: Progress, name: str) -> bool:
    return any(each.name == name for each in course.parts)


def next_dose(course: Progress) -> MedicationOrder:
    """The entry for a course's next dose."""
    bag, *mixed = (_dose_of(each, course) for each in course.parts)
    return replace(bag, additives=tuple(additive_of(each, bag) for each in mixed))


def _phase(item: ChartItem, day: date) -> MedicineOrder:
    """The step of a taper that holds on a day."""
    elapsed, phases = (day - _first(item)).days, _order(item).phases
    for each in phases:
        if (elapsed := elapsed - each.days) < 0:
            return each
    return phases[-1]


def _dose_of(item: ChartItem, course: Progress) -> MedicationOrder:
    stored, phase = medicine_order_in(item.resource, item.name), _phase(item, course.day)
    dose = phase.doses[course.given.count(str(course.day)) % len(phase.doses)]
    once = MedicineOrder(
        product=phase.product,
        dose=dose,
        route=phase.route,
        frequency=Frequency.ONCE,
        added_to=phase.added_to,
    )
    amount = 0 if _is_supplied(item, dose, len(course.given) + 1) else None
    entered = as_entered(str(stored.product), once)
    return replace(entered, amount=amount, is_dose=True, is_repeat=True)


def _is_supplied(item: ChartItem, dose: Dose, number: int) -> bool:
    """Whether the order's amount covers this dose. With the amount 0 the patient has her own."""
    stored = medicine_order_in(item.resource, item.name)
    if (
        not stored.quantity
        or fills_order(item.resource)
        or stored.quantity >= stored.order.proposed
    ):
        return True
    return (stored.order.product.uses(dose) or Fraction()) * number <= stored.quantity


def _too_soon(course: Progress) -> str:
    """The question about a dose beyond its order's schedule; else empty."""
    phase, today = _phase(course.parts[0], course.day), str(course.day)
    if course.given.count(today) >= phase.times:
        return say("All of today’s doses are given already: {0}.", course.given.count(today))
    # A weekly dose may come a day early.
    since = str(course.day - timedelta(phase.every - phase.every // 7))
    if recent := [each for each in course.given if since < each < today]:
        return say("The next dose is not due yet. The last was on {0}.", say_as("day", recent[-1]))
    return ""


def _just_given(course: Progress, moment: int) -> Iterator[tuple[FindingLevel, str]]:
    """Within a quarter of its interval, a dose may be the last one, recorded by a second person."""
    phase = _phase(course.parts[0], course.day)
    since = min((moment - each for each in course.moments if 0 < each <= moment), default=DAY_MS)
    if phase.frequency is not Frequency.AS_NEEDED and 4 * since * max(phase.times, 1) < DAY_MS:
        text = say(
            "The last dose was recorded {0} min ago; the order counts as the first. "
            "Is the next one due?",
            since // 60_000,
        )
        yield FindingLevel.ASK, text


async def read_with_doses(
    node: VisitsContext,
    now: PatientContext,
    orders: Sequence[MedicationOrder],
    opened: OpenedChart | None,
) -> list[list[ProductOrder]]:
    """Read a visit's orders, and put each that ``is_dose`` under its course.

    Raises ``InvalidArgument`` if no such course runs, or it has another dose.
    """
    if not any(each.is_dose for each in orders):
        return node.medicines.read(orders)
    with reads_to("select"):
        opened = opened or await node.charts._open(now.about.patient)
        chart = await node.charts._build(opened, day=DAY_ZERO + timedelta(now.day))
    return under_courses(
        node, chart, orders, resource_moment_ms({"effectiveDateTime": now.about.at})
    )


def under_courses(
    node: VisitsContext, chart: Chart, orders: Sequence[MedicationOrder], moment: int = 0
) -> list[list[ProductOrder]]:
    """Read orders, and match their doses to a chart's courses; they are given at ``moment``."""
    left, courses, filled = [e for e in courses_of(chart) if e.is_open], {}, [*orders]
    for at, order in enumerate(orders):
        if order.is_dose:
            courses[at] = _course_for(node, order, left)
            left.remove(courses[at])
            filled[at] = _as_said(next_dose(courses[at]), order)
    found = node.medicines.read(filled)
    for at, course in courses.items():
        pairs = zip(found[at], course.parts, strict=True)
        found[at] = [_under(node, course, chart, moment, *each) for each in pairs]
    return found


def _as_said(due: MedicationOrder, said: MedicationOrder) -> MedicationOrder:
    """Of an order with several doses in a day, the entry may say which one was given."""
    due = replace(due, directions=said.directions, skin_test=said.skin_test, lot=said.lot)
    return replace(due, dose=said.dose, unit=said.unit) if said.dose else due


def _course_for(node: VisitsContext, order: MedicationOrder, left: Sequence[Progress]) -> Progress:
    said = node.medicines.read([order])[0]
    is_one = said[0].order.frequency in (None, Frequency.ONCE)
    for course in (
        left if is_one and not (order.at_pharmacy or order.pack or order.replaces) else ()
    ):
        is_whole = len(said) in (1, len(course.parts))
        fitting = ([_fits(node, each, part) for part in course.parts] for each in said)
        if is_whole and _fits(node, said[0], course.parts[0]) and all(map(any, fitting)):
            return course
    why = say("no current order has such a dose left: enter it as a new medicine")
    raise InvalidArgument.of("is_dose", why)


def _fits(node: VisitsContext, said: ProductOrder, part: ChartItem) -> bool:
    stored, dose = medicine_order_in(part.resource, part.name), said.order.dose
    is_named = said.medicine in (part.name, stored.product)
    if not (is_named or (said.row and said.row.code == node.medicines.code_of(stored.product))):
        return False
    units = stored.order.product.units
    doses = (units(each) or each for phase in stored.order.phases for each in phase.checked)
    return (units(dose) or dose) in doses if dose else not said.entered.dose


def _under(
    node: VisitsContext,
    course: Progress,
    chart: Chart,
    moment: int,
    dose: ProductOrder,
    part: ChartItem,
) -> ProductOrder:
    objections = [(FindingLevel.ASK, text) for text in [_too_soon(course)] if text]
    objections = objections or [*_just_given(course, moment)]
    if not dose.order.supplies:
        objections += _unfit_lots(node, part, chart.day)
    return replace(
        dose,
        under=original_order_id(part.record, part.resource),
        course=_order(part),
        answered=(*marks_of(chart, [part.name]), *marks_in(part.resource), *course.marks),
        objections=tuple(objections),
    )


def _unfit_lots(
    node: VisitsContext, part: ChartItem, day: date
) -> Iterator[tuple[FindingLevel, str]]:
    """The goods that were set aside for a course may have been recalled since, or have expired."""
    numbers = json_objects(part.resource.get("identifier"))
    for code in codes_of_system(part.resource.get(MEDICATION_FIELD), MEDICINE_LIST_SYSTEM):
        for lot in (
            text_or_empty(each.get("value")) for each in numbers if each.get("system") == LOT
        ):
            if why := why_lot_unfit(node.desk, code, lot, (day - DAY_ZERO).days):
                yield FindingLevel.STOP, say("Lot {0}. {1}", lot, error_text(why))
