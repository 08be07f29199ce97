"""``node.pathways``: care pathways that are loaded, and the patients who are on one.

Rule: that a patient is on a pathway is a CarePlan in the record, and why a step was not done is a
Procedure that says so. Both are FHIR, and read by everybody who may read the record.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, timedelta
from functools import cache
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

from p2pmed.aio.threads import in_thread_if_many
from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.answers import Written
from p2pmed.functions.argument_types import Day, Patient
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.desk import Rows
from p2pmed.functions.function import Says, act
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, CARE
from p2pmed.functions.typed_lookups import day_text
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.pathways import formatters
from p2pmed.medical.care.pathways.answers import (
    AllPathways,
    Begun,
    Deviating,
    Deviations,
    Due,
    DuePerson,
    Followed,
    Pathway,
    PossibleMember,
    ProgrammeList,
    Programmes,
    Progress,
)
from p2pmed.medical.care.pathways.candidates import MENTIONS, candidates
from p2pmed.medical.care.pathways.pathway_comparison import Done, compare, done_of
from p2pmed.medical.care.pathways.plan import Plan, Programme, Step, read_plan
from p2pmed.medical.care.pathways.programmes import Resident, belongs, counts_of, due_of, lives_here
from p2pmed.medical.care.pathways.residents import (
    RESIDENTS,
    Stored,
    people_in,
    resident_of,
    stored_rows,
)
from p2pmed.medical.care.terminology import (
    FILE_BYTES_MAX,
    Resource,
    find_work,
    loaded_terminologies,
    open_package,
    put,
    remove,
    work_bytes,
)
from p2pmed.medical.countries import country_of, resources_of
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.rest.questions import Question
from p2pmed.medical.fhir.rest.search_parser import parse_search_pairs
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.typed.fields import patient_reference, record_named
from p2pmed.sentences import say
from p2pmed.system.paths import basename
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.pathways.context import PathwaysContext
    from p2pmed.medical.patient.chart import OpenedChart
    from p2pmed.medical.patient.timelines import TimelineItem

FROM_PERIOD: Final = {"coding": [{"system": "urn:p2pmed:pathway", "code": "from-last-period"}]}
PLAN: Final = "PlanDefinition"
LISTED: Final = 50
PATIENCE_S: Final = 5.0

PathwayName: TypeAlias = Annotated[str, Says(help="the pathway's title or URL")]


@cache
def _shipped(country: str) -> dict[str, Plan]:
    """The pathways in a country's folder, by their address."""
    plans = (read_plan(raw, name) for name, raw in resources_of(country, "pathways").items())
    return {each.url: each for each in plans}


