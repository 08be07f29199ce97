"""How long suggestions take in a county's catalogue, letter by letter and with typing errors."""

from __future__ import annotations

import time
from random import Random
from typing import Final

from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.results import BenchResult, median_of
from p2pmed.bench.size import SuiteSize
from p2pmed.medical.catalogue import PROBLEM_KINDS, ConceptRow, shipped_catalogue
from p2pmed.medical.catalogue.choices import meaning_of
from p2pmed.medical.catalogue.rows import LANGUAGES, row_of

ROWS: Final = 20_000
TYPED: Final = (
    "suspected case of cholera",
    "acute diarhoea and fevers",
    "急性腹泻伴发烧",
    "fièvre de",
)


async def catalogue_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """Each made-up row joins two starter rows' names and a word of its own, in five languages."""
    dice, known, rows = Random(1), shipped_catalogue().of(*PROBLEM_KINDS), list[ConceptRow]()
    for number in range(ROWS - len(shipped_catalogue().rows)):
        (one, other), own = dice.sample(known, 2), "".join(dice.choices("aeioubcdlmnprst", k=8))
        names = {each: f"{one.name(each)} {own} {other.name(each)}" for each in LANGUAGES}
        rows.append(row_of({"id": f"row-{number}", "kind": "illness", **names}))
    start, times = time.process_time(), []
    catalogue = shipped_catalogue().extended(rows)
    catalogue.suggest("", PROBLEM_KINDS)
    built = time.process_time() - start
    for text in (each[:length] for each in TYPED for length in range(1, len(each) + 1)):
        start = time.process_time()
        meaning_of(catalogue, "diagnosis", text)
        times.append((time.process_time() - start) * 1_000)
    details = {"rows": ROWS, "median_ms": round(median_of(times), 1), "build_s": round(built, 1)}
    name = "catalogue: the slowest suggestion"
    return [BenchResult(name=name, value=max(times), unit="ms", goal="<= 50 ms", details=details)]
