"""What belongs to a value set: its definition as one SQL query over the library.

Rule: a query gives rows of system, code, place and the name that the value set itself gives. Parts
that are included are joined, what a part says must all hold, and what is excluded is left out. A
part that cannot be worked out makes the whole unknown: it is refused by name, never left out.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

import msgspec

from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.desk import Rows
from p2pmed.medical.care.terminology.resources import Compose, Filter, Include, Resource, ValueSet
from p2pmed.medical.care.terminology.rows import TerminologyRow
from p2pmed.medical.care.terminology.work_loader import loaded_terminologies
from p2pmed.sentences import say, say_code
from p2pmed.values import Value

DEPTH_MAX: Final = 16
"""Value sets within value sets."""
PARTS_MAX: Final = 2_000
"""Inclusions and exclusions of a value set, with those of all sets within it."""
JOINED_MAX: Final = 200
"""SQLite joins at most 500 queries at once."""
_SUBTREE: Final = (
    "WITH RECURSIVE tree (id) AS (SELECT id FROM concept WHERE work = ? AND code = ?"
    " UNION SELECT child FROM below JOIN tree ON parent = tree.id) SELECT id FROM tree"
)
_CHILDREN: Final = (
    "SELECT child FROM below JOIN concept ON concept.id = parent WHERE work = ? AND code = ?"
)
_ABOVE: Final = (
    "WITH RECURSIVE tree (id) AS (SELECT id FROM concept WHERE work = ? AND code = ?"
    " UNION SELECT parent FROM below JOIN tree ON child = tree.id) SELECT id FROM tree"
)
HIERARCHY: Final[Mapping[str, str]] = {
    "is-a": f"concept.id IN ({_SUBTREE})",
    "descendent-of": f"concept.id IN ({_SUBTREE}) AND concept.code != ?",
    "is-not-a": f"concept.id NOT IN ({_SUBTREE})",
    "generalizes": f"concept.id IN ({_ABOVE})",
    "child-of": f"concept.id IN ({_CHILDREN})",
}
"""Filters over what lies below what; each takes the work and the code, and then the code again."""


class Query(Value):
    """A part of SQL, with its values in order."""

    text: str
    values: tuple[Any, ...] = ()


def find_work(rows: Rows, type_: str, name: str) -> TerminologyRow:
    """A work by its canonical address (``url|version``, or the newest), title, name or id.

    Raises ``NotFound`` unless it is one.
    """
    url, _, version = name.strip().partition("|")
    found = list(
        loaded_terminologies(rows, "type = ? AND url = ? AND version = ?", (type_, url, version))
    )
    if not version:
        found = list(loaded_terminologies(rows, "type = ? AND url = ? AND newest", (type_, url)))
        found = found or list(
            loaded_terminologies(
                rows,
                "type = ? AND newest AND adds_to = '' AND (title = ? COLLATE NOCASE"
                " OR name = ? COLLATE NOCASE OR url LIKE '%/' || ?)",
                (type_, url, url, url.replace("%", "").replace("_", "")),
            )
        )
    if len(found) != 1:
        what = {"CodeSystem": "code system", "ValueSet": "value set"}.get(type_, type_)
        raise NotFound(
            say("{0} {1}s are called {2}", len(found), say_code(what), name[:200])
            if found
            else say("no {0} is called {1}", say_code(what), name[:200]),
            hint="`p2pmed codes list` shows what is loaded, with its address",
        )
    return found[0]


def given_set(resource: Resource, raw: bytes) -> TerminologyRow:
    """A value set that is in no library, as if it were."""
    return TerminologyRow(
        id=0,
        type="ValueSet",
        url=resource.url or f"#{resource.id}",
        version=resource.version,
        name=resource.name,
        title=resource.title,
        content="",
        adds_to="",
        package="",
        loaded=0,
        concepts=0,
        newest=1,
        body=raw.decode(),
    )


def system_of(rows: Rows, url: str, version: str = "") -> TerminologyRow | None:
    """A code system by its url, if its concepts are here."""
    where = "type = 'CodeSystem' AND adds_to = '' AND content != 'not-present' AND url = ? AND "
    where += "version = ?" if version else "newest"
    return next(loaded_terminologies(rows, where, (url, version) if version else (url,)), None)


def members(rows: Rows, work: TerminologyRow, *, only: Iterable[str] | None = None) -> Query:
    """The members of a value set, or of a whole code system; of them ``only`` certain codes.

    Raises ``Invalid`` that names what it needs and cannot have.
    """
    codes = None if only is None else json.dumps(list(only))
    if work.type == "CodeSystem":
        return _system(rows, work, (), codes)
    return _Definition(rows, codes).whole(work)


class _Definition:
    """Works out one value set and those that it is made of.

    Each part is a named table of one ``WITH``: SQLite's parser takes only a few queries within
    each other.
    """

    def __init__(self, rows: Rows, codes: str | None) -> None:
        self._rows = rows
        self._codes = codes
        self._tables: list[Query] = []

    def whole(self, work: TerminologyRow) -> Query:
        last = self._table(self.of(work, ()))
        tables = ", ".join(f"part{at} AS ({each.text})" for at, each in enumerate(self._tables))
        values = tuple(value for each in self._tables for value in each.values)
        return Query(f"WITH {tables} SELECT * FROM {last}", values)

    def _table(self, query: Query) -> str:
        """The name by which later parts read a query."""
        if len(self._tables) >= PARTS_MAX:
            raise Invalid(say("the value set has more than {0} parts", PARTS_MAX))
        self._tables.append(query)
        return f"part{len(self._tables) - 1}"

    def _joined(self, parts: Sequence[Include], within: tuple[str, ...]) -> str:
        """The table of all members of some parts, in their order."""
        each = [
            f"SELECT system, code, place + {number << 48} AS place, display"
            f" FROM {self._table(self._part(part, within))}"
            for number, part in enumerate(parts)
        ]
        tables = [
            self._table(Query(" UNION ALL ".join(each[at : at + JOINED_MAX])))
            for at in range(0, len(each), JOINED_MAX)
        ]
        joined = " UNION ALL ".join(f"SELECT * FROM {name}" for name in tables)
        return self._table(Query(joined)) if tables[1:] else tables[0]

    def of(self, work: TerminologyRow, within: tuple[str, ...]) -> Query:
        if work.url in within or len(within) > DEPTH_MAX:
            raise Invalid(say("the value set {0} is defined by itself", work.called))
        found = msgspec.json.decode(work.body, type=ValueSet)
        if found.compose is None:
            return self._listed(found)
        return self._composed(found.compose, (*within, work.url))

    def _listed(self, found: ValueSet) -> Query:
        """Of a value set that came as a list only."""
        rows = [
            (each.system, each.code, each.display)
            for each in found.listed()
            if each.code and not each.abstract
        ]
        return self._enumerated(json.dumps(rows))

    def _composed(self, compose: Compose, within: tuple[str, ...]) -> Query:
        if not compose.include:
            return self._enumerated("[]")
        text = f"SELECT * FROM {self._joined(compose.include, within)} AS every WHERE 1"
        if compose.exclude:
            excluded = self._joined(compose.exclude, within)
            text += f" AND (system, code) NOT IN (SELECT system, code FROM {excluded})"
        if compose.inactive is False:
            text += (
                " AND NOT EXISTS (SELECT 1 FROM concept JOIN work ON work.id = concept.work"
                " WHERE url = system AND newest AND concept.code = every.code AND inactive)"
            )
        return Query(text)

    def _part(self, part: Include, within: tuple[str, ...]) -> Query:
        """An inclusion: its system's concepts that are in every value set that it names."""
        found = [self._of_system(part)] if part.system else []
        found += [self.of(find_work(self._rows, "ValueSet", it), within) for it in part.value_set]
        if not found:
            raise Invalid("a part of the value set names neither a system nor a value set")
        if len(found) == 1:
            return found[0]
        first, *others = map(self._table, found)
        inside = (f"(system, code) IN (SELECT system, code FROM {name})" for name in others)
        return Query(f"SELECT * FROM {first} WHERE {' AND '.join(inside)}")

    def _of_system(self, part: Include) -> Query:
        work = system_of(self._rows, part.system, part.version)
        if part.concept:
            rows = [(part.system, each.code, each.display) for each in part.concept]
            listed = self._enumerated(json.dumps(rows))
            if work is None or work.content != "complete":
                return listed
            return Query(  # a code that its system does not have is none
                f"SELECT * FROM ({listed.text}) AS listed WHERE EXISTS"
                " (SELECT 1 FROM concept WHERE work = ? AND concept.code = listed.code)",
                (*listed.values, work.id),
            )
        if work is None:
            version = f" in version {part.version}" if part.version else ""
            raise NotFound(
                say(
                    "the value set needs the code system {0}{1}, which is not loaded",
                    part.system,
                    version,
                ),
                hint="load its package: `p2pmed codes load`",
            )
        return _system(self._rows, work, part.filter, self._codes)

    def _enumerated(self, rows: str) -> Query:
        """Rows of system, code and display, given as JSON."""
        text = (
            "SELECT json_extract(value, '$[0]') AS system, json_extract(value, '$[1]') AS code,"
            " key AS place, nullif(json_extract(value, '$[2]'), '') AS display FROM json_each(?)"
        )
        if self._codes is None:
            return Query(text, (rows,))
        return Query(
            f"{text} WHERE json_extract(value, '$[1]') IN (SELECT value FROM json_each(?))",
            (rows, self._codes),
        )


