"""Prescriptions as transactions: issued, held, given, taken back, ended.

Rule: an act is refused by what its author knew, and contradicts what he did not. A tablet that was
handed over is in the patient's house, whatever a ledger says: so what two pharmacies gave that
were cut off from each other counts on both sides, and opens a discrepancy that names both. What an
author knew are the entry's ``refs``, which the node adds by itself (``follows``), and the author's
own log. Both come first in every order, so every ledger gives the same verdict.

A hold asks for leave before anything is handed over. It is refused by all that the ledger knows.

Implements ``spec/prescriptions.md``.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from typing import Any, Final

import msgspec

from p2pmed.kinds.concerns import Concerns
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES, Role, role_texts
from p2pmed.kinds.traits import EffectOnReads, TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.care.prescriptions.bodies import (
    PrescriptionEnd,
    PrescriptionGive,
    PrescriptionHold,
    PrescriptionIssue,
    PrescriptionRefusal,
    PrescriptionRelease,
    PrescriptionUndo,
    PrescriptionVoid,
)
from p2pmed.medical.care.prescriptions.rows import (
    ENDED,
    GIVEN,
    HELD,
    PRESCRIPTIONS,
    VOIDED,
    EndRow,
    Facts,
    GivenRow,
    HoldRow,
    State,
    TermsRow,
    prescription_facts,
)
from p2pmed.medical.care.prescriptions.supplies import excess
from p2pmed.medical.record.clinic_laptops import are_kept_apart
from p2pmed.medical.record.traits import HasPublicReason, MedicalTrait, SealedFor
from p2pmed.mesh.colleagues import facility_places
from p2pmed.mesh.discrepancies import record_discrepancy
from p2pmed.mesh.membership import APART_SINCE
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

GIFTS_MAX: Final = 48
"""Of one prescription: all of them fit among an entry's references."""
_transaction: Final = Family(
    everywhere=True, traits=(EffectOnReads.ADDS, MedicalTrait.CHANGES_LETTERS)
)


# --- what an author knew -------------------------------------------------------------------


def _follows(body: Any, state: Readable) -> Iterator[bytes]:
    """All that its author knows of the prescription."""
    yield body.prescription
    facts = prescription_facts(state, body.prescription)
    if facts.held:
        yield facts.held.id
    for entry_id, _ in (*facts.ended, *facts.given):
        yield entry_id
    for _, row in GIVEN.scan(state, body.prescription):
        yield row.undone


def _known(act: Act[Any], facts: Facts) -> Facts:
    """What of ``facts`` the author knew."""
    refs, me = frozenset(act.entry.envelope.refs), act.entry.author

    def known(entry_id: bytes, by: bytes) -> bool:
        return by == me or entry_id in refs

    held, written = facts.held, []
    for entry_id, row in facts.written:
        if known(entry_id, row.by):
            taken_back = row.undone and known(row.undone, row.undone_by)
            as_known = row if taken_back else msgspec.structs.replace(row, undone=b"")
            written.append((entry_id, as_known))
    return replace(
        facts,
        written=tuple(written),
        held=held if held and known(held.id, held.by) else None,
        ended=tuple(each for each in facts.ended if known(each[0], each[1].by)),
    )


def _over(facts: Facts, day: int) -> PrescriptionRefusal | None:
    """Why nothing can be given on ``day``, whoever asks."""
    return {
        State.FILLED: PrescriptionRefusal.FILLED,
        State.CANCELLED: PrescriptionRefusal.CANCELLED,
        State.CLOSED: PrescriptionRefusal.CLOSED,
        State.EXPIRED: PrescriptionRefusal.EXPIRED,
    }.get(facts.state(day))


def refused(facts: Facts, place: str, day: int, quantity: int = 0) -> PrescriptionRefusal | None:
    """Why ``quantity`` (0: nothing yet) cannot be given at ``place`` on ``day``; the prescription
    must be known.
    """
    assert facts.row is not None
    if no := _over(facts, day):
        return no
    holder = facts.holder(day)
    if holder is not None and holder.place != place:
        return PrescriptionRefusal.HELD
    left = facts.standing(day)
    if quantity > left.left:
        return PrescriptionRefusal.OVER if left.left else PrescriptionRefusal.EARLY
    return None


# --- contradictions ------------------------------------------------------------------------


def _compare(act: Act[Any], view: View, prescription: bytes) -> None:
    """Open a discrepancy if more was given than prescribed: by whom, and who gave it before."""
    facts = prescription_facts(view, prescription)
    if facts.row is None:
        return
    at = excess(facts.row.terms.supply, facts.gifts)
    if at is None:
        return
    late, row = facts.given[at]
    before = facts.given[:at]
    others = [entry_id for entry_id, each in before if each.place != row.place]
    first = (others or [entry_id for entry_id, _ in before] or [prescription])[-1]
    _contradict(act, view, PrescriptionRefusal.TWICE, first, late)


