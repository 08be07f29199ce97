"""A made-up year of claims with planted fraud and honest look-alikes, and what the rules find.

Rule: the rules are given what an insurer would have, and never the labels. A fifth of the facts
about single members and events never reach the insurer, and some fraud stays below the thresholds.
The figures tell how the rules behave on these stories, and nothing about real claims.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from random import Random
from typing import Any, Final

from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.results import CPU, BenchResult
from p2pmed.bench.size import SuiteSize
from p2pmed.medical.insurance.fraud.facts import Care, Fact, Facts, FraudFactKind, Line
from p2pmed.medical.insurance.fraud.patterns import patterns
from p2pmed.medical.insurance.fraud.signs import Rule, signs
from p2pmed.values import replace

CLAIMS: Final = 20_000
CASES: Final = 40
"""Of each kind of fraud, and as many look-alikes."""
CROWDS: Final = 10
"""The same for beds and phones, where one case takes many claims."""
UNREPORTED: Final = 0.2
START: Final = 20_454
CLINICS: Final = tuple(f"clinic/{number}" for number in range(60))
HOSPITALS: Final = tuple(f"hospital/{number}" for number in range(10))
BEDS: Final = 9
DRUGS: Final = tuple(f"drug-{number}" for number in range(30))
PANEL: Final = ("test-0", "test-1", "test-2")
TESTS: Final = tuple(f"test-{number}" for number in range(12))
PRICES: Final = {"consultation": 400, "medicine": 300, "test": 500, "admission": 2_000}
HABITS: Final = ("medicines", "tests", "admitted")


def line(item: str, kind: str, units: int = 1, **more: Any) -> Line:
    """A line at its list price."""
    price = PRICES.get(kind, 20_000)
    return replace(Line(item=item, kind=kind, units=units, asked=price, listed=price), **more)


CONSULTATION: Final = line("consultation", "consultation")
DELIVERY: Final = line("delivery", "delivery")


class Year:
    """The claims, the insurer's facts, and which claims belong to which planted case."""

    def __init__(self, seed: int, claims: int = CLAIMS) -> None:
        self.dice = dice = Random(seed)
        self.cares: list[Care] = []
        self.facts = [Fact(FraudFactKind.PACKAGE, "panel", each) for each in PANEL]
        self.facts += [Fact(FraudFactKind.BEDS, each, str(BEDS), START) for each in HOSPITALS]
        self.cases: dict[tuple[Rule, bool], list[set[bytes]]] = defaultdict(list)
        """By rule, and by whether it is fraud."""
        self.sizes = {each: dice.lognormvariate(0, 0.6) for each in CLINICS}
        self.styles = {each: dice.lognormvariate(0, 0.12) for each in (*CLINICS, *HOSPITALS)}
        self.habits = dict(zip(dice.sample(CLINICS, 6), HABITS * 2, strict=True))
        """Places that overdo one thing all year."""
        self._members = 0
        self._new_family()
        for rule, story in STORIES.items():
            for number in range(2 * (CROWDS if rule in (Rule.BEDS, Rule.ONE_PHONE) else CASES)):
                self._new_family()
                with self._case(rule, is_fraud := number % 2 == 0):
                    story(self, dice.randrange(START + 40, START + 300), is_fraud)
        while len(self.cares) < claims:
            self._new_family()
            for _ in range(dice.randint(1, 4)):
                self._ordinary(self.new_member())
        del self.cares[claims:]

    @contextmanager
    def _case(self, rule: Rule, is_fraud: bool) -> Iterator[None]:
        before = len(self.cares)
        yield
        self.cases[rule, is_fraud].append({each.claim for each in self.cares[before:]})

    def _new_family(self) -> None:
        self.family, self.member = self.dice.randbytes(8), self.new_member()
        [self.home] = self.dice.choices(CLINICS, list(self.sizes.values()))

    def new_member(self) -> bytes:
        """Whose claims follow."""
        self._members += 1
        self.member = self._members.to_bytes(16, "big")
        return self.member

    def tell(self, sort: FraudFactKind, about: str | bytes, value: str = "", *days: int) -> None:
        """A fact, which may never reach the insurer."""
        if self.dice.random() >= UNREPORTED:
            name = about.hex() if isinstance(about, bytes) else about
            self.facts.append(Fact(sort, name, value, *days))

    def add(self, place: str, first: int, *lines: Line, nights: int = 0, **more: Any) -> None:
        """A claim of the current member."""
        care = Care(
            claim=len(self.cares).to_bytes(32, "big"),
            member=self.member,
            family=self.family,
            place=place,
            level=place.partition("/")[0],
            currency="CNY",
            first=first,
            last=first + nights,
            lines=lines,
            due=100,
            charged=100,
        )
        self.cares.append(replace(care, **more))

    def stay(self, place: str, first: int, nights: int, *lines: Line) -> None:
        """An admission."""
        self.add(place, first, line("bed", "admission", nights), *lines, nights=nights)

    def drug(self, **more: Any) -> Line:
        """A medicine; a few are common."""
        return line(DRUGS[int(len(DRUGS) * self.dice.random() ** 2)], "medicine", **more)

    def _ordinary(self, member: bytes) -> None:
        """Honest care with its slips: forgotten entries, typing errors, visits that fall close."""
        dice = self.dice
        self.tell(FraudFactKind.PHONE, member, self.family.hex())
        for _ in range(1 + int(dice.expovariate(0.4))):
            day, chance = dice.randrange(START, START + 365), dice.random()
            place = self.home if chance < 0.8 else dice.choice((*CLINICS[:10], *HOSPITALS))
            rates = {
                "medicines": 0.4,
                "tests": 0.12,
                "admitted": 0.25 if place in HOSPITALS else 0.02,
            }
            rates = {name: rate * self.styles[place] for name, rate in rates.items()}
            if habit := self.habits.get(place):
                rates[habit] *= 5 if habit == "admitted" else 2
            drugs = (self.drug(recorded=dice.random() > 0.002) for _ in range(4))
            lines = [each for each in drugs if dice.random() < rates["medicines"]]
            tests = (line(each, "test") for each in dice.sample(TESTS, 4))
            lines += [each for each in tests if dice.random() < rates["tests"]]
            if dice.random() < rates["admitted"]:
                self.stay(place, day, dice.randint(1, 5), *lines)
            else:
                slip = replace(CONSULTATION, asked=4_000) if dice.random() < 0.001 else CONSULTATION
                self.add(place, day, slip, *lines)


