"""What the gate takes from a chart: allergies, medicines, weight, age, pregnancy.

Rule: it reads no record; the chart works out every fact. What is not there is not known, and never
"none". Words that carry no code are kept as they were written. Pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date, timedelta
from functools import cached_property
from typing import Final

from p2pmed.medical.catalogue import (
    PROBLEM_KINDS,
    Certainty,
    ConceptCatalogue,
    Diagnosis,
    diagnosis_in,
    shipped_catalogue,
)
from p2pmed.medical.catalogue.medicines import ProductCode, codes_of_system
from p2pmed.medical.catalogue.rows import SUBSTANCE_SYSTEM
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.codes import codings_of, concept_codes, concept_sentence
from p2pmed.medical.fhir.repeats import caching_by_resource
from p2pmed.medical.patient.chart import (
    ADMINISTERED,
    MEDICATION_FIELD,
    ORDERED,
    RECENT_DAYS,
    STATED,
    UNNAMED,
    Age,
    Allergy,
    Chart,
    ChartItem,
    ContraindicationReason,
    EndReason,
    FactState,
    Measured,
    NamedIllness,
    allergy_for,
    allergy_in,
    assumed_over,
    begins_on,
    fhir_date_start,
    fills_order,
    is_diagnosed,
    is_drug_allergy,
    may_last,
    orders_of,
    proposed_in,
    resource_moment_ms,
    says_lasting,
    start_of,
    was_asked,
)
from p2pmed.medical.record.origins import is_dose_under_order, original_order_id, resource_origin
from p2pmed.medical.supply.medicines.names import MedicineResolver
from p2pmed.medical.supply.medicines.orders import Frequency, Intake, Schedule
from p2pmed.medical.supply.medicines.rulebook.rule import AFTER_DAYS_MAX
from p2pmed.medical.supply.medicines.stored_medication import StoredMedicine, medicine_order_in
from p2pmed.medical.supply.medicines.tables import Substance
from p2pmed.values import Redacted, field, replace

__all__ = [
    "CHILD_MONTHS",
    "UNNAMED",
    "Allergy",
    "Measured",
    "PatientFacts",
    "PatientMedicine",
    "known_of",
]

LATELY_DAYS: Final = 90
"""How many days back a single dose counts against the next."""
CHILD_MONTHS: Final = 144
"""Under twelve years a dose needs a weight."""


class PatientMedicine(Redacted, kw_only=True):
    """A medicine that the patient has, or was prescribed."""

    words: tuple[str, ...]
    days: int | None
    """How long what is in the house still lasts; ``None`` if nobody knows."""
    substances: tuple[str, ...] = ()
    """The codes of all that is in it, if it is coded."""
    route: str = ""
    """A value of ``Route``; empty if neither the record nor the product's form says it."""
    course_days: int | None = None
    """The length of its whole course; ``None`` if it has no end, or nobody knows."""
    never: bool = False
    """It is an order *not* to give it."""
    is_beside: bool = False
    """It is being given in the same step."""
    daily: Intake = field(default_factory=dict)
    """Of one that is being given or ``goes_on``; empty if nothing says."""
    once: Intake = field(default_factory=dict)
    """Its largest single dose; empty if nothing says."""
    goes_on: bool = False
    """It is taken today: its supply lasts, or it is prescribed, or the patient says so."""
    begins_in: int = 0
    """Days until it was handed out, if the chart is that of an earlier day."""
    is_later: bool = False
    """It was ordered after the chart's day, from which ``days`` count."""
    ran_out: bool = False
    """It is a lasting treatment whose supply is used up: more of it is no second medicine."""
    is_lasting: bool = False
    """It goes on until somebody stops it, so more of the same dose is a refill."""
    is_prescribed: bool = False
    guessed_days_ago: int | None = None
    """Of an order that is assumed to be over: the days since its latest possible end."""
    is_course: bool = False
    """Its record says that it is one."""
    as_needed: bool = False
    given_today: tuple[Intake, ...] = ()
    """Each dose that was given for today only."""
    ordered_today: tuple[Intake, ...] = ()
    """A day's amount of each order of today that goes on; they are all taken."""
    rest: Schedule | None = None
    """How often, and for how many days from today on, it is still given; ``None`` if unknown."""


class PastSupply(Redacted, kw_only=True):
    """A period for which a patient recently had a supply of a medicine.

    An order with dose steps has one for each step.
    """

    taken: PatientMedicine
    start: int
    """Its first day, counted from today."""
    end: int
    """The day after its last, as it was planned."""
    was_stopped: bool


