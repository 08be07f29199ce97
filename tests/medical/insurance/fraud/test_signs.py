"""Each rule finds its fraud, and explains or passes the honest case that looks like it."""

from __future__ import annotations

from random import Random

import pytest

from p2pmed.bench.fraud import CONSULTATION, DELIVERY, Year, judged, line
from p2pmed.medical.insurance.fraud.facts import Care, Fact, Facts, FraudFactKind
from p2pmed.medical.insurance.fraud.patterns import patterns
from p2pmed.medical.insurance.fraud.signs import EXPLAINED, Rule, signs, unchecked
from p2pmed.values import replace

ME = b"m" * 16
PILL, SYRUP = line("pill", "medicine"), line("syrup", "medicine")
BED, HERNIA, APPENDIX = line("bed", "admission"), line("hernia", "surgery"), line("gut", "surgery")
BLOOD, URINE = line("blood", "test"), line("urine", "test")
UNGIVEN = replace(PILL, recorded=False)
PANEL = [
    Fact(FraudFactKind.PACKAGE, "panel", "blood"),
    Fact(FraudFactKind.PACKAGE, "panel", "urine"),
]
DIED = [Fact(FraudFactKind.DIED, ME.hex(), "", 100)]
AWAY = [Fact(FraudFactKind.AWAY, ME.hex(), "", 99, 101)]
TWO_BEDS = [Fact(FraudFactKind.BEDS, "a", "2", 90)]
CHANGED = [Fact(FraudFactKind.CLASS, "a", "", 80)]
ALARM, EXCUSED, QUIET = "alarm", "excused", "quiet"


def care(first, *lines, place="a", nights=0, member=ME, **more):
    given = {"family": member, "level": "clinic", "currency": "CNY", "claim": b""} | more
    lines = lines or (CONSULTATION,)
    return Care(member=member, place=place, first=first, last=first + nights, lines=lines, **given)


def numbered(cares):
    return [replace(each, claim=at.to_bytes(4, "big")) for at, each in enumerate(cares)]


def crowd(count, first=100, **more):
    return [care(first, BED, nights=2, member=bytes([at]) * 16, **more) for at in range(count)]


def phones(count):
    return [Fact(FraudFactKind.PHONE, (bytes([at]) * 16).hex(), "one") for at in range(count)]


def shopping(days=(100, 105, 114), **more):
    return [care(day, PILL, place=at, **more) for day, at in zip(days, "abc", strict=False)]


STAY, DEAR = care(100, BED, HERNIA, nights=4), replace(CONSULTATION, asked=700)
CASES = {
    "care after death": (Rule.AFTER_DEATH, ALARM, [care(101)], DIED),
    "nights after death": (Rule.AFTER_DEATH, ALARM, [care(98, BED, nights=5)], DIED),
    "died in hospital": (Rule.AFTER_DEATH, QUIET, [care(97, BED, nights=3)], DIED),
    "closed next day": (Rule.AFTER_DEATH, EXCUSED, [care(97, BED, nights=4)], DIED),
    "two hospitals": (Rule.TWO_PLACES, ALARM, [STAY, care(103, BED, place="b", nights=2)], []),
    "transfer": (Rule.TWO_PLACES, QUIET, [STAY, care(104, BED, place="b", nights=2)], []),
    "newborn": (
        Rule.TWO_PLACES,
        EXCUSED,
        [care(100, DELIVERY, nights=4), care(101, BED, place="b", nights=2)],
        [],
    ),
    "one birth at two": (
        Rule.TWO_PLACES,
        ALARM,
        [care(100, DELIVERY, nights=4), care(101, DELIVERY, place="b", nights=2)],
        [],
    ),
    "stay twice": (Rule.STAY_TWICE, ALARM, [STAY, STAY], []),
    "second operation": (Rule.STAY_TWICE, EXCUSED, [STAY, care(102, APPENDIX, nights=2)], []),
    "and its bed again": (Rule.STAY_TWICE, ALARM, [STAY, care(102, BED, APPENDIX, nights=2)], []),
    "at work": (Rule.NEVER_THERE, ALARM, [care(100)], AWAY),
    "no record": (Rule.NEVER_THERE, ALARM, [care(100, replace(CONSULTATION, recorded=False))], []),
    "admitted elsewhere": (Rule.NEVER_THERE, ALARM, [STAY, care(102, place="b")], []),
    "seen before admission": (Rule.NEVER_THERE, QUIET, [STAY, care(100, place="b")], []),
    "relative fetched it": (Rule.NEVER_THERE, EXCUSED, [care(100, PILL)], AWAY),
    "other drug": (Rule.OTHER_DRUG, ALARM, [care(100, CONSULTATION, UNGIVEN)], []),
    "stock-out": (
        Rule.OTHER_DRUG,
        EXCUSED,
        [care(100, CONSULTATION, UNGIVEN)],
        [Fact(FraudFactKind.STOCK_OUT, "a", "pill", 95, 100)],
    ),
    "stock-out over": (
        Rule.OTHER_DRUG,
        ALARM,
        [care(100, CONSULTATION, UNGIVEN)],
        [Fact(FraudFactKind.STOCK_OUT, "a", "pill", 95, 99)],
    ),
    "price class": (Rule.PRICE_CLASS, ALARM, [care(112, DEAR)], CHANGED),
    "class changed": (Rule.PRICE_CLASS, EXCUSED, [care(111, DEAR)], CHANGED),
    "charged": (Rule.OVERCHARGED, ALARM, [care(100, due=80, charged=81)], []),
    "paid the share": (Rule.OVERCHARGED, QUIET, [care(100, due=80, charged=80)], []),
    "charged, class changed": (Rule.OVERCHARGED, EXCUSED, [care(100, charged=81)], CHANGED),
    "beds": (Rule.BEDS, ALARM, crowd(3), TWO_BEDS),
    "bed free on discharge": (Rule.BEDS, QUIET, crowd(2) + crowd(4, 102)[2:], TWO_BEDS),
    "epidemic": (
        Rule.BEDS,
        EXCUSED,
        crowd(3),
        [*TWO_BEDS, Fact(FraudFactKind.OUTBREAK, "a", "", 99, 120)],
    ),
    "beds not updated": (Rule.BEDS, EXCUSED, crowd(3, 500), TWO_BEDS),
    "beds were added": (
        Rule.BEDS,
        QUIET,
        crowd(3),
        [Fact(FraudFactKind.BEDS, "a", "3", 99), *TWO_BEDS],
    ),
    "one phone": (Rule.ONE_PHONE, ALARM, crowd(4), phones(4)),
    "one family": (Rule.ONE_PHONE, QUIET, crowd(6, family=b"f"), phones(6)),
    "village phone": (
        Rule.ONE_PHONE,
        EXCUSED,
        crowd(4),
        [*phones(4), Fact(FraudFactKind.COMMON_PHONE, "one")],
    ),
    "two births": (Rule.ONE_CARD, ALARM, [care(100, DELIVERY), care(160, DELIVERY)], []),
    "next child": (Rule.ONE_CARD, QUIET, [care(100, DELIVERY), care(420, DELIVERY)], []),
    "three places a day": (Rule.ONE_CARD, ALARM, shopping((100, 100, 100)), []),
    "resold": (Rule.SHOPPING, ALARM, shopping(), []),
    "over a longer time": (Rule.SHOPPING, QUIET, shopping((100, 105, 115)), []),
    "lost medicine": (Rule.SHOPPING, QUIET, shopping((100, 102)), []),
    "referral": (Rule.SHOPPING, EXCUSED, shopping(referred=True), []),
    "in parts": (Rule.IN_PARTS, ALARM, [care(100, BLOOD, PILL), care(102, URINE, PILL)], PANEL),
    "package and part": (Rule.IN_PARTS, ALARM, [care(100, line("panel", "test"), URINE)], PANEL),
    "one part": (Rule.IN_PARTS, QUIET, [care(100, BLOOD)], PANEL),
    "second illness": (
        Rule.IN_PARTS,
        EXCUSED,
        [care(100, BLOOD, PILL), care(102, URINE, SYRUP)],
        PANEL,
    ),
    "tests": (Rule.TESTS, ALARM, [care(100 + day, BLOOD) for day in range(3)], []),
    "tests on a ward": (Rule.TESTS, QUIET, [care(100, replace(BLOOD, units=5), nights=5)], []),
    "tests, second illness": (
        Rule.TESTS,
        EXCUSED,
        [care(100, BLOOD, PILL), care(101, BLOOD), care(105, BLOOD, SYRUP)],
        [],
    ),
}


