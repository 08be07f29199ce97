"""What the events that are kept say of packs: lots, contents, receipts and announcements."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread
from p2pmed.functions.desk import Desk
from p2pmed.medical.exchange.epcis.acts import Event, addressee, in_time, packs_in
from p2pmed.medical.exchange.epcis.answers import ExpectedLot
from p2pmed.medical.exchange.epcis.dialects import Lot, lot_of
from p2pmed.medical.exchange.epcis.identifiers import canonical, pack_uri
from p2pmed.medical.exchange.epcis.index import CODES_AT_ONCE, Index
from p2pmed.medical.exchange.epcis.query_language import read_query
from p2pmed.medical.exchange.epcis.times import epcis_time_text
from p2pmed.medical.supply.drugs import PACK_TABLE, Pack, devices_sharing_shelf, pack_key

EXPECTED_MS: Final = 180 * 86_400_000
"""For how long after its capture an announcement is looked at."""


class EarlierEvents:
    """Implements ``acts.Earlier``; ``withdrawn`` are ids whose withdrawal is not stored yet."""

    def __init__(
        self, index: Index, contents: Mapping[str, Sequence[str]], withdrawn: Collection[str] = ()
    ) -> None:
        self._index, self._contents, self._withdrawn = index, contents, withdrawn
        self._lots: dict[int, Lot | None] = {}
        """By event: a pallet's is opened once, not for each of its packs."""

    def inside(self, container: str) -> Iterable[str]:
        """Its contents."""
        return self._contents.get(container, ())

    def lot(self, pack: str) -> Lot | None:
        """What was last said of a pack when somebody commissioned it."""
        for number in reversed(self._index.holding("epc", [pack], self._withdrawn)):
            if number not in self._lots:
                self._lots[number] = lot_of(self._index.open(number) or {})
            if lot := self._lots[number]:
                return lot
        return None

    def is_case(self, gtin: str) -> bool:
        """Whether something was packed into a code of this GTIN."""
        return self._index.is_case(gtin, self._withdrawn)

    def acts(self, event_id: str) -> Sequence[bytes]:
        """The transactions that an event has caused, unless it was withdrawn before."""
        if self._index.known(event_id, declared=True):
            return ()
        known = self._index.known(event_id, declared=False)
        return [action for each in known for action in self._index.captured(each.n)[1]]


def codes_of(events: Iterable[Event]) -> list[str]:
    """The packs and containers that events name."""
    codes: list[str] = []
    for event in events:
        codes += [event["parentID"]] if "parentID" in event else []
        codes += (*event.get("epcList", ()), *event.get("childEPCs", ()))
    return codes


async def receipts_before(desk: Desk, index: Index, events: Iterable[Event]) -> list[Event]:
    """This shelf's receipts and destructions of what these events commission or pack."""
    codes = codes_of(each for each in events if each.get("action") == "ADD")
    numbers, shelf = set[int](), devices_sharing_shelf(desk.state(), desk.key)
    for at in range(0, len(codes), CODES_AT_ONCE):
        await yield_to_loop()
        some = [*map(canonical, codes[at : at + CODES_AT_ONCE])]
        for step in ("receiving", "destroying"):
            numbers.update(index.at_step(step, "epc", some))
    own = [await index.read(each) for each in sorted(numbers) if index.captured(each)[0] in shelf]
    return sorted(filter(None, own), key=in_time)


async def _recent_shipments(desk: Desk, index: Index) -> list[dict[str, Any]]:
    since = epcis_time_text(desk.now_ms() - EXPECTED_MS)
    requested = {"EQ_bizStep": "shipping|void_shipping", "GE_recordTime": since}
    numbers = index.find(read_query(requested, index.prefixes))
    events = [await index.read(each) for each in numbers if index.captured(each)[0]]
    holding = (e for e in events if e and not index.known(str(e["eventID"]), declared=True))
    return sorted(holding, key=lambda each: (in_time(each)[1], each["bizStep"] != "shipping"))


async def expected_lots(desk: Desk, index: Index) -> list[ExpectedLot]:
    """Packs whose last shipment is to this shelf, and which the ledger does not have yet."""
    events = await _recent_shipments(desk, index)
    earlier = EarlierEvents(index, await index.contents(codes_of(events)))
    shelf, is_for_us = devices_sharing_shelf(desk.state(), desk.key), dict[Pack, bool]()
    for event in events:
        is_ours = event["bizStep"] == "shipping" and addressee(desk.state(), event) in shelf
        packs = await in_thread(packs_in, event.get("epcList", ()), earlier.inside)
        is_for_us |= dict.fromkeys(packs, is_ours)
    lots = Counter[tuple[str, str]]()
    async for pack in desk.paced((pack for pack, is_ours in is_for_us.items() if is_ours), 32):
        if PACK_TABLE.get(desk.state(), pack_key(pack.gtin, pack.serial)) is None:
            lot = earlier.lot(canonical(pack_uri(pack.gtin, pack.serial)))
            lots[pack.gtin, lot[0] if lot else ""] += 1
    return [
        ExpectedLot(gtin=gtin, lot=lot, packs=packs)
        for (gtin, lot), packs in lots.items()
        if not earlier.is_case(gtin)
    ]
