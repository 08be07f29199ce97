"""Convert between the fields of the visit form and a ``ClinicVisit``, in both directions.

Rule: in a correction, a field that is left as it was shown keeps its stored value, which may say
more than the field does: a chosen code, or the seconds of a time.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date, datetime, timedelta
from typing import TYPE_CHECKING, Any, Final

from aiohttp import web

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.care.visits.argument_types import Ended
from p2pmed.medical.care.visits.follow_up import next_contact
from p2pmed.medical.care.visits.lab_fields import entered_tests, fields_of_tests
from p2pmed.medical.care.visits.orders.medicine_fields import TypedFieldTexts, typed_field_lines
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.care.visits.value import (
    ClinicVisit,
    Measurements,
    MedicationOrder,
    VisitDiagnosis,
    by_form_name,
    confirmed_names,
)
from p2pmed.medical.catalogue.choices import without_choice
from p2pmed.medical.clinic_time import clinic_today, clock_time, local_time
from p2pmed.medical.pages.counts_as import with_choice
from p2pmed.medical.pages.today import parse_form_choice, picked_day, picked_moment

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.context import Records

NEW: Final = ClinicVisit()
_LISTS: Final = frozenset(
    {"reason", "diagnosis", "test", "closed", "procedure", "sign", "pregnant", "take", "stop"}
    | {"allergies", "result"}
)
"""A browser sends nothing for these if they are empty. Any other missing field is unchanged."""
_PREGNANCY: Final = {"yes": True, "no": False}


async def typed_form(request: web.Request) -> TypedFieldTexts:
    """All that a form says, by the names of its fields."""
    form = await request.post()
    return {name: [str(value) for value in form.getall(name)] for name in form}


def one_of(typed: TypedFieldTexts, name: str) -> str:
    """Return the stripped text of a single-valued form field, or "" if it is absent."""
    return next(iter(typed.get(name, ())), "").strip()


def stored_texts(visit: ClinicVisit) -> dict[tuple[str, str], str]:
    """Index a visit's coded entries by their text on the form, so that edits keep the codes."""
    texts = {
        "reason": visit.complaints,
        "diagnosis": [each.text for each in visit.diagnoses],
        "test": [each.text for each in visit.tests],
    }
    return {(kind, without_choice(text)): text for kind, some in texts.items() for text in some}


def visit_fields(visit: ClinicVisit) -> dict[str, list[str]]:
    """Convert a visit to the values of its form fields, leaving out the medication orders."""
    renewed = {each.medicine for each in _products(visit.orders)}
    at = visit.at.astimezone() if isinstance(visit.at, datetime) else None
    single = visit.measurements.as_typed() | {
        "note": visit.note,
        "last_period": str(visit.last_period or ""),
        "next": str(visit.next_visit or ""),
        "at": f"{at:%Y-%m-%d}" if at else str(visit.at or ""),
        "at_time": clock_time(round(at.timestamp() * 1_000)) if at else "",
        "done": str(visit.danger_handled or ""),
        "allergies": "none" * visit.no_known_allergy,
        "pregnancy": {True: "yes", False: "no", None: ""}[visit.pregnancy_status],
    }
    return {name: [text] for name, text in single.items()} | {
        "reason": [*map(without_choice, visit.complaints)],
        "diagnosis": [without_choice(e.text) for e in visit.diagnoses],
        **fields_of_tests(visit.tests),
        "procedure": [*visit.procedures],
        "sign": [*visit.danger_signs],
        "pregnant": ["1"] * visit.pregnant,
        "take": [*visit.takes],
        "stop": [name for name in visit.stopped if name not in renewed],
    }


def _products(orders: tuple[MedicationOrder, ...]) -> list[Any]:
    return [product for each in orders for product in (each, *each.additives)]


