"""Make a patient's alarms follow a reading that was corrected or withdrawn.

The reading's day is judged twice, with its earlier version and with what stands now. Only a flag
for which that makes a difference is written again. A sign that somebody saw is never lost, and an
alarm that was answered stays answered.
"""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.typed_lookups import day_number_of
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.day_lists.facts import SIGN
from p2pmed.medical.care.visits.known_history import day_sent_on
from p2pmed.medical.care.visits.measurements.danger_signs import (
    CHEST_PAIN,
    PREGNANT,
    THIN,
    Danger,
    measured_by,
    signs_of,
)
from p2pmed.medical.care.visits.measurements.number_checks import MeasuredValue
from p2pmed.medical.care.visits.measurements.urgency import danger_with_check_in, pregnancy_of
from p2pmed.medical.care.visits.patient_context import PatientContext, patient_context_of
from p2pmed.medical.care.visits.privacy import IN_THE_RECORD
from p2pmed.medical.care.visits.usual_values import Level
from p2pmed.medical.catalogue import lab_result_in, typed_diagnosis
from p2pmed.medical.fhir.common_elements import resource_codes, resource_time
from p2pmed.medical.fhir.display.codes import codings_of, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.record import flag_texts
from p2pmed.medical.fhir.display.record_status import belongs_in_summary, is_about_other_person
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.patient.chart import Pregnancy, SourceRecord
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.origins import VISIT_ID_PATTERN, origin_event_in
from p2pmed.medical.record.records import later_record_versions, record_row
from p2pmed.medical.supply.medicines import read_ahead
from p2pmed.sentences import first_term, terms_of
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.patient.chart import OpenedChart

Members: TypeAlias = Mapping[str, Any]
Occasion: TypeAlias = tuple[str, str]
"""The time and the visit of what was saved together."""
CORRECTED: Final = "corrected"
RANK: Final = {None: 0, Level.NEXT: 1, Level.FIRST: 2}


class _Observed(Redacted):
    """What Observations say that can raise an alarm."""

    readings: tuple[MeasuredValue, ...] = ()
    told: tuple[str, ...] = ()
    """Signs that are entries of their own."""
    results: tuple[str, ...] = ()
    """Signs that test results are."""


async def follow_readings(
    node: VisitsContext, records: Iterable[bytes], *, is_typed: bool = False
) -> None:
    """Judge again the days of the Observations among ``records``, which no longer stand.

    ``is_typed``: staff have typed the new value, so it may raise an alarm outside a visit too.
    """
    changed: dict[bytes, list[bytes]] = {}
    for record in records:
        if (row := record_row(node.state(), record)) and (row.retracted or row.superseded_by):
            with suppress(Denied, NotFound), reads_to("select"):
                opened = await node.patients._opened(node.find(record))
                if opened and opened[0] == "Observation":
                    changed.setdefault(row.subject, []).append(record)
    for patient, gone in changed.items():
        with suppress(Denied, NotFound), reads_to("select"):  # then no alarm is shown here either
            await _follow(node, patient, gone, is_typed=is_typed)


async def _follow(
    node: VisitsContext, patient: bytes, gone: Sequence[bytes], *, is_typed: bool
) -> None:
    opened = await node.charts._open(patient)
    after = _own_records(node, opened)
    versions = {each for record in gone for each in later_record_versions(node.state(), record)}
    earlier = {each: opened.said.members[each] for each in gone if each in opened.said.members}
    before, newer = _apart(after, versions)
    touched = [*earlier.values(), *newer]
    may_raise = is_typed or any(map(_is_of_visit_or_form, touched))
    if not (may_raise or any(map(_is_alarm, after.values()))):
        return
    await read_ahead(node.desk)
    written = RecordBatch(node, patient)
    for day in filter(None, {day_number_of(resource_time(each)[:10]) for each in touched}):
        now = await patient_context_of(node, patient, node.desk.days.begins_ms(day))
        judge = _DayOfAlarms(node, now, await pregnancy_of(node, now, (), opened), after)
        judge.rewrite(written, [*before, *earlier.values()], after.values(), may_raise=may_raise)
    if written.has_drafts:
        await written.write()


def _own_records(node: VisitsContext, opened: OpenedChart) -> dict[bytes, Members]:
    clinic = clinic_of(node.desk)
    own = {each.id for each in opened.items if clinic.shares_place(each.author)}
    return {record: members for record, members in opened.records if record in own}


def _apart(
    records: Mapping[bytes, Members], named: Container[bytes]
) -> tuple[list[Members], list[Members]]:
    """The records that are not ``named``, and those that are."""
    others = [each for record, each in records.items() if record not in named]
    return others, [each for record, each in records.items() if record in named]


def _is_of_visit_or_form(members: Members) -> bool:
    """Whether it was judged when it was saved. What another program adds raises no flag."""
    return bool(VISIT_ID_PATTERN.fullmatch(origin_event_in(members))) or "derivedFrom" in members


