"""Save a drafted visit with its medicines, and report to the user what was saved.

Rule: a visit is one submission, and its Encounter comes last: whoever has that has all of it.
Nothing that somebody typed stops the rest from being saved.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from contextlib import suppress
from datetime import timedelta
from itertools import chain
from typing import TYPE_CHECKING, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import INPUT_ERRORS, Invalid, InvalidArgument, NotFound, OutOfReach
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.function import is_on_page
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.prescriptions import VisitOrder
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.answers import Measured, OrderVerdict, Recorded
from p2pmed.medical.care.visits.argument_types import FINISHED
from p2pmed.medical.care.visits.check_in import continue_check_in
from p2pmed.medical.care.visits.findings import Findings
from p2pmed.medical.care.visits.follow_up import days_until_again, needs_of
from p2pmed.medical.care.visits.inherited_restrictions import with_restrictions, without
from p2pmed.medical.care.visits.measurements.number_checks import MeasuredValue
from p2pmed.medical.care.visits.measurements.urgency import mark
from p2pmed.medical.care.visits.next_visit import (
    pressure_goal,
    proposed_days,
    supplies_end,
    sure_codes,
)
from p2pmed.medical.care.visits.orders import shared_orders, unsigned_orders
from p2pmed.medical.care.visits.orders.dispensation import (
    DispensedOrders,
    Overrides,
    Wanted,
    earlier_orders,
    hand_out,
    stoppable,
    stops_of,
)
from p2pmed.medical.care.visits.patient_context import PatientContext, patient_context_of
from p2pmed.medical.care.visits.privacy import closed_and_open
from p2pmed.medical.care.visits.typed_texts import must_be_few
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.care.visits.value import ClinicVisit
from p2pmed.medical.care.visits.visit_draft import VisitDraft, skin_results
from p2pmed.medical.care.visits.withheld_findings import VisitRecords
from p2pmed.medical.catalogue.choices import Meaning, as_written, meaning_in
from p2pmed.medical.catalogue.suitability import SexAndAge
from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.chart import (
    MEDICATION_FIELD,
    could_be_pregnant,
    is_medicine_stop,
    medicines_named,
)
from p2pmed.medical.record.access.own_types import own_record_fhir
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.attendance import with_attendance
from p2pmed.medical.record.origins import EntryOrigin, with_origin
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.supply.medicines import (
    NOTHING_TO_PRESCRIBE,
    STEPS_MAX,
    CheckedMedicine,
    unread_gaps,
)
from p2pmed.medical.supply.medicines.lots.stock_deductions import StockDeductions
from p2pmed.medical.supply.medicines.skin_tests import is_positive
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.functions.desk import OwnRecord
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.patient.chart import OpenedChart


ORDER_LIMITS: Final = {
    "times": 24,
    "days": 366,
    "every": 366,
    "amount": 1_000_000,
    "minutes": 1_440,
}
REPEATS_MAX: Final = 12
OWN_RECORDS_MAX: Final = 32
NOTE_CHARS_MAX: Final = 10_000
DIRECTIONS_CHARS_MAX: Final = 200


def _at_most(name: str, most: int) -> str:
    is_text = name in ("note", "directions")
    return say("at most {0} characters", most) if is_text else say("at most {0}", most)


def must_fit(visit: ClinicVisit) -> None:
    """Raise ``Invalid`` for a visit that is too large, or has an order that cannot be given."""
    products = [e for order in (*visit.orders, *visit.left_out) for e in (order, *order.additives)]
    tests, ill = (tuple(e.text for e in some) for some in (visit.tests, visit.diagnoses))
    texts = visit.complaints, visit.danger_signs, visit.procedures, visit.stopped, visit.takes
    must_be_few(*texts, tests, ill, gives=tuple(e.medicine or e.pack for e in products))
    steps = [each for order in visit.orders for each in order.steps]
    sizes = [("note", len(visit.note), NOTE_CHARS_MAX)]
    sizes += (("steps", len(each.steps), STEPS_MAX) for each in visit.orders)
    sizes += (("directions", len(each.directions), DIRECTIONS_CHARS_MAX) for each in products)
    sizes += (("repeats", e.terms.repeats, REPEATS_MAX) for e in visit.orders if e.terms)
    for name, most in ORDER_LIMITS.items():
        sizes += ((name, getattr(each, name, 0) or 0, most) for each in (*products, *steps))
    for name, size, most in sizes:
        if not 0 <= size <= most:
            raise InvalidArgument.of(name, _at_most(name, most))
    for each in products:
        if not (each.medicine.strip() or each.pack.strip()):
            raise Invalid(say("a dose was typed, but not the name of the medicine"))
    for order in visit.orders:
        if order.pack and (order.at_pharmacy or order.amount == 0):
            raise InvalidArgument.of(
                "pack",
                say("a scanned pack can only be recorded as handed out here, and as a whole pack"),
            )
        if order.at_pharmacy and order.amount == 0:
            raise Invalid(NOTHING_TO_PRESCRIBE)


async def context_and_record(
    node: VisitsContext, patient: bytes, visit: ClinicVisit, at_ms: int | None
) -> tuple[PatientContext, OpenedChart | None]:
    """Load a patient's context for a new visit, and open her record if the visit needs it.

    It does if it has a medicine, or if she could be pregnant. With a medicine the record is opened
    first, so that one audit entry covers her details too.
    """
    is_needed = bool(visit.orders) and node.patients.is_known(patient)
    opened = await _opened(node, patient) if is_needed else None
    now = await patient_context_of(node, patient, at_ms)
    if not is_needed and (visit.orders or could_be_pregnant(now.person.gender, now.age)):
        opened = await _opened(node, patient)
    return now, opened


async def _opened(node: VisitsContext, patient: bytes) -> OpenedChart | None:
    with node.reader.nameless(), suppress(OutOfReach):  # only the checks go on with a part
        return await node.charts._open(patient)
    return None


def _refuse_if_empty(written: VisitRecords, draft: VisitDraft) -> None:
    is_told = draft.said.reasons or draft.danger.level or draft.visit.danger_handled
    if not (written or written.withheld or is_told or draft.products):
        raise Invalid("the visit is empty", hint="enter a reason, a measurement or a medicine")


async def save(
    node: VisitsContext, draft: VisitDraft, overrides: Overrides, further: Sequence[bytes]
) -> Recorded:
    """Save a new visit, leaving out the medicines that the safety checks block.

    ``further`` are additional resources of the visit.
    """
    now, visit = draft.now, draft.visit
    written = VisitRecords(node, now.about.patient)
    written.restrict_by([*draft.findings, *further])
    draft = await with_restrictions(node, written, draft)
    await continue_check_in(node, written, draft)
    measured = {at: of for of, raw in draft.numbers if (at := written.offer(raw)) is not None}
    stops, to_do = await stops_in(node, draft, visit.stopped)
    for raw in (*draft.entries, *further, *stops):
        await yield_to_loop()  # sealing a long visit must not hold the loop
        written.offer(raw)
    if draft.appointment:
        written.add(appointment_of(draft))
    products = draft.products
    _refuse_if_empty(written, draft)
    if any(each.elsewhere for each in products):
        to_do += await prescribe(node, written, draft, overrides)
    mark(written, now, draft.danger, visit.danger_handled)
    # Under older rules each pack is stored at once, and the next one's check must see it.
    opened = None if any(each.pack for each in products) else draft.opened
    wanted = Wanted(products, overrides, opened, is_new=True)
    dispensed = await hand_out(node, written, now.about, wanted, draft.findings)
    keep_negative_tests(node, written, draft, dispensed)
    written.offer_apart(now.about.visit)
    add_encounter(node, written, draft, FINISHED)
    answer = await answer_of(node, draft, written, await written.write(), measured, dispensed)
    needs = overrides.missing_for(dispensed.giving.stopped)
    return replace(answer, to_do=(*to_do, *answer.to_do), held_needs=needs)


def own_resources(
    node: VisitsContext, now: PatientContext, values: Sequence[OwnRecord]
) -> list[bytes]:
    """The FHIR of a visit's records of an application's own types."""
    if len(values) > OWN_RECORDS_MAX:
        raise InvalidArgument.of("records", say("at most {0}", OWN_RECORDS_MAX))
    about = now.about
    return [
        own_record_fhir(node.desk, each, about.patient, at=about.at, visit=about.visit)
        for each in values
    ]


def keep_negative_tests(
    node: VisitsContext, written: RecordBatch, draft: VisitDraft, dispensed: DispensedOrders
) -> None:
    """Add the negative skin tests of the orders that are held, and so have no record."""
    held = (each.ordered for each in dispensed.giving.stopped if not is_positive(each.ordered))
    for raw in skin_results(node, draft.now, held):
        written.offer(raw)


def appointment_of(draft: VisitDraft) -> bytes:
    """A visit's next date, with the visit as its origin; empty if it has none."""
    raw = draft.appointment
    return raw and with_origin(raw, EntryOrigin(event=draft.now.about.visit))


