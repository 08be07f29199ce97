"""A medicine beside the others that a patient takes: twice, or interacting. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from p2pmed.medical.catalogue.medicines import ProductCode, stands_in
from p2pmed.medical.patient.chart import LONG_DAYS, SHORT_DAYS
from p2pmed.medical.supply.medicines.checks.conditions import meets
from p2pmed.medical.supply.medicines.checks.exposures import lasting_level
from p2pmed.medical.supply.medicines.checks.findings import (
    CheckedOrder,
    Look,
    SafetyFinding,
    codes_text,
    covers_route,
    further_names,
    gap,
    is_local,
    medicine_label,
    names_text,
    question,
    rows_in,
    then,
)
from p2pmed.medical.supply.medicines.name_spelling import herb_key
from p2pmed.medical.supply.medicines.names import MedicineResolver
from p2pmed.medical.supply.medicines.patient_facts import PastSupply, PatientFacts, PatientMedicine
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, SafetyRule
from p2pmed.medical.supply.medicines.table_import.descriptions import names_only
from p2pmed.medical.supply.medicines.tables import FindingLevel, Substance
from p2pmed.sentences import join_sentences, say, say_as
from p2pmed.values import replace

UNLISTED: Final = "other-medicine"
"""The code of contents that no table can name, such as herbs: there is nothing to look up."""
INTERACTION: Final = "interaction"
NAMED_MAX: Final = 12
"""Medicines that one sentence names."""
AFTER_ILLNESS: Final = say("An illness, now or earlier, may raise this risk.")
"""It names none, since a pharmacy reads the finding."""


def check_others(
    order: CheckedOrder,
    product: ProductCode,
    known: PatientFacts,
    codes: MedicineResolver,
    book: RuleBook,
) -> tuple[Look, Look]:
    """The checks *the same medicine twice* and *interactions*."""
    own, taken = rows_in(product, codes.tables), products_taken(known, codes)
    others = [each for _, its in taken for each in rows_in(its, codes.tables)]
    gaps = _in_no_table(taken, codes)
    takes = codes_text(others) or _no_other(known)
    takes = takes if order.is_last else say("see the next medicine")

    def together(
        one: PatientMedicine, its: ProductCode, other: Substance
    ) -> Iterator[SafetyFinding]:
        for mine in own:
            for found in _together(order, [mine], one, other, known, book):
                yield _as_question(_as_question(found, its, [other]), product, [mine])

    clashes = [
        (each, [*together(one, its, each)])
        for one, its in taken
        for each in rows_in(its, codes.tables)
    ]
    # A pair that the rules lack is harmless only if a source has listed all harmful ones.
    unlisted = codes_text(
        each
        for each, found in clashes
        if not (found or each in own)
        and not book.is_complete("interactions", [e.code for e in (*own, each)])
    )
    no_rule = [say("interactions with {0}: the table has no rule", unlisted)] if unlisted else []
    alone = say("the rules list all its interactions") if others else say("it is taken alone")
    over = _assumed_over(own, known, codes)
    assumed = ask_if_over(one for one, _ in over)
    clashing, doubts = _clashes_if_taken(order, own, over, known, book)
    now = [each for _, found in clashes for each in found]
    return (
        Look(
            [*doubled(order, product, taken, codes.tables)],
            gaps,
            takes,
            say("one medicine of a class") if order.is_last else "",
            assumed,
        ),
        Look(
            _with_earlier(now, _after_treatments(order, own, known, codes, book)),
            gaps + no_rule + clashing,
            takes,
            alone if order.is_last else "",
            assumed,
            doubts,
            to_check=_to_look_up(order, product, taken, codes) + clashing,
        ),
    )


def _in_no_table(
    taken: Iterable[tuple[PatientMedicine, ProductCode]], codes: MedicineResolver
) -> list[str]:
    strange = ", ".join(e.words[0] for e, its in taken if not codes.is_in_tables(its))[:120]
    named = join_sentences(", ", (say_as("medicine", each) for each in strange.split(", ")))
    return [say("interactions with {0}: in no table here", named)] if strange else []


def _to_look_up(
    order: CheckedOrder,
    product: ProductCode,
    taken: Sequence[tuple[PatientMedicine, ProductCode]],
    codes: MedicineResolver,
) -> list[str]:
    """The gap that a page shows. A repeat makes no new pair, and no medicine meets itself.

    No interaction rule holds for a local form, and a medicine of the same step has its own line.
    """
    if order.is_repeat or is_local(order):
        return []
    others = [
        (each, its)
        for each, its in taken
        if its.words != product.words and not (each.is_beside or is_local(each))
        if not is_recognised(each.words[0], its, codes)
    ]
    is_unknown = any({*its.substances} != {UNLISTED} for _, its in others)
    return _in_no_table(others, codes) if is_unknown else []


def unknown_contents(known: PatientFacts, codes: MedicineResolver) -> str:
    """Name the medicines that may contain any substance, as a brand may; empty without any."""
    names = [
        each.words[0]
        for each, its in products_taken(known, codes)
        if not (its.substances or is_local(each) or is_recognised(each.words[0], its, codes))
    ]
    said = names_text(names[:NAMED_MAX])
    return say("{0} may contain it too, and was not counted", said) if said else ""


def is_recognised(name: str, product: ProductCode, codes: MedicineResolver) -> bool:
    """Whether the checks had all of a medicine's substances, by its row or by its whole name."""
    if codes.is_in_tables(product):
        return True
    return not product.substances and names_only(name, rows_in(product, codes.tables))


