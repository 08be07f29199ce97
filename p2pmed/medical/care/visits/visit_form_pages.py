"""Render the web form for entering or correcting a clinic visit and its medication orders."""

from __future__ import annotations

from collections.abc import Container, Sequence
from contextlib import suppress
from fractions import Fraction
from functools import cache
from itertools import chain
from typing import Any, Final

from aiohttp import web
from msgspec.structs import asdict

from p2pmed.errors import INPUT_ERRORS, P2pmedError
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.roles import PRESCRIBER_ROLES
from p2pmed.functions.typed_lookups import day_text
from p2pmed.kinds.roles import Role
from p2pmed.medical.care.inbox import is_result
from p2pmed.medical.care.prescriptions import PaperLine
from p2pmed.medical.care.visits.answers import BeforeVisit, StoredVisit
from p2pmed.medical.care.visits.card import Trend, trends
from p2pmed.medical.care.visits.check_in import found_at_check_in
from p2pmed.medical.care.visits.common_diagnoses import commonest, is_child
from p2pmed.medical.care.visits.field_pages import NEW, one_of, stored_texts
from p2pmed.medical.care.visits.follow_up import is_other_matter, next_contact, systolic_goal
from p2pmed.medical.care.visits.known_history import problem_codes
from p2pmed.medical.care.visits.lab_fields import typed_tests
from p2pmed.medical.care.visits.measurements.danger_signs import CHILD_MONTHS, signs_for
from p2pmed.medical.care.visits.measurements.number_checks import Question, read_numbers
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.care.visits.orders.course_doses import (
    Progress,
    courses_of,
    due_under,
    next_dose,
    under_courses,
)
from p2pmed.medical.care.visits.orders.dispensation import stoppable
from p2pmed.medical.care.visits.orders.medicine_fields import (
    ROW,
    Proposal,
    Row,
    TypedFieldTexts,
    proposals_in,
    rows_of,
    shown_rows,
    typed_field_lines,
)
from p2pmed.medical.care.visits.orders.repeat_orders import (
    additives_in,
    infusion_of,
    repeats,
    words_only,
)
from p2pmed.medical.care.visits.pregnancy_questions import is_contact_due, is_only_tested
from p2pmed.medical.care.visits.sheet import line_of_given, visit_sheet
from p2pmed.medical.care.visits.typed_texts import TEXTS_MAX
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.catalogue import parse_lab_result, shipped_catalogue, typed_diagnosis
from p2pmed.medical.clinic_time import clinic_today, clock_time
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.display.record_status import is_empty
from p2pmed.medical.fhir.repeats import caching_by_resource
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.node_types import Node
from p2pmed.medical.pages.counts_as import box
from p2pmed.medical.pages.person import OpenedPatient
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.pages.storeroom import staff_of
from p2pmed.medical.pages.today import picked_day
from p2pmed.medical.patient.chart import (
    Chart,
    ChartItem,
    FactState,
    chart_origins,
    could_be_pregnant,
    is_refill_late,
    may_still_be_taken,
    resource_moment_ms,
    treatments_by_day,
)
from p2pmed.medical.supply.medicines import (
    ADULT_GRAMS,
    CheckedMedicine,
    MedicationOrder,
    MedicineLookup,
    MedicineOrder,
    ProductOrder,
    joined,
    planned,
    proposals,
    suitable,
)
from p2pmed.medical.supply.medicines.dosing.bottles import in_whole_bottles
from p2pmed.medical.supply.medicines.formulary import without_supplies
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

BEARING_MONTHS: Final = (10 * 12, 56 * 12)
"""At these ages the form offers an antenatal contact."""
SPARE_ROWS: Final = 3
"""Empty rows for medicines; the page's script adds one whenever the last is used."""
FLAGS: Final = ("opens_treatment", "adds_order", "is_refused", "is_draft")
"""What a page may set: the form opens at its last step; the cursor is in a new row; a correction
was not saved; it is an unsaved one of earlier."""


class FormCheck(Redacted, kw_only=True):
    """The drug warnings, implausible values and errors to show before a visit form is saved."""

    orders: tuple[tuple[CheckedMedicine, ...], ...] = ()
    """The products of each new or changed order."""
    doubts: tuple[Question, ...] = ()
    fault: str = ""
    """Why nothing could be checked."""
    seal: str = ""
    """Stands for all findings, in a form that sends one ``seen`` in place of their texts."""
    next_visit: str = ""


