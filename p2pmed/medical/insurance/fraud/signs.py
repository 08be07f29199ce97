"""The rules that find signs of fraud and waste in claims. Pure.

Rule: a sign says what was seen and, where the facts show one, its innocent explanation. It is then
kept with a low score, never dropped. Scores only order the list: they are no probabilities, and no
auditor has confirmed them or the thresholds.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from itertools import groupby, islice, pairwise, takewhile
from typing import Final

from p2pmed.functions.columns import money_text
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.insurance.fraud.facts import Care, Facts, FraudFactKind
from p2pmed.sentences import join_sentences, say
from p2pmed.values import Redacted

EXPLAINED: Final = 10
"""The score of a sign that has an innocent explanation."""
NEWBORN_DAYS: Final = 28
BIRTHS_APART_DAYS: Final = 150
CLASS_DAYS: Final = 31
BEDS_STALE_DAYS: Final = 365
PHONE_FAMILIES: Final = 4
SHOPPING_DAYS: Final = 14
SHOPPING_PLACES: Final = 3
PACKAGE_DAYS: Final = 3
TEST_DAYS: Final = 7
TEST_TIMES: Final = 3
NEIGHBOURS_MAX: Final = 64
"""Later claims of one member that a claim is compared with; it bounds the work."""
STAY_DAYS_MAX: Final = 366


class Rule(StrEnum):
    """The kind of fraud or waste that a warning sign points to."""

    AFTER_DEATH = "after-death"
    TWO_PLACES = "two-places"
    STAY_TWICE = "stay-twice"
    NEVER_THERE = "never-there"
    OTHER_DRUG = "other-drug"
    PRICE_CLASS = "price-class"
    OVERCHARGED = "overcharged"
    BEDS = "beds"
    ONE_PHONE = "one-phone"
    ONE_CARD = "one-card"
    SHOPPING = "drug-shopping"
    IN_PARTS = "in-parts"
    TESTS = "many-tests"
    UNUSUAL = "unusual"


class Sign(Redacted, kw_only=True):
    """Something that a person should look at."""

    rule: Rule
    cares: tuple[Care, ...]
    """The claims; the last is the one in doubt."""
    about: str = ""
    """The item or measure, where the same claims can give several signs."""
    amount: int
    """What is at stake."""
    score: int
    why: str
    excuse: str = ""


def sign(
    rule: Rule, cares: Iterable[Care], score: int, why: str, excuse: str = "", about: str = "",
    amount: int | None = None,
) -> Sign:  # fmt: skip
    """A sign; without an ``amount``, its last claim is at stake."""
    named = tuple(cares)
    return Sign(
        rule=rule,
        cares=named,
        about=about,
        amount=named[-1].amount if amount is None else amount,
        score=EXPLAINED if excuse else score,
        why=why,
        excuse=excuse,
    )


def grouped[K: Hashable](cares: Iterable[Care], key: Callable[[Care], K]) -> dict[K, list[Care]]:
    """Claims by a key, in their order."""
    found = defaultdict[K, list[Care]](list)
    for each in cares:
        found[key(each)].append(each)
    return dict(found)


def _until(own: Sequence[Care], at: int, day: int) -> list[Care]:
    """The claims after ``own[at]`` that begin by ``day``."""
    return list(takewhile(lambda each: each.first <= day, own[at + 1 : at + 1 + NEIGHBOURS_MAX]))


def _runs(
    own: Sequence[Care], days: int, fits: Callable[[list[Care]], bool]
) -> Iterator[list[Care]]:
    """Claims within so many days that together fit; none is in two runs."""
    at = 0
    while at < len(own):
        run = [own[at], *_until(own, at, own[at].first + days)]
        if fits(run):
            yield run
            at += len(run) - 1
        at += 1


# --- one member's claims, by their first day -------------------------------------------------


def _after_death(own: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    """Days of care count, not the day of the claim: a last stay is claimed after the death."""
    for death in facts.of(FraudFactKind.DIED, own[0].member)[:1]:
        for care in (each for each in own if each.last > death.first):
            why = say(
                "Care until {0}, but the member died on {1}.",
                day_text(care.last),
                day_text(death.first),
            )
            is_close = care.first <= death.first == care.last - 1
            excuse = say("The stay was closed on the next day.") if is_close else ""
            yield sign(Rule.AFTER_DEATH, [care], 95, why, excuse)


def _overlaps(own: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    """Two stays must share a night, so a transfer on the same day is no sign."""
    births = [each for each in own if each.items("delivery")]
    for at, stay in enumerate(own):
        for other in _until(own, at, stay.last - 1) if stay.nights else ():
            pair, day = (stay, other), day_text(other.first)
            is_newborn = any(e.first <= other.first <= e.last + NEWBORN_DAYS for e in births)
            is_newborn &= not (stay.items("delivery") and other.items("delivery"))
            newborn = say("It may be the newborn, on the mother's card.") if is_newborn else ""
            if other.nights and other.place == stay.place:
                why = say("Two claims for the night of {0}.", day)
                yield sign(Rule.STAY_TWICE, pair, 85, why, _second_operation(*pair) or newborn)
            elif other.nights:
                why = say("Admitted at {0} and at {1} on {2}.", stay.place, other.place, day)
                yield sign(Rule.TWO_PLACES, pair, 85, why, newborn)
            elif other.place != stay.place and other.first > stay.first:
                why = say("Seen on {0}, while admitted at {1}.", day, stay.place)
                referred = say("The patient was referred.") if other.referred else ""
                yield sign(Rule.NEVER_THERE, pair, 60, why, _fetched(other) or newborn or referred)


def _second_operation(stay: Care, other: Care) -> str:
    one, two = stay.items("surgery"), other.items("surgery")
    is_second = one and two and one.isdisjoint(two)
    is_second = is_second and not (stay.items("admission") and other.items("admission"))
    return say("A second operation in one stay; the bed is claimed once.") if is_second else ""


def _fetched(care: Care) -> str:
    only = not care.nights and all(each.kind == "medicine" for each in care.lines)
    return say("Only medicine: a relative may have fetched it.") if only else ""


def _never_there(own: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    away = facts.of(FraudFactKind.AWAY, own[0].member)
    for care in own:
        if any(each.first <= care.last and care.first <= each.last for each in away):
            why = say("The member is known to have been elsewhere on these days.")
            yield sign(Rule.NEVER_THERE, [care], 80, why, _fetched(care))
        elif not any(each.recorded for each in care.lines):
            why = say("Nothing of this claim is in the patient's record.")
            yield sign(Rule.NEVER_THERE, [care], 60, why, _fetched(care))


def _other_drug(own: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    for care in own:
        added = [each for each in care.lines if not each.recorded]
        for line in added if len(added) < len(care.lines) else ():
            if line.kind == "medicine":
                why = say("{0} is claimed, but is not recorded as handed out.", line.item)
                missing = {
                    e.value for e in facts.on(FraudFactKind.STOCK_OUT, care.place, care.first)
                }
                out = say("It was out of stock, so a replacement may have been given.")
                excuse = out if line.item in missing else ""
                yield sign(Rule.OTHER_DRUG, [care], 65, why, excuse, line.item, line.amount)


def _class_changed(care: Care, facts: Facts) -> str:
    changes = facts.of(FraudFactKind.CLASS, care.place)
    is_near = any(abs(each.first - care.first) <= CLASS_DAYS for each in changes)
    return say("The place's price class changed within a month of it.") if is_near else ""


def _prices(own: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    for care in own:
        above = sum(
            e.units * max(0, e.asked - e.listed) // e.per
            for e in care.lines
            if e.listed is not None
        )
        if above:
            why = say("{0} more than the place's price list.", money_text(above, care.currency))
            excuse = _class_changed(care, facts)
            yield sign(Rule.PRICE_CLASS, [care], 50, why, excuse, amount=above)
        if care.charged is not None and care.charged > care.due:
            sums = (money_text(each, care.currency) for each in (care.charged, care.due))
            why, excuse = (
                say("The patient paid {0}, and owed {1}.", *sums),
                _class_changed(care, facts),
            )
            yield sign(Rule.OVERCHARGED, [care], 75, why, excuse, amount=care.charged - care.due)


def _one_card(own: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    """What one body cannot have done."""
    births = [each for each in own if each.items("delivery")]
    for one, other in pairwise(births):
        if one.last < other.first < one.last + BIRTHS_APART_DAYS:
            why = say("Two deliveries, {0} days apart.", other.first - one.first)
            yield sign(Rule.ONE_CARD, (one, other), 85, why)
    for run in _runs(own, 0, lambda run: _places(run) >= SHOPPING_PLACES):
        why = say("One card at {0} places on {1}.", _places(run), day_text(run[0].first))
        yield sign(Rule.ONE_CARD, run, 60, why, _referred(run))


def _places(cares: Iterable[Care]) -> int:
    return len({each.place for each in cares})


def _referred(run: Sequence[Care]) -> str:
    unsent = _places(each for each in run if not each.referred)
    return say("The patient was referred.") if unsent < SHOPPING_PLACES else ""


def _shopping(own: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    """A second place is no sign: medicine gets lost."""
    if _places(own) < SHOPPING_PLACES:
        return
    for item in sorted({item for each in own for item in each.items("medicine")}):
        having = [each for each in own if item in each.items("medicine")]
        for run in _runs(having, SHOPPING_DAYS, lambda run: _places(run) >= SHOPPING_PLACES):
            why = say("{0} from {1} places within {2} days.", item, _places(run), SHOPPING_DAYS)
            yield sign(Rule.SHOPPING, run, 70, why, _referred(run), item, _cost(run[1:], {item}))


def _cost(cares: Iterable[Care], items: set[str]) -> int:
    return sum(line.amount for each in cares for line in each.lines if line.item in items)


def _second_illness(run: Sequence[Care]) -> str:
    """The insurer has no diagnosis, so it goes by the medicines."""
    one, other = run[0].items("medicine"), run[-1].items("medicine")
    is_other = one and other and one.isdisjoint(other)
    return (
        say("Other medicines at the later visit: it may be a second illness.") if is_other else ""
    )


def _in_parts(own: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    billed = {line.item for each in own for line in each.lines}
    for package, named in facts.every(FraudFactKind.PACKAGE):
        parts = {each.value for each in named}
        if parts.isdisjoint(billed):
            continue
        whole = {package, *parts}

        def is_split(run: list[Care], package: str = package, parts: set[str] = parts) -> bool:
            items = {line.item for each in run for line in each.lines}
            return parts <= items or (package in items and not parts.isdisjoint(items))

        having = (each for each in own if any(line.item in whole for line in each.lines))
        for here in grouped(having, lambda each: each.place).values():
            for run in _runs(here, PACKAGE_DAYS, is_split):
                items = parts & {line.item for each in run for line in each.lines}
                why = say(
                    "Parts of {0} are claimed by themselves: {1}.",
                    package,
                    join_sentences(", ", sorted(items)),
                )
                excuse = "" if any(is_split([each]) for each in run) else _second_illness(run)
                yield sign(Rule.IN_PARTS, run, 60, why, excuse, package, _cost(run, parts))


def _tests(own: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    """Stays are left out: on a ward, tests are repeated daily."""
    done = defaultdict[str, list[Care]](list)
    for care in (each for each in own if not each.nights):
        for item in sorted(care.items("test")):
            done[item].append(care)
    for item, having in done.items():

        def times(run: list[Care], item: str = item) -> int:
            return sum(line.units for each in run for line in each.lines if line.item == item)

        for run in _runs(having, TEST_DAYS, lambda run: times(run) >= TEST_TIMES):
            why = say("{0} {1} times within {2} days.", item, times(run), TEST_DAYS)
            stake = _cost(run, {item}) * (times(run) - 1) // times(run)
            yield sign(Rule.TESTS, run, 50, why, _second_illness(run), item, stake)


# --- all claims ------------------------------------------------------------------------------


def _beds(cares: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    """One sign for each run of crowded nights. It cannot tell which of the stays is false."""
    for place, stays in grouped((e for e in cares if e.nights), lambda each: each.place).items():
        lying = defaultdict[int, dict[bytes, Care]](dict)
        for stay in stays:
            for night in islice(range(stay.first, stay.last), STAY_DAYS_MAX):
                lying[night][stay.member] = stay
        counts = {
            night: known[-1]
            for night in lying
            if (known := facts.on(FraudFactKind.BEDS, place, night))
        }
        crowded = sorted(night for night in counts if len(lying[night]) > int(counts[night].value))
        for _, run in groupby(enumerate(crowded), lambda each: each[1] - each[0]):
            nights = [night for _, night in run]
            worst = max(nights, key=lambda night: len(lying[night]))
            most, beds = len(lying[worst]), int(counts[worst].value)
            why = say("{0} patients in {1} beds on {2}.", most, beds, day_text(worst))
            excuse = ""
            if facts.on(FraudFactKind.OUTBREAK, place, worst):
                excuse = say("There was an outbreak.")
            elif worst - counts[worst].first > BEDS_STALE_DAYS and most <= 2 * beds:
                excuse = say("The beds were counted more than a year before.")
            there = {each.claim: each for night in nights for each in lying[night].values()}
            stake = sum(each.amount for each in there.values()) * (most - beds) // most
            ordered = sorted(there.values(), key=lambda each: (each.first, each.claim))
            yield sign(Rule.BEDS, ordered, 70, why, excuse, amount=stake)


def _phones(cares: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    """A family shares a phone, so families are counted."""
    groups = defaultdict[str, list[Care]](list)
    for care in cares:
        for phone in dict.fromkeys(
            e.value for e in facts.of(FraudFactKind.PHONE, care.member) if e.value
        ):
            groups[phone].append(care)
    for phone, using in groups.items():
        if (families := len({each.family for each in using})) >= PHONE_FAMILIES:
            why = say("{0} families with claims have one phone number.", families)
            common = say("It is a village's phone, or a filler for no number.")
            excuse = common if facts.of(FraudFactKind.COMMON_PHONE, phone) else ""
            stake = sum(each.amount for each in using)
            yield sign(
                Rule.ONE_PHONE, using, 60, why, excuse, min(e.member for e in using).hex(), stake
            )


OF_MEMBER: Final = (
    *(_after_death, _overlaps, _never_there, _other_drug, _prices),
    *(_one_card, _shopping, _in_parts, _tests),
)
NEEDS: Final[Mapping[Rule, FraudFactKind]] = {
    Rule.AFTER_DEATH: FraudFactKind.DIED,
    Rule.BEDS: FraudFactKind.BEDS,
    Rule.ONE_PHONE: FraudFactKind.PHONE,
    Rule.IN_PARTS: FraudFactKind.PACKAGE,
}
"""Rules that find nothing without facts of a sort."""


def signs(cares: Iterable[Care], facts: Facts) -> Iterator[Sign]:
    """All signs in claims of one currency, whatever the order in which these are given."""
    ordered = sorted(cares, key=lambda each: (each.first, -each.last, each.claim))
    for own in grouped(ordered, lambda each: each.member).values():
        for rule in OF_MEMBER:
            yield from rule(own, facts)
    yield from _beds(ordered, facts)
    yield from _phones(ordered, facts)


def unchecked(cares: Sequence[Care], facts: Facts) -> Counter[Rule]:
    """For how many claims each rule lacked what it needs."""
    found = Counter({rule: len(cares) for rule, sort in NEEDS.items() if not facts.has(sort)})
    found[Rule.BEDS] = sum(
        bool(e.nights) and not facts.on(FraudFactKind.BEDS, e.place, e.first) for e in cares
    )
    found[Rule.ONE_PHONE] = sum(not facts.of(FraudFactKind.PHONE, each.member) for each in cares)
    found[Rule.OVERCHARGED] = sum(each.charged is None for each in cares)
    found[Rule.PRICE_CLASS] = sum(any(e.listed is None for e in each.lines) for each in cares)
    unsorted = sum(any(not line.kind for line in each.lines) for each in cares)
    found.update(
        dict.fromkeys((Rule.OTHER_DRUG, Rule.ONE_CARD, Rule.SHOPPING, Rule.TESTS), unsorted)
    )
    return +found
