"""Derives alarms and due tasks from one person's facts, and declares the view that keeps them.

Pure. Readings count in the order in which they were taken. An alarm on one value stays until a
person has dealt with it; a trend and a task end by themselves when newer readings say so.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, timedelta
from decimal import Decimal
from functools import cached_property
from statistics import median, median_high, median_low
from typing import Any, Final

import msgspec

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.views import OpenedRecord, View
from p2pmed.medical.care.monitoring import thresholds as table
from p2pmed.medical.care.monitoring.answers import HomeAlarm
from p2pmed.medical.care.monitoring.facts import (
    METER,
    Bearing,
    Born,
    Dealt,
    Diagnosed,
    Fact,
    Plan,
    Taken,
    Weighed,
    facts_of,
)
from p2pmed.medical.care.monitoring.resources import Measure
from p2pmed.medical.care.monitoring.thresholds import THRESHOLDS, Threshold, Urgency
from p2pmed.medical.care.visits import (
    ADULT_MONTHS,
    BABY_MONTHS,
    PULSE_PRESSURE,
    WEIGHT_DAYS,
    Before,
    Level,
    MeasuredValue,
    alarms_of,
    entered_in,
    find_danger,
    is_heavy_as_before,
    usual_clinic_values,
)
from p2pmed.medical.catalogue import ConceptCatalogue
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.patient.chart import (
    LATELY_DAYS,
    TOLD_IN,
    Age,
    age_of,
    pregnancy_by,
    problems_of,
)
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

FACT: Final[msgspec.msgpack.Decoder[Fact]] = msgspec.msgpack.Decoder(Fact)
DOUBTFUL_READING: Final = say("This reading may be wrong: ask, and correct it")
OLD: Final = say("This reading is old: check its date, and ask how the patient is now")
OLD_DAYS: Final = 30
"""The alarm of an older reading is one step less urgent. It stays: the date may be wrong."""
INFANT_MONTHS: Final = 12
NOTES_MAX: Final = 10
"""Readings in doubt with so many different notes make one alarm."""
_READ: Final = frozenset({*TOLD_IN, "Patient", "Task", "CarePlan", "DiagnosticReport"})
_OF_ONE: Final = {
    measure: [
        line
        for line in THRESHOLDS
        if line.of == "one" and measure in map(Measure.of, (*line.at_least, *line.under))
    ]
    for measure in Measure
}
"""The thresholds that a single reading can cross."""


class Raised(Redacted, kw_only=True):
    """An alarm."""

    reading: Taken
    """The most urgent of its readings; of equal ones the newest."""
    topic: str
    urgency: Urgency
    action: str
    source: str
    covers: tuple[bytes, ...]
    """All readings that it stands for."""
    median: str = ""
    """Of a trend."""


def order(alarm: Raised | HomeAlarm) -> tuple[int, bool]:
    """For sorting: the most urgent first; of equal ones, those of old readings last."""
    return list(Urgency).index(alarm.urgency), alarm.action == OLD


def _aged(alarm: Raised, days: int) -> Raised:
    if days <= OLD_DAYS or alarm.urgency is Urgency.SOON:
        return alarm
    urgency = Urgency.TODAY if alarm.urgency is Urgency.NOW else Urgency.SOON
    return replace(alarm, urgency=urgency, action=OLD)


class History:
    """The facts of one person, of all linked registrations.

    Without a ``catalogue``, as in the view, each uncoded diagnosis may be heart failure.
    """

    def __init__(self, facts: Iterable[Fact], catalogue: ConceptCatalogue | None = None) -> None:
        every, self._catalogue = list(facts), catalogue
        born = [each for each in every if isinstance(each, Born)]
        self._birth_date = max((each.birth_date for each in born), key=len, default="")
        self._gender = next((each.gender for each in born if each.gender), "")
        self._clues = [each.clue for each in every if isinstance(each, Bearing)]
        ill = ((e.record, parse_json(e.raw, "record")) for e in every if isinstance(e, Diagnosed))
        self._ill = [e for e in ill if not catalogue or table.HEART_FAILURE.is_in(e[1], catalogue)]
        self._dealt = {name for each in every if isinstance(each, Dealt) for name in each.records}
        self.died = any(each.died for each in born)
        self.plans = [each for each in every if isinstance(each, Plan)]
        self._ages: dict[int, Age] = {}
        self.copies: dict[bytes, list[bytes]] = {}
        """By the record that counts, the others with the same reading."""
        self._weights = {each.day: each.value for each in every if isinstance(each, Weighed)}
        taken = self._paired([each for each in every if isinstance(each, Taken)])
        for each in sorted((e for e in taken if e.is_read), key=lambda e: (e.at, e.record)):
            self.learn(each)
        self.readings = self._once(
            [
                replace(e, doubted=True) if not e.is_read and self._is_unusual(e) else e
                for e in taken
            ]
        )
        for each in self.readings:
            self.learn(each)

    def _paired(self, readings: Sequence[Taken]) -> list[Taken]:
        """An upper and a lower pressure of one moment and device, in two records, are one reading.

        It has the record of the upper one; the others count as its copies.
        """
        found, counts = list[Taken](), Counter(each.record for each in readings)
        halves: dict[tuple[int, str], list[Taken]] = {}
        for each in readings:
            is_half = each.measure is Measure.PRESSURE and each.is_whole and len(each.values) == 1
            if (
                is_half
                and each.at
                and not (each.is_read or each.misdated or counts[each.record] > 1)
            ):
                halves.setdefault((each.at, each.origin.device), []).append(each)
            else:
                found.append(each)
        for some in halves.values():
            values = {name: value for each in some for name, value in each.values.items()}
            if len(values) < 2 or any(e.values.items() - values.items() for e in some):
                found += some  # of two different numbers, nothing says which belongs to the other
                continue
            upper, *others = sorted(some, key=lambda e: ("upper" not in e.values, e.record))
            self.copies[upper.record] = [each.record for each in others]
            text = upper.text.replace("?", others[-1].text.split()[0].removeprefix("?/"))
            doubted, mine = any(e.doubted for e in some), any(e.mine for e in some)
            found.append(replace(upper, values=values, text=text, doubted=doubted, mine=mine))
        return found

    def learn(self, reading: Taken) -> None:
        """Keep a confirmed weight, to compare others with."""
        if not reading.doubted and "weight" in reading.values:
            self._weights[reading.day] = reading.values["weight"]

    def weighed(self, day: int) -> Before | None:
        """The confirmed weight that is nearest to a day, from home or from a clinic."""
        days = (each for away in range(WEIGHT_DAYS + 1) for each in (day - away, day + away))
        near = next((each for each in days if each in self._weights), None)
        return None if near is None else Before(value=self._weights[near], days=abs(day - near))

    def _is_unusual(self, reading: Taken) -> bool:
        """Whether a visit would ask about one of its values, for the age or beside the other."""
        age, values = self.age(reading.day), {} if reading.text in METER else reading.values
        if "weight" in values and values["weight"] > usual_clinic_values().limits("weight", age)[2]:
            return not is_heavy_as_before(values["weight"], age, self.weighed(reading.day))
        limits = {name: usual_clinic_values().limits(name, age) for name in values}
        gap = values["upper"] - values["lower"] if len(values) > 1 else PULSE_PRESSURE[0]
        fits = PULSE_PRESSURE[0] <= gap <= PULSE_PRESSURE[1]
        return not (fits and all(limits[e][1] <= values[e] <= limits[e][2] for e in values))

    def _once(self, readings: Iterable[Taken]) -> list[Taken]:
        """The oldest first. Copies count once, by whichever way, place or registration they came.

        Equal values without an hour may be two readings.
        """
        found: dict[object, Taken] = {}
        for each in sorted(readings, key=lambda each: (each.day, each.at, each.record)):
            key = (each.identity, each.doubted, b"" if each.at else each.record)
            first = found.setdefault(key, each)
            if first.record != each.record:
                self.copies.setdefault(first.record, []).append(each.record)
            if self.is_dealt_with(each):
                self._dealt.add(first.record[:8].hex())
            if each.mine and not first.mine:
                found[key] = replace(first, mine=True)
        return list(found.values())

    def age(self, day: int) -> Age:
        """On a day."""
        if day not in self._ages:
            self._ages[day] = age_of(self._birth_date, DAY_ZERO + timedelta(days=day))
        return self._ages[day]

    def is_dealt_with(self, reading: Taken) -> bool:
        """Whether somebody closed an alarm that stood for it."""
        return reading.record[:8].hex() in self._dealt

    def valid(self, measure: Measure) -> list[Taken]:
        """The readings that count for a trend or a plan: none with a note that nobody has read."""
        timed = self._timed(measure)
        return [e for e in timed if not _has_open_note(e) or self.is_dealt_with(e)]

    def _timed(self, measure: Measure) -> list[Taken]:
        """The readings that have a value and a time, the oldest first."""
        return [e for e in self.readings if e.measure is measure and e.values and not e.misdated]

    def noted(self, alarm: Raised) -> list[Taken]:
        """Of an alarm's readings, the newest with each note."""
        covers = set(alarm.covers)
        found = {e.origin.note: e for e in self.readings if e.origin.note and e.record in covers}
        return list(found.values())

    def due(self, plan: Plan, measured: int = 0) -> int:
        """The day on which the next reading is due; ``measured``: the last day at a clinic."""
        days = (each.day for each in self.valid(plan.measure)[-1:])
        return max(plan.since, measured, *days) + plan.every

    def alarms(self, today: int = 0) -> list[Raised]:
        """One for each topic, and those of other readings in doubt; the most urgent first.

        Without ``today`` no reading counts as old.
        """
        if self.died:
            return []
        new = [each for each in self.readings if not self.is_dealt_with(each)]
        hits = [hit for each in new for hit in self._single(each)]
        hits += [*self._gains(), *self._losses(), *self._trends()]
        hits = [_aged(hit, today - hit.reading.day) for hit in hits]
        hits.sort(key=lambda hit: (*order(hit), -hit.reading.day, -hit.reading.at))
        topics: dict[str, list[Raised]] = {}
        for hit in hits:
            topics.setdefault(hit.topic, []).append(hit)
        found = [
            replace(some[0], covers=tuple(dict.fromkeys(r for hit in some for r in hit.covers)))
            for some in topics.values()
        ]
        shown = {(each.reading.record, each.reading.measure) for each in found}
        covered = {(record, each.reading.measure) for each in found for record in each.covers}
        doubted = (
            e
            for e in new
            if e.doubted and (e.record, e.measure) not in (covered if e.is_whole else shown)
        )
        return sorted((*found, *self._doubts(doubted, today)), key=order)

    def _doubts(self, readings: Iterable[Taken], today: int) -> Iterator[Raised]:
        """Readings with the same doubt make one alarm, so that a file cannot flood the list."""
        groups: dict[object, list[Taken]] = {}
        notes: dict[str, int] = {}
        for each in readings:
            key: object = each.measure
            if not each.is_whole or _may_be_grave(each):
                key = each.record, each.measure
            elif _has_open_note(each):
                key = notes.setdefault(each.origin.note, len(notes)) // NOTES_MAX
            elif each.misdated:
                key = "time"
            groups.setdefault(key, []).append(each)
        for some in groups.values():
            first = max(reversed(some), key=self._is_unusual)
            urgency = Urgency.NOW if _may_be_grave(first) else Urgency.TODAY
            raised = _raised(
                Threshold(topic="", urgency=urgency, action=DOUBTFUL_READING, source=""), first
            )
            yield replace(
                _aged(raised, today - max(each.day for each in some)),
                covers=tuple(dict.fromkeys(each.record for each in some)),
            )

    def is_alarming(self, reading: Taken) -> bool:
        """Whether it crosses a threshold by itself, or may do so."""
        is_odd = reading.measure is not Measure.WEIGHT and self._is_unusual(reading)
        return is_odd or (reading.doubted and _may_be_grave(reading)) or any(self._single(reading))

    def is_frail(self, day: int) -> bool:
        """Whether the patient is pregnant, has just given birth, or is a young baby."""
        age = self.age(day)
        return self._holds("pregnant", day) or (age.is_known and age.may_be(0, BABY_MONTHS))

    @cached_property
    def _before_it_was_reported(self) -> list[tuple[date, date]]:
        """For each record of a pregnancy: since when it must have lasted, and the record's day."""
        found = []
        for reported in map(date.fromordinal, sorted({e.day for e in self._clues if e.day > 0})):
            then = pregnancy_by(
                self._clues, self._gender, age_of(self._birth_date, reported), reported
            )
            if then.alarms:
                lately = date.fromordinal(max(1, reported.toordinal() - LATELY_DAYS))
                found.append((then.begun or lately, reported))
        return found

    def _holds(self, who: str, day: int) -> bool:
        on, age = DAY_ZERO + timedelta(days=day), self.age(day)
        if who == "pregnant":
            is_known_later = any(
                first <= on < reported for first, reported in self._before_it_was_reported
            )
            return is_known_later or pregnancy_by(self._clues, self._gender, age, on).alarms
        if who == "heart failure":
            return bool(problems_of(self._ill, on, closed=False, catalogue=self._catalogue).items)
        if who == "infant":
            return age.is_known and age.may_be(0, INFANT_MONTHS)
        return who == "all" or age.may_be(ADULT_MONTHS)

    def _single(self, reading: Taken) -> Iterator[Raised]:
        yield from self._danger(reading)
        for line in _OF_ONE[reading.measure]:
            if _crosses(line, reading.values) and self._holds(line.who, reading.day):
                yield _raised(line, reading)

    def _danger(self, reading: Taken) -> Iterator[Raised]:
        """The danger signs of a visit; sugar and an adult's pulse have their own lines here."""
        values = reading.values
        age = self.age(reading.day)
        may_count = any(
            each.counts(value) and age.may_be(*each.months or (0, None))
            for name, value in values.items()
            for each in alarms_of(name, at_home=True)
        )
        if "sugar" in values or ("pulse" in values and age.may_be(ADULT_MONTHS)) or not may_count:
            return
        danger = find_danger(
            (),
            [MeasuredValue(name=name, typed="", value=value) for name, value in values.items()],
            months=age,
            pregnant=self._holds("pregnant", reading.day),
            at_home=True,
        )
        is_age_needed = not age.is_known and reading.measure is not Measure.PRESSURE
        if danger.level or (danger.again and is_age_needed):
            is_first = danger.level is Level.FIRST
            action = table.EMERGENCY if is_first else table.SEE_TODAY
            line = Threshold(
                topic=reading.measure.value,
                urgency=Urgency.NOW if is_first else Urgency.TODAY,
                action=action
                if danger.level
                else say("For a small child this is a danger sign: record the birth date"),
                source=table.DANGER_SIGNS,
            )
            yield _raised(line, reading)

    def _gains(self) -> Iterator[Raised]:
        weights = self._timed(Measure.WEIGHT) if self._ill else []
        for line in (each for each in THRESHOLDS if each.of == "gain"):
            first = 0
            for number, each in enumerate(weights):
                while weights[first].day < each.day - line.days:
                    first += 1
                before = (one for one in weights[first:number] if not one.doubted)
                least = min(one.values["weight"] for one in (each, *before))
                is_crossed = line.is_crossed("weight", each.values["weight"] - least)
                if is_crossed and not self.is_dealt_with(each) and self._holds(line.who, each.day):
                    yield _raised(line, each)

    def _losses(self) -> Iterator[Raised]:
        """From the highest confirmed weight of the days before, from home or from a clinic."""
        for line in (each for each in THRESHOLDS if each.of == "loss"):
            for each in self._timed(Measure.WEIGHT):
                if self._holds(line.who, each.day) and not self.is_dealt_with(each):
                    now, days = each.values["weight"], range(each.day - line.days, each.day)
                    most = max(self._weights.get(day, now) for day in days)
                    if line.is_crossed("weight", 100 * (most - now) / most):
                        yield _raised(line, each)

    def _trends(self) -> Iterator[Raised]:
        for line in (each for each in THRESHOLDS if each.of == "median"):
            readings = self._timed(Measure.of(next(iter(line.at_least))))
            last = _last_of_two_days(readings)
            if not last or not _crosses(line, medians(last)):
                continue
            is_plain = line.urgency is Urgency.TODAY and all(_crosses(line, e.values) for e in last)
            if len(last) < table.TREND_READINGS and not is_plain:
                continue
            closed = _last_of_two_days([each for each in readings if self.is_dealt_with(each)])
            is_recent = bool(closed) and closed[0].day > last[0].day - table.QUIET_DAYS
            is_quiet = is_recent and _crosses(line, medians(closed))  # a worse trend is news
            if not is_quiet and self._holds(line.who, last[0].day):
                covers = tuple(each.record for each in last)
                yield replace(_raised(line, last[0]), covers=covers, median=median_text(last))


