"""Marks of what a county has spent, and how the marks of several counties contradict each other.

Rule: a mark is the county's whole state of one thing, and replaces its earlier mark. So what was
put back on the counter stops counting, and a mark that comes twice counts once. A spend that two
counties both hold is one spend; what one county can see by itself is left to its own rules.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import combinations, permutations
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.prescriptions import (
    Gift,
    PrescriptionRefusal,
    Supply,
    excess,
    prescription_facts,
)
from p2pmed.medical.exchange.province.letters import Mark, Use
from p2pmed.medical.supply.drugs import (
    PACK_HISTORY_TABLE,
    PACK_TABLE,
    PackState,
    ReturnPack,
    pack_key,
)
from p2pmed.values import Value
from p2pmed.wire.hashing import labelled_digest

DISPENSE_TYPES: Final = ("drug.dispense", "drug.part")
_OF_PACKS: Final = (*DISPENSE_TYPES, "drug.return")
KINDS: Final = (*_OF_PACKS, *(f"prescription.{each}" for each in ("issue", "give", "undo", "end")))
USES_MAX: Final = 1_024


class Twice(Value):
    """Two spends, each with the ledger of a county that holds it."""

    reason: str
    first: tuple[bytes, bytes]
    second: tuple[bytes, bytes]


def mark_for(desk: Desk, state: Readable, entry: Entry) -> Mark | None:
    """The mark of what an entry of ``KINDS`` speaks of; ``None`` if it is malformed."""
    if (body := desk.body(entry)) is None:
        return None
    if entry.kind in _OF_PACKS:
        key = pack_key(getattr(body, "gtin", ""), getattr(body, "serial", ""))
        uses = tuple(Use(each, 0, 1) for each in _dispensing_entries(desk, state, key)[-USES_MAX:])
        return Mark(labelled_digest("spent pack", key)[:16], True, uses, None)
    facts = prescription_facts(state, getattr(body, "prescription", entry.id))
    terms = facts.row.terms if facts.row else None
    return Mark(
        labelled_digest("spent order", facts.id)[:16],
        False,
        tuple(Use(name, row.day, row.quantity) for name, row in facts.given),
        (terms.quantity, terms.supplies, terms.days) if terms else None,
        next((name for name, _ in facts.ended), b""),
    )


def _dispensing_entries(desk: Desk, state: Readable, key: bytes) -> list[bytes]:
    """The transactions by which a pack, or some of it, left a counter."""
    found: list[bytes] = []
    for _, step in PACK_HISTORY_TABLE.scan(state, key, b"\x00"):
        entry = desk.find(step.id)
        body = desk.body(entry) if entry else None
        if entry is not None and entry.kind in DISPENSE_TYPES:
            found.append(step.id)
        elif isinstance(body, ReturnPack) and body.on_counter:
            found = [each for each in found if each != body.part] if body.part else found[:-1]
    row = PACK_TABLE.get(state, key)  # its entry may have been pruned
    return found or ([row.last] if row and row.state is PackState.DISPENSED else [])


def spent_twice(marks: Mapping[bytes, Mark]) -> list[Twice]:
    """What the marks of one thing, by county, contradict."""
    ids = {county: [use.id for use in mark.uses] for county, mark in sorted(marks.items())}
    if not all(mark.is_pack for mark in marks.values()):
        return _given_twice(marks, ids) + _given_after_end(marks, ids)
    return [
        Twice(Rejection.UNIT_DISPENSED.value, (a, one), (b, other))
        for a, b in combinations(ids, 2)
        for one in [each for each in ids[a] if each not in ids[b]][:1]
        for other in [each for each in ids[b] if each not in ids[a]][:1]
    ]


def _given_after_end(marks: Mapping[bytes, Mark], ids: Mapping[bytes, list[bytes]]) -> list[Twice]:
    """As within a county: a supply of which whoever ended the prescription did not know."""
    return [
        Twice(PrescriptionRefusal.AFTER_END.value, (a, marks[a].ended), (b, use))
        for a, b in permutations(ids, 2)
        if marks[a].ended and not marks[b].ended
        for use in [each for each in ids[b] if each not in ids[a]][:1]
    ]


def _given_twice(marks: Mapping[bytes, Mark], ids: Mapping[bytes, list[bytes]]) -> list[Twice]:
    """By the prescription's own rule, over all that was given anywhere."""
    supply = next((marks[county].supply for county in ids if marks[county].supply), None)
    every = {use.id: use for mark in marks.values() for use in mark.uses}
    if supply is None or any(e.supply and len(e.uses) == len(every) for e in marks.values()):
        return []
    uses = sorted(every.values(), key=lambda use: (use.day, use.id))
    prescribed = Supply(quantity=supply[0], supplies=supply[1], days=supply[2])
    at = excess(prescribed, [Gift(use.day, use.quantity) for use in uses])
    if not at:  # one supply that is too large is no second spend
        return []
    sides = [(next(c for c in ids if use.id in ids[c]), use.id) for use in uses[: at + 1]]
    *before, late = sides
    elsewhere = [side for side in before if side[0] != late[0]]
    if not elsewhere and marks[late[0]].supply:
        later = [(c, each) for c in ids for each in ids[c] if each not in ids[late[0]]]
        return [Twice(PrescriptionRefusal.TWICE.value, late, later[0])]
    return [Twice(PrescriptionRefusal.TWICE.value, (elsewhere or before)[-1], late)]
