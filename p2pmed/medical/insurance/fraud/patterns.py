"""Places whose claims are unusual for their level and size. Pure.

A place is compared with those of its level that are nearest in their number of claims. Its mean
may differ from their median by chance, which is larger for a small place, and as much as honest
places differ from each other. This is a funnel plot with overdispersion, estimated by medians so
that a few dishonest places do not hide each other.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from math import log, sqrt
from statistics import fmean, median
from typing import Final, NamedTuple

from p2pmed.functions.columns import money_text
from p2pmed.medical.insurance.fraud.facts import Care, Facts, FraudFactKind
from p2pmed.medical.insurance.fraud.signs import Rule, Sign, grouped, sign
from p2pmed.sentences import say

PEERS_MIN: Final = 4
PEERS_MAX: Final = 12
VALUES_MIN: Final = 20
DEVIATIONS: Final = 4.0
SPREAD_MIN: Final = 0.1
"""Honest places differ by at least this share of their mean."""
MAD_TO_SIGMA: Final = 1.4826

Measure = Callable[[Sequence[Care]], list[int]]
MEASURES: Final[Mapping[str, tuple[str, Measure]]] = {
    "cost": (
        say("Cost of a visit"),
        lambda cares: [each.amount for each in cares if not each.nights],
    ),
    "admitted": (
        say("Admissions for each claim"),
        lambda cares: [each.nights > 0 for each in cares],
    ),
    "nights": (
        say("Nights of a stay"),
        lambda cares: [each.nights for each in cares if each.nights],
    ),
    "medicines": (
        say("Medicines for each claim"),
        lambda cares: [len(each.items("medicine")) for each in cares],
    ),
    "tests": (
        say("Tests for each claim"),
        lambda cares: [
            sum(line.units for line in each.lines if line.kind == "test") for each in cares
        ],
    ),
    "returns": (
        say("Claims for each patient"),
        lambda cares: [len(own) for own in grouped(cares, lambda e: e.member).values()],
    ),
}


class _Sample(NamedTuple):
    mean: float
    variance: float
    size: int


def _sample(values: Sequence[int]) -> _Sample | None:
    if len(values) < VALUES_MIN:
        return None
    mean = fmean(values)
    return _Sample(mean, fmean((each - mean) ** 2 for each in values), len(values))


def _limit(own: _Sample, peers: Sequence[_Sample]) -> tuple[float, float]:
    """What is usual, and the most that chance and honest differences explain."""
    usual, within = median(e.mean for e in peers), median(e.variance for e in peers)
    within = within or own.variance  # what the others never do
    spread = MAD_TO_SIGMA * median(abs(each.mean - usual) for each in peers)
    between = max(spread**2 - median(within / e.size for e in peers), (SPREAD_MIN * usual) ** 2)
    return usual, usual + DEVIATIONS * sqrt(within / own.size + between)


def peers_of(places: Mapping[str, Sequence[Care]]) -> dict[str, list[str]]:
    """For each place that can be compared, those of its level that are nearest in size."""
    large = {place: own for place, own in places.items() if len(own) >= VALUES_MIN}
    found = {}
    for place, own in large.items():
        alike = sorted(
            (abs(log(len(other) / len(own))), name)
            for name, other in large.items()
            if name != place and other[-1].level == own[-1].level
        )
        if len(alike) >= PEERS_MIN:
            found[place] = [name for _, name in alike[:PEERS_MAX]]
    return found


def patterns(cares: Sequence[Care], facts: Facts) -> Iterator[Sign]:
    """A sign for each measure in which a place lies above its limit; claims of one currency."""
    places = grouped(sorted(cares, key=lambda e: (e.first, e.claim)), lambda each: each.place)
    peers = peers_of(places)
    for name, (label, measure) in MEASURES.items():
        samples = {place: _sample(measure(own)) for place, own in places.items()}
        for place, others in peers.items():
            own, alike = samples[place], [e for other in others if (e := samples[other])]
            if own is None or len(alike) < PEERS_MIN:
                continue
            usual, limit = _limit(own, alike)
            if own.mean <= limit:
                continue
            here = places[place]
            shown = [
                money_text(round(each), here[0].currency) if name == "cost" else f"{each:.2f}"
                for each in (own.mean, usual, limit)
            ]
            why = say(
                "{0}: {1}. At {4} similar places it is {2}, and up to {3} is usual.",
                label,
                *shown,
                len(alike),
            )
            during = sum(bool(facts.on(FraudFactKind.OUTBREAK, place, each.first)) for each in here)
            excuse = say("There was an outbreak.") if 4 * during >= len(here) else ""
            stake = round((own.mean - usual) * own.size) if name == "cost" else 0
            yield sign(Rule.UNUSUAL, here, 55, why, excuse, name, stake)