@pytest.mark.parametrize(("rule", "expected", "cares", "facts"), CASES.values(), ids=CASES)
def test_a_case_is_an_alarm_is_explained_or_is_no_sign(rule, expected, cares, facts):
    """An explained sign is kept, with the lowest score."""
    found = [each for each in signs(numbered(cares), Facts(facts)) if each.rule is rule]
    assert [EXCUSED if each.excuse else ALARM for each in found] == [expected] * (expected != QUIET)
    assert all(each.why and (each.score == EXPLAINED) == bool(each.excuse) for each in found)


def test_what_a_rule_could_not_check_is_counted():
    """Unknown beds, phones, packages, receipts and prices are not taken as fine."""
    cares = [care(100, BED, nights=1), care(100, replace(PILL, listed=None), charged=0)]
    assert unchecked(cares, Facts(DIED)) == {
        Rule.BEDS: 1,
        Rule.ONE_PHONE: 2,
        Rule.IN_PARTS: 2,
        Rule.OVERCHARGED: 1,
        Rule.PRICE_CLASS: 1,
    }


def place(name, claims, tested, level="clinic"):
    return [
        care(
            at,
            *[BLOOD] * (at < tested),
            PILL,
            place=name,
            member=f"{name}{at}".encode(),
            level=level,
        )
        for at in range(claims)
    ]


def test_a_rate_that_is_chance_at_a_small_place_is_unusual_at_a_large_one():
    """A fifth of the claims has a test, and at two places two fifths. Hospitals are apart."""
    cares = [each for name in "abcde" for each in place(name, 200, 40)]
    cares += place("small", 20, 8) + place("large", 400, 160) + place("big", 400, 400, "hospital")
    [found] = [each for each in patterns(cares, Facts()) if each.about == "tests"]
    assert found.cares[0].place == "large"
    assert found.why.startswith("Tests for each claim: 0.40. At 6 similar places it is 0.20")


def test_the_order_of_arrival_changes_no_sign():
    """Neither that of the claims, nor that of the facts."""
    year = Year(seed=3, claims=3_000)
    mixed = Random(3).sample(year.cares, len(year.cares))
    assert list(signs(mixed, Facts(year.facts[::-1]))) == list(signs(year.cares, Facts(year.facts)))


def test_a_made_up_year_with_another_seed_than_the_bench_s():
    """Each kind is found, most look-alikes are spared, and false alarms stay below 1 %."""
    year = Year(seed=11)
    found = judged(year)
    assert len(year.cares) == 20_000
    for rule, counts in found.items():
        assert counts["found"] >= 0.4 * counts["planted"] > 0, rule
        assert counts["accused"] <= 0.4 * counts["look_alikes"], rule
    assert sum(each["accused"] + each["other_alarms"] for each in found.values()) < 200