def _crosses(line: Threshold, values: Mapping[str, Decimal]) -> bool:
    return any(line.is_crossed(name, value) for name, value in values.items())


def _has_open_note(reading: Taken) -> bool:
    return reading.doubted and reading.origin.to_read


def _may_be_grave(reading: Taken) -> bool:
    return _may_be_low_sugar(reading) or _is_off_the_scale(reading)


def _may_be_low_sugar(reading: Taken) -> bool:
    """``45`` without a unit is no value, and is 2.5 mmol/L if it is meant in mg/dl."""
    entered = entered_in({"sugar": reading.text}, sure=False).get("sugar")
    bare = entered.value if entered and not entered.has_unit else None
    meant = (
        None if bare is None else usual_clinic_values().measurement("sugar").convert(bare, "mg/dl")
    )
    low = (each for each in THRESHOLDS if "sugar" in each.under)
    is_low = meant is not None and any(each.is_crossed("sugar", meant) for each in low)
    return reading.measure is Measure.SUGAR and is_low


def _is_off_the_scale(reading: Taken) -> bool:
    """``< 2.2`` is no value, and nothing says how far beyond it the true one lies."""
    signs = {Measure.SUGAR: "<≤", Measure.OXYGEN: "<≤", Measure.PRESSURE: ">≥"}
    return reading.text.startswith(tuple(signs.get(reading.measure, "")))


