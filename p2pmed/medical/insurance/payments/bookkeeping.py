"""The postings for each event: a settled claim, a premium, a payment, a statement, a quarter's end.

Pure. A ``Bookkeeper`` adds postings to its ``Books`` and lists them in ``new``. After a
``ConfigError`` both are thrown away, so nothing is half booked.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Any, Final

import msgspec

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.columns import money_text
from p2pmed.functions.importing.choices import ImportChoices
from p2pmed.functions.importing.loads import take_back_first
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.insurance.payments.books import (
    Account,
    Books,
    Event,
    Payment,
    Posting,
    first_day,
    quarter_of,
)
from p2pmed.medical.insurance.payments.overlaps import new_lines
from p2pmed.medical.insurance.payments.statements import Line, Statement, at_line, tags
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire.hashing import labelled_digest

REFERENCE: Final = re.compile(r"PM[0-9A-F]{10}")
"""Twelve capitals and digits."""
SUGGESTED_DAYS: Final = 7
RECEIPT_CHARS_MIN: Final = 6
"""A shorter number of a premium's receipt could stand in a statement by chance."""


class Due(Redacted, kw_only=True):
    """A decision that changes what the insurer owes a provider for a claim."""

    source: bytes
    claim: bytes
    """A tag, which tells the claim to its parties alone."""
    party: str
    currency: str
    day: int
    amount: int
    """Negative for a reversal. It includes ``reserve``."""
    reserve: int = 0
    is_total: bool = False
    """``amount`` is all that is owed for the claim, and the difference is booked."""
    rule: str = ""


class Received(Redacted, kw_only=True):
    """A premium that was received, or paid back."""

    source: bytes
    currency: str
    day: int
    amount: int
    receipt: str
    period: tuple[int, int]


