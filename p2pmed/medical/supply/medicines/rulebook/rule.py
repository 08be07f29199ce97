"""A clinical rule, and the transaction that publishes rules.

Of each id the newest rule counts, so a publication changes only the rules that it names.
"""

from __future__ import annotations

import re
from enum import StrEnum
from operator import attrgetter
from typing import Annotated, Any, Final, Literal

import msgspec
from msgspec import Meta

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.fields import CodeText, duplicate_fault
from p2pmed.kinds.published_tables import PublishedTable
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.kinds.tables import NewestWinsRow, put_newest
from p2pmed.ledger.state import View
from p2pmed.medical.supply.medicines.tables import FindingLevel, Grams, Line, Months
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

RULES_MAX: Final = 200
"""In one transaction."""
AFTER_DAYS_MAX: Final = 183
ID_MAX: Final = 120
ID_PATTERN: Final = rf"^[a-z0-9][a-z0-9._-]{{0,{ID_MAX - 1}}}\Z"
LIMITS: Final = ("most_once", "most_once_per_kg", "most_day", "most_day_per_kg")
"""The fields of a dose rule that are maxima."""

Thousandths = Annotated[int, Meta(ge=0, le=2**48)]
Weeks = Annotated[int, Meta(ge=0, le=45)]
Days = Annotated[int, Meta(ge=0, le=366)]
Times = Annotated[int, Meta(ge=0, le=24)]
Word = Annotated[str, Meta(min_length=1, max_length=80)]


class RuleKind(StrEnum):
    """The kind of a rule in the safety checks for medicines, such as a name or a drug class."""

    NAME = "name"
    """``of`` is a substance or a class, and ``others`` are further names of it."""
    ATC = "atc"
    """``others`` are a substance's ATC codes, or how those of a class's members begin."""
    CLASS = "class"
    """``of`` belongs to the class ``others``, whatever its ATC code is."""
    ALLERGY = "allergy"
    """Who reacted to ``others`` may react to ``of``."""
    INTERACTION = "interaction"
    DOSE = "dose"
    WEEKLY = "weekly"
    """It is taken once a week."""
    AGE = "age"
    """It is not for patients of these ages."""
    KIDNEYS = "kidneys"
    PREGNANCY = "pregnancy"
    ILLNESS = "illness"
    """``others`` are how the ICD-10 codes begin."""
    RESULT = "result"
    """A result of the test ``others`` speaks against it."""
    QUESTION = "question"
    """A contraindication that no record shows. It is named as not checked."""
    COMPLETE = "complete"
    """The rules of ``of`` cover the whole of the checks ``others``, which may then be clear."""
    GRAVE = "grave"
    """A result of the test ``of`` is a danger sign."""
    NOTIFY = "notify"
    """The illness ``of`` is in the legal class ``others``, and is reported within ``hours``."""


class RuleRoute(StrEnum):
    """The routes for which a rule holds."""

    ANY = ""
    SYSTEMIC = "systemic"
    """All but the local ones."""
    ORAL = "oral"
    INJECTED = "injected"
    RECTAL = "rectal"
    INHALED = "inhaled"
    INHALER = "inhaler"
    """Puffs. The rules for ``INHALED`` bound them too, but allow for a nebuliser."""
    LOCAL = "local"
    """Skin, eye, ear, nose and vagina."""


class PlainRule(Wire, kw_only=True):
    """A medication safety rule in the basic format, without extra conditions or a regimen.

    A 0 says nothing; a range includes its start and not its end.
    These are the fields that version 1 of ``medicine.rules`` carries.
    """

    id: Annotated[str, Meta(pattern=ID_PATTERN)]
    kind: RuleKind
    of: CodeText
    """A substance, a class, a test or an illness."""
    others: Annotated[tuple[Word, ...], Meta(max_length=40)] = ()
    level: FindingLevel = FindingLevel.ASK
    route: RuleRoute = RuleRoute.ANY
    months_from: Months = 0
    months_to: Months = 0
    grams_from: Grams = 0
    grams_to: Grams = 0
    weeks_from: Weeks = 0
    weeks_to: Weeks = 0
    egfr_under: Annotated[int, Meta(ge=0, le=200)] = 0
    in_iu: bool = False
    """The doses are thousandths of international units, and not of milligrams."""
    most_once: Thousandths = 0
    most_once_per_kg: Thousandths = 0
    most_day: Thousandths = 0
    most_day_per_kg: Thousandths = 0
    least_day_per_kg: Thousandths = 0
    under: Thousandths = 0
    over: Thousandths = 0
    """Of a result, in the first unit of its test in the shipped catalogue."""
    hours: Annotated[int, Meta(ge=0, le=8_760)] = 0
    effect: Line = ""
    advice: Line = ""
    source: Line = ""
    """Empty if it rests on none."""
    place: Line = ""
    """Where in the source."""
    confirmed_by: Line = ""
    withdrawn: bool = False


