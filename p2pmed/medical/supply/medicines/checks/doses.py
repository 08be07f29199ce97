"""A dose against the limits for the patient's age, weight, route and kidneys.

The lowest limit holds, and an adult's maximum bounds everybody. Pure.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Final

from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks.amounts import (
    amounts_of,
    counts_of,
    fits_weight,
    in_unit_of,
    is_vouched,
    parts_of,
)
from p2pmed.medical.supply.medicines.checks.conditions import ADULT_GRAMS, ADULT_MONTHS, is_child
from p2pmed.medical.supply.medicines.checks.courses import UNSOURCED, course_faults
from p2pmed.medical.supply.medicines.checks.findings import (
    NO_SOURCE,
    CheckedOrder,
    Entered,
    Look,
    SafetyFinding,
    codes_text,
    for_route,
    gap,
    medicine_label,
    question,
    rounded,
    route_of,
    then,
)
from p2pmed.medical.supply.medicines.checks.patient import (
    WEAK_KIDNEYS,
    has_high_creatinine,
    has_weak_kidneys,
)
from p2pmed.medical.supply.medicines.dosing.day_total import other_doses
from p2pmed.medical.supply.medicines.dosing.quantities import number_text
from p2pmed.medical.supply.medicines.dosing.salts import (
    GLUCONATE,
    GLUCONATE_PER_ZINC,
    is_zinc_labelled,
)
from p2pmed.medical.supply.medicines.forms import INFUSION, Dose, DoseUnit
from p2pmed.medical.supply.medicines.orders import Frequency, Intake
from p2pmed.medical.supply.medicines.patient_facts import (
    CHILD_MONTHS,
    PatientFacts,
    PatientMedicine,
)
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, RuleRoute, SafetyRule
from p2pmed.medical.supply.medicines.rulebook.sheet import unit_of_doses
from p2pmed.medical.supply.medicines.tables import FindingLevel, Substance
from p2pmed.sentences import join_sentences, say
from p2pmed.values import Value, replace

HOW_OLD: Final = "How old is the patient? The most for a child is lower."
NO_TABLE: Final = "no table for this patient, or no strength"
NO_WEIGHT: Final = "there is no recent weight"
NO_AGE: Final = "the age is not known"
WEAK: Final = say("no source gives the dose for weak kidneys")
WEIGH_FIRST: Final = say("Weigh the child first.")
IN_QUESTION: Final = say("That weight is still in question: confirm or correct it.")
BY_WEIGHT: Final = say("This is too much for a light patient. Weigh the patient first.")
TENFOLD: Final = say("This is ten or more times a usual amount of this form. Is the number right?")
PORTIONS_MAX: Final = 10
SLIP_STEP: Final = 5
"""Ten times a whole or half portion is a multiple of this."""
SMALL_GRAMS: Final = 15_000
"""A lighter child usually takes half of an adult's amount."""
HEAVY_GRAMS: Final = 150_000
"""Without a weight, a limit per kilogram counts for so heavy a patient."""
MILD_GROUPS: Final = ("A06", "A07BC", "A09")
"""ATC: laxatives, intestinal adsorbents and digestives."""
MILD_FLUIDS: Final = frozenset({"sodium-chloride", "dextrose", "ringer-lactate"})
MILD_MIXTURES: Final = ("jianwei-xiaoshi-tablet", "banlangen-granules", "shuanghuanglian-mixture")
"""Patent medicines that children commonly get; model-made, from memory."""
MILD_MONTHS: Final = 12
FULL_GRAMS: Final = 60_000
"""The weight of the adult whose limit is scaled to a child's."""
PIECES_MAX: Final = 12
"""More tablets at one time are probably milligrams."""


class _Limits(Value):
    """The maxima for one patient, in thousandths of the order's unit."""

    once: Fraction | None
    day: Fraction | None
    rules: Sequence[SafetyRule]
    """Those that are about this patient and route; an adult's may bound the maxima too."""


