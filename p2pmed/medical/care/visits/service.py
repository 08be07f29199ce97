"""The ``node.visits`` service: save, read and correct clinic visits, and list waiting patients.

The operations stand here. ``visit_draft.py``, ``visit_writer.py`` and
``corrections/visit_correction.py`` do a visit's work.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from datetime import date, timedelta
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias, Unpack

import msgspec

from p2pmed.errors import Conflict, Denied, Invalid, InvalidArgument, NotFound
from p2pmed.functions.argument_types import Day, Patient, PatientRecord, Record, When
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.desk import OwnRecord
from p2pmed.functions.function import Says, act, counts_as_operation
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, CARE, FRONT_DESK_ROLES
from p2pmed.functions.typed_lookups import day_text
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.medical.care.inbox import is_pending
from p2pmed.medical.care.visits import formatters, visit_writer
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.answers import (
    Amended,
    BeforeVisit,
    Corrected,
    GrowthLoaded,
    Measured,
    Recorded,
    StoredVisit,
    VisitCheck,
)
from p2pmed.medical.care.visits.argument_types import (
    LEAVES,
    After,
    AfterVisit,
    CallResult,
    ComingDay,
    Ended,
    NextVisit,
    Numbers,
    Then,
    coming_day,
    numbers_given,
)
from p2pmed.medical.care.visits.check_in import add_findings, adds_to_check_in, caller_name
from p2pmed.medical.care.visits.contacts import message, task
from p2pmed.medical.care.visits.corrections.double_entries import DoubledEntries
from p2pmed.medical.care.visits.corrections.whole_visit import WholeVisits
from p2pmed.medical.care.visits.day_lists.agenda import DAYS
from p2pmed.medical.care.visits.day_lists.clinic_day import DayLists
from p2pmed.medical.care.visits.day_lists.facts import SIGN, DayFact, DayFactKind, when
from p2pmed.medical.care.visits.findings import Findings, read_test
from p2pmed.medical.care.visits.follow_up import days_until_next, next_contact, offered
from p2pmed.medical.care.visits.inherited_restrictions import restricted_at_door
from p2pmed.medical.care.visits.known_history import danger_signs, known_of
from p2pmed.medical.care.visits.later_treatment import as_treatment, visit_followed
from p2pmed.medical.care.visits.measurements.alarms import follow_readings
from p2pmed.medical.care.visits.measurements.danger_signs import (
    Danger,
    measured_by,
    signs_for,
    signs_of,
)
from p2pmed.medical.care.visits.measurements.form_fields import asked_first
from p2pmed.medical.care.visits.measurements.growth import GrowthTables, read_table
from p2pmed.medical.care.visits.measurements.urgency import (
    danger_of,
    mark,
    pregnancy_of,
    unmark,
    unsaid,
)
from p2pmed.medical.care.visits.next_visit import pressure_goal, proposed_days
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.care.visits.orders.dispensation import Overrides
from p2pmed.medical.care.visits.orders.order_signatures import OrderSigning
from p2pmed.medical.care.visits.own_records import open_visit
from p2pmed.medical.care.visits.patient_context import (
    GROWTH,
    PatientContext,
    corrected_readings,
    own_attendance,
    patient_context_of,
    read_typed,
    time_of_fact,
    undoubted,
)
from p2pmed.medical.care.visits.pending_tests import GivenResult, with_result
from p2pmed.medical.care.visits.resources import VisitSubject
from p2pmed.medical.care.visits.stored_visit import read_visit, test_of
from p2pmed.medical.care.visits.typed_texts import must_be_few
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.care.visits.value import (
    ClinicVisit,
    LabTest,
    Measurements,
    MedicationOrder,
    VisitDiagnosis,
)
from p2pmed.medical.care.visits.visit_argument import VisitOrJson
from p2pmed.medical.care.visits.visit_draft import (
    draft_of,
    moment_of,
    next_appointment,
    readings_in,
)
from p2pmed.medical.care.visits.visit_writer import as_measured, must_fit, verdicts_of
from p2pmed.medical.care.visits.withheld_findings import VisitRecords, WithheldEntries
from p2pmed.medical.catalogue import Certainty, is_lab_test, lab_result_in
from p2pmed.medical.clinic_time import clinic_today, local_time
from p2pmed.medical.fhir.common_elements import resource_codes
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.meals import Meal
from p2pmed.medical.fhir.observations import observations_in
from p2pmed.medical.fhir.resources import occurred_ms
from p2pmed.medical.parts import delegate
from p2pmed.medical.patient.chart import (
    TICK_WORDS,
    Chart,
    OpenedChart,
    Pregnancy,
    chart_of,
    chart_origins,
)
from p2pmed.medical.record.access.dates import check_dates
from p2pmed.medical.record.access.late_answers import is_closed_by_no
from p2pmed.medical.record.access.manual_restrictions import filing_as_chosen
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.access.returned_records import referral_for_return
from p2pmed.medical.record.attendance import with_attendance
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.medical.record.origins import EntryOrigin
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.supply.medicines import (
    AlreadyGiven,
    CheckedMedicine,
    OverrideReason,
    SecondSigners,
    orders_from,
)
from p2pmed.sentences import say
from p2pmed.system.local_time import utc_at
from p2pmed.values import asdict, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.care.visits.corrections.visit_correction import VisitCorrection


SEEN_MAX: Final = 64
PlainText: TypeAlias = Annotated[str, Says(help="in plain words", limit=2_000)]

Texts: TypeAlias = OneOrMore[str]
Reasons: TypeAlias = Annotated[
    Texts,
    Says(
        option="reason",
        help='reason for the visit, with an optional code in brackets: "Gout (M10)"',
    ),
]
Signs: TypeAlias = Annotated[Texts, Says(option="sign", help="a danger sign found at check-in")]
Pregnant: TypeAlias = Annotated[bool, Says(help="pregnant, or within six weeks after a birth")]
Sure: TypeAlias = Annotated[bool, Says(help="I have checked again: the numbers are right")]
SugarMeal: TypeAlias = Annotated[Meal | None, Says(help="when the blood sugar was measured")]
LastPeriod: TypeAlias = Annotated[
    Day | None,
    Says(
        help="first day of the last period, if she is pregnant; her next visit is "
        "calculated from it"
    ),
]
Packs: TypeAlias = Annotated[
    Texts, Says(option="pack", help="scanned codes, in the same order as the medicines")
]
Closed: TypeAlias = Annotated[
    Texts,
    Says(option="closed-test", help="a test that others can read only if the patient allows it"),
]
TABLE_CHARS_MAX: Final = 200_000
VisitValue: TypeAlias = Annotated[
    VisitOrJson,
    Says(
        form="json",
        help='its fields as JSON: {"complaints": ["Cough"], "measurements": {"pulse": 72}}',
        find=lambda _, given: ClinicVisit.from_argument("visit", given),
    ),
]
Seen: TypeAlias = Annotated[Container[str] | None, Says(hidden=True)]
More: TypeAlias = Annotated[Callable[[VisitSubject], Iterable[bytes]] | None, Says(hidden=True)]
Shown: TypeAlias = Annotated[Sequence[bytes] | None, Says(hidden=True)]
Follows: TypeAlias = PatientRecord | None


class Visits:
    """``node.visits``: record visits, and list who waits, missed a visit or has a result."""

    def __init__(self, node: VisitsContext) -> None:
        self._node = node
        self._lists = DayLists(node)
        self._agenda = self._lists.agenda
        self._unfinished = self._lists.unfinished
        self._withheld = WithheldEntries(node, self._unfinished)
        self._signing = OrderSigning(node)
        self._doubled = DoubledEntries(node)
        self._whole_visits = WholeVisits(node, self._rejudge, partial(unsigned_orders.move, node))

    _forget = delegate("_lists", DayLists.forget)
    today = delegate("_lists", DayLists.today)
    due = delegate("_lists", DayLists.due)
    withdraw = delegate("_whole_visits", WholeVisits.withdraw)
    move = delegate("_whole_visits", WholeVisits.move)
    once = delegate("_doubled", DoubledEntries.once)
    twice = delegate("_doubled", DoubledEntries.twice)
    to_sign = delegate("_signing", OrderSigning.to_sign)
    sign = delegate("_signing", OrderSigning.sign)
    _left_to_do = delegate("_whole_visits", WholeVisits.left_to_do)
    _whole = delegate("_whole_visits", WholeVisits.whole)
    _is_own = delegate("_whole_visits", WholeVisits.is_own)
    _expected = delegate("_lists", DayLists.expected)
    _people = delegate("_lists", DayLists.people)
    _reported_dead = delegate("_lists", DayLists.reported_dead)
    _announce = delegate("_lists", DayLists.announce)

    @act(CARE, example="3f2a", words=formatters.before, reads_to="show")
    async def before(self, patient: Patient) -> BeforeVisit:
        """Prepare a visit: last measurements, illnesses, medicines, signs to ask about."""
        return await self._known_before(patient, (), chart=await self._node.charts.read(patient))

    async def _known_before(
        self, patient: bytes, record: Sequence[Mapping[str, Any]], *, chart: Chart | None = None
    ) -> BeforeVisit:
        """The pre-visit summary of ``before``, built from data that the caller already has.

        That is today's ``chart``, or a ``record`` of current FHIR resources.
        """
        now = await patient_context_of(self._node, patient, None)
        if chart is None:
            who = {"gender": now.person.gender, "birthDate": now.person.birth_date}
            chart = chart_of(who, ((b"", e) for e in record), DAY_ZERO + timedelta(days=now.day))
        known = known_of(chart, DAY_ZERO + timedelta(days=now.day))
        came = next((fact for fact in now.facts if fact.record == now.arrived), None)
        pregnancy = chart.pregnancy
        ticked = TICK_WORDS in now.told and not pregnancy.after
        pregnant = pregnancy.is_likely or ticked
        youngest = now.age.youngest if now.age.is_known else None
        days = days_until_next(known.codes, now.facts, pressure_goal(self._node, now))
        begun = (pregnancy.begun - DAY_ZERO).days if pregnancy.begun else 0
        if begun and (contact := next_contact(begun, now.day)):
            days = min(filter(None, (days, contact - now.day)))
        return BeforeVisit(
            **asdict(now.person),
            months=now.age.middle,
            measured=tuple(self._last(now.facts)),
            allergies=known.allergies,
            problems=known.problems,
            planned_for=known.planned_for,
            medicines=known.medicines,
            lasts=known.lasts,
            arrived=came.text if came else "",
            waiting=came is not None,
            danger=tuple(dict.fromkeys(fact.said for fact in now.dangers)),
            planned=day_text(now.coming) if now.coming else "",
            days=days,
            offers=offered(youngest, days),
            weeks=pregnancy.weeks,
            fields=asked_first(youngest, known.codes, pregnant=pregnant or pregnancy.after),
            pregnant=pregnant,
            signs=signs_for(now.age, pregnant=pregnant or pregnancy.after),
            note=usual_clinic_values().note,
        )

    async def _dangers(self, patient: bytes) -> tuple[str, ...]:
        """The danger signs for which a patient is urgent, or was sent to hospital today."""
        records = (await self._node.charts._open(patient)).records
        day = DAY_ZERO + timedelta(days=self._node.desk.days.this_day())
        return danger_signs((members for _, members in records), day)

    async def _follow_readings(self, records: Iterable[bytes]) -> None:
        """Internal: make the alarms follow readings that were just corrected or withdrawn."""
        await follow_readings(self._node, records)

    def _last(self, facts: tuple[DayFact, ...]) -> list[Measured]:
        """The newest of each measurement, in the order of the form."""
        measured = [fact for fact in facts if fact.what is DayFactKind.MEASURED]
        # The records of one visit have the same times, so their entries' clocks decide.
        entries = filter(None, (self._node.find(fact.record) for fact in measured))
        written = {entry.id: entry.envelope.hlc for entry in entries}
        measured.sort(key=lambda fact: (when(fact), written.get(fact.record, 0)))
        found = {fact.code: fact for fact in measured}
        return [
            Measured(
                name=each.name,
                label=each.label,
                text=found[each.name].said,
                day=day_text(found[each.name].day),
                record=found[each.name].record,
                doubted=found[each.name].doubted,
            )
            for each in usual_clinic_values().measurements
            if each.name in found
        ]

    async def _measured(self, record: bytes) -> tuple[bytes, Mapping[str, Any]]:
        """An Observation that stands, and whose it is. Raises ``Invalid`` or ``NotFound``."""
        entry = self._node.find(record)
        opened = await self._node.patients._opened(entry)
        if entry is None or opened is None or opened[0] != "Observation":
            raise (NotFound if entry is None else Invalid)(
                "that record is not a measurement", hint="`p2pmed record show`"
            )
        return entry.envelope.subject, await parse_record(opened[1])

    @act(FRONT_DESK_ROLES, example="3f2a 'May I take the tablets before food?'",
         within=filing_as_chosen, partly=True, reads_to="decide")  # fmt: skip
    async def question(
        self,
        patient: Patient,
        words: PlainText,
        *,
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
    ) -> Receipt:
        """Record a patient's question; it stays under Today until it is answered."""
        return await self._write_note(patient, words)

    @act(CARE, example="77c0 'Yes, with a glass of water.'",
         within=filing_as_chosen, partly=True, reads_to="decide")  # fmt: skip
    async def answer(
        self,
        question: Record,
        words: PlainText,
        *,
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
    ) -> Receipt:
        """Answer a patient's question; the question and answer are saved in the record."""
        entry = self._node.find(question)
        if entry is None:
            raise NotFound("no such record is here")
        return await self._write_note(entry.envelope.subject, words, answers=question)

    @act(FRONT_DESK_ROLES, example="3f2a comes --until 2027-03-31", partly=True, reads_to="decide")
    async def call(
        self,
        patient: Patient,
        result: Annotated[CallResult, Says(help="the outcome of the call")],
        *,
        until: NextVisit = None,
    ) -> Receipt:
        """Record the outcome of a call to a patient who missed a visit."""
        now = await patient_context_of(self._node, patient, None)
        day = day_text(coming_day(self._node.desk, until)) if until is not None else ""
        written = RecordBatch(self._node, patient)
        written.add(task(now.about, kind="call", result=result.value, until=day))
        return (await written.write())[-1]

    @act(CARE, example="77c0 --then call", partly=True, reads_to="decide")
    async def seen(
        self,
        record: Record,
        *,
        also: Annotated[
            Iterable[Record], Says(help="another inbox item of the same patient", items=SEEN_MAX)
        ] = (),
        then: Annotated[Then, Says(help="what should happen next")] = Then.NOTHING,
        patient: Annotated[
            Patient | None, Says(help="the patient, if the item does not say who it is about")
        ] = None,
    ) -> Receipt:
        """Mark items of a patient's inbox as read, and record the next step.

        Only the items that are named count as seen. A prescription names nobody in the ledger: it
        needs ``patient`` unless ``today`` has listed it.
        """
        node, items = self._node, list(dict.fromkeys((record, *also)))
        whose = [node.inbox.patient_of(entry) for entry in filter(None, map(node.find, items))]
        patient = patient or next(filter(None, whose), b"")
        if not patient or len(whose) < len(items):
            raise NotFound("no such record is here", hint="`p2pmed visits inbox`")
        if not {b"", *node.linking.person(patient)}.issuperset(whose):
            is_first = whose[0] not in (b"", *node.linking.person(patient))
            field, hint = "record" if is_first else "also", "`p2pmed visits inbox`"
            raise InvalidArgument("that record belongs to another patient", hint=hint, field=field)
        return await self._mark_seen(patient, items, then)

    async def _mark_seen(self, patient: bytes, items: list[bytes], then: Then) -> Receipt:
        """The end of a referral that its sender has closed has a mark of its own."""
        node = self._node
        ends = {e: draft for e in items if (draft := node.referrals._senders_endings.seen_draft(e))}
        mark = self._seen_after_no if is_closed_by_no(node, patient) else self._seen_in_record
        if others := [each for each in items if each not in ends]:
            receipt = await mark(patient, others, then)
        elif then is not Then.NOTHING:
            raise Invalid.of("then", "only the patient’s own clinic can plan this next step")
        return (await node.submit_drafts([*ends.values()]))[-1] if ends else receipt

    async def _seen_in_record(self, patient: bytes, items: list[bytes], then: Then) -> Receipt:
        node = self._node
        now, written = (
            await patient_context_of(self._node, patient, None),
            RecordBatch(node, patient),
        )
        if await node.inbox.unrecorded_death(items, patient):  # it then waits to be confirmed
            written.add(task(now.about, kind="call", result=CallResult.DIED.value))
        marked = await node.inbox.to_mark(items, patient)
        # Without the patient's key a Task would go back, as if it answered her referral.
        is_keyless = referral_for_return(node, patient, Category.GENERAL)
        if notes := node.opener.lent_records.seen_drafts(patient, marked) if is_keyless else []:
            if then is not Then.NOTHING:
                raise Invalid.of("then", "only the patient’s own clinic can plan this next step")
            receipts = await node.submit_drafts(notes)
            return (await written.write() if written else receipts)[-1]
        for each in marked:
            written.add(task(now.about, kind="seen", result=then.value, record=each))
        return (await written.write())[-1]

    async def _seen_after_no(self, patient: bytes, items: list[bytes], then: Then) -> Receipt:
        """Her record takes no entry, so the marks go under the keys of what was answered."""
        node = self._node
        notes = node.opener.lent_records.seen_drafts(
            patient, await node.inbox.to_mark(items, patient)
        )
        if then is not Then.NOTHING or not notes:
            raise Denied(
                "the patient has ended this clinic's access", hint="ask the patient for access"
            )
        return (await node.submit_drafts(notes))[-1]

    async def _write_note(self, patient: bytes, text: str, *, answers: bytes = b"") -> Receipt:
        if not text.strip():
            raise Invalid.of("words", "nothing is written", hint="in your own words")
        now, written = (
            await patient_context_of(self._node, patient, None),
            RecordBatch(self._node, patient),
        )
        written.add(message(now.about, text.strip(), answers=answers), about=answers)
        return (await written.write())[-1]

    withheld = delegate("_withheld", WithheldEntries.withheld)
    complete = delegate("_withheld", WithheldEntries.complete)
    discard = delegate("_withheld", WithheldEntries.discard)

    # --- the waiting list -------------------------------------------------------------------

    @act(FRONT_DESK_ROLES, example="3f2a --reason Fever --sign 'Breathes fast'",
         within=filing_as_chosen, partly=True, reads_to="decide")  # fmt: skip
    async def arrive(
        self,
        patient: Patient,
        *,
        reasons: Reasons = (),
        signs: Signs = (),
        pregnant: Pregnant = False,
        at: When = None,
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
        tests: Annotated[
            Texts,
            Says(option="test", help='a test and its result, such as "Malaria test: negative"'),
        ] = (),
        sure: Sure = False,
        taken: Annotated[
            bool, Says(help="you are calling the patient in from the queue now")
        ] = False,
        meal: SugarMeal = None,
        results: Annotated[Sequence[LabTest], Says(hidden=True)] = (),
        wrong: Annotated[Sequence[bytes], Says(hidden=True)] = (),
        **numbers: Unpack[Numbers],
    ) -> Receipt:
        """Check a patient in; patients with a danger sign are seen first.

        Measurements and tests become parts of the visit that follows. Call it again to add some: a
        second reading stands beside the first, and `patient retract` removes a mistyped one.
        A call that adds nothing puts a patient who was called in back in the queue.
        """
        must_be_few(reasons, signs, tests, tuple(each.text for each in results))
        measured = Measurements.typed({**numbers_given(numbers), "meal": meal})
        found = ClinicVisit(measurements=measured, tests=(*map(LabTest, tests), *results))
        if (taken or found != ClinicVisit()) and not self._node.desk.reads_records():
            raise Denied(say("this needs one of these roles: {0}", ", ".join(sorted(CARE))))
        now = await patient_context_of(self._node, patient, undoubted(self._node, at))
        is_addition = adds_to_check_in(now, reasons, signs, pregnant, found != ClinicVisit())
        reasons = reasons or now.came_for or now.planned_for
        with reads_to("select"):
            pregnancy = (
                await pregnancy_of(self._node, now, Findings(reasons).resources(now.about))
                if signs
                else Pregnancy()
            )
        danger = danger_of(now, pregnancy, signs, (), pregnant=pregnant)
        written = VisitRecords(self._node, patient)
        # What is added may make an earlier measurement dangerous.
        if found != ClinicVisit() or (is_addition and self._has_measured(now)):
            found = replace(found, complaints=reasons, danger_signs=signs, pregnant=pregnant)
            danger = await add_findings(self._node, written, now, found, sure=sure, wrong=wrong)
        mark(written, now, danger)
        written.offer_words(now.about, fhir.sign, unsaid(now, signs, danger, pregnant=pregnant))
        written.offer_words(
            now.about, fhir.secret_reason, filter(now.about.is_secret_reason, reasons)
        )
        start = now.start or now.about.at
        status, by = self._status_at_door(now, taken=taken, is_addition=is_addition)
        raw = fhir.encounter(now.about, status=status, start=start, reasons=reasons, taken_by=by)
        raw = await restricted_at_door(self._node, written, now.about, reasons, raw)
        raw = with_attendance(raw, own_attendance(self._node))
        written.add(raw, instead=now.arrived, reason="came-again")
        receipts = await written.write()
        await follow_readings(self._node, wrong)
        return receipts[-1]

    def _has_measured(self, now: PatientContext) -> bool:
        return bool(now.arrived and now.earlier) and self._node.desk.reads_records()

    def _status_at_door(
        self, now: PatientContext, *, taken: bool, is_addition: bool
    ) -> tuple[str, str]:
        """A check-in's status, and who has called the patient in."""
        if taken:
            return "in-progress", caller_name(self._node)
        if is_addition and now.taken_by:  # such as a result, while she sits with the doctor
            return "in-progress", now.taken_by
        return "arrived", ""

    @act(FRONT_DESK_ROLES, example="3f2a", partly=True, reads_to="decide")
    async def leave(self, patient: Patient) -> Receipt:
        """Cancel the check-in of a patient who left without being seen.

        One from an earlier day is closed with that day's date.
        """
        now = await patient_context_of(self._node, patient, None)
        open_visits = [each for each in now.facts if each.what is DayFactKind.ARRIVED and each.mine]
        if not open_visits:
            if any(e.what is DayFactKind.VISIT and e.mine and e.day == now.day for e in now.facts):
                raise Invalid("this patient's visit is saved already")
            raise Invalid("this patient has not been checked in", hint="`p2pmed visits today`")
        written = RecordBatch(self._node, patient)
        for fact in open_visits:
            about = VisitSubject(patient=patient, visit=fact.code, at=now.about.at)
            raw = fhir.encounter(
                about,
                status="cancelled",
                start=time_of_fact(fact),
                end=about.at if fact.day == now.day else day_text(fact.day),
                reasons=[fact.text] if fact.text else (),
                reason=LEAVES,
            )
            raw = with_attendance(raw, own_attendance(self._node))
            written.add(raw, instead=fact.record, reason="left")
        return (await written.write())[-1]

    @act(CARE, example="3f2a treated", partly=True, reads_to="decide")
    async def settle(
        self,
        patient: Patient,
        done: Annotated[Ended, Says(help="sent to hospital, treated here, or measured again")],
    ) -> Receipt:
        """Remove a patient's urgent warning by recording what was done."""
        now = await patient_context_of(self._node, patient, None)
        written = RecordBatch(self._node, patient)
        unmark(written, now, done)
        if not written:
            raise Invalid("this patient has no danger sign", hint="`p2pmed visits today`")
        return (await written.write())[-1]

    @act(FRONT_DESK_ROLES, example="3f2a 4w", partly=True, reads_to="decide")
    async def plan(self, patient: Patient, day: ComingDay) -> Receipt:
        """Schedule a follow-up without recording a visit."""
        day = coming_day(self._node.desk, day)
        now = await patient_context_of(self._node, patient, None)
        written = RecordBatch(self._node, patient)
        with reads_to("select"):
            before = await self.before(patient)
        problems = fhir.problems_in(now.about.catalogue, before.planned_for)
        written.add(next_appointment(self._node, now, day, problems, pregnant=before.pregnant))
        return (await written.write())[-1]

    # --- the visit --------------------------------------------------------------------------

    @act(
        CARE,
        example="3f2a visit.json",
        words=formatters.recorded,
        within=filing_as_chosen,
        partly=True,
        reads_to="show",
        turn=TurnMode.SHARED,
    )
    async def save(
        self,
        patient: Patient,
        visit: VisitValue,
        *,
        records: Annotated[OneOrMore[OwnRecord], Says(hidden=True)] = (),
        sure: Sure = False,
        because: OverrideReason = "",
        second: SecondSigners = (),
        happened: AlreadyGiven = False,
        seen: Seen = None,
        more: More = None,
        follows: Follows = None,
        shown: Shown = None,
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
    ) -> Recorded:
        """Save a visit.

        An impossible or unusual measurement is held back as a question for the user, and so is an
        order with a safety warning; all else is saved. Raises ``Invalid`` if the visit is
        empty, or the next visit is not on a later day.

        ``records`` are values of an application's own record types, which are saved with it.

        ``seen`` lists the notices about impossible checks that the user has already seen; if it is
        given, any other such notice holds the order back too. ``more`` makes further FHIR
        resources of this visit.

        With ``follows`` it is a later treatment after that visit, such as the afternoon's
        injection: it joins that visit's sheet and bill, and is no further consultation.

        ``shown`` are the records of the day's test results that a form has shown. With it, or after
        a check-in, a colleague's other results of that day are new in ``today``.

        Example::

            visit = ClinicVisit(complaints=("Cough",), takes=("Warfarin 5 mg",))
            saved = await node.visits.save(patient, visit)
        """
        must_fit(visit)
        overrides = Overrides(because, second, happened, seen)
        return await self._save(
            patient, visit, overrides, more, records, sure=sure, follows=follows, shown=shown
        )

    async def _origin(self, patient: bytes, follows: bytes | None) -> EntryOrigin:
        """The origin of a new Encounter. Raises ``NotFound`` if ``follows`` is no visit here."""
        referral = self._node.opener.lent_records.way_back(patient)
        if not follows:
            return EntryOrigin(referral=referral)
        opened = await self._node.charts._open(patient)
        visit = visit_followed(opened, self._whole_visits.newest(opened, follows).id)
        return EntryOrigin(follows=visit, referral=referral)

    async def _save(
        self,
        patient: bytes,
        visit: ClinicVisit,
        overrides: Overrides,
        more: More,
        records: Sequence[OwnRecord] = (),
        *,
        sure: bool,
        named: Sequence[str] = (),
        follows: bytes | None = None,
        shown: Sequence[bytes] | None = None,
    ) -> Recorded:
        """The answer has the measurements in the order in which they were ``named``."""
        node = self._node
        with node.reader.once():
            at_ms = undoubted(node, moment_of(node, visit.at))
            now, opened = await visit_writer.context_and_record(node, patient, visit, at_ms)
            origin = await self._origin(patient, follows)
            now = replace(now, origin=as_treatment(origin, visit, now.about.visit))
            if shown is not None or now.arrived:
                now = replace(now, attendance=own_attendance(node, shown or ()))
            if any(e.pack for order in visit.orders for e in (order, *order.additives)):
                # Under older rules packs leave the shelf before the visit is written.
                await check_dates(node, [("at", now.about.at)], patient)
            if now.day < node.desk.days.this_day():
                overrides = replace(overrides, happened=True)
            readings = readings_in(node, now, visit, sure=sure)
            readings.sort(
                key=lambda each: named.index(each.name) if each.name in named else len(named)
            )
            draft = await draft_of(node, now, visit, readings, opened)
            further = [*more(now.about)] if more else []
            further += visit_writer.own_resources(node, now, records)
            return await visit_writer.save(node, draft, overrides, further)

    @act(CARE, example="77c0", words=formatters.stored, reads_to="show")
    async def read(self, record: Record) -> StoredVisit:
        """Show a saved visit in the format that `visits save` and `visits amend` accept."""
        node, patient = self._node, self._whole_visits.patient_of(record)
        with node.reader.once():
            found = self._stored(await open_visit(node, DAYS, patient, record), record)
            # The words of a part without a field may quote any other entry.
            return self._stored(await node.charts._open(patient), record) if found.others else found

    def _stored(self, opened: OpenedChart, record: bytes) -> StoredVisit:
        """Read a saved visit from a patient record that is already decrypted."""
        whole = self._whole(opened, self._whole_visits.newest(opened, record))
        return read_visit(self._node, opened, whole).answer

    @act(
        CARE,
        example="77c0 visit.json",
        words=formatters.amended,
        within=filing_as_chosen,
        reads_to="show",
    )
    async def amend(
        self,
        record: Record,
        visit: VisitValue,
        *,
        reason: CareReason = "typing-error",
        sure: Sure = False,
        because: OverrideReason = "",
        second: SecondSigners = (),
        happened: AlreadyGiven = False,
        seen: Seen = None,
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
    ) -> Amended:
        """Correct a saved visit: the chart, the stock and the prescriptions change together.

        Unchanged parts stay, and earlier versions remain readable. ``to_do`` lists what a person
        must still do. Raises ``Against``, and writes nothing, until the warnings of every new or
        changed order are answered; and ``Conflict`` if ``record`` was corrected meanwhile.

        Example::

            saved = await node.visits.save(patient, ClinicVisit(complaints=("Cough",)))
            stored = await node.visits.read(saved.receipt.id)
            await node.visits.amend(stored.record, replace(stored.visit, note="Since Monday"))
        """
        must_fit(visit)
        with self._node.reader.once():
            correction = await self._correction(record, visit, sure=sure)
            return await correction.write(Overrides(because, second, happened, seen), reason)

    @counts_as_operation("amend")
    async def add_result(self, record: Record, result: GivenResult, *, test: str = "") -> Amended:
        """Record the result of a pending test, and show it as new to whoever ordered the test.

        ``record`` is the id of the test or of its visit. If the visit has several pending tests,
        ``test`` names one. Raises ``Conflict`` with the code ``not-pending`` if the test already
        has a result; use ``amend`` to correct that.
        """
        catalogue = self._node.codes.catalogue()
        with self._node.reader.once():
            opened = await self._whole_visits.record_of(record)
            if is_lab_test(members := opened.said.members.get(record, {})):
                if record not in dict(opened.records) or not is_pending(members):
                    raise Conflict(
                        "this test already has a result, or was not ordered", code="not-pending"
                    )
                test = test_of(catalogue, members).name
                record = chart_origins(opened).event.get(record, record)
            stored = self._stored(opened, record)
        visit = with_result(catalogue, stored.visit, test, result)
        return await self.amend(stored.record, visit, reason="added-to")

    async def _correction(
        self, record: bytes, visit: ClinicVisit, *, sure: bool
    ) -> VisitCorrection:
        from p2pmed.medical.care.visits.corrections.visit_correction import VisitCorrection

        opened = await self._whole_visits.record_of(record)
        whole = self._whole(opened, self._whole_visits.newest(opened, record, must_be_it=True))
        stored = read_visit(self._node, opened, whole)
        return await VisitCorrection.of(self._node, stored, visit, sure=sure)

    async def _check(
        self, patient: bytes, visit: ClinicVisit, *, corrects: bytes = b"", sure: bool = False
    ) -> VisitCheck:
        """Run the checks for saving or correcting a visit, without writing anything.

        ``corrects`` names the saved visit that would be corrected.
        """
        must_fit(visit)
        node, visit = self._node, replace(visit, next_visit=None)
        if corrects:
            return await (await self._correction(corrects, visit, sure=sure)).check()
        at_ms = moment_of(node, visit.at)
        now, opened = await visit_writer.context_and_record(node, patient, visit, at_ms)
        readings = readings_in(node, now, visit, sure=sure)
        draft = await draft_of(node, now, visit, readings, opened)
        orders = tuple(await verdicts_of(node, draft))
        days = await proposed_days(node, draft, [e for each in orders for e in each.parts])
        return VisitCheck(
            orders=orders,
            questions=draft.questions,
            danger=draft.danger,
            next_visit=day_text(now.day + days) if days else "",
        )

    @act(
        CARE,
        example="3f2a --upper 138 --lower 84 --give 'Amlodipine 5 mg, 30 tablets' --next 4w",
        words=formatters.recorded,
        within=filing_as_chosen,
        partly=True,
        reads_to="show",
        turn=TurnMode.SHARED,
    )
    async def record(
        self,
        patient: Patient,
        *,
        reasons: Reasons = (),
        diagnoses: Annotated[
            Texts, Says(option="diagnosis", help="in words, with an optional code in brackets")
        ] = (),
        suspected: Annotated[Texts, Says(option="suspected", help="a suspected diagnosis")] = (),
        confirmed: Annotated[Texts, Says(option="confirmed", help="a confirmed diagnosis")] = (),
        ruled_out: Annotated[
            Texts, Says(option="ruled-out", help="a diagnosis that was ruled out")
        ] = (),
        signs: Signs = (),
        pregnant: Pregnant = False,
        tests: Annotated[
            Texts,
            Says(option="test", help='a test and its result, such as "Malaria test: negative"'),
        ] = (),
        closed: Closed = (),
        note: Annotated[str, Says(help="in your own words", limit=10_000)] = "",
        gives: Annotated[Texts, Says(option="give", help="a medicine given, with its amount")] = (),
        packs: Packs = (),
        takes: Annotated[
            Texts, Says(option="take", help="a medicine that the patient gets elsewhere")
        ] = (),
        last_period: LastPeriod = None,
        next_visit: Annotated[AfterVisit, Says(name="next")] = None,
        done: Annotated[Ended | None, Says(help="what was done about a danger sign")] = None,
        sure: Sure = False,
        because: OverrideReason = "",
        second: SecondSigners = (),
        happened: AlreadyGiven = False,
        orders: Annotated[Sequence[MedicationOrder], Says(hidden=True)] = (),
        seen: Seen = None,
        more: More = None,
        at: When = None,
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
        meal: SugarMeal = None,
        **numbers: Unpack[Numbers],
    ) -> Recorded:
        """Record a visit, field by field."""
        stated = [*zip(Certainty, (diagnoses, suspected, confirmed, ruled_out), strict=True)]
        must_be_few(reasons, *(e for _, e in stated), signs, tests, closed, takes, gives=gives)
        typed = numbers_given(numbers)
        if isinstance(next_visit, After) and at:
            next_visit += (date.fromisoformat(local_time(at)[:10]) - clinic_today(self._node)).days
        visit = ClinicVisit(
            complaints=reasons,
            measurements=Measurements.typed({**typed, "meal": meal}),
            diagnoses=tuple(VisitDiagnosis(e, certainty=c) for c, some in stated for e in some),
            tests=(*map(LabTest, tests), *(LabTest(each, restricted=True) for each in closed)),
            orders=orders_from(gives, orders, packs),
            takes=takes,
            danger_signs=signs,
            danger_handled=done,
            pregnant=pregnant,
            last_period=None if last_period is None else DAY_ZERO + timedelta(last_period),
            note=note,
            next_visit=None if next_visit is None else DAY_ZERO + timedelta(next_visit),
            at=utc_at(at) if at else None,
        )
        overrides = Overrides(because, second, happened, seen)
        return await self._save(patient, visit, overrides, more, sure=sure, named=[*typed])

    async def _preview(
        self,
        patient: bytes,
        orders: Sequence[MedicationOrder],
        *,
        words: Texts = (),
        tests: Texts = (),
        takes: Texts = (),
        last_period: int | None = None,
        weight: str = "",
        more: Callable[[VisitSubject], Iterable[bytes]] = lambda _: (),
    ) -> tuple[CheckedMedicine, ...]:
        """Run the medicine safety checks against a visit that is not saved yet; nothing is written.

        ``words`` are its reasons and diagnoses.
        """
        now = await patient_context_of(self._node, patient, None)
        period = day_text(last_period) if last_period is not None else ""
        results = tuple(read_test(now.about.catalogue, LabTest(e)) for e in tests if e.strip())
        extra = Findings(words, tests=results, period=period).resources(now.about)
        extra += [
            raw
            for _, raw in fhir.numbers(
                now.about, read_typed(self._node, {"weight": weight}, now, sure=False)
            )
        ]
        extra += [*(fhir.taken(now.about, text) for text in takes), *more(now.about)]
        return await self._node.medicines.judge(patient, orders, extra=extra)

    @counts_as_operation("amend")
    async def _amend_measurement(
        self, record: Record, *, sure: Sure = False, **numbers: Unpack[Numbers]
    ) -> Corrected:
        """Internal: correct or confirm one measurement, as its page in the record does.

        It may be a check-in's, which has no visit yet. The earlier value stays readable.
        """
        patient, members = await self._measured(record)
        now = await patient_context_of(self._node, patient, None, without=[record])
        before = fhir.readings_of(members)
        changed = numbers_given(numbers)
        readings = corrected_readings(self._node, before, changed, now, sure=sure)
        held = [each.name for each in before]
        if not fhir.PRESSURES.isdisjoint(held):
            held = ["upper", "lower"]  # both stand in one record
        if strange := [each.name for each in readings if each.name not in held]:
            raise Invalid(say("{0}: that record contains only {1}", strange[0], ", ".join(held)))
        about = fhir.about_of(members, patient)
        written = RecordBatch(self._node, patient)
        made = [raw for _, raw in fhir.numbers(about, readings)]
        if len(made) != 1:
            hint = "withdraw the entry, and record the correct one"
            raise Invalid("that record is not a single measurement of a visit", hint=hint)
        reason = "typing-error" if changed else "measured-again"
        written.add(made[0], instead=record, reason=reason)
        danger = danger_of(now, await pregnancy_of(self._node, now), (), readings)
        receipts = await written.write()
        await follow_readings(self._node, [record], is_typed=True)
        numbered = {0: tuple(each.name for each in readings)}
        return Corrected(
            receipt=receipts[0],
            measured=as_measured(readings, numbered, receipts, about.at[:10]),
            questions=tuple(each.question for each in readings if each.question),
            danger=danger,
            note=usual_clinic_values().note,
        )

    async def _rejudge(
        self, written: RecordBatch, patient: bytes, visit: str, moved: Sequence[bytes]
    ) -> tuple[Danger, tuple[str, ...]]:
        """What a visit that is ``moved`` means for ``patient``; its Encounter is the last."""
        resources = [parse_json(raw, "record") for raw in moved]
        start, days = resources[-1]["period"]["start"], self._node.desk.days
        day = (date.fromisoformat(start[:10]) - DAY_ZERO).days
        now = await patient_context_of(
            self._node, patient, occurred_ms(start, "at") if "T" in start else days.begins_ms(day)
        )
        now = replace(now, about=replace(now.about, visit=visit))
        found = [each for each in resources if each["resourceType"] == "Observation"]
        readings = [reading for each in found for reading in fhir.readings_of(each)]
        reported = tuple(e["valueString"] for e in found if SIGN in resource_codes(e))
        pregnancy = await pregnancy_of(self._node, now, moved)
        danger = danger_of(replace(now, told=(*now.told, *reported)), pregnancy, (), readings)
        marked = " ".join(e["code"]["text"] for e in resources if e["resourceType"] == "Flag")
        if not all(words in marked for words in danger.words):
            mark(written, now, danger)
        review = self._node.medicines.review
        return danger, await review(
            written, patient, moved, at=start, encounter=now.about.encounter
        )

    @act(
        ADMIN_ROLES,
        name="growth",
        example="wflanthro.txt wfhanthro.txt",
        words=formatters.growth,
        does="Load",
        reads_to="show",
    )
    async def load_growth(
        self,
        lying: Annotated[str, Says(form="table", limit=TABLE_CHARS_MAX, help="weight for length")],
        standing: Annotated[
            str, Says(form="table", limit=TABLE_CHARS_MAX, help="weight for height")
        ],
    ) -> GrowthLoaded:
        """Load the WHO's tables of weight for length and height on this device."""
        by_size = self._node.desk.by_size
        tables = GrowthTables(
            length=await by_size(len(lying), read_table, lying, "length"),
            height=await by_size(len(standing), read_table, standing, "height"),
        )
        GROWTH.put(self._node.desk.disk, b"", msgspec.msgpack.encode(tables))
        await self._node.desk.flush()
        return GrowthLoaded(rows=sum(map(len, (*tables.length.values(), *tables.height.values()))))

    # --- danger signs -----------------------------------------------------------------------

    async def _mark_urgent(
        self,
        written: RecordBatch,
        patient: bytes,
        made: Sequence[bytes],
        signs: Texts,
        at_ms: int | None,
    ) -> None:
        """Judge a form's resources and ``signs`` as a visit's, and add the flag that they need."""
        found = [each for raw in made for each in observations_in(parse_json(raw, "record"))]
        if not (found or signs):
            return
        now = await patient_context_of(self._node, patient, at_ms)
        with reads_to("select"):
            pregnancy = await pregnancy_of(self._node, now, made)
        catalogue, is_grave = now.about.catalogue, self._node.medicines.tables.is_grave
        tests = [lab_result_in(catalogue, each) for each in found]
        readings = [
            *dict.fromkeys(r for e in found for r in fhir.readings_of(e)),
            *measured_by(catalogue, tests),
        ]
        signs += (*signs_of(catalogue, tests, is_grave, now.age, pregnant=pregnancy.alarms),)
        now = replace(now, about=replace(now.about, visit=now.about.visit if now.arrived else ""))
        mark(written, now, danger_of(now, pregnancy, signs, readings))
