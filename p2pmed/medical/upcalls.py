"""``node.hooks``: the few questions that a function asks of a function above it.

``needs`` points downwards only, so chart, timeline and search know no function that stands on
them. Each method here is implemented by the one function that names it in ``Function.hooks``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from p2pmed.aio.receipts import Receipt
    from p2pmed.medical.supply.drugs.answers import ShelfLot
    from p2pmed.medical.supply.medicines.checks import Order


class Hooks(Protocol):
    def bars(self, allergy: str, medicine: str) -> bool:
        """Whether a medicine contains what an allergy names, or belongs to its group."""

    async def encode(self) -> int:
        """Write the encodings by which duplicate registrations are found; returns how many."""

    def lots_of_packs(self) -> Sequence[ShelfLot]:
        """The serialised packs on this place's shelf."""

    async def withdraw_pack(
        self, patient: bytes, record: bytes, dispense: Mapping[str, Any], *, reason: str
    ) -> Receipt | None:
        """Retract a MedicationDispense and return its pack; ``None`` if it is of no pack."""

    def patient_named(self, name: bytes) -> dict[str, str]:
        """The patient to whom this facility dispensed the prescription ``name``, if readable."""

    async def dangers(self, patient: bytes) -> tuple[str, ...]:
        """The danger signs for which a patient is urgent today."""

    def closed_words(self, patient: bytes) -> list[str]:
        """A person's diagnoses that were closed by hand."""

    async def read_person(self, patient: bytes) -> None:
        """Bring the day's lists up to date with a person's record."""

    def has_schedule(self) -> bool:
        """Whether a vaccination schedule is published for today."""

    def vaccine_order(self, name: str) -> Order:
        """A vaccine as the safety checks of medicines take it."""

    async def number_of(self, patient: bytes, record: bytes, series: str) -> int | None:
        """A dose's number in a series; 0 if it does not count, ``None`` for an unknown series."""
