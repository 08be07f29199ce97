"""A prescription as an answer: what it says, what is left, and why nothing can be given."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container
from contextlib import suppress
from typing import Final

from p2pmed.errors import INPUT_ERRORS, DecodeError
from p2pmed.functions.as_of import AsOf
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.ledger.state import Readable
from p2pmed.medical.care.prescriptions.answers import Given, Line, Shown, Waiting
from p2pmed.medical.care.prescriptions.bodies import PrescriptionGive, PrescriptionRefusal
from p2pmed.medical.care.prescriptions.contents import (
    PharmacyDispensing,
    PrescriptionContent,
    open_dispensing,
    unwrapped_key,
)
from p2pmed.medical.care.prescriptions.fhir import NotedOrder, label_text, prescribed_order
from p2pmed.medical.care.prescriptions.prescribers import prescriber_faults
from p2pmed.medical.care.prescriptions.prescription_lookup import FoundPrescription, as_of, opened
from p2pmed.medical.care.prescriptions.questions import (
    allowed_now,
    has_ledger,
    is_abroad,
    is_sole_decider,
    refusal,
)
from p2pmed.medical.care.prescriptions.rows import (
    GIVEN,
    PRESCRIPTIONS,
    Facts,
    GivenRow,
    State,
    prescription_facts,
)
from p2pmed.medical.care.prescriptions.sentences import counted, how_taken, why_not
from p2pmed.medical.care.prescriptions.sheet import number_of
from p2pmed.medical.care.prescriptions.substitutes import count_in
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.sealed_body import SealBinding
from p2pmed.medical.supply.medicines import Unit
from p2pmed.mesh.colleagues import facility_places
from p2pmed.mesh.successors import acts_as_device
from p2pmed.values import replace

OVER: Final = frozenset({State.FILLED, State.CLOSED, State.CANCELLED, State.EXPIRED})
LISTED_MAX: Final = 200
"""Opened for one list: a fifth of a second."""
CLOSED: Final = PrescriptionContent(
    patient="",
    birth="",
    reach="",
    medicine="(closed to this place: scan the sheet)",
    unit=Unit.PIECE,
    dose="",
    times=0,
    every=1,
    directions="",
    fixed=False,
    prescriber="",
    clinic="",
    phone="",
    checked=(),
    unchecked=(),
    accepted=(),
    agreed=(),
)
"""What is shown to whoever may not read it."""


def shown(
    desk: Desk, found: FoundPrescription, noted: NotedOrder | None = None, *, at: str = ""
) -> Shown:
    """A prescription for whoever fills it, here or ``at`` another place."""
    day, facts, terms = desk.days.this_day(), found.facts, found.terms
    said, current, holder = found.prescribed or CLOSED, facts.standing(day), facts.holder(day)
    no = refusal(desk, found, 1)
    if no is None and terms.pharmacy not in ("", at or own_place(desk)):
        no = PrescriptionRefusal.ELSEWHERE
    stop, caution = prescriber_faults(desk, found) if no is None else ("", "")
    dated, is_free = as_of(desk, found), no is None and not stop
    needs_answer = is_free and not terms.pharmacy and _may_be_cut_off(desk, found)
    is_alone = needs_answer and not _may_answer(desk, found, dated)
    return Shown(
        prescription=found.id,
        number=number_of(found.id),
        state=facts.state(day),
        known=found.known,
        patient=said.patient,
        birth_date=said.birth,
        medicine=said.medicine,
        unit=said.unit if found.prescribed else None,
        dose=how_taken(said),
        directions=join_parts(", ", label_text(said, prescribed_order(said, noted))),
        fixed=said.fixed,
        controlled=terms.controlled,
        quantity=terms.quantity,
        supplies=terms.supplies,
        days=terms.days,
        given=current.given,
        left=current.left,
        due=day_text(current.due) if current.due is not None else None,
        written=day_text(terms.written),
        until=day_text(terms.until),
        pharmacy=terms.pharmacy,
        holder=holder.place if holder else "",
        prescriber=said.prescriber,
        clinic=said.clinic,
        phone=said.phone,
        checked=said.checked,
        unchecked=tuple(read_stored_sentence(each, "warned") for each in said.unchecked),
        accepted=tuple(read_stored_sentence(each, "warned") for each in said.accepted),
        gifts=tuple(_gift(desk, found, each, row) for each, row in facts.given),
        why_not=why_not(found, no, day) if no else stop,
        needs_answer=needs_answer,
        elsewhere=is_free and not dated.recent,
        offered=allowed_now(desk, found, is_alone=is_alone) if is_free else 0,
        caution=caution,
        as_of=dated,
    )


def _may_be_cut_off(desk: Desk, found: FoundPrescription) -> bool:
    """Whether the ledger that decides who gives it may fail to confirm this place's reservation."""
    if not has_ledger(desk, found):
        return not is_sole_decider(desk, found)
    if not acts_as_device(desk.state(), desk.key, found.by) and is_abroad(desk, found):
        return True
    held = found.facts.holder(desk.days.this_day())
    if held and clinic_of(desk).is_own(held.by) and desk.receipt(held.id).final_place:
        return False
    return not (desk.has_peers or desk.decides_alone)


