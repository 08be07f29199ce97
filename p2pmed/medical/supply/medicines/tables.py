"""What an authority publishes of medicines: names, doses, and what they do not go with.

Rule: a program that ships such a table would speak with an authority that it does not have. So the
tables are data in the ledger, by whoever answers for them, and each row says where it is from and
who has confirmed it. Of a medicine, the newest row counts. Money and clocks are not here.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from enum import IntEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.fields import CodeText
from p2pmed.kinds.published_tables import PublishedTable
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.kinds.tables import NewestWinsRow, put_newest
from p2pmed.ledger.state import Readable, View
from p2pmed.wire.codec import Wire

SUBSTANCES_MAX: Final = 200
"""In one transaction."""

Line = Annotated[str, msgspec.Meta(max_length=160)]
Word = Annotated[str, msgspec.Meta(min_length=2, max_length=80)]
Micrograms = Annotated[int, msgspec.Meta(ge=0, le=2**48)]
Grams = Annotated[int, msgspec.Meta(ge=0, le=500_000)]
Months = Annotated[int, msgspec.Meta(ge=0, le=1_800)]


class FindingLevel(IntEnum):
    """What a finding asks of whoever prescribes."""

    NOTE = 0
    """Nothing: it is a line that interrupts nobody."""
    ASK = 1
    """A reason."""
    STOP = 2
    """A second person who agrees."""


class Related(Wire):
    """Who reacted to that, may react to this."""

    to: CodeText
    level: FindingLevel


class Together(Wire):
    """What it does with another medicine, or with one of a group."""

    other: CodeText
    level: FindingLevel
    effect: Line
    instead: Line


class Dose(Wire):
    """The most and least of a day, for whoever is in these ranges; 0 says nothing."""

    grams_from: Grams
    grams_to: Grams
    """Of the patient; 0: any."""
    months_from: Months
    months_to: Months
    least_kg_day: Micrograms
    most_kg_day: Micrograms
    most_day: Micrograms


class Unborn(Wire):
    """What it can do to an unborn child."""

    weeks_from: Annotated[int, msgspec.Meta(ge=0, le=45)]
    level: FindingLevel
    instead: Line


class Kidneys(Wire):
    """What it needs of the kidneys."""

    under: Annotated[int, msgspec.Meta(ge=1, le=200)]
    """Of the filtration rate, ml a minute."""
    level: FindingLevel
    what: Line


class Substance(Wire):
    """One substance, or a group of them."""

    code: CodeText
    names: Annotated[tuple[Word, ...], msgspec.Meta(min_length=1, max_length=40)]
    """How people and other programs write it: words in any language, codes."""
    groups: Annotated[tuple[CodeText, ...], msgspec.Meta(max_length=10)]
    related: Annotated[tuple[Related, ...], msgspec.Meta(max_length=20)]
    together: Annotated[tuple[Together, ...], msgspec.Meta(max_length=60)]
    doses: Annotated[tuple[Dose, ...], msgspec.Meta(max_length=20)]
    unborn: Annotated[tuple[Unborn, ...], msgspec.Meta(max_length=5)]
    kidneys: Annotated[tuple[Kidneys, ...], msgspec.Meta(max_length=5)]
    source: Line
    confirmed_by: Line
    """A pharmacist or body that answers for the row; empty if nobody does."""


class MedicineFacts(Wire):
    """``medicine.facts``: these rows hold from now on."""

    substances: Annotated[
        tuple[Substance, ...], msgspec.Meta(min_length=1, max_length=SUBSTANCES_MAX)
    ]


class _Row(NewestWinsRow):
    substance: Substance


SUBSTANCES: Final = PublishedTable("substance", _Row, b"sb")
"""Key: code of the substance."""


def substances(view: Readable) -> Mapping[str, Substance]:
    """All that is published, by code."""
    return dict(_each(view))


def _each(view: Readable) -> Iterator[tuple[str, Substance]]:
    for _, row in SUBSTANCES.scan(view):
        yield row.substance.code, row.substance


def _check(act: Act[MedicineFacts], view: View) -> Rejection | None:
    codes = [each.code for each in act.body.substances]
    sound = not act.entry.envelope.subject and len(set(codes)) == len(codes)
    return None if sound else Rejection.MALFORMED


@transaction("medicine.facts", MedicineFacts, _check, ordered=False, roles=OVERSEER_ROLES, since=5)
def _facts(act: Act[MedicineFacts], view: View) -> None:
    """Refused if a substance stands twice in it; it names no patient."""
    entry = act.entry
    for each in act.body.substances:
        row = _Row(hlc=entry.envelope.hlc, id=entry.id, substance=each)
        put_newest(SUBSTANCES, view, row, each.code.encode("ascii"))


KINDS: Final[tuple[Kind[Any], ...]] = (_facts,)