def visit_in(
    node: VisitsContext,
    typed: TypedFieldTexts,
    orders: tuple[MedicationOrder, ...],
    before: ClinicVisit = NEW,
) -> ClinicVisit:
    """Build a ``ClinicVisit`` from submitted form fields and these medication ``orders``.

    ``before`` is the visit with which the form was prefilled.
    Raises ``Invalid``.
    """
    catalogue = node.codes.catalogue()
    shown, stored = visit_fields(before), stored_texts(before)
    typed = {name: texts for name, texts in shown.items() if name not in _LISTS} | {**typed}

    def coded(kind: str) -> list[str]:
        entered = typed_field_lines(
            typed, kind
        )  # the form has its ticks first, whatever their order was
        ordered = dict.fromkeys((*(e for e in shown[kind] if e in entered), *entered))
        whole = (stored.get((kind, words), words) for words in ordered)
        return [each for text in whole for each in with_choice(catalogue, typed, kind, text)]

    diagnoses = {each.text: each for each in before.diagnoses}
    ordered, period = {e.medicine for e in _products(orders)}, _date(one_of(typed, "last_period"))
    return ClinicVisit(
        complaints=tuple(coded("reason")),
        measurements=_measurements(typed, before.measurements),
        diagnoses=tuple(diagnoses.get(e) or VisitDiagnosis(e) for e in coded("diagnosis")),
        tests=tuple(entered_tests(catalogue, typed, before.tests)),
        procedures=typed_field_lines(typed, "procedure"),
        orders=orders,
        stopped=(*typed_field_lines(typed, "stop"), *(e for e in before.stopped if e in ordered)),
        takes=typed_field_lines(typed, "take"),
        danger_signs=typed_field_lines(typed, "sign"),
        danger_handled=parse_form_choice(Ended, one_of(typed, "done"))
        if one_of(typed, "done")
        else None,
        pregnant=bool(typed.get("pregnant")),
        pregnancy_status=_PREGNANCY.get(one_of(typed, "pregnancy")),
        last_period=period,
        no_known_allergy=one_of(typed, "allergies") == "none",
        note=one_of(typed, "note").replace("\r\n", "\n"),
        next_visit=_next_visit(node, typed, period),
        at=_when(node, typed, before),
    )


def _measurements(typed: TypedFieldTexts, before: Measurements) -> Measurements:
    """A number is confirmed by an answer to its question, or if it was and has not changed."""
    shown, texts = (
        before.as_typed(),
        {e.name: one_of(typed, e.name) for e in usual_clinic_values().measurements},
    )
    meant = {name: one_of(typed, f"meant {name} {text}") for name, text in texts.items()}
    answers: Mapping[str, str] = {name: text for name, text in meant.items() if text}
    sure = [*answers, *confirmed_names(before)]
    sure = [name for name in sure if name in answers or texts[name] == shown.get(name)]
    texts |= answers
    for name in ("upper", "lower"):
        if (pair := answers.get(name, "").split("/"))[1:]:
            texts["upper"], texts["lower"] = pair[:2]
            sure += ["upper", "lower"]
    meal = {"meal": one_of(typed, "meal")}
    return Measurements.typed(texts | _left_as_shown(texts, before) | meal, tuple(sure))


def _left_as_shown(texts: Mapping[str, str], before: Measurements) -> dict[str, Any]:
    shown = before.as_typed()
    return {name: each for name, each in by_form_name(before).items() if texts[name] == shown[name]}


def _date(text: str) -> date | None:
    day = picked_day(text)
    return None if day is None else DAY_ZERO + timedelta(days=day)


def typed_moment(node: Records, typed: TypedFieldTexts) -> str:
    """The day and time of an earlier visit, as ISO text; empty for a visit that happens now.

    A time alone is today's. A day alone stands for its beginning, but today alone is now.
    """
    day, time, this_day = one_of(typed, "at"), one_of(typed, "at_time"), str(clinic_today(node))
    if "T" in day:  # a draft of 0.9 has both in one field
        return day
    return f"{day or this_day}T{time or '00:00'}" if time or day not in ("", this_day) else ""


def _when(node: Records, typed: TypedFieldTexts, before: ClinicVisit) -> datetime | date | None:
    """A corrected visit keeps its time, with the seconds, unless another one is typed."""
    text, is_cleared = typed_moment(node, typed), before.at and not one_of(typed, "at")
    if is_cleared or text in (typed_moment(node, visit_fields(before)), ""):
        return before.at
    at_ms = picked_moment(text)
    return None if at_ms is None else datetime.fromisoformat(local_time(at_ms))


def _next_visit(node: Records, typed: TypedFieldTexts, period: date | None) -> date | None:
    if (coming := one_of(typed, "next_day") or one_of(typed, "next")) != "contact":
        return _date(coming)
    if period is None:
        hint = "enter the first day of the last period"
        raise Invalid.of("next", "antenatal visits are calculated from the last period", hint=hint)
    day = next_contact((period - DAY_ZERO).days, node.desk.days.this_day())
    return DAY_ZERO + timedelta(days=day) if day else None
