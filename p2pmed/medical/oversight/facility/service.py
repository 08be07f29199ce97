"""``node.facility``: name a clinic, admit a laptop, and see which computers are one clinic."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Iterable
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.errors import (
    ConfigError,
    Conflict,
    CredentialError,
    Denied,
    Invalid,
    InvalidArgument,
    NotFound,
    P2pmedError,
)
from p2pmed.functions.argument_types import DeviceKey, NamedFacility
from p2pmed.functions.function import Says, act
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.partly_saved import note_saved_so_far, undone
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.typed_lookups import find_by_digits, own_place
from p2pmed.functions.upkeep import JobWaker
from p2pmed.functions.wide_parameters import IdOrHex
from p2pmed.identity.keys import short_id
from p2pmed.ledger.drafts import Draft, LocalRows
from p2pmed.medical.oversight.facility.answers import (
    Applicant,
    ClinicComputers,
    NewAdmission,
    admission_lines,
    clinic_lines,
)
from p2pmed.medical.oversight.facility.applicants import (
    arriving_at,
    is_last_dropped,
    is_unanswered,
    is_waiting,
    named_clinic,
    refusing_clinic,
    waiting_at,
)
from p2pmed.medical.oversight.facility.arrivals import (
    are_colleagues_ahead,
    count_to_come,
    is_sole_successor,
)
from p2pmed.medical.oversight.facility.changes import (
    decide,
    described,
    open_changes,
)
from p2pmed.medical.oversight.facility.ledgers import share_ledger
from p2pmed.medical.oversight.facility.new_facts import MAY_BE_FACTS, NewFacts
from p2pmed.medical.oversight.facility.newcomer import (
    accept_admission,
    bring_own_shelf,
    open_admission,
)
from p2pmed.medical.oversight.facility.one_time_admissions import (
    IssuedAdmissions,
    PresentedAdmission,
)
from p2pmed.medical.oversight.facility.points import due_points, note_arrivals, point_now
from p2pmed.medical.oversight.facility.rules import FacilityAdmit, FacilityExpel, may_move
from p2pmed.medical.oversight.facility.shared_secrets import WITHHELD, WrapSharing
from p2pmed.medical.oversight.facility.staff import ClinicStaff
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.exposed_keys import exposed_keys
from p2pmed.medical.record.access.parties import is_emergency_key_old
from p2pmed.medical.record.facilities import FacilityKey
from p2pmed.medical.record.facility_notes import FACILITY_NOTE_TYPE
from p2pmed.medical.record.keys.fresh_secrets import FRESH
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.keys.lost_keys import granted_to
from p2pmed.medical.record.traits import SealedFor
from p2pmed.mesh.admission_texts import TEXT_CHARS_MAX, read_admission
from p2pmed.mesh.colleagues import REQUESTS, FacilityAsk, has_lost_admission
from p2pmed.mesh.departures import CHANGES, points
from p2pmed.mesh.expulsions import EXPEL
from p2pmed.mesh.membership import device_names, member
from p2pmed.mesh.pharmacies import is_pharmacy_beside_clinic
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.oversight.facility.context import FacilitiesContext

MEETING_S: Final = 10
"""How long a new laptop waits to hear of the clinic that it names."""
RETRY_S: Final = 5.0
ADMISSION_MINUTES_MAX: Final = 120
_FOR_COLLEAGUES: Final = (SealedFor.FACILITY, SealedFor.ADMITTED)
PAUSE_S: Final = 0.3
"""Shorter than other upkeep's pause, since somebody waits at the new laptop."""


_change = find_by_digits(CHANGES, "change", "see `p2pmed facility show`")
ChangeId: TypeAlias = Annotated[IdOrHex, Says(help="the change's reference number", find=_change)]

REMOVAL: Final = say(
    "That computer keeps the records that it has, but cannot read anything recorded from now on. "
    "It can be admitted again later."
)


