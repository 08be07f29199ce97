"""What people do in an emergency: ask for a second, open, close, review. ``node.emergency``.

Staff speak by their own key files (``card person``), or where they are unlocked.
"""

from __future__ import annotations

from typing import Annotated, Any, TypeAlias

from p2pmed.aio.receipts import Receipt
from p2pmed.errors import ConfigError, LocalProtocolError
from p2pmed.medical.asked import Categories, Patient, People
from p2pmed.medical.desk import Desk
from p2pmed.medical.fhir.display.stored import describe_person
from p2pmed.medical.finding import find_one
from p2pmed.medical.function import Says, act
from p2pmed.medical.patient.emergencies.answers import (
    Admitted,
    AskRow,
    Asks,
    EmergencyRow,
    HolderCode,
    KeyMade,
    Seconded,
    Waiting,
)
from p2pmed.medical.patient.emergencies.answers import Emergencies as Found
from p2pmed.medical.patient.emergencies.asks import Asked
from p2pmed.medical.patient.emergencies.opening import Emergency, EmergencyEvent
from p2pmed.medical.patient.emergencies.words import asked, holder, key, listed, opened, seconded
from p2pmed.medical.record.emergency import EMERGENCIES, Finding, Reason
from p2pmed.medical.record.emergency_asks import ASKS
from p2pmed.medical.record.keyring import EVERY_CATEGORY
from p2pmed.values import Moment

HOLDER_BYTES = 64
"""A person's key, and the key to which shares are sealed."""


def _opening(desk: Desk, text: str) -> bytes:
    known = (key[16:] for key, _ in EMERGENCIES.scan(desk.state()))
    return find_one(known, text, "emergency", "see `p2pmed emergency list`")


def _ask(desk: Desk, text: str) -> bytes:
    known = (key[16:] for key, _ in ASKS.scan(desk.state()))
    return find_one(known, text, "request", "see `p2pmed emergency asked`")


def _holder(desk: Desk, text: str) -> bytes:
    try:
        found = bytes.fromhex(text)
    except ValueError:
        found = b""
    if len(found) != HOLDER_BYTES:
        raise ConfigError("holders: no such code", hint="`p2pmed emergency holder` tells each")
    return found


Opening: TypeAlias = Annotated[bytes, Says(help="first digits of the emergency", find=_opening)]
AskId: TypeAlias = Annotated[bytes, Says(help="first digits of the request", find=_ask)]
Minutes: TypeAlias = Annotated[int, Says(help="at most 240", limit=240)]
Signer: TypeAlias = Annotated[
    People, Says(help="the key file, instead of whoever is unlocked", items=1)
]


