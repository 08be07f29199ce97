"""``node.charts``: a patient's chart, from all that this device may open of the person."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from datetime import date, timedelta
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar, cast

from p2pmed.aio.threads import in_thread_if_many
from p2pmed.errors import Conflict
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.function import act, counts_as_operation
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import CARE, DISPENSING_ROLES
from p2pmed.functions.typed_lookups import day_text
from p2pmed.functions.wide_parameters import IdOrHex
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.catalogue import ConceptCatalogue
from p2pmed.medical.catalogue.medicines import MedicineCodes
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.json import json_members_of, parse_json
from p2pmed.medical.fhir.subject import names_own_patient
from p2pmed.medical.parts import delegate
from p2pmed.medical.patient.chart import (
    ALLERGY,
    MEDICATION_TYPES,
    WITHDRAWN_MARKS,
    Chart,
    ChartItem,
    ChartItems,
    ContraindicationReason,
    EndReason,
    FactState,
    SourceRecord,
    chart_of,
    formatters,
    newest_questions,
    spoken_age,
)
from p2pmed.medical.patient.chart.answers import (
    ChartFact,
    ChartLine,
    ChartList,
    NewestMatches,
    NewestRecord,
    PatientChart,
)
from p2pmed.medical.patient.chart.appointments import APPOINTMENT, ENDS_PREGNANCY, Writing
from p2pmed.medical.patient.chart.death_entry import death_source, other_place
from p2pmed.medical.patient.chart.medicines import bars, dose_text, product_of, with_other_parts
from p2pmed.medical.patient.chart.questions import ChartQuestions
from p2pmed.medical.patient.chart.quoted_entries import with_quoted
from p2pmed.medical.patient.chart.record_status import Standing
from p2pmed.medical.patient.chart.sources import (
    fhir_date_range,
    fhir_date_start,
    resource_moment_ms,
)
from p2pmed.medical.patient.chart.statuses import CHARTED, DATED, statuses_of, unlisted_standing
from p2pmed.medical.patient.chart.treatments import supply_days
from p2pmed.medical.patient.chart.writing_order import positions_of
from p2pmed.medical.patient.search import PAGE, earlier_namesakes
from p2pmed.medical.patient.timelines import Said, TimelineItem, said_of
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.closed_places import closed_places, is_at, is_taken_over
from p2pmed.medical.record.access.dates import check_dates
from p2pmed.medical.record.access.gap_cautions import note_asked
from p2pmed.medical.record.access.medicine_list import is_list_awaited, is_list_closed
from p2pmed.medical.record.access.people import People
from p2pmed.medical.record.access.refiled_categories import written_ms
from p2pmed.medical.record.access.visitor_records import must_be_known
from p2pmed.medical.record.attachments import attached_in
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.gap_interview import GapQuestion
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.medical.record.typed.record_types import require_declaration
from p2pmed.mesh.files import are_dropped
from p2pmed.request import changed_request
from p2pmed.sentences import say, say_as
from p2pmed.values import Redacted, field, replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart.context import ChartsContext

T = TypeVar("T")
QUICK: Final = ("Encounter", "Observation")
"""Types that cost a chart less than half of what an illness or a medicine does."""
FAR_DAYS: Final = 3_660
"""What still has its standing after ten years is taken to keep it."""
_GONE: Final = Standing("ended", "")


OF_FILES: Final = frozenset({"Media", "DocumentReference"})
"""The types of record that end when their files are deleted."""
_ENDED_BY_LEAVER: Final = say("marked as ended by a computer that has left the clinic")
_LEAVER_NOTES: Final = {
    TimelineMark.FROM_LEAVER: say("from a computer that has left the clinic"),
    TimelineMark.CHANGE_WAITS: say("a change needs an administrator's decision"),
}


class OpenedChart(Redacted, kw_only=True):
    """A person's record, opened once: all that a chart is made of."""

    registration: bytes
    """The FHIR Patient; an empty object if it is closed here."""
    died: str
    items: tuple[TimelineItem, ...]
    said: Said
    """By record that is open here: what it says, and its members."""
    missing: int = 0
    """Entries that are damaged on this device or out of reach, and not among ``items``."""
    awaited: bool = False
    """Whether entries may not have come to this village, or may be lost in a gap."""
    has_closed_medicines: bool = False
    """Whether she may have prescriptions under a key that this reader lacks."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""
    erased: bool = False
    """Whether the registration that was asked for was erased."""
    earlier_namesakes: tuple[bytes, ...] = ()
    """Registrations that may be hers, and had not come when this one was made."""
    own_devices: frozenset[bytes] = frozenset()
    """Those of the items' authors that belong to this facility."""
    quoted: Mapping[bytes, str] = field(default_factory=dict)
    """The ``items`` that only a referral's letter has brought, each with its source in words."""

    @property
    def is_partial(self) -> bool:
        """Whether entries are damaged, out of reach or awaited: they may overrule the others."""
        return bool(self.missing or self.earlier_namesakes) or self.awaited

    @property
    def closed(self) -> bool:
        """Whether this reader lacks something: no list may then say that there is none."""
        return self.is_partial or self.has_closed

    @property
    def has_unread(self) -> bool:
        """As ``closed``, but for a gap: what is lost is not closed to anybody."""
        is_elsewhere = self.awaited and not self.as_of.is_set_by_gap
        return bool(self.missing) or self.has_closed or is_elsewhere

    @property
    def has_closed(self) -> bool:
        """Whether something is closed to this reader."""
        return any(
            TimelineMark.ERASED not in each.marks for each in self.items if each.resource is None
        )

    @property
    def has_waiting_change(self) -> bool:
        """Whether a change by a laptop that has left waits for an administrator."""
        return any(TimelineMark.CHANGE_WAITS in each.marks for each in self.items)

    @property
    def leaver_notes(self) -> dict[bytes, str]:
        """By record, in words: it is from a laptop that has left, or its change by one waits."""
        marked = ((each.id, mark) for each in self.items for mark in each.marks)
        return {record: _LEAVER_NOTES[mark] for record, mark in marked if mark in _LEAVER_NOTES}

    @property
    def unrestricted(self) -> frozenset[bytes]:
        """The ids of the entries that papers and lists may name; any other counts as restricted."""
        return frozenset(each.id for each in self.items if not each.is_restricted)

    @property
    def records(self) -> list[SourceRecord]:
        """Those that stand. A leaver's ``Task`` does not: it would end an alarm."""
        members = self.said.members
        current = (
            each.id
            for each in self.items
            if WITHDRAWN_MARKS.isdisjoint(each.marks)
            and not (each.kind == "Task" and TimelineMark.FROM_LEAVER in each.marks)
        )
        return [(record, members[record]) for record in current if record in members]


