"""Names for codes that came without words, such as a laboratory's bare LOINC codes.

Rule: the words that an author chose for a concept stay. Only a code without any words gets the name
that its code system gives it, and the name says so.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from p2pmed.functions.desk import Rows
from p2pmed.medical.fhir.display.codes import codings_of, concept_text
from p2pmed.medical.fhir.display.parts import plain


def bare_codings(members: Any) -> Iterator[dict[str, Any]]:
    """Codings within a resource of which neither their author nor this program has words."""
    waiting = [members]
    while waiting:
        one = waiting.pop()
        if isinstance(one, dict):
            if "coding" in one and not plain(one.get("text")):
                words = concept_text(one)
                yield from (each for each in codings_of(one) if _is_bare(each, words))
            waiting += one.values()
        elif isinstance(one, list):
            waiting += one


def _is_bare(coding: dict[str, Any], words: str) -> bool:
    code = plain(coding.get("code"))
    return bool(code and plain(coding.get("system"))) and words.startswith(code)


def name_codings(rows: Rows, codings: Iterable[dict[str, Any]]) -> None:
    """Give them the names of their code systems, where these are loaded."""
    for coding in codings:
        row = rows.execute(
            "SELECT display, coalesce(nullif(title, ''), name) FROM work"
            " CROSS JOIN concept ON concept.work = work.id"
            " WHERE type = 'CodeSystem' AND url = ? AND newest AND code = ? AND display != ''",
            (plain(coding["system"]), plain(coding["code"])),
        ).fetchone()
        if row is not None:
            coding["display"] = f"{row[0]} ({row[1]}’s name for {plain(coding['code'])})"