class PatientFacts(Redacted, kw_only=True, dict=True):
    """The patient data that medication safety checks use, such as allergies and current drugs."""

    allergies: tuple[Allergy, ...] = ()
    asked: bool = False
    """Whether anybody has recorded an answer about allergies."""
    taken: tuple[PatientMedicine, ...] = ()
    assumed_over: tuple[PatientMedicine, ...] = ()
    """Orders and supplies of the last year of which nobody said when the treatment ends."""
    supplies: tuple[PastSupply, ...] = ()
    """All that was taken within the longest time for which an interaction may go on."""
    days_since: Mapping[str, int] = field(default_factory=dict)
    """By substance, the days since it was last handed out before today, if that was lately."""
    months: int | None = None
    """Age; of a year or month of birth, the youngest that somebody can be."""
    age: Age = Age()
    weight: Measured | None = None
    """In grams; a doubted one only of a child who has no other, and is weighed again."""
    weigh_again: bool = False
    is_weight_doubted: bool = False
    illnesses: tuple[Diagnosis, ...] = ()
    past_codes: tuple[str, ...] = ()
    """The ICD-10 codes of the illnesses that are over, unless they were only suspected."""
    proposed_illnesses: tuple[Diagnosis, ...] = ()
    """The rows whose names stand in diagnoses and reasons that wait to be coded."""
    proposed_allergies: tuple[Allergy, ...] = ()
    own_words: tuple[str, ...] = ()
    """Illness texts, past ones too, that say more than a row's name. No finding quotes them."""
    free_words: tuple[str, ...] = ()
    """Likewise the reasons and uncoded tests of all times."""
    results: Mapping[str, Measured] = field(default_factory=dict)
    """The newest of each test, by the id of its row."""
    uncoded: tuple[tuple[str, str], ...] = ()
    """Recent results that wait to be coded: the test's id if that is known, and the words."""
    unsettled: tuple[str, ...] = ()
    """The words of those that no row knows, and are neither a number nor negative."""
    uninterpreted: frozenset[str] = frozenset()
    """The tests among these that have a code, and came with a field that nothing interprets."""
    waiting: tuple[str, ...] = ()
    """The words of uncoded diagnoses and tests that a question may repeat."""
    needs_code: bool = True
    """``False`` if the only uncoded illnesses are complaints of visits that have a diagnosis."""
    explained: frozenset[str] = frozenset()
    """Those of ``waiting`` that are only complaints of visits that have a diagnosis."""
    quoted: tuple[bytes, ...] = ()
    """The results and diagnoses whose contents a stored finding may repeat."""
    catalogue: ConceptCatalogue = field(default_factory=shipped_catalogue)
    pregnant: bool | None = None
    likely_pregnant: bool = False
    """Whether a record speaks for it."""
    weeks: int | None = None
    """Of the pregnancy."""
    died: bool = False
    closed: bool = False
    """Whether some records do not open here."""
    has_closed_medicines: bool = False
    """Whether she may have prescriptions that do not open here."""
    erased: bool = False
    """Whether the patient's record was erased."""
    missing: bool = False
    """Entries of the record are damaged on this device, or have not come from the county."""
    is_only_awaited: bool = False
    """Of ``missing``: other places' news is old, and nothing is damaged."""
    has_gap: bool = False
    """Of ``is_only_awaited``: a computer was lost or restored, so waiting may bring nothing."""
    has_earlier_namesake: bool = False
    """Of ``missing``: she may have another registration, with which nobody has compared this."""
    without_leavers: PatientFacts | None = None
    """What is known without the entries of laptops that have left the clinic, if there are any."""
    has_waiting_change: bool = False
    """Whether a change by such a laptop waits for an administrator."""

    @property
    def filtration(self) -> Measured | None:
        """The newest eGFR."""
        return self.results.get("egfr")

    def resolver(self, tables: Mapping[str, Substance]) -> MedicineResolver:
        """Return a lookup of medicine names whose results are cached with the chart."""
        if not self._resolver or self._resolver[0].tables is not tables:
            self._resolver[:] = [MedicineResolver(tables, self.catalogue)]
        return self._resolver[0]

    @cached_property
    def _resolver(self) -> list[MedicineResolver]:
        return []


