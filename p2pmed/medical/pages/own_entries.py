"""How safe this device's latest entries are, for *Other computers*. Each entry is read once."""

from __future__ import annotations

from bisect import bisect
from collections import Counter, deque
from typing import Final

from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.author_log import accounts_log_of
from p2pmed.ledger.transaction import LogKey
from p2pmed.medical.node_types import Node
from p2pmed.values import Value

COUNTED: Final = 1_000
"""The newest entries of a log that are counted."""
SPENT: Final = {
    **dict.fromkeys(("drug.dispense", "drug.part"), "packs"),
    "prescription.give": "prescriptions",
    "claim.submit": "claims",
}
"""Kinds that a neighbour's entry can still contradict, by the template's word for them."""


class _Noted(Value):
    id: bytes
    kind: str
    at_ms: int


class OwnEntries:
    def __init__(self, node: Node) -> None:
        self._node = node
        self._noted: dict[LogKey, tuple[int, deque[_Noted]]] = {}

    def copies(self) -> dict[str, int]:
        """How many of today's entries are on other computers, and how many only here."""
        node, found = self._node, {"elsewhere": 0, "here": 0}
        own, begun = node.desk.own_log, node.desk.days.begins_ms(node.desk.days.this_day())
        for log in (own, accounts_log_of(own)):
            today = [each.id for each in self._by_people(log) if each.at_ms >= begun]
            copied = bisect(today, False, key=self._is_only_here)  # peers hold a log's beginning
            found["elsewhere"] += copied
            found["here"] += len(today) - copied
        return found

    def is_cut(self) -> bool:
        """Whether today may have older entries than those that ``copies`` has counted."""
        desk = self._node.desk
        begun = desk.days.begins_ms(desk.days.this_day())
        return any(end > COUNTED and e and e[0].at_ms >= begun for end, e in self._noted.values())

    def provisional(self) -> Counter[str]:
        """How much of what can be spent only once was spent here, and is not final."""
        node, found = self._node, Counter[str]()
        for each in reversed(self._by_people(node.desk.own_log)):
            if each.kind in SPENT and (entry := node.find(each.id)):
                if node.final_height(entry) is not None:  # and so is all before it
                    break
                found[SPENT[each.kind]] += 1
        return found

    def _is_only_here(self, entry: bytes) -> bool:
        found = self._node.find(entry)
        return not (
            found is None or self._node.is_anchored(found) or self._node.receipt(entry).copies
        )

    def _by_people(self, log: LogKey) -> deque[_Noted]:
        logs = self._node.desk.logs
        read, noted = self._noted.get(log) or (0, deque(maxlen=COUNTED))
        end = logs.next_seq(log)
        noted += [
            _Noted(each.id, each.kind, each.envelope.hlc >> 16)
            for each in logs.undropped(log, max(read, end - COUNTED), end)
            if each.kind not in self._node.desk.types.having(TransactionTrait.AUTOMATIC)
        ]
        self._noted[log] = end, noted
        return noted
