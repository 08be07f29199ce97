"""A place's book of formulas, as a transaction type.

Rule: the newest formula of a name counts, at its author's place alone. It names no patient.
Implements ``spec/care.md``, section 11.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.ledger.state import Readable, View
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

INGREDIENTS_MAX: Final = 40
NAME_MAX: Final = 80

Name = Annotated[str, msgspec.Meta(min_length=1, max_length=NAME_MAX)]


class Ingredient(Wire):
    """One part of a formula, with its amount for a day."""

    name: Name
    thousandths: Annotated[int, msgspec.Meta(ge=1, le=1_000_000)]
    """Of a gram, or of a piece."""
    is_counted: bool
    """In pieces, such as dates or slices of ginger."""


class FormulaSet(Wire):
    """``formula.set``: what a name stands for at the author's place."""

    name: Name
    ingredients: Annotated[tuple[Ingredient, ...], msgspec.Meta(max_length=INGREDIENTS_MAX)]
    """None: it is taken out of the book."""


class _Row(NewestWinsRow):
    formula: FormulaSet


_BOOK: Final = Table("formula", _Row, b"Ef")
"""Key: place 00 digest of the name."""


def formulas_of(state: Readable, place: str) -> list[FormulaSet]:
    """The book of a place, by name."""
    rows = (row.formula for _, row in _BOOK.scan(state, f"{place}\0".encode()))
    return sorted((each for each in rows if each.ingredients), key=lambda each: each.name)


def _check(act: Act[FormulaSet], view: View) -> Rejection | None:
    return Rejection.MALFORMED if act.entry.envelope.subject else None


@transaction("formula.set", FormulaSet, _check, ordered=False, roles=CARE_ROLES, since=6)
def _set(act: Act[FormulaSet], view: View) -> None:
    """It names no patient, and holds at its author's place."""
    row = _Row(hlc=act.entry.envelope.hlc, id=act.entry.id, formula=act.body)
    name = labelled_digest("formula", act.body.name.encode())
    put_newest(_BOOK, view, row, f"{act.member.place}\0".encode(), name)


KINDS: Final[tuple[Kind[Any], ...]] = (_set,)
