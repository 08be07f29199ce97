"""Insurance settled by a rule that insurer and hospital published together.

Rule: a product counts when its insurer published it and its hospital approved it. A claim
refers to encounters in the ledger, and its adjudication is a calculation (``adjudication.py``):
a ``claim.adjudicate`` that says otherwise is refused. A ceiling is spent once, in the order of
the ledger.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, TypeAlias

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.expressions import check_rule
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Refusal
from p2pmed.kinds.roles import CARE_ROLES, Role, role_texts
from p2pmed.kinds.traits import NotSealed
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.insurance.claims.adjudication import (
    CLAIM_TABLE,
    CLAIMED,
    COVERS,
    INSURED,
    INSURED_SINCE,
    POLICIES,
    PRODUCT_NAMES,
    PRODUCTS,
    RULE_INPUTS,
    ClaimAdjudicate,
    ClaimRow,
    ClaimSubmit,
    CoverRow,
    NamedRow,
    PolicyIssue,
    PolicyRow,
    ProductApprove,
    ProductPublish,
    ProductRow,
    UnbrokenRow,
    adjudicate,
    claim_row,
    policy_row,
    product_row,
)
from p2pmed.medical.record.records import first_record_version, record_row
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import acts_as_device, with_successors

Visit: TypeAlias = Callable[[Readable, bytes], bytes]
"""Under which name an encounter is claimed."""

COVERS_MAX: Final = 16
"""Policies of one product that one person may have at present and to come."""


# --- what comes before ---------------------------------------------------------------------


def _product(body: ProductApprove, state: Readable) -> tuple[bytes, ...]:
    return (body.product,)


def _approved_product(body: PolicyIssue, state: Readable) -> tuple[bytes, ...]:
    row = product_row(state, body.product)
    return (body.product, row.approved) if row else (body.product,)


def claimed_care(body: Any, state: Readable) -> tuple[bytes, ...]:
    """The policy and the visits that a claim names."""
    return (body.policy, *body.encounters)


def the_claim(body: Any, state: Readable) -> tuple[bytes, ...]:
    """The claim that is settled or taken back."""
    return (body.claim,)


# --- products and policies -----------------------------------------------------------------


def _product_name(body: ProductPublish) -> tuple[bytes, ...]:
    return body.insurer, body.version.to_bytes(4, "big"), body.product.encode("ascii")


def _check_publish(act: Act[ProductPublish], view: View) -> Checked:
    body = act.body
    if not acts_as_device(view, act.entry.author, body.insurer):
        return Rejection.NOT_THE_PARTY
    earlier = PRODUCT_NAMES.get(view, *_product_name(body))
    if earlier is not None and not PRODUCTS.is_withdrawn(view, earlier.id):
        return Rejection.PRODUCT_EXISTS
    try:
        for condition in body.conditions:
            check_rule(condition.rule, RULE_INPUTS)
        check_rule(body.allowed, RULE_INPUTS)
    except InvalidTransaction:
        return Rejection.RULE_INVALID
    return None


@transaction(
    "product.publish",
    ProductPublish,
    _check_publish,
    everywhere=True,
    roles=role_texts(Role.INSURER),
    since=5,
    traits=(NotSealed.PUBLIC,),
)
def publish_product(act: Act[ProductPublish], view: View) -> None:
    """Refused `not_the_party` unless the author is the insurer named, `product_exists` for a
    version published before and not withdrawn, `rule_invalid`. Of no effect until approved.
    """
    PRODUCT_NAMES.put(view, NamedRow(id=act.entry.id), *_product_name(act.body))
    PRODUCTS.put(view, ProductRow(terms=act.body, approved=b""), act.entry.id)


def _check_approve(act: Act[ProductApprove], view: View) -> Checked:
    row = product_row(view, act.body.product)
    if row is None:
        return Rejection.PRODUCT_UNKNOWN
    if not acts_as_device(view, act.entry.author, row.terms.hospital):
        return Rejection.NOT_THE_PARTY
    return Rejection.PRODUCT_APPROVED if row.approved else None


@transaction(
    "product.approve",
    ProductApprove,
    _check_approve,
    follows=_product,
    everywhere=True,
    roles=CARE_ROLES | role_texts(Role.COUNTY),
    since=5,
)
def approve_product(act: Act[ProductApprove], view: View) -> None:
    """Refused `product_unknown`, `not_the_party` unless the author is the hospital named,
    `product_approved`.
    """
    row = product_row(view, act.body.product)
    assert row is not None  # the check has read it
    approved = msgspec.structs.replace(row, approved=act.entry.id)
    PRODUCTS.put(view, approved, act.body.product)


def _check_policy(act: Act[PolicyIssue], view: View) -> Checked:
    body = act.body
    product = product_row(view, body.product)
    if product is None:
        return Rejection.PRODUCT_UNKNOWN
    if not acts_as_device(view, act.entry.author, product.terms.insurer):
        return Rejection.NOT_THE_PARTY
    if not product.approved:
        return Rejection.PRODUCT_NOT_COSIGNED
    for patient in body.members:
        periods = _periods(view, body.product, patient, act.context.time_ms)
        overlap = any(body.start < end and start < body.end for start, end in periods)
        if overlap or len(periods) >= COVERS_MAX:
            return Rejection.POLICY_EXISTS
    return None


def _periods(
    view: Readable, product: bytes, patient: bytes, time_ms: int
) -> tuple[tuple[int, int], ...]:
    """A person's terms of a product that have not ended."""
    row = COVERS.get(view, product, patient)
    return tuple(term for term in row.periods if term[1] > time_ms) if row else ()