@caching_by_resource()
def known_of(chart: Chart, *, closed: bool, erased: bool = False) -> PatientFacts:
    """Extract from ``chart`` the facts that the medication safety checks need."""
    age, weight, state, today = chart.age, chart.weight, chart.pregnancy.state, chart.day
    usable = weight.state is FactState.KNOWN or (age.is_known and age.may_be(0, CHILD_MONTHS))
    barred, results, catalogue = chart.must_not_have.items, chart.results, chart.catalogue
    # Words without a code are only asked about, as ``proposed_allergies``.
    sure = [
        each
        for each in barred
        if each.ground not in (ContraindicationReason.ORDER, ContraindicationReason.WORDS)
    ]
    worded = (each for each in barred if each.ground is ContraindicationReason.WORDS)
    loose = (each for each in worded if not codings_of(each.resource["code"]))
    said, recent = [each.diagnosis for each in chart.illnesses], [*_recent(chart)]
    waiting = [e for e in chart.illnesses if e.diagnosis.waits or not e.diagnosis.codes]
    unexplained = _unexplained(waiting, chart)
    written = dict.fromkeys((*(e.words for e in said), *(e.name for e in chart.problems.past)))
    uncoded = dict.fromkeys(each.words for each in said if each.waits)
    proposed = tuple(each for words in uncoded for each in proposed_in(catalogue, words, True))
    over = assumed_over(chart.medicines, str(today - timedelta(RECENT_DAYS)))
    lately = sorted(_dispensed_lately(recent, today), key=lambda e: -e[0])
    found = (
        each
        for each in barred
        if each.ground in (ContraindicationReason.FINDING, ContraindicationReason.WORDS)
    )
    quoted = [each.record for each in results.unread] + [each.record for each in waiting]
    quoted += (each.record for each in (*over, *recent, *found))
    quoted += (record for test, record in results.records.items() if test == "egfr")
    return PatientFacts(
        allergies=tuple(allergy_in(e, catalogue) for e in sorted(sure, key=lambda e: e.record)),
        asked=was_asked(chart.must_not_have),
        taken=_each_once(_all_taken(chart)),
        assumed_over=tuple(_taken(each, today) for each in over),
        supplies=tuple(_supplies(recent, today)),
        days_since={code: days for days, each in lately for code in each.product.substances},
        months=age.youngest if age.is_known else None,
        age=age,
        weight=Measured(value=weight.grams, day=weight.day) if weight.grams and usable else None,
        weigh_again=weight.again,
        is_weight_doubted=weight.state is FactState.MAYBE,
        illnesses=tuple(said),
        past_codes=_past_codes(chart),
        proposed_illnesses=proposed,
        own_words=tuple(each for each in written if not catalogue.called(each, PROBLEM_KINDS)),
        free_words=chart.free_words,
        proposed_allergies=(
            *(allergy_for(each, catalogue) for each in proposed if is_drug_allergy(each)),
            *(allergy_in(each, catalogue) for each in loose),
        ),
        results=results.latest,
        uncoded=tuple((each.test, each.words) for each in results.unread),
        unsettled=_unsettled(chart),
        uninterpreted=frozenset(each.test for each in results.unread if each.has_unread_fields),
        waiting=(
            *(each.diagnosis.words for each in waiting),
            *(each.words for each in results.unread if each.test == UNNAMED),
        ),
        needs_code=not waiting or bool(unexplained),
        explained=frozenset(each.diagnosis.words for each in waiting) - unexplained,
        quoted=tuple(quoted),
        catalogue=catalogue,
        pregnant={FactState.KNOWN: True, FactState.NONE: False}.get(state),
        likely_pregnant=chart.pregnancy.is_likely,
        weeks=chart.pregnancy.weeks,
        died=chart.death is FactState.KNOWN,
        closed=closed,
        has_closed_medicines=chart.has_closed_medicines,
        erased=erased,
        missing=chart.is_partial,
        is_only_awaited=chart.is_only_awaited,
        has_gap=chart.has_gap,
        has_earlier_namesake=chart.has_earlier_namesake,
        without_leavers=_without_leavers(chart, closed=closed, erased=erased),
        has_waiting_change=chart.has_waiting_change,
    )


def _without_leavers(chart: Chart, *, closed: bool, erased: bool) -> PatientFacts | None:
    own = chart.without_leavers
    return known_of(own, closed=closed, erased=erased) if own else None


