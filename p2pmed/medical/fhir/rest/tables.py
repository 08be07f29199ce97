"""The index as SQL: its tables, and a search as questions to them.

Rule of this file: text only; the shell has the connection. A resource has a new number ``n``
each time that it is read. Rows of terms name it by that number, and are deleted with it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Any, Final, TypeAlias

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.references import parse_fhir_reference
from p2pmed.medical.fhir.rest.parameters import SYSTEMS, Parameter, resource_types
from p2pmed.medical.fhir.rest.ranges import (
    COMPARISONS,
    POINTS,
    Begins,
    Range,
    amount,
    moment,
    split_prefix,
)
from p2pmed.medical.fhir.rest.search_parser import Condition, Search, unescaped
from p2pmed.medical.fhir.rest.terms import folded
from p2pmed.sentences import say
from p2pmed.values import Redacted

Part: TypeAlias = tuple[str, list[Any]]
"""SQL, and what it is asked with."""

TABLES: Final = {
    "resource": """n INTEGER PRIMARY KEY AUTOINCREMENT, type TEXT, id TEXT, version TEXT,
        updated INT, how INT, marks TEXT, size INT DEFAULT 0, status TEXT, stored INT""",
    "derived": "version TEXT, raw BLOB",
    "name": "name BLOB, target TEXT",
    "looked": "whole INT, lacking INT, beyond INT",
}
"""Each has the columns ``patient`` and ``record`` besides. ``how``: 0 it holds, 1 it was entered in
error, 2 it was deleted; ``name``: what a resource was called where it came from, hashed;
``derived``: resources that no record has; ``looked``:
of whom everything or only the Patient was read; ``status`` and ``stored``: see
``ResourceIndexRow`` in ``exchange/resources/index_table.py``."""
TERMS: Final = {
    "token": "(p INT, code TEXT, n INT, system TEXT, PRIMARY KEY (p, code, n, system))",
    "string": "(p INT, folded TEXT, n INT, written TEXT, PRIMARY KEY (p, folded, n, written))",
    "span": """(p INT, n INT, low NUMERIC, high NUMERIC, code TEXT, unit TEXT,
        PRIMARY KEY (n, p, low, high, code, unit))""",
    "link": "(p INT, target TEXT, n INT, PRIMARY KEY (p, target, n))",
    "led": "(n INT, written TEXT, target TEXT, PRIMARY KEY (n, written))",
}
"""``span``: ranges, and texts too, so that either can be had in order; ``led``: where a reference
leads that is written otherwise than here."""
INDEXES: Final = (
    "resource_patient ON resource (patient, type)",
    "resource_name ON resource (type, id)",
    "resource_updated ON resource (type, updated)",
    "span_low ON span (p, low)",
    "name (name)",
    "derived (version)",
    "looked (patient) WHERE lacking",
    "looked (patient) WHERE beyond",
    *(f"{table} (n)" for table in ("token", "string", "link")),
)

TABLE_OF: Final = {
    "token": "token",
    "uri": "token",
    "string": "string",
    "date": "span",
    "quantity": "span",
    "number": "span",
    "reference": "link",
}
SUBJECT: Final = frozenset({"patient", "subject"})
"""References to the patient in whose record a resource is."""
WITHDRAWN_IF_ASKED: Final = frozenset({"_id", "status", "verification-status"})
"""Searches by these also find what was entered in error."""
LAST: Final = "\U0010ffff"
_ENDS: Final = re.compile(":(?:low|high)")


class Limit(Redacted, kw_only=True):
    """What a program may read that a person allowed to read one patient."""

    patient: bytes
    directory: bytes
    """Where the node keeps what is about nobody, or nothing."""
    types: tuple[str, ...]
    """Those that may be read there."""

    def has(self, patient: bytes, kind: str) -> bool:
        """Whether it covers a resource of this type in the record of ``patient``."""
        return patient in (b"", self.patient) or (patient == self.directory and kind in self.types)


class QueryPartBuilder:
    """Builds one part of a question; ``take`` gives it."""

    def __init__(self, begins: Begins, base: str = "", only: Limit | None = None) -> None:
        self.values: list[Any] = []
        self._begins = begins
        self._base = base
        self._only = only

    def take(self, sql: str) -> Part:
        """``sql`` with the values that it was built with; the next part begins."""
        values, self.values = self.values, []
        return sql, values

    def bound(self, sql: str, *values: Any) -> str:
        """``sql``, with what is put in the place of its question marks."""
        self.values += values
        return sql

    def matching(self, kind: str, conditions: Sequence[Condition]) -> str:
        """What holds of the row ``r`` of each match."""
        held = [self.standing(kind, conditions)]
        held += [self.held(kind, each) for each in conditions]
        return " AND ".join(held)

    def standing(
        self, kind: str, conditions: Iterable[Condition], *, withdrawn: bool = False
    ) -> str:
        """What holds of ``r`` whatever is asked for: its type, and that it may be found."""
        held = self.bound("r.type = ?", kind)
        if only := self._only:
            held += self.bound(" AND (r.patient IN (?, x'')", only.patient)
            held += self.bound(f" OR (r.patient = ?{_marks(' AND r.type', only.types)}))",
                               only.directory, *only.types)  # fmt: skip
        names = {each.parameter.name for each in conditions if not each.of}
        withdrawn = withdrawn or not names.isdisjoint(WITHDRAWN_IF_ASKED)
        return held + (" AND r.how < 2" if withdrawn else " AND NOT r.how")

    def held(self, kind: str, query: Condition, *, one: bool = False) -> str:
        """What one parameter asks of the row ``r``. With ``one`` it is looked up for that row,
        where its table has rows in that order; else all that fit are gathered first.
        """
        if query.then is None and query.parameter.name in SYSTEMS:
            return self._own(query)
        negated = "" if query.is_positive else "NOT "
        table = "" if query.then else _table(query)
        if one and (table == "span" or (table in ("token", "link") and self._has_codes(query))):
            return f"{negated}EXISTS ({self._terms(query, table, ' AND n = r.n')})"
        return f"r.n {negated}IN ({self.found(kind, query)})"

    def _own(self, query: Condition) -> str:
        """What is asked of a resource's id, or of when it was written."""
        if query.parameter.name == "_id":
            ids = [unescaped(value)[-1] for value in query.values]
            return self.bound(_marks("id", ids), *ids)
        return _any(self._updated(each) for each in query.values)

    def found(self, kind: str, asked: Condition) -> str:
        """Selects the numbers that a condition finds; with ``:not`` and ``:missing=true``, those
        that it leaves out.
        """
        parameter, then = asked.parameter, asked.then
        if then is not None and asked.of and kind == "Patient" and parameter.name in SUBJECT:
            head = self.bound("SELECT r.n FROM resource r WHERE r.type = ?", kind)
            inner = self.matching(asked.of, [then])
            return f"{head} AND r.patient IN (SELECT r.patient FROM resource r WHERE {inner})"
        if then is not None and asked.of:
            start = f"{kind}/"
            head = self.bound("SELECT r.n FROM resource r WHERE r.type = ? AND r.id IN (", kind)
            head += self.bound("SELECT substr(target, ?) FROM link ", len(start) + 1)
            head += self.bound("WHERE p = ? AND target >= ? AND target < ?",
                               parameter.number, start, start + LAST)  # fmt: skip
            inner = self.matching(asked.of, [then])
            return f"{head} AND n IN (SELECT r.n FROM resource r WHERE {inner}))"
        if then is not None:
            head = self.bound("SELECT n FROM link WHERE p = ?", parameter.number)
            inner = " UNION ALL ".join(
                f"SELECT r.type || '/' || r.id FROM resource r WHERE {self.matching(to, [held])}"
                for to, held in ((asked.through, then), *asked.others)
            )
            return f"{head} AND target IN ({inner})"
        if parameter.name in SYSTEMS:
            head = self.bound("SELECT n FROM resource WHERE type = ?", kind)
            return f"{head} AND {self._own(asked)}"
        return self._terms(asked, _table(asked))

    def _has_codes(self, query: Condition) -> bool:
        """Whether each value names a code: rows of one are in the order of resources."""
        if _missing(query):
            return False
        return _table(query) == "link" or all(self._code(query, each)[0] for each in query.values)

    def _terms(self, query: Condition, table: str, also: str = "") -> str:
        """Selects rows of terms that fit; ``also`` narrows them."""
        head = self.bound(f"SELECT n FROM {table} WHERE p = ?{also}", query.parameter.number)
        if _missing(query):
            return head
        if table == "link":
            targets = [to for value in query.values for to in self._targets(query.parameter, value)]
            return head + self.bound(_marks(" AND target", targets), *targets)
        if table == "token" and self._has_codes(query):
            codes = [self._code(query, value)[0] for value in query.values]
            head += self.bound(_marks(" AND code", codes), *codes)
        return f"{head} AND {_any(self._value(query, table, value) for value in query.values)}"

    def _value(self, query: Condition, table: str, value: str) -> str:
        if table == "token":
            code, system = self._code(query, value)
            if system is None:
                return self.bound("code = ?", code)
            if not code:
                return self.bound("system = ?", system)
            return self.bound("(code = ? AND system = ?)", code, system)
        if table == "string":
            return self._string(query.modifier, "|".join(unescaped(value)))
        return self._span(query.parameter, value)

    @staticmethod
    def _code(query: Condition, value: str) -> tuple[str, str | None]:
        """Code and system that are asked for: no system if any will do, and no code likewise."""
        system, *codes = [value] if query.parameter.kind == "uri" else unescaped(value)
        return ("|".join(codes), system) if codes else (system, None)

    def _string(self, modifier: str, value: str) -> str:
        if modifier == "exact":
            return self.bound("(folded = ? AND written = ?)", folded(value), value)
        if modifier == "contains":
            return self.bound("instr(folded, ?)", folded(value))
        return self.bound("(folded >= ? AND folded < ?)", folded(value), folded(value) + LAST)

    def _targets(self, parameter: Parameter, value: str) -> list[str]:
        value = "|".join(unescaped(value))
        pointer = parse_fhir_reference(value)
        if pointer is not None:
            base = "" if pointer.base == self._base else pointer.base
            return [f"{base}{pointer.type}/{pointer.id}"]
        if ":" in value:
            return [value]
        return [f"{kind}/{value}" for kind in parameter.targets or resource_types()]

    def _span(self, parameter: Parameter, value: str) -> str:
        number, *unit = unescaped(value)
        prefix, text = split_prefix(number)
        is_date = parameter.kind == "date"
        span = self._moment(text) if is_date else amount(text, prefix)
        held = self._compared(parameter.name, COMPARISONS, prefix, span)
        if not unit or not any(unit):
            return f"({held})"
        system, code = [*unit, ""][:2] if len(unit) > 1 else ["", unit[0]]
        if system:
            return f"({held} AND {self.bound('code = ?', f'{system}|{code}')})"
        return f"({held} AND {self.bound('(unit = ? OR code LIKE ?)', code, f'%|{code}')})"

    def _updated(self, value: str) -> str:
        prefix, text = split_prefix(value)
        return self._compared("_lastUpdated", POINTS, prefix, self._moment(text))

    def _moment(self, text: str) -> Range | None:
        # A plus that nobody escaped arrives as a space.
        return moment(text.replace(" ", "+"), self._begins)

    def _compared(self, name: str, ways: dict[str, str], prefix: str, span: Range | None) -> str:
        if prefix not in ways:
            raise InvalidTransaction(
                say("{0}: the prefix ap is not known here", name), hint="use ge and le"
            )
        if span is None:
            raise InvalidTransaction(
                say("{0}: not a FHIR value", name),
                hint="write 2026-12-23, ge2026-12, or 5.4|http://unitsofmeasure.org|mg",
            )
        ends = {":low": span[0], ":high": span[1]}
        self.values += [ends[name] for name in _ENDS.findall(ways[prefix])]
        return _ENDS.sub("?", ways[prefix])


