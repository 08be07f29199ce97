"""What is written about a prescription, and why it is refused.

Everybody sees how much was prescribed, and not of what or for whom: that is sealed, and the
envelope's subject is a name made for this prescription (``contents.py``).
"""

from __future__ import annotations

from typing import Annotated, Final

import msgspec

from p2pmed.kinds.entry_ids import EntryId, UndoneEntryId
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.reasons import RefusalReason
from p2pmed.medical.care.prescriptions.rows import Terms, Units
from p2pmed.medical.record.named_things import PlaceKeys
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.supply.drugs import Dispense, DispenseOnPrescription
from p2pmed.wire.codec import Wire

TAG_BYTES: Final = 16
Tag = Annotated[bytes, msgspec.Meta(min_length=TAG_BYTES, max_length=TAG_BYTES)]


class PrescriptionRefusal(RefusalReason):
    """Why an act on a prescription is refused; the last two are contradictions."""

    UNKNOWN = "prescription_unknown", "This prescription has not reached this computer yet."
    REPEATS = "repeat_not_allowed", "This medicine needs a new prescription each time."
    ELSEWHERE = (
        "prescription_elsewhere",
        "Only the pharmacy named on this prescription may fill it.",
    )
    HELD = "prescription_held", "Another pharmacy is preparing this prescription."
    NOT_HELD = "prescription_not_held", "Your pharmacy is not preparing this prescription."
    FILLED = "prescription_filled", "This prescription has been dispensed in full."
    EARLY = "prescription_early", "The next supply is not due yet."
    OVER = "quantity_over", "That is more than is left on this prescription."
    EXPIRED = (
        "prescription_expired",
        "This prescription has expired; the prescriber can write a new one.",
    )
    CANCELLED = (
        "prescription_cancelled",
        "The prescriber cancelled this prescription. Do not give the medicine.",
    )
    CLOSED = "prescription_closed", "The rest of this prescription was not wanted, so it is closed."
    UNDONE = "dispense_undone", "This was undone already."
    TWICE = (
        "prescription_twice",
        "Two facilities each dispensed this prescription without knowing of the other. Call the "
        "patient, who may have twice the dose.",
    )
    AFTER_END = (
        "prescription_after_end",
        "A pharmacy dispensed this prescription without knowing that it had been stopped. Call "
        "the patient.",
    )


class PrescriptionIssue(Wire):
    """``prescription.issue``: a medicine for a patient. The id names the prescription."""

    terms: Terms
    told: PlaceKeys
    """The key of what is sealed, for the prescriber's place and the pharmacy that is named."""
    sealed: SealedContent
    """What is prescribed, for whom, and how it is taken."""

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        if self.terms.until < self.terms.written:
            return "terms.until: before it was written"
        if self.terms.supplies > 1 and not self.terms.days:
            return "terms.days: repeats need to say how long one supply lasts"
        return ""


class PrescriptionHold(Wire):
    """``prescription.hold``: the author's pharmacy is preparing it, and nobody else shall."""

    prescription: EntryId
    day: Day
    told: PlaceKeys
    """The key of what is sealed, so that each till of the pharmacy can go on."""


class PrescriptionRelease(Wire):
    """``prescription.release``: it is not, after all."""

    prescription: EntryId


class PrescriptionGive(Wire):
    """``prescription.give``: so much of it was handed over."""

    prescription: EntryId
    day: Day
    quantity: Units
    told: PlaceKeys
    """The key of what is sealed, so that the place finds the patient after a recall."""
    sealed: SealedContent
    """Which medicine, and who gave it."""

    def as_variant(self) -> Dispense:
        """For ``events(kinds=[Dispense])``: it names the prescription, and no pack."""
        return DispenseOnPrescription(gtin="", serial="", prescription=self.prescription)


class PrescriptionUndo(Wire):
    """``prescription.undo``: it was not handed over after all, and is still on the counter."""

    prescription: EntryId
    given: UndoneEntryId


class PrescriptionEnd(Wire):
    """``prescription.end``: nothing more of it shall be given."""

    prescription: EntryId
    day: Day
    cancelled: bool
    """By its prescriber's place; else a pharmacy closes what the patient does not want."""
    reason: CodeText


class PrescriptionVoid(Wire):
    """``prescription.void``: a visit was undone, and its prescriptions, if any, are cancelled."""

    tags: Annotated[tuple[Tag, ...], msgspec.Meta(max_length=8)]
    """Each is made from a prescription's key, or is random."""
    day: Day
    reason: CodeText
