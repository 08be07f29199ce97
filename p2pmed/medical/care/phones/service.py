"""``node.phones``: a day's list for a phone, and the visits that it brings back.

Rule of this file: what a phone brought stays until it is in the records, or a person has said that
it belongs in none. Whatever is unclear is asked, beside what is known, and the rest is saved.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.aio.write_locks import WorkLock
from p2pmed.errors import Invalid, Locked
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.function import Says, act
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import ALL_STAFF, CARE
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.sealing import pad
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.care.phones import formatters
from p2pmed.medical.care.phones.answers import (
    CameBack,
    LentList,
    PhoneList,
    PhoneLists,
    SavedVisit,
    WaitingVisit,
)
from p2pmed.medical.care.phones.lists import (
    RIGHTS,
    Carried,
    Lent,
    PhoneRows,
    Rights,
    Secrets,
    State,
    Step,
)
from p2pmed.medical.care.phones.phone_payloads import (
    CarriedList,
    CarriedPerson,
    keys_of,
    new_code,
    new_secret,
    public_of,
    seal_list,
)
from p2pmed.medical.care.phones.visits import PhoneVisits, Saved
from p2pmed.medical.care.vaccines import Stand
from p2pmed.medical.care.visits import (
    Recorded,
    asked_first,
    offered,
    signs_for,
    usual_clinic_values,
)
from p2pmed.medical.fhir.display.values import data_text
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.record.access.ended_access import has_access_ended
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.reads import BY_PHONE, CARRIER_DOMAIN
from p2pmed.medical.record.searches import SEARCHES, AuditSearch
from p2pmed.values import Moment, replace
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.care.phones.context import PhonesContext
    from p2pmed.medical.context import Records


DOMAIN: Final = "list on a phone"
HOUR_MS: Final = 3_600_000
HOURS: Final = 14
CHILD_MONTHS: Final = 18 * 12
PEOPLE_MAX: Final = 100
PIN_DIGITS_MIN: Final = 4


ListId: TypeAlias = Annotated[str, Says(help="the list's reference number", limit=64)]
VisitId: TypeAlias = Annotated[str, Says(help="the visit's reference number", limit=64)]


class Phones:
    """``node.phones``: lend a day's list to a phone, and save the visits it brings back."""

    def __init__(self, node: PhonesContext) -> None:
        self._node = node
        self.rows = PhoneRows(node)
        self._visits = PhoneVisits(node, self.rows)
        self._saving = WorkLock()

    # --- a list leaves ----------------------------------------------------------------------

    @act(
        CARE, example="3f2a 77c0 --by 'Ma Aye'", words=formatters.lent, does="Make", reads_to="list"
    )
    async def lend(
        self,
        patients: Annotated[OneOrMore[Patient], Says(items=PEOPLE_MAX)] = (),
        *,
        pin: Annotated[
            str, Says(form="secret", help="the PIN to type on the phone: 4 digits or more")
        ],
        by: Annotated[
            str,
            Says(
                help="who carries the phone; if empty, the person who is signed in", seen_by="here"
            ),
        ] = "",
        hours: Annotated[int, Says(help="how long the list stays valid", limit=72)] = HOURS,
    ) -> LentList:
        """Make a day's list of patients for a phone.

        Without named patients, the list holds those who are expected today or missed a visit.
        """
        if not (pin.isdecimal() and len(pin) >= PIN_DIGITS_MIN):
            raise Invalid.of("pin", "four digits or more are needed", hint="six digits are safer")
        await self._node.sessions._device_staff.judge_secret(pin, is_pin=True, field="pin")
        node, entropy = self._node, self._node.desk.entropy
        carrier = carrier_of(node, by)
        chosen = list(dict.fromkeys(patients or [who for who, _ in await self.round()]))
        if not chosen or not hours:
            raise Invalid(
                "this list would be empty",
                hint="choose patients, and how many hours the list stays valid",
            )
        now = node.desk.now_ms()
        made = Secrets(
            key=new_secret(entropy),
            token=entropy.token(16).hex(),
            by=by or node.sessions.name,
            people=tuple(chosen),
        )
        carried = CarriedList(
            token=made.token,
            key=public_of(made.key).hex(),
            until_ms=now + hours * HOUR_MS,
            people=tuple([await self._carried(patient) for patient in chosen]),
            other=_anybody(),
        )
        code = new_code(entropy)
        name, key = await asyncio.to_thread(keys_of, pin, code)
        lent = Lent(
            made_ms=now,
            until_ms=carried.until_ms,
            state=State.OFFERED,
            since_ms=now,
            secrets=ReaderEnvelope(DOMAIN, (node.network, name)).wrap(
                node.keys.box_public, codec.encode(made)
            ),
            sealed=seal_list(carried, key, entropy),
        )
        rights = rights_for(node, carrier, made.by, zip(chosen, carried.people, strict=True))
        await self.rows.keep(name, lent, rights)
        shown = f"{code[:5]}-{code[5:]}"
        return LentList(list=name, code=shown, until=Moment(lent.until_ms), count=len(chosen))

    async def round(self) -> Sequence[tuple[bytes, str]]:
        """The patients for a round of home visits: who is expected today or missed a visit, and
        why.
        """
        node = self._node
        with reads_to("select"):
            day = await node.visits.today(limit=PEOPLE_MAX)
        late = {each.patient: each.text for each in day.missed}
        expected = node.visits._agenda.expected(node.desk.days.this_day())
        people = await node.visits._people(expected)
        await node.visits._people(late)
        await node.reader.reading(lines=((who, Category.GENERAL) for who in (*people, *late)))
        return [*({who: expected[who] for who in people} | late).items()][:PEOPLE_MAX]

    async def _carried(self, patient: bytes) -> CarriedPerson:
        """What the round needs to know of somebody."""
        node = self._node
        opened = await node.charts._open(patient)
        # A closed illness stays at the clinic.
        kept = (e for e in opened.items if e.kind != "Condition" or not e.is_restricted)
        chart = await node.charts._build(replace(opened, items=tuple(kept)))
        before = await node.visits._known_before(patient, (), chart=chart)
        known = parse_json(await self._node.people.details(patient) or b"{}", "Patient")
        planned = [each for each in before.planned_for if each]
        return CarriedPerson(
            name=before.name,
            names=before.names,
            gender=before.gender,
            birth_date=before.birth_date,
            address=data_text(known.get("address")),
            phone=before.phone,
            why=", ".join(planned) or before.arrived,
            allergies=before.allergies,
            problems=before.problems,
            medicines=before.medicines,
            vaccines=await self._due(patient, before.months),
            measured=tuple(f"{m.label} {m.text}, {m.day}" for m in before.measured),
            danger=before.danger,
            fields=before.fields,
            usual=_usual(before.months),
            signs={words: level.value for words, level in before.signs.items()},
            days=before.days,
            offers=before.offers,
        )

    async def _due(self, patient: bytes, months: int | None) -> tuple[str, ...]:
        """Vaccines that a child may get today."""
        if months is None or months >= CHILD_MONTHS:
            return ()
        lines = (await self._node.vaccines.show(patient)).lines
        return tuple(each.name for each in lines if each.stand in (Stand.DUE, Stand.LATE))

    # --- lists on phones --------------------------------------------------------------------

    @act(ALL_STAFF, words=formatters.listed)
    def lists(self) -> PhoneLists:
        """Show the patient lists that are on phones for home visits, or were in recent days."""
        now = self._node.desk.now_ms()
        found = []
        for name, lent in self.rows.lists():
            secrets = self._secrets(name)
            over = lent.until_ms < now and lent.state < State.BACK
            state = State.ENDED if self._has_lost_right(name) else lent.state
            found.append(
                PhoneList(
                    list=name,
                    by=secrets.by if secrets else "",
                    count=len(secrets.people) if secrets else 0,
                    made=Moment(lent.made_ms),
                    until=Moment(lent.until_ms),
                    state="over" if over else state.name.lower(),
                )
            )
        return PhoneLists(tuple(sorted(found, key=lambda each: -each.made)))

    @act(CARE, example="3f2a", words=formatters.listed, does="Stop")
    async def end(self, which: ListId) -> PhoneLists:
        """Cancel a lost phone's list; it is deleted when that phone next connects."""
        names = (name for name, _ in self.rows.lists())
        name = find_by_id_prefix(names, which, "list", "see `p2pmed phone lists`")
        await self.rows.move(name, State.ENDED)
        return self.lists()

    # --- what came back ---------------------------------------------------------------------

    @act(CARE, words=formatters.came, reads_to="list")
    async def waiting(self) -> CameBack:
        """List visits received from phones that are not in any patient's record yet."""
        return CameBack(waiting=tuple(await self._waiting()))

    @act(CARE, words=formatters.came, does="Save", reads_to="list")
    async def save(self) -> CameBack:
        """Save visits from phones in the patients' records; unclear ones wait for your answer."""
        saved = await self.bring_in()
        return CameBack(
            saved=tuple(_saved(*each) for each in saved), waiting=tuple(await self._waiting())
        )

    async def bring_in(self) -> list[Saved]:
        """Save the visits that were recorded on phones; returns the patient, name and visit of
        each.
        """
        async with self._saving:
            saved = []
            for carried in self._came():
                secrets = self._secrets(carried.list)
                found = await self._visits.save(carried, secrets)
                saved += [found] if found else []
            return saved

    @act(CARE, example="77c0 --patient 3f2a", words=formatters.came, does="Save", reads_to="list")
    async def settle(
        self,
        visit: VisitId,
        *,
        patient: Annotated[Patient | None, Says(help="the patient who was visited")] = None,
        sure: Annotated[
            bool, Says(help="save the visit as it is, such as for a new patient")
        ] = False,
        drop: Annotated[bool, Says(help="discard it: it is not about any patient")] = False,
    ) -> CameBack:
        """Answer a question about a visit received from a phone."""
        if (patient is not None) + sure + drop != 1:
            raise Invalid(
                "choose exactly one of these",
                hint=(
                    "choose a patient (--patient), confirm the visit (--sure) or discard it "
                    "(--drop)"
                ),
            )
        async with self._saving:  # whoever answered before has settled it
            every = {each.visit: each for each in self._came()}
            carried = every[find_by_id_prefix(every, visit, "visit", "see `p2pmed phone waiting`")]
            if drop:
                await self._visits.drop(carried)
                found = None
            else:
                secrets = self._secrets(carried.list)
                found = await self._visits.save(carried, secrets, patient=patient, sure=True)
        return CameBack(
            saved=(_saved(*found),) if found else (), waiting=tuple(await self._waiting())
        )

    def count(self) -> int:
        """How many visits from phones are not saved yet."""
        return len(self._came())

    def _came(self) -> list[Carried]:
        waiting = [each for each in self.rows.visits() if each.step is not Step.SAVED]
        return sorted(waiting, key=lambda each: (each.came_ms, each.visit))

    async def _waiting(self) -> list[WaitingVisit]:
        return [await self._visits.told(each, self._secrets(each.list)) for each in self._came()]

    async def end_if_revoked(self, name: bytes) -> bool:
        """End a list if one of its patients was erased or has ended this clinic's access, or
        if its lender, its carrier or the token that made it has lost the right to it.

        Returns false if the list must not be handed out yet: somebody has revoked access since it
        was made, and the node is locked, so it cannot tell who is on it.
        """
        if self._has_lost_right(name):
            await self.rows.move(name, State.ENDED)
        try:
            with self._node.sessions.unattended():  # a phone asks, and no staff member
                secrets = self._secrets(name) if self.rows.holds(name) else None
        except Locked:
            return not self.rows.is_in_doubt(name)
        if secrets and any(has_access_ended(self._node.desk, each) for each in secrets.people):
            await self.rows.move(name, State.ENDED)
        return True

    async def audit_taking(self, name: bytes) -> None:
        """Audit that a list's carrier reads it; call it before the list is handed out."""
        await audit_carrier(self._node, name, self.rows.rights(name))

    def _has_lost_right(self, name: bytes) -> bool:
        return self.rows.holds(name) and not still_hold(self._node, self.rows.rights(name))

    def _secrets(self, name: bytes) -> Secrets | None:
        """What opens a list's visits; ``None`` if another device made it. Raises ``Locked``."""
        lent, boxes = self.rows.lent(name), self._node.sessions._boxes().values()
        raw = lent and ReaderEnvelope(DOMAIN, (self._node.network, name)).unwrap(
            lent.secrets, boxes
        )
        return codec.decode(raw, Secrets) if raw else None