def _apply_policy(act: Act[PolicyIssue], view: View) -> None:
    body = act.body
    product = product_row(view, body.product)
    assert product is not None  # the check has read it
    for patient in body.members:
        periods = _periods(view, body.product, patient, act.context.time_ms)
        cover = CoverRow(periods=(*periods, (body.start, body.end)))
        COVERS.put(view, cover, body.product, patient)
    row = PolicyRow(
        product=body.product,
        members=body.members,
        start=body.start,
        end=body.end,
        remaining=product.terms.ceiling,
    )
    POLICIES.put(view, row, act.entry.id)


@transaction(
    "policy.issue",
    PolicyIssue,
    _check_policy,
    follows=_approved_product,
    roles=role_texts(Role.INSURER),
    since=2,
)
def _renewable(act: Act[PolicyIssue], view: View) -> None:
    """Refused `product_unknown`, `not_the_party`, `product_not_cosigned`, `policy_exists` if a
    member has an overlapping policy of this product. A waiting period counts from the first of
    policies without a gap.

    Who renews does not wait again, also under a newer version.
    """
    _apply_policy(act, view)
    body = act.body
    product = product_row(view, body.product)
    assert product is not None  # the check has read it
    for patient in body.members:
        named = product.terms.insurer, patient, product.terms.product.encode("ascii")
        last = INSURED.get(view, *named)
        renews = last is not None and last.since <= body.start <= last.end
        since = last.since if last is not None and renews else body.start
        row = UnbrokenRow(since=since, end=body.end)
        if renews:
            INSURED_SINCE.put(view, row, act.entry.id, patient)
        if last is None or body.end > last.end:
            INSURED.put(view, row, *named)


# --- claims --------------------------------------------------------------------------------


def _check_submit(act: Act[ClaimSubmit], view: View) -> Checked:
    return check_claim(act, view, act.context.time_ms)


def check_claim(act: Act[Any], view: View, moment: int) -> Checked:
    """Why care given at ``moment`` cannot be claimed; the body names policy and encounters."""
    policy = policy_row(view, act.body.policy)
    if policy is None:
        return Rejection.POLICY_UNKNOWN
    if act.entry.envelope.subject not in policy.members:
        return Rejection.NOT_INSURED
    if not policy.start <= moment < policy.end:
        return Rejection.POLICY_NOT_IN_FORCE
    for encounter in act.body.encounters:
        no = _encounter_fault(act, view, encounter)
        if no is not None:
            return no
    visits = {first_record_version(view, encounter) for encounter in act.body.encounters}
    return None if len(visits) == len(act.body.encounters) else Rejection.MALFORMED


def _encounter_fault(act: Act[Any], view: View, encounter: bytes) -> Checked:
    """Why this encounter cannot be claimed by this author, or not again."""
    record = record_row(view, encounter)
    if record is None:
        return Rejection.RECORD_UNKNOWN
    if record.subject != act.entry.envelope.subject:
        return Rejection.REFERENCE_MISMATCH
    if record.retracted:
        return Rejection.RECORD_RETRACTED
    if not same_facility(act, view, record.author):
        return Rejection.NOT_THE_AUTHOR
    earlier = CLAIMED.get(view, first_record_version(view, encounter), act.body.policy)
    if earlier is not None:
        claim = claim_row(view, earlier.id)
        spent = claim is None or not claim.adjudicated or claim.allowed > 0
        if spent:  # a claim of which nothing was paid may be made again, corrected
            return Refusal(reason=Rejection.CLAIM_EXISTS, other=earlier.id)
    return None