def _unexplained(waiting: Iterable[NamedIllness], chart: Chart) -> set[str]:
    return {each.diagnosis.words for each in waiting if not is_diagnosed(each, chart.problems)}


def _unsettled(chart: Chart) -> tuple[str, ...]:
    return tuple(e.words for e in chart.results.unread if e.test == UNNAMED and not e.is_number)


def _past_codes(chart: Chart) -> tuple[str, ...]:
    past = (diagnosis_in(chart.catalogue, each.resource) for each in chart.problems.past)
    sure = (each for each in past if each.certainty is not Certainty.SUSPECTED)
    return tuple(dict.fromkeys(code for each in sure for code in each.codes))


def _dispensed_lately(supplies: Iterable[ChartItem], day: date) -> Iterator[tuple[int, ChartItem]]:
    """Each supply of the last ``LATELY_DAYS`` before today, with the days since."""
    since, today = str(day - timedelta(LATELY_DAYS)), str(day)
    for each in supplies:
        if since <= each.day < today:
            yield (day - date.fromisoformat(each.day)).days, each


def _recent(chart: Chart) -> Iterator[ChartItem]:
    """Yield the dated supplies whose interactions may still go on."""
    since = str(chart.day - timedelta(AFTER_DAYS_MAX + LATELY_DAYS))  # with a treatment's start
    return (
        e for e in _dispensed_items(chart) if (str(e.covers[1]) if e.covers else e.day) >= since
    )


def _dispensed_items(chart: Chart) -> Iterator[ChartItem]:
    """Yield every supply that has a whole date, also those of an earlier dose."""
    medicines, whole = chart.medicines, len(str(chart.day))
    for each in (*medicines.items, *medicines.past, *medicines.replaced):
        if (
            len(each.day) == whole
            and each.is_supply
            and resource_status(each.resource) == "completed"
        ):
            yield each


def _supplies(items: Iterable[ChartItem], today: date) -> Iterator[PastSupply]:
    """Yield each supply with its own days: two short courses are not one long treatment."""
    steps = dict[
        tuple[StoredMedicine, ProductCode], list[tuple[PatientMedicine, int]]
    ]()  # of refills
    for item in items:
        stored = medicine_order_in(item.resource, item.name)
        if (key := (stored, item.product)) not in steps:
            steps[key] = [*_steps(stored, _taken(item, today))]
        order = stored.order
        first = fhir_date_start(order.start) or date.fromisoformat(item.day)
        first, end = item.covers or (first, None)
        start = (first - today).days
        for taken, planned in steps[key]:
            days = max((end - first).days if end and not order.steps else planned, 1)
            yield PastSupply(
                taken=taken, start=start, end=start + days, was_stopped=item.ended is not None
            )
            start += days


def _steps(stored: StoredMedicine, taken: PatientMedicine) -> Iterator[tuple[PatientMedicine, int]]:
    """Yield each step of an order with its doses, and its number of days."""
    for phase in stored.order.phases:
        daily, once = (phase.intake(stored.substances, a_day=each) for each in (True, False))
        days = phase.days if stored.order.steps else phase.supply_days
        yield replace(taken, daily=daily, once=once), days


def _all_taken(chart: Chart) -> Iterator[PatientMedicine]:
    """Yield the medicines to check against: current ones, today's doses, and banned ones."""
    never = (
        each for each in chart.must_not_have.items if each.ground is ContraindicationReason.ORDER
    )
    # Nobody has recorded yet that these were stopped, so they may still be taken.
    unsure = (each for each in chart.medicines.past if each.ended is EndReason.ALLERGY)
    new = _ordered_today(chart)
    for item in sorted((*never, *chart.medicines.items, *unsure), key=lambda each: each.record):
        yield _counted(_taken(item, chart.day), is_of_today=item.record in new)
    doses = (_taken(each, chart.day) for each in _further_doses(chart))
    yield from (each for each in doses if each.given_today)


def _further_doses(chart: Chart) -> Iterator[ChartItem]:
    """What was given today, unless it or its order counts as a current medicine."""
    current = {each.record for each in chart.medicines.items}
    for each in (each for each in chart.given_today if each.record not in current):
        orders = (original_order_id(e.record, e.resource) for e in chart.medicines.items)
        if not (
            is_dose_under_order(each.resource) and resource_origin(each.resource).order in orders
        ):
            yield each


def _counted(taken: PatientMedicine, *, is_of_today: bool) -> PatientMedicine:
    return replace(taken, ordered_today=(taken.daily,)) if is_of_today and taken.goes_on else taken


