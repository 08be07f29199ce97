"""Limits of the cold chain, as an authority publishes them: what holds, what warns, who releases.

Rule: no limit stands in the program. ``who.json`` has those of the loggers that the WHO asks for;
they count once an authority has published them, and an excursion keeps the limits of its day.
Temperatures are hundredths of a degree Celsius.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum, StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import Invalid
from p2pmed.functions.json_tables import Fields, shipped_json
from p2pmed.kinds.fields import CodeText
from p2pmed.medical.supply.products import Degrees, hundredths, keeping_of
from p2pmed.sentences import say
from p2pmed.values import Value
from p2pmed.wire.codec import Wire

LIMITS_MAX: Final = 40

Minutes = Annotated[int, msgspec.Meta(ge=0, le=1_000_000)]
Line = Annotated[str, msgspec.Meta(max_length=200)]


class Effect(IntEnum):
    """What becomes of things that were beyond a limit."""

    WARN = 0
    HOLD = 1
    DISCARD = 2


class Phase(StrEnum):
    """Where a limit counts."""

    ANY = "any"
    """Both in storage and in transport."""
    STORE = "store"
    """In storage, such as a refrigerator."""
    SHIPMENT = "shipment"
    """In transport."""


class Releaser(StrEnum):
    """Who ends a hold."""

    PLACE = "place"
    """The place that has the goods, by a person with the qualification ``cold-chain``."""
    AUTHORITY = "authority"
    """An authority, a county or a regulator."""
    NOBODY = "nobody"


class Limit(Wire):
    """One line of the table."""

    code: CodeText
    phase: Phase
    above: bool
    """Beyond is at or above ``degrees``; else at or below."""
    degrees: Degrees
    minutes: Minutes
    in_all: bool
    """All times beyond it count together, and not only one without a break."""
    kinds: Annotated[tuple[CodeText, ...], msgspec.Meta(max_length=8)]
    """How things are kept that it is about (``products``); empty: all."""
    except_kinds: Annotated[tuple[CodeText, ...], msgspec.Meta(max_length=8)]
    effect: Effect
    releaser: Releaser
    evidence: Annotated[tuple[CodeText, ...], msgspec.Meta(max_length=8)]
    """One of these releases what it holds; empty: a reason is enough."""
    do: Line
    """What staff do then."""

    def is_beyond(self, lowest: int, highest: int) -> bool:
        """Whether some of a span's temperatures are."""
        return highest >= self.degrees if self.above else lowest <= self.degrees

    def is_about(self, keeping: tuple[str, ...]) -> bool:
        """Whether it concerns a thing that is kept like that."""
        kept = frozenset(keeping)
        return (not self.kinds or bool(kept & {*self.kinds})) and not kept & {*self.except_kinds}


class Table(Value, kw_only=True):
    """A table that was read from a file."""

    source: str
    limits: tuple[Limit, ...]


FIELDS: Final = {field.name for field in msgspec.structs.fields(Limit)}
NEEDED: Final = {"code", "degrees", "minutes", "above", "effect"}


def who() -> dict[str, Any]:
    """The limits of loggers that the WHO prequalifies."""
    return shipped_json(__package__, "who.json")


def read_limits(table: Mapping[str, Any]) -> Table:
    """The limits in a file; degrees are written as people do. Raises ``Invalid``."""
    source, rows = table.get("source"), table.get("limits")
    if not isinstance(source, str) or not source.strip():
        raise Invalid.of("source", "who made this table, and from what?")
    if not isinstance(rows, list) or not 0 < len(rows) <= LIMITS_MAX:
        raise Invalid.of("limits", "a list of 1 to {0}", LIMITS_MAX)
    found = tuple(_limit(row, number) for number, row in enumerate(rows, 1))
    if len({each.code for each in found}) < len(found):
        raise Invalid.of("limits", "a code is listed twice")
    return Table(source=source, limits=found)


def _limit(row: Any, number: int) -> Limit:
    code = row.get("code") if isinstance(row, Mapping) else None
    where = code[:40] if isinstance(code, str) and code else f"limit {number}"
    if not isinstance(row, Mapping) or NEEDED - set(row) or set(row) - FIELDS:
        raise Invalid(
            say("{0}: it needs {1}", where, ", ".join(sorted(NEEDED))),
            hint=say("it may also have {0}", ", ".join(sorted(FIELDS - NEEDED))),
        )
    effect = {each.name.lower(): each for each in Effect}.get(str(row["effect"]))
    if effect is None:
        raise Invalid(say("{0}: its effect is warn, hold or discard", where))
    usual: dict[str, Any] = {
        "phase": Phase.ANY,
        "in_all": False,
        "kinds": [],
        "except_kinds": [],
        "releaser": Releaser.PLACE,
        "evidence": [],
        "do": "",
    }
    given = {**usual, **row, "effect": int(effect), "degrees": hundredths(str(row["degrees"]))}
    for name in ("kinds", "except_kinds"):
        words = ["-".join(each.lower().split()) for each in Fields(row, FIELDS, where).texts(name)]
        keeping_of(words, where)  # a limit for a kind that no product can have holds nothing
        given[name] = words
    try:
        return msgspec.convert([given[each.name] for each in msgspec.structs.fields(Limit)], Limit)
    except msgspec.ValidationError as error:
        raise Invalid(say("{0}: {1}", where, error)) from None
