"""What comes after the care: claims of earlier days, and claims taken back.

Rule: a policy pays for care that was given while it was in force, whenever the claim comes. A
clinic without internet, or a clerk who claims December's visits in January, names the day of the
care (``DatedClaim``); it is signed, and the encounter that it names holds the date as well.

A claim that was wrong is taken back, not changed (``ClaimWithdraw``): its own house may do so
until it is settled, insurer and hospital also afterwards. What was allowed returns to the ceiling,
and the same encounters can be claimed again. Money that has moved outside the ledger is not here.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import EntryId, UndoneEntryId
from p2pmed.kinds.fields import DAY_MS, CodeText, Day, FieldFault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES, Role, role_texts
from p2pmed.ledger.state import View
from p2pmed.medical.insurance.claims.adjudication import (
    CLAIM_TABLE,
    ENCOUNTERS_MAX,
    LINES_MAX,
    POLICIES,
    ClaimLine,
    ClaimSubmit,
    LineResult,
    claim_row,
    policy_row,
)
from p2pmed.medical.insurance.claims.insurance import (
    check_claim,
    claimed_care,
    enter_claim,
    parties,
    same_facility,
    the_claim,
)
from p2pmed.medical.record.records import first_record_version
from p2pmed.medical.record.traits import HasPublicReason, SealedFor
from p2pmed.wire.codec import Wire

HOUR_MS: Final = 3_600_000


class DatedClaim(Wire):
    """``claim.submit``, version 2: an insurance claim for care that was given on an earlier day."""

    policy: EntryId
    encounters: Annotated[
        tuple[EntryId, ...], msgspec.Meta(min_length=1, max_length=ENCOUNTERS_MAX)
    ]
    lines: Annotated[tuple[ClaimLine, ...], msgspec.Meta(min_length=1, max_length=LINES_MAX)]
    day: Day
    """On which the care was given, or began."""

    def __post_init__(self) -> None:
        if len(set(self.encounters)) < len(self.encounters):
            raise FieldFault.of("encounters", "one is listed twice")


class ClaimWithdraw(Wire):
    """``claim.withdraw``: the claim was wrong; nothing is paid for it."""

    claim: UndoneEntryId
    reason: CodeText


WITHDRAWN: Final = "withdrawn"
"""Why a line of a claim that was taken back is not paid."""


def within_day(act: Act[Any], view: View) -> int:
    """A moment that lies in this day from Hawaii to Samoa: a policy begins and ends at midnight of
    the village in which it was signed.
    """
    day: int = act.body.day
    return day * DAY_MS + 10 * HOUR_MS


def _check_dated(act: Act[DatedClaim], view: View) -> Checked:
    judged = within_day(act, view)
    no = check_claim(act, view, judged)
    if no is None and judged - DAY_MS > act.context.time_ms:  # the day has begun nowhere
        return Rejection.CARE_TO_COME
    return no


def enter_dated(act: Act[DatedClaim], view: View, moment: int) -> None:
    """Write the claim for care that was given at ``moment``."""
    body = act.body
    plain = ClaimSubmit(policy=body.policy, encounters=body.encounters, lines=body.lines)
    enter_claim(act, view, plain, moment, first_record_version)


def _check_withdraw(act: Act[ClaimWithdraw], view: View) -> Checked:
    row = claim_row(view, act.body.claim)
    if row is None:
        return Rejection.CLAIM_UNKNOWN
    own = not row.adjudicated and same_facility(act, view, row.author)
    if not own and act.entry.author not in parties(view, row):
        return Rejection.NOT_THE_PARTY
    return Rejection.CLAIM_ADJUDICATED if row.adjudicated and not row.allowed else None


@transaction(
    "claim.withdraw",
    ClaimWithdraw,
    _check_withdraw,
    follows=the_claim,
    roles=CARE_ROLES | role_texts(Role.INSURER, Role.COUNTY),
    since=2,
    title="withdrawal of a claim",
    concerns=CONCERNS_INVOLVED,
    traits=(HasPublicReason(),),
)
def _withdraw(act: Act[ClaimWithdraw], view: View) -> None:
    """Refused `claim_unknown`, `not_the_party` unless the author published or approved the product
    or, until the claim is settled, is of the house that made it, `claim_adjudicated` if nothing was
    allowed anyway.
    """
    row = claim_row(view, act.body.claim)
    assert row is not None  # the check has read it
    policy = policy_row(view, row.body.policy)
    assert policy is not None
    back = msgspec.structs.replace(policy, remaining=policy.remaining + row.allowed)
    POLICIES.put(view, back, row.body.policy)
    nothing = LineResult(passed=False, reason=WITHDRAWN, allowed=0)
    results = (nothing,) * len(row.body.lines)
    done = msgspec.structs.replace(row, adjudicated=act.entry.id, results=results)
    CLAIM_TABLE.put(view, done, act.body.claim)


DATED_KIND: Final = Kind(
    name="claim.submit",
    scope="claim",
    prunable=True,
    version=2,
    body=DatedClaim,
    check=_check_dated,
    apply=lambda action, view: enter_dated(action, view, within_day(action, view)),
    follows=claimed_care,
    roles=CARE_ROLES | role_texts(Role.COUNTY),
    since=5,
    rules="As version 1, but judged by the day of the care (10:00 UTC): `policy_not_in_force` if "
    "the policy was not in force then; refused `care_to_come` for a day that has begun nowhere.",
    concerns=CONCERNS_INVOLVED,
    traits=(SealedFor.ADMITTED,),
)

KINDS: Final[tuple[Kind[Any], ...]] = (DATED_KIND, _withdraw)
