"""Claims for people whom only the insurer, the hospital and their own clinic know: version 3.

Rule of this file: what a claim lists says what somebody suffers from, so its envelope has the name
by which the insurer knows the patient, and no visit is named in clear. The ledger goes on counting:
a visit has one name for each patient's key, and is paid for once. That the visit exists, and whose
it was, is for the insurer to look at before it signs (``look_at_visits``); ``told`` lets it.

The name is made from the patient's own keys (``record/pseudonyms.py``): a clinic says it to the
insurer, who issues the policy to it. A policy issued to the record's pseudonym is claimed by the
versions before, and everybody sees whose it is.
"""

from __future__ import annotations

from collections.abc import Container, Iterable
from contextlib import suppress
from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import Day, duplicate_fault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Refusal
from p2pmed.kinds.roles import CARE_ROLES, Role, role_texts
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.insurance.claims.adjudication import (
    CLAIMED,
    ENCOUNTERS_MAX,
    LINES_MAX,
    NAMELESS,
    ClaimLine,
    ClaimRow,
    ClaimSubmit,
    NamedRow,
    claim_row,
    policy_row,
    product_row,
)
from p2pmed.medical.insurance.claims.insurance import enter_claim
from p2pmed.medical.insurance.claims.late_claims import HOUR_MS, within_day
from p2pmed.medical.insurance.claims.views import claims_under
from p2pmed.medical.offices import office_holder
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.keyring import Category, KeyRing, WrappedKeys
from p2pmed.medical.record.pseudonyms import purpose_pseudonym
from p2pmed.medical.record.records import first_record_version, record_row
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.wire import cbor
from p2pmed.wire.codec import Bytes32, Wire

READERS_MAX: Final = 3
DOMAIN: Final = "claim"
ID_BYTES: Final = 32
SEE: Final = "see `p2pmed patient timeline`"


class NamelessClaim(Wire):
    """``claim.submit``, version 3: pay for these lines, and do not say to everybody for whom."""

    policy: EntryId
    visits: Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=1, max_length=ENCOUNTERS_MAX)]
    """A name for each visit, the same whenever it is claimed."""
    lines: Annotated[tuple[ClaimLine, ...], msgspec.Meta(min_length=1, max_length=LINES_MAX)]
    day: Day
    """On which the care was given, or began."""
    told: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=READERS_MAX)]
    """The ids of the visits' records, for those who review the claim."""

    @property
    def encounters(self) -> tuple[bytes, ...]:
        """For readers of earlier versions: ``visits``."""
        return self.visits

    @property
    def fault(self) -> str:
        """A visit that stands twice would be paid for twice."""
        return duplicate_fault("visits", self.visits)


# --- the ledger ----------------------------------------------------------------------------


def _check(act: Act[NamelessClaim], view: View) -> Checked:
    body, moment = act.body, within_day(act, view)
    policy = policy_row(view, body.policy)
    if policy is None:
        return Rejection.POLICY_UNKNOWN
    if act.entry.envelope.subject not in policy.members:
        return Rejection.NOT_INSURED
    if not policy.start <= moment < policy.end:
        return Rejection.POLICY_NOT_IN_FORCE
    if body.fault:
        return Rejection.MALFORMED
    for visit in body.visits:
        earlier = CLAIMED.get(view, visit, body.policy)
        claim = claim_row(view, earlier.id) if earlier else None
        if earlier and (claim is None or not claim.adjudicated or claim.allowed > 0):
            return Refusal(reason=Rejection.CLAIM_EXISTS, other=earlier.id)
    late = moment - 24 * HOUR_MS > act.context.time_ms
    return Rejection.CARE_TO_COME if late else None


def _follows(body: NamelessClaim, state: Readable) -> tuple[bytes, ...]:
    """The policy alone: the visits are known to be somebody's."""
    return (body.policy,)


@transaction(
    "claim.submit",
    NamelessClaim,
    _check,
    scope="claim",
    prunable=True,
    version=3,
    follows=_follows,
    roles=CARE_ROLES | role_texts(Role.COUNTY),
    since=5,
    concerns=CONCERNS_INVOLVED,
    traits=(SealedFor.ADMITTED,),
)
def _submit(act: Act[NamelessClaim], view: View) -> None:
    """As version 2, for a policy whose members are names that the insurer was given; the ledger
    sees that no visit is paid for twice, and the insurer looks at the visits.
    """
    body = act.body
    plain = ClaimSubmit(policy=body.policy, encounters=body.visits, lines=body.lines)
    enter_claim(act, view, plain, within_day(act, view), lambda _, visit: visit)
    NAMELESS.put(view, NamedRow(id=act.entry.id), act.entry.id)