async def stops_in(
    node: VisitsContext, draft: VisitDraft, typed: Container[str] = ()
) -> tuple[Sequence[bytes], list[str]]:
    """Build the resources that stop a visit's ``stopped`` medicines, plus warnings.

    A ``typed`` name that means no medicine of the chart, or several, raises ``NotFound`` or
    ``Invalid``. Any other gets a warning.
    """
    if not draft.visit.stopped:
        return (), []
    about = draft.now.about
    with reads_to("select"):
        chart = await node.charts._build(draft.opened or await node.charts._open(about.patient))
    # An earlier day's visit is a fact, and a colleague may have stopped a medicine meanwhile.
    may_refuse = draft.now.day >= node.desk.days.this_day()
    over = {each.name for each in chart.medicines.past}
    taken, names, reported = {each.name for each in stoppable(chart)}, set[str](), []
    for words in draft.visit.stopped:
        try:
            is_whole = words in taken
            names |= (
                {words} if is_whole else {e.name for e in medicines_named(chart.medicines, words)}
            )
        except (NotFound, Invalid) as error:
            if isinstance(error, NotFound):
                why = say("{0} is not on the chart, so it was not stopped.", words)
            else:
                why = say("{0} matches several medicines on the chart, so none was stopped.", words)
            if may_refuse and words in typed and words not in over:
                raise type(error)(why, hint=error.hint, code=error.code, field="stopped") from None
            reported.append(why)
    return stops_of(node, about, chart, names), reported