class TakenMedicine(Redacted, kw_only=True):
    """A patient's existing medication, which the visit form offers to repeat, change or stop.

    It may be an infusion.
    """

    name: str
    parts: tuple[CheckedMedicine, ...]
    """The check of its repeat, the bag first."""
    is_taken: bool
    ran_out: bool
    lasts: str
    rows: tuple[Row, ...]
    """From which *Change* starts."""
    day: str = ""
    """The day of its last record."""
    has_guessed_end: bool = False
    """It has left the chart, and checks name it until somebody stops it."""
    words: str = ""
    """Another program's dosage that no order of ours can say. There is no *Same* for it."""
    reasons: tuple[str, ...] = ()
    """The diagnoses of the visit that last ordered it; a repeat ticks them as its reasons."""
    course: Progress | None = None
    """Its count, if it is given here. While that is open, ``parts`` are the check of one dose."""


async def before_visit(site: Site, person: OpenedPatient) -> BeforeVisit:
    """What is known of somebody whose record the page has opened."""
    return await site.node.visits._known_before(person.patient, (), chart=person.chart)


def door_variables(
    person: OpenedPatient, before: BeforeVisit, typed: TypedFieldTexts
) -> dict[str, Any]:
    """Build the template variables shared by the patient check-in form and the visit form."""
    age = person.chart.age
    bears = before.pregnant or (
        could_be_pregnant(person.gender, age) and age.may_be(*BEARING_MONTHS)
    )
    return {
        "person": person,
        "before": before,
        "typed": typed,
        "usual": usual_clinic_values(),
        "is_child": age.is_known and age.may_be(0, CHILD_MONTHS),
        "bears": bears or bool(typed.get("pregnant")),
        "signs_for": signs_for,
        "test_rows": typed_tests(typed),
        "checked_in": _checked_in(person),
    }


def _checked_in(person: OpenedPatient) -> list[str]:
    found = found_at_check_in(person.opened, str(person.chart.day))
    return [person.opened.said[record][0].sentence() for record, _ in found]


def _results_shown(person: OpenedPatient) -> dict[str, Any]:
    """The clinic's results of today: the ids of all, and the words of those beside the check-in."""
    opened, day = person.opened, str(person.chart.day)
    own = {each.id for each in opened.items if each.author in opened.own_devices}
    found = [
        at for at, e in opened.records if at in own and is_result(e) and occurred_day(e) == day
    ]
    at_door = dict(found_at_check_in(opened, day))
    return {
        "results_shown": " ".join(each.hex() for each in found),
        "results_today": [opened.said[each][0].sentence() for each in found if each not in at_door],
    }


async def word_boxes(
    site: Site,
    request: web.Request,
    person: OpenedPatient,
    typed: TypedFieldTexts,
    stored: StoredVisit | None,
) -> dict[tuple[str, str], dict[str, Any]]:
    """Build the boxes that show a clinical code beside each complaint, diagnosis and test."""
    texts = stored_texts(stored.visit if stored else NEW)
    language = site.language(request)
    entered = {kind: typed_field_lines(typed, kind) for kind in ("reason", "diagnosis")}
    entered["test"] = tuple(each.text for each in typed_tests(typed))
    return {
        (kind, words): await box(
            site, language, typed, kind, texts.get((kind, words), words), person.who
        )
        for kind, some in entered.items()
        for words in some[:TEXTS_MAX]
    }


