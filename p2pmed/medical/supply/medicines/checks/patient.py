"""A medicine against the patient: age, pregnancy, kidneys, illnesses and results. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from typing import Final

from p2pmed.medical.catalogue import shipped_catalogue as starter_catalogue
from p2pmed.medical.catalogue.results import unit_of
from p2pmed.medical.catalogue.topics import explains_itself
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.supply.medicines.checks.conditions import meets
from p2pmed.medical.supply.medicines.checks.findings import (
    AN_ENTRY,
    NO_SOURCE,
    NOT_COMPLETE,
    CheckedOrder,
    Look,
    SafetyFinding,
    for_route,
    gap,
    is_local,
    medicine_label,
    not_coded,
    not_compared,
    rounded,
    then,
    uninterpreted,
    unread,
)
from p2pmed.medical.supply.medicines.patient_facts import UNNAMED, PatientFacts
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, SafetyRule
from p2pmed.medical.supply.medicines.rulebook.rule_sentences import age_text
from p2pmed.medical.supply.medicines.rulebook.sheet import decimal_of, unit_of_doses
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.sentences import join_sentences, say, say_as
from p2pmed.values import Value

FREE_COMPLAINTS: Final = say("Complaints in free words were not compared; their diagnoses were.")
FIRST_INJECTION: Final = "question.medroxyprogesterone.first"
NEAR_WEEKS: Final = 4
"""A course may last into the weeks in which a medicine does harm."""
WEAK_KIDNEYS: Final = 60
KIDNEY_FAILURE: Final = ("N17", "N18", "N19")
"""ICD-10."""
COULD_BE: Final = "Could the patient be pregnant?"
UNDATED: Final = say("a result without an exact date is beyond a limit: read it first")
UNCODED: Final = say("a test result is not coded")
UNINTERPRETED: Final = say("a test result came with details that no check can read")


class Rules(Value):
    """The rules about what is in one order."""

    book: RuleBook
    order: CheckedOrder
    codes: Sequence[str]
    """Of its substances."""
    classes: Sequence[str] = ()
    """The classes that its name alone suggests, and the code of its row in the list."""

    def of(self, kind: RuleKind) -> list[SafetyRule]:
        """Those of one kind that may hold for its route."""
        return for_route(self.book.about(kind, (*self.codes, *self.classes)), self.order)

    def subject(self, rule: SafetyRule) -> str:
        """The name of the substance for which a rule holds."""
        own = (code for code in self.codes if rule.of in (code, *self.book.classes_of(code)))
        return medicine_label(
            next(own, self.order.medicine if rule.of == self.order.product else rule.of)
        )

    def uncovered(self, check: str, kind: RuleKind | None = None) -> str:
        """Why a check cannot be clear. With ``kind``, a cited limit for each substance will do."""
        if self.book.is_complete(check, self.codes):
            return ""
        if kind is None:
            return NOT_COMPLETE
        cited = (any(e.source for e in self.book.about(kind, [code])) for code in self.codes)
        return "" if all(cited) else NO_SOURCE

    def none(self, check: str) -> str:
        """In place of a rule, where a source says that there is none."""
        return "" if self.uncovered(check) else say("its source names no limit")


def check_age(rules: Rules, known: PatientFacts) -> Look:
    """Ages at which it is not given."""
    rows = sorted(rules.of(RuleKind.AGE), key=lambda each: (-each.level, -each.months_to))
    if known.months is None:
        why = "the age is not known" if rows else ""
        return Look(fact=why, to_check=[gap("age", why)] if rows else [])
    months, texts = known.months, [_not_at_this_age(rules.subject(e), e) for e in rows]
    found = [
        SafetyFinding(level=rule.level, text=text)
        for rule, text in zip(rows, texts, strict=True)
        if known.age.may_be(rule.months_from, rule.months_to or None)
    ]
    rule = join_sentences(" ", texts) if rows else rules.none("age")
    fact = age_text(months if months < 24 else months // 12 * 12) if rule else ""
    return Look(found[:1], (), fact, rule, rules.uncovered("age", RuleKind.AGE))


def _not_at_this_age(name: str, rule: SafetyRule) -> str:
    if rule.months_to:
        text = say("{0} is not usually given under {1} of age.", name, age_text(rule.months_to))
    else:
        text = say("{0} is not usually given from {1} of age.", name, age_text(rule.months_from))
    return then(text, rule.advice) if rule.advice else text


def check_vaccine_in_pregnancy(rules: Rules, known: PatientFacts) -> Look:
    """A vaccine asks only where the record speaks for a pregnancy. Every live one does."""
    name, rows = say_as("name", rules.order.medicine), rules.of(RuleKind.PREGNANCY)
    if known.likely_pregnant:
        text = (
            say("{0} is a live vaccine, and the record says that she may be pregnant.", name)
            if rules.order.is_live
            else say("{0} is not given in a pregnancy, and she may be pregnant.", name)
        )
        level = max((each.level for each in rows), default=FindingLevel.ASK)
        return Look([SafetyFinding(level=level, text=text)])
    if known.pregnant is None:
        why = "nobody has asked. Could the patient be pregnant?"
        gaps = [gap("pregnancy", COULD_BE if unread(known) else why)]
        return Look(gaps=gaps, to_check=gaps)
    return check_pregnancy(rules, known)


def check_pregnancy(rules: Rules, known: PatientFacts) -> Look:
    """Harm to an unborn child, by the week."""
    if known.pregnant is False:
        return Look(
            fact=say("not pregnant, by sex, age or the record"), rule=say("only in a pregnancy")
        )
    rows, found = rules.of(RuleKind.PREGNANCY), []
    for row in _by_dose(rows, rules.order, known):
        if known.pregnant and 0 < row.weeks_to <= (known.weeks or 0):
            continue
        weeks = say(" from week {0} on", row.weeks_from) if row.weeks_from else ""
        harm = say("{0} can harm an unborn child{1}.", rules.subject(row), weeks)
        level = row.level if known.pregnant else min(row.level, FindingLevel.ASK)
        if known.pregnant and known.weeks is not None and known.weeks < row.weeks_from:
            near = known.weeks + NEAR_WEEKS >= row.weeks_from
            level = min(level, FindingLevel.ASK if near else FindingLevel.NOTE)
        if known.pregnant or level > FindingLevel.NOTE:
            text = then(harm, "" if known.pregnant else COULD_BE, row.advice)
            found.append(SafetyFinding(level=level, text=text, asks_pregnancy=not known.pregnant))
    rule = _harms_only(rows) or rules.none("pregnancy")
    gaps = (
        [] if found or rule else [gap("pregnancy", "no rule covers this medicine, so look it up")]
    )
    fact = say("week {0}", known.weeks) if known.weeks is not None else say("during a pregnancy")
    fact = fact if known.pregnant else say("the result is the same whether or not she is pregnant")
    uncovered = rules.uncovered("pregnancy", RuleKind.PREGNANCY)
    return Look(found, gaps, fact, rule, uncovered, to_check=gaps * known.likely_pregnant)


def _by_dose(
    rows: Sequence[SafetyRule], order: CheckedOrder, known: PatientFacts
) -> list[SafetyRule]:
    """Without the rules about a higher dose than that of the order."""
    return [each for each in rows if meets(each, order, known) is not False]


def _harms_only(rows: Sequence[SafetyRule]) -> str:
    """The weeks, or else the dose, to which the pregnancy rules are limited."""
    if until := max((each.weeks_to for each in rows), default=0):
        return say("ending before week {0}", until)
    over = [f"{decimal_of(each.day_over)} {unit_of_doses(each)}" for each in rows if each.day_over]
    return say("with more than {0} in a day", over[0]) if over else ""


def check_kidneys(rules: Rules, known: PatientFacts) -> Look:
    """The newest eGFR against the limits."""
    measured, rows = known.filtration, rules.of(RuleKind.KIDNEYS)
    is_at_risk = has_weak_kidneys(known, rules.book)
    if not rows:
        if rule := rules.none("kidneys"):
            return Look(fact=rule, rule=rule)
        is_weak = bool(measured and measured.value < WEAK_KIDNEYS)
        silent = [gap("kidneys", "no rule covers this medicine, so look it up")]
        is_shown = is_at_risk and not is_local(rules.order)
        return Look(gaps=silent * is_weak, to_check=silent * is_shown)
    found, doubts = _uncoded("egfr", known), _unread("egfr", known)
    if measured and any(e < r.egfr_under <= measured.value for e in measured.undated for r in rows):
        doubts.append(UNDATED)
    is_current = measured and measured.clears and not has_high_creatinine(known, rules.book)
    gaps = doubts if found or is_current else [*doubts, gap("kidneys", "no recent eGFR")]
    shown = gaps if is_at_risk else doubts
    if measured is None:
        return Look(found, gaps, to_check=shown)
    value, day = measured.comparator + rounded(measured.as_written), measured.day
    reached = [row for row in rows if measured.value < row.egfr_under]
    for row in (e for e in reached if e.level == max(each.level for each in reached)):
        what = say(row.advice) if row.advice else say("this medicine may do harm.")
        found.append(
            SafetyFinding(
                level=row.level, text=say("Kidney value {0} on {1}: {2}", value, day, what)
            )
        )
    limit = f"≥ {max(row.egfr_under for row in rows)}"
    uncovered = rules.uncovered("kidneys", RuleKind.KIDNEYS)
    return Look(found, gaps, f"eGFR {value} ({day})", limit, uncovered, to_check=shown)


def has_weak_kidneys(known: PatientFacts, book: RuleBook) -> bool:
    """Whether the newest eGFR, a creatinine or a diagnosis shows impaired kidney function."""
    if known.filtration and known.filtration.value < WEAK_KIDNEYS:
        return True
    codes = (code for each in known.illnesses for code in each.codes)
    return has_high_creatinine(known, book) or any(e.startswith(KIDNEY_FAILURE) for e in codes)


def has_high_creatinine(known: PatientFacts, book: RuleBook) -> bool:
    """Whether a creatinine is over any rule's limit for this age, and no eGFR is as new as it."""
    result, egfr = known.results.get("creatinine"), known.filtration
    if result is None or (egfr and not result.is_newer_than(egfr)):
        return False
    values = (result.value, *(Fraction(value) for _, value in result.in_other_units))
    return any(
        0 < rule.over < max(values) * 1_000
        for rule in book.of_kind(RuleKind.RESULT)
        if "creatinine" in rule.others
        and known.age.may_be(rule.months_from, rule.months_to or None)
    )


