"""Events about packs, as the ledger's own transactions: commissioned, packed, shipped, received,
destroyed.

Rule: a transaction is written only where the ledger's rules would apply it. So each is tried first,
on a copy of the state that has those before it. An event that moves nothing here is kept all the
same: it is what somebody saw.

What is done at another place is that place's to write. A place that no member names is taken for
the author's own, unless the author has a location number and makes no packs. Packs that the same
document later announces, or sends to a stranger, were never on the author's shelf.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import count
from typing import Any, Final, Protocol, TypeAlias

from p2pmed.functions.desk import Desk
from p2pmed.kinds.roles import Role
from p2pmed.ledger.state import BlockContext, Layer, Readable
from p2pmed.ledger.transaction import PLAIN, Entry, Envelope, LogKey
from p2pmed.medical.exchange.epcis.dialects import Lot, lot_of
from p2pmed.medical.exchange.epcis.history import device_at
from p2pmed.medical.exchange.epcis.identifiers import (
    box_of,
    canonical,
    class_of,
    gln_of,
    pack_of,
    pack_uri,
)
from p2pmed.medical.exchange.epcis.rules import ACTS_MAX, location_of
from p2pmed.medical.exchange.epcis.tally import ALREADY_BOOKED, WITHDRAWN, Tally
from p2pmed.medical.exchange.epcis.times import parse_epcis_time
from p2pmed.medical.exchange.epcis.vocabulary import word
from p2pmed.medical.supply.drugs import (
    PACK_TABLE,
    PACKS_PER_ENTRY_MAX,
    Commission,
    DestroyPacks,
    Pack,
    PackBox,
    PartialReceive,
    Receive,
    Ship,
    UnpackBox,
    devices_sharing_shelf,
    pack_key,
    under_way,
)
from p2pmed.medical.transaction_types import medical_registry
from p2pmed.mesh.machine import MedicalMachine
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

Event: TypeAlias = Mapping[str, Any]
Step: TypeAlias = tuple[Wire, Sequence[Pack], str]
"""A transaction, the packs that it moves, and the field of ``MovedPacks`` that counts them."""
ELSEWHERE: Final = say("the event happened at another place")
IN_THE_RECORDS: Final = say("they are in the records already")
DESTROYED: Final = "destroyed"
"""The reason that such an event gives."""
LEVELS_MAX: Final = 8
"""Containers within each other."""
PACKS_AT_ONCE: Final = 128
"""In a transaction that commissions or destroys: a block cannot execute less than one.

