"""Packs and lots that a code could mean, though the ledger spells them otherwise.

Rule: GS1 tells capitals from small letters, and ``42`` from ``0042``: two spellings may be two
packs. So nothing here is taken for the same. What is alike is named to a person, who compares it
with the print. Alike are two codes that differ in what people and scanners change: letter case,
zeros before a number, hyphens and points, O for 0, I or l for 1, and letters that another
keyboard has in each other's place.

A recall stops the lot that it names. Packs of lots that are alike are not handed out unasked:
whoever typed the lot when the packs came may have typed it otherwise (``recalled_like``).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.drugs.rows import LOT_TABLE, PACK_TABLE
from p2pmed.wire.keyboards import ascii_form, mistyped, retyped

LIKE_MAX: Final = 8
"""Alternatives that a person can compare."""

_MARKS: Final = re.compile(r"[^a-z0-9]+")
_ZEROS: Final = re.compile(r"(?<![0-9])0+(?=[0-9])")


def alike(one: str, other: str) -> bool:
    """Whether two spellings, not the same, could be of one code."""
    return any(_like(one, [other]))


def lots_like(view: Readable, gtin: str, lot: str) -> tuple[str, ...]:
    """Other lots of the product that ``lot`` could mean."""
    known = (key.decode("ascii") for key, _ in LOT_TABLE.scan(view, gtin.encode("ascii")))
    return tuple(_like(lot, known))


def recalled_like(view: Readable, gtin: str, lot: str) -> tuple[str, ...]:
    """Other lots of the product that were recalled, and that ``lot`` could mean."""
    rows = LOT_TABLE.scan(view, gtin.encode("ascii"))
    return tuple(_like(lot, [key.decode("ascii") for key, row in rows if row.recalled]))


def units_like(view: Readable, gtin: str, serial: str) -> tuple[str, ...]:
    """Serials of known packs of the product that ``serial`` could mean; at most ``LIKE_MAX``."""
    start = PACK_TABLE.key(gtin.encode("ascii"))
    known = (key[len(start) :].decode("ascii") for key, _ in view.scan(start))
    return tuple(islice(_like(serial, known), LIKE_MAX))


def _like(text: str, known: Iterable[str]) -> Iterator[str]:
    found: frozenset[str] | None = None
    for each in known:
        if each != text:
            found = found if found is not None else _keyboard_variants(text)
            if each in found or _skeleton(each) in found:
                yield each


def _keyboard_variants(text: str) -> frozenset[str]:
    """What a code becomes by every keyboard that leaves its digits as they are: skeletons, or,
    where a letter became a mark, the whole text.
    """
    plain = ascii_form(text)
    typed = [plain, *(each for tier in retyped(plain) for each in tier), *mistyped(plain)]
    return frozenset(
        _skeleton(each) if _kinds(each) == _kinds(plain) else each
        for each in typed
        if _digits(each) == _digits(plain)
    ) - {""}


def _digits(text: str) -> list[str]:
    return [char if char.isdigit() else "" for char in text]


def _kinds(text: str) -> list[bool]:
    return [char.isalnum() for char in text]


def _skeleton(text: str) -> str:
    """What is left of a code when all that people change is gone."""
    letters = _MARKS.sub("", text.lower().replace("o", "0"))
    return _ZEROS.sub("", letters).replace("i", "1").replace("l", "1")
