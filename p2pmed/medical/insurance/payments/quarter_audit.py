"""Checks a sealed quarter, as an auditor or as a provider. Pure; each finding is a sentence.

The auditor adds up all postings again, and may hold the bank's own file against them. Whether the
postings are those of real claims is checked by each provider, who can read its claims.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from p2pmed.functions.columns import money_text
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.insurance.payments.bookkeeping import Bookkeeper, Due
from p2pmed.medical.insurance.payments.books import (
    PAIRS,
    Account,
    Books,
    Event,
    Posting,
    first_day,
    quarter_of,
)
from p2pmed.medical.insurance.payments.journal import SealedBalance, balances_of
from p2pmed.medical.insurance.payments.statements import Statement, at_line, tags
from p2pmed.sentences import say, say_check


def journal_findings(
    postings: Sequence[tuple[int, Posting]], sealed: Sequence[SealedBalance], quarter: int
) -> Iterator[str]:
    """What is wrong in the postings up to a quarter's end, or in the balances of its seal."""
    every: dict[str, Books] = {}
    for number, (counts_in, each) in enumerate(postings, 1):
        books = every.get(each.currency) or every.setdefault(each.currency, Books(each.currency))
        if fault := _fault(books, each, counts_in):
            what = day_text(each.day), money_text(each.amount, each.currency)
            yield say("posting {0} of {1}, {2}: {3}", number, *what, fault)
        books.post(each, counts_in)
    stated, summed = Counter[tuple[str, str, str]](), Counter[tuple[str, str, str]]()
    for totals, balances in ((stated, sealed), (summed, balances_of(every.values(), quarter))):
        for one in balances:
            totals[one.currency, one.account.value, one.name] += one.amount
    for key in sorted({*stated, *summed}):
        if stated[key] != summed[key]:
            amounts = money_text(stated[key], key[0]), money_text(summed[key], key[0])
            name = f"{key[1]} {key[2]}".strip()
            yield say("{0}: the seal says {1}, the postings give {2}", name, *amounts)
    for currency, books in sorted(every.items()):
        if earned := books.earned(quarter):
            yield say("the earned premiums are wrong by {0}", money_text(earned, currency))


def _fault(books: Books, posting: Posting, quarter: int) -> str:
    payment = books.payments.get(posting.payment)
    if (posting.debit, posting.credit) not in PAIRS[posting.event]:
        return say_check("these accounts do not fit its event")
    if quarter_of(posting.day) > quarter:
        return say("it is dated after its quarter")
    if posting.source in books.sources or (payment and posting.event is Event.ORDERED):
        return say("it is booked twice")
    if posting.event is Event.ORDERED:
        is_over = posting.amount > books.owed[posting.party]
        return say("it pays more than was owed") if is_over else ""
    if posting.payment or Account.IN_TRANSIT in (posting.debit, posting.credit):
        ordered = (payment.party, payment.amount) if payment else None
        return "" if ordered == (posting.party, posting.amount) else say("no order fits it")
    return ""


def statement_findings(books: Books, bank: str, file: Statement, quarter: int) -> Iterator[str]:
    """Where the books differ from the bank's own file, in the days that the file covers."""
    end = first_day(quarter + 1)
    tagged = zip(tags(bank, file.lines), file.lines, strict=True)
    lines = {tag: line for tag, line in tagged if line.day < end}
    if not lines:
        yield say("the statement has no line up to the end of this quarter")
        return
    for tag, line in lines.items():
        booked = books.sources.get(tag)
        if booked is None or booked.on(Account.BANK) != line.amount:
            amount = money_text(line.amount, books.currency)
            yield say("{0}: {1} is not in the sealed books", at_line(line.number), amount)
    first, last = file.lines[0].day, min(file.lines[-1].day, end - 1)
    balance = 0
    for each in books.postings(quarter):
        if each.note == bank and each.event in (Event.LINE, Event.OPENING) and each.day <= last:
            balance += each.on(Account.BANK)
            stands = each.event is Event.LINE and books.sources.get(each.source) is each
            if stands and each.day >= first and each.source not in lines:
                amount = money_text(each.on(Account.BANK), books.currency)
                yield say("{0} of {1} is not on the statement", amount, day_text(each.day))
    if file.closing is not None:
        stated = file.closing - sum(line.amount for line in file.lines if line.day >= end)
        if stated != balance:
            amounts = money_text(stated, books.currency), money_text(balance, books.currency)
            yield say("{0}: the bank says {1}, the postings give {2}", bank, *amounts)


def provider_findings(books: Books, dues: Iterable[Due], quarter: int) -> Iterator[str]:
    """Where a provider's postings differ from its own claims. It changes ``books``."""
    end, own = first_day(quarter + 1), Counter[bytes]()
    sealed = [e for e in books.postings(quarter) if e.event in (Event.SETTLED, Event.REVERSED)]
    keeper = Bookkeeper(books, quarter, end)
    for due in dues:
        own[due.claim] = due.amount + (0 if due.is_total else own[due.claim])
        keeper.due(due)
    for _, each in keeper.new:
        if each.day < end:
            amount = money_text(-each.on(Account.OWED), books.currency)
            yield say("a claim of {0}, settled on {1}, is not booked", amount, day_text(each.day))
    for (party, tag), day in {(each.party, each.about): each.day for each in sealed}.items():
        booked = books.dues[party][tag][1]
        if booked != own[tag]:
            amounts = money_text(booked, books.currency), money_text(own[tag], books.currency)
            yield say("a claim of {0} is booked with {1}; here it is {2}", day_text(day), *amounts)
