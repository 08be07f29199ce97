"""Reads the view for one period: each person's history, and what could not be read."""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from datetime import date
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Final, Protocol

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.views import OpenedRecord
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.prescriptions import prescribed_here
from p2pmed.medical.care.referrals import REFERRALS_VIEW
from p2pmed.medical.catalogue import (
    PROBLEM_KINDS,
    ConceptCatalogue,
    shipped_catalogue,
    typed_diagnosis,
)
from p2pmed.medical.catalogue.choices import typed
from p2pmed.medical.catalogue.lookup import standard_codes
from p2pmed.medical.catalogue.results import TEST_KINDS
from p2pmed.medical.catalogue.suitability import SexAndAge
from p2pmed.medical.catalogue.topics import explains_itself
from p2pmed.medical.catalogue.uncoded_words import waiting_in
from p2pmed.medical.clinic_time import clinic_today, clock_time
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.oversight.reports.answers import NotCounted, RegisterLine
from p2pmed.medical.oversight.reports.definitions import has_illness
from p2pmed.medical.oversight.reports.events import YEAR_DAYS, Event, History, cohort_days
from p2pmed.medical.oversight.reports.facts import (
    IS_DIAGNOSED,
    POSITIVE,
    REPORT_FACTS_VIEW,
    Person,
    ReportFact,
    facts_in,
    found_in,
)
from p2pmed.medical.oversight.reports.periods import Period
from p2pmed.medical.oversight.reports.rules import Line
from p2pmed.medical.patient.chart import age_of, visit_before
from p2pmed.medical.record.access.refiled_categories import finished_ms
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.records import record_row
from p2pmed.medical.supply.stockbook import own_place
from p2pmed.sentences import say, say_as
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.phones import Phones
    from p2pmed.medical.care.terminology import Terminology
    from p2pmed.medical.context import Records
    from p2pmed.medical.oversight.reports.context import ReportsContext
    from p2pmed.medical.supply.medicines.service import Medicines

    class _ReadingContext(Records, Protocol):
        codes: Terminology
        medicines: Medicines
        phones: Phones


AT_ONCE: Final = 4
"""People who are counted before other tasks get their turn."""
HIDDEN: Final = "***"
"""Stands in a register for a closed entry: a register is printed, and lies about."""
_FACT: Final = msgspec.msgpack.Decoder(ReportFact)
_PERSON: Final = msgspec.msgpack.Decoder(Person)
_SOURCE: Final = msgspec.msgpack.Decoder(OpenedRecord)
_IN_DAYS: Final = (
    "FROM report_source CROSS JOIN registration USING (patient) WHERE day BETWEEN ? AND ?"
)
_OF_PERSON: Final = "FROM registration CROSS JOIN {} USING (patient) WHERE person = ?"


async def refresh(node: _ReadingContext, patience_s: float | None) -> int:
    """Bring the view up to date; returns how many patients are still unread."""
    await node.catch_up()
    await node.codes.current()
    return await node.views.refresh(REPORT_FACTS_VIEW, patience_s=patience_s)


async def not_counted(
    node: _ReadingContext, period: Period, patience_s: float | None, illness: Sequence[str] = ()
) -> NotCounted:
    """Bring the view up to date, and say what it lacks."""
    unread = await refresh(node, patience_s)
    since, until = _begins_ms(node, period, 0), _begins_ms(node, period, 1)
    sql = """SELECT count(DISTINCT record) FROM report_fact
        WHERE here = 1 AND day = 0 AND written_ms >= ?"""
    [(undated,)] = node.views.query(REPORT_FACTS_VIEW, sql, (since,))
    undated += _vague_deaths(node, period) + _undated_deaths(node, since)
    lists = (each for each in node.phones.lists().lists if each.state in ("taken", "over"))
    out = sum(each.made < until and each.until >= since for each in lists)
    waiting = sum(since <= each.at < until for each in (await node.phones.waiting()).waiting)
    # A closed record's own day is sealed, so any later one may be a late entry for the period.
    closed = node.views.closed(REPORT_FACTS_VIEW, since_ms=since, ours=True)
    left_out = [fact async for _, fact in uncounted(node, period, illness) if not fact.is_unclear]
    return NotCounted(
        imported=sum(each.is_imported for each in left_out),
        undiagnosed=sum(not each.is_imported and not each.is_closed for each in left_out),
        closed=closed,
        undated=undated,
        unread=unread,
        phones=out + waiting,
        uncoded=sum(uncoded(node, period).values()),
    )


