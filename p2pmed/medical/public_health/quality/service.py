"""``node.quality``: a month's indicators, at a facility and at its county."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Annotated

from p2pmed.errors import Invalid
from p2pmed.functions.answers import plain
from p2pmed.functions.function import Says, act
from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.roles import ADMIN_ROLES, CARE
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.oversight.reports import Cells
from p2pmed.medical.oversight.reports import formatters as report_words
from p2pmed.medical.public_health.quality import formatters, indicators, process
from p2pmed.medical.public_health.quality.answers import Indicator, Indicators, Measures
from p2pmed.medical.public_health.quality.indicators import Counts, Definition
from p2pmed.medical.supply.stockbook import is_published, stock_norm_value
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.public_health.quality.context import QualityContext

Month = Annotated[str, Says(help="a month as 2027-03; else the last month", limit=10)]


class Quality:
    """Indicators of care and of process."""

    def __init__(self, node: QualityContext) -> None:
        self._node = node

    @act(CARE | ADMIN_ROLES, example="2027-03", words=formatters.shown, reads_to="list")
    async def show(
        self, period: Month = "", *, patience_s: Annotated[float | None, Says(hidden=True)] = None
    ) -> Indicators:
        """Show a month's indicators: recomputed from the records, or from signed reports."""
        node, office = self._node, own_place(self._node.desk)
        month, definition = node.reports.period(period)
        if month.is_week:
            raise Invalid.of("period", "write a month as 2027-03")
        cells, notes, is_whole, reasons = await self._cells(month.name, patience_s)
        totals = {at: indicators.by_meaning(definition.lines, each) for at, each in cells.items()}
        sizes = {at: each.get("visits||", 0) for at, each in totals.items()}
        await node.views.refresh(process.SIGNINGS)
        counted = [
            *(
                (e, indicators.counts_of(e, totals))
                for e in indicators.definitions(definition.lines)
            ),
            *process.deadlines(node, month, list(cells)),
        ]
        apart = [at for at in totals if at != office]
        absent = indicators.not_counted_by(definition.lines)
        return Indicators(
            place=office,
            period=month.name,
            first=month.first.isoformat(),
            last=month.last.isoformat(),
            complete=is_whole and month.last < clinic_today(node),
            incomplete_because=reasons,
            notes=tuple(notes),
            report_days=stock_norm_value(node.state(), "quality.report-days"),
            report_days_confirmed=is_published(node.state(), "quality.report-days"),
            indicators=tuple(
                replace(self._indicator(each, counts, sizes), in_report=each not in absent)
                for each, counts in counted
            ),
            waiting=(
                indicators.waiting(office, list(totals.values())),
                *(indicators.waiting(at, [totals[at]]) for at in apart),
            ),
        )

    @act(CARE | ADMIN_ROLES, example="2027-03", words=formatters.bundle, reads_to="list")
    async def fhir(self, period: Month = "") -> Measures:
        """Give out a month's indicators as FHIR Measure and MeasureReport."""
        shown = await self.show(period)
        return Measures(
            bundle=indicators.bundle(shown), incomplete_because=shown.incomplete_because
        )

    async def _cells(
        self, period: str, patience_s: float | None
    ) -> tuple[dict[str, Cells | None], list[str], bool, tuple[Incomplete, ...]]:
        """The cells by place, the report's cautions, whether they are whole, and why not.

        Cautions about stock, imported history or a newer version's count leave them whole.
        """
        reports, desk = self._node.reports, self._node.desk
        if reports.treats and not reports.oversees and desk.reads_records():
            report = await reports.show(period, patience_s=patience_s)
            cells = {each.row: each.total for each in report.rows}
            # No indicator reads the stock, so its recount explains nothing here.
            recounted = (e for e in report.recounted if e.cell.partition(":")[0] in cells)
            report = replace(report, recounted=tuple(recounted))
            gaps = replace(report.not_counted, imported=0)
            counted = replace(report, not_counted=gaps, not_deducted=(), stock=(), recounted=())
            notes, doubts = (report_words.cautions(plain(each)) for each in (report, counted))
            return {own_place(desk): cells}, notes, not doubts, report.incomplete_because
        signed = reports.signed(period)
        notes = report_words.absent(plain(signed)) if signed.places else [say("nothing")]
        by_place: dict[str, Cells | None] = {each.place: each.cells for each in signed.places}
        return by_place, notes, not notes, signed.incomplete_because

    def _indicator(self, one: Definition, counts: Counts, sizes: Mapping[str, int]) -> Indicator:
        desk, name = self._node.desk, f"quality.target.{one.name}"
        target = stock_norm_value(desk.state(), name) or None
        part = f"{one.denominator} minus {one.numerator}" if one.is_loss else one.numerator
        total = indicators.pooled(own_place(desk), list(counts.values()))
        places = indicators.scores(counts, sizes)
        return Indicator(
            name=one.name,
            title=one.title,
            of=one.of,
            version=labelled_digest("indicator", f"{part}\n{one.denominator}".encode()).hex()[:8],
            numerator=part,
            denominator=one.denominator,
            better=one.better,
            target=target,
            target_confirmed=is_published(desk.state(), name),
            source=one.source,
            total=indicators.judged(total, one.better, target),
            places=tuple(indicators.judged(each, one.better, target) for each in places),
        )