def _is_alarm(members: Members) -> bool:
    is_ours = (each.get("system") == fhir.DANGER for each in codings_of(members.get("code")))
    return members.get("resourceType") == "Flag" and any(is_ours)


def _counts(members: Members) -> bool:
    is_hers = members.get("resourceType") == "Observation" and not is_about_other_person(members)
    return is_hers and belongs_in_summary(members) and not is_from_home(members)


def _period(flag: Members, name: str) -> str:
    return "".join(text_or_empty(each.get(name)) for each in json_objects([flag.get("period")]))


def _flag_texts(flags: Iterable[SourceRecord]) -> list[str]:
    return [*dict.fromkeys(chain(*(terms_of(flag_texts(each), "danger") for _, each in flags)))]


def _level(flags: Iterable[SourceRecord]) -> Level | None:
    codes = {code for _, each in flags for code in resource_codes(each)}
    return next((each for each in (Level.FIRST, Level.NEXT) if each in codes), None)


def _is_measured(text: str) -> bool:
    return text == THIN or bool(first_term(text, "measured"))


def _meaning(danger: Danger) -> tuple[Level | None, set[str]]:
    return danger.level, {*map(str, danger.words)}


def _together(dangers: Sequence[Danger]) -> Danger:
    words = dict.fromkeys(chain(*(each.words for each in dangers)))
    return Danger(level=max((e.level for e in dangers), key=RANK.__getitem__), words=(*words,))


def _stored(flags: Sequence[SourceRecord]) -> Danger:
    return Danger(level=_level(flags), words=(*_flag_texts(flags),))


def _levels(dangers: Iterable[Danger]) -> dict[str, Level | None]:
    return {words: each.level for each in dangers for words in each.words}


def _staying(
    flags: Sequence[SourceRecord], holding: Mapping[str, Level | None], ended: Container[str]
) -> Iterator[Danger]:
    """A flag may name readings of another time, and some that are closed to this reader."""
    for words in _flag_texts(flags):
        if _is_measured(words) and words not in ended:
            yield Danger(level=holding.get(words) or _level(flags), words=(words,))


def _not_first(readings: Iterable[MeasuredValue], danger: Danger) -> dict[str, MeasuredValue]:
    """A check-in's reading raises *See first* once, and is then not judged with the visit."""
    named = danger.words if danger.level is Level.FIRST else ()
    return {each.name: each for each in readings if f"{each.label} {each.text}" not in named}


def _rounds(readings: Iterable[MeasuredValue]) -> list[list[MeasuredValue]]:
    """Split readings of one moment where a measurement was taken again."""
    rounds: list[list[MeasuredValue]] = [[]]
    for each in readings:
        if any(each.name == other.name for other in rounds[-1]):
            rounds.append([])
        rounds[-1].append(each)
    return rounds