def check_dose(
    order: CheckedOrder,
    own: Sequence[Substance],
    known: PatientFacts,
    same: Mapping[str, Sequence[PatientMedicine]],
    book: RuleBook,
) -> Look:
    """``same`` is what the patient has already of each of its substances."""
    own, same = _as_labelled(order, own, same, book)
    if parts := parts_of(order, own):
        look = _joined([(e, _of_one(part, [e], known, same, book)) for e, part in parts])
    else:
        look = _of_one(order, own, known, same, book)
    is_compared = _is_compared(order, own, known, book)
    in_own_unit = _counted_rules(order, own, book)
    if counted := _countable(order, in_own_unit):
        by_mass = look.found if _has_mass(order) else ()
        doubts = _beyond_guessed_limits(order, own, known, counted, book) if look.questions else []
        look = _in_own_unit(order, own, known, counted)
        look = replace(look, found=[*by_mass, *look.found], questions=look.questions or doubts)
    elif in_own_unit and order.entered and not (look.rule or look.questions):
        words, unit = order.entered[0].words, in_own_unit[0].counted_in
        text = say(
            "“{0}” was not compared with the limits of {1}.", words, medicine_label(order.medicine)
        )
        why = then(text, say("It cannot be converted to {0}.", unit))
        look = replace(look, questions=[question(why)])
    is_count_odd = not is_compared or _looks_tenfold(order, known)
    found = [*look.found, *_slips(order, own, book, is_count_odd=is_count_odd)]
    questions = [*look.questions, *_over_usual(order, own, known, book)]
    if not questions and is_count_odd and _portions(order, known) >= PORTIONS_MAX:
        questions.append(question(TENFOLD))
    uncovered = look.uncovered or (WEAK if has_high_creatinine(known, book) else "")
    questions = [] if found else questions
    for text, is_sure in course_faults(order, own, known, book):
        (found if is_sure else questions).append(question(text))
    return replace(look, found=found, questions=questions, uncovered=uncovered)


def _as_labelled(
    order: CheckedOrder,
    own: Sequence[Substance],
    same: Mapping[str, Sequence[PatientMedicine]],
    book: RuleBook,
) -> tuple[Sequence[Substance], Mapping[str, Sequence[PatientMedicine]]]:
    """Zinc gluconate meets the limits of zinc if its label counts that; other labels convert."""
    if all(each.code != GLUCONATE for each in own):
        return own, same
    is_zinc = any(map(is_zinc_labelled, order.words))
    code = "zinc" if is_zinc else GLUCONATE
    factor = Fraction(1, GLUCONATE_PER_ZINC) if is_zinc else Fraction(GLUCONATE_PER_ZINC)
    taken = [
        each if is_zinc_labelled(each.words[0]) == is_zinc else _scaled(each, factor)
        for each in same.get(GLUCONATE, ())
    ]
    codes = dict.fromkeys(code if each.code == GLUCONATE else each.code for each in own)
    return [book[each] for each in codes if each in book], {**same, code: taken} if same else {}


def _scaled(taken: PatientMedicine, factor: Fraction) -> PatientMedicine:
    def scaled(intake: Intake) -> Intake:
        return {name: much * factor for name, much in intake.items()}

    return replace(
        taken,
        daily=scaled(taken.daily),
        given_today=tuple(map(scaled, taken.given_today)),
        ordered_today=tuple(map(scaled, taken.ordered_today)),
    )


def _hard_limits(own: Sequence[Substance], book: RuleBook) -> list[SafetyRule]:
    """List the substances' limits in milligrams or units that have no exception."""
    rules = (rule for each in own for rule in book.own(RuleKind.DOSE, each.code))
    return [each for each in rules if each.limits_amount and not (each.counted_in or each.advice)]


def _is_compared(
    order: CheckedOrder, own: Sequence[Substance], known: PatientFacts, book: RuleBook
) -> bool:
    """Whether a limit judges the substance in the dose, so that its many tablets say little.

    A limit that nobody vouches for does so only for an adult without weak kidneys.
    """
    rules = [e for e in _hard_limits(own, book) if len(own) == 1 and in_unit_of(e, order, own)[0]]
    if known.age.may_be(0, ADULT_MONTHS) or has_weak_kidneys(known, book):
        rules = [each for each in rules if is_vouched(each)]
    fitting = _limits(rules, order, known, HEAVY_GRAMS).rules
    return any(_is_for_children(each) or not is_child(known) for each in fitting)


def _portions(order: CheckedOrder, known: PatientFacts) -> Fraction:
    is_small = known.weight is not None and known.weight.value < SMALL_GRAMS
    return (order.portions or Fraction()) * (2 if is_small else 1)


