"""``node.vaccines``: doses given, not given, and put right.

Rule of this file: a dose is a record of its patient, and no other transaction leads from one to the
other. What speaks against a dose is asked first; with a reason it is recorded.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import date
from typing import Annotated, TypeAlias

from p2pmed.aio.receipts import Receipt
from p2pmed.errors import ConfigError
from p2pmed.medical.asked import Day, Patient, Record
from p2pmed.medical.care.vaccines import words
from p2pmed.medical.care.vaccines.answers import OpenVial, Vaccinated
from p2pmed.medical.care.vaccines.doses import (
    Child,
    Dose,
    NotVaccinated,
    VaccineSite,
    dose_of,
)
from p2pmed.medical.care.vaccines.doubts import CheckFirst, against, against_in_pregnancy, judged
from p2pmed.medical.care.vaccines.engine import standings
from p2pmed.medical.care.vaccines.lists import On
from p2pmed.medical.care.vaccines.products import Product, product_in
from p2pmed.medical.care.vaccines.records import VaccineRecords
from p2pmed.medical.care.vaccines.schedule import Vaccine
from p2pmed.medical.care.visits.before import local_time
from p2pmed.medical.clinic_time import doubts_of_today, today
from p2pmed.medical.function import Says, act
from p2pmed.medical.patient.chart import Pregnancy, age_of, could_bear
from p2pmed.medical.record.calendars import EPOCH
from p2pmed.medical.record.typed import Immunization
from p2pmed.values import replace

VaccineName: TypeAlias = Annotated[str, Says(help="its code or name: penta", limit=80)]
LotText: TypeAlias = Annotated[str, Says(help="as the vial shows it", limit=20)]
Because: TypeAlias = Annotated[
    str, Says(help="why it was given, whatever speaks against it", limit=200)
]


class Vaccines(VaccineRecords):
    """``node.vaccines``: record doses, list who is due, and keep track of vials."""

    @act(example="3f2a penta --lot L42 --site left-thigh", words=words.gave)
    async def give(
        self,
        patient: Patient,
        vaccine: VaccineName,
        *,
        vial: Annotated[str, Says(help="its number, if several are open", limit=64)] = "",
        lot: LotText = "",
        site: VaccineSite | None = None,
        on: On = None,
        because: Because = "",
    ) -> Vaccinated:
        """Record a dose that was given here; its lot is that of the open vial.

        Raises ``CheckFirst`` where something speaks against it and no reason was given.
        """
        product, child, day = self.product(vaccine), await self._child(patient), self._day(on)
        found = product.line
        # The open vial of a line is not that of another product.
        of_vial = product.is_usual or vial or lot
        source = await self._vial(found, vial, lot, day) if of_vial else None
        item, used = (source.item, source.lot) if source else (found.code, lot.strip())
        doubts = (
            *against(self.schedule, product, child, day),
            *(doubts_of_today(self._node) if day == today(self._node) else ()),
            *await self._in_pregnancy(product, child, day),
            *_worn(source),
            *(self.lot_doubts(item, used, (day - EPOCH).days) if used else ()),
        )
        if doubts and not because.strip():
            raise CheckFirst(doubts)
        dose, _ = judged(self.schedule, product, child, day)
        note = " ".join((*doubts, because.strip())) if doubts else because.strip()
        made = self._made(patient, product, day, lot=lot, site=site, note=note)
        if source is not None:
            made = replace(made, lot=source.lot, vial=source.vial)
        if dose is not None:
            made = replace(made, dose=dose.dose or None, series=found.code)
        left = max(0, source.left - 1) if source else None
        receipt = await self._node.patients.add(made)
        return self._told(receipt, made, product, child, doubts=doubts, left=left)

    @act(example="3f2a penta 2026-03-26 --source 'card seen'", words=words.gave)
    async def elsewhere(
        self,
        patient: Patient,
        vaccine: VaccineName,
        on: Day,
        *,
        source: Annotated[str, Says(help="what says so", limit=80)] = "card seen",
        lot: LotText = "",
        place: Annotated[str, Says(help="where it was given", limit=80)] = "",
    ) -> Vaccinated:
        """Record a dose that another place gave."""
        found, child, day = self.product(vaccine), await self._child(patient), self._day(on)
        if child.born is not None and day < child.born[0]:
            raise ConfigError("on: that is before the birth", hint="compare the two dates")
        made = Immunization(
            patient=patient,
            vaccine=found.coding,
            occurred=day.isoformat(),
            lot=lot,
            place=place,
            source=source.strip() or "card seen",
        )
        return self._told(await self._node.patients.add(made), made, found, child)

    @act(example="3f2a penta ill")
    async def skip(
        self, patient: Patient, vaccine: VaccineName, reason: NotVaccinated, *, on: On = None
    ) -> Receipt:
        """Record that a dose was not given, and why."""
        found, day = self.product(vaccine), self._day(on)
        made = self._made(patient, found, day)
        return await self._node.patients.add(replace(made, not_given=reason.value))

    @act(example="77c0 --lot L43", words=words.gave)
    async def correct(
        self,
        record: Record,
        *,
        vaccine: Annotated[str, Says(help="if it was another one", limit=80)] = "",
        lot: LotText = "",
        on: On = None,
        given: Annotated[bool, Says(help="it was given after all")] = False,
        not_given: Annotated[NotVaccinated | None, Says(help="it was not given after all")] = None,
    ) -> Vaccinated:
        """Put a dose right; what was there stays readable."""
        entry = self._node.find(record)
        child = await self._child(entry.envelope.subject) if entry else None
        before = (
            next((each for each in child.doses if each.record == record), None) if child else None
        )
        if child is None or before is None:
            raise ConfigError("that record is no dose that stands", hint="`p2pmed vaccines show`")
        found = self.product(vaccine) if vaccine else product_in(self._vaccine_of(before), before)
        day = self._day(on) if on is not None else before.day or today(self._node)
        others = replace(child, doses=tuple(each for each in child.doses if each is not before))
        dose, _ = judged(self.schedule, found, others, day)
        not_so = not_given.value if not_given else "" if given else before.not_given
        vial = before.vial if lot in ("", before.lot) else ""
        made = Immunization(
            patient=child.patient,
            vaccine=found.coding,
            occurred=day.isoformat(),
            lot=lot or before.lot,
            dose=dose.dose if dose and dose.dose and not not_so else None,
            series=found.line.code if dose and not not_so else "",
            site=before.site,
            by=before.by or self._staff(),
            place=before.place or self._place(),
            vial=vial,
            source=before.source,
            not_given=not_so,
            note=before.note,
        )
        receipt = await self._node.patients.amend(record, made, reason="dose-corrected")
        drawn = bool(vial and not not_so) - bool(before.vial and not before.not_given)
        if drawn:
            await self.recount(before.vial, drawn)
        after = dose_of(made.to_fhir(), record=record, by_device=before.by_device, told=0)
        if after is not None and _single(after) != _single(before):
            await self._rebook(before, -1)
            await self._rebook(after, 1)
        return self._told(receipt, made, found, others)

    @act(example="77c0")
    async def undo(self, dose: Record) -> Receipt:
        """Take back a dose that was recorded by mistake, as of the wrong child."""
        _, before = await self._dose(dose)
        receipt = await self._node.patients.retract(dose, reason="typing-error")
        if before.vial and not before.not_given:
            await self.recount(before.vial, -1)
        await self._rebook(before, -1)
        return receipt

    async def _rebook(self, dose: Dose, change: int) -> None:
        single = _single(dose)
        if single is not None and self._node.visits.agenda.is_ours(dose.by_device):
            lot, day = single
            await self.rebook(self._vaccine_of(dose).code, lot, (day - EPOCH).days, change)

    # --- how --------------------------------------------------------------------------------

    async def _in_pregnancy(self, product: Product, child: Child, day: date) -> Sequence[str]:
        """What the chart says against a live vaccine today, if the patient could be pregnant."""
        if not product.is_live or day != today(self._node):
            return ()
        if not could_bear(child.gender, age_of(child.birth_date, day)):
            return ()
        chart = await self._node.charts.show(child.patient)
        return tuple(against_in_pregnancy(product, Pregnancy(state=chart.pregnancy.state)))

    async def _vial(self, vaccine: Vaccine, number: str, lot: str, day: date) -> OpenVial | None:
        """The open vial that a dose came out of: the one that is named, or the only one here."""
        if day != today(self._node) and not number:
            return None
        fitting = [
            each
            for each in (await self.vials()).vials
            if (known := self.vaccine_in(each.item)) and known.code == vaccine.code
        ]
        if number:
            wanted = number.strip().casefold()
            fitting = [each for each in fitting if each.vial.startswith(wanted)]
            if len(fitting) != 1:
                raise ConfigError(
                    f"vial: no open vial of {vaccine.name} has that number",
                    hint="`p2pmed vaccines vials`, or say the lot",
                )
        elif lot:
            fitting = [each for each in fitting if each.lot == lot.strip()]
        usable = [each for each in fitting if each.left and not each.over] or fitting
        mine = [each for each in usable if each.mine] or usable
        if len({each.lot for each in mine}) > 1:
            told = ", ".join(f"{each.vial} (lot {each.lot})" for each in mine)
            raise ConfigError(f"vial: which one? Open are {told}")
        return mine[0] if mine else None

    def _made(
        self,
        patient: bytes,
        product: Product,
        day: date,
        *,
        lot: str = "",
        site: VaccineSite | None = None,
        note: str = "",
    ) -> Immunization:
        now = local_time(self._node.desk.now_ms())
        return Immunization(
            patient=patient,
            vaccine=product.coding,
            occurred=now if now.startswith(day.isoformat()) else day.isoformat(),
            lot=lot.strip(),
            site=site.value if site else "",
            by=self._staff(),
            place=self._place(),
            note=note,
        )

    def _told(
        self,
        receipt: Receipt,
        made: Immunization,
        product: Product,
        child: Child,
        *,
        doubts: tuple[str, ...] = (),
        left: int | None = None,
    ) -> Vaccinated:
        """What was recorded, judged beside the other doses of ``child``."""
        new = dose_of(made.to_fhir(), record=receipt.id, by_device=self._desk.key, told=0)
        assert new is not None
        after = replace(child, doses=(*child.doses, new))
        mine, following = None, None
        if child.birth is not None:
            day = max(new.day or today(self._node), today(self._node))
            for each in standings(self.schedule, child.birth, after.shots, day):
                if each.vaccine.code == product.line.code:
                    own = [one for one in each.judged if one.shot.record == receipt.id]
                    mine, following = next(iter(own), None), each.next
        return Vaccinated(
            receipt=receipt,
            name=product.name,
            dose=mine.dose if mine else None,
            verdict=mine.verdict if mine else None,
            dose_verdict=mine.verdict if mine else None,
            lot=made.lot,
            following=following.due.isoformat() if following else "",
            doubts=doubts,
            left=left,
            not_given=made.not_given,
        )


def _worn(vial: OpenVial | None) -> Iterator[str]:
    """What speaks against a dose out of an open vial."""
    if vial is not None and vial.over:
        yield f"Vial {vial.vial} was to be used until {vial.until}."
    if vial is not None and not vial.left:
        yield f"All {vial.doses} doses of vial {vial.vial} are recorded already."


def _single(dose: Dose) -> tuple[str, date] | None:
    """Lot and day of a dose that was given here, and out of no open vial."""
    given = dose.lot and dose.day and not (dose.vial or dose.source or dose.not_given)
    return (dose.lot, dose.day) if given and dose.day else None
