"""What speaks against a medicine or a vaccine, by the rules and the patient's chart.

Each check answers found, clear or unknown. It is clear only if there is nothing to compare, or a
source covers the whole question and all that it compared is resolved (``names.py``): silence would
read as "none". Pure.
"""

from __future__ import annotations

from operator import attrgetter
from typing import Final

from p2pmed.medical.catalogue.medicines import ProductCode
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks.allergies import check_allergies, check_never
from p2pmed.medical.supply.medicines.checks.combinations import (
    ask_if_over,
    check_others,
    is_recognised,
    products_taken,
    unknown_contents,
)
from p2pmed.medical.supply.medicines.checks.doses import check_dose
from p2pmed.medical.supply.medicines.checks.findings import (
    ALLERGY_QUESTION,
    AN_ENTRY,
    ASK_OTHERS,
    CLOSED_MEDICINES,
    MISSING,
    NO_RULE,
    Checked,
    CheckedOrder,
    Look,
    SafetyFinding,
    about_medicines,
    caveat,
    codes_text,
    further_names,
    gap,
    gravest_first,
    is_local,
    medicine_label,
    rows_in,
    unread,
    without_rules,
)
from p2pmed.medical.supply.medicines.checks.patient import (
    Rules,
    check_age,
    check_illnesses,
    check_kidneys,
    check_pregnancy,
    check_results,
    check_vaccine_in_pregnancy,
    uncoded_words,
)
from p2pmed.medical.supply.medicines.checks.proposed_codes import check_proposed, words_to_read
from p2pmed.medical.supply.medicines.names import MedicineResolver
from p2pmed.medical.supply.medicines.patient_facts import PatientFacts
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.sentences import say
from p2pmed.values import replace

__all__ = [
    "ALLERGY_QUESTION",
    "AN_ENTRY",
    "ASK_OTHERS",
    "MISSING",
    "Checked",
    "CheckedOrder",
    "SafetyFinding",
    "check_order_safety",
]

DIED: Final = "The record says that this person has died."
CHANGE_WAITS: Final = say(
    "An administrator must decide on a change made by a computer that has left the clinic."
)
_OF_THE_ORDER: Final = ("dose", "age", "pregnancy")
_OF_HER_MEDICINES: Final = frozenset({"the same medicine twice", "interactions"})
ON_THE_CARD: Final = "Record a vaccine on the vaccination card: only there it counts."