async def uncounted(
    node: _ReadingContext, period: Period, illness: Sequence[str] = ()
) -> AsyncIterator[tuple[Person, ReportFact]]:
    """What may be a case of the period and counts as none, each with its person."""
    sql = """SELECT person FROM report_imported CROSS JOIN registration USING (patient)
        WHERE day BETWEEN ?1 AND ?2 UNION
        SELECT person FROM report_fact CROSS JOIN registration USING (patient)
        WHERE here = 1 AND found = ?3 AND day BETWEEN ?1 AND ?2"""
    requested = period.first.toordinal(), period.last.toordinal(), POSITIVE
    people: dict[bytes, list[ReportFact]] = {
        who: [] for (who,) in node.views.query(REPORT_FACTS_VIEW, sql, requested)
    }
    async for history in _histories(node, people, ()):
        for fact in history.uncounted(period, illness):
            yield history.person, fact


def who_of(node: Records, patients: Sequence[bytes]) -> SexAndAge:
    """The sex and age that fit all of several patients, at any time of the last year."""
    found, day = list[SexAndAge](), clinic_today(node)
    for patient in patients:
        rows = node.views.query(
            REPORT_FACTS_VIEW, "SELECT who FROM report_person WHERE patient = ?", (patient,)
        )
        person = _PERSON.decode(rows[0][0]) if rows else Person(patient=patient)
        age = age_of(person.birth, day)
        found.append(SexAndAge(person.gender, max(0, age.youngest - 12), age.oldest))
    return SexAndAge.any_of(found)


def uncoded(
    node: _ReadingContext, period: Period | None = None, *, every_complaint: bool = False
) -> dict[tuple[str, str], int]:
    """How many entries wait, by kind and words: reasons and medicines last, else newest first.

    A complaint that its visit's diagnosis or its own words explain waits only with
    ``every_complaint``. Words that have become the name of a restricted row wait until their record
    is restricted too.
    """
    days = (period.first.toordinal(), period.last.toordinal()) if period else ()
    within = "WHERE here = 1 AND day BETWEEN ? AND ?" if period else ""
    sql = f"""SELECT kind, words, codes, count(*), min(closed), {IS_DIAGNOSED} AS is_diagnosed
        FROM report_uncoded {within} GROUP BY words, kind, codes, is_diagnosed
        ORDER BY kind IN ('reason', 'medicine'), max(day) DESC, words"""
    catalogue, found = node.codes.catalogue(), Counter[tuple[str, str]]()
    medicines = node.medicines.resolver()
    for kind, words, codes, count, is_closed, is_diagnosed in node.views.query(
        REPORT_FACTS_VIEW, sql, days
    ):
        concept = {"text": words, "coding": [{"code": each} for each in codes.split()]}
        if kind == "allergy":
            waits = not medicines.allergen(concept).substances
        elif kind == "medicine":
            waits = not medicines.medicine(concept).substances
        elif not every_complaint and _needs_no_code(catalogue, kind, words, is_diagnosed):
            row = typed(catalogue, kind, words).row
            waits = bool(row and row.secret and not is_closed)
        elif not (waits := catalogue is shipped_catalogue()):
            meant, kinds = (
                typed(catalogue, kind, words),
                TEST_KINDS if kind == "test" else PROBLEM_KINDS,
            )
            row, waits = meant.row, meant.waits
            if any(standard_codes(concept)) and not shipped_catalogue().row_in(concept, kinds):
                row = catalogue.row_in(concept, kinds)  # another program's code
                waits = row is None or _has_unread(node, catalogue, kind, words)
            waits |= bool(row and row.secret and not is_closed)
        if waits:
            found[kind, words] += count
    return found


def _needs_no_code(catalogue: ConceptCatalogue, kind: str, text: str, is_diagnosed: bool) -> bool:
    return is_diagnosed or (kind == "reason" and explains_itself(catalogue, text))


def _has_unread(node: Records, catalogue: ConceptCatalogue, kind: str, text: str) -> bool:
    """Whether a record with these words waits although its code has a row by now."""
    sql = """SELECT source FROM report_uncoded CROSS JOIN report_source USING (record)
        WHERE kind = ? AND words = ?"""
    sources = (
        _SOURCE.decode(raw).raw for (raw,) in node.views.query(REPORT_FACTS_VIEW, sql, (kind, text))
    )
    return any(any(waiting_in(catalogue, parse_json(raw, "record"))) for raw in sources)


