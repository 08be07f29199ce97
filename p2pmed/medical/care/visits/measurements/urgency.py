"""Triage a patient by danger signs and measurements, and flag who must be seen first."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import timedelta
from itertools import chain
from typing import TYPE_CHECKING, Final

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.argument_types import Ended
from p2pmed.medical.care.visits.measurements.danger_signs import (
    OUTCOME,
    PREGNANT,
    Danger,
    alarms_of,
    find_danger,
    measured_by,
    signs_of,
)
from p2pmed.medical.care.visits.measurements.number_checks import MeasuredValue, Question
from p2pmed.medical.care.visits.patient_context import PatientContext, time_of_fact
from p2pmed.medical.care.visits.privacy import flag_text, is_secret_sign
from p2pmed.medical.care.visits.usual_values import Level
from p2pmed.medical.catalogue import LabResult, lab_result_of
from p2pmed.medical.catalogue.proposals import proposed_test
from p2pmed.medical.fhir.common_elements import resource_codes
from p2pmed.medical.fhir.display.record import flag_texts
from p2pmed.medical.patient.chart import FactState, OpenedChart, Pregnancy, could_be_pregnant
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.origins import origin_event_in
from p2pmed.sentences import say, say_as
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext


IS_SHE_PREGNANT: Final = (
    "Is she pregnant? If so, these values are dangerous: correct the visit, and tick “Pregnant”"
)


async def pregnancy_of(
    node: VisitsContext,
    now: PatientContext,
    unwritten: Iterable[bytes] = (),
    opened: OpenedChart | None = None,
) -> Pregnancy:
    """Work out the patient's pregnancy from her record and from resources not yet written."""
    if not could_be_pregnant(now.person.gender, now.age):
        return Pregnancy(state=FactState.NONE)
    opened, day = (
        opened or await node.charts._open(now.about.patient),
        DAY_ZERO + timedelta(now.day),
    )
    return (await node.charts._build(opened, day=day, unwritten=unwritten)).pregnancy


def danger_of(
    now: PatientContext,
    pregnancy: Pregnancy,
    signs: tuple[str, ...],
    readings: Sequence[MeasuredValue],
    *,
    pregnant: bool = False,
) -> Danger:
    """Assess a patient's urgency from a visit's danger signs and measurements.

    ``pregnant`` is the form's checkbox.
    """
    ticked = pregnant or PREGNANT in now.told
    danger = find_danger(
        signs,
        readings,
        months=now.age,
        pregnant=ticked or pregnancy.alarms,
        earlier=now.earlier,
        reported_earlier=(*now.told, *now.came_for),
        growth=now.growth,
        gender=now.person.gender,
    )
    if pregnancy.unread and not ticked:
        if_pregnant = danger_of(now, pregnancy, signs, readings, pregnant=True)
        if (if_pregnant.level, if_pregnant.again) != (danger.level, danger.again):
            danger = replace(danger, again=(*danger.again, IS_SHE_PREGNANT))
    must_ask = pregnancy.ask_outcome and not ticked
    return replace(danger, again=(*danger.again, OUTCOME)) if must_ask else danger


def doubts_of_names(
    node: VisitsContext, now: PatientContext, tests: Iterable[LabResult]
) -> Iterator[Question]:
    """Ask about each uncoded result that is dangerous as the test that its name suggests.

    A name is only a guess, so it raises no alarm: a urine's sugar is not the blood's.
    """
    catalogue = now.about.catalogue
    for test in (each for each in tests if each.said and not each.row):
        # A question also goes to a health worker's phone, so it names no confidential test.
        if (row := proposed_test(catalogue, test).row) and not row.secret:
            meant, is_grave = (
                [lab_result_of(catalogue, row, test.said)],
                node.medicines.tables.is_grave,
            )
            signs = signs_of(catalogue, meant, is_grave, now.age, pregnant=False)
            if find_danger(signs, [*measured_by(catalogue, meant)], months=now.age).level:
                text = say(
                    "{0} is dangerous if this test is “{1}”. Under the test, choose what it is.",
                    say_as("typed", test.said),
                    say_as("name", row.name()),
                )
                yield Question(name="tests", typed=test.said, text=text, recorded=False)


async def measured_at_door(
    node: VisitsContext,
    now: PatientContext,
    readings: Sequence[MeasuredValue],
    opened: OpenedChart | None,
) -> list[MeasuredValue]:
    """List the check-in's measurements that the visit must check for danger again.

    Those that ``readings`` repeat, or that raised *See first* already, are left out.
    """
    names = {*filter(alarms_of, now.earlier)} - {each.name for each in readings}
    if not (now.arrived and names):
        return []
    with reads_to("select"):
        opened = opened or await node.charts._open(now.about.patient)
    own = [each for _, each in opened.records if origin_event_in(each) == now.about.visit]
    # Ended flags too: what was answered is not raised again.
    flags = (e for e in own if e.get("resourceType") == "Flag" and Level.FIRST in resource_codes(e))
    flagged = ", ".join(map(flag_texts, flags))
    found = chain(*map(fhir.readings_of, own))
    return [e for e in found if e.name in names and f"{e.label} {e.text}" not in flagged]


def danger_with_check_in(
    now: PatientContext,
    pregnancy: Pregnancy,
    signs: tuple[str, ...],
    readings: Sequence[MeasuredValue],
    at_door: Sequence[MeasuredValue],
    *,
    pregnant: bool,
) -> Danger:
    """Find a visit's danger signs, counting the measurements taken at check-in too."""
    danger = danger_of(now, pregnancy, signs, readings, pregnant=pregnant)
    if not at_door or danger.level is Level.FIRST:
        return danger
    # A value is no second measurement of itself.
    names = {each.name for each in at_door}
    now = replace(now, earlier={name: e for name, e in now.earlier.items() if name not in names})
    whole = danger_of(now, pregnancy, signs, [*at_door, *readings], pregnant=pregnant)
    return whole if whole.level is Level.FIRST else replace(danger, again=whole.again)


def unsaid(
    now: PatientContext, signs: tuple[str, ...], danger: Danger, *, pregnant: bool
) -> list[str]:
    """List a patient's reported clinical danger signs that still have to be recorded.

    They are in neither the triage flag nor the record.
    """
    every = dict.fromkeys((*map(str.strip, signs), *([PREGNANT] if pregnant else [])))
    marked = [each for each in danger.words if not is_secret_sign(each, now.about.restricted)]
    return [words for words in every if words not in (*marked, *now.told)]


def mark(
    written: RecordBatch, now: PatientContext, danger: Danger, done: Ended | None = None
) -> None:
    """Add a triage Flag for a patient in danger; ``done`` records how it was handled.

    The patient is seen first until somebody says what was done.
    Each visit has its own flag, so that withdrawing one visit leaves that of another.
    """
    if done is not None:
        unmark(written, now, done)
    text = flag_text(danger, now.about.restricted)
    if danger.level is None or (text, now.about.visit) in [(e.text, e.visit) for e in now.dangers]:
        return
    ended = done.words if done is not None else ""
    written.add(fhir.danger_flag(now.about, danger, ended=ended))


def unmark(written: RecordBatch, now: PatientContext, done: Ended) -> None:
    for fact in now.dangers:
        danger = Danger(level=Level(fact.code), words=(fact.said,))
        raw = fhir.danger_flag(now.about, danger, ended=done.words, start=time_of_fact(fact))
        written.add(raw, instead=fact.record, reason="settled")