class Emergencies(Emergency):
    """``node.emergency``: break-glass access to the record of a patient who cannot consent."""

    @act(name="key", example="--person nurse.keys --person doctor.keys", words=key)
    async def make_key(
        self,
        *,
        people: Annotated[People, Says(help="who holds a share; at least two")] = (),
        holders: Annotated[
            tuple[bytes, ...],
            Says(metavar="CODE", help="from `emergency holder`", items=32, find=_holder),
        ] = (),
    ) -> KeyMade:
        """Make this place's emergency key."""
        staff = {code[:32]: code[32:] for code in holders}
        staff |= {each.person: each.box_public for each in people}
        if len(staff) < 2:
            raise ConfigError(
                "two people at least hold a share", hint="give --person or --holder for each"
            )
        return KeyMade(receipt=await self.publish(staff), holders=len(staff))

    @act(name="admit", example="3f2a 81b2")
    async def let_in(
        self,
        patients: tuple[Patient, ...] = (),
        *,
        all: Annotated[
            bool, Says(help="everybody here, as far as each was admitted before")
        ] = False,
        exclude: Annotated[
            Categories, Says(option="exclude", help="a category that stays shut")
        ] = (),
    ) -> Admitted:
        """Let the key open patients who were here before it.

        With ``all``, everybody whose consent this device manages; what a patient excluded before
        stays excluded. Whoever may have excluded something that cannot be read here is left out.
        """
        kept = self.admitted() if all else {}
        unclear = [each for each, before in kept.items() if before == () and each not in patients]
        chosen = [each for each in dict.fromkeys([*kept, *patients]) if each not in unclear]
        without = frozenset(exclude)
        if unclear and not chosen:
            raise ConfigError(
                "what these patients excluded before cannot be read here",
                hint="ask each of them, and name the patient",
            )
        if not chosen:
            raise ConfigError(
                "patients: at least one is needed", hint="or --all: see `p2pmed patient list`"
            )
        for patient in chosen:
            before = kept.get(patient) or EVERY_CATEGORY
            closed = [each for each in EVERY_CATEGORY if each not in before or each in without]
            receipt = await self.admit(patient, excluded=closed)
        return Admitted(
            receipt=receipt,
            patients=len(chosen),
            to_ask=tuple(each.hex() for each in unclear),
        )

    @act(
        name="open",
        example="3f2a --reason unconscious --person nurse.keys --person doctor.keys",
        words=opened,
        does="Open",
    )
    async def break_glass(
        self,
        patient: Patient,
        *,
        reason: Reason,
        categories: Categories = (),
        minutes: Minutes = 60,
        people: Annotated[People, Says(help="the two who open it")],
    ) -> EmergencyRow:
        """Open a record by two people's word, for hours."""
        if len(people) < 2:
            raise ConfigError("key files of two people are needed", hint="give --person twice")
        event = await self.open(
            patient,
            people,
            reason=reason,
            categories=tuple(categories) or EVERY_CATEGORY,
            for_ms=minutes * 60_000,
        )
        return EmergencyRow(**self._told(event))

    @act(
        name="ask", example="3f2a --reason unconscious", words=seconded, good="seconded", does="Ask"
    )
    async def ask_colleague(
        self,
        patient: Patient,
        *,
        reason: Reason,
        categories: Categories = (),
        minutes: Minutes = 60,
        wait_s: Annotated[
            int, Says(option="wait", help="seconds for an answer", limit=14_400)
        ] = 300,
        people: Signer = (),
    ) -> Seconded | Waiting:
        """Ask a colleague at another device to be the second.

        The record opens here if one agrees in time.
        """
        signer = next(iter(people), None)
        receipt = await self.asks.ask(
            patient,
            reason=reason,
            by=signer,
            categories=tuple(categories) or EVERY_CATEGORY,
            for_ms=minutes * 60_000,
        )
        if not await self.asks.seconded(receipt.id, wait_s=wait_s):
            return Waiting(ask=receipt.id)
        return Seconded(ask=receipt.id, **self._told(await self.asks.open(receipt.id, by=signer)))

    @act(name="asked", words=asked)
    async def requests(self) -> Asks:
        """What colleagues ask: who, for whom and why."""
        return Asks(tuple([await self._asking(each) for each in self.asks.waiting()]))

    async def _asking(self, each: Asked) -> AskRow:
        known = await self._node.people.known(each.patient)
        return AskRow(
            ask=each.ask,
            patient=each.patient,
            patient_name=describe_person(known or b"{}")["name"],
            name=each.row.name,
            person=each.row.first,
            device=self._node.desk.describe(each.row.author).name,
            place=each.row.place,
            reason=each.row.reason,
            categories=each.row.categories,
            until=Moment(each.row.until),
        )

    @act(name="second", example="81b2")
    async def agree(self, ask: AskId, *, people: Signer = ()) -> Receipt:
        """Agree to what a colleague asks."""
        return await self.asks.second(ask, by=next(iter(people), None))

    @act(name="take", example="81b2", words=opened, does="Open")
    async def take(self, ask: AskId, *, people: Signer = ()) -> EmergencyRow:
        """Open a record once a colleague has agreed."""
        return EmergencyRow(**self._told(await self.asks.open(ask, by=next(iter(people), None))))

    @act(name="holder", words=holder)
    def code(self) -> HolderCode:
        """Your code, to become a holder of the key."""
        who = self._node.sessions.status()
        if not who["person"]:
            raise ConfigError(
                "nobody is here in person", hint="`p2pmed staff add`, then `p2pmed unlock --as`"
            )
        box = self._node.sessions.person_box.hex()
        return HolderCode(name=who["staff"], holder=who["person"] + box)

    @act(name="close", example="77c0")
    async def end(self, opening: Opening) -> Receipt:
        """End an emergency before its time."""
        return await self.close(opening)

    @act(name="review", example="77c0 --finding justified --person chief.keys")
    async def judge(
        self,
        opening: Opening,
        *,
        finding: Finding,
        people: Annotated[People, Says(help="the reviewer", items=1)],
    ) -> Receipt:
        """Review an emergency, by somebody who was not involved."""
        if not people:
            raise ConfigError("who reviews it?", hint="give --person FILE")
        row = self.find(opening).row
        if people[0].person in (row.first, row.second):
            raise LocalProtocolError(
                "who opened it does not review it", hint="let somebody else do it"
            )
        return await self.review(opening, finding, people[0])

    @act(name="list", reads=True, words=listed)
    def overview(
        self,
        patient: Annotated[Patient | None, Says(help="of one patient")] = None,
        *,
        overdue: Annotated[bool, Says(help="not reviewed within 72 hours")] = False,
    ) -> Found:
        """Emergencies, the newest first."""
        events = self.overdue() if overdue else self.known(patient or b"")
        return Found(tuple(EmergencyRow(**self._told(event)) for event in events))

    def _told(self, event: EmergencyEvent) -> dict[str, Any]:
        row, now = event.row, self._node.opener.now_ms()
        return {
            "opening": event.opening,
            "patient": event.patient,
            "reason": row.reason,
            "categories": row.categories,
            "opened": Moment(row.opened),
            "until": Moment(row.until),
            "people": (row.first, row.second),
            "device": self._node.desk.describe(row.author).name,
            "open": row.is_open(now),
            "finding": row.finding,
            "overdue": event.is_overdue(now),
        }
