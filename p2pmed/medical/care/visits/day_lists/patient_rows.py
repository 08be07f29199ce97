"""Asks a view about many patients in one query: a list must not ask once for each of its rows."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import batched
from typing import Final

from p2pmed.functions.views import Row, View, Views

ASKED_AT_ONCE: Final = 256


def rows_about(
    views: Views, view: View, sql: str, patients: Iterable[bytes | str]
) -> Iterator[Row]:
    """Yield the rows of a ``SELECT`` that has ``IN ({})`` for the patients, or for names."""
    for some in batched(patients, ASKED_AT_ONCE, strict=False):
        yield from views.query(view, sql.format(", ".join("?" * len(some))), some)
