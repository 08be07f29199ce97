"""Puts a patient's chart together from the parts that the other modules work out."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import date
from functools import cached_property
from itertools import chain
from typing import Any, Final

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.catalogue import ConceptCatalogue, diagnosis_in, shipped_catalogue
from p2pmed.medical.catalogue.medicines import MedicineCodes, StoredCodes
from p2pmed.medical.fhir.display.absence import NOT_KNOWN, is_absence, none_of
from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.display.record_status import (
    belongs_in_summary,
    is_about_other_person,
    is_no_longer_current,
)
from p2pmed.medical.fhir.display.stored_summary import death_of
from p2pmed.medical.fhir.observations import OBSERVATION, observations_in
from p2pmed.medical.fhir.repeats import caching_by_resource
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.absences import with_denials
from p2pmed.medical.patient.chart.age import Age, age_of
from p2pmed.medical.patient.chart.allergies import ALLERGY, must_not_have, with_doubts
from p2pmed.medical.patient.chart.family import Relative, relatives_of
from p2pmed.medical.patient.chart.illnesses import (
    NamedIllness,
    free_words_in,
    illnesses_of,
    mentions_allergy,
    skin_tests_on,
)
from p2pmed.medical.patient.chart.measurements import SAME, latest_of
from p2pmed.medical.patient.chart.medicines import (
    MEDICATION_TYPES,
    ends_treatment,
    given_on,
    medicines_of,
)
from p2pmed.medical.patient.chart.pregnancy import Pregnancy, pregnancy_of
from p2pmed.medical.patient.chart.problems import problems_of
from p2pmed.medical.patient.chart.results import LatestResults, results_of
from p2pmed.medical.patient.chart.sources import (
    ChartItem,
    ChartItems,
    ContraindicationReason,
    FactState,
    SourceRecord,
    fhir_date_range,
    fhir_date_start,
)
from p2pmed.medical.patient.chart.weight import Weight, weight_of
from p2pmed.medical.patient.chart.writing_order import number_of
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.values import Redacted, field, replace

WITHDRAWN_MARKS: Final = frozenset(
    {
        TimelineMark.RETRACTED,
        TimelineMark.SUPERSEDED,
        TimelineMark.REFUSED,
        TimelineMark.FORKED,
        TimelineMark.ERASED,
    }
)
"""Marks of records that do not stand, and are in no chart."""


class Chart(Redacted, kw_only=True, dict=True):
    """One patient's clinical summary on one day. Rarely needed facts are computed lazily."""

    day: date = DAY_ZERO
    age: Age
    pregnancy: Pregnancy
    weight: Weight
    must_not_have: ChartItems
    problems: ChartItems
    illnesses: tuple[NamedIllness, ...] = ()
    """The ``problems``, and what only a visit's reason or a positive test names."""
    medicines: ChartItems
    records: tuple[SourceRecord, ...] = ()
    """The valid records, from which the lazy facts are computed."""
    observations: tuple[SourceRecord, ...] = ()
    """Each result and measurement, as ``observations_in`` finds them."""
    death: FactState
    """None where a registration is open and tells of no death up to that day."""
    died: str = ""
    """A FHIR date, ``yes`` if nobody knows the date, or empty."""
    relatives: tuple[Relative, ...] = ()
    catalogue: ConceptCatalogue = field(default_factory=shipped_catalogue)
    """By which its records were read."""
    is_partial: bool = False
    """Entries are missing that may overrule the others: nothing then counts as absent, and
    illnesses and medicines hold only as far as known."""
    has_closed_medicines: bool = False
    """She may have prescriptions under a key that the reader lacks."""
    is_only_awaited: bool = False
    """It is partial only because other places' news is old; nothing is damaged."""
    has_gap: bool = False
    """Of ``is_only_awaited``: a computer was lost or restored, so waiting may bring nothing."""
    has_earlier_namesake: bool = False
    """Of ``is_partial``: she may have another registration, with which nobody has compared this."""
    without_leavers: Chart | None = None
    """The chart without the entries of laptops that have left, if it has any."""
    has_waiting_change: bool = False
    """Whether a change by such a laptop waits for an administrator."""

    def _json_members(self) -> dict[str, object]:
        """The catalogue is the county's, and no part of her chart."""
        return {name: getattr(self, name) for name in self.__struct_fields__ if name != "catalogue"}

    @property
    def ended_by_leavers(self) -> set[bytes]:
        """The illnesses and medicines that only a laptop which has left says are over."""
        held = (*self.problems.items, *self.medicines.items)
        return {each.record for each in held if each.is_ended_by_leaver}

    @cached_property
    def given_today(self) -> tuple[ChartItem, ...]:
        """The medicines that were dispensed or administered on the chart's date."""
        return given_on(self.records, self.day)

    @cached_property
    def results(self) -> LatestResults:
        """The latest result of each test."""
        return results_of(self.observations, self.day, self.catalogue)

    @cached_property
    def skin_tests(self) -> Sequence[str]:
        """The skin tests of the chart's day, each with its result."""
        return skin_tests_on(self.observations, self.day, self.catalogue)

    @cached_property
    def free_words(self) -> tuple[str, ...]:
        """The chart's free-text phrases that match no entry of the clinical code catalogue.

        They come from visit reasons, tests and allergy denials.
        """
        denials = ((each.record, each.resource) for each in self.must_not_have.denials)
        unanswered = _with_notes(_absences(self.records))
        worded = (*_visits(self.records), *self.observations, *denials, *unanswered)
        return tuple({e: None for _, one in worded for e in free_words_in(one, self.catalogue)})

    def latest(self, code: str) -> Sequence[SourceRecord]:
        """Return the clinic readings for a LOINC code from the last day with any, oldest first."""
        return self._latest.get(SAME.get(code, code), ())

    @cached_property
    def _latest(self) -> Mapping[str, Sequence[SourceRecord]]:
        return latest_of(self.observations, self.day)

    def holds(self, members: Mapping[str, Any]) -> bool:
        """Whether one of the resources of which the chart was made speaks of what goes on."""
        kind = members.get("resourceType")
        if kind == "Condition" or kind in MEDICATION_TYPES:
            return id(members) in self._current
        return kind != "MedicationAdministration" and not is_no_longer_current(members)

    @cached_property
    def _current(self) -> frozenset[int]:
        lists = self.must_not_have, self.problems, self.medicines
        return frozenset(id(item.resource) for each in lists for item in each.items)


