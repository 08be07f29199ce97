"""Visits that a phone brought, put into the records one by one: each once, and none left out.

Rule of this file: a row says *begun* before anything is written, and *saved* after. After a power
cut in between, what is in the record already is not written again.
"""

from __future__ import annotations

from datetime import date, datetime
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.errors import INPUT_ERRORS, DecodeError, Locked, P2pmedError
from p2pmed.functions.calendars import DAY_ZERO, age_date
from p2pmed.medical.care.phones.answers import Alike, WaitingVisit
from p2pmed.medical.care.phones.lists import Carried, PhoneRows, Secrets, State, Step
from p2pmed.medical.care.phones.phone_payloads import (
    CarriedVisit,
    NewPerson,
    open_visit,
    read_visit,
)
from p2pmed.medical.care.visits import Recorded, usual_clinic_values
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.parts import join_parts, json_objects, text_or_empty
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.patient.search.namesakes import namesakes
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.typed.resources import Demographics, PatientName
from p2pmed.sentences import join_sentences, say, say_as
from p2pmed.system.local_time import local_datetime, utc_at
from p2pmed.values import Moment, replace
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.care.phones.context import PhonesContext

ALIKE_MAX: Final = 3
ENDED: Final = (
    "The clinic cancelled this list before the phone came back. Did this visit really happen?"
)
DIED: Final = "The record says that this person has died."
NEW: Final = "Entered as a new patient: is it one of these people?"

Saved: TypeAlias = tuple[bytes, str, Recorded, tuple[str, ...]]
"""Patient, name and visit; and what else to look at."""


