"""The counting rules: from one person's facts to what happened here in a period. Pure.

Age, pregnancy and whether an illness goes on are the chart's, as of the day of care.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from datetime import date, timedelta
from functools import lru_cache
from types import MappingProxyType
from typing import Final

import msgspec

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.vaccines import TD, Shot, Vaccine, Verdict, accepts, schedule_progress
from p2pmed.medical.catalogue import ConceptCatalogue, ConceptRow, shipped_catalogue
from p2pmed.medical.catalogue.name_spelling import every_word, normalised_name
from p2pmed.medical.catalogue.results import key_of_test
from p2pmed.medical.oversight.reports.definitions import WAITS, has_illness
from p2pmed.medical.oversight.reports.facts import Person, ReportFact, born_on
from p2pmed.medical.oversight.reports.periods import Period
from p2pmed.medical.oversight.reports.rules import Line
from p2pmed.medical.patient.chart import (
    Clue,
    Pregnancy,
    Says,
    age_of,
    fhir_date_range,
    pregnancy_by,
    problems_of,
)
from p2pmed.medical.record.timeline import is_late
from p2pmed.medical.supply.medicines import (
    MedicineResolver,
    Substance,
    medicine_name,
    shipped_substances,
)
from p2pmed.values import Redacted, replace

BACK_DAYS: Final = 28
"""A visit without a diagnosis so soon after another is a repeat."""
EARLY_WEEKS: Final = 12
BIRTH_WEEKS: Final = 22
"""A pregnancy that is known to have ended earlier is no delivery."""
PREGNANCY_DAYS: Final = 300
CONFIRMS_DAYS: Final = range(-7, 15)
"""From a diagnosis to the positive test that confirms it."""
RULED_OUT_DAYS: Final = 28
"""A denial so soon after a diagnosis is about the same episode."""
YEAR_DAYS: Final = 365
CONTROLLED: Final = (140, 90)
"""Both numbers of a pressure are under these."""
_ONE: Final = (("A15", "A19"), ("B50", "B54"), ("E10", "E14"))
"""Tuberculosis, malaria, diabetes: a more exact code at a later visit is no second case."""


class Event(Redacted, kw_only=True):
    """Something that a row may count."""

    count: str
    """The word of ``count`` that takes it."""
    day: int
    fact: ReportFact | None = None
    marks: tuple[str, ...] = ()
    """The words of ``only`` that are true of it."""
    codes: tuple[str, ...] = ()
    proposed: tuple[str, ...] = ()
    """Of a visit: those of ``codes`` that are only proposals."""


@lru_cache(maxsize=4_096)
def _is_product(wanted: str, given: str) -> bool:
    """Whether both have one product code. A strength without its unit is in milligrams."""
    codes = MedicineResolver({}, shipped_catalogue())
    own, other = (codes.product(e) for e in (wanted + " mg" * wanted[-1:].isdecimal(), given))
    return bool(own.strength) and own.code == other.code


class History:
    """One person's facts under all registrations, each once, the oldest first."""

    def __init__(
        self,
        person: Person,
        facts: Iterable[ReportFact],
        lines: Sequence[Line],
        catalogue: ConceptCatalogue | None = None,
        substances: Mapping[str, Substance] = MappingProxyType({}),
    ) -> None:
        self._substances = substances
        self.person, self._lines, self.catalogue = person, lines, catalogue or shipped_catalogue()
        every = sorted(facts, key=lambda each: (each.written_ms, each.record))
        newest = {each.first: each.record for each in every}  # of amendments that were made apart
        self.facts = [each for each in every if newest[each.first] == each.record]
        self.facts = _without_needless_proposals(self.facts)
        self.facts.sort(key=lambda each: (each.day, each.at))
        for test in (e for e in self.of("test") if e.mark == "positive" and not e.is_proposed):
            if (row := self.row(test)) and row.about:
                self.facts = [_confirmed(each, test, row) for each in self.facts]
        if self.of("denial"):
            self.facts = [self._final(at, each) for at, each in enumerate(self.facts)]

    def _final(self, at: int, fact: ReportFact) -> ReportFact:
        """A diagnosis in its final class: report, outbreak and line list all count by this."""
        if fact.what != "illness" or fact.mark == "confirmed":
            return fact
        illness, later = illness_of(fact), self.facts[at + 1 :]
        denials = (e for e in later if e.what == "denial" and e.day - fact.day <= RULED_OUT_DAYS)
        if not any(illness_of(each) == illness for each in denials):
            return fact
        if illness == "A00":  # what was no cholera was diarrhoea all the same
            return replace(fact, codes=("A09",), row="")
        return replace(fact, is_ruled_out=True)

    def illnesses(self, *also: str) -> list[ReportFact]:
        """The diagnoses that were not ruled out, and facts of the kinds ``also``."""
        return [each for each in self.of("illness", *also) if not each.is_ruled_out]

    def uncounted(self, period: Period, illness: Sequence[str] = ()) -> Iterator[ReportFact]:
        """What may be a case and counts as none: a test here that is not known to be negative, for
        an illness that nobody has diagnosed, and an imported diagnosis or positive test that nobody
        has called our own. With the codes of an ``illness``, tests for others are left out.
        """
        for fact in (each for each in self.illnesses("test") if period.has(each.day)):
            is_positive = fact.what == "test" and fact.mark == "positive"
            if fact.is_imported and (is_positive or fact.what == "illness"):
                yield fact
            elif (
                fact.here and (is_positive or fact.is_unclear) and (codes := self._tested_for(fact))
            ):
                is_asked = has_illness(illness, codes) or has_illness(codes, illness)
                if is_asked and not self._is_cleared(fact, codes):
                    yield fact

    def _is_cleared(self, test: ReportFact, codes: Sequence[str]) -> bool:
        """Whether a diagnosis, a denial or a repeat answers a test for these codes."""
        said = (each for each in self.of("illness", "denial") if has_illness(codes, each.codes))
        return any(self._explains(each, test) for each in said) or self._was_repeated(test)

    def _was_repeated(self, test: ReportFact) -> bool:
        """Whether an unclear test was done again with a clear result."""
        later = self.facts[self.facts.index(test) + 1 :] if test.mark == "unclear" else ()
        return any(e.row == test.row and e.mark in ("positive", "negative") for e in later)

    def _tested_for(self, test: ReportFact) -> tuple[str, ...]:
        """The codes that a test confirms; of a screening test, those of the illness in its id."""
        if (row := self.row(test)) is None or row.about:
            return tuple(each for each in row.about if each[0] != "Z") if row else ()
        illness = self.catalogue.rows.get(row.id.removesuffix("-test"))
        return (illness.code[:3],) if illness and illness.notify else ()

    def _explains(self, said: ReportFact, test: ReportFact) -> bool:
        """Whether a diagnosis goes with a positive test, or somebody ruled it out all the same."""
        if said.what == "denial":
            return said.day >= test.day
        is_near = test.day - said.day in CONFIRMS_DAYS or said.day > test.day
        return not said.is_ruled_out and (is_near or self._goes_on(said, test.day))

    def row(self, fact: ReportFact) -> ConceptRow | None:
        """The row of an illness or a test in the catalogue."""
        rows = (self.catalogue.rows.get(fact.row), *map(self.catalogue.by_code, fact.codes))
        return next(filter(None, rows), None)

    def is_called(self, fact: ReportFact, wanted: Sequence[str]) -> bool:
        """Whether a definition means a fact: by a code, or by a row's id or part of its name.

        A medicine may also be given by its exact name, or as a product: ``paracetamol 500``.
        A test that the catalogue lacks may be given by whole words of its name.
        """
        rows, codes = [self.row(fact)], [each.casefold() for each in (*fact.codes, fact.row)]
        if fact.what == "test" and (fact.is_proposed or fact.row == "other-test"):
            text = f" {' '.join(every_word(fact.text))} "
            codes += [each for each in wanted if f" {' '.join(every_word(each))} " in text]
        if fact.what == "given":
            rows = [*map(self._substance, fact.codes)]
            names = {
                normalised_name(e) for e in (medicine_name(fact.text), fact.text.partition(", ")[0])
            }
            codes += [
                each
                for each in wanted
                if normalised_name(each) in names or _is_product(each, fact.text)
            ]
        return any(e in codes or any(row and has_name(row, e) for row in rows) for e in wanted)

    def _substance(self, code: str) -> ConceptRow | None:
        """A substance with its names: a shipped one, or one of the country's or county's tables."""
        if (row := shipped_substances().rows.get(code)) or code not in self._substances:
            return row
        return ConceptRow(id=code, kind="allergen", en=code, names=self._substances[code].names)

    def of(self, *whats: str) -> list[ReportFact]:
        """Its facts of some kinds."""
        return [each for each in self.facts if each.what in whats]

    def months(self, day: int) -> int | None:
        """The age on a day; the middle of an uncertain one, and unknown before the birth."""
        if (born := fhir_date_range(self.person.birth)) and day < born[0].toordinal():
            return None
        return age_of(self.person.birth, date.fromordinal(day)).middle

    def events(self, period: Period, vaccines: Sequence[Vaccine]) -> Iterator[Event]:
        """All but those of the cohort, which depend on their row."""
        done = [each for each in self.facts if each.here and period.has(each.day)]
        yield from self.visits(period)
        yield from self.cases(period)
        yield from self.given(period)
        yield from self._contacts(done)
        yield from self._doses(done, vaccines)
        yield from self._deliveries(period)
        yield from self._infants(period, vaccines)
        yield from self._tests(done)
        yield from self._referrals(period)
        died = [day.toordinal() for day in fhir_date_range(self.person.died) or ()]
        if died and self.person.is_death_ours and all(map(period.has, died)):
            yield Event(count="deaths", day=sum(died) // 2)

    def _tests(self, done: Sequence[ReportFact]) -> Iterator[Event]:
        """A test that a visit repeats counts once: as positive if it ever was, else as the last."""
        counted = dict[object, ReportFact]()
        for fact in (each for each in done if each.what == "test"):
            named = self.visits_named(fact.day) if fact.visit else {}
            visit = named.get(fact.visit) or next(iter(named.values()), None)
            test = key_of_test(self.catalogue, fact.row, fact.text, fact.result)
            key = (fact.day, visit.visit if visit else fact.visit or fact.record, test)
            if key not in counted or counted[key].mark != "positive":
                counted[key] = fact
        for fact in counted.values():
            yield Event(count="tests", day=fact.day, fact=fact, marks=(fact.mark,))

    def _referrals(self, period: Period) -> Iterator[Event]:
        """A transfer counts once with its letter, which may be written on the next day."""
        letters = [each for each in self.of("referral") if each.here]
        transfers = {each.numbers[0]: each for each in self.of("transfer") if each.here}
        for answered, transfer in transfers.items():
            if own := [each for each in letters if transfer.day <= each.day <= answered + 1]:
                letters.remove(own[0])
        for fact in (*transfers.values(), *letters):
            if period.has(fact.day):
                yield Event(count="referrals", day=fact.day, fact=fact)

    def given(self, period: Period) -> Iterator[Event]:
        """The medicines that were given here."""
        for fact in (each for each in self.of("given") if each.here and period.has(each.day)):
            yield Event(count="given", day=fact.day, fact=fact, marks=self._pregnant(fact.day))

    def visits(self, period: Period) -> Iterator[Event]:
        """With the codes of their reasons and diagnoses."""
        for visit in (each for each in self.of("visit") if each.here and period.has(each.day)):
            said = (each for each in self.beside(visit) if each.what in ("reason", "fever"))
            reported = [*self.diagnoses(visit), *said]
            codes = tuple(code for each in (visit, *reported) for code in each.codes)
            marks = (self.attendance(visit), *_process(visit, reported))
            coded = {code for e in (visit, *reported) if not e.is_proposed for code in e.codes}
            yield Event(
                count="visits",
                day=visit.day,
                fact=visit,
                marks=marks,
                codes=codes,
                proposed=tuple(code for code in codes if code not in coded),
            )

    def diagnoses(self, visit: ReportFact) -> list[ReportFact]:
        """Those of a visit, and the earlier ones that it names as its reason: a follow-up."""
        beside = self.beside(visit)
        own = [each for each in beside if each.what == "illness"]
        reasons = (visit, *(each for each in beside if each.what == "reason"))
        named = {code for each in reasons for code in each.codes}
        earlier = (e for e in self.illnesses("cure") if (e.day, e.at) < (visit.day, visit.at))
        last = {illness_of(each): each for each in earlier if not named.isdisjoint(each.codes)}
        for each in own:
            last.pop(illness_of(each), None)
        return [*own, *(e for e in last.values() if self._goes_on(e, visit.day))]

    def _goes_on(self, illness: ReportFact, day: int) -> bool:
        """Whether the chart of that day still has it."""
        row = self.row(illness)
        return illness.what == "illness" and not (row and 0 < row.days < day - illness.day)

    def attendance(self, visit: ReportFact) -> str:
        """A visit is ``new`` if an illness is new at it, and else a ``repeat``."""
        if ill := [each for each in self.beside(visit) if each.what == "illness"]:
            return "new" if any(self._is_new(each, self._days(each)) for each in ill) else "repeat"
        if self.diagnoses(visit):
            return "repeat"
        visits = [each for each in self.of("visit") if each.here]
        earlier = visits[: visits.index(visit)]
        return "repeat" if earlier and visit.day - earlier[-1].day <= BACK_DAYS else "new"

    def _days(self, illness: ReportFact) -> int:
        rows = (each for each in self._lines if each.count == "cases" and each.days)
        return next((each.days for each in rows if has_illness(each.codes, illness.codes)), 0)

    def beside(self, visit: ReportFact) -> list[ReportFact]:
        """What was done at a visit; what names no visit of its day belongs to the first."""
        day = [each for each in self.facts if each.day == visit.day and each.here]
        visits = [each for each in day if each.what == "visit"]
        named = self.visits_named(visit.day)
        said = (each for each in day if each.what not in ("visit", "later"))
        said = (each for each in said if not self._is_lone_outcome(each))
        return [each for each in said if named.get(each.visit, visits[0]) is visit]

    def _is_lone_outcome(self, fact: ReportFact) -> bool:
        """Whether it is the end of a pregnancy that was recorded apart from any visit."""
        row = self.row(fact) if fact.what == "illness" and not fact.visit else None
        return row is not None and row.kind == "outcome"

    def visits_named(self, day: int) -> dict[str, ReportFact]:
        """This facility's visits of a day, by their ids and by those of their later treatments."""
        named = {e.visit: e for e in self.of("visit") if e.day == day and e.here and e.visit}
        for _ in range(2):  # what one follows may have been joined to another laptop's visit
            named |= {e.visit: named[e.text] for e in self.of("later") if e.text in named}
        return named

    def cases(self, period: Period) -> Iterator[Event]:
        """New episodes. One that is confirmed after it was suspected is not ``new`` again."""
        for fact in self.illnesses():
            if not fact.here or not period.has(fact.day):
                continue
            days = self._days(fact)
            marks = ["new"] if self._is_new(fact, days) else []
            if fact.mark == "confirmed" and self._is_new(fact, days, of_confirmed=True):
                marks.append("confirmed")
            elif marks and not self._is_confirmed(fact, period, days):
                marks.append("suspected")
            if marks:
                reported = tuple(marks)
                yield Event(
                    count="cases", day=fact.day, fact=fact, marks=reported, codes=fact.codes
                )

    def _is_confirmed(self, suspected: ReportFact, period: Period, days: int) -> bool:
        """Whether this episode is confirmed here before the period ends."""
        same = self._same(suspected)
        for each in same[same.index(suspected) + 1 :]:
            if each.what == "cure" or not period.has(each.day) or self._is_new(each, days):
                break
            if each.mark == "confirmed" and each.here:
                return True
        return False

    def _same(self, fact: ReportFact) -> list[ReportFact]:
        key = illness_of(fact)
        return [each for each in self.illnesses("cure") if illness_of(each) == key]

    def _is_new(self, fact: ReportFact, days: int = 0, *, of_confirmed: bool = False) -> bool:
        same = self._same(fact)
        if fact.is_ruled_out:  # its visit was new, unless one for the same suspicion came before
            same = [each for each in self.of("illness") if illness_of(each) == illness_of(fact)]
        earlier = same[: same.index(fact)]
        if of_confirmed:
            earlier = [each for each in earlier if each.mark == "confirmed" or each.what == "cure"]
        if not earlier or (days and fact.day - earlier[-1].day > days):
            return True
        code = self.catalogue.concept(self.catalogue.rows.get(fact.row), illness_of(fact))
        code["coding"] = [*code.get("coding", ()), *({"code": each} for each in fact.codes)]
        shared = {"resourceType": "Condition", "code": code}
        reported = [(each.record, shared | msgspec.json.decode(each.dates)) for each in earlier]
        return not problems_of(
            reported, date.fromordinal(fact.day), closed=False, catalogue=self.catalogue
        ).items

    def _pregnancy(self, day: int, without: Container[bytes] = ()) -> Pregnancy:
        clues = [
            Clue(each.day, Says(int(says)), int(moment), int(begun), each.record)
            for each in self.of("clue")
            if each.record not in without
            for says, moment, begun in (each.numbers,)
        ]
        on = date.fromordinal(day)
        return pregnancy_by(clues, self.person.gender, age_of(self.person.birth, on), on)

    def _pregnant(self, day: int) -> tuple[str, ...]:
        is_so = any(self.of("clue")) and self._pregnancy(day).state in ("known", "conflict")
        return ("pregnant",) if is_so else ()

    def _contacts(self, done: Sequence[ReportFact]) -> Iterator[Event]:
        """One a day; the first is that of the pregnancy, wherever the earlier ones were."""
        for day, fact in {each.day: each for each in done if each.mark == "contact"}.items():
            pregnancy = self._pregnancy(day, without=self._ended_apart(day))
            if not pregnancy.is_likely:
                continue
            earlier = [e for e in self.of("clue") if e.mark == "contact" and e.day < day]
            marks = [] if any(each.record in pregnancy.records for each in earlier) else ["first"]
            if pregnancy.weeks is None or pregnancy.weeks < EARLY_WEEKS:
                marks.append("undated" if pregnancy.weeks is None else "early")
            yield Event(count="contacts", day=day, fact=fact, marks=tuple(marks))

    def _ended_apart(self, day: int) -> set[bytes]:
        """The records, of no visit, that end a pregnancy on a day: its check came before that."""
        clues = self.of("clue")
        ends = {e.record for e in clues if e.day == day and e.mark in ("birth", "loss")}
        of_visits = {e.record for e in self.facts if e.visit or e.what == "visit"}
        return ends - of_visits - {each.record for each in clues if each.day < day}

    def ends(self, period: Period) -> Iterator[tuple[ReportFact, int]]:
        """Once a pregnancy, the record here of its end, and the day after which it began.

        That is the first record whose ``mark`` says how it ended, if any does.
        """
        ended: list[list[ReportFact]] = []
        for fact in (e for e in self.of("clue") if e.day and e.numbers[0] == Says.ENDED):
            gap = fact.day - ended[-1][-1].day if ended else PREGNANCY_DAYS
            if gap >= PREGNANCY_DAYS or (gap and self._pregnancy(fact.day - 1).is_likely):
                ended.append([])
            ended[-1].append(fact)
        since = 0
        for same in ended:
            fact = min(same, key=lambda each: (not each.mark, each.day, not each.here))
            if fact.here and period.has(fact.day):
                yield fact, max(since, fact.day - PREGNANCY_DAYS)
            since = same[-1].day

    def _deliveries(self, period: Period) -> Iterator[Event]:
        """Recorded births, with their antenatal contacts at any place."""
        for fact, since in self.ends(period):
            day, weeks = fact.day, self._pregnancy(fact.day - 1).weeks
            if fact.mark != "birth" or (weeks is not None and weeks < BIRTH_WEEKS):
                continue
            count = len(list(self._contacts([e for e in self.of("clue") if since < e.day <= day])))
            marks = tuple(f"contacts{least}" for least in (4, 8) if count >= least)
            yield Event(count="deliveries", day=day, fact=fact, marks=marks)

    def _infants(self, period: Period, vaccines: Sequence[Vaccine]) -> Iterator[Event]:
        """A living child that turns one, for each vaccine of which it got dose 1 here."""
        birthday, died = born_on(self.person) + YEAR_DAYS, fhir_date_range(self.person.died)
        is_dead = died[0].toordinal() <= birthday if died else bool(self.person.died)
        if is_dead or not period.has(birthday):
            return
        doses = list(self._doses([e for e in self.of("dose") if 0 < e.day <= birthday], vaccines))
        third = {each.codes for each in doses if "dose3" in each.marks}
        for each in doses:
            if "dose1" in each.marks and each.fact and each.fact.here:
                marks = ("dose1",) if each.codes in third else ("dose1", "lacks3")
                yield replace(each, count="infants", marks=marks)

    def _doses(self, done: Sequence[ReportFact], vaccines: Sequence[Vaccine]) -> Iterator[Event]:
        """Numbered as the vaccination card numbers them."""
        given = [each for each in done if each.what == "dose"]
        if not given:
            return
        shots = [
            Shot(day=date.fromordinal(each.day), products=frozenset(each.codes), record=each.record)
            for each in self.of("dose")
            if each.day and each.mark != "weak"
        ]
        born = fhir_date_range(self.person.birth)
        numbers: dict[tuple[str, bytes], str] = {}
        if born:
            birth, day = born[0] + (born[1] - born[0]) // 2, date.fromordinal(given[-1].day)
            for current in schedule_progress(vaccines, birth, shots, day):
                for each in current.judged:
                    number = 0 if each.verdict is Verdict.ZERO else each.dose
                    if each.verdict in (Verdict.VALID, Verdict.ZERO):
                        numbers[current.vaccine.code, each.shot.record] = f"dose{number}"
        for fact in given:
            products = frozenset(fact.codes)
            lines = [each.code for each in vaccines if accepts(each, products)]
            for code in lines if TD.isdisjoint(products) else ["td"]:
                marks = (*self._pregnant(fact.day), numbers.get((code, fact.record), ""))
                yield Event(count="doses", day=fact.day, fact=fact, marks=marks, codes=(code,))

    def cohort(self, period: Period, codes: Sequence[str], count: str) -> Iterator[Event]:
        """Who was registered here with an illness in an earlier period, by the last pressure.

        A pressure counts wherever it was taken. Whoever has died by the period's end does not.
        """
        ill = (each for each in self.illnesses() if each.here and each.mark != "suspected")
        first = next((each for each in ill if has_illness(codes, each.codes)), None)
        if first is None or self._is_dead_by(period.last):
            return
        registered, since = cohort_days(period, count)
        if not registered.has(first.day):
            return
        last = self._last_contacts(since, period.last.toordinal())
        upper, lower = last.get("upper"), last.get("lower")
        mark = "unmeasured" if last.keys() & {"visit", "upper", "lower"} else "absent"
        if upper and lower and upper.day == lower.day:
            is_under = upper.numbers[0] < CONTROLLED[0] and lower.numbers[0] < CONTROLLED[1]
            mark = "controlled" if is_under else "uncontrolled"
        fact = (upper if upper and upper.here else None) or last.get("visit") or first
        yield Event(count=count, day=fact.day, fact=fact, marks=(mark,), codes=first.codes)

    def _is_dead_by(self, day: date) -> bool:
        """A death without a date has happened at the latest when it was recorded."""
        if died := fhir_date_range(self.person.died):
            return died[0] <= day
        recorded = DAY_ZERO + timedelta(days=self.person.death_ms // DAY_MS)
        return bool(self.person.died) and recorded <= day

    def _last_contacts(self, first: int, last: int) -> dict[str, ReportFact]:
        """By kind, the last fact of these days: this facility's, and anybody's blood pressure."""
        within = (each for each in self.facts if first <= each.day <= last)
        return {e.what: e for e in within if e.here or e.what in ("upper", "lower")}


@lru_cache(maxsize=16)
def cohort_days(period: Period, count: str) -> tuple[Period, int]:
    """In which period a cohort was registered, and from which day on its pressures count."""
    if count == "cohort":
        return period.before, period.first.toordinal()
    return period.earlier(6), period.earlier(3).last.toordinal() + 1


def _without_needless_proposals(facts: list[ReportFact]) -> list[ReportFact]:
    """Count no proposal for an illness that its visit has coded; the register keeps the words."""
    ill = [each for each in facts if each.what == "illness" and each.visit]
    coded = {(e.visit, e.row, e.is_closed) for e in ill if not e.is_proposed}
    needless = [e for e in ill if e.is_proposed and (e.visit, e.row, e.is_closed) in coded]
    return [replace(each, what="repeated") if each in needless else each for each in facts]


def _process(visit: ReportFact, reported: Sequence[ReportFact]) -> Iterator[str]:
    """How complete a visit's record is, and how long the patient waited for it."""
    if any(each.what == "illness" for each in reported):
        yield "diagnosed"
    if is_late(
        visit.at or (visit.day - DAY_ZERO.toordinal()) * DAY_MS, visit.saved_ms or visit.written_ms
    ):
        yield "late"
    for minutes in visit.numbers:
        yield "timed"
        yield from (f"within{most}" for most in WAITS if minutes <= most)


def _confirmed(fact: ReportFact, test: ReportFact, row: ConceptRow) -> ReportFact:
    """A closed test confirms no open illness: that would tell its result."""
    fits = fact.what == "illness" and not fact.is_proposed and test.day - fact.day in CONFIRMS_DAYS
    fits = fits and has_illness(row.about, fact.codes) and test.is_closed <= fact.is_closed
    return replace(fact, mark="confirmed") if fits else fact


@lru_cache(maxsize=1_024)
def has_name(row: ConceptRow, part: str) -> bool:
    """Whether a word of a county's definition means a row; it never sees a record's words."""
    return any(
        f" {normalised_name(part)}" in f" {normalised_name(name)}" for name in row.every_name
    )


def illness_of(fact: ReportFact) -> str:
    """What two records of one illness share: the category of ICD-10, or its range in ``_ONE``."""
    icd = next((code[:3] for code in fact.codes if code[0].isalpha()), "")
    icd = next((last for first, last in _ONE if first <= icd <= last), icd)
    return icd or next(
        iter(fact.codes), fact.row.removeprefix("other") or normalised_name(fact.text).strip("? ")
    )
