"""What the cashier's operations answer. Money is in the currency's minor unit."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.desk import Device
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.insurance.cashier.formatters import METHODS, PRICED
from p2pmed.values import Moment, Redacted, Value
from p2pmed.wire.hashing import labelled_digest


class ReceiptLine(Redacted, kw_only=True):
    """One item of a receipt."""

    item: str
    """Empty, like ``name``, if the claim tells a secret of the record."""
    name: str
    """The item's name, as the receipt prints it."""
    quantity: int
    """How many units."""
    listed: int | None
    """The list price of one unit, rounded up; ``None`` if none is known."""
    insurer: int
    """What the insurer pays, in minor units."""
    due: int | None
    """The patient's share, or the list price of all units."""
    paid: int
    """What the patient paid, in minor units."""


class Bill(NotedAnswer, Redacted, kw_only=True):
    """What a patient pays, line by line."""

    currency: str
    claim: bytes | None
    lines: tuple[ReceiptLine, ...]
    total: int
    """Negative if money is given back."""
    before: int
    """Paid for the same visit by earlier receipts."""
    over: int
    """How much more than the list or the insurance allows is paid, with ``before``."""
    left: int
    """What is still to pay afterwards."""
    certain: bool
    """``False`` if the insurer's share may still change."""


class AmountDue(Bill, kw_only=True):
    """What a patient still owes for an insured visit, including charges outside the claim."""

    to_do: tuple[str, ...] = ()
    """What a person must do first, because the record has changed or a price is missing."""


class PatientReceipt(Bill, kw_only=True):
    """A signed receipt."""

    id: bytes
    by: Device
    place: str
    number: int
    """Its running number in its ``series``."""
    day: str
    method: str
    """How it was paid."""
    reference: str
    """The payment's reference at the bank or mobile-money operator."""
    cancelled: bool
    """Whether it was cancelled."""
    code: str
    """On the paper. It opens this receipt at any member of the network, and nothing else. Empty if
    a sale names something that was restricted since."""
    series: str = ""
    """Four letters, printed before the number. Each laptop, and each restore, has its own."""
    clinic: str = ""
    """The name of the facility that issued it."""
    reversed_on: str = ""
    """If it was cancelled after its own day, when. Its day then keeps the money, and a receipt of
    that later day takes it out."""
    at: Moment
    """When it was signed."""
    cashier: str = ""
    """The member of staff who signed it; empty if this computer does not know the name."""

    @property
    def full_number(self) -> str:
        """The number as it is printed, such as ``KTRM-12``."""
        return f"{self.series}-{self.number}" if self.series else str(self.number)


class Issued(Written, kw_only=True):
    """A receipt that was issued."""

    issued: PatientReceipt
    rest: PatientReceipt | None = None
    """Beside a claim's receipt, that for what the claim lacks. The insurer cannot read it."""
    others: tuple[PatientReceipt, ...] = ()
    """Of a correction: its further receipts."""
    to_do: tuple[str, ...] = ()
    """Why the visit is not settled by it, or a price may be wrong. Of a sale: the hand-overs that
    it has settled, or has left open."""
    goods: tuple[str, ...] = ()
    """The lots to hand over, or where returned goods go; and warnings about the stock."""


class Cancelled(Written, kw_only=True):
    """A receipt that was cancelled."""

    goods: tuple[str, ...] = ()
    """What went back into the stock, or why it did not."""
    reversals: tuple[PatientReceipt, ...] = ()
    """For a receipt of an earlier day, those that take its money out of today's takings."""


class BillLine(Redacted, kw_only=True):
    """One charge of a visit, and who pays for it."""

    kind: str
    """``fee``, ``nights``, ``medicine``, ``dose``, ``device``, ``test``, ``procedure`` or
    ``measurement``; ``other`` for what only a claim or a receipt has."""
    record: bytes = b""
    """The record of the charge; empty if there is none."""
    item: str
    """What receipts call it, and ``take`` its price."""
    name: str
    """Empty if it is restricted, or this reader may not see it."""
    quantity: int = 1
    """How many units."""
    amount: str = ""
    """The quantity in words, with the record's own unit."""
    listed: int | None = None
    """The list price of one unit, rounded up."""
    insurer: int = 0
    """The insurer's part; 0 unless the claim has the line."""
    due: int | None = None
    """The patient's part; ``None`` while no price is known."""
    paid: int = 0
    """What the patient has paid for it, in minor units."""
    unpaid_units: int = 0
    """The units whose price no receipt has fixed."""
    is_claimed: bool = False
    """Whether it is in the claim."""
    is_removed: bool = False
    """It was claimed or paid, and the record no longer has it."""
    exact_price: tuple[int, int] | None = None
    """If one unit costs no whole amount: the list price, and for how many units it is."""
    is_hand_over: bool = False
    """Whether it is a medicine that was handed over without a visit."""

    @property
    def left(self) -> int:
        """The balance that the patient still owes; negative if a refund is due."""
        return 0 if self.due is None else self.due - self.paid

    @property
    def needs_price(self) -> bool:
        """Whether the charge must get a price before the bill can be paid."""
        return self.due is None and self.kind in PRICED


