"""The shipped rules against published sources, which are read in place."""

import re
from collections import Counter
from fractions import Fraction
from pathlib import Path

import pytest

from p2pmed.medical import catalogue
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks import CheckedOrder, check_order_safety
from p2pmed.medical.supply.medicines.patient_facts import PatientMedicine
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.rule import LIMITS, RuleKind
from p2pmed.medical.supply.medicines.rulebook.sheet import COLUMNS, line_of
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.values import replace
from tests.harness import ansm_clauses
from tests.harness import clinical_sources as sources
from tests.harness.published import DATA
from tests.medical.supply.medicines import guideline_doses as doses
from tests.medical.supply.medicines import measure

BOOK, ADULT = starter.substances("", "cn"), doses.patient(70, 480)


def with_illnesses(known, *codes):
    return replace(known, illnesses=tuple(catalogue.Diagnosis(words=e, codes=(e,)) for e in codes))


LONG_ILL = with_illnesses(measure.ADULT, "K21.9", "J30.4", "L70.0", "A71.9")
"""Has what the usual orders of weeks are for: reflux, hay fever, acne and trachoma."""
BARRED = Path(__file__).with_name("ansm_barred.txt")
SHEETS = {
    "BCG": "BCG",
    "Polio": "Oral polio",
    "DTP": "Pentavalent",
    "Rotavirus": "Rotavirus",
    "Measles": "Measles",
    "Rubella": "Rubella",
    "HPV": "HPV",
    "Yellow fever": "Yellow fever",
    "Mumps": "Mumps",
    "Hepatitis A": "Hepatitis A, live",
    "JE": "Japanese encephalitis, live",
    "Hepatitis B": "Hepatitis B",
    "Pneumococcal": "Pneumococcal",
    "Meningococcal": "Meningococcal A",
}
"""By sheet of the WHO's tables, the shipped vaccine."""
SHOWN_BY = (
    ("allerg|anaphyl", "allergy"),
    ("planning|blood products", "ask:blood products"),
    ("lactating", "ask:breastfeeding"),
    ("acute illness", "ask:severely ill"),
    ("fever", "ask:fever"),
    ("immunosuppressive treatment|more than or equal to 1 year", "ask:treatment"),
    ("pregnant", "pregnant"),
    ("intussusception", "K56.1"),
    ("HIV", "B24"),
    ("TB disease", "A15.0"),
    ("spina", "Q05.9"),
    ("bladder", "Q64.1"),
    ("chronic gastro", "K50.9"),
    ("gastroenteritis", "A09"),
    ("deficiency", "D81.9"),
    ("immuno|immune", "C91.0"),
    ("less than 6 months", "3"),
    ("6.9 months", "7"),
    ("60 years", "730"),
)
"""By the words of a condition, what a record or the answer must show."""


@pytest.mark.parametrize("guideline", [doses.epoct, doses.papua_new_guinea])
def test_a_guideline_s_doses_pass_and_ten_times_as_much_is_held(guideline):
    """At most 5 and at least 95 of 100."""
    every = list(guideline())
    usual, tenfold = (len(doses.held(every, factor)) for factor in (1, 10))
    print(f"{len(every)} doses: {usual} are held, and {tenfold} if tenfold")
    assert len(every) > 100
    assert usual <= 0.05 * len(every)
    assert tenfold >= 0.95 * len(every)


def test_south_africa_s_doses_that_are_held_on_purpose():
    """Codeine under 12 years, a loading dose, China's paracetamol, and over 2 g into a muscle."""
    every = list(doses.from_two_years(doses.SOUTH_AFRICA))
    held = Counter(code for code, *_ in doses.held(every, 1))
    assert (len(every), held) == (
        140,
        {"codeine": 4, "phenobarbital": 4, "paracetamol": 1, "ceftriaxone": 1},
    )
    assert len(doses.held(every, 10)) == 136


def test_a_guideline_that_no_rule_was_built_from():
    """The manual's figures. They miss 5 and 95 of 100, and the manual says so."""
    every = list(doses.from_two_years(doses.ZIMBABWE))
    assert [len(every), *(len(doses.held(every, e)) for e in (1, 10))] == [148, 26, 140]


def vaccine_check(name, known):
    return check_order_safety(CheckedOrder(medicine=name, daily=None, is_vaccine=True), known, BOOK)