class SafetyRule(PlainRule, kw_only=True):
    """One medication safety rule, such as a dose limit or a drug interaction."""

    counted_in: Annotated[str, Meta(max_length=16)] = ""
    """A ``DoseUnit`` such as tablet or ml, of which the doses are thousandths; else empty."""
    day_over: Thousandths = 0
    """An interaction, or ``most_days``, holds only for more than this of ``of`` in a day."""
    days_over: Days = 0
    """An interaction holds only if ``of`` is taken for longer."""
    most_times: Times = 0
    most_days: Days = 0
    """The most days on which it may be taken in one course."""
    days_between: Days = 0
    """Doses that are so many days apart are separate courses; 0 means a week."""
    usual_once: Thousandths = 0
    usual_times: Times = 0
    usual_days: Days = 0
    """The days of the regimen that a form proposes, with the two fields before this one."""
    day_up_to: Thousandths = 0
    """``most_days`` holds only for at most this much in a day."""
    may_last: bool = False
    """``most_days`` limits neither a lasting treatment nor one that is taken as needed."""
    needle: Literal["", "im", "iv", "sc"] = ""
    """Narrows the route ``INJECTED`` to one way of injecting."""
    once_over: Thousandths = 0
    """A single dose above this meets an interaction's ``day_over`` too."""
    ever_had: Annotated[tuple[Word, ...], Meta(max_length=40)] = ()
    """An interaction holds only after or with an illness whose ICD-10 code begins like these."""
    days_after: Annotated[int, Meta(ge=0, le=AFTER_DAYS_MAX)] = 0
    """An interaction goes on for so long after the last day on which ``of`` is taken."""
    unless_has: Annotated[tuple[Word, ...], Meta(max_length=40)] = ()
    """An interaction, or ``most_days``, does not hold during an illness coded like these."""
    day_over_per_kg: Thousandths = 0
    """A child meets an interaction's ``day_over`` above this, and not by its share of an adult."""

    @classmethod
    def of_plain(cls, plain: PlainRule) -> SafetyRule:
        """Convert a medication safety rule from the older, simpler format."""
        return cls(**msgspec.structs.asdict(plain))

    @property
    def plain(self) -> PlainRule | None:
        """Convert this safety rule to the older, simpler format; ``None`` if it does not fit."""
        plain = PlainRule(**{name: getattr(self, name) for name in PlainRule.__struct_fields__})
        return plain if SafetyRule.of_plain(plain) == self else None

    @property
    def limits_amount(self) -> bool:
        """Whether the rule sets a maximum or a minimum dose."""
        return any(attrgetter(*LIMITS, "least_day_per_kg")(self))

    @property
    def content(self) -> SafetyRule:
        """What a confirmation vouches for: all but the confirmation itself."""
        return msgspec.structs.replace(self, confirmed_by="")

    @property
    def seal(self) -> str:
        """A short digest of ``content``, by which a page confirms only what it has shown."""
        return labelled_digest("shown", codec.encode(self.content.plain or self.content)).hex()[:8]


