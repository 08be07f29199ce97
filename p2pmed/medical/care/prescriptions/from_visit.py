"""A medicine of a visit's form as a prescription, so that nobody types it again."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Conflict, Invalid
from p2pmed.identity.persons import Signer
from p2pmed.medical.care.prescriptions.origins import keep_origin
from p2pmed.medical.care.prescriptions.renewals import check_prescription, last_prescription
from p2pmed.medical.care.prescriptions.writing import Wanted, terms_of
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.record.access.noting import note_drafts
from p2pmed.medical.record.origins import NO_ORIGIN, Origin
from p2pmed.medical.supply.medicines.entry import NOTHING_TO_PRESCRIBE
from p2pmed.medical.supply.medicines.forms import Dose, Route
from p2pmed.medical.supply.medicines.gate import Judged
from p2pmed.medical.supply.medicines.orders import Frequency
from p2pmed.medical.supply.medicines.planning import planned
from p2pmed.medical.supply.medicines.quantities import spelled
from p2pmed.medical.supply.medicines.wishes import UNSAID, PrescriptionTerms, Wish
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart.service import Opened
    from p2pmed.medical.ports import Records

DIRECTIONS_CHARS_MAX: Final = 200


class VisitOrder:
    """One medicine to prescribe. Raises ``ConfigError`` if its fields make no prescription.

    ``renews``: the patient takes it already, and it is to go on. ``stops``: the FHIR resources
    that will end what it replaces. ``origin``: its visit, and the order that it follows.
    """

    def __init__(
        self,
        node: Records,
        wish: Wish,
        *,
        renews: bool = False,
        stops: Sequence[bytes] = (),
        origin: Origin = NO_ORIGIN,
    ) -> None:
        one = planned(wish, node.medicines.row_of)
        order, words = one.order, one.order.unread_dose
        if wish.added_to:
            raise Invalid("an additive is given here, with its infusion")
        if not wish.supplies:
            raise Invalid(NOTHING_TO_PRESCRIBE)
        is_doubted = order.doubted is not None or words.endswith(UNSAID)
        unread = (*order.unread, one.unread_line, words.removesuffix(UNSAID) * is_doubted)
        if text := next(filter(None, unread), ""):
            raise Invalid(say("“{0}” was not understood. Enter it again.", text[:40]))
        if order.dose and not (order.times or order.frequency):
            raise Invalid("choose how many times a day")
        self._origin = origin
        self._node, self._unit = node, order.product.unit
        self._wish = Wish(
            medicine=one.wish.medicine if one.is_typed else one.text,
            dose="" if order.steps else _typed(order.dose),  # no field holds several
            evening=_typed(order.evening),
            frequency=""
            if order.frequency is Frequency.DAILY or order.steps
            else order.frequency or "",
            times=order.times or 1,
            every=order.every,
            days=order.days,
            quantity=order.amount if order.steps else order.quantity,
            route=wish.route,
            lasting=wish.lasting,
            directions=wish.directions,
            instead=wish.instead,
            terms=wish.terms,
        )
        said = words or ("" if self._wish.dose else "; ".join(order.schedule()))
        start = f"from {order.start}" if order.start else ""
        directions = ", ".join(filter(None, (said, start, wish.directions)))
        if len(directions) > DIRECTIONS_CHARS_MAX:
            raise Invalid.of("directions", say("at most {0}", DIRECTIONS_CHARS_MAX))
        self._stepped, terms = order if order.steps else None, wish.terms or PrescriptionTerms()
        self._wanted = Wanted(
            order=node.prescriptions.order_of(self._wish, self._unit),
            medicine=self._wish.medicine,
            repeats=terms.repeats,
            controlled=terms.controlled,
            pharmacy=terms.pharmacy,
            directions=directions,
            fixed=terms.fixed,
            phone=terms.phone,
            renews=renews,
            stops=tuple(stops),
        )
        terms_of(self._wanted, node.desk.days.this_day())

    async def check(self, patient: bytes, opened: Opened | None) -> Judged:
        """What ``issue`` would find; nothing is written."""
        check = await check_prescription(self._node, patient, self._wanted, self._stepped, opened)
        return replace(check.judged, wish=replace(self._wish, elsewhere=True))

    async def issue(
        self, patient: bytes, because: str, second: Sequence[Signer], *, extended: bool
    ) -> bool:
        """Prescribe it, valid as the country says. Raises ``Against`` and ``Denied``.

        It is controlled, or of one maker only, if its last prescription was. The ``stops`` follow
        under its name; returns whether they did, which older rules or a missing key prevent.
        """
        wish, terms = self._wish, self._wish.terms or PrescriptionTerms()
        if self._stepped:  # the prescription has its doses in words only
            judged = await self.check(patient, None)
            if not judged.passes(because, seconded=bool(second)):
                raise judged.refusal(because)
        last = last_prescription(self._node, patient, wish.medicine)
        issued = await self._node.prescriptions.issue(
            patient,
            wish.medicine,
            wish.dose,
            times=wish.times,
            days=wish.days,
            every=wish.every,
            quantity=wish.quantity,
            unit=self._unit,
            directions=self._wanted.directions,
            frequency=Frequency(wish.frequency) if wish.frequency else None,
            evening=wish.evening,
            route=Route(wish.route) if wish.route else None,
            lasting=wish.lasting is True,
            course=wish.lasting is False,
            valid_days=country_of(self._node.desk).papers.days_valid(extended=extended),
            repeats=terms.repeats,
            pharmacy=terms.pharmacy or None,
            phone=terms.phone,
            controlled=terms.controlled or bool(last and last.terms.controlled),
            fixed=terms.fixed
            or bool(last and not wish.terms and last.prescribed and last.prescribed.fixed),
            renews=self._wanted.renews,
            stops=self._wanted.stops,
            because=because,
            second=second,
        )
        if not issued.receipt.verdict.applied:
            raise Conflict(issued.receipt.meaning, code="refused")
        await keep_origin(self._node, patient, issued.receipt.id, self._origin)
        stops = [*map(read_resource, self._wanted.stops)]
        notes = await note_drafts(self._node, patient, issued.receipt.id, stops)
        receipts = await self._node.submit_drafts(notes) if notes else ()
        return sum(each.verdict.applied for each in receipts) == len(stops)

    @property
    def medicine(self) -> str:
        """What the prescription will call it."""
        return self._wish.medicine


def _typed(dose: Dose | None) -> str:
    return f"{spelled(dose.number)} {dose.unit.value}" if dose else ""