def _saved(patient: bytes, name: str, recorded: Recorded, doubts: Sequence[str]) -> SavedVisit:
    return SavedVisit(
        patient=patient,
        name=name,
        visit=recorded.receipt.id,
        check=(
            *doubts,
            *recorded.allergies,
            *(each.text for each in recorded.questions),
            *recorded.danger.words,
            *recorded.danger.again,
        ),
    )


def _usual(months: int | None) -> dict[str, tuple[float, float]]:
    """Between which values each measurement usually lies at an age."""
    limits = {
        each.name: usual_clinic_values().limits(each.name, months)
        for each in usual_clinic_values().measurements
    }
    return {name: (float(low), float(high)) for name, (_, low, high, _) in limits.items()}


def _anybody() -> CarriedPerson:
    """What is asked about somebody whom nobody knows yet."""
    return CarriedPerson(
        name="",
        fields=asked_first(None, ()),
        usual=_usual(None),
        signs={words: level.value for words, level in signs_for(None).items()},
        offers=offered(None, 0),
    )


# --- who answers for a list on a phone: its lender, the lender's token, and its carrier -------
# Rule of this file: all but `rights_for` works while the device is locked.

NAME_PAD: Final = 64


def carrier_of(node: Records, by: str) -> bytes:
    """The key of the staff member called ``by``, or else of the lender; empty if there is none.

    Raises ``Invalid`` if that person's roles show no records.
    """
    if not by:
        return node.sessions._actor
    staff = node.desk.staff()
    exact = [key for key, name in staff.items() if name == by]
    found = exact or [key for key, name in staff.items() if _plain(name) == _plain(by)]
    if found and not _may_carry(node, found[0]):
        raise Invalid(
            "that person's role does not allow reading records",
            hint="choose another person to carry the phone",
        )
    return found[0] if found else b""


