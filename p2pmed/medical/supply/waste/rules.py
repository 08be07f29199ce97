"""Waste as transactions: each bag has a row, and so has each step on its way.

Rule: no step is refused, since the bag is gone. What lacks a signature or a kilogram is worked out
when somebody asks, and stays on a list. Implements ``spec/stock.md``, clauses 12 and 13.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED, Concerns, EntryReach
from p2pmed.kinds.declarations import Family, well_formed
from p2pmed.kinds.entry_ids import EntryId, NamedEntryId, OptionalUndoneEntryId
from p2pmed.kinds.fields import CodeText, Serial, duplicate_fault
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.stockbook import STOCK_KEEPER_ROLES, Signed, who
from p2pmed.wire.codec import Bytes32, Labelled, TimeMs, Wire

# --- what is written of waste: bags that were sealed, handed over, taken and treated ----------

BAGS_MAX: Final = 500

Line = Annotated[str, msgspec.Meta(max_length=160, pattern=r"\A[^\x00-\x1f]*\Z")]
Grams = Annotated[int, msgspec.Meta(ge=1, le=10_000_000)]
SomeGrams = Annotated[int, msgspec.Meta(ge=0, le=10_000_000)]
"""0: it was not weighed."""


class WasteSeal(Wire):
    """``waste.seal``: a bag or box is closed and weighed. The id names it; its number may be on
    another one by mistake.
    """

    number: Serial
    waste: CodeText
    """Its class, of the published table."""
    grams: Grams
    room: Line
    at: TimeMs
    replaces: OptionalUndoneEntryId
    """The bag whose class, weight or number was wrong: nothing is changed after sealing."""

    @property
    def fault(self) -> str:
        """Of what it replaces."""
        return "replaces: neither empty nor 32 bytes" if len(self.replaces) not in (0, 32) else ""


class WasteGive(Wire):
    """``waste.give``: these bags leave; the first signature of a hand-over."""

    bags: Annotated[tuple[NamedEntryId, ...], msgspec.Meta(min_length=1, max_length=BAGS_MAX)]
    to: Annotated[Line, msgspec.Meta(min_length=1)]
    """A place, or a carrier by name or number plate."""
    at: TimeMs

    @property
    def fault(self) -> str:
        """A bag that stands twice."""
        return duplicate_fault("bags", self.bags)


class Weighed(Wire):
    """One bag as it came."""

    bag: NamedEntryId
    grams: SomeGrams


class WasteTake(Labelled):
    """``waste.take``: these bags have come; the second signature, by another person."""

    label = "WasteTake"

    give: EntryId
    bags: Annotated[tuple[Weighed, ...], msgspec.Meta(min_length=1, max_length=BAGS_MAX)]
    grams: SomeGrams
    """Of all of them together, if they were weighed so."""
    at: TimeMs
    signed: Signed
    """Of whoever takes them, where both are at one device."""

    @property
    def fault(self) -> str:
        """A bag that stands twice."""
        return duplicate_fault("bags", [each.bag for each in self.bags])


class WasteSettle(Wire):
    """``waste.settle``: somebody has looked into what a bag lacks, and says what it was."""

    bag: NamedEntryId
    reason: Annotated[Line, msgspec.Meta(min_length=3)]
    at: TimeMs


class WasteTreat(Wire):
    """``waste.treat``: these bags are no longer dangerous."""

    bags: Annotated[tuple[NamedEntryId, ...], msgspec.Meta(min_length=1, max_length=BAGS_MAX)]
    how: CodeText
    """``burnt``, ``steam``, ``buried``."""
    at: TimeMs

    @property
    def fault(self) -> str:
        """A bag that stands twice."""
        return duplicate_fault("bags", self.bags)


# --- the rules --------------------------------------------------------------------------------


class Step(IntEnum):
    """What happened to a bag after it was sealed."""

    GIVEN = 0
    TAKEN = 1
    TREATED = 2
    REPLACED = 3
    """Another bag stands for it, with the right class, weight or number."""
    SETTLED = 4
    """Somebody explained what it lacked."""


class BagRow(Wire):
    """One sealed bag."""

    seal: WasteSeal
    place: Line
    who: Bytes32


class StepRow(Wire):
    """One step of one bag."""

    step: Step
    at: TimeMs
    place: Line
    """Whose device wrote it."""
    who: Bytes32
    """The person who signed, or the device that nobody had signed in to."""
    to: Line
    grams: SomeGrams
    give: Annotated[bytes, msgspec.Meta(max_length=32)]
    """The hand-over that it is part of."""


class GivenRow(Wire):
    """One hand-over, and the weight of all that came of it."""

    give: WasteGive
    place: Line
    who: Bytes32
    taken: SomeGrams
    came: tuple[Bytes32, ...]
    """The bags that were weighed together."""


BAGS: Final = Table("waste_bag", BagRow, b"wb")
"""Key: id of the seal (32)."""
_STEPS: Final = Table("waste_step", StepRow, b"ws")
"""Key: bag (32) + hybrid clock (8) + id of the entry (32)."""
GIVEN: Final = Table("waste_given", GivenRow, b"wg")
"""Key: id of the hand-over (32)."""
_transaction: Final = Family(ordered=False, roles=STOCK_KEEPER_ROLES, since=5)
_OF_BAGS: Final = Concerns(reach=EntryReach.INVOLVED, is_traced=True)


def steps_of(state: Readable, bag: bytes) -> list[StepRow]:
    """What happened to a bag, in the order in which it was written."""
    return [row for _, row in _STEPS.scan(state, bag)]


def _note(act: Act[Any], view: View, bag: bytes, step: Step, **fields: Any) -> None:
    usual: dict[str, Any] = {"to": "", "grams": 0, "give": b""}
    said = {**usual, **fields}
    row = StepRow(step=step, place=act.member.place, who=who(act) or b"", at=act.body.at, **said)
    _STEPS.put(view, row, bag, act.entry.envelope.hlc.to_bytes(8, "big"), act.entry.id)


def _seal_follows(body: WasteSeal, state: Readable) -> Iterator[bytes]:
    yield body.replaces


@_transaction(
    "waste.seal",
    WasteSeal,
    well_formed,
    follows=_seal_follows,
    title="sealing of a waste bag",
    concerns=CONCERNS_INVOLVED,
)
def _seal(act: Act[WasteSeal], view: View) -> None:
    """Two bags with one number are two bags. Nothing of a bag is changed later: a
    new one names it.
    """
    BAGS.put(view, BagRow(seal=act.body, place=act.member.place, who=who(act) or b""), act.entry.id)
    if act.body.replaces:
        _note(act, view, act.body.replaces, Step.REPLACED)


def _addressee(body: WasteGive) -> str:
    return body.to


@_transaction(
    "waste.give",
    WasteGive,
    well_formed,
    concerns=Concerns(reach=EntryReach.INVOLVED, to=_addressee, is_traced=True),
    title="hand-over of waste",
)
def _give(act: Act[WasteGive], view: View) -> None:
    """The first signature of a hand-over."""
    row = GivenRow(give=act.body, place=act.member.place, who=who(act) or b"", taken=0, came=())
    GIVEN.put(view, row, act.entry.id)
    for bag in act.body.bags:
        _note(act, view, bag, Step.GIVEN, to=act.body.to, give=act.entry.id)


def _check_take(act: Act[WasteTake], view: View) -> Checked:
    if who(act) is None:
        return Rejection.SIGNATURE_WRONG
    return well_formed(act, view) or (
        None if GIVEN.get(view, act.body.give) else Rejection.REFERENCE_MISSING
    )


def _take_follows(body: WasteTake, state: Readable) -> Iterator[bytes]:
    yield body.give


@_transaction("waste.take", WasteTake, _check_take, follows=_take_follows, concerns=_OF_BAGS)
def _take(act: Act[WasteTake], view: View) -> None:
    """Refused `signature_wrong`, `reference_missing` without the hand-over. Signed by the person
    who gave, it counts as one signature.
    """
    body = act.body
    row = GIVEN.get(view, body.give)
    assert row is not None  # the check has read it
    came = tuple(each.bag for each in body.bags)
    # Of two that weighed all together, one counts: the same in any order.
    if body.grams and (body.grams, came) > (row.taken, row.came):
        GIVEN.put(view, msgspec.structs.replace(row, taken=body.grams, came=came), body.give)
    for each in body.bags:
        _note(act, view, each.bag, Step.TAKEN, grams=each.grams, give=body.give)


@_transaction(
    "waste.treat",
    WasteTreat,
    well_formed,
    concerns=_OF_BAGS,
)
def _treat(act: Act[WasteTreat], view: View) -> None:
    """Refused only if a bag stands twice in it."""
    for bag in act.body.bags:
        _note(act, view, bag, Step.TREATED, to=act.body.how)


def _settle_follows(body: WasteSettle, state: Readable) -> Iterator[bytes]:
    yield body.bag


@_transaction(
    "waste.settle",
    WasteSettle,
    well_formed,
    follows=_settle_follows,
    concerns=_OF_BAGS,
)
def _settle(act: Act[WasteSettle], view: View) -> None:
    """It closes a bag whatever that lacks; the reason stays beside it."""
    _note(act, view, act.body.bag, Step.SETTLED, to=act.body.reason)


KINDS: Final[tuple[Kind[Any], ...]] = (_seal, _give, _take, _treat, _settle)
