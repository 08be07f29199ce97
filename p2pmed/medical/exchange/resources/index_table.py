"""The index itself: SQLite, as ``medical/fhir/rest/tables.py`` lays it out.

Rule of this file: it holds what patients' records say, so it lies in memory, or on the disk where
all of it is sealed (``sealed_index.py``). What was added is kept with ``save``, together with up to
where the logs were followed.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from hashlib import blake2b
from math import prod
from types import MappingProxyType
from typing import Final

import msgspec

from p2pmed.ledger.transaction import LaneKey
from p2pmed.medical.exchange.resources.record import Held, How
from p2pmed.medical.fhir.rest.given import CHOSEN
from p2pmed.medical.fhir.rest.parameters import parameters
from p2pmed.medical.fhir.rest.questions import Question
from p2pmed.medical.fhir.rest.ranges import Begins
from p2pmed.medical.fhir.rest.tables import SCHEMA, Part, purge
from p2pmed.medical.fhir.rest.terms import terms
from p2pmed.values import Discreet, Value

ADDED: Final = (
    "INSERT INTO resource (type, id, patient, record, version, updated, how, marks) "
    "VALUES (?, ?, ?, ?, ?, ?, ?, ?)"
)
MANY: Final = 5_000
"""Matches that are found and sorted together; of more, a page at a time is found."""
COUNTED_MAX: Final = 200_000
"""Rows that are counted to choose where a search begins."""
A_PAGE: Final = 50
GONE_MIN: Final = 20_000
"""Resources that are gone, before it is worth while to look for their terms."""


_TAG: Final = parameters("Patient")["_tag"].number
_IS_CHOSEN: Final = f"p = {_TAG} AND substr(system, 1, {len(CHOSEN)}) = '{CHOSEN}'"
"""Of a token: it is a tag that holds an id which a client chose."""


class Row(Discreet, kw_only=True):
    """Where a resource of the index is kept."""

    type: str
    id: str
    patient: bytes
    record: bytes
    """The transaction that has what it says."""
    version: str
    updated_ms: int
    how: How
    marks: tuple[str, ...]


class Looked(Value, kw_only=True):
    """What of a patient was read for the index."""

    whole: bool
    """Everything, not only who it is."""
    lacking: bool = False
    """Some records are closed to the person who has the node unlocked."""
    until_ms: int = 0
    """When the first permission ends; 0: never."""


def in_memory() -> sqlite3.Connection:
    """An empty index that ends with its session."""
    sql = sqlite3.connect(":memory:")
    sql.executescript(SCHEMA)
    return sql


class IndexTable:
    """Resources by their values, in a database that has the tables."""

    def __init__(self, begins: Begins, sql: sqlite3.Connection) -> None:
        self._begins = begins
        self._sql = sql
        self._sql.executescript(
            "PRAGMA temp_store = MEMORY;"
            f"CREATE INDEX IF NOT EXISTS token_chosen ON token (n) WHERE {_IS_CHOSEN};"
            "CREATE TEMP TABLE former (n INTEGER PRIMARY KEY, type TEXT, id TEXT, updated INT);"
            "CREATE TEMP TABLE sorted (at INT, n INT, k, PRIMARY KEY (at, n)) WITHOUT ROWID"
        )
        self.looked: Final = {
            patient: Looked(whole=bool(whole), lacking=bool(lacking), until_ms=until)
            for patient, whole, lacking, until in self._sql.execute("SELECT * FROM looked")
        }
        """By patient; ``look`` adds one."""
        self.unknown: Final[dict[bytes, None]] = {}
        """Patients of whom nothing was read."""
        self.unread: Final = {p: None for p, each in self.looked.items() if not each.whole}
        """Patients of whom not everything was read, those included."""
        self.lacking: Final = {p for p, each in self.looked.items() if each.lacking}
        self._ends = {p: each.until_ms for p, each in self.looked.items() if each.until_ms}
        self._gone = 0
        """Resources whose terms are still here, though nothing finds them."""
        heard = self._sql.execute("SELECT * FROM heard")
        self.heard: Final = {LaneKey(lane[:32], lane[32:]): seq for lane, seq in heard}
        """Up to where each author's log was followed."""
        self._saved = dict(self.heard)

    def save(self, *, heard: bool) -> None:
        """Keep what was added. Unless all was read that was ``heard`` of, it is heard of again."""
        if heard and self._saved != self.heard:
            self._saved = dict(self.heard)
            rows = [(lane.to_bytes(), seq) for lane, seq in self.heard.items()]
            self._sql.executemany("INSERT OR REPLACE INTO heard VALUES (?, ?)", rows)
        self._sql.commit()

    def close(self) -> None:
        """Forget everything; what was saved stays on the disk."""
        self._sql.close()

    # --- asking -------------------------------------------------------------------------------

    def find(self, asked: Question) -> list[int] | None:
        """Numbers of all matches, in their order; ``None`` if these are so many that they are to be
        had page by page.
        """
        sizes = [self._size(seed) for seed in asked.seeds()]
        least = min(sizes)
        looked_at = A_PAGE * prod(sizes[0] / max(size, 1) for size in sizes[1:])
        if asked.has_pages and least > MANY and looked_at < least:
            return None
        for part in asked.sorting():
            self._sql.execute(*part)
        return self.numbers(asked.whole(sizes.index(least)))

    def _size(self, seed: Part) -> int:
        sql, values = seed
        limited = f"SELECT count(*) FROM (SELECT 1 FROM ({sql}) LIMIT {COUNTED_MAX})"  # noqa: S608 (ours)
        return int(self._sql.execute(limited, values).fetchone()[0])

    def count(self, asked: Question) -> int:
        """How many match, however many they are."""
        sizes = [self._size(seed) for seed in asked.seeds()]
        (found,) = self.numbers(asked.whole(sizes.index(min(sizes)), count=True))
        return found

    def page(self, asked: Question, after: int, count: int) -> list[int] | None:
        """The first ``count`` numbers of a search, or those after a resource, by its number;
        ``None`` if that is no longer known.
        """
        position = None
        if after:
            position = self._sql.execute(*asked.position(after)).fetchone()
            if position is None:
                return None
        found: dict[int, None] = {}
        for part in asked.pages(position, count):
            found |= dict.fromkeys(self.numbers(part))
            if len(found) >= count:
                break
        return list(found)[:count]

    def numbers(self, part: Part) -> list[int]:
        """The first column of what ``part`` selects."""
        return [row[0] for row in self._sql.execute(*part)]

    def rows(self, numbers: Iterable[int]) -> Iterator[Row]:
        """Where resources are now that had these numbers once; what is gone is left out."""
        return (row for name in self.names(numbers) if (row := self.row(*name)))

    def names(self, numbers: Iterable[int]) -> Iterator[tuple[str, str]]:
        """Types and ids of resources that had these numbers once, also of those that are gone."""
        sql = (
            "SELECT type, id FROM resource WHERE n = ?1 "
            "UNION ALL SELECT type, id FROM temp.former WHERE n = ?1"
        )
        for number in numbers:
            yield from self._sql.execute(sql, (number,)).fetchall()

    def row(self, kind: str, name: str) -> Row | None:
        """Where a resource is kept, if it can be read here."""
        sql = (
            "SELECT patient, record, version, updated, how, marks FROM resource "
            "WHERE id = ? AND type = ?"
        )
        found = self._sql.execute(sql, (name, kind)).fetchone()
        if found is None:
            return None
        patient, record, version, updated, how, marks = found
        return Row(
            type=kind,
            id=name,
            patient=patient,
            record=record,
            version=version,
            updated_ms=updated,
            how=How(how),
            marks=tuple(filter(None, marks.split(","))),
        )

    def led(self, kind: str, name: str) -> dict[str, str]:
        """Where references of a resource lead here, by how they are written."""
        sql = "SELECT written, target FROM led JOIN resource USING (n) WHERE type = ? AND id = ?"
        return dict(self._sql.execute(sql, (kind, name)))

    def has_chosen(self) -> bool:
        """Whether a client chose the id of any resource."""
        sql = f"SELECT 1 FROM token INDEXED BY token_chosen WHERE {_IS_CHOSEN}"  # noqa: S608
        return bool(self._sql.execute(f"{sql} LIMIT 1").fetchall())

    def chosen_tags(self, kind: str, name: str) -> list[tuple[str, str]]:
        """System and code of the tags that hold a resource's chosen id."""
        sql = (
            "SELECT system, code FROM resource r CROSS JOIN token t INDEXED BY token_chosen "  # noqa: S608
            f"ON t.n = r.n WHERE type = ? AND id = ? AND {_IS_CHOSEN}"
        )
        return self._sql.execute(sql, (kind, name)).fetchall()

    def tagged(self, kind: str, system: str, code: str) -> str:
        """The id of the resource with a tag, or empty; of several, the same on every node."""
        sql = (
            "SELECT id FROM token t CROSS JOIN resource r ON r.n = t.n "
            "WHERE p = ? AND code = ? AND system = ? AND type = ? ORDER BY how, id"
        )
        found = self._sql.execute(sql, (_TAG, code, system, kind)).fetchall()
        return found[0][0] if found else ""

    def referring(self, kind: str, parameter: int, target: str) -> list[Row]:
        """Resources of a type that refer to ``target`` by a search parameter."""
        sql = (
            "SELECT DISTINCT r.id FROM link CROSS JOIN resource r ON r.n = link.n "
            "WHERE link.p = ? AND link.target = ? AND r.type = ? AND NOT r.how ORDER BY r.id"
        )
        names = self._sql.execute(sql, (parameter, target, kind)).fetchall()
        return [row for (name,) in names if (row := self.row(kind, name))]

    def called_here(self, patient: bytes, record: bytes) -> str:
        """``Type/id`` of a patient's resource that a transaction first wrote, if it is open."""
        sql = "SELECT type || '/' || id FROM resource WHERE patient = ? AND id = ?"
        found = self._sql.execute(sql, (patient, record.hex())).fetchone()
        return found[0] if found else ""

    def called_elsewhere(self, patient: bytes, called: Sequence[str]) -> str | None:
        """The one resource that is called so: of this record, or else of any."""
        marks, names = ",".join("?" * len(called)), [*map(_hashed, called)]
        sql = f"SELECT DISTINCT target FROM name WHERE name IN ({marks})"  # noqa: S608 (marks)
        for more, values in ((" AND patient = ?", [*names, patient]), ("", names)):
            found = self._sql.execute(sql + more, values).fetchall()
            if found:
                return found[0][0] if len(found) == 1 else None
        return None

    # --- changing -----------------------------------------------------------------------------

    def hear_of(self, patient: bytes) -> None:
        """Add a patient of whom nothing was read yet."""
        if patient not in self.looked:
            self.unknown[patient] = self.unread[patient] = None

    def ended(self, now_ms: int) -> list[bytes]:
        """Patients for whom a permission to read has ended."""
        return [patient for patient, until_ms in self._ends.items() if until_ms <= now_ms]

    def forget(self, patient: bytes) -> None:
        """Know nothing of a patient, not even that somebody is called so."""
        for known in (self.unknown, self.unread, self.looked, self._ends):
            known.pop(patient, None)
        self.lacking.discard(patient)

    def look(self, patient: bytes, looked: Looked) -> None:
        """Note how much of a patient's record was read."""
        self.forget(patient)
        self.looked[patient] = looked
        if not looked.whole:
            self.unread[patient] = None
        if looked.lacking:
            self.lacking.add(patient)
        if looked.until_ms:
            self._ends[patient] = looked.until_ms
        row = (patient, looked.whole, looked.lacking, looked.until_ms)
        self._sql.execute("INSERT OR REPLACE INTO looked VALUES (?, ?, ?, ?)", row)

    def drop(self, patient: bytes) -> None:
        """Forget a patient; pages that were found go on by ``temp.former``."""
        execute = self._sql.execute
        execute(
            "INSERT OR IGNORE INTO temp.former SELECT n, type, id, updated FROM resource "
            "WHERE patient = ?",
            (patient,),
        )
        self._gone += execute("DELETE FROM resource WHERE patient = ?", (patient,)).rowcount
        execute("DELETE FROM name WHERE patient = ?", (patient,))
        execute("DELETE FROM looked WHERE patient = ?", (patient,))
        if patient in self.looked:
            self.forget(patient)
            self.hear_of(patient)

    def drop_one(self, patient: bytes, name: str) -> None:
        """Forget one resource of a record."""
        where = "FROM resource WHERE patient = ? AND id = ?"
        self._sql.execute(
            f"INSERT OR IGNORE INTO temp.former SELECT n, type, id, updated {where}",
            (patient, name),
        )
        self._gone += self._sql.execute(f"DELETE {where}", (patient, name)).rowcount

    @property
    def is_untidy(self) -> bool:
        """Whether there is more of what is gone than of what is here."""
        if self._gone <= GONE_MIN:
            return False
        (here,) = self._sql.execute("SELECT count(*) FROM resource").fetchone()
        return bool(self._gone > here)

    async def purge(self) -> None:
        """Destroy the terms of what is gone; others get their turn meanwhile."""
        for part in purge():
            self._sql.execute(*part)
            await asyncio.sleep(0)
        self._sql.execute("DELETE FROM temp.former")
        self._gone = 0

    def add(
        self,
        patient: bytes,
        each: Held,
        led: Mapping[str, str] = MappingProxyType({}),
    ) -> None:
        """Take in a resource; ``led`` says where its references lead."""
        marks = ",".join(each.marks)
        where = (each.type, each.id, patient, each.record, each.version)
        execute, many = self._sql.execute, self._sql.executemany
        number = execute(ADDED, (*where, each.updated_ms, each.how, marks)).lastrowid
        found = terms(
            msgspec.json.decode(each.raw), self._begins, lambda written: led.get(written, written)
        )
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

    def name(self, patient: bytes, names: Iterable[str], target: str) -> None:
        """Note by what names resources in a patient's record may call ``target``."""
        rows = ((_hashed(name), patient, target) for name in names)
        self._sql.executemany("INSERT INTO name VALUES (?, ?, ?)", rows)


def _hashed(name: str) -> bytes:
    """Names are long, and only compared."""
    return blake2b(name.encode(), digest_size=16).digest()
