"""Finds packs that were handed out both in an adopted village and elsewhere in its county.

Such a village is a network of its own (``node/joining/adoption.py``), so no ledger orders both
hand-overs. The county compares its homes' states, as a province compares counties.
"""

from __future__ import annotations

from collections.abc import Mapping

from p2pmed.aio.turns import give_way
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.exchange.province import spends
from p2pmed.medical.exchange.province.at_county import brought
from p2pmed.medical.exchange.province.letters import Rows
from p2pmed.mesh.discrepancies import DiscrepancyReport, discrepancy_id, find_discrepancy
from p2pmed.node.ports import Operator
from p2pmed.wire.codec import Count, Wire


class _Compared(Wire):
    height: Count


async def compare_packs(homes: Mapping[bytes, Operator]) -> None:
    """Report, in both networks, the conflicts that new blocks bring. ``homes`` is by network."""
    for home in homes.values():
        ledger, compared = home.ledger or b"", Rows(home.desk.disk, "compared", _Compared)
        start, top = (compared.get(ledger) or _Compared(0)).height, home.desk.chains.height(ledger)
        for height in range(start + 1, top + 1):
            for entry in [e for e in brought(home, ledger, height) if e.kind in spends.HANDED]:
                await _report(homes, entry)
            await give_way()
        if top > start:
            compared.put(_Compared(top), ledger)
            await home.desk.flush()


async def _report(homes: Mapping[bytes, Operator], entry: Entry) -> None:
    marks = {name: spends.mark_for(h.desk, h.final_state(), entry) for name, h in homes.items()}
    for twice in spends.spent_twice({name: mark for name, mark in marks.items() if mark}):
        (one, first), (other, second) = twice.first, twice.second
        for home in (homes[one], homes[other]):
            if find_discrepancy(home.state(), discrepancy_id(first, second)) is None:
                with home.sessions.unattended():
                    await home.submit(DiscrepancyReport(first, second, twice.reason))