@caching_by_resource()
def chart_of(
    person: Mapping[str, Any],
    records: Iterable[SourceRecord],
    today: date,
    *,
    closed: bool = False,
    partial: bool = False,
    died: str = "",
    codes: MedicineCodes | None = None,
    catalogue: ConceptCatalogue | None = None,
) -> Chart:
    """What ``records`` say of ``person``, a FHIR Patient, on the day ``today``.

    The caller leaves out what was retracted or superseded, and says if any is ``closed`` to it,
    if the record is ``partial`` (damaged, awaited or out of reach), and if another registration of
    the person says that they ``died``. ``codes`` resolves the words of medicines without a code.
    """
    closed, catalogue = closed or partial, catalogue or shipped_catalogue()
    # Ties follow the order of writing, and never that of arrival.
    every = sorted(records, key=lambda each: (number_of(each[0]), each[0]))
    own = [each for each in every if _counts(each[1])]
    observations, inner = _observations(own)
    age = age_of(text_or_empty(person.get("birthDate")), today)
    weight, unsaid = (
        weight_of(observations, age, today),
        FactState.CLOSED if closed else FactState.UNKNOWN,
    )
    died = death_of(person) or died
    if (days := fhir_date_range(died)) and days[0] > today:
        died = ""
    last = min(today, days[1]) if days else today  # an illness of the last days never passes
    about = text_or_empty(person.get("gender")), age if not died else Age(), last, catalogue
    pregnancy = pregnancy_of((*own, *inner), *about)
    if partial:
        pregnancy, weight = _doubted(pregnancy, weight, own, about, today)
    pregnant = pregnancy.is_likely or pregnancy.ask_outcome
    if died:
        pregnancy = Pregnancy(state=FactState.NONE)
    is_unknown = pregnancy.state is FactState.UNKNOWN
    reported = (*own, *_refuted(every))
    problems = problems_of(reported, last, closed=closed, pregnant=pregnant, catalogue=catalogue)
    illnesses = illnesses_of(problems, _visits(own), observations, today, catalogue)
    barred = must_not_have(own, illnesses, catalogue, closed=closed, partial=partial)
    stops, codes = (each for each in every if ends_treatment(each[1])), codes or StoredCodes()
    sure = [each for each in barred.items if each.ground is not ContraindicationReason.WORDS]
    medicines = medicines_of(own, today, closed=closed, stops=stops, barred=sure, codes=codes)
    absences = _absences(own)
    worded = chain(problems.sources(), _visits(own), observations, _with_notes(absences))
    return Chart(
        day=today,
        age=age,
        pregnancy=replace(pregnancy, state=unsaid) if is_unknown else pregnancy,
        weight=replace(weight, state=unsaid) if weight.state is FactState.UNKNOWN else weight,
        must_not_have=with_doubts(barred, worded, medicines, catalogue, codes),
        problems=with_denials(problems, absences, ("Condition",)),
        illnesses=illnesses,
        medicines=with_denials(medicines, absences, MEDICATION_TYPES),
        records=tuple(own),
        observations=observations,
        death=FactState.KNOWN if died else FactState.NONE if person and not partial else unsaid,
        died=died,
        relatives=relatives_of(own),
        catalogue=catalogue,
        is_partial=partial,
    )


