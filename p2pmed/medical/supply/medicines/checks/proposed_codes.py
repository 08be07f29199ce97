"""Allergies and illnesses that uncoded words name. They raise a doubt, and clear nothing. Pure."""

from __future__ import annotations

from p2pmed.medical.catalogue.medicines import ProductCode
from p2pmed.medical.catalogue.proposals import allergies_named
from p2pmed.medical.catalogue.topics import may_be_any_test, may_mean
from p2pmed.medical.supply.medicines.checks.allergies import check_allergies, may_mention_allergy
from p2pmed.medical.supply.medicines.checks.findings import (
    AN_ENTRY,
    SafetyFinding,
    may_be_reaction,
    to_compare,
)
from p2pmed.medical.supply.medicines.checks.patient import Rules, check_illnesses
from p2pmed.medical.supply.medicines.names import MedicineResolver
from p2pmed.medical.supply.medicines.patient_facts import UNNAMED, PatientFacts
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.sentences import say
from p2pmed.values import replace


def check_proposed(
    rules: Rules, product: ProductCode, known: PatientFacts, codes: MedicineResolver
) -> dict[str, list[SafetyFinding]]:
    """By check, what it would find if the words were coded, as questions."""
    coded = replace(known, allergies=known.proposed_allergies, illnesses=known.proposed_illnesses)
    looks = {
        "allergies": check_allergies(rules.order, product, coded, codes, rules.book),
        "illnesses": check_illnesses(rules, coded),
    }
    return {
        name: [
            SafetyFinding(
                level=min(each.level, FindingLevel.ASK),
                text=_unconfirmed(each.text),
                is_proposed=True,
                unquoted=_unconfirmed(each.as_written().text),
            )
            for each in look.found
        ]
        for name, look in looks.items()
    }


def words_to_read(
    rules: Rules,
    product: ProductCode,
    known: PatientFacts,
    codes: MedicineResolver,
    *,
    has_rule: bool,
) -> list[str]:
    """A page's lines about the uncoded words that may bear on this medicine.

    ``has_rule``: a rule on illnesses or results could not be compared with all of the record.
    """
    reactions = [e for e in known.waiting if _may_be_reaction(e, rules, product, known, codes)]
    lines = [may_be_reaction(reactions)] if reactions else []
    if not has_rule:
        return lines
    unread = [e for e in known.waiting if e not in reactions and _may_meet_rule(e, rules, known)]
    # Words that may not be quoted are not among those that wait, and may mean anything.
    return [*lines, to_compare(unread)] if unread or not known.waiting else lines


def _may_meet_rule(text: str, rules: Rules, known: PatientFacts) -> bool:
    codes = [code for rule in rules.of(RuleKind.ILLNESS) for code in rule.others]
    if text == AN_ENTRY or (UNNAMED, text) in known.uncoded:
        return may_be_any_test(known.catalogue, text, codes)
    return bool(codes) and text not in known.explained and may_mean(known.catalogue, text, codes)


def _may_be_reaction(
    text: str, rules: Rules, product: ProductCode, known: PatientFacts, codes: MedicineResolver
) -> bool:
    """Whether words such as "rash after penicillin" say more than the allergies, and matter now."""
    named = codes.mentioned([text])
    if not (named and named - codes.mentioned([each.words[0] for each in known.allergies])):
        return False
    if allergies_named(text) or not codes.is_in_tables(product):
        return True
    return may_mention_allergy([text], product, codes, rules.book)


def _unconfirmed(text: str) -> str:
    return say("Not coded yet, so ask whether this is true. {0}", text)
