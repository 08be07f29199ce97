"""What is known of a patient when a visit begins: who it is, what stands, the last numbers."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Any, Final

from p2pmed.errors import ConfigError, Denied, InvalidTransaction
from p2pmed.medical.asked import Patient
from p2pmed.medical.care.visits import words
from p2pmed.medical.care.visits.answers import BeforeVisit, Measured, Person
from p2pmed.medical.care.visits.danger import signs_for
from p2pmed.medical.care.visits.day import DayLists
from p2pmed.medical.care.visits.facts import Fact, What, until, when
from p2pmed.medical.care.visits.fields import asked_first
from p2pmed.medical.care.visits.follow_up import (
    days_until_next,
    next_contact,
    offered,
)
from p2pmed.medical.care.visits.known import known_of
from p2pmed.medical.care.visits.lists import EARLY_DAYS
from p2pmed.medical.care.visits.numbers import Before
from p2pmed.medical.care.visits.resources import About
from p2pmed.medical.care.visits.usual import usual
from p2pmed.medical.clinic_time import doubts_of_today, today
from p2pmed.medical.fhir.json import parse
from p2pmed.medical.finding import day_text
from p2pmed.medical.function import act
from p2pmed.medical.patient.chart import (
    GONE,
    TICK_WORDS,
    TOLD_IN,
    Age,
    Pregnancy,
    Source,
    age_of,
    chart_of,
    could_bear,
)
from p2pmed.medical.patient.timelines.wording import describe_items
from p2pmed.medical.record.calendars import EPOCH
from p2pmed.values import Discreet, asdict

AHEAD_MS: Final = 5 * 60_000
"""Clocks of a village differ by minutes."""


class Standing(Discreet, kw_only=True):
    """One patient, as an act about a visit finds them."""

    person: Person
    age: Age
    about: About
    day: int
    """The visit's, by the clinic's calendar."""
    facts: tuple[Fact, ...]
    arrived: bytes
    """The record that says that they came on that day, or empty."""
    start: str
    """When that was."""
    came_for: tuple[str, ...]
    """And why."""
    planned_for: tuple[str, ...]
    """Why the patient was to come about now."""
    dangers: tuple[Fact, ...]
    last: Mapping[str, Before]
    earlier: Mapping[str, Decimal]
    """Values of the same day."""
    told: tuple[str, ...]
    """Danger signs of that day that put nobody first by themselves."""

    def pregnancy(self, records: Iterable[Source]) -> Pregnancy:
        """On the visit's day, by ``records``."""
        person = {"gender": self.person.gender, "birthDate": self.person.birth_date}
        return chart_of(person, records, EPOCH + timedelta(days=self.day)).pregnancy