def _death_records(registered: Iterable[TimelineItem], source: Entry | None) -> tuple[bytes, ...]:
    """The versions of her details, and the answer to a referral that records her death."""
    records = [each.id for each in registered]
    if source is not None and source.id not in records:
        records.append(source.id)
    return tuple(records)


class Charts:
    """``node.charts``: a patient's current chart, such as illnesses, allergies and medicines."""

    def __init__(self, node: ChartsContext) -> None:
        self._node = node
        self._questions = ChartQuestions(node)

    find = delegate("_questions", ChartQuestions.find)
    latest = delegate("_questions", ChartQuestions.latest)
    _records_with = delegate("_questions", ChartQuestions.records_with)
    _appointments = delegate("_questions", ChartQuestions.appointments)

    @counts_as_operation("find")
    async def find_newest[T](
        self,
        record_type: type[T],
        where: Mapping[str, object] | None = None,
        *,
        limit: int = PAGE,
        cursor: str = "",
    ) -> NewestMatches[T]:
        """List the patients whose newest record of your own type has all the values in ``where``.

        ``where`` maps field names to values; a list matches if it holds the value. A record that
        lacks a field matches no value of it. Without ``where``, all who have such a record match.
        """
        return await newest_questions.find(self._node, record_type, where, limit, cursor)

    @counts_as_operation("latest")
    async def newest[T](self, patient: IdOrHex, record_type: type[T]) -> NewestRecord[T]:
        """Return a patient's newest record of one of your own types, ignoring withdrawn ones."""
        declared = require_declaration(record_type)
        return newest_questions.of_patient(await self._open(patient), declared)

    @act(CARE, example="3f2a", words=formatters.chart, reads=True, partly=True, reads_to="show")
    async def show(self, patient: Patient) -> PatientChart:
        """Show a patient's current chart.

        The chart has the sections ``must_not_have`` (such as allergies), ``problems`` and
        ``medicines``. An empty section means "none" only if its ``state`` is ``none``. Raises
        ``NotFound`` for an unknown patient.

        Example::

            chart = await node.charts.show(patient)
            medicines = [line.text for line in chart.medicines.lines]
        """
        return await self._shown(patient, await self._open(patient))

    async def _record_statuses(
        self, opened: OpenedChart, day: date | None = None
    ) -> dict[bytes, Standing]:
        """Whether each open record holds today, or on ``day``. One that was corrected or withdrawn
        has ended.
        """
        return await self._statuses_in(await self._build(opened, day=day), opened)

    async def _statuses_in(self, chart: Chart, opened: OpenedChart) -> dict[bytes, Standing]:
        """Internal: the same by a chart that was built of ``opened``."""
        records = opened.records
        found = await in_thread_if_many(
            len(records), statuses_of, chart, records, self._writings(opened)
        )
        return dict.fromkeys(opened.said.members, _GONE) | found

    def _writings(self, opened: OpenedChart) -> dict[bytes, Writing]:
        """Internal: where and when the records were written that decide about appointments."""
        node, members = self._node, opened.said.members
        if not any(each.kind == APPOINTMENT for each in opened.items):
            return {}
        state, closed = node.state(), closed_places(node.state())
        is_heir = is_taken_over(state, node.opener, opened.items[0].patient, closed)

        def place(item: TimelineItem) -> str:
            if not names_own_patient(members[item.id]):  # it came in a file of another system
                return "/"
            is_own = item.author in opened.own_devices
            is_own |= is_heir and is_at(state, item.author, closed)
            return "" if is_own else node.desk.describe(item.author).place or "/"

        return {
            e.id: Writing(place(e), (e.supersedes and written_ms(node, e.id)) or e.recorded_ms)
            for e in opened.items
            if e.id in members and self._decides_appointments(e)
        }

    def _decides_appointments(self, item: TimelineItem) -> bool:
        """Not a hospital's booking, which names nobody: the ledger follows that itself."""
        entry = self._node.find(item.id) if item.kind == APPOINTMENT else None
        is_record = entry is not None and entry.kind not in self._node.timelines.apart.nameless
        return is_record or item.kind in ("Encounter", "Task", *ENDS_PREGNANCY)

    async def _next_change(
        self, opened: OpenedChart, now: Mapping[bytes, Standing], chart: Chart | None = None
    ) -> date | None:
        """Internal: the first day on which today's standings may be others; ``None`` for never."""
        if DATED.isdisjoint(each.kind for each in opened.items):
            return None
        same, other = clinic_today(self._node), clinic_today(self._node) + timedelta(FAR_DAYS)
        medicines = (chart or await self._build(opened)).medicines.items
        if (last := await self._record_statuses(opened, other)) == now:
            return None
        named = [*(e.day for e in (*now.values(), *last.values())), *(e.until for e in medicines)]
        other = min([other, *(day for day in map(fhir_date_start, named) if day and day > same)])
        probe = other - timedelta(1)  # nearly always the records name the day; else it is bisected
        while probe > same:
            if await self._record_statuses(opened, probe) == now:
                same = probe
            else:
                other = probe
            probe = same + (other - same) // 2
        return other

    async def _with_statuses(
        self, patient: bytes, items: Sequence[TimelineItem], *, is_whole: bool = False
    ) -> list[TimelineItem]:
        """Internal: a patient's ``items``, each with its ``standing`` if it is open here.

        They are her ``is_whole`` timeline with links and bundles, or else that is read for upkeep.
        """
        found = dict[bytes, Standing]()
        if any(map(needs_chart, items)):
            with reads_to("select"):
                whole = items if is_whole else await self._timeline(patient)
                found = await self._record_statuses(await self._open_items(patient, whole))
        day = clinic_today(self._node)
        return [
            replace(each, standing=status_today(self._node.state(), each, day, found))
            async for each in self._node.desk.paced(items)
        ]

    async def _timeline(self, patient: bytes) -> list[TimelineItem]:
        return await self._node.timelines.held_items(patient, person=True, bundles=True)

    async def _open_for_view(self, patient: bytes, *, is_announced: bool = True) -> OpenedChart:
        """Internal: a person's record for a view, which has announced that of ``patient``."""
        node = self._node
        is_alone = linked_pseudonyms(node.state(), patient) == (patient,)
        # What a forked log has beside the others was not announced.
        is_announced &= is_alone and not any(log_key.frozen for log_key in node.desk.logs)
        purpose = None if is_announced else Purpose.UPKEEP
        items = await node.timelines.held_items(patient, person=True, bundles=True, purpose=purpose)
        opened = await self._open_items(patient, items)
        return replace(opened, awaited=opened.awaited and is_list_awaited(node, patient))  # undated

    async def _open_items(self, patient: bytes, items: Sequence[TimelineItem]) -> OpenedChart:
        """Internal: as ``open``, from a person's whole timeline alone, for standings."""
        node, raws = self._node, {each.id: each.resource for each in items}
        await node.codes.current()
        details = {
            name: await node.people.assembled(name, raws, brief=True)
            for name in linked_pseudonyms(node.state(), patient)
        }
        known = [e or await node.people.with_reported_death(n, None) for n, e in details.items()]
        died = max((describe_person(each or b"{}")["died"] for each in known), key=len)
        return await self._opened(patient, items, details[patient] or b"{}", died)

    async def _opened(
        self, patient: bytes, items: Sequence[TimelineItem], registration: bytes, died: str
    ) -> OpenedChart:
        node, authors = self._node, {each.author for each in items}
        return OpenedChart(
            registration=registration,
            died=died,
            items=tuple(items),
            said=await said_of(node, items, clinic_today(node).isoformat()),
            missing=node.timelines.missing(patient),
            awaited=node.timelines.is_awaited(patient, items),
            has_closed_medicines=is_list_closed(node, patient),
            as_of=node.timelines.as_of(patient),
            erased=is_erased(node.state(), patient),
            own_devices=frozenset(filter(clinic_of(node.desk).shares_place, authors)),
        )

    async def _shown(self, patient: bytes, opened: OpenedChart) -> PatientChart:
        """Internal: what ``show`` answers, of a record that is open already."""
        day = clinic_today(self._node)
        who, chart = (
            describe_person(opened.registration, day.isoformat()),
            await self._build(opened),
        )
        age, pregnancy, weight = chart.age, chart.pregnancy, chart.weight
        registered = (
            i for i in opened.items if i.kind == "Patient" and WITHDRAWN_MARKS.isdisjoint(i.marks)
        )
        death = FactState.KNOWN if opened.died else chart.death
        source = await death_source(self._node, patient, opened.items) if opened.died else None
        shown = PatientChart(
            has_waiting_change=opened.has_waiting_change,
            patient=patient,
            name=who["name"],
            gender=who["gender"],
            birth_date=who["birth_date"],
            months=(age.youngest, age.oldest) if age.is_known else None,
            age=None if opened.died else spoken_age(who["birth_date"], day),
            died=opened.died,
            death=ChartFact(state=death, records=_death_records(registered, source)),
            death_recorded_at=other_place(self._node, source),
            pregnancy=ChartFact(state=pregnancy.state, records=pregnancy.records),
            weeks=pregnancy.weeks,
            weeks_after=(day - pregnancy.ended).days // 7 if pregnancy.ended else None,
            ask_outcome=pregnancy.ask_outcome,
            due=pregnancy.due.isoformat() if pregnancy.due else "",
            overdue=pregnancy.is_overdue,
            outcome=pregnancy.outcome or ("unknown" if pregnancy.ended else ""),
            weight=ChartFact(state=weight.state, records=weight.records),
            grams=round(weight.grams) if weight.grams else None,
            weighed=weight.day,
            weigh_again=weight.again,
            must_not_have=_list(chart.must_not_have, opened),
            problems=_list(chart.problems, opened),
            medicines=_list(chart.medicines, opened, taken=True),
            relatives=chart.relatives,
            closed=opened.has_closed,
            missing=opened.missing,
            awaited=opened.awaited,
            has_closed_medicines=opened.has_closed_medicines,
            as_of=opened.as_of,
            erased=opened.erased,
            has_closed_correction=self._node.people.has_closed_correction(patient),
            earlier_namesakes=opened.earlier_namesakes,
        )
        return shown if shown.closed or shown.missing else _with_nothing_closed(shown)

    @act(DISPENSING_ROLES, example="3f2a", does="Save")
    async def asked(self, patient: Patient) -> Receipt:
        """Record that the patient was asked, and all her allergies and medicines are listed.

        This ends the caution that a lost or restored computer has left on her chart.
        """
        self._node.opener.ring(patient)  # only who reads her chart can compare it
        if (receipt := await note_asked(self._node, patient, *GapQuestion)) is None:
            raise Conflict("this record has no open question about missing entries", code="no-gap")
        return receipt

    async def read(
        self, patient: bytes, *, day: date | None = None, unwritten: Iterable[bytes] = ()
    ) -> Chart:
        """Return a patient's chart as it stands today, or on ``day``, as Python objects.

        ``unwritten`` has the same meaning as in ``of``.
        """
        opened = await self._open(patient)
        must_be_known(self._node, patient)
        return await self._build(opened, day=day, unwritten=unwritten)

    async def _open(
        self, patient: bytes, items: Sequence[TimelineItem] | None = None, *, is_whole: bool = False
    ) -> OpenedChart:
        """Decrypt the records of all linked registrations of a person, and write the audit entry.

        ``items``: their timeline with bundles, if the caller has opened it already. What referrals'
        letters quote is added to it only if it ``is_whole``.
        """
        node = self._node
        await node.codes.current()  # ``of`` cannot wait for it
        earlier = await earlier_namesakes(node, patient)
        with node.reader.once():
            if items is None:
                items, is_whole = await self._timeline(patient), True
            items, quoted = await with_quoted(node, patient, items) if is_whole else (items, {})
            registration, died = await node.people.details_and_death(patient)
            opened = await self._opened(patient, items, registration or b"{}", died)
        return replace(opened, earlier_namesakes=earlier, quoted=quoted)

    def _of(
        self, opened: OpenedChart, *, day: date | None = None, unwritten: Iterable[bytes] = ()
    ) -> Chart:
        """Build a patient's chart from a decrypted record, plus FHIR resources that are not saved
        yet.
        """
        return _chart(*self._parts(opened, day, unwritten))

    async def _build(
        self, opened: OpenedChart, *, day: date | None = None, unwritten: Iterable[bytes] = ()
    ) -> Chart:
        """Build a chart as ``of`` does, without blocking other tasks if the record is long."""
        day, new = day or clinic_today(self._node), tuple(unwritten)

        async def make() -> Chart:
            return await in_thread_if_many(
                weighted_count(opened.items), _chart, *self._parts(opened, day, new)
            )

        return await self._derive(opened, "chart with more" if new else "chart", (day, new), make)

    async def _derive(
        self, opened: OpenedChart, name: str, key: object, make: Callable[[], Awaitable[T]]
    ) -> T:
        """Internal: what ``make`` gives, kept under ``name`` for as long as the timeline is.

        It may depend on ``opened``, the catalogue, the ledger's state and ``key``, must read no
        record, and is shared: it must be frozen, but for the records' members (see ``said_of``).
        """
        slot = self._slot(opened, name, key)
        if not slot:
            slot.append(await make())
        return cast("T", slot[0])

    def _derive_now(self, opened: OpenedChart, name: str, key: object, make: Callable[[], T]) -> T:
        """Internal: as ``_derive``, for work that is short."""
        if not (slot := self._slot(opened, name, key)):
            slot.append(make())
        return cast("T", slot[0])

    def _slot(self, opened: OpenedChart, name: str, key: object) -> list[object]:
        """The list that has the kept value; it is empty if there is none that still holds."""
        derived, catalogue = self._node.timelines.kept.derived(opened.items), self._node.codes
        facts = opened.registration, opened.died, opened.missing, opened.awaited, opened.erased
        key = (
            key,
            facts,
            opened.as_of.is_set_by_gap,
            opened.has_closed_medicines,
            opened.earlier_namesakes,
            catalogue.catalogue(),
        )
        said, held, slot = derived.get(name, (None, None, []))
        if said is not opened.said or held != key:
            derived[name] = opened.said, key, (slot := [])
        return cast("list[object]", slot)

    def _parts(
        self, opened: OpenedChart, day: date | None, unwritten: Iterable[bytes]
    ) -> tuple[OpenedChart, date, Sequence[bytes], MedicineCodes | None, ConceptCatalogue]:
        """All that a chart is made of. The list of medicines is read only where it is needed."""
        node, new = self._node, tuple(unwritten)
        kinds = (members.get("resourceType") for members in opened.said.members.values())
        is_needed = new or any(each in MEDICATION_TYPES or each == ALLERGY for each in kinds)
        codes = node.hooks.resolver() if is_needed else None
        return opened, day or clinic_today(node), new, codes, node.codes.catalogue()

    async def _missing_from(
        self, opened: OpenedChart, shown: Iterable[TimelineItem]
    ) -> tuple[str, ...]:
        """The names of current medicines and allergies that are not among the ``shown`` items."""
        chart, kept = await self._build(opened), {each.id for each in shown}
        vital = (*chart.medicines.items, *chart.must_not_have.items)
        return tuple(dict.fromkeys(each.name for each in vital if each.record not in kept))

    def _bars(self, barred: ChartItem, medicine: ChartItem) -> bool:
        """Whether an allergy or other contraindication rules out a medicine, by its substances or
        drug group.
        """
        codes = self._node.hooks.resolver()
        return bars(product_of(barred, codes), product_of(medicine, codes))

    @property
    def _people(self) -> People:
        return self._node.people

    _died = delegate("_people", People.died)
    _deaths = delegate("_people", People.deaths)

    async def _lived_day(self, patient: bytes, day: int | None, *, or_last: bool = False) -> int:
        """The day of an entry: ``day``, else today. Raises ``Conflict`` outside the life.

        With ``or_last`` the entry may be about the death, and its day is the default.
        """
        now, died = self._node.desk.days.this_day(), await self._died(patient, unnamed=True)
        if day is not None:
            await check_dates(self._node, [("day", day_text(day))], patient)
        last = now if or_last or not died else now - 1
        if days := fhir_date_range(died):
            last = min(now, (days[1] - DAY_ZERO).days)
        if day is None and (or_last or not died):
            return last
        if day is None or day > last:
            raise Conflict(
                "the record says that this patient had died by that date",
                hint="if this happened earlier, enter the date",
                code="patient-died",
            )
        return day


