"""What the acts of drugs answer."""

from __future__ import annotations

from enum import StrEnum
from typing import ClassVar, TypeAlias

from p2pmed.functions.answers import Written
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.completeness import PatientsAnswer
from p2pmed.functions.desk import Device
from p2pmed.functions.notes import NotedAnswer
from p2pmed.medical.supply.drugs.queries import UnitStatus, VerifyReason
from p2pmed.values import Redacted, Value, field

__all__ = [
    "Advice",
    "CheckedPack",
    "Coming",
    "HandedOut",
    "HandedPack",
    "KnownLot",
    "Leaving",
    "LikeLot",
    "LotOwner",
    "LotPatients",
    "LotTrace",
    "MadeStep",
    "PackAtFault",
    "PackPatient",
    "PackTrace",
    "PatientStep",
    "RecalledLot",
    "ReceivedPacks",
    "RedatedLot",
    "SentStep",
    "ShelfLot",
    "ShippedPacks",
    "Stock",
    "TakenIn",
    "TraceStep",
]


# --- from the maker to the shelf -----------------------------------------------------------


class PackAtFault(Value, kw_only=True):
    """A pack on whose account a move was refused, as the ledger knows it."""

    serial: str
    lot: str | None = None
    expiry: str | None = None
    holder: Device | None = None


class KnownLot(Value, kw_only=True):
    """A lot as it was first taken in."""

    expiry: str
    maker: Device


class TakenIn(Written, kw_only=True):
    """Packs that were taken into the ledger."""

    gtin: str
    lot: str
    expiry: str
    expired: bool
    maker: Device
    packs: int
    numbered: tuple[str, ...]
    """Serials that were made here: somebody must write them on the packs."""
    recalled_like: tuple[str, ...]
    """Recalled lots that this one could be, spelled otherwise."""
    known: KnownLot | None
    """The lot as the ledger has it."""
    at_fault: tuple[PackAtFault, ...]


class RedatedLot(Written, kw_only=True):
    """A lot whose expiry date was corrected."""

    gtin: str
    lot: str
    expiry: str
    expired: bool
    packs: int
    at_fault: tuple[PackAtFault, ...]


class ShippedPacks(Written, kw_only=True):
    """Packs that have left."""

    named: ClassVar[str] = "shipment"
    packs: int
    at_fault: tuple[PackAtFault, ...]


class ReceivedPacks(Written, kw_only=True):
    """Packs of a shipment that have come, and how many are still on their way."""

    packs: int
    """How many packs have come."""
    missing: int
    """How many are still on their way."""
    addressee: Device


class Moving(Value, kw_only=True):
    """A shipment that nobody has received."""

    shipment: bytes
    packs: int
    serials: tuple[str, ...]


class Coming(Moving, kw_only=True):
    """A shipment on its way here."""

    sender: Device = field(name="from")


class Leaving(Moving, kw_only=True):
    """A shipment on its way from here."""

    to: Device


class ShelfLot(Value, kw_only=True):
    """Packs of one lot on a shelf."""

    gtin: str
    lot: str
    packs: int
    serials: tuple[str, ...]
    expiry: str | None
    expired: bool
    recalled: bool
    name: str
    """Of the product, if it was published."""
    left: int
    """Of what is counted in packs, with opened ones; 0 if nobody has said how many a pack has."""
    unit: str
    """What a pack's content is counted in."""
    set_aside: int
    """Packs that somebody has to check first, or to destroy."""
    unreleased: bool
    """Whether the maker has not released the lot."""
    unscanned: int = 0
    """So many of ``serials`` were given or opened by name; ``packs`` and ``left`` lack them."""


class Stock(Value, kw_only=True):
    """A shelf, and the shipments on their way to and from it."""

    holder: Device
    lots: tuple[ShelfLot, ...]
    coming: tuple[Coming, ...]
    leaving: tuple[Leaving, ...]
    news: int | None
    """How far the ledger here has come, in milliseconds since 1970."""
    judged_elsewhere: tuple[Device, ...]
    """Devices of this shelf that are in a mesh to which this device does not belong: packs that
    they handed out are still counted here."""
    behind: bool = False
    """There may be less: other computers book what patients got only after midnight."""
    record_incomplete: bool = False
    """This village holds its own part: of that place the county may know more."""
    perhaps_given: tuple[str, ...] = ()
    """Serials that are still counted, though a lost or expired computer has handed them out."""