def _no_other(known: PatientFacts) -> str:
    """The fact of a patient who takes nothing; none beside an order that may still be taken."""
    has_order = any(each.guessed_days_ago is not None for each in known.assumed_over)
    return "" if has_order else say("no other medicine is recorded")


def _assumed_over(
    own: Sequence[Substance], known: PatientFacts, codes: MedicineResolver
) -> list[tuple[PatientMedicine, tuple[Substance, ...]]]:
    """What may still be taken, with its substances. A used-up supply of the same is refilled."""
    rows = (
        rows_in(codes.product(e.words[0], e.substances), codes.tables) for e in known.assumed_over
    )
    over = zip(known.assumed_over, rows, strict=True)
    return [(one, its) for one, its in over if its != own or one.guessed_days_ago is not None]


def _clashes_if_taken(
    order: CheckedOrder,
    own: Sequence[Substance],
    over: Sequence[tuple[PatientMedicine, Sequence[Substance]]],
    known: PatientFacts,
    book: RuleBook,
) -> tuple[list[str], list[SafetyFinding]]:
    """The gap and the questions about medicines that are assumed to be over, and would interact."""
    clashing, doubts = list[PatientMedicine](), list[SafetyFinding]()
    for one, rows in over:
        found = [e for row in rows for e in _together(order, own, one, row, known, book) if e.level]
        if found and _may_be_running(one):
            doubts += (question(then(_ask_if_running(one), each.text)) for each in found)
        elif found and not one.is_course:
            clashing.append(one)
    return [gap("interactions", ask_if_over(clashing))] if clashing else [], doubts


def _may_be_running(one: PatientMedicine) -> bool:
    """Whether an order would still be taken if it was begun a little late; model-made."""
    late_days = SHORT_DAYS if one.is_course else LONG_DAYS
    return one.guessed_days_ago is not None and one.guessed_days_ago < late_days


def _ask_if_running(one: PatientMedicine) -> str:
    return say("Ask whether {0} is still taken.", medicine_label(one.words[0]))


def ask_if_over(over: Iterable[PatientMedicine]) -> str:
    """Name the medicines that are only assumed to be over; empty without any."""
    orders, supplies = list[str](), list[str]()
    for each in over:
        (supplies if each.guessed_days_ago is None else orders).append(each.words[0])
    said = []
    if orders:
        said.append(
            say(
                "no last day is recorded for {0}, which may still be taken",
                names_text(orders[:NAMED_MAX]),
            )
        )
    if supplies:
        said.append(
            say("nobody said whether {0} was a course, so ask about it", names_text(supplies[:4]))
        )
    return join_sentences("; ", said) if said[1:] else next(iter(said), "")


def products_taken(
    known: PatientFacts, codes: MedicineResolver
) -> list[tuple[PatientMedicine, ProductCode]]:
    """What the patient takes, each with what is in it."""
    taken = (each for each in known.taken if not each.never)
    return [(e, codes.product(e.words[0], e.substances, further_names(e))) for e in taken]


def _together(
    order: CheckedOrder,
    own: Sequence[Substance],
    taken: PatientMedicine,
    other: Substance,
    known: PatientFacts,
    book: RuleBook,
) -> Iterator[SafetyFinding]:
    """Find the gravest interaction of each pair, under whichever of the two it is written.

    One whose conditions cannot be decided is at most a question.
    """
    for each in (each for each in own if each.code != other.code):
        sides = (each, order, other, taken), (other, taken, each, order)
        rules = [
            (rule.level if holds else min(rule.level, FindingLevel.ASK), rule, first, second)
            for first, its, second, theirs in sides
            for rule in book.about(RuleKind.INTERACTION, [first.code])
            if {second.code, *second.groups}.intersection(rule.others)
            if covers_route(rule.route, its) and not is_local(theirs)
            if not rule.needle or its.route in ("", rule.needle)
            if (holds := meets(rule, its, known)) is not False
        ]
        if rules:
            rules.sort(key=lambda e: bool(e[1].ever_had))  # of equals, the first counts
            level, rule, *pair = max(rules, key=lambda e: (e[0], bool(e[1].advice)))
            yield _interaction(rule, level, pair)


def _interaction(
    rule: SafetyRule, level: FindingLevel, pair: Sequence[Substance], more: str = ""
) -> SafetyFinding:
    both = [medicine_label(one.code) for one in pair]
    text = say("{0} with {1} can cause {2}.", *both, say_as("name", rule.effect))
    if not rule.effect:
        text = say("{0} does not go with {1}.", *both)
        text = text if level else say("{0} with {1} needs care.", *both)
    text = then(text, AFTER_ILLNESS if rule.ever_had else "", more, rule.advice)
    return SafetyFinding(level=level, text=text, pair=(INTERACTION, *sorted(e.code for e in pair)))


