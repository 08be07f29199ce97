"""``node.closure``: close a clinic in one step, which can be repeated until it is finished.

No progress is stored. Each run works out from the ledger what this clinic still has, so one that a
power cut ended is simply run again. What needs a person's decision is listed, never decided.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.argument_types import DeviceKey, Patient
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Says, act
from p2pmed.functions.hooks import load
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, FRONT_DESK_ROLES
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.ledger.author_log import accounts_log_of
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.care.appointments import Note, SlotNote, slots_near
from p2pmed.medical.care.appointments import State as SlotState
from p2pmed.medical.care.prescriptions import (
    OVER,
    PRESCRIPTIONS,
    Facts,
    PrescriptionRelease,
    is_voided,
    number_of,
    prescription_facts,
)
from p2pmed.medical.functions import functions
from p2pmed.medical.oversight.closure import formatters
from p2pmed.medical.oversight.closure.answers import (
    ClosurePlan,
    ClosureProgress,
    Handover,
    Withheld,
)
from p2pmed.medical.oversight.closure.goods import REASON, loose_moves, pack_moves
from p2pmed.medical.oversight.closure.holdings import open_claims, packs_in, shelf_left
from p2pmed.medical.oversight.closure.patients import WITHHELD, Patients, reader_key, sort_patients
from p2pmed.medical.record.access.guard import for_all_patients
from p2pmed.medical.record.records import record_row
from p2pmed.medical.record.referrals import REFERRAL_TABLE, as_it_stands
from p2pmed.medical.supply.drugs import (
    OPENED_PACK_TABLE,
    SHIPMENT_TABLE,
    DestroyPacks,
    PackState,
    Ship,
    devices_sharing_shelf,
    pack_key,
)
from p2pmed.medical.supply.shops import facility_of
from p2pmed.medical.supply.stockbook import MovementEndKind, StockMove, cite_deliveries, shelves
from p2pmed.mesh.county import absorbing_ledger
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.seats import STANDING, validator_keys
from p2pmed.mesh.successors import acts_as_device
from p2pmed.sentences import say, say_check
from p2pmed.values import asdict
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.oversight.closure.context import ClosureContext

GRANTS_AT_ONCE: Final = 64
PAUSE_S: Final = 0.25
"""Between two looks at what a closing waits for, however fast the node changes."""
LOOKED_BACK: Final = 2_000
"""Of this device's newest entries; a ledger orders a log from its beginning."""
NAMED_MAX: Final = 10

Successor: TypeAlias = Annotated[DeviceKey, Says(help="the computer of the clinic that takes over")]
WriteOff: TypeAlias = Annotated[
    bool, Says(help="expired, recalled and returned goods were destroyed here, and are not sent")
]
Alone: TypeAlias = Annotated[
    bool, Says(help="close only this computer; the facility's other computers stay in use")
]


@dataclass(frozen=True, slots=True, kw_only=True)
class _Closing:
    """Who leaves, and who takes over."""

    to: bytes
    leaving: tuple[bytes, ...]
    place: str
    """Empty unless nobody stays at this place."""
    write_off: bool

    @property
    def is_facility(self) -> bool:
        """Whether a whole facility closes. A shop beside a clinic leaves only its goods."""
        return bool(self.place) and self.place == facility_of(self.place)