def barred_by(members: Mapping[str, Any]) -> tuple[ChartItem, ...]:
    """List the allergies and other drug contraindications that one FHIR resource implies."""
    if _cannot_bar(members) or not _counts(members):
        return ()
    own: list[SourceRecord] = [(b"", members)]
    day, catalogue = (
        max(fhir_date_start(occurred_day(members)) or DAY_ZERO, DAY_ZERO),
        shipped_catalogue(),
    )
    problems = problems_of(own, day, closed=False, catalogue=catalogue)
    illnesses = illnesses_of(problems, _visits(own), _observations(own)[0], day, catalogue)
    return must_not_have(own, illnesses, catalogue, closed=False).items


def bearing_on_bars(members: Mapping[str, Any]) -> FactState:
    """Classify whether a resource can affect the list of medicines a patient must not get.

    ``KNOWN``: it bars something, or ends an allergy. ``MAYBE``: only if a county codes its words.
    """
    if _cannot_bar(members):
        return FactState.NONE
    is_diagnosis = members.get("resourceType") == "Condition"
    if barred_by(members) or (
        is_diagnosis and mentions_allergy(diagnosis_in(shipped_catalogue(), members))
    ):
        return FactState.KNOWN
    is_free_text = is_diagnosis or members.get("resourceType") == "Encounter"
    parts = [members] if is_free_text else observations_in(members)
    return (
        FactState.MAYBE
        if any(free_words_in(each, shipped_catalogue()) for each in parts)
        else FactState.NONE
    )


def _cannot_bar(members: Mapping[str, Any]) -> bool:
    """A quick filter: most records are a number, or a medicine that is taken."""
    is_number = "valueQuantity" in members and "contained" not in members
    return is_number or (
        members.get("resourceType") in MEDICATION_TYPES and "doNotPerform" not in members
    )


def grounds_in(members: Mapping[str, Any]) -> set[ContraindicationReason | None]:
    """Return the kinds of drug contraindication, such as a past reaction, in a FHIR resource."""
    return {each.ground for each in barred_by(members)}


def _visits(records: Iterable[SourceRecord]) -> list[SourceRecord]:
    return [each for each in records if each[1].get("resourceType") == "Encounter"]


def _absences(records: Iterable[SourceRecord]) -> list[SourceRecord]:
    return [each for each in records if is_absence(each[1])]


def _with_notes(absences: Iterable[SourceRecord]) -> list[SourceRecord]:
    """The entries "allergies not known" that have a note, which may tell of one all the same."""
    noted = (each for each in absences if "note" in each[1] and none_of(each[1]) in NOT_KNOWN)
    return [each for each in noted if each[1].get("resourceType") == ALLERGY]


def _counts(members: Mapping[str, Any]) -> bool:
    return belongs_in_summary(members) and not is_about_other_person(members)


def _refuted(records: Iterable[SourceRecord]) -> list[SourceRecord]:
    verified = (each for each in records if "verificationStatus" in each[1])
    return [each for each in verified if "refuted" in concept_codes(each[1]["verificationStatus"])]


def _observations(
    records: Iterable[SourceRecord],
) -> tuple[tuple[SourceRecord, ...], list[SourceRecord]]:
    """Return all valid observations, and those of them that another resource contains."""
    every, inner = list[SourceRecord](), list[SourceRecord]()
    for record, members in records:
        if "contained" not in members and members.get("resourceType") != OBSERVATION:
            continue
        found = [(record, each) for each in observations_in(members)]
        if "contained" in members:
            found = [each for each in found if _counts(each[1])]
            inner += (each for each in found if each[1] is not members)
        every += found
    return tuple(every), inner


def _doubted(
    pregnancy: Pregnancy,
    weight: Weight,
    records: Iterable[SourceRecord],
    about: tuple[str, Age, date, ConceptCatalogue | None],
    today: date,
) -> tuple[Pregnancy, Weight]:
    """In a partial record, where only what was said today cannot be outdated."""
    reported = [each for each in records if not each[0] or occurred_day(each[1]) == str(today)]
    if (
        pregnancy.state is FactState.NONE
        and pregnancy_of(reported, *about).state is not FactState.NONE
    ):
        pregnancy = replace(pregnancy, state=FactState.UNKNOWN)
    return pregnancy, replace(weight, again=weight.again or weight.day != str(today))