def check_illnesses(rules: Rules, known: PatientFacts) -> Look:
    """The coded illnesses. One that no rule names is harmless only if the rules are complete."""
    rows = rules.of(RuleKind.ILLNESS)
    once = dict.fromkeys((each.words, code) for each in known.illnesses for code in each.codes)
    coded = [(words, code.replace(".", "")) for words, code in once]
    found = [
        _speaks_against(say_as("complaint", words), rule)
        for rule in rows
        for starts in [tuple(each.replace(".", "") for each in rule.others)]
        for words, code in coded
        if code.startswith(starts)
    ]
    codes = ", ".join(sorted({code for rule in rows for code in rule.others}))
    rule = say("check for illnesses with the codes {0}", codes) if rows else rules.none("illnesses")
    is_waiting = any(each.waits or not each.codes for each in known.illnesses)
    unread = uncoded_words(known) if known.needs_code else FREE_COMPLAINTS
    gaps = [unread] if is_waiting and (rows or not rules.order.is_vaccine) else []
    questions = _questions(rules, known)
    shown, gaps = gaps * (bool(rows) and known.needs_code) + questions, gaps + questions
    fact = say("coded illnesses in the record: {0}", len(known.illnesses)) if rule else ""
    uncovered = rules.uncovered("illnesses") if known.illnesses else ""
    return Look(found, gaps, fact, rule, uncovered, to_check=shown)