class PhoneVisits:
    """For ``node.phones``."""

    def __init__(self, node: PhonesContext, rows: PhoneRows) -> None:
        self._node = node
        self._rows = rows
        self._refused: dict[bytes, str] = {}
        """Why a visit could not be saved, as long as this program runs."""

    async def told(self, carried: Carried, secrets: Secrets | None) -> WaitingVisit:
        """A visit for a person to look at."""
        by = secrets.by if secrets else ""
        try:
            visit, secrets = _opened(carried, secrets)
        except DecodeError as error:
            return WaitingVisit(
                visit=carried.visit,
                name="",
                at=Moment(carried.came_ms),
                by=by,
                text=f"{len(carried.sealed)} bytes",
                question=error.sentence,
            )
        patient = self._patient(visit, secrets)
        people = await self._node.visits._people([patient])
        question, alike = await self._open_question(carried, visit, patient)
        return WaitingVisit(
            visit=carried.visit,
            name=visit.new.name if visit.new else people[patient].name if people else "",
            at=Moment(min(visit.at_ms, carried.came_ms)),
            by=by,
            text=_line(visit),
            question=self._refused.get(carried.visit, question),
            alike=alike,
        )

    async def save(
        self,
        carried: Carried,
        secrets: Secrets | None,
        *,
        patient: bytes | None = None,
        sure: bool = False,
    ) -> Saved | None:
        """Put a visit into the record; ``None`` if it waits for an answer, or is there already.

        ``patient`` says whom a phone met, and ``sure`` that what is asked is answered.
        """
        try:
            visit, secrets = _opened(carried, secrets)
            met = self._patient(visit, secrets)
            if patient is not None:
                await self._rows.was(met, patient)
                met = patient
            elif not sure and (await self._open_question(carried, visit, met))[0]:
                return None
            return await self._save(carried, visit, met, secrets)
        except Locked:
            raise
        except P2pmedError as error:
            self._refused[carried.visit] = error.with_hint
            return None

    async def drop(self, carried: Carried) -> None:
        """A person said that it belongs in no record."""
        await self._rows.note(replace(carried, step=Step.SAVED))

    # --- one visit --------------------------------------------------------------------------

    def _patient(self, visit: CarriedVisit, secrets: Secrets) -> bytes:
        """Whose it is: of somebody whom the phone met first, always the same new pseudonym."""
        if visit.new is not None:
            return self._rows.met(_pseudonym(visit.new, secrets))
        return secrets.people[visit.who or 0]

    async def _open_question(
        self, carried: Carried, visit: CarriedVisit, patient: bytes
    ) -> tuple[str, tuple[Alike, ...]]:
        """What somebody must answer first, with who may be whom the phone met."""
        node, lent = self._node, self._rows.lent(carried.list)
        if lent is not None and lent.state is State.ENDED and carried.came_ms > lent.since_ms:
            return ENDED, ()
        if visit.new is None or node.patients.is_known(patient):
            return "", ()
        found = await namesakes(node, self._person(visit.new, patient)[0].to_fhir())
        day, alike = clinic_today(node).isoformat(), []
        for one in found[:ALIKE_MAX]:
            who = describe_person(one.demographics or b"{}", day)
            alike.append(Alike(patient=one.patient, name=who["name"], birth_date=who["birth_date"]))
        return (NEW if alike else ""), tuple(alike)

    async def _save(
        self, carried: Carried, visit: CarriedVisit, patient: bytes, secrets: Secrets
    ) -> Saved | None:
        node, reported = self._node, [visit.note]
        if (new := visit.new) is not None:
            who, left = self._person(new, patient)
            if patient != _pseudonym(new, secrets):  # somebody said who it was
                met = filter(None, (new.name, new.age, new.phone, new.address))
                left = [say("Met as {0}.", ", ".join(met))]
            elif not node.patients.is_known(patient):
                if who.birth_date:  # worked out from an age and today's date
                    node.desk.days.must_be_sure()
                await node.patients.register(who, another_person=True)
            reported += left
        at_ms = min(visit.at_ms, carried.came_ms)
        if carried.step is Step.BEGUN and await self._is_there(patient, at_ms):
            await self.drop(carried)
            return None
        await self._rows.note(replace(carried, step=Step.BEGUN))
        moment = local_datetime(utc_at(at_ms // 1_000 * 1_000))
        by = say_as("staff", secrets.by) if secrets.by else say("somebody with a phone")
        doubts = [
            doubt
            for vaccine, lot in visit.vaccines
            for doubt in await self._vaccinated(patient, vaccine, lot, moment, by)
        ]
        coming = _day(visit.next)
        if visit.next and (coming is None or coming <= (moment.date() - DAY_ZERO).days):
            reported.append(say("Next visit: {0}", visit.next))
            coming = None
        reported.append(say("Recorded away from the clinic by {0}.", by))
        known = {each.name for each in usual_clinic_values().measurements}
        numbers: Any = {name: text for name, text in visit.numbers.items() if name in known}
        reported += [f"{name}: {text}" for name, text in visit.numbers.items() if name not in known]
        recorded = await node.visits.record(
            patient,
            reasons=visit.reasons,
            diagnoses=visit.diagnoses,
            signs=visit.signs,
            gives=visit.gives,
            happened=True,
            note=join_parts("\n", reported),
            next_visit=coming,
            at=at_ms,
            **numbers,
        )
        doubts += [DIED] if recorded.died else []
        await self.drop(carried)
        people = await node.visits._people([patient])
        return patient, people[patient].name, recorded, tuple(doubts)

    async def _vaccinated(
        self, patient: bytes, typed: str, lot: str, moment: datetime, by: str
    ) -> tuple[str, ...]:
        """Record a dose, once; what speaks against it."""
        vaccines, when = self._node.vaccines, moment.isoformat(" ", "seconds")
        note = say("{0}: written down away from the clinic by {1} at {2}.", typed, by, when)
        for item in await self._node.timelines.held_items(patient):
            if item.kind == "Immunization" and item.resource is not None:
                notes = json_objects((await parse_record(item.resource)).get("note"))
                if any(note in text_or_empty(each.get("text")) for each in notes):
                    return ()  # before a power cut
        day = (moment.date() - DAY_ZERO).days
        given = await vaccines.give(
            patient, typed, lot=lot, on=day, because=note, happened=True, unlisted=True
        )
        return given.doubts

    def _person(self, new: NewPerson, patient: bytes) -> tuple[Demographics, list[str]]:
        """Somebody to be registered, and what was typed that is no telephone or age."""
        left, known = [], dict[str, Any]()
        try:
            known["birth_date"] = age_date(new.age, clinic_today(self._node)) if new.age else ""
        except INPUT_ERRORS:
            left.append(say("Age: {0}", new.age))
        if any(map(str.isdigit, new.phone)):
            known["phone"] = new.phone
        elif new.phone:
            left.append(say("Telephone: {0}", new.phone))
        if new.gender in Demographics.GENDERS:
            known["gender"] = new.gender
        name = PatientName(text=new.name.strip() or "Unnamed")
        who = Demographics(patient=patient, names=(name,), address=new.address.strip(), **known)
        return who, left

    async def _is_there(self, patient: bytes, at_ms: int) -> bool:
        """Whether the record has a visit of this moment: no phone makes two."""
        for item in await self._node.timelines.held_items(patient):
            if item.kind == "Encounter" and item.resource is not None:
                members = await parse_record(item.resource)
                times = (members.get("period") or {}).values()
                if resource_status(members) == "finished" and at_ms // 1_000 in map(_second, times):
                    return True
        return False


def _pseudonym(new: NewPerson, secrets: Secrets) -> bytes:
    """Of somebody whom a phone met first: the same in each of its visits."""
    token, person = bytes.fromhex(secrets.token), bytes.fromhex(new.id)
    return labelled_digest("met by a phone", token + person)[:16]


def _opened(carried: Carried, secrets: Secrets | None) -> tuple[CarriedVisit, Secrets]:
    """What a phone recorded. Raises ``DecodeError``."""
    if secrets is None:
        raise DecodeError("its list was made by another device, which alone can open it")
    visit = read_visit(open_visit(secrets.key, carried.visit, carried.sealed))
    if visit.token != secrets.token:
        raise DecodeError("it does not come from whoever had the list")
    if (visit.who or 0) >= len(secrets.people):
        raise DecodeError("a visit of nobody on its list")
    return visit, secrets


def _line(visit: CarriedVisit) -> str:
    """A visit in a line, as it was typed."""
    numbers = {name: text for name, text in visit.numbers.items() if text}
    if "upper" in numbers and "lower" in numbers:
        numbers["upper"] += f"/{numbers.pop('lower')}"
    labels = {each.name: each.label for each in usual_clinic_values().measurements}
    parts: list[str] = [
        say("{0} {1}", say(labels[name]) if name in labels else name, text)
        for name, text in numbers.items()
    ]
    parts += [*visit.signs, *visit.reasons, *visit.diagnoses, *visit.gives]
    parts += [" ".join(filter(None, each)) for each in visit.vaccines]
    parts += [say("next visit: {0}", visit.next)] if visit.next else []
    return join_sentences(", ", [*parts, *filter(None, [visit.note])])


def _day(text: str) -> int | None:
    try:
        return (date.fromisoformat(text) - DAY_ZERO).days
    except ValueError:
        return None


def _second(text: Any) -> int:
    try:
        return int(datetime.fromisoformat(str(text)).timestamp())
    except ValueError:
        return 0
