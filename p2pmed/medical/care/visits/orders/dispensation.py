"""The medicines of a visit: each goes through the gate, and a pack then through ``node.drugs``."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Container, Iterable, Mapping, Sequence
from datetime import date
from functools import partial
from typing import TYPE_CHECKING, Any, TypeAlias

from p2pmed.errors import Conflict, P2pmedError
from p2pmed.functions.purposes import reads_to
from p2pmed.identity.persons import Signer
from p2pmed.medical.care.visits.card import stops
from p2pmed.medical.care.visits.orders.repeat_orders import additives_in
from p2pmed.medical.care.visits.resources import VisitSubject
from p2pmed.medical.fhir.display.parts import one_line
from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.patient.chart import (
    Chart,
    ChartItem,
    EndReason,
    OpenedChart,
    may_still_be_taken,
    treatments_by_day,
)
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.origins import EntryOrigin, original_order_id
from p2pmed.medical.supply.drugs import UnitStatus
from p2pmed.medical.supply.medicines import (
    WAITS,
    WAITS_FOR_ADDITIVE,
    CheckedMedicine,
    Giving,
    ProductOrder,
    infusions_in,
    open_for_checks,
    reordered,
    reworded,
    with_whole_infusions,
)
from p2pmed.medical.supply.medicines.lots.stock_deductions import StockDeductions
from p2pmed.medical.supply.medicines.skin_tests import is_positive
from p2pmed.sentences import error_text, say, say_as
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.context import Records

ChartMaker: TypeAlias = Callable[[], Awaitable[Chart]]


class Overrides(Redacted):
    """A user's override of medication safety warnings: the reason and any second signers."""

    because: str = ""
    second: Sequence[Signer] = ()
    happened: bool = False
    seen: Container[str] | None = None
    """What the gate said beforehand that it cannot check; ``None`` if nobody is asked."""

    def pass_for(self, one: CheckedMedicine) -> bool:
        """Whether the user's override lets a medicine be given despite its safety warnings."""
        return self.happened or one.passes(self.because, seconded=bool(self.second))

    def missing_for(self, held: Sequence[CheckedMedicine]) -> tuple[str, ...]:
        """The arguments that would let all these medicines be given."""
        needs = (one.needs(self.because, seconded=bool(self.second)) for one in held)
        return tuple(sorted({each for some in needs for each in some}))

    def lets_wait(self, ordered: ProductOrder) -> bool:
        """Whether an order waits for its signature; a positive skin test stops it at once."""
        return ordered.elsewhere and (
            not is_positive(ordered) or bool(self.because and self.second)
        )


class Wanted(Redacted):
    """The medicines to dispense at a visit, with the user's overrides of safety warnings."""

    products: Sequence[ProductOrder]
    overrides: Overrides
    opened: OpenedChart | None = None
    """The record, if it is open already; in a correction, without what is withdrawn."""
    returned: StockDeductions | None = None
    """In a correction, the loose goods that come back."""
    reworded: Mapping[str, Mapping[str, Any]] = {}
    """In a correction, by its code, the record of each pack that stays with another dose."""
    follows: Mapping[str, bytes] = {}
    """By a medicine's name, the record of the order that it repeats or replaces."""
    is_new: bool = False
    """Whether it is no correction."""

    def origin_of(self, ordered: ProductOrder) -> EntryOrigin:
        """What a medicine follows from, beside its visit."""
        return EntryOrigin(
            order=ordered.under or self.follows.get(ordered.instead or ordered.medicine, b"")
        )


class DispensedOrders(Redacted, kw_only=True):
    """What became of them."""

    giving: Giving
    given: tuple[str, ...]
    """As they were named."""
    refused: tuple[str, ...]
    """Packs that the ledger refused, and the rest of their infusions, with the reason."""
    checked: ChartMaker | None = None
    """Gives the chart with the unsaved visit, if the checks have opened the record for it."""


def stoppable(chart: Chart) -> list[ChartItem]:
    """The medicines that a visit can stop: current, barred by an allergy, or with a guessed end."""
    barred = (each for each in chart.medicines.past if each.ended is EndReason.ALLERGY)
    return [*chart.medicines.items, *barred, *may_still_be_taken(chart.medicines)]


def stops_of(
    node: Records, about: VisitSubject, chart: Chart, names: Container[str]
) -> tuple[bytes, ...]:
    """The FHIR resources that end these medicines of the chart, as parts of a visit.

    An infusion ends with its additives. Several supplies at one dose have the same stop.
    """
    taken = stoppable(chart)
    mixed = [name for e in taken if e.name in names for name in additives_in(chart, e.name)]
    ended = [each for each in taken if each.name in names or each.name in mixed]
    found = stops(about, ended, lambda at: node.patients._category_of(node.find(at)))
    return tuple(dict.fromkeys(found))


