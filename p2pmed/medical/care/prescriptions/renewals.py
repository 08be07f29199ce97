"""Run a prescription's safety checks, reusing earlier overrides for an unchanged renewal.

Marks tell which findings were answered (``medicines/repeats.py``). A pharmacy reads the
prescription, and its format is fixed, so they are kept in a note beside it, with the order. The
record shows both as part of the prescription, and never the note itself.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.references import references
from p2pmed.identity.persons import Countersignature
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.care.prescriptions.contents import PrescriptionContent
from p2pmed.medical.care.prescriptions.fhir import NotedOrder, note_json
from p2pmed.medical.care.prescriptions.in_records import prescriptions_of
from p2pmed.medical.care.prescriptions.prescription_draft import (
    Wanted,
    directions_of,
    dose_of,
    terms_of,
)
from p2pmed.medical.care.prescriptions.prescription_lookup import FoundPrescription
from p2pmed.medical.care.prescriptions.questions import SECONDED_BEFORE
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.record.access.sending_home import send_home
from p2pmed.medical.record.access.unlinkable_records import aside_drafts
from p2pmed.medical.record.origins import EntryOrigin, with_origin
from p2pmed.medical.supply.medicines import (
    CONSIDERED,
    CheckedMedicine,
    FindingLevel,
    ProductOrder,
    SafetyFinding,
    answered_before,
    doubting,
    for_checks,
    known_about,
    marks_of,
    number_text,
    open_for_checks,
    slips,
    unread_gaps,
    with_answers,
)
from p2pmed.values import Redacted, replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.care.prescriptions.ordering_context import OrderingContext
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.chart import OpenedChart

LINE_CHARS_MAX: Final = 200
ANSWERED_BEFORE: Final = " This was answered before."
"""Stands for a reason that is on another prescription, or on a medicine that was handed out."""


class PrescriptionCheck(Redacted, kw_only=True):
    """The result of a prescription's safety checks.

    Findings that a prescriber has answered before count only as notes.
    """

    judged: CheckedMedicine
    lines: tuple[str, ...] = ()
    """Those findings as a pharmacy may read them, each with its earlier reason."""
    agreed: tuple[Countersignature, ...] = ()
    """The last prescription's second signature, if it covers exactly this one's findings."""


async def check_prescription(
    node: OrderingContext,
    patient: bytes,
    wanted: Wanted,
    opened: OpenedChart | None = None,
    *,
    after: Sequence[ProductOrder] = (),
    is_last: bool = True,
) -> PrescriptionCheck:
    """Run the medication safety checks on a prescription.

    ``after`` are the unsigned orders before it. Unless it ``is_last``, a further one follows.
    """
    entered, opened = wanted.order, await open_for_checks(node, patient, opened)
    order = for_checks(entered, wanted.medicine, is_new=not wanted.renews, is_direct=False)
    order = replace(order, is_repeat=wanted.renews, is_last=is_last)
    fresh = await node.medicines.screen(
        patient, order, extra=wanted.stops, found=slips(entered), opened=opened, beside=after
    )
    fresh = _with_unread(replace(fresh, order=entered))
    if not fresh.against:
        return PrescriptionCheck(judged=fresh)
    last = last_prescription(node, patient, wanted.medicine) if wanted.renews else None
    if wanted.renews and (last is None or _is_unchanged(last, wanted)):
        marks = marks_of(await node.charts._build(opened), [wanted.medicine])
        fresh = replace(fresh, ordered=replace(fresh.ordered, answered=marks))
    known = await known_about(node, patient, clinic_today(node), wanted.stops, opened)
    marked = await with_answers(node, patient, fresh, known, [], opened)
    answered = [e for e in fresh.whole.found if e not in marked.whole.found]
    fresh, before = replace(fresh, marks=marked.marks), last.prescribed if last else None
    return _carried(fresh, answered, before)


def _with_unread(one: CheckedMedicine) -> CheckedMedicine:
    """The pharmacy is told of words that were not understood, and the dose is not clear."""
    dose = one.order.unread_dose if one.order.doubted else ""
    gaps = unread_gaps(filter(None, (*one.order.unread, dose)))
    whole, shared = (doubting(e.plus((), gaps), one) for e in (one.whole, one.shared))
    return replace(one, whole=whole, shared=shared) if gaps else one


def as_listed(node: OrderingContext, wanted: Wanted) -> Wanted:
    """Apply what the country says: whether it is controlled, and how long it is valid."""
    is_listed = node.medicines.is_controlled(wanted.medicine, wanted.order.product.unit)
    usual_days = 0 if wanted.repeats else country_of(node.desk).papers.valid_days
    return replace(
        wanted,
        controlled=wanted.controlled or is_listed,
        valid_days=wanted.valid_days or usual_days,
    )


def last_prescription(node: Records, patient: bytes, medicine: str) -> FoundPrescription | None:
    """Find the patient's newest prescription of a medicine."""
    with reads_to("select"):
        found = prescriptions_of(node, patient)
    same = [e for e in found if e.prescribed and e.prescribed.medicine == medicine]
    return max(reversed(same), key=lambda each: each.terms.written, default=None)


