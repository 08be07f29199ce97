"""Events by what they are found by: SQLite in memory, made from the ledger.

Rule: events hold nothing of a patient, so whoever may ask sees all of them. What the ledger refused
is left out when an event is opened, because a verdict may still change. A captured event takes the
place of its author's transactions that it names: they would say the same again.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Iterable, Mapping, Sequence
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final

from p2pmed.ledger.transaction import Entry, LaneKey
from p2pmed.medical.exchange.epcis.acts import packed_into
from p2pmed.medical.exchange.epcis.asking import Condition, Query, question
from p2pmed.medical.exchange.epcis.contexts import PREFIXES, prefixes
from p2pmed.medical.exchange.epcis.documents import MASTER_DATA, as_json, read_kept
from p2pmed.medical.exchange.epcis.hashing import pre_hash
from p2pmed.medical.exchange.epcis.history import HISTORY, event_of
from p2pmed.medical.exchange.epcis.identifiers import canonical
from p2pmed.medical.exchange.epcis.members import CONTEXT, Fault
from p2pmed.medical.exchange.epcis.rules import CAPTURED, Captured, unpacked
from p2pmed.medical.exchange.epcis.terms import spelled, terms
from p2pmed.medical.exchange.epcis.times import moment_ms, written
from p2pmed.medical.supply.drugs.rows import LOTS, PEDIGREE
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.medical.ports import Ledger

CAPTURE: Final = "epcis.capture"
KINDS: Final = frozenset({CAPTURE, *HISTORY})
TOGETHER: Final = 1_024
"""Transactions of a log that are looked at together: an event comes after what it names."""
A_SLICE: Final = 32
"""Events that are read before others get their turn."""
ABOUT: Final = "SELECT n FROM term WHERE name = ? AND text = ?"
COUNTED: Final = ("applied", "carried")
SCHEMA: Final = """
    CREATE TABLE event (
        n INTEGER PRIMARY KEY AUTOINCREMENT, entry BLOB UNIQUE, id TEXT, declared INTEGER,
        mark BLOB, event_ms INTEGER, record_ms INTEGER
    );
    CREATE INDEX event_id ON event (id);
    CREATE TABLE term (name TEXT, text TEXT, number REAL, n INTEGER);
    CREATE INDEX term_text ON term (name, text, n);
    CREATE INDEX term_number ON term (name, number, n) WHERE number IS NOT NULL;
    CREATE INDEX term_event ON term (n);
    CREATE TABLE part (whole TEXT, part TEXT, UNIQUE (whole, part));
    CREATE TABLE attribute (element TEXT, name TEXT, value TEXT);
    CREATE INDEX attribute_name ON attribute (name, element);
    CREATE TABLE told (entry BLOB, author BLOB, PRIMARY KEY (entry, author)) WITHOUT ROWID;
