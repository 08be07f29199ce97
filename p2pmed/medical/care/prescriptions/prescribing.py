"""``node.prescriptions``: written for a patient, printed, filled at any pharmacy, cancelled.

Rule of this file: who prescribes has the patient's record open, and so looks there for what speaks
against it. The pharmacy sees the prescription, with what was looked for and what could not be.
"""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from typing import TYPE_CHECKING, Annotated, Any, Final

import msgspec

from p2pmed.errors import ConfigError, Denied
from p2pmed.identity.persons import Signer
from p2pmed.kinds.fields import check_body
from p2pmed.kinds.roles import OVERSEERS
from p2pmed.medical.asked import Card, Facility, Patient, ReasonCode
from p2pmed.medical.care.prescriptions import words
from p2pmed.medical.care.prescriptions.answers import Ended, Issued, OnPaper, Published, Waiting
from p2pmed.medical.care.prescriptions.bodies import PrescriptionIssue
from p2pmed.medical.care.prescriptions.checks import Finding, Order
from p2pmed.medical.care.prescriptions.contents import (
    Prescribed,
    key_of,
    names_of,
    seal_contents,
    tell_key,
)
from p2pmed.medical.care.prescriptions.finding import Found, find_prescription, place_of
from p2pmed.medical.care.prescriptions.in_records import patient_of, prescriptions_of
from p2pmed.medical.care.prescriptions.packs import hand_out, take_back
from p2pmed.medical.care.prescriptions.precautions import accepted, agreed, allergic_to, precautions
from p2pmed.medical.care.prescriptions.privacy import own_words, secret_in
from p2pmed.medical.care.prescriptions.quantities import Unit, spelled, strength_of, unit_for
from p2pmed.medical.care.prescriptions.rows import Terms
from p2pmed.medical.care.prescriptions.service import Counter, Prescription
from p2pmed.medical.care.prescriptions.sheet import Sheet, fitted, number_of, print_sheet
from p2pmed.medical.care.prescriptions.showing import handed_of, line, shown, unfinished
from p2pmed.medical.care.prescriptions.table_file import SHEET, example, read_table, undefined
from p2pmed.medical.care.prescriptions.tables import substances
from p2pmed.medical.care.prescriptions.writing import Wanted, dose_of, terms_of
from p2pmed.medical.clinic_time import today
from p2pmed.medical.fhir.display.stored import describe_person
from p2pmed.medical.fhir.secrecy import hints_at, secret_of
from p2pmed.medical.finding import day_text
from p2pmed.medical.function import Says, act
from p2pmed.medical.record.access.medicine_names import (
    free_name,
    medicine_keys,
    sealing_key,
    with_card,
)
from p2pmed.medical.record.sealed import Place
from p2pmed.medical.sheet_tables import from_sheet
from p2pmed.mesh.membership import member
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.ports import Clinic

LINES_MAX: Final = 8
"""Of what could not be checked, on a prescription."""