class NoteAside(Redacted):
    """What a prescription's fixed format cannot hold: its order, answered warnings and origin."""

    order: NotedOrder | None
    marks: tuple[str, ...]
    origin: EntryOrigin

    async def write_with(
        self, node: Records, patient: bytes, name: bytes, issue: Wire, secret: Category | None
    ) -> Receipt:
        """Write it with its prescription, which is sealed under the category ``secret``, if any."""
        raw = with_origin(note_json(patient, self.order, self.marks, secret), self.origin)
        refs = await references(node, issue, name, ())
        aside = await aside_drafts(node, patient, name, read_resource(raw))
        drafts = [Draft(body=issue, subject=name, refs=tuple(refs)), *aside]
        receipts = await node.submit_drafts(drafts)
        await send_home(node, patient, receipts)
        return receipts[0]


def _is_unchanged(last: FoundPrescription, wanted: Wanted) -> bool:
    if last.prescribed is None or last.facts.ended:
        return False
    old, order, dose = last.prescribed, wanted.order, dose_of(wanted.order)
    before = old.unit, old.dose, old.times, old.every, old.directions
    now = order.product.unit, number_text(dose) if dose else "", order.times, order.every
    is_same_supply = last.terms.supply == terms_of(wanted, last.terms.written).supply
    return is_same_supply and before == (*now, directions_of(order))


def _shared(finding: SafetyFinding, judged: CheckedMedicine) -> SafetyFinding:
    """The finding as a pharmacy reads it, which may stand for several."""
    written = finding.as_written()
    is_open = written in judged.shared.found
    return written if is_open else SafetyFinding(level=finding.level, text=CONSIDERED)


def _carried(
    fresh: CheckedMedicine, answered: Sequence[SafetyFinding], before: PrescriptionContent | None
) -> PrescriptionCheck:
    """Turn the ``answered`` findings into notes, and find their lines."""
    requested = [_shared(e, fresh) for e in fresh.whole.found if e.level and e not in answered]
    kept = [e for e in fresh.shared.found if e.level and e not in requested]
    earlier = before.accepted if before else ()

    def line(text: str) -> str:
        same = (each for each in earlier if each.startswith(text[:LINE_CHARS_MAX]))
        return next(same, f"{text}{ANSWERED_BEFORE}"[:LINE_CHARS_MAX])

    def noted(
        found: Sequence[SafetyFinding], done: Sequence[SafetyFinding]
    ) -> tuple[SafetyFinding, ...]:
        return tuple(answered_before(each) if each in done else each for each in found)

    judged = replace(
        fresh,
        whole=replace(fresh.whole, found=noted(fresh.whole.found, answered)),
        shared=replace(fresh.shared, found=noted(fresh.shared.found, kept)),
    )
    lines = tuple(dict.fromkeys(line(each.text) for each in kept))
    if before and not requested and {*lines} == {*earlier}:
        return PrescriptionCheck(judged=judged, lines=earlier, agreed=before.agreed)
    if (
        SafetyFinding(level=FindingLevel.STOP, text=CONSIDERED) in kept
    ):  # the old signature fits no new lines
        lines = tuple(dict.fromkeys((*lines, SECONDED_BEFORE)))
    return PrescriptionCheck(judged=judged, lines=lines)
