"""Insurance: its bodies, its rows, and the calculation that every node repeats.

Rule: ``adjudicate`` reads the state and calculates; the same state and claim give the same
result everywhere.

A line meets, in this order: is the encounter still good, is the policy in force and its waiting
period over, is anything left of the ceiling, does each condition of the product hold (the first
that does not names the reason), and what does the product allow. The amount allowed is never
more than was claimed or than is left. A rule that fails to calculate pays nothing and says why.

Time is that of the claim (its day of care, or else its block), so that insurer and hospital, who
adjudicate later and at different moments, calculate the same.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.expressions import RuleFault, Tree, evaluate
from p2pmed.kinds.fields import DAY_MS, Amount, CodeText, Currency, FieldFault, Pseudonym
from p2pmed.kinds.published_tables import Offers
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.records import record_row
from p2pmed.mesh.successors import with_successors
from p2pmed.wire.codec import Bytes32, OptionalId, TimeMs, Wire

CONDITIONS_MAX: Final = 16
MEMBERS_MAX: Final = 64
LINES_MAX: Final = 100
ENCOUNTERS_MAX: Final = 16
RULE_STEPS_MAX: Final = 1_000
"""For one rule and line: a sum over 100 lines fits; 100 lines of 17 such
rules take about a second."""

RULE_INPUTS: Final = frozenset(
    {"amount", "ceiling", "day", "item", "line", "lines", "quantity", "remaining", "total"}
)
"""What a rule may look at: the line's item, quantity, amount and number; all lines as
``[item, quantity, amount]`` and their total; the policy's ceiling and what remains of it before
this line; whole days since the policy began."""


class ClaimCondition(Wire):
    """A condition of an insurance product, which each line of a claim must meet.

    The line is refused for ``reason`` unless ``rule`` is true.
    """

    reason: CodeText
    rule: Tree


class ProductPublish(Wire):
    """``product.publish``: an insurer offers an insurance product for treatment at one hospital."""

    product: CodeText
    version: Annotated[int, msgspec.Meta(ge=1, le=2**31)]
    insurer: Bytes32
    hospital: Bytes32
    conditions: Annotated[tuple[ClaimCondition, ...], msgspec.Meta(max_length=CONDITIONS_MAX)]
    allowed: Tree
    """What is paid for a line that passes, in minor units."""
    ceiling: Amount
    """Of one policy, in its whole term."""
    currency: Currency
    waiting_days: Annotated[int, msgspec.Meta(ge=0, le=3_660)]


class ProductApprove(Wire):
    """``product.approve``: the hospital accepts an insurance product's rules."""

    product: EntryId


class PolicyIssue(Wire):
    """``policy.issue``: insures ``members`` from ``start`` until before ``end``."""

    product: EntryId
    members: Annotated[tuple[Pseudonym, ...], msgspec.Meta(min_length=1, max_length=MEMBERS_MAX)]
    start: TimeMs
    end: TimeMs

    def __post_init__(self) -> None:
        if self.start >= self.end:
            raise FieldFault.of("end", "it must be after the start")
        if len(set(self.members)) < len(self.members):
            raise FieldFault.of("members", "one is listed twice")


class ClaimLine(Wire):
    """One item or service; ``amount`` is for the whole line, in minor units."""

    item: CodeText
    quantity: Annotated[int, msgspec.Meta(ge=1, le=10**6)]
    amount: Amount


class ClaimSubmit(Wire):
    """``claim.submit``: asks the insurer to pay for the services of visits, under a policy."""

    policy: EntryId
    encounters: Annotated[
        tuple[EntryId, ...], msgspec.Meta(min_length=1, max_length=ENCOUNTERS_MAX)
    ]
    lines: Annotated[tuple[ClaimLine, ...], msgspec.Meta(min_length=1, max_length=LINES_MAX)]

    def __post_init__(self) -> None:
        if len(set(self.encounters)) < len(self.encounters):
            raise FieldFault.of("encounters", "one is listed twice")


