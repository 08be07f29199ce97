"""``node.payments``: pay providers, reconcile statements, seal a quarter, and check a seal.

Every operation that writes first books what was settled or received since the last one.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from copy import copy
from functools import cache, partial
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.answers import Written, plain
from p2pmed.functions.argument_types import DeviceKey, Facility, Hidden, reason_code
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.choices import ImportChoices, fingerprint
from p2pmed.functions.importing.column_mapping import table_in
from p2pmed.functions.importing.loads import Choose, Load, Run, begin, last_written
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, BILL_ROLES
from p2pmed.functions.typed_dates import DateOrder
from p2pmed.functions.typed_lookups import find_by_id_prefix, own_place, validated_body
from p2pmed.functions.typed_numbers import minor_units
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.roles import Role
from p2pmed.identity.sealing import KEY_BYTES
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.medical.insurance.parties import encrypt, unwrap_key, wrap_key
from p2pmed.medical.insurance.payments import (
    answers,
    book_answers,
    branches,
    formatters,
    quarter_audit,
)
from p2pmed.medical.insurance.payments.bookkeeping import Bookkeeper
from p2pmed.medical.insurance.payments.books import (
    Account,
    Books,
    Event,
    Payment,
    Posting,
    quarter_of,
    quarter_text,
)
from p2pmed.medical.insurance.payments.camt import read_camt
from p2pmed.medical.insurance.payments.dues import Dues
from p2pmed.medical.insurance.payments.journal import (
    Journal,
    SealContents,
    SealedBalance,
    balances_of,
    entries_of,
    open_seal,
    part_key,
    parts_of,
    quarter_key,
    root_key,
    seal_key,
    sealed_keys,
    tag_key,
)
from p2pmed.medical.insurance.payments.rules import (
    EXTRACTS,
    JOURNALS,
    PAY_TO,
    QUARTER_SEAL_TABLE,
    Attestation,
    JournalPart,
    PayTo,
    QuarterSeal,
    SealRow,
    SealShare,
    at,
    books_for,
    books_of,
    entry_hash,
    journal_row,
    last_sealed,
)
from p2pmed.medical.insurance.payments.statement_tables import STATEMENT, read_statement_table
from p2pmed.medical.insurance.payments.statements import CHARS_MAX, Statement, summary_of, too_long
from p2pmed.medical.offices import must_have_succeeded
from p2pmed.medical.record.access.parties import pharmacy_keys_at
from p2pmed.medical.record.facilities import shared_wrap_entries
from p2pmed.mesh.colleagues import facility_places, present_place
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.successors import with_predecessors
from p2pmed.sentences import say, say_check
from p2pmed.values import replace
from p2pmed.wire.codec import Wire
from p2pmed.wire.text import nfc_text, printable

if TYPE_CHECKING:
    from p2pmed.medical.insurance.scheme import Scheme

__all__ = ["Payments"]

LATEST: Final = 20
POSTING_BYTES: Final = 200
"""Adding up one posting is about as much work as reading so many bytes."""
SEE: Final = "see `p2pmed payments books`"
KINDS_OF_LINE: Final = {
    "premiums": Account.COLLECTED,
    "fees": Account.FEES,
    "capital": Account.CAPITAL,
    "other": Account.OTHER,
}

Currency: TypeAlias = Annotated[str, Says(help="such as CNY; needed if there are several", limit=3)]
Money: TypeAlias = Annotated[str, Says(help="such as 250.00", limit=24)]
Reference: TypeAlias = Annotated[str, Says(help="the payment's reference: PM3F2A91B0C4", limit=24)]
REASON_CHARS_MAX: Final = 80
Reason: TypeAlias = Annotated[
    str, Says(help="a few words, and no patient’s name", find=lambda desk, text: read_reason(text))
]
LineTag: TypeAlias = Annotated[str, Says(help="first digits of the line", limit=32)]
QuarterName: TypeAlias = Annotated[str, Says(help="such as 2026-Q3", limit=12)]
File: TypeAlias = Annotated[
    str, Says(form="table", limit=CHARS_MAX, help="camt.053, CSV or a workbook, as exported")
]
Bank: TypeAlias = Annotated[
    str, Says(help="a name for the account; else the file's, or the only one", limit=64)
]
Columns: TypeAlias = Annotated[
    OneOrMore[str], Says(metavar="MEANING=NAME", help="such as date=Day, if unusual", items=10)
]
Dates: TypeAlias = Annotated[DateOrder | None, Says(help="if the file leaves it open")]
Alone: TypeAlias = Annotated[
    bool, Says(help="though restored: nothing that was booked after the backup is missing")
]
LineKind: TypeAlias = Annotated[Account | None, Says(choices=KINDS_OF_LINE)]


def read_statements(
    text: str,
    currency: str = "",
    columns: Sequence[str] = (),
    dates: DateOrder | None = None,
    choices: ImportChoices | None = None,
) -> tuple[Statement, ...]:
    """The statements in a file of either format. Raises ``ConfigError``."""
    if len(text) > CHARS_MAX:
        raise too_long()
    if _is_xml(text):
        return read_camt(text)
    choices = choices or ImportChoices()
    choices.name_columns(columns)
    return (read_statement_table(text, choices, currency, dates),)


def _is_xml(text: str) -> bool:
    return text.lstrip().startswith("<")


def _quarter(text: str) -> int:
    found = re.fullmatch(r"(2\d{3})[- ]?Q([1-4])", text.strip().upper(), re.ASCII)
    if found is None:
        raise Invalid.of("quarter", "write it as 2026-Q3")
    return int(found[1]) * 4 + int(found[2]) - 1


def _signed(text: str, currency: str) -> int:
    plain = text.strip()
    return minor_units(plain.removeprefix("-"), currency) * (-1 if plain.startswith("-") else 1)


def _refuse_a_repeat(funds: _Funds, run: Run, bank: str, file: Statement) -> None:
    """A file without a new line may still open an account."""
    every = (each for keeper in funds.keepers.values() for _, each in keeper.new)
    if all(each.event is not Event.OPENING for each in every):
        funds.of(file.currency).must_end_alike(bank, file)
        if not run.resumes():  # or only the note that it is loaded was lost
            raise Conflict(
                "this statement has no new line, so nothing was booked twice",
                hint="see `p2pmed tables list`",
                code="already-loaded",
            )


def _bank(typed: str, file: Statement, books: Books) -> str:
    only = next(iter(books.banks)) if len(books.banks) == 1 else ""
    name = nfc_text(printable(typed.strip() or file.account or only))[:64]
    if name not in books.banks:
        name = next((each for each in books.banks if each.casefold() == name.casefold()), name)
    may_be_known = "bank" in books.banks and name not in books.banks and not typed.strip()
    if (not name and books.banks) or may_be_known:
        raise Invalid.of(
            "bank", "which account?", hint=say("one of {0}, or a new name", ", ".join(books.banks))
        )
    return name or "bank"


class _Funds:
    """One insurer's books in all currencies, for the length of one operation."""

    def __init__(self, journal: Journal, root: bytes, sealed: int, today: int) -> None:
        self.root, self.after, self.claims = root, journal.last, dict[bytes, bytes]()
        self.closed, self._sealed, self._today = journal.closed, sealed, today
        self.keepers: dict[str, Bookkeeper] = {}
        self._written = len(journal.postings)

    def post(self, postings: Iterable[tuple[int, Posting]]) -> set[bytes]:
        """Begin with the journal's postings; returns their sources."""
        for quarter, each in postings:
            self.of(each.currency).books.post(each, quarter)
        return {source for books in self.books for source in books.sources}

    @property
    def size(self) -> int:
        """The work of adding up all postings, written or new, for ``by_size``."""
        return (self._written + sum(len(e.new) for e in self.keepers.values())) * POSTING_BYTES

    @property
    def books(self) -> list[Books]:
        return [self.keepers[currency].books for currency in sorted(self.keepers)]

    def currency(self, typed: str) -> str:
        found = typed.strip().upper() or (min(self.keepers) if len(self.keepers) == 1 else "")
        if not re.fullmatch("[A-Z]{3}", found):
            raise Invalid.of("currency", "it is missing", hint="such as CNY (--currency)")
        return found

    def of(self, currency: str) -> Bookkeeper:
        if currency not in self.keepers:
            self.keepers[currency] = Bookkeeper(Books(currency), self._sealed, self._today)
        return self.keepers[currency]

    def payment(self, reference: str) -> tuple[Bookkeeper, Payment]:
        for keeper in self.keepers.values():
            if payment := keeper.books.payments.get(reference.strip().upper()):
                return keeper, payment
        raise NotFound("no payment has this reference", hint="see `p2pmed payments owed`")

    def line(self, digits: str) -> tuple[Bookkeeper, bytes]:
        known = {
            tag: keeper
            for keeper in self.keepers.values()
            for tag in (*keeper.books.open_lines, *keeper.books.matches)
        }
        tag = find_by_id_prefix(known, digits, "line", SEE)
        return known[tag], tag