def _missing(query: Condition) -> bool:
    return query.modifier == "missing"


def _table(query: Condition) -> str:
    return "token" if query.modifier == "identifier" else TABLE_OF[query.parameter.kind]


def _any(alternatives: Iterable[str]) -> str:
    """In groups: SQLite allows an expression a depth of 1,000, and each OR of a row adds one."""
    every = list(alternatives)
    groups = (" OR ".join(every[at : at + 24]) for at in range(0, len(every), 24))
    return f"(({') OR ('.join(groups)}))" if len(every) > 24 else f"({' OR '.join(every)})"


def _marks(name: str, values: Sequence[Any]) -> str:
    return f"{name} IN ({','.join('?' * len(values))})"


def record(search: Search, patient: bytes | None, kinds: Sequence[str], begins: Begins) -> Part:
    """Selects the numbers of everything in the record of ``patient``, or of anybody, the Patient
    first: of the types ``kinds``, or of all, as far as the conditions of ``search`` allow it.
    """
    query = QueryPartBuilder(begins)
    held = ["NOT r.how"]
    if patient is not None:
        held.append(query.bound("r.patient = ?", patient))
    if kinds:
        held.append(query.bound(_marks("r.type", kinds), *kinds))
    held += [query.held(search.type, each) for each in search.conditions]
    order = "r.id" if len(kinds) == 1 else "r.type != 'Patient', r.type, r.id"
    return query.take(f"SELECT r.n FROM resource r WHERE {' AND '.join(held)} ORDER BY {order}")