async def prescribe(
    node: VisitsContext,
    written: RecordBatch,
    draft: VisitDraft,
    answers: Overrides,
    kept: Sequence[unsigned_orders.Unsigned] = (),
) -> list[str]:
    """Save a visit's draft prescriptions, and return those awaiting a prescriber's signature."""
    about = draft.now.about
    ordered = [each for each in dict.fromkeys(draft.products) if answers.lets_wait(each)]
    ends, follows = await earlier_orders(node, about, ordered, draft.opened)
    new = [
        replace(
            unsigned_orders.order_of(
                node, about, each, ends.get(each.instead, ()), answers.because
            ),
            follows=follows.get(each.instead or each.medicine, b""),
        )
        for each in ordered
    ]
    unsigned_orders.store(node, written, about, [*kept, *new])
    return [*unsigned_orders.reminders(new), *await _warnings_at_signing(node, draft, new)]


async def _warnings_at_signing(
    node: VisitsContext, draft: VisitDraft, orders: Sequence[unsigned_orders.Unsigned]
) -> list[str]:
    """Tell a program what speaks against orders that wait. A page's sheet shows that itself."""
    if is_on_page():
        return []
    # The check takes ``stops`` as entries that are not written yet; so are the visit's facts.
    orders = [replace(each, stops=(*each.stops, *draft.facts)) for each in orders]
    checks = await unsigned_orders.check_in_order(
        node, draft.now.about.patient, orders, draft.opened
    )
    return [
        say("{0}: {1}", order.medicine, text)
        for order, judged in zip(orders, checks, strict=True)
        for text in judged.against
    ]


def add_encounter(
    node: VisitsContext, written: RecordBatch, draft: VisitDraft, reason: str
) -> None:
    """Add a visit's finished FHIR Encounter to the records that are about to be saved.

    It replaces that of the check-in, or an earlier version.
    """
    now = draft.now
    times = {"start": now.start or now.about.at, "end": now.about.at if now.start else ""}
    why = draft.said.reasons or now.came_for
    raw = fhir.encounter(now.about, status="finished", reasons=why, **times)
    raw = with_attendance(without(raw, draft.telling), now.attendance)
    written.add(with_origin(raw, now.origin), instead=now.arrived, reason=reason)
    shared_orders.conceal(node, written)


