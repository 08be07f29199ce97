"""The half of ``node.vaccines`` that reads one record: its card, on paper too, and reactions."""

from __future__ import annotations

from typing import Annotated, Final

from p2pmed.errors import ConfigError, Denied
from p2pmed.medical.asked import Patient, Record
from p2pmed.medical.care.certificates.answers import Issued
from p2pmed.medical.care.certificates.papers import vaccination_card
from p2pmed.medical.care.certificates.words import issued
from p2pmed.medical.care.vaccines import words
from p2pmed.medical.care.vaccines.answers import Reported, VaccineCard
from p2pmed.medical.care.vaccines.doses import Child, Dose, given_in
from p2pmed.medical.care.vaccines.engine import Verdict
from p2pmed.medical.care.vaccines.events import Reaction, SeriousReaction
from p2pmed.medical.care.vaccines.lists import On, VaccineLists
from p2pmed.medical.care.vaccines.products import line_for, product_in
from p2pmed.medical.care.vaccines.schedule import Vaccine
from p2pmed.medical.care.vaccines.showing import card_of
from p2pmed.medical.care.vaccines.vials import vial_number
from p2pmed.medical.clinic_time import today
from p2pmed.medical.columns import when
from p2pmed.medical.function import Says, act
from p2pmed.medical.record.calendars import EPOCH
from p2pmed.medical.record.typed_fields import fhir_json, reference

RECORD: Final = "urn:p2pmed:record"


class VaccineRecords(VaccineLists):
    """One person's vaccinations."""

    @act(example="3f2a", words=words.card, reads=True)
    async def show(self, patient: Patient, *, on: On = None) -> VaccineCard:
        """Doses that somebody got, and what is next."""
        return card_of(self.schedule, await self._child(patient), self._day(on))

    @act(example="77c0 'high fever, seizure' --serious hospital", words=words.reported)
    async def reaction(
        self,
        dose: Record,
        symptoms: Annotated[str, Says(help="what happened, in words", limit=400)],
        *,
        serious: Annotated[SeriousReaction | None, Says(help="a strong fever alone is not")] = None,
        began: Annotated[str, Says(help="when the first symptom began", limit=80)] = "",
        diluent: Annotated[str, Says(help="lot of the diluent", limit=80)] = "",
    ) -> Reported:
        """Report that somebody fell ill after a dose.

        The county is told at once if it is serious, and nothing of the lot is given here until it
        was investigated. The record has it too.
        """
        child, given = await self._dose(dose)
        vaccine, day = self._vaccine_of(given), given.day or today(self._node)
        vials = {vial_number(vial): row for vial, row in self.all_vials()}
        opened = vials.get(given.vial)
        number = await self.number_of(child.patient, dose, given.series) or given.number
        told = Reaction(
            vaccine=self._name_of(given),
            lot=given.lot,
            diluent=diluent.strip(),
            dose=str(number or ""),
            vial=given.vial,
            opened=when(opened.vial.at) if opened else "",
            given=day.isoformat(),
            by=given.by,
            began=began.strip(),
            symptoms=symptoms.strip(),
            person=" ".join(
                filter(None, (f"born {child.birth_date}" if child.birth else "", child.gender))
            ),
            contact=self._place(),
        )
        await self._node.patients.add(
            _adverse(child.patient, told, dose, serious), patient=child.patient
        )
        day_number = (day - EPOCH).days
        receipt = await self.report(
            told, vaccine.code, day_number, serious.value if serious else ""
        )
        return Reported(receipt=receipt, held=given.lot if serious else "", county=self.overseer())

    @act(example="3f2a", words=issued)
    async def paper(self, patient: Patient) -> Issued:
        """Print a vaccination card that anybody can check without a network."""
        child = await self._child(patient)
        doses = [
            (self._name_of(each), each.day.isoformat())
            for each in given_in(child.doses)
            if each.day is not None
        ]
        day = (today(self._node) - EPOCH).days
        return await self._node.certificates.issue(patient, day, vaccination_card(doses, day))

    # --- how --------------------------------------------------------------------------------

    async def _child(self, patient: bytes) -> Child:
        child = await self.book.child(patient)
        if child is None:
            raise Denied("who this patient is is closed to this device", hint="scan the card")
        return child

    async def _dose(self, record: bytes) -> tuple[Child, Dose]:
        """A dose that stands, and whose it is. Raises ``ConfigError``."""
        if entry := self._node.find(record):
            child = await self._child(entry.envelope.subject)
            for dose in child.doses:
                if dose.record == record:
                    return child, dose
        raise ConfigError("that record is no dose that stands", hint="`p2pmed vaccines show`")

    def _staff(self) -> str:
        return self._desk.staff().get(self._node.sessions.actor, "")

    def _place(self) -> str:
        return self._desk.describe(self._desk.key).name or ""

    def _vaccine_of(self, dose: Dose) -> Vaccine:
        """The line of the card on which a dose stands. Raises ``ConfigError``."""
        line = line_for(self.schedule, dose.products)
        if line is None:
            hint = "say which one it was"
            raise ConfigError("vaccine: it is in no line of the schedule", hint=hint)
        return line

    def _name_of(self, dose: Dose) -> str:
        line = line_for(self.schedule, dose.products)
        return product_in(line, dose).name if line else dose.name

    async def number_of(self, patient: bytes, record: bytes, series: str) -> int | None:
        """Which dose of ``series`` a record is by all that is known now; 0 if it does not count,
        ``None`` if that is no line of the schedule.
        """
        for line in (await self.show(patient)).lines:
            for dose in line.doses if line.vaccine == series else ():
                if dose.record == record:
                    return (dose.number or 0) if dose.verdict is Verdict.VALID else 0
        return None


def _adverse(patient: bytes, told: Reaction, dose: bytes, serious: SeriousReaction | None) -> bytes:
    """The event as FHIR, for the patient's record."""
    lot = f", lot {told.lot}" if told.lot else ""
    cause = {"system": RECORD, "value": dose.hex()}
    return fhir_json(
        resourceType="AdverseEvent",
        actuality="actual",
        event={"text": f"{told.symptoms} (after {told.vaccine}{lot})"},
        subject=reference(patient),
        date=told.given,
        seriousness={"text": serious.value.replace("-", " ") if serious else "not serious"},
        suspectEntity=[{"instance": {"type": "Immunization", "identifier": cause}}],
    )
