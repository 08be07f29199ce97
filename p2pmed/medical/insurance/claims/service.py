"""``node.claims``: claim care under stored policies, and settle it.

Money is in the currency's minor unit throughout, as in the ledger.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Any, TypeAlias

from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.functions.answers import Written
from p2pmed.functions.argument_types import Day, DeviceKey, Patient
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, BILL_ROLES
from p2pmed.functions.typed_lookups import day_text, find_row, validated_body
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable
from p2pmed.medical.insurance.claims import formatters
from p2pmed.medical.insurance.claims.adjudication import (
    CLAIM_TABLE,
    ENCOUNTERS_MAX,
    LINES_MAX,
    POLICIES,
    PRODUCTS,
    ClaimAdjudicate,
    ClaimLine,
    ClaimRow,
    ClaimSubmit,
    LineResult,
    PolicyRow,
    ProductApprove,
    ProductRow,
    adjudicate,
    claim_row,
    policy_row,
    product_row,
)
from p2pmed.medical.insurance.claims.answers import (
    AllClaims,
    Claim,
    Claimed,
    ClaimOverview,
    InsurancePolicy,
    InsuranceProduct,
    InsuredName,
    Settled,
    SettledLine,
)
from p2pmed.medical.insurance.claims.late_claims import WITHDRAWN, ClaimWithdraw, DatedClaim
from p2pmed.medical.insurance.claims.unlinkable_claims import (
    insured_as,
    insured_name,
    look_at_visits,
    nameless_claim,
    visits_of,
)
from p2pmed.medical.insurance.claims.views import claims_under, policies_of
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.record.records import RECORDS, record_row
from p2pmed.mesh.successors import continued
from p2pmed.sentences import say
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.record.access.reader import Reader


# --- what people name ----------------------------------------------------------------------


def _one(state: Readable, table: Table[Any], text: str, what: str) -> bytes:
    """The row of ``table`` whose id begins with ``text``."""
    hint = "see `p2pmed patient timeline`" if what == "record" else "see `p2pmed claim show`"
    return find_row(state, table, text, what, hint)


def _named(table: Table[Any], what: str) -> Says:
    return Says(
        help=f"first digits of the {what}",
        find=lambda desk, text: _one(desk.state(), table, text, what),
    )


def claim_line(text: str) -> ClaimLine:
    """``item:quantity:amount``. Raises ``Invalid``."""
    item, _, rest = text.rpartition(":")
    item, _, quantity = item.rpartition(":")
    count, amount = whole_number(quantity, "quantity"), whole_number(rest, "amount")
    if not item or count is None or amount is None or re.search(r"[.,]", rest):
        raise Invalid(
            say("{0} is not a valid claim line", repr(text[:80])),
            hint="write ITEM:QUANTITY:AMOUNT, with the amount in the smallest unit, such as cents",
        )
    return ClaimLine(item=item, quantity=count, amount=amount)


def _insurer_of(state: Readable, device: bytes) -> bytes:
    """The key under which a device publishes. Members' names and waiting periods go by it."""
    insurers = {row.terms.insurer for _, row in PRODUCTS.scan(state)}
    return continued(state, device, insurers.__contains__)


ProductId: TypeAlias = Annotated[bytes, _named(PRODUCTS, "product")]
PolicyId: TypeAlias = Annotated[bytes, _named(POLICIES, "policy")]
ClaimId: TypeAlias = Annotated[bytes, _named(CLAIM_TABLE, "claim")]
Visits: TypeAlias = Annotated[
    OneOrMore[Annotated[bytes, _named(RECORDS, "record")]],
    Says(help="first digits of the visit's record", items=ENCOUNTERS_MAX),
]
Lines: TypeAlias = Annotated[
    OneOrMore[ClaimLine],
    Says(
        help="consult:1:1500, the amount for the whole line in minor units",
        metavar="ITEM:QUANTITY:AMOUNT",
        find=lambda desk, text: claim_line(text),
        items=LINES_MAX,
    ),
]


# --- the acts ------------------------------------------------------------------------------