def rights_for(
    node: PhonesContext, carrier: bytes, name: str, people: Iterable[tuple[bytes, CarriedPerson]]
) -> Rights:
    """The rights of a list that this task makes for ``carrier``, who is called ``name``."""
    lines = [(patient, each) for patient, one in people for each in _categories(one)]
    padded = pad(name.encode(), NAME_PAD)
    return Rights(
        lender=node.sessions.person,
        token=node.tokens.asking,
        carrier=carrier,
        readings=tuple(map(codec.encode, node.reader.searches_of(lines))),
        name=ReaderEnvelope(CARRIER_DOMAIN, (node.network,)).wrap(node.keys.box_public, padded),
    )


def still_hold(node: PhonesContext, rights: Rights | None) -> bool:
    """Whether lender and carrier may still see records, and the token is still valid."""
    if rights is None:
        return True
    people = filter(None, (rights.lender, rights.carrier))
    is_valid = not rights.token or node.tokens.holds(rights.token)
    return is_valid and all(_may_carry(node, each) for each in people)


async def audit_carrier(node: Records, name: bytes, rights: Rights | None) -> None:
    """Write the carrier's audit entries, once; durable on return."""
    if rights is None or not rights.readings:
        return
    bodies = (codec.decode(each, AuditSearch) for each in rights.readings)
    written = RIGHTS.row(name, codec.encode(replace(rights, readings=())))
    with node.sessions.unattended():
        await node.submit_drafts(
            [Draft(body=each, subject=SEARCHES, actor=rights.carrier) for each in bodies],
            local=lambda ids: [written, *(BY_PHONE.row(each, rights.name) for each in ids)],
        )


def _may_carry(node: Records, person: bytes) -> bool:
    return node.sessions._device_staff.may(person, "phone.lend")


def _categories(one: CarriedPerson) -> Iterator[Category]:
    yield from (Category.DEMOGRAPHICS, Category.GENERAL)
    if one.medicines:
        yield Category.MEDICATION
    if one.vaccines:
        yield Category.IMMUNIZATION


def _plain(name: str) -> list[str]:
    return name.casefold().split()
