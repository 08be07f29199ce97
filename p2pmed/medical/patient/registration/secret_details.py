"""Move what names a secret out of a patient's details, which all readers see, into notes."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import Conflict
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.resources import Resource, read_resource
from p2pmed.medical.patient.registration.given_records import read_record
from p2pmed.medical.record.access.open_details import note_text, open_secrets, without_secrets
from p2pmed.medical.record.access.record_batch import RecordBatch, must_be_short
from p2pmed.medical.record.access.record_category import record_sealer, with_chosen_category
from p2pmed.medical.record.drafts import record_drafts

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.patient.registration.context import RegistrationContext
    from p2pmed.medical.record.keys.keyring import KeyRing
    from p2pmed.medical.record.typed.resources import Demographics


async def moved_texts(who: Demographics | bytes, leave_open: Collection[str]) -> tuple[str, ...]:
    """The texts of a patient's details that move into restricted notes."""
    found = await open_secrets(who if isinstance(who, bytes) else who.to_fhir())
    return tuple(text for text in found if not any(e.startswith(text) for e in leave_open))


class SecretDetails:
    """``node.patients._secret_details``, for everything that writes a FHIR Patient."""

    def __init__(self, node: RegistrationContext) -> None:
        self._node = node

    async def split(
        self, who: Resource, patient: bytes, leave_open: Collection[str] = ()
    ) -> tuple[Resource, list[bytes]]:
        """A Patient without the details that name a secret, and notes that have those."""
        day = clinic_today(self._node).isoformat()
        raw, notes = await in_thread_if_large(
            len(who.raw), without_secrets, who.raw, patient, day, leave_open
        )
        for note in notes:
            must_be_short(note)
        return await read_record(raw) if notes else who, notes

    def first_notes(
        self, patient: bytes, notes: Sequence[bytes], ring: KeyRing, *, before: int
    ) -> list[Draft]:
        """The drafts of a new patient's notes, to follow her registration in its submission."""
        drafts = list[Draft]()
        for note in map(read_resource, notes):
            sealed = record_sealer(self._node, patient, ring)(
                with_chosen_category(note, note.category)
            )
            drafts += record_drafts(sealed, patient, (), before=before + len(drafts))
        return drafts

    async def write_notes(self, patient: bytes, notes: Sequence[bytes]) -> Receipt | None:
        """Add a known patient's notes, all or none. Raises ``Denied`` without their keys.

        Another system sends the same details again and again, so a note is written only once.
        """
        if not notes:
            return None
        with reads_to("select"):
            items = await self._node.timelines.held_items(patient)
        known = {note_text(e.resource) for e in items if e.resource and e.kind == "Observation"}
        written = RecordBatch(self._node, patient)
        for note in (each for each in notes if note_text(each) not in known):
            written.add(note)
        return (await written.write())[-1] if written else None

    async def correct(
        self, patient: bytes, raw: bytes, *, reason: str = "corrected"
    ) -> Receipt | None:
        """``patients._correct`` by another system; ``None`` if notes have all that differs."""
        try:
            return await self._node.patients._correct(patient, raw, reason=reason)
        except Conflict as error:
            if error.code != "unchanged":
                raise
            return None