def _contradict(
    act: Act[Any], view: View, reason: PrescriptionRefusal, first: bytes, second: bytes
) -> None:
    record_discrepancy(view, reason.value, first, second, act.context.time_ms)


# --- the rules -----------------------------------------------------------------------------


def _check_issue(act: Act[PrescriptionIssue], view: View) -> Checked:
    if act.body.fault or not act.entry.envelope.subject:
        return Rejection.MALFORMED
    terms = act.body.terms
    return PrescriptionRefusal.REPEATS if terms.controlled and terms.supplies > 1 else None


def _is_addressed(body: PrescriptionIssue) -> bool:
    """The patient is on the way to that pharmacy."""
    return bool(body.terms.pharmacy)


def _addressee(body: PrescriptionIssue) -> str:
    return body.terms.pharmacy


@_transaction(
    "prescription.issue",
    PrescriptionIssue,
    _check_issue,
    scope="prescribe",
    contradicts=True,
    concerns=Concerns(to=_addressee),
    urgent=_is_addressed,
    prunable=True,
    roles=role_texts(Role.CLINIC, Role.HOSPITAL),
    refusals=PrescriptionRefusal,
    since=5,
    title="writing of a prescription",
    traits=(SealedFor.ADMITTED, MedicalTrait.COMPARED_APART),
)
def _issue(act: Act[PrescriptionIssue], view: View) -> None:
    """Refused `repeat_not_allowed` for a controlled medicine with more than one supply."""
    row = TermsRow(terms=act.body.terms, by=act.entry.author, place=act.member.place)
    PRESCRIPTIONS.put(view, row, act.entry.id)
    _compare(act, view, act.entry.id)