async def earlier_orders(
    node: VisitsContext,
    about: VisitSubject,
    products: Sequence[ProductOrder],
    opened: OpenedChart | None = None,
) -> tuple[dict[str, tuple[bytes, ...]], dict[str, bytes]]:
    """Look up by name the chart's medicines that ``products`` replace or repeat.

    Returns the resources that end each replaced one, and the record of each one's last order.
    """
    replaced = {each.instead for each in products if each.instead}
    if not (names := replaced | {each.medicine for each in products if each.is_repeat}):
        return {}, {}
    with reads_to("select"):
        chart = await node.charts._build(opened or await node.charts._open(about.patient))
    by_day = treatments_by_day(chart.medicines)
    last = {e.name: original_order_id(e.record, e.resource) for e in by_day if e.name in names}
    return {name: stops_of(node, about, chart, {name}) for name in sorted(replaced)}, last


async def hand_out(
    node: VisitsContext,
    written: RecordBatch,
    about: VisitSubject,
    wanted: Wanted,
    extra: Sequence[bytes],
) -> DispensedOrders:
    """Add loose medicines and packs to ``written``; ``extra`` are its findings.

    A medicine that is replaced stops only if the new one is given.
    """
    barred = await _barred_prescriptions(node, written, about, wanted)
    products = [e for e in wanted.products if not e.elsewhere and (e.text or e.pack)]
    wanted = replace(wanted, products=products)
    ends, follows = await earlier_orders(node, about, products, wanted.opened)
    wanted = replace(wanted, follows=follows)
    refused = _refused_infusions(node, about, products)
    wanted = replace(wanted, products=[each for each in products if each not in refused])
    ending, stopped = await _foreseen(node, about, wanted, (*written.resources, *extra), ends)
    going = [each for each in wanted.products if not _is_among(each, stopped)]
    loose, unwritten = [e for e in going if not e.pack], (*written.resources, *extra, *ending)
    opened, checked = await _open_for(node, about, loose, wanted, unwritten)
    giving = await node.medicines.hand_out(
        written,
        about.patient,
        loose,
        at=about.at,
        encounter=about.encounter,
        extra=(*extra, *ending),
        because=wanted.overrides.because,
        second=wanted.overrides.second,
        happened=wanted.overrides.happened,
        opened=opened,
        returned=wanted.returned,
        origin_of=wanted.origin_of,
    )
    given, stopped = list(giving.given), [*giving.stopped, *stopped]
    for ordered in (each for each in going if each.pack):
        findings = (*written.resources, *extra, *ending, *ends.get(ordered.instead, ()))
        try:
            _must_have_its_bag(ordered, refused)
            judged, is_given = await _pack(node, written, about, ordered, wanted, findings)
        except P2pmedError as error:
            refused[ordered] = error
            continue
        (given if is_given else stopped).extend(filter(None, [judged]))
    done = [e for e in going if e not in refused and not _is_among(e, stopped)]
    done.sort(key=lambda each: bool(each.pack))
    for raw in (raw for each in done for raw in ends.get(each.instead, ())):
        written.offer(raw)
    return DispensedOrders(
        giving=Giving(given=tuple(given), stopped=(*stopped, *barred)),
        given=tuple(pack_line(e) if e.pack else e.medicine for e in done if e.medicine),
        refused=tuple(
            error_text(say("{0}: {1}", pack_line(each) or each.pack, why))
            for each, why in refused.items()
        ),
        checked=checked,
    )


async def _open_for(
    node: VisitsContext,
    about: VisitSubject,
    loose: Sequence[ProductOrder],
    wanted: Wanted,
    unwritten: Sequence[bytes],
) -> tuple[OpenedChart | None, ChartMaker | None]:
    """The record against which loose medicines are checked, and ``DispensedOrders.checked``."""
    if not (wanted.is_new and loose):
        return wanted.opened, None
    opened = await open_for_checks(node, about.patient, wanted.opened)
    day = date.fromisoformat(about.at[:10])
    return opened, partial(node.charts._build, opened, day=day, unwritten=unwritten)


async def _barred_prescriptions(
    node: VisitsContext, written: RecordBatch, about: VisitSubject, wanted: Wanted
) -> tuple[CheckedMedicine, ...]:
    barred = [e for e in wanted.products if e.elsewhere and not wanted.overrides.lets_wait(e)]
    extra = [*written.resources]
    return await node.medicines.judge(about.patient, barred, extra=extra, opened=wanted.opened)


def _refused_infusions(
    node: VisitsContext, about: VisitSubject, products: Sequence[ProductOrder]
) -> dict[ProductOrder, P2pmedError]:
    """The parts of each infusion of which a pack cannot be handed out, each with the reason."""
    refused = dict[ProductOrder, P2pmedError]()
    for order in ([products[at] for at in each] for each in infusions_in(products) if each[1:]):
        faults = {e: why for e in order if e.pack and (why := _fault(node, about, e.pack))}
        for each in order if faults else ():
            refused[each] = faults.get(each) or Conflict(
                WAITS if each.added_to else WAITS_FOR_ADDITIVE
            )
    return refused