class VisitBill(Redacted, kw_only=True):
    """A visit's charges, with its claim and its receipts."""

    patient: bytes
    """For a pharmacy's customer, whose record does not open here, a name of the prescription."""
    patient_name: str
    visit: bytes
    """The record of the Encounter, or of the first thing that was given on a day without one."""
    day: str
    currency: str
    """Empty until this facility has a price in some currency."""
    lines: tuple[BillLine, ...]
    """The medicines, then the rest, each in the order of the record; the fee is the last."""
    left: int = 0
    """What the patient still pays for the lines that have a price; negative if money goes back."""
    to_do: tuple[str, ...] = ()
    """What a person must do about money that was already taken or claimed, or a doubtful price."""
    receipts: tuple[PatientReceipt, ...]
    """Those that are not cancelled."""
    names: tuple[bytes, ...]
    """What receipts call the visit: its insurers' names, then its own."""
    claim: bytes | None
    """The claim that stands."""
    certain: bool
    """``False`` if the insurer's part may still change."""
    claim_differs: bool
    """Whether the record no longer agrees with the claim."""
    void_claim: bytes | None
    """A claim on which a receipt rests, and which no longer counts."""
    void_paid: int
    """What was paid for ``void_claim``, which was taken back; it counts in ``left``."""
    is_insured: bool
    """Whether a policy covers the visit."""
    is_withdrawn: bool
    """Whether the visit was withdrawn."""
    is_hand_over: bool = False
    """Whether it is only for medicines that were handed over without a visit."""
    paid_elsewhere: tuple[bytes, ...] = ()
    """The ids of other bills' receipts, and of sales, that have settled a hand-over on this one."""
    second_receipt: PatientReceipt | None = None
    """One of two receipts from laptops that were apart, by which it is overpaid. Cancel it if the
    money was taken once; otherwise ``take`` gives the money back today."""
    methods: ClassVar = METHODS

    @property
    def stamp(self) -> str:
        """A short hash of the bill's lines, claim and receipts, to detect that it has changed."""
        lines = [(e.record, e.quantity, e.paid, e.is_claimed and e.due) for e in self.lines]
        receipts = len(self.receipts) + len(self.paid_elsewhere)
        return labelled_digest("bill", repr((lines, self.claim, receipts)).encode())[:8].hex()

    @property
    def is_claimed(self) -> bool:
        """Whether the visit has an insurance claim that was not withdrawn."""
        return self.claim is not None

    @property
    def is_open(self) -> bool:
        """Whether the bill needs the cashier: a payment, a refund or a price is outstanding."""
        is_new = not (self.receipts or self.paid_elsewhere or self.claim or self.is_withdrawn)
        has_money = self.void_paid or self.left or any(each.needs_price for each in self.lines)
        return bool(is_new or has_money) and not self.claim_differs

    @property
    def is_payable(self) -> bool:
        """Whether it is open, or has a test or procedure that is free unless a price is typed."""
        may_cost = (e.unpaid_units and e.due is None and e.kind != "fee" for e in self.lines)
        return self.is_open or (any(may_cost) and not self.claim_differs)


class UnpaidVisits(PatientsAnswer, Redacted, kw_only=True):
    """The bills of clinic visits with an outstanding payment or refund."""

    since: str
    """The first day that was looked at."""
    bills: tuple[VisitBill, ...]
    """The newest first."""
    closed: int
    """Visits whose record or receipts do not open on this device, and which are not among them."""
    to_do: tuple[str, ...] = ()
    """The sales that were paid at a price which was then called a mistake, and what recent part
    payments left owing for records that do not open here."""
    mispriced: tuple[PatientReceipt, ...] = ()
    """The receipts of those sales."""


class Verified(NotedAnswer, kw_only=True):
    """The receipt behind a code."""

    issued: PatientReceipt
    valid: bool
    """Whether it is known not to be cancelled."""
    record_incomplete: bool = False
    """The county has not answered this village, and may know more."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""


class Takings(Value, kw_only=True):
    """The sum of the receipts that were not cancelled on their own day."""

    currency: str
    method: str
    """How it was paid."""
    amount: int
    """The sum, in minor units."""


class DeviceTakings(Value, kw_only=True):
    """The takings at one computer."""

    by: Device
    takings: tuple[Takings, ...]


class CashierTakings(Value, kw_only=True):
    """The takings of one member of staff."""

    name: str
    """The person's name; that of the computer, if this one does not know the person."""
    takings: tuple[Takings, ...]


class CashDay(PatientsAnswer, kw_only=True):
    """The receipts of one day that open here."""

    day: str
    receipts: tuple[PatientReceipt, ...]
    takings: tuple[Takings, ...]
    closed: int
    """Receipts of this facility that do not open on this device, and are in no sum."""
    premiums: Mapping[str, int] = {}
    """By currency, the premiums that were taken for insurers. They are not in ``takings``."""
    devices: tuple[DeviceTakings, ...] = ()
    """The same ``takings`` by computer, since each may have a cash box."""
    cashiers: tuple[CashierTakings, ...] = ()
    """The same ``takings`` by person, for handing over the day."""


class DayTakings(Value, kw_only=True):
    """The takings of one day."""

    day: str
    takings: tuple[Takings, ...]


class CashMonth(PatientsAnswer, kw_only=True):
    """What patients paid at this facility in one month, less what was given back."""

    first_day: str
    """The month's first day."""
    last_day: str
    """The month's last day."""
    takings: tuple[Takings, ...]
    days: tuple[DayTakings, ...]
    """Those that have receipts."""
    receipts: int
    """How many receipts there are."""
    closed: int
    """Receipts that do not open on this device, and are in no sum."""
    premiums: Mapping[str, int] = {}
    """By currency, the premiums that were taken for insurers. They are not in ``takings``."""
    devices: tuple[DeviceTakings, ...] = ()
    """The same ``takings`` by computer, since each may have a cash box."""