def _has_only_deleted(state: Readable, item: TimelineItem) -> bool:
    links = [each.link for each in attached_in(item.resource or b"")]
    return bool(links) and all(are_dropped(state, each.layout.files) for each in links)


def needs_chart(item: TimelineItem) -> bool:
    """Whether the standing of a record depends on other records."""
    return item.kind in CHARTED and WITHDRAWN_MARKS.isdisjoint(item.marks)


def status_today(
    state: Readable, item: TimelineItem, day: date, charted: Mapping[bytes, Standing]
) -> Standing | None:
    """A record's standing: as ``charted``, or by its marks and words; ``None`` if it is closed."""
    if (
        item.kind in OF_FILES
        and WITHDRAWN_MARKS.isdisjoint(item.marks)
        and _has_only_deleted(state, item)
    ):
        return Standing("ended", "")
    if item.id in charted:
        return charted[item.id]
    if not item.resource or "/" in item.kind:
        return None
    if not WITHDRAWN_MARKS.isdisjoint(item.marks):
        return _GONE
    return unlisted_standing(json_members_of(item.resource), day)


def weighted_count(items: Sequence[TimelineItem]) -> int:
    """For ``by_count``, of a pass such as making a chart: a record of a ``QUICK`` type is half."""
    return len(items) - sum(each.kind in QUICK for each in items) // 2