def same_facility(act: Act[Any], view: View, device: bytes) -> bool:
    """Whether the author is that device, or of its house."""
    if device == act.entry.author:
        return True
    known = member(view, device)
    return known is not None and bool(known.place) and known.place == act.member.place


@transaction(
    "claim.submit",
    ClaimSubmit,
    _check_submit,
    scope="claim",
    prunable=True,
    follows=claimed_care,
    roles=CARE_ROLES | role_texts(Role.COUNTY),
    since=2,
    title="claim for a visit",
    concerns=CONCERNS_INVOLVED,
    traits=(SealedFor.ADMITTED,),
)
def _submit(act: Act[ClaimSubmit], view: View) -> None:
    """Refused for the acting person's qualification (scope `claim`), `policy_unknown`,
    `not_insured`, `policy_not_in_force` by block time, and for an encounter `record_unknown`,
    `reference_mismatch` (another patient's), `record_retracted`, `not_the_author` (another
    facility's), `claim_exists` (a discrepancy) if the visit or an earlier version of it was
    claimed.
    """
    enter_claim(act, view, act.body, act.context.time_ms, first_record_version)


def enter_claim(act: Act[Any], view: View, body: ClaimSubmit, moment: int, visit: Visit) -> None:
    """Write the claim, and that its visits are claimed."""
    row = ClaimRow(
        body=body,
        subject=act.entry.envelope.subject,
        author=act.entry.author,
        time=moment,
        adjudicated=b"",
        results=(),
    )
    CLAIM_TABLE.put(view, row, act.entry.id)
    for encounter in body.encounters:
        CLAIMED.put(view, NamedRow(id=act.entry.id), visit(view, encounter), body.policy)


def _check_adjudicate(act: Act[ClaimAdjudicate], view: View) -> Checked:
    row = claim_row(view, act.body.claim)
    if row is None:
        return Rejection.CLAIM_UNKNOWN
    if act.entry.author not in parties(view, row):
        return Rejection.NOT_THE_PARTY
    if row.adjudicated:
        return Rejection.CLAIM_ADJUDICATED
    right = adjudicate(view, act.body.claim)
    if right is None or right.lines != act.body.lines:
        return Rejection.ADJUDICATION_WRONG
    return None


def parties(view: Readable, row: ClaimRow) -> tuple[bytes, ...]:
    """Who may sign an adjudication: the two that published the rule, or their successors."""
    policy = policy_row(view, row.body.policy)
    product = product_row(view, policy.product) if policy else None
    both = (product.terms.insurer, product.terms.hospital) if product else ()
    return tuple(device for party in both for device in with_successors(view, party))


@transaction(
    "claim.adjudicate",
    ClaimAdjudicate,
    _check_adjudicate,
    prunable=True,
    follows=the_claim,
    roles=CARE_ROLES | role_texts(Role.INSURER, Role.COUNTY),
    concerns=CONCERNS_INVOLVED,
)
def _adjudicate(act: Act[ClaimAdjudicate], view: View) -> None:
    """Refused `claim_unknown`, `not_the_party` unless the author published or approved the product,
    `claim_adjudicated`, `adjudication_wrong` if the rule gives another result on the state at this
    place in the order.
    """
    body = act.body
    row = claim_row(view, body.claim)
    assert row is not None  # the check has read it
    policy = policy_row(view, row.body.policy)
    assert policy is not None
    done = msgspec.structs.replace(row, adjudicated=act.entry.id, results=body.lines)
    CLAIM_TABLE.put(view, done, body.claim)
    # Compared with the calculation, which never allows more than remains.
    left = msgspec.structs.replace(policy, remaining=policy.remaining - done.allowed)
    POLICIES.put(view, left, row.body.policy)


# Of villages and their county alike: a hospital in the county's ledger approves for all of them.

KINDS: Final[tuple[Kind[Any], ...]] = (
    publish_product,
    approve_product,
    _renewable,
    _submit,
    _adjudicate,
)
