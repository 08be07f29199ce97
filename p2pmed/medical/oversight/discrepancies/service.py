"""``node.contradictions``: what was written, by whom, and a person's decision."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Annotated, Any

from p2pmed.functions.answers import Written
from p2pmed.functions.columns import minute_text, verdict_lines
from p2pmed.functions.desk import Desk, Device
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.typed_lookups import find_by_id_prefix, validated_body
from p2pmed.functions.wide_parameters import IdOrHex
from p2pmed.medical.oversight.discrepancies import formatters
from p2pmed.medical.oversight.discrepancies.decisions import HAPPENED, meanings
from p2pmed.mesh.discrepancies import (
    DECIDED_ELSEWHERE,
    Decision,
    Discrepancy,
    DiscrepancyResolve,
    Ruling,
    decided_discrepancies,
    decision_of,
    discrepancy_id,
    find_discrepancy,
)
from p2pmed.sentences import say, say_as
from p2pmed.values import Value
from p2pmed.wire.typed_codes import spell_number

__all__ = ["Contradiction", "Discrepancies", "Fact", "Unresolved", "things_named"]


class Fact(Value, kw_only=True):
    """One side of a contradiction; without a writer if it is not here."""

    id: bytes
    kind: str
    """Its transaction type."""
    by: Device | None = None
    wall: int | None = None
    """By the writer's clock, in milliseconds since 1970."""


class Contradiction(Value, kw_only=True):
    """Two transactions that cannot both be right, the earlier one first."""

    id: bytes
    reason: str
    """The code of the rule that was broken, such as ``unit_dispensed``."""
    meaning: str
    """What happened, as a sentence."""
    first: bytes
    """The id of the earlier transaction."""
    second: bytes
    """The id of the later one."""
    told_by: str
    """``ledger`` or ``county``."""
    about: tuple[str, ...]
    """What both name: the packs, or the visits that were claimed twice."""
    facts: tuple[Fact, ...]
    means: dict[str, str]
    """By ruling, who does what after it."""
    ruling: str = ""
    """The decision that stands, or empty."""
    decided: Device | None = None
    """Who made it."""


class Unresolved(Value):
    """Contradictions that wait for a person."""

    discrepancies: tuple[Contradiction, ...]


def _name(row: Mapping[str, Any]) -> bytes:
    return discrepancy_id(bytes.fromhex(row["first"]), bytes.fromhex(row["second"]))


def _found(desk: Desk, text: str) -> bytes:
    waiting = {_name(each) for each in desk.discrepancies()}
    decided = {each.id for each in decided_discrepancies(desk.state())}
    return find_by_id_prefix(waiting | decided, text, "contradiction", "see `p2pmed discrepancies`")


def _place(fact: Fact) -> str:
    """How people call the side of a contradiction."""
    return (fact.by.name if fact.by else None) or "the other place"