def read_reason(text: str) -> str:
    """A reason for the journal, which is encrypted: a code if it is in ASCII, else as typed."""
    phrase = " ".join(text.split())
    is_kept = not phrase.isascii() and phrase.isprintable() and len(phrase) <= REASON_CHARS_MAX
    return phrase if is_kept else reason_code(text)


class Payments:
    """``node.payments``: an insurer's books, as the insurer, a provider or an auditor sees them."""

    def __init__(self, desk: Desk, *, scheme: Scheme) -> None:
        self._desk, self._dues = desk, Dues(desk, scheme.book)
        self._journals: dict[tuple[bytes, tuple[bytes, ...]], Journal] = {}
        self.texts: dict[bytes, str] = {}
        """Of the last statement's open lines, to match them by; the journal keeps no text."""
        self._writing = desk.one_at_a_time()  # a button that is pressed twice books once

    # --- what is owed ----------------------------------------------------------------------

    @act(BILL_ROLES, words=formatters.debts)
    async def owed(self) -> answers.Debts:
        """Show what each provider is owed, and since when.

        The insurer sees all its providers, and a provider all its insurers.
        """
        desk, insurers = self._desk, {self.own_books}
        if not self.is_insurer():
            insurers = {key for key, _ in JOURNALS.scan(desk.state())} | await self._dues.insurers()
            insurers |= {key[:32] for key, _ in EXTRACTS.scan(desk.state())}
        owed, payments = list[answers.Owed](), list[answers.PaymentOrder]()
        complete = True
        for insurer in sorted(insurers):
            funds, who = await self._funds(insurer), desk.describe(insurer)
            complete = complete and not funds.closed
            for books in funds.books:
                today, whole = desk.days.this_day(), not funds.closed
                lines = book_answers.owed_in(books, who, funds.claims, today, complete=whole)
                owed += await desk.by_size(funds.size, list, lines)
                every = [book_answers.order_of(e, books.currency) for e in books.payments.values()]
                payments += [e for e in every[:-LATEST] if e.state == "ordered"] + every[-LATEST:]
        owed.sort(key=lambda each: -each.days)
        payments.sort(key=lambda each: each.day)
        return answers.Debts(
            owed=tuple(owed),
            payments=tuple(reversed(payments)),
            complete=complete,
            parted=branches.has_parted(desk),
            discarded=branches.was_discarded(desk),
        )

    @act(ADMIN_ROLES, example="KE12-3456-7890")
    async def account(
        self,
        number: Annotated[
            str, Says(help="at the bank or the operator", limit=64, seen_by="members")
        ],
    ) -> Written:
        """Name the account into which insurers pay this facility."""
        return Written(
            receipt=await self._desk.submit(validated_body(lambda: PayTo(number.strip())))
        )

    # --- the insurer pays ------------------------------------------------------------------

    @act(ADMIN_ROLES, words=formatters.booked)
    async def book(self, *, alone: Alone = False) -> answers.Booked:
        """Write settled claims, reversals and premiums into the journal."""
        async with self._writing:
            return await self._booked(await self._to_write(alone=alone))

    @act(ADMIN_ROLES, example="shan/mu --amount 250.00", words=formatters.ordered)
    async def pay(
        self,
        provider: Facility | None = None,
        *,
        amount: Money = "",
        currency: Currency = "",
        alone: Alone = False,
    ) -> answers.Ordered:
        """Order payments: to one provider or to all, of an amount or of all that is owed.

        No money moves here. Give each payment's reference to the bank or the operator.
        """
        async with self._writing:
            funds, orders = await self._to_pay(alone=alone), []
            if amount and not provider:
                raise Invalid.of("provider", "who gets this amount?")
            self._desk.days.must_be_sure()
            for name in [funds.currency(currency)] if amount or currency else sorted(funds.keepers):
                keeper = funds.of(name)
                books = keeper.books
                for party in [provider] if provider else sorted(books.owed):
                    if amount or books.owed[party] > 0:
                        reference, to = self._reference(funds), self._account(party)
                        paid = minor_units(amount.strip(), name) if amount else books.owed[party]
                        keeper.order(party, paid, reference, to)
                        orders.append(book_answers.order_of(books.payments[reference], name))
            if not orders:
                raise Conflict("nothing is left to pay", hint="see `p2pmed payments owed`")
            return answers.Ordered(receipt=await self._write(funds), payments=tuple(orders))

    @act(ADMIN_ROLES, example="PM3F2A91B0C4", words=formatters.booked)
    async def confirm(self, reference: Reference) -> answers.Booked:
        """Note that a payment was made, in cash or before a statement shows it."""
        async with self._writing:
            keeper, payment = (funds := await self._to_write()).payment(reference)
            keeper.confirm(payment)
            return await self._booked(funds)

    @act(ADMIN_ROLES, example="PM3F2A91B0C4 account-closed", words=formatters.booked)
    async def fail(
        self,
        reference: Reference,
        reason: Reason,
    ) -> answers.Booked:
        """Take back a payment that was not made; its amount is owed again."""
        async with self._writing:
            keeper, payment = (funds := await self._to_write()).payment(reference)
            keeper.fail(payment, reason)
            return await self._booked(funds)

    @act(ADMIN_ROLES, example="shan/mu 12.50 late-payment-interest", words=formatters.booked)
    async def adjust(
        self,
        provider: Facility,
        amount: Annotated[Money, Says(help="such as 12.50; -12.50 if the provider owes it")],
        reason: Reason,
        *,
        currency: Currency = "",
        because: Hidden = b"",
    ) -> answers.Booked:
        """Book a sum that is owed to a provider, or by it, for no claim.

        It is booked once for each ``because``, such as an arbiter's decision.
        """
        async with self._writing:
            funds, state = await self._to_write(), self._desk.state()
            name = funds.currency(currency)
            place = present_place(state, provider)
            if not because and all(row.place != place for _, row in MEMBER_TABLE.scan(state)):
                raise NotFound(say("no device is known at {0}", provider))
            if not _signed(amount, name):
                raise Invalid(say("{0}: {1} is not an amount", "amount", repr(amount)))
            source = because[:16] or self._desk.entropy.token(16)
            funds.of(name).adjust(provider, _signed(amount, name), reason, source)
            return await self._booked(funds)

    # --- statements ------------------------------------------------------------------------

    @act(ADMIN_ROLES, example="statement.xml", words=formatters.reconciled)
    async def reconcile(
        self,
        statement: File,
        *,
        bank: Bank = "",
        currency: Currency = "",
        columns: Columns = (),
        dates: Dates = None,
        income: Annotated[LineKind, Says(help="what other money that came in is")] = None,
        gap: Annotated[bool, Says(help="book a gap since the last statement as capital")] = False,
        choose: Choose = (),
    ) -> answers.Reconciled:
        """Load a statement of a bank or a mobile-money operator, and match its lines.

        A file is loaded whole or not at all, and a line counts once however often it is loaded.
        """
        async with self._writing:
            funds = await self._to_write()
            run = begin(self._desk, "statement", statement, choose)
            bank, usual = await self._usual(funds, run, statement, bank)
            usual = currency.strip().upper() or usual
            files = await self._read(statement, usual, columns, dates, run.choices)
            run.summary = summary = summary_of(files)
            run.identify([(file.currency, e.day, e.amount) for file in files for e in file.lines])
            if bank and len({each.account for each in files}) > 1:
                raise Invalid.of("bank", "this file has several accounts; leave the name out")
            new, left, banks = 0, list[answers.BankLine](), []
            for file in files:
                keeper = funds.of(file.currency)
                books, name = keeper.books, _bank(bank, file, keeper.books)
                book = partial(
                    keeper.statement, name, file, income=income, gap=gap, choices=run.choices
                )
                load = bytes.fromhex(run.id)
                lines = await self._desk.by_size(len(statement), partial(book, load=load))
                texts = {
                    tag: printable(line.text) for tag, line in lines if tag in books.open_lines
                }
                new += len(lines)
                shown = book_answers.lines_in(books, texts, texts)
                left += [each async for each in self._desk.paced(shown)]
                banks.append(SealedBalance(file.currency, Account.BANK, name, books.banks[name]))
            if not new:
                _refuse_a_repeat(funds, run, banks[-1].name, files[-1])
            found: dict[str, Any] = {
                "new": new,
                "known": summary.lines - new,
                "matched": new - len(left),
                "skipped": tuple(number for file in files for number in file.skipped),
                "banks": book_answers.balances_shown(banks),
                "checked": all(file.closing is not None for file in files),
            }
            reported = (*summary.told, *formatters.loaded(plain(found)))
            run.summary = replace(summary, told=reported, into=banks[-1].name)
            async with run.writing():
                self.texts = {each.line: each.text for each in left}
                return answers.Reconciled(receipt=await self._write(funds), open=(*left,), **found)

    async def _usual(self, funds: _Funds, run: Run, text: str, bank: str) -> tuple[str, str]:
        """A file's account and currency. A preview proposes the one account that had its head."""
        every = [(name.casefold(), books.currency) for books in funds.books for name in books.banks]
        if len(every) > 1 and not bank and run.choices.is_shown and not _is_xml(text):
            await self._desk.by_size(len(text), table_in, text, STATEMENT, run.choices)
            run.choices.left_out.clear()  # it is read again
            had = {each.source for each in run.standing() if each.head == run.choices.head}
            bank = next((name for name, _ in every if had == {fingerprint(name)}), "")
        run.choices.source = bank.strip().casefold() or (every[0][0] if len(every) == 1 else "bank")
        known = [e for name, e in every if name == bank.strip().casefold()] or list(funds.keepers)
        return bank, known[0] if len(known) == 1 else ""

    async def take_back(self, load: Load) -> list[str]:
        """For ``node.tables``: reverse a statement's lines, and what they were matched with."""
        async with self._writing:
            funds, tag = await self._to_write(), bytes.fromhex(load.id)
            counts = (keeper.take_back(tag) for keeper in funds.keepers.values())
            count: int = await self._desk.by_size(funds.size, sum, counts)
            if any(keeper.new for keeper in funds.keepers.values()):
                await self._write(funds)
            return [say("Lines undone: {0}", count)]

    @act(ADMIN_ROLES, example="3f2a --payment PM3F2A91B0C4", words=formatters.booked)
    async def match(
        self,
        line: LineTag,
        *,
        payments: Annotated[OneOrMore[Reference], Says(items=500)] = (),
        provider: Annotated[Facility | None, Says(help="who paid back, or got more")] = None,
        kind: Annotated[LineKind, Says(help="what else it is")] = None,
        fee: Annotated[bool, Says(help="book a difference to the payment as a fee")] = False,
    ) -> answers.Booked:
        """Say what an open line of a statement is."""
        async with self._writing:
            keeper, tag = (funds := await self._to_write()).line(line)
            if sum(map(bool, (payments, provider, kind))) != 1:
                raise Invalid("what is this line?", hint="give --payment, --provider or --kind")
            if provider and provider not in keeper.books.owed:
                raise NotFound(say("the books know no provider {0}", provider), hint=SEE)
            if payments:
                found = {one.reference: one for _, one in map(funds.payment, payments)}
                if not set(found) <= set(keeper.books.payments):
                    raise Invalid("this payment is in another currency")
                keeper.match_payments(tag, list(found.values()), fee=fee)
            else:
                keeper.match(tag, kind or Account.OWED, provider or "")
            return await self._booked(funds)

    @act(ADMIN_ROLES, example="3f2a", words=formatters.booked)
    async def unmatch(self, line: LineTag) -> answers.Booked:
        """Take back what a line of a statement was matched with."""
        async with self._writing:
            keeper, tag = (funds := await self._to_write()).line(line)
            keeper.unmatch(tag)
            return await self._booked(funds)

    @act(ADMIN_ROLES, words=formatters.trial_balance)
    async def books(self) -> answers.TrialBalance:
        """Show the insurer's balances, and the lines of statements that are open."""
        funds, sealed = await self._own(), journal_row(self._desk.state(), self.own_books).sealed
        left, matched = list[answers.BankLine](), list[answers.BankLine]()
        for books in funds.books:
            left += book_answers.lines_in(books, books.open_lines, {})
            matched += book_answers.lines_in(books, list(books.matches)[: -LATEST - 1 : -1], {})
        balances = await self._desk.by_size(funds.size, balances_of, funds.books, None)
        return answers.TrialBalance(
            balances=book_answers.balances_shown(balances),
            open=tuple(left),
            matched=tuple(matched),
            unbooked=sum(len(keeper.new) for keeper in funds.keepers.values()),
            sealed=quarter_text(sealed) if sealed else None,
        )

    # --- quarters --------------------------------------------------------------------------

    @act(
        ADMIN_ROLES,
        example='2026-Q3 --auditor "Audit office"',
        words=formatters.sealed,
        does="Seal",
    )
    async def seal(
        self,
        quarter: QuarterName,
        *,
        auditors: Annotated[OneOrMore[DeviceKey], Says(items=8)] = (),
        unreported: Annotated[Money, Says(help="an estimate of claims still to come")] = "",
        currency: Currency = "",
    ) -> answers.QuarterSealed:
        """Close the books up to the end of a quarter. This cannot be undone.

        What is booked later counts in the next quarter.
        """
        async with self._writing:
            desk, funds, last = self._desk, await self._to_write(), _quarter(quarter)
            desk.days.must_be_sure()
            if last >= quarter_of(desk.days.this_day()):
                raise Conflict(say("{0} is not over yet", quarter_text(last)))
            if last <= (sealed := journal_row(desk.state(), self.own_books).sealed):
                raise Conflict(say("the books are sealed up to {0}", quarter_text(sealed)))
            name = funds.of(funds.currency(currency)).books.currency if unreported else ""
            for each, keeper in funds.keepers.items():
                estimate = minor_units(unreported.strip(), name) if each == name else 0
                await desk.by_size(funds.size, keeper.close, last, estimate)
            balances = await desk.by_size(funds.size, balances_of, funds.books, last)

            def closing(root: bytes, after: bytes) -> list[Wire]:
                keys = sealed_keys(desk.state(), self.own_books, root, last, funds.books)
                contents = SealContents(keys=keys, balances=balances)
                sealed = encrypt(seal_key(root, last), contents, self.own_books, desk.entropy)
                return [
                    QuarterSeal(last, after, sealed),
                    *(self._share(root, last, e) for e in auditors),
                ]

            left = (line for books in funds.books for line in books.open_lines.values())
            return answers.QuarterSealed(
                receipt=await self._write(funds, closing),
                quarter=quarter_text(last),
                balances=book_answers.balances_shown(balances),
                open_lines=sum(quarter_of(line.day) <= last for line in left),
            )

    @act(ADMIN_ROLES, example='2026-Q3 "Audit office"')
    async def share(self, quarter: QuarterName, auditor: DeviceKey) -> Written:
        """Let an auditor read a sealed quarter and those before it."""
        desk = self._desk
        self._seal(self.own_books, _quarter(quarter))
        root = root_key(desk.state(), self.own_books, desk.secrets())
        return Written(receipt=await desk.submit(self._share(root, _quarter(quarter), auditor)))

    @act(ADMIN_ROLES, words=formatters.seals)
    def seals(self) -> answers.Seals:
        """List the sealed quarters, and who has attested them."""
        rows = sorted(
            QUARTER_SEAL_TABLE.scan(self._desk.state()), key=lambda each: -each[1].seal.quarter
        )
        return answers.Seals(
            seals=tuple(book_answers.seal_of(self._desk, k[:32], r) for k, r in rows)
        )

    @act(ADMIN_ROLES, example='"Good Insurance" 2026-Q3', words=formatters.checked, good="good")
    async def check(
        self,
        insurer: DeviceKey,
        quarter: QuarterName,
        *,
        statement: Annotated[File, Says(help="the bank's own file, to compare")] = "",
        bank: Bank = "",
        currency: Currency = "",
        columns: Columns = (),
        dates: Dates = None,
        choose: Choose = (),
    ) -> answers.CheckedSeal:
        """Check a sealed quarter: an auditor all postings, a provider its own against its claims.

        No posting names a patient, a policy or an item.
        """
        desk, last = self._desk, _quarter(quarter)
        insurer = books_for(desk.state(), insurer)
        seal = book_answers.seal_of(desk, insurer, self._seal(insurer, last))
        contents = open_seal(desk.state(), insurer, last, desk.key, desk.secrets())
        if contents is None:
            return await self._check_own(insurer, last, seal, has_file=bool(statement))
        keys = dict(contents.keys)

        def key_of(part: JournalPart) -> bytes | None:
            key = keys.get(part.quarter, b"")
            return None if part.quarter > last else key and part_key(key, part)

        journal = await self._caught_up(Journal(insurer, key_of))
        aside = partial(desk.by_size, len(journal.postings) * POSTING_BYTES + len(statement))
        every: dict[str, Books] = await aside(journal.books)
        findings: list[str] = await aside(
            list, quarter_audit.journal_findings(journal.postings, contents.balances, last)
        )
        usual = currency.strip().upper() or (min(every) if len(every) == 1 else "")
        run = begin(desk, "statement", statement, choose)
        for file in (
            await self._read(statement, usual, columns, dates, run.choices) if statement else ()
        ):
            books = every.get(file.currency) or Books(file.currency)
            name = _bank(bank, file, books)
            findings += await aside(list, quarter_audit.statement_findings(books, name, file, last))
        findings += [
            say("{0} does not agree", each.by.place or each.by.name)
            for each in seal.attested
            if not each.agrees and not each.auditor
        ]
        shown = partial(book_answers.checked, whole=True, bank=bool(statement))
        return await aside(shown, seal, journal, last, findings)

    @act(ADMIN_ROLES, example='"Good Insurance" 2026-Q3', words=formatters.attested, does="Sign")
    async def attest(
        self,
        insurer: DeviceKey,
        quarter: QuarterName,
        *,
        disagree: Annotated[bool, Says(help="though the check finds nothing")] = False,
    ) -> answers.Attestation:
        """Check a sealed quarter and sign the result, as its auditor or as a provider."""
        found = await self.check(insurer, quarter)
        agrees = found.good and not disagree
        body = Attestation(
            books_for(self._desk.state(), insurer), _quarter(quarter), found.seal.hash, agrees
        )
        receipt = await self._desk.submit(body)
        return answers.Attestation(receipt=receipt, agrees=agrees, findings=found.findings)

    # --- reading and writing the journal ---------------------------------------------------

    @property
    def own_books(self) -> bytes:
        """The key under which this insurer's journal stands: its own, or a predecessor's."""
        return books_of(self._desk.state(), self._desk.key)

    def is_insurer(self) -> bool:
        """Whether this device keeps books of its own."""
        own = member(self._desk.state(), self._desk.key)
        return own is not None and Role.INSURER.value in own.roles

    async def _check_own(
        self, insurer: bytes, last: int, seal: answers.Seal, *, has_file: bool
    ) -> answers.CheckedSeal:
        journal = copy(await self._journal(insurer))
        journal.postings = list(journal.postings)  # another request may read on meanwhile
        found = await self._dues.of(insurer, journal.tag_key, ())
        dues = found.dues
        aside = partial(self._desk.by_size, (len(journal.postings) + len(dues)) * POSTING_BYTES)
        every: dict[str, Books] = await aside(journal.books)
        if has_file or not (every or dues):
            raise Denied(
                "this quarter is closed to this device",
                hint="the insurer opens it to an auditor with `p2pmed payments share`",
            )
        findings: list[str] = []
        if found.closed:
            findings.append(say_check("claims that do not open on this device: {0}", found.closed))
        for currency in sorted({*every, *(due.currency for due in dues)}):
            books = every.get(currency) or Books(currency)
            own = (due for due in dues if due.currency == currency)
            findings += await aside(list, quarter_audit.provider_findings(books, own, last))
        shown = partial(book_answers.checked, whole=False, bank=False)
        return await aside(shown, seal, journal, last, findings)

    async def _journal(self, insurer: bytes) -> Journal:
        """All postings for the insurer; for anybody else those of the own facility."""
        desk, secrets = self._desk, self._desk.secrets()
        places = facility_places(desk.state(), own_place(desk))
        is_own = insurer == self.own_books
        root = root_key(desk.state(), insurer, secrets) if is_own else b""

        def key_of(part: JournalPart) -> bytes | None:
            if is_own:
                return root and part_key(quarter_key(root, part.quarter), part)
            return (
                unwrap_key(part.readers, desk.secrets()) if part.to and part.to in places else None
            )

        shared = (*shared_wrap_entries(desk.state(), places[0]), *map(str.encode, places))
        name = insurer, (*sorted(secrets), *shared, root and quarter_key(root, 0))
        if name not in self._journals:
            self._journals[name] = Journal(insurer, key_of, own=not is_own)
        return await self._caught_up(self._journals[name])

    async def _caught_up(self, journal: Journal) -> Journal:
        while journal.read_next(self._desk.state()):
            await self._desk.give_way()
        return journal

    async def _funds(self, insurer: bytes) -> _Funds:
        """The books as they will be when all that is settled is written."""
        desk, journal = self._desk, await self._journal(insurer)
        is_own = insurer == self.own_books
        root = root_key(desk.state(), insurer, desk.secrets()) if is_own else b""
        if is_own and not journal.last:
            must_have_succeeded(desk)
            root = desk.entropy.token(KEY_BYTES)
        sealed = last_sealed(desk.state(), insurer)
        funds = _Funds(journal, root, sealed, desk.days.this_day())
        booked = await desk.by_size(funds.size, funds.post, list(journal.postings))
        key_of = cache(partial(tag_key, root)) if root else journal.tag_key
        found = await self._dues.of(insurer, key_of, booked)
        async for due in desk.paced(found.dues):
            funds.of(due.currency).due(due)
        funds.claims, funds.closed = found.claims, funds.closed + found.closed
        return funds

    async def _own(self) -> _Funds:
        if not self.is_insurer():
            raise Denied("only an insurer keeps these books", hint="see `p2pmed payments owed`")
        funds = await self._funds(self.own_books)
        if not funds.root or (await self._journal(self.own_books)).closed:
            raise Denied("the journal does not open with this device's keys")
        async for each in self._dues.premiums(tag_key(funds.root, "")):
            funds.of(each.currency).premium(each)
        return funds

    async def _to_write(self, *, alone: bool = False) -> _Funds:
        """The insurer's books, unless a restored device may lack the end of its journal."""
        if self.is_insurer() and not await self._desk.is_up_to_date(anyway=alone):
            raise Conflict(
                "this device was restored, and may have booked or paid since its backup",
                hint="connect it to the county, and repeat this when it has caught up; only if "
                "no booking is missing here, run `p2pmed payments book --alone`",
            )
        funds = await self._own()
        if branches.has_parted(self._desk):
            raise Conflict(formatters.PARTED)
        return funds

    async def _to_pay(self, *, alone: bool) -> _Funds:
        """The same books. A lost predecessor's last orders may have reached only the bank."""
        desk, funds = self._desk, await self._to_write(alone=alone)
        _, *earlier = with_predecessors(desk.state(), desk.key)
        if earlier and desk.asking.has_own_gap and branches.COMPARED.get(desk.disk) is None:
            if not alone:
                raise Conflict(
                    "this computer replaces a lost one, whose last payment orders may be missing",
                    hint="ask the bank which orders it has. Then run `p2pmed payments pay "
                    "--alone`, and do not send it those again",
                )
            branches.COMPARED.put(desk.disk, b"", b"")
        return funds

    async def _write(
        self, funds: _Funds, then: Callable[[bytes, bytes], list[Wire]] | None = None
    ) -> Receipt:
        """Write the new postings, and what ``then`` makes of the root key and the last hash."""
        desk, state = self._desk, self._desk.state()
        after, own = funds.after, member(state, desk.key)
        assert own is not None  # it is an insurer
        root = funds.root
        new = [each for keeper in funds.keepers.values() for each in keeper.new]
        parties = {
            party: present_place(state, party)
            for party in dict.fromkeys(e.party for _, e in new)
            if party
        }
        readers = {
            party: desk.readers_at(at) + pharmacy_keys_at(desk, at) for party, at in parties.items()
        }
        parts = parts_of(new, root, self.own_books, readers.__getitem__, desk.entropy)
        first = () if after else wrap_key(root, [own.box_key])
        entries = await desk.by_size(len(new) * POSTING_BYTES, entries_of, parts, after, first)
        more = then(root, entry_hash(entries[-1]) if entries else after) if then else []
        if not (entries or more):  # all is written: what holds of the log's end holds of it too
            return last_written(desk)
        return (await desk.submit_all([*entries, *more]))[-1]

    async def _booked(self, funds: _Funds) -> answers.Booked:
        count = sum(len(keeper.new) for keeper in funds.keepers.values())
        if not count:
            raise Conflict("everything is booked already")
        return answers.Booked(receipt=await self._write(funds), postings=count)

    async def _read(self, text: str, *how: Any) -> tuple[Statement, ...]:
        return await self._desk.by_size(len(text), read_statements, text, *how)

    def _reference(self, funds: _Funds) -> str:
        while True:
            reference = f"PM{self._desk.entropy.token(5).hex().upper()}"
            if all(reference not in books.payments for books in funds.books):
                return reference

    def _account(self, party: str) -> str:
        row = PAY_TO.get(self._desk.state(), party.encode())
        by = member(self._desk.state(), row.by) if row else None
        return row.account if row and by and not by.revoked else ""

    def _seal(self, insurer: bytes, quarter: int) -> SealRow:
        row = QUARTER_SEAL_TABLE.get(self._desk.state(), insurer, at(quarter))
        if row is None:
            raise NotFound(
                say("no seal of {0} is known here", quarter_text(quarter)),
                hint="see `p2pmed payments seals`",
            )
        return row

    def _share(self, root: bytes, quarter: int, auditor: bytes) -> SealShare:
        row = member(self._desk.state(), auditor)
        if row is None or row.revoked or OVERSEER_ROLES.isdisjoint(row.roles):
            raise (NotFound if row is None else Invalid).of(
                "auditor", "a device of a regulator, a county or an authority is needed"
            )
        return SealShare(quarter, auditor, wrap_key(seal_key(root, quarter), [row.box_key]))