def _chart(
    opened: OpenedChart,
    day: date,
    unwritten: Iterable[bytes],
    codes: MedicineCodes | None,
    catalogue: ConceptCatalogue,
) -> Chart:
    person = parse_json(opened.registration, "Patient")
    records = [*opened.records, *((b"", parse_json(raw, "record")) for raw in unwritten)]
    make = partial(
        chart_of,
        person,
        today=day,
        closed=opened.has_closed,
        partial=opened.is_partial,
        died=opened.died,
        codes=codes,
        catalogue=catalogue,
    )
    with changed_request(positions=positions_of(opened.items, opened.said.members)):
        chart = _despite_leavers(make, records, opened)
    chart = replace(chart, has_waiting_change=opened.has_waiting_change)
    chart = replace(chart, has_earlier_namesake=bool(opened.earlier_namesakes))
    chart = _with_closed_medicines(chart, opened)
    if opened.missing or not opened.awaited:
        return chart
    has_gap = opened.as_of.is_set_by_gap
    # No news will close a gap, so its caution stands beside what her registration says.
    if has_gap and person and not (chart.died or opened.earlier_namesakes):
        chart = replace(chart, death=FactState.NONE)
    return replace(chart, is_only_awaited=True, has_gap=has_gap)


def _despite_leavers(
    make: Callable[[list[SourceRecord]], Chart], records: list[SourceRecord], opened: OpenedChart
) -> Chart:
    left = {each.id for each in opened.items if TimelineMark.FROM_LEAVER in each.marks}
    if not left:
        return make(records)
    return _with_warnings(make(records), make([each for each in records if each[0] not in left]))


