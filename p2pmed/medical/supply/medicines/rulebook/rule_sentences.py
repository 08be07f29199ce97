"""What a rule says, in words that pages and commands translate. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from fractions import Fraction
from typing import Final

from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.catalogue.results import unit_of
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.supply.medicines.dosing.quantities import how_often
from p2pmed.medical.supply.medicines.forms import Dose, DoseUnit, Route
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, RuleRoute, SafetyRule
from p2pmed.medical.supply.medicines.rulebook.sheet import CELLS, decimal_of, unit_of_doses
from p2pmed.medical.supply.medicines.starter import medicines_by_code
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.sentences import join_sentences, say, say_amount, say_as

NO_SOURCE: Final = say("no source")
_LEVELS: Final = {
    FindingLevel.NOTE: say("a note"),
    FindingLevel.ASK: say("needs a reason"),
    FindingLevel.STOP: say("needs a second person"),
}
_ROUTES: Final = {
    RuleRoute.SYSTEMIC: say("unless it is applied locally"),
    RuleRoute.ORAL: say("taken by mouth"),
    RuleRoute.INJECTED: say("given by injection"),
    RuleRoute.RECTAL: say("given rectally"),
    RuleRoute.INHALED: say("given by inhalation"),
    RuleRoute.INHALER: say("taken from an inhaler"),
    RuleRoute.LOCAL: say("applied locally"),
}


def subject_of(rule: SafetyRule) -> str:
    """The name of what a rule is about."""
    is_of_catalogue = rule.kind in (RuleKind.GRAVE, RuleKind.NOTIFY)
    if is_of_catalogue:
        return _row_name(rule.of)
    product = medicines_by_code().get(rule.of)
    return say_as("medicine", product.name if product else rule.of)


def rule_text(rule: SafetyRule) -> str:
    """All that the checks take from a rule, with its numbers exact."""
    level = [_LEVELS[rule.level]] if "level" in CELLS[rule.kind][1] else []
    texts = (say_as("name", rule.effect) if rule.effect else "", rule.advice and say(rule.advice))
    return join_sentences("; ", filter(None, (*_whom(rule), *_what(rule), *level, *texts)))


def source_of(rule: SafetyRule) -> str:
    """Its source and the place in it, or that it has none."""
    return ": ".join(filter(None, (rule.source, rule.place))) if rule.source else NO_SOURCE


def age_text(months: int) -> str:
    """In years if they are whole, and at least two."""
    count, unit = (months, "month") if months < 24 or months % 12 else (months // 12, "year")
    return say_amount(count, unit + "s" * (count != 1), " ")


def _row_name(code: str) -> str:
    row = shipped_catalogue().rows.get(code)
    return say_as("name", row.name()) if row else code


def _whom(rule: SafetyRule) -> Iterator[str]:
    if rule.months_from:
        yield say("from the age of {0}", age_text(rule.months_from))
    if rule.months_to:
        yield say("under the age of {0}", age_text(rule.months_to))
    if rule.grams_from:
        yield say("from a weight of {0} kg", decimal_of(rule.grams_from))
    if rule.grams_to:
        yield say("under a weight of {0} kg", decimal_of(rule.grams_to))
    if rule.egfr_under:
        yield say("with an eGFR under {0}", rule.egfr_under)
    yield Route(rule.needle).words() if rule.needle else _ROUTES.get(rule.route, "")


def _what(rule: SafetyRule) -> Iterator[str]:
    others = join_parts(", ", (say_as("medicine", each) for each in rule.others))
    plain = ", ".join(rule.others)
    yield {
        RuleKind.NAME: say("is also called {0}", plain),
        RuleKind.ATC: say("has the ATC code {0}", plain),
        RuleKind.CLASS: say("belongs to the class {0}", others),
        RuleKind.ALLERGY: say("after an allergy to {0}", others),
        RuleKind.INTERACTION: say("taken with {0}", others),
        RuleKind.WEEKLY: say("is taken once a week"),
        RuleKind.PREGNANCY: say("during a pregnancy"),
        RuleKind.ILLNESS: say("with an illness coded {0}", plain),
        RuleKind.QUESTION: say("is named as not checked"),
        RuleKind.COMPLETE: say(
            "these rules are complete: {0}", join_parts(", ", map(say, rule.others))
        ),
        RuleKind.GRAVE: say("is a danger sign"),
        RuleKind.NOTIFY: say("{0}, reported within {1} hours", plain, rule.hours),
    }.get(rule.kind, "")
    if rule.ever_had:
        yield say("with or after an illness coded {0}", ", ".join(rule.ever_had))
    if rule.unless_has:
        yield say("except during an illness coded {0}", ", ".join(rule.unless_has))
    if rule.weeks_from:
        yield say("beginning with week {0}", rule.weeks_from)
    if rule.weeks_to:
        yield say("ending before week {0}", rule.weeks_to)
    yield from _doses(rule)
    yield from _results(rule)


def _doses(rule: SafetyRule) -> Iterator[str]:
    def much(number: int, per: str = "") -> str:
        unit = unit_of_doses(rule)
        if unit in [*DoseUnit] and rule.counted_in and not per:
            return Dose(Fraction(number, 1_000), DoseUnit(unit)).words()
        return f"{decimal_of(number)} {unit}{per}"

    if rule.once_over:
        amounts = much(rule.day_over), much(rule.once_over)
        yield say("with more than {0} in a day or {1} at one time", *amounts)
    elif rule.day_over:
        yield say("with more than {0} in a day", much(rule.day_over))
    if rule.day_over_per_kg:
        yield say("or, in a child, more than {0} in a day", much(rule.day_over_per_kg, "/kg"))
    if rule.day_up_to:
        yield say("with at most {0} in a day", much(rule.day_up_to))
    if rule.days_over:
        yield say("for more than {0} days", rule.days_over)
    if rule.days_after:
        yield say("and for {0} days after its end", rule.days_after)
    for number, per in ((rule.most_once_per_kg, "/kg"), (rule.most_once, "")):
        yield say("no more than {0} at one time", much(number, per)) if number else ""
    for number, per in ((rule.most_day_per_kg, "/kg"), (rule.most_day, "")):
        yield say("no more than {0} in a day", much(number, per)) if number else ""
    if rule.least_day_per_kg:
        yield say("no less than {0} in a day", much(rule.least_day_per_kg, "/kg"))
    if rule.most_times:
        yield say("most doses in a day: {0}", rule.most_times)
    if rule.most_days:
        yield say("most days of a course: {0}", rule.most_days)
    if rule.may_last:
        yield say("unless it is lasting, or taken as needed")
    if rule.days_between:
        yield say("days between courses: {0}", rule.days_between)
    if rule.usual_once:
        yield say("usual dose: {0}", how_often(much(rule.usual_once), rule.usual_times, 1))
    if rule.usual_days:
        yield say("usual days of a course: {0}", rule.usual_days)


def _results(rule: SafetyRule) -> Iterator[str]:
    is_grave = rule.kind is RuleKind.GRAVE
    for test in (rule.of,) if is_grave else rule.others:
        unit = unit_of(row) if (row := shipped_catalogue().rows.get(test)) else ""
        for number, sign in zip((rule.under, rule.over), "≤≥" if is_grave else "<>", strict=True):
            limit = f"{sign} {decimal_of(number)} {unit}".strip()
            yield join_sentences(" ", (_row_name(test), limit)) if number else ""
