"""``node.drugs``: packs from the maker to the patient, and back after a recall.

Who asks matters. To a counter a pack that was handed out is spent: a second one of its number is a
copy. To the patient who has it, it is the own medicine, unless its lot was recalled since or it is
past its date. The place that handed it out sees to whom; everybody else sees only that it was.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, TypeAlias

from p2pmed.errors import ConfigError, P2pmedError
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.asked import Card, Patient, Record
from p2pmed.medical.care.prescriptions.precautions import Against, speaks_against
from p2pmed.medical.fhir.display.parts import one_line
from p2pmed.medical.function import Says, act
from p2pmed.medical.record.access.deaths import died
from p2pmed.medical.record.access.medicine_names import medicine_keys, with_card
from p2pmed.medical.supply.drugs import dispensed, words
from p2pmed.medical.supply.drugs.alerting import Alerts
from p2pmed.medical.supply.drugs.answers import HandedOut
from p2pmed.medical.supply.drugs.boxing import Boxes
from p2pmed.medical.supply.drugs.codes import PackCode
from p2pmed.medical.supply.drugs.handing import HandOver, PartOver
from p2pmed.medical.supply.drugs.pack_checks import PackChecks
from p2pmed.medical.supply.drugs.queries import UnitStatus, left_in, unit_status
from p2pmed.medical.supply.drugs.questions import read_code
from p2pmed.medical.supply.drugs.recall_calls import RecallCalls
from p2pmed.medical.supply.drugs.releasing import Makers
from p2pmed.medical.supply.drugs.rows import OPENED, Pack, unit_key
from p2pmed.medical.supply.drugs.service import Packs, Scanned
from p2pmed.medical.supply.drugs.shelves import Shelves
from p2pmed.medical.supply.drugs.tracing import patient_of
from p2pmed.medical.supply.products import Product, product_of

if TYPE_CHECKING:
    from p2pmed.medical.ports import Clinic

PACK = "09506000134352"
NAMELESS = "allergies: nobody has said what is in this pack (--drug). Read it, and ask the patient"
CLOSED = "allergies: the record is closed here. Ask: has any medicine ever made you ill?"

Quantity: TypeAlias = Annotated[
    int, Says(help="only so many of what is in it; else the whole pack", limit=1_000_000)
]
Full: TypeAlias = Annotated[
    int, Says(help="how many a full pack has, if nobody has published it", limit=1_000_000)
]
DrugName: TypeAlias = Annotated[
    str, Says(help='what the record calls it: "Amoxicillin 250 mg"', limit=200)
]
Because: TypeAlias = Annotated[
    str, Says(help="why it is right, though an allergy speaks against it", limit=120)
]
Happened: TypeAlias = Annotated[
    bool, Says(help="the patient has it already: it is kept, whatever speaks against it")
]


class Drugs(Packs, PackChecks, RecallCalls, Alerts, Shelves, Boxes, Makers):
    """``node.drugs``: packs, their owners, and the patients who got them."""

    def __init__(self, node: Clinic) -> None:
        super().__init__(node.desk)
        self._node = node

    @act(example=f"{PACK} A0001 3f2a", words=words.written, refusal=words.written)
    async def dispense(
        self,
        gtin: Scanned,
        serial: str | None,
        patient: Patient,
        *,
        quantity: Quantity = 0,
        full: Full = 0,
        prescription: Record | None = None,
        lot: Annotated[str, Says(help="as the pack shows it, if that was asked")] = "",
        drug: DrugName = "",
        because: Because = "",
        happened: Happened = False,
        card: Card | None = None,
    ) -> HandedOut:
        """Hand a pack to a patient, or some of what is in it.

        Other members learn that it was handed out, and not to whom. It stands in the patient's
        record where a key for medicines is here, or the patient's card. Raises ``ConfigError`` if
        somebody has to look first: at the pack's lot, or at an allergy (``Against``).
        """
        if card is not None and card.patient != patient:
            raise ConfigError("that card is another patient's")
        code = read_code(self._desk, gtin, serial=serial or "", lot=lot, needed=("serial",))
        product = product_of(self._desk.state(), code.gtin)
        named = drug or (product.name if product else "")
        part = self._part(code, product, quantity, full)
        with with_card(self._node, card):
            # An announcement naming the patient beside the pack would tell everybody who got it.
            dead = await died(self._node, patient, unnamed=True)
            answered = because or ("the patient has it" if happened else "")
            against, unchecked = (
                ((), ()) if prescription else await self._compared(patient, named, answered)
            )
            named += f" (allergy considered: {one_line(answered)})" if against else ""
            body, subject = dispensed.written(
                self._node,
                patient,
                code,
                compared=bool(lot),
                drug=named,
                prescription=prescription or b"",
                part=part,
                happened=happened,
            )
        pack = Pack(gtin=code.gtin, serial=code.serial)
        expired = self._is_expired(pack.gtin, pack.serial)
        receipt = await self._desk.submit(body, patient=subject)
        return HandedOut(
            receipt=receipt,
            died=dead,
            expired=expired,
            in_record=not isinstance(body, HandOver | PartOver) or body.note is not None,
            drug=named,
            left=left_in(self._desk.state(), pack) if part else 0,
            against=against,
            unchecked=unchecked,
            at_fault=self._at_fault(receipt, [pack]),
        )

    def _part(
        self, code: PackCode, product: Product | None, quantity: int, full: int
    ) -> dispensed.Part | None:
        """What is given of an opened pack. Raises ``ConfigError`` if its size is not known."""
        opened = OPENED.get(self._desk.state(), unit_key(code.gtin, code.serial))
        published = product.units if product else 0
        size = opened.size if opened else published or full
        if not quantity:
            return None
        if not size:
            raise ConfigError(
                "full: how many does a full pack have?", hint="as the pack says it (--full 100)"
            )
        if full and full != size:
            raise ConfigError(f"full: this pack is known to have {size}, not {full}")
        unit = product.unit if product else ""
        return dispensed.Part(size=size, quantity=quantity, unit=unit)

    async def _compared(
        self, patient: bytes, named: str, answered: str
    ) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """What allergies have against a medicine, and what nobody could compare.

        Raises ``Against`` if there is something, and nobody has ``answered`` for it.
        """
        if not named:
            return (), (NAMELESS,)
        if next(medicine_keys(self._node, patient), None) is None:
            return (), (CLOSED,)
        against, unchecked = await speaks_against(self._node, patient, named)
        if against and not answered:
            raise Against(
                f"CHECK FIRST: {' '.join(against)}",
                hint="give another medicine, or say why it is right (--because)",
                grave=False,
            )
        return against, unchecked

    def _is_expired(self, gtin: str, serial: str) -> bool:
        """Whether a pack is past its date by now. The ledger judges by the time of its blocks,
        which stands still while there is no quorum.

        Raises ``ConfigError`` where it is the next day already, and by UTC, which the ledger goes
        by, it is not yet.
        """
        state, today = self._desk.state(), self._desk.days.this_day() * DAY_MS
        expired = unit_status(state, gtin, serial, today) is UnitStatus.EXPIRED
        if expired and unit_status(state, gtin, serial, self._desk.now_ms()) is UnitStatus.HELD:
            raise ConfigError("the last day of this pack is over", hint="take another one")
        return expired

    def name_of(self, scan: str) -> str:
        """The product's name for a pack's code; empty if it is unknown or invalid."""
        try:
            product = product_of(self._desk.state(), read_code(self._desk, scan).gtin)
        except P2pmedError:
            return ""
        return product.name if product is not None else ""

    def patient_of(self, dispense: bytes) -> bytes | None:
        """The patient who got a pack here, by the id of its ``drug.dispense``; ``None`` if that is
        unknown or not readable.
        """
        entry = self._desk.find(dispense)
        return patient_of(self._desk, entry) if entry is not None else None