def _looks_tenfold(order: CheckedOrder, known: PatientFacts) -> bool:
    """Whether a tenth of the dose is an ordinary one: 10 or 15 tablets, but not 12 or 16.

    Tablets that are taken once only are often that many, as 2 g of metronidazole are.
    """
    is_once = order.regimen is not None and order.regimen.frequency is Frequency.ONCE
    return not (is_once and order.pieces) and not _portions(order, known) % SLIP_STEP


def _over_usual(
    order: CheckedOrder, own: Sequence[Substance], known: PatientFacts, book: RuleBook
) -> Iterator[SafetyFinding]:
    """Ask about a dose over a limit whose advice names an exception that no order shows."""
    codes = [order.product, *(each.code for each in own)]
    rules = (e for code in codes for e in book.own(RuleKind.DOSE, code) if e.advice)
    for rule in rules:
        (once, daily), unit = in_unit_of(rule, order, own), unit_of_doses(rule)
        limits, much = _limits_by(for_route([rule], order), known, HEAVY_GRAMS), daily or once
        if once and limits.once and once > limits.once:
            amount = _at_once(once, unit)
        elif much and limits.day and much > limits.day:
            amount = _a_day(much, unit)
        else:
            continue
        text = say("{0} is more than is usual.", amount)
        yield question(then(text, rule.advice, "" if is_vouched(rule) else UNSOURCED))


def _beyond_guessed_limits(
    order: CheckedOrder,
    own: Sequence[Substance],
    known: PatientFacts,
    rules: Sequence[SafetyRule],
    book: RuleBook,
) -> list[SafetyFinding]:
    """List the doubts about a dose that was compared only in sachets, pills or millilitres.

    A limit that nobody vouches for settles it only for an adult without weak kidneys.
    """
    vouched = [each for each in rules if is_vouched(each)]
    fitting = _limits(vouched, order, known, HEAVY_GRAMS).rules
    if route_of(order) is RuleRoute.LOCAL:
        return []
    if known.months is not None and known.months < ADULT_MONTHS and not fitting:
        limits = _limits(rules, order, known, HEAVY_GRAMS)
        return _unless_mild(order, own, known, limits, counts_of(order, rules[0]))
    if has_weak_kidneys(known, book) and not any(each.egfr_under for each in fitting):
        text = say("{0}: {1}", medicine_label(order.medicine), WEAK)
        return [question(say("{0}. {1}", text, say("Look it up first.")))]
    return []


def _no_rule_for_child(order: CheckedOrder) -> SafetyFinding:
    text = say("No rule gives the dose of {0} for this child.", medicine_label(order.medicine))
    return question(then(text, say("Look it up first.")))


def _has_mass(order: CheckedOrder) -> bool:
    return bool(order.once or order.iu_once or order.parts_once)


def _counted_rules(
    order: CheckedOrder, own: Sequence[Substance], book: RuleBook
) -> list[SafetyRule]:
    """The limits of its product or its one substance in a unit such as sachets or millilitres."""
    codes = [order.product, *(each.code for each in own if len(own) == 1)]
    rules = [e for code in codes for e in book.own(RuleKind.DOSE, code) if e.limits_amount]
    return [each for each in for_route(rules, order) if each.counted_in and not each.advice]


def _countable(order: CheckedOrder, rules: Sequence[SafetyRule]) -> list[SafetyRule]:
    """Select the rules of one unit in which the order can be counted.

    A substance's hold only where no strength is known: 50 % dextrose is no bag of fluid.
    """
    rules = [e for e in rules if e.of == order.product or not _has_mass(order)]
    rules = [each for each in rules if counts_of(order, each)[0]]
    return [each for each in rules if each.counted_in == rules[0].counted_in]


def _in_own_unit(
    order: CheckedOrder, own: Sequence[Substance], known: PatientFacts, rules: Sequence[SafetyRule]
) -> Look:
    once, daily = counts_of(order, rules[0])
    counted = replace(order, once=once, daily=daily, parts_once=(), parts_daily=())
    return _compared(counted, own, known, {}, rules, in_iu=False)