"""


class Known(Value):
    """An event that is here already."""

    n: int
    mark: bytes
    """Of what it says."""


def mark_of(event: Mapping[str, Any]) -> bytes:
    """A short name of what an event says, and of why it is declared an error."""
    said = pre_hash(event).encode() + as_json(event.get("errorDeclaration"))
    return blake2b(said, digest_size=16).digest()


class Index:
    """For one node."""

    def __init__(self, node: Ledger) -> None:
        self._node = node
        self._desk = node.desk
        self._sql = sqlite3.connect(":memory:", isolation_level=None)
        self._sql.executescript(SCHEMA)
        self._seen: dict[LaneKey, int] | None = None
        """How far each author's log was followed."""
        self._filling = asyncio.Lock()
        self.prefixes: dict[str, str] = dict(PREFIXES)
        """Namespaces as the authors of events called them."""

    # --- following the ledger -----------------------------------------------------------------

    async def catch_up(self) -> None:
        """Have all events that are here."""
        async with self._filling:
            logs = self._node.desk.logs
            if self._seen is None:
                seen = dict(logs.frontier())
                await self._node.catch_up()
                await self._add_all(self._before())
                self._seen = seen
            for lane, last in logs.frontier():
                for start in range(self._seen.get(lane, 0), last, TOGETHER):
                    end = min(last, start + TOGETHER)
                    entries = logs.entries(lane, start, end)
                    await self._add_all([each for each in entries if each.kind in KINDS])
                    self._seen[lane] = end

    async def _add_all(self, entries: Sequence[Entry]) -> None:
        for entry in entries:
            for act in self._acts(entry):
                told = (act, entry.author)
                self._sql.execute("INSERT OR IGNORE INTO told VALUES (?, ?)", told)
                known = self._node.find(act)
                if known is not None and known.author == entry.author:
                    self._drop(act)
        for number, entry in enumerate(entries, 1):
            self._add(entry)
            if number % A_SLICE == 0:
                await asyncio.sleep(0)

    def _before(self) -> list[Entry]:
        """What came before this was first asked, found by what it left in the state."""
        state = self._node.state()
        ids = {key: None for key, _ in CAPTURED.scan(state)}
        ids |= {row.id: None for _, row in PEDIGREE.scan(state)}
        ids |= {row.recall: None for _, row in LOTS.scan(state) if row.recall}
        entries = [entry for each in ids if (entry := self._node.find(each))]
        return sorted(entries, key=lambda entry: (entry.envelope.hlc, entry.id))

    def _add(self, entry: Entry) -> None:
        """One transaction; those that captured events name are left out."""
        told = "SELECT 1 FROM told WHERE entry = ? AND author = ?"
        if self._sql.execute(told, (entry.id, entry.author)).fetchone():
            return
        event = self._read(entry)
        if event is None:
            return
        if event["type"] == MASTER_DATA:
            self._describe(event["vocabularyList"])
            return
        mark = mark_of(event) if entry.kind == CAPTURE else entry.id
        name, declared = str(event["eventID"]), "errorDeclaration" in event
        if any(known.mark == mark for known in self.known(name, declared=declared)):
            return  # two devices captured the same document
        at = (moment_ms(event["eventTime"]), entry.envelope.hlc >> 16)
        row = self._sql.execute(
            "INSERT OR IGNORE INTO event (entry, id, declared, mark, event_ms, record_ms) "
            "VALUES (?, ?, ?, ?, ?, ?)",
            (entry.id, name, declared, mark, *at),
        )
        if row.rowcount:
            found = ((*term, row.lastrowid) for term in dict.fromkeys(terms(event)))
            self._sql.executemany("INSERT INTO term VALUES (?, ?, ?, ?)", found)
            self.prefixes = {**prefixes(event.get(CONTEXT)), **self.prefixes}

    def _drop(self, act: bytes) -> None:
        found = self._sql.execute("SELECT n FROM event WHERE entry = ?", (act,)).fetchone()
        if found:
            self._sql.execute("DELETE FROM term WHERE n = ?", found)
            self._sql.execute("DELETE FROM event WHERE n = ?", found)

    def _acts(self, entry: Entry) -> Sequence[bytes]:
        body = self._node.body(entry)
        return body.acts if isinstance(body, Captured) else ()

    def _describe(self, vocabularies: Iterable[Mapping[str, Any]]) -> None:
        """Master data; what was said of an element before is replaced."""
        for vocabulary in vocabularies:
            for element in vocabulary.get("vocabularyElementList", ()):
                name = spelled(element["id"])
                self._sql.execute("DELETE FROM attribute WHERE element = ?", (name,))
                for each in element.get("attributes", ()):
                    said = (name, each["id"], str(each.get("attribute", "")))
                    self._sql.execute("INSERT INTO attribute VALUES (?, ?, ?)", said)
                for child in element.get("children", ()):
                    parts = (name, canonical(child))
                    self._sql.execute("INSERT OR IGNORE INTO part VALUES (?, ?)", parts)

    # --- opening ------------------------------------------------------------------------------

    def _read(self, entry: Entry) -> dict[str, Any] | None:
        """The event that a transaction is; ``None`` if it is none that can be read."""
        body = self._node.body(entry)
        if not isinstance(body, Captured):
            return event_of(self._desk, entry)
        try:
            return read_kept(unpacked(body.event))
        except Fault:
            return None

    def open(self, number: int) -> dict[str, Any] | None:
        """An event as it is given out; ``None`` if the ledger refused it, or it is gone."""
        found = self._sql.execute("SELECT entry FROM event WHERE n = ?", (number,)).fetchone()
        entry = self._node.find(found[0]) if found else None
        if entry is None or self._node.receipt(entry.id).verdict.code not in COUNTED:
            return None
        event = self._read(entry)
        return event and {**event, "recordTime": written(entry.envelope.hlc >> 16)}

    # --- asking -------------------------------------------------------------------------------

    def find(self, query: Query, *, after: int = 0) -> list[int]:
        """Numbers of the events that a query finds, in its order; those above ``after`` only."""
        sql, values = question(query)
        found = [number for (number,) in self._sql.execute(sql, values)]
        return [number for number in found if number > after] if after else found

    def since(self, numbers: Iterable[int], frontier: Mapping[LaneKey, int]) -> list[int]:
        """Those of them whose transactions came after these places in their authors' logs."""
        found = []
        for number in numbers:
            (name,) = self._sql.execute("SELECT entry FROM event WHERE n = ?", (number,)).fetchone()
            entry = self._node.find(name)
            if entry is not None and entry.seq >= frontier.get(entry.lane, 0):
                found.append(number)
        return found

    @property
    def last(self) -> int:
        """The highest number."""
        return int(self._sql.execute("SELECT coalesce(max(n), 0) FROM event").fetchone()[0])

    def known(self, name: str, *, declared: bool) -> list[Known]:
        """Events of this id; with ``declared``, those that say that it was an error."""
        sql = "SELECT n, mark FROM event WHERE id = ? AND declared = ?"
        return [Known(*row) for row in self._sql.execute(sql, (name, declared))]

    def values(self, name: str) -> list[str]:
        """Everything that events have in a field, in order."""
        sql = "SELECT DISTINCT text FROM term WHERE name = ? ORDER BY text"
        return [text for (text,) in self._sql.execute(sql, (name,))]

    def inside(self, parent: str) -> list[str]:
        """What was last packed into a container and not taken out, as far as events tell."""
        there: dict[str, None] = {}
        about = Condition(sql=ABOUT, values=("parentID", canonical(parent)))
        for number in self.find(Query(conditions=(about,), order_by="eventTime", ascending=True)):
            event = self.open(number)
            if event and event["type"] == "AggregationEvent":
                there = packed_into(there, event)
        return list(there)