class LineResult(Wire):
    """What was paid of one line of a claim; ``reason`` is empty if it was paid in full."""

    passed: bool
    reason: Annotated[str, msgspec.Meta(max_length=64)]
    allowed: Amount


class ClaimAdjudicate(Wire):
    """``claim.adjudicate``: a claim's calculated result, signed by the insurer or the hospital."""

    claim: EntryId
    lines: Annotated[tuple[LineResult, ...], msgspec.Meta(min_length=1, max_length=LINES_MAX)]


class ProductRow(Wire):
    """A product; usable when ``approved`` is not empty."""

    terms: ProductPublish
    approved: OptionalId


class PolicyRow(Wire):
    """A policy and what is left of its ceiling."""

    product: Bytes32
    members: tuple[Pseudonym, ...]
    start: TimeMs
    end: TimeMs
    remaining: Amount


class ClaimRow(Wire):
    """A claim as it stands."""

    body: ClaimSubmit
    subject: Pseudonym
    author: Bytes32
    time: TimeMs
    """By which it is judged: block time when it was submitted, or the day of the care."""
    adjudicated: OptionalId
    results: tuple[LineResult, ...]

    @property
    def allowed(self) -> int:
        """What was allowed in all, in minor units."""
        return sum(line.allowed for line in self.results)


class NamedRow(Wire):
    """An index row: the transaction that its key leads to."""

    id: Bytes32


class CoverRow(Wire):
    """Start and end of the policies that a person has of a product."""

    periods: tuple[tuple[TimeMs, TimeMs], ...]


class UnbrokenRow(Wire):
    """Since when somebody has been insured by a product's name without a gap, and until when."""

    since: TimeMs
    end: TimeMs


class Adjudication(Wire):
    """What ``adjudicate`` calculates."""

    lines: tuple[LineResult, ...]
    total: Amount
    currency: Currency


def _is_approved(view: Readable, product: bytes) -> bool:
    return bool((row := product_row(view, product)) and row.approved)


PRODUCTS: Final = Offers(
    "product", ProductRow, b"pr", lambda row: row.terms.insurer, _is_approved, with_successors
)
"""Key: id of the publish transaction (32)."""
PRODUCT_NAMES: Final = Table("product_name", NamedRow, b"pn")
"""Key: insurer (32) + version (4) + code."""
POLICIES: Final = Table("policy", PolicyRow, b"po")
"""Key: id of the issue transaction (32)."""
COVERS: Final = Table("cover", CoverRow, b"cv")
"""Key: product (32) + pseudonym (16)."""
INSURED: Final = Table("insured", UnbrokenRow, b"iu")
"""Key: insurer (32) + pseudonym (16) + product's code."""
INSURED_SINCE: Final = Table("insured_since", UnbrokenRow, b"is")
"""Key: policy (32) + pseudonym (16)."""
CLAIM_TABLE: Final = Table("claim", ClaimRow, b"cl")
"""Key: id of the submit transaction (32)."""
NAMELESS: Final = Table("nameless_claim", NamedRow, b"cm")
"""Claims whose visits the ledger cannot look at: ``unlinkable_claims.py``."""
CLAIMED: Final = Table("claimed", NamedRow, b"ce")
"""Key: encounter (32) + policy (32)."""


def product_row(view: Readable, product: bytes) -> ProductRow | None:
    """The product that this ``product.publish`` transaction published."""
    return PRODUCTS.get(view, product)


def policy_row(view: Readable, policy: bytes) -> PolicyRow | None:
    """The policy that this ``policy.issue`` transaction issued."""
    return POLICIES.get(view, policy)


def claim_row(view: Readable, claim: bytes) -> ClaimRow | None:
    """The claim that this ``claim.submit`` transaction made."""
    return CLAIM_TABLE.get(view, claim)


