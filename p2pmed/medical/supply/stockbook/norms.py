"""Numbers and classes that a country decides: published by an authority, with a start value each.

Rule: what an authority has published counts, by name; of waste classes, all of its own and none of
the start values. Until then the start values of ``norms.json`` do, so that nobody waits for a
table, and answers say that nobody has confirmed them.
"""

from __future__ import annotations

from collections.abc import Mapping
from difflib import get_close_matches
from functools import cache
from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import Invalid
from p2pmed.functions.json_tables import Fields, shipped_json
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.fields import CodeText, duplicate_fault
from p2pmed.kinds.published_tables import PublishedTable
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.kinds.tables import NewestWinsRow, put_newest
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.sentences import say
from p2pmed.wire.codec import NonNegativeInt, Wire

NORMS_MAX: Final = 200
CLASSES: Final = "waste.class."
"""Beginnings of names that stand for one list: who publishes one line, publishes all."""
OPEN_LISTS: Final = (CLASSES, "device.months.", "quality.target.")
"""Beginnings of names to which an authority may add its own."""

Line = Annotated[str, msgspec.Meta(max_length=160)]


class Norm(Wire):
    """One line."""

    name: CodeText
    value: NonNegativeInt
    text: Line = ""


class StockNorms(Wire):
    """``stock.norms``: these count from now on; a line without value and text is withdrawn."""

    norms: Annotated[tuple[Norm, ...], msgspec.Meta(min_length=1, max_length=NORMS_MAX)]
    source: Line

    @property
    def fault(self) -> str:
        """A name that stands twice."""
        return duplicate_fault("norms", [each.name for each in self.norms])


class _Row(NewestWinsRow):
    norm: Norm


_NORMS: Final = PublishedTable("stock_norm", _Row, b"ko")
"""Key: the norm's name."""


@cache
def _start() -> Mapping[str, Norm]:
    return {each.name: each for each in read_norms(shipped_json(__package__, "norms.json")).norms}


def stock_norm_value(state: Readable, name: str) -> int:
    """A number; 0 if there is none."""
    row = _NORMS.get(state, name.encode())
    known = row.norm if row else _start().get(name)
    return known.value if known else 0


def is_published(state: Readable, name: str) -> bool:
    """Whether an authority has set this norm; else it is a start value."""
    return _NORMS.get(state, name.encode()) is not None


def norms_under(state: Readable, start: str) -> tuple[dict[str, Norm], bool]:
    """A list by what follows ``start`` in its names, and whether an authority published it."""
    rows = {key.decode(): row.norm for key, row in _NORMS.scan(state)}
    own = any(name.startswith(CLASSES) for name in rows)
    first = {n: each for n, each in _start().items() if not (own and n.startswith(CLASSES))}
    whole, published = {**first, **rows}, any(name.startswith(start) for name in rows)
    found = {
        name.removeprefix(start): each
        for name, each in sorted(whole.items())
        if name.startswith(start) and (each.value or each.text)
    }
    return found, published


def read_norms(table: Any) -> StockNorms:
    """The norms of a file. Raises ``Invalid``."""
    rows = table.get("norms") if isinstance(table, Mapping) else None
    if not rows or not isinstance(rows, list) or not isinstance(table.get("source"), str):
        raise Invalid.of("norms", "a file with its source, and a list of norms")
    try:
        return msgspec.convert([tuple(map(_norm, rows)), table["source"]], StockNorms)
    except msgspec.ValidationError as error:
        raise Invalid.of(
            "norms", "{0}", error, hint="each has a name, a value and a text"
        ) from None


def known_names(body: StockNorms) -> StockNorms:
    """Raises ``Invalid`` for a name that nothing asks for, and so would never count."""
    for each in body.norms:
        if each.name not in _start() and not each.name.startswith(OPEN_LISTS):
            near = get_close_matches(each.name, _start(), cutoff=0)
            hint = say("it may have {0}", ", ".join(near))
            raise Invalid(say("{0}: nothing is called {1}", each.name, repr(each.name)), hint=hint)
    return body


def _norm(row: Any) -> Norm:
    name = Fields(row, Norm.__struct_fields__, "norms").text("name")
    given = Fields(row, Norm.__struct_fields__, name or "norms")
    try:
        msgspec.convert(name, CodeText)
    except msgspec.ValidationError:
        raise Invalid(say("{0}: nothing is called {1}", name[:64], repr(name[:64]))) from None
    return msgspec.convert([name, given.number("value"), given.text("text")], Norm)


def _check(act: Act[StockNorms], view: View) -> Checked:
    return Rejection.MALFORMED if act.body.fault else None


@transaction(
    "stock.norms",
    StockNorms,
    _check,
    ordered=False,
    roles=OVERSEER_ROLES,
    since=5,
    traits=(EffectOnReads.ADDS,),
)
def _norms(act: Act[StockNorms], view: View) -> None:
    """Refused if a name stands twice in it; of each name, the newest line counts."""
    hlc, entry_id = act.entry.envelope.hlc, act.entry.id
    for each in act.body.norms:
        put_newest(_NORMS, view, _Row(hlc=hlc, id=entry_id, norm=each), each.name.encode())


KINDS: Final[tuple[Kind[Any], ...]] = (_norms,)