def _joined(looks: Sequence[tuple[Substance, Look]]) -> Look:
    """Each finding and amount with the name of its substance."""

    def named(one: Substance, text: str) -> str:
        return say("{0}: {1}", medicine_label(one.code), text)

    shared = {WEIGH_FIRST, HOW_OLD}
    return Look(
        [
            each if each.text in shared else replace(each, text=named(one, each.text))
            for one, look in looks
            for each in look.found
        ],
        [each for _, look in looks for each in look.gaps],
        join_sentences("; ", (named(one, look.fact) for one, look in looks if look.fact)),
        join_sentences("; ", (named(one, look.rule) for one, look in looks if look.rule)),
        next((look.uncovered for _, look in looks if look.uncovered), ""),
        [each for _, look in looks for each in look.questions],
        [each for _, look in looks for each in look.to_check],
    )


def _of_one(
    order: CheckedOrder,
    own: Sequence[Substance],
    known: PatientFacts,
    same: Mapping[str, Sequence[PatientMedicine]],
    book: RuleBook,
) -> Look:
    """Check one medicine's dose; if none of its rules' limits applies, that is a question."""
    rules = _hard_limits(own, book)
    usable = rules if len(own) == 1 else []
    has_iu = order.iu_once is not None or order.iu_daily is not None
    in_iu = has_iu and (any(each.in_iu for each in rules) or not (order.once or order.daily))
    look = _compared(order, own, known, same, usable, in_iu=in_iu)
    if route_of(order) is RuleRoute.LOCAL and not for_route(rules, order):
        return look  # what limits a tablet says nothing of a cream
    if not rules or not (why := _why_not_compared(order, own, known, usable, in_iu=in_iu)):
        return look
    return replace(look, questions=[*look.questions, question(why)])


def _lost(order: CheckedOrder, rules: Sequence[SafetyRule], *, in_iu: bool) -> list[Entered]:
    """The doses that cannot be converted into the unit of any rule."""
    has_rule = any(each.in_iu == in_iu for each in rules)
    return [e for e in order.entered if not (has_rule and (e.in_iu if in_iu else e.in_mg))]


def _why_not_compared(
    order: CheckedOrder,
    own: Sequence[Substance],
    known: PatientFacts,
    rules: Sequence[SafetyRule],
    *,
    in_iu: bool,
) -> str:
    """Empty if each dose that was entered has met a limit."""
    if not order.entered:
        return ""
    of_unit = [each for each in rules if each.in_iu == in_iu]
    lost = _lost(order, rules, in_iu=in_iu)
    limits = _limits(of_unit, order, known, HEAVY_GRAMS)
    if not rules:
        why = say("The amount of each substance in it is not known.")
    elif lost:
        why = say("It cannot be converted to {0}.", "IU" if rules[0].in_iu else "mg")
    elif not (limits.once or limits.day):
        why = say("No limit fits this patient and route.")
    else:
        return ""
    words = (lost or order.entered)[0].words
    return then(say("“{0}” was not compared with the limits of {1}.", words, codes_text(own)), why)


def _compared(
    order: CheckedOrder,
    own: Sequence[Substance],
    known: PatientFacts,
    same: Mapping[str, Sequence[PatientMedicine]],
    rules: Sequence[SafetyRule],
    *,
    in_iu: bool,
) -> Look:
    once, daily = amounts_of(order, own, in_iu=in_iu)
    rules = [each for each in rules if each.in_iu == in_iu]
    unit = "IU" if in_iu else next((e.counted_in for e in rules if e.counted_in), "mg")
    limits, much = _limits(rules, order, known, HEAVY_GRAMS), daily or once
    # Where the day's total is not known, one dose is the least that it can be.
    found = _over(much, limits.day, _a_day(much, unit), known, unit) if much else []
    at_once = _over(once, limits.once, _at_once(once, unit), known, unit) if once else []
    found += [each for each in at_once if all(each.level > other.level for other in found)]
    found += _too_little(order, limits.rules, daily, known, unit)
    more = other_doses(order, same[own[0].code], own[0].code, daily) if rules and same else []
    if much and not found:
        found += _in_all(limits.day, much, more, known, unit)
    if again := _weigh_first(known) if daily and _goes_by_weight(own, rules, limits) else None:
        return Look([again, *found], [gap("dose", NO_WEIGHT if rules else NO_TABLE)])
    questions = []
    has_own = much and any(_is_for_children(each) for each in limits.rules)
    if is_child(known) and _needs_a_rule(order, own, much) and not has_own:
        questions += _unless_mild(order, own, known, limits, (once, daily))
    elif much and known.weight is None:
        light = _limits(rules, order, known, ADULT_GRAMS)
        if (light.day and much > light.day) or (light.once and once and once > light.once):
            questions.append(question(BY_WEIGHT))
    why = _why_unchecked(rules, limits, daily, more, known)
    if found and known.months is None and any(e.months_from or e.months_to for e in rules):
        # Whoever lowers the dose to the limit that is named may still give a child too much.
        found.append(SafetyFinding(level=FindingLevel.ASK, text=HOW_OLD))
    return Look(
        found,
        [gap("dose", why)] if why else [],
        _day_with(daily or Fraction(0), more, unit),
        say("at most {0}", _a_day(limits.day, unit)) if limits.day else "",
        _uncovered(limits.rules, order, known),
        questions,
        [gap("dose", why)] if why in (NO_WEIGHT, NO_AGE) else [],
    )