def _with_warnings(chart: Chart, own: Chart) -> Chart:
    """A chart whose entries from laptops that have left clear nothing of the clinic's ``own``."""
    barred, shown = chart.must_not_have, {each.record for each in chart.must_not_have.items}
    if cleared := [each for each in own.must_not_have.items if each.record not in shown]:
        past = tuple(e for e in barred.past if all(e.record != one.record for one in cleared))
        items = (*barred.items, *cleared)
        barred = replace(barred, state=own.must_not_have.state, items=items, past=past)
    elif barred.denials and not barred.overruled:  # an overruled one clears nothing
        state = barred.state if barred.items else own.must_not_have.state
        barred = replace(barred, state=state, denials=own.must_not_have.denials)
    is_pregnant = own.pregnancy.is_likely and not chart.pregnancy.is_likely
    pregnancy = own.pregnancy if is_pregnant else chart.pregnancy
    return replace(
        chart,
        must_not_have=barred,
        pregnancy=pregnancy,
        problems=_still_held(chart.problems, own.problems),
        medicines=_still_held(chart.medicines, own.medicines),
        without_leavers=own,
    )


def _still_held(listed: ChartItems, own: ChartItems) -> ChartItems:
    """A list with the illnesses or medicines that only a laptop which has left says are over."""
    ended = {each.record for each in listed.past if each.ended is EndReason.RECORD}
    held = [replace(each, is_ended_by_leaver=True) for each in own.items if each.record in ended]
    if not held:
        return listed
    names = {each.record for each in held}
    past = tuple(each for each in listed.past if each.record not in names)
    return replace(listed, state=own.state, items=(*listed.items, *held), past=past)