def _ordered_today(chart: Chart) -> set[bytes]:
    """The records of today's orders; an order counts once with its repeats, or its filling."""
    day, medicines = str(chart.day), chart.medicines
    closed = (each for each in medicines.past if (each.day, each.is_order) == (day, True))
    filled = {number for each in closed for number in orders_of(each.resource)}
    # A supply stands for its prescription only once that is filled, and so is past.
    today = [
        each
        for each in medicines.items
        if each.day == day and max(start_of(each.resource), begins_on(each)) <= day
        if not fills_order(each.resource) or not filled.isdisjoint(orders_of(each.resource))
    ]
    return set(_last_of_each_treatment(today))


def _last_of_each_treatment(orders: Sequence[ChartItem]) -> Iterable[bytes]:
    """One record of each group of orders that repeat each other, or the same earlier one."""
    follows = {
        original_order_id(e.record, e.resource): resource_origin(e.resource).order for e in orders
    }
    found = dict[bytes, bytes]()
    for each in sorted(orders, key=lambda each: resource_moment_ms(each.resource)):
        head = original_order_id(each.record, each.resource)
        for _ in orders:  # no chain is longer, and a stored one may be a circle
            head = follows.get(head) or head
        found[head] = each.record
    return found.values()


def _taken(item: ChartItem, today: date) -> PatientMedicine:
    concept, kind = item.resource.get(MEDICATION_FIELD), item.resource.get("resourceType")
    left = (date.fromisoformat(item.until) - today).days if item.until else 0
    stored = medicine_order_in(item.resource, item.name)
    order, intake = stored.order, stored.intake
    is_single = order.is_single or bool(order.dose and not (order.frequency or order.days))
    is_today = item.day == str(today) and (kind == ADMINISTERED or (item.is_supply and is_single))
    goes_on = not is_today and (left > 0 or kind in (ORDERED, STATED))
    rest = Schedule(order.frequency, order.times, order.every, 1 if is_today else left)
    return PatientMedicine(
        words=tuple(
            filter(None, (concept_sentence(concept) or item.name, *concept_codes(concept)))
        ),
        substances=item.product.substances or codes_of_system(concept, SUBSTANCE_SYSTEM),
        days=left if left > 0 else None,
        route=order.likely_route or "",
        never=item.ground is ContraindicationReason.ORDER,
        course_days=order.course_days,
        daily=intake if goes_on and order.times else {},
        once=order.intake(stored.substances, a_day=False),
        goes_on=goes_on,
        ran_out=item.ran_out,
        begins_in=_days_until(item, today),
        is_later=item.day > str(today),
        is_lasting=may_last(order.lasting, order.days, item.product),
        is_prescribed=item.is_order,
        guessed_days_ago=_days_since(item.guessed_end, today),
        is_course=says_lasting(item.resource) is False,
        as_needed=order.frequency is Frequency.AS_NEEDED,
        given_today=_doses_of_day(stored) if is_today else (),
        rest=rest if order.frequency and rest.days > 0 else None,
    )


def _days_since(day: str, today: date) -> int | None:
    return (today - date.fromisoformat(day)).days if day else None


def _days_until(item: ChartItem, today: date) -> int:
    given = fhir_date_start(item.day) if item.is_supply else None
    return max((given - today).days, 0) if given else 0


def _doses_of_day(stored: StoredMedicine) -> tuple[Intake, ...]:
    """Doses that cannot be counted are one, and an unknown amount more."""
    is_uncounted = stored.order.unread and not stored.order.times
    return (stored.intake, {}) if is_uncounted else (stored.intake,)


def _each_once(taken: Iterable[PatientMedicine]) -> tuple[PatientMedicine, ...]:
    """What was prescribed and then given is one medicine: how long it lasts is the better word.

    Its single doses and its orders of today all count.
    """
    found: dict[tuple[str, bool], PatientMedicine] = {}
    for each in taken:
        name = (each.words[0].casefold(), each.never)
        before = found.get(name, replace(each, given_today=(), ordered_today=()))
        better = max(before, each, key=lambda one: (one.goes_on, one.days or 0, not one.ran_out))
        better = replace(better, begins_in=min(before.begins_in, each.begins_in))
        found[name] = replace(
            better,
            given_today=(*before.given_today, *each.given_today),
            ordered_today=(*before.ordered_today, *each.ordered_today),
        )
    return tuple(found.values())
