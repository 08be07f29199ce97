"""The tables of the FHIR index, as ``medical/fhir/rest/tables.py`` lays them out.

They are among the node's views, which encrypts them and deletes their rows.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from hashlib import blake2b
from math import prod
from types import MappingProxyType
from typing import Any, Final, TypeAlias
from weakref import WeakKeyDictionary

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.medical.exchange.resources.record import Held, ResourceState
from p2pmed.medical.fhir.rest.parameters import parameters
from p2pmed.medical.fhir.rest.questions import Question
from p2pmed.medical.fhir.rest.ranges import Begins
from p2pmed.medical.fhir.rest.served_resources import CHOSEN
from p2pmed.medical.fhir.rest.tables import TABLES, Part
from p2pmed.medical.fhir.rest.terms import Terms, add_terms, terms
from p2pmed.medical.fhir.statuses import ELEMENTS, members_with
from p2pmed.values import Redacted

ADDED: Final = (
    "INSERT INTO resource (type, id, patient, record, version, updated, how, marks, size, status, "
    "stored) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?6)"
)
MANY: Final = 5_000
"""Matches that are found and sorted together; of more, a page at a time is found."""
COUNTED_MAX: Final = 200_000
"""Rows that are counted to choose where a search begins."""
A_PAGE: Final = 50
VALUES_AT_ONCE: Final = 1_000
FORMER_MAX: Final = 100_000
"""Numbers of deleted resources by which pages that were found go on."""
KEPT: Final = b"\0"
"""The ``record`` of rows that stay when a record is amended."""
Position: TypeAlias = tuple[int, str, str]
"""In the feed: a moment, an id and a type."""

_TAG: Final = parameters("Patient")["_tag"].number
_IS_CHOSEN: Final = f"p = {_TAG} AND substr(system, 1, {len(CHOSEN)}) = '{CHOSEN}'"
"""Of a token: it is a tag that holds an id which a client chose."""
CHOSEN_INDEX: Final = f"token_chosen ON token (n) WHERE {_IS_CHOSEN}"


class ResourceIndexRow(Redacted, kw_only=True):
    """Where a resource of the index is kept."""

    type: str
    id: str
    patient: bytes
    record: bytes
    """The transaction that has what it says."""
    version: str
    updated_ms: int
    how: ResourceState
    marks: tuple[str, ...]
    size: int = 0
    """In bytes; of a Patient, without its long parts."""
    status: str | None = None
    """The chart's status in place of its own: empty while that holds, ``None`` if it must."""
    stored_ms: int = 0
    """``updated_ms`` of the stored version, whatever the chart has made of it since."""