def _with_closed_medicines(chart: Chart, opened: OpenedChart) -> Chart:
    if not opened.has_closed_medicines:
        return chart
    medicines = chart.medicines
    medicines = medicines if medicines.items else replace(medicines, state=FactState.CLOSED)
    return replace(chart, has_closed_medicines=True, medicines=medicines)


def _with_nothing_closed(chart: PatientChart) -> PatientChart:
    """What only old news leaves open is unknown: no key would help."""
    for name in chart.__struct_fields__:
        if name == "medicines" and chart.has_closed_medicines:
            continue
        if isinstance(fact := getattr(chart, name), ChartFact) and fact.state is FactState.CLOSED:
            chart = replace(chart, **{name: replace(fact, state=FactState.UNKNOWN)})
    return chart


def _list(found: ChartItems, opened: OpenedChart, *, taken: bool = False) -> ChartList:
    return ChartList(
        state=found.state,
        lines=_lines(found.items, opened, taken=taken),
        stopped=_lines(
            (each for each in found.past if each.ended is EndReason.ALLERGY), opened, taken=taken
        ),
        records=tuple(each.record for each in found.denials),
    )


def _lines(
    items: Iterable[ChartItem], opened: OpenedChart, *, taken: bool
) -> tuple[ChartLine, ...]:
    """Each thing once. Another reaction, or another dose of what is ``taken``, has its own line."""
    same: dict[tuple[str, str], list[ChartItem]] = {}
    public, sources = opened.unrestricted, {**opened.leaver_notes, **opened.quoted}
    for item in items:
        how = dose_text(item.resource) if taken else resource_description(item.resource).line()
        same.setdefault((item.name.casefold(), how), []).append(item)
    return tuple(
        ChartLine(
            state=FactState.KNOWN
            if any(e.state is FactState.KNOWN for e in some)
            else some[0].state,
            text=_sourced(with_other_parts(_shown_of(some), some), sources),
            day=some[0].day,
            until=some[0].until,
            ran_out=some[0].ran_out,
            restricted=some[0].record not in public,
            records=tuple(each.record for each in some),
        )
        for some in same.values()
    )


def _shown_of(same: Sequence[ChartItem]) -> ChartItem:
    """The newest of one line's items; of one moment the longest supply, whatever their ids."""
    when = (
        [(each.day, resource_moment_ms(each.resource)) for each in same] if same[1:] else [("", 0)]
    )
    tied = [each for each, own in zip(same, when, strict=True) if own == when[0]]
    return (
        max(tied, key=lambda e: (supply_days(e.resource) or 0, _text(e))) if tied[1:] else tied[0]
    )


def _sourced(item: ChartItem, sources: Mapping[bytes, str]) -> str:
    source = _ENDED_BY_LEAVER if item.is_ended_by_leaver else sources.get(item.record)
    return say("{0} ({1})", _text(item), source) if source else _text(item)


def _text(item: ChartItem) -> str:
    """A reaction that came by import does not name its medicine in its own words."""
    line = resource_description(item.resource).shown()
    is_unnamed = item.ground is ContraindicationReason.REACTION and item.name not in line
    return say("{0}: {1}", say_as("medicine", item.name), line) if is_unnamed else line
