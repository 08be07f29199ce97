"""A medicine of a visit's form as a prescription, so that nobody types it again."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from p2pmed.errors import Conflict, Invalid
from p2pmed.identity.persons import Signer
from p2pmed.medical.care.prescriptions.contents import DIRECTIONS_CHARS_MAX, LINE_CHARS_MAX
from p2pmed.medical.care.prescriptions.prescription_draft import Wanted, directions_of, terms_of
from p2pmed.medical.care.prescriptions.renewals import (
    as_listed,
    check_prescription,
    last_prescription,
)
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.record.access.unlinkable_records import note_drafts
from p2pmed.medical.record.origins import NO_ORIGIN, EntryOrigin
from p2pmed.medical.supply.medicines import (
    NO_UNIT,
    NOTHING_TO_PRESCRIBE,
    CheckedMedicine,
    MedicineOrder,
    PrescriptionTerms,
    ProductOrder,
    checked_of,
    must_be_one,
    not_understood,
)
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.prescriptions.ordering_context import OrderingContext
    from p2pmed.medical.patient.chart import OpenedChart


class VisitOrder:
    """One medicine to prescribe. Raises ``Invalid`` or ``Conflict`` if its fields make no
    prescription.

    ``renews``: the patient takes it already, and it is to go on. ``stops``: the FHIR resources
    that will end what it replaces. ``origin``: its visit, and the order that it follows.
    Words that were not understood are refused, unless it ``is_saved`` already.
    """

    def __init__(
        self,
        node: OrderingContext,
        ordered: ProductOrder,
        *,
        renews: bool = False,
        stops: Sequence[bytes] = (),
        origin: EntryOrigin = NO_ORIGIN,
        is_saved: bool = False,
    ) -> None:
        if (words := ordered.unread_words) and not is_saved:
            is_missing_unit = ordered.order.is_unsure and not ordered.unread_line
            raise Invalid(
                say(NO_UNIT) if is_missing_unit else not_understood(words[0]), field="orders"
            )
        name, order = _name_and_order(ordered)
        _must_be_prescribable(ordered, order)
        _must_fit_label(order)
        self._node, self._ordered = node, ordered
        terms = ordered.terms or PrescriptionTerms()
        wanted = Wanted(
            order=order,
            checked=replace(checked_of(ordered), name="", in_name=frozenset(), is_line=False),
            medicine=name,
            repeats=terms.repeats,
            controlled=terms.controlled,
            pharmacy=terms.pharmacy,
            fixed=terms.fixed,
            phone=terms.phone.strip(),
            renews=renews,
            stops=tuple(stops),
            origin=origin,
        )
        self._wanted = as_listed(node, wanted)
        if not is_saved:  # else its signing says what must be corrected
            terms_of(self._wanted, node.desk.days.this_day())

    async def check(
        self,
        patient: bytes,
        opened: OpenedChart | None,
        *,
        after: Sequence[VisitOrder] = (),
        is_last: bool = True,
    ) -> CheckedMedicine:
        """Run the safety checks without writing, as if the orders in ``after`` were signed."""
        stops = (raw for each in (*after, self) for raw in each._wanted.stops)
        wanted = replace(self._wanted, stops=tuple(dict.fromkeys(stops)))
        before = [each._ordered for each in after]
        check = await check_prescription(
            self._node, patient, wanted, opened, after=before, is_last=is_last
        )
        return replace(check.judged, ordered=replace(self._ordered, is_line=False))

    async def issue(
        self, patient: bytes, because: str, second: Sequence[Signer], *, extended: bool
    ) -> bool:
        """Prescribe it, valid as the country says. Raises ``Against`` and ``Denied``.

        It is controlled, or of one maker only, if its last prescription was. The ``stops`` follow
        under its name; returns whether they did, which older rules or a missing key prevent.
        """
        valid_days = country_of(self._node.desk).papers.valid_days_max if extended else 0
        wanted = replace(self._as_before(patient), valid_days=valid_days)
        issued = await self._node.prescriptions.prescribe(patient, wanted, because, second)
        if not issued.receipt.verdict.applied:
            raise Conflict(issued.receipt.meaning, code="refused")
        stops = [*map(read_resource, self._wanted.stops)]
        notes = await note_drafts(self._node, patient, issued.receipt.id, stops)
        receipts = await self._node.submit_drafts(notes) if notes else ()
        return sum(each.verdict.applied for each in receipts) == len(stops)

    def _as_before(self, patient: bytes) -> Wanted:
        wanted, last = self._wanted, last_prescription(self._node, patient, self.medicine)
        if last is None:
            return wanted
        is_fixed = not self._ordered.terms and last.prescribed and last.prescribed.fixed
        controlled = wanted.controlled or last.terms.controlled
        return replace(wanted, controlled=controlled, fixed=wanted.fixed or bool(is_fixed))

    @property
    def medicine(self) -> str:
        """What the prescription will call it."""
        return self._wanted.medicine


def _name_and_order(ordered: ProductOrder) -> tuple[str, MedicineOrder]:
    """A line's directions that were not understood whole are printed as typed, and only so."""
    order, words = ordered.order, ordered.unread_line
    if not words:
        return ordered.product, order
    if order.is_unsure:
        order = replace(order, unread_dose="", is_unsure=False, frequency=None)
    name = ordered.text.removesuffix(words).strip(", ") or ordered.product
    return name, replace(order, unread=(*order.unread, words))


def _must_be_prescribable(ordered: ProductOrder, order: MedicineOrder) -> None:
    must_be_one(ordered.product)
    if ordered.added_to:
        raise Invalid(
            "a medicine that is added to an infusion must be given here, with that infusion"
        )
    if not order.supplies:
        raise Invalid(NOTHING_TO_PRESCRIBE)
    if order.dose and not (order.times or order.frequency or order.unread):
        raise Invalid("choose how many times a day")


def _must_fit_label(order: MedicineOrder) -> None:
    most = DIRECTIONS_CHARS_MAX if order.steps else LINE_CHARS_MAX
    if len(directions_of(order)) <= most:
        return
    if order.steps:
        raise Invalid.of(
            "steps", say("the changing doses do not fit on one label: write two prescriptions")
        )
    raise Invalid.of("directions", say("at most {0}", most))
