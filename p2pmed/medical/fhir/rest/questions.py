"""A search as questions to the index: whole where few fit, page by page where many do.

Rule of this file: text only. Every question begins with rows that are in a fitting order, so that
its time and memory depend on what is given out, and not on how much is there. The order is by one
value and then by id: a page goes on after the last resource of the one before.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from p2pmed.medical.fhir.rest.ranges import Begins
from p2pmed.medical.fhir.rest.search_parser import Condition, Search
from p2pmed.medical.fhir.rest.tables import TABLE_OF, Limit, Part, QueryPartBuilder

_OWN: Final = {"_id": "id", "_lastUpdated": "updated"}
"""Columns of a resource itself."""
_SORTED_BY: Final = {"token": "code", "link": "target"}
"""What is not in the order of its values anywhere."""


class Question:
    """``base`` is the server's own address, up to its last slash; with ``only``, nothing else is
    found, nor makes anything else found. Its methods raise ``InvalidTransaction`` that names a
    parameter whose value cannot be.
    """

    def __init__(
        self, search: Search, begins: Begins, base: str = "", only: Limit | None = None
    ) -> None:
        self._search = search
        self._only = only
        self._builder = QueryPartBuilder(begins, base, only)
        self._seeds = [each for each in search.conditions if each.is_positive]

    def seeds(self) -> list[Part]:
        """What selects a superset of the matches: by the type, and by each condition."""
        query, kind = self._builder, self._search.type
        return [
            query.take(self._of_type()),
            *(query.take(query.found(kind, each)) for each in self._seeds),
        ]

    def _of_type(self) -> str:
        head = self._builder.bound("SELECT n FROM resource WHERE type = ?", self._search.type)
        if self._only is None:
            return head
        whose = (self._only.patient, b"", self._only.directory)
        return head + self._builder.bound(" AND patient IN (?, ?, ?)", *whose)

    def _filters(self, without: Condition | None = None) -> str:
        search, query = self._search, self._builder
        held = [query.standing(search.type, search.conditions, withdrawn=search.withdrawn)]
        held += [
            query.held(search.type, each, one=True)
            for each in search.conditions
            if each is not without
        ]
        return " AND ".join(held)

    # --- all at once --------------------------------------------------------------------------

    def whole(self, seed: int, *, count: bool = False) -> Part:
        """Selects the numbers of all matches in their order, or how many there are, beginning with
        one of ``seeds``.
        """
        query, sort = self._builder, () if count else tuple(enumerate(self._search.sort))
        columns, order = ["count(*)" if count else "r.n"], []
        for at, (parameter, descending) in sort:
            way, number = "DESC" if descending else "ASC", parameter.number
            if parameter.name in _OWN:
                order.append(f"r.{_OWN[parameter.name]} {way}")
                continue
            order.append(f"k{at} {way} NULLS LAST")
            if TABLE_OF[parameter.kind] not in _SORTED_BY:
                rows = f"SELECT {_end(descending)}(low) FROM span WHERE p = ? AND n = r.n"
                columns.append(query.bound(f"({rows}) AS k{at}", number))
            else:
                columns.append(f"(SELECT k FROM sorted WHERE at = {at} AND n = r.n) AS k{at}")
        condition = self._seeds[seed - 1] if seed else None
        found = query.found(self._search.type, condition) if condition else self._of_type()
        sql = (
            f"SELECT {', '.join(columns)} FROM (SELECT DISTINCT n FROM ({found})) AS seed "
            f"CROSS JOIN resource r ON r.n = seed.n WHERE {self._filters(condition)}"
        )
        return query.take(sql if count else f"{sql} ORDER BY {', '.join([*order, 'r.id'])}")

    def sorting(self) -> Iterator[Part]:
        """What must be run before ``whole``: it fills the table ``sorted`` with values by which
        matches are sorted, and whose own rows are not in the order of resources.
        """
        for at, (parameter, descending) in enumerate(self._search.sort):
            table = TABLE_OF[parameter.kind]
            if parameter.name not in _OWN and table in _SORTED_BY:
                value = f"{_end(descending)}({_SORTED_BY[table]})"
                rows = f"SELECT {at}, n, {value} FROM {table} WHERE p = ? GROUP BY n"
                yield "DELETE FROM sorted WHERE at = ?", [at]
                yield f"INSERT INTO sorted {rows}", [parameter.number]

    # --- page by page -------------------------------------------------------------------------

    @property
    def _order(self) -> tuple[str, bool, int] | None:
        """By which column the matches are in order, whether descending, and of which parameter;
        ``None`` if no rows are in that order.
        """
        if not self._search.sort:
            return "id", False, 0
        (parameter, descending), *more = self._search.sort
        column = _OWN.get(parameter.name, "")
        if not column and TABLE_OF[parameter.kind] not in _SORTED_BY:
            column = "low"  # what has not ended goes by its beginning
        return (column, descending, parameter.number) if column and not more else None

    @property
    def has_pages(self) -> bool:
        """Whether matches can be had page by page."""
        return self._order is not None

    def position(self, number: int) -> Part:
        """Selects the value by which a resource is sorted, and its id."""
        assert self._order is not None  # it has pages
        column, descending, parameter = self._order
        if column == "low":
            first = f"SELECT {_end(descending)}(low) FROM span WHERE p = ? AND n = r.n"
            column = self._builder.bound(f"({first})", parameter)
        rows = " UNION ALL ".join(
            f"SELECT n, id, updated FROM {table} WHERE n = ?" for table in ("resource", "former")
        )
        return self._builder.take(
            self._builder.bound(f"SELECT {column}, id FROM ({rows}) AS r", number, number)
        )

    def pages(self, after: tuple[Any, str] | None, count: int) -> Iterator[Part]:
        """Selects the numbers of the first ``count`` matches, or of those ``after`` a position; if
        the first part gives fewer, the next one goes on.
        """
        assert self._order is not None  # it has pages
        column, descending, parameter = self._order
        if column != "low":
            yield self._rows(column, after, descending, count)
            return
        if after is None or after[0] is not None:
            yield self._spans(after, descending, parameter, count)
            after = None
        yield self._rows("id", after, False, count, without=parameter)

    def _rows(
        self,
        column: str,
        after: tuple[Any, str] | None,
        descending: bool,
        count: int,
        without: int = 0,
    ) -> Part:
        query = self._builder
        index = "resource_updated" if column == "updated" else "resource_name"
        held = self._filters()
        if without:
            held += query.bound(" AND NOT EXISTS (SELECT 1 FROM span WHERE p = ? AND n = r.n)",
                                without)  # fmt: skip
        if after and column == "id":
            held += query.bound(f" AND r.id {'<' if descending else '>'} ?", after[1])
        elif after:
            held += self._beyond("r.updated", after, descending)
        order = f"r.{column} {'DESC' if descending else 'ASC'}{', r.id' * (column != 'id')}"
        return query.take(
            f"SELECT r.n FROM resource r INDEXED BY {index} WHERE {held} ORDER BY {order}"
            f"{query.bound(' LIMIT ?', count)}"
        )

    def _spans(
        self, after: tuple[Any, str] | None, descending: bool, parameter: int, count: int
    ) -> Part:
        query = self._builder
        first = f"SELECT {_end(descending)}(low) FROM span WHERE p = s.p AND n = s.n"
        held = query.bound(f"s.p = ? AND s.low = ({first})", parameter)
        held += self._beyond("s.low", after, descending) if after else ""
        held += f" AND {self._filters()}"
        return query.take(
            "SELECT r.n FROM span s INDEXED BY span_low CROSS JOIN resource r ON r.n = s.n "
            f"WHERE {held} ORDER BY s.low {'DESC' if descending else 'ASC'}, r.id"
            f"{query.bound(' LIMIT ?', count)}"
        )

    def _beyond(self, column: str, after: tuple[Any, str], descending: bool) -> str:
        sign = "<" if descending else ">"
        return self._builder.bound(
            f" AND {column} {sign}= ? AND ({column} {sign} ? OR r.id > ?)",
            after[0], *after,
        )  # fmt: skip


def _end(descending: bool) -> str:
    """Of several values of a resource, the one by which it is sorted."""
    return "max" if descending else "min"
