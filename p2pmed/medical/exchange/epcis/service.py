"""``node.epcis``: supply events in and out, as makers, wholesalers and their programs have them.

What is captured is kept as it came, and moves packs in the ledger where its rules let it
(``acts.py``). The HTTP interface below ``/epcis`` asks the same service.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import chain
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias, cast

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import OnLoop, in_thread, in_thread_if_large
from p2pmed.aio.write_locks import WorkLock
from p2pmed.functions.answers import Written
from p2pmed.functions.function import Says, act, counts_as_operation
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.references import references
from p2pmed.functions.roles import ALL_STAFF, STOCK_ROLES
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.exchange.epcis import formatters
from p2pmed.medical.exchange.epcis.acts import Event, Movements, in_time
from p2pmed.medical.exchange.epcis.answers import CapturedEvents, ExpectedPacks, FoundEvents, Seen
from p2pmed.medical.exchange.epcis.documents import (
    EVENTS_MAX,
    Document,
    as_json,
    master_data,
    read_document,
)
from p2pmed.medical.exchange.epcis.earlier_events import (
    EarlierEvents,
    codes_of,
    expected_lots,
    receipts_before,
)
from p2pmed.medical.exchange.epcis.index import Index, mark_of
from p2pmed.medical.exchange.epcis.members import EpcisFieldError
from p2pmed.medical.exchange.epcis.query_language import read_query
from p2pmed.medical.exchange.epcis.rules import (
    ACTS_MAX,
    EVENT_BYTES_MAX,
    PACKED_BYTES_MAX,
    Captured,
    Location,
    packed,
)
from p2pmed.medical.exchange.epcis.tally import WITHDRAWN, Tally
from p2pmed.sentences import say
from p2pmed.wire.codec import Wire
from p2pmed.wire.saved_text import marked_encoding

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.medical.context import Records

__all__ = ["EVENTS_MAX", "FILE_BYTES_MAX", "Doubled", "Epcis"]

FILE_BYTES_MAX: Final = 16 * 1024 * 1024
REPORTED_MAX: Final = 50
CODES_REPORTED_MAX: Final = 50_000
"""``events`` lists no further event once it has listed so many codes."""
A_SLICE: Final = 32
STEPS_AT_ONCE_MAX: Final = 4_096
"""That a node writes together."""


Body: TypeAlias = Wire | Callable[[Sequence[bytes]], Wire]
"""Of a transaction, or what makes it from the ids of those before it."""


class Doubled(EpcisFieldError):
    """An event of this id is here, and says something else."""


class Epcis:
    """``node.epcis``: capture and query supply chain events (GS1 EPCIS 2.0)."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._desk = node.desk
        self._capturing = WorkLock()

    @cached_property
    def index(self) -> Index:
        """The search index of events; call its ``catch_up`` before a query."""
        return Index(self._node)

    @act(STOCK_ROLES, example="shipment.json", words=formatters.captured, does="Save")
    async def capture(
        self,
        file: Annotated[str, Says(help="a document or an event, in JSON or XML", form="path")],
        *,
        proceed: Annotated[bool, Says(help="keep the good events of a document, too")] = False,
    ) -> CapturedEvents:
        """Capture the events in a file.

        All or none are kept. Packs that they commission, ship or receive here move in the ledger.
        """
        raw = await self._desk.file(file, FILE_BYTES_MAX)
        xml = raw[:1_024].decode(marked_encoding(raw), "ignore").lstrip().startswith("<")
        document = await asyncio.to_thread(read_document, raw, xml=xml)
        if document.faults and not proceed:
            raise document.faults[0]
        tally = Tally()
        faults = [*document.faults, *await self.keep(document, proceed=proceed, tally=tally)]
        if faults and not proceed:
            raise faults[0]
        return CapturedEvents(
            events=len(document.events) - (len(faults) - len(document.faults)),
            refused=tuple(map(str, faults)),
            moved=tally.result(),
        )

    @act(ALL_STAFF, words=formatters.expected)
    async def expected(self) -> ExpectedPacks:
        """List the packs that suppliers have announced in the last 180 days, and have not come."""
        await self.index.catch_up()
        return ExpectedPacks(lots=tuple(await expected_lots(self._desk, self.index)))

    @act(
        ALL_STAFF,
        example="EQ_bizStep=shipping GE_eventTime=2026-12-01T00:00:00Z",
        words=formatters.found,
    )
    async def events(
        self,
        conditions: Annotated[
            OneOrMore[str], Says(help="as EPCIS 2.0 names them: MATCH_anyEPC=...")
        ] = (),
    ) -> FoundEvents:
        """Find events, the newest first.

        The list ends after 50 events or 50,000 codes, and says how many events it leaves out.
        """
        requested = dict(each.partition("=")[::2] for each in conditions)
        await self.index.catch_up()
        query = read_query({"orderBy": "eventTime", **requested}, self.index.prefixes)
        found: list[Seen] = []
        numbers = self.index.find(query)
        more = len(numbers)
        for number in numbers:
            event, more = await self.index.read(number), more - 1
            if event is not None:
                found.append(formatters.seen(event))
            codes = sum(len(each.about) for each in found)
            if (
                len(found) >= min(REPORTED_MAX, query.first or REPORTED_MAX)
                or codes >= CODES_REPORTED_MAX
            ):
                break
        return FoundEvents(events=tuple(found), more=more)

    @act(STOCK_ROLES, example="0614141000005")
    async def place(
        self, gln: Annotated[str, Says(help="GS1's Global Location Number, 13 digits")]
    ) -> Written:
        """Set this device's GS1 Global Location Number (GLN).

        Shipments that name it come here.
        """
        number = "".join(gln.split())
        return Written(
            receipt=await self._desk.submit(validated_body(lambda: Location(gln=number)))
        )

    # --- for the HTTP interface ---------------------------------------------------------------

    @counts_as_operation("capture", turn=TurnMode.NONE)
    async def keep(
        self, document: Document, *, proceed: bool, tally: Tally | None = None
    ) -> list[EpcisFieldError]:
        """Store an EPCIS document's events durably, and return the errors of invalid ones.

        If there are any, nothing is stored unless ``proceed``. Known events are left unchanged.
        ``tally`` is told what moves.

        Raises ``Conflict`` where the mesh does not know events yet.
        """
        async with self._capturing:
            await self.index.catch_up()
            events, faults = await self._new(document.events)
            if faults and not proceed:
                return faults
            tally, known = tally or Tally(), len(document.events) - len(events) - len(faults)
            tally.events[say("captured before")] += known
            bodies = await self._bodies(events, tally)
            if document.vocabularies:
                whole = as_json(master_data(document.vocabularies))
                if _is_too_long(whole, raw := packed(whole)):
                    raise EpcisFieldError.of(
                        "vocabularyList", "too long; say it in several documents"
                    )
                bodies.append(Captured(event=raw))
            if len(bodies) > STEPS_AT_ONCE_MAX:
                raise EpcisFieldError.of(
                    "eventList", "it moves too many packs at once", hint="send it in parts"
                )
            if bodies:
                await self._node.submit_drafts(await self._drafts(bodies))
                await self.index.catch_up()
        return faults

    async def _new(
        self, events: Sequence[Mapping[str, Any]]
    ) -> tuple[list[tuple[Mapping[str, Any], bytes]], list[EpcisFieldError]]:
        """Events that are not here, with their bytes; faults of those that cannot be."""
        found: dict[bytes, tuple[Mapping[str, Any], bytes]] = {}
        names: dict[str, bytes] = {}
        faults: list[EpcisFieldError] = []
        for number, event in enumerate(events):
            if number % A_SLICE == 0:
                await yield_to_loop()
            whole, raw, mark = await in_thread_if_large(_weight(event), _encoded_event, event)
            name = str(event["eventID"])
            declared = "errorDeclaration" in event  # that may be said several times
            marks = {each.mark for each in self.index.known(name, declared=declared)}
            marks |= {names[name]} if name in names and not declared else set()
            if mark in marks or mark in found:
                continue
            if _is_too_long(whole, raw):
                faults.append(
                    EpcisFieldError(f"eventList[{number}]: too long; say it in several events")
                )
            elif marks and not declared:
                faults.append(Doubled(f"eventList[{number}].eventID: another event has it"))
            else:
                found[mark] = (event, raw)
                names |= {} if declared else {name: mark}
        return list(found.values()), faults

    async def _bodies(self, events: Sequence[tuple[Event, bytes]], tally: Tally) -> list[Body]:
        """Transactions: what the events move, by time; then the events, which name them."""
        await self._desk.catch_up()
        order = sorted(range(len(events)), key=lambda at: in_time(events[at][0]))
        movements = await self._movements([events[at][0] for at in order], tally)
        bodies, kept = list[Body](), dict[int, Body]()
        async for at in self._desk.paced(order, A_SLICE):
            (event, raw), movements_made = events[at], next(movements)
            if len(movements_made) > ACTS_MAX:
                raise EpcisFieldError.of(
                    "eventList",
                    "{0} moves packs of more than {1} shipments or lots",
                    str(event["eventID"])[:128],
                    ACTS_MAX,
                    hint="say it in several events",
                )
            start = len(bodies)
            bodies += movements_made
            kept[at] = _naming(raw, start, len(bodies))
        return [*bodies, *chain.from_iterable(movements), *map(kept.__getitem__, sorted(kept))]

    async def _movements(self, events: Sequence[Event], tally: Tally) -> Iterator[list[Wire]]:
        """What each event moves, and then what earlier receipts move only now.

        It is worked out in a thread: one code may stand for a whole pallet.
        """
        withdrawn = {each["eventID"] for each in events if "errorDeclaration" in each}
        async for each in self._desk.paced(events, A_SLICE):
            if self.index.known(each["eventID"], declared=True):  # its withdrawal came first
                withdrawn.add(each["eventID"])
        before = await receipts_before(self._desk, self.index, events)
        before = [each for each in before if each["eventID"] not in withdrawn]
        contents = await self.index.contents(codes_of([*events, *before]), withdrawn)
        desk = cast("Desk", OnLoop(self._desk, through=("state", "views")))
        earlier = EarlierEvents(cast("Index", OnLoop(self.index)), contents, withdrawn)

        def counts(event: Event) -> bool:
            return "errorDeclaration" in event or event["eventID"] not in withdrawn

        def moved() -> list[list[Wire]]:
            movements = Movements(desk, [*filter(counts, events)], earlier, tally)
            tally.events[WITHDRAWN] += sum(not counts(each) for each in events)
            found = [movements.of(each) if counts(each) else [] for each in events]
            return [*found, *map(movements.made_up, before)]

        return iter(await in_thread(moved))

    async def _drafts(self, bodies: Sequence[Body]) -> list[Draft]:
        drafts = []
        async for body in self._desk.paced(bodies, 2):  # each may name hundreds of packs
            refs = await references(self._node, body, b"", ()) if isinstance(body, Wire) else ()
            drafts.append(Draft(body=body, refs=refs))
        return drafts


def _encoded_event(event: Mapping[str, Any]) -> tuple[bytes, bytes, bytes]:
    """An event as JSON, the same packed, and its mark."""
    whole = as_json(event)
    return whole, packed(whole), mark_of(event)


def _weight(value: Any) -> int:
    """About how long ``value`` is as JSON; a long list is not gone through."""
    if isinstance(value, Mapping | list):
        parts = value.values() if isinstance(value, Mapping) else value
        return 40 * len(value) if len(value) > 512 else sum(map(_weight, parts))
    return 40


def _is_too_long(whole: bytes, raw: bytes) -> bool:
    """Whether the ledger does not take it, in JSON or compressed."""
    return len(whole) > EVENT_BYTES_MAX or len(raw) > PACKED_BYTES_MAX


def _naming(raw: bytes, start: int, end: int) -> Callable[[Sequence[bytes]], Wire]:
    return lambda ids: Captured(event=raw, acts=tuple(ids[start:end]))