class Pathways:
    """``node.pathways``: load care pathways, and compare a patient's care with them."""

    def __init__(self, node: PathwaysContext) -> None:
        self._node = node
        self._counted = 0, 0
        """The hash of what ``count_due`` last counted from, and its result."""

    # --- which there are ----------------------------------------------------------------------

    @act(ADMIN_ROLES, example="/media/stick/diabetes.json", words=formatters.listed, does="Save")
    async def load(
        self, file: Annotated[str, Says(help="a PlanDefinition, or a FHIR package", form="path")]
    ) -> AllPathways:
        """Load care pathways from a file.

        The result lists unsupported features of a pathway.
        """
        desk, name = self._node.desk, basename(file)
        whole = await desk.file(file, FILE_BYTES_MAX)
        package = await desk.by_size(work_bytes(whole), open_package, whole, name)
        found = [(inner, raw) for kind, inner, raw in package.resources if kind == PLAN]
        if not found:
            raise Invalid(say("{0}: no PlanDefinition is in it", name))
        read = ((read_plan(raw, inner), raw) for inner, raw in found)
        plans: tuple[tuple[Plan, bytes], ...] = await desk.by_size(work_bytes(whole), tuple, read)
        now = self._node.desk.now_ms()

        def write(rows: Rows) -> None:
            for plan, raw in plans:
                head = Resource(
                    resource_type=PLAN, url=plan.url, version=plan.version, title=plan.title
                )
                put(rows, head, raw, package=package.name, now_ms=now)

        await self._node.desk.library.write(write)
        others = package.left + len(package.resources) - len(plans)
        return AllPathways(tuple(_pathway_answer(plan) for plan, _ in plans), others)

    @act(ALL_STAFF, name="list", words=formatters.listed)
    async def all(self) -> AllPathways:
        """Care pathways that are loaded, and those of the place's country."""
        return AllPathways(tuple(map(_pathway_answer, await self._loaded())))

    @act(ADMIN_ROLES, example="'Diabetes, first year'", words=formatters.listed, deletes=True)
    async def remove(self, pathway: PathwayName) -> AllPathways:
        """Remove a pathway; patients' records are not changed."""
        await self._node.desk.library.write(
            lambda rows: remove(rows, find_work(rows, PLAN, pathway))
        )
        return await self.all()

    async def _loaded(self) -> list[Plan]:
        found = await self._node.desk.library.read(
            lambda rows: tuple(loaded_terminologies(rows, f"type = '{PLAN}' AND newest"))
        )
        loaded = [read_plan(work.body.encode(), work.called) for work in found]
        shipped = _shipped(country_of(self._node.desk).code)
        return list((shipped | {each.url: each for each in loaded}).values())

    async def _plan(self, name: str) -> Plan:
        """One that patients are put on. Raises ``Invalid`` or ``NotFound``."""
        if any(_is_called(each, name) for each in await self.programmes()):
            raise Invalid(
                "all patients who qualify are already on this pathway", hint="`p2pmed pathways due`"
            )
        work = await self._node.desk.library.read(lambda rows: find_work(rows, PLAN, name))
        return read_plan(work.body.encode(), work.called)

    # --- programmes ---------------------------------------------------------------------------

    async def programmes(self) -> list[Programme]:
        """The pathways that hold for everybody of an age or with an illness."""
        return [each.programme for each in await self._loaded() if each.programme]

    @act(CARE, words=formatters.due, reads=True, reads_to="list")
    async def due(
        self,
        *,
        pathway: Annotated[
            str, Says(help="list only the patients of this programme: its title or URL")
        ] = "",
        on: Annotated[
            Day | None, Says(help="count up to an earlier day, such as the last day of a year")
        ] = None,
        limit: Annotated[int, Says(help="how many people to list for each programme")] = LISTED,
    ) -> Programmes:
        """List who is due for a programme's follow-up form, with the year's totals.

        A programme is a pathway for everybody of an age or with an illness.
        """
        node, every = self._node, await self.programmes()
        if pathway and not any(_is_called(each, pathway) for each in every):
            raise NotFound(
                say("no programme is called {0}", pathway[:200]), hint="`p2pmed pathways list`"
            )
        day = DAY_ZERO + timedelta(node.desk.days.this_day() if on is None else on)
        unread = await node.views.refresh(RESIDENTS, patience_s=PATIENCE_S) if every else 0
        known = await people_in(node, await self._stored(every), day) if every else {}
        people = {name: who for name, who in known.items() if lives_here(who, every, day)}
        others = [who for name, who in known.items() if name not in people]
        lists = []
        for each in every:
            most = max(limit, 0) if not pathway or _is_called(each, pathway) else 0
            lists.append(await self._list(each, people, others, day, most))
        closed = node.views.closed(RESIDENTS, ours=True) if every else 0
        return Programmes(day=str(day), programmes=tuple(lists), closed=closed, unread=unread)

    async def _stored(self, every: Sequence[Programme]) -> Stored:
        return stored_rows(self._node, _codes(every))

    async def count_due(self) -> int:
        """How many people need a programme's form today; 0 while records are still being read."""
        node, every = self._node, await self.programmes()
        if not every or await node.views.refresh(RESIDENTS, patience_s=0.1):
            return 0
        day = DAY_ZERO + timedelta(node.desk.days.this_day())
        stored = await self._stored(every)
        mark = hash((day, repr(every), stored, await node.codes.current()))
        if mark != self._counted[0]:
            people = [*(await people_in(node, stored, day)).values()]
            due = (bool(_due_of(who, every, day)) for who in people)
            self._counted = mark, await in_thread_if_many(len(people), sum, due)
        return self._counted[1]

    async def _list(
        self,
        programme: Programme,
        people: Mapping[bytes, Resident],
        others: Sequence[Resident],
        day: date,
        most: int,
    ) -> ProgrammeList:
        due = (await in_thread_if_many(len(people), _in_order, programme, people, day))[:most]
        await self._node.views.refresh(MENTIONS, patience_s=PATIENCE_S)
        possible = [*candidates(self._node, programme, people, day)][:most]
        named = await self._node.visits._people(patient for patient, _ in (*due, *possible))
        return ProgrammeList(
            url=programme.url,
            title=programme.title,
            description=programme.description,
            months=programme.months,
            counts=await in_thread_if_many(
                len(people), counts_of, programme, [*people.values()], day, others
            ),
            people=tuple(
                DuePerson(patient=patient, name=who.name, phone=who.phone, due=each)
                for patient, each in due
                if (who := named.get(patient))
            ),
            may_belong=tuple(
                PossibleMember(patient=patient, name=who.name, code=code)
                for patient, code in possible
                if (who := named.get(patient))
            ),
        )

    async def due_for(self, patient: bytes, opened: OpenedChart) -> tuple[Due, ...]:
        """The programmes' forms that a patient needs, from a record that is already decrypted."""
        if not (every := await self.programmes()):
            return ()
        today = DAY_ZERO + timedelta(self._node.desk.days.this_day())
        return _due_of(await resident_of(self._node, patient, opened, today), every, today)

    # --- patients -----------------------------------------------------------------------------

    @act(
        CARE,
        example="3f2a 'Diabetes, first year' 2026-03-01",
        words=formatters.begun,
        reads_to="show",
    )
    async def begin(
        self,
        patient: Patient,
        pathway: PathwayName,
        day: Annotated[Day | None, Says(help="the first day on the pathway")] = None,
    ) -> Begun:
        """Put a patient on a pathway, from today or an earlier day.

        A schedule of antenatal contacts begins on the first day of the last period.
        """
        plan = await self._plan(pathway)
        if plan.is_antenatal:
            day = await self._last_period(patient, day)
        since = day_text(self._node.desk.days.this_day() if day is None else day)
        care_plan = {
            "resourceType": "CarePlan",
            "instantiatesCanonical": [plan.url],
            "status": "active",
            "intent": "plan",
            "title": plan.title,
            "subject": patient_reference(patient),
            "period": {"start": since},
            **({"category": [FROM_PERIOD]} if plan.is_antenatal else {}),
        }
        receipt = await self._node.patients.add(encode_json(care_plan), patient=patient)
        return Begun(receipt=receipt, title=plan.title, since=since)

    async def _last_period(self, patient: bytes, day: int | None) -> int:
        """By the chart, or as it was typed if the chart has none. Raises ``Invalid``."""
        begun = (await self._node.charts.read(patient)).pregnancy.begun
        known = (begun - DAY_ZERO).days if begun else day
        if known is None or day not in (None, known):
            raise Invalid.of(
                "day",
                "this pathway begins on the first day of the last period",
                hint=say("the record says {0}", begun) if begun else "enter that date",
            )
        return known

    @act(CARE, example="3f2a 'Diabetes, first year' eyes 'no eye doctor came'", reads_to="show")
    async def skip(
        self,
        patient: Patient,
        pathway: PathwayName,
        step: Annotated[str, Says(help="the step's title, or its id in the pathway")],
        reason: Annotated[str, Says(help="why the step is not done")],
    ) -> Written:
        """Record why a step of a pathway is not done."""
        plan = await self._plan(pathway)
        found = _step(plan, step)
        if not found.codes:
            raise Invalid(
                say("{0}: this step has no code, so nothing can be recorded about it", found.title)
            )
        if not reason.strip():
            raise Invalid.of("reason", "why is it not done?")
        codings = [{"system": each.system, "code": each.code} for each in found.codes]
        begun = await self._care_plans(patient, plan)
        procedure = {
            "resourceType": "Procedure",
            **({"basedOn": [*map(record_named, begun)]} if begun else {}),
            "status": "not-done",
            "statusReason": {"text": reason.strip()},
            "code": {"coding": codings[:1], "text": found.title},
            "subject": patient_reference(patient),
            "performedDateTime": day_text(self._node.desk.days.this_day()),
        }
        secret = await self._node.hooks.restriction_among(patient, begun) or hinted_restriction(
            plan.title
        )
        raw = encode_json(procedure)
        return Written(receipt=await self._node.patients.add(raw, patient=patient, category=secret))

    async def _care_plans(self, patient: bytes, plan: Plan) -> list[bytes]:
        """The records that put a person on a pathway."""
        with reads_to("select"):
            items = await self._node.timelines.held_items(patient, person=True)
        return [
            each.id
            for each in items
            if each.kind == "CarePlan" and each.resource and not (each.retracted or each.superseded)
            if any(
                url == plan.url
                for url, *_ in _begun([(each, parse_json(each.resource, each.kind))])
            )
        ]

    @act(CARE, example="3f2a", words=formatters.progress, reads=True, reads_to="show")
    async def check(self, patient: Patient) -> Progress:
        """Show the steps of a patient's pathways, and which were done.

        What was done late, early or otherwise is listed.
        """
        node = self._node
        items = await node.timelines.held_items(patient, person=True)
        opened = await node.charts._open(patient, items) if await self.programmes() else None
        due = await self.due_for(patient, opened) if opened else ()
        return Progress(await self.followed(items), node.timelines.as_of(patient), due)

    @act(CARE, words=formatters.deviating, reads=True, reads_to="list")
    async def deviations(self) -> Deviations:
        """List all patients whose care did not follow their pathways.

        On a node with many patients the first call takes minutes, because all records are read.
        """
        found, seen, missing = [], set[bytes](), set[str]()
        for patient in await self._begun_by():
            names = linked_pseudonyms(self._node.state(), patient)
            if names[0] not in seen:
                seen.add(names[0])
                with reads_to("select"):
                    found += await self._deviating(patient, missing)
        for patient in dict.fromkeys(each.patient for each in found):
            async with self._node.reader.reading(self._entries(patient)):
                pass  # only those who are listed were seen
        absent = self._node.resources.table.lacking()
        found.sort(key=lambda each: (each.title, each.name, each.patient))
        return Deviations(people=tuple(found), closed=absent, not_loaded=tuple(sorted(missing)))

    async def _begun_by(self) -> list[bytes]:
        """Patients who are on any pathway."""
        index = self._node.resources
        await index.filled()
        pairs = [("status", "active"), ("instantiates-canonical:missing", "false")]
        question = Question(parse_search_pairs("CarePlan", pairs), index.begins)
        rows = index.table.rows(index.table.find(question) or ())
        return list(dict.fromkeys(row.patient for row in rows))

    def _entries(self, patient: bytes) -> list[Entry]:
        """The records of a person, under all registrations."""
        names = linked_pseudonyms(self._node.state(), patient)
        return [entry for name in names for entry in self._node.timelines.entries(name)]

    @reads_to("list")
    async def _deviating(self, patient: bytes, missing: set[str]) -> list[Deviating]:
        """Adds to ``missing`` the patient's pathways that are not loaded."""
        timelines, people = self._node.timelines, self._node.people
        async with self._node.reader.reading(self._entries(patient)):
            raw = await people.brief(people.versions(patient))
            followed = await self.followed(
                await timelines.held_items(patient, person=True, purpose=None)
            )
        missing.update(each.title for each in followed if not each.loaded)
        return [
            Deviating(
                patient=patient,
                name=describe_person(raw)["name"] if raw else "",
                title=each.title,
                since=each.since,
                deviations=each.deviations,
            )
            for each in followed
            if each.deviations
        ]

    async def followed(self, items: Iterable[TimelineItem]) -> tuple[Followed, ...]:
        """The care pathways that a patient is on, from a record that is already decrypted."""
        current = [each for each in items if not (each.retracted or each.superseded)]
        paced = self._node.desk.paced(each for each in current if each.kind == "CarePlan")
        own = [(e, await parse_record(e.resource, e.kind)) async for e in paced if e.resource]
        if not (begun := list(_begun(own))):
            return ()
        paced = self._node.desk.paced(current)
        records = [(e, await parse_record(e.resource, e.kind)) async for e in paced if e.resource]
        plans = {plan.url: plan for plan in await self._loaded()}
        done = list(self._done(records))
        today = DAY_ZERO + timedelta(self._node.desk.days.this_day())
        return tuple(
            _followed(plans[url] if from_period else _undated(plans[url]), since, done, today)
            if url in plans
            else Followed(
                title=title, url=url, since=str(since), steps=(), deviations=(), loaded=False
            )
            for url, title, since, from_period in begun
        )

    def _done(self, records: Iterable[tuple[TimelineItem, Mapping[str, Any]]]) -> Iterator[Done]:
        days = self._node.desk.days
        for item, resource in records:
            when = item.recorded_ms if item.occurred_ms is None else item.occurred_ms
            if done := done_of(resource, item.id, DAY_ZERO + timedelta(days.begun(when))):
                yield done


