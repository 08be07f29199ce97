"""What a visit is to prescribe, until a prescriber signs it on the visit's sheet.

A prescription names no patient in the ledger, so it is never written in one request with the visit.
Meanwhile its order is kept sealed on this device, or on all of its clinic (``shared_orders.py``).
It is stored with the visit, and counts only beside that visit: no power cut loses it, and it goes
with a visit that is withdrawn.
A medicine that the order replaces is stopped with the signature, under the prescription's name. If
that fails, as in a power cut, the order stays here until somebody stops the old one by hand.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from decimal import Decimal
from itertools import chain
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.functions.local import put_rows
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.prescriptions import Line, State, VisitOrder, prescriptions_of
from p2pmed.medical.care.visits.orders import shared_orders
from p2pmed.medical.care.visits.orders.signed_orders import signed_row
from p2pmed.medical.care.visits.resources import VisitSubject
from p2pmed.medical.care.visits.unfinished_forms import FORMS, UNSIGNED
from p2pmed.medical.record.access.colleague_notes import PlainNote, seal_notes
from p2pmed.medical.record.origins import EntryOrigin
from p2pmed.medical.supply.medicines import (
    MedicationOrder,
    Part,
    ProductOrder,
    as_entered,
    order_in_json,
    read_medicine_order,
    read_part,
)
from p2pmed.sentences import say
from p2pmed.values import Redacted, asdict, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.patient.chart import OpenedChart
    from p2pmed.medical.record.access.record_batch import RecordBatch
    from p2pmed.medical.supply.medicines import CheckedMedicine

FORM: Final = UNSIGNED
_ENCODER: Final = msgspec.json.Encoder(decimal_format="number", enc_hook=str)
_DECODER: Final = msgspec.json.Decoder(float_hook=Decimal)


class Unsigned(Redacted, kw_only=True):
    """One order."""

    entered: MedicationOrder
    medicine: str
    """As its prescription will be called."""
    renews: bool
    encounter: str
    """The id of its visit."""
    before: tuple[bytes, ...]
    """The patient's prescriptions of that name that were there before it, from ``since`` on."""
    stops: tuple[bytes, ...] = ()
    """The FHIR resources that end the medicine which it replaces."""
    because: str = ""
    """The reason that the visit's form gave for its warnings."""
    follows: bytes = b""
    """The record of the order that it repeats or replaces."""
    is_old: bool = False
    """0.6.0 has kept it, and counted any ``Name 5 mg`` in tablets."""
    since: int = 0
    """Prescriptions of earlier days came before it, and need not be listed."""
    shared: bytes = b""
    """Its id among the clinic's shared orders; empty if only this device has it."""

    def _read(self, node: VisitsContext) -> ProductOrder:
        return read_part(Part(self.entered), node.medicines.row_of, is_old=self.is_old)

    def order(self, node: VisitsContext) -> VisitOrder:
        """To check or to sign."""
        origin = EntryOrigin(event=self.encounter, order=self.follows)
        ordered = self._read(node)
        return VisitOrder(
            node, ordered, renews=self.renews, stops=self.stops, origin=origin, is_saved=True
        )

    def as_read(self, node: VisitsContext) -> MedicationOrder:
        """With numbers and enum values, whichever release has kept it."""
        return _as_read(self._read(node))


def _prescribed(node: VisitsContext, patient: bytes, medicine: str) -> list[Line]:
    """A patient's prescriptions of one medicine, in whichever state."""
    with reads_to("select"):
        lines = node.prescriptions.unfinished(patient=patient).prescriptions
    return [each for each in lines if each.medicine == medicine]


def _stored(node: VisitsContext, patient: bytes) -> Iterator[tuple[Unsigned, list[Line]]]:
    """Each of a patient's orders, with the prescriptions of its medicine that came after it."""
    local = map(_decoded, node.visits._unfinished.fields(patient, FORM).get("order", ()))
    shared = (replace(_decoded(row), shared=e) for e, row in shared_orders.orders_of(node, patient))
    for order in (*local, *shared):
        yield order, issued_for(node, patient, order)


def issued_for(node: VisitsContext, patient: bytes, order: Unsigned) -> list[Line]:
    """List the prescriptions of an order's medicine that came after it."""
    lines = _prescribed(node, patient, order.medicine)
    days = _days_written(node, patient, lines) if order.since else {}
    before = {*order.before, *(each for each, day in days.items() if day < order.since)}
    return [each for each in lines if each.prescription not in before]


