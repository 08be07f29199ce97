"""Double-entry books of one insurer in one currency: accounts, postings and their balances.

A posting debits one account and credits another by the same amount, and never changes; a mistake
is corrected by the opposite posting. ``Books`` is the sum of the postings that a reader can open:
all for the insurer, its own for a provider, and those of sealed quarters for an auditor.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from datetime import date, timedelta
from enum import StrEnum
from typing import Annotated, Final

import msgspec

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.kinds.fields import Currency, Day
from p2pmed.values import Redacted, replace
from p2pmed.wire.codec import OptionalId, Text, Wire


class Account(StrEnum):
    """The chart of accounts."""

    BANK = "bank"
    UNEXPLAINED = "unexplained"
    """Lines of a statement that are not matched yet."""
    OWED = "owed"
    IN_TRANSIT = "in-transit"
    CONFIRMED = "confirmed"
    """Paid by somebody's word, and on no statement yet."""
    CLAIMS = "claims"
    RESERVE = "reserve"
    UNREPORTED = "unreported"
    COLLECTED = "collected"
    """Premiums that were received, and are on no statement yet."""
    UNEARNED = "unearned"
    PREMIUMS = "premiums"
    FEES = "fees"
    CAPITAL = "capital"
    OTHER = "other"


class Event(StrEnum):
    """Why a posting was made."""

    SETTLED = "settled"
    REVERSED = "reversed"
    ADJUSTED = "adjusted"
    PREMIUM = "premium"
    EARNED = "earned"
    ESTIMATED = "estimated"
    ORDERED = "ordered"
    CONFIRMED = "confirmed"
    FAILED = "failed"
    OPENING = "opening"
    LINE = "line"
    MATCHED = "matched"
    UNMATCHED = "unmatched"


_A: Final = Account
_PAYING: Final = (_A.IN_TRANSIT, _A.CONFIRMED, _A.OWED)
MATCHABLE: Final = (*_PAYING, _A.COLLECTED, _A.FEES, _A.CAPITAL, _A.OTHER)
PAIRS: Final = {
    Event.SETTLED: ((_A.CLAIMS, _A.OWED), (_A.RESERVE, _A.OWED)),
    Event.REVERSED: ((_A.OWED, _A.CLAIMS), (_A.OWED, _A.RESERVE)),
    Event.ADJUSTED: ((_A.OTHER, _A.OWED), (_A.OWED, _A.OTHER)),
    Event.PREMIUM: ((_A.COLLECTED, _A.UNEARNED), (_A.UNEARNED, _A.COLLECTED)),
    Event.EARNED: ((_A.UNEARNED, _A.PREMIUMS), (_A.PREMIUMS, _A.UNEARNED)),
    Event.ESTIMATED: ((_A.CLAIMS, _A.UNREPORTED), (_A.UNREPORTED, _A.CLAIMS)),
    Event.ORDERED: ((_A.OWED, _A.IN_TRANSIT),),
    Event.CONFIRMED: ((_A.IN_TRANSIT, _A.CONFIRMED),),
    Event.FAILED: ((_A.IN_TRANSIT, _A.OWED), (_A.CONFIRMED, _A.OWED)),
    Event.OPENING: ((_A.BANK, _A.CAPITAL), (_A.CAPITAL, _A.BANK)),
    Event.LINE: ((_A.BANK, _A.UNEXPLAINED), (_A.UNEXPLAINED, _A.BANK)),
    **dict.fromkeys(
        (Event.MATCHED, Event.UNMATCHED),
        tuple(p for a in MATCHABLE for p in ((a, _A.UNEXPLAINED), (_A.UNEXPLAINED, a))),
    ),
}
"""The accounts that each event may debit and credit."""
DUES: Final = (Event.SETTLED, Event.REVERSED, Event.ADJUSTED)
STATES: Final = {
    _A.IN_TRANSIT: "ordered",
    _A.CONFIRMED: "confirmed",
    _A.UNEXPLAINED: "paid",
    _A.OWED: "failed",
}
"""A payment's state, by the account that its last posting credited."""


class Posting(Wire, gc=False):
    """One debit and one credit. It names no patient, policy or item.

    It is part of no cycle, and a collector that walked a whole journal would hold the loop.
    """

    day: Day
    event: Event
    debit: Account
    credit: Account
    amount: Annotated[int, msgspec.Meta(ge=1, le=2**60)]
    currency: Currency
    party: Text = ""
    """The provider, for the accounts of what is owed and paid."""
    source: OptionalId = b""
    """A tag for what caused it, which is booked once: a settlement, premium or statement line."""
    about: OptionalId = b""
    """A tag for the claim, for the statement line that is matched or reversed, or for a load."""
    payment: Text = ""
    """The reference of a payment."""
    note: Text = ""
    """The version of a claim's rules, the name of a bank account, or a reason."""
    detail: Text = ""
    """The number of a statement line or a premium's receipt, or the account that is paid into."""
    period: Annotated[tuple[Day, ...], msgspec.Meta(max_length=2)] = ()
    """The first and last day over which a premium is earned."""

    def turned(self, event: Event, day: int) -> Posting:
        """The opposite posting."""
        changes = {"event": event, "day": day, "debit": self.credit, "credit": self.debit}
        return msgspec.structs.replace(self, **changes)

    @property
    def is_reversal(self) -> bool:
        """Whether it takes back a line or an opening balance, which can then be loaded again."""
        return self.event in (Event.LINE, Event.OPENING) and bool(self.about) and not self.source

    def on(self, account: Account) -> int:
        """What it adds to an account's balance; debits are positive."""
        return self.amount * ((self.debit is account) - (self.credit is account))