def test_each_contraindication_of_the_who_is_found_or_named():
    """Every row of its decision tables, for the vaccines that ship."""
    calamine = pytest.importorskip("python_calamine")
    if not (file := DATA / "who-immunization-logic/decision-support-logic.xlsx").exists():
        pytest.skip("the sample data is not here")
    book, count = calamine.CalamineWorkbook.from_path(file), 0
    for sheet, name in SHEETS.items():
        is_inside = False
        for row in book.get_sheet_by_name(sheet, load_merged_cells=False).to_python():
            cells = [str(each).partition("\n")[0] for each in row if str(each).strip(" –-")]
            if cells and cells[0].startswith(("Decision ID", "Schedule ID")):
                is_inside = "D5" in cells[1]
            elif is_inside and re.search("contraindicated|judgement", " ".join(cells)):
                shown = [how for words, how in SHOWN_BY if re.search(words, cells[0])]
                assert shown, (sheet, cells[0])
                assert is_shown(name, shown[0]), (sheet, cells[0])
                count += 1
    print(f"{count} contraindications")
    assert count > 50


def is_shown(name, how):
    if how == "allergy":
        return "allergies" in vaccine_check(name, replace(ADULT, asked=False)).unchecked[0]
    if how.startswith("ask:"):
        return any(how[4:] in each for each in vaccine_check(name, ADULT).unchecked)
    if how == "pregnant":
        known = replace(ADULT, pregnant=True, likely_pregnant=True)
    elif how.isdecimal():
        known = doses.patient(8, int(how))
    else:
        known = with_illnesses(ADULT, how)
    return bool(vaccine_check(name, known).found) and not vaccine_check(name, ADULT).found


def missed(pairs, book=BOOK, least=FindingLevel.ASK):
    """The pairs of medicines that raise no question in at least one order of giving them.

    The patient has what two clauses need: heart failure, and a resistance to antivirals.
    """
    ill = with_illnesses(ADULT, "I50.9", "U84.2")

    def is_found(one, other):
        known = replace(ill, taken=(PatientMedicine(words=(other,), substances=(other,), days=5),))
        found = check_order_safety(
            CheckedOrder(medicine=one, substances=(one,), daily=None), known, book
        )
        return any(each.level >= least for each in found.found if "interaction" in each.pair)

    return [(a, b) for a, b in pairs if not (is_found(a, b) and is_found(b, a))]


@pytest.mark.slow
@pytest.mark.parametrize("country", ["general", "cn"])
def test_every_high_priority_pair_of_the_onc_is_found(country):
    """In either order."""
    book = starter.substances("", country)
    pairs = sources.onc_pairs(book)
    print(f"{len(pairs)} pairs")
    assert pairs
    assert missed(pairs, book) == []


@pytest.mark.slow
def test_each_rule_that_cites_the_ansm_says_what_its_clause_says():
    """Its level, route, amount and days."""
    shipped = {}
    for rule in (e for e in BOOK.rules.values() if e.source.startswith("ANSM")):
        cells = dict(zip(COLUMNS, line_of(rule), strict=True))
        pair = tuple(sorted((rule.of, *rule.others)))
        shipped.setdefault(pair, set()).add(ansm_clauses.terms(cells))
    derived = ansm_clauses.derived(BOOK)
    print(f"{len(derived)} pairs")
    assert shipped == {pair: {*map(ansm_clauses.terms, each)} for pair, each in derived.items()}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("country", "missed_by_aim"), [("general", [3, 3, 3, 3, 0]), ("cn", [2, 2, 0, 3, 0])]
)
def test_adults_orders_that_were_chosen_blind(country, missed_by_aim):
    """The manual's figures."""
    found = measure.misses(country, orders_of("guideline_orders.csv")[country])
    assert [len(some) for some, _ in found.values()] == missed_by_aim


@pytest.mark.slow
@pytest.mark.parametrize("country", measure.LISTS)
def test_each_product_s_usual_orders_are_held_if_tenfold_or_too_long(country):
    """And for a child too."""
    found = measure.misses(country, usual_orders()[country], LONG_ILL)
    assert [wish.medicine for some, _ in found.values() for wish, _ in some] == []


def usual_orders():
    """Model-made, of every product."""
    return orders_of("usual_orders.csv")