def _raised(line: Threshold, reading: Taken) -> Raised:
    return Raised(
        reading=reading,
        topic=line.topic,
        urgency=line.urgency,
        action=line.action,
        source=line.source,
        covers=(reading.record,),
    )


def _last_of_two_days(readings: Sequence[Taken]) -> list[Taken]:
    """The readings of a trend, the newest first; none unless they span two days."""
    found: list[Taken] = []
    for each in reversed(readings):
        if each.day < readings[-1].day - table.TREND_DAYS:
            break
        found.append(each)
        if len(found) >= table.TREND_READINGS and each.day != found[0].day:
            return found
    return found if found and found[0].day != found[-1].day else []


def medians(readings: Sequence[Taken]) -> dict[str, Decimal]:
    """Of each number of these readings; the upper pressure first."""
    names = sorted({name for each in readings for name in each.values}, reverse=True)
    return {name: median(e.values[name] for e in readings if name in e.values) for name in names}


def median_text(readings: Sequence[Taken]) -> str:
    """Such as ``148/92 mmHg``; empty without readings."""
    if any(each.text in METER for each in readings):
        sugars, words = [e.values["sugar"] for e in readings], {v: w for w, v in METER.items()}
        middle = dict.fromkeys((median_low(sugars), median_high(sugars)))
        if not words.keys().isdisjoint(middle):  # no mean can be taken of a word
            texts = {each.values["sugar"]: each.text for each in readings}
            return " … ".join(texts[each] for each in middle)
    numbers = "/".join(f"{round(each, 1).normalize():f}" for each in medians(readings).values())
    return (
        numbers
        and f"{numbers} {usual_clinic_values().measurement(readings[0].measure.first).shown}"
    )


def _facts(record: OpenedRecord) -> Iterator[tuple[str, bytes]]:
    if record.type in _READ:
        members, mine = parse_json(record.raw, "record"), record.ours or record.taken_over
        for fact in facts_of(record.id, members, written_ms=record.written_ms, mine=mine):
            yield "home_fact", msgspec.msgpack.encode(fact, enc_hook=str)


def _summary(rows: Mapping[str, Sequence[Any]]) -> Iterator[tuple[Any, ...]]:
    """From which day on the patient may be on a list: a day reads the facts of those alone."""
    history = History(FACT.decode(raw) for (raw,) in rows["home_fact"])
    days = [due for e in history.plans if (due := history.due(e)) < (e.until or 2**31)]
    if history.readings or history.plans:
        yield "home_listed", 0 if history.alarms() else min(days, default=None)


HOME: Final = View(
    name="home",
    version=11,
    tables={"home_fact": "fact BLOB", "home_listed": "day INT"},
    indexes=("home_fact (record, patient)",),  # a sensor gives one patient 26,000 rows
    record=_facts,
    summary=_summary,
    ours_only=True,
)