# --- the stories: each as fraud, and as the honest case that looks like it -------------------


def _after_death(year: Year, day: int, is_fraud: bool) -> None:
    year.tell(FraudFactKind.DIED, year.member, "", day)
    if is_fraud:
        year.add(year.home, day + year.dice.randint(1, 60), CONSULTATION, year.drug())
    else:  # died in hospital; the stay is closed that day or the next, and claimed afterwards
        year.stay(year.dice.choice(HOSPITALS), day - 3, year.dice.choice((3, 4)))


def _two_places(year: Year, day: int, is_fraud: bool) -> None:
    one, other = year.dice.sample(HOSPITALS, 2)
    is_birth = year.dice.random() < (0.1 if is_fraud else 0.5)
    year.stay(one, day, 4, *[DELIVERY] * is_birth)
    is_transfer = not is_fraud and not is_birth
    year.stay(other, day + (4 if is_transfer else year.dice.randint(1, 3)), 3)


def _stay_twice(year: Year, day: int, is_fraud: bool) -> None:
    place = year.dice.choice(HOSPITALS)
    year.stay(place, day, 4, line("hernia", "surgery"))
    if is_fraud:  # one in five is dated just after the first
        year.stay(place, day + year.dice.choice((0, 0, 0, 1, 4)), 4, line("hernia", "surgery"))
    else:
        year.add(place, day + 2, line("appendix", "surgery"), nights=2)


def _never_there(year: Year, day: int, is_fraud: bool) -> None:
    is_forged = year.dice.random() < 0.5  # the record was made up as well
    if is_forged or not is_fraud:
        year.tell(FraudFactKind.AWAY, year.member, "", day, day + 2)
    lines = (CONSULTATION, year.drug()) if is_fraud else (year.drug(),)
    year.add(year.home, day, *(replace(each, recorded=is_forged) for each in lines))


def _other_drug(year: Year, day: int, is_fraud: bool) -> None:
    drug = year.drug(recorded=is_fraud and year.dice.random() < 0.2)  # a forged record
    if not is_fraud:
        year.tell(FraudFactKind.STOCK_OUT, year.home, drug.item, day - 5, day + 5)
    year.add(year.home, day, CONSULTATION, drug)


def _changing(year: Year, day: int, is_fraud: bool) -> str:
    """A place; eight of them have changed their class when honest claims look wrong."""
    if is_fraud:
        return year.home
    year.tell(FraudFactKind.CLASS, place := year.dice.choice(CLINICS[-8:]), "", day - 10)
    return place


def _price_class(year: Year, day: int, is_fraud: bool) -> None:
    year.add(_changing(year, day, is_fraud), day, replace(CONSULTATION, asked=700), year.drug())


def _overcharged(year: Year, day: int, is_fraud: bool) -> None:
    has_receipt = not is_fraud or year.dice.random() < 0.7
    place = _changing(year, day, is_fraud)
    year.add(place, day, CONSULTATION, charged=400 if has_receipt else 100)


def _beds(year: Year, day: int, is_fraud: bool) -> None:
    place = year.dice.choice(HOSPITALS)
    if not is_fraud:
        year.tell(FraudFactKind.OUTBREAK, place, "", day, day + 7)
    for _ in range(year.dice.randint(6, 14)):
        year.new_member()
        year.stay(place, day + year.dice.randint(0, 1), 3)