def _fault(node: VisitsContext, about: VisitSubject, code: str) -> P2pmedError | None:
    try:
        pack = node.drugs.verify(code, patient=about.patient)
    except P2pmedError as error:
        return error
    is_gone = pack.handed is not None and not pack.handed.yours
    if pack.barred or is_gone or pack.status is UnitStatus.UNKNOWN_HERE:
        return Conflict(next(iter(pack.barred), say("this pack cannot be handed out here")))
    return None


def _must_have_its_bag(pack: ProductOrder, refused: Iterable[ProductOrder]) -> None:
    if any(
        (e.medicine, e.infusion) == (pack.added_to, pack.infusion) for e in refused if pack.added_to
    ):
        raise Conflict(WAITS)


async def _foreseen(
    node: VisitsContext,
    about: VisitSubject,
    wanted: Wanted,
    findings: Sequence[bytes],
    ends: Mapping[str, Sequence[bytes]],
) -> tuple[list[bytes], list[CheckedMedicine]]:
    """The stops that the checks may count on, and what is held before anything is handed out: a
    medicine with a gap that nobody has seen, or an infusion of which a part is a pack.

    If a replacement is held, the old medicine goes on, and all others are checked beside it.
    """
    answers = wanted.overrides
    mixed = {each.infusion for each in wanted.products if each.pack and each.infusion}
    products = [each for each in wanted.products if not each.pack or each.infusion]
    going = [each for each in products if each.instead]
    while True:
        ending = [raw for each in going for raw in ends[each.instead]]
        if answers.happened or (answers.seen is None and not (going or mixed)):
            return ending, []
        reported = await node.medicines.judge(
            about.patient,
            products,
            extra=(*findings, *ending),
            opened=wanted.opened,
            returned=wanted.returned,
        )
        failing = [each for each in reported if not answers.pass_for(each)]
        early = [e for e in reported if not _was_shown(e, answers)]
        early += [e for e in failing if e.ordered.infusion in mixed and e not in early]
        early, held = with_whole_infusions(early, reported), with_whole_infusions(failing, reported)
        passing = [each for each in going if not _is_among(each, (*early, *held))]
        if passing == going:
            return ending, early
        going = passing


def _was_shown(one: CheckedMedicine, answers: Overrides) -> bool:
    """Whether the form has shown each gap of a medicine, and all that its reason answers."""
    shown = (*one.to_check, *(one.against if answers.because else ()))
    return answers.seen is None or all(each in answers.seen for each in shown)


async def _pack(
    node: VisitsContext,
    written: RecordBatch,
    about: VisitSubject,
    ordered: ProductOrder,
    wanted: Wanted,
    extra: Sequence[bytes],
) -> tuple[CheckedMedicine | None, bool]:
    """What the gate said, and whether the patient has the pack. Raises if the ledger refuses it."""
    code, patient, drug, answers = ordered.pack, about.patient, pack_line(ordered), wanted.overrides
    checked, stored = node.drugs.verify(code, patient=patient), wanted.reworded.get(code)
    if checked.handed is not None and checked.handed.yours and stored is None:
        return None, True  # the form was sent twice
    name = drug or node.drugs.name_of(code) or code
    order = ordered if drug else None
    judged = await node.medicines.screen(patient, order or name, extra=extra, opened=wanted.opened)
    judged = replace(judged, text=name, ordered=ordered)
    if not answers.pass_for(judged):
        return judged, False
    if stored is not None:
        because = one_line(answers.because) if judged.against else ""
        written.offer(encode_json(reworded(reordered(stored, order), name, because=because)))
        return judged, True
    with written.following(wanted.origin_of(ordered)):
        await node.drugs.hand_out(
            written,
            patient,
            code,
            drug=drug,
            because=answers.because,
            second=answers.second,
            happened=answers.happened,
            encounter=about.encounter,
            ordered=order,
        )
    return judged, True


def _is_among(ordered: ProductOrder, judged: Sequence[CheckedMedicine]) -> bool:
    return any(each.ordered == ordered for each in judged)


def pack_line(ordered: ProductOrder) -> str:
    """Format a scanned pack's medicine and dosage as text for the patient's record."""
    if not ordered.text:
        return ""
    line, order = say_as("medicine", ordered.medicine), ordered.order
    # An earlier release's record is read back with its bag in its name.
    is_said = "dosage" in ordered.in_line or (order.added_to and order.added_to in ordered.text)
    if not is_said and (directions := order.directions()):
        line = say("{0}, {1}", line, directions)
    days = ordered.entered.days
    return say("{0} for {1} days", line, days) if days and not order.steps else line
