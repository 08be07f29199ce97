"""``node.visits``: a visit recorded in one act, and who waits.

Rule of this file: a visit is one submission, and its Encounter comes last: whoever has that has all
of it. Nothing that somebody typed stops the rest from being saved.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Annotated, Final, TypeAlias, TypedDict, Unpack

from p2pmed.aio.receipts import Receipt
from p2pmed.errors import ConfigError, P2pmedError
from p2pmed.medical.asked import Day, Patient, Record, When
from p2pmed.medical.care.prescriptions.precautions import given_despite
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits import words
from p2pmed.medical.care.visits.answers import Corrected, Measured, Recorded
from p2pmed.medical.care.visits.asked import After, AfterVisit, ComingDay, Ended
from p2pmed.medical.care.visits.before import Standing
from p2pmed.medical.care.visits.danger import OUTCOME, PREGNANT, Danger, find_danger, signs_in
from p2pmed.medical.care.visits.facts import What
from p2pmed.medical.care.visits.follow_up import days_until_again, is_urgent, needs_of
from p2pmed.medical.care.visits.numbers import Question, Reading, doubt_of_period, read_numbers
from p2pmed.medical.care.visits.privacy import closed_and_open, flag_text, is_secret_sign
from p2pmed.medical.care.visits.resources import About
from p2pmed.medical.care.visits.supply import days_of_supply
from p2pmed.medical.care.visits.usual import Level, usual
from p2pmed.medical.care.visits.withheld import VisitRecords, WithheldEntries
from p2pmed.medical.function import Says, act
from p2pmed.medical.patient.chart import Pregnancy
from p2pmed.medical.record.access.writing import Together
from p2pmed.values import Discreet, replace

Texts: TypeAlias = tuple[str, ...]
Reasons: TypeAlias = Annotated[
    Texts, Says(option="reason", help='why today, in words; a code in brackets: "Gout (M10)"')
]
Signs: TypeAlias = Annotated[Texts, Says(option="sign", help="a danger sign, as asked at the door")]
Pregnant: TypeAlias = Annotated[bool, Says(help="or within six weeks after a birth")]
Sure: TypeAlias = Annotated[bool, Says(help="somebody looked again: the numbers are right")]
LastPeriod: TypeAlias = Annotated[
    Day | None, Says(help="its first day, of a pregnant woman: when she comes again")
]
Packs: TypeAlias = Annotated[
    Texts, Says(option="pack", help="scanned; for as many medicines, in their order")
]
Closed: TypeAlias = Annotated[
    Texts,
    Says(option="closed-test", help="a test that others read only if the patient allows it"),
]
LEAVES: Final = "left without being seen"


class Numbers(TypedDict, total=False):
    """What was measured, as it was typed."""

    upper: Annotated[str, Says(help="pressure, mmHg", limit=32)]
    lower: Annotated[str, Says(help="pressure, mmHg", limit=32)]
    pulse: Annotated[str, Says(help="a minute", limit=32)]
    breaths: Annotated[str, Says(help="a minute", limit=32)]
    temperature: Annotated[str, Says(help="°C", limit=32)]
    oxygen: Annotated[str, Says(help="%", limit=32)]
    weight: Annotated[str, Says(help="kg", limit=32)]
    height: Annotated[str, Says(help="cm", limit=32)]
    arm: Annotated[str, Says(help="upper arm, round, cm", limit=32)]
    sugar: Annotated[str, Says(help="mmol/L, or Lo or Hi as the meter says", limit=32)]
    hba1c: Annotated[str, Says(help="long-term sugar, %", limit=32)]


class _Said(Discreet):
    """The words of a visit."""

    reasons: Texts
    diagnoses: Texts = ()
    signs: Texts = ()
    tests: Texts = ()
    closed: Texts = ()
    note: str = ""
    takes: Texts = ()
    period: str = ""
    pregnant: bool = False

    @property
    def texts(self) -> Texts:
        """Those that are closed to others if they tell a secret."""
        pregnant = PREGNANT if self.pregnant or self.period else ""
        return (*self.reasons, *self.diagnoses, *self.tests, self.note, pregnant)


class Visits(WithheldEntries):
    """``node.visits``: record visits, and list who waits, missed a visit or has a result."""

    # --- the waiting list -------------------------------------------------------------------

    @act(example="3f2a --reason Fever --sign 'Breathes fast'")
    async def arrive(
        self,
        patient: Patient,
        *,
        reasons: Reasons = (),
        signs: Signs = (),
        pregnant: Pregnant = False,
        at: When = None,
    ) -> Receipt:
        """Somebody has come, and waits; people with a danger sign are seen first."""
        now = await self._standing(patient, self._undoubted(at))
        reasons = reasons or now.came_for or now.planned_for
        pregnancy = (
            await self._pregnancy(now, _findings(now, _Said(reasons))) if signs else Pregnancy()
        )
        danger = _danger(now, pregnancy, signs, (), pregnant=pregnant)
        written = VisitRecords(self._node, patient)
        self._mark(written, now, danger)
        written.offer_words(now.about, fhir.sign, _unsaid(now, signs, danger, pregnant=pregnant))
        written.offer_words(now.about, fhir.secret_reason, filter(usual().secret_of, reasons))
        start = now.start or now.about.at
        raw = fhir.encounter(now.about, status="arrived", start=start, reasons=reasons)
        written.add(raw, instead=now.arrived, reason="came-again")
        return (await written.write())[-1]

    @act(example="3f2a")
    async def leave(self, patient: Patient) -> Receipt:
        """Somebody left without being seen; of an earlier day, on that day."""
        now = await self._standing(patient, None)
        open_visits = [each for each in now.facts if each.what is What.ARRIVED and each.mine]
        if not open_visits:
            raise ConfigError("nobody wrote that this patient came", hint="`p2pmed visits today`")
        written = Together(self._node, patient)
        for fact in open_visits:
            about = About(patient=patient, visit=fact.code, at=now.about.at)
            raw = fhir.encounter(
                about,
                status="cancelled",
                start=self._time(fact),
                end=about.at if fact.day == now.day else self._date(fact.day),
                reasons=[fact.text] if fact.text else (),
                reason=LEAVES,
            )
            written.add(raw, instead=fact.record, reason="left")
        return (await written.write())[-1]

    @act(example="3f2a treated")
    async def settle(self, patient: Patient, done: Ended) -> Receipt:
        """End the mark of somebody who was to be seen first, by what was done."""
        now = await self._standing(patient, None)
        written = Together(self._node, patient)
        self._unmark(written, now, done)
        if not written:
            raise ConfigError("this patient has no danger sign", hint="`p2pmed visits today`")
        return (await written.write())[-1]

    @act(example="3f2a 4w")
    async def plan(self, patient: Patient, day: ComingDay) -> Receipt:
        """Say when somebody comes again, without a visit."""
        now = await self._standing(patient, None)
        written = Together(self._node, patient)
        before = await self.before(patient)
        written.add(self._planned(now, day, before.planned_for, pregnant=before.pregnant))
        return (await written.write())[-1]

    # --- the visit --------------------------------------------------------------------------

    @act(
        example="3f2a --upper 138 --lower 84 --give 'Amlodipine 5 mg, 30 tablets' --next 4w",
        words=words.recorded,
    )
    async def record(
        self,
        patient: Patient,
        *,
        reasons: Reasons = (),
        diagnoses: Annotated[Texts, Says(option="diagnosis", help="as a reason is written")] = (),
        signs: Signs = (),
        pregnant: Pregnant = False,
        tests: Annotated[Texts, Says(option="test", help='"Malaria test: negative"')] = (),
        closed: Closed = (),
        note: Annotated[str, Says(help="in your own words", limit=10_000)] = "",
        gives: Annotated[Texts, Says(option="give", help="a medicine given, with its amount")] = (),
        packs: Packs = (),
        takes: Annotated[Texts, Says(option="take", help="a medicine from elsewhere")] = (),
        last_period: LastPeriod = None,
        next_visit: Annotated[AfterVisit, Says(name="next")] = None,
        done: Annotated[Ended | None, Says(help="what became of a danger sign")] = None,
        sure: Sure = False,
        at: When = None,
        **numbers: Unpack[Numbers],
    ) -> Recorded:
        """Record a visit.

        A number that cannot be, or is unusual, becomes a question; all else is saved. Raises
        ``ConfigError`` if nothing was said, or the next visit is no later day.
        """
        now = await self._standing(patient, self._undoubted(at))
        if isinstance(next_visit, After):
            next_visit += now.day - self._node.desk.days.this_day()
        readings, written = self._read(numbers, now, sure=sure), VisitRecords(self._node, patient)
        begun = self._date(last_period) if last_period is not None else ""
        said = _Said(reasons, diagnoses, signs, tests, closed, note, takes, begun, pregnant)
        said, danger, expects = await self._judge(now, said, readings)
        measured, saved = _offer_numbers(written, now.about, readings)
        _offer_words(written, now, said, danger)
        if next_visit is not None:
            written.add(self._planned(now, next_visit, [*reasons, *diagnoses], pregnant=expects))
        if not (written or written.withheld or reasons or danger.level or gives or packs or done):
            raise ConfigError("nothing was recorded", hint="one thing at least: a number, a word")
        self._mark(written, now, danger, done)
        given, refused = await self._hand_out(patient, gives, packs)
        receipts = await self._finish(written, now, reasons, given)
        secret, left_open = closed_and_open(said.texts, said.signs, (*gives, *takes), closed)
        return Recorded(
            receipt=receipts[-1],
            measured=_told(saved, measured, receipts, self._date(now.day)),
            questions=_questions(saved, begun, now),
            danger=danger,
            planned=self._date(next_visit) if next_visit is not None else "",
            given=tuple(drug for drug in gives if not any(r.startswith(drug) for r in refused)),
            short=self._short(now, gives, next_visit),
            again=days_until_again(readings) if next_visit is None else 0,
            packs=refused,
            allergies=await self._despite(patient, gives, packs),
            withheld=written.withheld,
            closed=secret,
            left_open=left_open,
            died=now.person.died,
            note=usual().note,
        )

    async def _judge(
        self, now: Standing, said: _Said, readings: Sequence[Reading]
    ) -> tuple[_Said, Danger, bool]:
        """What was said, with the signs that results are; the danger; and whether the limits of a
        pregnant woman hold.
        """
        pregnancy = await self._pregnancy(now, _findings(now, said))
        expects = said.pregnant or pregnancy.alarms or PREGNANT in now.told
        signs = (*said.signs, *signs_in(said.tests, now.age, pregnant=expects))
        danger = _danger(now, pregnancy, signs, readings, pregnant=said.pregnant)
        return replace(said, signs=signs), danger, expects

    async def _despite(self, patient: bytes, gives: Texts, packs: Texts) -> tuple[str, ...]:
        """Allergies that speak against what was given; a pack has the name of its product."""
        scanned = [self._node.drugs.name_of(code) for code in packs if code.strip()]
        given = [*gives, *(name for name in scanned if name and len(packs) != len(gives))]
        return await given_despite(self._node, patient, given) if given else ()

    def _short(self, now: Standing, gives: Texts, next_visit: int | None) -> dict[str, str]:
        """Medicines given that do not last until the next visit."""
        ends = {drug: now.day + days for drug in gives if (days := days_of_supply(drug))}
        return {drug: self._date(day) for drug, day in ends.items() if day < (next_visit or 0)}

    async def _finish(
        self, written: VisitRecords, now: Standing, reasons: Texts, given: Texts
    ) -> list[Receipt]:
        """Write the visit, with the medicines that were ``given`` and its Encounter at the end."""
        written.offer_words(now.about, fhir.handed, given)
        written.offer_words(now.about, fhir.secret_reason, filter(usual().secret_of, reasons))
        times = {"start": now.start or now.about.at, "end": now.about.at if now.start else ""}
        why = reasons or now.came_for
        raw = fhir.encounter(now.about, status="finished", reasons=why, **times)
        written.add(raw, instead=now.arrived, reason="visit-recorded")
        return await written.write()

    async def _hand_out(
        self, patient: bytes, gives: Texts, packs: Texts
    ) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """Packs go through ``node.drugs``; the medicines that no pack stands for, and what was not
        handed out, with the reason.
        """
        packs = tuple(filter(str.strip, packs))
        named = len(packs) == len(gives)
        refused = []
        for code, drug in zip(packs, gives if named else [""] * len(packs), strict=True):
            try:
                checked = self._node.drugs.verify(code, patient=patient)
                if checked.handed is not None and checked.handed.yours:
                    continue  # the form was sent twice
                # The visit is over: what speaks against it is told, and nothing is unsaid.
                handed = await self._node.drugs.dispense(
                    code, None, patient, drug=drug, because="given at a visit"
                )
                if not handed.receipt.verdict.applied:
                    refused.append(f"{drug or code}: {handed.receipt.meaning}")
            except P2pmedError as error:
                refused.append(f"{drug or code}: {error}")
        return (() if packs and named else gives), tuple(refused)

    def _planned(
        self, now: Standing, day: int, problems: Sequence[str], *, pregnant: bool
    ) -> bytes:
        if day <= now.day:
            raise ConfigError("next: that is no later day", hint="such as 4w, or 2027-03-31")
        codes = [code for each in problems for code in fhir.codes_of(each)]
        start, end = self._span(day)
        planned = fhir.Next(
            start=start,
            end=end,
            needs=needs_of(codes),
            reasons=tuple(problems),
            urgent=is_urgent(
                codes, now.age.youngest if now.age.is_known else None, pregnant=pregnant
            ),
        )
        return fhir.appointment(now.about, planned)

    @act(example="77c0 --weight 72.9", words=words.corrected)
    async def correct(
        self, record: Record, *, sure: Sure = False, **numbers: Unpack[Numbers]
    ) -> Corrected:
        """Put a measured number right, or say that it is; what was there stays readable."""
        patient, members = await self._measured(record)
        now = await self._standing(patient, None, without=record)
        before = fhir.readings_of(members)
        changed = self._read(numbers, now, sure=sure or not any(numbers.values()))
        held = [each.name for each in before]
        if not fhir.PRESSURES.isdisjoint(held):
            held = ["upper", "lower"]  # both stand in one record
        if strange := [each.name for each in changed if each.name not in held]:
            raise ConfigError(f"{strange[0]}: that record is of {', '.join(held)}")
        fresh = {each.name: each for each in changed}
        readings = [*({each.name: each for each in before} | fresh).values()]
        about = fhir.about_of(members, patient)
        written = Together(self._node, patient)
        made = [raw for _, raw in fhir.numbers(about, readings)]
        if len(made) != 1:
            hint = "retract it, and record what is right"
            raise ConfigError("that record is not of one number that a visit measures", hint=hint)
        reason = "typing-error" if changed else "measured-again"
        written.add(made[0], instead=record, reason=reason)
        danger = _danger(now, await self._pregnancy(now), (), readings)
        self._mark(written, now, danger)
        receipts = await written.write()
        numbered = {0: tuple(each.name for each in readings)}
        return Corrected(
            receipt=receipts[0],
            measured=_told(readings, numbered, receipts, about.at[:10]),
            questions=tuple(each.question for each in readings if each.question),
            danger=danger,
            note=usual().note,
        )

    def _read(self, numbers: Numbers, now: Standing, *, sure: bool) -> list[Reading]:
        typed = {name: str(text) for name, text in numbers.items() if text}
        return read_numbers(typed, months=now.age, last=now.last, sure=sure)

    # --- danger signs -----------------------------------------------------------------------

    def _mark(
        self, written: Together, now: Standing, danger: Danger, done: Ended | None = None
    ) -> None:
        """Mark who is seen first, until somebody says what was ``done``."""
        if done is not None:
            self._unmark(written, now, done)
        if danger.level is None or flag_text(danger) in [each.text for each in now.dangers]:
            return
        ended = done.words if done is not None else ""
        written.add(fhir.danger_flag(now.about, danger, ended=ended))

    def _unmark(self, written: Together, now: Standing, done: Ended) -> None:
        for fact in now.dangers:
            danger = Danger(level=Level(fact.code), words=(fact.text,))
            raw = fhir.danger_flag(now.about, danger, ended=done.words, start=self._time(fact))
            written.add(raw, instead=fact.record, reason="settled")


def _offer_numbers(
    written: VisitRecords, about: About, readings: Sequence[Reading]
) -> tuple[dict[int, tuple[str, ...]], list[Reading]]:
    """The names of measurements by their record's number, and the readings that are saved."""
    offered = [(written.offer(raw), of) for of, raw in fhir.numbers(about, readings)]
    measured = {number: of for number, of in offered if number is not None}
    return measured, [each for each in readings if any(each.name in of for of in measured.values())]