def _unless_mild(
    order: CheckedOrder,
    own: Sequence[Substance],
    known: PatientFacts,
    limits: _Limits,
    amounts: tuple[Fraction | None, Fraction | None],
) -> list[SafetyFinding]:
    """The question about a child's dose that no rule gives, unless a mild medicine is given in no
    more than the adult's limit scaled by weight. The scale is model-made, and never calls it clear.
    """
    weight = None if known.weigh_again else known.weight
    if weight and (known.months or 0) >= MILD_MONTHS and _is_mild(order, own):
        share = min(1.0, float(weight.value / FULL_GRAMS) ** 0.75)  # as the metabolism grows
        if _is_within(order, limits, amounts, share):
            return []
    return [_no_rule_for_child(order)]


def _is_within(
    order: CheckedOrder,
    limits: _Limits,
    amounts: tuple[Fraction | None, Fraction | None],
    share: float,
) -> bool:
    """Whether the doses keep to a ``share`` of the limits, or else to one portion."""
    pairs = [pair for pair in zip(amounts, (limits.once, limits.day), strict=True) if pair[1]]
    if not pairs:
        return 0 < (order.portions or 0) <= 1
    return all(much and most and much <= most * share for much, most in pairs)


def _is_mild(order: CheckedOrder, own: Sequence[Substance]) -> bool:
    """A bag of ``MILD_FLUIDS``; else, unless it is injected, of ``MILD_GROUPS`` or a mixture."""
    if order.regimen and order.regimen.product.form is INFUSION:
        return bool(own) and MILD_FLUIDS.issuperset(each.code for each in own)
    if route_of(order) not in (RuleRoute.ORAL, RuleRoute.RECTAL):
        return False
    if not own:
        return order.product in MILD_MIXTURES
    codes = [starter.substances("", "cn").atc_of(each.code) for each in own]
    return all(any(atc.startswith(MILD_GROUPS) for atc in each) for each in codes)


def _goes_by_weight(own: Sequence[Substance], rules: Sequence[SafetyRule], limits: _Limits) -> bool:
    """Whether a child is weighed first: not for what its rules dose by age alone, such as zinc."""
    by_weight = (
        e.most_day_per_kg or e.most_once_per_kg or e.grams_from or e.grams_to for e in rules
    )
    is_by_age = any(map(_is_for_children, limits.rules)) and not any(by_weight)
    return bool(rules or not own) and not is_by_age


def _needs_a_rule(order: CheckedOrder, own: Sequence[Substance], much: Fraction | None) -> bool:
    """All that is taken in by an amount does; rehydration salts are drunk by thirst."""
    is_dosed = bool(much or order.pieces or order.portions)
    return is_dosed and route_of(order) is not RuleRoute.LOCAL and [e.code for e in own] != ["ors"]


def _limits(
    rules: Sequence[SafetyRule], order: CheckedOrder, known: PatientFacts, unweighed: int
) -> _Limits:
    """For a route without rules, or an unknown one, those of the most generous route.

    ``unweighed`` are the grams for a limit per kilogram, if no weight is known.
    """
    route, routes = route_of(order), dict.fromkeys(each.route for each in rules)
    rules = [each for each in rules if each.needle in ("", order.route)]
    if own := [each for each in for_route(rules, order) if route]:
        return _limits_by(own, known, unweighed)
    if route is RuleRoute.LOCAL or not rules:
        return _Limits(None, None, ())
    each = [
        _limits_by([e for e in rules if e.route in (one, RuleRoute.ANY)], known, unweighed)
        for one in routes
    ]
    each = [one for one in each if one.once or one.day] or each
    return _Limits(
        once=max((most for one in each if (most := one.once or one.day)), default=None),
        day=max((one.day for one in each if one.day), default=None),
        rules=[rule for one in each for rule in one.rules],
    )


