"""What the checks are asked, and what they answer. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction
from typing import Final

from p2pmed.medical.catalogue.medicines import ProductCode
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.supply.medicines.answers import CheckResult
from p2pmed.medical.supply.medicines.checks.checked_order import CheckedOrder as CheckedOrder
from p2pmed.medical.supply.medicines.checks.checked_order import Entered as Entered
from p2pmed.medical.supply.medicines.dosing.quantities import number_text
from p2pmed.medical.supply.medicines.patient_facts import PatientFacts, PatientMedicine
from p2pmed.medical.supply.medicines.rulebook.rule import RuleRoute, SafetyRule
from p2pmed.medical.supply.medicines.tables import FindingLevel, Substance
from p2pmed.sentences import error_text, first_term, join_sentences, say, say_as
from p2pmed.values import Redacted, replace

ALLERGY_QUESTION: Final = "Ask: has any medicine ever made you ill?"
ASK_TAKEN: Final = "Ask what else the patient takes."
MISSING: Final = f"Some records are damaged or out of reach. {ALLERGY_QUESTION}"
AWAITED: Final = f"Newer records of other places may not have arrived. {ALLERGY_QUESTION}"
LOST: Final = f"Entries of a lost or restored computer may be missing. {ALLERGY_QUESTION}"
EARLIER: Final = f"This patient may have an earlier record: see the chart. {ALLERGY_QUESTION}"
CLOSED: Final = f"Some records are closed to this place. {ALLERGY_QUESTION}"
CLOSED_MEDICINES: Final = say(
    "Medicines from another place may be closed here. Ask what else the patient takes."
)
ERASED: Final = f"This record was erased. {ALLERGY_QUESTION}"
ASK_OTHERS: Final = "Ask about other medicines and illnesses."
NO_RULE: Final = say("the tables have no rule for it")
NO_SOURCE: Final = say("no rule speaks against it, but the rules have no source")
NOT_COMPLETE: Final = say("no rule speaks against it, but no source says that they are complete")
AN_ENTRY: Final = say("An entry in the record")
NO_LOT: Final = "recall and expiry: the stock book has no lot of it, so check the pack"
CAME_LATER: Final = "stock: every lot came after that day, so it is not lowered"
OTHER_STOCK_UNIT: Final = "stock: it is counted in another unit here, so it is not lowered"
NO_COUNT: Final = "stock: nobody has said how many, so it is not lowered"
OF_NO_USE: Final = (NO_LOT, CAME_LATER)
"""Gaps of the stock that the prescriber cannot close."""
_ROUTES: Final = {
    **dict.fromkeys(("oral", "sublingual"), RuleRoute.ORAL),
    **dict.fromkeys(("im", "iv", "sc"), RuleRoute.INJECTED),
    **dict.fromkeys(("skin", "eye", "ear", "nose", "vaginal"), RuleRoute.LOCAL),
    "rectal": RuleRoute.RECTAL,
    **dict.fromkeys(("inhaled", "inhaler"), RuleRoute.INHALED),
}


class SafetyFinding(Redacted, kw_only=True):
    """Something that speaks against it."""

    level: FindingLevel
    text: str
    is_allergy: bool = False
    is_compared: bool = True
    """Else it only asks a person to compare an allergy that no table knows."""
    is_proposed: bool = False
    """Whether the finding rests on words that nobody has coded."""
    pair: tuple[str, ...] = ()
    """Of a finding about two medicines, its check and their names: equal from either side."""
    basis: tuple[str, ...] = ()
    """What an answer to it is about, if ``text`` also names what may vary, such as a weight."""
    is_aside: bool = False
    """A note that asks nothing of the reader, such as that a refill comes early."""
    asks_pregnancy: bool = False
    """Whether the finding rests on nobody having said if the patient is pregnant."""
    unquoted: str = ""
    """``text`` without the words of an entry that may be closed later, if it has such words."""

    def as_written(self) -> SafetyFinding:
        """As another entry may repeat it."""
        return replace(self, text=self.unquoted or self.text, unquoted="")


def question(text: str) -> SafetyFinding:
    """A finding that a reason answers."""
    return SafetyFinding(level=FindingLevel.ASK, text=text)


class Checked(Redacted, kw_only=True):
    """What came of all checks."""

    found: tuple[SafetyFinding, ...]
    """The gravest first."""
    checked: tuple[str, ...]
    """What was compared, for the substances that were recognised and the records that open."""
    unchecked: tuple[str, ...]
    """What could not be, and what to ask."""
    checks: tuple[CheckResult, ...] = ()
    caveats: tuple[str, ...] = ()
    quoting: str = ""
    """The one of ``unchecked`` that repeats words of the record."""
    is_partial: bool = False
    """Whether entries of the record are damaged, awaited or out of reach."""
    to_check: tuple[str, ...] = ()
    """The gaps that a page shows: a person can close them, or they leave a special risk open."""
    of_patient: tuple[str, ...] = ()
    """The gaps in ``to_check`` that are the same for every medicine."""
    of_words: tuple[str, ...] = ()
    """The gaps in ``to_check`` that quote uncoded words."""
    asks_allergies: bool = False
    """Whether nobody has recorded an answer about allergies."""

    def as_written(self) -> Checked:
        """As another entry may repeat it: without the words of a diagnosis or a result."""
        found = tuple(each.as_written() for each in self.found)
        gaps = dict.fromkeys(ASK_OTHERS if e == self.quoting else e for e in self.unchecked)
        bare = replace(self, checks=(), quoting="", to_check=(), of_patient=(), of_words=())
        return replace(bare, found=found, unchecked=tuple(gaps))

    def plus(self, found: Iterable[SafetyFinding], unchecked: Sequence[str]) -> Checked:
        """With what a door has found of the lot or the timing, and what it could not check."""
        every = gravest_first((*self.found, *found))
        shown = (*self.to_check, *(each for each in unchecked if each not in OF_NO_USE))
        return replace(self, found=every, unchecked=(*self.unchecked, *unchecked), to_check=shown)


class Look(Redacted):
    """One check's work. Without findings, gaps and a fact, it had no rule."""

    found: Sequence[SafetyFinding] = ()
    gaps: Sequence[str] = ()
    fact: str = ""
    rule: str = ""
    uncovered: str = ""
    """Why the rules that were compared cannot clear it; empty if a source covers all of it."""
    questions: Sequence[SafetyFinding] = ()
    """Doubts that are no findings; they leave the check unknown."""
    to_check: Sequence[str] = ()
    """Gaps that a person can close, or that leave a special risk of this patient open."""

    def result(self, name: str, doubts: Sequence[str]) -> CheckResult:
        if self.found:
            return CheckResult(name=name, outcome="found", fact=gravest_first(self.found)[0].text)
        if self.gaps or doubts or self.questions or self.uncovered or not self.rule:
            beside = join_sentences("; ", filter(None, (self.fact, self.uncovered)))
            last = beside if self.rule else self.fact or NO_RULE
            why = next(iter((*self.gaps, *doubts, *(e.text for e in self.questions))), last)
            rule = "" if self.gaps or doubts else self.rule
            why = first_term(why, "gap") or why
            return CheckResult(name=name, outcome="unknown", fact=why, rule=rule)
        return CheckResult(name=name, outcome="clear", fact=self.fact, rule=self.rule)


