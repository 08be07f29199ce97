"""What a place has adopted: parts of the starter set, and a country.

Rule: the choice of a country is a part of ``starter.adopt``, so it reaches every laptop and backup
of the place, and a program that does not know the country goes on with the general set.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Annotated, Final

import msgspec

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.fields import CodeText
from p2pmed.kinds.tables import NewestWinsRow, Table
from p2pmed.ledger.state import Readable
from p2pmed.medical.countries.folders import GENERAL_COUNTRY, Country, countries
from p2pmed.mesh.colleagues import facility_places
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.hashing import labelled_digest

COUNTRY: Final = "country"


class Adopted(Wire):
    """One part of the starter set."""

    part: CodeText
    content: Bytes32
    """Digest of the part as its author's program had it."""
    confirmed_by: Annotated[str, msgspec.Meta(max_length=160)]


class AdoptedRow(NewestWinsRow):
    """The newest word of a place on a part."""

    adopted: Adopted


ADOPTED: Final = Table("starter_part", AdoptedRow, b"mz")
"""Key: place 00 part."""


def adopted(state: Readable, place: str, part: str) -> Adopted | None:
    """What a place last said of a part of the starter set."""
    row = ADOPTED.get(state, f"{place}\0{part}".encode())
    if row is None:  # the rules of a laptop that has joined the clinic must not vanish
        brought = (f"{at}\0{part}".encode() for at in facility_places(state, place)[1:])
        row = next(filter(None, (ADOPTED.get(state, key) for key in brought)), None)
    return row.adopted if row else None


@lru_cache(maxsize=64)
def choice_of(code: str) -> Adopted:
    """The part by which a place chooses a country."""
    return Adopted(COUNTRY, labelled_digest("starter", code.encode()), "")


def country_of(desk: Desk) -> Country:
    """That of this device's place."""
    return country_at(desk.state(), own_place(desk))


def country_at(state: Readable, place: str) -> Country:
    """The country that a place has chosen, or else the general set."""
    said = adopted(state, place, COUNTRY)
    chosen = (code for code in countries() if said and choice_of(code) == said)
    return countries()[next(chosen, GENERAL_COUNTRY)]