def _days_written(node: VisitsContext, patient: bytes, lines: Sequence[Line]) -> dict[bytes, int]:
    ids = {each.prescription for each in lines}
    with reads_to("select"):
        found = prescriptions_of(node, patient) if ids else ()
    return {each.id: each.terms.written for each in found if each.id in ids}


def _signed(node: VisitsContext, patient: bytes) -> list[tuple[bytes, bytes]]:
    """The rows that remember the visits of signed orders, before those are dropped."""
    found = _stored(node, patient)
    return [signed_row(e.encounter, lines[0].prescription) for e, lines in found if len(lines) == 1]


def kept(node: VisitsContext, patient: bytes) -> tuple[list[Unsigned], list[Unsigned]]:
    """A patient's orders to sign; and the signed ones whose old medicine is still to stop.

    The ledger tells which are signed, so a power cut doubles none.
    """
    to_sign, to_stop = list[Unsigned](), list[Unsigned]()
    for order, lines in _stored(node, patient):
        if not (states := {each.state for each in lines}):
            to_sign.append(order)
        elif order.stops and states != {State.CANCELLED}:
            to_stop.append(order)
        elif order.shared:  # each computer sees the prescription, so no note is needed
            shared_orders.forget(node, patient, order.shared)
    return to_sign, to_stop


def waiting(
    node: VisitsContext, patient: bytes, opened: OpenedChart
) -> tuple[list[Unsigned], list[Unsigned]]:
    """Of ``kept``, those whose visit stands."""
    from p2pmed.medical.care.visits.sheet import own_visits

    to_sign, to_stop = kept(node, patient)
    current = own_visits(node, opened) if to_sign or to_stop else []
    visits = {opened.said.members[each.id].get("id") for each in current}
    to_sign = [each for each in to_sign if each.encounter in visits]
    return to_sign, [each for each in to_stop if each.encounter in visits]


async def patients_waiting(node: VisitsContext) -> list[bytes]:
    """List the patients with an order to sign or to stop, the longest wait first."""
    found, local = [], [patient for patient, _ in node.visits._unfinished.forms(FORM)]
    for patient in dict.fromkeys(local + await shared_orders.patients_with_orders(node)):
        with suppress(Denied, NotFound), reads_to("select"):
            if any(waiting(node, patient, await node.charts._open(patient))):
                found.append(patient)
    return found


def order_of(
    node: VisitsContext,
    about: VisitSubject,
    ordered: ProductOrder,
    stops: Sequence[bytes] = (),
    because: str = "",
    *,
    is_saved: bool = False,
) -> Unsigned:
    """Build the draft of a prescription that a visit orders and a prescriber must sign.

    Raises ``ConfigError`` if the order cannot become a prescription.
    """
    name = VisitOrder(node, ordered, is_saved=is_saved).medicine
    days = _days_written(node, about.patient, _prescribed(node, about.patient, name))
    # Yesterday's are listed, since the signer's clock may be behind.
    since = min(max(days.values(), default=-1) + 1, node.desk.days.this_day() - 1)
    return Unsigned(
        # Unread words are checked again at the signing, with the numbers beside them.
        entered=ordered.entered if ordered.unread_words else _as_read(ordered),
        medicine=name,
        renews=ordered.is_repeat,
        encounter=about.visit,
        before=tuple(each for each, day in days.items() if day >= since),
        since=since,
        stops=tuple(stops),
        because=because,
    )


def _as_read(ordered: ProductOrder) -> MedicationOrder:
    """With numbers and enum values, as a record gives its order back. A line stays as it is."""
    if ordered.is_line:
        return ordered.entered
    kept = ("amount", "at_pharmacy", "terms", "replaces", "is_repeat", "answered")
    supply = {name: getattr(ordered.entered, name) for name in kept}
    return replace(as_entered(ordered.medicine, ordered.order), **supply)