def _one_phone(year: Year, day: int, is_fraud: bool) -> None:
    phone = year.family.hex()
    if not is_fraud:
        year.tell(FraudFactKind.COMMON_PHONE, phone)
    for number in range(year.dice.randint(4, 14)):
        year.family = year.new_member()
        year.tell(FraudFactKind.PHONE, year.member, phone)
        year.add(year.home, day + number, CONSULTATION, year.drug())


def _one_card(year: Year, day: int, is_fraud: bool) -> None:
    if is_fraud:  # a neighbour gives birth on the same card
        for first in (day - 40, day - 40 + year.dice.randint(10, 180)):
            year.stay(year.dice.choice(HOSPITALS), first, 1, DELIVERY)
        return
    for number, place in enumerate((year.home, *year.dice.sample(HOSPITALS, 2))):
        year.add(place, day, CONSULTATION, referred=bool(number) and year.dice.random() < 0.8)


def _shopping(year: Year, day: int, is_fraud: bool) -> None:
    drug, is_lost = year.drug(), not is_fraud and year.dice.random() < 0.5
    for number, place in enumerate(year.dice.sample(CLINICS, 2 if is_lost else 3)):
        referred = not is_fraud and not is_lost and bool(number) and year.dice.random() < 0.8
        year.add(place, day, CONSULTATION, drug, referred=referred)
        day += year.dice.randint(1, 10)


def _visits(year: Year, day: int, is_fraud: bool, *tests: tuple[str, ...]) -> None:
    """Visits close together; a second illness mostly gets another medicine."""
    drug = year.drug()
    for number, items in enumerate(tests):
        is_other = year.dice.random() < (0.1 if is_fraud else 0.8)
        drug = year.drug() if number == len(tests) - 1 and is_other else drug
        year.add(year.home, day + 2 * number, CONSULTATION, drug, *(line(e, "test") for e in items))


def _in_parts(year: Year, day: int, is_fraud: bool) -> None:
    at_once = is_fraud and year.dice.random() < 0.5
    _visits(year, day, is_fraud, *((PANEL,) if at_once else (PANEL[:2], PANEL[2:])))


def _tests(year: Year, day: int, is_fraud: bool) -> None:
    _visits(year, day, is_fraud, *[(year.dice.choice(TESTS[3:]),)] * 3)


STORIES: Final[Mapping[Rule, Callable[[Year, int, bool], None]]] = {
    Rule.AFTER_DEATH: _after_death,
    Rule.TWO_PLACES: _two_places,
    Rule.STAY_TWICE: _stay_twice,
    Rule.NEVER_THERE: _never_there,
    Rule.OTHER_DRUG: _other_drug,
    Rule.PRICE_CLASS: _price_class,
    Rule.OVERCHARGED: _overcharged,
    Rule.BEDS: _beds,
    Rule.ONE_PHONE: _one_phone,
    Rule.ONE_CARD: _one_card,
    Rule.SHOPPING: _shopping,
    Rule.IN_PARTS: _in_parts,
    Rule.TESTS: _tests,
}


def judged(year: Year) -> dict[Rule, Counter[str]]:
    """For each rule: cases ``planted`` and ``found``, ``look_alikes`` and those ``accused``, and
    ``other_alarms``, which touch no case of that rule. A sign with an explanation is no alarm.
    """
    facts, found = Facts(year.facts), {rule: Counter[str]() for rule in Rule}
    alarms = [each for each in signs(year.cares, facts) if not each.excuse]
    for rule in STORIES:
        named = [{care.claim for care in each.cares} for each in alarms if each.rule is rule]
        frauds, alike = year.cases[rule, True], year.cases[rule, False]
        every, planted = set[bytes]().union(*named), set[bytes]().union(*frauds, *alike)
        found[rule].update(
            planted=len(frauds),
            found=sum(not every.isdisjoint(each) for each in frauds),
            look_alikes=len(alike),
            accused=sum(not every.isdisjoint(each) for each in alike),
            other_alarms=sum(planted.isdisjoint(each) for each in named),
        )
    odd = {each.cares[0].place for each in patterns(year.cares, facts) if not each.excuse}
    found[Rule.UNUSUAL].update(
        planted=len(year.habits),
        found=len(odd & year.habits.keys()),
        look_alikes=len(year.styles) - len(year.habits),
        accused=len(odd - year.habits.keys()),
        other_alarms=0,
    )
    return found


async def fraud_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """Recall and false alarms of each rule, on made-up data."""
    year, start = Year(seed=1), CPU()
    found, seconds = judged(year), CPU() - start
    results = [BenchResult(name=f"search {CLAIMS:,} made-up claims", value=seconds, unit="s")]
    for rule, counts in found.items():
        recall, false = (
            counts["found"] / counts["planted"],
            counts["accused"] + counts["other_alarms"],
        )
        results += [
            BenchResult(
                name=f"{rule}: recall, made-up data", value=100 * recall, unit="%", details=counts
            ),
            BenchResult(name=f"{rule}: false alarms, made-up data", value=false, unit="alarms"),
        ]
    return results
