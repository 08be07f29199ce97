"""Looking people up where there are many: by card, by name, their timeline, their summary.

Rule: a real home with a ledger, filled through the facade, and asked through it; keys are
forgotten before each question, as a session that just began has none. A limit is the least
that the answer needs with the same primitives: rows read from bare SQLite, keys unwrapped,
bodies opened.
"""

from __future__ import annotations

import asyncio
import hmac
import random
import shutil
import time
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec
from nacl import bindings

from p2pmed import Node, open_node
from p2pmed.bench import big_home
from p2pmed.bench.big_home import fill, made
from p2pmed.bench.machine import BenchMachine, open_bare, store_bare
from p2pmed.bench.people import Villager, villagers
from p2pmed.bench.results import CPU, BenchResult, median_of, percentile, rate
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.views import SMALL, views_bench
from p2pmed.bench.worker import PASSPHRASE
from p2pmed.identity import sealing
from p2pmed.medical.record.blind_index import SPREAD, Field
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.supply.medicines.order_values import MedicationOrder
from p2pmed.node.home.config import Config
from p2pmed.values import replace

LONG_HISTORY: Final = 500
"""Records of the patient whose timeline is asked for."""
AT_ONCE: Final = 64
LOOKUPS: Final = 60
TEXT_PARTS: Final = 2
"""Of a name that is asked for."""
ROWS: Final = 200_000
"""Of the bare table whose point reads are the limit."""
CODES: Final = ("I10", "E11.9", "J06.9", "J45.909", "M54.5", "K29.7", "N39.0", "A09")