def _limits_by(rules: Sequence[SafetyRule], known: PatientFacts, unweighed: int) -> _Limits:
    grams, egfr = known.weight.value if known.weight else None, known.filtration
    rules = [e for e in rules if not e.egfr_under or (egfr and egfr.value < e.egfr_under)]
    rules_by_age = (e for e in rules if known.age.may_be(e.months_from, e.months_to or None))
    fitting = [each for each in rules_by_age if fits_weight(each, grams)]
    bounds = [(each, grams) for each in fitting]
    if known.age.may_be(0, ADULT_MONTHS):
        adult = max(grams, Fraction(ADULT_GRAMS)) if grams else None
        of_adults = (e for e in rules if not 0 < e.months_to <= ADULT_MONTHS)
        bounds += [(each, adult) for each in of_adults if fits_weight(each, adult)]

    def lowest(whole: str, per_kg: str) -> Fraction | None:
        limits = [Fraction(getattr(rule, whole)) for rule, _ in bounds]
        limits += [getattr(rule, per_kg) * Fraction(w or unweighed, 1_000) for rule, w in bounds]
        return min(filter(None, limits), default=None)

    return _Limits(
        lowest("most_once", "most_once_per_kg"), lowest("most_day", "most_day_per_kg"), fitting
    )


def _is_for_children(rule: SafetyRule) -> bool:
    """One maximum for all patients, or for all from twelve years on, is an adult's."""
    return bool(rule.months_to or rule.grams_to or rule.most_day_per_kg or rule.most_once_per_kg)


def _why_unchecked(
    rules: Sequence[SafetyRule],
    limits: _Limits,
    daily: Fraction | None,
    more: Sequence[tuple[str, Fraction | None]],
    known: PatientFacts,
) -> str:
    """Empty if the day's total was compared with a limit for this patient."""
    if daily is None or not rules:
        return NO_TABLE
    if known.months is None and any(each.months_from or each.months_to for each in rules):
        return NO_AGE
    if known.weight is None and any(each.most_day_per_kg for each in limits.rules):
        return NO_WEIGHT
    if not any(each.most_day or each.most_day_per_kg for each in limits.rules):
        return NO_TABLE
    unsaid = ", ".join(name for name, much in more if much is None)
    return say("together with {0}", unsaid[:120]) if unsaid else ""


def _uncovered(rules: Sequence[SafetyRule], order: CheckedOrder, known: PatientFacts) -> str:
    """Why no source covers the single dose and the day's, for this patient, route and kidneys."""
    cited = [e for e in rules if e.source and (_is_for_children(e) or not is_child(known))]
    if not any(each.most_day or each.most_day_per_kg for each in cited):
        return NO_SOURCE
    if not any(each.most_once or (each.most_once_per_kg and known.weight) for each in cited):
        return say("no source gives the most at one time")
    if route_of(order) is RuleRoute.INHALER:
        cited = [each for each in cited if each.route is RuleRoute.INHALER]
    named = {each.route for each in cited} - {RuleRoute.ANY}
    if not cited or len(for_route(cited, order)) < len(cited) or len(named) > 1:
        return say("no source gives the dose for this route")
    is_weak = known.filtration and known.filtration.value < WEAK_KIDNEYS
    if is_weak and not any(each.egfr_under for each in cited):
        return WEAK
    return ""


def _much(much: Fraction, unit: str) -> str:
    return Dose(Fraction(round(much), 1_000), DoseUnit(unit)).words()


def _a_day(much: Fraction, unit: str) -> str:
    if unit not in ("mg", "IU"):
        return say("{0} in a day", _much(much, unit))
    number = rounded(much / 1_000)
    return say("{0} mg a day", number) if unit == "mg" else say("{0} units a day", number)


def _at_once(much: Fraction, unit: str) -> str:
    if unit not in ("mg", "IU"):
        return say("{0} at one time", _much(much, unit))
    number = rounded(much / 1_000)
    return (
        say("{0} mg at one time", number) if unit == "mg" else say("{0} units at one time", number)
    )