def _after_treatments(
    order: CheckedOrder,
    own: Sequence[Substance],
    known: PatientFacts,
    codes: MedicineResolver,
    book: RuleBook,
) -> Iterator[SafetyFinding]:
    """Find the interactions that go on after a treatment, or that several supplies add up to."""
    named: dict[tuple[str, tuple[str, ...]], list[PastSupply]] = {}
    for supply in () if is_local(order) else known.supplies:
        named.setdefault((supply.taken.words[0], supply.taken.substances), []).append(supply)
    had: dict[str, list[PastSupply]] = {}
    for name, supplies in named.items():
        for each in rows_in(codes.product(*name), codes.tables):
            had.setdefault(each.code, []).extend(supplies)
    for code, supplies in had.items():
        for rule in (e for e in book.about(RuleKind.INTERACTION, [code]) if e.days_after):
            partners = (e for e in own if {e.code, *e.groups}.intersection(rule.others))
            for mine in (each for each in partners if each.code != code):
                if (level := lasting_level(rule, supplies, known)) is not None:
                    more = say("That holds for {0} days after its last dose.", rule.days_after)
                    yield _interaction(rule, level, (codes.tables[code], mine), more)


def _with_earlier(
    now: Sequence[SafetyFinding], earlier: Iterable[SafetyFinding]
) -> list[SafetyFinding]:
    """Of each pair, an earlier treatment's finding counts only if it is the gravest."""
    found = [*now]
    for each in earlier:
        if all(each.level > other.level for other in found if other.pair == each.pair):
            found = [*(other for other in found if other.pair != each.pair), each]
    return found


def doubled(
    order: CheckedOrder,
    product: ProductCode,
    others: Iterable[tuple[PatientMedicine, ProductCode]],
    tables: Mapping[str, Substance],
) -> Iterator[SafetyFinding]:
    """The same medicine twice, or two of one class."""
    own = rows_in(product, tables)
    for taken, its in others:
        same = rows_in(its, tables)
        if taken.ran_out and same == own:  # a refill
            continue
        if order.route and taken.route and is_local(order) != is_local(taken):
            continue
        theirs = its.suspects | {group for each in same for group in each.groups}
        classes = [group for each in own for group in each.groups if group in theirs]
        classes += [each.code for each in own if each.code in theirs and each not in same]
        pair = ("twice", *sorted((order.medicine, taken.words[0])))
        if not own and (_may_share(product, its) or _may_share(its, product)):
            is_doubled = _overlaps(order, taken) and _is_same_herb(product, its)
            yield _twice(taken, pair, asks=order.is_new or is_doubled)
        elif any(each in same for each in own):
            must_ask = order.is_new or same != own or _overlaps(order, taken)
            twice = _twice(taken, pair, asks=must_ask, is_repeat=order.is_repeat)
            yield _as_question(twice, its, [each for each in own if each in same], instead=True)
        elif classes:
            text = say(
                "{0} is of the same class ({1}).",
                *map(medicine_label, (taken.words[0], classes[0])),
            )
            found = SafetyFinding(
                level=FindingLevel.ASK, text=then(text, say("Instead of it, or on top?")), pair=pair
            )
            alike = [each for each in same if {each.code, *each.groups}.intersection(classes)]
            yield _as_question(found, its, alike, instead=True)


def _as_question(
    found: SafetyFinding, line: ProductCode, about: Sequence[Substance], *, instead: bool = False
) -> SafetyFinding:
    """A finding as a question, if it rests on a name that a line of words only mentions."""
    if not line.only_mentions(each.code for each in about):
        return found
    request = say(
        "A line of the medicines mentions {0}: ask whether it is taken.", codes_text(about)
    )
    return replace(found, text=request if instead else then(request, found.text))


def _may_share(one: ProductCode, other: ProductCode) -> bool:
    """Whether two medicines may hold one substance, where this place's tables know nothing."""
    return bool(one.suspects & other.suspects) or stands_in(one.name, other.name)


def _overlaps(order: CheckedOrder, taken: PatientMedicine) -> bool:
    """A formula is taken from today on, so its ingredient comes on top of an earlier course."""
    return order.is_ingredient and bool(taken.days) and not taken.is_beside


def _is_same_herb(one: ProductCode, other: ProductCode) -> bool:
    """Whatever is said in brackets of how it is prepared."""
    return len({herb_key(each.name.partition("(")[0]) for each in (one, other)}) == 1


def _twice(
    taken: PatientMedicine, pair: tuple[str, ...], *, asks: bool, is_repeat: bool = False
) -> SafetyFinding:
    name = medicine_label(taken.words[0])
    days = None if taken.is_later else taken.days  # they would include those before its order
    text = say("{0} is there already for {1} days.", name, days) if days else ""
    text = text or say("{0} is there already.", name)
    if asks or not is_repeat:  # *Same* has answered it
        text = then(text, say("Instead of it, or on top?"))
    return SafetyFinding(
        level=FindingLevel.ASK if asks else FindingLevel.NOTE,
        text=text,
        is_aside=not asks,
        pair=pair,
    )