async def records_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """``size.patients`` people, one of whom has a long life."""
    folder = machine.folder / "records"
    if size.filled:
        await asyncio.to_thread(shutil.copytree, size.filled, folder)
    home = made(folder)
    async with open_node(home, passphrase=PASSPHRASE, config=_config(), network=False) as node:
        start = time.perf_counter()
        if not size.filled:
            await fill(node, size.patients, 1)
        pseudonyms = node.patients.known()
        people = villagers(len(pseudonyms))
        patient = pseudonyms[len(pseudonyms) // 2]
        await _live(node, patient)
        dice = random.Random(7)
        chosen = [dice.randrange(len(people)) for _ in range(LOOKUPS)]
        cards = [(await node.cards.first(pseudonyms[n])).text for n in dict.fromkeys(chosen)]
        filled = time.perf_counter() - start
    name = f"{people[0].family}{people[0].given}"
    small = None
    if len(people) > SMALL:
        small = made(machine.folder / "few records")
        await big_home.main(small, SMALL, 1)
    of_views = await views_bench(home, name, small)
    opening = time.perf_counter()
    async with open_node(home, passphrase=PASSPHRASE, config=_config(), network=False) as node:
        await node.catch_up()
        await node.search._patients(birth="1900-01-01")
        opened = time.perf_counter() - opening
        details = {
            "patients": len(people),
            "fill_s": round(filled, 1),
            "open_s": round(opened, 2),
            "home_mb": round(_bytes(home) / 1e6),
        }
        requested = await _time_queries(
            machine, node, [people[n] for n in chosen], cards, patient, details
        )
    return [*requested, *of_views]


async def _time_queries(
    machine: BenchMachine,
    node: Node,
    people: Sequence[Villager],
    cards: Sequence[str],
    patient: bytes,
    details: dict[str, Any],
) -> list[BenchResult]:
    floor = _Floor(machine)
    full = [f"{one.family}{one.given}" for one in people]
    answers: list[int] = []

    async def by_name(text: str) -> None:
        answers.append(len((await node.search._patients(name=text, limit=100)).patients))

    results = [
        *await _timed(
            node,
            "lookup by card",
            [partial(_by_card, node, text) for text in cards],
            limit=floor.body_ms + floor.unwrap_ms,
            goal=50,
            told=lambda: details,
        ),
        *await _timed(
            node,
            "lookup by name",
            [partial(by_name, text) for text in full],
            limit=floor.tokens_ms(TEXT_PARTS) + floor.body_ms + floor.unwrap_ms,
            goal=200,
            told=lambda: {"patients_found": median_of(answers)},
        ),
        *await _timed(
            node,
            "lookup by family name alone",
            [partial(by_name, one.family) for one in people[:20]],
            limit=floor.tokens_ms(1),
        ),
        *await _timed(
            node,
            f"timeline of {LONG_HISTORY} records",
            [lambda: node.patients.timeline(patient) for _ in range(10)],
            limit=floor.body_ms * LONG_HISTORY + floor.unwrap_ms,
            goal=100,
        ),
    ]
    results += await _chart_and_gate(node, patient, floor.body_ms * LONG_HISTORY + floor.unwrap_ms)
    summary = getattr(node, "summaries", None)
    if summary is not None:
        results += await _timed(
            node,
            f"summary of {LONG_HISTORY} records",
            [lambda: summary.assemble(patient) for _ in range(5)],
            limit=floor.body_ms * LONG_HISTORY + floor.unwrap_ms,
            goal=300,
        )
    return results


async def _chart_and_gate(node: Node, patient: bytes, least: float) -> list[BenchResult]:
    """The chart with the check before giving, against the timeline that people read."""
    await node.medicines.adopt()
    order = MedicationOrder(medicine="Amoxicillin 250 mg", dose=2, times=3, days=5)
    check = partial(node.medicines.judge, patient, [order])
    read = [partial(node.timelines.by_date, patient)] * 10
    timeline = await _timed(
        node, f"timeline of {LONG_HISTORY} records, in words", read, limit=least
    )
    gate = await _timed(node, f"chart and gate, {LONG_HISTORY} records", [check] * 10, limit=least)
    goals = (f"<= {each.value:.0f} ms (the timeline in words)" for each in timeline)
    return [*timeline, *(replace(e, goal=goal) for e, goal in zip(gate, goals, strict=True))]


async def _timed(
    node: Node,
    name: str,
    questions: Sequence[Callable[[], Awaitable[Any]]],
    *,
    limit: float,
    goal: int = 0,
    told: Callable[[], dict[str, Any]] = dict,
) -> list[BenchResult]:
    """Median and 95th percentile of some questions, each by a session that just began."""
    found, worked = [], []
    for request in questions:
        node.patients._forget_keys()
        start, work = time.perf_counter(), CPU()
        await request()
        found.append((time.perf_counter() - start) * 1_000)
        worked.append((CPU() - work) * 1_000)
    words = f"<= {goal} ms" if goal else ""
    limits: dict[str, Any] = {"limit": limit, "limit_name": "rows + keys + bodies, bare"}
    return [
        BenchResult(
            name=name,
            value=median_of(found),
            unit="ms",
            goal=words,
            details={**told(), "cpu_ms": round(median_of(worked), 2)},
            **limits,
        ),
        BenchResult(
            name=f"{name}, p95", value=percentile(found, 95), unit="ms", goal=words, **limits
        ),
    ]


async def _by_card(node: Node, text: str) -> None:
    """A card's text: its signature, its row, the patient's keys and demographics."""
    scanned = node.cards.scan(text)
    assert scanned.row is not None
    row = patient_row(node.state(), scanned.row.patient)
    assert row is not None
    entry = node.find(row.entry)
    assert entry is not None
    assert await node.patients._opened(entry) is not None


# --- filling --------------------------------------------------------------------------------


def _config() -> Config:
    return Config(discovery=False)


async def _live(node: Node, patient: bytes) -> None:
    for at in range(0, LONG_HISTORY, AT_ONCE):
        some = [_visit(number) for number in range(at, min(at + AT_ONCE, LONG_HISTORY))]
        await asyncio.gather(*(node.patients.add(raw, patient=patient) for raw in some))
    await node.search._index()


def _visit(number: int) -> bytes:
    day = f"{2006 + number // 25:04d}-{1 + number % 12:02d}-{1 + number % 28:02d}"
    code = {"system": "http://hl7.org/fhir/sid/icd-10", "code": CODES[number % len(CODES)]}
    return msgspec.json.encode(
        {
            "resourceType": "Condition",
            "code": {"coding": [code], "text": "as the doctor wrote it down that day"},
            "subject": {"display": "the patient"},
            "recordedDate": f"{day}T09:00:00+08:00",
            "note": [{"text": f"visit {number}: " + "seen, examined, advised. " * 12}],
        }
    )


def _bytes(home: Path) -> int:
    return sum(path.stat().st_size for path in home.rglob("*") if path.is_file())


# --- limits ---------------------------------------------------------------------------------


class _Floor:
    """The least that parts of an answer cost this machine, in milliseconds."""

    def __init__(self, machine: BenchMachine) -> None:
        self._machine = machine
        self.row_ms = 1_000 / self._rows()
        key, nonce = bytes(32), bytes(24)
        sealed = sealing.seal(key, nonce, bytes(600), b"")
        opens = rate(
            lambda: sealing.open_sealed(key, nonce, sealed, b""), seconds=machine.seconds, clock=CPU
        )
        self.body_ms = 1_000 / opens + self.row_ms + 1_000 / machine.loads
        secret, public = bytes([1] * 32), sealing.box_public(bytes([1] * 32))
        scalar = rate(
            lambda: bindings.crypto_scalarmult(secret, public), seconds=machine.seconds, clock=CPU
        )
        self.unwrap_ms = 1_000 / scalar
        hashes = rate(
            lambda: hmac.digest(key, b"a term of a search", "sha256"),
            seconds=machine.seconds,
            clock=CPU,
        )
        self.token_ms = 1_000 / hashes + self.row_ms

    def tokens_ms(self, words: int) -> float:
        """Making and asking for every token of a name of ``words`` words."""
        whole = SPREAD[Field.LETTERS] + 2 * SPREAD[Field.SOUNDS]
        return self.token_ms * (whole + words * SPREAD[Field.WORD])

    def _rows(self) -> float:
        """Point reads a second of a bare table."""
        connection = open_bare(self._machine.folder / "floor.sqlite")
        dice = random.Random(3)
        keys = [dice.randbytes(15) for _ in range(ROWS // 10)]
        store_bare(connection, [(key, bytes(16)) for key in keys])
        read = "SELECT v FROM kv WHERE k = ?"
        try:
            return rate(
                lambda: connection.execute(read, (dice.choice(keys),)).fetchone(),
                seconds=self._machine.seconds,
                clock=CPU,
            )
        finally:
            connection.close()
