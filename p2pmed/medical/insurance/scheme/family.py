"""One family's policies, claims and decisions, opened from the ledger's rows.

Rule: pure. A row counts only from its party and only if it opens; whoever has the same rows and the
keys gets the same result. Implements ``spec/insurance.md``, sections 1 and 5.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from typing import Any

from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable
from p2pmed.medical.insurance.scheme import rules
from p2pmed.medical.insurance.scheme.claim_answers import (
    JudgedClaim,
    JudgedLine,
    Movement,
    Order,
    Premium,
    Status,
)
from p2pmed.medical.insurance.scheme.claim_prices import CALCULATION, Bill, Case, Cut, Priced, Use
from p2pmed.medical.insurance.scheme.family_claims import Decision, Waiting, decide, is_ready
from p2pmed.medical.insurance.scheme.policies import Member, Policy, add_months, cover_of, policy_on
from p2pmed.medical.insurance.scheme.reasons import sentence
from p2pmed.medical.insurance.scheme.rules import Age, Award, Claimed, Insured, Taken
from p2pmed.medical.insurance.scheme.scheme_keys import unlock
from p2pmed.medical.insurance.scheme.terms import CoverTerms
from p2pmed.mesh.successors import acts_as_device, with_successors
from p2pmed.values import Redacted, replace

Products = Callable[[bytes], CoverTerms | None]


class Opened(Redacted, kw_only=True):
    """A claim whose key is here."""

    id: bytes
    row: rules.ClaimRow
    key: bytes
    claimed: Claimed
    tag_key: bytes
    """The insurer takes it from the policy, and not from the provider."""


def has_signed(state: Readable, product: CoverTerms, place: str) -> bool:
    """Whether a place is named in a product, and has agreed to it."""
    return (
        place in product.places and rules.AGREED.get(state, product.id, place.encode()) is not None
    )


def reported(state: Readable, insurer: bytes, place: str) -> int:
    """The last day whose claims from a place are all sent, or no longer waited for."""
    authors = rules.ITSELF, *with_successors(state, insurer)
    rows = (rules.REPORTED.get(state, by, place.encode()) for by in authors)
    return max((row.day for row in rows if row), default=0)


def facts[RowT: rules.Fact[Any]](
    state: Readable, table: Table[RowT], family: bytes
) -> list[tuple[bytes, RowT]]:
    """A family's rows with their ids, in the order in which they were written."""
    return sorted(table.scan(state, family), key=lambda each: (each[1].by.hlc, each[0]))


def _is_party(state: Readable, product: CoverTerms, by: rules.By) -> bool:
    return has_signed(state, product, by.place) or acts_as_device(state, by.author, product.insurer)


def premiums(state: Readable, products: Products, family: bytes) -> Iterator[Premium]:
    """A family's premiums. A receipt that was entered twice counts once."""
    seen = set()
    for key, row in facts(state, rules.PREMIUMS, family):
        body, policy = row.body, rules.POLICIES.get(state, family, row.body.policy)
        product = products(policy.body.product) if policy else None
        once = body.receipt.casefold(), body.amount < 0, body.policy
        if policy and product and _is_party(state, product, row.by) and once not in seen:
            seen.add(once)
            yield Premium(
                id=key,
                insurer=product.insurer,
                policy=body.policy,
                amount=body.amount,
                currency=product.currency,
                day=body.day,
                receipt=body.receipt,
                taken_by=""
                if acts_as_device(state, row.by.author, product.insurer)
                else row.by.place,
                first_day=policy.body.start,
                last_day=add_months(policy.body.start, product.terms.dues.months) - 1,
            )