class IndexTable:
    """Resources by their values, in a database that has the tables."""

    def __init__(self, begins: Begins, sql: sqlite3.Connection) -> None:
        self._begins = begins
        self.sql = sql
        self._positions: WeakKeyDictionary[Question, dict[int, Any]] = WeakKeyDictionary()
        """Where the last pages of a search ended: those resources may be gone by the next page."""
        for statement in (
            "TABLE former (n INTEGER PRIMARY KEY, type TEXT, id TEXT, updated INT)",
            "TABLE sorted (at INT, n INT, k, PRIMARY KEY (at, n)) WITHOUT ROWID",
            f"""TRIGGER deleted AFTER DELETE ON main.resource BEGIN
                INSERT OR IGNORE INTO former VALUES (old.n, old.type, old.id, old.updated);
                DELETE FROM former WHERE old.n % 4096 = 0
                    AND (SELECT count(*) FROM former) > {FORMER_MAX};
            END""",  # noqa: S608 (a constant)
        ):
            kind, _, rest = statement.partition(" ")
            sql.execute(f"CREATE TEMP {kind} IF NOT EXISTS {rest}")

    # --- asking -------------------------------------------------------------------------------

    def find(self, question: Question) -> list[int] | None:
        """Numbers of all matches, in their order; ``None`` if these are so many that they are to be
        had page by page.
        """
        sizes = [self._size(seed) for seed in question.seeds()]
        least = min(sizes)
        looked_at = A_PAGE * prod(sizes[0] / max(size, 1) for size in sizes[1:])
        if question.has_pages and least > MANY and looked_at < least:
            return None
        for part in question.sorting():
            self.sql.execute(*part)
        return self.numbers(question.whole(sizes.index(least)))

    def _size(self, seed: Part) -> int:
        sql, values = seed
        limited = f"SELECT count(*) FROM (SELECT 1 FROM ({sql}) LIMIT {COUNTED_MAX})"  # noqa: S608 (ours)
        return int(self.sql.execute(limited, values).fetchone()[0])

    def count(self, question: Question) -> int:
        """How many match, however many they are."""
        sizes = [self._size(seed) for seed in question.seeds()]
        (found,) = self.numbers(question.whole(sizes.index(min(sizes)), count=True))
        return found

    def page(self, question: Question, after: int, count: int) -> list[int] | None:
        """The first ``count`` numbers of a search, or those after a resource, by its number;
        ``None`` if that is no longer known.
        """
        position, positions = None, self._positions.setdefault(question, {})
        if after:
            position = (
                positions.get(after) or self.sql.execute(*question.position(after)).fetchone()
            )
            if position is None:
                return None
        found: dict[int, None] = {}
        for part in question.pages(position, count):
            found |= dict.fromkeys(self.numbers(part))
            if len(found) >= count:
                break
        for number in list(found)[:count][-2:]:
            positions[number] = self.sql.execute(*question.position(number)).fetchone()
        return list(found)[:count]

    def numbers(self, part: Part) -> list[int]:
        """The first column of what ``part`` selects."""
        return [row[0] for row in self.sql.execute(*part)]

    def rows(self, numbers: Iterable[int]) -> Iterator[ResourceIndexRow]:
        """Where resources are now that had these numbers once; what is gone is left out."""
        return (row for name in self.names(numbers) if (row := self.row(*name)))

    def names(self, numbers: Iterable[int]) -> Iterator[tuple[str, str]]:
        """Types and ids of resources that had these numbers once, also of those that are gone."""
        sql = (
            "SELECT type, id FROM resource WHERE n = ?1 "
            "UNION ALL SELECT type, id FROM temp.former WHERE n = ?1"
        )
        for number in numbers:
            yield from self.sql.execute(sql, (number,)).fetchall()

    def number_now(self, number: int) -> int:
        """The number of the resource that had this one once; 0 if it is gone."""
        sql = "SELECT n FROM resource WHERE type = ? AND id = ?"
        return next((n for name in self.names([number]) for n in self.numbers((sql, [*name]))), 0)

    def row(self, kind: str, name: str) -> ResourceIndexRow | None:
        """Where a resource is kept, if it can be read here."""
        sql = (
            "SELECT patient, record, version, updated, how, marks, size, status, stored "
            "FROM resource WHERE id = ? AND type = ?"
        )
        found = self.sql.execute(sql, (name, kind)).fetchone()
        if found is None:
            return None
        patient, record, version, updated, how, marks, size, status, stored = found
        return ResourceIndexRow(
            type=kind,
            id=name,
            patient=patient,
            record=record,
            version=version,
            updated_ms=updated,
            how=ResourceState(how),
            marks=tuple(filter(None, marks.split(","))),
            size=size,
            status=status,
            stored_ms=stored,
        )

    def led(self, kind: str, name: str) -> dict[str, str]:
        """Where references of a resource lead here, by how they are written."""
        sql = "SELECT written, target FROM led JOIN resource USING (n) WHERE type = ? AND id = ?"
        return dict(self.sql.execute(sql, (kind, name)))

    def codes_and_time(self, number: int) -> tuple[list[tuple[str, str]], Any]:
        """System and code of an Observation's codings, and its time as a search sorts by it."""
        known = parameters("Observation")
        codes = "SELECT system, code FROM token WHERE n = ? AND p = ? AND code != ''"
        time = "SELECT max(low) FROM span WHERE n = ? AND p = ?"
        (low,) = self.sql.execute(time, (number, known["date"].number)).fetchone()
        return self.sql.execute(codes, (number, known["code"].number)).fetchall(), low

    def derived(self, row: ResourceIndexRow) -> bytes | None:
        """A resource that no record has, such as a referral's Task."""
        found = self.sql.execute("SELECT raw FROM derived WHERE version = ?", (row.version,))
        return next((raw for (raw,) in found.fetchall()), None)

    def changed(
        self, kinds: Sequence[str], since_ms: int, before: Position | None = None, count: int = -1
    ) -> list[ResourceIndexRow]:
        """The feed: what became readable from ``since_ms`` on, the newest first; withdrawn and
        deleted resources too. A page goes on ``before`` the last row of the one before it.
        """
        sql = (
            "SELECT updated, id, type FROM resource WHERE type = ? AND updated BETWEEN ? AND ? "
            "AND (updated, id, type) < (?, ?, ?) ORDER BY updated DESC, id DESC LIMIT ?"
        )
        end = before or (2**62, "", "")
        requested = ((kind, since_ms, end[0], *end, count) for kind in kinds)
        found = sorted(
            (e for values in requested for e in self.sql.execute(sql, values)), reverse=True
        )
        found = found if count < 0 else found[:count]
        return [row for _, name, kind in found if (row := self.row(kind, name))]

    def is_referred_to(self, patient: bytes, target: str) -> bool:
        """Whether a resource of a patient is found by this reference."""
        sql = "SELECT 1 FROM resource CROSS JOIN link USING (n) WHERE patient = ? AND target = ?"
        return bool(self.sql.execute(f"{sql} LIMIT 1", (patient, target)).fetchall())

    def has_chosen(self) -> bool:
        """Whether a client chose the id of any resource."""
        sql = f"SELECT 1 FROM token INDEXED BY token_chosen WHERE {_IS_CHOSEN}"  # noqa: S608
        return bool(self.sql.execute(f"{sql} LIMIT 1").fetchall())

    def chosen_tags(self, kind: str, name: str) -> list[tuple[str, str]]:
        """System and code of the tags that hold a resource's chosen id."""
        sql = (
            "SELECT system, code FROM resource r CROSS JOIN token t INDEXED BY token_chosen "  # noqa: S608
            f"ON t.n = r.n WHERE type = ? AND id = ? AND {_IS_CHOSEN}"
        )
        return self.sql.execute(sql, (kind, name)).fetchall()

    def tagged(self, kind: str, system: str, code: str) -> str:
        """The id of the resource with a tag, or empty; of several, the same on every node."""
        sql = (
            "SELECT id FROM token t CROSS JOIN resource r ON r.n = t.n "
            "WHERE p = ? AND code = ? AND system = ? AND type = ? ORDER BY how, id"
        )
        found = self.sql.execute(sql, (_TAG, code, system, kind)).fetchall()
        return found[0][0] if found else ""

    def referring(self, kind: str, parameter: int, target: str) -> list[ResourceIndexRow]:
        """Resources of a type that refer to ``target`` by a search parameter."""
        sql = (
            "SELECT DISTINCT r.id FROM link CROSS JOIN resource r ON r.n = link.n "
            "WHERE link.p = ? AND link.target = ? AND r.type = ? AND NOT r.how ORDER BY r.id"
        )
        names = self.sql.execute(sql, (parameter, target, kind)).fetchall()
        return [row for (name,) in names if (row := self.row(kind, name))]

    def called_here(self, patient: bytes, record: bytes) -> str:
        """``Type/id`` of a patient's resource that a transaction first wrote, if it is open."""
        sql = "SELECT type || '/' || id FROM resource WHERE patient = ? AND id = ?"
        found = self.sql.execute(sql, (patient, record.hex())).fetchone()
        return found[0] if found else ""

    def called_elsewhere(self, patient: bytes, called: Sequence[str]) -> str | None:
        """The one resource that is called so: of this record, or else of any."""
        marks, names = ",".join("?" * len(called)), [*map(_hashed, called)]
        sql = f"SELECT DISTINCT target FROM name WHERE name IN ({marks})"  # noqa: S608 (marks)
        for more, values in ((" AND patient = ?", [*names, patient]), ("", names)):
            found = self.sql.execute(sql + more, values).fetchall()
            if found:
                return found[0][0] if len(found) == 1 else None
        return None

    def looked(self, patient: bytes) -> tuple[bool, int] | None:
        """Whether all of a patient was read, and ``beyond``; ``None`` if nothing was."""
        sql = "SELECT whole, beyond FROM looked WHERE patient = ?"
        found: tuple[bool, int] | None = self.sql.execute(sql, (patient,)).fetchone()
        return found

    def lacking(self, patients: Iterable[bytes] | None = None, *, most: int = -1) -> int:
        """Count the patients of whom a category is closed to this device, up to ``most``."""
        sql = "SELECT count(*) FROM (SELECT 1 FROM looked WHERE lacking {})"
        if patients is None:
            return self.numbers((sql.format("LIMIT ?"), [most]))[0]
        return sum(self.numbers((sql.format("AND patient = ?"), [each]))[0] for each in patients)

    # --- changing -----------------------------------------------------------------------------

    def look(self, patient: bytes, *, whole: bool, lacking: bool, beyond: int = 0) -> None:
        """Note how much of a patient's record was read; ``beyond`` is not 0 if more was read than
        the device's own grants open.
        """
        self.sql.execute("DELETE FROM looked WHERE patient = ?", (patient,))
        row = patient, KEPT, whole, lacking, beyond
        self.sql.execute("INSERT INTO looked VALUES (?, ?, '', ?, ?, ?)", row)

    def drop(self, patient: bytes) -> None:
        """Forget a patient; pages that were found go on by ``temp.former``."""
        for table in TABLES:
            self.sql.execute(f"DELETE FROM {table} WHERE patient = ?", (patient,))  # noqa: S608

    def drop_one(self, patient: bytes, name: str) -> None:
        """Forget one resource of a record."""
        self.sql.execute("DELETE FROM resource WHERE patient = ? AND id = ?", (patient, name))

    async def terms_of(self, members: Mapping[str, Any], led: Mapping[str, str]) -> Terms:
        """What a resource is found by; other tasks run meanwhile if it has very many values."""
        found = Terms([], [], [], [])
        steps = add_terms(found, members, self._begins, lambda each: led.get(each, each))
        for number, _ in enumerate(steps, 1):
            if not number % VALUES_AT_ONCE:
                await yield_to_loop()
        return found

    def add(
        self,
        patient: bytes,
        each: Held,
        led: Mapping[str, str] = MappingProxyType({}),
        found: Terms | None = None,
        status: str | None = None,
    ) -> None:
        """Take in a resource; ``led`` says where its references lead. ``found`` are its terms, if
        the caller has them, and ``status`` is as in ``ResourceIndexRow``.
        """
        marks = ",".join(each.marks)
        where = (each.type, each.id, patient, each.record, each.version)
        execute, many = self.sql.execute, self.sql.executemany
        row = *where, each.updated_ms, each.how, marks, len(each.raw), status
        number = execute(ADDED, row).lastrowid
        if each.is_derived:
            execute(
                "INSERT INTO derived VALUES (?, ?, '', ?, ?)",
                (patient, KEPT, each.version, each.raw),
            )
        if found is None:
            found = terms(msgspec.json.decode(each.raw), self._begins, lambda e: led.get(e, e))
        many(
            "INSERT OR IGNORE INTO token VALUES (?, ?, ?, ?)",
            ((p, code, number, system) for p, system, code in found.tokens),
        )
        many(
            "INSERT OR IGNORE INTO string VALUES (?, ?, ?, ?)",
            ((p, plain, number, written) for p, plain, written in found.texts),
        )
        many(
            "INSERT OR IGNORE INTO span VALUES (?, ?, ?, ?, ?, ?)",
            (
                *((p, number, *rest) for p, *rest in found.spans),
                *((p, number, plain, "", "", "") for p, plain, _ in found.texts),
            ),
        )
        many(
            "INSERT OR IGNORE INTO link VALUES (?, ?, ?)",
            ((p, target, number) for p, target in found.links),
        )
        if led:
            many("INSERT INTO led VALUES (?, ?, ?)", ((number, *pair) for pair in led.items()))

    def open_ended(self, patient: bytes) -> list[ResourceIndexRow]:
        """A patient's resources whose own status can become wrong."""
        sql = "SELECT type, id FROM resource WHERE patient = ? AND status IS NOT NULL"
        names = self.sql.execute(sql, (patient,)).fetchall()
        return [row for name in names if (row := self.row(*name))]

    def restate(
        self, row: ResourceIndexRow, members: Mapping[str, Any], status: str, updated_ms: int
    ) -> None:
        """Have a resource found and given out with ``status``, or with its own if that is empty."""
        (number,) = self.numbers(
            ("SELECT n FROM resource WHERE type = ? AND id = ?", [row.type, row.id])
        )
        change = "UPDATE resource SET status = ?, updated = max(stored, ?) WHERE n = ?"
        self.sql.execute(change, (status, updated_ms, number))
        own = {name: members[name] for name in ("resourceType", *ELEMENTS) if name in members}
        of_status = [e.number for e in parameters(row.type).values() if {*ELEMENTS} & {*e.paths}]
        gone = "DELETE FROM token WHERE n = ? AND p = ?"
        self.sql.executemany(gone, ((number, each) for each in of_status))
        found = terms(members_with(own, row.type, status), self._begins).tokens
        self.sql.executemany(
            "INSERT OR IGNORE INTO token VALUES (?, ?, ?, ?)",
            ((p, code, number, system) for p, system, code in found),
        )

    def name(self, patient: bytes, names: Iterable[str], target: str) -> None:
        """Note by what names resources in a patient's record may call ``target``."""
        rows = ((patient, KEPT, _hashed(name), target) for name in names)
        self.sql.executemany("INSERT INTO name VALUES (?, ?, '', ?, ?)", rows)


def _hashed(name: str) -> bytes:
    """Names are long, and only compared."""
    return blake2b(name.encode(), digest_size=16).digest()
