"""Insurance claims: what a thousand cost, and whether one costs more after many.

Rule: one real home with a ledger is provider and insurer. Each claim has ten lines and is priced,
sealed and written, then opened, calculated and settled, and final. A family has ten claims. No
record is read: opening a visit is the records bench's. Times are this process's processor time.
"""

from __future__ import annotations

import itertools
import sys
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from statistics import median
from typing import Any, Final

from p2pmed import Node, open_node
from p2pmed.bench.lone_home import lone_home
from p2pmed.bench.machine import BenchMachine
from p2pmed.bench.results import BenchResult
from p2pmed.bench.size import SuiteSize
from p2pmed.bench.worker import PASSPHRASE
from p2pmed.kinds.tables import Table
from p2pmed.medical.insurance.scheme import scheme_drafts
from p2pmed.medical.insurance.scheme.claim_prices import Bill, Line
from p2pmed.medical.insurance.scheme.family_claims import promise
from p2pmed.medical.insurance.scheme.rules import (
    CLAIMS,
    POLICIES,
    SETTLEMENT_TABLE,
    SchemeClaim,
    SchemePolicy,
)
from p2pmed.medical.insurance.scheme.scheme_keys import MemberKeys, family_of
from p2pmed.medical.insurance.scheme.terms import CoverTerms, Item, Limit, Place, Rate, Terms
from p2pmed.node.home.config import Config
from p2pmed.values import replace

EACH: Final = 10
FEW: Final = 200
BATCH: Final = 1_000
SAMPLES: Final = 20
TERMS: Final = Terms(
    code="bench",
    currency="CNY",
    items=tuple(
        Item(f"i{at}", f"Item {at}", 100 + at, (Rate(80, units=None if at % 5 else 50),))
        for at in range(300)
    ),
    places=(Place(path="county"),),
    limits=(Limit("deductible", 500, "person"), Limit("ceiling", 20_000, "family")),
)


class _Scheme:
    """Makes families and their claims."""

    def __init__(self, node: Node, product: CoverTerms) -> None:
        self._node, self._product, self.count = node, product, 0
        self._today = node.desk.days.this_day()

    async def families(self, count: int) -> list[tuple[bytes, MemberKeys]]:
        desk, book, token = self._node.desk, self._node.scheme.book, self._node.desk.entropy.token
        made = [(token(32), MemberKeys(name=token(16), key=token(32))) for _ in range(count)]
        start = self._today - 100
        await desk.submit_all(
            [
                SchemePolicy(
                    *(family_of(key, desk.key), self._product.id, start, start),
                    members=(scheme_drafts.insured(desk, book, desk.key, key, keys),),
                )
                for key, keys in made
            ]
        )
        return made

    def _claim(self, key: bytes, keys: MemberKeys) -> SchemeClaim:
        desk, book = self._node.desk, self._node.scheme.book
        self.count += 1
        items = (TERMS.items[(self.count + at) % len(TERMS.items)] for at in range(10))
        lines = tuple(Line(each.code, 2, each.price) for each in items)
        day, family = self._today - self.count % 90, book.family(desk.key, key)
        bill = Bill(keys.name, desk.entropy.token(16), day, day, self._today, lines)
        case = family.case(self._product, "county", bill, keys.tag_key)
        return scheme_drafts.claim(desk, book, family, keys, case, promise(case, family.known())[0])

    async def run(self, families: list[tuple[bytes, MemberKeys]], rounds: int) -> float:
        """Claim so many times for each family, and settle all; the seconds that it took."""
        node, start = self._node, time.process_time()
        for _ in range(rounds):
            await node.desk.submit_all([self._claim(*each) for each in families])
        settled = await node.scheme.settle()
        assert len(settled.claims) == len(families) * rounds
        await (await node.scheme.report()).receipt.final()
        return time.process_time() - start

    async def fill(self, count: int) -> None:
        while self.count < count:
            await self.run(await self.families(-(-min(count - self.count, BATCH) // EACH)), EACH)

    async def copy(self, count: int) -> None:
        """A long history: copies of one policy, claim and decision under new families' numbers."""
        desk, state = self._node.desk, self._node.state()
        tables: tuple[Table[Any], ...] = POLICIES, CLAIMS, SETTLEMENT_TABLE
        policy, claim, decision = (next(table.scan(state))[1].body for table in tables)
        while self.count < count:
            families = [desk.entropy.token(16) for _ in range(BATCH // EACH)]
            await desk.submit_all([replace(policy, family=each) for each in families])
            sent = await desk.submit_all([replace(claim, family=each) for each in families * EACH])
            pairs = zip(families * EACH, sent, strict=True)
            done = await desk.submit_all(
                [replace(decision, family=f, claim=e.id) for f, e in pairs]
            )
            await done[-1].final()
            self.count += BATCH

    async def calls(self) -> float:
        """The Python calls of one claim, which no load on the machine changes much."""
        families, count = await self.families(SAMPLES), itertools.count()
        sys.setprofile(lambda frame, event, _: event == "call" and next(count))
        try:
            for each in families:
                await self.run([each], 1)
        finally:
            sys.setprofile(None)
        return next(count) / SAMPLES


@asynccontextmanager
async def _scheme_in(machine: BenchMachine, name: str) -> AsyncIterator[_Scheme]:
    """A new home with ``FEW`` claims."""
    folder = machine.folder / name
    folder.mkdir()
    home, config = lone_home(folder, "hospital", "insurer"), Config(discovery=False)
    async with open_node(home, passphrase=PASSPHRASE, config=config, network=False) as node:
        await node.found_mesh()
        product = node.scheme.book.product((await node.scheme.offer(TERMS)).id)
        assert product is not None
        await node.scheme.sign(TERMS.code)
        scheme = _Scheme(node, product)
        await scheme.fill(FEW)
        yield scheme


async def claims_bench(machine: BenchMachine, size: SuiteSize) -> list[BenchResult]:
    """A thousand claims, and one claim after 200 and after ``size.claims``.

    The two homes take turns, so that both meet the same load on the machine.
    """
    async with _scheme_in(machine, "claims") as old:
        thousand = await old.run(await old.families(BATCH // EACH), EACH)
        await old.copy(size.claims)
        async with _scheme_in(machine, "few-claims") as young:
            counts = FEW, old.count
            pairs = zip(await young.families(SAMPLES), await old.families(SAMPLES), strict=True)
            times = [(await young.run([a], 1), await old.run([b], 1)) for a, b in pairs]
            calls = await young.calls(), await old.calls()
    found = [BenchResult(name="1,000 claims of ten lines", value=thousand, unit="s", goal="<= 5 s")]
    for count, taken, made in zip(counts, zip(*times, strict=True), calls, strict=True):
        found += [
            BenchResult(name=f"one claim after {count:,}", value=1000 * median(taken), unit="ms"),
            BenchResult(name=f"its calls after {count:,}", value=made, unit="calls"),
        ]
    return found