class Prescriptions(Counter):
    """``node.prescriptions``: write, check, print, fill and cancel prescriptions."""

    def __init__(self, node: Clinic) -> None:
        super().__init__(node.desk)
        self._node = node

    @act(example='3f2a "Amoxicillin 250 mg" 2 --times 2 --days 5', words=words.issued)
    async def issue(
        self,
        patient: Patient,
        medicine: Annotated[str, Says(help="with its strength", limit=200)],
        dose: Annotated[str, Says(help="at one time: 2, 1/2, or 500 mg", limit=40)] = "",
        *,
        times: Annotated[int, Says(help="a day", limit=24)] = 1,
        days: Annotated[int, Says(help="for how long", limit=366)] = 0,
        every: Annotated[
            int, Says(help="1: daily; 2: every other day; 7: once a week", limit=366)
        ] = 1,
        quantity: Annotated[int, Says(help="where no dose says it", limit=1_000_000)] = 0,
        unit: Annotated[Unit | None, Says(help="what is counted")] = None,
        directions: Annotated[str, Says(help="how it is taken, in words", limit=200)] = "",
        repeats: Annotated[int, Says(help="further supplies", limit=12)] = 0,
        controlled: Annotated[bool, Says(help="a controlled medicine")] = False,
        pharmacy: Annotated[
            Facility | None, Says(help="the only one that may fill it: its place, or a name")
        ] = None,
        fixed: Annotated[bool, Says(help="no other maker's may be given")] = False,
        phone: Annotated[str, Says(help="of this clinic, for questions", limit=40)] = "",
        because: Annotated[
            str, Says(help="why it is right, whatever speaks against it", limit=120)
        ] = "",
        second: Annotated[
            Sequence[Signer],
            Says(name="person_files", form="people", help="who agrees, if it is grave", items=1),
        ] = (),
        card: Card | None = None,
    ) -> Issued:
        """Prescribe a medicine.

        Every member sees how much was prescribed, and not of what or for whom. The patient's record
        has it, and so has the pharmacy that is named, or shown its sheet. Raises ``Denied`` if no
        key for the patient's medicines is here: the card opens them.
        """
        if card is not None and card.patient != patient:
            raise ConfigError("that card is another patient's")
        wanted = Wanted(
            medicine=" ".join(medicine.split()),
            unit=unit_for(medicine, dose.strip(), unit),
            dose=dose.strip(),
            times=times,
            every=every,
            days=days,
            quantity=quantity,
            repeats=repeats,
            controlled=controlled,
            pharmacy=pharmacy or "",
            directions=directions.strip(),
            fixed=fixed,
            phone=phone.strip(),
        )
        units = dose_of(wanted)
        terms = terms_of(wanted, units, self._desk.days.this_day())
        with with_card(self._node, card), self._node.reads.unnamed():
            prescribed, unchecked = await self._checked(patient, wanted, units, because, second)
            return replace(await self._issue(patient, terms, prescribed), unchecked=unchecked)

    async def _checked(
        self,
        patient: bytes,
        wanted: Wanted,
        dose: Fraction | None,
        because: str,
        second: Sequence[Signer],
    ) -> tuple[Prescribed, tuple[str, ...]]:
        """What is prescribed, with what the pharmacy may know of the checks; and all that could not
        be checked, for the prescriber.
        """
        if wanted.pharmacy and not self._desk.readers_at(wanted.pharmacy):
            raise ConfigError(
                f"pharmacy: nobody who hands out medicines is known at {wanted.pharmacy!r}",
                hint="leave it out, and any pharmacy may fill it",
            )
        prescribed = await self._prescribed(patient, wanted, spelled(dose) if dose else "")
        strength = strength_of(wanted.medicine)
        one = strength.in_one(wanted.unit) if strength else None
        daily = dose * wanted.times * one if dose and one else None
        order = Order(medicine=wanted.medicine, daily=daily)
        whole, checked = await precautions(self._node, patient, order)
        accepted(whole, because, second)  # the prescriber answers for closed findings too
        against = accepted(checked, because, second)
        said = (prescribed.patient, prescribed.birth, wanted.medicine, *against)
        on_sheet = msgspec.structs.replace(
            prescribed,
            checked=checked.checked,
            unchecked=_fitting(checked.unchecked),
            accepted=against[:8],
            agreed=agreed(self._node, second if against else (), said),
        )
        return on_sheet, _fitting(whole.unchecked)

    async def _prescribed(self, patient: bytes, wanted: Wanted, dose: str) -> Prescribed:
        raw = await self._node.people.known(patient)
        if raw is None:
            raise Denied(
                "who this patient is is closed to this device", hint="scan the card (--card)"
            )
        person = describe_person(raw, today(self._node).isoformat())
        if person["died"]:
            raise ConfigError("this patient has died", hint="if not, correct the record first")
        telecom = msgspec.json.decode(raw).get("telecom") or ()
        phones = [each["value"] for each in telecom if each.get("system") == "phone"]
        return Prescribed(
            patient=person["name"][:200],
            birth=person["birth_date"],
            reach=", ".join(phones)[:200],
            medicine=wanted.medicine,
            unit=wanted.unit,
            dose=dose,
            times=wanted.times,
            every=wanted.every,
            directions=wanted.directions,
            fixed=wanted.fixed,
            prescriber=self._desk.staff().get(self._node.sessions.actor, ""),
            clinic=self._name,
            phone=wanted.phone,
            checked=(),
            unchecked=(),
            accepted=(),
            agreed=(),
        )

    async def _issue(self, patient: bytes, terms: Terms, prescribed: Prescribed) -> Issued:
        medicines = next(iter(medicine_keys(self._node, patient)), None)
        if medicines is None:
            raise Denied(
                "the patient's medicines are closed to this device", hint="scan the card (--card)"
            )
        check_body(prescribed)
        desk, name = self._desk, free_name(self._node, medicines, patient, names_of)
        needed = secret_of(own_words(prescribed)) is not None
        closing = sealing_key(self._node, patient, secret_in(prescribed), needed=needed)
        key = key_of(closing or medicines, name)
        sheet = Sheet(
            version=1,
            network=desk.network,
            prescription=bytes(32),
            name=name,
            key=key,
            terms=terms,
            prescribed=prescribed,
        )
        sheet = fitted(sheet)
        readers = [self._node.consent.own_key(), *desk.readers_at(place_of(desk))]
        readers += desk.readers_at(terms.pharmacy) if terms.pharmacy else []
        place = Place(network=desk.network, patient=name, author=desk.key)
        body = PrescriptionIssue(
            terms=terms,
            told=tell_key(key, readers, network=desk.network, name=name),
            sealed=seal_contents(prescribed, key=key, place=place, entropy=desk.entropy),
        )
        receipt = await self._write(name, body)
        return Issued(
            receipt=receipt,
            number=number_of(receipt.id),
            medicine=prescribed.medicine,
            quantity=prescribed.unit.many(terms.quantity),
            supplies=terms.supplies,
            until=day_text(terms.until),
            checked=prescribed.checked,
            unchecked=prescribed.unchecked,
            accepted=prescribed.accepted,
            closed=closing is not None,
            left_open=closing is None and hints_at(prescribed.medicine) is not None,
            code=self._code(msgspec.structs.replace(sheet, prescription=receipt.id)),
        )

    def _code(self, sheet: Sheet) -> str:
        return print_sheet(fitted(sheet), seed=self._node.keys.signing_seed, signer=self._desk.key)

    @act(example="3f2a91c7", words=words.printed)
    def sheet(self, prescription: Prescription) -> OnPaper:
        """What the patient takes to a pharmacy: the words, and a code that holds them, signed."""
        found = find_prescription(self._desk, prescription)
        if found.key is None or found.prescribed is None:
            raise Denied("what is prescribed is closed to this place", hint="ask the prescriber")
        sheet = Sheet(
            version=1,
            network=self._desk.network,
            prescription=found.id,
            name=found.name,
            key=found.key,
            terms=found.terms,
            prescribed=found.prescribed,
        )
        read_there = shown(self._desk, found, at=found.terms.pharmacy)
        return OnPaper(number=number_of(found.id), code=self._code(sheet), shown=read_there)

    @act(example="3f2a91c7 typing-error", words=words.ended, does="Cancel the prescription")
    async def cancel(self, prescription: Prescription, reason: ReasonCode) -> Ended:
        """Cancel a prescription. Only the place that prescribed it may."""
        return await self._end(find_prescription(self._desk, prescription), reason, cancelled=True)

    @act(name="list", words=words.listed)
    def unfinished(
        self,
        *,
        patient: Annotated[
            Patient | None, Says(help="all of this patient's, finished ones too")
        ] = None,
        card: Card | None = None,
    ) -> Waiting:
        """Prescriptions that this place wrote, prepares or alone may fill."""
        if patient is None:
            return unfinished(self._desk)
        with with_card(self._node, card):
            found = prescriptions_of(self._node, patient)
        return Waiting(prescriptions=tuple(line(self._desk, each) for each in found))

    @act(name="facts", example="medicines.json", words=words.published)
    async def publish(
        self,
        table: Annotated[
            dict[str, Any] | None,
            Says(
                form="json",
                sheet=True,
                help="a table of medicines; without one, the example for practice",
            ),
        ] = None,
    ) -> Published:
        """Publish what prescriptions are checked against: allergies, doses, interactions.

        An authority, a county or a regulator does that, and answers for it. p2pmed has no table of
        its own but an example, which a network for practice takes and no other.
        """
        me = member(self._desk.state(), self._desk.key)
        if me is not None and OVERSEERS.isdisjoint(me.roles):
            raise ConfigError(
                "only an authority, a county or a regulator publishes a table of medicines",
                hint="for practice, do it at the county's site: `p2pmed practice county`",
            )
        if table is None and not self._node.is_practice:
            raise ConfigError(
                "table: a file is needed; the example is for practice networks",
                hint="whoever answers for medicines here writes or confirms it",
            )
        known = substances(self._desk.state())
        rows, left_out = from_sheet(table if table is not None else example(), SHEET)
        body = read_table(rows, known)
        unconfirmed = sum(not each.confirmed_by for each in body.substances)
        return Published(
            receipt=await self._desk.submit(body),
            substances=len(body.substances),
            unconfirmed=unconfirmed,
            undefined=undefined(body, known),
            left_out=left_out,
        )

    def patient_named(self, name: bytes) -> dict[str, str]:
        """To whom this place gave what was prescribed under ``name``; empty if that is closed."""
        for entry in self._node.desk.logs.about(name):
            if handed := handed_of(self._desk, entry.id):
                told = {"name": handed.patient, "birth_date": handed.birth}
                return {**told, "phone": handed.reach}
        return {}

    async def _allergies(self, found: Found, medicine: str) -> tuple[Finding, ...] | None:
        patient = await patient_of(self._node, found)
        return None if patient is None else await allergic_to(self._node, patient, medicine)

    async def _hand_out(
        self, found: Found, scans: tuple[str, ...], quantity: int
    ) -> tuple[str, ...]:
        return await hand_out(self._node, found, scans, quantity)

    async def _take_back(self, found: Found, given: bytes) -> None:
        await take_back(self._node, found, given)


def _fitting(unchecked: Sequence[str]) -> tuple[str, ...]:
    """As many lines as a prescription holds, and how many more there are."""
    most = LINES_MAX if len(unchecked) <= LINES_MAX else LINES_MAX - 1
    more = [f"{len(unchecked) - most} more: ask the prescriber"] if unchecked[most:] else []
    return tuple(line[:200] for line in (*unchecked[:most], *more))