def unread(known: PatientFacts) -> list[str]:
    """Why the record may say more than is known here; empty if all of it was read."""
    missing = LOST if known.has_gap else AWAITED if known.is_only_awaited else MISSING
    missing = EARLIER if known.has_earlier_namesake else missing
    return [ERASED] * known.erased + [CLOSED] * known.closed + [missing] * known.missing


def about_medicines(doubt: str) -> str:
    """One of ``unread`` for a check of her other medicines, to which allergies are no answer."""
    return doubt.replace(ALLERGY_QUESTION, ASK_TAKEN)


def gap(check: str, why: str) -> str:
    return say("{0}: {1}", say(check), say_as("gap", say(why)))


def medicine_label(name: str) -> str:
    return say_as("medicine", name)


def without_rules(name: str) -> str:
    """A page's line for a medicine of which the tables know no substance."""
    return say("there are no rules here for {0}: look up its dose and risks", medicine_label(name))


def caveat(substances: str) -> str:
    """Build the note that no clinician has confirmed the safety rules of these substances."""
    return say("the table of {0} is confirmed by nobody", substances)


def is_caveat(stored: str) -> bool:
    """Whether a prescription's stored warning only says that its safety rules are unconfirmed."""
    before, _, after = str(caveat("\0")).partition("\0")
    return stored.startswith(before) and stored.endswith(after)


