"""What a product pays for one claim, line by line. Implements ``spec/insurance.md``, section 3.

Rule: pure, and in whole minor units. First comes all that can refuse a line, and the first failure
is its reason; then the money. A change of any result is a new ``CALCULATION``.
"""

from __future__ import annotations

import hmac
from collections.abc import Iterable, Mapping, Sequence
from typing import Annotated, Final

import msgspec

from p2pmed.kinds.fields import Amount, CodeText, Day, Pseudonym
from p2pmed.medical.insurance.scheme.claim_answers import Reason, cost_of
from p2pmed.medical.insurance.scheme.policies import Cover, add_months, ceiling_of
from p2pmed.medical.insurance.scheme.terms import (
    CLASSES,
    Count,
    CoverTerms,
    Item,
    Limit,
    Place,
    Rate,
    VisitKind,
    Who,
)
from p2pmed.values import Redacted
from p2pmed.wire.codec import Text, Wire

CALCULATION: Final = 1
LINES_MAX: Final = 100
PRICE_MAX: Final = 2**38
CAPS: Final = {
    "admission": Reason.ADMISSIONS,
    "visit": Reason.VISITS,
    "consultation": Reason.CONSULTATIONS,
    "surgery": Reason.SURGERIES,
    "delivery": Reason.DELIVERIES,
    "antenatal": Reason.ANTENATAL,
}
_PROVIDERS_FAULT: Final = (Reason.DATES, Reason.TWICE, Reason.LATE)
"""The patient pays nothing for a claim that is refused for one of these."""


class Line(Wire):
    """A claim's line: units of one item, at the provider's price for ``CoverTerms.per``."""

    item: CodeText
    units: Annotated[int, msgspec.Meta(ge=1, le=10_000)]
    asked: Annotated[int, msgspec.Meta(ge=0, le=PRICE_MAX)]
    recorded: bool = True


class Bill(Wire):
    """All that an insurer learns of a visit."""

    member: Pseudonym
    visit: bytes
    first_day: Day
    last_day: Day
    claimed_day: Day
    lines: Annotated[tuple[Line, ...], msgspec.Meta(min_length=1, max_length=LINES_MAX)]
    visit_kind: VisitKind = "ordinary"
    child: bool | None = None
    """``None`` if it is not known, or no line depends on it."""
    woman: bool | None = None
    excluded: bool | None = False
    """Whether one of the visit's diagnoses is excluded; which one is not told. ``None`` if that
    depends on one that waits to be coded."""


class Cut(Wire):
    """An examiner allows only so many units of a line."""

    line: Count
    units: Count
    why: Text


class Note(Wire):
    """A reason, with the numbers for its sentence."""

    reason: Reason
    first: int = 0
    second: int = 0


class Priced(Wire):
    """Who pays what for one line."""

    listed: Amount | None
    insurer: Amount
    patient: Amount
    notes: tuple[Note, ...] = ()


class Use(Wire):
    """What one claim takes of a family's limits. It is all that other providers learn of it."""

    member: Pseudonym
    policy: bytes
    place: Text
    visit: bytes
    day: Day
    inpatient: bool
    kind: Text
    """The claim's class, if a limit depends on it."""
    counts: bool
    """Whether any line was accepted."""
    total: Amount
    ceiling: Amount
    """The part of ``total`` that counts against ceilings."""
    deducted: Amount
    items: tuple[tuple[bytes, Count], ...]
    """Units of those items that are limited, each under a tag that needs the member's key."""
    promised: Amount = 0
    """What the provider can count on, because it is within its part."""


class Case(Redacted, kw_only=True):
    """A bill with all that its calculation needs, except the family's other claims."""

    product: CoverTerms
    place: str
    bill: Bill
    policy: bytes
    cover: Cover
    tag_key: bytes = b""
    is_agreed: bool = True
    """Whether the place has signed this product."""


class Verdict(Redacted, kw_only=True):
    """The result of a calculation."""

    lines: tuple[Priced, ...]
    use: Use