class Family:
    """What the holder of a family's key reads, at one moment."""

    def __init__(
        self, state: Readable, products: Products, family: bytes, insurer: bytes, key: bytes
    ) -> None:
        self._state, self._products = state, products
        self.id, self.insurer, self.key = family, insurer, key
        self._same: dict[bytes, bytes] = {}
        """For each policy's transaction, the first of its period."""

    # --- policies --------------------------------------------------------------------------

    @cached_property
    def policies(self) -> list[Policy]:
        """Oldest first. One that two cut-off places wrote for the same days is one policy."""
        state, found = self._state, list[Policy]()
        changes = facts(state, rules.MEMBERS, self.id)
        paid = list(premiums(state, self._products, self.id))
        statuses = [r.body for _, r in facts(state, rules.STATUS_ROWS, self.id) if self._signs(r)]
        for group in self._periods():
            (key, row, product), ids = group[0], [each[0] for each in group]
            body, members = row.body, dict[bytes, Member]()
            for _, each, _ in group:
                self._join(members, each.body.members, body.start)
            for _, change in changes:
                if change.body.policy in ids and _is_party(state, product, change.by):
                    self._join(members, change.body.joins, max(change.body.day, body.start))
                    for name in filter(members.__contains__, change.body.leaves):
                        members[name] = replace(members[name], left=change.body.day)
            own = [each for each in statuses if each.policy in ids]
            follows = bool(found) and found[-1].last_day + 1 == body.start
            policy = Policy(
                id=key,
                product=product,
                home=row.by.place,
                enrolled=body.enrolled,
                start=body.start,
                end=add_months(body.start, product.terms.dues.months) - 1,
                members=tuple(members.values()),
                before=found[-1] if follows else None,
                payments=tuple((each.day, each.amount) for each in paid if each.policy in ids),
                accepted=min((each.day for each in own if not each.ends), default=None),
                ended=min((each.day for each in own if each.ends), default=None),
            )
            found.append(policy)
            self._same |= dict.fromkeys(ids, key)
        return found

    def _periods(self) -> list[list[tuple[bytes, rules.PolicyRow, CoverTerms]]]:
        state, groups = self._state, list[list[tuple[bytes, rules.PolicyRow, CoverTerms]]]()
        ended = [r.body for _, r in facts(state, rules.STATUS_ROWS, self.id) if self._signs(r)]
        last = -1
        for key, row in sorted(facts(state, rules.POLICIES, self.id), key=_start):
            product = self._products(row.body.product)
            if not product or product.insurer != self.insurer:
                continue
            if not _is_party(state, product, row.by) or not self._ages(row.body.members):
                continue
            if row.body.start > last:
                groups.append([])
                end = add_months(row.body.start, product.terms.dues.months) - 1
                last = min([end, *(each.day for each in ended if each.ends and each.policy == key)])
            groups[-1].append((key, row, product))
        return groups

    def _signs(self, row: rules.Fact[Any]) -> bool:
        return acts_as_device(self._state, row.by.author, self.insurer)

    def _ages(self, members: Sequence[Insured]) -> list[tuple[bytes, Age]]:
        return [(e.name, age) for e in members if (age := unlock(self.key, e.child, Age))]

    def _join(self, members: dict[bytes, Member], joins: Sequence[Insured], day: int) -> None:
        for name, age in self._ages(joins):
            known = members.get(name) or Member(name=name, child=day < age.adult_from, joined=day)
            gap = [(known.left, day)] if known.left is not None and known.left + 1 < day else []
            members[name] = replace(known, left=None, away=(*known.away, *gap))

    def insured(self) -> dict[bytes, Insured]:
        """Each member's entry as it was first written, to be carried into a renewal."""
        written = [r.body.members for _, r in facts(self._state, rules.POLICIES, self.id)]
        written += [r.body.joins for _, r in facts(self._state, rules.MEMBERS, self.id)]
        found = [e for some in written for e in some if unlock(self.key, e.child, Age)]
        return {each.name: each for each in reversed(found)}

    # --- claims ----------------------------------------------------------------------------

    @cached_property
    def claims(self) -> dict[bytes, rules.ClaimRow]:
        """By id, oldest first."""
        rows = facts(self._state, rules.CLAIMS, self.id)
        return {key: row for key, row in rows if row.body.insurer == self.insurer}

    @cached_property
    def places(self) -> list[str]:
        """Where the family was enrolled, or has claims."""
        tables = rules.POLICIES, rules.MEMBERS
        enrolled = [row.by.place for each in tables for _, row in each.scan(self._state, self.id)]
        return list(dict.fromkeys((*enrolled, *(row.by.place for row in self.claims.values()))))

    @cached_property
    def turns(self) -> list[tuple[bytes, rules.SettleRow, Use | None]]:
        """The insurer's decisions in their order, each with what its claim then takes."""
        rows = [
            each
            for each in facts(self._state, rules.SETTLEMENT_TABLE, self.id)
            if self._signs(each[1])
        ]
        return [
            (key, row, self._use(row.body.taken))
            for key, row in sorted(rows, key=lambda each: each[1].body.turn)
        ]

    def _use(self, sealed: bytes) -> Use | None:
        taken = unlock(self.key, sealed, Taken)
        if taken is None or taken.use is None or not self.policies:
            return None
        first = self._same.get(taken.use.policy, taken.use.policy)
        return taken.use if first == taken.use.policy else replace(taken.use, policy=first)

    def settled(self, rounds: int | None = None) -> dict[bytes, Use]:
        """What the settled claims take, now or after so many decisions."""
        last = {row.body.claim: use for _, row, use in self.turns[:rounds]}
        return {claim: use for claim, use in last.items() if use}

    @cached_property
    def decided(self) -> frozenset[bytes]:
        """The claims about which the insurer has signed something."""
        return frozenset(row.body.claim for _, row, _ in self.turns)

    @cached_property
    def orders(self) -> dict[bytes, tuple[bytes, rules.OrderRow]]:
        """By claim, a withdrawal or an arbiter's order that is not carried out."""
        done = {row.body.because for _, row, _ in self.turns}
        last = rules.last_orders(self._state, self.id)
        return {claim: each for claim, each in last.items() if each[0] not in done}

    def _order(self, opened: Opened) -> tuple[bytes, Order, int] | None:
        if opened.id not in self.orders:
            return None
        because, row = self.orders[opened.id]
        award = unlock(opened.key, row.locked, Award)
        is_void = row.order is Order.AWARD and award is None
        return None if is_void else (because, row.order, award.amount if award else 0)

    def is_withdrawn(self, claim: bytes) -> bool:
        """Whether its provider took it back before any decision."""
        order = self.orders.get(claim)
        return order is not None and order[1].place is not None and claim not in self.decided

    def promise(self, claim: bytes) -> Use | None:
        """What its provider calculated for a claim."""
        row = self.claims[claim]
        use = self._use(row.body.taken)
        return use if use and use.place == row.by.place else None

    @cached_property
    def open(self) -> dict[bytes, Use]:
        """What the claims without a decision would take, as their providers calculated it."""
        waiting = (c for c in self.claims if c not in self.decided and not self.is_withdrawn(c))
        return {claim: use for claim in waiting if (use := self.promise(claim))}

    @cached_property
    def arbitrated(self) -> list[Use]:
        """What was asked for the claims that arbiters have decided."""
        last = rules.last_orders(self._state, self.id)
        ordered = (c for c, (_, row) in last.items() if row.place is None and c in self.claims)
        return [use for claim in ordered if (use := self.promise(claim))]

    @cached_property
    def _after(self) -> dict[bytes, tuple[int, int]]:
        """For each open claim, the latest day that its place has claimed so far, and its clock."""
        found, latest = {}, dict[str, int]()
        for claim, use in self.open.items():
            latest[use.place] = max(use.day, latest.get(use.place, 0))
            found[claim] = latest[use.place], self.claims[claim].by.hlc
        return found

    @cached_property
    def replaced(self) -> dict[bytes, bytes]:
        """Map each open claim to the settled one that it replaces, until that is reversed."""
        back = {claim for claim, (_, row) in self.orders.items() if row.place is not None}
        visits = {use.visit: claim for claim, use in self.settled().items() if claim in back}
        return {claim: visits[use.visit] for claim, use in self.open.items() if use.visit in visits}

    @cached_property
    def standing(self) -> dict[bytes, Use]:
        """What the settled claims take that were not replaced. The insurer reverses those first."""
        return {c: use for c, use in self.settled().items() if c not in self.replaced.values()}

    def known(self, but: JudgedClaim | None = None) -> list[Use]:
        """All that is taken or asked for, as far as this device has heard."""
        uses = self.standing | self.open
        return [use for claim, use in uses.items() if but is None or claim != but.claim]

    def case(self, product: CoverTerms, place: str, bill: Bill, tag_key: bytes) -> Case:
        """A bill with the member's cover."""
        policy = policy_on(self.policies, bill.member, bill.first_day)
        is_ours = product.insurer == self.insurer and product.terms.valid_from <= bill.first_day
        is_ours = is_ours and (policy is None or policy.product.code == product.code)
        return Case(
            product=product,
            place=place,
            bill=bill,
            policy=policy.id if policy else b"",
            cover=cover_of(self.policies, bill.member, bill.first_day, bill.last_day),
            tag_key=tag_key,
            is_agreed=is_ours and has_signed(self._state, product, place),
        )

    def waiting(self, opened: Opened) -> Waiting | None:
        """A claim as ``settling`` takes it; ``None`` while its product is not here."""
        product, promise = self._products(opened.claimed.product), self.promise(opened.id)
        if product is None:
            return None
        return Waiting(
            claim=opened.id,
            case=self.case(product, opened.row.by.place, opened.claimed.bill, opened.tag_key),
            promised=promise.promised if promise else 0,
            order=self._order(opened),
            after=self._after.get(opened.id, (0, 0)),
        )

    def cuts(self, opened: Opened) -> tuple[Cut, ...]:
        """The examiner's cuts in the last decision about a claim."""
        own = [row.body.decision for _, row, _ in self.turns if row.body.claim == opened.id]
        last = unlock(opened.key, own[-1], Decision) if own else None
        return last.cuts if last else ()

    def silent(self, case: Case) -> list[str]:
        """The other places that may still claim for this day or an earlier one."""
        return [
            place
            for place in case.product.places
            if place != case.place
            if reported(self._state, self.insurer, place) < case.bill.first_day
        ]

    def is_final(self, case: Case) -> bool:
        """Whether no place is silent."""
        return not self.silent(case)

    def judged(self, opened: Opened) -> JudgedClaim | None:
        """A claim with its decisions, or with what the rules give now."""
        waiting = self.waiting(opened)
        if waiting is None:
            return None
        signed = [
            (at, key, row.body.because, decision)
            for at, (key, row, _) in enumerate(self.turns)
            if row.body.claim == opened.id
            if (decision := unlock(opened.key, row.body.decision, Decision))
            if len(decision.lines) in (0, len(opened.claimed.bill.lines))
        ]
        if not signed:
            decision, status = self._expected(waiting)
            return self._judged_claim(opened, waiting, decision, status)
        movements, owed, reserve = [], 0, 0
        for _, key, because, each in signed:
            change = {"amount": each.owed - owed, "reserve": each.reserve - reserve}
            movements.append(Movement(id=key, day=each.day, because=because, **change))
            owed, reserve = each.owed, each.reserve
        at, last = signed[-1][0], signed[-1][3]
        shown = next((each for *_, each in reversed(signed) if each.lines), None)
        shown = replace(shown or self._expected(waiting)[0], owed=owed, reserve=reserve)
        return replace(
            self._judged_claim(
                opened, waiting, shown, Status.SETTLED if last.lines else Status.REVERSED
            ),
            movements=tuple(movements),
            object_until=last.day + waiting.case.product.object_days,
            checked=not self._overrules(opened.id, at) and self._is_right(waiting, last, at),
            why=last.why,
        )

    def _expected(self, waiting: Waiting) -> tuple[Decision, Status]:
        """An open claim, after the settled ones and the open ones that come before it."""
        case, settled = waiting.case, list(self.standing.values())
        decision, use = decide(case, waiting.promised, settled, 0)
        if self.is_withdrawn(waiting.claim):
            return replace(decision, owed=0, reserve=0), Status.WITHDRAWN
        is_sure = is_ready(case, use, settled, self.is_final)
        before = [
            each
            for claim, each in self.open.items()
            if claim != waiting.claim and (*self._after[claim], claim) < waiting.rank
        ]
        if before:
            decision, use = decide(case, waiting.promised, [*settled, *before], 0)
            is_sure = is_ready(case, use, [*settled, *before], self.is_final)
        is_sure = is_sure or 0 < decision.owed == use.promised
        is_sure &= case.bill.excluded is not None
        return decision, Status.CERTAIN if is_sure else Status.UNCERTAIN

    def _overrules(self, claim: bytes, at: int) -> bool:
        """Whether the insurer changed a claim on its own after carrying out arbiters' order."""
        is_done = claim not in self.orders and rules.is_arbitrated(self._state, self.id, claim)
        return is_done and not self.turns[at][1].body.because

    def _is_right(self, waiting: Waiting, signed: Decision, at: int) -> bool | None:
        """Whether the insurer's decision is what the rules give after its earlier ones."""
        if not signed.lines:
            return self.turns[at][2] is None and not signed.owed
        if signed.calculation != CALCULATION or self.turns[at][1].body.turn > at:
            return None
        earlier = [use for claim, use in self.settled(at).items() if claim != waiting.claim]
        award = signed.owed if signed.awarded else None
        right, use = decide(
            waiting.case, waiting.promised, earlier, signed.day, cuts=signed.cuts, award=award
        )
        return (replace(right, why=signed.why), use) == (signed, self.turns[at][2])

    def _judged_claim(
        self, opened: Opened, waiting: Waiting, decision: Decision, status: Status
    ) -> JudgedClaim:
        case, bill, product = waiting.case, waiting.case.bill, waiting.case.product
        is_void = status in (Status.REVERSED, Status.WITHDRAWN)
        gross = sum(each.insurer + each.patient for each in decision.lines)
        patient = 0 if is_void else max(0, gross - decision.owed)
        if decision.awarded:  # what arbiters take from the provider is not the patient's debt
            patient = min(patient, sum(each.patient for each in decision.lines))
        refund = opened.claimed.patient_pays - patient if status is Status.SETTLED else 0
        place = product.places.get(case.place)
        return JudgedClaim(
            claim=opened.id,
            insurer=self.insurer,
            provider=case.place,
            author=opened.row.by.author,
            product=product.id,
            rule=f"{product.code} {product.terms.version}/{decision.calculation}",
            currency=product.currency,
            family=self.id,
            policy=case.policy,
            member=bill.member,
            visit=bill.visit,
            first_day=bill.first_day,
            last_day=bill.last_day,
            claimed_day=bill.claimed_day,
            inpatient=bill.last_day > bill.first_day,
            visit_kind=bill.visit_kind,
            level=place.level if place else "",
            lines=reported_lines(case, decision.lines, decision.cuts),
            status=status,
            insurer_pays=decision.owed,
            patient_pays=patient,
            reserve=decision.reserve,
            refund=max(0, refund),
            ordered=waiting.order[1] if waiting.order and status is not Status.WITHDRAWN else None,
            awarded=decision.awarded,
            arbitrated=rules.is_arbitrated(self._state, self.id, opened.id),
            closed=opened.claimed.closed,
            waits_for=tuple(self.silent(case)) if status is Status.UNCERTAIN else (),
        )


def reported_lines(
    case: Case, lines: Sequence[Priced], cuts: Sequence[Cut] = ()
) -> tuple[JudgedLine, ...]:
    """A bill's lines with their results and reasons."""
    product, why = case.product, {each.line: each.why for each in cuts}
    return tuple(
        JudgedLine(
            item=line.item,
            name=item.name if item else line.item,
            kind=item.kind if item else "",
            units=line.units,
            asked=line.asked,
            listed=priced.listed,
            insurer=priced.insurer,
            patient=priced.patient,
            reasons=tuple(note.reason for note in priced.notes),
            why=tuple(sentence(note, product.currency, why.get(at, "")) for note in priced.notes),
            recorded=line.recorded,
            per=product.per(line.item),
        )
        for at, (line, priced) in enumerate(zip(case.bill.lines, lines, strict=True))
        for item in [product.items.get(line.item)]
    )


def _start(each: tuple[bytes, rules.PolicyRow]) -> int:
    return each[1].body.start
