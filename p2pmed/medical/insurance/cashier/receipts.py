"""Issues patients' payment receipts, and decrypts them for authorised readers."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from hashlib import blake2b
from itertools import product
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Conflict, Denied, Invalid, OutOfReach
from p2pmed.functions.columns import money_text
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.typed_lookups import clinic_day_at, day_text, own_place, validated_body
from p2pmed.identity import sealing
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.care.visits import CONSULTATION_FEE_TEXT, recorded_visits
from p2pmed.medical.insurance.cashier.answers import Bill, PatientReceipt, ReceiptLine
from p2pmed.medical.insurance.cashier.follow_ups import (
    AMOUNT,
    FOLLOW_UPS,
    REVERSAL,
    follow_up_name,
    kind_of,
    reversal_name,
    reversal_of,
    without_blanks,
)
from p2pmed.medical.insurance.cashier.part_payments import BALANCES, is_deferred
from p2pmed.medical.insurance.cashier.rules import (
    CANCELLED,
    RECEIPTS,
    SETTLEMENTS,
    CancelReceipt,
    IssueReceipt,
    ReceiptContent,
    ReceiptRow,
    ReceiptShare,
    SettleHandOver,
)
from p2pmed.medical.insurance.cashier.views import issued
from p2pmed.medical.insurance.cashier.visit_bill import UNNAMED
from p2pmed.medical.insurance.parties import Readers, decrypt, encrypt, wrap_key
from p2pmed.medical.insurance.scheme import HEADS, JudgedClaim
from p2pmed.medical.record.access.colleague_notes import submit_noted
from p2pmed.medical.record.access.refiled_categories import closed_since
from p2pmed.mesh.colleagues import facility_places
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import Moment, Redacted, asdict, replace
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext
    from p2pmed.medical.insurance.cashier.sale_keys import SaleKeys

SEE: Final = "see `p2pmed cashier day`"
PRICED: Final = b"price of "

SERIES_LETTERS: Final = "BCDFGHJKLMNPQRSTVWXZ"
"""Without vowels, so that a series is no word."""


class Settlement(Redacted, kw_only=True):
    """What a receipt counts for on a hand-over's bill, where it does not bear that bill's name."""

    secret: bytes
    """The hand-over's secret name."""
    settled: ReceiptShare
    line: int = 0
    """The number of the receipt's line that belongs to the hand-over, from 1; 0 if none does."""


class UnsignedReceipt(Redacted, kw_only=True):
    """A receipt before signing, for the patient's share of a claim or for a direct sale."""

    paid: ReceiptContent
    claim: JudgedClaim | None = None
    visit: bytes = b""
    """What a sale calls its visit; empty at the counter."""
    key: bytes = b""
    """Of a sale whose goods are numbered by it; else one is drawn."""
    drafts: Sequence[Draft] = ()
    rows: Sequence[tuple[bytes, bytes]] = ()
    """With ``drafts``, what takes its goods from the shelf."""
    settles: Sequence[Settlement] = ()


def visit_name(visit: bytes, place: str) -> bytes:
    """Derive the pseudonym by which a facility's receipts refer to a visit.

    ``visit`` is the Encounter's id, or an insurer's pseudonym for the visit.
    """
    return labelled_digest("receipt visit", visit + place.encode())[:16]


def price_name(item: str) -> bytes:
    """The name that stands for all sales of an item: they may give it a price."""
    return PRICED + item.encode()


def total_of(paid: ReceiptContent) -> int:
    """The money that a receipt took; negative if it gave money back."""
    return sum(line.paid for line in paid.lines)