def item_tag(key: bytes, item: str) -> bytes:
    """The name of an item in a ``Use``."""
    return hmac.digest(key, item.encode(), "sha256")[:8]


def apportion[KeyT: (str, bytes)](fund: int, weights: Mapping[KeyT, int]) -> dict[KeyT, int]:
    """Divide a fund by weights; cents left go to the largest remainders, then the smallest key."""
    whole = sum(weights.values())
    if not whole:
        return dict.fromkeys(weights, 0)
    shares = {key: divmod(fund * weight, whole) for key, weight in weights.items()}
    left = fund - sum(share for share, _ in shares.values())
    lucky = sorted(shares, key=lambda key: (-shares[key][1], key))[:left]
    return {key: share + (key in lucky) for key, (share, _) in shares.items()}


def asks_age(item: Item) -> bool:
    """Whether it matters if the patient is a child."""
    return item.who & 12 != 12 or any(rate.child is not None for rate in item.rates)


def asks_sex(item: Item) -> bool:
    """Whether the patient's sex matters."""
    return item.who & 3 != 3


def fits(limit: Limit, inpatient: bool, kind: str, level: str) -> bool:
    """Whether a limit is about such a claim. A cap on visits counts all outpatient claims."""
    if limit.care and (limit.care == "inpatient") != inpatient:
        return False
    is_visit = limit.what == "cap" and limit.kind == "visit" and not inpatient
    return (limit.kind in ("", kind) or is_visit) and limit.level in ("", level)


def taken(limit: Limit, use: Use) -> int:
    """How much of a limit one claim takes."""
    if limit.what == "ceiling":
        return use.total if limit.kind else use.ceiling
    return use.counts if limit.what == "cap" else use.deducted


def used(
    product: CoverTerms, limit: Limit, member: bytes, policy: bytes, uses: Iterable[Use]
) -> int:
    """How much of a member's or a family's limit these claims take in a policy's period."""
    if limit.per == "treatment":
        return 0
    levels = product.places
    return sum(
        taken(limit, each)
        for each in uses
        if each.policy == policy and (limit.per == "family" or each.member == member)
        if fits(
            limit,
            each.inpatient,
            each.kind,
            levels[each.place].level if each.place in levels else "",
        )
    )


def limits_of(case: Case, use: Use) -> list[Limit]:
    """The product's limits that are about this claim."""
    place = case.product.places.get(case.place)
    level = place.level if place else ""
    return [e for e in case.product.terms.limits if fits(e, use.inpatient, use.kind, level)]


def judge(
    case: Case, earlier: Sequence[Use], cuts: Sequence[Cut] = (), *, deductible: bool = True
) -> Verdict:
    """Calculate a claim after the family's ``earlier`` ones."""
    return _Calculation(case, earlier, deductible).run({each.line: each.units for each in cuts})


def _at_most(fixed: int, per: int) -> Note:
    """Signed decisions have 0 where the amount is for one unit."""
    return Note(Reason.FIXED, fixed, per if per > 1 else 0)