def orders_of(name):
    return measure.orders_in(Path(__file__).with_name(name).read_text("utf-8").splitlines())


@pytest.mark.parametrize("country", measure.LISTS)
def test_each_product_has_a_limit_and_usual_orders_that_get_no_line(country):
    """What is applied to the skin or the eye has no amount to limit."""
    book, orders = starter.substances("", country), usual_orders()[country]
    assert {row for row, *_ in orders} == {*starter.medicines("", country)}
    for row, wish, _ in orders:
        result = measure.checked(row, wish, LONG_ILL, book)
        assert (result.found, result.to_check) == ((), ()), (row.name, wish.dose)
        rules = book.about(RuleKind.DOSE, (row.code, *row.ingredients))
        assert "application" in wish.dose or any(e.limits_amount for e in rules), row.name


def barred_pairs():
    return [tuple(line.split()) for line in BARRED.read_text("utf-8").splitlines()]


@pytest.mark.parametrize("country", measure.LISTS)
def test_every_pair_that_the_ansm_bars_or_advises_against_is_held(country):
    """In either order, and without the thesaurus at hand."""
    book = starter.substances("", country)
    pairs = [pair for pair in barred_pairs() if all(each in book for each in pair)]
    assert len(pairs) > 50
    assert missed(pairs, book) == []


@pytest.mark.slow
def test_the_kept_list_has_all_pairs_that_the_ansm_bars():
    """Some of an entry's pairs only need care."""
    rules = ansm_clauses.derived(BOOK)
    pairs = (each for each in sources.ansm_pairs(BOOK) if rules[each][0]["level"] != "note")
    assert sorted(pairs) == barred_pairs()


@pytest.mark.slow
def test_the_pairs_of_a_list_that_no_rule_was_built_from():
    """CredibleMeds, without the rules that were added from it afterwards. It has no levels."""
    lines = sources.source("credibleMeds-listing-09282013.csv").read_text("utf-8").splitlines()
    pairs = sources.listed_pairs(BOOK, [e.split("\t")[0:3:2] for e in lines if e.count("\t") > 2])
    blind = RuleBook(BOOK, (e for e in BOOK.rules.values() if "CredibleMeds" not in e.source))
    counts = [len(missed(pairs, blind, least)) for least in (FindingLevel.NOTE, FindingLevel.ASK)]
    assert (len(pairs), *counts) == (18, 2, 9)


@pytest.mark.slow
def test_each_atc_code_is_in_the_index():
    """And each substance's class is the one that the index puts it in."""
    index = sources.atc_names()
    assert all(code in index for rule in BOOK.of_kind(RuleKind.ATC) for code in rule.others)
    for code, (name, _) in index.items():
        if name in BOOK and code.startswith(("J01C", "J01FA", "J01M", "M01A", "C09A", "C07A")):
            assert BOOK.classes_of(name), name


@pytest.mark.slow
def test_each_rule_that_cites_the_bnf_has_its_monograph_and_its_numbers_there():
    """A limit is an amount of the monograph, or such an amount doubled or up to six times a day."""
    monographs, wrong = sources.bnf(), []
    for rule in (e for e in BOOK.rules.values() if e.source.startswith("British")):
        name, _, part = rule.place.rpartition(", ")
        text = monographs[name]["doses" if part == "dose" else part]
        factors = {"g": 10**6, "mg": 1_000, "micrograms": 1}
        amounts = {
            Fraction(number) * factors[unit]
            for *numbers, unit in re.findall(
                r"(?:([\d.]*\d)–)?([\d.]*\d) (g|mg|micrograms)\b", text
            )
            for number in numbers
            if number
        }
        if rule.of == "co-trimoxazole":  # five sixths are sulfamethoxazole; it may be in two doses
            amounts = {
                each * part for each in amounts for part in (Fraction(5, 6), Fraction(5, 12))
            }
        limits = () if rule.counted_in or rule.in_iu else (*LIMITS, "usual_once")
        for limit in (each for each in limits if getattr(rule, each)):
            times = (1, 2) if "once" in limit else (1, 2, 3, 4, 5, 6, 8)
            if not any(Fraction(getattr(rule, limit), n) in amounts for n in times):
                wrong.append((rule.id, limit))
        assert text
    assert not wrong, str(wrong)