# --- who makes it, and who looks at it -----------------------------------------------------


def insured_name(ring: KeyRing, insurer: bytes) -> bytes:
    """The name (16 bytes) by which an insurer, a device key, knows a patient. Raises ``Denied``."""
    return purpose_pseudonym(ring, Purpose.PAYMENT, insurer.hex())


def insured_as(desk: Desk, patient: bytes, policy: bytes) -> tuple[bytes, tuple[bytes, ...]]:
    """The name by which a policy knows ``patient``, and the devices that look at its claims.

    It is the record's own pseudonym unless the policy was issued to the insurer's name.
    """
    row = policy_row(desk.state(), policy)
    product = product_row(desk.state(), row.product) if row else None
    if row is None or product is None or patient in row.members:
        return patient, ()
    with suppress(Denied, NotFound):
        name = insured_name(desk.ring(patient), product.terms.insurer)
        if name in row.members:
            return name, (product.terms.insurer, product.terms.hospital, desk.key)
    return patient, ()


def nameless_claim(
    desk: Desk,
    patient: bytes,
    name: bytes,
    readers: Iterable[bytes],
    day: int,
    *,
    policy: bytes,
    encounters: tuple[bytes, ...],
    lines: tuple[ClaimLine, ...],
) -> NamelessClaim:
    """A claim that tells the devices ``readers`` which visits it is for, and nobody else.

    Raises ``Invalid`` or ``Conflict`` for a visit that the ledger would refuse if it saw which one
    it is.
    """
    state = desk.state()
    for encounter in encounters:
        record, number = record_row(state, encounter), encounter.hex()[:12]
        if record is None or record.subject != patient:
            raise Invalid(say("visit {0} is another patient's", number), hint=SEE)
        if record.retracted:
            raise Conflict(say("visit {0} was withdrawn", number), hint=SEE)
    held = [key for key in desk.ring(patient) if key.category is Category.INSURANCE]
    oldest = min(held, key=lambda key: (key.epoch, key.key_id))  # it made ``name`` too
    firsts = [first_record_version(state, encounter) for encounter in encounters]
    boxes = [row.box_key for key in readers if (row := office_holder(state, key)) is not None]
    return NamelessClaim(
        policy=policy,
        visits=tuple(oldest.mac(cbor.encode(["p2pmed/1 visit", policy, each])) for each in firsts),
        lines=lines,
        day=day,
        told=ReaderEnvelope(DOMAIN, (desk.network, name)).wrap_for(boxes, b"".join(encounters)),
    )


def visits_of(desk: Desk, claim: bytes) -> tuple[bytes, ...]:
    """The visits of such a claim, for whoever they were told to; none for everybody else."""
    entry = desk.find(claim)
    body = desk.body(entry) if entry else None
    if entry is None or not isinstance(body, NamelessClaim):
        return ()
    envelope = ReaderEnvelope(DOMAIN, (desk.network, entry.envelope.subject))
    ids = envelope.one_for(body.told, desk.secrets()) or b""
    return tuple(ids[at : at + ID_BYTES] for at in range(0, len(ids), ID_BYTES))


def look_at_visits(desk: Desk, claim: bytes, row: ClaimRow) -> None:
    """What the ledger looks at for other claims. Raises ``Invalid`` if a visit is not there,
    was retracted, was at another place, or stands in another claim under the policy.
    """
    state = desk.state()
    if NAMELESS.get(state, claim) is None:
        return
    elsewhere = {
        first_record_version(state, visit)
        for other, each in claims_under(desk, row.body.policy)
        if other != claim
        if not each.adjudicated or each.allowed
        for visit in visits_of(desk, other)
    }
    visits = visits_of(desk, claim)
    faults = [fault for visit in visits if (fault := _fault(state, row, visit, elsewhere))]
    if faults or not visits:
        raise Invalid(
            "; ".join(faults) or "the visits of this claim are closed to this device",
            hint="ask whoever made the claim; `p2pmed claim withdraw` takes it back",
        )


def _fault(state: Readable, claim: ClaimRow, visit: bytes, elsewhere: Container[bytes]) -> str:
    """Why a visit cannot be paid for; empty if it can."""
    record, name = record_row(state, visit), visit.hex()[:12]
    if record is None:
        return f"visit {name} is not on record"
    if record.retracted:
        return f"visit {name} was retracted"
    house, place = member(state, claim.author), member(state, record.author)
    if record.author != claim.author and (not house or not place or house.place != place.place):
        return f"visit {name} was at another place"
    twice = first_record_version(state, visit) in elsewhere
    return f"visit {name} stands in another claim" if twice else ""


KINDS: Final[tuple[Kind[Any], ...]] = (_submit,)
