"""``node.charts``: a patient's chart, from all that this device may open of the person."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.functions.asked import Patient
from p2pmed.functions.function import act
from p2pmed.medical.clinic_time import today
from p2pmed.medical.fhir.display import describe
from p2pmed.medical.fhir.display.stored import describe_person
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.patient.chart import GONE, Item, Listed, State, chart_of, words
from p2pmed.medical.patient.chart.answers import ChartFact, ChartLine, ChartList, PatientChart
from p2pmed.medical.patient.chart.medicines import dose_text
from p2pmed.medical.patient.timelines.wording import describe_items
from p2pmed.medical.record.access.deaths import died
from p2pmed.medical.record.timeline import Mark

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records


class Charts:
    """``node.charts``: what is true of a patient today."""

    def __init__(self, node: Records) -> None:
        self._node = node

    @act(example="3f2a", words=words.chart, reads=True)
    async def show(self, patient: Patient) -> PatientChart:
        """What is true of a patient today."""
        node, day = self._node, today(self._node)
        items = await node.timelines.of(patient, person=True, bundles=True)
        said = await describe_items(node, items, day.isoformat())
        records = [
            (i.id, said[i.id][1]) for i in items if i.id in said and GONE.isdisjoint(i.marks)
        ]
        raw, death = await node.people.known(patient), await died(node, patient)
        who = describe_person(raw or b"{}", day.isoformat())
        closed = any(each.resource is None and Mark.ERASED not in each.marks for each in items)
        chart = chart_of(parse(raw or b"{}", "Patient"), records, day, closed=closed)
        age, pregnancy, weight = chart.age, chart.pregnancy, chart.weight
        registered = tuple(i.id for i in items if i.kind == "Patient" and GONE.isdisjoint(i.marks))
        return PatientChart(
            patient=patient,
            name=who["name"],
            gender=who["gender"],
            birth_date=who["birth_date"],
            months=(age.youngest, age.oldest) if age.is_known else None,
            died=death,
            death=ChartFact(state=State.KNOWN if death else chart.death, records=registered),
            pregnancy=ChartFact(state=pregnancy.state, records=pregnancy.records),
            weeks=pregnancy.weeks,
            weight=ChartFact(state=weight.state, records=weight.records),
            grams=round(weight.grams) if weight.grams else None,
            weighed=weight.day,
            weigh_again=weight.again,
            must_not_have=_list(chart.must_not_have),
            problems=_list(chart.problems),
            medicines=_list(chart.medicines, taken=True),
            closed=closed,
        )


def _list(found: Listed, *, taken: bool = False) -> ChartList:
    """Each thing once. Another reaction, or another dose of what is ``taken``, has its own line."""
    same: dict[tuple[str, str], list[Item]] = {}
    for item in found.items:
        how = dose_text(item.resource) if taken else describe(item.resource).line()
        same.setdefault((item.name.casefold(), how), []).append(item)
    lines = tuple(
        ChartLine(
            state=State.KNOWN if any(e.state is State.KNOWN for e in some) else some[0].state,
            text=describe(some[0].resource).line(),
            day=some[0].day,
            until=some[0].until,
            records=tuple(each.record for each in some),
        )
        for some in same.values()
    )
    return ChartList(state=found.state, lines=lines, records=tuple(e.record for e in found.denials))