class Facilities:
    """``node.facility``: make several computers one clinic."""

    def __init__(self, node: FacilitiesContext) -> None:
        self._node, self._desk = node, node.desk
        self._upkeep = JobWaker(node, "facility.", "mesh.", "device.succeed", "credential.")
        self._settling = asyncio.Lock()
        self._has_colleagues = False
        self._staff = ClinicStaff(node)
        self._admissions = IssuedAdmissions(node)
        self._new_facts = NewFacts(node)
        self._due = asyncio.Event()
        self._retry: asyncio.TimerHandle | None = None
        node.sessions._device_staff.at_change.append(lambda name: self._due.set())

    @act(ALL_STAFF, words=clinic_lines, reads_to="list")
    async def show(self) -> ClinicComputers:
        """Show this clinic's computers, and those that wait to be admitted."""
        desk, holders = self._desk, self._holders()
        waits, clinic = is_waiting(desk, desk.key), clinic_of(desk)
        arriving = arriving_at(desk, own_place(desk))
        is_put_out = clinic.is_apart and clinic.held_key() and not waits
        return ClinicComputers(
            place=own_place(desk),
            short_id=short_id(desk.key),
            devices=tuple(map(desk.describe, holders or [desk.key])),
            waiting=() if waits else self._applicants(),
            waits_for=named_clinic(desk, desk.key) if waits else "",
            arriving=tuple(map(desk.describe, arriving)),
            refused_by="" if holders or is_put_out else refusing_clinic(desk),
            patients_to_come=await count_to_come(self._node) if holders else 0,
            kept_back=self._kept_back() if holders[1:] or arriving else (),
            rivals=tuple(map(desk.describe, clinic.rivals)),
            is_put_out=is_put_out,
            left=tuple(map(desk.describe, sorted(clinic.left.keys() - clinic.rivals))),
            is_last=is_last_dropped(desk),
            changes=await described(self._node, open_changes(self._node)),
            has_old_emergency_key=is_emergency_key_old(desk),
            admissions=self._admissions.listed(),
        )

    @act(ADMIN_ROLES, example="'Mu clinic'", does="Send", words=clinic_lines, reads_to="list")
    async def join(self, clinic: NamedFacility) -> ClinicComputers:
        """Ask for this computer to join a clinic, bringing its patients and stock.

        ``clinic`` is its place, or the name of one of its computers. It takes effect once that
        clinic admits this computer, and cannot be undone then. Repeating it changes nothing.
        """
        desk = self._desk
        if desk.is_invited(desk.key):  # it may have started a moment ago
            await desk.until(lambda: desk.facility(clinic) in desk.places(), MEETING_S)
        if (place := desk.facility(clinic)) not in desk.places() - {""}:
            raise NotFound(
                say("no clinic or computer called {0} is known here", clinic),
                hint="switch on one of that clinic's computers, and connect it to this network",
            )
        is_asked = is_waiting(desk, desk.key) or open_admission(desk) is not None
        # One that got the key by `patient facility` shares no staff yet, so it may still ask.
        is_admitted = bool(self._holders()) and self._node.consent.facility.is_pooled()
        is_there = place == clinic_of(desk).place and is_admitted
        if not is_there and not (is_asked and named_clinic(desk, desk.key) == place):
            self._must_be_free_for(place)
            await self._write(FacilityAsk(place))
            await self._staff.applicants.send_own()
        return await self.show()

    @act(ADMIN_ROLES, name="new-admission", does="Make", words=admission_lines)
    async def new_admission(
        self,
        *,
        minutes: Annotated[
            int, Says(help="how long it can be used", limit=ADMISSION_MINUTES_MAX)
        ] = 15,
    ) -> NewAdmission:
        """Make a one-time admission, with which one further computer joins this clinic.

        Whoever uses it first reads all the clinic's records. This computer must be running and
        unlocked then. ``facility show`` names who used it.
        """
        if minutes < 1:
            raise InvalidArgument(
                say("the limit is {0}, but must be from 1 to {1}", minutes, ADMISSION_MINUTES_MAX),
                field="minutes",
            )
        self._node.sessions.must_be_open()
        await self._node.catch_up()
        self._desk.must_know([FacilityAdmit(self._desk.key, b"")])
        if is_waiting(self._desk, self._desk.key) or not self._node.consent.facility.may_manage():
            raise Denied(
                "this computer is not one of the clinic's computers",
                hint="do this on one of the clinic's computers",
            )
        return await self._admissions.issue(minutes)

    @act(
        ADMIN_ROLES,
        name="use-admission",
        example="P2PMED-ADMIT-1:...",
        does="Send",
        words=clinic_lines,
        reads_to="list",
        turn=TurnMode.NONE,
    )
    async def use_admission(
        self,
        admission: Annotated[
            str, Says(help="the text that the clinic's computer gave", limit=TEXT_CHARS_MAX)
        ],
        *,
        wait_s: Annotated[
            int,
            Says(help="the most seconds to wait for its answer", option="wait", limit=86_400),
        ] = 120,
    ) -> ClinicComputers:
        """Join a clinic by its one-time admission, bringing this computer's patients and stock.

        It returns once the patients of the connected colleagues have come. Repeating it changes
        nothing. Raises ``CredentialError`` if the admission is spent or late, and ``ConfigError``
        if it is damaged, or the computer that made it does not answer.
        """
        read = read_admission(admission)
        read.must_be_for(self._desk.network)
        presented = PresentedAdmission(self._node, read)
        if not presented.was_accepted:
            await self._enter(presented, read.issuer, wait_s)
            await presented.note_accepted()
            await self._receive_patients()
        return await self.show()

    async def _enter(self, presented: PresentedAdmission, issuer: bytes, seconds: int) -> None:
        """Present an admission, and wait until this computer is its issuer's colleague."""
        desk, now = self._desk, asyncio.get_running_loop().time
        end = now() + seconds
        if not await desk.until(presented.clinic, seconds):
            raise _unanswered(seconds)
        place = presented.clinic()
        while True:
            seen = desk.changes.count
            await self.settle()
            if self._is_admitted() and issuer in clinic_of(desk):
                return
            self._must_be_free_for(place)
            await presented.send(place)
            undone()  # the request is no work of the user's, so a refusal is no partial save
            if refusing_clinic(desk):
                raise CredentialError(
                    "the clinic has refused this admission: it was used already, or is too old",
                    hint="ask the clinic for a new one",
                    code="admission-refused",
                    field="admission",
                )
            if now() >= end:
                raise _unanswered(seconds)
            await self._next_change(seen, end - now())

    def _is_admitted(self) -> bool:
        """Whether this computer has colleagues, and waits for no admission."""
        return self._has_colleagues and not is_waiting(self._desk, self._desk.key)

    @act(ADMIN_ROLES, does="Withdraw", words=clinic_lines, reads_to="list")
    async def withdraw(self) -> ClinicComputers:
        """Withdraw this computer's request to join a clinic."""
        await self._write(FacilityAsk(""))
        return await self.show()

    @act(ADMIN_ROLES, example="'Mu clinic, desk'", does="Save", words=clinic_lines, reads_to="list")
    async def admit(self, device: DeviceKey) -> ClinicComputers:
        """Admit a computer that asked to join this clinic: it then shares all its records.

        Compare the short id that the other computer shows. Keys are shared in the background.
        """
        self._must_be_admissible(device)
        if device in self._holders() and not is_waiting(self._desk, device):
            return await self.show()
        await self._admit(device)
        shown, admitted = await self.show(), self._desk.describe(device)
        if admitted in (*shown.devices, *shown.arriving):
            return shown
        return replace(shown, arriving=(*shown.arriving, admitted))  # it is at this place already

    async def _admit(self, device: bytes, local: LocalRows | None = None) -> None:
        node, request = self._node, REQUESTS.get(self._node.state(), device)
        admission = Draft(
            body=lambda ids: FacilityAdmit(device, ids[0]), refs=(request.id,) if request else ()
        )
        await node.submit_drafts([node.consent.facility.key_with(device), admission], local=local)
        await node.catch_up()

    @act(ADMIN_ROLES, example="'Mu clinic, desk'", does="Save", words=clinic_lines, reads_to="list")
    async def refuse(self, device: DeviceKey) -> ClinicComputers:
        """Refuse a computer's request to join; it remains a separate clinic."""
        if device in self._holders():
            raise Conflict(
                "that computer belongs to this clinic already",
                hint="to remove it from the clinic: `p2pmed facility put-out`",
            )
        await self._refuse(device)
        return await self.show()

    async def _refuse(self, device: bytes) -> None:
        node = self._node
        self._desk.must_know([body := FacilityAdmit(device, b"")])
        renewal = node.consent.facility.key_without(device)  # if it was admitted, and never came
        await node.submit_drafts([Draft(body=body, refs=lookups.facility_refs(node)), *renewal])
        await node.catch_up()

    @act(
        ADMIN_ROLES,
        name="put-out",
        example="'Mu clinic, desk'",
        does="Remove the computer",
        warns=(("device", REMOVAL),),
        words=clinic_lines,
        reads_to="list",
        partly=True,
    )
    async def put_out(self, device: DeviceKey) -> ClinicComputers:
        """Remove a computer from this clinic; it cannot read anything recorded from now on.

        It keeps what it holds, and may be admitted again. If it is stolen, have it revoked too.
        """
        await self._staff.read()  # what has come from it until now counts
        node, desk, clinic = self._node, self._desk, clinic_of(self._desk)
        if device == desk.key:
            raise Conflict(
                "a computer cannot remove itself from the clinic",
                hint="do this on another of the clinic's computers",
            )
        if is_pharmacy_beside_clinic(node.state(), member(node.state(), desk.key)):
            raise Denied(
                "a pharmacy cannot manage access to the clinic's records",
                hint="do this on one of the clinic's computers",
            )
        if device in clinic.left:  # a second press, or one that was cut short
            await node.consent.turning.run()
            return await self._after_put_out()
        if device not in self._holders():
            who = member(node.state(), device)
            raise (NotFound if who is None else Conflict)(
                say("{0} does not belong to this clinic", who.name if who else short_id(device)),
                hint="see `p2pmed facility show`",
            )
        [renewal], refs = node.consent.facility.key_without(device), lookups.facility_refs(node)
        assert isinstance(renewal.body, FacilityKey)
        drafts = [renewal, Draft(body=FacilityAdmit(device, b""), refs=refs)]
        # Under earlier rules the new key alone does it, and of two rivals the first one stays.
        if desk.knows(EXPEL, 1):
            drafts.insert(
                0, Draft(body=FacilityExpel(device, renewal.body.epoch), refs=renewal.refs)
            )
        # The point comes first, so that whoever hears of the put-out has it.
        receipts = await node.submit_drafts([*point_now(node, device), *drafts])
        note_saved_so_far(
            say("the facility's new key"),
            say("do this again, to renew the keys that protect the records"),
        )
        await node.consent.spread(receipts[-1])
        return await self._after_put_out()

    async def _after_put_out(self) -> ClinicComputers:
        """Older rules have no fresh secrets, so what this clinic cannot rotate stays exposed."""
        node, exposed = self._node, exposed_keys(self._desk)
        keys = () if self._desk.knows(FRESH, 1) else exposed.left_at(own_place(self._desk))
        ours = (each for each in granted_to(node.state(), keys) if node.opener.grants(each))
        count = sum(exposed.has_newest_keys(each, only_left=True) for each in ours)
        return replace(await self.show(), patients_with_old_keys=count)

    @act(ADMIN_ROLES, example="77c0", does="Agree", words=clinic_lines, reads_to="list")
    async def agree(self, change: ChangeId) -> ClinicComputers:
        """Accept a change made by a computer that has left this clinic.

        ``facility show`` lists those that wait. An erasure, and a change of something that has
        changed again since, can only be made anew on a computer of the clinic.
        """
        return await self._decide(change, agrees=True)

    @act(ADMIN_ROLES, example="77c0", does="Reject the change", words=clinic_lines, reads_to="list")
    async def dismiss(self, change: ChangeId) -> ClinicComputers:
        """Reject a change made by a computer that has left this clinic."""
        return await self._decide(change, agrees=False)

    async def _decide(self, name: bytes, *, agrees: bool) -> ClinicComputers:
        node = self._node
        change = next((each for each in open_changes(node) if each.change == name), None)
        if change is None:
            raise NotFound("no such change is waiting here", hint="see `p2pmed facility show`")
        if agrees and not change.may_agree:
            raise Conflict(
                "this change cannot take effect as it was made",
                hint=(
                    "if the change is right, make it again on this computer; then reject the "
                    "waiting one"
                ),
            )
        await decide(node, change, agrees=agrees)
        return await self.show()

    async def admitted(self) -> None:
        """Wait until this computer is one of the clinic that it named, and has its patients.

        It does not wait for a colleague that is off or locked. Until that one has shared its
        patients, each answer about many patients says that it is incomplete.
        """
        while True:
            seen = self._desk.changes.count
            await self.settle()
            if self._is_admitted() or is_sole_successor(self._node):
                break
            await self._next_change(seen)
        await self._receive_patients()

    async def _receive_patients(self) -> None:
        """Wait for what connected colleagues have yet to send, for as long as more arrives."""
        now, before, end = asyncio.get_running_loop().time, (0, 0, False), math.inf
        while now() < end:
            seen = self._desk.changes.count
            owed = await self._owed_by_neighbours()
            if not any(owed):
                return
            if owed != before:
                before, end = owed, now() + MEETING_S
            await self._next_change(seen, end - now())

    async def _owed_by_neighbours(self) -> tuple[int, int, bool]:
        """The entries and patients still to come from connected colleagues; and the search keys."""
        node, desk = self._node, self._desk
        entries = desk.entries_to_come if are_colleagues_ahead(node) else 0
        await node.catch_up()
        near = [each for each in self._holders() if desk.is_connected(each)]
        patients = await node.consent.own_place.count_awaited(near)
        return entries, patients, bool(near) and await node.search._keys.are_awaited()

    async def _next_change(self, seen: int, seconds: float = math.inf) -> None:
        await asyncio.sleep(PAUSE_S)
        await self._desk.until(lambda: self._desk.changes.count != seen, seconds)

    async def applicant(self) -> Applicant:
        """Wait until a computer asks to be admitted here, and return it."""
        await self._desk.until(self._applicants)
        return self._applicants()[0]

    async def settle(self) -> None:
        """Do now what the background task does: accept an admission, and share keys."""
        node = self._node
        async with self._settling:
            await node.catch_up()
            if due := await due_points(node):
                await node.submit_drafts(due)
                await node.catch_up()
            await self._new_facts.accept()
            self._staff.notice_joining()  # or it would take itself for an old member
            await self._confirm_admissions()
            await self._answer_presented_admissions()
            await accept_admission(node)
            await bring_own_shelf(node)
            await self._staff.exchange()
            self._has_colleagues = len(self._holders()) > 1
            if not self._has_colleagues or await node.consent.pharmacy_keys.unnamed():
                return
            if node.consent.facility.is_pooled():
                await node.consent.facility.merge_keys()
                await node.consent.facility.share_keys_made_apart()
                await node.search._keys.follow_facility()
                await node.consent.own_place.run()
                if node.consent.restricted_keys.may_be_unshared():
                    await node.consent.restricted_keys.share(is_asked=False)
            await WrapSharing(node).run()
            await node.medicines.loose.notify_new_readers()
            if not await share_ledger(node):
                self._upkeep.stir()
                self._retry_soon()

    async def _answer_presented_admissions(self) -> None:
        """Admit each waiting laptop that has sent an open admission, and refuse any other's."""
        for device in self._waiting_here():
            secret = self._admissions.presented_by(device)
            # One that has lost its admission with a theft waits again, under its old request.
            if secret is not None and is_unanswered(self._desk, device):
                await self._answer_admission(device, secret)

    async def _answer_admission(self, device: bytes, secret: bytes) -> None:
        spent = self._admissions.spending(secret, device)
        try:
            self._must_be_admissible(device)
        except Invalid, Conflict:  # such as a pharmacy: the admission stays for a clinic's laptop
            spent = None
        if spent is not None:
            await self._admit(device, local=lambda _: [spent])
        elif device not in self._holders():
            self._admissions.note_refusal(secret, device)
            await self._refuse(device)

    async def _confirm_admissions(self) -> None:
        """Answer the laptops that asked, and then got the key by ``patient facility`` here.

        Without an answer they would go on waiting, and keep their patients to themselves.
        """
        desk, clinic = self._desk, clinic_of(self._desk)
        requested = [
            (e, row) for e, row in REQUESTS.scan(desk.state()) if row.place == clinic.place
        ]
        key = next(clinic.key_rows(), None) if requested and clinic.has_key else None
        if key is None or key.author != desk.key:
            return
        drafts = [
            Draft(body=FacilityAdmit(device, key.entry), refs=(request.id, key.entry))
            for device, request in requested
            if device in clinic and is_waiting(desk, device)
            if clinic.admitted_at(device) > request.hlc
        ]
        if drafts:
            await self._node.submit_drafts(drafts)
            await self._node.catch_up()

    def _retry_soon(self) -> None:
        """Another ledger's blocks may arrive without a transaction that wakes the task."""
        if self._retry is not None:
            self._retry.cancel()
        self._retry = asyncio.get_running_loop().call_later(RETRY_S, self._due.set)

    def heard(self, entries: Iterable[Entry]) -> None:
        """Wake the background task if these new transactions may give it work."""
        note_arrivals(self._node, entries)
        # Each visit here writes a note about the shelf, which gives this task nothing to do.
        self._upkeep.heard(
            e for e in entries if e.kind != FACILITY_NOTE_TYPE or e.author != self._node.key
        )
        kinds = dict.fromkeys(each.kind for each in entries)
        sealed_for = (self._node.desk.types.trait(kind, SealedFor) for kind in kinds)
        if self._has_colleagues and any(each in _FOR_COLLEAGUES for each in sealed_for):
            self._upkeep.stir()
        if not MAY_BE_FACTS.isdisjoint(kinds) and any(points(self._node.state())):
            self._upkeep.stir()
        if "access.grant" in kinds and any(WITHHELD.rows(self._desk.disk)):
            self._upkeep.stir()  # she may have granted again

    async def keep(self) -> None:
        """Background task: accept admissions and share keys, until the node closes."""
        async for _ in self._upkeep.turns(PAUSE_S):
            # A laptop that was admitted overnight goes on when somebody signs in.
            async for _ in self._desk.changes.rounds(PAUSE_S):
                if self._node.sessions.unlocked:
                    break
            try:
                await self.settle()
            except P2pmedError:  # locked, or a full disk: the next news is another chance
                self._upkeep.stir()

    async def keep_due(self) -> None:
        """Background task: send a change of staff at once, and go on with a merge that waits."""
        while await self._due.wait():
            self._due.clear()
            try:
                await self.settle()
            except P2pmedError:  # locked, or a full disk
                self._upkeep.stir()

    def _holders(self) -> list[bytes]:
        """The devices that share the facility's key, if this one is among them."""
        return self._node.consent.facility.holders() if own_place(self._desk) else []

    def _kept_back(self) -> tuple[Category, ...]:
        shared = self._node.consent.facility.policies.shared_unasked()
        return tuple(each for each in Category if each not in shared)

    def _waiting_here(self) -> list[bytes]:
        """The devices that wait for this clinic's answer, if this one may give it."""
        place = own_place(self._desk)
        waiting = waiting_at(self._desk, place) if place else []
        return waiting if waiting and self._node.consent.facility.may_manage() else []

    def _applicants(self) -> tuple[Applicant, ...]:
        state = self._node.state()
        return tuple(
            Applicant(
                device=each,
                name=device_names(state, [each]),
                short_id=short_id(each),
                was_dropped=has_lost_admission(state, each),
                accounts=self._staff.applicants.accounts_of(each),
            )
            for each in self._waiting_here()
        )

    async def _write(self, body: FacilityAsk) -> None:
        self._desk.must_know([body])
        await self._node.submit(body)
        await self._node.catch_up()

    def _must_be_free_for(self, place: str) -> None:
        if place != clinic_of(self._desk).place and len(self._holders()) > 1:
            raise Conflict(
                "this computer belongs to a clinic already",
                hint="to move a whole clinic, use `p2pmed closure run`",
            )

    def _must_be_admissible(self, device: bytes) -> None:
        desk, state = self._desk, self._node.state()
        place = self._node.consent.facility.place
        me, who = member(state, desk.key), member(state, device)
        self._desk.must_know([FacilityAdmit(device, b"")])
        if me is None or who is None or device == desk.key or named_clinic(desk, device) != place:
            raise (NotFound if who is None else Conflict)(
                say("{0} has not asked to join this clinic", who.name if who else short_id(device)),
                hint=say("run `p2pmed facility join {0}` on it, in this network", place),
            )
        if who.place == place:
            return
        if not may_move(who, me):
            raise Invalid(
                "a county's, an authority's or a pharmacy's computer cannot join a clinic"
            )


def _unanswered(seconds: int) -> ConfigError:
    return ConfigError(
        say("the computer that made the admission did not answer within {0} s", seconds),
        hint="it must be running, unlocked and on this network",
        code="admission-unanswered",
    )