def source_of(node: Records, record: bytes) -> bytes | None:
    """The FHIR resource of a record that waits to be coded."""
    rows = node.views.query(
        REPORT_FACTS_VIEW, "SELECT source FROM report_source WHERE record = ?", (record,)
    )
    return _SOURCE.decode(rows[0][0]).raw if rows else None


def _reread(
    node: Records, catalogue: ConceptCatalogue, where: str, values: Sequence[object]
) -> Iterator[tuple[bytes, ReportFact]]:
    """Facts that this place's own rows and names may change, each with its person."""
    if catalogue is not shipped_catalogue():
        for person, raw in node.views.query(
            REPORT_FACTS_VIEW, f"SELECT person, source {where}", values
        ):
            yield from ((person, each) for each in facts_in(_SOURCE.decode(raw), catalogue))


def _vague_deaths(node: Records, period: Period) -> int:
    """People who died in a month or year that lies only partly in the period."""
    sql = """SELECT count(*) FROM (SELECT died, died_by, min(died_by - died)
        FROM report_person CROSS JOIN registration USING (patient)
        WHERE died_by >= ?1 GROUP BY person) WHERE died <= ?2 AND (died < ?1 OR died_by > ?2)"""
    days = period.first.toordinal(), period.last.toordinal()
    return int(node.views.query(REPORT_FACTS_VIEW, sql, days)[0][0])


def _undated_deaths(node: Records, since_ms: int) -> int:
    """People whose death has no date under any registration, and was recorded since then."""
    sql = """SELECT count(DISTINCT person) FROM report_person CROSS JOIN registration AS one
        USING (patient) WHERE undated_ms >= ? AND NOT EXISTS (
            SELECT 1 FROM registration CROSS JOIN report_person USING (patient)
            WHERE person = one.person AND +died_by > 1)"""
    return int(node.views.query(REPORT_FACTS_VIEW, sql, (since_ms,))[0][0])


def _begins_ms(node: Records, period: Period, after: int) -> int:
    return node.desk.days.begins_ms(
        ((period.last if after else period.first) - DAY_ZERO).days + after
    )


async def histories(
    node: ReportsContext, period: Period, lines: Sequence[Line]
) -> AsyncIterator[History]:
    """Of all for whom something was done here in the period; or, for a cohort, before it."""
    query, last = node.views.query, period.last.toordinal()
    cohort = any(line.count == "cohort" for line in lines)
    first = (period.before if cohort else period).first.toordinal()
    sql = """SELECT person FROM report_fact CROSS JOIN registration USING (patient)
        WHERE here = 1 AND day BETWEEN ?1 AND ?2 UNION
        SELECT person FROM report_person CROSS JOIN registration USING (patient)
        WHERE died_by BETWEEN ?1 AND ?2"""
    people: dict[bytes, list[ReportFact]] = {
        person: [] for (person,) in query(REPORT_FACTS_VIEW, sql, (first, last))
    }
    people |= {person: [] for person in _followed(node, period, lines)}
    for patient, fact in _referrals(node, period):
        found = query(
            REPORT_FACTS_VIEW, "SELECT person FROM registration WHERE patient = ?", (patient,)
        )
        people.setdefault(found[0][0] if found else patient, []).append(fact)
    async for history in _histories(node, people, lines):
        yield history


async def histories_with(
    node: _ReadingContext, period: Period, lines: Sequence[Line], codes: Sequence[str]
) -> AsyncIterator[History]:
    """Only of those with one of these illnesses or a positive test, found here in the period."""

    def fits(found: str | None) -> bool:
        return found == POSITIVE or bool(found and codes and has_illness(codes, found.split()))

    query, days = node.views.query, (period.first.toordinal(), period.last.toordinal())
    # SQLite jumps from each value of an index to the next only if it is told so.
    each_once = """WITH RECURSIVE seen(found) AS (SELECT '' UNION ALL SELECT (
        SELECT min(found) FROM report_fact WHERE here = 1 AND found > seen.found
        ) FROM seen WHERE found IS NOT NULL) SELECT found FROM seen"""
    sql = """SELECT person FROM report_fact CROSS JOIN registration USING (patient)
        WHERE here = 1 AND found = ? AND day BETWEEN ? AND ?"""
    wanted = [found for (found,) in query(REPORT_FACTS_VIEW, each_once, ()) if fits(found)]
    people = [who for found in wanted for (who,) in query(REPORT_FACTS_VIEW, sql, (found, *days))]
    again = _reread(node, node.codes.catalogue(), _IN_DAYS, days)
    people += (who for who, fact in again if fits(found_in(fact)))
    async for history in _histories(node, {person: [] for person in people}, lines):
        yield history