class Discrepancies:
    """``node.contradictions``: list and resolve discrepancies between transactions."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(ALL_STAFF, command="discrepancies", alone=True, words=formatters.listed)
    def unresolved(self) -> Unresolved:
        """List the pairs of conflicting entries (discrepancies) that people must resolve."""
        return Unresolved(tuple(map(self._contradiction_of, self._desk.discrepancies())))

    def _contradiction_of(self, row: Mapping[str, Any]) -> Contradiction:
        first, second = bytes.fromhex(row["first"]), bytes.fromhex(row["second"])
        # A call that ran again conflicts with its own first run, and ``second`` is no transaction.
        is_one_call = row["reason"] == "call_overturned" and self._desk.find(second) is None
        facts = self._fact(first), self._fact(first if is_one_call else second)
        return Contradiction(
            id=_name(row),
            reason=row["reason"],
            meaning=HAPPENED.get(row["reason"]) or self._desk.meaning(row["reason"]),
            first=first,
            second=second,
            told_by=row["told_by"],
            about=self._about(first, second),
            facts=facts,
            means=meanings(row["reason"], *(_place(fact) for fact in facts)),
            ruling=row.get("ruling", ""),
            decided=row.get("decided"),
        )

    @act(ALL_STAFF, command="decisions", alone=True, words=formatters.listed)
    def decided(self) -> Unresolved:
        """List conflicting entries that were decided; a later decision replaces an earlier one."""
        return Unresolved(tuple(map(self._contradiction_of, self._decisions())))

    def _decisions(self) -> Iterator[Mapping[str, Any]]:
        state = self._desk.state()
        for row in decided_discrepancies(state):
            yield self._decision("ledger", row.first, row.second, row.reason, row)
        for first, second, reason in self._desk.told_by_county():
            name = discrepancy_id(first, second)
            decision = decision_of(state, name)
            if decision is not None and find_discrepancy(state, name) is None:
                yield self._decision("county", first, second, reason, decision)

    def _decision(
        self, told_by: str, first: bytes, second: bytes, reason: str, made: Discrepancy | Decision
    ) -> Mapping[str, Any]:
        entry = self._desk.find(made.resolved_by)
        body = self._desk.body(entry) if entry is not None else None
        if isinstance(body, DiscrepancyResolve) and body.reason == DECIDED_ELSEWHERE:
            entry = None  # its author did not decide
        return {
            "reason": reason,
            "first": first.hex(),
            "second": second.hex(),
            "told_by": told_by,
            "ruling": made.ruling,
            "decided": self._desk.describe(entry.author) if entry is not None else None,
        }

    def _about(self, *sides: bytes) -> tuple[str, ...]:
        entries = [entry for side in sides if (entry := self._desk.find(side)) is not None]
        if not entries:
            return ()
        *earlier, body = [self._desk.body(entry) for entry in entries]
        others, last = [things_named(each) for each in earlier], things_named(body)
        both = [each for each in last if all(each in other for other in others)]
        known = known_to_staff(self._desk, body)
        return tuple(known.get(each, each) for each in both or last[:1])

    def _fact(self, entry_id: bytes) -> Fact:
        entry = self._desk.find(entry_id)
        if entry is None:
            return Fact(id=entry_id, kind=say("not here yet"))
        by = self._desk.describe(entry.author)
        return Fact(
            id=entry_id, kind=self._desk.titled(entry.kind), by=by, wall=entry.envelope.wall
        )

    @act(ADMIN_ROLES, example="9a31 first scanned-twice", alone=True, words=verdict_lines)
    async def resolve(
        self,
        discrepancy: Annotated[IdOrHex, Says(help="its reference number", find=_found)],
        ruling: Annotated[
            Ruling,
            Says(
                help="which of the two entries is right",
                choices={
                    "first": Ruling.FIRST_STANDS,
                    "second": Ruling.SECOND_STANDS,
                    "both": Ruling.BOTH_STAND,
                    "neither": Ruling.NEITHER_STANDS,
                },
            ),
        ],
        reason: Annotated[str, Says(help="a code, without spaces")],
    ) -> Written:
        """Record which of two conflicting transactions is right.

        The verdicts of both stay as they are. A decision can be changed by a later one.
        """
        body = validated_body(
            lambda: DiscrepancyResolve(discrepancy=discrepancy, ruling=ruling, reason=reason)
        )
        return Written(receipt=await self._desk.submit(body))


def _packs_among(units: object) -> list[Any]:
    """A stock item's units are no packs, and a product's are a number."""
    return [each for each in units if hasattr(each, "gtin")] if isinstance(units, tuple) else []


def known_to_staff(desk: Desk, body: Any) -> dict[str, str]:
    """What staff call those of ``things_named`` that have only an id there."""
    known = {_visit(each): _visit_day(desk, each) for each in getattr(body, "encounters", ())}
    if number := getattr(body, "prescription", b"").hex()[:8]:
        known[say("prescription {0}", number)] = say(
            "prescription number {0}", spell_number(number)
        )
    if pledge := getattr(body, "pledge", b""):
        known[say("gift {0}", pledge.hex()[:8])] = _donation(desk, pledge)
    return known


def _donation(desk: Desk, pledge: bytes) -> str:
    entry = desk.find(pledge)
    if entry is None or not (giver := getattr(desk.body(entry), "giver", "")):
        return say("a donation that is not recorded on this computer")
    day = say_as("day", minute_text(entry.envelope.wall)[:10])
    return say("donation from {0}, offered on {1}", giver, day)


def _visit(visit: bytes) -> str:
    return say("visit {0}", visit.hex()[:12])


def _visit_day(desk: Desk, visit: bytes) -> str:
    if (entry := desk.find(visit)) is None:
        return say("a visit that is not recorded on this computer")
    return say("visit recorded on {0}", say_as("day", minute_text(entry.envelope.wall)[:10]))


def things_named(body: Any) -> list[str]:
    """Packs, visits, prescriptions, gifts and items that a transaction names."""
    gtin = getattr(body, "gtin", "")
    serials = getattr(body, "serials", (getattr(body, "serial", ""),))
    packs = _packs_among(getattr(body, "units", ()))
    visits = getattr(body, "encounters", ())
    prescription = getattr(body, "prescription", b"")
    pledge, item = getattr(body, "pledge", b""), getattr(body, "item", "")
    return [
        *(say("pack {0} {1}", gtin, serial) for serial in serials if gtin and serial),
        *(say("pack {0} {1}", pack.gtin, pack.serial) for pack in packs),
        *map(_visit, visits),
        *([say("prescription {0}", prescription.hex()[:8])] if prescription and not gtin else []),
        *([say("gift {0}", pledge.hex()[:8])] if pledge else []),
        *([say("item {0}", item)] if item else []),
        *(f"GTIN {product.gtin}" for product in getattr(body, "products", ())),
    ]