async def show_visit_form(
    site: Site,
    request: web.Request,
    person: OpenedPatient,
    typed: TypedFieldTexts,
    *,
    stored: StoredVisit | None = None,
    fault: P2pmedError | None = None,
    status: int = 200,
    **more: Any,
) -> web.StreamResponse:
    """Show the web form for entering a new visit or correcting a saved one.

    It is filled from ``typed``; ``stored`` is the visit to correct.
    ``more`` are further variables of ``visit.html``.
    """
    node, at, before = site.node, f"/p/{person.handle}/visit", await before_visit(site, person)
    day, visit = day_of(node, typed), stored.visit if stored else NEW
    words = _clinic_language(site, request)
    offered = {words.usual_words(each): each for each in before.problems}
    if "reason" in typed:  # as they were read, or stored, they are in English
        typed = {**typed, "reason": [offered.get(each, each) for each in typed["reason"]]}
    is_of_today = not stored or str(visit.at or clinic_today(node))[:10] == str(clinic_today(node))
    ordered, earlier = {each.medicine for each in visit.orders}, () if stored else before.measured
    variables = {
        **door_variables(person, before, typed),
        **medicine_variables(site, request, person, typed, more.pop("at_pharmacy", False)),
        **dict.fromkeys(FLAGS, False),
        **_results_shown(person),
        "is_visit": True,
        "is_first": await node.visits._agenda.is_first(person.patient, before.danger),
        "is_contact_due": is_contact_due(person.opened, person.chart, before.planned),
        "is_only_tested": is_only_tested(person.opened, person.chart, str(person.chart.day)),
        "after": "",
        "typed_on": 0,
        "is_second": True,
        "follows": None,
        "barred": _barred(person.chart),
        "given_today": given_lines(site, person.chart.given_today),
        "saved": None,
        "stored": stored,
        "is_of_today": is_of_today,
        "this_day": clinic_today(node),
        "action": f"{at}/saved" if stored else at,
        "check_at": f"{at}/check",
        "catalogue": shipped_catalogue(),
        "child_tests": country_of(node.desk).visit.child_tests,
        "likely": _likely(site, person, site.language(request)),
        "boxes": await word_boxes(site, request, person, typed, stored),
        "last": {e.name: say("{0}?", e.text) if e.doubted else e.text for e in earlier},
        "offers": [(days, day_text(day + days)) for days in before.offers] * is_of_today,
        "contact": _contact(person.chart, day),
        "chosen_day": _chosen_day(typed),
        "is_other_matter": _came_for_other_matter(person.chart, before),
        "fault": fault,
        "cards": await _taken(site, person, before, ordered, words) if is_of_today else (),
        "other_tests": tests_for(person, typed),
        "trends": trends_of(node, person),
        "replacing": unsigned_orders.waiting(node, person.patient, person.opened)[1],
    }
    variables["handle_of"] = site.handles.handle
    return site.show(request, "visit.html", 400 if fault else status, **(variables | more))


def trends_of(node: Node, person: OpenedPatient) -> list[Trend]:
    """The last readings of what is followed in a patient, against their goals."""
    goal = systolic_goal(country_of(node.desk), person.chart.age)
    codes = problem_codes(person.chart, person.chart.problems.items)
    return [*trends(codes, person.opened.records, goal)]


def _chosen_day(typed: TypedFieldTexts) -> str:
    with suppress(*INPUT_ERRORS):  # the next antenatal contact has no date yet
        return day_text(day) if (day := picked_day(one_of(typed, "next"))) else ""
    return ""


