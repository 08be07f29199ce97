"""What each resource type is searched by: the table ``search.txt``, read.

Rule of this file: a parameter that is not here is found nowhere: not in the index, not in the
CapabilityStatement, and not by the client.
"""

from __future__ import annotations

from functools import cache
from importlib.resources import files
from typing import Final

from p2pmed.values import Value

RESULT: Final = {
    "_count": "how many matches a page has, at most 200",
    "_sort": "a search parameter, with a minus for descending; several with commas",
    "_include": "also what matches refer to: Observation:encounter",
    "_revinclude": "also what refers to matches: Provenance:target",
    "_elements": "only these elements, and those that must be there",
    "_summary": "count: only how many there are; data: without the narrative; text: only it",
    "_total": "accurate: the number of matches, also of very many, which are counted then",
    "_format": "json",
    "_pretty": "taken, and ignored",
}
"""Parameters that say how the answer looks and not what is found."""


class Parameter(Value, kw_only=True):
    """One way to search a type."""

    name: str
    kind: str
    """``token``, ``string``, ``date``, ``reference``, ``quantity``, ``number`` or ``uri``."""
    paths: tuple[str, ...]
    """Where its values stand in the JSON, steps joined by a point."""
    targets: tuple[str, ...] = ()
    """What a reference may lead to; empty: anything."""
    number: int
    """Its name in an index."""


_COMMON: Final = (
    ("_id", "token", "id"),
    ("_lastUpdated", "date", "meta.lastUpdated"),
    ("_tag", "token", "meta.tag"),
    ("_security", "token", "meta.security"),
    ("_profile", "uri", "meta.profile"),
    ("_source", "uri", "meta.source"),
)
SYSTEMS: Final = frozenset({"_id", "_lastUpdated"})
"""Parameters whose values the server gives."""


@cache
def table_text() -> str:
    """``search.txt``: an index that was made by another one is not asked."""
    return files("p2pmed.medical.fhir.rest").joinpath("search.txt").read_text("utf-8")


@cache
def _table() -> dict[str, dict[str, Parameter]]:
    table: dict[str, dict[str, Parameter]] = {}
    own: dict[str, Parameter] = {}
    for number, line in enumerate(table_text().splitlines(), 1):
        if line.startswith("#"):
            continue
        if not line.startswith(" "):
            own = table[line] = {
                name: Parameter(name=name, kind=kind, paths=(path,), number=-at)
                for at, (name, kind, path) in enumerate(_COMMON, 1)
            }
            continue
        name, reported, *paths = line.split()
        kind, _, targets = reported.partition(">")
        own[name] = Parameter(
            name=name,
            kind=kind,
            paths=tuple(paths),
            targets=tuple(filter(None, targets.split(","))),
            number=number,
        )
    return table


def resource_types() -> tuple[str, ...]:
    """Resource types that are kept here, by name."""
    return tuple(_table())


def parameters(kind: str) -> dict[str, Parameter]:
    """What a resource type is searched by; empty for a type that is not kept."""
    return _table().get(kind, {})


def by_element(kind: str, name: str) -> Parameter | None:
    """The parameter ``name``, or the reference that stands in the element of that name: some
    clients ask to include ``Patient:generalPractitioner``.
    """
    known = parameters(kind)
    return known.get(name) or next(
        (each for each in known.values() if each.kind == "reference" and name in each.paths), None
    )