class Bookkeeper:
    """Books events in one currency. What belongs to a sealed quarter goes into the next."""

    def __init__(self, books: Books, sealed: int, today: int) -> None:
        self.books = books
        self.new: list[tuple[int, Posting]] = []
        """Each with the quarter in which it counts."""
        self._sealed, self._today = sealed, today

    def _post(
        self, event: Event, day: int, debit: Account, credit: Account, amount: int, **more: Any
    ) -> None:
        """A negative amount goes the other way, and 0 is not posted."""
        if amount:
            debit, credit = (debit, credit) if amount > 0 else (credit, debit)
            self._add(Posting(day, event, debit, credit, abs(amount), self.books.currency, **more))

    def _add(self, posting: Posting) -> None:
        quarter = max(quarter_of(posting.day), self._sealed + 1)
        self.books.post(posting, quarter)
        self.new.append((quarter, posting))

    def _money(self, amount: int) -> str:
        return money_text(amount, self.books.currency)

    # --- claims and premiums ---------------------------------------------------------------

    def due(self, due: Due) -> None:
        """Book a settlement or a reversal, unless it is booked."""
        if due.source in self.books.sources:
            return
        booked = self.books.dues.get(due.party, {}).get(due.claim, (0, 0))[1]
        amount = due.amount - booked if due.is_total else due.amount
        parts = (Account.CLAIMS, amount - due.reserve), (Account.RESERVE, due.reserve)
        for account, part in parts:
            source = b"" if due.source in self.books.sources else due.source
            event = Event.SETTLED if part > 0 else Event.REVERSED
            named = {"party": due.party, "source": source, "about": due.claim, "note": due.rule}
            self._post(event, due.day, account, Account.OWED, part, **named)

    def premium(self, each: Received) -> None:
        """Book a premium, unless it is booked."""
        if each.source not in self.books.sources:
            named = {"source": each.source, "detail": each.receipt, "period": each.period}
            self._post(
                Event.PREMIUM, each.day, Account.COLLECTED, Account.UNEARNED, each.amount, **named
            )

    def adjust(self, party: str, amount: int, reason: str, source: bytes) -> None:
        """Book a sum that is owed for no claim; negative if the provider owes it."""
        if source in self.books.sources:
            raise Conflict("this was booked before")
        named = {"party": party, "source": source, "about": source, "note": reason}
        self._post(Event.ADJUSTED, self._today, Account.OTHER, Account.OWED, amount, **named)

    # --- payments --------------------------------------------------------------------------

    def order(self, party: str, amount: int, reference: str, to: str = "") -> None:
        """Order a payment of at most what is owed."""
        owed = max(0, self.books.owed[party])
        if not 0 < amount <= owed:
            raise Invalid(say("{0} is owed {1}", party, self._money(owed)))
        assert reference not in self.books.payments
        named = {"party": party, "payment": reference, "detail": to}
        self._post(Event.ORDERED, self._today, Account.OWED, Account.IN_TRANSIT, amount, **named)

    def confirm(self, payment: Payment) -> None:
        """Book that a payment was made, before a statement shows it."""
        if payment.account is not Account.IN_TRANSIT:
            raise _not_open(payment)
        self._move(payment, Event.CONFIRMED, self._today, Account.CONFIRMED)

    def fail(self, payment: Payment, reason: str) -> None:
        """Book that a payment was not made: its amount is owed again."""
        if payment.account not in (Account.IN_TRANSIT, Account.CONFIRMED):
            raise _not_open(payment)
        self._move(payment, Event.FAILED, self._today, Account.OWED, note=reason)

    def _move(self, payment: Payment, event: Event, day: int, to: Account, **more: Any) -> None:
        named = {"party": payment.party, "payment": payment.reference, **more}
        self._post(event, max(day, payment.day), payment.account, to, payment.amount, **named)

    # --- statements ------------------------------------------------------------------------

    def statement(
        self,
        bank: str,
        statement: Statement,
        *,
        income: Account | None = None,
        gap: bool = False,
        load: bytes = b"",
        choices: ImportChoices | None = None,
    ) -> list[tuple[bytes, Line]]:
        """Book and match the lines that are new; returns them with their tags.

        Money that came in and matches nothing is booked as ``income``. With ``gap``, a difference
        between the books and the file's first balance is booked as capital.
        """
        new = new_lines(self.books, bank, statement, choices or ImportChoices())
        for _, line in new:
            if line.day > self._today + 1:
                raise Invalid(
                    say("{0}: {1} is in the future", at_line(line.number), day_text(line.day))
                )
        if bank not in self.books.banks:
            self._must_be_new(statement)
        if statement.closing is not None and (new or bank not in self.books.banks):
            self._open(bank, statement.closing, [line for _, line in new], load, gap=gap)
        premiums = {
            (each.detail.upper(), each.on(Account.COLLECTED))
            for each in self.books.sources.values()
            if each.event is Event.PREMIUM and len(each.detail) >= RECEIPT_CHARS_MIN
        }
        for tag, line in sorted(new, key=lambda each: (each[1].day, each[1].amount > 0)):
            number = re.sub(r"[^!-~]", "", line.id)[:40]
            named = {"source": tag, "about": load, "note": bank, "detail": number}
            self._post(
                Event.LINE, line.day, Account.BANK, Account.UNEXPLAINED, line.amount, **named
            )
            self._match(tag, line, premiums, income)
        return new

    def take_back(self, load: bytes) -> int:
        """Reverse a load's postings and their matches; returns how many lines it had.

        Later loads of the account may have the same lines or rest on their sum, so they go first.
        """
        every = [e for e in self.books.sources.values() if e.on(Account.BANK)]
        own, newest = [e for e in every if e.about == load], {e.note: e.about for e in every}
        for each in reversed(own):
            if newest[each.note] != load:
                raise Conflict(take_back_first(newest[each.note].hex()))
            if each.source in self.books.matches:
                self.unmatch(each.source)
            back = each.turned(each.event, each.day)
            self._add(msgspec.structs.replace(back, source=b"", about=each.source))
        return sum(each.event is Event.LINE for each in own)

    def _must_be_new(self, statement: Statement) -> None:
        """Refuse a file that was loaded under another account's name. One line may be chance."""
        lines = statement.lines
        for other, balance in self.books.banks.items():
            is_distinctive = len(lines) > 1 or (lines and statement.closing == balance)
            if is_distinctive and all(tag in self.books.sources for tag in tags(other, lines)):
                raise Conflict.of("bank", "these lines are loaded already, as {0}", other)

    def must_end_alike(self, bank: str, statement: Statement) -> None:
        """Refuse a file that seems loaded, and ends the books' last day with another balance.

        If it begins within a day, a new line cannot be told from an equal one before it.
        """
        had, lines, closing = self.books.banks[bank], statement.lines, statement.closing
        if lines and closing is not None and closing != had and lines[-1].day == self._last(bank):
            amounts = self._money(closing), self._money(had)
            raise Invalid(
                say("{0}: the bank says {1}, the postings give {2}", bank, *amounts),
                hint="if this is the newest statement, export it again with whole days",
            )

    def _last(self, bank: str) -> int:
        """The day of an account's last line."""
        own = (e for e in self.books.sources.values() if e.event is Event.LINE)
        return max((each.day for each in own if each.note == bank), default=0)

    def _open(
        self, bank: str, closing: int, lines: Sequence[Line], load: bytes, *, gap: bool
    ) -> None:
        """Make sure that the account has the file's closing balance after these lines."""
        opening, had = closing - sum(line.amount for line in lines), self.books.banks[bank]
        if opening != had and bank in self.books.banks:
            if lines[0].day < self._last(bank):
                raise Conflict(
                    say("{0}: the books have later lines of {1}", at_line(lines[0].number), bank),
                    hint="load statements in the order of their days, and in one format",
                )
            if not gap:
                raise Conflict(
                    say(
                        "{0}: the balance before it is {1}, but the books have {2}",
                        at_line(lines[0].number),
                        self._money(opening),
                        self._money(had),
                    ),
                    hint="load the missing statement first; --gap books the difference as capital",
                )
        day = lines[0].day if lines else self._today
        source = load and labelled_digest("statement line", load + f"{bank} {day}".encode())[:16]
        named = {"note": bank, "source": source, "about": load}
        self._post(Event.OPENING, day, Account.BANK, Account.CAPITAL, opening - had, **named)

    def _match(
        self, tag: bytes, line: Line, premiums: set[tuple[str, int]], income: Account | None
    ) -> None:
        """Only a reference with the right amount matches; an amount alone is a suggestion."""
        text = f"{line.id} {line.text}".upper()
        named = dict.fromkeys(REFERENCE.findall("".join(text.split())))
        known = [self.books.payments[each] for each in named if each in self.books.payments]
        fitting = [each for each in known if _fits(each, line.amount)]
        words = re.findall(r"[\w/-]+", text)
        if fitting and sum(each.amount for each in fitting) == abs(line.amount):
            self.match_payments(tag, fitting)
        elif any((word, line.amount) in premiums for word in words):
            self.match(tag, Account.COLLECTED)
        elif line.is_fee and all(-line.amount < each.amount for each in known):
            self.match(tag, Account.FEES)
        elif income and line.amount > 0 and not known:
            self.match(tag, income)

    def _line(self, tag: bytes) -> Posting:
        line = self.books.open_lines.get(tag)
        if line is None:
            raise Conflict("this line is matched already")
        return line

    def match(self, tag: bytes, account: Account, party: str = "") -> None:
        """Say what an open line was; with ``OWED``, money to or from a provider."""
        line = self._line(tag)
        amount, named = line.on(Account.BANK), {"about": tag, "party": party}
        self._post(Event.MATCHED, line.day, Account.UNEXPLAINED, account, amount, **named)

    def match_payments(self, tag: bytes, payments: Sequence[Payment], *, fee: bool = False) -> None:
        """Say that an open line is these payments, or their return.

        With ``fee``, what the bank kept is booked as a fee; else the amounts must be equal.
        """
        line = self._line(tag)
        amount, total = line.on(Account.BANK), sum(each.amount for each in payments)
        for each in payments:
            if not _fits(each, amount):
                raise _not_open(each)
        kept = -amount - total if amount < 0 else total - amount
        if kept < 0 or (kept and not fee):
            raise Invalid(
                say("the line is {0}, the payment {1}", self._money(amount), self._money(total)),
                hint="--fee books what the bank kept as a fee",
            )
        to = Account.UNEXPLAINED if amount < 0 else Account.OWED
        for each in payments:
            self._move(each, Event.MATCHED, line.day, to, about=tag)
        self._post(Event.MATCHED, line.day, Account.FEES, Account.UNEXPLAINED, kept, about=tag)

    def unmatch(self, tag: bytes) -> None:
        """Take back what a line was matched with."""
        matches = self.books.matches.get(tag)
        if not matches:
            raise Conflict("this line is not matched")
        for each in list(matches):
            payment = self.books.payments.get(each.payment)
            if payment and payment.account is not each.credit:
                raise _not_open(payment)
            self._add(each.turned(Event.UNMATCHED, each.day))

    # --- a quarter's end -------------------------------------------------------------------

    def close(self, quarter: int, unreported: int = 0) -> None:
        """Book the premiums that were earned, and an estimate that is undone on the next day."""
        end, earned = first_day(quarter + 1), self.books.earned(quarter)
        self._post(Event.EARNED, end - 1, Account.UNEARNED, Account.PREMIUMS, earned)
        self._post(Event.ESTIMATED, end - 1, Account.CLAIMS, Account.UNREPORTED, unreported)
        self._post(Event.ESTIMATED, end, Account.UNREPORTED, Account.CLAIMS, unreported)


def suggested(line: Posting, payments: Iterable[Payment]) -> list[Payment]:
    """The payments that an open line may be: the same amount, ordered at most a week before."""
    amount = line.on(Account.BANK)
    return [
        each
        for each in payments
        if each.amount == -amount and 0 <= line.day - each.day <= SUGGESTED_DAYS
        if _fits(each, amount)
    ]


def _fits(payment: Payment, amount: int) -> bool:
    """A payment leaves the account once, and comes back only after it has left."""
    return (payment.account is Account.UNEXPLAINED) == (amount > 0)


def _not_open(payment: Payment) -> Conflict:
    return Conflict(
        say("payment {0} is not in a state for that", payment.reference),
        hint="see `p2pmed payments owed`",
    )