# --- where a lot is ------------------------------------------------------------------------


class LotOwner(Value, kw_only=True):
    """What became of a lot at one owner, by serial."""

    holder: Device
    held: tuple[str, ...]
    """The packs that it has not scanned out; it may have given or sold from them by name."""
    in_transit: tuple[str, ...]
    """The packs in transit."""
    dispensed: tuple[tuple[str, bytes], ...]
    """Each with the transaction that handed it out."""
    gone: tuple[str, ...]
    """Destroyed, lost, or taken back from a patient."""
    reached: int
    """Of those that were dispensed, whose patients were called and reached after a recall."""


class LikeLot(Value, kw_only=True):
    """A lot that the words of a recall could mean too."""

    lot: str
    expiry: str | None
    recalled: bool
    reach: tuple[LotOwner, ...]


class RecalledLot(Written, kw_only=True):
    """A recall, and whom it reaches as far as is known here."""

    gtin: str
    reach: tuple[LotOwner, ...]
    like: tuple[LikeLot, ...]


class LotTrace(NotedAnswer, kw_only=True):
    """Where the packs of a lot are."""

    gtin: str
    lot: str
    expiry: str | None
    recalled: bool
    reach: tuple[LotOwner, ...]
    like: tuple[LikeLot, ...]
    record_incomplete: bool = False
    """The county has not answered this village, or its news is old."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""


# --- the life of a pack --------------------------------------------------------------------


class TraceStep(Value, kw_only=True):
    """One transaction of a pack's life; without a writer if it is not here."""

    id: bytes
    what: str
    """What was done with the pack."""
    by: Device | None = None
    """The device that recorded this step."""
    wall: int | None = None
    """By the writer's clock, in milliseconds since 1970."""
    level: str | None = None


class MadeStep(TraceStep, kw_only=True):
    """It was taken into the ledger."""

    maker: Device
    """The device of the pack's manufacturer."""


class SentStep(TraceStep, kw_only=True):
    """It left for somebody."""

    to: Device
    """The device to which the pack was shipped."""


class PatientStep(TraceStep, kw_only=True):
    """It was handed to a patient, who is named to the place that did so."""

    patient: bytes | None


AnyStep: TypeAlias = TraceStep | MadeStep | SentStep | PatientStep


class PackTrace(NotedAnswer, kw_only=True):
    """A pack's life, step by step."""

    gtin: str
    serial: str
    known: bool
    """Whether the ledger knows the pack."""
    like: tuple[str, ...]
    """Serials of packs that an unknown one could mean."""
    lot: str | None
    expiry: str | None
    recalled: bool
    steps: tuple[AnyStep, ...]
    record_incomplete: bool = False
    """The county has not answered this village, or its news is old."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""


# --- packs and patients --------------------------------------------------------------------


class HeldPack(Value, kw_only=True):
    """A pack's transaction that counts on this device, and that no ledger has judged yet."""

    id: bytes
    """As ``trace`` shows it until it enters the log, where it gets another."""
    level: str = "stored"


class HandedOut(Written, kw_only=True):
    """A pack that was handed to a patient."""

    died: str
    """When the patient died, as far as this device may know: a date, ``yes``, or nothing."""
    expired: bool
    in_record: bool
    """Whether the patient's record has it; the patient's card opens that."""
    drug: str
    """What is in the pack, if anybody has said so."""
    left: int
    """In an opened pack."""
    against: tuple[str, ...]
    """Allergies that speak against it, and were answered for."""
    unchecked: tuple[str, ...]
    """What could not be compared, and what to ask the patient."""
    at_fault: tuple[PackAtFault, ...]
    held_back: HeldPack | None = None
    """If set, ``receipt`` is that of the entry in the patient's record, and not the pack's."""


class HandedPack(Value, kw_only=True):
    """When a pack was handed out, and to whom, for those who may know."""

    wall: int
    """When it was handed out, in milliseconds since 1970."""
    here: bool
    """Whether it was handed out at this place."""
    yours: bool
    """Whether it was handed to the patient who asks."""
    patient: bytes | None


