"""Whether a prescription's prescriber was allowed to write it, as far as a pharmacy knows.

Rule: a sheet is stopped if the county refused it, or will: no ledger has accepted it, and its
prescriber is suspended or struck off. One that was accepted before that is given with a warning.
So is one whose device was stolen later, unless the medicine is controlled.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.errors import Conflict
from p2pmed.functions.desk import Desk
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.revocation import Revocation
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.state import APPLIED
from p2pmed.medical.care.prescriptions.prescription_lookup import (
    VERDICT,
    FoundPrescription,
    thing_of,
)
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.mesh.membership import ORDERLY, revocation_of
from p2pmed.mesh.qualifications import holders, qualification_fault, qualifications
from p2pmed.sentences import say
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

SCOPE: Final = "prescribe"
NEW_ONE: Final = say("Ask for a new prescription from somebody who may prescribe.")
STOLEN: Final = say(
    "The device that signed it was revoked later, and may have been stolen. Ask its clinic."
)
SUSPENDED: Final = say("Its prescriber's qualification is suspended or withdrawn.")
PERHAPS: Final = say(
    "A prescriber of that place is suspended, and the sheet does not show who signed. Call there."
)


def prescriber_faults(desk: Desk, found: FoundPrescription) -> tuple[str, str]:
    """Why the prescription must not be given, and what to check first; each may be empty."""
    stop, caution = _qualification_faults(desk, found)
    with desk.asking.reading(thing_of(desk, found)):
        revocation = revocation_of(desk.state(), found.by)
    revocation = revocation or revocation_of(desk.state(), found.by)
    if stop or not revocation or _is_orderly(desk, revocation):
        return stop, caution
    if found.terms.controlled:
        return say("{0} {1}", STOLEN, NEW_ONE), ""
    return "", say("{0} {1}", caution, STOLEN) if caution else STOLEN


def _is_orderly(desk: Desk, revocation: bytes) -> bool:
    """Whether the device was closed or replaced, and not stolen."""
    entry = desk.find(revocation)
    body = desk.body(entry) if entry is not None else None
    return isinstance(body, Revocation) and body.reason in ORDERLY


def _qualification_faults(desk: Desk, found: FoundPrescription) -> tuple[str, str]:
    thing, entry = thing_of(desk, found), desk.find(found.id)
    if entry is not None and clinic_of(desk).is_own(found.by):
        code = desk.receipt(found.id).verdict.code
    else:
        code = (desk.asking.result(thing, VERDICT) or b"").decode() or APPLIED
    if code.startswith("qualification"):
        return say("It was refused: {0} {1}", say(desk.meaning(code)), NEW_ONE), ""
    with desk.asking.reading(thing):
        actor = (entry and entry.envelope.actor) or found.by
        is_sure = entry is not None or bool(qualifications(desk.state(), actor))
        suspects = [actor] if is_sure else _prescribers_at(desk, found)
        barred = [each for each in suspects if _is_barred(desk, each)]
    # A suspension that has come here may be newer than the answer.
    barred = [each for each in suspects if each in barred or _is_barred(desk, each)]
    if not barred:
        return "", ""
    if len(barred) < len(suspects):
        return "", PERHAPS
    return ("", SUSPENDED) if found.known else (say("{0} {1}", SUSPENDED, NEW_ONE), "")


def _prescribers_at(desk: Desk, found: FoundPrescription) -> list[bytes]:
    """The people who may have signed at its place; devices sign only for themselves."""
    place = found.facts.row.place if found.facts.row else ""
    held = holders(desk.state())
    people = (who for who, item in held if item.facility and place_covers(item.facility, place))
    return [who for who in dict.fromkeys(people) if desk.describe(who).name is None]


def _is_barred(desk: Desk, actor: bytes) -> bool:
    state = desk.state()
    held = qualifications(state, actor)
    is_struck_off = bool(held) and all(each.revoked for each in held)
    why = qualification_fault(state, actor, SCOPE, desk.now_ms())
    return is_struck_off or why is Rejection.QUALIFICATION_SUSPENDED


def refuse_unqualified(desk: NodeDesk, body: Wire, name: bytes) -> None:
    """Raises ``Conflict`` if this ledger would refuse an entry for the person's qualification."""
    code = desk.held_back.verdict(body, name).code
    if code.startswith("qualification"):
        raise Conflict(desk.meaning(code), code="refused")