async def verdicts_of(
    node: VisitsContext,
    draft: VisitDraft,
    returned: StockDeductions | None = None,
) -> list[OrderVerdict]:
    """Run the medication safety checks on an unsaved visit's orders, without writing anything."""
    about, orders = draft.now.about, draft.visit.orders
    if not (products := [each for each in draft.products if each.text]):
        return [OrderVerdict(order=each) for each in orders]
    ends = (await earlier_orders(node, about, products, draft.opened))[0]
    extra = [*draft.facts, *(await stops_in(node, draft))[0], *chain(*ends.values())]
    day = DAY_ZERO + timedelta(draft.now.day)
    judged = await node.medicines.judge(
        about.patient, products, extra=extra, day=day, opened=draft.opened, returned=returned
    )
    found = {each.ordered: each for each in judged}
    for one in (each for each in products if each.elsewhere):
        with suppress(*INPUT_ERRORS):  # it is still being typed
            order = VisitOrder(node, one, renews=one.is_repeat, stops=extra)
            whole, signing = found[one].whole, await order.check(about.patient, draft.opened)
            more = (e for e in signing.whole.found if e.text not in {f.text for f in whole.found})
            found[one] = replace(found[one], whole=whole.plus(more, ()))
    return [
        OrderVerdict(order=order, parts=tuple(found[each] for each in parts if each in found))
        for order, parts in zip(orders, draft.ordered, strict=True)
    ]


async def answer_of(
    node: VisitsContext,
    draft: VisitDraft,
    written: VisitRecords,
    receipts: Sequence[Receipt],
    measured: Mapping[int, Sequence[str]],
    dispensed: DispensedOrders,
) -> Recorded:
    """Build the ``Recorded`` result that tells the user what was saved of a visit.

    ``measured`` has the names of the measurements by their receipt.
    """
    now, said, giving, next_day = draft.now, draft.said, dispensed.giving, draft.next_day
    saved = [e for e in draft.readings if any(e.name in of for of in measured.values())]
    medicines = (*dispensed.given, *draft.visit.takes)
    follow = _inherited(written, draft.visit.note.strip(), medicines, giving.given)
    follow += tuple(map(concept_text, draft.telling))
    texts = draft.told, draft.signs, medicines, [*map(as_written, said.closed)]
    secret, left_open = closed_and_open(*texts, now.about.catalogue, now.about.restricted)
    held = {each.ordered for each in giving.stopped}
    orders = zip(draft.visit.orders, draft.ordered, strict=True)
    again, usually = await _if_unplanned(node, draft, dispensed)
    return Recorded(
        receipt=receipts[-1],
        measured=as_measured(saved, measured, receipts, day_text(now.day)),
        questions=replace(draft, readings=tuple(saved)).questions,
        danger=draft.danger,
        planned=day_text(next_day) if next_day is not None else "",
        given=dispensed.given,
        held_because={each.text: each.against for each in giving.stopped},
        held_orders=tuple(order for order, products in orders if not held.isdisjoint(products)),
        encounter=now.about.visit,
        unchecked=(*giving.unchecked, *_unread_to_sign(draft)),
        short=_short(now, giving.given, next_day),
        again=again,
        usually=usually,
        packs=dispensed.refused,
        allergies=giving.despite,
        is_grave=any(each.grave for each in giving.given),
        withheld=written.withheld,
        closed=tuple(dict.fromkeys((*secret, *filter(None, follow)))),
        left_open=tuple(each for each in left_open if each not in follow),
        restricted=written.restricted,
        still_read=written.still_read,
        counts_as=await meanings_of(node, now, said),
        died=now.person.died,
        note=usual_clinic_values().note,
        to_do=(
            *_before_the_stock(node, now, giving.given),
            *draft.doubts,
            *_perhaps_refills(written, draft),
        ),
    )


def _unread_to_sign(draft: VisitDraft) -> list[str]:
    return unread_gaps(words for e in draft.products if e.elsewhere for words in e.unread_words)