async def _histories(
    node: _ReadingContext, people: dict[bytes, list[ReportFact]], lines: Sequence[Line]
) -> AsyncIterator[History]:
    sql = f"SELECT fact {_OF_PERSON.format('report_fact')}"
    sources = _OF_PERSON.format("report_source")
    catalogue, tables = node.codes.catalogue(), node.medicines.tables
    for number, (person, facts) in enumerate(people.items(), 1):
        facts += [
            _FACT.decode(raw) for (raw,) in node.views.query(REPORT_FACTS_VIEW, sql, (person,))
        ]
        again = [fact for _, fact in _reread(node, catalogue, sources, (person,))]
        records = {each.record for each in again}
        facts = [*(each for each in facts if each.record not in records), *again]
        facts = [each for each in facts if not _is_taken_back(node, each.stands_for)]
        facts = [*map(partial(_as_first_saved, node), facts)]
        facts = _as_made_up(node, person, facts) if node.is_practice else facts
        yield History(person_of(node, person), facts, lines, catalogue, tables)
        if number % AT_ONCE == 0:
            await yield_to_loop()


def _as_first_saved(node: Records, fact: ReportFact) -> ReportFact:
    """Add when a corrected visit was first saved, since a correction is no late entry."""
    is_corrected = fact.what == "visit" and fact.record != fact.first
    return replace(fact, saved_ms=finished_ms(node, fact.record)) if is_corrected else fact


def _is_taken_back(node: Records, record: bytes) -> bool:
    """Whether another facility has withdrawn or corrected its diagnosis; the ledger says so openly.

    Its case then counts here: a missed case costs more than one that is counted twice.
    """
    row = record_row(node.state(), record) if record else None
    return row is not None and (row.retracted or bool(row.superseded_by))


def _as_made_up(node: Records, person: bytes, facts: list[ReportFact]) -> list[ReportFact]:
    """In a practice network, a visit from before the patient's registration is part of the made-up
    past, and counts as written when it took place.
    """
    row = patient_row(node.state(), person)
    entry = node.find(row.entry) if row else None
    since = entry.envelope.hlc >> 16 if entry else 0
    return [
        replace(e, written_ms=e.at, saved_ms=0) if e.what == "visit" and 0 < e.at < since else e
        for e in facts
    ]


def _followed(node: ReportsContext, period: Period, lines: Sequence[Line]) -> Iterator[bytes]:
    """People who count although they may not have come: one-year-olds, and an older cohort."""
    if any(line.count == "infants" for line in lines):
        sql = """SELECT person FROM report_person CROSS JOIN registration USING (patient)
            WHERE born BETWEEN ? AND ?"""
        born = [day.toordinal() - YEAR_DAYS for day in (period.first, period.last)]
        yield from (person for (person,) in node.views.query(REPORT_FACTS_VIEW, sql, born))
    if codes := [code for line in lines if line.count == "cohort6" for code in line.codes]:
        sql = """SELECT person, fact FROM report_fact CROSS JOIN registration USING (patient)
            WHERE here = 1 AND day BETWEEN ? AND ?"""
        then, _ = cohort_days(period, "cohort6")
        days = then.first.toordinal(), then.last.toordinal()
        rows = node.views.query(REPORT_FACTS_VIEW, sql, days)
        again = _reread(node, node.codes.catalogue(), _IN_DAYS, days)
        yield from (who for who, fact in again if has_illness(codes, fact.codes))
        yield from (who for who, raw in rows if has_illness(codes, _FACT.decode(raw).codes))


def person_of(node: Records, person: bytes) -> Person:
    """Who somebody is, under all registrations."""
    sql = f"SELECT who {_OF_PERSON.format('report_person')} ORDER BY patient, record"
    return _one(
        [_PERSON.decode(raw) for (raw,) in node.views.query(REPORT_FACTS_VIEW, sql, (person,))],
        person,
    )