def further_names(each: CheckedOrder | PatientMedicine) -> tuple[str, ...]:
    """Further names count unless its substances were chosen: a vaccine's tell its antigens."""
    return () if each.substances else each.words[1:]


def rows_in(product: ProductCode, tables: Mapping[str, Substance]) -> tuple[Substance, ...]:
    return tuple(map(tables.__getitem__, filter(product.suspects.__contains__, tables)))


def codes_text(substances: Iterable[Substance]) -> str:
    return names_text(each.code for each in substances)


def names_text(names: Iterable[str]) -> str:
    return join_parts(", ", map(medicine_label, names))


def gravest_first(found: Iterable[SafetyFinding]) -> tuple[SafetyFinding, ...]:
    once = {(each.level, each.text): each for each in found}
    return tuple(sorted(once.values(), key=lambda each: -each.level))


def then(*sentences: str) -> str:
    """Several sentences as one text, of which each is translated by itself."""
    return join_sentences(" ", (error_text(each) for each in sentences if each))


def not_coded(words: Iterable[str]) -> str:
    """The question about words without a code. A person reads them; the gate does not."""
    return say("{0} is not coded: code it, or compare it yourself.", _quoted(words))


def not_compared(words: Iterable[str]) -> str:
    """Build the warning that a prescriber must compare some free text with the medicine herself."""
    return say("{0} is not coded: compare it yourself.", _quoted(words))


def to_compare(words: Iterable[str]) -> str:
    """A page's line for uncoded words that a rule of the medicine may be about."""
    return say("whether the medicines are safe with {0}", _quoted(words))


def may_be_reaction(words: Iterable[str]) -> str:
    """A page's line for uncoded words that may tell of a reaction to a medicine."""
    return say("{0}: if that was a reaction to a medicine, record it as an allergy", _quoted(words))


def uninterpreted(words: Iterable[str]) -> str:
    """Word the warning that a laboratory result has fields which no safety check can read."""
    return say("{0} came with details that no check can read: compare it yourself.", _quoted(words))


def _quoted(words: Iterable[str]) -> str:
    plain = dict.fromkeys(" ".join(each.split()) for each in words if each)
    said = "; ".join(each if each == AN_ENTRY else f"“{each}”" for each in plain)
    said = f"{said[:140]}…" if said[140:] else AN_ENTRY if said == AN_ENTRY else said
    return said or AN_ENTRY


def route_of(order: CheckedOrder) -> RuleRoute:
    """The order's route as rules name it; ``ANY`` if it is not known."""
    route = _ROUTES.get(order.route, RuleRoute.ANY)
    return RuleRoute.INHALER if route is RuleRoute.INHALED and order.is_puffed else route


def for_route(rules: Iterable[SafetyRule], order: CheckedOrder) -> list[SafetyRule]:
    """Select the rules that may apply to an order's route of administration.

    A rule for one way of injecting, such as IV, applies only if the order names that way.
    """
    route = route_of(order)
    wider = RuleRoute.ANY if route is RuleRoute.LOCAL else RuleRoute.SYSTEMIC
    routes = (RuleRoute.ANY, route, _ROUTES.get(order.route), wider)
    rules = (each for each in rules if each.needle in ("", order.route))
    return [each for each in rules if not route or each.route in routes]


def is_local(each: CheckedOrder | PatientMedicine) -> bool:
    """Whether a medicine is applied to the skin, the eye, the ear, the nose or the vagina."""
    return _ROUTES.get(each.route) is RuleRoute.LOCAL


def covers_route(route: RuleRoute, each: CheckedOrder | PatientMedicine) -> bool:
    """Whether a drug interaction rule may apply to a medicine's route of administration.

    One for the whole body holds for no local form. An unknown route may be any.
    """
    if route in (RuleRoute.ANY, RuleRoute.SYSTEMIC):
        return not is_local(each)
    return _ROUTES.get(each.route) in (None, _ROUTES.get(route, route))


def rounded(number: Fraction) -> str:
    """To a tenth, for a sentence; under one, to a thousandth."""
    if number < 1:
        return f"{float(number):.3f}".rstrip("0").rstrip(".")
    return number_text(Fraction(round(number * 10), 10)) if number < 100 else str(round(number))