class Claims:
    """``node.claims``: insurance products, policies and claims."""

    def __init__(self, desk: Desk, *, reader: Reader) -> None:
        self._desk, self._reader = desk, reader

    @act(ADMIN_ROLES, example="91ab", words=formatters.written)
    async def approve(self, product: ProductId) -> Written:
        """Sign an insurance product for the hospital."""
        PRODUCTS.must_be_open(self._desk.state(), product)
        return Written(receipt=await self._desk.submit(ProductApprove(product=product)))

    @act(ALL_STAFF, example='3f2a "Good Insurance"', words=formatters.named)
    def name(self, patient: Patient, insurer: DeviceKey) -> InsuredName:
        """Show the pseudonym by which an insurer knows a patient.

        Give it to the insurer: claims under a policy with this pseudonym do not reveal the patient
        to other members.
        """
        known_as = _insurer_of(self._desk.state(), insurer)
        return InsuredName(name=insured_name(self._desk.ring(patient), known_as))

    @act(
        BILL_ROLES,
        example="3f2a 5d01 --encounter 88e2 --line consult:1:1500",
        words=formatters.written,
    )
    async def submit(
        self,
        patient: Patient,
        policy: PolicyId,
        *,
        encounters: Visits,
        lines: Lines,
        date: Annotated[
            Day | None, Says(help="the day of the care, where it was before today")
        ] = None,
    ) -> Claimed:
        """Submit an insurance claim for a patient's care.

        Care of an earlier day is judged by the policy as it was then.
        """
        given: dict[str, Any] = {"policy": policy, "encounters": encounters, "lines": lines}
        today = self._desk.days.this_day()
        if date is not None and date > today:
            raise Invalid.of(
                "date",
                "{0} is in the future",
                day_text(date),
                hint=say(
                    "this computer's clock says that today is {0}: correct the clock if that is "
                    "wrong",
                    day_text(today),
                ),
            )
        day = today if date is None else date
        name, readers = insured_as(self._desk, patient, policy)
        body: Wire
        if name != patient:
            body = validated_body(
                lambda: nameless_claim(self._desk, patient, name, readers, day, **given)
            )
        elif day == today:  # the ledger's own time is exact
            body = validated_body(lambda: ClaimSubmit(**given))
        else:
            body = validated_body(lambda: DatedClaim(**given, day=day))
        return Claimed(
            receipt=await self._desk.submit(body, patient=name),
            total=sum(line.amount for line in lines),
            currency=_currency_of(self._desk.state(), policy),
        )

    @act(ADMIN_ROLES, example="c4c4", words=formatters.written)
    async def adjudicate(self, claim: ClaimId) -> Settled:
        """Calculate a claim's payment by the insurance product's rules, and sign the result."""
        state = self._desk.state()
        right = adjudicate(state, claim)
        row = claim_row(state, claim)
        if right is None or row is None:
            raise NotFound("the claim's policy or product is not known here")
        self._check_counts_here(row)
        look_at_visits(self._desk, claim, row)
        receipt = await self._desk.submit(ClaimAdjudicate(claim=claim, lines=right.lines))
        return Settled(
            receipt=receipt,
            allowed=right.total,
            currency=right.currency,
            lines=_results(row, right.lines),
        )

    @act(BILL_ROLES, example="c4c4 typing-error", words=formatters.written, does="Withdraw")
    async def withdraw(self, claim: ClaimId, reason: CareReason) -> Written:
        """Take back a claim that was wrong.

        The amount that was allowed no longer counts against the policy's limit.
        """
        row = claim_row(self._desk.state(), claim)
        if row is not None:
            self._check_counts_here(row)
        body = validated_body(lambda: ClaimWithdraw(claim=claim, reason=reason))
        return Written(receipt=await self._desk.submit(body))

    def _check_counts_here(self, row: ClaimRow) -> None:
        """Its clinic's mesh would never hear of what a county's ledger says of a claim."""
        if self._desk.is_judged_elsewhere(row.author):
            raise Invalid(
                "this claim is handled by its own clinic's computers",
                hint="the claim must be decided there, for example by the insurer",
            )

    @act(ALL_STAFF, example="c4c4", words=formatters.shown, reads_to="list")
    def show(self, claim: ClaimId | None = None) -> Claim | AllClaims:
        """Show one claim, or all of them."""
        state = self._desk.state()
        if claim is None:
            found = AllClaims(
                products=tuple(self._product(key, row) for key, row in PRODUCTS.scan(state)),
                policies=tuple(self._policy(key, row) for key, row in POLICIES.scan(state)),
                claims=tuple(self._overview(key, row) for key, row in CLAIM_TABLE.scan(state)),
            )
            members = (each for policy in found.policies for each in policy.members)
            lines = [(each, Category.INSURANCE) for each in (*members, *self._whose(found.claims))]
            self._reader.soon(lambda: self._reader.reading(lines=lines))
            return found
        row = claim_row(state, claim)
        if row is None:
            raise NotFound("no such claim is known here", hint="see `p2pmed claim show`")
        calculated = adjudicate(state, claim)
        results = row.results if row.adjudicated else calculated.lines if calculated else ()
        overview = self._overview(claim, row)
        self._reader.reading_soon((each, Category.INSURANCE) for each in self._whose([overview]))
        fields = {name: getattr(overview, name) for name in ClaimOverview.__struct_fields__}
        return Claim(**fields, lines=_results(row, results))

    @act(ALL_STAFF, example="3f2a", reads=True, words=formatters.shown, reads_to="show")
    def cover(self, patient: Patient) -> AllClaims:
        """A patient's policies, what is left of each, and the claims."""
        policies, claims = cover_of(self._desk, patient)
        self._reader.reading_soon([(patient, Category.INSURANCE)] if policies else [])
        products = {row.product for _, row in policies}
        rows = ((key, product_row(self._desk.state(), key)) for key in sorted(products))
        return AllClaims(
            products=tuple(self._product(key, row) for key, row in rows if row is not None),
            policies=tuple(self._policy(key, row) for key, row in policies),
            claims=tuple(self._overview(key, row) for key, row in claims),
        )

    def _whose(self, claims: Iterable[ClaimOverview]) -> list[bytes]:
        """The patients of claims; under an insurer's name, only where the visits are told."""
        state = self._desk.state()
        visits = (record_row(state, visit) for each in claims for visit in each.encounters)
        return [visit.subject for visit in visits if visit]

    def _product(self, key: bytes, row: ProductRow) -> InsuranceProduct:
        terms = row.terms
        return InsuranceProduct(
            product=key,
            name=terms.product,
            version=terms.version,
            insurer=self._desk.describe(terms.insurer),
            hospital=self._desk.describe(terms.hospital),
            approved=bool(row.approved),
            ceiling=terms.ceiling,
            currency=terms.currency,
        )

    def _policy(self, key: bytes, row: PolicyRow) -> InsurancePolicy:
        days = self._desk.days
        return InsurancePolicy(
            policy=key,
            product=row.product,
            members=row.members,
            start=day_text(days.begun(row.start)),
            end=day_text(days.begun(row.end) - 1),
            remaining=row.remaining,
            currency=_currency_of(self._desk.state(), key),
        )

    def _overview(self, key: bytes, row: ClaimRow) -> ClaimOverview:
        return ClaimOverview(
            claim=key,
            patient=row.subject,
            by=self._desk.describe(row.author),
            policy=row.body.policy,
            encounters=visits_of(self._desk, key) or row.body.encounters,
            total=sum(line.amount for line in row.body.lines),
            currency=_currency_of(self._desk.state(), row.body.policy),
            adjudicated=bool(row.adjudicated),
            allowed=row.allowed if row.adjudicated else None,
            withdrawn=any(each.reason == WITHDRAWN for each in row.results),
            level=self._desk.receipt(key).level if self._desk.find(key) else None,
        )


