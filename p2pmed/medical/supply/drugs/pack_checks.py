"""Is this pack genuine, and may it be used? For a counter, and for the person whose pack it is."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.functions.argument_types import Card, Patient
from p2pmed.functions.as_of import AS_OF_OWN_VIEW, AsOf
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ALL_STAFF
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.state import Layer, Readable
from p2pmed.medical.record.access import visitor_records
from p2pmed.medical.record.access.medicine_names import with_card
from p2pmed.medical.record.implants import Implant
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.supply.coldchain import ColdItem, used_of
from p2pmed.medical.supply.drugs import dispensed_packs, formatters
from p2pmed.medical.supply.drugs.alerts import SEEN, SeenPack, is_elsewhere
from p2pmed.medical.supply.drugs.answers import Advice, CheckedPack, HandedPack
from p2pmed.medical.supply.drugs.argument_types import Expiry, LotNumber, Scanned, SerialNumber
from p2pmed.medical.supply.drugs.barred_packs import bars
from p2pmed.medical.supply.drugs.codes import PackCode
from p2pmed.medical.supply.drugs.county_lookups import REFUSED_HANDOVER
from p2pmed.medical.supply.drugs.devices import is_device
from p2pmed.medical.supply.drugs.dispense_reversal import is_undone
from p2pmed.medical.supply.drugs.likeness import alike
from p2pmed.medical.supply.drugs.pack_trace import pack_recipient, shown_patient
from p2pmed.medical.supply.drugs.queries import (
    UnitStatus,
    VerifyReason,
    devices_sharing_shelf,
    verify_unit,
)
from p2pmed.medical.supply.drugs.questions import (
    GTIN_DIGITS,
    pack_shown,
    pack_thing,
    parse_scanned_pack,
)
from p2pmed.medical.supply.drugs.rows import (
    LOT_TABLE,
    PACK_TABLE,
    PackRow,
    PackState,
    lot_key,
    pack_key,
)
from p2pmed.medical.supply.drugs.unbooked_packs import dispensed_by_lost_device, dispensed_elsewhere
from p2pmed.medical.supply.medicines import pack_name
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

PACK = "09506000134352"


PERHAPS_DISPENSED: Final = say(
    "It may have been handed out: its place wrote so, and the county refused that entry."
)
DECIDED_ELSEWHERE: Final = say(
    "It may have been handed out: its place wrote so, and that entry is decided elsewhere."
)


class PackChecks:
    """What ``node.drugs`` says of one pack."""

    def __init__(self, node: Records) -> None:
        self._desk = node.desk
        self._node = node

    @act(
        ALL_STAFF,
        name="verify",
        example=f"{PACK} A0001 L1 2027-03-31",
        words=formatters.checked,
        good="verified",
        reads_to="show",
    )
    async def scan(
        self,
        gtin: Scanned,
        serial: SerialNumber = "",
        lot: LotNumber = "",
        expiry: Expiry = "",
        *,
        patient: Annotated[
            Patient | None,
            Says(
                help=(
                    "to check that it is this patient's pack: name, card number or reference number"
                )
            ),
        ] = None,
        card: Card | None = None,
    ) -> CheckedPack:
        """Is this pack genuine, and may it be used?

        Without its lot or expiry date the answer says what the pack has to show. A pack that is
        scanned here, though the ledger has it on another shelf, alerts both places.
        """
        await self.ask_county(gtin, serial, patient, card)
        found = self.verify(gtin, serial, lot, expiry, patient=patient, card=card)
        is_scan = len(gtin.strip()) > GTIN_DIGITS  # what is typed may be asked from afar
        if not is_scan or not await self._alert(
            parse_scanned_pack(self._desk, gtin, serial=serial)
        ):
            return found
        return replace(found, alerted=True)

    async def ask_county(
        self, gtin: str, serial: str, patient: bytes | None, card: Card | None
    ) -> None:
        """Internal: before ``verify``, a village asks for news of the pack and of its patient."""
        if thing := pack_shown(self._desk, gtin, serial):
            await self._desk.asking.ask(thing, force=True)
        if who := card.patient if card is not None else patient:
            with with_card(self._node, card):
                await visitor_records.refresh(self._node, who)

    async def _alert(self, code: PackCode) -> bool:
        """Tell once that a pack is here which cannot be, or of which there is no news yet; whether
        it cannot be here.
        """
        with self._desk.asking.reading(pack_thing(self._desk, code)):
            state = self._desk.state()
        row, me = (
            PACK_TABLE.get(state, pack_key(code.gtin, code.serial)),
            member(state, self._desk.key),
        )
        if me is None or (row is not None and not is_elsewhere(state, row, me.place)):
            return False
        reported = any(
            (seen.pack, seen.serial, seen.place) == (code.gtin, code.serial, me.place)
            and not seen.settled
            for _, seen in SEEN.scan(state)
        )
        if not reported and self._desk.knows("drug.seen", 1):
            await self._desk.submit(SeenPack(gtin=code.gtin, serial=code.serial))
        return row is not None

    def verify(
        self,
        gtin: str,
        serial: str = "",
        lot: str = "",
        expiry: str = "",
        *,
        patient: bytes | None = None,
        card: Card | None = None,
    ) -> CheckedPack:
        """Check whether a pack is genuine, as ``scan`` does, without raising an alert."""
        code = parse_scanned_pack(
            self._desk, gtin, serial=serial, lot=lot, expiry=expiry, needed=("serial",)
        )
        own = Recalls(self._desk).marked()
        with self._desk.asking.reading(pack_thing(self._desk, code)) as as_of:
            state = _with_recall(self._desk.state(), own, code)
            return self._checked(state, code, as_of, patient, card)

    def _checked(
        self, state: Readable, code: PackCode, as_of: AsOf, patient: bytes | None, card: Card | None
    ) -> CheckedPack:
        now = self._desk.days.this_day() * DAY_MS
        state, doubt = self._with_unapplied(state, code, as_of, patient, card)
        row = PACK_TABLE.get(state, pack_key(code.gtin, code.serial))
        unseen = tuple(name for name in ("lot", "expiry") if row and not getattr(code, name))
        if row:
            seen = {name: getattr(row, name) for name in unseen}
            code = replace(code, **seen)
        found = verify_unit(state, code.gtin, code.serial, code.lot, code.expiry or 0, time_ms=now)
        if row is None and not as_of.checked:  # nobody has found a mismatch
            found = replace(found, reason=VerifyReason.NO_REASON)
        dispensed = None
        if row is not None and found.status is UnitStatus.DISPENSED:
            with with_card(self._node, card):
                dispensed = self._dispensed_text(
                    row, card.patient if card is not None else patient or b""
                )
        its_lot = row.lot if row else code.lot  # a recall may come from where the pack's news is
        known = LOT_TABLE.get(state, lot_key(code.gtin, its_lot)) if its_lot else None
        recalled = known is not None and known.recalled
        expired = row is not None and now >= (row.expiry + 1) * DAY_MS
        barred = tuple(bars(state, code.gtin, code.serial, row, now)) if row else ()
        own = dispensed is not None and dispensed.yours and found.reason is VerifyReason.NO_REASON
        usable = found.verified or (own and not (barred or found.recalled_like))
        warm = used_of(self._desk, ColdItem(code.gtin, code.lot, code.serial), "") if row else None
        is_sure = own or (as_of.is_current and not doubt)
        answer = CheckedPack(
            verified=usable and is_sure and not unseen,
            status=found.status,
            reason=None if usable else found.reason,
            holder=self._desk.describe(found.holder) if found.holder else None,
            by_maker=found.by_maker,
            last=found.last or None,
            recalled=recalled,
            expired=expired,
            handed=dispensed,
            lot=found.lot or None,
            expiry=day_text(row.expiry) if row else None,
            unseen=unseen,
            lot_alike=alike(code.lot, found.lot) if found.lot else False,
            like=found.like,
            recalled_like=found.recalled_like,
            news=self._desk.news_ms(),
            name=pack_name(state, own_place(self._desk), code.gtin),
            barred=(*dict.fromkeys(bar.reason.meaning for bar in barred), *doubt),
            warm=warm.percent if warm else 0,
            alerted=False,
            advice=Advice.NONE,
            is_device=is_device(state, code.gtin),
            record_incomplete=not is_sure,
            as_of=as_of,
        )
        for_person = card is not None or patient is not None
        advice = _advice(answer) if for_person else Advice.NONE
        if advice is Advice.STOP and answer.is_device:
            advice = Advice.SEE_DOCTOR if recalled else Advice.YOURS
        return replace(answer, advice=advice)

    def _with_unapplied(
        self, state: Readable, code: PackCode, as_of: AsOf, patient: bytes | None, card: Card | None
    ) -> tuple[Readable, tuple[str, ...]]:
        """Adjust a pack's check for hand-overs that this ledger has not applied.

        One that the county refused, or that another ledger decides, brings no pack back to another
        place's shelf; nor does a lost device's to this one.

        The pack is the patient's if that entry is hers. For anybody else it is a doubt.
        """
        desk, key = self._desk, pack_key(code.gtin, code.serial)
        row = PACK_TABLE.get(state, key)
        if row is None:
            return state, ()
        thing = pack_thing(desk, code)
        doubts: dict[bytes, str] = {}
        if row.holder in devices_sharing_shelf(state, desk.key):
            doubts = dispensed_by_lost_device(desk, code.gtin, code.serial)
        elif desk.counties and (refused := desk.asking.result(thing, REFUSED_HANDOVER)):
            doubts[refused] = PERHAPS_DISPENSED
        elif as_of.source == AS_OF_OWN_VIEW.source:
            carried = dispensed_elsewhere(desk, code.gtin, code.serial, row)
            doubts = {
                e.id: DECIDED_ELSEWHERE for e in carried if e.kind == dispensed_packs.DISPENSED
            }
        if not doubts:
            return state, ()
        who = card.patient if card is not None else patient
        with with_card(self._node, card):
            own = dispensed_packs.entries_of(self._node, who) if who else []
        if not (dispensed := next((each.id for each in own if each.id in doubts), b"")):
            return state, tuple(dict.fromkeys(doubts.values()))
        layer = Layer(state)
        PACK_TABLE.put(layer, replace(row, state=PackState.DISPENSED, last=dispensed), key)
        return layer, ()

    def recalled_from(self, patient: bytes, *, devices: Iterable[Implant] = ()) -> tuple[str, ...]:
        """Recalled medicines that a patient was given, until they expire.

        The packs of the patient's ``devices`` are left out, and so is every product that is one.
        """
        implanted = {(each.gtin, each.serial) for each in devices}
        state, now = Recalls(self._desk).marked(), self._desk.days.this_day()
        found: dict[str, None] = {}
        for entry in dispensed_packs.entries_of(self._node, patient):
            body = self._desk.body(entry)
            gtin, serial = getattr(body, "gtin", ""), getattr(body, "serial", "")
            if (gtin, serial) in implanted or is_device(state, gtin):
                continue
            row = PACK_TABLE.get(state, pack_key(gtin, serial))
            lot = LOT_TABLE.get(state, lot_key(gtin, row.lot)) if row else None
            if row is not None and lot is not None and lot.recalled and now <= row.expiry:
                if is_undone(self._node, entry, gtin, serial):
                    continue
                found[f"{pack_name(state, own_place(self._desk), gtin) or gtin}, {row.lot}"] = None
        return tuple(found)

    def _dispensed_text(self, row: PackRow, who: bytes) -> HandedPack | None:
        """When a pack was handed out; to whom, for the place that did so and for the patient."""
        entry = self._desk.find(row.last) or self._desk.held_back.find(row.last)
        if entry is None:
            return None
        here = row.holder in devices_sharing_shelf(self._desk.state(), self._desk.key)
        reported = pack_recipient(self._desk, entry) if here else None
        own = dispensed_packs.entries_of(self._node, who) if who else []
        yours = bool(who) and (reported == who or any(each.id == entry.id for each in own))
        wall = entry.envelope.wall
        shown = who if yours else reported and shown_patient(self._desk, entry)
        self._node.reader.reading_soon([(shown, Category.MEDICATION)] if shown else [])
        return HandedPack(wall=wall, here=here, yours=yours, patient=shown)


_ON_ITS_WAY: Final = (UnitStatus.HELD, UnitStatus.IN_TRANSIT)


def _advice(found: CheckedPack) -> Advice:
    """For the person who asked about a pack."""
    if found.handed is not None and found.handed.yours:
        return Advice.YOURS if found.reason is None else Advice.STOP
    if found.status is UnitStatus.DISPENSED:
        return Advice.SOMEBODY_ELSE
    if found.recalled:
        return Advice.STOP
    # Old news may lack the handing over, and most boxes of loose stock are in no ledger.
    is_old = found.record_incomplete or found.as_of.old
    is_unknown = found.status is UnitStatus.UNKNOWN_HERE or (is_old and found.status in _ON_ITS_WAY)
    return Advice.UNKNOWN if is_unknown else Advice.NOT_GIVEN


def _with_recall(answered: Readable, own: Readable, code: PackCode) -> Readable:
    """A recall that this node holds may be newer than the county's answer, and counts."""
    row = PACK_TABLE.get(answered, pack_key(code.gtin, code.serial))
    name = row.lot if row else code.lot
    lot = LOT_TABLE.get(own, lot_key(code.gtin, name)) if name else None
    if lot is None or not lot.recalled:
        return answered
    layer = Layer(answered)
    LOT_TABLE.put(layer, lot, lot_key(code.gtin, name))
    return layer