def _one(known: list[Person], patient: bytes) -> Person:
    """Joined registrations: the most exact birth date, and a death under any of them."""
    if not known:
        return Person(patient=patient)
    birth, died = (max((getattr(e, name) for e in known), key=len) for name in ("birth", "died"))
    sexes = {each.gender for each in known if each.gender in ("female", "male")}
    first = min((each for each in known if each.died), key=attrgetter("death_ms"), default=known[0])
    return replace(
        known[0],
        birth=birth,
        died=died,
        death_ms=first.death_ms,
        is_death_ours=first.is_death_ours,
        gender=sexes.pop() if len(sexes) == 1 else "",
    )


def _referrals(node: Records, period: Period) -> Iterator[tuple[bytes, ReportFact]]:
    desk, since, until = node.desk, _begins_ms(node, period, 0), _begins_ms(node, period, 1)
    sql = """SELECT id FROM referral WHERE sender = ?1 AND sent_ms BETWEEN ?2 AND ?3
        UNION SELECT id FROM referral WHERE sender = ?1 AND sent_ms = -1"""
    for (sent,) in node.views.query(REFERRALS_VIEW, sql, (own_place(desk), since, until)):
        entry = desk.find(sent)
        if entry is not None and since <= (wall := entry.envelope.wall) < until:
            near = wall // DAY_MS
            day = max(e for e in (near - 1, near, near + 1) if desk.days.begins_ms(e) <= wall)
            day += DAY_ZERO.toordinal()
            fact = ReportFact(
                what="referral", day=day, record=sent, first=sent, written_ms=wall, here=True
            )
            yield entry.envelope.subject, fact


async def paper_referrals(
    node: Records, day: date, days: int, patience_s: float
) -> list[tuple[bytes, date]]:
    """The patients and days of the letters on paper of the ``days`` up to ``day``."""
    await node.views.refresh(REPORT_FACTS_VIEW, patience_s=patience_s)
    sql = "SELECT patient, fact FROM report_fact WHERE here = 1 AND day >= ? ORDER BY day DESC"
    rows = node.views.query(REPORT_FACTS_VIEW, sql, (day.toordinal() - days,))
    facts = ((patient, _FACT.decode(raw)) for patient, raw in rows)
    return [(who, date.fromordinal(fact.day)) for who, fact in facts if fact.what == "referral"]


def prescribed_at(node: ReportsContext, history: History) -> dict[bytes, list[str]]:
    """By the record of a visit, the medicines that were prescribed at it.

    One of no visit is listed under its day's first; for one of version 0.6, the visit is guessed.
    """
    sql = """SELECT patient FROM registration
        WHERE person IN (SELECT person FROM registration WHERE patient = ?)"""
    patients = [
        each for (each,) in node.views.query(REPORT_FACTS_VIEW, sql, (history.person.patient,))
    ]
    with reads_to("select"):
        lines = sorted(line for each in patients for line in prescribed_here(node, each))
    visits = sorted((e for e in history.of("visit") if e.here), key=lambda each: each.written_ms)
    found = dict[bytes, list[str]]()
    for day, moment, medicine, name in lines:
        if of_day := [each for each in visits if each.day == day + DAY_ZERO.toordinal()]:
            at = 0 if name else visit_before(moment, [each.written_ms for each in of_day])
            visit = history.visits_named(of_day[at].day).get(name, of_day[at])
            found.setdefault(visit.record, []).append(medicine or HIDDEN)
    return found


def _main_diagnosis_first(node: Records, facts: list[ReportFact]) -> list[ReportFact]:
    """Sort a visit's facts as they were entered, if it has several diagnoses."""
    if sum(each.what == "illness" for each in facts) < 2:
        return facts
    return sorted(facts, key=lambda each: e.envelope.hlc if (e := node.find(each.first)) else 0)