def _may_answer(desk: Desk, found: FoundPrescription, dated: AsOf) -> bool:
    """Whether the ledger that decides can be reached now, to agree that this place gives it all."""
    place = desk.describe(found.by).place
    is_linked = all(each.linked for each in dated.news if each.place == place)
    return has_ledger(desk, found) and desk.has_peers and dated.recent and is_linked


def _gift(desk: Desk, found: FoundPrescription, entry_id: bytes, row: GivenRow) -> Given:
    dispensed = dispensed_of(desk, entry_id, found.key)
    return Given(
        id=entry_id,
        day=day_text(row.day),
        place=row.place,
        quantity=row.quantity,
        medicine=dispensed.medicine if dispensed else "",
        reason=dispensed.reason if dispensed else "",
        amount=read_stored_sentence(dispensed.packs[-1], "count")
        if dispensed and count_in(dispensed)
        else "",
    )


def dispensed_of(desk: Desk, given: bytes, key: bytes | None = None) -> PharmacyDispensing | None:
    """What was handed over by the transaction ``given``: opened with the prescription's ``key``, or
    by the place that gave it. ``None`` if it is not here, or closed.
    """
    entry = desk.find(given)
    body = desk.body(entry) if entry is not None else None
    if entry is None or not isinstance(body, PrescriptionGive):
        return None
    name = entry.envelope.subject
    key = key or unwrapped_key(body.told, desk.secrets(), network=desk.network, name=name)
    if key is None:
        return None
    place = SealBinding(network=desk.network, patient=name, author=entry.author)
    try:
        return open_dispensing(body.sealed, key=key, place=place)
    except DecodeError:
        return None


def unfinished(desk: Desk, closed: Container[bytes] = ()) -> Waiting:
    """Prescriptions that this place issued, prepares, owes a part of, or alone may fill, and that
    are not over: the newest ones, and how many more there are. Those that are ``closed`` show no
    content. What it owes comes first in that choice, and stays when the prescription expires.
    """
    here, day, state = own_place(desk), desk.days.this_day(), desk.state()
    waiting, places = (
        [],
        set(facility_places(state, here)),
    )  # a laptop brings its prescriptions along
    given = _given_in_all(state)
    for each, row in PRESCRIPTIONS.scan(state):
        if day <= row.terms.until or given[each] % row.terms.quantity:
            facts = prescription_facts(state, each)
            if _waits(facts, places, day):
                waiting.append((_owes(facts, places), row.terms.written, each))
    chosen = sorted((e[1:] for e in sorted(waiting, reverse=True)[:LISTED_MAX]), reverse=True)
    lines = []
    for _, each in chosen:
        with suppress(*INPUT_ERRORS):  # its entry may have been deleted here
            found = opened(desk, each)
            if found.prescribed or day <= found.terms.until:  # else its patient was erased
                lines.append(
                    line(desk, replace(found, prescribed=None) if each in closed else found)
                )
    lines = [e for e in lines if e.is_owed_late or e.state not in OVER]  # voided with their visits
    return Waiting(prescriptions=tuple(lines), more=max(0, len(waiting) - LISTED_MAX))


def _given_in_all(state: Readable) -> Counter[bytes]:
    found = Counter[bytes]()
    for key, row in GIVEN.scan(state):
        found[key[:32]] += 0 if row.undone else row.quantity
    return found


def _waits(facts: Facts, places: set[str], day: int) -> bool:
    assert facts.row is not None
    if facts.state(day) in OVER:
        return facts.is_owed_late(day) and _owes(facts, places)
    holder = facts.holder(day)
    concerned = facts.row.place, facts.row.terms.pharmacy, holder.place if holder else None
    return not places.isdisjoint(concerned) or _owes(facts, places)


def _owes(facts: Facts, places: Container[str]) -> bool:
    """Whether a place gave the last part of a supply that is not complete."""
    if not (facts.row and facts.given and facts.given[-1][1].place in places):
        return False
    return bool(sum(each.quantity for each in facts.gifts) % facts.row.terms.quantity)


def line(desk: Desk, found: FoundPrescription) -> Line:
    """A prescription of the ledger in a list."""
    said, day = found.prescribed or CLOSED, desk.days.this_day()
    return Line(
        prescription=found.id,
        number=number_of(found.id),
        state=found.facts.state(day),
        patient=said.patient,
        medicine=said.medicine,
        left=counted(found.prescribed, found.facts.standing(day).left),
        until=day_text(found.terms.until),
        is_owed_late=found.facts.is_owed_late(day),
    )
