"""After a recall: whom this place has to call, and who was reached.

Rule of this file: names, telephones and what came of a call stay at the place that handed the packs
out. Everybody else sees of how many packs the patients were reached.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.errors import Invalid
from p2pmed.functions.answers import Written
from p2pmed.functions.finding import built
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import STOCK
from p2pmed.medical.fhir.display.stored import describe_person
from p2pmed.medical.record.access.closed_places import closed_places, is_at, taken_over
from p2pmed.medical.record.access.recall_contacts import Contact, contacts, phones_of
from p2pmed.medical.record.keyring import Category
from p2pmed.medical.supply.drugs import dispensed, words
from p2pmed.medical.supply.drugs.alerts import (
    CALLS,
    FOR_CLOSED_SINCE,
    REACHED,
    CalledPatient,
    CallOutcome,
)
from p2pmed.medical.supply.drugs.answers import LotPatients, PackPatient
from p2pmed.medical.supply.drugs.asked import LotNumber, Scanned, ScannedOrNamed
from p2pmed.medical.supply.drugs.elsewhere import late_hand_overs
from p2pmed.medical.supply.drugs.handing import tell_patient, told_patient
from p2pmed.medical.supply.drugs.queries import holders_of_lot, shelf_of
from p2pmed.medical.supply.drugs.questions import read_code, typed_code
from p2pmed.medical.supply.drugs.rows import UNITS, unit_key
from p2pmed.medical.supply.drugs.tracing import lot_standing, patient_of, shown_patient
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.sentences import say
from p2pmed.wire.typed_codes import read_hex

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

__all__ = ["CalledOne", "RecallCalls"]

PACK: Final = "09506000134352"
OUTCOME_BYTES: Final = 16
"""Each is as long as any other, so that its length says nothing."""


class CalledOne(Written, kw_only=True):
    """That somebody was called."""

    reached: int
    """Of all whom this place has to call."""
    patients: int
    """How many calls this facility has to make in all: one for each dispensing from the lot."""


class RecallCalls:
    """What ``node.drugs`` does for patients after a recall."""

    def __init__(self, node: Records) -> None:
        self._desk = node.desk
        self._node = node

    @act(STOCK, example=f"{PACK} L1", words=words.patients, ignored=("--wait S",), reads_to="list")
    async def patients(self, gtin: ScannedOrNamed, lot: LotNumber = "") -> LotPatients:
        """To whom this place gave some of a lot: whom to call after a recall.

        Who they are is read from their records, which is audited as any read. Of a recalled lot
        it also names those who have ended this clinic's access, if they left a contact.
        """
        node = self._node
        if lot and (row := node.medicines.row_of(gtin)) and row.code != gtin.strip().zfill(14):
            return await self._patients_of(row, typed_code(lot))
        code = read_code(self._desk, gtin, lot=lot, needed=("lot",))
        await self._write_waiting(code.gtin)
        rows = []
        for serial, by in self._given(code.gtin, code.lot):
            entry = node.find(by)
            patient = shown_patient(self._desk, entry) if entry else None
            rows.append((serial, by, entry.envelope.wall if entry else None, patient))
        left = await self._given_by_closed(code.gtin, code.lot)
        rows = list({row[1]: row for row in (*rows, *left)}.values())
        if node.medicines.row_of(code.gtin) is None:
            had = {row[3] for row in rows}
            implants = await node.hooks.implanted(code.gtin, code.lot)
            rows += [(e.serial, b"", None, who) for who, e in implants.items() if who not in had]
        known = await node.people.listed(who for _, _, _, who in rows if who)
        await node.reader.reading(lines=((who, Category.MEDICATION) for who in known))
        found = []
        closed = await self._contacts(code.gtin, code.lot, [row[1] for row in rows if not row[3]])
        for serial, by, wall, who in rows:
            person = (known[who] if who else None) or b"{}"
            told = {**describe_person(person), "phone": phones_of(person)}
            told |= node.hooks.patient_named(who) if who and not told["name"] else {}
            patient, outcome = who, self._outcome(by) if by else ""
            if by in closed:
                patient, kept = closed[by]
                told |= {"name": kept.name, "birth_date": kept.birth_date, "phone": kept.phone}
            found.append(
                PackPatient(
                    serial=serial, handed=by, outcome=outcome, wall=wall, patient=patient, **told
                )
            )
        reached = {each.value for each in REACHED}
        return LotPatients(
            gtin=code.gtin,
            lot=code.lot,
            reached=sum(each.outcome in reached for each in found),
            patients=tuple(sorted(found, key=lambda each: (bool(each.outcome), each.wall or 0))),
        )

    async def _patients_of(self, row: Medicine, lot: str) -> LotPatients:
        """Who got a medicine of the list: in packs, or loose."""
        node, packed = self._node, [await self.patients(gtin, lot) for gtin in row.gtins]
        found = [each for answer in packed for each in answer.patients]
        loose = await node.hooks.given_loose(row.code, lot)
        known = await node.people.listed(loose)
        await node.reader.reading(lines=((who, Category.MEDICATION) for who in known))
        kept = await contacts(node, (who for who in loose if not known.get(who)))
        for who, is_told in loose.items():
            person = known.get(who) or b"{}"
            told = {**describe_person(person), "phone": phones_of(person)}
            told |= {"name": kept[who].name, "phone": kept[who].phone} if who in kept else {}
            outcome = "told" if is_told else ""
            found.append(
                PackPatient(serial="", handed=b"", outcome=outcome, wall=None, patient=who, **told)
            )
        reached = sum(loose.values()) + sum(answer.reached for answer in packed)
        return LotPatients(gtin=row.code, lot=lot, reached=reached, patients=tuple(found))

    async def _contacts(
        self, gtin: str, lot: str, handed: list[bytes]
    ) -> dict[bytes, tuple[bytes, Contact]]:
        """By transaction: the patient whose record is closed here, and the contact for recalls."""
        if not (self._desk.handles_medicines() and lot_standing(self._desk.state(), gtin, lot)[1]):
            return {}
        whose = {by: self._patient(by) for by in handed}
        kept = await contacts(self._node, whose.values())
        return {by: (who, kept[who]) for by, who in whose.items() if who in kept}

    async def _write_waiting(self, gtin: str) -> None:
        """Packs of today's visits enter the log: whoever helps to call must know of them."""
        body = self._desk.body
        await self._desk.held_back.release(lambda each: getattr(body(each), "gtin", "") == gtin)

    def _given(self, gtin: str, lot: str) -> list[tuple[str, bytes]]:
        """Packs and parts of packs that this place gave to patients, or a lost device may have."""
        state = self._desk.state()
        shelf = shelf_of(state, self._desk.key)
        reach = holders_of_lot(state, gtin, lot)
        found = [given for owner in reach if owner.holder in shelf for given in owner.dispensed]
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
            for entry in dispensed.entries_of(node, patient):
                body = node.body(entry)
                serial = getattr(body, "serial", "") if getattr(body, "gtin", "") == gtin else ""
                unit = UNITS.get(node.state(), unit_key(gtin, serial)) if serial else None
                if unit and unit.lot == lot and is_at(node.state(), entry.author, closed):
                    found.append((serial, entry.id, entry.envelope.wall, patient))
        return found

    def _outcome(self, handed: bytes) -> str:
        """What came of a call, for this place."""
        row = CALLS.get(self._desk.state(), handed)
        entry = self._desk.find(row.entry) if row is not None else None
        body = self._desk.body(entry) if entry is not None else None
        if row is None or not isinstance(body, CalledPatient):
            return ""
        network, secrets = self._desk.network, self._desk.secrets()
        said = told_patient(body.told, secrets, network=network, name=handed)
        closed = CallOutcome.STOPPED if row.reached else CallOutcome.VISIT
        return said.rstrip(b"\0").decode("ascii") if said else closed.value

    @act(STOCK, example=f"{PACK} L1 A0001 stopped", words=words.called)
    async def called(
        self,
        gtin: Scanned,
        lot: LotNumber,
        serial: Annotated[str, Says(help="the pack's serial, from `drugs patients`")],
        outcome: Annotated[CallOutcome, Says(help="what came of it")],
        *,
        who: Annotated[
            str, Says(help="first digits of the patient, if several got some of it", limit=64)
        ] = "",
        handed: Annotated[bytes, Says(hidden=True)] = b"",
    ) -> CalledOne:
        """Tick off a patient who was called after a recall.

        Other members see only for how many packs the patient was reached, without names. Raises
        ``ConfigError`` if several patients shared the pack and none is specified.
        """
        code = read_code(self._desk, gtin, lot=lot, needed=("lot",))
        await self._write_waiting(code.gtin)
        pack, given = typed_code(serial), self._given(code.gtin, code.lot)
        which = {
            by: self._patient(by) for each, by in given if each == pack and handed in (b"", by)
        }
        left = await self._given_by_closed(code.gtin, code.lot)
        which |= {by: name for each, by, _, name in left if each == pack and handed in (b"", by)}
        if who:
            digits = read_hex(who)
            which = {by: name for by, name in which.items() if name.hex().startswith(digits)}
        rule = self._node.desk.kind("recall.called", 1)
        if which.keys() - {by for _, by in given} and rule and rule.since < FOR_CLOSED_SINCE:
            raise Invalid("a clinic that has closed gave this pack: note the call in a visit")
        if not which:
            raise Invalid(
                say("this place gave no pack {0} of this lot to {1}", repr(pack), repr(who))
                if who
                else say("this place gave no pack {0} of this lot", repr(pack)),
                hint="see `p2pmed drugs patients`",
            )
        if (people := len(set(which.values()))) > 1:
            raise Invalid(
                say(
                    "{0} people got some of pack {1}: which of them was called?", people, repr(pack)
                ),
                hint="give the patient's first digits (--who), from `p2pmed drugs patients`",
            )
        for by in which:
            body = self._call(code.gtin, pack, by, outcome)
            receipt = await self._desk.submit(built(lambda body=body: body))  # type: ignore[misc]
        state = self._desk.state()
        every = [by for _, by in given] + [by for _, by, _, _ in left]
        rows = [CALLS.get(state, by) for by in dict.fromkeys(every)]
        reached = sum(row is not None and row.reached for row in rows)
        return CalledOne(receipt=receipt, reached=reached, patients=len(rows))

    def _patient(self, handed: bytes) -> bytes:
        """Who got it; where that is closed, the transaction stands for one person."""
        entry = self._desk.find(handed)
        return (patient_of(self._desk, entry) if entry else None) or handed

    def _call(self, gtin: str, serial: str, handed: bytes, outcome: CallOutcome) -> CalledPatient:
        said = outcome.value.encode("ascii").ljust(OUTCOME_BYTES, b"\0")
        return CalledPatient(
            gtin=gtin,
            serial=serial,
            handed=handed,
            reached=outcome in REACHED,
            told=tuple(
                tell_patient(said, each, network=self._desk.network, name=handed)
                for each in dispensed.place_keys(self._node)
            ),
        )