def _contact(chart: Chart, day: int) -> dict[str, int]:
    """The week of the first antenatal contact after ``day``, by its ISO date; empty if none."""
    begun = (chart.pregnancy.begun - DAY_ZERO).days if chart.pregnancy.begun else 0
    contact = next_contact(begun, day) if begun else None
    return {day_text(contact): (contact - begun) // 7} if contact else {}


def _came_for_other_matter(chart: Chart, before: BeforeVisit) -> bool:
    """Whether the patient was checked in for something else than a lasting illness."""
    reasons = before.arrived.split(", ")
    return is_other_matter([typed_diagnosis(chart.catalogue, each).codes for each in reasons])


def _barred(chart: Chart) -> list[str]:
    """The medicines that an allergy has ended, and whose stop nobody has recorded yet."""
    return [*dict.fromkeys(each.name for each in stoppable(chart) if each.ended)]


def given_lines(site: Site, items: Sequence[ChartItem]) -> list[tuple[str, PaperLine]]:
    """The time and the words of each medicine that was handed out or administered today."""
    given = sorted(items, key=lambda each: resource_moment_ms(each.resource))
    return [
        (clock_time(resource_moment_ms(e.resource)), line_of_given(site.node, e.resource))
        for e in given
        if not is_empty(e.resource)
    ]


def day_of(node: Node, typed: TypedFieldTexts) -> int:
    """The day of the visit that a form describes."""
    with suppress(*INPUT_ERRORS):  # saving names the fault
        if 0 < (day := picked_day(one_of(typed, "at")[:10]) or 0) < node.desk.days.this_day():
            return day
    return node.desk.days.this_day()


def medicine_variables(
    site: Site,
    request: web.Request,
    person: OpenedPatient,
    typed: TypedFieldTexts,
    at_pharmacy: bool,
) -> dict[str, Any]:
    """Build the template variables for the form's medicine rows (``visit-medicines.html``).

    With ``at_pharmacy``, new rows are prescribed.
    """
    node, rows, amounts = site.node, shown_rows(typed), shown_amounts(site, request, typed)
    for row, (amount, unit, _) in zip(rows, amounts, strict=False):
        if row.get("drop"):
            continue
        proposed = "" if row["quantity"] else amount
        row |= {"quantity": row["quantity"] or amount, "proposed": proposed, "counted_in": unit}
    spare = dict.fromkeys(ROW, "") | {"elsewhere": "yes" * at_pharmacy}
    names_pharmacy = at_pharmacy or typed_field_lines(typed, "pharmacy", "phone")
    return {
        "rows": [*({"counted_in": ""} | row for row in (*rows, *[spare] * SPARE_ROWS))],
        "first_spare": len(rows),
        "at_pharmacy": at_pharmacy,
        "pharmacies": _pharmacies(node) if names_pharmacy else None,
        "checked": FormCheck(),
        "cards": (),
        "replacing": (),
        "signers": staff_of(site, PRESCRIBER_ROLES),
        "regimens": _regimens(site, request, person),
        "listed": without_supplies(
            node.medicines.find(language=site.language(request)), node.medicines.tables
        ),
    }


def shown_amounts(
    site: Site, request: web.Request, typed: TypedFieldTexts
) -> list[tuple[str, str, bool]]:
    """Return each medicine row's suggested quantity, its unit, and whether it is an infusion."""
    found, words = list[Proposal](), _clinic_language(site, request)

    def handed(one: ProductOrder) -> MedicineOrder:
        is_saved = "corrects" in typed or request.path.endswith("/saved")  # it keeps its amount
        return one.order if is_saved else in_whole_bottles(site.node.desk, planned(one), None).order

    with suppress(*INPUT_ERRORS):  # the check names the fault
        found = proposals_in(typed, site.node.medicines.row_of, handed)
    return [
        (str(e.amount or ""), e.unit and words.unit_of(e.unit, e.medicine), e.is_infusion)
        for e in found
    ]


async def _taken(
    site: Site,
    person: OpenedPatient,
    before: BeforeVisit,
    ordered: Container[str],
    words: ClinicLanguage,
) -> list[TakenMedicine]:
    """One for each medicine that is not ``ordered`` already; an additive is in its infusion's."""
    medicines, chart, found = site.node.medicines, person.chart, dict[str, TakenMedicine]()
    taken = {each.name: each for each in chart.medicines.items}
    by_day = treatments_by_day(chart.medicines)
    last = {each.name: each.record for each in by_day}
    visit_of = chart_origins(person.opened).visit if before.medicines and before.problems else {}
    public = person.opened.unrestricted
    with caching_by_resource():  # each of these reads the same few orders
        courses = courses_of(chart)
        names = (_card_name(chart, e) for e in (*before.medicines, *_with_doses_left(courses)))
        cards = {e: _again(chart, e, medicines.row_of) for e in names if e not in ordered}

    @cache
    def reasons(visit: bytes, is_closed: bool) -> tuple[str, ...]:
        sheet = (
            visit_sheet(site.node, person.opened, visit, with_closed=is_closed) if visit else None
        )
        named = {words.usual_words(each) for each in (sheet.diagnoses if sheet else ())}
        return tuple(str(each) for each in before.problems if words.usual_words(each) in named)

    for name, (sent, orders) in cards.items():
        changed = [replace(orders[0], replaces=name), *orders[1:]]
        # An open medicine is not for the restricted illness of the visit that refilled it.
        again, record = chain(*medicines.read(orders)), last.get(name, b"")
        found[name] = TakenMedicine(
            name=name,
            parts=tuple(await medicines.judge(person.patient, again, opened=person.opened)),
            words=sent,
            is_taken=name in taken,
            ran_out=name in taken and is_refill_late(taken[name], chart.day),
            lasts=before.lasts.get(name, ""),
            reasons=reasons(visit_of.get(record, b""), record not in public),
            rows=tuple(e for o in changed for e in rows_of(o, medicines.row_of)),
        )
        found[name] = await _with_course(site, person, found[name], courses)
    return _with_dates([*found.values()], chart)


def _card_name(chart: Chart, name: str) -> str:
    bag = infusion_of(chart, name)
    return bag if bag and name in additives_in(chart, bag) else name


def _with_dates(cards: Sequence[TakenMedicine], chart: Chart) -> list[TakenMedicine]:
    """Add each medicine's last day of record, and whether its end is a guess."""
    days = {each.name: each.day for each in treatments_by_day(chart.medicines)}
    guessed = {each.name for each in may_still_be_taken(chart.medicines)}
    return [replace(e, day=days.get(e.name, ""), has_guessed_end=e.name in guessed) for e in cards]


def _with_doses_left(courses: Sequence[Progress]) -> list[str]:
    """These have a card even beside an allergy: the nurse must learn that the dose is stopped."""
    return [each.parts[0].name for each in courses if each.is_open and each.is_given_here]


async def _with_course(
    site: Site, person: OpenedPatient, card: TakenMedicine, courses: Sequence[Progress]
) -> TakenMedicine:
    if not (due := due_under(courses, card.name)):
        done = (e for e in courses if e.is_given_here and e.parts[0].name == card.name)
        return replace(card, course=next(done, None))
    doses = chain(*under_courses(site.node, person.chart, [*map(next_dose, due)]))
    parts = await site.node.medicines.judge(person.patient, doses, opened=person.opened)
    return replace(card, course=due[0], parts=parts)


def _again(
    chart: Chart, name: str, row_of: MedicineLookup
) -> tuple[str, Sequence[MedicationOrder]]:
    """The dosage that stays words, with an empty order; or else the repeat."""
    for part in (name, *additives_in(chart, name)):
        if sent := words_only(chart, part, row_of):
            return sent, [MedicationOrder(medicine=name)]
    return "", joined(repeats(chart, [name], row_of=row_of))


def _likely(site: Site, person: OpenedPatient, language: str) -> list[str]:
    """The names of the diagnoses that the form offers."""
    node, usually = site.node, country_of(site.node.desk).visit
    catalogue, newest = node.codes.catalogue(), node.visits._agenda.newest_diagnoses()
    ids = usually.child_illnesses if is_child(person.who) else usually.adult_illnesses
    names = (each.name(language) for each in commonest(newest, catalogue, person.who, ids))
    return [each for each in names if not typed_diagnosis(catalogue, each).waits]


async def regimens_by_weight(
    site: Site, request: web.Request, typed: TypedFieldTexts
) -> dict[str, dict[str, str]] | None:
    """The proposals for a light patient whose weight is typed into the form; else ``None``."""
    jin, said = country_of(site.node.desk).weighs_in_jin, {"weight": one_of(typed, "weight")}
    with suppress(*INPUT_ERRORS):  # the check names the fault
        if said["weight"] and not _is_heavy(said["weight"], jin=jin):
            person = await site.person(request)
            [read] = read_numbers(said, months=person.chart.age, last={}, sure=False, jin=jin)
            if read.value and read.question is None:
                return _regimens(site, request, person, Fraction(read.value) * 1_000)
    return None


def _is_heavy(weight: str, *, jin: bool) -> bool:
    """Then no record needs to be opened: no proposal goes by such a weight."""
    return weight.isdecimal() and int(weight[:4]) * 1_000 >= ADULT_GRAMS * (1 + jin)


def _regimens(
    site: Site, request: web.Request, person: OpenedPatient, typed: Fraction | None = None
) -> dict[str, dict[str, str]]:
    """The form fields that picking a product fills in, by the product's code."""
    medicines, chart, weight = site.node.medicines, person.chart, person.chart.weight
    grams = weight.grams if weight.state is FactState.KNOWN and not weight.again else None
    rows, book = medicines.rows(), medicines.tables
    found = proposals(site.node.desk.disk, rows.values(), book, chart.age, typed or grams)
    said, requested = _clinic_language(site, request).amount, (found, rows, chart, book, typed)
    fit = site.node.charts._derive_now(
        person.opened, "regimens", requested, lambda: suitable(*requested)
    )
    return {
        code: {name: said(text) for name, text in asdict(each).items()}
        for code, each in fit.items()
    }


def tests_for(person: OpenedPatient, typed: TypedFieldTexts) -> Sequence[str]:
    """The clinic's usual tests that fit the patient's sex and age, or have a result."""
    rows = {
        name: parse_lab_result(shipped_catalogue(), name).row
        for name in usual_clinic_values().tests
    }
    return [
        name
        for name, row in rows.items()
        if row is None or person.who.may_have(row.code) or typed_field_lines(typed, f"test {name}")
    ]


def _pharmacies(node: Node) -> dict[str, str]:
    """Places with a pharmacy, and this one, which may hand out medicines itself."""
    here, found = node.desk.describe(node.key).place, dict[str, list[str]]()
    for _, row in MEMBER_TABLE.scan(node.state()):
        hands_out = Role.PHARMACY.value in row.roles or row.place == here
        if row.place and not row.revoked and hands_out:
            found.setdefault(row.place, []).append(row.name)
    listed = node.desk.listed_places().items()
    found = {at: [row.name] for at, row in listed if Role.PHARMACY.value in row.roles} | found
    return {place: ", ".join(sorted(names)) for place, names in sorted(found.items())}


def _clinic_language(site: Site, request: web.Request) -> ClinicLanguage:
    return ClinicLanguage(site.language(request), country=country_of(site.node.desk).code)