def register_line(
    node: Records,
    history: History,
    event: Event,
    row: Line | None,
    prescribed: Mapping[bytes, Sequence[str]],
) -> tuple[RegisterLine, list[ReportFact]]:
    """The visit at which something happened, and the facts that the line shows.

    A line that is behind the number of ``row`` because of a closed entry has no name: the row's
    label would tell the secret.
    """
    fact, who = event.fact, history.person
    visits = [each for each in history.of("visit") if each.here and each.day == event.day]
    visit = next((e for e in visits if fact is e or fact in history.beside(e)), None)
    said = _main_diagnosis_first(node, history.beside(visit)) if visit else [fact] if fact else []
    said += [each for each in history.diagnoses(visit) if each not in said] if visit else []

    def words(*whats: str) -> str:
        texts = (_shown(each) for each in said if each.what in whats)
        return join_parts(
            ", ", (read_stored_sentence(each, "entered") for each in dict.fromkeys(texts))
        )

    why, ordered = [fact] if fact else [], prescribed.get(visit.record, ()) if visit else ()
    if row and row.codes and event.count == "visits":
        why = [each for each in (*why, *said) if has_illness(row.codes, each.codes)]
    is_secret = row is not None and bool(why) and all(each.is_closed for each in why)
    diagnoses = words("illness", "denial", "repeated")
    line = RegisterLine(
        number=0,
        day=date.fromordinal(event.day).isoformat(),
        patient=who.patient,
        name=HIDDEN if is_secret else who.name,
        village="" if is_secret else who.village,
        months=history.months(event.day),
        sex=who.gender,
        attendance=history.attendance(visit) if visit else "",
        tests=_tests(said),
        diagnoses=diagnoses,
        reason=_reason(visit, diagnoses),
        treatment=words("given", "dose"),
        prescribed=join_parts(", ", (say_as("medicine", each) for each in dict.fromkeys(ordered))),
        referred=any(each.what in ("referral", "transfer") for each in said),
        temperature=_measured(said, visit, "temperature"),
        pressure=_measured(said, visit, "upper", "lower"),
    )
    shown = [each for each in said if each.what != "referral" and not each.is_closed]
    return line, [*filter(None, [visit]), *shown, *(why if is_secret else ())]


def _reason(visit: ReportFact | None, diagnoses: str) -> str:
    """A visit's open reasons, in place of a diagnosis. A restricted one is a record of its own."""
    return visit.text if visit and not (diagnoses or visit.is_closed) else ""


def _measured(said: Sequence[ReportFact], visit: ReportFact | None, *parts: str) -> str:
    """The visit's own readings. The last that was taken apart from it only fills a gap."""
    found = [each for each in said if each.what in parts and not each.is_closed]
    own = [each for each in found if visit and _is_of(each, visit)]
    readings = dict[bytes, dict[str, ReportFact]]()
    for each in sorted(own or found, key=lambda each: each.at):
        readings.setdefault(each.record if own else b"", {})[each.what] = each
    return "; ".join(_reading(e, parts, is_repeated=len(readings) > 1) for e in readings.values())


def _is_of(fact: ReportFact, visit: ReportFact) -> bool:
    """A check-in that was written apart has an id of its own."""
    return fact.visit == visit.visit or (bool(fact.visit) and fact.at <= visit.at)


def _reading(numbers: dict[str, ReportFact], parts: Sequence[str], *, is_repeated: bool) -> str:
    text = "/".join(f"{numbers[e].numbers[0]:g}" if e in numbers else "" for e in parts)
    time = clock_time(max(each.at for each in numbers.values())) if is_repeated else ""
    return text.removesuffix("/") + (f" ({time})" if time else "")


def _tests(said: Sequence[ReportFact]) -> str:
    """Each result with its meal, and a repeated test's with their times."""
    tests = [each for each in said if each.what == "test"]
    names, texts = [each.row or each.text for each in tests], list[str]()
    for each, name in zip(tests, names, strict=True):
        time = clock_time(each.at) if names.count(name) > 1 else ""
        beside = (
            "" if each.is_closed else join_parts(", ", (each.meal.words if each.meal else "", time))
        )
        text = read_stored_sentence(_shown(each), "entered")
        texts.append(say("{0} ({1})", text, beside) if beside else text)
    return join_parts(", ", dict.fromkeys(texts))


def _shown(fact: ReportFact) -> str:
    if fact.is_closed:
        return HIDDEN
    if fact.mark == "suspected" and {*"?？؟"}.isdisjoint(fact.text):
        says_doubt = typed_diagnosis(shipped_catalogue(), fact.text).certainty == fact.mark
        return fact.text if says_doubt else f"{fact.text}?"
    if (
        fact.what == "denial"
        and typed_diagnosis(shipped_catalogue(), fact.text).certainty != fact.mark
    ):
        return f"{fact.text}, ruled out"
    return f"{fact.text}: {fact.result}" if fact.result else fact.text