Shipments are not divided so finely, since a box is unpacked when only a part of it moves."""


class Earlier(Protocol):
    """What the events that were captured before tell, without the withdrawn ones."""

    def inside(self, container: str) -> Iterable[str]:
        """Its contents."""

    def lot(self, pack: str) -> Lot | None:
        """What its maker said of it."""

    def is_case(self, gtin: str) -> bool:
        """Whether something was packed into a code of this GTIN."""

    def acts(self, event_id: str) -> Sequence[bytes]:
        """The transactions that an event has caused."""


def in_time(event: Event) -> tuple[bool, int, int]:
    """The order in which events take effect; withdrawals come first.

    Many programs give all events of a file one time.
    """
    step = {"commissioning": 0, "shipping": 2}.get(event.get("bizStep", ""), 1)
    return "errorDeclaration" not in event, parse_epcis_time(event["eventTime"]) or 0, step


def addressee(view: Readable, event: Event) -> bytes | None:
    """The member to which a shipment is delivered; its buyer only if it names no other place."""
    for kind in ("location", "possessing_party", "owning_party", ""):
        parties = event.get("destinationList", ())
        if places := [e["destination"] for e in parties if kind in (word(e["type"]), "")]:
            return next((device for each in places for device in device_at(view, each)), None)
    return None


def _without_serials(amount: Mapping[str, Any]) -> str:
    """Why an element of a ``quantityList`` moves no pack, and what a person can do."""
    product, lot = class_of(amount["epcClass"])
    return say(
        "product {0}, lot {1}, amount {2}: without serial numbers, enter it under Stock by hand",
        *(product, lot or "?", f"{amount.get('quantity', '?')} {amount.get('uom', '')}".strip()),
    )


class Movements:
    """What events move. Call ``of`` for each of them, in their order, which is ``in_time``."""

    def __init__(self, desk: Desk, events: Sequence[Event], earlier: Earlier, tally: Tally) -> None:
        self._desk, self._earlier, self._tally = desk, earlier, tally
        self._view = Layer(desk.state())
        self._machine = MedicalMachine(medical_registry(), lambda chain, device: None)
        self._numbers = count(1)
        self._held: dict[str, dict[str, None]] = {}
        """Contents of containers, as changed by these events."""
        self._shelf = devices_sharing_shelf(self._view, desk.key)
        known = member(self._view, desk.key)
        self._is_maker = known is not None and Role.MANUFACTURER.value in known.roles
        self._has_number = any(location_of(self._view, each) for each in self._shelf)
        events = [each for each in events if "errorDeclaration" not in each]
        self._named = _lots_in(events)
        """Lots that these events name, by pack."""
        parents = (pack_of(each["parentID"]) for each in events if _is_packing(each))
        self._cases = {each.gtin: True for each in parents if each}
        self._sent_at = {} if self._is_maker else self._sent_by_others(events)

    def of(self, event: Event) -> list[Wire]:
        """The transactions that say what ``event`` does."""
        if "errorDeclaration" in event:
            return self._applied(self._withdrawn(event))
        match event["type"], event.get("bizStep"), event.get("action"):
            case "AggregationEvent", _, "ADD" | "DELETE" if "parentID" in event:
                return self._applied(self._packed(event))
            case "ObjectEvent", "commissioning", "ADD":
                return self._applied(self._commissioned(event))
            case "ObjectEvent", "shipping", "OBSERVE":
                return self._applied(self._shipped(event))
            case "ObjectEvent", "void_shipping", "OBSERVE":
                return self._applied(self._voided(event))
            case "ObjectEvent", "receiving", "OBSERVE" | "ADD":
                return self._applied(self._received(event))
            case "ObjectEvent", "destroying", "DELETE":
                return self._applied(self._destroyed(event))
        self._tally.events[say("this kind of event moves no packs")] += 1
        return []

    def made_up(self, event: Event) -> list[Wire]:
        """What an earlier receipt or destruction does to packs that only now have a lot."""
        tally, self._tally = self._tally, Tally()
        if event.get("bizStep") == "receiving" and self._is_here(event):
            found = self._applied(self._taken_in(self._about(event), event))
        else:
            found = self.of(event) if event.get("bizStep") == "destroying" else []
        for move, packs in self._tally.moves.items():
            tally.note_moved(packs, move)
        self._tally = tally
        return found

    def _applied(self, steps: Iterable[Step]) -> list[Wire]:
        found = []
        for body, packs, move in steps:
            if refusal := self._refusal(body):
                self._tally.note_stayed(packs, self._desk.meaning(refusal))
            else:
                self._tally.note_moved(packs, move)
                found.append(body)
        return found

    def _sent_by_others(self, events: Iterable[Event]) -> dict[Pack, tuple[bool, int, int]]:
        """When each pack is last shipped otherwise than from here to another member."""
        held: dict[str, dict[str, None]] = {}
        sent: dict[Pack, tuple[bool, int, int]] = {}

        def inside(uri: str) -> Iterable[str]:
            return held[uri] if uri in held else self._earlier.inside(uri)

        for event in events:
            if _is_packing(event):
                parent = canonical(event["parentID"])
                held[parent] = packed_into(dict.fromkeys(inside(parent)), event)
            elif event.get("bizStep") == "shipping":
                to = addressee(self._view, event)
                if to is None or to in self._shelf or not self._is_here(event):
                    packs = packs_in(event.get("epcList", ()), inside)
                    sent |= dict.fromkeys(packs, in_time(event))
        return sent

    # --- one event ----------------------------------------------------------------------------

    def _withdrawn(self, event: Event) -> Iterator[Step]:
        """A shipment that is still on its way is taken back; the ledger undoes nothing else."""
        movements_made = set(self._earlier.acts(str(event["eventID"])))
        leaving = {key: row for key, row in under_way(self._desk) if key in movements_made}
        for key, row in leaving.items():
            yield Receive(shipment=key), row.units, "taken_back"
        if movements_made - set(leaving):
            self._tally.warnings[ALREADY_BOOKED] += 1
        self._tally.events[WITHDRAWN] += not movements_made

    def _voided(self, event: Event) -> Iterator[Step]:
        self._tally.note_stayed(packs := self._about(event), say("their shipment is cancelled"))
        voided = set(packs)
        for key, row in under_way(self._desk):
            if row.sender in self._shelf and voided.issuperset(row.units):
                yield Receive(shipment=key), row.units, "taken_back"

    def _packed(self, event: Event) -> Iterator[Step]:
        parent = canonical(event["parentID"])
        before = dict.fromkeys(self._contents(parent))
        after = self._held[parent] = packed_into(before, event)
        box, children = box_of(parent), list(map(canonical, event.get("childEPCs", ())))
        packs = tuple(pack for uri in children if (pack := pack_of(uri)) and self._is_known(pack))
        if not box or not self._is_here(event):
            return
        if event["action"] == "ADD":
            names = [(box_of(uri), pack_of(uri)) for uri in children]
            boxes = tuple(name for name, pack in names if name and pack not in packs)
            if packs or boxes:
                yield PackBox(box=box, units=packs, boxes=boxes), (), ""
        elif packs or not after:
            yield UnpackBox(box=box, units=packs if after else ()), (), ""

    def _commissioned(self, event: Event) -> Iterator[Step]:
        named = packs_in(event.get("epcList", ()), _nothing)
        packs = [pack for pack in named if not self._is_case(pack)]
        self._warn_of_other_lot(packs, lot_of(event))
        if self._is_here(event):
            self._tally.note_stayed(packs, IN_THE_RECORDS)
            yield from self._taken_in(packs, event)
        else:
            self._tally.note_stayed(packs, ELSEWHERE)

    def _warn_of_other_lot(self, packs: Iterable[Pack], said: Lot | None) -> None:
        rows = (PACK_TABLE.get(self._view, pack_key(each.gtin, each.serial)) for each in packs)
        for lot, number in Counter((row.lot, row.expiry) for row in rows if row).items():
            if said and lot != said:
                self._tally.other_lots[lot, said] += number

    def _taken_in(self, packs: Iterable[Pack], event: Event) -> Iterator[Step]:
        by_lot: dict[tuple[str, Lot], list[Pack]] = {}
        now = in_time(event)
        for pack in (each for each in packs if not self._is_known(each)):
            if self._sent_at.get(pack, now) > now:
                self._tally.note_stayed([pack], ELSEWHERE)
            elif lot := self._lot(pack):
                by_lot.setdefault((pack.gtin, lot), []).append(pack)
            else:
                self._tally.note_stayed([pack], say("no event names their lot and expiry"))
        total = sum(map(len, by_lot.values()))
        for (gtin, (name, expiry)), same in by_lot.items():
            for some in _slices(same, total):
                serials, maker = tuple(each.serial for each in some), self._desk.key
                body = Commission(gtin=gtin, lot=name, expiry=expiry, serials=serials, maker=maker)
                yield body, some, "taken_in"

    def _shipped(self, event: Event) -> Iterator[Step]:
        to, packs = addressee(self._view, event), self._about(event)
        if to in self._shelf:
            self._tally.note_stayed(packs, IN_THE_RECORDS)
            self._tally.note_expected(each for each in packs if not self._is_known(each))
        elif not self._is_here(event):
            self._tally.note_stayed(packs, ELSEWHERE)
        elif to is None:
            why = say("no member has the location number of their destination")
            self._tally.note_stayed(packs, why)
        else:
            packs = self._known_of(packs)
            for at in range(0, len(packs), PACKS_PER_ENTRY_MAX):
                units = tuple(packs[at : at + PACKS_PER_ENTRY_MAX])
                yield Ship(units=units, to=to), units, "shipped"

    def _destroyed(self, event: Event) -> Iterator[Step]:
        packs = self._about(event)
        if not self._is_here(event):
            self._tally.note_stayed(packs, ELSEWHERE)
            return
        packs = self._known_of(packs)
        for some in _slices(packs, len(packs)):
            yield DestroyPacks(units=some, reason=DESTROYED), some, "destroyed"

    def _received(self, event: Event) -> Iterator[Step]:
        come = self._about(event)
        if not self._is_here(event):
            self._tally.note_stayed(come, ELSEWHERE)
            return
        self._tally.note_stayed(come, say("they are in the records, but not on their way here"))
        arrived = set(come)
        for key, row in under_way(self._desk):
            units = tuple(unit for unit in row.units if unit in arrived)
            if units and row.to in self._shelf:
                whole = len(units) == len(row.units)
                body = Receive(shipment=key) if whole else PartialReceive(shipment=key, units=units)
                yield body, units, "received"
        yield from self._taken_in(come, event)

    # --- what is known ------------------------------------------------------------------------

    def _is_known(self, pack: Pack) -> bool:
        return PACK_TABLE.get(self._view, pack_key(pack.gtin, pack.serial)) is not None

    def _known_of(self, packs: Sequence[Pack]) -> list[Pack]:
        self._tally.note_stayed(packs, say("they were never taken in"))
        return list(filter(self._is_known, packs))

    def _is_case(self, pack: Pack) -> bool:
        """A GTIN's first digit does not tell: a medicine's primary pack may have any."""
        if pack.gtin not in self._cases:
            self._cases[pack.gtin] = self._earlier.is_case(pack.gtin)
        return self._cases[pack.gtin]

    def _about(self, event: Event) -> list[Pack]:
        """The packs that an event names, with those in its containers."""
        codes = event.get("epcList", ())
        unfilled = (pack_of(e) for e in codes if not any(self._contents(canonical(e))))
        amounts = event.get("quantityList", ())
        self._tally.events.update(map(_without_serials, amounts))
        if not (codes or amounts) or any(e is None or self._is_case(e) for e in unfilled):
            self._tally.events[say("no pack is known for a container or quantity")] += 1
        every = packs_in(codes, self._contents)
        return [each for each in every if not self._is_case(each) or self._is_known(each)]

    def _is_here(self, event: Event) -> bool:
        """Whether it happened where the author stands, as far as members say where they stand."""
        places = [event[name]["id"] for name in ("readPoint", "bizLocation") if name in event]
        if event.get("bizStep") != "receiving":  # only then is the second where it happened
            del places[1:]
        if devices := {device for place in places for device in device_at(self._view, place)}:
            return not devices.isdisjoint(self._shelf)
        return self._is_maker or not (self._has_number and any(map(gln_of, places)))

    def _contents(self, uri: str) -> Iterable[str]:
        known = self._held.get(uri)
        return self._earlier.inside(uri) if known is None else known

    def _lot(self, pack: Pack) -> Lot | None:
        uri = canonical(pack_uri(pack.gtin, pack.serial))
        return self._named.get(uri) or self._earlier.lot(uri)

    def _refusal(self, body: Wire) -> str:
        """Why the rules would refuse it now; if empty, it stands in the copy of the state."""
        kind, now = medical_registry().of(body), self._desk.now_ms()
        envelope = Envelope(
            version=PLAIN,
            incarnation=bytes(16),
            seq=0,
            prev=bytes(32),
            ledger=b"",
            hlc=now << 16,
            wall=now,
            clock=0,
            kind=kind.name,
            kind_version=kind.version,
            actor=b"",
            subject=b"",
            refs=(),
            body=codec.plain(body),
        )
        entry = Entry(
            id=next(self._numbers).to_bytes(32, "big"),
            log_key=LogKey(self._desk.key, bytes(16)),
            envelope=envelope,
            raw=b"",
            signature=b"",
            to_be_signed=b"",
        )
        context = BlockContext(
            network=self._desk.network, ledger=b"", height=0, time_ms=now, provisional=True
        )
        tried = Layer(self._view)
        if not (verdict := self._machine.apply(entry, tried, context)).applied:
            return verdict.code
        for key, value in tried.writes.items():
            self._view.delete(key) if value is None else self._view.put(key, value)
        return ""


def _slices[T](packs: Sequence[T], of: int) -> Iterator[tuple[T, ...]]:
    """Packs for one transaction each: few, unless their event, ``of`` so many packs, could not
    name all these transactions.
    """
    size = PACKS_AT_ONCE if of <= PACKS_AT_ONCE * ACTS_MAX // 2 else PACKS_PER_ENTRY_MAX
    return (tuple(packs[at : at + size]) for at in range(0, len(packs), size))


def _nothing(uri: str) -> Iterable[str]:
    return ()


def _lots_in(events: Iterable[Event]) -> dict[str, Lot]:
    lots = ((each, lot) for each in events if (lot := lot_of(each)))
    return {canonical(code): lot for each, lot in lots for code in each.get("epcList", ())}


def _is_packing(event: Event) -> bool:
    return event["type"] == "AggregationEvent" and "parentID" in event


def packs_in(uris: Iterable[str], inside: Callable[[str], Iterable[str]]) -> list[Pack]:
    """The packs that codes name, and those in containers among them; each once."""
    found: dict[Pack, None] = {}
    level = [canonical(uri) for uri in uris]
    for _ in range(LEVELS_MAX):
        if not level:
            break
        found |= {pack: None for uri in level if (pack := pack_of(uri))}
        level = [child for uri in level for child in inside(uri)]
    return list(found)


def packed_into(there: dict[str, None], event: Mapping[str, Any]) -> dict[str, None]:
    """The contents of a container after an aggregation event."""
    children = dict.fromkeys(map(canonical, event.get("childEPCs", ())))
    if event["action"] == "DELETE":
        return {each: None for each in there if each not in children} if children else {}
    return {**there, **children}