def check_order_safety(order: CheckedOrder, known: PatientFacts, book: RuleBook) -> Checked:
    """Everything that ``book`` and the record say of ``order``.

    An entry from a laptop that has left the clinic may add a finding, and takes none away.
    """
    codes = known.resolver(book)
    product = codes.product(order.medicine, order.substances, further_names(order))
    own = rows_in(product, book)
    found = [
        *check_never(product, known, codes),
        *[SafetyFinding(level=FindingLevel.STOP, text=DIED)] * known.died,
    ]
    hidden, unsure = unread(known), []
    hidden += [ASK_OTHERS] * bool(hidden)
    looks = {"allergies": check_allergies(order, product, known, codes, book)}
    classes = [*(sorted(product.groups) if own else ()), *filter(None, [order.product])]
    rules = Rules(book, order, [each.code for each in own], classes)
    if order.is_vaccine:
        looks |= _of_vaccine(rules, product, known, codes)
    else:
        looks |= _of_medicine(rules, product, known, codes)
        if not starter.antigens().isdisjoint(each.code for each in own):
            found.append(SafetyFinding(level=FindingLevel.NOTE, text=ON_THE_CARD))
        if not own:
            why = say("{0}: it is in no table here", medicine_label(order.medicine))
            unsure = [say("{0}. {1}", why, say(ALLERGY_QUESTION))]
        elif not codes.is_in_tables(product):
            unsure = [
                say("only {0} was recognised: pick the medicine from the list", codes_text(own))
            ]
    for name, doubts in check_proposed(rules, product, known, codes).items():
        looks[name] = replace(looks[name], questions=[*looks[name].questions, *doubts])
    closed = _closed_medicines(order, known)
    checks = tuple(
        look.result(name, unsure + _about(name, hidden, closed)) for name, look in looks.items()
    )
    gaps = [each for name, e in looks.items() if name != "allergies" for each in e.gaps]
    gaps = [
        *looks["allergies"].gaps,
        *hidden,
        *closed,
        *unsure,
        *(gaps if own or order.is_vaccine else ()),
    ]
    unconfirmed = codes_text(each for each in own if not each.confirmed_by)
    caveats = (caveat(unconfirmed),) if unconfirmed else ()
    gaps += () if order.is_vaccine else caveats
    # A name within a word may be another substance: 红霉素 in 罗红霉素.
    words = map(codes.product, order.medicine.split())
    is_named = not unsure or any(map(codes.is_in_tables, words))
    outcomes = dict(zip(looks, map(attrgetter("outcome"), checks), strict=True))
    compared = (name for name, e in looks.items() if (e.found or e.rule) and not e.gaps)
    compared = (name for name in compared if _had_its_facts(name, known, outcomes[name]))
    checked = Checked(
        found=gravest_first(
            (*found, *(each for look in looks.values() for each in (*look.found, *look.questions)))
        ),
        checked=tuple(compared) if is_named else (),
        unchecked=tuple(dict.fromkeys(gaps)),
        checks=checks,
        caveats=caveats,
        quoting=uncoded_words(known),
        is_partial=known.missing,
    )
    shown = (
        _without_rules(order, product, codes, book)
        if order.product
        else _unlisted(order, product, known, codes, unsure)
    )
    has_rule = any(checked.quoting in look.to_check for look in looks.values())
    of_words = tuple(words_to_read(rules, product, known, codes, has_rule=has_rule))
    checked = _for_a_page(replace(checked, of_words=of_words), looks, hidden, [*closed, *shown])
    return _despite_leavers(checked, order, known, book)


def _despite_leavers(
    checked: Checked, order: CheckedOrder, known: PatientFacts, book: RuleBook
) -> Checked:
    """Add what is found without the entries of laptops that have left, and that a change waits."""
    own = (
        check_order_safety(order, known.without_leavers, book) if known.without_leavers else checked
    )
    more = [each for each in own.found if each not in checked.found]
    more += [SafetyFinding(level=FindingLevel.NOTE, text=CHANGE_WAITS)] * known.has_waiting_change
    if not more:
        return checked
    found = {each.name: each for each in own.checks if each.outcome == "found"}
    results = tuple(e if e.outcome == "found" else found.get(e.name, e) for e in checked.checks)
    return replace(checked.plus(more, ()), checks=results)


def _unlisted(
    order: CheckedOrder,
    product: ProductCode,
    known: PatientFacts,
    codes: MedicineResolver,
    unsure: list[str],
) -> list[str]:
    """The line for a medicine that is not on the list. It repeats no answered question."""
    if not unsure or is_recognised(order.medicine, product, codes):
        return []
    is_answered = known.asked and not known.allergies
    if is_answered and not rows_in(product, codes.tables):
        return [without_rules(order.medicine)]
    return [*unsure]


def _without_rules(
    order: CheckedOrder, product: ProductCode, codes: MedicineResolver, book: RuleBook
) -> list[str]:
    """The line for a product of the list whose substances are not all known.

    None if it has limits of its own, as the mixtures that ship do.
    """
    if order.product in starter.medicines_by_code() or book.own(RuleKind.DOSE, order.product):
        return []
    name = order.medicine
    if not (own := rows_in(product, codes.tables)):
        return [without_rules(name)]
    # A row that was made from a name has only the substances that were recognised in it.
    is_each_named = "+" not in name or all(codes.mentioned([part]) for part in name.split("+"))
    is_whole = is_each_named or codes.is_in_tables(codes.product(name))
    if is_whole and is_recognised(name, product, codes):
        return []
    return [say("only {0} in it has rules: look up the rest", codes_text(own))]