def uncoded_words(known: PatientFacts) -> str:
    """The gap that quotes all uncoded words. It advises coding only if *To be coded* lists them."""
    if known.explained or any(explains_itself(known.catalogue, each) for each in known.waiting):
        return not_compared(known.waiting)
    return not_coded(known.waiting)


def _questions(rules: Rules, known: PatientFacts) -> list[str]:
    """What no record shows. A contraceptive injection that is on time needs no question."""
    rows = rules.of(RuleKind.QUESTION)
    is_answered = known.pregnant is False or "medroxyprogesterone" in known.days_since
    due = (each for each in rows if not (is_answered and each.id == FIRST_INJECTION))
    return [*dict.fromkeys(say(each.advice) for each in due)]


def check_results(rules: Rules, known: PatientFacts) -> Look:
    """The newest result of each test that a rule names. An adult's limit holds for a child too."""
    rows = [e for e in rules.of(RuleKind.RESULT) if known.age.may_be(0, e.months_to or None)]
    rows = [e for e in rows if not e.months_to or known.age.may_be(e.months_from)]
    found, facts, missing, gaps = list[SafetyFinding](), [], [], list[str]()
    for rule, test in ((each, name) for each in rows for name in each.others):
        row = starter_catalogue().rows.get(test) or known.catalogue.rows.get(test)
        name, unit = (say_as("name", row.name()), unit_of(row)) if row else (test, "")
        result = known.results.get(test)
        if result:
            number = f"{result.comparator}{float(result.as_written):.4g}"
            facts.append(name + f" {number} {unit} ({result.day})")
        found += (
            [_speaks_against(facts[-1], rule)] if result and _is_beyond(result.value, rule) else []
        )
        missing += [] if result and result.clears else [name]
        found += _uncoded(test, known)
        gaps += _unread(test, known)
        if result and any(_is_beyond(each, rule) for each in result.undated):
            gaps.append(UNDATED)
        others = result.in_other_units if result else ()
        if units := [other for other, value in others if _is_beyond(value, rule)]:
            gaps.append(say("{0}: {1}", name, say("in which unit? {0}", ", ".join([unit, *units]))))
    gaps += [uncoded_words(known)] if any(test == UNNAMED for test, _ in known.uncoded) else []
    shown = gaps * bool(rows)
    if missing:
        fact = say("no recent {0}", join_parts(", ", dict.fromkeys(missing)))
        return Look(found, gaps, fact, to_check=shown)
    limits = (
        f"{sign} {n / 1_000:g}" for e in rows for sign, n in (("≥", e.under), ("≤", e.over)) if n
    )
    said = ", ".join(limits) or rules.none("test results")
    fact = join_parts(", ", dict.fromkeys(facts)) or said
    return Look(found, gaps, fact, said, rules.uncovered("test results"), to_check=shown)