class Advice(StrEnum):
    """What the person who has a pack should do with it."""

    NONE = ""
    """No person was named."""
    YOURS = "yours"
    STOP = "stop"
    """It is theirs, and not to be taken any more."""
    SEE_DOCTOR = "see_doctor"
    """The pack is the patient's implant or other device, and is recalled."""
    SOMEBODY_ELSE = "somebody_else"
    NOT_GIVEN = "not_given"
    UNKNOWN = "unknown"


class CheckedPack(NotedAnswer, kw_only=True):
    """Whether a pack is what its codes say, and may be used."""

    verified: bool
    """Whether it may be used, as far as can be known here."""
    status: UnitStatus
    """What the ledger says of the pack."""
    reason: VerifyReason | None
    """Why it may not be used."""
    holder: Device | None
    by_maker: bool
    """Whether its manufacturer vouches for it."""
    last: bytes | None
    """The id of the pack's last transaction."""
    recalled: bool
    expired: bool
    handed: HandedPack | None
    lot: str | None
    """As the ledger has it."""
    expiry: str | None
    """As the ledger has it."""
    unseen: tuple[str, ...]
    """What nobody has compared with the print: ``lot``, ``expiry``. Until then nothing is verified.
    """
    lot_alike: bool
    """Whether the scanned lot is spelt like the ledger's."""
    like: tuple[str, ...]
    """Known lots that are spelt alike."""
    recalled_like: tuple[str, ...]
    """Recalled lots that are spelt alike."""
    news: int | None
    """How far the ledger here has come, in milliseconds since 1970."""
    name: str
    """Of the product, if it was published."""
    barred: tuple[str, ...]
    """What speaks against using it, in sentences."""
    warm: int
    """For so many percent of the time that its maker allows it has been warm."""
    alerted: bool
    """It cannot be here by the ledger: this place and the other one are told."""
    is_device: bool = False
    """The product is an implant or another device, and no medicine."""
    advice: Advice
    """For the person whose pack it is."""
    record_incomplete: bool = False
    """The county has not answered this village, or its news is old."""
    as_of: AsOf = AS_OF_OWN_VIEW
    """Whose word this is, and of which date."""


class PackPatient(Redacted, kw_only=True):
    """Who got a pack, and how to call them."""

    serial: str
    handed: bytes
    """The transaction that handed it out."""
    outcome: str
    """Of the call after a recall; empty: nobody has called."""
    wall: int | None
    """When the pack was handed out, in milliseconds since 1970."""
    patient: bytes | None
    name: str
    """The patient's name."""
    birth_date: str
    gender: str
    died: str
    phone: str


class SoldOnDay(Value):
    """So much of a lot went to buyers without a name."""

    day: str
    quantity: int
    """In the unit of the lot's account."""


class LotAccount(Value, kw_only=True):
    """How much of a lot came to this place, and where it went."""

    unit: str
    """What the figures count, such as ``tablet``; ``pack`` if its contents are not known."""
    came: int
    """What this place received."""
    here: int
    """What still lies here, loose or in scanned boxes."""
    to_patients: int
    """To those whose names this place has."""
    sold: int
    """To buyers without a name."""
    sold_on: tuple[SoldOnDay, ...]
    perhaps_sold_on: tuple[str, ...]
    """The days on which unscanned boxes of the medicine were sold, and booked to another lot."""
    returned: int
    """What buyers brought back; it is in ``here`` or ``discarded`` too."""
    used: int
    """Without a name in the stock book: on a ward, or as vaccine doses."""
    discarded: int
    """What was thrown away or destroyed."""
    sent: int
    """To another place, or back to the supplier."""
    missing: int
    """What counts did not find; below zero, more went out than was entered."""


class LotPatients(PatientsAnswer, Redacted, kw_only=True):
    """To whom this place gave packs of a lot."""

    gtin: str
    lot: str
    reached: int
    """How many of them have been reached."""
    patients: tuple[PackPatient, ...]
    accounts: tuple[LotAccount, ...] = ()
    """The whole lot, once for each unit in which it is counted; empty if it never came here."""