def bill_in(paid: ReceiptContent, claim: bytes) -> Bill:
    """Convert a receipt's decrypted contents to a ``Bill`` with its lines and totals."""
    total = total_of(paid)
    if claim:
        gaps = [paid.before + total - sum(line.due or 0 for line in paid.lines)]
    else:  # a discount on one item is no debt, and makes up for no other item
        gaps = [max(0, line.paid - line.due) for line in paid.lines if line.due is not None]
    lines = (replace(e, item="") if e.item.startswith(UNNAMED) else e for e in paid.lines)
    return Bill(
        currency=paid.currency,
        claim=claim or None,
        lines=tuple(
            ReceiptLine(**{name: getattr(line, name) for name in line.__struct_fields__})
            for line in lines
        ),
        total=total,
        before=paid.before,
        over=max(0, sum(gaps)),
        left=max(0, -sum(gaps)) + _deferred(paid),
        certain=paid.certain,
    )


def _deferred(paid: ReceiptContent) -> int:
    return -sum(each.paid for each in paid.lines if is_deferred(each))


def _cancel_at(cancel: CancelReceipt, at: int, ids: Sequence[bytes]) -> CancelReceipt:
    return replace(cancel, receipt=ids[at])


def _key(claim_key: bytes, salt: bytes) -> bytes:
    return sealing.derive_hkdf(claim_key, salt=salt, info=b"p2pmed/1 receipt")[: sealing.KEY_BYTES]


def _settlement_key(secret: bytes) -> bytes:
    return sealing.derive_hkdf(secret, salt=b"", info=b"p2pmed/1 settlement")[: sealing.KEY_BYTES]