def store(
    node: VisitsContext, written: RecordBatch, about: VisitSubject, orders: Sequence[Unsigned]
) -> None:
    """Add a visit's unsigned prescription orders to the submission that saves the visit.

    Raises ``Invalid`` if a medicine is among them twice.
    """
    names = [each.medicine for each in orders]
    if twice := next((name for name in names if names.count(name) > 1), ""):
        raise Invalid(say("{0} is there already.", twice))
    if not ((earlier := [*chain(*kept(node, about.patient))]) or orders):
        return
    others = (e for e in earlier if e.encounter != about.visit and e.medicine not in names)
    notes, rows = _changes(node, about.patient, [*others, *orders])
    written.notes += notes
    written.local += rows


def _changes(
    node: VisitsContext, patient: bytes, orders: Sequence[Unsigned]
) -> tuple[list[PlainNote], shared_orders.LocalRows]:
    """Build the notes and local rows after which a patient has exactly these orders."""
    ended = dict(shared_orders.orders_of(node, patient)).keys() - {e.shared for e in orders}
    local, new = _fields([each for each in orders if not each.shared]), list[str]()
    if shared_orders.can_share(node, patient):
        new = local.pop("order")
    notes, rows = shared_orders.changes(node, patient, new, ended)
    if local.get("order"):
        rows.append(node.visits._unfinished.row(patient, local, FORM))
    else:
        rows.append(FORMS.row(patient + FORM, None))
    return notes, [*_signed(node, patient), *rows]


def move(
    node: VisitsContext,
    written: RecordBatch,
    patient: bytes,
    events: Sequence[str],
    to: bytes,
    new_visit: str,
) -> list[str]:
    """Copy a visit's unsigned prescriptions when the visit is reassigned to another patient.

    Returns what is to sign there. They stop nothing, and their warnings are unanswered.
    """
    about = VisitSubject(patient=to, visit=new_visit, at="")
    moved = (each.entered for each in kept(node, patient)[0] if each.encounter in events)
    orders = (replace(each, replaces="", is_repeat=False) for each in moved)
    new = [
        order_of(node, about, read_medicine_order(each, node.medicines.row_of), is_saved=True)
        for each in orders
    ]
    if new:
        store(node, written, about, new)
    shared_orders.conceal(node, written)
    return reminders(new)


async def check_in_order(
    node: VisitsContext, patient: bytes, orders: Sequence[Unsigned], opened: OpenedChart | None
) -> list[CheckedMedicine]:
    """Check each order against the chart and the orders before it, as signing them will."""
    read = [each.order(node) for each in orders]
    return [
        await each.check(patient, opened, after=read[:at], is_last=each is read[-1])
        for at, each in enumerate(read)
    ]


def reminders(orders: Sequence[Unsigned]) -> list[str]:
    """Build a reminder message for each prescription that still needs a prescriber's signature."""
    return [say("Sign the prescription on the visit's sheet: {0}", e.medicine) for e in orders]


async def keep(node: VisitsContext, patient: bytes, *, without: Sequence[Unsigned] = ()) -> None:
    """Store what is left to do of a patient's orders; durable on return."""
    done = [replace(each, shared=b"") for each in without]  # it may have been shared since
    left = [e for e in chain(*kept(node, patient)) if replace(e, shared=b"") not in done]
    notes, rows = _changes(node, patient, left)
    if drafts := seal_notes(node.desk, notes):
        await node.submit_drafts(drafts, local=lambda _: rows)
    else:
        put_rows(node.desk.disk, rows)
        await node.desk.flush()


def _fields(orders: Sequence[Unsigned]) -> dict[str, list[str]]:
    return {"order": [*map(_encoded, orders)]}


def _encoded(order: Unsigned) -> str:
    said = asdict(order) | {"stops": [each.decode() for each in order.stops]}
    del said["shared"]
    return _ENCODER.encode(said).decode()


def _decoded(row: str) -> Unsigned:
    said = _DECODER.decode(row)
    said.setdefault("is_old", "wish" in said)
    entered = said.pop("entered", None) or order_in_json(said.pop("wish"))  # as 0.6.0 kept it
    said["entered"] = MedicationOrder.from_argument("entered", entered)
    if "since" in said:  # as text, which packs well; earlier releases kept base64
        said["stops"] = [each.encode() for each in said["stops"]]
    for name in ("before", "stops"):
        said[name] = msgspec.convert(said.get(name, ()), tuple[bytes, ...])
    return Unsigned(**said | {"follows": msgspec.convert(said.get("follows", ""), bytes)})