class Payment(Redacted, kw_only=True):
    """An order to pay a provider."""

    reference: str
    party: str
    amount: int
    day: int
    to: str
    """The provider's account; empty if it has named none."""
    account: Account
    """Where its amount is credited now: see ``STATES``."""


class Books:
    """Balances, payments and statement lines, as a sequence of postings leaves them."""

    def __init__(self, currency: str) -> None:
        self.currency = currency
        self.quarters: dict[int, list[Posting]] = {}
        self.sources: dict[bytes, Posting] = {}
        self.payments: dict[str, Payment] = {}
        self.banks = Counter[str]()
        """The balance of each bank account, by its name."""
        self._valid_counts = Counter[str]()
        self.owed = Counter[str]()
        """What each provider is owed beyond the payments that are ordered; negative if it owes."""
        self.in_transit = Counter[str]()
        self.dues: dict[str, dict[bytes, tuple[int, int]]] = {}
        """By provider and claim: the day since when it is due, and the amount."""
        self.open_lines: dict[bytes, Posting] = {}
        self.matches: dict[bytes, list[Posting]] = {}

    def post(self, posting: Posting, quarter: int) -> None:
        """Add a posting, which counts in ``quarter``."""
        self.quarters.setdefault(quarter, []).append(posting)
        if posting.source:
            self.sources.setdefault(posting.source, posting)
        if Account.BANK in (posting.debit, posting.credit):
            self.banks[posting.note] += posting.on(Account.BANK)
            self._valid_counts[posting.note] += -1 if posting.is_reversal else 1
            if not self._valid_counts[posting.note]:
                del self.banks[posting.note]
        if posting.party:
            self.owed[posting.party] -= posting.on(Account.OWED)
            self.in_transit[posting.party] -= posting.on(Account.IN_TRANSIT)
        if posting.event in DUES:
            dues = self.dues.setdefault(posting.party, {})
            since, amount = dues.get(posting.about, (0, 0))
            dues[posting.about] = (since if amount else posting.day), amount - posting.on(_A.OWED)
        if posting.event is Event.ORDERED:
            self.payments[posting.payment] = Payment(
                reference=posting.payment,
                party=posting.party,
                amount=posting.amount,
                day=posting.day,
                to=posting.detail,
                account=posting.credit,
            )
        elif payment := self.payments.get(posting.payment):
            self.payments[posting.payment] = replace(payment, account=posting.credit)
        self._post_line(posting)

    def _post_line(self, posting: Posting) -> None:
        if posting.is_reversal:
            for each in (self.sources, self.open_lines, self.matches):
                each.pop(posting.about, None)
        elif posting.event is Event.LINE:
            self.open_lines[posting.source] = posting
        elif posting.event is Event.MATCHED:
            self.open_lines.pop(posting.about, None)
            self.matches.setdefault(posting.about, []).append(posting)
        elif posting.event is Event.UNMATCHED and posting.about in self.sources:
            self.open_lines[posting.about] = self.sources[posting.about]
            self.matches.pop(posting.about, None)

    def postings(self, until: int | None = None) -> Iterator[Posting]:
        """All postings, or those up to the end of a quarter."""
        for quarter in sorted(self.quarters):
            if until is None or quarter <= until:
                yield from self.quarters[quarter]

    def balances(self, until: int | None = None) -> dict[tuple[Account, str], int]:
        """By account and by provider or bank account; debits are positive, and the sum is 0."""
        found = Counter[tuple[Account, str]]()
        for each in self.postings(until):
            for account, amount in ((each.debit, each.amount), (each.credit, -each.amount)):
                name = each.note if account is _A.BANK else each.party * (account in _PAYING)
                found[account, name] += amount
        return {key: amount for key, amount in sorted(found.items()) if amount}

    def unpaid(self, party: str) -> list[tuple[int, bytes, int]]:
        """Day, claim and open amount, oldest first. Payments pay the oldest claims."""
        left, found = self.owed[party] + self.in_transit[party], []
        dues = [(day, tag, amount) for tag, (day, amount) in self.dues.get(party, {}).items()]
        for day, tag, amount in sorted(dues, key=lambda each: each[0])[::-1]:
            if amount > 0 and left > 0:
                found.append((day, tag, min(amount, left)))
                left -= amount
        return found[::-1]

    def earned(self, quarter: int) -> int:
        """The premiums for days up to a quarter's end that are not booked as income yet."""
        end, total = first_day(quarter + 1), 0
        for each in self.postings(quarter):
            if each.event is Event.PREMIUM and len(each.period) == 2:
                days = max(1, each.period[1] + 1 - each.period[0])
                part = each.amount * min(days, max(0, end - each.period[0])) // days
                total += part if each.credit is Account.UNEARNED else -part
            total += each.on(Account.PREMIUMS)
        return total


def quarter_of(day: int) -> int:
    """The calendar quarter of a day, as four times the year plus 0 to 3."""
    when = DAY_ZERO + timedelta(days=day)
    return when.year * 4 + (when.month - 1) // 3


def first_day(quarter: int) -> int:
    """The day on which a quarter begins."""
    return (date(quarter // 4, quarter % 4 * 3 + 1, 1) - DAY_ZERO).days


def quarter_text(quarter: int) -> str:
    """Such as ``2026-Q3``."""
    return f"{quarter // 4}-Q{quarter % 4 + 1}"