class ReceiptBook:
    """Issues patients' receipts, and decrypts those in the ledger that this device may read."""

    def __init__(self, node: CashierContext, keys: SaleKeys) -> None:
        self._node, self._desk, self._scheme, self._keys = node, node.desk, node.scheme, keys

    def looked_for(self, name: bytes) -> bytes:
        """A later receipt under this name would change the bill that is being built."""
        return name

    async def issue(self, payments: Sequence[UnsignedReceipt], *, over: bool) -> Sequence[Receipt]:
        """Sign and store all receipts for one patient payment atomically."""
        desk = self._desk
        desk.days.must_be_sure()
        for each in payments:
            shown = bill_in(each.paid, each.claim.claim if each.claim else b"")
            if shown.over and not over and (shown.total > 0 or not each.claim):
                raise Invalid(
                    say(
                        "that is {0} more than the list price",
                        money_text(shown.over, shown.currency),
                    ),
                    hint="if the patient really pays it, confirm it (--over); "
                    "the receipt then says so",
                    field="over",
                )
        onces = [desk.entropy.token(16) for _ in payments]
        if reference := "".join(payments[0].paid.reference.split()).upper():
            onces[0] = labelled_digest("receipt once", f"{own_place(desk)}\n{reference}".encode())[
                :16
            ]
            if not all(self.is_cancelled(key) for key, _ in issued(desk, "once = ?", onces[0])):
                raise Conflict("another receipt already has this payment reference", hint=SEE)
        receipts = await self._submit(
            [*map(self._sealed, payments, onces, strict=False)], payments[-1]
        )
        await desk.catch_up()
        for receipt in receipts:
            if not receipt.verdict.applied:
                raise Conflict(receipt.meaning, code="refused")
        return receipts

    async def _submit(self, bodies: list[IssueReceipt], sale: UnsignedReceipt) -> Sequence[Receipt]:
        if sale.settles:
            settles = (partial(self._settlement, each, len(bodies) - 1) for each in sale.settles)
            sale = replace(sale, drafts=(*sale.drafts, *(Draft(body=each) for each in settles)))
        if not (sale.drafts or sale.rows):
            return await self._desk.submit_all(bodies)
        drafts = [*(Draft(body=each) for each in bodies), *sale.drafts]
        return (await submit_noted(self._node, drafts, sale.rows))[: len(bodies)]

    def _settlement(self, one: Settlement, at: int, ids: Sequence[bytes]) -> SettleHandOver:
        """``at`` is its receipt's position among the ``ids`` of what is written with it."""
        desk = self._desk
        sealed = encrypt(_settlement_key(one.secret), one.settled, desk.key, desk.entropy)
        return SettleHandOver(visit_name(one.secret, own_place(desk)), ids[at], one.line, sealed)

    def can_settle(self) -> bool:
        """Whether the ledger's rules let a receipt count for a hand-over on another bill."""
        return self._desk.knows("cashier.settle", 1)

    def settlements(self, secret: bytes) -> Iterator[tuple[bytes, Settlement]]:
        """Yield a hand-over's settlements, each with the id of its receipt, unless cancelled."""
        state, key = self._desk.state(), _settlement_key(secret)
        for place in self.places():
            for _, row in SETTLEMENTS.scan(state, self.looked_for(visit_name(secret, place))):
                receipt = RECEIPTS.get(state, row.body.receipt)
                # Other facilities that read the record know the secret too.
                if not receipt or receipt.place != place or self.is_cancelled(row.body.receipt):
                    continue
                if settled := decrypt(key, row.body.sealed, row.author, ReceiptShare):
                    one = Settlement(secret=secret, settled=settled, line=row.body.line)
                    yield row.body.receipt, one

    def _sealed(self, payment: UnsignedReceipt, once: bytes) -> IssueReceipt:
        desk, claim, salt = self._desk, payment.claim, self._desk.entropy.token(16)
        readers: Readers = ()
        if claim:
            key = _key(self._scheme.book.key(claim.claim) or b"", salt)
            visit = visit_name(claim.visit, claim.provider)
        else:
            key = payment.key or desk.entropy.token(sealing.KEY_BYTES)
            own = member(desk.state(), desk.key)
            visit = payment.visit or desk.entropy.token(16)
            boxes = [*([own.box_key] if own else []), *desk.readers_at(own_place(desk))]
            readers = wrap_key(key, boxes)
        sealed = encrypt(key, validated_body(lambda: payment.paid), desk.key, desk.entropy)
        return IssueReceipt(claim.claim if claim else b"", visit, once, salt, readers, sealed)

    def is_cancelled(self, receipt: bytes) -> bool:
        """Whether a receipt was cancelled as a mistake."""
        return any(True for _ in CANCELLED.scan(self._desk.state(), receipt))

    def is_of_earlier_day(self, row: ReceiptRow) -> bool:
        """Whether a receipt's day is over."""
        return clinic_day_at(self._desk.days, row.time) < self._desk.days.this_day()

    def reversals(self, cancels: Sequence[CancelReceipt]) -> list[Draft]:
        """Today's receipts for those of earlier days; write them right after the ``cancels``.

        Each is cancelled at once. So no bill counts it, nor does a laptop of 0.9.0, which takes
        the money out of the first receipt's day.
        """
        desk, found = self._desk, list[Draft]()
        for cancel in cancels:
            rows = [
                e for e in issued(desk, "key = ?", cancel.receipt) if self.is_of_earlier_day(e[1])
            ]
            for (_, paid), shown in zip(self.all_of(rows), self.opened(rows), strict=True):
                desk.days.must_be_sure()
                paid = reversal_of(paid, shown.full_number, desk.days.this_day())
                reversal = UnsignedReceipt(paid=paid, visit=reversal_name(cancel.receipt))
                at = len(cancels) + len(found)
                found.append(Draft(body=self._sealed(reversal, desk.entropy.token(16))))
                found.append(Draft(body=partial(_cancel_at, cancel, at)))
        return found

    def reversal(self, receipt: bytes, row: ReceiptRow) -> list[tuple[bytes, ReceiptRow]]:
        """A receipt's reversal, if it has one; of two from laptops that were apart, the first."""
        return self._first_named(reversal_name(receipt), row.place)

    def _first_named(self, name: bytes, place: str) -> list[tuple[bytes, ReceiptRow]]:
        places = facility_places(self._desk.state(), place) + self.places()
        return [e for e in issued(self._desk, "visit = ?", name) if e[1].place in places][:1]

    def _is_reversal(self, receipt: bytes, row: ReceiptRow, paid: ReceiptContent) -> bool:
        first = self._first_named(row.body.visit, row.place) if kind_of(paid) == REVERSAL else []
        return any(receipt == each for each, _ in first)

    def in_takings(
        self, rows: Iterable[tuple[bytes, ReceiptRow]]
    ) -> Iterator[tuple[ReceiptRow, ReceiptContent | None]]:
        """The receipts that count in their day's takings; ``None`` for one that is closed here."""
        for receipt, row in rows:
            key = self.key_of(row)
            paid = decrypt(key, row.body.sealed, row.author, ReceiptContent) if key else None
            if (
                not self.is_cancelled(receipt)
                or self.reversal(receipt, row)
                or (paid and self._is_reversal(receipt, row, paid))
            ):
                yield row, paid

    def has_corrected_amount(self, receipt: bytes) -> bool:
        """Whether a later receipt has corrected an amount of this one."""
        names = (follow_up_name(self.key_of(e)) for _, e in issued(self._desk, "key = ?", receipt))
        return any(kind_of(paid) == AMOUNT for _, paid in self.standing(self.of_visit(names)))

    def places(self) -> list[str]:
        """This facility's place, and those at which its laptops worked before they joined."""
        return facility_places(self._desk.state(), own_place(self._desk))

    def between(self, start_ms: int, end_ms: int) -> list[tuple[bytes, ReceiptRow]]:
        """This facility's receipts of a period, cancelled ones too."""
        where = "time >= ? AND time < ? AND place = ?"
        return [e for at in self.places() for e in issued(self._desk, where, start_ms, end_ms, at)]

    def of_visit(self, names: Iterable[bytes], place: str = "") -> list[tuple[bytes, ReceiptRow]]:
        """A visit's receipts that are not cancelled, oldest first."""
        names = map(self.looked_for, dict.fromkeys(names))
        pairs = product(names, [place] if place else self.places())
        found = (e for pair in pairs for e in issued(self._desk, "visit = ? AND place = ?", *pair))
        rows = (each for each in found if not self.is_cancelled(each[0]))
        return sorted(rows, key=lambda each: (each[1].time, each[1].number))

    def all_of(
        self, rows: Sequence[tuple[bytes, ReceiptRow]]
    ) -> list[tuple[ReceiptRow, ReceiptContent]]:
        """Decrypt all given receipts. Raises ``Denied`` if one is cancelled or unreadable here."""
        if len(found := list(self.standing(rows))) < len(rows):
            raise Denied("this computer has no access to an earlier receipt of this visit")
        return found

    def standing(
        self, rows: Iterable[tuple[bytes, ReceiptRow]]
    ) -> Iterator[tuple[ReceiptRow, ReceiptContent]]:
        """The valid receipts that this device can decrypt, for totals only."""
        for receipt, row in rows:
            key = b"" if self.is_cancelled(receipt) else self.key_of(row)
            if key and (paid := decrypt(key, row.body.sealed, row.author, ReceiptContent)):
                yield row, paid

    def opened(self, rows: Iterable[tuple[bytes, ReceiptRow]]) -> Iterator[PatientReceipt]:
        """The receipts that this device can decrypt, for display."""
        for receipt, row in rows:
            if (key := self.key_of(row)) and (shown := self.shown(receipt, row, key)):
                yield shown

    def key_of(self, row: ReceiptRow) -> bytes:
        """A receipt's key; empty if it does not open here."""
        if not row.body.claim:
            return self._keys.of(row.body.readers)
        head = HEADS.get(self._desk.state(), row.body.claim)
        key = self._scheme.book.key(row.body.claim) if head and head.provider == row.place else None
        return _key(key, row.body.salt) if key else b""

    def shown(self, receipt: bytes, row: ReceiptRow, key: bytes) -> PatientReceipt | None:
        """Decrypt a receipt for display, hiding its item names if they may be confidential."""
        paid = decrypt(key, row.body.sealed, row.author, ReceiptContent)
        if paid is None:
            return None
        paid = without_blanks(paid)
        code = f"RECEIPT{(receipt[:16] + key).hex().upper()}"
        if row.body.claim and self._scheme.closed_later(row.body.claim):
            paid = replace(paid, lines=tuple(replace(e, item="", name="") for e in paid.lines))
        elif not row.body.claim and self._is_restricted_since(receipt, row, paid.day):
            lines = (
                e
                if e.item in (CONSULTATION_FEE_TEXT, *BALANCES, *FOLLOW_UPS)
                else replace(e, item="", name="")
                for e in paid.lines
            )
            # Another member does not know whose it is, and would show the names to the code.
            paid, code = replace(paid, lines=tuple(lines)), ""
        is_cancelled = self.is_cancelled(receipt) and not self._is_reversal(receipt, row, paid)
        later = self.reversal(receipt, row) if is_cancelled else []
        return PatientReceipt(
            **asdict(bill_in(paid, row.body.claim)),
            id=receipt,
            by=self._desk.describe(row.author),
            place=row.place,
            clinic=self._desk.clinic_name(row.author),
            number=row.number,
            series=self._series(receipt),
            day=day_text(paid.day),
            at=Moment(row.time),
            method=paid.method.value,
            reference=paid.reference,
            cancelled=is_cancelled,
            reversed_on=day_text(clinic_day_at(self._desk.days, later[0][1].time)) if later else "",
            code=code,
            cashier=self._cashier(receipt),
        )

    def _cashier(self, receipt: bytes) -> str:
        with suppress(OutOfReach):
            if (entry := self._desk.find(receipt)) and entry.envelope.actor:
                return self._desk.staff().get(entry.envelope.actor, "")
        return ""

    def _series(self, receipt: bytes) -> str:
        """Letters of the log that numbered it: laptops that are apart cannot agree on any."""
        with suppress(OutOfReach):
            if entry := self._desk.find(receipt):
                drawn = blake2b(entry.log_key.to_bytes(), digest_size=4).digest()
                return "".join(SERIES_LETTERS[each % len(SERIES_LETTERS)] for each in drawn)
        return ""

    def names_of(self, patient: bytes, record: bytes, encounter: str) -> tuple[bytes, ...]:
        """List the pseudonymous ids by which payment receipts may refer to a clinic visit.

        Those derived from an insurer's come first.
        """
        names = *self._scheme.drafts.names_of(patient, record), encounter.encode()
        return tuple(visit_name(each, place) for place in self.places() for each in names)

    def _is_restricted_since(self, receipt: bytes, row: ReceiptRow, day: int) -> bool:
        """Whether a record of a sale's visit was restricted by hand after the sale.

        Where no visit of that patient is known for the day, any of the day's sales may name it.
        """
        node, entry = self._node, self._desk.find(receipt)
        if entry is None or row.place not in self.places():
            return False
        for patient in self._scheme.drafts.refiled_since(entry.envelope.hlc):
            if not closed_since(node, patient, entry, 0):
                continue
            visits = recorded_visits(self._desk.views, patient=patient)
            own = (e for e in visits if row.body.visit in self.names_of(patient, e.record, e.id))
            days = [e.day for e in own] or [day] * all(each.day != day for each in visits)
            if days and closed_since(node, patient, entry, self._desk.days.begins_ms(days[0])):
                return True
        return False


class SearchedReceipts(ReceiptBook):
    """The book for one request that builds many bills: it notes the names that each asks for."""

    def __init__(self, node: CashierContext) -> None:
        super().__init__(node, node.cashier._sale_keys)
        self._names: list[bytes] = []

    def looked_for(self, name: bytes) -> bytes:
        """Note it for ``take_names``."""
        self._names.append(name)
        return name

    def take_names(self) -> list[bytes]:
        """The names that were looked for since the last call."""
        names, self._names = self._names, []
        return names