def _system(
    rows: Rows, work: TerminologyRow, filters: Sequence[Filter], codes: str | None
) -> Query:
    """Concepts of a code system that pass all filters."""
    # A "+" keeps SQLite from reading the whole system where a filter gives the few that pass.
    plus = "+" if filters and codes is None else ""
    text = (
        f"SELECT ? AS system, code, id AS place, NULL AS display FROM concept WHERE {plus}work = ?"
    )
    values: list[Any] = [work.url, work.id]
    if codes is not None:
        text += " AND code IN (SELECT value FROM json_each(?))"
        values.append(codes)
    for each in filters:
        passes = _passes(work, each)
        text += f" AND {passes.text}"
        values += passes.values
    return Query(text, tuple(values))


def _passes(work: TerminologyRow, each: Filter) -> Query:
    """One filter. Raises ``Invalid`` that names one which is not understood."""
    by_code = each.property in ("concept", "code")
    several = json.dumps([value.strip() for value in each.value.split(",")])
    if each.op in HIERARCHY and by_code:
        text = HIERARCHY[each.op]
        return Query(text, (work.id, each.value, each.value)[: text.count("?")])
    if each.op in ("=", "in", "not-in") and by_code:
        no = "NOT " if each.op == "not-in" else ""
        given = json.dumps([each.value]) if each.op == "=" else several
        return Query(f"code {no}IN (SELECT value FROM json_each(?))", (given,))
    having = "concept.id {}IN (SELECT concept FROM property WHERE work = ? AND name = ?{})"
    if each.op == "exists":
        no = "" if each.value == "true" else "NOT "
        return Query(having.format(no, ""), (work.id, each.property))
    if each.op in ("=", "in", "not-in"):
        no = "NOT " if each.op == "not-in" else ""
        given = json.dumps([each.value]) if each.op == "=" else several
        among = " AND value IN (SELECT value FROM json_each(?))"
        return Query(having.format(no, among), (work.id, each.property, given))
    raise Invalid(
        say(
            "the value set asks for concepts of {0} with {1} {2} {3}, which this program "
            "cannot work out",
            work.called,
            each.property,
            each.op,
            each.value[:80],
        )
    )
