"""After a recall: whom this place has to call, and who was reached.

Rule of this file: names, telephones and what came of a call stay at the place that handed the packs
out. Everybody else sees of how many packs the patients were reached.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence, Sized
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.errors import Invalid
from p2pmed.functions.answers import Written
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import STOCK_ROLES
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.record.access.closed_places import closed_places, is_at, taken_over
from p2pmed.medical.record.access.recall_contacts import Contact, contacts, phones_of
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.supply.drugs import dispensed_packs, formatters
from p2pmed.medical.supply.drugs.alerts import (
    CALLS,
    FOR_CLOSED_SINCE,
    REACHED,
    CalledPatient,
    CallOutcome,
)
from p2pmed.medical.supply.drugs.answers import LotAccount, LotPatients, PackPatient
from p2pmed.medical.supply.drugs.argument_types import LotNumber, ScannedOrNamed
from p2pmed.medical.supply.drugs.pack_trace import pack_recipient, shown_patient
from p2pmed.medical.supply.drugs.queries import devices_sharing_shelf, holders_of_lot
from p2pmed.medical.supply.drugs.questions import parse_scanned_pack
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, pack_key
from p2pmed.medical.supply.drugs.sales import is_sale
from p2pmed.medical.supply.drugs.unbooked_packs import late_hand_overs
from p2pmed.medical.supply.drugs.unlinkable_dispense import seal_patient, sealed_patient
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.medicines.lots.recalls import code_on_label, is_a_name
from p2pmed.medical.supply.stockbook import LotAccounts
from p2pmed.medical.supply.typed_lots import typed_lot_or_serial
from p2pmed.sentences import say
from p2pmed.wire.typed_codes import read_hex

if TYPE_CHECKING:
    from p2pmed.medical.supply.drugs.context import DrugsContext

__all__ = ["CalledOne", "RecallCalls"]

PACK: Final = "09506000134352"
OUTCOME_BYTES: Final = 16
"""Each is as long as any other, so that its length says nothing."""
_REACHED: Final = ("told", *(each.value for each in REACHED))
"""``told`` is the outcome of a call that was ticked off on the list of reminders."""
_NOBODY: Final = {**describe_person(b"{}"), "phone": ""}


class CalledOne(Written, kw_only=True):
    """That somebody was called."""

    reached: int
    """Of all whom this place has to call."""
    patients: int
    """How many calls this facility has to make in all: one for each dispensing from the lot."""


class RecallCalls:
    """What ``node.drugs`` does for patients after a recall."""

    def __init__(self, node: DrugsContext) -> None:
        self._desk = node.desk
        self._node = node

    @act(STOCK_ROLES, example=f"{PACK} L1", words=formatters.patients, reads_to="list")
    async def patients(self, gtin: ScannedOrNamed, lot: LotNumber = "") -> LotPatients:
        """List whom to call: anyone given the lot here, and our patients given it elsewhere.

        It also says how much of the lot came here, and where it went.
        Who they are is read from their records, which is audited as any read. Of a recalled lot
        it also names those who have ended this clinic's access, if they left a contact.
        """
        code, lot = self._lot_named(gtin, lot)
        packs = self._pack_lots(code, lot)
        found = [each for one in packs for each in await self.got_packs(*one)]
        found += await self._got_unpacked(code, lot, {each.patient for each in found})
        return LotPatients(
            gtin=code,
            lot=lot,
            reached=sum(each.outcome in _REACHED for each in found),
            patients=tuple(sorted(found, key=lambda each: (bool(each.outcome), each.wall or 0))),
            accounts=await self.accounts(code, lot),
        )

    async def accounts(self, code: str, lot: str) -> tuple[LotAccount, ...]:
        """Internal: how much of a lot came here, and where it went."""
        prescribed = await self._node.hooks.lot_prescribed(code, lot)
        return LotAccounts(self._desk, self._is_named).of(code, lot, prescribed)

    def _is_named(self, dispensed: Entry) -> bool:
        """The pack of a sale is handed to nobody."""
        return pack_recipient(self._desk, dispensed) is not None

    def _lot_named(self, gtin: str, lot: str) -> tuple[str, str]:
        """The code of a listed medicine, or else a GTIN; and the lot's number."""
        row = self._node.medicines.row_of(gtin) if lot else None
        if row and not (row.code.isdecimal() and len(row.code) == len(PACK)):
            return row.code, typed_lot_or_serial(lot)
        if lot and Recalls(self._desk).is_named(gtin, lot):  # another facility's product
            return gtin, typed_lot_or_serial(lot)
        if lot and is_a_name(gtin):
            return code_on_label(self._desk, gtin), typed_lot_or_serial(lot)
        code = parse_scanned_pack(self._desk, gtin, lot=lot, needed=("lot",))
        return code.gtin, code.lot

    def _pack_lots(self, code: str, lot: str) -> list[tuple[str, str]]:
        """The lots of packs that are this lot, also those of which the ledger has no row yet."""
        row = self._node.medicines.rows().get(code)
        own = ((gtin, lot) for gtin in (row.gtins if row else [code] * code.isdecimal()))
        return [*dict.fromkeys((*own, *Recalls(self._desk).packs_of_lot(code, lot)))]

    async def got_packs(self, gtin: str, lot: str) -> list[PackPatient]:
        """Internal: who got a pack of exactly this GTIN and lot, or a part of one."""
        await self._write_waiting(gtin)
        rows = []
        for serial, by in self._given(gtin, lot):
            entry = self._node.find(by) or self._desk.held_back.find(by)  # a colleague's may wait
            patient = shown_patient(self._desk, entry) if entry else None
            rows.append((serial, by, entry.envelope.wall if entry else None, patient))
        left = await self._given_by_closed(gtin, lot)
        rows = list({row[1]: row for row in (*rows, *left)}.values())
        people = await self._people([who for _, _, _, who in rows if who])
        closed = await self._contacts(gtin, lot, [row[1] for row in rows if not row[3]])
        found = []
        for serial, by, wall, who in rows:
            patient, kept = closed.get(by, (who, None))
            reported = _with_contact(people.get(who, _NOBODY), kept)
            outcome = self._outcome(by)
            found.append(
                PackPatient(
                    serial=serial,
                    handed=by,
                    outcome=outcome,
                    wall=wall,
                    patient=patient,
                    **reported,
                )
            )
        return found

    async def _got_unpacked(
        self, code: str, lot: str, listed: Container[bytes | None]
    ) -> list[PackPatient]:
        """Who got loose goods or an implant, and is not ``listed`` for a pack."""
        node = self._node
        implants = await node.hooks.lot_implants(code, lot) if code.isdecimal() else {}
        outcomes = dict.fromkeys(implants, "") | await node.hooks.lot_calls(code, lot)
        people = await self._people([who for who in outcomes if who not in listed])
        kept = await contacts(
            node, (who for who, reported in people.items() if not reported["name"])
        )
        return [
            PackPatient(
                serial=implants[who].serial if who in implants else "",
                handed=b"",
                outcome=outcomes[who],
                wall=None,
                patient=who,
                **_with_contact(reported, kept.get(who)),
            )
            for who, reported in people.items()
        ]

    async def _people(self, patients: Sequence[bytes]) -> dict[Any, dict[str, str]]:
        """Who they are, and how to call them. It is audited as a reading of their medicines."""
        node, found = self._node, {}
        known = await node.people.listed(patients)
        await node.reader.reading(lines=((who, Category.MEDICATION) for who in known))
        for who in patients:
            person = known.get(who) or b"{}"
            reported = {**describe_person(person), "phone": phones_of(person)}
            found[who] = reported if reported["name"] else reported | node.hooks.patient_named(who)
        return found

    async def _contacts(
        self, gtin: str, lot: str, dispensed: list[bytes]
    ) -> dict[bytes, tuple[bytes, Contact]]:
        """By transaction: the patient whose record is closed here, and the contact for recalls."""
        if not (self._desk.handles_medicines() and Recalls(self._desk).of(gtin, lot)):
            return {}
        whose = {by: self._patient(by) for by in dispensed}
        kept = await contacts(self._node, whose.values())
        return {by: (who, kept[who]) for by, who in whose.items() if who in kept}

    async def _write_waiting(self, gtin: str, serial: str = "") -> None:
        """Packs of today's visits enter the log: whoever helps to call must know of them.

        A colleague writes its own, except the pack ``serial``, to which a call is about to refer.
        """
        await self._node.medicines.loose.refresh()
        body, held = self._desk.body, self._desk.held_back
        packs = {e.id: body(e) for e in held.entries() if getattr(body(e), "gtin", "") == gtin}
        called = (name for name, each in packs.items() if getattr(each, "serial", None) == serial)
        await held.release(lambda each: each.id in packs, called)

    def _given(self, gtin: str, lot: str) -> list[tuple[str, bytes]]:
        """Packs and parts of packs that this place gave to patients, or a lost device may have."""
        state = self._desk.state()
        shelf = devices_sharing_shelf(state, self._desk.key)
        reach = holders_of_lot(state, gtin, lot)
        found = [given for owner in reach if owner.holder in shelf for given in owner.dispensed]
        found = [each for each in found if not is_sale(self._desk, each[1])]
        late = (e for e in late_hand_overs(self._desk, shelf) if (e.gtin, e.lot) == (gtin, lot))
        return found + [(each.serial, each.entry.id) for each in late]

    async def _given_by_closed(self, gtin: str, lot: str) -> list[tuple[str, bytes, int, bytes]]:
        """The same of places that have closed, for the patients whom they left to this one.

        Their ledger may not be this one, and their notes of the patient are sealed to them, so
        the packs are found by each patient's keys.
        """
        node, found = self._node, []
        closed = closed_places(node.state())
        async for patient in taken_over(node, closed):
            for entry in dispensed_packs.entries_of(node, patient):
                body = node.body(entry)
                serial = getattr(body, "serial", "") if getattr(body, "gtin", "") == gtin else ""
                unit = PACK_TABLE.get(node.state(), pack_key(gtin, serial)) if serial else None
                if unit and unit.lot == lot and is_at(node.state(), entry.author, closed):
                    found.append((serial, entry.id, entry.envelope.wall, patient))
        return found

    def _outcome(self, dispensed: bytes) -> str:
        """What came of a call, for this place."""
        row = CALLS.get(self._desk.state(), dispensed)
        entry = self._desk.find(row.entry) if row is not None else None
        body = self._desk.body(entry) if entry is not None else None
        if row is None or not isinstance(body, CalledPatient):
            return ""
        network, secrets = self._desk.network, self._desk.secrets()
        said = sealed_patient(body.told, secrets, network=network, name=dispensed)
        closed = CallOutcome.STOPPED if row.reached else CallOutcome.VISIT
        return said.rstrip(b"\0").decode("ascii") if said else closed.value

    @act(STOCK_ROLES, example=f"{PACK} L1 A0001 stopped", words=formatters.called, reads_to="list")
    async def called(
        self,
        gtin: ScannedOrNamed,
        lot: LotNumber,
        serial: Annotated[str, Says(help="the pack's serial, from `drugs patients`")],
        outcome: Annotated[CallOutcome, Says(help="the result of the call")],
        *,
        who: Annotated[
            str,
            Says(
                help=(
                    "the patient's reference number, if several patients got medicine from this "
                    "pack"
                ),
                limit=64,
            ),
        ] = "",
        handed: Annotated[bytes, Says(hidden=True)] = b"",
    ) -> CalledOne:
        """Record that a patient was called after a recall.

        Other members see only for how many packs the patient was reached, without names. Raises
        ``Invalid`` if several patients shared the pack and none is specified. For loose
        goods or an implant, leave the serial empty and name the patient; that note stays in this
        clinic.
        """
        (code, lot), pack, digits = (
            self._lot_named(gtin, lot),
            typed_lot_or_serial(serial),
            read_hex(who),
        )
        for packed in self._pack_lots(code, lot) if pack else ():
            if which := await self._hand_overs(*packed, pack, digits, handed):
                receipt = await self._called_for_pack(packed[0], pack, which, outcome)
                return await self._calls_made(code, lot, receipt)
        got = await self._got_unpacked(code, lot, ())
        got = [e for e in got if pack in ((""), e.serial) and e.patient.hex().startswith(digits)]  # type: ignore[union-attr]
        recalls = Recalls(self._desk).of(code, lot)
        if not (got and recalls):
            raise _not_given(pack, who)
        _must_be_one({each.patient for each in got}, pack or lot)
        await self._node.hooks.note_lot_call(code, lot, got[0].patient or b"", outcome.value)
        return await self._calls_made(code, lot, self._desk.receipt(recalls[0]))

    async def _calls_made(self, code: str, lot: str, receipt: Receipt) -> CalledOne:
        listed = await self.patients(code, lot)
        return CalledOne(receipt=receipt, reached=listed.reached, patients=len(listed.patients))

    async def _hand_overs(
        self, gtin: str, lot: str, pack: str, digits: str, dispensed: bytes
    ) -> dict[bytes, bytes]:
        """By transaction, who got some of a pack; ``digits`` and ``dispensed`` narrow that down."""
        await self._write_waiting(gtin, pack)
        given = {by: (each, self._patient(by)) for each, by in self._given(gtin, lot)}
        left = {by: (each, name) for each, by, _, name in await self._given_by_closed(gtin, lot)}
        which = {
            by: name
            for by, (each, name) in (given | left).items()
            if each == pack and dispensed in (b"", by) and name.hex().startswith(digits)
        }
        rule = self._node.desk.kind("recall.called", 1)
        if which.keys() - given.keys() and rule and rule.since < FOR_CLOSED_SINCE:
            raise Invalid(
                "this pack was given by a clinic that has closed: record the call in a visit"
            )
        return which

    async def _called_for_pack(
        self, gtin: str, pack: str, which: Mapping[bytes, bytes], outcome: CallOutcome
    ) -> Receipt:
        _must_be_one(set(which.values()), pack)
        for by in which:
            body = self._call(gtin, pack, by, outcome)
            receipt = await self._desk.submit(validated_body(lambda body=body: body))  # type: ignore[misc]
        return receipt

    def _patient(self, dispensed: bytes) -> bytes:
        """Who got it; where that is closed, the transaction stands for one person."""
        entry = self._desk.find(dispensed)
        return (pack_recipient(self._desk, entry) if entry else None) or dispensed

    def _call(
        self, gtin: str, serial: str, dispensed: bytes, outcome: CallOutcome
    ) -> CalledPatient:
        said = outcome.value.encode("ascii").ljust(OUTCOME_BYTES, b"\0")
        return CalledPatient(
            gtin=gtin,
            serial=serial,
            handed=dispensed,
            reached=outcome in REACHED,
            told=tuple(
                seal_patient(said, each, network=self._desk.network, name=dispensed)
                for each in dispensed_packs.place_keys(self._node)
            ),
        )


def _with_contact(reported: dict[str, str], kept: Contact | None) -> dict[str, str]:
    """A patient whose record is closed here may have left a contact for recalls."""
    if kept is None:
        return reported
    return reported | {"name": kept.name, "birth_date": kept.birth_date, "phone": kept.phone}


def _not_given(pack: str, who: str) -> Invalid:
    return Invalid(
        say("this facility did not give pack {0} of this lot to {1}", repr(pack), repr(who))
        if who
        else say("this facility did not hand out pack {0} of this lot", repr(pack)),
        hint="see `p2pmed drugs patients`",
    )


def _must_be_one(people: Sized, pack: str) -> None:
    if len(people) > 1:
        raise Invalid(
            say(
                "{0} people got some of pack {1}: which of them was called?",
                len(people),
                repr(pack),
            ),
            hint="choose the patient (--who), from `p2pmed drugs patients`",
        )