def _offer_words(written: VisitRecords, now: Standing, said: _Said, danger: Danger) -> None:
    for resource, texts in (
        (fhir.condition, said.diagnoses),
        (fhir.test, said.tests),
        (fhir.closed_test, said.closed),
        (fhir.note, (said.note,)),
        (fhir.taken, said.takes),
        (fhir.last_period, (said.period,)),
        (fhir.sign, _unsaid(now, said.signs, danger, pregnant=said.pregnant)),
    ):
        written.offer_words(now.about, resource, texts)


def _questions(saved: Sequence[Reading], period: str, now: Standing) -> tuple[Question, ...]:
    doubts = doubt_of_period(period, now.about.at) if period else ()
    return (*(each.question for each in saved if each.question), *doubts)


def _findings(now: Standing, said: _Said) -> list[bytes]:
    """What the visit is about to write, as far as the chart asks for it."""
    makers = (
        (fhir.condition, (*said.reasons, *said.diagnoses)),
        (fhir.test, (*said.tests, *said.closed)),
        (fhir.last_period, (said.period,)),
    )
    return [
        make(now.about, text.strip()) for make, texts in makers for text in texts if text.strip()
    ]


def _danger(
    now: Standing,
    pregnancy: Pregnancy,
    signs: Texts,
    readings: Sequence[Reading],
    *,
    pregnant: bool = False,
) -> Danger:
    """``pregnant`` is the tick of this visit."""
    ticked = pregnant or PREGNANT in now.told
    danger = find_danger(
        signs,
        readings,
        months=now.age,
        pregnant=ticked or pregnancy.alarms,
        earlier=now.earlier,
        told_earlier=now.told,
    )
    asks = pregnancy.ask_outcome and not ticked
    return replace(danger, again=(*danger.again, OUTCOME)) if asks else danger


def _unsaid(now: Standing, signs: Texts, danger: Danger, *, pregnant: bool) -> list[str]:
    """What was seen or told, and neither stands in the mark of ``danger`` nor in the record."""
    every = dict.fromkeys((*map(str.strip, signs), *([PREGNANT] if pregnant else [])))
    marked = [words for words in danger.words if not is_secret_sign(words)]
    return [words for words in every if words not in (*marked, *now.told)]


def _told(
    readings: Sequence[Reading],
    measured: Mapping[int, tuple[str, ...]],
    receipts: Sequence[Receipt],
    day: str,
) -> tuple[Measured, ...]:
    """What was written of each number, to be shown again, large."""
    record = {name: receipts[at].id for at, names in measured.items() for name in names}
    return tuple(
        Measured(
            name=each.name,
            label=usual().measurement(each.name).label,
            text=each.text,
            day=day,
            record=record[each.name],
        )
        for each in readings
    )