class Closure:
    """``node.closure``: see what closing this clinic would do, and do it."""

    def __init__(self, node: ClosureContext) -> None:
        self._node = node
        self._desk = node.desk
        self._running = asyncio.Lock()

    @act(ALL_STAFF, example="'Tam clinic'", words=formatters.planned)
    async def plan(
        self, to: Successor, *, write_off: WriteOff = False, alone: Alone = False
    ) -> ClosurePlan:
        """Preview what would be handed over if this clinic closed; nothing is saved."""
        await self._node.catch_up()
        closing = self._closing(to, write_off=write_off, alone=alone)
        patients = await self._patients(closing)
        counts = _counted(len(patients.grants), [body for _, body in await self._bodies(closing)])
        return await self._plan(closing, patients, counts)

    @act(
        ADMIN_ROLES,
        example="'Tam clinic'",
        words=formatters.progress,
        confirm="plan",
        good="finished",
        does="Start",
        turn=TurnMode.NONE,
    )
    async def run(
        self,
        to: Successor,
        *,
        write_off: WriteOff = False,
        alone: Alone = False,
        patience_s: Annotated[
            int,
            Says(
                option="patience", metavar="S", help="seconds to wait for the others", limit=3_600
            ),
        ] = 30,
    ) -> ClosureProgress:
        """Close this clinic for good, and hand over its patients and stock to another.

        Repeat it until it is finished; revoke the device only then.
        """
        async with self._running:
            await self._node.catch_up()
            closing = self._closing(to, write_off=write_off, alone=alone)
            patients = await self._patients(closing)
            note_saved_so_far(
                say("a part of the handing over"),
                say("repeat the action: nothing will be saved twice"),
            )
            await self._node.medicines.book()
            with for_all_patients():
                await self._grant(patients, to)
            await self._node.catch_up()
            bodies = await self._bodies(closing)
            with for_all_patients():
                for subject, body in bodies:
                    await self._node.submit(body, patient=subject)
                    if isinstance(body, StockMove):
                        await cite_deliveries(self._desk, body)
            waits = await self._settle(closing, patience_s)
            await self._node.catch_up()
            counts = _counted(len(patients.grants), [body for _, body in bodies])
            after = await self._patients(closing)
            plan = await self._plan(closing, after, counts)
            if after.grants or await self._bodies(closing):
                waits += (say("some patients or goods are still here: refused, or new"),)
            return ClosureProgress(**asdict(plan), waits=waits, finished=not (waits or plan.to_do))

    @act(FRONT_DESK_ROLES | ADMIN_ROLES, example="3f2a", does="Save")
    async def withhold(
        self,
        patient: Patient,
        *,
        undo: Annotated[
            bool, Says(help="cancel the objection, and hand this patient over too")
        ] = False,
    ) -> Withheld:
        """Leave out a patient who objects to the handover.

        Her record then no longer holds up the closure, although it loses its last reader.
        It holds on this device, and takes nothing back that was handed over already.
        """
        WITHHELD.put(self._desk.disk, patient, None if undo else b"\x01")
        await self._desk.flush()
        return Withheld(patient=patient, withheld=not undo)

    # --- what is handed over ------------------------------------------------------------------

    def _closing(self, to: bytes, *, write_off: bool, alone: bool) -> _Closing:
        state, me = self._node.state(), self._node.key
        own, successor = member(state, me), member(state, to)
        if own is None or own.revoked:
            raise Conflict(
                "this device is revoked: what it writes counts for nothing",
                hint="enrol another for its place, and give that this one's recovery words",
            )
        if (
            successor is None
            or successor.revoked
            or to == me
            or CARE_ROLES.isdisjoint(successor.roles)
        ):
            raise (NotFound if successor is None else Invalid).of(
                "to", "name another clinic, hospital or pharmacy that is not revoked"
            )
        shelf = devices_sharing_shelf(state, me)
        revoked = tuple(each for each in shelf if (row := member(state, each)) and row.revoked)
        leaving = (me, *revoked) if alone or to in shelf else shelf
        place = shelf_left(self._desk, me, leaving)
        return _Closing(to=to, leaving=leaving, place=place, write_off=write_off)

    async def _patients(self, closing: _Closing) -> Patients:
        patients = await sort_patients(self._node, closing.leaving, closing.to)
        successor = member(self._node.state(), closing.to)
        if patients.grants and successor and set(CLINIC_DEVICE_ROLES).isdisjoint(successor.roles):
            raise Invalid.of("to", "only a clinic or a hospital takes over patients")
        return patients

    async def _grant(self, patients: Patients, to: bytes) -> None:
        key, draft = reader_key(self._node, to), self._node.consent.grant_draft
        wanted = list(patients.grants.items())
        for at in range(0, len(wanted), GRANTS_AT_ONCE):
            some = wanted[at : at + GRANTS_AT_ONCE]
            drafts: list[Draft] = [draft(each, key, categories=scope) for each, scope in some]
            await self._node.submit_drafts(drafts)

    async def _bodies(self, closing: _Closing) -> list[tuple[bytes, Wire]]:
        """All that is to be written besides grants, each with its subject."""
        desk, to, write_off = self._desk, closing.to, closing.write_off
        found: list[Wire] = [*pack_moves(desk, closing.leaving, to, write_off=write_off)]
        there = desk.describe(to).place
        if closing.place and there and not (await self._node.vaccines.vials()).vials:
            found += loose_moves(desk, closing.place, there, write_off=write_off)
        found += [
            SlotNote(slot=slot.id, what=Note.PASSED, about=to, reason=REASON)
            for slot in slots_near(desk)
            if slot.row and slot.row.start > desk.now_ms()
            if slot.state is SlotState.FREE and acts_as_device(desk.state(), desk.key, slot.owner)
        ]
        holds = [
            (entry.envelope.subject, PrescriptionRelease(prescription=facts.id))
            for facts in self._open_prescriptions()
            if (held := facts.holder(desk.days.this_day())) and held.by in closing.leaving
            if (entry := desk.find(held.id))
        ]
        return [*((b"", body) for body in found), *holds]

    def _open_prescriptions(self) -> list[Facts]:
        state, day = self._node.state(), self._desk.days.this_day()
        valid = [key for key, row in PRESCRIPTIONS.scan(state) if day <= row.terms.until]
        every = (prescription_facts(state, key) for key in valid)
        return [f for f in every if f.state(day) not in OVER and not is_voided(self._desk, f)]

    # --- what people are told -----------------------------------------------------------------

    async def _plan(self, closing: _Closing, patients: Patients, counts: Handover) -> ClosurePlan:
        to_do = [
            *self._care_to_do(closing),
            *self._goods_to_do(closing),
            *self._mesh_to_do(closing),
        ]
        if closing.place and (vials := (await self._node.vaccines.vials()).vials):
            to_do.append(say("open vials, which keep loose goods here: {0}", len(vials)))
        if patients.closed:
            to_do.append(
                say(
                    "patients whose restricted entries nobody could read any more: {0}. Give each "
                    "a card, or with her consent `p2pmed patient grant --category CATEGORY --until "
                    "0`, or give the entries up with `p2pmed closure withhold`",
                    len(patients.closed),
                )
            )
        if patients.elsewhere:
            to_do.append(
                say("patients whom only another device here reads: {0}", patients.elsewhere)
            )
        state = self._node.state()
        live = [
            each for each in closing.leaving if (row := member(state, each)) and not row.revoked
        ]
        return ClosurePlan(
            to=self._desk.describe(closing.to),
            closing=tuple(map(self._desk.describe, live)),
            hands_over=counts,
            objecting=patients.objecting,
            closed=len(patients.closed),
            with_closed_entries=tuple(patients.closed) if self._desk.reads_records() else (),
            seat=self._node.key in self._validators() and len(self._validators()) > 1,
            to_do=tuple(to_do),
            notes=tuple(self._notes(closing)),
        )

    def _care_to_do(self, closing: _Closing) -> Iterator[str]:
        state, place = self._node.state(), closing.place
        named = [
            number_of(facts.id)
            for facts in self._open_prescriptions()
            if place and facts.row and facts.row.terms.pharmacy == place
        ]
        if named:
            yield say(
                "give or end the prescriptions that only this place may fill: {0}", _some(named)
            )
        referrals = ((key, as_it_stands(state, key, r)) for key, r in REFERRAL_TABLE.scan(state))
        if sent := [
            key[16:20].hex() for key, r in referrals if r.to == place != "" and not r.closed
        ]:
            yield say("close the referrals to this place, and call their senders: {0}", _some(sent))
        if count := self._open_disputes(closing):
            yield say("answer patients' objections to entries of this place: {0}", count)

    def _open_disputes(self, closing: _Closing) -> int:
        """An answer to a referral has no row in the state, so its entry tells who wrote it."""
        state = self._node.state()
        disputed = (row.record for _, _, row in self._node.disputes.unanswered())
        about = (record_row(state, each) or self._node.find(each) for each in disputed)
        return sum(row is not None and row.author in closing.leaving for row in about)

    def _goods_to_do(self, closing: _Closing) -> Iterator[str]:
        state, leaving, place = self._node.state(), closing.leaving, closing.place
        coming = [
            k[:4].hex() for k, r in SHIPMENT_TABLE.scan(state) if r.to in leaving and not r.received
        ]
        lots = shelves(state, place) if place else ()
        coming += [
            each.item for each in lots if each.end.kind is MovementEndKind.WAY and each.quantity > 0
        ]
        if coming:
            yield say("receive what is on its way here, or have it taken back: {0}", _some(coming))
        returned = packs_in(self._desk, leaving, PackState.RETURNED)
        if returned and not closing.write_off:
            yield say("destroy the packs that patients returned (--write-off): {0}", len(returned))
        for function in (*functions(), *self._node.functions) if closing.is_facility else ():
            yield from load(function.unfinished)(self._desk) if function.unfinished else ()

    def _mesh_to_do(self, closing: _Closing) -> Iterator[str]:
        if not self._is_needed(closing) or self._merge_target(closing) is not None:
            return
        assert self._node.ledger is not None  # it has a seat
        yield say(
            "the mesh would end with this seat, and has open claims or other members: give another "
            "device a seat, or run `p2pmed mesh admit {0}` in the successor's mesh",
            self._node.ledger.hex()[:8],
        )

    def _notes(self, closing: _Closing) -> Iterator[str]:
        state, leaving = self._node.state(), closing.leaving
        if claims := open_claims(self._desk, leaving):
            yield say("open claims, which the insurer still settles: {0}", claims)
        written = [
            each for each in self._open_prescriptions() if each.row and each.row.by in leaving
        ]
        if written:
            yield say("open prescriptions, which stay valid: {0}", len(written))
        if self._validators() == [self._node.key] and self._merge_target(closing):
            yield say_check(
                "CAREFUL: this mesh merges into the successor's, which cannot be undone"
            )
        elif self._validators() == [self._node.key] and written:
            yield say("unless this mesh merges with another, they are filled a week at a time")
        if opened := self._open_packs(closing):
            yield say(
                "open packs, which count as full if a mesh is not updated: {0}", _some(opened)
            )
        referrals = (as_it_stands(state, key, r) for key, r in REFERRAL_TABLE.scan(state))
        if sent := sum(r.author in leaving and not r.closed for r in referrals):
            yield say("referrals from here, whose results will not reach the successor: {0}", sent)
        if packs := packs_in(self._desk, leaving, PackState.IN_TRANSIT):
            yield say("packs that were sent, and not received yet: {0}", len(packs))
        if not closing.place:
            yield say("another device stays at this place, and keeps its loose goods")
        elif devices := self._node.equipment.devices().devices:
            yield say("equipment stays until `p2pmed equipment send` moves it: {0}", len(devices))

    def _open_packs(self, closing: _Closing) -> list[str]:
        """Those that go to another mesh, whose ledger does not execute what was given here."""
        if self._ledger_of(closing.to) == self._node.ledger or self._merge_target(closing):
            return []
        state, kept = self._node.state(), (PackState.HELD, PackState.IN_TRANSIT)
        return [
            f"{pack.serial} ({row.left}/{row.size})"
            for each in kept
            for pack in packs_in(self._desk, closing.leaving, each)
            if (row := OPENED_PACK_TABLE.get(state, pack_key(pack.gtin, pack.serial)))
        ]

    # --- the seat, and waiting ----------------------------------------------------------------

    def _validators(self) -> list[bytes]:
        """Of the home ledger, by its certified blocks."""
        epoch = self._desk.chains.epoch(self._node.ledger) if self._node.ledger else None
        return validator_keys(epoch) if epoch else []

    def _is_needed(self, closing: _Closing) -> bool:
        """Whether the ledger must go on, and has no other seat."""
        if self._validators() != [self._node.key]:
            return False
        return bool(open_claims(self._desk, closing.leaving)) or any(
            device not in closing.leaving and not row.revoked
            for device, row in MEMBER_TABLE.scan(self._node.state())
            if self._ledger_of(device) == self._node.ledger
        )

    def _ledger_of(self, device: bytes) -> bytes:
        """The ledger for which a device wrote last; empty if none."""
        logs = self._desk.logs
        own = (log for log in logs if log.key.author == device and log.next_seq)
        last = [entry for log in own if (entry := logs.entry(log.key, log.next_seq - 1))]
        return max(last, key=lambda entry: entry.envelope.hlc).envelope.ledger if last else b""

    def _merge_target(self, closing: _Closing) -> bytes | None:
        """The successor's ledger, if it has admitted this one."""
        ledger = self._ledger_of(closing.to)
        return ledger if ledger and self._node.mesh.is_admitted_by(ledger) else None

    async def _settle(self, closing: _Closing, patience_s: int) -> tuple[str, ...]:
        """Give up the seat once all is final, and wait for the others; what is still awaited."""
        changes, asked_in, waits = self._desk.changes, None, tuple[str, ...]()
        deadline = asyncio.get_running_loop().time() + patience_s
        async for _ in changes.rounds(PAUSE_S):
            own = self._own_entries()
            ledger = self._node.ledger  # another one after a merge
            is_final = all(self._node.final_place(each) is not None for each in own)
            if asked_in != ledger and is_final and await self._leave(closing):
                asked_in = ledger
            waits = tuple(self._waits(closing))
            if not waits or changes.is_past(deadline):
                break
        return waits

    async def _leave(self, closing: _Closing) -> bool:
        """Whether it has asked to leave, or to merge the mesh whose only seat it has."""
        validators = self._validators()
        if validators == [self._node.key] and (target := self._merge_target(closing)):
            await self._node.mesh.merge(target.hex())
            return True
        if self._may_leave():
            await self._node.mesh.leave()
            return True
        return False

    def _may_leave(self) -> bool:
        """Whether it has a seat beside others, or has offered to take one, as after a merge."""
        if self._node.key in (validators := self._validators()):
            return len(validators) > 1
        offer = STANDING.get(self._node.state(), self._node.key)
        return offer is not None and offer.willing

    def _own_entries(self) -> list[Entry]:
        logs, own = self._desk.logs, self._desk.own_log
        ends = [(log, logs.next_seq(log)) for log in (accounts_log_of(own), own)]
        return [e for log, end in ends for e in logs.entries(log, max(0, end - LOOKED_BACK), end)]

    def _waits(self, closing: _Closing) -> Iterator[str]:
        node, validators = self._node, self._validators()
        receipts = [node.receipt(entry.id) for entry in self._own_entries()]
        levels = [receipt.level for receipt in receipts]
        # A merge ends by offering to take a seat: that entry counts before it is on the disk.
        staged = sum(log.next_seq - log.durable_next for log in self._desk.logs.of_author(node.key))
        count = staged + sum(each not in ("final", "anchored") for each in levels)
        if node.ledger and count:
            yield say("entries that are not final yet: {0}", count)
        elif self._desk.counties and (count := sum(each != "anchored" for each in levels)):
            yield say("entries that the county has not anchored yet: {0}", count)
        elif levels[-1] != "anchored" and not self._is_carried(closing):
            yield say("no device that stays is known to have the last entries: connect to one")
        if self._may_leave() or (validators == [node.key] and self._merge_target(closing)):
            yield say("this device still has its seat")
        if node.ledger and node.mesh.status()["moves_to"]:
            yield say("the merge with the successor's mesh is not finished")
        if files := self._desk.files_only_here():
            yield say("attachments that no other device is known to hold: {0}", files)

    def _is_carried(self, closing: _Closing) -> bool:
        """Whether a device that stays has this one's whole logs, as a seat or as a peer."""
        own = self._desk.own_log
        written = filter(self._desk.logs.next_seq, (own, accounts_log_of(own)))
        return all(self._is_log_carried(closing, log) for log in written)

    def _is_log_carried(self, closing: _Closing, log: LogKey) -> bool:
        desk = self._desk
        end = desk.logs.next_seq(log)
        for ledger, _ in desk.chains.heads():
            epoch = desk.chains.epoch(ledger)
            stay = (
                epoch
                and not absorbing_ledger(epoch)
                and set(validator_keys(epoch)).isdisjoint(closing.leaving)
            )
            if stay and desk.villages.ordered_next(ledger, log) >= end:
                return True
        return any(peer not in closing.leaving for peer in desk.peers_with(log, end))


def _counted(patients: int, bodies: Sequence[Wire]) -> Handover:
    ends = [body.moves[0].target.kind for body in bodies if isinstance(body, StockMove)]
    return Handover(
        patients=patients,
        packs=sum(len(body.units) for body in bodies if isinstance(body, Ship)),
        packs_written_off=sum(len(body.units) for body in bodies if isinstance(body, DestroyPacks)),
        lots=ends.count(MovementEndKind.WAY),
        lots_written_off=ends.count(MovementEndKind.WASTE),
        holds=sum(isinstance(body, PrescriptionRelease) for body in bodies),
        slots=sum(isinstance(body, SlotNote) for body in bodies),
    )


def _some(names: Sequence[str]) -> str:
    return ", ".join([*names[:NAMED_MAX], *("…" for _ in names[NAMED_MAX : NAMED_MAX + 1])])