class BeforeVisits(DayLists):
    """The half of ``node.visits`` that looks at one patient."""

    @act(example="3f2a", words=words.before)
    async def before(self, patient: Patient) -> BeforeVisit:
        """What to know before a visit: last numbers, illnesses, medicines, signs to ask about."""
        items = await self._node.timelines.of(patient, person=True)
        standing = [i for i in items if "/" not in i.kind and GONE.isdisjoint(i.marks)]
        standing.sort(key=lambda item: item.occurred_ms or item.recorded_ms)
        said = await describe_items(self._node, items, today(self._node).isoformat())
        record = [said[item.id][1] for item in standing if item.id in said]
        return await self.known_before(patient, record)

    async def known_before(
        self, patient: bytes, record: Sequence[Mapping[str, Any]]
    ) -> BeforeVisit:
        """The same from an opened ``record``: FHIR resources that stand, oldest first."""
        now = await self._standing(patient, None)
        known = known_of(reversed(record), EPOCH + timedelta(days=now.day))
        plans = [f for f in now.facts if f.what is What.PLANNED and f.mine and f.day > now.day]
        came = next((fact for fact in now.facts if fact.record == now.arrived), None)
        pregnancy = now.pregnancy((b"", members) for members in record)
        ticked = TICK_WORDS in now.told and not pregnancy.after
        pregnant = pregnancy.is_likely or ticked
        youngest = now.age.youngest if now.age.is_known else None
        days = days_until_next(known.codes, now.facts)
        begun = (pregnancy.begun - EPOCH).days if pregnancy.begun else 0
        if begun and (contact := next_contact(begun, now.day)):
            days = min(filter(None, (days, contact - now.day)))
        return BeforeVisit(
            **asdict(now.person),
            months=now.age.middle,
            measured=tuple(self._last(now.facts)),
            allergies=known.allergies,
            problems=known.problems,
            planned_for=known.planned_for,
            medicines=known.medicines,
            lasts=known.lasts,
            arrived=came.text if came else "",
            waiting=came is not None,
            danger=tuple(fact.text for fact in now.dangers),
            planned=self._date(plans[0].day) if plans else "",
            days=days,
            offers=offered(youngest, days),
            weeks=pregnancy.weeks,
            fields=asked_first(youngest, known.codes, pregnant=pregnant or pregnancy.after),
            pregnant=pregnant,
            signs=signs_for(now.age, pregnant=pregnant or pregnancy.after),
            note=usual().note,
        )

    async def _pregnancy(self, now: Standing, unwritten: Iterable[bytes] = ()) -> Pregnancy:
        """By the person's whole record, and by resources that are about to be written."""
        records: list[Source] = []
        if could_bear(now.person.gender, now.age):
            items = await self._node.timelines.of(now.about.patient, person=True)
            told = [i for i in items if i.kind in TOLD_IN and GONE.isdisjoint(i.marks)]
            for record, raw in (
                *((i.id, i.resource) for i in told),
                *((b"", r) for r in unwritten),
            ):
                with contextlib.suppress(InvalidTransaction):  # by the rules of another day
                    records.append((record, parse(raw or b"{}", "record")))
        return now.pregnancy(records)

    def _last(self, facts: tuple[Fact, ...]) -> list[Measured]:
        """The newest of each measurement, in the order of the form."""
        measured = [fact for fact in facts if fact.what is What.MEASURED]
        measured.sort(key=when)
        found = {fact.code: fact for fact in measured}
        return [
            Measured(
                name=each.name,
                label=each.label,
                text=found[each.name].text,
                day=self._date(found[each.name].day),
                record=found[each.name].record,
            )
            for each in usual().measurements
            if each.name in found
        ]

    def _undoubted(self, at_ms: int | None) -> int | None:
        """Raises ``ConfigError`` if nobody typed a day, and the neighbours contradict the clock."""
        if at_ms is None and (doubt := next(doubts_of_today(self._node), "")):
            hint = "set the date of whichever is wrong; until then, type the day (--at)"
            raise ConfigError(doubt, hint=hint)
        return at_ms

    async def _standing(
        self, patient: bytes, at_ms: int | None, *, without: bytes = b""
    ) -> Standing:
        """The patient now, or at a moment that its author names; ``without`` a record that is being
        put right. Raises ``ConfigError``, and ``Denied`` if who it is is closed here.
        """
        node, days = self._node, self._node.desk.days
        moment = at_ms or node.desk.now_ms()
        if moment > node.desk.now_ms() + AHEAD_MS:
            raise ConfigError("at: that is still to come", hint="look at the machine's clock")
        await self.agenda.refresh()
        await self.agenda.know(patient)
        person = (await self.people([patient])).get(patient)
        if person is None:
            hint = "ask the patient for a grant"
            raise Denied("who this patient is is closed to this device", hint=hint)
        text = local_time(moment)
        day = (date.fromisoformat(text[:10]) - EPOCH).days
        text = text[:10] if at_ms == days.begins_ms(day) else text  # a date was typed, and no hour
        every = until(self.agenda.facts([patient]).get(patient, ()), days.this_day())
        facts = tuple(fact for fact in every if fact.record != without)
        mine = [fact for fact in facts if fact.mine]
        came = next((f for f in mine if f.what is What.ARRIVED and f.day == day), None)
        visit = came.code if came else node.desk.entropy.token(16).hex()
        plans = [f for f in mine if f.what is What.PLANNED and abs(f.day - day) <= EARLY_DAYS]
        known = [f for f in facts if f.what is What.MEASURED and f.value is not None]
        known.sort(key=when)
        return Standing(
            person=person,
            age=age_of(person.birth_date, EPOCH + timedelta(days=day)),
            about=About(patient=patient, visit=visit, at=text),
            day=day,
            facts=facts,
            arrived=came.record if came else b"",
            start=self._time(came) if came else "",
            came_for=(came.text,) if came and came.text else (),
            planned_for=tuple(fact.text for fact in plans[:1] if fact.text),
            dangers=tuple(fact for fact in mine if fact.what is What.DANGER),
            last={
                fact.code: Before(value=fact.value, days=day - fact.day)
                for fact in known
                if fact.value is not None and fact.day <= day
            },
            earlier={f.code: f.value for f in known if f.value is not None and f.day == day},
            told=tuple(f.text for f in mine if f.what is What.SIGN and f.day == day),
        )

    async def _measured(self, record: bytes) -> tuple[bytes, Mapping[str, Any]]:
        """An Observation that stands, and whose it is. Raises ``ConfigError``."""
        entry = self._node.find(record)
        opened = await self._node.patients.opened(entry)
        if entry is None or opened is None or opened[0] != "Observation":
            raise ConfigError("that is no number that was measured", hint="`p2pmed record show`")
        return entry.envelope.subject, parse(opened[1], "record")

    async def _results(self, patient: bytes, record: bytes) -> list[bytes]:
        """All new results of a patient, where ``record`` is one: they are read together."""
        facts = self.agenda.facts([patient]).get(patient, ())
        seen = {fact.code for fact in facts if fact.what is What.SEEN}
        new = [fact.record for fact in facts if fact.what is What.RESULT]
        for referral in self._node.referrals.all(patient=patient):
            new += referral.results
        unseen = [each for each in dict.fromkeys(new) if each.hex() not in seen]
        return unseen if record in unseen else [record]

    def _date(self, day: int) -> str:
        return day_text(day)

    def _time(self, fact: Fact) -> str:
        """When it was, as FHIR writes it: a moment, or a day."""
        return local_time(fact.at) if fact.at else day_text(fact.day)

    def _span(self, day: int) -> tuple[str, str]:
        """The first and the last moment of a day."""
        days = self._node.desk.days
        return local_time(days.begins_ms(day)), local_time(days.begins_ms(day + 1) - 1_000)


def local_time(moment_ms: int) -> str:
    """By the clinic's clock, with its zone."""
    moment = datetime.fromtimestamp(moment_ms / 1_000, UTC)
    return moment.astimezone().isoformat(timespec="seconds")
