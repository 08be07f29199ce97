"""``node.episodes``: record that an illness, a medicine or a pregnancy has ended.

An end is written only if the chart, read with it, no longer has what it ends.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import date
from decimal import Decimal
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.errors import Conflict, Invalid, NotFound, P2pmedError
from p2pmed.functions.argument_types import Day, Patient, When
from p2pmed.functions.function import Says, act
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import CARE
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.certificates import check_birth, newborn_grams
from p2pmed.medical.care.episodes import formatters
from p2pmed.medical.care.episodes import resources as fhir
from p2pmed.medical.care.episodes.answers import Born, EpisodeEnded
from p2pmed.medical.care.episodes.resources import Loss
from p2pmed.medical.care.prescriptions import REQUEST, SYSTEM, number_of, prescription_facts
from p2pmed.medical.care.visits import VisitSubject, find_danger, numbers, read_numbers
from p2pmed.medical.catalogue import Certainty, diagnosis_in, typed_diagnosis
from p2pmed.medical.catalogue.diagnoses import is_cause_of_death
from p2pmed.medical.clinic_time import clinic_today, local_time
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.parts import json_objects
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.patient.chart import (
    Chart,
    ChartItem,
    ChartItems,
    EndReason,
    OpenedChart,
    chart_origins,
    could_be_pregnant,
    items_named,
    medicine_of,
    medicines_named,
)
from p2pmed.medical.patient.importing import restricting_after
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.access.unlinkable_records import note_drafts
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.typed.resources import Demographics, PatientName
from p2pmed.medical.supply.medicines import CheckedMedicine, OverrideReason, SecondSigners, answered
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.episodes.context import EpisodesContext

NEWBORN_DAYS: Final = 28
"""So long a weight at birth that is a danger sign puts the child on the waiting list."""

Named: TypeAlias = Annotated[
    str, Says(help="the illness as named on the patient's chart, or part of the name", limit=400)
]
Why: TypeAlias = Annotated[str, Says(help="in your own words", limit=400)]


class Episodes:
    """``node.episodes``: end an illness, a medicine or a pregnancy."""

    def __init__(self, node: EpisodesContext) -> None:
        self._node = node

    @act(CARE, example="3f2a tuberculosis", words=formatters.ended, reads_to="show")
    async def cure(self, patient: Patient, illness: Named, *, at: When = None) -> EpisodeEnded:
        """Record that an illness is over."""
        opened, moment = await self._node.charts._open(patient), self._moment(at)
        problems, day = (await self._node.charts._build(opened)).problems.items, moment[:10]
        if at is not None:  # an acute illness may have lapsed since
            chart = await self._node.charts._build(opened, day=date.fromisoformat(day))
            then = chart.problems.items
            now = {each.record for each in problems}
            problems += tuple(each for each in then if each.record not in now and each.day <= day)
        found = items_named(problems, illness, lambda each: each.name.casefold())
        ends = {fhir.cured(patient, each, moment, found): each for each in found}
        written = RecordBatch(self._node, patient)
        await self._ending(written, opened, ends, lambda chart: chart.problems)
        return EpisodeEnded(receipt=(await written.write())[-1], ended=_names(found))

    @act(
        CARE,
        example="3f2a amlodipine --why 'swollen ankles'",
        words=formatters.ended,
        partly=True,
        reads_to="show",
    )
    async def stop(
        self, patient: Patient, medicine: Named, *, why: Why = "", at: When = None
    ) -> EpisodeEnded:
        """Record that a medicine is no longer taken, and cancel its prescriptions."""
        opened = await self._node.charts._open(patient)
        found, moment = await self._taken(opened, medicine), self._moment(at)
        written, ends = await self._stopping(patient, opened, found, moment, why.strip())
        return await self._stopped(written, opened, list(ends))

    @act(
        CARE,
        example="3f2a amlodipine 'Amlodipine 10 mg, 1 a day'",
        words=formatters.ended,
        reads_to="show",
    )
    async def change(
        self,
        patient: Patient,
        medicine: Named,
        to: Annotated[str, Says(help="what is taken instead, with its dose", limit=200)],
        *,
        why: Why = "",
        because: OverrideReason = "",
        second: SecondSigners = (),
    ) -> EpisodeEnded:
        """Stop a medicine, and record what is taken instead; nothing is handed out.

        Raises ``Against``, and stops nothing, until the new medicine's safety warnings are
        answered.
        """
        node, moment, to = self._node, self._moment(None), " ".join(to.split())
        opened = await node.charts._open(patient)
        found = await self._taken(opened, medicine)
        if not to or to in _names(found):
            raise Invalid.of("to", "name the new medicine, or its new dose")
        if any(each.resource.get("resourceType") == REQUEST for each in found):
            node.desk.require("prescription.issue")
        written, ends = await self._stopping(patient, opened, found, moment, why.strip())
        judged = await node.medicines.screen(patient, to, extra=list(ends))
        if not judged.passes(because, seconded=bool(second)):
            raise judged.refusal(because, seconded=bool(second))
        note = answered(judged, because.strip())
        note += node.medicines.seconded(second, judged) if judged.grave else ""
        product = node.medicines.resolver().product(to)
        is_same = medicine_of(found[0]) == medicine_of(replace(found[0], product=product))
        raw = fhir.taken(patient, product.concept(to), moment, note if judged.against else "")
        written.add(raw, about=found[0].record if is_same else b"")
        stopped = await self._stopped(written, opened, list(ends))
        return replace(stopped, takes=to, unchecked=judged.whole.unchecked)

    async def preview(self, patient: bytes, medicine: str, to: str) -> CheckedMedicine:
        """Run the medicine safety checks for a ``change``, without writing anything."""
        found = await self._taken(await self._node.charts._open(patient), medicine)
        stops = [fhir.stopped(patient, each, self._moment(None), "", found) for each in found]
        return await self._node.medicines.screen(patient, to, extra=stops)

    @act(
        CARE,
        example="3f2a 2027-03-04 --sex female --weight 3.1",
        words=formatters.born,
        partly=True,
        reads_to="show",
    )
    async def birth(
        self,
        mother: Patient,
        day: Annotated[Day, Says(help="the day of the birth")],
        *,
        name: Annotated[
            str, Says(seen_by="readers", help="the child's name, if already given", limit=80)
        ] = "",
        sex: Annotated[
            str, Says(help="the child's sex", choices={each: each for each in Demographics.GENDERS})
        ] = "unknown",
        weight: Annotated[str, Says(help="the weight at birth, such as 3100 g", limit=32)] = "",
        child: Annotated[Patient | None, Says(help="if the child is registered already")] = None,
    ) -> Born:
        """Record a birth: end the pregnancy, register the newborn, and link mother and child.

        Record twins one after the other, each with a name.
        """
        node, born = self._node, day_text(day)
        who, chart = await self._mother(mother, day, weight)
        if child is None:  # an elder child may still be linked
            _check_end(chart, day)
        kilograms = (
            {"weight": Decimal(round(newborn_grams(weight) * 100)) / 100_000}
            if weight.strip()
            else {}
        )
        weighed = read_numbers(kilograms, months=0, last={}, sure=True)
        hers = RecordBatch(node, mother)
        hers.add(fhir.outcome(mother, born, str(clinic_today(node))))
        await hers.check()  # the child is registered first
        name = await self._newborn(mother, chart, born, name.strip() or f"Baby of {who}", child)
        newborn = child or node.patients.new_pseudonym()
        hers.add(fhir.relative(mother, "child", newborn))  # refused before anything is written
        if child is None:
            names = (PatientName(text=name),)
            new = Demographics(patient=newborn, names=names, birth_date=born, gender=sex)
            await node.patients.register(new, another_person=True)
        own = RecordBatch(node, newborn)
        own.add(fhir.relative(newborn, "mother", mother))
        for _, raw in numbers(VisitSubject(patient=newborn, visit="", at=born), weighed):
            own.add(raw)
        note_saved_so_far(
            say("the child's registration"), say("record the birth again, and choose this child")
        )
        await own.write()
        note_saved_so_far(
            say("the child's record"),
            say("record the birth again, with this child and without the weight"),
        )
        receipt = (await hers.write())[0]
        is_new = node.desk.days.this_day() - day < NEWBORN_DAYS
        danger = find_danger((), weighed, months=0).words if is_new else ()
        if danger:
            note_saved_so_far(
                say("the birth"), say("examine the child now: there is a danger sign")
            )
            await node.visits.arrive(newborn, signs=danger)
        return Born(receipt=receipt, child=newborn, name=name, danger=danger)

    @act(
        CARE,
        example="3f2a 2027-03-04 miscarriage",
        words=formatters.ended,
        partly=True,
        reads_to="show",
    )
    async def loss(
        self,
        mother: Patient,
        day: Annotated[Day, Says(help="the day on which the pregnancy ended")],
        how: Annotated[Loss, Says(help="how the pregnancy ended")],
    ) -> EpisodeEnded:
        """Record that a pregnancy ended without a live birth."""
        _check_end((await self._mother(mother, day))[1], day)
        written = RecordBatch(self._node, mother)
        written.add(fhir.outcome(mother, day_text(day), str(clinic_today(self._node)), how))
        with restricting_after(self._node.desk, mother, written):
            receipt = (await written.write())[0]
            stay = await self._node.closing.close_pregnancies(mother, written.filed)
        return EpisodeEnded(receipt=receipt, ended=("Pregnancy",), still_read=stay)

    @act(CARE, example="3f2a Cholera", partly=True, reads_to="decide")
    async def death(
        self,
        patient: Patient,
        cause: Annotated[str, Says(help="the diagnosis, in words", limit=200)],
    ) -> Receipt:
        """Record what a patient died of; outbreak reports count deaths by this cause."""
        charts, written = self._node.charts, RecordBatch(self._node, patient)
        desk, opened = self._node.desk, await charts._open(patient)
        chart = await charts._build(opened)
        if not chart.died or not cause.strip():
            raise (Invalid if self._node.patients.is_known(patient) else NotFound)(
                say("record the death first, and then name its cause"),
                hint="`p2pmed patient correct --died`",
            )
        known = (
            diagnosis_in(chart.catalogue, e.resource)
            for e in chart.problems.items
            if e.name == cause
        )
        meant = next(known, typed_diagnosis(chart.catalogue, cause))
        day = day_text(await charts._lived_day(patient, None, or_last=True))
        written.add(fhir.cause_of_death(patient, day, meant, chart.catalogue))
        for record, members in opened.records:
            entry = desk.find(record) if is_cause_of_death(members) else None
            if entry is None or not clinic_of(desk).shares_place(entry.author):
                continue
            is_same = diagnosis_in(chart.catalogue, members).codes == meant.codes
            if is_same or meant.certainty is not Certainty.RULED_OUT:
                written.withdraw(record, entry.envelope.subject, reason="corrected")
        return (await written.write())[0]

    def _moment(self, at_ms: int | None) -> str:
        """As FHIR writes it; a day that was typed without an hour stays a day."""
        days, now = self._node.desk.days, self._node.desk.now_ms()
        text = local_time(at_ms or now)
        is_day = at_ms is not None and at_ms == days.begins_ms(days.begun(at_ms))
        return text[:10] if is_day else text

    async def _taken(self, opened: OpenedChart, text: str) -> list[ChartItem]:
        """What the patient takes, or may take despite an allergy or a guessed end."""
        medicines = (await self._node.charts._build(opened)).medicines
        return medicines_named(medicines, text)

    async def _stopping(
        self, patient: bytes, opened: OpenedChart, found: Sequence[ChartItem], moment: str, why: str
    ) -> tuple[RecordBatch, dict[bytes, ChartItem]]:
        """The submission that stops ``found``, and its stops. A reason that names a secret is
        written apart: whoever reads that the medicine is taken must also read its stop.
        """
        written = RecordBatch(self._node, patient)
        reason = fhir.why_stopped(patient, found[0], moment, why)
        if why and read_resource(reason).category in RESTRICTED_CATEGORIES:
            written.add(reason, about=found[0].record)
            why = ""
        ends = {fhir.stopped(patient, each, moment, why, found): each for each in found}
        return await self._ending(written, opened, ends, lambda chart: chart.medicines), ends

    async def _ending(
        self,
        written: RecordBatch,
        opened: OpenedChart,
        ends: dict[bytes, ChartItem],
        listed: Callable[[Chart], ChartItems],
    ) -> RecordBatch:
        """Add ``ends`` to ``written``: resources, each with an item that it ends."""
        for raw, item in ends.items():
            written.add(raw, about=item.record)
        await written.check()  # the chart ignores an end in the future
        after = listed(await self._node.charts._build(opened, unwritten=ends))
        left = (*after.items, *(each for each in after.past if each.ended is EndReason.ALLERGY))
        if {each.name for each in left} & {each.name for each in ends.values()}:
            hint = "compare the dates in `p2pmed chart show`"
            raise Conflict("the end date is before the date in the record", hint=hint)
        return written

    async def _stopped(
        self, written: RecordBatch, opened: OpenedChart, stops: Sequence[bytes]
    ) -> EpisodeEnded:
        """Write the ``stops``, and cancel the prescriptions of what they end."""
        before, after = [
            (await self._node.charts._build(opened, unwritten=e)).medicines for e in ((), stops)
        ]
        over = {each.record for each in before.past if each.ended is not EndReason.ALLERGY}
        ended = [e for e in after.past if e.ended is EndReason.RECORD and e.record not in over]
        node, due = self._node, self._to_cancel(opened, ended)
        prescribed = [each for each in due if each not in opened.quoted]  # a copy cancels nothing
        notes = []
        if prescribed:  # a pseudonym beside its cancellation would say whose it is
            owner = next(each.patient for each in opened.items if each.id == prescribed[0])
            notes = await note_drafts(node, owner, prescribed[0], written.filed)
        receipt = (await (node.submit_drafts(notes) if notes else written.write()))[-1]
        done = await self._cancel_all(due, prescribed)
        return EpisodeEnded(
            receipt=receipt,
            ended=_names(ended),
            cancelled=tuple(done[True]),
            still_open=tuple(done[False]),
        )

    async def _cancel_all(
        self, due: Sequence[bytes], readable: Sequence[bytes]
    ) -> dict[bool, list[str]]:
        """The numbers of the ``due`` prescriptions, by whether they were cancelled."""
        done: dict[bool, list[str]] = {True: [], False: []}
        for each in due:
            done[each in readable and await self._cancel(each)].append(number_of(each))
        return done

    def _to_cancel(self, opened: OpenedChart, ended: Sequence[ChartItem]) -> list[bytes]:
        """The open prescriptions of ended medicines, and expired ones of which a rest is owed."""
        state, today, order = (
            self._node.state(),
            self._node.desk.days.this_day(),
            chart_origins(opened).order,
        )
        facts = (
            prescription_facts(state, e)
            for e in dict.fromkeys(order.get(e.record, e.record) for e in ended)
        )
        owed = (each.id for each in facts if each.row and each.is_owed_late(today))
        return [*(each.record for each in ended if _is_open_prescription(each)), *owed]

    async def _cancel(self, prescription: bytes) -> bool:
        try:
            self._node.desk.require("prescription.cancel")
            answer = await self._node.prescriptions.cancel(prescription.hex(), "medicine-stopped")
        except P2pmedError:  # another place's, or not this role's: the answer names it
            return False
        return answer.receipt.verdict.applied

    async def _mother(self, mother: bytes, day: int, weight: str = "") -> tuple[str, Chart]:
        """Her name and chart. Raises ``Invalid`` if no pregnancy of hers can end on ``day``."""
        opened = await self._node.charts._open(mother)
        who = describe_person(opened.registration, clinic_today(self._node).isoformat())
        chart = await self._node.charts._build(opened)
        if opened.registration == b"{}":
            raise lookups.unreadable(self._node, mother)
        if not could_be_pregnant(who["gender"], chart.age):
            hint = "is it the right patient? Sex and birth date can be corrected"
            raise Invalid(
                "the recorded sex and age say that this patient cannot be pregnant", hint=hint
            )
        check_birth(who["birth_date"], day, hour="", weight=weight)
        return who["name"], chart

    async def _newborn(
        self, mother: bytes, chart: Chart, born: str, name: str, child: bytes | None
    ) -> str:
        """The child's name. Raises ``Invalid`` or ``Conflict`` if this birth is recorded already,
        or if a registered ``child`` cannot be hers.
        """
        node = self._node
        for other in (each.patient for each in chart.relatives if each.role == "child"):
            kin = describe_person(await node.people.details(other) or b"{}")
            if other == child or (not child and (kin["name"], kin["birth_date"]) == (name, born)):
                raise Conflict(
                    "this birth is recorded already", hint="for a twin, enter a different name"
                )
        if child is None:
            return name
        opened = await node.charts._open(child)
        who, hers = describe_person(opened.registration), node.linking.person(mother)
        relatives = (await node.charts._build(opened)).relatives
        mothers = {each.patient for each in relatives if each.role == "mother"}
        if child in (mother, *hers) or not born.startswith(who["birth_date"]):
            raise Invalid.of(
                "child", "that patient was born on another day", hint="compare the two dates"
            )
        if mothers - {mother, *hers}:
            raise Invalid.of("child", "this child's record names another mother")
        return who["name"]


def _check_end(chart: Chart, day: int) -> None:
    """Raises ``Conflict`` for a day before her last period: she would stay pregnant."""
    if chart.pregnancy.begun and day_text(day) < chart.pregnancy.begun.isoformat():
        hint = "compare the dates in `p2pmed chart show`"
        raise Conflict("the end date is before the date in the record", hint=hint)


def _is_open_prescription(item: ChartItem) -> bool:
    ours = {"system": SYSTEM, "value": item.record.hex()}
    is_active = (item.resource.get("resourceType"), resource_status(item.resource)) == (
        REQUEST,
        "active",
    )
    return is_active and ours in json_objects(item.resource.get("identifier"))


def _names(items: Sequence[ChartItem]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(each.name for each in items))