def _is_beyond(value: Fraction | float, rule: SafetyRule) -> bool:
    return value * 1_000 < rule.under or 0 < rule.over < value * 1_000


def _speaks_against(what: str, rule: SafetyRule) -> SafetyFinding:
    """What is stored with the medicine does not name the illness: a pharmacy reads that."""
    text, bare = (
        say("{0}: this medicine is not safe with it.", each)
        if rule.level is FindingLevel.STOP
        else say("{0}: this medicine may do harm with it.", each)
        for each in (what, AN_ENTRY)
    )
    return SafetyFinding(
        level=rule.level, text=then(text, rule.advice) if rule.advice else text, unquoted=bare
    )


def _unread(test: str, known: PatientFacts) -> list[str]:
    """The gap, if a result that nobody can read may be of ``test``."""
    result, waiting = known.results.get(test), {each for each, _ in known.uncoded}
    if test in known.uninterpreted:
        return [UNINTERPRETED]
    if waiting & {test, ""} or (result and result.may_be_outdated):
        return [UNCODED]
    return [uncoded_words(known)] if UNNAMED in waiting else []


def _uncoded(test: str, known: PatientFacts) -> list[SafetyFinding]:
    """A test that a rule needs was done, and its result is no number: ``eGFR: low``."""
    words = [said for each, said in known.uncoded if each == test]
    request = uninterpreted if test in known.uninterpreted else not_coded
    requested = SafetyFinding(
        level=FindingLevel.ASK, text=request(words), unquoted=request([AN_ENTRY])
    )
    return [requested] if words else []
