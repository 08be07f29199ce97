"""Follows the records of one type as they arrive, from a cursor.

A record that this device cannot open yet waits in the cursor, and is tried again when a grant or a
registration of its patient arrives. Each record that is opened is announced like any other read.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import TYPE_CHECKING, Final, Generic, TypeVar

from p2pmed.errors import DecodeError, Invalid, LocalProtocolError
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.patient.timelines.service import RECORDS, TimelineItem
from p2pmed.medical.record.records import RecordRetract
from p2pmed.medical.record.typed import Demographics
from p2pmed.sentences import say
from p2pmed.values import Discreet
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes32, Count, Wire

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

T = TypeVar("T")

WAITING_MAX: Final = 4_096
"""Closed records that are tried again; older ones are only counted."""
CURSOR_BYTES_MAX: Final = 9 * 1024 * 1024
MAY_OPEN: Final = ("access.", "patient.register", "record.reseal", "referral.")
"""Types after which a patient's closed records may open."""


class Followed(Discreet, Generic[T], kw_only=True):
    """One record from ``node.patients.follow``."""

    typed: T | None
    """``None`` where the resource says more than the type can hold: read ``item.resource``."""
    item: TimelineItem
    cursor: bytes
    """Pass it to ``follow`` to go on after this record."""
    closed: int
    """Records so far, of any type, that this device could not open."""


class _Cursor(Wire):
    events: bytes
    waiting: tuple[Bytes32, ...]
    given_up: Count


class Follower(Generic[T]):
    """One reader. Raises ``ConfigError`` or ``LocalProtocolError`` for a wrong type or cursor."""

    def __init__(self, node: Records, wanted: type[T], cursor: bytes | None) -> None:
        if not isinstance(wanted, type) or not hasattr(wanted, "to_fhir"):
            name = getattr(wanted, "__name__", type(wanted).__name__)
            raise Invalid(say("{0} is no clinical fact, such as Encounter", name))
        start = _Cursor(cbor.encode([]), (), 0)
        try:
            start = codec.decode(cursor, _Cursor, limit=CURSOR_BYTES_MAX) if cursor else start
        except DecodeError:
            raise LocalProtocolError("not a cursor of this node's events") from None
        self._node = node
        self._wanted = wanted
        self._resource = "Patient" if issubclass(wanted, Demographics) else wanted.__name__
        self._events = start.events
        self._given_up = start.given_up
        found = filter(None, map(node.find, start.waiting))
        self._waiting = {entry.id: entry.envelope.subject for entry in found}
        """The patient of each record that is still to be opened."""

    async def records(self) -> AsyncGenerator[Followed[T], None]:
        """See ``Registration.follow``."""
        for record in list(self._waiting):
            if followed := await self._opened(record):
                yield followed
        async with aclosing(self._node.events(cursor=self._events)) as events:
            async for happening in events:
                if happening.what == "stored" and happening.entry is not None:
                    self._events = happening.cursor
                    for record in self._due(happening.entry, happening.body):
                        if followed := await self._opened(record):
                            yield followed

    def _due(self, entry: Entry, body: Wire | None) -> list[bytes]:
        """The records to open now that ``entry`` has arrived."""
        while len(self._waiting) > WAITING_MAX:
            del self._waiting[next(iter(self._waiting))]
            self._given_up += 1
        patient, due = entry.envelope.subject, []
        if entry.kind.startswith(MAY_OPEN):
            due = [record for record, whose in self._waiting.items() if whose == patient]
        if entry.kind in RECORDS or isinstance(body, RecordRetract):
            due.append(body.record if isinstance(body, RecordRetract) else entry.id)
            self._waiting[due[-1]] = patient
        return list(dict.fromkeys(due))

    async def _opened(self, record: bytes) -> Followed[T] | None:
        self._node.sessions.must_be_open()
        items = await self._node.timelines.of(self._waiting[record], only={record})
        item = next((each for each in items if each.id == record), None)
        if item is not None and item.resource is None:
            return None
        del self._waiting[record]
        if item is None or item.kind != self._resource:
            return None
        typed = item.typed
        return Followed(
            typed=typed if isinstance(typed, self._wanted) else None,
            item=item,
            cursor=codec.encode(_Cursor(self._events, tuple(self._waiting), self._given_up)),
            closed=len(self._waiting) + self._given_up,
        )
