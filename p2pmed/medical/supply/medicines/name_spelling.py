"""Names of medicines and herbs, spelled so that they meet. Pure."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable
from functools import lru_cache
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.tables import Substance

HAN: Final = re.compile(r"[\u3400-\u9fff]")
_NO_WORD: Final = re.compile(r"[\W_]+")
_APART: Final = re.compile(r"(?<=[a-z]{4})(?=\d+ ?(?:mg|mcg|g)\b)|(?<=[a-z])(?=[\u3400-\u9fff])")
"""Where people leave out a space: ``amoxicillin250mg``."""


def lower_unaccented(text: str) -> str:
    """Small letters without accents, and one space between words."""
    letters = unicodedata.normalize("NFKD", text.casefold())
    if not letters.isascii():  # most names are, and have no accent to look for
        letters = "".join([char for char in letters if unicodedata.category(char)[0] != "M"])
    return _NO_WORD.sub(" ", letters).strip()


def herb_key(name: str) -> str:
    """The same for ``Ma Huang``, ``má huáng`` and ``Mahuang``."""
    return lower_unaccented(name).replace(" ", "")


def spaced(text: str) -> str:
    """Normalise a text for name matching, and insert the spaces that people leave out.

    The normalisation is that of ``lower_unaccented``.
    """
    return _APART.sub(" ", lower_unaccented(text))


@lru_cache(maxsize=4_096)
def search_forms(code: str, names: tuple[str, ...]) -> tuple[str, ...]:
    """Return a substance's names as search strings, padded to whole words except in Chinese."""
    plain = map(spaced, (code, *names))
    return tuple(name if HAN.search(name) else f" {name} " for name in plain if name)


def by_spelling(substances: Iterable[Substance]) -> dict[str, list[str]]:
    """Index the codes of substances by each spelling of their names."""
    found: dict[str, list[str]] = {}
    for each in substances:
        for name in search_forms(each.code, each.names):
            found.setdefault(name, []).append(each.code)
    return found