def _inherited(
    written: VisitRecords, note: str, medicines: Sequence[str], given: Sequence[CheckedMedicine]
) -> tuple[str, ...]:
    """The note and the medicines that are restricted by their visit, an order or a referral."""
    if written.restricted:
        names = {each.ordered.medicine: each.text for each in given}
        return note, *(e for e in medicines if not _is_open(written, names.get(e, e)))
    filed = [
        parse_json(each.raw, "record")
        for each in written.filed
        if each.category in RESTRICTED_CATEGORIES
    ]
    restricted = {concept_text(each.get(MEDICATION_FIELD)) for each in filed}
    found = [each.ordered.medicine for each in given if each.text in restricted]
    has_note = any(each["resourceType"] == "ClinicalImpression" for each in filed)
    return (note, *found) if has_note else tuple(found)


def _perhaps_refills(written: VisitRecords, draft: VisitDraft) -> list[str]:
    prescribed = {each.text for each in draft.products if each.elsewhere and not written.noted}
    return [
        say("{0} is in no list, and is open. If it refills a closed medicine, close it.", each)
        for each in draft.unlisted
        if each and (each in prescribed or _is_open(written, each))
    ]


def _is_open(written: VisitRecords, medicine: str) -> bool:
    """Whether a medicine was filed openly. The name in a pack's record goes on with its lot."""
    filed = (
        parse_json(each.raw, "record")
        for each in written.filed
        if each.category not in RESTRICTED_CATEGORIES
    )
    return any(
        concept_text(e.get(MEDICATION_FIELD)).startswith(medicine) and not is_medicine_stop(e)
        for e in filed
    )


def _short(
    now: PatientContext, given: Sequence[CheckedMedicine], next_day: int | None
) -> dict[str, str]:
    """Medicines given that do not last until the next visit."""
    ends = supplies_end(now, given) if next_day else {}
    return {drug: day_text(day) for drug, day in ends.items() if day < (next_day or 0)}


def _before_the_stock(
    node: VisitsContext, now: PatientContext, given: Sequence[CheckedMedicine]
) -> tuple[str, ...]:
    """A sentence for each medicine of an earlier day whose lots were all received later."""
    loose = node.medicines.loose
    missed = [e for e in given if e.row and e.order.amount and not (e.lots or e.ordered.pack)]
    if not missed or now.day >= node.desk.days.this_day():
        return ()
    lying = loose.lying(loose.store)
    return tuple(
        say("The stock was received after that day, so it is not lowered. Count it: {0}", each.text)
        for each in missed
        if each.row and each.row.code in lying
    )


async def meanings_of(
    node: VisitsContext, now: PatientContext, said: Findings
) -> tuple[Meaning, ...]:
    """Match a visit's complaints, diagnoses and tests to standard codes, or suggest a match."""
    catalogue, found = now.about.catalogue, []
    who = SexAndAge(now.person.gender, now.age.youngest, now.age.oldest)
    for kind, some in (
        ("reason", fhir.problems_in(catalogue, said.reasons)),
        ("diagnosis", said.diagnoses),
        ("test", (*said.tests, *said.closed)),
    ):
        for each in some:
            if each.waits:
                catalogue = await node.codes.searchable()
                await yield_to_loop()
            found.append(meaning_in(catalogue, kind, each, who=who))
    return tuple(found)


def as_measured(
    readings: Sequence[MeasuredValue],
    measured: Mapping[int, Sequence[str]],
    receipts: Sequence[Receipt],
    day: str,
) -> tuple[Measured, ...]:
    """List a visit's saved measurements with their record ids, for display after saving."""
    record = {name: receipts[at].id for at, names in measured.items() for name in names}
    return tuple(
        Measured(
            name=each.name,
            label=usual_clinic_values().measurement(each.name).label,
            text=each.text,
            day=day,
            record=record[each.name],
            doubted=each.question is not None,
        )
        for each in readings
    )


async def _if_unplanned(
    node: VisitsContext, draft: VisitDraft, dispensed: DispensedOrders
) -> tuple[int, int]:
    """``Recorded.again`` and ``Recorded.usually``."""
    if draft.next_day is not None or (draft.now.coming and not draft.now.is_early):
        return 0, 0
    usually = await proposed_days(node, draft, dispensed.giving.given, dispensed.checked)
    return _days_until_again(node, draft), usually


def _days_until_again(node: VisitsContext, draft: VisitDraft) -> int:
    """A goal for older people holds once hypertension is diagnosed, and not for finding it."""
    is_treated = "upper" in needs_of(sure_codes(draft))
    return days_until_again(draft.readings, pressure_goal(node, draft.now) if is_treated else 0)