def _is_called(programme: Programme, name: str) -> bool:
    return name.strip().casefold() in (programme.url.casefold(), programme.title.casefold())


def _codes(every: Iterable[Programme]) -> list[str]:
    return sorted({code for each in every for code in each.codes})


def _due_of(who: Resident, every: Sequence[Programme], day: date) -> tuple[Due, ...]:
    own = (each for each in every if belongs(each, who, day)) if lives_here(who, every, day) else ()
    return tuple(filter(None, (due_of(each, who, day) for each in own)))


def _in_order(
    programme: Programme, people: Mapping[bytes, Resident], day: date
) -> list[tuple[bytes, Due]]:
    """Who is due, by their last day; of one day, who was seen longest ago comes first."""
    due = [
        (patient, found)
        for patient, who in people.items()
        if belongs(programme, who, day) and (found := due_of(programme, who, day))
    ]
    return sorted(due, key=lambda each: (each[1].until, each[1].last, each[0]))


def _pathway_answer(plan: Plan) -> Pathway:
    return Pathway(
        url=plan.url,
        version=plan.version,
        title=plan.title,
        steps=1 if plan.programme else len(plan.steps),
        unsupported=plan.unsupported,
    )


def _step(plan: Plan, name: str) -> Step:
    wanted = name.strip().casefold()
    found = [each for each in plan.steps if wanted in (each.id.casefold(), each.title.casefold())]
    if len(found) != 1:
        titles = ", ".join(each.title for each in plan.steps[:12])
        raise NotFound(say("no step is called {0}", name[:200]), hint=say("there are: {0}", titles))
    return found[0]


def _begun(
    records: Iterable[tuple[TimelineItem, Mapping[str, Any]]],
) -> Iterator[tuple[str, str, date, bool]]:
    """Pathways that somebody put the patient on: address, title, since when, and whether that is
    the last period.
    """
    for item, resource in records:
        if item.kind == "CarePlan" and resource_status(resource) == "active":
            start = str(resource.get("period", {}).get("start", ""))[:10]
            try:
                since = date.fromisoformat(start)
            except ValueError:
                continue
            for url in resource.get("instantiatesCanonical", ()):
                title, categories = str(resource.get("title") or url), resource.get("category", ())
                yield str(url).partition("|")[0], title, since, FROM_PERIOD in categories


def _undated(plan: Plan) -> Plan:
    """Contacts have no days where the pathway did not begin with the last period."""
    steps = (replace(e, wait=None, time_unknown=True) if e.is_contact else e for e in plan.steps)
    return replace(plan, steps=tuple(steps))


def _followed(plan: Plan, since: date, done: Iterable[Done], today: date) -> Followed:
    steps = compare(plan, since, done, today)
    return Followed(
        title=plan.title,
        url=plan.url,
        since=since.isoformat(),
        steps=steps,
        deviations=tuple(each.title for each in steps if each.deviates),
    )