# --- adjudication --------------------------------------------------------------------------


def adjudicate(view: Readable, claim: bytes, time_ms: int | None = None) -> Adjudication | None:
    """What the published rule gives for a claim, on the state as it is; ``None`` if unknown.

    ``time_ms`` is the moment at which it is judged; left out, that of the claim, which is what
    the ledger compares with.
    """
    row = CLAIM_TABLE.get(view, claim)
    policy = POLICIES.get(view, row.body.policy) if row else None
    product = PRODUCTS.get(view, policy.product) if policy else None
    if row is None or policy is None or product is None:
        return None
    terms = product.terms
    moment = row.time if time_ms is None else time_ms
    named = NAMELESS.get(view, claim) is None
    refused = (_visit_fault(view, row) if named else "") or _fault(view, row, policy, terms, moment)
    results: list[LineResult] = []
    remaining = policy.remaining
    inputs = _claim_inputs(row, policy, terms, moment)
    for number, line in enumerate(row.body.lines):
        if refused:
            result = LineResult(passed=False, reason=refused, allowed=0)
        else:
            result = _line(line, {**inputs, "line": number, "remaining": remaining}, terms)
        remaining -= result.allowed
        results.append(result)
    total = policy.remaining - remaining
    return Adjudication(lines=tuple(results), total=total, currency=terms.currency)


def _visit_fault(view: Readable, row: ClaimRow) -> str:
    """Why a visit cannot be paid for; empty if it can."""
    for encounter in row.body.encounters:
        record = record_row(view, encounter)
        if record is None:
            return Rejection.RECORD_UNKNOWN.value
        if record.subject != row.subject:
            return Rejection.REFERENCE_MISMATCH.value
        if record.retracted:
            return Rejection.RECORD_RETRACTED.value
    return ""


def _fault(
    view: Readable, row: ClaimRow, policy: PolicyRow, terms: ProductPublish, moment: int
) -> str:
    """Why no line can pass; empty if some may."""
    if not policy.start <= moment < policy.end:
        return Rejection.POLICY_NOT_IN_FORCE.value
    renewed = INSURED_SINCE.get(view, row.body.policy, row.subject)
    since = renewed.since if renewed else policy.start
    return "waiting_period" if moment < since + terms.waiting_days * DAY_MS else ""


def _claim_inputs(
    row: ClaimRow, policy: PolicyRow, terms: ProductPublish, moment: int
) -> dict[str, Any]:
    lines = row.body.lines
    return {
        "ceiling": terms.ceiling,
        "day": (moment - policy.start) // DAY_MS,
        "lines": tuple((line.item, line.quantity, line.amount) for line in lines),
        "total": sum(line.amount for line in lines),
    }


def _line(line: ClaimLine, inputs: dict[str, Any], terms: ProductPublish) -> LineResult:
    """One line against the rule."""
    remaining: int = inputs["remaining"]
    if remaining == 0:
        return LineResult(passed=False, reason="ceiling", allowed=0)
    scope = {**inputs, "item": line.item, "quantity": line.quantity, "amount": line.amount}
    for condition in terms.conditions:
        holds = evaluate(condition.rule, scope, RULE_STEPS_MAX)
        if holds is False:
            return LineResult(passed=False, reason=condition.reason, allowed=0)
        if holds is not True:
            return _faulty(holds)
    allowed = evaluate(terms.allowed, scope, RULE_STEPS_MAX)
    if type(allowed) is not int:
        return _faulty(allowed)
    fair = max(0, min(allowed, line.amount))
    paid = min(fair, remaining)
    reason = "ceiling" if paid < fair else "reduced" if paid < line.amount else ""
    return LineResult(passed=True, reason=reason, allowed=paid)


def _faulty(value: object) -> LineResult:
    fault = value if isinstance(value, RuleFault) else RuleFault.TYPE
    return LineResult(passed=False, reason=f"rule_{fault.value}", allowed=0)