def _over(
    much: Fraction, most: Fraction | None, amount: str, known: PatientFacts, unit: str
) -> list[SafetyFinding]:
    if not most or much <= most:
        return []
    who, basis = _for_whom(known), (amount, str(most))
    if much >= 2 * most:
        text = say("{0} is {1} times the most{2}.", amount, rounded(much / most), who)
        text = then(text, say("Look at the decimal point."))
        return [SafetyFinding(level=FindingLevel.STOP, text=text, basis=basis)]
    text = say("{0} is more than the most{1}: {2} {3}.", amount, who, rounded(most / 1_000), unit)
    if unit not in ("mg", "IU"):
        text = say("{0} is more than the most{1}: {2}.", amount, who, _much(most, unit))
    return [SafetyFinding(level=FindingLevel.ASK, text=text, basis=basis)]


def _too_little(
    order: CheckedOrder,
    rules: Sequence[SafetyRule],
    daily: Fraction | None,
    known: PatientFacts,
    unit: str,
) -> list[SafetyFinding]:
    if daily is None or known.weight is None or order.is_single or order.as_needed:
        return []
    least = max((each.least_day_per_kg for each in rules), default=0) * known.weight.value / 1_000
    if daily * 2 >= least:
        return []
    reported = _a_day(daily, unit), _for_whom(known), rounded(least / 1_000), unit
    return [
        SafetyFinding(
            level=FindingLevel.ASK,
            text=say("{0} is less than half of the least{1}: {2} {3}.", *reported),
        )
    ]


def _day_with(daily: Fraction, more: Sequence[tuple[str, Fraction | None]], unit: str) -> str:
    """The order's amount a day, and the sum that was compared if the patient takes more of it."""
    others, own = sum(each for _, each in more if each), _a_day(daily, unit)
    if not (daily and others):
        return own
    return say("{0}; with what else is taken today, {1}", own, _a_day(daily + others, unit))


def _in_all(
    most: Fraction | None,
    much: Fraction,
    more: Sequence[tuple[str, Fraction | None]],
    known: PatientFacts,
    unit: str,
) -> list[SafetyFinding]:
    """A question only: the one may be meant in place of the other."""
    total = much + sum(each for _, each in more if each)
    if most is None or total <= most:
        return []
    reported = (
        "; ".join(dict.fromkeys(name for name, _ in more))[:120],
        rounded(total / 1_000),
        _for_whom(known),
        rounded(most / 1_000),
    )
    text = (
        say("With {0} it comes to {1} mg a day. The most{2} is {3} mg.", *reported)
        if unit == "mg"
        else say("With {0} it comes to {1} units a day. The most{2} is {3} units.", *reported)
    )
    return [
        SafetyFinding(level=FindingLevel.ASK, text=text, basis=(reported[0], str(total), str(most)))
    ]


def _slips(
    order: CheckedOrder, own: Sequence[Substance], book: RuleBook, *, is_count_odd: bool
) -> list[SafetyFinding]:
    """What is wrong with a dose, whatever its limits are."""
    weekly = codes_text(e for e in own if order.is_daily and book.about(RuleKind.WEEKLY, [e.code]))
    texts = [say("{0} is taken once a week, not every day.", weekly)] if weekly else []
    if is_count_odd and order.pieces and order.pieces > PIECES_MAX:
        texts.append(
            say("{0} tablets at one time: are milligrams meant?", number_text(order.pieces))
        )
    return [SafetyFinding(level=FindingLevel.ASK, text=text) for text in texts]


def _weigh_first(known: PatientFacts) -> SafetyFinding | None:
    """A child grows out of a dose."""
    if known.months is None or known.months >= CHILD_MONTHS:
        return None
    if known.weight is None:
        return SafetyFinding(level=FindingLevel.ASK, text=WEIGH_FIRST)
    if not known.weigh_again:
        return None
    last = say("Last weight: {0} kg, {1}.", rounded(known.weight.value / 1000), known.weight.day)
    return SafetyFinding(
        level=FindingLevel.ASK,
        text=then(WEIGH_FIRST, last, IN_QUESTION if known.is_weight_doubted else ""),
    )


def _for_whom(known: PatientFacts) -> str:
    return say(" for {0} kg", rounded(known.weight.value / 1_000)) if known.weight else ""
