"""A program's questions: who has a diagnosis or a medicine now, and a patient's latest value."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Any

from p2pmed.errors import Invalid, InvalidArgument
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.completeness import reasons_from
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import CARE
from p2pmed.functions.typed_lookups import day_text
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.medical.catalogue import ConceptCatalogue, ConceptRow, lab_result_in
from p2pmed.medical.catalogue.results import TEST_KINDS, lab_result_of
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.observations import number_in
from p2pmed.medical.fhir.resources import shown_day
from p2pmed.medical.patient.chart import formatters, terms
from p2pmed.medical.patient.chart.answers import ChartMatch, ChartMatches, LatestValue
from p2pmed.medical.patient.chart.index import CLOSED, CLOSED_HERE, DUE, ChartIndex, Page, day_rank
from p2pmed.medical.patient.chart.measurements import (
    MEASUREMENTS,
    SAME,
    is_impossible,
    measured_codes,
)
from p2pmed.medical.patient.chart.pregnancy import TERM_DAYS
from p2pmed.medical.patient.chart.sources import FactState, resource_moment_ms
from p2pmed.medical.patient.chart.terms import Topic
from p2pmed.medical.patient.search import (
    PAGE,
    Cursor,
    Limit,
    RecordFound,
    RecordsFound,
    listed_details,
)
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart.context import ChartsContext


class ChartQuestions:
    """A part of ``node.charts``."""

    def __init__(self, node: ChartsContext) -> None:
        self._node = node

    @act(CARE, example="--diagnosis A15", words=formatters.matches, partly=True, reads_to="list")
    async def find(
        self,
        *,
        diagnosis: Annotated[
            OneOrMore[str],
            Says(
                option="diagnosis",
                help="a name, or an ICD-10 code including its subcodes",
                limit=128,
                items=32,
            ),
        ] = (),
        medicine: Annotated[
            OneOrMore[str],
            Says(help="a substance or a medicine, in any language", limit=128, items=32),
        ] = (),
        limit: Limit = PAGE,
        cursor: Cursor = "",
    ) -> ChartMatches:
        """List living patients who currently have a given diagnosis or medicine.

        If you give several diagnoses, or several medicines, any one of them is enough. The result's
        ``is_complete`` says whether patients may be missing from the list.

        Example::

            found = await node.charts.find(diagnosis="tuberculosis")
            names = [each.name for each in found.patients]
        """
        node = self._node
        if bool(diagnosis) == bool(medicine) or not all(map(str.strip, (*diagnosis, *medicine))):
            raise Invalid("either a diagnosis or a medicine is needed", hint="such as A15")
        await node.codes.current()
        requested = [terms.asked_diagnosis(node.codes.catalogue(), each) for each in diagnosis]
        requested += (terms.asked_medicine(node.hooks.resolver(), each) for each in medicine)
        topic, index = (
            Topic.DIAGNOSIS if diagnosis else Topic.MEDICINE,
            await ChartIndex.opened(node),
        )
        wanted = topic.terms(value for each in requested for value in each.values)
        page = await index.page(wanted, limit, cursor, by_person=True)
        patients = await self._named(page.groups)
        if wanted & Topic.DIAGNOSIS.terms(terms.PREGNANCY):
            patients = tuple(self._with_pregnancy(each, index) for each in patients)
        return ChartMatches(
            patients=patients,
            counts_as=tuple(name for each in requested for name in each.counts_as),
            has_uncoded=index.has(f"{topic} {terms.UNCODED}"),
            more=bool(page.cursor),
            cursor=page.cursor,
            incomplete_because=reasons_from(closed=index.has(CLOSED)),
        )

    async def _named(self, groups: Sequence[Sequence[RecordFound]]) -> tuple[ChartMatch, ...]:
        node, found = self._node, []
        details = await listed_details(node, [*dict.fromkeys(each[0].patient for each in groups)])
        async for records in node.desk.paced(groups):
            patient = records[0].patient
            who = describe_person(details.get(patient, b"{}"))
            match = ChartMatch(
                patient=patient,
                person=linked_pseudonyms(node.state(), patient),
                name=who["name"],
                birth_date=who["birth_date"],
                gender=who["gender"],
                records=tuple(sorted(records, key=lambda each: each.day, reverse=True)),
            )
            found.append(match)
        return tuple(found)

    def _with_pregnancy(self, match: ChartMatch, index: ChartIndex) -> ChartMatch:
        """A woman with her weeks and due date. A record of a doubted pregnancy is not sure."""
        pregnancy = index.pregnancy(match.patient)
        if pregnancy is None:
            return match
        if not pregnancy.is_sure:
            doubted = (
                replace(each, standing=replace(each.standing, is_sure=False))
                for each in match.records
            )
            match = replace(match, records=tuple(doubted))
        if pregnancy.begun is None:
            return match
        weeks = (self._node.desk.days.this_day() - pregnancy.begun) // 7
        return replace(match, weeks=weeks, due=day_text(pregnancy.begun + TERM_DAYS))

    async def records_with(self, code: str, drug: str, limit: int, cursor: str) -> RecordsFound:
        """Internal: the answer of ``search.find_records``."""
        node = self._node
        wanted = Topic.CODE.terms([terms.code_value(code)])
        if drug.strip():
            wanted |= Topic.DRUG.terms(terms.asked_medicine(node.hooks.resolver(), drug).values)
        if not wanted:
            raise Invalid("a code is needed", hint="such as E11.9, or a drug's A10BA02")
        index = await ChartIndex.opened(node)
        page = await index.page(wanted, limit, cursor)
        return RecordsFound(
            records=tuple(each for [each] in page.groups),
            more=bool(page.cursor),
            cursor=page.cursor,
            incomplete_because=reasons_from(closed=index.has(CLOSED)),
        )

    async def appointments(
        self, first: int, last: int, limit: int, cursor: str
    ) -> tuple[Page, bool]:
        """Internal: this facility's open appointments of some days; whether any may be closed."""
        index, days = await ChartIndex.opened(self._node), (day_rank(first), day_rank(last + 1))
        return await index.page([DUE], limit, cursor, between=days), index.has(CLOSED_HERE)

    @act(
        CARE,
        example="3f2a weight",
        words=formatters.latest,
        reads=True,
        partly=True,
        reads_to="show",
    )
    async def latest(
        self,
        patient: Patient,
        kind: Annotated[
            str, Says(help="such as weight or systolic, a test's name, or a LOINC code", limit=128)
        ],
    ) -> LatestValue:
        """Show a patient's latest value of a measurement or a test.

        Readings from home, impossible values and those dated after today do not count.
        """
        if not (kind := " ".join(kind.split())):
            raise InvalidArgument("a measurement or a test is needed", field="kind")
        opened = await self._node.charts._open(patient)
        chart = await self._node.charts._build(opened)
        requested = _Kind(chart.catalogue, kind)
        found = [
            (shown_day(members), resource_moment_ms(members), number, record, members)
            async for number, (record, members) in self._node.desk.paced(
                enumerate(chart.observations)
            )
            if requested.has_value_in(members) and shown_day(members) <= str(chart.day)
        ]
        state = FactState.CLOSED if opened.has_closed else FactState.UNKNOWN
        none = LatestValue(state=state, counts_as=requested.name, closed=opened.closed)
        if not found:
            return none
        day, _, _, record, members = max(found, key=lambda each: each[:3])
        value = number_in(members)
        return replace(
            none,
            state=FactState.MAYBE if resource_status(members) == "preliminary" else FactState.KNOWN,
            text=lab_result_in(chart.catalogue, members).said,
            value=value.value if value else None,
            unit=value.unit if value else "",
            comparator=value.comparator if value else "",
            day=day,
            record=record,
            restricted=record not in opened.unrestricted,
        )


class _Kind:
    """A measurement or a test that was asked for."""

    def __init__(self, catalogue: ConceptCatalogue, text: str) -> None:
        self._catalogue, self._query_text = catalogue, text.casefold()
        field = self._query_text.replace(" ", "_")
        self._code = MEASUREMENTS.get(field) or SAME.get(text, text)
        coded = catalogue.by_code(self._code)
        self._row: ConceptRow | None = coded if coded and coded.kind in TEST_KINDS else None
        self._row = self._row or lab_result_of(catalogue, text).row
        fields = (name for name, code in MEASUREMENTS.items() if code == self._code)
        self.name = self._row.name() if self._row else next(fields, "")

    def has_value_in(self, observation: Mapping[str, Any]) -> bool:
        """Whether an Observation is of this kind, and has a value that counts."""
        result = lab_result_in(self._catalogue, observation)
        if not (result.said and result.was_done):
            return False
        if is_impossible(observation) or is_from_home(observation):
            return False
        is_named = (
            result.row == self._row if self._row else result.words.casefold() == self._query_text
        )
        return is_named or self._code in measured_codes(observation)
