"""Allergies, and orders not to give a medicine. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from p2pmed.medical.catalogue.medicines import OTHER_MEDICINE_CODE, ProductCode, stands_in
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks.findings import (
    ALLERGY_QUESTION,
    AN_ENTRY,
    CheckedOrder,
    Look,
    SafetyFinding,
    codes_text,
    further_names,
    gap,
    medicine_label,
    names_text,
    rows_in,
    unread,
)
from p2pmed.medical.supply.medicines.names import MedicineResolver
from p2pmed.medical.supply.medicines.patient_facts import Allergy, PatientFacts
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind
from p2pmed.medical.supply.medicines.tables import FindingLevel, Substance
from p2pmed.sentences import say
from p2pmed.values import replace

IN_VACCINES: Final = frozenset({"egg", "latex", "gentamicin", "aminoglycoside"})
"""Some vaccines hold traces of these, which only their leaflet says."""
IN_A_DIAGNOSIS: Final = say("a diagnosis names this medicine or its group: read it first")
IN_THE_RECORD: Final = say("an earlier visit or an uncoded test names this medicine or its group")
ANTIBIOTICS: Final = frozenset(
    {"penicillin", "cephalosporin", "sulfonamide", "macrolide", "quinolone", "aminoglycoside"}
)
PHARMACOLOGICAL: Final = 4
CHEMICAL: Final = 5
"""The lengths of the ATC codes of the third and the fourth level."""
STEM: Final = 5
"""So many last letters of two names suggest one chemical family."""


def check_never(
    product: ProductCode, known: PatientFacts, codes: MedicineResolver
) -> Iterator[SafetyFinding]:
    """Orders not to give it, by whatever name, or not to give anything of its group."""
    for taken in (each for each in known.taken if each.never):
        barred = codes.product(taken.words[0], taken.substances, further_names(taken))
        if barred.bars(product) or stands_in(product.name, barred.name):
            text = say("The record says of {0}: not to be given.", medicine_label(taken.words[0]))
            yield SafetyFinding(level=FindingLevel.STOP, text=text)


def check_allergies(
    order: CheckedOrder,
    product: ProductCode,
    known: PatientFacts,
    resolver: MedicineResolver,
    tables: RuleBook,
) -> Look:
    """What the patient's allergies have against ``order``, and those to medicines that could not
    be compared with it.

    The groups that ship can raise a finding in any clinic. They clear nothing unless they are among
    the ``tables``.
    """
    found, uncompared, uncovered, shipped = [], [], "", starter.substances()
    own = rows_in(product, resolver.tables)
    for allergy in known.allergies:
        barred = resolver.allergen(allergy.concept, allergy.words)
        to, codes = rows_in(barred, resolver.tables), set(barred.substances)
        is_local = own and to and all(each.code in tables for each in (*own, *to))
        finding = _against(allergy, barred, product, tables if is_local else shipped)
        uncovered = uncovered or _unclassified(own, to, tables)
        if order.is_vaccine:  # a reaction names its product, of which the antigens count
            is_compared = bool(codes or (allergy.is_event and to)) and not codes & IN_VACCINES
        else:
            drugs = {code for code in codes if code in tables or code in shipped}
            is_known = bool(codes) and all(own and code in tables for code in drugs)
            is_vaccine = allergy.is_event and to and all(e.code in starter.antigens() for e in to)
            is_compared = is_known or not allergy.to_medicine or bool(own and is_vaccine)
        if finding is not None:
            found.append(replace(finding, is_allergy=True))
        elif not is_compared:
            uncompared.append(say("{0}: ask, and compare", _allergic(allergy)))
    is_unasked = not known.asked and bool(own or order.is_direct or order.is_vaccine)
    why = (unread(known) or [f"nobody has asked. {ALLERGY_QUESTION}"])[-1]
    # Whatever its code is, "rash from amoxicillin" may be an allergy: it is never clear.
    is_named = not found and may_mention_allergy(known.own_words, product, resolver, tables)
    named = [gap("allergies", IN_A_DIAGNOSIS)] if is_named else []
    if not (found or named) and may_mention_allergy(known.free_words, product, resolver, tables):
        uncovered = IN_THE_RECORD
    return Look(
        [
            *found,
            *_questions(order, known, resolver, uncompared),
            *_tested(known, product, resolver, tables),
        ],
        [gap("allergies", why)] * is_unasked + named + uncompared,
        names_text(each.words[0] for each in known.allergies) or say("No known allergy"),
        say("the patient must not be allergic to {0}", names_text(sorted(_with_groups(own))))
        if own
        else "",
        uncovered,
        to_check=[gap("allergies", why)] * is_unasked + named,
    )


def _questions(
    order: CheckedOrder, known: PatientFacts, resolver: MedicineResolver, uncompared: list[str]
) -> Iterable[SafetyFinding]:
    """Ask about the allergies that were not compared, unless the medicine cannot hold them."""
    return () if _is_missing_allergens(order, known, resolver) else _to_ask(uncompared)


def _is_missing_allergens(
    order: CheckedOrder, known: PatientFacts, resolver: MedicineResolver
) -> bool:
    """Whether a patent medicine that ships meets only allergies to antibiotics: it holds none.

    Its herbs were not compared, so the check stays unknown. Some hold opium or salicylates.
    """
    row = starter.medicines_by_code().get(order.product)
    if row is None or {*row.ingredients, *order.substances} != {OTHER_MEDICINE_CODE}:
        return False
    barred = [resolver.allergen(e.concept, e.words) for e in known.allergies if e.to_medicine]
    rows = [resolver.tables.get(code) for each in barred for code in each.suspects]
    are_antibiotics = all(each and ANTIBIOTICS & _with_groups([each]) for each in rows)
    return are_antibiotics and all(each.substances for each in barred)


def _tested(
    known: PatientFacts, product: ProductCode, resolver: MedicineResolver, tables: RuleBook
) -> Iterator[SafetyFinding]:
    """Ask about an uncoded result that names the medicine or a relative, as a skin test does."""
    for words in known.unsettled:
        if stands_in(product.name, words) or may_mention_allergy(
            [words], product, resolver, tables
        ):
            text, bare = (
                say("{0}: this test names the medicine or its group. Read it first.", e)
                for e in (words[:120], AN_ENTRY)
            )
            yield SafetyFinding(level=FindingLevel.ASK, text=text, unquoted=bare)


def may_mention_allergy(
    texts: Sequence[str], product: ProductCode, resolver: MedicineResolver, tables: RuleBook
) -> bool:
    """Whether an allergy to a substance that the texts name would speak against a medicine."""
    if not (codes := resolver.mentioned(texts)):
        return False
    named = ProductCode(base="", suspects=frozenset(codes))
    books = tables, starter.substances()
    return named.bars(product) or any(_related(named, product, each) for each in books)


def _to_ask(uncompared: Iterable[str]) -> tuple[SafetyFinding, ...]:
    """An allergy that no table can compare with a medicine is compared by a person, beforehand."""
    return tuple(
        SafetyFinding(
            level=FindingLevel.ASK, text=say("{0}.", each), is_allergy=True, is_compared=False
        )
        for each in uncompared
    )


def _against(
    allergy: Allergy, barred: ProductCode, product: ProductCode, tables: RuleBook
) -> SafetyFinding | None:
    """What ``tables`` say of an allergy and a medicine, or else their whole names."""
    if allergy.is_event:
        reported = replace(allergy, is_event=False)
        bare = _against(
            replace(reported, reaction=say("a serious reaction")), barred, product, tables
        )
        found = _against(reported, barred, product, tables)
        return replace(found, unquoted=bare.text) if found and bare else None
    same = FindingLevel.ASK if allergy.mild else FindingLevel.STOP
    if product.only_mentions(barred.suspects):
        return SafetyFinding(
            level=same, text=say("{0}. The words of this line name it.", _had(allergy))
        )
    if barred.suspects & (product.suspects | product.groups):
        return SafetyFinding(level=same, text=say("{0}. This contains it.", _had(allergy)))
    if barred.bars(product) or stands_in(product.name, barred.name):
        return SafetyFinding(
            level=same, text=say("{0}. By its name, this contains it.", _had(allergy))
        )
    if not (related := _related(barred, product, tables)):
        return None
    level = FindingLevel.STOP if allergy.grave else max(related)
    text = say("{0}, which is related. What happened then?", _had(allergy))
    return SafetyFinding(level=level, text=text)


def _related(barred: ProductCode, product: ProductCode, tables: RuleBook) -> list[FindingLevel]:
    """The level of each rule or shared group by which an allergy may extend to a medicine."""
    own, to = rows_in(product, tables), rows_in(barred, tables)
    mine, theirs = _with_groups(own), _with_groups(to)
    related = [
        rule.level
        for one, other in ((mine, theirs), (theirs, mine))
        for rule in tables.about(RuleKind.ALLERGY, one)
        if other.intersection(rule.others)
    ]
    if mine & theirs or _atc_groups(own, tables, CHEMICAL) & _atc_groups(to, tables, CHEMICAL):
        related.append(FindingLevel.ASK)
    return related


def _with_groups(substances: Sequence[Substance]) -> set[str]:
    """Their codes, and those of the groups that they belong to."""
    return {code for each in substances for code in (each.code, *each.groups)}


def _had(allergy: Allergy) -> str:
    if not allergy.reaction:
        return _allergic(allergy)
    reaction, cause = allergy.reaction, medicine_label(allergy.words[0])
    if allergy.year:
        return say("The patient had {0} in {1} from {2}", reaction, allergy.year, cause)
    return say("The patient had {0} from {1}", reaction, cause)


def _allergic(allergy: Allergy) -> str:
    """In words that may say so themselves: "Allergy to nut"."""
    what = allergy.told or allergy.words[0]
    if any(word in what.casefold() for word in ("allerg", "intoleran")):
        return what
    if allergy.told:
        return say("Allergy found ({0})", what)
    return say("Allergic to {0}", medicine_label(what))


def _atc_groups(substances: Iterable[Substance], book: RuleBook, length: int) -> set[str]:
    """The subgroups that ATC puts them in. Of the chemical ones, X holds whatever is left over."""
    codes = (atc[:length] for each in substances for atc in book.atc_of(each.code))
    return {each for each in codes if length < CHEMICAL or each[CHEMICAL - 1 :] not in ("", "X")}


def _unclassified(own: Sequence[Substance], to: Sequence[Substance], book: RuleBook) -> str:
    """Why the classification does not set a medicine apart from an allergen; empty if it does."""
    both = [e for e in (*own, *to) if e.code not in starter.antigens()] if to else []
    if missing := [each for each in both if not book.atc_of(each.code)]:
        return say("no classification is known for {0}", codes_text(missing))
    near = _atc_groups(own, book, PHARMACOLOGICAL) & _atc_groups(to, book, PHARMACOLOGICAL)
    if near:
        return say("both are in the ATC group {0}", min(near))
    # ATC goes by use, and so parts a tablet from a cream of one chemical family.
    stems = [{e.code[-STEM:] for e in each if e in both} for each in (own, to)]
    return say("both names end in -{0}", min(same)) if (same := stems[0] & stems[1]) else ""