class _DayOfAlarms:
    """This place's flags of one patient and day, and the judgement that they rest on."""

    def __init__(
        self,
        node: VisitsContext,
        now: PatientContext,
        pregnancy: Pregnancy,
        current: Mapping[bytes, Members],
    ) -> None:
        self._node, self._now, self._pregnancy = node, now, pregnancy
        self._day = now.about.at[:10]
        self._visits = {origin_event_in(e): e for e in current.values() if "class" in e}
        self._flags: dict[Occasion, list[SourceRecord]] = {}
        for record, each in current.items():
            if _is_alarm(each) and (start := _period(each, "start"))[:10] == self._day:
                self._flags.setdefault((start, origin_event_in(each)), []).append((record, each))

    def rewrite(
        self,
        written: RecordBatch,
        before: Iterable[Members],
        after: Iterable[Members],
        *,
        may_raise: bool,
    ) -> None:
        """Add the flags by which the day differs, now that ``after`` stands and not ``before``."""
        old, new = self._observed(before), self._observed(after)
        occasions = sorted({*old, *new, *self._flags})
        explained = {*chain(*(each.results + each.told for each in old.values()))}
        seen = {each: self._seen(each, explained) for each in occasions}
        was, found = (dict(self._judge(occasions, each, seen)) for each in (old, new))
        holding = _levels(found.values())
        ended = _levels(was.values()).keys() - holding.keys()
        for each in occasions:
            flags = self._flags.get(each, [])
            if _meaning(was[each]) == _meaning(found[each]) and ended.isdisjoint(
                _flag_texts(flags)
            ):
                continue
            danger = _together([found[each], *_staying(flags, holding, ended)])
            if (flags or may_raise) and _meaning(danger) != _meaning(_stored(flags)):
                about = replace(self._now.about, at=each[0], visit=each[1])
                _replace_flags(written, about, flags, danger)
                _keep_signs(written, about, seen[each], danger.words)

    def _observed(self, resources: Iterable[Members]) -> dict[Occasion, _Observed]:
        found: dict[Occasion, list[Members]] = {}
        for each in resources:
            if resource_time(each)[:10] == self._day and _counts(each):
                found.setdefault((resource_time(each), origin_event_in(each)), []).append(each)
        return {occasion: self._read(some) for occasion, some in found.items()}

    def _read(self, observations: Sequence[Members]) -> _Observed:
        now, readings = self._now, list[MeasuredValue]()
        catalogue, is_grave = now.about.catalogue, self._node.medicines.tables.is_grave
        tests = [lab_result_in(catalogue, each) for each in observations]
        for members, test in zip(observations, tests, strict=True):
            readings += fhir.readings_of(members) or measured_by(catalogue, [test])
        reported = (
            text_or_empty(e.get("valueString")) for e in observations if SIGN in resource_codes(e)
        )
        expects = self._pregnancy.alarms or PREGNANT in now.told
        results = signs_of(catalogue, tests, is_grave, now.age, pregnant=expects)
        return _Observed((*readings,), (*reported,), (*results,))

    def _reasons(self, visit: str) -> tuple[str, ...]:
        concepts = json_objects(self._visits.get(visit, {}).get("reasonCode"))
        meant = (typed_diagnosis(self._now.about.catalogue, concept_text(e)) for e in concepts)
        return tuple(each.row.name() for each in meant if each.row)

    def _seen(self, occasion: Occasion, explained: Collection[str]) -> tuple[str, ...]:
        """The signs that stand in an occasion's flags, and in no other entry."""
        reasons = {CHEST_PAIN} & {*self._reasons(occasion[1])}
        named = _flag_texts(self._flags.get(occasion, ()))
        return tuple(e for e in named if not (e in explained or e in reasons or _is_measured(e)))

    def _judge(
        self,
        occasions: Iterable[Occasion],
        observed: Mapping[Occasion, _Observed],
        seen: Mapping[Occasion, tuple[str, ...]],
    ) -> Iterator[tuple[Occasion, Danger]]:
        """Judge each occasion as it was judged when it was saved, the earliest first."""
        now, at_door = (
            replace(self._now, earlier={}, told=()),
            dict[str, dict[str, MeasuredValue]](),
        )
        for occasion in occasions:
            own, waiting = observed.get(occasion, _Observed()), at_door.setdefault(occasion[1], {})
            now = replace(now, came_for=self._reasons(occasion[1]), told=(*now.told, *own.told))
            signs = (*seen[occasion], *(e for e in own.told if e != PREGNANT), *own.results)
            dangers = []
            for some in _rounds(own.readings):
                names = {each.name for each in some}
                before = [each for name, each in waiting.items() if name not in names]
                danger = danger_with_check_in(
                    now, self._pregnancy, signs, some, before, pregnant=False
                )
                dangers.append(danger)
                waiting = at_door[occasion[1]] = _not_first([*before, *some], danger)
                values = {each.name: each.value for each in some if each.value is not None}
                now = replace(now, earlier={**now.earlier, **values})
            yield occasion, _together(dangers)


def _are_answered(flags: Sequence[SourceRecord]) -> bool:
    return bool(flags) and all(first_term(flag_texts(each), "done") for _, each in flags)


def _flag(about: fhir.VisitSubject, danger: Danger, answered: Members | None) -> bytes:
    if answered is None:
        return fhir.danger_flag(about, danger)
    at, done = _period(answered, "end"), first_term(flag_texts(answered), "done")
    return fhir.danger_flag(replace(about, at=at), danger, ended=str(done), start=about.at)


def _replace_flags(
    written: RecordBatch,
    about: fhir.VisitSubject,
    flags: Sequence[SourceRecord],
    danger: Danger,
) -> None:
    """Put one flag in the place of an occasion's. It keeps their answer unless it is graver."""
    is_answered = _are_answered(flags) and RANK[danger.level] <= RANK[_level(flags)]
    sent = [each for each in flags if day_sent_on(each[1])]
    if sent and not danger.level:  # she was sent to hospital, and the reports count that
        danger, is_answered = Danger(level=_level(flags), words=(IN_THE_RECORD,)), True
    # A graver alarm is a new one, beside the answer that sent her to hospital.
    replaced = (
        [*dict((*sent, *flags))] if is_answered else [e for e, _ in flags if e not in dict(sent)]
    )
    if danger.level:
        raw = _flag(about, danger, dict(flags)[replaced[0]] if is_answered else None)
        written.add(raw, instead=replaced.pop(0) if replaced else b"", reason=CORRECTED)
    for record in replaced:
        written.withdraw(record, about.patient, reason=CORRECTED)


def _keep_signs(
    written: RecordBatch, about: fhir.VisitSubject, seen: Iterable[str], flagged: Collection[str]
) -> None:
    """A sign that counted only beside the reading becomes an entry of its own."""
    for words in seen:
        if words not in flagged:
            written.add(fhir.sign(about, str(words)))
