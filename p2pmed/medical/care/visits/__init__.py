"""Visits, and the clinic's day: who waits, who missed a date, what came back.

``usual.toml`` has limits, danger signs, intervals and complaints, which ``usual_values.py`` reads.
``value.py`` is a visit as one typed value: ``visit_draft.py`` and ``visit_writer.py`` save it,
``stored_visit.py`` reads it back, and ``corrections/visit_correction.py`` corrects it.
``measurements/number_checks.py`` reads what a nurse types, ``measurements/danger_signs.py`` knows
who is seen first, ``resources.py`` writes a visit as FHIR, and ``withheld_findings.py`` keeps what
of it needs the patient's card. ``day_lists/facts.py`` takes from any record what matters to a day,
and ``day_lists/lists.py`` makes the lists of it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.visits.answers import Person, Recorded
    from p2pmed.medical.care.visits.argument_types import FINISHED, CallResult, Ended, Then
    from p2pmed.medical.care.visits.charges import (
        CONSULTATION_FEE_TEXT,
        Charge,
        ChargedVisit,
        ChargeKind,
        charged_visits,
        charges_in,
        charges_of,
        day_of_care,
    )
    from p2pmed.medical.care.visits.day_lists.agenda import DAYS, recorded_visits
    from p2pmed.medical.care.visits.day_lists.facts import (
        KEPT,
        LABORATORY,
        NEEDS_NO_ANSWER,
        SIGN,
        DayFact,
        DayFactKind,
        facts_of,
        has_fever,
    )
    from p2pmed.medical.care.visits.day_lists.lists import (
        DayList,
        DayListRow,
        last_plan,
        needed_plans,
        rows_of,
    )
    from p2pmed.medical.care.visits.day_lists.patient_rows import rows_about
    from p2pmed.medical.care.visits.follow_up import offered
    from p2pmed.medical.care.visits.known_history import danger_signs, dangers_named, day_sent_on
    from p2pmed.medical.care.visits.measurements.danger_signs import (
        ADULT_MONTHS,
        BABY_MONTHS,
        alarms_of,
        find_danger,
        signs_for,
    )
    from p2pmed.medical.care.visits.measurements.entered_values import (
        METER_WORDS,
        PRESSURES,
        TYPED_MAX,
        Given,
        Unitless,
        entered_in,
        shown,
    )
    from p2pmed.medical.care.visits.measurements.form_fields import asked_first
    from p2pmed.medical.care.visits.measurements.number_checks import (
        PULSE_PRESSURE,
        WEIGHT_DAYS,
        Before,
        MeasuredValue,
        Question,
        is_heavy_as_before,
        label_of,
        read_numbers,
    )
    from p2pmed.medical.care.visits.orders.course_doses import doses_given, recent_doses
    from p2pmed.medical.care.visits.orders.medicine_fields import TypedFieldTexts, typed_field_lines
    from p2pmed.medical.care.visits.patient_context import patient_context_of
    from p2pmed.medical.care.visits.privacy import IN_THE_RECORD, is_private
    from p2pmed.medical.care.visits.resources import DANGER, VisitSubject, numbers, readings_of
    from p2pmed.medical.care.visits.sheet import last_visit
    from p2pmed.medical.care.visits.typed_texts import is_suspected, without_doubt
    from p2pmed.medical.care.visits.usual_values import Level, is_own_unit, usual_clinic_values

__all__ = [
    "ADULT_MONTHS",
    "BABY_MONTHS",
    "CONSULTATION_FEE_TEXT",
    "DANGER",
    "DAYS",
    "FINISHED",
    "FUNCTION",
    "IN_THE_RECORD",
    "KEPT",
    "LABORATORY",
    "METER_WORDS",
    "NEEDS_NO_ANSWER",
    "PRESSURES",
    "PULSE_PRESSURE",
    "SIGN",
    "TYPED_MAX",
    "WEIGHT_DAYS",
    "Before",
    "CallResult",
    "Charge",
    "ChargeKind",
    "ChargedVisit",
    "DayFact",
    "DayFactKind",
    "DayList",
    "DayListRow",
    "Ended",
    "Given",
    "Level",
    "MeasuredValue",
    "Person",
    "Question",
    "Recorded",
    "Then",
    "TypedFieldTexts",
    "Unitless",
    "VisitSubject",
    "alarms_of",
    "asked_first",
    "charged_visits",
    "charges_in",
    "charges_of",
    "danger_signs",
    "dangers_named",
    "day_of_care",
    "day_sent_on",
    "doses_given",
    "entered_in",
    "facts_of",
    "find_danger",
    "has_fever",
    "is_heavy_as_before",
    "is_own_unit",
    "is_private",
    "is_suspected",
    "label_of",
    "last_plan",
    "last_visit",
    "needed_plans",
    "numbers",
    "offered",
    "patient_context_of",
    "read_numbers",
    "readings_of",
    "recent_doses",
    "recorded_visits",
    "rows_about",
    "rows_of",
    "shown",
    "signs_for",
    "typed_field_lines",
    "usual_clinic_values",
    "without_doubt",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="visits",
    help="record visits, and see who is waiting, is overdue or has a new result",
    service="p2pmed.medical.care.visits.service:Visits",
    attribute="visits",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=(
        "charts",
        "closing",
        "codes",
        "drugs",
        "erasure",
        "inbox",
        "linking",
        "medicines",
        "prescriptions",
        "referrals",
        "search",
        "timelines",
    ),
    views=("p2pmed.medical.care.visits.day_lists.agenda:DAYS",),
    pages=(
        "p2pmed.medical.care.visits.pages:add_visit",
        "p2pmed.medical.care.visits.move_pages:add_move",
        "p2pmed.medical.care.visits.result_pages:add_result",
        "p2pmed.medical.care.visits.correction_pages:add_correction",
        "p2pmed.medical.care.visits.order_pages:add_giving",
        "p2pmed.medical.care.visits.sheet_pages:add_sheet",
        "p2pmed.medical.care.visits.withheld_pages:add_withheld",
    ),
    local=(
        "p2pmed.medical.care.visits.orders.shared_orders",
        "p2pmed.medical.care.visits.orders.signed_orders",
        "p2pmed.medical.care.visits.patient_context",
        "p2pmed.medical.care.visits.unfinished_forms",
        "p2pmed.medical.record.access.first_start",
        "p2pmed.medical.record.access.shared_rows",
    ),
    hooks=("_dangers", "_follow_readings"),
)