class _Calculation:
    """What is left of each limit while a claim's lines are calculated in their order."""

    def __init__(self, case: Case, earlier: Sequence[Use], deductible: bool) -> None:
        self.case, self.bill, product = case, case.bill, case.product
        bill, terms = case.bill, product.terms
        self.place = product.places.get(case.place) or Place(path=case.place)
        self.night = bill.last_day > bill.first_day
        self.inpatient = self.night or self.place.level in terms.inpatient_levels
        kinds = {product.items[e.item].kind for e in bill.lines if e.item in product.items}
        kinds |= {"visit", "admission" if self.night else ""}
        self.kind = next(each for each in CLASSES if each in kinds)
        sex = {None: 0, True: Who.WOMAN.value, False: Who.MAN.value}[bill.woman]
        self.who = sex | {None: 0, True: Who.CHILD.value, False: Who.ADULT.value}[bill.child]
        self.own = [each for each in earlier if each.member == bill.member]
        self.limits = [
            each
            for each in terms.limits
            if fits(each, self.inpatient, self.kind, self.place.level)
            if deductible or each.what != "deductible"
        ]
        self.sorts: dict[str, list[int]] = {}
        for at, each in enumerate(self.limits):
            self.sorts.setdefault(each.what, []).append(at)
        self.whole = [ceiling_of(each, case.cover.members) for each in self.limits]
        self.left = [
            max(0, whole - used(product, limit, bill.member, case.policy, earlier))
            for limit, whole in zip(self.limits, self.whole, strict=True)
        ]
        self.units: dict[bytes, int] = {}
        self.counts, self.ceiling, self.deducted = False, 0, 0

    def run(self, cuts: Mapping[int, int]) -> Verdict:
        bill, refusal = self.bill, self._of_claim()
        lines = tuple(self._line(e, refusal, cuts.get(at)) for at, e in enumerate(bill.lines))
        is_limited = any(each.kind == self.kind for each in self.case.product.terms.limits)
        use = Use(
            member=bill.member,
            policy=self.case.policy,
            place=self.case.place,
            visit=bill.visit,
            day=bill.first_day,
            inpatient=self.inpatient,
            kind=self.kind if is_limited else "",
            counts=self.counts,
            total=sum(each.insurer for each in lines),
            ceiling=self.ceiling,
            deducted=self.deducted,
            items=tuple(self.units.items()),
        )
        return Verdict(lines=lines, use=use)

    def _of_claim(self) -> Note | None:
        """What refuses every line."""
        bill, cover, terms = self.bill, self.case.cover, self.case.product.terms
        if not bill.first_day <= bill.last_day <= bill.claimed_day:
            return Note(Reason.DATES)
        if any(each.counts and each.visit == bill.visit for each in self.own):
            return Note(Reason.TWICE)
        if cover.reason:
            return Note(cover.reason, cover.day, cover.ended)
        if not self.case.is_agreed or self.case.place not in self.case.product.places:
            return Note(Reason.NO_CONTRACT)
        if bill.excluded:
            return Note(Reason.EXCLUDED)
        is_late = terms.claim_days and bill.claimed_day > bill.last_day + terms.claim_days
        return Note(Reason.LATE, terms.claim_days) if is_late else None

    def _line(self, line: Line, refusal: Note | None, cut: int | None) -> Priced:
        item = self.case.product.items.get(line.item)
        listed = self.case.product.price(item, self.place, self.bill.first_day) if item else None
        unit = line.asked if listed is None else min(line.asked, listed)
        per = self.case.product.per(line.item)
        over = [Note(Reason.PRICE)] if unit < line.asked else []
        if refusal and refusal.reason in _PROVIDERS_FAULT:
            return Priced(listed, 0, 0, (refusal,))
        found = refusal or self._rate(item, listed)
        if isinstance(found, Note):
            return Priced(listed, 0, cost_of(line.units, unit, per), (found, *over))
        assert item is not None  # it has a rate
        units, notes = line.units, over
        if cut is not None and cut < units:  # what the examiner strikes is not the patient's debt
            units, notes = cut, [Note(Reason.EXAMINER, cut, line.units), *over]
        is_limited = item.gap_days or any(each.units is not None for each in item.rates)
        gross = cost_of(units, unit, per)
        tag = item_tag(self.case.tag_key, item.code) if is_limited else b""
        if found.units is not None and units > (free := self._units_left(tag, found.units)):
            notes.append(Note(Reason.UNITS, free, units))
            units = free
        if units and (capped := self._cap()):
            return Priced(listed, 0, gross, (capped, *over))
        if units and is_limited:
            self.units[tag] = self.units.get(tag, 0) + units
        self.counts = self.counts or units > 0
        pay = self._money(units, unit, per, found, notes)
        return Priced(listed, pay, gross - pay, tuple(notes))

    def _rate(self, item: Item | None, listed: int | None) -> Rate | Note:
        """The rate of an item, or why it is refused."""
        bill, care = self.bill, "inpatient" if self.night else "outpatient"
        if item is None or listed is None:
            return Note(Reason.ITEM_UNKNOWN if item is None else Reason.NO_PRICE)
        if item.care not in ("", care) or self.place.care not in ("", care):
            return Note(Reason.CARE_TYPE)
        if self.who & ~item.who:
            return Note(Reason.WHO, item.who)
        if (bill.child is None and asks_age(item)) or (bill.woman is None and asks_sex(item)):
            return Note(Reason.UNKNOWN_WHO)
        if item.gap_days and (last := self._last_use(item)) is not None:
            return Note(Reason.TOO_SOON, last, last + item.gap_days + 1)
        rates = [
            (sum((each.child is not None, bool(each.visit), bool(each.level))), at)
            for at, each in enumerate(item.rates)
            if each.child in (None, bill.child)
            if each.visit in ("", bill.visit_kind) and each.level in ("", self.place.level)
        ]
        if not rates:
            return Note(Reason.NOT_INCLUDED)
        rate, since = item.rates[max(rates)[1]], self.case.cover.since
        if rate.waiting_months and bill.first_day < (day := add_months(since, rate.waiting_months)):
            return Note(Reason.WAITING, since, day)
        return rate

    def _last_use(self, item: Item) -> int | None:
        """The day of another use that is too near, also under an earlier policy."""
        tag, day = item_tag(self.case.tag_key, item.code), self.bill.first_day
        days = [each.day for each in self.own if tag in dict(each.items)]
        days += [day] if tag in self.units else []
        return max((each for each in days if abs(day - each) <= item.gap_days), default=None)

    def _units_left(self, tag: bytes, most: int) -> int:
        before = sum(dict(e.items).get(tag, 0) for e in self.own if e.policy == self.case.policy)
        return max(0, most - before - self.units.get(tag, 0))

    def _cap(self) -> Note | None:
        for limit, left in zip(self.limits, self.left, strict=True):
            if limit.what == "cap" and not left:
                return Note(CAPS.get(limit.kind, Reason.VISITS), limit.amount)
        return None

    def _take(self, wanted: int, what: str, *, outside: bool = False) -> tuple[int, int | None]:
        """Take up to ``wanted`` from all limits of one sort: how much, and from which tightest."""
        among = self.sorts.get(what)
        among = [at for at in among if self.limits[at].kind] if among and outside else among
        if not among:
            return wanted, None
        tightest = min(among, key=self.left.__getitem__)
        got = min(wanted, self.left[tightest])
        for at in among:
            self.left[at] -= got
        return got, tightest

    def _money(self, units: int, unit: int, per: int, rate: Rate, notes: list[Note]) -> int:
        worth = cost_of(units, unit, per)
        if rate.fixed is not None and rate.fixed < unit and units:
            worth = cost_of(units, rate.fixed, per)
            notes.append(_at_most(rate.fixed, per))
        for what, reason in (("copayment", Reason.COPAYMENT), ("deductible", Reason.DEDUCTIBLE)):
            got, at = self._take(worth, what)
            if at is not None and got:
                worth -= got
                self.deducted += got if what == "deductible" else 0
                notes.append(Note(reason, self.whole[at], self.left[at]))
        if rate.percent < 100 and worth:
            worth = worth * rate.percent // 100
            notes.append(Note(Reason.SHARE, rate.percent))
        pay, at = self._take(worth, "ceiling", outside=rate.outside_ceiling)
        if at is not None and pay < worth:
            limit = self.limits[at]
            is_whole = not limit.kind and limit.per != "treatment"
            notes.append(Note(Reason.CEILING if is_whole else Reason.CLASS_AMOUNT, self.whole[at]))
        self.ceiling += 0 if rate.outside_ceiling else pay
        return pay
