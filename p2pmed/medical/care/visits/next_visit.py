"""Propose the next visit from a visit's illnesses, readings, pregnancy and supplies."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from itertools import chain
from typing import TYPE_CHECKING, Final

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.typed_lookups import day_number_of
from p2pmed.medical.care.visits.day_lists.facts import DayFact, facts_of
from p2pmed.medical.care.visits.follow_up import (
    days_until_next,
    needs_of,
    next_contact,
    plans_of,
    systolic_goal,
)
from p2pmed.medical.care.visits.known_history import problem_codes
from p2pmed.medical.care.visits.patient_context import PatientContext
from p2pmed.medical.care.visits.visit_draft import VisitDraft
from p2pmed.medical.catalogue import Certainty, typed_diagnosis
from p2pmed.medical.catalogue.medicines import ProductCode
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.countries import country_of
from p2pmed.medical.patient.chart import age_of, could_be_pregnant, may_last

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.care.visits.orders.dispensation import ChartMaker
    from p2pmed.medical.supply.medicines import CheckedMedicine

PREGNANCY: Final = ("Z32.1", "Z33", "Z34", "Z35")
UNDATED_DAYS: Final = 14
"""For a pregnancy whose week nobody knows: the shortest interval between two contacts."""
_ANY_PRODUCT: Final = ProductCode(base="")
"""What goes on without a known substance goes on with any, so its name need not be looked up."""


def pressure_goal(node: VisitsContext, now: PatientContext) -> int:
    """A country's own systolic goal; 0 for the usual one."""
    return systolic_goal(country_of(node.desk), now.age)


def sure_codes(draft: VisitDraft) -> list[str]:
    """The codes of a visit's reasons and diagnoses, without what is suspected or ruled out."""
    sure = (Certainty.DIAGNOSED, Certainty.CONFIRMED)
    reasons = (typed_diagnosis(draft.now.about.catalogue, each) for each in draft.said.reasons)
    problems = (each for each in (*reasons, *draft.said.diagnoses) if each.certainty in sure)
    return [code for each in problems for code in each.codes]


def supplies_end(now: PatientContext, given: Sequence[CheckedMedicine]) -> dict[str, int]:
    """By medicine that goes on, the day after the last dose of what is given."""
    return {
        each.text: max(now.day, day_number_of(each.order.start) or 0) + days
        for each in given
        if (days := each.order.supply_days) and not _is_course(now, each, days)
    }


def _is_course(now: PatientContext, given: CheckedMedicine, supply_days: int) -> bool:
    """Whether it ends after its days, as the chart has it, and all of it was handed out."""
    order = given.order
    if not 0 < order.days <= supply_days or may_last(order.lasting, order.days, _ANY_PRODUCT):
        return False
    return not may_last(order.lasting, order.days, now.about.codes.medicine({"text": given.text}))


async def proposed_days(
    node: VisitsContext,
    draft: VisitDraft,
    given: Sequence[CheckedMedicine],
    checked: ChartMaker | None = None,
) -> int:
    """Days until the next visit, if this one is about a lasting illness or a pregnancy; else 0.

    It is also 0 if a date is planned, unless this visit comes a few days early for it, or something
    newly found needs an earlier one.
    ``checked`` may spare reading the record again after the visit was saved.
    """
    now, codes = draft.now, sure_codes(draft)
    is_pregnant = _mentions_pregnancy(draft, codes)
    if not (is_pregnant or needs_of(codes)):
        return 0
    facts, goal = _with_typed(node, draft), pressure_goal(node, now)
    if not is_pregnant and await _record_adds_nothing(node, now, codes, checked):
        return _within_supplies(days_until_next(codes, facts, goal), now, given)
    with reads_to("select"):
        chart = await node.charts.read(now.about.patient)
    known = problem_codes(chart, chart.problems.items)
    found = [days_until_next([*codes, *known], facts, goal)]
    if has_contacts := is_pregnant or chart.pregnancy.begun:
        found.append(_days_until_contact(draft.visit.last_period or chart.pregnancy.begun, now.day))
    if not (days := min(filter(None, found), default=0)):
        return 0
    days = _within_supplies(days, now, given)
    is_new = not {*needs_of(codes)} <= {*needs_of(known)}
    is_new |= is_pregnant and not chart.pregnancy.is_likely
    return 0 if _plan_stays(now, days, is_new=is_new, is_antenatal=bool(has_contacts)) else days


def _plan_stays(now: PatientContext, days: int, *, is_new: bool, is_antenatal: bool) -> bool:
    if not now.coming or (now.is_early and not is_antenatal):
        return False
    return not (is_new and now.day + days < now.coming)


async def _record_adds_nothing(
    node: VisitsContext, now: PatientContext, codes: Sequence[str], checked: ChartMaker | None
) -> bool:
    """Whether it is known that the record asks for no visit that ``codes`` do not.

    What has ended counts too: the entry that ends it may have been withheld from the record.
    """
    if checked is None or now.coming or not _mentions_of_today(node, now):
        return False
    chart = await checked()
    known = problem_codes(chart, (*chart.problems.items, *chart.problems.past))
    return not chart.pregnancy.alarms and plans_of([*codes, *known]) == plans_of(codes)


def _mentions_of_today(node: VisitsContext, now: PatientContext) -> bool:
    """Whether the chart of a visit's day has any pregnancy that today's has."""
    day, person = clinic_today(node), now.person
    is_today = (day - DAY_ZERO).days == now.day
    return is_today or not could_be_pregnant(person.gender, age_of(person.birth_date, day))


def _within_supplies(days: int, now: PatientContext, given: Sequence[CheckedMedicine]) -> int:
    return min([days, *(end - now.day for end in supplies_end(now, given).values())])


def _mentions_pregnancy(draft: VisitDraft, codes: Sequence[str]) -> bool:
    return any(each.startswith(PREGNANCY) for each in codes) or bool(draft.said.period)


def _with_typed(node: VisitsContext, draft: VisitDraft) -> list[DayFact]:
    """The patient's facts, and those of the unsaved visit's measurements and tests."""
    raws = (*(raw for _, raw in draft.numbers), *draft.entries)
    typed = (facts_of(raw, record=b"", told=node.desk.now_ms(), mine=True) for raw in raws)
    return [*draft.now.facts, *chain.from_iterable(typed)]


def _days_until_contact(begun: date | None, day: int) -> int:
    if begun is None:
        return UNDATED_DAYS
    return (next_contact((begun - DAY_ZERO).days, day) or day) - day