def _check_hold(act: Act[PrescriptionHold], view: View) -> Checked:
    facts, place = prescription_facts(view, act.body.prescription), act.member.place
    if facts.row is None:
        return PrescriptionRefusal.UNKNOWN
    if facts.row.terms.pharmacy not in ("", place):
        return PrescriptionRefusal.ELSEWHERE
    day, now = act.body.day, act.context
    if not now.provisional:  # whose clock is ahead cannot wait out another's hold
        day = min(day, now.time_ms // DAY_MS + 1)
    return refused(facts, place, day)


def _apply_hold(act: Act[PrescriptionHold], view: View) -> None:
    row = HoldRow(by=act.entry.author, place=act.member.place, day=act.body.day, id=act.entry.id)
    HELD.put(view, row, act.body.prescription)


def _is_of_authors_clinic(
    act: Act[Any], view: Readable, row: TermsRow | HoldRow | GivenRow
) -> bool:
    """Whether the author's facility wrote a row. Before edition 14 the place alone decides."""
    is_here = row.place in facility_places(view, act.member.place)
    return is_here and not _is_apart(act, view, row.by)


def _is_apart(act: Act[Any], view: Readable, device: bytes) -> bool:
    return act.edition >= APART_SINCE and are_kept_apart(view, act.entry.author, device)


def _holding_places(act: Act[Any], view: Readable, known: Facts) -> list[str]:
    """The places that gave or hold a prescription, without another clinic at the author's."""
    rows: list[GivenRow | HoldRow] = [row for _, row in known.given]
    if known.held:
        rows.append(known.held)
    return [row.place for row in rows if not _is_apart(act, view, row.by)]


def _check_release(act: Act[PrescriptionRelease], view: View) -> Checked:
    held = HELD.get(view, act.body.prescription)
    ours = held is not None and _is_of_authors_clinic(act, view, held)
    return None if ours else PrescriptionRefusal.NOT_HELD


def _apply_release(act: Act[PrescriptionRelease], view: View) -> None:
    HELD.delete(view, act.body.prescription)


def _check_give(act: Act[PrescriptionGive], view: View) -> Checked:
    if sum(1 for _ in GIVEN.scan(view, act.body.prescription)) >= GIFTS_MAX:
        return PrescriptionRefusal.FILLED
    facts = prescription_facts(view, act.body.prescription)
    if facts.row is None:
        return None  # a pharmacy worked from the sheet: the prescription is on its way
    return refused(_known(act, facts), act.member.place, act.body.day, act.body.quantity)


def _apply_give(act: Act[PrescriptionGive], view: View) -> None:
    body, place = act.body, act.member.place
    row = GivenRow(
        by=act.entry.author,
        place=place,
        day=body.day,
        quantity=body.quantity,
        undone=b"",
        undone_by=b"",
    )
    GIVEN.put(view, row, body.prescription, act.entry.id)
    held = HELD.get(view, body.prescription)
    if held is not None and held.place == place:
        HELD.delete(view, body.prescription)
    for ended, _ in ENDED.scan(view, body.prescription):  # known ones have refused it
        _contradict(act, view, PrescriptionRefusal.AFTER_END, ended, act.entry.id)
    _compare(act, view, body.prescription)


def _check_undo(act: Act[PrescriptionUndo], view: View) -> Checked:
    row = GIVEN.get(view, act.body.prescription, act.body.given)
    if row is None:
        return PrescriptionRefusal.UNKNOWN
    if row.undone:
        return PrescriptionRefusal.UNDONE
    return None if _is_of_authors_clinic(act, view, row) else Rejection.NOT_THE_PARTY


def _apply_undo(act: Act[PrescriptionUndo], view: View) -> None:
    row = GIVEN.get(view, act.body.prescription, act.body.given)
    assert row is not None  # the check has read it
    undone = msgspec.structs.replace(row, undone=act.entry.id, undone_by=act.entry.author)
    GIVEN.put(view, undone, act.body.prescription, act.body.given)
    _compare(act, view, act.body.prescription)  # what is left may be too much with other sides


def _check_end(act: Act[PrescriptionEnd], view: View) -> Checked:
    facts = prescription_facts(view, act.body.prescription)
    if facts.row is None:
        return PrescriptionRefusal.UNKNOWN
    known = _known(act, facts)
    if act.body.cancelled and not _is_of_authors_clinic(act, view, facts.row):
        return Rejection.NOT_THE_PARTY
    if not act.body.cancelled and act.member.place not in _holding_places(act, view, known):
        return PrescriptionRefusal.NOT_HELD
    over = _over(known, act.body.day)
    return None if over is PrescriptionRefusal.EXPIRED else over


def _apply_end(act: Act[PrescriptionEnd], view: View) -> None:
    body, facts = act.body, prescription_facts(view, act.body.prescription)
    known = _known(act, facts)
    row = EndRow(
        by=act.entry.author,
        place=act.member.place,
        day=body.day,
        cancelled=body.cancelled,
        reason=body.reason,
    )
    ENDED.put(view, row, body.prescription, act.entry.id)
    if facts.held is not None and facts.held.place == act.member.place:
        HELD.delete(view, body.prescription)
    for given in facts.given:
        if given not in known.given:
            _contradict(act, view, PrescriptionRefusal.AFTER_END, act.entry.id, given[0])


@_transaction(
    "prescription.void",
    PrescriptionVoid,
    lambda act, view: None,
    roles=CARE_ROLES,
    since=6,
    title="cancellation of a prescription",
    traits=(HasPublicReason(),),
)
def _void(act: Act[PrescriptionVoid], view: View) -> None:
    """Never refused. Whoever has a prescription's key heeds a tag of its prescriber's place."""
    body, place = act.body, act.member.place
    row = EndRow(by=act.entry.author, place=place, day=body.day, cancelled=True, reason=body.reason)
    for tag in body.tags:
        VOIDED.put(view, row, tag, act.entry.id)


def _kind(
    name: str,
    title: str,
    body: type[Wire],
    check: Any,
    apply: Any,
    rules: str,
    traits: tuple[Hashable, ...] = (),
) -> Kind[Any]:
    """A type that is about a prescription, and written where medicines are handed out."""
    return replace(
        _issue,
        concerns=Concerns(to=lambda body: body.prescription, one_way=name in ("hold", "release")),
        urgent=None,
        name=f"prescription.{name}",
        title=title,
        scope="dispense",
        body=body,
        check=check,
        apply=apply,
        follows=_follows,
        roles=CARE_ROLES,
        rules=rules,
        traits=(*traits, EffectOnReads.ADDS, MedicalTrait.CHANGES_LETTERS),
    )


KINDS: Final[tuple[Kind[Any], ...]] = (
    _issue,
    _kind(
        "hold",
        "reservation of a prescription",
        PrescriptionHold,
        _check_hold,
        _apply_hold,
        "Refused `prescription_unknown`, `prescription_elsewhere`, `prescription_held`, and for "
        "what is filled, ended or too old.",
        traits=(SealedFor.ADMITTED,),
    ),
    _kind(
        "release",
        "release of a prescription",
        PrescriptionRelease,
        _check_release,
        _apply_release,
        "Refused `prescription_not_held` unless the author's place holds it.",
    ),
    _kind(
        "give",
        "hand-over on a prescription",
        PrescriptionGive,
        _check_give,
        _apply_give,
        "Refused by what its author knew: `prescription_held`, `quantity_over`, "
        "`prescription_early`, and for what is filled, ended or too old. What the author did not "
        "know opens a discrepancy, `prescription_twice` or `prescription_after_end`, and counts.",
        traits=(SealedFor.ADMITTED, TransactionTrait.TOLD_IF_REFUSED),
    ),
    _kind(
        "undo",
        "withdrawal of a hand-over",
        PrescriptionUndo,
        _check_undo,
        _apply_undo,
        "Refused `prescription_unknown`, `dispense_undone`, `not_the_party` unless the author's "
        "place gave it.",
    ),
    replace(
        _kind(
            "end",
            "end of a prescription",
            PrescriptionEnd,
            _check_end,
            _apply_end,
            "Refused `not_the_party` unless the prescriber's place cancels it, "
            "`prescription_not_held` unless a pharmacy that holds it or gave some closes it, and "
            "for what is filled or ended.",
            traits=(HasPublicReason(),),
        ),
        scope="",
    ),
    _void,
)
