"""Events by what they are found by: a public view of the transactions about packs.

Events hold nothing of a patient, so whoever may ask sees all of them. What the ledger refused is
left out when an event is opened, because a verdict may still change. A captured event takes the
place of its author's transactions that it names: they would say the same again.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread_if_large
from p2pmed.functions.desk import Desk
from p2pmed.functions.views import Row, View
from p2pmed.ledger.state import VerdictStatus
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.exchange.epcis.acts import packed_into
from p2pmed.medical.exchange.epcis.contexts import PREFIXES, prefixes
from p2pmed.medical.exchange.epcis.documents import MASTER_DATA, as_json, read_kept
from p2pmed.medical.exchange.epcis.event_hash import pre_hash, pre_hash_in_steps
from p2pmed.medical.exchange.epcis.history import HISTORY, event_of
from p2pmed.medical.exchange.epcis.identifiers import SITE, canonical
from p2pmed.medical.exchange.epcis.members import JSON_LD_CONTEXT, EpcisFieldError
from p2pmed.medical.exchange.epcis.query_language import Query, question
from p2pmed.medical.exchange.epcis.rules import Captured, location_of, unpacked
from p2pmed.medical.exchange.epcis.terms import normalised_value, terms
from p2pmed.medical.exchange.epcis.times import epcis_time_text, parse_epcis_time
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.values import Value, replace

if TYPE_CHECKING:
    from p2pmed.node.ports import DeskPort

CAPTURE: Final = "epcis.capture"
ABOUT: Final = "SELECT n FROM term WHERE name = ? AND text = ?"
_HOLDING: Final = """SELECT DISTINCT e.n, e.id, e.event_ms
    FROM epcis_term t JOIN event e USING (key) WHERE t.name = ? AND {0}
    AND NOT EXISTS (SELECT 1 FROM epcis_event WHERE id = e.id AND declared)"""
"""The events with a term that no error declaration withdraws."""
ANSWER_BYTES_MAX: Final = 2 * 1024 * 1024
"""Of the events of one page, call or message."""
VALUES_AT_ONCE: Final = 1_000
CODES_AT_ONCE: Final = 500
CODE_BYTES: Final = 40
"""About how long a code is."""


class Known(Value):
    """An event that is here already."""

    n: int
    mark: bytes
    """Of what it says."""


def mark_of(event: Mapping[str, Any]) -> bytes:
    """A short name of what an event says, and of why it is declared an error."""
    return _mark(event, pre_hash(event))


def _mark(event: Mapping[str, Any], hashed: str) -> bytes:
    said = hashed.encode() + as_json(event.get("errorDeclaration"))
    return blake2b(said, digest_size=16).digest()


def _read(desk: Desk, entry: Entry) -> dict[str, Any] | None:
    """The event that a transaction is; ``None`` if it is none that can be read."""
    body = desk.body(entry)
    if not isinstance(body, Captured):
        return event_of(desk, entry)
    return _kept(unpacked(body.event))


def _kept(whole: bytes) -> dict[str, Any] | None:
    try:
        return read_kept(whole)
    except EpcisFieldError:
        return None


def _recorded(event: dict[str, Any] | None, entry: Entry) -> dict[str, Any] | None:
    return event and {**event, "recordTime": epcis_time_text(entry.envelope.hlc >> 16)}


def _rows(desk: Desk, entry: Entry) -> Iterator[Row]:
    body, event, hlc = desk.body(entry), _read(desk, entry), entry.envelope.hlc
    for action in body.acts if isinstance(body, Captured) else ():
        yield "epcis_named", action, entry.author
    if event is None:
        return
    if event["type"] == MASTER_DATA:
        yield from _described(event["vocabularyList"], hlc)
        return
    mark = (
        _mark(event, (yield from pre_hash_in_steps(event))) if entry.kind == CAPTURE else entry.id
    )
    said = str(event["eventID"]), "errorDeclaration" in event, mark
    yield "epcis_event", None, entry.author, *said, parse_epcis_time(event["eventTime"]), hlc >> 16
    seen = set()
    for term in terms(event):  # one by one: the rows of a pallet are inserted in slices
        if term not in seen:
            seen.add(term)
            yield "epcis_term", *term
    for prefix, space in prefixes(event.get(JSON_LD_CONTEXT)).items():
        if prefix not in PREFIXES:
            yield "epcis_prefix", prefix, space, hlc


def _described(vocabularies: Iterable[Mapping[str, Any]], hlc: int) -> Iterator[Row]:
    elements = [each for one in vocabularies for each in one.get("vocabularyElementList", ())]
    for name, element in {normalised_value(each["id"]): each for each in elements}.items():
        yield "epcis_element", name, hlc
        for each in element.get("attributes", ()):
            yield "epcis_attribute", name, each["id"], str(each.get("attribute", ""))
    for element in elements:
        for child in element.get("children", ()):
            yield "part", normalised_value(element["id"]), canonical(child)


EVENTS: Final = View(
    name="epcis events",
    tables={
        "epcis_event": """n INTEGER PRIMARY KEY AUTOINCREMENT, author BLOB, id TEXT, declared INT,
            mark BLOB, event_ms INT, record_ms INT""",
        "epcis_term": "name TEXT, text TEXT, number REAL",
        "epcis_named": "act BLOB, author BLOB",
        "epcis_prefix": "prefix TEXT, space TEXT, hlc INT",
        "epcis_element": "element TEXT, hlc INT",
        "epcis_attribute": "element TEXT, name TEXT, value TEXT",
        "part": "whole TEXT, part TEXT",
    },
    indexes=(
        "epcis_event (id)",
        "epcis_term (name, text)",
        "epcis_term (name, number) WHERE number IS NOT NULL",
        "epcis_named (act)",
        "epcis_element (element, hlc)",
        "epcis_attribute (name, element)",
        "part (whole)",
    ),
    derived=(
        (  # not what a captured event names, nor a second capture of the same event
            "event",
            """SELECT * FROM epcis_event e
            WHERE NOT EXISTS (SELECT 1 FROM epcis_named WHERE act = e.key AND author = e.author)
            AND NOT EXISTS (SELECT 1 FROM epcis_event
                WHERE id = e.id AND declared = e.declared AND mark = e.mark AND n < e.n)""",
        ),
        ("term", "SELECT name, text, number, n FROM epcis_term JOIN event USING (key)"),
        (  # the newest description of an element replaces the others
            "attribute",
            """SELECT element, name, value FROM epcis_attribute a WHERE key =
            (SELECT key FROM epcis_element WHERE element = a.element ORDER BY hlc DESC, key)""",
        ),
    ),
    kinds=(CAPTURE, *sorted(HISTORY)),
    transaction=_rows,
)
REDATED: Final = View(
    name="epcis corrections",
    tables={"epcis_redated": "hlc INT"},
    kinds=("drug.redate",),
    transaction=lambda desk, entry: [("epcis_redated", entry.envelope.hlc)],
)


class Index:
    """For one node."""

    def __init__(self, node: DeskPort) -> None:
        self._node = node
        self._desk = node.desk
        self._view: View | None = None
        self._last = 0
        self.prefixes: dict[str, str] = dict(PREFIXES)
        """Namespaces as the authors of events called them."""

    async def catch_up(self) -> None:
        """Have all events that are here."""
        views = self._desk.views
        if self._view is None:
            await views.refresh(REDATED)
            self._view = self._view or replace(EVENTS, version=self._version())
        await views.refresh(self._view)
        if self._last != (last := self.last):
            first = self._query("SELECT prefix, space, min(hlc) FROM epcis_prefix GROUP BY prefix")
            self._last, self.prefixes = last, {row[0]: row[1] for row in first} | dict(PREFIXES)

    def _version(self) -> int:
        """Events say a place's number and a lot's date as they are now: where one has changed, the
        view is built again at the next start.
        """
        state, desk = self._node.state(), self._desk
        numbers = [gln for key, _ in MEMBER_TABLE.scan(state) if (gln := location_of(state, key))]
        said = (
            EVENTS.version,
            numbers,
            desk.views.query(REDATED, "SELECT count(*) FROM epcis_redated"),
        )
        return int.from_bytes(blake2b(repr(said).encode(), digest_size=4).digest())

    def _query(self, sql: str, values: Sequence[Any] = ()) -> list[Row]:
        assert self._view is not None, "catch_up comes first"
        return self._desk.views.query(self._view, sql, values)

    def _entry(self, number: int) -> Entry | None:
        found = self._query("SELECT key FROM event WHERE n = ?", (number,))
        return self._node.find(found[0][0]) if found else None

    def _counted(self, number: int) -> Entry | None:
        entry = self._entry(number)
        is_refused = entry and self._node.desk.verdict_status(entry) is VerdictStatus.REFUSED
        return None if is_refused else entry

    def open(self, number: int) -> dict[str, Any] | None:
        """An event as it is given out; ``None`` if the ledger refused it, or it is gone."""
        entry = self._counted(number)
        return _recorded(_read(self._desk, entry), entry) if entry else None

    async def read(self, number: int) -> dict[str, Any] | None:
        """As ``open``; other tasks run first, and a long event is parsed in a thread."""
        await yield_to_loop()
        entry = self._counted(number)
        if entry is None or not isinstance(body := self._desk.body(entry), Captured):
            return self.open(number)
        whole = unpacked(body.event)
        return _recorded(await in_thread_if_large(len(whole), _kept, whole), entry)

    # --- asking -------------------------------------------------------------------------------

    def find(self, query: Query, *, after: int = 0) -> list[int]:
        """Numbers of the events that a query finds, in its order; those above ``after`` only."""
        sql, values = question(query)
        found = [number for (number,) in self._query(sql, values)]
        return [number for number in found if number > after] if after else found

    async def fitting(self, numbers: Sequence[int]) -> Sequence[int]:
        """The first of these events that fit one answer, at least one."""
        size = 0
        async for at, number in self._desk.paced(enumerate(numbers), 16):
            entry = self._entry(number)
            body = self._desk.body(entry) if entry else None
            if isinstance(body, Captured):
                size += len(unpacked(body.event))
            elif entry is not None:
                size += len(as_json(_read(self._desk, entry)))
            if at and size > ANSWER_BYTES_MAX:
                return numbers[:at]
        return numbers

    def since(self, numbers: Iterable[int], frontier: Mapping[LogKey, int]) -> list[int]:
        """Those of them whose transactions came after these places in their authors' logs."""
        found = []
        for number in numbers:
            entry = self._entry(number)
            at = self._node.desk.logs.position(entry.id) if entry else None
            if at is not None and at[1] >= frontier.get(at[0], 0):
                found.append(number)
        return found

    @property
    def last(self) -> int:
        """The highest number."""
        return int(self._query("SELECT coalesce(max(n), 0) FROM epcis_event")[0][0])

    def known(self, name: str, *, declared: bool) -> list[Known]:
        """Events of this id; with ``declared``, those that say that it was an error."""
        sql = "SELECT n, mark FROM event WHERE id = ? AND declared = ?"
        return [Known(*row) for row in self._query(sql, (name, declared))]

    async def values(self, name: str) -> list[str]:
        """Everything that events have in a field, in order."""
        first = "SELECT text FROM term WHERE name = ? AND text >= ? ORDER BY text LIMIT ?"
        found: list[str] = []
        while True:
            await self.catch_up()
            sql, after = (first.replace(">=", ">"), found[-1]) if found else (first, "")
            rows = self._query(sql, (name, after, VALUES_AT_ONCE))
            found += dict.fromkeys(text for (text,) in rows)
            if len(rows) < VALUES_AT_ONCE:
                return found
            await yield_to_loop()

    def has(self, name: str, text: str) -> bool:
        """Whether an event has this in a field."""
        return bool(self._query(f"{ABOUT} LIMIT 1", (name, text)))

    def holding(self, name: str, texts: Sequence[str], without: Collection[str] = ()) -> list[int]:
        """Events with one of these in a field, by their time, unless they are withdrawn.

        ``without`` are the ids of those whose withdrawal is not stored yet.
        """
        sql = _HOLDING.format(f"t.text IN ({', '.join('?' * len(texts))})")
        rows = self._query(f"{sql} ORDER BY e.event_ms, e.n", (name, *texts))
        return [number for number, event_id, _ in rows if event_id not in without]

    def at_step(self, step: str, name: str, texts: Sequence[str]) -> list[int]:
        """As ``holding``, only the captured events of one business step."""
        sql = _HOLDING.format(f"t.text IN ({', '.join('?' * len(texts))})")
        sql += " AND e.mark != e.key AND e.key IN"  # the mark of the ledger's own is their key
        sql += " (SELECT key FROM epcis_term WHERE name = 'bizStep' AND text = ?)"
        return [number for number, *_ in self._query(sql, (name, *texts, step))]

    def is_case(self, gtin: str, without: Collection[str] = ()) -> bool:
        """Whether a code of this GTIN is the parent in an event that holds."""
        sql, start = _HOLDING.format("t.text >= ? AND t.text < ?"), f"{SITE}01/{gtin}/"
        rows = self._query(f"{sql} LIMIT ?", ("parentID", start, f"{start}~", len(without) + 1))
        return any(event_id not in without for _, event_id, _ in rows)

    def captured(self, number: int) -> tuple[bytes, Sequence[bytes]]:
        """The device that has captured an event, and the transactions that it caused."""
        entry = self._entry(number)
        body = self._desk.body(entry) if entry else None
        return (entry.author, body.acts) if entry and isinstance(body, Captured) else (b"", ())

    async def contents(
        self, codes: Iterable[str], without: Collection[str] = ()
    ) -> dict[str, list[str]]:
        """What is inside each container among these codes, and inside those within them."""
        found: dict[str, list[str]] = {}
        left = list(codes)
        while left:
            await yield_to_loop()
            some = ["parentID", *map(canonical, left[-CODES_AT_ONCE:])]
            del left[-CODES_AT_ONCE:]
            places = ", ".join("?" * (len(some) - 1))
            sql = f"SELECT DISTINCT text FROM term WHERE name = ? AND text IN ({places})"
            for (parent,) in self._query(sql, some):
                if parent not in found:
                    found[parent] = await self._inside(parent, without)
                    left += found[parent]
        return found

    async def _inside(self, parent: str, without: Collection[str]) -> list[str]:
        """What was last packed into a container and not taken out, as far as events tell."""
        there: dict[str, None] = {}
        for number in self.holding("parentID", [parent], without):
            event = await self.read(number)
            if event and event["type"] == "AggregationEvent":
                size = CODE_BYTES * (len(there) + len(event.get("childEPCs", ())))
                there = await in_thread_if_large(size, packed_into, there, event)
        return list(there)