def new_rule(**fields: Any) -> SafetyRule:
    """A rule whose id is made of what it is about and for whom, so that the same rule meets it."""
    rule = SafetyRule(id="x", **fields)
    about = [rule.of, *rule.others]
    ranges = {
        "m": (rule.months_from, rule.months_to),
        "kg": (rule.grams_from / 1_000, rule.grams_to / 1_000),
        "w": (rule.weeks_from, 0),
    }
    route = rule.needle or rule.route.value
    parts = [
        rule.kind.value,
        *(sorted(about) if rule.kind is RuleKind.INTERACTION else about),
        route if rule.kind in (RuleKind.DOSE, RuleKind.INTERACTION) else "",
        *(f"{a:g}{f'-{b:g}' if b else ''}{unit}" for unit, (a, b) in ranges.items() if a or b),
        f"egfr{rule.egfr_under}" if rule.egfr_under else "",
        "iu" * rule.in_iu,
        rule.counted_in,
        f"over{rule.day_over / 1_000:g}" if rule.day_over else "",
        f"upto{rule.day_up_to / 1_000:g}" if rule.day_up_to else "",
        "ceiling" if rule.advice and rule.limits_amount else "",
        "usual" if rule.usual_once and not rule.limits_amount else "",
        "course" if (rule.most_days or rule.most_times) and not rule.limits_amount else "",
        f"{rule.days_over}d" if rule.days_over else "",
        *rule.ever_had[:1],
        *(f"not{each}" for each in rule.unless_has[:1]),
        "under" * bool(rule.under and not rule.over),
    ]
    if rule.kind in (RuleKind.ATC, RuleKind.NOTIFY):
        parts = parts[:2]
    text = ".".join(filter(None, parts)).lower()
    if rule.kind is RuleKind.QUESTION or len(text) > ID_MAX // 2 or not re.match(ID_PATTERN, text):
        rest = labelled_digest(
            "shown", (text + rule.advice * (rule.kind is RuleKind.QUESTION)).encode()
        )
        text = f"{rule.kind.value}.{parts[1]}.{rest.hex()[:6]}"
    return msgspec.structs.replace(rule, id=text)


class MedicineRules(Wire):
    """``medicine.rules``: these rules hold from now on, and all others stay."""

    rules: Annotated[tuple[PlainRule, ...], Meta(min_length=1, max_length=RULES_MAX)]

    @property
    def fault(self) -> str:
        """An id that stands twice."""
        return duplicate_fault("rules", [each.id for each in self.rules])


class DetailedRules(Wire):
    """The transaction that publishes medication safety rules in the extended format.

    ``medicine.rules``, version 2: rules with conditions, regimens or a product's own unit.
    """

    rules: Annotated[tuple[SafetyRule, ...], Meta(min_length=1, max_length=RULES_MAX)]

    @property
    def fault(self) -> str:
        """An id that stands twice."""
        return duplicate_fault("rules", [each.id for each in self.rules])


class RuleRow(NewestWinsRow):
    """The ledger row that stores a medication safety rule in the basic format.

    It has the rule's newest text from ``medicine.rules`` version 1.
    """

    rule: PlainRule


class DetailedRuleRow(NewestWinsRow):
    """The ledger row that stores a medication safety rule in the extended format.

    It has the rule's newest text from ``medicine.rules`` version 2.
    """

    rule: SafetyRule


RULES: Final = PublishedTable("clinical_rule", RuleRow, b"mR")
"""Key: id of the rule."""
DETAILED_RULES: Final = PublishedTable("detailed_rule", DetailedRuleRow, b"mD", since=9)
"""Key: id of the rule. Of an id that both tables have, the newer row counts."""


def _check(act: Act[MedicineRules] | Act[DetailedRules], view: View) -> Rejection | None:
    return Rejection.MALFORMED if act.entry.envelope.subject or act.body.fault else None


@transaction("medicine.rules", MedicineRules, _check, ordered=False, roles=OVERSEER_ROLES, since=8)
def _rules(act: Act[MedicineRules], view: View) -> None:
    """Refused if an id stands twice in it, or it names a patient."""
    for each in act.body.rules:
        row = RuleRow(hlc=act.entry.envelope.hlc, id=act.entry.id, rule=each)
        put_newest(RULES, view, row, each.id.encode("ascii"))


@transaction(
    "medicine.rules", DetailedRules, _check, version=2, ordered=False, roles=OVERSEER_ROLES, since=9
)
def _detailed_rules(act: Act[DetailedRules], view: View) -> None:
    """Refused if an id stands twice in it, or it names a patient."""
    for each in act.body.rules:
        row = DetailedRuleRow(hlc=act.entry.envelope.hlc, id=act.entry.id, rule=each)
        put_newest(DETAILED_RULES, view, row, each.id.encode("ascii"))


KINDS: Final[tuple[Kind[Any], ...]] = (_rules, _detailed_rules)
