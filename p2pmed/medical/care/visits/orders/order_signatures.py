"""List and sign the prescriptions that visits have ordered, for programs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from p2pmed.errors import NotFound
from p2pmed.identity.persons import Signer
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.supply.medicines import MedicationOrder
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.care.prescriptions import Line
    from p2pmed.medical.care.visits.context import VisitsContext


class OrderToSign(Redacted, kw_only=True):
    """A visit's order that waits for a prescriber's signature."""

    patient: bytes
    order: MedicationOrder


class OrderSigning:
    """The part of ``node.visits`` that turns orders into prescriptions."""

    def __init__(self, node: VisitsContext) -> None:
        self._node = node

    async def to_sign(self, patient: bytes | None = None) -> list[OrderToSign]:
        """List the orders that wait for a signature: one patient's, or the whole clinic's."""
        node = self._node
        node.desk.require("visits.read")
        if patient:
            node.desk.refuse_unknown(patient)
        patients = [patient] if patient else await unsigned_orders.patients_waiting(node)
        return [
            OrderToSign(patient=who, order=each.as_read(node))
            for who in patients
            for each in await self._waiting(who)
        ]

    async def sign(
        self, waiting: OrderToSign, *, because: str = "", second: Sequence[Signer] = ()
    ) -> Line:
        """Issue the prescription for an order of ``to_sign``, and stop what it replaces.

        Raises ``Against`` for a warning that is not answered, and ``NotFound`` if the order was
        signed, changed or withdrawn meanwhile.
        """
        node, patient = self._node, waiting.patient
        node.desk.require("prescription.issue")
        async with node.desk.turns.turn():
            same = [e for e in await self._waiting(patient) if e.as_read(node) == waiting.order]
            if not same:
                raise NotFound("this visit was corrected in the meantime", hint="open it again")
            order = same[0]
            reason = because or order.because
            is_done = await order.order(node).issue(patient, reason, second, extended=False)
            await unsigned_orders.keep(node, patient, without=[order] if is_done else [])
            return unsigned_orders.issued_for(node, patient, order)[0]

    async def _waiting(self, patient: bytes) -> list[unsigned_orders.Unsigned]:
        return unsigned_orders.waiting(self._node, patient, await self._node.charts._open(patient))[
            0
        ]