def _for_a_page(
    checked: Checked, looks: dict[str, Look], hidden: list[str], of_order: list[str]
) -> Checked:
    """Add the gaps that a page shows; ``hidden`` says why the record may hold more."""
    of_patient = tuple(dict.fromkeys((*looks["allergies"].to_check, *hidden)))
    of_checks = (
        each for look in looks.values() for each in look.to_check if each != checked.quoting
    )
    return replace(
        checked,
        to_check=tuple(dict.fromkeys((*of_patient, *of_order, *checked.of_words, *of_checks))),
        of_patient=of_patient,
        asks_allergies=bool(looks["allergies"].to_check) and not hidden,
    )


def _closed_medicines(order: CheckedOrder, known: PatientFacts) -> list[str]:
    """The caution about her other medicines, unless all closed records have one already."""
    is_told = known.has_closed_medicines and not (known.closed or order.is_vaccine)
    return [CLOSED_MEDICINES] * is_told


def _about(name: str, hidden: list[str], closed: list[str]) -> list[str]:
    """Those doubts about the record and about her medicines that concern one check."""
    if name in _OF_THE_ORDER:
        return []
    return [*map(about_medicines, hidden), *closed] if name in _OF_HER_MEDICINES else hidden


def _had_its_facts(name: str, known: PatientFacts, outcome: str) -> bool:
    if outcome == "unknown" and name in _OF_HER_MEDICINES:
        return False
    return name in ("dose", "age") or not known.missing


def _of_medicine(
    rules: Rules, product: ProductCode, known: PatientFacts, codes: MedicineResolver
) -> dict[str, Look]:
    own, known = rows_in(product, rules.book), _during(rules.order, known)
    taken = [(e, its) for e, its in products_taken(known, codes) if not is_local(e)]
    same = {code: [e for e, its in taken if code in its.suspects] for code in rules.codes}
    twice, interactions = check_others(rules.order, product, known, codes, rules.book)
    return {
        "the same medicine twice": twice,
        "interactions": interactions,
        "age": check_age(rules, known),
        "dose": _beside_unknown(
            check_dose(rules.order, own, known, same, rules.book), rules, known, codes
        ),
        "pregnancy": check_pregnancy(rules, known),
        "kidneys": check_kidneys(rules, known),
        "illnesses": check_illnesses(rules, known),
        "test results": check_results(rules, known),
    }


def _beside_unknown(dose: Look, rules: Rules, known: PatientFacts, codes: MedicineResolver) -> Look:
    """A day's total is not clear beside a medicine that may add to it, and was not counted."""
    if dose.uncovered or is_local(rules.order):
        return dose
    guessed = (each for each in known.assumed_over if each.guessed_days_ago is not None)
    same = (e for e in guessed if codes.product(e.words[0], e.substances).suspects & {*rules.codes})
    return replace(dose, uncovered=ask_if_over(same) or unknown_contents(known, codes))


def _during(order: CheckedOrder, known: PatientFacts) -> PatientFacts:
    """A course that is entered late does not meet what was handed out after its end."""
    days = order.regimen.course_days if order.regimen else None
    if not days or all(each.begins_in < days for each in known.taken):
        return known
    return replace(known, taken=tuple(each for each in known.taken if each.begins_in < days))


def _of_vaccine(
    rules: Rules, product: ProductCode, known: PatientFacts, codes: MedicineResolver
) -> dict[str, Look]:
    """Its intervals and usual ages are the schedule's business."""
    looks = {"illnesses": check_illnesses(rules, known)}
    if not rules.codes:
        looks["illnesses"] = Look(gaps=[gap("illnesses", NO_RULE)])
    if rules.order.is_live or rules.of(RuleKind.PREGNANCY):
        looks["pregnancy"] = check_vaccine_in_pregnancy(rules, known)
    if rules.of(RuleKind.AGE):
        looks["age"] = check_age(rules, known)
    if rules.of(RuleKind.RESULT):
        looks["test results"] = check_results(rules, known)
    if found := check_others(rules.order, product, known, codes, rules.book)[1].found:
        looks["interactions"] = Look(found)
    return looks