def _currency_of(state: Readable, policy: bytes) -> str:
    """ISO 4217, or empty while the policy's product is not here."""
    issued = policy_row(state, policy)
    product = product_row(state, issued.product) if issued else None
    return product.terms.currency if product else ""


def _results(row: ClaimRow, results: tuple[LineResult, ...]) -> tuple[SettledLine, ...]:
    return tuple(
        SettledLine(
            item=line.item,
            quantity=line.quantity,
            amount=line.amount,
            allowed=result.allowed,
            reason=result.reason or None,
        )
        for line, result in zip(row.body.lines, results, strict=False)
    )


# --- what a patient is insured for: policies, what is left of them, and the claims ------------


def cover_of(
    desk: Desk, patient: bytes
) -> tuple[list[tuple[bytes, PolicyRow]], list[tuple[bytes, ClaimRow]]]:
    """The policies and claims of ``patient`` by their ids, also under the insurer's own name."""
    state, names, policies = desk.state(), {patient}, dict[bytes, PolicyRow]()
    insurers = {product: row.terms.insurer for product, row in PRODUCTS.scan(state)}
    called = {patient: b""}
    with suppress(Denied, NotFound):
        ring = desk.ring(patient)
        called |= {insured_name(ring, each): each for each in dict.fromkeys(insurers.values())}
    for name, insurer in called.items():
        for policy, row in policies_of(desk, name):
            if name == patient or insurers.get(row.product) == insurer:
                policies[policy] = row
                names |= {each for each, by in called.items() if by == insurers.get(row.product)}
    claims = [pair for policy in policies for pair in claims_under(desk, policy)]
    own = {claim: row for claim, row in claims if row.subject in names}
    return sorted(policies.items()), sorted(own.items())
